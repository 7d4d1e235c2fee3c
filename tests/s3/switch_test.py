"""The manual's steps for switching to the second site and back, also with each one repeated or left out."""
import json
import os
import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from feed_kit import Site
from s3_kit import MIB, S3Test, start_with_s3

# isort: split
import harness

MANUAL = Path(harness.SOURCE_DIR, "docs/operations/second-site.md").read_text().partition("## Switching")[2]
STEPS = re.findall(r"^ *sandstore s3 (replicate .*?) +# on ([AB])", MANUAL, re.MULTILINE)
STEPS_BEFORE_B_IS_USED = 2
STAMP, CHANGE_TIME = "x-amz-meta-sandstore-replica", "x-sandstore-change-time-us"


class Switch(S3Test):
    def setUp(self):
        self.first, self.second = (start_with_s3(self.cluster(size=1)) for _ in "ab")
        self.a, self.b = Site(self.first.nodes[0].s3_port), Site(self.second.nodes[0].s3_port)

    def follow(self, bucket, steps):
        """Returns the errors. Each bucket has rules of its own."""
        errors = []
        for text, site in steps:
            named = re.sub(r"\b(offsite|back)\b", rf"\1-{bucket}", text).replace("photos", bucket)
            words = shlex.split(named.replace("https://a.example.com", self.a.url).replace("=1h", "=50s"))
            done = (self.a if site == "A" else self.b).attempt(*words, *self.a.as_target("")[1:])
            errors += [done.stderr] if done.returncode else []
        return errors

    def begin(self, bucket):
        self.b.s3.put(bucket)
        self.a.do("replicate", "add", f"offsite-{bucket}", f"s3://{bucket}", *self.b.as_target(bucket), "--delete")
        self.a.await_feed(f"offsite-{bucket}", in_sync=True)

    def switch(self, odd_step, times):
        bucket = f"step-{odd_step}-{times}-times"
        self.a.s3.put(bucket)
        for key in "same", "changed", "deleted":
            self.a.s3.put(f"{bucket}/{key}", b"from A")
        self.begin(bucket)
        errors = []
        for number, step in enumerate(STEPS):
            if number == STEPS_BEFORE_B_IS_USED:
                self.a.s3.put(f"{bucket}/late", b"from A")
                self.b.s3.ok("DELETE", f"{bucket}/deleted")
                for key in "changed", "added":
                    self.b.s3.put(f"{bucket}/{key}", b"from B")
            errors += self.follow(bucket, [step] * (times if number == odd_step else 1))
        a, b = self.a.contents(bucket), self.b.contents(bucket)
        wanted = {"same": b"from A", "changed": b"from B", "added": b"from B"}
        self.assertLessEqual(wanted.items(), b.items(), bucket)
        self.assertLessEqual({"same", "changed", "late"}, a.keys(), bucket)
        self.assertNotIn("x-amz-meta-sandstore-replica", self.a.s3.get(f"{bucket}/same").headers, bucket)
        if times > 0:
            self.a.await_feed(f"offsite-{bucket}", in_sync=True)
            self.assertEqual([a, self.b.contents(bucket)], [{**wanted, "late": b"from A"}] * 2, (bucket, errors))
        if times == 1:
            self.assertEqual(errors, [])

    def test_no_repeated_or_missing_step_loses_an_object(self):
        self.assertEqual(len(STEPS), 7)
        runs = [(0, 1)] + [(step, times) for step in range(len(STEPS)) for times in (0, 2)]
        with ThreadPoolExecutor(len(runs)) as pool:
            list(pool.map(lambda run: self.switch(*run), runs))

    def test_a_replica_that_is_rewritten_with_its_metadata_is_not_equal(self):
        def write_on_b(key, body, stamp_fields, in_parts=True):
            read = self.b.s3.ok("HEAD", f"large/{key}").headers
            headers = {name: value for name, value in read.items() if name.startswith("x-amz-meta-")}
            if key.endswith("0.6"):  # That release records no lineage.
                self.b.s3.ok("DELETE", f"large/{key}", {"versionId": read["x-amz-version-id"]})
            headers[STAMP] = "-".join(headers[STAMP].split("-")[:stamp_fields])
            if in_parts:
                upload = self.b.s3.begin_upload(f"large/{key}", [body[:8 * MIB], body[8 * MIB:]], **headers)
                self.expect("200", self.b.s3.complete(f"large/{key}", *upload))
            else:
                self.b.s3.put(f"large/{key}", body, **headers)

        def change_times():
            return [site.s3.ok("HEAD", f"large/{key}", x_sandstore_change_time_us="1").headers[CHANGE_TIME]
                    for site in (self.a, self.b) for key in kept]

        data = os.urandom(8 * MIB + 1)
        changed = data[:-1] + bytes([data[-1] ^ 1])
        kept, rewritten = ["same", "same-0.6"], ["parts", "parts-0.6", "whole"]
        self.a.s3.put("large")
        for key in kept + rewritten:
            self.a.s3.put(f"large/{key}", data)
        self.begin("large")
        self.a.do("replicate", "pause", "offsite-large")
        # Releases 0.5 and 0.6 end the stamp of a large replica after six fields.
        write_on_b("same-0.6", data, 6)
        write_on_b("parts-0.6", changed, 6)
        write_on_b("parts", changed, 7)
        write_on_b("whole", changed, 7, in_parts=False)
        before = change_times()
        listed = self.a.attempt("replicate", "diff", "offsite-large", "--json").stdout.splitlines()
        self.assertEqual({entry["key"]: entry["kind"] for entry in map(json.loads, listed)},
                         dict.fromkeys(rewritten, "newer"))
        self.a.do("replicate", "resync", "offsite-large")
        self.a.do("replicate", "resume", "offsite-large")
        self.assertEqual(sorted(self.a.await_feed("offsite-large", set_aside=3)["failures"]), rewritten)
        self.assertEqual(self.follow("large", STEPS[1:]), [])
        self.a.do("replicate", "status", "offsite-large", "--wait=2m")
        wanted = dict.fromkeys(kept, data) | dict.fromkeys(rewritten, changed)
        self.assertTrue(self.a.contents("large") == self.b.contents("large") == wanted)
        self.assertEqual(change_times(), before)

    def test_a_rewritten_file_is_found_although_it_keeps_an_old_modification_time(self):
        (local := Path(self.first.folder, "local")).mkdir()
        (local / "ledger").write_text("from A")
        os.utime(local / "ledger", (10**9, 10**9))
        self.first.fs("sync", str(local), ":/books")
        self.second.fs("mkdir", "/books")
        self.b.s3.serve("books", "/books")
        self.a.do("replicate", "add", "books", ":/books", *self.b.as_target("books"))
        self.a.do("replicate", "status", "books", "--wait=2m")
        headers = self.b.s3.get("books/ledger").headers
        self.b.s3.put("books/ledger", "from B", **{name: headers[name] for name in headers if "-meta-" in name})
        self.assertIn("2001", self.b.s3.get("books/ledger").headers["last-modified"])
        self.a.s3.ok("PUT", "", "feeds", json.dumps({"kind": "replication", "action": "verify", "name": "books"}))
        self.assertIn("newer", self.a.await_feed("books", set_aside=1)["failures"]["ledger"])

    def test_lost_files_return_with_their_modes_and_owners(self):
        def attributes():
            return [re.findall(rb"(?im)^ *(?:mode|owner|uid|gid)\b.*", fs("stat", path))
                    for path in ("/people/ada", "/people/ada/key")]

        fs = self.first.fs
        fs("mkdir", "-p", "/people/ada")
        self.first.put("/people/ada/key", b"private")
        self.a.do("mb", "s3://homes", "--directory=/people")
        self.begin("homes")
        for path, mode in ("/people/ada", "710"), ("/people/ada/key", "600"):
            fs("chmod", mode, path)
            fs("chown", "1001:1002", path)
        before = attributes()
        self.assertRegex(str(before), "710.*1001.*1002.*600")
        self.assertEqual(self.follow("homes", STEPS[:STEPS_BEFORE_B_IS_USED]), [])
        fs("rm", "-r", "/people/ada")
        self.assertEqual(self.follow("homes", STEPS[STEPS_BEFORE_B_IS_USED:]), [])
        self.a.await_feed("offsite-homes", in_sync=True)
        self.assertEqual(attributes(), before)
        self.assertEqual([site.contents("homes") for site in (self.a, self.b)], [{"ada/key": b"private"}] * 2)


if __name__ == "__main__":
    harness.main()
