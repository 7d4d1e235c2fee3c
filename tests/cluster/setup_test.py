"""init, join, tokens, certificate renewal, and how commands find their cluster."""
import http.server
import json
import os
import pty
import re
import select
import shutil
import ssl
import tempfile
import threading
import unittest
from pathlib import Path

import harness
import openssl_kit
from harness import PATIENCE_S, SANDSTORE, SOURCE_DIR, clean_environment, free_port, run, spawn, wait_until
from setup_kit import SetupTest, output_of


class Init(SetupTest):
    def test_it_completes_the_shipped_settings_and_a_second_run_changes_nothing(self):
        host = self.host("first")
        shipped = Path(SOURCE_DIR, "scripts/packaging/sandstore.env").read_text() + "SANDSTORE_COPIES=2\n"
        host.settings.write_text(shipped)
        self.assertIn(f"sandstore node --settings-file={host.settings}", output_of(host.set_up("init")))
        self.assertIn("SANDSTORE_COPIES=2\n", host.settings.read_text())
        self.assertEqual((host.etc / "sandstore.env.old").read_text(), shipped)
        for name in "ca.key", "cluster.key", "node/first.key", "sandstore.env":
            self.assertEqual((host.etc / name).stat().st_mode & 0o777, 0o600, name)
        before = host.files()
        self.assertIn("Nothing was changed", output_of(host.set_up("init")))
        self.assert_fails(host.set_up("init", "--node-id=other"), "already set up with SANDSTORE_NODE_ID=first")
        self.assertEqual(host.files(), before)

        host.settings.unlink()  # As if the first run had been interrupted.
        del before[host.settings]
        output_of(host.set_up("init"))
        self.assertLessEqual(before.items(), host.files().items())

    def test_it_completes_an_interrupted_run_and_replaces_a_lost_certificate(self):
        host = self.host("first")
        self.assert_fails(host.set_up("init", "--advertise=0.0.0.0:8080"), "set --advertise")
        output_of(host.set_up("init"))
        host.settings.write_text("SANDSTORE_S3_DOMAIN=s3.test\n")
        (host.etc / "ca.crt").rename(host.etc / "join.pending")
        self.assert_fails(host.set_up("init"), "interrupted `sandstore join`")
        (host.etc / "join.pending").rename(host.etc / "init.pending")
        output_of(host.set_up("init"))
        (host.etc / "node/first.crt").write_text("")
        self.assertIn("Replaced the lost certificate", output_of(host.set_up("init")))
        host.serve()
        self.assertIn("*.s3.test", run([SANDSTORE, "cert", "show", host.etc / "node/first.crt"], text=True).stdout)

    def test_it_leaves_data_keys_and_manual_settings_alone(self):
        for number, (path, text, why) in enumerate([
                ("data/precious", "bytes", "is not empty"), ("etc/ca.key", "key", "provide both files or neither"),
                ("etc/cluster.key", "short", "shorter than 32 bytes"), ("etc/node/members", "", "was a node of"),
                ("etc/sandstore.env", "SANDSTORE_PEERS=a=127.0.0.1:1,b=127.0.0.1:2", "configured manually")]):
            host = self.host(f"host-{number}")
            (host.folder / path).parent.mkdir(exist_ok=True)
            (host.folder / path).write_text(text)
            self.assert_fails(host.set_up("init"), why)
            self.assertEqual(host.files(), {host.folder / path: text.encode()})

    def test_it_adopts_a_plain_node_unless_another_has_joined_it(self):
        first, second = self.host("first"), self.host("second")
        for host in first, second:
            host.settings.write_text("".join(f"SANDSTORE_{name}={value}\n" for name, value in {
                "NODE_ID": host.name, "PEERS": f"first={first.address()}", "DATA_DIR": host.data,
                "LISTEN": host.address(), "HTTP_LISTEN": host.address("http-listen"), "REPAIR_INTERVAL": "500ms",
                "ENCRYPTION_KEY": "k" * 32}.items()))
            host.serve()
        first.ok("fs", "mkdir", "/kept")
        first.kill()
        self.assert_fails(first.set_up("init", "--adopt"), "has 2 members")
        first.serve().ok("cluster", "remove", "second", "--shrink")
        first.kill()
        output_of(first.set_up("init", "--adopt"))
        self.assertIn("kept", first.serve().ok("fs", "ls", "/"))


@unittest.skipUnless(os.geteuid() == 0 and run(["unshare", "--mount", "--net", "true"]).returncode == 0,
                     "needs root, for mount and network namespaces")
class AsRoot(unittest.TestCase):
    """Root sets up a node that the user sandstore will run. tests/hosts covers systemd."""

    # An installation in the current directory, on a machine without systemd. The ioctl brings up loopback.
    MACHINE = """
        umask 022; chmod 755 .; mkdir -p bin etc/sandstore; touch bin/sandstore
        mount --bind "$0" bin/sandstore; PATH=$PWD/bin:$PATH
        printf '%s\\n' root:x:0:0::/:/bin/sh sandstore:x:54321:54321::/:/bin/false > etc/passwd
        printf '%s\\n' root:x:0: sandstore:x:54321: keys:x:54322:sandstore > etc/group
        for name in passwd group; do mount --bind etc/$name /etc/$name; done
        for directory in /run /var/log; do mount -t tmpfs -o mode=755 none $directory; done
        python3 -c 'import fcntl, socket; fcntl.ioctl(socket.socket(), 0x8914, b"lo" + bytes(14) + bytes([1, 0]))'
        setting() { echo "SANDSTORE_$1" >> etc/sandstore/sandstore.env; }
        init() { sandstore init --node-id=first --advertise=127.0.0.1:8080 --data-dir=data "$@" > printed; }
        start() { eval "$(grep 'sandstore node' printed)" >&2 & sandstore health --wait="$PATIENCE"; }
    """

    def on_machine(self, script):
        with tempfile.TemporaryDirectory() as folder:
            return run(["unshare", "--mount", "--net", "--pid", "--mount-proc", "--fork", "--kill-child", "bash",
                        "-ec", self.MACHINE + script, SANDSTORE], cwd=folder, text=True,
                       env=clean_environment(PATIENCE=f"{PATIENCE_S:.0f}s"), timeout=5 * PATIENCE_S)

    def test_the_printed_command_can_open_a_privileged_port(self):
        output_of(self.on_machine("init --s3-listen=:443; start; : < /dev/tcp/127.0.0.1/443"))

    def test_the_service_can_rotate_its_keys_and_leaving_erases_them(self):
        self.assertNotIn("key", output_of(self.on_machine("""{
            init; start; cd etc/sandstore
            cp ca.crt ca.old; mv node/cluster.key.current cluster.key  # As release 0.5 left it.
            sandstore cluster rotate-keys --overlap=0s 2>&1 | grep 'init` once more'
            sandstore init; sandstore cluster rotate-keys --overlap=0s
            test "$(runuser -u sandstore -- cat ca.crt)" != "$(cat ca.old)"
            setpriv --reuid=12345 --regid=12345 --clear-groups sh -ec 'test -r ca.crt; test ! -r ca.key'
            sandstore leave --force; } >&2; ls -R""")))

    def test_a_group_may_hold_the_key_and_a_log_directory_is_created(self):
        output_of(self.on_machine("""
            head -c 32 /dev/urandom | base64 > key; chgrp keys key; chmod 640 key
            setting ENCRYPTION_KEY_FILE=$PWD/key; setting LOG_DIR=$PWD/logs; init; start; test -s logs/first.log"""))

    def test_paths_that_only_root_can_use_are_refused_before_anything_is_written(self):
        for preparation, why in [
                ("install -m 600 /dev/null key; setting ENCRYPTION_KEY_FILE=$PWD/key", "first run `chown sandstore: "),
                ("mkdir -m 700 disk; setting CHUNK_DIRS=$PWD/disk/chunks", "cannot reach"),
                ("mkdir logs; setting AUDIT_FILE=$PWD/logs/audit", "cannot write to"),
                ("setting CHUNK_DIRS=chunks", "must be absolute")]:
            with self.subTest(why):
                done = self.on_machine(f"{preparation}; init || ls etc/sandstore")
                self.assertIn(why, done.stderr)
                self.assertEqual(done.stdout, "sandstore.env\n")


class Join(SetupTest):
    def test_only_a_valid_token_admits_a_node(self):
        first, second = self.founder("--http-hosts=store.test"), self.host("second")
        expired, revoked, token = first.token("--ttl=1s"), first.token(), first.token()
        first.ok("token", "revoke", revoked)
        wait_until("one token is left", lambda: len(json.loads(first.ok("token", "list", "--json"))) == 1)
        secret, address = token.split("@")
        for words, why in [([expired], "expired"), ([revoked], "revoked"), ([token[:40]], "incomplete"),
                           ([f"{secret[:-8]}AAAAAAAA@{address}"], "is wrong"), ([], "--token-file"),
                           ([token, "--node-id=first"], "already has this --node-id"),
                           ([token, f"--s3-listen={first.address()}"], "already in use"),
                           ([token, f"--advertise=127.0.0.1:{free_port()}"], "cannot connect to this machine")]:
            self.assert_fails(second.set_up("join", *words), why)
            self.assertEqual(second.files(), {})
        self.assert_fails(first.ask("token", "create", **first.user("ops", "--role=admin")), "only root")
        self.assert_fails(first.ask("token", "list", **first.user("ada", "--role=operator")), "denied")

        output_of(second.set_up("join", f"{secret}@127.0.0.1:{free_port()},{address}"))
        self.assertIn("store.test", run([SANDSTORE, "cert", "show", second.etc / "node/second.crt"], text=True).stdout)
        clone = ["--node-id=second", f"--advertise=127.0.0.2:{free_port()}"]
        self.assert_fails(self.host("clone").set_up("join", token, *clone), "another host has joined")
        before = second.files()
        self.assertIn("Nothing was changed", output_of(second.set_up("join", expired)))
        self.assertEqual(second.files(), before)
        [line] = wait_until("the join is audited", lambda: first.audit(operation="join", result="OK"))
        [listed] = json.loads(first.ok("token", "list", "--json"))
        self.assertEqual(line["subject"], f"second at {second.address()} with token {listed['id']}")
        self.assertEqual(len(first.audit(operation="join", result="EPERM")), 3)

        other = self.host("other")
        output_of(other.set_up("init"))
        self.assert_fails(other.set_up("join", token), "a node of another cluster")
        other.settings.unlink()
        before = other.files()
        self.assert_fails(other.set_up("join", token), "belongs to another cluster")
        self.assertEqual(other.files(), before)
        first.ok("backup", "create", "--identities", self.folder / "backup",
                 f"--encryption-key-file={other.etc}/cluster.key")

    def test_the_token_is_sent_only_to_a_server_of_its_ca(self):
        first, other = self.founder(), self.host("other")
        output_of(other.set_up("init"))
        requests = []

        class Mock(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                self.send_response(200)
                self.send_header("Content-Length", str(len(self.server.ca)))
                self.end_headers()
                self.wfile.write(self.server.ca)

            def log_message(self, *_):
                requests.append((self.path, self.headers["Authorization"]))

        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), Mock))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(other.etc / "node/other.crt", other.etc / "node/other.key")
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        token = f"{first.token().split('@')[0]}@127.0.0.1:{server.server_port}"
        right, wrong = (first.etc / "ca.crt").read_bytes(), (other.etc / "ca.crt").read_bytes()
        second = self.host("second")
        for server.ca, why in (wrong, "was not sent"), (right + wrong, "was not sent"), (right, "certificate"):
            self.assert_fails(second.set_up("join", token, SSL_CERT_FILE=f"{other.etc}/ca.crt"), why)
        self.assertEqual(requests, [("/ca.crt", None)] * 3)

    def test_a_data_node_forgets_a_removed_peer(self):
        first, data = self.founder(), self.host("data")
        second = self.joined("second", first.token())
        first.ok("cluster", "promote", "second")
        wait_until("it votes", lambda: "voters first, second" in first.ok("status"))
        data.settings.write_text("SANDSTORE_ROLES=data\n")
        output_of(data.set_up("join", first.token()))
        self.assertIn(second.address(), data.settings.read_text())
        data.serve().ok("cluster", "remove", "second")
        wait_until("it is forgotten", lambda: second.address() not in data.ok("status"))

    def test_a_node_of_an_encrypted_cluster_needs_a_key(self):
        key = f"SANDSTORE_ENCRYPTION_KEY={'k' * 32}\n"
        first, second = self.founder(settings=key), self.host("second")
        token = first.token()
        self.assert_fails(second.set_up("join", token), "encrypts its disks")
        second.settings.write_text(key)
        output_of(second.set_up("join", token))
        second.serve()
        wait_until("the members are recorded", lambda: "second=" in (first.etc / "node/members").read_text())
        first.kill()
        first.serve()


class Certificates(SetupTest):
    def shorten(self, host, days):
        """Signs the node's certificate again, so that it ends `days` from now."""
        path = host.etc / f"node/{host.name}.crt"
        request = run(["openssl", "req", "-new", "-key", path.with_suffix(".key"), "-subj",
                       f"/O=Sandstore node/CN={host.name}", "-addext", f"subjectAltName=DNS:{host.name}"], text=True)
        output_of(run(["openssl", "x509", "-req", "-CA", host.etc / "ca.crt", "-CAkey", host.etc / "ca.key",
                       "-copy_extensions", "copy", "-days", str(days), "-out", f"{path}.new"],
                      input=output_of(request), text=True))
        os.replace(f"{path}.new", path)

    def served(self, host):
        return ssl.get_server_certificate(("127.0.0.1", host.ports["s3-listen"]))

    def test_they_are_renewed_without_the_first_host_and_after_their_expiry(self):
        first = self.founder()
        token = first.token()
        second, third = self.joined("second", token), self.joined("third", token)
        first.ok("health", "--fault-tolerant", f"--wait={2 * PATIENCE_S}")
        wait_until("the members are recorded", lambda: "third=" in (first.etc / "node/members").read_text())
        first.kill()
        third.kill()
        at_second = f"{token.split('@')[0]}@{second.address('http-listen')}"
        self.assert_fails(self.host("late").set_up("join", at_second), "cannot reach a majority")
        self.shorten(third, 0)
        self.shorten(second, 20)
        wait_until("a node without a majority renews", lambda: "Renewed the TLS certificate" in second.log())
        self.assertEqual(self.served(second), (second.etc / "node/second.crt").read_text())
        third.serve().ok("kv", "put", "key", "value")
        self.assertIn("Renewed the TLS certificate", third.log())
        self.assertEqual(first.ok("kv", "get", "key").strip(), "value")  # Its commands find the other members.

        # Its replacement has the same ID and another address, although the others' --peers name the old one.
        second.ok("cluster", "remove", "first")
        for host in second, third:
            wait_until("it is forgotten", lambda host=host: first.address() not in host.ok("status"))
        shutil.rmtree(first.folder)
        self.joined("first", third.token()).ok("health", "--fault-tolerant", f"--wait={2 * PATIENCE_S}")
        second.kill()
        second.serve().ok("health", "--fault-tolerant", f"--wait={2 * PATIENCE_S}")
        third.kill()
        second.ok("fs", "put", "-", "/file", input="x" * 100_000)

    def test_one_from_elsewhere_stays_and_a_failing_renewal_shows_in_health(self):
        host = self.host("first")
        output_of(host.set_up("init"))
        openssl_kit.issue(f"{host.etc}/node/first", "first", "subjectAltName=DNS:first,IP:127.0.0.1",
                          by=f"{host.etc}/ca", days=20)
        own = (host.etc / "node/first.crt").read_text()
        self.assertEqual(self.served(host.serve()), own)
        (host.etc / "ca.key").unlink()
        wait_until("the job fails", lambda: "certificate_renewal is failing" in host.ok("status"))


class FindingTheCluster(SetupTest):
    def environment(self, **variables):
        kept = {name: value for name, value in clean_environment().items() if not name.startswith("AWS_")}
        return {**kept, "HOME": str(self.folder), "XDG_CONFIG_HOME": str(self.folder / "config"),
                "AWS_EC2_METADATA_DISABLED": "true", **variables}

    def ask(self, *words, program=SANDSTORE, input="", **variables):
        return run([program, *words], env=self.environment(**variables), input=input, text=True)

    def name(self, *flags, **options):
        return json.loads(output_of(self.ask("whoami", "--json", *flags, **options)))["name"]

    def test_on_a_node(self):
        first = self.founder()
        program = self.folder / "prefix/bin/sandstore"
        program.parent.mkdir(parents=True)
        shutil.copy(SANDSTORE, program)
        (self.folder / "prefix/etc").mkdir()
        (self.folder / "prefix/etc/sandstore").symlink_to(first.etc)
        for words in "status", "health", "s3 mb s3://bucket", "index status", f"status --servers={first.address()}":
            output_of(self.ask(*words.split(), program=program))
        self.assertIn(str(first.data), self.ask("doctor", program=program).stdout)
        self.assertEqual(self.name(program=program), "root")
        ada = first.user("ada")
        self.assertEqual(self.name(program=program, **ada), "ada")
        as_ada = " ".join(f"{name}={value}" for name, value in ada.items())
        output_of(self.ask("cert", "client", f"--dir={first.etc}", "--name=ada"))
        certificate = f"--tls-cert={first.etc}/ada.crt --tls-key={first.etc}/ada.key"
        for at_env, at_ls, flags, outcome in [
                ("", as_ada, '--endpoint-url="$AWS_ENDPOINT_URL/"', "User ada is not authorized"),
                ("", "", certificate, "for another caller"), (as_ada, "", "", "bucket\n")]:
            script = f'eval "$({at_env} "$0" env)"; {at_ls} "$0" s3 ls {flags} 2>&1'
            self.assertIn(outcome, self.ask("-c", script, program, program="sh").stdout)
        plain = self.cluster(size=1).start()
        plain.await_ready()
        self.assertIn("node-1", output_of(self.ask("status", program=program, SANDSTORE_SERVERS=plain.servers())))

    def test_with_profiles(self):
        first = self.founder()
        login = re.search(r"sandstore (login .*)", first.printed)[1].split()
        ops, ada = first.user("ops", "--role=admin"), first.user("ada")
        self.assert_fails(self.ask(*login[:2], **ops), "pass it as --fingerprint")
        self.assert_fails(self.ask(*login[:2], f"--fingerprint={'0' * 64}", **ops), "your key was not sent")
        self.assert_fails(self.ask(*login, **{**ops, "SANDSTORE_SECRET_KEY": "wrong"}), "invalid access key")
        self.assertFalse((self.folder / "config").exists())

        output_of(self.ask(*login, "--profile=ada", "--credentials-file=-", input=first.ok("key", "add", "ada")))
        self.assertIn(first.address("s3-listen"), output_of(self.ask("env", "aws")))
        self.answer(login[:2], {"[y/N]": "y", "Access key:": ops["SANDSTORE_ACCESS_KEY"],
                                "Secret key:": ops["SANDSTORE_SECRET_KEY"]})
        for path in (self.folder / "config").rglob("*"):
            self.assertEqual(path.stat().st_mode & 0o077, 0, path)
        self.assertEqual([self.name(), self.name("--profile=ada"), self.name(**ada)], ["ops", "ada", "ada"])
        for words in "health", "s3 mb s3://bucket", "index status":
            output_of(self.ask(*words.split()))
        self.assert_fails(self.ask("s3", "ls", f"--endpoint-url=http://127.0.0.1:{free_port()}"), "no credentials")
        self.assert_fails(self.ask("status", "--profile=missing"), "does not exist")
        stale = f"127.0.0.1:{free_port()}"
        self.assertIn("bucket", output_of(self.ask("ls", "s3://", "--profile=default", SANDSTORE_SERVERS=stale,
                                                   AWS_ENDPOINT_URL=f"http://{stale}", AWS_ACCESS_KEY_ID="other")))
        script = 'eval "$("$0" env)"; "$0" s3 ls; etcdctl --command-timeout=1m --dial-timeout=1m put key value'
        self.assertRegex(output_of(self.ask("-ec", script, SANDSTORE, program="sh")), "bucket\nOK")
        as_ada = "export " + " ".join(f"{name}={value}" for name, value in ada.items())
        for change in as_ada, '"$0" login --profile=ada':
            script = f'eval "$("$0" env --profile=default)"; {change}; "$0" ls s3://bucket'
            self.assertIn("User ada is not authorized", self.ask("-ec", script, SANDSTORE, program="sh").stderr)
        output_of(self.ask("login", "--profile=default"))
        script = f'eval "$("$0" env)"; {as_ada} SANDSTORE_SERVERS={stale}; "$0" s3 ls'  # A key of another cluster.
        self.assertIn("bucket", output_of(self.ask("-ec", script, SANDSTORE, program="sh")))

        plain = self.cluster(size=1).start()
        plain.await_ready()
        self.assert_fails(self.ask("login", f"--servers={plain.servers()}"), "another CA")
        output_of(self.ask("login", f"--servers={plain.servers()}", "--profile=plain"))
        self.assertIn("node-1", output_of(self.ask("status")))
        output_of(self.ask("login", "--profile=ada"))
        self.assertEqual(self.name(), "ada")
        output_of(self.ask("logout"))
        self.assertCountEqual(os.listdir(self.folder / "config/sandstore"), ["default.crt", "default.env", "plain.env"])

    def answer(self, words, answers):
        terminal, inner = pty.openpty()
        self.addCleanup(os.close, terminal)
        child = spawn([SANDSTORE, *words], stdin=inner, stdout=inner, stderr=inner, env=self.environment(),
                      start_new_session=True)
        self.addCleanup(child.kill)
        os.close(inner)
        seen = ""
        for prompt, text in answers.items():
            while prompt not in seen:
                self.assertTrue(select.select([terminal], [], [], PATIENCE_S)[0], seen)
                seen += os.read(terminal, 4096).decode()
            os.write(terminal, f"{text}\n".encode())
        self.assertEqual(child.wait(PATIENCE_S), 0)


if __name__ == "__main__":
    harness.main()
