import { api } from "../../core/api.js";
import { h } from "../../core/dom.js";
import { count } from "../../core/format.js";
import { href, path } from "../../core/url.js";
import { badge, link, muted, pageHeader } from "../../ui/layout.js";
import { pagedList } from "../../ui/list.js";
import { emptyState } from "../../ui/states.js";
import { column, numberColumn } from "../../ui/table.js";
import { topicLink } from "../topics/links.js";

const MAX_LISTED_TOPICS = 3;
// The other states are steps of a rebalance.
const STATE_TONES = { Stable: "ok", Empty: "neutral", Dead: "neutral" };

/** @type {(state: string) => HTMLElement} */
export const stateBadge = (state) => badge(STATE_TONES[state] ?? "warn", state);

/** @param {import("../../core/router.js").Context} context */
export function groupsPage({ signal }) {
  return [pageHeader({ title: "Consumer groups" }), groupList(signal)];
}

/**
 * @param {AbortSignal} signal
 * @param {string} [topic] Lists only the groups that consume this topic.
 * @returns {HTMLElement}
 */
export function groupList(signal, topic) {
  return pagedList({
    signal,
    label: "Groups",
    load: (query, signal) => api.get("/groups", { ...query, topic }, signal),
    columns: [
      column("Name", ({ name }) => link(href(path`/groups/${name}`), name)),
      column("State", (group) => stateBadge(group.state)),
      column("Topics", topicLinks),
      numberColumn("Members", (group) => count(group.members)),
      numberColumn("Total lag", (group) => count(group.lag)),
    ],
    empty: () => emptyState("No consumer groups",
      "A group appears when a consumer joins it or commits an offset.", "fork"),
  }).element;
}

/** @type {(group: {topics?: string[]}) => HTMLElement | undefined} */
export function topicLinks({ topics = [] }) {
  if (!topics.length) return undefined;
  const hidden = topics.length - MAX_LISTED_TOPICS;
  return h("span.chips.spaced",
    topics.slice(0, MAX_LISTED_TOPICS).map((name) => topicLink(name)),
    hidden > 0 && muted(`and ${count(hidden)} more`));
}
