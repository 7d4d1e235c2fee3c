"""The memory limit for replicated state and the limit for inline objects, through every front end."""
import errno
import os
import re
import resource
import subprocess
import unittest

from s3_kit import MIB, S3, S3Test, b64, blobs_of, start_with_s3, wait_until

# isort: split
import harness

VALUE = "v" * 100_000


def gauge(node, name):
    return float(re.search(rf"^sandstore_state_memory_{name} (\S+)", node.get("/metrics")[1].decode(), re.M).group(1))


class MemoryLimit(S3Test):
    def fill(self, cluster):
        """Puts rows until one is refused, and returns the error."""
        for row in range(1000):
            done = cluster.sandstore("kv", "put", f"row{row:04}", VALUE)
            if done.returncode != 0:
                return done.stderr.decode()
        return self.fail("no put was refused")

    def kv(self, cluster, *words):
        done = cluster.sandstore("kv", *words)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return done.stdout.decode()

    def test_a_small_follower_stops_growth_and_deletes_make_room(self):
        cluster = self.cluster()
        small = cluster.nodes[2]
        small.flags.update({"state-memory": "2MiB", "state-cache": "all", "election-priority": 0})
        start_with_s3(cluster)
        s3 = S3(cluster.nodes[0].s3_port)
        s3.put("bucket")
        s3.put("bucket/old", b"old")
        cluster.put("/old", b"old")

        reason = r"node-3 has reached its memory limit .* limit 2.0 MiB"
        self.assertRegex(self.fill(cluster), reason)
        self.assertEqual(gauge(small, "full"), 1)
        # The other services continue, each until it has used up a share of its own.
        cluster.put("/new", b"new")
        s3.put("bucket/new", b"new")
        keys = [f"bucket/{number:0900}" for number in range(200)]
        refused = next(answer for key in keys if (answer := s3.ask("PUT", key)).status != 200)
        self.assertRegex(self.expect("507 InsufficientStorage", refused).one("Message"), reason)
        cluster.fs("mkdir", "/directory")
        self.expect("200", s3.delete_many("bucket", [{"Key": key[7:]} for key in [*keys, "bucket/new"]]))

        self.assertEqual(cluster.sandstore("cluster", "snapshot", small.node_id).returncode, 0)
        small.kill()
        wait_until("the node is back", small.start().ready)
        wait_until("it is full again", lambda: gauge(small, "full") == 1)
        self.assertEqual((cluster.cat("/old"), s3.get("bucket/old").body), (b"old", b"old"))
        cluster.fs("rm", "/old")
        s3.ok("DELETE", "bucket/old")
        s3.ok("DELETE", "bucket")
        self.kv(cluster, "del", "row", "row9999")
        wait_until("it has room", lambda: gauge(small, "full") == 0)
        wait_until("writes resume", lambda: cluster.sandstore("kv", "put", "again", VALUE).returncode == 0)
        self.assertEqual(gauge(small, "full"), 0)

    @unittest.skipUnless(os.access("/dev/fuse", os.R_OK | os.W_OK), "needs /dev/fuse")
    def test_a_mount_gets_enospc_for_extended_attributes_and_can_unlink(self):
        cluster = start_with_s3(self.cluster(size=1, **{"state-memory": "1MiB", "state-cache": "all"}))
        mounted = f"{cluster.folder}/mnt"
        os.mkdir(mounted)
        cluster.put("/file", b"")
        self.assertEqual(cluster.sandstore("mount", mounted).returncode, 0)
        self.addCleanup(subprocess.run, ["umount", "-l", mounted], check=False)
        with self.assertRaises(OSError) as refused:
            for number in range(100):
                os.setxattr(f"{mounted}/file", f"user.{number}", b"x" * 50_000)
        self.assertEqual(refused.exception.errno, errno.ENOSPC)
        os.unlink(f"{mounted}/file")
        wait_until("writes resume", lambda: cluster.sandstore("fs", "mkdir", "/again").returncode == 0)

    def test_the_default_follows_a_resource_limit_that_is_set_later(self):
        node = start_with_s3(self.cluster(size=1)).nodes[0]
        with open(f"/proc/{node.child.pid}/status") as status:
            mapped = int(re.search(r"VmData:\s*(\d+)", status.read()).group(1)) << 10
        resource.prlimit(node.child.pid, resource.RLIMIT_DATA, (mapped + 200 * MIB,) * 2)
        wait_until("the limit is half of what is left", lambda: 50 * MIB < gauge(node, "limit_bytes") < 150 * MIB)

    def test_small_content_goes_to_chunks_before_it_fills_the_state(self):
        cluster = start_with_s3(self.cluster(size=1, **{"state-memory": "2MiB", "state-cache": "all"}))
        s3 = S3(cluster.nodes[0].s3_port)
        s3.put("bucket")
        os.mkdir(tree := f"{cluster.folder}/tree")
        for number in range(500):
            s3.put(f"bucket/{number}", os.urandom(4096))
            with open(f"{tree}/{number}", "wb") as file:
                file.write(os.urandom(4096))
        cluster.fs("sync", tree, ":/tree")
        self.assertEqual(gauge(cluster.nodes[0], "full"), 0)

    def test_inline_content_of_all_buckets_and_gateways_stays_within_its_limit(self):
        cluster = start_with_s3(self.cluster(**{"s3-inline-memory": "128KiB"}))
        gateways = [S3(node.s3_port) for node in cluster.nodes]
        buckets = ["first", "second"]
        for bucket in buckets:
            gateways[0].put(bucket)
        stored = {f"{buckets[i % 2]}/{i}": os.urandom(4096) for i in range(60)}
        for i, (path, data) in enumerate(stored.items()):
            gateways[i % 3].put(path, data)
        stored["first/batched"] = os.urandom(4096)
        batch = [{"delete": "missing"}, {"put": "batched", "data": b64(stored["first/batched"])}]
        self.expect("200", gateways[1].batch("first", *batch))
        inline = len(stored) - sum(len(blobs_of(cluster, bucket)) for bucket in buckets)
        self.assertTrue(16 <= inline <= 32, inline)
        for path, data in stored.items():
            self.assertEqual(gateways[2].get(path).body, data)


if __name__ == "__main__":
    harness.main()
