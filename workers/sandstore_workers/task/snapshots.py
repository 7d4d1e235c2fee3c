"""Copies of the values that user code yields, which later changes to the originals do not affect."""
import collections
import functools
import io
import pickle
from datetime import date
from decimal import Decimal
from typing import Any

from . import TaskError
from .keys import is_named_tuple

IMMUTABLE_TYPES = frozenset((int, float, str, bool, type(None), Decimal, date))
_PICKLING_ERRORS = (pickle.PicklingError, TypeError, AttributeError)


@functools.cache
def _tuple_class(name: str, fields: tuple[str, ...]) -> Any:
    return collections.namedtuple(name, fields, rename=True)


def _named_tuple(name: str, fields: tuple[str, ...], items: tuple[Any, ...]) -> Any:
    return _tuple_class(name, fields)._make(items)


class _TuplePickler(pickle.Pickler):
    """Also pickles named tuples whose class cannot be imported, such as one that a function defines."""

    def reducer_override(self, value: Any) -> Any:
        if is_named_tuple(value):
            return _named_tuple, (type(value).__name__, value._fields, tuple(value))
        return NotImplemented


def freeze(value: object) -> object:
    """Returns an immutable scalar itself, and otherwise the value's pickle."""
    if type(value) in IMMUTABLE_TYPES:
        return value
    try:
        return pickle.dumps(value)
    except _PICKLING_ERRORS:
        file = io.BytesIO()
    try:
        _TuplePickler(file).dump(value)
    except _PICKLING_ERRORS as error:
        raise TaskError(f"cannot send a key or value to the reducers, because it cannot be pickled: {error}") from None
    return file.getvalue()


def thaw(snapshot: Any) -> Any:
    return pickle.loads(snapshot) if type(snapshot) is bytes else snapshot


def thaw_all(snapshots: list[Any]) -> list[Any]:
    """Returns the values, possibly in the same list. No two of them share a mutable object."""
    return [thaw(snapshot) for snapshot in snapshots] if bytes in map(type, snapshots) else snapshots
