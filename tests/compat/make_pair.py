#!/usr/bin/env python3
"""Records fixtures/pair-1.tar.xz: one site of a pair, with a conflict, changed tags and an expired delete marker.

It was recorded when two-way replication was introduced, and must not be recorded again.
"""
import contextlib
import pathlib
import shutil
import tempfile

from compat_kit import Cli, cluster_of, start
from harness import SANDSTORE
from make_fixtures import pack
from make_journals import site_of

NAME, VARIANT = "pair-1", "node"
TAGGING = "<Tagging><TagSet><Tag><Key>by</Key><Value>other</Value></Tag></TagSet></Tagging>"


def main() -> None:
    with (tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target,
          contextlib.closing(cluster_of(SANDSTORE, 1, s3=True)) as cluster,
          contextlib.closing(cluster_of(SANDSTORE, 1, s3=True)) as second):
        own, other = site_of(start(cluster)), site_of(start(second))
        for site, content in (other, b"loser"), (own, b"winner"):
            site.s3.put("data")
            site.s3.versioning("data")
            site.s3.put("data/conflict", content)
        other.s3.put("data/tagged", b"arrived")
        own.do("replicate", "add", "pair", "s3://data", *other.as_target("data"), "--two-way")
        other.s3.ok("PUT", "data/tagged", "tagging", TAGGING)
        own.do("replicate", "status", "--wait=1m")
        Cli(SANDSTORE, cluster)("cluster", "snapshot")
        made = [own.s3.ok(method, "data/expired").headers["x-amz-version-id"] for method in ("PUT", "DELETE")]
        for version in made:
            own.s3.ok("DELETE", "data/expired", {"versionId": version})
        own.do("replicate", "pause", "pair")  # The other site's port may belong to anything later.
        cluster.nodes[0].kill()
        data = pathlib.Path(cluster.nodes[0].data_dir)
        shutil.copytree(data, f"{target}/{VARIANT}/{data.name}", ignore=shutil.ignore_patterns("*.sock", "spare-*"))
        pack(NAME, target)


if __name__ == "__main__":
    main()
