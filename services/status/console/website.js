// A bucket's static website. Turning it on makes nothing public: that is a change of the bucket's policy.
import { call, get, orNull } from "./api.js";
import { guardedSave, ifStill, notDeleted } from "./conflict.js";
import { h } from "./dom.js";
import { confirmed, dialog, field, input, valueOf } from "./forms.js";
import { refresh } from "./router.js";
import { bucketUrl, tag, textIn, textTag } from "./s3.js";
import { badge, button, card, facts } from "./widgets.js";

/** @param {XMLHttpRequest | null} response */
const documentsIn = (response) => ["Suffix", "Key"].map((name) => textIn(response?.responseXML?.documentElement, name));

/** @param {string} pattern Of actions, as in a policy. */
const coversGetObject = (pattern) =>
  new RegExp(
    `^${pattern
      .replace(/[^\w:*?]/g, "-")
      .replaceAll("?", ".")
      .replace(/\*+/g, ".*")}$`,
    "i",
  ).test("s3:GetObject");

/** What the policy's Allow statements let everyone read. @param {string} bucket @param {AbortSignal} signal */
async function publicResources(bucket, signal) {
  const policy = await orNull(get(`${bucketUrl(bucket)}?policy`, signal));
  return [policy?.Statement ?? []]
    .flat()
    .filter(({ Effect, Principal }) => Effect === "Allow" && [Principal?.AWS ?? Principal].flat().includes("*"))
    .filter(({ Action, NotAction }) => [Action ?? NotAction].flat().some(coversGetObject) === Boolean(Action))
    .map(({ Resource, NotResource, Condition }) => {
      const names = [Resource ?? NotResource].flat().join(", ");
      return `${Resource ? "" : "all but "}${names}${Condition ? " (with conditions)" : ""}`;
    });
}

/**
 * @param {import("./s3.js").Bucket} bucket @param {AbortSignal} signal
 * @param {() => unknown} publish Offers a policy that lets everyone read the objects.
 */
export async function websiteCard({ name, actions }, signal, publish) {
  if (!actions.includes("s3:GetBucketWebsite")) return null;
  const url = `${bucketUrl(name)}?website`;
  const seen = await orNull(call("GET", url, { signal }));
  const readable = seen && actions.includes("s3:GetBucketPolicy") ? await publicResources(name, signal) : null;
  const [index, errorKey] = documentsIn(seen);
  const edit = async () => {
    const newIndex = input(index || "index.html", { required: true, pattern: "[^\\/]+" });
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
      field("Index document", newIndex, "A name without slashes, served for each folder."),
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
  return card(
    "Website",
    [
      badge(seen ? "on" : "off", seen ? "good" : ""),
      readable?.length === 0 && actions.includes("s3:PutBucketPolicy") && button("Make public", publish),
      seen && actions.includes("s3:DeleteBucketWebsite") && button("Turn off", remove, { of: "website" }),
      actions.includes("s3:PutBucketWebsite") && button(seen ? "Edit" : "Turn on", edit, { of: "website" }),
    ],
    seen
      ? facts([
          ["Address", `http://${name}.DOMAIN:PORT/, by the nodes' --website-domain and --website-listen`],
          ["Index document", index],
          ["Error document", errorKey || "None"],
          [
            "Public by policy",
            readable && (readable.join(", ") || "Nothing, so visitors get only objects with a public ACL"),
          ],
        ])
      : h("p", "soft", "Serves the bucket's public objects as a static site."),
  );
}
