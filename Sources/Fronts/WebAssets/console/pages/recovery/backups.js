import { api } from "../../core/api.js";
import { h, patch } from "../../core/dom.js";
import { count, plural, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { navigate } from "../../core/router.js";
import { path } from "../../core/url.js";
import { button, createButton, iconButton } from "../../ui/buttons.js";
import { deleteDialog, formDialog } from "../../ui/dialog.js";
import { checkboxField, field, fieldRow, select, textInput } from "../../ui/fields.js";
import { badge, pageHeader, section, timestamp } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { emptyState } from "../../ui/states.js";
import { column, controlsColumn, numberColumn } from "../../ui/table.js";
import { healthFindings } from "../cluster/health.js";
import { errorNotice, jobHref, jobTable } from "./jobs.js";

// Each row costs a download of its manifest, so the list is short and loads only after a change.
const ROWS = 10;
const JOBS_REFRESH_MS = 5000;

const COLUMNS = [
  column("Backup", ({ id, error }) => [h("code", id), error && h("span.subtext", error.cause)]),
  column("Created", ({ details }) => details && timestamp(details.created_ms), "optional"),
  column("Kind", ({ details }) => (details ? properties(details) : badge("bad", "Unreadable"))),
  numberColumn("Topics", ({ details }) => count(details?.topics)),
  numberColumn("Keyspaces", ({ details }) => count(details?.keyspaces)),
  numberColumn("Size", ({ details }) => size(details?.bytes)),
  numberColumn("New", ({ details }) => size(details?.uploaded_bytes)),
];

/** @param {import("../../core/router.js").Context} context */
export function backupsPage({ signal }) {
  const [summary, problem] = [h("span.name"), h("div.stack")];
  const list = pagedList({
    signal,
    label: "Backups",
    search: false,
    every: false,
    async load({ cursor }, signal) {
      const page = await api.get("/backups", { cursor, limit: ROWS }, signal);
      patch(summary, `In ${page.location}, newest first`);
      patch(problem, page.problem && errorNotice("warn", page.problem));
      return page;
    },
    key: (backup) => backup.id,
    columns: [...COLUMNS, controlsColumn(({ id, details }) => details && [
      button("Restore", () => restore(id), { class: "small", "aria-label": `Restore from ${id}` }),
      details.own && iconButton("trash", `Delete ${id}`, () => deleteBackup(id, list.refresh)),
    ])],
    empty: () => emptyState("No backups",
      ["Take one here, or schedule them with ", h("code", "--backup-interval"), "."], "archive"),
  });
  const jobs = watchJobs(signal, list.refresh);
  const actions = createButton("Back up now", () => createBackup(jobs.refresh));
  return [
    pageHeader({ title: "Backups", summary, actions }),
    healthFindings(signal, "backups"),
    problem,
    list.element,
    section("Jobs", jobTable(jobs, signal)),
  ];
}

function watchJobs(signal, onEnded) {
  let known = "";
  async function load(signal) {
    const jobs = await api.get("/backup-jobs", {}, signal);
    const ended = jobs.items.filter((job) => job.state !== "running").map((job) => job.id).join();
    if (ended !== known) onEnded();
    known = ended;
    return jobs;
  }
  return new Resource({ signal, load, every: JOBS_REFRESH_MS });
}

function properties({ scheduled, encrypted, own, omitted }) {
  return h("span.chips",
    badge("neutral", scheduled ? "Scheduled" : "Manual"),
    encrypted && badge("info", "Encrypted"),
    !own && badge("warn", "Another cluster's"),
    omitted > 0 && badge("warn", `Leaves out ${plural(omitted, "resource")}`));
}

function createBackup(onStarted) {
  const full = h("input", { type: "checkbox" });
  formDialog({
    title: "Back up now",
    action: "Back up",
    fields: [
      h("p", "It covers every tenant, and uploads only what the previous backup lacks."),
      checkboxField("Upload everything again", full),
    ],
    async submit() {
      const job = await api.post("/backups", { full: full.checked });
      onStarted();
      return `Started backup ${job.backup}`;
    },
  });
}

function restore(backup) {
  const kind = select([["topic", "Topic"], ["keyspace", "Keyspace"], ["tenant", "Tenant"]]);
  const name = textInput({ required: true });
  const newName = textInput({ placeholder: "The same" });
  formDialog({
    title: `Restore from ${backup}`,
    action: "Restore",
    fields: [
      h("p", "This replaces no data. For that, or for a whole cluster, use ",
        h("code", "martlet backup restore"), "."),
      fieldRow(field("Kind", kind), field("Name", name, "In a tenant, use tenant/name.")),
      field("New name", newName),
    ],
    async submit() {
      const names = { [kind.value]: name.value.trim(), new_name: newName.value.trim() || undefined };
      navigate(jobHref(await api.post("/restores", { backup, ...names })));
      return "Started the restore";
    },
  });
}

function deleteBackup(name, onDeleted) {
  deleteDialog({
    kind: "backup",
    name,
    consequence: "Its data is deleted, except for what other backups share.",
    remove: () => api.delete(path`/backups/${name}`).then(onDeleted),
  });
}
