// The frame around every page: the menu, the keyboard shortcuts, and the switch between pages.

import { fill, h } from "../core/dom.js";
import { latestOnly } from "../core/polling.js";
import { currentRoute, matchRoute } from "../core/router.js";
import { toggleTheme } from "../core/theme.js";
import { href, LOGO } from "../core/url.js";
import { button, iconButton } from "./buttons.js";
import { closeDialogs } from "./dialog.js";
import { openGoTo } from "./go-to.js";
import { icon } from "./icons.js";
import { pageHeader } from "./layout.js";
import { emptyState } from "./states.js";

const GO_TO_KEYS = /Mac|iPhone|iPad/.test(navigator.userAgent) ? "⌘K" : "Ctrl K";

/**
 * Shows the console in `root` until `signal` aborts.
 * @param {HTMLElement} root
 * @param {object} options
 * @param {object} options.session
 * @param {import("../pages.js").Page[]} options.pages
 * @param {AbortSignal} options.signal
 * @param {() => Promise<void>} options.logOut
 */
export function mountShell(root, { session, pages, signal, logOut }) {
  const menuPages = pages.filter((page) => page.menu?.visible(session));
  const goTo = () => openGoTo(menuPages);
  const menu = sidebar({ session, menuPages, goTo, logOut });
  const main = h("main.page");
  const focusHeading = () => main.querySelector("h1").focus({ preventScroll: true });
  const nextSignal = latestOnly(signal);

  function showPage() {
    if (["", "/"].includes(currentRoute())) history.replaceState(null, "", href(menuPages[0].path));
    closeDialogs();
    fill(main, renderPage(pages, session, nextSignal()));
    const section = menu.select(currentRoute());
    const title = main.querySelector("h1").textContent;
    document.title = [...new Set([title, section, "Martlet"])].filter(Boolean).join(" · ");
    scrollTo(0, 0);
    // Tells a screen reader about the new page, and makes Tab continue from its top.
    focusHeading();
  }

  function onKeyDown(event) {
    if (document.querySelector("dialog")) return;
    const hasModifier = event.ctrlKey || event.metaKey;
    const isTyping = event.target.matches("input, textarea");
    if (event.key === "k" && hasModifier) {
      goTo();
    } else if (event.key === "/" && !hasModifier && !isTyping) {
      const search = main.querySelector("input[type=search]");
      if (search?.checkVisibility()) search.select();
      else goTo();
    } else {
      return;
    }
    event.preventDefault();
  }

  // A button, because a link to a fragment would change the route.
  const skip = button("Skip to content", focusHeading, { class: "skip-link" });
  fill(root, h("div.shell", skip, menu.element, main));
  addEventListener("hashchange", showPage, { signal });
  addEventListener("keydown", onKeyDown, { signal });
  signal.addEventListener("abort", closeDialogs);
  showPage();
}

function renderPage(pages, session, signal) {
  try {
    const { page, params } = matchRoute(pages);
    if (page) return page.render({ params, session, signal });
  } catch (error) {
    // A mistyped URL can hold invalid percent-encoding or base64.
    if (!["URIError", "InvalidCharacterError"].includes(error.name)) throw error;
  }
  const home = h("a", { href: href("/") }, "Go to the start page");
  return [
    pageHeader({ title: "Page not found" }),
    h("div.card", emptyState("There is no page at this address", home, "search")),
  ];
}

function sidebar({ session, menuPages, goTo, logOut }) {
  const links = new Map(menuPages.map((page) =>
    [page, h("a", { href: href(page.path) }, icon(page.menu.icon), page.menu.label)]));
  const sections = Map.groupBy(menuPages, (page) => page.menu.section);
  const toggle = iconButton("menu", "Menu", () => setOpen(toggle.ariaExpanded !== "true"));
  const setOpen = (isOpen) => (toggle.ariaExpanded = String(isOpen));

  const element = h("header.sidebar",
    h("div.brand",
      h("a", { href: href("/") },
        h("img", { src: LOGO, alt: "", width: 28, height: 28 }), "Martlet"),
      toggle),
    h("div.sidebar-body",
      h("button.go-to", { type: "button", onclick: goTo },
        icon("search"), "Go to…", h("kbd", GO_TO_KEYS)),
      h("nav", { "aria-label": "Main" }, Array.from(sections, ([name, members]) =>
        [h("p.menu-section", name), members.map((page) => links.get(page))])),
      account(session, logOut)));

  /** Marks the entry that `route` belongs to, and returns its label. */
  function select(route) {
    const current = menuPages.find((page) => `${route}/`.startsWith(`${page.path}/`));
    for (const [page, link] of links) link.ariaCurrent = page === current ? "page" : null;
    setOpen(false);
    return current?.menu.label;
  }

  return { element, select };
}

function account(session, logOut) {
  const { user, tenant = "default", node, version } = session;
  const login = tenant === "default" ? user : `${tenant}/${user}`;
  const isLoggedIn = session.state === "authenticated";
  return h("div.account",
    h("div",
      h("strong", { title: login }, isLoggedIn ? login : "Anonymous"),
      h("span.muted", [node, version && `v${version}`].filter(Boolean).join(" · "))),
    iconButton("theme", "Switch theme", toggleTheme),
    isLoggedIn && iconButton("logout", "Log out", logOut));
}
