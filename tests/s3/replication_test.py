"""Replication to a second cluster: what arrives, what never may be erased, and the manual's switch there and back."""
import json
import os
import pathlib
import shutil
import time
import unittest

from feed_kit import Site, problems_of
from requests_test import CUSTOMER_KEY
from s3_kit import MIB, S3Test, start_with_s3, xml

# isort: split
import harness
from harness import wait_until
from mount_test import MountTest, can_mount


class TwoSites(S3Test):
    def setUp(self):
        self.first, self.second = (start_with_s3(self.cluster(size=1, **{"s3-journal-size": "8KiB"})) for _ in "ab")
        self.a, self.b = Site(self.first.nodes[0].s3_port), Site(self.second.nodes[0].s3_port)
        for site in self.a, self.b:
            site.s3.put("photos")

    def add(self, *flags, source="s3://photos"):
        self.a.do("replicate", "add", "offsite", source, *self.b.as_target("photos"), "--delete-delay=1s", *flags)

    def write(self, site, **objects):
        for key, body in objects.items():
            site.s3.ok("DELETE" if body is None else "PUT", f"photos/{key}", None, body or b"")

    def replicas(self):
        self.a.await_feed("offsite", in_sync=True)
        return self.b.contents("photos")

    def diff(self, site=None, name="offsite"):
        done = (site or self.a).attempt("replicate", "diff", name, "--json")
        kinds = {entry["key"]: entry["kind"] for entry in map(json.loads, done.stdout.splitlines())}
        self.assertEqual(done.returncode, int(bool(set(kinds.values()) - {"skipped"})), done.stderr)
        return kinds

    def test_objects_arrive_within_the_bandwidth_and_only_own_replicas_are_deleted(self):
        large = os.urandom(9 * MIB)
        self.write(self.a, large=large, kept=b"1", gone=b"2", missed=b"3")
        self.write(self.b, foreign=b"theirs")
        self.a.s3.put("photos/a +ü/../b", "text", content_type="text/x", x_amz_meta_from="here",
                      x_amz_tagging="a=b%20c")
        self.a.s3.put("photos/secret", "text", **CUSTOMER_KEY)
        began = time.monotonic()
        self.add("--bandwidth=4MiB", "--keep-versions=0")
        wait_until("the large object arrives", lambda: self.b.s3.ask("HEAD", "photos/large").status == 200)
        self.assertGreater(time.monotonic() - began, 2)
        self.assertIn("SSE-C", self.a.await_feed("offsite", set_aside=1, state="failing")["failures"]["secret"])
        headers = self.b.s3.get("photos/a +ü/../b").headers
        self.assertEqual((headers["content-type"], headers["x-amz-meta-from"]), ("text/x", "here"))
        self.assertEqual(self.b.s3.get("photos/a +ü/../b", "tagging").all("TagSet/Tag/*"), ["a", "b c"])
        self.a.s3.ok("PUT", "photos/gone", "tagging", xml(Tagging={"TagSet": {"Tag": {"Key": "k", "Value": "v"}}}))
        self.write(self.a, secret=None, kept=None)
        self.assertTrue(self.replicas() == {**self.a.contents("photos"), "kept": b"1", "foreign": b"theirs"})
        self.assertEqual(self.b.s3.get("photos/gone", "tagging").all("TagSet/Tag/*"), ["k", "v"])

        self.a.do("replicate", "set", "offsite", "--delete", "--bandwidth=0")
        self.second.nodes[0].kill()
        self.write(self.a, gone=None, large=b"small", kept=b"again")
        wait_until("health shows the outage", lambda: "feed_behind" in problems_of(self.first.nodes[0]))
        self.assertRegex(self.first.sandstore("status").stdout.decode(), r"replication +offsite +node-1 +failing +\d")
        self.assertIn(b'sandstore_feed_lag_seconds{kind="replication"', self.first.nodes[0].get("/metrics")[1])
        # One entry overflows the journal, so only a scan finds this deletion.
        overflow = [{"put": f"{number:0500}", "data": ""} for number in range(30)]
        self.expect("200", self.a.s3.batch("photos", {"delete": "missed"}, {"delete": "a +ü/../b"}, *overflow))
        self.second.nodes[0].start()
        self.replicas()
        self.assertLessEqual({"missed": "extra", "foreign": "extra"}.items(), self.diff().items())
        self.a.do("replicate", "prune", "offsite")
        self.assertEqual(self.replicas(), {**self.a.contents("photos"), "foreign": b"theirs"})

        self.b.do("rb", "--force", "s3://photos")
        self.write(self.a, last=b"4")
        self.assertIn("NoSuchBucket", self.a.await_feed("offsite", state="failing")["error"])
        self.b.s3.put("photos")
        self.assertEqual(self.replicas(), self.a.contents("photos"))

    def test_a_directory_is_followed_until_it_is_recreated_or_moved(self):
        fs = self.first.fs
        fs("mkdir", "-p", "/d/sub/deep", "/outside")
        files = {"sub/deep/a": os.urandom(MIB), "sub/b": b"b", "c": b"c"}
        for name, content in files.items():
            self.first.put(f"/d/{name}", content)
        self.add("--delete", source=":/d")
        self.assertTrue(self.replicas() == files)
        self.first.put("/outside/e", b"e")
        fs("mv", "/outside", "/d/inside")
        fs("mv", "/d/sub", "/d/moved")
        fs("rm", "-r", "/d/moved/deep")
        fs("clone", "/d/moved", "/d/clone")
        self.first.put("/d/c", b"new")
        files = {"moved/b": b"b", "clone/b": b"b", "c": b"new", "inside/e": b"e"}
        self.assertEqual(self.replicas(), files)
        self.a.do("replicate", "set", "offsite", "--bandwidth=1MiB")
        self.first.put("/d/inside/slow", os.urandom(2 * MIB))
        self.first.put("/d/inside/quick", b"q")
        wait_until("the copies are in progress", lambda: "inside/quick" in self.b.keys("photos"))
        fs("mv", "/d/inside", "/outside")
        fs("mv", "/d/moved", "/d/again")
        fs("mv", "/d/again/b", "/d/again/n")
        files = {"again/n": b"b", "clone/b": b"b", "c": b"new"}
        self.assertEqual(self.replicas().keys(), files.keys())
        self.assertIn(b"replicate rm offsite", self.first.sandstore("rm", "-r", ":/d").stderr)
        self.assertEqual(self.diff(), {})
        self.a.do("replicate", "set", "offsite", "--delete=false")
        fs("rm", "-r", "/d")
        self.a.do("replicate", "set", "offsite", "--delete")
        fs("mkdir", "/d")
        self.first.put("/d/f", b"f")
        wait_until("the rule stops", lambda: "feed_stopped" in problems_of(self.first.nodes[0]))
        status, body = self.first.nodes[0].get("/cluster/health")
        self.assertEqual((status, json.loads(body)["status"]), (200, "degraded"))
        for text in body, self.first.sandstore("health", f"--http=127.0.0.1:{self.first.nodes[0].http_port}").stdout:
            self.assertRegex(text, rb"(?s)offsite has stopped.*replicate resync")
        self.assertIn("resync", self.a.attempt("replicate", "resume", "offsite").stderr)
        self.a.do("replicate", "resync", "offsite")
        self.assertEqual(self.replicas(), {**files, "f": b"f"})
        fs("mv", "/d", "/aside")
        fs("rm", "/aside/f")
        self.a.await_feed("offsite", state="stopped")
        self.assertIn("f", self.b.keys("photos"))

    def test_two_rules_cannot_share_a_target_under_two_addresses(self):
        def add(name, target):
            flags = [flag.replace("127.0.0.1", "localhost") for flag in self.b.as_target(target)]
            return self.a.attempt("replicate", "add", name, "s3://photos/2026", *flags)
        self.add()
        for target in "photos", "photos/2026":
            self.assertIn("the rule offsite already replicates", str(add("second", target).stderr))
        self.b.s3.put("other")
        self.assertEqual(add("second", "other").returncode, 0)

    def test_a_restored_source_erases_nothing(self):
        self.write(self.a, old=b"1")
        self.add("--delete")
        backup = f"{self.first.folder}/backup"
        self.assertEqual(self.first.sandstore("backup", "create", backup).returncode, 0)
        self.write(self.a, old=b"2", new=b"3")
        self.assertEqual(self.replicas(), {"old": b"2", "new": b"3"})
        self.assertEqual(self.first.sandstore("fsck").returncode, 0)
        self.a.do("replicate", "pause", "offsite")
        self.assertIn("replicate rm offsite", self.a.attempt("rb", "--force", "s3://photos").stderr)
        self.assertEqual(self.diff(), {})
        self.a.do("replicate", "set", "offsite", "--delete=false")
        self.a.do("rb", "--force", "s3://photos")
        self.assertEqual(self.first.sandstore("backup", "restore", backup, "--bucket=photos").returncode, 0)
        self.assertIn("restored", self.a.attempt("replicate", "resume", "offsite").stderr)

        third = start_with_s3(self.cluster(size=1))
        self.assertEqual(third.sandstore("backup", "restore", backup).returncode, 0)
        self.a = Site(third.nodes[0].s3_port)
        self.a.do("replicate", "set", "offsite", "--delete")
        self.a.await_feed("offsite", state="stopped")
        self.assertEqual(self.b.contents("photos"), {"old": b"2", "new": b"3"})
        self.assertEqual(self.diff(), {"old": "newer", "new": "extra"})
        self.a.do("replicate", "resync", "offsite")
        self.assertIn("--overwrite-newer", self.a.await_feed("offsite", set_aside=1)["error"])
        self.a.do("replicate", "resync", "offsite", "--overwrite-newer")
        self.expect("200", self.a.s3.batch("photos", *({"put": f"{number:0500}", "data": ""} for number in range(30))))
        self.assertEqual(self.replicas(), {**self.a.contents("photos"), "new": b"3"})

    def test_a_scan_keeps_what_a_rolled_back_disk_has_lost(self):
        def marks_replicas_after(moment):
            self.write(self.a, old=os.urandom(8))
            self.replicas()
            stamp = self.b.s3.get("photos/old").headers["x-amz-meta-sandstore-replica"]
            return int(stamp.split("-")[5]) > moment * 1000

        self.write(self.a, old=b"1")
        self.add("--delete")
        self.replicas()
        (node := self.first.nodes[0]).kill()
        shutil.copytree(node.data_dir, snapshot := f"{node.data_dir}.copy", ignore=shutil.ignore_patterns("*.sock"))
        copied = time.time()
        wait_until("the node is ready", node.start().ready)
        wait_until("the rule has renewed its lease", lambda: marks_replicas_after(copied), 60)
        self.write(self.a, old=b"2", new=b"3")
        self.replicas()
        node.kill()
        shutil.rmtree(node.data_dir)
        os.rename(snapshot, node.data_dir)
        wait_until("the node is ready", node.start().ready)
        self.assertFalse(self.a.feed("offsite")["in_sync"])
        self.assertIn("rolled back", self.a.await_feed("offsite", set_aside=2)["failures"]["new"])
        self.expect("200", self.a.s3.batch("photos", *({"put": f"{number:0500}", "data": ""} for number in range(30))))
        wait_until("the scan after the gap has begun", lambda: f"{0:0500}" in self.b.keys("photos"))
        self.a.await_feed("offsite", set_aside=2, gaps=0, backlog=0)
        self.assertEqual([self.b.s3.get(f"photos/{key}").body for key in ("old", "new")], [b"2", b"3"])

    def test_a_mass_deletion_is_held_until_it_is_confirmed(self):
        self.assertIn("no replication rule", self.a.attempt("replicate", "status", "--wait=1m").stderr)
        keys = [f"{number:03}" for number in range(300)]
        self.write(self.a, **dict.fromkeys(keys, b"1"))
        self.add("--delete")
        self.replicas()
        self.write(self.b, **{"299": None})
        self.assertEqual(self.diff(), {"299": "missing"})
        self.a.do("replicate", "status", "--wait=1m")
        self.assertEqual(self.b.keys("photos"), keys)
        self.expect("200", self.a.s3.batch("photos", *({"delete": key} for key in keys[:100])))
        self.a.await_feed("offsite", held_deletes=100, in_sync=False)
        wait_until("health shows it", lambda: "feed_deletes_held" in problems_of(self.first.nodes[0]))
        self.assertEqual(self.diff(), dict.fromkeys(keys[:100], "deleting"))
        self.a.do("replicate", "confirm", "offsite")
        self.assertEqual(list(self.replicas()), keys[100:])

    def test_equal_data_is_not_sent_again_and_skipped_names_are_counted(self):
        files = {"sub/parts": os.urandom(9 * MIB), "sub/whole": os.urandom(4 * MIB)}
        self.first.fs("mkdir", "-p", "/d/sub")
        for name, content in files.items():
            self.first.put(f"/d/{name}", content)
            self.b.s3.put(f"photos/{name}", content, x_amz_meta_copied_by="hand")
        self.add("--delete", "--bandwidth=16KiB", source=":/d")  # Sending either file would take minutes.
        self.replicas()
        self.assertEqual(self.b.s3.get("photos/sub/whole").headers["x-amz-meta-copied-by"], "hand")
        self.first.fs("mv", "/d/sub", "/d/new")
        self.assertTrue(self.replicas() == {name.replace("sub", "new"): content for name, content in files.items()})
        self.first.fs("ln", "-s", "new", "/d/link")
        self.assertIn("1 links", self.a.do("replicate", "status", "--wait=1m"))
        self.first.fs("mv", "/d/new/whole", os.fsdecode(b"/d/caf\xe9"))
        self.a.await_feed("offsite", set_aside=1, skipped=2, in_sync=False)
        self.assertEqual(sorted(self.diff().values()), ["extra", "missing", "skipped"])

    def test_a_directory_as_the_target_follows_modes_and_keeps_its_own_changes(self):
        fs, there = self.first.fs, self.second.fs
        there("mkdir", "/d")
        self.b.do("rb", "s3://photos")
        self.b.s3.serve("photos", "/d")
        fs("mkdir", "-p", "/d/sub")
        for name in "older", "sub/conf", "test":
            self.first.put(f"/d/{name}", name.encode())
        self.second.put("/old", b"written before its replica")
        self.first.put("/d/theirs", b"1")
        self.add("--delete", source=":/d")
        self.replicas()
        self.a.do("replicate", "resync", "offsite")
        self.replicas()
        fs("mv", "/d/older", "/d/sub/conf")
        fs("chmod", "710", "/d/sub")
        self.assertEqual(self.replicas()["sub/conf"], b"older")
        self.assertIn(b"0710", there("stat", "/d/sub"))

        fs("mkdir", "/next")
        fs("mv", "/d/test", "/next/test")
        fs("mv", "/next", "/d/test")
        self.a.await_feed("offsite", set_aside=1, pending_deletes=1)
        self.a.do("replicate", "confirm", "offsite")
        self.assertEqual(self.replicas()["test/test"], b"test")

        there("mv", "/old", "/d/theirs")
        self.b.s3.ok("PUT", "photos/sub/conf", "tagging", xml(Tagging={"TagSet": {"Tag": {"Key": "k", "Value": "v"}}}))
        self.assertEqual(self.diff(), {"theirs": "newer", "sub/conf": "different"})

    @unittest.skipUnless(can_mount(), "needs FUSE")
    def test_an_open_file_is_counted_and_keeps_its_old_replica(self):
        (top := pathlib.Path(MountTest.mount(self, self.first), "d")).mkdir()
        (top / "log").write_text("1")
        self.add("--delete", "--keep-versions=0", source=":/d")
        self.replicas()
        with open(top / "log", "ab", buffering=0) as file:
            file.write(b"2")
            os.fsync(file.fileno())
            (top / "log").rename(top / "log.1")
            self.a.await_feed("offsite", open_files=1, pending_deletes=1, in_sync=False)
            self.assertIn("1 open files", self.a.attempt("replicate", "status", "--wait=4s").stdout)
            self.assertIn("log", self.b.keys("photos"))
        self.assertEqual(self.replicas(), {"log.1": b"12"})
        with open(top / "copy", "wb", buffering=0) as file:
            file.write(b"12")
            os.fsync(file.fileno())
            self.first.put("/d/log.1", b"3")
            wait_until("the overwrite arrives", lambda: self.b.s3.get("photos/log.1").body == b"3")
            self.assertIn(b"12", self.b.contents("photos").values())
        self.assertEqual(self.replicas(), {"log.1": b"3", "copy": b"12"})

    def test_a_rotated_log_and_swapped_files_get_spares_with_their_modes(self):
        fs, there = self.first.fs, self.second.fs
        there("mkdir", "/d")
        self.b.do("rb", "s3://photos")
        self.b.s3.serve("photos", "/d")
        fs("mkdir", "-p", "/d/sub")
        files = {"sub/log": b"1", "one": os.urandom(9 * MIB), "two": os.urandom(9 * MIB)}
        for name, content in files.items():
            self.first.put(f"/d/{name}", content)
        fs("chmod", "640", "/d/sub/log")
        self.add("--delete", source=":/d")
        self.replicas()
        self.a.do("replicate", "pause", "offsite")
        for old, new in ("one", "tmp"), ("two", "one"), ("tmp", "two"):
            fs("mv", f"/d/{old}", f"/d/{new}")
        self.a.do("replicate", "resume", "offsite")
        self.assertTrue(self.replicas() == {**files, "one": files["two"], "two": files["one"]})

        self.a.do("replicate", "set", "offsite", "--bandwidth=16KiB")  # The grown log would take minutes.
        self.a.do("replicate", "pause", "offsite")
        fs("mv", "/d/sub/log", "/d/sub/log.1")
        fs("truncate", "-s", "8MiB", "/d/sub/log.1")
        self.first.put("/d/sub/log", b"2")
        self.a.do("replicate", "resume", "offsite")
        wait_until("the new log arrives", lambda: self.b.s3.get("photos/sub/log").body == b"2")
        [spare] = [key for key in self.b.keys("photos") if key.startswith("sub/log.sandstore-spare-")]
        self.assertEqual(self.b.s3.get(f"photos/{spare}").body, b"1")
        self.assertIn(b"0640", there("stat", f"/d/{spare}"))
        self.a.do("replicate", "set", "offsite", "--bandwidth=0")
        self.assertEqual(list(self.replicas()), ["one", "sub/log", "sub/log.1", "two"])

    def test_many_skipped_names_are_listed_in_pages(self):
        (local := pathlib.Path(self.first.folder, "links")).mkdir()
        for number in range(1500):
            (local / os.fsdecode(b"l\xe9%04d" % number)).symlink_to("a")
        for name in "az":
            (local / name).write_text(name)
        self.first.fs("sync", str(local), ":/d")
        self.add(source=":/d")
        self.assertEqual(self.replicas(), {"a": b"a", "z": b"z"})
        self.assertEqual((self.a.feed("offsite")["skipped"], len(self.diff())), (1500, 1500))
        self.write(self.b, a=None, z=None)  # The target's listing ends no page.
        request = json.dumps({"kind": "replication", "action": "diff", "name": "offsite"})
        self.assertLess(len(json.loads(self.a.s3.ok("PUT", "", "feeds", request).body)["differences"]), 1500)

    def test_the_switch_that_release_0_5_described_still_works(self):
        back = ("replicate", "add", "back", "s3://photos", *self.a.as_target("photos"), "--delete")
        self.write(self.a, same=b"1", changed=b"1", deleted=b"1")
        self.assertIn("NoSuchBucket", self.a.attempt(*back[:4], *self.b.as_target("missing")).stderr)
        self.assertIn("is the source", self.a.attempt(*back[:4], *self.a.as_target("photos/below")).stderr)
        self.add("--delete")
        self.assertIn("other direction", self.b.attempt(*back).stderr)
        self.a.do("replicate", "status", "offsite", "--wait=1m")
        self.a.do("replicate", "pause", "offsite")

        # A change that had not arrived must not undo a later one on the second site. S3's times have whole seconds.
        self.write(self.a, changed=b"late")
        second = int(time.time())
        wait_until("the next second", lambda: time.time() > second + 1.1)
        stamp = self.b.s3.get("photos/changed").headers["x-amz-meta-sandstore-replica"]
        self.b.s3.put("photos/changed", b"2", x_amz_meta_sandstore_replica=stamp)
        self.write(self.b, deleted=None, added=b"2")
        self.a.do("replicate", "resume", "offsite")
        self.assertIn("newer", self.a.await_feed("offsite", set_aside=1)["error"])
        self.a.do("replicate", "pause", "offsite")

        self.a.do("rm", "--recursive", "s3://photos/")
        self.b.do(*back)
        self.assertIn("other direction", self.a.attempt("replicate", "resume", "offsite").stderr)
        self.b.do("replicate", "status", "back", "--wait=1m")
        self.b.do("replicate", "rm", "back")
        self.a.do("replicate", "resync", "offsite")
        self.assertEqual([self.a.contents("photos"), self.replicas()],
                         [{"same": b"1", "changed": b"2", "added": b"2"}] * 2)
        self.write(self.a, same=None, added=None)
        self.assertEqual(self.replicas(), {"changed": b"2"})


if __name__ == "__main__":
    harness.main(at_once=4)
