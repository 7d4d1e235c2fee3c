"""Runs changers and readers against each other in rounds, and checks the calls of each round."""
import collections
import time
from random import Random

from harness import PATIENCE_S

from coherence.changers import Changer
from coherence.faults import Fault
from coherence.history import History
from coherence.model import ROOT, Tree
from coherence.plan import ALL_PATHS, USERS, Planner
from coherence.readers import Focus, Reader
from coherence.site import DIRECTORY, TIMEOUT_S, WRITING_MOUNTS, viewer_on
from coherence.workers import Worker, shared_clock

TREES = "left", "right"  # Each has one changer, and the two work at the same time.
# A reader's mount, its local user, and what it keeps open.
READERS = [("admin", ROOT, None), ("admin", ROOT, None), ("admin", USERS[0], None), ("admin", USERS[1], "directory"),
           ("host", ROOT, None), ("host", ROOT, "file"), ("host", USERS[1], "file"), ("host", USERS[0], "directory"),
           ("user", ROOT, None), ("user", USERS[0], None), ("user", ROOT, "directory")]
READERS_PER_TIMER = 4  # So one reader on each mount receives signals.
ROUNDS_BETWEEN_RESTS = 30
FAULT_PROBABILITY = 0.1  # In each round.
LEASE_QUIET_S = 1.1  # A changed key is leased again after a second without changes.
REPORTS_MAX = 4


class Trial:
    def __init__(self, site, seed, with_faults):
        self.site, self.seed = site, seed
        self.planner = Planner(Random(seed), WRITING_MOUNTS)
        self.fault_random = Random(f"faults {seed}") if with_faults else None
        self.histories = {tree: History(Tree()) for tree in TREES}
        self.clocks = {tree: shared_clock() for tree in TREES}
        self.counts = collections.Counter()
        self.faults = []
        self.changers = {tree: Worker(f"the changer of {tree}", Changer(site, tree, self.clocks[tree]), ROOT)
                         for tree in TREES}
        self.readers = {}  # Worker -> Viewer.
        for number, (mount, user, holds) in enumerate(READERS):
            reader = Reader(mount, self.clocks, Random(f"reader {number} {seed}"), holds)
            worker = Worker(f"reader {number} (uid {user.uid} on {mount})", reader, user, site.cluster.folder)
            self.readers[worker] = viewer_on(mount, user)

    def close(self):
        for worker in [*self.changers.values(), *self.readers]:
            worker.kill()

    def run(self, changes):
        """Raises an AssertionError with a report at the first round that breaks a rule."""
        self.site.fs("mkdir", *(f"{DIRECTORY}/{tree}" for tree in TREES))
        self._ask_readers("receive_signals", readers=list(self.readers)[1::READERS_PER_TIMER])
        while self.counts["changes"] < changes:
            for _ in range(ROUNDS_BETWEEN_RESTS):
                if self.counts["changes"] < changes:
                    self._round()
            self._rest()

    def _round(self):
        self.counts["rounds"] += 1
        fault = None
        if self.fault_random and self.fault_random.random() < FAULT_PROBABILITY:
            fault = Fault(self.site, self.fault_random)
            self.faults.append(f"round {self.counts['rounds']}: {fault}")
            self.counts[fault.kind] += 1
        bursts = {tree: self._plan(history) for tree, history in self.histories.items()}
        for reader in self.readers:
            reader.begin("follow", {tree: focus for tree, (_, focus) in bursts.items()})
        for tree, (changes, _) in bursts.items():
            self.changers[tree].begin("change_all", changes, fault.s3_node if fault else 0)
        if fault:
            fault.strike()
        self._results(self.changers.values())
        self._require(self._objections(self._results(self.readers)))

    def _plan(self, history):
        """Adds a burst to the history. Returns its changes for the changer, and its focus for the readers."""
        first = len(history.states) - 1
        changes = [(change, history.add(change)) for change in self.planner.burst(history.states[-1])]
        self.counts["changes"] += len(changes)
        states = history.states[first:]
        paths = sorted({path for state in states for path in state.paths()})
        # Other names of a changed file count too, and all that is below a changed name.
        targets = {path for change, _ in changes
                   for path in ([change.path, change.argument] if change.kind in ("rename", "link") else [change.path])}
        numbers = [{state.find(path) for path in targets} - {None} for state in states]
        changed = [path for path in paths if any(state.find(path[:depth]) in affected for depth in range(len(path) + 1)
                                                 for state, affected in zip(states, numbers, strict=True))]
        files = {path for state in states for path in state.paths() if not state.at(path).is_directory}
        return changes, Focus(len(history.states) - 1, changed, files, paths)

    def _rest(self):
        """Without changes, every answer must equal the model, and descriptors must catch up. Starts a new history."""
        deadline = time.monotonic() + PATIENCE_S
        while True:
            calls = self._ask_readers("survey_held")
            self._require(self._objections(calls))
            if not (lagging := self._objections(calls, settled=True)):
                break
            if time.monotonic() > deadline:
                self._require([f"an open descriptor does not catch up: {report}" for report in lagging])
            time.sleep(0.05)
        self._ask_readers("release")
        trees = {tree: history.states[-1] for tree, history in self.histories.items()}
        # All that exists, and all names that are missing from its directories.
        paths = {tree: [path for path in ALL_PATHS if (above := state.at(path[:-1])) and above.is_directory]
                 for tree, state in trees.items()}
        time.sleep(LEASE_QUIET_S)  # So this survey leaves the mounts with leases, which the next changes must recall.
        self._require(self._objections(self._ask_readers("survey", paths)))
        for tree, state in trees.items():
            self.histories[tree] = History(state.without_removed())
            self.clocks[tree].completed = self.clocks[tree].begun = 0

    def _ask_readers(self, method, *arguments, readers=None):
        readers = readers or self.readers
        for reader in readers:
            reader.begin(method, *arguments)
        return self._results(readers)

    def _results(self, workers):
        deadline = time.monotonic() + 2 * TIMEOUT_S
        self._require([f"{worker.name} hangs in [{worker.activity.value.decode()}]" for worker in workers
                       if not worker.has_ended(max(0, deadline - time.monotonic()))], with_changes=True)
        try:
            return {worker: worker.result() for worker in workers}
        except AssertionError as error:
            failure = str(error)
        return self._require([failure], with_changes=True)

    def _objections(self, calls, settled=False):
        reports = []
        for reader, made in calls.items():
            for call in made:
                if not settled:
                    self.counts["calls"] += 1
                    self.counts["calls during a change"] += call.first != call.last
                    self.counts["refused calls"] += call.answer == "EACCES"
                if report := self.histories[call.tree].objection(self.readers[reader], call, settled):
                    reports.append(f"{reader.name}: {report}")
        return reports

    def _require(self, reports, with_changes=False):
        if not reports:
            return
        lines = [f"seed {self.seed}, round {self.counts['rounds']}: {len(reports)} violations", *reports[:REPORTS_MAX]]
        if with_changes:
            for tree, history in self.histories.items():
                lines.append(f"the last changes of {tree}, of which {self.clocks[tree].completed} has completed:")
                lines += [f"  {index:4} {change}" for index, change in list(enumerate(history.changes))[1:][-20:]]
        raise AssertionError("\n".join([*lines, *(f"fault in {fault}" for fault in self.faults[-3:])]))
