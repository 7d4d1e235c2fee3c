"""Input as people save it gives the same lines as clean input."""
import bz2
import codecs
import gzip
import lzma
import random
import tarfile

import pytest

from sandstore_workers.task import TaskError, lines

LINES = ["The café", "", "naïve 日本語 😀", "form\x0cfeed and\u2028separator", "last"]
TEXT = "\n".join(LINES) + "\n"
CLEAN = TEXT.encode()
CRLF = TEXT.replace("\n", "\r\n")
VARIANTS = {
    "clean": CLEAN,
    "bom": codecs.BOM_UTF8 + CLEAN,
    "crlf": CRLF.encode(),
    "cr": TEXT.replace("\n", "\r").encode(),
    "no final newline": CLEAN[:-1],
    "concatenated boms": b"".join(codecs.BOM_UTF8 + line.encode() + b"\n" for line in LINES),
    "utf-16-le": codecs.BOM_UTF16_LE + CRLF.encode("utf-16-le"),
    "utf-16-be": codecs.BOM_UTF16_BE + TEXT.encode("utf-16-be"),
    "utf-16-le without bom": TEXT.encode("utf-16-le"),
    "utf-16-be without bom": TEXT.encode("utf-16-be"),
    "utf-32": TEXT.encode("utf-32"),
    "gzip": gzip.compress(CLEAN),
    "gzip members": gzip.compress(CLEAN[:8]) + gzip.compress(CLEAN[8:]),
    "gzip twice": gzip.compress(gzip.compress(CLEAN)),
    "gzip of utf-16": gzip.compress(CRLF[:-2].encode("utf-16")),
    "bzip2": bz2.compress(CLEAN),
    "xz": lzma.compress(CLEAN),
}


def read(data, split=1 << 20, chunk=1 << 20, **options):
    def reader(start, end):
        return (data[at:min(at + chunk, end)] for at in range(start, end, chunk))

    size = len(data)
    return [line for start in range(0, size, split)
            for line in lines.read_lines("s3://b/k", reader, size, start, min(start + split, size), **options)]


@pytest.mark.parametrize("name", VARIANTS)
def test_variant_gives_the_same_lines_wherever_it_is_cut(name):
    for split in (1, 2, 3, 7, 20, 1000):
        for chunk in (1, 5, 1000):
            assert read(VARIANTS[name], split, chunk) == LINES, (split, chunk)


def test_random_splits_yield_each_line_once():
    generator = random.Random(1)
    for _ in range(500):
        data = "".join(generator.choices(["a", "é", "\n", "\r\n", "\r"], k=generator.randrange(30))).encode()
        assert read(data, generator.randint(1, 9), generator.randint(1, 9)) == [
            line.decode() for line in data.splitlines()]


@pytest.mark.parametrize("data", [codecs.BOM_UTF8, codecs.BOM_UTF16_LE, gzip.compress(b""), bz2.compress(b"")])
def test_empty_text_has_no_lines(data):
    assert read(data) == []


@pytest.mark.parametrize(("data", "message"), [
    (b"good\ncaf\xe9\n", "line 2 of s3://b/k contains bytes that are not valid utf-8.*--encoding"),
    (b"cut \xe6\x97", "line 1 .* not valid utf-8"),
    (b"one\ntwo\n\0\0\0", "line 3 .* NUL"),
    ("ab".encode("utf-16") + b"c", "not valid utf-16-le"),
    (gzip.compress(CLEAN)[:-5], "gzip data is damaged or truncated"),
    (gzip.compress(CLEAN) + b"garbage", "gzip data is damaged"),
    (lzma.compress(CLEAN)[:40] + b"x" * 99, "xz data is damaged"),
    (b"PK\x03\x04 archive", "ZIP files are not supported"),
])
def test_content_that_is_not_text_is_refused(data, message):
    with pytest.raises(TaskError, match=message):
        read(data)


def test_options_accept_other_bytes():
    assert read(b"caf\xe9 \x80\n", encoding="cp1252") == ["café €"]
    assert read(codecs.BOM_UTF8 + CLEAN, split=4, encoding="cp1252") == LINES
    assert read("日本\n語".encode("utf-16-le"), split=2, encoding="UTF-16") == ["日本", "語"]
    assert read(b"caf\xe9 \0\n", replace=True) == ["caf\ufffd \ufffd"]


def test_endless_line_is_refused(monkeypatch):
    monkeypatch.setattr(lines, "LINE_CHARACTERS_MAX", 100)
    with pytest.raises(TaskError, match="line 2 .* longer than 100"):
        read(b"a\n" + b"x" * 200, chunk=30)


@pytest.mark.parametrize(("data", "kind"), [
    (tarfile.TarInfo("a.log").tobuf(tarfile.GNU_FORMAT), "tar"), (b"PAR1\x15\x04", "Parquet"),
    (gzip.compress(tarfile.TarInfo("a.log").tobuf(tarfile.PAX_FORMAT), mtime=0), "tar"),
], ids=["tar", "parquet", "tar.gz"])
def test_container_is_refused_even_if_invalid_bytes_are_accepted(data, kind):
    with pytest.raises(TaskError, match=f"{kind} files are not supported"):
        read(data, chunk=100, replace=True)


@pytest.mark.parametrize("compress", [gzip.compress, bz2.compress, lzma.compress])
def test_no_damaged_byte_or_truncation_loses_lines(compress):
    stream = compress(CLEAN)
    assert read(stream * 3 + bytes(8), chunk=7) == LINES * 3
    for at in range(len(stream)):
        damaged = stream[:at] + bytes([stream[at] ^ 0xFF]) + stream[at + 1:]
        for data in (stream + damaged + stream, stream * 2 + damaged, stream * 2 + stream[:max(at, 1)]):
            try:
                assert read(data, replace=True) == LINES * 3
            except TaskError as error:
                assert "s3://b/k" in str(error)
