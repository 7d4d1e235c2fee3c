"""Tables whose nodes are lost for good: `sandstore cluster recover-tables`, and nodes that come back all the same."""
import json
import os
import re
import shutil

import harness
from harness import SANDSTORE, ClusterTest, run, wait_until


class RecoverTables(ClusterTest):
    TABLES = [f"t{i}" for i in range(6)]

    def kv(self, cluster, *words):
        done = cluster.sandstore("kv", *words)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return done.stdout.decode()

    def groups(self, cluster):
        """Table -> its nodes."""
        done = cluster.sandstore("cluster", "groups", "--json")
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return {group["table"]: {replica["node"] for replica in group["replicas"]}
                for group in json.loads(done.stdout) if group["kind"] == "table"}

    def recover(self, cluster, *flags):
        done = cluster.sandstore("cluster", "recover-tables", "--json", *flags)
        self.assertEqual(done.returncode, 0, (done.stdout + done.stderr).decode())
        return {line["table"]: line for line in json.loads(done.stdout)}

    def test_a_table_that_had_two_of_three_nodes_on_lost_ones_goes_on(self):
        cluster = self.cluster(size=5, **{"repair-delay": "5m"}).start()
        cluster.await_ready()
        for table in self.TABLES:
            self.kv(cluster, "put", f"--table={table}", "colour", f"green {table}")
        self.assertEqual(self.recover(cluster), {})
        cluster.await_balanced()
        homes = self.groups(cluster)
        # The two that most tables have in common, but not all.
        pairs = {(a, b): [t for t in self.TABLES if {a.node_id, b.node_id} <= homes[t]]
                 for a in cluster.nodes for b in cluster.nodes if a.node_id < b.node_id}
        lost, stuck = max(pairs.items(), key=lambda pair: len(pair[1]))
        self.assertTrue(stuck)
        for node in lost:
            node.kill()
        left = [node for node in cluster.nodes if node not in lost]
        cluster.await_leader()
        wait_until("the leader knows who is lost", lambda: set(self.recover(cluster)) == set(stuck))
        stopped = cluster.sandstore("kv", "get", f"--table={stuck[0]}", "colour", "--timeout=1s")
        self.assertNotEqual(stopped.returncode, 0)

        recovered = self.recover(cluster, "--force")
        self.assertEqual(set(recovered), set(stuck))
        for table in self.TABLES:
            self.assertEqual(self.kv(cluster, "get", f"--table={table}", "colour"), f"green {table}\n")
            self.kv(cluster, "put", f"--table={table}", "colour", f"red {table}")
        names = {node.node_id for node in left}
        wait_until("the tables have three nodes again",
                   lambda: all(self.groups(cluster)[table] == names for table in stuck))
        self.assertEqual(self.recover(cluster), {})

        # They would be the old majority. What they have of these tables must not count, and goes.
        marks = {node: [name for name in os.listdir(f"{node.data_dir}/groups") if name != "log"] for node in lost}
        for node in lost:
            node.start()
        for node in lost:
            wait_until("what is of before is removed", lambda: harness.lines_with(node.log(), "Group removed")
                       and len(harness.lines_with(node.log(), "Group removed")) >= len(stuck))
            self.assertFalse([line for line in harness.lines_with(node.log(), "continues as the only voter")])
            self.assertTrue(marks[node])
        for table in self.TABLES:
            self.assertEqual(self.kv(cluster, "get", f"--table={table}", "colour"), f"red {table}\n")

    def first_group_recovered(self):
        """Three nodes with a table, of which node-1 goes on alone; gives the founding, too."""
        cluster = self.cluster().start()
        cluster.await_ready()
        self.kv(cluster, "put", "colour", "green")
        for node in cluster.nodes:
            node.kill()
        said = self.offline(cluster.nodes[0], "--force")
        cluster.nodes[0].start()
        cluster.await_leader()
        return cluster, re.search(r"--founding=(founding-[0-9a-f]{16})", said).group(1)

    def offline(self, node, *flags):
        done = run([SANDSTORE, "cluster", "recover", f"--data-dir={node.data_dir}", *flags])
        self.assertEqual(done.returncode, 0, (done.stdout + done.stderr).decode())
        return done.stdout.decode()

    def test_after_the_first_group_its_tables_go_on_with_what_one_node_has(self):
        cluster, _ = self.first_group_recovered()
        self.assertEqual(self.recover(cluster)["default"]["left"], "node-1")
        self.assertEqual(self.recover(cluster, "--force")["default"]["goes_on_with"], "node-1")
        self.assertEqual(self.kv(cluster, "get", "colour"), "green\n")

    def test_nodes_that_follow_the_recovered_one_bring_their_replicas_and_votes(self):
        cluster, founding = self.first_group_recovered()
        back = cluster.nodes[1]
        self.offline(back, "--force", f"--founding={founding}")
        back.start()
        done = cluster.sandstore("cluster", "add", back.node_id, back.address)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        self.assertEqual(self.kv(cluster, "get", "colour"), "green\n")
        self.assertEqual(self.recover(cluster), {})

    def test_ranges_and_tables_from_after_the_end_of_the_log_are_adopted(self):
        cluster = self.cluster(**{"range-rows": 8, "repair-delay": "5m"}).start()
        cluster.await_ready()
        keys = [f"key-{i:02}" for i in range(10)]
        self.kv(cluster, "put", "--table=split", keys[0], "x")
        self.kv(cluster, "put", "--table=recreated", "colour", "red")
        cluster.await_caught_up()
        _, newer, older = cluster.nodes
        older.kill()
        for key in keys[1:]:
            self.kv(cluster, "put", "--table=split", key, "x")
        wait_until("the table is split", lambda: cluster.sandstore("cluster", "groups").stdout.count(b"split") == 2)
        self.kv(cluster, "put", "--table=split", keys[-1], "x")
        self.kv(cluster, "drop", "recreated")
        for table in ("created", "taken", "recreated"):
            self.kv(cluster, "put", f"--table={table}", "colour", "green")
        for node in cluster.nodes:
            node.kill()

        founding = re.search(r"--founding=(\S+)", self.offline(older, "--force")).group(1)
        self.offline(newer, "--force", f"--founding={founding}")
        older.start()
        newer.start()
        done = cluster.sandstore("cluster", "add", newer.node_id, newer.address, f"--servers={older.address}")
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        self.kv(cluster, "put", "--table=taken", "colour", "red")  # Must not get the id of a surviving range.
        self.assertIn("would adopt", self.recover(cluster)["created"]["adoption"])
        self.assertNotIn("created", self.groups(cluster))

        self.recover(cluster, "--force")
        self.assertEqual(self.kv(cluster, "list", "--table=split", "--keys-only").split(), keys)
        for table, colour in (("created", "green"), ("taken", "red"), ("taken.recovered", "green"),
                              ("recreated", "green")):
            self.assertEqual(self.kv(cluster, "get", f"--table={table}", "colour"), f"{colour}\n")
        self.assertEqual(self.recover(cluster, "--force"), {})
        wait_until("the lost node is missed", lambda: b"the root group: 2 of 3 voters" in older.get("/health")[1])
        self.assertEqual(cluster.sandstore("cluster", "shrink").returncode, 0)
        wait_until("every range has both nodes", lambda: older.get("/health")[0] == 200 and newer.ready())
        backup = cluster.sandstore("backup", "create", f"{cluster.folder}/backup")
        self.assertEqual(backup.returncode, 0, backup.stderr.decode())

    def test_a_table_is_found_dead_although_its_nodes_are_up(self):
        cluster = self.cluster(size=5).start()
        cluster.await_ready()
        self.kv(cluster, "put", "colour", "green")
        survivor, *emptied = [cluster.node(name) for name in sorted(self.groups(cluster)["default"])]
        emptied[0].kill()
        self.kv(cluster, "put", "colour", "green")  # Now the survivor is sure to have it.
        emptied[1].kill()
        cluster.await_leader()
        for node in emptied:
            shutil.rmtree(node.data_dir)
            node.start()
        wait_until("all nodes respond", lambda: self.recover(cluster).get("default", {}).get("silent") == "")
        self.assertEqual(self.recover(cluster, "--force")["default"]["goes_on_with"], survivor.node_id)
        self.assertEqual(self.kv(cluster, "get", "colour"), "green\n")


if __name__ == "__main__":
    harness.main()
