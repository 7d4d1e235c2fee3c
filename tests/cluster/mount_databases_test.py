"""Embedded databases and shared mappings on two mounts, and the ways to make a whole mount durable."""
import contextlib
import ctypes.util
import errno
import fcntl
import json
import mmap
import os
import re
import signal
import sqlite3
import subprocess
import sys
import unittest
import urllib.request
from pathlib import Path

# isort: split
from harness import free_port, main, spawn, wait_until
from mount_test import MountTest, close_what_is_gone

# Each connection needs a process of its own, because POSIX locks belong to the process.
SQLITE = """
import sqlite3, sys
database = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=60)
for line in sys.stdin:
    try:
        print(database.execute(line).fetchall(), flush=True)
    except sqlite3.Error as error:
        print(error, flush=True)
database.close()
"""
LMDB = """
import ctypes, sys
lmdb, environment = ctypes.CDLL("liblmdb.so.0"), ctypes.c_void_p()
lmdb.mdb_env_create(ctypes.byref(environment))
for flags in sys.stdin:
    print(lmdb.mdb_env_open(environment, sys.argv[1].encode(), int(flags), 0o644), flush=True)
lmdb.mdb_env_close(environment)
"""
LOCKER = """
import fcntl, sys
file = open(sys.argv[1], "a+")
for kind in sys.stdin:
    try:
        print(fcntl.lockf(file, int(kind), 1) or 0, flush=True)
    except OSError as error:
        print(error.errno, flush=True)
"""
MDB_NOSUBDIR, MDB_RDONLY = 0x4000, 0x20000


def send(process, line):
    print(line, file=process.stdin, flush=True)


def ask(process, *lines):
    """Returns the response to the last line."""
    for line in lines:
        send(process, line)
        response = process.stdout.readline().strip()
    return response


class TwoMounts(MountTest):
    def setUp(self):
        self.nodes = self.cluster(size=1).start()
        self.nodes.await_ready()
        self.one, self.two = (Path(self.mount(self.nodes, name, "--timeout=60s")) for name in ("one", "two"))

    def start(self, script, path):
        process = spawn([sys.executable, "-c", script, path], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def described(self, mount):
        def find():
            listed = json.loads(self.nodes.sandstore("cluster", "mounts", "--json").stdout)
            return next((each for each in listed if each["mount_point"] == str(mount)), None)
        wait_until("the mount is registered", find)
        return find()

    @contextlib.contextmanager
    def paused_and_evicted(self, path):
        mount = self.described(path)
        os.kill(mount["pid"], signal.SIGSTOP)
        try:
            self.assertEqual(self.nodes.sandstore("cluster", "evict", str(mount["id"])).returncode, 0)
            yield
        finally:
            os.kill(mount["pid"], signal.SIGCONT)

    def rows(self, path):
        with contextlib.closing(sqlite3.connect(path)) as database:
            self.assertEqual(database.execute("pragma integrity_check").fetchall(), [("ok",)])
            return sorted(value for value, in database.execute("select * from t"))


class Databases(TwoMounts):
    def test_a_wal_database_is_open_on_one_mount_at_a_time(self):
        first, local, remote = (self.start(SQLITE, mount / "db") for mount in (self.one, self.one, self.two))
        self.assertEqual(ask(first, "pragma journal_mode=wal", "create table t(v)", "insert into t values(1)"), "[]")
        self.assertEqual(ask(local, "insert into t values(2)"), "[]")
        first.communicate()
        self.assertEqual(ask(remote, "insert into t values(0)"), "locking protocol")
        send(remote, "insert into t values(4)")
        self.assertEqual(ask(local, "pragma synchronous=off", "insert into t values(3)"), "[]")
        local.communicate()
        self.assertEqual(remote.communicate()[0], "[]\n")
        self.assertEqual(self.rows(self.one / "db"), [1, 2, 3, 4])

    def test_an_evicted_mount_does_not_write_the_log_or_journal(self):
        for mode in "wal", "delete", "persist":
            with self.subTest(mode):
                stale, new = (self.start(SQLITE, mount / mode) for mount in (self.one, self.two))
                ask(stale, f"pragma journal_mode={mode}", "create table t(v)", "insert into t values(1)")
                self.assertEqual(ask(stale, "begin immediate", "select * from t"), "[(1,)]")
                with self.paused_and_evicted(self.one):
                    self.assertEqual(ask(new, "insert into t values(2)"), "[]")
                output = stale.communicate("insert into t values(0)\ncommit\n")[0]
                # Linux reports the EIO of a mapped page as SIGBUS.
                self.assertTrue("disk I/O error" in output or stale.returncode == -signal.SIGBUS, output)
                new.kill()
                new.wait()
                self.assertEqual(self.rows(self.two / mode), [1, 2])

    def test_a_lost_lock_fences_the_other_files_of_its_database(self):
        for lock, data in ("lock.mdb", "data.mdb"), ("x-lock", "x"), ("LOCK", "000003.log"), ("db", "db-wal"):
            with self.subTest(data):
                holder = self.start(LOCKER, self.one / lock)
                self.assertEqual(ask(holder, fcntl.LOCK_EX), "0")
                with self.paused_and_evicted(self.one):
                    (self.two / data).write_bytes(b"new")
                with self.assertRaisesRegex(OSError, "Input/output"), open(self.one / data, "r+b") as file:
                    file.write(b"old")
                self.assertRaisesRegex(OSError, "Input/output", os.truncate, self.one / data, 0)
                self.assertRaisesRegex(OSError, "Input/output", os.unlink, self.one / data)
                self.assertEqual((self.two / data).read_bytes(), b"new")
                holder.communicate()
                (self.one / data).unlink()

    def test_a_process_can_hold_the_lock_for_another_that_has_the_mapping(self):
        (self.one / "file").write_bytes(b"old")
        holder = self.start(LOCKER, self.one / "file")
        with open(self.one / "file", "r+b") as file, mmap.mmap(file.fileno(), 0) as page:
            ask(holder, fcntl.LOCK_EX)
            page[:] = b"new"
            ask(holder, fcntl.LOCK_UN)
            self.assertEqual((self.two / "file").read_bytes(), b"new")

    @unittest.skipUnless(ctypes.util.find_library("lmdb"), "needs liblmdb0")
    def test_an_lmdb_database_is_open_on_one_mount_at_a_time(self):
        for name, flags in (".", 0), ("file", MDB_NOSUBDIR):
            users = [self.start(LMDB, mount / name) for mount in (self.one, self.one, self.two)]
            self.assertEqual([int(ask(user, flags)) for user in users], [0, 0, errno.EAGAIN])
            for user in users:
                user.communicate()
            self.assertEqual(ask(self.start(LMDB, self.two / name), flags), "0")

    @unittest.skipUnless(ctypes.util.find_library("lmdb"), "needs liblmdb0")
    def test_readers_share_an_lmdb_database_in_a_snapshot_or_on_read_only_mounts(self):
        (self.one / "data").mkdir()
        self.assertEqual(ask(self.start(LMDB, self.one / "data"), 0), "0")
        self.nodes.fs("snapshot", "/data", "now")
        read_only = Path(self.mount(self.nodes, "read-only", "-o", "ro"))
        snapshot = "data/.snapshots/now"
        places = self.one / snapshot, self.two / snapshot, read_only / "data", self.two / "data"
        self.assertEqual([int(ask(self.start(LMDB, place), MDB_RDONLY)) for place in places], [0, 0, 0, errno.EAGAIN])

    def test_joining_a_user_that_has_just_left_works_unless_another_mount_has_taken_over(self):
        alone = fcntl.LOCK_EX | fcntl.LOCK_NB
        first, late, remote = (self.start(LOCKER, mount / "lock.mdb") for mount in (self.one, self.one, self.two))
        for takes_over in False, True:
            self.assertEqual([int(ask(user, alone)) for user in (first, late)], [0, errno.EAGAIN])
            ask(first, fcntl.LOCK_UN)
            if takes_over:
                self.assertEqual(ask(remote, alone, fcntl.LOCK_SH), "0")
            self.assertEqual(int(ask(late, fcntl.LOCK_SH)), errno.EAGAIN if takes_over else 0)
            ask(late, fcntl.LOCK_UN)

    def test_other_programs_share_a_lock_on_a_file_with_a_similar_name(self):
        for mount in self.one, self.two:
            self.assertEqual(ask(self.start(LOCKER, mount / "build-lock"), fcntl.LOCK_SH), "0")

    def test_the_next_lock_holder_sees_changes_to_a_mapping(self):
        (self.one / "counter").write_bytes(bytes(4096))
        files = [self.enterContext(open(mount / "counter", "r+b")) for mount in (self.one, self.two)]
        pages = [self.enterContext(mmap.mmap(file.fileno(), 0)) for file in files]
        endings = [(fcntl.flock, lambda file: fcntl.flock(file, fcntl.LOCK_UN)),
                   (fcntl.lockf, lambda file: fcntl.lockf(file, fcntl.LOCK_UN)),
                   (fcntl.lockf, lambda file: fcntl.lockf(file, fcntl.LOCK_SH)),
                   (fcntl.lockf, lambda file: os.close(os.dup(file.fileno())))]
        for count in range(16):
            lock, end = endings[count // 4]
            writer, reader = count % 2, 1 - count % 2
            lock(files[writer], fcntl.LOCK_EX)
            pages[writer][0] += 1
            end(files[writer])
            lock(files[reader], fcntl.LOCK_SH)
            self.assertEqual(pages[reader][0], count + 1)
            for file in files:
                lock(file, fcntl.LOCK_UN)


class WholeMount(TwoMounts):
    def opened(self, path, flags):
        descriptor = os.open(path, flags)
        self.addCleanup(close_what_is_gone, descriptor)
        return descriptor

    def test_fsync_of_the_mount_point_stores_open_files(self):
        process = self.described(self.one)["pid"]
        (self.one / "new").mkdir()
        for name, flags in ("log", os.O_APPEND), ("new/file", 0):
            os.write(self.opened(self.one / name, os.O_CREAT | os.O_WRONLY | flags), b"written")
        os.fsync(self.opened(self.one, os.O_RDONLY))
        os.kill(process, signal.SIGKILL)
        self.assertEqual([(self.two / name).read_bytes() for name in ("log", "new/file")], [b"written"] * 2)

    def test_fsync_of_the_mount_point_reports_a_refused_write_once(self):
        (self.one / "small").mkdir()
        os.setxattr(self.one / "small", "sandstore.quota.bytes", b"1")
        root, file = self.opened(self.one, os.O_RDONLY), self.opened(self.one / "small/file", os.O_CREAT | os.O_WRONLY)
        os.write(file, b"too much")
        self.assertRaisesRegex(OSError, "quota", os.fsync, root)
        os.fsync(root)
        self.assertRaisesRegex(OSError, "quota", os.fsync, file)

    def test_a_move_to_fuse_syncs_each_file(self):
        port = free_port()
        mount = self.mount(self.nodes, "counted", f"--http-listen=127.0.0.1:{port}")
        source = self.cluster(size=1).start()
        source.await_ready()
        for number in range(5):
            self.assertEqual(source.sandstore("cp", "-", f":/tree/{number}", input=b"content").returncode, 0)
        moved = source.sandstore("mv", "-r", ":/tree", f"{mount}/tree")
        self.assertEqual(moved.returncode, 0, moved.stderr)
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as metrics:
            counts = re.findall(rb'_count{api="mount",op="sync",code="ok"} (\d+)', metrics.read())
        self.assertGreaterEqual(sum(map(int, counts)), 5 + 1)


if __name__ == "__main__":
    main()
