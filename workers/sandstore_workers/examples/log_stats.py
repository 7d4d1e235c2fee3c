"""Totals the requests and bytes of web server logs by status, method, path and UTC hour.

The input is in the Common or Combined Log Format. Lines in any other format are counted under the key `malformed`.
"""
import re
from collections.abc import Iterator
from datetime import UTC, datetime

_ENTRY = re.compile(r'\S+ \S+ .+? \[(?P<time>[^]]+)\] "(?P<request>(?:[^"\\]|\\.)*)" '
                    r"(?P<status>\d{3}) (?P<bytes>\d{1,19}|-)(?:\s|$)")


def _hour_of(time: str) -> str | None:
    try:
        return datetime.strptime(time, "%d/%b/%Y:%H:%M:%S %z").astimezone(UTC).strftime("%Y-%m-%dT%HZ")
    except (ValueError, OverflowError):
        return None


def map_requests(line: str) -> Iterator[tuple[str, dict[str, int]]]:
    if not line.strip():
        return
    entry = _ENTRY.match(line.strip())
    hour = _hour_of(entry["time"]) if entry else None
    if entry is None or hour is None:
        yield "malformed", {"requests": 1, "bytes": 0}
        return
    totals = {"requests": 1, "bytes": 0 if entry["bytes"] == "-" else int(entry["bytes"])}
    yield "total", totals
    yield f"status {entry['status']}", totals
    yield f"hour {hour}", totals
    request = entry["request"].split()
    if len(request) >= 2:  # A server logs "-" for a connection that sent no request.
        yield f"method {request[0]}", totals
        yield f"path {request[1].partition('?')[0]}", totals


def reduce_totals(key: str, totals: list[dict[str, int]]) -> dict[str, int]:
    """Also works as the combiner."""
    return {field: sum(item[field] for item in totals) for field in ("requests", "bytes")}
