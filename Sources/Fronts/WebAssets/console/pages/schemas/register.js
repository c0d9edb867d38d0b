import { api } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { isJSON, prettyJSON } from "../../core/json.js";
import { navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { formDialog, submitButton } from "../../ui/dialog.js";
import { diffView } from "../../ui/diff-view.js";
import { field, fieldRow, InputError, select, textArea, textInput } from "../../ui/fields.js";
import { notice } from "../../ui/states.js";

export const TYPE_NAMES = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "JSON Schema" };

/** @type {(version: {schema: string}) => import("../../core/bytes.js").Bytes} */
export const schemaBytes = ({ schema }) =>
  ({ data: schema, encoding: "utf8", size: new TextEncoder().encode(schema).length });

/** @type {(subject: string) => Promise<object | undefined>} Undefined for a new subject. */
export async function latestVersion(subject) {
  try {
    const { latest_version: latest } = await api.get(path`/subjects/${subject}`);
    return await api.get(path`/subjects/${subject}/versions/${latest}`);
  } catch (error) {
    // An ACL can allow writing without reading.
    if (error.status !== 404 && error.status !== 403) throw error;
    return undefined;
  }
}

const referenceText = ({ name, subject, version }) => `${name}=${subject}:${version}`;

function readReferences(input, known) {
  return input.value.split("\n").filter((line) => line.trim()).map((line) => {
    // An unchanged line is not parsed, because a name can contain the separators.
    const unchanged = known.find((reference) => referenceText(reference) === line);
    if (unchanged) return unchanged;
    const [, name, subject, version] = /^(.+?)\s*=\s*(.+):(\d{1,9})$/.exec(line.trim()) ?? [];
    if (!name) throw new InputError(input, `The reference “${line}” is not NAME=SUBJECT:VERSION.`);
    return { name, subject, version: Number(version) };
  });
}

/** Shows the changes, also those of a schema that is rejected. Returns whether it is new. */
async function check(subject, body, preview) {
  const latest = await latestVersion(subject);
  const changes = latest &&
    diffView(`Changes from version ${latest.version}`, schemaBytes(latest), schemaBytes(body));
  fill(preview, changes);
  const route = path`/subjects/${subject}/versions`;
  const { version } = await api.post(route, { ...body, dry_run: true });
  const isNew = version > (latest?.version ?? 0);
  fill(preview, isNew
    ? [changes, notice("ok", `The schema can be registered as version ${version}.`)]
    : notice("info", `Version ${version} already has this schema.`));
  preview.lastChild.scrollIntoView({ block: "nearest" });
  return isNew;
}

/**
 * Registers a schema, after a check that shows its changes.
 * @param {string} [subject] Asked for if omitted.
 * @param {object} [base] The version to start from.
 */
export function registerDialog(subject, base = { type: "AVRO", schema: "", references: [] }) {
  const name = textInput({ required: true, value: subject, readonly: subject !== undefined });
  const type = select(Object.entries(TYPE_NAMES), { value: base.type });
  const text = isJSON(base.schema) ? prettyJSON(base.schema) : base.schema;
  const schema = textArea({ required: true, rows: 12, value: text });
  const references = textArea({ rows: 2, value: base.references.map(referenceText).join("\n") });
  const action = submitButton("Check");
  const preview = h("div.stack", { "aria-live": "polite" });
  const input = () => JSON.stringify([name, type, schema, references].map(({ value }) => value));
  let checkedInput;

  function setChecked(checked) {
    checkedInput = checked;
    fill(action, checked === input() ? "Register" : "Check");
  }

  function oninput() {
    fill(preview);
    setChecked(undefined);
  }

  formDialog({
    title: "Register schema",
    action,
    isWide: true,
    fields: h("div.stack", { oninput },
      fieldRow(field("Subject", name, "For a topic's values, TOPIC-value."), field("Type", type)),
      field("Schema", schema),
      field("References", references, "One per line, as NAME=SUBJECT:VERSION."),
      preview),
    async submit() {
      const [target, submitted] = [subject ?? name.value.trim(), input()];
      const body = {
        type: type.value,
        schema: schema.value,
        references: readReferences(references, base.references),
      };
      if (submitted !== checkedInput) {
        if (await check(target, body, preview)) setChecked(submitted);
        return undefined;
      }
      const { version } = await api.post(path`/subjects/${target}/versions`, body);
      navigate(href(path`/subjects/${target}`, { version }));
      return `Registered version ${version} of ${target}`;
    },
  });
}
