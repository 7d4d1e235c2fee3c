"""A mount beside other clients: readers of a file whose size changes, file handles, clones, leases and eviction."""
import contextlib
import ctypes
import errno
import fcntl
import json
import os
import random
import re
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

# isort: split
from harness import SANDSTORE, main, run, spawn, wait_until
from mount_guarantees_test import MIB, ROUNDS, get, put
from mount_test import MountTest, checked

libc = ctypes.CDLL(None, use_errno=True)
AT_FDCWD = -100


def copy_file_range(source, target, count, *offsets):
    """Like os.copy_file_range(), which a Python that was built for an old glibc lacks, such as conda-forge's."""
    source_offset, target_offset = [ctypes.byref(ctypes.c_int64(offset)) for offset in offsets] or (None, None)
    copied = libc.copy_file_range(source, source_offset, target, target_offset, ctypes.c_size_t(count), 0)
    assert copied >= 0, os.strerror(ctypes.get_errno())
    return copied


def handle_of(path):
    handle = (ctypes.c_uint * 34)(128)
    assert libc.name_to_handle_at(AT_FDCWD, path.encode(), handle, ctypes.byref(ctypes.c_int()), 0) == 0
    return handle


def list_from(directory, offset):
    """Some names after the offset and the next offset, through an open of its own, as an NFS server lists."""
    opened, buffer, names = os.open(directory, os.O_RDONLY), ctypes.create_string_buffer(512), []
    os.lseek(opened, offset, os.SEEK_SET)
    length = libc.getdents64(opened, buffer, ctypes.c_size_t(len(buffer)))
    os.close(opened)
    assert length >= 0
    entries = buffer.raw[:length]
    while entries:
        offset = int.from_bytes(entries[8:16], "little")
        names.append(entries[19:entries.index(0, 19)].decode())
        entries = entries[int.from_bytes(entries[16:18], "little"):]
    return [name for name in names if name.strip(".")], offset


class Sharing(MountTest):
    def setUp(self):
        self.nodes = self.cluster(size=1).start()
        self.nodes.await_ready()
        self.one, self.two = (self.mount(self.nodes, name, "--timeout=60s") for name in ("one", "two"))

    def opened(self, path, flags):
        descriptor = os.open(path, flags)
        self.addCleanup(libc.close, descriptor)
        return descriptor

    def resize_under_readers(self, written, read):
        """Eight threads read the file, which never has a zero, while it is cut, rewritten and appended to."""
        done = threading.Event()

        def keep_reading(kind):
            with open(read, "rb", 0) as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM if kind < 4 else os.POSIX_FADV_NORMAL)
                while not done.wait(0.0005):
                    if kind == 7:
                        content = get(read)
                    elif kind >= 5:
                        content = os.pread(file.fileno(), 9000, max(0, os.fstat(file.fileno()).st_size - 5000))
                    else:
                        content = os.pread(file.fileno(), 4096, random.randrange(MIB))
                    self.assertEqual(content.count(0), 0)

        put(written, b"x" * MIB)
        with ThreadPoolExecutor(8) as pool:
            readers = [pool.submit(keep_reading, kind) for kind in range(8)]
            try:
                for _ in range(ROUNDS):
                    put(written, b"x" * MIB)
                    self.assertEqual(len(get(read)), MIB)
                    os.posix_fadvise(kept := os.open(read, os.O_RDONLY), 0, 0, os.POSIX_FADV_DONTNEED)
                    os.close(kept)
                    # Linux clears the rest of the last page under a local reader, also on ext4.
                    size = random.choice((0, 1 << 16 if written == read else random.randrange(MIB)))
                    os.truncate(written, size)
                    for count in 1, 2, 3:
                        with open(written, "ab") as log:
                            log.write(b"y" * 700)
                        self.assertEqual(len(get(read)), size + count * 700)
            finally:
                done.set()
            for reader in readers:
                reader.result()

    def test_readers_get_no_zeros_and_no_errors(self):
        for number, reading in enumerate((self.two, self.one, self.mount_in_container(self.nodes))):
            with self.subTest(reading):
                self.resize_under_readers(f"{self.one}/{number}", f"{reading}/{number}")

    def change_under_visitors(self, mount, name):
        """Three threads keep opening, reading and closing a file, so its last reader often leaves in mid-change."""
        done, content = threading.Event(), b"start\n"
        put(f"{self.one}/{name}", content)

        def visit():
            while not done.wait(random.random() / 1000):
                with contextlib.suppress(FileNotFoundError):  # It was renamed.
                    self.assertEqual(get(f"{mount}/{name}").count(0), 0)

        with ThreadPoolExecutor(3) as pool:
            visitors = [pool.submit(visit) for _ in range(3)]
            try:
                for number in range(8 * ROUNDS):
                    path = f"{self.one}/{name}"
                    if number % 8 == 3:
                        os.truncate(path, len(content := content[:len(content) // 2]))
                    elif number % 8 == 7:
                        put(path, content := b"rewritten\n" * random.randrange(1, 1000))
                    else:
                        with open(path, "ab") as log:
                            log.write(b"one more line\n")
                        content += b"one more line\n"
                    if number % 5 == 4:
                        new_name = f"{name.partition('-')[0]}-{number}"
                        (os.link if number % 2 else os.rename)(path, f"{self.one}/{new_name}")
                        name = new_name
                    done.wait(random.random() / 100)
                    if number % 3 == 0:
                        self.assertEqual(get(f"{mount}/{name}"), content)
            finally:
                done.set()
            for visitor in visitors:
                visitor.result()
        self.assertEqual(get(f"{mount}/{name}"), content)

    def test_a_changing_file_stays_readable_while_readers_come_and_go(self):
        self.change_under_visitors(self.two, "log")
        self.change_under_visitors(self.mount_in_container(self.nodes), "other")

    def rotate_a_log(self, mount, name, renames):
        """Programs on `mount` append to a log and read its end, while another client keeps truncating it."""
        done, line = threading.Event(), b"y" * 99 + b"\n"
        put(remote := f"{self.one}/{name}", b"x" * 10_000)
        files = [self.opened(f"{mount}/{name}", os.O_WRONLY | os.O_APPEND if kind < 2 else os.O_RDONLY)
                 for kind in range(6)]
        if renames:
            os.rename(remote, remote := f"{remote}.1")

        def use(kind, file):
            size = 0
            while not done.wait(0.002):
                if kind < 2:
                    self.assertEqual(os.write(file, line), len(line))
                    continue
                if kind > 2 or random.random() < 0.1:
                    size = os.lseek(file, 0, os.SEEK_END) if kind == 3 else os.fstat(file).st_size
                self.assertEqual(os.pread(file, 9000, max(0, size - (5000 if kind == 5 else 50))).count(0), 0)

        with ThreadPoolExecutor(6) as pool:
            users = [pool.submit(use, kind, file) for kind, file in enumerate(files)]
            try:
                for _ in range(3 * ROUNDS):
                    with open(remote, "ab") as log:
                        log.write(b"x" * random.randrange(3000, 9000) + b"old")
                    if not renames:
                        self.assertIn(b"old", get(f"{mount}/{name}"))
                    done.wait(random.random() / 30)
                    os.truncate(remote, random.choice((0, 1500)))
                    if not renames:
                        self.assertNotIn(b"old", get(f"{mount}/{name}"))
            finally:
                done.set()
            for user in users:
                user.result()

    def test_a_reader_follows_the_appends_of_two_mounts_in_their_stored_order(self):
        def append(path, letter, size):
            log = self.opened(path, os.O_WRONLY | os.O_APPEND)
            for number in range(10 * ROUNDS):
                os.write(log, (b"%s%d" % (letter, number)).ljust(size, letter))
                if letter == b"a":
                    os.fsync(log)
                else:
                    time.sleep(0.002)

        for size in 50, 10_000:
            put(f"{self.one}/{size}", b"")
            reader, seen = self.opened(f"{self.two}/{size}", os.O_RDONLY), b""
            with ThreadPoolExecutor(2) as pool:
                writers = [pool.submit(append, f"{mount}/{size}", letter, size)
                           for mount, letter in ((self.one, b"a"), (self.two, b"b"))]
                while not all(writer.done() for writer in writers):
                    seen += os.read(reader, size)
                for writer in writers:
                    writer.result()
            stored = get(f"{self.two}/{size}")
            self.assertEqual(len(stored), 20 * ROUNDS * size)
            pairs = enumerate(zip(seen, stored, strict=False))
            same = next((at for at, (one, other) in pairs if one != other), min(len(seen), len(stored)))
            self.assertTrue(0 < same == len(seen), (size, same, seen[same:same + 60], stored[same:same + 60]))

    def test_a_log_is_truncated_by_another_client(self):
        self.rotate_a_log(self.two, "log", renames=False)

    def test_a_mount_in_a_container_finds_a_renamed_file(self):
        self.rotate_a_log(contained := self.mount_in_container(self.nodes), "log", renames=True)
        self.assertFalse(os.path.exists(f"{contained}/.sandstore-inode-{os.stat(f'{self.one}/log.1').st_ino}"))

    def test_handles_and_offsets_outlast_a_mount(self):
        def open_handle(mount, handle):
            opened = libc.open_by_handle_at(self.opened(mount, os.O_RDONLY), handle, os.O_RDONLY)
            if opened < 0:
                return errno.errorcode[ctypes.get_errno()]
            self.addCleanup(os.close, opened)
            return f"/proc/self/fd/{opened}"

        os.makedirs(f"{self.one}/team/ada/work")
        for name in "team/notes", "outside", "gone":
            put(f"{self.one}/{name}", b"text")
        work, notes, outside, gone = (handle_of(f"{self.one}/{name}")
                                      for name in ("team/ada/work", "team/notes", "outside", "gone"))
        os.rename(f"{self.one}/team/ada", f"{self.one}/team/bob")
        os.unlink(f"{self.one}/gone")
        team = self.mount(self.nodes, "team", "--subdir=/team")
        for mount, top in (self.two, f"{self.two}/team"), (team, team):
            self.assertEqual(get(open_handle(mount, notes)), b"text")
            self.assertEqual(os.readlink(open_handle(mount, work)), f"{top}/bob/work")
            self.assertEqual(open_handle(mount, gone), "ESTALE")
        self.assertEqual(open_handle(team, outside), "ESTALE")
        _, other = self.mounted_cluster(size=1)
        os.mkdir(f"{other}/first")
        self.assertEqual(os.stat(f"{other}/first").st_ino, os.stat(team).st_ino)
        self.assertEqual(open_handle(other, handle_of(f"{self.one}/team")), "ESTALE")

        os.mkdir(f"{self.one}/many")
        for number in range(60):
            put(f"{self.one}/many/{number:02}", b"")
        seen, offset = list_from(f"{self.one}/many", 0)
        os.unlink(f"{self.one}/many/00")
        while (page := list_from(f"{self.two}/many", offset))[0]:
            seen, offset = seen + page[0], page[1]
            for name in page[0]:
                os.unlink(f"{self.two}/many/{name}")
        self.assertEqual(seen, [f"{number:02}" for number in range(60)])

    def test_cp_shares_chunks(self):
        def chunks():
            return int(self.nodes.fs("df").splitlines()[1].split()[-2])

        put(f"{self.one}/source", content := os.urandom(3 * MIB))
        before = chunks()
        checked("cp", f"{self.two}/source", f"{self.two}/copy")
        self.assertEqual(chunks(), before)
        source, copy = (self.opened(f"{self.two}/{name}", os.O_RDWR) for name in ("source", "copy"))
        os.pwrite(source, b"buffered", 4 * MIB)
        os.pwrite(copy, b"overwritten", 2 * MIB)
        self.assertEqual(copy_file_range(source, copy, 9 * MIB, MIB + 1, 7), 3 * MIB + 7)
        os.ftruncate(source, 0)
        for mount in self.one, self.two:
            self.assertTrue(get(f"{mount}/copy") == content[:7] + content[MIB + 1:] + bytes(MIB) + b"buffered")
        os.mkdir(f"{self.one}/small")
        os.setxattr(f"{self.one}/small", "sandstore.quota.bytes", b"1000000")
        self.assertIn(b"quota", run(["cp", f"{self.one}/copy", f"{self.one}/small"]).stderr)
        with open(f"{self.one}/sparse", "wb", 0) as file:  # More extents than one request takes.
            for number in range(600):
                os.pwrite(file.fileno(), b"%d" % number, number * 32768)
        sparse, copied = self.opened(f"{self.two}/sparse", os.O_RDONLY), 0
        while count := copy_file_range(sparse, source, 1 << 40):
            copied += count
        self.assertTrue(get(f"{self.one}/source") == os.pread(sparse, copied + 1, 0))
        checked(SANDSTORE, "fsck", "--settle=0s", f"--servers={self.nodes.servers()}")

    def test_the_removal_of_a_moved_file_fails_after_a_last_write(self):
        put(path := f"{self.one}/file", b"copied")
        os.getxattr(path, f"system.sandstore.move.{os.stat(path).st_ctime_ns // 1000}")
        put(f"{self.two}/file", b"later")
        self.assertRaisesRegex(OSError, "busy", os.unlink, path)
        self.assertEqual(get(path), b"later")

    def queries(self):
        metrics = self.nodes.nodes[0].get("/metrics")[1]
        counts = re.findall(rb'_count\{api="files",op="(?:stat|list_directory)",code="\w+"\} (\d+)', metrics)
        return sum(map(int, counts))

    def test_an_unchanged_tree_is_read_without_queries_in_a_container(self):
        os.makedirs(f"{self.one}/a/b/c")
        for number in range(50):
            put(f"{self.one}/a/b/c/{number}", b"content")
        top = f"{self.mount_in_container(self.nodes)}/a/b/c"

        def queries_to_read():
            before = self.queries()
            self.assertEqual([get(f"{top}/{name}") for name in os.listdir(top)], [b"content"] * 50)
            self.assertFalse(os.path.exists(f"{top}/missing"))
            return self.queries() - before
        self.assertGreater(queries_to_read(), 0)
        wait_until("the leases cover the tree", lambda: queries_to_read() <= 1)

    def test_a_stopped_reader_sees_what_changed_meanwhile(self):
        wait_until("both are described", lambda: set(self.mounts()) == {self.one, self.two})
        reader = self.mounts()[self.two]["pid"]
        self.addCleanup(os.kill, reader, signal.SIGCONT)
        os.mkdir(f"{self.one}/d")
        for name in "linked", "removed":
            put(f"{self.one}/d/{name}", b"old")
        os.link(f"{self.one}/d/linked", f"{self.one}/link")

        def seen():
            return {name: get(f"{self.two}/d/{name}") for name in os.listdir(f"{self.two}/d")}
        for _ in range(3):
            self.assertEqual(seen(), {"linked": b"old", "removed": b"old"})
        os.kill(reader, signal.SIGSTOP)
        put(f"{self.one}/link", b"new")
        os.unlink(f"{self.one}/d/removed")
        self.nodes.put("/d/added", b"new")
        os.kill(reader, signal.SIGCONT)
        self.assertEqual(seen(), {"linked": b"new", "added": b"new"})

    def mounts(self):
        listed = self.nodes.sandstore("cluster", "mounts", "--json").stdout
        return {each["mount_point"]: each for each in json.loads(listed)}

    def test_an_evicted_mount_is_fenced(self):
        wait_until("both are described", lambda: set(self.mounts()) == {self.one, self.two})
        mount = self.mounts()[self.one]
        put(f"{self.one}/data", b"start")
        # A child would close an inherited descriptor, and so wait for the stopped mount.
        holder = spawn(["sh", "-c", 'exec 9<>"$0"; flock 9; echo; read -r _; /bin/echo stale >&9 && sync /dev/fd/9',
                        f"{self.one}/data"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(holder.kill)
        holder.stdout.readline()
        self.addCleanup(os.kill, mount["pid"], signal.SIGCONT)

        def is_stopped_with_a_delegation():
            os.kill(mount["pid"], signal.SIGCONT)
            os.mkdir(f"{self.one}/new-{random.random()}")
            os.kill(mount["pid"], signal.SIGSTOP)
            return self.mounts()[self.one]["delegations"]
        wait_until("the mount holds a directory", is_stopped_with_a_delegation)
        self.assertRegex(self.nodes.sandstore("cluster", "mounts").stdout,
                         rb"flock write +held +0-EOF +\d+ +/data\s+\d+ +delegation .* /new-")
        for wrong, status in ("999999", 1), ("one", 2):
            self.assertEqual(self.nodes.sandstore("cluster", "evict", wrong).returncode, status)
        self.assertEqual(self.nodes.sandstore("cluster", "evict", str(mount["id"])).returncode, 0)
        self.assertEqual(set(self.mounts()), {self.two})
        fcntl.flock(self.opened(f"{self.two}/data", os.O_RDWR), fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.kill(mount["pid"], signal.SIGCONT)
        self.assertIn(b"Input/output error", holder.communicate(b"\n")[1])
        self.assertEqual(get(f"{self.two}/data"), b"start")
        wait_until("it has registered again", lambda: self.one in self.mounts())


if __name__ == "__main__":
    main()
