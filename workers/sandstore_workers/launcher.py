"""The only function of ours that runs inside a Dask worker. It starts a process for one task.

A process per task keeps the modules of different jobs apart, lets a cancelled task be killed, keeps crashes away from
the worker, and fixes the hash seed, on which the order of sets depends.
"""
import contextlib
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

import dask.config
import psutil  # type: ignore[import-untyped]
from distributed import get_worker

# The guard leads a task's process group, and kills the group when the worker's end of its pipe closes. So the task and
# the programs that it started end even if the worker is killed. A thread in the task could not rely on getting the GIL.
_GUARD = "trap '' HUP INT TERM; read line; kill -s KILL 0"


def make_launcher() -> Callable[..., Any]:
    """Returns a local function, which Dask pickles by value. It must refer to nothing in this package."""

    def kill_tree(pid: int) -> None:
        """Also reaches programs that have left the task's process group, as `timeout` does."""
        with contextlib.suppress(psutil.Error):
            task = psutil.Process(pid)
            for process in (task, *task.children(recursive=True)):
                with contextlib.suppress(psutil.Error):
                    process.kill()

    def shorten(message: str) -> str:
        """Dask replaces a longer message with the repr() of its beginning."""
        half = max(dask.config.get("distributed.admin.max-error-length") // 2 - 10, 1)
        return message if len(message) <= 2 * half else f"{message[:half]}\n[...]\n{message[-half:]}"

    def launch(request: str, archive: bytes, *runs_by_map: list[bytes]) -> Any:
        """Raises RuntimeError if the task failed permanently, and ConnectionError if it may be retried."""
        worker = get_worker()
        state = worker.state.tasks.get(worker.get_current_task())
        with tempfile.TemporaryDirectory(prefix="sandstore-task-", ignore_cleanup_errors=True) as directory:
            zipfile.ZipFile(io.BytesIO(archive)).extractall(directory)
            with Path(directory, "request").open("wb") as file:
                pickle.dump((request, runs_by_map), file)
            environment = {**os.environ, "PYTHONHASHSEED": "0", "PYTHONUTF8": "1", "PYTHONSAFEPATH": ""}
            with subprocess.Popen(_GUARD, shell=True, stdin=subprocess.PIPE, process_group=0) as guard:
                process = subprocess.Popen([sys.executable, "-m", "_sandstore_task", directory], cwd=directory,
                                           env=environment, stdin=subprocess.DEVNULL, stdout=2, process_group=guard.pid)
                try:
                    while process.poll() is None:
                        try:
                            process.wait(0.2)
                        except subprocess.TimeoutExpired:
                            if (state and state.state == "cancelled") or worker.status.name in ("closing", "closed"):
                                kill_tree(process.pid)
                finally:
                    with contextlib.suppress(OSError):
                        os.killpg(guard.pid, signal.SIGKILL)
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
        raise (ConnectionError if outcome == "retry" else RuntimeError)(shorten(result))

    return launch
