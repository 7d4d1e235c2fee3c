#!/usr/bin/env python3
"""Records fixtures/part-index-1.tar.xz: nodes with part indices and tagged rows, in a snapshot and in pages.

It was recorded when these were introduced, and must not be recorded again.
"""
import pathlib
import shutil
import tempfile

from compat_kit import cluster_of, s3_of, start
from harness import SANDSTORE, wait_until
from make_fixtures import pack
from make_grants import VARIANTS
from s3_kit import xml

NAME = "part-index-1"
PART = bytes(range(251)) * 21_000
PARTS = 34
BUCKET_SNAPSHOTS = "group-2/snapshots/*.snap"


def put_long(s3, path):
    upload, parts = s3.begin_upload(path)[0], []
    for number in range(1, PARTS + 1):
        copied = s3.ok("PUT", path, {"uploadId": upload, "partNumber": number}, x_amz_copy_source="data/part")
        parts.append({"PartNumber": number, "ETag": copied.one("ETag")})
    assert s3.complete(path, upload, parts).status == 200


def fill(cluster):
    s3, data = s3_of(cluster), pathlib.Path(cluster.nodes[0].data_dir)
    s3.put("data")
    for content in (PART[:5000], PART):  # The first leaves a loose blob.
        s3.put("data/part", content)
    s3.ok("PUT", "data", "versioning", xml(VersioningConfiguration={"Status": "Enabled"}))
    put_long(s3, "data/long")
    s3.ok("DELETE", "data/long")
    s3.begin_upload("data/open", [b"unfinished"])
    put_long(s3, "data/long")
    snapshots = set(data.glob(BUCKET_SNAPSHOTS))

    def has_new_snapshot():
        for _ in range(200):  # Refused puts fill the log, and change no row.
            assert s3.ask("PUT", "data/part", None, bytes(4000), if_none_match="*").status == 412
        return set(data.glob(BUCKET_SNAPSHOTS)) - snapshots
    wait_until("the bucket's snapshot has all this", has_new_snapshot)


def main():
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
