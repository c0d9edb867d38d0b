import { api } from "../../core/api.js";
import { count, size } from "../../core/format.js";
import { navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { createButton } from "../../ui/buttons.js";
import { formDialog } from "../../ui/dialog.js";
import { badge, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { resourceFields } from "../../ui/resource-fields.js";
import { emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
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

async function createTopic(tenant) {
  const { elements, read } = await resourceFields("TopicResource", {
    name: { hint: "Letters, digits, periods, underscores and hyphens." },
  });
  formDialog({
    title: tenant ? `Create topic in ${tenant}` : "Create topic",
    action: "Create",
    fields: elements,
    async submit() {
      const { name } = await api.post("/topics", read(), { tenant });
      navigate(href(path`/topics/${name}`, { tenant }));
      return `Created topic ${name}`;
    },
  });
}
