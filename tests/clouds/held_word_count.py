"""Word count's map function with a pause, so that faults_test.py can inject its fault in the middle of a job.

While a worker has the directory /tmp/hold, its first task runs and all later ones wait. Each task imports this file.
"""
import contextlib
import functools
import time
from pathlib import Path

from sandstore_workers.examples import word_count

HOLD = Path("/tmp/hold")


@functools.cache
def wait_if_held():
    with contextlib.suppress(FileNotFoundError):
        try:
            (HOLD / "first").touch(exist_ok=False)
        except FileExistsError:
            (HOLD / "held").touch()
            while HOLD.exists():
                time.sleep(0.1)


def map_lines(line):
    wait_if_held()
    return word_count.map_lines(line)
