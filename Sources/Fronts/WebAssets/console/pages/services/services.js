import { api } from "../../core/api.js";
import { count } from "../../core/format.js";
import { href, path } from "../../core/url.js";
import { link, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";

/** @param {import("../../core/router.js").Context} context */
export function servicesPage({ signal }) {
  const list = pagedList({
    signal,
    label: "Services",
    load: (query, signal) => api.get("/services", query, signal),
    columns: [
      column("Name", ({ name }) => link(href(path`/services/${name}`), name)),
      numberColumn("Available", (service) => count(service.instances - service.draining)),
      numberColumn("Draining", (service) => count(service.draining)),
      column("DNS", (service) => (service.dns ? "Published" : "Not published")),
      column("Mutual TLS", (service) => (service.mtls ? "Required" : "Off")),
    ],
    empty: () => emptyState("No services",
      "A service appears when an instance registers, as with “martlet service run”.", "server"),
  });
  return [pageHeader({ title: "Services" }), list.element];
}
