// Full-text search over indexed files and objects.
import { callJson, get, may, messageOf } from "./api.js";
import { h } from "./dom.js";
import { count, sentence, size, time } from "./format.js";
import { indicesView } from "./indices.js";
import { bytesOf, decode, nameOf, shown, textOf } from "./names.js";
import { filterBox, pager } from "./paging.js";
import { queryView } from "./query.js";
import { href } from "./router.js";
import { blank, heading, link, named, tabs } from "./widgets.js";
/** @import { Route } from "./router.js" */

/**
 * @typedef {object} Hit
 * @property {{type?: string, path?: string, path_encoded?: string, bucket?: string, size?: number,
 *   modified?: string}} _source
 * @property {Record<string, string[] | undefined>} [highlight]
 * @property {"exact" | "similar"} match
 * @property {{text: string}} [passage]
 *
 * @typedef {object} Results
 * @property {number} took
 * @property {{total: {value: number, relation: string}, hits: Hit[]}} hits
 * @property {"words" | "meaning"} ranking
 * @property {string} [meaning_error]
 * @property {boolean} incomplete
 * @property {Record<string, number>} unread
 * @property {Record<string, number>} unembedded
 * @property {string} counts_relation
 */

const HITS_PER_PAGE = 20;
const RESULT_WINDOW_HITS = 10_000;
const SNIPPETS_PER_HIT = 2;
const FILTERS = [
  ["path", "In folder, such as /docs"],
  ["type", "Types, such as pdf, docx"],
  ["since", "Modified since, such as 2026-03"],
];
// Matches are delimited by characters for private use instead of tags, so a snippet is never parsed as HTML.
const MATCH_START = "\ue000";
const MATCH_END = "\ue001";

/** @param {string} snippet */
const highlighted = (snippet) =>
  h(
    "p",
    "snippet",
    snippet.replaceAll(MATCH_END + MATCH_START, "").split(MATCH_START).map((piece, i) => {
      const end = i > 0 ? piece.indexOf(MATCH_END) : -1;
      return end < 0 ? piece : [h("mark", "", piece.slice(0, end)), piece.slice(end + 1)];
    }),
  );

/** @param {Hit} hit */
function hitItem({ _source: found, highlight, passage, match }) {
  const path = found.path_encoded ? decode(found.path_encoded) : bytesOf(found.path ?? "");
  const isObject = found.type === "object";
  const facts = [
    shown(isObject ? `s3://${found.bucket}/${path}` : path),
    size(found.size ?? 0),
    time(Date.parse(found.modified ?? "")),
    match === "similar" && "similar",
  ];
  return h(
    "li",
    "",
    named("file", shown(nameOf(path)), href(isObject ? `buckets/${found.bucket}/${path}` : `files${path}`)),
    h("small", "name", facts.filter(Boolean).join(" · ")),
    passage && h("p", "snippet", passage.text),
    (highlight?.content ?? highlight?.["content.parts"])?.slice(0, SNIPPETS_PER_HIT).map(highlighted),
  );
}

/** @param {string} label @param {Record<string, number>} counts @param {string} relation */
function statusCounts(label, counts, relation) {
  const parts = Object.entries(counts).map(([status, n]) => `${count(n, "file")} (${status.replace("_", " ")})`);
  return parts.length > 0 && h("p", "soft", `${label}: ${relation === "eq" ? "" : "at least "}${parts.join(", ")}.`);
}

/** @param {Route} route @param {string} words */
async function results(route, words) {
  const from = Number(route.query.page) || 0;
  const [path, types, since] = FILTERS.map(([parameter]) => textOf(route.query[parameter] ?? "") || undefined);
  /** @type {Results} */
  const response = await callJson("POST", "/api/search/_file_search", {
    signal: route.signal,
    json: {
      query: words,
      from,
      size: HITS_PER_PAGE,
      marks: [MATCH_START, MATCH_END],
      allow_partial_results: true,
      path,
      types: types?.split(/[ ,]+/),
      since,
    },
  });
  const { hits: { total, hits }, took, meaning_error: failure } = response;
  const found =
    response.ranking === "meaning"
      ? "Ranked by meaning and words"
      : `${total.relation === "eq" ? "" : "At least "}${count(total.value, "result")}`;
  const next = from + HITS_PER_PAGE;
  return [
    response.incomplete && h("p", "notice", "Not all files could be searched. Results may be missing."),
    failure && h("p", "notice", `Searched by words only: ${failure}.`),
    from === 0 && hits[0]?.match === "similar" && h("p", "notice", "No exact match. These files are only similar."),
    hits.length === 0
      ? blank("No results", "Try fewer words, or end a word with * to match its beginning.")
      : [h("p", { class: "soft", role: "status" }, `${found} in ${took} ms`), h("ol", "hits", hits.map(hitItem))],
    statusCounts("Not fully read", response.unread, response.counts_relation),
    statusCounts("Not fully searchable by meaning", response.unembedded, response.counts_relation),
    pager(route, next < Math.min(total.value, RESULT_WINDOW_HITS) ? String(next) : null),
  ];
}

/** Keeps the search box, so that the user can correct the query. @param {unknown} error */
const searchFailure = (error) => h("p", { class: "problem name", role: "alert" }, sentence(messageOf(error)));

/** @param {Route} route */
async function searchView(route) {
  /** @type {{sources: {source: string}[]}} */
  const { sources } = await get("/api/search/_file_search", route.signal);
  if (sources.length === 0) {
    return h(
      "div",
      "card",
      blank(
        "Nothing to search",
        may("search:ManageIndex")
          ? link(href("search/indices"), "Index a folder or bucket")
          : "To search an indexed folder or bucket, you need permission to read it. Ask an administrator.",
      ),
    );
  }
  const box = filterBox(route, "q", "Search files and objects");
  box.classList.add("large");
  const words = textOf(route.query.q ?? "");
  box.querySelector("input")?.toggleAttribute("data-focus", !words);
  return h(
    "div",
    "card stack",
    box,
    words && h("div", "toolbar", FILTERS.map(([parameter, label]) => filterBox(route, parameter, label))),
    words
      ? await results(route, words).catch(searchFailure)
      : h(
          "p",
          "soft name",
          `Searches names and content in ${sources.map(({ source }) => source).join(", ")}. `,
          'Use "quotes" for a phrase, -word to exclude a word, and word* for a prefix.',
        ),
  );
}

/** @type {import("./router.js").Page} */
export async function searchPage(route) {
  const [tab, view] =
    route.parts[0] === "indices"
      ? ["Indices", indicesView]
      : route.parts[0] === "query"
        ? ["Query console", queryView]
        : ["Files and objects", searchView];
  return [
    heading("Search"),
    tabs(tab, [
      ["Files and objects", href("search")],
      ["Indices", href("search/indices")],
      ["Query console", href("search/query")],
    ]),
    await view(route),
  ];
}
