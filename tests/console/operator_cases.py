"""Requests, usage, backups, mounts, join tokens, providers and the expiry of keys."""
import datetime
import fcntl
import json
import re
import unittest

from browser_kit import MARKUP, ConsoleTest, quote, wait_until
from harness import SANDSTORE, run
from mount_test import can_mount, unmount


class Operations(ConsoleTest):
    def test_requests_are_followed_and_name_the_missing_permission(self):
        page, store = self.page, self.store
        self.visit("ray", "requests")
        page.sees("cluster:ListRequests", "[role=alert]")
        self.assertNotIn("Requests", page.texts("#navigation a"))
        self.visit("grace", "requests?min_ms=soon")
        page.sees("min_ms", ".notice")
        page.fill({"At least (ms)": "", "User": "ada", "Path contains": "followed"})
        page.click("Filter")
        page.sees("No matching requests")
        denied = f"/api/buckets/private/object?key={quote('followed' + MARKUP)}"
        self.assertEqual(store.request("GET", denied, key=store.keys["ada"])[0], 403)
        page.sees("lacks s3:GetObject", "td")
        page.click(next(name for name in page.controls() if name.startswith("Details")))
        page.sees(f"arn:aws:s3:::private/followed{MARKUP}", "dd")
        page.click("Close", "Also successful requests, from now on", "Filter")
        page.sees("lacks s3:GetObject", "td")
        wait_until("a successful request is shown", lambda: (
            store.ok("PUT", "/api/buckets/team/object?key=ada/followed", "", key=store.keys["ada"]),
            "PutObject" in page.texts("td .name"))[1])
        versions = store.ok("GET", "/api/buckets/team?versions&prefix=ada/followed").decode()
        for version in re.findall("<VersionId>(.*?)<", versions):
            store.ok("DELETE", f"/api/buckets/team/object?key=ada/followed&versionId={version}")

    def test_usage_shows_a_nearly_full_quota_and_errors(self):
        store = self.store
        store.ok("PUT", "/api/buckets/measured")
        store.ok("PUT", "/api/buckets/measured?quota", "<BucketQuota><MaxBytes>1000</MaxBytes></BucketQuota>")
        store.put_object("measured", "large", bytes(950))
        self.assertEqual(store.request("GET", "/api/buckets/measured/object?key=missing")[0], 404)
        self.visit("ray", "usage")
        self.page.sees("950 B of 1000 B 95 %", "td")
        [row] = [each for each in self.page.texts("tr") if "measured" in each]
        self.assertIn("1 client error", row)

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
        self.addCleanup(run, [SANDSTORE, "umount", str(point)])  # A killed mount leaves its directory immutable.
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
        page.fill({"Name on the login page": "Company", "Lifetime of sessions and temporary keys": "8h"})
        page.click("Save")
        page.announces('Saved the provider "idp".')
        self.assertEqual(json.loads(store.ok("GET", url)), {**before, "display_name": "Company", "lifetime": 28800})

    def test_keys_show_their_expiry(self):
        page, store = self.page, self.store
        store.add_user("temp", {})
        self.addCleanup(store.ok, "DELETE", "/access/users/temp")
        key = json.loads(store.ok("POST", "/access/keys", {"user": "temp", "expires": "2020-01-31"}))["name"]
        self.visit("grace", "access/keys?filter=temp")
        page.sees("expired", ".badge")
        page.click(f"Edit {key}")
        for wrong, problem in ("soon", "expected a date"), ("2021-01-31", "is in the past"):
            page.fill({"Expires": wrong})
            page.click("Save")
            page.sees(problem, ".problem")
        soon = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=5)
        page.fill({"Expires": soon.strftime("%Y-%m-%dT%H:%M:%SZ")})
        page.click("Save")
        page.sees("in 5 days", ".badge")
        self.visit("temp", "account")
        page.sees("in 5 days", ".badge")
        self.assert_lacks(f"Rotate {key}")  # Its replacement would never expire.
