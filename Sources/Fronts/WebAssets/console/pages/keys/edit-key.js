// Dialogs that write keys. Every write is conditional, so none overwrites unseen changes.

import { api } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { navigate } from "../../core/router.js";
import { path } from "../../core/url.js";
import { bytesEditor, bytesInput } from "../../ui/bytes-input.js";
import { formDialog, submitButton } from "../../ui/dialog.js";
import { diffView } from "../../ui/diff-view.js";
import { field, InputError, textInput } from "../../ui/fields.js";
import { notice } from "../../ui/states.js";
import { keyText } from "../../ui/value.js";
import { keyHref, keyQuery } from "./links.js";

// As `if_revision`, this means that the key must not exist.
const ABSENT = 0;

/** Returns whether the key was still at `revision`, and so was written. */
async function putIf(keyspace, key, value, revision) {
  try {
    const query = { ...keyQuery(key), if_revision: revision };
    await api.put(path`/keyspaces/${keyspace}/key`, { value }, query);
    return true;
  } catch (error) {
    if (error.status === 409) return false;
    throw error;
  }
}

/**
 * @param {string} keyspace
 * @param {string} prefix The start of the new key.
 */
export function createKeyDialog(keyspace, prefix) {
  const name = textInput({ required: true, value: prefix });
  const value = bytesInput("Value", { rows: 10 });
  formDialog({
    title: "Create key",
    action: "Create",
    isWide: true,
    fields: [field("Key", name), value.element],
    async submit() {
      const key = { data: name.value };
      if (!(await putIf(keyspace, key, value.read(), ABSENT))) {
        throw new InputError(name, "This key exists already. Open it to change its value.");
      }
      navigate(keyHref(keyspace, key));
      return "Created the key";
    },
  });
}

/**
 * @param {string} keyspace
 * @param {object} original The key as the user last saw it, with its whole value.
 * @param {import("../../core/bytes.js").Bytes} draft The value to start from.
 * @param {() => void} onSaved
 */
export function editKeyDialog(keyspace, original, draft, onSaved) {
  const { key } = original;
  const editor = bytesEditor("Value", draft);
  const conflict = h("div.stack");
  const action = submitButton("Save");
  let expectedRevision = original.mod_revision;

  async function showConflict() {
    const latest = await api.get(path`/keyspaces/${keyspace}/key`, keyQuery(key))
      .catch((error) => (error.status === 404 ? undefined : Promise.reject(error)));
    expectedRevision = latest?.mod_revision ?? ABSENT;
    action.textContent = latest ? "Overwrite" : "Create again";
    action.classList.add("danger");
    fill(conflict,
      notice("bad", h("strong", "Not saved. "),
        `The key was ${latest ? "changed" : "deleted"} while you were editing it.`),
      latest && diffView("What changed meanwhile", original.value, latest.value));
    conflict.scrollIntoView({ block: "nearest" });
  }

  formDialog({
    title: ["Edit ", h("code", keyText(key))],
    action,
    isWide: true,
    fields: [editor.element, conflict],
    async submit() {
      if (!(await putIf(keyspace, key, editor.read(), expectedRevision))) return showConflict();
      onSaved();
      return "Saved the key";
    },
  });
}
