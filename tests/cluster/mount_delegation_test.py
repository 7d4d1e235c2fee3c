"""Files in delegated directories under a real kernel. Silent mounts are tested in tests/sim/mounts."""
import errno
import os
import signal
import sys
import time
from pathlib import Path

# isort: split
from access_kit import AccessTest
from harness import SOURCE_DIR, long_running, main, wait_until
from mount_test import MountTest, checked, close_what_is_gone, unmount

sys.path.append(os.path.join(SOURCE_DIR, "tests", "s3"))
from s3_kit import S3, start_with_s3  # noqa: E402

FILES = 200


def tree_of(top):
    return {path.relative_to(top): (path.stat().st_mode, path.stat().st_mtime_ns, path.is_file() and path.read_bytes())
            for path in Path(top).rglob("*")}


class Delegations(MountTest):
    def setUp(self):
        self.nodes = self.cluster(size=1).start()
        self.nodes.await_ready()
        self.plain = Path(self.mount(self.nodes, "plain", "-o", "noatime"))
        self.eager = Path(self.mount(self.nodes, "eager", "-o", "async-close,noatime"))
        self.source = Path(self.nodes.folder, "source")
        for number in range(FILES):
            file = self.source / str(number % 2) / str(number)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(os.urandom(number % 4 * 2000))
            file.chmod(0o400 + number % 64)

    def entries(self):
        return self.nodes.status()["nodes"][0]["last_index"]

    def mount_in_foreground(self, name):
        top = Path(self.nodes.folder, name)
        top.mkdir()
        mount = self.begin_sandstore(self.nodes, "mount", str(top), "--foreground")
        self.addCleanup(unmount, str(top))
        wait_until("the mount is ready", top.is_mount)
        return top, mount

    def closed_file(self, content=b"content"):
        """Returns a file that is still deferred, and its path on the other mount."""
        (self.eager / "new").mkdir()
        (self.eager / "new/file").write_bytes(content)
        return self.eager / "new/file", self.plain / "new/file"

    def test_a_new_file_takes_one_entry(self):
        archive = f"{self.nodes.folder}/tree.tar"
        checked("tar", "cf", archive, "--format=posix", "-C", str(self.source), ".")
        tar, rsync = ["tar", "xpf", archive, "-C"], ["rsync", "-a", f"{self.source}/"]
        plain = ["tar", "xpf", archive, "--overwrite", "-C"]  # Without O_EXCL.
        for name, writer, reader, command in (("a", self.plain, self.eager, plain), ("b", self.eager, self.plain, tar),
                                              ("c", self.eager, self.plain, rsync)):
            with self.subTest(mount=writer.name, command=command[0]):
                before = self.entries()
                (writer / name).mkdir()
                checked(*command, str(writer / name))
                self.assertEqual(tree_of(reader / name), tree_of(self.source))
                self.assertLess(self.entries() - before, 1.5 * FILES)

    def test_exclusive_and_appending_creates_outlive_their_mount(self):
        for flag in (os.O_EXCL, os.O_APPEND):
            top, mount = self.mount_in_foreground(str(flag))
            (top / top.name).mkdir()
            file = os.open(top / top.name / "file", os.O_CREAT | os.O_WRONLY | flag)
            mount.kill()
            close_what_is_gone(file)
            self.assertEqual(self.nodes.cat(f"/{top.name}/file"), b"")

    def test_other_clients_meet_a_file_that_is_still_open(self):
        def refused(number, call, *arguments):
            with self.assertRaises(OSError) as raised:
                call(*arguments)
            self.assertEqual(raised.exception.errno, number)

        for mount in (self.plain, self.eager):
            for number, check in enumerate((
                    lambda path: self.assertEqual(os.listdir(path), ["file"]),
                    lambda path: refused(errno.EEXIST, os.open, path / "file", os.O_CREAT | os.O_EXCL),
                    lambda path: refused(errno.ENOTEMPTY, os.rmdir, path),
                    lambda path: os.link(path / "file", path / "link"),
                    lambda path: self.assertIn(b"file", self.nodes.fs("ls", f"/{path.name}")))):
                name = f"{mount.name}-{number}"
                (self.plain / name).mkdir()
                with self.subTest(name), open(self.plain / name / "file", "wb", buffering=0) as file:
                    file.write(b"content")
                    check(mount / name)
                self.assertEqual(self.nodes.cat(f"/{name}/file"), b"content")

    def test_fsync_of_the_directory_and_unmounting_store_closed_files(self):
        for name in ("synced", "unmounted"):
            (self.eager / name).mkdir()
            directory = os.open(self.eager / name, os.O_RDONLY)
            before = self.entries()
            for number in range(20):
                (self.eager / name / str(number)).write_bytes(b"content")
            if name == "synced":
                os.fsync(directory)
                self.assertGreaterEqual(self.entries(), before + 20)
            os.close(directory)
        self.assertEqual(self.nodes.sandstore("umount", str(self.eager)).returncode, 0)
        self.assertGreaterEqual(self.entries(), before + 20)
        self.assertEqual([file.read_bytes() for file in self.plain.glob("*/*")], [b"content"] * 40)

    def test_buffered_bytes_count_as_blocks(self):
        self.assertEqual(self.closed_file(b"x" * 8192)[0].stat().st_blocks, 16)

    def test_a_closed_file_does_not_change_while_it_is_read(self):
        with open(self.closed_file()[0], "rb") as file:
            before = os.fstat(file.fileno())
            file.read()
            self.assertEqual(os.fstat(file.fileno()).st_ctime_ns, before.st_ctime_ns)

    def test_closed_content_stays_visible_during_later_writes(self):
        own, other = self.closed_file()
        file = os.open(own, os.O_WRONLY)
        self.addCleanup(os.close, file)
        os.pwrite(file, b"more", 100)
        self.assertEqual(other.read_bytes()[:7], b"content")

    def test_chmod_of_a_committed_file_is_not_deferred(self):
        own, other = self.closed_file()
        file = os.open(own, os.O_RDONLY)
        self.addCleanup(os.close, file)
        os.fsync(file)
        own.chmod(0o600)
        self.assertEqual(other.stat().st_mode & 0o777, 0o600)

    def test_a_refused_file_replaces_no_other(self):
        top = self.eager / "limited"
        top.mkdir()
        os.setxattr(top, "sandstore.quota.bytes", b"%d" % (2 << 30))
        (top / "old").touch()
        (top / "new").mkdir()
        os.truncate(top / "old", 2 << 30)
        with self.assertRaises(OSError) as raised:
            (top / "new/file").write_bytes(b"content")
            (top / "new/file").rename(top / "old")
        self.assertEqual(raised.exception.errno, errno.EDQUOT)
        self.assertEqual((top / "old").stat().st_size, 2 << 30)

    @long_running
    def test_fsync_of_the_directory_reports_a_lost_name(self):
        top, mount = self.mount_in_foreground("stopped")
        (top / "new").mkdir()
        directory, file = os.open(top / "new", os.O_RDONLY), os.open(top / "new/file", os.O_CREAT | os.O_WRONLY)
        mount.send_signal(signal.SIGSTOP)
        for descriptor in (directory, file):
            self.addCleanup(close_what_is_gone, descriptor)
        try:
            (self.plain / "new/file").touch(exist_ok=False)
        except FileExistsError:
            self.skipTest("the file was committed before the mount stopped")
        finally:
            mount.send_signal(signal.SIGCONT)
        self.assertRaises(OSError, os.fsync, directory)


class InDirectoryBucket(MountTest):
    def setUp(self):
        nodes = start_with_s3(self.cluster(size=1))
        nodes.fs("mkdir", "/lake")
        self.s3 = S3(nodes.nodes[0].s3_port)
        self.assertEqual(self.s3.serve("lake", "/lake").outcome(), "200")
        self.new = Path(self.mount(nodes, "eager", "-o", "async-close"), "lake/new")
        self.new.mkdir()

    def test_a_delete_does_not_prune_the_directory_of_a_new_file(self):
        (self.new / "inner").mkdir()
        os.mknod(self.new / "inner/last")
        time.sleep(1.3)  # The mount returns idle directories. After a recall it would not request them again.
        for key in ("lake/new/", "lake/new/inner/"):  # This leaves both as if a PUT had created them.
            self.s3.put(key)
            self.s3.ok("DELETE", key)
        (self.new / "first").touch()
        (self.new / "first").unlink()
        with open(self.new / "file", "wb"):
            self.s3.ok("DELETE", "lake/new/inner/last")
        self.assertEqual(os.listdir(self.new), ["file"])

    def test_a_listing_recalls_the_delegation(self):
        for name in "abcde":  # After its first request, the gateway reads from its own replica.
            (self.new / name).mkdir()
            (self.new / name / "file").write_bytes(b"content")
            self.assertEqual(self.s3.keys("lake", prefix=f"new/{name}/"), [f"new/{name}/file"])


class Authenticated(MountTest, AccessTest):
    def new_directory(self, *user_flags):
        self.start(size=1)
        user = self.with_home("ada", 1000, *user_flags)
        top = Path(self.nodes.folder, "eager")
        top.mkdir()
        self.ok(user, "mount", str(top), "-o", "async-close")
        self.addCleanup(unmount, str(top))
        (top / "users/ada/new").mkdir()
        return top / "users/ada/new"

    def test_a_refused_chown_keeps_the_content(self):
        new = self.new_directory("--trusted-host", "--root-squash")
        for name, owner in (("user", (0, -1)), ("group", (-1, 0))):
            (new / "allowed").touch()
            os.chown(new / "allowed", 1001, 1001)
            (new / name).write_bytes(b"content")
            self.assertRaises(PermissionError, os.chown, new / name, *owner)
            self.assertEqual((new / name).read_bytes(), b"content")

    def test_a_create_below_an_unsearchable_directory_fails_at_once(self):
        new = self.new_directory()
        (new / "inner").mkdir()
        new.chmod(0)
        self.assertRaises(PermissionError, (new / "inner/file").write_bytes, b"content")


if __name__ == "__main__":
    main()
