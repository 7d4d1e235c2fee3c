#!/usr/bin/env python3
"""Records fixtures/rotation-1.tar.xz: a node and its cluster key's file, in the overlap of a key rotation.

It was recorded when feature level 16 was introduced, and must not be recorded again.
"""
import contextlib
import pathlib
import shutil
import subprocess
import tempfile

from compat_kit import Cli, cluster_of, start
from harness import SANDSTORE, spawn
from make_fixtures import pack

NAME = "rotation-1"
VARIANTS = ("log", "snapshot")
OLD_KEY = "the cluster key before the rotation\n"


def key_file(folder, name, text=None):
    path = pathlib.Path(folder, f"{name}.key")
    if text:
        path.write_text(text)
    path.chmod(0o600)
    return str(path)


def with_keys(cluster, text=None):
    """Gives every node a key file of its own, and returns a command line that uses the first node's."""
    for node in cluster.nodes:
        node.flags["cluster-key-file"] = key_file(cluster.folder, node.node_id, text)
    return Cli(SANDSTORE, cluster, SANDSTORE_CLUSTER_KEY_FILE=cluster.nodes[0].flags["cluster-key-file"])


def accepts_old_key(cluster):
    old = Cli(SANDSTORE, cluster, SANDSTORE_CLUSTER_KEY_FILE=key_file(cluster.folder, "old", OLD_KEY))
    return old.attempt("whoami").returncode == 0


def begin_rotation(cli):
    with spawn([cli.program, "cluster", "rotate-keys", "--overlap=7d"], stdout=subprocess.PIPE, text=True,
               env=cli.environment()) as command:
        has_switched = any("use the new keys" in line for line in command.stdout)
        command.kill()
    assert has_switched


def main():
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target, \
            contextlib.closing(cluster_of(SANDSTORE, 1)) as cluster:
        node, cli = cluster.nodes[0], with_keys(cluster, OLD_KEY)
        start(cluster)
        begin_rotation(cli)
        for variant in VARIANTS:
            if variant == "snapshot":
                start(cluster)
                cli("cluster", "snapshot", node.node_id)
            node.kill()
            shutil.copytree(node.data_dir, f"{target}/{variant}/{node.node_id}",
                            ignore=shutil.ignore_patterns("*.sock", "spare-*"))
            shutil.copy(node.flags["cluster-key-file"], f"{target}/{variant}")
        pack(NAME, target)


if __name__ == "__main__":
    main()
