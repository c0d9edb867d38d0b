import { BYTE_ORDER_MARK, csvLine } from "../../core/csv.js";
import { plural } from "../../core/format.js";
import { saveFile } from "../../ui/buttons.js";
import { formDialog } from "../../ui/dialog.js";
import { field, select } from "../../ui/fields.js";
import { recordSelection } from "./record-selection.js";

const MAX_RECORDS = 100_000;
const CSV_HEADER = csvLine([
  "partition", "offset", "time", "key", "value", "headers", "key_encoding", "value_encoding",
]);

/** @param {string} topic */
export function exportDialog(topic) {
  const selection = recordSelection(topic, MAX_RECORDS);
  const format = select([["jsonl", "JSON lines"], ["csv", "CSV"]]);
  const hint = "JSON lines keep the exact bytes. CSV is for spreadsheets, and has decoded values.";
  formDialog({
    title: `Export from ${topic}`,
    action: "Export",
    changesData: false,
    fields: [selection.element, field("Format", format, hint)],
    async submit() {
      const records = await selection.read();
      const lines = format.value === "csv"
        ? [BYTE_ORDER_MARK, CSV_HEADER, ...records.map(csvRecord)]
        : records.map((record) => jsonRecord(topic, record));
      saveFile(`${topic}.${format.value}`, new Blob(lines));
      return `Exported ${plural(records.length, "record")}`;
    },
  });
}

/** A line for `martlet produce --input json`. */
function jsonRecord(topic, { partition, offset, time_ms: timestamp, key, value, headers }) {
  const position = { topic, partition, offset, timestamp };
  const content = { ...jsonField("key", key), ...jsonField("value", value) };
  return `${JSON.stringify({ ...position, ...content, headers: headers.map(jsonHeader) })}\n`;
}

function jsonField(name, bytes) {
  return { [bytes?.encoding === "base64" ? `${name}_base64` : name]: bytes?.data ?? null };
}

function jsonHeader({ name, name_bytes: bytes, value }) {
  return { ...jsonField("name", bytes ?? { data: name }), ...jsonField("value", value) };
}

function csvRecord(record) {
  const { partition, offset, time_ms: time, headers } = record;
  const [key, value] = ["key", "value"].map((name) => {
    const json = record[`decoded_${name}`]?.json;
    return json && !json.truncated ? { data: json.data, encoding: "decoded" } : record[name];
  });
  return csvLine([
    partition, offset, time < 0 ? undefined : new Date(time).toJSON(), key?.data, value?.data,
    headers.length ? JSON.stringify(headers.map(jsonHeader)) : undefined,
    key?.encoding, value?.encoding,
  ]);
}
