"""Three or four nodes with many tiny chunks on two drives each, and what the leader spends on each event of their life.

cost_test.py compares the counts at two sizes, and bench/reference multiplies them up."""
import dataclasses
import os
import re
import shutil
import subprocess
import time
from collections.abc import Callable
from typing import Any

import harness

LOAD = os.path.join(harness.BINARY_DIR, "bench", "chunk_load")
LISTED = "sandstore_mover_listed_chunks_total"


def metric(node: Any, name: str) -> float:
    return sum(map(float, re.findall(rf"^{name}(?:{{.*}})? (\S+)$", node.get("/metrics")[1].decode(), re.M)))


@dataclasses.dataclass
class Cost:
    seconds: float
    listed: float  # Chunks that a leader has listed on all nodes.
    rows: float  # Of the root state, read by all nodes that kept running.


class ChunkEvents:
    def __init__(self, cluster: Any, patience_s: float = harness.PATIENCE_S) -> None:
        self.cluster, self.patience_s, self.chunks = cluster, patience_s, 0
        for node in cluster.nodes:
            drives = [f"{node.data_dir}-drive-{number}" for number in (1, 2)]
            for drive in drives:
                os.mkdir(drive)
            node.flags["chunk-dirs"] = ",".join(drives)
        cluster.start().await_ready()

    def grow_to(self, chunks: int) -> None:
        subprocess.run([LOAD, self.cluster.await_leader().address, str(chunks - self.chunks)], check=True)
        self.chunks = chunks
        self.cluster.sandstore("cluster", "transfer")  # A new leader counts at once.
        self.await_intact()

    def report(self) -> dict[str, Any]:
        leader = self.cluster.leader()
        return (leader and leader.status() or {}).get("copies") or {}

    def wait(self, what: str, happened: Callable[[], object]) -> None:
        harness.wait_until(what, happened, self.patience_s)

    def await_intact(self) -> None:
        def is_intact() -> bool:
            report = self.report()
            counted = report.get("current") and report["chunks"] == self.chunks
            return bool(counted and report["fewer"] == 0 and report["to_make"] == 0)
        self.wait("all replicas are counted", is_intact)

    def follower(self) -> Any:
        leader = self.cluster.await_leader()
        return next(node for node in reversed(self.cluster.nodes) if node is not leader)

    def cost_of(self, event: Callable[[], None], restarted: Any = None) -> Cost:
        def total(name: str) -> float:
            return sum(metric(node, name) for node in self.cluster.nodes if node is not restarted)
        listed, rows, began = total(LISTED), total("sandstore_state_reads_total"), time.monotonic()
        event()
        return Cost(time.monotonic() - began, total(LISTED) - listed, total("sandstore_state_reads_total") - rows)

    def start(self, node: Any) -> Cost:
        """Restarts the node, until it is ready."""
        def restart() -> None:
            node.start()
            self.wait(f"{node.node_id} is ready", node.ready)
        node.terminate(self.patience_s)
        return self.cost_of(restart, node)

    def await_next_stop(self, restarted: Any) -> Cost:
        """After a restart: until another node may be stopped."""
        other = next(node for node in self.cluster.nodes if node is not restarted)
        return self.cost_of(lambda: self.wait("the next node may be stopped",
                                              lambda: other.get("/health?maintenance")[0] == 200), restarted)

    def restart(self) -> Cost:
        """From stopping a follower until the next node may be stopped."""
        node = self.follower()

        def event() -> None:
            self.start(node)
            self.await_next_stop(node)
        return self.cost_of(event, node)

    def election(self) -> Cost:
        """Until the new leader knows the cluster's health."""
        def event() -> None:
            old = self.cluster.await_leader()
            assert self.cluster.sandstore("cluster", "transfer").returncode == 0
            self.cluster.await_leader(besides=old.node_id)
            self.await_intact()
        return self.cost_of(event)

    def remove_drive(self) -> Any:
        """Restarts a follower with one drive missing, and returns it."""
        node = self.follower()
        node.terminate(self.patience_s)
        drive = node.flags["chunk-dirs"].split(",")[0]
        shutil.rmtree(drive)
        os.mkdir(drive)
        node.start()
        self.wait(f"{node.node_id} answers", node.status)
        return node

    def lose_drive(self) -> tuple[Cost, Cost]:
        """Returns the costs until the first copy, and of the rest."""
        leader = self.cluster.await_leader()
        made = metric(leader, "sandstore_mover_copies_total")
        node = self.remove_drive()
        first = self.cost_of(lambda: self.wait("a copy is made",
                                               lambda: metric(leader, "sandstore_mover_copies_total") > made), node)
        return first, self.cost_of(self.await_intact, node)

    def drain(self, node: Any) -> Cost:
        def event() -> None:
            done = self.cluster.sandstore("cluster", "drain", node.node_id, timeout=self.patience_s)
            assert done.returncode == 0, done.stderr
        return self.cost_of(event)
