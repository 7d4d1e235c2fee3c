"""Paced clients. Each has one thread and one connection, and records every request."""
import itertools
import random
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator
from functools import partial
from typing import TypeVar

import harness

from held_faults.connection import FAILURES, Connection, RequestError
from held_faults.result import Sample
from held_faults.stores import EtcdKeys, Store, b64

INTERVAL_S = 0.5
ERROR_CHARACTERS_MAX = 240
T = TypeVar("T")
Requests = Iterator[tuple[str, Callable[[], None]]]


def retry(what: str, action: Callable[[], T]) -> T:
    """For the set-up and the final checks. Raises AssertionError if the action keeps failing."""
    def attempt() -> list[T]:
        try:
            return [action()]
        except FAILURES as error:
            raise OSError(repr(error)) from error
    outcome: list[T] = harness.wait_until(what, attempt)
    return outcome[0]


class Client(ABC):
    def __init__(self, name: str, connection: Connection, keep_alive: bool) -> None:
        self.name, self.connection, self.keep_alive = name, connection, keep_alive
        self.samples: list[Sample] = []  # With times of the monotonic clock.
        self.pending: Sample | None = None  # The failure to report if the current request never ends.
        self.problems: set[str] = set()  # Broken guarantees, for which there is no grace period.

    @abstractmethod
    def prepare(self) -> None: ...

    @abstractmethod
    def requests(self) -> Requests: ...

    @abstractmethod
    def verify(self) -> None:
        """Adds to `problems` what has been lost."""

    def run(self, stop: threading.Event) -> None:
        for operation, request in self.requests():
            if stop.wait(INTERVAL_S * random.uniform(0.5, 1.5)):
                return
            began, error = time.monotonic(), ""
            self.pending = Sample(self.name, operation, began, self.connection.timeout or 0, "no response")
            try:
                request()
            except Exception as failure:  # A malformed response must not end the client unnoticed.
                error = " ".join(f"{type(failure).__name__}: {failure}".removeprefix("RequestError: ").split())
            self.samples.append(Sample(self.name, operation, began, time.monotonic() - began,
                                       error[:ERROR_CHARACTERS_MAX]))
            self.pending = None
            if not self.keep_alive:
                self.connection.close()


class StoreClient(Client):
    """Reads keys from before the fault, writes new ones and deletes some. No key is written twice."""

    CYCLE = ("get", "put", "get", "put", "delete")
    OLD_KEYS = 4

    def __init__(self, store: Store, number: int, connection: Connection, keep_alive: bool, spare_keys: int) -> None:
        super().__init__(store.name, connection, keep_alive)
        self.store, self.number = store, number
        self.new_keys = (f"{store.name}-{number}-{serial}" for serial in itertools.count())
        self.old = list(itertools.islice(self.new_keys, self.OLD_KEYS))
        self.present = list(itertools.islice(self.new_keys, spare_keys))
        self.deleted: list[str] = []
        self.written_at: dict[str, float] = {}

    def prepare(self) -> None:
        for key in self.old + self.present:
            retry(f"{key} is stored", partial(self.store.put, self.connection, key))
        retry(f"{self.name} is refreshed", partial(self.store.refresh, self.connection))

    def requests(self) -> Requests:
        cycle = itertools.cycle((operation, getattr(self, operation)) for operation in self.CYCLE)
        return itertools.islice(cycle, self.number, None)

    def check(self, key: str) -> bool:
        found = self.store.get(self.connection, key)
        if not (intact := found == self.store.value_of(key)):
            self.problems.add(f"the acknowledged key {key} is {'missing' if found is None else 'corrupt'}")
        return intact

    def get(self) -> None:
        if not self.check(random.choice(self.old)):
            raise RequestError("an acknowledged key is missing or corrupt")

    def put(self) -> None:
        key = next(self.new_keys)
        self.store.put(self.connection, key)
        self.written_at[key] = time.monotonic()
        self.present.append(key)

    def delete(self) -> None:
        key = self.present.pop(0) if self.present else next(self.new_keys)
        self.store.delete(self.connection, key)
        self.deleted.append(key)

    def verify(self) -> None:
        retry(f"{self.name} is refreshed", partial(self.store.refresh, self.connection))
        for key in self.old + self.present:
            retry(f"{key} is readable", partial(self.check, key))
        for key in self.deleted:
            if retry(f"{key} is looked up", partial(self.store.get, self.connection, key)) is not None:
                self.problems.add(f"the deleted key {key} is back")


class LeaseClient(Client):
    """Renews one etcd lease, which owns one key."""

    def __init__(self, number: int, connection: Connection, keep_alive: bool, ttl_s: int) -> None:
        super().__init__(EtcdKeys.name, connection, keep_alive)
        self.key, self.ttl_s = f"leased-{number}", ttl_s
        self.lease_id, self.renewed_at = "", 0.0

    def grant(self) -> None:
        self.renewed_at = time.monotonic()
        self.lease_id = self.connection.call("POST", "/v3/lease/grant", {"TTL": self.ttl_s})["ID"]
        self.connection.call("POST", "/v3/kv/put", {"key": b64(self.key), "value": b64("x"), "lease": self.lease_id})

    def prepare(self) -> None:
        retry("a lease is granted", self.grant)

    def requests(self) -> Requests:
        return itertools.repeat(("renew", self.renew))

    def report_loss(self) -> None:
        if not self.problems:
            self.problems.add(f"the lease of {self.key} (TTL {self.ttl_s} s) is lost "
                              f"{time.monotonic() - self.renewed_at:.1f} s after its last renewal")

    def renew(self) -> None:
        began = time.monotonic()
        response = self.connection.call("POST", "/v3/lease/keepalive", {"ID": self.lease_id})
        if "result" not in (response or {}):
            raise RequestError(str(response))
        if int(response["result"].get("TTL", 0)) <= 0:
            self.report_loss()
            raise RequestError("the lease has expired")
        self.renewed_at = began

    def verify(self) -> None:
        found = retry(f"{self.key} is looked up", partial(EtcdKeys().get, self.connection, self.key))
        if found is None and time.monotonic() < self.renewed_at + self.ttl_s:
            self.report_loss()
