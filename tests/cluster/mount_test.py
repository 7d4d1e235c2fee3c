"""A mounted cluster under programs that people have: what they made of it must be right, also when the leader is killed
meanwhile, and two mounts must see each other as mount.md says. Left out where this machine has no /dev/fuse."""
import contextlib
import errno
import fcntl
import glob
import hashlib
import mailbox
import multiprocessing
import os
import shutil
import signal
import sqlite3
import subprocess
import tempfile
import time
import unittest
import urllib.request

from harness import (SANDSTORE, SOURCE_DIR, ClusterTest, clean_environment, free_port, long_running, main, run,
                     spawn, wait_until)

MIB = 1 << 20
FORK = multiprocessing.get_context("fork")  # The other start methods cannot run a local function.


def can_mount():
    try:
        os.close(os.open("/dev/fuse", os.O_RDWR))
    except OSError:
        return False
    return os.geteuid() == 0


def checked(*command, **options):
    done = run(command, timeout=300, **options)
    if done.returncode != 0:
        said = done.stdout.decode()[-2000:] + done.stderr.decode()[-2000:]
        raise AssertionError(f"{command}: {done.returncode}\n{said}")
    return done.stdout


def digests(root):
    """Path -> what it is: for comparing two trees."""
    found = {}
    for folder, folders, files in os.walk(root):
        for name in folders + files:
            path = os.path.join(folder, name)
            status = os.lstat(path)
            content = b""
            if os.path.islink(path):
                content = os.readlink(path).encode()
            elif os.path.isfile(path):
                with open(path, "rb") as file:
                    content = file.read()
            found[os.path.relpath(path, root)] = (oct(status.st_mode), hashlib.sha256(content).hexdigest())
    return found


def close_what_is_gone(file):
    """Of a mount that was killed."""
    try:
        os.close(file)
    except OSError:
        pass


def kill_mount(directory):
    """Ends what serves it, without a goodbye to the cluster; False: nothing did."""
    found = run(["pgrep", "-f", f"sandstore mount {directory} "]).stdout.split()
    for process in found:
        with contextlib.suppress(ProcessLookupError):  # It has just ended by itself.
            os.kill(int(process), signal.SIGKILL)
    return bool(found)


def unmount(directory):
    run(["umount", "-l", directory])
    kill_mount(directory)  # It would wait for a cluster that goes next.


@unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
class MountTest(ClusterTest):
    def mount(self, cluster, name="mnt", *options):
        directory = os.path.join(cluster.folder, name)
        os.makedirs(directory, exist_ok=True)
        done = cluster.sandstore("mount", directory, "-o", "allow_other", *options)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        self.addCleanup(unmount, directory)
        return directory

    def mount_in_container(self, cluster, name="contained"):
        """The mount sees neither its callers nor their descriptors."""
        directory = os.path.join(cluster.folder, name)
        os.mkdir(directory)
        process = spawn(["unshare", "--pid", "--fork", "--kill-child", SANDSTORE, "mount", "-f", "--timeout=60s",
                         cluster.servers(), directory], stdout=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.addCleanup(run, ["umount", "-l", "-c", directory])
        wait_until("it is mounted", lambda: os.path.ismount(directory))
        return directory

    def hand_over_ten_times(self, cluster, directory, progress, *options):
        for _ in range(10):
            before = progress()
            wait_until("the program makes progress", lambda before=before: progress() != before)
            done = cluster.sandstore("mount", directory, "-o", "allow_other,takeover", *options)
            self.assertEqual(done.returncode, 0, done.stderr.decode())

    def mounted_cluster(self, **flags):
        cluster = self.cluster(**flags).start()
        cluster.await_ready()
        return cluster, self.mount(cluster)


POSTGRES = max(glob.glob("/usr/lib/postgresql/*/bin"), default="")


@long_running
@unittest.skipUnless(POSTGRES, "needs PostgreSQL")
class Postgres(MountTest):
    """It trusts a file system with everything: renames, fsync, sparse files, shared buffers."""

    def as_postgres(self, program, *arguments):
        return checked("runuser", "-u", "postgres", "--", f"{POSTGRES}/{program}", *arguments, cwd="/")

    def test_no_transaction_is_lost_though_the_leader_is(self):
        cluster, mounted = self.mounted_cluster()
        os.chmod(cluster.folder, 0o755)
        data = f"{mounted}/data"
        sockets = f"{cluster.folder}/sockets"
        for folder in (data, sockets):
            os.mkdir(folder)
            shutil.chown(folder, "postgres", "postgres")
        self.as_postgres("initdb", "-D", data, "-A", "trust")
        control = ["-D", data, "-w", "-t", "120", "-l", f"{sockets}/log", "-o", f"-k {sockets} -c listen_addresses="]
        self.as_postgres("pg_ctl", "start", *control)
        self.addCleanup(run, ["runuser", "-u", "postgres", "--", f"{POSTGRES}/pg_ctl", "stop", "-m", "immediate", "-D",
                              data], cwd="/")
        self.as_postgres("pgbench", "-h", sockets, "-i", "-q", "postgres")
        bench = spawn(["runuser", "-u", "postgres", "--", f"{POSTGRES}/pgbench", "-h", sockets, "-c", "4", "-T", "30",
                       "postgres"], stdout=subprocess.PIPE, cwd="/")
        balance = "select sum(bbalance) from pgbench_branches"
        count = "select count(*) from pgbench_history"
        ask = lambda what: self.as_postgres("psql", "-h", sockets, "-Atc", what, "postgres").decode().strip()
        wait_until("transactions are done", lambda: int(ask(count)) > 100)
        self.hand_over_ten_times(cluster, mounted, lambda: ask(count))
        cluster.leader().kill()
        said = bench.communicate()[0].decode()
        self.assertEqual(bench.returncode, 0, said)
        self.assertIn("number of failed transactions: 0 ", said)
        # As after a power cut: what it had acknowledged must be in its log.
        done = int(ask(count))
        self.as_postgres("pg_ctl", "stop", "-m", "immediate", "-D", data)
        self.as_postgres("pg_ctl", "start", *control)
        self.assertEqual(int(ask(count)), done)
        self.assertEqual(ask(balance), ask("select sum(delta) from pgbench_history"))
        self.assertEqual(ask(balance), ask("select sum(abalance) from pgbench_accounts"))


class Model(MountTest):
    def test_random_operations_give_what_they_give_on_a_local_disk(self):
        _, mounted = self.mounted_cluster()
        # TMPDIR may be a tmpfs, which lacks some modes of fallocate.
        plain = os.path.join(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-", dir="/var/tmp")),
                             "plain")
        os.makedirs(plain)
        operations = os.environ.get("SANDSTORE_TEST_OPERATIONS")  # Only a run of a chosen length draws a new seed.
        options = ["--operations", operations] if operations else ["--operations", "3000", "--seed", "1"]
        done = run(["python3", os.path.join(SOURCE_DIR, "tests", "cluster", "mount_model.py"), plain, mounted,
                    *options], timeout=3600)
        self.assertEqual(done.returncode, 0, done.stdout.decode() + done.stderr.decode())


class Programs(MountTest):
    @long_running
    def test_git_and_a_compiler_work_on_it(self):
        _, mounted = self.mounted_cluster()
        copy = os.path.join(mounted, "copy")
        source = os.path.join(mounted, "source")
        os.makedirs(source)
        shutil.copytree(os.path.join(SOURCE_DIR, "runtime"), os.path.join(source, "runtime"))
        identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
        checked("git", "init", "-q", source)
        checked("git", "-C", source, "add", ".")
        checked("git", "-C", source, *identity, "commit", "-q", "-m", "all")
        checked("git", "clone", "-q", "--no-local", source, copy)
        checked("git", "-C", copy, "fsck", "--strict")
        checked("git", "-C", copy, "gc", "-q", "--aggressive")
        self.assertEqual(checked("git", "-C", copy, "status", "--porcelain"), b"")
        self.assertEqual(digests(os.path.join(source, "runtime")), digests(os.path.join(copy, "runtime")))
        project = os.path.join(mounted, "project")
        os.makedirs(project)
        with open(os.path.join(project, "Makefile"), "w", encoding="ascii") as makefile:
            makefile.write("objects = $(patsubst %.c,%.o,$(wildcard *.c))\nprogram: $(objects)\n\t$(CC) -o $@ $^\n")
        for number in range(20):
            with open(os.path.join(project, f"f{number}.c"), "w", encoding="ascii") as file:
                file.write(f"int f{number}(void) {{ return {number}; }}\n")
        with open(os.path.join(project, "main.c"), "w", encoding="ascii") as file:
            file.write("#include <stdio.h>\n" + "".join(f"int f{number}(void);\n" for number in range(20)) +
                       "int main(void) { printf(\"%d\\n\", " + " + ".join(f"f{number}()" for number in range(20)) +
                       "); }\n")
        checked("make", "-C", project, "-j2")
        self.assertEqual(checked(os.path.join(project, "program")), b"190\n")
        self.assertIn(b"up to date", checked("make", "-C", project))

    @long_running
    def test_archives_come_back_as_they_were(self):
        cluster, mounted = self.mounted_cluster()
        tree = os.path.join(cluster.folder, "tree")
        shutil.copytree(os.path.join(SOURCE_DIR, "docs"), tree)
        os.symlink("images/nowhere", os.path.join(tree, "link"))
        os.link(os.path.join(tree, "guides", "mount.md"), os.path.join(tree, "other name"))
        os.chmod(os.path.join(tree, "guides", "mount.md"), 0o640)
        archive = os.path.join(mounted, "tree.tar")
        unpacked = os.path.join(mounted, "unpacked")
        os.makedirs(unpacked)
        checked("tar", "-C", tree, "-cf", archive, ".")
        checked("tar", "-C", unpacked, "-xpf", archive)
        self.assertEqual(digests(tree), digests(unpacked))
        synced = os.path.join(mounted, "synced")
        checked("rsync", "-aHX", tree + "/", synced)
        self.assertEqual(digests(tree), digests(synced))
        self.assertEqual(os.stat(os.path.join(synced, "guides", "mount.md")).st_nlink, 2)
        self.assertEqual(checked("rsync", "-aHXi", "--checksum", tree + "/", synced), b"", "nothing is left to be done")

    @long_running
    def test_written_blocks_are_read_back(self):
        _, mounted = self.mounted_cluster()
        checked("fio", "--name=verify", f"--directory={mounted}", "--size=32m", "--bsrange=512-256k", "--rw=randrw",
                "--verify=crc32c", "--verify_fatal=1", "--verify_state_save=0", "--numjobs=2", "--fsync=50",
                "--randseed=7")

    def test_a_database_survives_the_leader(self):
        cluster, mounted = self.mounted_cluster()
        for journal in ("wal", "delete"):
            path = os.path.join(mounted, f"{journal}.db")
            database = sqlite3.connect(path, timeout=60)
            database.execute(f"pragma journal_mode={journal}")
            database.execute("pragma synchronous=full")
            database.execute("create table t (id integer primary key, text text)")
            killed = None
            for number in range(200):
                if number == 100:
                    killed = cluster.await_leader()
                    killed.kill()
                with database:
                    database.execute("insert into t values (?, ?)", (number, "x" * (number * 37 % 3000)))
            database.close()
            killed.start()
            database = sqlite3.connect(path)
            self.assertEqual(database.execute("pragma integrity_check").fetchall(), [("ok",)])
            self.assertEqual(database.execute("select count(*), max(id) from t").fetchall(), [(200, 199)])
            database.close()


class Together(MountTest):
    """Two mounts of one cluster, as on two machines."""

    def setUp(self):
        self.cluster_, self.one = self.mounted_cluster()
        self.two = self.mount(self.cluster_, "two")

    def paths(self, name):
        return os.path.join(self.one, name), os.path.join(self.two, name)

    def test_what_one_has_closed_the_other_opens(self):
        one, two = self.paths("file")
        for number in range(200):
            writer, reader = (one, two) if number % 2 == 0 else (two, one)
            content = os.urandom(number * 100 + 1)
            with open(writer + ".new", "wb") as file:
                file.write(content)
            os.rename(writer + ".new", writer)  # As editors save.
            with open(reader, "rb") as file:
                self.assertEqual(file.read(), content, f"number {number}")

    def test_names_and_attributes_are_forgotten_when_the_other_changes_them(self):
        self.two = self.mount(self.cluster_, "patient", "--cache-time=1h")  # Nothing is forgotten merely by waiting.
        one, two = self.paths("file")
        self.assertFalse(os.path.exists(two))
        with open(one, "wb") as file:
            file.write(b"x")
        wait_until("the other knows the new name", lambda: os.path.exists(two))
        os.chmod(one, 0o600)
        wait_until("the other knows the new mode", lambda: os.stat(two).st_mode & 0o777 == 0o600)
        os.unlink(one)
        wait_until("the other knows that it is gone", lambda: not os.path.exists(two))

    def test_a_file_that_the_other_removes_stays_open(self):
        one, two = self.paths("file")
        with open(one, "w+b") as file:
            file.write(b"before")
            file.flush()
            os.unlink(two)
            time.sleep(0.5)  # Long enough for a cluster that forgot about it to give its room back.
            file.write(b" and after")
            file.flush()
            os.fsync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            file.seek(0)
            self.assertEqual(file.read(), b"before and after")
            self.assertEqual(os.fstat(file.fileno()).st_nlink, 0)

    def test_appended_lines_of_both_are_all_there(self):
        def append(path, who, lines):
            with open(path, "ab", buffering=0) as file:
                for number in range(lines):
                    file.write(f"{who} {number}\n".encode())
                    if number % 10 == 0:
                        os.fsync(file.fileno())

        paths = self.paths("log")
        writers = [FORK.Process(target=append, args=(path, who, 300)) for who, path in enumerate(paths)]
        for writer in writers:
            writer.start()
        for writer in writers:
            writer.join()
        with open(paths[0], "rb") as file:
            lines = file.read().decode().splitlines()
        for who in (0, 1):
            self.assertEqual([line for line in lines if line.startswith(f"{who} ")], [f"{who} {n}" for n in range(300)])

    def test_a_counter_under_a_lock_counts_right(self):
        def count(path, steps, lock):
            for _ in range(steps):
                with open(path, "r+b", buffering=0) as file:
                    lock(file, fcntl.LOCK_EX)
                    value = int(file.read() or b"0")
                    file.seek(0)
                    file.write(str(value + 1).encode())
                    os.fsync(file.fileno())
                    lock(file, fcntl.LOCK_UN)

        for lock in (fcntl.flock, fcntl.lockf):
            paths = self.paths(lock.__name__)
            with open(paths[0], "wb"):
                pass
            counters = [FORK.Process(target=count, args=(path, 50, lock)) for path in paths * 2]
            for counter in counters:
                counter.start()
            for counter in counters:
                counter.join()
            with open(paths[1], "rb") as file:
                self.assertEqual(file.read(), b"200", lock.__name__)

    @long_running
    def test_a_mailbox_that_both_deliver_to_has_all_messages(self):
        def locked(path):
            box = mailbox.mbox(path)
            try:
                box.lock()
                return (box,)  # An empty box is false.
            except mailbox.ExternalClashError:
                box.close()
                return None

        def deliver(path, who):
            for number in range(25):
                (box,) = wait_until("the mailbox is free", lambda: locked(path))
                box.add(f"From: {who}\n\nMessage {number}\n")
                box.close()  # Which unlocks it.

        paths = self.paths("mbox")
        postmen = [FORK.Process(target=deliver, args=(path, who)) for who, path in enumerate(paths)]
        for postman in postmen:
            postman.start()
        for postman in postmen:
            postman.join()
            self.assertEqual(postman.exitcode, 0)
        delivered = sorted((message["From"], message.get_payload().strip()) for message in mailbox.mbox(paths[0]))
        self.assertEqual(delivered, sorted((str(who), f"Message {n}") for who in (0, 1) for n in range(25)))

    @long_running
    def test_the_locks_of_a_killed_client_end(self):
        one, two = self.paths("file")
        held = os.open(one, os.O_CREAT | os.O_RDWR)
        self.addCleanup(close_what_is_gone, held)
        with open(two, "r+b") as wanted:
            fcntl.flock(held, fcntl.LOCK_EX)
            with self.assertRaises(BlockingIOError):
                fcntl.flock(wanted, fcntl.LOCK_EX | fcntl.LOCK_NB)
            self.assertTrue(kill_mount(self.one))
            fcntl.flock(wanted, fcntl.LOCK_EX)  # Returns when the cluster has given up on the holder.


class Trouble(MountTest):
    def test_writers_go_on_through_a_restart_of_all_nodes(self):
        cluster, mounted = self.mounted_cluster()
        # Not a thread of this process: the nodes started here inherit what it has open, and would wait for themselves.
        log = os.path.join(cluster.folder, "written")
        script = 'i=0; while printf %s "$0/$i" > "$0/$i" && echo $i; do i=$((i+1)); done'
        with open(log, "wb") as output:
            writer = spawn(["sh", "-c", script, mounted], stdout=output)

        def written():
            with open(log, "rb") as output:
                return output.read().count(b"\n")

        wait_until("files are written", lambda: written() > 20)
        for node in cluster.nodes:
            node.kill()
        for node in cluster.nodes:
            node.start()
        count = written()
        wait_until("files are written again", lambda: written() > count + 20, 60)
        writer.kill()
        writer.wait()
        for number in range(written()):
            path = os.path.join(mounted, str(number))
            with open(path, "rb") as file:
                self.assertEqual(file.read(), path.encode())

    def test_without_a_cluster_programs_are_told_and_later_go_on(self):
        cluster = self.cluster().start()
        cluster.await_ready()
        mounted = self.mount(cluster, "mnt", "--timeout=2s")
        path = os.path.join(mounted, "file")
        with open(path, "wb") as file:
            file.write(b"x")
        for node in cluster.nodes:
            node.kill()
        with self.assertRaises(OSError):
            os.mkdir(os.path.join(mounted, "directory"))
        for node in cluster.nodes:
            node.start()
        cluster.await_leader()

        def reads_again():
            with open(path, "rb") as file:
                return file.read() == b"x"

        wait_until("the file can be read again", reads_again)

    def test_whoever_waits_for_a_cluster_that_is_away_can_be_stopped(self):
        cluster = self.cluster().start()
        cluster.await_ready()
        mounted = self.mount(cluster, "mnt", "--timeout=10m", "--cache-time=0")
        for node in cluster.nodes:
            node.kill()
        child = spawn(["ls", mounted], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        child.terminate()
        self.assertNotEqual(child.wait(60), 0)

    def test_everything_may_look_to_be_somebodys(self):
        cluster, mounted = self.mounted_cluster()
        path = os.path.join(mounted, "f")
        with open(path, "wb") as file:
            file.write(b"x")
        shown = self.mount(cluster, "shown", "-o", "uid=1234,gid=1235,allow_other")
        found = os.stat(os.path.join(shown, "f"))
        self.assertEqual((found.st_uid, found.st_gid), (1234, 1235))
        self.assertEqual(os.stat(path).st_uid, 0)

    def test_snapshots_and_trash_are_directories_that_lists_do_not_show(self):
        cluster = self.cluster().start()
        cluster.await_ready()
        port = free_port()
        mounted = self.mount(cluster, "mnt", "--trash=1h", f"--http-listen=127.0.0.1:{port}")
        site = os.path.join(mounted, "site")
        os.makedirs(os.path.join(site, "pages"))
        one = os.path.join(site, "pages", "one")
        with open(one, "w") as file:
            file.write("first")
        cluster.fs("snapshot", "/site", "monday")
        with open(one, "w") as file:
            file.write("later")
        kept = os.path.join(site, ".snapshots", "monday", "pages", "one")
        with open(kept) as file:
            self.assertEqual(file.read(), "first")
        for change in (lambda: open(kept, "r+"), lambda: os.unlink(kept), lambda: os.chmod(kept, 0o600)):
            with self.assertRaises(OSError) as refused:
                change()
            self.assertEqual(refused.exception.errno, errno.EROFS)
        os.unlink(one)
        self.assertEqual(os.listdir(os.path.dirname(one)), [])
        trash = os.path.join(site, "pages", ".trash")
        [removed] = os.listdir(trash)
        os.rename(os.path.join(trash, removed), one)
        with open(one) as file:
            self.assertEqual(file.read(), "later")
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics") as answer:
            self.assertIn(b'sandstore_request_duration_seconds_count{api="mount",op="change",code="erofs"} 2',
                          answer.read())

    def test_what_was_written_is_stored_when_it_is_unmounted(self):
        cluster, mounted = self.mounted_cluster()
        path = os.path.join(mounted, "file")
        child = spawn(["sh", "-c", f"exec 3>{path}; head -c {20 * MIB} /dev/zero >&3; echo ready; exec sleep 1000"],
                      stdout=subprocess.PIPE)
        self.assertEqual(child.stdout.readline(), b"ready\n")
        child.kill()
        child.wait()
        child.stdout.close()
        self.assertEqual(run([SANDSTORE, "umount", mounted], env=clean_environment()).returncode, 0)
        wait_until("all of it is there", lambda: len(cluster.cat("/file")) == 20 * MIB)

    @long_running
    def test_long_paths_many_names_and_large_holes(self):
        _, mounted = self.mounted_cluster()
        directory = os.open(mounted, os.O_RDONLY)
        for _ in range(16):  # 4,000 bytes, one part at a time.
            os.mkdir("d" * 250, dir_fd=directory)
            below = os.open("d" * 250, os.O_RDONLY, dir_fd=directory)
            os.close(directory)
            directory = below
        os.close(directory)
        deep = os.path.join(mounted, *["d" * 250] * 15)
        self.assertEqual(os.listdir(deep), ["d" * 250])
        with self.assertRaises(OSError):
            os.mkdir(os.path.join(mounted, "n" * 256))
        names = os.path.join(mounted, "names")
        os.mkdir(names)
        for number in range(3000):
            os.symlink("x", os.path.join(names, str(number)))
        seen = []
        with os.scandir(names) as entries:
            for entry in entries:  # Removing what was seen must not hide the others.
                seen.append(entry.name)
                os.unlink(entry.path)
        self.assertEqual(len(set(seen)), 3000)
        path = os.path.join(mounted, "sparse")
        with open(path, "wb") as file:
            file.truncate(4 << 30)
            file.seek(3 << 30)
            file.write(b"data")
        with open(path, "rb") as file:
            self.assertEqual(os.lseek(file.fileno(), 0, os.SEEK_DATA), 3 << 30)
            self.assertEqual(os.lseek(file.fileno(), 3 << 30, os.SEEK_HOLE), (3 << 30) + 4)
            file.seek(3 << 30)
            self.assertEqual(file.read(5), b"data\0")


if __name__ == "__main__":
    main()
