"""Runs Docker and other commands."""
import shlex
import subprocess
import textwrap
import time
from collections.abc import Callable, Mapping
from typing import TypeVar

COMMAND_TIMEOUT_S = 120
T = TypeVar("T")


def run(*command: str, text: str = "", timeout_s: float | None = COMMAND_TIMEOUT_S,
        environment: Mapping[str, str] | None = None) -> str:
    """Returns the standard output; `text` is the standard input. Raises OSError on failure or timeout."""
    shown = textwrap.shorten(shlex.join(command), 120)
    try:
        done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=timeout_s, env=environment,
                              check=False, start_new_session=True)  # Ctrl-C must not interrupt the healing of a fault.
    except subprocess.TimeoutExpired:
        raise OSError(f"{shown} timed out after {timeout_s} s") from None
    except FileNotFoundError:
        raise OSError(f"{command[0]} is not installed") from None
    if done.returncode != 0:
        raise OSError(f"{shown} failed:\n{(done.stdout + done.stderr).strip()[-4000:]}")
    return done.stdout


def has_image(image: str) -> bool:
    try:
        return bool(run("docker", "image", "inspect", "--format={{.Id}}", image))
    except OSError:
        return False


def wait_until(what: str, probe: Callable[[], T | None], timeout_s: float = COMMAND_TIMEOUT_S) -> T:
    """Returns the first true result of `probe`, which is retried after an OSError. Raises TimeoutError."""
    deadline_s = time.monotonic() + timeout_s
    while True:
        last = ""
        try:
            if result := probe():
                return result
        except OSError as error:
            last = f": {error}"
        if time.monotonic() > deadline_s:
            raise TimeoutError(f"timed out after {timeout_s:g} s waiting until {what}{last}")
        time.sleep(0.5)
