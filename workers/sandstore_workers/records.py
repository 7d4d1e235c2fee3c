"""Job records, which let a new scheduler resume the jobs of the old one.

`jobs/ID` holds a job's record. `queue/ID` exists while the workers are responsible for an unfinished job. The states:

    queued -> running -> committing -> succeeded
       \\---------\\-----------\\------> aborting -> failed or cancelled

The change to `committing` or `aborting` decides the outcome, and precedes every change to the visible output.
"""
import copy
import dataclasses
import secrets
import threading
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, Literal, Protocol

from .errors import JobError, SupersededError, UnavailableError
from .gateway import Gateway, Row

State = Literal["queued", "running", "committing", "aborting", "succeeded", "failed", "cancelled"]

FINISHED_RECORDS_MAX = 200
# More are kept while they are recent, so that whoever submits many jobs can still read the outcome of each.
RECENT = timedelta(hours=24)
RECENT_RECORDS_MAX = 5000
ERROR_CHARACTERS_MAX = 16_000
_CONFLICTS_MAX = 50


def now() -> str:
    return datetime.now(UTC).isoformat(timespec="milliseconds")


def new_job_id() -> str:
    """IDs sort by the second of submission."""
    return f"{datetime.now(UTC):%Y%m%d-%H%M%S}-{secrets.token_hex(4)}"


@dataclass
class JobRecord:
    id: str
    input: str
    output: str
    manifest_sha256: str
    on_workers: bool  # Otherwise the submitting process drives the job.
    maps_total: int
    reduces_total: int
    maps_done: int = 0
    reduces_done: int = 0
    state: State = "queued"
    attempt: int = 0
    driver: str = ""  # For display.
    owner: str = ""  # Random token of the only driver that may change the record.
    parts: dict[str, dict[str, Any]] = field(default_factory=dict)  # Uploaded output files, by name.
    error: str = ""  # Empty in `aborting` if the job was cancelled.
    cleanup_error: str = ""
    submitted_at: str = field(default_factory=now)
    finished_at: str = ""
    overwrite: bool = False  # The job may replace an earlier result.

    @property
    def finished(self) -> bool:
        return self.state in ("succeeded", "failed", "cancelled")

    def abort(self, error: str) -> None:
        """Decides that the job fails, or with an empty `error` that it is cancelled. The first decision stands."""
        if not self.finished and self.state != "aborting":
            half = ERROR_CHARACTERS_MAX // 2
            self.state = "aborting"
            self.error = error if len(error) <= 2 * half else f"{error[:half]}\n[...]\n{error[-half:]}"


class JobTable(Protocol):
    def create(self, record: JobRecord) -> None: ...

    def get(self, job_id: str) -> JobRecord: ...

    def update(self, job_id: str, change: Callable[[JobRecord], None]) -> JobRecord:
        """Applies `change` atomically and returns the new record. `change` may run twice, so it must be idempotent."""


def _record_of(row: Row) -> JobRecord:
    known = {item.name for item in dataclasses.fields(JobRecord)}
    try:
        return JobRecord(**{name: value for name, value in row.value.items() if name in known})
    except (TypeError, AttributeError):
        raise JobError(f"the key {row.key} does not hold a job record") from None


class GatewayJobTable:
    """Records in Sandstore. With a `fence`, every write requires that this row has not changed."""

    def __init__(self, gateway: Gateway, fence: Row | None = None) -> None:
        self._gateway = gateway
        self._fence = {fence.key: fence.revision} if fence else {}

    def _write(self, record: JobRecord, revision: int) -> bool:
        queued = record.submitted_at if record.on_workers and not record.finished else None
        values = {f"jobs/{record.id}": dataclasses.asdict(record), f"queue/{record.id}": queued}
        if self._gateway.change({f"jobs/{record.id}": revision, **self._fence}, values):
            return True
        for key, expected in self._fence.items():
            row = self._gateway.get(key)
            if row is None or row.revision != expected:
                raise SupersededError("this scheduler has lost its lease")
        return False

    def _read(self, job_id: str) -> Row:
        row = self._gateway.get(f"jobs/{job_id}")
        if row is None:
            raise JobError(f"there is no job {job_id}. `sandstore-job list` shows the jobs.")
        return row

    def create(self, record: JobRecord) -> None:
        self._write(record, 0)  # IDs are random, so the key can only exist because a retry was applied twice.

    def get(self, job_id: str) -> JobRecord:
        return _record_of(self._read(job_id))

    def update(self, job_id: str, change: Callable[[JobRecord], None]) -> JobRecord:
        for _ in range(_CONFLICTS_MAX):
            row = self._read(job_id)
            record = _record_of(row)
            before = copy.deepcopy(record)
            change(record)
            if record == before or self._write(record, row.revision):
                return record
        raise UnavailableError(f"cannot update job {job_id}: other processes keep changing it")

    def all(self) -> Iterator[JobRecord]:
        return (_record_of(row) for row in self._gateway.scan("jobs"))

    def queued(self) -> list[str]:
        """Returns the IDs of the workers' unfinished jobs, oldest first."""
        rows = sorted(self._gateway.scan("queue"), key=lambda row: str(row.value))
        return [row.key.removeprefix("queue/") for row in rows]

    def prune(self) -> None:
        """Deletes the records of the jobs that finished first. A job that has not freed its output keeps its own."""
        finished = sorted((record.finished_at, record.id, record.cleanup_error) for record in self.all()
                          if record.finished)
        recent = (datetime.now(UTC) - RECENT).isoformat(timespec="milliseconds")
        for index, (finished_at, job_id, cleanup_error) in enumerate(finished[:-FINISHED_RECORDS_MAX]):
            if (finished_at >= recent or cleanup_error) and index >= len(finished) - RECENT_RECORDS_MAX:
                continue
            self._gateway.change({}, {f"jobs/{job_id}": None})


class MemoryJobTable:
    """Records for a submitter that has no gateway. They end with the process."""

    def __init__(self) -> None:
        self._records: dict[str, JobRecord] = {}
        self._lock = threading.Lock()

    def create(self, record: JobRecord) -> None:
        self._records[record.id] = copy.deepcopy(record)

    def get(self, job_id: str) -> JobRecord:
        return copy.deepcopy(self._records[job_id])

    def update(self, job_id: str, change: Callable[[JobRecord], None]) -> JobRecord:
        with self._lock:
            record = self.get(job_id)
            change(record)
            self.create(record)
            return record
