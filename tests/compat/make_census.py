#!/usr/bin/env python3
"""Records fixtures/census-1.tar.xz with the current program: three nodes whose checkpoints have a census of replicated
chunks, chunks with a factor of their own, and stripes.

It was recorded when the census was introduced, and must not be recorded again.
"""
import contextlib
import shutil
import tempfile

from compat_kit import Cli, cluster_of, pattern, start, stop
from harness import SANDSTORE, wait_until
from make_fixtures import pack

NAME = "census-1"
FLAGS = {"state-cache": 0, "code-after": "1s", "repair-interval": "1s"}
FILES = {"/three": pattern("three", 70_000), "/two/file": pattern("two", 70_000),
         "/coded/file": pattern("coded", 300_000)}
CHUNKS = 5


def main():
    with (tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target,
          contextlib.closing(cluster_of(SANDSTORE, 3, **FLAGS)) as cluster):
        cli = Cli(SANDSTORE, start(cluster))
        cli("fs", "mkdir", "/two", "/coded")
        cli("fs", "setcopies", "2", "/two")
        cli("fs", "setcoding", "2+1", "/coded")
        for path, content in FILES.items():
            cli.put(path, content)
        wait_until("the file is coded", lambda: cli.json("status")["copies"]["chunks"] == CHUNKS)
        for node in cluster.nodes:
            cli("cluster", "snapshot", node.node_id)
        stop(cluster)
        for node in cluster.nodes:
            shutil.copytree(node.data_dir, f"{target}/pages/{node.node_id}",
                            ignore=shutil.ignore_patterns("*.sock", "spare-*"))
        pack(NAME, target)


if __name__ == "__main__":
    main()
