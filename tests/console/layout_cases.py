"""Every page in both themes and at phone width, and the keyboard."""
import os

from browser_kit import ROOT_KEY, ConsoleTest, png, wait_until

SCREENSHOTS = os.environ.get("SANDSTORE_SCREENSHOTS")
LONG_NAME = "a-long-name-" + "x" * 60
# The width, the height and the theme.
SCREENS = {"light": (1280, 800, "light"), "dark": (1280, 800, "dark"), "phone": (360, 740, "light")}
# A page's path, and the controls that are clicked there.
PAGES = {
    "overview": ["overview"],
    "buckets": ["buckets"],
    "objects": ["buckets/team/bob/"],
    "object": ["buckets/team/bob/plan.txt"],
    "versions": ["buckets/team/bob/?view=versions"],
    "settings": ["buckets/team/?view=settings"],
    "lifecycle": ["buckets/team/?view=settings", "Add rule"],
    "replication": ["buckets/private/?view=replication"],
    "replication-rule": ["buckets/private/?view=replication", "Add rule", "Replicate deletes"],
    "notifications": ["buckets/private/?view=notifications"],
    "notification-rule": ["buckets/private/?view=notifications", "Add rule"],
    "files": ["files/layout/"],
    "image": ["files/layout/sand.png"],
    "snapshots": ["files/layout/?view=snapshots"],
    "trash": ["files/layout/?view=trash"],
    "tables": ["tables"],
    "rows": ["tables/secrets?watch=1"],
    "users": ["access/users"],
    "new-user": ["access/users", "Create user"],
    "keys": ["access/keys"],
    "policies": ["access/policies"],
    "providers": ["access/providers"],
    "tokens": ["access/tokens"],
    "policy-check": ["access/check"],
    "own-keys": ["account"],
    "nodes": ["nodes"],
    "mounts": ["mounts"],
    "requests": ["requests"],
    "usage": ["usage"],
    "search": ["search?q=quartz"],
    "indices": ["search/indices"],
    "query": ["search/query"],
}


class Layout(ConsoleTest):
    def test_every_page_is_readable_in_both_themes_and_fits_a_phone(self):
        page, browser, store = self.page, self.page.browser, self.store
        for name, content in {"sand.png": png(480, 270), LONG_NAME: "long", "old.txt": "old"}.items():
            store.put_file(f"/layout/{name}", content)
        store.ok("POST", "/api/files/snapshots?path=/layout&name=monday")
        store.ok("DELETE", "/api/files?path=/layout/old.txt&trash_s=3600")
        store.put_object("team", f"bob/{LONG_NAME}", "long")
        store.ok("PUT", f"/api/tables/secrets/row?key={LONG_NAME}", LONG_NAME * 3)
        store.ok("POST", "/access/tokens", {"ttl_seconds": 3600})
        store.ok("PUT", "/api/buckets/team?website", "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix>"
                 "</IndexDocument></WebsiteConfiguration>")
        target = f"http://{store.node.flags['s3-listen']}/team/{LONG_NAME}"
        store.ok("PUT", "/api/feeds", {"kind": "webhook", "action": "set", "name": "thumbnails", "url": target})
        store.ok("PUT", "/api/feeds", {"kind": "replication", "action": "add", "name": "archive", "url": target,
                                       "source": "s3://private", "access_key": ROOT_KEY[0], "secret": ROOT_KEY[1]})
        self.addCleanup(store.ok, "PUT", "/api/feeds", {"kind": "replication", "action": "remove", "name": "archive"})
        self.addCleanup(browser.devtools, "Emulation.clearDeviceMetricsOverride")
        flaws = {}
        for name, (path, *controls) in PAGES.items():
            if path.startswith("search") and not store.has_search:
                continue
            self.visit("grace", path)
            page.click(*controls)
            self.assertEqual(page.texts(".blank[role=alert]"), [], name)
            for screen, (width, height, theme) in SCREENS.items():
                browser.resize(width, height)
                browser.prefer(prefers_color_scheme=theme)
                if found := page.flaws():
                    flaws[f"{name}-{screen}"] = found
                if SCREENSHOTS:
                    browser.screenshot(f"{SCREENSHOTS}/{name}-{screen}.png")
        self.assertEqual(flaws, {})
        self.assertEqual(page.texts("#navigation a"), [])
        page.click("Menu", "Buckets")
        page.sees("Buckets", "h1")

    def tab_to(self, name):
        for _ in range(40):
            if self.page.focused() == name:
                return
            self.page.browser.type("\t")
        self.fail(f"Tab does not reach {name}")

    def test_the_keyboard_is_enough(self):
        page, browser = self.page, self.page.browser
        self.open()
        self.assertEqual(page.focused(), "Access key")
        browser.type("{}\t{}\n".format(*self.store.keys["ada"]))
        page.lists("team")
        self.tab_to("Files")
        browser.type("\n")
        page.sees("Files", "h1")
        self.tab_to("/users/ada/")
        browser.type("\n")
        page.sees("ada", "h1")
        self.tab_to("New folder")
        browser.type("\n")
        self.assertEqual(page.focused(), "Name")
        browser.press("Escape")
        self.assertEqual(page.focused(), "New folder")
        browser.type("\n")
        self.assertEqual(page.focused(), "Name")
        browser.type("typed\n")
        page.sees("typed", "td")
        self.assertEqual(page.focused(), "New folder")

    def test_the_browser_refuses_to_parse_strings_as_html(self):
        self.visit("ada", "buckets")
        script = "try { document.createElement('p').innerHTML = '<b>' } catch (error) { return error.name }"
        self.assertEqual(self.page.browser.run(script), "TypeError")
        wait_until("the browser logs the refusal",
                   lambda: any("TrustedHTML" in entry["message"] for entry in self.page.browser.log("browser")))
