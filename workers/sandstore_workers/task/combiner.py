"""Calls a combine function, and checks that the reduce function reads its results as they were meant.

A returned collection is one value, such as (sum, count). Its author may have meant several values, such as
tuple(set(users)), and the job would then have a wrong result without any error. Types do not tell the two apart, but
behaviour does. A mapper marks a collection that the combine function also accepts as its values, and reproduces. A
reducer refuses a marked collection if the result depends on the reading, and shows that it was not meant as one value.
"""
import collections
import itertools
import reprlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from . import TaskError
from .json_text import to_json
from .keys import is_named_tuple
from .shuffle import Group, position_of
from .snapshots import freeze, thaw, thaw_all
from .user_code import failure

Function = Callable[..., Any]

_COLLECTIONS = (list, tuple, set, frozenset, collections.deque, range)
_MARK = b"?"  # Follows a snapshot. A pickle ends with a full stop, and its reader ignores the rest.
_WITHOUT_BRACKETS = str.maketrans("", "", "[]")


def _is_collection(value: object) -> bool:
    return isinstance(value, _COLLECTIONS) or (hasattr(type(value), "__array__") and getattr(value, "ndim", 0) > 0)


def _may_be_several_values(function: Function, key: Any, result: Any, first_value: Any) -> bool:
    if not len(result):
        return type(result) is not type(first_value)
    if is_named_tuple(result) or (_is_collection(first_value) and not any(map(_is_collection, result))):
        return False
    items = list(result)
    try:
        texts, snapshots = set(map(repr, items)), set(map(freeze, items))
        again = function(key, items)
        # An object without a repr of its own has a stable pickle, while equal sets may have different ones.
        return _is_collection(again) and (set(map(repr, again)) == texts or set(map(freeze, again)) == snapshots)
    except (Exception, SystemExit):
        return False


def combine(function: Function, key: Any, snapshots: list[Any]) -> list[Any]:
    """Returns the snapshots of the values that replace `snapshots`."""
    try:
        result = function(key, thaw_all(snapshots[:]))
        if type(result) is int:
            return [result]
        if isinstance(result, Iterator):
            return [freeze(item) for item in result]
        snapshot: Any = freeze(result)
        if _is_collection(result) and _may_be_several_values(function, key, thaw(snapshot), thaw(snapshots[0])):
            snapshot += _MARK
        return [snapshot]
    except BaseException as error:
        raise failure(f"the combine function failed for the key {reprlib.repr(key)}", error) from None


def _is_marked(snapshot: object) -> bool:
    return type(snapshot) is bytes and snapshot.endswith(_MARK)


def _text_of(result: object) -> str:
    try:
        return to_json(result)
    except TaskError:
        return repr(result)


def _reduced(function: Function, key: Any, snapshots: list[Any]) -> str | None:
    """Returns the text of the reduce function's results, or None if it fails."""
    try:
        result = function(thaw(key), thaw_all(snapshots[:]))
        return "\n".join(map(_text_of, result if isinstance(result, Iterator) else [result]))
    except (Exception, SystemExit):
        return None


def _is_misread(reducer: Function, combiner: Function, key: Any, snapshots: list[Any]) -> bool:
    """Whether the reduce function takes the marked collections of a key for values of the map function."""
    items = [item for snapshot in snapshots
             for item in (map(freeze, thaw(snapshot)) if _is_marked(snapshot) else [snapshot])]
    if (as_several := _reduced(reducer, key, items)) is None or as_several == _reduced(reducer, key, snapshots):
        return False
    # Both readings work, for example because a string is also a collection. If the job is right as it is, its result
    # does not depend on how the values are divided among map tasks. A single value is repeated, to have two.
    items = items * 2 if len(items) == 1 else items
    if (as_several := _reduced(reducer, key, items)) is None:
        return False
    try:
        apart = [value for item in items for value in combine(combiner, thaw(key), [item])] or snapshots * 2
        together = combine(combiner, thaw(key), items) if items else snapshots[:1]
    except TaskError:
        return True
    first, second = _reduced(reducer, key, apart), _reduced(reducer, key, together)
    if first is None or second is None or sorted(first) != sorted(second):  # The order of a set's items may differ.
        return True
    # A function such as max() hands a collection on unopened, and gives [7] for 7.
    return first != as_several and first.translate(_WITHOUT_BRACKETS) == as_several.translate(_WITHOUT_BRACKETS)


def _refusal(key: Any, snapshots: list[Any], reason: str) -> TaskError:
    collection = thaw(next(filter(_is_marked, snapshots)))
    return TaskError(f"the combine function returned {reprlib.repr(collection)} for the key {reprlib.repr(thaw(key))}. "
                     f"That counts as one value, but {reason}. Instead of `return`, write `yield from` if the combine "
                     "function produces several values, or `yield` if it produces one.")


def checked_groups(reducer: Function, combiner: Function, merged: Iterable[Group],
                   stream_values: bool) -> Iterator[Group]:
    """Yields the groups of a job with a combine function. Raises TaskError before a key whose values are misread."""
    if stream_values:
        for group in merged:
            if any(map(_is_marked, group[2])):
                raise _refusal(group[1], group[2], "it may be meant as several, which --stream-values cannot check")
            yield group
        return
    for position, of_key in itertools.groupby(merged, position_of):
        groups = list(of_key)
        key, snapshots = groups[0][1], [snapshot for group in groups for snapshot in group[2]]
        if any(map(_is_marked, snapshots)) and _is_misread(reducer, combiner, key, snapshots):
            raise _refusal(key, snapshots, "the reduce function treats it like a value of the map function")
        yield position, key, snapshots
