#!/usr/bin/env python3
"""Records fixtures/backup-format-3.tar.xz with the current program: a backup of search, as a directory and a stream.

It was recorded when that format was introduced, and must not be recorded again.
"""
import pathlib
import tempfile

from compat_kit import Cli, cluster_of, start
from harness import SANDSTORE
from make_fixtures import pack
from search_kit import Search, serve_search

NAME = "backup-format-3"


def start_with_search(cluster):
    return Search(start(serve_search(cluster)).nodes[0].search_port).await_ready()


def main():
    cluster = cluster_of(SANDSTORE, 1)
    try:
        search, cli = start_with_search(cluster), Cli(SANDSTORE, cluster)
        search.ok("PUT", "/_cluster/settings", {"persistent": {"search.max_buckets": 77}})
        search.ok("PUT", "/_component_template/part", {"template": {"settings": {"number_of_shards": 2}}})
        search.ok("PUT", "/_index_template/whole", {"index_patterns": ["logs*"], "composed_of": ["part"]})
        search.ok("PUT", "/logs", {"aliases": {"now": {}}})
        search.load("logs", {number: {"text": f"line {number}"} for number in range(10)})
        search.ok("PUT", "/logs/_doc/routed?routing=r&version=42&version_type=external", {"number": 1})
        with tempfile.TemporaryDirectory(prefix="sandstore-fixture-") as target:
            cli("backup", "create", f"{target}/backup")
            pathlib.Path(f"{target}/backup.tar").write_bytes(cli("backup", "create", "-"))
            pack(NAME, target)
    finally:
        cluster.close()


if __name__ == "__main__":
    main()
