import { h } from "../../core/dom.js";
import { duration, size } from "../../core/format.js";
import { iconButton } from "../../ui/buttons.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { field, textInput } from "../../ui/fields.js";
import { badge, muted } from "../../ui/layout.js";
import { bind, emptyState } from "../../ui/states.js";
import { column, controlsColumn, table } from "../../ui/table.js";

const ORIGINS = { topic: "Set on this topic", cluster: "Cluster setting", default: "Default" };

/** Spells out a number of milliseconds or bytes, where that helps. */
function meaning(name, value) {
  if (!/\.(ms|bytes)$/.test(name) || !/^-?\d+$/.test(value)) return undefined;
  const number = Number(value);
  if (number === -1 || number > Number.MAX_SAFE_INTEGER) return "no limit";
  if (number < 1000) return undefined;
  return name.endsWith(".ms") ? duration(number) : size(number);
}

/**
 * @param {import("../../core/resource.js").Resource<any>} topic
 * @param {(changes: object) => Promise<void>} update
 * @param {AbortSignal} signal
 * @returns {HTMLElement}
 */
export function settingsTab(topic, update, signal) {
  const set = (name, value) => update({ settings: { [name]: value } });
  const isOwn = (setting) => setting.origin === "topic";
  const columns = [
    column("Setting", ({ name }) => h("code", name)),
    column("Value", ({ name, value }) =>
      [h("code", value), meaning(name, value) && muted(` (${meaning(name, value)})`)]),
    column("Source", (setting) =>
      isOwn(setting) ? badge("info", ORIGINS.topic) : muted(ORIGINS[setting.origin])),
    controlsColumn((setting) => !setting.read_only && [
      isOwn(setting) && iconButton("refresh", `Reset ${setting.name}`, () => reset(setting, set)),
      iconButton("edit", `Edit ${setting.name}`, () => edit(setting, set)),
    ]),
  ];
  return bind(topic, ({ settings = [] }) => table({
    label: "Settings",
    columns,
    items: settings.toSorted((a, b) => isOwn(b) - isOwn(a) || a.name.localeCompare(b.name)),
    key: (setting) => setting.name,
    empty: emptyState("You do not have access", "This needs the describe-configs ACL.", "lock"),
  }), signal);
}

function edit({ name, value = "" }, set) {
  const hint = h("span", meaning(name, value));
  const oninput = () => (hint.textContent = meaning(name, input.value.trim()) ?? "");
  const input = textInput({ value, oninput });
  formDialog({
    title: "Edit setting",
    action: "Save",
    fields: field(name, input, hint),
    submit: () => set(name, input.value.trim()).then(() => `Saved ${name}`),
  });
}

// Confirmed, because a shorter default retention deletes messages.
function reset({ name }, set) {
  confirmDialog({
    title: "Reset setting",
    text: ["The topic will follow the cluster's default for ", h("code", name), "."],
    action: "Reset",
    submit: () => set(name, null).then(() => `Reset ${name}`),
  });
}
