"""`sandstore server` starts before its drives are mounted. The drives are tmpfs in a mount namespace of this suite."""
import ctypes
import os
import pathlib
import tempfile
import unittest

from s3_kit import S3, S3Test
from server_host_kit import ServerHost

# isort: split
import harness
from harness import data_parent, wait_until

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNS, MS_BIND, MS_REC, MS_PRIVATE, MNT_DETACH = 0x20000, 0x1000, 0x4000, 0x40000, 2
HIDDEN = "hid the data that it has now"


def setUpModule() -> None:
    if LIBC.unshare(CLONE_NEWNS) != 0 or LIBC.mount(None, b"/", None, ctypes.c_ulong(MS_REC | MS_PRIVATE), None) != 0:
        raise unittest.SkipTest(f"cannot create a mount namespace: {os.strerror(ctypes.get_errno())}")


def unmount(*directories: pathlib.Path) -> None:
    for directory in directories:
        LIBC.umount2(bytes(directory), MNT_DETACH)


class MissingMounts(S3Test):
    def host(self, drives: int) -> ServerHost:
        home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))
        host = ServerHost(home / "host", drives)
        for drive in host.drives:
            drive.mkdir()
            drive.with_suffix(".disk").mkdir()
            self.mount(b"tmpfs", drive.with_suffix(".disk"), 0, "size=1g")
        self.addCleanup(host.stop)
        return host

    def mount(self, source: bytes, target: pathlib.Path, flags: int, options: str = "") -> None:
        failed = LIBC.mount(source, bytes(target), b"tmpfs", ctypes.c_ulong(flags), options.encode())
        self.assertFalse(failed, os.strerror(ctypes.get_errno()))
        self.addCleanup(unmount, target)

    def mount_drives(self, *drives: pathlib.Path) -> None:
        for drive in drives:
            self.mount(bytes(drive.with_suffix(".disk")), drive, MS_BIND)

    def serve(self, host: ServerHost, content: bytes) -> None:
        host.start(*host.drives)
        host.await_health()
        S3(host.port).put("data/key", content)
        host.stop()

    def test_data_below_a_mount_is_served_only_when_the_operator_says_so(self) -> None:
        for drives in 1, 3:
            with self.subTest(drives=drives):
                host = self.host(drives)
                self.serve(host, b"below")
                self.mount_drives(*host.drives)
                self.serve(host, b"mounted")
                unmount(*host.drives)
                host.start(*host.drives)
                host.await_log(HIDDEN)
                self.mount_drives(*host.drives)
                host.await_health()
                self.assertEqual(S3(host.port).get("data/key").body, b"mounted")
                host.stop()

                unmount(*host.drives)
                host.mark(*range(drives))
                for _ in "with the marks", "without them":
                    host.start(*host.drives)
                    host.await_health()
                    self.assertEqual(S3(host.port).get("data/key").body, b"below")
                    host.stop()

    def test_a_mark_below_the_mount_does_not_make_the_system_s_disk_a_drive(self) -> None:
        host = self.host(3)
        host.mark(0)  # Too early.
        self.mount_drives(*host.drives)
        self.serve(host, b"content")
        unmount(host.drives[0])
        host.start(*host.drives)
        wait_until("the drive is missing", lambda: "it is empty" in host.page("/health")[1])
        self.assertEqual(os.listdir(host.drives[0]), ["new-disk"])
        host.mark(0)
        host.await_health("any 1 drive")

    def test_no_server_is_created_on_a_file_system_below_minio_s_threshold(self) -> None:
        for drives in 1, 3:
            with self.subTest(drives=drives):
                host = self.host(drives)
                for drive in host.drives:  # As in a container, each directory is a mount even without its drive.
                    self.mount(b"tmpfs", drive, 0, "size=256m")
                host.start(*host.drives, MINIO_ROOTDRIVE_THRESHOLD_SIZE="512MiB")
                host.await_log("its file system has only 256 MiB")
                self.assertEqual([os.listdir(drive) for drive in host.drives], [[]] * drives)
                self.mount_drives(*host.drives)
                host.await_health()
                host.stop()
        host.start(*host.drives, MINIO_ROOTDISK_THRESHOLD_SIZE="large")
        self.assertEqual(host.exit_status(), 2)

    def test_no_server_is_created_in_a_container_whose_volumes_are_bare_mount_points(self) -> None:
        for missing in 3, 1:
            with self.subTest(missing=missing):
                host = self.host(3)
                machine = host.home / "machine"  # The root file system of the container's host.
                machine.mkdir()
                self.mount(b"tmpfs", machine, 0, "size=64m")
                hosts = machine / "var/lib/docker/hosts"
                hosts.parent.mkdir(parents=True)
                hosts.write_text("127.0.0.1 localhost\n")
                self.mount(bytes(hosts), pathlib.Path("/etc/hosts"), MS_BIND)
                for drive in host.drives[:missing]:
                    (machine / "mnt" / drive.name).mkdir(parents=True)
                    self.mount(bytes(machine / "mnt" / drive.name), drive, MS_BIND)
                self.mount_drives(*host.drives[missing:])
                host.start(*host.drives, CI="", MINIO_CI_CD="")
                host.await_log("/mnt/d1 looks like a mount point, and is on the system's disk")
                self.assertEqual([os.listdir(drive) for drive in host.drives], [[]] * 3)
                self.mount_drives(*host.drives[:missing])
                host.await_health()
                host.stop()


if __name__ == "__main__":
    harness.main(private_network=True)
