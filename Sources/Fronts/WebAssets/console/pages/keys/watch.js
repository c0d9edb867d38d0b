import { api } from "../../core/api.js";
import { toArray, toHex } from "../../core/bytes.js";
import { h } from "../../core/dom.js";
import { count, timeOfDay } from "../../core/format.js";
import { LONG_POLL_MS } from "../../core/polling.js";
import { Resource } from "../../core/resource.js";
import { path } from "../../core/url.js";
import { Feed, MAX_FEED_ROWS } from "../../ui/feed.js";
import { badge, link } from "../../ui/layout.js";
import { follow } from "../../ui/live-feed.js";
import { boundary, emptyState, notice } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { keyText, preview, valueViewer } from "../../ui/value.js";
import { encodingOf, keyHref } from "./links.js";

/**
 * The changes to the keys with a prefix, from now on.
 * @param {object} options
 * @param {string} options.keyspace
 * @param {import("../../core/bytes.js").Bytes} options.prefix
 * @param {boolean} [options.isExact] Leaves out the keys that are longer than `prefix`.
 * @param {AbortSignal} options.signal
 * @returns {HTMLElement}
 */
export function watchView({ keyspace, prefix, isExact, signal }) {
  const route = path`/keyspaces/${keyspace}`;
  const scope = { prefix: prefix.data, encoding: encodingOf(prefix) };
  const isWanted = ({ key }) => !isExact || toHex(toArray(key)) === toHex(toArray(prefix));
  let keyspaceID;
  async function currentRevision() {
    const list = await api.get(`${route}/keys`, { ...scope, limit: 1 }, signal);
    keyspaceID = list.keyspace_id;
    return list.revision;
  }

  return boundary(new Resource({ signal, load: currentRevision }), (after) => {
    async function next() {
      try {
        const query = { ...scope, after, keyspace_id: keyspaceID, wait_ms: LONG_POLL_MS };
        const { revision, items } = await api.get(`${route}/changes`, query, signal);
        // After so many changes, reading on could fall behind the writers for good.
        const isBehind = items.length >= MAX_FEED_ROWS;
        after = isBehind ? await currentRevision() : revision;
        const changes = items.filter(isWanted).map((item) => ({ ...item, seen: Date.now() }));
        return { items: changes.reverse(), hasGap: after > revision };
      } catch (error) {
        if (error.status !== 410) throw error;
        after = await currentRevision();
        return { items: [], hasGap: true };
      }
    }

    const feed = changeFeed(keyspace);
    const gapNotice = "Some changes were skipped: they came too fast, or were compacted.";
    return [
      follow({ feed, next, gapNotice, signal }),
      feed.element,
      h("div.card.feed-placeholder",
        emptyState("Waiting for changes", "They appear here as they happen.", "pulse")),
    ];
  });
}

function changeFeed(keyspace) {
  const isPut = (change) => change.type === "put";
  return new Feed({
    label: "Changes",
    columns: [
      column("Seen", (change) => h("time", timeOfDay(change.seen))),
      numberColumn("Revision", (change) => count(change.mod_revision)),
      column("Change", (change) => (isPut(change) ? badge("ok", "Put") : badge("bad", "Delete"))),
      column("Key", ({ key }) => link(keyHref(keyspace, key), h("code", keyText(key))), "key"),
      column("Value", (change) => isPut(change) && preview(change.value), "clipped wide"),
    ],
    describe: (change) => `Revision ${change.mod_revision}`,
    details: (change) =>
      isPut(change) ? valueViewer("Value", change.value) : notice("info", "The key was deleted."),
  });
}
