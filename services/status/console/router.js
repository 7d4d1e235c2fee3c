// Every page has a URL of the form /#/PART/PART?NAME=VALUE. Browsers leave a fragment as it is, so parts may be empty,
// "." or "..", as in object keys.
import { decode, encode, withQuery } from "./names.js";
/** @import { Bytes, Query } from "./names.js" */
/** @import { Child } from "./dom.js" */

/**
 * @typedef {object} Route
 * @property {string} section The first part.
 * @property {Bytes[]} parts The other parts.
 * @property {Record<string, Bytes | undefined>} query
 * @property {AbortSignal} signal Aborted when the page is left or refreshed.
 *
 * @typedef {(route: Route) => Child | Promise<Child>} Page Loads a page's data and returns its content.
 */

/** @type {(isSamePage: boolean) => Promise<void>} */
let render = async () => {};

/** @param {typeof render} renderer Shows the page of the current URL. */
export function startRouter(renderer) {
  render = renderer;
  addEventListener("popstate", () => render(false));
}

/** @param {AbortSignal} signal @returns {Route} */
export function currentRoute(signal) {
  const [, path, search = ""] = /^#?\/?([^?]*)(?:\?(.*))?$/s.exec(location.hash) ?? [];
  const [section, ...parts] = path.split("/").map(decode);
  const pairs = search
    .split("&")
    .filter(Boolean)
    .map((pair) => pair.split("=").map(decode));
  return { section, parts, query: Object.fromEntries(pairs), signal };
}

/** @param {Bytes} path Such as "files/users/ada/". @param {Query} [query] */
export const href = (path, query = {}) => withQuery(`#/${path.split("/").map(encode).join("/")}`, query);

/** The URL of `route` with some parameters changed. @param {Route} route @param {Query} changes */
export const hrefWith = (route, changes) =>
  href([route.section, ...route.parts].join("/"), { ...route.query, ...changes });

/** @param {string} url @param {{isSamePage?: boolean, replace?: boolean, state?: unknown}} [options] */
export function navigate(url, { isSamePage = false, replace = false, state = null } = {}) {
  history[replace || url === location.hash ? "replaceState" : "pushState"](state, "", url);
  return render(isSamePage);
}

/** For a page that only leads to another one. @param {string} url */
export function redirect(url) {
  navigate(url, { replace: true });
  return null;
}

/** Loads the current page again, keeping the focus and the scroll position. */
export const refresh = () => render(true);
