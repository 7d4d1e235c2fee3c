"""The settings of a scenario, and what it observed. Times are in seconds from the start of the fault."""
import json
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import NamedTuple

GRACE_S = 5.0


@dataclass(frozen=True)
class Scenario:
    fault: str
    victim: str  # "leader", "follower", or "any" where roles make no difference.
    system: str = "sandstore"
    hold_s: float = 20
    baseline_s: float = 5
    timed: bool = True  # False: wait for events instead of `hold_s`, with long timeouts, and ignore latency.
    latency_floor_s: float = 0.15  # A p99 below this passes, whatever it was before the fault.
    clients: tuple[str, ...] = ()  # Empty: all.
    node_flags: tuple[str, ...] = ()
    degree: float = 1
    victims: int = 1  # With more, only failures are judged.
    nodes: int = 0  # Of Sandstore. 0: its usual size.

    @property
    def name(self) -> str:
        pattern = "" if (self.degree, self.victims) == (1, 1) else f"-{self.degree:g}-on-{self.victims}"
        return f"{self.system}-{self.fault}-{self.victim}{pattern}" + (f"-of-{self.nodes}" if self.nodes else "")


class Sample(NamedTuple):
    client: str
    operation: str
    began_s: float
    took_s: float
    error: str  # Empty: success.


@dataclass
class Result:
    scenario: Scenario
    completed: bool = False  # The fault was held to its end, so the samples are valid.
    counted_from_s: float = GRACE_S
    problems: list[str] = field(default_factory=list)  # Empty: passed.
    notes: list[str] = field(default_factory=list)
    samples: list[Sample] = field(default_factory=list)

    def save(self, path: Path) -> None:
        path.write_text(json.dumps(asdict(self)))

    @staticmethod
    def load(path: Path) -> "Result":
        fields = json.loads(path.read_text())
        return Result(**fields | {"scenario": Scenario(**fields["scenario"]),
                                  "samples": [Sample(*sample) for sample in fields["samples"]]})
