// Tries a request against a user's permissions, stored policies or draft policies, without making the request.
import { callJson, may, session } from "./api.js";
import { fill, h } from "./dom.js";
import { sentence } from "./format.js";
import { field, form, input, parseJson, submitButton, textarea } from "./forms.js";
import { badge, card } from "./widgets.js";

const COMMON_ACTIONS = [
  "s3:GetObject",
  "s3:PutObject",
  "s3:DeleteObject",
  "s3:ListBucket",
  "s3:CreateBucket",
  "kv:Read",
  "kv:Write",
  "search:Read",
  "search:Write",
  "cluster:GetStatus",
  "cluster:DrainNode",
  "iam:PutUser",
];
const DECISIONS = {
  allow: "Allowed",
  explicit_deny: "Denied by a Deny statement",
  default_deny: "Denied: no Allow applies",
};

/**
 * @typedef {object} Verdict
 * @property {boolean} allowed
 * @property {keyof typeof DECISIONS} decision
 * @property {string} reason
 * @property {string[]} [caveats] What a real request also depends on.
 * @property {Record<string, string[]>} [context] The values that conditions were given.
 */

/** Lines of KEY=VALUE. A repeated key has several values. @param {string} text */
function contextOf(text) {
  /** @type {Map<string, string[]>} */
  const context = new Map();
  for (const line of text.split("\n").filter((each) => each.trim())) {
    const [, key, value] = /^\s*([^=]+?)\s*=\s*(.*)$/.exec(line) ?? [];
    if (!key) throw new Error(`"${line}" is not of the form KEY=VALUE.`);
    context.set(key, [...(context.get(key) ?? []), value]);
  }
  return Object.fromEntries(context);
}

/** @param {import("./router.js").Route} route */
export function policyCheckView({ query, section, signal }) {
  const action = input("", { required: true, list: "common-actions", placeholder: "s3:GetObject" });
  const resource = input("", { required: true, placeholder: "arn:aws:s3:::photos/cat.jpg" });
  const context = textarea("", { rows: 2 });
  const user = input(query.user ?? (section === "account" ? (session.me?.user ?? "") : ""));
  const policies = input(query.policy);
  const userPolicy = textarea("", { rows: 4 });
  const bucketPolicy = textarea("", { rows: 4 });
  const result = h("div", { role: "status" });
  /** @param {HTMLTextAreaElement} draft @param {string} what */
  const documentIn = (draft, what) => (draft.value.trim() ? parseJson(draft.value, what) : undefined);
  const check = async () => {
    fill(result);
    /** @type {Verdict} */
    const verdict = await callJson("POST", "/api/policy-check", {
      signal,
      json: {
        action: action.value.trim(),
        resource: resource.value,
        context: contextOf(context.value),
        user: user.value.trim() || undefined,
        policies: policies.value.trim() ? policies.value.split(/[\s,]+/).filter(Boolean) : undefined,
        document: documentIn(userPolicy, "The user policy"),
        bucket_policy: documentIn(bucketPolicy, "The bucket policy"),
      },
    });
    fill(
      result,
      h(
        "div",
        "verdict",
        badge(DECISIONS[verdict.decision], verdict.allowed ? "good" : "bad"),
        h("p", "name", sentence(verdict.reason)),
        verdict.caveats?.map((caveat) => h("p", "notice name", sentence(`Note: ${caveat}`))),
        Object.entries(verdict.context ?? {}).map(([key, values]) =>
          h("p", "soft name", values.length > 0 ? `Tried with ${key}=${values.join(", ")}` : `Tried without ${key}`),
        ),
      ),
    );
    result.scrollIntoView({ block: "nearest" });
  };
  return form(
    h(
      "div",
      "tiles",
      card(
        "Request",
        null,
        h(
          "div",
          "stack",
          field("Action", action),
          h(
            "datalist",
            { id: "common-actions" },
            COMMON_ACTIONS.map((value) => h("option", { value })),
          ),
          field("Resource", resource, "An ARN, such as arn:aws:kv:::TABLE, or * for cluster actions."),
          field(
            "Condition keys",
            context,
            "One per line, such as aws:SourceIp=10.0.0.7. The defaults are the current time and your connection.",
          ),
          result,
        ),
      ),
      card(
        "Permissions",
        null,
        h(
          "div",
          "stack",
          field("User", user, "Includes the user's role, groups and policies, and the bucket's policy."),
          may("iam:GetPolicy") && field("Stored policies", policies, "Names, separated by commas."),
          field("Draft user policy", userPolicy),
          field("Draft bucket policy", bucketPolicy),
        ),
      ),
    ),
    submitButton("Check"),
    check,
  );
}
