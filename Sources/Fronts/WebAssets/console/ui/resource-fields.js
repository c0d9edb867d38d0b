// A resource's form controls, from its descriptor as the node's OpenAPI document has it.

import { api } from "../core/api.js";
import { h } from "../core/dom.js";
import {
  field, fieldRow, InputError, integerInput, integerValue, listText, listValue, select, textInput,
} from "./fields.js";
import { pairsInput } from "./pairs-input.js";

/**
 * @param {string} schemaName
 * @param {Record<string, object | null>} [overrides] By field: a `label`, a `hint`, a menu's `choices`
 *   and the control's attributes, or null to leave the field out.
 * @param {Record<string, unknown>} [current] The resource that is edited.
 * @returns {Promise<{elements: HTMLElement[], controls: Record<string, HTMLElement>, read: () => object}>}
 *   `read` returns the fields that are shown and differ from `current`.
 */
export async function resourceFields(schemaName, overrides = {}, current = {}) {
  const { properties, required = [] } = await schemaOf(schemaName);
  const [elements, controls, readers] = [[], {}, {}];
  for (const [name, schema] of Object.entries(properties)) {
    if (overrides[name] === null) continue;
    const { label = title(name), hint = describe(schema), ...attributes } = overrides[name] ?? {};
    if (schema.additionalProperties?.type === "string") {
      const pairs = pairsInput(label, label.toLowerCase().replace(/s$/, ""));
      elements.push(pairs.element);
      readers[name] = () => readMap(pairs);
      continue;
    }
    if (schema.writeOnly) {
      const secret = secretInput(label);
      elements.push(secret.element);
      readers[name] = secret.read;
      continue;
    }
    const [control, read] = input(schema, { required: required.includes(name), ...attributes }) ?? [];
    if (!control) continue;
    const initial = Array.isArray(current[name]) ? listText(current[name]) : String(current[name] ?? "");
    if (initial) control.value = initial;
    controls[name] = control;
    elements.push(field(label, control, hint));
    readers[name] = () => (control.disabled || control.value.trim() === initial ? undefined : read(control));
  }
  const read = () => Object.fromEntries(Object.entries(readers).map(([name, reader]) => [name, reader()]));
  return { elements, controls, read };
}

export const schemaOf = async (name) => (await api.get("/openapi.json")).components.schemas[name];

/** A value that cannot be read back is typed twice. */
function secretInput(label) {
  const input = () => textInput({ type: "password", required: true, autocomplete: "new-password" });
  const [first, second, noun] = [input(), input(), label.toLowerCase()];
  return {
    element: fieldRow(field(label, first), field(`Repeat ${noun}`, second)),
    read() {
      if (first.value !== second.value) throw new InputError(second, `The ${noun}s differ.`);
      return first.value;
    },
  };
}

/** A control and the function that reads it; undefined for a field that holds other resources. */
function input(schema, { choices = schema.enum, ...attributes }) {
  const menu = (options) =>
    select([...(attributes.required ? [] : [["", "Default"]]), ...options.map(String)], attributes);
  if (schema.type === "boolean") return [menu(["no", "yes"]), ({ value }) => value === "yes"];
  if (schema.type === "integer") {
    const range = { min: schema.minimum, max: schema.maximum, placeholder: "Default" };
    return [choices ? menu(choices) : integerInput({ ...range, ...attributes }), integerValue];
  }
  if (schema.type === "string") {
    return [choices ? menu(choices) : textInput(attributes), ({ value }) => value.trim()];
  }
  return schema.items?.type === "string" ? [textInput(attributes), listValue] : undefined;
}

function readMap({ element, read }) {
  const pairs = read().map((pair) => pair.map((text) => text.trim()));
  if (new Map(pairs).size === pairs.length) return Object.fromEntries(pairs);
  throw new InputError(element.elements[0], "A setting is given more than once.");
}

const title = (name) => name[0].toUpperCase() + name.slice(1).replaceAll("_", " ");

/** Descriptions are in Markdown, of which they use only code spans. */
function describe({ description = "", type }) {
  const text = type === "array" ? `${description} Separated by commas.` : description;
  return text.split("`").map((part, index) => (index % 2 ? h("code", part) : part));
}
