"""The intermediate data between map and reduce tasks.

A map task sorts what it has collected into one compressed *run* for each reducer, and a reducer merges its runs.
Partitions and order depend only on the keys and on the order of the input, never on the worker or on timing.
"""
import gzip
import heapq
import io
import itertools
import math
import numbers
import operator
import pickle
import reprlib
import zlib
from collections.abc import Iterable, Iterator
from typing import Any

from . import TaskError

# A key in a form that can be compared with any other: the rank of its type, and its value.
SortKey = tuple[int, Any]
Group = tuple[SortKey, list[Any]]  # The values are results of freeze().

_NONE, _BOOL, _NUMBER, _STRING, _TUPLE = range(5)
_BATCH_GROUPS = 64
_IMMUTABLE_TYPES = frozenset((int, float, str, bool, type(None)))
_key_of = operator.itemgetter(0)


def sort_key(key: object) -> SortKey:
    """Raises TaskError for a key whose type has no stable order and text form."""
    if isinstance(key, str):
        return _STRING, str.__str__(key)
    if key is None:
        return _NONE, 0
    if isinstance(key, bool):
        return _BOOL, key
    if isinstance(key, numbers.Integral):
        return _NUMBER, int(key)
    if isinstance(key, float) and math.isfinite(key):
        return _NUMBER, int(key) if key.is_integer() else float(key)  # 1.0 and 1 are the same key, as in a dict.
    if isinstance(key, tuple | list):
        return _TUPLE, tuple(sort_key(item) for item in key)
    raise TaskError(f"cannot use {reprlib.repr(key)} as a key. A key is a string, a finite number, a bool, None, or a "
                    "tuple of these.")


def original_key(key: SortKey) -> Any:
    rank, value = key
    if rank == _TUPLE:
        return tuple(original_key(item) for item in value)
    return None if rank == _NONE else value


def freeze(value: object) -> object:
    """Returns a snapshot that later changes to the value do not affect: a scalar itself, otherwise its pickle."""
    if type(value) in _IMMUTABLE_TYPES:
        return value
    try:
        return pickle.dumps(value)
    except (pickle.PicklingError, TypeError, AttributeError) as error:
        raise TaskError(f"cannot send a value to the reducers, because it cannot be pickled: {error}") from None


def thaw(values: list[Any]) -> list[Any]:
    """Returns the values of the snapshots. No two of them share a mutable object."""
    return [pickle.loads(value) if type(value) is bytes else value for value in values]


def make_runs(groups: Iterable[Group], reducers: int) -> list[bytes]:
    """Returns one run for each reducer; it is empty if the reducer has no keys."""
    partitions: list[list[Group]] = [[] for _ in range(reducers)]
    for group in sorted(groups, key=_key_of):
        partitions[zlib.crc32(ascii(group[0]).encode()) % reducers].append(group)
    return [_encode(partition) if partition else b"" for partition in partitions]


def _encode(groups: list[Group]) -> bytes:
    batches = [pickle.dumps(groups[at:at + _BATCH_GROUPS]) for at in range(0, len(groups), _BATCH_GROUPS)]
    return gzip.compress(b"".join(batches), compresslevel=1, mtime=0)


def _decode(run: bytes) -> Iterator[Group]:
    with gzip.GzipFile(fileobj=io.BytesIO(run)) as file:
        while file.peek(1):
            yield from pickle.load(file)


def merge_runs(runs: Iterable[bytes]) -> Iterator[Group]:
    """Yields each key once, in ascending order, with its values in the order of the runs."""
    merged = heapq.merge(*(_decode(run) for run in runs), key=_key_of)
    for key, groups in itertools.groupby(merged, key=_key_of):
        yield key, [value for _, values in groups for value in values]
