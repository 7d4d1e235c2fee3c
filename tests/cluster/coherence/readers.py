"""Programs that open, read, list and stat names on a mount, and record each call for the history check."""
import errno
import os
import signal
import stat
import time
from typing import NamedTuple

from coherence.history import Attributes, Call
from coherence.model import User, show_path
from coherence.plan import ALL_PATHS

CALLS_PER_CHANGE_MAX = 4  # Bounds the history and the CPU time, however long a change takes.
CALLS_AFTER_BURST = 4
READ_BYTES = 1 << 16
SIGNAL_INTERVAL_S = 0.02


class Focus(NamedTuple):
    """What readers know of a tree's next burst."""
    last_state: int
    changed: list  # The paths that it affects.
    files: set  # The paths that are files before, during or after it.
    others: list  # All paths that exist before, during or after it.


class Held(NamedTuple):
    descriptor: int
    opening: Call


def read_all(descriptor):
    content = b""
    while part := os.pread(descriptor, READ_BYTES, len(content)):
        content += part
    return content


def attributes_of(status):
    owner = User(status.st_uid, status.st_gid)
    if stat.S_ISDIR(status.st_mode):
        return Attributes(stat.S_IMODE(status.st_mode), owner)
    return Attributes(stat.S_IMODE(status.st_mode), owner, status.st_nlink, status.st_size)


class Reader:
    """Runs in a Worker. `holds` is None, "directory" or "file": what it keeps open, in each tree, during changes."""

    def __init__(self, mount_point, clocks, random, holds):
        self.mount_point, self.clocks, self.random, self.holds = mount_point, clocks, random, holds
        self.held = {}  # Tree name -> Held.

    def receive_signals(self):
        """From now on a timer interrupts its calls, as a profiler does. A handled signal must not change an answer."""
        signal.signal(signal.SIGALRM, lambda *_: None)
        signal.siginterrupt(signal.SIGALRM, False)
        signal.setitimer(signal.ITIMER_REAL, SIGNAL_INTERVAL_S, SIGNAL_INTERVAL_S)

    def follow(self, focuses):
        """Makes calls until the bursts have ended, and a few more. Returns them."""
        calls, seen, allowance = [], 0, CALLS_PER_CHANGE_MAX
        while changing := [tree for tree, focus in focuses.items() if self.clocks[tree].completed < focus.last_state]:
            if (now := sum(clock.begun for clock in self.clocks.values())) != seen:
                seen, allowance = now, CALLS_PER_CHANGE_MAX
            if allowance:
                allowance -= 1
                tree = self.random.choice(changing)
                calls.append(self._random_call(tree, focuses[tree]))
            time.sleep(self.random.random() * (0.002 if allowance else 0.006))
        return calls + [self._random_call(tree, focus) for _ in range(CALLS_AFTER_BURST // len(focuses))
                        for tree, focus in focuses.items()]

    def survey(self, paths):
        """Every call on the given paths of each tree."""
        return [self._call(tree, kind, path) for tree in paths for path in paths[tree]
                for kind in ("stat", "read", "list")]

    def survey_held(self):
        """Calls through the descriptors that it holds."""
        if self.holds == "file":
            return [self._call(tree, "reread", (), held) for tree, held in self.held.items()]
        return [self._call(tree, kind, path, held) for tree, held in self.held.items() for path in ALL_PATHS
                if len(path) <= 1 for kind in (("stat", "read", "list") if path else ("list",))]

    def release(self):
        while self.held:
            os.close(self.held.popitem()[1].descriptor)

    def _random_call(self, tree, focus):
        path = self.random.choice(self.random.choices([focus.changed, focus.others, ALL_PATHS], [14, 5, 1])[0])
        held = self.held.get(tree)
        if self.holds and self.random.random() < (0.04 if held else 0.5):
            above = path[:self.random.randrange(len(path) or 1)]
            return self._call(tree, f"open {self.holds}", path if self.holds == "file" else above)
        if held and self.holds == "file" and self.random.random() < 0.3:
            return self._call(tree, "reread", (), held)
        kind, = self.random.choices(["read", "stat", "list"], [14, 5, 1] if path in focus.files else [1, 7, 12])
        if held and self.holds == "directory":
            start = held.opening.path
            below = path[len(start):] if path[:len(start)] == start else path[-1:]
            return self._call(tree, kind if below else "list", below, held)
        if kind == "stat" and path and self.random.random() < 0.3:
            kind, path = "list", path[:-1]
        return self._call(tree, kind, path)

    def _call(self, tree, kind, path, held=None):
        name = show_path(path) if held else "/".join([self.mount_point, tree, *path])
        self.activity.value = f"{kind} {tree}/{show_path((held.opening.path if held else ()) + path)}".encode()
        clock, descriptor = self.clocks[tree], None
        first = clock.completed
        try:
            if kind.startswith("open"):
                descriptor = os.open(name, os.O_RDONLY | (os.O_DIRECTORY if kind == "open directory" else 0))
                answer = None
            else:
                answer = self._answer(kind, name, held and held.descriptor)
        except OSError as error:
            answer = errno.errorcode[error.errno]
        call = Call(tree, kind, path, first, clock.begun, answer, held and held.opening)
        if descriptor is not None:
            if tree in self.held:
                os.close(self.held[tree].descriptor)
            self.held[tree] = Held(descriptor, call)
        return call

    @staticmethod
    def _answer(kind, name, start):
        if kind == "stat":
            return attributes_of(os.stat(name, dir_fd=start))
        if kind == "reread":
            return read_all(start)
        descriptor = os.open(name, os.O_RDONLY | (os.O_DIRECTORY if kind == "list" else 0), dir_fd=start)
        try:
            return sorted(os.listdir(descriptor)) if kind == "list" else read_all(descriptor)
        finally:
            os.close(descriptor)
