"""Counts words. A word is a run of characters between white space; case and punctuation are kept."""
from collections.abc import Iterator


def map_lines(line: str) -> Iterator[tuple[str, int]]:
    for word in line.split():
        yield word, 1


def reduce_counts(word: str, counts: list[int]) -> int:
    """Also works as the combiner."""
    return sum(counts)
