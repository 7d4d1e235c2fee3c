"""Waiting for the store to come back. Every step that is repeated this way must be idempotent."""
import contextlib
import logging
import math
import os
import threading
import time
from collections.abc import Callable, Iterator

from .errors import OutageError, UsageError

log = logging.getLogger(__name__)

DEFAULT_PATIENCE_S = 300
SILENCE_S = 2.0
_FIRST_DELAY_S = 0.1
_DELAY_MAX_S = 2.0


def patience_s() -> float:
    """Returns how long an outage may last."""
    text = os.environ.get("SANDSTORE_JOB_OUTAGE_S", "").strip() or str(DEFAULT_PATIENCE_S)
    try:
        seconds = float(text)
    except ValueError:
        seconds = -1
    if not 0 <= seconds < math.inf:
        raise UsageError(f"SANDSTORE_JOB_OUTAGE_S is {text!r}; expected seconds")
    return seconds


@contextlib.contextmanager
def announce_wait(message: str, has_responded: Callable[[], bool]) -> Iterator[None]:
    """Logs `message` if a server that has never responded keeps the block waiting. Its address may be mistyped."""
    def announce() -> None:
        if not has_responded():
            log.warning("%s", message)

    timer = threading.Timer(SILENCE_S, announce)
    timer.daemon = True
    if not has_responded():
        timer.start()
    try:
        yield
    finally:
        timer.cancel()


def wait_out[T](step: Callable[[], T], seconds: float | None = None) -> T:
    """Repeats `step` while it raises OutageError, until `seconds` after the first error (default: patience_s())."""
    seconds = patience_s() if seconds is None else seconds
    deadline, delay_s = None, _FIRST_DELAY_S
    while True:
        try:
            return step()
        except OutageError as error:
            first, deadline = deadline is None, deadline or time.monotonic() + seconds
            if time.monotonic() >= deadline:
                raise
            if first:
                limit = f" for up to {seconds:g} s (SANDSTORE_JOB_OUTAGE_S)" if seconds < math.inf else ""
                log.warning("%s; retrying%s", str(error).rstrip("."), limit)
        time.sleep(delay_s)
        delay_s = min(2 * delay_s, _DELAY_MAX_S)
