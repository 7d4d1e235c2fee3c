"""A short form of bench/overload: one node with 256 MiB, no cgroup and no timing checks."""
from overload_kit import SERVICES, WAITS, Overload, by_label, peak_mib

# isort: split
import harness
from harness import ClusterTest, wait_until

LIMIT_MIB = 256


class OverloadedNode(ClusterTest):
    def test_each_service_stays_within_the_limit_and_leaves_the_others_working(self):
        cluster = self.cluster(size=1, **{"memory-limit": f"{LIMIT_MIB}MiB"})
        node, overload = cluster.nodes[0], Overload(cluster)
        overload.start(visits=10_000)
        for service in SERVICES:
            with self.subTest(service):
                self.assertEqual(overload.run([service])[1], [])
                self.assertEqual(node.get("/readyz")[0], 200)
                if not harness.SANITIZED:
                    self.assertLessEqual(peak_mib(node), LIMIT_MIB)

        def released():
            used = by_label(node, "sandstore_memory_share_used_bytes")
            return not any(used[use] for use in ("transfers", "s3_requests", "api_requests", "etcd_requests",
                                                 "search_requests", "search_contexts"))
        wait_until("the requests' memory is released", released)
        self.assertEqual(overload.lost_writes(), [])
        self.assertTrue(overload.checks, "no write was acknowledged")
        waits = by_label(node, WAITS)
        self.assertTrue(waits["transfers"] and waits["etcd_requests"], waits)
        memory = cluster.status()["nodes"][0]["memory"]
        self.assertEqual(memory["limit_bytes"], LIMIT_MIB << 20)
        self.assertEqual({share["use"] for share in memory["shares"]}, set(waits))
        self.assertRegex(cluster.sandstore("status", "--memory-shares").stdout.decode(), r"node-1 +search_cache ")


if __name__ == "__main__":
    harness.main()
