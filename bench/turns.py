"""Measures several systems in turns, and summarizes the rounds."""
import statistics
from collections.abc import Callable, Sequence
from typing import TypeVar

System = TypeVar("System")


def measure(systems: Sequence[System], rounds: int, rate: Callable[[System, int], float]) -> list[list[float]]:
    """Returns rate(system, round) by system and round. The order rotates, so that a drift in load favours none."""
    rates: list[list[float]] = [[] for _ in systems]
    for number in range(rounds):
        for turn in range(len(systems)):
            index = (number + turn) % len(systems)
            rates[index].append(rate(systems[index], number))
    return rates


def spread(values: Sequence[float], decimals: int = 0) -> str:
    """Formats the values as "median (min to max)"."""
    return f"{statistics.median(values):,.{decimals}f} ({min(values):,.{decimals}f} to {max(values):,.{decimals}f})"


def ratio(ours: Sequence[float], theirs: Sequence[float]) -> str:
    """Formats the spread of the ratios within each round."""
    return spread([one / other for one, other in zip(ours, theirs, strict=True)], 2)
