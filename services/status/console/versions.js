// The versions and delete markers in a folder of a bucket, and restoring from them.
import { call } from "./api.js";
import { undeleteFolder } from "./bulk_versions.js";
import { h } from "./dom.js";
import { downloadIcon } from "./folder.js";
import { size, time } from "./format.js";
import { confirmed, dialog } from "./forms.js";
import { encode, shown } from "./names.js";
import { folderHeading } from "./objects.js";
import { PAGE_ROWS, filterBox, pager } from "./paging.js";
import { href, refresh } from "./router.js";
import { bucketTabs, bucketUrl, callXml, keyIn, objectUrl, textIn } from "./s3.js";
import { badge, blank, button, iconButton, named, table, toast } from "./widgets.js";
/** @import { Bytes } from "./names.js" */
/** @import { Bucket } from "./s3.js" */

/** @param {Element} element A Version, DeleteMarker or CommonPrefixes. @param {Bytes} prefix */
function versionOf(element, prefix) {
  const key = keyIn(element, "Key, Prefix");
  return {
    key,
    name: shown(key.slice(prefix.length)) || "(this folder)",
    id: textIn(element, "VersionId"),
    isFolder: element.localName === "CommonPrefixes",
    isMarker: element.localName === "DeleteMarker",
    isLatest: textIn(element, "IsLatest") === "true",
    bytes: Number(textIn(element, "Size")),
    modified: time(Date.parse(textIn(element, "LastModified"))),
  };
}

/** @typedef {ReturnType<typeof versionOf>} Version */

/** @param {Bucket} bucket @param {Version} version */
function versionActions(bucket, { key, name, id, isMarker, isLatest, modified }) {
  const url = objectUrl(bucket.name, key, id);
  /** @param {string} message @param {Promise<unknown>} change */
  const report = async (message, change) => {
    if (!(await change)) return;
    toast(message);
    await refresh();
  };
  const headers = { "x-amz-copy-source": `/${bucket.name}/${encode(key)}?versionId=${encode(id)}` };
  const restore = () =>
    report(
      `Restored "${name}".`,
      dialog({
        title: `Restore "${name}"?`,
        body: h(
          "p",
          "",
          `A copy of the version of ${modified} becomes the current version. `,
          bucket.versioning === "enabled"
            ? "All other versions are kept."
            : "Versioning is suspended, so the copy replaces a version that was written while it was suspended.",
        ),
        submit: "Restore",
        action: () => callXml("PUT", objectUrl(bucket.name, key), { headers }),
      }),
    );
  const undelete = () => report(`Removed the delete marker of "${name}".`, call("DELETE", url));
  const remove = () =>
    report(
      "Deleted the version.",
      confirmed(
        `Delete this version of "${name}"?`,
        `The version of ${modified} is deleted permanently.`,
        "Delete",
        () => call("DELETE", url),
      ),
    );
  const canDelete = bucket.prefix_actions.includes("s3:DeleteObjectVersion");
  if (isMarker && isLatest) return canDelete && button("Undelete", undelete, { of: name });
  return [
    !isMarker &&
      !isLatest &&
      bucket.prefix_actions.includes("s3:PutObject") &&
      button("Restore", restore, { of: name }),
    !isMarker && downloadIcon(`${name} of ${modified}`, url),
    canDelete && iconButton("delete", `Delete version of ${name}`, remove),
  ];
}

/** @param {Bucket} bucket @param {Bytes} folder @param {string} name */
const undeleteButton = (bucket, folder, name) =>
  bucket.actions.includes("s3:DeleteObjectVersion") &&
  button("Undelete", async () => (await undeleteFolder(bucket.name, folder)) && refresh(), { of: name });

/** @param {Version} version */
function stateOf({ isMarker, isLatest }) {
  if (isMarker) return badge(isLatest ? "deleted" : "delete marker", isLatest ? "warn" : "");
  return badge(isLatest ? "current" : "earlier", isLatest ? "good" : "");
}

/** @param {import("./router.js").Route} route @param {Bucket} bucket @param {Bytes} prefix */
export async function versionsPage(route, bucket, prefix) {
  // The cursor is "VERSION KEY". Version ids have no spaces.
  const [, versionMarker, keyMarker] = /^(\S*) (.*)$/s.exec(route.query.page ?? "") ?? [];
  const page = await callXml(
    "GET",
    bucketUrl(bucket.name, {
      versions: "",
      "encoding-type": "url",
      delimiter: "/",
      prefix: prefix + (route.query.filter ?? ""),
      "max-keys": PAGE_ROWS,
      "key-marker": keyMarker,
      "version-id-marker": versionMarker || null,
    }),
    { signal: route.signal },
  );
  const next =
    textIn(page, "IsTruncated") === "true"
      ? `${textIn(page, "NextVersionIdMarker")} ${keyIn(page, "NextKeyMarker")}`
      : null;
  const rows = [...page.querySelectorAll("CommonPrefixes"), ...page.querySelectorAll("Version, DeleteMarker")].map(
    (element) => versionOf(element, prefix),
  );
  return [
    folderHeading(bucket, prefix, prefix && undeleteButton(bucket, prefix, "this folder")),
    bucketTabs(bucket, prefix, "Versions"),
    h(
      "div",
      "card",
      h("div", "toolbar", filterBox(route, "filter", "Filter by prefix"), pager(route, next)),
      table(
        "Versions",
        rows,
        [
          {
            title: "Name",
            cell: ({ isFolder, name, key }) =>
              isFolder
                ? named("folder", name, href(`buckets/${bucket.name}/${key}`, { view: "versions" }))
                : named("file", name),
          },
          { title: "Version", cell: (row) => !row.isFolder && [stateOf(row), h("small", "", row.modified)] },
          {
            title: "Size",
            cell: (row) => !row.isFolder && !row.isMarker && size(row.bytes),
            style: "number wide-only",
          },
          {
            title: "Actions",
            cell: (row) =>
              row.isFolder ? undeleteButton(bucket, row.key, row.name.slice(0, -1)) : versionActions(bucket, row),
            style: "tools",
          },
        ],
        blank("No versions"),
      ),
    ),
  ];
}
