"""Measures what idle indices cost each node, and fails if a thousand take 100 MB. It is a part of `make test-long`.

Usage: python3 tests/search/idle_indices.py [NODES [INDICES [MAPPINGS]]]

MAPPINGS is the number of different mappings among the indices. Indices with equal mappings share them.
"""
import collections
import concurrent.futures
import functools
import os
import pathlib
import sys
import time

from search_kit import Search, serve_search  # isort: skip
from harness import Cluster, wait_until

BYTES_PER_INDEX_MAX = 100_000
DOCUMENTS = 10
CLIENTS = 8
SETTLE_S = 45  # A replica flushes 30 s after a write, and its Raft group then goes to sleep.
IDLE_S = 10

Usage = collections.namedtuple("Usage", "resident_bytes cpu_s files")


def usage_of(node):
    process = pathlib.Path(f"/proc/{node.child.pid}")
    ticks = process.joinpath("stat").read_text().rpartition(")")[2].split()[11:13]
    return Usage(int(process.joinpath("statm").read_text().split()[1]) * os.sysconf("SC_PAGE_SIZE"),
                 sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"), len(os.listdir(process / "fd")))


def for_each_index(cluster, count, step):
    def work(client):
        search = Search(cluster.nodes[client % len(cluster.nodes)].search_port)
        for number in range(client, count, CLIENTS):
            step(search, number)
        search.close()
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(work, range(CLIENTS)))


def fill(mappings, search, index):
    search.load(f"logs-{index}", {number: {"@timestamp": 1_700_000_000_000 + number, "level": "info",
                                           "host": f"web-{number}",
                                           f"status-{index % mappings}": 200,
                                           "message": f"request {number} of {index} was served"}
                                  for number in range(DOCUMENTS)})
    query(search, index)


def query(search, index):
    found = search.ok("POST", f"/logs-{index}/_search", {"query": {"match": {"message": "served"}},
                                                         "aggs": {"hosts": {"terms": {"field": "host.keyword"}}}})
    assert found["hits"]["total"]["value"] == DOCUMENTS, found


def await_green(cluster):
    search = Search(cluster.nodes[0].search_port)
    wait_until("all shards are started",
               lambda: search.request("GET", "/_cluster/health?wait_for_status=green").status == 200, 300)
    search.close()


def measure(stage, cluster, empty):
    """Prints the costliest node's figures, and returns its additional resident bytes."""
    await_green(cluster)
    time.sleep(SETTLE_S)
    before = [usage_of(node) for node in cluster.nodes]
    time.sleep(IDLE_S)
    after = [usage_of(node) for node in cluster.nodes]
    added = max(now.resident_bytes - base.resident_bytes for now, base in zip(after, empty, strict=True))
    cpu = max(now.cpu_s - then.cpu_s for now, then in zip(after, before, strict=True)) / IDLE_S
    print(f"{stage}: {added / 1e6:.0f} MB more than without indices, "
          f"{max(now.resident_bytes for now in after) / 1e6:.0f} MB in all, {cpu:.1%} of a CPU, "
          f"{max(now.files for now in after)} open files", flush=True)
    return added


def main(nodes=3, count=1000, mappings=1000):
    cluster = serve_search(Cluster(size=nodes))
    try:
        cluster.start().await_leader()
        search = Search(cluster.nodes[0].search_port).await_ready()
        if nodes == 1:
            search.ok("PUT", "/_cluster/settings", {"persistent": {"cluster.default_number_of_replicas": 0}})
        empty = [usage_of(node) for node in cluster.nodes]
        print(f"{count} indices of {DOCUMENTS} documents with {mappings} mappings on {nodes} nodes:", flush=True)
        for_each_index(cluster, count, functools.partial(fill, mappings))
        added = [measure("written, searched and idle", cluster, empty)]
        for node in cluster.nodes:
            node.kill()
        cluster.start().await_leader()
        await_green(cluster)
        for_each_index(cluster, count, query)
        added.append(measure("restarted, searched and idle", cluster, empty))
    finally:
        cluster.close()
    if max(added) >= count * BYTES_PER_INDEX_MAX:
        sys.exit(f"an idle index costs {max(added) // count} bytes; the limit is {BYTES_PER_INDEX_MAX}")


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
