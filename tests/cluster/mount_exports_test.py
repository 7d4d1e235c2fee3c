"""The recipes of docs/guides/nfs-and-smb.md with Ganesha, Samba and the Linux kernel's clients. `make test-clients`
runs this in network and mount namespaces of its own, because the servers take fixed ports and directories."""
import errno
import fcntl
import os
import re
import socket
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from guest_kernel import HOST, Guest
from harness import SOURCE_DIR, Process, main, wait_until
from mount_test import MIB, MountTest, checked

GUIDE = Path(SOURCE_DIR, "docs/guides/nfs-and-smb.md").read_text()
CONTENT = os.urandom(3 * MIB)
ROUNDS = 20
# Both the client and a mount run these, at the same time.
COUNTERS = f"""
import contextlib, fcntl, os, sqlite3, time
from pathlib import Path

def try_lock(file):
    with contextlib.suppress(BlockingIOError, PermissionError):
        return fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB) is None
    return False

def count_in_file(top):
    with open(f"{{top}}/count", "r+b", 0) as file:
        for _ in range({ROUNDS}):
            while not try_lock(file):
                time.sleep(0.01)
            os.pwrite(file.fileno(), b"%8d" % (int(os.pread(file.fileno(), 8, 0)) + 1), 0)
            fcntl.lockf(file, fcntl.LOCK_UN)
            time.sleep(0.01)

def query(top, statement, timeout=60):
    with contextlib.closing(sqlite3.connect(f"{{top}}/rows.db", isolation_level=None, timeout=timeout)) as database:
        return database.execute(statement).fetchall()

def count_in_database(top):
    for _ in range({ROUNDS}):
        query(top, "insert into rows values (1)")
        time.sleep(0.01)
"""
exec(COUNTERS, counters := {})


def setUpModule():
    assert [name for _, name in socket.if_nameindex() if name.startswith(("e", "w"))] == [], "use make test-clients"
    checked("ip", "link", "set", "lo", "up")
    for directory in "/run", "/var/lib/nfs", "/var/lib/samba", "/var/cache/samba", "/var/log/samba":
        checked("mount", "-t", "tmpfs", "-o", "mode=755", "none", directory)
    os.mkdir("/var/lib/samba/private")
    os.umask(0)  # Clients act as other users.


def can_lock(path):
    with open(path, "r+b") as file:
        return counters["try_lock"](file)


class Exports(MountTest):
    """The guest has the export on /mnt, and `other` is a mount that is not the gateway's."""

    def setUp(self):
        self.nodes, other = self.mounted_cluster(size=1)
        self.folder, self.other = self.nodes.folder, Path(other)
        os.chmod(self.folder, 0o755)
        self.other.chmod(0o777)
        self.exported = self.mount(self.nodes, "exported")
        self.settings = Path(self.folder, "server.conf")
        self.guest = Guest(self.folder)
        self.addCleanup(self.guest.close)
        self.guest(COUNTERS)

    def recipe(self, language):
        return re.search(f"```{language}\n(.*?)```", GUIDE, re.S)[1].replace("ath = /data", f"ath = {self.exported}")

    def serve(self, port, *command):
        server = Process(command[0], command, f"{self.folder}/{command[0]}.log").start()
        self.addCleanup(lambda: self._failed() and print(server.log()[-2000:]))
        self.addCleanup(server.kill)
        wait_until("it listens", lambda: socket.create_connection((HOST, port)).close() is None)
        return server

    def mount_in_guest(self, kind):
        command = re.search(f"`(mount -t {kind} .*?)`", GUIDE)[1].replace("gateway", HOST).replace("alice", "daemon")
        self.guest("shell(command)", command=f"PASSWD=secret {command}")

    def check_files(self):
        self.guest("""shell("cd /mnt; mkdir -m 777 in; cp -r /etc/apt in; diff -r /etc/apt in/apt; rm -r in/apt")""")
        self.guest("Path('/mnt', 'in/new').write_bytes(content); shell('cd /mnt/in; mv new file; cp file copy')",
                   content=CONTENT)
        self.assertTrue((self.other / "in/file").read_bytes() == (self.other / "in/copy").read_bytes() == CONTENT)
        for number in range(300):
            (self.other / f"in/{number:0100}").touch()
        self.assertCountEqual(self.guest("os.listdir('/mnt/in')"), os.listdir(self.other / "in"))
        self.guest("shell('rm -r /mnt/in')")
        self.assertEqual(os.listdir(self.other), [])

    def check_close_to_open(self, after_miss):
        for number in range(ROUNDS):
            self.assertFalse(self.guest(f"{after_miss} and os.path.exists(path)", path=f"/mnt/{number}"))
            file, new = self.other / str(number), self.other / "new"
            for writer, content in (file, b"first"), (file, b"again"), (new, b"other"), (file, b"a longer one"):
                writer.write_bytes(content)
                writer.rename(file)
                self.assertEqual(self.guest("Path(path).read_bytes()"), content)
            self.guest("Path(path).write_bytes(b'of the guest')")
            self.assertEqual(file.read_bytes(), b"of the guest")

    def run_on_both(self, counter):
        with ThreadPoolExecutor() as pool:
            here = pool.submit(counters[counter], self.other)
            self.guest(f"{counter}('/mnt')")
            here.result()

    def check_locks_and_takeover(self):
        """Leaves the guest with a lock on `file`, which is /mnt/count."""
        (path := self.other / "count").write_bytes(b"0")
        self.run_on_both("count_in_file")
        self.assertEqual(int(path.read_bytes()), 2 * ROUNDS)
        with open(path, "r+b") as held:
            fcntl.lockf(held, fcntl.LOCK_EX)
            self.assertFalse(self.guest("file = open('/mnt/count', 'r+b', 0); try_lock(file)"))
        self.assertTrue(self.guest("try_lock(file)"))
        self.mount(self.nodes, "exported", "--takeover")
        self.check_locked_write(path, b"handed over")

    def check_locked_write(self, path, content):
        self.guest("os.pwrite(file.fileno(), content, 0); os.fsync(file)", content=content)
        self.assertEqual((path.read_bytes(), can_lock(path)), (content, False))

    def test_nfs(self):
        def start():
            return self.serve(2049, "ganesha.nfsd", "-F", "-L", "STDOUT", "-f", self.settings, "-p", "/run/ganesha.pid")
        self.settings.write_text(self.recipe("text") + "NFSV4 { Grace_Period = 30; Lease_Lifetime = 30; }\n")
        server = start()
        self.mount_in_guest("nfs4")
        self.check_files()
        self.check_close_to_open(after_miss=True)
        (self.other / "rows.db").touch()
        counters["query"](self.other, "create table rows (value)")
        self.run_on_both("count_in_database")
        self.assertEqual(counters["query"](self.other, "select count(*) from rows"), [(2 * ROUNDS,)])
        self.check_locks_and_takeover()

        server.kill()
        checked("umount", self.exported)
        self.mount(self.nodes, "takes-the-device-number")
        self.mount(self.nodes, "exported")
        path = (self.other / "count").rename(self.other / "renamed")
        server = start()
        self.check_locked_write(path, b"after a remount")

        server.kill()
        with open(path, "r+b") as held:
            fcntl.lockf(held, fcntl.LOCK_EX)
            start()
            with self.assertRaises(OSError) as raised:
                self.check_locked_write(path, b"without the lock")
        self.assertEqual((raised.exception.errno, path.read_bytes()), (errno.EIO, b"after a remount"))

    def test_smb(self):
        self.settings.write_text(f"[global]\ninterfaces = {HOST}\n" + self.recipe("ini"))
        checked("smbpasswd", "-c", self.settings, "-s", "-a", "daemon", input=b"secret\nsecret\n")
        self.serve(445, "setsid", "smbd", "--foreground", "--no-process-group", "--debug-stdout", "-s", self.settings)
        self.mount_in_guest("cifs")
        self.check_files()
        self.check_close_to_open(after_miss=False)  # The client caches a missing name for a second.
        self.check_locks_and_takeover()
        self.guest("file.close()")
        (self.other / "rows.db").touch()
        counters["query"](self.other, "create table rows (value)")
        with self.assertRaisesRegex(sqlite3.Error, "database is locked"):
            self.guest("query('/mnt', 'insert into rows values (1)', timeout=0)")
        with open(self.other / "count", "r+b") as held:
            fcntl.lockf(held, fcntl.LOCK_EX)
            self.assertRaises(PermissionError, self.guest, "Path('/mnt/count').read_bytes()")


if __name__ == "__main__":
    main()
