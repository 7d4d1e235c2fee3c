"""A cluster of real processes with S3 and the etcd API, and the faults and operations that it goes through.

It changes the firewall, so it must run as root in a network namespace of its own."""
import collections
import contextlib
import itertools
import json
import random
import shutil
import signal
import subprocess
import time
import urllib.request
from collections.abc import Callable, Iterator
from typing import Any

from harness import PATIENCE_S, Cluster, Node, Process, free_port, prepare_child, run, wait_until
from s3_kit import KEY, SECRET

HEALING_S = 6 * PATIENCE_S
FIRST_GROUP_ID = 60_000

# A fault lasts while its context is open.
Fault = Callable[[list["FaultyNode"]], contextlib.AbstractContextManager[None]]


class ProcessInGroup(Process):
    """All nodes share one address, so the firewall tells senders apart by their Unix group."""
    group_id: int

    def start(self) -> Any:
        with open(self.log_path, "ab") as log:
            self.child = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=self.env,
                                          group=self.group_id, preexec_fn=prepare_child)  # noqa: PLW1509
        return self


class FaultyNode(Node, ProcessInGroup):
    def __init__(self, cluster: Cluster, number: int, gateway_ports: tuple[int, int], **flags: str) -> None:
        self.group_id = FIRST_GROUP_ID + number
        self.s3_port, self.etcd_port = gateway_ports
        super().__init__(cluster, f"node-{number}", **flags, **{
            "s3-listen": f"127.0.0.1:{self.s3_port}", "etcd-api-listen": f"127.0.0.1:{self.etcd_port}",
            "root-access-key": KEY, "root-secret-key": SECRET, "debug-faults": "true"})

    def set_debug_fault(self, name: str, value: int) -> None:
        request = urllib.request.Request(f"http://127.0.0.1:{self.http_port}/debug/faults",
                                         json.dumps({name: value}).encode(), {"content-type": "application/json"})
        wait_until(f"{self.node_id} accepts {name}", lambda: urllib.request.urlopen(request, timeout=PATIENCE_S).read())


def firewall(*commands: str) -> None:
    done = run(["nft", "; ".join(commands)])
    assert done.returncode == 0, done.stderr.decode()


class FaultyCluster(Cluster):
    def __init__(self, hosts: int, drives: int, seed: int, **flags: str) -> None:
        """With several drives, each host runs a node for each, as `sandstore server` does."""
        super().__init__(size=0, **flags)
        self.dice, self.drives = random.Random(seed), drives
        self.numbers = itertools.count(1)
        self.nodes = [FaultyNode(self, next(self.numbers), (free_port(), free_port()), **flags,
                                 **({"host": f"host-{host}"} if drives > 1 else {}))
                      for host in range(hosts) for _ in range(drives)]
        self.first_peers = super().peers()
        self.done: collections.Counter[str] = collections.Counter()  # The faults and operations so far.

    def peers(self) -> str:
        founders = self.first_peers.split(",")
        return ",".join(founders + [peer for peer in super().peers().split(",") if peer not in founders])

    def await_health(self) -> None:
        def is_healthy() -> bool:
            self.assert_all_run()
            return all(node.ready() for node in self.nodes) and self.nodes[0].get("/health")[0] == 200
        wait_until("the cluster is healthy", is_healthy, HEALING_S)

    def assert_all_run(self) -> None:
        for node in self.nodes:
            assert node.running(), f"{node.node_id} has stopped by itself:\n{node.log()[-3000:]}"

    def groups(self) -> list[dict[str, Any]]:
        """Empty if the cluster does not respond."""
        done = self.sandstore("cluster", "groups", "--json", "--timeout=3s")
        return list(json.loads(done.stdout)) if done.returncode == 0 else []

    def linger(self, seconds_max: float) -> None:
        time.sleep(self.dice.uniform(0.3, seconds_max))

    # --- Faults

    def victims(self) -> list[FaultyNode]:
        """All nodes of one host. It is usually one that leads a group."""
        leaders = {group.get("leader") for group in self.groups()} if self.dice.random() < 0.75 else set()
        node = self.dice.choice([node for node in self.nodes if node.node_id in leaders] or self.nodes)
        return [other for other in self.nodes if other is node or other.flags.get("host", 0) == node.flags.get("host")]

    @contextlib.contextmanager
    def kill(self, nodes: list[FaultyNode]) -> Iterator[None]:
        for node in nodes:
            node.kill()
        yield
        for node in nodes:
            node.start()

    def kill_all(self, _: list[FaultyNode]) -> contextlib.AbstractContextManager[None]:
        return self.kill(self.nodes)

    def kill_two_drives(self, nodes: list[FaultyNode]) -> contextlib.AbstractContextManager[None]:
        return self.kill([nodes[0], self.dice.choice([node for node in self.nodes if node not in nodes])])

    @contextlib.contextmanager
    def shut_down(self, nodes: list[FaultyNode]) -> Iterator[None]:
        for node in nodes:
            node.terminate(HEALING_S)
        with self.kill(nodes):
            yield

    @contextlib.contextmanager
    def replace_drive(self, nodes: list[FaultyNode]) -> Iterator[None]:
        """Data survives such a loss only from a healthy cluster."""
        self.await_health()
        with self.kill(nodes[:1]):
            shutil.rmtree(nodes[0].data_dir)
            yield
        self.await_health()

    @contextlib.contextmanager
    def pause(self, nodes: list[FaultyNode]) -> Iterator[None]:
        for node in nodes:
            node.child.send_signal(signal.SIGSTOP)
        yield
        for node in nodes:
            node.child.send_signal(signal.SIGCONT)

    @contextlib.contextmanager
    def drop(self, links: list[tuple[FaultyNode, FaultyNode]], percent: int = 100) -> Iterator[None]:
        """Drops packets on the connections that the first node of each link opens to the second."""
        share = f"numgen random mod 100 < {percent}" if percent < 100 else ""
        firewall("add table ip links", "add chain ip links sent { type filter hook output priority 0; }",
                 *(f"add rule ip links sent meta skgid {sender.group_id} tcp dport {receiver.port} {share} drop"
                   for sender, receiver in links))
        try:
            yield
        finally:
            firewall("delete table ip links")

    def links_into(self, nodes: list[FaultyNode]) -> list[tuple[FaultyNode, FaultyNode]]:
        return [(other, node) for other in self.nodes if other not in nodes for node in nodes]

    def isolate(self, nodes: list[FaultyNode], percent: int = 100) -> contextlib.AbstractContextManager[None]:
        return self.drop([link for pair in self.links_into(nodes) for link in (pair, pair[::-1])], percent)

    def lose_packets(self, nodes: list[FaultyNode]) -> contextlib.AbstractContextManager[None]:
        return self.isolate(nodes, 20)

    def block_incoming(self, nodes: list[FaultyNode]) -> contextlib.AbstractContextManager[None]:
        return self.drop(self.links_into(nodes))

    def cut_one_link(self, nodes: list[FaultyNode]) -> contextlib.AbstractContextManager[None]:
        link = self.dice.choice(self.links_into(nodes))
        return self.drop([link, link[::-1]])

    @staticmethod
    @contextlib.contextmanager
    def debug_fault(nodes: list[FaultyNode], name: str, value: int) -> Iterator[None]:
        for node in nodes:
            node.set_debug_fault(name, value)
        yield
        for node in nodes:
            node.set_debug_fault(name, 0)

    def slow_disk(self, nodes: list[FaultyNode]) -> contextlib.AbstractContextManager[None]:
        return self.debug_fault(nodes, "disk_delay_ms", self.dice.randrange(100, 2000))

    def step_clock(self, nodes: list[FaultyNode]) -> contextlib.AbstractContextManager[None]:
        return self.debug_fault(nodes, "wall_clock_offset_ms", self.dice.choice([-1, 1]) * 3_000_000)

    @contextlib.contextmanager
    def transfer_leadership(self, nodes: list[FaultyNode]) -> Iterator[None]:
        self.sandstore("cluster", "transfer", "--timeout=5s")
        self.sandstore("cluster", "snapshot", nodes[0].node_id, "--timeout=5s")
        yield

    def faults(self) -> Iterator[Fault]:
        """Every kind in turn, in a new order each time."""
        kinds = [self.kill, self.kill_all, self.shut_down, self.pause, self.isolate, self.lose_packets,
                 self.block_incoming, self.cut_one_link, self.slow_disk, self.step_clock, self.transfer_leadership]
        if self.drives > 1:
            kinds += [self.kill_two_drives, self.replace_drive]
        while True:
            yield from self.dice.sample(kinds, len(kinds))

    def suffer(self, fault: Fault) -> None:
        self.assert_all_run()
        with fault(self.victims()):
            self.linger(4)
        self.done[fault.__name__] += 1
        self.linger(2)

    # --- Changes of membership

    def change_members(self, fault: Fault, *words: str) -> None:
        """Runs the command during the fault, and again until it has succeeded, as its help advises."""
        self.assert_all_run()
        with fault(self.victims()):
            self.sandstore("cluster", *words, "--timeout=4s")
        wait_until(f"cluster {' '.join(words)}", lambda: self.assert_all_run() or self.sandstore(
            "cluster", *words).returncode == 0, HEALING_S)
        self.done.update([fault.__name__, words[0]])

    def change_every_way(self, faults: Iterator[Fault]) -> None:
        """One node loses its vote and regains it. Another is removed, and a new one takes over its gateways' ports."""
        node = self.dice.choice(self.nodes)
        self.change_members(next(faults), "demote", node.node_id)
        self.change_members(next(faults), "promote", node.node_id)
        old = self.await_leader(seconds=HEALING_S)
        self.nodes.remove(old)  # It shuts down when it is removed, so no fault may restart it.
        try:
            self.change_members(next(faults), "remove", old.node_id)
        finally:
            old.kill()
        new = FaultyNode(self, next(self.numbers), (old.s3_port, old.etcd_port), **self.flags, join="true")
        self.nodes.append(new)
        new.start()
        self.change_members(next(faults), "add", new.node_id, new.address)
