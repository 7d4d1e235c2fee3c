"""What the real kernel keeps of a mount: names, and the pages that a change has not touched. Also the rules that Linux
leaves to a file system. Late replies and slow mounts are tested in the simulator (tests/sim/mounts)."""
import os
import random
import re
import signal
import stat
import struct
import subprocess
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

# isort: split
from harness import free_port, http_get, main, wait_until
from mount_daily_test import OneNode
from mount_leases_test import pause
from mount_test import MIB

ADA, TEAM = 1000, 2000
# An access ACL that is like the mode 755, and gives one more user the same.
ACL = struct.pack("<I" + "HHi" * 5, 2, 1, 7, -1, 2, 5, 7, 4, 5, -1, 0x10, 5, -1, 0x20, 5, -1)


class Names(OneNode):
    def setUp(self) -> None:
        super().setUp()
        self.port = free_port()
        self.process = self.start_mount(f"--http-listen=127.0.0.1:{self.port}", "--timeout=120s")
        self.there = Path(self.mount(self.nodes, "there", "--timeout=120s"))

    def questions(self) -> int:
        metrics = http_get(f"http://127.0.0.1:{self.port}/metrics", timeout=60)[1]
        return sum(map(int, re.findall(rb'_count\{api="mount",op="question"\S* (\d+)\n', metrics)))

    def test_listed_names_need_no_lookup(self) -> None:
        (self.there / "many").mkdir()
        for number in range(50):
            os.mknod(self.there / "many" / str(number))

        def is_cached() -> bool:
            """Names last for 100 ms, so a pause can spoil an attempt."""
            before = self.questions()
            for path in list((self.point / "many").iterdir()) * 2:
                path.stat()
            return self.questions() - before < 25

        wait_until("a listing saves the lookups", is_cached)

    def test_a_cached_name_shows_each_change(self) -> None:
        def look(path: Path) -> tuple[int, int, int] | None:
            try:
                found = path.stat()
            except FileNotFoundError:
                return None
            return found.st_ino, found.st_size, found.st_mode

        changes: list[Callable[[Path], object]] = [
            lambda top: (top / "new").rename(top / "file"), lambda top: (top / "file").unlink(),
            lambda top: (top / "file").write_bytes(b"longer"), lambda top: (top / "file").chmod(0o600),
            lambda top: top.rename(f"{top}-moved")]
        for number, change in enumerate([*changes, changes[0]]):
            (top := self.there / str(number)).mkdir()
            for name in "file", "new":
                (top / name).touch()
            here = self.point / str(number) / "file"
            for _ in range(5):
                look(here)
            if number == len(changes):
                self.addCleanup(self.process.send_signal, signal.SIGCONT)
                pause(self.process)
            change(top)
            with ThreadPoolExecutor(1) as pool:
                seen = pool.submit(look, here)
                self.process.send_signal(signal.SIGCONT)
                self.assertEqual(seen.result(), look(top / "file"), number)


class Pages(OneNode):
    def fetched_bytes(self) -> int:
        metrics = self.nodes.nodes[0].get("/metrics")[1]
        return sum(map(int, re.findall(rb"\nsandstore_chunk_get_bytes_total\S* (\d+)\n", metrics)))

    def test_only_what_has_changed_is_fetched_again(self) -> None:
        self.start_mount("--timeout=120s")
        there, here = Path(self.mount(self.nodes, "there", "--timeout=120s"), "big"), self.point / "big"
        content = bytearray(random.Random(1).randbytes(2 * MIB + 100))
        there.write_bytes(content)

        def append() -> None:
            with open(there, "ab") as file:
                file.write(b"more" * 1500)
            content.extend(b"more" * 1500)

        def keeps_pages(change: Callable[[], object]) -> bool:
            """The kernel may drop pages at any time, and the mount does when an invalidation takes long."""
            self.assertEqual(here.read_bytes(), content)
            change()
            before = self.fetched_bytes()
            self.assertEqual(here.read_bytes(), content)
            return self.fetched_bytes() - before < MIB + MIB // 2

        changes: dict[str, Callable[[], object]] = {
            "an append": append, "new times": lambda: os.utime(there), "a new mode": lambda: there.chmod(0o640),
            "an attribute": lambda: os.setxattr(there, "user.tag", b"1"),
            "a link": lambda: os.link(there, f"{there}-{os.urandom(8).hex()}")}
        for name, change in changes.items():
            wait_until(f"{name} keeps the pages", lambda change=change: keeps_pages(change))
        with open(there, "r+b", 0) as file:
            for offset in 0, MIB + 5, len(content) - 1:
                content[offset] ^= 1
                os.pwrite(file.fileno(), content[offset:offset + 1], offset)
                os.fsync(file.fileno())
                append()
                self.assertEqual(here.read_bytes(), content)


class Rules(OneNode):
    def setUp(self) -> None:
        super().setUp()
        os.chmod(self.nodes.folder, 0o755)
        self.start_mount("-o", "allow_other", "--timeout=120s")

    def test_only_a_member_of_the_group_keeps_setgid(self) -> None:
        def run_as_ada(groups: list[int], change: Callable[[Path], object], path: Path) -> None:
            subprocess.run(["true"], check=True, preexec_fn=lambda: (
                os.setgroups(groups), os.setgid(ADA), os.setuid(ADA), change(path)) and None)

        def set_acl(path: Path) -> None:
            os.setxattr(path, "system.posix_acl_access", ACL)

        changes: dict[str, Callable[[Path], object]] = {
            "directory": set_acl, "acl": set_acl, "truncate": lambda path: os.truncate(path, 1),
            "fallocate": lambda path: os.posix_fallocate(os.open(path, os.O_WRONLY), 0, 100),
            "write": lambda path: os.write(os.open(path, os.O_WRONLY), b"x"),
            "open": lambda path: os.open(path, os.O_WRONLY | os.O_TRUNC)}
        for name, change in changes.items():
            for groups in [], [TEAM]:
                path = self.point / f"{name}-{len(groups)}"
                path.mkdir() if name == "directory" else path.write_bytes(b"text")
                os.chown(path, ADA, TEAM)
                path.chmod(0o2766)
                run_as_ada(groups, change, path)
                self.assertEqual(bool(path.stat().st_mode & stat.S_ISGID), bool(groups), path.name)

    def test_setgid_is_cleared_from_the_latest_mode(self) -> None:
        # The mount defers the chmod of a new file until it stores the file.
        for created, changed, expected in (0o2755, 0o1777, 0o1777), (0o644, 0o2766, 0o766), (0o2644, 0o2666, 0o666):
            for number, change in enumerate((os.ftruncate, lambda file, size: os.posix_fallocate(file, 0, size))):
                self.addCleanup(os.close, file := os.open(self.point / f"{created}-{number}", os.O_RDWR | os.O_CREAT,
                                                          created))
                os.fchmod(file, changed)
                subprocess.run(["true"], check=True, preexec_fn=lambda file=file, change=change: (
                    os.setgroups([]), os.setgid(ADA), os.setuid(ADA), change(file, 100)) and None)
                self.assertEqual(oct(stat.S_IMODE(os.fstat(file).st_mode)), oct(expected))

    def test_a_removed_directory_stays_usable(self) -> None:
        for remove in os.rmdir, lambda _: self.nodes.sandstore("fs", "rm", "-r", "/gone"):
            (self.point / "gone").mkdir()
            self.addCleanup(os.close, directory := os.open(self.point / "gone", os.O_RDONLY))
            remove(self.point / "gone")
            os.fchmod(directory, 0o700)
            os.fchown(directory, ADA, TEAM)
            os.utime(directory)
            found = os.fstat(directory)
            self.assertEqual((stat.S_IMODE(found.st_mode), found.st_uid, found.st_gid), (0o700, ADA, TEAM))
            self.assertEqual((os.listdir(directory), os.listxattr(directory)), ([], []))

    def test_a_removed_tree_gives_up_its_links(self) -> None:
        (self.point / "tree" / "below").mkdir(parents=True)
        for name in "tree/link", "tree/below/link":
            os.link(self.point / "file", self.point / name)
        self.assertEqual((self.point / "file").stat().st_nlink, 3)
        with open(self.point / "file", "rb") as file:
            self.assertEqual(self.nodes.sandstore("fs", "rm", "-r", "/tree").returncode, 0)
            wait_until("the open file has one link", lambda: os.fstat(file.fileno()).st_nlink == 1)
        self.assertEqual((self.point / "file").stat().st_nlink, 1)


if __name__ == "__main__":
    main()
