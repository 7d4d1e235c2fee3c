"""A concurrent checker of cache coherence, on the real kernel.

Two mounts, the command line and a directory bucket change two small trees at random, while programs of several users on
three mounts open, read, list and stat the same names. The rules:

- Every call ends, and every change succeeds.
- No answer is older than the last completed change. coherence/history.py defines that, and lists the exceptions.
- At rest, all mounts equal a model in memory, permissions included.

Time is counted in changes, so a slow machine changes the interleaving but not the verdict. SANDSTORE_TEST_SEED chooses
the changes and faults, and SANDSTORE_TEST_OPERATIONS the number of changes. A seed does not repeat the interleaving.

It does not cover two writers of one tree at the same time, changes by unprivileged users, symbolic links, ACLs,
extended attributes, timestamps, mappings, locks, fatal signals, `async-close`, or reads through S3 and the command
line. While a change is in progress, a reader may see its result and then the state before it. All mounts share one
kernel.
"""
import os
import unittest

from coherence.history import Attributes, Call, History, Viewer
from coherence.model import ROOT, Change, Tree, User
from coherence.site import Site
from coherence.trial import Trial
from harness import ClusterTest, long_running, main
from mount_test import can_mount

SEED = int(os.environ.get("SANDSTORE_TEST_SEED", "1"))
CHANGES = int(os.environ.get("SANDSTORE_TEST_OPERATIONS", "1500"))


class HistoryCheck(unittest.TestCase):
    """The check itself. Each history begins with the directories d and d/e, and the file d/e/f."""
    D, E, F, G = ("d",), ("d", "e"), ("d", "e", "f"), ("d", "e", "g")
    ADA = User(1000, 1000)

    def setUp(self):
        self.history = History(Tree().mkdir(self.D).mkdir(self.E).create(self.F, b"old"))
        self.viewer = Viewer("reading")

    def change(self, kind, path, argument=None, client="writing"):
        """Returns the window of a call that overlaps the change, and that of a call after it."""
        before = len(self.history.states) - 1
        after = self.history.add(Change(client, kind, path, argument))
        return (before, after), (after, after)

    def expect(self, kind, path, window, legal, illegal, opening=None, settled=False):
        def is_legal(answer):
            call = Call("tree", kind, path, *window, answer, opening)
            return self.history.objection(self.viewer, call, settled) is None
        self.assertEqual(list(filter(is_legal, legal + illegal)), legal)

    def test_stale_content_and_sizes_are_rejected(self):
        during, after = self.change("append", self.F, b"er")
        self.expect("read", self.F, during, [b"old", b"older"], [])
        self.expect("read", self.F, after, [b"older"], [b"old"])
        self.expect("stat", self.F, after, [Attributes(0o644, ROOT, 1, 5)], [Attributes(0o644, ROOT, 1, 3)])
        self.expect("read", self.F, (0, 0), [b"old"], [b"older"])

    def test_torn_content_is_rejected(self):
        during, _ = self.change("append", self.F, b"er")
        self.expect("read", self.F, during, [], [b"olde", b"old\0\0", b"ol"])
        self.expect("stat", self.F, during, [], [Attributes(0o644, ROOT, 1, 4)])
        during, after = self.change("patch", self.F, b"NEW")
        self.expect("read", self.F, during, [b"NEder"], [b"NEW", b"N\0der", b"ENder", b"NEWer!"])
        self.expect("read", self.F, after, [b"NEWer"], [b"NEder"])

    def test_only_a_truncation_on_the_same_mount_shows_zeros(self):
        during, _ = self.change("truncate", self.F, 1)
        self.expect("read", self.F, during, [b"o", b"ol"], [b"o\0\0"])
        self.viewer = Viewer("writing")
        self.expect("read", self.F, during, [b"o\0\0"], [b"\0\0\0"])

    def test_a_replaced_file_is_never_missing_or_mixed(self):
        self.change("create", self.G, b"NEW")
        during, after = self.change("rename", self.G, self.F)
        self.expect("read", self.F, during, [b"old", b"NEW"], ["ENOENT", "ESTALE", b"oEW", b""])
        self.expect("list", self.E, during, [["f"], ["f", "g"]], [[], ["g"], ["f", "f"], ["f", "h"]])
        self.expect("list", self.E, after, [["f"]], [["f", "g"]])
        self.expect("read", self.G, after, ["ENOENT"], [b"NEW"])

    def test_a_call_that_times_out_is_rejected(self):
        during, _ = self.change("unlink", self.F)
        self.expect("read", self.F, during, [b"old", "ENOENT"], ["ETIMEDOUT", "EIO", "EINTR"])

    def test_stale_permissions_are_rejected(self):
        closing, closed = self.change("chmod", self.D, 0o700)
        _, owned = self.change("chown", self.D, self.ADA)
        for viewer in Viewer("reading", local=self.ADA), Viewer("reading", remote=self.ADA):
            self.viewer = viewer
            self.expect("read", self.F, closing, [b"old", "EACCES"], [])
            self.expect("read", self.F, closed, ["EACCES"], [b"old"])
            self.expect("list", self.E, closed, ["EACCES"], [["f"]])
            self.expect("read", self.F, owned, [b"old"], ["EACCES"])

    def test_only_the_kernel_refuses_to_read_an_empty_file(self):
        _, closed = self.change("chmod", self.F, 0o600)
        _, emptied = self.change("truncate", self.F, 0)
        _, hidden = self.change("chmod", self.D, 0o700)
        self.viewer = Viewer("reading", remote=self.ADA)
        self.expect("read", self.F, closed, ["EACCES"], [b"", b"old"])
        self.expect("read", self.F, emptied, [b""], [b"old"])
        self.expect("read", self.F, hidden, ["EACCES"], [b""])
        self.viewer = Viewer("reading", local=self.ADA)
        self.expect("read", self.F, emptied, ["EACCES"], [b""])

    def test_only_the_start_of_a_path_may_lag_and_not_for_ever(self):
        self.viewer = Viewer("reading", local=self.ADA)
        opening = Call("tree", "open directory", self.D, 0, 0, None)
        _, closed = self.change("chmod", self.D, 0o700)
        self.expect("read", ("e", "f"), closed, [b"old", "EACCES"], [], opening)
        self.expect("read", ("e", "f"), closed, ["EACCES"], [b"old"], opening, settled=True)
        _, closed = self.change("chmod", self.E, 0o700)
        self.expect("read", ("e", "f"), closed, ["EACCES"], [b"old"], opening)

    def test_an_open_file_may_lag_and_outlives_its_name(self):
        opening = Call("tree", "open file", self.F, 0, 0, None)
        self.change("append", self.F, b"er")
        _, removed = self.change("unlink", self.F)
        self.expect("reread", (), removed, [b"old", b"older"], ["ENOENT", "ESTALE", b""], opening)
        self.expect("reread", (), removed, [b"older"], [b"old"], opening, settled=True)

    def test_a_report_names_the_change_that_was_missed(self):
        _, after = self.change("chmod", self.D, 0o700)
        report = self.history.objection(Viewer("reading", self.ADA), Call("tree", "read", self.F, *after, b"old"))
        self.assertRegex(report, r"(?s)read tree/d/e/f .*legal: EACCES.*writing: chmod d 700")


@unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
class Coherence(ClusterTest):
    def check(self, nodes, with_faults):
        print(f"SANDSTORE_TEST_SEED={SEED} SANDSTORE_TEST_OPERATIONS={CHANGES}", flush=True)
        site = Site(self.cluster(size=nodes))
        self.addCleanup(site.close)
        self.addCleanup(self.show_logs, site)
        site.start()
        trial = Trial(site, SEED, with_faults)
        self.addCleanup(trial.close)
        trial.run(CHANGES)
        print(", ".join(f"{name}: {count}" for name, count in trial.counts.items()), flush=True)

    def show_logs(self, site):
        for name, process in site.mounts.items() if self._failed() else ():
            print(f"--- the mount {name}, the end of its log", *process.log().splitlines()[-15:], sep="\n", flush=True)

    def test_answers_are_current(self):
        self.check(nodes=1, with_faults=False)

    @long_running
    def test_answers_stay_current_during_faults(self):
        self.check(nodes=3, with_faults=True)


if __name__ == "__main__":
    main()
