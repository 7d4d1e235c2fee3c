"""`sandstore migrate --from-etcd` against a real etcd. tests/etcd/migration_test.py moves Kubernetes and Patroni."""
import concurrent.futures
import contextlib
import itertools
import select
import signal
import socket
import tempfile

import harness
from etcd_grpc_test import KEYS, EtcdctlTest
from etcd_kit import Gateway, b64, serve_etcd_api
from harness import wait_until

ALL = {"key": b64("\0"), "range_end": b64("\0")}


class MigrationTest(EtcdctlTest):
    etcd_program = "etcd"

    def start_etcd(self, *flags):
        etcd = harness.Etcd(self.enterContext(tempfile.TemporaryDirectory(dir=self.nodes.folder)))
        etcd.command = [self.etcd_program, *etcd.command[1:], "--heartbeat-interval=20", "--election-timeout=200"]
        etcd.command += [flag.format(etcd.endpoint) for flag in flags]
        self.addCleanup(etcd.kill)
        self.source = Gateway(etcd.start().port)
        self.addCleanup(self.source.close)
        return etcd

    def start(self, size=1, **flags):
        self.nodes = serve_etcd_api(self.cluster(size=size, **flags)).start()
        self.etcd = self.start_etcd()

    def migration(self, *flags):
        return [harness.SANDSTORE, "migrate", f"--servers={self.nodes.nodes[0].address}",
                f"--timeout={harness.PATIENCE_S}s", f"--from-etcd={self.etcd.endpoint}", *flags]

    def follow(self):
        follower = harness.Process("migrate", self.migration(), f"{self.nodes.folder}/migrate.log").start()
        self.addCleanup(follower.kill)
        wait_until("the copy is verified", lambda: "Following changes" in follower.log())
        return follower

    def switch(self, *flags, error=None, **environment):
        done = harness.run(self.migration("--switch", *flags), env=harness.clean_environment(**environment))
        self.assertEqual(done.returncode != 0, error is not None, done.stderr)
        self.assertIn(error or "", done.stderr.decode())
        return done.stderr.decode()


class SteppedMigrationTest(MigrationTest):
    def switch_in_steps(self, step, *flags, error=None):
        """Switches through a relay, which calls `step` before it passes on anything to or from etcd."""
        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(harness.PATIENCE_S)
            switch = concurrent.futures.ThreadPoolExecutor().submit(
                self.switch, f"--from-etcd=127.0.0.1:{listener.getsockname()[1]}", *flags, error=error)
            client = listener.accept()[0]
        with (client, socket.create_connection(("127.0.0.1", self.etcd.port)) as server,
              contextlib.suppress(ConnectionError)):  # The command exits with unread input.
            for end in (client, server):
                end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := (sender := select.select([client, server], [], [])[0][0]).recv(1 << 16):
                step()
                (server if sender is client else client).sendall(data)
        return switch.result()

    def alarms(self):
        return self.source.ok("maintenance/alarm", {}).get("alarms", [])

    def set_alarm(self, alarm, action):
        self.source.ok("maintenance/alarm", {"memberID": 1, "alarm": alarm, "action": action})

    def disarm(self):
        for alarm in self.alarms():
            self.source.ok("maintenance/alarm", {**alarm, "action": "DEACTIVATE"})

    def switch_while_jobs_are_taken(self):
        """Each step deletes a key in one of etcd's ways, or grants a lease again with another TTL."""
        source, jobs, steps = self.source, range(1000), itertools.count()
        for first in jobs[::100]:
            source.ok("kv/txn", {"success": [{"request_put": {"key": b64(f"{job}")}} for job in jobs[first:][:100]]})
        source.ok("lease/grant", {"ID": 1, "TTL": 600})

        def take_job():
            job = next(steps)
            delete = {"key": b64(f"{jobs[job]}")}
            if job % 3 == 0:
                source.post("kv/deleterange", delete)
            elif job % 3 == 1:
                source.post("kv/txn", {"success": [{"request_delete_range": delete}]})
            elif source.post("lease/grant", {"ID": 2, "TTL": 600 + job})[0] != 200:
                source.post("lease/revoke", {"ID": 2})
                source.post("lease/grant", {"ID": 2, "TTL": 600 + job})

        self.switch_in_steps(take_job)
        self.assertNotEqual(source.post("lease/revoke", {"ID": 1})[0], 200)
        ours, theirs = ([[kv["key"] for kv in side.ok("kv/range", ALL)["kvs"]],
                         [side.ok("lease/timetolive", {"ID": lease}).get("grantedTTL") for lease in (1, 2)]]
                        for side in (self.gateway(), source))
        self.assertTrue(ours == theirs, (set(ours[0]) ^ set(theirs[0]), ours[1], theirs[1]))
        self.etcd.ctl("alarm", "disarm")
        source.put("back on etcd", "v")


class Migration(SteppedMigrationTest):
    def await_copy_of(self, key):
        self.source.put(key, "")
        wait_until("it is copied", lambda: self.ok({}, "kv", "list", "--table=etcd.keyspace", "--prefix", f"k{key}"))

    def write_until_refused(self):
        for number in itertools.count():
            status, response = self.source.post("kv/txn", {"success": [
                {"request_put": {"key": b64(f"busy/{number % 7}"), "value": b64(str(number)), "lease": number % 2}},
                {"request_delete_range": {"key": b64(f"busy/{(number + 3) % 7}")}}]})
            if status != 200:
                return response["message"]

    def test_a_live_etcd_is_copied_exactly(self):
        self.start()
        source, node = self.source, self.nodes.nodes[0]
        for lease in (1, 2, 3):
            source.ok("lease/grant", {"ID": lease, "TTL": 600 + lease})
        for first in range(12):
            source.ok("kv/txn", {"success": [{"request_put": {
                "key": b64(f"k/{number}"), "value": b64(str(number) * (number % 5)), "lease": number % 3}}
                for number in range(first, 1200, 12)]})
        for key, value in ((b"\0", b"\xff"), (b"\xff\xff", bytes(range(250)) * 5000), ("k/0", "again")):
            source.put(key, value)
        follower = self.follow()
        self.ctl("put", "early", "v", error="being imported")
        source.ok("lease/revoke", {"ID": 2})
        self.await_copy_of("followed")
        follower.child.send_signal(signal.SIGSTOP)
        source.ok("kv/deleterange", {"key": b64("k/3"), "range_end": b64("k/4")})
        source.ok("kv/compaction", {"revision": source.put("k/1", "compacted")})
        source.close()
        for process in (self.etcd, node):
            process.kill()
            process.start()
        follower.child.send_signal(signal.SIGCONT)
        self.await_copy_of("resumed")
        pool = concurrent.futures.ThreadPoolExecutor()
        writer = pool.submit(self.write_until_refused)
        self.switch()
        self.assertIn("corrupt cluster", writer.result(harness.PATIENCE_S))
        self.assertEqual(follower.child.wait(harness.PATIENCE_S), 0)
        self.check_copy(self.gateway())
        self.switch(error="a switch or a restore has completed")

    def check_copy(self, target):
        expected = self.source.ok("kv/range", ALL)
        self.assertTrue(target.ok("kv/range", ALL)["kvs"] == expected["kvs"])
        self.assertEqual([target.ok("lease/timetolive", {"ID": lease}).get("grantedTTL") for lease in (1, 2, 3)],
                         ["601", None, "603"])
        revision = int(expected["header"]["revision"])
        self.assertGreater(target.put("k/0", "ours"), revision)
        self.assertEqual(target.get("k/0")["version"], "3")
        with target.watch({"create_request": {**ALL, "start_revision": revision}}) as watch:
            self.assertTrue(watch.next()["created"] and watch.next()["compact_revision"])
        target.ok("lease/revoke", {"ID": 1})
        self.assertEqual(int(target.ok("kv/range", ALL)["count"]), sum("lease" not in kv for kv in expected["kvs"]))

    def test_refusals_leave_both_sides_unchanged(self):
        self.start(**{"etcd-api-quota": "1MiB"})
        self.source.put("k" * 5000, "v")
        self.switch(f"--from-etcd=127.0.0.1:{harness.free_port()}", error="Connection refused")
        target = self.gateway()
        self.switch(f"--from-etcd=127.0.0.1:{target.port}", error="itself importing")
        self.switch("--dry-run", error="applies only to buckets")
        self.switch(error="the key has 5000 bytes")
        self.assertIn("being imported", target.request("GET", "/health")[1]["reason"])
        self.source.ok("kv/deleterange", ALL)
        self.set_alarm("CORRUPT", "ACTIVATE")
        self.switch(error="has a CORRUPT alarm for member 1")
        self.set_alarm("CORRUPT", "DEACTIVATE")
        self.source.put("large", bytes(1 << 20))
        self.switch(error="Raise --etcd-api-quota")
        self.source.put("still writable", "v")
        follower = self.follow()
        self.etcd.kill()
        self.etcd.command.append(f"--data-dir={self.nodes.folder}/empty")
        self.etcd.start()
        self.assertEqual(follower.wait(), 1)
        self.switch(error="has gone back")
        self.assertTrue(self.ok({}, "kv", "list", "--table=etcd.keyspace", "--prefix", "klarge"))
        self.etcd = self.start_etcd()
        self.switch(error="another etcd cluster")
        self.ok({}, "kv", "drop", "--force", "etcd.keyspace")
        self.gateway().put("ours", "v")
        self.switch(error="is in use")
        self.source.put("still writable", "v")
        self.assertEqual(self.ctl("get", "--prefix", ""), ["ours", "v"])

    def test_a_disarmed_alarm_fails_the_switch(self):
        self.start()
        self.switch_in_steps(self.disarm, error="disarmed. Nothing was switched")
        self.ctl("put", "early", "v", error="being imported")

    def test_deletes_are_copied_or_refused(self):
        self.start()
        self.switch_while_jobs_are_taken()

    def test_a_switch_resumes_after_etcd_has_stopped(self):
        self.start()

        def stop_behind_the_alarm():
            if self.alarms():
                self.etcd.kill()

        self.switch_in_steps(stop_behind_the_alarm, error="etcd may still have the alarm")
        self.source.close()
        harness.Process.start(self.etcd)  # With an alarm, etcd does not become healthy.
        wait_until("etcd has kept the alarm", self.alarms)
        self.assertNotEqual(self.source.post("kv/deleterange", ALL)[0], 200)
        self.switch()

    def switch_with_late_changes(self, *flags, error=None):
        """Changes etcd after the last check that precedes the admission of clients."""
        self.start()
        self.source.put("job", "v")
        self.source.ok("lease/grant", {"ID": 7, "TTL": 600})
        target = self.gateway()

        def change():
            if target.post("kv/range", ALL)[1].get("kvs") and self.source.get("job"):
                self.disarm()
                self.source.ok("kv/deleterange", ALL)
                self.source.ok("lease/revoke", {"ID": 7})

        report = self.switch_in_steps(change, *flags, error=error)
        self.assertIn("the delete of job at revision 3, the end of lease 7", report)

    def test_changes_that_pass_the_alarm_are_named(self):
        self.switch_with_late_changes(error="Sandstore admits clients")
        self.switch(error="it lacks the delete of job")

    def test_a_rehearsal_names_the_changes_that_it_missed(self):
        self.switch_with_late_changes("--keep-source-writable")

    def test_tls_and_authentication_on_both_sides(self):
        confined = self.start_with_tls(1, ("Allow", f"{KEYS}//app/*"))
        self.gateway()
        folder, url = self.certificates, f"https://127.0.0.1:{harness.free_port()}"
        self.etcd = self.start_etcd(f"--listen-client-urls=http://{{}},{url}", f"--trusted-ca-file={folder}/ca.crt",
                                    f"--cert-file={folder}/node-1.crt", f"--key-file={folder}/node-1.key",
                                    "--bcrypt-cost=4")
        for command in ("put k v", "user add root:secret", "auth enable"):
            self.etcd.ctl(*command.split())
        flags = [f"--from-etcd={url}", f"--from-cert={folder}/app.crt", f"--from-key={folder}/app.key",
                 "--from-user=root", "--from-password=secret", "--keep-source-writable"]
        self.switch(*flags, error="TLS handshake failed", **self.root)
        flags.append(f"--from-cacert={folder}/ca.crt")
        self.switch(*flags, "--from-password=wrong", error="authentication failed", **self.root)
        self.switch(*flags, error="denied", **confined)
        self.switch(*flags, **self.root)
        self.etcd.ctl("--user=root:secret", "put", "k", "later")
        self.assertEqual(self.ok(self.root, "kv", "list", "--table=etcd:keys").split(), [b"k", b"v"])


class FromEtcd34(SteppedMigrationTest):
    """This release enforces only the alarm that was raised last."""

    def test_an_alarm_that_etcd_does_not_enforce_is_raised_again(self):
        self.start()

        def displace_the_alarm():
            if len(self.alarms()) == 1:
                self.set_alarm("NOSPACE", "ACTIVATE")

        self.switch_in_steps(displace_the_alarm, error="etcd keeps its alarms")
        self.set_alarm("NOSPACE", "DEACTIVATE")
        self.switch_while_jobs_are_taken()


if __name__ == "__main__":
    harness.main()
