"""Clients of every interface are served while a fault lasts. Latency is not judged: `scripts/chaos --hold` does."""
import os
import sys
import tempfile
import unittest
from pathlib import Path

import harness

sys.path.append(os.path.join(harness.SOURCE_DIR, "scripts"))
from held_faults import namespaces, runner, verdict
from held_faults.result import Result, Sample, Scenario
from held_faults.sandstore import Sandstore

HELD = (("frozen", "leader"), ("cut-link", "leader"), ("all-full", "any"))
TIMERS = ("election-timeout=3000", "heartbeat-interval=250")  # A busy machine must not cause an election.
LOG_TAIL_LINES = 30


class Verdicts(unittest.TestCase):
    def problems(self, *samples, fault="frozen", timed=True, **fields):
        samples = [Sample("s3", "put", *sample) for sample in ((-1, 0.1, ""), *samples)]
        return verdict.request_problems(Result(Scenario(fault, "leader", timed=timed), samples=samples, **fields))

    def test_failures_count_after_the_grace_period(self):
        self.assertEqual(self.problems((4, 3, "503"), (8, 0.1, "")), [])
        self.assertEqual(self.problems((5, 0.1, "503")), ["failed: s3 put"])

    def test_without_a_grace_period_requests_in_flight_count(self):
        self.assertEqual(self.problems((-0.1, 0.2, "reset"), counted_from_s=0), ["failed: s3 put"])

    def test_a_client_without_requests_does_not_pass(self):
        self.assertEqual(self.problems((1, 30, "")), ["stalled: s3 put"])

    def test_latency_counts_only_in_timed_scenarios(self):
        self.assertEqual(self.problems((6, 0.4, "")), ["slow: s3 put"])
        self.assertEqual(self.problems((6, 0.4, ""), timed=False), [])

    def test_full_disks_may_refuse_writes(self):
        self.assertEqual(self.problems((6, 0.1, "507"), fault="all-full"), [])


class HeldFaults(unittest.TestCase):
    def test_clients_are_served_while_a_fault_lasts(self):
        if problem := namespaces.missing():
            self.skipTest(problem)
        output = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-")))
        scenarios = [Scenario(fault, victim, baseline_s=0, timed=False, node_flags=TIMERS) for fault, victim in HELD]
        for result in runner.run_all(scenarios, {"sandstore": Sandstore}, len(scenarios), output):
            for log in sorted((output / result.scenario.name).glob("*.log")):
                print(f"--- {log}", *log.read_text(errors="replace").splitlines()[-LOG_TAIL_LINES:], sep="\n")
            with self.subTest(result.scenario.name):
                self.assertFalse(result.problems, verdict.report(result, all_rows=False))


if __name__ == "__main__":
    harness.main()
