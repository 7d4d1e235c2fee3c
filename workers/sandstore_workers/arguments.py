"""Value types and a parser for argparse."""
import argparse
import math
import re
from collections.abc import Callable
from fractions import Fraction
from typing import Any

REDUCERS_MAX = 1000
SKIP_LINES_MAX = 1_000_000
INPUT_FORMATS = ("text", "csv", "jsonl", "parquet")
OUTPUT_FORMATS = ("tsv", "csv", "jsonl", "parquet")


def integer(low: int, high: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        if not re.fullmatch(r"[0-9]{1,18}", text.strip()) or not low <= int(text) <= high:
            raise argparse.ArgumentTypeError(f"expected a whole number from {low} to {high}, got {text!r}")
        return int(text)

    return parse


def size(text: str) -> int:
    found = re.fullmatch(r"([0-9]{1,18}(?:\.[0-9]{1,18})?) *(?:([KMGTP])i?)?B?", text.strip(), re.IGNORECASE)
    if not found or Fraction(found[1]) == 0 or ("." in found[1] and not found[2]):
        raise argparse.ArgumentTypeError(f"expected a size such as 500000 or 64MiB, got {text!r}")
    return math.ceil(Fraction(found[1]) * (1 << 10 * " KMGTP".index((found[2] or " ").upper())))


def encoding(text: str) -> str:
    try:
        b"a".decode(text, "replace")
    except (LookupError, ValueError):
        raise argparse.ArgumentTypeError(f"unknown text encoding {text!r}; try utf-8, utf-16 or cp1252") from None
    return text


def one_of(choices: tuple[str, ...]) -> Callable[[str], str]:
    def parse(text: str) -> str:
        if text not in choices:
            raise argparse.ArgumentTypeError(f"expected one of {', '.join(choices)}, got {text!r}")
        return text

    return parse


def delimiter(text: str) -> str:
    character = "\t" if text in ("tab", "\\t") else text
    if len(character) != 1 or character in '"\r\n\0':
        raise argparse.ArgumentTypeError(f"expected one character other than a quote, or `tab`, got {text!r}")
    return character


class _StoreOnce(argparse.Action):
    def __call__(self, parser: argparse.ArgumentParser, namespace: argparse.Namespace, values: object,
                 option_string: str | None = None) -> None:
        first = vars(namespace).setdefault("_given", {}).setdefault(self.dest, values)
        if first != values:
            raise argparse.ArgumentError(self, f"takes one value, but was given {first!r} and {values!r}")
        setattr(namespace, self.dest, values)


class Parser(argparse.ArgumentParser):
    """Refuses two values for a flag that takes one. argparse would silently drop the first."""

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self.register("action", None, _StoreOnce)
