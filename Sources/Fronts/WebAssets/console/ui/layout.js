// The small, stateless parts that pages are made of.

import { h } from "../core/dom.js";
import { dateTime, MISSING, size } from "../core/format.js";

/** @typedef {import("../core/dom.js").Child} Child */
/** @typedef {"ok" | "warn" | "bad" | "info" | "neutral"} Tone */

const METER_WARNING = 0.8;
const METER_CRITICAL = 0.95;

/**
 * A page's heading, which also becomes the document's title.
 * @param {object} options
 * @param {Child} options.title
 * @param {Child} [options.summary]
 * @param {[label: string, href: string][]} [options.parents]
 * @param {Child} [options.actions]
 * @returns {HTMLElement}
 */
export function pageHeader({ title, summary, parents, actions }) {
  return h("header.page-header",
    h("div.page-title",
      parents && h("nav.breadcrumbs", { "aria-label": "Breadcrumbs" },
        parents.map(([label, href]) => h("a", { href }, label))),
      h("h1", { tabindex: -1 }, title),
      summary && h("p.muted", summary)),
    h("div.actions", actions));
}

/** @type {(title: string, content: Child, actions?: Child) => HTMLElement} */
export function section(title, content, actions) {
  return h("section.section", { "data-key": title },
    h("div.section-header", h("h2", title), h("div.actions", actions)),
    content);
}

/** @type {(...items: [label: string, value: Child, tone?: Tone][]) => HTMLElement} */
export function stats(...items) {
  return h("dl.stats", items.filter(Boolean).map(([label, value, tone]) =>
    h("div", h("dt", label), h("dd", { class: tone }, value))));
}

/** @type {(tone: Tone, label: Child) => HTMLElement} */
export const badge = (tone, label) => h("span.badge", { class: tone }, label);

/** @type {(items?: Child[], fallback?: string) => HTMLElement} */
export function chips(items, fallback = MISSING) {
  if (!items?.length) return muted(fallback);
  return h("span.chips", items.map((item) => h("span.chip", item)));
}

/** @type {(...content: Child[]) => HTMLElement} */
export const muted = (...content) => h("span.muted", content);

/** @type {(href: string, ...content: Child[]) => HTMLElement} */
export const link = (href, ...content) => h("a.name", { href }, content);

/** @type {(milliseconds: number) => HTMLElement} Local time, with UTC in a tooltip. */
export function timestamp(milliseconds) {
  const utc = new Date(milliseconds).toJSON();
  return h("time", { datetime: utc, title: utc }, dateTime(milliseconds));
}

/**
 * A horizontal bar.
 * @param {string} label
 * @param {number} fraction
 * @param {Tone} [tone] By default, it warns as the bar fills.
 * @returns {Element}
 */
export function meter(label, fraction, tone) {
  const percent = Math.round(Math.min(Math.max(fraction || 0, 0), 1) * 100);
  tone ??= fraction >= METER_CRITICAL ? "bad" : fraction >= METER_WARNING ? "warn" : "info";
  return h("svg.meter",
    { class: tone, role: "meter", "aria-label": label, "aria-valuenow": percent },
    h("rect", { width: `${percent}%`, height: "100%" }));
}

/** @type {(label: string, bytes?: number, limit?: number) => Child} A size against its limit. */
export function sizeMeter(label, bytes, limit) {
  if (bytes === undefined || !limit) return size(bytes);
  return h("span.measure",
    h("span", size(bytes), muted(` of ${size(limit)}`)), meter(label, bytes / limit));
}
