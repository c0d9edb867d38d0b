import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { approximate, byteRate, percent } from "../../core/format.js";
import { Chart, MAX_GAP_MS } from "../../ui/chart.js";
import { bind } from "../../ui/states.js";

const WINDOW_MS = 10 * 60_000;
const MAX_NODE_SERIES = 6;

/**
 * Returns a `load` for GET /traffic that adds the `samples` of the last minutes to each response.
 * They come from the nodes' history at first, and again after a pause such as a hidden tab's.
 * @param {number} limit
 * @returns {(signal: AbortSignal) => Promise<object>}
 */
export function trafficLoader(limit) {
  let samples = [];
  let loadedAt = 0;
  return async (signal) => {
    const span = Date.now() - loadedAt > MAX_GAP_MS / 2 ? WINDOW_MS : undefined;
    const traffic = await api.get("/traffic", { limit, history_ms: span }, signal);
    const { time_ms: time, total, nodes, tenants, history } = traffic;
    if (history) samples = history.samples.map((old) => ({ ...old, lacks: history.missing_nodes }));
    // Also drops samples from the future, after the node's clock has stepped back.
    samples = samples.filter(({ time_ms: then }) => then > time - WINDOW_MS && then < time);
    // Only a tenant's admin gets a chart of this, and it has one tenant.
    const throttled = tenants[0]?.throttled ?? 0;
    samples.push({ time_ms: time, total: { ...total, throttled }, nodes });
    loadedAt = Date.now();
    return { ...traffic, samples };
  };
}

function cpuSeries(samples) {
  const names = new Set(samples.flatMap(({ nodes = [] }) => nodes.map((node) => node.name)));
  if (names.size > MAX_NODE_SERIES) {
    const usage = ({ nodes = [] }) => nodes.map((node) => node.cpu ?? 0);
    return [{ name: "Busiest node", value: (sample) => Math.max(0, ...usage(sample)) }];
  }
  return [...names].sort().map((name) =>
    ({ name, value: ({ nodes }) => nodes?.find((node) => node.name === name)?.cpu }));
}

/**
 * Charts of a resource that polls with `trafficLoader`.
 * @param {import("../../core/resource.js").Resource<any>} traffic
 * @param {object} session
 * @returns {HTMLElement}
 */
export function trafficCharts(traffic, session) {
  const rates = { format: approximate, minimumTop: 10 };
  const bytes = { format: byteRate, minimumTop: 1024, base: 1024 };
  const cores = { format: percent, minimumTop: 0.1 };
  const charts = new Map([
    [new Chart({ title: "Requests per second", ...rates }), () => [
      { name: "Total", value: ({ total }) => total.requests },
    ]],
    [new Chart({ title: "Throughput", ...bytes }), () => [
      { name: "In", value: ({ total }) => total.bytes_in },
      { name: "Out", value: ({ total }) => total.bytes_out },
    ]],
    session.cluster_admin
      ? [new Chart({ title: "CPU, in percent of a core", ...cores }), cpuSeries]
      : [new Chart({ title: "Throttled requests per second", ...rates }), () => [
        { name: "Total", value: ({ total }) => total.throttled },
      ]],
  ]);
  traffic.subscribe(() => {
    if (!traffic.data) return;
    const { samples } = traffic.data;
    for (const [chart, series] of charts) chart.update(samples, series(samples));
  });
  return h("div.stack",
    h("div.charts", Array.from(charts.keys(), (chart) => chart.element)),
    bind(traffic, ({ samples: [{ lacks = [] }] }) => lacks.length > 0 &&
      h("p.hint", `Part of this history leaves out ${lacks.join(", ")}.`)));
}
