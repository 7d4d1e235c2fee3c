"""The recipes of docs/guides/nfs-and-smb.md with real servers and clients. `make test-clients` runs this in network and
mount namespaces of its own, because the servers take fixed ports and directories."""
import ctypes
import fcntl
import os
import pathlib
import re
import socket
import subprocess

from harness import SOURCE_DIR, Process, main, run, spawn, wait_until
from mount_guarantees_test import MIB, get, put
from mount_test import MountTest, checked

GUIDE = pathlib.Path(SOURCE_DIR, "docs/guides/nfs-and-smb.md").read_text()
CONTENT = os.urandom(3 * MIB)


def setUpModule():
    assert [name for _, name in socket.if_nameindex() if name.startswith(("e", "w"))] == [], "use make test-clients"
    checked("ip", "link", "set", "lo", "up")
    for directory in "/run", "/var/lib/nfs", "/var/lib/samba", "/var/cache/samba", "/var/log/samba":
        checked("mount", "-t", "tmpfs", "-o", "mode=755", "none", directory)
    os.mkdir("/var/lib/samba/private")


def can_lock(path):
    with open(path, "r+b") as file:
        try:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return False
    return True


class Nfs:
    """A client of libnfs. Its methods are the library's functions without their prefix."""

    def __init__(self):
        self.library = ctypes.CDLL("libnfs.so.13")
        self.library.nfs_init_context.restype = ctypes.c_void_p
        self.library.nfs_get_error.restype = ctypes.c_char_p
        self.context = ctypes.c_void_p(self.library.nfs_init_context())
        self.set_version(4)
        self.mount(b"127.0.0.1", b"/data")

    def __getattr__(self, name):
        def call(*arguments):
            result = getattr(self.library, f"nfs_{name}")(self.context, *arguments)
            if result < 0:
                raise OSError(-result, (self.library.nfs_get_error(self.context) or b"").decode())
            return result
        return call

    def opened(self, path):
        file = ctypes.c_void_p()
        self.open(path, os.O_RDWR, ctypes.byref(file))
        return file

    def size(self, file):
        facts = (ctypes.c_uint64 * 32)()
        self.fstat64(file, facts)
        return facts[7]


class Exports(MountTest):
    def setUp(self):
        self.nodes, self.other = self.mounted_cluster(size=1)
        self.folder = self.nodes.folder
        os.chmod(self.folder, 0o755)
        os.chmod(self.other, 0o777)
        self.exported = self.mount(self.nodes, "exported")
        self.settings = pathlib.Path(self.folder, "server.conf")
        put(f"{self.folder}/local", CONTENT)

    def recipe(self, language):
        text = re.search(f"```{language}\n(.*?)```", GUIDE, re.S)[1]
        return text.replace("ath = /data", f"ath = {self.exported}").replace("192.0.2.0/24", "127.0.0.1")

    def serve(self, *command):
        server = Process(command[0], command, f"{self.folder}/{command[0]}.log").start()
        self.addCleanup(lambda: self._failed() and print(server.log()[-2000:]))
        self.addCleanup(server.kill)
        return server

    def test_nfs(self):
        def url(path=""):
            return f"nfs://127.0.0.1/data{path}?version=4"

        def start():
            server = self.serve("ganesha.nfsd", "-F", "-L", "STDOUT", "-f", self.settings, "-p", "/run/ganesha.pid")
            wait_until("Ganesha serves", lambda: run(["nfs-ls", url()]).returncode == 0)
            return server
        self.settings.write_text(self.recipe("text") + "NFSV4 { Graceless = true; }\n")
        server, nfs = start(), Nfs()
        nfs.mkdir(b"/in")
        nfs.create(b"/in/new", os.O_RDWR, 0o644, ctypes.byref(file := ctypes.c_void_p()))
        for offset in range(0, 30_000, 3000):
            nfs.pwrite(file, ctypes.c_uint64(offset), ctypes.c_uint64(3000), CONTENT[offset:offset + 3000])
        nfs.close(file)
        nfs.rename(b"/in/new", b"/in/file")
        self.assertTrue(get(path := f"{self.other}/in/file") == CONTENT[:30_000])
        put(path, CONTENT)
        wait_until("NFS has the new content", lambda: checked("nfs-cat", url("/in/file")) == CONTENT, 10)
        for number in range(300):
            put(f"{self.other}/in/{number}", b"")
        self.assertCountEqual([line.split()[-1] for line in checked("nfs-ls", url("/in")).decode().splitlines()],
                              os.listdir(f"{self.other}/in"))

        with open(path, "r+b") as held, self.assertRaisesRegex(OSError, "DENIED"):
            fcntl.lockf(held, fcntl.LOCK_EX)
            nfs.lockf(nfs.opened(b"/in/file"), 1, ctypes.c_uint64(10))  # NFS4_F_TLOCK
        nfs = Nfs()
        nfs.lockf(file := nfs.opened(b"/in/file"), 1, ctypes.c_uint64(10))
        self.assertFalse(can_lock(path))

        server.kill()
        checked("umount", self.exported)
        self.mount(self.nodes, "takes-the-device-number")
        self.mount(self.nodes, "exported")
        os.rename(path, f"{self.other}/renamed")
        start()
        self.assertEqual(Nfs().size(file), len(CONTENT))  # By the old handle.

    def test_smb(self):
        self.settings.write_text("[global]\ninterfaces = 127.0.0.1\nserver min protocol = NT1\n" + self.recipe("ini"))
        checked("smbpasswd", "-c", self.settings, "-s", "-a", "daemon", input=b"secret\nsecret\n")
        self.serve("setsid", "smbd", "--foreground", "--no-process-group", "--debug-stdout", "-s", self.settings)
        client = ["smbclient", "//127.0.0.1/data", "-s", self.settings, "-U", "daemon%secret"]

        def smb(commands):
            return checked(*client, "-c", commands, cwd=self.folder)
        wait_until("Samba serves", lambda: run([*client, "-c", "ls"]).returncode == 0)
        smb("mkdir in; put local in/new; rename in/new in/file; scopy in/file in/copy")
        self.assertTrue(get(path := f"{self.other}/in/file") == get(f"{self.other}/in/copy") == CONTENT)
        put(path, b"changed")
        smb("get in/file fetched")
        self.assertEqual(get(f"{self.folder}/fetched"), b"changed")
        with open(path, "r+b") as held:
            fcntl.lockf(held, fcntl.LOCK_EX)
            self.assertIn(b"LOCK_CONFLICT", run([*client, "-c", "get in/file /dev/null"]).stderr)

        # smbclient takes locks only with the POSIX extensions of SMB1.
        with spawn(["timeout", "60", "stdbuf", "-i0", "-oL", *client, "-m", "NT1", "--option=client min protocol=NT1"],
                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as session:
            session.stdin.write(b"posix\nopen in/file\n")
            number = next(line for line in session.stdout if b"fnum" in line).split()[-1]
            session.stdin.write(b"lock %s w 0 5\n" % number)
            wait_until("the lock excludes another mount", lambda: not can_lock(path))
        wait_until("the lock has ended", lambda: can_lock(path))
        smb("deltree in")
        self.assertEqual(os.listdir(self.other), [])


if __name__ == "__main__":
    main()
