import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count, duration, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { href } from "../../core/url.js";
import { button, deleteButton, iconButton } from "../../ui/buttons.js";
import { formDialog, planConsent, planDialog } from "../../ui/dialog.js";
import { field, integerInput, integerValue, select, showField, textInput }
  from "../../ui/fields.js";
import { link, pageHeader, section, stats } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { bind, boundary, emptyState, view } from "../../ui/states.js";
import { column, controlsColumn, numberColumn, table } from "../../ui/table.js";
import { preview } from "../../ui/value.js";
import { keyspaceLink } from "../keys/keyspaces.js";

const REFRESH_MS = 5000;

/** @param {import("../../core/router.js").Context} context */
export function cachePage({ signal, session }) {
  const load = (path) =>
    new Resource({ signal, every: REFRESH_MS, load: (signal) => api.get(path, {}, signal) });
  const [status, prefixes] = [load("/cache"), load("/cache/prefixes")];
  const content = boundary(status, ({ nodes }) => !nodes.length
    ? h("div.card", emptyState("No node holds the cache", "Start the nodes with --resp HOST:PORT."))
    : [
      bind(status, usage),
      prefixSection(prefixes, session.tenant_admin),
      keySection(signal, status.refresh),
    ]);
  return [pageHeader({ title: "Cache" }), content];
}

function usage({ nodes }) {
  const total = (name) => nodes.reduce((sum, node) => sum + node[name], 0);
  return [
    stats(["Keys", count(total("keys"))], ["Memory", size(total("bytes"))]),
    table({
      label: "Nodes",
      items: nodes,
      key: ({ name }) => name,
      columns: [
        column("Node", ({ name }) => name),
        numberColumn("Partitions", ({ partitions }) => count(partitions)),
        numberColumn("Keys", ({ keys }) => count(keys)),
        numberColumn("Memory", ({ bytes }) => size(bytes)),
      ],
    }),
  ];
}

function prefixSection(prefixes, isAdmin) {
  const content = view(prefixes, ({ items }) => table({
    label: "Backed prefixes",
    items,
    key: ({ prefix }) => prefix,
    columns: [
      column("Prefix", ({ prefix }) => h("code", prefix)),
      column("Mode", ({ mode }) => mode),
      column("Keyspace", ({ keyspace }) => keyspaceLink(keyspace)),
      numberColumn("Delay", ({ delay_ms }) => delay_ms && duration(delay_ms)),
      column("History", ({ compact }) => compact ? "compact" : "keep"),
      column("Clearable", ({ clearable }) => clearable ? "yes" : "no"),
      controlsColumn(({ prefix }) => isAdmin &&
        iconButton("trash", `Make ${prefix} volatile`, () => unback(prefix, prefixes.refresh))),
    ],
    empty: emptyState("All keys are volatile", "Back a prefix to keep its keys in a keyspace."),
  }));
  const action = isAdmin && button("Back a prefix", () => back(prefixes.refresh), { icon: "plus" });
  return section("Backed prefixes", content, action);
}

function back(onChange) {
  const prefix = textInput({ required: true });
  const keyspace = textInput({ required: true, value: "default" });
  const delay = integerInput({ min: 10, max: 60_000, value: 1000 });
  const retention = select(["keep", "compact"], {});
  const clearable = select(["no", "yes"], {});
  const isDelayed = () => mode.value === "write-back";
  const mode = select(["write-through", "write-back"], {
    onchange: () => showField(delay, isDelayed()),
  });
  const consent = planConsent("Accept these effects");
  formDialog({
    title: "Back a prefix",
    action: "Save",
    fields: [
      field("Prefix", prefix, "The keys that are cached under it are dropped."),
      field("Mode", mode),
      field("Keyspace", keyspace, "Users of the prefix need ACLs on this keyspace too."),
      field("Delay", delay, "In milliseconds. A node that fails loses this much."),
      field("History", retention, "Compacting frees overwritten values, also of etcd clients."),
      field("Clearable", clearable, "Whether FLUSHDB deletes the stored keys."),
      consent.element,
    ],
    async submit() {
      const wanted = {
        mode: mode.value,
        keyspace: keyspace.value.trim(),
        delay_ms: isDelayed() ? integerValue(delay) : undefined,
        compact: retention.value === "compact" || undefined,
        clearable: clearable.value === "yes" || undefined,
      };
      const query = { prefix: prefix.value };
      const dryRun = await api.put("/cache/prefix", wanted, { ...query, dry_run: true });
      if (!consent.approves(dryRun)) return undefined;
      const rule = await api.put("/cache/prefix", wanted, query);
      onChange();
      return `${rule.prefix} is ${rule.mode}`;
    },
  });
  showField(delay, false);
}

function unback(prefix, onChange) {
  planDialog({
    title: "Make the prefix volatile",
    action: "Make volatile",
    request: (consent) => api.delete("/cache/prefix", { prefix, ...consent }),
    done() {
      onChange();
      return `${prefix} is volatile`;
    },
  });
}

function keySection(signal, onChange) {
  const pattern = (text) => text && `*${text.replace(/[*?[\\]/g, "\\$&")}*`;
  const keyLink = (key) =>
    link(href("/cache/key", { key: key.data, encoding: key.encoding }), preview(key));
  const list = pagedList({
    signal,
    label: "Cached keys",
    every: false,
    load: ({ search, ...query }, signal) =>
      api.get("/cache/keys", { ...query, match: pattern(search) }, signal),
    key: ({ data, encoding }) => `${encoding} ${data}`,
    columns: [column("Key", keyLink, "wide clipped")],
    empty: () => emptyState("No keys", "Nothing that you may see is cached.", "key"),
  });
  const flush = () => planDialog({
    title: "Flush the cache",
    action: "Flush",
    request: (consent) => api.delete("/cache/keys", consent),
    rechecks: true,
    done() {
      list.refresh();
      onChange();
      return "Flushed the cache";
    },
  });
  return section("Cached keys", list.element, deleteButton("Flush", flush));
}
