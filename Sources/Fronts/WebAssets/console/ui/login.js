// The screens that come before the console: connecting, logging in, and an API that is off.

import { api } from "../core/api.js";
import { fill, h } from "../core/dom.js";
import { sentence } from "../core/format.js";
import { multiline } from "../core/text.js";
import { LOGO } from "../core/url.js";
import { button } from "./buttons.js";
import { submitButton } from "./dialog.js";
import { field, textInput } from "./fields.js";
import { form } from "./form.js";
import { notice } from "./states.js";

/** @typedef {import("../core/dom.js").Child} Child */

const METHOD_LINKS = { password: "Use a password instead", token: "Use a token instead" };

function screen(title, ...content) {
  document.title = title.includes("Martlet") ? title : `${title} · Martlet`;
  const logo = h("img", { src: LOGO, alt: "", width: 44, height: 44 });
  return h("main.gate", logo, h("h1", title), h("div.card.stack", content));
}

/** @type {(content: Child) => HTMLElement} */
export const splashScreen = (content) => screen("Martlet", content);

/** @type {(session: {message?: string}) => HTMLElement} */
export function disabledScreen({ message = "" }) {
  return screen("The console is turned off", h("p.prose", multiline(sentence(message))));
}

function credentialFields(method) {
  const secret = (autocomplete) => textInput({ type: "password", required: true, autocomplete });
  if (method === "token") {
    const token = secret("off");
    return [field("Token", token, "An OIDC token from your identity provider."), { token }];
  }
  const user = textInput({ required: true, autocomplete: "username" });
  const password = secret("current-password");
  const fields = [
    field("User", user, ["In a tenant, use ", h("code", "tenant/user"), "."]),
    field("Password", password),
  ];
  return [fields, { user, password }];
}

function loginForm(method, onLogin) {
  const [fields, { user, password, token }] = credentialFields(method);
  const credentials = () =>
    token ? { token: token.value.trim() } : { user: user.value.trim(), password: password.value };
  return form({
    fields,
    buttons: submitButton("Log in"),
    changesData: false,
    submit: async () => onLogin(await api.post("/session", credentials())),
  });
}

/**
 * @param {{login_methods: string[], message?: string}} session
 * @param {{notice?: string, onLogin: (session: object) => void}} options
 * @returns {HTMLElement}
 */
export function loginScreen({ login_methods: methods, message }, { notice: reason, onLogin }) {
  const content = h("div.stack");
  function show(method) {
    const switchTo = (other) => button(METHOD_LINKS[other], () => show(other), { class: "quiet" });
    const others = methods.filter((other) => other !== method);
    fill(content, loginForm(method, onLogin), others.map(switchTo));
    content.querySelector("input").focus();
  }
  if (methods.length) {
    show(methods[0]);
  } else {
    const fallback = "This connection is not encrypted. Open the console over HTTPS to log in.";
    fill(content, notice("warn", sentence(message ?? fallback)));
  }
  return screen("Log in to Martlet", reason && notice("info", reason), content);
}
