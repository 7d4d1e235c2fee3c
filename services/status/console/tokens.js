// Join tokens. Their secrets are not stored in a readable form, and only `sandstore token create` prints one.
import { call, demandAdministrator, get } from "./api.js";
import { h } from "./dom.js";
import { time } from "./format.js";
import { confirmed } from "./forms.js";
import { refresh } from "./router.js";
import { blank, button, named, table } from "./widgets.js";

/** @param {string} id */
const revoke = (id) =>
  confirmed(`Revoke the join token ${id}?`, "Nodes that have joined with it stay.", "Revoke", () =>
    call("DELETE", `/access/tokens/${id}`),
  ).then(refresh);

/** @param {AbortSignal} signal */
export async function tokensView(signal) {
  demandAdministrator("join tokens");
  /** @type {{id: string, expires: string}[]} */
  const tokens = await get("/access/tokens", signal);
  return h(
    "div",
    "card stack",
    h(
      "p",
      "soft",
      "A token admits new nodes, and its holder gets the cluster's keys. To create one, run ",
      h("code", "", "sandstore token create"),
      " as root on a node.",
    ),
    table(
      "Join tokens",
      tokens,
      [
        { title: "ID", cell: ({ id }) => named("key", id) },
        { title: "Expires", cell: ({ expires }) => time(Date.parse(expires)) },
        { title: "Actions", cell: ({ id }) => button("Revoke", () => revoke(id), { of: id }), style: "tools" },
      ],
      blank("No valid join tokens"),
    ),
  );
}
