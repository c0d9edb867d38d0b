import { api } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { count, plural } from "../../core/format.js";
import { path } from "../../core/url.js";
import { acceptedRisks, formDialog, planView, submitButton } from "../../ui/dialog.js";
import {
  field, fieldRow, InputError, integerInput, integerValue, listValue, select, showField, textInput,
  timeInput, timeValue,
} from "../../ui/fields.js";
import { muted } from "../../ui/layout.js";
import { notice } from "../../ui/states.js";
import { column, numberColumn, table } from "../../ui/table.js";

const MAX_PREVIEW_ROWS = 100;
const TARGETS = [["start", "Start"], ["end", "End"], ["offset", "An offset"], ["time", "A time"]];

/**
 * Resets a group's offsets in two steps: a preview, and then the same request for real.
 * @param {{name: string, topics: string[], members: object[]}} group
 * @param {() => void} onReset
 * @param {string} [route] The API's route, if the group is not a consumer group.
 */
export function resetOffsetsDialog(group, onReset, route = path`/groups/${group.name}/offsets`) {
  const topic = group.topics.length ? select(group.topics) : textInput({ required: true });
  const partitions = textInput({ placeholder: "All" });
  const target = select(TARGETS);
  const offset = integerInput({ required: true });
  const time = timeInput({ required: true });
  const preview = h("div.stack", { role: "status" });
  const action = submitButton("Preview");
  const fields = h("div.stack", { oninput: startOver },
    fieldRow(field("Topic", topic), field("Partitions", partitions, "Such as 0, 1, 4")),
    fieldRow(field("Reset to", target), field("Offset", offset), field("Local time", time)));
  let previewed;

  function startOver() {
    showField(offset, target.value === "offset");
    showField(time, target.value === "time");
    showPreview(undefined);
  }

  function showPreview(request, result) {
    previewed = JSON.stringify(request);
    action.textContent = request ? "Reset offsets" : "Preview";
    action.classList.toggle("danger", Boolean(request));
    fill(preview, result && [previewTable(result.partitions), planView(result.plan)]);
  }

  const readRequest = () => ({
    topic: topic.value,
    partitions: partitionNumbers(partitions),
    to: target.value,
    value: { offset: integerValue(offset), time: timeValue(time) }[target.value],
  });

  async function submit() {
    const request = readRequest();
    // Compared as a whole, because the form can change while a preview is loading.
    if (JSON.stringify(request) !== previewed) {
      return showPreview(request, await api.post(route, { ...request, dry_run: true }));
    }
    const result = await api.post(route, { ...request, accept: acceptedRisks(preview) });
    onReset();
    return `Reset ${plural(result.partitions.length, "partition")} of ${request.topic}`;
  }

  startOver();
  const warning = group.members.length > 0 && notice("warn",
    `The group has ${plural(group.members.length, "member")}. Stop its consumers first.`);
  formDialog({ title: "Reset offsets", fields: [warning, fields, preview], action, submit });
}

function partitionNumbers(input) {
  const items = listValue(input);
  if (!items.every((item) => /^\d+$/.test(item))) {
    throw new InputError(input, "Give partition numbers separated by commas, or nothing for all.");
  }
  return items.length ? items.map(Number) : undefined;
}

function effect({ before, offset }) {
  if (before === undefined) return undefined;
  if (before === offset) return muted("No change");
  return `${offset < before ? "Replays" : "Skips"} ${count(Math.abs(offset - before))}`;
}

function previewTable(partitions) {
  const hidden = partitions.length - MAX_PREVIEW_ROWS;
  const columns = [
    column("Partition", ({ partition }) => partition),
    numberColumn("Now", ({ before }) => count(before)),
    numberColumn("After", ({ offset }) => count(offset)),
    numberColumn("Effect", effect),
  ];
  return [
    table({ label: "Preview", columns, items: partitions.slice(0, MAX_PREVIEW_ROWS) }),
    hidden > 0 && muted(`and ${plural(hidden, "more partition")}`),
  ];
}
