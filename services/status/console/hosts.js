// Hosts with several drives: their state, and what to do about a drive that is offline.
import { h } from "./dom.js";
import { count, sentence } from "./format.js";
import { badge } from "./widgets.js";
/** @import { ClusterNode } from "./nodes.js" */

/**
 * @typedef {{directory: string, node: string, reason: string}} OfflineDrive `node` is empty if it is not known.
 * @typedef {object} Host
 * @property {string} name
 * @property {string[]} nodes
 * @property {{yes: boolean, why: string}} may_be_stopped
 * @property {OfflineDrive[]} offline_drives
 * @typedef {Host & {drives: ClusterNode[]}} HostWithDrives
 * @typedef {{drives: number, hosts: number}} Margin
 */

/** @param {Host[]} hosts @param {ClusterNode[]} nodes @returns {HostWithDrives[]} */
export const withDrives = (hosts, nodes) =>
  hosts.map((host) => ({
    ...host,
    drives: nodes
      .filter((node) => host.nodes.includes(node.id))
      .map((node) => ({ ...node, drive: node.drive || offlineDrive(host, node)?.directory }))
      .sort((a, b) => a.id.localeCompare(b.id, "en", { numeric: true })),
  }));

/** @param {Host[]} hosts @param {ClusterNode[]} nodes */
export const withoutHost = (hosts, nodes) =>
  nodes.filter((node) => !hosts.some((host) => host.nodes.includes(node.id)));

/** @param {Host} host @param {ClusterNode} node */
const offlineDrive = (host, node) => host.offline_drives.find((drive) => drive.node === node.id);

/** @param {HostWithDrives} host */
export const isDown = (host) => host.drives.every((drive) => !drive.up);

/** @param {HostWithDrives} host */
export function hostBadge(host) {
  if (isDown(host)) return badge("down", "bad");
  const ready = host.drives.filter((drive) => drive.up && drive.ready).length;
  const total = host.drives.length + host.offline_drives.filter((drive) => !host.nodes.includes(drive.node)).length;
  return badge(`${ready} of ${count(total, "drive")} ready`, ready === total ? "good" : "warn");
}

/** @param {Margin | null | undefined} margin */
export function marginText(margin) {
  if (!margin || margin.drives < 0) return "";
  if (margin.drives === 0) return "No further drive may fail.";
  const hosts = margin.hosts > 0 ? ` or any ${count(margin.hosts, "host")}` : "";
  return `Any ${count(margin.drives, "drive")}${hosts} may still fail.`;
}

/** @param {string} text */
const command = (text) => h("code", "name", text);

/** @param {string} word */
const shellWord = (word) => (/^[\w./:@+-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`);

/** A node that runs is catching up or waiting for the others, and its drive must not be erased. */
function offlineNotice(/** @type {HostWithDrives} */ host, /** @type {OfflineDrive} */ { directory, node, reason }) {
  const isStarting = host.drives.some((drive) => drive.drive === directory && drive.up);
  const steps = [
    ["If it is only not mounted, mount it. Its node then starts automatically."],
    [
      `If it has failed, mount an empty drive at ${directory} and run `,
      command(`touch ${shellWord(`${directory}/new-disk`)}`),
      ". Its data is rebuilt from the other drives.",
    ],
    node && ["To continue without it, run ", command(`sandstore cluster remove ${node}`), "."],
  ];
  return h(
    "div",
    "notice remedy",
    h("p", "name", h("strong", "", `${directory} is offline: `), sentence(reason.split(". Mount it")[0])),
    isStarting
      ? h("p", "", "Wait, and do not erase it. If other drives or hosts are down, start them.")
      : h("ul", "", steps.map((step) => step && h("li", "", step))),
  );
}

/** What is wrong with the host and what to do, or else whether it may be stopped. @param {HostWithDrives} host */
export function hostAdvice(host) {
  if (isDown(host)) {
    return h(
      "div",
      "notice remedy",
      h("p", "", h("strong", "", "No drive of this host responds. "), "Start the host, or check its network."),
      h("p", "", "If it is permanently lost, run ", command(`sandstore cluster remove ${host.name}`), "."),
    );
  }
  const { yes, why } = host.may_be_stopped;
  return [
    h("p", "soft name remedy", yes ? "The whole host is safe to stop." : `The whole host is not safe to stop: ${why}.`),
    host.offline_drives.map((drive) => offlineNotice(host, drive)),
  ];
}

/**
 * One failure is one item: a host that is down stands for its nodes, and an offline drive for its node.
 * @template {{kind: string, node?: string, message: string, actions: unknown[]}} Problem
 * @param {Problem[]} problems @param {HostWithDrives[]} hosts
 */
export function foldProblems(problems, hosts) {
  return problems.flatMap((problem) => {
    const host = problem.kind === "node_down" && hosts.find(({ nodes }) => nodes.includes(problem.node ?? ""));
    if (!host) return [problem];
    if (host.offline_drives.some((drive) => drive.node === problem.node)) return [];
    if (!isDown(host) || host.nodes.length === 1) return [problem];
    const message = `Host ${host.name} is down, with ${count(host.nodes.length, "drive")}`;
    const advice = "Start it, or check its network. The Nodes page says what to do if it is permanently lost.";
    return problem.node === host.nodes[0] ? [{ ...problem, message, advice, actions: [] }] : [];
  });
}
