// What the index knows of a file: snippets of its text, the message that a hit stands for, and what was not read.
import { callJson, hasStatus, may } from "./api.js";
import { h } from "./dom.js";
import { bytesOf, decode, textOf } from "./names.js";
import { facts } from "./widgets.js";
/** @import { Bytes } from "./names.js" */
/** @import { Route } from "./router.js" */

/**
 * @typedef {object} Hit
 * @property {{type?: string, path?: string, path_encoded?: string, bucket?: string, size?: number,
 *   modified?: string}} _source
 * @property {Record<string, string[] | undefined>} [highlight]
 * @property {"exact" | "similar"} match
 * @property {{text: string}} [passage]
 * @property {{id: string, subject: string, from: string, date: string}} [message]
 * @property {string[]} [unread_reasons]
 */

// Matches are delimited by characters for private use instead of tags, so a snippet is never parsed as HTML.
const MATCH_START = "\ue000";
const MATCH_END = "\ue001";
export const MARKS = [MATCH_START, MATCH_END];

/** @type {Record<string, string | undefined>} */
const REASONS = {
  binary: "not text, or in a format that the cluster cannot read",
  truncated: "too long, so only the beginning is searched",
  undecodable: "in an unknown text encoding",
  pending: "waiting to be read",
  unparsable: "damaged or protected by a password",
  partial: "with an attachment or another part that cannot be read",
  scan: "an image or scan, for which an administrator must install tesseract-ocr",
  ocr_pending: "waiting for text recognition",
  illegible: "an image or scanned page without legible text",
  damaged_page: "with a damaged page",
  attached_pdf: "with a PDF, for which an administrator must install poppler-utils",
  limit: "too large for the cluster's present memory or time limit",
  too_large: "too large",
  no_text: "without text",
  encrypted: "encrypted with a customer's key",
  unreadable: "unreadable for now",
  rejected: "rejected by the index's analyzer",
  withheld: "withheld from the Tika server as a possible secret",
};

/** @param {string} reason */
const explained = (reason) => REASONS[reason] ?? reason.replace("_", " ");

/** @param {Hit} hit */
export const unreadNote = ({ unread_reasons: reasons }) =>
  reasons && `Not fully read: ${reasons.map(explained).join("; ")}.`;

/** @param {Hit} hit @returns {Bytes} */
export const pathOf = ({ _source: found }) =>
  found.path_encoded ? decode(found.path_encoded) : bytesOf(found.path ?? "");

/** Prefers the field in which something matches. @param {Hit} hit */
export function snippetsOf({ highlight }) {
  const lists = [highlight?.content ?? [], highlight?.["content.parts"] ?? []];
  return lists.find((snippets) => snippets.some((snippet) => snippet.includes(MATCH_START))) ?? lists[0];
}

/** @param {string} snippet */
export const highlighted = (snippet) =>
  snippet
    .replaceAll(MATCH_END + MATCH_START, "")
    .split(MATCH_START)
    .map((piece, i) => {
      const end = i > 0 ? piece.indexOf(MATCH_END) : -1;
      return end < 0 ? piece : [h("mark", "", piece.slice(0, end)), piece.slice(end + 1)];
    });

/**
 * The text around the matches of the search that has led to a file's page, or else the start of its text.
 * Returns null unless an index that the user may search has the file.
 * @param {Route} route @param {string | null} bucket @param {Bytes} path
 */
export async function indexedText(route, bucket, path) {
  const name = textOf(path);
  if (!may("search:Read") || !name) return null;
  const { message } = route.query;
  const place = bucket ? `s3://${bucket}/${name}` : name;
  /** @param {string | undefined} query @returns {Promise<Hit | undefined>} */
  const find = async (query) => {
    const json = { query, path: place, message, preview: true, words_only: true, marks: MARKS };
    /** @type {{hits?: {hits: Hit[]}} | null} */
    const response = await callJson("POST", "/api/search/_file_search", { signal: route.signal, json }).catch((error) =>
      hasStatus(error, 400, 403, 404, 503) ? null : Promise.reject(error),
    );
    return response?.hits?.hits.find((found) => pathOf(found) === path && found.message?.id === message);
  };
  const words = textOf(route.query.q ?? "");
  const hit = (words && (await find(words))) || (await find(undefined));
  const snippets = hit ? snippetsOf(hit) : [];
  if (!hit || (snippets.length === 0 && !hit.unread_reasons)) return null;
  const hasMatch = snippets.some((snippet) => snippet.includes(MATCH_START));
  return [
    hit.message &&
      facts([
        ["Subject", hit.message.subject],
        ["From", hit.message.from],
        ["Date", hit.message.date],
      ]),
    hit.unread_reasons && h("p", "notice", unreadNote(hit)),
    snippets.length > 0 && [
      h("h2", "", hasMatch ? "Text around the matches" : "Beginning of the text"),
      snippets.map((snippet) => h("p", "excerpt", highlighted(snippet.trim()))),
      h("p", "soft", "This is the text as it was indexed. Download the file to see all of it in its layout."),
    ],
  ];
}
