#!/usr/bin/env python3
"""The cache that all clones on a machine share: installed tools, static libraries and clean lint results.

    scripts/build_cache.py NAME KEY COMMAND...

Prints the directory of the entry NAME for the text KEY, which must describe everything that the entry depends on.
If the entry is missing, COMMAND first runs with that directory as its last argument, and must create it.

The cache is ${XDG_CACHE_HOME:-~/.cache}/sandstore-build, or build/cache if that is not writable. Entries are removed
after two weeks without use. The whole cache can be deleted whenever nothing is using it.
"""
import contextlib
import fcntl
import functools
import hashlib
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

UNUSED_MAX_S = 14 * 24 * 3600
PRUNE_INTERVAL_S = 24 * 3600


def digest(*parts: str | bytes) -> str:
    result = hashlib.sha256()
    for part in parts:
        data = part.encode() if isinstance(part, str) else part
        result.update(b"%d:" % len(data) + data)
    return result.hexdigest()[:32]


def used_within(path: Path, seconds: int) -> bool:
    try:
        return time.time() - path.stat().st_mtime < seconds
    except FileNotFoundError:
        return False


def prune(cache: Path) -> None:
    for result in (cache / "clean").iterdir():
        if not used_within(result, UNUSED_MAX_S):
            result.unlink(missing_ok=True)
    for entry in filter(Path.is_dir, (cache / "tools").iterdir()):
        # The lock file stays, because another process may have opened it already.
        with open(f"{entry}.lock", "ab") as lock, contextlib.suppress(BlockingIOError):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            if not used_within(entry / ".complete", UNUSED_MAX_S):
                (entry / ".complete").unlink(missing_ok=True)
                shutil.rmtree(entry, ignore_errors=True)


def is_writable(folder: Path) -> bool:
    with contextlib.suppress(OSError):
        folder.mkdir(parents=True, exist_ok=True)
    return os.access(folder, os.W_OK)


@functools.cache
def root() -> Path:
    shared = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "sandstore-build")
    for cache in (shared, Path(__file__).resolve().parents[1] / "build/cache"):
        if cache.is_absolute() and is_writable(cache / "clean") and is_writable(cache / "tools"):
            if not used_within(cache / "pruned", PRUNE_INTERVAL_S):
                (cache / "pruned").touch()
                prune(cache)
            break
    return cache


def directory(name: str, key: str, command: list[str]) -> Path:
    """Returns the entry's directory. Raises CalledProcessError if the command that creates it fails.

    The entry is created in place, because Python and conda environments cannot be moved.
    """
    tools = (root() / "tools").resolve()
    entry = tools / f"{name}-{digest(key, os.uname().machine, str(tools))}"
    with open(f"{entry}.lock", "ab") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (entry / ".complete").exists():
            print(f"cache: creating {entry}", file=sys.stderr, flush=True)
            if entry.exists():
                shutil.rmtree(entry)
            # Tests hide the user's home directory and proxies (tests/kit/isolation.py), which downloads need.
            environment = os.environ | json.loads(os.environ.get("ENVIRONMENT_OUTSIDE_TESTS", "{}"))
            # The command inherits the lock, because it continues to write if only this process is killed.
            subprocess.run([*command, str(entry)], stdin=subprocess.DEVNULL, stdout=sys.stderr, check=True,
                           env=environment, pass_fds=[lock.fileno()])
        (entry / ".complete").touch()
        fcntl.flock(lock, fcntl.LOCK_UN)
    return entry


def is_clean(key: str) -> bool:
    """Whether a check of the inputs with this digest has ended without findings."""
    try:
        os.utime(root() / "clean" / key)
    except OSError:
        return False
    return True


def record_clean(key: str) -> None:
    with contextlib.suppress(OSError):  # On a full or read-only disk, the check runs again next time.
        (root() / "clean" / key).touch()


if __name__ == "__main__":
    if len(sys.argv) < 4:
        print(__doc__, file=sys.stderr)
        sys.exit(2)
    try:
        print(directory(sys.argv[1], sys.argv[2], sys.argv[3:]))
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"cache: cannot create {sys.argv[1]}: {error}")
