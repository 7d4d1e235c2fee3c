"""CSV with a header line, as programs and spreadsheets save it. What is ambiguous is refused, with the line."""
import csv
import functools
import itertools
import re
import unicodedata
from collections.abc import Iterable, Iterator
from typing import Any

from . import TaskError
from .lines import LINE_CHARACTERS_MAX

_DELIMITERS = ",;\t|"
_SAMPLE_LINES = 50
_SAMPLE_CHARACTERS = 1 << 20
# Accounting formats pad numbers with spaces. Three points without a comma may be an IP address.
_COMMA_NUMBER = re.compile(r"[ \xa0]*[-+]?(\d+,\d+([eE][-+]?\d+)?|"
                           r"[1-9]\d{0,2}(([. \xa0\u202f]\d{3})+,\d+|(\.\d{3}){1,2}))[ \xa0]*")
_TO_POINT = str.maketrans(",", ".", ". \xa0\u202f")
_TITLE_ADVICE = "If there are lines above the header, give their number with --skip-lines."


@functools.lru_cache(maxsize=4096)
def _folded(name: object) -> object:
    return re.sub(r"[\s_-]+", "", unicodedata.normalize("NFKC", name).casefold()) if isinstance(name, str) else name


class Row(dict[str, str]):
    """A row by column name. A name that is absent also matches in another case, or with other spaces, `_` and `-`."""

    def _column(self, name: object) -> str | None:
        found = [column for column in self if _folded(column) == _folded(name)]
        return found[0] if len(found) == 1 else None

    def __missing__(self, name: str) -> str:
        if (column := self._column(name)) is None:
            raise KeyError(f"{name} is not one of the columns {list(self)}")
        return self[column]

    def __contains__(self, name: object) -> bool:
        return super().__contains__(name) or self._column(name) is not None

    def get(self, name: str, default: Any = None) -> Any:
        return self[name] if name in self else default


def _is_blank(cells: list[str]) -> bool:
    return not (cells and cells[0].strip()) and not "".join(cells).strip()


def _widths(sample: list[str], delimiter: str) -> list[int]:
    """Returns the number of fields in each of the first records. The end of the sample may cut the last one."""
    widths = [len(cells) for cells in csv.reader(sample, delimiter=delimiter, skipinitialspace=True)
              if not _is_blank(cells)]
    return widths[:-1] if len(widths) > 2 else widths


def _detect_delimiter(name: str, sample: list[str]) -> str:
    widths = {delimiter: _widths(sample, delimiter) or [1] for delimiter in _DELIMITERS}
    candidates = [delimiter for delimiter, found in widths.items() if found[0] > 1]
    if not candidates:
        if any(len(found) > 1 and found[-1] > 1 and 2 * found.count(found[-1]) >= len(found)
               for found in widths.values()):
            raise TaskError(f"cannot read {name}: its header, {sample[0].strip()!r:.100}, has one column, but the "
                            f"lines below seem to have several. {_TITLE_ADVICE} Otherwise name the --delimiter.")
        return ","
    consistent = [delimiter for delimiter in candidates if len(set(widths[delimiter])) == 1]
    if len(choices := consistent or candidates) > 1:
        raise TaskError(f"cannot read {name}: its delimiter may be {' or '.join(map(repr, choices))}. Name it with "
                        "--delimiter.")
    return choices[0]


def _sample_of(lines: Iterator[str]) -> list[str]:
    sample, size = [], 0
    for line in lines:
        sample.append(line)
        size += len(line)
        if len(sample) == _SAMPLE_LINES or size > _SAMPLE_CHARACTERS:
            break
    return sample


def _records(name: str, lines: Iterable[str], delimiter: str | None, skip: int) -> Iterator[tuple[int, list[str]]]:
    """Yields the records that are not blank, each with the number of its first line."""
    rest = (line + "\n" for line in itertools.islice(lines, skip, None))
    for first in rest:
        if hint := re.fullmatch(r'"?sep=([^"])"?[,;\t]*\n', first, re.IGNORECASE):  # Excel's convention.
            delimiter = delimiter or hint[1]
        elif first.strip(f'{_DELIMITERS} "\n'):
            break
        skip += 1
    else:
        return
    sample = [first, *_sample_of(rest)]
    delimiter = delimiter or _detect_delimiter(name, sample)
    unquoted = re.sub(r'"[^"]*"', "x", first)
    padded = delimiter != " " and 0 < unquoted.count(delimiter) == unquoted.count(f"{delimiter} ")
    reader = csv.reader(itertools.chain(sample, rest), delimiter=delimiter, skipinitialspace=padded, strict=True)
    number = skip + 1
    try:
        for cells in reader:
            if not _is_blank(cells):
                yield number, cells
            number = skip + reader.line_num + 1
    except csv.Error as error:
        raise TaskError(f"line {number} of {name} is not valid CSV: {error}. Check its quotes: a quote inside a quoted "
                        "field is written twice.") from None


def read_rows(name: str, lines: Iterable[str], delimiter: str | None = None, skip_lines: int = 0,
              decimal_comma: bool = False) -> Iterator[tuple[int, Row]]:
    """Yields each row below the header with its line number. Without `delimiter`, the header decides."""
    csv.field_size_limit(LINE_CHARACTERS_MAX)
    records = _records(name, lines, delimiter, skip_lines)
    header_line, header = next(records, (0, []))
    columns = [cell.strip() for cell in header]
    while columns and not columns[-1]:
        columns.pop()
    if repeated := [column for index, column in enumerate(columns) if column and column in columns[:index]]:
        raise TaskError(f"the header on line {header_line} of {name} has two columns named {repeated[0]!r}. "
                        f"{_TITLE_ADVICE}")
    # A first column without a name is the row index that pandas and R write.
    unnamed = [index for index, column in enumerate(columns) if index and not column]
    for number, cells in records:
        if len(cells) != len(columns) or unnamed:
            extra = [cells[index] for index in unnamed if index < len(cells)] + cells[len(columns):]
            if len(cells) < len(columns) or not _is_blank(extra):
                raise TaskError(f"line {number} of {name} has {len(cells)} fields, but the header on line {header_line}"
                                f" names {sum(map(bool, columns))} columns: {columns!r:.200}. A field that contains "
                                f"the delimiter needs quotes. {_TITLE_ADVICE}")
        if cells == header and len(columns) > 1:  # Concatenated files repeat it.
            continue
        if decimal_comma:
            cells[:] = [cell.translate(_TO_POINT) if _COMMA_NUMBER.fullmatch(cell) else cell for cell in cells]
        row = Row(zip(columns, cells, strict=False))
        if unnamed:
            del row[""]
            if not columns[0]:
                row[""] = cells[0]
        yield number, row
