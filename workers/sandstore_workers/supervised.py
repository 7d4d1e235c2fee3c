"""Child processes that run only while their worker's lease is valid.

The worker writes each new deadline, in time.monotonic() seconds, to the child's standard input. The child kills its own
process group when the deadline passes or the pipe closes. So it stops in time even if the worker hangs or is killed.
The child confirms each deadline in a file, from which the worker learns that the child hangs.
"""
import contextlib
import json
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Mapping
from pathlib import Path
from typing import Any


def _confirm(directory: str, deadline: float) -> None:
    with contextlib.suppress(OSError):
        Path(directory, "deadline.new").write_text(str(deadline))
        Path(directory, "deadline.new").replace(Path(directory, "deadline"))


class Child:
    """Runs `python -m MODULE` with JSON arguments, in a process group and a temporary directory of its own."""

    def __init__(self, module: str, arguments: Mapping[str, Any], deadline: float) -> None:
        self.arguments = arguments
        self._directory = tempfile.mkdtemp(prefix="sandstore-worker-")
        _confirm(self._directory, deadline)
        reader, self._pipe = os.pipe()
        os.set_blocking(self._pipe, False)
        self._process = subprocess.Popen(
            [sys.executable, "-P", "-m", module, self._directory, json.dumps(arguments)], stdin=reader,
            env={**os.environ, "TMPDIR": self._directory}, start_new_session=True)
        os.close(reader)
        self.extend(deadline)

    def extend(self, deadline: float) -> None:
        with contextlib.suppress(OSError):
            os.write(self._pipe, f"{deadline}\n".encode())

    @property
    def running(self) -> bool:
        """False if the child has ended, or has let its last confirmed deadline pass."""
        with contextlib.suppress(OSError):
            if float(Path(self._directory, "deadline").read_text()) < time.monotonic():
                return False
        # The process stays unreaped until stop(), so that its group ID cannot be reused before.
        return os.waitid(os.P_PID, self._process.pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None

    def stop(self) -> None:
        with contextlib.suppress(OSError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()
        os.close(self._pipe)
        shutil.rmtree(self._directory, ignore_errors=True)


def _watch_deadline(directory: str) -> None:
    timeout_s = None
    while select.select([0], [], [], timeout_s)[0] and (lines := os.read(0, 1 << 20).split()):
        _confirm(directory, float(lines[-1]))
        timeout_s = max(0.0, float(lines[-1]) - time.monotonic())
    shutil.rmtree(directory, ignore_errors=True)
    os.killpg(os.getpid(), signal.SIGKILL)


def enter_child() -> Any:
    """Starts watching the deadline, and returns the arguments. A child calls this before its slow imports."""
    threading.Thread(target=_watch_deadline, args=(sys.argv[1],), daemon=True).start()
    return json.loads(sys.argv[2])
