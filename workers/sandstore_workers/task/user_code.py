"""Loads the user's functions, and describes their failures."""
import gc
import importlib
import importlib.util
import inspect
import os
import sys
import traceback
from collections.abc import Callable
from importlib.machinery import ModuleSpec
from pathlib import Path
from typing import Any

from . import TaskError

_PRELOADED = frozenset(sys.modules)


def failure(what: str, error: BaseException) -> TaskError:
    """Returns an error with the traceback, without the frames of this package."""
    if isinstance(error, TaskError):
        return TaskError(f"{what}: {error}")
    report = traceback.TracebackException.from_exception(error)
    own = (str(Path(__file__).parent), "<frozen importlib", importlib.__file__)
    report.stack[:] = [frame for frame in report.stack if not frame.filename.startswith(own)]
    text = "".join(report.format()).replace(f"{Path.cwd()}/", "")
    return TaskError(f"{what}:\n{text.rstrip()}")


def _alias_of(path: Path) -> str:
    return "_job_" + path.stem.replace(".", "_dot_")


class FileFinder:
    """Imports the files in `directory` by their aliases. Pickle needs this for classes from another task's module."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name.startswith("_job_"):
            for file in self._directory.glob("*.py"):
                if _alias_of(file) == name:
                    return importlib.util.spec_from_file_location(name, file)
        return None


def use_directory(directory: Path) -> None:
    """Makes the job's files the working directory, and importable. Call it once, before load()."""
    os.chdir(directory)
    sys.path.insert(0, os.getcwd())
    sys.meta_path.append(FileFinder(Path.cwd()))


def forget_modules(directory: Path) -> None:
    """Makes the next load() import the job's files again, so that a task does not see the variables of the last one."""
    os.chdir(directory)
    inside = os.getcwd() + os.sep
    for name in sorted(sys.modules.keys() - _PRELOADED, reverse=True):  # A namespace package's path needs its parent.
        spec = inspect.getattr_static(sys.modules[name], "__spec__", None)  # getattr() would load a lazy module.
        places = (spec.submodule_search_locations or [spec.origin or ""]) if isinstance(spec, ModuleSpec) else []
        if any(str(place).startswith(inside) for place in places):
            del sys.modules[name]
    gc.collect()  # A module's functions and variables refer to each other.


def _module_of(file: str) -> str:
    """A file keeps its own name if it can, so that `import NAME` in another file gives the same module."""
    path = Path(file)
    if "." not in path.stem and path.stem not in sys.stdlib_module_names and not path.stem.startswith("__"):
        spec = importlib.util.find_spec(path.stem)
        if spec and spec.origin and Path(spec.origin).name == file:
            return path.stem
    return _alias_of(path)


def load(entry_point: str) -> Callable[..., Any]:
    """Returns the function that `MODULE:FUNC` or `FILE.py:FUNC` names. Files are in the working directory."""
    source, _, name = entry_point.rpartition(":")
    try:
        found: Any = importlib.import_module(_module_of(source) if source.endswith(".py") else source)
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
