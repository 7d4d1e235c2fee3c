"""The only function of ours that runs inside a Dask worker. It starts a process for one task.

A process per task keeps the modules of different jobs apart, lets a cancelled task be killed, keeps crashes away from
the worker, and fixes the hash seed, on which the order of sets depends.
"""
import io
import os
import pickle
import signal
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Any

from distributed import get_worker


def make_launcher() -> Callable[..., Any]:
    """Returns a local function, which Dask pickles by value. It must refer to nothing in this package."""

    def launch(request: str, archive: bytes, *runs_by_map: list[bytes]) -> Any:
        """Raises RuntimeError if the task failed for good, and ConnectionError if it may be retried."""
        worker = get_worker()
        state = worker.state.tasks.get(worker.get_current_task())
        with tempfile.TemporaryDirectory(prefix="sandstore-task-", ignore_cleanup_errors=True) as directory:
            zipfile.ZipFile(io.BytesIO(archive)).extractall(directory)
            with Path(directory, "request").open("wb") as file:
                pickle.dump((request, runs_by_map), file)
            environment = {**os.environ, "PYTHONHASHSEED": "0", "PYTHONUTF8": "1", "PYTHONSAFEPATH": ""}
            with subprocess.Popen([sys.executable, "-m", "_sandstore_task", directory], cwd=directory,
                                  env=environment, stdin=subprocess.DEVNULL, stdout=2) as process:
                while process.poll() is None:
                    try:
                        process.wait(0.2)
                    except subprocess.TimeoutExpired:
                        if (state and state.state == "cancelled") or worker.status.name in ("closing", "closed"):
                            process.kill()
            if process.returncode < 0:
                hint = "; it may have run out of memory" if -process.returncode == signal.SIGKILL else ""
                raise ConnectionError(f"a task's process on {worker.name} ended with signal {-process.returncode} "
                                      f"({signal.strsignal(-process.returncode)}){hint}")
            if process.returncode > 0 or not Path(directory, "response").exists():
                raise RuntimeError(f"a task's process on {worker.name} exited with status {process.returncode} "
                                   "before it had a result; see that worker's log")
            with Path(directory, "response").open("rb") as response:
                outcome, result = pickle.load(response)
        if outcome == "done":
            return result
        raise (ConnectionError if outcome == "retry" else RuntimeError)(result)

    return launch
