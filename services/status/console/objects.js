// The folders and objects of a bucket. A folder is a key prefix that ends in a slash.
import { ApiError, call, hasStatus, orNull } from "./api.js";
import { h } from "./dom.js";
import { acceptUploads, crumbsOf, describe, emptyFolder, listing } from "./folder.js";
import { count } from "./format.js";
import { dialog } from "./forms.js";
import { bytesOf, folderOf, nameOf, shown, textOf } from "./names.js";
import { PAGE_ROWS, filterBox, pager } from "./paging.js";
import { previewPage } from "./preview.js";
import { href, navigate } from "./router.js";
import {
  DELETE_BATCH_KEYS,
  bucketTabs,
  bucketUrl,
  callXml,
  deleteObjects,
  hasVersions,
  keyIn,
  objectUrl,
  textIn,
} from "./s3.js";
import { blank, button, heading, toast } from "./widgets.js";
/** @import { Entry } from "./folder.js" */
/** @import { Bytes, Query } from "./names.js" */
/** @import { Route } from "./router.js" */
/** @import { Bucket } from "./s3.js" */

/** The path to a folder, including the folder. @param {Bucket} bucket @param {Bytes} prefix */
export function bucketCrumbs({ name }, prefix) {
  const root = `buckets/${name}/`;
  return [{ text: "Buckets", url: href("buckets") }, { text: name, url: href(root) }, ...crumbsOf(root, prefix)];
}

/** @param {Bucket} bucket @param {Bytes} prefix @param {import("./dom.js").Child} [buttons] */
export function folderHeading(bucket, prefix, buttons) {
  const crumbs = bucketCrumbs(bucket, prefix);
  return heading(crumbs[crumbs.length - 1].text, crumbs.slice(0, -1), buttons);
}

/** @param {Bucket} bucket @param {Bytes} prefix @param {Bytes} key @returns {Entry} */
const folderEntry = (bucket, prefix, key) => ({
  name: key.slice(prefix.length).replace(/\/$/, ""),
  path: key,
  isFolder: true,
  url: href(`buckets/${bucket.name}/${key}`),
});

/** @param {Bucket} bucket @param {Bytes} key @param {string} size @param {string} modified @returns {Entry} */
const objectEntry = ({ name: bucket }, key, size, modified) => ({
  name: nameOf(key),
  path: key,
  url: href(`buckets/${bucket}/${key}`),
  isFolder: false,
  size: Number(size),
  modifiedMs: Date.parse(modified),
  content: { url: objectUrl(bucket, key), share: { bucket, key: textOf(key) ?? "" } },
});

/** @param {Bucket} bucket @param {Query} query @param {AbortSignal} signal */
const listObjects = (bucket, query, signal) =>
  callXml("GET", bucketUrl(bucket.name, { "list-type": 2, "encoding-type": "url", ...query }), { signal });

/** Resolves to whether all entries were deleted. @param {Bucket} bucket @param {Entry[]} entries */
async function removeObjects(bucket, entries) {
  const status = h("p", { role: "status", class: "soft" });
  const folders = entries.filter((entry) => entry.isFolder);
  let deleted = 0;
  /** @param {Bytes[]} keys @param {AbortSignal} signal */
  const remove = async (keys, signal) => {
    await deleteObjects(
      bucket.name,
      keys.map((key) => ({ key })),
      signal,
    );
    deleted += keys.length;
    status.textContent = `${count(deleted, "object")} deleted so far.`;
  };
  const isDone = await dialog({
    title: `Delete ${describe(entries)}?`,
    body: [
      h(
        "p",
        "",
        folders.length > 0 && "Folders are deleted with everything in them. ",
        bucket.versioning === "enabled" ? "You can undo this under Versions." : "This cannot be undone.",
      ),
      status,
    ],
    submit: "Delete",
    isDangerous: true,
    action: async (signal) => {
      await remove(
        entries.filter((entry) => !entry.isFolder).map((entry) => entry.path),
        signal,
      );
      for (const { path } of folders) {
        let token = "";
        do {
          const query = { prefix: path, "max-keys": DELETE_BATCH_KEYS, "continuation-token": token || null };
          const page = await listObjects(bucket, query, signal);
          await remove(
            [...page.querySelectorAll("Contents")].map((object) => keyIn(object, "Key")),
            signal,
          );
          token = textIn(page, "NextContinuationToken");
        } while (token);
      }
    },
  });
  if (deleted > 0) toast(`Deleted ${count(deleted, "object")}.`);
  return isDone;
}

/** @param {Route} route @param {Bucket} bucket @param {Bytes} prefix */
async function loadFolder({ query, signal }, bucket, prefix) {
  const page = await listObjects(
    bucket,
    { delimiter: "/", prefix: prefix + (query.filter ?? ""), "max-keys": PAGE_ROWS, "continuation-token": query.page },
    signal,
  );
  const folders = [...page.querySelectorAll("CommonPrefixes")].map((found) =>
    folderEntry(bucket, prefix, keyIn(found, "Prefix")),
  );
  const objects = [...page.querySelectorAll("Contents")].map((found) =>
    objectEntry(bucket, keyIn(found, "Key"), textIn(found, "Size"), textIn(found, "LastModified")),
  );
  if (!bucket.prefix_actions.includes("s3:GetObject")) for (const object of objects) delete object.content;
  return {
    entries: [...folders, ...objects.filter((entry) => entry.name !== "")], // The others only mark a folder.
    next: textIn(page, "NextContinuationToken"),
  };
}

/**
 * Links to the places below `prefix` where the user may list or upload.
 * @param {Bucket} bucket @param {Bytes} prefix
 */
function permittedBelow(bucket, prefix) {
  const starts = new Set([...bucket.prefixes, ...bucket.upload_prefixes.map(folderOf)].map(bytesOf));
  return [...starts]
    .filter((start) => start.startsWith(prefix) && start !== prefix)
    .map((start) => ({
      ...folderEntry(bucket, prefix, start),
      url: href(`buckets/${bucket.name}/${folderOf(start)}`, { filter: nameOf(start) || null }),
    }));
}

/** @param {Route} route @param {Bucket} bucket @param {Bytes} prefix */
export async function folderPage(route, bucket, prefix) {
  const canUpload = bucket.prefix_actions.includes("s3:PutObject");
  // The user may be allowed to list only names with a certain beginning, which the filter must then have.
  const listed = bucket.prefix_actions.includes("s3:ListBucket")
    ? await loadFolder(route, bucket, prefix).catch((error) => (hasStatus(error, 403) ? null : Promise.reject(error)))
    : null;
  const canList = listed !== null;
  const { entries, next } = listed ?? { entries: permittedBelow(bucket, prefix), next: null };
  /** @param {Bytes} path */
  const urlOf = (path) => objectUrl(bucket.name, prefix + path);
  /** @type {import("./uploads.js").Target} */
  const target = { contentUrl: urlOf, uploadUrl: urlOf, makeFolder: (path) => call("PUT", urlOf(`${path}/`)) };
  return [
    folderHeading(bucket, prefix, canUpload && acceptUploads(target, route.signal)),
    bucketTabs(bucket, prefix, "Objects"),
    listing({
      entries,
      filter: canList && filterBox(route, "filter", "Filter by prefix"),
      pages: pager(route, next),
      ifEmpty: canList
        ? emptyFolder(Boolean(route.query.filter || route.query.page), canUpload)
        : canUpload
          ? blank("Upload only", "You may upload to this folder, but not list it.")
          : blank("Permission denied", "You do not have permission to list this folder."),
      remove:
        canList && bucket.prefix_actions.includes("s3:DeleteObject") && ((chosen) => removeObjects(bucket, chosen)),
    }),
  ];
}

/** @param {Route} route @param {Bucket} bucket @param {Bytes} key */
export async function objectPage(route, bucket, key) {
  const { signal } = route;
  const folder = `buckets/${bucket.name}/${folderOf(key)}`;
  const crumbs = bucketCrumbs(bucket, folderOf(key));
  const versions =
    hasVersions(bucket) &&
    h("a", { class: "button", href: href(folder, { view: "versions", filter: nameOf(key) }) }, "Versions");
  const head = await orNull(call("HEAD", objectUrl(bucket.name, key), { signal })).catch((error) => {
    // A response to HEAD has no body that could explain the error.
    if (hasStatus(error, 403)) error.message = `You do not have permission to read "${shown(key)}".`;
    if (hasStatus(error, 400)) error.message = "The console cannot open objects that need a customer key (SSE-C).";
    throw error;
  });
  if (!head && !versions) throw new ApiError(404, `The bucket "${bucket.name}" has no object "${shown(key)}".`);
  if (!head) {
    return [
      heading(shown(nameOf(key)), crumbs),
      h(
        "div",
        "card",
        blank("Not found", "If the object was deleted, you can restore it from its versions.", versions),
      ),
    ];
  }
  const entry = objectEntry(
    bucket,
    key,
    head.getResponseHeader("Content-Length") ?? "",
    head.getResponseHeader("Last-Modified") ?? "",
  );
  const remove = async () => (await removeObjects(bucket, [entry])) && navigate(href(folder));
  return previewPage(
    entry,
    crumbs,
    [versions, bucket.prefix_actions.includes("s3:DeleteObject") && button("Delete", remove)],
    route,
    { bucket: bucket.name, path: key },
  );
}
