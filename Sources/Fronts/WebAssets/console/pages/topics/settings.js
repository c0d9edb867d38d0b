import { h } from "../../core/dom.js";
import { duration, size } from "../../core/format.js";
import { iconButton } from "../../ui/buttons.js";
import { acceptedRisks, formDialog, planConsent } from "../../ui/dialog.js";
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
 * @param {(changes: object) => Promise<{plan: {effects: string[]}}>} preview
 * @param {AbortSignal} signal
 * @returns {HTMLElement}
 */
export function settingsTab(topic, update, preview, signal) {
  const open = (options) => changeDialog(options, update, preview);
  const isOwn = (setting) => setting.origin === "topic";
  const columns = [
    column("Setting", ({ name }) => h("code", name)),
    column("Value", ({ name, value }) =>
      [h("code", value), meaning(name, value) && muted(` (${meaning(name, value)})`)]),
    column("Source", (setting) =>
      isOwn(setting) ? badge("info", ORIGINS.topic) : muted(ORIGINS[setting.origin])),
    controlsColumn((setting) => !setting.read_only && [
      isOwn(setting) && iconButton("refresh", `Reset ${setting.name}`, () => reset(setting, open)),
      iconButton("edit", `Edit ${setting.name}`, () => edit(setting, open)),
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

function edit({ name, value = "" }, open) {
  const hint = h("span", meaning(name, value));
  const oninput = () => (hint.textContent = meaning(name, input.value.trim()) ?? "");
  const input = textInput({ value, oninput });
  open({
    title: "Edit setting",
    action: "Save",
    fields: field(name, input, hint),
    settings: () => ({ [name]: input.value.trim() }),
    done: `Saved ${name}`,
  });
}

function reset({ name }, open) {
  open({
    title: "Reset setting",
    fields: h("p", "The topic will follow the cluster's default for ", h("code", name), "."),
    action: "Reset",
    settings: () => ({ [name]: null }),
    done: `Reset ${name}`,
  });
}

/** A change that deletes records is made only once the user has accepted exactly those losses. */
function changeDialog({ title, action, fields, settings, done }, update, preview) {
  const consent = planConsent("Delete these records");
  formDialog({
    title,
    action,
    fields: [fields, consent.element],
    async submit() {
      const changes = { settings: settings() };
      if (!consent.approves(await preview(changes))) return undefined;
      await update({ ...changes, accept: acceptedRisks(consent.element) });
      return done;
    },
  });
}
