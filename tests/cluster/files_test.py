"""What other clients see of a file while it is put, replaced and read, and what is left when a put is broken off: the
old content or the new, nobody else's file taken away, and nothing left behind."""
import os
import shutil
import signal
import subprocess
import time

import harness
import volumes
from harness import ClusterTest, wait_until

MIB = 1 << 20


class Files(ClusterTest):
    def setUp(self):
        self.nodes = self.cluster().start()
        self.nodes.await_ready()

    def begin(self, *arguments):
        return self.begin_sandstore(self.nodes, "fs", *arguments)

    def names(self):
        return self.nodes.fs("ls", "/").decode().split()

    def counts(self):
        """How many inodes and chunks there are."""
        return self.nodes.fs("df").split()[-3:-1]

    def begin_put(self, path, length):
        """A put whose first `length` bytes are stored, and that waits for more."""
        before = self.counts()
        child = self.begin("put", "-", path)
        child.stdin.write(os.urandom(length))
        child.stdin.flush()
        wait_until("the first pieces are stored", lambda: self.counts() != before)
        return child

    def test_links_attributes_and_owners(self):
        cluster = self.nodes
        cluster.fs("mkdir", "-p", "/d/below")
        cluster.put("/d/file", b"content")
        cluster.fs("ln", "/d/file", "/other")
        cluster.fs("ln", "-s", "d", "/link")
        self.assertEqual(cluster.cat("/link/file"), b"content")
        self.assertIn(b"Target: d\n", cluster.fs("stat", "/link"))
        self.assertIn(b"Links: 2", cluster.fs("stat", "/other"))
        cluster.fs("chmod", "2750", "/d")
        cluster.fs("chown", "7:8", "/d")
        self.assertIn(b"Mode: 2750 (drwxr-s---)  Uid: 7  Gid: 8", cluster.fs("stat", "/d"))
        cluster.fs("touch", "/new", "/d/file")
        cluster.fs("setfattr", "-n", "user.from", "-v", "here", "/new")
        self.assertEqual(cluster.fs("getfattr", "/new"), b"/new: user.from=here\n")
        cluster.fs("setfacl", "-m", "u:1000:rw", "/new")
        self.assertIn(b"user:1000:rw-\ngroup::r--\nmask::rw-\n", cluster.fs("getfacl", "/new"))
        cluster.fs("setfacl", "-b", "/new")
        cluster.fs("setfacl", "-d", "-m", "g:7:rx", "/d")
        self.assertIn(b"default:group:7:r-x\n", cluster.fs("getfacl", "/d"))
        cluster.fs("setfacl", "-d", "-b", "/d")
        cluster.fs("rm", "-r", "/link")  # The link, and not where it leads.
        self.assertEqual(cluster.fs("ls", "/d"), b"below\nfile\n")
        # All of it comes back from a backup, as a directory and as a stream.
        cluster.fs("ln", "-s", "/nowhere", "/d/below/dangling")
        backup = os.path.join(cluster.folder, "backup")
        self.assertEqual(cluster.sandstore("backup", "create", backup).returncode, 0)
        stream = cluster.sandstore("backup", "create", "-")
        self.assertEqual(stream.returncode, 0, stream.stderr)
        restored = cluster.sandstore("backup", "restore", backup, "--into=/one")
        self.assertEqual(restored.returncode, 0, restored.stderr)
        restored = cluster.sandstore("backup", "restore", "-", "--into=/two", input=stream.stdout)
        self.assertEqual(restored.returncode, 0, restored.stderr)
        for place in ("/one", "/two"):
            self.assertIn(b"Target: /nowhere\n", cluster.fs("stat", f"{place}/d/below/dangling"))
            self.assertIn(b"Links: 2", cluster.fs("stat", f"{place}/other"))
            self.assertEqual(cluster.fs("getfattr", f"{place}/new"), f"{place}/new: user.from=here\n".encode())
            self.assertEqual(cluster.cat(f"{place}/other"), b"content")

    def test_quotas_are_set_shown_and_kept(self):
        cluster = self.nodes
        cluster.fs("mkdir", "-p", "/people/ada")
        quota = lambda *arguments: cluster.sandstore("quota", *arguments)
        self.assertEqual(quota("set", "--bytes=1MiB", "--inodes=3", "/people").returncode, 0)
        cluster.put("/people/ada/large", os.urandom(900_000))
        refused = cluster.sandstore("fs", "put", "-", "/people/ada/more", input=os.urandom(200_000))
        self.assertEqual(refused.returncode, 1)
        self.assertIn(b"quota", refused.stderr)
        cluster.put("/people/ada/small", b"x")
        self.assertIn(b"quota", cluster.sandstore("fs", "mkdir", "/people/fourth").stderr)
        shown = quota("show", "/people/ada").stdout.decode().splitlines()
        self.assertRegex(shown[1], r"878.9 KiB +none +2 +none +/people/ada$")
        self.assertRegex(shown[2], r"878.9 KiB +1.0 MiB \(86%\) +3 +3 \(100%\) +/people$")
        self.assertEqual(quota("set", "--bytes=none", "--inodes=none", "/people").returncode, 0)
        cluster.fs("mkdir", "/people/fourth")
        for wrong in (["set", "/people"], ["set", "--bytes=much", "/people"], ["set", "--inodes=0", "/people"]):
            self.assertEqual(quota(*wrong).returncode, 2, wrong)

    def test_directories_are_kept_copied_and_brought_back(self):
        cluster = self.nodes
        cluster.fs("mkdir", "-p", "/site/pages")
        cluster.put("/site/pages/one", b"first")
        cluster.put("/site/large", os.urandom(3 * MIB))
        cluster.fs("snapshot", "/site", "monday")
        cluster.fs("clone", "/site", "/draft")
        cluster.put("/site/pages/one", b"later")
        cluster.put("/draft/pages/two", b"new")
        leader = cluster.leader()
        leader.kill()
        cluster.await_leader(besides=leader.node_id)
        self.assertIn(b"  monday\n", cluster.fs("snapshot", "/site"))
        self.assertEqual(cluster.fs("ls", "-a", "/site"), b"large\npages\n")
        self.assertEqual(cluster.cat("/site/.snapshots/monday/pages/one"), b"first")
        self.assertEqual(cluster.cat("/draft/pages/one"), b"first")
        self.assertEqual(cluster.fs("ls", "/site/pages"), b"one\n")
        refused = cluster.sandstore("fs", "put", "-", "/site/.snapshots/monday/pages/one", input=b"x")
        self.assertIn(b"Read-only file system", refused.stderr)
        self.assertIn(b"directory contains snapshots", cluster.sandstore("fs", "rm", "-r", "/site").stderr)
        cluster.fs("snapshot", "--remove", "/site", "monday")
        cluster.fs("rm", "-r", "--trash=1h", "/site/pages")
        cluster.fs("rm", "--trash=1h", "/draft/pages/two")
        self.assertRegex(cluster.fs("trash", "/site").decode(), r"until .* pages/\n$")
        cluster.fs("restore", "/site/pages", "/draft/pages/two")
        self.assertEqual(cluster.cat("/site/pages/one"), b"later")
        self.assertEqual(cluster.cat("/draft/pages/two"), b"new")
        self.assertIn(b"not found in its directory's trash", cluster.sandstore("fs", "restore", "/site/pages").stderr)
        cluster.fs("rm", "-r", "/site", "/draft")
        wait_until("all that was removed is gone", lambda: self.counts()[0] == b"1")

    def test_directories_are_made_like_others_in_and_out(self):
        cluster = self.nodes
        source, copy = os.path.join(cluster.folder, "source"), os.path.join(cluster.folder, "copy")
        os.makedirs(f"{source}/d/empty")
        for name, size in (("small", 10), ("d/large", 3_000_000), ("d/nothing", 0)):
            with open(f"{source}/{name}", "wb") as file:
                file.write(os.urandom(size))
        os.symlink("../small", f"{source}/d/link")
        os.chmod(f"{source}/d/large", 0o640)
        os.utime(f"{source}/small", ns=(1, 1_234_567_890_123_456_789))

        self.assertIn(b"dry run: 4 copied", cluster.fs("sync", "--dry-run", source, ":/site"))
        self.assertEqual(cluster.sandstore("fs", "stat", "/site").returncode, 1, "nothing was done")
        self.assertIn(b"4 copied (2.9 MiB), 0 unchanged", cluster.fs("sync", source, ":/site"))
        self.assertIn(b"0 copied (0 B), 4 unchanged", cluster.fs("sync", source, ":/site"))
        self.assertIn(b"0 copied (0 B), 4 unchanged", cluster.fs("sync", "--checksum", source, ":/site"))
        cluster.fs("sync", ":/site", copy)
        for name in ("small", "d/large", "d/nothing", "d/empty"):
            was, now = os.lstat(f"{source}/{name}"), os.lstat(f"{copy}/{name}")
            self.assertEqual((was.st_mode, was.st_mtime_ns), (now.st_mode, now.st_mtime_ns), name)
        self.assertEqual(subprocess.run(["diff", "-r", "--no-dereference", source, copy]).returncode, 0)

        # A change that neither size nor time shows is found by content, and what is gone goes there too.
        with open(f"{source}/small", "wb") as file:
            file.write(b"0123456789")
        os.utime(f"{source}/small", ns=(1, 1_234_567_890_123_456_789))
        shutil.rmtree(f"{source}/d")
        self.assertIn(b"0 copied (0 B), 1 unchanged", cluster.fs("sync", source, ":/site"))
        self.assertIn(b"1 copied (10 B), 0 unchanged, 1 removed",
                      cluster.fs("sync", "--checksum", "--delete", source, ":/site"))
        self.assertEqual(cluster.sandstore("fs", "sync", "--delete", source, ":").returncode, 1, "an empty path")
        self.assertEqual(cluster.cat("/site/small"), b"0123456789")
        os.link(f"{copy}/small", f"{copy}/other-name")
        before = os.stat(f"{copy}/small").st_size
        cluster.put("/site/small", b"newer")
        cluster.fs("sync", ":/site", copy)
        self.assertEqual((os.stat(f"{copy}/small").st_size, os.stat(f"{copy}/other-name").st_size), (5, before))
        self.assertEqual(cluster.fs("find", "/site"), b"/site\n/site/small\n")

    def test_files_and_directories_are_copied_within_the_cluster(self):
        cluster = self.nodes
        content = os.urandom(9_000_000)
        cluster.fs("mkdir", "-p", "/a/below/empty")
        cluster.put("/a/below/large", content)
        cluster.put("/a/small", b"small")
        cluster.fs("chmod", "600", "/a/small")
        cluster.fs("ln", "-s", "small", "/a/link")
        cluster.fs("cp", "/a/small", "/alone")
        self.assertIn(b"Mode: 0600", cluster.fs("stat", "/alone"))
        cluster.fs("cp", "-r", "/a", "/b")
        cluster.fs("cp", "-r", "/a", "/alone", "/b")  # Into it, since it is there.
        for place in ("/b", "/b/a"):
            self.assertTrue(cluster.cat(f"{place}/below/large") == content, place)
            self.assertIn(b"Target: small\n", cluster.fs("stat", f"{place}/link"))
            self.assertIn(b"Type: directory", cluster.fs("stat", f"{place}/below/empty"))
        self.assertEqual(cluster.cat("/b/alone"), b"small")
        for wrong in (("/a", "/c"), ("-r", "/a", "/a/below/x"), ("/a/small", "/a/link"), ("/nothing", "/c")):
            self.assertEqual(cluster.sandstore("fs", "cp", *wrong).returncode, 1, wrong)
        self.assertEqual(cluster.cat("/a/small"), b"small")

    def test_what_is_below_a_directory_is_found_and_counted(self):
        cluster = self.nodes
        cluster.fs("mkdir", "-p", "/a/b")
        cluster.put("/a/one.log", b"x" * 5000)
        cluster.put("/a/b/two.txt", b"x" * 300)
        cluster.fs("ln", "/a/one.log", "/a/b/again.log")
        cluster.fs("ln", "-s", "b", "/a/link")
        self.assertEqual(cluster.fs("du", "--bytes", "/a"), b"5300\t/a/b\n5300\t/a\n")
        self.assertEqual(cluster.fs("du", "-sb", "/a", "/a/b/two.txt"), b"5300\t/a\n300\t/a/b/two.txt\n")
        self.assertEqual(cluster.fs("find", "/a", "--name=*.log"), b"/a/b/again.log\n/a/one.log\n")
        self.assertEqual(cluster.fs("find", "/a", "--type=d", "--newer=1h"), b"/a\n/a/b\n")
        self.assertEqual(cluster.fs("find", "/a", "--type=l", "--print0"), b"/a/link\0")
        self.assertEqual(cluster.fs("find", "/a", "--size=-1K"), b"/a/b/two.txt\n")
        self.assertEqual(cluster.fs("find", "/a", "--older=1h"), b"")
        self.assertEqual(cluster.sandstore("fs", "find", "/nowhere").returncode, 1)

    def test_a_put_shows_nothing_before_it_is_complete(self):
        child = self.begin_put("/new", 20 * MIB)
        self.assertEqual(self.names(), [])
        child.stdin.write(b"the end")
        child.stdin.close()
        self.assertEqual(child.wait(harness.PATIENCE_S), 0)
        self.assertEqual(self.names(), ["new"])
        self.assertEqual(len(self.nodes.cat("/new")), 20 * MIB + 7)

    def test_a_put_that_is_broken_off_takes_away_what_is_its_own_and_nothing_else(self):
        empty = self.counts()
        child = self.begin_put("/race", 20 * MIB)
        self.nodes.put("/race", b"precious")
        child.send_signal(signal.SIGINT)
        self.assertEqual(child.wait(harness.PATIENCE_S), 130)
        self.assertIn(b"interrupted, nothing was changed", child.stderr.read())
        self.assertEqual(self.nodes.cat("/race"), b"precious")
        self.assertEqual(self.names(), ["race"])
        self.nodes.fs("rm", "/race")
        wait_until("nothing is left of the upload", lambda: self.counts() == empty)

    def test_what_a_refused_put_has_stored_is_collected_at_once(self):
        before = self.chunk_files()
        refused = self.nodes.sandstore("fs", "put", "-", "/no-such-directory/f", input=b"x" * MIB)
        self.assertEqual(refused.returncode, 1)
        self.assertIn(b"No such file or directory", refused.stderr)
        wait_until("its chunk is gone from every node", lambda: self.chunk_files() == before)

    def test_chunks_are_as_long_as_the_nodes_say(self):
        for size in (64 * 1024, MIB):
            cluster = self.cluster(chunk_size=f"{size // 1024}KiB").start()
            cluster.await_leader()
            content = os.urandom(12 * MIB + 5)
            cluster.put("/f", content)
            cluster.put("/short", content[:size + 1])
            self.assertEqual(cluster.cat("/f"), content)
            self.assertEqual(cluster.cat("/short"), content[:size + 1])
            files = self.chunk_files(cluster)
            self.assertGreaterEqual(len(files), 2 * (len(content) // size))
            self.assertEqual(max(files.values()), size)
            cluster.close()

    def chunk_files(self, cluster=None):
        """The chunks on the disks of all nodes, and how long they are."""
        return {(node.node_id, chunk): stored.length for node in (cluster or self.nodes).nodes
                for chunk, stored in volumes.chunks(node.data_dir).items()}

    def test_a_put_that_is_killed_leaves_no_name(self):
        child = self.begin_put("/new", 20 * MIB)
        child.kill()
        child.wait()
        self.assertEqual(self.names(), [])
        self.nodes.put("/new", b"another one's")
        self.assertEqual(self.nodes.cat("/new"), b"another one's")

    def long_file(self):
        """So long that a transfer is under way for seconds: 512 MiB, of which little is written here."""
        path = os.path.join(self.nodes.folder, "local")
        with open(path, "wb") as file:
            file.write(os.urandom(MIB))
            os.posix_fallocate(file.fileno(), 0, 512 * MIB)  # A hole would take no time to put.
            file.seek(0, os.SEEK_END)
            file.write(os.urandom(MIB))
        return path

    def stop(self, child):
        child.send_signal(signal.SIGSTOP)
        self.assertIsNone(child.poll(), "it was over too early")

    def assertStored(self, path, remote):
        with open(path, "rb") as file:
            child = self.begin("cat", remote)
            while piece := child.stdout.read(MIB):
                self.assertTrue(piece == file.read(len(piece)))
            self.assertEqual(file.read(1), b"")
            self.assertEqual(child.wait(harness.PATIENCE_S), 0, child.stderr.read())

    def put_stopped(self, what, happened, *flags):
        """Puts a long file, stopped in the middle until it has happened. What the command said."""
        empty = self.counts()
        local = self.long_file()
        child = self.begin("put", *flags, local, "/f")
        wait_until("the upload has begun", lambda: self.counts() != empty)
        self.stop(child)
        self.assertEqual(self.names(), [])
        wait_until(what, lambda: happened(empty), seconds=240)
        child.send_signal(signal.SIGCONT)
        said = child.stderr.read()
        self.assertEqual(child.wait(2 * harness.PATIENCE_S), 0, said)
        self.assertStored(local, "/f")
        return said

    @harness.long_running
    def test_a_put_that_was_stopped_for_longer_than_the_cluster_waits_begins_again(self):
        said = self.put_stopped("the upload was given up", lambda empty: self.counts() == empty)
        self.assertIn(b"restarting it", said)

    @harness.long_running
    def test_a_put_that_was_stopped_for_longer_than_its_timeout_goes_on(self):
        since = time.monotonic()
        said = self.put_stopped("time passes", lambda _: time.monotonic() > since + 30, "--timeout=10s")
        self.assertNotIn(b"restarting it", said)

    def test_a_reader_gets_the_content_that_it_began_with_to_its_end(self):
        old = os.urandom(40 * MIB)
        for change in (lambda: self.nodes.put("/f", os.urandom(30 * MIB)), lambda: self.nodes.put("/f", b"short"),
                       lambda: self.nodes.fs("rm", "/f"),
                       lambda: self.nodes.fs("truncate", "--size=0", "/f")):
            self.nodes.put("/f", old)
            reader = self.begin("cat", "/f")
            begun = reader.stdout.read(MIB)
            change()
            rest = reader.stdout.read()
            self.assertEqual(reader.wait(harness.PATIENCE_S), 0, reader.stderr.read())
            self.assertTrue(begun + rest == old, f"{len(begun + rest)} bytes, not those of the old content")

    def test_a_reader_that_stands_still_is_kept_its_content(self):
        def leases_given():
            lines = [line for node in self.nodes.nodes for line in node.get("/metrics")[1].decode().split("\n")]
            return sum(int(line.rsplit(" ", 1)[1]) for line in lines
                       if line.startswith("sandstore_request_duration_seconds_count{")
                       and 'op="lease_file"' in line and 'code="ok"' in line)

        old = os.urandom(40 * MIB)
        self.nodes.put("/f", old)
        before = leases_given()
        reader = self.begin("cat", "/f")
        begun = reader.stdout.read(MIB)
        self.nodes.fs("rm", "/f")
        # One when it began; a lease that is not prolonged ends a minute later.
        wait_until("its lease is prolonged", lambda: leases_given() >= before + 2)
        rest = reader.stdout.read()
        self.assertEqual(reader.wait(harness.PATIENCE_S), 0, reader.stderr.read())
        self.assertTrue(begun + rest == old)


if __name__ == "__main__":
    harness.main()
