#!/usr/bin/env python3
"""Records fixtures/lineage-1.tar.xz: replicas with an origin, and clients' writes over them, in a bucket and in files.

It was recorded when lineages were introduced, and must not be recorded again.
"""
import base64
import pathlib
import shutil
import tempfile

from compat_kit import Cli, cluster_of, start
from harness import SANDSTORE
from make_fixtures import pack
from make_journals import site_of

NAME, VARIANT = "lineage-1", "node"
BUCKETS = ["objects", "files"]
WRITE = b"\x0f" + b"\x09SITE-ONE" + b"\x10\x07" + b"\x1a\x02ab"  # A pb::SiteWrite after its length.
# By key: the origin is field 1 of a pb::Lineage, and a write that was seen is field 2.
LINEAGES = {key: base64.urlsafe_b64encode(tag + WRITE).decode().rstrip("=")
            for key, tag in (("replica", b"\x0a"), ("successor", b"\x12"))}


def main() -> None:
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
        cluster = cluster_of(SANDSTORE, 1, s3=True)
        try:
            s3, cli = site_of(start(cluster)).s3, Cli(SANDSTORE, cluster)
            cli("fs", "mkdir", "/files")
            s3.serve("files", "/files")
            s3.put("objects")
            for bucket in BUCKETS:
                for key in LINEAGES:
                    s3.put(f"{bucket}/{key}", b"sent", x_sandstore_lineage="0." + LINEAGES["replica"])
            cli("cluster", "snapshot")
            for bucket in BUCKETS:
                s3.put(f"{bucket}/successor", b"written")
            cluster.nodes[0].kill()
            data = pathlib.Path(cluster.nodes[0].data_dir)
            shutil.copytree(data, f"{target}/{VARIANT}/{data.name}", ignore=shutil.ignore_patterns("*.sock", "spare-*"))
        finally:
            cluster.close()
        pack(NAME, target)


if __name__ == "__main__":
    main()
