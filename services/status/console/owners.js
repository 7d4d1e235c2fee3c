// Who owns a file or folder. An export lets a user into a folder, but its owner and mode decide who may write.
import { call, callJson, get, may, orNull, session } from "./api.js";
import { guardedSave } from "./conflict.js";
import { h } from "./dom.js";
import { dialog, field, input } from "./forms.js";
import { bytesOf, nameOf, shown, withQuery } from "./names.js";
import { button, toast } from "./widgets.js";
/** @import { AccessRecord } from "./access.js" */
/** @import { Bytes, Query } from "./names.js" */

/** @typedef {{uid: number, gid: number, mode: number}} Ownership */

const NOBODY = 65534; // The uid of a user who has none.
const GROUP_WRITES = 0o020;
const OTHERS_WRITE = 0o002;
const SHARED_FOLDER_MODE = 0o2775;

export const managesOwners = () => Boolean(session.me?.administrator) && session.me?.areas.files === "yes";

/** @param {Bytes} path @returns {Promise<Ownership>} */
const stat = (path) => get(withQuery("/api/files/stat", { path }));

/** @param {Bytes} path @param {Ownership} seen @param {Query} changes */
const setOwnership = (path, { uid, gid, mode }, changes) =>
  call("POST", withQuery("/api/files/attributes", { path, ...changes, expected: `${uid}:${gid}:${mode}` }));

/** @param {AccessRecord} user */
const idsOf = ({ uid = NOBODY, gid = uid }) => ({ uid, gid });

async function callerUid() {
  const user = session.me?.user ?? "root";
  return user === "root" ? 0 : (await get(`/access/users/${encodeURIComponent(user)}`)).uid;
}

/** The folders that a user or group may write to. @param {AccessRecord} [record] @returns {Bytes[]} */
const writableExports = (record) =>
  /** @type {string[]} */ (record?.exports ?? [])
    .filter((each) => each.endsWith(":rw"))
    .map((each) => bytesOf(each.slice(0, -":rw".length)).replace(/\/+$/, ""))
    .filter(Boolean);

/**
 * Creates the folder if it is missing, and hands it over if it is empty and belongs to root or to the caller.
 * @param {Bytes} path @param {AccessRecord} record @param {boolean} isGroup
 */
async function handOver(path, record, isGroup) {
  /** @type {Ownership} */
  const folder = await callJson("POST", withQuery("/api/files/mkdir", { path, parents: 1 }));
  const { uid, gid } = isGroup ? { uid: undefined, gid: record.gid } : idsOf(record);
  if (folder.uid === uid || folder.mode & OTHERS_WRITE || (folder.gid === gid && folder.mode & GROUP_WRITES)) return;
  const { entries } = await get(withQuery("/api/files/list", { path, limit: 1 }));
  const isOwn = folder.uid === 0 || folder.uid === (await callerUid());
  if (entries.length > 0 || !isOwn || gid === undefined) {
    const why = gid === undefined ? "the group has no gid" : `it is in use and belongs to uid ${folder.uid}`;
    throw new Error(`${record.name} cannot write to "${shown(path)}" yet: ${why}. Change its Permissions under Files.`);
  }
  await setOwnership(path, folder, isGroup ? { gid, mode: SHARED_FOLDER_MODE } : { uid, gid });
}

/**
 * Makes the folders writable that a user or group was just given. Throws after trying all of them.
 * @param {AccessRecord} record @param {AccessRecord | undefined} before @param {boolean} isGroup
 */
export async function prepareExports(record, before, isGroup) {
  const failures = [];
  for (const path of writableExports(record)) {
    if (writableExports(before).includes(path)) continue;
    try {
      await handOver(path, record, isGroup);
    } catch (error) {
      failures.push(error);
    }
  }
  if (failures.length > 0) throw failures[0];
}

/** Gives a new folder to its user, if it is exported to exactly one. @param {Bytes} path */
export async function giveToExportedUser(path) {
  if (!managesOwners() || !may("iam:GetUser")) return;
  /** @type {AccessRecord[]} */
  const users = (await get("/access/users")).filter((/** @type {AccessRecord} */ user) =>
    writableExports(user).includes(path),
  );
  if (users.length === 1) await handOver(path, users[0], false);
}

/** @param {string} text A number, or the name of a user or group. @param {"users" | "groups"} collection */
async function idOf(text, collection) {
  if (/^\d+$/.test(text)) return Number(text);
  const record = await orNull(get(`/access/${collection}/${encodeURIComponent(text)}`));
  const id = record && (collection === "users" ? idsOf(record).uid : record.gid);
  if (typeof id === "number") return id;
  throw new Error(`"${text}" is neither a number nor ${collection === "users" ? "a user" : "a group with a gid"}.`);
}

/** @param {Bytes} path */
async function editOwnership(path) {
  const seen = await stat(path);
  const owner = input(String(seen.uid), { required: true });
  const group = input(String(seen.gid), { required: true });
  const mode = input(seen.mode.toString(8).padStart(3, "0"), { required: true, pattern: "[0-7]{3,4}" });
  const { conflict, save } = guardedSave({
    noun: "entry",
    seen,
    load: () => stat(path),
    describe: (now) => `Owner ${now.uid}, group ${now.gid}, mode ${now.mode.toString(8)}`,
    write: async (expected) =>
      setOwnership(path, expected, {
        uid: await idOf(owner.value.trim(), "users"),
        gid: await idOf(group.value.trim(), "groups"),
        mode: parseInt(mode.value, 8),
      }),
  });
  const body = [
    field("Owner", owner, "A user's name or a uid."),
    field("Group", group, "A group's name or a gid."),
    field("Mode", mode, "In octal: with 755 only the owner may write, and with 775 the group too."),
    h("p", "soft", "The entries of a folder keep their own permissions."),
    conflict,
  ];
  const title = `Permissions of "${shown(nameOf(path)) || "/"}"`;
  if (await dialog({ title, body, submit: "Save", action: save })) toast("Saved the permissions.");
}

/** @param {Bytes} path */
export const permissionsButton = (path) =>
  managesOwners() && button("Permissions", () => editOwnership(path.replace(/(?<=.)\/$/, "")));
