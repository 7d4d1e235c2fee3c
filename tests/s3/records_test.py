"""Byte limits, failed logins, audit lines, file modes and refused commands, on every protocol."""
import concurrent.futures
import json
import os
import signal
import socket
import stat
import tempfile
import time

from s3_kit import KEY, MIB, S3, SECRET, start_with_s3

# isort: split
import harness
from access_kit import AccessTest
from harness import SANDSTORE, wait_until

KIB = 1024
FOREVER = "--timeout=1h"  # A command that waits for its timeout fails the test by the harness's own.


class Records(AccessTest):
    def begin(self, **flags):
        self.prepare(size=1)
        self.node = self.nodes.nodes[0]
        self.node.flags.update({"cluster-key-file": self.key_file, "audit-file": f"{self.node.data_dir}.audit"})
        self.node.flags.update(flags)
        start_with_s3(self.nodes)
        self.s3 = S3(self.node.s3_port)
        self.s3.put("films")

    def s3_of(self, who):
        return S3(self.node.s3_port, who["SANDSTORE_ACCESS_KEY"], who["SANDSTORE_SECRET_KEY"])

    def test_byte_limits_pace_transfers_while_they_run(self):
        self.begin()
        content = os.urandom(512 * KIB)
        self.s3.put("films/one", content)
        # An encrypted copy cannot share chunks with its source.
        sse = {"x_amz_server_side_encryption_customer_algorithm": "AES256",
               "x_amz_server_side_encryption_customer_key": "A" * 43 + "=",
               "x_amz_server_side_encryption_customer_key_md5": "cLyPS3KoaSFGi/joRB3OUQ=="}
        large = os.urandom(9 * MIB)
        self.ok(self.root, "fs", "put", "-", "/large", input=large)
        self.ok(self.root, "fs", "put", "-", "/small", input=content)

        limits = {}  # By access key: the user, and its limit in KiB/s.

        def limited_user(name, kib):
            who = self.user(name, "--role=admin")
            self.ok(self.root, "limit", "add", f"user:{name}", f"--bytes={kib}KiB")
            limits[who["SANDSTORE_ACCESS_KEY"]] = name, kib
            return who

        def with_short_timeout(who, *words, **options):
            """The output of `fs WORDS`. A busy machine can need the whole timeout without any limit. A new user then
            gets a longer timeout and a limit that is lower by the same factor, so the transfer still outlasts it."""
            name, kib = limits[who["SANDSTORE_ACCESS_KEY"]]
            for factor in (1, 2, 4, 8):
                user = who if factor == 1 else limited_user(f"{name}-{factor}", kib // factor)
                done = self.ask(user, "fs", *words, f"--timeout={factor}s", **options)
                if b"timed out" not in done.stderr:
                    break
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stdout

        def copy_file(who):
            with_short_timeout(who, "cp", "--acknowledge=all", "/large", "/copy")  # It then shares no chunks.
            return self.ok(self.root, "fs", "cat", "/copy") == large

        def upload(who):
            with_short_timeout(who, "put", "-", "/short", input=large[:5 * MIB])
            return self.ok(self.root, "fs", "cat", "/short") == large[:5 * MIB]

        # Each needs more than a second beyond the burst, which for the files is longer than their timeout.
        transfers = {
            "get": (256, lambda who: self.s3_of(who).get("films/one").body == content),
            "put": (256, lambda who: self.s3_of(who).put("films/two", content)),
            "copy": (256, lambda who: self.s3_of(who).put("films/three", x_amz_copy_source="films/one", **sse)),
            "read": (3072, lambda who: with_short_timeout(who, "cat", "/large") == large),
            "read-one-chunk": (256, lambda who: self.ok(who, "fs", "cat", "/small") == content),
            "copy-file": (3072, copy_file),
            "write": (2048, upload)}

        def seconds_of(name):
            kib, transfer = transfers[name]
            who = limited_user(name, kib)
            began = time.monotonic()
            self.assertTrue(transfer(who), name)
            return time.monotonic() - began
        with concurrent.futures.ThreadPoolExecutor(len(transfers)) as pool:
            for name, seconds in zip(transfers, pool.map(seconds_of, transfers), strict=True):
                self.assertGreater(seconds, 0.9, name)  # No machine is too slow for this.

    @harness.long_running
    def test_a_transfer_outlasts_the_debt_of_its_own_bytes(self):
        """A read is answered after five seconds at most. Its unpaid bytes then delay the transfer's other requests."""
        self.begin()
        content = os.urandom(8 * MIB + 512 * KIB)
        self.ok(self.root, "fs", "put", "-", "/large", input=content)
        self.ok(self.root, "fs", "put", "-", "/piece", input=content[:8 * MIB])
        transfers = {"copy": (["cp", "--acknowledge=all", "/large"], content),
                     "copy-piece": (["cp", "--acknowledge=all", "/piece"], content[:8 * MIB]),
                     "put": (["put", "-"], content), "put-pieces": (["put", "-"], content[:8 * MIB] * 2)}

        def transfer(name):
            words, data = transfers[name]
            who = self.user(name, "--role=admin")
            self.ok(self.root, "limit", "add", f"user:{name}", "--bytes=512KiB")
            return self.ask(who, "fs", *words, f"/{name}", "--timeout=6s", input=data, timeout=6 * harness.PATIENCE_S)
        with concurrent.futures.ThreadPoolExecutor(len(transfers)) as pool:
            for name, done in zip(transfers, pool.map(transfer, transfers), strict=True):
                with self.subTest(name):
                    self.assertEqual(done.returncode, 0, done.stderr)
                    self.assertTrue(self.ok(self.root, "fs", "cat", f"/{name}") == transfers[name][1])

    def test_an_administrator_changes_the_replication_of_existing_data(self):
        self.begin()
        admin = self.user("ada", "--role=admin")
        self.ok(admin, "fs", "put", "-", "/file", input=os.urandom(64 * KIB))
        self.ok(admin, "fs", "setcopies", "1", "/file")

    def test_failed_logins_lock_nobody_out(self):
        self.begin()
        wrong = f"GET /status HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {KEY}:wrong\r\n\r\n".encode()
        guesses = []
        for _ in range(2):  # The second round is answered after a second, and holds its connections until then.
            for guess in guesses:
                self.assertRegex(guess.recv(100), b"^HTTP/1.1 (401|503)")
            guesses = [socket.create_connection(("127.0.0.1", self.node.http_port)) for _ in range(24)]
            for guess in guesses:
                self.addCleanup(guess.close)
                guess.sendall(wrong)
        owner = {"SANDSTORE_ACCESS_KEY": KEY, "SANDSTORE_SECRET_KEY": SECRET}
        self.assertEqual(self.web(self.node, "GET", "/status", owner)[0], 200)
        self.ok(owner, "whoami")
        self.s3.get("films")

    def test_audit_lines_name_the_object_and_the_route(self):
        self.begin()
        ada = self.user("ada", "--role=reader")
        port = self.node.s3_port

        def audited(request, **line):
            """Repeats the request, because only ten unauthenticated refusals per second get a line."""
            def found():
                request()
                with open(f"{self.node.data_dir}.audit") as file:
                    return any(line.items() <= json.loads(text).items() for text in file.read().split("\n")[:-1])
            wait_until(f"the audit log has {line}", found)

        audited(lambda: S3(port, key=None).ask("DELETE", "films/a"), route="s3 DELETE /films/a", subject="films/a",
                operation="DeleteObject", resource="arn:aws:s3:::films/a", result="EACCES")
        audited(lambda: S3(port, secret="wrong").ask("GET", "films/b", "acl"), subject="films/b",
                operation="GetObjectAcl", why="SignatureDoesNotMatch")
        audited(lambda: self.s3_of(ada).ask("PUT", "films/c", x_amz_copy_source="films/d"), user="ada",
                route="s3 PUT /films/c from films/d", subject="films/c")
        presigned = self.s3.presign("PUT", "films/g", **{"x-amz-copy-source": "films/d"})
        audited(lambda: self.s3.send("PUT", presigned), route="s3 PUT /films/g from films/d")
        audited(lambda: self.s3.ask("DELETE", "films/e", {"versionId": "null"}), subject="films/e?versionId=null")
        audited(lambda: self.s3.delete_many("films", [{"Key": "f", "VersionId": "null"}]),
                subject="films/f?versionId=null", action="s3:DeleteObjectVersion")
        audited(lambda: self.web(self.node, "DELETE", "/cluster/nodes/n7?token=x"), subject="/cluster/nodes/n7",
                route="http DELETE /cluster/nodes/n7", result="EPERM")
        audited(lambda: self.web(self.node, "PUT", "/access/users/eve", {**ada, "SANDSTORE_SECRET_KEY": "wrong"}),
                operation="login", route="http PUT /access/users/eve", subject="/access/users/eve")
        audited(lambda: self.ask(ada, "cluster", "snapshot", "node-1"), route="native", subject="node-1", user="ada")
        audited(lambda: self.ask(ada, "cluster", "add", "n8", "127.0.0.1:1"), subject="ADD_LEARNER n8", result="EACCES")

    def test_files_are_private_including_those_of_earlier_releases(self):
        self.addCleanup(os.umask, os.umask(0))
        outside = tempfile.TemporaryDirectory()
        self.addCleanup(outside.cleanup)
        os.mkdir(f"{outside.name}/disk")
        self.begin(**{"audit-file": f"{outside.name}/audit", "audit-file-size": "1KiB",
                      "trace-file": f"{outside.name}/trace", "log-dir": f"{outside.name}/logs",
                      "chunk-dirs": f"{outside.name}/disk"})
        for number in range(5):
            self.s3.put(f"films/{number}", os.urandom(8 * KIB))
        self.ok(self.root, "cluster", "snapshot")
        wait_until("the audit log is rotated", lambda: os.path.exists(f"{outside.name}/audit.1"))
        self.node.child.send_signal(signal.SIGTERM)
        self.node.wait()

        def paths():
            return [self.node.data_dir] + [f"{above}/{name}" for top in (self.node.data_dir, outside.name)
                                           for above, folders, names in os.walk(top) for name in folders + names]

        def open_to_others():
            return [path for path in paths() if os.stat(path).st_mode & 0o077]
        self.assertEqual(open_to_others(), [])
        for path in paths():
            os.chmod(path, 0o755 if stat.S_ISDIR(os.stat(path).st_mode) else 0o644)
        with open(f"{self.node.data_dir}/notes.txt", "w"):
            pass
        self.node.start()
        self.await_ready()
        self.node.terminate()
        self.assertEqual(open_to_others(), [f"{self.node.data_dir}/notes.txt", f"{outside.name}/logs"])

    def test_a_refused_command_says_so_at_once(self):
        self.begin()
        commands = ("cluster drain node-1", "cluster add n2 127.0.0.1:1", "cluster remove node-1", "cluster transfer",
                    "cluster raise-features", "cluster groups", "cluster recover-tables", "cluster rebalance --dry-run",
                    "fsck", "status", "bench kv", "kv watch key", "lock name")
        for who in ({}, self.user("nobody")):
            for command in commands:
                words = [*command.split(), FOREVER, *(("--", "true") if command.startswith("lock") else ())]
                self.refused("(?i)permission denied", who, *words)

    def test_a_command_without_a_valid_certificate_says_so_at_once(self):
        self.prepare(size=1)
        node, folder = self.nodes.nodes[0], self.nodes.folder
        for name in ("own", "foreign"):
            self.ok({}, "cert", "cluster", f"--dir={folder}/{name}", "--nodes=node-1", "--client=ada")
        node.flags.update({"tls": "required", "tls-ca": f"{folder}/own/ca.crt", "tls-cert": f"{folder}/own/node-1.crt",
                           "tls-key": f"{folder}/own/node-1.key"})
        node.start()
        wait_until("it leads", lambda: "Became Leader" in node.log())
        trusting = [f"--tls-ca={folder}/own/ca.crt"]
        foreign = [f"--tls-cert={folder}/foreign/ada.crt", f"--tls-key={folder}/foreign/ada.key"]
        attempts = [[SANDSTORE, *command.split(), FOREVER, *flags] for command in ("cluster drain node-1", "fs ls /")
                    for flags in ([], trusting, trusting + foreign, [f"--tls-ca={folder}/foreign/ca.crt"])]
        with concurrent.futures.ThreadPoolExecutor(len(attempts)) as pool:
            for done in pool.map(lambda words: harness.run(words, env=self.environment({})), attempts):
                self.assertRegex(done.stderr.decode(), "Permission denied.*(TLS|certificate)")


if __name__ == "__main__":
    harness.main()
