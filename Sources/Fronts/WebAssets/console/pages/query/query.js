import { api } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { duration, plural, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { currentQuery, updateQuery } from "../../core/router.js";
import { button, saveFile } from "../../ui/buttons.js";
import { submitButton } from "../../ui/dialog.js";
import { field, textArea } from "../../ui/fields.js";
import { form } from "../../ui/form.js";
import { muted, pageHeader } from "../../ui/layout.js";
import { bind, emptyState, notice } from "../../ui/states.js";
import { column, controlsColumn, numberColumn, table } from "../../ui/table.js";

const MAX_CELL_CHARACTERS = 500;
const EXAMPLE_TOPICS = 6;
const EXAMPLE = "SELECT value ->> 'status' AS status, count(*) FROM orders GROUP BY 1";

/** A link fills in the statement but does not run it, because it would use the reader's quota. */
export function queryPage({ signal }) {
  const sql = textArea({ required: true, rows: 6, placeholder: EXAMPLE, onkeydown });
  sql.value = currentQuery().sql ?? "";
  const results = h("div.stack", examples(signal, (text) => {
    sql.value = text;
    editor.requestSubmit();
  }));
  const hint = [
    "Each topic is a table, and so are ", h("code", "keys"), " and ", h("code", "keyspace('NAME')"),
    ". Ctrl+Enter runs the query.",
  ];
  const editor = form({
    fields: field("SQL", sql, hint),
    buttons: submitButton("Run"),
    changesData: false,
    async submit() {
      updateQuery({ sql: sql.value });
      fill(results);
      fill(results, resultView(await api.post("/query", { sql: sql.value })));
    },
  });

  function onkeydown(event) {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) editor.requestSubmit();
  }

  const summary = "Runs one SELECT statement, in SQLite's dialect, with your permissions.";
  return [pageHeader({ title: "Query", summary }), editor, results];
}

/** Statements to start from, for the first topics that the user can see. */
function examples(signal, run) {
  const load = (signal) => api.get("/topics", { limit: EXAMPLE_TOPICS }, signal);
  return bind(new Resource({ signal, load }), ({ items }) => {
    const tables = items.filter((topic) => !topic.internal).map(({ name }) => `"${name}"`);
    return table({
      label: "Examples",
      items: [...tables, "keys"].map((name) => `SELECT key, value FROM ${name} LIMIT 20`),
      columns: [
        column("Examples", (text) => h("code.name", text), "wide"),
        controlsColumn((text) =>
          button("Try", () => run(text), { class: "small", "aria-label": `Try ${text}` })),
      ],
    });
  });
}

function resultView(result) {
  const { columns, rows } = result;
  const summary = `${plural(rows.length, "row")} in ${duration(result.duration_ms)}; read ` +
    `${plural(result.records_read, "record")} and ${plural(result.keys_read, "key")} ` +
    `(${size(result.bytes_read)})`;
  const download = () => saveFile("query.json", JSON.stringify({ columns, rows }));
  const toColumn = (name, index) => {
    const isNumeric = rows.every((row) => row[index] === null || typeof row[index] === "number");
    return (isNumeric ? numberColumn : column)(name, (row) => cell(row[index]));
  };
  return [
    result.truncated && notice("warn",
      "These are only the first rows. Use ", h("code", "martlet query"), " to get all of them."),
    result.undecoded_values > 0 && notice("warn",
      `${plural(result.undecoded_values, "value")} stayed as bytes, so conditions may have missed them: ` +
      "the schema in their header is unknown or does not match."),
    h("div.pager", h("p.muted", { role: "status" }, summary),
      rows.length > 0 && button("Download", download, { icon: "download" })),
    table({
      label: "Result",
      columns: columns.map(toColumn),
      items: rows,
      empty: emptyState("No rows", undefined, "search"),
    }),
  ];
}

function cell(value) {
  if (value === null) return muted(h("em", "null"));
  if (typeof value === "number") return String(value);
  const text = value.base64 ?? value;
  return h("code.name",
    value.base64 !== undefined && h("span.tag", "base64"),
    text.slice(0, MAX_CELL_CHARACTERS),
    text.length > MAX_CELL_CHARACTERS && "…");
}
