"""A node levels off: under constant live data and fast churn, nothing that it holds grows in the second half.

The length is a number of rounds (SANDSTORE_TEST_SOAK_ROUNDS), so that a slow machine hides no leak.
The nodes inherit MALLOC_CONF, so
`prof:true,lg_prof_interval:30,prof_prefix:/tmp/heap` makes them write heap profiles for `jeprof --base`.
"""
import concurrent.futures
import os
import re
import statistics
import time

import harness
from etcd_kit import b64
from interfaces_kit import Clients, metrics_of, start_with_all_interfaces

ROUNDS = int(os.environ.get("SANDSTORE_TEST_SOAK_ROUNDS", "3600"))
SAMPLES = 120
KEYS = 50
MIB = 1 << 20
# Every cache and retention period is small enough to fill in the first half. The watch histories of tables do not fill.
FLAGS = {"state-cache": "2MiB", "s3-cache": "1MiB", "search-cache": "1MiB", "snapshot-log-size": "16MiB",
         "volume-size": "16MiB", "s3-reclaim-delay": "1s", "etcd-api-retention": "30s",
         "inline-size": "32KiB", "repair-interval": "10s"}
# From the third quarter to the fourth. A leak of 2.3 KiB of memory or 12 KiB of disk per round fails, and so does a
# file, descriptor or series per bucket, index or table. The disk changes by whole log segments, and thread pools and
# the series of rare events appear on demand.
GROWTH_MAX = {"memory": 2 * MIB, "disk": 20 * MIB, "files": 64, "descriptors": 16, "threads": 4, "series": 16}
# Under load these rise and fall with each checkpoint, so they are compared at rest, in the middle and at the end.
AT_REST = ("disk", "files")
REST_S = 30


def measure(node):
    metrics = metrics_of(node)
    with open(f"/proc/{node.child.pid}/status") as file:
        status = {name: int(value) for name, value in re.findall(r"(\w+):\s+(\d+)", file.read())}
    return {"memory": status["RssAnon"] * 1024,
            "disk": int(sum(value for name, value in metrics.items() if name.startswith("sandstore_disk_used_bytes"))),
            "files": sum(1 + len(files) for _, _, files in os.walk(node.data_dir)),
            "descriptors": int(metrics["process_open_fds"]), "threads": status["Threads"],
            "series": sum("_bucket{" not in name for name in metrics)}


def overwrite(clients, number):
    key = number % KEYS
    for size in (400, 20_000, 100_000):
        clients.s3.put(f"live/{size}-{key}", os.urandom(size))
        clients.s3.get(f"live/{size}-{key}")
    clients.api("PUT", f"files/content?path=/file-{key}", os.urandom(40_000))
    for inline in range(2):  # The root group's log reaches --snapshot-log-size several times in each quarter.
        clients.api("PUT", f"files/content?path=/inline-{inline}", os.urandom(30_000))
    clients.api("PUT", f"tables/live/row?key={key}", os.urandom(200))
    clients.etcd.put(f"live/{key}", os.urandom(200))
    clients.search.ok("PUT", f"/live/_doc/{key}", {"text": os.urandom(100).hex(" ", 4)})
    clients.search.ok("GET", f"/live/_search?q=text:{number}&scroll=1s")


def abandon(clients, number):
    upload, _ = clients.s3.begin_upload(f"live/upload-{number}", [os.urandom(20_000)])
    clients.s3.ok("DELETE", f"live/upload-{number}", {"uploadId": upload})
    with clients.s3.connect() as broken:
        broken.sendall(clients.s3.raw_head("PUT", f"live/broken-{number}", content_length=MIB) + bytes(20_000))
    lease = clients.etcd.ok("lease/grant", {"TTL": 30})["ID"]
    with clients.etcd.watch({"create_request": {"key": b64(f"leased/{number}")}}) as watch:
        watch.next()
        clients.etcd.put(f"leased/{number}", "value", lease=lease)
        watch.next()
    if number % 2:
        clients.etcd.ok("lease/revoke", {"ID": lease})


def create_and_delete(clients, number):
    name = f"brief-{number}"
    if number % 4 == 0:
        clients.s3.put(name)
        clients.s3.put(f"{name}/object", os.urandom(20_000))
        clients.s3.ok("DELETE", f"{name}/object")
        clients.s3.ok("DELETE", name)
    elif number % 4 == 1:
        clients.search.load(name, {1: {f"field-{number}": "text"}})
        clients.search.ok("GET", f"/{name}/_search")
        clients.search.ok("DELETE", f"/{name}")
    elif number % 4 == 2:
        clients.api("PUT", f"tables/{name}")
        clients.api("PUT", f"tables/{name}/row?key=key", b"value")
        clients.api("DELETE", f"tables/{name}")
    else:
        clients.api("PUT", f"files/content?path=/{name}", os.urandom(20_000))
        clients.api("DELETE", f"files?path=/{name}")


def repeat(step, nodes, numbers):
    for number in numbers:
        with Clients(nodes[number % len(nodes)]) as clients:
            step(clients, number)


STEPS = (overwrite, abandon, create_and_delete)


class Soak(harness.ClusterTest):
    def test_nodes_level_off(self):
        cluster = start_with_all_interfaces(self.cluster(**FLAGS))
        with Clients(cluster.nodes[0]) as clients:
            clients.s3.put("live")
            clients.api("PUT", "tables/live")
        samples, rested = [], []
        while len(samples) < SAMPLES:
            numbers = range(len(samples) * ROUNDS // SAMPLES, (len(samples) + 1) * ROUNDS // SAMPLES)
            with concurrent.futures.ThreadPoolExecutor(len(STEPS)) as pool:
                for run in [pool.submit(repeat, step, cluster.nodes, numbers) for step in STEPS]:
                    run.result()
            samples.append([measure(node) for node in cluster.nodes])
            print(f"round {numbers.stop}:", *(f"{name} {[each[name] for each in samples[-1]]}" for name in GROWTH_MAX),
                  flush=True)
            if len(samples) in (SAMPLES // 2, SAMPLES):
                time.sleep(REST_S)
                rested.append([measure(node) for node in cluster.nodes])
                print("at rest:", rested[-1], flush=True)
        for place, node in enumerate(cluster.nodes):
            for name, growth_max in GROWTH_MAX.items():
                values = [sample[place][name] for sample in (rested if name in AT_REST else samples[SAMPLES // 2:])]
                half = len(values) // 2
                early, late = statistics.median(values[:half]), statistics.median(values[half:])
                with self.subTest(f"{name} of {node.node_id}"):
                    self.assertLessEqual(late - early, growth_max, values)


if __name__ == "__main__":
    harness.main()
