"""Identities between real processes: who is let in, for what, and what is written down about it."""
import concurrent.futures
import http.server
import json
import os
import shutil
import ssl
import subprocess
import threading
import time
import unittest
import urllib.request

import harness
from access_kit import AccessTest
from frames import field, fields_of
from harness import SANDSTORE, run, spawn, wait_until
from load import Load, Streams
from mount_test import can_mount, unmount

MIB = 1 << 20
FILES, CHUNKS = 5, 6
MUTATION, QUERY, CHUNK_GET = 72, 74, 95
OK, EPERM, EACCES, INVALID, SESSION_EXPIRED = 0, 1, 13, 1005, 1007


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements}).encode()


class Access(AccessTest):
    def test_people_get_what_is_theirs_and_strangers_nothing(self):
        self.start()
        ada, bob = self.with_home("ada", 1000), self.with_home("bob", 1001, "--role=reader")
        self.refused("authentication required", {}, "fs", "ls", "/")
        self.refused("invalid access key or secret key", {**ada, "SANDSTORE_SECRET_KEY": "guessed"}, "fs", "ls", "/")
        for size in (10, MIB, 20 * MIB):  # In the log, a chunk, and under a lease.
            content = os.urandom(size)
            self.ok(ada, "fs", "put", "-", "/users/ada/f", input=content)
            self.assertEqual(self.ok(ada, "fs", "cat", "/users/ada/f"), content)
        self.refused("Permission denied", bob, "fs", "cat", "/users/ada/f")
        self.refused("outside your exports", ada, "fs", "ls", "/")
        self.ok(ada, "fs", "mv", "/users/ada/f", "/users/ada/g")

        self.refused("cluster:GetStatus for user ada is denied", ada, "status")
        self.ok(bob, "status")
        self.refused("cluster:TakeSnapshot", bob, "cluster", "snapshot")
        self.refused("cluster:SetQuota", bob, "quota", "set", "--bytes=1GiB", "/users/bob")
        self.ok(self.root, "group", "add", "ops", "--role=operator")
        self.ok(self.root, "user", "set", "bob", "--groups=ops")
        self.ok(bob, "quota", "set", "--bytes=1GiB", "/users/ada")
        self.refused("iam:PutUser", bob, "user", "set", "bob", "--role=admin")
        self.refused("cluster:Backup", bob, "backup", "create", f"{self.nodes.folder}/backups")
        self.assertRegex(self.ok(self.root, "user", "list").decode(), r"bob +reader +1001 +ops +/users:rw")

        line = self.await_audit(user="ada", operation="rename", subject="/users/ada/f -> /users/ada/g", result="OK")
        self.assertRegex(f"{line['source']} {line['request']}", r"^127\.0\.0\.1:\d+ \d+$")
        self.await_audit(user="bob", subject="/users/ada/f", result="EACCES")
        self.await_audit(user="ada", operation="login", result="EPERM")
        self.await_audit(user="root", action="iam:PutGroup", subject='groups/ops {"role":"operator"}', result="OK")

    def test_policies_say_who_uses_which_table_and_a_deny_wins(self):
        self.start(size=1)
        own = {"Effect": "Allow", "Action": ["kv:*", "iam:PutAccessKey"],
               "Resource": ["arn:aws:kv:::${aws:username}", "arn:aws:iam:::user/${aws:username}"]}
        self.ok(self.root, "policy", "add", "own", "-", input=policy(own))
        ada = self.user("ada", "--policies=own")
        self.ok(self.root, "kv", "put", "--table=other", "k", "v")
        self.ok(ada, "kv", "put", "--table=ada", "k", "v")
        self.refused("arn:aws:kv:::other for user ada is denied", ada, "kv", "get", "--table=other", "k")
        self.ok(ada, "key", "add", "ada")
        self.refused("iam:PutAccessKey", ada, "key", "add", "bob")
        here = {"Sid": "NotFromHere", "Effect": "Deny", "Action": "kv:Write", "Resource": "*",
                "Condition": {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"},
                              "DateGreaterThan": {"aws:CurrentTime": "2020-01-01T00:00:00Z"}}}
        self.ok(self.root, "policy", "set", "own", "-", input=policy(own, here))
        self.refused("NotFromHere", ada, "kv", "put", "--table=ada", "k", "w")
        self.assertEqual(self.ok(ada, "kv", "get", "--table=ada", "k").strip(), b"v")

    def test_a_removed_key_fails_at_the_next_request_on_every_node(self):
        self.start(size=4, voters=3)  # One has no log.
        ada = self.with_home("ada", 1000, "--role=reader")
        upload = spawn([SANDSTORE, "fs", "put", "-", "/users/ada/f"], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                       stderr=subprocess.PIPE, env=self.environment(ada))
        self.addCleanup(self._end, upload)
        upload.stdin.write(os.urandom(20 * MIB))
        clients = [self.raw(node) for node in self.nodes.nodes]
        self.assertEqual([client.log_in(ada) for client in clients], [OK] * 4)

        def codes():
            return [client.ask(FILES, QUERY, field(2, 1) + field(10, b"")) for client in clients]
        self.assertNotIn(EACCES, codes())
        with concurrent.futures.ThreadPoolExecutor() as pool:
            removal = pool.submit(self.ok, self.root, "key", "remove", ada["SANDSTORE_ACCESS_KEY"])
            wait_until("it is removed, while all nodes are kept believing", lambda: codes() and removal.done())
            removal.result()
        self.assertEqual(codes(), [EACCES] * 4)
        self.assertRegex(upload.communicate(b"more")[1].decode(), "access key")
        self.assertEqual(self.ok(self.root, "fs", "ls", "/users/ada"), b"")

    def test_a_hostile_client_with_a_good_key_gets_no_further(self):
        self.start(size=1)
        node = self.nodes.nodes[0]
        ada_key, eve_key = self.with_home("ada", 1000), self.with_home("eve", 1001)
        self.ok(ada_key, "fs", "put", "-", "/users/ada/f", input=b"secret" * 10000)
        ada, eve = self.raw(node), self.raw(node)
        self.assertEqual((ada.log_in(ada_key), eve.log_in(eve_key)), (OK, OK))
        self.assertEqual(self.raw(node).log_in(ada_key, proof=ada.proof), EPERM, "a recorded handshake")
        for key in ({}, eve_key):
            self.assertEqual(self.raw(node).log_in(key, 2, b"node-2", eve.hello[3]), EACCES, "as a node")

        read = field(12, field(1, field(2, b"/users/ada/f")) + field(3, 6))
        self.assertEqual(eve.ask(FILES, QUERY, field(3, field(2, 1)) + read), EACCES, "as a caller of her own making")
        self.assertEqual(ada.ask(FILES, QUERY, read), OK)
        extent = ada.answer[5]
        place = fields_of(fields_of(extent)[4])
        get, ticket = field(1, place[1]) + field(3, 6), field(5, place[8])
        self.assertEqual((ada.ask(CHUNKS, CHUNK_GET, get + ticket), ada.payload), (OK, b"secret"))
        self.assertEqual(eve.ask(CHUNKS, CHUNK_GET, get), EACCES, "a guessed chunk")
        self.assertEqual(eve.ask(CHUNKS, CHUNK_GET, get + ticket), EACCES, "a stolen ticket")

        sessions = []
        for client in (ada, eve):
            self.assertEqual(client.ask(FILES, MUTATION, field(10, b"")), OK)
            sessions.append(field(1, client.answer[2]) + field(2, 1) + field(9, client.answer[25]))
        self.assertEqual(eve.ask(FILES, MUTATION, sessions[0] + field(11, b"")), SESSION_EXPIRED, "another's session")
        graft = field(18, field(1, field(2, b"/users/eve/f")) + field(5, extent) + field(6, 1))
        self.assertEqual(eve.ask(FILES, MUTATION, sessions[1] + graft), EACCES, "another's chunk in her own file")
        self.assertEqual(eve.ask(FILES, QUERY, field(15, b"")), EACCES, "the whole state")
        root = self.raw(node)
        root.log_in(self.root)
        for body in (QUERY, MUTATION):
            self.assertEqual((eve.ask(FILES, body, field(80, b"")), root.ask(FILES, body, field(80, b""))),
                             (EACCES, INVALID), "the records themselves")

    def test_a_node_without_the_key_is_none_and_root_needs_no_majority(self):
        self.start()
        ada = self.with_home("ada", 1000)
        _, second, third = self.nodes.nodes
        second.kill()
        third.kill()
        third.flags = {}
        self.assertRefused(third.start(), "this node last ran with authentication")
        third.flags = {"insecure": "true"}
        second.flags["cluster-key-file"] = f"{self.key_file}.other"
        self.ok({}, "key", "cluster", second.flags["cluster-key-file"])
        for node in (second.start(), third.start()):
            wait_until("it is told why", lambda: "does not have the same cluster key as node node-1" in node.log())
        alone = {"SANDSTORE_SERVERS": self.nodes.nodes[0].address, "SANDSTORE_TIMEOUT": "3s"}
        wait_until("node-1 knows nobody", lambda: b"cannot reach a majority" in self.ask(
            {**ada, **alone}, "whoami").stderr)
        self.assertEqual(self.web(self.nodes.nodes[0], "GET", "/status", self.root)[0], 200)

    def test_identities_outlast_a_snapshot_and_kill_9_and_no_secret_is_written_anywhere(self):
        self.prepare(size=1)
        node, folder = self.nodes.nodes[0], self.nodes.folder
        chosen = {"SANDSTORE_ACCESS_KEY": "boss", "SANDSTORE_SECRET_KEY": "a secret of my own choice"}
        node.env.update(SANDSTORE_ROOT_ACCESS_KEY="boss", SANDSTORE_ROOT_SECRET_KEY=chosen["SANDSTORE_SECRET_KEY"])
        self.assertRefused(node.start(), "needs --cluster-key-file")
        node.flags.update({"cluster-key-file": self.key_file, "audit-file": f"{folder}/audit", "log-level": "debug",
                           "audit-file-size": "1KiB", "trace-file": f"{folder}/trace", "trace-content": "true"})
        node.start()
        ada = self.with_home("ada", 1000)
        self.ok(chosen, "cluster", "snapshot")
        self.ok(chosen, "backup", "create", f"{folder}/backups")
        node.kill()
        node.start()
        self.ok(ada, "fs", "mkdir", "/users/ada/d")
        self.refused("invalid access key", {**ada, "SANDSTORE_ACCESS_KEY": ada["SANDSTORE_SECRET_KEY"]}, "whoami")
        self.assertEqual(node.terminate()[0], 0)
        self.assertNowhere(folder, *(who["SANDSTORE_SECRET_KEY"].encode() for who in (ada, chosen, self.root)))
        verify = ("audit", "verify", f"--cluster-key-file={self.key_file}", f"{folder}/audit")
        self.assertRegex(self.ok({}, *verify).decode(), r"lines 1 to \d+ are intact")
        self.refused("but --reaches is 1000", {}, *verify, "--reaches=1000")
        os.remove(f"{folder}/audit.1")
        self.refused("lines are missing", {}, *verify)

    def test_they_are_turned_on_in_a_running_cluster_and_no_operation_fails(self):
        self.prepare()
        self.nodes.start().await_leader()
        for use in ("optional", "required"):
            who = {} if use == "optional" else self.user("load", "--uid=0", "--exports=/:rw")
            loads = [Load(self.nodes, writers=2, directory=f"/{use}"), Streams(self.nodes)]
            for load in loads:
                load.env_of_cluster.update(who)
                self.addCleanup(load.kill)
                load.start().await_acknowledged(5)
            for node in self.nodes.nodes:
                wait_until("it may be stopped", lambda: node.get("/health?maintenance")[0] == 200)
                self.assertEqual(node.terminate()[0], 0)
                node.flags.update({"cluster-key-file": self.key_file, "identities": use})
                wait_until("it is back", node.start().ready)
            for load in loads:
                load.await_acknowledged(load.acknowledged() + 5)
                load.finish()
                self.assertEqual(load.failures() + load.problems(), [])
        self.refused("authentication required", {}, "fs", "ls", "/")

    def test_over_tls_a_certificate_names_a_user_or_a_key_does(self):
        self.prepare(size=1)
        node, folder = self.nodes.nodes[0], f"{self.nodes.folder}/certificates"
        self.ok({}, "cert", "cluster", f"--dir={folder}", "--nodes=node-1", "--client=ada")
        authority = {"SANDSTORE_TLS_CA": f"{folder}/ca.crt"}
        ada, of_node = ({**authority, "SANDSTORE_TLS_CERT": f"{folder}/{name}.crt",
                         "SANDSTORE_TLS_KEY": f"{folder}/{name}.key"} for name in ("ada", "node-1"))
        node.env.update(of_node, SANDSTORE_CLUSTER_KEY_FILE=self.key_file)
        node.start()
        self.root.update(authority)
        self.refused("user ada does not exist", ada, "whoami")
        for name in ("ada", "node-1"):
            self.ok(self.root, "user", "add", name)
        self.assertEqual(json.loads(self.ok(ada, "whoami", "--json"))["name"], "ada")
        for nobody in (authority, of_node):
            self.refused("authentication required", nobody, "whoami")
        self.ok(self.root, "user", "set", "ada", "--disabled")
        self.refused("user ada is disabled", ada, "whoami")
        self.ok(self.root, "user", "remove", "ada")
        self.ok(self.root, "user", "add", "ada")
        self.refused("issued to an earlier user", ada, "whoami")
        self.ok({}, "cert", "client", f"--dir={folder}", "--name=ada", f"--out={folder}/new")
        ada.update(SANDSTORE_TLS_CERT=f"{folder}/new.crt", SANDSTORE_TLS_KEY=f"{folder}/new.key")
        self.assertEqual(json.loads(self.ok(ada, "whoami", "--json"))["name"], "ada")
        login = urllib.request.Request(f"https://127.0.0.1:{node.http_port}/session",
                                       json.dumps(self.login_of(self.root)).encode(), {"X-CSRF-Token": "none"})
        with urllib.request.urlopen(login, context=ssl.create_default_context(cafile=f"{folder}/ca.crt")) as answer:
            self.assertIn("; Secure", answer.headers["Set-Cookie"])

    @staticmethod
    def login_of(who):
        return {"access_key": who["SANDSTORE_ACCESS_KEY"], "secret_key": who["SANDSTORE_SECRET_KEY"]}

    def test_the_web_needs_a_login_and_another_site_cannot_use_it(self):
        self.start(size=1)
        node = self.nodes.nodes[0]
        for path, code in {"/livez": 200, "/metrics": 200, "/": 200, "/status": 401, "/overview": 401, "/events": 401,
                           "/history": 401, "/access/users": 401, "/debug/faults": 401}.items():
            self.assertEqual(self.web(node, "GET", path)[0], code, path)
        self.assertEqual(self.web(node, "GET", "/status", self.root, Host="rebound.example:80")[0], 421)
        self.assertEqual(self.web(node, "POST", "/session", body=self.login_of(self.root))[0], 403)
        _, body, headers = self.web(node, "POST", "/session", body=self.login_of(self.root), X_CSRF_Token="none")
        self.assertIn("HttpOnly; SameSite=Strict", headers["Set-Cookie"])
        cookie = {"Cookie": "a=b; " + headers["Set-Cookie"].split(";")[0]}
        both = {**cookie, "X_CSRF_Token": json.loads(body)["csrf_token"]}
        self.assertEqual(self.web(node, "GET", "/status", **cookie)[0], 200)
        self.assertEqual(self.web(node, "PUT", "/access/users/eve", body={}, **cookie)[0], 403)
        with concurrent.futures.ThreadPoolExecutor(8) as pool:  # Four names, each twice at the same time.
            codes = pool.map(lambda i: self.web(node, "POST", f"/access/users/u{i % 4}", body={"uid": i}, **both)[0],
                             range(8))
        self.assertEqual(sorted(codes), [201] * 4 + [409] * 4)
        self.assertEqual(self.web(node, "DELETE", "/session", **both)[0], 200)
        self.assertEqual(self.web(node, "GET", "/status", **cookie)[0], 401)

    def test_strangers_cannot_fill_the_audit_log(self):
        self.start(size=1)
        node = self.nodes.nodes[0]

        def counted():
            self.assertEqual({self.web(node, "GET", "/status")[0] for _ in range(30)}, {401})
            with open(f"{node.data_dir}.audit") as file:
                return "more_refusals" in file.read()
        wait_until("they are counted instead", counted)

    def test_a_limit_slows_a_client_down_and_does_not_fail_it(self):
        self.start(size=1)
        ada, content = self.with_home("ada", 1000, "--role=reader"), os.urandom(6 * MIB)
        self.ok(self.root, "limit", "add", "user:ada", "--bytes=2MiB")
        began = time.monotonic()
        self.ok(ada, "fs", "put", "-", "/users/ada/f", input=content)
        self.assertGreater(time.monotonic() - began, 1.9)  # No machine is too slow for this.
        self.assertEqual(self.ok(ada, "fs", "cat", "/users/ada/f"), content)
        self.await_audit(user="ada", result="RESOURCE_EXHAUSTED")
        self.refused("such as 4096 or 10MiB", self.root, "limit", "set", "user:ada", "--bytes=fast")
        self.ok(self.root, "limit", "set", "user:ada", "--bytes=0", "--requests=1")

        def slowed():
            code, _, headers = self.web(self.nodes.nodes[0], "GET", "/status", ada)
            return code == 429 and int(headers["Retry-After"])
        wait_until("HTTP says when to come again", slowed)

    def test_a_webhook_gets_the_lines_also_those_that_it_refused_at_first(self):
        posts = []

        class Hook(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                posts.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
                self.send_response_only(500 if len(posts) == 1 else 204)
                self.end_headers()
        server = http.server.HTTPServer(("127.0.0.1", 0), Hook)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        self.start(size=1, **{"audit-webhook": f"http://127.0.0.1:{server.server_port}/audit"})
        self.ok(self.root, "fs", "mkdir", "/d")
        line = self.await_audit(subject="/d")
        wait_until("the webhook has taken it", lambda: line in sum(posts[1:], []))
        self.assertEqual(self.nodes.nodes[0].terminate()[0], 0)

    def test_an_encrypted_backup_shows_nothing_and_needs_its_key(self):
        self.start(size=1)
        backups, key = f"{self.nodes.folder}/backups", f"--encryption-key-file={self.key_file}"
        files = {"/telling-name": b"telling bytes", "/long": b"telling bytes" * 100000}
        for path, content in files.items():
            self.ok(self.root, "fs", "put", "-", path, input=content)
        self.ok(self.root, "kv", "put", "telling-key", "telling value")
        for _ in range(2):
            self.ok(self.root, "backup", "create", key, backups)
        self.assertNowhere(backups, b"telling")
        self.refused("are encrypted: set", self.root, "backup", "create", backups)
        self.refused("a different key", {}, "backup", "list", "--encryption-key-command=echo 0123456789abcdef", backups)
        self.refused("tar stream cannot be encrypted", self.root, "backup", "create", key, "-")
        self.ok({}, "backup", "prune", "--keep=1", key, backups)
        self.ok({}, "backup", "verify", key, backups)
        self.start(size=1)
        self.ok(self.root, "backup", "restore", key, backups)
        self.assertEqual({path: self.ok(self.root, "fs", "cat", path) for path in files}, files)
        self.assertIn(b"telling value", self.ok(self.root, "kv", "get", "telling-key"))
        chunks = [f"{above}/{name}" for above, _, names in os.walk(f"{backups}/chunks") for name in names]
        with open(max(chunks, key=os.path.getsize), "r+b") as chunk:
            chunk.seek(1000)
            chunk.write(b"changed here")
        self.refused("the chunk failed authentication", {}, "backup", "verify", key, backups)

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_a_mount_is_one_user_unless_its_host_is_trusted(self):
        self.start(size=1)
        os.chmod(self.nodes.folder, 0o755)
        people = {"ada": self.with_home("ada", 1000), "host": self.with_home("host", 1001, "--trusted-host")}
        script = ("mkdir -p d/e; head -c 3000000 /dev/urandom >d/e/f; chmod 444 d/e/f; ln -s e/f d/l; ln d/e/f d/h;"
                  "cp -a d c; tar cf t c; rm -rf c; tar xf t; cmp d/l c/h; flock t mv c b;"
                  "exec 3>o 4<o; rm o; echo open >&3; grep -q open <&4; rm -rf b t")
        for name, who in people.items():
            place = f"{self.nodes.folder}/{name}"
            os.mkdir(place)
            self.addCleanup(unmount, place)
            self.refused(r"cannot mount \S+: Permission denied \(.*\)\n$",
                         {**who, "SANDSTORE_SECRET_KEY": "guessed"}, "mount", place)
            self.ok(who, "mount", place, "-o", "allow_other")
            done = run(["sh", "-exc", f"cd {place}/users/ada; {script}"], user=1000, group=1000, extra_groups=[])
            self.assertEqual(done.returncode, 0, done.stderr.decode())
            os.mkdir(f"{place}/users/ada/d/by-root")
            self.assertEqual(os.stat(f"{place}/users/ada/d/e/f").st_uid, 1000)
            directory = os.stat(f"{place}/users/ada/d/e").st_ino
            self.await_audit(user=name, operation="create_file", subject=f"inode {directory}/f", result="OK")
            self.assertEqual(os.stat(f"{place}/users/ada/d/by-root").st_uid, 1000 if name == "ada" else 0)
            shutil.rmtree(f"{place}/users/ada/d")
            self.assertRaises(PermissionError, os.mkdir, f"{place}/outside")
        self.assertRaises(PermissionError, os.listdir, f"{self.nodes.folder}/ada/users/host")


if __name__ == "__main__":
    harness.main()
