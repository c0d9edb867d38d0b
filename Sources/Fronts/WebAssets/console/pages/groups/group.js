import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count, MISSING } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { button, deleteButton } from "../../ui/buttons.js";
import { planDialog } from "../../ui/dialog.js";
import { meter, pageHeader, stats } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { bind, boundary, emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { topicLink } from "../topics/links.js";
import { stateBadge } from "./groups.js";
import { resetOffsetsDialog } from "./reset-offsets.js";

const REFRESH_MS = 2000;

/** @param {import("../../core/router.js").Context} context */
export function groupPage({ params: { name }, signal }) {
  const route = path`/groups/${name}`;
  const load = async (signal) => withTotals(await api.get(route, {}, signal));
  const group = new Resource({ signal, load, every: REFRESH_MS });
  const remove = () => planDialog({
    title: `Delete group ${name}`,
    action: "Delete group",
    request: (consent) => api.delete(route, consent),
    rechecks: true,
    done() {
      navigate(href("/groups"));
      return `Deleted group ${name}`;
    },
  });
  const actions = (data) => h("div.actions",
    button("Reset offsets", () => resetOffsetsDialog(data, group.refresh), { icon: "refresh" }),
    deleteButton("Delete group", remove));

  return [
    pageHeader({
      title: name,
      parents: [["Consumer groups", href("/groups")]],
      actions: bind(group, actions),
    }),
    boundary(group, () => [
      bind(group, (data) => stats(
        ["State", stateBadge(data.state)],
        ["Total lag", Number.isNaN(data.lag) ? MISSING : count(data.lag)],
        ["Members", count(data.members.length)],
        ["Topics", count(data.topics.length)],
        ["Partitions", count(data.partitions.length)])),
      tabs(signal, [
        { label: "Offsets", render: (signal) => offsets(group, signal) },
        { label: "Members", render: (signal) => members(group, signal) },
      ]),
    ]),
  ];
}

function withTotals(group) {
  const { partitions } = group;
  const committed = partitions.filter((partition) => partition.committed !== undefined);
  return {
    ...group,
    topics: [...new Set(partitions.map((partition) => partition.topic))],
    // NaN if a partition's lag is unknown: a partial sum would understate it.
    lag: committed.reduce((sum, { lag }) => sum + lag, 0),
    maxLag: partitions.reduce((max, { lag = 0 }) => Math.max(max, lag), 0),
    assignments: Map.groupBy(partitions, (partition) => partition.member),
  };
}

function offsets(group, signal) {
  const lag = ({ lag }) => lag === undefined ? undefined : h("span.measure",
    count(lag), meter("Share of the largest lag", lag / group.data.maxLag, "info"));
  const client = ({ member }) => group.data.members.find(({ id }) => id === member)?.client;
  return slicedTable({
    resource: group,
    signal,
    label: "Offsets",
    items: (data) => data.partitions,
    key: ({ topic, partition }) => `${topic}/${partition}`,
    columns: [
      // Opens the first record that the group has not consumed.
      column("Topic", ({ topic, partition, committed }) =>
        topicLink(topic, { partition, from: "offset", at: committed })),
      column("Partition", ({ partition }) => partition),
      column("Consumer", client),
      numberColumn("Committed", ({ committed }) => count(committed)),
      numberColumn("End", ({ end }) => count(end)),
      numberColumn("Lag", lag),
    ],
    empty: () => emptyState("No offsets", "The group has not committed any yet."),
  });
}

function members(group, signal) {
  return slicedTable({
    resource: group,
    signal,
    label: "Members",
    items: (data) => data.members,
    key: (member) => member.id,
    columns: [
      column("Client", (member) => h("strong.name", member.client)),
      column("Member ID", (member) => h("code.name", member.id)),
      column("Instance ID", (member) => member.instance),
      column("Host", (member) => member.host),
      numberColumn("Partitions", ({ id }) => count(group.data.assignments.get(id)?.length ?? 0)),
    ],
    empty: () => emptyState("No members", "No consumer of this group is running.", "user"),
  });
}
