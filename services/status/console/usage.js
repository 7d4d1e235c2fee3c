// Each bucket's size, quota, requests and errors.
import { get, session } from "./api.js";
import { h } from "./dom.js";
import { count, number, size } from "./format.js";
import { withQuery } from "./names.js";
import { PAGE_ROWS, pager } from "./paging.js";
import { href } from "./router.js";
import { badge, blank, heading, named, polled, progress, table } from "./widgets.js";

/**
 * @typedef {object} Usage
 * @property {string} name
 * @property {number | null} bytes Null until it is known.
 * @property {number | null} objects
 * @property {number | null} upload_bytes
 * @property {number} bytes_max
 * @property {number} objects_max
 * @property {number} requests
 * @property {number} client_errors
 * @property {number} server_errors
 * @property {number} received_bytes
 * @property {number} sent_bytes
 */

const QUOTA_NEARLY_FULL = 0.9;

/** @param {string} label @param {number | null} used @param {number} max @param {(value: number) => string} format */
function amount(label, used, max, format) {
  if (used === null) return h("span", "soft", "Not known yet");
  if (max === 0) return format(used);
  const isNearlyFull = used >= QUOTA_NEARLY_FULL * max;
  return [
    `${format(used)} of ${format(max)} `,
    isNearlyFull && badge(`${Math.floor((100 * used) / max)} %`, "bad"),
    progress(label, used, max, isNearlyFull ? "bad" : ""),
  ];
}

/** @type {import("./widgets.js").Column<Usage>[]} */
const COLUMNS = [
  {
    title: "Bucket",
    style: "roomy",
    cell: ({ name }) =>
      named("bucket", name, session.me?.areas.buckets === "yes" ? href(`buckets/${name}/`) : undefined),
  },
  {
    title: "Size",
    cell: ({ name, bytes, bytes_max: max, upload_bytes: uploads }) => [
      amount(`Size quota of ${name}`, bytes, max, size),
      h("small", "", uploads ? `${size(uploads)} in unfinished uploads` : ""),
    ],
  },
  {
    title: "Objects",
    style: "wide-only",
    cell: ({ name, objects, objects_max: max }) => amount(`Object quota of ${name}`, objects, max, number),
  },
  {
    title: "Requests",
    cell: ({ requests, client_errors: refused, server_errors: failed }) => [
      number(requests),
      h("small", "", refused > 0 && count(refused, "client error")),
      h("small", "problem", failed > 0 && count(failed, "server error")),
    ],
  },
  { title: "Received", cell: (usage) => size(usage.received_bytes), style: "number wide-only" },
  { title: "Sent", cell: (usage) => size(usage.sent_bytes), style: "number wide-only" },
];

/** @type {import("./router.js").Page} */
export async function usagePage(route) {
  /** @returns {Promise<{buckets: Usage[], next: string | null, uncounted_nodes: string[]}>} */
  const load = () => get(withQuery("/cluster/usage", { after: route.query.page, limit: PAGE_ROWS }), route.signal);
  return [
    heading("Usage"),
    h("p", "soft", "Sizes include earlier versions. Requests and traffic count since each node started."),
    await polled(route.signal, load, ({ buckets, next, uncounted_nodes: missing }) => [
      missing.length > 0 && h("p", "notice", `No response from ${missing.join(", ")}: requests there are not counted.`),
      h("div", "card", table("Usage by bucket", buckets, COLUMNS, blank("No buckets")), pager(route, next)),
    ]),
  ];
}
