"""A node's use of its disk follows its data."""
import os
import subprocess
import unittest

from paged_kit import PagedTest, content_of, key_of
from s3_kit import MIB, wait_until

# isort: split
import harness


class DiskSpace(PagedTest):
    def used_bytes(self):
        return int(harness.run(["du", "-sB1", self.node.data_dir]).stdout.split()[0])

    def test_at_rest_overwritten_objects_leave_little_behind(self):
        self.begin(self.cluster(size=1))
        for _ in range(200):
            self.load(100)
        wait_until("the log is gone", lambda: self.used_bytes() < 32 * MIB, 60)

        def is_accounted():
            lines = self.node.get("/metrics")[1].decode().splitlines()
            total = sum(float(line.split()[1]) for line in lines if line.startswith("sandstore_disk_used_bytes{"))
            return abs(total - self.used_bytes()) < MIB
        wait_until("the account agrees with the file system", is_accounted)
        self.assertRegex(self.command(0, "status", "--disk-usage"), "(?i)garbage")

    def test_a_stalled_backup_keeps_only_the_chunks_that_it_can_reach(self):
        self.begin(self.cluster(size=1))
        old = os.urandom(80 * MIB)
        self.store.put("/file", old)
        self.load(600)  # The stream stalls in these rows, which precede the files.
        with harness.spawn([harness.SANDSTORE, "backup", "create", "-", f"--servers={self.store.servers()}"],
                           stdout=subprocess.PIPE) as backup:
            stream = backup.stdout.read(MIB)
            self.store.put("/file", os.urandom(60 * MIB))
            self.store.fs("rm", "/file")
            wait_until("the newer content is gone", lambda: self.used_bytes() < 120 * MIB, 60)
            stream += backup.stdout.read()
        self.assertTrue(old in stream)

    def begin_on_small_disk(self):
        cluster = self.cluster(size=1, **{"state-cache": "4MiB"})
        folder = cluster.nodes[0].data_dir
        os.makedirs(folder, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=160m", "tmpfs", folder], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", folder], check=True)
        self.begin(cluster)

    @unittest.skipUnless(os.geteuid() == 0, "mounting a small file system needs root")
    def test_health_names_a_disk_that_is_full_of_objects(self):
        self.begin_on_small_disk()
        count, content = 0, os.urandom(4 * MIB)
        while (answer := self.s3.ask("PUT", f"data/{count}", None, content)).status == 200:
            count += 1
        self.assertEqual(answer.status, 507)
        servers = f"--servers={self.store.servers()}"  # Without it, a node on the default HTTP port would answer.
        wait_until("health warns, and succeeds", lambda: "disk: the disk is full" in self.command(0, "health", servers))
        self.assertEqual(self.s3.get("data/0").body, content)
        self.s3.ok("DELETE", "data/0")

    @unittest.skipUnless(os.geteuid() == 0, "mounting a small file system needs root")
    def test_deleting_at_random_keys_frees_a_full_disk(self):
        self.begin_on_small_disk()
        count = 0
        while (answer := self.put_many(range(count, count + 100))).status == 200:
            count += 100
        self.assertEqual(answer.status, 507)
        self.assertEqual(self.s3.get(f"data/{key_of(0)}").body, content_of(0))
        for first in range(0, count, 100):
            deletes = ({"delete": key_of(number)} for number in range(first, first + 100))
            self.assertEqual(self.s3.batch("data", *deletes).status, 200)
        wait_until("the space is free", lambda: self.used_bytes() < 40 * MIB, 60)
        wait_until("writes resume", lambda: self.put_many([0]).status == 200)


if __name__ == "__main__":
    harness.main()
