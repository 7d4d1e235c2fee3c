"""Runs several cases of a unittest script at a time, for suites that mostly wait for the product's timers.

Each case runs in one of a few forked processes, so cases must share nothing: no class fixture and no fixed port."""
import concurrent.futures
import ctypes
import multiprocessing
import signal
import time
import unittest

PR_SET_PDEATHSIG = 1
CASES = []  # The workers inherit the list, and are given indexes.


def cases_in(suite):
    for member in suite:
        yield from cases_in(member) if isinstance(member, unittest.TestSuite) else [member]


def run_case(index):
    """Returns its seconds, the texts of its failures, and its reasons to skip."""
    result, began = unittest.TestResult(), time.monotonic()
    unittest.TestSuite([CASES[index]]).run(result)
    failures = [f"{case}\n{text}" for case, text in result.errors + result.failures]
    failures += ["it passed, but is expected to fail" for _ in result.unexpectedSuccesses]
    return time.monotonic() - began, failures, [reason for _, reason in result.skipped]


class ConcurrentSuite(unittest.TestSuite):
    def __init__(self, suite, at_once):
        super().__init__(cases_in(suite))
        self.at_once = at_once

    def run(self, result, debug=False):
        CASES[:] = self
        with concurrent.futures.ProcessPoolExecutor(
                self.at_once, multiprocessing.get_context("fork"),
                lambda: ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)) as pool:
            for case, (seconds, failures, skips) in zip(CASES, pool.map(run_case, range(len(CASES))), strict=True):
                case.took_s = seconds  # For run_suite.py.
                result.startTest(case)
                if failures:
                    result.addFailure(case, (AssertionError, AssertionError("\n".join(failures)), None))
                elif skips:
                    result.addSkip(case, skips[0])
                else:
                    result.addSuccess(case)
                result.stopTest(case)
        return result


def runner_for(at_once):
    """A class for unittest.main(testRunner=...)."""
    class Runner(unittest.TextTestRunner):
        def run(self, test):
            return super().run(ConcurrentSuite(test, at_once))
    return Runner
