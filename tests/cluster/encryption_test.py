"""Encryption at rest, with real nodes: nothing readable on their disks, kill -9, lost and changed keys."""
import glob
import os
import pathlib
import signal

import harness
import volumes
from harness import ClusterTest, wait_until
from load import Load

SECRET = b"a sentence that nobody else may read"


class Encryption(ClusterTest):
    def encrypted_cluster(self, **options):
        cluster = self.cluster(**options)
        self.key = self.write_key(cluster, "first", "0123456789abcdef0123456789abcdef")
        for node in cluster.nodes:
            node.flags["encryption-key-file"] = self.key
        return cluster

    @staticmethod
    def write_key(cluster, name, key):
        path = f"{cluster.folder}/{name}.key"
        with open(path, "w") as file:
            file.write(key + "\n")
        return path

    @staticmethod
    def files_with(cluster, bytes_sought):
        """In the data directories; the log files beside them are not encrypted."""
        found = []
        for node in cluster.nodes:
            for folder, _, names in os.walk(node.data_dir):
                for name in names:
                    path = os.path.join(folder, name)
                    with open(path, "rb") as file:
                        if bytes_sought in file.read():
                            found.append(os.path.relpath(path, cluster.folder))
        return found

    def fill(self, cluster):
        cluster.put("/small", SECRET)  # Inline, in the log;
        cluster.put("/large", SECRET * 50_000)  # in chunks;
        cluster.fs("mkdir", "/a-name-that-tells")
        self.assertEqual(cluster.sandstore("kv", "put", "key", SECRET.decode()).returncode, 0)
        for node in cluster.nodes:  # and all in snapshots.
            self.assertEqual(cluster.sandstore("cluster", "snapshot", node.node_id).returncode, 0)

    def filled_under_load(self):
        cluster = self.encrypted_cluster().start()
        cluster.await_ready()
        self.fill(cluster)
        load = Load(cluster, writers=4).start()
        self.addCleanup(load.kill)
        return cluster, load

    def check(self, cluster):
        self.assertEqual(cluster.cat("/small"), SECRET)
        self.assertEqual(cluster.cat("/large"), SECRET * 50_000)
        self.assertEqual(cluster.sandstore("kv", "get", "key").stdout.strip(), SECRET)

    def test_nothing_can_be_read_from_the_disks_and_all_is_there_after_kill_9(self):
        cluster, load = self.filled_under_load()
        load.await_acknowledged(100)
        for node in cluster.nodes:
            node.kill()
        self.assertEqual(self.files_with(cluster, SECRET), [])
        self.assertEqual(self.files_with(cluster, b"a-name-that-tells"), [])
        cluster.start()
        cluster.await_leader()
        load.await_acknowledged(load.acknowledged() + 50)
        load.finish()
        self.assertEqual(load.problems(), [])
        self.check(cluster)
        cluster.await_equal_state()

    def test_rot_is_found_without_the_key_and_mended_by_the_node(self):
        cluster = self.encrypted_cluster(**{"scrub-rate": "1GiB"}).start()
        cluster.await_leader()
        cluster.put("/large", SECRET * 50_000)
        node = cluster.nodes[0]
        [chunk] = wait_until("it has its copy", lambda: volumes.chunks(node.data_dir)).values()
        scrub = lambda: harness.run([harness.SANDSTORE, "scrub", node.data_dir])
        wait_until("the copy is whole", lambda: scrub().stdout == b"Chunks: 1, with 1.7 MiB. Damaged: 0.\n")
        self.assertEqual(node.terminate()[0], 0)
        with open(chunk.path, "r+b") as file:
            file.seek(chunk.data + 100_000)
            file.write(b"some bytes rot")
        found = scrub()
        self.assertEqual(found.returncode, 1)
        self.assertIn(f"at {chunk.offset} is damaged", found.stdout.decode())
        node.start()
        wait_until("its own scrub has had it mended", lambda: scrub().returncode == 0)
        self.assertEqual(harness.run([harness.SANDSTORE, "scrub", cluster.folder]).returncode, 3)

    def test_a_lost_or_wrong_key_is_refused_and_a_new_one_taken(self):
        cluster = self.encrypted_cluster(size=1).start()
        cluster.await_ready()
        self.fill(cluster)
        node = cluster.nodes[0]
        self.assertEqual(node.terminate()[0], 0)
        other = self.write_key(cluster, "second", "another key of enough length")

        del node.flags["encryption-key-file"]
        node.flags["encryption"] = "on"
        node.start()
        self.assertRefused(node, "--encryption=on needs a key")
        del node.flags["encryption"]
        node.start()
        self.assertRefused(node, "is encrypted, but no key was given: set --encryption-key-file")
        node.flags["encryption-key-file"] = other
        node.start()
        self.assertRefused(node, "was encrypted with a different key: check --encryption-key-file. Nothing was changed")

        node.flags["encryption-former-key-file"] = self.key
        node.start()
        cluster.await_leader()
        self.check(cluster)
        self.assertEqual(node.terminate()[0], 0)
        del node.flags["encryption-former-key-file"], node.flags["encryption-key-file"]
        node.flags["encryption-key-command"] = f"cat {other}"
        node.start()
        cluster.await_leader()
        self.check(cluster)

    def test_the_key_changes_under_load_though_each_node_is_killed_at_it(self):
        cluster, load = self.filled_under_load()
        other = self.write_key(cluster, "second", "another key of enough length")
        for node in cluster.nodes:
            load.await_acknowledged(load.acknowledged() + 20)
            node.kill()
            keys = pathlib.Path(node.data_dir, "keys.json")
            before = keys.read_bytes()
            node.flags.update({"encryption-key-file": other, "encryption-former-key-file": self.key})
            node.start()
            wait_until("the data keys are sealed anew, and the files are next", lambda: keys.read_bytes() != before)
            node.kill()
            del node.flags["encryption-former-key-file"]
            wait_until(f"{node.node_id} is ready", node.start().ready)
        load.finish()
        self.assertEqual(load.problems(), [])
        self.check(cluster)
        cluster.await_equal_state()

    def test_running_nodes_take_a_new_key_and_no_bad_one(self):
        cluster, load = self.filled_under_load()
        for key, said in (("short", "keep the previous key"), ("another key, long enough", "Key rotation finished")):
            pathlib.Path(self.key).write_text(key)
            for node in cluster.nodes:
                node.child.send_signal(signal.SIGUSR1)
            wait_until(said, lambda: all(said in node.log() for node in cluster.nodes))
            warnings = len(cluster.nodes) if key == "short" else 0
            wait_until(f"health has {warnings} warnings", lambda warnings=warnings: warnings == sum(
                "disk key" in problem["message"] for problem in cluster.status()["problems"]))
        self.assertEqual(cluster.sandstore("cluster", "snapshot", "node-1").returncode, 0)  # Under the new data key.
        load.finish()
        for node in cluster.nodes:
            node.kill()
        cluster.start().await_leader()
        self.assertEqual(load.failures() + load.problems(), [])
        self.check(cluster)

    @harness.long_running
    def test_it_is_turned_on_node_by_node_and_costs_no_client_an_operation(self):
        cluster = self.cluster().start()
        cluster.await_ready()
        self.fill(cluster)
        load = Load(cluster, writers=4).start()
        self.addCleanup(load.kill)
        load.await_acknowledged(20)
        key = self.write_key(cluster, "first", "0123456789abcdef0123456789abcdef")
        for node in cluster.nodes:
            wait_until(f"{node.node_id} may be stopped", lambda node=node: node.get("/health?maintenance")[0] == 200)
            self.assertEqual(node.terminate()[0], 0)
            node.flags["encryption-key-file"] = key
            node.start()
            wait_until(f"{node.node_id} is ready", node.ready)
            cluster.await_caught_up()
            load.await_acknowledged(load.acknowledged() + 20)
        load.finish()
        self.assertEqual(load.failures(), [])
        self.assertEqual(load.problems(), [])
        cluster.await_equal_state()
        wait_until("the volumes of before are rewritten", lambda: all(
            b"\nsandstore_volume_unencrypted_bytes 0\n" in node.get("/metrics")[1] and "bytes_left=0" in node.log()
            for node in cluster.nodes))
        # What was there before and what came later; old segments of the log are written over.
        self.check(cluster)
        cluster.put("/later", SECRET * 20)
        self.assertEqual(self.files_with(cluster, SECRET), [])
        self.assertEqual(self.files_with(cluster, b"a-name-that-tells"), [])

    def test_table_snapshots_are_encrypted_when_it_is_turned_on(self):
        cluster = self.cluster(size=1, **{"range-rows": "2"}).start()
        node = cluster.nodes[0]
        wait_until("it is ready", node.ready)
        value = SECRET.decode()
        for number in range(4):
            self.assertEqual(cluster.sandstore("kv", "put", f"key-{number}", value).returncode, 0)
        wait_until("the split has written a snapshot", lambda: glob.glob(f"{node.data_dir}/group-*/snapshots/*"))
        self.assertEqual(node.terminate()[0], 0)
        node.flags["encryption-key-file"] = self.write_key(cluster, "first", "0123456789abcdef0123456789abcdef")
        node.start()
        wait_until("it is ready", node.ready)
        self.assertEqual(cluster.sandstore("kv", "get", "key-0").stdout.strip().decode(), value)
        self.assertEqual(node.terminate()[0], 0)
        self.assertEqual(self.files_with(cluster, SECRET), [])


if __name__ == "__main__":
    harness.main()
