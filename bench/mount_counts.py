"""The part `counts` of bench/mount: the network traffic of a mount's process in everyday work.

A request is a TCP segment with data that the process sends, which can be counted in the same way for both systems.
"""
import contextlib
import os
import random
import re
import shutil
import sqlite3
import subprocess
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import harness
import moosefs
from mount_comparison import TREE_FILES, Mount, make_tree

NUMPY = Path("/usr/lib/python3/dist-packages/numpy")
ROWS, LOOKUPS = 200_000, 300
CONNECTION = re.compile(r"^\S+ +\d+ +\d+ +(\S+ +\S+) .*pid=(\d+).*\n(.*)", re.MULTILINE)
GIT = ["git", "-c", "user.name=x", "-c", "user.email=x@example.org", "-c", "gc.auto=0"]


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


def column(mount: Mount, enter: Sequence[str] = ()) -> dict[str, str]:
    cells = {}
    for title, work in workloads(mount.path / "counts"):
        mount.remount()
        for turn in "cold", "repeated":
            before = traffic(mount.path, enter)
            work()
            after = traffic(mount.path, enter)
            if not after:
                raise RuntimeError(f"ss shows no connection of the process that serves {mount.path}")
            requests, received = (sum(now[i] - before.get(ends, (0, 0))[i] for ends, now in after.items())
                                  for i in (0, 1))
            cells[f"{title}, {turn}"] = f"{requests:,} ({received / (1 << 20):.1f})"
    return cells


@contextlib.contextmanager
def sandstore_mount(servers: str, path: Path, prefix: Sequence[str]) -> Iterator[Mount]:
    processes: list[subprocess.Popen[bytes]] = []

    def unmount() -> None:
        for process in processes:
            harness.run([harness.SANDSTORE, "umount", path])
            process.wait()
        processes.clear()

    def remount() -> None:
        unmount()
        processes.append(harness.spawn([*prefix, harness.SANDSTORE, "mount", "-f", servers, path],
                                       stdout=subprocess.DEVNULL))
        harness.wait_until("it is mounted", path.is_mount)

    path.mkdir(exist_ok=True)
    try:
        remount()
        yield Mount(path, remount)
    finally:
        unmount()


def compare(servers: str, scratch: Path) -> None:
    """Prints one table, without the columns that cannot be measured here."""
    columns = {}
    with sandstore_mount(servers, scratch / "counted", []) as mount:
        fill(mount.path / "counts", scratch)
        columns["Sandstore"] = column(mount)
    if os.geteuid() == 0:
        with sandstore_mount(servers, scratch / "counted", ["unshare", "--pid", "--fork", "--kill-child"]) as mount:
            columns["in a PID namespace"] = column(mount)
    if reason := moosefs.why_unavailable():
        print(f"\nMooseFS is left out: {reason}")
    else:
        with contextlib.closing(moosefs.MooseFs(scratch / "moosefs-counts")) as peer:
            peer.start()
            fill(peer.mnt / "counts", scratch)
            columns["MooseFS"] = column(Mount(peer.mnt, peer.remount), peer.enter)
    if not NUMPY.exists():
        print("\n`import numpy` is left out: python3-numpy is not installed")
    print(f"\n| requests (MiB received); trees have {TREE_FILES:,} files | {' | '.join(columns)} |")
    print("|---|" + "---:|" * len(columns))
    for row in columns["Sandstore"]:
        print(f"| {row} | {' | '.join(cells[row] for cells in columns.values())} |", flush=True)
