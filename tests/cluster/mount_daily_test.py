"""A mount in daily use: what it fetches, and what happens to its directory when it is restarted."""
import os
import random
import re
import signal
import subprocess
from pathlib import Path

# isort: split
from harness import PATIENCE_S, SANDSTORE, clean_environment, main, run, spawn, wait_until
from mount_test import MIB, MountTest, checked

PAGE = 4096


class DailyUse(MountTest):
    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(size=1).start()
        self.nodes.await_ready()
        self.point = Path(self.nodes.folder, "point")
        self.point.mkdir()
        self.nodes.put("/file", b"text")
        self.addCleanup(run, ["chattr", "-i", self.point])

    def start_mount(self, *options, prefix=()):
        process = spawn([*prefix, SANDSTORE, "mount", "-f", self.nodes.servers(), self.point, *options],
                        env=clean_environment(), stdout=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.addCleanup(run, ["umount", "-l", "-c", self.point])
        wait_until("it is mounted", lambda: run(["cat", self.point / "file"]).returncode == 0)
        return process

    def stop(self, process, number=signal.SIGTERM):
        process.send_signal(number)
        self.assertEqual(process.wait(PATIENCE_S), 0)

    def total(self, pattern):
        return sum(map(int, re.findall(pattern + rb"\S* (\d+)\n", self.nodes.nodes[0].get("/metrics")[1])))

    def test_reads_fetch_about_what_they_return(self):
        data = random.Random(1).randbytes(16 * MIB)
        self.start_mount()
        offsets = range(0, len(data), PAGE)
        for name, pages, mib_max in ("random", random.Random(1).sample(offsets, 400), 4), ("updated", offsets, 48):
            self.nodes.put(f"/{name}", data)
            before = self.total(rb"\nsandstore_chunk_get_bytes_total")
            with self.subTest(name), open(self.point / name, "r+b", 0) as file:
                for offset in pages:
                    self.assertEqual(os.pread(file.fileno(), PAGE, offset), data[offset:offset + PAGE])
                    if name == "updated" and offset % (MIB // 4) == 0:
                        os.pwrite(file.fileno(), b"x", offset)
                self.assertIn((self.total(rb"\nsandstore_chunk_get_bytes_total") - before) // MIB, range(1, mib_max))

    def test_extended_attributes_are_cached_until_they_change(self):
        self.start_mount()
        here, there = self.point / "file", Path(self.mount(self.nodes), "file")
        requests = rb'\nsandstore_request_duration_seconds_count{api="files",op="[a-z_]*(?:extended|xattr)'
        for value, writer in (b"1", here), (b"2", here), (b"3", there):
            os.setxattr(writer, "user.tag", value)
            with open(here, "r+b", 0) as file:
                before = self.total(requests)
                for _ in range(100):
                    file.write(b"x")
                    self.assertEqual((os.getxattr(here, "user.tag"), os.listxattr(here)), (value, ["user.tag"]))
                self.assertIn(self.total(requests) - before, range(1, 100))
        os.removexattr(there, "user.tag")
        wait_until("the removal shows", lambda: not os.listxattr(here))

    def test_the_directory_refuses_writes_until_it_is_unmounted_on_purpose(self):
        stray = self.point / "stray"
        self.stop(self.start_mount())
        self.assertRaises(PermissionError, stray.touch)
        self.assertNotEqual(self.nodes.sandstore("mount", self.point, "--subdir=/missing").returncode, 0)
        self.assertRaises(PermissionError, stray.touch)
        self.start_mount("-o", "auto_unmount").kill()
        wait_until("it is gone", lambda: f" {self.point} " not in Path("/proc/mounts").read_text())
        self.assertRaises(PermissionError, stray.touch)
        for unmount in (lambda process: self.stop(process, signal.SIGINT),
                        lambda _: checked("umount", self.point),
                        lambda process: (self.stop(process), checked(SANDSTORE, "umount", self.point))):
            unmount(self.start_mount())
            stray.touch()
            stray.unlink()
        self.assertEqual(os.listxattr(self.point), [])

    def test_permissions_guard_it_where_it_cannot_be_immutable(self):
        self.point.chmod(0o775)
        self.stop(self.start_mount(prefix=["setpriv", "--bounding-set=-linux_immutable"]))
        self.assertEqual(self.point.stat().st_mode & 0o777, 0o555)
        self.stop(self.start_mount("-o", "guard=false"))
        self.assertEqual(self.point.stat().st_mode & 0o777, 0o775)
        checked("chattr", "+i", self.point)
        self.stop(self.start_mount(), signal.SIGINT)
        self.assertRaises(PermissionError, (self.point / "stray").touch)

    def test_a_mount_unmounts_only_itself(self):
        old = self.start_mount()
        self.assertIn(b"already mounted", self.nodes.sandstore("mount", self.point).stderr)
        self.addCleanup(os.close, os.open(self.point, os.O_PATH))
        checked("umount", "-l", self.point)
        new = self.start_mount()
        self.stop(old)
        self.assertEqual((self.point / "file").read_bytes(), b"text")
        checked("mount", "-t", "tmpfs", "cover", self.point)
        (self.point / "kept").touch()
        self.stop(new)
        self.assertEqual(os.listdir(self.point), ["kept"])


if __name__ == "__main__":
    main()
