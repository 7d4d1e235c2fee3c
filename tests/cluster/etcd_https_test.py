"""A cluster that finds itself through an etcd that speaks TLS and asks callers who they are."""
import subprocess

import harness
from harness import ClusterTest, clean_environment, run, wait_until
from openssl_kit import intermediate_ca


class SecureEtcd(harness.Etcd):
    """With a certificate of the folder's authority, for clients that have one too."""

    def __init__(self, folder):
        super().__init__(folder)
        plain, self.endpoint = f"http://{self.endpoint}", f"https://{self.endpoint}"
        self.command = [word.replace(plain, self.endpoint) for word in self.command] + [
            f"--cert-file={folder}/etcd.crt", f"--key-file={folder}/etcd.key", "--client-cert-auth",
            f"--trusted-ca-file={folder}/ca.crt"]
        self.folder = folder

    def healthy(self):
        return run(["etcdctl", f"--endpoints={self.endpoint}", f"--cacert={self.folder}/ca.crt",
                    f"--cert={self.folder}/nodes.crt", f"--key={self.folder}/nodes.key", "endpoint", "health"],
                   env=clean_environment(ETCDCTL_API="3")).returncode == 0

    def start(self):
        harness.Process.start(self)
        wait_until("etcd is healthy", self.healthy)
        return self


class EtcdOverHttps(ClusterTest):
    def setUp(self):
        self.secure = self.cluster()
        folder = self.secure.folder
        intermediate_ca(folder)
        for arguments in (["node", "--node-id=etcd"], ["client", "--name=nodes"]):
            done = run([harness.SANDSTORE, "cert", *arguments, f"--dir={folder}"])
            self.assertEqual(done.returncode, 0, done.stderr)
        self.secure.etcd = SecureEtcd(folder)
        self.flags = {"etcd-ca": f"{folder}/ca.crt", "etcd-cert": f"{folder}/nodes.crt",
                      "etcd-key": f"{folder}/nodes.key"}
        self.secure.etcd.start()

    def init(self, flags, timeout="3s"):
        nodes = ",".join(f"{node.node_id}={node.address}" for node in self.secure.nodes)
        return run([harness.SANDSTORE, "cluster", "init", f"--etcd-endpoints={self.secure.etcd.endpoint}",
                    f"--nodes={nodes}", f"--timeout={timeout}",
                    *(f"--{name}={value}" for name, value in flags.items())])

    def test_nodes_find_each_other_through_it(self):
        done = self.init(self.flags, timeout="60s")
        self.assertEqual(done.returncode, 0, done.stderr)
        for node in self.secure.nodes:
            node.flags = self.flags
        self.secure.start()
        self.secure.await_leader()
        self.secure.put("/works", b"over https")
        found = run([harness.SANDSTORE, "doctor", "--node-id=node-1", f"--data-dir={self.secure.nodes[0].data_dir}",
                     *(f"--{name}=127.0.0.1:{harness.free_port()}" for name in ("listen", "http-listen")),
                     f"--etcd-endpoints={self.secure.etcd.endpoint}",
                     *(f"--{name}={value}" for name, value in self.flags.items())]).stdout.decode()
        self.assertRegex(found, r"ok +etcd +https://\S+ responds")
        self.assertRegex(found, r"ok +peer +node-2")

    def test_who_does_not_trust_it_gets_no_answer(self):
        done = self.init({})
        self.assertEqual(done.returncode, 1)
        self.assertIn("SSL certificate problem", done.stderr.decode())

    def test_who_shows_no_certificate_gets_no_answer(self):
        done = self.init({"etcd-ca": self.flags["etcd-ca"]})
        self.assertEqual(done.returncode, 1)
        self.assertIn("etcd request failed", done.stderr.decode())
        # The connection may be gone before the reason has been read: etcd knows it.
        wait_until("etcd says why", lambda: "didn't provide a certificate" in self.secure.etcd.log())

    def test_flags_that_cannot_work_are_refused_at_the_start(self):
        endpoint = f"--etcd-endpoints={self.secure.etcd.endpoint}"
        encrypted = f"{self.secure.folder}/encrypted.key"
        subprocess.run(["openssl", "pkey", "-in", self.flags["etcd-key"], "-aes128", "-passout", "pass:x", "-out",
                        encrypted], check=True)
        for flags, reason in [([endpoint, "--etcd-ca=/nowhere"], "--etcd-ca: expected a readable PEM file"),
                              ([endpoint, f"--etcd-key={encrypted}"], "without a passphrase"),
                              ([endpoint, f"--etcd-cert={self.flags['etcd-cert']}"], "must be set together"),
                              ([f"--etcd-ca={self.flags['etcd-ca']}"], "need an https:// address")]:
            for command in (["node", "--node-id=node-1"], ["cluster", "init", "--nodes=node-1=a:1"]):
                done = run([harness.SANDSTORE, *command, *flags])
                self.assertEqual(done.returncode, 2, done.stderr)
                self.assertIn(reason, done.stderr.decode())


if __name__ == "__main__":
    harness.main()
