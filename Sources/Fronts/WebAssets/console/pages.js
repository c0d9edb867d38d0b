// The table of pages. To add one, write a module in pages/, add a row here, and list the file in
// assets.c.

import { aclsPage } from "./pages/access/acls.js";
import { auditPage } from "./pages/access/audit.js";
import { tenantPage } from "./pages/access/tenant.js";
import { tenantsPage } from "./pages/access/tenants.js";
import { usersPage } from "./pages/access/users.js";
import { cachePage } from "./pages/cache/cache.js";
import { cacheKeyPage } from "./pages/cache/key.js";
import { diagnosticsPage } from "./pages/cluster/diagnostics.js";
import { nodesPage } from "./pages/cluster/nodes.js";
import { overviewPage } from "./pages/cluster/overview.js";
import { flagSetPage } from "./pages/flags/flag-set.js";
import { flagSetsPage } from "./pages/flags/flag-sets.js";
import { groupPage } from "./pages/groups/group.js";
import { groupsPage } from "./pages/groups/groups.js";
import { keyPage } from "./pages/keys/key.js";
import { keyspacePage } from "./pages/keys/keyspace.js";
import { keyspacesPage } from "./pages/keys/keyspaces.js";
import { queryPage } from "./pages/query/query.js";
import { queuePage } from "./pages/queues/queue.js";
import { queuesPage } from "./pages/queues/queues.js";
import { backupPage, backupsPage } from "./pages/recovery/backups.js";
import { jobPage } from "./pages/recovery/jobs.js";
import { mirrorsPage } from "./pages/recovery/mirrors.js";
import { trashPage } from "./pages/recovery/trash.js";
import { servicePage } from "./pages/services/service.js";
import { servicesPage } from "./pages/services/services.js";
import { subjectPage } from "./pages/schemas/subject.js";
import { subjectsPage } from "./pages/schemas/subjects.js";
import { topicPage } from "./pages/topics/topic.js";
import { topicsPage } from "./pages/topics/topics.js";

/**
 * @typedef {object} Page
 * @property {string} path The route; a segment such as `:name` is a parameter.
 * @property {(context: import("./core/router.js").Context) => import("./core/dom.js").Child} render
 * @property {MenuEntry} [menu]
 *
 * @typedef {object} MenuEntry
 * @property {string} section
 * @property {string} label
 * @property {string} icon
 * @property {(session: object) => boolean} visible Only tidies the menu: the server decides what
 *   is allowed, and a user with the right ACL can open a hidden page by its URL.
 * @property {boolean} [searchable] The API lists `path` by name, so "Go to" can search it.
 */

const everyone = () => true;
const clusterAdmins = (session) => Boolean(session.cluster_admin);
const admins = (session) => Boolean(session.cluster_admin || session.tenant_admin);

const menu = (section, label, icon, visible) => ({ section, label, icon, visible });
const data = (label, icon) => ({ ...menu("Data", label, icon, everyone), searchable: true });

/** @type {Page[]} The first page in a user's menu is that user's home page. */
export const pages = [
  { path: "/overview", render: overviewPage, menu: menu("Cluster", "Overview", "chart", admins) },
  { path: "/nodes", render: nodesPage, menu: menu("Cluster", "Nodes", "server", clusterAdmins) },
  {
    path: "/diagnostics",
    render: diagnosticsPage,
    menu: menu("Cluster", "Diagnostics", "pulse", clusterAdmins),
  },
  {
    path: "/backups",
    render: backupsPage,
    menu: menu("Cluster", "Backups", "archive", clusterAdmins),
  },
  { path: "/backups/jobs/:id", render: jobPage },
  { path: "/backups/:id", render: backupPage },
  { path: "/mirrors", render: mirrorsPage, menu: menu("Cluster", "Mirrors", "copy", admins) },
  { path: "/topics", render: topicsPage, menu: data("Topics", "log") },
  { path: "/topics/:name", render: topicPage },
  { path: "/groups", render: groupsPage, menu: data("Consumer groups", "fork") },
  { path: "/groups/:name", render: groupPage },
  { path: "/queues", render: queuesPage, menu: data("Queues", "inbox") },
  { path: "/queues/:name", render: queuePage },
  { path: "/subjects", render: subjectsPage, menu: data("Schemas", "file") },
  { path: "/subjects/:name", render: subjectPage },
  { path: "/keyspaces", render: keyspacesPage, menu: data("Keyspaces", "key") },
  { path: "/keyspaces/:name", render: keyspacePage },
  { path: "/keyspaces/:name/key", render: keyPage },
  { path: "/query", render: queryPage, menu: menu("Data", "Query", "search", everyone) },
  { path: "/flag-sets", render: flagSetsPage, menu: data("Feature flags", "flag") },
  { path: "/flag-sets/:name", render: flagSetPage },
  { path: "/services", render: servicesPage, menu: data("Services", "server") },
  { path: "/services/:name", render: servicePage },
  { path: "/cache", render: cachePage, menu: menu("Data", "Cache", "bolt", everyone) },
  { path: "/cache/key", render: cacheKeyPage },
  { path: "/trash", render: trashPage, menu: menu("Data", "Trash", "trash", everyone) },
  { path: "/tenants", render: tenantsPage, menu: menu("Access", "Tenants", "grid", admins) },
  { path: "/tenants/:name", render: tenantPage },
  { path: "/users", render: usersPage, menu: menu("Access", "Users", "user", admins) },
  { path: "/acls", render: aclsPage, menu: menu("Access", "ACLs", "shield", admins) },
  { path: "/audit", render: auditPage, menu: menu("Access", "Audit log", "file", clusterAdmins) },
];
