"""Mounting as mount(8), /etc/fstab, systemd and supervisors do it, against a cluster with TLS and authentication."""
import contextlib
import os
import shutil
import signal
import unittest
from pathlib import Path

from access_kit import settings_in
from harness import SANDSTORE, SOURCE_DIR, Cluster, clean_environment, main, run, wait_until
from mount_test import can_mount

PACKAGING = Path(SOURCE_DIR, "scripts/packaging")
USUAL_OPTIONS = "defaults,_netdev,nofail,noatime,nodiratime,user,x-systemd.automount,x-systemd.idle-timeout=9,comment=x"


def succeed(*command, **options):
    done = run([str(word) for word in command], **options)
    assert done.returncode == 0, f"{command}: status {done.returncode}: {done.stderr.decode()}"
    return done.stdout.decode()


def processes_of(directory):
    """The command lines of the processes that serve this mount point, by process ID."""
    found = {}
    for process in filter(str.isdigit, os.listdir("/proc")):
        with contextlib.suppress(OSError):
            words = Path("/proc", process, "cmdline").read_text(errors="replace").split("\0")
            if os.path.basename(words[0]) == "sandstore" and str(directory) in words:
                found[int(process)] = " ".join(words)
    return found


def mounts_on(directory):
    return [line for line in Path("/proc/self/mounts").read_text().splitlines() if line.split()[1] == str(directory)]


@unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
class Mounting(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cluster = Cluster(size=1)
        cls.addClassCleanup(cluster.close)
        cls.folder = folder = Path(cluster.folder)
        succeed(SANDSTORE, "cert", "ca", f"--dir={folder}")
        succeed(SANDSTORE, "cert", "node", "--node-id=node-1", f"--dir={folder}")
        printed = succeed(SANDSTORE, "key", "cluster", folder / "cluster.key")
        (folder / "mount.key").write_text(printed)
        cls.key = settings_in(printed)
        cluster.nodes[0].flags.update({"tls-ca": folder / "ca.crt", "tls-cert": folder / "node-1.crt",
                                       "tls-key": folder / "node-1.key", "cluster-key-file": folder / "cluster.key"})
        cluster.start()
        cls.servers = f"{cluster.servers()},localhost:{cluster.nodes[0].port}"
        cls.security = f"tls-ca={folder}/ca.crt,credentials={folder}/mount.key"
        environment = clean_environment(SANDSTORE_SERVERS=cluster.servers(), SANDSTORE_TLS_CA=f"{folder}/ca.crt",
                                        **cls.key)
        wait_until("the cluster stores a file", lambda: run(
            [SANDSTORE, "fs", "put", "-", "/file"], input=b"content", env=environment).returncode == 0)
        cls.helper = folder / "mount.sandstore"
        helper = (PACKAGING / "mount.sandstore").read_text().replace("/var/lib/sandstore-mount", f"{folder}/state")
        cls.helper.write_text(helper.replace("@SANDSTORE_PROGRAM@", SANDSTORE))
        cls.helper.chmod(0o755)

    def setUp(self):
        self.mnt = self.folder / self._testMethodName
        self.mnt.mkdir()
        self.addCleanup(self.unmount)

    def kill_mount(self):
        for process in processes_of(self.mnt):
            with contextlib.suppress(ProcessLookupError):
                os.kill(process, signal.SIGKILL)

    def unmount(self):
        for _ in mounts_on(self.mnt):
            run(["umount", "-l", "-c", self.mnt])
        self.kill_mount()

    def assert_mounted_once(self):
        self.assertEqual((self.mnt / "file").read_bytes(), b"content")
        self.assertEqual(len(mounts_on(self.mnt)), 1)

    @unittest.skipUnless(shutil.which("mount.fuse3", path="/sbin:/usr/sbin"), "needs fuse3")
    def test_a_line_of_fstab_needs_only_the_program(self):
        (self.folder / "bin").mkdir()
        (self.folder / "bin/sandstore").symlink_to(SANDSTORE)
        (self.folder / "fstab").write_text(
            f"{self.servers} {self.mnt} fuse.sandstore {USUAL_OPTIONS},ro,timeout=1m,{self.security} 0 0\n")
        # mount(8) passes no PATH on.
        script = """mount --bind "$0/bin" /usr/local/sbin; mount -T "$0/fstab" "$1"; mount -T "$0/fstab" -a
                    cat "$1/file"; echo; grep -F " $1 " /proc/self/mounts; umount "$1" """
        content, mounted = succeed("unshare", "--mount", "sh", "-ec", script, self.folder, self.mnt).splitlines()
        self.assertEqual(content, "content")
        self.assertEqual(mounted.split()[:3], [self.servers, str(self.mnt), "fuse.sandstore"])
        self.assertLessEqual({"ro", "noatime", "noexec", "nosuid"}, set(mounted.split()[3].split(",")))

    def test_only_the_same_user_of_the_cluster_takes_a_mount_over(self):
        succeed(self.helper, self.servers, self.mnt, "-o", self.security)
        root = clean_environment(SANDSTORE_SERVERS=self.servers, SANDSTORE_TLS_CA=f"{self.folder}/ca.crt", **self.key)
        succeed(SANDSTORE, "user", "add", "other", "--role=admin", env=root)
        (self.folder / "other.key").write_text(succeed(SANDSTORE, "key", "add", "other", env=root))
        take_over = [SANDSTORE, "mount", self.servers, self.mnt, "--takeover", "-o", self.security]
        with open(self.mnt / "held", "wb", 0) as file:
            self.assertIn(b"another user", run([*take_over, "-o", f"credentials={self.folder}/other.key"]).stderr)
            succeed(*take_over)
            file.write(b"text")
        os.unlink(self.mnt / "held")
        self.assert_mounted_once()

    def test_a_subdirectory_is_named_in_the_source_or_as_an_option(self):
        succeed(self.helper, self.servers, self.mnt, "-o", self.security)
        (self.mnt / "a,b/c d").mkdir(parents=True)
        (self.mnt / "a,b/c d/inner").touch()
        (self.mnt / "short").symlink_to("a,b/c d")
        succeed("umount", self.mnt)
        for command in ([self.helper, f"{self.servers}:/a,b/c d", self.mnt, "-o", self.security],
                        [self.helper, self.servers, self.mnt, "-o", f"{self.security},subdir=/short"],
                        [SANDSTORE, f"{self.servers}:/short/", self.mnt, "-o", self.security]):  # As mount.fuse3 does.
            succeed(*command)
            self.assertEqual(os.listdir(self.mnt), ["inner"])
            succeed("umount", self.mnt)
        for source, why in ((f"{self.servers}:/missing", b"No such file"), (f"{self.servers}:/file", b"Not a dir"),
                            ("s3://bucket", b"bad source"), (f"{self.servers}:short", b"bad source"),
                            (f"{self.servers}:", b"bad source")):
            refused = run([self.helper, source, self.mnt, "-o", self.security])
            self.assertEqual((refused.returncode, mounts_on(self.mnt)), (32, []))
            self.assertIn(why, refused.stderr)

    def test_sync_overwrites_only_a_sole_name_where_it_may_not_rename(self):
        root = clean_environment(SANDSTORE_SERVERS=self.servers, SANDSTORE_TLS_CA=f"{self.folder}/ca.crt", **self.key)
        succeed(SANDSTORE, "user", "add", "ada", "--uid=1000", "--exports=/:rw", env=root)
        ada = {**root, **settings_in(succeed(SANDSTORE, "key", "add", "ada", env=root))}
        for name in ("sole", "linked"):
            (self.mnt / name).write_text("old")
        for directory, mode in (("/closed", "755"), ("/open", "777")):
            succeed(SANDSTORE, "fs", "sync", self.mnt, f":{directory}", env=root)
            succeed(SANDSTORE, "fs", "chmod", mode, directory, env=root)
            succeed(SANDSTORE, "fs", "ln", f"{directory}/linked", f"{directory}.link", env=root)
        succeed(SANDSTORE, "fs", "chown", "1000", "/closed/sole", "/closed/linked", env=root)
        for name in ("sole", "linked"):
            (self.mnt / name).write_text("newer")
        succeed(SANDSTORE, "fs", "sync", self.mnt, ":/open", env=ada)
        refused = run([SANDSTORE, "fs", "sync", self.mnt, ":/closed"], env=ada)
        self.assertRegex(refused.stderr.decode(), "^sandstore: /closed/linked: Permission denied.*\n$")
        paths = ("/open/sole", "/open/linked", "/closed/sole", "/closed.link", "/open.link")
        self.assertEqual(succeed(SANDSTORE, "fs", "cat", *paths, env=root), "newer" * 3 + "old" * 2)

    def test_the_helper_takes_the_flags_of_mount(self):
        options = f"{USUAL_OPTIONS},ro,rw,{self.security}"
        self.assertIn(self.servers, succeed(self.helper, self.servers, self.mnt, "-f", "-v", "-o", options))
        refused = run([self.helper, self.servers, self.mnt, "-o", f"{options},secretkey=telling"])
        self.assertEqual(refused.returncode, 32)
        self.assertIn(b'unknown mount option "secretkey"', refused.stderr)
        self.assertNotIn(b"telling", refused.stderr)
        self.assertEqual(mounts_on(self.mnt), [])
        succeed(self.helper, self.servers, self.mnt, "-s", "-n", "-o", f"{options},intr", "-t", "fuse.sandstore")
        self.assert_mounted_once()
        self.assertTrue(mounts_on(self.mnt)[0].startswith(f"{self.servers} {self.mnt} fuse.sandstore rw,"))

    def test_a_secret_stays_out_of_the_process_list_and_the_mount_table(self):
        access_key, secret = self.key["SANDSTORE_ACCESS_KEY"], self.key["SANDSTORE_SECRET_KEY"]
        for arguments in (["-o", f"secret_key={secret},noatime"], [f"--secret-key={secret}"], ["--secret-key", secret]):
            # Several -o add up, and a relative path is resolved before the process leaves its directory.
            succeed(SANDSTORE, "mount", self.servers, self.mnt, "-o", f"tls-ca=ca.crt,access-key={access_key}",
                    *arguments, cwd=self.folder)
            self.assert_mounted_once()
            shown = [*processes_of(self.mnt).values(), *mounts_on(self.mnt)]
            self.assertIn(access_key, " ".join(shown))
            self.assertNotIn(secret, " ".join(shown))
            self.unmount()

    def test_bad_options_are_named(self):
        for option, complaint in (("timeout=soon", b'bad value "soon" for --timeout'),
                                  ("uid=me", b"uid=me: expected a numeric ID"),
                                  ("remount", b"remount is not supported"),
                                  ("credentials=/absent", b"/absent: No such file or directory"),
                                  (f"credentials={self.folder}/ca.crt", b"must set SANDSTORE_ACCESS_KEY")):
            refused = run([SANDSTORE, "mount", self.servers, self.mnt, "-o", option])
            self.assertGreater(refused.returncode, 0, option)
            self.assertIn(complaint, refused.stderr)
        self.assertEqual(mounts_on(self.mnt), [])

    def test_a_dead_mount_is_replaced_though_it_is_in_use(self):
        def is_dead():
            try:
                os.statvfs(self.mnt)
            except OSError:
                return True
            return False

        succeed(SANDSTORE, "mount", self.servers, self.mnt, "-o", self.security)
        for spelling in (self.mnt, f"{self.mnt.name}/"):
            in_use = os.open(self.mnt, os.O_RDONLY)
            self.addCleanup(os.close, in_use)
            self.kill_mount()
            wait_until("the mount is dead", is_dead)
            # While the cluster cannot be reached, programs must not find the bare directory.
            self.assertEqual(run([SANDSTORE, "mount", self.servers, self.mnt, "-o", "timeout=100ms"]).returncode, 1)
            self.assertTrue(is_dead())
            succeed(SANDSTORE, "mount", self.servers, spelling, "-o", self.security, cwd=self.folder)
            self.assert_mounted_once()

    def test_the_options_of_the_example_unit_mount(self):
        unit = PACKAGING / "data.mount"
        if shutil.which("systemd-analyze"):
            self.assertEqual(succeed("systemd-analyze", "verify", "--man=no", shutil.copy(unit, self.folder)), "")
        settings = dict(line.split("=", 1) for line in unit.read_text().splitlines() if "=" in line)
        succeed(self.helper, self.servers, self.mnt, "-o", f"{settings['Options']},{self.security}",
                "-t", settings["Type"])
        self.assert_mounted_once()


if __name__ == "__main__":
    main()
