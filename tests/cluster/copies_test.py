"""How many nodes keep a file, which ones, and how many of them a write waits for: as an operator and a user see it."""
import json
import os

from harness import ClusterTest, main, wait_until

KIB = 1 << 10
MIB = 1 << 20


class Copies(ClusterTest):
    def await_places(self, cluster, places):
        """Until the nodes are to keep so many copies, all chunks taken together, and have them."""
        def counted():
            copies = cluster.status().get("copies", {})
            found = sum(node["places"] for node in copies.get("nodes", []))
            return copies.get("current") and copies["fewer"] == 0 and found == places
        wait_until(f"there are {places} copies", counted)

    def test_a_directory_says_how_many_copies_there_are_also_of_what_is_written_already(self):
        cluster = self.cluster(size=4).start()
        cluster.await_ready()
        cluster.fs("mkdir", "/a", "/a/b", "/usual")
        files = {"/a/short": os.urandom(100 * KIB), "/a/b/long": os.urandom(20 * MIB), "/usual/f": os.urandom(MIB)}
        for path, content in files.items():
            cluster.put(path, content)
        self.await_places(cluster, 3 * (1 + 3 + 1))
        said = cluster.fs("setcopies", "2", "/a").decode()
        self.assertEqual(said, "/a: 2 files, 4 chunks will have 2 copies\n")
        self.await_places(cluster, 2 * (1 + 3) + 3)
        self.assertEqual(cluster.fs("setcopies", "2", "/a").decode(), "/a: 2 files, 0 chunks will have 2 copies\n")
        self.assertIn(b"Copies: 2 (inherited)", cluster.fs("stat", "/a/b/long"))
        self.assertIn(b"Copies: 3\n", cluster.fs("stat", "/usual/f"))
        # A new file, in one piece and in several.
        for path, length in (("/a/b/new", 100 * KIB), ("/a/longer", 20 * MIB)):
            files[path] = os.urandom(length)
            cluster.put(path, files[path])
        self.await_places(cluster, 2 * (1 + 3 + 1 + 3) + 3)
        cluster.fs("setcopies", "--new-only", "4", "/usual")
        files["/usual/g"] = os.urandom(MIB)
        cluster.put("/usual/g", files["/usual/g"])
        self.await_places(cluster, 2 * 8 + 3 + 4)
        self.assertEqual(cluster.fs("setcopies", "inherit", "/a", "/usual").decode(),
                         "/a: 4 files, 8 chunks will have the default number of copies\n"
                         "/usual: 2 files, 1 chunk will have the default number of copies\n")
        self.await_places(cluster, 3 * 10)
        for path, content in files.items():
            self.assertEqual(cluster.cat(path), content, path)
        refused = cluster.sandstore("fs", "setcopies", "9", "/a")
        self.assertEqual(refused.returncode, 2)
        self.assertIn(b'bad replication factor "9": expected 1..5 or inherit', refused.stderr)

    def test_shared_chunks_are_lowered_when_all_owners_agree_and_fsck_restores_weak_ones(self):
        cluster = self.cluster().start()
        cluster.await_ready()
        cluster.fs("mkdir", "/a")
        cluster.put("/a/f", os.urandom(100 * KIB))
        cluster.fs("clone", "/a", "/b")
        self.assertEqual(cluster.fs("setcopies", "1", "/b").decode(),
                         "/b: 1 file, 0 chunks will have 1 copy\n"
                         "/b: 1 chunk is unchanged, because a clone, snapshot or copied object shares it\n")
        self.assertEqual(cluster.fs("setcopies", "1", "/a").decode(), "/a: 1 file, 1 chunk will have 1 copy\n")
        self.await_places(cluster, 1)
        cluster.fs("mkdir", "/c")
        cluster.put("/c/f", os.urandom(100 * KIB))
        cluster.fs("setcopies", "--new-only", "4", "/c")
        self.assertEqual(cluster.sandstore("fsck").returncode, 0)
        cluster.fs("setcopies", "--new-only", "inherit", "/a")
        found = cluster.sandstore("fsck")
        self.assertEqual(found.returncode, 1)
        self.assertRegex(found.stdout, rb"weakened, its replication factor is 1 but inode \d+ asks for 3; used by /./f")
        repaired = cluster.sandstore("fsck", "--repair", "--json")
        self.assertEqual(repaired.returncode, 0, repaired.stdout)
        self.assertEqual(json.loads(repaired.stdout)["protection"],
                         {"checked": True, "weakened": 0, "unconverted": 1, "findings": []})
        self.await_places(cluster, 6)

    def test_a_write_waits_for_as_many_copies_as_it_is_told_to(self):
        cluster = self.cluster().start()
        leader = cluster.await_leader()
        content = os.urandom(MIB)

        def put(path, acknowledge, timeout="20s"):
            return cluster.sandstore("fs", "put", f"--acknowledge={acknowledge}", f"--timeout={timeout}", "-", path,
                                     input=content)

        self.assertEqual(put("/all", "all").returncode, 0)
        away = next(node for node in cluster.nodes if node is not leader)
        away.kill()
        wait_until("the leader knows", lambda: not next(
            node for node in cluster.status()["nodes"] if node["id"] == away.node_id)["up"])
        refused = put("/refused", "all", "2s")
        self.assertEqual(refused.returncode, 1)
        self.assertIn(b"nothing was changed", refused.stderr)
        self.assertIn(b"needs 3 nodes, but only 2 of 3 are up: all replicas must acknowledge the write",
                      refused.stderr)
        self.assertEqual(put("/quorum", "quorum").returncode, 0)
        self.assertEqual(put("/one", "one").returncode, 0)
        away.start()
        self.assertEqual(put("/again", "all").returncode, 0)
        self.await_places(cluster, 3 * 4)
        for path in ("/all", "/quorum", "/one", "/again"):
            self.assertEqual(cluster.cat(path), content, path)

    def test_copies_are_in_different_zones(self):
        zones = {"node-1": "a", "node-2": "a", "node-3": "a", "node-4": "b"}
        cluster = self.cluster(size=4, copies=2, placement="zone",
                               zones=",".join(f"{node}={zone}" for node, zone in zones.items())).start()
        cluster.await_leader()
        for number in range(6):
            cluster.put(f"/f{number}", os.urandom(100 * KIB))
        self.await_places(cluster, 2 * 6)
        places = {node["id"]: node["places"] for node in cluster.status()["copies"]["nodes"]}
        self.assertEqual(places["node-4"], 6, places)
        self.assertEqual({node["id"]: node["zone"] for node in cluster.status()["nodes"]}, zones)

    def test_tables_and_chunks_spread_to_a_zone_that_only_the_new_node_names(self):
        cluster = self.cluster(zones="node-1=a,node-2=a,node-3=a").start()
        cluster.await_leader()
        content = os.urandom(100 * KIB)
        cluster.put("/f", content)
        self.assertEqual(cluster.sandstore("kv", "put", "colour", "green").returncode, 0)
        added = cluster.join("node-4")
        added.flags["zones"] = "node-4=b"
        added.start()
        done = cluster.sandstore("cluster", "add", "node-4", added.address)
        self.assertEqual(done.returncode, 0, done.stderr)

        def table_is_spread():
            groups = json.loads(cluster.sandstore("cluster", "groups", "--json").stdout or "[]")
            tables = [[one["node"] for one in group["replicas"]] for group in groups if group["kind"] != "files"]
            return tables and all(len(nodes) == 3 and "node-4" in nodes for nodes in tables)
        wait_until("the table has a replica in zone b", table_is_spread)
        wait_until("the chunk has a replica in zone b", lambda: any(
            node["id"] == "node-4" and node["places"] == 1
            for node in cluster.status().get("copies", {}).get("nodes", [])))
        self.await_places(cluster, 3)
        self.assertEqual(cluster.cat("/f"), content)


if __name__ == "__main__":
    main()
