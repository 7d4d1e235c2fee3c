"""Judges the requests of a scenario, and prints them."""
import math
import re

from held_faults.faults import FAULTS
from held_faults.result import Result, Sample

P99_RATIO_MAX = 3
ERRORS_PER_CLIENT_MAX = 3


def percentile_s(samples: list[Sample], share: float) -> float:
    return sorted(sample.took_s for sample in samples)[math.ceil(share * len(samples)) - 1] if samples else 0


def failures(samples: list[Sample]) -> int:
    return sum(bool(sample.error) for sample in samples)


def phases(result: Result, samples: list[Sample]) -> tuple[list[Sample], list[Sample], list[Sample]]:
    """Returns the requests that ended before the fault, those of the grace period, and those that count."""
    before = [sample for sample in samples if sample.began_s + sample.took_s < 0]
    later = [sample for sample in samples if sample.began_s + sample.took_s >= 0]
    return (before, [sample for sample in later if max(0, sample.began_s) < result.counted_from_s],
            [sample for sample in later if max(0, sample.began_s) >= result.counted_from_s])


def by_operation(result: Result) -> dict[tuple[str, str], list[Sample]]:
    groups: dict[tuple[str, str], list[Sample]] = {}
    for sample in sorted(result.samples):
        groups.setdefault((sample.client, sample.operation), []).append(sample)
    return groups


def flaw_of(result: Result, samples: list[Sample]) -> str:
    """Judges the samples of one client's operation. Returns an empty string if they pass."""
    scenario = result.scenario
    before, _, counted = phases(result, samples)
    if samples[0].operation in FAULTS[scenario.fault].may_fail:
        return ""
    if failures(counted):
        return "failed"
    if not scenario.timed:
        return ""
    if failures(before):
        return "failed before the fault"
    if not counted:
        return "stalled"
    if scenario.victims > 1:
        return ""
    limit_s = max(scenario.latency_floor_s, P99_RATIO_MAX * percentile_s(before, 0.99))
    return "slow" if percentile_s(counted, 0.99) > limit_s else ""


def request_problems(result: Result) -> list[str]:
    flaws: dict[str, dict[str, list[str]]] = {}
    for (client, operation), samples in by_operation(result).items():
        if flaw := flaw_of(result, samples):
            flaws.setdefault(flaw, {}).setdefault(client, []).append(operation)
    return [f"{flaw}: " + ", ".join(f"{client} {'/'.join(operations)}" for client, operations in clients.items())
            for flaw, clients in sorted(flaws.items())]


def figures(samples: list[Sample]) -> str:
    return f"{failures(samples):>4}/{len(samples):<4}" + "".join(f"{percentile_s(samples, share) * 1000:6.0f}"
                                                                for share in (0.5, 0.99, 1))


def error_lines(result: Result) -> list[str]:
    """The first distinct errors of each client among the requests that are judged."""
    before, _, counted = phases(result, sorted(result.samples, key=lambda sample: (sample.client, sample.began_s)))
    distinct: dict[str, dict[str, Sample]] = {}
    for sample in counted + before:
        if sample.error and sample.operation not in FAULTS[result.scenario.fault].may_fail:
            distinct.setdefault(sample.client, {}).setdefault(re.sub(r"\w*\d\w*", "", sample.error)[:80], sample)
    return [f"{sample.began_s:+.1f}s {sample.client} {sample.operation}: {sample.error}"
            for errors in distinct.values() for sample in list(errors.values())[:ERRORS_PER_CLIENT_MAX]]


def report(result: Result, all_rows: bool) -> str:
    rows = [f"{' '.join(name):<18}|{' |'.join(map(figures, phases(result, samples)))} {flaw_of(result, samples)}"
            for name, samples in by_operation(result).items() if all_rows or flaw_of(result, samples)]
    titles = ("before the fault", "grace period", f"from {result.counted_from_s:.1f} s")
    header = [" " * 18 + "".join(f"| {title:<27}" for title in titles),
              f"{'latency in ms':<18}" + "| failed     p50   p99   max " * len(titles)]
    lines = [f"{'FAILED' if result.problems else 'ok'}: {result.scenario.name}", *result.notes,
             *(header + rows if rows else []), *error_lines(result), *(f"PROBLEM {text}" for text in result.problems)]
    return "\n  ".join(line.rstrip() for line in lines)
