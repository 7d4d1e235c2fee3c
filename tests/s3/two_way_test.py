"""Two-way replication through the real commands, backups and S3 servers. sim_two_way_test has the faults."""
import hashlib
import json
import os
import pathlib
import time
import zlib

from feed_kit import Receiver, Site
from pair_kit import versions_of
from s3_kit import MIB, S3, b64, start_with_s3, xml
from tools_kit import ToolsTest

# isort: split
import harness
from harness import wait_until

COMPARED_HEADERS = ("etag", "last-modified", "content-type", "cache-control", "x-amz-version-id", "x-amz-meta-note",
                    "x-amz-checksum-crc32", "x-amz-checksum-crc64nvme", "x-amz-storage-class", "x-amz-tagging-count",
                    "x-amz-mp-parts-count", "x-amz-checksum-sha256", "x-amz-website-redirect-location")


def tagging(value: str) -> str:
    return str(xml(Tagging={"TagSet": {"Tag": {"Key": "by", "Value": value}}}))


class TwoWay(ToolsTest):
    def setUp(self) -> None:
        self.start_node()
        self.a = Site(self.s3_port, self.root["SANDSTORE_ACCESS_KEY"], self.root["SANDSTORE_SECRET_KEY"])
        self.second = start_with_s3(self.cluster(size=1))
        self.b = Site(self.second.nodes[0].s3_port)
        for site in self.a, self.b:
            site.s3.put("data")

    def pair(self, *flags: str) -> str:
        return str(self.a.do("replicate", "add", "pair", "s3://data", *self.b.as_target("data"), "--two-way", *flags))

    def refusal(self, source: str, target: str, *flags: str) -> str:
        done = self.a.attempt("replicate", "add", "other", source, *self.b.as_target(target), "--two-way", *flags)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        return str(done.stderr)

    def settle(self) -> None:
        self.a.s3.ok("PUT", "", "feeds", json.dumps({"kind": "replication", "action": "verify", "name": "pair"}))
        self.a.await_feed("pair", in_sync=True)

    def test_everything_travels_both_ways_and_conflicts_are_listed(self) -> None:
        self.assertIn("enable its versioning", self.refusal("s3://data", "data"))
        self.a.s3.versioning("data")
        self.do("fs", "mkdir", "/home")
        self.b.s3.put("locked", x_amz_bucket_object_lock_enabled="true")
        for source, target, reason in ((":/home", "data", "directory"), ("s3://data/a", "data", "whole buckets"),
                                       ("s3://data", "locked", "object lock")):
            self.assertIn(reason, self.refusal(source, target))
        self.assertIn("takes no options", self.refusal("s3://data", "data", "--delete-delay=1h"))
        self.b.s3.put("data/old", b"before versioning")
        self.assertRegex(self.pair(), "(?s)enabled versioning.*conditional writes.*stays local")
        self.expect_state_refused()

        hook = self.enterContext(Receiver())
        self.b.do("webhook", "set", "app", hook.url)
        self.b.do("events", "s3://data", "app")
        self.a.s3.put("data/small", b"text", x_amz_meta_note="n", cache_control="no-cache", x_amz_tagging="a=b",
                      x_amz_storage_class="STANDARD_IA", x_amz_checksum_crc32=b64(zlib.crc32(b"text").to_bytes(4)))
        self.a.s3.put("data/empty", x_amz_website_redirect_location="/small")
        self.b.s3.put("data/whole", os.urandom(9 * MIB))
        hashed = os.urandom(9 * MIB)
        self.b.s3.put("data/hashed", hashed, x_amz_checksum_sha256=b64(hashlib.sha256(hashed).digest()))
        upload = self.a.s3.begin_upload("data/parts", [os.urandom(5 * MIB), b"end"], x_amz_checksum_algorithm="CRC32")
        self.assertEqual(self.a.s3.complete("data/parts", *upload).status, 200)
        self.settle()
        hook.await_keys("data/small")
        self.assertEqual(self.a.contents("data"), self.b.contents("data"))
        for key in "small", "empty", "whole", "hashed", "parts":
            for query in None, {"partNumber": 1}:
                heads = [site.s3.ok("HEAD", f"data/{key}", query, x_amz_checksum_mode="ENABLED").headers
                         for site in (self.a, self.b)]
                self.assertEqual(*({name: head.get(name) for name in (*COMPARED_HEADERS, "content-length")}
                                   for head in heads), key)

        for site in self.a, self.b:
            site.do("replicate", "pause", "pair")
        for site, name in (self.a, "a"), (self.b, "b"):
            site.s3.put("data/both", name)
            site.s3.ok("PUT", "data/small", "tagging", tagging(name))
        self.a.s3.put("data/empty", b"written")
        self.b.s3.ok("DELETE", "data/empty")
        self.b.s3.ok("DELETE", "data/old")
        for site in self.a, self.b:
            site.do("replicate", "resume", "pair")
        self.settle()
        for site in self.a, self.b:
            self.assertEqual([site.s3.get(f"data/{key}").body for key in ("both", "empty")], [b"b", b"written"])
            self.assertEqual(site.s3.get("data/small", "tagging").one("TagSet/Tag/Value"), "b")
            self.assertEqual(site.s3.ask("GET", "data/old").status, 404)
        self.assertEqual(*([row for row in versions_of(site, "data") if row[0] != "old"] for site in (self.a, self.b)))
        self.a.await_feed("pair", conflicts=3)
        status = self.a.do("replicate", "status")
        for line in "both: .* won over version", "empty: .* won over the delete marker", 'small: .* tags {"by":"a"}':
            self.assertRegex(status, line)
        gauge = 'sandstore_feed_conflicts{kind="replication",name="pair"} '
        wait_until("the metric counts them", lambda: any(
            line.startswith(gauge) and float(line.split()[-1]) >= 2
            for line in self.second.nodes[0].get("/metrics")[1].decode().splitlines()))
        self.assertIn("confirmed 3 conflicts", self.a.do("replicate", "confirm", "pair"))
        self.assertIn("7 equal", self.a.do("replicate", "diff", "pair"))

        self.assertIn("removed the rule pair at", self.a.do("replicate", "rm", "pair"))
        self.assertEqual(self.b.s3.versioning("data", "Suspended").status, 200)
        for content in b"1", b"2":
            self.b.s3.put("data/both", content)
        self.assertEqual(self.b.s3.get("data/both").body, b"2")

    def expect_state_refused(self) -> None:
        lock = xml(ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
        for answer in self.b.s3.versioning("data", "Suspended"), self.a.s3.ask("PUT", "data", "object-lock", lock):
            self.assertEqual(answer.outcome(), "409 InvalidBucketState")
        statement = {"Effect": "Allow", "Principal": "*", "Action": ["s3:PutObject", "s3:ListBucketVersions"],
                     "Resource": ["arn:aws:s3:::data", "arn:aws:s3:::data/*"]}
        self.b.s3.ok("PUT", "data", "policy", json.dumps({"Version": "2012-10-17", "Statement": [statement]}))
        for client, outcome in (S3(self.b.port, None, None), "403 AccessDenied"), (self.b.s3, "400 InvalidArgument"):
            self.assertEqual(client.ask("PUT", "data/key", x_amz_sandstore_arrival="1.AAAA").outcome(), outcome)
            self.assertEqual(client.ask("GET", "data", "versions", x_sandstore_pair="?").outcome(), outcome)

    def test_undoing_a_later_change_returns_to_the_winner_of_a_conflict(self) -> None:
        self.a.s3.versioning("data")
        self.a.s3.put("data/deleted", b"old")
        self.pair()
        self.a.s3.put("data/gone", b"old")
        self.settle()
        for site in self.a, self.b:
            site.do("replicate", "pause", "pair")
        for key in "rewound", "undeleted":
            self.a.s3.put(f"data/{key}", b"winner")
        for key in "rewound", "undeleted", "deleted", "gone":
            self.b.s3.ok("DELETE", f"data/{key}")
        for site in self.a, self.b:
            site.do("replicate", "resume", "pair")
        self.settle()
        second = int(time.time()) + 1
        wait_until("the next second has begun", lambda: time.time() > second)
        added = {key: self.a.s3.put(f"data/{key}", b"mistake") for key in ("rewound", "deleted", "gone")}
        added["undeleted"] = self.a.s3.ok("DELETE", "data/undeleted")
        self.settle()
        for site in self.a, self.b:
            for key in "undeleted", "gone":
                site.s3.ok("DELETE", f"data/{key}", {"versionId": added[key].headers["x-amz-version-id"]})
            self.assertEqual(site.contents("data"),
                             {"rewound": b"mistake", "deleted": b"mistake", "undeleted": b"winner"})
        self.a.do("rewind", "s3://data", time.strftime("--to=%Y-%m-%dT%H:%M:%SZ", time.gmtime(second)))
        self.settle()
        for site in self.a, self.b:
            self.assertEqual(site.contents("data"), {"rewound": b"winner", "undeleted": b"winner"})

    def test_lost_tags_are_listed_although_the_receiver_drops_its_journal(self) -> None:
        self.a.s3.versioning("data")
        self.a.s3.put("data/key")
        self.pair()
        self.settle()
        for site in self.a, self.b:
            site.do("replicate", "pause", "pair")
            site.await_feed("pair", state="paused")
        for site, name in (self.a, "a"), (self.b, "b"):
            site.s3.ok("PUT", "data/key", "tagging", tagging(name))
        self.b.do("replicate", "resume", "pair")
        wait_until("the tags arrive", lambda: self.a.s3.get("data/key", "tagging").one("TagSet/Tag/Value") == "b")
        self.a.do("replicate", "resync", "pair")
        self.assertIn('has lost the tags {"by":"a"}', self.b.do("replicate", "status"))

    def test_a_restored_bucket_catches_up_and_displaces_nothing(self) -> None:
        self.a.s3.versioning("data")
        bundle = pathlib.Path(self.nodes.folder, "bundle.pem")  # As large as a system's, which fits no request.
        bundle.write_text(2000 * "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")
        self.pair(f"--ca-bundle={bundle}")
        for key in "replaced", "expired":
            self.a.s3.put(f"data/{key}", b"old")
        backup = self.do("backup", "create", "-")
        for key in "replaced", "contested":
            self.a.s3.put(f"data/{key}", b"new")
        self.a.s3.ok("DELETE", "data/expired")
        self.settle()
        self.b.do("replicate", "pause", "pair")
        for site, keys in (self.b, ["expired"]), (self.a, ["replaced", "expired", "contested"]):
            for key, version, *_ in reversed(versions_of(site, "data")):
                if key in keys:
                    site.s3.ok("DELETE", f"data/{key}", {"versionId": version})
        self.a.do("rb", "s3://data")
        self.do("backup", "restore", "-", f"--cluster-key-file={self.key_file}", "--bucket=data", input=backup)
        self.a.await_feed("pair", state="stopped")
        for _ in range(2):  # Under the bucket's old site ID, the second delete would count as following the lost write.
            self.a.s3.ok("DELETE", "data/contested")
        self.b.do("replicate", "resume", "pair")
        self.a.do("replicate", "resync", "pair")
        self.settle()
        for site in self.a, self.b:
            self.assertEqual(site.contents("data"), {"replaced": b"new", "contested": b"new"})


if __name__ == "__main__":
    harness.main()
