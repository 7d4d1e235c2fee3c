"""`sandstore lock`: at most one at a time, in the order of coming, through a change of leader; whoever is gone loses
it, and what runs under a lost lock is ended."""
import os
import signal

import harness
from harness import PATIENCE_S, ClusterTest, wait_until

NO_LOCK = 125


class Lock(ClusterTest):
    def setUp(self):
        self.nodes = self.cluster().start()
        self.nodes.await_ready()

    def begin(self, *arguments):
        return self.begin_sandstore(self.nodes, "lock", *arguments)

    def hold(self, *arguments):
        """Until its standard input is closed."""
        child = self.begin(*arguments, "--", "sh", "-c", "echo held; exec cat")
        self.assertEqual(child.stdout.readline(), b"held\n")
        return child

    def is_free(self, *arguments):
        done = self.nodes.sandstore("lock", "--wait=0", *arguments, "--", "true")
        if done.returncode != 0:
            self.assertEqual((done.returncode, b"held by another client" in done.stderr), (NO_LOCK, True), done.stderr)
        return done.returncode == 0

    def test_one_at_a_time_and_the_tokens_rise(self):
        inside, tokens = os.path.join(self.nodes.folder, "inside"), os.path.join(self.nodes.folder, "tokens")
        script = f'mkdir "{inside}" && echo $SANDSTORE_LOCK_TOKEN >> "{tokens}" && rmdir "{inside}"'
        for child in [self.begin("/job", "--", "sh", "-c", script) for _ in range(12)]:
            self.assertEqual(child.wait(PATIENCE_S), 0, "another one was inside")
        with open(tokens) as file:
            found = [int(line) for line in file]
        self.assertEqual(len(found), 12)
        self.assertEqual(found, sorted(set(found)))

    def test_at_most_so_many_at_a_time(self):
        first, second = self.hold("--slots=2", "/job"), self.hold("--slots=2", "/job")
        self.assertFalse(self.is_free("--slots=2", "/job"))
        third = self.begin("--slots=2", "/job", "--", "echo", "third")
        first.communicate()
        self.assertEqual(third.communicate()[0], b"third\n")
        second.communicate()
        self.assertEqual((first.returncode, second.returncode, third.returncode), (0, 0, 0))

    def test_programs_wait_until_all_have_come(self):
        for _ in range(2):  # And again with the same name.
            early = [self.begin("--meet=3", "/start", "--", "echo", "go") for _ in range(2)]
            self.assertEqual([child.poll() for child in early], [None, None])
            last = self.begin("--meet=3", "/start", "--", "echo", "go")
            for child in early + [last]:
                self.assertEqual(child.communicate(timeout=PATIENCE_S)[0], b"go\n")
        alone = self.nodes.sandstore("lock", "--meet=3", "--wait=100ms", "/start", "--", "true")
        self.assertEqual((alone.returncode, b"not all participants arrived" in alone.stderr), (NO_LOCK, True),
                         alone.stderr)

    def test_it_is_kept_through_a_change_of_leader(self):
        holder = self.hold("/job")
        leader = self.nodes.leader()
        leader.kill()
        self.nodes.await_leader(besides=leader.node_id)
        self.assertFalse(self.is_free("/job"))
        holder.communicate()
        self.assertEqual(holder.returncode, 0)
        wait_until("it is free again", lambda: self.is_free("/job"), 60 + PATIENCE_S)

    def test_the_status_is_that_of_the_program(self):
        self.assertEqual(self.nodes.sandstore("lock", "/job", "--", "sh", "-c", "exit 7").returncode, 7)
        self.assertEqual(self.nodes.sandstore("lock", "/job", "--", "/nothing/there").returncode, 127)
        holder = self.hold("/job")
        holder.send_signal(signal.SIGTERM)  # Passed on.
        self.assertEqual(holder.wait(PATIENCE_S), 128 + signal.SIGTERM)
        holder.communicate()  # Not before: the program would end by itself when its input does.

    def test_the_program_ends_with_a_killed_holder(self):
        holder = self.hold("/job")
        holder.kill()
        self.assertEqual(holder.stdout.read(), b"")

    @harness.long_running  # The minute is fixed. LockTest in fs_test lets it pass in virtual time.
    def test_whoever_is_gone_loses_it_to_the_one_who_waits(self):
        holder = self.hold("/job")
        waiting = self.begin("/job", "--", "echo", "next")
        holder.kill()
        self.assertEqual(holder.stdout.read(), b"", "the program ends with it")
        self.assertIsNone(waiting.poll())
        self.assertEqual(waiting.communicate(timeout=60 + PATIENCE_S)[0], b"next\n")  # A minute after the last word.

    def test_the_program_is_ended_when_the_lock_is_lost(self):
        holder = self.hold("/job")
        self.nodes.fs("rm", "/job")
        self.assertTrue(self.is_free("/job"), "it is another file now")
        wait_until("the program is told to end", lambda: holder.poll() is not None, PATIENCE_S)
        self.assertEqual(holder.returncode, NO_LOCK)
        self.assertIn(b"/job is lost", holder.stderr.read())

    def test_a_lost_lock_is_handled_even_if_nobody_reads_the_message(self):
        holder = self.hold("/job")
        holder.stderr.close()
        self.nodes.fs("rm", "/job")
        self.assertEqual(holder.wait(PATIENCE_S), NO_LOCK)
        self.assertEqual(holder.stdout.read(), b"")


if __name__ == "__main__":
    harness.main(at_once=4)
