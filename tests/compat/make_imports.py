#!/usr/bin/env python3
"""Records fixtures/imports-1.tar.xz: nodes with imported versions, in an opened and in a closed bucket.

It was recorded when these were introduced, and must not be recorded again.
"""
import pathlib
import shutil
import tempfile

from compat_kit import cluster_of, s3_of, start
from harness import SANDSTORE, Cluster, wait_until
from import_kit import LOCK, RawImport
from make_fixtures import pack
from make_grants import VARIANTS

NAME = "imports-1"
# The oldest first. The last is a delete marker.
IDS = ["2079b82a-5189-4010-a667-7d83ee8c06e6", "null", "00065a2b3c4d5e6f", "67c64e80-4798-4024-947c-9b8fe2411cff"]
TIME = "2017-07-14T02:40:00.123Z"


def fill(cluster: Cluster) -> None:
    s3, data = s3_of(cluster), pathlib.Path(cluster.nodes[0].data_dir)
    opened, closed = RawImport(s3, "opened"), RawImport(s3, "closed")
    for raw in opened, closed:
        for after, version in zip(["", *IDS], IDS[:-1], strict=False):
            assert raw.append("key", version, after, **LOCK).status == 200
        s3.ok("DELETE", f"{raw.bucket}/key", **raw.header(IDS[-1], IDS[-2]))
    assert opened.advance("open").status == 200
    snapshots = set(data.glob("group-2/snapshots/*.snap"))

    def has_new_snapshot() -> bool:  # The closed bucket's steps stay in its log.
        for _ in range(200):  # Refused puts fill the log, and change no row.
            assert s3.ask("PUT", "opened/absent", None, bytes(4000), if_match="*").status == 404
        return bool(set(data.glob("group-2/snapshots/*.snap")) - snapshots)
    wait_until("the opened bucket has a snapshot", has_new_snapshot, 300)


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        for variant, flags in VARIANTS.items():
            cluster = cluster_of(SANDSTORE, 1, s3=True, **flags, **{"snapshot-log-size": "16MiB"})
            try:
                fill(start(cluster))
                cluster.nodes[0].kill()
                data = pathlib.Path(cluster.nodes[0].data_dir)
                shutil.copytree(data, f"{target}/{variant}/{data.name}",
                                ignore=shutil.ignore_patterns("*.sock", "spare-*"))
            finally:
                cluster.close()
        pack(NAME, target)


if __name__ == "__main__":
    main()
