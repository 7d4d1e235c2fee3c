#!/usr/bin/env python3
"""Records fixtures/RELEASE.tar.xz with the release's own program: make_fixtures.py RELEASE

A fixture is recorded once, when the release is made. It holds data directories, backups, a trace, and the sources of
programs that were written against the release's client library.
"""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import site_data
from compat_kit import (
    FILES_ONLY,
    HERE,
    WITH_PAGES,
    WITH_SERVICES,
    WITH_SITES,
    Cli,
    cluster_of,
    extract,
    git,
    pattern,
    release_program,
    s3_of,
    s3_variables,
    start,
    stop,
    write_first_half,
    write_second_half,
)
from etcd_kit import b64
from harness import spawn, wait_until
from services_data import clients_of, write_services_first, write_services_second

CODED = pattern("coded", 200_000)
SERVED = {"object": pattern("served object", 9000), "file": pattern("served file", 9000)}
UNREGISTERED = pattern("unregistered", 9000)
USED_SEGMENT_BYTES_MAX = 256 << 10
SNAPSHOT_LOG_MIB = 16  # The lowest --snapshot-log-size.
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


def snapshot_keyspace_and_shard(cli):
    """Only the size of their logs makes these groups take snapshots. The padding compresses, and changes no data."""
    key = b64("absent")
    with clients_of(cli) as clients:
        for _ in range(SNAPSHOT_LOG_MIB + 1):
            clients.etcd.ok("kv/txn", {"compare": [{"key": key, "target": "VERSION", "version": 1}],
                                       "success": [{"request_put": {"key": key, "value": b64(bytes(10**6))}}]})
            clients.search.ok("PUT", "/books/_doc/padding", '{"number":' + " " * 10**6 + "0}")
        wait_until("both groups have snapshots", lambda: len(groups_with_snapshots(cli.cluster)) == 2)
        clients.search.ok("DELETE", "/books/_doc/padding")
        clients.search.flush("books")


def groups_with_snapshots(cluster):
    return {path.parents[1] for path in pathlib.Path(cluster.nodes[0].data_dir).glob("group-*/snapshots/*.snap")}


def finish_services(release, cli):
    """Returns the number of flushes before the last changes to the search index."""
    flushes = flushes_of(cli)
    with tempfile.TemporaryDirectory() as folder:
        write_services_second(cli, extract(release, "workers", folder))
    return flushes


def flushes_of(cli):
    with clients_of(cli) as clients:
        return clients.search.ok("GET", "/books/_stats")["_all"]["total"]["flush"]["total"]


def record_cluster(release, program, target):
    """node-1 has an early snapshot and a long log tail, node-2 a late snapshot, and node-3 the whole log."""
    later, services = release != FILES_ONLY, release in WITH_SERVICES
    flags = {"code-after": "0s", "range-rows": "100"} if later else {}
    cluster = cluster_of(program, s3=later, services=services, **flags)
    if services:
        for node in cluster.nodes[:2]:
            node.flags["snapshot-log-size"] = f"{SNAPSHOT_LOG_MIB}MiB"
    try:
        cli = Cli(program, start(cluster))
        s3 = s3_of(cluster) if later else None
        write_first_half(cli, s3)
        if services:
            write_services_first(cli)
            snapshot_keyspace_and_shard(cli)
        snapshot(cli, "node-1")
        if later:
            write_large_table(cli, cluster)
            cli("fs", "mkdir", "/coded")
            cli("fs", "setcoding", "2+1", "/coded")
            cli.put("/coded/file", CODED)
            wait_until("the file is erasure-coded", lambda: b"parity" in cli("fs", "df"))
        write_second_half(cli, s3)
        if services:
            flushes = finish_services(release, cli)
        cli("backup", "create", f"{target}/backup")
        pathlib.Path(f"{target}/backup.tar").write_bytes(cli("backup", "create", "-"))
        snapshot_under_hold(cli, "node-2")
        await_applied(cli)
        if services:
            assert flushes_of(cli) == flushes > 0, "the last batches must be unflushed"
        cluster.nodes[2].kill()
        stop(cluster)
        keep_directories(cluster, f"{target}/cluster")
    finally:
        cluster.close()


def write_large_table(cli, cluster):
    """Splitting a range gives the new half a snapshot. One range is a table's, the other a bucket's."""
    s3 = s3_of(cluster)
    s3.put("split")
    before = groups_with_snapshots(cluster)
    for number in range(130):
        cli("kv", "put", "--table=split", f"key-{number:03}", str(number))
        s3.put(f"split/key-{number:03}", str(number))
    wait_until("a table and a bucket have snapshots", lambda: len(groups_with_snapshots(cluster) - before) >= 2)


def record_single(program, target):
    """One node without Raft, and its trace."""
    cluster = cluster_of(program, 1, replicator="noop", **{"trace-file": f"{target}/node.trace", "data-dir": "node-1"})
    try:
        with contextlib.chdir(cluster.folder):  # The trace names the data directory.
            cli = Cli(program, start(cluster))
        write_first_half(cli)
        write_second_half(cli)
        cluster.nodes[0].terminate()  # Without Raft, fd27732 crashes after it has stopped.
        keep_directories(cluster, f"{target}/single")
    finally:
        cluster.close()


def trim_encrypted_segments(folder):
    """The unused rest of a segment is encrypted zeros, which do not compress. A hole decrypts to the same zeros."""
    for segment in pathlib.Path(folder).rglob("*.seg"):
        size = segment.stat().st_size
        os.truncate(segment, USED_SEGMENT_BYTES_MAX)
        os.truncate(segment, size)


def record_encrypted(release, program, target):
    """One node with encryption at rest and authentication, and an encrypted backup."""
    master_key, cluster_key = f"{target}/master.key", f"{target}/cluster.key"
    pathlib.Path(master_key).write_text(MASTER_KEY)
    services = release in WITH_SERVICES
    cluster = cluster_of(program, 1, s3=True, services=services, insecure="true",
                         **{"encryption-key-file": master_key, "cluster-key-file": cluster_key})
    try:
        Cli(program, cluster)("key", "cluster", cluster_key)
        cli, s3 = Cli(program, start(cluster), SANDSTORE_CLUSTER_KEY_FILE=cluster_key), s3_of(cluster)
        cli("user", "add", "ada")
        write_first_half(cli, s3)
        if services:
            write_services_first(cli)
        snapshot(cli, "node-1")
        write_second_half(cli, s3)
        if services:
            flushes = finish_services(release, cli)
        cli("backup", "create", f"--encryption-key-file={master_key}", f"{target}/encrypted-backup")
        if services:
            assert flushes_of(cli) == flushes > 0, "the last batches must be unflushed"
            cluster.nodes[0].kill()
        stop(cluster)
        keep_directories(cluster, f"{target}/encrypted")
        trim_encrypted_segments(f"{target}/encrypted")
    finally:
        cluster.close()


def record_paged(release, program, target):
    """One node with its state in pages and a directory bucket, killed with an open block. A second node holds an
    encrypted backup of it in a bucket."""
    cluster = cluster_of(program, 1, s3=True, services=True, **{"state-cache": 0})
    vault = cluster_of(program, 1, s3=True)
    try:
        s3_of(start(vault)).put("vault")
        cli, s3 = Cli(program, start(cluster), **s3_variables(vault)), s3_of(cluster)
        write_first_half(cli, s3)
        write_services_first(cli)
        cli("fs", "mkdir", "/served")
        assert s3.serve("served", "/served").status == 200
        s3.put("served/object", SERVED["object"], x_amz_meta_kind="object")
        snapshot(cli, "node-1")
        cli.put("/served/file", SERVED["file"])
        write_second_half(cli, s3)
        finish_services(release, cli)
        cli("backup", "create", f"--encryption-key-file={target}/master.key", "s3://vault/site")
        s3.put("open")
        s3.put("open/empty")
        s3.put("open/object", UNREGISTERED)
        cluster.nodes[0].kill()
        stop(vault)
        keep_directories(cluster, f"{target}/paged")
        keep_directories(vault, f"{target}/vault")
    finally:
        cluster.close()
        vault.close()


def record_sites(program, target):
    """One node that was killed while its webhook and its second site were down, that second site, and a backup with
    identities. One variant has a snapshot of the root group, and the other pages."""
    for variant, flags in site_data.VARIANTS.items():
        folder = pathlib.Path(target, variant)
        folder.mkdir()
        with site_data.Installation(program, f"{target}/cluster.key", **flags) as site:
            site.callback(site.cluster.close)
            site.callback(site.target.close)
            credentials = site_data.write_site(site, f"{folder}/backup", f"--encryption-key-file={target}/master.key")
            (folder / "credentials.json").write_text(json.dumps(credentials))
            site.node.kill()
            stop(site.target)
            keep_directories(site.cluster, folder / "first")
            keep_directories(site.target, folder / "second")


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
        sources = {"load.cc": "tests/cluster/load.cc"}
        if release != FILES_ONLY:
            record_encrypted(release, program, target)
            sources["row_load.cc"] = "bench/row_load.cc"
        if release in WITH_SERVICES:
            sources.update({"example.cc": "client/example/main.cc", "checks.cc": "tests/library/checks.cc"})
        if release in WITH_PAGES:
            record_paged(release, program, target)
        if release in WITH_SITES:
            record_sites(program, target)
        os.mkdir(f"{target}/programs")
        for name, source in sources.items():
            pathlib.Path(target, "programs", name).write_bytes(git("show", f"{release}:{source}"))
        pack(release, target)


if __name__ == "__main__":
    main(*sys.argv[1:])
