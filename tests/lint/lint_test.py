"""scripts/lint, with the project's configuration and the real linters, on small trees of its own."""
import contextlib
import io
import os
import re
import runpy
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SOURCE_DIR = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(SOURCE_DIR / "scripts"))
import build_cache

SCRIPTS = ["scripts/lint", "scripts/lint_inputs.py", "scripts/build_cache.py", "scripts/python",
           "scripts/python-environment", "scripts/with-toolchain"]

NULL_AS_ZERO = "int* nothing() {\n    return 0;\n}\n"
UNUSED_IMPORT = "import os\n"
UNTYPED = "def twice(number):\n    return 2 * number\n"
UNQUOTED = "#!/bin/sh\ncat $1\n"
# Only the lines 9, 11 and 12 lack the lock.
COUNTER = """#include "runtime/thread_mutex.h"
struct Counter {
    void add() REQUIRES(mutex) { ++count; }
    int add_and_get() {
        sandstore::MutexLock lock(mutex);
        add();
        ++count;
        lock.unlock();
        return count;
    }
    void reset() { count = 0; }
    void add_again() { add(); }
    sandstore::ThreadMutex mutex;
    int count GUARDED_BY(mutex) = 0;
};
"""

# A file, its content, and the finding.
FAULTS = [
    ("runtime/new.cc", NULL_AS_ZERO, "modernize-use-nullptr"),
    ("runtime/new.h", "#pragma once\ninline " + NULL_AS_ZERO, "modernize-use-nullptr"),
    ("tests/unit/new_test.cc", NULL_AS_ZERO, "modernize-use-nullptr"),
    ("tests/new_test.py", UNUSED_IMPORT, "F401"),
    ("tests/python-script", "#!/usr/bin/env python3\n" + UNUSED_IMPORT, "F401"),
    ("scripts/untyped.py", UNTYPED, "no-untyped-def"),
    ("scripts/untyped-script", "#!/usr/bin/python3\n" + UNTYPED, "no-untyped-def"),
    ("tests/new.sh", UNQUOTED, "SC2086"),
    ("scripts/shell-script", UNQUOTED, "SC2086"),
    ("services/new.js", "document.body.innerHTML = location.hash;\n", "no-restricted-syntax"),
    ("services/untyped.js", "export const twice = (number) => 2 * number;\n", "implicitly has an 'any' type"),
    ("services/new.ts", "let a;\n", "no-unused-vars"),
]


class LintTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / "scripts").mkdir()
        for name in (".clang-tidy", ".python-version", "ruff.toml", "mypy.ini", "scripts/lint-requirements.txt",
                     *SCRIPTS):
            shutil.copy(SOURCE_DIR / name, self.root / name)
        shutil.copytree(SOURCE_DIR / "scripts/lint-javascript", self.root / "scripts/lint-javascript")
        self.exempt()
        # The linters come from the machine's cache, but no results do.
        cache = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (cache / "sandstore-build").mkdir()
        (cache / "sandstore-build/tools").symlink_to(build_cache.root() / "tools")
        self.environment = {**os.environ, "XDG_CACHE_HOME": str(cache)}

    def write(self, name, content):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(content)

    def exempt(self, *names):
        own = [*SCRIPTS, "scripts/lint-javascript/eslint.config.mjs"]
        self.write("scripts/lint-exempt.txt", "\n".join(["# A comment.", *own, *names]) + "\n")

    def lint(self, status, *paths):
        done = subprocess.run([self.root / "scripts/lint", *paths], env=self.environment,
                              cwd=self.root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def test_header_is_checked_with_its_source_file_unless_exempt(self):
        self.write("runtime/new.h", "#pragma once\ninline " + NULL_AS_ZERO)
        self.write("runtime/new.cc", '#include "runtime/new.h"\n')
        self.assertRegex(self.lint(1), r"runtime/new\.h:.*modernize-use-nullptr")
        self.exempt("runtime/new.h")
        self.lint(0)

    def test_files_of_one_run_may_share_local_names_and_keep_their_line_numbers(self):
        for name in ("apps/first.cc", "runtime/second.cc"):
            self.write(name, "#include <cstddef>\nstatic const size_t kLocal = 1;\n")
        self.lint(0)
        self.write("runtime/second.cc", "#include <cstddef>\n" + NULL_AS_ZERO)
        self.assertRegex(self.lint(1), r"runtime/second\.cc:3:.*modernize-use-nullptr")

    def test_fault_in_new_file_fails(self):
        for name, content, finding in FAULTS:
            with self.subTest(name):
                self.write(name, content)
                output = self.lint(1)
                (self.root / name).unlink()
                self.assertIn(name, output)
                self.assertIn(finding, output)

    def test_a_guarded_field_needs_its_mutex(self):
        self.write("runtime/thread_mutex.h", (SOURCE_DIR / "runtime/thread_mutex.h").read_text())
        self.exempt("runtime/thread_mutex.h")
        self.write("runtime/counter.cc", COUNTER)
        findings = re.findall(r"counter\.cc:(\d+):.*requires holding mutex", self.lint(1))
        self.assertEqual(findings, ["9", "11", "12"])

    def test_fault_in_exempt_file_passes_even_when_new_code_uses_the_file(self):
        for name, content, _ in FAULTS:
            self.write(name, content)
        self.exempt(*(name for name, _, _ in FAULTS))
        self.write("apps/user.cc", '#include "runtime/new.h"\n')
        self.write("scripts/user.py", "import untyped\n\nprint(untyped.__name__)\n")
        self.assertIn("clang-tidy 1, ruff 1, mypy 1, shellcheck 0", self.lint(0))

    def test_clean_files_pass_and_tests_need_no_types(self):
        self.write("runtime/clean.h", "#pragma once\nconstexpr int kOne = 1;\ninline int one() {\n    return 1;\n}\n")
        self.write("tests/untyped_test.py", UNTYPED)
        self.write("scripts/clean", '#!/bin/sh\ncat "$1"\n')
        self.assertIn("clang-tidy 1, ruff 1, mypy 0, shellcheck 1", self.lint(0))

    def test_exempt_path_that_does_not_exist_fails(self):
        self.exempt("runtime/moved.cc")
        self.assertIn("runtime/moved.cc does not exist", self.lint(1))

    def test_checkout_includes_untracked_files_but_not_ignored_ones(self):
        subprocess.run(["git", "init", "--quiet", self.root], check=True)
        self.write(".gitignore", "/ignored.sh\n")
        self.write("ignored.sh", UNQUOTED)
        self.lint(0)
        self.write("untracked.sh", UNQUOTED)
        self.assertIn("untracked.sh", self.lint(1))

    def test_since_checks_changed_files_and_the_includers_of_changed_code(self):
        self.write("runtime/low.h", "#pragma once\nconstexpr int kLow = 1;\n")
        self.write("runtime/high.h", '#pragma once\n#include "runtime/low.h"\n')
        self.write("apps/user.cc", '#include "runtime/high.h"\n' + NULL_AS_ZERO)
        git = ["git", "-C", self.root, "-c", "user.name=test", "-c", "user.email=test@localhost"]
        for command in (["init", "--quiet"], ["add", "."], ["commit", "--quiet", "--message=base"]):
            subprocess.run([*git, *command], check=True)
        self.assertIn("clang-tidy 0", self.lint(0, "--since=HEAD"))
        self.assertIn("apps/user.cc", self.lint(1, "--since=unknown"))
        self.write("runtime/low.h", "#pragma once\n// A comment.\nconstexpr int kLow = 1;\n")
        self.assertIn("clang-tidy 1", self.lint(0, "--since=HEAD"))
        self.write("runtime/low.h", "#pragma once\nconstexpr int kLow = 2;\n")
        self.assertIn("apps/user.cc", self.lint(1, "--since=HEAD"))

    def test_another_clone_checks_a_file_again_only_after_a_change_to_what_it_uses(self):
        # A file that is used indirectly, its content, and content that causes a finding in its user.
        used = [("runtime/low.h", "using Value = int;\n", "using Value = int*;\n"),
                ("scripts/low.py", "VALUE = 1\n", "VALUE = ''\n"),
                ("scripts/low.sh", "value=1\n", "other=1\n"),
                ("services/low.js", "export const value = 1;\n", "export const value = '';\n")]
        between = {"runtime/high.h": '#include "low.h"\n', "scripts/high.py": "from low import VALUE as VALUE\n",
                   "scripts/high.sh": ". scripts/low.sh\n"}
        users = {"apps/user.cc": '#include "runtime/high.h"\nValue zero() {\n    return 0;\n}\n',
                 "bench/user.py": "import high\n\nprint(high.VALUE + 1)\n",
                 "scripts/user.sh": '#!/bin/sh\n. scripts/high.sh\necho "$value"\n',
                 "services/user.js": 'import { value } from "./low.js";\nexport const twice = 2 * value;\n'}
        for name, content, *_ in (*used, *between.items(), *users.items(), ("apps/other.cc", "int other;\n")):
            self.write(name, content)
        self.exempt(*between, *(name for name, _, _ in used))
        self.assertIn("clang-tidy 2, ruff 1, mypy 1, shellcheck 1, eslint 1, tsc 1", self.lint(0))
        self.root = shutil.copytree(self.root, Path(self.enterContext(tempfile.TemporaryDirectory()), "clone"))
        self.assertIn("clang-tidy 0, ruff 1, mypy 0, shellcheck 0, eslint 0, tsc 0", self.lint(0))
        for name, _, content in used:
            self.write(name, content)
        output = self.lint(1)
        self.assertIn("clang-tidy 1,", output)
        for name in users:
            self.assertIn(name, output)

    def test_findings_are_not_cached_and_new_rules_apply_to_clean_files(self):
        self.write("apps/new.cc", NULL_AS_ZERO)
        self.write(".clang-tidy", "Checks: '-*,misc-misplaced-const'\n")
        self.lint(0)
        shutil.copy(SOURCE_DIR / ".clang-tidy", self.root)
        for _ in range(2):
            self.assertIn("modernize-use-nullptr", self.lint(1))

    def test_generated_and_system_headers_count_as_inputs(self):
        self.environment["CPLUS_INCLUDE_PATH"] = self.enterContext(tempfile.TemporaryDirectory())
        self.write("apps/user.cc", "#include <value.h>\nValue zero() {\n    return 0;\n}\n")
        for folder in (self.environment["CPLUS_INCLUDE_PATH"], "build/lint/cmake/generated"):
            self.write(f"{folder}/value.h", "using Value = int;\n")
            self.lint(0)
            self.write(f"{folder}/value.h", "using Value = int*;\n")
            self.assertIn("modernize-use-nullptr", self.lint(1))

    def test_file_that_is_edited_during_the_run_is_not_recorded_as_clean(self):
        self.write("build/shellcheck", f"""#!/bin/sh
            [ "$1" = --version ] || [ -z "$EDIT" ] || echo '#!/bin/sh' >new.sh
            exec {shutil.which("shellcheck")} "$@"
        """)
        (self.root / "build/shellcheck").chmod(0o755)
        for edit, status in (("yes", 0), ("", 1)):
            self.environment.update(PATH=f"{self.root}/build:{os.environ['PATH']}", EDIT=edit)
            self.write("new.sh", UNQUOTED)
            self.lint(status)

    def test_paths_limit_the_check(self):
        self.write("scripts/faulty.sh", UNQUOTED)
        self.write("tests/clean.sh", "#!/bin/sh\ntrue\n")
        self.assertIn("shellcheck 1", self.lint(0, "tests"))
        self.assertIn("is not in the project", self.lint(1, "misspelled"))


class GateSelectionTest(unittest.TestCase):
    """Which C++ files --recent selects. As in CI, origin/main is at the last commit unless a test says otherwise."""

    SOURCES = tuple(f"apps/file{number:02}.cc" for number in range(16))

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        (self.root / "scripts").mkdir()
        script = shutil.copy(SOURCE_DIR / "scripts/lint", self.root / "scripts")
        self.select = runpy.run_path(script)["recent_and_rotating"]
        self.git("init", "--quiet", "--initial-branch=main")
        self.parent = ""
        self.commit(0, dict.fromkeys(self.SOURCES, '#include "wide.h"') | {"scripts/lint-exempt.txt": ""}, count=150)

    def git(self, *arguments, text=None):
        subprocess.run(["git", "-C", self.root, *arguments], input=text, text=True, check=True)

    def commit(self, hour, files=None, count=1, publish=True):
        """Adds `count` commits, of which the first writes the files."""
        header = f"commit refs/heads/main\ncommitter test <test@localhost> {10**9 + 3600 * hour} +0000\ndata 0\n"
        changes = "".join(f"M 644 inline {name}\ndata {len(text)}\n{text}\n" for name, text in (files or {}).items())
        self.git("fast-import", "--quiet", text=header + self.parent + changes + header * (count - 1))
        self.parent = "from refs/heads/main^0\n"
        self.git("reset", "--quiet", "--hard")
        if publish:
            self.git("update-ref", "refs/remotes/origin/main", "HEAD")

    def always_selected(self, hour, publish=True):
        """The files that are selected whichever share is due."""
        first = set(self.select(self.SOURCES))
        self.commit(hour, publish=publish)
        return first.intersection(self.select(self.SOURCES))

    def test_first_of_many_commits_is_checked(self):
        self.commit(100, {"apps/file03.cc": "changed"}, count=300)
        self.assertEqual(self.always_selected(123), {"apps/file03.cc"})
        self.assertEqual(self.always_selected(125), set())

    def test_dates_do_not_exempt_a_commit(self):
        self.commit(0, {"apps/file03.cc": "changed"}, count=90)
        self.commit(500)
        self.assertEqual(self.always_selected(500), {"apps/file03.cc"})

    def test_everything_beyond_main_is_checked(self):
        self.commit(0, {"apps/file03.cc": "changed"}, count=300, publish=False)
        self.commit(500, publish=False)
        self.assertEqual(self.always_selected(500, publish=False), {"apps/file03.cc"})

    def test_shares_cover_the_includers_of_a_header_in_turn(self):
        selected = []
        for _ in range(8):
            self.commit(100, {"wide.h": "int changed();"})
            selected += self.select(self.SOURCES)
        self.assertCountEqual(selected, self.SOURCES)

    def test_new_rules_or_a_short_history_select_everything(self):
        self.assertCountEqual(self.always_selected(1), self.SOURCES)
        self.commit(100, {".clang-tidy": "changed"})
        self.assertCountEqual(self.always_selected(100), self.SOURCES)


class PythonChoice(unittest.TestCase):
    def test_another_version_on_path_is_never_used(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in "scripts", "bin":
            (root / folder).mkdir()
        shutil.copy(SOURCE_DIR / "scripts/python", root / "scripts")
        for name in "bash", "dirname":
            (root / "bin" / name).symlink_to(shutil.which(name))
        (root / "bin/python3").symlink_to(os.path.realpath(sys.executable))

        def run_as(version):
            (root / ".python-version").write_text(f"{version}\n")
            (root / f"bin/python{version}").symlink_to(shutil.which("false"))  # Like a shim without its Python.
            return subprocess.run([root / "scripts/python", "-c", "print('ran')"], env={"PATH": f"{root}/bin"},
                                  capture_output=True, text=True, check=False)

        self.assertEqual(run_as(f"3.{sys.version_info.minor}").stdout, "ran\n")
        refused = run_as("3.99")
        self.assertEqual((refused.returncode, refused.stdout), (127, ""))
        self.assertIn("put python3.99, or micromamba", refused.stderr)


if __name__ == "__main__":
    unittest.main()
