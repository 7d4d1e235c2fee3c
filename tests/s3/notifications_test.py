"""Bucket notifications: webhooks, listeners, files on mounts, and receivers that fail."""
import http.client
import json
import os
import pathlib
import unittest

import authorization_test
from authorization_test import statement
from feed_kit import Receiver, Site, listen, problems_of
from s3_kit import S3, S3Test, start_with_s3, xml

# isort: split
import harness
from harness import wait_until
from mount_test import MountTest, can_mount


class WithUsers(authorization_test.WithUsers):
    def setUp(self):
        super().setUp()
        self.site, self.hook = Site(self.node.s3_port), self.enterContext(Receiver())
        self.queue = self.site.do("webhook", "set", self.bucket, self.hook.url, "--webhook-token=sesame").strip()

    def configure(self, client, **rule):
        return client.ask("PUT", self.bucket, "notification", xml(NotificationConfiguration={
            "QueueConfiguration": {"Queue": self.queue, "Event": "s3:ObjectCreated:*", **rule}}))

    def test_events_follow_the_rules_in_order(self):
        self.site.do("events", f"s3://{self.bucket}", self.bucket, "--prefix=in/", "--suffix=.txt")
        for other in "out/a.txt", "in/a.jpg":
            self.s3.put(f"{self.bucket}/{other}", "other")
        key = f"{self.bucket}/in/ä b+.txt"
        put = self.s3.put(key, "1", content_type="text/x", x_amz_meta_two_words="yes").headers
        self.expect("412 PreconditionFailed", self.s3.ask("PUT", key, if_none_match="*"))
        self.s3.put(key, x_amz_copy_source=f"{self.bucket}/in/a.jpg")
        self.s3.complete(key, *self.s3.begin_upload(key, [b"123"]))
        self.s3.ok("PUT", key, "tagging", xml(Tagging={"TagSet": {"Tag": {"Key": "a", "Value": "b"}}}))
        self.s3.ok("DELETE", key)
        self.s3.ok("DELETE", key, {"versionId": put["x-amz-version-id"]})
        self.assertEqual(self.hook.history(key, 6), [("Put", 1), ("Copy", 5), ("CompleteMultipartUpload", 3),
                                                     ("PutTagging", 3), ("DeleteMarkerCreated", 0), ("Delete", 0)])
        objects = [record["s3"]["object"] for record in self.hook.records(key)]
        sequencers = [each.pop("sequencer") for each in objects]
        self.assertEqual(sequencers, sorted(set(sequencers)))
        self.assertEqual(objects[0], {
            "key": "in%2F%C3%A4+b%2B.txt", "size": 1, "eTag": put["etag"].strip('"'), "contentType": "text/x",
            "userMetadata": {"content-type": "text/x", "X-Amz-Meta-Two-Words": "yes"},
            "versionId": put["x-amz-version-id"]})
        self.assertEqual(self.hook.records(key)[0]["userIdentity"], {"principalId": "root"})
        self.assertEqual((list(self.hook.arrivals), self.hook.authorization), ([key], "Bearer sesame"))
        self.assertIn("sends events", self.site.attempt("webhook", "rm", self.bucket).stderr)
        self.site.do("events", f"s3://{self.bucket}", self.bucket, "--delete")
        self.site.do("webhook", "rm", self.bucket)

    def test_filters_take_wildcards_and_a_deleted_bucket_sends_its_last_events(self):
        self.s3.put("brief")
        self.site.do("events", "s3://brief", self.bucket, "--prefix=*/?/", "--suffix=*.jpg")
        watched = listen(self.site.s3, "brief", prefix="*/?/", suffix="*.jpg")
        keys = "in/ab/c.jpg", "in/a/c.jpg.txt", "in/deep/ä/c.jpg"
        for key in keys:
            self.s3.put(f"brief/{key}")
        self.assertEqual(next(watched)["s3"]["object"]["key"], keys[-1])
        self.hook.status = lambda _: 503
        self.s3.ok("DELETE", f"brief/{keys[-1]}")
        self.expect("409 BucketNotEmpty", self.s3.ask("DELETE", "brief"))
        for key in keys[:-1]:
            self.s3.ok("DELETE", f"brief/{key}")
        self.hook.status = lambda _: 200
        self.s3.ok("DELETE", "brief")
        self.assertEqual(list(self.hook.arrivals), [f"brief/{keys[-1]}"])
        self.assertEqual(self.hook.history(f"brief/{keys[-1]}", 0), [("Put", 0), ("Delete", 0)])
        self.assertEqual(self.site.feed(self.bucket, "webhook")["gaps"], 0)

    def test_only_administrators_name_targets(self):
        _, owner = self.new_user("owner", statement("Allow", "s3:*", "*"))
        for words in ("webhook", "set", "own", self.hook.url), ("replicate", "status"):
            self.assertIn("AccessDenied", Site(owner.port, owner.key, owner.secret).attempt(*words).stderr)
        self.expect("403 AccessDenied", S3(owner.port, key=None).ask("PUT", "", "feeds", "{}"))
        self.expect("200", self.configure(owner, Id="kept"))
        for wrong in ({"Queue": self.hook.url}, {"Queue": "arn:minio:sqs::other:webhook"}, {"Event": "s3:Other"},
                      {"Filter": {"S3Key": {"FilterRule": {"Name": "infix", "Value": "a"}}}}):
            self.expect("400 InvalidArgument", self.configure(owner, **wrong))
        self.assertEqual(owner.get(self.bucket, "notification").all("QueueConfiguration/Id"), ["kept"])
        self.assertNotIn("sesame", self.site.do("webhook", "ls", "--json"))
        for wrong in {"url": "file:///x"}, {"url": []}, {"name": "a/b"}, {"secret": "a\nb"}, {"action": ""}, {"x": ""}:
            request = {"kind": "webhook", "action": "set", "name": "new", "url": self.hook.url, **wrong}
            self.expect("400 InvalidArgument", self.s3.ask("PUT", "", "feeds", json.dumps(request)))

    def test_a_listener_sees_only_what_it_may_list_and_ends_with_its_key(self):
        def fs(*words):
            done = self.nodes.sandstore("fs", *words, f"--cluster-key-file={self.node.flags['cluster-key-file']}")
            self.assertEqual(done.returncode, 0, done.stderr)
        fs("mkdir", "-p", "/shared/private")
        fs("chmod", "700", "/shared/private")
        self.expect("200", self.s3.serve("shared", "/shared"))
        _, ada = self.new_user("ada", statement("Allow", "s3:ListenBucketNotification", "arn:aws:s3:::shared"),
                               uid=1000, gid=1000, exports=["/shared:ro"])
        self.expect("403 AccessDenied", ada.ask("GET", self.bucket, {"events": "s3:ObjectCreated:*"}))
        hers, roots = listen(ada, "shared"), listen(self.site.s3, "shared", suffix="a")
        for key in "b", "private/a", "c":
            self.s3.put(f"shared/{key}")
        self.assertEqual([next(each)["s3"]["object"]["key"] for each in (hers, hers, roots)], ["b", "c", "private/a"])
        self.access("DELETE", f"keys/{ada.key}")
        self.s3.put("shared/d")
        with self.assertRaises((StopIteration, http.client.IncompleteRead)):
            next(hers)


class OnOneNode(S3Test):
    def start(self, **flags):
        self.nodes = start_with_s3(self.cluster(size=1, **flags))
        self.node = self.nodes.nodes[0]
        self.site, self.hook = Site(self.node.s3_port), self.enterContext(Receiver())
        self.site.do("webhook", "set", "app", self.hook.url)

    def test_a_refused_key_waits_alone_and_an_overflow_is_a_gap(self):
        self.start(**{"s3-journal-size": "16KiB"})
        self.site.s3.put("main")
        self.site.do("events", "s3://main", "app")
        self.hook.status = lambda key: 500 if key == "main/bad" else 200
        for key, body in ("bad", "1"), ("bad", "22"), ("good", ""):
            self.site.s3.put(f"main/{key}", body)
        self.hook.await_keys("main/good")
        self.assertIn("main/bad", self.site.await_feed("app", "webhook", set_aside=2, backlog=0)["error"])
        self.hook.status = lambda _: 503
        self.site.s3.put("main/late")
        self.nodes.sandstore("cluster", "snapshot")
        self.node.kill()
        self.hook.status = lambda _: 200
        self.node.start()
        self.assertEqual(self.hook.history("main/bad", 2), [("Put", 1), ("Put", 2)])
        self.hook.await_keys("main/late")
        self.site.await_feed("app", "webhook", state="following", set_aside=0, gaps=0)
        self.expect("200", self.site.s3.batch("main", *({"put": f"{n:0300}", "data": ""} for n in range(100))))
        self.hook.await_keys(f"main/{99:0300}")
        wait_until("health shows the gap", lambda: "feed_gap" in problems_of(self.node))
        health = self.nodes.sandstore("health", f"--http=127.0.0.1:{self.node.http_port}")
        self.assertRegex(health.stdout.decode(), r"app has missed .*\n.*clear.*\nready\n$")
        self.site.await_feed("app", "webhook", backlog=0)
        self.site.do("webhook", "clear", "app")
        wait_until("the warning ends", lambda: "feed_gap" not in problems_of(self.node))

    def test_discarded_events_are_a_gap(self):
        self.start()
        self.site.s3.put("main")
        self.site.do("events", "s3://main", "app")
        self.hook.status = lambda _: 500
        self.site.s3.put("main/bad")
        self.site.await_feed("app", "webhook", set_aside=1, backlog=0)
        self.assertIn("discarded 1 refused", self.site.attempt("webhook", "clear", "app").stderr)
        self.site.await_feed("app", "webhook", set_aside=0, state="following")
        wait_until("health shows the gap", lambda: "feed_gap" in problems_of(self.node))
        self.site.do("webhook", "clear", "app")
        self.site.s3.put("main/bad")
        self.site.await_feed("app", "webhook", set_aside=1, backlog=0)
        self.site.do("events", "s3://main", "app", "--delete")
        self.assertIn("discarded 1 refused", self.site.attempt("webhook", "rm", "app").stderr)

    def test_keys_end_right_when_a_renamed_directory_changes_before_its_events_are_sent(self):
        self.start()
        fs = self.nodes.fs
        fs("mkdir", "-p", "/small/a/s", "/top/wide/z", "/out", *(f"/top/wide/{number}" for number in range(1030)))
        for path in "small/a/f.x", "small/a/g.x", "small/a/s/h.x", "top/wide/z/f.x":
            self.nodes.put(f"/{path}", b"1")
        fs("clone", "/small", "/large")  # With more names than the state machine records one by one.
        fs("mkdir", *(f"/large/a/s/{number}" for number in range(260)))
        # What follows `mv a b`, and the keys that are left. Paths that begin with a slash are outside the bucket.
        cases = {"renamed": (["mv b/f.x b/n.x"], "b/n.x b/g.x b/s/h.x"),
                 "removed": (["rm b/f.x"], "b/g.x b/s/h.x"),
                 "replaced": (["mv b/f.x b/g.x"], "b/g.x b/s/h.x"),
                 "twice": (["mv b c", "mv c/s c/t", "mv c/t/h.x c/h.x", "rm c/g.x"], "c/f.x c/h.x"),
                 "reused": (["mkdir a", "mv b/f.x a/f.x", "rm b/g.x"], "a/f.x b/s/h.x"),
                 "shrunk": (["mv b/s s", "mv b c", "mv s/h.x c/n.x"], "c/f.x c/g.x c/n.x"),
                 "back": (["rm b/f.x", "mv b a"], "a/g.x a/s/h.x"),
                 "out": (["mv b /b", "rm /b/f.x"], ""),
                 "returned": (["mv b /b", "mv /b/f.x /b/n.x", "mv /b c"], "c/n.x c/g.x c/s/h.x")}
        tops = {f"{size}-{name}": case for size in ("small", "large") for name, case in cases.items()}
        for top in *tops, "large-gate":
            fs("clone", f"/{top[:5]}", f"/top/{top}")
        self.expect("200", self.site.s3.serve("top", "/top"))
        self.site.do("events", "s3://top", "app", "--suffix=.x")  # The removal of a directory passes any suffix.
        self.hook.status = lambda _: 503  # The reader waits until the removal of a directory is delivered.
        fs("rm", "-r", "/top/large-gate")
        for top, (commands, _) in tops.items():
            for verb, *paths in map(str.split, ["mv a b", *commands]):
                fs(verb, *(f"/out/{top}" + path[2:] if path[0] == "/" else f"/top/{top}/{path}" for path in paths))
        fs("rm", "/top/wide/z/f.x")  # The record lacks the directory's name.
        fs("mv", "/top/wide/z", "/top/wide/y")
        self.site.s3.put("top/last.x")
        self.hook.status = lambda _: 200
        self.hook.await_keys("top/last.x")
        self.site.await_feed("app", "webhook", backlog=0, gaps=0)

        keys = {f"{top}/a/{name}" for top in tops for name in ("f.x", "g.x", "s/h.x")} | {"wide/z/f.x"}
        for event in self.hook.events:
            key = event["Key"].removeprefix("top/")
            keys = {each for each in keys if each != key and not (key.endswith("/") and each.startswith(key))}
            keys |= {key} if event["EventName"].endswith("Put") else set()
        self.assertEqual(keys, {f"{top}/{key}" for top, case in tops.items() for key in case[1].split()} | {"last.x"})
        wholes = {key.split("/")[1] for key in self.hook.arrivals if key.endswith("/")}
        self.assertEqual(wholes, {"large-gate", "large-out", "large-returned", "wide"})
        self.assertEqual([self.hook.history(f"top/small-renamed/{key}", 0) for key in ("a/n.x", "b/f.x")],
                         [[], [("Put", 1), ("Delete", 0)]])

    @unittest.skipUnless(can_mount(), "needs FUSE")
    def test_a_file_on_a_mount_notifies_when_it_is_closed(self):
        self.start()
        top = pathlib.Path(MountTest.mount(self, self.nodes), "top")
        (top / "large/z-old").mkdir(parents=True)
        for number in range(1030):  # More than the state machine searches for a name.
            (top / f"large/{number}").touch()
        (top / "large/z-file").touch()
        self.expect("200", self.site.s3.serve("top", "/top"))
        self.site.do("events", "s3://top", "app")
        (top / "dir").mkdir()
        with open(top / "dir/slow", "wb", buffering=0) as file:
            for name in "a", "b":
                file.write(b"12345")
                os.fsync(file.fileno())
                harness.run(["sh", "-c", f"echo hi >{top}/{name}"])
                self.assertEqual(self.hook.history(f"top/{name}", 1), [("Put", 3)])
        self.assertEqual(self.hook.history("top/dir/slow", 1), [("Put", 10)])
        for name in "large/z-file", "large/z-old/new":
            (top / name).write_text("four")
            self.assertEqual(self.hook.history(f"top/{name}", 1), [("Put", 4)])
        (top / "a").rename(top / "b")
        os.link(top / "b", top / "link")
        os.truncate(top / "link", 1)
        (top / "dir").rename(top / "moved")
        self.site.s3.put("top/x/y/z")
        self.site.s3.ok("DELETE", "top/x/y/z")
        expected = {"a": [("Put", 3), ("Delete", 0)], "b": [("Put", 3), ("Put", 3), ("Put", 1)],
                    "dir/slow": [("Put", 10), ("Delete", 0)], "moved/slow": [("Put", 10)],
                    "x/y/z": [("Put", 0), ("Delete", 0)]}
        self.assertEqual({key: self.hook.history(f"top/{key}", len(each)) for key, each in expected.items()}, expected)
        self.hook.status = lambda key: 503 if key == "top/moved/" else 200
        self.nodes.fs("rm", "-r", "/top/moved")
        self.site.s3.put("top/moved/new")
        self.site.await_feed("app", "webhook", state="failing")
        self.hook.status = lambda _: 200
        self.hook.await_keys("top/moved/new")
        self.assertEqual(list(self.hook.arrivals)[-2:], ["top/moved/", "top/moved/new"])
        self.assertEqual(self.hook.history("top/moved/", 1), [("Delete", 0)])
        self.assertNotIn("top/x/", self.hook.arrivals)


class OnTwoNodes(S3Test):
    def test_every_node_shows_a_failing_webhook_and_stays_ready(self):
        nodes, hook = start_with_s3(self.cluster(size=2)).nodes, self.enterContext(Receiver())
        hook.status = lambda _: 503
        for node in nodes:  # An idle node would look for jobs only every 10 s.
            (site := Site(node.s3_port)).do("webhook", "set", "app", hook.url)
        site.s3.put("main")
        site.do("events", "s3://main", "app")
        site.s3.put("main/key")
        warning = b"warning: the webhook app is failing"
        wait_until("both show it", lambda: all(warning in node.get("/readyz?verbose")[1] for node in nodes))
        for node in nodes:
            self.assertEqual((node.get("/readyz"), node.get("/health")[1].count(warning)), ((200, b"ok\n"), 1))
            self.assertEqual(len(json.loads(node.get("/status")[1])["feeds"]), 1)
        hook.status = lambda _: 200
        wait_until("it ends", lambda: not any(warning in node.get("/readyz?verbose")[1] for node in nodes))


if __name__ == "__main__":
    harness.main()
