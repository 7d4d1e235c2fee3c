#!/usr/bin/env python3
"""Records fixtures/standby-1.tar.xz: the standby of a restored cluster, and the backup that it was restored from.

The backup has the S3 dialect `minio`. The standby has replaced an earlier data directory, and has a copy of all data.
It was recorded when feature level 16 was introduced, and must not be recorded again.
"""
import contextlib
import shutil
import tempfile

from compat_kit import (
    Cli,
    await_ready,
    cluster_of,
    s3_of,
    s3_variables,
    start,
    write_first_half,
    write_second_half,
)
from harness import SANDSTORE, Node, wait_until
from make_fixtures import pack

NAME = "standby-1"
STANDBY = "node-2"
VARIANTS = ("log", "snapshot")


def record_backup(target):
    with contextlib.closing(cluster_of(SANDSTORE, 1, s3=True)) as cluster:
        cli = Cli(SANDSTORE, start(cluster), **s3_variables(cluster))
        cli("s3", "dialect", "minio")
        write_first_half(cli, s3_of(cluster))
        write_second_half(cli, s3_of(cluster))
        cli("backup", "create", f"{target}/backup")


def copy_everything(cli, standby):
    await_ready(standby.start())
    wait_until("the standby has everything", lambda: cli.json("status").get("standby", {}).get("complete"))


def record_standby(target):
    with contextlib.closing(cluster_of(SANDSTORE, 1, s3=True)) as cluster:
        first = start(cluster).nodes[0]
        first.flags["peers"] = cluster.peers()
        cli = Cli(SANDSTORE, cluster)
        cli("backup", "restore", f"{target}/backup")
        standby = Node(cluster, STANDBY, **{"peers": cluster.peers(), "members-file": f"{cluster.folder}/members"})
        cluster.nodes.append(standby)
        copy_everything(cli, standby)
        standby.kill()
        shutil.rmtree(standby.data_dir)
        copy_everything(cli, standby)
        wait_until("its new directory is known", lambda: "Recorded this node's data directory" in standby.log())
        for variant in VARIANTS:
            if variant == "snapshot":
                copy_everything(cli, standby)
                cli("cluster", "snapshot", STANDBY)
            standby.kill()
            shutil.copytree(standby.data_dir, f"{target}/{variant}/{STANDBY}",
                            ignore=shutil.ignore_patterns("*.sock", "spare-*"))


def main():
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        record_backup(target)
        record_standby(target)
        pack(NAME, target)


if __name__ == "__main__":
    main()
