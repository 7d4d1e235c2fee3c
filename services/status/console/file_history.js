// A folder's snapshots and trash, and restoring from them.
import { call, callJson, get, hasStatus } from "./api.js";
import { h } from "./dom.js";
import { time } from "./format.js";
import { confirmed, dialog, field, input } from "./forms.js";
import { bytesOf, decode, shown, withQuery } from "./names.js";
import { PAGE_ROWS, pager } from "./paging.js";
import { href, refresh } from "./router.js";
import { blank, button, iconButton, named, table, toast } from "./widgets.js";
/** @import { FileEntry } from "./files.js" */
/** @import { Bytes, Query } from "./names.js" */
/** @import { Route } from "./router.js" */

/** @param {Query} query */
async function restoreAndReport(query) {
  const { encoded_path: path } = await callJson("POST", withQuery("/api/files/restore", query));
  toast(`Restored "${shown(decode(path))}".`);
}

/** Puts an entry of the trash or of a snapshot back in its original place. @param {Bytes} path @param {string} name */
export async function restore(path, name) {
  try {
    await restoreAndReport({ path });
  } catch (error) {
    if (!hasStatus(error, 409)) throw error;
    await confirmed(
      `Replace "${name}"?`,
      "The name is in use. What is there now moves to the trash for 7 days.",
      "Replace",
      () => restoreAndReport({ path, replace: 1 }),
    );
  }
  await refresh();
}

/** @param {Route} route @param {string} kind @param {Bytes} folder */
async function loadPage(route, kind, folder) {
  const { entries, next } = await get(
    withQuery(`/api/files/${kind}`, { path: folder, after: route.query.page, limit: PAGE_ROWS }),
    route.signal,
  );
  return { entries, pages: pager(route, next && decode(next)) };
}

/** @param {Route} route @param {Bytes} folder @param {boolean} canWrite */
export async function snapshotsView(route, folder, canWrite) {
  const { entries, pages } = await loadPage(route, "snapshots", folder);
  /** @param {Bytes} name */
  const urlOf = (name) => withQuery("/api/files/snapshots", { path: folder, name });
  const create = async () => {
    const name = input(new Date().toISOString().slice(0, 19).replaceAll(":", "-"), { required: true });
    const action = () => call("POST", urlOf(bytesOf(name.value)));
    if (await dialog({ title: "Take snapshot", body: field("Name", name), submit: "Create", action })) await refresh();
  };
  /** @param {Bytes} name */
  const restoreAll = (name) => {
    const copy = input(`restored-${shown(name)}`, { required: true });
    return dialog({
      title: `Restore the snapshot "${shown(name)}"`,
      body: field("New folder", copy, "Receives a copy of the snapshot. To restore single files, open the snapshot."),
      submit: "Restore",
      action: () => restoreAndReport({ path: `${folder}.snapshots/${name}`, to: folder + bytesOf(copy.value) }),
    });
  };
  /** @param {Bytes} name */
  const remove = async (name) =>
    (await confirmed(`Delete the snapshot "${shown(name)}"?`, "This cannot be undone.", "Delete", () =>
      call("DELETE", urlOf(name)),
    )) && refresh();
  const rows = /** @type {FileEntry[]} */ (entries).map((entry) => ({
    name: decode(entry.encoded_name),
    createdMs: entry.created_at_ms,
  }));
  return h(
    "div",
    "card",
    h("div", "toolbar", canWrite && button("Take snapshot", create), pages),
    table(
      "Snapshots",
      rows,
      [
        { title: "Name", cell: ({ name }) => named("folder", shown(name), href(`files${folder}.snapshots/${name}/`)) },
        { title: "Taken", cell: ({ createdMs }) => time(createdMs), style: "number wide-only" },
        {
          title: "Actions",
          style: "tools",
          cell: ({ name }) =>
            canWrite && [
              button("Restore", () => restoreAll(name), { of: shown(name) }),
              iconButton("delete", `Delete ${shown(name)}`, () => remove(name)),
            ],
        },
      ],
      blank("No snapshots", "A snapshot is a read-only copy of this folder. It shares the files' data."),
    ),
  );
}

/** @typedef {FileEntry & {original_name: string, deleted_at_ms: number, expires_at_ms: number}} TrashEntry */

/** @param {Route} route @param {Bytes} folder @param {boolean} canWrite */
export async function trashView(route, folder, canWrite) {
  const { entries, pages } = await loadPage(route, "trash", folder);
  /** @param {string} title @param {Bytes} path */
  const purge = async (title, path) =>
    (await confirmed(title, "This cannot be undone.", "Delete", () =>
      call("DELETE", withQuery("/api/files", { path, recursive: 1 })),
    )) && refresh();
  const rows = /** @type {TrashEntry[]} */ (entries).map((entry) => ({
    ...entry,
    name: shown(bytesOf(entry.original_name)),
    path: `${folder}.trash/${decode(entry.encoded_name)}`,
  }));
  return h(
    "div",
    "card",
    h(
      "div",
      "toolbar",
      canWrite && rows.length > 0 && button("Empty trash", () => purge("Empty the trash?", `${folder}.trash`)),
      pages,
    ),
    table(
      "Trash",
      rows,
      [
        { title: "Name", cell: ({ name, type }) => named(type === "directory" ? "folder" : "file", name) },
        { title: "Deleted", cell: (row) => time(row.deleted_at_ms), style: "number wide-only" },
        { title: "Kept until", cell: (row) => time(row.expires_at_ms), style: "number wide-only" },
        {
          title: "Actions",
          style: "tools",
          cell: ({ name, path }) =>
            canWrite && [
              button("Restore", () => restore(path, name), { of: name }),
              iconButton("delete", `Delete ${name}`, () => purge(`Delete "${name}" permanently?`, path)),
            ],
        },
      ],
      blank("The trash is empty", "Each folder has its own trash, for the entries that were deleted from it."),
    ),
  );
}
