// The file system: folders and files, within the user's exports.
import { call, get, hasStatus, session } from "./api.js";
import { h } from "./dom.js";
import { restore, snapshotsView, trashView } from "./file_history.js";
import { acceptUploads, crumbsOf, describe, emptyFolder, listing } from "./folder.js";
import { checkbox, dialog, field, input } from "./forms.js";
import { bytesOf, decode, encode, folderOf, justBefore, nameOf, shown, textOf, withQuery } from "./names.js";
import { giveToExportedUser, permissionsButton } from "./owners.js";
import { PAGE_ROWS, filterBox, pager } from "./paging.js";
import { previewPage } from "./preview.js";
import { href, navigate, redirect, refresh } from "./router.js";
import { badge, blank, button, heading, iconButton, named, table, tabs, toast } from "./widgets.js";
/** @import { Entry } from "./folder.js" */
/** @import { Bytes } from "./names.js" */
/** @import { Route } from "./router.js" */

/**
 * @typedef {object} FileEntry
 * @property {string} encoded_name
 * @property {"file" | "directory" | "symlink" | "other"} type
 * @property {number} size
 * @property {number} modified_at_ms
 * @property {number} created_at_ms
 * @property {boolean} read_only
 */

const TRASH_SECONDS = 7 * 86400;
const IN_SNAPSHOT = /\/\.snapshots\/[^/]+\/./s;

/** @param {Bytes} path */
const asFolder = (path) => (path.endsWith("/") ? path : `${path}/`);

/** The user's exports, the deepest first. */
const exportsOfUser = () =>
  (session.me?.exports ?? [])
    .map(({ path, writable }) => ({ folder: asFolder(bytesOf(path)), writable }))
    .sort((a, b) => b.folder.length - a.folder.length);

/** @param {Bytes} folder */
const exportOf = (folder) => exportsOfUser().find((each) => folder.startsWith(each.folder));

/** The path to a folder, including the folder. @param {Bytes} folder */
function fileCrumbs(folder) {
  const crumbs = crumbsOf("files/", folder.slice(1), (path) => Boolean(exportOf(`/${path}`)));
  return [{ text: "Files", url: href("files") }, ...crumbs];
}

/** @param {Bytes} path @param {FileEntry} file @returns {Entry} */
function entryOf(path, { type, size, modified_at_ms: modifiedMs }) {
  const isFolder = type === "directory";
  return {
    name: nameOf(path),
    path,
    url: href(`files${path}${isFolder ? "/" : ""}`),
    isFolder,
    modifiedMs,
    size: type === "file" ? size : undefined,
    content:
      type === "file"
        ? { url: withQuery("/api/files/content", { path }), share: { encoded_path: encode(path) } }
        : undefined,
  };
}

/** Resolves to whether all entries were deleted. @param {Entry[]} entries */
async function removeFiles(entries) {
  const useTrash = checkbox(true);
  const left = [...entries];
  const isDone = await dialog({
    title: `Delete ${describe(entries)}?`,
    body: [
      entries.some((entry) => entry.isFolder) && h("p", "", "Folders are deleted with everything in them."),
      field("Keep in the trash for 7 days", useTrash, "Otherwise the deletion cannot be undone."),
    ],
    submit: "Delete",
    isDangerous: true,
    action: async (closed) => {
      for (; left.length > 0; left.shift()) {
        closed.throwIfAborted();
        const { path, isFolder } = left[0];
        await call(
          "DELETE",
          withQuery("/api/files", {
            path,
            recursive: isFolder ? 1 : null,
            trash_s: useTrash.checked ? TRASH_SECONDS : null,
          }),
        );
      }
    },
  });
  if (isDone) toast(useTrash.checked ? `Moved ${describe(entries)} to the trash.` : `Deleted ${describe(entries)}.`);
  return isDone;
}

/** @param {Entry} entry */
async function rename({ name, path }) {
  const newName = input(textOf(name) ?? "", { required: true, pattern: "[^\\/]+", title: "A name without slashes" });
  const action = () =>
    call("POST", withQuery("/api/files/rename", { path, to: folderOf(path) + bytesOf(newName.value) }));
  const title = `Rename "${shown(name)}"`;
  if (await dialog({ title, body: field("New name", newName), submit: "Rename", action })) await refresh();
}

/** @param {Bytes} path */
const restoreButton = (path) =>
  IN_SNAPSHOT.test(path) &&
  exportOf(folderOf(path))?.writable &&
  button("Restore", () => restore(path, shown(nameOf(path))), { of: shown(nameOf(path)) });

/** @param {Route} route @param {Bytes} folder @param {boolean} canWrite */
async function entriesView(route, folder, canWrite) {
  const { from, page } = route.query;
  /** @type {{entries: FileEntry[], next: string | null}} */
  const { entries, next } = await get(
    withQuery("/api/files/list", { path: folder, after: page ?? (from && justBefore(from)), limit: PAGE_ROWS }),
    route.signal,
  );
  return listing({
    entries: entries.map((file) => entryOf(folder + decode(file.encoded_name), file)),
    filter: filterBox(route, "from", "Jump to name"),
    pages: pager(route, next && decode(next)),
    ifEmpty: emptyFolder(Boolean(from || page), canWrite),
    remove: canWrite && removeFiles,
    moreActions: (entry) =>
      canWrite ? iconButton("edit", `Rename ${shown(entry.name)}`, () => rename(entry)) : restoreButton(entry.path),
  });
}

/** @param {Bytes} folder @returns {import("./uploads.js").Target} */
const uploadTarget = (folder) => ({
  contentUrl: (path) => withQuery("/api/files/content", { path: folder + path }),
  uploadUrl: (path) => withQuery("/api/files/content", { path: folder + path, parents: path.includes("/") ? 1 : null }),
  makeFolder: (path) => call("POST", withQuery("/api/files/mkdir", { path: folder + path, parents: 1 })),
  onNewFolder: (path) => giveToExportedUser(folder + path),
});

/** @param {Route} route @param {Bytes} folder @param {boolean} isReadOnly */
async function folderPage(route, folder, isReadOnly) {
  const canWrite = !isReadOnly && Boolean(exportOf(folder)?.writable);
  const crumbs = fileCrumbs(folder);
  const [tab, view] =
    route.query.view === "snapshots"
      ? ["Snapshots", snapshotsView]
      : route.query.view === "trash"
        ? ["Trash", trashView]
        : ["Files", entriesView];
  const content = await view(route, folder, canWrite);
  return [
    heading(
      crumbs[crumbs.length - 1].text,
      crumbs.slice(0, -1),
      canWrite
        ? tab === "Files" && [permissionsButton(folder), acceptUploads(uploadTarget(folder), route.signal)]
        : badge("read-only"),
    ),
    !isReadOnly &&
      tabs(tab, [
        ["Files", href(`files${folder}`)],
        ["Snapshots", href(`files${folder}`, { view: "snapshots" })],
        ["Trash", href(`files${folder}`, { view: "trash" })],
      ]),
    content,
  ];
}

function exportsPage() {
  const roots = exportsOfUser().reverse();
  if (roots[0]?.folder === "/" || roots.length === 1) return redirect(href(`files${roots[0].folder}`));
  return [
    heading("Files"),
    h(
      "div",
      "card",
      table(
        "Your folders",
        roots,
        [
          { title: "Folder", cell: ({ folder }) => named("folder", shown(folder), href(`files${folder}`)) },
          { title: "Access", cell: ({ writable }) => badge(writable ? "read and write" : "read-only") },
        ],
        blank("No folders", "Ask an administrator to export a folder to you."),
      ),
    ),
  ];
}

/** @type {import("./router.js").Page} */
export async function filesPage(route) {
  if (route.parts.length === 0) return exportsPage();
  const path = `/${route.parts.filter(Boolean).join("/")}`;
  if (nameOf(path) === ".snapshots") return redirect(href(`files${folderOf(path)}`, { view: "snapshots" }));
  /** @type {FileEntry} */
  const file = await get(withQuery("/api/files/stat", { path }), route.signal).catch((error) => {
    if (hasStatus(error, 404)) error.message = `"${shown(path)}" does not exist.`;
    throw error;
  });
  if (file.type === "directory") return folderPage(route, asFolder(path), file.read_only);
  const entry = entryOf(path, file);
  const remove = async () => (await removeFiles([entry])) && navigate(href(`files${folderOf(path)}`));
  const canWrite = !file.read_only && exportOf(folderOf(path))?.writable;
  return previewPage(
    entry,
    fileCrumbs(folderOf(path)),
    canWrite ? [permissionsButton(path), button("Delete", remove)] : restoreButton(path),
    route,
    { bucket: null, path },
  );
}
