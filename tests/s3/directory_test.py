"""Directory buckets: what they refuse, whose permissions apply, readers beside writers, and backups."""
import http.client
import os
import socket
import unittest

import authorization_test
from authorization_test import document, response_on, statement
from requests_test import CUSTOMER_KEY
from s3_kit import MIB, S3, InDirectory, OnOneCluster, S3Test, etag_of, start_with_s3, xml

# isort: split
import harness
from mount_test import MountTest, can_mount

LONG = os.urandom(20 * MIB)


class Files(InDirectory, OnOneCluster):
    FLAGS = {"size": 1}

    def setUp(self):
        self.s3 = S3(self.nodes.nodes[0].s3_port)
        self.bucket = f"bucket-{next(self.numbers)}"
        self.key, self.top, self.fs = f"{self.bucket}/key", f"/{self.bucket}", self.nodes.fs
        self.make_bucket()

    def paths(self):
        return sorted(path.removeprefix(f"{self.top}/") for path in self.fs("find", self.top).decode().split()[1:])

    def command(self, *words):
        return harness.run([harness.SANDSTORE, "s3", *words], env=harness.clean_environment(
            AWS_ACCESS_KEY_ID=self.s3.key, AWS_SECRET_ACCESS_KEY=self.s3.secret, AWS_EC2_METADATA_DISABLED="true",
            AWS_ENDPOINT_URL=f"http://127.0.0.1:{self.s3.port}", SANDSTORE_SERVERS=self.nodes.servers()))

    def test_the_commands_create_and_remove_a_bucket_and_leave_its_files(self):
        self.nodes.put(f"/{self.key}", b"kept")
        for path in "/", "/missing", "relative", f"/{self.key}", "/.objects", f"{self.top}/..":
            self.assertIn(b"InvalidArgument", self.command("mb", "s3://second", "--directory", path).stderr, path)
        self.assertEqual(self.command("mb", "s3://second", "--directory", self.top).returncode, 0)
        self.assertEqual(self.fs("cat", "/.buckets/second/key"), b"kept")
        self.fs("mkdir", "/another")
        self.expect("409 BucketAlreadyOwnedByYou", self.s3.serve("second", "/another"))
        self.assertIn(b"fs setcopies", self.command("redundancy", "s3://second", "--copies=2").stderr)
        self.assertEqual(self.command("rb", "--force", "s3://second").returncode, 0)
        self.expect("404 NoSuchBucket", self.s3.ask("GET", "second/key"))
        self.assertEqual(self.paths(), ["key"])

    def test_keys_that_cannot_be_paths_are_refused(self):
        self.s3.put(f"{self.bucket}/a/file", "content")
        self.fs("snapshot", self.top, "old")
        for key in "/a", "a//b", "./a", "../a", "a/../b", "a\0", "n" * 256, ".trash/a", ".snapshots/old/a/file":
            for method, query in ("PUT", None), ("GET", None), ("DELETE", None), ("POST", "uploads"):
                self.expect("400 InvalidObjectName", self.s3.ask(method, f"{self.bucket}/{key}", query))
            self.assertEqual(self.s3.keys(self.bucket, prefix=key), [])
        self.expect("400 InvalidObjectName", self.s3.ask("PUT", f"{self.bucket}/../a", None, LONG[:9000]))
        self.expect("400 InvalidObjectName", self.s3.ask("PUT", f"{self.bucket}/b/", None, "content"))
        for key in "a", "a/file/", "a/file/below":
            self.expect("409 PathConflict", self.s3.ask("PUT", f"{self.bucket}/{key}"))
            self.expect("404 NoSuchKey", self.s3.ask("GET", f"{self.bucket}/{key}"))
            self.expect("204", self.s3.ask("DELETE", f"{self.bucket}/{key}"))
        self.s3.put(deepest := f"{self.bucket}/{'d/' * 511}ee")
        self.assertEqual(self.s3.keys(self.bucket, max_keys=1), ["a/file", deepest.partition("/")[2]])
        self.s3.ok("DELETE", deepest)
        self.assertEqual(self.paths(), ["a", "a/file"])

    def test_links_and_renames_do_not_lead_outside(self):
        self.fs("mkdir", "/outside")
        self.nodes.put("/outside/file", b"private")
        self.fs("ln", "-s", "/outside", f"{self.top}/folder")
        self.fs("ln", "-s", "../outside/file", f"{self.top}/file")
        self.fs("ln", "/outside/file", f"/{self.key}")
        for key in f"{self.bucket}/file", f"{self.bucket}/folder/file":
            self.expect("404 NoSuchKey", self.s3.ask("GET", key))
            self.expect("409 PathConflict", self.s3.ask("PUT", key))
            self.s3.ok("DELETE", key)
        self.s3.put(self.key, "new")
        self.assertEqual(self.s3.keys(self.bucket, prefix="folder/"), [])
        self.assertEqual(self.nodes.cat("/outside/file"), b"private")
        self.fs("mv", self.top, "/renamed")
        self.fs("mv", "/outside", self.top)
        self.assertEqual(self.s3.keys(self.bucket), ["key"])
        self.fs("rm", "-r", "--trash=1h", "/renamed")
        for method, path in ("GET", self.bucket), ("GET", self.key), ("PUT", self.key):
            self.expect("409 BucketDirectoryMissing", self.s3.ask(method, path))
        self.s3.ok("DELETE", self.bucket)

    def test_missing_features_are_not_implemented(self):
        expiry = xml(LifecycleConfiguration={"Rule": {"Status": "Enabled", "Expiration": {"Days": 1}}})
        for answer in (self.s3.versioning(self.bucket), self.s3.batch(self.bucket, {"get": "key"}),
                       self.s3.ask("PUT", self.key, **CUSTOMER_KEY), self.s3.ask("PUT", self.bucket, "object-lock"),
                       self.s3.ask("PUT", self.key, x_amz_object_lock_legal_hold="ON"),
                       self.s3.ask("PUT", self.bucket, "lifecycle", expiry),
                       self.s3.serve("locked", self.top, x_amz_bucket_object_lock_enabled="true")):
            self.assertIn("directory bucket", self.expect("501 NotImplemented", answer).one("Message"))

    def test_a_delete_prunes_only_parents_that_exist_for_their_keys(self):
        self.fs("mkdir", "-p", *(f"{self.top}/{name}" for name in ("made/empty/too", "bound", "owned", "secret")))
        self.fs("chown", "7:7", f"{self.top}/owned")
        self.fs("chmod", "750", f"{self.top}/secret")
        self.s3.put(f"{self.bucket}/put/")
        kept = ["bound", "limited", "owned", "private", "put", "secret"]
        keys = [f"{self.bucket}/{name}/a/b" for name in [*kept, "made", "pruned"]]
        for key in keys:
            self.s3.put(key)
        self.expect("200", self.s3.serve("nested", f"{self.top}/bound"))
        self.fs("chmod", "700", f"{self.top}/private")
        self.fs("setfattr", "-n", "sandstore.quota.bytes", "-v", "9", f"{self.top}/limited")
        for key in keys:
            self.s3.ok("DELETE", key)
        self.assertEqual(self.paths(), kept)

    def test_a_recursive_listing_has_empty_directories_only_where_it_has_no_files(self):
        self.fs("mkdir", "-p", f"{self.top}/table/a=1", f"{self.top}/table/a=2", f"{self.top}/hollow/b/c")
        self.nodes.put(f"{self.top}/table/a=1/part", b"rows")
        self.assertEqual(self.s3.keys(self.bucket, prefix="table/", delimiter="/"), ["table/a=1/", "table/a=2/"])
        for prefix, key in ("table/", "table/a=1/part"), ("hollow/", "hollow/b/c/"):
            self.assertEqual(self.s3.keys(self.bucket, prefix=prefix), [key])
            self.s3.ok("DELETE", f"{self.bucket}/{key}")
        self.assertEqual(self.paths(), [])

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_a_change_of_metadata_keeps_the_file(self):
        path = f"{MountTest.mount(self, self.nodes)}/{self.key}"

        def copy(**headers):
            return self.s3.put(self.key, x_amz_copy_source=self.key, x_amz_metadata_directive="REPLACE", **headers)

        def copy_with_checksum(**headers):
            answer = copy(x_amz_checksum_algorithm="SHA256", **headers)
            self.assertEqual(len(answer.one("ChecksumSHA256")), 44)
            return answer

        def copy_in_parts(**headers):
            upload, _ = self.s3.begin_upload(self.key, **headers)
            ranges = (f"bytes=0-{5 * MIB - 1}", f"bytes={5 * MIB}-{os.path.getsize(path) - 1}")
            return self.s3.complete(self.key, upload, [{"PartNumber": number, "ETag": self.s3.ok(
                "PUT", self.key, {"uploadId": upload, "partNumber": number}, x_amz_copy_source=self.key,
                x_amz_copy_source_range=part).one("ETag")} for number, part in enumerate(ranges, 1)])

        with open(path, "ab", 0) as log:
            log.write(content := LONG[:6 * MIB])
            os.link(path, f"{path}-link")
            os.setxattr(path, "user.own", b"kept")
            for change in copy, copy_with_checksum, copy_in_parts:
                etag = change(content_type=f"text/{change.__name__}").one("ETag")
                headers = self.s3.ok("HEAD", self.key).headers
                self.assertEqual((headers["content-type"], headers["etag"]), (f"text/{change.__name__}", etag))
                log.write(b"more")
                os.fsync(log.fileno())
                self.assertTrue(self.s3.get(self.key).body == (content := content + b"more"), change.__name__)
        self.assertEqual((os.stat(path).st_nlink, os.getxattr(path, "user.own")), (2, b"kept"))
        self.assertEqual(self.s3.get(self.bucket, "uploads").all("Upload"), [])

    def test_the_headers_follow_a_rewrite(self):
        for name, wanted in ("a.HTML", "text/html"), ("a.unknown", "binary/octet-stream"):
            self.nodes.put(f"{self.top}/{name}", b"text")
            self.assertEqual(self.s3.get(f"{self.bucket}/{name}").headers["content-type"], wanted)
        self.s3.put(self.key, "packed", content_encoding="gzip", content_type="text/css")
        date = self.s3.get(self.key).headers["last-modified"]
        self.expect("304", self.s3.ask("GET", self.key, if_modified_since=date))
        for change in (lambda: self.nodes.put(f"/{self.key}", b"plain"), lambda: self.s3.put(self.key, "again"),
                       lambda: self.fs("mv", f"{self.top}/a.HTML", f"/{self.key}")):
            change()
            headers = self.expect("200", self.s3.ask("GET", self.key, if_modified_since=date)).headers
            self.assertNotIn("content-encoding", headers)
            self.expect("200", self.s3.ask("GET", self.key, if_range=date, range="bytes=1-"))
            self.expect("304", self.s3.ask("GET", self.key, if_none_match=headers["etag"]))
            date = headers["last-modified"]

    def test_headers_are_extended_attributes_and_a_write_drops_the_digests(self):
        self.s3.put(self.key, "first", content_type="text/csv", x_amz_meta_md5="of the first", x_amz_tagging="a=b")
        self.assertRegex(self.fs("getfattr", f"/{self.key}"), rb"user.s3.content-type.*text/csv")
        self.nodes.put(f"/{self.key}", b"other")
        for name, value in ("x-amz-meta-good", "yes"), ("x-amz-meta-bad", "a\r\nb: c"), ("location", "/"):
            self.fs("setfattr", "-n", f"user.s3.{name}", "-v", value, f"/{self.key}")
        headers = self.s3.get(self.key, x_amz_checksum_mode="ENABLED").headers
        self.assertEqual([name for name in headers if "meta" in name or "checksum" in name or name == "location"],
                         ["x-amz-meta-good"])
        self.assertRegex(headers["etag"], r'^"[0-9a-f]{32}-1"$')
        self.assertEqual(self.s3.get(self.key, "tagging").all("*/*/Key"), ["a"])
        self.s3.get(self.key, "attributes", x_amz_object_attributes="Checksum,ObjectParts")
        self.expect("400 MetadataTooLarge", self.s3.ask("PUT", self.key, **{"x-amz-meta-" + "n" * 237: "v"}))

    def test_the_quota_of_the_directory_limits_every_kind_of_write(self):
        self.s3.ok("PUT", self.bucket, "quota", xml(BucketQuota={"MaxBytes": 30_000, "MaxObjects": 3}))
        for _ in range(2):
            self.s3.put(self.key, LONG[:20_000])
        other = f"{self.bucket}/new/key"
        upload = self.s3.begin_upload(other, [LONG[:20_000]])
        for answer in (self.s3.ask("PUT", other, None, LONG[:20_000]), self.s3.complete(other, *upload),
                       self.s3.ask("PUT", other, x_amz_copy_source=self.key), self.s3.ask("PUT", f"{other}/deeper"),
                       self.s3.ask("PUT", other, {"uploadId": upload[0], "partNumber": 2}, LONG[:20_000])):
            self.expect("507 InsufficientStorage", answer)
        self.assertIn(b"quota", self.nodes.sandstore("fs", "clone", f"/{self.key}", f"{self.top}/clone").stderr)
        self.assertEqual((self.paths(), self.s3.get(self.bucket, "quota").one("Bytes")), (["key"], "20000"))
        self.s3.ok("DELETE", self.key)
        self.expect("200", self.s3.complete(other, *upload))

    def download_during(self, change):
        with self.s3.connect() as raw:
            raw.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 256 << 10)
            raw.sendall(self.s3.raw_head("GET", self.key))
            with response_on(raw) as response:
                change()
                return response.read()

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_a_reader_gets_one_version_or_an_error(self):
        path = f"{MountTest.mount(self, self.nodes)}/{self.key}"
        self.s3.put(f"{self.bucket}/source", LONG)

        def write(offset):
            with open(path, "r+b") as file:
                os.pwrite(file.fileno(), b"changed", offset)

        def survives(change):
            self.s3.put(self.key, x_amz_copy_source=f"{self.bucket}/source")
            try:
                self.assertTrue(self.download_during(change) == LONG)
            except http.client.IncompleteRead as cut:
                self.assertTrue(LONG.startswith(cut.partial))
                return False
            return True
        self.assertTrue(survives(lambda: self.s3.put(self.key, "new")))
        self.assertTrue(survives(lambda: self.nodes.put(f"/{self.key}", b"new")))
        self.assertTrue(survives(lambda: (write(len(LONG)), os.unlink(path))))
        self.assertFalse(survives(lambda: write(len(LONG) - 7)))
        self.assertFalse(survives(lambda: (write(len(LONG) - 7), os.truncate(path, 0))))
        with open(f"{os.path.dirname(path)}/source", "rb") as file:
            self.s3.put(f"{self.bucket}/source", "new")
            self.assertTrue(file.read() == LONG)


class Backups(S3Test):
    def test_a_restore_binds_the_bucket_again_with_its_metadata_and_uploads(self):
        first, second = (start_with_s3(self.cluster(size=1)) for _ in range(2))
        s3, backup, content = S3(first.nodes[0].s3_port), f"{first.folder}/backup", LONG[:50_000]

        def run(cluster, *words):
            done = cluster.sandstore(*words)
            self.assertEqual(done.returncode, 0, done.stderr.decode())
            return done.stderr
        first.fs("mkdir", "/before", "/removed")
        for bucket, directory in ("lake", "/before"), ("gone", "/removed"):
            self.expect("200", s3.serve(bucket, directory))
        s3.put("lake/a/object", content, x_amz_meta_colour="green", x_amz_tagging="a=b")
        upload = s3.begin_upload("lake/upload", [content])
        first.fs("mv", "/before", "/lake")
        first.fs("rm", "-r", "/removed")
        first.fs("mkdir", "/before", "/removed")
        run(first, "backup", "create", backup)
        self.assertIn(b"gone: its directory had been removed", run(second, "backup", "restore", backup))
        s3 = S3(second.nodes[0].s3_port)
        self.expect("409 BucketDirectoryMissing", s3.ask("GET", "gone"))
        found = s3.get("lake/a/object")
        self.assertEqual([found.body, *map(found.headers.get, ("etag", "x-amz-meta-colour", "x-amz-tagging-count"))],
                         [content, etag_of(content), "green", "1"])
        self.expect("200", s3.complete("lake/upload", *upload))
        self.assertEqual(second.cat("/lake/upload"), content)
        s3.ok("DELETE", "lake/a/object")
        self.assertIn(b"current files of /lake", run(second, "backup", "restore", backup, "--bucket=lake", "--as=twin"))
        self.assertEqual(s3.keys("twin"), ["upload"])
        run(second, "fsck", "--settle=0s")


class Permissions(authorization_test.WithUsers):
    def setUp(self):
        self.s3 = S3(self.node.s3_port)
        self.bucket = f"bucket-{next(self.numbers)}"
        self.top = f"/{self.bucket}"
        self.fs("mkdir", self.top)
        self.fs("chmod", "1777", self.top)
        self.expect("200", self.s3.serve(self.bucket, self.top))

    def fs(self, *words):
        done = harness.run([harness.SANDSTORE, "fs", *words],
                           env=harness.clean_environment(SANDSTORE_SERVERS=self.nodes.servers(), **self.root))
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return done.stdout.decode()

    def user(self, uid, export="rw", *more):
        return self.new_user(f"user-{next(self.numbers)}", statement("Allow", "s3:*", "*"), *more, uid=uid,
                             exports=[f"{self.top}:{export}"] if export else [])[1]

    def assert_cannot_write(self, s3, key):
        tags = xml(Tagging={"TagSet": ""})
        for answer in (s3.ask("PUT", key, None, LONG[:9000]), s3.ask("DELETE", key), s3.ask("POST", key, "uploads"),
                       s3.ask("PUT", key, "tagging", tags), s3.ask("PUT", key, "acl", x_amz_acl="public-read")):
            self.expect("403 AccessDenied", answer)

    def test_modes_and_owners_apply(self):
        ada, bob, key = self.user(1001), self.user(1002), f"{self.bucket}/ada/file"
        ada.put(key, "first")
        self.assertRegex(self.fs("ls", "-l", f"/{key}"), r"-rw-r--r--.* 1001 +1001 ")
        self.assertEqual(bob.get(key).body, b"first")
        self.assert_cannot_write(bob, key)
        self.expect("403 AccessDenied", bob.ask("PUT", f"{key}-2"))
        self.fs("chmod", "4600", f"/{key}")
        self.s3.put(key, "second")
        self.assertRegex(self.fs("ls", "-l", f"/{key}"), r"-rw-------.* 1001 +1001 ")
        self.expect("403 AccessDenied", bob.ask("GET", key))
        self.expect("403 AccessDenied", bob.send("GET", bob.presign("GET", key)))
        self.expect("403 AccessDenied", bob.ask("PUT", f"{self.bucket}/copy", x_amz_copy_source=key))
        self.assertNotEqual(bob.get(self.bucket).one("Contents/ETag"), etag_of(b"second"))
        upload = ada.begin_upload(key, [b"third"])
        self.expect("403 AccessDenied", bob.complete(key, *upload))
        self.fs("chmod", "700", f"{self.top}/ada")
        self.assertEqual((bob.keys(self.bucket), bob.keys(self.bucket, delimiter="/")), ([], ["ada/"]))
        self.expect("403 AccessDenied", bob.ask("GET", self.bucket, {"prefix": "ada/"}))
        self.expect("403 AccessDenied", bob.ask("GET", f"{key}-missing"))
        ada.put(f"{self.bucket}/sticky")
        self.fs("chmod", "666", f"{self.top}/sticky")
        self.expect("403 AccessDenied", bob.ask("DELETE", f"{self.bucket}/sticky"))
        self.expect("403 AccessDenied", ada.serve("mine", f"{self.top}/ada"))

    def test_only_an_administrator_restores_modes_and_owners(self):
        value, replicas = "1000000000000000/4640:7:8/750:9:10", f"{self.bucket}-replicas"
        header = {"x_amz_meta_sandstore_file": value}
        self.s3.put(replicas)
        self.s3.put(f"{replicas}/migrated/file", "content", **header)
        self.s3.put(f"{self.bucket}/put/file", LONG[:9000], **header)
        self.s3.put(f"{self.bucket}/copied/file", x_amz_copy_source=f"{replicas}/migrated/file")
        key = f"{self.bucket}/parts/file"
        self.expect("200", self.s3.complete(key, *self.s3.begin_upload(key, [b"part"], **header)))
        environment = harness.clean_environment(
            AWS_ACCESS_KEY_ID=self.s3.key, AWS_SECRET_ACCESS_KEY=self.s3.secret, AWS_EC2_METADATA_DISABLED="true",
            AWS_ENDPOINT_URL=f"http://127.0.0.1:{self.s3.port}", SANDSTORE_SERVERS=self.nodes.servers(), **self.root)
        done = harness.run([harness.SANDSTORE, "migrate", f"--from=s3://{replicas}", f"--to=s3://{self.bucket}",
                            f"--from-endpoint-url=http://127.0.0.1:{self.s3.port}", f"--from-access-key={self.s3.key}",
                            f"--from-secret-key={self.s3.secret}"], env=environment)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        for name in "put", "copied", "parts", "migrated":
            self.assertRegex(self.fs("ls", "-l", self.top), rf"drwxr-x---.* 9 +10 .*{name}")
            self.assertRegex(self.fs("ls", "-l", f"{self.top}/{name}/file"), r"-rw-r-----.* 7 +8 ")
            headers = self.s3.ok("HEAD", f"{self.bucket}/{name}/file").headers
            self.assertEqual((headers["x-amz-meta-sandstore-file"], headers["last-modified"]),
                             (value, "Sun, 09 Sep 2001 01:46:40 GMT"))
        self.user(1001).put(f"{self.bucket}/own", "content", **header)
        self.assertRegex(self.fs("ls", "-l", f"{self.top}/own"), r"-rw-r--r--.* 1001 +1001 ")

    def test_exports_and_policies_must_both_allow_a_request(self):
        key, arn = f"{self.bucket}/file", f"arn:aws:s3:::{self.bucket}"
        self.user(1001).put(key, "content")
        for reader in (self.user(1001, "ro"), self.user(1001, "rw:squash"),
                       self.user(1001, "rw", statement("Deny", "fs:Write", "*"))):
            reader.get(key)
            self.assert_cannot_write(reader, key)
        stranger = S3(self.s3.port, key=None)
        for outsider in (self.user(1001, None), self.new_user("files", uid=1001, exports=["/:rw"])[1], stranger,
                         self.new_user("away", statement("Allow", "s3:*", "*"), uid=1001, exports=["/away:rw"])[1]):
            for path in key, f"{key}-missing", self.bucket:
                self.expect("403 AccessDenied", outsider.ask("GET", path))
            self.assert_cannot_write(outsider, key)
        self.s3.ok("PUT", self.bucket, "policy", document(statement("Allow", "s3:*", f"{arn}/*", Principal="*")))
        stranger.get(key)
        self.assert_cannot_write(stranger, key)
        self.fs("chmod", "640", f"/{key}")
        self.expect("403 AccessDenied", stranger.ask("GET", key))


if __name__ == "__main__":
    harness.main()
