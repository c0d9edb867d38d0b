import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { button, deleteButton, iconButton } from "../../ui/buttons.js";
import { formDialog, planConsent, planDialog } from "../../ui/dialog.js";
import { chips, link, muted, pageHeader, section, stats } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { resourceFields } from "../../ui/resource-fields.js";
import { bind, boundary, emptyState } from "../../ui/states.js";
import { column, controlsColumn, numberColumn } from "../../ui/table.js";
import { toast } from "../../ui/toast.js";
import {
  editTenantQuotas, editUserQuotas, QUOTAS, tenantTraffic, usage, usageProblem,
} from "./quotas.js";
import { tenantStatus } from "./tenants.js";

const REFRESH_MS = 5000;

/** @param {import("../../core/router.js").Context} context */
export function tenantPage({ params: { name }, session, signal }) {
  const load = (signal) => api.get(path`/tenants/${name}`, {}, signal);
  const tenant = new Resource({ signal, load, every: REFRESH_MS });
  const traffic = tenantTraffic(signal);
  traffic.subscribe(tenant.notify);
  const editQuotas = () => editTenantQuotas(tenant.data, tenant.refresh);
  const addUserQuota = () => editUserQuotas(tenant.data, undefined, tenant.refresh);
  return [
    pageHeader({
      title: name,
      parents: [["Tenants", href("/tenants")]],
      actions: session.cluster_admin && bind(tenant, (data) => actions(data, tenant.refresh)),
    }),
    boundary(tenant, () => [
      bind(tenant, (data) => summary(data, traffic.data, session)),
      section("Usage and quotas",
        [bind(tenant, (data) => usageCards(data, traffic.data)), usageProblem(traffic)],
        session.cluster_admin && button("Edit quotas", editQuotas, { icon: "edit" })),
      section("User quotas",
        userQuotas(tenant, signal),
        button("Add user quota", addUserQuota, { icon: "plus" })),
    ]),
  ];
}

function summary(data, traffic, session) {
  const tenant = data.name === session.tenant ? undefined : data.name;
  const search = tenant && `${tenant}/`;
  return stats(
    ["Status", tenantStatus(data, traffic)],
    ["Admins", chips(data.admins, "None")],
    ["Regions", chips(data.regions, "Any")],
    ["Topics", link(href("/topics", { tenant }), count(data.topics))],
    ["Keyspaces", link(href("/keyspaces", { search }), count(data.keyspaces))],
    ["Users", link(href("/users", { search }), count(data.users))],
    ["ACLs", link(href("/acls", { tenant }), count(data.acls))]);
}

function usageCards(tenant, traffic) {
  return [
    h("dl.quota-grid", QUOTAS.map((quota) => h("div.card",
      h("dt", quota.label, tenant.quotas[quota.name] === undefined && muted("No limit")),
      h("dd", usage(quota, tenant, traffic))))),
    h("p.hint", "Rates, connections and watches are limited per node; this is the busiest node."),
  ];
}

function userQuotas(tenant, signal) {
  return slicedTable({
    resource: tenant,
    signal,
    label: "User quotas",
    items: (data) => Object.entries(data.user_quotas ?? {}),
    key: ([user]) => user,
    columns: [
      column("User", ([user]) => (user === "*" ? "Each user (*)" : h("strong.name", user))),
      ...QUOTAS.filter((quota) => quota.isPerNode).map(({ name, label, format }) =>
        numberColumn(label, ([, limits]) => limits[name] && format(limits[name]))),
      controlsColumn(([user]) => iconButton("edit", `Edit the quotas of ${user}`,
        () => editUserQuotas(tenant.data, user, tenant.refresh))),
    ],
    empty: () => emptyState("No user quotas", "Users share the tenant's quotas.", "user"),
  });
}

function actions(tenant, onChanged) {
  const { name } = tenant;
  const route = path`/tenants/${name}`;
  const update = (changes) => api.patch(route, changes).then(onChanged);
  const resume = () => update({ suspended: false }).then(() => toast(`Resumed ${name}`));
  const suspend = () => planDialog({
    title: `Suspend ${name}`,
    action: "Suspend",
    request: (consent) => api.patch(route, { suspended: true }, consent),
    done(result) {
      onChanged(result);
      return `Suspended ${name}`;
    },
  });
  const remove = () => planDialog({
    title: "Delete tenant",
    name,
    request: (consent) => api.delete(route, consent),
    rechecks: true,
    done() {
      navigate(href("/tenants"));
      return `Deleted tenant ${name}`;
    },
  });
  return h("div.actions",
    button("Edit tenant", () => editTenant(tenant, update), { icon: "edit" }),
    name !== "default" && [
      tenant.suspended ? button("Resume", resume) : button("Suspend", suspend),
      deleteButton("Delete tenant", remove),
    ]);
}

async function editTenant(tenant, update) {
  const { elements, read } = await resourceFields("TenantUpdate", {
    admins: { hint: 'Separated by commas, such as alice, "CN=bob,O=acme". Admins are bound only by deny rules.' },
    regions: { hint: "Separated by commas. Replicas outside them are moved." },
    suspended: null,
  }, tenant);
  const consent = planConsent("Remove these admins");
  formDialog({
    title: `Edit ${tenant.name}`,
    action: "Save",
    fields: [elements, consent.element],
    async submit() {
      const changes = read();
      const preview = await api.patch(path`/tenants/${tenant.name}`, changes, { dry_run: true });
      if (!consent.approves(preview)) return undefined;
      await update(changes);
      return `Saved ${tenant.name}`;
    },
  });
}
