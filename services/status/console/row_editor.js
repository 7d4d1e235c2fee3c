// Changes one row of a table by compare-and-swap on the version that the user has seen.
import { call, get, hasStatus } from "./api.js";
import { fill, h } from "./dom.js";
import { checkbox, confirmed, dialog, field, input, textarea } from "./forms.js";
import { arrayOf, bytesOf, shown, textOf, withQuery } from "./names.js";
/** @import { Bytes } from "./names.js" */
/** @import { Row } from "./tables.js" */

const ABSENT_VERSION = "0";

/** Returns null unless a text area would keep the bytes intact. It changes carriage returns. @param {Bytes} value */
function editableText(value) {
  const text = textOf(value);
  return text === null || /[^\P{Cc}\n\t]/u.test(text) ? null : text;
}

/** @param {string} text @returns {Bytes} */
function fromBase64(text) {
  try {
    return atob(text);
  } catch {
    throw new Error("The value is not valid base64.");
  }
}

/** @param {unknown} error @returns {error is {body: {current: Row | null}}} */
const isVersionMismatch = (error) => hasStatus(error, 409) && error.body.code === "VersionMismatch";

/** @param {string} tableUrl @param {boolean} canWrite @param {Bytes} [key] Undefined for a new row. */
export async function editRow(tableUrl, canWrite, key) {
  /** @type {Row | null} */
  const row = key === undefined ? null : await get(withQuery(`${tableUrl}/row`, { key }));
  const text = editableText(atob(row?.value ?? ""));
  const keyInput = input("", { required: true });
  const editor = textarea(text ?? row?.value ?? "", { readonly: !canWrite });
  const isBase64 = checkbox(text === null, { disabled: !canWrite });
  const conflict = h("div", "stack");
  let expected = { key, version: row?.version ?? ABSENT_VERSION };
  const save = async () => {
    const target = key ?? bytesOf(keyInput.value);
    const version = target === expected.key ? expected.version : ABSENT_VERSION;
    const body = arrayOf(isBase64.checked ? fromBase64(editor.value) : bytesOf(editor.value));
    try {
      await call("PUT", withQuery(`${tableUrl}/row`, { key: target, version }), { body });
    } catch (error) {
      if (!isVersionMismatch(error)) throw error;
      const { current } = error.body;
      expected = { key: target, version: current?.version ?? ABSENT_VERSION };
      const value = atob(current?.value ?? "");
      fill(
        conflict,
        current &&
          field(
            `Current value (version ${current.version})`,
            textarea(editableText(value) ?? shown(value), { readonly: true, rows: 4 }),
          ),
      );
      if (!current) {
        throw new Error("Not saved: someone else has deleted this row. Save again to recreate it.", { cause: error });
      }
      throw new Error(
        `Not saved: ${row ? "someone else has changed this row" : "this key already exists"}. ` +
          "Save again to replace the current value.",
        { cause: error },
      );
    }
  };
  await dialog({
    title: key === undefined ? "Add row" : shown(key),
    body: [
      !row && field("Key", keyInput),
      field("Value", editor, row ? `Version ${row.version}` : undefined),
      field("The value is written in base64", isBase64),
      canWrite && row?.leased && h("p", "notice", "This row has a lease. After you save it, it no longer expires."),
      conflict,
    ],
    submit: canWrite ? "Save" : undefined,
    action: save,
  });
}

/** @param {string} tableUrl @param {Row} row */
export function removeRow(tableUrl, row) {
  const key = atob(row.key);
  return confirmed(`Delete "${shown(key)}"?`, "This cannot be undone.", "Delete", async () => {
    try {
      await call("DELETE", withQuery(`${tableUrl}/row`, { key, version: row.version }));
    } catch (error) {
      if (!isVersionMismatch(error)) throw error;
      throw new Error("Not deleted: someone else has changed this row. Cancel to see its current value.", {
        cause: error,
      });
    }
  });
}
