"""A build folder keeps working after a package upgrade has replaced system headers."""
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROJECT = f"""
cmake_minimum_required(VERSION 3.25)
project(example CXX)
set(CMAKE_CXX_STANDARD 23)
find_package(Threads)
add_compile_options("SHELL:-Xclang -fno-pch-timestamp")
include_directories(SYSTEM system)
include({ROOT}/scripts/cmake/precompiled-headers.cmake)
sandstore_header_target(header HEADERS <library.h>)
add_executable(program main.cc)
target_precompile_headers(program REUSE_FROM header)
"""


class PrecompiledHeaders(unittest.TestCase):
    def setUp(self):
        self.compiler = shutil.which("clang++-16") or shutil.which("clang++")
        if not self.compiler:
            self.skipTest("needs clang")
        self.folder = Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.folder)
        (self.folder / "system").mkdir()
        (self.folder / "CMakeLists.txt").write_text(PROJECT)
        (self.folder / "main.cc").write_text("int main() { return version(); }\n")

    def install(self, version):
        header = self.folder / "system" / "library.h"
        header.write_text(f"inline int version() {{ return {version}; }}\n")
        os.utime(header, (1_000_000_000, 1_000_000_000))  # As dpkg does, it sets the package's time.

    def build(self):
        """Returns the output of the build, and the version that the program has."""
        for command in (["cmake", "-B", "build", "-G", "Ninja", f"-DCMAKE_CXX_COMPILER={self.compiler}"],
                        ["cmake", "--build", "build"]):
            done = subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout, subprocess.run([self.folder / "build" / "program"], check=False).returncode

    def test_only_a_changed_system_header_is_precompiled_again(self):
        self.install(9)
        self.assertEqual(self.build()[1], 9)
        self.assertIn("no work to do", self.build()[0])
        self.install(10)
        self.assertEqual(self.build()[1], 10)


if __name__ == "__main__":
    unittest.main()
