"""Starts each task by forking a process that has already imported this package, which costs a few milliseconds.

Standard input is a Unix socket to the launcher. For each task the launcher sends the descriptor of another socket. On
that one the task reads the name of its directory, and the server writes the task's process ID and then its exit
status, each on a line. A task leads a process group, which is killed when the task ends or standard input closes. So
tasks and the programs that they started end even if the worker is killed.
"""
import contextlib
import gc
import os
import select
import signal
import socket
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn


class ForkServer:
    def __init__(self, run_task: Callable[[Path], None]) -> None:
        self._run_task = run_task
        self._control = socket.socket(fileno=os.dup(0))
        with open(os.devnull) as nothing:
            os.dup2(nothing.fileno(), 0)
        self._exits, self._exit_signals = socket.socketpair()
        self._exit_signals.setblocking(False)
        signal.set_wakeup_fd(self._exit_signals.fileno())
        self._handlers = {number: signal.signal(number, lambda *_: None)
                          for number in (signal.SIGCHLD, signal.SIGHUP, signal.SIGINT, signal.SIGTERM)}
        self._tasks: dict[int, socket.socket] = {}

    def _become_task(self, channel: socket.socket) -> NoReturn:
        status = 1
        try:
            os.setpgid(0, 0)
            signal.set_wakeup_fd(-1)
            for number, handler in self._handlers.items():
                signal.signal(number, handler)
            with channel.makefile("rb") as lines:
                directory = Path(os.fsdecode(lines.readline()[:-1]))
            for inherited in (channel, self._control, self._exits, self._exit_signals, *self._tasks.values()):
                inherited.close()
            self._run_task(directory)
            status = 0
        except BaseException:
            traceback.print_exc()
        finally:
            os._exit(status)  # Threads that the user's code started must not keep the task alive.

    def _start(self, channel: socket.socket) -> None:
        if (pid := os.fork()) == 0:
            self._become_task(channel)
        self._tasks[pid] = channel
        with contextlib.suppress(OSError):
            os.setpgid(pid, pid)
        with contextlib.suppress(OSError):
            channel.sendall(b"%d\n" % pid)

    def _end(self, pid: int) -> None:
        with contextlib.suppress(OSError):
            os.killpg(pid, signal.SIGKILL)  # The ID cannot be reused before the task is reaped.
        status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
        with contextlib.suppress(OSError), self._tasks.pop(pid) as channel:
            channel.sendall(b"%d\n" % status)

    def serve(self) -> None:
        """Returns when standard input has closed and all tasks have ended."""
        gc.freeze()  # Otherwise each task's first collection would copy most pages.
        try:
            while True:
                ready, _, _ = select.select([self._control, self._exits], [], [])
                if self._exits in ready:
                    self._exits.recv(4096)
                    while self._tasks and (ended := os.waitid(os.P_ALL, 0, os.WEXITED | os.WNOHANG | os.WNOWAIT)):
                        self._end(ended.si_pid)
                if self._control in ready:
                    _, descriptors, _, _ = socket.recv_fds(self._control, 1, 1)
                    if not descriptors:
                        return
                    self._start(socket.socket(fileno=descriptors[0]))
        finally:
            for pid in list(self._tasks):
                self._end(pid)
