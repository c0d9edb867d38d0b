import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { path } from "../../core/url.js";
import { button } from "../../ui/buttons.js";
import { confirmDialog } from "../../ui/dialog.js";
import { diffView } from "../../ui/diff-view.js";
import { Feed } from "../../ui/feed.js";
import { timestamp } from "../../ui/layout.js";
import { boundary } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { valueViewer } from "../../ui/value.js";
import { definitionText } from "./edit.js";

const COLUMNS = [
  numberColumn("Version", ({ version }) => count(version)),
  column("Time", ({ time }) => timestamp(time)),
  column("By", ({ user }) => user),
  column("Changes", ({ changes }) => changes, "clipped wide"),
  column("Comment", ({ comment }) => comment, "clipped"),
];

/**
 * The versions of a flag set, each with its changes and a button to return to it.
 * @param {string} name
 * @param {Resource} set
 * @param {AbortSignal} signal
 */
export function historyTab(name, set, signal) {
  const route = path`/flag-sets/${name}`;
  const load = (signal) => api.get(`${route}/history`, {}, signal);
  const history = new Resource({ signal, load });
  const feed = new Feed({
    label: "Versions",
    columns: COLUMNS,
    describe: ({ version }) => `Version ${version}`,
    details,
  });

  async function bytesOf(version) {
    const data = await definitionText(name, version);
    return { data, encoding: "utf8", size: new Blob([data]).size, truncated: false };
  }

  function details({ version }) {
    const hasPrevious = history.data.items.some((item) => item.version === version - 1);
    const load = () => Promise.all([bytesOf(version), hasPrevious && bytesOf(version - 1)]);
    return boundary(new Resource({ signal, load }), ([definition, previous]) => [
      previous && diffView(`Changes from version ${version - 1}`, previous, definition),
      valueViewer("Definition", definition),
      h("div.actions", button("Roll back to this version", () => rollBack(version))),
    ]);
  }

  function rollBack(version) {
    const latest = history.data.items[0].version;
    confirmDialog({
      title: "Roll back",
      text: `All flags of ${name} return to version ${version}. The history keeps later versions.`,
      action: "Roll back",
      async submit() {
        await api.post(`${route}/rollback`, { version }, { if_version: latest })
          .finally(history.refresh);
        set.refresh();
        return `Rolled back to version ${version}`;
      },
    });
  }

  history.subscribe(() => history.data && feed.show(history.data.items));
  set.subscribe(() => {
    // New versions must not take away what the user is reading.
    const isBehind = history.data && set.data?.version > history.data.items[0]?.version;
    if (isBehind && !feed.hasOpenRow) history.refresh();
  }, signal);
  return boundary(history, () => feed.element);
}
