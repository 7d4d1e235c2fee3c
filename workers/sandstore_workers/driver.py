"""The driver takes a job from its recorded state to a final one. It runs beside the scheduler, or in the submitter."""
import contextlib
import functools
import logging
import secrets
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import TYPE_CHECKING

from .errors import JobError, OutageError, SupersededError, UnavailableError, UsageError
from .manifest import Manifest
from .outages import patience_s, wait_out
from .output import Output
from .records import JobRecord, JobTable, now
from .storage import S3Error, S3Url, Storage

if TYPE_CHECKING:
    from distributed import Client

    from .graph import TaskGraph

log = logging.getLogger(__name__)

type Connect = Callable[[], AbstractContextManager[Client]]

# Pauses before a step is repeated because Dask failed, or an upload has disappeared.
RETRY_DELAYS_S = (1.0, 3.0)
# A job that crashes the scheduler's host must not take down one worker after another forever.
TAKEOVERS_MAX = 20
# A job that is being cancelled has nothing to lose, and `cancel` can repeat its cleanup.
CLEANUP_PATIENCE_S = 15
_POLL_INTERVAL_S = 0.05
_PROGRESS_INTERVAL_S = 0.3


def clean_up(table: JobTable, storage: Callable[[], Storage], record: JobRecord) -> JobRecord:
    """Empties the output of a job that is aborting, and records its final state. Anyone may call it, repeatedly.

    For a finished job it repeats a cleanup that failed. It never removes the result of a job that succeeded.
    """
    problem = ""
    try:
        output = Output(storage(), S3Url.parse(record.output), record.id)
        if record.state != "succeeded" and record.reduces_done == record.reduces_total:
            wait_out(lambda: output.roll_back(record.parts), min(CLEANUP_PATIENCE_S, patience_s()))
        wait_out(output.release, min(CLEANUP_PATIENCE_S, patience_s()))
    except JobError as error:
        problem = str(error)

    def finish(current: JobRecord) -> None:
        current.cleanup_error = problem
        if current.state == "aborting":
            current.state, current.finished_at = "failed" if current.error else "cancelled", now()
        if not problem:
            current.parts = {}

    return table.update(record.id, finish)


def cancel(table: JobTable, storage: Callable[[], Storage], job_id: str) -> JobRecord:
    """Stops a job and empties its output. A job that is committing or has succeeded keeps its result."""
    def decide(record: JobRecord) -> None:
        if record.state in ("queued", "running"):
            record.abort("")

    record = table.update(job_id, decide)
    return clean_up(table, storage, record) if record.state == "aborting" or record.cleanup_error else record


class _NoLongerRunning(Exception):
    def __init__(self, record: JobRecord) -> None:
        self.record = record


class Driver:
    """Runs one job. `on_progress` receives the record whenever the driver has read it.

    It waits `outage_s` for the table and for S3 during the commit; None means the configured time.
    """

    def __init__(self, table: JobTable, storage: Callable[[], Storage], connect: Connect, job_id: str, name: str,
                 on_progress: Callable[[JobRecord], None] = lambda record: None, outage_s: float | None = None) -> None:
        self._outage_s = outage_s
        self._table = table
        self._storage = storage
        self._connect = connect
        self._job_id = job_id
        self._name = name
        self._on_progress = on_progress
        self._token = secrets.token_hex(8)
        self._is_owner = False

    def _update(self, change: Callable[[JobRecord], None]) -> JobRecord:
        def if_owner(record: JobRecord) -> None:
            if record.finished:
                return
            if record.owner != self._token:
                raise SupersededError(f"{record.driver or 'another process'} took over job {record.id}")
            change(record)

        record = self._table.update(self._job_id, if_owner)
        self._on_progress(record)
        return record

    def _patiently[T](self, step: Callable[[], T]) -> T:
        return wait_out(step, self._outage_s)

    def _take_over(self, record: JobRecord) -> None:
        if not record.finished and record.owner != self._token:
            record.owner, record.driver = self._token, self._name
            record.attempt += 1
            if record.state == "queued":
                record.state = "running"
            if record.state == "running" and record.attempt > TAKEOVERS_MAX:
                record.abort(f"the job was interrupted {TAKEOVERS_MAX} times; see the workers' logs")

    def run(self) -> JobRecord:
        """Returns the final record. Raises SupersededError, or OutageError if an outage lasts too long.

        After an exception other than SupersededError the job is still ours, and run() may be called again.
        """
        if not self._is_owner:
            self._patiently(lambda: self._table.update(self._job_id, self._take_over))
            self._is_owner = True
        for delay_s in (*RETRY_DELAYS_S, None):
            # The record is read outside the `try`, because a table that is down is no reason to fail the job.
            record = self._patiently(lambda: self._update(lambda _: None))
            try:
                if record.state == "running":
                    record = self._compute(record)
                if record.state == "committing":
                    record = self._patiently(functools.partial(self._commit, record))
                break
            except SupersededError:
                raise
            except _NoLongerRunning as change:
                record = change.record
                break
            except JobError as error:
                if isinstance(error, OutageError) and record.state == "committing":
                    raise
                if delay_s is None or isinstance(error, OutageError) or not isinstance(error, UnavailableError):
                    # The driver's S3 settings may differ from the submitter's.
                    where = f"on {self._name}: " if isinstance(error, UsageError | S3Error | OutageError) else ""
                    record = self._fail(f"{where}{error}")
                    break
                log.warning("job %s: %s; retrying", self._job_id, error)
                time.sleep(delay_s)
            except Exception as error:
                log.exception("job %s: unexpected error", self._job_id)
                record = self._fail(f"unexpected error on {self._name}: {error!r}")
                break
        return clean_up(self._table, self._storage, record) if record.state == "aborting" else record

    def _fail(self, message: str) -> JobRecord:
        return self._patiently(lambda: self._update(lambda record: record.abort(message)))

    def _wait_out[T](self, step: Callable[[], T]) -> T:
        """Repeats a step during an outage, unless the job is cancelled in the meantime."""
        def unless_cancelled() -> T:
            try:
                return step()
            except OutageError:
                if (record := self._update(lambda _: None)).state != "running":
                    raise _NoLongerRunning(record) from None
                raise

        return wait_out(unless_cancelled)

    def _compute(self, record: JobRecord) -> JobRecord:
        """Runs the tasks for all files that no earlier attempt has uploaded, until the job leaves `running`."""
        from .graph import TaskGraph  # Importing Dask takes most of a second, and `cancel` does not need it.

        storage = self._storage()
        output = Output(storage, S3Url.parse(record.output), record.id)
        manifest = Manifest.decode(self._wait_out(lambda: output.read_manifest(record.manifest_sha256)))
        missing = [name for name in manifest.part_names() if name not in record.parts]
        with self._connect() as client:
            uploads = self._wait_out(lambda: output.open_uploads(missing))
            graph = None
            try:
                graph = TaskGraph(client, storage, manifest, output, uploads)
                return self._follow(graph)
            finally:
                # This fences the tasks that are still running. The record may refer to the finished uploads.
                with contextlib.suppress(JobError):
                    for name in uploads.keys() - (graph.parts if graph else set()):
                        output.abort_upload(name, uploads[name])

    def _follow(self, graph: TaskGraph) -> JobRecord:
        def note_progress(record: JobRecord) -> None:
            if record.state == "running":
                record.parts = {**record.parts, **graph.parts}
                record.maps_done, record.reduces_done = graph.maps_done, len(record.parts)
                if graph.done:
                    record.state = "committing"

        report_at = 0.0
        while True:
            graph.poll()
            if graph.done or time.monotonic() >= report_at:
                try:
                    record = self._update(note_progress)
                    if record.state != "running":
                        return record
                except UnavailableError as error:  # Tasks do not need the table, so they continue.
                    log.warning("job %s: cannot record progress: %s", self._job_id, error)
                report_at = time.monotonic() + _PROGRESS_INTERVAL_S
            time.sleep(_POLL_INTERVAL_S)

    def _commit(self, record: JobRecord) -> JobRecord:
        output = Output(self._storage(), S3Url.parse(record.output), record.id, record.overwrite)
        output.commit(record.parts)
        problem = ""
        try:
            self._patiently(output.release)
        except JobError as error:  # The result is complete, so this must not fail the job.
            problem = str(error)

        def succeed(current: JobRecord) -> None:
            current.state, current.finished_at, current.parts, current.cleanup_error = "succeeded", now(), {}, problem

        return self._update(succeed)
