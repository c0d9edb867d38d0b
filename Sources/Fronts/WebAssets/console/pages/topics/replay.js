// Produces copies of records, to their own topic or to another.

import { api } from "../../core/api.js";
import { fromArray, toArray } from "../../core/bytes.js";
import { fill, h } from "../../core/dom.js";
import { count, plural } from "../../core/format.js";
import { load, save } from "../../core/storage.js";
import { path } from "../../core/url.js";
import { button } from "../../ui/buttons.js";
import { formDialog, submitButton } from "../../ui/dialog.js";
import { checkboxField, field, InputError, textInput } from "../../ui/fields.js";
import { notice } from "../../ui/states.js";
import { wholeRecord } from "./record-details.js";
import { recordSelection } from "./record-selection.js";

// Each record takes a request, and waits for the one before it.
const MAX_RECORDS = 1000;

/**
 * @typedef {object} Plan
 * @property {string} name The target topic.
 * @property {boolean} keepsPartition
 * @property {{partition: number, offset: number}[]} sources
 * @property {number} written
 * @property {string} [producer] With it, the server recognizes a record that is sent again.
 * @property {boolean} [isPending] The next record was sent, and may have been written.
 */

/**
 * Selects all records before it writes one, so that a replay never meets its own copies. The
 * browser keeps an unfinished replay, so that the dialog continues it instead of starting again.
 * @param {{name: string, id: string}} topic
 * @param {() => void} onProduced
 */
export function replayDialog({ name: topic, id }, onProduced) {
  const storageKey = `martlet-replay-${id}`;
  const selection = recordSelection(topic, MAX_RECORDS);
  const target = textInput({ required: true, value: topic });
  const keepsPartition = h("input", { type: "checkbox", checked: true });
  const choices = h("div.stack", { oninput: () => show(undefined) },
    selection.element,
    field("To topic", target),
    checkboxField("Keep each record's partition", keepsPartition));
  const status = h("div.stack", { role: "status" });
  const action = submitButton("Preview");
  /** @type {Plan | undefined} */
  let plan;
  /** The records of the preview. After the dialog was closed, each is read again. */
  let records = [];
  let saved;

  function show(next) {
    plan = next;
    choices.hidden = isStarted(plan);
    fill(action, !plan ? "Preview" : isStarted(plan) ? "Continue" : "Replay");
    fill(status, plan && (isStarted(plan) ? progress(plan, () => advance()) : preview(plan, records)));
  }

  function advance(next) {
    save(storageKey, next && next.written < next.sources.length ? JSON.stringify(next) : undefined);
    saved = load(storageKey);
    show(next);
  }

  function restore() {
    records = [];
    saved = load(storageKey);
    show(saved && JSON.parse(saved));
  }

  async function prepare() {
    const name = target.value.trim();
    const { partitions } = await api.get(path`/topics/${name}`);
    records = await selection.read();
    const misfit = records.find(({ partition }) => partition >= partitions.length);
    if (misfit && keepsPartition.checked) {
      throw new InputError(keepsPartition, `Topic ${name} has no partition ${misfit.partition}.`);
    }
    const sources = records.map(({ partition, offset }) => ({ partition, offset }));
    show({ name, keepsPartition: keepsPartition.checked, sources, written: 0 });
  }

  /** A producer lasts for minutes. Replacing it is safe only while no record is pending. */
  async function writeNext() {
    if (load(storageKey) !== saved) {
      restore();
      throw new InputError(action, "Another tab has replayed records of this topic meanwhile.");
    }
    const { name, sources, written: sequence, isPending: wasPending } = plan;
    const record = records[sequence] ?? await wholeRecord(topic, sources[sequence]);
    const producer = plan.producer ?? (await api.post(path`/topics/${name}/producers`, {})).producer;
    advance({ ...plan, producer, isPending: true });
    try {
      const message = { ...copy(record, plan.keepsPartition), producer, sequence };
      await api.post(path`/topics/${name}/messages`, message);
      advance({ ...plan, written: sequence + 1, isPending: false });
    } catch (error) {
      if (error.status === 409) advance({ ...plan, producer: undefined, isPending: wasPending });
      throw error;
    }
  }

  async function write() {
    const total = plan.sources.length;
    while (plan.written < total && status.isConnected) await writeNext();
    return `Replayed ${count(plan.written)} of ${plural(total, "record")} to ${plan.name}`;
  }

  restore();
  formDialog({
    title: `Replay from ${topic}`,
    action,
    fields: [choices, status],
    // Continuing is safe whatever became of a request.
    changesData: false,
    async submit() {
      choices.inert = status.inert = true;
      try {
        return await (plan ? write() : prepare());
      } finally {
        choices.inert = status.inert = false;
        if (plan?.written) onProduced();
      }
    },
  });
}

function isStarted(plan) {
  return Boolean(plan?.written || plan?.isPending);
}

function preview({ name }, records) {
  const all = plural(records.length, "record");
  const tombstones = records.filter((record) => !record.value).length;
  return notice("warn",
    h("p", `This appends ${all} to ${name}, with new offsets and times, for all its consumers.`),
    tombstones > 0 && h("p", `That includes ${plural(tombstones, "tombstone")}.`),
    h("p", "In a compacted topic, each one replaces the current value of its key."));
}

function progress({ name, sources, written, producer, isPending }, abandon) {
  const next = sources[written];
  const consent = h("input", { type: "checkbox", required: true });
  return [
    notice("info", `Replayed ${count(written)} of ${plural(sources.length, "record")} to ${name}.`),
    isPending && !producer && notice("warn",
      h("p", `The record from partition ${next.partition}, offset ${next.offset} may have been ` +
        "written, and it is too late for the topic to recognize it."),
      checkboxField("Write it even if that duplicates it", consent)),
    h("div", button("Abandon this replay", abandon)),
  ];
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
