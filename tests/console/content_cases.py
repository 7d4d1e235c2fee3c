"""Buckets and files."""
import gzip
import json
import os

from browser_kit import MARKUP, ConsoleTest, in_parallel, png, quote, wait_until

MIB = 1 << 20


class Content(ConsoleTest):
    def everyday_tasks(self, content_url):
        """In the empty folder that is shown. `content_url` gives the REST path of an entry's content."""
        page, store, large = self.page, self.store, os.urandom(MIB)
        page.sees("This folder is empty")
        self.local("album/2026/sand.png", png(40, 30))
        page.drop(self.folder / "album", self.local("large.bin", large),
                  self.local(MARKUP, b"<script>alert(1)</script>"))
        page.sees("3 items uploaded")
        wait_until("the uploads are listed", lambda: {*page.texts("td .named")} == {"album", "large.bin", MARKUP})
        self.assertTrue(page.download("Download large.bin", "large.bin") == large)

        page.drop(self.local("large.bin", large[::-1]))
        page.click("Skip")
        page.sees("0 items uploaded, 1 skipped")
        self.assertTrue(store.ok("GET", content_url("large.bin")) == large)

        page.click("Share large.bin", "Create link")
        link = page.value("Link")
        page.click("Close")
        self.assertTrue(store.ok("GET", link.removeprefix(self.origins[0]), key=None) == large)

        page.click(MARKUP)
        self.assertEqual(page.texts("h1, pre"), [MARKUP, "<script>alert(1)</script>"])
        page.click("Delete", "Cancel")
        store.ok("GET", content_url(MARKUP))
        page.click("Delete", "Delete")
        page.lists("album", "large.bin")
        self.assertEqual(store.request("GET", content_url(MARKUP))[0], 404)

        page.click("album", "2026")
        page.lists("sand.png")
        page.browser.reload()
        page.click("sand.png")
        wait_until("the image is shown",
                   lambda: page.browser.run("return document.querySelector('img')?.naturalWidth") == 40)
        page.click("album", "New folder")
        page.enter("Name", "drafts")
        page.lists("2026", "drafts")
        page.click("Select all on this page", "Delete selected", "Delete")
        page.sees("This folder is empty")

    def bucket_tasks(self, user, bucket, prefix):
        page, store = self.page, self.store

        def content_url(name):
            return f"/api/buckets/{bucket}/object?key={quote(prefix + name)}"
        self.visit(user, f"buckets/{bucket}/{prefix}")
        self.everyday_tasks(content_url)
        page.go(f"buckets/{bucket}/{prefix}")
        original = store.ok("GET", content_url("large.bin"))
        page.drop(self.local("large.bin", b"overwritten"))
        page.sees("already exists")
        store.put_object(bucket, f"{prefix}large.bin", "theirs")
        page.click("Replace")
        page.sees("Someone else has just changed")
        self.assertEqual(store.ok("GET", content_url("large.bin")), b"theirs")
        page.click("Replace")
        page.sees("1 item uploaded")
        self.assertEqual(store.ok("GET", content_url("large.bin")), b"overwritten")
        page.click("Versions", "Restore large.bin", "Restore", f"Undelete {MARKUP}", "Undelete album", "Undelete")
        page.announces("Undeleted 2 objects.")
        page.click("Objects")
        page.lists("album", MARKUP, "large.bin")
        store.ok("GET", content_url("album/2026/sand.png"))
        self.assertTrue(store.ok("GET", content_url("large.bin")) == original)
        store.await_audit(user=user, action="s3:PutObject")

    def file_tasks(self, user, parent):
        page, store, folder = self.page, self.store, f"{parent}/work"

        def content_url(name):
            return f"/api/files/content?path={quote(f'{folder}/{name}')}"
        self.visit(user, f"files{parent}/")
        page.click("New folder")
        page.enter("Name", "work")
        page.click("work")
        self.everyday_tasks(content_url)
        page.click("work", "Trash", f"Restore {MARKUP}")
        page.sees("The trash is empty")
        page.click("Snapshots", "Take snapshot")
        page.enter("Name", "monday")
        page.lists("monday")
        store.put_file(f"{folder}/{MARKUP}", "overwritten")
        page.click("monday")
        self.assert_lacks("Upload files", f"Delete {MARKUP}")
        page.click(f"Restore {MARKUP}", "Replace", "work", f"Rename {MARKUP}")
        page.enter("New name", "renamed")
        page.lists("album", "large.bin", "renamed")
        self.assertEqual(store.ok("GET", content_url("renamed")), b"<script>alert(1)</script>")

    def test_administrator_serves_a_directory_as_a_bucket(self):
        page, store = self.page, self.store
        store.ok("POST", "/api/files/mkdir?path=/served")
        store.ok("PUT", "/api/files/content?path=/served/note.txt", "hello")
        self.visit("grace", "buckets")
        page.click("Create bucket")
        page.fill({"Name": "served", "Serve a directory": "/served"})
        page.click("Create")
        page.lists("note.txt")
        page.click("Settings")
        page.sees("the files in /served")
        page.click("Delete bucket", "Delete")
        page.sees("Deleted the bucket")
        self.assertEqual(store.ok("GET", "/api/files/content?path=/served/note.txt"), b"hello")
        store.ok("DELETE", "/api/files?path=/served&recursive=1")

    def test_administrator_creates_configures_and_uses_a_bucket(self):
        page, store = self.page, self.store
        self.visit("grace", "buckets")
        page.click("Create bucket", "Keep earlier versions of objects")
        page.enter("Name", "photos")
        page.click("Settings", "Suspend versioning", "Enable versioning", "Edit quota")
        page.enter("Maximum size", "a lot")
        page.sees("is not a size")
        store.ok("PUT", "/api/buckets/photos?quota", "<BucketQuota><MaxObjects>7</MaxObjects></BucketQuota>")
        page.enter("Maximum size", "2 GB")
        page.sees("someone else has changed this quota")
        page.click("Save")
        page.sees("0 B of 2 GiB")
        page.click("Add rule")
        page.fill({"Name": MARKUP, "Prefix": "tmp/", "Delete objects after (days)": "30"})
        page.click("Save")
        page.sees("Delete objects after 30 days")
        page.click("Add policy")
        statement = {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam:::user/ray"}, "Action": "s3:GetObjekt",
                     "Resource": "arn:aws:s3:::photos/*"}
        page.fill({"Policy document": {"Version": "2012-10-17", "Statement": [statement]}})
        page.click("Save")
        page.sees("s3:GetObjekt", ".problem")
        page.fill({"Policy document": {"Version": "2012-10-17", "Statement": [{**statement, "Action": "s3:Get*"}]}})
        store.ok("PUT", "/api/buckets/photos?policy", {"Statement": {**statement, "Action": "s3:PutObject"}})
        page.click("Save")
        self.assertIn("s3:PutObject", page.value("Current policy"))
        page.click("Save")
        page.sees("user/ray", "main pre")
        for setting, part in {"versioning": ">Enabled<", "quota": f">{2 << 30}<", "lifecycle": "<Days>30<",
                              "policy": "s3:Get*"}.items():
            self.assertIn(part, store.ok("GET", f"/api/buckets/photos?{setting}").decode())
        page.click("Remove policy", "Remove", f"Delete rule {MARKUP}", "Delete")
        page.sees("No rules")
        self.bucket_tasks("grace", "photos", "")
        page.click("Settings", "Delete bucket", "Delete")
        page.sees("not empty", ".problem")
        page.enter("Type its name to delete its content too", "photos")
        page.announces('Deleted the bucket "photos".')

    def test_administrator_manages_files(self):
        self.file_tasks("grace", "/users")

    def test_administrator_pages_through_long_listings(self):
        page, store, names = self.page, self.store, [f"{number:03}" for number in range(105)]
        in_parallel(lambda name: store.put_object("private", f"many/{name}", ""), names)
        store.ok("POST", "/api/files/mkdir?path=/many")
        in_parallel(lambda name: store.ok("POST", f"/api/files/mkdir?path=/many/{name}"), names)
        for path, box in (("buckets/private/many/", "Filter by prefix"), ("files/many/", "Jump to name")):
            self.visit("grace", path)
            page.lists(*names[:100])
            page.click("Next page")
            page.lists(*names[100:])
            page.click("Previous page")
            page.lists(*names[:100])
            page.enter(box, "10")
            page.lists(*names[100:])

    def test_administrator_sees_the_progress_of_an_upload_and_cancels_it(self):
        page = self.page
        self.visit("grace", "buckets/private/slow/")
        page.sees("This folder is empty")
        conditions = {"offline": False, "latency": 0, "downloadThroughput": -1}
        page.browser.devtools("Network.emulateNetworkConditions", uploadThroughput=20_000, **conditions)
        self.addCleanup(page.browser.devtools, "Network.emulateNetworkConditions", uploadThroughput=-1, **conditions)
        page.drop(self.local("slow.bin", bytes(8 * MIB)))
        wait_until("the bar moves", lambda: page.browser.run(
            "return document.querySelector('#uploads li progress')?.position > 0"))
        page.click("Cancel upload of slow.bin")
        page.sees("0 items uploaded, 1 cancelled")
        self.assertEqual(self.store.request("GET", "/api/buckets/private/object?key=slow/slow.bin")[0], 404)

    def test_restricted_user_uses_only_their_part_of_a_bucket(self):
        page = self.page
        self.visit("ada", "buckets")
        page.lists("team")
        self.assert_lacks("Create bucket")
        page.click("team")
        page.lists("ada")
        page.click("Settings")
        self.assert_lacks("Suspend versioning", "Edit quota", "Add rule", "Add policy", "Delete bucket")
        for path, text in (("team/bob/", "Permission denied"), ("team/bob/plan.txt", "Permission denied"),
                           ("private/", "you have no access")):
            page.go(f"buckets/{path}")
            page.sees(text)
        self.bucket_tasks("ada", "team", "ada/")

    def test_restricted_user_gets_the_controls_that_their_policy_allows_in_each_folder(self):
        page, store, arn = self.page, self.store, "arn:aws:s3:::team"
        store.put_object("team", "users/kim/notes.txt", "")
        store.put_object("team", "top.txt", "Listed, but not readable.")
        store.ok("PUT", "/access/policies/kim", {"document": {"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": arn,
             "Condition": {"StringEquals": {"s3:prefix": ""}}},
            {"Effect": "Allow", "Action": ["s3:ListBucket", "s3:ListBucketVersions"], "Resource": arn,
             "Condition": {"StringLike": {"s3:prefix": "users/${aws:username}/*"}}},
            {"Effect": "Allow", "Action": "s3:*", "Resource": arn + "/users/${aws:username}/*"},
            {"Effect": "Allow", "Action": "s3:PutObject", "Resource": arn + "/users/inbox/*"}]}})
        self.addCleanup(store.ok, "DELETE", "/access/policies/kim")
        store.add_user("kim", {"policies": ["kim"]})
        self.addCleanup(store.ok, "DELETE", "/access/users/kim")
        self.visit("kim", "buckets/team/")
        self.assert_lacks("Upload files", "Versions", "Download top.txt", "Delete top.txt")
        page.click("top.txt")
        page.sees('permission to read "top.txt"')
        page.go("buckets/team/")
        page.click("users")
        page.lists("kim", "inbox")
        page.click("inbox")
        page.drop(self.local("letter.txt", b"Hello"))
        page.sees("1 item uploaded")
        page.click("users", "kim")
        self.assertLessEqual({"Upload files", "Versions", "Delete notes.txt"}, {*page.controls()})

    def test_an_object_that_cannot_be_previewed_can_still_be_downloaded(self):
        self.store.ok("PUT", "/api/buckets/private/object?key=packed.txt", gzip.compress(b"text"),
                      headers={"Content-Encoding": "gzip"})
        self.visit("grace", "buckets/private/packed.txt")
        self.assertEqual(self.page.download("Download", "packed.txt"), b"text")

    def test_restricted_user_uses_only_their_exports(self):
        page = self.page
        self.visit("ada", "files")
        page.lists("/pub/", "/users/ada/")
        page.click("/pub/")
        page.lists("notice.txt")
        self.assert_lacks("Upload files", "New folder", "Delete notice.txt")
        page.go("files/users/")
        page.sees("Permission denied")
        self.file_tasks("ada", "/users/ada")
        self.assertEqual(json.loads(self.store.ok("GET", "/api/files/stat?path=/users/ada/work"))["uid"], 1000)
