#!/usr/bin/env python3
"""Records fixtures/mailboxes-1.tar.xz: a stopped node whose index has the documents of a mailbox's messages.

It was recorded at feature level 16, and must not be recorded again.
"""
import pathlib
import shutil
import tempfile

from compat_kit import Cli, cluster_of, start
from harness import SANDSTORE
from make_fixtures import pack

NAME = "mailboxes-1"


def mailbox(*subjects: str) -> bytes:
    return "".join(f"From a Mon Jan  1 00:00:00 2024\nFrom: a\nTo: b\nSubject: {subject}\n\nplover\n\n"
                   for subject in subjects).encode()


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        cluster = cluster_of(SANDSTORE, 1, services=True)
        try:
            cli = Cli(SANDSTORE, start(cluster))
            cli("fs", "mkdir", "/d")
            cli.put("/d/Inbox", mailbox("first", "second"))
            cli("index", "attach", "/d", "--wait")
            cluster.nodes[0].terminate()
            data = pathlib.Path(cluster.nodes[0].data_dir)
            shutil.copytree(data, f"{target}/single/{data.name}", ignore=shutil.ignore_patterns("*.sock", "spare-*"))
        finally:
            cluster.close()
        pack(NAME, target)


if __name__ == "__main__":
    main()
