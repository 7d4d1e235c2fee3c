"""The output formats."""
import codecs
import csv
import json
import pickle
import re
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any

from . import TaskError, parquet
from .columns import NULL, Schema, Type, cells_of, key_cells, typed, unify_schemas
from .json_text import as_text, to_json

_ESCAPES = {"\\": "\\\\", "\t": "\\t", "\n": "\\n", "\r": "\\r"}
_UNESCAPES = {escape: character for character, escape in _ESCAPES.items()}
_NEEDS_ESCAPE = re.compile(r"[\\\t\n\r]")
_BATCH_BYTES = 4 << 20
_NO_ROWS: Schema = ("key",), ("struct", (("key", NULL), ("value", NULL)))


class Writer:
    """Writes one output file. Each result is converted at once, because a generator may change it afterwards."""

    marks_strings = False  # Whether it can write a string key so that it differs from another key with the same text.

    def __init__(self, file: IO[bytes], scratch: Path, schema: Schema | None = None) -> None:
        """For a table, `schema` is what the other reducers need. The attribute grows to include this file's rows."""
        self._file = file
        self._scratch = scratch
        self.schema = schema
        self.rows = 0
        self._key: Any = None

    @staticmethod
    def key_text(key: Any) -> str:
        """Returns the same text for two keys if a reader of the file could not tell them apart."""
        raise NotImplementedError

    @staticmethod
    def string_with_text(text: str) -> str:
        """Returns the string whose key_text() is `text`. If there is none, it returns any string."""
        return json.loads(text) if text.startswith('"') else text

    def start_key(self, key: Any, ambiguous: bool) -> None:
        self._key = f'\\"{self.key_text(key)}\\"' if ambiguous else self.key_text(key)

    def write(self, result: Any) -> None:
        raise NotImplementedError

    def finish(self) -> None:
        """Completes the file."""

    def _write_line(self, line: str) -> None:
        try:
            self._file.write(line.encode())
        except UnicodeEncodeError as error:
            raise TaskError(str(error)) from None
        self.rows += 1


class TsvWriter(Writer):
    marks_strings = True

    @staticmethod
    def key_text(key: Any) -> str:
        if not isinstance(key, str):
            return as_text(key)
        return _NEEDS_ESCAPE.sub(lambda found: _ESCAPES[found[0]], key) if _NEEDS_ESCAPE.search(key) else as_text(key)

    @staticmethod
    def string_with_text(text: str) -> str:
        return re.sub(r"\\[\\tnr]", lambda found: _UNESCAPES[found[0]], text) if "\\" in text else text

    def write(self, result: Any) -> None:
        self._write_line(f"{self._key}\t{result if type(result) is int else self.key_text(result)}\n")


class JsonLinesWriter(Writer):
    @staticmethod
    def key_text(key: Any) -> str:
        return to_json(key, name_tuples=True)

    def write(self, result: Any) -> None:
        self._write_line(f'{{"key":{self._key},"value":{to_json(result, name_tuples=True)}}}\n')


class _TableWriter(Writer):
    """Keeps the rows in a temporary file until all columns are known."""

    def __init__(self, file: IO[bytes], scratch: Path, schema: Schema | None = None) -> None:
        super().__init__(file, scratch, schema)
        self._spool = tempfile.TemporaryFile(dir=scratch)

    def _convert(self, row: dict[str, Any]) -> tuple[dict[str, Any], Type]:
        raise NotImplementedError

    def _write_table(self, row_type: Type, batches: Iterator[list[dict[str, Any]]]) -> None:
        raise NotImplementedError

    def start_key(self, key: Any, ambiguous: bool) -> None:
        self._key = key_cells(key)

    def write(self, result: Any) -> None:
        cells = cells_of(result, "value")
        for name in cells.keys() & self._key.keys():
            if cells[name] != self._key[name]:
                raise TaskError(f"the key and the result have different values for the column {name!r}; rename one")
        row, row_type = self._convert({**self._key, **cells})
        self.schema = unify_schemas(self.schema, (tuple(self._key), row_type))
        pickle.dump(row, self._spool)
        self.rows += 1

    def _batches(self) -> Iterator[list[dict[str, Any]]]:
        end = self._spool.tell()
        self._spool.seek(0)
        while (start := self._spool.tell()) < end:
            batch = []
            while self._spool.tell() < min(start + _BATCH_BYTES, end):
                batch.append(pickle.load(self._spool))
            yield batch

    def finish(self) -> None:
        with self._spool:
            self._write_table((self.schema or _NO_ROWS)[1], self._batches())


def _csv_cell(value: Any) -> str:
    return "" if value is None else as_text(value)


class CsvWriter(_TableWriter):
    @staticmethod
    def key_text(key: Any) -> str:
        return "\0".join(map(_csv_cell, key_cells(key).values()))

    @staticmethod
    def string_with_text(text: str) -> str:
        return text

    def _convert(self, row: dict[str, Any]) -> tuple[dict[str, Any], Type]:
        return {name: _csv_cell(cell) for name, cell in row.items()}, ("struct", tuple((name, NULL) for name in row))

    def _write_table(self, row_type: Type, batches: Iterator[list[dict[str, Any]]]) -> None:
        writer = csv.DictWriter(codecs.getwriter("utf-8")(self._file), [name for name, _ in row_type[1]])
        writer.writeheader()
        for batch in batches:
            writer.writerows(batch)


class ParquetWriter(_TableWriter):
    @staticmethod
    def key_text(key: Any) -> str:
        return "\0".join(map(to_json, key_cells(key).values()))

    @staticmethod
    def string_with_text(text: str) -> str:
        return text if "\0" in text else Writer.string_with_text(text)

    def _convert(self, row: dict[str, Any]) -> tuple[dict[str, Any], Type]:
        return typed(row)

    def _write_table(self, row_type: Type, batches: Iterator[list[dict[str, Any]]]) -> None:
        parquet.write_table(self._file, row_type, batches)


WRITERS: dict[str, type[Writer]] = {"tsv": TsvWriter, "jsonl": JsonLinesWriter, "csv": CsvWriter,
                                    "parquet": ParquetWriter}
