import { api } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { dateTime, plural } from "../../core/format.js";
import { path } from "../../core/url.js";
import { acceptedRisks, formDialog, planView, submitButton } from "../../ui/dialog.js";
import {
  checkboxField, field, fieldRow, integerInput, integerValue, select, showField, timeInput,
  timeValue,
} from "../../ui/fields.js";
import { column, table } from "../../ui/table.js";
import { keyText } from "../../ui/value.js";

/** @typedef {import("../../core/bytes.js").Bytes} Bytes */

const MINUTE_MS = 60_000;
const KINDS = [["age", "Some minutes ago"], ["time", "A time"], ["revision", "A revision"]];
const ACTIONS = {
  recreate: "Recreate",
  overwrite: "Overwrite",
  delete: "Delete",
  conflict: "Skip: changed since",
  lease_ended: "Skip: lease ended",
};
const COLUMNS = [
  column("Key", ({ key }) => h("code", keyText(key)), "key"),
  column("Action", ({ action }) => ACTIONS[action]),
];

const writeCount = ({ counts }) => counts.recreate + counts.overwrite + counts.delete;

function targetInput(revision) {
  const inputs = {
    age: integerInput({ required: true, min: 1, value: 10 }),
    time: timeInput({ required: true }),
    revision: integerInput({ required: true, min: 1, value: revision }),
  };
  const kind = select(KINDS, { onchange: showChosen });
  const element = fieldRow(field("Revert to", kind),
    field("Minutes", inputs.age), field("Time", inputs.time), field("Revision", inputs.revision));

  function showChosen() {
    for (const [name, input] of Object.entries(inputs)) showField(input, name === kind.value);
  }

  function read() {
    if (kind.value === "age") return { to_age_ms: integerValue(inputs.age) * MINUTE_MS };
    if (kind.value === "time") return { to_time: timeValue(inputs.time) };
    return { to_revision: integerValue(inputs.revision) };
  }

  if (revision) kind.value = "revision";
  showChosen();
  return { element, read };
}

function previewView({ plan, time, to_revision: revision, counts, examples }) {
  const omitted = Object.values(counts).reduce((sum, each) => sum + each) - examples.length;
  return [
    time && h("p", `Revision ${revision} was current at ${dateTime(time)}.`),
    planView(plan),
    table({
      label: "Changes",
      columns: COLUMNS,
      key: ({ key }) => `${key.encoding} ${key.data}`,
      items: examples,
      empty: h("p", "There is nothing to revert."),
    }),
    omitted > 0 && h("p", `And ${plural(omitted, "more key")}.`),
  ];
}

/**
 * The revert uses the revisions of its preview, so it does what was shown.
 * @param {object} options
 * @param {string} options.keyspace
 * @param {Bytes} [options.key]
 * @param {Bytes} [options.prefix] Instead of a key; the empty one is the whole keyspace.
 * @param {number} [options.revision] The target, if it is known already.
 * @param {() => void} [options.onReverted]
 */
export function revertDialog({ keyspace, key, prefix, revision, onReverted }) {
  const { data, encoding } = key ?? prefix;
  const target = targetInput(revision);
  const dropsLeases = h("input", { type: "checkbox" });
  const skipsChanged = h("input", { type: "checkbox" });
  const content = h("div.stack", { "aria-live": "polite" });
  const action = submitButton("Preview");
  let preview;
  let edits = 0;

  const send = (fields) => api.post(path`/keyspaces/${keyspace}/revert`, {
    [key ? "key" : "prefix"]: { data, encoding },
    skip_changed: skipsChanged.checked,
    drop_ended_leases: dropsLeases.checked,
    ...fields,
  });

  function show(result) {
    preview = result && writeCount(result) > 0 ? result : undefined;
    action.textContent = preview ? "Revert" : "Preview";
    action.classList.toggle("danger", Boolean(preview));
    fill(content, result && previewView(result));
  }

  function oninput() {
    edits += 1;
    show();
  }

  async function loadPreview() {
    const editsBefore = edits;
    const result = await send({ ...target.read(), dry_run: true });
    if (edits === editsBefore) show(result);
  }

  async function revert() {
    const { to_revision, from_revision } = preview;
    try {
      const result = await send({ to_revision, from_revision, accept: acceptedRisks(content) });
      const undo = result.undo ? `. To undo this, revert to revision ${result.undo.to_revision}` : "";
      return `Reverted ${plural(writeCount(result), "key")}${undo}`;
    } catch (error) {
      // After any other failure, repeating the same request is safe.
      if (error.status === 409) show();
      throw error;
    } finally {
      onReverted?.();
    }
  }

  formDialog({
    title: data
      ? [key ? "Revert " : "Revert prefix ", h("code", keyText(key ?? prefix))]
      : `Revert all keys of ${keyspace}`,
    action,
    isWide: true,
    fields: [
      h("div.stack", { oninput }, target.element,
        checkboxField("Skip keys that change after the preview, and revert the others", skipsChanged),
        checkboxField("Drop ended leases, so that their keys return and never expire", dropsLeases)),
      content,
    ],
    submit: () => (preview ? revert() : loadPreview()),
  });
  if (revision) action.click();
}
