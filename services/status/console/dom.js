// Builds elements. Strings always become text nodes: the console never parses HTML, and its Content-Security-Policy
// makes the browser refuse any attempt to.

/** @typedef {Node | string | false | null | undefined | Children} Child */
/** @typedef {{length: number, [index: number]: Child}} Children */
/** @typedef {Record<string, string | number | boolean | undefined>} Attributes */

/** @param {Child} child @returns {(Node | string)[]} */
function flatten(child) {
  if (!child) return [];
  return typeof child === "string" || child instanceof Node ? [child] : Array.from(child).flatMap(flatten);
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes | string} attributes A string is the class. False and undefined leave an attribute out.
 * @param {Child[]} children
 */
export function h(tag, attributes = "", ...children) {
  const element = document.createElement(tag);
  const all = typeof attributes === "string" ? { class: attributes || undefined } : attributes;
  for (const [name, value] of Object.entries(all)) {
    if (value !== false && value !== undefined) element.setAttribute(name, value === true ? "" : String(value));
  }
  element.append(...flatten(children));
  return element;
}

/** An element of index.html. @param {string} id */
export const byId = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

const FOCUSABLE = "a, button, input, select, textarea, [tabindex]";

/** @param {Element} element */
const identity = (element) => `${element.tagName} ${element.getAttribute("aria-label") ?? element.textContent}`;

/**
 * Replaces the children. If one of them had the focus, its counterpart gets it, or else the page's heading.
 * @param {HTMLElement} parent @param {Child[]} children
 */
export function fill(parent, ...children) {
  const focused = parent.contains(document.activeElement) ? document.activeElement : null;
  parent.replaceChildren(...flatten(children));
  if (!focused) return;
  const counterpart = [...parent.querySelectorAll(FOCUSABLE)].find((each) => identity(each) === identity(focused));
  if (counterpart instanceof HTMLElement) counterpart.focus({ preventScroll: true });
  if (document.activeElement === document.body) focusHeading();
}

export function focusHeading() {
  byId("main").querySelector("h1")?.focus({ preventScroll: true });
}

// Outlines on a grid of 20 by 20.
const ICONS = {
  overview: "M3 3h6v8H3zM12 3h5v4h-5zM12 10h5v7h-5zM3 14h6v3H3z",
  bucket: "M3 5c0-2.7 14-2.7 14 0S3 7.7 3 5l2 11c.5 2 9.5 2 10 0l2-11",
  folder: "M2.5 4.5h5l2 2h8v9.5h-15z",
  file: "M5 2.5h6.5l4 4v11H5zM11.5 2.5v4h4",
  table: "M3 4h14v12H3zM3 8h14M3 12h14M8 4v12",
  search: "M14 8.5a5.5 5.5 0 1 1-11 0 5.5 5.5 0 0 1 11 0zM12.5 12.5L17 17",
  user: "M13 6.5a3 3 0 1 1-6 0 3 3 0 0 1 6 0zM4 17c0-6 12-6 12 0",
  key: "M10 13a3.5 3.5 0 1 1-7 0 3.5 3.5 0 0 1 7 0zM9 10.5L16.5 3M14 5.5L16.5 8",
  nodes: "M3 3.5h14v5H3zM3 11.5h14v5H3zM6 6h1M6 14h1",
  mount: "M3 4h14v9H3zM7 16.5h6M10 13v3.5",
  list: "M3 5h1M7 5h10M3 10h1M7 10h10M3 15h1M7 15h10",
  chart: "M3 17h14M5.5 14v-4M10 14V4M14.5 14V7.5",
  pulse: "M2 10h4l2.5-6 3 12 2.5-6h4",
  download: "M10 3v10M6 9l4 4 4-4M4 17h12",
  share: "M8 12l4-4M9 6l1.5-1.5a3.5 3.5 0 0 1 5 5L14 11M11 14l-1.5 1.5a3.5 3.5 0 0 1-5-5L6 9",
  edit: "M3.5 16.5l1-4 9-9 3 3-9 9zM11.5 5.5l3 3",
  delete: "M3.5 5.5h13M8 5.5V3h4v2.5M5 5.5L6 17h8l1-11.5",
  close: "M5 5l10 10M15 5L5 15",
};

/** @typedef {keyof typeof ICONS} IconName */

/** @param {IconName} name */
export function icon(name) {
  const namespace = "http://www.w3.org/2000/svg";
  const svg = document.createElementNS(namespace, "svg");
  svg.setAttribute("class", `icon ${name}`);
  svg.setAttribute("viewBox", "0 0 20 20");
  svg.setAttribute("aria-hidden", "true");
  svg.appendChild(document.createElementNS(namespace, "path")).setAttribute("d", ICONS[name]);
  return svg;
}
