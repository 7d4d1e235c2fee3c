"""Keys and results as the columns of a table, and the types of those columns.

A type is plain data, so that the driver can unify the types of all reducers without pyarrow: ("int",), ("list", TYPE),
("decimal", WHOLE_DIGITS, SCALE) or ("struct", ((NAME, TYPE), ...)).
"""
import numbers
from datetime import date, datetime, time, timedelta
from decimal import Decimal
from typing import Any

from . import TaskError
from .json_text import as_string, fields_of, to_json
from .keys import sort_key

Type = tuple[Any, ...]
# The names of the key's columns, and the struct type of a row.
Schema = tuple[tuple[str, ...], Type]

COLUMNS_MAX = 1000
NULL: Type = ("null",)
_INT_DIGITS = 19
_DIGITS_STEP = 10  # Reducers whose numbers have similar sizes then agree on a type at once.
_SIMPLE_TYPES = {bool: "bool", float: "float", str: "string", bytes: "bytes", date: "date", timedelta: "duration"}


def cells_of(value: Any, name: str) -> dict[str, Any]:
    """A record has a column for each field, and a plain tuple the columns NAME_0, NAME_1 and so on."""
    if type(value) in (str, int, float):
        return {name: value}
    if (fields := fields_of(value)) is not None:
        return fields
    if isinstance(value, tuple):
        return {f"{name}_{index}": item for index, item in enumerate(value)}
    return {name: value}


def key_cells(key: Any) -> dict[str, Any]:
    """Like cells_of(), with nested collections as JSON, in which they cannot be mistaken for each other."""
    return {name: to_json(cell) if isinstance(cell, (tuple, list, frozenset)) or fields_of(cell) is not None else cell
            for name, cell in cells_of(key, "key").items()}


def typed(value: Any) -> tuple[Any, Type]:
    """Returns a copy of the value that consists of built-in types, and its type."""
    if value is None:
        return None, NULL
    if name := _SIMPLE_TYPES.get(type(value)):
        return value, (name,)
    if isinstance(value, (int, numbers.Integral)):
        return (int(value), ("int",)) if -1 << 63 <= int(value) < 1 << 63 else typed(Decimal(int(value)))
    if isinstance(value, float):
        return float(value), ("float",)
    if isinstance(value, Decimal) and value.is_finite():
        whole = (max(value.adjusted(), 0) // _DIGITS_STEP + 1) * _DIGITS_STEP
        return value, ("decimal", whole, max(-int(value.as_tuple().exponent), 0))
    if isinstance(value, datetime):
        return value, ("local timestamp" if value.utcoffset() is None else "timestamp",)
    if isinstance(value, time) and value.tzinfo is None:
        return value, ("time",)
    if (text := as_string(value)) is not None:
        return text, ("string",)
    if isinstance(value, tuple) or fields_of(value) is not None:
        fields = {name: typed(item) for name, item in cells_of(value, "item").items()}
        return ({name: item for name, (item, _) in fields.items()},
                ("struct", tuple((name, kind) for name, (_, kind) in fields.items())))
    if isinstance(value, (list, set, frozenset)):
        items, common = [], NULL
        for item, kind in map(typed, value if isinstance(value, list) else sorted(value, key=sort_key)):
            items.append(item)
            common = unify(common, kind, "a list")
        return items, ("list", common)
    raise TaskError(f"cannot write {value!r:.100} to Parquet; return strings, numbers, dates, lists, dicts or "
                    "dataclasses")


def unify(first: Type, second: Type, where: str) -> Type:
    """Returns a type that holds the values of both. Raises TaskError if there is none."""
    if first == second or second == NULL:
        return first
    if first == NULL:
        return second
    kinds = {first[0], second[0]}
    if kinds == {"int", "float"}:
        return ("float",)
    if kinds <= {"int", "decimal"}:
        sizes = [kind[1:] or (_INT_DIGITS, 0) for kind in (first, second)]
        return "decimal", *map(max, *sizes, strict=True)
    if kinds == {"list"}:
        return "list", unify(first[1], second[1], where)
    if kinds == {"struct"}:
        fields = dict(first[1])
        for name, kind in second[1]:
            fields[name] = unify(fields.get(name, NULL), kind, f"the column {name!r}")
        if len(fields) > COLUMNS_MAX:
            raise TaskError(f"the results have more than {COLUMNS_MAX} different fields. Yield one result for each "
                            "item, or use --output-format=jsonl.")
        return "struct", tuple(fields.items())
    raise TaskError(f"{where} has values of the types {first[0]} and {second[0]}, but a Parquet column has one type. "
                    "Convert the values, or use --output-format=jsonl.")


def unify_schemas(first: Schema | None, second: Schema | None) -> Schema | None:
    """None is the schema of a table without rows."""
    if first is None or second is None:
        return first or second
    if first[0] != second[0]:
        raise TaskError(f"some keys have the columns {list(first[0])} and others {list(second[0])}. Give all keys the "
                        "same form, or use --output-format=jsonl.")
    return first[0], unify(first[1], second[1], "a row")
