// The rules that replicate a bucket to a second site. Only administrators can see them.
import { demandAdministrator, isAborted, messageOf } from "./api.js";
import { guardedSave } from "./conflict.js";
import { fill, h } from "./dom.js";
import { caField, callFeeds, changeFeed, createFeed, feedBadge, feedError, nameInput, secretInput } from "./feeds.js";
import {
  count,
  duration,
  exactDuration,
  exactSize,
  number,
  parseDuration,
  parseSize,
  sentence,
  size,
  time,
} from "./format.js";
import { checkbox, confirmed, dialog, field, input } from "./forms.js";
import { bytesOf, printable } from "./names.js";
import { refresh } from "./router.js";
import { bucketUrl, callXml } from "./s3.js";
import { actions, badge, blank, button, card, facts, table, toast } from "./widgets.js";

/**
 * @typedef {object} RuleFields
 * @property {string} source
 * @property {number} bandwidth
 * @property {boolean} delete
 * @property {number} delete_delay_ms
 * @property {number} delete_limit
 * @property {number} pending_deletes
 * @property {number} held_deletes
 * @property {string} [notice]
 * @property {number} open_files
 * @property {number} extra
 * @property {number} skipped
 * @property {number} verified_at_ms
 * @property {Record<string, string>} failures
 * @property {boolean} [two_way]
 * @property {number} [conflicts]
 * @property {Conflict[]} [latest_conflicts]
 * @property {number} [different]
 *
 * @typedef {import("./feeds.js").Feed & RuleFields} Rule
 * @typedef {Pick<Rule, "bandwidth" | "delete" | "delete_delay_ms" | "delete_limit">} Settings
 * @typedef {{key: string, time_ms: number, lost: string, winner: string, loser?: string, lost_tags?: object}} Conflict
 * @typedef {{key: string, kind: string, detail: string}} Difference
 */

const KIND = "replication";
const DIFFERENCES_MAX = 200;
/** @type {Settings} */
const DEFAULTS = { bandwidth: 0, delete: false, delete_delay_ms: 10_000, delete_limit: 0 };

/** @param {Rule} rule @returns {Promise<Rule>} */
const reread = async ({ name }) => (await callFeeds({ kind: KIND, action: "list", name }))[0];

/** @param {Rule} rule */
function deletesOf({ two_way: isTwoWay, delete: deletes, delete_delay_ms: delayMs, delete_limit: limit }) {
  if (isTwoWay) return "Delete markers travel both ways";
  return deletes ? `After ${duration(delayMs)}${limit ? `, up to ${number(limit)} per hour` : ""}` : "Not replicated";
}

/** @param {Rule} rule */
const bandwidthOf = ({ bandwidth }) => (bandwidth ? `${size(bandwidth)}/s` : "No limit");

/** `changes` returns only what the user has changed, so the rule keeps everything else. @param {Rule} [rule] */
function settingsEditor(rule) {
  const before = rule ?? DEFAULTS;
  const key = input("", { required: !rule });
  const secret = secretInput(!rule);
  const region = input();
  const ca = caField(rule ? "Empty keeps the current setting." : "Optional.");
  const bandwidth = input(before.bandwidth ? exactSize(before.bandwidth) : "");
  const deletes = checkbox(before.delete);
  const delay = input(exactDuration(before.delete_delay_ms), { required: true });
  const limit = input(String(before.delete_limit || ""), { type: "number", min: 1 });
  const options = h(
    "div",
    "stack",
    h("p", "notice", "From now on, deleting an object here also deletes its replica. A mass deletion is held."),
    field("Delay of deletes", delay, "A delay such as 24h gives you time to notice a mistake."),
    field("Deletes per hour without confirmation", limit, "Empty: derived from the size of the source."),
  );
  const showOptions = () => (options.hidden = delay.disabled = limit.disabled = !deletes.checked);
  deletes.addEventListener("change", showOptions);
  showOptions();
  const keeps = rule && "Empty keeps the current one.";
  return {
    body: [
      h("div", "pair", field("Target access key", key, keeps), field("Target secret key", secret, keeps)),
      h(
        "div",
        "pair",
        field("Target region", region, keeps ?? "Empty: detected."),
        field("Bandwidth per second", bandwidth, "Such as 20 MiB. Empty: no limit."),
      ),
      ca.element,
      !rule?.two_way && [field("Replicate deletes", deletes), options],
    ],
    changes() {
      /** @type {Partial<Settings>} */
      const settings = { bandwidth: parseSize(bandwidth.value || "0"), delete: deletes.checked };
      if (deletes.checked) {
        settings.delete_delay_ms = parseDuration(delay.value);
        settings.delete_limit = Number(limit.value);
      }
      const texts = {
        access_key: key.value.trim(),
        secret: secret.value.trim(),
        region: region.value.trim(),
        ca: ca.control.value,
      };
      return Object.fromEntries([
        ...Object.entries(settings).filter(([name, value]) => value !== before[/** @type {keyof Settings} */ (name)]),
        ...Object.entries(texts).filter(([, value]) => value),
      ]);
    },
  };
}

/** @param {import("./s3.js").Bucket} bucket */
async function add(bucket) {
  const name = nameInput();
  const folder = input();
  const url = input("", { required: true, placeholder: "https://HOST/BUCKET" });
  const { body, changes } = settingsEditor();
  const source = () => `s3://${bucket.name}${folder.value && `/${folder.value}`}`;
  let checkedFolder = "";
  const action = async () => {
    if (folder.value && folder.value !== checkedFolder) {
      const prefix = bytesOf(folder.value.replace(/\/?$/, "/"));
      const listing = await callXml("GET", bucketUrl(bucket.name, { prefix, "max-keys": 1, "encoding-type": "url" }));
      checkedFolder = folder.value;
      if (!listing.querySelector("Contents"))
        throw new Error(`The folder "${folder.value}" has no objects. Correct it, or choose Add again.`);
    }
    await createFeed(KIND, name.value, { source: source(), url: url.value.trim(), ...changes() });
  };
  await dialog({
    title: "Add replication rule",
    body: [
      field("Name", name),
      bucket.directory === undefined && field("Folder", folder, "Such as 2026, which copies 2026/a as a. Empty: all."),
      field("Target", url, "An existing bucket in any S3 service. It gets versioning, if it supports that."),
      body,
    ],
    submit: "Add",
    action,
  });
  await refresh();
}

/** @param {Rule} rule */
async function edit(rule) {
  const { body, changes } = settingsEditor(rule);
  const { conflict, save } = guardedSave({
    noun: "rule",
    seen: rule,
    load: () => reread(rule),
    describe: (now) =>
      `${now.source} to ${now.target}\nState: ${now.state}\nDeletes: ${deletesOf(now)}\nBandwidth: ${bandwidthOf(now)}`,
    write: (expected) => changeFeed(expected, "set", changes()),
  });
  await dialog({ title: `Edit the rule "${rule.name}"`, body: [body, conflict], submit: "Save", action: save });
  await refresh();
}

/** The server confirms whatever is pending, so the count is checked again just before. @param {Rule} rule */
async function confirmDeletes(rule) {
  let seen = rule.pending_deletes;
  const text = h("p", "name");
  const describe = () => fill(text, `This deletes ${count(seen, "replica")} at ${rule.target} and cannot be undone.`);
  describe();
  const action = async () => {
    const { pending_deletes: pending } = await reread(rule);
    if (pending > seen) {
      seen = pending;
      describe();
      throw new Error("Nothing was deleted: more deletes are pending now. Check the new number.");
    }
    toast(`Confirmed ${count((await changeFeed(rule, "confirm")).confirmed, "delete")}.`);
  };
  await dialog({ title: "Delete the replicas now?", body: text, submit: "Delete", isDangerous: true, action });
  await refresh();
}

/** @param {Rule} rule @param {HTMLElement} view @param {AbortSignal} signal */
async function showDifferences({ name }, view, signal) {
  /** @type {Difference[]} */
  const found = [];
  let equal = 0;
  let after;
  do {
    /** @type {{equal: number, differences: Difference[], after?: string}} */
    const page = await callFeeds({ kind: KIND, action: "diff", name, after }, signal);
    found.push(...page.differences);
    equal += page.equal;
    after = page.after;
    const rest =
      after === undefined
        ? ""
        : found.length < DIFFERENCES_MAX
          ? " so far. Comparing…"
          : " so far. The rest was not compared.";
    fill(
      view,
      h(
        "p",
        { role: "status" },
        `${count(equal, "equal object")} and ${count(found.length, "difference")}${rest || "."}`,
      ),
      table(
        "Differences",
        found,
        [
          { title: "Key", cell: ({ key, detail }) => [h("span", "name", printable(key)), h("small", "name", detail)] },
          { title: "At the target", cell: ({ kind }) => badge(kind) },
        ],
        null,
      ),
    );
  } while (after !== undefined && found.length < DIFFERENCES_MAX);
}

/** @param {Rule} rule */
async function compare(rule) {
  const closed = new AbortController();
  const view = h("div", "stack", h("p", { role: "status" }, "Comparing…"));
  showDifferences(rule, view, closed.signal).catch((error) => {
    if (!isAborted(error)) fill(view, h("p", { class: "problem name", role: "alert" }, sentence(messageOf(error))));
  });
  await dialog({ title: `Compare the sites of "${rule.name}"`, body: view });
  closed.abort();
}

/** @param {Conflict} conflict */
const lossOf = ({ lost, loser, lost_tags: tags }) =>
  lost === "tags" ? `Tags ${JSON.stringify(tags)}` : `${lost === "delete" ? "Delete marker" : "Version"} ${loser}`;

/** @param {Rule} rule @param {HTMLElement} clear */
const conflictList = ({ conflicts = 0, latest_conflicts: latest = [] }, clear) =>
  h(
    "div",
    "notice stack",
    `${count(conflicts, "conflict")}: both sites changed a key concurrently. A write that has lost stays as a version.`,
    table(
      "Latest conflicts",
      latest,
      [
        { title: "Key", cell: ({ key }) => h("span", "name", key) },
        { title: "Resolved", cell: (conflict) => time(conflict.time_ms) },
        { title: "Won", cell: ({ winner }) => h("span", "name", winner) },
        { title: "Lost", cell: (conflict) => h("span", "name", lossOf(conflict)) },
      ],
      null,
    ),
    actions(clear),
  );

/** @param {Rule} rule */
function ruleCard(rule) {
  const { name, state, pending_deletes: pending, held_deletes: held } = rule;
  const of = `rule ${name}`;
  /** @param {string} text @param {string} action */
  const direct = (text, action) => button(text, () => changeFeed(rule, action).finally(refresh), { of });
  /** @param {string} text @param {string} action @param {string} question @param {string} effect */
  const asking = (text, action, question, effect) =>
    button(text, () => confirmed(question, effect, text, () => changeFeed(rule, action)).then(refresh), { of });
  return card(
    name,
    [
      feedBadge(rule),
      button("Compare", () => compare(rule), { of }),
      state === "paused" && direct("Resume", "resume"),
      state !== "paused" && state !== "stopped" && direct("Pause", "pause"),
      state === "stopped" &&
        asking(
          "Resync",
          "resync",
          `Restart the rule "${name}"?`,
          "The source's objects replace older ones at the target. Newer ones stay. Compare the sites first.",
        ),
      button("Edit", () => edit(rule), { of }),
      asking(
        "Remove",
        "remove",
        `Remove the rule "${name}"?`,
        rule.two_way
          ? "Both sites stay as they are, and get no more changes from each other."
          : "The target stays as it is, and gets no more changes.",
      ),
    ],
    h(
      "div",
      "stack",
      feedError(rule),
      Boolean(rule.notice) && h("p", "notice", `Warning: ${rule.notice}.`),
      Boolean(rule.conflicts) &&
        conflictList(rule, asking("Clear conflicts", "confirm", "Clear the list of conflicts?", "No version changes.")),
      pending > 0 &&
        h(
          "div",
          "notice stack",
          held > 0
            ? `A mass deletion of ${count(held, "replica")} is held. Compare lists them.`
            : `Waiting for earlier changes and the delay: ${count(pending, "delete")}.`,
          actions(
            button("Delete replicas", () => confirmDeletes(rule), { kind: "danger", of }),
            asking("Keep replicas", "keep", "Cancel the pending deletes?", "Their replicas stay as extra objects."),
          ),
        ),
      facts([
        ["Source", rule.source],
        ["Target", rule.target],
        ["Direction", Boolean(rule.two_way) && "Both ways"],
        ["Lag", `${duration(rule.lag_ms)}, with ${count(rule.backlog, "change")} waiting`],
        ["Last full comparison", time(rule.verified_at_ms) || "None yet"],
        ["Deletes", deletesOf(rule)],
        ["Bandwidth", bandwidthOf(rule)],
        ["Missed changes", rule.gaps > 0 && "A scan is copying them"],
        ["Unsent", rule.open_files > 0 && `Writes to ${count(rule.open_files, "open file")}`],
        ["Only at the target", rule.extra > 0 && count(rule.extra, "object")],
        ["Different", Boolean(rule.different) && `${count(rule.different ?? 0, "key")}, after a permanent delete`],
        ["Skipped", rule.skipped > 0 && `${number(rule.skipped)} (links, special files or invalid names)`],
        [
          "Set aside",
          rule.set_aside > 0 && [
            count(rule.set_aside, "object"),
            Object.entries(rule.failures).map(([key, error]) => h("small", "name", `${printable(key)}: ${error}`)),
          ],
        ],
      ]),
    ),
  );
}

/** @param {import("./s3.js").Bucket} bucket @param {AbortSignal} signal */
export async function replicationView(bucket, signal) {
  demandAdministrator("replication rules");
  /** @type {Rule[]} */
  const all = await callFeeds({ kind: KIND, action: "list" }, signal);
  const roots = [`s3://${bucket.name}/`];
  if (bucket.directory !== undefined) roots.push(`:${bucket.directory}/`);
  const rules = all.filter(({ source }) => roots.some((root) => `${source}/`.startsWith(root)));
  return [
    actions(
      button("Add rule", () => add(bucket), { kind: "primary" }),
      button("Refresh", refresh),
    ),
    rules.map(ruleCard),
    rules.length === 0 &&
      h(
        "div",
        "card",
        blank("No replication rules", "A rule copies this bucket to a second site and follows its changes."),
      ),
  ];
}
