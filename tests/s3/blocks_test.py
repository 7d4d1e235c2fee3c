"""PUTs with one commit, and erasure coding as objects are written. The races are tested in tests/sim/objects."""
import os
import re
import signal
import time
from concurrent.futures import ThreadPoolExecutor

from s3_kit import MIB, S3, S3Test, blobs_of, start_with_s3, wait_until

# isort: split
import harness
import volumes

SIZES = (5000, 96 << 10, MIB + 1, 9 * MIB + 7)


def requests(nodes, operation):
    pattern = rf'request_duration_seconds_count{{api="files",op="{operation}",code="ok"}} (\d+)'
    return sum(int(count) for node in nodes for count in re.findall(pattern, node.get("/metrics")[1].decode()))


def chunks(cluster):
    blobs_of(cluster, "data")  # Waits for their registration.
    return int(cluster.fs("df").splitlines()[1].split()[-2])


class Blocks(S3Test):
    def setUp(self):
        self.nodes = start_with_s3(self.cluster(**{"s3-cache": 0, "s3-reclaim-delay": "1s"}))
        self.s3, self.other = (S3(node.s3_port) for node in self.nodes.nodes[:2])
        self.s3.put("data")
        self.s3.put("data/first")
        self.objects = {}

    def put(self, name, size):
        self.objects[name] = os.urandom(size)
        S3(self.s3.port).put(f"data/{name}", self.objects[name])

    def command(self, *words, cluster=None):
        done = (cluster or self.nodes).sandstore(*words)
        self.assertEqual(done.returncode, 0, (done.stdout + done.stderr).decode())
        return done.stdout.decode()

    def assert_objects(self, s3):
        for name, content in self.objects.items():
            self.assertTrue(s3.get(f"data/{name}").body == content, name)

    def test_the_root_group_sees_batches_of_puts_and_of_deletes(self):
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(self.put, range(400), [5000] * 400))
        self.assert_objects(self.other)
        self.assertEqual(len(blobs_of(self.nodes, "data")), 400)
        self.assertLess(requests(self.nodes.nodes, "commit_extents") + requests(self.nodes.nodes, "change_blobs"), 100)
        self.assertLess(requests(self.nodes.nodes, "change_object"), 500)
        self.s3.delete_many("data", [{"Key": name} for name in self.objects])
        wait_until("the blobs are removed", lambda: not blobs_of(self.nodes, "data"))
        self.assertEqual(requests(self.nodes.nodes, "remove_file"), 0)

    def test_objects_of_a_killed_gateway_are_read_copied_and_backed_up(self):
        for number in range(5):
            self.put(number, 96 << 10)
        self.nodes.nodes[0].kill()
        self.assert_objects(self.other)
        self.other.put("data/copy", x_amz_copy_source="data/4")
        self.objects["copy"] = self.objects[4]
        self.command("backup", "create", f"{self.nodes.folder}/backup")
        restored = start_with_s3(self.cluster(size=1))
        self.command("backup", "restore", f"{self.nodes.folder}/backup", cluster=restored)
        self.assert_objects(S3(restored.nodes[0].s3_port))
        self.command("fsck", cluster=restored)

    def test_a_new_quota_on_the_root_applies_at_once(self):
        for number in range(5):
            self.put(number, 5000)
        self.command("quota", "set", "/", "--bytes=100KiB")
        self.expect("507 InsufficientStorage", self.s3.ask("PUT", "data/large", body=bytes(200_000)))

    def test_large_objects_are_encoded_at_once_or_else_replicated(self):
        self.command("s3", "redundancy", "s3://data", "--coding=2+1")
        for size in SIZES:
            self.put(size, size)
        self.assertEqual(chunks(self.nodes), 1 + 1 + 3 + 9)
        self.command("fsck")
        self.nodes.nodes[2].kill()
        for size in SIZES:
            self.put(f"later-{size}", size)
        self.assertEqual(chunks(self.nodes), 14 + 1 + 1 + 1 + 3)
        self.assert_objects(self.other)

    def test_a_bucket_that_is_deleted_with_an_open_block_leaves_no_chunks(self):
        self.s3.ok("DELETE", "data/first")
        for _ in range(3):
            self.put("key", 5000)
        self.expect("412 PreconditionFailed", self.s3.ask("PUT", "data/key", None, bytes(5000), if_none_match="*"))
        self.s3.ok("DELETE", "data/key")
        self.s3.ok("DELETE", "data")
        wait_until("the chunks are deleted", lambda: not any(volumes.chunks(n.data_dir) for n in self.nodes.nodes))

    def test_a_hung_node_does_not_delay_every_encoded_put(self):
        self.command("s3", "redundancy", "s3://data", "--coding=2+1")
        leader = self.nodes.await_leader()
        next(node for node in self.nodes.nodes[1:] if node != leader).child.send_signal(signal.SIGSTOP)

        def abandons_no_stripe():
            """A PUT that waits for the hung node's fragment abandons the other two afterwards."""
            before = requests([leader], "abandon_chunks")
            self.put("key", 128 << 10)
            return requests([leader], "abandon_chunks") == before
        wait_until("a PUT leaves the hung node out", abandons_no_stripe)

    @harness.long_running
    def test_blobs_of_an_adopted_bucket_are_registered(self):
        self.nodes.await_caught_up()
        lost, newer, older = self.nodes.nodes
        older.kill()
        self.s3.put("late")
        self.s3.put("late/first")
        time.sleep(1)  # The new range reaches the cluster's feature level.
        self.s3.put("late/key", bytes(5000))
        lost.kill()
        newer.kill()
        founding = []
        for node in (older, newer):
            output = self.command("cluster", "recover", "--force", f"--data-dir={node.data_dir}", *founding)
            founding = re.findall(r"--founding=\S+", output)[:1]
            node.flags["s3-reclaim-delay"] = "10m"  # The sweeper would register the blob too.
            node.start()
        self.command("cluster", "add", newer.node_id, newer.address, f"--servers={older.address}")
        time.sleep(2)  # The leader lists the buckets before the adoption.
        self.command("cluster", "recover-tables", "--force")
        self.command("backup", "create", "--strict", f"{self.nodes.folder}/backups")
        self.command("fsck")


if __name__ == "__main__":
    harness.main()
