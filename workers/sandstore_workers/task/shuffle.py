"""The intermediate data between map and reduce tasks: an external merge sort.

Whenever its buffer is full, a map task appends one sorted *run* for each reducer to its output file. A run is a series
of compressed blocks, and a reducer holds one block of each run that it merges. Partitions and order depend only on
the keys and on the order of the input, never on the worker or on timing.
"""
import heapq
import operator
import pickle
import struct
import tempfile
import zlib
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO, Any

# The position (a sort key, and whether the values are data), the key's snapshot, and some of the key's values: a list
# of snapshots, or an int for that many times the value 1.
Group = tuple[tuple[int, Any, bool], Any, Any]
# A file, the run's offset and length in it, and the uncompressed size of the run's largest block.
Run = tuple[str, int, int, int]

BLOCK_BYTES = 64 << 10  # Uncompressed. Only a block with a single value is larger.
MERGE_BYTES_MAX = 4 << 20  # The blocks that one merge holds, unless two of them are already larger.
_RUN_OVERHEAD_BYTES = 1 << 10
_BLOCK_VALUES = 8192
_ONES_PER_LIST = 1 << 20
_BLOCK_GROUPS = 1024
_BLOCK_HEADER = struct.Struct("<Q")
_INDEX_ENTRY = struct.Struct("<3Q")  # The launcher reads these entries.
position_of = operator.itemgetter(0)


class _RunWriter:
    """Appends one run to a file."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._start = file.tell()
        self._largest = 0
        self._groups: list[Group] = []
        self._values = 0

    def extend(self, groups: Iterable[Group]) -> None:
        for group in groups:
            count = 0 if type(group[2]) is int else len(group[2])
            if count > _BLOCK_VALUES:
                self.extend(_slices(group, _BLOCK_VALUES))
                continue
            self._groups.append(group)
            self._values += count
            if self._values >= _BLOCK_VALUES or len(self._groups) >= _BLOCK_GROUPS:
                self.flush()

    def flush(self) -> None:
        if self._groups:
            self._write(self._groups)
        self._groups, self._values = [], 0

    def _write(self, groups: list[Group]) -> None:
        data = pickle.dumps(groups)
        if len(data) <= BLOCK_BYTES or (len(groups) == 1 and (type(groups[0][2]) is int or len(groups[0][2]) <= 1)):
            self._largest = max(self._largest, len(data))
            data = zlib.compress(data, 1)
            self._file.write(_BLOCK_HEADER.pack(len(data)) + data)
            return
        pieces = len(data) // BLOCK_BYTES + 2
        del data
        if len(groups) == 1:
            for group in _slices(groups[0], max(len(groups[0][2]) // pieces, 1)):
                self._write([group])
        else:
            step = max(len(groups) // pieces, 1)
            for at in range(0, len(groups), step):
                self._write(groups[at:at + step])

    def finish(self) -> tuple[int, int, int]:
        self.flush()
        self._file.flush()
        return self._start, self._file.tell() - self._start, self._largest


def _slices(group: Group, count: int) -> Iterator[Group]:
    position, key, values = group
    return ((position, key, values[at:at + count]) for at in range(0, len(values), count))


def expand_ones(count: int) -> Iterator[list[int]]:
    return ([1] * min(_ONES_PER_LIST, count - at) for at in range(0, count, _ONES_PER_LIST))


def write_runs(path: Path, groups: Iterable[Group], reducers: int) -> None:
    """Appends a run for each reducer to the file `path`, and an entry for each run to `path`.index."""
    partitions: list[list[Group]] = [[] for _ in range(reducers)]
    for group in groups:
        rank, value, _ = group[0]
        partitions[zlib.crc32(f"({rank}, {value!a})".encode()) % reducers].append(group)
    with path.open("ab") as file, path.with_suffix(".index").open("ab") as index:
        for partition in partitions:
            partition.sort(key=position_of)
            writer = _RunWriter(file)
            writer.extend(partition)
            index.write(_INDEX_ENTRY.pack(*writer.finish()))


class _RunReader:
    def __init__(self) -> None:
        self.bytes_read = 0

    def _groups(self, run: Run) -> Iterator[Group]:
        path, offset, length, _ = run
        end = offset + length
        while offset < end:
            with open(path, "rb", buffering=0) as file:  # A merge may have more runs than a process has descriptors.
                file.seek(offset)
                [size] = _BLOCK_HEADER.unpack(file.read(_BLOCK_HEADER.size))
                data = zlib.decompress(file.read(size))
            offset += _BLOCK_HEADER.size + size
            self.bytes_read += len(data)
            groups = pickle.loads(data)
            del data
            yield from groups

    def merge(self, runs: list[Run]) -> Iterator[Group]:
        return heapq.merge(*map(self._groups, runs), key=position_of)


def _batches(runs: list[Run]) -> list[list[Run]]:
    batches: list[list[Run]] = [[]]
    size = 0
    for run in runs:
        size += run[3] + _RUN_OVERHEAD_BYTES
        if size > MERGE_BYTES_MAX and len(batches[-1]) > 1:
            batches.append([])
            size = run[3] + _RUN_OVERHEAD_BYTES
        batches[-1].append(run)
    return batches


def _merge_into(file: IO[bytes], runs: list[Run]) -> Run:
    reader, writer = _RunReader(), _RunWriter(file)
    for group in reader.merge(runs):
        writer.extend((group,))
        if reader.bytes_read >= MERGE_BYTES_MAX:
            writer.flush()
            reader.bytes_read = 0
    return file.name, *writer.finish()


def merge_runs(runs: list[Run], scratch: Path) -> Iterator[Group]:
    """Yields the groups by position, and equal positions in the order of the runs. It may create files in `scratch`."""
    previous = None
    while len(batches := _batches(runs)) > 1:
        with tempfile.NamedTemporaryFile(dir=scratch, delete=False) as file:
            runs = [_merge_into(file, batch) for batch in batches]
        if previous:
            previous.unlink()
        previous = Path(file.name)
    return _RunReader().merge(runs)
