// The jobs that take and restore backups.

import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { sentence, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { href, path } from "../../core/url.js";
import { button } from "../../ui/buttons.js";
import { confirmDialog, planDialog } from "../../ui/dialog.js";
import { badge, link, pageHeader, stats, timestamp } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { bind, boundary, emptyState, notice } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { fixText } from "../cluster/health.js";

const REFRESH_MS = 2000;
const PREVIEW_POLL_MS = 500;
const STATE_TONES = { running: "info", succeeded: "ok", failed: "bad" };
const LISTS = {
  failures: "Failed",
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

const kindName = (job) => sentence(job.kind ?? (job.phase === "verifying" ? "verification" : "job"));
const stateBadge = ({ state, phase }) =>
  badge(STATE_TONES[state], sentence(state === "running" ? phase : state));

function jobSize({ state, bytes, total_bytes, expected_bytes, parts, expected_parts }) {
  if (state !== "running") return size(total_bytes ?? bytes);
  if (expected_bytes) return `${size(Math.min(bytes, expected_bytes))} of ${size(expected_bytes)}`;
  return expected_parts ? `${size(bytes)}, ${parts} of ${expected_parts} parts` : size(bytes);
}

/**
 * Shows the plan of a restore's dry run, and then starts the restore with that plan.
 * @type {(title: string, route: string, body: object, onStarted: (job: any) => void) => void}
 */
export function restoreDialog(title, route, body, onStarted) {
  async function request(consent, preview) {
    let job = await api.post(route, { ...body, ...consent, plan_digest: preview?.plan_digest });
    if (!consent.dry_run) return job;
    while (job.state === "running") {
      await new Promise((resolve) => setTimeout(resolve, PREVIEW_POLL_MS));
      job = await api.get(path`/backup-jobs/${job.id}`);
    }
    if (job.error && !job.resources.length) throw new Error(`${job.error.failure}: ${job.error.cause}`);
    return job;
  }
  function done(job) {
    onStarted(job);
    return "Started the restore";
  }
  planDialog({ title, request, done });
}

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
  // A job that has ended changes only if it is resumed.
  const isFinal = () => latest && latest.state !== "running" && !latest.resumable;
  const load = async (signal) => (latest = isFinal() ? latest : await api.get(route, {}, signal));
  const job = new Resource({ signal, load, every: REFRESH_MS });
  const cancel = () => confirmDialog({
    title: "Cancel job",
    text: "The job stops, and cleans up what it has not finished.",
    action: "Cancel job",
    submit: () => api.delete(route).then(() => "Cancelling the job"),
  });
  const resume = () => restoreDialog("Resume", `${route}/resume`, {}, job.refresh);
  const actions = bind(job, ({ state, resumable }) =>
    (state === "running" ? button("Cancel job", cancel) : resumable && button("Resume", resume)));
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
