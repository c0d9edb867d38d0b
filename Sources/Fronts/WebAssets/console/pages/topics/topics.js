import { api } from "../../core/api.js";
import { count, dateTime, size } from "../../core/format.js";
import { navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { createButton, iconButton } from "../../ui/buttons.js";
import { formDialog, planDialog } from "../../ui/dialog.js";
import {
  field, fieldRow, InputError, integerInput, integerValue, textInput,
} from "../../ui/fields.js";
import { badge, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { pairsInput } from "../../ui/pairs-input.js";
import { emptyState } from "../../ui/states.js";
import { column, controlsColumn, numberColumn } from "../../ui/table.js";
import { selectedTenant, tenantFilter } from "../access/tenant-filter.js";
import { topicLink } from "./links.js";

/** @param {import("../../core/router.js").Context} context */
export function topicsPage(context) {
  const tenant = () => selectedTenant(context.session);
  const list = pagedList({
    signal: context.signal,
    label: "Topics",
    load: (query, signal) => api.get("/topics", { ...query, tenant: tenant() }, signal),
    filters: (onChange) => tenantFilter(context, onChange),
    columns: [
      column("Name", ({ name, internal }) =>
        [topicLink(name, { tenant: tenant() }), " ", internal && badge("neutral", "Internal")]),
      column("Status", status),
      numberColumn("Partitions", (topic) => count(topic.partitions)),
      numberColumn("Replicas", (topic) => topic.replicas),
      numberColumn("Records", (topic) => count(topic.messages)),
      numberColumn("Size", (topic) => size(topic.bytes)),
      numberColumn("All replicas", (topic) => size(topic.disk_bytes)),
    ],
    empty: () => emptyState("No topics yet", "Create one here, or with any Kafka client.", "log"),
  });
  const actions = createButton("Create topic", () => createTopic(tenant()));
  return [pageHeader({ title: "Topics", actions }), list.element];
}

function status({ offline, under_replicated: underReplicated }) {
  if (offline > 0) return badge("bad", `${count(offline)} offline`);
  if (underReplicated > 0) return badge("warn", `${count(underReplicated)} under-replicated`);
  return badge("ok", "In sync");
}

function createTopic(tenant) {
  const nameInput = textInput({ required: true });
  const partitions = integerInput({ min: 1, placeholder: "Default" });
  const replicas = integerInput({ min: 1, placeholder: "Default" });
  const settings = pairsInput("Settings", "setting");
  formDialog({
    title: tenant ? `Create topic in ${tenant}` : "Create topic",
    action: "Create",
    fields: [
      field("Name", nameInput, "Letters, digits, periods, underscores and hyphens."),
      fieldRow(field("Partitions", partitions), field("Replicas", replicas)),
      settings.element,
    ],
    async submit() {
      const name = nameInput.value.trim();
      const pairs = settings.read().map((pair) => pair.map((text) => text.trim()));
      if (new Map(pairs).size < pairs.length) {
        throw new InputError(settings.element.elements[0], "A setting is given more than once.");
      }
      await api.post("/topics", {
        name,
        partitions: integerValue(partitions),
        replicas: integerValue(replicas),
        settings: Object.fromEntries(pairs),
      }, { tenant });
      navigate(href(path`/topics/${name}`, { tenant }));
      return `Created topic ${name}`;
    },
  });
}

/** @param {import("../../core/router.js").Context} context */
export function trashPage({ signal }) {
  const list = pagedList({
    signal,
    label: "Deleted topics and keyspaces",
    load: (query, signal) => api.get("/trash", query, signal),
    columns: [
      column("Name", (item) => [item.name, item.name_taken && [" ", badge("warn", "Name taken")]]),
      column("Kind", ({ kind }) => kind),
      column("Deleted", (item) => dateTime(item.deleted_ms)),
      column("Expires", (item) => (item.paused ? "Paused" : dateTime(item.expires_ms))),
      numberColumn("Partitions", ({ partitions }) => count(partitions || undefined)),
      numberColumn("Size", ({ bytes }) => size(bytes || undefined)),
      controlsColumn((item) => [
        iconButton("refresh", `Restore ${item.name}`, () => restore(item, list.refresh)),
        iconButton("trash", `Purge ${item.name}`, () => purge(item, list.refresh)),
      ]),
    ],
    empty: () => emptyState("The trash is empty",
      "Deleted topics and keyspaces are kept only if the cluster sets trash.retention.ms.", "trash"),
  });
  return [pageHeader({ title: "Trash" }), list.element];
}

function restore(item, onRestored) {
  const original = item.name.split("/").at(-1);
  const name = textInput({ required: true, value: original });
  const existing = textInput({});
  formDialog({
    title: `Restore ${item.kind}`,
    action: "Restore",
    fields: [
      field("Restore as", name),
      field(`Rename the existing ${item.kind} to`, existing,
        "Needed if the name is taken. Both keep their data."),
    ],
    async submit() {
      const restored = await api.post(path`/trash/${item.id}/restore`, {
        name: name.value.trim(),
        rename_existing: existing.value.trim() || undefined,
      });
      onRestored();
      return `Restored ${item.kind} ${restored.name}`;
    },
  });
}

function purge(item, onPurged) {
  planDialog({
    title: `Purge ${item.kind}`,
    name: item.name,
    request: (consent) => api.delete(path`/trash/${item.id}`, consent),
    done() {
      onPurged();
      return `Purged ${item.kind} ${item.name}`;
    },
  });
}
