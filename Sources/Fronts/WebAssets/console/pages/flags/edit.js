// Dialogs that write a definition. It stays text, because JSON.parse would turn 1.0 into the
// integer 1 and round large numbers.

import { api } from "../../core/api.js";
import { navigate } from "../../core/router.js";
import { href, path, withQuery } from "../../core/url.js";
import { formDialog } from "../../ui/dialog.js";
import { field, textArea, textInput } from "../../ui/fields.js";

const EXAMPLE = `{
  "flags": {
    "new-cart": {
      "state": "ENABLED",
      "variants": {"on": true, "off": false},
      "defaultVariant": "off"
    }
  }
}`;

/**
 * @param {string} name
 * @param {number} version
 * @returns {Promise<string>} The definition as indented JSON.
 */
export async function definitionText(name, version) {
  return (await api.blob(withQuery(path`/flag-sets/${name}/definition`, { version }))).text();
}

const definitionField = (editor) => field("Definition", editor, "JSON in flagd's format.");

export function createFlagSetDialog() {
  const name = textInput({ required: true, value: "default" });
  const editor = textArea({ required: true, rows: 16, value: EXAMPLE });
  formDialog({
    title: "Create flag set",
    action: "Create",
    isWide: true,
    fields: [field("Name", name), definitionField(editor)],
    async submit() {
      const route = path`/flag-sets/${name.value.trim()}`;
      const created = await api.put(route, editor.value, { if_version: 0 });
      navigate(href(route));
      return `Created flag set ${created.name}`;
    },
  });
}

/**
 * Saves only if the set still has this version, so that it overwrites no unseen change.
 * @param {string} name
 * @param {number} version
 * @param {() => void} onSaved
 */
export async function editFlagSetDialog(name, version, onSaved) {
  const editor = textArea({ required: true, rows: 20, value: await definitionText(name, version) });
  const comment = textInput({ placeholder: "Optional" });
  formDialog({
    title: `Edit ${name}`,
    action: "Save",
    isWide: true,
    fields: [definitionField(editor), field("Comment", comment)],
    async submit() {
      const query = { if_version: version, comment: comment.value.trim() || undefined };
      const saved = await api.put(path`/flag-sets/${name}`, editor.value, query);
      onSaved();
      return saved.changed ? `Saved version ${saved.version}` : "Nothing has changed";
    },
  });
}
