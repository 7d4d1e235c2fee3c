// The page of one file or object: preview, download and sharing.
import { call, callJson, hasStatus, nodeUrl } from "./api.js";
import { h } from "./dom.js";
import { size, time } from "./format.js";
import { copyField, dialog, field, select } from "./forms.js";
import { shown } from "./names.js";
import { indexedText } from "./search_text.js";
import { blank, button, heading } from "./widgets.js";
/** @import { Child } from "./dom.js" */
/** @import { Content, Entry } from "./folder.js" */
/** @import { Route } from "./router.js" */

const TEXT_PREVIEW_BYTES = 64 << 10;
const IMAGE_PREVIEW_BYTES_MAX = 64 << 20;
// SVG can hold scripts and links, so it is shown as text, like HTML.
const IMAGE_NAME = /\.(png|jpe?g|gif|webp|avif|bmp|ico)$/i;
// Their bytes may look like text, but are not what a person sees.
const DOCUMENT_NAME = /\.(pdf|rtf|eml|emlx|mht|mhtml|fod[tspg]|ipynb)$/i;
/** @type {[seconds: string, text: string][]} */
const LIFETIMES = [
  ["3600", "1 hour"],
  ["86400", "1 day"],
  ["604800", "7 days"],
];

/** @param {string} name @param {Content} content */
export async function shareDialog(name, content) {
  const lifetime = select(LIFETIMES, "86400");
  let share = { url: "", expires_at_ms: 0 };
  const isCreated = await dialog({
    title: `Share "${name}"`,
    body: [
      h("p", "", "Anyone who has the link can download this file without logging in."),
      field("Expires after", lifetime, "The link also stops working if you lose access or your key is deleted."),
    ],
    submit: "Create link",
    action: async () => {
      share = await callJson("POST", "/api/shares", { json: { ...content.share, expires_s: Number(lifetime.value) } });
    },
  });
  if (!isCreated) return;
  await dialog({
    title: `Link to "${name}"`,
    body: [copyField("Link", nodeUrl(share.url)), h("p", "soft", `Expires on ${time(share.expires_at_ms)}.`)],
  });
}

/** @param {string} why */
const noPreview = (why) => blank("No preview", `${why} Download the file to open it.`);

/**
 * @param {Entry} entry @param {Content} content @param {Route} route
 * @param {() => ReturnType<typeof indexedText>} fromIndex
 */
async function preview({ name, size: bytes = 0 }, content, { query, signal }, fromIndex) {
  const url = `${content.url}&inline=1`;
  if (bytes === 0) return blank("This file is empty");
  if (IMAGE_NAME.test(name)) {
    if (bytes > IMAGE_PREVIEW_BYTES_MAX) return noPreview(`The image is larger than ${size(IMAGE_PREVIEW_BYTES_MAX)}.`);
    const image = h("img", { src: nodeUrl(url), alt: shown(name), class: "preview" });
    image.addEventListener("error", () => image.replaceWith(noPreview("The browser cannot display this image.")));
    return [image, query.q && (await fromIndex())];
  }
  // A match may also lie beyond the part of a text file that is shown.
  const prefersIndex = DOCUMENT_NAME.test(name) || query.message || (query.q && bytes > TEXT_PREVIEW_BYTES);
  const indexed = prefersIndex && (await fromIndex());
  if (indexed) return indexed;
  // Browsers discard a partial response that has a Content-Encoding.
  const response = await call("GET", url, { headers: { Range: `bytes=0-${TEXT_PREVIEW_BYTES - 1}` }, signal }).catch(
    (error) => (hasStatus(error, 0) ? null : Promise.reject(error)),
  );
  if (!response) return noPreview("The browser could not load the content, which may be stored compressed.");
  const text = response.responseText;
  const isBinary = text.includes("\0");
  if (isBinary) return (!prefersIndex && (await fromIndex())) || noPreview("This is not a text file.");
  return [
    h("pre", { class: "preview", tabindex: 0, "aria-label": "Content" }, text),
    bytes > TEXT_PREVIEW_BYTES && h("p", "soft", `Only the first ${size(TEXT_PREVIEW_BYTES)} are shown.`),
  ];
}

/**
 * @param {Entry} entry @param {import("./widgets.js").Crumb[]} crumbs @param {Child} buttons @param {Route} route
 * @param {{bucket: string | null, path: import("./names.js").Bytes}} place
 */
export async function previewPage(entry, crumbs, buttons, route, { bucket, path }) {
  const { content } = entry;
  const name = shown(entry.name);
  return [
    heading(name, crumbs, [
      buttons,
      content && [
        button("Share", () => shareDialog(name, content)),
        h("a", { class: "button primary", href: nodeUrl(content.url), download: true }, "Download"),
      ],
    ]),
    h(
      "div",
      "card stack",
      h("p", "soft", `${size(entry.size ?? 0)} · modified ${time(entry.modifiedMs)}`),
      content
        ? await preview(entry, content, route, () => indexedText(route, bucket, path))
        : blank("No preview", "This is not a regular file."),
    ),
  ];
}
