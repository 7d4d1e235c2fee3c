"""Clusters whose nodes have different roles."""
import json
import os
import sys

from harness import PATIENCE_S, ClusterTest, Node, free_port, main, wait_until

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "s3"))
from s3_kit import KEY, S3, SECRET

MASTERS = ["node-1", "node-2", "node-3"]


class Roles(ClusterTest):
    def ok(self, cluster, *arguments):
        done = cluster.sandstore(*arguments)
        self.assertEqual(done.returncode, 0, f"{arguments}: {done.stderr.decode()}")
        return done.stdout

    def refused(self, cluster, why, *arguments):
        done = cluster.sandstore(*arguments)
        self.assertGreater(done.returncode, 0, arguments)
        self.assertIn(why, done.stderr.decode())

    def nodes_of_tables(self, cluster):
        groups = json.loads(self.ok(cluster, "cluster", "groups", "--json"))
        return {replica["node"] for group in groups if group["kind"] == "table" for replica in group["replicas"]}

    @staticmethod
    def await_healthy(node):
        wait_until("the cluster is healthy", lambda: node.get("/health")[0] == 200, 2 * PATIENCE_S)

    def test_three_masters_one_coordination_node_and_two_data_nodes(self):
        cluster = self.cluster(size=3, roles="master")
        masters, first = list(cluster.nodes), cluster.nodes[0]
        for master in masters:
            master.flags["peers"] = cluster.peers()
        door = Node(cluster, "door", roles="coordination", peers="", masters=first.address)
        data = [Node(cluster, f"data-{i}", roles="data", peers="", masters=first.address, **{
            "storage-tier": "hot", "repair-interval": "1s"}) for i in (1, 2)]
        data[1].flags.update(masters="", peers=f"node-1={first.address},data-2={data[1].address}")
        s3_port = free_port()
        door.flags.update({"s3-listen": f"127.0.0.1:{s3_port}", "root-access-key": KEY, "root-secret-key": SECRET})
        cluster.nodes = [door, *data, *masters]
        cluster.start()
        for node in cluster.nodes:
            wait_until(f"{node.node_id} is ready", node.ready)
        self.await_healthy(door)
        configuration = cluster.status()["configuration"]
        self.assertEqual((configuration["voters"], configuration["hosts"]), (MASTERS, ["data-1", "data-2", "door"]))
        self.refused(cluster, "data-1 does not have the master role", "cluster", "promote", "data-1")

        content = os.urandom(100_000)
        s3 = S3(s3_port)
        cluster.put("/file", content)
        s3.ok("PUT", "photos")
        s3.put("photos/key", content)
        self.ok(cluster, "kv", "put", "--table=jobs", "key", "value")
        self.refused(cluster, "only through the search API", "kv", "put", "--table=search:catalog", "key", "value")
        self.assertLessEqual(self.nodes_of_tables(cluster), {"data-1", "data-2"})
        wait_until("both data nodes hold tables", lambda: self.nodes_of_tables(cluster) == {"data-1", "data-2"})

        # Clients find tables and buckets although their only server has no replica.
        only_door = f"--servers={door.address}"
        self.assertEqual(self.ok(cluster, "kv", "get", "--table=jobs", "key", only_door).strip(), b"value")
        self.assertEqual(self.ok(cluster, "fs", "cat", "/.buckets/photos/key", only_door), content)
        self.ok(cluster, "backup", "create", f"{cluster.folder}/backup", only_door)

        def chunks():
            return {node["id"]: node["chunks"] for node in cluster.status()["nodes"] if node["chunks"]}
        wait_until("only the data nodes hold chunks", lambda: chunks() == {"data-1": 2, "data-2": 2})
        self.await_healthy(door)

        # The only master that the others were told of is lost, and a new leader knows the roles of a node that is down.
        first.kill()
        data[0].kill()
        cluster.await_leader(besides="node-1")
        down = next(node for node in cluster.status()["nodes"] if node["id"] == "data-1")
        self.assertEqual((down["up"], down["roles"], down["storage_tier"]), (False, "data", "hot"))

        # A node that gives up the data role is drained.
        data[0].flags["roles"] = "coordination"
        data[0].start()
        wait_until("the tables have left data-1", lambda: self.nodes_of_tables(cluster) == {"data-2"}, 2 * PATIENCE_S)
        wait_until("the lost redundancy is reported", lambda: b"1 of 2 replicas" in door.get("/health")[1])
        self.ok(cluster, "cluster", "shrink")
        self.await_healthy(door)
        self.refused(cluster, "no other node accepts chunks", "cluster", "drain", "data-2")
        data[0].kill()
        self.assertEqual(cluster.cat("/file"), content)
        self.assertEqual(s3.ok("GET", "photos/key").body, content)
        self.assertEqual(self.ok(cluster, "kv", "get", "--table=jobs", "key").strip(), b"value")

    def test_only_masters_vote_when_all_nodes_share_one_list_and_a_cluster_key(self):
        cluster = self.cluster(size=3)
        key_file = f"{cluster.folder}/cluster.key"
        self.ok(cluster, "key", "cluster", key_file)
        for node, roles in zip(cluster.nodes, ("data", "master,data", "master"), strict=True):
            node.flags.update({"roles": roles, "cluster-key-file": key_file})
        data, both, _ = cluster.start().nodes
        for node in cluster.nodes:
            wait_until(f"{node.node_id} is ready", node.ready)
        wait_until("the data node is no voter", lambda: "voters=node-2,node-3 learners=none hosts=node-1" in data.log())

        both.kill()
        both.flags["roles"] = "data"
        both.start()
        wait_until("the change is refused", lambda: "sandstore cluster demote node-2" in both.log())
        self.assertFalse(both.ready())

    def test_processes_of_a_pool_become_its_first_free_nodes(self):
        cluster = self.cluster(size=1, roles="master").start()
        master = cluster.await_ready()
        pool = f"{cluster.folder}/pool"

        def start(name, expected):
            node = Node(cluster, name, pool="true", roles="data", peers="", masters=master.address,
                        **{"node-id": "data", "data-dir": pool, "log-dir": pool})
            cluster.nodes.append(node.start())
            wait_until(f"{name} is {expected}", lambda: f" {expected} main Starting" in node.log())
            return node
        first, second = start("first", "data-1"), start("second", "data-2")
        for node in first, second:
            wait_until("the node has joined", node.ready)
        first.kill()
        start("third", "data-1")
        self.assertEqual(sorted(os.listdir(pool)), ["data-1", "data-1.log", "data-2", "data-2.log"])
        self.refused(cluster, "start it without --pool", "node", "--pool", "--node-id=a", f"--data-dir={pool}/data-1")


if __name__ == "__main__":
    main()
