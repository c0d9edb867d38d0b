import { api } from "../../core/api.js";
import { duration } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { currentQuery, navigate } from "../../core/router.js";
import { href } from "../../core/url.js";
import { deleteButton } from "../../ui/buttons.js";
import { confirmDialog } from "../../ui/dialog.js";
import { pageHeader, stats } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { boundary } from "../../ui/states.js";
import { column } from "../../ui/table.js";
import { preview, valueViewer } from "../../ui/value.js";

/** @param {import("../../core/router.js").Context} context */
export function cacheKeyPage({ signal }) {
  const { key = "", encoding } = currentQuery();
  const query = { key, encoding };
  const resource = new Resource({ signal, load: (signal) => api.get("/cache/key", query, signal) });
  const remove = () => confirmDialog({
    title: "Delete key",
    text: "If its prefix is backed, the key is also deleted from the keyspace.",
    action: "Delete",
    async submit() {
      await api.delete("/cache/key", query);
      navigate(href("/cache"));
      return "Deleted the key";
    },
  });
  return [
    pageHeader({
      title: key,
      parents: [["Cache", href("/cache")]],
      actions: deleteButton("Delete key", remove),
    }),
    boundary(resource, ({ type, ttl_ms, value }) => [
      stats(["Type", type], ["Expires in", ttl_ms === undefined ? "Never" : duration(ttl_ms)]),
      value ? valueViewer("Value", value) : slicedTable({
        signal,
        resource,
        label: "Fields",
        items: ({ fields }) => fields,
        columns: [
          column("Field", ({ name }) => preview(name), "clipped"),
          column("Value", ({ value }) => preview(value), "wide clipped"),
        ],
      }),
    ]),
  ];
}
