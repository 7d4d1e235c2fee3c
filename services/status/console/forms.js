// Form fields, forms and modal dialogs.
import { isAborted, messageOf } from "./api.js";
import { focusHeading, h } from "./dom.js";
import { sentence } from "./format.js";
import { actions, button, toast } from "./widgets.js";
/** @import { Attributes, Child } from "./dom.js" */

const VERBATIM = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };

let lastHintId = 0;

/** @param {string} [value] @param {Attributes} [attributes] */
export const input = (value = "", attributes = {}) => h("input", { ...VERBATIM, value, ...attributes });

/** The initial text unless it was edited, because an input drops line breaks. @param {HTMLInputElement} control */
export const valueOf = ({ value, defaultValue }) =>
  value === defaultValue.replace(/[\r\n]/g, "") ? defaultValue : value;

/** @param {string} [value] @param {Attributes} [attributes] */
export const textarea = (value = "", attributes = {}) => h("textarea", { ...VERBATIM, rows: 10, ...attributes }, value);

/** @param {boolean} checked @param {Attributes} [attributes] */
export const checkbox = (checked, attributes = {}) => h("input", { type: "checkbox", checked, ...attributes });

/** @param {(string | [value: string, text: string])[]} options @param {string} [chosen] */
export function select(options, chosen) {
  return h(
    "select",
    "",
    options.map((option) => {
      const [value, text] = typeof option === "string" ? [option, option] : option;
      return h("option", { value, selected: value === chosen }, text);
    }),
  );
}

/** @param {string} label @param {HTMLElement} control @param {string} [hint] */
export function field(label, control, hint) {
  const id = hint && `hint-${++lastHintId}`;
  if (id) control.setAttribute("aria-describedby", id);
  const text = h("span", "", label);
  return h(
    "div",
    "field",
    control.getAttribute("type") === "checkbox" ? h("label", "check", control, text) : h("label", "", text, control),
    hint && h("small", { id }, hint),
  );
}

/** Throws an error that names the field. @param {string} text @param {string} what */
export function parseJson(text, what) {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`${what} is not valid JSON: ${messageOf(error)}`, { cause: error });
  }
}

/** A form that shows an error of `submit` above its buttons. @param {Child} fields @param {Child} buttons */
export function form(fields, buttons, /** @type {() => unknown} */ submit) {
  const problem = h("p", { class: "problem name", role: "alert" });
  const element = h("form", "stack", fields, problem, actions(buttons));
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    if (element.ariaBusy === "true") return;
    element.ariaBusy = "true";
    problem.textContent = "";
    try {
      await submit();
    } catch (error) {
      if (!isAborted(error)) problem.textContent = sentence(messageOf(error));
      if (!isAborted(error) && !element.checkVisibility()) toast(problem.textContent, "bad");
    }
    element.ariaBusy = "false";
  });
  return element;
}

/** @param {string} text @param {"primary" | "danger"} [kind] */
export const submitButton = (text, kind = "primary") => h("button", { class: kind }, text);

/**
 * @typedef {object} Dialog
 * @property {string} title
 * @property {Child} body
 * @property {string} [submit] The text of the main button.
 * @property {string} [cancel] The text of the button that closes the dialog.
 * @property {boolean} [isDangerous] Makes the main button red, and puts the focus on the other one.
 * @property {(closed: AbortSignal) => unknown} [action] If it throws, the dialog shows the error and stays open.
 */

/** Shows a modal dialog. Resolves to whether it was submitted and its action succeeded. @param {Dialog} options */
export function dialog({ title, body, submit, cancel = submit ? "Cancel" : "Close", isDangerous, action }) {
  const closed = new AbortController();
  const element = h("dialog", { "aria-label": title }, h("h2", "name", title));
  const cancelButton = button(cancel, () => element.close());
  let running = Promise.resolve(false);
  element.append(
    form(body, [cancelButton, submit && submitButton(submit, isDangerous ? "danger" : "primary")], () => {
      const done = (async () => action?.(closed.signal))();
      running = done.then(
        () => true,
        () => false,
      );
      return done.then(() => element.close());
    }),
  );
  document.body.append(element);
  element.showModal();
  if (isDangerous) cancelButton.focus();
  return /** @type {Promise<boolean>} */ (
    new Promise((resolve) => {
      element.addEventListener("close", () => {
        closed.abort();
        element.remove();
        if (document.activeElement === document.body) focusHeading();
        resolve(running); // An action that was already sent may still succeed.
      });
    })
  );
}

/** Asks before a destructive action. @param {string} title @param {string} text @param {string} submit */
export const confirmed = (title, text, submit, /** @type {Dialog["action"]} */ action) =>
  dialog({ title, body: h("p", "name", text), submit, isDangerous: true, action });

/** A read-only field with a button that copies it. @param {string} label @param {string} value */
export function copyField(label, value) {
  const control = input(value, { readonly: true, class: "code" });
  const copy = button(
    "Copy",
    async () => {
      control.select();
      // The clipboard API exists only on HTTPS and localhost.
      if (isSecureContext) await navigator.clipboard.writeText(value);
      else document.execCommand("copy");
      copy.textContent = "Copied";
    },
    { of: label },
  );
  return h("div", "row", field(label, control), copy);
}
