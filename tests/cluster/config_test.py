"""A node's configuration file, its reload, readiness for systemd, and a cluster that is configured by files and generic
variables alone."""
import codecs
import json
import os
import pathlib
import re
import shlex
import signal
import socket
import tempfile

import harness
from harness import SANDSTORE, ClusterTest, Process, clean_environment, run, wait_until


class FilesTest(ClusterTest):
    def setUp(self):
        super().setUp()
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-"))

    def write(self, content, name="node.yaml"):
        path = pathlib.Path(self.folder, name)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return str(path)


class ConfigFile(FilesTest):
    def refused(self, why, *arguments, **variables):
        done = run([SANDSTORE, *arguments], env=clean_environment(**variables), text=True)
        self.assertEqual(done.returncode, 2, done.stderr)
        self.assertRegex(done.stderr, why)

    def test_mistakes_are_refused_with_their_line(self):
        for content, why in [
                ("# A comment\ndata-dri: /x\n", r':2: unknown key "data-dri": did you mean data-dir\?'),
                ("max-shards: 1\nmax_shards: 2\n", ":2: max_shards is already set on line 1"),
                ("\nlog-level: loud\n", r':2: bad value "loud" for log-level: expected debug\|'),
                ("node-id: not an id\n", ":1: bad value"),  # Although the command line overrides it.
                ("insecure: maybe\n", ":1: bad value"),
                ("log-dir:\n\n\ninsecure: true\n", ":1: expected a value for log-dir, but found nothing"),
                ("data-dir: [/a, /b]\n", ":1: data-dir takes one value, not a list"),
                ("search:\n  listen: a:1\n", ":1: expected a value for search, but found a nested mapping"),
                ("zones: &a x\nracks: *a\n", ":2: .* an alias"),
                ("log-dir: !env HOME\n", ":1: .* the tag !env"),
                ("- listen\n", ':1: expected "flag: value"'),
                ("listen=:1\n", ':1: expected "flag: value"'),
                ("insecure: true\n---\nlog-level: info\n", ":2: expected one YAML document"),
                (",", ":1: "),
                ("roles: " + "[" * 100_000, ":1: "),
                ("a: b\n\x04tls: required\n", ":2: unexpected control character"),
                ('data-dir: "/a\\0b"\n', ":1: bad value"),
                ("config: other.yaml\n", ":1: .* cannot name another"),
                ("chunk-memory: 1GiB\n", ":1: chunk-memory needs CHUNK_STORE=memory"),
                ("#" * (2 << 20), ": .* at most 1 MiB")]:
            with self.subTest(content[:40]):
                self.refused("node.yaml" + why, "node", "--node-id=n", f"--config={self.write(content)}")
        self.refused("missing.yaml .*SANDSTORE_CONFIG.*No such file", "node",
                     SANDSTORE_CONFIG=f"{self.folder}/missing.yaml")
        self.refused(":1: force is not a flag of a node", "cluster", "recover", f"--config={self.write('force: true')}")
        self.refused(":1: unknown key", "doctor", f"--config={self.write('data-dri: x')}")
        self.refused("ENABLE_TLS=true .*(conflicts with off .*|needs TLS=on)", "node", "--node-id=n",
                     f"--config={self.write('tls: off' if self.has_tls() else '')}", ENABLE_TLS="true")

    @staticmethod
    def has_tls():
        return b"needs TLS=on" not in run([SANDSTORE, "cert"]).stderr

    def test_the_command_line_overrides_the_environment_and_that_the_file(self):
        # Two listeners on one port are refused with their addresses, before the node does anything.
        text = "node_id: n\npeers: [n=127.0.0.1:1]\nlisten: 127.0.0.1:1\nhttp-listen: :1\n"
        windows = text.replace("\n", "\r\n")
        for content in (text, codecs.BOM_UTF8 + windows.encode(), codecs.BOM_UTF16_LE + windows.encode("utf-16-le"),
                        codecs.BOM_UTF16_BE + text.encode("utf-16-be")):
            path = self.write(content)
            self.refused("--listen=127.0.0.1:1 and", "node", SANDSTORE_CONFIG=path)
        self.refused("--listen=127.0.0.2:1 and", "node", f"--config={path}", LISTEN_ADDR="127.0.0.2:1")
        self.refused("--listen=127.0.0.3:1 and", "node", f"--config={path}", "--listen=127.0.0.3:1",
                     LISTEN_ADDR="127.0.0.2:1")

    def test_files_and_variables_configure_a_cluster_and_its_tools(self):
        cluster = self.cluster(size=2)
        master, data = cluster.nodes
        variables = [{"RAFT_PEERS": master.address, "BOOTSTRAP": "true", "CLUSTER_NAME": "by-variables"},
                     {"MASTER_ADDR": master.address, "MAX_MEMORY": "1GB", "CLUSTER_NAME": "another"}]
        for node, role, extra in zip(cluster.nodes, ("master", "data"), variables, strict=False):
            path = self.write(f"roles: [{role}]\nlisten: {node.address}\nhttp_listen: 127.0.0.1:{node.http_port}\n"
                              f"data-dir: {node.data_dir}\nstate-memory: 1MiB\ninsecure: on\n", f"{role}.yaml")
            node.env = clean_environment(SANDSTORE_CONFIG=path, NODE_ID=node.node_id, **extra)
            node.command = [SANDSTORE, "node"]
            Process.start(node)
        wait_until("a node with another name waits",
                   lambda: "belongs to cluster by-variables, but CLUSTER_NAME is another" in data.log())
        self.assertEqual(len(cluster.status()["nodes"]), 1)
        data.kill()
        data.env.update(CLUSTER_NAME="by-variables", LOG_LEVEL="warn")
        Process.start(data)
        for node in cluster.nodes:
            wait_until("the node is ready", lambda node=node: run([SANDSTORE, "health"], env=node.env).returncode == 0)
        status = cluster.status()
        self.assertEqual(status["cluster_id"], "by-variables")
        self.assertEqual([(node["roles"], node["state_memory_limit_bytes"] >> 20) for node in status["nodes"]],
                         [("master", 1), ("data", 384)])
        report = run([SANDSTORE, "doctor"], env=data.env, text=True).stdout
        self.assertRegex(report, rf"ok +peer +a master \({master.address}\) responds")
        data.kill()
        master.kill()
        done = run([SANDSTORE, "cluster", "recover"], env=master.env, text=True)
        self.assertIn(master.node_id, done.stdout + done.stderr)


class Reload(FilesTest):
    def reload(self, node, expected):
        """Returns what the node logs after SIGHUP, once that matches."""
        before = len(node.log())
        node.child.send_signal(signal.SIGHUP)
        wait_until(expected, lambda: re.search(expected, node.log()[before:]))
        return node.log()[before:]

    def await_memory_limit(self, node, mebibytes):
        wait_until(f"the limit is {mebibytes} MiB", lambda: [mebibytes] == [
            one["state_memory_limit_bytes"] >> 20 for one in node.status()["nodes"] if one["id"] == node.node_id])

    def listen_as_systemd(self, address):
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(address.replace("@", "\0"))
        manager.settimeout(2 * harness.PATIENCE_S)
        return iter(lambda: manager.recv(4096).decode(), None)

    def test_good_files_apply_and_bad_ones_change_nothing(self):
        settings = self.write("SANDSTORE_CODE_AFTER=2h\n", "node.env")
        cluster = self.cluster(size=1, config=self.write("log-level: error\n"), **{"settings-file": settings})
        node = cluster.nodes[0]
        node.flags["repair-rate"] = "1MiB"
        cluster.start().await_ready()
        self.assertNotIn("Z info ", node.log())
        self.write("log-level: debug\nstate-memory: 9MiB\nrepair-rate: 2MiB\ncopies: 2\nzone: secret\n")
        self.write("SANDSTORE_CODE_AFTER=3h\n", "node.env")
        log = self.reload(node, 'Settings reloaded changed="code-after=3h,log-level=debug,state-memory=9MiB"\n')
        self.assertIn("Settings need a restart settings=copies,zone\n", log)
        self.await_memory_limit(node, 9)
        for bad, why in ("copies: many", ":3: bad value"), ("log-levle: info", ":3: unknown key"), ("[", ":"):
            self.write(f"log-level: error\nstate-memory: 5MiB\n{bad}\n")
            self.reload(node, f"Settings not reloaded error=.*node.yaml{why}")
        self.write("# A comment\nSANDSTORE_CODE_AFTER 4h\n", "node.env")
        self.reload(node, "Settings not reloaded error=.*node.env:2: expected NAME=value")
        with open(settings, "w", encoding="utf-16", newline="\r\n") as file:
            file.write("# A comment\nSANDSTORE_CODE_AFTER=4h\nSANDSTORE_LOG_LEVEL debug\n")
        self.reload(node, "Settings not reloaded error=.*node.env:3: expected NAME=value")
        os.remove(settings)
        self.reload(node, "Settings not reloaded error=.*cannot read .*node.env")
        os.mkfifo(settings)
        self.reload(node, "Settings not reloaded error=.*node.env is not a regular file")
        os.remove(settings)
        self.await_memory_limit(node, 9)
        # What the files no longer set returns to its default.
        self.write("", "node.env")
        self.write("state-memory: 9MiB\nlog-format: json\n")
        log = self.reload(node, 'changed="code-after=1h,log-format=json,log-level=info"\n')
        self.assertNotIn("need a restart", log)
        cluster.put("/file", b"served")
        self.assertEqual(node.terminate()[0], 0)
        self.assertIn('"message":"Stopped"', node.log().splitlines()[-1])

    def test_a_sighup_during_the_start_is_not_lost(self):
        config = self.write("")
        os.remove(config)
        os.mkfifo(config)
        node = self.cluster(size=1, config=config).nodes[0].start()
        with open(config, "w"):  # Returns when the node is reading it.
            node.child.send_signal(signal.SIGHUP)
            os.replace(self.write("", "regular"), config)
        wait_until("the node reloads", lambda: "Settings reloaded changed=none" in node.log())

    def test_a_higher_repair_rate_speeds_up_a_repair(self):
        cluster = self.cluster(config=self.write("repair-rate: 64KiB\n"), **{"chunk-size": "64KiB"})
        cluster.start().await_ready()
        late = next(node for node in cluster.nodes if node is not cluster.await_leader())
        late.terminate()
        size = 32 << 20  # Eight minutes at the first rate.
        cluster.put("/file", os.urandom(size))
        late.start()

        def stored_bytes():
            return float(re.search(rb"^sandstore_store_bytes (.*)|\Z", late.get("/metrics")[1], re.M)[1] or 0)
        self.assertLess(wait_until("the repair begins", stored_bytes), size / 2)
        self.write("repair-rate: 0\n")
        for node in cluster.nodes:
            self.reload(node, 'changed="repair-rate=0"')
        wait_until("the repair ends", lambda: stored_bytes() >= size)

    def test_a_higher_scrub_rate_and_a_shorter_repair_delay_apply(self):
        config = self.write("scrub-rate: 256KiB\nrepair-delay: 1d\n")
        cluster = self.cluster(size=4, config=config, **{"repair-interval": "200ms"}).start()
        leader = cluster.await_ready()
        size = 48 << 20  # Each node would scrub its share for over two minutes.
        cluster.put("/file", os.urandom(size))
        self.assertEqual(cluster.sandstore("kv", "put", "key", "value").returncode, 0)

        def table_nodes():
            groups = json.loads(cluster.sandstore("cluster", "groups", "--json").stdout or "[]")
            return {replica["node"] for group in groups if group["kind"] == "table" for replica in group["replicas"]}

        def total(name):
            texts = (node.get("/metrics")[1].decode() for node in cluster.nodes if node.running())
            return sum(float(value) for text in texts for value in re.findall(rf"^sandstore_{name} (.*)", text, re.M))
        hosts = table_nodes()
        lost = next(node for node in cluster.nodes if node is not leader and node.node_id in hosts)
        lost.kill()
        others = [node for node in cluster.nodes if node is not lost]
        self.write("scrub-rate: 1GiB\nrepair-delay: 1s\nvacuum-rate: 1MiB\n")
        for node in others:
            self.reload(node, 'changed="repair-delay=1s,scrub-rate=1GiB,vacuum-rate=1MiB"')
        wait_until("the chunks have three replicas again", lambda: total("store_bytes") >= 3 * size)
        wait_until("the table has a new replica", lambda: table_nodes() - hosts)
        wait_until("the chunks are scrubbed", lambda: total("scrub_checked_bytes_total") >= 3 * size)
        self.write("rebalance-after: 0\nrepair-delay: 1s\nvacuum-rate: 1MiB\n")
        self.reload(others[0], 'changed="rebalance-after=0,scrub-rate=auto"')
        self.write("scrub-rate: 0\nrepair-delay: 1s\nvacuum-rate: 1MiB\n")
        self.reload(others[0], "Settings need a restart settings=scrub-rate\n")

    def test_the_unit_becomes_ready_and_reloads_its_variables(self):
        """Does what systemd does with the unit's lines."""
        unit = pathlib.Path(harness.SOURCE_DIR, "scripts/packaging/sandstore.service").read_text()
        unit = unit.replace("%t", self.folder).replace("$$", "$")
        cluster = self.cluster(size=2)
        node, other = cluster.nodes
        os.mkdir(f"{self.folder}/sandstore")
        states = self.listen_as_systemd(f"{self.folder}/notify")
        node.env.update(NOTIFY_SOCKET=f"{self.folder}/notify", RUNTIME_DIRECTORY=f"{self.folder}/sandstore")
        node.start()

        def reload(**variables):
            for line in re.findall("^ExecReload=(.*)", unit, re.M):
                done = run(shlex.split(line), env={**node.env, "MAINPID": str(node.child.pid), **variables}, text=True)
            return done.returncode, done.stdout
        self.assertEqual([next(states)[:17] for _ in range(2)], ["STATUS=Not ready:"] * 2)
        # Without a quorum, the chunk service has not started yet.
        self.assertEqual(reload(SANDSTORE_STATE_MEMORY="7MiB", SANDSTORE_REPAIR_RATE="1GiB", OTHER="a=\nb"), (0, ""))
        other.start()
        self.assertIn("READY=1\nSTATUS=Ready", states)
        cluster.put("/file", bytes(100_000))
        status, error = reload(SANDSTORE_STATE_MEMORY="6MiB", LOG_LEVEL="loud")
        self.assertEqual(status, 1)
        self.assertIn('bad value "loud" in the environment variable LOG_LEVEL', error)
        self.await_memory_limit(node, 7)

    @harness.long_running
    def test_the_start_of_the_unit_ends_without_a_quorum(self):
        node = self.cluster().nodes[0]
        node.env["NOTIFY_SOCKET"] = f"{self.folder}/notify"
        states = self.listen_as_systemd(node.env["NOTIFY_SOCKET"])
        node.start()
        self.assertIn("READY=1", states)
        self.assertFalse(node.ready())

    def test_a_server_with_drives_becomes_ready_and_reloads_all_nodes(self):
        states = self.listen_as_systemd("@" + self.folder)
        server = Process("server", [SANDSTORE, "server", f"{self.folder}/data{{1...3}}", f"--certs-dir={self.folder}",
                                    f"--address=127.0.0.1:{harness.free_port()}"], f"{self.folder}/log",
                         clean_environment(SANDSTORE_CONFIG=self.write(""), NOTIFY_SOCKET="@" + self.folder)).start()
        self.addCleanup(server.terminate, harness.PATIENCE_S)
        self.assertEqual(next(states), "READY=1")
        wait_until("all nodes have read the file", lambda: server.log().count(" main Starting ") == 3)
        self.write("log-level: error\n")
        self.reload(server, '(?s)(changed="log-level=error".*){3}')


if __name__ == "__main__":
    harness.main()
