"""Backups, mounts, join tokens, providers and the expiry of keys."""
import datetime
import fcntl
import json
import unittest

from browser_kit import MARKUP, ConsoleTest, wait_until
from mount_test import can_mount, unmount


class Operations(ConsoleTest):
    def test_the_overview_shows_the_last_good_backup(self):
        self.visit("ray", "overview")
        self.page.sees("sandstore backup create", ".tile")
        self.store.as_root("backup", "create", str(self.folder / "backups"))
        self.page.sees("Began ", ".tile")

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_a_mount_is_listed_with_its_lock_and_evicted(self):
        page, store, point = self.page, self.store, self.folder / "<b>mnt"
        point.mkdir()
        store.put_file(f"/mounted/{MARKUP}", "data")
        store.as_root("mount", str(point))
        self.addCleanup(unmount, point)
        locked = self.enterContext(open(point / "mounted" / MARKUP))
        fcntl.flock(locked, fcntl.LOCK_EX)

        def mounts():
            return json.loads(store.ok("GET", "/api/mounts"))["mounts"]
        mount = wait_until("the mount is described", lambda: next((each for each in mounts() if each["host"]), None))
        name = f"{mount['host']}:{point}"
        self.visit("ray", "mounts")
        page.sees("cluster:ListMounts", "[role=alert]")
        self.assertNotIn("Mounts", page.texts("#navigation a"))
        self.visit("grace", "mounts")
        page.click(f"Locks of {name}")
        page.lists(f"/mounted/{MARKUP}")
        page.click("Close", f"Evict {name}", "Evict")
        page.announces(f"Evicted {name}.")
        self.assertEqual([each for each in mounts() if each["locks"]], [])
        store.await_audit(user="grace", action="cluster:EvictMount", result="OK")

    def test_join_tokens_are_listed_without_secrets_and_revoked(self):
        page = self.page
        token = json.loads(self.store.ok("POST", "/access/tokens", {"ttl_seconds": 3600}))
        self.visit("grace", "access/users")
        page.click("Join tokens")
        page.lists(token["id"])
        self.assertNotIn(token["secret"], page.texts("main")[0])
        page.click(f"Revoke {token['id']}", "Revoke")
        page.sees("No valid join tokens")

    def test_editing_a_provider_keeps_the_fields_that_the_form_lacks(self):
        page, store, url = self.page, self.store, "/access/providers/idp"
        store.ok("PUT", url, {"issuer": f"{store.origin}/idp", "client_id": "console", "secret": "hidden",
                              "scopes": ["groups"], "disabled": True, "rules": [f"sub={MARKUP} => user:nemo"]})
        self.addCleanup(store.ok, "DELETE", url)
        before = json.loads(store.ok("GET", url))
        self.visit("grace", "access/providers")
        page.sees(MARKUP, "td")
        self.assertNotIn("hidden", page.texts("main")[0])
        page.click("Edit idp")
        page.fill({"Name on the login page": "Company"})
        page.click("Save")
        page.announces('Saved the provider "idp".')
        self.assertEqual(json.loads(store.ok("GET", url)), {**before, "display_name": "Company"})

    def test_keys_show_their_expiry(self):
        page, store = self.page, self.store
        store.add_user("temp", {})
        self.addCleanup(store.ok, "DELETE", "/access/users/temp")
        key = json.loads(store.ok("POST", "/access/keys", {"user": "temp", "expires": "2020-01-31"}))["name"]
        self.visit("grace", "access/keys?filter=temp")
        page.sees("expired", ".badge")
        page.click(f"Edit {key}")
        page.fill({"Expires": "soon"})
        page.click("Save")
        page.sees("expected a date", ".problem")
        soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=5)
        page.fill({"Expires": soon.strftime("%Y-%m-%dT%H:%M:%SZ")})
        page.click("Save")
        page.sees("in 5 days", ".badge")
        self.visit("temp", "account")
        page.sees("in 5 days", ".badge")
        self.assert_lacks(f"Rotate {key}")  # Its replacement would never expire.
