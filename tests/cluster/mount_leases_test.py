"""Read leases under a real kernel: permissions that are taken away, and signals while a call waits for the cluster.
Elections and lost messages are tested in the simulator (tests/sim/mounts/mount_run_access.cc)."""
import contextlib
import os
import signal
import struct
import subprocess
import sys
import time
import unittest
from pathlib import Path

from access_kit import AccessTest
from harness import PATIENCE_S, SANDSTORE, ClusterTest, clean_environment, main, run, spawn, wait_until
from mount_test import can_mount

ADA = 1000
LEASE_S = 1
# An access ACL that is like the mode 755, but gives ADA nothing.
ACL_WITHOUT_ADA = struct.pack("<I" + "HHi" * 5, 2, 1, 7, -1, 2, 0, ADA, 4, 5, -1, 0x10, 5, -1, 0x20, 5, -1)

# Calls the C library, because Python would repeat a call after EINTR. The arguments: a directory, a call, and signals
# to handle.
CALLER = """
import ctypes, os, signal, sys
libc = ctypes.CDLL(None, use_errno=True)
top, call = os.fsencode(sys.argv[1]), sys.argv[2]
signal.signal(signal.SIGINT, signal.SIG_DFL)
for number in sys.argv[3:]:
    signal.signal(int(number), lambda *_: None)
buffer = ctypes.create_string_buffer(512)
arguments = {"access": (b"/done", os.F_OK), "open": (b"/done", os.O_RDONLY), "chdir": (b"",),
             "stat": (b"/done", buffer), "chmod": (b"/done", 0o644), "mkdir": (b"/new", 0o755),
             "listxattr": (b"/done", None, 0), "statfs": (b"", buffer)}[call]
function = getattr(libc, call)
print("calling", flush=True)
print(os.strerror(ctypes.get_errno()) if function(top + arguments[0], *arguments[1:]) < 0 else "done")
"""
CALLS = ("access", "open", "chdir", "chmod", "stat", "mkdir", "listxattr", "statfs")


def start_mount(test, point, environment, *flags, prefix=()):
    os.mkdir(point)
    process = spawn([*prefix, SANDSTORE, "mount", point, "--foreground", "-o", "allow_other",
                     f"--timeout={int(4 * PATIENCE_S)}s", *flags], env=environment, stdout=subprocess.DEVNULL)
    test.addCleanup(run, ["umount", "--lazy", "--no-canonicalize", point])
    test.addCleanup(process.wait)
    test.addCleanup(process.kill)
    test.mount_process = process
    wait_until("it is mounted", lambda: f" {os.path.realpath(point)} " in Path("/proc/self/mounts").read_text())
    return point


def pause(process):
    process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED)


@contextlib.contextmanager
def as_ada():
    os.setegid(ADA)
    os.seteuid(ADA)
    try:
        yield
    finally:
        os.seteuid(0)
        os.setegid(0)


def read_at(directory, path):
    with open(os.open(path, os.O_RDONLY, dir_fd=directory), "rb") as file:
        return file.read()


@unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
class Permissions(AccessTest):
    def setUp(self):
        self.start(size=1)
        os.chmod(self.nodes.folder, 0o755)
        self.fs("mkdir", "-p", "/team/closed")
        self.fs("chmod", "700", "/team/closed")
        self.admin = self.mount("admin", self.root)

    def fs(self, *words):
        self.ok(self.root, "fs", *words)

    def mount(self, name, who):
        return start_mount(self, f"{self.nodes.folder}/{name}", self.environment(who), "--subdir=/team")

    def make_tree(self, name):
        """Returns the path of the directory `name` on the administrator's mount. It has the file below/file."""
        os.makedirs(f"{self.admin}/{name}/below")
        Path(f"{self.admin}/{name}/below/file").write_bytes(b"secret")
        return f"{self.admin}/{name}"

    def opened(self, path):
        descriptor = os.open(path, os.O_RDONLY)
        self.addCleanup(os.close, descriptor)
        return descriptor

    def test_nodes_refuse_what_a_mount_has_cached(self):
        """Root uses the key of an ordinary user, so the kernel refuses nothing."""
        mount = self.mount("ada", self.user("ada", f"--uid={ADA}", f"--gid={ADA}", "--exports=/team:rw"))
        changes = {  # The mode, owner and group before, and the change.
            "mode": (0o755, 0, 0, lambda _: self.fs("chmod", "700", "/team/mode")),
            "owner": (0o700, ADA, 0, lambda _: self.fs("chown", "0:0", "/team/owner")),
            "group": (0o750, 0, ADA, lambda top: os.chown(top, 0, 0)),
            "acl": (0o755, 0, 0, lambda top: os.setxattr(top, "system.posix_acl_access", ACL_WITHOUT_ADA)),
            "move": (0o755, 0, 0, lambda top: os.rename(top, f"{self.admin}/closed/moved")),
            "own": (0o700, ADA, ADA, lambda _: os.chmod(f"{mount}/own", 0)),
            "key": (0o755, 0, 0, lambda _: self.ok(self.root, "user", "remove", "ada")),
        }
        for name, (mode, uid, gid, _) in changes.items():
            os.chown(self.make_tree(name), uid, gid)
            os.chmod(f"{self.admin}/{name}", mode)
        time.sleep(LEASE_S)  # No leases are granted for this long after a user was added.
        for name, (*_, change) in changes.items():
            with self.subTest(name):
                below = self.opened(f"{mount}/{name}/below")
                for _ in range(3):
                    self.assertEqual((read_at(below, "file"), os.listdir(below)), (b"secret", ["file"]))
                change(f"{self.admin}/{name}")
                if name != "key":
                    os.listdir(mount)  # Renews the leases that are left.
                self.assertRaises(PermissionError, read_at, below, "file")
                self.assertRaises(PermissionError, os.listdir, below)

    def test_a_file_is_readable_as_long_as_one_of_its_names_is(self):
        mount = self.mount("ada", self.user("ada", f"--uid={ADA}", f"--gid={ADA}", "--exports=/team:rw"))
        first, second = self.make_tree("first"), self.make_tree("second")
        os.link(f"{first}/below/file", f"{second}/link")
        time.sleep(LEASE_S)
        again = Path(f"/proc/self/fd/{self.opened(f'{mount}/first/below/file')}")
        os.chmod(first, 0o700)
        self.assertEqual(again.read_bytes(), b"secret")
        os.chmod(second, 0o700)
        os.listdir(mount)
        self.assertRaises(PermissionError, again.read_bytes)

    def test_the_kernel_checks_the_current_mode(self):
        top = self.make_tree("tree")
        mount = self.mount("host", self.root)
        with as_ada():  # The first call on a fresh mount.
            start = self.opened(f"{mount}/tree")
        for changed in (top, f"{top}/below", f"{top}/below/file") * 10:
            os.chmod(changed, 0o700)
            with as_ada():
                self.assertRaises(PermissionError, read_at, start, "below/file")
            os.chmod(changed, 0o755)
            with as_ada():
                self.assertEqual(read_at(start, "below/file"), b"secret")
        for _ in range(10):  # The second change ends the lease, so the third does not wait for the mount.
            os.chmod(top, 0o700)
            with as_ada():
                self.assertRaises(PermissionError, read_at, start, "below/file")
            self.fs("chown", "0:0", "/team/tree")
            os.chmod(top, 0o755)
            with as_ada():
                self.assertEqual(read_at(start, "below/file"), b"secret")
        time.sleep(LEASE_S)  # A writer does not wait for an idle mount.
        os.chmod(self.admin, 0o700)
        with as_ada():
            self.assertRaises(PermissionError, os.stat, f"{mount}/tree")

    def test_the_mount_point_outlasts_an_outage_but_its_old_mode_does_not(self):
        top = self.make_tree("tree")
        point = self.mount("host", self.root)
        node, mount = self.nodes.nodes[0].child, self.mount_process
        self.addCleanup(node.send_signal, signal.SIGCONT)
        as_user = {"user": ADA, "group": ADA, "extra_groups": [], "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        commands = ["cat", f"{point}/tree/below/file"], ["ls", point], ["cat", f"{point}/missing"]
        for mode, errors in (0o755, [b"", b"", b"No such file or directory"]), (0o700, [b"Permission denied"] * 3):
            self.assertEqual(Path(f"{point}/tree/below/file").read_bytes(), b"secret")
            pause(mount)
            os.utime(f"{top}/below/file")  # This answers the mount's watch, so it does not hear of the next change.
            time.sleep(2 * LEASE_S)
            os.chmod(self.admin, mode)
            pause(node)
            mount.send_signal(signal.SIGCONT)
            callers = [subprocess.Popen(command, env={**os.environ, "LC_ALL": "C"}, **as_user) for command in commands]
            for _ in range(2):  # In this time the callers get the old mode too.
                self.assertTrue(os.path.ismount(point))
            node.send_signal(signal.SIGCONT)
            self.assertEqual([caller.communicate(timeout=4 * PATIENCE_S)[1].split(b": ")[-1].strip()
                              for caller in callers], errors)


@unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
class Signals(ClusterTest):
    def pause_under_mount(self, *prefix):
        self.nodes = self.cluster(size=1).start()
        self.nodes.await_ready()
        environment = clean_environment(SANDSTORE_SERVERS=self.nodes.servers())
        self.top = start_mount(self, f"{self.nodes.folder}/mount", environment, prefix=prefix) + "/job"
        os.mkdir(self.top)
        Path(f"{self.top}/done").touch()
        node = self.nodes.nodes[0].child
        self.addCleanup(node.send_signal, signal.SIGCONT)
        pause(node)
        time.sleep(LEASE_S)

    def signalled(self, call, number, handles):
        """Returns a program that has got the signal while it waits in the call."""
        caller = spawn([sys.executable, "-c", CALLER, self.top, call, *[str(int(number))] * handles],
                       stdout=subprocess.PIPE, text=True)
        self.addCleanup(caller.stdout.close)
        self.addCleanup(caller.kill)
        self.assertEqual(caller.stdout.readline(), "calling\n")
        wait_until("it waits", lambda: Path(f"/proc/{caller.pid}/stat").read_text().split()[2] in "SD")
        caller.send_signal(number)
        return caller

    def resume_and_expect_success(self, survivors):
        self.nodes.nodes[0].child.send_signal(signal.SIGCONT)
        results = {name: caller.communicate(timeout=PATIENCE_S)[0] for name, caller in survivors.items()}
        self.assertEqual(results, dict.fromkeys(survivors, "done\n"))

    def test_only_a_fatal_signal_ends_a_call(self):
        self.pause_under_mount()
        survivors = {call: self.signalled(call, signal.SIGCHLD, True) for call in CALLS}
        survivors |= {number.name: self.signalled("stat", number, True) for number in (signal.SIGTERM, signal.SIGINT)}
        # These begin later, so the survivors have waited for longer when they end.
        victims = {number: self.signalled("stat", number, False) for number in (signal.SIGKILL, signal.SIGINT)}
        victims[signal.SIGTERM] = self.signalled("open", signal.SIGUSR1, True)
        victims[signal.SIGTERM].terminate()
        interrupted = self.signalled("open", signal.SIGINT, True)
        for number, victim in victims.items():
            self.assertEqual(victim.wait(PATIENCE_S), -number)
        self.assertEqual(interrupted.communicate(timeout=PATIENCE_S)[0], "Interrupted system call\n")
        self.resume_and_expect_success(survivors)

    def test_callers_that_the_mount_cannot_see(self):
        self.pause_under_mount("unshare", "--pid", "--fork", "--kill-child")
        survivors = {call: self.signalled(call, signal.SIGCHLD, True) for call in CALLS}
        self.assertEqual(self.signalled("stat", signal.SIGKILL, False).wait(PATIENCE_S), -signal.SIGKILL)
        self.resume_and_expect_success(survivors)


if __name__ == "__main__":
    main()
