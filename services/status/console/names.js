// Paths, object keys and table keys are bytes, and need not be UTF-8. The console keeps them as Bytes: strings with one
// character per byte, like the result of atob(). They compare in the server's order and convert without loss.

/** @typedef {string} Bytes */

const strictUtf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** @param {string} character */
const hex = (character) => character.charCodeAt(0).toString(16).toUpperCase().padStart(2, "0");

/** @param {string} text @returns {Bytes} */
export const bytesOf = (text) => Array.from(new TextEncoder().encode(text), (b) => String.fromCharCode(b)).join("");

/** @param {Bytes} bytes */
export const arrayOf = (bytes) => Uint8Array.from(bytes, (character) => character.charCodeAt(0));

/** Returns null unless the bytes are UTF-8. @param {Bytes} bytes */
export function textOf(bytes) {
  try {
    return strictUtf8.decode(arrayOf(bytes));
  } catch {
    return null;
  }
}

/** For display: invalid bytes, control characters and bidirectional overrides become escapes. @param {Bytes} bytes */
export function shown(bytes) {
  const text = textOf(bytes) ?? bytes.replace(/[\x80-\xff]/g, (byte) => `\\x${hex(byte)}`);
  return text
    .replace(/\p{Cc}/gu, (character) => `\\x${hex(character)}`)
    .replace(/[\p{Bidi_Control}\u2028\u2029]/gu, (character) => `\\u${hex(character).padStart(4, "0")}`);
}

/** The same for a text. @param {string} text */
export const printable = (text) => shown(bytesOf(text));

/** Percent-encodes everything but letters, digits and -._~ @param {Bytes} bytes */
export const encode = (bytes) => bytes.replace(/[^\w.~-]/g, (byte) => `%${hex(byte)}`);

/** Undoes percent-encoding. A plus sign and an incomplete escape stay. @param {string} text @returns {Bytes} */
export const decode = (text) =>
  bytesOf(text).replace(/%([0-9a-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16)));

/** @typedef {Record<string, Bytes | number | null | undefined>} Query */

/** Appends a query string, leaving out null and undefined. @param {string} path @param {Query} query */
export function withQuery(path, query) {
  const pairs = Object.entries(query)
    .filter(([, value]) => value !== null && value !== undefined)
    .map(([name, value]) => `${name}=${encode(String(value))}`);
  return pairs.length ? `${path}?${pairs.join("&")}` : path;
}

/** The `after` parameter that makes a listing start at `name`. @param {Bytes} name Not empty. */
export const justBefore = (name) =>
  `${name.slice(0, -1)}${String.fromCharCode(Math.max(name.charCodeAt(name.length - 1) - 1, 1))}\xff`;

/** Everything up to and including the last slash. @param {Bytes} path */
export const folderOf = (path) => path.slice(0, path.lastIndexOf("/") + 1);

/** Everything after the last slash. @param {Bytes} path */
export const nameOf = (path) => path.slice(path.lastIndexOf("/") + 1);
