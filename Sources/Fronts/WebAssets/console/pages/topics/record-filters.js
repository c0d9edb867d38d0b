// The record browser's controls, and the URL parameters that hold their state: `filter`,
// `partition`, `from` (oldest, offset or time), `at` (that offset or time) and `live`.

import { dateTime } from "../../core/format.js";
import { currentQuery, updateQuery } from "../../core/router.js";
import { button } from "../../ui/buttons.js";
import {
  integerInput, integerValue, select, showField, timeInput, timeValue,
} from "../../ui/fields.js";
import { debounced, searchFilter, selectFilter } from "../../ui/filters.js";

const STARTS = [
  ["", "Newest first"],
  ["oldest", "Oldest first"],
  ["offset", "From offset"],
  ["time", "From time"],
];

/** @type {() => boolean} */
export const isLive = () => Boolean(currentQuery().live) && !currentQuery().from;

/** @returns {import("../../core/url.js").Query} The parameters for GET /topics/{name}/messages. */
export function recordQuery() {
  const { filter, partition, from, at } = currentQuery();
  return {
    filter,
    partition,
    order: from ? "oldest" : "newest",
    offset: from === "offset" ? at : undefined,
    time_ms: from === "time" ? at : undefined,
  };
}

/**
 * @param {{partitions: number, onChange: () => void, signal: AbortSignal}} options
 * @returns {import("../../core/dom.js").Child}
 */
export function recordFilters({ partitions, onChange, signal }) {
  const { from = "", at } = currentQuery();
  const oninput = debounced(() => seek(), signal);
  const offset = integerInput({ "aria-label": "Offset", placeholder: "0", oninput });
  const time = timeInput({ "aria-label": "Time", oninput });
  const start = select(STARTS, { "aria-label": "Start", value: from, onchange: () => seek() });
  const live = button("Live tail", () => {
    const wasLive = isLive();
    start.value = "";
    seek(!wasLive);
  }, { icon: "pulse" });
  if (from === "offset") offset.value = at ?? "";
  if (from === "time" && at) time.value = dateTime(Number(at)).slice(0, -4);

  function seek(goesLive = false) {
    const position = { offset: integerValue(offset), time: timeValue(time) }[start.value];
    updateQuery({ from: start.value, at: position, live: goesLive ? 1 : undefined });
    reflect();
    onChange();
  }

  function reflect() {
    showField(offset, start.value === "offset");
    showField(time, start.value === "time");
    live.ariaPressed = String(isLive());
  }

  reflect();
  const numbers = Array.from({ length: partitions }, (_, n) => [String(n), `Partition ${n}`]);
  const options = [["", "All partitions"], ...numbers];
  return [
    searchFilter({ label: "Filter keys, values and headers", name: "filter", onChange, signal }),
    selectFilter({ label: "Partition", name: "partition", options, onChange }),
    start,
    offset,
    time,
    live,
  ];
}
