"""`sandstore cert`, judged by the openssl program."""
import json
import os
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

import harness
from harness import clean_environment, free_port, run, spawn, wait_until
from openssl_kit import CA, intermediate_ca, issue


class Certificates(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="sandstore-cert-")
        self.addCleanup(folder.cleanup)
        self.folder = folder.name

    def path(self, name):
        return os.path.join(self.folder, name)

    def cert(self, *arguments, expected=0, **environment):
        done = run([harness.SANDSTORE, "cert", *arguments], env=clean_environment(**environment))
        self.assertEqual(done.returncode, expected, done.stderr.decode())
        return (done.stderr if expected else done.stdout).decode()

    def make_all(self):
        self.cert("ca", f"--dir={self.folder}")
        self.cert("node", f"--dir={self.folder}", "--node-id=node-1", "--hosts=node-1.example.com,10.0.0.1")
        self.cert("client", f"--dir={self.folder}", "--name=alice")

    def openssl(self, *arguments):
        return subprocess.run(["openssl", *arguments], capture_output=True, text=True, stdin=subprocess.DEVNULL)

    def test_openssl_reads_what_was_meant(self):
        self.make_all()
        text = {name: self.openssl("x509", "-noout", "-text", "-in", self.path(f"{name}.crt")).stdout
                for name in ("ca", "node-1", "alice")}
        for part in ["CA:TRUE, pathlen:0", "Certificate Sign, CRL Sign", "ASN1 OID: prime256v1", "ecdsa-with-SHA256"]:
            self.assertIn(part, text["ca"])
        for part in ["O = Sandstore node, CN = node-1", "CA:FALSE", "Digital Signature",
                     "TLS Web Server Authentication, TLS Web Client Authentication",
                     "DNS:node-1, DNS:node-1.example.com, IP Address:10.0.0.1, DNS:localhost, IP Address:127.0.0.1"]:
            self.assertIn(part, text["node-1"])
        self.assertIn("O = Sandstore client, CN = alice", text["alice"])
        self.assertNotIn("DNS:", text["alice"])
        self.assertNotIn("Server Authentication", text["alice"])

    def test_all_of_a_cluster_at_once_and_what_is_there_stays(self):
        cluster = ["cluster", f"--dir={self.path('all')}", "--client=alice"]
        self.cert(*cluster, "--nodes=node-1,node-2")

        def read(name):
            with open(self.path(f"all/{name}.crt")) as file:
                return file.read()
        before = {name: read(name) for name in ("ca", "node-1", "node-2", "alice")}
        self.cert(*cluster, "--nodes=node-1,node-2,node-3")
        for name, text in before.items():
            self.assertEqual(read(name), text, name)
        self.assertEqual(self.openssl("verify", "-CAfile", self.path("all/ca.crt"),
                                      *(self.path(f"all/{name}.crt") for name in ("node-3", "alice"))).returncode, 0)

    def test_what_is_revoked_is_not_believed_any_more(self):
        self.make_all()
        self.cert("client", f"--dir={self.folder}", "--name=bob")
        self.cert("revoke", f"--dir={self.folder}", self.path("alice.crt"))
        self.cert("revoke", f"--dir={self.folder}", self.path("node-1.crt"))

        def verify(name):
            return self.openssl("verify", "-crl_check", "-CAfile", self.path("ca.crt"), "-CRLfile",
                                self.path("ca.crt"), self.path(name))
        for name in ("alice.crt", "node-1.crt"):
            self.assertIn("certificate revoked", verify(name).stderr)
        self.assertEqual(verify("bob.crt").returncode, 0, verify("bob.crt").stderr)
        self.assertIn("the file contains no certificate",
                      self.cert("revoke", f"--dir={self.folder}", self.path("bob.key"), expected=1))

    def test_openssl_believes_them_for_what_they_are_for(self):
        self.make_all()

        def verify(name, purpose, *more):
            return self.openssl("verify", "-x509_strict", "-CAfile", self.path("ca.crt"), "-purpose", purpose, *more,
                                self.path(name)).returncode == 0
        self.assertTrue(verify("node-1.crt", "sslserver", "-verify_hostname", "node-1"))
        self.assertTrue(verify("node-1.crt", "sslserver", "-verify_ip", "10.0.0.1"))
        self.assertFalse(verify("node-1.crt", "sslserver", "-verify_hostname", "node-2"))
        self.assertTrue(verify("node-1.crt", "sslclient"))
        self.assertTrue(verify("alice.crt", "sslclient"))
        self.assertFalse(verify("alice.crt", "sslserver"))

    def test_a_server_and_a_client_of_openssl_meet_with_them(self):
        self.make_all()
        port = free_port()
        server = spawn(["openssl", "s_server", "-accept", f"127.0.0.1:{port}", "-www", "-cert", self.path("node-1.crt"),
                        "-key", self.path("node-1.key"), "-CAfile", self.path("ca.crt"), "-Verify", "1",
                        "-verify_return_error"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)

        def listens():
            with socket.create_connection(("127.0.0.1", port), timeout=1):
                return True
        wait_until("the server listens", listens)

        def connect(*more):
            return self.openssl("s_client", "-connect", f"127.0.0.1:{port}", "-CAfile", self.path("ca.crt"),
                                "-verify_return_error", *more)
        alice = ["-cert", self.path("alice.crt"), "-key", self.path("alice.key")]
        done = connect("-verify_hostname", "node-1", *alice)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("Verification: OK", done.stdout)
        self.assertNotEqual(connect("-verify_hostname", "node-2", *alice).returncode, 0)

    def test_a_ca_from_another_tool_issues_and_revokes(self):
        company = issue(self.path("company"), "company", *CA)
        for name, key, more in [("rsa", "rsa:2048", []), ("ed25519", "ed25519", []),
                                ("no-key-id", "ec", ["subjectKeyIdentifier=none"])]:
            ca = issue(self.path(f"{name}/ca"), "cluster", *CA, *more, by=company, key=key)
            Path(f"{ca}.crt").write_text(Path(f"{company}.crt").read_text() + Path(f"{ca}.crt").read_text())
            self.cert("client", f"--dir={self.path(name)}", "--name=alice")
            alice = self.path(f"{name}/alice.crt")
            verify = ["verify", "-CAfile", f"{company}.crt", "-untrusted", alice]
            self.assertEqual(self.openssl(*verify, alice).stderr, "", name)
            self.cert("revoke", f"--dir={self.path(name)}", alice)
            done = self.openssl(*verify, "-crl_check", "-CRLfile", f"{ca}.crt", alice)
            self.assertIn("certificate revoked", done.stderr)

    def test_what_a_ca_may_not_do_is_refused(self):
        issue(self.path("ca"), "cluster", CA[0], "keyUsage=keyCertSign", "nameConstraints=permitted;DNS:example.com")
        before = Path(self.path("ca.crt")).read_text()
        self.assertIn("permitted subtree violation",
                      self.cert("node", f"--dir={self.folder}", "--node-id=node-1", expected=1))
        self.cert("client", f"--dir={self.folder}", "--name=alice")
        self.assertIn("cRLSign", self.cert("revoke", f"--dir={self.folder}", self.path("alice.crt"), expected=1))
        self.assertEqual(Path(self.path("ca.crt")).read_text(), before)

    def test_doctor_says_why_peers_would_reject_a_certificate(self):
        ca = intermediate_ca(self.folder)
        both, name = "extendedKeyUsage=serverAuth,clientAuth", "subjectAltName=DNS:node-1"
        for extensions, by, expected in [
                ((both, name), ca, "ok +certificate .* is valid until"),
                (("extendedKeyUsage=serverAuth", name), ca, "fail +certificate .*clientAuth"),
                ((both,), ca, "fail +certificate .* node ID node-1"),
                ((both, name), self.path("company"), "fail +certificate .* unable to get local issuer")]:
            own = issue(self.path("own"), "anything", *extensions, by=by)
            done = run([harness.SANDSTORE, "doctor", "--node-id=node-1", "--data-dir=/dev/null/data",
                        f"--peers=node-1=127.0.0.1:{free_port()}", f"--listen=127.0.0.1:{free_port()}",
                        f"--http-listen=127.0.0.1:{free_port()}", f"--tls-ca={ca}.crt", f"--tls-cert={own}.crt",
                        f"--tls-key={own}.key"], env=clean_environment())
            self.assertRegex(done.stdout.decode(), expected, done.stderr)

    def test_watch_presents_the_cas_above_its_own_but_does_not_trust_them(self):
        root = issue(self.path("root"), "root", *CA)
        company = issue(self.path("company"), "company", *CA, by=root)
        above = Path(f"{company}.crt").read_text() + Path(f"{root}.crt").read_text()
        own, trusted = Path(self.path("node-1.crt")), Path(self.path("trusted.crt"))

        def write_ca():
            made = issue(self.path("new/ca"), "cluster", "basicConstraints=critical,CA:TRUE,pathlen:0", by=company)
            certificate = Path(f"{made}.crt").read_text()
            Path(f"{made}.crt").write_text(certificate + above)
            for suffix in ("crt", "key"):
                os.replace(f"{made}.{suffix}", self.path(f"ca.{suffix}"))
            return certificate

        first = write_ca()
        self.cert("node", f"--dir={self.folder}", "--node-id=node-1")
        watcher = harness.Process("watch", [harness.SANDSTORE, "cert", "watch", f"--dir={self.folder}",
                                            f"--ca-out={trusted}", str(own)], self.path("watch.log"))
        self.addCleanup(watcher.kill)
        watcher.start()
        wait_until("the CA file is there", trusted.exists)
        self.assertEqual(trusted.read_text(), first)

        second = write_ca()
        wait_until("the old CA is cross-signed", lambda: second in own.read_text())
        self.assertEqual(trusted.read_text(), second + first)
        self.assertIn(first, own.read_text())
        self.assertEqual(self.openssl("verify", "-CAfile", f"{root}.crt", "-untrusted", own, own).stderr, "")

    def test_watch_overwrites_no_other_file(self):
        self.make_all()
        Path(self.path("notes")).write_text("mine\n")
        before = {file: file.read_text() for file in Path(self.folder).iterdir()}
        for out, own, why in [("ca.crt", "alice.crt", "would overwrite"), ("alice.crt", "alice.crt", "would overwrite"),
                              ("node-1.crt", "alice.crt", "would overwrite"), ("notes", "alice.crt", "would overwrite"),
                              ("ca.key", "alice.crt", "private key"), ("new.crt", "ca.crt", "is a CA certificate")]:
            self.assertIn(why, self.cert("watch", f"--dir={self.folder}", f"--ca-out={self.path(out)}", self.path(own),
                                         expected=1))
        self.assertEqual({file: file.read_text() for file in Path(self.folder).iterdir()}, before)

    def test_replace_renews_a_certificate_but_never_the_ca(self):
        self.make_all()
        old = self.cert("show", self.path("node-1.crt"))
        renew = ["node", f"--dir={self.folder}", "--node-id=node-1", "--replace"]
        self.assertIn("is a CA certificate", self.cert(*renew, f"--out={self.path('ca')}", expected=1))
        self.cert(*renew)
        self.assertNotEqual(self.cert("show", self.path("node-1.crt")), old)

    def test_nothing_is_replaced(self):
        self.make_all()
        with open(self.path("ca.key"), "rb") as file:
            before = file.read()
        self.assertIn("ca.key already exists", self.cert("ca", f"--dir={self.folder}", expected=1))
        again = ["node", f"--dir={self.folder}", "--node-id=node-1"]
        self.assertIn("move it away", self.cert(*again, expected=1))
        self.cert(*again, f"--out={self.path('new')}")
        with open(self.path("ca.key"), "rb") as file:
            self.assertEqual(file.read(), before)
        self.assertEqual(sorted(os.listdir(self.folder)), [f"{name}.{kind}" for name in ("alice", "ca", "new", "node-1")
                                                           for kind in ("crt", "key")])

    def test_secrets_are_for_their_owner(self):
        self.make_all()
        for name in ("ca", "node-1", "alice"):
            self.assertEqual(os.stat(self.path(f"{name}.key")).st_mode & 0o777, 0o600)

    def test_mistakes_are_sentences(self):
        self.assertIn("sandstore cert ca --dir=", self.cert("node", f"--dir={self.folder}", "--node-id=n", expected=1))
        self.assertIn("--node-id", self.cert("node", f"--dir={self.folder}", expected=2))
        self.make_all()
        self.assertIn('"a b" is neither a host name',
                      self.cert("node", f"--dir={self.folder}", "--node-id=n", "--hosts=a b", expected=1))
        self.assertIn("expected", self.cert("client", f"--dir={self.folder}", "--name=a/b", expected=2))
        self.assertIn("the file contains no certificate", self.cert("show", self.path("ca.key"), expected=1))
        self.assertIn("No such file", self.cert("show", self.path("nothing"), expected=1))

    def test_show_tells_whose_they_are_and_warns_in_time(self):
        self.make_all()
        self.cert("client", f"--dir={self.folder}", "--name=bob", "--days=20")
        shown = run([harness.SANDSTORE, "cert", "show", self.path("node-1.crt"), self.path("bob.crt")])
        self.assertEqual(shown.returncode, 0)
        self.assertIn("node-1, node-1.example.com, 10.0.0.1, localhost", shown.stdout.decode())
        self.assertEqual(shown.stderr.decode().count("warning"), 1)
        self.assertRegex(shown.stderr.decode(), r"\(bob\) expires in (19|20) days")
        found = json.loads(self.cert("show", "--json", self.path("ca.crt"), self.path("bob.crt")))
        self.assertEqual([(one["kind"], one["name"], one["signed_by"]) for one in found],
                         [("authority", "Sandstore CA", "Sandstore CA"), ("client", "bob", "Sandstore CA")])
        self.assertEqual((found[0]["warning"], found[1]["warning"][:7]), ("", "expires"))
        digest = self.openssl("x509", "-noout", "-fingerprint", "-sha256", "-in", self.path("ca.crt")).stdout
        self.assertEqual(digest.strip().split("=")[1], found[0]["sha256"])


if __name__ == "__main__":
    harness.main()
