"""A node on btrfs turns off copy-on-write for new directories. Needs root, loop devices and btrfs."""
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from harness import ClusterTest, main, wait_until


def has_copy_on_write(path):
    attributes = subprocess.run(["lsattr", "-d", path], capture_output=True, text=True, check=True).stdout
    return "C" not in attributes.split()[0]


@unittest.skipUnless(os.geteuid() == 0 and os.path.exists("/dev/loop-control") and shutil.which("mkfs.btrfs")
                     and "btrfs" in Path("/proc/filesystems").read_text(), "needs root, loop devices and btrfs")
class Btrfs(ClusterTest):
    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-btrfs-")))
        self.mount = folder / "mount"
        self.mount.mkdir()
        with open(folder / "image", "wb") as image:
            image.truncate(4 << 30)
        subprocess.run(["mkfs.btrfs", "-q", folder / "image"], check=True, capture_output=True)
        subprocess.run(["mount", "-o", "loop", folder / "image", self.mount], check=True)
        self.addCleanup(subprocess.run, ["umount", self.mount], check=True)

    def test_only_new_directories_lose_copy_on_write_and_only_without_the_flag(self):
        cluster = self.cluster()
        for node in cluster.nodes:
            node.data_dir = str(self.mount / node.node_id)
            node.flags["chunk-dirs"] = f"{node.data_dir}-disk"
            os.mkdir(node.flags["chunk-dirs"])
        changed, kept, _ = cluster.nodes
        kept.flags["keep-copy-on-write"] = "true"
        cluster.start().await_leader()
        content = os.urandom(100_000)
        cluster.put("/file", content)
        kept.kill()
        del kept.flags["keep-copy-on-write"]
        kept.start()
        wait_until("it is ready", kept.ready)
        self.assertEqual(cluster.cat("/file"), content)
        for node in (changed, kept):
            for directory in (Path(node.data_dir, "log"), Path(node.flags["chunk-dirs"], "chunks")):
                self.assertEqual(has_copy_on_write(directory), node is kept, directory)
        self.assertTrue(has_copy_on_write(kept.data_dir))
        self.assertFalse(has_copy_on_write(max(Path(changed.data_dir, "log").iterdir())))


if __name__ == "__main__":
    main()
