// Form controls. The browser validates them, before a dialog's `submit` runs.

import { h, uniqueID } from "../core/dom.js";
import { visible } from "../core/text.js";

/** @typedef {import("../core/dom.js").Child} Child */
/** @typedef {string | [value: string, label: string]} Option */
/** @typedef {Record<string, unknown>} Attributes */

/** Input that cannot be used. A form shows the message and focuses the control. */
export class InputError extends Error {
  /**
   * @param {HTMLElement} control
   * @param {string} message
   */
  constructor(control, message) {
    super(message);
    this.control = control;
  }
}

// Names and values are not prose, and spell checking may send them to a third party.
const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };

/** @type {(label: Child, control: HTMLElement, hint?: Child) => HTMLElement} */
export function field(label, control, hint) {
  control.id ||= uniqueID();
  const hintID = `${control.id}-hint`;
  if (hint) control.setAttribute("aria-describedby", hintID);
  return h("div.field",
    h("label", { for: control.id }, label),
    control,
    hint && h("p.hint", { id: hintID }, hint));
}

/** @type {(...fields: Child[]) => HTMLElement} Fields side by side, where there is room. */
export const fieldRow = (...fields) => h("div.field-row", fields);

/** @type {(attributes?: Attributes) => HTMLInputElement} */
export const textInput = (attributes) => h("input", { type: "text", ...VERBATIM, ...attributes });

/** @type {(attributes?: Attributes) => HTMLTextAreaElement} */
export const textArea = (attributes) => h("textarea", { rows: 4, ...VERBATIM, ...attributes });

/** @type {(attributes?: Attributes) => HTMLInputElement} */
export const integerInput = (attributes) =>
  h("input", { type: "number", min: 0, max: Number.MAX_SAFE_INTEGER, ...attributes });

/** @type {(attributes?: Attributes) => HTMLInputElement} */
export const timeInput = (attributes) =>
  h("input", { type: "datetime-local", step: 1, min: "1970-01-02T00:00", ...attributes });

/** @type {(options: Option[], attributes?: Attributes) => HTMLSelectElement} */
export function select(options, attributes = {}) {
  return h("select", attributes, options.map((option) => {
    const [value, label] = Array.isArray(option) ? option : [option, option];
    return h("option", { value }, visible(label));
  }));
}

/** @type {(label: string, input: HTMLInputElement) => HTMLElement} */
export const checkboxField = (label, input) => h("label.checkbox", input, label);

/** @type {(input: HTMLInputElement) => number | undefined} Undefined if the input is empty. */
export const integerValue = (input) => (input.value === "" ? undefined : Number(input.value));

/** @type {(input: HTMLInputElement) => number | undefined} Milliseconds since the epoch. */
export const timeValue = (input) => (input.value ? new Date(input.value).getTime() : undefined);

/** @type {(input: HTMLInputElement) => string[]} The items of a comma-separated list. */
export const listValue = (input) =>
  [...input.value.matchAll(/\s*"((?:[^"\\]|\\.)*)"\s*(?=,|$)|[^,]+/g)]
    .map(([item, quoted]) => quoted?.replace(/\\(.)/g, "$1") ?? item.trim())
    .filter(Boolean);

/** The text from which `listValue` reads these items; one with a comma is in double quotes. */
export const listText = (items) =>
  items.map((item) => (/[,"]|^\s|\s$/.test(item) ? `"${item.replace(/["\\]/g, "\\$&")}"` : item)).join(", ");

/**
 * Shows or hides a control's field. A hidden control is disabled, so that it is not validated.
 * @param {HTMLElement} control
 * @param {boolean} isShown
 */
export function showField(control, isShown) {
  control.disabled = !isShown;
  (control.closest(".field") ?? control).hidden = !isShown;
}
