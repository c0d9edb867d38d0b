import { api } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { plural } from "../../core/format.js";
import { createButton, iconButton } from "../../ui/buttons.js";
import { formDialog, planDialog } from "../../ui/dialog.js";
import { checkboxField, InputError, showField } from "../../ui/fields.js";
import { badge, muted, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { resourceFields, schemaOf } from "../../ui/resource-fields.js";
import { emptyState } from "../../ui/states.js";
import { column, controlsColumn } from "../../ui/table.js";
import { selectedTenant, tenantFilter } from "./tenant-filter.js";

/** @param {import("../../core/router.js").Context} context */
export function aclsPage(context) {
  const tenant = () => selectedTenant(context.session);
  const update = (changes) => api.patch("/acls", changes, { tenant: tenant() }).then((result) => {
    list.refresh();
    return result;
  });
  const list = pagedList({
    signal: context.signal,
    label: "ACLs",
    search: "Search users and resources",
    load: (query, signal) => api.get("/acls", { ...query, tenant: tenant() }, signal),
    filters: (onChange) => tenantFilter(context, onChange),
    key: (acl) => `${describe(acl)} ${acl.host}`,
    columns: [
      column("User", ({ user }) => (user === "*" ? "Every user (*)" : h("strong.name", user))),
      column("Permission", ({ deny }) => (deny ? badge("bad", "Deny") : badge("ok", "Allow"))),
      column("Operation", (acl) => acl.operation),
      column("Type", (acl) => acl.resource_type),
      column("Resource", ({ resource_name: name, prefix }) =>
        name && [prefix && muted("starts with "), h("code.name", name)]),
      column("Host", ({ host = "*" }) => (host === "*" ? muted("Any") : host)),
      controlsColumn((acl) =>
        iconButton("trash", `Remove: ${describe(acl)}`, () => removeACL(acl, tenant(), list))),
    ],
    empty: () => emptyState("No ACLs",
      "Once authentication is required, only admins can do anything without one.", "shield"),
  });
  const actions = createButton("Add ACL", () => addACL(tenant(), update));
  const summary = "A request needs an ACL that allows it and none that denies it";
  return [pageHeader({ title: "ACLs", summary, actions }), list.element];
}

function describe({ deny, user, operation, resource_type: type, resource_name: name, prefix }) {
  const resource = [type, prefix && "prefix", name].filter(Boolean).join(" ");
  return `${deny ? "deny" : "allow"} ${user} ${operation} on ${resource}`;
}

function removeACL(acl, tenant, list) {
  planDialog({
    title: "Remove ACL",
    action: "Remove",
    request: (consent) => api.patch("/acls", { remove: [acl] }, { tenant, ...consent }),
    done() {
      list.refresh();
      return "Removed the ACL";
    },
  });
}

async function addACL(tenant, update) {
  const operationsByType = (await schemaOf("ACL"))["x-operations"];
  const { elements, controls, read } = await resourceFields("ACL", {
    operation: null,
    resource_type: { choices: Object.keys(operationsByType), hint: "", onchange: showType },
    resource_name: { required: true, hint: "* means every name." },
    prefix: { hint: "Whether it covers all names that start with the resource name." },
    host: { label: "Client IP address", placeholder: "Any", hint: "" },
  });
  const operations = h("div.checkboxes");

  function showType() {
    const type = controls.resource_type.value;
    for (const control of [controls.resource_name, controls.prefix]) showField(control, type !== "cluster");
    fill(operations, operationsByType[type].map((value) =>
      checkboxField(value, h("input", { type: "checkbox", value }))));
  }

  async function submit() {
    const add = Array.from(operations.querySelectorAll(":checked"), ({ value }) => ({ ...read(), operation: value }));
    if (!add.length) throw new InputError(operations.firstChild, "Choose an operation.");
    const { added } = await update({ add });
    return added ? `Added ${plural(added, "ACL")}` : "These ACLs exist already";
  }

  showType();
  const fields = [...elements, h("fieldset", h("legend", "Operations"), operations)];
  formDialog({ title: tenant ? `Add ACL in ${tenant}` : "Add ACL", action: "Add", fields, submit });
}
