"""Processes that run the methods of an object, and the clock that they share."""
import ctypes
import multiprocessing
import os
import traceback

from harness import die_with_parent

FORK = multiprocessing.get_context("fork")


class Clock(ctypes.Structure):
    """A tree's logical time, in numbers of its states. `begun` is ahead while a change is in progress."""
    _fields_ = [("completed", ctypes.c_int64), ("begun", ctypes.c_int64)]


def shared_clock():
    return FORK.RawValue(Clock)


class Worker:
    """All calls on a mount are made by workers, so the test outlives one that never returns."""

    def __init__(self, name, subject, user, directory="/"):
        self.name = name
        self.activity = subject.activity = FORK.RawArray(ctypes.c_char, 200)  # What it began last.
        self._pipe, other_end = FORK.Pipe()
        self._process = FORK.Process(target=self._serve, args=(subject, user, directory, other_end), daemon=True)
        self._process.start()
        other_end.close()

    @staticmethod
    def _serve(subject, user, directory, pipe):
        os.chdir(directory)  # The user may be unable to search the directories above it.
        os.setgroups([])
        os.setgid(user.gid)
        os.setuid(user.uid)
        die_with_parent()  # A change of the uid clears it.
        while True:
            method, arguments = pipe.recv()
            try:
                pipe.send((getattr(subject, method)(*arguments), None))
            except Exception as error:
                pipe.send((None, str(error) if isinstance(error, AssertionError) else traceback.format_exc()))

    def begin(self, method, *arguments):
        self._pipe.send((method, arguments))

    def has_ended(self, seconds):
        return self._pipe.poll(seconds)

    def result(self):
        value, error = self._pipe.recv()
        assert error is None, f"{self.name}: {error}"
        return value

    def kill(self):
        """Does not wait, because a call on a mount may end only with the mount."""
        self._process.kill()
