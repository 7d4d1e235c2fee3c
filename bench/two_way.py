"""`bench/feed two-way`: the lag and cost of two-way replication, beside MinIO's. Each site is one server."""
import concurrent.futures
import contextlib
import os
import queue
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import harness
import s3_comparison
import turns
import vaults
from feed_kit import Site
from pair_kit import DistantPort, start_behind

PUTS_PER_S = 200  # At each site.
WRITERS = 8
SAMPLED_EVERY = 25  # PUTs.
POLL_S = 0.01
OBJECT_BYTES = 1024
ROUND_TRIP_S = 0.05


@dataclass
class Pair:
    """The bucket `paired` is replicated, and `plain` only has versioning."""
    name: str
    sites: list[Site]
    links: list[DistantPort]
    pids: list[int]


def make_buckets(sites: list[Site]) -> None:
    for site in sites:
        for bucket in "paired", "plain":
            site.s3.put(bucket)
            site.s3.versioning(bucket)


def start_sandstore(stack: contextlib.ExitStack) -> Pair:
    links = [stack.enter_context(contextlib.closing(DistantPort(ROUND_TRIP_S))) for _ in range(2)]
    clusters = [stack.enter_context(contextlib.closing(harness.Cluster(size=1))) for _ in links]
    sites = list(map(start_behind, clusters, links))
    make_buckets(sites)
    Site(links[0].port).do("replicate", "add", "bench", "s3://paired", *Site(links[1].port).as_target("paired"),
                           "--two-way")
    sites[0].await_feed("bench", in_sync=True)
    return Pair("Sandstore", sites, links, [cluster.nodes[0].child.pid for cluster in clusters])


def start_minio(stack: contextlib.ExitStack, programs: Path) -> Pair:
    def begin(command: list[str], environment: dict[str, str]) -> None:
        process = harness.spawn(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        stack.callback(process.wait)
        stack.callback(process.kill)
        pair.pids.append(process.pid)

    pair = Pair("MinIO", [], [stack.enter_context(contextlib.closing(DistantPort(ROUND_TRIP_S))) for _ in range(2)], [])
    for link in pair.links:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="sandstore-bench-")))
        link.target = vaults.start(str(programs / "minio"), folder, begin)
        pair.sites.append(Site(link.target, vaults.KEY, vaults.SECRET))
    make_buckets(pair.sites)
    server = f"http://{vaults.KEY}:{vaults.SECRET}@127.0.0.1"
    for site, link in zip(pair.sites, reversed(pair.links), strict=True):
        subprocess.run([programs / "mc", "replicate", "add", "site/paired", "--replicate=delete-marker,metadata-sync",
                        f"--remote-bucket={server}:{link.port}/paired"], check=True, capture_output=True,
                       env={"HOME": str(folder), "PATH": os.defpath, "MC_HOST_site": f"{server}:{site.port}",
                            "MC_UPDATE": "off", "AWS_EC2_METADATA_DISABLED": "true"})
    return pair


def write(site: Site, path: str, numbers: range, start: float, note: Callable[[str], None]) -> None:
    s3 = site.s3
    for number in numbers:
        time.sleep(max(0, start + number / PUTS_PER_S - time.monotonic()))
        s3.put(key := f"{path}{number:08}", bytes(OBJECT_BYTES))
        if number % SAMPLED_EVERY == 0:
            note(key)


def watch(site: Site, sampled: "queue.Queue[tuple[str, float]]", count: int) -> list[float]:
    """Returns the seconds from each response until the site lists the key. MinIO would pass a HEAD on to its peer."""
    s3, lags = site.s3, []
    for _ in range(count):
        path, written = sampled.get(timeout=10 * harness.PATIENCE_S)
        bucket, _, key = path.partition("/")
        while not s3.get(bucket, {"list-type": 2, "prefix": key}).all("Contents/Key"):
            if time.monotonic() > written + 10 * harness.PATIENCE_S:
                raise TimeoutError(f"{path} does not arrive")
            time.sleep(POLL_S)
        lags.append(time.monotonic() - written)
    return lags


def load(pair: Pair, bucket: str, number: int, seconds: int) -> dict[str, float]:
    puts = seconds * PUTS_PER_S
    cpu_us, link_bytes = s3_comparison.cpu_us(pair.pids), sum(link.bytes for link in pair.links)
    start = time.monotonic()
    writers, watchers = [], []
    with concurrent.futures.ThreadPoolExecutor(2 * WRITERS + 2) as pool:
        for index, site in enumerate(pair.sites):
            sampled: queue.Queue[tuple[str, float]] = queue.Queue()

            def note(key: str, into: "queue.Queue[tuple[str, float]]" = sampled) -> None:
                into.put((key, time.monotonic()))
            path = f"{bucket}/{number}-{index}/"
            writers += [pool.submit(write, site, path, range(first, puts, WRITERS), start, note)
                        for first in range(WRITERS)]
            reader = pair.sites[1 - index] if bucket == "paired" else site
            watchers.append(pool.submit(watch, reader, sampled, len(range(0, puts, SAMPLED_EVERY))))
        for writer in writers:
            writer.result()
        rate = puts / (time.monotonic() - start)
        lags = [lag for watcher in watchers for lag in watcher.result()]
    time.sleep(1)  # For the last writes, and the bookkeeping that follows them.
    return {"PUT/s at each site": rate, "median lag, ms": 1000 * statistics.median(lags),
            "highest lag, ms": 1000 * max(lags),
            "CPU us per PUT, both sites": (s3_comparison.cpu_us(pair.pids) - cpu_us) / (2 * puts),
            "bytes on the link per PUT": (sum(link.bytes for link in pair.links) - link_bytes) / (2 * puts)}


def compare(programs: Path, rounds: int, seconds: int) -> bool:
    def measure(pair: Pair, number: int) -> dict[str, float]:
        alone = load(pair, "plain", number, seconds)["CPU us per PUT, both sites"]
        result = {**load(pair, "paired", number, seconds), "CPU us per PUT without replication": alone}
        print(pair.name, *(f"{value:.0f}" for value in result.values()), file=sys.stderr)
        return result

    with contextlib.ExitStack() as stack:
        pairs = [start_sandstore(stack), start_minio(stack, programs)]
        results = turns.measure(pairs, rounds, measure)
    for pair, result in zip(pairs, results, strict=True):
        print(pair.name)
        for name in result[0]:
            print(f"  {name}: {turns.spread([one[name] for one in result])}")
    ours, theirs = (statistics.median(one["median lag, ms"] for one in result) for result in results)
    return ours <= theirs
