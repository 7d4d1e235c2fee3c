// A bucket's notification rules, and for administrators the cluster's webhooks.
import { may } from "./api.js";
import { h } from "./dom.js";
import { caField, callFeeds, changeFeed, createFeed, feedBadge, feedError, nameInput, secretInput } from "./feeds.js";
import { count, duration } from "./format.js";
import { checkbox, confirmed, dialog, field, input, select, valueOf } from "./forms.js";
import { printable } from "./names.js";
import { refresh } from "./router.js";
import { bucketUrl, tag, textIn, textTag } from "./s3.js";
import { button, card, iconButton, table, toast } from "./widgets.js";
import { loadRules } from "./xml_rules.js";
/** @import { Feed } from "./feeds.js" */

/** @typedef {Feed & {from_environment: boolean}} Webhook */

const COMMON_EVENTS = new Map([
  ["s3:ObjectCreated:*", "Objects are created"],
  ["s3:ObjectRemoved:*", "Objects are deleted"],
]);
const LOSS_OF_EVENTS = "Events that the webhook has not accepted within 10 seconds are lost.";

/** @param {Element} [rule] */
function partsOf(rule) {
  const filters = [...(rule?.querySelectorAll("FilterRule") ?? [])];
  /** @param {string} name */
  const filter = (name) =>
    textIn(
      filters.find((each) => textIn(each, "Name") === name),
      "Value",
    );
  const arn = textIn(rule, "Queue");
  const events = [...(rule?.querySelectorAll("Event") ?? [])].map((each) => each.textContent ?? "");
  return { arn, webhook: arn.split(":")[4] ?? "", events, prefix: filter("prefix"), suffix: filter("suffix") };
}

/** @param {Element | undefined} rule @param {Webhook[] | null} webhooks Null if the user cannot list them. */
function ruleEditor(rule, webhooks) {
  const before = partsOf(rule);
  const names = webhooks && [...new Set([before.webhook, ...webhooks.map(({ name }) => name)])].filter(Boolean);
  const webhook = names ? select(names, before.webhook) : input(before.webhook, { required: true });
  const common = [...COMMON_EVENTS].map(([event, text]) => ({
    event,
    text,
    control: checkbox(!rule || before.events.includes(event)),
  }));
  const others = input(before.events.filter((event) => !COMMON_EVENTS.has(event)).join(", "));
  const filters = { prefix: input(before.prefix), suffix: input(before.suffix) };
  return {
    body: [
      field("Webhook", webhook, names ? undefined : "The name that an administrator has given it."),
      common.map(({ text, control }) => field(text, control)),
      field("Other events", others, "Such as s3:ObjectCreated:Copy, separated by commas."),
      h("div", "pair", field("Prefix", filters.prefix), field("Suffix", filters.suffix)),
      rule && h("p", "soft", `Saving ends the old rule. ${LOSS_OF_EVENTS}`),
    ],
    xml() {
      const events = [
        ...common.filter(({ control }) => control.checked).map(({ event }) => event),
        ...others.value.split(/[\s,]+/).filter(Boolean),
      ];
      if (!webhook.value) throw new Error("Add a webhook first.");
      if (events.length === 0) throw new Error("Choose at least one event.");
      const conditions = Object.entries(filters).map(
        ([name, control]) =>
          valueOf(control) && tag("FilterRule", tag("Name", name), textTag("Value", valueOf(control))),
      );
      return tag(
        "QueueConfiguration",
        textTag("Id", textIn(rule, "Id")),
        textTag("Queue", webhook.value === before.webhook ? before.arn : `arn:minio:sqs::${webhook.value}:webhook`),
        ...events.map((event) => textTag("Event", event)),
        conditions.join("") && tag("Filter", tag("S3Key", ...conditions)),
      );
    },
  };
}

/** @param {import("./s3.js").Bucket} bucket @param {Webhook[] | null} webhooks @param {AbortSignal} signal */
async function rulesCard({ name, actions }, webhooks, signal) {
  const url = `${bucketUrl(name)}?notification`;
  const { rules, replace } = await loadRules(url, "NotificationConfiguration", "PUT", signal);
  const canEdit = actions.includes("s3:PutBucketNotification");
  /** @param {Element} [rule] */
  const edit = async (rule) => {
    const { body, xml } = ruleEditor(rule, webhooks);
    await dialog({ title: "Notification rule", body, submit: "Save", action: () => replace(rule, xml()) });
    await refresh();
  };
  /** @param {Element} rule */
  const remove = (rule) =>
    confirmed(`Delete the rule for "${partsOf(rule).webhook}"?`, LOSS_OF_EVENTS, "Delete", () =>
      replace(rule, ""),
    ).then(refresh);
  return card(
    "Rules",
    canEdit && button("Add rule", () => edit()),
    table(
      "Notification rules",
      rules.map((rule, i) => ({ rule, label: `rule ${i + 1}`, ...partsOf(rule) })),
      [
        {
          title: "Webhook and keys",
          cell: ({ webhook, prefix, suffix }) => [
            h("span", "name", webhook),
            h("small", "name", prefix || suffix ? printable(`${prefix}*${suffix}`) : "Any key"),
          ],
        },
        {
          title: "When",
          cell: ({ events }) => events.map((each) => h("div", "name", COMMON_EVENTS.get(each) ?? each)),
        },
        {
          title: "Actions",
          style: "tools",
          cell: ({ rule, label }) =>
            canEdit && [
              iconButton("edit", `Edit ${label}`, () => edit(rule)),
              iconButton("delete", `Delete ${label}`, () => remove(rule)),
            ],
        },
      ],
      h("p", "soft", "No rules. This bucket sends no events."),
    ),
  );
}

/** The server hides the token, the CA and the URL's query, so all are entered again. @param {Webhook} [old] */
async function define(old) {
  const name = nameInput();
  const url = input("", { required: true, placeholder: "https://HOST/PATH" });
  const token = secretInput();
  const ifEmpty = old ? "Empty removes the current one." : "Optional.";
  const ca = caField(ifEmpty);
  const fields = () => ({ url: url.value.trim(), secret: token.value, ca: ca.control.value });
  await dialog({
    title: old ? `Replace the webhook "${old.name}"` : "Add webhook",
    body: [
      old ? h("p", "notice", "This replaces the URL, token and CA certificate, for all buckets.") : field("Name", name),
      field("URL", url),
      field("Token", token, `Sent in the Authorization header, and never shown again. ${ifEmpty}`),
      ca.element,
    ],
    submit: old ? "Replace" : "Add",
    action: () => (old ? changeFeed(old, "set", fields()) : createFeed("webhook", name.value, fields())),
  });
  await refresh();
}

/** @param {Webhook} webhook @param {"Clear" | "Delete"} verb */
async function discard(webhook, verb) {
  const effect =
    verb === "Clear"
      ? "This discards the events that it has refused or, if there are none, ends the warning of lost events."
      : "The events that it has refused are discarded. A webhook that a bucket uses cannot be deleted.";
  await confirmed(`${verb} the webhook "${webhook.name}"?`, effect, verb, async () => {
    const { discarded } = await changeFeed(webhook, verb === "Clear" ? "clear" : "remove");
    if (discarded) toast(`Discarded ${count(discarded, "refused event")}. Have the receiver list its buckets.`, "bad");
  });
  await refresh();
}

/** @param {Webhook} webhook */
const deliveryOf = (webhook) => [
  feedBadge(webhook),
  h("small", "", webhook.backlog > 0 && `${count(webhook.backlog, "event")} waiting, for ${duration(webhook.lag_ms)}`),
  h("small", "", webhook.set_aside > 0 && `${count(webhook.set_aside, "event")} set aside`),
  webhook.gaps > 0 && h("p", "problem", "Events were lost."),
  feedError(webhook),
];

/** @param {Webhook[]} webhooks */
const webhooksCard = (webhooks) =>
  card(
    "Webhooks of the cluster",
    [button("Refresh", refresh), button("Add webhook", () => define())],
    table(
      "Webhooks",
      webhooks,
      [
        {
          title: "Name",
          cell: (webhook) => [
            h("span", "name", webhook.name),
            h("small", "name", webhook.target),
            h("small", "", webhook.from_environment && "Set by MINIO_NOTIFY_WEBHOOK_ variables at every start"),
          ],
        },
        { title: "Delivery", cell: deliveryOf },
        {
          title: "Actions",
          style: "tools",
          cell: (webhook) => [
            webhook.set_aside + webhook.gaps > 0 &&
              button("Clear", () => discard(webhook, "Clear"), { of: webhook.name }),
            iconButton("edit", `Replace ${webhook.name}`, () => define(webhook)),
            iconButton("delete", `Delete ${webhook.name}`, () => discard(webhook, "Delete")),
          ],
        },
      ],
      h("p", "soft", "None. A rule needs a webhook to send its events to."),
    ),
  );

/** @param {import("./s3.js").Bucket} bucket @param {AbortSignal} signal */
export async function notificationsView(bucket, signal) {
  /** @type {Webhook[] | null} */
  const webhooks = may("cluster:Internal") ? await callFeeds({ kind: "webhook", action: "list" }, signal) : null;
  return [await rulesCard(bucket, webhooks, signal), webhooks && webhooksCard(webhooks)];
}
