"""Health against the configured redundancy, deliberate shrinking, usable capacity and the repair rate."""
import json
import os
import re
import time

from harness import ClusterTest, main, wait_until

BELOW = "redundancy falls below what is configured"


def metric(node, name):
    return float(re.search(rf"^{name} (\S+)$", node.get("/metrics")[1].decode(), re.MULTILINE).group(1))


class Redundancy(ClusterTest):
    def change(self, cluster, *arguments):
        """Returns what `sandstore cluster ...` wrote to stderr."""
        done = cluster.sandstore("cluster", *arguments)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return done.stderr.decode()

    @staticmethod
    def await_health(node, code, text=b""):
        def matches():
            answer = node.get("/health")
            return answer[0] == code and text in answer[1]
        wait_until(f"/health is {code} and contains {text}", matches)

    def test_a_smaller_cluster_is_unhealthy_until_its_size_is_declared(self):
        cluster = self.cluster().start()
        cluster.await_ready()
        first, second, third = cluster.nodes
        cluster.put("/file", os.urandom(50_000))
        self.await_health(first, 200)
        for command in (["drain", "node-3"], ["remove", "node-3"], ["demote", "node-3"], ["scale-down", "node=3"]):
            self.assertIn(BELOW, self.change(cluster, *command, "--dry-run"))
        members = cluster.status()["configuration"]
        self.assertEqual((len(members["voters"]), members["leaving"]), (3, []))

        said = self.change(cluster, "remove", "node-3")
        self.assertRegex(said.splitlines()[0], f"warning: without node-3, {BELOW} .*the root group: 2 of 3 voters")
        third.kill()
        for node in (first, second):
            node.kill()
            node.start()
        cluster.await_ready()
        self.await_health(first, 503, b"chunks of files and objects: 2 of 3 replicas")
        self.assertEqual(json.loads(first.get("/cluster/overview")[1])["status"], "degraded")
        wait_until("a shortage does not hold a rollout", lambda: second.get("/readyz?rollout")[0] == 200)

        self.change(cluster, "shrink")
        self.await_health(first, 200)
        self.assertIn(BELOW, self.change(cluster, "scale-down", "node=2", "--shrink"))
        self.await_health(first, 200)
        self.assertEqual(cluster.status()["configuration"]["expected_data_nodes"], 1)

    def test_a_cluster_of_one_stays_healthy_when_its_node_is_replaced(self):
        cluster = self.cluster(size=1).start()
        old = cluster.await_ready()
        cluster.put("/file", os.urandom(50_000))
        self.await_health(old, 200)
        new = cluster.join("node-2").start()
        self.assertNotIn("warning", self.change(cluster, "replace", old.node_id, new.node_id, new.address))
        self.await_health(new, 200)
        cluster.fs("setcopies", "5", "/file")
        self.await_health(new, 200, b"warning: the replication factor of 1 chunks is 5")

    def test_capacity_counts_each_byte_once_and_repair_keeps_its_rate(self):
        rate, chunk = 1 << 20, 1 << 19
        cluster = self.cluster(**{"chunk-size": chunk}).start()
        leader = cluster.await_ready()

        def capacity():
            is_measured = all(node["disk_total_bytes"] for node in cluster.status()["nodes"])
            return is_measured and json.loads(leader.get("/cluster/overview")[1])["capacity"]
        found = wait_until("all nodes have measured their disks", capacity)
        self.assertTrue(0 < found["usable_free_bytes"] <= found["usable_total_bytes"] <= found["total_bytes"] / 3)
        self.assertEqual(found["total_bytes"], sum(node["disk_total_bytes"] for node in cluster.status()["nodes"]))

        # The limit is that of the receiving node, although the leader has a higher one.
        late = next(node for node in cluster.nodes if node is not leader)
        late.kill()
        cluster.put("/file", os.urandom(12 * chunk))
        late.flags["repair-rate"] = rate
        began = time.monotonic()
        late.start()
        wait_until("it is ready", late.ready)

        def is_repaired():
            received = metric(late, "sandstore_repair_bytes_total")
            self.assertLessEqual(received, rate * (time.monotonic() - began + 0.5) + chunk)
            return received == 12 * chunk
        wait_until("it has all its chunks", is_repaired)
        self.await_health(leader, 200)


if __name__ == "__main__":
    main()
