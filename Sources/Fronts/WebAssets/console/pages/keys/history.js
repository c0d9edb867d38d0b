import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count, dateTime, MISSING, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { path } from "../../core/url.js";
import { button } from "../../ui/buttons.js";
import { diffView } from "../../ui/diff-view.js";
import { Feed } from "../../ui/feed.js";
import { PAGE_SIZE } from "../../ui/list.js";
import { Pager } from "../../ui/pager.js";
import { bind, boundary } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { preview, valueViewer } from "../../ui/value.js";
import { keyQuery } from "./links.js";

/** @type {(version: any) => string} When a version was deleted, if it was. */
export function deletedAt({ deleted_revision: revision, deleted_time: time }) {
  if (!revision) return "";
  return time ? `Revision ${count(revision)}, ${dateTime(time)}` : `Revision ${count(revision)}`;
}

const COLUMNS = [
  numberColumn("Version", (version) => count(version.version)),
  numberColumn("Revision", (version) => count(version.mod_revision)),
  column("Written", ({ time }) => (time ? dateTime(time) : MISSING)),
  column("Deleted", deletedAt),
  column("Value", (version) => preview(version.value), "clipped wide"),
  numberColumn("Size", (version) => size(version.value.size)),
];

/**
 * A key's versions. Each expands to what it changed.
 * @param {object} options
 * @param {string} options.keyspace
 * @param {import("../../core/bytes.js").Bytes} options.key
 * @param {Resource<any>} options.current The key's current version, or null.
 * @param {(version: any, value: import("../../core/bytes.js").Bytes) => void} options.restore
 * @param {AbortSignal} options.signal
 * @returns {HTMLElement}
 */
export function historyTab({ keyspace, key, current, restore, signal }) {
  const route = path`/keyspaces/${keyspace}`;
  return boundary(current, (first) => {
    let revision = first?.mod_revision;
    const pager = new Pager("history", () => page.reload());
    const query = () => ({ ...keyQuery(key), limit: PAGE_SIZE, cursor: pager.cursor });
    const load = (signal) => api.get(`${route}/history`, query(), signal);
    const page = new Resource({ signal, load });
    const feed = new Feed({
      label: "Versions",
      columns: COLUMNS,
      describe: (version) => `Version ${version.version}`,
      details: (version) => versionDetails(route, version, restore, signal),
    });
    page.subscribe(() => page.data && !page.isOutdated && feed.show(page.data.items));
    current.subscribe(() => {
      // New versions must not take away what the user is reading.
      if (current.data?.mod_revision === revision || feed.hasOpenRow) return;
      revision = current.data?.mod_revision;
      if (!pager.cursor) page.refresh();
    }, signal);
    return boundary(page, () => [
      feed.element,
      bind(page, ({ items, compacted, next_cursor: nextCursor }) => {
        const note = compacted && "Older versions were removed by compaction";
        return pager.footer({ length: items.length, nextCursor, note });
      }),
    ]);
  }, signal);
}

function versionDetails(route, version, restore, signal) {
  const valueAt = async (revision) =>
    (await api.get(`${route}/key`, { ...keyQuery(version.key), revision }, signal)).value;
  const unlessCompacted = (error) => (error.status === 410 ? undefined : Promise.reject(error));
  const load = () => Promise.all([
    version.value.truncated ? valueAt(version.mod_revision) : version.value,
    version.version > 1 && valueAt(version.mod_revision - 1).catch(unlessCompacted),
  ]);
  return boundary(new Resource({ signal, load }), ([value, previous]) => [
    previous && diffView(`Changes from version ${version.version - 1}`, previous, value),
    valueViewer("Value", value),
    h("div.actions",
      button("Restore this version", () => restore(version, value), { icon: "refresh" })),
  ]);
}
