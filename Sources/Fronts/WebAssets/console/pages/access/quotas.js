// The kinds of quota: how each is shown, measured against its use, and edited.

import { api } from "../../core/api.js";
import { h, patch } from "../../core/dom.js";
import {
  approximate, byteRate, count, exactSize, MISSING, parseSize, sentence, size,
} from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { path } from "../../core/url.js";
import { formDialog } from "../../ui/dialog.js";
import {
  field, fieldRow, InputError, integerInput, integerValue, textInput,
} from "../../ui/fields.js";
import { meter, muted } from "../../ui/layout.js";
import { notice } from "../../ui/states.js";

const USAGE_PAUSE_MS = 2000;
const MAX_MEASURED_TENANTS = 500;

const rate = (value) => `${approximate(value)}/s`;

/** `isPerNode` quotas are counted on each node. They are also the ones that a user can have. */
export const QUOTAS = [
  { name: "request-rate", label: "Request rate", format: rate, isPerNode: true },
  { name: "write-rate", label: "Write rate", format: byteRate, isPerNode: true, isSize: true },
  { name: "read-rate", label: "Read rate", format: byteRate, isPerNode: true, isSize: true },
  { name: "connections", label: "Connections", format: count, isPerNode: true },
  { name: "watches", label: "Watches", format: count, isPerNode: true },
  { name: "storage", label: "Storage", format: size, isSize: true },
  { name: "partitions", label: "Partitions", format: count },
  { name: "keyspaces", label: "Keyspaces", format: count },
];

/**
 * Measures the tenants' traffic continuously.
 * @param {AbortSignal} signal
 * @returns {Resource<Map<string, object>>} By the tenant's name.
 */
export function tenantTraffic(signal) {
  async function load(signal) {
    const { tenants } = await api.get("/traffic", { limit: MAX_MEASURED_TENANTS }, signal);
    return new Map(tenants.map((tenant) => [tenant.name, tenant]));
  }
  return new Resource({ signal, load, every: USAGE_PAUSE_MS });
}

/** @type {(traffic: Resource<any>) => HTMLElement} A warning while `tenantTraffic` fails. */
export function usageProblem(traffic) {
  const element = h("div.stack");
  traffic.subscribe(() => patch(element, traffic.error &&
    notice("warn", "Usage cannot be measured. ", sentence(traffic.error.message))));
  return element;
}

/**
 * A quota's use and limit, with a bar if it has both.
 * @param {typeof QUOTAS[number]} quota
 * @param {object} tenant
 * @param {Map<string, object>} [traffic] Undefined until it is measured.
 * @returns {HTMLElement}
 */
export function usage({ name, label, format }, tenant, traffic) {
  const limit = tenant.quotas[name];
  // A tenant's description counts its partitions and keyspaces itself.
  const used = tenant[name] ?? traffic?.get(tenant.name)?.usage[name];
  return h("div.usage",
    h("span",
      used === undefined ? muted(MISSING) : h("strong", format(used)),
      limit !== undefined && muted(` of ${format(limit)}`)),
    limit !== undefined && meter(`${label} quota in use`, used / limit));
}

/**
 * Inputs for quotas. An empty one means no limit.
 * @param {typeof QUOTAS} quotas
 * @param {Record<string, number>} [limits]
 * @returns {{element: HTMLElement, readChanges: () => Record<string, number | null>}}
 */
export function quotaInputs(quotas, limits = {}) {
  const inputs = quotas.map((quota) => {
    const limit = limits[quota.name];
    const input = quota.isSize
      ? textInput({ placeholder: "No limit", value: limit && exactSize(limit) })
      : integerInput({ placeholder: "No limit", value: limit, min: 1 });
    return { quota, input };
  });
  const label = ({ name, label }) => (name.endsWith("-rate") ? `${label} per second` : label);
  return {
    element: fieldRow(inputs.map(({ quota, input }) => field(label(quota), input))),
    // Sending only changes keeps what somebody else has set in the meantime.
    readChanges: () => Object.fromEntries(inputs
      .map(({ quota, input }) => [quota.name, readLimit(quota, input)])
      .filter(([name, limit]) => limit !== (limits[name] ?? null))),
  };
}

function readLimit({ label, isSize }, input) {
  if (!input.value.trim()) return null;
  const limit = isSize ? parseSize(input.value.replace(/\/s\s*$/, "")) : integerValue(input);
  if (!limit) throw new InputError(input, `${label} must be a size such as 512 KiB or 1.5 GB.`);
  return limit;
}

/**
 * Edits a tenant's own quotas.
 * @param {object} tenant
 * @param {() => void} onSaved
 */
export function editTenantQuotas(tenant, onSaved) {
  const inputs = quotaInputs(QUOTAS, tenant.quotas);
  formDialog({
    title: `Quotas of ${tenant.name}`,
    action: "Save",
    fields: [h("p.muted", "Rates, connections and watches apply on each node."), inputs.element],
    submit: () => save(tenant, undefined, inputs, onSaved),
  });
}

/**
 * Edits a user's quotas.
 * @param {object} tenant
 * @param {string | undefined} user If undefined, the dialog asks for one.
 * @param {() => void} onSaved
 */
export function editUserQuotas(tenant, user, onSaved) {
  const name = textInput({ required: true, pattern: ".*\\S.*", value: user, readonly: user });
  const quotas = QUOTAS.filter((quota) => quota.isPerNode);
  const inputs = quotaInputs(quotas, user && tenant.user_quotas[user]);
  formDialog({
    title: "User quotas",
    action: "Save",
    fields: [field("User", name, "* means each user without a limit of its own."), inputs.element],
    submit: () => save(tenant, user ?? name.value.trim(), inputs, onSaved),
  });
}

async function save(tenant, user, inputs, onSaved) {
  const changes = inputs.readChanges();
  if (!Object.keys(changes).length) return "Nothing was changed";
  await api.patch(path`/tenants/${tenant.name}/quotas`, changes, { user });
  onSaved();
  return "Saved the quotas";
}
