// The S3 API as the console reaches it, under /api/buckets, and the XML that it uses.
import { ApiError, call, get, may } from "./api.js";
import { arrayOf, decode, encode, justBefore, withQuery } from "./names.js";
import { href } from "./router.js";
import { tabs } from "./widgets.js";
/** @import { Bytes, Query } from "./names.js" */

/**
 * @typedef {object} Bucket
 * @property {string} name
 * @property {number} created_at_ms
 * @property {"off" | "enabled" | "suspended"} versioning
 * @property {boolean} object_lock
 * @property {string} [directory] The directory that it serves.
 * @property {string[]} prefixes Where the user may list objects.
 * @property {string[]} actions What the user may do somewhere in the bucket.
 * @property {string[]} prefix_actions From findBucket(): what they may do in that folder, or with that object.
 * @property {string[]} upload_prefixes From findBucket(): where they may upload.
 */

export const DELETE_BATCH_KEYS = 1000;

/** @param {string} bucket @param {Query} [query] */
export const bucketUrl = (bucket, query = {}) => withQuery(`/api/buckets/${encode(bucket)}`, query);

/** @param {string} bucket @param {Bytes} key @param {string} [versionId] */
export const objectUrl = (bucket, key, versionId) => withQuery(`${bucketUrl(bucket)}/object`, { key, versionId });

/**
 * @param {string} name @param {Bytes} prefix A folder or a key. @param {AbortSignal} signal
 * @returns {Promise<Bucket>}
 */
export async function findBucket(name, prefix, signal) {
  const {
    buckets: [bucket],
  } = await get(withQuery("/api/buckets", { after: justBefore(name), limit: 1, prefix }), signal);
  if (bucket?.name === name) return bucket;
  throw new ApiError(404, `The bucket "${name}" does not exist, or you have no access to it.`);
}

/** Returns the root element of the response. @param {Parameters<typeof call>} request */
export async function callXml(...request) {
  const root = (await call(...request)).responseXML?.documentElement;
  if (!root) throw new Error("The node's response is not valid XML.");
  // A slow operation sends its status before it knows the result.
  if (root.localName === "Error") throw new ApiError(500, textIn(root, "Message"));
  return root;
}

/** The text of the first match, or "". @param {Element | null | undefined} element @param {string} selector */
export const textIn = (element, selector) => element?.querySelector(selector)?.textContent ?? "";

/** A key from a listing with encoding-type=url. @param {Element} element @param {string} selector */
export const keyIn = (element, selector) => decode(textIn(element, selector));

/** @param {string} name @param {string[]} content XML. */
export const tag = (name, ...content) => `<${name}>${content.join("")}</${name}>`;

/** @param {string} name @param {string} text */
export const textTag = (name, text) =>
  tag(
    name,
    text.replace(/[<>&]|[^!-\uffff]/g, (c) => `&#${c.charCodeAt(0)};`),
  );

/** @param {string} bucket @param {{key: Bytes, id?: string}[]} objects `id` names a version. */
export async function deleteObjects(bucket, objects, /** @type {AbortSignal} */ signal) {
  for (let start = 0; start < objects.length; start += DELETE_BATCH_KEYS) {
    const batch = objects
      .slice(start, start + DELETE_BATCH_KEYS)
      .map(({ key, id }) => tag("Object", textTag("Key", key), id ? textTag("VersionId", id) : ""));
    const body = arrayOf(tag("Delete", tag("Quiet", "true"), ...batch));
    const error = (await callXml("POST", `${bucketUrl(bucket)}?delete`, { body, signal })).querySelector("Error");
    if (error) throw new Error(`Cannot delete "${textIn(error, "Key")}": ${textIn(error, "Message")}`);
  }
}

/** @param {Bucket} bucket */
export const hasVersions = (bucket) =>
  bucket.versioning !== "off" && bucket.prefix_actions.includes("s3:ListBucketVersions");

/** @param {Bucket} bucket @param {Bytes} prefix @param {string} current */
export function bucketTabs(bucket, prefix, current) {
  const folder = `buckets/${bucket.name}/${prefix}`;
  /** @param {string} view */
  const page = (view) => href(`buckets/${bucket.name}/`, { view });
  return tabs(current, [
    ["Objects", href(folder)],
    hasVersions(bucket) && ["Versions", href(folder, { view: "versions" })],
    may("cluster:Internal") && ["Replication", page("replication")],
    bucket.actions.includes("s3:GetBucketNotification") && ["Notifications", page("notifications")],
    ["Settings", page("settings")],
  ]);
}
