import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { href, path } from "../../core/url.js";
import { createButton, iconButton } from "../../ui/buttons.js";
import { formDialog, planDialog } from "../../ui/dialog.js";
import { field, fieldRow, InputError, textInput } from "../../ui/fields.js";
import { chips, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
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

function passwordInputs() {
  const input = () => textInput({ type: "password", required: true, autocomplete: "new-password" });
  const [first, second] = [input(), input()];
  return {
    element: fieldRow(field("Password", first), field("Repeat password", second)),
    read() {
      if (first.value !== second.value) throw new InputError(second, "The passwords differ.");
      return first.value;
    },
  };
}

function createUser(session, onCreated) {
  const name = textInput({ required: true });
  const password = passwordInputs();
  const hint = session.cluster_admin && ["In a tenant, use ", h("code", "tenant/user"), "."];
  formDialog({
    title: "Create user",
    action: "Create",
    fields: [field("Name", name, hint), password.element],
    async submit() {
      const user = await api.post("/users", { name: name.value.trim(), password: password.read() });
      onCreated();
      return `Created user ${user.name}`;
    },
  });
}

function changePassword(name) {
  const password = passwordInputs();
  formDialog({
    title: `Change the password of ${name}`,
    action: "Change password",
    fields: [h("p", "This ends the user's sessions."), password.element],
    async submit() {
      await api.patch(path`/users/${name}`, { password: password.read() });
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
