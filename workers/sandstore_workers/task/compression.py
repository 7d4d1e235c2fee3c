"""Recognises and decompresses input. Every byte of a compressed object must belong to an intact stream.

The standard library's file classes do not serve: they end without an error at a damaged bzip2 or xz stream that
follows an intact one.
"""
import itertools
import re
import zlib
from collections.abc import Iterator
from typing import Any

from . import TaskError

HEAD_BYTES = 265  # Up to the end of tar's magic number.
_CHUNK_BYTES = 1 << 20
_LAYERS_MAX = 3
_COMPRESSIONS = {"gzip": rb"\x1f\x8b\x08", "bzip2": rb"BZh[1-9](1AY&SY|\x17rE8P\x90)", "xz": rb"\xfd7zXZ\x00"}
_UNSUPPORTED = {"ZIP": rb"PK\x03\x04", "Zstandard": rb"\x28\xb5\x2f\xfd|[\x50-\x5f]\x2a\x4d\x18",
                "7z": rb"7z\xbc\xaf\x27\x1c", "tar": rb"(?s).{257}ustar(\x0000|  \x00)", "RAR": rb"Rar!\x1a\x07",
                "LZ4": rb"\x04\x22\x4d\x18", "Snappy": rb"\xff\x06\x00\x00sNaPpY", "compress (.Z)": rb"\x1f\x9d",
                "Parquet": rb"PAR1\x15", "Avro": rb"Obj\x01", "SequenceFile": rb"SEQ\x06",
                "LZMA": rb"\x5d\x00\x00[^\x00]", "Excel": rb"\xd0\xcf\x11\xe0\xa1\xb1"}
_PATTERNS = {kind: re.compile(magic) for kind, magic in (_COMPRESSIONS | _UNSUPPORTED).items()}
_ADVICE = {"Parquet": "Use --input-format=parquet.", "Excel": "Save the sheet as CSV.",
           "ZIP": "Unpack it, or save a spreadsheet as CSV."}
_COMPRESSED_NAME = re.compile(r"\.(gz|gzip|bz2|xz|lzma|zst|lz4|br|deflate|snappy|z|zip)$", re.IGNORECASE)
# Control characters that text does not have, or what is left of a header.
_NOT_TEXT = re.compile(rb"[\x00-\x06\x0e-\x19\x1c-\x1f]|\A(BZh[1-9]|BZ?h?\Z|\xfd)")


def peek(chunks: Iterator[bytes]) -> tuple[bytes, Iterator[bytes]]:
    """Returns the first bytes, and an iterator over all bytes."""
    first = b""
    while len(first) < HEAD_BYTES and (chunk := next(chunks, None)) is not None:
        first += chunk
    return first[:HEAD_BYTES], itertools.chain([first], chunks)


def compression_of(head: bytes) -> str | None:
    return next((kind for kind in _COMPRESSIONS if _PATTERNS[kind].match(head)), None)


def _decompressor(compression: str) -> tuple[Any, type[Exception]]:
    """Returns a decompressor for one stream, and the type of its errors. Python can be built without bz2 or lzma."""
    if compression == "gzip":
        return zlib.decompressobj(zlib.MAX_WBITS | 16), zlib.error
    if compression == "bzip2":
        import bz2
        return bz2.BZ2Decompressor(), OSError
    import lzma
    return lzma.LZMADecompressor(lzma.FORMAT_XZ), lzma.LZMAError


def _decompress(name: str, compression: str, chunks: Iterator[bytes]) -> Iterator[bytes]:
    def damaged(reason: object) -> TaskError:
        return TaskError(f"cannot read {name}: the {compression} data is damaged or truncated ({reason})")

    chunks = filter(None, chunks)
    data = next(chunks, b"")
    while data:
        stream, error_type = _decompressor(compression)
        while not stream.eof:
            try:
                output = stream.decompress(data, _CHUNK_BYTES)
            except error_type as error:
                raise damaged(error) from None
            data = getattr(stream, "unconsumed_tail", b"")
            if output:
                yield output
            elif not data and not stream.eof and not (data := next(chunks, b"")):
                raise damaged("it ends inside a stream")
        # Zeros may pad the end. Only xz allows them between streams, where they could also be an erased stream.
        padding = 0
        for chunk in itertools.chain([stream.unused_data], chunks):
            data = chunk.lstrip(b"\0")
            padding += len(chunk) - len(data)
            if data:
                break
        if data and padding and (compression != "xz" or padding % 4):
            raise damaged(f"{padding} zero bytes between two streams")


def uncompressed(name: str, head: bytes, chunks: Iterator[bytes]) -> tuple[bytes, Iterator[bytes]]:
    """Like peek(), for the content. `head` is the start of the object. Raises TaskError for an unsupported format."""
    layers = 0
    while compression := compression_of(head):
        if (layers := layers + 1) > _LAYERS_MAX:
            raise TaskError(f"cannot read {name}: it is compressed more than {_LAYERS_MAX} times")
        head, chunks = peek(_decompress(name, compression, chunks))
    for kind in _UNSUPPORTED:
        if _PATTERNS[kind].match(head):
            advice = _ADVICE.get(kind, "Use plain text, gzip, bzip2 or xz.")
            raise TaskError(f"cannot read {name}: {kind} files are not supported as text. {advice}")
    return head, chunks


def check_header(name: str, head: bytes) -> None:
    """Refuses binary content under a name such as `a.gz`, which a lenient decoder would otherwise take for text."""
    if _COMPRESSED_NAME.search(name) and not compression_of(head) and _NOT_TEXT.search(head):
        raise TaskError(f"cannot read {name}: its header is damaged or truncated, or its compression is not supported. "
                        "Use plain text, gzip, bzip2 or xz.")
