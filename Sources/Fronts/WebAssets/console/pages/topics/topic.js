import { api } from "../../core/api.js";
import { count, duration, MISSING, size } from "../../core/format.js";
import { Resource } from "../../core/resource.js";
import { navigate } from "../../core/router.js";
import { href, path } from "../../core/url.js";
import { deleteButton } from "../../ui/buttons.js";
import { planDialog } from "../../ui/dialog.js";
import { pageHeader, stats } from "../../ui/layout.js";
import { bind, boundary } from "../../ui/states.js";
import { tabs } from "../../ui/tabs.js";
import { selectedTenant } from "../access/tenant-filter.js";
import { groupList } from "../groups/groups.js";
import { recordBrowser } from "./records.js";
import { partitionsTab } from "./partitions.js";
import { settingsTab } from "./settings.js";

const REFRESH_MS = 5000;

/** @param {import("../../core/router.js").Context} context */
export function topicPage({ params: { name }, session, signal }) {
  const tenant = selectedTenant(session);
  const route = path`/topics/${name}`;
  const listLink = href("/topics", { tenant });
  const load = (signal) => api.get(route, { tenant }, signal);
  const topic = new Resource({ signal, load, every: REFRESH_MS });
  const update = (changes) => api.patch(route, changes, { tenant }).then(topic.refresh);
  const preview = (changes) => api.patch(route, { ...changes, dry_run: true }, { tenant });
  const remove = () => planDialog({
    title: "Delete topic",
    name,
    request: (consent) => api.delete(route, { tenant, ...consent }),
    done() {
      navigate(listLink);
      return `Deleted topic ${name}`;
    },
  });

  return [
    pageHeader({
      title: name,
      parents: [["Topics", listLink]],
      summary: tenant && `Its records can be read only with a login in the tenant ${tenant}.`,
      actions: bind(topic, ({ internal }) => !internal && deleteButton("Delete topic", remove)),
    }),
    boundary(topic, () => [
      bind(topic, summary),
      tabs(signal, [
        !tenant && { label: "Records", render: (signal) => recordBrowser(topic, signal) },
        !tenant && { label: "Consumers", render: (signal) => groupList(signal, name) },
        { label: "Partitions", render: (signal) => partitionsTab(topic, update, session, signal) },
        { label: "Settings", render: (signal) => settingsTab(topic, update, preview, signal) },
      ], ["tenant"]),
    ]),
  ];
}

function summary({ partitions, settings = [] }) {
  const setting = (name) => settings.find((each) => each.name === name)?.value;
  const total = (format, amount) => {
    // The sum is NaN if a partition's amount is unknown.
    const sum = partitions.reduce((sum, partition) => sum + amount(partition), 0);
    return Number.isNaN(sum) ? MISSING : format(sum);
  };
  const offline = partitions.filter((partition) => partition.leader === undefined).length;
  const policy = setting("cleanup.policy");
  const retention = Number(setting("retention.ms"));
  const expires = policy?.includes("delete") && retention >= 0;
  return stats(
    ["Records", total(count, ({ start, end }) => end - start)],
    ["Size", total(size, (partition) => partition.bytes)],
    ["All replicas", total(size, (partition) => partition.disk_bytes)],
    ["Partitions", count(partitions.length)],
    offline > 0 && ["Offline", count(offline), "bad"],
    ["Replicas", count(partitions[0]?.replicas.length)],
    policy !== undefined && ["Cleanup", policy || "none"],
    policy !== undefined && ["Retention time", expires ? duration(retention) : "Unlimited"]);
}
