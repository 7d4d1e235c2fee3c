// Numbers, sizes and times as text.

const SIZE_UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
const wholeNumbers = new Intl.NumberFormat("en");
const dates = new Intl.DateTimeFormat(undefined, { dateStyle: "medium", timeStyle: "short" });

/** @param {number} value */
export const number = (value) => wholeNumbers.format(value);

/** "1 file", "2 files". @param {number} value @param {string} noun */
export const count = (value, noun) => `${number(value)} ${noun}${value === 1 ? "" : "s"}`;

/** @param {number} bytes */
export function size(bytes) {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), SIZE_UNITS.length - 1);
  const value = bytes / 1024 ** power;
  return `${Number(value.toFixed(value < 100 ? 1 : 0))} ${SIZE_UNITS[power]}`;
}

/**
 * The number of bytes in a text such as "1.5 GB". Throws if it is not a size. The grammar is that of parse_size() in
 * runtime/flag_rules.cc: every unit is a power of 1024, and a fraction of a byte is rounded up.
 * @param {string} text
 */
export function parseSize(text) {
  const [, amount, unit] = /^(\d+\.?\d*|\.\d+) *(?:([kmgtp])i?)?b?$/i.exec(text.trim()) ?? [];
  const bytes = unit ? Math.ceil(Number(amount) * 1024 ** "bkmgtp".indexOf(unit.toLowerCase())) : Number(amount);
  if (Number.isInteger(bytes)) return bytes;
  throw new Error(`"${text}" is not a size. Use a form such as 4096, 500 MB or 1.5 TiB.`);
}

/** A text from which parseSize() returns exactly `bytes`. @param {number} bytes */
export const exactSize = (bytes) => (parseSize(size(bytes)) === bytes ? size(bytes) : String(bytes));

const DURATION_UNITS_MS = { d: 86_400_000, h: 3_600_000, m: 60_000, s: 1000, ms: 1 };

/** The milliseconds in a text such as "24h". Throws without a unit. @param {string} text */
export function parseDuration(text) {
  const [, amount, unit] = /^(\d+(?:\.\d+)?) *(ms|[smhd])$/.exec(text.trim()) ?? [];
  if (!unit) throw new Error(`"${text}" is not a duration. Use a form such as 10s, 30m, 8h or 7d.`);
  return Math.round(Number(amount) * DURATION_UNITS_MS[/** @type {keyof typeof DURATION_UNITS_MS} */ (unit)]);
}

/** A text from which parseDuration() returns exactly `ms`. @param {number} ms */
export function exactDuration(ms) {
  const [unit, unitMs] = Object.entries(DURATION_UNITS_MS).find(([, each]) => ms % each === 0) ?? ["ms", 1];
  return `${ms / unitMs}${unit}`;
}

/** @param {number | undefined} ms Unix time. */
export const time = (ms) => (ms ? dates.format(ms) : "");

/** @param {number} ms */
export function duration(ms) {
  if (ms < 1000) return `${Math.round(ms)} ms`;
  if (ms < 120e3) return `${Math.round(ms / 1000)} s`;
  if (ms < 7200e3) return `${Math.round(ms / 60e3)} min`;
  return ms < 172800e3 ? `${Math.round(ms / 3600e3)} h` : `${Math.round(ms / 86400e3)} days`;
}

/** Adds a full stop to a message. Its first word may be a name, so the case stays. @param {string} text */
export const sentence = (text) => (/[.!?]$/.test(text) ? text : `${text}.`);
