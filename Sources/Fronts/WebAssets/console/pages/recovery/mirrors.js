import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { plural, sentence } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { button } from "../../ui/buttons.js";
import { badge, pageHeader, timestamp } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { boundary, emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { healthFindings } from "../cluster/health.js";
import { keyspaceLink } from "../keys/keyspaces.js";
import { topicLink } from "../topics/links.js";

// None is green, because only the source can prove that a copy is current.
const STATE_TONES = { mirrored: "info", incomplete: "warn", blocked: "bad" };

const COLUMNS = [
  column("Copy", ({ kind, name }) => (kind === "topic" ? topicLink : keyspaceLink)(name)),
  column("Kind", ({ kind }) => sentence(kind)),
  column("State", ({ state }) => badge(STATE_TONES[state] ?? "neutral", sentence(state))),
  numberColumn("Behind by", ({ kind, lag }) =>
    (lag === undefined ? undefined : plural(lag, kind === "topic" ? "offset" : "revision"))),
  column("As of", ({ recorded_ms: time }) => (time ? timestamp(time) : undefined)),
  column("Problem", ({ problems }) =>
    (problems.length ? problems.map((text) => h("p", sentence(text))) : undefined)),
];

/** @param {import("../../core/router.js").Context} context */
export function mirrorsPage({ session, signal }) {
  // The node looks into every topic and keyspace of the tenant, so this does not run on a timer.
  const resource = new Resource({ signal, load: (signal) => api.get("/mirrors", {}, signal) });
  return [
    pageHeader({
      title: "Mirrors",
      summary: `What mirrors copy into the tenant ${session.tenant}`,
      actions: button("Refresh", resource.reload, { icon: "refresh" }),
    }),
    healthFindings(signal, "mirrors"),
    boundary(resource, () => [
      slicedTable({
        resource,
        signal,
        label: "Copies",
        items: ({ items }) => items,
        key: ({ kind, name }) => `${kind} ${name}`,
        columns: COLUMNS,
        empty: () => emptyState("No copies",
          ["They appear on the target of ", h("code", "martlet mirror run"), "."], "copy"),
      }),
      h("p.hint", "This is what each mirror last recorded here. ",
        h("code", "martlet mirror status"), " compares with the source."),
    ]),
  ];
}
