"""Logging in to the status page, in a real browser."""
import os

import harness
from access_kit import AccessTest
from browser import Browser
from harness import wait_until


class PageLogin(AccessTest):
    def test_the_page_asks_for_a_key_and_again_when_that_is_gone(self):
        self.start(size=1)
        ada = self.user("ada", "--role=reader")
        browser = Browser()
        self.addCleanup(browser.close)
        browser.open(f"http://127.0.0.1:{self.nodes.nodes[0].http_port}/live")

        def log_in(secret):
            wait_until("the form is shown", lambda: browser.run("return !byId('login').hidden"))
            browser.run("[byId('access-key').value, byId('secret-key').value] = arguments;"
                        "byId('login').requestSubmit();", ada["SANDSTORE_ACCESS_KEY"], secret)
        log_in("guessed")
        wait_until("it says why not", lambda: "invalid access key or secret key" in browser.text("#login-problem"))
        if pictures := os.environ.get("SANDSTORE_SCREENSHOTS"):
            browser.screenshot(f"{pictures}/login.png")
        log_in(ada["SANDSTORE_SECRET_KEY"])
        wait_until("it shows the node", lambda: browser.texts(".node"))
        self.assertEqual((browser.text("#logout"), browser.run("return document.cookie")), ("Log out ada", ""))
        self.ok(self.root, "user", "remove", "ada")
        wait_until("the cluster is hidden again", lambda: browser.run("return byId('main').hidden"))


if __name__ == "__main__":
    harness.main(private_network=True)
