"""--certs-dir: HTTPS with the certificates of a CA that the cluster does not trust."""
import fcntl
import hashlib
import http.client
import os
import pathlib
import socket
import ssl
import struct
import subprocess
import tempfile
import unittest

from s3_kit import KEY, S3, SECRET, S3Test

# isort: split
import harness
import isolation
from harness import PATIENCE_S, SANDSTORE, clean_environment, data_parent, free_port, run, wait_until
from openssl_kit import intermediate_ca, issue

SIOCSIFADDR = 0x8916


class Certificates(S3Test):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))
        self.certs = self.home / "certs"
        self.issuer = intermediate_ca(self.home / "public")
        self.trust = ssl.create_default_context(cafile=self.home / "public/company.crt")
        self.environment = clean_environment(HOME=str(self.home), XDG_CONFIG_HOME=str(self.home))

    def install(self, place, label, names, **options):
        """Links the files into place, as certbot and Kubernetes do."""
        prefix = issue(f"{self.home}/issued/{label}", label, f"subjectAltName={names}", "extendedKeyUsage=serverAuth",
                       by=self.issuer, **options)
        with open(f"{prefix}.crt", "a", encoding="ascii") as chain:
            chain.write(pathlib.Path(f"{self.issuer}.crt").read_text())
        (self.certs / place).mkdir(parents=True, exist_ok=True)
        for extension, name in (("key", "private.key"), ("crt", "public.crt")):
            (self.home / "link").symlink_to(f"{prefix}.{extension}")
            (self.home / "link").rename(self.certs / place / name)

    def start(self, *words, **variables):
        process = harness.spawn([SANDSTORE, *words], stdout=subprocess.DEVNULL, env=self.environment | variables)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def output(self, *command, **variables):
        done = run(command, text=True, env=self.environment | variables)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def connect(self, port, name, trust=None):
        connection = socket.create_connection(("127.0.0.1", port), PATIENCE_S)
        return (trust or self.trust).wrap_socket(connection, server_hostname=name)

    def served(self, *server):
        with self.connect(*server) as connection:
            return dict(part[0] for part in connection.getpeercert()["subject"])["commonName"]

    def get(self, port, name, path):
        client = S3(port)
        client.connection.sock = self.connect(port, name)
        return client.send("GET", path, {"host": name})

    def test_a_server_chooses_by_name_and_reloads(self):
        self.install("", "first", "DNS:store.test,IP:127.0.0.1")
        self.install("any", "wildcard", "DNS:*.sites.test", key="rsa:2048")
        port, console = free_port(), free_port()
        self.start("server", self.home / "data", f"--certs-dir={self.certs}", f"--address=127.0.0.1:{port}",
                   f"--console-address=127.0.0.1:{console}", MINIO_ROOT_USER=KEY, MINIO_ROOT_PASSWORD=SECRET)
        self.output(SANDSTORE, "health", f"--http=127.0.0.1:{console}", f"--wait={PATIENCE_S:.0f}s")
        S3(port, tls=self.trust).put("photos")
        self.assertEqual([self.served(port, name) for name in ("store.test", "127.0.0.1", "a.sites.test")],
                         ["first", "first", "wildcard"])
        self.assertEqual([self.get(console, name, "/").status for name in ("store.test", "a.sites.test")], [200, 421])

        for name in ("curl", "mc"):
            (self.home / name).symlink_to(os.path.abspath(SANDSTORE))
        url = f"https://127.0.0.1:{port}"
        self.output(self.home / "curl", "-fk", f"{url}/minio/health/live")
        for words in (["alias", "set", "own", url, KEY, SECRET], ["ready", "own"], ["mb", "own/more"]):
            self.output(self.home / "mc", "--insecure", *words)
        for name, *words in (("curl", f"{url}/minio/health/live"), ("mc", "ls", "own")):
            self.assertIn(b"certificate", run([self.home / name, *words], env=self.environment).stderr)

        def health():
            return self.get(console, "store.test", "/health").body
        (self.certs / "private.key").write_text("cut short")
        self.install("exact", "exact", "DNS:a.sites.test")
        wait_until("health names the file", lambda: b"private.key" in health())
        wait_until("another certificate is still added", lambda: self.served(port, "a.sites.test") == "exact")
        self.assertEqual(self.served(port, "store.test"), "first")
        self.install("", "second", "DNS:store.test", days=2)
        wait_until("the new certificate is served", lambda: self.served(port, "store.test") == "second")
        wait_until("health warns only of its end",
                   lambda: b"--certs-dir expires in" in health() and b"private.key" not in health())

    @unittest.skipUnless(isolation.can_have_private_network(), "needs a network namespace")
    def test_a_server_refuses_plain_http_from_other_machines(self):
        address, port = "192.0.2.1", free_port()
        with socket.socket() as control:  # Without root, `ip` would not inherit the capability.
            fcntl.ioctl(control, SIOCSIFADDR,
                        struct.pack("16sH2x4s16x", b"lo:1", socket.AF_INET, socket.inet_aton(address)))
        self.install("", "first", "DNS:store.test")
        self.start("server", self.home / "data", f"--certs-dir={self.certs}", f"--address=:{port}")
        wait_until("loopback is served", lambda: S3(port).send("GET", "/minio/health/live").status == 200)
        remote = S3(port)
        remote.connection = http.client.HTTPConnection("127.0.0.1", port, PATIENCE_S, (address, 0))
        answer = remote.send("GET", "/minio/health/live")
        self.assertEqual((answer.status, answer.body), (400, b"Client sent an HTTP request to an HTTPS server.\n"))

    def test_a_cluster_keeps_its_own_ca_for_nodes_and_logins(self):
        self.install("", "public", "DNS:store.test,DNS:localhost")
        (self.certs / "CAs").mkdir()
        (self.certs / "CAs/public.crt").symlink_to(f"{self.issuer}.crt")
        ports = {f"{name}listen": free_port() for name in ("", "http-", "s3-", "search-", "etcd-api-")}
        settings, ca = f"--settings-file={self.home}/etc/sandstore.env", self.home / "etc/ca.crt"
        self.output(SANDSTORE, "init", settings, f"--data-dir={self.home}/data", "--node-id=one",
                    f"--certs-dir={self.certs}", *(f"--{flag}=127.0.0.1:{port}" for flag, port in ports.items()))
        sites = free_port()
        self.start("node", settings, f"--website-listen=127.0.0.1:{sites}", SANDSTORE_ROOT_ACCESS_KEY=KEY,
                   SANDSTORE_ROOT_SECRET_KEY=SECRET)
        self.output(SANDSTORE, "health", settings, f"--wait={PATIENCE_S:.0f}s")
        own = ssl.create_default_context(cafile=ca)
        for port in (ports["http-listen"], ports["s3-listen"], ports["search-listen"], sites):
            self.assertEqual([self.served(port, "store.test"), self.served(port, "one", own)], ["public", "one"])
        for port in (ports["listen"], ports["etcd-api-listen"]):
            self.assertEqual(self.served(port, "localhost", own), "one")

        fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(ca.read_text())).hexdigest()
        self.output(SANDSTORE, "login", f"localhost:{ports['http-listen']}", f"--fingerprint={fingerprint}",
                    SANDSTORE_ACCESS_KEY=KEY, SANDSTORE_SECRET_KEY=SECRET)
        self.output(SANDSTORE, "s3", "mb", "s3://photos")
        self.output(SANDSTORE, "logout")
        for issuer, is_trusted in ((f"{self.home}/etc/ca", True), (self.issuer, False)):
            root = issue(f"{self.home}/issued/root", "root", "extendedKeyUsage=clientAuth", by=issuer)
            done = run([SANDSTORE, "fs", "ls", "/", f"--servers=127.0.0.1:{ports['listen']}", f"--tls-ca={ca}",
                        f"--tls-cert={root}.crt", f"--tls-key={root}.key"], env=self.environment)
            self.assertEqual(done.returncode == 0, is_trusted, done.stderr)


if __name__ == "__main__":
    harness.main(private_network=True)
