"""`sandstore migrate --from-server` between two Sandstore servers, and the requests that it uses.

import_clients_test.py has a real MinIO as the source."""
import json
import uuid
import zlib

from import_kit import (
    HEADER,
    LOCK,
    PARAMETER,
    PARTS,
    ImportTest,
    RawImport,
    Site,
    configure,
    fill,
    md5_of,
    put,
    put_parts,
    snapshot,
    tagging,
    versions_of,
)
from s3_kit import KEY, S3, SECRET, b64, xml

# isort: split
import harness
from harness import SANDSTORE, wait_until

ACCEPT = "--accept=users"  # Only MinIO exports them.
BUCKETS = ("vault", "mixed", "plain")


class Command(ImportTest):
    def test_history_arrives_follows_the_source_and_opens_at_the_switch(self) -> None:
        old, new = self.server(), self.server()
        fill(old.s3)
        old.s3.begin_upload("plain/unfinished")
        plan = self.migrate(old, new, "--dry-run")
        self.assertRegex(plan, r"vault: 3 keys, 4 versions .* 1 delete markers, 3 versions with object lock")
        self.assertIn("--accept=uploads,users", plan)
        self.assertEqual(new.s3.get("").all("Buckets/Bucket"), [])
        self.assertIn("the pause will take about", self.migrate(old, new))
        self.assert_same(old, new, *BUCKETS)
        self.expect("503 ServiceUnavailable", S3(new.port, None).ask("GET", "plain/empty"))

        held = next(each["VersionId"] for each in versions_of(old.s3, "vault") if each["Kind"] == "Version"
                    and each["Key"] == "held")
        configure(old.s3, "vault/held", {"legal-hold": "", "versionId": held}, xml(LegalHold={"Status": "OFF"}))
        old.s3.ok("DELETE", "vault/held", {"versionId": held}, x_amz_bypass_governance_retention="true")
        configure(old.s3, "vault/ledger", "tagging", tagging(new="tag"))
        old.s3.versioning("mixed", "Suspended")
        put(old.s3, "mixed/a b+ü", b"the null version is now the newest")
        put(old.s3, "plain/empty", b"no longer")
        old.s3.ok("DELETE", "plain/folder/")
        self.assertIn("not accepted: uploads.", self.migrate(old, new, "--switch", ACCEPT, status=1))
        self.expect("503 ServiceUnavailable", S3(new.port, None).ask("GET", "plain/empty"))
        self.assertIn(": 0 differences", self.migrate(old, new, "--switch", "--read-back", "--accept=uploads,users"))
        self.assert_same(old, new, *BUCKETS)
        self.assertEqual(S3(new.port, None).get("plain/empty").body, b"no longer")

        put(new.s3, "plain/written-here")
        self.assertIn("already switched", self.migrate(old, new))
        self.assertIn("plain is not a closed bucket", self.migrate(old, new, "--abandon", "s3://plain", status=1)
                      .replace("plain/", "plain"))
        self.assertIn("written-here", new.s3.keys("plain"))

    def test_the_comparison_names_each_planted_difference(self) -> None:
        old, new = self.server(), self.server()
        old.s3.put("vault", x_amz_bucket_object_lock_enabled="true")
        old.s3.put("plain")
        ids = {key: put(old.s3, f"vault/{key}") for key in ("tags", "retention", "hold", "missing", "marker", "same")}
        put(old.s3, "plain/time")
        self.migrate(old, new, "--switch", ACCEPT)
        configure(new.s3, "vault/tags", "tagging", tagging(a="b"))
        configure(new.s3, "vault/retention", "retention",
                  xml(Retention={"Mode": "GOVERNANCE", "RetainUntilDate": "2099-01-01T00:00:00Z"}))
        configure(old.s3, "vault/hold", "legal-hold", xml(LegalHold={"Status": "ON"}))
        new.s3.ok("DELETE", "vault/missing", {"versionId": ids["missing"]})
        new.s3.ok("DELETE", "vault/marker")
        put(new.s3, "plain/time")
        put(new.s3, "plain/extra")
        configure(old.s3, "plain", "tagging", tagging(a="b"))
        configure(new.s3, "plain", "quota", xml(BucketQuota={"MaxBytes": 1 << 30}))
        self.assert_differences(old, new, "vault/tags.*other tags", "vault/retention.*another retention",
                                "vault/hold.*legal hold", "vault/missing.*is missing", "vault/marker.*only at the",
                                "plain/time.*has the time", "plain/extra.*only at the", "plain: the setting tagging",
                                "plain: the quota")

    def test_the_comparison_does_not_trust_what_the_copy_has_recorded(self) -> None:
        old, new = self.server(), self.server()
        old.s3.put("mixed")
        old.s3.versioning("mixed")
        for key in "content", "metadata", "checksum", "order", "order":
            put(old.s3, f"mixed/{key}")
        self.migrate(old, new)
        source = new.s3.get("mixed", PARAMETER).one("Source")
        run = new.s3.ok("PUT", "mixed", PARAMETER, xml(Import={"Action": "begin", "Source": source})).one("Run")
        listed = list(versions_of(new.s3, "mixed"))
        for each in listed:
            new.s3.ok("DELETE", f"mixed/{each['Key']}", {"versionId": each["VersionId"]}, **{HEADER: f"run={run}"})
        last: dict[str, str] = {}
        for each in listed:  # The newest first.
            key, version = each["Key"], each["VersionId"]
            time_us = int(old.s3.ok("HEAD", f"mixed/{key}", {"versionId": version}, x_sandstore_change_time_us="?")
                          .headers["x-sandstore-change-time-us"]) // 1000 * 1000
            headers = {"metadata": {"x_amz_meta_a": "b"}, "checksum": {"x_amz_checksum_algorithm": "SHA1"}}.get(key, {})
            put(new.s3, f"mixed/{key}", b"DATA" if key == "content" else b"data", **headers,
                **{HEADER: f"run={run}&id={version}&time-us={time_us}&fingerprint=x&after={last.get(key, '')}"})
            last[key] = version
        self.assert_differences(old, new, "content.*x-amz-checksum", "content.*other content", "metadata.*x-amz-meta-a",
                                "checksum.*x-amz-checksum", "order: .*another order")
        self.migrate(old, new)
        self.assert_same(old, new, "mixed")

    def assert_differences(self, old: Site, new: Site, *patterns: str) -> None:
        output = self.migrate(old, new, "--compare", ACCEPT, status=1)
        for pattern in patterns:
            self.assertRegex(output, f"difference: .*{pattern}")
        self.assertIn(f": {len(patterns)} differences", output)

    def test_a_version_with_a_customer_key_does_not_uncover_an_older_one(self) -> None:
        old, new = self.server(), self.server()
        prefix, key = "x_amz_server_side_encryption_customer_", bytes(32)
        secret = {prefix + "algorithm": "AES256", prefix + "key": b64(key), prefix + "key_md5": md5_of(key)}
        for bucket in "mixed", "plain":
            old.s3.put(bucket)
        old.s3.versioning("mixed")
        for headers in {}, secret:
            for bucket in "mixed", "plain":
                put(old.s3, f"{bucket}/key", **headers)
            self.migrate(old, new)
        self.assertIn("not accepted: sse-c.", self.migrate(old, new, "--switch", ACCEPT, status=1))
        self.migrate(old, new, "--switch", "--accept=users,sse-c")
        self.assertEqual(new.s3.keys("mixed") + new.s3.keys("plain"), [])
        self.assertEqual([each["Kind"] for each in versions_of(new.s3, "mixed")], ["DeleteMarker", "Version"])

    def test_a_closed_bucket_takes_versioning_and_object_lock_only_from_its_source(self) -> None:
        old, new = self.server(), self.server()
        for bucket in "mixed", "plain":
            old.s3.put(bucket)
        old.s3.versioning("mixed")
        self.migrate(old, new)
        self.expect("409 InvalidBucketState", new.s3.versioning("plain"))
        lock = xml(ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
        for headers in {}, {HEADER: "run=" + "0" * 32}:
            self.expect("409 InvalidBucketState",
                        new.s3.ask("PUT", "mixed", "object-lock", lock, content_md5=md5_of(lock.encode()), **headers))
        self.assertIn(": 0 differences", self.migrate(old, new, "--switch", ACCEPT))
        self.expect("200", new.s3.versioning("plain"))

    def test_a_source_like_garage_is_read_once_and_reports_no_false_loss(self) -> None:
        old, new = self.server(), self.server()
        old.s3.put("plain")
        put_parts(old.s3, "plain/parts")
        for number in range(9):
            put(old.s3, f"plain/{number}", b"")
        source = self.altered(old)
        self.assertIn("needs --accept=users.", self.migrate(source, new, "--parallel=1"))
        self.assertEqual(sum(source.object_bytes), sum(map(len, PARTS)) + 1)
        self.assertEqual([source.refused[name] for name in ("tagging", "acl")], [3, 3])  # The plan, and two passes.
        self.assertIn(": 0 differences.", self.migrate(source, new, "--switch", ACCEPT).replace(
            ", and 1 accepted ones", ""))

    def test_the_plan_counts_all_that_expires_and_the_comparison_agrees(self) -> None:
        old, new = self.server(), self.server(SANDSTORE_S3_DAY="1s")
        raw = RawImport(old.s3, "aged", has_lock=False)  # It stays closed, so nothing expires at the source.
        configure(old.s3, "aged", "versioning", xml(VersioningConfiguration={"Status": "Enabled"}), **raw.header())
        for after, version in ("", "a"), ("a", "b"), ("b", "c"):
            self.expect("200", raw.append("all/key", version, after))
        self.expect("204", old.s3.ask("DELETE", "aged/lone", **raw.header("marker")))
        self.expect("200", raw.append("stays", "a"))
        configure(old.s3, "aged", "lifecycle", xml(LifecycleConfiguration={"Rule": [
            {"Status": "Enabled", "Filter": {"Prefix": prefix}, "Expiration": expiration} for prefix, expiration in (
                ("all/", {"Days": 5, "ExpiredObjectAllVersions": "true"}),
                ("lone", {"ExpiredObjectDeleteMarker": "true"}))]}))
        self.assertIn("loss expiry: 4 ", self.migrate(old, new, "--switch", ACCEPT, status=1))
        self.migrate(old, new, "--switch", "--accept=users,expiry")
        wait_until("they have expired", lambda: [each["Key"] for each in versions_of(new.s3, "aged")] == ["stays"])
        self.assertIn(": 0 differences, and 5 accepted", self.migrate(old, new, "--compare", "--accept=users,expiry"))

    def test_the_plan_names_tiered_objects_whose_rule_is_gone(self) -> None:
        old, new = self.server(), self.server()
        old.s3.put("plain")
        put(old.s3, "plain/key")
        source = self.altered(old)
        source.object_headers["x-amz-storage-class"] = "COLD"
        self.assertIn("loss tiers: 1 versions", self.migrate(source, new, "--switch", ACCEPT, status=1))
        self.migrate(source, new, "--switch", "--accept=users,tiers")

    def test_a_refused_lifecycle_rule_costs_only_itself(self) -> None:
        old, new = self.server(), self.server()
        old.s3.put("plain")
        source, days = self.altered(old), {"Days": 30}
        actions = {"markers": {"DelMarkerExpiration": days}, "kept": {"Expiration": days}, "cold": {"Transition": days},
                   "both": {"Transition": days, "Expiration": days}}
        source.settings["lifecycle"] = xml(LifecycleConfiguration={"Rule": [
            {"ID": name, "Status": "Enabled", "Filter": {"Prefix": name}, **each} for name, each in actions.items()]})
        self.assertRegex(self.migrate(source, new, "--switch", "--accept=users,settings,tiers"),
                         "settings: 1 lifecycle rules .*DelMarkerExpiration.*\n.*tiers: 2 ")
        self.assertEqual(new.s3.get("plain", "lifecycle").all("Rule/ID"), ["kept", "both"])

    def test_another_server_at_the_address_removes_nothing(self) -> None:
        old, new, other = self.server(), self.server(), self.server()
        for site in old, other:
            site.s3.put("plain")
        put(old.s3, "plain/key")
        self.migrate(old, new)
        for source in other, new:
            self.assertIn("Nothing was changed", self.migrate(source, new, "--switch", ACCEPT, status=1))
        self.assertIn("only a new bucket", self.migrate(old, other, status=1))
        self.assertEqual(new.s3.keys("plain"), ["key"])
        self.migrate(old, new, "--abandon", status=2)
        self.migrate(old, new, "--abandon", "plain")
        self.expect("404 NoSuchBucket", new.s3.ask("GET", "plain"))
        self.assertEqual(old.s3.keys("plain"), ["key"])


class Requests(ImportTest):
    def sandstore(self, site: Site, *words: object) -> str:
        return self.command(site, SANDSTORE, *words, SANDSTORE_SERVERS=site.servers, SANDSTORE_ACCESS_KEY=KEY,
                            SANDSTORE_SECRET_KEY=SECRET)

    def test_only_the_current_run_changes_a_closed_bucket_and_opening_is_final(self) -> None:
        site = self.server()
        s3, first = site.s3, str(uuid.uuid4())
        self.sandstore(site, "user", "add", "app", "--policies=readwrite")
        self.sandstore(site, "key", "add", "app", "--id=app-key", f"--secret={SECRET}")
        app, raw = S3(site.port, "app-key"), RawImport(s3, "vault")
        self.expect("200", raw.append("ledger", first, **LOCK))
        self.expect("412 PreconditionFailed", raw.append("ledger", first))
        self.expect("412 PreconditionFailed", raw.append("ledger", "second", "unknown"))
        self.expect("200", raw.append("expired", "old", x_amz_object_lock_mode="COMPLIANCE",
                                      x_amz_object_lock_retain_until_date="2001-01-01T00:00:00Z"))
        s3.put("other")
        for answer in (app.ask("GET", "vault/ledger"), app.ask("GET", "vault"), app.ask("PUT", "vault/key"),
                       app.ask("PUT", "other/key", x_amz_copy_source="vault/ledger")):
            self.expect("503 ServiceUnavailable", answer)
        self.expect("403 AccessDenied", app.ask("PUT", "own", **{HEADER: "source=old"}))
        for answer in (s3.ask("PUT", "vault/key"), s3.ask("DELETE", "vault/ledger"),
                       s3.ask("PUT", "other/key", **raw.header("id")), s3.ask("DELETE", "other", PARAMETER)):
            self.expect("409 InvalidBucketState", answer)
        self.expect("409 BucketAlreadyOwnedByYou", s3.ask("PUT", "other", **{HEADER: "source=old"}))

        earlier = raw.header()
        raw.run = raw.advance("begin").one("Run")
        self.expect("409 InvalidBucketState", s3.ask("DELETE", "vault/ledger", {"versionId": first}, **earlier))
        self.expect("204", s3.ask("DELETE", "vault/ledger", {"versionId": first}, **raw.header()))
        self.expect("200", raw.append("ledger", first, **LOCK))
        for _ in range(2):
            self.expect("200", raw.advance("open"))
        for answer in (raw.advance("begin"), raw.append("new", "id"), s3.ask("DELETE", "vault", PARAMETER),
                       s3.ask("DELETE", "vault/ledger", {"versionId": first}, **raw.header()),
                       s3.ask("PUT", "vault/ledger", "retention", "<Retention/>", **raw.header())):
            self.expect("409 InvalidBucketState", answer)
        self.expect("403 AccessDenied", s3.ask("DELETE", "vault/ledger", {"versionId": first}))
        self.assertEqual(app.get("vault/ledger").headers["x-amz-version-id"], first)

    def test_foreign_ids_survive_splits_backups_and_deleting_while_paging(self) -> None:
        site = self.server(SANDSTORE_RANGE_ROWS="40")
        s3, raw = site.s3, RawImport(site.s3, "data")
        ids = {f"key-{number:02}": [str(uuid.uuid4()), "null", str(uuid.uuid4())] for number in range(16)}
        for key, history in ids.items():
            for after, version in zip(["", *history], history, strict=False):
                self.expect("200", raw.append(key, version, after))
        self.expect("200", raw.advance("open"))
        wait_until("it has split", lambda: self.sandstore(site, "cluster", "groups").count("s3.data.") >= 2)
        oldest, _, newest = ids["key-00"]
        self.assertEqual(json.loads(s3.batch("data", {"get": "key-00"}).body)[0]["version"], newest)
        put(s3, "data/key-00")
        copied = s3.put("data/copy", x_amz_copy_source=f"data/key-00?versionId={oldest}")
        self.assertEqual(copied.headers["x-amz-copy-source-version-id"], oldest)
        tagged = configure(s3, "data/key-00", {"tagging": "", "versionId": newest}, tagging(a="b"))
        self.assertEqual(tagged.headers["x-amz-version-id"], newest)
        page = s3.get("data", {"versions": "", "key-marker": "key-00", "version-id-marker": newest, "max-keys": 2})
        self.assertEqual(page.all("Version/VersionId"), ["null", oldest])
        self.assertEqual(s3.get("data", {"prefix": "key-01"}).one("Contents/LastModified"), "2017-07-14T02:40:00.123Z")

        before = snapshot(s3, "data")
        self.sandstore(site, "backup", "create", self.home / "backup")
        self.sandstore(site, "backup", "restore", self.home / "backup", "--bucket=data", "--as=restored")
        self.assertEqual(snapshot(s3, "restored"), before)
        self.sandstore(site, "fsck")
        deleted = []
        for each in versions_of(s3, "restored", 2):
            answer = s3.ok("DELETE", f"restored/{each['Key']}", {"versionId": each["VersionId"]})
            deleted.append(answer.headers["x-amz-version-id"])
        self.assertEqual(deleted, [each["VersionId"] for each in before])
        s3.ok("DELETE", "restored")

    def test_a_part_is_read_with_its_checksum(self) -> None:
        s3 = self.server().s3
        s3.put("data")
        put_parts(s3, "data/parts", x_amz_checksum_algorithm="CRC32")
        put(s3, "data/whole", PARTS[2], x_amz_checksum_algorithm="CRC32")
        for key, number, part in ("parts", 2, PARTS[1]), ("parts", 3, PARTS[2]), ("whole", 1, PARTS[2]):
            for method in "GET", "HEAD":
                answer = s3.ok(method, f"data/{key}", {"partNumber": number}, x_amz_checksum_mode="ENABLED")
                self.assertEqual(answer.headers["x-amz-checksum-crc32"], b64(zlib.crc32(part).to_bytes(4, "big")))
        self.assertIsNone(s3.get("data/parts", {"partNumber": 3}).headers["x-amz-checksum-crc32"])


if __name__ == "__main__":
    harness.main()
