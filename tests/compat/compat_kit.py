"""Shared by the compatibility tests: the releases, their programs, and the data that every fixture holds."""
import functools
import hashlib
import json
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(os.path.dirname(HERE), folder) for folder in ("cluster", "s3", "search")]

from etcd_kit import serve_etcd_api
from harness import SANDSTORE, SOURCE_DIR, Cluster, ClusterTest, clean_environment, free_port, run, wait_until
from s3_kit import KEY, S3, SECRET
from search_kit import serve_search

FILES_ONLY = "f1eee8d"  # It has no feature levels, tables, buckets or encryption.
WITH_TABLES = "fd27732"  # It has no search and no etcd API.
WITH_SITES = ("381f71fb", "64dbe2de")  # From feature level 14 on. They have what site_data.py writes.
WITH_PAGES = ("b98a408c", *WITH_SITES)  # They also have open blocks, directory buckets and backups on S3.
WITH_SERVICES = ("584177c6", *WITH_PAGES)
RELEASES = (FILES_ONLY, WITH_TABLES, *WITH_SERVICES)


@functools.cache
def release_program(release):
    """Returns the path of the release's program, which the first call on a machine builds."""
    return subprocess.run([f"{SOURCE_DIR}/scripts/release-program", release], stdout=subprocess.PIPE, text=True,
                          check=True).stdout.strip()


def git(*arguments):
    return subprocess.run(["git", "-C", SOURCE_DIR, *arguments], stdout=subprocess.PIPE, check=True).stdout


def extract(release, path, folder):
    """Copies a folder of the release's sources into `folder`, and returns the copy's path."""
    subprocess.run(["tar", "-x", "-C", folder], input=git("archive", release, path), check=True)
    return f"{folder}/{path}"


def pattern(name, size):
    """Bytes that compress well, and that differ between names and between neighbouring blocks."""
    blocks = (hashlib.sha256(f"{name} {number}".encode()).digest() * 512 for number in range(size // 16384 + 1))
    return b"".join(blocks)[:size]


class Cli:
    """One program's command line, pointed at a cluster."""

    def __init__(self, program, cluster, **variables):
        self.program, self.cluster, self.variables = program, cluster, variables

    def environment(self):
        return clean_environment(SANDSTORE_SERVERS=self.cluster.servers(), **self.variables)

    def attempt(self, *arguments, input=b""):
        return run([self.program, *arguments], input=input, env=self.environment())

    def __call__(self, *arguments, input=b""):
        done = self.attempt(*arguments, input=input)
        assert done.returncode == 0, f"{self.program} {' '.join(arguments)}: {done.returncode}: {done.stderr.decode()}"
        return done.stdout

    def json(self, *arguments):
        return json.loads(self(*arguments, "--json"))

    def put(self, path, content):
        self("fs", "put", "-", path, input=content)


def cluster_of(program, size=3, s3=False, services=False, **flags):
    """A cluster that is not started yet. With `services`, its nodes serve search and the etcd API."""
    cluster = Cluster(size, **flags)
    for node in cluster.nodes:
        node.binary = program
        if s3:
            add_s3(node)
    return serve_search(serve_etcd_api(cluster)) if services else cluster


def add_s3(node):
    node.s3_port = free_port()
    node.flags.update({"s3-listen": f"127.0.0.1:{node.s3_port}", "root-access-key": KEY, "root-secret-key": SECRET})


def start(cluster):
    cluster.start()
    for node in cluster.nodes:
        await_ready(node)
    return cluster


def await_ready(node):
    def ready():
        assert node.running(), node.log()
        return node.ready()
    wait_until(f"{node.node_id} is ready", ready)


def stop(cluster):
    for node in cluster.running():
        assert node.terminate()[0] == 0, node.log()


# --- The data. It is written in two halves, so that a snapshot can fall between them ----------------------------------

FILES = {"/docs/empty": b"", "/docs/small": pattern("small", 100), "/docs/deep/large": pattern("large", 70_000),
         "/docs/replaced": pattern("second", 5000), "/docs/cut": pattern("cut", 6000)[:1000],
         "/docs/sparse": pattern("sparse", 10) + bytes(99_990), "/docs/moved": pattern("moved", 300)}
ROWS = {"first": "1", "second": "2"}
OBJECTS = {"small": pattern("small object", 50), "large": pattern("large object", 9000)}


def write_first_half(cli, s3=None):
    cli("fs", "mkdir", "-p", "/docs/deep")
    for path in ("/docs/empty", "/docs/small", "/docs/deep/large"):
        cli.put(path, FILES[path])
    cli.put("/docs/replaced", pattern("first", 5000))
    cli.put("/docs/cut", pattern("cut", 6000))
    cli.put("/docs/removed", pattern("removed", 5000))
    if s3:
        cli("fs", "ln", "-s", "small", "/docs/link")
        cli("fs", "setfattr", "-n", "user.origin", "-v", "fixture", "/docs/small")
        cli("fs", "snapshot", "/docs", "half")
        cli("kv", "put", "--table=rows", "first", ROWS["first"])
        cli("kv", "put", "--table=rows", "removed", "0")
        s3.put("bucket")
        s3.put("bucket/small", OBJECTS["small"])


def write_second_half(cli, s3=None):
    cli.put("/docs/replaced", FILES["/docs/replaced"])
    cli("fs", "truncate", "-s", "1000", "/docs/cut")
    cli.put("/docs/sparse", FILES["/docs/sparse"][:10])
    cli("fs", "truncate", "-s", "100000", "/docs/sparse")
    cli.put("/moving", FILES["/docs/moved"])
    cli("fs", "mv", "/moving", "/docs/moved")
    cli("fs", "rm", "/docs/removed")
    if s3:
        cli("kv", "put", "--table=rows", "second", ROWS["second"])
        cli("kv", "del", "--table=rows", "removed")
        s3.put("bucket/large", OBJECTS["large"])


def s3_of(cluster):
    return S3(cluster.nodes[0].s3_port)


def s3_variables(cluster):
    """Points a command at the cluster's S3 service."""
    return {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{cluster.nodes[0].s3_port}", "AWS_ACCESS_KEY_ID": KEY,
            "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_EC2_METADATA_DISABLED": "true"}


class CompatTest(ClusterTest):
    def own(self, cluster):
        self.addCleanup(self._close, cluster)
        return cluster

    def assert_files(self, cli, below=""):
        self.assertEqual(cli("fs", "cat", *(below + path for path in FILES)), b"".join(FILES.values()))
        self.assertIn(b"No such file", cli.attempt("fs", "stat", f"{below}/docs/removed").stderr)

    def assert_later_data(self, cli, s3):
        """What write_first_half() and write_second_half() add with `s3`."""
        self.assertEqual(cli("fs", "cat", "/docs/link"), FILES["/docs/small"])
        self.assertIn(b"fixture", cli("fs", "getfattr", "/docs/small"))
        self.assertEqual(cli("kv", "list", "--table=rows").decode().split(), [*sum(ROWS.items(), ())])
        self.assertEqual({key: s3.get(f"bucket/{key}").body for key in s3.keys("bucket")}, OBJECTS)

    def raise_features(self, cluster, **variables):
        cli = Cli(SANDSTORE, cluster, **variables)
        wait_until("the feature level is raised", lambda: cli.attempt("cluster", "raise-features").returncode == 0)
        status = cli.json("status")
        self.assertEqual(status["configuration"]["feature_level"], status["nodes"][0]["feature_level"])
