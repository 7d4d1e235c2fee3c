"""Turns a byte range of an input object into lines: splitting, decoding and line endings."""
import codecs
import io
import itertools
import re
from collections.abc import Callable, Iterator

from . import TaskError
from .compression import HEAD_BYTES, check_header, compression_of, peek, uncompressed

# Yields an object's bytes from one offset up to another.
Reader = Callable[[int, int], Iterator[bytes]]

LINE_CHARACTERS_MAX = 64 << 20
# UTF-32 comes first, because its little-endian mark starts with that of UTF-16.
_BYTE_ORDER_MARKS = {"utf-32-le": codecs.BOM_UTF32_LE, "utf-32-be": codecs.BOM_UTF32_BE, "utf-8": codecs.BOM_UTF8,
                     "utf-16-le": codecs.BOM_UTF16_LE, "utf-16-be": codecs.BOM_UTF16_BE}
# In these encodings a decoder can start after any 0x0A byte.
_SPLITTABLE = re.compile(r"utf-8|ascii|iso8859-\d+|cp125\d")
# Valid text never decodes to a lone surrogate, so one can mark invalid bytes.
_INVALID = "\udcff"
codecs.register_error("sandstore-mark", lambda error: (_INVALID, getattr(error, "end", 0)))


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


def _decode(name: str, start: int, chunks: Iterator[bytes], encoding: str, replace: bool) -> Iterator[list[str]]:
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
        marked = "\ufeff" in text or (lines and lines[0].startswith("\ufeff"))
        yield [line.lstrip("\ufeff") for line in lines] if marked else lines
    if last := pending.lstrip("\ufeff"):
        yield [last]


def read_lines(name: str, read: Reader, size: int, start: int, end: int, encoding: str | None = None,
               replace: bool = False) -> Iterator[str]:
    """Returns the lines that start in the byte range [start, end) of an object, without their line endings.

    If the object cannot be split (it is compressed, or UTF-16), the range that starts at 0 gets all its lines and the
    others get none. Raises TaskError if the content is not text.
    """
    first, chunks = peek(read(0, size if start == 0 else min(size, HEAD_BYTES)))
    if not compression_of(first) and _SPLITTABLE.fullmatch(_encoding_of(first, encoding)):
        chunks = _whole_lines(read(start - 1, size) if start else chunks, start, end)
    elif start:
        return iter(())
    head, chunks = uncompressed(name, first, chunks)
    encoding = _encoding_of(head, encoding)
    if not encoding.startswith(("utf-16", "utf-32")):
        check_header(name, first)
    return itertools.chain.from_iterable(_decode(name, start, chunks, encoding, replace))
