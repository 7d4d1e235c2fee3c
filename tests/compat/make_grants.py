#!/usr/bin/env python3
"""Records fixtures/grants-1.tar.xz with the current program: two nodes that were killed with an open block and
unregistered blobs. One has a snapshot of state version 11, and the other pages of version 2.

It was recorded when these formats were introduced, and must not be recorded again.
"""
import pathlib
import shutil
import tempfile

from compat_kit import Cli, cluster_of, s3_of, start
from harness import SANDSTORE
from make_fixtures import pack

NAME = "grants-1"
VARIANTS = {"snapshot": {}, "pages": {"state-cache": 0}}
OBJECTS = {f"bucket/{number}": bytes([number]) * 5000 for number in range(3)}


def main():
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        for variant, flags in VARIANTS.items():
            cluster = cluster_of(SANDSTORE, 1, s3=True, **flags)
            try:
                s3 = s3_of(start(cluster))
                s3.put("bucket")
                s3.put("bucket/empty")
                for path, content in OBJECTS.items():
                    s3.put(path, content)
                Cli(SANDSTORE, cluster)("cluster", "snapshot")
                cluster.nodes[0].kill()
                data = pathlib.Path(cluster.nodes[0].data_dir)
                for spare in data.rglob("spare-*"):
                    spare.unlink()
                shutil.copytree(data, f"{target}/{variant}/{data.name}", ignore=shutil.ignore_patterns("*.sock"))
            finally:
                cluster.close()
        pack(NAME, target)


if __name__ == "__main__":
    main()
