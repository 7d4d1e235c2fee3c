"""The manual's steps for switching to the second site and back, also with each one repeated or left out."""
import re
import shlex
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from feed_kit import Site
from s3_kit import S3Test, start_with_s3

# isort: split
import harness

MANUAL = Path(harness.SOURCE_DIR, "docs/operations/second-site.md").read_text().partition("## Switching")[2]
STEPS = re.findall(r"^ *sandstore s3 (replicate .*?) +# on ([AB])", MANUAL, re.MULTILINE)
STEPS_BEFORE_B_IS_USED = 2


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
