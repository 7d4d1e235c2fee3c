// Key-value tables: their list, their rows, and a live view of changes.
import { ApiError, call, get, may, messageOf, sleep } from "./api.js";
import { fill, h } from "./dom.js";
import { sentence, size } from "./format.js";
import { dialog, field, input } from "./forms.js";
import { bytesOf, encode, justBefore, shown, withQuery } from "./names.js";
import { PAGE_ROWS, filterBox, pager } from "./paging.js";
import { href, hrefWith, navigate } from "./router.js";
import { editRow, removeRow } from "./row_editor.js";
import { badge, blank, button, card, heading, iconButton, named, table, toast } from "./widgets.js";
/** @import { Route } from "./router.js" */

/**
 * @typedef {{name: string, readable: boolean, writable: boolean}} Table
 * @typedef {{key: string, value: string | null, size: number, version: string, leased: boolean}} Row In base64.
 */

const VALUE_SHOWN_CHARACTERS = 120;
const CHANGES_SHOWN_MAX = 50;
const WATCH_PAUSE_MS = 250;
const WATCH_RETRY_MS = 2000;

/** @param {string} name */
const tableUrl = (name) => `/api/tables/${encode(name)}`;

/** @param {Row} row */
function valueOf({ value, size: bytes }) {
  if (value === null) return h("span", "soft", size(bytes));
  const text = shown(atob(value));
  return h("code", "name", text.length > VALUE_SHOWN_CHARACTERS ? `${text.slice(0, VALUE_SHOWN_CHARACTERS)}…` : text);
}

/**
 * Shows the changes after `cursor` until the page is left, and calls `reload` after each batch.
 * @param {string} url @param {Route} route @param {string} cursor @param {() => Promise<void>} reload
 */
function changesCard(url, { query: { prefix }, signal }, cursor, reload) {
  const status = h("p", { class: "soft", role: "status" }, "Waiting for changes.");
  const list = h("ol", "changes");
  /** @param {Row & {deleted: boolean}} change */
  const item = (change) =>
    h(
      "li",
      "",
      h("small", "", new Date().toLocaleTimeString()),
      badge(change.deleted ? "delete" : "put", change.deleted ? "warn" : "good"),
      h("strong", "name", shown(atob(change.key))),
      !change.deleted && valueOf(change),
    );
  (async () => {
    while (!signal.aborted) {
      try {
        const batch = await get(withQuery(`${url}/watch`, { prefix, cursor, wait_s: 10 }), signal);
        if (batch.lost || batch.changes.length > 0) await reload();
        cursor = batch.cursor;
        const items = batch.changes.slice(-CHANGES_SHOWN_MAX).map(item).reverse();
        if (batch.lost) items.push(h("li", "soft", "Some changes were missed. The rows were reloaded."));
        fill(list, [...items, ...list.children].slice(0, CHANGES_SHOWN_MAX));
        status.textContent = list.firstChild ? "" : "Waiting for changes.";
        await sleep(WATCH_PAUSE_MS, signal);
      } catch (error) {
        status.textContent = `${sentence(messageOf(error))} Retrying.`;
        await sleep(WATCH_RETRY_MS, signal);
      }
    }
  })();
  return card("Changes", badge("live", "good"), status, list);
}

/** @param {string} name */
async function removeTable(name) {
  const typed = input("", { required: true });
  const isDone = await dialog({
    title: `Delete the table "${name}"?`,
    body: [h("p", "", "All its rows are deleted. This cannot be undone."), field("Type its name to confirm", typed)],
    submit: "Delete",
    isDangerous: true,
    action: () => {
      if (typed.value !== name) throw new Error("The name does not match.");
      return call("DELETE", tableUrl(name));
    },
  });
  if (!isDone) return;
  toast(`Deleted the table "${name}".`);
  await navigate(href("tables"));
}

/** @param {Route} route @param {Table} info */
async function rowsPage(route, { name, readable, writable }) {
  const {
    query: { prefix, page, watch },
    signal,
  } = route;
  const url = tableUrl(name);
  const pages = h("div");
  const rowsView = h("div");
  /** @returns {Promise<void>} */
  const reload = async () => {
    if (!readable) return fill(rowsView, blank("Permission denied", "You may write to this table, but not read it."));
    /** @type {{rows: Row[], next: string | null}} */
    const { rows, next } = await get(withQuery(`${url}/rows`, { prefix, cursor: page, limit: PAGE_ROWS }), signal);
    fill(pages, pager(route, next));
    /** @param {Row} row */
    const keyOf = (row) => shown(atob(row.key));
    /** @param {Row} row */
    const open = (row) => editRow(url, writable, atob(row.key)).then(reload);
    return fill(
      rowsView,
      table(
        "Rows",
        rows,
        [
          { title: "Key", cell: (row) => [h("span", "name", keyOf(row)), " ", row.leased && badge("leased")] },
          { title: "Value", cell: valueOf },
          { title: "Version", cell: (row) => row.version, style: "number wide-only" },
          {
            title: "Actions",
            style: "tools",
            cell: (row) =>
              writable
                ? [
                    iconButton("edit", `Edit ${keyOf(row)}`, () => open(row)),
                    iconButton("delete", `Delete ${keyOf(row)}`, () => removeRow(url, row).then(reload)),
                  ]
                : button("View", () => open(row), { of: keyOf(row) }),
          },
        ],
        blank(prefix || page ? "No matching rows" : "This table is empty"),
      ),
    );
  };
  // The watch starts before the rows are read, so that no change falls between the two.
  const start = watch && readable && (await get(withQuery(`${url}/watch`, { prefix }), signal));
  const isEtcd = name === "etcd:keys";
  await reload().catch((error) => {
    if (!isEtcd || error.status !== 403) throw error;
    fill(rowsView, blank("Permission denied", "Filter by a prefix whose keys you may read."));
  });
  const watchButton = button("Watch", () =>
    navigate(hrefWith(route, { watch: watch ? null : 1 }), { isSamePage: true }),
  );
  watchButton.ariaPressed = String(Boolean(watch));
  return [
    heading(
      name,
      [{ text: "Tables", url: href("tables") }],
      [
        writable && !isEtcd && may("kv:DeleteTable") && button("Delete table", () => removeTable(name)),
        readable && watchButton,
        writable && button("Add row", () => editRow(url, true).then(reload), { kind: "primary" }),
      ],
    ),
    start && changesCard(url, route, start.cursor, reload),
    h("div", "card", readable && h("div", "toolbar", filterBox(route, "prefix", "Filter by prefix"), pages), rowsView),
  ];
}

async function createTable() {
  const name = input("", { required: true });
  const action = () => call("PUT", tableUrl(bytesOf(name.value)));
  if (!(await dialog({ title: "Create table", body: field("Name", name), submit: "Create", action }))) return;
  await navigate(href(`tables/${bytesOf(name.value)}`));
}

/** @type {import("./router.js").Page} */
export async function tablesPage(route) {
  const [name] = route.parts;
  const query = name ? { after: justBefore(name), limit: 1 } : { after: route.query.page, limit: PAGE_ROWS };
  /** @type {{tables: Table[], next: string | null}} */
  const { tables, next } = await get(withQuery("/api/tables", query), route.signal);
  if (name && tables[0]?.name === name) return rowsPage(route, tables[0]);
  if (name) throw new ApiError(404, `The table "${shown(name)}" does not exist, or you have no access to it.`);
  return [
    heading("Tables", [], may("kv:CreateTable") && button("Create table", createTable, { kind: "primary" })),
    h(
      "div",
      "card",
      table(
        "Tables",
        tables,
        [
          { title: "Name", cell: (each) => named("table", each.name, href(`tables/${each.name}`)) },
          {
            title: "Access",
            cell: ({ readable, writable }) =>
              badge(readable && writable ? "read and write" : readable ? "read-only" : "write-only"),
          },
        ],
        blank("No tables", "A table is an ordered key-value store with compare-and-swap and watches."),
      ),
      pager(route, next),
    ),
  ];
}
