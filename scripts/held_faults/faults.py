"""The faults. Each is a generator that breaks something, yields its description, and then heals what can be healed."""
import contextlib
import signal
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial

import harness

from held_faults.connection import HTTP_PORT
from held_faults.namespaces import execute
from held_faults.result import GRACE_S
from held_faults.system import Node, System

SLOW_DISK_DELAY_MS = 200
LOSS_PER_MILLE = 200
NARROW_LINK_KILOBITS = 500
PROBATION_GRACE_S = 30
CLOCK_OFFSET_MS = 45 * 86_400_000


@dataclass(frozen=True)
class Target:
    system: System
    victim: Node
    counterpart: Node  # A follower if the victim leads, and otherwise the leader.
    follower: Node  # Neither of the two.
    degree: float = 1  # Scales a partial fault.


def frozen(target: Target) -> Iterator[str]:
    target.victim.process.child.send_signal(signal.SIGSTOP)
    yield "is frozen"
    target.victim.process.child.send_signal(signal.SIGCONT)


def unplugged(target: Target) -> Iterator[str]:
    with target.victim.host.dropping(input="iifname eth0", output="oifname eth0"):
        yield "is unplugged"


def isolated(target: Target) -> Iterator[str]:
    peers = ", ".join(node.host.address for node in target.system.nodes if node is not target.victim)
    with target.victim.host.dropping(input=f"ip saddr {{ {peers} }}", output=f"ip daddr {{ {peers} }}"):
        yield "reaches clients but no other node"


def cut_link(target: Target) -> Iterator[str]:
    one, other = target.victim.host, target.follower.host
    with one.dropping(input=f"ip saddr {other.address}"), other.dropping(input=f"ip saddr {one.address}"):
        yield f"has no link to {target.follower.name}"


def one_way(target: Target) -> Iterator[str]:
    """Dropping all packets of one direction would stall TCP in both, like cut_link()."""
    match = f"ip saddr {target.victim.host.address} tcp dport {target.system.peer_port}"
    with target.counterpart.host.dropping(input=match):
        yield f"cannot send on its own connections to {target.counterpart.name}"


def debug_fault(name: str, value: int, target: Target) -> Iterator[str]:
    target.victim.connect(HTTP_PORT).call("POST", "/debug/faults", {name: value})
    yield f"has {name}={value}"
    target.victim.connect(HTTP_PORT).call("POST", "/debug/faults", {name: 0})


def hung_disk(target: Target) -> Iterator[str]:
    with target.victim.disk.hung():
        yield "has a disk on which writes block"


def full_disk(target: Target) -> Iterator[str]:
    with target.victim.disk.full():
        yield "has a full disk"


def lost_disk(target: Target) -> Iterator[str]:
    target.victim.disk.fail()
    yield "gets EIO from its only disk"


def lost_chunk_disk(target: Target) -> Iterator[str]:
    target.victim.chunk_disks[0].fail()
    yield "gets EIO from one of its chunk disks"


def restart(target: Target) -> Iterator[str]:
    status, took_s = target.victim.process.terminate(harness.PATIENCE_S)
    target.system.start([target.victim])
    yield f"was restarted (exit status {status}, {took_s:.1f} s after SIGTERM)"


def all_full(target: Target) -> Iterator[str]:
    with contextlib.ExitStack() as stack:
        for node in target.system.nodes:
            stack.enter_context(node.disk.full())
        target.system.exhaust_logs()
        yield "and all other nodes have full disks"


def stalling(stalled_s: float, running_s: float, target: Target) -> Iterator[str]:
    child, healed = target.victim.process.child, threading.Event()
    stalled_s *= target.degree

    def stall() -> None:
        while not healed.is_set():
            for number, seconds in (signal.SIGSTOP, stalled_s), (signal.SIGCONT, running_s):
                child.send_signal(number)
                healed.wait(seconds)

    thread = threading.Thread(target=stall, daemon=True)
    thread.start()
    yield f"is frozen for {stalled_s:g} s after every {running_s:g} s"
    healed.set()
    thread.join()


def lossy(target: Target) -> Iterator[str]:
    """The sender's TCP would learn of a packet that is dropped on output."""
    per_mille = min(999, round(LOSS_PER_MILLE * target.degree))
    with target.victim.host.dropping(input=f"iifname eth0 numgen random mod 1000 < {per_mille}"):
        yield f"loses {per_mille / 10:g} % of the packets that it receives"


def narrow_link(target: Target) -> Iterator[str]:
    kilobits = round(NARROW_LINK_KILOBITS / target.degree)
    queue = [*target.victim.host.prefix, "tc", "qdisc"]
    execute(*queue, "add", "dev", "eth0", "root", "tbf", "rate", f"{kilobits}kbit", "burst", "10kb", "latency", "400ms")
    yield f"sends at most {kilobits} kbit/s"
    execute(*queue, "del", "dev", "eth0", "root")


def slow_disk(target: Target) -> Iterator[str]:
    return debug_fault("disk_delay_ms", round(SLOW_DISK_DELAY_MS * target.degree), target)


@dataclass(frozen=True)
class Fault:
    hold: Callable[[Target], Iterator[str]]
    portable: bool = True  # It needs no feature of Sandstore.
    block_devices: bool = False
    chunk_disks: int = 0
    fatal: bool = False  # The victim may exit.
    planned: bool = False  # There is no grace period, and nothing for /health to name.
    cluster_wide: bool = False
    has_degrees: bool = False  # It can also be held on several nodes.
    grace_s: float = GRACE_S
    may_fail: tuple[str, ...] = ()  # Operations that are reported but not judged.


FAULTS = {
    "frozen": Fault(frozen),
    "unplugged": Fault(unplugged),
    "isolated": Fault(isolated),
    "cut-link": Fault(cut_link),
    "one-way": Fault(one_way),
    "starved": Fault(partial(stalling, 0.4, 0.05), has_degrees=True, grace_s=PROBATION_GRACE_S),
    "flapping": Fault(partial(stalling, 4, 7), has_degrees=True, grace_s=PROBATION_GRACE_S),
    "lossy": Fault(lossy, has_degrees=True, grace_s=PROBATION_GRACE_S),
    "narrow-link": Fault(narrow_link, has_degrees=True, grace_s=PROBATION_GRACE_S),
    "slow-disk": Fault(slow_disk, portable=False, has_degrees=True),
    "hung-disk": Fault(hung_disk, block_devices=True),
    "full-disk": Fault(full_disk),
    "lost-disk": Fault(lost_disk, block_devices=True, fatal=True),
    "lost-chunk-disk": Fault(lost_chunk_disk, portable=False, chunk_disks=2),
    "clock-ahead": Fault(partial(debug_fault, "wall_clock_offset_ms", CLOCK_OFFSET_MS), portable=False),
    "clock-behind": Fault(partial(debug_fault, "wall_clock_offset_ms", -CLOCK_OFFSET_MS), portable=False),
    "restart": Fault(restart, planned=True),
    "all-full": Fault(all_full, cluster_wide=True, may_fail=("put", "watch")),
}


def parse_faults(text: str) -> list[str]:
    names = list(FAULTS if text == "all" else dict.fromkeys(text.split(",")))
    if unknown := [name for name in names if name not in FAULTS]:
        raise ValueError(f"unknown fault {', '.join(unknown)}; expected all, or some of {', '.join(FAULTS)}")
    return names


def victims_of(fault: str, wanted: str) -> list[str]:
    if FAULTS[fault].cluster_wide:
        return ["any"]
    return ["leader", "follower"] if wanted == "both" else [wanted]
