"""Small file systems that can fill up, hang and fail. They are in memory, so parallel scenarios share no device."""
import contextlib
import fcntl
import os
import shutil
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path

from held_faults.namespaces import execute

DISK_MIB = 512
EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH = 0x8004587D, 2


class Disk:
    """A tmpfs, or with `block_device` an ext4 on a loop device, which hung() and fail() need."""

    def __init__(self, path: Path, block_device: bool) -> None:
        self.path = path
        path.mkdir()
        if block_device:
            execute("mkfs.ext4", "-q", "-m0", "-b4096", f"{path}.image", f"{DISK_MIB}M")
            execute("mount", "-o", "loop", f"{path}.image", path)
        else:
            execute("mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "disk", path)

    def mount_point(self) -> Path:
        """On any other directory, a fault would hit the file system around it."""
        if not self.path.is_mount():
            raise RuntimeError(f"{self.path} is not a mount point")
        return self.path

    @contextlib.contextmanager
    def full(self) -> Iterator[None]:
        """Another program takes every free byte, including the node's reserve."""
        filler = self.mount_point() / "filler"
        with filler.open("wb") as file:
            while free := shutil.disk_usage(self.path).free:
                with contextlib.suppress(OSError):  # The node took some of the space first.
                    os.posix_fallocate(file.fileno(), filler.stat().st_size, max(free // 2, 4096))
        yield
        filler.unlink()

    @contextlib.contextmanager
    def hung(self) -> Iterator[None]:
        """Every write blocks. Blocked processes cannot be killed, so a shell that outlives this process thaws."""
        script = 'trap "" PIPE TERM; fsfreeze --freeze "$0" || exit; echo; read -r _; fsfreeze --unfreeze "$0"'
        with subprocess.Popen(["sh", "-c", script, self.mount_point()], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              start_new_session=True) as shell:
            if not (shell.stdout and shell.stdout.readline()):
                raise RuntimeError(f"cannot freeze {self.path}")
            yield

    def fail(self) -> None:
        """From now on, every read and write fails with EIO."""
        descriptor = os.open(self.mount_point(), os.O_RDONLY)
        try:
            fcntl.ioctl(descriptor, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
        finally:
            os.close(descriptor)
