#!/usr/bin/env python3
"""Records fixtures/mounts-1.tar.xz with the current program: nodes that were killed while a mount was described.

It was recorded when this kind of grant was introduced, and must not be recorded again. Recording needs root.
"""
import pathlib
import shutil
import tempfile

from compat_kit import Cli, cluster_of, start
from harness import SANDSTORE, spawn, wait_until
from make_fixtures import pack
from make_grants import VARIANTS

NAME = "mounts-1"
HOST = "recorded-host"


def main():
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        for variant, flags in VARIANTS.items():
            cluster = cluster_of(SANDSTORE, 1, **flags)
            try:
                cli = Cli(SANDSTORE, start(cluster))
                mount = spawn(["unshare", "--uts", "--mount", "sh", "-c", f'hostname {HOST}; exec "$@"', "-",
                               SANDSTORE, "mount", "-f", cluster.servers(), "/mnt"])
                wait_until("it is described", lambda cli=cli: HOST.encode() in cli("cluster", "mounts"))
                mount.kill()
                mount.wait()
                cli("cluster", "snapshot")
                cluster.nodes[0].kill()
                data = pathlib.Path(cluster.nodes[0].data_dir)
                shutil.copytree(data, f"{target}/{variant}/{data.name}",
                                ignore=shutil.ignore_patterns("*.sock", "spare-*"))
            finally:
                cluster.close()
        pack(NAME, target)


if __name__ == "__main__":
    main()
