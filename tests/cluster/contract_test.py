"""The contract of all replicated data: every operator scenario runs against every kind in KINDS.

A new kind of replicated data adds a class here. One cluster holds all kinds at once, as a real one does.
"""
import base64
import contextlib
import json
import os
import re
import shutil
import sys

from etcd_kit import Gateway, serve_etcd_api
from harness import PATIENCE_S, ClusterTest, free_port, main, wait_until

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "s3"))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "search"))
from s3_kit import KEY, S3, SECRET, etag_of, start_with_s3
from search_kit import Search, serve_search

FLAGS = {"code-after": "0s", "repair-delay": "10m"}
LONG_S = 4 * PATIENCE_S


def succeed(cluster, *arguments):
    done = cluster.sandstore(*arguments, timeout=LONG_S)
    assert done.returncode == 0, f"{' '.join(arguments)}: {done.stderr.decode()}"
    return done.stdout


def start_with_gateways(cluster):
    return start_with_s3(serve_search(serve_etcd_api(cluster)))


def s3_of(cluster):
    return S3(cluster.running()[0].s3_port)


def nodes_of_table(cluster, prefix):
    """Replicas that the balancer is moving come last."""
    groups = json.loads(succeed(cluster, "cluster", "groups", "--json"))
    replicas = [replica for group in groups if group["table"].startswith(prefix) for replica in group["replicas"]]
    return [replica["node"] for replica in sorted(replicas, key=lambda replica: replica["phase"] in ("comes", "goes"))]


class RootGroup:
    """A small file lives in the root group's log."""
    content = b"inline"
    short_as = "the root group: 2 of 3 voters"

    def write(self, cluster):
        cluster.put("/small", self.content)

    def read(self, cluster):
        return cluster.cat("/small")


class Chunks:
    content = os.urandom(300_000)
    short_as = "chunks of files and objects: 2 of 3 replicas"

    def write(self, cluster):
        cluster.put("/replicated", self.content)

    def read(self, cluster):
        return cluster.cat("/replicated")


class Stripes:
    content = os.urandom(1 << 20)
    short_as = "erasure-coded stripes: 2 of 3 nodes"

    def write(self, cluster):
        cluster.fs("mkdir", "/cold")
        cluster.fs("setcoding", "2+1", "/cold")
        cluster.put("/cold/file", self.content)
        wait_until("the file is erasure coded", lambda: b"are erasure coded" in cluster.fs("df"))

    def read(self, cluster):
        return cluster.cat("/cold/file")


class Table:
    content = b"value"
    named_as = b"table jobs"
    short_as = r"\(group \d+\) and \d+ more: 2 of 3 replicas"

    def write(self, cluster):
        succeed(cluster, "kv", "put", "--table=jobs", "key", self.content.decode())

    def read(self, cluster):
        return succeed(cluster, "kv", "get", "--table=jobs", "key").strip()

    def nodes(self, cluster):
        return nodes_of_table(cluster, "jobs")


class Bucket:
    content = os.urandom(50_000)
    named_as = b"bucket photos"
    short_as = Table.short_as

    def write(self, cluster):
        s3_of(cluster).ok("PUT", "photos")
        s3_of(cluster).put("photos/key", self.content)

    def read(self, cluster):
        return s3_of(cluster).ok("GET", "photos/key").body

    def nodes(self, cluster):
        return nodes_of_table(cluster, "s3.photos.")


class DirectoryBucket:
    """The object is a file. The bucket's own table holds only the upload."""
    content = (os.urandom(50_000), ["unfinished"])
    short_as = Chunks.short_as

    def write(self, cluster):
        cluster.fs("mkdir", "-p", "/lake")
        s3 = s3_of(cluster)
        assert s3.serve("lake", "/lake").status == 200
        s3.put("lake/a/key", self.content[0])
        s3.begin_upload("lake/unfinished", [b"part"])

    def read(self, cluster):
        s3 = s3_of(cluster)
        found = s3.get("lake/a/key", if_match=etag_of(cluster.cat("/lake/a/key")))
        return found.body, s3.get("lake", "uploads").all("Upload/Key")


class EtcdKeys:
    content = b"leader"
    short_as = Table.short_as

    @staticmethod
    def client(cluster):
        return contextlib.closing(Gateway(cluster.running()[0].etcd_port))

    def write(self, cluster):
        with self.client(cluster) as etcd:
            etcd.await_healthy().put("key", self.content)

    def read(self, cluster):
        with self.client(cluster) as etcd:
            return base64.b64decode(etcd.get("key")["value"])


class Shard:
    """Two data replicas and a witness. One document is in segment files, and the other only in the log."""
    content = ("flushed", "logged")
    named_as = b"shard 0 of index"
    short_as = r"shard 0 of index \S+ \(group \d+\): 2 of 3 voters, including the witness"

    @staticmethod
    def client(cluster):
        return contextlib.closing(Search(cluster.running()[0].search_port))

    def write(self, cluster):
        with self.client(cluster) as search:
            search.await_ready().ok("PUT", "/logs/_doc/0", {"text": self.content[0]})
            search.ok("POST", "/logs/_flush")
            search.ok("PUT", "/logs/_doc/1", {"text": self.content[1]})

    def read(self, cluster):
        with self.client(cluster) as search:
            return tuple(search.ok("GET", f"/logs/_source/{number}")["text"] for number in (0, 1))

    def table(self, cluster):
        with self.client(cluster) as search:
            return "search:" + search.ok("GET", "/logs/_settings")["logs"]["settings"]["index"]["uuid"] + ":0"

    def nodes(self, cluster):
        return nodes_of_table(cluster, self.table(cluster))


KINDS = (RootGroup(), Chunks(), Stripes(), Table(), Bucket(), DirectoryBucket(), EtcdKeys(), Shard())


class Contract(ClusterTest):
    def filled(self, size, **flags):
        cluster = start_with_gateways(self.cluster(size=size, **{**FLAGS, **flags}))
        for kind in KINDS:
            kind.write(cluster)
        self.await_green(cluster.nodes[0], "/health")
        return cluster

    def assert_all_is_there(self, cluster, kinds=KINDS):
        for kind in kinds:
            with self.subTest(kind=type(kind).__name__):
                self.assertEqual(kind.read(cluster), kind.content)

    def await_green(self, node, path):
        wait_until(f"{path} of {node.node_id} is 200", lambda: node.get(path)[0] == 200, LONG_S)

    @staticmethod
    def await_health_text(node, *parts):
        """Returns the status of the first /health response that contains all parts.

        During an election, or if a node responds late, /health reports that instead."""
        seen = []

        def status():
            seen[:] = node.get("/health")
            return all(part in seen[1] for part in parts) and seen[0]
        try:
            return wait_until(f"/health of {node.node_id} contains {parts}", status)
        except AssertionError as error:
            raise AssertionError(f"{error}; the last response was {seen}") from None

    @staticmethod
    def destroy(node):
        node.kill()
        shutil.rmtree(node.data_dir)

    @staticmethod
    def joined(cluster, node_id):
        node = cluster.join(node_id)
        serve_search(cluster, [node])
        node.s3_port, node.etcd_port = free_port(), free_port()
        node.flags["etcd-api-listen"] = f"127.0.0.1:{node.etcd_port}"
        node.flags.update({"s3-listen": f"127.0.0.1:{node.s3_port}", "root-access-key": KEY, "root-secret-key": SECRET})
        return node

    def test_disks_are_replaced_in_turn_then_checked_and_backed_up(self):
        cluster = self.filled(3)
        for node in cluster.nodes:
            self.await_green(node, "/health?maintenance")
            self.destroy(node)
            node.start()
            self.await_green(node, "/readyz")
            self.await_green(node, "/health")
        self.assert_all_is_there(cluster)
        succeed(cluster, "fsck")
        backup = f"{cluster.folder}/backup"
        succeed(cluster, "backup", "create", backup)
        for node in cluster.nodes:
            node.kill()
        restored = start_with_gateways(self.cluster(**FLAGS))
        succeed(restored, "backup", "restore", backup)
        self.assert_all_is_there(restored)

    def test_dead_nodes_are_replaced_in_turn(self):
        cluster = self.filled(3)
        for number, old in enumerate(list(cluster.nodes), start=4):
            self.destroy(old)
            new = self.joined(cluster, f"node-{number}")
            if number == 5:  # On the same machine and port, under a new id.
                new.port, new.address = old.port, old.address
                cluster.nodes.remove(old)
            new.start()
            succeed(cluster, "cluster", "replace", old.node_id, new.node_id, new.address)
            self.assertNotIn(old.node_id, nodes_of_table(cluster, ""))
        self.assert_all_is_there(cluster)

    def test_a_new_disk_waits_for_the_operator_with_rejoin_ask(self):
        cluster = self.filled(3, rejoin="ask")
        first, second, _ = cluster.nodes
        self.destroy(first)
        first.start()
        wait_until("it asks for the operator", lambda: b"lost the storage" in first.get("/readyz")[1])
        self.assertEqual(self.await_health_text(second, b"node-1 lost the storage"), 503)
        self.assertEqual(second.get("/health?maintenance")[0], 412)
        wait_until("the leader knows of the loss", lambda: any(
            peer["forgot"] for node in cluster.status()["nodes"] for peer in node.get("peers", [])))
        succeed(cluster, "cluster", "rejoin", first.node_id)
        self.await_green(second, "/health?maintenance")
        self.destroy(second)
        self.assert_all_is_there(cluster)

    def test_a_lost_majority_is_named_and_a_drain_leaves_nothing(self):
        cluster = self.filled(5)
        for kind in (kind for kind in KINDS if hasattr(kind, "nodes")):
            with self.subTest(kind=type(kind).__name__):
                cluster.await_balanced()
                first, second, last = (cluster.node(name) for name in kind.nodes(cluster)[:3])
                first.kill()
                wait_until("the second node is needed", lambda node=second: node.get("/health?maintenance")[0] == 412)
                second.kill()
                self.assertEqual(self.await_health_text(last, kind.named_as, b"has no majority"), 503)
                self.assertEqual(json.loads(last.get("/cluster/health")[1])["status"], "unavailable")
                wait_until("the status counts the range",
                           lambda: (cluster.status().get("ranges") or {}).get("unavailable", {}).get("count"))
                for node in (first, second):
                    node.start()
                for node in (first, second):
                    self.await_green(node, "/readyz")
                self.await_green(last, "/health")
        drained = cluster.node(Table().nodes(cluster)[0])
        succeed(cluster, "cluster", "drain", drained.node_id)
        self.destroy(drained)
        self.assertNotIn(drained.node_id, Table().nodes(cluster) + Bucket().nodes(cluster) + Shard().nodes(cluster))
        self.assert_all_is_there(cluster)

    def test_a_forced_recovery_keeps_what_the_survivors_hold(self):
        cluster = self.filled(3)
        groups = json.loads(succeed(cluster, "cluster", "groups", "--json"))
        group = {one["table"]: one for one in groups}[Shard().table(cluster)]
        first, second, witness = (cluster.node(replica["node"]) for replica in
                                  sorted(group["replicas"], key=lambda replica: bool(replica.get("witness"))))

        def recover(node, *flags):
            return succeed(cluster, "cluster", "recover", "--force", f"--data-dir={node.data_dir}", *flags).decode()
        cluster.await_caught_up()
        for node in cluster.nodes:
            node.kill()
        self.destroy(second)
        recover(witness, re.search(r"--founding=\S+", recover(first)).group())
        for node in (first, witness):
            node.start()
        succeed(cluster, "cluster", "add", witness.node_id, witness.address, f"--servers={first.address}")
        succeed(cluster, "cluster", "recover-tables", "--force")
        self.assert_all_is_there(cluster)

        first.kill()
        self.destroy(witness)
        recover(first)
        first.start()
        succeed(cluster, "cluster", "recover-tables", "--force")
        self.assert_all_is_there(cluster, [kind for kind in KINDS if not isinstance(kind, Stripes)])
        # One fragment of three is left, or two if the first lost one was rebuilt here. A read never gives other data.
        read = cluster.sandstore("fs", "cat", "/cold/file", "--timeout=1s")
        self.assertEqual(read.stdout, Stripes.content if read.returncode == 0 else b"")

    def test_the_loss_of_a_zone_stops_nothing(self):
        cluster = self.filled(5, zones="node-1=a,node-2=a,node-3=b,node-4=b,node-5=c")
        wait_until("nothing depends on one zone", lambda: b"failure domain" not in cluster.nodes[0].get("/health")[1])
        for node in cluster.nodes[:2]:
            self.destroy(node)
        cluster.await_leader()
        self.assert_all_is_there(cluster)
        for kind in KINDS:
            if not isinstance(kind, (Stripes, Bucket)):  # These two create what exists by now.
                kind.write(cluster)
        s3_of(cluster).put("photos/later", Bucket.content)

    def test_a_cluster_that_shrinks_is_judged_against_its_configured_redundancy(self):
        cluster = self.filled(3)
        first = cluster.nodes[0]
        said = cluster.sandstore("cluster", "remove", "node-3", timeout=LONG_S)
        self.assertEqual(said.returncode, 0, said.stderr.decode())
        self.assertIn(b"warning: without node-3, redundancy falls below", said.stderr.splitlines()[0])
        self.assertEqual(self.await_health_text(first, b"too few nodes remain", b"stripes", b"witness"), 503)
        health = first.get("/health")[1].decode()
        for kind in KINDS:
            with self.subTest(kind=type(kind).__name__):
                self.assertRegex(health, kind.short_as)
        replication = json.loads(first.get("/cluster/overview")[1])["replication"]
        self.assertTrue(replication["under_replicated_chunks"] and replication["under_replicated_ranges"], replication)
        wait_until("the metrics show it", lambda: any(
            b"\nsandstore_nodes_missing 1\n" in node.get("/metrics")[1] for node in cluster.nodes))
        succeed(cluster, "cluster", "add", "node-3")
        self.await_green(first, "/health")
        self.assert_all_is_there(cluster)

    def test_a_cluster_that_grows_is_green_only_with_all_replicas(self):
        cluster = start_with_gateways(self.cluster(size=1, **FLAGS))
        kinds = [kind for kind in KINDS if not isinstance(kind, Stripes)]  # One node cannot hold a stripe.
        for kind in kinds:
            kind.write(cluster)
        first = cluster.nodes[0]
        for number in (2, 3):
            node = self.joined(cluster, f"node-{number}").start()
            succeed(cluster, "cluster", "add", node.node_id, node.address)
        self.await_green(first, "/health")
        self.destroy(first)
        for kind in kinds:
            with self.subTest(kind=type(kind).__name__):
                self.assertEqual(kind.read(cluster), kind.content)


if __name__ == "__main__":
    main()
