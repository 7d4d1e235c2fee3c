"""On three hosts with two drives each, every writer gets the scheme that follows from the members."""
import os
import re

from s3_kit import MIB, S3, start_with_s3

# isort: split
from harness import ClusterTest, main, run, wait_until


class AutoCoding(ClusterTest):
    def setUp(self):
        self.site = self.cluster(size=6, **{"repair-interval": "200ms", "recode-after": "0s", "code-after": "1h"})
        for number, node in enumerate(self.site.nodes):
            node.flags["host"] = f"host-{number // 2}"
        start_with_s3(self.site)
        wait_until("the labels are known", lambda: b"Erasure coding: 4+2 (auto)" in self.site.fs("df"))
        self.s3 = S3(self.site.nodes[0].s3_port)
        self.s3.put("data")
        self.backup = f"{self.site.folder}/backup"
        self.content = os.urandom(12 * MIB)

    def coded_mib(self):
        found = re.search(r"([\d.]+) MiB are erasure coded, with ([\d.]+) MiB", self.site.fs("df").decode())
        return (float(found[1]), float(found[2])) if found else (0, 0)

    def writers(self, name):
        """Each stores `content` once."""
        def in_parts():
            upload, parts = self.s3.begin_upload(f"data/{name}-parts", [self.content[:6 * MIB], self.content[6 * MIB:]])
            self.assertEqual(self.s3.complete(f"data/{name}-parts", upload, parts).status, 200)

        def as_small_objects():
            for i in range(12):
                self.s3.put(f"data/{name}-{i}", self.content[i * MIB:(i + 1) * MIB])

        def through_the_mount():
            with open(f"{self.mounted}/{name}-mounted", "wb") as file:
                file.write(self.content)
                os.fsync(file.fileno())

        def by_restore():
            done = self.site.sandstore("backup", "restore", self.backup, "--path=/healthy", f"--into=/{name}-restored")
            self.assertEqual(done.returncode, 0, done.stderr)

        def put():
            self.site.put(f"/{name}", self.content)
            if not os.path.exists(self.backup):
                self.assertEqual(self.site.sandstore("backup", "create", self.backup).returncode, 0)
        found = {"put": put, "restore": by_restore,
                 "S3": lambda: self.s3.put(f"data/{name}", self.content), "multipart": in_parts,
                 "small objects": as_small_objects}
        return {**found, "mount": through_the_mount} if self.mounted else found

    def mount(self):
        self.mounted = None
        if os.geteuid() != 0 or not os.access("/dev/fuse", os.R_OK | os.W_OK):
            return
        self.mounted = f"{self.site.folder}/mounted"
        os.mkdir(self.mounted)
        done = self.site.sandstore("mount", self.mounted)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.addCleanup(run, ["umount", self.mounted])

    def check_writers(self, name, parity_mib):
        for writer, write in self.writers(name).items():
            data, parity = self.coded_mib()
            write()
            wait_until(f"{writer} has stored stripes", lambda data=data: self.coded_mib()[0] >= data + 12)
            self.assertEqual(self.coded_mib(), (data + 12, parity + parity_mib), writer)

    def test_writes_keep_their_parity_without_a_host_and_are_recoded(self):
        self.mount()
        self.check_writers("healthy", 6)
        away = self.site.nodes[4:]
        for node in away:
            node.kill()
        self.site.await_leader()
        fix_scheme = ("s3", "redundancy", "s3://data", "--coding=4+2")
        wait_until("the leader misses both drives", lambda: b"only 4 such" in self.site.sandstore(*fix_scheme).stderr)
        self.check_writers("degraded", 12)
        self.assertTrue(self.s3.get("data/healthy").body == self.content)

        for node in away:
            node.start()
        self.site.await_leader()
        data = self.coded_mib()[0]
        self.assertEqual(self.site.sandstore("cluster", "recode", "start").returncode, 0)
        wait_until("the job has ended", lambda: b"no recoding" in self.site.sandstore("cluster", "recode").stdout)
        wait_until("the old stripes are gone", lambda: self.coded_mib() == (data, data / 2))
        for node in self.site.nodes[2:4]:
            node.kill()
        self.site.await_leader()
        self.assertTrue(self.site.cat("/degraded") == self.content)
        self.assertTrue(self.s3.get("data/degraded-parts").body == self.content)

    def test_a_replication_factor_ends_the_default_and_auto_can_be_set(self):
        self.site.fs("mkdir", "/own")
        self.site.fs("setcopies", "3", "/own")
        self.site.put("/own/replicated", self.content)
        self.assertEqual(self.coded_mib(), (0, 0))
        self.site.fs("setcoding", "auto", "/own")
        self.assertIn(b"Coding: auto (set here)", self.site.fs("stat", "/own"))
        self.site.put("/own/coded", self.content)
        self.assertEqual(self.coded_mib(), (12, 6))
        self.site.fs("setcopies", "2", "/")
        self.assertIn(b"Erasure coding: 4+2 (auto)", self.site.sandstore("s3", "redundancy", "s3://data").stdout)
        self.assertEqual(self.site.sandstore("fsck", "--settle=0s").returncode, 0)


if __name__ == "__main__":
    main()
