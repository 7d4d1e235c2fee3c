"""Input as operators save it: key, certificate and policy files from editors, environment variables, durations and
local targets."""
import codecs
import hashlib
import hmac
import json
import os
import pathlib
import subprocess

import harness
from access_kit import AccessTest, settings_in
from harness import SANDSTORE, clean_environment, free_port, run, wait_until

KEY = "0123456789abcdef0123456789abcdef"
POLICY = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "fs:Read", "Resource": "*"}]},
                    indent=1) + "\n"


def as_saved(text):
    """The text as editors and shells write it."""
    windows = text.replace("\n", "\r\n")
    return [codecs.BOM_UTF8 + windows.encode(), codecs.BOM_UTF16_LE + windows.encode("utf-16-le"),
            codecs.BOM_UTF16_BE + text.encode("utf-16-be"), ("\n  " + text.replace("\n", " \t\n  ")).encode()]


def write(folder, name, content):
    path = pathlib.Path(folder, name)
    path.write_bytes(content)
    return str(path)


class Input(AccessTest):
    def test_nodes_and_clients_agree_on_keys_and_certificates_however_they_were_saved(self):
        self.prepare(size=2)
        folder = self.nodes.folder
        self.ok({}, "cert", "ca", f"--dir={folder}")
        cluster_keys = as_saved(pathlib.Path(self.key_file).read_text())
        for i, node in enumerate(self.nodes.nodes):
            self.ok({}, "cert", "node", f"--dir={folder}", f"--node-id={node.node_id}")
            node.flags.update({"cluster-key-file": write(folder, f"cluster-{i}", cluster_keys[1 + 2 * i]),
                               "root-access-key": "admin\n",
                               "root-secret-key-file": write(folder, f"secret-{i}", as_saved(KEY + "\n")[i])})
            for flag, name in (("ca", "ca.crt"), ("cert", f"{node.node_id}.crt"), ("key", f"{node.node_id}.key")):
                content = as_saved(pathlib.Path(folder, name).read_text())[1 + 2 * i]
                node.flags[f"tls-{flag}"] = write(folder, f"{flag}-{i}", content)
        self.nodes.start()
        tls = {"ENABLE_TLS": "true", "SANDSTORE_TLS_CA": self.nodes.nodes[0].flags["tls-ca"]}
        self.root.update(tls)
        wait_until("root can log in", lambda: self.ask(self.root, "user", "add", "ada").returncode == 0)
        ada = {**tls, **settings_in(self.ok(self.root, "key", "add", "ada").decode())}
        content = os.urandom(100_000)
        self.ok(self.root, "fs", "put", "-", "/file", input=content)
        for node in self.nodes.nodes:
            self.assertIn(b"ada", self.ok(ada, "whoami", f"--servers={node.address}"))
        report = self.ask(self.root, "doctor", f"--listen={node.address}", f"--data-dir={node.data_dir}",
                          f"--http-listen=127.0.0.1:{node.http_port}", f"--peers={node.node_id}={node.address}")
        self.assertRegex(report.stdout.decode(), f"ok +http_port .* held by {node.node_id}")
        for saved in cluster_keys:
            key_file = write(folder, "k", saved)
            self.assertEqual(self.ok(tls, "fs", "cat", "/file", f"--cluster-key-file={key_file}"), content)
        for saved in as_saved(KEY + "\n"):
            self.ok(tls, "whoami", "--access-key=admin", f"--secret-key-file={write(folder, 's', saved)}")
        for saved in as_saved(POLICY):
            self.ok({}, "policy", "check", write(folder, "policy.json", saved))
        # An earlier release derived root's secret from the file's raw bytes, and users still have that secret.
        earlier = hmac.new(cluster_keys[1], b"sandstore key for root", hashlib.sha256).hexdigest()[:40]
        self.ok({**self.root, "SANDSTORE_SECRET_KEY": earlier}, "whoami", f"--servers={self.nodes.nodes[0].address}")
        self.refused("invalid access key", {**self.root, "SANDSTORE_SECRET_KEY": earlier[::-1]}, "whoami")

    def test_health_checks_the_node_that_the_variables_name_and_no_other(self):
        self.prepare(size=1)
        port = free_port()
        server = harness.Process("server", [SANDSTORE, "server", f"{self.nodes.folder}/objects",
                                            f"--address=127.0.0.1:{port}"], f"{self.nodes.folder}/server.log")
        self.addCleanup(server.start().kill)
        wait_until("the other node is ready",
                   lambda: harness.http_get(f"http://127.0.0.1:{port}/minio/health/ready")[0] == 200)
        variables = {"NODE_ID": "node-1", "METRICS_PORT": str(free_port())}
        self.refused(f"127.0.0.1:{variables['METRICS_PORT']}", variables, "health")
        self.refused("127.0.0.1:9400", {"NODE_ID": "node-1"}, "health")
        self.refused("127.0.0.1:9400", {"DATA_DIR": self.nodes.folder}, "health")

        node = self.nodes.nodes[0]
        node.env = clean_environment(**variables)  # Its --http-listen overrides the variable.
        node.start()
        self.ok(variables, "health", f"--wait={harness.PATIENCE_S:.0f}s")
        self.refused("127.0.0.1", {**variables, "NODE_ID": "node-2"}, "health")

    def test_health_tries_the_default_port_only_for_a_node_that_cannot_announce_itself(self):
        if run(["unshare", "--net", "true"]).returncode != 0:
            self.skipTest("needs a network namespace")
        self.prepare(size=1)
        # The ioctl is SIOCSIFFLAGS, and brings up the namespace's loopback interface.
        script = """
            python3 -c 'import fcntl, socket; fcntl.ioctl(socket.socket(), 0x8914, b"lo" + bytes(14) + bytes([1, 0]))'
            "$0" node --node-id=node-1 --peers=node-1=127.0.0.1:8080 --data-dir="$1" >/dev/null 2>&1 &
            trap "kill $!; wait" EXIT
            "$0" health --wait="$2" >/dev/null
            export METRICS_PORT=9401
            "$0" health >/dev/null || echo "another node"
            cd "${0%/*}"
            setpriv --reuid=65534 ./sandstore health >/dev/null && echo "ready for another user"
        """
        done = run(["unshare", "--net", "sh", "-ec", script, SANDSTORE, f"{self.nodes.folder}/alone",
                    f"{harness.PATIENCE_S:.0f}s"], env=clean_environment())
        self.assertEqual(done.stdout.decode().splitlines(), ["another node", "ready for another user"], done.stderr)

    def test_a_node_runs_encrypted_from_generic_variables_alone(self):
        self.prepare(size=1)
        node = self.nodes.nodes[0]
        variables = {"CLUSTER_ENABLED": "true", "CLUSTER_NAME": "test-cluster", "NODE_ID": "node-1   # Unique\r",
                     "CLUSTER_SEEDS": node.address, "STORAGE_PATH": node.data_dir, "REPLICATION_FACTOR": "1",
                     "ENABLE_TLS": "false  # optional", "ENABLE_ENCRYPTION": "true", "ENCRYPTION_KEY": KEY + "\r",
                     "NODE_ADMIN_PORT": str(node.http_port), "SYNC_INTERVAL_MS": "1000"}
        node.env = clean_environment(**variables)
        node.command = [SANDSTORE, "node", f"--listen={node.address}", f"--http-listen=127.0.0.1:{node.http_port}"]
        harness.Process.start(node)
        wait_until("the node is healthy", lambda: self.ask(variables, "health").returncode == 0)
        self.assertEqual(self.nodes.status()["cluster_id"], "test-cluster")
        self.assertIn("ignoring the environment variable SYNC_INTERVAL_MS", node.log())
        self.nodes.put("/file", b"confidential" * 1000)
        backups = f"{self.nodes.folder}/backups"
        self.ok(variables, "backup", "create", backups)
        self.assertEqual(node.terminate()[0], 0)
        self.assertNowhere(self.nodes.folder, b"confidential")
        self.assertIn(b"is encrypted", self.ask(variables, "doctor", f"--listen={node.address}",
                                                f"--http-listen=127.0.0.1:{node.http_port}").stdout)

        key_file = write(self.nodes.folder, "key", as_saved(KEY + "\n")[1])
        self.ok({}, "backup", "verify", backups, f"--encryption-key-file={key_file}")
        node.env = clean_environment(CLUSTER_NAME="of-other-software")
        node.flags["encryption-key-file"] = key_file
        node.start()
        self.nodes.await_leader()
        self.assertEqual(self.nodes.cat("/file"), b"confidential" * 1000)
        self.assertIn("Ignoring CLUSTER_NAME", node.log())

    def test_a_request_for_protection_and_an_unusable_key_are_refused_with_their_cause(self):
        self.prepare(size=1)
        folder = self.nodes.folder
        node = ["node", "--node-id=node-1", "--replicator=noop", f"--data-dir={folder}/data",
                f"--listen=127.0.0.1:{free_port()}", f"--http-listen=127.0.0.1:{free_port()}"]
        for variables, why in [
                ({"ENABLE_TLS": "true"}, "ENABLE_TLS=true needs --tls-ca"),
                ({"TLS_ENABLED": "1", "SANDSTORE_TLS": "off"}, "conflicts with off .*SANDSTORE_TLS"),
                ({"ENABLE_TLS": "ture"}, "expected true or false"),
                ({"ENABLE_AUTH": "yes"}, "needs --cluster-key-file"),
                ({"ENABLE_ENCRYPTION": "True", "ENCRYPTION_KEY": ""}, "ENABLE_ENCRYPTION.* needs a key"),
                ({"ENABLE_ENCRYPTION": "on", "ENCRYPTION_KEY": "${ENCRYPTION_KEY}"}, "unexpanded"),
                ({"SANDSTORE_ENCRYPTION_KEY_FILE": folder}, "Is a directory"),
                ({"SANDSTORE_ENCRYPTION_KEY_COMMAND": "exit 3"}, "exited with status 3"),
                ({"SANDSTORE_ENCRYPTION_KEY_FILE": write(folder, "short", b"short" + b" " * 20)}, "has 5 bytes")]:
            self.refused(why, variables, *node)
        self.refused("needs --tls-ca", {"ENABLE_TLS": "true"}, "fs", "ls", "/")
        self.refused("it is empty", {}, "whoami", "--access-key=a", f"--secret-key-file={write(folder, 'none', b'')}")
        self.refused("No such file", {}, "policy", "check", f"{folder}/missing")
        self.refused("start the nodes with --copies", {}, "fs", "setcopies", "7", "/")

    def test_durations_take_days(self):
        cluster = self.cluster(size=1, **{"code-after": "2w", "election-timeout": "0.3s"}).start()
        cluster.await_ready()
        cluster.fs("mkdir", "-p", "/projects/old")
        cluster.fs("rm", "-r", "--trash=7d", "/projects/old")
        cluster.fs("restore", "/projects/old")
        self.assertIn(b"/projects/old", cluster.fs("find", "/projects", "--newer=1d12h"))
        self.assertEqual(cluster.sandstore("kv", "lease", "--ttl=1d").returncode, 0)
        url = cluster.sandstore("s3", "presign", "s3://bucket/key", "--expires-in=7d", "--access-key=a",
                                f"--secret-key={KEY}", f"--endpoint-url=http://127.0.0.1:{free_port()}")
        self.assertIn(b"X-Amz-Expires=604800", url.stdout)

    def test_get_and_sync_write_a_file_that_is_a_mount_point(self):
        if run(["unshare", "--mount", "true"]).returncode != 0:
            self.skipTest("needs permission to mount")
        cluster = self.cluster(size=1).start()
        cluster.await_leader()
        cluster.fs("mkdir", "/from")
        cluster.put("/from/file", b"new")
        os.mkdir(f"{cluster.folder}/to")
        for command in ("get /from/file to/file", "sync :/from to"):
            host = write(cluster.folder, "host", b"old and longer")
            write(cluster.folder, "to/file", b"")
            script = f'mount --bind host to/file && "$0" fs {command}'
            subprocess.run(["unshare", "--mount", "sh", "-c", script, SANDSTORE],
                           cwd=cluster.folder, env=clean_environment(SANDSTORE_SERVERS=cluster.servers()), check=True)
            self.assertEqual(pathlib.Path(host).read_bytes(), b"new")
            self.assertEqual(os.listdir(f"{cluster.folder}/to"), ["file"])


if __name__ == "__main__":
    harness.main(private_network=True)
