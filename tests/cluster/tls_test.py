"""TLS between real processes: turned on in a running cluster without a failed operation, and closed to strangers."""
import os
import shutil
import ssl
import subprocess
import urllib.request
from pathlib import Path

import harness
from harness import SANDSTORE, ClusterTest, clean_environment, run, wait_until
from load import Load, Streams
from openssl_kit import CA, intermediate_ca, issue


class Tls(ClusterTest):
    def secure_cluster(self, **flags):
        """A cluster with an authority and certificates beside it; its nodes do not use them yet."""
        cluster = self.cluster(**flags)
        self.folder = f"{cluster.folder}/certificates"
        os.mkdir(self.folder)
        self.cert("ca")
        for node in cluster.nodes:
            self.cert("node", f"--node-id={node.node_id}")
        self.cert("client", "--name=alice")
        return cluster

    def cert(self, *arguments):
        done = run([SANDSTORE, "cert", *arguments, f"--dir={self.folder}"])
        self.assertEqual(done.returncode, 0, done.stderr.decode())

    def files(self, name):
        return {"tls-ca": f"{self.folder}/ca.crt", "tls-cert": f"{self.folder}/{name}.crt",
                "tls-key": f"{self.folder}/{name}.key"}

    def client(self, name="alice"):
        return {f"SANDSTORE_{flag.upper().replace('-', '_')}": value for flag, value in self.files(name).items()}

    def ask(self, cluster, *arguments, **environment):
        return run([SANDSTORE, *arguments],
                   env=clean_environment(SANDSTORE_SERVERS=cluster.servers(), SANDSTORE_TIMEOUT="3s", **environment))

    def ready(self, node):
        context = ssl.create_default_context(cafile=f"{self.folder}/ca.crt")
        with urllib.request.urlopen(f"https://127.0.0.1:{node.http_port}/readyz", context=context,
                                    timeout=harness.PATIENCE_S) as answer:
            return answer.status == 200

    def restart_with(self, cluster, node, use, client):
        """As an operator does it: wait until the node may go, start it anew with other flags, wait until it is back."""
        maintenance = [SANDSTORE, "health", "--maintenance", f"--http=127.0.0.1:{node.http_port}"]
        wait_until(f"{node.node_id} may be stopped",
                   lambda: run(maintenance, env=clean_environment(**client)).returncode == 0)
        self.assertEqual(node.terminate()[0], 0)
        node.flags.update(self.files(node.node_id), tls=use)
        node.start()
        wait_until(f"{node.node_id} is ready", lambda: self.ready(node))

    def begin_loads(self, cluster, **environment):
        loads = [Load(cluster, writers=4), Streams(cluster)]
        for load in loads:
            load.env_of_cluster.update(environment)
            self.addCleanup(load.kill)
            load.start()
        for load in loads:
            load.await_acknowledged(20)
        return loads

    def end_loads(self, loads):
        for load in loads:
            load.await_acknowledged(load.acknowledged() + 20)
            load.finish()
            self.assertEqual(load.failures(), [], f"of {load.acknowledged()} operations")
            self.assertEqual(load.problems(), [])

    @harness.long_running
    def test_it_is_turned_on_in_a_running_cluster_and_no_operation_fails(self):
        cluster = self.secure_cluster().start()
        cluster.await_leader()
        loads = self.begin_loads(cluster)  # They know nothing of TLS,
        for node in cluster.nodes:
            self.restart_with(cluster, node, "optional", client={})
        self.end_loads(loads)
        shutil.rmtree(f"{cluster.folder}/load", ignore_errors=True)
        self.assertEqual(self.ask(cluster, "fs", "rm", "-r", "/load").returncode, 0)
        loads = self.begin_loads(cluster, **self.client())  # and these speak nothing else.
        for node in cluster.nodes:
            self.restart_with(cluster, node, "required", client=self.client())
        self.end_loads(loads)
        refused = self.ask(cluster, "fs", "ls", "/")
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn(b"this node requires TLS", refused.stderr)

    def test_strangers_get_nothing(self):
        cluster = self.secure_cluster()
        for node in cluster.nodes:
            node.flags.update(self.files(node.node_id))
        cluster.start()
        node = cluster.nodes[0]
        wait_until("the node is ready", lambda: self.ready(node))
        self.assertEqual(self.ask(cluster, "fs", "ls", "/", **self.client()).returncode, 0)

        # The refusal is reported even if the last attempt went to a node that is down.
        servers = ",".join([node.address, *(f"127.0.0.1:{harness.free_port()}" for _ in range(5))])
        for command in ("ls", "mkdir"):
            done = self.ask(cluster, "fs", command, "/d", f"--servers={servers}", "--timeout=2s")
            self.assertIn(b"this node requires TLS", done.stderr.splitlines()[-1], command)

        # Whatever speaks with a cluster takes the flags of TLS.
        for command in ("status", "cluster members", "cluster groups", "cluster rebalance --dry-run", "repair status",
                        "kv tables", "fsck --settle=0s", "quota show", "top --once", "bench meta --duration=1s"):
            done = self.ask(cluster, *command.split(), **self.client())
            self.assertNotIn(b"TLS", done.stderr, command)  # What it says else is its own matter.

        # Of another authority.
        home, self.folder = self.folder, f"{cluster.folder}/others"
        os.mkdir(self.folder)
        self.cert("ca")
        self.cert("client", "--name=alice")
        stranger = {**self.client(), "SANDSTORE_TLS_CA": f"{home}/ca.crt"}
        self.folder = home
        self.assertIn(b"unknown ca", self.ask(cluster, "fs", "ls", "/", **stranger).stderr)

        # The certificate of another node: a node that starts with it is told at once.
        thief = cluster.join("node-4")
        thief.flags.update(self.files("node-3"))
        thief.start()
        self.assertRefused(thief, "is not valid for node node-4: its DNS names must include the node ID")

        # No old versions, no weak ciphers, on neither port.
        for port, versions in ((node.port, ["-tls1_3"]), (node.http_port, ["-tls1_2", "-tls1_3"])):
            for version in ("-tls1", "-tls1_1", "-tls1_2", "-tls1_3"):
                done = subprocess.run(
                    ["openssl", "s_client", "-connect", f"127.0.0.1:{port}", "-CAfile", f"{self.folder}/ca.crt",
                     "-cipher", "ALL:@SECLEVEL=0", version], input=b"", capture_output=True,
                    timeout=harness.PATIENCE_S)
                agreed = b"Cipher is (NONE)" not in done.stdout and b"Cipher is " in done.stdout
                self.assertEqual(agreed, version in versions, (port, version, done.stdout.decode()))

    def test_a_new_certificate_is_taken_without_a_restart(self):
        cluster = self.secure_cluster(size=1)
        node = cluster.nodes[0]
        node.flags.update(self.files(node.node_id))
        cluster.start()
        wait_until("the node is ready", lambda: self.ready(node))

        def shown():
            return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", node.http_port)))
        before = shown()
        for end in ("crt", "key"):
            os.remove(f"{self.folder}/node-1.{end}")
        self.cert("node", "--node-id=node-1")
        wait_until("the node shows the new certificate", lambda: shown() != before)
        self.assertEqual(self.ask(cluster, "fs", "ls", "/", **self.client()).returncode, 0)

    def test_an_intermediate_ca_is_trusted_without_the_rest_of_its_company(self):
        cluster = self.cluster(size=2)
        self.folder = cluster.folder
        ca = intermediate_ca(self.folder)
        self.cert("node", "--node-id=node-1")
        issue(f"{self.folder}/node-2", "issued elsewhere", "subjectAltName=DNS:node-2,IP:127.0.0.1", by=ca)
        issue(f"{self.folder}/alice", "alice", by=ca, key="rsa:2048")
        issue(f"{self.folder}/stranger", "alice", by=f"{self.folder}/company")
        for node in cluster.nodes:
            node.flags.update(self.files(node.node_id))
        cluster.start()
        wait_until("both nodes commit",
                   lambda: self.ask(cluster, "fs", "mkdir", "-p", "/d", **self.client()).returncode == 0)
        self.assertIn(b"unknown ca", self.ask(cluster, "fs", "ls", "/", **self.client("stranger")).stderr)
        for node in cluster.nodes:
            for trusted in ("ca", "company"):
                done = self.ask(cluster, "health", "--wait=20s", f"--http=127.0.0.1:{node.http_port}",
                                SANDSTORE_TLS_CA=f"{self.folder}/{trusted}.crt")
                self.assertEqual(done.returncode, 0, (node.node_id, trusted, done.stdout, done.stderr))

    def test_a_ca_is_replaced_under_a_running_node(self):
        cluster = self.cluster(size=1)
        self.folder, node = f"{cluster.folder}/certificates", cluster.nodes[0]
        issue(f"{self.folder}/ca", "cluster", *CA, days=2)
        self.cert("node", "--node-id=node-1")
        self.cert("client", "--name=alice", f"--out={cluster.folder}/old")
        shutil.copy(f"{self.folder}/ca.crt", f"{cluster.folder}/old-ca.crt")
        old = {"SANDSTORE_TLS_CA": f"{cluster.folder}/old-ca.crt", "SANDSTORE_TLS_CERT": f"{cluster.folder}/old.crt",
               "SANDSTORE_TLS_KEY": f"{cluster.folder}/old.key"}
        trusted = Path(self.folder, "trusted.crt")

        def watch(overlap):
            command = [SANDSTORE, "cert", "watch", f"--dir={self.folder}", f"--ca-out={trusted}",
                       f"--overlap={overlap}", f"{self.folder}/node-1.crt"]
            process = harness.Process("watch", command, f"{cluster.folder}/watch.log")
            self.addCleanup(process.kill)
            process.start()
            return process

        def connects(client):
            return self.ask(cluster, "fs", "ls", "/", **client).returncode == 0

        watcher = watch("1h")
        wait_until("the CA file is there", trusted.exists)
        node.flags.update({**self.files("node-1"), "tls-ca": trusted})
        cluster.start()
        wait_until("the node serves", lambda: connects(old))

        issue(f"{self.folder}/ca", "cluster", *CA, days=1000)
        self.cert("client", "--name=alice", "--replace")
        wait_until("a client with only the new CA connects", lambda: connects(self.client()))
        self.assertTrue(connects(old))
        self.assertEqual(watcher.terminate()[0], 0)

        watch("0s")
        wait_until("the old CA is no longer accepted",
                   lambda: not connects({**old, "SANDSTORE_TLS_CA": f"{self.folder}/ca.crt"}))
        wait_until("the certificate outlasts the old CA", lambda: run(
            ["openssl", "x509", "-checkend", str(800 * 86400), "-in", f"{self.folder}/node-1.crt"]).returncode == 0)
        self.assertTrue(connects(self.client()))


if __name__ == "__main__":
    harness.main()
