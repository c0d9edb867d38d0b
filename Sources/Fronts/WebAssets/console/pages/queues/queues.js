import { api } from "../../core/api.js";
import { count } from "../../core/format.js";
import { href, path } from "../../core/url.js";
import { link, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { stateBadge, topicLinks } from "../groups/groups.js";

/** @param {import("../../core/router.js").Context} context */
export function queuesPage({ signal }) {
  const list = pagedList({
    signal,
    label: "Queues",
    load: (query, signal) => api.get("/queues", query, signal),
    columns: [
      column("Name", ({ name }) => link(href(path`/queues/${name}`), name)),
      column("State", (queue) => stateBadge(queue.state)),
      column("Topics", topicLinks),
      numberColumn("Members", (queue) => count(queue.members)),
      numberColumn("Total lag", (queue) => count(queue.lag)),
    ],
    empty: () => emptyState("No queues", "A queue appears when a share consumer joins its group."),
  });
  const summary = "Share groups, whose members divide a topic's records among themselves.";
  return [pageHeader({ title: "Queues", summary }), list.element];
}
