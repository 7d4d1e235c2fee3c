#!/usr/bin/env python3
"""Records fixtures/drives-1.tar.xz: a host that was started with URLs, so that its drives have keys.sealed and labels
of format 2. One drive holds only metadata, and one is retired.

It was recorded when those formats were introduced, and must not be recorded again.
"""
import pathlib
import shutil
import tempfile

from compat_kit import pattern
from harness import wait_until
from make_fixtures import pack
from s3_kit import S3
from server_host_kit import ServerHost

NAME = "drives-1"
DRIVES, RETIRED = 5, 3  # The last drive is for metadata.
OBJECTS = {f"data/{size}": pattern("drives", size) for size in (100, 20_000, 600_000)}


def start_host(host: ServerHost) -> None:
    host.start(*host.urls()[:-1], f"--metadata-drives={host.drives[-1]}")
    host.await_health("any 1 drive|any 2 drives")


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as folder:
        host = ServerHost(pathlib.Path(folder, "host"), DRIVES)
        try:
            start_host(host)
            host.ask("cluster", "remove", f"127-0-0-1-{RETIRED + 1}", "--shrink")
            wait_until("every label names it", lambda: all(host.label(i)["retired"] for i in range(DRIVES)))
            for key, content in OBJECTS.items():
                S3(host.port).put(key, content)
        finally:
            host.stop()
        for drive in host.drives:
            shutil.copytree(drive, f"{folder}/fixture/{drive.name}",
                            ignore=shutil.ignore_patterns("*.sock", "spare-*", "sandstore.env"))
        pack(NAME, f"{folder}/fixture")


if __name__ == "__main__":
    main()
