"""Sends Python functions with a job, as Dask does: by name if a module has them, and otherwise by value."""
import dis
import importlib.util
import io
import sys
import sysconfig
import types
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Any

import cloudpickle  # type: ignore[import-untyped]

from .bundle import Bundle
from .errors import UsageError

MODULE = "_job_functions"
# The classes that were sent by value become attributes of this module, so that tasks can pickle their instances.
_LOADER = """\
import pickle, sys
if sys.version_info[:2] != {version}:
    raise RuntimeError("a job with Python functions needs the submitter's Python, {version}, on the workers")
with open(__file__.removesuffix(".py") + ".pickle", "rb") as _file:
    _unpickler = pickle.Unpickler(_file)
    globals().update(_unpickler.load())
    _classes = _unpickler.load()
for _class in _classes:
    _name = _class.__name__
    while _name in globals():
        _name += "_"
    _class.__module__, _class.__qualname__ = __name__, _name
    globals()[_name] = _class
"""


def _imports_in(code: types.CodeType) -> Iterator[str]:
    yield from (item.argval for item in dis.get_instructions(code) if item.opname == "IMPORT_NAME")
    for constant in code.co_consts:
        if isinstance(constant, types.CodeType):
            yield from _imports_in(constant)


class _Pickler(cloudpickle.Pickler):  # type: ignore[misc]
    """Notes the modules that the pickle needs, and the classes that it holds by value."""

    def __init__(self, file: io.BytesIO) -> None:
        super().__init__(file)
        self.modules: set[str] = set()
        self.classes: list[type] = []

    def reducer_override(self, value: Any) -> Any:
        reduced = super().reducer_override(value)
        if isinstance(value, types.ModuleType):
            self.modules.add(value.__name__)
        elif reduced is NotImplemented:
            self.modules.add(str(getattr(value, "__module__", "")))
        elif isinstance(value, types.FunctionType):
            self.modules.update(_imports_in(value.__code__))
        elif isinstance(value, type) and value.__module__ != "builtins":
            self.classes.append(value)
        return reduced


def _local_root(top: str) -> Path | None:
    """Returns the directory that holds a top-level module or package, unless it belongs to the installed ones."""
    try:
        spec = importlib.util.find_spec(top) if top.isidentifier() and top != "__main__" else None
    except ValueError:
        return None
    place = spec and next(iter(spec.submodule_search_locations or [spec.origin or ""]), None)
    if not place or top in sys.stdlib_module_names or not Path(place).exists():
        return None
    root = Path(place).parent
    installed = root.name in ("site-packages", "dist-packages") or root.is_relative_to(sysconfig.get_path("stdlib"))
    return None if installed else root


def add_functions(bundle: Bundle, functions: Mapping[str, Callable[..., Any]]) -> dict[str, str]:
    """Adds the functions and the local modules that they use. Returns an entry point for each. Raises UsageError."""
    file = io.BytesIO()
    pickler = _Pickler(file)
    try:
        pickler.dump({f"_{role}": function for role, function in functions.items()})
        pickler.dump(pickler.classes[:])  # The pickler remembers them, so this writes only references.
    except Exception as error:
        raise UsageError(f"cannot send the job's functions to the workers: {error}. Create such objects inside the "
                         "function, or put it in a module and name it as 'MODULE:FUNC'.") from None
    for top in sorted({module.partition(".")[0] for module in pickler.modules}):
        if root := _local_root(top):
            bundle.add_package(root, top)
    for module in {str(getattr(function, "__module__", "")) for function in functions.values()} & pickler.modules:
        if not _local_root(module.partition(".")[0]) and module in sys.modules and module != "__main__":
            bundle.add_module(module)
    bundle.add_content(f"{MODULE}.pickle", file.getvalue(), "the data that the functions refer to")
    bundle.add_content(f"{MODULE}.py", _LOADER.format(version=sys.version_info[:2]).encode(), MODULE)
    return {role: f"{MODULE}:_{role}" for role in functions}
