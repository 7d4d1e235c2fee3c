"""A bucket's replication, notifications and website."""
import json

from browser_kit import MARKUP, ROOT_KEY, ConsoleTest, quote, wait_until
from feed_kit import Receiver


class Buckets(ConsoleTest):
    def feeds(self, kind, action, name, **fields):
        return json.loads(self.store.ok("PUT", "/api/feeds", {"kind": kind, "action": action, "name": name, **fields}))

    def test_replication_deletes_only_what_was_confirmed(self):
        page, store = self.page, self.store
        for bucket in "origin", "mirror":
            store.ok("PUT", f"/api/buckets/{bucket}")
        names = [MARKUP, "b", "c", "d"]
        for name in names:
            store.put_object("origin", name, "data")

        def replicas():
            return store.ok("GET", "/api/buckets/mirror?list-type=2").count(b"<Key>")

        def rule():
            return self.feeds("replication", "list", "offsite")[0]

        def delete(*keys):
            before = rule()["pending_deletes"]
            for key in keys:
                store.ok("DELETE", f"/api/buckets/origin/object?key={quote(key)}")
            wait_until("the deletes are pending", lambda: rule()["pending_deletes"] == before + len(keys))

        self.visit("grace", "buckets/origin/")
        page.click("Replication", "Add rule")
        page.fill({"Name": "offsite", "Target": f"http://{store.node.flags['s3-listen']}/mirror",
                   "Target access key": ROOT_KEY[0], "Target secret key": "wrong", "Folder": "typo"})
        page.click("Add")
        page.sees("has no objects", ".problem")
        page.fill({"Folder": ""})
        page.click("Add")
        page.sees("cannot list", ".problem")
        page.fill({"Target secret key": ROOT_KEY[1]})
        page.click("Add")
        page.sees("Not replicated")
        wait_until("the objects arrive", lambda: replicas() == len(names))

        second = {"kind": "replication", "action": "add", "name": "second", "source": "s3://private",
                  "url": rule()["target"], "access_key": ROOT_KEY[0], "secret": ROOT_KEY[1]}
        self.assertEqual(store.request("PUT", "/api/feeds", second)[0], 409)

        page.click("Edit rule offsite", "Replicate deletes")
        self.assertEqual(page.value("Target secret key"), "")
        page.fill({"Delay of deletes": "24h"})
        self.feeds("replication", "set", "offsite", bandwidth=1 << 20)
        page.click("Save")
        page.sees("someone else has changed this rule")
        self.assertFalse(rule()["delete"])
        page.click("Save")
        page.sees("After 24 h")
        self.assertEqual(rule()["bandwidth"], 1 << 20)

        page.click("Settings", "Delete bucket")
        page.fill({"Type its name to delete its content too": "origin"})
        page.click("Delete")
        page.sees("would delete its replicas too", ".problem")
        self.assertEqual(store.ok("GET", "/api/buckets/origin?list-type=2").count(b"<Key>"), len(names))
        delete(MARKUP)
        page.click("Cancel", "Replication", "Compare rule offsite")
        page.sees("3 equal objects and 1 difference.")
        page.lists(MARKUP)
        page.click("Close", "Delete replicas rule offsite")
        page.sees("deletes 1 replica at")
        delete("b")
        page.click("Delete")
        page.sees("more deletes are pending now")
        self.assertEqual(replicas(), 4)
        page.click("Delete")
        wait_until("both replicas are deleted", lambda: replicas() == 2)
        page.click("Remove rule offsite", "Remove")
        page.sees("No replication rules")

        self.visit("ada", "buckets/team/ada/")
        self.assert_lacks("Replication", "Notifications")
        page.go("buckets/team/?view=replication")
        page.sees("the role admin", "[role=alert]")

    def test_editing_a_notification_rule_keeps_the_rest(self):
        page, store, url = self.page, self.store, "/api/buckets/noisy?notification"
        receiver = self.enterContext(Receiver())
        store.ok("PUT", "/api/buckets/noisy")
        self.visit("grace", "buckets/noisy/?view=notifications")
        page.click("Add webhook")
        page.fill({"Name": "app", "URL": f"{receiver.url}?key=hidden", "Token": "hidden"})
        page.click("Add", "Add webhook")
        page.fill({"Name": "app", "URL": receiver.url})
        page.click("Add")
        page.sees("already in use", ".problem")
        page.click("Cancel")
        page.sees(receiver.url)
        self.assertNotIn("hidden", page.texts("main")[0])

        def put(*rules):
            store.ok("PUT", url, f"<NotificationConfiguration>{''.join(rules)}</NotificationConfiguration>")
        unusual = ("<QueueConfiguration><Id>kept</Id><Queue>arn:minio:sqs:us-east-1:app:webhook</Queue>"
                   "<Event>s3:ObjectCreated:Copy</Event><Filter><S3Key><FilterRule><Name>prefix</Name>"
                   "<Value>two\nlines</Value></FilterRule></S3Key></Filter></QueueConfiguration>")
        put(unusual)
        page.click("Add rule")
        page.fill({"Prefix": "<b>"})
        page.click("Save", "Add rule")
        page.fill({"Prefix": "<b>"})
        page.click("Save")
        page.sees("already has this rule", ".problem")
        page.click("Cancel", "Edit rule 1")
        before = store.ok("GET", url)
        page.click("Objects are deleted", "Save")
        page.sees("Objects are deleted", "tbody tr:first-child")
        self.assertEqual(store.ok("GET", url).replace(b"<Event>s3:ObjectRemoved:*</Event>", b"", 1), before)
        store.put_object("noisy", "<b>", "data")
        receiver.await_keys("noisy/<b>")
        self.assertEqual(receiver.authorization, "Bearer hidden")

        page.click("Edit rule 1")
        put(unusual)
        page.click("Save")
        page.sees("someone else has changed this rule")
        page.click("Cancel", "Delete app", "Delete")
        page.sees("the bucket noisy sends events to app", ".problem")
        page.click("Cancel", "Delete rule 1", "Delete", "Delete app", "Delete")
        page.sees("A rule needs a webhook")

    def test_a_website_is_public_only_after_a_second_step(self):
        page, store, url = self.page, self.store, "/api/buckets/site"
        store.ok("PUT", url)
        self.addCleanup(store.ok, "DELETE", url)  # Every user's list has a public bucket.
        denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::site/own/*"}
        before = [denial, {**denial, "Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::site"}]
        store.ok("PUT", f"{url}?policy", {"Version": "2012-10-17", "Statement": before})
        self.visit("grace", "buckets/site/?view=settings")
        page.click("Turn on website")
        store.ok("PUT", f"{url}?website", "<WebsiteConfiguration><IndexDocument><Suffix>other.html</Suffix>"
                 "</IndexDocument></WebsiteConfiguration>")
        page.fill({"Error document": MARKUP})
        page.click("Save")
        self.assertIn("other.html", page.value("Current website"))
        page.click("Save")
        page.sees(MARKUP, "dd")
        page.sees("Nothing, so visitors", "dd")
        self.assertEqual(json.loads(store.ok("GET", f"{url}?policy"))["Statement"], before)
        page.click("Make public")
        page.sees("lets anyone read every object")
        self.assertEqual(page.focused(), "Cancel")
        page.click("Save")
        page.sees("arn:aws:s3:::site/*", "dd")
        self.assertEqual(json.loads(store.ok("GET", f"{url}?policy"))["Statement"][:2], before)
        page.click("Turn off website", "Turn off")
        page.sees("Turn on")
        self.assertEqual(store.request("GET", f"{url}?website")[0], 404)
