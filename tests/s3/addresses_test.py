"""cp, sync, ls and rm behave alike for local paths, :/PATH and s3://, and commands find the cluster by --servers."""
import contextlib
import fcntl
import itertools
import json
import os
import pathlib
import re
import signal
import socket
import unittest

from tools_kit import ToolsTest

# isort: split
from harness import SANDSTORE, free_port, main, run, wait_until
from mount_test import can_mount, unmount

FILES = {"a b+ü": b"text", "empty": b"", "deep/er/long": os.urandom(70_000), "deep/x.tmp": b"1", "keep/it": b"2"}
ROOTS = ("./", ":/", "s3://bucket/")


def write_tree(top, files):
    for name, content in files.items():
        pathlib.Path(top, name).parent.mkdir(parents=True, exist_ok=True)
        pathlib.Path(top, name).write_bytes(content)


class Addresses(ToolsTest):
    def setUp(self):
        self.start_node(**{"s3-region": "north-1"})
        self.enterContext(contextlib.chdir(self.nodes.folder))
        self.do("s3", "mb", "s3://bucket")
        write_tree("source", FILES)

    def names(self, address, *flags):
        return sorted(self.do("ls", "-r", address, *flags).decode().splitlines())

    def read(self, address):
        return pathlib.Path(address).read_bytes() if address.startswith("./") else self.do("cp", address, "-")

    def lake_user(self, *statements):
        """Serves /lake, and returns a user who owns its files and has only these S3 permissions."""
        allowed = [{"Effect": "Allow", "Resource": "*", **statement} for statement in statements]
        policy = json.dumps({"Version": "2012-10-17", "Statement": allowed})
        self.do("policy", "add", "lake", "-", input=policy.encode())
        ada = self.user("ada", "--uid=1000", "--exports=/lake:rw", "--policies=lake")
        self.do("fs", "mkdir", "/lake")
        self.do("fs", "chown", "1000:1000", "/lake")
        self.do("s3", "mb", "s3://lake", "--directory=/lake")
        self.ok(ada, "cp", "-r", "source", ":/lake")
        return ada

    def chunks(self):
        return int(self.do("fs", "df").split()[-2])

    def test_no_command_deletes_its_source_through_a_directory_bucket(self):
        self.do("cp", "-r", "source", ":/lake")
        self.do("s3", "mb", "s3://lake", "--directory=/lake")
        self.do("s3", "mb", "s3://deep", "--directory=/lake/deep")
        for words in (("sync", "--delete", ":/lake/deep", "s3://lake"), ("sync", "--delete", "s3://deep", ":/lake"),
                      ("s3", "sync", "--delete", "s3://deep", "s3://lake"),
                      ("s3", "mv", "s3://deep/x.tmp", "s3://lake/deep/x.tmp"),
                      ("s3", "mv", "--recursive", "s3://deep", "s3://lake/deep")):
            self.refused("may be the same files", self.root, *words)
        self.assertEqual(self.names(":/lake"), sorted(FILES))
        self.do("sync", "--delete", "s3://lake", "s3://bucket")
        self.assertEqual(self.names("s3://bucket"), sorted(FILES))

    def test_no_copy_overwrites_its_source_under_another_name(self):
        write_tree("nested", {"x": b"outer", "in/x": b"inner"})
        self.do("cp", "-r", "nested", ":/lake/in")
        self.do("cp", "-r", "nested", "s3://bucket/in")
        self.do("s3", "mb", "s3://lake", "--directory=/lake")
        self.do("s3", "mb", "s3://inner", "--directory=/lake/in")
        other_url = f"http://localhost:{self.s3_port}"
        commands = ["cp -r :/lake/in s3://lake", "sync s3://inner :/lake", "s3 sync s3://inner s3://lake",
                    "cp -r s3://lake/in :/lake", "sync --delete :/.buckets/bucket/in s3://bucket",
                    "cp -r :/.buckets/bucket/in s3://bucket", "migrate --overwrite --from=s3://inner --to=s3://lake",
                    f"migrate --overwrite --from=s3://bucket/in --to=s3://bucket --from-endpoint-url={other_url}"]
        if can_mount():
            os.mkdir("mnt")
            self.do("mount", "mnt", "--subdir=/lake")
            self.addCleanup(unmount, os.path.abspath("mnt"))
            commands += ["s3 cp -r mnt/in s3://lake", "sync s3://inner mnt"]
        for command in commands:
            self.refused("overlap", self.root, *command.split())
        self.do("cp", "-r", "nested", ":/d/in/in")
        self.refused("overwritten by its own copy", self.root, "fs", "cp", "-r", "/d/in/in", "/d")
        self.assertEqual([self.read(f"{top}/in/x") for top in (":/lake", "s3://bucket", ":/d/in")], [b"outer"] * 3)

        self.do("cp", "-r", "--exclude=in", ":/lake/in", "s3://lake")
        self.do("fs", "cp", "-r", "--exclude=in", "/d/in/in", "/d")
        self.assertEqual([self.read(":/lake/x"), self.read(":/d/in/x")], [b"outer"] * 2)

    def test_a_tree_whose_names_repeat_can_be_copied_again(self):
        write_tree("nested", {"x": b"", "in/x": b"", "in/in/x": b""})
        self.do("cp", "-r", "nested", "s3://bucket")
        for _ in range(2):
            self.do("cp", "-r", "s3://bucket", ":/copy")
            self.do("cp", "-r", ":/copy", "s3://bucket")
        self.assertEqual([self.names(":/copy"), self.names("s3://bucket")], [["in/in/x", "in/x", "x"]] * 2)

    def test_sync_rolls_a_directory_back_to_its_snapshot(self):
        self.do("cp", "-r", "source", ":/d")
        self.do("fs", "snapshot", "/d", "old")
        self.do("fs", "mv", "/d/deep", "/d/keep/.snapshots")
        self.refused("overlap", self.root, "sync", "--delete", ":/d/keep/.snapshots/er", ":/d/keep")
        self.do("sync", "--delete", ":/d/.snapshots/old", ":/d")
        self.assertEqual([self.names(":/d"), self.names(":/d/.snapshots/old")], [sorted(FILES)] * 2)

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_no_command_deletes_its_source_through_a_mount(self):
        self.do("cp", "-r", "source", ":/lake")
        self.do("s3", "mb", "s3://lake", "--directory=/lake")
        os.mkdir("mnt")
        self.do("mount", "mnt", "--subdir=/lake/deep")
        self.addCleanup(unmount, os.path.abspath("mnt"))
        self.refused("not deleted", self.root, "s3", "mv", "-r", "mnt", "s3://lake/deep")
        self.refused("not deleted", self.root, "s3", "mv", "-r", "s3://lake/deep", "mnt")
        os.mkdir("root")
        self.do("mount", "root")
        self.addCleanup(unmount, os.path.abspath("root"))
        for view in ":/.buckets", "root/.buckets":
            self.refused("overlap", self.root, "sync", "--delete", f"{view}/lake/deep", ":/lake")
        self.do("sync", "--delete", "mnt", ":/copy")
        self.do("sync", "--delete", "mnt", "s3://bucket")
        self.do("sync", "--dry-run", ":/lake/deep/er", "mnt/new/")
        for why, command in [("overlap", "sync --delete mnt :/lake"), ("overlap", "cp -r :/lake mnt/in/side"),
                             ("overlap", "s3 mv -r mnt s3://lake/deep/old"),
                             ("overlap", "sync --delete --dry-run :/lake/deep/er ."),
                             ("same file", "fs get /lake/deep/x.tmp mnt"), ("same file", "cp s3://lake/deep/x.tmp mnt"),
                             ("overlap", "fs sync --delete :/lake/deep/er mnt"),
                             ("same files", "sync --delete mnt s3://lake"),
                             ("same files", "s3 sync --delete s3://lake/deep/er mnt")]:
            self.refused(why, self.root, *command.split())
        self.assertEqual(self.names(":/lake"), sorted(FILES))

    def test_mv_renames_through_any_address_or_refuses(self):
        ada = self.lake_user({"Action": "s3:*"})
        self.ok(ada, "fs", "chmod", "600", "/lake/keep/it")
        identity = re.compile(rb"(?:Inode|Mode|Uid): \d+")
        before = identity.findall(self.do("fs", "stat", "/lake/keep/it"))
        for command in ("s3 mv s3://lake/keep/it s3://lake/a/b --content-type=c/d", "mv s3://lake/a :/lake/keep",
                        "s3 mv -r s3://lake/keep s3://lake/c", "mv :/lake/c/a/b :/lake/empty s3://lake/d"):
            self.assertIn(b"move: ", self.ok(ada, *command.split()))
        self.assertIn(b"c/d", self.do("s3", "stat", "s3://lake/d/b"))
        self.refused("not a valid path", self.root, "mv", "s3://lake/d/b", "s3://lake/../b")
        self.refused("use -r to merge", ada, "mv", ":/lake/d", "s3://lake")
        self.refused("a rename needs --servers", ada, "s3", "mv", "s3://lake/d/b", "s3://lake/e", "--region=north-1",
                     f"--endpoint-url=http://127.0.0.1:{self.s3_port}", f"--servers=127.0.0.1:{free_port()}",
                     "--timeout=100ms")
        self.assertEqual(identity.findall(self.do("fs", "stat", "/lake/d/b")), before)
        self.assertIn(b"Mode: 0600", before)

    def test_sync_needs_to_list_only_its_prefix(self):
        ada = self.lake_user({"Action": "s3:*Object"},
                             {"Action": "s3:ListBucket", "Condition": {"StringLike": {"s3:prefix": "deep/*"}}})
        self.ok(ada, "sync", ":/lake", "s3://bucket/deep")
        self.ok(ada, "sync", "--delete", ":/lake/keep", "s3://bucket/deep")
        self.assertEqual(self.names("s3://bucket"), ["deep/it"])
        self.refused("same files", ada, "sync", "--delete", ":/lake/deep/er", "s3://lake/deep")

    def test_sync_keeps_the_copy_of_an_unreadable_directory(self):
        ada = self.lake_user({"Action": "s3:*"})
        self.do("fs", "chmod", "100", "/lake/deep")
        for command in ("cp -r s3://lake copy", "sync s3://lake copy", "s3 cp -r s3://lake s3://bucket",
                        "migrate --from=s3://lake --to=s3://bucket"):
            self.refused("cannot list s3://lake/deep/", ada, *command.split())
        self.assertEqual(self.names("copy"), sorted(name for name in FILES if not name.startswith("deep/")))
        self.refused("cannot list s3://lake/deep/", ada, "sync", "--delete", "s3://lake", "source")
        self.assertEqual(self.names("source"), sorted(FILES))
        self.do("rm", "-r", ":/lake/keep")
        self.ok(ada, "sync", "--delete", "--exclude=deep", "s3://lake", "source")
        self.assertEqual(self.names("source"), sorted(FILES.keys() - {"keep/it"}))

    def test_sync_names_an_unreadable_local_directory_and_keeps_its_copy(self):
        unprivileged = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"] if os.geteuid() == 0 else []
        for target in (":/copy", "s3://bucket"):
            self.do("sync", "source", target)
            os.chmod("source/deep", 0)
            done = run([*unprivileged, SANDSTORE, "sync", "--delete", "source", target],
                       env=self.environment(self.root))
            os.chmod("source/deep", 0o755)
            self.assertEqual((done.returncode, self.names(target)), (1, sorted(FILES)))
            self.assertIn(b"source/deep: Permission denied", done.stderr)

    def test_a_user_who_cannot_list_does_not_lose_a_file_by_moving_it_onto_itself(self):
        ada = self.lake_user({"Action": "s3:*Object"})
        self.do("s3", "mb", "s3://deep", "--directory=/lake/deep")
        for _ in range(5):  # Within one second, the copy has the ETag and the time of its source.
            self.refused("not deleted", ada, "s3", "mv", "s3://deep/x.tmp", "s3://lake/deep/x.tmp")
        self.ok(ada, "s3", "mv", "s3://deep/x.tmp", "s3://lake/moved")
        self.assertEqual(self.read(":/lake/moved"), b"1")
        self.ok(ada, "cp", "source/empty", ":/lake/keep/old/it")
        self.refused("overlap", ada, "mv", "-r", ":/lake/keep", "s3://lake/keep/old")

    def test_a_user_who_can_only_upload_does_not_overwrite_the_source(self):
        ada = self.lake_user({"Action": "s3:PutObject"})
        write_tree("nested", {"x": b"outer", "in/x": b"inner"})
        self.ok(ada, "cp", "-r", "nested", ":/lake/in")
        for target in ("s3://lake", "s3://lake/in/in"):
            self.refused("overlap", ada, "cp", "-r", ":/lake/in", target)
        for source, target in itertools.product(("nested", ":/lake/in"), ("s3://bucket/in", "s3://lake/beside")):
            self.ok(ada, "cp", "-r", source, target)
        self.assertEqual([self.read(":/lake/in/x"), self.read(":/lake/in/in/x")], [b"outer", b"inner"])

    def test_mv_renames_for_a_user_who_cannot_list(self):
        ada = self.lake_user({"Action": "s3:*Object"})
        inode = re.search(rb"Inode: \d+\s", self.do("fs", "stat", "/lake/keep/it"))[0]
        self.ok(ada, "mv", ":/lake/keep/it", "s3://lake/moved")
        self.assertIn(inode, self.do("fs", "stat", "/lake/moved"))

    def test_a_directory_bucket_identifies_itself_only_to_its_users(self):
        keys = self.lake_user({"Action": "s3:PutObject", "Resource": "arn:aws:s3:::lake/in/*"})
        ada = self.s3_of(keys, region="north-1")
        self.do("s3", "mb", "s3://deep", "--directory=/lake/deep")
        self.assertEqual(ada.ask("HEAD", "lake").status, 403)
        for bucket, status in (("lake", 200), ("deep", 403)):
            self.assertEqual(ada.ask("HEAD", bucket, x_sandstore_directory="?").status, status)

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_mv_keeps_a_file_that_is_locked_on_another_mount(self):
        ada = self.lake_user({"Action": "s3:*"})
        self.mount_lake()
        with open("there/keep/it", "rb") as file:  # Not for writing, which /proc would show.
            for lock in (fcntl.flock, fcntl.lockf):
                lock(file, fcntl.LOCK_SH)
                for source in (":/lake/keep", "s3://lake/keep", "here/keep"):
                    self.refused("is locked", ada, "mv", "-r", source, "s3://bucket")
                lock(file, fcntl.LOCK_UN)
            self.ok(ada, "mv", "-r", ":/lake/keep", "s3://bucket")
        self.assertEqual(self.read("s3://bucket/it"), b"2")

    def mount_lake(self):
        for mount in ("here", "there"):
            os.mkdir(mount)
            self.do("mount", mount, "--subdir=/lake", "--timeout=60s")
            self.addCleanup(unmount, os.path.abspath(mount))

    @contextlib.contextmanager
    def unseen_writer(self, path):
        """Appends to the file afterwards. Until then its descriptor is in a socket, where /proc does not show it."""
        sender, receiver = socket.socketpair()
        with sender, receiver:
            with open(path, "ab") as file:
                socket.send_fds(sender, [b"-"], [file.fileno()])
            yield
            with open(socket.recv_fds(receiver, 1, 1)[1][0], "ab") as file:
                file.write(b"+")

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_mv_keeps_a_file_with_an_idle_writer_on_another_mount(self):
        ada = self.lake_user({"Action": "s3:*"})
        self.mount_lake()
        for count, source in enumerate((":/lake/keep", "s3://lake/keep", "here/keep"), 1):
            with self.unseen_writer("there/keep/it"):
                self.refused("open for writing on a mount", ada, "mv", "-r", source, "s3://bucket")
            self.assertEqual(self.read(":/lake/keep/it"), b"2" + b"+" * count)
        # A silent mount reports its writer when the directory is gone.
        operator = self.user("operator", "--role=operator")
        self.refused("cluster:ListMounts", ada, "cluster", "mounts")
        there, = (each for each in json.loads(self.ok(operator, "cluster", "mounts", "--json"))
                  if each["mount_point"].endswith("there"))
        self.refused("cluster:EvictMount", ada, "cluster", "evict", str(there["id"]))
        recovered = pathlib.Path(f"here/it.recovered-{os.stat('there/keep/it').st_ino}")
        with self.unseen_writer("there/keep/it"):
            os.kill(there["pid"], signal.SIGSTOP)
            try:
                self.ok(ada, "mv", ":/lake/keep", "./out")
            finally:
                os.kill(there["pid"], signal.SIGCONT)
            wait_until("the file is back", recovered.exists)
        self.assertEqual((recovered.read_bytes(), recovered.stat().st_mode & 0o77), (b"2++++", 0))
        self.do("fsck", "--settle=0s")

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_a_directory_that_is_moved_out_leaves_its_trash(self):
        ada = self.lake_user({"Action": "s3:*"})
        self.mount_lake()
        for top, name, file in (":/lake", "deep", "er/long"), ("here", "keep", "it"):
            self.ok(ada, "rm", "--trash=1h", f":/lake/{name}/{file}")
            self.ok(ada, "cp", "source/empty", f":/lake/{name}/")
            self.ok(ada, "mv", f"{top}/{name}", "s3://bucket/")
            self.assertNotIn(name, os.listdir("there"))
            for path in itertools.accumulate([name, *file.split("/")], os.path.join):
                self.ok(ada, "fs", "restore", f"/lake/{path}")
            self.assertEqual(self.read(f":/lake/{name}/{file}"), FILES[f"{name}/{file}"])

    def test_a_link_does_not_replace_what_it_leads_to(self):
        self.do("cp", "-r", "source", ":/real")
        self.do("fs", "mkdir", "-p", "/links/keep")
        self.do("fs", "ln", "-s", "../../real/keep/it", "/links/keep/it")
        self.do("fs", "ln", "-s", "../real/deep", "/links/deep")
        for command in ("mv :/links/keep/it :/real/keep", "mv -r :/links/keep :/real/keep",
                        "cp -r :/links/keep :/real/keep", "sync --delete :/links :/real"):
            self.refused("link to its destination", self.root, *command.split())
        self.assertEqual({name: self.read(f":/real/{name}") for name in FILES}, FILES)

    def test_mv_of_a_missing_prefix_fails(self):
        for source in ("s3://bucket/typo", "s3://bucket/typo/"):
            self.refused("no such object or prefix", self.root, "mv", "-r", source, "moved")
        self.do("s3", "mv", "-r", "s3://bucket/typo/", "moved")  # As the AWS CLI.

    def test_a_malformed_variable_matters_only_where_it_is_used(self):
        node = self.nodes.nodes[0]
        malformed = {**self.root, "SANDSTORE_SERVERS": "tcp://127.0.0.1:x", "SANDSTORE_TIMEOUT": "soon"}
        self.ok(malformed, "health", f"--http=127.0.0.1:{node.http_port}")
        self.ok(malformed, "s3", "ls", f"--endpoint-url=http://127.0.0.1:{self.s3_port}", "--region=north-1")
        doctor = self.ask(malformed, "doctor", f"--peers=node-1={node.address}", "--data-dir=source",
                          f"--listen={node.address}", f"--http-listen=127.0.0.1:{node.http_port}")
        self.assertIn(doctor.returncode, (0, 1), doctor.stderr)
        self.refused("bad value.*SANDSTORE_SERVERS", malformed, "s3", "ls")

    def test_every_combination(self):
        write_tree("other", {"a b+ü": b"TEXT", "new": b"3"})
        os.utime("other/a b+ü", (1, 1))
        for root, name in itertools.product(ROOTS[1:], ("source", "other")):
            self.do("cp", "-r", name, root + name)
        for number, (source, root) in enumerate(list(itertools.product(ROOTS, ROOTS))[1:]):
            with self.subTest(f"{source} to {root}"):
                copy = f"{root}copy{number}"
                self.assertIn(b"deep/er/long", self.do("cp", "-r", "--dry-run", source + "source", copy))
                self.refused("(?i)no such", self.root, "ls", copy)
                self.do("cp", "-r", "--exclude=keep,*.tmp", source + "source", copy)
                self.assertEqual(self.names(copy), ["a b+ü", "deep/er/long", "empty"])
                self.do("sync", source + "source", copy)
                self.assertEqual({name: self.read(f"{copy}/{name}") for name in self.names(copy)}, FILES)
                self.assertNotIn(b"long", self.do("sync", "--dry-run", source + "source", copy))
                self.do("sync", "--delete", "--checksum", "--exclude=keep/,*.tmp", source + "other", copy)
                self.assertEqual(self.names(copy), ["a b+ü", "deep/x.tmp", "keep/it", "new"])
                self.assertEqual(self.read(f"{copy}/a b+ü"), b"TEXT")
                self.do("cp", source + "source/empty", source + "other/new", f"{copy}/two")
                self.assertEqual(self.names(copy, "--exclude=*", "--include=two"), ["two/empty", "two/new"])
                self.refused("(?i)is a directory", self.root, "rm", copy)
                self.assertIn(b"keep/it", self.do("rm", "-r", "--dry-run", copy))
                self.do("rm", "-r", "--exclude=keep", copy)
                self.assertEqual(self.do("ls", copy), b"keep/\n")
                self.do("rm", "-r", copy)
                self.refused("(?i)no such", self.root, "rm", "-r", copy)

    def test_copies_inside_the_cluster_share_chunks(self):
        content = os.urandom(17 << 20)
        self.do("cp", "-", ":/d/large", input=content)
        self.do("cp", ":/d/large", "s3://bucket/d/")
        self.do("cp", "source/deep/er/long", "s3://bucket/d/")
        self.do("cp", "s3://bucket/d/large", ":/back")
        self.do("cp", "source/empty", ":/e/large")
        ada = self.with_home("ada", 1000)
        before = self.chunks()
        self.do("fs", "cp", "/d/large", "/users/common")
        self.ok(ada, "cp", ":/users/common", ":/users/ada")
        self.do("sync", ":/d", ":/e")
        self.do("cp", "-r", "s3://bucket/d", "s3://bucket/e")
        self.assertEqual(self.chunks(), before)
        self.assertIn(b"Uid: 1000", self.do("fs", "stat", "/users/ada/common"))
        self.do("fs", "chmod", "600", "/users/common")
        self.refused("Permission denied", ada, "cp", ":/users/common", ":/users/ada/second")
        self.do("rm", "-r", ":/d", ":/users/common", "s3://bucket/d")
        for address in ":/back", ":/e/large", ":/users/ada/common", "s3://bucket/e/large":
            self.assertTrue(self.read(address) == content, address)
        self.do("fsck")

    def test_mistakes_lose_nothing(self):
        self.do("sync", "source", ":/d")
        self.do("fs", "ln", "-s", "/d/deep", "/link")
        os.mkdir("nothing")
        for why, command in [("ambiguous", "rm -r :/d source"), ("both local", "cp -r source copy"),
                             ("overlap", "sync --delete :/link :/d"), ("overlap", "cp -r :/d :/link/in/side"),
                             ("is empty", "sync --delete nothing :/d"), ("root directory", "rm -r :/"),
                             ("once", "rm -r --exclude=a --exclude=b :/d"), ("exceptions", "rm -r --include=a :/d"),
                             ("no trash", "rm -r --trash=1h ./source"), ("use -r", "cp source :/e")]:
            self.refused(why, self.root, *command.split())
        for command in "fs rm -r /d", "fs cp -r /d/keep /d/new", "s3 cp -r source s3://bucket":
            self.assertIn(b"(dryrun)", self.do(*command.split(), "--dry-run"))
        self.assertEqual([self.names(top) for top in (":/d", "source", "s3://bucket")], [sorted(FILES)] * 2 + [[]])

        plain = self.user("plain")
        self.refused("AccessDenied", plain, "s3", "ls", "s3://bucket")
        self.assertIn(b"bucket", self.ok({}, "s3", "ls", f"--cluster-key-file={self.key_file}"))
        self.ok(plain, "health", f"--servers={self.nodes.servers()}")
        stopped = f"127.0.0.1:{free_port()}"
        self.refused(stopped, plain, "health", f"--servers={self.nodes.servers()},{stopped}")
        self.refused(stopped, {**plain, "HTTP_ADDR": stopped}, "health")


if __name__ == "__main__":
    main(private_network=True)
