// The recent requests of all nodes, which the page follows until it is paused.
import { get, hasStatus, messageOf, sleep } from "./api.js";
import { fill, h } from "./dom.js";
import { count, sentence, size } from "./format.js";
import { checkbox, dialog, field, form, input, select, submitButton } from "./forms.js";
import { bytesOf, printable, textOf, withQuery } from "./names.js";
import { href, navigate } from "./router.js";
import { badge, blank, button, facts, heading, table } from "./widgets.js";
/** @import { Route } from "./router.js" */

/**
 * @typedef {"user" | "access_key" | "method" | "path" | "error" | "message" | "missing_permission" | "resource"
 *   | "trace_id" | "denied_by"} OptionalText
 * @typedef {Record<"time" | "node" | "id" | "api" | "operation" | "address", string>
 *   & Partial<Record<OptionalText, string> & Record<"status" | "received_bytes" | "sent_bytes", number>>
 *   & {duration_ms: number, failed: boolean, slow: boolean, time_ms?: Record<string, number>}} RequestRecord
 * @typedef {object} Batch
 * @property {RequestRecord[]} requests Oldest first.
 * @property {string} cursor
 * @property {boolean} more
 * @property {number} lost
 * @property {{node: string, error: string}[]} unanswered
 */

const RECORDS_MAX = 100;
const FOLLOW_MS = 1000;
const PATH_CHARACTERS_MAX = 120;

/** @type {{name: string, label: string, hint?: string, choices?: string[]}[]} */
const FILTERS = [
  { name: "id", label: "Request ID", hint: "or trace ID" },
  { name: "status", label: "Status", hint: "403 or 5xx" },
  { name: "user", label: "User" },
  { name: "bucket", label: "Bucket" },
  { name: "path", label: "Path contains" },
  { name: "operation", label: "Operation" },
  { name: "api", label: "Interface", choices: ["s3", "search", "etcd", "http", "native"] },
  { name: "node", label: "Node" },
  { name: "address", label: "Client address" },
  { name: "min_ms", label: "At least (ms)" },
];

/** @param {number} ms */
const milliseconds = (ms) => `${ms.toFixed(ms < 10 ? 1 : 0)} ms`;

/** @param {RequestRecord} record */
const resultOf = ({ status, error, failed }) => [status, error].filter(Boolean).join(" ") || (failed ? "failed" : "OK");

/** @param {RequestRecord} record */
function denialOf({ missing_permission: action, denied_by: source }) {
  if (!action) return "";
  if (!source) return `lacks ${action}`;
  return source.startsWith("statement") ? `Deny of ${action} in ${source}` : `${action} is denied by ${source}`;
}

/** @param {RequestRecord} record */
function showRecord(record) {
  const parts = Object.entries(record.time_ms ?? {}).sort(([, one], [, other]) => other - one);
  /** @type {[string, string | undefined][]} */
  const texts = [
    ["Request ID", record.id],
    ["Trace ID", record.trace_id],
    ["Ended", record.time],
    ["Node", `${record.node} (${record.api})`],
    ["Client", record.address],
    ["User", record.user],
    ["Access key", record.access_key],
    ["Request", [record.method, record.path].filter(Boolean).join(" ")],
    ["Result", resultOf(record)],
    ["Message", record.message],
    [record.denied_by ? "Denied permission" : "Missing permission", record.missing_permission],
    ["Denied by", record.denied_by],
    ["Resource", record.resource],
    ["Traffic", `${size(record.received_bytes ?? 0)} received, ${size(record.sent_bytes ?? 0)} sent`],
  ];
  return dialog({
    title: printable(record.operation),
    body: facts([
      ...texts.map(([label, text]) => /** @type {[string, string]} */ ([label, printable(text ?? "")])),
      [
        "Duration",
        [milliseconds(record.duration_ms), parts.map(([part, ms]) => h("small", "", `${part}: ${milliseconds(ms)}`))],
      ],
    ]),
  });
}

/** @type {import("./widgets.js").Column<RequestRecord>[]} */
const COLUMNS = [
  { title: "Ended", cell: ({ time }) => new Date(time).toLocaleString(), style: "number wide-only" },
  {
    title: "Request",
    cell: ({ operation, path = "" }) => [
      h("span", "name", printable(operation)),
      h("small", "name", printable(path.slice(0, PATH_CHARACTERS_MAX)), path.length > PATH_CHARACTERS_MAX && "…"),
    ],
  },
  {
    title: "Client",
    cell: ({ user = "", address }) => [h("span", "name", printable(user)), h("small", "name", address)],
    style: "roomy wide-only",
  },
  {
    title: "Result",
    style: "roomy",
    cell: (record) => [
      h("span", record.failed ? "name problem" : "name", printable(resultOf(record)), " "),
      record.slow && badge("slow", "warn"),
      h("small", "name", printable(denialOf(record))),
    ],
  },
  { title: "Duration", cell: (record) => milliseconds(record.duration_ms), style: "number wide-only" },
  {
    title: "Actions",
    cell: (record) => button("Details", () => showRecord(record), { of: `of ${record.id || record.time}` }),
    style: "tools",
  },
];

/** @param {Route} route */
function filterForm({ query }) {
  const controls = FILTERS.map(({ name, hint, choices }) => {
    const value = textOf(query[name] ?? "") ?? "";
    return choices ? select([["", "any"], ...choices], value) : input(value, { placeholder: hint });
  });
  const all = checkbox(query.all === "true");
  const element = form(
    h(
      "div",
      "filters",
      FILTERS.map(({ label }, i) => field(label, controls[i])),
    ),
    [submitButton("Filter"), field("Also successful requests, from now on", all)],
    () => {
      const chosen = FILTERS.map(({ name }, i) => [name, bytesOf(controls[i].value.trim()) || null]);
      const url = href("requests", { ...Object.fromEntries(chosen), all: all.checked ? "true" : null });
      return navigate(url, { isSamePage: true });
    },
  );
  element.role = "search";
  return element;
}

/** @type {import("./router.js").Page} */
export async function requestsPage(route) {
  const { query, signal } = route;
  const filters = Object.fromEntries([...FILTERS.map(({ name }) => name), "all"].map((name) => [name, query[name]]));
  /** @param {string} [cursor] @returns {Promise<Batch>} */
  const load = (cursor) =>
    get(withQuery("/cluster/requests", { ...filters, brief: "true", limit: RECORDS_MAX, cursor }), signal);
  const warnings = h("div", { class: "notice", role: "alert" });
  const list = h("div");
  /** @type {RequestRecord[]} */
  let records = [];
  let cursor = "";
  let lost = 0;
  /** @param {string[]} texts */
  const warn = (texts) => {
    if (warnings.textContent !== texts.join(" ")) fill(warnings, texts.join(" "));
  };
  const update = async () => {
    let batch = await load(cursor || undefined);
    const isFresh = !cursor || batch.more;
    if (cursor && batch.more) batch = await load(); // Only the newest ones would be shown anyway.
    cursor = batch.cursor;
    lost = isFresh ? 0 : lost + batch.lost;
    records = [...batch.requests.reverse(), ...(isFresh ? [] : records)].slice(0, RECORDS_MAX);
    warn([
      ...batch.unanswered.map(({ node, error }) => `The requests of ${node} are missing: ${sentence(error)}`),
      ...(lost > 0 ? [`The nodes dropped ${count(lost, "record")} before this page could read them.`] : []),
    ]);
    if (!isFresh && batch.requests.length === 0) return;
    const none = blank(
      "No matching requests",
      "Each node keeps its recent failed and slow requests until it restarts.",
    );
    const isFull = records.length === RECORDS_MAX;
    fill(
      list,
      table("Requests", records, COLUMNS, none),
      isFull && h("small", "", `These are the newest ${RECORDS_MAX}.`),
    );
  };
  try {
    await update();
  } catch (error) {
    if (!hasStatus(error, 400)) throw error;
    return [
      heading("Requests"),
      h("div", "card", filterForm(route)),
      h("p", { class: "notice name", role: "alert" }, sentence(messageOf(error))),
    ];
  }
  let isPaused = false;
  const pause = button("Pause", () => {
    isPaused = !isPaused;
    pause.textContent = isPaused ? "Follow" : "Pause";
  });
  (async () => {
    for (await sleep(FOLLOW_MS, signal); !signal.aborted; await sleep(FOLLOW_MS, signal)) {
      if (isPaused || document.hidden || document.querySelector("dialog")) continue;
      await update().catch((error) => warn([`${sentence(messageOf(error))} This page is out of date. Retrying.`]));
    }
  })();
  return [heading("Requests", [], pause), h("div", "card", filterForm(route)), warnings, h("div", "card", list)];
}
