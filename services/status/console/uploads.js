// The upload queue and its panel. Uploads continue while the user moves between pages.
import { call, hasStatus, isAborted, messageOf, send } from "./api.js";
import { ifStill } from "./conflict.js";
import { byId, fill, h } from "./dom.js";
import { count, number, size } from "./format.js";
import { checkbox, dialog, field } from "./forms.js";
import { bytesOf } from "./names.js";
import { refresh } from "./router.js";
import { button, iconButton, progress } from "./widgets.js";
/** @import { Bytes } from "./names.js" */

/**
 * @typedef {object} Target The folder that receives uploads. Paths are relative to it.
 * @property {(path: Bytes) => string} contentUrl
 * @property {(path: Bytes) => string} uploadUrl
 * @property {(path: Bytes) => Promise<unknown>} makeFolder
 * @property {(path: Bytes) => Promise<unknown>} [onNewFolder] Called after the button "New folder".
 *
 * @typedef {{path: string, file?: File}} Item Without a file, it is an empty folder.
 * @typedef {{target: Target, page: string, left: number, replacesAll?: boolean}} Batch The items of one drop.
 * @typedef {Item & {batch: Batch}} Upload
 */

const CONCURRENT_UPLOADS = 3;
const QUEUED_UPLOADS_MAX = 100_000;
const FAILURES_SHOWN_MAX = 20;
// Above this size a HEAD request looks for an existing file first, so that the content is not sent twice.
const PROBE_ABOVE_BYTES = 256 << 10;

const newTotals = () => ({ files: 0, bytes: 0, sentBytes: 0, uploaded: 0, skipped: 0, cancelled: 0, failed: 0 });
const currentPage = () => location.hash.split("?")[0];

/** The next upload is the last element. @type {Upload[]} */
let queue = [];
/** @type {Set<AbortController>} */
const running = new Set();
let totals = newTotals();
let lastQuestion = Promise.resolve(false);

const summary = h("p", { role: "status" });
const totalBar = progress("All uploads");
const runningList = h("ul");
const failureList = h("ul", "problem");
const cancelButton = button("Cancel all", cancelUploads, { of: "uploads" });
const closeButton = iconButton("close", "Close uploads", () => {
  byId("uploads").hidden = true;
});

function showTotals() {
  const isBusy = running.size > 0;
  const others = /** @type {const} */ (["skipped", "cancelled", "failed"])
    .filter((outcome) => totals[outcome] > 0)
    .map((outcome) => `, ${number(totals[outcome])} ${outcome}`)
    .join("");
  const text = isBusy
    ? `Uploading ${count(totals.files, "item")} (${size(totals.bytes)})`
    : `${count(totals.uploaded, "item")} uploaded${others}`;
  if (summary.textContent !== text) summary.textContent = text;
  totalBar.max = totals.bytes || 1;
  totalBar.value = totals.sentBytes;
  totalBar.hidden = cancelButton.hidden = !isBusy;
  closeButton.hidden = isBusy;
}

export const isUploading = () => running.size > 0;

export function cancelUploads() {
  totals.cancelled += queue.length;
  queue = [];
  for (const controller of running) controller.abort();
}

/** Asks one question at a time. @param {Upload} upload @param {boolean} hasChanged @param {AbortSignal} signal */
function mayReplace({ path, batch }, hasChanged, signal) {
  lastQuestion = lastQuestion.then(async () => {
    if (signal.aborted || batch.replacesAll !== undefined) return Boolean(batch.replacesAll);
    const forAll = checkbox(false);
    const answer = await dialog({
      title: "Replace the existing file?",
      body: [
        h("p", "name", hasChanged ? `Someone else has just changed "${path}".` : `"${path}" already exists.`),
        batch.left > 1 && field("Do the same for the other files of this upload", forAll),
      ],
      submit: "Replace",
      cancel: "Skip",
      isDangerous: true,
    });
    if (forAll.checked) batch.replacesAll = answer;
    return answer;
  });
  return lastQuestion;
}

/** @param {Upload} upload @param {AbortSignal} signal @param {(sentBytes: number) => void} onProgress */
async function transfer(upload, signal, onProgress) {
  const { file, batch } = upload;
  const path = bytesOf(upload.path);
  if (!file) return batch.target.makeFolder(path).then(() => true);
  /** @param {Record<string, string>} headers */
  const put = (headers) => call("PUT", batch.target.uploadUrl(path), { body: file, headers, signal, onProgress });
  if (batch.replacesAll) return Boolean(await put({}));
  const look = () => send("HEAD", batch.target.contentUrl(path), { signal });
  let existing = file.size > PROBE_ABOVE_BYTES ? await look() : null;
  if (existing?.status !== 200) existing = null;
  for (let hasAsked = false; ; existing = await look()) {
    const exists = existing !== null && existing.status !== 404;
    if (exists && !(await mayReplace(upload, hasAsked, signal))) return false;
    hasAsked ||= exists;
    // Only the content that the question was about is replaced, unless the user may not read it.
    const isUnconditional = exists && (batch.replacesAll || existing?.status !== 200);
    try {
      return Boolean(await put(isUnconditional ? {} : ifStill(exists ? existing : null)));
    } catch (error) {
      // A name can be taken although HEAD does not find it, for example by a broken symbolic link.
      if (!hasStatus(error, 412) || isUnconditional || (existing && !exists)) throw error;
    }
  }
}

/** @param {Upload} upload */
async function run(upload) {
  const { path, batch } = upload;
  const bytes = upload.file?.size ?? 0;
  const controller = new AbortController();
  const bar = progress(`Upload of ${path}`, 0, bytes);
  const row = h(
    "li",
    "",
    h("div", "", h("span", "name", path), bar),
    iconButton("close", `Cancel upload of ${path}`, () => controller.abort()),
  );
  let counted = 0;
  /** @param {number} sentBytes */
  const onProgress = (sentBytes) => {
    totals.sentBytes += sentBytes - counted;
    counted = bar.value = sentBytes;
    showTotals();
  };
  running.add(controller);
  runningList.append(row);
  try {
    totals[(await transfer(upload, controller.signal, onProgress)) ? "uploaded" : "skipped"]++;
  } catch (error) {
    if (isAborted(error)) totals.cancelled++;
    else if (++totals.failed <= FAILURES_SHOWN_MAX) failureList.append(h("li", "name", `${path}: ${messageOf(error)}`));
  }
  onProgress(bytes);
  running.delete(controller);
  row.remove();
  startUploads();
  if ((--batch.left === 0 || running.size === 0) && batch.page === currentPage()) refresh();
}

function startUploads() {
  for (let next; running.size < CONCURRENT_UPLOADS && (next = queue.pop());) run(next);
  showTotals();
}

/** @param {number} items */
function checkQueueLimit(items) {
  if (items + queue.length <= QUEUED_UPLOADS_MAX) return;
  throw new Error(`Cannot queue more than ${count(QUEUED_UPLOADS_MAX, "upload")}. Use the command line for more.`);
}

/** @param {Target} target @param {Item[]} items */
export function upload(target, items) {
  if (items.length === 0) return;
  checkQueueLimit(items.length);
  if (running.size === 0) {
    totals = newTotals();
    fill(failureList);
    fill(
      byId("uploads"),
      h("div", "card-head", summary, cancelButton, closeButton),
      totalBar,
      runningList,
      failureList,
    );
  }
  const batch = { target, page: currentPage(), left: items.length };
  queue = items
    .map((item) => ({ ...item, batch }))
    .reverse()
    .concat(queue);
  totals.files += items.length;
  totals.bytes += items.reduce((sum, { file }) => sum + (file?.size ?? 0), 0);
  byId("uploads").hidden = false;
  startUploads();
}

/** @param {FileSystemEntry} entry @param {Item[]} items */
async function collect(entry, items) {
  checkQueueLimit(items.length);
  const path = entry.fullPath.slice(1);
  if (entry.isFile) {
    items.push({
      path,
      file: await new Promise((resolve, reject) => {
        /** @type {FileSystemFileEntry} */ (entry).file(resolve, reject);
      }),
    });
    return;
  }
  const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
  const before = items.length;
  for (;;) {
    /** @type {FileSystemEntry[]} */
    const children = await new Promise((resolve, reject) => reader.readEntries(resolve, reject));
    if (children.length === 0) break;
    for (const child of children) await collect(child, items);
  }
  if (items.length === before) items.push({ path });
}

/** The dropped files, with the contents of dropped folders. @param {DataTransfer} transferred */
export async function droppedItems(transferred) {
  // The browser empties the list when the event handler returns, so it is copied before the first await.
  const dropped = [...transferred.items].map((item) => item.webkitGetAsEntry() ?? item.getAsFile());
  /** @type {Item[]} */
  const items = [];
  for (const each of dropped) {
    if (each instanceof File) items.push({ path: each.name, file: each });
    else if (each) await collect(each, items);
  }
  return items;
}

addEventListener("beforeunload", (event) => {
  if (running.size > 0) event.preventDefault();
});
