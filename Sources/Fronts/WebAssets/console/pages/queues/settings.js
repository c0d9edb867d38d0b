import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { Resource } from "../../core/resource.js";
import { iconButton } from "../../ui/buttons.js";
import { formDialog } from "../../ui/dialog.js";
import { field, textInput } from "../../ui/fields.js";
import { badge, muted } from "../../ui/layout.js";
import { view } from "../../ui/states.js";
import { column, controlsColumn, table } from "../../ui/table.js";

const REFRESH_MS = 5000;

/**
 * A queue's settings, each of which can be changed.
 * @param {string} route
 * @param {AbortSignal} signal
 * @returns {HTMLElement}
 */
export function queueSettings(route, signal) {
  const load = (signal) => api.get(route, {}, signal);
  const settings = new Resource({ signal, load, every: REFRESH_MS });

  function edit({ name, value, is_default: isDefault, description }) {
    const input = textInput({ value: isDefault ? "" : value, placeholder: "Default" });
    formDialog({
      title: `Change ${name}`,
      fields: [description && h("p", description), field("Value", input, "Empty for the default.")],
      action: "Save",
      async submit() {
        await api.patch(route, { settings: [{ name, value: input.value.trim() || undefined }] });
        settings.refresh();
        return `Changed ${name}`;
      },
    });
  }

  return view(settings, ({ items }) => table({
    label: "Settings",
    items,
    key: (setting) => setting.name,
    columns: [
      column("Name", ({ name }) => h("code.name", name)),
      column("Value", ({ value }) => (value ? h("code.name", value) : undefined)),
      column("Source", (setting) => (setting.is_default ? muted("Default") : badge("info", "Queue"))),
      controlsColumn((setting) => iconButton("edit", `Change ${setting.name}`, () => edit(setting))),
    ],
  }));
}
