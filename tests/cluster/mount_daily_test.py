"""A mount in daily use: what it fetches, and what happens when it is restarted or a new process takes it over."""
import contextlib
import errno
import fcntl
import itertools
import json
import mmap
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest import mock

# isort: split
from harness import PATIENCE_S, SANDSTORE, clean_environment, free_port, http_get, main, run, spawn, wait_until
from mount_leases_test import pause
from mount_sharing_test import handle_of, libc
from mount_test import MIB, MountTest, checked, close_what_is_gone, kill_mount

PAGE = 4096


def memory_file():
    """conda-forge's Python has no os.memfd_create()."""
    descriptor = libc.memfd_create(b"request", 0)
    assert descriptor >= 0
    return descriptor


class OneNode(MountTest):
    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(size=1).start()
        self.nodes.await_ready()
        self.point = Path(self.nodes.folder, "point")
        self.point.mkdir()
        self.nodes.put("/file", b"text")
        self.addCleanup(run, ["chattr", "-R", "-i", self.point])

    def start_mount(self, *options, prefix=(), log=subprocess.DEVNULL):
        process = spawn([*prefix, SANDSTORE, "mount", "-f", self.nodes.servers(), self.point, *options],
                        env=clean_environment(), stdout=log)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.addCleanup(run, ["umount", "-l", "-c", self.point])
        wait_until("it is mounted", lambda: run(["cat", self.point / "file"]).returncode == 0)
        return process

    def stop(self, process, number=signal.SIGTERM):
        process.send_signal(number)
        self.assertEqual(process.wait(PATIENCE_S), 0)


class DailyUse(OneNode):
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
                    self.assertEqual(os.getxattr(file.fileno(), "user.tag"), value)
                    self.assertEqual(os.listxattr(file.fileno()), ["user.tag"])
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
                        lambda process: (checked("umount", self.point), process.wait(PATIENCE_S)),
                        lambda _: checked(SANDSTORE, "umount", self.point),
                        lambda process: (process.kill(), process.wait(), checked(SANDSTORE, "umount", self.point)),
                        lambda process: (self.stop(process), checked(SANDSTORE, "umount", self.point))):
            unmount(self.start_mount())
            stray.touch()
            stray.unlink()
        self.assertEqual(os.listxattr(self.point), [])

    def test_the_guard_outlasts_a_power_cut(self):
        """No code of the mount runs, and the file system is gone."""
        first = self.start_mount()
        pause(first)
        checked("umount", "-l", "-c", self.point)
        self.assertRaises(PermissionError, (self.point / "stray").touch)
        second = self.start_mount()
        first.send_signal(signal.SIGCONT)  # It finds itself unmounted, and must leave the guard to the second.
        first.wait(PATIENCE_S)
        second.kill()
        second.wait()
        checked("umount", "-l", "-c", self.point)
        self.assertRaises(PermissionError, (self.point / "stray").touch)

    def test_hidden_subdirectories_are_guarded_too(self):
        hidden = self.point / "data" / "logs"
        hidden.mkdir(parents=True)
        outside = self.point.parent / "outside"
        outside.mkdir()
        (self.point / "link").symlink_to(outside)
        self.stop(self.start_mount())
        for directory in (hidden, hidden.parent):
            self.assertRaises(PermissionError, (directory / "stray").touch)
        (outside / "file").touch()
        checked(SANDSTORE, "umount", self.point)
        hidden.rmdir()
        hidden.parent.rmdir()
        (self.point / "link").unlink()

    def test_permissions_guard_it_where_it_cannot_be_immutable(self):
        self.point.chmod(0o775)
        self.stop(self.start_mount(prefix=["setpriv", "--bounding-set=-linux_immutable"]))
        self.assertEqual(self.point.stat().st_mode & 0o777, 0o555)
        self.stop(self.start_mount("-o", "guard=false"))
        self.assertEqual(self.point.stat().st_mode & 0o777, 0o775)
        checked("chattr", "+i", self.point)
        self.stop(self.start_mount(), signal.SIGINT)
        self.assertRaises(PermissionError, (self.point / "stray").touch)

    def test_a_mount_outlives_the_reader_of_its_log(self):
        unread, log = os.pipe()
        os.close(unread)
        self.addCleanup(os.close, log)
        process = self.start_mount("--log-level=debug", log=log)
        (self.point / "written").write_bytes(b"stored")
        process.terminate()
        self.assertEqual(process.wait(PATIENCE_S), 1, "it reports that its output was lost")
        self.assertEqual(self.nodes.cat("/written"), b"stored")

    def test_a_mount_unmounts_only_itself(self):
        old = self.start_mount()
        old.send_signal(signal.SIGHUP)  # Only reopens the log file.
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


def field(number, value):
    """In the protobuf encoding."""
    def varint(rest):
        return bytes([rest & 127 | 128]) + varint(rest >> 7) if rest > 127 else bytes([rest])
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


class Handover(OneNode):
    def take_over(self, old, *options):
        """Returns the new process."""
        new = self.start_mount("--takeover", *options)
        wait_until("one of them has ended", lambda: old.poll() is not None or new.poll() is not None)
        self.assertEqual((old.poll(), new.poll()), (0, None))
        return new

    def opened(self, path, flags=os.O_RDWR | os.O_CREAT):
        descriptor = os.open(path, flags)
        self.addCleanup(close_what_is_gone, descriptor)
        return descriptor

    def mounts(self):
        return json.loads(self.nodes.sandstore("cluster", "mounts", "--json").stdout)

    def test_programs_on_a_bind_mount_run_through_ten_handovers(self):
        metrics = f"127.0.0.1:{free_port()}"
        process = self.start_mount("--http-listen", metrics)
        bound = Path(self.nodes.folder, "bound")
        bound.mkdir()
        checked("mount", "--bind", self.point, bound)
        self.addCleanup(run, ["umount", "-l", "-c", bound])
        rounds, stop, model, chance = [0] * 3, threading.Event(), bytearray(), random.Random(1)

        def rewrite(file):
            offset, data = chance.randrange(len(model) + 1), chance.randbytes(chance.randrange(20_000))
            os.pwrite(file.fileno(), data, offset)
            model[offset:offset + len(data)] = data
            if chance.randrange(4) == 0:
                del model[chance.randrange(len(model) + 1):]
                file.truncate(len(model))
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            self.assertEqual(os.pread(file.fileno(), MIB, 0), model)

        def append(file):
            line = b"%767d\n" % rounds[1]  # Some end at the end of a page.
            file.write(line)
            self.assertEqual(os.pread(file.fileno(), PAGE, rounds[1] * len(line)), line)

        def create(_):
            (folder := bound / str(rounds[2])).mkdir()
            (folder / "new").write_bytes(b"new")
            self.assertEqual((folder / "new").rename(folder / "renamed").read_bytes(), b"new")

        def repeat(number, step, mode):
            with open(bound / step.__name__, mode, 0) as file:
                while not stop.wait(0.001):
                    step(file)
                    rounds[number] += 1

        with ThreadPoolExecutor() as pool:
            programs = list(map(pool.submit, [repeat] * 3, range(3), (rewrite, append, create), ("w+b", "a+b", "wb")))
            try:
                for _ in range(10):
                    wait_until("all make progress", lambda before=tuple(rounds): (
                        all(map(int.__gt__, rounds, before)) or any(program.done() for program in programs)))
                    process = self.take_over(process, "--http-listen", metrics)
            finally:
                stop.set()
            for program in programs:
                program.result()
        self.assertEqual(self.nodes.cat("/append"), b"".join(b"%767d\n" % line for line in range(rounds[1])))
        wait_until("it serves metrics", lambda: http_get(f"http://{metrics}/metrics")[0] == 200)
        wait_until("it is the same mount", lambda: [mount["pid"] for mount in self.mounts()] == [process.pid])
        self.stop(process)
        self.assertRaises(PermissionError, (self.point / "stray").touch)
        self.assertEqual(self.mounts(), [])

    def test_a_successor_that_is_stopped_during_a_call_stores_its_writes(self):
        process, node = self.take_over(self.start_mount()), self.nodes.nodes[0].child
        written = self.opened(self.point / "written")
        os.fsync(written)
        self.addCleanup(node.send_signal, signal.SIGCONT)
        pause(node)
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(os.mkdir, self.point / "late")
            self.assertRaises(TimeoutError, waiting.result, 0.2)
            os.write(written, b"x" * MIB)
            process.terminate()
            self.assertIsInstance(waiting.exception(PATIENCE_S), OSError)
        node.send_signal(signal.SIGCONT)
        self.assertEqual((process.wait(PATIENCE_S), self.nodes.cat("/written").count(b"x")), (0, MIB))

    # The old process exits without answering the lock waits that it has passed on, so libfuse never frees them.
    @mock.patch.dict(os.environ, LSAN_OPTIONS="detect_leaks=0")
    def test_open_files_locks_and_errors_stay(self):
        process, there = self.start_mount(), Path(self.mount(self.nodes))
        names = {f"{number:0200}" for number in range(400)}
        for folder in "listed", "full":
            (self.point / folder).mkdir()
        for name in names:
            os.mknod(self.point / "listed" / name)
        listing = self.enterContext(os.scandir(self.point / "listed"))
        listed = [next(listing).name]
        os.setxattr(self.point / "full", "sandstore.quota.bytes", b"1")
        refused, unlinked, locked = (self.opened(self.point / name) for name in ("full/file", "unlinked", "locked"))
        os.unlink(self.point / "unlinked")
        mapped = self.enterContext(mmap.mmap(self.opened(self.point / "file"), 4))
        fcntl.flock(locked, fcntl.LOCK_EX)
        fcntl.lockf(locked, fcntl.LOCK_EX, 10, 10)
        waiters = []
        for name, top in enumerate((self.point, there, self.point, self.point)):
            waiters.append(spawn(["flock", top / "locked", "sh", "-c", f"printf {name} >>{self.nodes.folder}/order"]))
            self.addCleanup(waiters[-1].kill)
            wait_until("it waits", lambda: sum(len(mount["locks"]) for mount in self.mounts()) == 2 + len(waiters))
        mapped[:] = b"TEXT"
        for file in refused, unlinked, locked:
            os.write(file, b"unsent")

        process = self.take_over(self.take_over(process))

        self.assertEqual(self.nodes.cat("/locked"), b"unsent")
        mapped.flush()
        self.assertEqual(self.nodes.cat("/file"), b"TEXT")
        with self.assertRaises(OSError) as raised:
            os.fsync(refused)
        self.assertEqual(raised.exception.errno, errno.EDQUOT)
        os.posix_fadvise(unlinked, 0, 0, os.POSIX_FADV_DONTNEED)
        self.assertEqual(os.pread(unlinked, 10, 0), b"unsent")
        self.assertCountEqual(listed + [entry.name for entry in listing], names)
        other = self.opened(there / "locked")
        self.assertRaises(BlockingIOError, fcntl.lockf, other, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 19)
        fcntl.lockf(locked, fcntl.LOCK_UN, 5, 15)
        fcntl.lockf(other, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, 19)
        waiters[-1].kill()
        waiters[-1].wait(PATIENCE_S)
        fcntl.flock(locked, fcntl.LOCK_UN)
        self.assertEqual([waiter.wait(PATIENCE_S) for waiter in waiters[:-1]], [0] * 3)
        self.assertEqual(Path(self.nodes.folder, "order").read_text(), "012")
        os.write(self.opened(there / "file"), b"news")
        wait_until("cached pages are still invalidated", lambda: mapped[:] == b"news")

    def test_a_mount_never_waits_for_its_own_files(self):
        def refused(what, *words, program=SANDSTORE, output=subprocess.DEVNULL):
            command = [program, "mount", "--takeover", self.nodes.servers(), self.point, *words]
            with spawn(command, stdout=output, stderr=subprocess.PIPE) as attempt:
                self.assertIn(what + b" is inside", attempt.communicate(timeout=PATIENCE_S)[1])

        refused(b"--log-dir", "--log-dir", self.point)
        old, log = self.start_mount(), self.opened(self.point / "log")
        (link := Path(self.nodes.folder, "link")).symlink_to(self.point)
        refused(b"--log-dir", "--log-dir", link / "logs")
        refused(b"output", "--foreground", output=log)
        refused(b"program", program=shutil.copy(SANDSTORE, self.point))
        # As in a script that logs to the mount and holds a lock there.
        fcntl.flock(lock := os.open(self.point / "file", os.O_RDONLY), fcntl.LOCK_EX)
        self.addCleanup(kill_mount, self.point)
        command = [SANDSTORE, "mount", self.point, "--servers", self.nodes.servers(), "--takeover"]
        self.assertEqual(spawn(command, stdout=log, stderr=log, pass_fds=[lock]).wait(PATIENCE_S), 0)
        os.close(lock)
        self.assertEqual(old.wait(PATIENCE_S), 0)
        checked("flock", self.point / "file", "true")

    def ask_for_mount(self, version=1, timeout_us=60_000_000, user=0):
        """Acts as a new process. Returns its socket."""
        address = os.getxattr(self.point, "system.sandstore.handover")
        peer = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET))
        os.seteuid(user)
        try:
            peer.connect(b"\0" + address)
        finally:
            os.seteuid(0)
        fixed = field(2, bytes(self.point)) + field(2, os.readlink(b"/proc/self/ns/pid"))
        with open(memory_file(), "w+b", 0) as file, contextlib.suppress(ConnectionError):
            file.write(field(1, version) + fixed + field(3, 1) + field(4, self.generation) + field(5, timeout_us))
            file.seek(0)
            socket.send_fds(peer, [b"m"], [file.fileno()])
        return peer

    def next_message(self, peer):
        """Returns it, and how many descriptors came with it."""
        descriptors = []
        with contextlib.suppress(ConnectionResetError):
            descriptors = socket.recv_fds(peer, 1, 3)[1]
        message = os.read(descriptors[0], MIB) if descriptors else b""
        for descriptor in descriptors:
            os.close(descriptor)
        return message, len(descriptors[1:])

    def test_the_old_process_continues_after_a_failure(self):
        process = self.start_mount()
        file, records = self.opened(self.point / "log"), itertools.count()
        fcntl.flock(file, fcntl.LOCK_EX)
        self.generation = handle_of(str(self.point / "log"))[4]

        def continues():
            os.write(file, record := b"%d," % next(records))
            os.fsync(file)
            self.assertTrue(self.nodes.cat("/log").endswith(record))
            self.assertEqual([(mount["pid"], len(mount["locks"])) for mount in self.mounts()], [(process.pid, 1)])

        other = self.cluster(size=1).start()
        other.await_ready()
        (self.point / "below").mkdir()
        for words, complaint in (([other.servers()], b"another cluster"),
                                 ([f"127.0.0.1:{free_port()}", "--timeout=200ms"], b"cannot take over"),
                                 (["--subdir=/below"], b"another directory"),
                                 (["-o", "ro"], b"cannot change"),
                                 (["--cache-time=0"], b"cannot change"),
                                 ([f"--http-listen={other.servers()}"], b"--http-listen")):
            done = self.nodes.sandstore("mount", "--takeover", *words, self.point)
            self.assertEqual(done.returncode, 1)
            self.assertIn(complaint, done.stderr)
            continues()
        self.assertIn(b"cannot read version 1", self.next_message(self.ask_for_mount(version=2))[0])
        self.assertEqual(self.next_message(self.ask_for_mount(user=65534)), (b"", 0))
        self.ask_for_mount().close()
        continues()
        with self.ask_for_mount() as killed:
            self.assertEqual(self.next_message(killed)[1], 2)
        continues()
        late = self.ask_for_mount(timeout_us=1_000_000)
        self.next_message(late)
        continues()
        self.assertRaises(ConnectionError, late.send, b"c")

        node = self.nodes.nodes[0].child
        os.write(file, b"before,")
        node.send_signal(signal.SIGSTOP)
        try:
            os.waitid(os.P_PID, node.pid, os.WSTOPPED)  # Its threads stop one by one.
            os.write(file, b"during,")
            self.assertIn(b"not stored", self.next_message(self.ask_for_mount(timeout_us=200_000))[0])
        finally:
            node.send_signal(signal.SIGCONT)
        continues()
        self.assertIn(b"before,during,", self.nodes.cat("/log"))
        process = self.take_over(process)
        wait_until("it is described", lambda: self.mounts()[0]["pid"] == process.pid)
        continues()


if __name__ == "__main__":
    main()
