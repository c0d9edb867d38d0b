// Displays keys and values as JSON, text or hexadecimal.

import { hexDump, isBinary, toArray, toHex } from "../core/bytes.js";
import { fill, h } from "../core/dom.js";
import { size } from "../core/format.js";
import { isJSON, prettyTokens } from "../core/json.js";
import { multiline } from "../core/text.js";
import { button, copyButton, iconButton, saveFile } from "./buttons.js";
import { muted } from "./layout.js";

/** @typedef {import("../core/bytes.js").Bytes} Bytes */
/** @typedef {import("../core/dom.js").Child} Child */

const PREVIEW_CHARACTERS = 240;
const PREVIEW_BYTES = 48;
// Values can have 32 MiB, and laying out that much text would freeze the tab.
const MAX_SHOWN_CHARACTERS = 200_000;
const MAX_JSON_BYTES = 4 * 1024 * 1024;
const MAX_DUMPED_BYTES = 32_768;

/** @type {(bytes: Bytes) => string} A key in full: its text, or else hexadecimal. */
export function keyText(bytes) {
  return bytes.encoding === "base64" ? toHex(toArray(bytes)) : bytes.data;
}

/** @type {(bytes?: Bytes) => HTMLElement} The start of a value, on one line. */
export function preview(bytes) {
  if (!bytes) return muted(h("em", "null"));
  if (bytes.size === 0) return muted(h("em", "empty"));
  if (isBinary(bytes)) {
    const hex = toHex(toArray(bytes).subarray(0, PREVIEW_BYTES));
    return h("code.preview", h("span.tag", "hex"), hex, bytes.size > PREVIEW_BYTES && " …");
  }
  const text = bytes.data.slice(0, PREVIEW_CHARACTERS);
  // Indentation would fill the line with escapes.
  const line = /^\s*[{[]/.test(text) ? text.replace(/\r?\n[ \t]*/g, " ") : text;
  return h("code.preview", line, text.length < bytes.data.length && "…");
}

// Each returns the content, and whether that is all of it.
const RENDERERS = {
  JSON({ data }) {
    const content = [];
    let room = MAX_SHOWN_CHARACTERS;
    for (const { text, kind } of prettyTokens(data)) {
      const shown = text.slice(0, room);
      content.push(kind ? h("span", { class: `json-${kind}` }, shown) : new Text(shown));
      room -= text.length;
      if (room < 0) break;
    }
    return [content, room >= 0];
  },
  Text({ data }) {
    return [multiline(data.slice(0, MAX_SHOWN_CHARACTERS)), data.length <= MAX_SHOWN_CHARACTERS];
  },
  Hex(bytes) {
    const array = toArray(bytes);
    const dump = hexDump(array.subarray(0, MAX_DUMPED_BYTES));
    return [new Text(dump), array.length <= MAX_DUMPED_BYTES];
  },
};

/** The formats that can show `bytes`, best first. */
function formatsOf(bytes) {
  if (bytes.encoding === "base64") return ["Hex"];
  if (isBinary(bytes)) return ["Hex", "Text"];
  const isParsable = !bytes.truncated && bytes.size <= MAX_JSON_BYTES;
  const isDocument = isParsable && /^\s*[{[]/.test(bytes.data) && isJSON(bytes.data);
  return isDocument ? ["JSON", "Text", "Hex"] : ["Text", "Hex"];
}

/**
 * A value with a choice of formats, and buttons to copy and download it.
 * @param {string} label
 * @param {Bytes} bytes
 * @returns {HTMLElement}
 */
export function valueViewer(label, bytes) {
  const body = h("pre", { tabindex: 0, role: "group", "aria-label": label });
  const footnote = h("p.viewer-note");
  const formats = formatsOf(bytes);
  const choices = formats.map((format) => button(format, () => show(format)));

  function show(format) {
    const [content, isComplete] = RENDERERS[format](bytes);
    choices.forEach((choice, index) => (choice.ariaPressed = String(formats[index] === format)));
    body.dataset.format = format;
    fill(body, bytes.size === 0 ? preview(bytes) : content);
    if (bytes.truncated) fill(footnote, `Only the first ${size(toArray(bytes).length)} is loaded.`);
    else fill(footnote, !isComplete && "Only the start is shown. Download it to see the rest.");
  }

  show(formats[0]);
  const noun = label.toLowerCase();
  return h("div.card.viewer",
    h("div.viewer-bar",
      h("strong", label),
      muted(size(bytes.size)),
      h("div.segmented", { role: "group", "aria-label": `${label} format` }, choices),
      // Part of a value must not be mistaken for all of it.
      !bytes.truncated && [
        copyButton(`Copy ${noun}`, () => keyText(bytes)),
        iconButton("download", `Download ${noun}`, () => saveFile(noun, toArray(bytes))),
      ]),
    body,
    footnote);
}
