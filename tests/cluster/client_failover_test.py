"""A running client stays with its cluster when the nodes of its --servers fail or are replaced."""
import errno
import fcntl
from pathlib import Path

from harness import PATIENCE_S, ClusterTest, main
from mount_test import MountTest


def kill_leader(cluster, leader):
    leader.kill()
    cluster.await_leader(besides=leader.node_id)


class Commands(ClusterTest):
    def test_they_outlast_their_only_server(self):
        cluster = self.cluster().start()
        leader = cluster.await_ready()
        only = f"--servers={leader.address}"
        cluster.sandstore("kv", "put", "key", "first", check=True)
        watcher = self.begin_sandstore(cluster, "kv", "watch", "--since=1", only)
        self.assertIn(b"PUT key first", watcher.stdout.readline())
        holder = self.begin_sandstore(cluster, "lock", only, "/job", "--", "sh", "-c", "echo held; exec cat")
        self.assertEqual(holder.stdout.readline(), b"held\n")
        upload = self.begin_sandstore(cluster, "fs", "put", only, "-", "/upload")
        part = bytes(range(256)) * (1 << 17)  # More than the command buffers before it contacts the cluster.
        upload.stdin.write(part)

        kill_leader(cluster, leader)

        self.assertEqual((upload.communicate(b"end")[1], upload.returncode), (b"", 0))
        self.assertTrue(cluster.cat("/upload") == part + b"end")
        self.assertEqual((holder.communicate()[1], holder.returncode), (b"", 0))
        cluster.sandstore("lock", "--wait=0", "/job", "--", "true", check=True)
        cluster.sandstore("kv", "put", "key", "second", check=True)
        self.assertIn(b"PUT key second", watcher.stdout.readline())


class Mounts(MountTest):
    def assert_outlasts(self, cluster, servers, change_cluster):
        """A locked file stays open, locked and writable, though the mount is idle during the change."""
        point = self.mount(cluster, "early", f"--servers={servers}", f"--timeout={PATIENCE_S:.0f}s")
        with Path(point, "file").open("wb", 0) as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            file.write(b"before, ")
            change_cluster()
            file.write(b"after")
            with Path(self.mount(cluster, "late"), "file").open("rb") as other, self.assertRaises(OSError) as refusal:
                fcntl.flock(other, fcntl.LOCK_EX | fcntl.LOCK_NB)
            self.assertEqual(refusal.exception.errno, errno.EAGAIN)
        self.assertEqual(cluster.cat("/file"), b"before, after")

    def test_it_outlasts_its_only_server(self):
        cluster = self.cluster().start()
        leader = cluster.await_ready()
        self.assert_outlasts(cluster, leader.address, lambda: kill_leader(cluster, leader))

    def test_it_outlasts_the_replacement_of_all_its_servers(self):
        cluster = self.cluster(**{"repair-interval": "500ms"}).start()
        leader = cluster.await_ready()

        def replace_all():
            # The leader goes last and without warning, so no redirect names a new node.
            for old in [node for node in cluster.nodes if node is not leader]:
                new = cluster.join(f"new-{old.node_id}")
                new.start()
                cluster.sandstore("cluster", "replace", old.node_id, new.node_id, new.address,
                                  timeout=4 * PATIENCE_S, check=True)
                old.kill()
            kill_leader(cluster, leader)

        self.assert_outlasts(cluster, cluster.servers(), replace_all)


if __name__ == "__main__":
    main()
