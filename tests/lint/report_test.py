"""scripts/test-report and tests/kit/run_suite.py under ctest: no failure or skip goes unreported."""
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE_DIR = Path(__file__).resolve().parents[2]

SUITE = """import os, unittest
{decorator}
class Cases(unittest.TestCase):
    def test_first(self):
        {body}
    def test_second(self):
        pass
unittest.main()
"""


class ReportTest(unittest.TestCase):
    def report(self, status, body="pass", decorator="", strict=False, command=None):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "suite.py").write_text(SUITE.format(body=body, decorator=decorator))
        (folder / "CTestTestfile.cmake").write_text(
            f'add_test(sample "{sys.executable}" "{SOURCE_DIR}/tests/kit/run_suite.py" "{folder}/sample" '
            f'{command or folder / "suite.py"})')
        subprocess.run(["ctest", "--test-dir", folder, "--output-junit", folder / "ctest.xml"], capture_output=True,
                       check=False)
        done = subprocess.run([SOURCE_DIR / "scripts/test-report", "release", folder], capture_output=True, text=True,
                              env={**os.environ, "SANDSTORE_TEST_NEEDS_TOOLS": "1" if strict else ""}, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout

    def test_counts_cases(self):
        self.assertIn("OK: 2 cases passed, 0 failed and 0 were skipped, in 1 suites", self.report(0, strict=True))

    def test_lists_skipped_cases_with_their_reason(self):
        output = self.report(0, decorator='@unittest.skip("needs root")')
        self.assertIn("sample, 2 cases: needs root\n      Cases.test_first, Cases.test_second", output)

    def test_unexpected_skip_fails_the_gate(self):
        self.assertIn("FAILED: 0 cases passed", self.report(1, decorator='@unittest.skip("needs root")', strict=True))
        self.report(1, body='self.skipTest("needs root")', strict=True)
        self.report(1, decorator='def setUpModule(): raise unittest.SkipTest("needs root")', strict=True)

    def test_expected_skip_passes_the_gate(self):
        self.report(0, body='self.skipTest("runs with SANDSTORE_TEST_LONG=1")', strict=True)

    def test_names_the_failed_case(self):
        self.assertIn("Failed:\n  sample, 1 case\n      Cases.test_first", self.report(1, body="self.fail()"))

    def test_says_why_a_case_failed(self):
        output = self.report(1, body='self.fail("a wrong\\0 answer")')
        self.assertRegex(output, r"(?s)sample, Cases.test_first:.*line 5, in test_first.*Error: a wrong answer")

    def test_crash_or_failed_program_is_a_failure(self):
        self.assertIn("the suite itself", self.report(1, body="os.kill(os.getpid(), 9)"))
        self.assertIn("the suite itself", self.report(1, command="false"))
        self.assertIn("1 cases passed", self.report(0, command="true"))


if __name__ == "__main__":
    unittest.main()
