import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count } from "../../core/format.js";
import { navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { createButton } from "../../ui/buttons.js";
import { formDialog } from "../../ui/dialog.js";
import { badge, link, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { resourceFields } from "../../ui/resource-fields.js";
import { emptyState, notice } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { quotaInputs, QUOTAS, tenantTraffic, usage, usageProblem } from "./quotas.js";

const LISTED_QUOTAS = ["request-rate", "write-rate", "storage", "partitions"];

/**
 * @param {object} tenant
 * @param {Map<string, object>} [traffic]
 * @returns {HTMLElement}
 */
export function tenantStatus(tenant, traffic) {
  if (tenant.suspended) return badge("bad", "Suspended");
  const isThrottled = traffic?.get(tenant.name)?.throttled > 0;
  return isThrottled ? badge("warn", "Throttled") : badge("ok", "Active");
}

/** @param {import("../../core/router.js").Context} context */
export function tenantsPage({ session, signal }) {
  const traffic = tenantTraffic(signal);
  const list = pagedList({
    signal,
    label: "Tenants",
    load: (query, signal) => api.get("/tenants", query, signal),
    columns: [
      column("Name", ({ name }) => link(href(path`/tenants/${name}`), name)),
      column("Status", (tenant) => tenantStatus(tenant, traffic.data)),
      ...QUOTAS.filter(({ name }) => LISTED_QUOTAS.includes(name)).map((quota) =>
        column(quota.label, (tenant) => usage(quota, tenant, traffic.data))),
      numberColumn("Users", (tenant) => count(tenant.users)),
    ],
    empty: () => emptyState("No tenants"),
  });
  traffic.subscribe(list.redraw);
  const actions = session.cluster_admin && createButton("Create tenant", createTenant);
  return [
    pageHeader({ title: "Tenants", summary: "Usage against quota", actions }),
    session.state === "anonymous" && notice("info",
      "More tenants need a cluster that requires authentication: run ",
      h("code", "martlet cluster secure"), "."),
    list.element,
    usageProblem(traffic),
  ];
}

async function createTenant() {
  const { elements, read } = await resourceFields("TenantResource", {
    name: { hint: "Lower-case letters, digits and hyphens.", required: true },
    admins: { hint: 'Such as alice, "CN=bob,O=acme". Create these users afterwards.' },
  });
  const quotas = quotaInputs(QUOTAS);
  formDialog({
    title: "Create tenant",
    action: "Create",
    fields: [elements, h("fieldset", h("legend", "Quotas"), quotas.element)],
    async submit() {
      const { name } = await api.post("/tenants", { ...read(), quotas: quotas.readChanges() });
      navigate(href(path`/tenants/${name}`));
      return `Created tenant ${name}`;
    },
  });
}
