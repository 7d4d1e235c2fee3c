// Runs inside the console for browser_kit.py. It finds controls by the names that a screen reader would announce.
// Every function returns null while the console is busy or the control is absent, and the caller tries again.

/** The content that a link was clicked in, until the next page replaces it. @type {Element | null} */
let leaving = null;

// A message disappears after a few seconds, which a test on a busy machine can miss.
const announced = new Set();
addEventListener("DOMContentLoaded", () => {
  const toast = document.getElementById("toast");
  if (toast) new MutationObserver(() => announced.add(toast.textContent)).observe(toast, { childList: true });
});

/** @param {Element} element */
const isShown = (element) => element.checkVisibility();

/** The open dialog or the whole page, once nothing in it is waiting for the node. */
function scope() {
  const top = [...document.querySelectorAll("dialog")].at(-1);
  if (top) return top.open && !top.querySelector('[aria-busy="true"]') ? top : null;
  const isBusy = leaving?.isConnected || document.querySelector('[aria-busy="true"]');
  return isBusy || !document.querySelector("h1") ? null : document.body;
}

/** @param {Element} element */
const nameOf = (element) =>
  element.getAttribute("aria-label") ?? (element.closest("label")?.querySelector("span") ?? element).textContent;

/** @param {Element | null} root @param {string} selector */
const shownIn = (root, selector) =>
  /** @type {HTMLElement[]} */ ([...(root?.querySelectorAll(selector) ?? [])]).filter(isShown);

/** The last match, so the page's content wins over the navigation. @param {string} selector @param {string} name */
const find = (selector, name) =>
  shownIn(scope(), selector)
    .filter((each) => nameOf(each) === name && !each.matches(":disabled"))
    .at(-1);

/** @param {number[]} colour */
function luminance(colour) {
  const [r, g, b] = colour.map((c) => (c / 255 <= 0.04045 ? c / 255 / 12.92 : ((c / 255 + 0.055) / 1.055) ** 2.4));
  return 0.2126 * r + 0.7152 * g + 0.0722 * b;
}

/** @param {string} colour */
const channels = (colour) => (colour.match(/[\d.]+/g) ?? []).map(Number);

/** @param {Element | null} element @returns {number[]} */
function background(element) {
  if (!element) return [255, 255, 255];
  const colour = channels(getComputedStyle(element).backgroundColor);
  return colour.length === 3 ? colour : background(element.parentElement);
}

/** Whether its own text has less contrast than WCAG AA requires. @param {Element} element */
function isFaint(element) {
  if (![...element.childNodes].some((node) => node instanceof Text && node.data.trim())) return false;
  const both = [channels(getComputedStyle(element).color), background(element)].map(luminance);
  return (Math.max(...both) + 0.05) / (Math.min(...both) + 0.05) < 4.5;
}

Object.assign(window, {
  driver: {
    /** @param {string} hash */
    go(hash) {
      leaving = document.querySelector("h1");
      history.pushState(null, "", hash);
      dispatchEvent(new PopStateEvent("popstate"));
      return true;
    },

    /** @param {string} name */
    click(name) {
      const control = find("a, button, input[type=checkbox]", name);
      if (control?.matches('a[href^="#"]')) leaving = document.querySelector("h1");
      control?.focus();
      control?.click();
      return control && true;
    },

    /** @param {string} name @param {string} value */
    fill(name, value) {
      const control = /** @type {HTMLInputElement | undefined} */ (find("input, textarea, select", name));
      if (!control) return null;
      control.focus();
      control.value = value;
      return control.dispatchEvent(new Event("input", { bubbles: true }));
    },

    /** @param {string} name */
    value: (name) => /** @type {HTMLInputElement | undefined} */ (find("input, textarea", name))?.value,

    /** @param {string} selector */
    texts: (selector) => scope() && shownIn(scope(), selector).map((each) => each.innerText.trim()),

    controls: () => scope() && shownIn(scope(), "dialog :is(a, button), main :is(a, button)").map(nameOf),

    announcements: () => [...announced],

    focused: () => scope() && document.activeElement && nameOf(document.activeElement),

    /** What makes the page hard to use: overflow, faint text, and controls without a name. */
    flaws() {
      const root = scope();
      if (!root) return null;
      const { clientWidth } = document.documentElement;
      return [
        ...[document.documentElement, ...shownIn(root, ".scroller")]
          .filter((each) => each.scrollWidth > Math.min(each.clientWidth, clientWidth) + 1)
          .map((each) => `too wide: ${each.tagName}`),
        ...shownIn(root, "*")
          .filter(isFaint)
          .map((each) => `faint: ${each.textContent}`),
        ...shownIn(root, "a, button, input, select, textarea, progress")
          .filter((each) => !nameOf(each)?.trim())
          .map((each) => `no name: ${each.tagName}`),
      ];
    },
  },
});
