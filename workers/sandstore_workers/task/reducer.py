"""The reduce step, apart from where its runs come from and where its file goes."""
import itertools
import reprlib
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from . import TaskError
from .combiner import checked_groups
from .keys import STRING, SortKey
from .shuffle import Group, position_of
from .snapshots import thaw, thaw_all
from .user_code import failure
from .writers import Writer


def _same_text(first: object, second: object, text: str) -> TaskError:
    return TaskError(f"the different keys {first!r:.200} and {second!r:.200} would both be written as {text!r:.200}. "
                     "Convert them to one type in the map function, or choose another --output-format.")


def _keys_by_text(labels: Iterable[Group]) -> dict[str, Any]:
    """Returns the keys that the mappers' labels name. Raises TaskError if two have the same text."""
    found: dict[str, tuple[SortKey, Any]] = {}
    for group in labels:
        for text, ordered, key in group[2]:
            first = found.setdefault(text, (ordered, key))
            if first[0] != ordered:
                raise _same_text(thaw(first[1]), thaw(key), text)
    return {text: key for text, (_, key) in found.items()}


class _ValueStream:
    """The values of one key. It remembers a failure to read them, which the reduce function might swallow."""

    def __init__(self, groups: Iterator[Group]) -> None:
        self._groups = groups
        self.error: Exception | None = None

    def __iter__(self) -> Iterator[Any]:
        try:
            for group in self._groups:
                yield from itertools.repeat(1, group[2]) if type(group[2]) is int else thaw_all(group[2])
        except Exception as error:
            self.error = error
            raise


def reduce_groups(function: Callable[..., Any], merged: Iterable[Group], writer: Writer, stream_values: bool,
                  combiner: Callable[..., Any] | None = None) -> None:
    """Calls the function for each key, and gives its results to `writer`. A generator has any number of results."""
    if combiner:
        merged = checked_groups(function, combiner, merged, stream_values)
    labelled: dict[str, Any] = {}
    for (rank, _, is_data), groups in itertools.groupby(merged, position_of):
        if not is_data:  # Labels come right before the string that they may be confused with.
            labelled = _keys_by_text(groups)
            continue
        first = next(groups)
        key = thaw(first[1])
        ambiguous = bool(labelled) and rank == STRING and writer.key_text(key) in labelled
        if ambiguous and not writer.marks_strings:
            raise _same_text(thaw(labelled[writer.key_text(key)]), key, writer.key_text(key))
        stream = _ValueStream(itertools.chain([first], groups)) if stream_values else None  # noqa: B031
        try:
            writer.start_key(key, ambiguous)
            if stream:
                result = function(key, iter(stream))
            else:
                values = [1] * first[2] if type(first[2]) is int else thaw_all(first[2])
                for group in groups:  # noqa: B031
                    values += [1] * group[2] if type(group[2]) is int else thaw_all(group[2])
                result = function(key, values)
                del values, first
            if type(result) is not int and isinstance(result, Iterator):
                for item in result:
                    writer.write(item)
            else:
                writer.write(result)
            del result
            if stream and stream.error:
                raise stream.error
        except BaseException as error:
            raise failure(f"the reduce function failed for the key {reprlib.repr(key)}", error) from None
