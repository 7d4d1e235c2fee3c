#!/usr/bin/env python3
"""Records fixtures/outages-1.tar.xz with the current program: clusters whose third node is down beyond --repair-delay.

It was recorded when the leader's notes were introduced, and must not be recorded again.
"""
import pathlib
import shutil
import tempfile
import time

from compat_kit import Cli, cluster_of, pattern, start
from harness import SANDSTORE
from make_fixtures import pack
from make_grants import VARIANTS

NAME = "outages-1"
DELAY_S = 150  # Longer than a test waits.
FLAGS = {"repair-delay": f"{DELAY_S}s"}


def main():
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        for variant, flags in VARIANTS.items():
            cluster = cluster_of(SANDSTORE, 3, **flags, **FLAGS)
            try:
                cli = Cli(SANDSTORE, start(cluster))
                cli.put("/file", pattern("file", 70_000))
                cluster.nodes[2].kill()
                time.sleep(DELAY_S + 15)
                for node in cluster.running():
                    cli("cluster", "snapshot", node.node_id)
                for node in cluster.nodes:
                    node.kill()
                    data = pathlib.Path(node.data_dir)
                    shutil.copytree(data, f"{target}/{variant}/{data.name}",
                                    ignore=shutil.ignore_patterns("*.sock", "spare-*"))
            finally:
                cluster.close()
        pack(NAME, target)


if __name__ == "__main__":
    main()
