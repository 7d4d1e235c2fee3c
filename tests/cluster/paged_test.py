"""Replicated state on disk, with real nodes: more data than memory, and the operations on it."""
import os
import pathlib
import shutil
import signal

import harness
from harness import BINARY_DIR, SANDSTORE, ClusterTest, clean_environment, run, wait_until

THOUSANDS = {"rows": 60, "files": 20}
SMALL = {"state-memory": "4MiB"}


def load(cluster, action):
    for kind, thousands in THOUSANDS.items():
        done = run([f"{BINARY_DIR}/bench/scale_load", cluster.servers(), kind, action, "0", str(thousands)])
        assert done.returncode == 0, done.stderr.decode()


def tables(node, folder="**"):
    return sorted(pathlib.Path(node.data_dir).glob(f"{folder}/pages-*/*.ldb"))


def damage(files):
    for file in files:
        file.write_bytes(bytes(file.stat().st_size))


class PagedState(ClusterTest):
    def command(self, cluster, *words):
        done = cluster.sandstore(*words)
        self.assertEqual(done.returncode, 0, done.stdout.decode() + done.stderr.decode())

    def filled(self, cluster):
        cluster.start().await_ready()
        load(cluster, "fill")
        return cluster

    def test_lost_and_damaged_replicas_are_rebuilt_and_one_of_them_can_be_recovered_alone(self):
        cluster = self.filled(self.cluster(**SMALL, **{"range-size": "8MiB", "snapshot-log-size": "16MiB"}))
        damaged, emptied, other = cluster.nodes
        for node in (damaged, emptied):
            wait_until("the cluster is healthy", lambda: other.get("/health")[0] == 200)
            node.kill()
            files = tables(node)
            self.assertTrue(files)
            if node is damaged:
                damage(files)
            else:
                shutil.rmtree(node.data_dir)
            node.start()
            load(cluster, "verify")
            wait_until("the old pages are gone", lambda files=files: not any(file.exists() for file in files))
            cluster.await_ready()
            cluster.await_equal_state()
        self.assertIn("rebuilding it from another replica", damaged.log())
        self.command(cluster, "fsck")
        for node in cluster.nodes:
            node.kill()
        self.command(cluster, "cluster", "recover", f"--data-dir={damaged.data_dir}", "--force")
        damaged.start()
        cluster.await_leader()
        self.command(cluster, "cluster", "recover-tables", "--force")
        load(cluster, "verify")

    @harness.long_running
    def test_pages_are_encrypted_survive_key_rotation_and_return_their_space(self):
        cluster = self.filled(self.cluster(size=1, **SMALL))
        node = cluster.nodes[0]
        node.kill()
        self.assertTrue(any(b"v" * 200 in file.read_bytes() for file in tables(node)))
        key = pathlib.Path(cluster.folder, "master.key")
        key.write_text("0123456789abcdef" * 2)
        node.flags["encryption-key-file"] = key
        wait_until("the node is ready", node.start().ready)
        key.write_text("fedcba9876543210" * 2)
        node.child.send_signal(signal.SIGUSR1)
        wait_until("the key is rotated", lambda: "Key rotation finished" in node.log())
        node.kill()
        self.assertFalse(any(b"v" * 200 in file.read_bytes() for file in tables(node)))
        node.start()
        load(cluster, "verify")

        def disk_bytes():
            return sum(file.stat().st_size for file in tables(node))
        full_bytes = wait_until("the files are counted", disk_bytes)
        self.command(cluster, "kv", "del", "--table=scale", "0", "g")
        cluster.fs("rm", "-r", "/scale")
        wait_until("the space is free", lambda: disk_bytes() < full_bytes / 5)

    @harness.long_running
    def test_backups_keep_a_large_namespace_in_temporary_files(self):
        source, target = (self.cluster(size=1, **SMALL, **{"inline-size": "64KiB"}).start() for _ in range(2))
        folder = pathlib.Path(source.folder)
        files = {str(number): os.urandom(60_000) for number in range(700)}
        (folder / "tree").mkdir()
        for name, content in files.items():
            (folder / "tree" / name).write_bytes(content)
        (folder / "key").write_text(os.urandom(16).hex())
        for cluster in (source, target):
            cluster.await_ready()
        source.fs("sync", f"{folder}/tree", ":/tree")
        for cluster, action in ((source, "create"), (target, "restore")):
            self.command(cluster, "backup", action, f"{folder}/backup", f"--encryption-key-file={folder}/key")
        target.fs("sync", ":/tree", f"{folder}/copy")
        self.assertTrue({file.name: file.read_bytes() for file in (folder / "copy").iterdir()} == files)

        streamed = run([SANDSTORE, "backup", "create", "-"],
                       env=clean_environment(SANDSTORE_SERVERS=source.servers(), TMPDIR=f"{folder}/missing"))
        self.assertEqual(streamed.returncode, 0, streamed.stderr)
        self.assertIn(b"memory is used instead", streamed.stderr)
        self.assertIn(files["0"], streamed.stdout)

    def test_a_single_node_names_the_damage_and_serves_the_rest(self):
        cluster = self.filled(self.cluster(size=1, **SMALL))
        node = cluster.nodes[0]
        node.kill()
        damage(tables(node, "group-*/snapshots"))
        node.start()
        self.assertRegex(cluster.sandstore("kv", "list", "--table=scale").stderr.decode(), "is damaged.*backup")
        wait_until("health names the table", lambda: b"scale" in node.get("/health")[1])
        self.assertEqual(len(cluster.fs("ls", "/scale").split()), THOUSANDS["files"])
        self.command(cluster, "kv", "drop", "scale")
        wait_until("the node is healthy", lambda: node.get("/health")[0] == 200)

    def test_damage_is_reported_although_the_error_quotes_a_byte_that_is_not_utf8(self):
        cluster = self.filled(self.cluster(size=1, **SMALL))
        node = cluster.nodes[0]
        node.kill()
        for pointer in pathlib.Path(node.data_dir).glob("snapshots/pages-*/CURRENT"):
            pointer.write_bytes(b"\xcd" + pointer.read_bytes()[1:])  # One flipped bit in "MANIFEST".
        node.start()
        wait_until("health names the damage", lambda: b"is damaged on disk" in node.get("/health")[1])
        for command in ("status", "fsck"):
            done = cluster.sandstore(command)
            self.assertIn(rb"\xcdANIFEST", done.stdout, done.stderr)


if __name__ == "__main__":
    harness.main()
