// The query console: sends one request to the search API and shows the response.
import { send } from "./api.js";
import { fill, h } from "./dom.js";
import { duration, number } from "./format.js";
import { confirmed, field, form, input, select, submitButton, textarea } from "./forms.js";
import { badge, card } from "./widgets.js";

const SEARCH_API = "/api/search/";
const RESPONSE_CHARACTERS_MAX = 500_000;

// The request survives a visit to another page. It is not in the URL, so a link cannot prepare a destructive one.
const draft = { method: "POST", path: "/_search", body: '{\n  "query": {\n    "match_all": {}\n  }\n}' };

/** @param {string} path */
function urlOf(path) {
  const url = new URL(SEARCH_API + path.trim().replace(/^\/+/, ""), location.origin);
  if (!url.pathname.startsWith(SEARCH_API)) throw new Error("The path must stay within the search API.");
  // The server indents the JSON. Parsing it here would round large integers.
  if (!url.searchParams.has("pretty")) url.search += url.search ? "&pretty" : "pretty";
  return url.pathname + url.search;
}

/** @param {import("./router.js").Route} route */
export function queryView({ signal }) {
  const method = select(["GET", "POST", "PUT", "DELETE"], draft.method);
  const path = input(draft.path, { required: true, class: "code" });
  const body = textarea(draft.body, { rows: 14 });
  const output = h("div", "stack", h("p", "soft", "Send a request to see its response."));
  const update = () => {
    Object.assign(draft, { method: method.value, path: path.value, body: body.value });
    body.disabled = method.value === "GET" || method.value === "DELETE";
  };
  const run = async () => {
    update();
    const url = urlOf(path.value);
    const isDeletion = method.value === "DELETE" || url.includes("/_delete_by_query");
    if (isDeletion && !(await confirmed("Send this request?", `${method.value} ${path.value}`, "Send", undefined)))
      return;
    const started = performance.now();
    const isLines = /\/_(bulk|msearch)\?/.test(url);
    const response = await send(
      method.value,
      url,
      body.disabled || !body.value.trim()
        ? { signal }
        : {
            signal,
            body: `${body.value.trimEnd()}\n`,
            headers: { "Content-Type": isLines ? "application/x-ndjson" : "application/json" },
          },
    );
    const text = response.responseText;
    fill(
      output,
      h(
        "p",
        { role: "status" },
        badge(`${response.status} ${response.statusText}`, response.status < 300 ? "good" : "bad"),
        h("span", "soft", ` in ${duration(performance.now() - started)}`),
      ),
      h("pre", { tabindex: 0, "aria-label": "Response body" }, text.slice(0, RESPONSE_CHARACTERS_MAX)),
      text.length > RESPONSE_CHARACTERS_MAX &&
        h("p", "soft", `Only the first ${number(RESPONSE_CHARACTERS_MAX)} characters are shown.`),
    );
  };
  const request = form(
    [
      h("div", "row", h("div", "fixed", field("Method", method)), field("Path", path)),
      field("Body", body, "OpenSearch's query DSL, with POST or PUT. Ctrl+Enter sends the request."),
    ],
    submitButton("Send"),
    run,
  );
  request.addEventListener("input", update);
  request.addEventListener("keydown", (event) => {
    if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) request.requestSubmit();
  });
  update();
  return h("div", "tiles", card("Request", null, request), card("Response", null, output));
}
