"""Loads the user's functions, and describes their failures."""
import importlib
import importlib.util
import inspect
import sys
import traceback
from collections.abc import Callable
from pathlib import Path
from typing import Any

from . import TaskError


def failure(what: str, error: BaseException) -> TaskError:
    """Returns an error with the traceback, without the frames of this package."""
    if isinstance(error, TaskError):
        return TaskError(f"{what}: {error}")
    report = traceback.TracebackException.from_exception(error)
    own = (str(Path(__file__).parent), "<frozen importlib", importlib.__file__)
    report.stack[:] = [frame for frame in report.stack if not frame.filename.startswith(own)]
    text = "".join(report.format()).replace(f"{Path.cwd()}/", "")
    return TaskError(f"{what}:\n{text.rstrip()}")


def _import_file(path: Path) -> Any:
    # The file's own name may be taken by a module of the standard library, or contain dots.
    name = "_job_" + path.stem.replace(".", "_dot_")
    if name not in sys.modules:
        spec = importlib.util.spec_from_file_location(name, path)
        assert spec is not None and spec.loader is not None
        sys.modules[name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(sys.modules[name])
    return sys.modules[name]


def load(entry_point: str) -> Callable[..., Any]:
    """Returns the function that `MODULE:FUNC` or `FILE.py:FUNC` names. Files are in the working directory."""
    source, _, name = entry_point.rpartition(":")
    try:
        found = _import_file(Path(source).absolute()) if source.endswith(".py") else importlib.import_module(source)
    except BaseException as error:
        raise failure(f"cannot import {source}", error) from None
    for attribute in name.split("."):
        found = getattr(found, attribute, None)
    if not callable(found):
        raise TaskError(f"{source} has no function named {name}")
    function: Callable[..., Any] = found
    return function


def wants_source(function: Callable[..., Any]) -> bool:
    """Whether a map function has a parameter `source` after the line."""
    try:
        return "source" in list(inspect.signature(function).parameters)[1:]
    except ValueError:  # Some built-in functions have no signature.
        return False
