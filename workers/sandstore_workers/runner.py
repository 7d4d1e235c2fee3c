"""Takes a job from its request to its end, for `sandstore-job` and for run_job()."""
import contextlib
import functools
import math
import os
import socket
import time
from collections.abc import Callable
from dataclasses import dataclass

from . import submission
from .driver import Connect, Driver, cancel, clean_up
from .errors import JobError, UnavailableError
from .gateway import Gateway
from .outages import wait_out
from .records import GatewayJobTable, JobRecord, JobTable, MemoryJobTable, new_job_id
from .registry import WORKERS_FOLDER
from .storage import Storage

GATEWAY_PATIENCE_S = 10
_POLL_INTERVAL_S = 0.25

Note = Callable[[str], None]
Progress = Callable[[JobRecord], None]


def connect_gateway() -> Gateway:
    return Gateway.from_environment(GATEWAY_PATIENCE_S)


@dataclass(frozen=True)
class Placement:
    """Where the user wants a job to run. By default that is on the workers, or locally if there are none."""

    workers: bool = False
    local: bool = False
    scheduler: str | None = None
    task_endpoint: str | None = None

    def _on_workers(self, gateway: Gateway | None, note: Note) -> bool:
        # Every job asks, so that a wrong or silent gateway shows before the output is claimed.
        registered = gateway and wait_out(lambda: next(gateway.scan(WORKERS_FOLDER), None))
        if self.local or self.scheduler:
            return False
        if registered:
            return True
        if self.workers:
            note("No worker is registered. The job waits until one is.")
            return True
        note(f"{'No worker is registered' if gateway else 'ORCHESTRATOR_ADDR is not set'}, so the job runs locally.")
        return False

    def cluster(self, gateway: Gateway | None, note: Note) -> Connect | None:
        """Returns the way to the cluster that this process drives the job on, or None if the workers drive it."""
        if self._on_workers(gateway, note):
            return None
        from . import clusters  # Importing Dask takes most of a second.

        if not self.scheduler:
            return clusters.embedded_cluster
        connect = functools.partial(clusters.checked_cluster, self.scheduler)
        with connect() as client:  # A wrong address fails now, before the output is claimed.
            if not client.nthreads():
                note(f"The Dask cluster at {self.scheduler} has no workers. The job waits until it has one.")
        return connect


def follow(table: JobTable, record: JobRecord, progress: Progress) -> JobRecord:
    """Returns the final record of a job that another process drives."""
    while not record.finished:
        progress(record)
        time.sleep(_POLL_INTERVAL_S)
        try:
            record = wait_out(functools.partial(table.get, record.id))
        except UnavailableError as error:
            advice = f"The job may still finish: run `sandstore-job wait {record.id}`."
            raise UnavailableError(f"{error}. {advice}") from None
    progress(record)
    return record


@dataclass(frozen=True)
class Runner:
    """This process's part in a job: it drives the job on the cluster `connect`, or else follows the workers."""

    table: JobTable
    storage: Storage
    connect: Connect | None

    @classmethod
    def prepare(cls, request: submission.JobRequest, placement: Placement,
                note: Note) -> tuple[Runner, Callable[[], JobRecord]]:
        """Checks a request and changes nothing. The returned function submits the job."""
        gateway = connect_gateway() if Gateway.configured() or placement.workers else None
        table = GatewayJobTable(gateway) if gateway else MemoryJobTable()
        storage = Storage(placement.task_endpoint)
        # The list is emptied at the submission, so that the input's listing is not held twice while the job runs.
        manifests = [submission.prepare(storage, request, new_job_id())]
        connect = placement.cluster(gateway, note)
        return cls(table, storage, connect), lambda: submission.submit(table, storage, request, manifests.pop(),
                                                                       connect is None)

    def _drive(self, connect: Connect, record: JobRecord, progress: Progress) -> JobRecord:
        name = f"{socket.gethostname()}:{os.getpid()}"
        # Nobody could resume a job that has no record, so its commit waits for as long as it takes.
        outage_s = math.inf if isinstance(self.table, MemoryJobTable) else None
        driver = Driver(self.table, lambda: self.storage, connect, record.id, name, progress, outage_s)
        try:
            record = driver.run()
        except KeyboardInterrupt:
            if self.table.get(record.id).state != "committing":
                raise
            record = driver.run()
        except UnavailableError as error:
            raise UnavailableError(f"{error}. Run `sandstore-job resume {record.id}` to continue.") from None
        if isinstance(self.table, GatewayJobTable):
            with contextlib.suppress(JobError):
                self.table.prune()
        return record

    def finish(self, record: JobRecord, progress: Progress) -> JobRecord:
        """Returns the job's final record."""
        if self.connect:
            return self._drive(self.connect, record, progress)
        record = follow(self.table, record, progress)
        if record.cleanup_error:  # Our S3 settings may work where the worker's did not.
            with contextlib.suppress(JobError):
                record = clean_up(self.table, lambda: self.storage, record)
        return record

    def cancel(self, job_id: str) -> JobRecord:
        return cancel(self.table, lambda: self.storage, job_id)
