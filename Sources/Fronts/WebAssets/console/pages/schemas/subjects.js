import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { href, path } from "../../core/url.js";
import { createButton } from "../../ui/buttons.js";
import { badge, link, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { registerDialog, TYPE_NAMES } from "./register.js";

/** @type {(type?: string) => string | undefined} */
export const typeName = (type) => TYPE_NAMES[type];

/** @type {(item: {deleted: boolean}) => HTMLElement} */
export const stateBadge = ({ deleted }) =>
  (deleted ? badge("warn", "Deleted") : badge("ok", "Active"));

/** @param {import("../../core/router.js").Context} context */
export function subjectsPage({ signal }) {
  const list = pagedList({
    signal,
    label: "Subjects",
    load: (query, signal) => api.get("/subjects", query, signal),
    columns: [
      column("Name", ({ name }) => link(href(path`/subjects/${name}`), name)),
      column("Type", ({ type }) => typeName(type)),
      numberColumn("Latest version", (subject) => subject.latest_version),
      column("Compatibility", (subject) => subject.compatibility, "optional"),
      column("State", stateBadge),
    ],
    empty: () => emptyState("No schemas",
      ["Serializers register them, and so does ", h("code", "martlet schema register"), "."],
      "file"),
  });
  const actions = createButton("Register schema", () => registerDialog());
  return [pageHeader({ title: "Schemas", actions }), list.element];
}
