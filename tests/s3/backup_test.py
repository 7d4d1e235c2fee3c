"""Backups of buckets that are in use or damaged, and restores of single buckets."""
import json
import os
import pathlib
import re

from s3_kit import S3, S3Test, blobs_of, start_with_s3, wait_until, xml

# isort: split
import harness
from access_kit import AccessTest

LIFECYCLE = xml(LifecycleConfiguration={"Rule": {"ID": "Enabled", "Status": "Enabled", "Filter": {"Prefix": "tmp/"},
                                                 "Expiration": {"Days": 1}}})


def policy_of(bucket):
    return {"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/public/*"}]}


class BucketBackups(S3Test):
    def start(self, **flags):
        cluster = start_with_s3(self.cluster(size=1, **flags))
        return cluster, S3(cluster.nodes[0].s3_port)

    def backup(self, cluster, *arguments, status=0, **options):
        done = cluster.sandstore("backup", *arguments, **options)
        self.assertEqual(done.returncode, status, f"backup {arguments}: {done.stderr.decode()}")
        return done

    def restore(self, cluster, *arguments, **options):
        return self.backup(cluster, "restore", *arguments, **options).stderr.decode()

    def directory_of(self, cluster, bucket):
        return os.path.dirname(blobs_of(cluster, bucket)[0])

    def test_damage_costs_single_objects_and_rows_but_no_bucket(self):
        cluster, s3 = self.start()
        contents = {key: os.urandom(100_000) for key in ("good", "bad")}
        s3.put("photos")
        s3.ok("PUT", "photos", "policy", json.dumps(policy_of("photos")))
        for key, content in contents.items():
            s3.put(f"photos/{key}", content)
            cluster.sandstore("kv", "put", f"--table={key}", "key", f"{key} value")
        directory = f"{cluster.folder}/backup"
        self.backup(cluster, "create", directory)
        [pack] = pathlib.Path(directory).glob("packs/*")
        for piece in contents["bad"][:32], b"bad value", b"s3:GetObject":
            pack.write_bytes(pack.read_bytes().replace(piece, bytes(len(piece))))
        fresh, s3 = self.start()
        said = self.restore(fresh, directory, status=1)
        self.assertIn("object photos/bad is not restored", said)
        self.assertRegex(said, "table bad: .* rows between the start and the end are lost")
        self.assertEqual(fresh.sandstore("kv", "list", "--table=good").stdout, b"key\ngood value\n")
        self.restore(fresh, directory, "--bucket=photos", "--as=copy", status=1)
        for bucket in "photos", "copy":
            self.assertEqual((s3.keys(bucket), s3.get(f"{bucket}/good").body), (["good"], contents["good"]))
            self.assertEqual(json.loads(s3.get(bucket, "policy").body), policy_of(bucket))
        self.assertEqual(fresh.sandstore("fsck").returncode, 0)

    def test_data_is_erasure_coded_as_it_is_written_and_restored(self):
        cluster, fresh = start_with_s3(self.cluster()), start_with_s3(self.cluster())
        s3, long, short = S3(cluster.nodes[0].s3_port), os.urandom(9 << 20), os.urandom((1 << 20) + 1)

        def await_room_for_stripes(of):
            wait_until("2+1 fits", lambda: not of.sandstore("fs", "setcoding", "2+1", "/cold").stderr)

        def assert_coded(of):
            self.assertIn(b"21.0 MiB are erasure coded", of.fs("df"))

            def has_single_replicas():
                copies = of.status().get("copies", {})
                places = sum(node["places"] for node in copies.get("nodes", []))
                return copies.get("current") and not copies["fewer"] and places == copies["chunks"] >= 21
            wait_until("each fragment has one replica", has_single_replicas)
        for each in cluster, fresh:
            each.fs("mkdir", "/cold")
            await_room_for_stripes(each)
        fresh.fs("rm", "-r", "/cold")
        s3.serve("served", "/cold")
        for name, content in ("long", long), ("short", short):
            cluster.put(f"/cold/{name}", content)
            s3.put(f"served/{name}-objects/a", content)
        s3.complete("served/parts", *s3.begin_upload("served/parts", [short]))
        cluster.fs("clone", "/cold/long", "/cold/twin")
        assert_coded(cluster)
        self.backup(cluster, "create", f"{cluster.folder}/backup")
        self.restore(fresh, f"{cluster.folder}/backup")
        assert_coded(fresh)

        # Without a node the stripes are read, and new data is replicated.
        leader = fresh.await_leader()
        next(node for node in fresh.nodes if node is not leader).kill()
        fresh.put("/cold/later", long)
        for name in "long", "twin", "later", "long-objects/a", "short", "parts", "short-objects/a":
            self.assertTrue(fresh.cat(f"/cold/{name}") == (short if name[0] in "sp" else long), name)

    def test_one_bucket_is_restored_beside_the_others_with_its_settings(self):
        cluster, s3 = self.start()
        old, new = os.urandom(20_000), os.urandom(20_000)
        for bucket in "photos", "other":
            s3.put(bucket)
        s3.versioning("photos")
        version = s3.put("photos/key", old).headers["x-amz-version-id"]
        s3.put("photos/key", new)
        s3.put("other/key", old)
        s3.ok("PUT", "photos", "lifecycle", LIFECYCLE)
        s3.ok("PUT", "photos", "policy", json.dumps(policy_of("photos")))
        cluster.fs("setcoding", "2+1", self.directory_of(cluster, "photos"))
        cluster.fs("setcopies", "2", "/.objects")
        directory = f"{cluster.folder}/backup"
        self.backup(cluster, "create", directory)
        stream = self.backup(cluster, "create", "-").stdout
        cluster.fs("setcopies", "inherit", "/.objects")
        s3.put("other/key", new)

        self.assertIn("bucket photos already exists", self.restore(cluster, directory, "--bucket=photos", status=1))
        self.assertIn("its buckets are: other, photos", self.restore(cluster, directory, "--bucket=none", status=1))
        self.restore(cluster, directory, "--bucket=photos", "--as=No_Bucket", status=2)
        self.restore(cluster, "-", "--bucket=photos", "--as=copy-1", input=stream[:-20_000], status=1)
        self.expect("404 NoSuchBucket", s3.ask("GET", "copy-1"))
        for name, source in ("copy-1", "-"), ("copy-2", directory):
            said = self.restore(cluster, source, "--bucket=photos", f"--as={name}", input=stream)
            self.assertIn("1 lifecycle rules are disabled", said)
            self.assertEqual(s3.get(f"{name}/key").body, new)
            self.assertEqual(s3.get(f"{name}/key", {"versionId": version}).body, old)
            rule = s3.get(name, "lifecycle")
            self.assertEqual((rule.one("Rule/ID"), rule.one("Rule/Status")), ("Enabled", "Disabled"))
            self.assertIsNone(s3.put(f"{name}/tmp/a").headers["x-amz-expiration"])
            self.assertEqual(json.loads(s3.get(name, "policy").body), policy_of(name))
            self.assertRegex(cluster.fs("stat", self.directory_of(cluster, name)), rb"(?s)Copies: 2\b.*2\+1")
        self.assertIsNotNone(s3.put("photos/tmp/a").headers["x-amz-expiration"])
        self.assertEqual(s3.get("other/key").body, new)

        # A bucket that was deleted, and one whose table was lost and dropped.
        s3.ok("DELETE", "other/key")
        s3.ok("DELETE", "other")
        table = "s3." + os.path.basename(self.directory_of(cluster, "photos"))
        self.assertEqual(cluster.sandstore("kv", "drop", "--force", table).returncode, 0)
        self.restore(cluster, directory, "--only=tables")
        self.assertEqual(s3.get("other/key").body, old)
        self.assertEqual(s3.get("photos/key").body, new)
        self.assertNotIn(b".restore", cluster.fs("ls", "-a", "/.objects"))

    def test_an_interrupted_restore_of_a_bucket_is_invisible_and_resumes(self):
        cluster, s3 = self.start()
        s3.put("photos")
        objects = {f"key-{i}": os.urandom(300_000) for i in range(3)}
        for key, content in objects.items():
            s3.put(f"photos/{key}", content)
        stream = self.backup(cluster, "create", "-").stdout
        restore = self.begin_sandstore(cluster, "backup", "restore", "-", "--bucket=photos", "--as=copy")
        restore.stdin.write(stream[:len(stream) // 2])
        restore.stdin.flush()

        def has_rows():
            table = re.search(r"s3\.copy\.\w+", cluster.sandstore("kv", "tables").stdout.decode())
            return table and b"key-" in cluster.sandstore("kv", "list", "--keys-only", f"--table={table[0]}").stdout
        wait_until("the rows are restored", has_rows)
        restore.kill()
        restore.wait()
        self.expect("404 NoSuchBucket", s3.ask("GET", "copy"))
        self.restore(cluster, "-", "--bucket=photos", "--as=copy", input=stream)
        self.assertTrue({key: s3.get(f"copy/{key}").body for key in s3.keys("copy")} == objects)
        self.assertEqual(cluster.sandstore("kv", "tables").stdout.count(b"s3.copy."), 1)

    def test_lost_content_is_reported_and_a_cluster_without_user_data_is_empty(self):
        (cluster, s3), (fresh, restored) = self.start(), self.start()
        content = os.urandom(20_000)
        for bucket in "plain", "versions":
            s3.put(bucket)
            if bucket == "versions":
                s3.versioning(bucket)
            older = s3.put(f"{bucket}/lost", b"older").headers["x-amz-version-id"]
            s3.put(f"{bucket}/lost", content)
            cluster.fs("rm", "--destroy-objects", *blobs_of(cluster, bucket))
            s3.put(f"{bucket}/kept", content)
        cluster.fs("setcoding", "2+1", "/.objects")
        directory = f"{cluster.folder}/backup"
        said = self.backup(cluster, "create", directory).stderr.decode()
        self.assertIn("the content of object plain/lost is missing", said)
        stream = self.backup(cluster, "create", "-", "--strict", status=1).stdout

        restored.put("scratch")
        self.assertIn("it has the bucket scratch", self.restore(fresh, directory, status=1))
        restored.ok("DELETE", "scratch")
        self.assertIn("object plain/lost is not restored", self.restore(fresh, directory))
        self.assertIn(b"2+1", fresh.fs("stat", "/.objects"))
        self.restore(fresh, "-", "--bucket=plain", "--as=streamed", input=stream)
        for bucket in "plain", "versions", "streamed":
            self.assertEqual(restored.keys(bucket), ["kept"])
            self.assertEqual(restored.get(f"{bucket}/kept").body, content)
        self.assertEqual(restored.get("versions/lost", {"versionId": older}).body, b"older")

    def test_objects_that_are_overwritten_and_reclaimed_during_a_backup_are_saved(self):
        """The backup waits whenever its output is not read, so the test decides what happens between its steps."""
        cluster, s3 = self.start(**{"s3-reclaim-delay": "1s", "s3-inline-size": "64KiB"})
        for key in "abc":  # More than a pipe holds.
            self.assertEqual(cluster.sandstore("kv", "put", "--table=first", key, "x" * 100_000).returncode, 0)
        s3.put("busy")
        for i in range(70):  # More than one batch of rows.
            s3.put(f"busy/inline-{i:02}", b"x" * 64_000)
        contents = [os.urandom(100_000) for _ in range(3)]
        for key in "late", "reclaimed":
            s3.put(f"busy/{key}", contents[0])
        create = self.begin_sandstore(cluster, "backup", "create", "-")
        stream = b""

        def read_until(text):
            nonlocal stream
            while text not in stream:
                more = create.stdout.read1(4096)
                self.assertTrue(more, "the stream ended early")
                stream += more

        read_until(b"rows of first")  # The namespace has been exported, and the bucket's rows have not.
        for key in "late", "reclaimed":
            s3.put(f"busy/{key}", contents[1])
        read_until(b"rows of s3.busy")  # The rows are frozen, and those two are in the next batch.
        s3.put("busy/reclaimed", contents[2])
        wait_until("the old content is reclaimed", lambda: len(blobs_of(cluster, "busy")) == 2)
        stream += create.stdout.read()
        self.assertEqual((create.wait(), create.stderr.read()), (0, b""))
        self.restore(cluster, "-", "--bucket=busy", "--as=copy", input=stream)
        self.assertEqual([contents.index(s3.get(f"copy/{key}").body) for key in ("late", "reclaimed")], [1, 2])
        self.assertEqual(len(blobs_of(cluster, "copy")), 2, "overwritten content is not backed up")


class CodingWithAuthentication(AccessTest):
    def test_an_ordinary_user_writes_stripes(self):
        self.start(size=3)
        ada, content = self.with_home("ada", 1000), os.urandom(9 << 20)
        wait_until("2+1 fits", lambda: not self.ask(self.root, "fs", "setcoding", "2+1", "/users").stderr)
        self.ok(ada, "fs", "put", "-", "/users/ada/long", input=content)
        self.assertIn(b"9.0 MiB are erasure coded", self.ok(self.root, "fs", "df"))
        self.assertTrue(self.ok(ada, "fs", "cat", "/users/ada/long") == content)


if __name__ == "__main__":
    harness.main()
