"""pjdfstest and fsx, the Rust crates, on a mount. `make test-long PART=mount-conformance` builds them and runs this."""
import os
import pathlib
import random
from concurrent.futures import ThreadPoolExecutor

from harness import SOURCE_DIR, main
from mount_test import MountTest, checked

TOOLS = f"{SOURCE_DIR}/build/conformance/bin"
OPERATIONS = os.environ.get("SANDSTORE_TEST_OPERATIONS", "10000")
PJDFSTEST = """
[features]
posix_fallocate = {}
rename_ctime = {}
utime_now = {}
utimensat = {}
[settings]
naptime = 0.01
allow_remount = false
expected_failures = []
[dummy_auth]
entries = [["nobody", "nogroup"], ["daemon", "daemon"]]
"""
FSX = """
flen = 1048576
[opsize]
max = 262144
[weights]
close_open = 1
read = 10
write = 10
mapread = 5
mapwrite = 5
invalidate = 1
truncate = 3
fsync = 1
fdatasync = 1
posix_fallocate = 1
punch_hole = 1
sendfile = 1
posix_fadvise = 3
copy_file_range = 3
"""


class Conformance(MountTest):
    def setUp(self):
        self.nodes = self.cluster().start()
        self.nodes.await_ready()
        os.chmod(self.nodes.folder, 0o755)
        self.mounted = self.mount(self.nodes, "mnt", "-o", "dev,suid")
        self.settings = pathlib.Path(self.nodes.folder, "settings.toml")

    def test_pjdfstest(self):
        self.settings.write_text(PJDFSTEST)
        report = checked(f"{TOOLS}/pjdfstest", "-c", self.settings, "-p", self.mounted, cwd=self.mounted)
        self.assertRegex(report.decode().strip().splitlines()[-1], r" 0 failed, 16 skipped, 382 passed")

    def test_fsx(self):
        self.settings.write_text(FSX)
        seed = os.environ.get("SANDSTORE_TEST_SEED", str(random.randrange(1 << 31)))
        file = pathlib.Path(self.mounted, "file")
        file.touch()
        with ThreadPoolExecutor() as pool:
            report = pool.submit(checked, f"{TOOLS}/fsx", "-f", self.settings, "-N", OPERATIONS, "-S", seed,
                                 "-P", self.nodes.folder, file)
            self.hand_over_ten_times(self.nodes, self.mounted, lambda: file.stat().st_mtime_ns, "-o", "dev,suid")
            self.assertIn(b"A-OK", report.result())
        self.nodes.await_equal_state()


if __name__ == "__main__":
    main()
