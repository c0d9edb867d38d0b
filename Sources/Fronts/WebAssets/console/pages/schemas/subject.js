import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { Resource } from "../../core/resource.js";
import { currentQuery } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { createButton } from "../../ui/buttons.js";
import { diffView } from "../../ui/diff-view.js";
import { selectFilter } from "../../ui/filters.js";
import { link, pageHeader, section, stats } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { bind, boundary, view } from "../../ui/states.js";
import { column, numberColumn, table } from "../../ui/table.js";
import { valueViewer } from "../../ui/value.js";
import { latestVersion, registerDialog, schemaBytes } from "./register.js";
import { stateBadge, typeName } from "./subjects.js";

const REFRESH_MS = 5000;

const versionLink = (subject, version, label) =>
  link(href(path`/subjects/${subject}`, { version }), label);

const TARGET_COLUMNS = [
  column("Subject", ({ subject, version }) => versionLink(subject, version, subject)),
  numberColumn("Version", ({ version }) => version),
];

/**
 * A subject's versions, and the one that the URL's `version` selects, by default the latest.
 * @param {import("../../core/router.js").Context} context
 */
export function subjectPage({ params: { name }, signal }) {
  const load = (signal) => api.get(path`/subjects/${name}`, {}, signal);
  const subject = new Resource({ signal, load, every: REFRESH_MS });
  const register = async () => registerDialog(name, await latestVersion(name));
  const actions = createButton("New version", register);
  return [
    pageHeader({ title: name, parents: [["Schemas", href("/subjects")]], actions }),
    boundary(subject, (first) => [
      bind(subject, ({ type, compatibility, mode }) => stats(
        ["Type", typeName(type)], ["Compatibility", compatibility], ["Mode", mode])),
      versionSection(first, signal),
      section("Versions", slicedTable({
        resource: subject,
        signal,
        label: "Versions",
        items: ({ versions }) => versions.toReversed(),
        key: ({ version }) => version,
        columns: [
          column("Version", ({ version }) => versionLink(name, version, `Version ${version}`)),
          numberColumn("Schema ID", ({ id }) => id),
          column("State", stateBadge),
        ],
      })),
    ]),
  ];
}

function versionSection({ name, versions, latest_version: latest }, signal) {
  const number = Number(currentQuery().version) || latest;
  const load = (signal) => api.get(path`/subjects/${name}/versions/${number}`, {}, signal);
  const references = (label, columns, items) =>
    items.length > 0 && section(label, table({ label, columns, items }));
  const others = versions.map(({ version }) => version).filter((version) => version !== number);
  return boundary(new Resource({ signal, load }), (shown) => [
    h("div.columns",
      section(`Version ${number}`,
        valueViewer(`Schema ${shown.id}`, schemaBytes(shown)), stateBadge(shown)),
      others.length > 0 && changesSection(name, shown, others, signal)),
    references("References", [column("Name", ({ name }) => name), ...TARGET_COLUMNS],
      shown.references),
    references("Referenced by", TARGET_COLUMNS, shown.referenced_by),
  ]);
}

/** Compares with the version in the URL's `compare`, by default the previous one. */
function changesSection(name, shown, others, signal) {
  const nearest = others.findLast((version) => version < shown.version) ?? others[0];
  const load = (signal) =>
    api.get(path`/subjects/${name}/versions/${currentQuery().compare ?? nearest}`, {}, signal);
  const other = new Resource({ signal, load });
  const options = others.map((n) => [n === nearest ? "" : String(n), `Version ${n}`]);
  const changes = view(other, (data) => {
    const [older, newer] = [data, shown].sort((a, b) => a.version - b.version);
    const label = `From version ${older.version} to ${newer.version}`;
    return diffView(label, schemaBytes(older), schemaBytes(newer));
  });
  return section("Changes", changes,
    selectFilter({ label: "Compare with", name: "compare", options, onChange: other.reload }));
}
