// Users, groups, access keys, policies, rate limits and identity providers. One table describes each kind of record
// and its fields.
import { EXPIRY_COLUMN, expiryMs, keyBadges, showNewKey } from "./account.js";
import { ApiError, call, callJson, get, loadSession, may, orNull } from "./api.js";
import { guardedSave, notDeleted } from "./conflict.js";
import { h } from "./dom.js";
import { exactDuration, exactSize, parseDuration, parseSize } from "./format.js";
import { checkbox, confirmed, dialog, field, input, parseJson, select, textarea } from "./forms.js";
import { managesOwners, prepareExports } from "./owners.js";
import { filterBox, pageOf } from "./paging.js";
import { policyCheckView } from "./policy_check.js";
import { href, redirect, refresh } from "./router.js";
import { tokensView } from "./tokens.js";
import { badge, blank, button, heading, iconButton, named, table, tabs, toast } from "./widgets.js";
/** @import { Child, IconName } from "./dom.js" */
/** @import { Column } from "./widgets.js" */

/**
 * @typedef {{name: string} & Record<string, any>} AccessRecord
 * @typedef {{control: HTMLElement, read: () => unknown}} Editor `read` returns null for a field that is not set.
 * @typedef {object} Field
 * @property {string} name
 * @property {string} label
 * @property {(value: any) => Editor} edit
 * @property {string} [hint]
 * @property {boolean} [isColumn]
 *
 * @typedef {object} Kind
 * @property {string} title
 * @property {string} noun
 * @property {string} permission As in iam:GetUser.
 * @property {IconName} symbol
 * @property {Field[]} fields
 * @property {string} onDelete
 * @property {string} [nameHint]
 * @property {Column<AccessRecord>} [column] A column that is not the plain value of a field.
 * @property {string} [command] Creates a record, if the console cannot.
 */

const EXAMPLE_POLICY = {
  Version: "2012-10-17",
  Statement: [
    {
      Effect: "Allow",
      Action: ["s3:ListBucket", "s3:GetObject", "s3:PutObject"],
      Resource: ["arn:aws:s3:::BUCKET", "arn:aws:s3:::BUCKET/*"],
    },
  ],
};

/** @param {HTMLElement & {value: string}} control @param {(text: string) => unknown} parse @returns {Editor} */
const editor = (control, parse) => ({
  control,
  read: () => (control.value.trim() ? parse(control.value.trim()) : null),
});

/** @satisfies {Record<string, Field["edit"]>} */
const EDITORS = {
  role: (value) => editor(select([["", "none"], "reader", "operator", "admin"], value), String),
  text: (value) => editor(input(value), String),
  expiry: (value) =>
    editor(input(value), (text) => {
      if (text === value || !(expiryMs(text) <= Date.now())) return text;
      throw new Error(`${text} is in the past. To stop the key now, choose Disabled.`);
    }),
  seconds: (value) => editor(input(value && exactDuration(value * 1000)), (text) => parseDuration(text) / 1000),
  number: (value) => editor(input(String(value ?? ""), { type: "number", min: 0 }), Number),
  size: (value) => editor(input(value === undefined ? "" : exactSize(value)), parseSize),
  names: (value) => editor(input(value?.join(", ")), (text) => text.split(/[\s,]+/).filter(Boolean)),
  lines: (value) => editor(textarea(value?.join("\n"), { rows: 2 }), (text) => text.split(/\s*\n\s*/)),
  policy: (value) =>
    editor(textarea(JSON.stringify(value ?? EXAMPLE_POLICY, null, 2), { rows: 16, required: true }), (text) =>
      parseJson(text, "The policy"),
    ),
  flag: (value) => {
    const control = checkbox(Boolean(value));
    return { control, read: () => control.checked || null };
  },
};

/** @type {Field[]} */
const PERMISSION_FIELDS = [
  {
    name: "role",
    label: "Role",
    edit: EDITORS.role,
    isColumn: true,
    hint: "A reader sees the cluster, an operator also manages nodes, and an admin can do everything.",
  },
  { name: "policies", label: "Policies", edit: EDITORS.names, isColumn: true, hint: "Names, separated by commas." },
  {
    name: "exports",
    label: "Exported folders",
    edit: EDITORS.lines,
    isColumn: true,
    hint: "One per line, such as /users/ada:rw or /pub:ro.",
  },
];
/** @type {Field} */
const GROUP_ID = { name: "gid", label: "Group ID (gid)", edit: EDITORS.number };

/** @type {Record<string, Kind>} */
const KINDS = {
  users: {
    title: "Users",
    noun: "user",
    permission: "User",
    symbol: "user",
    onDelete: "The user's access keys are deleted too. Their files and objects stay.",
    fields: [
      ...PERMISSION_FIELDS,
      { name: "groups", label: "Groups", edit: EDITORS.names, isColumn: true, hint: "Names, separated by commas." },
      { name: "uid", label: "User ID (uid)", edit: EDITORS.number, hint: "Owns the user's files. Empty: automatic." },
      GROUP_ID,
      { name: "root_squash", label: "Treat uid 0 as nobody (root squash)", edit: EDITORS.flag },
      { name: "trusted_host", label: "Mounts act for each local user (trusted host)", edit: EDITORS.flag },
      { name: "ignore_acls", label: "Ignore S3 ACLs, as MinIO does", edit: EDITORS.flag },
      { name: "disabled", label: "Disabled", edit: EDITORS.flag },
    ],
  },
  groups: {
    title: "Groups",
    noun: "group",
    permission: "Group",
    symbol: "user",
    onDelete: "A group can be deleted only when it has no members.",
    fields: [...PERMISSION_FIELDS, GROUP_ID],
  },
  keys: {
    title: "Access keys",
    noun: "key",
    permission: "AccessKey",
    symbol: "key",
    onDelete: "Programs, sessions and links that use this key stop working.",
    column: EXPIRY_COLUMN,
    fields: [
      {
        name: "user",
        label: "User",
        isColumn: true,
        edit: (value) => editor(input(value, { required: true, readonly: Boolean(value) }), String),
      },
      {
        name: "expires",
        label: "Expires",
        edit: EDITORS.expiry,
        hint: "In UTC, such as 2030-01-31T12:00:00Z. A date alone means the start of that day. Empty: never.",
      },
      { name: "disabled", label: "Disabled", edit: EDITORS.flag },
    ],
  },
  policies: {
    title: "Policies",
    noun: "policy",
    permission: "Policy",
    symbol: "file",
    onDelete: "A policy can be deleted only when no user or group has it.",
    fields: [
      {
        name: "document",
        label: "Policy document",
        edit: EDITORS.policy,
        isColumn: true,
        hint: "An AWS IAM policy. It takes effect when you add its name to a user or group.",
      },
    ],
  },
  limits: {
    title: "Rate limits",
    noun: "limit",
    permission: "Limit",
    symbol: "pulse",
    onDelete: "Requests are no longer limited by it.",
    nameHint: "user (each user), user:NAME, source (each address), source:ADDRESS, or an API such as api:s3.",
    fields: [
      { name: "requests", label: "Requests per second", edit: EDITORS.number, isColumn: true },
      { name: "bytes", label: "Bytes per second", edit: EDITORS.size, isColumn: true, hint: "Such as 10 MB." },
      { name: "in_flight", label: "Concurrent requests", edit: EDITORS.number, isColumn: true },
    ],
  },
  // Only the commands check an issuer, so they add providers and change how to reach them.
  providers: {
    title: "Providers",
    noun: "provider",
    permission: "Provider",
    symbol: "user",
    onDelete: "Its users can no longer log in, and their sessions and temporary keys end.",
    command: "sandstore provider add",
    column: {
      title: "Issuer",
      cell: (record) => [
        summary(record.issuer ?? record.discovery_url),
        h(
          "small",
          "name",
          `Client ID or audience: ${[record.client_id ?? [], record.audiences ?? []].flat().join(", ")}`,
        ),
      ],
      style: "wide-only",
    },
    fields: [
      { name: "display_name", label: "Name on the login page", edit: EDITORS.text },
      {
        name: "rules",
        label: "Rules",
        edit: EDITORS.lines,
        isColumn: true,
        hint: "One per line, such as groups=/eng => group:engineers. Removing a rule ends its sessions.",
      },
      {
        name: "lifetime",
        label: "Lifetime of sessions and temporary keys",
        edit: EDITORS.seconds,
        hint: "Such as 8h.",
      },
      { name: "disabled", label: "Disabled", edit: EDITORS.flag, hint: "Ends all sessions through it, also your own." },
    ],
  },
};

/** @param {string} collection @param {string} name */
const recordUrl = (collection, name) => `/access/${collection}/${encodeURIComponent(name)}`;

// A change may affect the user's own permissions.
const reload = () => loadSession().then(refresh);

/** @param {string} user @param {Record<string, unknown>} [fields] */
const createKey = (user, fields) => callJson("POST", "/access/keys", { json: { user, ...fields } });

/** @param {string} collection @param {AccessRecord} [record] Undefined for a new one. */
async function edit(collection, record) {
  const { noun, fields, nameHint } = KINDS[collection];
  const isNewKey = collection === "keys" && !record;
  const name = input("", { required: true });
  const editors = fields.map((each) => ({ ...each, ...each.edit(record?.[each.name]) }));
  const url = () => recordUrl(collection, record?.name ?? name.value);
  const hasFolders = managesOwners() && fields.some((each) => each.name === "exports");
  const preparesFolders = checkbox(true);
  let saved = { name: "", secret: "" };
  const { conflict, save } = guardedSave({
    noun,
    seen: record ?? null,
    load: () => orNull(get(url())),
    describe: (current) => current && JSON.stringify(current.document ?? current, null, 2),
    write: async (expected) => {
      // Only changed fields are sent, so saving again after a conflict keeps the other changes.
      const base = expected && record;
      const json = Object.fromEntries(
        editors
          .map((each) => [each.name, each.read()])
          .filter(([key, value]) => JSON.stringify(value) !== JSON.stringify(base?.[String(key)] ?? null)),
      );
      if (isNewKey) saved = await createKey(json.user, json);
      else if (expected) saved = await callJson("PATCH", url(), { json: { ...json, expected } });
      else saved = await callJson("POST", url(), { json });
    },
  });
  const isDone = await dialog({
    title: record ? `Edit the ${noun} "${record.name}"` : `Create ${noun}`,
    body: [
      !record && !isNewKey && field("Name", name, nameHint),
      editors.map(({ label, control, hint }) => field(label, control, hint)),
      hasFolders &&
        field("Prepare new rw folders", preparesFolders, `Creates missing ones, and gives empty ones to this ${noun}.`),
      conflict,
    ],
    submit: record ? "Save" : "Create",
    action: save,
  });
  if (!isDone) return refresh(); // The list may be out of date after a conflict.
  if (isNewKey) await showNewKey(saved);
  else toast(`Saved the ${noun} "${saved.name}".`);
  try {
    if (hasFolders && preparesFolders.checked) await prepareExports(saved, record, collection === "groups");
  } finally {
    await reload();
  }
}

/** @param {string} collection @param {AccessRecord} record */
function recordActions(collection, record) {
  const { noun, permission, onDelete } = KINDS[collection];
  const { name } = record;
  const remove = () =>
    confirmed(`Delete the ${noun} "${name}"?`, onDelete, "Delete", () =>
      call("DELETE", recordUrl(collection, name), { json: { expected: record } }).catch(notDeleted(noun)),
    ).then(reload);
  const check = { users: { user: name }, policies: { policy: name } }[collection];
  return [
    collection === "users" &&
      !record.subject &&
      may("iam:PutAccessKey") &&
      iconButton("key", `Create a key for ${name}`, async () => showNewKey(await createKey(name))),
    check && h("a", { class: "button plain", href: href("access/check", check), "aria-label": `Try ${name}` }, "Try"),
    may(`iam:Put${permission}`) && iconButton("edit", `Edit ${name}`, () => edit(collection, record)),
    may(`iam:Delete${permission}`) && iconButton("delete", `Delete ${name}`, remove),
  ];
}

/** @param {any} value @returns {Child} */
function summary(value) {
  if (!value?.Statement) return h("span", "name", [value ?? []].flat().join(", "));
  /** @param {unknown} included @param {unknown} excluded */
  const list = (included, excluded) => `${excluded ? "all but " : ""}${[included ?? excluded].flat().join(", ")}`;
  return [value.Statement]
    .flat()
    .map((statement) => [
      h("div", "name", `${statement.Effect} ${list(statement.Action, statement.NotAction)}`),
      h(
        "small",
        "name",
        `on ${list(statement.Resource, statement.NotResource)}`,
        statement.Condition && ", with conditions",
      ),
    ]);
}

/** @param {import("./router.js").Route} route @param {string} collection */
async function recordsView(route, collection) {
  const { title, noun, permission, symbol, fields, column, command } = KINDS[collection];
  const filter = route.query.filter ?? "";
  /** @type {AccessRecord[]} */
  const records = await get(`/access/${collection}`, route.signal);
  const { rows, pages } = pageOf(
    route,
    records.filter(({ name, user, login }) => `${name} ${user ?? login ?? ""}`.includes(filter)),
  );
  return h(
    "div",
    "card",
    h(
      "div",
      "toolbar",
      filterBox(route, "filter", "Filter by name"),
      pages,
      command && h("p", "soft", "To add one, run ", h("code", "", command)),
      !command && may(`iam:Put${permission}`) && button(`Create ${noun}`, () => edit(collection), { kind: "primary" }),
    ),
    table(
      title,
      rows,
      [
        {
          title: "Name",
          cell: (record) => [
            named(symbol, record.login ? `${record.login} (${record.name})` : record.name),
            " ",
            collection === "keys" ? keyBadges(record) : record.disabled && badge("disabled", "warn"),
          ],
        },
        ...(column ? [column] : []),
        ...fields
          .filter((each) => each.isColumn)
          .map(({ name, label }) => ({
            title: label,
            cell: (/** @type {AccessRecord} */ record) => summary(record[name]),
            style: name === "user" ? "roomy" : "wide-only",
          })),
        { title: "Actions", cell: (record) => recordActions(collection, record), style: "tools" },
      ],
      blank(`No ${filter ? "matching " : ""}${title.toLowerCase()}`),
    ),
  );
}

/** @type {import("./router.js").Page} */
export async function accessPage(route) {
  const readable = Object.keys(KINDS).filter((collection) => may(`iam:Get${KINDS[collection].permission}`));
  const [part] = route.parts;
  if (!part) return redirect(href(`access/${readable[0] ?? "check"}`));
  const other = new Map([
    ["tokens", { title: "Join tokens", view: () => tokensView(route.signal) }],
    ["check", { title: "Try a policy", view: async () => policyCheckView(route) }],
  ]).get(part);
  if (!other && !Object.hasOwn(KINDS, part)) throw new ApiError(404, "The console has no page at this address.");
  /** @type {[string, string][]} */
  const links = readable.map((collection) => [KINDS[collection].title, href(`access/${collection}`)]);
  return [
    heading("Access"),
    tabs((other ?? KINDS[part]).title, [
      ...links,
      may("cluster:Internal") && ["Join tokens", href("access/tokens")],
      ["Try a policy", href("access/check")],
    ]),
    await (other ? other.view() : recordsView(route, part)),
  ];
}
