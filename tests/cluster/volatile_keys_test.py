"""Commands warn about a key that a reboot would delete, and stay silent about keys that are safe or delivered."""
import json
import subprocess
import tempfile
from pathlib import Path

from harness import SANDSTORE, ClusterTest, Process, clean_environment, free_port, main, run, wait_until
from setup_kit import Host

WARNING = "a reboot can delete it"


def environment(**extra):
    return {name: value for name, value in clean_environment(**extra).items()
            if name in extra or name not in ("KUBERNETES_SERVICE_HOST", "CREDENTIALS_DIRECTORY")}


class VolatileKeys(ClusterTest):
    def setUp(self):
        self.memory, self.tmp, self.disk = (Path(self.enterContext(tempfile.TemporaryDirectory(dir=parent)))
                                            for parent in ("/dev/shm", "/tmp", "/var/tmp"))

    def warnings(self, *words, stdout=subprocess.PIPE, **variables):
        done = subprocess.run([SANDSTORE, *words], stdin=subprocess.DEVNULL, stdout=stdout, stderr=subprocess.PIPE,
                              text=True, env=environment(**variables), check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertNotIn(WARNING, done.stdout or "")
        return "".join(line for line in done.stderr.splitlines() if WARNING in line)

    def test_every_command_that_creates_a_key_file(self):
        (self.disk / "to-memory").symlink_to(self.memory)
        (self.memory / "to-disk").symlink_to(self.disk)
        places = ((self.memory, "on tmpfs"), (self.tmp, "(under /tmp|on tmpfs)"), (self.disk / "to-memory", "on tmpfs"),
                  (self.disk, None), (self.memory / "to-disk", None))
        for number, (parent, why) in enumerate(places):
            top = parent / str(number)
            top.mkdir()
            for command in (("key", "cluster", top / "cluster.key"), ("key", "master", top / "master.key"),
                            ("cert", "ca", f"--dir={top}"), ("cert", "node", f"--dir={top}", "--node-id=n"),
                            ("cert", "client", f"--dir={top}", "--name=c", f"--out={top}/out"),
                            ("cert", "cluster", f"--dir={top}/all", "--nodes=n", "--client=c")):
                with self.subTest(command):
                    self.assertRegex(self.warnings(*command), rf"warning: {top}/\S+\.key is {why}" if why else "^$")
        # As the Helm chart issues a pod's certificate.
        self.assertEqual(self.warnings("cert", "node", f"--dir={self.disk}/3", "--node-id=n", "--replace",
                                       f"--out={self.memory}/pod"), "")

    def test_init_and_server(self):
        for parent, warns in ((self.memory, True), (self.disk, False)):
            done = Host(parent, "first").set_up("init")
            self.assertEqual((done.returncode, done.stderr.count(WARNING)), (0, 2 * warns), done.stderr)
        server = Process("server", [SANDSTORE, "server", self.memory / "served", f"--address=127.0.0.1:{free_port()}",
                                    f"--console-address=127.0.0.1:{free_port()}"], self.disk / "server.log")
        self.addCleanup(server.kill)
        server.start()
        wait_until("the server warns", lambda: "cluster.key is on tmpfs" in server.log())

    def test_a_master_key_is_private_and_never_replaced(self):
        key = self.disk / "master.key"
        self.warnings("key", "master", key)
        content = key.read_text()
        self.assertRegex(content, r"^[0-9a-f]{64}\n$")
        self.assertEqual(key.stat().st_mode & 0o777, 0o600)
        again = run([SANDSTORE, "key", "master", key], text=True)
        self.assertEqual((again.returncode, key.read_text()), (1, content))
        self.assertIn("already exists", again.stderr)

    def test_keys_in_use_and_redirected_secrets(self):
        master, key = self.memory / "master.key", self.disk / "cluster.key"
        master.write_text("k" * 32)
        with open(self.memory / "root.env", "w") as output:
            self.assertIn("root.env is on tmpfs", self.warnings("key", "cluster", key, stdout=output))
        cluster = self.cluster(size=1, **{"cluster-key-file": key, "encryption-key-file": master})
        node = cluster.nodes[0]
        node.flags["data-dir"] = self.disk / "data"
        cluster.start()
        wait_until("the node is ready", node.ready)
        self.assertEqual((node.log().count(WARNING), node.log().count(f"{master} is on tmpfs")), (1, 1))

        root = (f"--servers={cluster.servers()}", f"--cluster-key-file={key}")
        self.warnings("user", "add", "ada", *root)
        for path, warns in ((self.memory / "ada.env", True), (self.disk / "ada.env", False), ("/dev/null", False)):
            with open(path, "w") as output:
                self.assertEqual(bool(self.warnings("key", "add", "ada", *root, stdout=output)), warns, path)
        self.assertIn(f"{master} is on tmpfs",
                      self.warnings("backup", "create", self.disk / "backup", f"--encryption-key-file={master}", *root))

    def test_doctor_tells_lost_keys_from_delivered_ones(self):
        def warns(flag, key, data=self.disk, **variables):
            done = run([SANDSTORE, "doctor", "--json", f"--{flag}={key}", f"--data-dir={data}",
                        f"--listen=127.0.0.1:{free_port()}", f"--http-listen=127.0.0.1:{free_port()}",
                        f"--peers=node-1=127.0.0.1:{free_port()}"], env=environment(**variables))
            return [line["health"] for line in json.loads(done.stdout)["checks"] if line["check"] == "key_file"]

        key = self.memory / "key"
        key.write_text("k" * 32)
        (self.disk / "link").symlink_to(key)
        self.assertEqual(warns("cluster-key-file", key), ["warn"])
        self.assertEqual(warns("encryption-key-file", self.disk / "link"), ["warn"])
        self.assertEqual(warns("encryption-key-file", key, data=self.memory), [])  # As in a demo.
        self.assertEqual(warns("encryption-key-file", key, CREDENTIALS_DIRECTORY=str(self.memory)), [])
        (self.memory / "..data").symlink_to(".")  # As in the volume of a Kubernetes Secret.
        self.assertEqual(warns("encryption-key-file", key), [])


if __name__ == "__main__":
    main(private_network=True)
