"""Measures several systems in turns, and summarizes the rounds."""
import json
import os
import statistics
from collections.abc import Callable, Sequence
from typing import TypeVar

System = TypeVar("System")
Rate = TypeVar("Rate")

RECORD_VARIABLE = "BENCH_RECORD_FILE"
WARM_UP_GAIN_MIN = 0.03
WARM_UP_FLAT_WINDOWS = 3
WARM_UP_WINDOWS_MAX = 40


def measure(systems: Sequence[System], rounds: int, rate: Callable[[System, int], Rate]) -> list[list[Rate]]:
    """Returns rate(system, round) by system and round. The order rotates, so that a drift in load favours none."""
    rates: list[list[Rate]] = [[] for _ in systems]
    for number in range(rounds):
        for turn in range(len(systems)):
            index = (number + turn) % len(systems)
            rates[index].append(rate(systems[index], number))
    return rates


def warm_up(cost_of_window: Callable[[], float]) -> bool:
    """Runs windows of work until three in a row are not 3 % cheaper than the best before them.

    Returns False if that has not happened after WARM_UP_WINDOWS_MAX.
    """
    costs: list[float] = []
    while len(costs) < WARM_UP_WINDOWS_MAX:
        costs.append(cost_of_window())
        earlier, latest = costs[:-WARM_UP_FLAT_WINDOWS], costs[-WARM_UP_FLAT_WINDOWS:]
        if earlier and min(latest) >= min(earlier) * (1 - WARM_UP_GAIN_MIN):
            return True
    return False


def record(peer: str, ours: Sequence[float], theirs: Sequence[float]) -> None:
    """Passes the rates of a comparison's rounds to bench/headline, if that runs this script."""
    if path := os.environ.get(RECORD_VARIABLE):
        with open(path, "a", encoding="utf-8") as file:
            print(json.dumps({"peer": peer, "ours": ours, "theirs": theirs}), file=file)


def spread(values: Sequence[float], decimals: int = 0) -> str:
    """Formats the values as "median (min to max)"."""
    return f"{statistics.median(values):,.{decimals}f} ({min(values):,.{decimals}f} to {max(values):,.{decimals}f})"


def ratio(ours: Sequence[float], theirs: Sequence[float]) -> str:
    """Formats the spread of the ratios within each round."""
    return spread([one / other for one, other in zip(ours, theirs, strict=True)], 2)
