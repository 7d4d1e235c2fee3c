"""A key rotation belongs to the cluster: it finishes without its command, and binds the members that missed it."""
import json
import shutil
import subprocess
import time

import harness
from harness import PATIENCE_S, SANDSTORE, clean_environment, run, spawn, wait_until
from setup_kit import SetupTest, output_of

ROTATE = ("cluster", "rotate-keys")
DAY_S = 86_400


def whoami(host, keys, timeout_s):
    return run([SANDSTORE, "whoami", "--profile=none", f"--servers={host.address()}", f"--tls-ca={keys}/ca.crt",
                f"--cluster-key-file={keys}/cluster.key", f"--timeout={timeout_s}"],
               text=True, env=clean_environment())


def accepts(host, keys):
    done = whoami(host, keys, PATIENCE_S)
    if done.returncode != 0:
        assert "invalid access key" in done.stderr or "--refresh-keys" in done.stderr, done.stderr
    return done.returncode == 0


def rotation_problems(host):
    done = host.ask("status", "--json")
    problems = json.loads(done.stdout)["problems"] if done.stdout else [{"kind": "key_rotation", "message": "unknown"}]
    return "\n".join(problem["message"] for problem in problems if problem["kind"] == "key_rotation")


class RotationRecord(SetupTest):
    def three_hosts(self):
        first = self.founder()
        token = first.token()
        hosts = first, self.joined("second", token), self.joined("third", token)
        first.ok("health", "--fault-tolerant", f"--wait={4 * PATIENCE_S}")
        return hosts

    def copy_keys(self, host):
        return shutil.copytree(host.etc, self.folder / "old", ignore=shutil.ignore_patterns("node", "log"))

    def begin(self, host, overlap):
        with spawn([SANDSTORE, *ROTATE, f"--overlap={overlap}", f"--settings-file={host.settings}"], text=True,
                   stdout=subprocess.PIPE, env=clean_environment()) as command:
            has_switched = any("use the new keys" in line for line in command.stdout)
            command.kill()
        self.assertTrue(has_switched)

    def await_end(self, host):
        wait_until("the rotation has ended", lambda: not rotation_problems(host), 4 * PATIENCE_S)

    def test_it_finishes_without_its_command_although_every_node_restarts(self):
        hosts = self.three_hosts()
        old = self.copy_keys(hosts[0])
        self.begin(hosts[1], "5s")
        for host in hosts:
            host.kill()
        for host in hosts:
            host.start()
        hosts[0].ok("health", f"--wait={4 * PATIENCE_S}")
        self.await_end(hosts[0])
        for host in hosts:
            self.assertFalse(accepts(host, old))
        self.assertTrue(hosts[0].audit(subject="rotation/retire", result="OK"))
        secrets = [json.loads((hosts[0].etc / "cluster.key").read_text().split("\n", 1)[1])["keys"][-1]["key"],
                   (hosts[0].etc / "ca.key").read_text().split("\n")[1]]
        for path in hosts[0].data.rglob("*"):
            if path.is_file():
                self.assertFalse([secret for secret in secrets if secret.encode() in path.read_bytes()], path)

    def test_a_member_that_missed_the_end_accepts_no_old_key(self):
        first, second, third = self.three_hosts()
        old = self.copy_keys(first)
        self.begin(first, "1h")
        self.assertIn("the old keys stay valid until", rotation_problems(second))
        third.kill()
        self.assertTrue(accepts(third.serve(), old))
        third.kill()
        self.assert_fails(first.ask(*ROTATE, "--overlap=0s"), "third is down")
        self.assertIn("third was skipped", first.ok(*ROTATE, "--overlap=0s", "--skip-down"))
        self.assertEqual(rotation_problems(first), "third has missed a key rotation")

        first.kill()
        second.kill()
        self.assertFalse(accepts(third.start(), old), "it has nobody to ask")
        first.start()
        second.start()
        third.ok("health", f"--wait={4 * PATIENCE_S}")
        self.assertFalse(accepts(third, old))
        self.await_end(first)

    def test_a_member_that_went_down_before_the_overlap_accepts_no_old_key(self):
        first, second, third = self.three_hosts()
        old = self.copy_keys(first)
        self.begin(first, "1h")
        third.kill()
        # As it was just before the overlap.
        heading, text = (third.etc / "cluster.key").read_text().split("\n", 1)
        ring = {name: value for name, value in json.loads(text).items() if name != "overlap"}
        (third.etc / "cluster.key").write_text(f"{heading}\n{json.dumps(ring)}\n")
        first.ok(*ROTATE, "--overlap=0s", "--skip-down")
        first.kill()
        second.kill()
        third.start()

        def is_refused():
            done = whoami(third, old, 1)
            self.assertNotEqual(done.returncode, 0)
            return "has restarted during a key rotation" in done.stderr
        wait_until("it refuses the old key", is_refused)
        first.start()
        second.start()
        third.ok("health", f"--wait={4 * PATIENCE_S}")
        self.assertFalse(accepts(third, old))
        self.await_end(first)

    def test_a_member_without_the_new_keys_accepts_nobody(self):
        first, _, third = self.three_hosts()
        for flags in [], ["--keep-ca"]:
            with self.subTest(flags):
                shutil.rmtree(self.folder / "old", ignore_errors=True)
                old = self.copy_keys(first)
                third.kill()
                first.ok(*ROTATE, "--overlap=0s", "--skip-down", *flags)
                third.start()
                wait_until("it refuses the old key", lambda old=old: not accepts(third, old))
                third.kill()
                third.ok("join", "--refresh-keys", first.token())
                third.serve()
                self.await_end(first)

    def test_a_removal_during_the_rotation_is_reported_until_the_next(self):
        first = self.founder()
        self.joined("second", first.token())
        self.begin(first, "1h")
        first.ok("cluster", "remove", "second")
        self.assertIn("second left during a key rotation", rotation_problems(first))
        first.ok(*ROTATE, "--overlap=0s")
        self.assertEqual(rotation_problems(first), "")

    def test_it_warns_before_it_drops_the_first_ca(self):
        first = self.founder()
        printed = [first.ok(*ROTATE, "--overlap=0s") for _ in range(4)]
        self.assertNotIn("warning", printed[0] + printed[1])
        self.assertRegex(printed[2], r'the next rotation cuts off .* "Sandstore sandstore-\w+"')
        self.assertRegex(printed[3], r'\Awarning: this rotation cuts off .* "Sandstore sandstore-\w+"')

    def test_a_ca_from_a_clock_that_was_ahead_can_be_backdated(self):
        first = self.host("first")
        (self.folder / "index").touch()
        (self.folder / "ca.cnf").write_text(
            "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\n"
            "policy=any\nx509_extensions=root\n[any]\ncommonName=supplied\n"
            "[root]\nbasicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign,cRLSign\nsubjectKeyIdentifier=hash\n")
        start = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 2 * DAY_S))
        for words in (["req", "-new", "-newkey", "ed25519", "-nodes", "-subj", "/CN=ahead", "-out", "request",
                       "-keyout", first.etc / "ca.key"],
                      ["ca", "-batch", "-config", "ca.cnf", "-selfsign", "-notext", "-in", "request", "-days", "999",
                       "-startdate", start, "-keyfile", first.etc / "ca.key", "-out", first.etc / "ca.crt"]):
            output_of(run(["openssl", *words], text=True, cwd=self.folder))
        output_of(first.set_up("init"))
        self.assert_fails(first.start().ask(*ROTATE, "--overlap=0s"), "rotate-keys --backdate-ca")
        self.assertIn("is valid now", first.ok(*ROTATE, "--backdate-ca"))
        self.assertIn("Nothing was changed", first.ok(*ROTATE, "--backdate-ca"))
        wait_until("the node has loaded it", lambda: first.ask("user", "list").returncode == 0)
        first.ok(*ROTATE, "--overlap=0s")

    def test_a_new_ca_is_valid_for_a_clock_that_is_set_back(self):
        ca = self.founder().etc / "ca.crt"
        earlier = str(int(time.time()) - 30 * DAY_S)
        output_of(run(["openssl", "verify", "-attime", earlier, "-CAfile", ca, ca], text=True))


if __name__ == "__main__":
    harness.main()
