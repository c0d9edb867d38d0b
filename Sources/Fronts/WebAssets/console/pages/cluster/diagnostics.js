import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { duration, plural, sentence } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { multiline } from "../../core/text.js";
import { button, saveFile } from "../../ui/buttons.js";
import { badge, chips, muted, pageHeader, timestamp } from "../../ui/layout.js";
import { slicedTable } from "../../ui/list.js";
import { boundary, emptyState, view } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { tabs } from "../../ui/tabs.js";
import { fixText, STATUSES, worstFirst } from "./health.js";

const MAX_ENTRIES = 500;
const LEVEL_TONES = { error: "bad", warn: "warn" };

/** @param {import("../../core/router.js").Context} context */
export function diagnosticsPage({ signal }) {
  return [
    pageHeader({
      title: "Diagnostics",
      summary: "What is wrong, how to fix it, and what happened recently",
      actions: button("Download debug bundle", downloadBundle, { icon: "download" }),
    }),
    tabs(signal, [
      { label: "Checks", render: checks },
      { label: "Events", render: events },
      { label: "Slow requests", render: slowRequests },
    ]),
  ];
}

async function downloadBundle() {
  const time = new Date().toISOString().slice(0, 19).replace(/[-:]/g, "");
  saveFile(`martlet-debug-${time}Z.tar.gz`, await api.blob("/debug-bundle"));
}

// The checks gather a report from every node, so they run on request and not on a timer.
function checks(signal) {
  const resource = new Resource({ signal, load: (signal) => api.get("/diagnostics", {}, signal) });
  return view(resource, ({ checks }) => {
    const passed = checks.filter((check) => check.status === "ok").length;
    return [
      h("div.section-header",
        muted(`${passed} of ${plural(checks.length, "check")} passed`),
        button("Run again", resource.reload, { icon: "refresh" })),
      h("ul.card.checks", worstFirst(checks).map((check) =>
        h("li",
          badge(STATUSES[check.status].tone, STATUSES[check.status].title),
          h("strong", check.name),
          h("div",
            h("p.prose", multiline(check.finding)),
            fixText(check.fix))))),
    ];
  });
}

function recentEntries(route, signal, options) {
  const load = (signal) => api.get(route, { limit: MAX_ENTRIES }, signal);
  const resource = new Resource({ signal, load });
  return boundary(resource, () => [
    h("div.section-header",
      muted("From all nodes, newest first"),
      button("Refresh", resource.reload, { icon: "refresh" })),
    slicedTable({ resource, signal, items: (data) => data.items, ...options }),
  ]);
}

function events(signal) {
  const fields = (event) => Object.entries(event.fields).map(([name, value]) => `${name}=${value}`);
  return recentEntries("/events", signal, {
    label: "Events",
    columns: [
      column("Time", (event) => timestamp(event.time_ms)),
      column("Node", (event) => event.node),
      column("Level", ({ level }) => badge(LEVEL_TONES[level] ?? "neutral", sentence(level))),
      column("Event", (event) => [event.message, " ", chips(fields(event), "")], "wide"),
    ],
    empty: () => emptyState("No recent events"),
  });
}

function slowRequests(signal) {
  return recentEntries("/slow-requests", signal, {
    label: "Slow requests",
    columns: [
      column("Time", (request) => timestamp(request.time_ms)),
      column("Node", (request) => request.node),
      column("Request", (request) => [request.method, h("span.subtext", request.protocol)]),
      column("Resource", (request) => request.resource),
      column("User", ({ user, tenant }) => [user ?? "anonymous", h("span.subtext", tenant)]),
      numberColumn("Duration", (request) => duration(request.duration_ms)),
      // NONE is Kafka's code for no error.
      column("Status", ({ status }) => (status === "NONE" ? "OK" : status)),
      column("Trace", (request) => request.trace_id && h("code", request.trace_id)),
    ],
    empty: () => emptyState("No slow requests", undefined, "check"),
  });
}
