"""The condition of each link between two clouds: the configured one, combined with the injected faults. No I/O."""
import itertools
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

# Cloud number i (from 1) has the network SUBNET.i.0/24, as in compose.yaml.
CLOUDS = ("aws", "gcp", "azure")
# One direction between two clouds, such as "aws>gcp".
LINKS = tuple(f"{source}>{target}" for source, target in itertools.permutations(CLOUDS, 2))


@dataclass(frozen=True)
class Condition:
    """Latency and jitter are round-trip times, so a link applies half. Loss and bandwidth are per direction."""

    latency_ms: float = 0
    jitter_ms: float = 0
    loss_percent: float = 0
    bandwidth_mbit: float = 0  # 0: no limit.
    cut: bool = False

    def plus(self, other: "Condition") -> "Condition":
        """The condition of a path that passes through both."""
        limits = [limit for limit in (self.bandwidth_mbit, other.bandwidth_mbit) if limit]
        loss_percent = self.loss_percent + other.loss_percent - self.loss_percent * other.loss_percent / 100
        return Condition(self.latency_ms + other.latency_ms, self.jitter_ms + other.jitter_ms, loss_percent,
                         min(limits, default=0), self.cut or other.cut)


@dataclass(frozen=True)
class Fault:
    links: list[str]
    condition: Condition
    expires_at_s: float | None = None  # On the monotonic clock; None: the fault lasts until it is removed.


def configured(environment: Mapping[str, str]) -> dict[str, Condition]:
    """Reads the settings of .env. Raises ValueError if one is not a number."""
    def number(name: str, default: float = 0) -> float:
        return float(environment.get(name) or default)

    latency_ms = number("CROSS_CLOUD_LATENCY_MS")
    return {link: Condition(number("AZURE_LATENCY_MS", latency_ms) if "azure" in link else latency_ms,
                            number("CROSS_CLOUD_JITTER_MS"), number("CROSS_CLOUD_LOSS_PERCENT"),
                            number("CROSS_CLOUD_BANDWIDTH_MBIT")) for link in LINKS}


def effective(base: Mapping[str, Condition], faults: Iterable[Fault]) -> dict[str, Condition]:
    """Raises KeyError if a fault names an unknown link."""
    conditions = dict(base)
    for fault in faults:
        for link in fault.links:
            conditions[link] = conditions[link].plus(fault.condition)
    return conditions
