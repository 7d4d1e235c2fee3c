// Full-text search over indexed files and objects.
import { callJson, get, may, messageOf } from "./api.js";
import { h } from "./dom.js";
import { count, sentence, size, time } from "./format.js";
import { indicesView } from "./indices.js";
import { nameOf, printable, shown, textOf } from "./names.js";
import { filterBox, pager } from "./paging.js";
import { queryView } from "./query.js";
import { href, hrefWith } from "./router.js";
import { highlighted, MARKS, pathOf, snippetsOf, unreadNote } from "./search_text.js";
import { blank, heading, link, named, tabs } from "./widgets.js";
/** @import { Route } from "./router.js" */
/** @import { Hit } from "./search_text.js" */

/**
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

/** The file's page shows the text around the matches. @param {Route} route @param {Hit} hit */
function hitItem(route, hit) {
  const { _source: found, message, passage } = hit;
  const path = pathOf(hit);
  const isObject = found.type === "object";
  const place = shown(isObject ? `s3://${found.bucket}/${path}` : path);
  const facts = [
    message ? `Message from ${printable(message.from)} in ${place}` : place,
    size(found.size ?? 0),
    time(Date.parse(found.modified ?? "")),
    hit.match === "similar" && "similar",
  ];
  const page = href(isObject ? `buckets/${found.bucket}/${path}` : `files${path}`, {
    q: route.query.unread ? null : route.query.q,
    message: message?.id,
  });
  return h(
    "li",
    "",
    named("file", message ? printable(message.subject) || "(no subject)" : shown(nameOf(path)), page),
    h("small", "name", facts.filter(Boolean).join(" · ")),
    passage && h("p", "snippet", passage.text),
    snippetsOf(hit)
      .slice(0, SNIPPETS_PER_HIT)
      .map((snippet) => h("p", "snippet", highlighted(snippet))),
    route.query.unread && h("p", "snippet soft", unreadNote(hit)),
  );
}

/** @param {string} label @param {Record<string, number>} counts @param {string} relation */
function statusCounts(label, counts, relation) {
  const parts = Object.entries(counts).map(([status, n]) => `${count(n, "file")} (${status.replace("_", " ")})`);
  return parts.length > 0 && h("p", "soft", `${label}: ${relation === "eq" ? "" : "at least "}${parts.join(", ")}.`);
}

/** @param {Route} route @param {Results} response */
function unreadCount(route, { unread, counts_relation: relation }) {
  const files = Object.values(unread).reduce((sum, n) => sum + n, 0);
  const text = `${relation === "eq" ? "" : "At least "}${count(files, "file")} not fully read`;
  const list = hrefWith(route, { unread: "1", page: null });
  return files > 0 && h("p", "soft", link(list, text), ". Words in the unread parts are not found.");
}

/** @param {Route} route @param {string} words */
async function results(route, words) {
  const from = Number(route.query.page) || 0;
  const [path, types, since] = FILTERS.map(([parameter]) => textOf(route.query[parameter] ?? "") || undefined);
  /** @type {Results} */
  const response = await callJson("POST", "/api/search/_file_search", {
    signal: route.signal,
    json: {
      ...(route.query.unread ? { unread: true } : { query: words }),
      from,
      size: HITS_PER_PAGE,
      marks: MARKS,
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
      : `${total.relation === "eq" ? "" : "At least "}${count(total.value, route.query.unread ? "file" : "result")}`;
  const next = from + HITS_PER_PAGE;
  const items = hits.map((hit) => hitItem(route, hit));
  return [
    response.incomplete && h("p", "notice", "Not all files could be searched. Results may be missing."),
    failure && h("p", "notice", `Searched by words only: ${failure}.`),
    from === 0 && hits[0]?.match === "similar" && h("p", "notice", "No exact match. These files are only similar."),
    hits.length === 0
      ? blank("No results", !route.query.unread && "Try fewer words, or use * for the rest of a word: invoi* or *0417.")
      : [h("p", { class: "soft", role: "status" }, `${found} in ${took} ms`), h("ol", "hits", items)],
    !route.query.unread && unreadCount(route, response),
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
  const words = textOf(route.query.q ?? "");
  const filters = () => h("div", "toolbar", FILTERS.map(([parameter, label]) => filterBox(route, parameter, label)));
  if (route.query.unread) {
    return h(
      "div",
      "card stack",
      h("h2", "", "Files that were not fully read"),
      h("p", "", link(hrefWith(route, { unread: null, page: null }), "Back to the search")),
      filters(),
      await results(route, "").catch(searchFailure),
    );
  }
  const box = filterBox(route, "q", "Search files and objects");
  box.classList.add("large");
  box.querySelector("input")?.toggleAttribute("data-focus", !words);
  return h(
    "div",
    "card stack",
    box,
    words && filters(),
    words
      ? await results(route, words).catch(searchFailure)
      : h(
          "p",
          "soft name",
          `Searches names and content in ${sources.map(({ source }) => source).join(", ")}. `,
          'Use "quotes" for a phrase, OR for either word, -word to exclude one, and * for the rest of a word.',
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
