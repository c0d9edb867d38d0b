import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count, duration, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { href, withQuery } from "../../core/url.js";
import { button, deleteButton, iconButton } from "../../ui/buttons.js";
import { acceptedRisks, formDialog, planConsent, planDialog } from "../../ui/dialog.js";
import { field, select, showField } from "../../ui/fields.js";
import { badge, chips, link, pageHeader, section, stats } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { resourceFields } from "../../ui/resource-fields.js";
import { bind, boundary, emptyState, view } from "../../ui/states.js";
import { column, controlsColumn, numberColumn, table } from "../../ui/table.js";
import { preview } from "../../ui/value.js";
import { keyspaceLink } from "../keys/keyspaces.js";

const REFRESH_MS = 5000;

/** @param {import("../../core/router.js").Context} context */
export function cachePage({ signal, session }) {
  const load = (path) =>
    new Resource({ signal, every: REFRESH_MS, load: (signal) => api.get(path, {}, signal) });
  const [status, prefixes] = [load("/cache"), load("/cache/prefixes")];
  const content = boundary(status, ({ nodes }) => !nodes.length
    ? h("div.card", emptyState("No node holds the cache", "Start the nodes with --resp HOST:PORT."))
    : [
      bind(status, usage),
      prefixSection(prefixes, session.tenant_admin),
      keySection(signal, status.refresh),
    ]);
  return [pageHeader({ title: "Cache" }), content];
}

function usage({ nodes, keys }) {
  const bytes = nodes.reduce((sum, node) => sum + node.bytes, 0);
  return [
    stats(["Keys", count(keys)], ["Size", size(bytes)]),
    table({
      label: "Nodes",
      items: nodes,
      key: ({ name }) => name,
      columns: [
        column("Node", ({ name }) => name),
        numberColumn("Partitions", ({ partitions }) => count(partitions)),
        numberColumn("Keys", ({ keys }) => count(keys)),
        numberColumn("Size", ({ bytes }) => size(bytes)),
      ],
    }),
  ];
}

// `withQuery` leaves out empty values, and a prefix may be empty.
const prefixRoute = (prefix, query) =>
  `/cache/prefix?prefix=${encodeURIComponent(prefix)}${withQuery("", query).replace("?", "&")}`;

const isBacked = (mode) => mode.startsWith("write-");

function prefixSection(prefixes, isAdmin) {
  const content = view(prefixes, ({ items }) => table({
    label: "Prefixes",
    items,
    key: ({ prefix }) => prefix,
    columns: [
      column("Prefix", ({ prefix, move, missing_partitions: missing = [] }) => [
        prefix ? h("code", prefix) : "All other keys",
        missing.length > 0 && [" ", badge("bad", `${missing.length} missing`)],
        move && [" ", badge("warn", "Moving")],
      ]),
      column("Mode", ({ mode }) => mode),
      column("Storage", storage),
      numberColumn("Keys", ({ keys }) => keys === undefined ? undefined : count(keys)),
      numberColumn("Size", ({ bytes }) => bytes === undefined ? undefined : size(bytes)),
      column("Clearable", ({ mode, clearable }) => clearable || mode === "volatile" ? "yes" : "no"),
      controlsColumn(({ prefix }) => isAdmin && prefix !== "" &&
        iconButton("trash", `Remove ${prefix}`, () => removePrefix(prefix, prefixes.refresh))),
    ],
    empty: emptyState("No prefixes", "There is none that you may see."),
  }));
  const action = isAdmin && button("Set a prefix", () => setPrefix(prefixes.refresh), { icon: "plus" });
  return section("Prefixes", content, action);
}

function storage({ mode, keyspace, delay_ms, compact, partitions, replicas, regions, leader_region }) {
  if (mode === "volatile") return "Memory";
  if (isBacked(mode)) {
    return [keyspaceLink(keyspace), delay_ms && ` after ${duration(delay_ms)}`, compact && ", compacted"];
  }
  return [
    `${count(partitions)} ${partitions === 1 ? "partition" : "partitions"}, up to ${replicas} replicas`,
    leader_region && `, led from ${leader_region}`,
    regions?.length > 0 && [" ", chips(regions)],
  ];
}

async function setPrefix(onChange) {
  const { elements, controls, read } = await resourceFields("CachePrefixResource", {
    prefix: {
      hint: "It keeps its keys, and the settings that you leave empty.",
      placeholder: "All other keys",
    },
    mode: { onchange: showFields },
    keyspace: { hint: "Users of the prefix need ACLs on this keyspace too.", placeholder: "The present one, or default" },
    delay_ms: { label: "Delay", hint: "In milliseconds. A node that fails loses this much." },
    compact: null,
  });
  const { prefix, mode, keyspace, delay_ms: delay, clearable } = controls;
  const placement = [controls.partitions, controls.replicas, controls.regions, controls.leader_region];
  const retention = select([["", "Default"], "keep", "compact"], {});
  const consent = planConsent("Accept these effects");
  mode.value = "durable";

  function showFields() {
    for (const each of placement) showField(each, mode.value === "durable");
    for (const each of [keyspace, retention]) showField(each, isBacked(mode.value));
    showField(delay, mode.value === "write-back");
    showField(clearable, mode.value !== "volatile");
  }

  async function submit() {
    const compact = retention.disabled || !retention.value ? undefined : retention.value === "compact";
    const wanted = { ...read(), prefix: undefined, compact };
    const route = (query) => prefixRoute(prefix.value, query);
    if (!consent.approves(await api.put(route({ dry_run: true }), wanted))) return undefined;
    await api.put(route({ accept: acceptedRisks(consent.element) }), wanted);
    onChange();
    return `${prefix.value || "The empty prefix"} is ${mode.value}`;
  }

  formDialog({
    title: "Set a prefix",
    action: "Save",
    fields: [
      elements,
      field("History", retention, "Compacting frees overwritten values, also of etcd clients."),
      consent.element,
    ],
    submit,
  });
  showFields();
}

function removePrefix(prefix, onChange) {
  planDialog({
    title: "Remove the prefix",
    action: "Remove",
    request: (consent) => api.delete(prefixRoute(prefix, consent)),
    done() {
      onChange();
      return `Removed ${prefix}`;
    },
  });
}

function keySection(signal, onChange) {
  const pattern = (text) => text && `*${text.replace(/[*?[\\]/g, "\\$&")}*`;
  const keyLink = (key) =>
    link(href("/cache/key", { key: key.data, encoding: key.encoding }), preview(key));
  const list = pagedList({
    signal,
    label: "Cached keys",
    every: false,
    load: ({ search, ...query }, signal) =>
      api.get("/cache/keys", { ...query, match: pattern(search) }, signal),
    key: ({ data, encoding }) => `${encoding} ${data}`,
    columns: [column("Key", keyLink, "wide clipped")],
    empty: () => emptyState("No keys", "Nothing that you may see is cached.", "key"),
  });
  const flush = () => planDialog({
    title: "Flush the cache",
    action: "Flush",
    request: (consent) => api.delete("/cache/keys", consent),
    rechecks: true,
    done() {
      list.refresh();
      onChange();
      return "Flushed the cache";
    },
  });
  return section("Cached keys", list.element, deleteButton("Flush", flush));
}
