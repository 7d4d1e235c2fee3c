"""The part `compare` of bench/mount: small files on Sandstore and on MooseFS, and Sandstore's round trips per file."""
import multiprocessing
import os
import re
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import harness
import moosefs
import turns

WORKS = ("fsync", "tar", "rsync", "tar-async", "rsync-async", "du")
FILE_BYTES = 4096
WRITER_COUNTS = (1, 8)
TREE_FILES = 1000
TREE_DIRECTORIES = 10
LISTED_FILES = 3000  # More than the kernel gets with one call.
REQUEST_COUNT = re.compile(
    r'^sandstore_request_duration_seconds_count\{api="(?:files|chunks)",op="(\w+)",code="(\w+)"\} (\d+)', re.MULTILINE)
# No call of a program waits for these: the mount's long poll, and requests between nodes.
BACKGROUND_REQUESTS = {"watch_changes", "chunk_audit", "replicate"}


class MountError(Exception):
    """`sandstore mount` failed."""


@dataclass(frozen=True)
class Mount:
    path: Path
    remount: Callable[..., None]  # Empties the caches of the kernel and of the mount process. Takes mount flags.


@dataclass(frozen=True)
class Plan:
    works: Sequence[str]  # Of WORKS.
    rounds: int  # 0: no `fsync`, and one round of the others.
    fsync_seconds: float
    tool_seconds: float  # A tool that writes is repeated, into new directories, until this time has passed.


@dataclass(frozen=True)
class Tool:
    name: str
    title: str
    command: list[str]  # Lacks its last argument, the target directory.
    files: int
    existing_target: str = ""  # Empty: each round gets a new directory.
    async_close: bool = False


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
    with multiprocessing.get_context("fork").Pool(writers) as pool:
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
            cells.append(turns.ratio(rates[ours], rates[theirs]))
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


def sync_tree(target: Path) -> None:
    """Syncs each directory of a copy of make_tree's tree. The names are known, so no listing is timed."""
    for directory in [*(target / f"directory-{number}" for number in range(TREE_DIRECTORIES)), target]:
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
        os.fsync(descriptor)
        os.close(descriptor)


def compare_tool(tool: Tool, mounts: list[Mount], metrics_urls: list[str], plan: Plan) -> None:
    """Prints one row. The first mount is Sandstore's."""
    requests: Counter[str] = Counter()
    own_files: list[int] = []

    def files_per_second(mount: Mount, _round: int) -> float:
        is_async = tool.async_close and mount is mounts[0]
        mount.remount(*(["-o", "async-close"] if is_async else []))
        before = requests_served(metrics_urls)
        files, elapsed = 0, 0.0
        while not files or (elapsed < plan.tool_seconds and not tool.existing_target):
            target = mount.path / (tool.existing_target or tempfile.mkdtemp(dir=mount.path))
            began = time.monotonic()
            subprocess.run([*tool.command, str(target)], check=True, stdout=subprocess.DEVNULL)
            if is_async:
                sync_tree(target)
            elapsed += time.monotonic() - began
            files += tool.files
        if mount is mounts[0]:
            requests.update(requests_served(metrics_urls) - before)
            own_files.append(files)
        return files / elapsed

    ours, *peers = turns.measure(mounts, max(plan.rounds, 1), files_per_second)
    if peers:
        turns.record("MooseFS", ours, peers[0])
    compared = f"{turns.spread(peers[0])} | {turns.ratio(ours, peers[0])}" if peers else "- | -"
    files = sum(own_files)
    details = ", ".join(f"{operation} {count / files:.2f}" for operation, count in requests.most_common()
                        if count * 100 >= files)
    total = f"{requests.total() / files:.3f}" + (f" ({details})" if details else "")
    print(f"| {tool.title} | {turns.spread(ours)} | {compared} | {total} |", flush=True)


def compare_tools(ours: Mount, theirs: Mount | None, metrics_urls: list[str], scratch: Path, plan: Plan) -> None:
    make_tree(scratch / "empty", b"")
    make_tree(scratch / "small", os.urandom(1000))
    archive = str(scratch / "empty.tar")
    subprocess.run(["tar", "cf", archive, "-C", str(scratch / "empty"), "."], check=True)
    mounts = [ours] if theirs is None else [ours, theirs]
    for mount in mounts if "du" in plan.works else []:
        (mount.path / "du").mkdir()
        for number in range(LISTED_FILES):
            os.mknod(mount.path / "du" / f"file-{number}")
    tools = [Tool("tar", f"tar of {TREE_FILES:,} empty files", ["tar", "xf", archive, "-C"], TREE_FILES),
             Tool("rsync", f"`rsync -a` of {TREE_FILES:,} files of 1,000 bytes", ["rsync", "-a", f"{scratch}/small/"],
                  TREE_FILES)]
    try:
        ours.remount("-o", "async-close")
        tools += [replace(tool, name=f"{tool.name}-async", title=f"{tool.title}, `-o async-close`", async_close=True)
                  for tool in tools]
    except MountError as error:  # Earlier releases lack the option.
        print(f"\n`-o async-close` is left out: {error}")
    # Comes last, so that later parts of bench/mount find a mount with default options.
    tools.append(Tool("du", f"`du` of a directory of {LISTED_FILES:,} files", ["du", "-s"], LISTED_FILES, "du"))
    print("\n| on a fresh mount: median (range) | Sandstore files/s | MooseFS files/s | ratio "
          "| Sandstore's round trips per file |")
    print("|---|---:|---:|---:|---|", flush=True)
    for tool in tools:
        if tool.name in plan.works:
            compare_tool(tool, mounts, metrics_urls, plan)


def compare(ours: Mount, metrics_urls: list[str], scratch: Path, plan: Plan) -> None:
    """Prints two tables. Where MooseFS cannot run, its columns stay empty."""
    peer = moosefs.MooseFs(scratch / "moosefs")
    theirs = None
    try:
        if reason := moosefs.why_unavailable():
            print(f"\nMooseFS is left out: {reason}")
        else:
            peer.start()
            theirs = Mount(peer.mnt, peer.remount)
        if plan.rounds > 0 and "fsync" in plan.works:
            compare_writes(ours.path, None if theirs is None else theirs.path, plan.rounds, plan.fsync_seconds)
        compare_tools(ours, theirs, metrics_urls, scratch, plan)
    finally:
        peer.close()
