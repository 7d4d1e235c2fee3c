"""scripts/build_cache.py under concurrent, failed and interrupted runs."""
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "scripts/build_cache.py"
CREATE = 'mkdir "$0" && echo created >>log'
HELD = 'mkdir "$0" && echo started && read -r line <gate && touch "$0/late"'


class BuildCacheTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.cache = self.folder / "cache/sandstore-build"
        os.mkfifo(self.folder / "gate")
        for clone in ("first", "second"):
            (self.folder / clone / "scripts").mkdir(parents=True)
            shutil.copy(SCRIPT, self.folder / clone / "scripts")

    def start(self, key="key", command=CREATE, clone="first"):
        process = self.enterContext(subprocess.Popen(
            [f"{clone}/scripts/build_cache.py", "tool", key, "timeout", "120", "sh", "-c", command], cwd=self.folder,
            env={**os.environ, "XDG_CACHE_HOME": str(self.cache.parent)}, stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True))
        if command == HELD:
            self.assertIn("started\n", process.stderr)
        return process

    def entry(self, process):
        output, errors = process.communicate()
        self.assertEqual(process.returncode, 0, errors)
        return Path(output.strip())

    def release(self):
        (self.folder / "gate").write_text("\n")

    def test_concurrent_clones_create_an_entry_once_per_key(self):
        runs = [self.start(key, clone=clone) for key in ("one", "two") for clone in ("first", "second")]
        self.assertEqual(len(set(map(self.entry, runs))), 2)
        self.assertEqual((self.folder / "log").read_text(), "created\n" * 2)

    def test_failed_entry_is_created_again(self):
        self.assertEqual(self.start(command='mkdir "$0" "$0/partial"; false').wait(), 1)
        self.assertEqual(os.listdir(self.entry(self.start())), [".complete"])

    def test_command_of_a_killed_run_does_not_write_into_the_next_entry(self):
        killed = self.start(command=HELD)
        killed.kill()
        killed.wait()
        lock, = self.cache.glob("tools/*.lock")
        is_locked = subprocess.call(["flock", "--nonblock", lock, "true"]) == 1
        self.release()
        self.assertTrue(is_locked)
        self.assertEqual(os.listdir(self.entry(self.start())), [".complete"])

    def test_pruning_removes_only_unused_entries(self):
        unused, used = self.entry(self.start("unused")), self.entry(self.start("used"))
        for name in ("old", "new"):
            (self.cache / "clean" / name).touch()
        for path in (unused / ".complete", used / ".complete", self.cache / "clean/old"):
            os.utime(path, (0, 0))
        self.entry(self.start("used"))
        in_progress = self.start("in progress", HELD)
        os.utime(self.cache / "pruned", (0, 0))
        self.entry(self.start())
        self.release()
        self.assertTrue((self.entry(in_progress) / "late").exists())
        self.assertEqual((unused.exists(), used.exists(), os.listdir(self.cache / "clean")), (False, True, ["new"]))

    def test_build_directory_replaces_a_cache_that_is_not_writable(self):
        self.cache.parent.touch()
        self.assertEqual(self.entry(self.start()).parent, self.folder / "first/build/cache/tools")


class WithToolchainTest(unittest.TestCase):
    """scripts/with-toolchain, with stand-ins for cargo and micromamba."""

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("bash", "sort", "mkdir", "cp"):
            (self.folder / name).symlink_to(shutil.which(name))
        (self.folder / "python3").symlink_to(sys.executable)

    def install(self, name, script):
        (self.folder / name).write_text(f"#!/usr/bin/env bash\n{script}\n")
        (self.folder / name).chmod(0o755)

    def cargo(self):
        return subprocess.run([SCRIPT.with_name("with-toolchain"), "rust", "cargo"], capture_output=True, text=True,
                              env={"PATH": str(self.folder), "XDG_CACHE_HOME": str(self.folder)}, check=False)

    def test_a_recent_toolchain_on_path_is_used(self):
        for version in ("1.100.0", "1.101.2", "2.0.0"):
            self.install("cargo", f"echo cargo {version}")
            self.assertEqual(self.cargo().stdout, f"cargo {version}\n")

    def test_a_missing_or_old_toolchain_is_named_or_replaced(self):
        self.assertIn("Rust 1.100 or later is needed (found: none)", self.cargo().stderr)
        self.install("cargo", "echo cargo 1.99.0")
        done = self.cargo()
        self.assertEqual(done.returncode, 127)
        self.assertIn("(found: 1.99.0)", done.stderr)
        self.install("new-cargo", "echo cargo 1.100.1")
        self.install("micromamba", 'mkdir -p "${!#}/bin" && cp "${0%/*}/new-cargo" "${!#}/bin/cargo"')
        self.assertEqual(self.cargo().stdout, "cargo 1.100.1\n")


if __name__ == "__main__":
    unittest.main()
