#!/usr/bin/env python3
"""Records fixtures/paged-state-1.tar.xz with the current program: the encrypted node of 584177c6 with a directory
bucket and its state in pages of format 1, and a backup of it that has identities.

It was recorded when these formats were introduced, and must not be recorded again.
"""
import pathlib
import shutil
import subprocess
import tempfile

from compat_kit import HERE, Cli, cluster_of, s3_of, start, stop
from harness import SANDSTORE, wait_until
from make_fixtures import pack, trim_encrypted_segments
from s3_kit import KEY, SECRET

NAME = "paged-state-1"


def start_with_keys(cluster, folder):
    cluster.nodes[0].flags.update({"encryption-key-file": f"{folder}/master.key", "insecure": "true",
                                   "cluster-key-file": f"{folder}/cluster.key"})
    return Cli(SANDSTORE, start(cluster), SANDSTORE_CLUSTER_KEY_FILE=f"{folder}/cluster.key", AWS_ACCESS_KEY_ID=KEY,
               AWS_SECRET_ACCESS_KEY=SECRET)


def record(cluster, target):
    subprocess.run(["tar", "-xf", f"{HERE}/fixtures/584177c6.tar.xz", "-C", target, "encrypted", "master.key",
                    "cluster.key"], check=True)
    data = pathlib.Path(cluster.nodes[0].data_dir)
    shutil.move(f"{target}/encrypted/{data.name}", data)
    cli = start_with_keys(cluster, target)
    cli("cluster", "raise-features")
    cli("fs", "mkdir", "/served")
    cli("s3", "mb", "s3://served", "--directory=/served")
    s3_of(cluster).put("served/a/b", b"file", x_amz_meta_kind="object")
    cli("backup", "create", f"{target}/backup", "--identities", f"--encryption-key-file={target}/master.key")
    wait_until("every paged group has a checkpoint",
               lambda: all(list(pages.parent.glob("*.snap")) for pages in data.glob("**/pages-*")))
    stop(cluster)
    for spare in data.rglob("spare-*"):
        spare.unlink()
    trim_encrypted_segments(data)
    shutil.move(data, f"{target}/encrypted")
    pack(NAME, target)


def main():
    cluster = cluster_of(SANDSTORE, 1, s3=True, services=True, **{"state-cache": 0})
    try:
        with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
            record(cluster, target)
    finally:
        cluster.close()


if __name__ == "__main__":
    main()
