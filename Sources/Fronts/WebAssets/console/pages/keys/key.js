import { api } from "../../core/api.js";
import { h, island } from "../../core/dom.js";
import { count, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { currentQuery, navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { button, deleteButton } from "../../ui/buttons.js";
import { planDialog } from "../../ui/dialog.js";
import { pageHeader, stats } from "../../ui/layout.js";
import { bind, emptyState, view } from "../../ui/states.js";
import { tabs } from "../../ui/tabs.js";
import { keyText, valueViewer } from "../../ui/value.js";
import { editKeyDialog } from "./edit-key.js";
import { historyTab } from "./history.js";
import { ancestors, keyQuery } from "./links.js";
import { revertDialog } from "./revert.js";
import { watchView } from "./watch.js";

const REFRESH_MS = 3000;
const NO_KEY = "there is no such key";

/** @param {import("../../core/router.js").Context} context */
export function keyPage({ params: { name: keyspace }, signal }) {
  const key = keyFromURL();
  const route = path`/keyspaces/${keyspace}/key`;
  const folders = ancestors(keyspace, key);
  // Null is a key that does not exist, which may still have a history.
  const load = (signal) => api.get(route, keyQuery(key), signal)
    .catch((error) => (error.message === NO_KEY ? null : Promise.reject(error)));
  const current = new Resource({ signal, load, every: REFRESH_MS });
  const edit = (draft) => editKeyDialog(keyspace, current.data, draft, current.refresh);
  const revert = (revision) =>
    revertDialog({ keyspace, key, revision, onReverted: current.refresh });
  const restore = (version, value) => current.data
    ? edit(value)
    : revert(version.deleted_revision ? version.deleted_revision - 1 : version.mod_revision);
  const remove = (revision) => planDialog({
    title: "Delete key",
    request: (consent) =>
      api.delete(route, { ...keyQuery(key), if_revision: revision, ...consent }),
    done() {
      navigate(folders.at(-1)[1]);
      return "Deleted the key";
    },
  });
  const actions = (data) => h("div.actions",
    data && button("Edit", () => edit(data.value), { icon: "edit", class: "primary" }),
    button("Revert", () => revert(), { icon: "refresh" }),
    data && deleteButton("Delete key", () => remove(data.mod_revision)));

  return [
    pageHeader({
      title: h("code", keyText(key)),
      parents: [["Keyspaces", href("/keyspaces")], ...folders],
      actions: bind(current, actions),
    }),
    tabs(signal, [
      { label: "Value", render: (signal) => view(current, summary, signal) },
      {
        label: "History",
        render: (signal) => historyTab({ keyspace, key, current, restore, signal }),
      },
      {
        label: "Watch",
        render: (signal) => watchView({ keyspace, prefix: key, isExact: true, signal }),
      },
    ], ["key", "encoding"]),
  ];
}

function keyFromURL() {
  const { key = "", encoding } = currentQuery();
  return { data: key, encoding };
}

function summary(data) {
  if (!data) {
    return emptyState("There is no such key", "If it was deleted, see its history.", "key");
  }
  return [
    stats(
      ["Version", count(data.version)],
      ["Changed at revision", count(data.mod_revision)],
      ["Created at revision", count(data.create_revision)],
      ["Size", size(data.value.size)],
      ["Lease", data.lease ? h("code", data.lease) : "None"]),
    island(data.mod_revision, valueViewer("Value", data.value)),
  ];
}
