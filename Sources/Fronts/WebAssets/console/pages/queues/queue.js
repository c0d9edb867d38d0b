import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { button, deleteButton } from "../../ui/buttons.js";
import { planDialog } from "../../ui/dialog.js";
import { pageHeader, stats } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { bind, boundary, emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { stateBadge } from "../groups/groups.js";
import { resetOffsetsDialog } from "../groups/reset-offsets.js";
import { topicLink } from "../topics/links.js";
import { queueSettings } from "./settings.js";

const REFRESH_MS = 2000;

/** @param {import("../../core/router.js").Context} context */
export function queuePage({ params: { name }, signal }) {
  const route = path`/queues/${name}`;
  const load = (signal) => api.get(route, {}, signal);
  const queue = new Resource({ signal, load, every: REFRESH_MS });
  const remove = () => planDialog({
    title: `Delete queue ${name}`,
    action: "Delete queue",
    request: (consent) => api.delete(route, consent),
    rechecks: true,
    done() {
      navigate(href("/queues"));
      return `Deleted queue ${name}`;
    },
  });
  const reset = (data) => resetOffsetsDialog(data, queue.refresh, `${route}/offsets`);
  const actions = (data) => h("div.actions",
    button("Reset offsets", () => reset(data), { icon: "refresh" }),
    deleteButton("Delete queue", remove));

  return [
    pageHeader({
      title: name,
      parents: [["Queues", href("/queues")]],
      actions: bind(queue, actions),
    }),
    boundary(queue, () => [
      bind(queue, (data) => stats(
        ["State", stateBadge(data.state)],
        ["Total lag", count(data.lag)],
        ["Members", count(data.members.length)],
        ["Topics", count(data.topics.length)],
        ["Partitions", count(data.partitions.length)])),
      tabs(signal, [
        { label: "Partitions", render: (signal) => partitions(queue, signal) },
        { label: "Members", render: (signal) => members(queue, signal) },
        { label: "Settings", render: (signal) => queueSettings(`${route}/settings`, signal) },
      ]),
    ]),
  ];
}

function partitions(queue, signal) {
  return slicedTable({
    resource: queue,
    signal,
    label: "Partitions",
    items: (data) => data.partitions,
    key: ({ topic, partition }) => `${topic}/${partition}`,
    columns: [
      // Opens the oldest record that the queue has not finished.
      column("Topic", ({ topic, partition, start_offset: at }) =>
        topicLink(topic, { partition, from: "offset", at })),
      column("Partition", ({ partition }) => partition),
      numberColumn("Start offset", (row) => count(row.start_offset)),
      numberColumn("Lag", ({ lag }) => count(lag)),
    ],
    empty: () => emptyState("No partitions", "The queue has not consumed any yet."),
  });
}

function members(queue, signal) {
  return slicedTable({
    resource: queue,
    signal,
    label: "Members",
    items: (data) => data.members,
    key: (member) => member.id,
    columns: [
      column("Client", (member) => h("strong.name", member.client)),
      column("Member ID", (member) => h("code.name", member.id)),
      column("Host", (member) => member.host),
      numberColumn("Partitions", (member) => count(member.partitions)),
    ],
    empty: () => emptyState("No members", "No consumer of this queue is running.", "user"),
  });
}
