import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { href, path } from "../../core/url.js";
import { createButton, iconButton } from "../../ui/buttons.js";
import { formDialog, planDialog } from "../../ui/dialog.js";
import { chips, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { resourceFields } from "../../ui/resource-fields.js";
import { emptyState } from "../../ui/states.js";
import { column, controlsColumn } from "../../ui/table.js";

/** @param {import("../../core/router.js").Context} context */
export function usersPage({ session, signal }) {
  const list = pagedList({
    signal,
    label: "Users",
    load: (query, signal) => api.get("/users", query, signal),
    columns: [
      column("Name", ({ name }) => h("strong.name", name)),
      column("Mechanisms", ({ mechanisms }) => chips(mechanisms)),
      column("Permissions", ({ name }) => aclsLink(name)),
      controlsColumn(({ name }) => [
        iconButton("key", `Change the password of ${name}`, () => changePassword(name)),
        iconButton("trash", `Delete ${name}`, () => deleteUser(name, list.refresh)),
      ]),
    ],
    empty: () => emptyState("No users yet", "A user can log in on every port.", "user"),
  });
  const actions = createButton("Create user", () => createUser(session, list.refresh));
  const summary = "Logins with a password. Certificates and tokens need no user here.";
  return [pageHeader({ title: "Users", summary, actions }), list.element];
}

function aclsLink(login) {
  const [, tenant, user] = /^(?:([^/]+)\/)?(.*)$/s.exec(login);
  const target = href("/acls", { tenant, search: user });
  return h("a", { href: target, "aria-label": `ACLs of ${login}` }, "ACLs");
}

async function createUser(session, onCreated) {
  const hint = session.cluster_admin && ["In a tenant, use ", h("code", "tenant/user"), "."];
  const { elements, read } = await resourceFields("UserResource", {
    name: { hint },
    initial_password: null,
  });
  formDialog({
    title: "Create user",
    action: "Create",
    fields: elements,
    async submit() {
      const user = await api.post("/users", read());
      onCreated();
      return `Created user ${user.name}`;
    },
  });
}

async function changePassword(name) {
  const { elements, read } = await resourceFields("NewPassword");
  formDialog({
    title: `Change the password of ${name}`,
    action: "Change password",
    fields: [h("p", "This ends the user's sessions."), ...elements],
    async submit() {
      await api.patch(path`/users/${name}`, read());
      return `Changed the password of ${name}`;
    },
  });
}

function deleteUser(name, onDeleted) {
  planDialog({
    title: `Delete user ${name}`,
    action: "Delete user",
    request: (consent) => api.delete(path`/users/${name}`, consent),
    done() {
      onDeleted();
      return `Deleted user ${name}`;
    },
  });
}
