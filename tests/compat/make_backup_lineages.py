#!/usr/bin/env python3
"""Records fixtures/backup-lineages-1.tar.xz with the current program: a backup directory with two lineages of one
cluster, and a node that was restored from it and has made no backup yet.

It was recorded when that format was introduced, and must not be recorded again.
"""
import shutil
import tempfile

from compat_kit import Cli, cluster_of, start, stop
from harness import SANDSTORE
from make_fixtures import pack

NAME = "backup-lineages-1"


def main():
    cluster = cluster_of(SANDSTORE, 1)
    try:
        cli = Cli(SANDSTORE, start(cluster))
        cli.put("/file", b"kept")
        with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
            first = cli("backup", "create", f"{target}/vault").decode().strip()
            cli("backup", "create", f"{target}/vault", f"--continue-after={first}")
            stop(cluster)
            shutil.rmtree(cluster.nodes[0].data_dir)
            start(cluster)
            cli("backup", "restore", f"{target}/vault")
            stop(cluster)
            shutil.copytree(cluster.nodes[0].data_dir, f"{target}/restored/node-1")
            pack(NAME, target)
    finally:
        cluster.close()


if __name__ == "__main__":
    main()
