// A bucket's versioning, quota, lifecycle rules and policy, and its deletion.
import { ApiError, call, hasStatus, isAborted, may, messageOf, orNull } from "./api.js";
import { emptyBucket } from "./bulk_versions.js";
import { guardedSave, ifStill, notDeleted } from "./conflict.js";
import { h } from "./dom.js";
import { count, exactSize, number, parseSize, sentence, size } from "./format.js";
import { confirmed, dialog, field, input, parseJson, textarea } from "./forms.js";
import { lifecycleCard } from "./lifecycle.js";
import { href, navigate, refresh } from "./router.js";
import { bucketUrl, tag, textIn } from "./s3.js";
import { websiteCard } from "./website.js";
import { badge, button, card, progress, toast } from "./widgets.js";
/** @import { Bucket } from "./s3.js" */

const POLICY_VERSION = "2012-10-17";

/** @param {string} bucket @param {boolean} isEnabled */
export const setVersioning = (bucket, isEnabled) =>
  call("PUT", `${bucketUrl(bucket)}?versioning`, {
    body: tag("VersioningConfiguration", tag("Status", isEnabled ? "Enabled" : "Suspended")),
  });

/** @param {string} path */
const directoryCard = (path) => card("Directory", [], h("p", "soft", `The objects are the files in ${path}.`));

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
  const seen = await call("GET", url, { signal });
  /** @param {XMLHttpRequest} response */
  const numbersIn = (response) =>
    ["MaxBytes", "MaxObjects", "Bytes", "Objects"].map((element) =>
      Number(textIn(response.responseXML?.documentElement, element)),
    );
  const [bytesMax, objectsMax, bytes, objects] = numbersIn(seen);
  const edit = async () => {
    const newBytes = input(bytesMax ? exactSize(bytesMax) : "");
    const newObjects = input(objectsMax ? String(objectsMax) : "", { type: "number", min: 1 });
    const { conflict, save } = guardedSave({
      noun: "quota",
      seen,
      load: () => call("GET", url),
      describe: (response) => {
        const [nowBytes, nowObjects] = numbersIn(response);
        return `Size: ${nowBytes ? exactSize(nowBytes) : "no limit"}\nObjects: ${nowObjects || "no limit"}`;
      },
      write: (expected) =>
        call("PUT", url, {
          headers: ifStill(expected),
          body: tag(
            "BucketQuota",
            tag("MaxBytes", String(parseSize(newBytes.value || "0"))),
            tag("MaxObjects", String(Number(newObjects.value))),
          ),
        }),
    });
    const body = [
      field("Maximum size", newBytes, "Such as 500 MB or 2 TiB, both in powers of 1024. Empty means no limit."),
      field("Maximum number of objects", newObjects, "Earlier versions count too. Empty means no limit."),
      conflict,
    ];
    await dialog({ title: "Quota", body, submit: "Save", action: save });
    await refresh();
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

/** @param {string} bucket */
const policyUrl = (bucket) => `${bucketUrl(bucket)}?policy`;

/** @param {XMLHttpRequest | null} response */
const policyText = (response) => response && JSON.stringify(JSON.parse(response.responseText), null, 2);

/** @param {string} bucket @param {unknown} principal */
const readStatement = (bucket, principal) => ({
  Effect: "Allow",
  Principal: principal,
  Action: "s3:GetObject",
  Resource: `arn:aws:s3:::${bucket}/*`,
});

/**
 * @param {string} bucket @param {XMLHttpRequest | null} seen @param {string} draft
 * @param {string} [warning] Makes saving a dangerous action.
 */
async function editPolicy(bucket, seen, draft, warning) {
  const url = policyUrl(bucket);
  const editor = textarea(draft, { rows: 16, required: true });
  const { conflict, save } = guardedSave({
    noun: "policy",
    seen,
    load: () => orNull(call("GET", url)),
    describe: policyText,
    write: (expected) => call("PUT", url, { headers: ifStill(expected), json: parseJson(editor.value, "The policy") }),
  });
  const body = [
    warning && h("p", "notice", warning),
    field("Policy document", editor, "An AWS bucket policy. A Deny overrides every Allow."),
    conflict,
  ];
  await dialog({ title: "Bucket policy", body, submit: "Save", isDangerous: Boolean(warning), action: save });
  await refresh();
}

/** Opens the current policy with one more statement. @param {string} bucket */
async function publish(bucket) {
  const seen = await orNull(call("GET", policyUrl(bucket)));
  const policy = seen ? JSON.parse(seen.responseText) : { Version: POLICY_VERSION };
  policy.Statement = [policy.Statement ?? [], readStatement(bucket, "*")].flat();
  const warning =
    "The last statement lets anyone read every object in this bucket without a login, also on the S3 port. " +
    "To publish only one folder, change its Resource.";
  await editPolicy(bucket, seen, JSON.stringify(policy, null, 2), warning);
}

/** @param {Bucket} bucket @param {AbortSignal} signal */
async function policyCard({ name, actions }, signal) {
  if (!actions.includes("s3:GetBucketPolicy")) return null;
  const url = policyUrl(name);
  const seen = await orNull(call("GET", url, { signal }));
  const text = policyText(seen);
  const example = { Version: POLICY_VERSION, Statement: [readStatement(name, { AWS: "arn:aws:iam:::user/NAME" })] };
  const edit = () => editPolicy(name, seen, text || JSON.stringify(example, null, 2));
  const remove = () =>
    confirmed("Remove the bucket policy?", "Its Allow and Deny statements stop applying.", "Remove", () =>
      call("DELETE", url, { headers: ifStill(seen) }).catch(notDeleted("policy")),
    ).then(refresh);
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
function deletionCard({ name, directory, actions }) {
  const remove = async () => {
    const typed = input();
    const isDone = await dialog({
      title: `Delete the bucket "${name}"?`,
      body: [
        h("p", "", "Its settings are deleted with it. This cannot be undone."),
        directory === undefined
          ? field("Type its name to delete its content too", typed, "All objects and all their versions.")
          : h("p", "", `The files in ${directory} stay.`),
      ],
      submit: "Delete",
      isDangerous: true,
      action: async (closed) => {
        if (typed.value && typed.value !== name) throw new Error("The name does not match.");
        try {
          await call("DELETE", bucketUrl(name));
        } catch (error) {
          // Any other refusal, such as that of a replication rule, must come before the objects are deleted.
          if (!typed.value || !(error instanceof ApiError) || error.body?.code !== "BucketNotEmpty") throw error;
          await emptyBucket(name, closed);
          await call("DELETE", bucketUrl(name));
        }
      },
    });
    if (!isDone) return;
    toast(`Deleted the bucket "${name}".`);
    await navigate(href("buckets"));
  };
  return (
    actions.includes("s3:DeleteBucket") &&
    card(
      "Deletion",
      button("Delete bucket", remove, { kind: "danger" }),
      directory === undefined
        ? h("p", "soft", "Deletes an empty bucket, or a bucket with all its objects and versions.")
        : h("p", "soft", "Deletes the bucket and keeps its files."),
    )
  );
}

/** Keeps the rest of the page usable if one setting cannot be read. @param {string} title */
const failedCard = (title) => (/** @type {unknown} */ error) =>
  !hasStatus(error, 403) &&
  !isAborted(error) &&
  card(title, button("Try again", refresh), h("p", "problem", sentence(messageOf(error))));

/** @param {Bucket} bucket @param {AbortSignal} signal */
export async function settingsView(bucket, signal) {
  const [quota, lifecycle, website, policy] = await Promise.all([
    quotaCard(bucket, signal).catch(failedCard("Quota")),
    lifecycleCard(bucket, signal).catch(failedCard("Lifecycle")),
    websiteCard(bucket, signal, () => publish(bucket.name)).catch(failedCard("Website")),
    policyCard(bucket, signal).catch(failedCard("Policy")),
  ]);
  return [
    h("div", "tiles", bucket.directory === undefined ? versioningCard(bucket) : directoryCard(bucket.directory), quota),
    lifecycle,
    website,
    policy,
    deletionCard(bucket),
  ];
}
