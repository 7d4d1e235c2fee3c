// Nodes, by host: draining and removal, maintenance mode and rebalancing.
import { call, get, may } from "./api.js";
import { h } from "./dom.js";
import { count, duration, sentence, size } from "./format.js";
import { confirmed, dialog } from "./forms.js";
import { hostAdvice, hostBadge, withDrives, withoutHost } from "./hosts.js";
import { encode } from "./names.js";
import { pageOf } from "./paging.js";
import { refresh } from "./router.js";
import { actions, badge, button, card, heading, named, polled, progress, table, toast } from "./widgets.js";
/** @import { Host, HostWithDrives } from "./hosts.js" */

/**
 * @typedef {object} ClusterNode
 * @property {string} id
 * @property {string} address
 * @property {string} zone
 * @property {string} [drive]
 * @property {boolean} metadata_drive
 * @property {string} role
 * @property {boolean} up
 * @property {boolean} ready
 * @property {string} not_ready
 * @property {"active" | "draining" | "drained" | "outside"} state
 * @property {string} [waits_for]
 * @property {{counted?: boolean, chunks: number, ranges: number}} [remaining]
 * @property {number} disk_total_bytes
 * @property {number} disk_free_bytes
 * @property {MemoryUsage & {shares: (MemoryUsage & {use: string})[]} | null} [memory]
 * @property {{requests_per_second: number} | null} figures
 * @property {{yes: boolean, why: string}} may_be_stopped
 *
 * @typedef {{used_bytes: number, limit_bytes: number}} MemoryUsage
 * @typedef {{kind: string, moved_bytes?: number, left_bytes?: number, seconds_left?: number | null}} Job
 */

const DISK_NEARLY_FULL = 0.9;
const MEMORY_SHORT = 0.8;

/** For each draining node, the most work that was seen to remain. @type {Map<string, number>} */
const drainTotals = new Map();

/** @param {ClusterNode} node */
export function stateBadge(node) {
  if (node.state === "outside") return badge("not a member");
  return h(
    "span",
    "badges",
    !node.up && badge("down", "bad"),
    node.up && !node.ready && badge("not ready", "warn"),
    node.state === "active" ? node.up && node.ready && badge("up", "good") : badge(node.state, "warn"),
  );
}

/** @param {Pick<ClusterNode, "id" | "disk_total_bytes" | "disk_free_bytes">} node */
export function diskUsage({ id, disk_total_bytes: total, disk_free_bytes: free }) {
  const tone = total - free > DISK_NEARLY_FULL * total ? "bad" : "";
  return (
    total > 0 &&
    h(
      "div",
      "usage",
      progress(`Disk space in use on ${id}`, total - free, total, tone),
      h("small", "", `${size(free)} free`),
    )
  );
}

/** The node's memory, and the three shares of it that hold the most. @param {ClusterNode} node */
function memoryUsage({ id, memory, drive }) {
  if (!memory) return false;
  const { used_bytes: used, limit_bytes: limit } = memory;
  const largest = memory.shares.filter((share) => share.used_bytes > 0).sort((a, b) => b.used_bytes - a.used_bytes);
  const amount = (/** @type {MemoryUsage} */ usage) => `${size(usage.used_bytes)} of ${size(usage.limit_bytes)}`;
  const bar = progress(`Memory in use on ${id}`, used, limit, used > MEMORY_SHORT * limit ? "bad" : "");
  const shares = largest.slice(0, 3).map((share) => `${share.use.replace("_", " ")} ${amount(share)}`);
  return [h("div", "usage", bar, h("small", "", amount(memory))), !drive && h("small", "", shares.join(" · "))];
}

/** @param {ClusterNode} node */
function details(node) {
  if (node.state !== "draining") {
    drainTotals.delete(node.id);
    if (node.state === "drained") return h("small", "", "Holds no data that is needed. It can be removed.");
    // People stop hosts, so the verdict of the drive's host is the one to show.
    if (node.drive) return node.up && node.not_ready && h("small", "", node.not_ready);
    return (
      node.up &&
      h(
        "small",
        "",
        node.not_ready || (node.may_be_stopped.yes ? "Safe to stop" : `Not safe to stop: ${node.may_be_stopped.why}`),
      )
    );
  }
  if (node.remaining?.counted === false) return h("small", "", sentence(node.waits_for ?? ""));
  const { chunks = 0, ranges = 0 } = node.remaining ?? {};
  const total = Math.max(drainTotals.get(node.id) ?? 0, chunks + ranges);
  drainTotals.set(node.id, total);
  return h(
    "div",
    "",
    progress(`Drain of ${node.id}`, total ? total - chunks - ranges : undefined, total),
    h("small", "", `${count(chunks, "chunk")} and ${count(ranges, "range")} left. `, sentence(node.waits_for ?? "")),
  );
}

/** @param {string} message @param {Promise<unknown>} change Resolves to false if the user cancelled it. */
async function report(message, change) {
  if (!(await change)) return;
  toast(message);
  await refresh();
}

/** @param {ClusterNode} node */
function nodeActions({ id, state }) {
  const url = `/cluster/nodes/${encode(id)}`;
  /** @param {"drain_warnings" | "removal_warnings"} field @returns {Promise<string[]>} */
  const warnings = async (field) =>
    (await get(url))[field].map((/** @type {string} */ text) => `Warning: ${sentence(text)}`);
  const drain = async () =>
    report(
      `Draining ${id}.`,
      dialog({
        title: `Drain ${id}?`,
        body: [
          h("p", "", "Its data moves to the other nodes, and it receives no new data. You can undo this at any time."),
          (await warnings("drain_warnings")).map((text) => h("p", "name", text)),
        ],
        submit: "Drain",
        action: () => call("POST", `${url}/drain`),
      }),
    );
  const undo = () => report(`${id} accepts data again.`, call("DELETE", `${url}/drain`));
  const remove = async () =>
    report(
      `Removed ${id}.`,
      confirmed(
        `Remove ${id}?`,
        [
          "The node leaves the cluster. To use it again, you must empty it and add it as a new node.",
          ...(await warnings("removal_warnings")),
        ].join(" "),
        "Remove",
        () => call("DELETE", url),
      ),
    );
  return actions(
    state !== "outside" &&
      may("cluster:DrainNode") &&
      (state === "active" ? button("Drain", drain, { of: id }) : button("Undo drain", undo, { of: `of ${id}` })),
    state === "drained" && may("cluster:RemoveNode") && button("Remove", remove, { of: id }),
  );
}

/** @param {boolean} isOn */
function maintenanceCard(isOn) {
  const toggle = () =>
    report(
      `Maintenance mode is ${isOn ? "off" : "on"}.`,
      call("POST", `/cluster/maintenance/${isOn ? "disable" : "enable"}`),
    );
  return card(
    "Maintenance mode",
    [
      badge(isOn ? "on" : "off", isOn ? "warn" : ""),
      may("cluster:Rebalance") && button(isOn ? "Turn off" : "Turn on", toggle, { of: "maintenance mode" }),
    ],
    h(
      "p",
      "soft",
      "While it is on, the data of nodes that are down is not re-replicated. Use it for planned restarts.",
    ),
  );
}

/** @param {Job | undefined} job */
function rebalanceCard(job) {
  const start = () => report("Rebalancing has started.", call("POST", "/cluster/rebalance"));
  const cancel = () => report("Rebalancing was cancelled.", call("POST", "/cluster/rebalance/cancel"));
  const { moved_bytes: moved = 0, left_bytes: left, seconds_left: seconds } = job ?? {};
  return card(
    "Rebalancing",
    [
      badge(job ? "running" : "idle", job ? "good" : ""),
      may("cluster:Rebalance") && button(job ? "Cancel" : "Start", job ? cancel : start, { of: "rebalancing" }),
    ],
    job
      ? [
          progress("Rebalancing", left === undefined ? undefined : moved, moved + (left ?? 0)),
          h(
            "p",
            "soft",
            left === undefined
              ? "Planning which chunks to move."
              : `${size(moved)} moved, ${size(left)} left${seconds ? `, about ${duration(1000 * seconds)}` : ""}.`,
          ),
        ]
      : h("p", "soft", "Moves chunks until every node holds its share. Use it after adding a node or a disk."),
  );
}

/**
 * The overview learns of a started or cancelled job late. The list of jobs is current, but needs a leader.
 * @param {AbortSignal} signal @returns {Promise<{jobs: Job[], maintenance: boolean, hosts: Host[]}>}
 */
async function loadJobs(signal) {
  const overview = await get("/cluster/overview", signal);
  if (overview.status === "unavailable") return overview;
  /** @type {Job[]} */
  const jobs = await get("/cluster/jobs", signal);
  return { jobs, maintenance: jobs.some((job) => job.kind === "maintenance"), hosts: overview.hosts };
}

/** @param {string} label @param {string} title @param {ClusterNode[]} nodes */
const nodeTable = (label, title, nodes) =>
  table(
    label,
    nodes,
    [
      { title, cell: nodeName },
      { title: "State", cell: (node) => [stateBadge(node), details(node)] },
      { title: "Disk", cell: diskUsage, style: "wide-only" },
      { title: "Memory", cell: memoryUsage, style: "wide-only" },
      { title: "Actions", cell: nodeActions, style: "tools" },
    ],
    null,
  );

/** @param {ClusterNode} node */
function nodeName({ id, drive, metadata_drive: isForMetadata, up, role, zone, address }) {
  // The role "host" is a node without a vote, which beside real hosts would mislead.
  const standing = up && (drive && role === "host" ? "no vote" : role);
  const facts = [drive && id, isForMetadata && "metadata", standing, zone, address];
  return [named("nodes", drive || id), h("small", "", facts.filter(Boolean).join(" · "))];
}

/** @param {HostWithDrives} host */
const hostCard = (host) =>
  card(
    `Host ${host.name}`,
    hostBadge(host),
    hostAdvice(host),
    h("div", "drives", nodeTable(`Drives of ${host.name}`, "Drive", host.drives)),
  );

/** @type {import("./router.js").Page} */
export async function nodesPage(route) {
  /** @returns {Promise<[ClusterNode[], {jobs: Job[], maintenance: boolean, hosts: Host[]}]>} */
  const load = () => Promise.all([get("/cluster/nodes", route.signal), loadJobs(route.signal)]);
  return [
    heading("Nodes"),
    await polled(route.signal, load, ([nodes, { jobs, maintenance, hosts }]) => {
      const { rows, pages } = pageOf(route, withoutHost(hosts, nodes));
      return [
        withDrives(hosts, nodes).map(hostCard),
        rows.length > 0 && h("div", "card", nodeTable("Nodes", "Node", rows), pages),
        h("div", "tiles", maintenanceCard(maintenance), rebalanceCard(jobs.find((job) => job.kind === "rebalance"))),
      ];
    }),
  ];
}
