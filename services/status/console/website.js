// A bucket's static website. Turning it on makes nothing public: that is a change of the bucket's policy.
import { call, hasStatus, orNull } from "./api.js";
import { guardedSave, ifStill, notDeleted } from "./conflict.js";
import { h } from "./dom.js";
import { confirmed, dialog, field, input, valueOf } from "./forms.js";
import { refresh } from "./router.js";
import { bucketUrl, callXml, tag, textIn, textTag } from "./s3.js";
import { badge, button, card, facts } from "./widgets.js";

/** @param {XMLHttpRequest | null} response */
const documentsIn = (response) => ["Suffix", "Key"].map((name) => textIn(response?.responseXML?.documentElement, name));

/** Null if the user may not know. @param {string} bucket @param {AbortSignal} signal */
async function hasPublicPolicy(bucket, signal) {
  try {
    return textIn(await orNull(callXml("GET", `${bucketUrl(bucket)}?policyStatus`, { signal })), "IsPublic") === "true";
  } catch (error) {
    if (hasStatus(error, 403)) return null;
    throw error;
  }
}

/**
 * @param {import("./s3.js").Bucket} bucket @param {AbortSignal} signal
 * @param {() => unknown} publish Offers a policy that lets everyone read the objects.
 */
export async function websiteCard({ name, actions }, signal, publish) {
  if (!actions.includes("s3:GetBucketWebsite")) return null;
  const url = `${bucketUrl(name)}?website`;
  const seen = await orNull(call("GET", url, { signal }));
  const isPublic = seen && (await hasPublicPolicy(name, signal));
  const [index, errorKey] = documentsIn(seen);
  const edit = async () => {
    const newIndex = input(index || "index.html", { required: true });
    const newError = input(errorKey);
    const { conflict, save } = guardedSave({
      noun: "website",
      seen,
      load: () => orNull(call("GET", url)),
      describe: (response) => {
        const [nowIndex, nowError] = documentsIn(response);
        return response && `Index document: ${nowIndex}\nError document: ${nowError || "none"}`;
      },
      write: (expected) =>
        call("PUT", url, {
          headers: ifStill(expected),
          body: tag(
            "WebsiteConfiguration",
            tag("IndexDocument", textTag("Suffix", valueOf(newIndex))),
            valueOf(newError) && tag("ErrorDocument", textTag("Key", valueOf(newError))),
          ),
        }),
    });
    const body = [
      h("p", "", "Visitors are anonymous, so the site serves only objects that are public. This makes none public."),
      field("Index document", newIndex, "Served for a path that ends with a slash."),
      field("Error document", newError, "Optional: the key of a page such as 404.html."),
      conflict,
    ];
    await dialog({ title: "Website", body, submit: "Save", action: save });
    await refresh();
  };
  const remove = () =>
    confirmed("Turn off the website?", "Objects that are public stay public on the S3 port.", "Turn off", () =>
      call("DELETE", url, { headers: ifStill(seen) }).catch(notDeleted("website")),
    ).then(refresh);
  const canPublish = actions.includes("s3:GetBucketPolicy") && actions.includes("s3:PutBucketPolicy");
  return card(
    "Website",
    [
      badge(seen ? "on" : "off", seen ? "good" : ""),
      isPublic === false && canPublish && button("Make public", publish),
      seen && actions.includes("s3:DeleteBucketWebsite") && button("Turn off", remove, { of: "website" }),
      actions.includes("s3:PutBucketWebsite") && button(seen ? "Edit" : "Turn on", edit, { of: "website" }),
    ],
    seen
      ? facts([
          [
            "Address",
            "The nodes' --website-listen port, with the bucket's name as the host or before --website-domain",
          ],
          ["Index document", index],
          ["Error document", errorKey || "None"],
          [
            "Visitors",
            isPublic !== null &&
              (isPublic ? "The policy grants access to everyone" : "Are refused, except for objects with a public ACL"),
          ],
        ])
      : h("p", "soft", "Serves the bucket's public objects as a static site."),
  );
}
