"""MinIO's dialect in a cluster, beside buckets that follow AWS. minio_differential_test.py compares it with MinIO."""
import json
import os
import pathlib
import tempfile
import zipfile

from identity_kit import policy, statement
from s3_kit import KEY, S3, SECRET, S3Test, start_with_s3, xml

# isort: split
import harness
from harness import SANDSTORE, Cluster, clean_environment, data_parent, run

DENIED = "403 AccessDenied"
PUBLIC = {"x_amz_acl": "public-read"}
FORCE = {"x_minio_force_delete": "true"}


def command(cluster, *words, status=0):
    variables = {"SANDSTORE_SERVERS": cluster.nodes[0].address, "SANDSTORE_ACCESS_KEY": KEY,
                 "SANDSTORE_SECRET_KEY": SECRET, "AWS_ENDPOINT_URL": f"http://127.0.0.1:{cluster.nodes[0].s3_port}",
                 "AWS_EC2_METADATA_DISABLED": "true"}
    done = run([SANDSTORE, *words], env={**clean_environment(), **variables}, text=True)
    assert done.returncode == status, f"{words}: {done.returncode} {done.stderr}"
    return done.stdout if status == 0 else done.stderr


def for_anyone(*statements):
    return json.dumps(policy(*({**each, "Principal": "*"} for each in statements)))


class WithoutUsers(S3Test):
    def test_the_dialect_holds_on_every_node_and_spares_existing_buckets(self):
        cluster = Cluster()
        self.addCleanup(cluster.close)
        first, second, third = (node.s3_port for node in start_with_s3(cluster).nodes)
        S3(first).put("old")
        self.assertEqual(command(cluster, "s3", "dialect"), "aws\n")
        self.expect("400 AuthorizationHeaderMalformed", S3(third, region="auto").ask("GET", "old"))
        self.assertIn("expected aws, minio", command(cluster, "s3", "dialect", "ceph", status=2))
        command(cluster, "s3", "dialect", "minio")
        S3(third, region="auto").get("old")
        S3(second).put("new")
        for bucket, dialect, key, status in (("old", "aws", "/a", 200), ("new", "minio", "a", 403)):
            self.assertEqual(command(cluster, "s3", "dialect", f"s3://{bucket}").strip(), dialect)
            S3(first).put(f"{bucket}//a", **PUBLIC)
            self.assertEqual(S3(first).keys(bucket), [key])
            self.assertEqual(S3(first, None).ask("GET", f"{bucket}//a").status, status)
            self.expect("403 AccessForbidden", S3(first).ask("PUT", f"{bucket}/b", origin="http://app.test"))

        root = S3(first)
        root.versioning("old")
        for batch in range(11):
            self.expect("200", root.batch("old", *({"put": f"k{batch}-{i}", "data": ""} for i in range(100))))
        version = root.put("old/z z", **PUBLIC).headers["x-amz-version-id"]
        root.put("old/z z")
        root.ok("PUT", "old", "acl", x_amz_acl="authenticated-read")
        root.ok("PUT", "new", "policy", for_anyone(statement("Deny", "s3:PutObject", "new/x"),
                                                   statement("Allow", "s3:GetObject", "new/pub/*")))
        command(cluster, "s3", "dialect", "aws")
        cluster.fs("mkdir", "/served")
        root.serve("served", "/served")
        root.put("served/file", **PUBLIC)
        lines = [line.split("\t") for line in command(cluster, "s3", "public").splitlines()]
        self.assertEqual(json.loads(lines[0].pop())["Resource"], ["arn:aws:s3:::new/pub/*"])
        objects = ("old//a", f"old/z z?versionId={version}", "served/file")
        self.assertEqual(lines, [["s3://new", "policy"], ["s3://old", "acl", "authenticated-read"],
                                 *([f"s3://{name}", "acl", "public-read"] for name in objects)])
        root.ok("PUT", "old", "publicAccessBlock", xml(PublicAccessBlockConfiguration={"IgnorePublicAcls": "true"}))
        self.assertEqual(command(cluster, "s3", "public", "s3://old"), "")
        root.ok("PUT", "new", "policy", for_anyone(statement("Deny", "s3:*", "new")))
        self.assertIn("could not be checked: 1", command(cluster, "s3", "public", status=1))


class WithUsers(S3Test):
    @classmethod
    def start_cluster(cls):
        cluster = Cluster(1, **{"cluster-key-file": cls.folder / "key"})
        cls.addClassCleanup(cluster.close)
        return start_with_s3(cluster)

    @classmethod
    def setUpClass(cls):
        cls.folder = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(dir=data_parent())))
        (cls.folder / "key").touch(0o600)
        (cls.folder / "key").write_text(os.urandom(32).hex())
        cls.nodes = cls.start_cluster()
        policies = {"app": policy(statement("Allow", "s3:*", "*"), statement("Deny", "s3:*", "new/*secret")),
                    "small": policy(statement("Allow", "s3:PutObject s3:GetObject", "new/small/*", "old/small/*"))}
        files = {"policies": policies, "users": {name: {"secretKey": SECRET, "status": "enabled"} for name in policies},
                 "user_mappings": {name: {"policy": name} for name in policies}, "groups": {}, "group_mappings": {},
                 "svcaccts": {"job": {"parent": "app", "secretKey": SECRET, "status": "on"}}}
        with zipfile.ZipFile(cls.folder / "iam.zip", "w") as archive:
            for name, records in files.items():
                archive.writestr(f"iam-assets/{name}.json", json.dumps(records))
        command(cls.nodes, "user", "import", cls.folder / "iam.zip")
        cls.root, cls.app, cls.job, cls.small, cls.anyone = (
            S3(cls.nodes.nodes[0].s3_port, key) for key in (KEY, "app", "job", "small", None))
        cls.app.put("old", x_amz_acl="public-read-write")
        command(cls.nodes, "s3", "dialect", "minio")
        cls.root.put("new", x_amz_acl="public-read-write")

    def test_no_way_of_writing_stores_an_ignored_acl(self):
        for writer, bucket in ((self.root, "new"), (self.app, "old"), (self.job, "old"), (self.small, "old")):
            path = f"{bucket}/small/"
            writer.put(path + "put", **PUBLIC)
            writer.put(path + "copy", x_amz_copy_source=path + "put", **PUBLIC)
            upload = writer.begin_upload(path + "parts", [b"x"], **PUBLIC)
            self.expect("200", writer.complete(path + "parts", *upload, **PUBLIC))
            self.expect("200", writer.batch(bucket, {"put": "small/batch", "data": ""}, **PUBLIC))
            self.expect("200", writer.send("PUT", writer.presign("PUT", path + "url", **PUBLIC)))
            for target in (bucket, path + "put"):
                self.expect(DENIED if writer is self.small else "501 NotImplemented",
                            writer.ask("PUT", target, "acl", **PUBLIC))
            for target in (bucket, *(path + name for name in ("put", "copy", "parts", "batch", "url"))):
                self.expect(DENIED, self.anyone.ask("GET", target))
        self.root.put("old/members", x_amz_acl="authenticated-read")
        self.expect(DENIED, self.small.ask("GET", "old/members"))
        self.expect(DENIED, self.app.ask("PUT", "", "sandstore-dialect", xml(Dialect="aws")))

    def test_policies_see_the_key_without_its_slash(self):
        self.root.put("drop")
        source = {"StringLike": {"s3:x-amz-copy-source": "new/small/*"}}
        self.root.ok("PUT", "drop", "policy", for_anyone(
            statement("Allow", "s3:PutObject", "drop/*"), statement("Deny", "s3:*", "drop/no"),
            statement("Deny", "s3:PutObject", "drop/*", Condition=source)))
        self.small.put("new//small//a", b"a", x_amz_tagging="k=v")
        self.small.put("new/small/b", x_amz_copy_source="/new//small/a")
        self.assertEqual(self.small.send("GET", self.small.presign("GET", "new//small/b")).body, b"a")
        self.expect(DENIED, self.app.ask("PUT", "drop/copy", x_amz_copy_source="new//small/a"))
        self.expect(DENIED, self.app.ask("PUT", "drop//no"))
        self.expect(DENIED, self.app.batch("drop", {"put": "/no", "data": ""}))
        self.assertEqual(self.app.delete_many("drop", {"Key": "/no"}).one("Error/Code"), "AccessDenied")
        self.app.ok("DELETE", "drop//")
        for key, outcome in (("/no", DENIED), ("/form", "204")):
            form = "".join(f'--x\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
                           for name, value in (("key", key), ("acl", "public-read"), ("file", "text"))) + "--x--\r\n"
            self.expect(outcome,
                        self.anyone.ask("POST", "drop", None, form, content_type="multipart/form-data; boundary=x"))
        self.assertEqual(self.root.keys("drop"), ["form"])
        self.expect(DENIED, self.anyone.ask("GET", "drop/form"))

    def test_a_bucket_policy_covers_versions_as_in_minio(self):
        self.root.put("site")
        self.root.versioning("site")
        versions = {key: {"versionId": self.root.put(f"site/{key}").headers["x-amz-version-id"]}
                    for key in ("public/a", "shared/a", "shared/hidden")}
        self.root.ok("PUT", "site", "policy", for_anyone(
            statement("Allow", "s3:GetObject s3:DeleteObject", "*/public/*"),
            statement("Allow", "s3:ListBucket", "site"), statement("Allow", "s3:*", "site/shared/*"),
            statement("Deny", "s3:GetObject s3:DeleteObject", "sit*/shared/hidden")))
        self.anyone.get("site", "versions")
        self.anyone.get("site/public/a", {"versionId": ""})
        self.expect("400 InvalidArgument", self.root.ask("DELETE", "site/public/a", {"versionId": ""}))
        keys = [f"--{name}-key-file={self.folder}/key" for name in ("cluster", "encryption")]
        command(self.nodes, "backup", "create", self.folder / "site-backup", *keys)
        command(self.nodes, "backup", "restore", self.folder / "site-backup", "--bucket=site", "--as=renamed", *keys)
        for bucket in ("site", "renamed"):
            for method, wanted in (("GET", [200, 200, 403]), ("DELETE", [403, 204, 403])):
                self.assertEqual([self.anyone.ask(method, f"{bucket}/{key}", version).status
                                  for key, version in versions.items()], wanted, (bucket, method))
        for bucket, resource in (("old", "ol*"), ("site", "other*"), ("site", "si")):
            self.expect("400 MalformedPolicy", self.root.ask(
                "PUT", bucket, "policy", for_anyone(statement("Deny", "s3:GetObject", resource))))

    def test_each_bucket_answers_in_its_own_dialect(self):
        newer = {"Status": "Disabled", "NoncurrentVersionExpiration": {"NewerNoncurrentVersions": 3}}
        every = {"Status": "Disabled", "Expiration": {"Days": 1, "ExpiredObjectAllVersions": "true"}}
        for bucket, wanted in (("old", [403, 403, 501, 501, 403, 400, 400, 400]),
                               ("new", [404, 200, 200, 404, 200, 200, 200, 100])):
            answers = [self.small.ask("GET", f"{bucket}/small/missing"),
                       self.small.ask("PUT", f"{bucket}/small/tagged", x_amz_tagging="k=v"),
                       self.root.ask("GET", bucket, "logging"), self.root.ask("GET", bucket, "replication"),
                       self.anyone.ask("OPTIONS", bucket, origin="http://a.test", access_control_request_method="PUT"),
                       *(self.root.ask("PUT", bucket, "lifecycle", xml(LifecycleConfiguration={"Rule": rule}))
                         for rule in (newer, every))]
            with self.root.connect() as raw, raw.makefile() as response:
                raw.sendall(self.root.raw_head("PUT", f"{bucket}/huge", content_length=6 << 30, expect="100-continue"))
                self.assertEqual([*(each.status for each in answers), int(response.readline().split()[1])], wanted)

    def test_listed_metadata_and_forced_deletes_need_each_objects_permission(self):
        for path in ("new/tree/a", "new/tree/secret", "old/tree/a"):
            self.root.put(path, x_amz_tagging="k=v", x_amz_meta_own_path=path)
        listing = self.app.get("new", {"prefix": "tree/", "metadata": "true"})
        self.assertEqual(listing.all("*/UserTags") + listing.all("*/*/X-Amz-Meta-Own-Path"), ["k=v", "new/tree/a"])
        link = self.root.presign("DELETE", "new/tree")
        self.expect(DENIED, self.root.send("DELETE", link, {"x-minio-force-delete": "true"}))
        self.expect(DENIED, self.app.ask("DELETE", "new/tree", **FORCE))
        self.root.get("new/tree/secret")
        for bucket, left in (("old", ["tree/a"]), ("new", [])):
            self.root.ok("DELETE", f"{bucket}/tree", **FORCE)
            self.assertEqual(self.root.keys(bucket, prefix="tree"), left)
        for bucket, lock, status in (("locked", "true", 405), ("unlocked", "false", 204)):
            self.root.put(bucket, x_amz_bucket_object_lock_enabled=lock)
            self.root.put(f"{bucket}/a")
            self.assertEqual(self.app.ask("DELETE", bucket, **FORCE).status, status)

    def test_restore_and_reattach_keep_the_dialects_and_an_import_marks_earlier_users(self):
        keys = [f"--{name}-key-file={self.folder}/key" for name in ("cluster", "encryption")]
        command(self.nodes, "backup", "create", "--identities", self.folder / "backup", *keys)
        other = self.start_cluster()
        command(other, "backup", "restore", self.folder / "backup", *keys)
        self.assertEqual([command(other, "s3", "dialect", *words) for words in ([], ["s3://old"], ["s3://new"])],
                         ["minio\n", "aws\n", "minio\n"])
        command(other, "kv", "drop", "--force", "s3.buckets")
        for bucket, dialect in (("old", "aws\n"), ("new", "minio\n")):
            command(other, "s3", "reattach", f"s3://{bucket}")
            self.assertEqual(command(other, "s3", "dialect", f"s3://{bucket}"), dialect)
        command(other, "user", "remove", "small")
        command(other, "user", "add", "small", "--policies=small")
        self.assertIn("user small: now ignores ACLs", command(other, "user", "import", self.folder / "iam.zip"))
        S3(other.nodes[0].s3_port, "small").put("old/small/a", **PUBLIC)


if __name__ == "__main__":
    harness.main()
