// The elements that all pages share.
import { ApiError, isAborted, messageOf, sleep } from "./api.js";
import { byId, fill, h, icon } from "./dom.js";
import { sentence } from "./format.js";
import { refresh } from "./router.js";
/** @import { Child, IconName } from "./dom.js" */

/** @typedef {"good" | "warn" | "bad" | ""} Tone */

const TOAST_MS = 5000;
const POLL_MS = 2000;

let toastTimer = 0;

/** Announces the result of an action. An error stays until it is dismissed. @param {string} text @param {Tone} tone */
export function toast(text, tone = "good") {
  const dismiss = () => fill(byId("toast"));
  clearTimeout(toastTimer);
  fill(byId("toast"), h("div", `card ${tone}`, h("p", "name", text), iconButton("close", "Dismiss", dismiss)));
  if (tone !== "bad") toastTimer = setTimeout(dismiss, TOAST_MS);
}

/** Runs `action` on a click, one at a time, and reports its failure. @param {HTMLElement} element */
function onClick(element, /** @type {() => unknown} */ action) {
  element.addEventListener("click", async () => {
    if (element.ariaBusy) return;
    element.ariaBusy = "true";
    try {
      await action();
    } catch (error) {
      if (!isAborted(error)) toast(sentence(messageOf(error)), "bad");
    }
    element.ariaBusy = null;
  });
}

/**
 * @param {string} text @param {() => unknown} action
 * @param {{kind?: "primary" | "danger", of?: string}} [options] `of` names the object for screen readers.
 */
export function button(text, action, { kind, of } = {}) {
  const element = h("button", { type: "button", class: kind, "aria-label": of && `${text} ${of}` }, text);
  onClick(element, action);
  return element;
}

/** @param {IconName} name @param {string} label @param {() => unknown} action */
export function iconButton(name, label, action) {
  const element = h("button", { type: "button", class: "plain", "aria-label": label, title: label }, icon(name));
  onClick(element, action);
  return element;
}

/** @param {string} url @param {Child[]} children */
export const link = (url, ...children) => h("a", { href: url }, children);

/** A name with an icon, linked if there is a URL. @param {IconName} kind @param {string} name @param {string} [url] */
export const named = (kind, name, url) =>
  h(url ? "a" : "span", { class: "named", href: url }, icon(kind), h("span", "name", name));

/** @param {string} text @param {Tone} [tone] */
export const badge = (text, tone = "") => h("span", `badge ${tone}`, text);

/** @param {Child[]} children */
export const actions = (...children) => h("div", "actions", children);

/** @param {string} label @param {number} [value] Undefined if unknown. @param {number} [max] @param {Tone} [tone] */
export const progress = (label, value, max, tone = "") =>
  h("progress", { "aria-label": label, value, max: max || 1, class: tone });

/** @typedef {{text: string, url?: string}} Crumb */

/** The page's title, with the path to it and its main actions. @param {string} title @param {Crumb[]} crumbs */
export function heading(title, crumbs = [], /** @type {Child} */ buttons = null) {
  const trail = crumbs.map(({ text, url }) => h("li", "name", url ? link(url, text) : text));
  return h(
    "div",
    "heading",
    h(
      "div",
      "",
      trail.length > 0 && h("nav", { "aria-label": "Breadcrumb" }, h("ol", "crumbs", trail)),
      h("h1", { tabindex: -1, class: "name" }, title),
    ),
    actions(buttons),
  );
}

/** @param {string} current @param {(false | [text: string, url: string])[]} entries */
export function tabs(current, entries) {
  const links = entries
    .filter((entry) => entry !== false)
    .map(([text, url]) => h("a", { href: url, "aria-current": text === current && "page" }, text));
  return links.length > 1 && h("nav", { class: "tabs", "aria-label": "Views" }, links);
}

/** @param {string} title @param {Child} buttons @param {Child[]} children */
export const card = (title, buttons, ...children) =>
  h(
    "section",
    { class: "card", "aria-label": title },
    h("div", "card-head", h("h2", "", title), actions(buttons)),
    children,
  );

/** Labels with their values. One without a value is left out. @param {[label: string, value: Child][]} entries */
export const facts = (entries) =>
  h(
    "dl",
    "facts",
    entries.map(([label, value]) => value && [h("dt", "", label), h("dd", "name", value)]),
  );

/** An empty or failed view. @param {string} title @param {Child} [text] @param {Child} [buttons] */
export const blank = (title, text, buttons) => h("div", "blank", h("h2", "", title), h("p", "", text), buttons);

/** @param {unknown} error */
export function failure(error) {
  const status = error instanceof ApiError ? error.status : 0;
  const title = { 403: "Permission denied", 404: "Not found" }[status];
  return [
    heading(title ?? "Cannot load this page"),
    h(
      "div",
      { class: "card blank", role: "alert" },
      h("p", "name", sentence(messageOf(error))),
      status === 403 && h("p", "", "Ask an administrator for access."),
      button("Try again", refresh),
    ),
  ];
}

/**
 * @template Row
 * @typedef {object} Column
 * @property {Child} title
 * @property {(row: Row) => Child} cell
 * @property {string} [style] Classes: "number" aligns right, "wide-only" is hidden on phones, "tools" holds buttons.
 */

/** @template Row @param {string} label @param {Row[]} rows @param {Column<Row>[]} columns @param {Child} ifEmpty */
export function table(label, rows, columns, ifEmpty) {
  if (rows.length === 0) return ifEmpty;
  const titles = columns.map(({ title, style }) =>
    h("th", { scope: "col", class: style }, style === "tools" ? h("span", "unseen", title) : title),
  );
  return h(
    "div",
    "scroller",
    h(
      "table",
      { "aria-label": label },
      h("thead", "", h("tr", "", titles)),
      h(
        "tbody",
        "",
        rows.map((row) =>
          h(
            "tr",
            "",
            columns.map(({ cell, style }) => h("td", style, cell(row))),
          ),
        ),
      ),
    ),
  );
}

/**
 * A view that reloads its data until `signal` is aborted. If the node stops responding, it keeps the last data and
 * says so.
 * @template Data
 * @param {AbortSignal} signal @param {() => Promise<Data>} load @param {(data: Data) => Child} render
 */
export async function polled(signal, load, render) {
  const warning = h("p", { class: "notice", role: "alert", hidden: true });
  const view = h("div", "stack", render(await load()));
  (async () => {
    for (await sleep(POLL_MS, signal); !signal.aborted; await sleep(POLL_MS, signal)) {
      // A dialog returns the focus to the button that opened it, so that button must stay.
      if (document.hidden || document.querySelector("dialog")) continue;
      try {
        const next = h("div", "stack", render(await load()));
        if (!next.isEqualNode(view)) fill(view, [...next.childNodes]);
        warning.hidden = true;
      } catch (error) {
        warning.textContent = `${sentence(messageOf(error))} This page is out of date. Retrying.`;
        warning.hidden = false;
      }
    }
  })();
  return [warning, view];
}
