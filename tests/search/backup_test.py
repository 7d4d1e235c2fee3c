"""Backup and restore of indices, templates and cluster settings, and who may run them."""
import json
import os
import pathlib

from search_kit import Search, basic, ndjson, serve_search  # isort: skip
from access_kit import AccessTest
from frames import field
from harness import ClusterTest, main, wait_until

SHARDS_ACTOR, SHARD_CALL = 17, 400
GET, WRITE, MAINTAIN, LIST_FILES = 2, 3, 4, 6
OK, EACCES, INVALID = 0, 13, 1005


def fill(search):
    search.ok("PUT", "/_cluster/settings", {"persistent": {"search.max_buckets": 77}})
    search.ok("PUT", "/_component_template/part", {"template": {"settings": {"number_of_shards": 5}}})
    search.ok("PUT", "/_index_template/whole", {"index_patterns": ["l*"], "composed_of": ["part"]})
    search.ok("PUT", "/_template/old", {"index_patterns": ["old*"]})
    search.ok("PUT", "/_scripts/one", {"script": {"lang": "painless", "source": "1"}})
    search.ok("PUT", "/_search/pipeline/mix", {"phase_results_processors": [{"normalization-processor": {}}]})
    search.ok("PUT", "/logs", {"settings": {"number_of_shards": 2}, "aliases": {"now": {"is_write_index": True}}})
    search.load("logs", {number: {"text": f"line {number}"} for number in range(50)})
    search.ok("PUT", "/logs/_doc/routed?routing=r&version=42&version_type=external", '{ "text" : "kept as is" }')
    search.ok("DELETE", "/logs/_doc/7")
    search.ok("POST", "/logs/_refresh")
    # Its mapping no longer accepts its own document.
    search.ok("PUT", "/strict", {"mappings": {"dynamic": False}})
    search.load("strict", {1: {"extra": 1}})
    search.ok("PUT", "/strict/_mapping", {"dynamic": "strict"})
    search.ok("PUT", "/strict/_settings", {"blocks.read_only": True})
    search.load("shut", {1: {"a": 1}})
    search.ok("POST", "/shut/_close")


def documents(search, index):
    hits = search.ok("POST", f"/{index}/_search?size=100&version=true")["hits"]["hits"]
    return {hit["_id"]: (hit.get("_routing"), hit["_version"], hit["_source"]) for hit in hits}


def definitions(search):
    found = search.ok("GET", "/logs,strict,shut")
    for index in found.values():
        del index["settings"]["index"]["uuid"]
    return [found, *(search.ok("GET", f"/{path}") for path in (
        "_cluster/settings", "_component_template", "_index_template", "_template", "_scripts/one",
        "_search/pipeline"))]


class Backups(ClusterTest):
    def serving(self, cluster):
        serve_search(cluster).start().await_leader()
        search = Search(cluster.nodes[0].search_port)
        self.addCleanup(search.close)
        return search.await_ready()

    def command(self, cluster, *words, status=0, says="", **options):
        done = cluster.sandstore("backup", *words, **options)
        self.assertEqual(done.returncode, status, done.stderr.decode())
        self.assertIn(says, done.stderr.decode())
        return done.stdout

    def test_damage_costs_one_batch_of_documents_and_no_definition(self):
        cluster = self.cluster(size=1)
        search, folder = self.serving(cluster), f"{cluster.folder}/backup"
        search.ok("PUT", "/logs", {"settings": {"number_of_shards": 2},
                                   "mappings": {"properties": {"only_in_the_mapping": {"type": "long"}}}})
        search.load("logs", {number: {"text": f"line {number}"} for number in range(10)})
        self.command(cluster, "create", folder)
        [pack] = pathlib.Path(folder).glob("packs/*")
        for piece in b"only_in_the_mapping", b"line 3":
            self.assertIn(piece, pack.read_bytes())
            pack.write_bytes(pack.read_bytes().replace(piece, piece.upper()))
        self.command(cluster, "restore", folder, "--index=logs", "--as=copy", status=1, says="of documents are lost")
        self.assertIn(search.ok("GET", "/copy/_count")["count"], range(1, 10))

    def test_everything_returns_in_a_cluster_without_a_search_listener(self):
        source, target = self.cluster(size=1), self.cluster(size=1).start()
        search = self.serving(source)
        self.assertIn(b"format=1 ", self.command(source, "create", "-"))
        fill(search)
        folder, key = f"{source.folder}/backup", "--encryption-key=sixteen bytes or more"
        made = json.loads(self.command(source, "create", folder, key, "--json"))
        self.assertEqual([made[name] for name in ("indices", "documents", "tables", "omitted")], [3, 52, 0, []])
        self.assertEqual(json.loads(self.command(source, "create", folder, key, "--json"))["new_chunks"], 0)
        self.command(source, "prune", folder, key, "--keep=1")
        self.command(source, "verify", folder, key)
        AccessTest.assertNowhere(self, folder, b"kept as is", b"strict")

        target.await_ready()
        self.command(target, "restore", folder, key, says="index logs restored: 50 documents")
        self.command(target, "restore", folder, key, status=1, says="index logs already exists")
        self.assertIn(b"4 shards of 3 indices, no problems", target.sandstore("fsck").stdout)
        target.nodes[0].kill()
        restored = self.serving(target)
        self.assertEqual(definitions(restored), definitions(search))
        for index in ("now", "strict"):
            self.assertEqual(documents(restored, index), documents(search, index))
        self.assertIn(b'{ "text" : "kept as is" }', restored.request("GET", "/logs/_doc/routed?routing=r").raw)
        self.assertEqual(restored.ok("GET", "/logs/_count?q=text:line")["count"], 49)
        self.assertEqual(restored.ok("PUT", "/now/_doc/routed?routing=r", {"new": 1})["_version"], 43)
        restored.refused(400, "index_closed_exception", "GET", "/shut/_doc/1")
        restored.ok("POST", "/shut/_open")
        self.assertEqual(documents(restored, "shut"), {"1": (None, 1, {"a": 1})})

    def test_settings_that_the_cluster_keeps_are_named(self):
        cluster = self.cluster(size=1)
        search, folder = self.serving(cluster), f"{cluster.folder}/backup"
        fill(search)
        self.command(cluster, "create", folder)
        search.ok("PUT", "/_cluster/settings", {"persistent": {"search.max_buckets": 78}})
        search.ok("PUT", "/_scripts/one", {"script": {"lang": "painless", "source": "2"}})
        said = cluster.sandstore("backup", "restore", folder, "--only=indices").stderr.decode()
        self.assertCountEqual([line.split(": ")[2] for line in said.splitlines() if "not restored" in line],
                              ["script/one is not restored", "setting search.max_buckets is not restored"])

    def test_single_indices_are_restored_next_to_live_ones(self):
        cluster = self.cluster(size=1)
        search = self.serving(cluster)
        fill(search)
        large = [line for number in range(4) for line in ({"index": {}}, {"blob": f"{number}" * 1_200_000})]
        search.ok("PUT", "/pages", {"mappings": {"enabled": False}})
        self.assertFalse(search.ok("POST", "/pages/_bulk", ndjson(*large))["errors"])
        folder, stream = f"{cluster.folder}/backup", self.command(cluster, "create", "-")
        self.command(cluster, "create", folder)
        self.assertIn(b"format=3 ", stream[:1024])
        for words, status, why in ((["--index=none"], 1, "its indices are: logs, pages, shut, strict"),
                                   (["--index=logs"], 1, "--index=logs --as=NAME"),
                                   (["--index=shut", "--as=now"], 1, "index now already exists"),
                                   (["--index=logs", "--as=Upper"], 1, "must be lowercase"),
                                   (["--table=search:index:logs"], 1, "has no table"),
                                   (["--index=logs,shut", "--as=x"], 2, "exactly one"), (["--index="], 2, "needs")):
            self.command(cluster, "restore", folder, *words, status=status, says=why)

        self.command(cluster, "restore", "-", "--index=logs", "--as=copy", input=stream[:-12_000], status=1)
        self.assertEqual(search.request("HEAD", "/copy").status, 404)
        self.command(cluster, "restore", "-", "--index=logs", "--as=copy", input=stream, says="aliases are not")
        self.assertEqual(documents(search, "copy"), documents(search, "logs"))

        # A named pipe in place of a chunk stalls the restore after the shard's first page.
        last = next(path for path in pathlib.Path(folder).glob("chunks/*/*") if b"333333" in path.read_bytes())
        os.rename(last, f"{last}.away")
        self.assertIn(b"index pages: documents are lost", self.command(cluster, "verify", folder, status=1))
        search.ok("DELETE", "/pages,logs")
        search.ok("PUT", "/later", {"aliases": {"now": {"is_write_index": True}}})
        os.mkfifo(last)
        restore = self.begin_sandstore(cluster, "backup", "restore", folder, "--only=indices")
        wait_until("the index is staged", lambda: search.request("GET", "/pages/_count").status == 400)
        restore.kill()
        restore.wait()
        search.refused(400, "index_closed_exception", "GET", "/pages/_count")
        self.command(cluster, "restore", "-", "--index=pages", input=stream, status=1, says="another restore")
        os.rename(f"{last}.away", last)
        self.command(cluster, "restore", folder, "--only=indices", says="alias now is not restored")
        self.assertEqual(search.ok("GET", "/pages/_count")["count"], 4)
        self.assertEqual(documents(search, "logs"), documents(search, "copy"))
        for words in (["put", "--table=search:catalog", "key", "value"], ["drop", "search:catalog"]):
            self.assertIn(b"only through the search API", cluster.sandstore("kv", *words).stderr)


class Permissions(AccessTest):
    def test_the_backup_permission_reads_and_only_administrators_restore(self):
        self.prepare(size=1)
        node = serve_search(self.nodes).nodes[0]
        node.flags.update({"cluster-key-file": self.key_file, "audit-file": f"{node.data_dir}.audit"})
        self.nodes.start()
        self.await_ready()
        search = Search(node.search_port, Authorization=basic(self.root["SANDSTORE_ACCESS_KEY"],
                                                              self.root["SANDSTORE_SECRET_KEY"]))
        self.addCleanup(search.close)
        search.await_ready().load("logs", {1: {"a": 1}})
        self.ok(self.root, "policy", "add", "backups", "-", input=json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Action": ["cluster:Backup", "cluster:Get*"], "Resource": "*"}]}).encode())
        otto, rita = self.user("otto", "--policies=backups"), self.user("rita", "--role=reader")
        folder = f"{self.nodes.folder}/backup"
        self.assertEqual(json.loads(self.ok(otto, "backup", "create", folder, "--json"))["documents"], 1)
        self.assertEqual([json.loads(self.ok(user, "fsck", "--json"))["search"]["checked"] for user in (otto, rita)],
                         [True, False])
        self.refused("denied", otto, "backup", "restore", folder, "--index=logs", "--as=copy")
        self.ok(self.root, "backup", "restore", folder, "--index=logs", "--as=copy")
        self.await_audit(user="otto", action="cluster:Backup", operation="shard_call", result="OK")
        self.await_audit(user="root", action="cluster:Internal", operation="shard_call", result="OK")

        groups = json.loads(self.ok(self.root, "cluster", "groups", "--json"))
        group = next(group["id"] for group in groups if group["kind"] == "shard")
        export, flush, with_definition = b"\7\0\0\0", b"\4\0\0", b"\7\0\1x\0"
        for user, kind, payload, expected in (
                (otto, GET, export, OK), (rita, GET, export, EACCES), (otto, GET, with_definition, EACCES),
                (otto, MAINTAIN, flush, EACCES), (otto, WRITE, export, EACCES), (self.root, LIST_FILES, b"", INVALID)):
            client = self.raw(node)
            self.assertEqual(client.log_in(user), OK)
            client.exchange(field(5, SHARDS_ACTOR) + field(7, 1) + field(SHARD_CALL, field(1, group) + field(2, kind)),
                            payload)
            self.assertEqual(client.code, expected, (kind, payload))


if __name__ == "__main__":
    main()
