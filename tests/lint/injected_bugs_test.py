"""The list of injected bugs is complete, and scripts/injected-bugs notices a gap in it or a blind test."""
import contextlib
import io
import runpy
import tempfile
import types
import unittest
from pathlib import Path

script = types.SimpleNamespace(**runpy.run_path(str(Path(__file__).resolve().parents[2] / "scripts/injected-bugs")))

SOURCES = {
    script.LIST: "# A comment.\n"
                 "one 500 quick:1 Votes are lost.\n"
                 "two 0 unseen it costs time; scenario 07 fails\n"
                 "three 0 unseen it needs a full disk; log_test Log.survives fails\n"
                 "four 0 unseen it needs mounts; sim_mounts_test finds it\n",
    "actors/a.cc": 'planted("one") || planted(\n    "two")  // Not planted("comment").\n',
    "services/b.h": 'planted("three") && !planted("four")',
    "tests/CMakeLists.txt": "sandstore_test(log_test unit/log unit)\nsandstore_test(sim_mounts_test sim/mounts sim)\n"
                            "set(planted_unit_tests fs_test log_test)\n",
    "tests/scenarios/07-a.txt": "# protected by: one, two\n",
    "tests/unit/log/log_test.cc": "TEST_F(Log, survives) {}\n",
    "tests/sim/mounts/mounts_test.cc": 'planted_fault = "four";\n',
}


class List(unittest.TestCase):
    def test_every_bug_of_the_project_is_listed_with_a_test(self):
        sources = script.read_sources()
        self.assertEqual(list(script.check_list(sources)), [])
        self.assertGreater(len(script.listed_lines(sources)), 200)

    def test_each_kind_of_gap_is_found(self):
        self.assertEqual(list(script.check_list(SOURCES)), [])
        for name, old, new, finding in (
                ("services/b.h", "&&", '&& planted("five") &&', "five is missing"),
                ("services/b.h", "&&", "&& planted(name) &&", "needs a string literal"),
                ("services/b.h", 'planted("three")', "true", "no source file injects three"),
                (script.LIST, "# A comment.", "one 500 slow Again.", "one is listed 2 times"),
                (script.LIST, "; scenario 07 fails", "; a unit test finds it", "two names no test"),
                (script.LIST, "500 quick", "0 quick", "one names no test"),
                (script.LIST, "sim_mounts_test", "sim_other_test", "no program sim_other_test"),
                ("tests/scenarios/07-a.txt", "two", "two-more", "scenario 07 does not say"),
                ("tests/unit/log/log_test.cc", "survives", "survives_too", "no test Log.survives"),
                ("tests/CMakeLists.txt", "fs_test log_test", "fs_test", "not among planted_unit_tests"),
                ("tests/sim/mounts/mounts_test.cc", "planted_fault", "// planted_fault", "injects it")):
            with self.subTest(finding):
                [found] = script.check_list({**SOURCES, name: SOURCES[name].replace(old, new)})
                self.assertIn(finding, found)


class Runs(unittest.TestCase):
    def is_detected(self, name, program):
        """Whether the runner accepts a shell script as the test of this bug."""
        bug = next(bug for bug in map(script.parse, script.listed_lines(SOURCES)) if bug.name == name)
        with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
            (path := Path(folder, "tests", bug.target())).parent.mkdir()
            path.write_text(f"#!/bin/sh\n{program}\n")
            path.chmod(0o755)
            return script.Runner(Path(folder), SOURCES).try_group([bug])

    def test_a_test_must_pass_without_its_bug_and_fail_with_it(self):
        passed, unless_injected = "echo '[  PASSED  ] 1 test.'", '[ "$SANDSTORE_TEST_INJECTED_BUG" != three ]'
        self.assertTrue(self.is_detected("three", f"{passed}; {unless_injected}"))
        for program in passed, f"{passed}; false", f"echo '[  PASSED  ] 0 tests.'; {unless_injected}":
            self.assertFalse(self.is_detected("three", program), program)
        self.assertTrue(self.is_detected("two", '[ "$1 $2" != "--plant two" ]'))
        for program in "true", "false":
            self.assertFalse(self.is_detected("two", program), program)

    def test_a_simulation_must_pass_and_skip_nothing(self):
        self.assertTrue(self.is_detected("four", "true"))
        for program in "false", "echo '[  SKIPPED ] 1 test'":
            self.assertFalse(self.is_detected("four", program), program)


if __name__ == "__main__":
    unittest.main(verbosity=2)
