import { api } from "../../core/api.js";
import { fill, h } from "../../core/dom.js";
import { plural } from "../../core/format.js";
import { createButton, iconButton } from "../../ui/buttons.js";
import { formDialog, planDialog } from "../../ui/dialog.js";
import {
  checkboxField, field, fieldRow, InputError, select, showField, textInput,
} from "../../ui/fields.js";
import { badge, muted, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { emptyState } from "../../ui/states.js";
import { column, controlsColumn } from "../../ui/table.js";
import { selectedTenant, tenantFilter } from "./tenant-filter.js";

const CONFIGS = ["describe-configs", "alter-configs"];
// The operations that have an effect on each type of resource.
const OPERATIONS = {
  topic: ["read", "write", "create", "delete", "alter", "describe", ...CONFIGS],
  group: ["read", "delete", "describe", ...CONFIGS],
  keyspace: ["read", "write", "create", "delete", "alter", "describe"],
  "transactional-id": ["write", "describe"],
  subject: ["read", "write", "delete", "describe", ...CONFIGS],
  "flag-set": ["read", "write", "delete", "describe"],
  service: ["read", "write", "alter", "describe"],
  "cache-key": ["read", "write", "alter", "describe"],
  cluster: ["create", "alter", "describe", ...CONFIGS],
};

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

function addACL(tenant, update) {
  const user = textInput({ required: true });
  const permission = select(["Allow", "Deny"]);
  const type = select(Object.keys(OPERATIONS), { onchange: showType });
  const match = select([["", "The name is"], ["prefix", "The name starts with"]]);
  const name = textInput({ required: true });
  const host = textInput({ placeholder: "Any" });
  const operations = h("div.checkboxes");
  const fields = [
    fieldRow(field("User", user, "* means every user."), field("Permission", permission)),
    fieldRow(field("Resource type", type), field("Client IP address", host)),
    fieldRow(field("Match", match), field("Resource name", name, "* means every name.")),
    h("fieldset", h("legend", "Operations"), operations),
  ];

  function showType() {
    for (const control of [match, name]) showField(control, type.value !== "cluster");
    fill(operations, ["all", ...OPERATIONS[type.value]].map((value) =>
      checkboxField(value, h("input", { type: "checkbox", value }))));
  }

  async function submit() {
    const add = Array.from(operations.querySelectorAll(":checked"), (checkbox) => ({
      user: user.value.trim(),
      deny: permission.value === "Deny",
      operation: checkbox.value,
      resource_type: type.value,
      resource_name: name.disabled ? undefined : name.value.trim(),
      prefix: !match.disabled && match.value === "prefix",
      host: host.value.trim() || undefined,
    }));
    if (!add.length) throw new InputError(operations.firstChild, "Choose an operation.");
    const { added } = await update({ add });
    return added ? `Added ${plural(added, "ACL")}` : "These ACLs exist already";
  }

  showType();
  formDialog({ title: tenant ? `Add ACL in ${tenant}` : "Add ACL", action: "Add", fields, submit });
}
