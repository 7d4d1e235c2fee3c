"""The map step and the reduce step, apart from where their data comes from."""
import functools
import json
import math
import reprlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, TypeVar

from . import TaskError
from .lines import place_of
from .shuffle import SortKey, freeze, make_runs, merge_runs, original_key, sort_key, thaw
from .user_code import failure, wants_source

T = TypeVar("T")
Function = Callable[..., Any]

# A map task compresses what it has collected when it reaches either bound.
BUFFER_VALUES_MAX = 500_000
BUFFER_CHARACTERS_MAX = 16 << 20
_JSON = json.JSONEncoder(ensure_ascii=False, separators=(",", ":"))
_ESCAPES = str.maketrans({"\\": "\\\\", "\t": "\\t", "\n": "\\n", "\r": "\\r"})


def _results(what: str, function: Function, key: Any, values: list[Any], convert: Callable[[Any], T]) -> list[T]:
    """Calls a reduce or combine function. A generator has any number of results, other functions have one.

    Each result is converted before the generator continues, because the generator may change the object afterwards.
    """
    try:
        result = function(key, thaw(values))
        return [convert(item) for item in result] if isinstance(result, Iterator) else [convert(result)]
    except BaseException as error:
        raise failure(f"the {what} function failed for the key {reprlib.repr(key)}", error) from None


class Mapper:
    """Applies the map function to lines, and collects the runs for each reducer."""

    def __init__(self, function: Function, combine: Function | None, reducers: int) -> None:
        self._function = function
        self._combine = combine
        self._runs: list[list[bytes]] = [[] for _ in range(reducers)]
        self._groups: dict[SortKey, list[Any]] = defaultdict(list)
        self._values = 0
        self._characters = 0

    def feed(self, name: str, start: int, lines: Iterable[str]) -> None:
        """Maps the lines of the object `name`, which begin at byte `start`."""
        function = functools.partial(self._function, source=name) if wants_source(self._function) else self._function
        for number, line in enumerate(lines, start=1):
            try:
                self._collect(function(line))
            except BaseException as error:
                raise failure(f"the map function failed on {place_of(name, start, number)}", error) from None
            self._characters += len(line)
            if self._values >= BUFFER_VALUES_MAX or self._characters >= BUFFER_CHARACTERS_MAX:
                self._flush()

    def _collect(self, pairs: Any) -> None:
        if pairs is None:
            return
        for pair in pairs.items() if isinstance(pairs, Mapping) else pairs:
            if not isinstance(pair, (tuple, list)) or len(pair) != 2:
                raise TaskError(f"it must yield (key, value) pairs, but yielded {reprlib.repr(pair)}")
            value = freeze(pair[1])
            self._groups[sort_key(pair[0])].append(value)
            if type(value) is bytes:
                self._characters += len(value)
            self._values += 1

    def _flush(self) -> None:
        groups = self._groups
        if self._combine:
            groups = {key: _results("combine", self._combine, original_key(key), values, freeze)
                      for key, values in groups.items()}
        fresh = make_runs((group for group in groups.items() if group[1]), len(self._runs))
        for runs, run in zip(self._runs, fresh, strict=True):
            if run:
                runs.append(run)
        self._groups.clear()
        self._values = self._characters = 0

    def finish(self) -> list[list[bytes]]:
        """Returns the runs of each reducer."""
        self._flush()
        return self._runs


def _ordered(value: object) -> object:
    """Sorts sets and dicts. The json module cannot sort keys of several types."""
    if isinstance(value, dict):
        if len({key if isinstance(key, str) else json.dumps(key) for key in value}) < len(value):
            raise TaskError(f"two keys of {reprlib.repr(value)} are the same string in JSON")
        return {key: _ordered(value[key]) for key in sorted(value, key=sort_key)}
    if isinstance(value, set | frozenset):
        return sorted(value, key=sort_key)
    if isinstance(value, list | tuple):
        return [_ordered(item) for item in value]
    if isinstance(value, float) and not math.isfinite(value):
        raise TaskError(f"{value} has no JSON form; return None or a string instead")
    if value is None or isinstance(value, str | int | float):
        return value
    raise TaskError(f"{type(value).__name__} has no JSON form; return strings, numbers, lists, sets or dicts")


def _field(value: object) -> str:
    if isinstance(value, str):
        return value.translate(_ESCAPES)
    return _JSON.encode(_ordered(value))


def _line(key: object, result: object) -> bytes:
    try:
        return f"{_field(key)}\t{_field(result)}\n".encode()
    except (TypeError, ValueError, RecursionError) as error:
        raise TaskError(str(error)) from None


def reduce_runs(function: Function, runs: Iterable[bytes]) -> Iterator[bytes]:
    """Yields the lines of one output file."""
    for sorted_key, values in merge_runs(runs):
        key = original_key(sorted_key)
        yield from _results("reduce", function, key, values, functools.partial(_line, key))
