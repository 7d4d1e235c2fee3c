// Search indices with their sources, shards and lag.
import { call, get, may } from "./api.js";
import { h } from "./dom.js";
import { count, duration, number, size } from "./format.js";
import { checkbox, confirmed, dialog, field, input } from "./forms.js";
import { bytesOf, encode, shown } from "./names.js";
import { pageOf } from "./paging.js";
import { href, navigate, refresh } from "./router.js";
import { badge, blank, button, card, link, named, polled, table } from "./widgets.js";
/** @import { Bytes } from "./names.js" */
/** @import { Route } from "./router.js" */
/** @import { Tone } from "./widgets.js" */

/**
 * @typedef {{index: string, source: string, state: string, lag_ms: number | null, error?: string,
 *   semantic?: {pending: number, truncated: number, partial: number, error?: string}}} Source
 * @typedef {Record<string, string | null>} CatRow A row of a _cat response.
 */

/** @type {Record<string, Tone>} */
const TONES = {
  green: "good",
  yellow: "warn",
  red: "bad",
  following: "good",
  missing: "bad",
  failing: "bad",
  STARTED: "good",
  UNASSIGNED: "bad",
};

/** @param {string | null} state */
const stateBadge = (state) => state && badge(state.toLowerCase(), TONES[state]);

/** @param {string | null} value @param {(value: number) => string} format */
const figure = (value, format) => value !== null && format(Number(value));

/** @param {Source | undefined} source */
const lagOf = (source) =>
  source && [
    stateBadge(source.state),
    h("small", "name", source.error ?? (source.lag_ms !== null && `${duration(source.lag_ms)} behind`)),
    source.semantic &&
      h("small", "name", source.semantic.error ?? `Semantic, ${count(source.semantic.pending, "file")} to embed`),
  ];

async function attach() {
  const index = input("", { required: true });
  const source = input("", { required: true, pattern: "/.*|s3://.+" });
  const semantic = checkbox(false);
  const exclude = input("");
  const action = () => {
    const patterns = exclude.value.split(",").map((pattern) => pattern.trim()).filter(Boolean);
    const [, bucket, prefix] = /^s3:\/\/([^/]+)\/?(.*)$/s.exec(source.value) ?? [];
    return call("PUT", `/api/search/_sources/${encodeURIComponent(index.value)}`, {
      json: {
        ...(bucket ? { bucket, prefix } : { directory: source.value }),
        ...(semantic.checked && { semantic: true }),
        ...(patterns.length > 0 && { exclude: patterns }),
      },
    });
  };
  const body = [
    field("Folder or bucket", source, "Such as /projects or s3://photos/2026/. The index follows its changes."),
    field("Index name", index),
    field("Exclude", exclude, "Names or paths, such as node_modules, *.log, /drafts."),
    field(
      "Also find files by their meaning",
      semantic,
      "Their text is sent to the cluster's embeddings server, except for .git, .env and other usual places of secrets.",
    ),
  ];
  if (await dialog({ title: "Index a folder or bucket", body, submit: "Create", action })) await refresh();
}

/** @param {Route} route */
function indexList(route) {
  /** @returns {Promise<[CatRow[], {sources: Source[]}]>} */
  const load = () =>
    Promise.all([
      get("/api/search/_cat/indices?format=json&bytes=b&s=index", route.signal),
      get("/api/search/_sources", route.signal),
    ]);
  return polled(route.signal, load, ([indices, { sources }]) => {
    const { rows, pages } = pageOf(route, indices);
    /** @param {CatRow} row */
    const sourceOf = (row) => sources.find(({ index }) => index === row.index);
    return card(
      "Indices",
      may("search:ManageIndex") && button("Index a folder or bucket", attach, { kind: "primary" }),
      table(
        "Indices",
        rows,
        [
          {
            title: "Index",
            cell: (row) => [
              named("search", row.index ?? "", href(`search/indices/${bytesOf(row.index ?? "")}`)),
              h("small", "name", sourceOf(row)?.source),
            ],
          },
          { title: "Health", cell: (row) => stateBadge(row.status === "open" ? row.health : "closed") },
          { title: "Lag", cell: (row) => lagOf(sourceOf(row)) },
          { title: "Shards", cell: (row) => row.pri, style: "number wide-only" },
          { title: "Documents", cell: (row) => figure(row["docs.count"], number), style: "number wide-only" },
          { title: "Size", cell: (row) => figure(row["store.size"], size), style: "number wide-only" },
        ],
        blank("No indices"),
      ),
      pages,
    );
  });
}

/** @param {Route} route @param {Bytes} index */
function shardList(route, index) {
  const columns = "shard,prirep,state,docs,store,node,seq_no.max";
  const url = `/api/search/_cat/shards/${encode(index)}?format=json&bytes=b&s=shard,prirep&h=${columns}`;
  const remove = async () =>
    (await confirmed(
      `Delete the index "${shown(index)}"?`,
      "All its documents are deleted. Files and objects that it indexes are not affected.",
      "Delete",
      () => call("DELETE", `/api/search/${encode(index)}`),
    )) && navigate(href("search/indices"));
  return polled(
    route.signal,
    () => get(url, route.signal),
    (/** @type {CatRow[]} */ replicas) => {
      const { rows, pages } = pageOf(route, replicas);
      /** How far a replica is behind the newest one of its shard. @param {CatRow} row */
      const lag = (row) =>
        figure(row["seq_no.max"], (own) =>
          count(
            Math.max(
              ...replicas.filter(({ shard }) => shard === row.shard).map((other) => Number(other["seq_no.max"] ?? own)),
            ) - own,
            "write",
          ),
        );
      return card(
        `Shards of ${shown(index)}`,
        [link(href("search/indices"), "All indices"), may("search:ManageIndex") && button("Delete index", remove)],
        table(
          "Shards",
          rows,
          [
            { title: "Shard", cell: (row) => `${row.shard}, ${row.prirep === "p" ? "primary" : "replica"}` },
            { title: "Node", cell: (row) => row.node },
            { title: "State", cell: (row) => stateBadge(row.state) },
            { title: "Lag", cell: lag, style: "number" },
            { title: "Documents", cell: (row) => figure(row.docs, number), style: "number wide-only" },
            { title: "Size", cell: (row) => figure(row.store, size), style: "number wide-only" },
          ],
          blank("No shards"),
        ),
        pages,
      );
    },
  );
}

/** @param {Route} route */
export const indicesView = (route) => (route.parts[1] ? shardList(route, route.parts[1]) : indexList(route));
