"""Parquet input and output, through pyarrow. Only tasks that use Parquet import it."""
import importlib
import io
import itertools
from collections.abc import Iterable, Iterator
from typing import IO, Any

from . import TaskError
from .columns import Type
from .lines import Reader

_READ_BYTES = 1 << 20
_BATCH_BYTES = 1 << 20
_BATCH_ROWS_MAX = 1024
_DECIMAL128_DIGITS = 38
_DECIMAL256_DIGITS = 76


def _pyarrow() -> Any:
    try:
        importlib.import_module("pyarrow.parquet")
    except ImportError as error:
        raise TaskError(f"Parquet needs pyarrow on every worker: pip install pyarrow ({error})") from None
    return importlib.import_module("pyarrow")


class _RangeFile(io.RawIOBase):
    """A seekable view of an object."""

    def __init__(self, read: Reader, size: int) -> None:
        self._read = read
        self._size = size
        self._offset = 0

    def readable(self) -> bool:
        return True

    def seekable(self) -> bool:
        return True

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        self._offset = offset + {io.SEEK_SET: 0, io.SEEK_CUR: self._offset, io.SEEK_END: self._size}[whence]
        return self._offset

    def read(self, size: int = -1) -> bytes:
        data = b"".join(self._read(self._offset, self._size if size < 0 else min(self._offset + size, self._size)))
        self._offset += len(data)
        return data


def read_rows(name: str, read: Reader, size: int, start: int, end: int) -> Iterator[tuple[int, dict[str, Any]]]:
    """Yields the numbered rows of the row groups that the byte range [start, end) is responsible for."""
    arrow = _pyarrow()
    try:
        # A small object takes one request instead of one for each column.
        source = io.BytesIO(b"".join(read(0, size))) if size <= _READ_BYTES else _RangeFile(read, size)
        # As nanoseconds, Spark's INT96 timestamps would silently wrap around outside the years 1677 to 2262.
        file = arrow.parquet.ParquetFile(source, buffer_size=_READ_BYTES, pre_buffer=False,
                                         page_checksum_verification=True, coerce_int96_timestamp_unit="us")
        if len(set(names := file.schema_arrow.names)) < len(names):
            raise ValueError("two columns have the same name")
        rows_before = 0
        for index in range(file.num_row_groups):
            group = file.metadata.row_group(index)
            # Writers disagree about the offsets of row groups, so the groups are assigned by their rows.
            if group.num_rows and start <= rows_before * size // file.metadata.num_rows < end:
                rows = max(1, min(_BATCH_ROWS_MAX, _BATCH_BYTES * group.num_rows // max(group.total_byte_size, 1)))
                batches = file.iter_batches(rows, row_groups=[index], use_threads=False)
                number = rows_before
                for number, row in enumerate(itertools.chain.from_iterable(batch.to_pylist() for batch in batches),
                                             rows_before + 1):
                    yield number, row
                if number != rows_before + group.num_rows:
                    raise ValueError(f"row group {index} does not have the {group.num_rows} rows that it declares")
            rows_before += group.num_rows
        if rows_before != file.metadata.num_rows:
            raise ValueError(f"it declares {file.metadata.num_rows} rows, but has {rows_before}")
    except (arrow.ArrowException, OSError, ValueError, OverflowError, ZeroDivisionError) as error:
        raise TaskError(f"cannot read {name} as Parquet: {error}") from None


def _arrow_type(arrow: Any, kind: Type) -> Any:
    if kind[0] == "struct":
        return arrow.struct([(name, _arrow_type(arrow, field)) for name, field in kind[1]])
    if kind[0] == "list":
        return arrow.list_(_arrow_type(arrow, kind[1]))
    if kind[0] == "decimal":
        if kind[1] + kind[2] <= _DECIMAL128_DIGITS:
            return arrow.decimal128(_DECIMAL128_DIGITS, kind[2])
        return arrow.decimal256(_DECIMAL256_DIGITS, kind[2])
    return {"null": arrow.null(), "bool": arrow.bool_(), "int": arrow.int64(), "float": arrow.float64(),
            "string": arrow.string(), "bytes": arrow.binary(), "date": arrow.date32(), "time": arrow.time64("us"),
            "duration": arrow.duration("us"), "local timestamp": arrow.timestamp("us"),
            "timestamp": arrow.timestamp("us", "UTC")}[kind[0]]


def write_table(file: IO[bytes], row_type: Type, batches: Iterable[list[dict[str, Any]]]) -> None:
    """Writes each batch as a row group."""
    arrow = _pyarrow()
    try:
        schema = arrow.schema(list(_arrow_type(arrow, row_type)))
        with arrow.parquet.ParquetWriter(file, schema, write_page_checksum=True) as writer:
            for batch in batches:
                writer.write_table(arrow.Table.from_pylist(batch, schema))
    except (arrow.ArrowException, ValueError, OverflowError) as error:
        raise TaskError(f"cannot write the results as Parquet: {error}") from None
