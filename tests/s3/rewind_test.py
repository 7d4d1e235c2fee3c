"""`sandstore s3 rewind` on a node, or on the minio or garage in SANDSTORE_TEST_VAULT."""
import concurrent.futures
import datetime
import hashlib
import http.client
import itertools
import os
import pathlib
import random
import re
import subprocess
import tempfile
import time
import unittest
import urllib.parse
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler

import vaults
from cloud_kit import HANG_UP, Server, refusal
from feed_kit import Site
from s3_kit import KEY, MIB, SECRET, S3Test, b64, start_with_s3, xml

# isort: split
import harness

PROGRAM = os.environ.get("SANDSTORE_TEST_VAULT", "")
SERVICE = os.path.basename(PROGRAM) or "sandstore"
Response = tuple[int, dict[str, str], bytes]
only_sandstore = unittest.skipUnless(SERVICE == "sandstore", "needs a setting or a feature of Sandstore")


def now() -> str:
    """A time between the writes before and after this call, also for a service that counts milliseconds."""
    time.sleep(0.003)
    moment = datetime.datetime.now(datetime.UTC).isoformat()
    time.sleep(0.003)
    return moment


def next_second() -> str:
    moment = int(time.time()) + 1
    harness.wait_until("the next second begins", lambda: time.time() > moment + 0.01)
    return datetime.datetime.fromtimestamp(moment, datetime.UTC).isoformat()


class OnService(S3Test):
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = cls.enterClassContext(tempfile.TemporaryDirectory(prefix="sandstore-rewind-"))
        if PROGRAM:
            cls.site = Site(vaults.start(PROGRAM, pathlib.Path(cls.folder), cls.begin), vaults.KEY, vaults.SECRET)
        else:
            nodes = harness.Cluster(size=1, **{"s3-day": "2s"})
            cls.addClassCleanup(nodes.close)
            cls.site = Site(start_with_s3(nodes).nodes[0].s3_port)

    @classmethod
    def begin(cls, command: list[str], environment: dict[str, str]) -> None:
        environment = {**environment, "MINIO_KMS_SECRET_KEY": "own:" + b64(b"k" * 32)}
        process = harness.spawn(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        cls.addClassCleanup(process.wait)
        cls.addClassCleanup(process.kill)

    def setUp(self) -> None:
        self.s3, self.bucket = self.site.s3, f"bucket-{next(self.numbers)}"
        self.make_bucket()

    def rewind(self, to: str, *flags: str, status: int = 0, prefix: str = "", url: str = "", **variables: str) -> str:
        """Returns the standard output, and leaves the standard error in self.said."""
        key, secret = self.site.credentials
        done = harness.run([harness.SANDSTORE, "s3", "rewind", f"s3://{self.bucket}/{prefix}", f"--to={to}", *flags],
                           text=True, env=harness.clean_environment(
                               AWS_ACCESS_KEY_ID=key, AWS_SECRET_ACCESS_KEY=secret,
                               AWS_ENDPOINT_URL=url or self.site.url, **variables))
        self.said = done.stderr
        self.assertEqual(done.returncode, status, done.stdout[-1000:] + done.stderr)
        return done.stdout

    def put(self, key: str, body: bytes = b"", **headers: str) -> None:
        self.s3.put(f"{self.bucket}/{key}", body, **headers)

    def delete(self, key: str) -> None:
        self.s3.ok("DELETE", f"{self.bucket}/{key}")

    def contents(self) -> dict[str, bytes]:
        page = self.s3.get(self.bucket, {"list-type": 2, "encoding-type": "url"})
        keys = map(urllib.parse.unquote_plus, page.all("Contents/Key"))
        return {key: self.s3.get(f"{self.bucket}/{key}").body for key in keys}

    def versions(self) -> set[str]:
        return set(self.s3.get(self.bucket, {"versions": "", "encoding-type": "url"}).all("*/VersionId"))


class Refusals(OnService):
    def test_a_bucket_without_versions_is_left_alone(self) -> None:
        self.put("a", b"only")
        for flags in [], ["--dry-run"], ["--force"]:
            self.rewind("1h", *flags, status=1)
            self.assertRegex(self.said, "cannot rewind .* has no versioning.* backup")
        self.assertEqual(self.contents(), {"a": b"only"})

    def test_a_service_without_versions_is_named(self) -> None:
        for response in refusal(501, "NotImplemented", "No."), (200, {}, b"<ListBucketResult/>"):
            with Server(lambda _, response=response: response) as service:
                self.rewind("1h", status=1, url=service.url)
                self.assertIn("this service does not keep versions", self.said)


@unittest.skipIf(SERVICE == "garage", "Garage has no versions")
class Rewind(OnService):
    def setUp(self) -> None:
        super().setUp()
        if "null" not in self._testMethodName:
            self.expect("200", self.s3.versioning(self.bucket))

    def undo_time(self) -> str:
        return re.search(r"to undo this run, rewind with --to=(\S+)", self.said)[1]

    def proxy(self, rule: Callable[[BaseHTTPRequestHandler, Callable[[], Response]], Response]) -> str:
        """Returns the URL of a server that calls rule(request, forward) for each response."""
        def answer(request: BaseHTTPRequestHandler) -> Response:
            def forward() -> Response:
                connection = http.client.HTTPConnection("127.0.0.1", self.site.port)
                connection.request(request.command, request.path, request.body, dict(request.headers))
                response = connection.getresponse()
                body = response.read()
                connection.close()
                dropped = {"transfer-encoding", "date", "server", *(["content-length"] * (request.command != "HEAD"))}
                return response.status, {name.title(): value for name, value in response.getheaders()
                                         if name.lower() not in dropped}, body
            return rule(request, forward)
        return self.enterContext(Server(answer)).url

    def test_any_state_returns_and_only_versions_are_added(self) -> None:
        seed = random.randrange(1 << 32)
        draw, state, moments = random.Random(seed), {}, []
        keys = ["a", "b c", "d+e%2F", "ü/日本", "q?versionId=null", "x&<y>", "tab\there", "deep/er/key", "k" * 200]
        if SERVICE == "sandstore":
            keys += ["/lead", "two//slashes", "dots/../up", "..", "folder/", "line\nbreak", "\x01", "k" * 1024]
        for _ in range(3):
            for key in draw.choices(keys, k=40):
                if draw.random() < 0.3:
                    self.delete(key)
                    state.pop(key, None)
                else:
                    state[key] = draw.choice([b"", b"one", b"two", b"three"])
                    self.put(key, state[key])
            moments.append((now(), dict(state)))
        for moment, wanted in moments[:2]:
            before, versions = self.contents(), self.versions()
            planned = self.rewind(moment, "--dry-run").replace("(dry run) ", "").replace(" would be", "")
            self.assertEqual(self.versions(), versions)
            self.assertEqual(sorted(self.rewind(moment).split("\n")), sorted(planned.split("\n")), seed)
            undo = self.undo_time()
            self.assertEqual(self.contents(), wanted, seed)
            self.assertLessEqual(versions, self.versions())
            self.assertRegex(self.rewind(moment, "--dry-run"), "^0 objects .* 0 would be deleted")
        self.rewind(undo)
        self.assertEqual(self.contents(), before, seed)

    def test_a_prefix_is_a_key_and_a_folder(self) -> None:
        keys = ["a", "a-1", "ab", "b/1", "b-1", "bc/1"]
        for key in keys:
            self.put(key, b"good")
        moment = now()
        for key in keys:
            self.put(key, b"bad!")
        self.assertIn("1 objects", self.rewind(moment, "--dry-run", prefix="a"))
        self.rewind(moment, prefix="b")
        self.assertEqual([key for key, body in self.contents().items() if body == b"good"], ["b/1"])
        self.rewind(moment, prefix="typo", status=1)
        self.assertIn("has no objects", self.said)

    def test_parts_metadata_tags_and_acl_return(self) -> None:
        described = {"content_type": "image/x-cat", "cache_control": "max-age=1", "x_amz_meta_colour": "grey  blue",
                     "x_amz_tagging": "a=b%20c&d=", "x_amz_storage_class": "REDUCED_REDUNDANCY"}
        if SERVICE == "sandstore":
            described |= {"x_amz_acl": "public-read", "x_amz_website_redirect_location": "/other"}
        parts = [os.urandom(6 * MIB), os.urandom(5 * MIB + 1), b"end"]
        for key, pieces in ("parts", parts), ("one-part", [b"short"]):
            upload = self.s3.begin_upload(f"{self.bucket}/{key}", pieces, **described)
            self.expect("200", self.s3.complete(f"{self.bucket}/{key}", *upload))
        for key in "plain", "same-data", "other-tags":
            self.put(key, b"data", **described)

        def state() -> dict[str, object]:
            found = {}
            for key, body in self.contents().items():
                headers = self.s3.ok("HEAD", f"{self.bucket}/{key}").headers
                tags, acl = (self.s3.get(f"{self.bucket}/{key}", part) for part in ("tagging", "acl"))
                pairs = sorted(zip(tags.all("*/*/Key"), tags.all("*/*/Value"), strict=True))
                found[key] = (hashlib.md5(body).digest(), pairs, acl.body,
                              [headers[name.replace("_", "-")] for name in ["etag", *described]])
            return found
        wanted, moment = state(), now()
        self.put("parts", b"")
        self.delete("one-part")
        self.put("plain", b"DATA", **described)
        self.put("same-data", b"data")
        self.put("other-tags", b"data", **{**described, "x_amz_tagging": "a=other"})
        self.assertIn("5 objects", self.rewind(moment))
        self.assertEqual(state(), wanted)
        self.assertIn("5 unchanged", self.rewind(moment, "--dry-run"))

    def test_null_versions_and_suspended_versioning(self) -> None:
        self.put("from-before", b"good")
        self.put("replaced-unversioned", b"lost")
        moment = now()
        self.put("replaced-unversioned", b"the last copy")
        self.s3.versioning(self.bucket)
        self.put("from-before", b"bad")
        self.s3.versioning(self.bucket, "Suspended")
        self.rewind(moment, status=1)
        self.assertIn("suspended", self.said)
        self.s3.versioning(self.bucket)
        self.assertIn("1 skipped", self.rewind(moment, status=1))
        self.assertIn("replaced-unversioned: it was written without versioning", self.said)
        self.assertEqual(self.contents(), {"from-before": b"good", "replaced-unversioned": b"the last copy"})
        self.rewind(moment, "--force")
        self.assertEqual(self.contents(), {"from-before": b"good"})
        self.assertEqual(self.s3.get(f"{self.bucket}/replaced-unversioned", {"versionId": "null"}).body,
                         b"the last copy")

    def test_a_locked_version_stays_locked(self) -> None:
        self.bucket += "-locked"
        self.make_bucket(x_amz_bucket_object_lock_enabled="true")
        locked = {"x_amz_object_lock_legal_hold": "ON", "content_md5": b64(hashlib.md5(b"held").digest())}
        self.put("old", b"held", **locked)
        moment = now()
        self.put("old", b"bad")
        self.put("new", b"held", **locked)
        versions = self.versions()
        self.rewind(moment)
        self.assertIn("1 objects have their retention or legal hold only on the earlier version", self.said)
        self.assertEqual(self.contents(), {"old": b"held"})
        self.assertLess(versions, self.versions())

    @only_sandstore
    def test_a_customer_key_costs_only_its_object(self) -> None:
        key = {"x_amz_server_side_encryption_customer_algorithm": "AES256",
               "x_amz_server_side_encryption_customer_key": b64(b"k" * 32),
               "x_amz_server_side_encryption_customer_key_md5": b64(hashlib.md5(b"k" * 32).digest())}
        self.put("secret", b"good", **key)
        self.put("held-to-ransom", b"good")
        moment = now()
        self.put("secret", b"bad!")
        self.put("held-to-ransom", b"good", **key)
        self.assertIn("1 failed", self.rewind(moment, status=1))
        self.assertRegex(self.said, "secret: version .* customer's key")
        self.assertEqual(self.contents(), {"secret": b"bad!", "held-to-ransom": b"good"})

    @only_sandstore
    def test_a_key_whose_history_has_expired_is_not_deleted(self) -> None:
        rule = {"Status": "Enabled", "Filter": {"Prefix": "short/"},
                "NoncurrentVersionExpiration": {"NoncurrentDays": 1}}
        body = xml(LifecycleConfiguration={"Rule": rule}).encode()
        self.s3.ok("PUT", self.bucket, "lifecycle", body, content_md5=b64(hashlib.md5(body).digest()))
        self.put("short/a", b"good")
        self.put("long", b"good")
        moment = now()
        for key in "short/a", "long", "new":
            self.put(key, b"later")
        harness.wait_until("the version has expired", lambda: len(self.versions()) == 4)
        self.rewind(moment, status=1)
        self.assertRegex(self.said, "(?s)short/a: .* may have expired.*warning: a lifecycle rule")
        self.assertEqual(self.contents(), {"long": b"good", "short/a": b"later"})

    @unittest.skipUnless(SERVICE == "minio", "Sandstore has no encryption of single objects with its own keys")
    def test_encryption_returns(self) -> None:
        names = ["x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id"]
        for kind in "AES256", "aws:kms":
            self.put(f"{kind}-plain", b"good", x_amz_server_side_encryption=kind)
            path = f"{self.bucket}/{kind}-parts"
            upload = self.s3.begin_upload(path, [os.urandom(5 * MIB), b"end"], x_amz_server_side_encryption=kind)
            self.expect("200", self.s3.complete(path, *upload))

        def state() -> dict[str, object]:
            return {key: (hash(body), [*map(self.s3.ok("HEAD", f"{self.bucket}/{key}").headers.get, names)])
                    for key, body in self.contents().items()}
        wanted, moment = state(), now()
        for key in wanted:
            self.put(key, b"good")
        self.rewind(moment)
        self.assertEqual(state(), wanted)
        self.assertIn("4 unchanged", self.rewind(moment, "--dry-run"))

    @unittest.skipUnless(SERVICE == "minio", "only MinIO excludes keys from versioning")
    def test_keys_without_versions_are_left_alone(self) -> None:
        self.put("tmp/old", b"versioned")
        moment = now()
        self.s3.ok("PUT", self.bucket, "versioning", xml(VersioningConfiguration={
            "Status": "Enabled", "ExcludedPrefixes": {"Prefix": "t*p/"}}))
        later = {"tmp/old": b"the only copy", "tmp/new": b"the only copy", "folder/": b""}
        for key, body in later.items():
            self.put(key, body)
        for key in later:
            self.assertIsNone(self.s3.ok("HEAD", f"{self.bucket}/{key}").headers["x-amz-version-id"], key)
        self.assertIn("3 skipped", self.rewind(moment, "--force", status=1))
        self.assertEqual(self.contents(), later)

    def test_times_and_zones(self) -> None:
        self.put("a", b"good")
        berlin = "CET-1CEST,M3.5.0,M10.5.0/3"
        for text, utc in (("2020-07-01 12:00", "2020-07-01T10:00:00Z"), ("2020-01-01", "2019-12-31T23:00:00Z"),
                          ("2020-07-01T12:00:01.5-05:30", "2020-07-01T17:30:01.500000Z"),
                          ("2020-07-01 12:00:00 UTC", "2020-07-01T12:00:00Z"),
                          ("2020-10-25 02:30+0100", "2020-10-25T01:30:00Z")):
            self.rewind(text, TZ=berlin, status=1)
            self.assertIn(f"has no version from {utc} or earlier", self.said)
        for text, why in (("2020-10-25 02:30", "occurs twice"), ("2020-03-29 02:30", "does not exist"),
                          ("2999-01-01", "in the future"), ("2020-02-30", "bad --to"), ("1600000000", "bad --to"),
                          ("yesterday", "bad --to"), ("2020-07-01 12:00 CEST", "bad --to")):
            self.rewind(text, TZ=berlin, status=2)
            self.assertIn(why, self.said)
        self.assertIn("1 would be deleted", self.rewind("1h", "--dry-run", "--force"))
        self.assertEqual(self.contents(), {"a": b"good"})

    def test_whole_seconds_short_pages_and_markers_listed_apart(self) -> None:
        def like_other_services(request: BaseHTTPRequestHandler, forward: Callable[[], Response]) -> Response:
            if "versions" not in request.path or "max-keys" in request.path:
                return forward()
            query = dict(urllib.parse.parse_qsl(request.path.partition("?")[2], keep_blank_values=True))
            body = self.site.s3.get(self.bucket, {**query, "max-keys": 3}).body
            body = re.sub(rb"\.\d+Z</LastModified>", b".000Z</LastModified>", body)
            markers = b"".join(re.findall(rb"<DeleteMarker>.*?</DeleteMarker>", body))
            body = re.sub(rb"<DeleteMarker>.*?</DeleteMarker>", b"", body)
            return 200, {}, body.replace(b"</ListVersionsResult>", markers + b"</ListVersionsResult>")
        for number in range(7):
            self.put("equal-times", b"%d" % number)
        self.put("deleted", b"gone")
        self.put("recreated", b"first")
        self.delete("recreated")
        next_second()
        self.delete("deleted")
        self.put("recreated", b"second")
        moment = next_second()
        for key in ["deleted", "equal-times", "recreated", "new"] * 2:
            self.delete(key)
            self.put(key, b"bad")
        self.rewind(moment, url=self.proxy(like_other_services))
        self.assertEqual(self.contents(), {"equal-times": b"6", "recreated": b"second"})

    def test_a_write_during_the_rewind_stays_and_a_lost_response_does_no_harm(self) -> None:
        def interfere(request: BaseHTTPRequestHandler, forward: Callable[[], Response]) -> Response:
            key = request.path.partition("?")[0].rpartition("/")[2]
            is_write = request.command in ("PUT", "DELETE")
            if key in racing and (is_write if key.endswith("late") else request.command == "HEAD"):
                racing.remove(key)
                self.site.s3.put(f"{self.bucket}/{key}", b"meanwhile")
            response = forward()
            return unanswered.remove(key) or HANG_UP if is_write and key in unanswered else response
        # MinIO ignores the conditions that close the last gap.
        racing = {"changed", "new-changed", *(["late", "new-late"] * (SERVICE == "sandstore"))}
        unanswered, written = {"lost", "new-lost"}, dict.fromkeys(racing, b"meanwhile")
        for key in "changed", "late", "lost":
            self.put(key, b"good")
        moment = now()
        for key in racing | unanswered:
            self.put(key, b"bad")
        self.assertIn(f"{len(written)} skipped, 0 failed", self.rewind(moment, url=self.proxy(interfere), status=1))
        self.assertEqual(self.contents(), {"late": b"good", "lost": b"good", **written})

    def test_it_resumes_after_an_outage_and_with_opaque_etags(self) -> None:
        def fail_halfway(request: BaseHTTPRequestHandler, forward: Callable[[], Response]) -> Response:
            if request.command == "PUT" and next(copies) >= 3 and is_down:
                return HANG_UP
            status, headers, body = forward()
            if request.command == "HEAD":
                headers["Etag"] = f'"of-{headers["X-Amz-Version-Id"]}"'
            return status, headers, body
        copies, is_down = itertools.count(), True
        for number in range(6):
            self.put(f"{number}", bytes(100_000) + b"good")
        moment = now()
        for number in range(6):
            self.put(f"{number}", bytes(100_000) + b"bad!")
        url = self.proxy(fail_halfway)
        self.assertIn("3 objects", self.rewind(moment, "--parallel=1", "--retry-for=0", url=url, status=1))
        is_down = False
        self.assertIn("3 unchanged", self.rewind(re.search(r"again with --to=(\S+)", self.said)[1], url=url))
        self.assertEqual({body[-4:] for body in self.contents().values()}, {b"good"})
        self.assertEqual(len(self.versions()), 18)

    @unittest.skipUnless(PROGRAM, "the test with short pages covers this on Sandstore")
    def test_many_pages(self) -> None:
        def fill(body: bytes) -> None:
            with concurrent.futures.ThreadPoolExecutor(8) as pool:
                list(pool.map(lambda number: self.site.s3.put(f"{self.bucket}/a {number}+", body), range(550)))
        fill(b"good")
        moment = now()
        fill(b"bad")
        self.assertIn("550 objects", self.rewind(moment))
        self.assertEqual(list(self.contents().values()), [b"good"] * 550)

    def test_an_object_above_5_gib_is_copied_in_parts(self) -> None:
        """The proxy multiplies the sizes by 2^20, and hides the parts."""
        def magnify(request: BaseHTTPRequestHandler, forward: Callable[[], Response]) -> Response:
            if wanted := request.headers["x-amz-copy-source-range"]:
                ranges.append(tuple(map(int, re.findall(r"\d+", wanted))))
                return 200, {}, b"<CopyPartResult><ETag>part</ETag></CopyPartResult>"
            if request.command == "POST" and "uploadId" in request.path:
                completions.append(request.body.count(b"<Part>"))
                return 200, {"x-amz-version-id": "new"}, b"<CompleteMultipartUploadResult/>"
            status, headers, body = forward()
            if request.command == "HEAD":
                headers["Content-Length"] = str(int(headers["Content-Length"]) * MIB)
            return status, headers, body
        ranges, completions = [], []
        self.put("large", bytes(6001))
        moment = now()
        self.put("large", b"")
        self.rewind(moment, url=self.proxy(magnify))
        ranges.sort()
        self.assertEqual(completions, [len(ranges)])
        self.assertEqual([0, *(last + 1 for _, last in ranges)], [*(first for first, _ in ranges), 6001 * MIB])

    def run_steps(self, heading: str, moment: str, first: Site) -> None:
        """Runs the commands of one procedure of the manual."""
        page = (pathlib.Path(__file__).parents[2] / "docs/emergencies/deleted-data.md").read_text()
        section = page.partition(f"\n### {heading}\n")[2].partition("\n#")[0]
        self.assertEqual(re.findall(r"^(\d)\. ", section, re.M), ["1", "2", "3"])
        script = "\n".join(re.findall(r"```sh\n(.*?)```", section, re.S))
        for example, own in {"2026-01-31 14:00": moment, "s3://photos": f"s3://{self.bucket}",
                             "https://a.example.com": first.url, "https://b.example.com": self.site.url,
                             "A_KEY": first.credentials[0], "A_SECRET": first.credentials[1],
                             "B_KEY": self.site.credentials[0], "B_SECRET": self.site.credentials[1]}.items():
            script = script.replace(example, own)
        done = harness.run(["sh", "-euc", script], text=True, env=harness.clean_environment(
            PATH=f"{os.path.dirname(harness.SANDSTORE)}:{os.environ['PATH']}", AWS_ENDPOINT_URL=first.url,
            AWS_ACCESS_KEY_ID=first.credentials[0], AWS_SECRET_ACCESS_KEY=first.credentials[1]))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def accident(self, site: Site, settle: Callable[[], object]) -> tuple[str, dict[str, bytes]]:
        """Returns the time before a mass overwrite, and the contents at that time."""
        photos, s3 = {f"{number}.jpg": b"photo %d" % number for number in range(20)}, site.s3
        for key, body in photos.items():
            s3.put(f"{self.bucket}/{key}", body)
        settle()
        moment = now()
        for key in [*list(photos)[1:], "later.jpg"]:
            s3.put(f"{self.bucket}/{key}", b"garbage")
        s3.ok("DELETE", f"{self.bucket}/0.jpg")
        settle()
        return moment, photos

    def test_the_manual_recovers_at_the_bucket(self) -> None:
        moment, photos = self.accident(self.site, lambda: None)
        self.run_steps("If the bucket has versioning", moment, self.site)
        self.assertEqual(self.contents(), photos)

    def test_the_manual_recovers_from_a_second_site(self) -> None:
        first = Site(start_with_s3(self.cluster(size=1)).nodes[0].s3_port, KEY, SECRET)
        first.s3.put(self.bucket)
        first.do("replicate", "add", "offsite", f"s3://{self.bucket}", *self.site.as_target(self.bucket), "--delete",
                 "--delete-delay=1s")
        moment, photos = self.accident(first, lambda: first.do("replicate", "status", "--wait=60s"))
        self.assertEqual(set(self.contents().values()), {b"garbage"})
        self.run_steps("If only the second site has versioning", moment, first)
        self.assertEqual(first.contents(self.bucket), {**photos, "later.jpg": b"garbage"})
        self.assertEqual(self.contents(), first.contents(self.bucket))


if __name__ == "__main__":
    harness.main()
