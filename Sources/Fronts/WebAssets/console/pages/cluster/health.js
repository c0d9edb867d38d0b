// Shows the findings of GET /health. The console makes no judgement of its own.

import { api } from "../../core/api.js";
import { h, patch } from "../../core/dom.js";
import { plural, sentence } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { multiline } from "../../core/text.js";
import { notice } from "../../ui/states.js";

const REFRESH_MS = 5000;

/** The statuses of a check, worst first. */
export const STATUSES = {
  critical: { tone: "bad", title: "Critical" },
  warning: { tone: "warn", title: "Warning" },
  unknown: { tone: "warn", title: "Cannot tell" },
  ok: { tone: "ok", title: "OK" },
};

/** @type {(checks: object[]) => object[]} */
export function worstFirst(checks) {
  const rank = (check) => Object.keys(STATUSES).indexOf(check.status);
  return checks.toSorted((a, b) => rank(a) - rank(b));
}

/** @type {(fix?: string) => import("../../core/dom.js").Child} */
export const fixText = (fix) => fix && h("p.prose.fix", h("strong", "Fix: "), multiline(fix));

function findingNotice({ name, status, finding, fix }) {
  const { tone, title } = STATUSES[status] ?? STATUSES.unknown;
  const element = notice(tone,
    h("p.prose", h("strong", `${title} (${name}): `), multiline(finding)), fixText(fix));
  // As an alert, it would interrupt a screen reader whenever one of its figures changes.
  element.removeAttribute("role");
  return element;
}

function findings({ data, error }, only) {
  // An earlier answer says nothing about a node that has stopped answering.
  if (error) {
    return error.status !== 403 &&
      notice("warn", h("strong", "Cannot tell the health. "), sentence(error.message));
  }
  if (!data) return !only && notice("info", "Checking the health…");
  if (data.status === "ok" && !only) {
    return notice("ok", h("strong", "Healthy. "), `${plural(data.checks.length, "check")} passed.`);
  }
  const isShown = ({ name, status }) => status !== "ok" && (!only || name === only);
  return worstFirst(data.checks.filter(isShown)).map(findingNotice);
}

/**
 * Keeps showing what is wrong and how to fix it, or that nothing is.
 * @param {AbortSignal} signal
 * @param {string} [only] One check, which is shown only if it has a finding.
 * @returns {HTMLElement}
 */
export function healthFindings(signal, only) {
  const load = (signal) => api.get("/health", {}, signal);
  const health = new Resource({ signal, load, every: REFRESH_MS });
  const element = h("section.stack", { "aria-label": "Health" });
  health.subscribe(() => patch(element, findings(health, only)));
  return element;
}
