"""Three hosts, each with an SSD for metadata and two slow drives for chunks."""
import json
import os
import urllib.request

from s3_kit import MIB, S3, S3Test, start_with_s3

# isort: split
import harness
from harness import PATIENCE_S, Node, wait_until

SETTLING_S = 3 * PATIENCE_S


def delay_disk(node: Node, delay_ms: int) -> None:
    request = urllib.request.Request(f"http://127.0.0.1:{node.http_port}/debug/faults", method="POST",
                                     data=json.dumps({"disk_delay_ms": delay_ms}).encode())
    urllib.request.urlopen(request, timeout=PATIENCE_S).close()


class MetadataDrives(S3Test):
    def setUp(self) -> None:
        self.nodes = self.cluster(size=9, **{"repair-delay": "2s", "repair-interval": "500ms", "debug-faults": "true"})
        self.slow, self.ssds = self.nodes.nodes[:6], self.nodes.nodes[6:]
        for number, node in enumerate(self.nodes.nodes):
            node.flags.update({"host": f"h{number % 3}", "metadata-drive": str(node in self.ssds).lower()})
        start_with_s3(self.nodes)
        S3(self.slow[0].s3_port).put("bucket")

    def has_settled(self) -> bool:
        """Every group has five replicas, among them each SSD that runs, and an SSD leads it."""
        status = self.slow[0].status()
        done = self.nodes.sandstore("cluster", "groups", "--json")
        if not status or not status["health"]["yes"] or done.returncode != 0:
            return False
        ssds = {node.node_id for node in self.ssds if node.running()}
        running = {node.node_id for node in self.nodes.running()}
        groups = [(group["leader"], {replica["node"] for replica in group["replicas"]})
                  for group in json.loads(done.stdout)]
        return all(leader in ssds and len(nodes) == 5 and ssds <= nodes <= running for leader, nodes in groups)

    def chunks(self) -> dict[str, int]:
        return {node["id"]: node["chunks"] for node in self.slow[0].status()["nodes"]}

    def test_small_objects_wait_for_no_slow_drive(self) -> None:
        wait_until("the SSDs hold and lead the metadata", self.has_settled, SETTLING_S)
        for node in self.slow:
            delay_disk(node, 60_000)  # Longer than a request may take.
        for node in self.nodes.nodes:
            content = os.urandom(4096)
            S3(node.s3_port).put("bucket/small", content)
            self.assertEqual(S3(node.s3_port).get("bucket/small").body, content, node.node_id)

    def test_a_lost_ssd_costs_no_chunk(self) -> None:
        # Until every node has recorded its host, a large object may get another scheme than 4+2.
        wait_until("the SSDs hold and lead the metadata", self.has_settled, SETTLING_S)
        objects = {f"bucket/{size}": os.urandom(size) for size in (100, 20_000, MIB)}
        for key, content in objects.items():
            S3(self.ssds[0].s3_port).put(key, content)
        wait_until("three replicas and 4+2 fragments are reported", lambda: sum(self.chunks().values()) == 9)
        before = self.chunks()
        self.assertEqual([before[node.node_id] for node in self.ssds], [0, 0, 0])
        self.ssds[0].kill()
        wait_until("slow drives have taken over", self.has_settled, SETTLING_S)
        self.assertEqual(self.chunks(), before)
        for node in self.nodes.running():
            self.assertIn("\nsandstore_mover_copied_bytes_total 0\n", node.get("/metrics")[1].decode())
        for key, content in objects.items():
            self.assertEqual(S3(self.slow[1].s3_port).get(key).body, content)


if __name__ == "__main__":
    harness.main()
