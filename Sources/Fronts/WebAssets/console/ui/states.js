// Displays a Resource, and the loading, empty and error states around it.

import { fill, h, patch } from "../core/dom.js";
import { sentence } from "../core/format.js";
import { button } from "./buttons.js";
import { icon } from "./icons.js";

/** @typedef {import("../core/dom.js").Child} Child */
/** @typedef {import("../core/resource.js").Resource<any>} Resource */

const TONE_ICONS = { info: "info", ok: "check", warn: "alert", bad: "error" };
const ERROR_TITLES = {
  0: "Cannot reach the node",
  400: "Invalid request",
  403: "You do not have access",
  404: "Not found",
  429: "Too many requests",
  503: "The cluster is unavailable",
  504: "The request timed out",
};

/** @type {(tone: keyof TONE_ICONS, ...content: Child[]) => HTMLElement} */
export function notice(tone, ...content) {
  const role = tone === "bad" ? "alert" : undefined;
  return h("div.notice", { class: tone, role }, icon(TONE_ICONS[tone]), h("div", content));
}

/** @type {(title: string, hint?: Child, iconName?: string) => HTMLElement} */
export function emptyState(title, hint, iconName = "inbox") {
  return h("div.state", icon(iconName), h("p.state-title", title), hint && h("p", hint));
}

function errorState(error, retry) {
  return h("div.state", { role: "alert" },
    icon(error.status === 403 ? "lock" : "alert"),
    h("p.state-title", ERROR_TITLES[error.status] ?? "Something went wrong"),
    h("p", sentence(error.message)),
    button("Try again", retry));
}

function loadingState() {
  return h("div.skeleton", { role: "status", "aria-label": "Loading" }, h("i"), h("i"), h("i"));
}

/**
 * Shows that a resource is loading or has failed, and otherwise its content. During an outage the
 * content stays, under a warning.
 * @param {Resource} resource
 * @param {(data: any) => Child} build Called once, with the first data.
 * @param {AbortSignal} [signal] Needed if the element does not live as long as the resource.
 * @returns {HTMLElement}
 */
export function boundary(resource, build, signal) {
  const status = h("div.stack");
  const content = h("div.stack");
  let isBuilt = false;
  resource.subscribe(() => {
    const { data, error } = resource;
    content.hidden = data === undefined;
    content.ariaBusy = String(resource.isOutdated);
    if (data === undefined) {
      patch(status, error ? errorState(error, resource.refresh) : loadingState());
      return;
    }
    patch(status, error && notice("warn",
      h("strong", "This may be out of date. "), sentence(error.message), " Retrying…"));
    if (!isBuilt) fill(content, build(data));
    isBuilt = true;
  }, signal);
  return h("div.stack", status, content);
}

/**
 * Keeps an element up to date with a resource's data, by `patch`.
 * @param {Resource} resource
 * @param {(data: any) => Child} render
 * @param {AbortSignal} [signal] Needed if the element does not live as long as the resource.
 * @returns {HTMLElement}
 */
export function bind(resource, render, signal) {
  const element = h("div.stack");
  resource.subscribe(() => {
    if (resource.data !== undefined && !resource.isOutdated) patch(element, render(resource.data));
  }, signal);
  return element;
}

/** @type {typeof bind} A `bind` inside a `boundary`. */
export function view(resource, render, signal) {
  return boundary(resource, () => bind(resource, render, signal), signal);
}
