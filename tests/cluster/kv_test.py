"""Tables of keys and values: groups of their own, beside the files, on the same nodes."""
import glob
import http.client
import json
import os
import signal
import subprocess

import harness
from harness import SANDSTORE, ClusterTest, clean_environment, wait_until


class Tables(ClusterTest):
    def tables(self, **flags):
        cluster = self.cluster(**flags).start()
        cluster.await_ready()
        return cluster

    def kv(self, cluster, *words, code=0):
        done = cluster.sandstore("kv", *words)
        self.assertEqual(done.returncode, code, done.stderr.decode())
        return done.stdout.decode() if code == 0 else done.stderr.decode()

    def test_values_are_kept_through_the_loss_of_any_node_and_a_restart_of_all(self):
        cluster = self.tables()
        self.kv(cluster, "put", "colour", "green")
        self.kv(cluster, "put", "--table=other", "colour", "red")
        for node in cluster.nodes:
            node.kill()
            self.assertEqual(self.kv(cluster, "get", "colour"), "green\n")
            self.kv(cluster, "put", f"without/{node.node_id}", "1")
            node.start()
        cluster.await_leader()
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        self.assertEqual(self.kv(cluster, "get", "colour"), "green\n")
        self.assertEqual(self.kv(cluster, "get", "--table=other", "colour"), "red\n")
        self.assertEqual(self.kv(cluster, "list", "--prefix", "--keys-only", "without/").split(),
                         [f"without/{node.node_id}" for node in cluster.nodes])

    def test_a_table_that_is_made_while_a_node_is_down_takes_rows(self):
        cluster = self.tables()
        cluster.nodes[2].kill()
        self.kv(cluster, "put", "colour", "green")

    def test_a_change_is_made_only_if_nobody_was_faster(self):
        cluster = self.tables()
        self.kv(cluster, "put", "--if-absent", "leader", "a")
        exists = self.kv(cluster, "put", "--if-absent", "leader", "b", code=1)
        self.assertRegex(exists, r"leader: compare-and-swap failed: expected no key .* exists at version \d+\n")
        version = int(exists.split()[-1])
        self.assertIn(f"expected version {version + 7}, found version {version}\n",
                      self.kv(cluster, "put", f"--if-version={version + 7}", "leader", "b", code=1))
        self.assertIn(f"expected version {version}, found no such key",
                      self.kv(cluster, "put", f"--if-version={version}", "other", "b", code=1))
        self.kv(cluster, "put", "--if=a", "leader", "b")
        self.assertIn("a different value", self.kv(cluster, "del", "--if=a", "leader", code=1))
        self.kv(cluster, "del", "--if=b", "leader")
        self.assertIn("no such key", self.kv(cluster, "get", "leader", code=1))

    def test_rows_go_with_their_lease_and_who_watches_hears_of_it(self):
        cluster = self.tables()
        self.kv(cluster, "put", "here/kept", "1")  # Creates the table.
        output = os.path.join(cluster.folder, "watched")
        with open(output, "wb") as file:
            watcher = subprocess.Popen([SANDSTORE, "kv", "watch", "--prefix", "here/"], stdout=file,
                                       env=clean_environment(SANDSTORE_SERVERS=cluster.servers()))
        self.addCleanup(watcher.wait)
        self.addCleanup(watcher.kill)

        def told():
            with open(output, encoding="ascii") as file:
                return [line.split(" ", 1)[1] for line in file.read().splitlines()]

        # What was put before the watcher began it is not told.
        def put_until_told():
            self.kv(cluster, "put", "here/kept", "1")
            return told()

        def put_under_lease():
            lease = self.kv(cluster, "lease", "--ttl=2s").strip()
            return cluster.sandstore("kv", "put", "here/a", "1", f"--lease={lease}").returncode == 0

        wait_until("the watcher hears of a row", put_until_told)
        wait_until("a row is attached to a lease before that expires", put_under_lease)
        wait_until("the row is gone", lambda: "DELETE here/a" in told())
        self.assertIn("PUT here/a 1", told())
        self.assertEqual(self.kv(cluster, "list", "--keys-only"), "here/kept\n")

    def test_no_condition_is_dropped(self):
        cluster = self.tables(size=1)
        self.kv(cluster, "put", "owner", "ada")
        self.kv(cluster, "put", "jobs/1", "x")
        for condition in ("--if=", "--if-version=0"):
            self.kv(cluster, "put", condition, "owner", "bob", code=1)
            self.kv(cluster, "del", condition, "owner", code=1)
        for condition in ("--if=", "--if=x", "--if-version=3"):
            self.assertIn("no such key", self.kv(cluster, "del", condition, "missing", code=1))
            self.kv(cluster, "del", condition, "--prefix", "jobs/", code=1)
        self.kv(cluster, "del", "--prefix", "jobs/", "jobs/0", code=2)
        self.assertEqual(self.kv(cluster, "list").split(), ["jobs/1", "x", "owner", "ada"])
        version, value = self.kv(cluster, "get", "--with-version", "owner").split()
        self.kv(cluster, "put", f"--if-version={version}", "--if=bob", "owner", "eve", code=1)
        self.kv(cluster, "put", f"--if-version={version}", f"--if={value}", "owner", "bob")
        self.kv(cluster, "put", "--if-version=0", "new", "1")
        for flag in ("--name=", "--type=", "--size=", "--newer=", "--older="):
            self.assertEqual(cluster.sandstore("fs", "find", flag).returncode, 2, flag)
        self.assertEqual(cluster.sandstore("lock", "--slots=2", "--meet=1", "/lock", "--", "true").returncode, 2)
        node = cluster.nodes[0]
        for header in ("If-Match", "If-None-Match", "If-Unmodified-Since"):
            connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=30)
            self.addCleanup(connection.close)
            connection.request("POST", "/cluster/nodes/nobody/drain", "{}", {header: ""})
            self.assertIn(b"conditional headers", connection.getresponse().read())

    def watcher(self, cluster, table, *flags):
        """Returns a `kv watch` that has delivered a change."""
        self.kv(cluster, "put", f"--table={table}", "key", "first")
        watcher = self.begin_sandstore(cluster, "kv", "watch", f"--table={table}", "--since=1", *flags)
        self.assertIn(b"PUT key first", watcher.stdout.readline())
        return watcher

    def assertEnds(self, watcher, reason):
        self.assertIn(reason, watcher.communicate(timeout=60)[1].decode())
        self.assertEqual(watcher.returncode, 1)

    def test_a_watch_delivers_or_says_why_it_cannot(self):
        cluster = self.tables(size=1)
        dropped, recreated = (self.watcher(cluster, table) for table in ("dropped", "recreated"))
        kept = self.watcher(cluster, "kept", "--timeout=5m")  # It must outlast the restart of the node.
        recreated.send_signal(signal.SIGSTOP)  # It must not see the moment without a table.
        self.kv(cluster, "drop", "dropped", "recreated")
        self.kv(cluster, "put", "--table=recreated", "key", "second")
        recreated.send_signal(signal.SIGCONT)
        self.assertEnds(dropped, "the table does not exist")
        self.assertEnds(recreated, "recreated")
        self.assertIn("watch history", self.kv(cluster, "watch", "--table=kept", "--since=999999", code=1))
        impatient = self.watcher(cluster, "other", "--timeout=3s")
        cluster.nodes[0].kill()
        self.assertEnds(impatient, "cannot watch group")
        cluster.nodes[0].start()
        self.kv(cluster, "put", "--table=kept", "key", "second")
        self.assertIn(b"PUT key second", kept.stdout.readline())

    def replicas(self, cluster):
        return self.kv(cluster, "tables").split()[-1].split(",")

    def test_a_node_that_a_table_needs_may_not_be_stopped(self):
        cluster = self.tables(size=5)
        self.kv(cluster, "put", "colour", "green")
        lost, needed, _ = map(cluster.node, self.replicas(cluster))
        spare = next(node for node in cluster.nodes if node.node_id not in self.replicas(cluster))
        lost.kill()
        wait_until("the table is the reason", lambda: b"table default" in needed.get("/health?maintenance")[1])
        wait_until("a node without it may go", lambda: spare.get("/health?maintenance")[0] == 200)
        lost.start()
        wait_until("it may be stopped again", lambda: needed.get("/health?maintenance")[0] == 200)

    def test_replicas_move_off_a_node_that_is_removed(self):
        cluster = self.tables(size=4)
        for i in range(50):
            self.kv(cluster, "put", f"row/{i:02}", str(i))
        held = self.replicas(cluster)
        self.assertEqual(len(held), 3)
        shown = json.loads(cluster.sandstore("cluster", "groups", "--json").stdout)
        self.assertEqual([group["kind"] for group in shown], ["files", "table"])
        self.assertEqual([replica["node"] for replica in shown[1]["replicas"]], held)
        gone = next(node for node in cluster.nodes if node.node_id == held[0])
        removed = cluster.sandstore("cluster", "remove", gone.node_id, timeout=90)
        self.assertEqual(removed.returncode, 0, removed.stderr.decode())
        self.assertNotIn(gone.node_id, self.replicas(cluster))
        self.assertEqual(len(self.replicas(cluster)), 3)
        gone.kill()
        self.assertEqual(len(self.kv(cluster, "list", "--keys-only").splitlines()), 50)
        # Whoever is left can lose one more.
        other = next(node for node in cluster.nodes if node.node_id == self.replicas(cluster)[0])
        other.kill()
        self.assertEqual(self.kv(cluster, "get", "row/49"), "49\n")

    def test_a_table_that_grows_is_split_and_looks_like_one(self):
        cluster = self.tables(range_rows=40)
        keys = [f"row/{i:03}" for i in range(100)]
        output = os.path.join(cluster.folder, "watched")
        self.kv(cluster, "put", keys[0], "first")
        with open(output, "wb") as file:
            watcher = subprocess.Popen([SANDSTORE, "kv", "watch", "--since=1"], stdout=file,
                                       env=clean_environment(SANDSTORE_SERVERS=cluster.servers()))
        self.addCleanup(watcher.wait)
        self.addCleanup(watcher.kill)

        def told():
            with open(output, encoding="ascii") as file:
                return [line.split(" ", 1)[1] for line in file.read().splitlines()]

        wait_until("the watcher has heard of the first row", told)
        lease = self.kv(cluster, "lease", "--ttl=1h").strip()
        for key in keys:
            self.kv(cluster, "put", f"--lease={lease}", key, "value")

        def ranges():
            return len(self.kv(cluster, "tables").splitlines())

        wait_until("the table has several ranges", lambda: ranges() > 2)
        self.assertEqual(self.kv(cluster, "list", "--keys-only").split(), keys)
        self.assertEqual(self.kv(cluster, "get", keys[-1]), "value\n")
        expected = sorted([f"PUT {keys[0]} first"] + [f"PUT {key} value" for key in keys])
        wait_until("the watcher has heard of every row", lambda: len(told()) >= len(expected))
        self.assertEqual(sorted(told()), expected)
        # One that the ranges have not inherited.
        later = self.kv(cluster, "lease", "--ttl=1h").strip()
        self.kv(cluster, "put", f"--lease={later}", "row/999", "value")
        self.kv(cluster, "lease", "--ttl=0s", later)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        self.assertEqual(self.kv(cluster, "list", "--keys-only").split(), keys)
        self.kv(cluster, "lease", "--ttl=0s", lease)  # It ends in every range.
        self.assertEqual(self.kv(cluster, "list"), "")

    def test_a_table_that_shrinks_is_one_range_again(self):
        cluster = self.tables(range_rows=40, repair_delay="10s")
        keys = [f"row/{i:03}" for i in range(60)]
        for key in keys:
            self.kv(cluster, "put", key, "value")

        def ranges():
            return len(self.kv(cluster, "tables").splitlines())

        wait_until("the table has several ranges", lambda: ranges() > 1)
        self.kv(cluster, "del", "row/003", "row/057")
        wait_until("they are one again", lambda: ranges() == 1)
        left = keys[:3] + keys[57:]
        self.assertEqual(self.kv(cluster, "list", "--keys-only").split(), left)
        self.kv(cluster, "put", "--if=value", keys[-1], "other")
        shown = json.loads(cluster.sandstore("cluster", "groups", "--json").stdout)
        self.assertIn(True, [group["merged"] for group in shown])
        # A merged table is saved like any other.
        folder = os.path.join(cluster.folder, "backups")
        saved = cluster.sandstore("backup", "create", folder)
        self.assertEqual(saved.returncode, 0, saved.stderr.decode())
        self.kv(cluster, "drop", "default")
        restored = cluster.sandstore("backup", "restore", folder, "--only=tables")
        self.assertEqual(restored.returncode, 0, restored.stderr.decode())
        self.assertEqual(self.kv(cluster, "list", "--keys-only").split(), left)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        self.assertEqual(self.kv(cluster, "get", keys[-1]), "other\n")
        self.assertEqual(self.kv(cluster, "list", "--keys-only").split(), left)

    def test_a_table_that_is_dropped_leaves_nothing_behind(self):
        cluster = self.tables()
        self.kv(cluster, "put", "--table=gone", "a", "1")
        self.assertIn("gone", self.kv(cluster, "tables"))
        held = [os.path.join(node.data_dir, "groups") for node in cluster.nodes]

        def files():
            markers = [name for folder in held for name in os.listdir(folder) if name != "log"]
            return markers + [name for node in cluster.nodes for name in os.listdir(node.data_dir)
                              if name.startswith("group-")]

        self.assertNotEqual(files(), [])
        self.kv(cluster, "drop", "gone")
        wait_until("the group's files are removed", lambda: not files())
        for words in (("get", "--table=gone", "a"), ("list", "--table=gone"), ("drop", "gone")):
            self.assertEqual(self.kv(cluster, *words, code=1), "sandstore: table gone: the table does not exist\n")

    def test_dropped_tables_hold_no_space_and_old_leftovers_go_at_startup(self):
        cluster = self.tables(size=1, **{"range-rows": 4})
        node = cluster.nodes[0]
        for i in range(5):  # The upper half of a split starts with a snapshot.
            self.kv(cluster, "put", "--table=gone", f"row-{i}", "x")

        def open_files():
            return subprocess.run(["ls", "-l", f"/proc/{node.child.pid}/fd"], capture_output=True, text=True,
                                  check=False).stdout.splitlines()

        def directories():
            return [name for name in os.listdir(node.data_dir) if name.startswith("group-")]

        wait_until("the table has a snapshot", lambda: glob.glob(f"{node.data_dir}/group-*/snapshots/*.snap"))
        self.kv(cluster, "drop", "gone")
        wait_until("its directory is removed", lambda: not directories())
        wait_until("its files are closed", lambda: not any("/group-" in path for path in open_files()))
        node.kill()
        for group in (7, 8):  # Earlier releases left such directories behind.
            os.makedirs(os.path.join(node.data_dir, f"group-{group}", "snapshots"))
        with open(os.path.join(node.data_dir, "group-7", "notes"), "w") as file:
            file.write("not Sandstore's")
        node.start()
        wait_until("only the directory with a file is left", lambda: directories() == ["group-7"])


if __name__ == "__main__":
    harness.main()
