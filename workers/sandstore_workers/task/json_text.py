"""The text form of keys and results. It is deterministic, and Decimals keep all their digits."""
import dataclasses
import enum
import math
import numbers
import reprlib
from collections.abc import Mapping
from datetime import date, time, timedelta
from decimal import Decimal
from json.encoder import encode_basestring
from typing import Any
from uuid import UUID

from . import TaskError
from .keys import is_named_tuple, sort_key


def as_string(value: object) -> str | None:
    """Returns the text of a value that JSON holds as a string, and None for any other."""
    if isinstance(value, str):
        return str.__str__(value)
    if isinstance(value, (int, float, tuple)):
        return None
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, timedelta):
        seconds = f"{abs(value) // timedelta(seconds=1)}.{abs(value).microseconds:06}".rstrip("0").rstrip(".")
        return f"{'-' if value < timedelta() else ''}PT{seconds}S"
    if isinstance(value, enum.Enum):
        return str(value.name)
    return str(value) if isinstance(value, UUID) else None


def as_text(value: object) -> str:
    """Returns a string without quotes, and anything else as JSON."""
    text = as_string(value)
    return to_json(value) if text is None else text


def fields_of(value: Any) -> dict[str, Any] | None:
    """Returns the fields of a mapping, named tuple or dataclass in their own order, and None for any other value."""
    if isinstance(value, Mapping):
        fields = {as_text(key): item for key, item in value.items()}
        if len(fields) < len(value):
            raise TaskError(f"two keys of {reprlib.repr(value)} are the same string in JSON")
        return fields
    if is_named_tuple(value):
        return dict(zip(value._fields, value, strict=True))
    if dataclasses.is_dataclass(type(value)):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return None


def to_json(value: Any, name_tuples: bool = False) -> str:
    """Sorts sets and dicts. A named tuple is an object if `name_tuples` is set, and otherwise an array."""
    if isinstance(value, str):
        return encode_basestring(value)
    if value is None or isinstance(value, bool):
        return "null" if value is None else "true" if value else "false"
    if isinstance(value, int):
        return int.__repr__(value)
    if isinstance(value, (list, tuple)) and not (name_tuples and is_named_tuple(value)):
        return f"[{','.join([to_json(item, name_tuples) for item in value])}]"
    if isinstance(value, float) and math.isfinite(value):
        return float.__repr__(value)
    if isinstance(value, Decimal) and value.is_finite():
        return format(value, "f")
    if isinstance(value, (float, Decimal)):
        raise TaskError(f"{value} has no JSON form; return None or a string instead")
    if isinstance(value, (set, frozenset)):
        return to_json(sorted(value, key=sort_key), name_tuples)
    if (text := as_string(value)) is not None:
        return encode_basestring(text)
    if isinstance(value, numbers.Integral):
        return str(int(value))
    if isinstance(value, Mapping):
        value = {key: value[key] for key in sorted(value, key=sort_key)}
    if (fields := fields_of(value)) is not None:
        members = [f"{encode_basestring(name)}:{to_json(item, name_tuples)}" for name, item in fields.items()]
        return f"{{{','.join(members)}}}"
    raise TaskError(f"{type(value).__name__} has no JSON form; return strings, numbers, dates, lists, sets, dicts or "
                    "dataclasses")
