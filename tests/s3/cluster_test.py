"""S3 with identities and TLS, and on clusters that lose nodes, split their ranges and are backed up."""
import concurrent.futures
import contextlib
import itertools
import json
import os
import re
import ssl

from s3_kit import MIB, S3, S3Test, b64, blobs_of, start_with_s3, wait_until, xml

import harness
from access_kit import AccessTest, RawClient, settings_in
from demo_kit import consecutive_ports, gateway_port_flags
from frames import field


def side_by_side(work, arguments):
    with concurrent.futures.ThreadPoolExecutor(len(arguments)) as pool:
        return list(pool.map(work, arguments))


def seal(node, group):
    """As a deletion of the bucket does that gets no further. The numbers are those of messages/*.proto."""
    with contextlib.closing(RawClient(node.port)) as raw:
        raw.log_in({})
        to_group = field(2, 20) + field(5, 5) + field(6, group) + field(7, 1) + field(11, 2)  # STORAGE_ACCESS_FORCED.
        session = raw.exchange(to_group + field(72, field(10, b"")))[2]
        raw.exchange(to_group + field(72, field(1, session) + field(2, 1) + field(90, field(2, 1) + field(20, 1))))
        assert raw.code == 0


class Clusters(S3Test):
    def start(self, **flags):
        cluster = start_with_s3(self.cluster(**flags))
        return cluster, [S3(node.s3_port) for node in cluster.nodes]

    def test_any_node_may_be_lost_and_all_may_be_killed(self):
        cluster, _ = self.start()
        stored = {}
        for lost, asked in zip(cluster.nodes, cluster.nodes[1:] + cluster.nodes[:1]):
            lost.kill()
            s3 = S3(asked.s3_port)
            s3.put(lost.node_id)
            for size in (100, 5 * MIB):
                stored[f"{lost.node_id}/{size}"] = data = os.urandom(size)
                s3.put(f"{lost.node_id}/{size}", data)
            self.assertTrue(all(s3.get(path).body == data for path, data in stored.items()))
            wait_until("it is back", lost.start().ready)
        for node in cluster.nodes:
            node.kill()
        wait_until("one is back", cluster.start().nodes[0].ready)
        s3 = S3(cluster.nodes[0].s3_port)
        self.assertTrue(all(s3.get(path).body == data for path, data in stored.items()))
        with s3.connect() as raw:  # In the middle of a request, too.
            raw.sendall(s3.raw_head("PUT", "node-1/cut", content_length=9 * MIB) + b"a" * (5 * MIB))
            wait_until("some of it is stored", lambda: len(blobs_of(cluster, "node-1")) == 2)
            self.assertEqual(cluster.nodes[0].terminate()[0], 0, cluster.nodes[0].log())
            self.assertNotIn("requests still in progress", cluster.nodes[0].log())  # The stalled one was ended.

    def test_under_chaos_nothing_is_lost_or_stale(self):
        done = harness.run([f"{harness.SOURCE_DIR}/scripts/chaos", "--load=s3", "--seed=1462", "--duration=15s",
                            "--faults=kill,partition,pause", f"--report={self.cluster().folder}"], timeout=300,
                           env=harness.clean_environment(SANDSTORE_BINARY_DIR=harness.BINARY_DIR))
        self.assertEqual(done.returncode, 0, (done.stdout + done.stderr).decode())
        self.assertRegex(done.stdout.decode(), r"Lost writes: 0 +\(of \d\d+ acknowledged")

    def test_a_counter_of_conditional_writes_loses_no_increment(self):
        def count(s3):
            won = 0
            while won < 15:
                found = s3.get("counted/n")
                put = s3.ask("PUT", "counted/n", None, str(int(found.body) + 1), if_match=found.headers["etag"])
                self.assertIn(put.status, (200, 412))
                won += put.status == 200
        _, clients = self.start()
        clients[0].put("counted")
        clients[0].put("counted/n", "0")
        side_by_side(count, clients)
        self.assertEqual(clients[0].get("counted/n").body, b"45")

    def test_fsck_compares_objects_and_content_in_both_directions(self):
        cluster, (s3,) = self.start(size=1)
        s3.put("checked")
        s3.versioning("checked")
        for _ in range(2):
            s3.put("checked/key", os.urandom(10_000))
        s3.begin_upload("checked/unfinished", [os.urandom(10_000)])
        self.assertEqual(cluster.sandstore("fsck", "--settle=0s").returncode, 0)
        blobs = blobs_of(cluster, "checked")
        cluster.fs("rm", "--destroy-objects", *blobs)
        s3.put("checked/forgotten", os.urandom(10_000))
        table = "s3." + blobs[0].split("/")[2]
        self.assertEqual(cluster.sandstore("kv", "del", "--force", f"--table={table}", "forgotten").returncode, 0)
        done = cluster.sandstore("fsck", "--settle=0s", "--json")
        self.assertEqual(done.returncode, 1)
        found = json.loads(done.stdout)["s3"]["findings"]
        self.assertEqual(sorted(one["key"] for one in found if one["fault"] == "without_content"),
                         ["key", "key", "unfinished"])
        unreferenced, = blobs_of(cluster, "checked")
        self.assertEqual([one["path"] for one in found if one["fault"] == "unreferenced_content"], [unreferenced])
        self.assertIn(b"upload them again", cluster.sandstore("fsck", "--settle=0s").stdout)

    def test_listings_and_versions_are_whole_across_splits(self):
        cluster, (s3, other, _) = self.start(**{"range-rows": 40})
        s3.put("split")
        s3.versioning("split")
        keys = sorted("".join(letters) for letters in itertools.product("a/0", repeat=4))
        for key in keys * 2:
            s3.put(f"split/{key}", key)
        wait_until("it has four ranges", lambda: cluster.sandstore("cluster", "groups").stdout.count(b"s3.split.") >= 4)
        for prefix, delimiter in itertools.product(("", "a", "0/"), ("/", "a0", "x")):
            wanted = {prefix + "".join(key[len(prefix):].partition(delimiter)[:2])
                      for key in keys if key.startswith(prefix)}
            self.assertEqual(other.keys("split", prefix=prefix, delimiter=delimiter, max_keys=7), sorted(wanted))
        for verb in ("get", "delete"):
            self.expect("409 KeysInSeveralRanges", s3.batch("split", {verb: keys[0]}, {verb: keys[-1]}))
        found = other.get("split", "versions")
        self.assertEqual(found.all("Version/Key"), sorted(keys * 2))
        s3.delete_many("split", [{"Key": key, "VersionId": version}
                                 for key, version in zip(found.all("Version/Key"), found.all("Version/VersionId"))])
        self.expect("204", other.ask("DELETE", "split"))

    def test_a_backup_holds_versions_and_content_of_a_bucket_in_use(self):
        (first, (s3,)), (second, (restored,)) = self.start(size=1), self.start(size=1)
        s3.put("saved")
        s3.versioning("saved")
        data = os.urandom(MIB)
        version = s3.put("saved/key", data).headers["x-amz-version-id"]
        s3.put("saved/key", b"newer")
        seal(first.nodes[0], 2)
        s3.put("saved/busy", data)
        backup = self.begin_sandstore(first, "backup", "create", f"{first.folder}/backup")
        while backup.poll() is None:
            s3.put("saved/busy", data[:5000])
        self.assertEqual(backup.returncode, 0, backup.stderr.read())
        done = second.sandstore("backup", "restore", f"{first.folder}/backup")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(restored.get("saved/busy").body[:5000], data[:5000])
        self.assertEqual(restored.get("saved/key").body, b"newer")
        restored.put("saved/key", b"newest")
        self.assertTrue(restored.get("saved/key", {"versionId": version}).body == data)


class Identities(S3Test, AccessTest):
    def setUp(self):
        self.prepare()
        for node in self.nodes.nodes:
            node.flags.update({"cluster-key-file": self.key_file, "audit-file": f"{node.data_dir}.audit"})
        self.s3 = S3(start_with_s3(self.nodes).nodes[0].s3_port)
        self.s3.put("homes")
        self.s3.put("homes/bob/a", b"of bob")
        with open(f"{self.nodes.folder}/policy", "w") as file:
            json.dump({"Version": "2012-10-17", "Statement": [
                {"Effect": "Allow", "Action": ["s3:GetObject", "s3:PutObject", "s3:DeleteObject"],
                 "Resource": "arn:aws:s3:::homes/${aws:username}/*"},
                {"Effect": "Allow", "Action": "kv:*", "Resource": "*"}]}, file)
        self.ok(self.root, "policy", "add", "home", file.name)
        self.who = self.user("ada", "--policies=home")
        self.ada = S3(self.nodes.nodes[1].s3_port, self.who["SANDSTORE_ACCESS_KEY"], self.who["SANDSTORE_SECRET_KEY"])

    def test_a_backup_of_buckets_needs_no_permission_to_read_files(self):
        with open(f"{self.nodes.folder}/policy", "w") as file:
            json.dump({"Version": "2012-10-17", "Statement": [
                {"Effect": "Allow", "Action": ["cluster:Backup", "cluster:Get*"], "Resource": "*"}]}, file)
        self.ok(self.root, "policy", "add", "backups", file.name)
        operator, directory = self.user("otto", "--policies=backups"), f"{self.nodes.folder}/backup"
        self.s3.put("homes/lost", os.urandom(20_000))
        blob = self.ok(self.root, "fs", "find", "/.objects", "--type=f").decode().strip()
        self.ok(self.root, "fs", "rm", "--destroy-objects", blob)
        self.s3.put("homes/kept", content := os.urandom(20_000))
        omitted = json.loads(self.ok(operator, "backup", "create", "--json", directory))["omitted"]
        self.assertEqual([line["reason"] for line in omitted], ["the content of object homes/lost is missing"])
        self.ok(self.root, "backup", "restore", directory, "--bucket=homes", "--as=copy")
        self.assertEqual(self.s3.get("copy/kept").body, content)

    def test_no_operation_is_done_without_its_right(self):
        bodies = {"tagging": xml(Tagging={"TagSet": ""}), "retention": "<Retention/>",
                  "legal-hold": xml(LegalHold={"Status": "ON"}), "batch": '[{"get": "bob/a"}]'}
        with open(f"{harness.SOURCE_DIR}/services/s3/operations.cc") as file:
            rows = re.findall(r'\{"(\w+)", "([A-Z]+)", k(\w+), "([\w-]*)",\s+"s3:', file.read())
        self.assertGreater(len(rows), 55)
        for client, (name, method, target, part) in itertools.product((self.ada, S3(self.ada.port, key=None)), rows):
            if name not in ("PostObject", "DeleteObjects"):
                path = {"Service": "", "Bucket": "homes", "Object": "homes/bob/a"}[target]
                answer = client.ask(method.replace("COPY", "PUT"), path, part or None, bodies.get(part, ""),
                                    x_amz_acl="private", x_amz_copy_source="homes/bob/a" if method == "COPY" else None)
                self.assertEqual(answer.status, 403, name)
        self.ada.put("homes/ada/a", b"of ada")
        for more in (dict(x_amz_copy_source="homes/bob/a"), dict(x_amz_acl="public-read"), dict(x_amz_tagging="a")):
            self.expect("403 AccessDenied", self.ada.ask("PUT", "homes/ada/a", **more))
        for method in ("GET", "DELETE"):
            self.expect("403 AccessDenied", self.ada.ask(method, "homes/ada/a", {"versionId": "null"}))
        for other in ({"delete": "bob/a"}, {"put": "bob/a", "data": ""}):
            self.expect("403 AccessDenied", self.ada.batch("homes", {"delete": "ada/a"}, other))
        both = self.ada.delete_many("homes", [{"Key": "ada/a"}, {"Key": "bob/a"}])
        self.assertEqual((both.all("Deleted/Key"), both.all("Error/Key")), (["ada/a"], ["bob/a"]))
        self.expect("403 AccessDenied", self.ada.ask("GET", "homes/ada/a"))  # She may not list.
        self.refused("cluster:Internal", self.who, "kv", "list", "--table=s3.buckets")
        self.await_audit(user="ada", operation="PutObject", subject="homes/ada/a", result="OK")
        self.await_audit(user="ada", operation="DeleteObjects", subject="homes/bob/a", result="EACCES")

    def test_a_deny_a_limit_and_a_removed_key_hold_at_the_next_request(self):
        self.ada.put("homes/ada/a")
        self.s3.ok("PUT", "homes", "policy", json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Deny", "Principal": "*", "Action": "s3:*",
             "Condition": {"Bool": {"aws:SecureTransport": False}},
             "Resource": ["arn:aws:s3:::homes", "arn:aws:s3:::homes/*"]}]}))
        for client in (self.ada, self.s3):
            self.expect("403 AccessDenied", client.ask("GET", "homes/ada/a"))
        self.s3.ok("DELETE", "homes", "policy")
        self.ok(self.root, "limit", "add", "api:s3", "--requests=1")
        wait_until("she is slowed down", lambda: self.ada.ask("GET", "homes/ada/a").outcome() == "503 SlowDown")
        self.ok(self.root, "key", "remove", self.ada.key)
        self.expect("403 InvalidAccessKeyId", self.ada.ask("GET", "homes/ada/a"))


class Demo(S3Test):
    def test_tells_endpoint_and_key_and_with_secure_has_tls_and_sse_s3(self):
        for flags in ([], ["--secure"]):
            folder = self.cluster().folder
            ports = [f"--{name}={consecutive_ports()}" for name in ("port", "http-port")] + gateway_port_flags()
            demo = harness.Process("demo", [harness.SANDSTORE, "demo", f"--env-file={folder}/env",
                                            f"--dir={folder}/data", *ports, *flags], f"{folder}/log").start()
            self.addCleanup(demo.kill)
            wait_until("the block is printed", lambda: "Ctrl-C" in demo.log())
            with open(f"{folder}/env") as file:
                told = settings_in(file.read())
            key = int(told["AWS_ENDPOINT_URL"].split(":")[2]), told["AWS_ACCESS_KEY_ID"], told["AWS_SECRET_ACCESS_KEY"]
            s3 = S3(*key, tls=flags and ssl.create_default_context(cafile=told["AWS_CA_BUNDLE"]))
            wait_until("the feature level allows buckets", lambda: s3.ask("PUT", "photos").status == 200)
            data = b64(os.urandom(7 * MIB)).encode()
            s3.put("photos/a", data, x_amz_server_side_encryption="AES256" if flags else None)
            self.assertTrue(s3.get("photos/a").body == data)
            self.expect("400 InvalidRequest" if flags else "200", S3(*key).ask("GET", "photos"))
            copy = [harness.SANDSTORE, "s3", "cp", "s3://photos/a", "-"]
            self.assertTrue(harness.run(copy, env=told).stdout == data)
            self.assertEqual(b"--ca-bundle" in harness.run(copy, env={**told, "AWS_CA_BUNDLE": ""}).stderr, bool(flags))
            self.assertEqual(demo.terminate()[0], 0)
            self.assertEqual(harness.run(["grep", "-rlF", data[:30], f"{folder}/data"]).returncode, len(flags))


if __name__ == "__main__":
    harness.main()
