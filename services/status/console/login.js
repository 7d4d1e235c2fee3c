// The login form, as a page and as a dialog that leaves open edits in place when a session ends.
import { loadSession, session } from "./api.js";
import { byId, h } from "./dom.js";
import { dialog, field, form, input, submitButton } from "./forms.js";
import { isUploading } from "./uploads.js";
import { heading } from "./widgets.js";

/** The forms of pages that the user has typed into. @type {WeakSet<Element>} */
let editedForms = new WeakSet();
byId("main").addEventListener("input", ({ target }) => {
  const edited = target instanceof Element && target.closest("form:not([role=search])");
  if (edited) editedForms.add(edited);
});

/** For a page that the user is leaving. */
export function forgetEdits() {
  editedForms = new WeakSet();
}

/** Whether replacing the page would lose something. */
export const hasOpenWork = () =>
  isUploading() ||
  document.querySelector("dialog[open]") !== null ||
  [...byId("main").querySelectorAll("form")].some((each) => editedForms.has(each));

function credentials() {
  const key = input("", { autocomplete: "username", required: true, "data-focus": true });
  const secret = input("", { type: "password", autocomplete: "current-password", required: true });
  return {
    fields: [field("Access key", key), field("Secret key", secret)],
    logIn: () => loadSession({ access_key: key.value.trim(), secret_key: secret.value.trim() }),
  };
}

/** Takes the place of the requested page, so the URL survives the login. @param {() => unknown} onLogin */
export function loginPage(onLogin) {
  const { fields, logIn } = credentials();
  const hint =
    session.me?.authentication === "off"
      ? "Use the S3 root key that this node was started with (--root-access-key)."
      : "Use your access key. An administrator can create one for you.";
  return h(
    "div",
    "card login stack",
    heading("Log in"),
    h("p", "soft", hint),
    form(fields, submitButton("Log in"), () => logIn().then(onLogin)),
  );
}

/** Resolves to whether somebody has logged in. @param {string} user */
export function loginDialog(user) {
  const { fields, logIn } = credentials();
  const text = `Your session has ended. Log in as ${user} to continue. Nothing that you entered is lost.`;
  return dialog({ title: "Log in again", body: [h("p", "name", text), fields], submit: "Log in", action: logIn });
}
