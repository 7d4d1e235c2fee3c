// The console's entry point: navigation, login, the theme, and the choice of the page for a URL.
import { accessPage } from "./access.js";
import { accountPage } from "./account.js";
import { ApiError, call, hasStatus, loadSession, may, messageOf, nodeUrl, session } from "./api.js";
import { bucketsPage } from "./buckets.js";
import { byId, fill, focusHeading, h, icon } from "./dom.js";
import { filesPage } from "./files.js";
import { dialog } from "./forms.js";
import { forgetEdits, hasOpenWork, loginDialog, loginPage } from "./login.js";
import { mountsPage } from "./mounts.js";
import { nodesPage } from "./nodes.js";
import { overviewPage } from "./overview.js";
import { requestsPage } from "./requests.js";
import { currentRoute, href, redirect, refresh, startRouter } from "./router.js";
import { searchPage } from "./search.js";
import { tablesPage } from "./tables.js";
import { cancelUploads } from "./uploads.js";
import { usagePage } from "./usage.js";
import { blank, button, failure, heading, link } from "./widgets.js";
/** @import { Area } from "./api.js" */
/** @import { IconName } from "./dom.js" */
/** @import { Page, Route } from "./router.js" */

/**
 * A section needs access to an area, or one permission.
 * @type {({name: string, title: string, symbol: IconName, page: Page} & ({area: Area} | {action: string}))[]}
 */
const SECTIONS = [
  { name: "overview", title: "Overview", symbol: "overview", area: "cluster", page: overviewPage },
  { name: "buckets", title: "Buckets", symbol: "bucket", area: "buckets", page: bucketsPage },
  { name: "files", title: "Files", symbol: "folder", area: "files", page: filesPage },
  { name: "tables", title: "Tables", symbol: "table", area: "tables", page: tablesPage },
  { name: "search", title: "Search", symbol: "search", area: "search", page: searchPage },
  { name: "access", title: "Access", symbol: "user", area: "access", page: accessPage },
  { name: "account", title: "My keys", symbol: "key", area: "own_keys", page: accountPage },
  { name: "nodes", title: "Nodes", symbol: "nodes", area: "cluster", page: nodesPage },
  { name: "mounts", title: "Mounts", symbol: "mount", action: "cluster:ListMounts", page: mountsPage },
  { name: "requests", title: "Requests", symbol: "list", action: "cluster:ListRequests", page: requestsPage },
  { name: "usage", title: "Usage", symbol: "chart", action: "cluster:GetGroups", page: usagePage },
];
const THEMES = ["system", "light", "dark"];
const LOADING_DELAY_MS = 200;

let isSessionKnown = false;
let shownPage = new AbortController();
/** The login dialog that all refused requests wait for. @type {Promise<boolean> | null} */
let renewal = null;
let isRenewalDeclined = false;

const usableSections = () =>
  SECTIONS.filter((each) => ("area" in each ? session.me && session.me.areas[each.area] !== "no" : may(each.action)));

/** Applies a theme, or else the saved one. The live view shares the setting. @param {string} [chosen] */
function setTheme(chosen) {
  let theme = chosen;
  try {
    if (theme) localStorage.setItem("theme", theme);
    else theme = localStorage.getItem("theme") ?? undefined;
  } catch {
    // Without storage, the choice lasts until the page is reloaded.
  }
  document.documentElement.dataset.theme = theme && THEMES.includes(theme) ? theme : "system";
}

async function logOut() {
  cancelUploads();
  try {
    await call("DELETE", "/session");
  } catch (error) {
    if (!hasStatus(error, 401, 503)) throw error;
    if (error.status === 503) await dialog({ title: "Logout incomplete", body: h("p", "", messageOf(error)) });
  }
  location.replace(nodeUrl("/")); // A new document keeps nothing of this user's.
}

/** @param {Route} route */
function showNavigation(route) {
  const { me } = session;
  fill(
    byId("navigation"),
    usableSections().map(({ name, title, symbol }) =>
      h("a", { href: href(name), "aria-current": name === route.section && "page" }, icon(symbol), title),
    ),
    me?.areas.cluster === "yes" && link(nodeUrl("/live"), icon("pulse"), "Live view"),
  );
  const theme = document.documentElement.dataset.theme ?? "system";
  const themeButton = button(`Theme: ${theme}`, () => {
    setTheme(THEMES[(THEMES.indexOf(theme) + 1) % THEMES.length]);
    showNavigation(route);
  });
  const hadFocus = document.activeElement?.id === "theme";
  themeButton.id = "theme";
  fill(
    byId("account"),
    me && h("p", "", me.user && [h("strong", "name", me.display_name || me.user), " on "], me.node),
    me?.user ? button("Log out", logOut) : me?.can_log_in && h("a", { href: href("login"), class: "button" }, "Log in"),
    themeButton,
  );
  if (hadFocus) themeButton.focus();
  document.body.classList.toggle("logged-out", !me);
}

/** @type {Page} */
function pageFor(route) {
  const { me } = session;
  if (!me || (route.section === "login" && !me.user && me.can_log_in)) return loginPage(() => render(false));
  if (route.section === "" || route.section === "login") {
    const first = usableSections()[0];
    return first
      ? redirect(href(first.name))
      : [
          heading("Welcome"),
          h("div", "card", blank("You have no permissions yet", "Ask an administrator for access.")),
        ];
  }
  const section = SECTIONS.find(({ name }) => name === route.section);
  if (!section) throw new ApiError(404, "The console has no page at this address.");
  if ("action" in section) return section.page(route); // The server names a missing permission.
  if (me.areas[section.area] === "login") return loginPage(() => render(false));
  if (me.areas[section.area] === "yes") return section.page(route);
  const note = me.notes[section.area];
  if (!note) throw new ApiError(403, `You do not have permission to use the page "${section.title}".`);
  return [heading(section.title), h("div", "card", blank("Not available on this node", note))];
}

/** @param {boolean} isSamePage Whether to keep the focus, the scroll position and open dialogs. */
async function render(isSamePage) {
  shownPage.abort();
  const { signal } = (shownPage = new AbortController());
  const route = currentRoute(signal);
  const main = byId("main");
  if (!isSamePage) {
    for (const open of document.querySelectorAll("dialog")) open.close();
    byId("menu").ariaExpanded = "false";
    forgetEdits();
    isRenewalDeclined = false;
  }
  main.ariaBusy = "true";
  const timer = setTimeout(() => {
    if (!isSamePage && !signal.aborted) fill(main, h("p", { class: "blank", role: "status" }, "Loading…"));
  }, LOADING_DELAY_MS);
  let content;
  try {
    if (!isSessionKnown) await loadSession();
    isSessionKnown = true;
    showNavigation(route);
    content = await pageFor(route);
  } catch (error) {
    content = failure(error);
  }
  clearTimeout(timer);
  if (signal.aborted) return;
  fill(main, content);
  main.ariaBusy = "false";
  document.title = `${main.querySelector("h1")?.textContent} · Sandstore`;
  if (isSamePage) return;
  scrollTo(0, 0);
  const first = main.querySelector("[data-focus]");
  if (first instanceof HTMLElement) first.focus();
  else focusHeading();
}

session.onExpired = () => {
  session.me = null;
  isSessionKnown = false;
  cancelUploads();
  render(false);
};
session.renew = async (isChange) => {
  const user = session.me?.user;
  if (renewal) return renewal;
  if (!user || !hasOpenWork()) {
    session.onExpired();
    return false;
  }
  // Requests in the background must not keep the user from copying their edit.
  if (isRenewalDeclined && !isChange) return false;
  renewal = loginDialog(user).then((isLoggedIn) => {
    renewal = null;
    isRenewalDeclined = !isLoggedIn;
    if (!isLoggedIn) cancelUploads();
    else if (session.me?.user !== user) session.onExpired();
    return isLoggedIn && session.me?.user === user;
  });
  return renewal;
};
byId("skip").addEventListener("click", focusHeading);
byId("menu").addEventListener("click", () => {
  byId("menu").ariaExpanded = String(byId("menu").ariaExpanded !== "true");
});
// A file that is dropped outside a folder must not make the browser leave the console.
for (const type of ["dragover", "drop"]) {
  addEventListener(type, (event) => {
    if (event instanceof DragEvent && event.dataTransfer?.types.includes("Files")) event.preventDefault();
  });
}
// The back button can restore this document from memory after a logout.
addEventListener("pageshow", (event) => {
  if (!event.persisted) return;
  isSessionKnown = false;
  refresh();
});
setTheme();
startRouter(render);
render(false);
