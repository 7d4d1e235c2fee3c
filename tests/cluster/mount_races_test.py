"""Races between a mount's programs and a change of size or a moved directory, on the real kernel.

Some fail only on an older kernel, or one that preempts system calls. `make test-long PART=preemption` has both."""
import itertools
import os
import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor

# isort: split
from harness import long_running, main
from mount_guarantees_test import ROUNDS, get, put
from mount_test import FORK, MountTest, checked

LINE = b"y" * 19 + b"\n"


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
    def grow_under_preempted_readers(self, grow):
        """Readers keep reading the cached last page, and lose their CPU at a random instruction while `grow` runs."""
        put(self.there, LINE)
        done, zeros, reads = FORK.RawValue("b"), FORK.RawValue("i"), FORK.RawValue("q")
        cpu = min(os.sched_getaffinity(0))
        wanted, taken = FORK.Semaphore(0), FORK.Semaphore(0)

        def keep_reading():
            os.sched_setaffinity(0, {cpu})
            file = os.open(self.here, os.O_RDONLY)
            while not done.value:
                end = os.fstat(file).st_size - 1
                if any(0 in os.pread(file, 200, end) for _ in range(200)):
                    zeros.value += 1
                reads.value += 1

        def preempt():
            os.sched_setaffinity(0, {cpu})
            os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
            while wanted.acquire() and not done.value:
                taken.release()
                end = time.monotonic() + 0.1
                while time.monotonic() < end:
                    pass

        children = [FORK.Process(target=target) for target in [preempt] + [keep_reading] * 8]
        for child in children:
            child.start()
        try:
            for _ in range(4 * ROUNDS):
                time.sleep(0.2)
                wanted.release()
                self.assertTrue(taken.acquire(timeout=60))
                grow()
        finally:
            done.value = True
            wanted.release()
            for child in children:
                child.join()
        self.assertEqual([child.exitcode for child in children], [0] * len(children))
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

    def test_a_reader_does_not_make_each_append_wait(self):
        put(self.here, LINE)
        reader, log = self.opened(self.here, os.O_RDONLY), self.opened(self.here, os.O_WRONLY | os.O_APPEND)
        for number in range(100):
            self.assertEqual(os.read(reader, 100), LINE)
            os.write(log, LINE)
            # An append that has waited for its reader instead is still buffered.
            self.assertEqual(os.stat(self.there).st_size, (number + 2) * len(LINE))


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

    def test_a_directory_is_found_after_it_has_left_a_busy_one(self):
        self.find_moved_directories(lambda top, number: os.mknod(f"{top}/old/{number}"))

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
