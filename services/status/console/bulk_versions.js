// Changes to all versions below a prefix: undeleting a folder, and emptying a bucket.
import { h } from "./dom.js";
import { count } from "./format.js";
import { dialog, field, select } from "./forms.js";
import { shown } from "./names.js";
import { DELETE_BATCH_KEYS, bucketUrl, callXml, deleteObjects, keyIn, textIn } from "./s3.js";
import { toast } from "./widgets.js";
/** @import { Bytes } from "./names.js" */

/** @typedef {{key: Bytes, id: string, isMarker: boolean, ms: number}} ListedVersion */

const UNDELETED_OBJECTS_MAX = 100_000;
// Delete markers that are further apart than this belong to separate deletions.
const DELETION_GAP_MS = 5000;
const DELETIONS_OFFERED_MAX = 20;

/** Yields pages of versions, by key and then newest first. @param {string} bucket @param {Bytes} prefix */
async function* versionPages(bucket, prefix, /** @type {AbortSignal | undefined} */ signal) {
  let markers = {};
  for (;;) {
    const query = { versions: "", "encoding-type": "url", prefix, "max-keys": DELETE_BATCH_KEYS, ...markers };
    const page = await callXml("GET", bucketUrl(bucket, query), { signal });
    yield [...page.querySelectorAll("Version, DeleteMarker")].map((element) => ({
      key: keyIn(element, "Key"),
      id: textIn(element, "VersionId"),
      isMarker: element.localName === "DeleteMarker",
      ms: Date.parse(textIn(element, "LastModified")),
    }));
    if (textIn(page, "IsTruncated") !== "true") return;
    markers = {
      "key-marker": keyIn(page, "NextKeyMarker"),
      "version-id-marker": textIn(page, "NextVersionIdMarker") || null,
    };
  }
}

/** @param {string} bucket @param {AbortSignal} signal */
export async function emptyBucket(bucket, signal) {
  for await (const versions of versionPages(bucket, "", signal)) await deleteObjects(bucket, versions, signal);
}

/**
 * For each deleted object, the markers that hide its newest version. The object that was deleted last comes first.
 * @param {string} bucket @param {Bytes} prefix
 */
async function deletedObjects(bucket, prefix) {
  /** @type {{markers: ListedVersion[], ms: number}[]} */
  const deleted = [];
  /** @type {{key?: Bytes, markers: ListedVersion[], hasVersion: boolean}} */
  let object = { markers: [], hasVersion: false };
  for await (const versions of versionPages(bucket, prefix, undefined)) {
    for (const version of versions) {
      if (version.key !== object.key) object = { key: version.key, markers: [], hasVersion: false };
      if (object.hasVersion) continue;
      if (version.isMarker) object.markers.push(version);
      else if (object.markers.length > 0) deleted.push({ markers: object.markers, ms: object.markers[0].ms });
      object.hasVersion = !version.isMarker;
    }
    if (deleted.length > UNDELETED_OBJECTS_MAX)
      throw new Error(`More than ${count(UNDELETED_OBJECTS_MAX, "object")} are deleted. Undelete each subfolder.`);
  }
  return deleted.sort((a, b) => b.ms - a.ms);
}

/** Resolves to whether it undeleted anything. @param {string} bucket @param {Bytes} prefix */
export async function undeleteFolder(bucket, prefix) {
  const name = shown(prefix);
  const deleted = await deletedObjects(bucket, prefix);
  if (deleted.length === 0) {
    toast(`"${name}" has no deleted objects.`);
    return false;
  }
  /** @type {[amount: string, text: string][]} */
  const choices = [];
  for (const [i, { ms }] of deleted.entries()) {
    const isLast = i === deleted.length - 1;
    if (isLast || (ms - deleted[i + 1].ms > DELETION_GAP_MS && choices.length < DELETIONS_OFFERED_MAX))
      choices.push([String(i + 1), `${count(i + 1, "object")}, deleted since ${new Date(ms).toLocaleString()}`]);
  }
  const amount = select(choices);
  const isDone = await dialog({
    title: `Undelete "${name}"?`,
    body: [
      h("p", "", "Deleted objects in this folder and its subfolders get their last version back."),
      field("Objects", amount, choices.length > 1 ? "The first choice undoes only the latest deletion." : undefined),
    ],
    submit: "Undelete",
    action: (signal) =>
      deleteObjects(
        bucket,
        deleted.slice(0, Number(amount.value)).flatMap(({ markers }) => markers),
        signal,
      ),
  });
  if (isDone) toast(`Undeleted ${count(Number(amount.value), "object")}.`);
  return isDone;
}
