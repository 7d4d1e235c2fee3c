"""`backup restore` is killed before each of its changes, or has one of its calls fail, and is then repeated.

Each time the cluster must end as after an undisturbed restore, which has kept all that was there before. Every step
needs a node of its own, so only `make test-long` runs these cases."""
import contextlib
import io
import itertools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import harness
from frames import fields_of, repeated
from harness import SANDSTORE, SOURCE_DIR, Cluster, clean_environment, free_port, long_running, wait_until
from interrupting_proxy import InterruptingProxy

sys.path.insert(0, f"{SOURCE_DIR}/tests/s3")
from s3_kit import MIB, S3, S3Test, blobs_of, start_with_s3

Contents = dict[str, object]
Fault = Callable[[InterruptingProxy, int], None]
# A restore mostly waits for the gateways' caches. Each of these runs has a node of its own.
RUNS_AT_ONCE = 4
NOBODY = 65534


def command(cluster: Cluster, *words: str) -> bytes:
    done = cluster.sandstore(*words)
    assert done.returncode == 0, f"{words}: {done.stderr.decode()}"
    return bytes(done.stdout)


def contents_of(cluster: Cluster) -> Contents:
    """All files, directories and rows. IDs that a restore draws for buckets are left out, but not their number."""
    contents: Contents = {}
    ids: dict[str, set[str]] = {}

    def without_id(found: re.Match[str]) -> str:
        ids.setdefault(found[1], set()).add(found[2])
        return found[1]
    with tarfile.open(fileobj=io.BytesIO(command(cluster, "backup", "create", "-"))) as stream:
        for member in stream:
            data = stream.extractfile(member).read() if member.isfile() else b""
            name = re.sub(r"(\w+)\.([0-9a-f]{16})\b", without_id, member.name)
            if table := re.search(r"sandstore-tables/([^/]+)", name):
                for row in map(fields_of, repeated(data, 1)):
                    contents[f"table {table[1]} {row[1]!r}"] = "" if table[1] == "s3.buckets" else row.get(2)
            else:
                attributes = {key: value for key, value in member.pax_headers.items() if "xattr" in key}
                contents[name] = (member.type, member.mode, member.uid, member.linkname, attributes, data)
    for table_name in command(cluster, "kv", "tables").decode().split():
        re.sub(r"(\w+)\.([0-9a-f]{16})\b", without_id, table_name)
    return contents | {f"IDs of {bucket}": len(found) for bucket, found in ids.items()}


class RestoreFailures(S3Test):
    @classmethod
    def setUpClass(cls) -> None:
        source = Cluster(size=1)
        cls.addClassCleanup(source.close)
        start_with_s3(source)
        source.fs("mkdir", "/users", "/users/ann", "/users/ann/empty")
        source.put("/users/ann/small", b"inline")
        source.put("/users/ann/large", os.urandom(100_000))
        source.fs("chmod", "750", "/users/ann")
        source.fs("chown", "1000:1000", "/users/ann")
        for table in "jobs", "locks":
            command(source, "kv", "put", f"--table={table}", "key", "backed up")
        s3 = S3(source.nodes[0].s3_port)
        s3.put("photos")
        s3.put("photos/small", b"inline")
        s3.put("photos/large", os.urandom(100_000))
        cls.backup, cls.stream = f"{source.folder}/backup", f"{source.folder}/backup.tar"
        command(source, "backup", "create", cls.backup)
        pathlib.Path(cls.stream).write_bytes(command(source, "backup", "create", "-"))
        source.nodes[0].kill()

    def directory_after(self, prepare: Callable[[Cluster], None]) -> str:
        """The data directory of a stopped node, from which each run starts with a copy."""
        cluster = start_with_s3(self.cluster(size=1))
        prepare(cluster)
        cluster.nodes[0].terminate()
        return str(cluster.nodes[0].data_dir)

    @staticmethod
    def add_own_data(cluster: Cluster) -> None:
        cluster.fs("mkdir", "/own")
        cluster.put("/own/file", b"newer" * 10_000)
        command(cluster, "kv", "put", "--table=jobs", "key", "newer")

    @classmethod
    def add_own_bucket(cls, cluster: Cluster) -> None:
        cls.add_own_data(cluster)
        s3 = S3(cluster.nodes[0].s3_port)
        s3.put("photos")
        s3.put("photos/large", b"newer" * 10_000)

    @staticmethod
    @contextlib.contextmanager
    def node_behind_proxy(directory: str) -> Iterator[tuple[Cluster, InterruptingProxy]]:
        with contextlib.closing(Cluster(size=1)) as cluster:
            node, own_port = cluster.nodes[0], free_port()
            node.flags["listen"] = f"127.0.0.1:{own_port}"
            shutil.copytree(directory, node.data_dir)
            with contextlib.closing(InterruptingProxy(node.port, own_port)) as proxy:
                wait_until("the node is ready", node.start().ready)
                yield cluster, proxy

    def restore(self, cluster: Cluster, proxy: InterruptingProxy, arguments: tuple[str, ...]) -> tuple[int, str]:
        """Kills the command if the proxy holds it. A stream is restored by an ordinary user, who is not the owner
        that the directories of buckets need."""
        user = NOBODY if arguments[0] == "-" and os.geteuid() == 0 else None
        with open(self.stream, "rb") as stream, open(SANDSTORE, "rb") as program, tempfile.TemporaryFile() as output:
            child = subprocess.Popen(  # That user may be unable to reach the program by its path.
                [SANDSTORE, "backup", "restore", *arguments], executable=f"/proc/self/fd/{program.fileno()}",
                pass_fds=[program.fileno()], user=user, stdin=stream, stdout=output, stderr=output,
                env=clean_environment(SANDSTORE_SERVERS=cluster.servers()))
            try:
                wait_until("the restore ends or is held", lambda: child.poll() is not None or proxy.is_holding(),
                           4 * harness.PATIENCE_S)
            finally:
                child.kill()
            status = child.wait()
            output.seek(0)
            return status, output.read().decode()

    def fail_each_step(self, directory: str, fault: Fault, *arguments: str) -> None:
        with self.node_behind_proxy(directory) as (cluster, proxy):
            before = contents_of(cluster)
            status, output = self.restore(cluster, proxy, arguments)
            self.assertEqual(status, 0, output)
            expected = contents_of(cluster)
        self.assertEqual([name for name in before if expected.get(name) != before[name]], [])
        self.assertGreater(len(expected), len(before))

        def meets_fault(step: int) -> bool:
            with self.node_behind_proxy(directory) as (cluster, proxy):
                fault(proxy, step)
                status, first = self.restore(cluster, proxy, arguments)
                has_met_it, second = proxy.end_fault(), ""
                if status != 0:
                    status, second = self.restore(cluster, proxy, arguments)
                story = f"at step {step}:\n{first}\nand repeated:\n{second}"
                # After its last marker is gone, a restore cannot tell its own data from that of other clients.
                # It then refuses, and must say how to end the warning if health still shows one.
                self.assertIn(status, (0, 1), story)
                if status == 1 and "run `sandstore cluster dismiss" not in second:
                    self.assertNotIn(b"the restore of backup", command(cluster, "status", "--json"), story)
                found = contents_of(cluster)
                differences = [name for name in expected.keys() | found.keys() if expected.get(name) != found.get(name)]
                self.assertEqual(differences, [], story)
                return has_met_it
        with ThreadPoolExecutor(RUNS_AT_ONCE) as pool:
            for first_step in itertools.count(0, RUNS_AT_ONCE):
                if not all(list(pool.map(meets_fault, range(first_step, first_step + RUNS_AT_ONCE)))):
                    break
        self.assertGreater(first_step, 0, "the restore does not pass through the proxy")

    def kill_and_fail(self, prepare: Callable[[Cluster], None], *arguments: str) -> None:
        directory = self.directory_after(prepare)
        for fault in InterruptingProxy.hold_from, InterruptingProxy.refuse:
            with self.subTest(fault.__name__):
                self.fail_each_step(directory, fault, *arguments)

    @long_running
    def test_one_file_returns_below_its_parents(self) -> None:
        self.fail_each_step(self.directory_after(self.add_own_data), InterruptingProxy.hold_from, self.backup,
                            "--path=/users/ann/small")

    @long_running
    def test_one_directory(self) -> None:
        self.kill_and_fail(self.add_own_data, self.backup, "--path=/users/ann")

    @long_running
    def test_a_table_under_another_name(self) -> None:
        self.kill_and_fail(self.add_own_data, self.backup, "--table=jobs", "--as=restored")

    @long_running
    def test_a_bucket_under_another_name(self) -> None:
        self.kill_and_fail(self.add_own_bucket, self.backup, "--bucket=photos", "--as=restored")

    @long_running
    def test_the_missing_tables_and_buckets_from_a_stream(self) -> None:
        self.kill_and_fail(self.add_own_data, "-", "--only=tables")

    @long_running
    def test_everything(self) -> None:
        self.kill_and_fail(lambda _: None, self.backup)

    def test_objects_that_the_cluster_still_has_are_not_removed_for_what_the_backup_lacks(self) -> None:
        cluster = start_with_s3(self.cluster(size=1))
        s3 = S3(cluster.nodes[0].s3_port)
        s3.put("videos")
        upload, parts = s3.begin_upload("videos/film", [bytes(5 * MIB), bytes(100_000)])
        self.expect("200", s3.complete("videos/film", upload, parts))
        lost, kept = blobs_of(cluster, "videos")
        cluster.fs("rm", "--destroy-objects", lost)
        command(cluster, "backup", "create", f"{cluster.folder}/backup")
        command(cluster, "kv", "drop", "--force", "s3.buckets")
        command(cluster, "backup", "restore", f"{cluster.folder}/backup", "--only=tables")
        self.assertEqual(blobs_of(cluster, "videos"), [kept])
        self.assertEqual(S3(s3.port).keys("videos"), ["film"])


if __name__ == "__main__":
    harness.main()
