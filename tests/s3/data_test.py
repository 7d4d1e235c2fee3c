"""Bucket quotas, copies that share chunks, chunk sizes under load, and responses to long operations."""
import collections
import concurrent.futures
import hashlib
import http.client
import json
import os
import re
import urllib.request

from operations_test import customer_key
from s3_kit import (
    KEY,
    MIB,
    S3,
    SECRET,
    Answer,
    OnOneCluster,
    S3Test,
    b64,
    blobs_of,
    etag_of,
    start_with_s3,
    wait_until,
    xml,
)

# isort: split
import harness

FULL = "507 InsufficientStorage"


def chunk_count(cluster):
    return int(cluster.fs("df").splitlines()[1].split()[-2])


def directory_of(cluster, bucket):
    names = cluster.fs("ls", "/.objects").decode().split()
    return "/.objects/" + next(name for name in names if name.startswith(f"{bucket}.")).rstrip("/")


def copy_part(s3, path, upload, number, source, span=None):
    answer = s3.ok("PUT", path, {"uploadId": upload, "partNumber": number}, x_amz_copy_source=source,
                   x_amz_copy_source_range=span and f"bytes={span.start}-{span.stop - 1}")
    return {"PartNumber": number, "ETag": answer.one("ETag")}


class Quotas(OnOneCluster):
    FLAGS = {"range-rows": 40}

    def command(self, *words):
        done = self.nodes.sandstore("s3", *words, f"--endpoint-url=http://127.0.0.1:{self.s3.port}",
                                    f"--access-key={KEY}", f"--secret-key={SECRET}")
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return done.stdout.decode()

    def quota(self, *words):
        return self.command("quota", f"s3://{self.bucket}", *words)

    def used(self):
        found = json.loads(self.quota("--json"))
        return found["bytes"], found["objects"], found["upload_bytes"]

    def test_every_kind_of_write_counts_and_replaced_content_does_not(self):
        self.s3.put(self.key, bytes(60_000))
        self.quota("100000")
        for _ in range(3):
            self.other.put(self.key, bytes(99_000))
        self.s3.put(f"{self.bucket}/inline", bytes(1000))
        refused = self.expect(FULL, self.other.ask("PUT", f"{self.bucket}/more", None, b"x"))
        self.assertIn("the limit is 100000 bytes", refused.one("Message"))
        self.expect(FULL, self.s3.ask("PUT", f"{self.bucket}/copy", x_amz_copy_source=self.key))
        self.expect(FULL, self.s3.batch(self.bucket, {"put": "more", "data": b64(b"x")}))
        self.expect("200", self.s3.batch(self.bucket, {"delete": "inline"}, {"put": "more", "data": b64(b"x")}))
        with self.s3.connect() as connection:
            connection.sendall(self.s3.raw_head("PUT", self.key, content_length=1 << 30, expect="100-continue"))
            self.assertIn(b" 507 ", connection.recv(100))
        self.assertEqual(self.used(), (99_001, 2, 0))
        self.assertRegex(self.quota(), r"Objects: 2 \(limit: none\)")
        self.quota("--delete")
        self.other.put(f"{self.bucket}/copy", x_amz_copy_source=self.key)

    def test_du_shows_all_buckets_and_names_those_that_it_cannot_read(self):
        self.s3.put(self.key, bytes(3072))
        self.s3.begin_upload(self.key, [bytes(1024)])
        self.quota("--objects=7")
        other = self.bucket + "-2"
        self.s3.ok("PUT", other)
        self.s3.put(f"{other}/key", b"x")
        found = {one.pop("bucket"): one for one in map(json.loads, self.command("du", "--json").splitlines())}
        self.assertLessEqual(json.loads(self.quota("--json")).items(), found[self.bucket].items())
        self.assertEqual(found[other]["bytes"], 1)
        self.assertRegex(self.command("du"), rf"\n\(total\) +\S+ \S+ +{sum(one['objects'] for one in found.values())} ")
        self.assertRegex(self.command("du", f"s3://{self.bucket}"),
                         rf"\n{self.bucket} +3.0 KiB +1 +1.0 KiB +none +7 +\d+ +0\n$")
        self.assertRaisesRegex(AssertionError, "(?s)missing: NoSuchBucket.*1 of 1 buckets are not counted",
                               self.command, "du", "s3://missing")

    def test_versions_count_and_markers_do_not(self):
        self.s3.versioning(self.bucket)
        done = self.nodes.sandstore("quota", "set", "--inodes=2", directory_of(self.nodes, self.bucket))
        self.assertEqual(done.returncode, 0)
        versions = [self.s3.put(self.key, b"ab").headers["x-amz-version-id"] for _ in range(2)]
        self.s3.ok("DELETE", self.key)
        self.expect(FULL, self.other.ask("PUT", self.key))
        self.assertEqual(self.used(), (4, 2, 0))
        self.s3.ok("DELETE", self.key, {"versionId": versions[0]})
        self.other.put(self.key)

    def test_parts_are_bounded_apart_and_count_once_completed(self):
        self.quota("--bytes=10000")
        upload, parts = self.s3.begin_upload(self.key, [bytes(8000)])
        self.expect(FULL, self.s3.ask("PUT", self.key, {"uploadId": upload, "partNumber": 2}, bytes(3000)))
        self.other.put(f"{self.bucket}/other", bytes(5000))
        self.assertEqual(self.used(), (5000, 1, 8000))
        self.expect(FULL, self.s3.complete(self.key, upload, parts))
        self.s3.ok("DELETE", f"{self.bucket}/other")
        self.expect("200", self.s3.complete(self.key, upload, parts))
        self.assertEqual(self.used(), (8000, 1, 0))

    def test_concurrent_writers_fill_a_split_bucket_exactly(self):
        self.s3.batch(self.bucket, *({"put": f"{number:02}", "data": b64(b"x")} for number in range(100)))
        wait_until("the bucket has split",
                   lambda: self.nodes.sandstore("cluster", "groups").stdout.count(f"s3.{self.bucket}.".encode()) >= 3)
        self.quota("20100")

        def put(number):
            client = S3(self.nodes.nodes[number % 3].s3_port)
            path = f"{self.bucket}/{number * 37 % 100:02}-new"
            while (outcome := client.ask("PUT", path, None, bytes(1000)).outcome()) == "503 SlowDown":
                pass
            return outcome

        with concurrent.futures.ThreadPoolExecutor(9) as pool:
            self.assertEqual(collections.Counter(pool.map(put, range(45))), {"200": 20, FULL: 25})
        self.assertEqual(self.used(), (20_100, 120, 0))


class Usage(S3Test):
    command = Quotas.command

    @staticmethod
    def series(node, name):
        """Returns the values of sandstore_s3_bucket_NAME by their label values."""
        found = re.findall(rf"^sandstore_s3_bucket_{name}{{(.*)}} (.*)", node.get("/metrics")[1].decode(), re.M)
        return {" ".join(re.findall('"(.*?)"', labels)): float(value) for labels, value in found}

    def test_metrics_du_and_the_api_agree_and_forget_a_deleted_bucket(self):
        self.nodes = start_with_s3(self.cluster(**{"range-rows": 8, "election-timeout": "2s"}))
        first, second, third = self.nodes.nodes
        self.s3, other = S3(first.s3_port), S3(second.s3_port)
        self.nodes.fs("mkdir", "/lake")
        self.nodes.put("/lake/file", bytes(700))
        self.s3.put("lake", xml(CreateBucketConfiguration={"Directory": "/lake"}))
        for bucket in "photos", "other":
            self.s3.put(bucket)
        self.command("quota", "s3://photos", "10000", "--objects=50")
        for number in range(20):  # Enough for several ranges.
            other.put(f"photos/{number}", bytes(100))
        other.begin_upload("photos/upload", [bytes(30)])
        self.assertEqual(other.ask("GET", "photos/missing").status, 404)
        self.assertEqual(S3(second.s3_port, secret="wrong").ask("GET", "photos/0").status, 403)
        self.assertEqual(other.ask("GET", "unknown/key").status, 404)
        other.put("other/key", b"x")
        self.assertEqual(self.series(second, "requests_total"), {"photos": 24, "other (bucket)": 1, "other": 1})
        self.assertEqual(self.series(second, "errors_total")["photos 4xx"], 2)
        self.assertEqual(self.series(second, "body_bytes_total")["photos received"], 2030)
        other.ok("DELETE", "other/key")
        self.s3.ok("DELETE", "other")

        def from_leader(name, wanted):
            wait_until(f"{name} is {wanted}", lambda: [
                found for node in self.nodes.nodes if (found := self.series(node, name))] == [wanted])
        from_leader("bytes", {"photos": 2000, "lake": 700})
        from_leader("objects", {"photos": 20, "lake": 1})
        from_leader("upload_bytes", {"photos": 30, "lake": 0})
        from_leader("quota_bytes", {"photos": 10000})
        from_leader("quota_objects", {"photos": 50})
        wait_until("the series of the deleted bucket end", lambda: len(self.series(second, "requests_total")) == 2)
        page = json.loads(third.get("/cluster/usage?limit=1")[1])
        self.assertEqual((page["next"], page["buckets"][0]["bytes"], page["uncounted_nodes"]), ("lake", 700, []))
        page = json.loads(third.get("/cluster/usage?after=lake")[1])
        listed = page["buckets"][0]
        self.assertEqual((page["next"], listed["requests"], listed["client_errors"]), (None, 25, 2))
        listed["bucket"] = listed.pop("name")
        self.assertEqual(json.loads(self.command("du", "--json", "s3://photos")), listed)

    @harness.long_running
    def test_the_busiest_and_fullest_buckets_have_series_and_idle_ones_sleep(self):
        self.nodes = start_with_s3(self.cluster())
        node = self.nodes.nodes[0]
        self.s3 = S3(node.s3_port)
        names = [f"bucket-{number:03}" for number in range(105)]
        for name in names:
            self.s3.put(name)
            self.s3.put(f"{name}/key", bytes(9 if name == names[-1] else 10))
        self.command("quota", f"s3://{names[-1]}", "10")
        self.assertEqual(set(self.series(node, "requests_total")), {*names[:100], "other"})
        for _ in range(10):
            self.s3.get(f"{names[-1]}/key")
        wait_until("the busiest bucket has a label", lambda: names[-1] in self.series(node, "requests_total"))
        self.assertEqual(len(self.series(node, "requests_total")), 101)
        wanted = {**dict.fromkeys(names[:99], 10), names[-1]: 9, "other": 50}
        leader = self.nodes.await_leader()
        wait_until("the leader has all sizes", lambda: self.series(leader, "bytes") == wanted)
        self.assertEqual(len(json.loads(node.get("/cluster/usage")[1])["buckets"]), 105)
        wait_until("all groups sleep", lambda: b"\nsandstore_groups_asleep 106\n" in node.get("/metrics")[1])
        leader.kill()
        wait_until("the next leader has all sizes", lambda: any(
            self.series(other, "bytes") == wanted for other in self.nodes.nodes if other is not leader))


class Copies(S3Test):
    def test_copies_share_chunks_and_outlive_their_source(self):
        cluster = start_with_s3(self.cluster(size=1, **{"s3-reclaim-delay": "1s"}))
        s3, content = S3(cluster.nodes[0].s3_port), os.urandom(6 * MIB)
        for bucket in "one", "two":
            s3.put(bucket)
        s3.put("one/source", content)
        chunks = chunk_count(cluster)

        self.assertEqual(s3.put("two/whole", x_amz_copy_source="one/source").one("ETag"), etag_of(content))
        summed = s3.put("one/summed", x_amz_copy_source="one/source", x_amz_checksum_algorithm="SHA256")
        self.assertEqual(summed.one("ChecksumSHA256"), b64(hashlib.sha256(content).digest()))
        upload, _ = s3.begin_upload("one/large")
        parts = [copy_part(s3, "one/large", upload, number, "one/source") for number in range(1, 12)]
        etag = s3.complete("one/large", upload, parts).one("ETag")
        self.assertEqual(s3.put("one/renamed", x_amz_copy_source="one/large").one("ETag"), etag)
        upload, _ = s3.begin_upload("two/range")
        part = copy_part(s3, "two/range", upload, 1, "one/renamed", range(5 * MIB + 1, 7 * MIB))
        span = content[5 * MIB + 1:] + content[:MIB]
        self.assertEqual(part["ETag"], etag_of(span))
        self.expect("200", s3.complete("two/range", upload, [part]))
        self.assertEqual(s3.put("two/joined", x_amz_copy_source="two/range").one("ETag"), etag_of(span))
        self.assertEqual(chunk_count(cluster), chunks)

        for key in "source", "large", "summed":
            s3.ok("DELETE", f"one/{key}")
        wait_until("only the copy's blobs are left", lambda: len(blobs_of(cluster, "one")) == 11)
        self.assertTrue(s3.get("one/renamed", {"partNumber": 11}).body == content)
        s3.ok("DELETE", "one/renamed")
        s3.ok("DELETE", "one")
        checked = cluster.sandstore("fsck", "--settle=0s")
        self.assertEqual(checked.returncode, 0, checked.stdout.decode())
        for words in ["create"], ["restore", "--bucket=two", "--as=restored"]:
            done = cluster.sandstore("backup", *words, f"{cluster.folder}/backup")
            self.assertEqual(done.returncode, 0, done.stderr.decode())
        for bucket in "two", "restored":
            for key, expected in ("whole", content), ("range", span), ("joined", span):
                self.assertTrue(s3.get(f"{bucket}/{key}").body == expected, f"{bucket}/{key}")

    def test_a_copy_is_protected_as_its_destination_requires(self):
        cluster = start_with_s3(self.cluster(**{"code-after": "0s", "repair-interval": "200ms"}))
        s3, content = S3(cluster.nodes[0].s3_port), os.urandom(3 * MIB)
        for bucket in "single", "coded", "plain":
            s3.put(bucket)
        cluster.fs("setcopies", "1", directory_of(cluster, "single"))
        cluster.fs("setcoding", "2+1", directory_of(cluster, "coded"))
        s3.put("single/key", content)

        def new_chunks(path, source, **headers):
            before = chunk_count(cluster)
            s3.put(path, x_amz_copy_source=source, **headers)
            self.assertTrue(s3.get(path, **headers).body == content, path)
            return chunk_count(cluster) - before

        self.assertEqual(new_chunks("plain/key", "single/key"), 1)
        self.assertEqual(new_chunks("plain/encrypted", "plain/key", **customer_key(bytes(32))), 1)
        s3.put("coded/key", x_amz_copy_source="plain/key")
        wait_until("the copy is erasure coded", lambda: b"3.0 MiB are erasure coded" in cluster.fs("df"))
        self.assertTrue(s3.get("plain/key").body == content)
        self.assertEqual(new_chunks("coded/again", "coded/key"), 0)
        self.assertEqual(new_chunks("plain/again", "coded/key"), 1)
        checked = cluster.sandstore("fsck", "--settle=0s")
        self.assertEqual(checked.returncode, 0, checked.stdout.decode())

    def test_chunks_are_the_same_while_stalled_uploads_hold_all_buffers(self):
        cluster = start_with_s3(self.cluster(size=1, **{"memory-limit": "1GiB"}))
        s3, content = S3(cluster.nodes[0].s3_port), os.urandom(5 * MIB)
        s3.put("bucket")
        for number in range(192 + 12):
            if number == 192:  # Each holds 768 KiB.
                full = b'share_used_bytes{use="transfers"} %d' % (144 * MIB)
                wait_until("the buffers are full", lambda full=full: full in cluster.nodes[0].get("/metrics")[1])
            stalled = self.enterContext(s3.connect())
            stalled.sendall(s3.raw_head("PUT", f"bucket/stalled-{number}", content_length=8 * MIB) + bytes(140_000))
        wait_until("12 uploads found no buffer", lambda: chunk_count(cluster) == 12)
        s3.put("bucket/key", content)
        self.assertEqual(chunk_count(cluster), 12 + 2)
        self.assertTrue(s3.get("bucket/key").body == content)


class LongOperations(S3Test):
    def test_an_early_200_is_followed_by_the_result_or_the_error(self):
        cluster = start_with_s3(self.cluster(size=1, **{"debug-faults": "true"}))
        node = cluster.nodes[0]
        s3 = S3(node.s3_port)
        for bucket in "plain", "versions":
            s3.put(bucket)
        s3.versioning("versions")
        s3.put("plain/source", bytes(10_000))
        s3.put("plain/taken")
        s3.put("versions/key")
        upload, parts = s3.begin_upload("plain/parts", [b"part"])
        open_upload, _ = s3.begin_upload("plain/open")
        removal = xml(Delete={"Object": {"Key": "gone"}}).encode()

        def delay_disk(milliseconds):
            urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}/debug/faults",
                                   json.dumps({"disk_delay_ms": milliseconds}).encode()).close()

        def begin(*request, body=b"", version=b"HTTP/1.1", **headers):
            connection = self.enterContext(s3.connect())
            head = s3.raw_head(*request, content_length=len(body), **headers)
            connection.sendall(head.replace(b"HTTP/1.1", version) + body)
            return self.enterContext(http.client.HTTPResponse(connection))

        delay_disk(1300)
        source = {"x_amz_copy_source": "plain/source"}
        responses = [
            begin("PUT", "plain/copy", **source),
            begin("PUT", "plain/old-client", version=b"HTTP/1.0", **source),
            begin("PUT", "plain/open", {"uploadId": open_upload, "partNumber": 1}, **source),
            begin("POST", "plain/parts", {"uploadId": upload},
                  body=xml(CompleteMultipartUpload={"Part": parts}).encode()),
            begin("POST", "plain", "delete", body=removal, content_md5=b64(hashlib.md5(removal).digest())),
            begin("PUT", "plain/taken", if_none_match="*", **source)]
        for response in responses:
            response.begin()
            self.assertEqual((response.status, response.length), (200, None))
        delay_disk(0)
        answers = [Answer(response) for response in responses]
        self.assertEqual([answer.one("ETag") for answer in answers[:3]], [etag_of(bytes(10_000))] * 3)
        self.assertEqual(answers[3].one("Key"), "parts")
        self.assertEqual(answers[4].one("Deleted/Key"), "gone")
        self.assertEqual(answers[5].one("Code"), "PreconditionFailed")

        # The id takes one commit and the copy three more. If that commit is slow, the early 200 omits the id.
        def early_version_id():
            delay_disk(400)
            response = begin("PUT", "versions/key", **source)
            response.begin()
            delay_disk(0)
            is_early = response.length is None
            answer = Answer(response)
            return is_early and answer.one("ETag") and answer.headers["x-amz-version-id"]

        self.assertEqual(wait_until("an early 200 names the new version", early_version_id),
                         s3.get("versions/key").headers["x-amz-version-id"])


if __name__ == "__main__":
    harness.main()
