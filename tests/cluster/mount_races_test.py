"""Races between a mount's programs and a change of size or a moved directory, on the real kernel.

Some fail only on an older kernel, or one that preempts system calls. `make test-long PART=preemption` has both."""
import itertools
import mmap
import os
import random
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

# isort: split
from harness import long_running, main, wait_until
from mount_guarantees_test import ROUNDS, get, put
from mount_test import FORK, MountTest, checked

LINE = b"y" * 19 + b"\n"


def close_after_unmount(descriptor):
    with suppress(OSError):  # The flush fails with ENOTCONN.
        os.close(descriptor)


class TwoMounts(MountTest):
    def setUp(self):
        self.nodes = self.cluster(size=1).start()
        self.nodes.await_ready()
        self.here, self.there = f"{self.mount_here()}/log", f"{self.mount(self.nodes, 'there', '--timeout=60s')}/log"

    def mount_here(self):
        return self.mount(self.nodes, "here", "--timeout=60s")

    def opened(self, path, flags):
        descriptor = os.open(path, flags)
        self.addCleanup(os.close, descriptor)
        return descriptor


class Readers(TwoMounts):
    def make_stall(self, readers):
        """Returns a context manager, at whose start the readers lose their CPU at a random instruction."""
        cpus = os.sched_getaffinity(readers[0].pid)
        wanted, taken = FORK.Semaphore(0), FORK.Semaphore(0)

        def preempt():
            os.sched_setaffinity(0, cpus)
            os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
            while wanted.acquire():
                taken.release()
                end = time.monotonic() + 0.1
                while time.monotonic() < end:
                    pass

        @contextmanager
        def stalled():
            wanted.release()
            self.assertTrue(taken.acquire(timeout=60))
            yield

        rival = FORK.Process(target=preempt)
        rival.start()
        self.addCleanup(rival.join)
        self.addCleanup(rival.kill)
        return stalled

    def grow_under_preempted_readers(self, grow):
        """Readers keep reading the cached last page, and stall while `grow` runs."""
        put(self.there, LINE)
        done, zeros, reads = FORK.RawValue("b"), FORK.RawValue("i"), FORK.RawValue("q")

        def keep_reading():
            file = os.open(self.here, os.O_RDONLY)
            while not done.value:
                end = os.fstat(file).st_size - 1
                if any(0 in os.pread(file, 200, end) for _ in range(200)):
                    zeros.value += 1
                reads.value += 1

        readers = [FORK.Process(target=keep_reading) for _ in range(8)]
        try:
            for reader in readers:
                reader.start()
                os.sched_setaffinity(reader.pid, {min(os.sched_getaffinity(0))})
            stalled = self.make_stall(readers)
            for _ in range(4 * ROUNDS):
                time.sleep(0.2)
                with stalled():
                    grow()
        finally:
            done.value = True
            for reader in readers:
                reader.join()
        self.assertEqual([reader.exitcode for reader in readers], [0] * len(readers))
        self.assertGreater(reads.value, 0)
        self.assertEqual(zeros.value, 0)

    def append_twice(self):
        log = os.open(self.here, os.O_WRONLY | os.O_APPEND)
        os.write(log, LINE)
        os.write(log, LINE)
        os.close(log)

    def append_there(self):
        with open(self.there, "ab") as log:
            log.write(LINE)

    @long_running
    def test_preempted_readers_get_no_zeros_from_local_appends(self):
        self.grow_under_preempted_readers(self.append_twice)

    @long_running
    def test_preempted_readers_get_no_zeros_from_another_clients_appends(self):
        self.grow_under_preempted_readers(lambda: (self.append_there(), os.stat(self.here)))

    @long_running
    def test_preempted_readers_get_no_zeros_from_a_write_after_an_invalidation(self):
        def rewrite_and_extend():
            with open(self.there, "r+b") as file:
                file.write(b"x")
            with open(self.here, "r+b", 0) as file:
                file.seek(0, os.SEEK_END)
                file.write(LINE)

        self.grow_under_preempted_readers(rewrite_and_extend)


class HiddenReaders(Readers):
    """The mount has a PID namespace of its own, as in a container."""

    def mount_here(self):
        return self.mount_in_container(self.nodes, "here")

    def test_a_follower_gets_local_and_remote_appends(self):
        put(self.here, LINE)
        reader, log = self.opened(self.here, os.O_RDONLY), self.opened(self.here, os.O_WRONLY | os.O_APPEND)
        for number in range(300):  # They cross a page boundary.
            self.assertEqual(os.read(reader, 100), LINE)
            if number % 3:
                os.write(log, LINE)
                os.fsync(log)
            else:
                self.append_there()
                get(self.here)

    def test_tail_follows_appends_from_two_mounts(self):
        put(self.here, LINE)
        command = "timeout", "120", "tail", "-c+1", "-F", "-s.01", self.here
        with subprocess.Popen(command, stdout=subprocess.PIPE) as tail:
            try:
                with ThreadPoolExecutor(2) as pool:
                    list(pool.map(lambda append: [append() for _ in range(50)], (self.append_twice, self.append_there)))
                self.assertEqual(tail.stdout.read(151 * len(LINE)), 151 * LINE)
            finally:
                tail.terminate()

    def test_a_mount_that_is_stopped_stores_mapped_pages(self):
        for page in range(3):
            put(f"{self.here}-{page}", b"." * (2 * mmap.PAGESIZE + 100))
            mapped = mmap.mmap(file := os.open(f"{self.here}-{page}", os.O_RDWR), 0)
            self.addCleanup(mapped.close)
            self.addCleanup(close_after_unmount, file)
            mapped[page * mmap.PAGESIZE] = ord("m")
        top = os.path.dirname(self.here)
        os.kill(int(checked("pgrep", "-nf", f"sandstore mount .* {top}$")), signal.SIGTERM)
        wait_until("it is unmounted", lambda: f" {top} " not in Path("/proc/mounts").read_text())
        for page in range(3):
            self.assertEqual(get(f"{self.there}-{page}").index(b"m"), page * mmap.PAGESIZE)

    def test_a_file_grows_while_its_last_page_is_mapped(self):
        put(self.here, LINE)
        with mmap.mmap(self.opened(self.here, os.O_RDONLY), 0, prot=mmap.PROT_READ) as mapped:
            self.assertEqual(mapped[:], LINE)
            self.append_there()
            self.assertEqual(get(self.here), 2 * LINE)


class LimitedReaders(Readers):
    """The readers are hidden. Their container has used up its CPU limit, and stands still for a second."""

    mount_here = HiddenReaders.mount_here

    def make_stall(self, readers):
        group = Path(self.nodes.folder) / "cgroup"
        group.mkdir()
        checked("mount", "-t", "cgroup2", "none", group)
        self.addCleanup(checked, "umount", group)
        (group / "cgroup.subtree_control").write_text("+cpu")
        limited = group / f"sandstore-test-{os.getpid()}"
        limited.mkdir()
        self.addCleanup(limited.rmdir)
        for reader in readers:
            (limited / "cgroup.procs").write_text(str(reader.pid))

        @contextmanager
        def stalled():
            (limited / "cpu.max").write_text("1000 1000000")
            time.sleep(0.05)
            release = threading.Timer(1, (limited / "cpu.max").write_text, ["max"])
            release.start()
            try:
                yield
            finally:
                release.join()

        return stalled


class Races(TwoMounts):
    def find_moved_directories(self, change):
        """Another client moves directories out of `old`, while a program here keeps calling `change`. Half are open."""
        here, there = os.path.dirname(self.here), os.path.dirname(self.there)
        for name in "old", "new":
            os.mkdir(f"{there}/{name}")
        done = threading.Event()

        def keep_changing():
            for number in itertools.takewhile(lambda _: not done.is_set(), itertools.count()):
                change(here, number)

        with ThreadPoolExecutor(1) as pool:
            changer = pool.submit(keep_changing)
            try:
                for number in range(2 * ROUNDS):
                    os.mkdir(f"{there}/old/job-{number}")
                    put(f"{there}/old/job-{number}/result", LINE)
                    os.stat(f"{here}/old/job-{number}/result")
                    kept = self.opened(f"{here}/old/job-{number}", os.O_RDONLY) if number % 2 else None
                    os.rename(f"{there}/old/job-{number}", f"{there}/new/job-{number}")
                    self.assertEqual(get(f"{here}/new/job-{number}/result"), LINE)
                    if kept is not None:
                        self.assertEqual(os.readlink(f"/proc/self/fd/{kept}"), f"{here}/new/job-{number}")
            finally:
                done.set()
            changer.result()

    def find_directories_that_left_a_busy_one(self):
        self.find_moved_directories(lambda top, number: os.mknod(f"{top}/old/{number}"))

    def keep_running(self, disturb):
        process = FORK.Process(target=disturb)
        process.start()
        self.addCleanup(process.join)
        self.addCleanup(process.kill)

    def test_a_directory_is_found_after_it_has_left_a_busy_one(self):
        self.find_directories_that_left_a_busy_one()

    def test_a_moved_directory_is_found_while_the_node_stalls(self):
        node = self.nodes.nodes[0].child.pid

        def keep_stopping():
            while True:
                os.kill(node, signal.SIGSTOP)
                time.sleep(0.6 if random.random() < 0.01 else 0.001)
                os.kill(node, signal.SIGCONT)
                time.sleep(random.random() / 1000)

        self.addCleanup(os.kill, node, signal.SIGCONT)
        self.keep_running(keep_stopping)
        self.find_directories_that_left_a_busy_one()

    @long_running
    def test_a_moved_directory_is_found_while_the_programs_wait_for_a_cpu(self):
        def keep_preempting():
            os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
            while True:
                time.sleep(random.random() * 0.02)
                end = time.monotonic() + 0.15
                while time.monotonic() < end:
                    pass

        cpus = os.sched_getaffinity(0)
        self.addCleanup(os.sched_setaffinity, 0, cpus)
        os.sched_setaffinity(0, {min(cpus)})
        self.keep_running(keep_preempting)
        self.find_directories_that_left_a_busy_one()

    def test_a_moved_directory_is_found_beside_renames_between_others(self):
        put(self.here, b"")
        os.mkdir(f"{self.here}.d")
        paths = self.here, f"{self.here}.d/log"
        self.find_moved_directories(lambda _, number: os.rename(paths[number % 2], paths[1 - number % 2]))

    def test_the_old_name_of_a_renamed_directory_is_missing(self):
        """Before Linux 6.14, a lookup that the mount reads late can carry the name that its entry has got since."""
        here, there = os.path.dirname(self.here), os.path.dirname(self.there)
        os.mkdir(f"{there}/0000")
        put(f"{there}/0000/file", LINE)
        os.setpriority(os.PRIO_PROCESS, int(checked("pgrep", "-f", f"sandstore mount {here} ").split()[0]), 10)

        def exists(number):
            time.sleep(random.random() * 0.004)
            try:
                return bool(os.stat(f"{here}/{number:04}/file"))
            except FileNotFoundError:
                return False

        with ThreadPoolExecutor(2) as pool:
            for number in range(10 * ROUNDS):
                os.rename(f"{there}/{number:04}", f"{there}/{number + 1:04}")
                self.assertEqual(list(pool.map(exists, (number + 1, number))), [True, False], number)
                self.assertTrue(exists(number + 1))

    def test_an_open_beside_overwriters_follows_truncations(self):
        put(self.there, b"x" * 1500)
        done = threading.Event()

        def overwrite(file):
            while not done.wait(random.random() / 1000):
                os.pwrite(file, b"y" * 100, random.randrange(1400))

        files = [self.opened(self.here, os.O_WRONLY) for _ in range(2)]
        with ThreadPoolExecutor(len(files)) as pool:
            writers = [pool.submit(overwrite, file) for file in files]
            try:
                for _ in range(10 * ROUNDS):
                    with open(self.there, "ab") as log:
                        log.write(b"x" * random.choice((100, 3000, 9000)) + b"old")
                    self.assertEqual(get(self.here)[-3:], b"old")
                    os.truncate(self.there, 1500)
                    with open(self.here, "rb", 0) as file:
                        self.assertEqual((os.fstat(file.fileno()).st_size, len(file.read())), (1500, 1500))
            finally:
                done.set()
            for writer in writers:
                writer.result()


if __name__ == "__main__":
    main()
