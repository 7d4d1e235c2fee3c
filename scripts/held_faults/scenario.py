"""One scenario, from the start of the cluster to the integrity check. It must run in namespaces of its own."""
import contextlib
import os
import time
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import harness

from held_faults import network
from held_faults.balancer import Balancer
from held_faults.clients import INTERVAL_S, StoreClient
from held_faults.disks import Disk
from held_faults.faults import FAULTS, Target
from held_faults.load import Load
from held_faults.result import GRACE_S, Result, Sample
from held_faults.system import System

WARM_UP_S = 4  # The leaders of new groups are spread meanwhile.
TRANSFER_SETTLES_S = 1
SUCCESSES_IN_A_ROW, COUNTED_REQUESTS = 6, 8  # For each connection, in a scenario that is not timed.


class Run:
    def __init__(self, result: Result, system_type: type[System], folder: Path, logs: Path) -> None:
        self.result, self.scenario, self.fault = result, result.scenario, FAULTS[result.scenario.fault]
        result.counted_from_s = self.fault.grace_s
        network.create_bridge()
        self.system = system_type(self.scenario, folder, logs, self.fault.block_devices)
        for node in self.system.nodes:
            node.chunk_disks = [Disk(folder / f"{node.name}-chunks-{number}", block_device=True)
                                for number in range(self.fault.chunk_disks)]
        self.stores = [store for store in self.system.stores()
                       if not self.scenario.clients or store.name in self.scenario.clients]
        deletes = int(self.scenario.hold_s / INTERVAL_S / len(StoreClient.CYCLE))
        self.load = Load(self.stores, self.system.size, self.scenario.timed,
                         spare_keys=deletes if "put" in self.fault.may_fail else 1)

    def execute(self, await_batch: Callable[[], None]) -> None:
        with contextlib.closing(self.system):
            self.system.start(self.system.nodes)
            balancer = Balancer(self.system)
            for store in self.stores:
                self.system.create(store)
            self.load.start()
            await_batch()
            time.sleep(WARM_UP_S)
            leader, first, second = self.system.assign_roles()[:3]
            victim, counterpart = (first, leader) if self.scenario.victim == "follower" else (leader, first)
            time.sleep(TRANSFER_SETTLES_S + self.scenario.baseline_s)
            self.hold(Target(self.system, victim, counterpart, second, self.scenario.degree), balancer)
            await_batch()
            self.result.problems += self.load.verify()
            self.result.problems += [f"{process.name} exited with status {process.child.returncode}"
                                     for process in self.system.processes
                                     if not process.running() and not (self.fault.fatal and process is victim.process)]

    def hold(self, target: Target, balancer: Balancer) -> None:
        result = self.result
        observer = next((node for node in self.system.nodes
                         if node not in (target.victim, target.counterpart, target.follower)), target.follower)
        earlier = self.system.complaints(observer)
        led = self.system.led_by(target.victim)

        def is_named() -> bool:
            subject = target.victim.name if self.fault.has_degrees else ""
            return (earlier is None or self.fault.planned
                    or any(line not in earlier and subject in line
                           for line in self.system.complaints(observer) or []))

        began, began_on = time.monotonic(), datetime.now(UTC)
        with contextlib.ExitStack() as held:
            for node in sorted(self.system.nodes, key=lambda node: node is not target.victim)[:self.scenario.victims]:
                description = held.enter_context(
                    contextlib.contextmanager(self.fault.hold)(replace(target, victim=node)))
                result.notes.append(f"{began_on:%T.%f} UTC: {node.name} {description}"
                                    + (f"; it led {', '.join(led)}" if led and node is target.victim else ""))
            if self.fault.cluster_wide:
                result.counted_from_s += time.monotonic() - began  # Filling the disks is no light load.
            try:
                if self.scenario.timed:
                    end = began + result.counted_from_s - GRACE_S + self.scenario.hold_s
                    time.sleep(max(1, end - time.monotonic()))
                    if not is_named():
                        result.problems.append(f"/health of {observer.name} names no new problem")
                else:
                    harness.wait_until(f"/health of {observer.name} names a new problem", is_named)
                    self.await_recovery(began)
                if self.fault.cluster_wide:  # The last nodes would otherwise leave the balancer a little later.
                    self.system.await_ready(self.system.nodes)
            except AssertionError as error:
                result.problems.append(str(error))
            result.samples = [sample._replace(began_s=sample.began_s - began) for sample in self.load.stop()
                              if sample.began_s >= began - self.scenario.baseline_s]
            if self.fault.planned:
                result.counted_from_s = 0
            result.completed = True
            if (load := os.getloadavg()[0]) > (os.cpu_count() or 1):
                result.notes.append(f"the load average is {load:.1f}, so latencies include waiting for a CPU")
            result.notes.append(f"balancer: {', '.join(balancer.changes(began_on)) or 'no change'}")
            result.notes += [f"/health of {observer.name}: {line}" for line in self.system.complaints(observer) or []]
            result.notes += self.system.diagnose(observer)

    def await_recovery(self, began: float) -> None:
        """Waits until all clients succeed repeatedly, and then for the requests that count."""
        def since(moment: float) -> list[list[Sample]]:
            return [[sample for sample in client.samples
                     if sample.began_s >= moment and sample.operation not in self.fault.may_fail]
                    for client in self.load.clients]

        def recovered() -> bool:
            return all(sum(not sample.error for sample in samples[-SUCCESSES_IN_A_ROW:]) == SUCCESSES_IN_A_ROW
                       for samples in since(began + self.result.counted_from_s))

        harness.wait_until("every client succeeds repeatedly", recovered, 2 * harness.PATIENCE_S)
        counted_from = time.monotonic()
        self.result.counted_from_s = counted_from - began
        harness.wait_until("every client makes further requests",
                           lambda: min(map(len, since(counted_from))) >= COUNTED_REQUESTS, 2 * harness.PATIENCE_S)
