"""A worker's main loop: it holds a lease, registers, stands for election and keeps its Dask processes running."""
import logging
import secrets
import threading
import time
from dataclasses import dataclass
from typing import Any

from .errors import JobError
from .gateway import Gateway, Row
from .registry import SCHEDULER_KEY, WORKERS_FOLDER
from .supervised import Child

log = logging.getLogger(__name__)

_POLL_INTERVAL_S = 0.4
_RECONNECT_DELAY_S = 2
_RENEWALS_PER_TTL = 5
# The children stop this fraction of the TTL before the lease can expire, to allow for clocks that run at other rates.
_SAFETY_MARGIN = 0.05
_CHILD_MODULE = "sandstore_workers.dask_process"


@dataclass(frozen=True)
class WorkerSettings:
    name: str
    cloud: str
    host: str
    port: int
    dask_port: int
    scheduler_port: int
    slots: int
    lease_ttl_s: int


class Agent:
    """run() is the loop. Other threads may call health()."""

    def __init__(self, gateway: Gateway, settings: WorkerSettings) -> None:
        self._gateway = gateway
        self._settings = settings
        self._lease: int | None = None
        self._deadline = 0.0  # In time.monotonic() seconds, as are the next two.
        self._renew_at = 0.0
        self._campaign_at = 0.0
        self._registered = False
        self._was_ready = False
        self._problem = "starting"
        self._term = secrets.token_hex(8)  # Identifies our candidacy. A new one is drawn whenever we step down.
        self._scheduler: Child | None = None
        self._dask_worker: Child | None = None

    def health(self) -> dict[str, Any]:
        ready = self._registered and time.monotonic() < self._deadline
        return {"status": "ok" if ready else "unavailable", "name": self._settings.name, "cloud": self._settings.cloud,
                "scheduler": ready and self._scheduler is not None,
                "problem": self._problem or ("" if ready else "the lease could not be renewed")}

    def run(self, stopping: threading.Event) -> None:
        """Runs until `stopping` is set. It outlasts any outage of the gateways."""
        try:
            while not stopping.is_set():
                try:
                    self._keep_lease()
                    self._register()
                    self._follow_election()
                    self._problem = ""
                except JobError as error:
                    if str(error) != self._problem:
                        log.warning("%s; retrying", error)
                    self._problem = str(error)
                stopping.wait(_RECONNECT_DELAY_S if self._lease is None else _POLL_INTERVAL_S)
        finally:
            self._drop_lease()

    def _extend(self, valid_until: float) -> None:
        ttl_s = self._settings.lease_ttl_s
        self._deadline = valid_until - ttl_s * _SAFETY_MARGIN
        self._renew_at = time.monotonic() + ttl_s / _RENEWALS_PER_TTL
        for child in filter(None, (self._scheduler, self._dask_worker)):
            child.extend(self._deadline)

    def _keep_lease(self) -> None:
        if self._lease is not None and time.monotonic() >= self._renew_at:
            valid_until = self._gateway.renew(self._lease) if time.monotonic() < self._deadline else None
            if valid_until is None:
                log.warning("lost the lease; stopping all tasks%s", " and the scheduler" if self._scheduler else "")
                self._drop_lease()
            else:
                self._extend(valid_until)
        if self._lease is None:
            self._lease, valid_until = self._gateway.grant(self._settings.lease_ttl_s)
            self._extend(valid_until)

    def _drop_lease(self) -> None:
        self._registered = False
        self._stop_scheduler()
        self._stop_dask_worker()
        if self._lease is not None:
            self._gateway.revoke(self._lease)
            self._lease = None

    def _stop_scheduler(self) -> None:
        self._term = secrets.token_hex(8)
        if self._scheduler:
            self._scheduler.stop()
            self._scheduler = None

    def _stop_dask_worker(self) -> None:
        if self._dask_worker:
            self._dask_worker.stop()
            self._dask_worker = None

    def _create(self, key: str, value: dict[str, Any]) -> Row | None:
        """Writes a key under our lease if it is absent, and returns its row, which may be another worker's."""
        assert self._lease is not None
        self._gateway.change({key: 0}, {key: {**value, "lease": self._lease}}, self._lease)
        return self._gateway.get(key)

    def _register(self) -> None:
        if self._registered:
            return
        settings = self._settings
        value = {"name": settings.name, "cloud": settings.cloud, "host": settings.host, "port": settings.port}
        row = self._create(f"{WORKERS_FOLDER}/{settings.name}", value)
        if row is None or row.value["lease"] != self._lease:
            raise JobError(f"the name {settings.name} is taken. After a crash it is free when the old lease expires; "
                           "otherwise set another WORKER_NAME")
        self._registered, self._problem = True, ""
        if not self._was_ready:
            print("Worker ready", flush=True)
            self._was_ready = True
        log.info("registered as %s, with /health on port %d", settings.name, settings.port)

    def _follow_election(self) -> None:
        settings = self._settings
        if self._scheduler and not self._scheduler.running:
            log.warning("the scheduler's process ended or hangs; stepping down")
            self._stop_scheduler()
            self._campaign_at = time.monotonic() + settings.lease_ttl_s / 2  # The cause may be on this host.
        row = self._gateway.get(SCHEDULER_KEY)
        if row is None and self._scheduler is None and time.monotonic() >= self._campaign_at:
            row = self._create(SCHEDULER_KEY, {"worker": settings.name, "term": self._term, "address": None})
        elected = row is not None and row.value["term"] == self._term
        if row and not elected and row.value["lease"] == self._lease:
            self._gateway.change({SCHEDULER_KEY: row.revision}, {SCHEDULER_KEY: None})
            row = None
        common = {"name": settings.name, "host": settings.host, "ttl_s": settings.lease_ttl_s}
        if elected and self._scheduler is None:
            arguments = {**common, "port": settings.scheduler_port, "term": self._term, "lease": self._lease}
            self._scheduler = Child(_CHILD_MODULE, arguments, self._deadline)
        elif self._scheduler and not elected:
            log.warning("no longer elected; stopping the scheduler")
            self._stop_scheduler()

        wanted = None
        if row and row.value["address"]:
            wanted = {**common, "port": settings.dask_port, "slots": settings.slots, "term": row.value["term"],
                      "scheduler": row.value["address"]}
        if self._dask_worker and (self._dask_worker.arguments != wanted or not self._dask_worker.running):
            self._stop_dask_worker()
        if wanted and self._dask_worker is None:
            self._dask_worker = Child(_CHILD_MODULE, wanted, self._deadline)
