// The user's own access keys, and their rotation.
import { call, callJson, get, loadSession, session } from "./api.js";
import { h } from "./dom.js";
import { duration, time } from "./format.js";
import { confirmed, copyField, dialog } from "./forms.js";
import { policyCheckView } from "./policy_check.js";
import { href, refresh } from "./router.js";
import { badge, blank, button, heading, iconButton, named, table, tabs, toast } from "./widgets.js";

/** @typedef {{name: string, secret: string}} NewKey */

const OWN_KEYS = "/access/own-keys";
const EXPIRY_WARNING_MS = 14 * 86_400_000;

/** @typedef {{name: string, disabled?: boolean, expires?: string, policy?: object}} Key */

/** The server reads a time without a zone as UTC. @param {string} expires */
export const expiryMs = (expires) => Date.parse(/T[\d:.]+$/.test(expires) ? `${expires}Z` : expires);

/** @param {Key} key */
export function keyBadges({ disabled, expires, policy }) {
  const leftMs = expires ? expiryMs(expires) - Date.now() : Infinity;
  return [
    disabled && badge("disabled", "warn"),
    policy && badge("restricted"),
    leftMs <= 0
      ? badge("expired", "bad")
      : leftMs < EXPIRY_WARNING_MS && badge(`expires in ${duration(leftMs)}`, "warn"),
  ];
}

/** @type {import("./widgets.js").Column<Key>} */
export const EXPIRY_COLUMN = {
  title: "Expires",
  cell: ({ expires }) => (expires ? time(expiryMs(expires)) || expires : h("span", "soft", "Never")),
  style: "wide-only",
};

/** @param {NewKey} key */
const newKeyFields = ({ name, secret }) => [
  copyField("Access key", name),
  copyField("Secret key", secret),
  h("p", "notice", "Save the secret key now. It cannot be shown again."),
];

/** @param {NewKey} key */
export const showNewKey = (key) => dialog({ title: "New access key", body: newKeyFields(key) });

/** The old key is deleted only after the user has seen the new secret and has confirmed. @param {string} old */
async function rotate(old) {
  /** @type {NewKey} */
  const key = await callJson("POST", OWN_KEYS);
  const isDone = await dialog({
    title: "New access key",
    body: [
      newKeyFields(key),
      h(
        "p",
        "",
        `Switch your programs to the new key, then delete ${old}. Links that you shared with it stop working.`,
      ),
    ],
    submit: "Delete the old key",
    cancel: "Keep both",
    isDangerous: true,
    action: async () => {
      // A session ends with its key.
      if (old === session.me?.access_key) await loadSession({ access_key: key.name, secret_key: key.secret });
      await call("DELETE", `${OWN_KEYS}/${encodeURIComponent(old)}`);
    },
  });
  if (isDone) toast(`Replaced ${old} with ${key.name}.`);
  await refresh();
}

/** @param {string} name */
async function remove(name) {
  const action = () => call("DELETE", `${OWN_KEYS}/${encodeURIComponent(name)}`);
  const text = "Programs, sessions and links that use this key stop working.";
  if (await confirmed(`Delete the key "${name}"?`, text, "Delete", action)) await refresh();
}

/** @param {AbortSignal} signal */
async function keysView(signal) {
  /** @type {Key[]} */
  const keys = await get(OWN_KEYS, signal);
  /** @param {string} name */
  const isInUse = (name) => name === session.me?.access_key;
  return h(
    "div",
    "card",
    table(
      "My access keys",
      keys,
      [
        {
          title: "Access key",
          cell: (key) => [
            named("key", key.name),
            " ",
            isInUse(key.name) && badge("this session", "good"),
            keyBadges(key),
          ],
        },
        EXPIRY_COLUMN,
        {
          title: "Actions",
          style: "tools",
          cell: ({ name, disabled, expires, policy }) => [
            // A new key has neither an expiry nor a policy, so it is no replacement for one that has.
            !disabled && !expires && !policy && button("Rotate", () => rotate(name), { of: name }),
            !isInUse(name) && iconButton("delete", `Delete ${name}`, () => remove(name)),
          ],
        },
      ],
      blank("No access keys"),
    ),
  );
}

async function createTemporaryKey() {
  /** @type {NewKey & {session_token: string, expires_at_ms: number}} */
  const key = await callJson("POST", "/access/temporary-keys");
  await dialog({
    title: "New temporary key",
    body: [
      copyField("Access key", key.name),
      copyField("Secret key", key.secret),
      copyField("Session token", key.session_token),
      h("p", "notice", `An S3 client needs all three values. The key expires on ${time(key.expires_at_ms)}.`),
    ],
  });
}

/** A permanent key would outlast the user's permissions at their identity provider. */
const temporaryKeysView = () => [
  heading("My keys", [], button("Create temporary key", createTemporaryKey, { kind: "primary" })),
  h("p", "", "A temporary key gives an S3 client your permissions until this login expires, even if you log out."),
];

/** @type {import("./router.js").Page} */
export async function accountPage(route) {
  if (session.me?.provider) return temporaryKeysView();
  const isCheck = route.parts[0] === "check";
  const create = async () => showNewKey(await callJson("POST", OWN_KEYS)).then(refresh);
  return [
    heading("My keys", [], !isCheck && button("Create key", create, { kind: "primary" })),
    tabs(isCheck ? "Try a policy" : "Access keys", [
      ["Access keys", href("account")],
      ["Try a policy", href("account/check")],
    ]),
    isCheck ? policyCheckView(route) : await keysView(route.signal),
  ];
}
