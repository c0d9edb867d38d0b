import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { sentence, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { section, sizeMeter } from "../../ui/layout.js";
import { view } from "../../ui/states.js";
import { column, numberColumn, table } from "../../ui/table.js";
import { nodeName, sortedByName } from "./node-names.js";

const REFRESH_MS = 10_000;

const COLUMNS = [
  column("Node", (node) =>
    [h("strong", nodeName(node)), node.error && h("span.subtext", sentence(node.error))]),
  numberColumn("Disk used", (node) =>
    sizeMeter("Disk used", node.disk_used_bytes, node.disk_total_bytes)),
  numberColumn("Free", (node) => size(node.disk_free_bytes)),
  numberColumn("Reserve", (node) => size(node.disk_reserve_bytes)),
  numberColumn("Keys in memory", (node) =>
    sizeMeter("Keys in memory", node.key_bytes, node.key_limit_bytes)),
  numberColumn("Memory", (node) => size(node.memory_bytes)),
];

/** @type {(signal: AbortSignal) => HTMLElement} Loads on its own, because it asks every node. */
export function storageSection(signal) {
  const label = "Disk and memory";
  const load = (signal) => api.get("/nodes", {}, signal);
  return section(label, view(new Resource({ signal, load, every: REFRESH_MS }), ({ items }) => [
    table({ label, columns: COLUMNS, items: sortedByName(items), key: (node) => node.id }),
    h("p.hint", "Topics reject writes when a disk's free space falls to its reserve."),
  ]));
}
