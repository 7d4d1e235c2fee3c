"""A cluster under test, whose nodes each have their own host and disk. Its processes end with the scenario's."""
from abc import ABC, abstractmethod
from functools import partial
from pathlib import Path

import harness

from held_faults.clients import retry
from held_faults.connection import Connection
from held_faults.disks import Disk
from held_faults.network import Host
from held_faults.result import Scenario
from held_faults.stores import Store

CONTROL_TIMEOUT_S = 10


class Node:
    def __init__(self, number: int, folder: Path, logs: Path, block_device: bool) -> None:
        self.name = f"node-{number}"
        self.host = Host(number, folder)
        self.disk = Disk(folder / self.name, block_device)
        self.chunk_disks: list[Disk] = []
        self.process = harness.Process(self.name, None, logs / f"{self.name}.log")

    def connect(self, port: int) -> Connection:
        """Bypasses the balancer."""
        return Connection(port, CONTROL_TIMEOUT_S, self.host.address)


class System(ABC):
    size: int
    peer_port: int
    ready_port: int
    ready_path: str

    def __init__(self, scenario: Scenario, folder: Path, logs: Path, block_devices: bool) -> None:
        self.scenario, self.folder, self.logs = scenario, folder, logs
        self.size = scenario.nodes or self.size
        self.nodes = [Node(number + 1, folder, logs, block_devices) for number in range(self.size)]
        self.processes = [node.process for node in self.nodes]

    @abstractmethod
    def command(self, node: Node) -> list[str]: ...

    @abstractmethod
    def stores(self) -> list[Store]: ...

    @abstractmethod
    def assign_roles(self) -> list[Node]:
        """Returns the leader and then the followers."""

    def create(self, store: Store) -> None:
        retry(f"{store.name} is set up", partial(store.create, Connection(store.port, CONTROL_TIMEOUT_S)))

    def exhaust_logs(self) -> None:
        """On full disks, uses up the space that the system has preallocated, for which the light load takes hours."""
        return

    def led_by(self, node: Node) -> list[str]:
        """Names the Raft groups that the node leads, if the system has several."""
        return []

    def complaints(self, node: Node) -> list[str] | None:
        """Returns the problems that the node's health check names, or None if the system is not judged by them."""
        return None

    def diagnose(self, node: Node) -> list[str]:
        """Saves the cluster's state, as the node sees it, beside the logs. Returns lines for the report."""
        return []

    def start(self, nodes: list[Node]) -> None:
        for node in nodes:
            node.process.command = [*node.host.prefix, *self.command(node)]
            node.process.start()
        self.await_ready(nodes)

    def await_ready(self, nodes: list[Node]) -> None:
        for node in nodes:
            retry(f"{node.name} is ready", partial(node.connect(self.ready_port).fetch, "GET", self.ready_path))

    def close(self) -> None:
        for process in reversed(self.processes):
            process.kill()
