"""The part `counts` of bench/mount: the network traffic of a mount's process in everyday work, and the work's time.

A request is a TCP segment with data that the process sends, which can be counted in the same way for both systems.
"""
import contextlib
import os
import random
import re
import shutil
import sqlite3
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import astuple, dataclass
from functools import partial
from pathlib import Path

import harness
import moosefs
import turns
from delayed_link import DelayedLink
from mount_comparison import TREE_FILES, Mount, make_tree

NUMPY = Path("/usr/lib/python3/dist-packages/numpy")
ROWS, LOOKUPS = 200_000, 300
ROUND_TRIP_S = 0.001
SEQUENTIAL_FILES = {64: 1, 4: 16}  # How many, by their size in MiB.
CONNECTION = re.compile(r"^\S+ +\d+ +\d+ +(\S+ +\S+) .*pid=(\d+).*\n(.*)", re.MULTILINE)
GIT = ["git", "-c", "user.name=x", "-c", "user.email=x@example.org", "-c", "gc.auto=0"]


@dataclass(frozen=True)
class System:
    title: str
    mount: Mount
    enter: Sequence[str]  # Runs a command in the network namespace of the mount's process.


@dataclass(frozen=True)
class Cost:
    requests: int
    received_bytes: int
    seconds: float


def traffic(mount: Path, enter: Sequence[str]) -> dict[str, tuple[int, int]]:
    """Returns the segments sent and the bytes received so far, by connection."""
    found = {}
    for ends, process, facts in CONNECTION.findall(subprocess.check_output([*enter, "ss", "-tinpH"], text=True)):
        if bytes(mount) in Path("/proc", process, "cmdline").read_bytes():
            counters = dict(re.findall(r"(\w+):(\d+)", facts))
            sent, received = (int(counters.get(name, 0)) for name in ("data_segs_out", "bytes_received"))
            found[" ".join(ends.split())] = sent, received
    return found


def fill(top: Path, scratch: Path) -> None:
    if not (database := scratch / "rows.db").exists():
        with contextlib.closing(sqlite3.connect(database)) as rows, rows:
            rows.execute("create table rows (id integer primary key, value blob)")
            rows.executemany("insert into rows values (?, randomblob(200))", [(row,) for row in range(ROWS)])
    top.mkdir()
    shutil.copy(database, top)
    if NUMPY.exists():
        shutil.copytree(NUMPY, top / "numpy")
    for mebibytes, count in SEQUENTIAL_FILES.items():
        for number in range(count):
            (top / f"sequential-{mebibytes}-{number}").write_bytes(os.urandom(mebibytes << 20))
    for name in "tree", "git":
        make_tree(top / name, os.urandom(1000))
    for words in ["init", "-q"], ["add", "."], ["commit", "-qm", "all"], ["status", "--short"]:
        subprocess.run([*GIT, *words], cwd=top / "git", check=True)


def workloads(top: Path) -> Iterator[tuple[str, Callable[[], object]]]:
    def look_up() -> None:
        with contextlib.closing(sqlite3.connect(top / "rows.db")) as rows:
            for row in random.Random(1).sample(range(ROWS), LOOKUPS):
                rows.execute("select value from rows where id = ?", (row,)).fetchall()

    def command(*words: str) -> Callable[[], object]:
        return lambda: subprocess.run(words, cwd=top, check=True, stdout=subprocess.DEVNULL)

    yield f"{LOOKUPS} SQLite lookups", look_up
    if NUMPY.exists():
        yield "`import numpy`", command("/usr/bin/python3", "-B", "-c", "import numpy")
    yield "`git status`", command(*GIT, "-C", "git", "status", "--short")
    yield "`ls -lR`", command("ls", "-lR", "tree")
    yield "reading small files", lambda: [file.read_bytes() for file in (top / "tree").glob("*/*")]
    for mebibytes, count in SEQUENTIAL_FILES.items():
        names = [f"sequential-{mebibytes}-{number}" for number in range(count)]
        yield f"`cat` of {count} x {mebibytes} MiB", command("cat", *names)


def measure(title: str, system: System, _round: int) -> list[Cost]:
    """Returns the cost of a workload on a fresh mount, and that of repeating it."""
    path, costs = system.mount.path, []
    work = dict(workloads(path / "counts"))[title]
    system.mount.remount()
    for _ in range(2):
        before = traffic(path, system.enter)
        began = time.monotonic()
        work()
        seconds = time.monotonic() - began
        if not (after := traffic(path, system.enter)):
            raise RuntimeError(f"ss shows no connection of the process that serves {path}")
        requests, received = (sum(now[i] - before.get(ends, (0, 0))[i] for ends, now in after.items()) for i in (0, 1))
        costs.append(Cost(requests, received, seconds))
    return costs


@contextlib.contextmanager
def sandstore_mount(servers: str, path: Path, program: Sequence[str], *options: str) -> Iterator[Mount]:
    processes: list[subprocess.Popen[bytes]] = []

    def unmount() -> None:
        for process in processes:
            harness.run([harness.SANDSTORE, "umount", path])
            process.wait()
        processes.clear()

    def remount() -> None:
        unmount()
        processes.append(harness.spawn([*program, "mount", "-f", servers, path, *options], stdout=subprocess.DEVNULL))
        harness.wait_until("it is mounted", path.is_mount)

    path.mkdir(exist_ok=True)
    try:
        remount()
        yield Mount(path, remount)
    finally:
        unmount()


def start_systems(stack: contextlib.ExitStack, servers: str, scratch: Path, against: str | None) -> list[System]:
    """As root, this process must be in a network namespace of its own, with the servers."""
    def delayed(process: int, address: str) -> list[str]:
        return stack.enter_context(contextlib.closing(DelayedLink(process, address, ROUND_TRIP_S))).enter

    with sandstore_mount(servers, scratch / "filled", [harness.SANDSTORE]) as mount:
        fill(mount.path / "counts", scratch)
    programs, enter = {"Sandstore": [harness.SANDSTORE]}, []
    if os.geteuid() == 0:
        enter = delayed(os.getpid(), "127.0.0.1")
        programs["in a PID namespace"] = ["unshare", "--pid", "--fork", "--kill-child", harness.SANDSTORE]
    if against:
        programs[Path(against).name] = [against]
    systems = [System(title, stack.enter_context(sandstore_mount(servers, scratch / f"counted-{n}", enter + program)),
                      enter) for n, (title, program) in enumerate(programs.items())]
    if reason := moosefs.why_unavailable():
        print(f"\nMooseFS is left out: {reason}")
    elif not against:
        peer = stack.enter_context(contextlib.closing(moosefs.MooseFs(scratch / "moosefs-counts")))
        peer.start()
        fill(peer.mnt / "counts", scratch)
        peer.enter = delayed(peer.namespace_holder, moosefs.ADDRESS)
        systems.append(System("MooseFS", Mount(peer.mnt, peer.remount), peer.enter))
    return systems


def compare(servers: str, scratch: Path, rounds: int, against: str | None, rows: str) -> None:
    """Prints the medians of the workloads whose titles contain `rows`, without what cannot be measured here."""
    if not NUMPY.exists():
        print("\n`import numpy` is left out: python3-numpy is not installed")
    with contextlib.ExitStack() as stack:
        systems = start_systems(stack, servers, scratch, against)
        delay = f"a round trip takes {ROUND_TRIP_S * 1000:g} ms more" if systems[0].enter else "no delay without root"
        print(f"\n| requests; MiB received; ms ({delay}, and trees have {TREE_FILES:,} files) | "
              f"{' | '.join(system.title for system in systems)} |\n|---|{'---:|' * len(systems)}", flush=True)
        for title in [title for title, _ in workloads(scratch) if rows in title]:
            results = turns.measure(systems, max(rounds, 1), partial(measure, title))
            for turn, name in enumerate(("cold", "repeated")):
                cells = [describe([costs[turn] for costs in result]) for result in results]
                print(f"| {title}, {name} | {' | '.join(cells)} |", flush=True)


def describe(costs: Sequence[Cost]) -> str:
    requests, received_bytes, seconds = map(statistics.median, zip(*map(astuple, costs), strict=True))
    return f"{requests:,.0f}; {received_bytes / (1 << 20):.1f}; {seconds * 1000:,.0f}"
