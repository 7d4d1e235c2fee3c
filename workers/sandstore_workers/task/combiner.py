"""Calls a combine function, and refuses a result that could be read in two ways.

A function that returns a tuple may mean one value, such as (sum, count), or several values. Either guess can change a
job's result without an error. So a returned collection counts as one value only if it looks like the values received.
"""
import collections
import itertools
import reprlib
from collections.abc import Callable, Iterator
from typing import Any

from . import TaskError
from .keys import is_named_tuple
from .snapshots import freeze, thaw, thaw_all
from .user_code import failure

_COLLECTIONS = (list, tuple, set, frozenset, collections.deque, range)
_SAMPLE_ITEMS = 8
_DEPTH_MAX = 6


def _is_collection(value: object) -> bool:
    return isinstance(value, _COLLECTIONS) or getattr(value, "ndim", 0) > 0  # The latter is a NumPy array.


def _depth(value: Any, limit: int = _DEPTH_MAX) -> int:
    if not limit or not _is_collection(value):
        return 0
    return 1 + max((_depth(item, limit - 1) for item in itertools.islice(value, _SAMPLE_ITEMS)), default=0)


def _may_be_several_values(result: Any, snapshots: list[Any]) -> bool:
    if not _is_collection(result) or is_named_tuple(result):
        return False
    if not len(result):
        return not any(type(thaw(snapshot)) is type(result) for snapshot in snapshots)
    if all(map(_is_collection, result)):
        # It may be a collection of records, or one record of collections. The former is nested one level deeper.
        depth = _depth(result)
        return not any(_depth(thaw(snapshot)) >= depth for snapshot in snapshots)
    if any(_is_collection(thaw(snapshot)) for snapshot in snapshots):
        return False
    # A tuple such as (12.5, 3) for floats is a record: it has a field that no value could be.
    kinds = set(map(type, result))
    return not (type(result) is tuple and len(kinds) > 1 and kinds - {type(thaw(item)) for item in snapshots})


def combine(function: Callable[..., Any], key: Any, snapshots: list[Any]) -> list[Any]:
    """Returns the snapshots of the values that replace `snapshots`."""
    try:
        result = function(key, thaw_all(snapshots[:]))
        if type(result) is not int and isinstance(result, Iterator):
            return [freeze(item) for item in result]
        if type(result) is not int and _may_be_several_values(result, snapshots):
            raise TaskError(f"it returned {reprlib.repr(result)} for values such as {reprlib.repr(thaw(snapshots[0]))}"
                            ", which could be one value or several. Instead of `return`, write `yield from` if these "
                            "are several values, or `yield` if the combine function produces one value.")
        return [freeze(result)]
    except BaseException as error:
        raise failure(f"the combine function failed for the key {reprlib.repr(key)}", error) from None
