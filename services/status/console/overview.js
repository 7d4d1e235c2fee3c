// The overview: health, capacity and replication, and for each problem the action that fixes it.
import { call, get, may, session } from "./api.js";
import { h } from "./dom.js";
import { feedBadge } from "./feeds.js";
import { count, duration, number, sentence, size, time } from "./format.js";
import { confirmed } from "./forms.js";
import { foldProblems, hostBadge, isDown, marginText, withDrives, withoutHost } from "./hosts.js";
import { diskUsage, stateBadge } from "./nodes.js";
import { href, refresh } from "./router.js";
import { actions, badge, button, card, heading, link, named, polled, progress, table, toast } from "./widgets.js";
/** @import { Child } from "./dom.js" */
/** @import { Feed } from "./feeds.js" */
/** @import { Host, HostWithDrives, Margin } from "./hosts.js" */
/** @import { ClusterNode } from "./nodes.js" */
/** @import { Tone } from "./widgets.js" */

/**
 * @typedef {{label: string, method: string, path: string, permission: string, confirm: boolean}} Fix
 * @typedef {{kind: string, node?: string, severity: "critical" | "warning" | "info", message: string, advice: string,
 *   actions: Fix[]}} Problem
 * @typedef {object} Overview
 * @property {"healthy" | "degraded" | "read-only" | "unavailable"} status
 * @property {string | null} leader
 * @property {number} nodes
 * @property {number} nodes_up
 * @property {{usable_total_bytes: number, usable_free_bytes: number, data_bytes: number}} capacity
 * @property {{intact: boolean, chunks: number, under_replicated_chunks: number, unreadable_chunks: number,
 *   under_replicated_ranges: number, unavailable_ranges: number}} replication
 * @property {Problem[]} problems
 * @property {Host[]} hosts
 * @property {Margin | null} may_fail
 * @property {Feed[]} [feeds]
 * @property {number} [last_backup_at_ms]
 * @property {boolean} backup_has_losses
 */

const NODE_ROWS_MAX = 10;
const BACKUP_OLD_MS = 36 * 3_600_000; // As for the alert SandstoreBackupOld.

/** @type {Record<Overview["status"] | Problem["severity"], Tone>} */
const TONES = {
  healthy: "good",
  degraded: "warn",
  "read-only": "bad",
  unavailable: "bad",
  critical: "bad",
  warning: "warn",
  info: "",
};

/** @param {Problem} problem @param {Fix} fix */
async function apply(problem, fix) {
  const send = () => call(fix.method, fix.path);
  if (!(await (fix.confirm ? confirmed(`${fix.label}?`, sentence(problem.advice), fix.label, send) : send()))) return;
  toast(`${fix.label}: accepted.`);
  await refresh();
}

/** @param {Problem} problem */
const problemItem = (problem) =>
  h(
    "li",
    "",
    badge(problem.severity, TONES[problem.severity]),
    h("div", "", h("p", "name", sentence(problem.message)), h("p", "soft", sentence(problem.advice))),
    actions(
      problem.actions.filter((fix) => may(fix.permission)).map((fix) => button(fix.label, () => apply(problem, fix))),
    ),
  );

/** @param {string} title @param {string} figure @param {Child[]} details */
const tile = (title, figure, ...details) =>
  h("section", "card tile", h("h2", "", title), h("p", "figure", figure), details);

/** @param {Overview} overview */
function replicationTile({ replication: state, nodes, nodes_up: nodesUp, problems }) {
  const findings = [
    state.unreadable_chunks && `${count(state.unreadable_chunks, "chunk")} unreadable`,
    state.unavailable_ranges && `${count(state.unavailable_ranges, "range")} unavailable`,
    state.under_replicated_chunks && `${count(state.under_replicated_chunks, "chunk")} under-replicated`,
    state.under_replicated_ranges && `${count(state.under_replicated_ranges, "range")} under-replicated`,
  ].filter(Boolean);
  if (findings.length > 0) return tile("Replication", "Incomplete", h("p", "soft", findings.join(", ")));
  // Until the repair delay has passed, the cluster still counts the replicas of a node that is down.
  if (nodesUp < nodes) {
    const text = `Any replicas on the ${count(nodes - nodesUp, "unreachable node")} are unavailable`;
    return tile("Replication", "Reduced", h("p", "soft", text));
  }
  if (problems.some((problem) => problem.actions.some((fix) => fix.path === "/cluster/shrink"))) {
    return tile("Replication", "Incomplete", h("p", "soft", "Too few nodes remain"));
  }
  return tile(
    "Replication",
    state.intact ? "Complete" : "Not confirmed",
    h("p", "soft", state.intact ? "Nothing is under-replicated" : "Not all replicas could be checked"),
    h("p", "soft", `${count(state.chunks, "chunk")} stored`),
  );
}

/** @param {Overview} overview */
function backupTile({ last_backup_at_ms: atMs, backup_has_losses: hasLosses, nodes, nodes_up: nodesUp, leader }) {
  const title = "Last good backup";
  if (hasLosses) return tile(title, "None", h("p", "problem", "Verification found losses. Create a new backup."));
  if (!atMs && !leader && nodesUp < nodes)
    return tile(title, "Unknown", h("p", "soft", "No reachable node knows of one"));
  if (!atMs) return tile(title, "None", h("p", "soft", "Run ", h("code", "", "sandstore backup create")));
  const ageMs = Date.now() - atMs;
  return tile(
    title,
    ageMs < 120_000 ? "Just now" : `${duration(ageMs)} ago`,
    h("p", "soft", `Began ${time(atMs)}`),
    ageMs > BACKUP_OLD_MS && badge("overdue", "warn"),
  );
}

/** @param {Feed[]} feeds */
const feedsCard = (feeds) =>
  card(
    "Site replication and webhooks",
    null,
    table(
      "Site replication and webhooks",
      feeds,
      [
        { title: "Name", cell: (feed) => feed.name },
        { title: "Kind", cell: (feed) => feed.kind, style: "wide-only" },
        { title: "State", cell: feedBadge },
        { title: "Lag", cell: (feed) => duration(feed.lag_ms) },
        { title: "Backlog", cell: (feed) => number(feed.backlog) },
        { title: "Set aside", cell: (feed) => number(feed.set_aside), style: "wide-only" },
      ],
      null,
    ),
  );

/** The space of the host's drives for data, as far as they respond. @param {HostWithDrives} host */
function hostUsage({ name, drives }) {
  const counted = drives.filter((drive) => !drive.metadata_drive);
  const sum = (/** @type {"disk_total_bytes" | "disk_free_bytes"} */ field) =>
    counted.reduce((bytes, drive) => bytes + drive[field], 0);
  return diskUsage({ id: name, disk_total_bytes: sum("disk_total_bytes"), disk_free_bytes: sum("disk_free_bytes") });
}

/** @param {HostWithDrives[]} hosts */
const hostsCard = (hosts) =>
  card(
    "Hosts",
    link(href("nodes"), "Manage drives"),
    table(
      "Hosts",
      hosts,
      [
        { title: "Host", cell: (host) => named("nodes", host.name) },
        { title: "State", cell: hostBadge },
        {
          title: "Safe to stop",
          cell: (host) => !isDown(host) && (host.may_be_stopped.yes ? "yes" : "no"),
          style: "wide-only",
        },
        { title: "Disks", cell: hostUsage },
      ],
      null,
    ),
  );

/** @param {ClusterNode[]} nodes */
const nodesCard = (nodes) =>
  card(
    "Nodes",
    link(href("nodes"), "Manage nodes"),
    table(
      "Nodes",
      nodes.slice(0, NODE_ROWS_MAX),
      [
        { title: "Node", cell: (node) => named("nodes", node.id) },
        { title: "State", cell: stateBadge },
        { title: "Raft role", cell: (node) => node.up && node.role, style: "wide-only" },
        { title: "Disk", cell: diskUsage },
      ],
      null,
    ),
  );

/** @param {[Overview, ClusterNode[]]} data */
function render([overview, nodes]) {
  const { capacity } = overview;
  const hosts = withDrives(overview.hosts, nodes);
  const others = withoutHost(hosts, nodes);
  const problems = foldProblems(overview.problems, hosts);
  const { usable_total_bytes: total, usable_free_bytes: free } = capacity;
  const rate = nodes.reduce((sum, node) => sum + (node.figures?.requests_per_second ?? 0), 0);
  return [
    h(
      "section",
      `card health ${TONES[overview.status]}`,
      h(
        "div",
        "",
        h("h2", "", `The cluster is ${overview.status}`),
        h(
          "p",
          "soft",
          `${overview.nodes_up} of ${count(overview.nodes, "node")} up. `,
          overview.leader ? `${overview.leader} is the leader.` : "There is no leader.",
          hosts.length > 0 && ` ${marginText(overview.may_fail)}`,
        ),
      ),
    ),
    problems.length > 0 && card("Needs attention", null, h("ul", "problems", problems.map(problemItem))),
    h(
      "div",
      "tiles",
      tile(
        "Capacity",
        `${size(free)} free`,
        progress("Disk space in use", total - free, total),
        h("p", "soft", `${size(total - free)} of ${size(total)} used, after replication`),
      ),
      replicationTile(overview),
      tile(
        "Data",
        size(capacity.data_bytes),
        h("p", "soft", "On disk, with replicas"),
        h("p", "soft", `${number(rate)} requests/s`),
      ),
      backupTile(overview),
    ),
    overview.feeds !== undefined && feedsCard(overview.feeds),
    hosts.length > 0 && hostsCard(hosts),
    others.length > 0 && nodesCard(others),
  ];
}

/** @type {import("./router.js").Page} */
export async function overviewPage({ signal }) {
  const load = () => Promise.all([get("/cluster/overview", signal), get("/cluster/nodes", signal)]);
  return [
    heading("Overview"),
    session.me?.authentication !== "required" &&
      h("p", "notice", "Authentication is not required: anyone who can connect to this node has full access."),
    await polled(signal, load, render),
  ];
}
