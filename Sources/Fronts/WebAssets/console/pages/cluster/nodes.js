import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count, MISSING, plural, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { path } from "../../core/url.js";
import { button } from "../../ui/buttons.js";
import { confirmDialog } from "../../ui/dialog.js";
import { badge, chips, meter, muted, pageHeader, section } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { bind, boundary, emptyState, notice, view } from "../../ui/states.js";
import { column, controlsColumn, numberColumn, table } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { toast } from "../../ui/toast.js";
import { healthFindings } from "./health.js";
import { nodeName, nodeNames, sortedByName } from "./node-names.js";
import { storageSection } from "./storage.js";

const REFRESH_MS = 2000;

/** @param {import("../../core/router.js").Context} context */
export function nodesPage({ signal }) {
  const load = (signal) => api.get("/cluster", {}, signal);
  const cluster = new Resource({ signal, load, every: REFRESH_MS });
  return [
    pageHeader({ title: "Nodes", summary: "The cluster's members, and where its replicas are" }),
    healthFindings(signal),
    boundary(cluster, () => [
      tabs(signal, [
        {
          label: "Placement",
          render: (signal) => [placement(cluster, signal), storageSection(signal)],
        },
        { label: "Moves", render: (signal) => moves(cluster, signal) },
        { label: "Unhealthy groups", render: (signal) => unhealthyGroups(cluster, signal) },
      ]),
    ]),
  ];
}

function status(node) {
  return h("span.chips",
    node.down ? badge("bad", "Down") : badge("ok", "Up"),
    node.learner && badge("info", "Learner"),
    !node.learner && !node.voter && badge("info", "Standby"),
    node.leaving && badge("warn", "Leaving"),
    node.drained && badge("warn", node.replicas > 0 ? "Draining" : "Drained"));
}

function placement(cluster, signal) {
  return bind(cluster, ({ nodes, violations, tolerated_failures: spare }) => {
    const most = Math.max(...nodes.map((node) => node.replicas));
    const columns = [
      column("Node", (node) => [h("strong", nodeName(node)), h("code.subtext", node.id)]),
      column("Status", status),
      column("Region", (node) => node.region),
      column("Rack", (node) => node.rack),
      column("Client address", (node) => h("code", node.client_urls[0] ?? MISSING)),
      numberColumn("Broker", (node) => node.broker_id),
      numberColumn("Replicas", ({ replicas }) =>
        h("span.measure", count(replicas), meter("Share of the fullest", replicas / most, "info"))),
      numberColumn("In sync", (node) => count(node.in_sync_replicas)),
      column("Safe to stop", (node) => (node.safe_to_stop ? "Yes" : badge("warn", "No"))),
      controlsColumn((node) => !node.leaving && drainButton(node, cluster)),
    ];
    const items = sortedByName(nodes);
    const voters = nodes.filter((node) => node.voter).length;
    return [
      table({ label: "Nodes", columns, items, key: (node) => node.id }),
      muted(`Voters: ${voters} of ${plural(nodes.length, "member")}. ` +
        `The control group's quorum survives ${plural(spare, "more failure")}.`),
      violations.length > 0 && section("Placement violations", table({
        label: "Placement violations",
        items: violations,
        columns: [column("Group", ({ name }) => name), column("Problem", ({ problem }) => problem)],
      })),
    ];
  }, signal);
}

function drainButton(node, cluster) {
  const name = nodeName(node);
  const update = (drained) => api.patch(path`/nodes/${node.id}`, { drained }).then(cluster.refresh);
  const undrain = () => update(false).then(() => toast(`${name} accepts replicas again`));
  const drain = () => confirmDialog({
    title: `Drain ${name}`,
    text: "Its replicas move to other nodes, as far as those can hold them, and it gets no new " +
      "ones. It stays a member, and you can undrain it at any time.",
    action: "Drain",
    submit: () => update(true).then(() => `Draining ${name}`),
  });
  const [label, action] = node.drained ? ["Undrain", undrain] : ["Drain", drain];
  return button(label, action, { class: "small", "aria-label": `${label} ${name}` });
}

function moves(cluster, signal) {
  const load = (signal) => api.get("/moves", {}, signal);
  const resource = new Resource({ signal, load, every: REFRESH_MS });
  const names = (ids) => (cluster.data ? nodeNames(cluster.data.nodes, ids) : ids);
  const columns = [
    column("Group", (move) => h("span.name", move.name)),
    column("From", (move) => chips(names(move.source))),
    column("To", (move) => chips(names(move.target))),
    column("Reason", (move) => move.reason),
    numberColumn("Size", (move) => size(move.bytes)),
  ];
  const progress = numberColumn("Copied", ({ stalled_by: stalledBy, percent_copied: percent }) => {
    if (stalledBy.length) return badge("warn", `Waiting for ${names(stalledBy).join(", ")}`);
    if (percent === undefined) return undefined;
    return h("span.measure", `${percent}%`, meter("Copied", percent / 100, "info"));
  });
  const list = (label, items, total, columns) => total > 0 && section(label, [
    table({ label, items, columns, key: (move) => move.name }),
    muted(plural(total, "move"), total > items.length && `, of which ${items.length} are shown`),
  ]);

  return view(resource, (data) => {
    const toggle = () => api.patch("/moves", { paused: !data.paused }).then(resource.refresh);
    return [
      h("div.section-header",
        h("p", "Automatic rebalancing ", data.paused ? badge("warn", "Paused") : badge("ok", "On")),
        button(data.paused ? "Resume rebalancing" : "Pause rebalancing", toggle)),
      list("In progress", data.active, data.active_count, [...columns, progress]),
      list("Planned", data.planned, data.planned_count, columns),
      data.active_count + data.planned_count === 0 && h("div.card",
        emptyState("No replicas are moving", "Moves follow when nodes join, drain or fail.")),
    ];
  });
}

function unhealthyGroups(cluster, signal) {
  const state = (group) =>
    group.leaderless ? badge("bad", "No leader") : badge("warn", "Under-replicated");
  return [
    bind(cluster, (data) => data.under_replicated > data.unhealthy.length &&
      notice("info", `Only the first ${count(data.unhealthy.length)} are listed.`), signal),
    slicedTable({
      resource: cluster,
      signal,
      label: "Unhealthy groups",
      items: (data) => data.unhealthy,
      key: (group) => group.name,
      columns: [
        column("Group", (group) => h("span.name", group.name)),
        column("State", state),
        column("Missing", (group) => chips(nodeNames(cluster.data.nodes, group.missing))),
        numberColumn("In sync", (group) => `${group.in_sync} of ${group.desired}`),
      ],
      empty: () => emptyState("Every group has a leader and all its replicas", undefined, "check"),
    }),
  ];
}
