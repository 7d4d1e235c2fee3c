"""Frames and protobuf by hand, for tests that say what no client would."""
import io
import struct

HEADER_BYTES = 24


def crc32c_table():
    for byte in range(256):
        for _ in range(8):
            byte = byte >> 1 ^ (0x82F63B78 if byte & 1 else 0)
        yield byte


TABLE = list(crc32c_table())


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc = TABLE[(crc ^ byte) & 0xFF] ^ crc >> 8
    return crc ^ 0xFFFFFFFF


def frame(body, payload=b"", magic=b"SAND", version=1, body_length=None, payload_length=None, crc_xor=0):
    """docs/reference/formats.md, "Frame"."""
    head = magic + struct.pack("<BBHII", version, 0, 0, len(body) if body_length is None else body_length,
                               len(payload) if payload_length is None else payload_length)
    crc = crc32c(head + body) ^ crc_xor
    return head + struct.pack("<II", crc, crc32c(payload)) + body + payload


def varint(value):
    out = b""
    while value > 0x7F:
        out += bytes([value & 0x7F | 0x80])
        value >>= 7
    return out + bytes([value])


def field(number, content):
    if isinstance(content, int):
        return varint(number << 3) + varint(content)
    return varint(number << 3 | 2) + varint(len(content)) + content


def fields_of(message):
    """Number -> an integer or bytes; of a repeated field the last."""
    return dict(pairs_of(message))


def repeated(message, number):
    return [value for key, value in pairs_of(message) if key == number]


def pairs_of(message):
    rest = io.BytesIO(message)

    def number():
        byte = rest.read(1)[0]
        return byte if byte < 0x80 else byte & 0x7F | number() << 7
    while rest.tell() < len(message):
        tag = number()
        yield tag >> 3, number() if tag & 7 == 0 else rest.read({1: 8, 5: 4}.get(tag & 7) or number())
