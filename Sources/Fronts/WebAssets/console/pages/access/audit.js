import { scan } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { plural, sentence } from "../../core/format.js";
import { currentQuery } from "../../core/router.js";
import { iconButton } from "../../ui/buttons.js";
import { selectFilter } from "../../ui/filters.js";
import { badge, muted, pageHeader, timestamp } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { emptyState } from "../../ui/states.js";
import { column } from "../../ui/table.js";

const OUTCOME_TONES = { succeeded: "ok", failed: "warn", denied: "bad", dropped: "neutral" };
const OUTCOMES = Object.keys(OUTCOME_TONES).map((outcome) => [outcome, sentence(outcome)]);

/** @param {import("../../core/router.js").Context} context */
export function auditPage({ signal }) {
  const options = [["", "All outcomes"], ...OUTCOMES];
  const list = pagedList({
    signal,
    label: "Audit records",
    // Rows that move on their own are hard to read, and a search can scan much of the log.
    every: false,
    load: (query, signal) => scan("/audit", { ...query, outcome: currentQuery().outcome }, signal),
    filters: (onChange) => [
      selectFilter({ label: "Outcome", name: "outcome", options, onChange }),
      iconButton("refresh", "Refresh", onChange),
    ],
    key: (record) => record.sequence,
    columns: [
      column("Time", (record) => timestamp(record.time_ms)),
      column("Outcome", ({ outcome }) =>
        badge(OUTCOME_TONES[outcome] ?? "neutral", sentence(outcome))),
      column("User", caller),
      column("Action", ({ action, dropped_events: dropped }) =>
        dropped ? `${plural(dropped, "event")} not recorded` : action),
      column("Resource", ({ resource }) => resource && h("code.name", resource), "wide"),
      column("Source", ({ client, api, node }) =>
        [client, h("span.subtext", [api, node].filter(Boolean).join(" on "))]),
    ],
    empty: () => currentQuery().outcome
      ? emptyState("No records with this outcome", undefined, "search")
      : emptyState("No records", ["The log starts with ", h("code", "martlet cluster secure"),
        ". To try it, run ", h("code", "martlet demo --load --secure"), "."]),
  });
  const summary = "Administrative changes and denied requests, newest first";
  return [pageHeader({ title: "Audit log", summary }), list.element];
}

function caller({ user, tenant = "default" }) {
  if (!user) return muted("anonymous");
  return h("strong.name", tenant === "default" ? user : `${tenant}/${user}`);
}
