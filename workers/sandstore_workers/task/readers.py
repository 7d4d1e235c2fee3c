"""The input formats: what a map function receives from a byte range of an object."""
import functools
import json
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from . import TaskError, csv_rows, parquet
from .lines import Reader, place_of, read_lines

Place = Callable[[int], str]


def _json_values(lines: Iterator[str], place: Place) -> Iterator[tuple[int, Any]]:
    for number, line in enumerate(lines, start=1):
        if line and not line.isspace():
            try:
                value = json.loads(line)
            except (ValueError, RecursionError) as error:
                reason = f"{error.msg} at column {error.colno}" if isinstance(error, json.JSONDecodeError) else error
                raise TaskError(f"{place(number)} is not JSON: {reason}: {line!r:.100}. JSON Lines has one complete "
                                "value on each line; `jq -c '.[]'` converts an array.") from None
            yield number, value


def read_records(settings: Mapping[str, Any], name: str, read: Reader, size: int, start: int,
                 end: int) -> tuple[Iterator[tuple[int, Any]], Place]:
    """Returns the numbered records of a split, and a function that names one of them. CSV cannot be split."""
    if settings["input_format"] == "parquet":
        return parquet.read_rows(name, read, size, start, end), lambda number: f"row {number} of {name}"
    lines = read_lines(name, read, size, start, end, settings["encoding"], settings["replace_invalid"])
    place = functools.partial(place_of, name, start)
    if settings["input_format"] == "csv":
        return csv_rows.read_rows(name, lines, settings["delimiter"], settings["skip_lines"],
                                  settings["decimal_comma"]), place
    return _json_values(lines, place) if settings["input_format"] == "jsonl" else enumerate(lines, start=1), place
