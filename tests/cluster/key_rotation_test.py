"""`cluster rotate-keys`: what keeps working, what ends, interruptions, and members that were off."""
import http.client
import json
import shutil
import signal
import ssl
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import harness
from access_kit import settings_in
from harness import PATIENCE_S, SANDSTORE, Process, clean_environment, free_port, run, spawn, wait_until
from setup_kit import SetupTest, output_of

sys.path.insert(0, f"{harness.SOURCE_DIR}/tests/s3")
from identity_kit import Provider, Signer  # noqa: E402

ROTATE = ("cluster", "rotate-keys", "--overlap=0s")
CONTENT = b"x" * 100_000


def over_tls(client, ca):
    client.connection = http.client.HTTPSConnection("127.0.0.1", client.port, timeout=2 * PATIENCE_S,
                                                    context=ssl.create_default_context(cafile=ca))
    return client


def s3_client(host, key, ca):
    """It never retries."""
    return over_tls(Signer(host.ports["s3-listen"], key["SANDSTORE_ACCESS_KEY"], key["SANDSTORE_SECRET_KEY"]), ca)


def temporary_client(host, key, ca):
    return over_tls(s3_client(host, key, ca).assume(), ca)


def console(host, method, path, body=None, **headers):
    connection = http.client.HTTPSConnection(host.address("http-listen"), context=host.tls(), timeout=PATIENCE_S)
    try:
        connection.request(method, path, body and json.dumps(body), {"X-CSRF-Token": "none", **headers})
        response = connection.getresponse()
        response.body = response.read()
        return response
    finally:
        connection.close()


def root_key_of(folder):
    done = run([SANDSTORE, "key", "cluster", "--show-root", folder / "cluster.key"], text=True)
    return settings_in(output_of(done))


class KeyRotation(SetupTest):
    def three_hosts(self):
        first = self.founder()
        token = first.token()
        hosts = first, self.joined("second", token), self.joined("third", token)
        first.ok("health", "--fault-tolerant", f"--wait={4 * PATIENCE_S}")
        return hosts

    def copy_keys(self, host, name="old"):
        old = self.folder / name
        shutil.copytree(host.etc, old)
        output_of(run([SANDSTORE, "cert", "client", f"--dir={old}", "--name=root"], text=True))
        return old

    def interrupt_after_switch(self, host):
        with spawn([SANDSTORE, *ROTATE[:2], "--overlap=1h", f"--settings-file={host.settings}"], text=True,
                   stdout=subprocess.PIPE, env=clean_environment()) as command:
            has_switched = any("use the new keys" in line for line in command.stdout)
            command.kill()
        self.assertTrue(has_switched)

    def assert_refused(self, host, old):
        alone = f"--servers={host.address()}"
        self.assert_fails(host.ask("whoami", alone, f"--cluster-key-file={old}/cluster.key"), "invalid access key")
        context = host.tls()
        context.load_cert_chain(old / "root.crt", old / "root.key")
        with self.assertRaises((ssl.SSLError, ConnectionError)):
            connection = http.client.HTTPSConnection(host.address(), context=context, timeout=PATIENCE_S)
            self.addCleanup(connection.close)
            connection.connect()
            connection.sock.recv(1)

    def watcher(self, host, name, *flags):
        watch = Process(name, [SANDSTORE, "kv", "watch", "watched", f"--settings-file={host.settings}", *flags],
                        self.folder / f"{name}.log")
        self.addCleanup(watch.kill)
        watch.start()

        def sees_a_change():
            host.ok("kv", "put", "watched", "before")
            return "before" in watch.log()
        wait_until("it watches", sees_a_change)
        return watch

    @harness.long_running
    def test_no_request_fails_and_only_the_old_keys_end(self):
        hosts = first, second, _ = self.three_hosts()
        key, token, old = first.user("ops", "--role=admin"), first.token(), self.copy_keys(first)
        first.ok("s3", "mb", "s3://bucket")
        first.ok("kv", "put", "watched", "first")
        first.ok("s3", "webhook", "set", "hook", f"http://127.0.0.1:{free_port()}/", "--webhook-token=secret")
        backup = [self.folder / "backup", f"--encryption-key-file={first.etc}/cluster.key"]
        first.ok("backup", "create", "--identities", *backup)
        beside_node = self.watcher(second, "beside")
        retired = [self.watcher(second, "key", f"--cluster-key-file={old}/cluster.key"),
                   self.watcher(second, "certificate", f"--tls-cert={old}/root.crt", f"--tls-key={old}/root.key")]
        done = threading.Event()

        def keep_working(host, s3):
            rounds = 0
            while not done.wait(0.1):
                rounds += 1
                s3.put(f"bucket/{host.name}", CONTENT)
                self.assertEqual(s3.get(f"bucket/{host.name}").body, CONTENT)
                s3.connection.close()
                host.https("etcd-api-listen", "POST", "/v3/kv/put", key, {"key": "a2V5"})
                host.https("search-listen", "PUT", f"/books/_doc/{host.name}", key, {"round": rounds})
                host.ok("fs", "put", "-", f"/{host.name}", f"--tls-ca={old}/ca.crt", input=CONTENT.decode(), **key)
                host.ok("user", "list", **key)
            return rounds

        first.https("search-listen", "PUT", "/books/_doc/0", key, {"round": 0})
        with ThreadPoolExecutor(3) as pool:
            workers = [pool.submit(keep_working, host, s3_client(host, key, old / "ca.crt")) for host in hosts]
            try:
                printed = second.ok(*ROTATE)
            finally:
                done.set()
            self.assertTrue(all(worker.result() for worker in workers))
        self.assertIn(f"access key {key['SANDSTORE_ACCESS_KEY']} of ops", printed)
        self.assertIn("secret of webhook/hook", printed)

        first.ok("kv", "put", "watched", "afterwards")
        wait_until("a client with the node's files continues", lambda: "afterwards" in beside_node.log())
        for host in hosts:
            self.assert_refused(host, old)
            self.assertEqual((host.etc / "ca.crt").read_text(), (first.etc / "ca.crt").read_text())
        for watch in retired:
            self.assertNotIn("afterwards", watch.log())
        output_of(run(["etcdctl", f"--endpoints=https://{first.address('etcd-api-listen')}", f"--cacert={old}/ca.crt",
                       "--user={SANDSTORE_ACCESS_KEY}:{SANDSTORE_SECRET_KEY}".format(**key), "--command-timeout=1m",
                       "--dial-timeout=1m", "get", "key"], text=True, env=clean_environment()))
        self.assertEqual(json.loads(first.ok("token", "list", "--json")), [])
        self.assertEqual(self.host("late").set_up("join", token).returncode, 1)
        output_of(run([SANDSTORE, "backup", "verify", *backup], text=True, env=clean_environment()))
        first.ok("backup", "create", "--identities", *backup)

        def verify(log, keys):
            return run([SANDSTORE, "audit", "verify", log / "log/audit", f"--cluster-key-file={keys}/cluster.key"],
                       text=True)
        wait_until("the rotation is audited", lambda: first.audit(subject="rotation/retire", result="OK"))
        self.assertRegex(output_of(verify(first.etc, first.etc)), r"\Alines 1 to \d+ are intact\n\Z")
        self.assertIn("ends with a replaced cluster key", output_of(verify(old, first.etc)))
        self.assertEqual(verify(first.etc, old).returncode, 1)

    def test_it_resumes_elsewhere_and_a_member_that_was_off_returns(self):
        first, second, third = self.three_hosts()
        key, old = first.user("ops", "--role=admin"), self.copy_keys(first)
        temporary = [temporary_client(first, parent, old / "ca.crt") for parent in (key, root_key_of(old))]
        login = {"access_key": key["SANDSTORE_ACCESS_KEY"], "secret_key": key["SANDSTORE_SECRET_KEY"]}
        cookie = console(first, "POST", "/session", login).headers["Set-Cookie"].split(";")[0]
        self.assert_fails(first.ask(*ROTATE, f"--cluster-key-file={first.etc}/cluster.key", **key), "denied")
        self.assert_fails(first.ask(*ROTATE, f"--cluster-key-file={old}/cluster.key"), "run this command on a node")

        self.interrupt_after_switch(first)
        self.assert_fails(first.ask("token", "create"), "rotation is unfinished")
        first.kill()
        first.serve()
        for client in temporary:
            client.get("")
        self.assertEqual(console(first, "GET", "/status", Cookie=cookie).status, 200)
        newer = temporary_client(first, key, old / "ca.crt")
        third.child.send_signal(signal.SIGSTOP)
        self.assertRegex(second.ok(*ROTATE, "--skip-down"), "(?s)Resuming.*third was skipped")
        third.kill()
        self.assert_fails(second.ask(*ROTATE), "third is down")
        newer.get("")
        for client in temporary:
            self.assertEqual(client.ask("GET", "").outcome(), "403 InvalidToken")
        self.assertEqual(console(first, "GET", "/status", Cookie=cookie).status, 401)

        self.assertIn("third was skipped", first.ok(*ROTATE, "--skip-down"))
        for words in ["join", first.token()], ["leave"]:
            self.assert_fails(third.ask(*words), "--refresh-keys")
        third.ok("join", "--refresh-keys", first.token())
        third.serve().ok("health", "--fault-tolerant", f"--wait={4 * PATIENCE_S}", **key)
        self.assert_refused(third, old)

    def test_a_sign_on_continues_and_secrets_are_listed_until_they_change(self):
        first, provider = self.founder(), Provider(self, self.folder)
        first.ok("group", "add", "staff", "--policies=readwrite")
        first.ok("provider", "add", "sso", f"--issuer={provider.url}", "--client-id=store", "--secret=client-secret",
                 "--rules=groups=/eng => group:staff")
        set_hook = "s3", "webhook", "set", "hook", provider.url
        first.ok(*set_hook, "--webhook-token=secret")
        begun = console(first, "POST", "/session/providers",
                        {"provider": "sso", "redirect_url": "https://console.test/oauth_callback"})
        self.interrupt_after_switch(first)
        self.assert_fails(first.ask(*ROTATE[:2]), "--overlap is required")
        callback = provider.log_in(json.loads(begun.body)["url"].split("?")[1]).removeprefix("https://console.test")
        self.assertEqual(console(first, "GET", callback, Cookie=begun.headers["Set-Cookie"].split(";")[0]).status, 303)

        first.ok(*ROTATE)
        first.ok("provider", "set", "sso", "--disabled")
        first.ok(*set_hook, "--webhook-token=secret")
        self.assertRegex(first.ok(*ROTATE[:2], "--list-exposed"), r"provider sso\n.*webhook/hook")
        first.ok("provider", "set", "sso", "--secret=another-secret")
        first.ok(*set_hook, "--webhook-token=another")
        self.assertIn("No stored secret", first.ok(*ROTATE[:2], "--list-exposed"))

    def test_a_host_that_is_removed_during_a_rotation_keeps_no_valid_key(self):
        first = self.founder(settings=f"SANDSTORE_AUDIT_WEBHOOK=https://127.0.0.1:{free_port()}/\n")
        second = self.joined("second", first.token())
        self.interrupt_after_switch(first)
        first.ok("cluster", "remove", "second")
        self.assertRegex(first.ok(*ROTATE), "(?s)--audit-webhook.*Starting another")
        self.assert_refused(first, self.copy_keys(second))
        self.assert_fails(second.ask("join", "--refresh-keys", first.token()), "is not a member")
        self.assertIn("Erased", second.ok("leave", "--force", "--timeout=1s"))
        self.joined("third", first.token())

    def test_a_ca_that_cannot_cross_sign_waits_for_the_clients(self):
        first = self.host("first")
        for words in ["ca"], ["client", "--name=ada"], ["revoke", first.etc / "ada.crt"]:
            output_of(run([SANDSTORE, "cert", *words, f"--dir={first.etc}"], text=True))
        output_of(first.set_up("init"))
        before = (first.etc / "ca.crt").read_text()
        self.assertIn("The CA was kept", first.serve().ok(*ROTATE, "--keep-ca"))
        self.assertEqual((first.etc / "ca.crt").read_text(), before)
        old = self.copy_keys(first)
        self.assert_fails(first.ask(*ROTATE), "which now has both")
        both = (first.etc / "ca.crt").read_text()
        first.ok(*ROTATE)
        self.assertEqual(before + (first.etc / "ca.crt").read_text(), both)
        self.assert_refused(first, old)


if __name__ == "__main__":
    harness.main()
