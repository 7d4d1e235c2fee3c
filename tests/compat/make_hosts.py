#!/usr/bin/env python3
"""Records fixtures/hosts-1.tar.xz with the current program: six nodes with host labels, a chosen tolerance, a directory
whose erasure coding is `auto`, and a dropped table whose name is reserved because two of its nodes are down.

It was recorded when host labels were introduced, and must not be recorded again.
"""
import contextlib
import itertools
import json
import shutil
import tempfile

from compat_kit import Cli, cluster_of, pattern, start, stop
from harness import SANDSTORE
from make_fixtures import pack

NAME = "hosts-1"
FLAGS = {"state-cache": 0, "voters": 3}
HOSTS = "aabbcc"
PATH, CONTENT = "/auto/file", pattern("auto", 300_000)


def label(cluster):
    for node, host in zip(cluster.nodes, HOSTS, strict=True):
        node.flags["host"] = host
    return cluster


def main():
    with (tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target,
          contextlib.closing(label(cluster_of(SANDSTORE, len(HOSTS), **FLAGS))) as cluster):
        cli = Cli(SANDSTORE, start(cluster))
        cli("cluster", "tolerate", "1")
        cli("fs", "mkdir", "/auto")
        cli("fs", "setcoding", "auto", "/auto")
        cli.put(PATH, CONTENT)
        for table in "kept", "dropped":  # The first one takes the voters.
            cli("kv", "put", f"--table={table}", "key", "value")
        cluster.await_balanced()
        voters = set(cli.json("status")["configuration"]["voters"])
        group = next(group for group in cli.json("cluster", "groups") if group.get("table") == "dropped")
        down = next(pair for pair in itertools.combinations((replica["node"] for replica in group["replicas"]), 2)
                    if 2 * len(voters - set(pair)) > len(voters))
        for node_id in down:
            cluster.node(node_id).terminate()
        cli("kv", "drop", "dropped")
        for node_id in voters - set(down):
            cli("cluster", "snapshot", node_id)
        stop(cluster)
        for node in cluster.nodes:
            shutil.copytree(node.data_dir, f"{target}/pages/{node.node_id}",
                            ignore=shutil.ignore_patterns("*.sock", "spare-*"))
        with open(f"{target}/pages/down.json", "w") as file:
            json.dump(down, file)
        pack(NAME, target)


if __name__ == "__main__":
    main()
