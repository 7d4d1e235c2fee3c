"""Turns a byte range of an input object into lines: decompression, decoding and line endings."""
import codecs
import io
import itertools
import re
import zlib
from collections.abc import Callable, Iterator
from typing import Any

from . import TaskError

# Yields an object's bytes from one offset up to another.
Reader = Callable[[int, int], Iterator[bytes]]

LINE_CHARACTERS_MAX = 64 << 20
_CHUNK_BYTES = 1 << 20
_HEAD_BYTES = 265  # Up to the end of tar's magic number.
_COMPRESSION_LAYERS_MAX = 3
_COMPRESSIONS = {"gzip": rb"\x1f\x8b\x08", "bzip2": rb"BZh[1-9](1AY&SY|\x17rE8P\x90)", "xz": rb"\xfd7zXZ\x00"}
_UNSUPPORTED = {"ZIP": rb"PK\x03\x04", "Zstandard": rb"\x28\xb5\x2f\xfd", "7z": rb"7z\xbc\xaf\x27\x1c",
                "tar": rb"(?s).{257}ustar(\x0000|  \x00)", "RAR": rb"Rar!\x1a\x07", "LZ4": rb"\x04\x22\x4d\x18",
                "Snappy": rb"\xff\x06\x00\x00sNaPpY", "compress (.Z)": rb"\x1f\x9d", "Parquet": rb"PAR1\x15",
                "Avro": rb"Obj\x01", "SequenceFile": rb"SEQ\x06"}
# UTF-32 comes first, because its little-endian mark starts with that of UTF-16.
_BYTE_ORDER_MARKS = {"utf-32-le": codecs.BOM_UTF32_LE, "utf-32-be": codecs.BOM_UTF32_BE, "utf-8": codecs.BOM_UTF8,
                     "utf-16-le": codecs.BOM_UTF16_LE, "utf-16-be": codecs.BOM_UTF16_BE}
# In these encodings a decoder can start after any 0x0A byte.
_SPLITTABLE = re.compile(r"utf-8|ascii|iso8859-\d+|cp125\d")
# Valid text never decodes to a lone surrogate, so one can mark invalid bytes.
_INVALID = "\udcff"
codecs.register_error("sandstore-mark", lambda error: (_INVALID, getattr(error, "end", 0)))


class _ChunkFile(io.RawIOBase):
    def __init__(self, chunks: Iterator[bytes]) -> None:
        self._chunks = chunks
        self._rest = memoryview(b"")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        if not self._rest:
            self._rest = memoryview(next(filter(None, self._chunks), b""))
        count = min(len(buffer), len(self._rest))
        buffer[:count] = self._rest[:count]
        self._rest = self._rest[count:]
        return count


def _peek(chunks: Iterator[bytes]) -> tuple[bytes, Iterator[bytes]]:
    """Returns the first bytes, and an iterator over all bytes."""
    first = b""
    while len(first) < _HEAD_BYTES and (chunk := next(chunks, None)) is not None:
        first += chunk
    return first[:_HEAD_BYTES], itertools.chain([first], chunks)


def _compression_of(head: bytes) -> str | None:
    return next((name for name, magic in _COMPRESSIONS.items() if re.match(magic, head)), None)


def _decompress(name: str, compression: str, chunks: Iterator[bytes]) -> Iterator[bytes]:
    errors: tuple[type[Exception], ...] = (OSError, EOFError, zlib.error)
    source = io.BufferedReader(_ChunkFile(chunks))
    file: io.BufferedIOBase
    # Python can be built without some of these modules.
    if compression == "gzip":
        import gzip
        file = gzip.GzipFile(fileobj=source)
    elif compression == "bzip2":
        import bz2
        file = bz2.BZ2File(source)
    else:
        import lzma
        file = lzma.LZMAFile(source)
        errors += (lzma.LZMAError,)
    try:
        while chunk := file.read(_CHUNK_BYTES):
            yield chunk
    except errors as error:
        raise TaskError(f"cannot read {name}: the {compression} data is damaged or truncated ({error})") from None


def _encoding_of(head: bytes, declared: str | None) -> str:
    for encoding, mark in _BYTE_ORDER_MARKS.items():
        if head.startswith(mark):
            return encoding
    declared = declared and codecs.lookup(declared).name
    if declared in (None, "utf-16"):
        # Without a mark, UTF-16 shows in the zero bytes of its first ASCII characters (RFC 4627, section 3).
        if re.match(rb"([\t\n\r -~]\0){2}", head):
            return "utf-16-le"
        if re.match(rb"(\0[\t\n\r -~]){2}", head):
            return "utf-16-be"
    return {"utf-16": "utf-16-le", "utf-32": "utf-32-le", "utf-8-sig": "utf-8"}.get(declared or "", declared or "utf-8")


def _whole_lines(chunks: Iterator[bytes], start: int, end: int) -> Iterator[bytes]:
    """Keeps the lines whose first byte is in [start, end). The chunks begin one byte before `start`, or at 0."""
    offset = max(start - 1, 0)
    started = start == 0
    for chunk in chunks:
        first = 0
        if not started:
            first = chunk.find(b"\n") + 1
            started = first > 0
            if offset + (first or len(chunk)) >= end:
                return
        if started:
            last = chunk.find(b"\n", max(end - 1 - offset, 0))
            if last >= 0:
                yield chunk[first:last + 1]
                return
            yield chunk[first:]
        offset += len(chunk)


def place_of(name: str, start: int, number: int) -> str:
    """Names a line for an error message. A split does not know how many lines precede it."""
    return f"line {number} of {name}" + (f", counted from byte {start}" if start else "")


def _decode(name: str, start: int, chunks: Iterator[bytes], encoding: str, replace: bool) -> Iterator[str]:
    decoder = io.IncrementalNewlineDecoder(codecs.getincrementaldecoder(encoding)("sandstore-mark"), translate=True)
    number = 1
    pending = ""
    for chunk in itertools.chain(chunks, [None]):
        text = decoder.decode(chunk or b"", final=chunk is None)
        if _INVALID in text or "\0" in text:
            if not replace:
                index = min(found for found in (text.find(_INVALID), text.find("\0")) if found >= 0)
                what = "a NUL character" if text[index] == "\0" else f"bytes that are not valid {encoding}"
                place = place_of(name, start, number + text.count("\n", 0, index))
                raise TaskError(f"{place} contains {what}. Name the encoding with --encoding (for example cp1252), "
                                "or accept the loss with --invalid-bytes=replace.")
            text = text.replace(_INVALID, "\ufffd").replace("\0", "\ufffd")
        lines = text.split("\n")
        lines[0] = pending + lines[0]
        if len(lines[0]) > LINE_CHARACTERS_MAX:
            raise TaskError(f"{place_of(name, start, number)} is longer than {LINE_CHARACTERS_MAX} characters")
        pending = lines.pop()
        number += len(lines)
        # Concatenated files have a byte-order mark wherever one of them started.
        yield from (line.lstrip("\ufeff") for line in lines)
    if last := pending.lstrip("\ufeff"):
        yield last


def read_lines(name: str, read: Reader, size: int, start: int, end: int, encoding: str | None = None,
               replace: bool = False) -> Iterator[str]:
    """Yields the lines that start in the byte range [start, end) of an object, without their line endings.

    If the object cannot be split (it is compressed, or UTF-16), the range that starts at 0 gets all its lines and the
    others get none. Raises TaskError if the content is not text.
    """
    head, chunks = _peek(read(0, size if start == 0 else min(size, _HEAD_BYTES)))
    if not _compression_of(head) and _SPLITTABLE.fullmatch(_encoding_of(head, encoding)):
        chunks = _whole_lines(read(start - 1, size) if start else chunks, start, end)
    elif start:
        return
    for _ in range(_COMPRESSION_LAYERS_MAX):
        if compression := _compression_of(head):
            head, chunks = _peek(_decompress(name, compression, chunks))
    for kind, magic in _UNSUPPORTED.items():
        if re.match(magic, head):
            raise TaskError(f"cannot read {name}: {kind} files are not supported. Use plain text, gzip, bzip2 or xz.")
    yield from _decode(name, start, chunks, _encoding_of(head, encoding), replace)
