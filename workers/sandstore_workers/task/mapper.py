"""The map step, apart from where its records come from."""
import functools
import reprlib
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from types import GeneratorType
from typing import Any

from . import TaskError
from .combiner import combine
from .keys import STRING, SortKey, canonical, sort_key
from .shuffle import Group, expand_ones, write_runs
from .snapshots import IMMUTABLE_TYPES, freeze, thaw
from .user_code import failure, wants_source
from .writers import Writer

Function = Callable[..., Any]

BUFFER_BYTES_MAX = 32 << 20
# Estimates of the memory that the buffer needs, apart from the keys and values themselves.
_REFERENCE_BYTES = 9
_STRING_GROUP_BYTES = 200
_OTHER_GROUP_BYTES = 800


def _not_a_pair(pair: object) -> TaskError:
    return TaskError(f"it must yield (key, value) pairs, but yielded {reprlib.repr(pair)}")


class Mapper:
    """Applies the map function to records, and writes the runs for all reducers to the file `output`.

    Different keys, such as 200 and "200", may have the same text in the output and belong to different reducers. So for
    each key that is not a string, the mapper sends a *label* with its text to the reducer of the string with that text.
    """

    def __init__(self, function: Function, combiner: Function | None, reducers: int, writer: type[Writer],
                 output: Path) -> None:
        self._function = function
        self._wants_source = wants_source(function)
        self._combiner = combiner
        self._reducers = reducers
        self._writer = writer
        self._output = output
        self._strings: dict[str, list[Any]] = {}
        self._ones: dict[str, int] = {}  # For a key that is not in `_strings`, how often it had the value 1.
        self._others: dict[SortKey, tuple[Any, str, list[Any]]] = {}  # The key's snapshot, its text and its values.
        self._free_bytes = BUFFER_BYTES_MAX

    def _values_of(self, key: Any) -> tuple[list[Any], int]:
        """Returns the buffered values of a key, and how many bytes the buffer grew."""
        rank, value = ordered = sort_key(key)
        if rank == STRING:
            if (values := self._strings.get(value)) is not None:
                return values, 0
            if self._ones.get(value, 0) * _REFERENCE_BYTES > BUFFER_BYTES_MAX:
                self.flush()
            values = self._strings[value] = [1] * self._ones.pop(value, 0)
            return values, _STRING_GROUP_BYTES + value.__sizeof__() + len(values) * _REFERENCE_BYTES
        if group := self._others.get(ordered):
            return group[2], 0
        key = canonical(key)
        group = self._others[ordered] = freeze(key), self._writer.key_text(key), []
        return group[2], _OTHER_GROUP_BYTES + 4 * group[1].__sizeof__()

    def feed(self, source: str, records: Iterable[tuple[int, Any]], place: Callable[[int], str]) -> None:
        """Maps the numbered records of the object `source`. `place` names a record in an error message."""
        function = functools.partial(self._function, source=source) if self._wants_source else self._function
        # This loop is most of a job's CPU time. Its first branch only counts, as most jobs do.
        ones, strings, free_bytes, one = self._ones, self._strings, self._free_bytes, 1
        for number, record in records:
            try:
                pairs = function(record)
                if type(pairs) is not GeneratorType and type(pairs) is not list:
                    pairs = () if pairs is None else pairs.items() if isinstance(pairs, Mapping) else pairs
                for pair in pairs:
                    if type(pair) is not tuple and not isinstance(pair, (tuple, list)):
                        raise _not_a_pair(pair)
                    try:
                        key, value = pair
                    except ValueError:
                        raise _not_a_pair(pair) from None
                    if value is one and type(key) is str and key not in strings:
                        try:
                            ones[key] += 1
                            continue
                        except KeyError:
                            ones[key] = 1
                            free_bytes -= _STRING_GROUP_BYTES + key.__sizeof__()
                    else:
                        if type(key) is not str or (values := strings.get(key)) is None:
                            values, size = self._values_of(key)
                            free_bytes -= size
                        if type(value) not in IMMUTABLE_TYPES:
                            value = freeze(value)
                        values.append(value)
                        free_bytes -= _REFERENCE_BYTES + value.__sizeof__()
                    if free_bytes < 0:
                        self.flush()
                        free_bytes = BUFFER_BYTES_MAX
            except BaseException as error:
                if isinstance(error, _FlushError):
                    raise
                raise failure(f"the map function failed on {place(number)}", error) from None
        self._free_bytes = free_bytes

    def _combined(self, key: Any, values: list[Any]) -> list[Any]:
        if self._combiner:
            values[:] = combine(self._combiner, thaw(key), values)
        return values

    def _groups(self) -> Iterator[Group]:
        for string in sorted(self._ones):  # Strings sort much faster than positions.
            if not self._combiner:
                yield (STRING, string, True), string, self._ones[string]
                continue
            for ones in expand_ones(self._ones[string]):
                if combined := combine(self._combiner, string, ones):
                    yield (STRING, string, True), string, combined
        for string, values in self._strings.items():
            if self._combined(string, values):
                yield (STRING, string, True), string, values
        for ordered, (key, text, values) in self._others.items():
            if self._combined(key, values):
                yield (*ordered, True), key, values
                yield (STRING, self._writer.string_with_text(text), False), None, [(text, ordered, key)]

    def flush(self) -> None:
        """Empties the buffer. Call it after the last record."""
        try:
            write_runs(self._output, self._groups(), self._reducers)
        except TaskError as error:
            raise _FlushError(str(error)) from None
        except OSError as error:
            raise _FlushError(f"cannot write intermediate data to {self._output.parent}: {error.strerror}") from None
        self._ones.clear()
        self._strings.clear()
        self._others.clear()
        self._free_bytes = BUFFER_BYTES_MAX


class _FlushError(TaskError):
    """A failure that the current record did not cause."""
