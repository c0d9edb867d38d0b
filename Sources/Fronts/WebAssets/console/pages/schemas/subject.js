import { api } from "../../core/api.js";
import { Resource } from "../../core/resource.js";
import { currentQuery } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { diffView } from "../../ui/diff-view.js";
import { link, pageHeader, section, stats } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { bind, boundary } from "../../ui/states.js";
import { column, numberColumn, table } from "../../ui/table.js";
import { valueViewer } from "../../ui/value.js";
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
  return [
    pageHeader({ title: name, parents: [["Schemas", href("/subjects")]] }),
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
  const earlier = versions.findLast(({ version }) => version < number)?.version;
  const read = (version, signal) => api.get(path`/subjects/${name}/versions/${version}`, {}, signal);
  const load = (signal) => Promise.all([read(number, signal), earlier && read(earlier, signal)]);
  const text = ({ schema }) =>
    ({ data: schema, encoding: "utf8", size: new TextEncoder().encode(schema).length });
  const references = (label, columns, items) =>
    items.length > 0 && section(label, table({ label, columns, items }));
  return boundary(new Resource({ signal, load }), ([shown, previous]) => [
    section(`Version ${number}`, valueViewer(`Schema ${shown.id}`, text(shown)), stateBadge(shown)),
    previous && diffView(`Changes from version ${earlier}`, text(previous), text(shown)),
    references("References", [column("Name", ({ name }) => name), ...TARGET_COLUMNS],
      shown.references),
    references("Referenced by", TARGET_COLUMNS, shown.referenced_by),
  ]);
}
