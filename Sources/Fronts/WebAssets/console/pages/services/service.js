import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { href, path } from "../../core/url.js";
import { button } from "../../ui/buttons.js";
import { acceptedRisks, formDialog, planConsent } from "../../ui/dialog.js";
import { field, InputError, textArea } from "../../ui/fields.js";
import { badge, chips, pageHeader, section, stats } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { bind, boundary, emptyState } from "../../ui/states.js";
import { column, controlsColumn, numberColumn, table } from "../../ui/table.js";
import { toast } from "../../ui/toast.js";

const REFRESH_MS = 2000;

const pairs = (labels = {}) => Object.entries(labels).map(([name, value]) => `${name}=${value}`);
const available = (service) => service.instances.filter((instance) => !instance.draining);

/** @param {import("../../core/router.js").Context} context */
export function servicePage({ params: { name }, signal }) {
  const load = (signal) => api.get(path`/services/${name}`, {}, signal);
  const service = new Resource({ signal, load, every: REFRESH_MS });
  return [
    pageHeader({ title: name, parents: [["Services", href("/services")]] }),
    boundary(service, () => [
      bind(service, summary),
      section("Instances", instances(name, service, signal)),
      section("Traffic", bind(service, traffic),
        button("Edit policy", () => editPolicy(service.data, service.refresh), { icon: "edit" })),
    ]),
  ];
}

function summary(service) {
  const { policy } = service;
  const availableCount = available(service).length;
  const callers = policy.mtls?.allowed_callers;
  return stats(
    ["Available", count(availableCount), availableCount ? undefined : "warn"],
    ["Draining", count(service.instances.length - availableCount)],
    ["Protocol", policy.protocol],
    ["DNS", policy.dns ? "Published" : "Not published"],
    ["Mutual TLS", policy.mtls ? "Required" : "Off"],
    ["Allowed callers", callers ? chips(callers, "None") : "All"]);
}

function instances(name, service, signal) {
  async function toggleDrain({ id, draining }) {
    await api.patch(path`/services/${name}/instances/${id}`, { draining: !draining });
    toast(`${draining ? "Resumed" : "Draining"} ${id}`);
    service.refresh();
  }
  return slicedTable({
    resource: service,
    signal,
    label: "Instances",
    items: (data) => data.instances,
    key: (instance) => instance.id,
    columns: [
      column("ID", ({ id }) => h("strong.name", id)),
      column("Address", ({ address, port }) =>
        h("code", address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`)),
      column("State", ({ draining }) =>
        (draining ? badge("warn", "Draining") : badge("ok", "Available"))),
      column("Zone", ({ zone }) => zone || undefined),
      column("Labels", ({ labels }) => chips(pairs(labels))),
      numberColumn("Weight", ({ weight }) => count(weight)),
      controlsColumn((instance) => {
        const label = instance.draining ? "Resume" : "Drain";
        return button(label, () => toggleDrain(instance), { "aria-label": `${label} ${instance.id}` });
      }),
    ],
    empty: () => emptyState("No instances", "None has registered, or all have expired.", "server"),
  });
}

/** One row for each destination of each route, and last those of the remaining requests. */
function traffic(service) {
  const { policy } = service;
  const defaultSplit = policy.split.length ? policy.split : [{ labels: {}, weight: 1 }];
  const rows = [...policy.routes, {}].flatMap((route, index) => {
    const split = route.split ?? defaultSplit;
    const total = split.reduce((sum, { weight }) => sum + weight, 0);
    return split.map(({ labels, weight }, position) =>
      ({ key: `${index}.${position}`, route, labels, share: weight / total }));
  });
  const timeout = ({ route }) => route.timeout_ms ?? policy.timeout_ms;
  return table({
    label: "Traffic",
    items: rows,
    key: (row) => row.key,
    columns: [
      column("Requests", ({ route }) => chips(
        [route.path_prefix && `${route.path_prefix}…`, ...pairs(route.headers)].filter(Boolean),
        policy.routes.length ? "All others" : "All")),
      column("Destination", ({ labels }) => chips(pairs(labels), "All instances")),
      numberColumn("Share", ({ share }) => `${Number((share * 100).toFixed(2))}%`),
      numberColumn("Available", (row) => matchingCount(service, row)),
      numberColumn("Timeout", (row) => timeout(row) && `${count(timeout(row))} ms`),
      numberColumn("Retries", ({ route }) => (route.retries ?? policy.retries)?.attempts),
    ],
  });
}

function matchingCount(service, { labels, share }) {
  const matching = available(service).filter((instance) =>
    Object.entries(labels).every(([name, value]) => instance.labels[name] === value));
  return matching.length || !share ? count(matching.length) : badge("warn", "None");
}

function editPolicy({ name, policy, policy_revision }, onChanged) {
  const input = textArea({ rows: 18, value: JSON.stringify(policy, null, 2) });
  function parsed() {
    try {
      return JSON.parse(input.value) ?? {};
    } catch (error) {
      throw new InputError(input, `The policy is not valid JSON: ${error.message}`);
    }
  }
  const consent = planConsent("Replace the policy");
  const put = (query) =>
    api.put(path`/services/${name}/policy`, parsed(), { if_revision: policy_revision, ...query });
  formDialog({
    title: `Policy of ${name}`,
    action: "Save",
    isWide: true,
    fields: [
      field("Policy", input, "JSON with the fields of “martlet service policy set”."),
      consent.element,
    ],
    async submit() {
      if (!consent.approves(await put({ dry_run: true }))) return undefined;
      await onChanged(await put({ accept: acceptedRisks(consent.element)?.join(",") }));
      return `Saved the policy of ${name}`;
    },
  });
}
