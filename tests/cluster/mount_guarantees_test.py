"""The guarantees of docs/guides/mount.md under a real kernel: write errors, mappings, coherence and locks. Stalls of a
minute and missed changes are tested in the simulator (tests/sim/mounts)."""
import contextlib
import ctypes
import errno
import fcntl
import mmap
import os
import re
import shutil
import signal
import struct
import subprocess
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

# isort: split
from harness import SANDSTORE, clean_environment, main, run, spawn, wait_until
from mount_test import MountTest

MIB = 1 << 20
RWF_NOAPPEND = 0x20
ROUNDS = int(os.environ.get("SANDSTORE_TEST_ROUNDS", "15"))


def write_with_flags(descriptor, data, offset, flags):
    """Like os.pwritev(), which takes no flags in a Python that was built for an old glibc, such as conda-forge's."""
    buffer = ctypes.create_string_buffer(data)
    vector = struct.pack("PN", ctypes.addressof(buffer), len(data))
    if ctypes.CDLL(None, use_errno=True).pwritev2(descriptor, vector, 1, ctypes.c_int64(offset), flags) < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def put(path, content):
    with open(path, "wb") as file:
        file.write(content)


def get(path):
    with open(path, "rb") as file:
        return file.read()


def lock_description(descriptor):
    fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0))
    return True


class Guarantees(MountTest):
    """One cluster serves all checks of a test, because starting it takes longer than they do."""

    def setUp(self):
        self.nodes = self.cluster().start()
        self.nodes.await_ready()
        os.chmod(self.nodes.folder, 0o755)
        self.one = self.mount(self.nodes, "one", "--timeout=60s")
        self.two = self.mount(self.nodes, "two", "--timeout=60s")

    def check_all(self, *checks):
        for check in checks:
            with self.subTest(check.__name__):
                os.mkdir(f"{self.one}/{check.__name__}")
                check(f"{self.one}/{check.__name__}", f"{self.two}/{check.__name__}")

    @contextlib.contextmanager
    def fails_with(self, number):
        with self.assertRaises(OSError) as raised:
            yield
        self.assertEqual(errno.errorcode[raised.exception.errno], errno.errorcode[number])

    def opened(self, path, flags):
        descriptor = os.open(path, flags)
        self.addCleanup(self.close_quietly, descriptor)
        return descriptor

    @staticmethod
    def close_quietly(descriptor):
        with contextlib.suppress(OSError):
            os.close(descriptor)

    def test_writes(self):
        self.check_all(self.errors_stick, self.flags_count_per_write, self.appends_are_atomic,
                       self.fragments_are_read, self.old_times_are_kept, self.sigterm_stores_mapped_pages,
                       self.truncation_shows_no_zeros, self.truncation_elsewhere_shows_no_zeros)

    def test_coherence(self):
        self.check_all(self.close_to_open, self.create_checks_permissions, self.replaced_files_open,
                       self.contested_name_opens, self.fuse_options_work,
                       self.removed_directory_is_empty, self.working_directory_moves, self.listing_has_attributes,
                       self.subdirectory_is_a_root)

    def test_callers_that_the_mount_cannot_identify(self):
        # In a PID namespace of its own every caller is 0; without /proc its system call is unknown.
        for name, prefix in (("container", ["--pid", "--fork", "--kill-child"]),
                             ("blind", ["--mount", "--propagation=unchanged", "sh", "-c",
                                        'mount --make-private /proc; mount -t tmpfs none /proc; exec "$@"', "-"])):
            with self.subTest(name):
                point = f"{self.nodes.folder}/{name}"
                os.mkdir(point)
                os.mkdir(f"{self.one}/{name}")
                process = spawn(["unshare", *prefix, SANDSTORE, "mount", "-f", self.nodes.servers(), point],
                                stdout=subprocess.DEVNULL)
                self.addCleanup(process.wait)
                self.addCleanup(process.kill)
                self.addCleanup(run, ["umount", "-l", "-c", point])
                seen = point if name == "container" else f"/proc/{process.pid}/root{point}"
                wait_until("it is mounted", lambda seen=seen: os.listdir(seen))
                self.releases_switch(f"{self.one}/{name}", f"{seen}/{name}")

    def test_locks(self):
        self.check_all(self.description_lock_ends, self.signal_ends_a_wait, self.lock_shows_new_content)

    # --- Writes

    def errors_stick(self, one, _):
        quota = ("quota", "set", "/errors_stick")
        self.assertEqual(self.nodes.sandstore(*quota, "--bytes=1MiB").returncode, 0)
        writer = self.opened(f"{one}/file", os.O_CREAT | os.O_WRONLY)
        other = self.opened(f"{one}/file", os.O_RDONLY)
        os.write(writer, bytes(MIB // 2))
        with contextlib.suppress(OSError):  # The failure may arrive between the parts of this write.
            os.write(writer, bytes(MIB))
        with self.fails_with(errno.EDQUOT):
            os.close(os.dup(writer))
        self.assertEqual(self.nodes.sandstore(*quota, "--bytes=1GiB").returncode, 0)
        with self.fails_with(errno.EDQUOT):
            os.write(writer, b"after the gap")
        for descriptor in (writer, other):
            with self.fails_with(errno.EDQUOT):
                os.fsync(descriptor)
        put(f"{one}/file", b"rewritten")
        self.assertEqual(self.nodes.cat("/errors_stick/file"), b"rewritten")

    def truncation_shows_no_zeros(self, one, _):
        content = b"x" * 20_000
        put(f"{one}/file", content)
        reader = self.opened(f"{one}/file", os.O_RDONLY)
        done = threading.Event()

        def count_zeros():
            zeros = 0
            while not done.is_set():
                os.posix_fadvise(reader, 0, 0, os.POSIX_FADV_DONTNEED)
                zeros += os.pread(reader, len(content), 0).count(0)
            return zeros

        with ThreadPoolExecutor(1) as pool:
            counted = pool.submit(count_zeros)
            try:
                for _ in range(ROUNDS):
                    put(f"{one}/file", content)
                    os.truncate(f"{one}/file", 0)
                    put(f"{one}/file", content)
            finally:
                done.set()
        self.assertEqual(counted.result(), 0)

    def truncation_elsewhere_shows_no_zeros(self, one, _):
        directory = os.path.join(self.nodes.folder, "reading")
        os.mkdir(directory)
        mount = spawn([SANDSTORE, "mount", self.nodes.servers(), directory, "-f"], env=clean_environment(),
                      stdout=subprocess.DEVNULL)
        self.addCleanup(mount.wait)
        self.addCleanup(mount.kill)
        self.addCleanup(run, ["umount", "-l", "-c", directory])
        wait_until("it is mounted", lambda: os.path.ismount(directory))
        with ThreadPoolExecutor(1) as pool:
            state = f"/proc/self/task/{pool.submit(threading.get_native_id).result()}/status"
            for size, left in (100, 0), (100, 30), (300_000, 0), (300_000, 5000), (20_000, 8192):
                put(f"{one}/{size}-{left}", b"x" * size)
                path = f"{directory}/{os.path.basename(one)}/{size}-{left}"
                reader, direct = self.opened(path, os.O_RDONLY), self.opened(path, os.O_RDONLY | os.O_DIRECT)
                self.assertEqual(os.pread(direct, 100, size), b"")
                os.fstat(reader)
                # The stopped mount finds the read and the news of the truncation at the same time.
                mount.send_signal(signal.SIGSTOP)
                try:
                    read = pool.submit(os.pread, reader, size, 0)
                    wait_until("the read waits", lambda: b"disk sleep" in get(state))
                    os.truncate(f"{one}/{size}-{left}", left)
                finally:
                    mount.send_signal(signal.SIGCONT)
                self.assertEqual((len(read.result()), read.result().count(0)), (left, 0))

    def flags_count_per_write(self, one, two):
        put(f"{one}/file", b"." * 8192)
        descriptor = self.opened(f"{one}/file", os.O_RDWR | os.O_APPEND)
        with mmap.mmap(descriptor, 8192) as pages:
            pages[:1] = b"m"
        fcntl.fcntl(descriptor, fcntl.F_SETFL, 0)
        os.pwrite(descriptor, b"p", 1)
        os.fsync(descriptor)
        with open(f"{two}/file", "ab") as file:
            file.write(b"2")
        fcntl.fcntl(descriptor, fcntl.F_SETFL, os.O_APPEND)
        os.write(descriptor, b"1")
        os.fsync(descriptor)
        for mount in (one, two):
            self.assertEqual(get(f"{mount}/file"), b"mp" + b"." * 8190 + b"21")

    def appends_are_atomic(self, one, two):
        script = 'for n in $(seq 80); do printf "%s %0900d\\n" "$1" "$n" >>"$0/log"; done'
        writers = [spawn(["bash", "-c", script, mount, name]) for mount, name in ((one, "one"), (two, "two"))]
        self.assertEqual([writer.wait(120) for writer in writers], [0, 0])
        expected = [b"%s %0900d" % (name, number) for name in (b"one", b"two") for number in range(1, 81)]
        self.assertEqual(sorted(get(f"{one}/log").splitlines()), expected)
        descriptor = self.opened(f"{one}/log", os.O_WRONLY | os.O_APPEND)
        try:
            write_with_flags(descriptor, b"ONE", 0, RWF_NOAPPEND)
        except OSError as error:  # Linux before 6.9.
            self.assertEqual(error.errno, errno.EOPNOTSUPP)
        else:
            os.fsync(descriptor)
            self.assertEqual(get(f"{two}/log")[:3], b"ONE")

    def fragments_are_read(self, one, two):
        begin = 8 * MIB - 16384
        descriptor = os.open(f"{one}/file", os.O_CREAT | os.O_WRONLY)
        for offset in range(begin, begin + 32768, 56):
            os.pwrite(descriptor, b"x" * 8, offset)
        os.close(descriptor)
        read = run(["timeout", "-s", "KILL", "60", "tail", "-c", f"+{begin + 1}", f"{two}/file"], timeout=90)
        self.assertEqual(read.stdout, (b"x" * 8 + bytes(48)) * 585 + b"x" * 8)

    def old_times_are_kept(self, one, two):
        put(f"{one}/file", b"x")
        times = (-1, -157_766_400_123_456_789)
        os.utime(f"{one}/file", ns=times)
        seen = os.stat(f"{two}/file")
        self.assertEqual((seen.st_atime_ns, seen.st_mtime_ns), times)

    def sigterm_stores_mapped_pages(self, one, _):
        put(f"{one}/file", b"0" * 4096)
        directory = os.path.join(self.nodes.folder, "ending")
        os.mkdir(directory)
        servers = ",".join(node.address for node in self.nodes.nodes)
        mount = spawn([SANDSTORE, "mount", servers, directory, "-f"], env=clean_environment(),
                      stdout=subprocess.DEVNULL)
        self.addCleanup(mount.kill)
        wait_until("it is mounted", lambda: os.path.ismount(directory))
        pages = mmap.mmap(self.opened(f"{directory}/sigterm_stores_mapped_pages/file", os.O_RDWR), 4096)
        pages[:3] = b"new"
        self.addCleanup(run, [SANDSTORE, "umount", directory])
        mount.terminate()
        self.assertEqual(mount.wait(60), 0)
        self.assertEqual(get(f"{one}/file")[:3], b"new")

    # --- Coherence

    def close_to_open(self, one, two):
        os.mkdir(f"{one}/d")
        os.symlink("d", f"{one}/link")

        def grow(turn):
            return f"{one}/d/file"

        def rotate(turn):
            os.rename(f"{one}/d/file", f"{one}/d/file.{turn}")
            return f"{one}/d/file"

        def switch_directory(turn):
            os.rename(f"{one}/d", f"{one}/d.{turn}")
            os.mkdir(f"{one}/d")
            return f"{one}/d/file"

        def switch_link(turn):
            os.mkdir(f"{one}/release.{turn}")
            os.symlink(f"release.{turn}", f"{one}/link.new")
            os.rename(f"{one}/link.new", f"{one}/link")
            return f"{one}/link/file"

        def switch_directory_of_link(turn):
            os.mkdir(f"{one}/release.{turn}")
            os.rename(f"{one}/d", f"{one}/d.{turn}")
            os.mkdir(f"{one}/d")
            os.symlink(f"../release.{turn}", f"{one}/d/link")
            return f"{one}/d/link/file"

        kinds = (grow, rotate, switch_directory, switch_link, switch_directory_of_link)
        changes = [change for change in kinds for _ in range(ROUNDS)]
        for turn, change in enumerate(changes):
            content = b"%d " % turn * (turn + 1)
            missing = f"{two}/missing.{turn}"
            self.assertFalse(os.path.exists(missing))
            put(f"{one}/missing.{turn}", b"")
            self.assertEqual(get(missing), b"")
            path = change(turn)
            put(path, content)
            with open(path.replace(one, two), "rb") as file:
                self.assertEqual((os.fstat(file.fileno()).st_size, file.read()), (len(content), content), change)

    def create_checks_permissions(self, one, two):
        os.chmod(one, 0o777)
        for turn in range(30):
            self.assertFalse(os.path.exists(f"{two}/{turn}"))
            os.close(os.open(f"{one}/{turn}", os.O_CREAT | os.O_WRONLY, 0o600))
            os.seteuid(1001)
            try:
                with self.fails_with(errno.EACCES):
                    os.close(os.open(f"{two}/{turn}", os.O_CREAT | os.O_RDWR))
            finally:
                os.seteuid(0)

    def replaced_files_open(self, one, _):
        put(f"{one}/file", b"0")
        pinned = self.opened(f"{one}/file", os.O_PATH)
        done, failures = threading.Event(), []

        def read():
            while not done.is_set():
                try:
                    get(f"{one}/file")
                except OSError as error:
                    failures.append(error)

        reader = threading.Thread(target=read)
        reader.start()
        for turn in range(100):
            put(f"{one}/new", b"%d" % turn)
            os.rename(f"{one}/new", f"{one}/file")
        done.set()
        reader.join()
        self.assertEqual(failures, [])
        self.assertEqual(get(f"/proc/self/fd/{pinned}"), b"0")

    def contested_name_opens(self, one, two):
        script = 'for n in $(seq 100); do : >>"$0/pid" || exit; rm -f "$0/pid"; done'
        programs = [spawn(["bash", "-c", script, mount]) for mount in (one, two)]
        self.assertEqual([program.wait(120) for program in programs], [0, 0])

    def fuse_options_work(self, one, _):
        put(f"{one}/file", b"x" * 20000)
        mounted = self.mount(self.nodes, "options", "-o", "max_read=4096,auto_unmount")
        self.assertEqual(get(f"{mounted}/fuse_options_work/file"), b"x" * 20000)

    def removed_directory_is_empty(self, one, two):
        os.mkdir(f"{one}/d")
        descriptor = self.opened(f"{two}/d", os.O_RDONLY)
        os.rmdir(f"{one}/d")
        self.assertEqual(os.listdir(descriptor), [])
        wait_until("it has no links", lambda: os.fstat(descriptor).st_nlink == 0)

    def releases_switch(self, one, two):
        with ThreadPoolExecutor(4) as pool:
            for turn in range(ROUNDS):
                names = ["a", "b", "c", f"new-{turn}"]
                os.mkdir(f"{one}/{turn}")
                for name in names:
                    put(f"{one}/{turn}/{name}", b"%d" % turn)
                os.symlink(str(turn), f"{one}/next")
                os.rename(f"{one}/next", f"{one}/current")
                paths = [f"{two}/current/{name}" for name in reversed(names)]
                if turn % 2:
                    os.stat(paths[0])
                self.assertEqual(list(pool.map(get, paths)), [b"%d" % turn] * 4)

    def subdirectory_is_a_root(self, one, _):
        os.makedirs(f"{one}/top/job")
        below = self.mount(self.nodes, "below", "--subdir=/subdirectory_is_a_root/top")
        self.assertEqual(os.stat(below).st_ino, os.stat(f"{one}/top").st_ino)
        put(f"{below}/file", b"first")
        os.rename(f"{below}/file", f"{below}/job/file")
        os.link(f"{below}/job/file", f"{below}/file")
        self.assertEqual(get(f"{one}/top/file"), b"first")
        self.assertFalse(os.path.exists(f"{below}/.buckets"))
        child = spawn([shutil.which("sleep"), "1000"], cwd=f"{below}/job")
        self.addCleanup(child.wait)
        self.addCleanup(child.kill)
        os.rename(f"{one}/top", f"{one}/moved")
        os.rename(f"{one}/moved/job", f"{one}/moved/done")
        os.chmod(f"{one}/moved", 0o750)
        os.unlink(f"{one}/moved/file")
        wait_until("the path follows", lambda: os.readlink(f"/proc/{child.pid}/cwd") == f"{below}/done")
        wait_until("the root changes", lambda: os.stat(below).st_mode & 0o777 == 0o750)
        wait_until("the name is gone", lambda: not os.path.exists(f"{below}/file"))
        self.assertEqual(os.listdir(below), ["done"])

    def working_directory_moves(self, one, two):
        os.makedirs(f"{one}/job/step")
        os.makedirs(f"{one}/done/today")
        child = spawn([shutil.which("sleep"), "1000"], cwd=f"{two}/job/step")
        self.addCleanup(child.wait)
        self.addCleanup(child.kill)
        os.rename(f"{one}/job", f"{one}/done/today/job")
        wait_until("the path follows", lambda: os.readlink(f"/proc/{child.pid}/cwd") == f"{two}/done/today/job/step")

    def listing_has_attributes(self, one, two):
        for number in range(1100):
            os.mknod(f"{one}/{number:04}")
        os.close(os.open(two, os.O_RDONLY))

        def questions():
            metrics = self.nodes.await_leader().get("/metrics")[1]
            return int(re.search(rb'_count\{api="files",op="stat",code="ok"\} (\d+)', metrics)[1])

        before = questions()
        self.assertEqual(run(["du", "-s", two]).returncode, 0)
        self.assertLess(questions() - before, 100)
        libc = ctypes.CDLL(None)
        libc.opendir.restype = libc.readdir.restype = ctypes.c_void_p
        libc.telldir.restype = ctypes.c_long
        stream = ctypes.c_void_p(libc.opendir(two.encode()))
        self.addCleanup(libc.closedir, stream)

        def next_name():
            entry = libc.readdir(stream)
            return ctypes.string_at(entry + 19) if entry else None

        places = [(libc.telldir(stream), next_name()) for _ in range(1102)]
        for place, name in (places[10], places[1090], places[0], places[500]):
            libc.seekdir(stream, ctypes.c_long(place))
            self.assertEqual(next_name(), name)

    # --- Locks

    def description_lock_ends(self, one, two):
        holder = os.open(f"{one}/file", os.O_CREAT | os.O_RDWR)
        lock_description(holder)
        os.close(os.dup(holder))
        other = self.opened(f"{two}/file", os.O_RDWR)
        with self.fails_with(errno.EAGAIN):
            lock_description(other)
        os.close(holder)

        def gets_lock():
            with contextlib.suppress(BlockingIOError):
                return lock_description(other)
            return False

        wait_until("the lock has ended", gets_lock)

    def signal_ends_a_wait(self, one, two):
        holder = self.opened(f"{one}/file", os.O_CREAT | os.O_RDWR)
        fcntl.flock(holder, fcntl.LOCK_EX)
        for _ in range(5):
            self.assertEqual(run(["flock", "-w", "0.1", f"{two}/file", "true"], timeout=60).returncode, 1)
        waiter = spawn(["flock", f"{two}/file", "true"])
        waiter.send_signal(signal.SIGKILL)
        waiter.wait(60)
        fcntl.flock(holder, fcntl.LOCK_UN)
        self.assertEqual(run(["flock", f"{one}/file", "true"], timeout=60).returncode, 0)

    def lock_shows_new_content(self, one, two):
        put(f"{one}/file", b"0" * 65536)
        descriptors = [self.opened(f"{mount}/file", os.O_RDWR) for mount in (one, two)]
        for turn in range(1, 10):
            mine, other = descriptors[turn % 2], descriptors[1 - turn % 2]
            fcntl.lockf(mine, fcntl.LOCK_EX)
            self.assertEqual(os.pread(mine, 1, 0), b"%d" % (turn - 1))
            os.pwrite(mine, b"%d" % turn * 65536, 0)
            os.pread(other, 1, 0)
            fcntl.lockf(mine, fcntl.LOCK_UN)


def load_tests(loader, _tests, _pattern):
    return unittest.TestSuite(loader.loadTestsFromTestCase(Guarantees))


if __name__ == "__main__":
    main()
