// Produces copies of records, to their own topic or to another.

import { api } from "../../core/api.js";
import { fromArray, toArray } from "../../core/bytes.js";
import { fill, h } from "../../core/dom.js";
import { count, plural } from "../../core/format.js";
import { path } from "../../core/url.js";
import { formDialog, submitButton } from "../../ui/dialog.js";
import { checkboxField, field, InputError, textInput } from "../../ui/fields.js";
import { notice } from "../../ui/states.js";
import { recordSelection } from "./record-selection.js";

// Each record takes a request, and waits for the one before it.
const MAX_RECORDS = 1000;

/**
 * Reads all records before it writes one, so that a replay never meets its own copies.
 * @param {string} topic
 * @param {() => void} onProduced
 */
export function replayDialog(topic, onProduced) {
  const selection = recordSelection(topic, MAX_RECORDS);
  const target = textInput({ required: true, value: topic });
  const keepsPartition = h("input", { type: "checkbox", checked: true });
  const choices = h("div.stack", { oninput: () => show(undefined) },
    selection.element,
    field("To topic", target),
    checkboxField("Keep each record's partition", keepsPartition));
  const status = h("div.stack", { role: "status" });
  const action = submitButton("Preview");
  /** @type {{name: string, messages: object[], written: number} | undefined} */
  let plan;

  function show(next) {
    plan = next;
    fill(action, !plan ? "Preview" : plan.written ? "Continue" : "Replay");
    fill(status, plan && describe(plan));
  }

  async function prepare() {
    const name = target.value.trim();
    const { partitions } = await api.get(path`/topics/${name}`);
    const records = await selection.read();
    const misfit = records.find(({ partition }) => partition >= partitions.length);
    if (misfit && keepsPartition.checked) {
      throw new InputError(keepsPartition, `Topic ${name} has no partition ${misfit.partition}.`);
    }
    const messages = records.map((record) => copy(record, keepsPartition.checked));
    show({ name, messages, written: 0 });
  }

  /** After a failure, the next call continues with the record that failed. */
  async function write() {
    const { name, messages } = plan;
    while (plan.written < messages.length && status.isConnected) {
      await api.post(path`/topics/${name}/messages`, messages[plan.written]);
      show({ ...plan, written: plan.written + 1 });
    }
    return `Replayed ${count(plan.written)} of ${plural(messages.length, "record")} to ${name}`;
  }

  formDialog({
    title: `Replay from ${topic}`,
    action,
    fields: [choices, status],
    async submit() {
      choices.inert = true;
      try {
        return await (plan ? write() : prepare());
      } finally {
        choices.inert = false;
        if (plan?.written) onProduced();
      }
    },
  });
}

function describe({ name, messages, written }) {
  const all = plural(messages.length, "record");
  if (written) return notice("info", `Replayed ${count(written)} of ${all}.`);
  const tombstones = messages.filter((message) => !message.value).length;
  return notice("warn",
    h("p", `This appends ${all} to ${name}, with new offsets and times, for all its consumers.`),
    tombstones > 0 && h("p", `That includes ${plural(tombstones, "tombstone")}.`),
    h("p", "In a compacted topic, each one replaces the current value of its key."));
}

function copy({ key, value, headers, partition }, keepsPartition) {
  // The API limits what a JSON string may contain, but takes any bytes as base64.
  const exact = (bytes) => bytes && fromArray(toArray(bytes));
  return {
    key: exact(key),
    value: exact(value),
    headers: headers.map(({ name, name_bytes: bytes, value }) =>
      ({ name, name_bytes: exact(bytes), value: exact(value) })),
    partition: keepsPartition ? partition : undefined,
  };
}
