"""The part `distant` of bench/mount: what a read-only mount that is far away costs the clients near the cluster."""
import contextlib
import http.client
import os
import statistics
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from itertools import count
from pathlib import Path

import harness
import turns
from delayed_link import DelayedLink
from mount_counts import sandstore_mount

FILES = 400
ROUND_TRIP_S = 0.1
POLL_PAUSE_S = 0.05
CASES = ("does nothing", "has listed the directory, and polls another file", "keeps listing the directory")


@dataclass(frozen=True)
class Cost:
    unlink_seconds: float
    put_seconds: float  # The mean, because a few long delays would not show in the median.


class Trial:
    def __init__(self, near: Path, distant: Path, http_port: int) -> None:
        self.near, self.distant, self.http_port = near, distant, http_port
        self.numbers = count()
        (near / "unrelated").mkdir()
        (near / "polled").touch()

    def keep_putting(self, done: threading.Event) -> float:
        times = []
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.http_port)) as connection:
            while not done.wait(0.005):
                began = time.monotonic()
                connection.request("PUT", f"/api/files/content?path=/unrelated/{next(self.numbers)}", b"content")
                response = connection.getresponse()
                if (body := response.read()) and response.status >= 300:
                    raise RuntimeError(f"a PUT failed with {response.status}: {body!r}")
                times.append(time.monotonic() - began)
        return statistics.mean(times)

    def keep_reading(self, case: str, name: str, done: threading.Event) -> None:
        while case != CASES[0] and not done.wait(POLL_PAUSE_S):
            if case == CASES[1]:
                (self.distant / "polled").stat()
            else:
                os.listdir(self.distant / name)

    def measure(self, case: str, _round: int) -> Cost:
        name = f"directory-{next(self.numbers)}"
        (self.near / name).mkdir()
        paths = [self.near / name / str(number) for number in range(FILES)]
        for path in paths:
            path.touch()
        time.sleep(2)  # Keys that have just changed are not leased.
        if case != CASES[0]:
            os.listdir(self.distant / name)
        done = threading.Event()
        with ThreadPoolExecutor(2) as pool:
            reader, puts = pool.submit(self.keep_reading, case, name, done), pool.submit(self.keep_putting, done)
            began = time.monotonic()
            try:
                for path in paths:
                    path.unlink()
            finally:
                done.set()
            seconds = time.monotonic() - began
            reader.result()
            return Cost(seconds, puts.result())


def compare(servers: str, http_port: int, near: Path, rounds: int) -> None:
    """This process must be root, and in a network namespace of its own, with the servers."""
    with contextlib.closing(DelayedLink(os.getpid(), "127.0.0.1", ROUND_TRIP_S)) as link, \
            sandstore_mount(servers, near.with_name("distant"), [*link.enter, harness.SANDSTORE], "-o", "ro") as mount:
        results = turns.measure(CASES, max(rounds, 1), Trial(near, mount.path, http_port).measure)
    print(f"\n| the mount {ROUND_TRIP_S * 1000:g} ms away | {FILES} unlinks, s | unrelated PUT, mean ms |")
    print("|---|---:|---:|")
    for case, costs in zip(CASES, results, strict=True):
        print(f"| {case} | {turns.spread([cost.unlink_seconds for cost in costs], 2)} "
              f"| {turns.spread([cost.put_seconds * 1000 for cost in costs], 1)} |", flush=True)
