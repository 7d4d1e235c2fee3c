// The mounts of the file system, with their locks and delegations, and their eviction.
import { call, get, may } from "./api.js";
import { h } from "./dom.js";
import { count, duration } from "./format.js";
import { confirmed, dialog } from "./forms.js";
import { printable, withQuery } from "./names.js";
import { PAGE_ROWS, pager } from "./paging.js";
import { refresh } from "./router.js";
import { badge, blank, button, heading, named, table, toast } from "./widgets.js";

/**
 * @typedef {{inode: number, path: string | null, kind?: string, type?: string, waiting?: boolean, pid?: number}} Held
 * @typedef {object} Mount
 * @property {string} id
 * @property {string} host Empty for `sandstore lock` and mounts of earlier releases, which cannot be evicted.
 * @property {string} mount_point
 * @property {string} directory
 * @property {string} version
 * @property {number} pid
 * @property {boolean} read_only
 * @property {number} silent_ms
 * @property {number} lock_count
 * @property {Held[]} locks At most 1000.
 * @property {Held[]} delegations
 */

const SILENT_MS = 20_000; // A mount renews its lease every 15 s.

/** @param {Mount} mount */
const nameOf = ({ id, host, mount_point: point }) => (host ? printable(`${host}:${point}`) : `Client ${id}`);

/** @param {Mount} mount */
const detailsOf = ({ host, directory, read_only: isReadOnly, pid, version }) =>
  host
    ? printable(`${directory}${isReadOnly ? " (read-only)" : ""} · PID ${pid} · ${version}`)
    : "sandstore lock, or a mount of an earlier release";

/** @param {Mount} mount */
const holdingsOf = (mount) => `${count(mount.lock_count, "lock")}, ${count(mount.delegations.length, "delegation")}`;

/** @param {Mount} mount */
const showHoldings = (mount) =>
  dialog({
    title: nameOf(mount),
    body: [
      h(
        "p",
        "",
        holdingsOf(mount),
        mount.locks.length < mount.lock_count && `. Only ${mount.locks.length} locks are shown.`,
      ),
      table(
        "Locks and delegations",
        [...mount.locks, ...mount.delegations],
        [
          { title: "Path", cell: ({ path, inode }) => h("span", "name", printable(path ?? `inode ${inode}`)) },
          {
            title: "Kind",
            cell: ({ kind, type, waiting, pid }) => [
              kind ? `${kind} ${type} ` : "delegation",
              waiting && badge("waiting", "warn"),
              h("small", "", pid ? `PID ${pid}` : ""),
            ],
          },
        ],
        null,
      ),
    ],
  });

/** @param {Mount} mount */
async function evict(mount) {
  const text =
    "It loses its locks, delegations and unlinked open files, and its writes to files that it had locked fail " +
    "with EIO. If it is running, it registers again; remove its access key to keep it out.";
  if (await confirmed(`Evict ${nameOf(mount)}?`, text, "Evict", () => call("DELETE", `/api/mounts/${mount.id}`)))
    toast(`Evicted ${nameOf(mount)}.`);
  await refresh();
}

/** @type {import("./router.js").Page} */
export async function mountsPage(route) {
  /** @type {Mount[]} */
  const mounts = [];
  let next = route.query.page;
  do {
    const page = await get(withQuery("/api/mounts", { after: next }), route.signal);
    mounts.push(...page.mounts);
    next = page.next;
  } while (next && mounts.length < PAGE_ROWS);
  return [
    heading("Mounts", [], button("Refresh", refresh)),
    h(
      "div",
      "card",
      table(
        "Mounts",
        mounts,
        [
          {
            title: "Mount",
            cell: (mount) => [
              named("mount", nameOf(mount)),
              h("small", "name", detailsOf(mount)),
              mount.silent_ms > SILENT_MS && badge(`silent for ${duration(mount.silent_ms)}`, "warn"),
            ],
          },
          { title: "Holds", cell: holdingsOf, style: "number wide-only" },
          {
            title: "Actions",
            style: "tools",
            cell: (mount) =>
              h(
                "div",
                "actions",
                mount.lock_count + mount.delegations.length > 0 &&
                  button("Locks", () => showHoldings(mount), { of: `of ${nameOf(mount)}` }),
                mount.host && may("cluster:EvictMount") && button("Evict", () => evict(mount), { of: nameOf(mount) }),
              ),
          },
        ],
        blank("No mounts", "Machines appear here while they run sandstore mount."),
      ),
      pager(route, next),
    ),
  ];
}
