#!/usr/bin/env python3
"""Records fixtures/backup-losses-1.tar.xz: two directories with backups from before and after a mass overwrite, and
the node. The current program has written one, with samples and a record of the loss. The argument, the program of
release 0.6, has written the other, which has neither.

It was recorded when that format was introduced, and must not be recorded again.
"""
import shutil
import sys
import tempfile

from compat_kit import Cli, cluster_of, s3_of, start, stop
from harness import SANDSTORE
from make_fixtures import pack

NAME = "backup-losses-1"
VAULTS = ("sampled", "unsampled")


def main() -> None:
    cluster = cluster_of(sys.argv[1], 1, s3=True)
    try:
        cli, s3 = Cli(sys.argv[1], start(cluster)), s3_of(cluster)
        s3.put("photos")
        for number in range(12):
            cli.put(f"/{number}", b"file")
            cli("kv", "put", f"{number}", "row")
        with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
            for content in b"good", b"good", b"evil", b"evil":
                for number in range(12):
                    s3.put(f"photos/{number}", content)
                for program, vault in zip((SANDSTORE, sys.argv[1]), VAULTS, strict=True):
                    Cli(program, cluster)("backup", "create", f"{target}/{vault}")
            stop(cluster)
            shutil.copytree(cluster.nodes[0].data_dir, f"{target}/cluster/node-1")
            pack(NAME, target)
    finally:
        cluster.close()


if __name__ == "__main__":
    main()
