import { api } from "../../core/api.js";

/** @type {(node: {id: string, name: string}) => string} A node has no name until it has started. */
export const nodeName = (node) => node.name || node.id;

/** @type {(nodes: object[], ids: string[]) => string[]} */
export function nodeNames(nodes, ids) {
  return ids.map((id) => nodes.find((node) => node.id === id)?.name || id);
}

/** @type {(nodes: object[]) => object[]} With n2 before n10. */
export const sortedByName = (nodes) =>
  nodes.toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }));

/**
 * The cluster's nodes, for a page that can do without their names.
 * @param {object} session
 * @param {AbortSignal} signal
 * @returns {Promise<object[]>} None if the user may not see them, or the request fails.
 */
export async function visibleNodes(session, signal) {
  const cluster = session.cluster_admin && await api.get("/cluster", {}, signal).catch(() => {});
  return cluster ? cluster.nodes : [];
}
