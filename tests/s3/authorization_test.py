"""Access rules at their edges: permissions that end during a request, reused user names, and condition values."""
import hashlib
import http.client
import itertools
import json
import re
import subprocess

from s3_kit import MIB, S3, Answer, S3Test, b64, start_with_s3, xml

# isort: split
import harness
from access_kit import AccessTest, settings_in


def statement(effect, action, resource, **more):
    return {"Effect": effect, "Action": action, "Resource": resource, **more}


def document(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def response_on(raw):
    response = http.client.HTTPResponse(raw)
    response.begin()
    return response


class WithUsers(S3Test, AccessTest):
    """All tests share one node. Each has a bucket of its own."""
    numbers = itertools.count(100)

    @classmethod
    def setUpClass(cls):
        cls.nodes = harness.Cluster(size=1)
        cls.addClassCleanup(cls.nodes.close)
        key_file = f"{cls.nodes.folder}/cluster.key"
        cls.root = settings_in(harness.run([harness.SANDSTORE, "key", "cluster", key_file]).stdout.decode())
        cls.node = cls.nodes.nodes[0]
        cls.node.flags["cluster-key-file"] = key_file
        start_with_s3(cls.nodes)

    def setUp(self):
        self.s3 = S3(self.node.s3_port)
        self.bucket = f"bucket-{next(self.numbers)}"
        self.arn = f"arn:aws:s3:::{self.bucket}"
        self.s3.put(self.bucket, x_amz_bucket_object_lock_enabled="true")

    def access(self, method, path, body=None):
        status, text, _ = self.web(self.node, method, f"/access/{path}", self.root, body)
        self.assertLess(status, 300, text)
        return json.loads(text)

    def new_user(self, name, *statements, **fields):
        """The user's environment, and an S3 client."""
        if statements:
            self.access("PUT", f"policies/{name}", {"document": json.loads(document(*statements))})
            fields["policies"] = [name]
        self.access("PUT", f"users/{name}", fields)
        key = self.access("POST", "keys", {"user": name})
        return ({"SANDSTORE_ACCESS_KEY": key["name"], "SANDSTORE_SECRET_KEY": key["secret"]},
                S3(self.node.s3_port, key["name"], key["secret"]))


class Authorization(WithUsers):
    def set_policy(self, *statements):
        self.s3.ok("PUT", self.bucket, "policy", document(*statements))

    def begin(self, client, method, path, query, body, **headers):
        """Sends a request's head and waits until it is admitted. Returns a function that sends the body."""
        body = body.encode() if isinstance(body, str) else body
        raw = self.enterContext(client.connect())
        raw.sendall(client.raw_head(method, path, query, content_length=len(body), expect="100-continue", **headers))
        self.assertIn(b" 100 ", raw.recv(4096))

        def finish():
            raw.sendall(body)
            return Answer(response_on(raw))
        return finish

    def begin_everything(self, client):
        key = f"{self.bucket}/key"
        upload, parts = client.begin_upload(f"{self.bucket}/upload", [b"part"])
        listed = xml(Delete={"Object": {"Key": "key"}}).encode()
        md5 = b64(hashlib.md5(listed).digest())
        return [self.begin(client, "PUT", key, None, b"late"),
                self.begin(client, "PUT", key, "tagging", xml(Tagging={"TagSet": ""})),
                self.begin(client, "PUT", f"{self.bucket}/upload", {"uploadId": upload, "partNumber": 2}, b"late"),
                self.begin(client, "POST", f"{self.bucket}/upload", {"uploadId": upload},
                           xml(CompleteMultipartUpload={"Part": parts})),
                self.begin(client, "POST", self.bucket, "batch", '[{"get": "key"}]'),
                self.begin(client, "POST", self.bucket, "batch", '[{"delete": "key"}]'),
                self.begin(client, "POST", self.bucket, "delete", listed, content_md5=md5),
                self.begin(client, "PUT", self.bucket, "tagging", xml(Tagging={"TagSet": ""}))]

    def test_a_request_cannot_finish_after_its_key_or_permission_is_gone(self):
        self.s3.put(f"{self.bucket}/key", b"kept")
        self.s3.put(f"{self.bucket}/large", bytes(32 * MIB))
        _, leaver = self.new_user("leaver", statement("Allow", "s3:*", [self.arn, f"{self.arn}/*"]))
        for end in (lambda: self.set_policy(statement("Deny", "s3:*", [self.arn, f"{self.arn}/*"],
                                                      Principal={"AWS": "arn:aws:iam:::user/leaver"})),
                    lambda: self.access("DELETE", f"keys/{leaver.key}")):
            waiting = self.begin_everything(leaver)
            raw = self.enterContext(leaver.connect())
            raw.sendall(f"GET {leaver.presign('GET', f'{self.bucket}/large')} HTTP/1.1\r\n"
                        f"Host: 127.0.0.1:{leaver.port}\r\n\r\n".encode())
            download = response_on(raw)
            self.assertEqual(download.status, 200)
            end()
            for number, finish in enumerate(waiting):
                answer = finish()
                self.assertRegex(answer.body, b"<Code>(AccessDenied|InvalidAccessKeyId)<", number)
            self.assertRaises((http.client.IncompleteRead, ConnectionError), download.read)
            self.assertEqual(self.s3.keys(self.bucket), ["key", "large"])
            self.assertEqual(self.s3.get(f"{self.bucket}/key").body, b"kept")
            self.s3.ok("DELETE", self.bucket, "policy")

    def test_a_watch_shows_nothing_after_its_permission_is_gone(self):
        who, _ = self.new_user("watcher", statement("Allow", "kv:Read", "arn:aws:kv:::watched"))

        def change(path, body=None):
            """In the node's own session. A command would open a new one, which makes the watch send a new request."""
            status, text, _ = self.web(self.node, "PUT", f"/api/tables/watched{path}", self.root, body)
            self.assertLess(status, 300, text)

        change("")
        change("/row?key=first", 1)
        with subprocess.Popen([harness.SANDSTORE, "kv", "watch", "--table=watched", "--since=1"],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, env=self.environment(who),
                              bufsize=0) as watch:
            self.addCleanup(watch.kill)
            self.assertIn(b"PUT first", watch.stdout.readline())
            self.access("PATCH", "users/watcher", {"policies": None})
            change("/row?key=second", 2)
            output = watch.communicate(timeout=harness.PATIENCE_S)[0]
        self.assertNotIn(b"second", output)
        self.assertIn(b"denied", output)

    def test_a_long_body_is_refused_before_it_is_read(self):
        _, newcomer = self.new_user("newcomer")
        for path, query, length in ((self.bucket, "batch", MIB), (self.bucket, "delete", MIB),
                                    (f"{self.bucket}/key", "tagging", 100), (self.bucket, "acl", 100)):
            with newcomer.connect() as raw:
                raw.sendall(newcomer.raw_head("POST" if length == MIB else "PUT", path, query, content_length=length,
                                              content_md5=b64(bytes(16)), expect="100-continue"))
                self.assertIn(b" 403 ", raw.recv(4096), query)
        self.s3.put(f"{self.bucket}/public", b"text", x_amz_acl="public-read")
        self.expect("200", newcomer.batch(self.bucket, {"get": "public"}))
        self.expect("200", self.s3.batch(self.bucket, *({"put": f'"{i},:[', "data": "", "content-type": "a/b",
                                                         "if-none-match": "*"} for i in range(100))))

    def test_a_new_user_inherits_nothing_from_an_earlier_one(self):
        self.s3.put(f"{self.bucket}/key")
        grant = statement("Allow", "s3:GetObject", f"{self.arn}/*", Principal={"AWS": "arn:aws:iam:::user/sam"})
        self.set_policy(grant)  # Before the user exists.
        _, sam = self.new_user("sam", statement("Allow", "s3:CreateBucket", "*"))
        sam.get(f"{self.bucket}/key")
        sam.put("bucket-of-sam")
        self.access("DELETE", "users/sam")
        self.set_policy(grant)  # An edit that leaves the old statement in.
        _, sam = self.new_user("sam", policies=["sam"])
        self.expect("403 AccessDenied", sam.ask("GET", f"{self.bucket}/key"))
        self.expect("409 BucketAlreadyExists", sam.ask("PUT", "bucket-of-sam"))
        self.set_policy(grant)
        sam.get(f"{self.bucket}/key")

    def test_a_field_that_the_operation_ignores_satisfies_no_condition(self):
        stranger, key = S3(self.node.s3_port, key=None), f"{self.bucket}/key"
        old = self.s3.put(key, b"withdrawn").headers["x-amz-version-id"]
        self.s3.put(key, b"current")

        def when(action, operator, name, value, effect="Allow", prefix=""):
            condition = {operator: {name: value}}
            return statement(effect, action, f"{self.arn}/{prefix}*", Principal="*", Condition=condition)
        self.set_policy(when("s3:PutObject", "StringLike", "s3:x-amz-copy-source", f"{self.bucket}/*", prefix="copy"),
                        when("s3:PutObject", "Null", "s3:x-amz-server-side-encryption", "false", prefix="encrypted"),
                        when("s3:DeleteObject", "StringEquals", "s3:x-amz-acl", "private"),
                        when("s3:DeleteObject", "StringEquals", "s3:RequestObjectTag/a", "b"),
                        when("s3:GetObjectVersion", "StringEquals", "s3:VersionId", old, "Deny"),
                        statement("Allow", ["s3:GetObject", "s3:GetObjectVersion"], f"{self.arn}/*", Principal="*"))
        copy = f"{self.bucket}/copy"
        stranger.put(copy, x_amz_copy_source=key)
        form = "".join(f'--cut\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in
                       (("key", "copy"), ("x-amz-copy-source", key), ("file", "own bytes"))) + "--cut--\r\n"
        upload = self.s3.begin_upload(copy)[0]
        for number, answer in enumerate((
                stranger.ask("POST", self.bucket, None, form, content_type="multipart/form-data; boundary=cut"),
                stranger.ask("POST", copy, "uploads", x_amz_copy_source=key),
                stranger.ask("PUT", copy, x_amz_copy_source=f"{key}?versionId={old}"),
                stranger.ask("PUT", copy, {"uploadId": upload, "partNumber": 1},
                             x_amz_copy_source=f"{key}?versionId={old}"),
                stranger.ask("PUT", f"{self.bucket}/encrypted", x_amz_server_side_encryption=""),
                stranger.ask("DELETE", key, x_amz_acl="private"),
                stranger.ask("DELETE", key, x_amz_tagging="a=b"))):
            self.assertGreaterEqual(answer.status, 400, number)
        self.assertEqual((self.s3.get(copy).body, self.s3.get(key).body), (b"current", b"current"))

    def test_a_policy_may_name_every_action_of_the_service_but_no_unknown_one(self):
        with open(f"{harness.SOURCE_DIR}/services/s3/operations.cc") as file:
            actions = sorted(set(re.findall(r'"(s3:\w+)"', file.read())))
        self.set_policy(statement("Allow", actions, self.arn, Principal={"AWS": "arn:aws:iam:::user/nobody"}))
        for action, resource, more in (("s3:GetObjects", f"{self.arn}/*", {}), ("s3:GetObject", self.arn, {}),
                                       ("s3:*", self.arn, {"Condition": {"Bool": {"aws:Secure": "false"}}})):
            wrong = document(statement("Deny", action, resource, Principal="*", **more))
            self.expect("400 MalformedPolicy", self.s3.ask("PUT", self.bucket, "policy", wrong))
            self.refused("can never match", {}, "policy", "check", "-", input=wrong.encode())

    def test_only_a_deliberate_administrator_gets_at_the_storage_of_a_bucket(self):
        self.s3.put(f"{self.bucket}/key", bytes(20_000), x_amz_object_lock_legal_hold="ON")
        table = re.search(rf"s3\.{self.bucket}\.\w+", self.ok(self.root, "kv", "tables").decode())[0]
        who, _ = self.new_user("wildcard", statement("Allow", "*", "*"), uid=0, exports=["/:rw"])
        self.refused("cluster:Internal", who, "kv", "list", f"--table={table}")
        self.refused("cluster:Internal", who, "kv", "drop", "--force", table)
        self.refused("outside your exports", who, "fs", "ls", "/.objects")
        self.refused("administrators", who, "fs", "rm", "-r", "--destroy-objects", "/.objects")
        self.refused("only S3 may change it", self.root, "fs", "rm", "-r", "/.objects")
        who, _ = self.new_user("restricted", statement("Deny", "s3:*", f"{self.arn}/*"), role="admin")
        self.ok(who, "kv", "list", "--table=s3.buckets")
        self.refused("s3:GetObject", who, "kv", "list", f"--table={table}")

        for name in table, "s3.buckets":
            for words in (("drop", name), ("put", f"--table={name}", "a", "b"), ("del", f"--table={name}", "key")):
                self.refused("or --force to accept the risk", self.root, "kv", *words)
        self.assertEqual(self.s3.get(f"{self.bucket}/key").body, bytes(20_000))
        orphan = f"s3.{self.bucket}.{'0' * 16}"
        self.ok(self.root, "kv", "lease", "--force", f"--table={orphan}")
        self.ok(self.root, "kv", "drop", orphan)
        self.ok(self.root, "kv", "drop", "--force", table)


if __name__ == "__main__":
    harness.main()
