// Reads the records that the browser's filters select, for an export or a replay.

import { api } from "../../core/api.js";
import { plural, size } from "../../core/format.js";
import { path } from "../../core/url.js";
import { field, InputError, integerInput, integerValue } from "../../ui/fields.js";
import { DECODE, isPartial, wholeRecord } from "./record-details.js";
import { recordQuery } from "./record-filters.js";

const PAGE_RECORDS = 500;
// The records are held in the tab's memory.
const MAX_BYTES = 128 * 1024 * 1024;

/**
 * The part of a dialog that chooses how many of the selected records to use.
 * @param {string} topic
 * @param {number} max
 * @returns {{element: HTMLElement, read: () => Promise<object[]>}} `read` returns whole records,
 *   oldest first. It fails rather than leave one out, and stops when the dialog closes.
 */
export function recordSelection(topic, max) {
  const query = { ...recordQuery(), ...DECODE };
  const input = integerInput({ min: 1, max, value: Math.min(max, 1000), required: true });
  const which = query.order === "newest" ? "newest" : "first";
  const element = field("Records at most", input, `The ${which} ones that match the filters.`);

  async function read() {
    const wanted = integerValue(input);
    const records = [];
    let bytes = 0;
    let cursor;
    do {
      const limit = Math.min(wanted - records.length, PAGE_RECORDS);
      const page = await api.get(path`/topics/${topic}/messages`, { ...query, limit, cursor });
      const [offline] = page.unavailable_partitions;
      if (offline !== undefined) {
        throw new InputError(input, `Partition ${offline} has no leader, or damaged records.`);
      }
      for (const listed of page.items) {
        const record = isPartial(listed) ? await wholeRecord(topic, listed) : listed;
        bytes += JSON.stringify(record).length;
        if (bytes > MAX_BYTES) {
          throw new InputError(input, `Only ${plural(records.length, "record")} fit in ` +
            `${size(MAX_BYTES)}. Choose fewer, or use martlet consume.`);
        }
        records.push(record);
        stopIfClosed(element);
      }
      stopIfClosed(element);
      cursor = page.next_cursor;
    } while (cursor && records.length < wanted);
    if (!records.length) throw new InputError(input, "No records match the filters.");
    return query.order === "newest" ? records.reverse() : records;
  }

  return { element, read };
}

function stopIfClosed(element) {
  if (!element.isConnected) throw new InputError(element, "Cancelled.");
}
