"""The part `compare` of bench/mount: small files on Sandstore and on MooseFS, and Sandstore's round trips per file."""
import multiprocessing
import os
import re
import statistics
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import harness
import moosefs

FILE_BYTES = 4096
WRITER_COUNTS = (1, 8)
TREE_FILES = 300
TREE_DIRECTORIES = 2
LISTED_FILES = 3000  # More than the kernel gets with one call.
REQUEST_COUNT = re.compile(
    r'^sandstore_request_duration_seconds_count\{api="(?:files|chunks)",op="(\w+)",code="(\w+)"\} (\d+)', re.MULTILINE)
# No call of a program waits for these: the mount's long poll, and requests between nodes.
BACKGROUND_REQUESTS = {"watch_changes", "chunk_audit", "replicate"}


@dataclass(frozen=True)
class Mount:
    path: Path
    remount: Callable[[], None]  # Empties the caches of the kernel and of the mount process.


def write_files(directory: Path, seconds: float) -> float:
    """Creates, writes, syncs and closes one file after the other. Returns files per second."""
    directory.mkdir()
    content = os.urandom(FILE_BYTES)
    files = 0
    began = time.monotonic()
    while (elapsed := time.monotonic() - began) < seconds:
        descriptor = os.open(f"{directory}/{files}", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644)
        os.write(descriptor, content)
        os.fsync(descriptor)
        os.close(descriptor)
        files += 1
    return files / elapsed


def write_rate(directory: Path, writers: int, seconds: float) -> float:
    directory.mkdir()
    with multiprocessing.Pool(writers) as pool:
        return sum(pool.starmap(write_files, [(directory / str(i), seconds) for i in range(writers)], chunksize=1))


def compare_writes(ours: Path, theirs: Path | None, rounds: int, seconds: float) -> None:
    """The order alternates, so that a change in the machine's load favours neither system."""
    print("\n| create, write 4 KiB, fsync, close | Sandstore | MooseFS | ratio: median (range) |")
    print("|---|---:|---:|---:|", flush=True)
    places = [ours] if theirs is None else [ours, theirs]
    for writers in WRITER_COUNTS:
        rates: dict[Path, list[float]] = {place: [] for place in places}
        for number in range(rounds):
            for place in places[::-1] if number % 2 else places:
                rates[place].append(write_rate(place / f"fsync-{writers}-{number}", writers, seconds))
        cells = [f"{statistics.median(rates[place]):.0f} files/s" for place in places]
        if theirs is None:
            cells += ["-", "-"]
        else:
            ratios = [one / other for one, other in zip(rates[ours], rates[theirs], strict=True)]
            cells.append(f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")
        print(f"| {writers} process{'es' if writers > 1 else ''} | {' | '.join(cells)} |", flush=True)


def requests_served(metrics_urls: list[str]) -> Counter[str]:
    counts: Counter[str] = Counter()
    for url in metrics_urls:
        for operation, code, count in REQUEST_COUNT.findall(harness.http_get(url, timeout=30)[1].decode()):
            if operation not in BACKGROUND_REQUESTS and code != "not_leader":
                counts[operation] += int(count)
    return counts


def make_tree(top: Path, content: bytes) -> None:
    for number in range(TREE_FILES):
        directory = top / f"directory-{number % TREE_DIRECTORIES}"
        directory.mkdir(parents=True, exist_ok=True)
        (directory / f"file-{number}").write_bytes(content)


def files_per_second(command: list[str], directory: Path, files: int) -> float:
    began = time.monotonic()
    subprocess.run([*command, str(directory)], check=True, stdout=subprocess.DEVNULL)
    return files / (time.monotonic() - began)


def compare_tools(ours: Mount, theirs: Mount | None, metrics_urls: list[str], scratch: Path) -> None:
    make_tree(scratch / "empty", b"")
    make_tree(scratch / "small", os.urandom(1000))
    archive = str(scratch / "empty.tar")
    subprocess.run(["tar", "cf", archive, "-C", str(scratch), "empty"], check=True)
    mounts = [ours] if theirs is None else [ours, theirs]
    for mount in mounts:
        (mount.path / "tar").mkdir()
        (mount.path / "rsync").mkdir()
        (mount.path / "du").mkdir()
        for number in range(LISTED_FILES):
            os.mknod(mount.path / "du" / f"file-{number}")
    print("\n| on a fresh mount | Sandstore | MooseFS | ratio | Sandstore's round trips per file |")
    print("|---|---:|---:|---:|---|", flush=True)
    for name, command, files in (
            (f"tar of {TREE_FILES} empty files", ["tar", "xf", archive, "-C"], TREE_FILES),
            (f"`rsync -a` of {TREE_FILES} files of 1,000 bytes", ["rsync", "-a", str(scratch / "small")], TREE_FILES),
            (f"`du` of a directory of {LISTED_FILES:,} files", ["du", "-s"], LISTED_FILES)):
        for mount in mounts:
            mount.remount()
        before = requests_served(metrics_urls)
        rate = files_per_second(command, ours.path / command[0], files)
        requests = requests_served(metrics_urls) - before
        other = None if theirs is None else files_per_second(command, theirs.path / command[0], files)
        compared = "- | -" if other is None else f"{other:.0f} files/s | {rate / other:.2f}"
        details = ", ".join(f"{operation} {count / files:.2f}" for operation, count in requests.most_common()
                            if count * 100 >= files)
        total = f"{requests.total() / files:.3f}" + (f" ({details})" if details else "")
        print(f"| {name} | {rate:.0f} files/s | {compared} | {total} |", flush=True)


def compare(ours: Mount, metrics_urls: list[str], scratch: Path, rounds: int, seconds: float) -> None:
    """Prints two tables. Where MooseFS cannot run, its columns stay empty."""
    peer = moosefs.MooseFs(scratch / "moosefs")

    def remount_peer() -> None:
        peer.unmount()
        peer.mount()

    theirs = None
    try:
        if reason := moosefs.why_unavailable():
            print(f"\nMooseFS is left out: {reason}")
        else:
            peer.start()
            theirs = Mount(peer.mnt, remount_peer)
        if rounds > 0:
            compare_writes(ours.path, None if theirs is None else theirs.path, rounds, seconds)
        compare_tools(ours, theirs, metrics_urls, scratch)
    finally:
        peer.close()
