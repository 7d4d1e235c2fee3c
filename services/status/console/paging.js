// Lists show one page at a time, so their size in the browser does not depend on the number of entries. The page's
// cursor is in the URL, and the cursors of the preceding pages are in the history entry.
import { h } from "./dom.js";
import { input } from "./forms.js";
import { bytesOf, textOf } from "./names.js";
import { hrefWith, navigate } from "./router.js";
import { actions, button } from "./widgets.js";
/** @import { Bytes } from "./names.js" */
/** @import { Route } from "./router.js" */

export const PAGE_ROWS = 100;
const TRAIL_CURSORS_MAX = 200;

/** @param {Route} route @param {Bytes | null | undefined} next The cursor of the next page, if there is one. */
export function pager(route, next) {
  const cursor = route.query.page;
  if (!cursor && !next) return null;
  /** @type {(Bytes | undefined)[]} */
  const trail = history.state?.trail ?? [];
  /**
   * @param {string} text @param {boolean} isEnabled
   * @param {Bytes | null | undefined} page @param {typeof trail} kept
   */
  const step = (text, isEnabled, page, kept) => {
    const element = button(
      text,
      async () => {
        await navigate(hrefWith(route, { page }), { isSamePage: true, state: { trail: kept } });
        scrollTo(0, 0);
      },
      { of: "page" },
    );
    element.disabled = !isEnabled;
    return element;
  };
  return h(
    "nav",
    { class: "pager", "aria-label": "Pages" },
    actions(
      step("First", Boolean(cursor), null, []),
      step("Previous", trail.length > 0, trail.at(-1), trail.slice(0, -1)),
      step("Next", Boolean(next), next, [...trail, cursor].slice(-TRAIL_CURSORS_MAX)),
    ),
  );
}

/** One page of a list that the API returns whole. @template Item @param {Route} route @param {Item[]} items */
export function pageOf(route, items) {
  const start = Number(route.query.page) || 0;
  const end = start + PAGE_ROWS;
  return { rows: items.slice(start, end), pages: pager(route, end < items.length ? String(end) : null) };
}

/** A field that Enter copies into a parameter of the URL. @param {Route} route @param {string} parameter */
export function filterBox(route, parameter, /** @type {string} */ label) {
  const control = input(textOf(route.query[parameter] ?? "") ?? "", {
    type: "search",
    "aria-label": label,
    placeholder: label,
  });
  const element = h("form", { class: "filter", role: "search" }, control);
  element.addEventListener("submit", (event) => {
    event.preventDefault();
    navigate(hrefWith(route, { [parameter]: bytesOf(control.value) || null, page: null }), { isSamePage: true });
  });
  return element;
}
