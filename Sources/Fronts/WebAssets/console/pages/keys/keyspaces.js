import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count, size } from "../../core/format.js";
import { href, path } from "../../core/url.js";
import { createButton, iconButton } from "../../ui/buttons.js";
import { formDialog, planDialog } from "../../ui/dialog.js";
import { badge, chips, link, pageHeader, sizeMeter } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { resourceFields } from "../../ui/resource-fields.js";
import { emptyState } from "../../ui/states.js";
import { column, controlsColumn, numberColumn } from "../../ui/table.js";
import { nodeNames, visibleNodes } from "../cluster/node-names.js";

/**
 * A link to a keyspace. Another tenant's gets none, because even a cluster admin cannot read it.
 * @param {string} name As in `orders`, or `acme/orders` for another tenant's.
 * @returns {HTMLElement}
 */
export function keyspaceLink(name) {
  if (!name.includes("/")) return link(href(path`/keyspaces/${name}`), name);
  return h("span.name", { title: "Its keys can be read only with a login in that tenant" }, name);
}

/** @param {import("../../core/router.js").Context} context */
export function keyspacesPage({ session, signal }) {
  let members = [];
  const list = pagedList({
    signal,
    label: "Keyspaces",
    load: (query, signal) => api.get("/keyspaces", query, signal),
    columns: [
      column("Name", ({ name, alarms = [] }) =>
        [keyspaceLink(name), alarms.map((alarm) => [" ", badge("bad", alarm)])]),
      column("Regions", ({ regions }) => chips(regions, "Any")),
      session.cluster_admin &&
        column("Leader", ({ leader }) => leader && nodeNames(members, [leader])),
      numberColumn("Replicas", ({ nodes }) => nodes.length || "All nodes"),
      numberColumn("Revision", ({ revision }) => count(revision || undefined)),
      numberColumn("Size", ({ bytes, quota_bytes: quota }) => sizeMeter("Quota", bytes, quota)),
      numberColumn("Memory", ({ memory_bytes: memory }) => size(memory)),
      controlsColumn(({ name }) => name.split("/").at(-1) !== "default" &&
        iconButton("trash", `Delete ${name}`, () => deleteKeyspace(name, list.refresh))),
    ].filter(Boolean),
    empty: () => emptyState("No keyspaces", "Your ACLs do not let you see any.", "key"),
  });
  visibleNodes(session, signal).then((nodes) => {
    members = nodes;
    list.redraw();
  });
  const actions = createButton("Create keyspace", () => createKeyspace(list.refresh));
  return [pageHeader({ title: "Keyspaces", actions }), list.element];
}

async function createKeyspace(onCreated) {
  const { elements, read } = await resourceFields("KeyspaceResource", {
    name: { hint: "Lower-case letters, digits and hyphens." },
  });
  formDialog({
    title: "Create keyspace",
    action: "Create",
    fields: elements,
    async submit() {
      const created = await api.post("/keyspaces", read());
      onCreated();
      return `Created keyspace ${created.name}`;
    },
  });
}

function deleteKeyspace(name, onDeleted) {
  planDialog({
    title: "Delete keyspace",
    name,
    request: (consent) => api.delete(path`/keyspaces/${name}`, consent),
    done() {
      onDeleted();
      return `Deleted keyspace ${name}`;
    },
  });
}
