#!/usr/bin/env python3
"""Records fixtures/backup-format-4.tar.xz with the current program: a plain and an encrypted backup with packs.

It was recorded when that format was introduced, and must not be recorded again.
"""
import tempfile

from compat_kit import Cli, cluster_of, pattern, start
from harness import SANDSTORE
from make_fixtures import pack

NAME = "backup-format-4"
FILES = {"/inline": b"short", "/chunk": pattern("chunk", 9000)}
KEYS = {"plain": [], "encrypted": ["--encryption-key=sixteen bytes or more"]}


def main():
    cluster = cluster_of(SANDSTORE, 1)
    try:
        cli = Cli(SANDSTORE, start(cluster))
        for path, content in FILES.items():
            cli.put(path, content)
        cli("kv", "put", "colour", "green")
        with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
            for name, key in KEYS.items():
                cli("backup", "create", f"{target}/{name}", *key)
            pack(NAME, target)
    finally:
        cluster.close()


if __name__ == "__main__":
    main()
