// The listing of a folder, for both buckets and files.
import { messageOf, nodeUrl } from "./api.js";
import { byId, h, icon } from "./dom.js";
import { count, size, time } from "./format.js";
import { checkbox, dialog, field, input } from "./forms.js";
import { bytesOf, shown } from "./names.js";
import { shareDialog } from "./preview.js";
import { href, refresh } from "./router.js";
import { droppedItems, upload } from "./uploads.js";
import { blank, button, iconButton, named, table, toast } from "./widgets.js";
/** @import { Child } from "./dom.js" */
/** @import { Bytes } from "./names.js" */
/** @import { Target } from "./uploads.js" */
/** @import { Crumb } from "./widgets.js" */

/**
 * @typedef {object} Entry
 * @property {Bytes} name
 * @property {Bytes} path The absolute path, or the key.
 * @property {string} url Its page.
 * @property {boolean} isFolder
 * @property {number} [size]
 * @property {number} [modifiedMs]
 * @property {Content} [content] Present if it can be downloaded.
 *
 * @typedef {{url: string, share: Record<string, string>}} Content `share` identifies it for POST /api/shares.
 */

/**
 * The links from `root` down to the folder `path`.
 * @param {Bytes} root The route of the top folder, ending in a slash.
 * @param {Bytes} path Relative to `root`: empty, or ending in a slash.
 * @param {(path: Bytes) => boolean} [canOpen]
 * @returns {Crumb[]}
 */
export function crumbsOf(root, path, canOpen = () => true) {
  const names = path.split("/").slice(0, -1);
  return names.map((name, i) => {
    const above = `${names.slice(0, i + 1).join("/")}/`;
    return { text: shown(name) || "/", url: canOpen(above) ? href(root + above) : undefined };
  });
}

/** The subject of a question about entries. @param {Entry[]} entries */
export const describe = (entries) =>
  entries.length === 1 ? `"${shown(entries[0].name)}"` : count(entries.length, "item");

/** @param {string} name @param {string} url */
export const downloadIcon = (name, url) =>
  h(
    "a",
    { class: "button plain", href: nodeUrl(url), download: true, "aria-label": `Download ${name}`, title: "Download" },
    icon("download"),
  );

/** @param {Target} target */
async function newFolder(target) {
  const name = input("", { required: true });
  const path = () => bytesOf(name.value.replace(/\/+$/, ""));
  const action = () => target.makeFolder(path());
  if (!(await dialog({ title: "New folder", body: field("Name", name), submit: "Create", action }))) return;
  await refresh();
  await target.onNewFolder?.(path());
}

/** @param {Target} target @param {boolean} isFolder */
function pickerButton(target, isFolder) {
  const picker = h("input", { type: "file", hidden: true, multiple: true, webkitdirectory: isFolder });
  picker.addEventListener("change", () => {
    try {
      upload(
        target,
        [...(picker.files ?? [])].map((file) => ({ path: file.webkitRelativePath || file.name, file })),
      );
    } catch (error) {
      toast(messageOf(error), "bad");
    }
    picker.value = "";
  });
  return [
    picker,
    button(isFolder ? "Upload folder" : "Upload files", () => picker.click(), isFolder ? {} : { kind: "primary" }),
  ];
}

/** Accepts dropped files until the page is left, and returns the buttons that add to the folder. */
export function acceptUploads(/** @type {Target} */ target, /** @type {AbortSignal} */ signal) {
  /** @param {boolean} isOver */
  const highlight = (isOver) => byId("main").classList.toggle("dropping", isOver);
  addEventListener("dragover", (event) => highlight(Boolean(event.dataTransfer?.types.includes("Files"))), { signal });
  addEventListener("dragleave", (event) => event.relatedTarget || highlight(false), { signal });
  addEventListener(
    "drop",
    ({ dataTransfer }) => {
      highlight(false);
      if (!dataTransfer) return;
      droppedItems(dataTransfer)
        .then((items) => upload(target, items))
        .catch((error) => toast(messageOf(error), "bad"));
    },
    { signal },
  );
  signal.addEventListener("abort", () => highlight(false));
  return [
    button("New folder", () => newFolder(target)),
    h("span", "wide-only", pickerButton(target, true)),
    pickerButton(target, false),
  ];
}

/** @param {boolean} isNarrowed @param {boolean} canUpload */
export const emptyFolder = (isNarrowed, canUpload) =>
  isNarrowed
    ? blank("No matching entries")
    : blank("This folder is empty", canUpload && "Drop files or folders here to upload them.");

/**
 * @param {object} folder
 * @param {Entry[]} folder.entries
 * @param {Child} folder.filter
 * @param {Child} folder.pages
 * @param {Child} folder.ifEmpty
 * @param {false | ((entries: Entry[]) => Promise<unknown>)} folder.remove Asks for confirmation, then deletes.
 * @param {(entry: Entry) => Child} [folder.moreActions]
 */
export function listing({ entries, filter, pages, ifEmpty, remove, moreActions }) {
  const boxes = new Map(
    entries.map((entry) => [entry, checkbox(false, { "aria-label": `Select ${shown(entry.name)}` })]),
  );
  const all = checkbox(false, { "aria-label": "Select all on this page" });
  const selected = () => entries.filter((entry) => boxes.get(entry)?.checked);
  /** @param {Entry[]} chosen */
  const removeAndRefresh = (chosen) => remove && remove(chosen).finally(refresh);
  const removeButton = button("Delete selected", () => removeAndRefresh(selected()), { kind: "danger" });
  removeButton.hidden = true;
  /** @param {Entry} entry */
  const tools = (entry) => {
    const { content } = entry;
    const name = shown(entry.name);
    return [
      moreActions?.(entry),
      content && [
        downloadIcon(name, content.url),
        iconButton("share", `Share ${name}`, () => shareDialog(name, content)),
      ],
      remove && iconButton("delete", `Delete ${name}`, () => removeAndRefresh([entry])),
    ];
  };
  /** @type {import("./widgets.js").Column<Entry>[]} */
  const columns = [
    { title: "Name", cell: (entry) => named(entry.isFolder ? "folder" : "file", shown(entry.name) || "/", entry.url) },
    { title: "Size", cell: (entry) => entry.size !== undefined && size(entry.size), style: "number wide-only" },
    { title: "Modified", cell: (entry) => time(entry.modifiedMs), style: "number wide-only" },
    { title: "Actions", cell: tools, style: "tools" },
  ];
  if (remove) columns.unshift({ title: all, cell: (entry) => boxes.get(entry), style: "selector" });
  const element = h(
    "div",
    "card",
    h("div", "toolbar", filter, removeButton, pages),
    table("Entries", entries, columns, ifEmpty),
  );
  element.addEventListener("change", (event) => {
    if (event.target === all) for (const box of boxes.values()) box.checked = all.checked;
    const chosen = selected().length;
    removeButton.hidden = chosen === 0;
    all.checked = chosen === entries.length;
    all.indeterminate = chosen > 0 && !all.checked;
  });
  return element;
}
