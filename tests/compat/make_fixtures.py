#!/usr/bin/env python3
"""Records fixtures/RELEASE.tar.xz with the release's own program: make_fixtures.py RELEASE

A fixture is recorded once, when the release is made. It holds data directories, backups, a trace, and the sources of
programs that were written against the release's client library.
"""
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

from compat_kit import (
    FILES_ONLY,
    HERE,
    Cli,
    cluster_of,
    git,
    pattern,
    release_program,
    s3_of,
    start,
    stop,
    write_first_half,
    write_second_half,
)
from harness import spawn, wait_until

CODED = pattern("coded", 200_000)
USED_SEGMENT_BYTES_MAX = 1 << 20
# Nothing in a fixture is secret.
MASTER_KEY = "the master key of the compatibility fixtures\n"


def keep_directories(cluster, target):
    for node in cluster.nodes:
        shutil.copytree(node.data_dir, f"{target}/{node.node_id}", ignore=shutil.ignore_patterns("flight*", "spare-*"))


def await_applied(cli):
    def applied():
        nodes = cli.json("status")["nodes"]
        return len({node[field] for node in nodes for field in ("commit_index", "applied_index")}) == 1
    wait_until("every node has applied the whole log", applied)


def snapshot(cli, node_id):
    await_applied(cli)
    cli("cluster", "snapshot", node_id)


def snapshot_under_hold(cli, node_id):
    """A snapshot with a hold, and a chunk that only the hold keeps: a backup that nobody reads stays open."""
    cli.put("/held", pattern("held", 1_000_000))
    backup = spawn([cli.program, "backup", "create", "-"], stdout=subprocess.PIPE, env=cli.environment())
    backup.stdout.read(1)
    cli("fs", "rm", "/held")
    snapshot(cli, node_id)
    backup.communicate()


def record_cluster(release, program, target):
    """node-1 has an early snapshot and a long log tail, node-2 a late snapshot, and node-3 the whole log."""
    later = release != FILES_ONLY
    flags = {"code-after": "0s", "range-rows": "100"} if later else {}
    cluster = cluster_of(program, s3=later, **flags)
    try:
        cli = Cli(program, start(cluster))
        s3 = s3_of(cluster) if later else None
        write_first_half(cli, s3)
        snapshot(cli, "node-1")
        if later:
            write_large_table(cli, cluster)
            cli("fs", "mkdir", "/coded")
            cli("fs", "setcoding", "2+1", "/coded")
            cli.put("/coded/file", CODED)
            wait_until("the file is erasure-coded", lambda: b"parity" in cli("fs", "df"))
        write_second_half(cli, s3)
        cli("backup", "create", f"{target}/backup")
        pathlib.Path(f"{target}/backup.tar").write_bytes(cli("backup", "create", "-"))
        snapshot_under_hold(cli, "node-2")
        await_applied(cli)
        cluster.nodes[2].kill()
        stop(cluster)
        keep_directories(cluster, f"{target}/cluster")
    finally:
        cluster.close()


def write_large_table(cli, cluster):
    """Splitting a range gives the new half a snapshot. One range is a table's, the other a bucket's."""
    s3 = s3_of(cluster)
    s3.put("split")
    for number in range(130):
        cli("kv", "put", "--table=split", f"key-{number:03}", str(number))
        s3.put(f"split/key-{number:03}", str(number))
    wait_until("a table and a bucket have snapshots",
               lambda: len(list(pathlib.Path(cluster.nodes[0].data_dir).glob("group-*/snapshots/*.snap"))) >= 2)


def record_single(program, target):
    """One node without Raft, and its trace."""
    cluster = cluster_of(program, 1, replicator="noop", **{"trace-file": f"{target}/node.trace"})
    try:
        cli = Cli(program, start(cluster))
        write_first_half(cli)
        write_second_half(cli)
        cluster.nodes[0].terminate()  # Without Raft, fd27732 crashes after it has stopped.
        keep_directories(cluster, f"{target}/single")
    finally:
        cluster.close()


def record_encrypted(program, target):
    """One node with encryption at rest and authentication, and an encrypted backup."""
    master_key, cluster_key = f"{target}/master.key", f"{target}/cluster.key"
    pathlib.Path(master_key).write_text(MASTER_KEY)
    cluster = cluster_of(program, 1, s3=True, insecure="true",
                         **{"encryption-key-file": master_key, "cluster-key-file": cluster_key})
    try:
        Cli(program, cluster)("key", "cluster", cluster_key)
        cli, s3 = Cli(program, start(cluster), SANDSTORE_CLUSTER_KEY_FILE=cluster_key), s3_of(cluster)
        cli("user", "add", "ada")
        write_first_half(cli, s3)
        snapshot(cli, "node-1")
        write_second_half(cli, s3)
        cli("backup", "create", f"--encryption-key-file={master_key}", f"{target}/encrypted-backup")
        stop(cluster)
        keep_directories(cluster, f"{target}/encrypted")
        # The unused rest of a segment is encrypted zeros, which do not compress. A hole decrypts to the same zeros.
        for segment in pathlib.Path(target, "encrypted").rglob("*.seg"):
            size = segment.stat().st_size
            os.truncate(segment, USED_SEGMENT_BYTES_MAX)
            os.truncate(segment, size)
    finally:
        cluster.close()


def pack(release, folder):
    for path in pathlib.Path(folder).rglob("*"):
        if path.is_file() and path.stat().st_size:
            assert f"{tempfile.gettempdir()}/".encode() not in path.read_bytes(), f"{path} names a local path"
            subprocess.run(["fallocate", "--dig-holes", path], check=True)  # Segments are mostly zeros.
    subprocess.run(["tar", "--create", "--xz", "--sparse", "--format=posix", "--sort=name", "--owner=0", "--group=0",
                    "--numeric-owner", "-f", f"{HERE}/fixtures/{release}.tar.xz", "-C", folder,
                    *sorted(os.listdir(folder))], check=True)


def main(release):
    program = release_program(release)
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        record_cluster(release, program, target)
        record_single(program, target)
        sources = ["tests/cluster/load.cc"]
        if release != FILES_ONLY:
            record_encrypted(program, target)
            sources.append("bench/row_load.cc")
        os.mkdir(f"{target}/programs")
        for source in sources:
            pathlib.Path(target, "programs", os.path.basename(source)).write_bytes(git("show", f"{release}:{source}"))
        pack(release, target)


if __name__ == "__main__":
    main(*sys.argv[1:])
