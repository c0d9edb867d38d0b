// The record browser. What it shows follows from the URL: see record-filters.js.

import { api, scan } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { plural, size } from "../../core/format.js";
import { latestOnly, LONG_POLL_MS } from "../../core/polling.js";
import { Resource } from "../../core/resource.js";
import { path } from "../../core/url.js";
import { button, iconButton } from "../../ui/buttons.js";
import { Feed, MAX_FEED_ROWS } from "../../ui/feed.js";
import { timestamp } from "../../ui/layout.js";
import { PAGE_SIZE } from "../../ui/list.js";
import { follow } from "../../ui/live-feed.js";
import { Pager } from "../../ui/pager.js";
import { bind, boundary, emptyState, notice } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { preview } from "../../ui/value.js";
import { exportDialog } from "./export.js";
import { DECODE, recordDetails } from "./record-details.js";
import { isLive, recordFilters, recordQuery } from "./record-filters.js";
import { produceDialog } from "./produce.js";
import { replayDialog } from "./replay.js";

const COLUMNS = [
  column("Time", (record) => timestamp(record.time_ms), "optional"),
  column("Partition", (record) => record.partition, "number optional"),
  numberColumn("Offset", (record) => record.offset),
  column("Key", (record) => preview(record.decoded_key?.json ?? record.key), "clipped"),
  column("Value", (record) => preview(record.decoded_value?.json ?? record.value),
    "clipped wide"),
  column("Size", (record) => size(record.value?.size), "number optional"),
];

/**
 * @param {Resource<any>} topic
 * @param {AbortSignal} signal
 * @returns {import("../../core/dom.js").Child}
 */
export function recordBrowser(topic, signal) {
  const { name, internal, partitions } = topic.data;
  const route = path`/topics/${name}/messages`;
  const pager = new Pager("records", () => page.reload());
  const page = new Resource({
    signal,
    load: (signal) =>
      scan(route, { ...recordQuery(), ...DECODE, limit: PAGE_SIZE, cursor: pager.cursor }, signal),
  });
  const feed = new Feed({
    label: "Records",
    columns: COLUMNS,
    describe: ({ partition, offset }) => `Partition ${partition}, offset ${offset}`,
    details: (record) => recordDetails(name, record, signal),
  });

  const liveStatus = h("div.stack");
  const nextTailSignal = latestOnly(signal);
  let shown;
  page.subscribe(() => {
    // Any change, including a reload that has only begun, ends the previous tail.
    const tailSignal = nextTailSignal();
    fill(liveStatus);
    if (!page.data || page.isOutdated) return;
    if (page.data !== shown) feed.show(page.data.items);
    shown = page.data;
    if (isLive()) fill(liveStatus, tail(route, page.data.tail_cursor, feed, tailSignal));
  });

  function onProduced() {
    topic.refresh();
    if (!isLive()) pager.restart();
  }
  const produce = () => produceDialog(topic.data, onProduced);
  return [
    h("div.toolbar",
      recordFilters({ partitions: partitions.length, onChange: pager.restart, signal }),
      iconButton("refresh", "Refresh", pager.restart),
      h("div.actions.push",
        button("Export", () => exportDialog(name), { icon: "download" }),
        button("Replay", () => replayDialog(topic.data, onProduced)),
        !internal && button("Produce", produce, { icon: "plus", class: "primary" }))),
    boundary(page, () => [
      bind(page, ({ unavailable_partitions: skipped }) => skipped.length > 0 &&
        notice("warn", `Partitions without a leader or with damaged records are incomplete: ${skipped.join(", ")}.`)),
      liveStatus,
      feed.element,
      h("div.card.feed-placeholder", bind(page, emptyFeed)),
      bind(page, (data) => !isLive() && footer(data, pager)),
    ]),
  ];
}

function footer({ items: { length }, scanned, next_cursor: nextCursor }, pager) {
  const note = recordQuery().filter && `${plural(scanned, "record")} searched`;
  return pager.footer({ length, nextCursor, note });
}

function emptyFeed({ next_cursor: nextCursor }) {
  const { filter, partition, offset, time_ms: time } = recordQuery();
  if (isLive()) return emptyState("Waiting for records", "They appear here as they arrive.");
  if (nextCursor) return emptyState("No matches yet", "Choose Next to search further.", "search");
  if (filter ?? partition ?? offset ?? time) {
    return emptyState("No records match", "Try another filter, partition or start.", "search");
  }
  return emptyState("No records", "Produce one, or turn on the live tail to wait for some.");
}

function tail(route, cursor, feed, signal) {
  const query = { ...recordQuery(), ...DECODE, limit: MAX_FEED_ROWS };
  async function next() {
    const after = { ...query, order: "oldest", cursor, wait_ms: LONG_POLL_MS };
    const page = await api.get(route, after, signal);
    if (page.items.length < query.limit) {
      cursor = page.tail_cursor;
      return { items: page.items.reverse() };
    }
    // Reading on could fall behind the producers for good, so skip to the end. The full page there
    // replaces every row, which rules out duplicates.
    const newest = await api.get(route, query, signal);
    cursor = newest.tail_cursor;
    return { items: newest.items, hasGap: true };
  }
  const gapNotice = "Records arrived faster than they can be shown, and some were skipped.";
  return follow({ feed, next, gapNotice, signal });
}
