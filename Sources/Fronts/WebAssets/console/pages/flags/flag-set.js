import { api } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { count } from "../../core/format.js";
import { isJSON } from "../../core/json.js";
import { Resource } from "../../core/resource.js";
import { navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { button, deleteButton } from "../../ui/buttons.js";
import { confirmDialog, planDialog, submitButton } from "../../ui/dialog.js";
import { field, InputError, textArea } from "../../ui/fields.js";
import { form } from "../../ui/form.js";
import { badge, chips, pageHeader, stats, timestamp } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { bind, boundary, emptyState } from "../../ui/states.js";
import { column, controlsColumn, table } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { editFlagSetDialog } from "./edit.js";
import { historyTab } from "./history.js";

const REFRESH_MS = 5000;

/** @param {import("../../core/router.js").Context} context */
export function flagSetPage({ params: { name }, signal }) {
  const route = path`/flag-sets/${name}`;
  const listLink = href("/flag-sets");
  const load = (signal) => api.get(route, {}, signal);
  const set = new Resource({ signal, load, every: REFRESH_MS });
  const remove = () => planDialog({
    title: "Delete flag set",
    name,
    request: (consent) => api.delete(route, consent),
    rechecks: true,
    done() {
      navigate(listLink);
      return `Deleted flag set ${name}`;
    },
  });
  const actions = ({ version }) => h("div.actions",
    button("Edit", () => editFlagSetDialog(name, version, set.refresh),
      { icon: "edit", class: "primary" }),
    deleteButton("Delete flag set", remove));

  return [
    pageHeader({ title: name, parents: [["Feature flags", listLink]], actions: bind(set, actions) }),
    boundary(set, () => [
      bind(set, ({ version, flags, time, user }) => stats(
        ["Flags", count(flags)],
        ["Version", count(version)],
        ["Changed", timestamp(time)],
        user && ["By", user])),
      tabs(signal, [
        { label: "Flags", render: (signal) => flagsTab(route, set, signal) },
        { label: "Evaluate", render: () => evaluateTab(route) },
        { label: "History", render: (signal) => historyTab(name, set, signal) },
      ]),
    ]),
  ];
}

function flagsTab(route, set, signal) {
  function toggle({ key, state }) {
    const enabled = state !== "ENABLED";
    const verb = enabled ? "Enable" : "Disable";
    const change = () => confirmDialog({
      title: `${verb} flag`,
      text: [
        h("code.name", key),
        enabled ? " takes effect again at once." : " gives way to each application's own default.",
      ],
      action: verb,
      async submit() {
        await api.patch(route + path`/flags/${key}`, { enabled });
        set.refresh();
        return `${verb}d ${key}`;
      },
    });
    return button(verb, change, { "aria-label": `${verb} ${key}` });
  }

  return slicedTable({
    resource: set,
    signal,
    label: "Flags",
    items: ({ definition }) =>
      Object.entries(definition.flags).map(([key, flag]) => ({ ...flag, key })),
    key: ({ key }) => key,
    columns: [
      column("Key", ({ key }) => h("span.name", key)),
      column("State", ({ state }) =>
        state === "ENABLED" ? badge("ok", "Enabled") : badge("neutral", "Disabled")),
      column("Variants", ({ variants }) => chips(Object.keys(variants))),
      column("Default", ({ defaultVariant }) => defaultVariant || undefined),
      column("Targeting", ({ targeting }) => (Object.keys(targeting ?? {}).length ? "Yes" : "No")),
      controlsColumn(toggle),
    ],
    empty: () => emptyState("No flags", "Choose Edit to add one.", "flag"),
  });
}

function evaluateTab(route) {
  const context = textArea({ required: true, value: '{"targetingKey": "user-1"}' });
  const results = h("div.stack");
  const columns = [
    column("Key", ({ key }) => h("span.name", key)),
    column("Value", ({ value }) =>
      value === undefined ? undefined : h("code", JSON.stringify(value)), "clipped"),
    column("Variant", ({ variant }) => variant || undefined),
    column("Reason", ({ reason, errorDetails }) => reason ?? badge("bad", errorDetails)),
  ];
  return [
    form({
      fields: field("Context", context, "What the targeting rules know about a user, as JSON."),
      buttons: submitButton("Evaluate"),
      changesData: false,
      async submit() {
        fill(results);
        if (!isJSON(context.value)) throw new InputError(context, "The context is not valid JSON.");
        const { flags } = await api.post(`${route}/evaluate`, `{"context": ${context.value}}`);
        fill(results, table({ label: "Results", columns, items: flags, key: ({ key }) => key }));
      },
    }),
    results,
  ];
}
