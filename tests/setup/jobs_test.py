"""scripts/jobs on simulated machines, and the announcement of scripts/compile."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[2] / "scripts"
MIB = 1 << 20


class Jobs(unittest.TestCase):
    def machine(self, cpus, available_mib, files=None):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-")))
        self.cpus = cpus
        memory = {"proc/meminfo": f"MemTotal: 99999999 kB\nMemFree: 1 kB\nMemAvailable: {available_mib * 1024} kB"}
        for name, text in (memory | (files or {})).items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(f"{text}\n")

    def run_script(self, name, *arguments, **variables):
        # nproc reports the value of OMP_NUM_THREADS.
        return subprocess.run([SCRIPTS / name, *arguments], capture_output=True, text=True, check=False, env={
            "PATH": os.environ["PATH"], "SYSTEM_ROOT": str(self.root), "OMP_NUM_THREADS": str(self.cpus), **variables})

    def jobs(self, *arguments, **variables):
        done = self.run_script("jobs", *arguments, **variables)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        return int(done.stdout)

    def test_enough_memory_gives_one_compiler_per_cpu(self):
        self.machine(10, 32_000)
        self.assertEqual((self.jobs("clang"), self.jobs()), (10, 10))

    def test_ten_cpus_with_4_gb_run_what_fits(self):
        self.machine(10, 3_400)
        self.assertEqual((self.jobs("clang++-16"), self.jobs("g++")), (4, 2))

    def test_one_compiler_runs_however_little_is_free(self):
        self.machine(10, 100)
        self.assertEqual(self.jobs(), 1)

    def test_system_without_proc_follows_the_cpus(self):
        self.machine(6, 100)
        shutil.rmtree(self.root / "proc")
        self.assertEqual(self.jobs(), 6)

    def test_container_limit_counts_and_its_page_cache_is_free(self):
        self.machine(64, 200_000, {
            "proc/self/cgroup": "0::/", "sys/fs/cgroup/memory.max": 4_000 * MIB, "sys/fs/cgroup/memory.high": "max",
            "sys/fs/cgroup/memory.stat": f"anon {1_000 * MIB}\nfile {2_900 * MIB}",
            "sys/fs/cgroup/cpu.max": "max 100000"})
        self.assertEqual(self.jobs("clang"), 4)

    def test_limit_of_an_ancestor_counts(self):
        self.machine(64, 200_000, {"proc/self/cgroup": "0::/users/shell", "sys/fs/cgroup/users/shell/memory.max": "max",
                                   "sys/fs/cgroup/users/memory.high": 2_200 * MIB})
        self.assertEqual(self.jobs("clang"), 3)

    def test_version_1_container_sees_its_group_as_the_root(self):
        files = {"proc/self/cgroup": "4:memory:/docker/1234\n2:cpu,cpuacct:/docker/1234\n0::/",
                 "sys/fs/cgroup/memory/memory.limit_in_bytes": 9223372036854771712,
                 "sys/fs/cgroup/cpu/cpu.cfs_quota_us": -1, "sys/fs/cgroup/cpu/cpu.cfs_period_us": 100_000}
        self.machine(64, 200_000, files)
        self.assertEqual(self.jobs("clang"), 64)
        self.machine(64, 200_000, files | {"sys/fs/cgroup/memory/memory.limit_in_bytes": 4_096 * MIB})
        self.assertEqual(self.jobs("clang"), 5)
        self.machine(64, 200_000, files | {"sys/fs/cgroup/cpu/cpu.cfs_quota_us": 250_000})
        self.assertEqual(self.jobs("clang"), 3)

    def test_cpu_quota_counts(self):
        self.machine(64, 200_000, {"proc/self/cgroup": "0::/", "sys/fs/cgroup/cpu.max": "200000 100000"})
        self.assertEqual(self.jobs(), 2)

    def test_jobs_variable_overrides_and_is_checked(self):
        self.machine(10, 100)
        self.assertEqual(self.jobs(JOBS="12"), 12)
        self.assertEqual(self.jobs(JOBS=""), 1)
        for value in ("0", "max", "-1"):
            done = self.run_script("jobs", JOBS=value)
            self.assertEqual((done.returncode, done.stdout), (2, ""))
            self.assertIn(f"JOBS={value}: expected", done.stderr)

    def test_estimate_follows_the_compilers_that_fit(self):
        self.machine(100, 200_000)
        with_memory = self.jobs("--minutes", "100000")
        self.machine(100, 100)
        self.assertGreater(self.jobs("--minutes", "100000"), 4 * with_memory)

    def test_only_a_long_build_is_announced_and_it_gets_the_jobs_that_fit(self):
        self.machine(10, 3_400, {
            "build/CMakeCache.txt": "SANDSTORE_BUILD:STRING=default",
            "build/CMakeFiles/3.25/CMakeCXXCompiler.cmake": 'set(CMAKE_CXX_COMPILER_ID "Clang")',
            "build/build.ninja": "rule any\n  command = true\n" + "".join(f"build {n}.o: any\n" for n in range(30)) +
                                 "build program: any " + " ".join(f"{n}.o" for n in range(30)),
            "bin/cmake": '#!/bin/sh\necho "$@"'})
        (self.root / "bin/cmake").chmod(0o755)
        build = self.root / "build"

        def compile_program():
            done = self.run_script("compile", build, "program", PATH=f"{self.root}/bin:{os.environ['PATH']}")
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stdout

        command = f"--build {build} --parallel 4 --target program\n"
        self.assertRegex(compile_program(), rf"^build: .* 30 units, 4 at a time, .* \d+ min .*\n{re.escape(command)}$")
        for number in range(25):
            (build / f"{number}.o").touch()
        self.assertEqual(compile_program(), command)


if __name__ == "__main__":
    unittest.main()
