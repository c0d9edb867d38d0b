import { api } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { count, size } from "../../core/format.js";
import { latestOnly } from "../../core/polling.js";
import { currentQuery } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { button, createButton } from "../../ui/buttons.js";
import { searchFilter, selectFilter } from "../../ui/filters.js";
import { icon } from "../../ui/icons.js";
import { badge, link, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { keyText, preview } from "../../ui/value.js";
import { createKeyDialog } from "./edit-key.js";
import { deletedAt } from "./history.js";
import { ancestors, keyHref, prefixHref, SEPARATOR } from "./links.js";
import { revertDialog } from "./revert.js";
import { watchView } from "./watch.js";

const LAYOUTS = [["", "Folders"], ["flat", "Flat list"]];

/** @returns {import("../../core/bytes.js").Bytes} */
function currentPrefix() {
  const { prefix = "", encoding } = currentQuery();
  return { data: prefix, encoding };
}

/** @param {import("../../core/router.js").Context} context */
export function keyspacePage({ params: { name }, signal }) {
  const create = () => createKeyDialog(name, currentQuery().encoding ? "" : currentPrefix().data);
  const revert = () => revertDialog({ keyspace: name, prefix: currentPrefix() });
  return [
    pageHeader({
      title: name,
      parents: [["Keyspaces", href("/keyspaces")]],
      actions: h("div.actions",
        button("Revert", revert, { icon: "refresh" }), createButton("Create key", create)),
    }),
    tabs(signal, [
      { label: "Keys", render: (signal) => keyList(name, signal) },
      { label: "Deleted", render: (signal) => deletedList(name, signal) },
      { label: "Watch", render: (signal) => watchPrefix(name, signal) },
    ], ["prefix", "encoding"]),
  ];
}

function prefixFilter(onChange, signal) {
  const resets = { encoding: undefined };
  return searchFilter({ label: "Key prefix", name: "prefix", resets, onChange, signal });
}

async function loadKeys(keyspace, { limit, cursor }, signal) {
  const { data, encoding } = currentPrefix();
  // Base64 prefixes are always listed flat, so that the separator needs no encoding.
  const delimiter = currentQuery().layout || encoding ? undefined : SEPARATOR;
  const list = (query) =>
    api.get(path`/keyspaces/${keyspace}/keys`, { encoding, delimiter, ...query }, signal);
  let prefix = data;
  if (!prefix && delimiter) {
    // Commonly every key starts with a slash. A top level with just that folder is skipped.
    const top = await list({ limit: 2 });
    if (!top.items.length && top.prefixes.length === 1 && top.prefixes[0].data === SEPARATOR) {
      prefix = SEPARATOR;
    }
  }
  const page = await list({ prefix, limit, cursor });
  const folders = page.prefixes.map((key) => ({ key, isFolder: true }));
  // `total` counts from this page on and includes the folders' keys, so it is not the row count.
  return { items: [...folders, ...page.items], next_cursor: page.next_cursor };
}

function keyList(keyspace, signal) {
  const folders = h("nav.breadcrumbs.folders", { "aria-label": "Folders" });

  function showFolders() {
    const trail = ancestors(keyspace, currentPrefix());
    folders.hidden = trail.length === 1;
    fill(folders, trail.map(([label, href]) => h("a", { href }, label)));
  }

  showFolders();
  return pagedList({
    signal,
    label: "Keys",
    load: (query, signal) => loadKeys(keyspace, query, signal),
    key: ({ key }) => `${key.encoding} ${key.data}`,
    search: false,
    filters: (onChange) => [
      prefixFilter(() => {
        showFolders();
        onChange();
      }, signal),
      selectFilter({ label: "Layout", name: "layout", options: LAYOUTS, onChange }),
      folders,
    ],
    columns: [
      column("Key", (item) => keyCell(keyspace, item), "key"),
      column("Value", (item) => !item.isFolder && preview(item.value), "clipped wide"),
      numberColumn("Size", (item) => !item.isFolder && size(item.value.size)),
      numberColumn("Version", (item) => !item.isFolder && count(item.version)),
      numberColumn("Revision", (item) => !item.isFolder && count(item.mod_revision)),
    ],
    empty: () => currentPrefix().data
      ? emptyState("No keys start with this prefix", undefined, "search")
      : emptyState("No keys yet", "Create one here, or with any etcd client.", "key"),
  }).element;
}

function deletedList(keyspace, signal) {
  const restore = ({ key, deleted_revision: deleted }) =>
    revertDialog({ keyspace, key, revision: deleted - 1, onReverted: list.refresh });
  const list = pagedList({
    signal,
    label: "Deleted keys",
    load({ limit, cursor }, signal) {
      const { data: prefix, encoding } = currentPrefix();
      const query = { prefix, encoding, limit, cursor };
      return api.get(path`/keyspaces/${keyspace}/deleted`, query, signal);
    },
    key: ({ key }) => `${key.encoding} ${key.data}`,
    search: false,
    filters: (onChange) => prefixFilter(onChange, signal),
    columns: [
      column("Key", (item) => keyCell(keyspace, item), "key"),
      column("Last value", (item) => preview(item.value), "clipped wide"),
      column("Deleted", deletedAt),
      column("Actions", (item) => button("Restore", () => restore(item))),
    ],
    empty: () => emptyState("No deleted keys", "They are listed until a compaction.", "key"),
  });
  return list.element;
}

function keyCell(keyspace, { key, isFolder, lease }) {
  const name = h("code", keyText(key));
  return h("span.entry",
    icon(isFolder ? "folder" : "key"),
    link(isFolder ? prefixHref(keyspace, key) : keyHref(keyspace, key), name),
    key.encoding === "base64" && h("span.tag", "hex"),
    lease && badge("neutral", "Leased"));
}

function watchPrefix(keyspace, signal) {
  const changes = h("div.stack");
  const nextSignal = latestOnly(signal);
  const restart = () =>
    fill(changes, watchView({ keyspace, prefix: currentPrefix(), signal: nextSignal() }));
  restart();
  return [h("div.toolbar", prefixFilter(restart, signal)), changes];
}
