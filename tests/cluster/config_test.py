"""A node's configuration file, and a cluster that is configured by files and generic variables alone."""
import codecs
import pathlib
import tempfile

import harness
from harness import SANDSTORE, ClusterTest, Process, clean_environment, run, wait_until


class ConfigFile(ClusterTest):
    def setUp(self):
        super().setUp()
        self.folder = self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-"))

    def write(self, content, name="node.yaml"):
        path = pathlib.Path(self.folder, name)
        path.write_bytes(content.encode() if isinstance(content, str) else content)
        return str(path)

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


if __name__ == "__main__":
    harness.main()
