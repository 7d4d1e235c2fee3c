"""The second of two hosts copies every kind of data, delays no request, and can take the place of the first."""
import json
import shutil
import signal

import growing_test
import harness
from growing_test import await_tolerance, content, status_of
from harness import PATIENCE_S, SANDSTORE, clean_environment, run, wait_until
from setup_kit import SetupTest, output_of

KINDS = {
    **growing_test.KINDS,
    "inline": (lambda host, key, name: host.ok("fs", "put", "-", f"/{name}", input=name),
               lambda host, key, name: host.ok("fs", "cat", f"/{name}") == name),
}
BEHIND = ("entries_behind", "chunks_behind", "ranges_behind", "shards_behind")
HAS_ALL = "It has a copy of all data"


class Standby(SetupTest):
    def two_hosts(self):
        """Every kind of data exists before the second host joins."""
        self.first = self.founder()
        self.key, self.written = self.first.user("ops", "--role=admin"), []
        self.first.ok("s3", "mb", "s3://bucket")
        self.write_round(self.first)
        self.second = self.joined("second", self.first.token())
        return self.first, self.second

    def write_round(self, host):
        for kind, (write, _) in KINDS.items():
            name = f"{kind}-{len(self.written)}"
            write(host, self.key, name)
            self.written.append((kind, name))

    def assert_has_everything(self, host):
        self.assertEqual([name for kind, name in self.written if not KINDS[kind][1](host, self.key, name)], [])

    def await_standby(self, what, holds):
        def look():
            status = status_of(self.first)
            standby = status["standby"]
            self.assertEqual(standby["complete"], any(HAS_ALL in warning for warning in status["warnings"]), status)
            self.assertEqual(standby["complete"], not standby["gaps"], standby)
            self.assertFalse(standby["complete"] and any(standby[count] for count in BEHIND), standby)
            seen[:] = [standby]
            return holds(standby)

        seen = []
        try:
            wait_until(what, look, 4 * PATIENCE_S)
        except AssertionError as error:
            error.add_note(f"the standby's last status: {seen}")
            raise

    def await_complete(self):
        self.await_standby("the standby has everything", lambda standby: standby["complete"])

    def recover_on_second(self):
        self.first.kill()
        self.second.kill()
        done = run([SANDSTORE, "cluster", "recover", "--force", f"--data-dir={self.second.data}"], text=True,
                   env=clean_environment())
        self.assertIn("standby   this node", output_of(done))
        self.second.start()
        wait_until("it leads", lambda: self.second.ask("fs", "ls", "/").returncode == 0, 2 * PATIENCE_S)
        report = self.second.ok("cluster", "recover-tables", "--force")
        self.second.ok("health", f"--wait={2 * PATIENCE_S}")
        return report

    def test_it_delays_nothing_and_recovers_every_kind(self):
        first, second = self.two_hosts()
        self.await_complete()

        second.child.send_signal(signal.SIGSTOP)
        self.write_round(first)
        self.assert_has_everything(first)
        second.kill()
        self.await_standby("status shows what it lacks", lambda standby: all(standby[count] for count in BEHIND))

        shutil.rmtree(second.data)
        second.serve()
        self.write_round(second)
        self.await_complete()
        self.assertIn("recovered from the replica on second", self.recover_on_second())
        self.assert_has_everything(second)
        self.write_round(second)
        second.ok("fsck")

        # The new standby replays the log from before the recovery, and must connect again afterwards.
        self.first = second
        self.joined("spare", second.token())
        self.await_complete()
        second.kill()
        self.write_round(second.serve())
        self.await_complete()

    def test_recovery_names_the_files_that_were_not_copied(self):
        first, second = self.two_hosts()
        self.await_complete()
        second.kill()
        # At this rate, the first chunk uses up the standby's budget for hours.
        for name in ("/early", "/late"):
            first.ok("fs", "put", "-", name, input=content("late") * 10)
        second.command = [*second.command, "--repair-rate=10"]
        second.start()
        self.await_standby("only chunks are missing", lambda standby: (
            standby["chunks_behind"] > 0 and all("chunk" in gap for gap in standby["gaps"])))
        self.recover_on_second()
        found = second.ask("fsck", "--settle=0")
        self.assertEqual(found.returncode, 1, found.stdout + found.stderr)
        self.assertRegex(found.stdout, "/early|/late")  # One of them may have been copied.
        self.assertNotIn("/file-0", found.stdout)

    def test_a_lost_standby_is_replaced_by_a_new_one(self):
        first, second = self.two_hosts()
        self.await_complete()
        second.kill()
        self.write_round(first)
        first.ok("cluster", "remove", "second")
        self.second = self.joined("spare", first.token())
        self.await_complete()
        self.assertIn("recovered from the replica on spare", self.recover_on_second())
        self.assert_has_everything(self.second)

    def test_it_takes_over_when_the_voter_is_decommissioned_through_rest(self):
        first, second = self.two_hosts()
        self.await_complete()
        first.https("http-listen", "POST", "/cluster/nodes/first/decommission", self.key, {})
        wait_until("only the standby is left", lambda: (
            status_of(second)["configuration"] or {}).get("voters") == ["second"], 4 * PATIENCE_S)
        first.kill()
        self.assert_has_everything(second)

    def test_it_can_be_drained_and_gets_its_vote_with_its_copies(self):
        first, second = self.two_hosts()
        self.await_complete()
        first.ok("cluster", "drain", "second")
        self.await_standby("it is empty", lambda standby: "drained" in json.dumps(standby["gaps"]))
        first.ok("cluster", "drain", "second", "--undo")
        self.write_round(first)
        self.await_complete()

        removals = second.log().count("Group removed")
        self.joined("third", first.token())
        await_tolerance(first)
        self.assertNotIn("standby", status_of(first))
        self.assertEqual(second.log().count("Group removed"), removals)
        first.kill()
        wait_until("the elections are over", lambda: status_of(second)["serves"]["yes"])
        self.assert_has_everything(second)


if __name__ == "__main__":
    harness.main(private_network=True)
