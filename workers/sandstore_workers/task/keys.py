"""Which keys are equal, and how they are ordered. Neither depends on the process or on hash values."""
import dataclasses
import enum
import math
import numbers
import reprlib
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

from . import TaskError

# A key in a form that can be compared with any other: the rank of its type, and its value. Its ascii() selects the
# reducer, so it must not change between releases: a resumed job keeps the files of its finished reducers.
SortKey = tuple[int, Any]

(_NONE, _BOOL, _NUMBER, STRING, _TUPLE, _DATE, _LOCAL_DATETIME, _INSTANT, _TIME, _DURATION, _UUID, _ENUM, _SET,
 _DATACLASS) = range(14)


def _exact(number: Decimal) -> int | float | Decimal:
    """Returns one form for all numbers that equal `number`. Decimal.normalize() would round."""
    if number == number.to_integral_value():
        return int(number)
    if Decimal.from_float(float(number)) == number:
        return float(number)
    return Decimal(format(number, "f").rstrip("0"))


def _type_name(key: object) -> str:
    return f"{type(key).__module__}.{type(key).__qualname__}"


def sort_key(key: Any) -> SortKey:
    """Raises TaskError for a key whose type has no stable order and text form."""
    if isinstance(key, str):
        return STRING, str.__str__(key)
    if type(key) is int:
        return _NUMBER, key
    if isinstance(key, (tuple, list)):
        return _TUPLE, tuple([sort_key(item) for item in key])
    if key is None:
        return _NONE, 0
    if isinstance(key, bool):
        return _BOOL, key
    if isinstance(key, float) and math.isfinite(key):
        return _NUMBER, int(key) if key.is_integer() else float(key)  # 1.0 and 1 are the same key, as in a dict.
    if isinstance(key, datetime):
        if key.utcoffset() is None:
            return _LOCAL_DATETIME, key.isoformat()
        return _INSTANT, key.astimezone(UTC).replace(tzinfo=None).isoformat()
    if isinstance(key, date):
        return _DATE, key.toordinal()
    if isinstance(key, Decimal) and key.is_finite():
        return _NUMBER, _exact(key)
    if isinstance(key, numbers.Integral):
        return _NUMBER, int(key)
    if isinstance(key, time):
        since_midnight = datetime.combine(date.min, key, None) - datetime.min - (key.utcoffset() or timedelta())
        return _TIME, (key.utcoffset() is not None, since_midnight)
    if isinstance(key, timedelta):
        return _DURATION, key
    if isinstance(key, UUID):
        return _UUID, key.int
    if isinstance(key, enum.Enum):
        return _ENUM, (_type_name(key), str(key.name))
    if isinstance(key, frozenset):
        return _SET, tuple(sorted(map(sort_key, key)))
    if dataclasses.is_dataclass(type(key)):
        values = [getattr(key, field.name) for field in dataclasses.fields(key) if field.compare]
        return _DATACLASS, (_type_name(key), sort_key(values))
    raise TaskError(f"cannot use {reprlib.repr(key)} as a key. A key is a string, a finite number or Decimal, a bool, "
                    "None, a date or time, a UUID, an enum, or a tuple, frozenset or dataclass of these.")


def is_named_tuple(value: object) -> bool:
    return isinstance(value, tuple) and hasattr(value, "_fields") and hasattr(value, "_make")


def canonical(key: Any) -> Any:
    """Returns a valid key as reduce functions receive it: 2.0 as 2, and a list as a tuple."""
    if isinstance(key, (tuple, list)):
        items = [canonical(item) for item in key]
        kind: Any = type(key)
        return kind._make(items) if is_named_tuple(key) else tuple(items)
    return sort_key(key)[1] if isinstance(key, (str, int, float, numbers.Integral)) else key
