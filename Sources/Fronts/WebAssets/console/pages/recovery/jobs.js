// The jobs that take and restore backups.

import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { sentence, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { href, path } from "../../core/url.js";
import { button } from "../../ui/buttons.js";
import { confirmDialog } from "../../ui/dialog.js";
import { badge, link, pageHeader, stats, timestamp } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { bind, boundary, emptyState, notice } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { fixText } from "../cluster/health.js";

const REFRESH_MS = 2000;
const STATE_TONES = { running: "info", succeeded: "ok", failed: "bad" };
const LISTS = {
  failures: "Not restored",
  notes: "Notes",
  resources: "Resources",
  replaced: "Replaced",
  access_changes: "Access changes",
};

/** @type {(job: {id: string}) => string} */
export const jobHref = ({ id }) => href(path`/backups/jobs/${id}`);

/** @type {(tone: string, error: {failure: string, cause: string, fix: string}) => HTMLElement} */
export const errorNotice = (tone, { failure, cause, fix }) =>
  notice(tone, h("p", h("strong", `${sentence(failure)}: `), cause), fixText(fix));

const kindName = (job) => sentence(job.kind ?? "job");
const jobSize = (job) => size(job.total_bytes ?? job.bytes);
const stateBadge = ({ state, phase }) =>
  badge(STATE_TONES[state], sentence(state === "running" ? phase : state));

/** @type {(jobs: Resource<any>, signal: AbortSignal) => HTMLElement} */
export function jobTable(jobs, signal) {
  return boundary(jobs, () => slicedTable({
    resource: jobs,
    signal,
    label: "Jobs",
    items: ({ items }) => items.toReversed(),
    key: (job) => job.id,
    columns: [
      column("Job", (job) => link(jobHref(job), kindName(job))),
      column("State", (job) => [stateBadge(job), h("span.subtext", job.error?.failure)]),
      column("Backup", (job) => h("code", job.backup)),
      column("Node", (job) => job.node),
      column("Started", (job) => job.started && timestamp(job.started)),
      numberColumn("Size", jobSize),
    ],
    empty: () => emptyState("No recent jobs"),
  }));
}

/** @param {import("../../core/router.js").Context} context */
export function jobPage({ params: { id }, signal }) {
  const route = path`/backup-jobs/${id}`;
  let latest;
  // A job that has ended does not change.
  const load = async (signal) =>
    (latest = latest && latest.state !== "running" ? latest : await api.get(route, {}, signal));
  const job = new Resource({ signal, load, every: REFRESH_MS });
  const cancel = () => confirmDialog({
    title: "Cancel job",
    text: "The job stops, and cleans up what it has not finished.",
    action: "Cancel job",
    submit: () => api.delete(route).then(() => "Cancelling the job"),
  });
  const actions = bind(job, ({ state }) => state === "running" && button("Cancel job", cancel));
  return [
    pageHeader({ title: `Job ${id}`, parents: [["Backups", href("/backups")]], actions }),
    boundary(job, () => [
      bind(job, (data) => [
        stats([kindName(data), h("code", data.backup)], ["State", stateBadge(data)],
          ["Node", data.node], ["Size", jobSize(data)]),
        data.error && errorNotice("bad", data.error),
      ]),
      Object.entries(LISTS).map(([name, label]) => textList(job, name, label, signal)),
    ]),
  ];
}

function textList(resource, name, label, signal) {
  const items = (job) => job?.[name] ?? [];
  const columns = [column(label, (text) => text, "wide")];
  const element = slicedTable({ resource, signal, label, items, columns });
  resource.subscribe(() => (element.hidden = !items(resource.data).length));
  return element;
}
