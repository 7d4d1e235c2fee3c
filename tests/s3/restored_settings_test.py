"""What a restore does with the S3 dialect and the root's erasure coding: it keeps choices, and leaves out defaults."""
import json
import pathlib
import subprocess
import tempfile

from s3_kit import KEY, S3, SECRET, S3Test, start_with_s3

# isort: split
import harness
from harness import PATIENCE_S, SANDSTORE, clean_environment, data_parent, free_port, http_get, run, spawn, wait_until


class Site:
    """The command line and the S3 port of a cluster or a server."""

    def __init__(self, servers, port):
        self.servers, self.port = servers, port

    def ask(self, *words, input=b""):
        done = run([SANDSTORE, *words], input=input, timeout=4 * PATIENCE_S, env=clean_environment(
            SANDSTORE_SERVERS=self.servers, SANDSTORE_ACCESS_KEY=KEY, SANDSTORE_SECRET_KEY=SECRET,
            AWS_ENDPOINT_URL=f"http://127.0.0.1:{self.port}", AWS_EC2_METADATA_DISABLED="true"))
        assert done.returncode == 0, f"{words}: {done.stderr.decode()}"
        return done

    def restore(self, backup, *flags):
        """`backup` is a directory, or the bytes of a tar stream. Returns the notices."""
        source, stream = ("-", backup) if isinstance(backup, bytes) else (backup, b"")
        return self.ask("backup", "restore", source, *flags, input=stream).stderr.decode()

    def publishes(self, bucket):
        """Whether an ACL makes an upload to a new bucket public."""
        S3(self.port).put(bucket)
        S3(self.port).put(f"{bucket}/invoice", b"private", x_amz_acl="public-read")
        return S3(self.port, None).ask("GET", f"{bucket}/invoice").status == 200

    def coding_of(self, bucket):
        lines = self.ask("s3", "redundancy", f"s3://{bucket}").stdout.decode().splitlines()
        return next(line.split()[2] for line in lines if line.startswith("Erasure coding: "))


class RestoredSettings(S3Test):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))
        self.backup = self.home / "backup"

    def server(self, drives=1):
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.home))
        port, console, log = free_port(), free_port(), folder / "log"
        command = [SANDSTORE, "server", *(folder / f"data{number}" for number in range(drives)), "--json",
                   f"--address=127.0.0.1:{port}", f"--console-address=127.0.0.1:{console}", f"--certs-dir={folder}"]
        listen = {"SANDSTORE_LISTEN": f"127.0.0.1:{free_port()}"} if drives == 1 else {}
        with open(log, "wb") as output:
            process = spawn(command, stdout=output, stderr=subprocess.STDOUT,
                            env=clean_environment(MINIO_ROOT_USER=KEY, MINIO_ROOT_PASSWORD=SECRET, **listen))
        self.addCleanup(process.wait, 4 * PATIENCE_S)
        self.addCleanup(process.terminate)
        wait_until("the server is healthy", lambda: http_get(f"http://127.0.0.1:{console}/health", 5)[0] == 200,
                   4 * PATIENCE_S)
        starts = [json.loads(line) for line in log.read_text().split("\n")[:-1] if '"Starting"' in line]
        return Site(",".join({start["listen"] for start in starts}), port)

    def plain_cluster(self):
        """Without authentication, so a restore cannot import identities."""
        node = start_with_s3(self.cluster(size=1)).nodes[0]
        return Site(node.address, node.s3_port)

    def test_uploads_stay_private_after_a_servers_backup_is_restored(self):
        old = self.server()
        self.assertFalse(old.publishes("photos"))
        old.ask("backup", "create", self.backup)
        stream = old.ask("backup", "create", "-").stdout
        for start, backup, flags in ((self.server, self.backup, []), (self.server, self.backup, ["--bucket=photos"]),
                                     (self.plain_cluster, stream, []),
                                     (self.plain_cluster, self.backup, ["--only=tables"])):
            with self.subTest(start=start.__name__, flags=flags):
                new = start()
                self.assertNotIn("changes that", new.restore(backup, *flags))
                self.assertFalse(new.publishes("invoices"))

        used = self.plain_cluster()
        self.assertTrue(used.publishes("website"))
        self.assertIn("can make it public; `sandstore s3 dialect minio`", used.restore(self.backup, "--only=tables"))
        self.assertTrue(used.publishes("second-website"))

    def test_a_server_takes_aws_only_where_it_was_chosen_and_keeps_its_own_choice(self):
        old = self.plain_cluster()
        self.assertTrue(old.publishes("photos"))
        by_default = old.ask("backup", "create", "-").stdout
        old.ask("s3", "dialect", "aws")
        old.ask("backup", "create", self.backup)
        for backup, flags, chosen, dialect in ((by_default, [], [], "minio"), (self.backup, [], [], "aws"),
                                               (self.backup, ["--bucket=photos"], [], "minio"),
                                               (self.backup, [], ["minio"], "minio")):
            with self.subTest(flags=flags, chosen=chosen, dialect=dialect):
                new = self.server()
                new.ask("s3", "dialect", *chosen)  # Looking is not choosing.
                new.restore(backup, *flags)
                self.assertEqual(new.publishes("invoices"), dialect == "aws")
                self.assertEqual(S3(new.port, None).ask("GET", "photos/invoice").status, 200)

    def test_more_drives_keep_their_own_erasure_coding_unless_one_was_chosen(self):
        old = self.server(3)
        old.ask("fs", "setcoding", "2+1", "/")  # A server of release 0.6 stores its default like this.
        old.publishes("photos")
        self.assertEqual(old.coding_of("photos"), "2+1")
        old.ask("backup", "create", self.backup)
        new = self.server(4)
        self.assertIn("2+1 of the backed-up server is the default", new.restore(self.backup))
        new.restore(old.ask("backup", "create", "-").stdout, "--bucket=photos", "--as=copy")
        new.publishes("invoices")
        self.assertEqual([new.coding_of(bucket) for bucket in ("photos", "copy", "invoices")], ["2+2"] * 3)

        new.ask("fs", "setcoding", "3+1", "/")
        last = self.plain_cluster()
        last.restore(new.ask("backup", "create", "-").stdout)
        self.assertIn(b"3+1", last.ask("fs", "stat", "/").stdout)


if __name__ == "__main__":
    harness.main()
