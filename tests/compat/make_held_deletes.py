#!/usr/bin/env python3
"""Records fixtures/held-deletes-1.tar.xz: a node whose rule guards a directory and holds a mass deletion.

It was recorded when pending deletes were introduced, and must not be recorded again. The node is its own target.
"""
import pathlib
import shutil
import tempfile

from compat_kit import Cli, cluster_of, start
from harness import SANDSTORE, clean_environment
from make_fixtures import pack
from make_journals import site_of
from site_data import TARGET_HOST, Proxy

NAME, VARIANT = "held-deletes-1", "node"
KEYS = ["a", "b", "c"]


def start_behind(proxy, cluster):
    node = cluster.nodes[0]
    node.env = clean_environment(http_proxy=f"http://127.0.0.1:{proxy.server_port}", no_proxy="", NO_PROXY="")
    proxy.ports = {TARGET_HOST: node.s3_port}
    return site_of(start(cluster))


def fill(cli, site):
    cli("fs", "mkdir", "/files")
    site.s3.serve("files", "/files")
    site.s3.put("replicas")
    for key in KEYS:
        site.s3.put(f"files/{key}", key)
    site.do("replicate", "add", "rule", ":/files", f"http://{TARGET_HOST}/replicas", "--delete",
            *site.as_target("")[1:])
    site.do("replicate", "status", "--wait=1m")
    cli("cluster", "snapshot")
    for key in KEYS:
        site.s3.ok("DELETE", f"files/{key}")
    site.await_feed("rule", held_deletes=len(KEYS))
    site.do("replicate", "pause", "rule")


def main():
    with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target, Proxy() as proxy:
        cluster = cluster_of(SANDSTORE, 1, s3=True)
        try:
            fill(Cli(SANDSTORE, cluster), start_behind(proxy, cluster))
            cluster.nodes[0].kill()
            data = pathlib.Path(cluster.nodes[0].data_dir)
            shutil.copytree(data, f"{target}/{VARIANT}/{data.name}", ignore=shutil.ignore_patterns("*.sock", "spare-*"))
        finally:
            cluster.close()
        pack(NAME, target)


if __name__ == "__main__":
    main()
