"""File and table commands cannot harm buckets, and the commands that administer a bucket's storage."""
import os
import pathlib
import re

from console_kit import Console
from s3_kit import KEY, S3, SECRET, S3Test, blobs_of, start_with_s3, xml

# isort: split
import harness

CONTENT = os.urandom(20_000)


class Isolation(S3Test):
    def start(self, size=1):
        self.nodes = start_with_s3(self.cluster(size=size))
        self.s3 = S3(self.nodes.nodes[0].s3_port)
        self.s3.put("records", x_amz_bucket_object_lock_enabled="true")
        self.version = self.s3.put("records/ledger", CONTENT,
                                   x_amz_object_lock_legal_hold="ON").headers["x-amz-version-id"]
        self.blob, = blobs_of(self.nodes, "records")
        self.directory = os.path.dirname(self.blob)
        self.table = "s3." + os.path.basename(self.directory)

    def succeeds(self, *words):
        done = self.nodes.sandstore(*words)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr.decode()}")
        return done.stdout.decode()

    def refused(self, why, *words):
        done = self.nodes.sandstore(*words)
        self.assertEqual(done.returncode, 1, words)
        self.assertIn(why, done.stderr.decode(), words)

    def rest(self, method, route, body=None, **query):
        return Console(self.nodes.nodes[0], None).with_session(KEY, SECRET).send(f"{method} {route}", body, **query)

    def assert_intact(self):
        self.assertEqual(self.nodes.cat(self.blob), CONTENT)
        self.assertEqual(self.s3.get("records/ledger").body, CONTENT)

    def test_file_commands_and_routes_neither_list_nor_change_objects(self):
        self.start()
        site = pathlib.Path(self.nodes.folder, "site")
        site.mkdir()
        (site / "index.html").write_bytes(b"hello")
        self.succeeds("fs", "sync", "--delete", str(site), ":/")
        self.succeeds("fs", "snapshot", "/", "all")
        self.assertEqual(self.succeeds("fs", "find", "/").split(), ["/", "/index.html"])
        self.refused("No such file", "fs", "stat", "/.snapshots/all/.objects")
        self.succeeds("fs", "ln", "-s", self.directory, "/link")
        for words in (("rm", "-rf", "/.objects"), ("rm", "--trash=1h", self.blob), ("mv", self.directory, "/moved"),
                      ("rm", f"/link/{os.path.basename(self.blob)}"), ("put", str(site / "index.html"), self.blob),
                      ("ln", self.blob, "/alias"), ("truncate", "-s", "0", self.blob), ("chown", "7", "/.objects")):
            self.refused("only S3 may change it", "fs", *words)

        self.assertNotIn(b".objects", self.rest("GET", "/api/files/list", path="/")[1])
        for status, _ in (self.rest("DELETE", "/api/files", path="/.objects", recursive=1),
                          self.rest("PUT", "/api/files/content", b"other", path=self.blob),
                          self.rest("POST", "/api/files/rename", path="/index.html", to=self.blob, replace=1),
                          self.rest("DELETE", f"/api/tables/{self.table}"),
                          self.rest("DELETE", "/api/tables/etcd.keyspace")):
            self.assertEqual(status, 403)
        self.assert_intact()

    def test_redundancy_is_set_by_the_name_of_the_bucket_and_not_lowered_through_the_root(self):
        self.start()
        self.succeeds("fs", "setcopies", "4", "/")
        self.succeeds("fs", "setcopies", "1", "/")
        self.assertIn("factor: 4 (inherited from /.objects)", self.succeeds("s3", "redundancy", "s3://records"))
        said = self.succeeds("s3", "redundancy", "s3://records", "--copies=2", "--coding=4+2")
        self.assertRegex(said, r"1 chunk will have 2 copies\nReplication factor: 2\nErasure coding: 4\+2\n$")
        self.assertRegex(self.succeeds("fs", "stat", self.directory), r"(?s)Copies: 2\b.*4\+2")
        self.refused("NoSuchBucket", "s3", "redundancy", "s3://missing", "--copies=2")
        self.assertEqual(self.nodes.sandstore("s3", "redundancy", "s3://records", "--copies=9").returncode, 2)
        self.succeeds("s3", "redundancy", "s3://records", "--copies=5", "--coding=inherit")
        self.succeeds("fs", "setcoding", "8+3", "/")  # That is enough for /.objects, but not for this bucket.
        self.assertIn("coding: off (inherited from /.objects)", self.succeeds("s3", "redundancy", "s3://records"))
        self.assert_intact()

    def test_a_bucket_without_settings_is_reattached_with_its_versions_and_locks(self):
        self.start()
        self.s3.put("plain")
        self.s3.put("plain/public", CONTENT, x_amz_acl="public-read")
        self.refused("the bucket exists", "s3", "reattach", "s3://records")
        self.succeeds("kv", "drop", "--force", "s3.buckets")
        self.refused("--force", "kv", "drop", self.table)
        self.assertIn(b"sandstore s3 reattach s3://records", self.nodes.sandstore("fsck", "--settle=0s").stdout)
        self.refused("no table s3.missing.ID", "s3", "reattach", "s3://missing")
        self.succeeds("kv", "lease", "--force", f"--table=s3.plain.{'0' * 16}")
        self.refused("choose one with --id", "s3", "reattach", "s3://plain")
        self.succeeds("kv", "drop", f"s3.plain.{'0' * 16}")
        for bucket in "records", "plain":
            self.succeeds("s3", "reattach", f"s3://{bucket}")
        self.assert_intact()
        self.expect("403 AccessDenied", self.s3.ask("DELETE", "records/ledger", {"versionId": self.version}))
        self.expect("409 InvalidBucketState", self.s3.ask(
            "PUT", "records", "versioning", xml(VersioningConfiguration={"Status": "Suspended"})))
        self.assertIsNone(self.s3.get("plain", "versioning").one("Status"))
        self.expect("403 AccessDenied", S3(self.s3.port, key=None).ask("GET", "plain/public"))
        self.s3.put("plain/new", CONTENT)
        self.succeeds("fsck", "--settle=0s")

    def test_the_table_of_a_bucket_whose_nodes_are_down_is_not_dropped(self):
        self.start(size=5)
        self.nodes.await_balanced()
        holders = re.search(rf"{self.table} +group \d+ +(\S+)", self.succeeds("kv", "tables"))[1].split(",")
        for name in holders[:2]:
            self.nodes.node(name).terminate()
        self.nodes.await_leader()
        self.refused("--force", "kv", "drop", "--timeout=2s", self.table)
        self.assertIn(self.table, self.succeeds("kv", "tables"))


if __name__ == "__main__":
    harness.main()
