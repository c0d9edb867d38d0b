import { api } from "../../core/api.js";
import { count } from "../../core/format.js";
import { href, path } from "../../core/url.js";
import { createButton } from "../../ui/buttons.js";
import { link, pageHeader, timestamp } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { createFlagSetDialog } from "./edit.js";

/** @param {import("../../core/router.js").Context} context */
export function flagSetsPage({ signal }) {
  const list = pagedList({
    signal,
    label: "Flag sets",
    load: (query, signal) => api.get("/flag-sets", query, signal),
    columns: [
      column("Name", ({ name }) => link(href(path`/flag-sets/${name}`), name)),
      numberColumn("Flags", ({ flags }) => count(flags)),
      numberColumn("Version", ({ version }) => count(version)),
      column("Changed", ({ time }) => timestamp(time)),
      column("By", ({ user }) => user),
    ],
    empty: () => emptyState("No flag sets", "Create one here, or with martlet flag apply.", "flag"),
  });
  const actions = createButton("Create flag set", createFlagSetDialog);
  return [pageHeader({ title: "Feature flags", actions }), list.element];
}
