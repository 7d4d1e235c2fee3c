"""CSV, JSON Lines and Parquet as people save them."""
import io
from datetime import datetime

import pyarrow.parquet
import pytest

from sandstore_workers.task import TaskError
from sandstore_workers.task.readers import read_records

CLEAN = 'city,note,total\nKöln,"a, ""b""\nc",1.5\nOslo,,2\n'
ROWS = [("Köln", 'a, "b"\nc', "1.5"), ("Oslo", "", "2")]


def read(data, input_format="csv", **settings):
    settings = {"input_format": input_format, "encoding": None, "replace_invalid": False, "delimiter": None,
                "skip_lines": 0, "decimal_comma": False, **settings}
    records, _ = read_records(settings, "s3://b/k", lambda start, end: iter([data[start:end]]), len(data), 0, len(data))
    return [record for _, record in records]


@pytest.mark.parametrize(("text", "settings"), [
    (CLEAN, {}), (CLEAN.replace("\n", "\r\n"), {}), (CLEAN + ",,\n \n", {}), ("Report,,\n" + CLEAN, {"skip_lines": 1}),
    ('City ;NOTE;total;\nKöln;"a, ""b""\nc";1,5;\nOslo;;2;', {"decimal_comma": True}),
    ('sep=\t\ncity\tnote\ttotal\nKöln\t"a, ""b""\nc"\t1.5\nOslo\t\t2\n', {}),
    ('city, note, total\nKöln, "a, ""b""\nc", 1.5\nOslo, , 2\n', {}),
])
def test_saved_csv_gives_the_same_rows(text, settings):
    for encoding in ("utf-8", "utf-8-sig", "utf-16"):
        assert [(row["city"], row["note"], row["total"]) for row in read(text.encode(encoding), **settings)] == ROWS


@pytest.mark.parametrize(("text", "message"), [
    ("Report,,\n" + CLEAN, "--skip-lines"), ("Report\na;b\n1;2\n", "--skip-lines"), ("a,b\n1,2\n3\n", "line 3"),
    ('a,b\n1,"2\n3,4\n', "line 2 .* not valid CSV"), ("a,a\n1,2\n", "two columns"), ("a,b;c\n1,2;3\n", "--delimiter")])
def test_ambiguous_csv_is_refused(text, message):
    with pytest.raises(TaskError, match=message):
        read(text.encode())


def test_each_parquet_row_belongs_to_one_split():
    rows, file = [{"number": number} for number in range(10)], io.BytesIO()
    pyarrow.parquet.write_table(pyarrow.Table.from_pylist(rows), file, row_group_size=3)
    data = file.getvalue()
    for step in (50, 300, len(data)):
        splits = [read_records({"input_format": "parquet"}, "s3://b/k", lambda start, end: iter([data[start:end]]),
                               len(data), at, at + step)[0] for at in range(0, len(data), step)]
        assert [row for split in splits for _, row in split] == rows


def test_json_lines():
    assert read(b'\xef\xbb\xbf{"a":1}\r\n \r\n[2]', "jsonl") == [{"a": 1}, [2]]
    with pytest.raises(TaskError, match="line 2 of s3://b/k is not JSON"):
        read(b'{}\n{"a":', "jsonl")


def test_decimal_comma_covers_padded_numbers_and_millions():
    cells = {" 1.234 ": "1234", " -12,5 ": "-12.5", "1.234.567": "1234567", "1\xa0234,5": "1234.5",
             "10.100.200.250": "10.100.200.250", " a, b ": " a, b "}
    text = "name;amount\n" + "".join(f"x;{cell}\n" for cell in cells)
    assert [row["amount"] for row in read(text.encode(), decimal_comma=True)] == list(cells.values())


def test_spark_timestamps_outside_the_range_of_nanoseconds_keep_their_value():
    rows, file = [{"until": datetime(9999, 12, 31, 23, 59, 59, 999999)}, {"until": datetime(1600, 1, 1)}], io.BytesIO()
    pyarrow.parquet.write_table(pyarrow.Table.from_pylist(rows), file, use_deprecated_int96_timestamps=True,
                                store_schema=False)
    assert read(file.getvalue(), "parquet") == rows
