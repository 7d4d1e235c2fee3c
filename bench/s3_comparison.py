"""`bench/s3 --compare`: PUT and GET on Sandstore, MinIO and SeaweedFS in turns, and the cost of Sandstore's PUTs."""
import json
import os
import statistics
import subprocess
import sys
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path

import harness
import network_namespace
import s3_kit
import s3_peers
import turns

CLIENTS = 16
GET_KEYS = 64
UNCACHED_GET_KEYS = 960  # One page of a listing holds them.
UNCACHED_FLAGS = {"s3-cache": "1MiB"}  # Under 2 % of the objects of 64 KiB. Those of 4 KiB are rows, and stay cached.
PEERS = {"MinIO": ("minio", s3_peers.start_minio), "SeaweedFS": ("weed", s3_peers.start_seaweedfs)}
CODED_BYTES = 1 << 20  # Sandstore's buckets for this size use 2+1 erasure coding.
SIZES = {"4k": 4 << 10, "64k": 64 << 10, "1m": CODED_BYTES}
SECTOR_BYTES = 512
LOAD_GRACE_S = 120
LIMIT_S = 3


@dataclass(frozen=True)
class Work:
    name: str  # Also the bucket's name.
    kind: str
    object_bytes: int
    get_keys: int = GET_KEYS

    def __str__(self) -> str:
        size = f"{self.object_bytes >> 20} MiB" if self.object_bytes >> 20 else f"{self.object_bytes >> 10} KiB"
        return f"{self.kind.upper()} {size}"


WORKS = [Work(f"{kind}-{name}", kind, size) for kind in ("put", "get") for name, size in SIZES.items()]


@dataclass(frozen=True)
class System:
    name: str
    ports: list[int]

    def load(self, work: Work, kind: str, keys: int, seconds: int = 0) -> dict[str, int]:
        """Returns the results of s3_load. Exits if a request failed."""
        endpoints = ",".join(f"127.0.0.1:{port}" for port in self.ports)
        words = [endpoints, work.name, kind, work.object_bytes, keys, CLIENTS, seconds]
        result: dict[str, int] = json.loads(subprocess.check_output(
            [f"{harness.BINARY_DIR}/bench/s3_load", *map(str, words)], timeout=seconds + LOAD_GRACE_S,
            env=harness.clean_environment(AWS_ACCESS_KEY_ID=s3_kit.KEY, AWS_SECRET_ACCESS_KEY=s3_kit.SECRET,
                                          AWS_EC2_METADATA_DISABLED="true")))
        if result["errors"]:
            sys.exit(f"{self.name}, {work}: {result['errors']} of {result['requests']} {kind} requests failed")
        return result

    def await_writable(self, bucket: str) -> None:
        """Leaves one object per node. SeaweedFS allocates a bucket's volumes during the first PUT."""
        harness.wait_until(f"every node of {self.name} accepts a PUT to {bucket}", lambda: all(
            s3_kit.S3(port).ask("PUT", f"{bucket}/probe-{port}", None, b"probe").status == 200 for port in self.ports))

    def await_objects(self, bucket: str, count: int) -> None:
        """SeaweedFS replicates buckets and keys to its other nodes only after it has acknowledged them."""
        def is_listed() -> bool:
            pages = [s3_kit.S3(port).ask("GET", bucket, {"list-type": 2}) for port in self.ports]
            return all(page.status == 200 and len(page.all("Contents/Key")) == count for page in pages)
        harness.wait_until(f"every node of {self.name} lists {count} objects in {bucket}", is_listed)


def cpu_us(pids: list[int]) -> float:
    """User and system time of all threads."""
    stats = [Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split() for pid in pids]
    return sum(int(fields[11]) + int(fields[12]) for fields in stats) * 1e6 / os.sysconf("SC_CLK_TCK")


def synced_bytes(folder: str) -> int:
    """Syncs, and returns the bytes that any process has written to the folder's block device; 0 if it has none.

    /proc/PID/io is no substitute: it can report over ten times what reaches the device.
    """
    os.sync()
    device = os.stat(folder).st_dev
    counters = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/stat")
    return int(counters.read_text().split()[6]) * SECTOR_BYTES if counters.exists() else 0


def limit_per_s(work: Work, folder: str, seconds: int) -> float:
    """The rate of bench/put_limit, which only hashes, sends and syncs the bytes."""
    words = [folder, "coded" if work.object_bytes == CODED_BYTES else "replicas", work.object_bytes, seconds]
    os.sync()
    output = subprocess.check_output([f"{harness.BINARY_DIR}/bench/put_limit", *map(str, words)],
                                     timeout=seconds + LOAD_GRACE_S)
    return float(json.loads(output)["per_s"])


def prepare(work: Work, systems: list[System], cluster: harness.Cluster) -> None:
    """Creates the buckets, with the objects to GET, or with a few as a warm-up for PUT."""
    for system in systems:
        s3_kit.S3(system.ports[0]).put(work.name)
        system.await_objects(work.name, 0)
        system.await_writable(work.name)
    if work.object_bytes == CODED_BYTES:
        cluster.sandstore("s3", "redundancy", f"s3://{work.name}", "--coding=2+1", check=True)
    keys = work.get_keys if work.kind == "get" else CLIENTS
    for system in systems:
        system.load(work, "fill", keys)
        system.await_objects(work.name, keys + len(system.ports))


def measure(work: Work, systems: list[System], cluster: harness.Cluster, rounds: int, seconds: int) -> list[str]:
    """Returns a row's cells. `systems` are Sandstore, which is `cluster`, then the peers in the order of PEERS."""
    pids = [node.child.pid for node in cluster.nodes]
    requests: list[int] = []
    disk_bytes: list[int] = []
    costs_us: list[float] = []

    def rate(system: System, number: int) -> float:
        # s3_load has a fixed seed. A different, huge key space in each round makes every PUT create an object.
        keys = work.get_keys if work.kind == "get" else (1 << 40) + number * 1_000_000_007
        before_bytes = synced_bytes(cluster.folder)  # No system pays for the dirty pages of the previous one.
        before_us = cpu_us(pids)
        result = system.load(work, work.kind, keys, seconds)
        if system is systems[0]:
            requests.append(result["requests"])
            costs_us.append((cpu_us(pids) - before_us) / result["requests"])
            disk_bytes.append(synced_bytes(cluster.folder) - before_bytes)
        return result["per_s"]

    rates = turns.measure(systems, rounds, rate)
    amplification = f"{sum(disk_bytes) / (sum(requests) * work.object_bytes):.2f}" if any(disk_bytes) else "-"
    medians = [statistics.median(each) for each in rates]
    is_put = work.kind == "put"
    # Of the peers, only MinIO erasure-codes as it writes.
    peer = 1 if is_put and work.object_bytes == CODED_BYTES else medians.index(max(medians[1:]), 1)
    turns.record(systems[peer].name, rates[0], rates[peer])
    costs = [f"{statistics.median(costs_us):,.0f}", amplification] if is_put else ["-", "-"]
    limits = [limit_per_s(work, cluster.folder, min(seconds, LIMIT_S)) for _ in range(rounds if is_put else 0)]
    return [str(work), *(f"{median:,.0f}" for median in medians), turns.ratio(rates[0], rates[peer]),
            systems[peer].name, *costs, turns.spread(limits) if limits else "-"]


def compare(only: list[str] | None, only_peers: list[str] | None, is_uncached: bool, rounds: int, seconds: int) -> None:
    """Prints a Markdown table of the named workloads and peers. None stands for all."""
    peers = {name: peer for name, peer in PEERS.items() if only_peers is None or name in only_peers}
    s3_peers.install(program for program, _ in peers.values())
    network_namespace.enter()
    with ExitStack() as stack:
        cluster = harness.Cluster(s3_peers.NODES, **(UNCACHED_FLAGS if is_uncached else {}))
        stack.callback(cluster.close)
        nodes = s3_kit.start_with_s3(cluster).nodes
        systems = [System("Sandstore", [node.s3_port for node in nodes]),
                   *(System(name, start(stack, Path(cluster.folder))) for name, (_, start) in peers.items())]
        print(f"| {CLIENTS} clients | {' | '.join(f'{system.name} ops/s' for system in systems)} "
              "| ratio: median (range) | against | Sandstore's CPU µs per request | Sandstore's disk bytes per byte "
              "| limit, ops/s |")
        print(f"|---|{'---:|' * len(systems)}---:|---|---:|---:|---:|", flush=True)
        for work in [replace(work, get_keys=UNCACHED_GET_KEYS) for work in WORKS] if is_uncached else WORKS:
            if only is None or work.name in only:
                prepare(work, systems, cluster)
                cells = measure(work, systems, cluster, rounds, seconds)
                print(f"| {' | '.join(cells)} |", flush=True)
