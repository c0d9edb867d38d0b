import { h } from "../../core/dom.js";
import { count, plural, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { button } from "../../ui/buttons.js";
import { formDialog } from "../../ui/dialog.js";
import { field, integerInput, integerValue } from "../../ui/fields.js";
import { badge } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { boundary } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { visibleNodes } from "../cluster/node-names.js";

/**
 * @param {Resource<any>} topic
 * @param {(changes: object) => Promise<void>} update
 * @param {object} session
 * @param {AbortSignal} signal
 * @returns {HTMLElement}
 */
export function partitionsTab(topic, update, session, signal) {
  const nodes = new Resource({ signal, load: (signal) => visibleNodes(session, signal) });
  const broker = (id) => nodes.data.find((node) => node.broker_id === id)?.name || `broker ${id}`;
  const replicas = (partition) => h("span.chips", partition.replicas.map((id) =>
    partition.in_sync_replicas.includes(id)
      ? h("span.chip", broker(id))
      : badge("warn", `${broker(id)} out of sync`)));
  const add = () => addPartitions(topic.data.partitions.length, update);

  return boundary(nodes, () => [
    !topic.data?.internal && h("div.toolbar.end", button("Add partitions", add, { icon: "plus" })),
    slicedTable({
      resource: topic,
      signal,
      label: "Partitions",
      items: (data) => data.partitions,
      columns: [
        column("Partition", ({ partition }) => h("strong", partition)),
        column("Leader", ({ leader }) =>
          leader === undefined ? badge("bad", "Offline") : broker(leader)),
        column("Replicas", replicas),
        numberColumn("Start offset", ({ start }) => count(start)),
        numberColumn("End offset", ({ end }) => count(end)),
        numberColumn("Size", ({ bytes }) => size(bytes)),
      ],
    }),
  ]);
}

function addPartitions(current, update) {
  const total = integerInput({ required: true, min: current + 1, value: current + 1 });
  formDialog({
    title: "Add partitions",
    action: "Add partitions",
    fields: [
      h("p", "Partitions cannot be removed again. Producers will map keys to other partitions, " +
        "so a key's new records may be consumed before its old ones."),
      field("New total", total, `The topic has ${plural(current, "partition")}.`),
    ],
    async submit() {
      const partitions = integerValue(total);
      await update({ partitions });
      return `The topic has ${plural(partitions, "partition")}`;
    },
  });
}
