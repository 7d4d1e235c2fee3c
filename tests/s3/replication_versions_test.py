"""What a rule keeps at its target: a second cluster, or the minio or garage in SANDSTORE_TEST_VAULT."""
import base64
import hashlib
import json
import os
import pathlib
import subprocess
import tempfile
import time
import unittest
import urllib.request

import vaults
from feed_kit import Site
from s3_kit import MIB, S3, S3Test, b64, start_with_s3, xml

# isort: split
import harness

PROGRAM = os.environ.get("SANDSTORE_TEST_VAULT", "")
HAS_VERSIONS = not PROGRAM.endswith("garage")
CHANGE_TIME = "x-sandstore-change-time-us"
LINEAGE = "x-sandstore-lineage"
SCRATCH_RULE = {"ID": "scratch", "Status": "Enabled", "Filter": {"Prefix": "a&amp;b/"}, "Expiration": {"Days": 2}}


def old_versions_rule(days: int, prefix: str) -> dict[str, object]:
    return {"ID": "own", "Status": "Enabled", "Filter": {"Prefix": prefix},
            "NoncurrentVersionExpiration": {"NoncurrentDays": days}}


def lineage_of(site: Site, path: str) -> str:
    """"replica", "successor" or "none", by the first field of the message."""
    text = site.s3.ok("HEAD", path, x_sandstore_lineage="?").headers[LINEAGE].partition(".")[2]
    return {b"\x0a": "replica", b"\x12": "successor", b"": "none"}[base64.urlsafe_b64decode(text + "==")[:1]]


class Targets(S3Test):
    def setUp(self) -> None:
        self.first = self.cluster(size=1)
        self.first.nodes[0].flags["debug-faults"] = "true"
        start_with_s3(self.first)
        self.a = Site(self.first.nodes[0].s3_port)
        if PROGRAM:
            folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-target-")))
            self.b = Site(vaults.start(PROGRAM, folder, self.begin), vaults.KEY, vaults.SECRET)
        else:
            self.second = start_with_s3(self.cluster(size=1))
            self.b = Site(self.second.nodes[0].s3_port)
        self.make("photos")

    def begin(self, command: list[str], environment: dict[str, str]) -> None:
        process = harness.spawn(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def make(self, bucket: str, *rules: object) -> None:
        for site in self.a, self.b:
            site.s3.put(bucket)
        if rules:
            body = xml(LifecycleConfiguration={"Rule": list(rules)}).encode()
            self.b.s3.ok("PUT", bucket, "lifecycle", body, content_md5=b64(hashlib.md5(body).digest()))

    def add(self, bucket: str, *flags: str, source: str = "") -> str:
        """Returns all that the command says. The rule has the bucket's name."""
        done = self.a.attempt("replicate", "add", bucket, source or f"s3://{bucket}", *self.b.as_target(bucket), *flags)
        self.assertEqual(done.returncode, 0, done.stderr)
        return str(done.stdout + done.stderr)

    def settings(self, bucket: str) -> tuple[str | None, list[str], list[str]]:
        """The versioning, the IDs of the lifecycle rules, and their days for old versions."""
        versioning = self.b.s3.get(bucket, "versioning").one("Status")
        lifecycle = self.b.s3.ask("GET", bucket, "lifecycle")
        if lifecycle.status != 200:
            return versioning, [], []
        return versioning, lifecycle.all("Rule/ID"), lifecycle.all("Rule/NoncurrentVersionExpiration/NoncurrentDays")

    def everything(self, bucket: str) -> set[bytes]:
        """The contents at the target, under any key and in any version."""
        if not HAS_VERSIONS:
            return set(self.b.contents(bucket).values())
        listing = self.b.s3.get(bucket, "versions")
        return {self.b.s3.get(f"{bucket}/{key}", {"versionId": version}).body
                for key, version in zip(listing.all("Version/Key"), listing.all("Version/VersionId"), strict=True)}

    def test_a_new_rule_destroys_nothing_or_says_what_it_risks(self) -> None:
        self.make("vault", SCRATCH_RULE)
        photos = {f"{number}.jpg": b"photo %d" % number for number in range(12)} | {"film": os.urandom(9 * MIB)}
        for key, body in photos.items():
            self.a.s3.put(f"vault/{key}", body)
        said = self.add("vault", "--delete", "--delete-delay=1s")
        self.a.await_feed("vault", in_sync=True)
        if HAS_VERSIONS:
            self.assertRegex(said, "(?s)enabled versioning.*for 30 days")
            self.assertNotIn("warning", said + self.a.do("replicate", "status"))
            self.assertEqual(self.settings("vault"), ("Enabled", ["scratch", "sandstore-old-versions"], ["30"]))
        else:
            for text in said, self.a.do("replicate", "status"):
                self.assertRegex(text, "warning: the target has no versioning.* destroys")
            self.assertEqual(self.settings("vault"), (None, ["scratch"], []))
        self.assertIn("a&b/", self.b.s3.get("vault", "lifecycle").all("Rule/Filter/Prefix"))
        self.a.do("replicate", "pause", "vault")
        for key in photos:
            self.a.s3.ok("DELETE" if key == "0.jpg" else "PUT", f"vault/{key}")
        self.a.do("replicate", "resume", "vault")
        self.a.await_feed("vault", backlog=0, held_deletes=1 if HAS_VERSIONS else len(photos))
        self.assertTrue(self.everything("vault") >= set(photos.values()))
        self.a.do("replicate", "confirm", "vault")
        self.a.await_feed("vault", in_sync=True)
        self.assertEqual(self.b.contents("vault"), self.a.contents("vault"))
        self.assertEqual(self.everything("vault") >= set(photos.values()), HAS_VERSIONS)

    @unittest.skipUnless(HAS_VERSIONS, "the target has no versions")
    def test_the_targets_own_settings_stay(self) -> None:
        self.assertIn("no versioning", self.add("photos", "--keep-versions=0"))
        self.assertIn("no versioning", self.add("photos"))
        self.a.await_feed("photos", state="following")
        self.a.do("replicate", "pause", "photos")
        self.assertIn("no versioning", self.a.do("replicate", "status", "photos"))
        self.assertEqual(self.settings("photos"), (None, [], []))
        self.assertIn("whole days", self.a.attempt("replicate", "set", "photos", "--keep-versions=36h").stderr)
        for days in 90, 7:
            self.a.do("replicate", "set", "photos", f"--keep-versions={days}d")
            self.assertEqual(self.settings("photos"), ("Enabled", ["sandstore-old-versions"], [str(days)]))
            self.assertEqual(self.a.feed("photos")["notice"], "")

        self.make("archive")
        self.b.s3.versioning("archive")
        self.assertIn("without an expiry", self.add("archive"))
        self.assertEqual(self.settings("archive"), ("Enabled", [], []))
        self.make("longer", old_versions_rule(365, "legal/"))
        self.add("longer")
        self.assertEqual(self.settings("longer")[2], ["365", "365"])
        self.make("shorter", old_versions_rule(3, ""))
        self.assertRegex(self.add("shorter"), "warning: .* after 3 days")
        self.assertEqual(self.settings("shorter"), ("Enabled", ["own"], ["3"]))

    def test_an_unchanged_source_replaces_no_clients_write(self) -> None:
        fs = self.first.fs
        fs("mkdir", "/d")
        for name in "touched", "conflict", "restored":
            self.first.put(f"/d/{name}", b"from A")
        self.add("photos", source=":/d")
        self.a.await_feed("photos", in_sync=True)
        first_version = self.b.s3.ok("HEAD", "photos/restored").headers["x-amz-version-id"]
        self.first.put("/d/restored", b"later")
        self.a.await_feed("photos", in_sync=True)
        for name in "touched", "conflict":
            self.b.s3.put(f"photos/{name}", b"from B")
        if HAS_VERSIONS:
            self.b.s3.put("photos/restored", x_amz_copy_source=f"photos/restored?versionId={first_version}")
        written = self.b.s3.ok("HEAD", "photos/conflict").headers["date"]
        harness.wait_until("the next second", lambda: self.b.s3.ok("HEAD", "photos").headers["date"] != written)
        fs("touch", "/d/touched")  # It now looks newer than the write at B.
        self.first.put("/d/conflict", b"again")
        self.a.s3.ok("PUT", "", "feeds", json.dumps({"kind": "replication", "action": "verify", "name": "photos"}))
        failures = self.a.await_feed("photos", set_aside=2, backlog=0)["failures"]
        self.assertEqual(sorted(failures), ["restored" if HAS_VERSIONS else "conflict", "touched"])
        conflict, restored = (b"again", b"from A") if HAS_VERSIONS else (b"from B", b"later")
        self.assertEqual(self.b.contents("photos"), {"touched": b"from B", "conflict": conflict, "restored": restored})
        self.a.do("replicate", "resync", "photos", "--overwrite-newer")
        self.a.await_feed("photos", in_sync=True)
        self.assertEqual(self.b.contents("photos"), {"touched": b"from A", "conflict": b"again", "restored": b"later"})

    def test_rotated_files_are_copied_at_the_target(self) -> None:
        self.first.fs("mkdir", "/d")
        one, two = os.urandom(2 * MIB), os.urandom(3 * MIB)
        self.first.put("/d/log.1", one)
        self.first.put("/d/log", two)
        self.add("photos", source=":/d")
        self.a.await_feed("photos", in_sync=True)
        self.a.do("replicate", "set", "photos", "--bandwidth=16KiB")  # Sending either file would take minutes.
        self.a.do("replicate", "pause", "photos")
        self.first.fs("mv", "/d/log.1", "/d/log.2")
        self.first.fs("mv", "/d/log", "/d/log.1")
        self.first.put("/d/log", b"new")
        self.a.do("replicate", "resume", "photos")
        self.a.await_feed("photos", in_sync=True)
        self.assertTrue(self.b.contents("photos") == {"log": b"new", "log.1": two, "log.2": one})

    @unittest.skipIf(PROGRAM, "only Sandstore records a lineage")
    def test_every_write_of_a_client_clears_the_origin(self) -> None:
        self.second.fs("mkdir", "/files")
        self.b.s3.serve("files", "/files")
        self.a.s3.put("files")
        for bucket in "photos", "files":
            for key in "put", "copy", "parts", "other":
                self.a.s3.put(f"{bucket}/{key}", os.urandom(9 * MIB if key == "parts" else 9))
            self.assertEqual("no versioning" in self.add(bucket), bucket == "files")
            self.a.await_feed(bucket, in_sync=True)
            self.assertEqual({lineage_of(self.b, f"{bucket}/{key}") for key in self.b.keys(bucket)}, {"replica"})
            self.assertNotIn(LINEAGE, self.b.s3.get(f"{bucket}/put").headers)
            self.expect("400 InvalidArgument", self.b.s3.ask("PUT", f"{bucket}/put", x_sandstore_lineage="0.AAAA"))
            self.b.s3.put(f"{bucket}/put", b"from B")
            self.b.s3.put(f"{bucket}/copy", x_amz_copy_source=f"{bucket}/copy", x_amz_metadata_directive="REPLACE")
            self.b.s3.put(f"{bucket}/new", x_amz_copy_source=f"{bucket}/other")
            upload = self.b.s3.begin_upload(f"{bucket}/parts", [b"1"])
            self.expect("200", self.b.s3.complete(f"{bucket}/parts", *upload))
            self.assertEqual([lineage_of(self.b, f"{bucket}/{key}") for key in ("put", "copy", "parts", "new")],
                             ["successor"] * 3 + ["none"])
        self.second.fs("truncate", "-s", "1", "/files/other")
        self.assertEqual(lineage_of(self.b, "files/other"), "none")
        self.b.s3.ok("DELETE", "photos/other")
        self.b.s3.put("photos/other", b"from B")
        self.assertEqual(lineage_of(self.b, "photos/other"), "successor")

    @unittest.skipIf(PROGRAM, "only Sandstore runs a rule")
    def test_switching_back_loses_no_write_after_a_clock_step(self) -> None:
        self.a.s3.put("photos/both", b"from A")
        self.add("photos", "--keep-versions=0")
        self.a.do("replicate", "status", "photos", "--wait=2m")
        self.a.do("replicate", "pause", "photos")
        self.b.s3.ok("DELETE", "photos/both")  # That ends the key's lineage.
        self.b.s3.put("photos/both", b"from B")
        faults = f"http://127.0.0.1:{self.first.nodes[0].http_port}/debug/faults"
        urllib.request.urlopen(faults, b'{"wall_clock_offset_ms": -120000}', harness.PATIENCE_S).close()

        def is_set_back() -> bool:
            self.a.s3.put("photos/new", b"late")
            written = self.a.s3.ok("HEAD", "photos/new", x_sandstore_change_time_us="1").headers[CHANGE_TIME]
            return int(written) / 1e6 < time.time() - 60

        harness.wait_until("writes are dated by the new clock", is_set_back)
        self.a.s3.put("photos/both", b"late")
        self.b.do("replicate", "add", "back", "s3://photos", *self.a.as_target("photos"), "--keep-versions=0",
                  "--delete-delay=1s")
        self.prune_back()
        self.assertEqual(self.a.contents("photos"), {"both": b"late", "new": b"late"})

    @unittest.skipIf(PROGRAM, "only Sandstore runs a rule")
    def test_switching_back_loses_no_file_to_an_outdated_report(self) -> None:
        fs = self.first.fs
        fs("mkdir", "-p", "/d/sub", "/outside")
        for name in "both", "new":
            self.first.put(f"/outside/{name}", b"never sent")
        self.first.put("/d/changed", b"from A")
        self.a.s3.serve("files", "/d")
        self.add("photos", "--keep-versions=0", source=":/d")
        self.a.do("replicate", "status", "photos", "--wait=2m")
        self.a.do("replicate", "pause", "photos")
        self.b.s3.put("photos/changed", b"from B")
        self.b.do("replicate", "add", "back", "s3://photos", *self.a.as_target("files"), "--delete-delay=1s")
        self.b.await_feed("back", in_sync=True)
        self.a.do("replicate", "rm", "photos")  # A gives no further report, as after hundreds of changes.
        fs("mv", "/outside", "/d/sub/moved")
        self.b.s3.put("photos/sub/moved/both", b"from B")
        self.prune_back()
        self.assertEqual(self.a.contents("files"),
                         {"changed": b"from B", "sub/moved/both": b"never sent", "sub/moved/new": b"never sent"})
        self.b.await_feed("back", set_aside=1, held_deletes=1)

    def prune_back(self) -> None:
        """Returns when the scan has ended, and its deletes are done or held."""
        def has_ended() -> bool:
            status = self.b.feed("back")
            return bool(status["verified_at_ms"] > before and status["pending_deletes"] == status["held_deletes"])

        harness.wait_until("the first scan ends", lambda: self.b.feed("back")["verified_at_ms"])
        before = self.b.feed("back")["verified_at_ms"]
        self.b.do("replicate", "prune", "back")
        harness.wait_until("the prune ends", has_ended)

    def test_a_mass_overwrite_is_held_where_no_version_keeps_the_data(self) -> None:
        photos = {f"{number}.jpg": b"photo %d" % number for number in range(40)}
        for key, body in photos.items():
            self.a.s3.put(f"photos/{key}", body)
        self.add("photos", "--delete", "--keep-versions=0")
        self.a.await_feed("photos", in_sync=True)
        for attempt in b"encrypted ", b"encrypted again ":
            for key, body in photos.items():
                self.a.s3.put(f"photos/{key}", attempt + body)
            self.a.await_feed("photos", backlog=0, held_deletes=len(photos) - 9, pending_deletes=len(photos) - 9)
        self.assertEqual(len(set(self.b.contents("photos").values()) & set(photos.values())), len(photos) - 9)
        self.a.do("replicate", "confirm", "photos")
        self.a.await_feed("photos", in_sync=True)
        self.assertEqual(self.b.contents("photos"), self.a.contents("photos"))

    @unittest.skipIf(PROGRAM, "only Sandstore records a lineage")
    def test_only_a_key_that_may_replicate_records_an_origin(self) -> None:
        def allow(*actions: str) -> None:
            statement = {"Effect": "Allow", "Principal": "*", "Action": actions, "Resource": "arn:aws:s3:::photos/*"}
            self.b.s3.ok("PUT", "photos", "policy", json.dumps({"Version": "2012-10-17", "Statement": [statement]}))

        self.a.s3.put("photos/key", b"from A")
        self.add("photos")
        self.a.await_feed("photos", in_sync=True)
        origin = self.b.s3.ok("HEAD", "photos/key", x_sandstore_lineage="?").headers[LINEAGE]
        client = S3(self.b.port, None, None)
        for actions, wanted in ((), "successor"), (("s3:ReplicateObject",), "replica"):
            allow("s3:GetObject", "s3:PutObject", *actions)
            client.put("photos/key", b"from B", x_sandstore_lineage=origin)
            self.assertEqual(lineage_of(self.b, "photos/key"), wanted)
            self.assertEqual(LINEAGE in client.ok("HEAD", "photos/key", x_sandstore_lineage="?").headers, bool(actions))

        # A rule that loses the permission still knows its own replicas.
        denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:ReplicateObject",
                  "Resource": "arn:aws:s3:::vault/*"}
        self.make("vault")
        self.a.s3.put("vault/key", b"first")
        self.add("vault", "--keep-versions=0", "--delete", "--delete-delay=1s")
        self.a.await_feed("vault", in_sync=True)
        self.b.s3.ok("PUT", "vault", "policy", json.dumps({"Version": "2012-10-17", "Statement": [denial]}))
        for body in b"second", b"third", None:
            self.a.s3.ok("PUT" if body else "DELETE", "vault/key", "", body or b"")
            self.a.await_feed("vault", in_sync=True)
            self.assertEqual(self.b.contents("vault").get("key"), body)
        self.a.do("replicate", "set", "vault", "--bandwidth=0")  # The job starts again, and probes at once.
        harness.wait_until("status warns", lambda: "lacks s3:ReplicateObject" in self.a.feed("vault")["notice"])
        self.assertNotIn("ReplicateObject", self.a.feed("photos")["notice"])


if __name__ == "__main__":
    harness.main()
