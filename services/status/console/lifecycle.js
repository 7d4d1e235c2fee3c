// A bucket's lifecycle rules. The form covers the common settings; a rule that has others is edited as XML.
import { h } from "./dom.js";
import { count } from "./format.js";
import { checkbox, confirmed, dialog, field, input, textarea, valueOf } from "./forms.js";
import { refresh } from "./router.js";
import { bucketUrl, tag, textIn, textTag } from "./s3.js";
import { badge, button, card, iconButton, table } from "./widgets.js";
import { loadRules, xmlOf } from "./xml_rules.js";

const PERIODS = [
  { parent: "Expiration", child: "Days", text: "Delete objects" },
  { parent: "NoncurrentVersionExpiration", child: "NoncurrentDays", text: "Delete earlier versions" },
  { parent: "AbortIncompleteMultipartUpload", child: "DaysAfterInitiation", text: "Abort incomplete uploads" },
];
const FORM_ELEMENTS = ["ID", "Status", "Filter", "Prefix", ...PERIODS.flatMap(({ parent, child }) => [parent, child])];

/** @param {Element} rule */
const fitsForm = (rule) => [...rule.querySelectorAll("*")].every(({ localName }) => FORM_ELEMENTS.includes(localName));

/** @param {Element} [rule] */
function ruleEditor(rule) {
  if (rule && !fitsForm(rule)) {
    const editor = textarea(xmlOf(rule).replace(/(<\/\w+>)(?=<)/g, "$1\n"), { required: true });
    return {
      body: field("Rule", editor, "This rule has settings that only its XML can show."),
      xml: () => editor.value,
    };
  }
  const id = input(textIn(rule, "ID"), { required: true });
  const prefix = input(textIn(rule, "Prefix"));
  const isEnabled = checkbox(textIn(rule, "Status") !== "Disabled");
  const days = PERIODS.map(({ child }) => input(textIn(rule, child), { type: "number", min: 1 }));
  return {
    body: [
      field("Name", id),
      field("Prefix", prefix, "Empty means every object in the bucket."),
      PERIODS.map(({ text }, i) => field(`${text} after (days)`, days[i])),
      field("Enabled", isEnabled),
    ],
    xml() {
      if (days.every(({ value }) => !value)) throw new Error("Enter a number of days for at least one action.");
      return tag(
        "Rule",
        textTag("ID", id.value),
        tag("Filter", textTag("Prefix", valueOf(prefix))),
        tag("Status", isEnabled.checked ? "Enabled" : "Disabled"),
        ...PERIODS.map(({ parent, child }, i) => days[i].value && tag(parent, textTag(child, days[i].value))),
      );
    },
  };
}

/** @param {Element} rule */
const effectsOf = (rule) => [
  PERIODS.map(
    ({ child, text }) =>
      textIn(rule, child) && h("div", "", `${text} after ${count(Number(textIn(rule, child)), "day")}`),
  ),
  !fitsForm(rule) && h("small", "", "Has further settings"),
  textIn(rule, "Status") === "Disabled" && badge("disabled"),
];

/** @param {import("./s3.js").Bucket} bucket @param {AbortSignal} signal */
export async function lifecycleCard({ name, actions }, signal) {
  const canEdit = actions.includes("s3:PutLifecycleConfiguration");
  if (!canEdit && !actions.includes("s3:GetLifecycleConfiguration")) return null;
  const url = `${bucketUrl(name)}?lifecycle`;
  const { rules, replace } = await loadRules(url, "LifecycleConfiguration", "DELETE", signal);
  /** @param {Element} [rule] */
  const edit = async (rule) => {
    const { body, xml } = ruleEditor(rule);
    await dialog({ title: "Lifecycle rule", body, submit: "Save", action: () => replace(rule, xml()) });
    await refresh();
  };
  /** @param {Element} rule */
  const remove = (rule) =>
    confirmed(`Delete the rule "${textIn(rule, "ID")}"?`, "Objects no longer expire by this rule.", "Delete", () =>
      replace(rule, ""),
    ).then(refresh);
  return card(
    "Lifecycle",
    canEdit && button("Add rule", () => edit()),
    table(
      "Lifecycle rules",
      rules,
      [
        {
          title: "Rule",
          cell: (rule) => [
            h("span", "name", textIn(rule, "ID")),
            h("small", "name", textIn(rule, "Prefix") || "Any prefix"),
          ],
        },
        { title: "Effect", cell: effectsOf },
        {
          title: "Actions",
          style: "tools",
          cell: (rule) =>
            canEdit && [
              iconButton("edit", `Edit rule ${textIn(rule, "ID")}`, () => edit(rule)),
              iconButton("delete", `Delete rule ${textIn(rule, "ID")}`, () => remove(rule)),
            ],
        },
      ],
      h("p", "soft", "No rules. Objects stay until they are deleted."),
    ),
  );
}
