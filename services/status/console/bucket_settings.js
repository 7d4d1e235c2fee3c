// A bucket's versioning, quota, lifecycle rules and policy, and its deletion.
import { call, hasStatus, isAborted, may, messageOf, orNull } from "./api.js";
import { h } from "./dom.js";
import { count, exactSize, number, parseSize, sentence, size } from "./format.js";
import { confirmed, dialog, field, input, parseJson, textarea } from "./forms.js";
import { lifecycleCard } from "./lifecycle.js";
import { folderHeading } from "./objects.js";
import { href, navigate, refresh } from "./router.js";
import { bucketTabs, bucketUrl, callXml, tag, textIn } from "./s3.js";
import { badge, button, card, progress, toast } from "./widgets.js";
/** @import { Bucket } from "./s3.js" */

/** @param {string} bucket @param {boolean} isEnabled */
export const setVersioning = (bucket, isEnabled) =>
  call("PUT", `${bucketUrl(bucket)}?versioning`, {
    body: tag("VersioningConfiguration", tag("Status", isEnabled ? "Enabled" : "Suspended")),
  });

/** @param {Bucket} bucket */
function versioningCard({ name, versioning, object_lock: isLocked, actions }) {
  const isOn = versioning === "enabled";
  const toggle = () => setVersioning(name, !isOn).then(refresh);
  return card(
    "Versioning",
    [
      badge(versioning, isOn ? "good" : ""),
      !isLocked &&
        actions.includes("s3:PutBucketVersioning") &&
        button(isOn ? "Suspend" : "Enable", toggle, { of: "versioning" }),
    ],
    h(
      "p",
      "soft",
      "Keeps overwritten and deleted objects so that they can be restored.",
      isLocked && " Object lock requires it.",
    ),
  );
}

/** @param {Bucket} bucket @param {AbortSignal} signal */
async function quotaCard({ name, prefixes }, signal) {
  if (!prefixes.includes("") && !may("cluster:GetQuota")) return null;
  const url = `${bucketUrl(name)}?quota`;
  const quota = await callXml("GET", url, { signal });
  const [bytes, objects, bytesMax, objectsMax] = ["Bytes", "Objects", "MaxBytes", "MaxObjects"].map((element) =>
    Number(textIn(quota, element)),
  );
  const edit = async () => {
    const newBytes = input(bytesMax ? exactSize(bytesMax) : "");
    const newObjects = input(objectsMax ? String(objectsMax) : "", { type: "number", min: 1 });
    const action = () =>
      call("PUT", url, {
        body: tag(
          "BucketQuota",
          tag("MaxBytes", String(parseSize(newBytes.value || "0"))),
          tag("MaxObjects", String(Number(newObjects.value))),
        ),
      });
    const body = [
      field("Maximum size", newBytes, "Such as 500 MiB or 2 TiB. Empty means no limit."),
      field("Maximum number of objects", newObjects, "Earlier versions count too. Empty means no limit."),
    ];
    if (await dialog({ title: "Quota", body, submit: "Save", action })) await refresh();
  };
  return card(
    "Quota",
    may("cluster:SetQuota") && button("Edit", edit, { of: "quota" }),
    bytesMax > 0 && progress("Quota in use", bytes, bytesMax),
    h(
      "p",
      "soft",
      bytesMax ? `${size(bytes)} of ${size(bytesMax)}` : `${size(bytes)} (no limit)`,
      ", ",
      objectsMax ? `${number(objects)} of ${count(objectsMax, "object")}` : `${count(objects, "object")} (no limit)`,
    ),
  );
}

/** @param {Bucket} bucket @param {AbortSignal} signal */
async function policyCard({ name, actions }, signal) {
  if (!actions.includes("s3:GetBucketPolicy")) return null;
  const url = `${bucketUrl(name)}?policy`;
  const stored = (await orNull(call("GET", url, { signal })))?.responseText;
  const text = stored && JSON.stringify(JSON.parse(stored), null, 2);
  const example = {
    Version: "2012-10-17",
    Statement: [
      {
        Effect: "Allow",
        Principal: { AWS: "arn:aws:iam:::user/NAME" },
        Action: "s3:GetObject",
        Resource: `arn:aws:s3:::${name}/*`,
      },
    ],
  };
  const edit = async () => {
    const editor = textarea(text || JSON.stringify(example, null, 2), { rows: 16, required: true });
    const action = () => call("PUT", url, { json: parseJson(editor.value, "The policy") });
    const body = field("Policy document", editor, "An AWS bucket policy. A Deny overrides every Allow.");
    if (await dialog({ title: "Bucket policy", body, submit: "Save", action })) await refresh();
  };
  const remove = async () =>
    (await confirmed("Remove the bucket policy?", "Its Allow and Deny statements stop applying.", "Remove", () =>
      call("DELETE", url),
    )) && refresh();
  return card(
    "Policy",
    [
      text && actions.includes("s3:DeleteBucketPolicy") && button("Remove", remove, { of: "policy" }),
      actions.includes("s3:PutBucketPolicy") && button(text ? "Edit" : "Add", edit, { of: "policy" }),
    ],
    text
      ? h("pre", { tabindex: 0, "aria-label": "Policy document" }, text)
      : h("p", "soft", "None. Access depends on the policies of users and groups."),
  );
}

/** @param {Bucket} bucket */
function deletionCard({ name, actions }) {
  const remove = async () => {
    const action = () => call("DELETE", bucketUrl(name));
    if (!(await confirmed(`Delete the bucket "${name}"?`, "Its settings are deleted with it.", "Delete", action)))
      return;
    toast(`Deleted the bucket "${name}".`);
    await navigate(href("buckets"));
  };
  return (
    actions.includes("s3:DeleteBucket") &&
    card(
      "Deletion",
      button("Delete bucket", remove, { kind: "danger" }),
      h("p", "soft", "A bucket can be deleted only when it has no objects and no earlier versions."),
    )
  );
}

/** Keeps the rest of the page usable if one setting cannot be read. @param {string} title */
const failedCard = (title) => (/** @type {unknown} */ error) =>
  !hasStatus(error, 403) &&
  !isAborted(error) &&
  card(title, button("Try again", refresh), h("p", "problem", sentence(messageOf(error))));

/** @param {import("./router.js").Route} route @param {Bucket} bucket */
export async function settingsPage({ signal }, bucket) {
  const [quota, lifecycle, policy] = await Promise.all([
    quotaCard(bucket, signal).catch(failedCard("Quota")),
    lifecycleCard(bucket, signal).catch(failedCard("Lifecycle")),
    policyCard(bucket, signal).catch(failedCard("Policy")),
  ]);
  return [
    folderHeading(bucket, ""),
    bucketTabs(bucket, "", "Settings"),
    h("div", "tiles", versioningCard(bucket), quota),
    lifecycle,
    policy,
    deletionCard(bucket),
  ];
}
