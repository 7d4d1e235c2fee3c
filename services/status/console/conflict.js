// What an editor does when the server refuses to overwrite a change that the user has not seen.
import { hasStatus } from "./api.js";
import { fill, h } from "./dom.js";
import { field, textarea } from "./forms.js";

/**
 * The headers that make a change conditional on what a read returned.
 * @param {XMLHttpRequest | null} response Null if there was nothing.
 * @returns {Record<string, string>}
 */
export const ifStill = (response) =>
  response
    ? { "If-Match": (response.getResponseHeader("ETag") ?? "").replace(/^W\//, "") }
    : { "If-None-Match": "*" };

/**
 * Returns an element for the editor, and a function that saves. After a 412 the element shows the current state, which
 * the next attempt then expects.
 * @template State
 * @param {object} editor
 * @param {string} editor.noun
 * @param {State} editor.seen The state that the editor was filled from.
 * @param {() => Promise<State>} editor.load
 * @param {(state: State) => string | null} editor.describe Null if it was deleted.
 * @param {(expected: State) => Promise<unknown>} editor.write
 */
export function guardedSave({ noun, seen, load, describe, write }) {
  const conflict = h("div", "stack");
  let expected = seen;
  const save = async () => {
    try {
      return await write(expected);
    } catch (error) {
      if (!hasStatus(error, 412)) throw error;
    }
    expected = await load();
    const text = describe(expected);
    fill(conflict, text !== null && field(`Current ${noun}`, textarea(text, { readonly: true, rows: 6 })));
    throw new Error(
      text === null
        ? `Not saved: someone else has deleted this ${noun}. Save again to recreate it.`
        : `Not saved: someone else has changed this ${noun}. Include their change, or save again to overwrite it.`,
    );
  };
  return { conflict, save };
}

/** Explains a 412 of a deletion. @param {string} noun */
export const notDeleted = (noun) => (/** @type {unknown} */ error) => {
  if (hasStatus(error, 412)) error.message = `Not deleted: someone else has changed this ${noun}. Cancel to see it.`;
  throw error;
};
