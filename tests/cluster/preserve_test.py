"""What put, get, cp and sync preserve besides content, for small and large files alike. A mount shows the result."""
import hashlib
import os
import struct
import subprocess
import unittest
from pathlib import Path

from harness import SANDSTORE, Cluster, clean_environment, main, run
from mount_test import can_mount

MIB = 1 << 20
SIZES = (100, 8 * MIB + 1)  # Written in one step, and uploaded under a lease.
ACCESS_ACL, DEFAULT_ACL = "system.posix_acl_access", "system.posix_acl_default"
ANY = 0xFFFFFFFF
YEAR_1965_NS = -157_766_400 * 10**9 + 123_456_789


def acl(user):
    """The owner and `user` may read and write; the owning group and others may not."""
    entries = [(0x01, 6, ANY), (0x02, 6, user), (0x04, 0, ANY), (0x10, 6, ANY), (0x20, 0, ANY)]
    return struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries)


def attributes(path):
    return {name: os.getxattr(path, name) for name in os.listxattr(path) if not name.startswith("security.")}


def data_ranges(path):
    """(offset, length, digest) of each range that is not a hole."""
    ranges = []
    with open(path, "rb", buffering=0) as file:
        end = 0
        while True:
            try:
                begin = os.lseek(file.fileno(), end, os.SEEK_DATA)
            except OSError:
                return ranges
            end = os.lseek(file.fileno(), begin, os.SEEK_HOLE)
            ranges.append((begin, end - begin, hashlib.sha1(os.pread(file.fileno(), end - begin, begin)).hexdigest()))


def write_sparse(path, size, ranges):
    with open(path, "wb") as file:
        file.truncate(size)
        for offset, length in ranges:
            os.pwrite(file.fileno(), os.urandom(length), offset)


@unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
class Preserved(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Cluster(size=1).start()
        cls.addClassCleanup(cls.nodes.close)
        cls.nodes.await_ready()
        cls.mnt = Path(cls.nodes.folder, "mnt")
        cls.mnt.mkdir()
        done = cls.nodes.sandstore("mount", cls.mnt, "--cache-time=0")
        assert done.returncode == 0, done.stderr.decode()
        cls.addClassCleanup(run, ["umount", "-l", cls.mnt])
        try:
            os.setxattr(cls.nodes.folder, "user.probe", b"")
            os.setxattr(cls.nodes.folder, ACCESS_ACL, acl(1))
        except OSError as error:
            raise unittest.SkipTest("needs extended attributes and ACLs for temporary files") from error

    def setUp(self):
        self.remote = f"/{self._testMethodName}"
        self.mounted = self.mnt / self._testMethodName
        self.mounted.mkdir()
        self.local = Path(self.nodes.folder, self._testMethodName)
        self.local.mkdir()

    def fs(self, *arguments, **options):
        return self.nodes.fs(*map(str, arguments), **options)

    def test_a_replaced_file_keeps_its_inode_and_all_that_belongs_to_it(self):
        target, source, remote = self.mounted / "to/file", self.local / "file", self.remote
        target.parent.mkdir()
        target.write_bytes(b"old")
        os.chown(target, 7, 8)
        os.link(target, self.mounted / "other-name")
        os.symlink("to/file", self.mounted / "link")
        kept = {ACCESS_ACL: acl(1001), "user.origin": b"here"}
        for name, value in kept.items():
            os.setxattr(target, name, value)
        before = target.stat()
        reader = os.open(target, os.O_RDONLY)
        self.addCleanup(os.close, reader)
        ways = {"put": lambda: self.fs("put", source, f"{remote}/to/file"),
                "put - to a link": lambda: self.fs("put", "-", f"{remote}/link", input=source.read_bytes()),
                "cp": lambda: (self.fs("put", source, f"{remote}/source"),
                               self.fs("cp", f"{remote}/source", f"{remote}/to/file"))}
        for name, replace in ways.items():
            for size in SIZES:
                with self.subTest(name, size=size):
                    content = os.urandom(size)
                    source.write_bytes(content)
                    replace()
                    now = target.stat()
                    self.assertEqual((now.st_ino, now.st_nlink, now.st_uid, now.st_gid, now.st_mode, now.st_size),
                                     (before.st_ino, 2, 7, 8, before.st_mode, size))
                    self.assertEqual(attributes(target), kept)
                    self.assertTrue(self.nodes.cat(f"{remote}/other-name") == content)
                    self.assertEqual((os.fstat(reader).st_size, len(os.pread(reader, 100, 0))), (size, 100))

    def test_sync_leaves_the_old_content_to_other_names_and_open_readers(self):
        there, back = self.mounted / "to", Path(self.nodes.folder, "synced-back")
        sizes = {"small": SIZES[0], "chunk": MIB, "large": SIZES[1], "sparse": 50 * MIB}
        files = [self.local / f"{name}{suffix}" for name in sizes for suffix in ("", ".linked")]

        def sync(growth):
            for file in files:
                size = sizes[file.stem] + growth
                write_sparse(file, size, [(MIB, 4096) if file.stem == "sparse" else (0, size)])
            self.fs("sync", self.local, f":{self.remote}/to")
            self.fs("sync", f":{self.remote}/to", back)
            return {file.name: data_ranges(file) for file in files}

        old = sync(0)
        kept = []
        for copy in (side / file.name for side in (there, back) for file in files):
            kept.append((copy.name, f"/proc/self/fd/{self.enterContext(open(copy, 'rb')).fileno()}"))
            if copy.suffix:
                kept.append((copy.name, f"{copy.parent}.{copy.name}"))
                os.link(copy, kept[-1][1])
        new = sync(1)
        for name, path in kept:
            self.assertEqual(data_ranges(path), old[name], (name, path))
        for side in (there, back):
            self.assertEqual({file.name: data_ranges(file) for file in side.iterdir()}, new)
        self.assertIn(b"0 copied (0 B), 8 unchanged", self.fs("sync", self.local, f":{self.remote}/to"))

    def test_sync_hands_the_protection_of_a_file_on_to_its_successor(self):
        kept = {"plain": {}, "copies": {}, "acl": {ACCESS_ACL: acl(1001), "user.origin": b"here"}}
        for name, values in kept.items():
            (self.mounted / name).write_bytes(b"old")
            os.chown(self.mounted / name, 7, 8)
            for attribute, value in values.items():
                os.setxattr(self.mounted / name, attribute, value)
        self.fs("setcopies", 1, f"{self.remote}/copies")
        copies = [line for line in self.fs("stat", f"{self.remote}/copies").splitlines() if b"opies:" in line]
        self.assertTrue(copies)
        for turn, size in enumerate((*SIZES, SIZES[0])):
            if turn == 2:
                os.setxattr(self.mounted, DEFAULT_ACL, acl(1002))
            inodes = {name: (self.mounted / name).stat().st_ino for name in kept}
            for name in kept:
                (self.local / name).write_bytes(bytes(size))
                (self.local / name).chmod(0o660)
            self.fs("sync", self.local, f":{self.remote}")
            for name, values in kept.items():
                now = (self.mounted / name).stat()
                self.assertNotEqual(now.st_ino, inodes[name])
                self.assertEqual((now.st_uid, now.st_gid, now.st_mode & 0o7777, now.st_size, now.st_mtime_ns),
                                 (7, 8, 0o660, size, (self.local / name).stat().st_mtime_ns), name)
                self.assertEqual(attributes(self.mounted / name), values)
            self.assertIn(copies[0], self.fs("stat", f"{self.remote}/copies"))
            self.assertEqual(sorted(os.listdir(self.mounted)), sorted(kept))

    def test_a_sync_that_exceeds_the_quota_changes_nothing(self):
        (self.mounted / "file").write_bytes(b"old")
        self.assertEqual(self.nodes.sandstore("quota", "set", "--bytes=50", self.remote).returncode, 0)
        for size in SIZES:
            (self.local / "file").write_bytes(bytes(size))
            done = self.nodes.sandstore("fs", "sync", self.local, f":{self.remote}")
            self.assertIn(b"quota", done.stderr)
            self.assertEqual({file.name: file.read_bytes() for file in self.mounted.iterdir()}, {"file": b"old"})

    def test_a_replaced_local_file_keeps_its_owner_and_attributes(self):
        target = self.local / "file"
        target.write_bytes(b"old")
        os.chown(target, 7, 8)
        kept = {ACCESS_ACL: acl(1001), "user.origin": b"here"}
        for name, value in kept.items():
            os.setxattr(target, name, value)
        for command in (("get", f"{self.remote}/file", target), ("sync", f":{self.remote}", self.local)):
            self.nodes.put(f"{self.remote}/file", command[0].encode())
            self.fs("chmod", "660", f"{self.remote}/file")
            self.fs(*command)
            self.assertEqual((target.read_text(), target.stat().st_uid, attributes(target)), (command[0], 7, kept))

    def test_root_does_not_take_over_the_privileges_of_a_users_program(self):
        capability = struct.pack("<5I", 0x02000001, 1 << 13, 0, 0, 0)  # cap_net_raw=ep
        source = self.local / "source"
        source.mkdir()
        for name, owner in (("users", 7), ("roots", 0)):
            (source / name).write_bytes(b"program")
            os.chown(source / name, owner, owner)
            os.setxattr(source / name, "security.capability", capability)
            (source / name).chmod(0o6755)

        def privileges(path):
            return path.stat().st_uid, path.stat().st_mode & 0o7777, "security.capability" in os.listxattr(path)

        self.fs("sync", source, f":{self.remote}/in")
        self.assertEqual(privileges(self.mounted / "in/users"), (0, 0o755, False))
        self.assertEqual(privileges(self.mounted / "in/roots"), (0, 0o6755, True))
        self.fs("chown", "7:7", f"{self.remote}/in/users")
        self.fs("chmod", "6755", f"{self.remote}/in/users")
        os.setxattr(self.mounted / "in/users", "security.capability", capability)
        self.fs("sync", f":{self.remote}/in", self.local / "out")
        self.assertEqual(privileges(self.local / "out/users"), (0, 0o755, False))
        self.assertEqual(privileges(self.local / "out/roots"), (0, 0o6755, True))
        os.utime(source / "users", (0, 0))  # The replacement of this file keeps its owner.
        self.fs("sync", f":{self.remote}/in", source)
        self.assertEqual(privileges(source / "users"), (7, 0o6755, True))

    def test_a_new_file_is_restricted_by_the_default_acl(self):
        (self.local / "to").mkdir()
        for directory in (self.mounted, self.local / "to"):
            os.setxattr(directory, DEFAULT_ACL, acl(1001))
        source = self.local / "source"
        source.touch()
        source.chmod(0o664)
        for size in SIZES:
            source.write_bytes(bytes(size))
            self.fs("put", source, f"{self.remote}/{size}")
            self.assertEqual(attributes(self.mounted / str(size)), {ACCESS_ACL: acl(1001)})
        self.fs("put", source, "/plain")
        self.fs("get", "/plain", self.local / "to")
        self.assertEqual(attributes(self.local / "to/plain"), {ACCESS_ACL: acl(1001)})

    def test_attributes_and_holes_are_copied_in_every_direction(self):
        layouts = {"only a hole": (1 << 40, []),
                   "data at the end": (MIB, [(0, 4096), (MIB - 4096, 4096)]),
                   "a hole at the end": (1 << 32, [(8192, 8 * MIB + 4096), (1 << 31, 4096)]),
                   "many holes": (20 * MIB, [(i * 32768, 4096) for i in range(600)])}
        for name, (size, ranges) in layouts.items():
            with self.subTest(name):
                source, copy = self.local / name, self.local / f"{name}, copied"
                write_sparse(source, size, ranges)
                os.setxattr(source, "user.origin", b"\0here")
                os.setxattr(source, ACCESS_ACL, acl(1002))
                self.fs("put", source, f"{self.remote}/put")
                self.fs("cp", f"{self.remote}/put", f"{self.remote}/{name}")
                self.fs("get", f"{self.remote}/{name}", copy)
                self.assertEqual((self.mounted / name).stat().st_blocks * 512, sum(length for _, length in ranges))
                self.assertEqual((copy.stat().st_size, attributes(copy)), (size, attributes(source)))
                self.assertEqual(data_ranges(copy), data_ranges(source))
                if size < 8 * MIB:  # A pipe gets the zeros.
                    self.assertTrue(self.fs("get", f"{self.remote}/{name}", "/dev/stdout") == source.read_bytes())

    def test_a_tree_keeps_its_links_attributes_holes_and_old_times(self):
        source, copy, remote = self.local / "source", self.local / "copy", self.remote
        (source / "d").mkdir(parents=True)
        for name in ("a", "old", "d/tagged"):
            (source / name).write_text(name)
        os.link(source / "a", source / "d/b")
        write_sparse(source / "sparse", MIB, [(8192, 4096)])
        os.setxattr(source / "d/tagged", "user.origin", b"here")
        os.setxattr(source / "d/tagged", ACCESS_ACL, acl(1001))
        os.setxattr(source / "d", DEFAULT_ACL, acl(1002))
        os.setxattr(source, "user.top", b"yes")
        os.utime(source / "old", ns=(0, YEAR_1965_NS))

        def describe(top):
            return {str(path.relative_to(top)): (path.stat().st_mode, path.stat().st_mtime_ns, attributes(path),
                                                 path.is_file() and (path.stat().st_nlink, data_ranges(path)))
                    for path in top.rglob("*")} | {".": attributes(top)}

        def sync_in_and_out():
            self.fs("sync", source, f":{remote}/in")
            self.fs("sync", f":{remote}/in", copy)
            self.assertEqual(describe(copy), describe(source))

        sync_in_and_out()
        self.assertIn(b"0 copied (0 B), 5 unchanged", self.fs("sync", source, f":{remote}/in"))
        self.fs("cp", "-r", f"{remote}/in", f"{remote}/again")
        self.fs("sync", f":{remote}/again", self.local / "again")
        self.assertEqual(describe(self.local / "again"), describe(source))

        (source / "a").write_text("both names change")
        os.setxattr(source / "d/tagged", "user.origin", b"changed without the content")
        sync_in_and_out()
        (source / "d/b").unlink()
        (source / "d/b").write_text("a file of its own")
        sync_in_and_out()
        (source / "old").unlink()
        os.link(source / "a", source / "old")
        sync_in_and_out()

    def test_a_time_before_1970_is_shown_found_and_backed_up(self):
        (self.local / "scan").write_text("x")
        os.utime(self.local / "scan", ns=(0, YEAR_1965_NS))
        nodes, restored = Cluster(size=1).start(), Cluster(size=1).start()
        for cluster in (nodes, restored):
            self.addCleanup(cluster.close)
        nodes.await_ready()
        nodes.fs("sync", str(self.local), ":/old")
        shown = run([SANDSTORE, "fs", "stat", "/old/scan"],
                    env=clean_environment(SANDSTORE_SERVERS=nodes.servers(), TZ="UTC"))
        self.assertIn(b"Modify: 1965-01-01 00:00:00", shown.stdout)
        self.assertEqual(nodes.fs("find", "/old", "--older=20000d"), b"/old/scan\n")
        self.assertEqual(nodes.fs("find", "/old", "--type=f", "--newer=1h"), b"")

        stream = nodes.sandstore("backup", "create", "-").stdout
        subprocess.run(["tar", "x", "--warning=none", "-C", self.local], input=stream, check=True)
        self.assertEqual((self.local / "old/scan").stat().st_mtime_ns, YEAR_1965_NS)
        restored.await_ready()
        done = restored.sandstore("backup", "restore", "-", input=stream)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        restored.fs("sync", ":/old", str(self.local / "restored"))
        self.assertEqual((self.local / "restored/scan").stat().st_mtime_ns, YEAR_1965_NS)


if __name__ == "__main__":
    main()
