"""Runs one ctest suite, and records its cases and its CPU time for scripts/test-report.

    run_suite.py RESULTS SCRIPT.py [ARGUMENT...]     a unittest script
    run_suite.py RESULTS PROGRAM [ARGUMENT...]       GoogleTest, pytest, or a program that counts as one case

The cases go to RESULTS.xml in JUnit's format, which GoogleTest and pytest write themselves, and the CPU seconds to
RESULTS.cpu. A sanitizer's report from any process fails the suite, because a cluster can hide the loss of a node.
SANDSTORE_TEST_CASES is a JSON object that limits the suites it names to the cases that match a list of globs."""
import json
import os
import re
import runpy
import shutil
import subprocess
import sys
import time
import unittest
from pathlib import Path
from xml.etree import ElementTree

import isolation

CASES = ElementTree.Element("testsuite")
NOT_IN_XML = re.compile(r"\x1b\[[0-9;]*m|[\x00-\x08\x0b-\x1f\ud800-\udfff\ufffe\uffff]")  # Colours, too.


class RecordedResult(unittest.TextTestResult):
    def record(self, test, outcome=None, message=""):
        case = ElementTree.SubElement(CASES, "testcase", name=test.id().replace("__main__.", ""))
        if outcome:
            ElementTree.SubElement(case, outcome, message=message)
        else:
            case.set("time", f"{getattr(test, 'took_s', time.monotonic() - self.started_s):.1f}")

    def startTest(self, test):
        super().startTest(test)
        self.started_s = time.monotonic()

    def addSuccess(self, test):
        super().addSuccess(test)
        self.record(test)

    def addSkip(self, test, reason):
        super().addSkip(test, reason)
        self.record(test, "skipped", reason)

    def stopTestRun(self):
        super().stopTestRun()
        for test, traceback in self.errors + self.failures:
            self.record(test, "failure", NOT_IN_XML.sub("", traceback))


def run_script(results, command, cases):
    unittest.defaultTestLoader.testNamePatterns = cases
    unittest.TextTestRunner.resultclass = RecordedResult
    sys.argv = command
    sys.path[0] = os.path.dirname(command[0])
    try:
        runpy.run_path(command[0], run_name="__main__")
    except SystemExit as ended:
        return ended.code
    finally:
        if len(CASES):
            ElementTree.ElementTree(CASES).write(f"{results}.xml")
    return 0


def run_program(results, command, cases):
    environment = {**os.environ, "GTEST_OUTPUT": f"xml:{results}.xml", "PYTEST_ADDOPTS": f"--junitxml='{results}.xml'"}
    if cases:
        environment["GTEST_FILTER"] = ":".join(cases)
        environment["PYTEST_ADDOPTS"] += f" -k '{' or '.join(case.strip('*') for case in cases)}'"
        if (folder := Path(command[-1])).is_dir():  # Each file is a case.
            command[-1:] = sorted({path for case in cases for path in folder.glob("*.txt") if path.match(case)})
            if len(command) == 1:
                return f"no case matches {', '.join(cases)}"
    status = subprocess.call(command, env=environment)
    return status if status >= 0 else f"{command[0]} was ended by signal {-status}"


def main(results, *command):
    isolation.isolate()
    cases = json.loads(os.environ.pop("SANDSTORE_TEST_CASES", "{}")).get(Path(results).name)
    Path(results).parent.mkdir(parents=True, exist_ok=True)
    Path(f"{results}.xml").unlink(missing_ok=True)
    # Reports and suppressions need the names of functions, and Debian's clang comes without a symbolizer.
    symbolizer = shutil.which("llvm-symbolizer") or shutil.which("addr2line") or ""
    common = f"log_path='{results}.sanitizer':external_symbolizer_path='{symbolizer}'"
    suppressions = f"suppressions='{Path(__file__).resolve().with_name('tsan_suppressions.txt')}'"
    for name, own in (("ASAN_OPTIONS", ""), ("TSAN_OPTIONS", suppressions), ("UBSAN_OPTIONS", "")):
        os.environ[name] = f"{common}:{own}:{os.environ.get(name, '')}"
    is_script = command[0].endswith(".py")
    status = (run_script if is_script else run_program)(results, list(command), cases)
    recorded = Path(f"{results}.xml")
    if cases and (b"<testcase" not in recorded.read_bytes() if recorded.exists() else is_script):
        status = f"no case matches {', '.join(cases)}"
    Path(f"{results}.cpu").write_text(f"{sum(os.times()[:4]):.1f}\n")
    for report in Path(results).parent.glob(f"{Path(results).name}.sanitizer.*"):
        text = report.read_text(errors="replace")
        report.unlink()
        if "SUMMARY:" in text:  # Not just a warning.
            print(text)
            status = status or "a sanitizer reported an error"
    return status


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
