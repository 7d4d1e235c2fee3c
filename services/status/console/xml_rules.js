// A bucket setting that is a list of rules in one XML document, of which the console changes one at a time.
import { call, orNull } from "./api.js";
import { ifStill } from "./conflict.js";
import { tag, textTag } from "./s3.js";

/** @param {Element} element @returns {string} */
export const xmlOf = ({ localName, children, textContent }) =>
  children.length > 0 ? tag(localName, ...[...children].map(xmlOf)) : textTag(localName, textContent ?? "");

/** @param {XMLHttpRequest | null} response */
const rulesIn = (response) => [...(response?.responseXML?.documentElement.children ?? [])];

/**
 * Returns the rules, and a function that replaces, adds (no `old`) or removes (empty `xml`) one of them. That function
 * reads the rules again, so as to keep what others have changed.
 * @param {string} url @param {string} root The document's element. @param {AbortSignal} signal
 * @param {"PUT" | "DELETE"} whenEmpty The method that removes the last rule.
 */
export async function loadRules(url, root, whenEmpty, signal) {
  const load = () => orNull(call("GET", url, { signal }));
  /** @param {Element | undefined} old @param {string} xml */
  const replace = async (old, xml) => {
    const current = await load();
    const rules = rulesIn(current).map(xmlOf);
    const position = old ? rules.indexOf(xmlOf(old)) : rules.length;
    if (position < 0) throw new Error("Not saved: someone else has changed this rule. Cancel to see it.");
    if (rules.some((each, i) => each === xml && i !== position)) throw new Error("The bucket already has this rule.");
    rules[position] = xml;
    const method = rules.join("") ? "PUT" : whenEmpty;
    await call(method, url, { headers: ifStill(current), body: method === "PUT" ? tag(root, ...rules) : undefined });
  };
  return { rules: rulesIn(await load()), replace };
}
