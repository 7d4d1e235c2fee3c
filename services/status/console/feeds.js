// What replication rules and webhooks share: their administration under /api/feeds, and their state.
import { callJson, hasStatus } from "./api.js";
import { h } from "./dom.js";
import { sentence } from "./format.js";
import { field, input, textarea } from "./forms.js";
import { badge } from "./widgets.js";
/** @import { Tone } from "./widgets.js" */

/**
 * @typedef {object} Feed
 * @property {"replication" | "webhook"} kind
 * @property {string} name
 * @property {string} version Of its definition.
 * @property {string} target
 * @property {string} state
 * @property {string} error
 * @property {number} lag_ms
 * @property {number} backlog
 * @property {number} set_aside
 * @property {number} gaps
 */

/** @type {Record<string, Tone>} */
const TONES = { following: "good", paused: "warn", failing: "bad", stopped: "bad" };

/** The audit log records each call, so pages do not poll it. @param {object} json @param {AbortSignal} [signal] */
export const callFeeds = (json, signal) => callJson("PUT", "/api/feeds", { json, signal });

/**
 * Fails with 412 unless the definition is still the one that the user has seen.
 * @param {Pick<Feed, "kind" | "name" | "version">} feed @param {string} action @param {object} [fields]
 */
export const changeFeed = ({ kind, name, version }, action, fields) =>
  callFeeds({ kind, name, action, expected_version: version, ...fields });

/** @param {Feed["kind"]} kind @param {string} name @param {object} fields */
export const createFeed = (kind, name, fields) =>
  changeFeed({ kind, name, version: "0" }, kind === "webhook" ? "set" : "add", fields).catch((error) => {
    throw hasStatus(error, 412) ? new Error(`The name "${name}" is already in use in this cluster.`) : error;
  });

/** @param {Feed} feed */
export const feedBadge = ({ state }) => badge(state, TONES[state]);

/** @param {Feed} feed */
export const feedError = ({ error }) => error && h("p", "problem name", sentence(error));

export const nameInput = () => input("", { required: true, maxlength: 64 });

/** With this `autocomplete`, browsers do not fill in the console's own login. @param {boolean} [required] */
export const secretInput = (required) => input("", { type: "password", autocomplete: "new-password", required });

/** @param {string} ifEmpty */
export function caField(ifEmpty) {
  const control = textarea("", { rows: 2 });
  return { control, element: field("CA certificate", control, `In PEM format, for a private CA. ${ifEmpty}`) };
}
