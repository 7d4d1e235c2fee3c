"""`make test ONLY=...`, `make asan CHANGED=...` and the compiler cache, on a small project with our build scripts."""
import os
import shutil
import subprocess
import tempfile
import unittest
from fnmatch import fnmatchcase
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FILES = {
    ".gitignore": "build\n",
    "CMakeLists.txt": """
cmake_minimum_required(VERSION 3.25)
include(scripts/cmake/choose-compiler.cmake)
project(example CXX)
set(CMAKE_CXX_STANDARD 23)
set(SANDSTORE_UNITY ON)
find_package(Threads)
foreach(part compiler compiler-cache precompiled-headers libraries sanitized-folders)
    include(scripts/cmake/${part}.cmake)
endforeach()
add_compile_options(${SANDSTORE_WARNINGS})
include_directories(${PROJECT_SOURCE_DIR})
sandstore_library(one)
sandstore_library(two)
sandstore_header_target(header HEADERS <two/value.h>)
target_precompile_headers(sandstore_two REUSE_FROM header)
enable_testing()
add_subdirectory(tests)
""",
    "tests/CMakeLists.txt": """
add_custom_target(sandstore)
add_custom_target(smoke)
include(suites.cmake)
foreach(name one two)
    add_executable(${name} main.cc)
    target_link_libraries(${name} sandstore_${name})
    sandstore_suite(${name}_test unit COMMAND $<TARGET_FILE:${name}>)
endforeach()
sandstore_script_test(script unit script.py)
""",
    "tests/suites.txt": "",
    "tests/folders.txt": "one one_test\ntwo two_test\n",
    "tests/main.cc": "int run();\nint main() { return run(); }\n",
    "tests/script.py": "import unittest\nclass Cases(unittest.TestCase):\n    def test_good(self): pass\n"
                       "    def test_bad(self): self.fail()\nunittest.main()\n",
    "one/run.cc": "int run() { return 0; }\n",
    "two/value.h": "#pragma once\ninline int value() { return 0; }\n",
    "two/run.cc": '#include "two/value.h"\nint run() { return value(); }\n',
}


class ShortLoop(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.environment = {"PATH": os.defpath, "HOME": str(self.folder), "PYTHONDONTWRITEBYTECODE": "1"}
        self.make_clone("first")

    def make_clone(self, name):
        self.clone = self.folder / name
        for folder in ("scripts", "tests/kit"):
            shutil.copytree(ROOT / folder, self.clone / folder)
        for file in ("Makefile", "CMakePresets.json", "tests/suites.cmake", "tests/expected-skips.txt"):
            shutil.copy(ROOT / file, self.clone / file)
        for file, text in FILES.items():
            (self.clone / file).parent.mkdir(exist_ok=True)
            (self.clone / file).write_text(text)

    def shell(self, command, passes=True):
        done = subprocess.run(["sh", "-c", command], cwd=self.clone, env=self.environment, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, check=False)
        self.assertEqual(done.returncode == 0, passes, done.stdout)
        return done.stdout

    def make(self, words, passes=True):
        return self.shell(f"make SETUP=true {words}", passes)

    def test_builds_and_runs_only_what_is_named(self):
        self.assertEqual(self.make("test ONLY=one,Cases.test_good REPEAT=2").count("OK: 2 cases passed"), 2)
        self.assertFalse((self.clone / "build/release/libsandstore_two.a").exists())
        self.assertNotIn("Round 2", self.make("test ONLY=script:bad REPEAT=2", passes=False))
        self.assertIn('no suite or case matches "typo"', self.make("test ONLY=one,typo", passes=False))
        self.assertIn("no case matches", self.make("test ONLY=script:typo", passes=False))

    def test_sanitizing_the_changed_folder_finds_a_use_after_free(self):
        self.shell("git init -q && git add one two tests")
        self.shell("git -c user.name=a -c user.email=a@example.com commit -qm a")
        self.assertIn("no C++ file has changed", self.make("asan CHANGED=1", passes=False))
        (self.clone / "one/run.cc").write_text("int run() { int* p = new int(0); delete p; return *p * 0; }\n")
        self.assertRegex(self.make("asan CHANGED=1", passes=False), r"(?s)instrumenting one\n.*heap-use-after-free")

    @unittest.skipUnless(shutil.which("ccache"), "needs ccache")
    def test_another_clone_compiles_only_what_differs(self):
        self.make("test ONLY=two")
        shutil.rmtree(self.clone)
        self.make_clone("other/second clone")
        self.shell("ccache --zero-stats")
        self.make("test ONLY=two WERROR=ON")
        self.assertRegex(self.shell("ccache --print-stats"), r"(?s)\ncache_miss\t0\n.*\ndirect_cache_hit\t[1-9]")
        # A cached object keeps its warnings, and the cached header belongs to this clone.
        (self.clone / "two/run.cc").write_text(FILES["two/run.cc"] + "void other() { int unused; }\n")
        self.make("test ONLY=two WERROR=OFF")
        self.assertIn("treated as errors", self.make("test ONLY=two WERROR=ON", passes=False))
        (self.clone / "two/value.h").write_text(FILES["two/value.h"].replace("0", "1"))
        self.assertIn("1 failed", self.make("test ONLY=two WERROR=OFF", passes=False))


class Folders(unittest.TestCase):
    def test_the_table_names_only_listed_suites(self):
        def rows(name):
            return [line.split() for line in (ROOT / "tests" / name).read_text().splitlines() if line[0] != "#"]
        listed = [row[0] for row in rows("suites.txt")] + ["="]
        named = {suite.partition(":")[0] for row in rows("folders.txt") for suite in row[1:]}
        self.assertEqual([name for name in named if not any(fnmatchcase(suite, name) for suite in listed)], [])


if __name__ == "__main__":
    unittest.main()
