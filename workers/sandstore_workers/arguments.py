"""Value types for argparse."""
import argparse
import re
from collections.abc import Callable


def integer(low: int, high: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        if not re.fullmatch(r"[0-9]{1,18}", text.strip()) or not low <= int(text) <= high:
            raise argparse.ArgumentTypeError(f"expected a whole number from {low} to {high}, got {text!r}")
        return int(text)

    return parse


def size(text: str) -> int:
    found = re.fullmatch(r"([0-9]{1,18}) ?(?:([KMG])(?:i?B)?|B)?", text.strip(), re.IGNORECASE)
    if not found or int(found[1]) == 0:
        raise argparse.ArgumentTypeError(f"expected a size such as 500000 or 64MiB, got {text!r}")
    return int(found[1]) << 10 * " KMG".index((found[2] or " ").upper())


def encoding(text: str) -> str:
    try:
        b"a".decode(text, "replace")
    except (LookupError, ValueError):
        raise argparse.ArgumentTypeError(f"unknown text encoding {text!r}; try utf-8, utf-16 or cp1252") from None
    return text
