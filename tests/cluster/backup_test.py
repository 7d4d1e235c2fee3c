"""Backups of clusters that are being written to, and what is restored from them."""
import glob
import hashlib
import io
import json
import os
import random
import re
import shutil
import signal
import tarfile
import tempfile
import threading
import urllib.request

import harness
from backup_timer import run_backup_service
from harness import SANDSTORE, ClusterTest, clean_environment, run, spawn, wait_until


class Writer(threading.Thread):
    """One client that does one thing after the other, so that every moment of the namespace obeys check()."""

    LOGS = 4

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.stop, self.steps, self.error = cluster, threading.Event(), 0, None

    @staticmethod
    def content(step):
        return b"%08d" % step * 2000

    def begin(self):
        self.cluster.fs("mkdir", "/ring", "/counters", "/logs")
        self.cluster.put("/ring/token-0", b"0")
        self.cluster.put("/counters/x", self.content(0))
        self.cluster.put("/counters/y", self.content(0))
        self.cluster.put("/logs/0", self.content(0))
        self.start()
        return self

    def run(self):
        try:
            while not self.stop.is_set():
                step = self.steps + 1
                self.cluster.put("/counters/x", self.content(step))
                self.cluster.put("/counters/y", self.content(step))
                self.cluster.put(f"/logs/{step}", self.content(step))
                self.cluster.fs("mv", f"/ring/token-{self.steps}", f"/ring/token-{step}")
                if step > self.LOGS:
                    self.cluster.fs("rm", f"/logs/{step - self.LOGS}")
                self.steps = step
        except AssertionError as error:
            self.error = error

    def end(self):
        self.stop.set()
        self.join()
        if self.error:
            raise self.error

    @classmethod
    def check(cls, files):
        """files: path -> content of all files. Gives the step at which the snapshot was taken."""
        counters = {}
        for name in "x", "y":
            content = files[f"counters/{name}"]
            counters[name] = int(content[:8])
            assert content == cls.content(counters[name]), f"{name} is torn: {content[:40]!r}"
        tokens = [path for path in files if path.startswith("ring/")]
        assert len(tokens) == 1, tokens
        token = int(tokens[0].rsplit("-", 1)[1])
        assert token <= counters["y"] <= counters["x"] <= token + 1, (token, counters)
        logs = sorted(int(path.split("/")[1]) for path in files if path.startswith("logs/"))
        # What the step before left, less one when that is removed, and one more when the next is written.
        allowed = [[0, *range(max(1, token - cls.LOGS + removed), token + 1 + written)]
                   for removed, written in ((0, 0), (1, 0), (1, 1))]
        assert logs in allowed, (token, logs)
        for step in logs:
            content = files[f"logs/{step}"]
            # A new file is made, then filled: two steps of the one that writes it.
            being_made = step == token + 1 and content == b""
            assert being_made or content == cls.content(step), f"token {token}: log {step} has {content[:40]!r}"
        return token


def files_below(folder):
    found = {}
    for directory, _, names in os.walk(folder):
        for name in names:
            path = os.path.join(directory, name)
            with open(path, "rb") as file:
                found[os.path.relpath(path, folder)] = file.read()
    return found


class Backup(ClusterTest):
    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="sandstore-backup-test-")
        self.addCleanup(shutil.rmtree, self.folder, True)
        self.directory = f"{self.folder}/backups"

    def backup(self, cluster, *arguments, status=0, **options):
        done = cluster.sandstore("backup", *arguments, **options)
        self.assertEqual(done.returncode, status, f"backup {arguments}: {done.stdout[-2000:]!r} {done.stderr.decode()}")
        return done

    def create(self, cluster):
        return json.loads(self.backup(cluster, "create", "--json", self.directory).stdout)

    def tree(self, cluster, path="/"):
        """All that ls shows of every entry, and every file's content."""
        listing = cluster.fs("ls", "-laR", path)
        found = {}
        for block in listing.split(b"\n\n"):
            lines = block.strip(b"\n").split(b"\n")
            where = lines[0].rstrip(b":")
            for line in lines[1:]:
                mode, links, uid, gid, size, day, hour, name = line.split(None, 7)
                whole = where.rstrip(b"/") + b"/" + name
                # A sparse file of gigabytes is compared by its status alone.
                readable = not mode.startswith(b"d") and int(size) < 100 << 20
                content = cluster.fs("cat", os.fsdecode(whole)) if readable else b""
                found[whole[len(path.rstrip("/")):]] = (mode, links, uid, gid, size, day, hour,
                                                        hashlib.sha256(content).hexdigest())
        return found

    def fill(self, cluster, seed=1, big=10 << 20):
        source = random.Random(seed)
        cluster.fs("mkdir", "-p", "/a/b/c", "/empty directory", "/odd \xe4\udcff")
        cluster.put("/a/big", source.randbytes(big))
        cluster.put("/a/b/small", b"small")
        cluster.put("/a/b/empty", b"")
        cluster.put("/a/holes", b"begin")
        cluster.fs("truncate", "--size=3000000000", "/a/holes")
        cluster.put("/odd \xe4\udcff/* name with blanks ", source.randbytes(100_000))

    def slow_disks(self, cluster, delay_ms):
        """Each request to a disk takes longer, so that there is time to interrupt what reads from it."""
        for node in cluster.nodes:
            body = json.dumps({"disk_delay_ms": delay_ms}).encode()
            urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}/debug/faults", body,
                                   timeout=harness.PATIENCE_S).close()

    def chunk_files(self):
        return sorted(glob.glob(f"{self.directory}/chunks/*/*.chunk") + glob.glob(f"{self.directory}/packs/*.pack"))

    def test_a_restored_cluster_is_the_one_that_was_backed_up(self):
        cluster, fresh = self.cluster().start(), self.cluster().start()
        cluster.await_leader()
        fresh.await_leader()
        self.fill(cluster)
        self.create(cluster)
        self.assertIn("is not empty", self.backup(cluster, "restore", self.directory, status=1).stderr.decode())
        self.backup(fresh, "restore", self.directory)
        self.assertRegex(cluster.fs("stat", "/a/holes"), rb"Stored: 5\b")
        self.assertRegex(fresh.fs("stat", "/a/holes"), rb"Stored: 5\b")
        self.assertEqual(self.tree(cluster), self.tree(fresh))

        # As a stream, too, which tar can read; and beside what is there.
        stream = self.backup(cluster, "create", "-").stdout
        with tarfile.open(fileobj=io.BytesIO(stream)) as tar:
            self.assertIn("a/big", tar.getnames())
            self.assertEqual(tar.extractfile("a/b/small").read(), b"small")
        self.backup(fresh, "restore", "-", "--into=/again/here", input=stream)
        self.assertEqual(self.tree(cluster), self.tree(fresh, "/again/here"))
        damaged = bytearray(stream)
        damaged[len(stream) // 2] ^= 1
        for bad in bytes(damaged), stream[:len(stream) // 2]:
            refused = self.backup(fresh, "restore", "-", "--into=/bad", input=bad, status=1).stderr.decode()
            self.assertIn("the stream is damaged", refused)
        self.assertNotIn(b"bad", fresh.fs("ls", "-a", "/"))

    def test_a_backup_of_a_cluster_that_is_written_to_is_one_moment(self):
        cluster, fresh = self.cluster().start(), self.cluster().start()
        cluster.await_leader()
        cluster.put("/ballast", random.Random(7).randbytes(9 << 20))
        writer = Writer(cluster).begin()
        moments = []
        for i in range(3):
            seen = writer.steps
            wait_until("the writer goes on", lambda: writer.steps > seen + 1 or writer.error)
            made = self.create(cluster)
            self.assertEqual(made["new_chunks"] == made["chunks"], i == 0, made)
            stream = self.backup(cluster, "create", "-").stdout
            unpacked = f"{self.folder}/stream-{i}"
            with tarfile.open(fileobj=io.BytesIO(stream)) as tar:
                tar.extractall(unpacked)
            Writer.check(files_below(unpacked))
            moments.append(made["backup"])
        writer.end()
        self.backup(cluster, "verify", self.directory)
        fresh.await_leader()
        missing = self.backup(fresh, "restore", self.directory, "--backup=1", status=1)
        self.assertIn(b"no such backup: 1", missing.stderr)
        steps = []
        for i, moment in enumerate(moments):
            self.backup(fresh, "restore", self.directory, f"--backup={moment}", f"--into=/{i}")
            files = {}
            for name in self.tree(fresh, f"/{i}"):
                path = os.fsdecode(name).lstrip("/")
                if path.startswith(("ring/", "counters/", "logs/")):
                    files[path] = fresh.cat(f"/{i}/{path}")
            steps.append(Writer.check(files))
        self.assertEqual(steps, sorted(set(steps)), "each backup is a later moment")

    def test_a_later_backup_copies_only_what_is_new_and_pruning_keeps_what_is_needed(self):
        cluster = self.cluster(size=1).start()
        cluster.await_leader()
        self.fill(cluster)
        first = self.create(cluster)
        self.assertEqual(first["new_chunks"], first["chunks"])
        self.assertEqual(self.create(cluster)["new_chunks"], 0)
        cluster.put("/a/b/small", b"another content")
        third = self.create(cluster)
        self.assertEqual((third["new_chunks"], third["new_chunk_bytes"]), (1, 15))
        listed = json.loads(self.backup(cluster, "list", "--json", self.directory).stdout)
        self.assertEqual([line["id"] for line in listed][::2], [first["backup"], third["backup"]])
        cluster.fs("rm", "-r", "/a/big", "/odd \xe4\udcff")
        third = self.create(cluster)
        self.backup(cluster, "prune", self.directory, "--keep=1")
        self.assertLess(sum(map(os.path.getsize, self.chunk_files())), 1000)
        self.assertEqual(self.backup(cluster, "verify", self.directory).stdout.decode(), f"{third['backup']}: good\n")
        other = self.cluster(size=2).start()
        other.await_leader()
        other.fs("mkdir", "/mine")
        refused = self.backup(other, "create", self.directory, status=1).stderr.decode()
        self.assertIn("holds backups of cluster", refused)

    def test_damage_is_found_and_named(self):
        cluster = self.cluster(size=1).start()
        cluster.await_leader()
        self.fill(cluster, big=1 << 20)
        made = self.create(cluster)
        manifest = f"{self.directory}/backups/{made['backup']}.manifest"
        chunks = self.chunk_files()

        def flip(path, at):
            with open(path, "r+b") as file:
                file.seek(at)
                byte = file.read(1)
                file.seek(at)
                file.write(bytes([byte[0] ^ 1]))

        biggest = max(chunks, key=os.path.getsize)
        flip(biggest, 5000)
        said = self.backup(cluster, "verify", self.directory, status=1).stdout.decode()
        self.assertIn(biggest, said)
        self.assertIn("does not match its checksum", said)
        self.assertIn("/a/big: 1048576 of 1048576 bytes are lost", said)
        refused = self.backup(cluster, "restore", self.directory, "--into=/bad", status=1).stderr.decode()
        self.assertIn(biggest, refused)
        self.assertEqual(cluster.fs("ls", "/bad/a").split(), [b"b", b"holes"])
        cluster.fs("rm", "-r", "/bad")
        flip(biggest, 5000)
        self.backup(cluster, "verify", self.directory)

        smallest = min(chunks, key=os.path.getsize)
        os.rename(smallest, f"{self.folder}/kept")
        report = json.loads(self.backup(cluster, "verify", "--json", self.directory, status=1).stdout)
        self.assertFalse(report["good"])
        self.assertTrue(any("the chunk is missing" in line["problem"] for line in report["problems"]), report)
        # The next backup needs the chunks of that pack as well, and copies them again.
        self.assertEqual(self.create(cluster)["new_chunks"], 3)
        self.backup(cluster, "verify", self.directory)

        flip(manifest, 100)
        flip(manifest.replace(".manifest", ".copy"), 100)
        said = self.backup(cluster, "verify", self.directory, made["backup"], status=1).stdout.decode()
        self.assertIn("damaged at offset", said)
        self.assertIn(b"damaged", self.backup(cluster, "list", self.directory, status=1).stdout)
        # What the damaged manifest needs is not known any more, so nothing goes.
        kept = self.chunk_files()
        said = self.backup(cluster, "prune", self.directory, "--keep=5", status=1).stderr.decode()
        self.assertIn("no chunks are removed while a manifest is unreadable", said)
        self.assertEqual(self.chunk_files(), kept)

    def start_create(self, cluster):
        return spawn([SANDSTORE, "backup", "create", self.directory], stdout=harness.subprocess.PIPE,
                     stderr=harness.subprocess.PIPE, env=clean_environment(SANDSTORE_SERVERS=cluster.servers()))

    def test_an_interrupted_backup_does_not_count_and_the_next_run_goes_on(self):
        cluster = self.cluster(**{"debug-faults": "true"}).start()
        cluster.await_leader()
        self.fill(cluster)
        many = [f"{self.folder}/small-{i}" for i in range(64)]  # More than are copied at once, each a file.
        for path in many:
            with open(path, "w") as file:
                file.write(path.ljust(1 << 20))
        cluster.fs("put", *many, "/a/b/c")
        self.slow_disks(cluster, 100)
        for how in signal.SIGKILL, signal.SIGINT:
            have = len(self.chunk_files())
            create = self.start_create(cluster)
            wait_until("some chunks are copied",
                       lambda: len(self.chunk_files()) > have + 2 or create.poll() is not None)
            create.send_signal(how)
            create.communicate()
            self.assertNotEqual(create.returncode, 0)
            self.assertEqual(json.loads(self.backup(cluster, "list", "--json", self.directory).stdout), [])
        self.slow_disks(cluster, 0)
        # Half written, as a crash of the machine may leave it.
        before = self.chunk_files()
        with open(before[0], "r+b") as file:
            file.truncate(os.path.getsize(before[0]) - 1)
        with open(before[-1], "r+b") as file:
            file.seek(os.path.getsize(before[-1]) - 1)
            file.write(b"\0")
        made = self.create(cluster)
        self.assertLess(made["new_chunks"], made["chunks"])
        self.backup(cluster, "verify", self.directory)

    def kv(self, cluster, *words, **options):
        done = cluster.sandstore("kv", *words, **options)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return done.stdout

    def test_tables_are_saved_and_made_anew(self):
        cluster, fresh = self.cluster(**{"range-rows": "60"}).start(), self.cluster().start()
        cluster.await_leader()
        cluster.put("/file", b"beside them")
        for i in range(100):
            self.kv(cluster, "put", f"key/{i:03}", f"value {i}" * 100)
        self.kv(cluster, "put", "--table=settings", "colour", "green\nand blue")
        lease = self.kv(cluster, "lease", "--ttl=10m").decode().strip()
        self.kv(cluster, "put", f"--lease={lease}", "here/me", "for as long as I say so")
        wait_until("the table has several ranges",
                   lambda: len(json.loads(cluster.sandstore("cluster", "groups", "--json").stdout)) > 3)
        rows = self.kv(cluster, "list", "--prefix", "key/")
        made = self.create(cluster)
        self.assertEqual((made["tables"], made["rows"]), (2, 101))
        self.assertEqual(self.create(cluster)["new_chunks"], 0)
        listed = json.loads(self.backup(cluster, "list", "--json", self.directory).stdout)
        self.assertEqual([line["tables"] for line in listed], [2, 2])
        self.backup(cluster, "verify", self.directory)
        stream = self.backup(cluster, "create", "-").stdout

        fresh.await_ready()
        self.kv(fresh, "put", "--table=settings", "colour", "mine")
        refused = self.backup(fresh, "restore", self.directory, status=1).stderr.decode()
        self.assertIn("table settings already exists", refused)
        self.assertNotIn("File exists", refused)
        self.assertEqual(fresh.fs("ls", "/"), b"")
        self.assertNotIn(b"default", self.kv(fresh, "tables"))
        self.kv(fresh, "drop", "settings")
        self.backup(fresh, "restore", self.directory)

        def check():
            self.assertEqual(self.kv(fresh, "list"), rows, "without what hangs on a lease, and without marks")
            self.assertEqual(self.kv(fresh, "get", "--table=settings", "colour"), b"green\nand blue\n")
        check()
        self.assertEqual(fresh.cat("/file"), b"beside them")

        self.kv(fresh, "drop", "default")
        self.kv(fresh, "drop", "settings")
        for damaged in stream[:len(stream) - 20_000], stream[:30_000]:
            self.backup(fresh, "restore", "-", "--only=tables", input=damaged, status=1)
            self.assertNotIn(b"default", self.kv(fresh, "tables"))
        self.backup(fresh, "restore", "-", "--only=tables", input=stream)
        check()

    def test_one_table_is_restored_beside_the_others(self):
        cluster = self.cluster(size=1).start()
        cluster.await_leader()
        cluster.put("/ballast", os.urandom(200_000))
        for table in "jobs", "well":
            for key in "a", "b":
                self.kv(cluster, "put", f"--table={table}", key, "old")
        self.create(cluster)
        stream = self.backup(cluster, "create", "-").stdout
        self.kv(cluster, "put", "--table=well", "a", "new")

        def refusal(*flags, status=1):
            return self.backup(cluster, "restore", self.directory, *flags, status=status).stderr.decode()

        self.assertIn("table jobs already exists", refusal("--table=jobs"))
        self.assertIn("table well already exists", refusal("--table=jobs", "--as=well"))
        self.assertIn("already exists, and so does every other", refusal("--only=tables"))
        self.assertIn("its tables are: jobs, well", refusal("--table=none"))
        for flags in ["--table="], ["--as=x"], ["--table=jobs,well", "--as=x"], ["--table=jobs", "--into=/x"]:
            refusal(*flags, status=2)
        for flag in "--table=jobs", "--only=tables":
            self.kv(cluster, "drop", "jobs")
            self.backup(cluster, "restore", self.directory, flag)
            self.assertEqual(self.kv(cluster, "list", "--table=jobs"), b"a\nold\nb\nold\n")
            self.assertEqual(self.kv(cluster, "list", "--table=well"), b"a\nnew\nb\nold\n")

        # An interrupted restore resumes, and keeps what a client has written since.
        restore = self.begin_sandstore(cluster, "backup", "restore", "-", "--table=jobs", "--as=copy")
        restore.stdin.write(stream[:-100_000])
        restore.stdin.flush()
        wait_until("the rows are restored", lambda: cluster.sandstore("kv", "get", "--table=copy", "b").returncode == 0)
        restore.kill()
        restore.wait()
        self.kv(cluster, "put", "--table=copy", "a", "mine")
        self.assertIn("another restore into it was interrupted", refusal("--table=well", "--as=copy"))
        self.backup(cluster, "restore", "-", "--table=jobs", "--as=copy", input=stream)
        self.assertEqual(self.kv(cluster, "list", "--table=copy"), b"a\nmine\nb\nold\n")
        self.assertEqual(cluster.fs("ls", "/"), b"ballast\n")

    def test_settings_of_files_and_directories_are_restored_or_reported(self):
        cluster, fresh = self.cluster(size=1, copies=2).start(), self.cluster().start()
        cluster.await_ready()
        cluster.fs("mkdir", "/single", "/coded", "/coded/plain")
        cluster.fs("setcopies", "2", "/")
        cluster.fs("setcopies", "1", "/single")
        cluster.fs("setcoding", "4+2", "/coded")
        cluster.fs("setcoding", "off", "/coded/plain")
        for path in "/two", "/single/one", "/single/five":
            cluster.put(path, os.urandom(50_000))
        cluster.fs("setcopies", "5", "/single/five")
        cluster.fs("setfattr", "-n", "user.a=b", "-v", "c", "/two")
        self.assertEqual(cluster.sandstore("quota", "set", "--bytes=1KiB", "/single").returncode, 0)
        cluster.fs("snapshot", "/coded", "monday")
        self.create(cluster)
        stream = self.backup(cluster, "create", "-").stdout

        def settings(of, root=""):
            paths = [root + path for path in ("/", "/single", "/coded", "/coded/plain", "/single/five")]
            found = [re.findall(rb"(?:Copies|Coding): .*", of.fs("stat", path)) for path in paths]
            return found, of.fs("getfattr", f"{root}/single"), of.fs("getfattr", f"{root}/two")

        fresh.await_ready()
        said = self.backup(fresh, "restore", self.directory).stderr.decode()
        self.assertIn("not included in the backup: 1 directory snapshots", said)
        self.assertIn("(--copies) was 2 in the backed-up cluster and is 3 here", said)
        self.assertEqual(settings(fresh), settings(cluster))

        def replicas():
            copies = fresh.status().get("copies", {})
            return copies.get("current") and sum(node["places"] for node in copies["nodes"])
        wait_until("the data has the restored replication factors", lambda: replicas() == 2 + 1 + 3)

        # The destination's default ACL is not passed on to the restored files.
        fresh.fs("mkdir", "/shared")
        fresh.fs("setfacl", "-d", "-m", "u:1000:rw", "/shared")
        self.backup(fresh, "restore", "-", "--into=/shared/again", input=stream)
        self.assertEqual(repr(settings(fresh, "/shared/again")).replace("/shared/again", ""), repr(settings(cluster)))

    def test_an_unreadable_file_is_reported_and_left_out(self):
        cluster = self.cluster(size=1).start()
        cluster.await_ready()
        cluster.put("/kept", b"k" * 50_000)
        complete = self.create(cluster)["backup"]
        cluster.put("/lost", b"LOST" * 20_000)
        cluster.fs("ln", "/lost", "/lost-too")
        cluster.put("/half", bytes(8 << 20) + b"LOST" * 20_000)
        cluster.put("/next", b"n" * 50_000)
        for path in glob.glob(f"{cluster.nodes[0].data_dir}/chunks/**", recursive=True):
            if os.path.isfile(path):
                with open(path, "r+b") as file:
                    for found in re.finditer(rb"(LOST){1000,}", file.read()):
                        file.seek(found.start())
                        file.write(b"gone")
        made = self.create(cluster)
        self.assertEqual([line["path"] for line in made["omitted"]], ["/half", "/lost", "/lost-too"])
        self.assertIn(b"/lost: its data cannot be read", self.backup(cluster, "verify", self.directory).stderr)
        stream = self.backup(cluster, "create", "-").stdout
        for into, source in ("/one", self.directory), ("/two", "-"):
            said = self.backup(cluster, "restore", source, f"--into={into}", input=stream).stderr.decode()
            self.assertIn("lacks 3 files or objects", said)
            self.assertEqual(cluster.fs("ls", into).split(), [b"kept", b"next"])
            self.assertEqual(cluster.cat(f"{into}/next"), b"n" * 50_000)
        strict = cluster.sandstore("backup", "restore", self.directory, "--into=/strict", "--strict")
        self.assertEqual((strict.returncode, cluster.fs("ls", "/strict").split()), (1, [b"kept", b"next"]))
        self.assertIn(f"keeping {complete}".encode(), self.backup(cluster, "prune", self.directory, "--keep=1").stderr)
        self.assertEqual(len(json.loads(self.backup(cluster, "list", "--json", self.directory).stdout)), 2)
        timer = run_backup_service(cluster, self.directory)
        self.assertEqual(timer.returncode, 1)
        self.assertIn(b"lacks 3 files or objects", timer.stderr)

    def test_prune_keeps_days_weeks_and_months(self):
        cluster = self.cluster(size=1).start()
        cluster.await_ready()
        made = self.create(cluster)["backup"]
        hours = ["20201130T01", "20201227T01", "20201231T01", "20210103T01", "20210104T01", "20210104T02"]
        for hour in hours:
            shutil.copy(f"{self.directory}/backups/{made}.manifest", f"{self.directory}/backups/{hour}.manifest")
        self.backup(cluster, "delete", self.directory, made)
        for flags, deleted in (("--dry-run", []), ("--dry-run --keep-daily=2", [0, 1, 2, 4]),
                               ("--dry-run --keep-weekly=3", [0, 2, 4]),  # One week spans the new year.
                               ("--keep=2 --keep-monthly=9", [1, 3]), ("--keep-daily=1", [0, 2, 4])):
            said = self.backup(cluster, "prune", self.directory, *flags.split()).stdout.decode()
            self.assertEqual(said.split(), [hours[number] for number in deleted], flags)

    def test_the_systemd_service_makes_a_backup_whose_age_the_cluster_shows(self):
        cluster = self.cluster(size=1).start()
        cluster.await_ready()
        self.assertNotIn("last_backup_at_ms", cluster.status())
        done = run_backup_service(cluster, self.directory)
        self.assertEqual((done.returncode, done.stdout[-7:]), (0, b": good\n"), done.stderr)
        cluster.nodes[0].kill()
        cluster.nodes[0].start()
        cluster.await_ready()
        at_ms = wait_until("the status has the backup", lambda: cluster.status().get("last_backup_at_ms"))
        self.assertRegex(cluster.sandstore("status").stdout, rb"last good backup: .* ago")
        metric = re.search(rb"\nsandstore_backup_last_success\w+ (.*)", cluster.nodes[0].get("/metrics")[1])
        self.assertEqual(float(metric[1]) * 1000, at_ms)
        self.assertNotIn(b"last-backup", self.backup(cluster, "create", "-").stdout + cluster.fs("getfattr", "/"))

    def test_a_backup_is_private_to_its_owner(self):
        self.addCleanup(os.umask, os.umask(0o022))
        cluster = self.cluster(size=1).start()
        cluster.await_leader()
        cluster.put("/file", b"secret")
        self.create(cluster)
        for path in self.directory, *glob.glob(f"{self.directory}/**", recursive=True):
            self.assertEqual(os.stat(path).st_mode & 0o077, 0, path)
        os.chmod(f"{self.directory}/chunks", 0o755)  # As earlier releases created it.
        self.create(cluster)
        self.assertEqual(os.stat(f"{self.directory}/chunks").st_mode & 0o777, 0o700)
        with open(f"{self.folder}/stream.tar", "wb") as file:
            create = spawn([SANDSTORE, "backup", "create", "-"], stdout=file,
                           env=clean_environment(SANDSTORE_SERVERS=cluster.servers()))
            self.assertEqual(create.wait(), 0)
            self.assertEqual(os.stat(file.name).st_mode & 0o777, 0o600)

    def test_a_backup_survives_the_loss_of_the_leader_and_a_restore_can_be_repeated(self):
        cluster, fresh = self.cluster().start(), self.cluster().start()
        leader = cluster.await_leader()
        self.fill(cluster, big=56 << 20)
        self.kv(cluster, "put", "colour", "green")
        create = self.start_create(cluster)
        wait_until("some chunks are copied", lambda: self.chunk_files() or create.poll() is not None)
        leader.kill()
        output, errors = create.communicate(timeout=harness.PATIENCE_S * 4)
        self.assertEqual(create.returncode, 0, errors.decode())
        self.backup(cluster, "verify", self.directory)

        fresh.await_leader()
        restore = spawn([SANDSTORE, "backup", "restore", self.directory], stderr=harness.subprocess.PIPE,
                        env=clean_environment(SANDSTORE_SERVERS=fresh.servers()))
        wait_until("something is restored", lambda: b"/a" in fresh.fs("ls", "-aR", "/") or restore.poll() is not None)
        restore.kill()
        restore.communicate()
        self.backup(fresh, "restore", self.directory)
        self.assertEqual(self.tree(cluster), self.tree(fresh))
        self.assertEqual(self.kv(fresh, "list"), b"colour\ngreen\n")


if __name__ == "__main__":
    harness.main()
