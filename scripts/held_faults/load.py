"""All clients of a scenario. Each HTTP interface gets a persistent connection per node, and one that reconnects."""
import contextlib
import math
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import harness

from held_faults.clients import Client, LeaseClient, StoreClient
from held_faults.connection import Connection
from held_faults.result import Sample
from held_faults.stores import EtcdKeys, Store
from held_faults.watcher import Watcher

TIMEOUT_S, LEASE_TTL_S, UNTIMED_LEASE_TTL_S = 8, 10, 120
DIRECT_CLIENTS = 2
PROBLEMS_PER_STORE_MAX = 3


class Load:
    def __init__(self, stores: list[Store], nodes: int, timed: bool, spare_keys: int) -> None:
        self.timeout_s: float = TIMEOUT_S if timed else harness.PATIENCE_S
        self.stopping = threading.Event()
        writers = [StoreClient(store, number, Connection(store.port, self.timeout_s), number < nodes, spare_keys)
                   for store in stores for number in range(nodes + 1 if store.port else DIRECT_CLIENTS)]
        self.watched = [client for client in writers if client.name == EtcdKeys.name]
        self.watchers = [Watcher() for client in self.watched if client.keep_alive]
        leases = [LeaseClient(client.number, Connection(EtcdKeys.port, self.timeout_s), client.keep_alive,
                              LEASE_TTL_S if timed else UNTIMED_LEASE_TTL_S) for client in self.watched]
        self.clients: list[Client] = [*writers, *leases]
        self.threads = [threading.Thread(target=client.run, args=(self.stopping,), daemon=True)
                        for client in self.clients]

    def start(self) -> None:
        # Connections that are opened in turn reach different nodes.
        for client in self.clients:
            client.prepare()
            if not client.keep_alive:
                client.connection.close()
        for watcher in self.watchers:
            watcher.connection.connect()
            threading.Thread(target=watcher.run, daemon=True).start()
        for thread in self.threads:
            thread.start()

    def missed_events(self) -> list[tuple[str, str]]:
        expected = [("PUT", key) for client in self.watched for key in list(client.written_at)]
        expected += [("DELETE", key) for client in self.watched for key in client.deleted if key in client.written_at]
        return [event for event in expected if any(event not in watcher.seen_at for watcher in self.watchers)]

    def await_events(self, seconds: float) -> None:
        with contextlib.suppress(AssertionError):
            harness.wait_until("the watches have all events", lambda: not self.missed_events(), seconds)

    def stop(self) -> list[Sample]:
        """Lets the requests in flight end, and returns all samples. A watch's sample is the delay of one event."""
        self.stopping.set()
        deadline = time.monotonic() + self.timeout_s + 1
        for thread in self.threads:
            thread.join(max(0, deadline - time.monotonic()))
        self.await_events(self.timeout_s)
        samples = [sample for client in self.clients for sample in (*client.samples, client.pending) if sample]
        for client in self.watched:
            for key, written_at in client.written_at.items():
                delay_s = max(watcher.seen_at.get(("PUT", key), math.inf) for watcher in self.watchers) - written_at
                samples.append(Sample(client.name, "watch", written_at, min(max(0, delay_s), self.timeout_s),
                                      "an event did not arrive in time" if delay_s > self.timeout_s else ""))
        return samples

    def verify(self) -> list[str]:
        """Returns the acknowledged changes, leases and watch events that were lost."""
        def verify_client(client: Client) -> None:
            try:
                client.verify()
            except AssertionError as error:
                client.problems.add(f"after the fault: {error}")

        with ThreadPoolExecutor(len(self.clients)) as pool:
            list(pool.map(verify_client, self.clients))
        problems = sorted({text for watcher in self.watchers for text in watcher.problems})[:PROBLEMS_PER_STORE_MAX]
        for name in dict.fromkeys(client.name for client in self.clients):
            if found := sorted(text for client in self.clients if client.name == name for text in client.problems):
                problems.append(f"{name}, {len(found)} in all: {'; '.join(found[:PROBLEMS_PER_STORE_MAX])}")
        self.await_events(harness.PATIENCE_S)
        if missed := self.missed_events():
            problems.append(f"watches missed {len(missed)} events, such as {' '.join(missed[0])}")
        return problems
