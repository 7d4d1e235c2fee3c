"""The subcommands of `sandstore-job`. Each returns the exit status, or raises JobError."""
import contextlib
import dataclasses
import functools
import json
import logging
import os
import signal
import socket
import sys
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence

from . import submission
from .driver import Connect, Driver, cancel, clean_up
from .errors import JobError, UnavailableError
from .gateway import Gateway
from .progress import ProgressBar, summary
from .records import GatewayJobTable, JobRecord, JobTable, MemoryJobTable, new_job_id
from .registry import WORKERS_FOLDER, describe_pool
from .storage import S3Url, Storage

GATEWAY_PATIENCE_S = 10
# How long a command that follows a job outlasts an outage of all gateways.
OUTAGE_MAX_S = 300
_POLL_INTERVAL_S = 0.25


def _note(text: str) -> None:
    with contextlib.suppress(OSError):  # A closed terminal or pipe must not prevent the cleanup.
        print(text, file=sys.stderr, flush=True)


def _resume_advice(record: JobRecord) -> str:
    if record.finished or record.on_workers:
        return ""
    return f"Its submitter runs this job. If that process is gone, run `sandstore-job resume {record.id}`."


def _print_table(rows: Sequence[Sequence[str]]) -> None:
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    for row in rows:
        print("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip())


def _gateway() -> Gateway:
    return Gateway.from_environment(GATEWAY_PATIENCE_S)


def _report(record: JobRecord, options: Namespace) -> int:
    """Prints how a job ended."""
    if options.json:
        print(json.dumps(dataclasses.asdict(record)))
    elif record.state == "succeeded":
        print(f"Result: {record.output}")
    if record.state != "succeeded":
        _note(f"job {record.id} {record.state}" + (f": {record.error}" if record.error else ""))
    if record.cleanup_error:
        _note(f"{record.output} was not cleaned up: {record.cleanup_error}\n"
              f"Run `sandstore-job cancel {record.id}` to try again.")
    return 0 if record.state == "succeeded" else 1


def _follow(table: JobTable, record: JobRecord) -> JobRecord:
    with contextlib.closing(ProgressBar(record)) as bar:
        heard_at = time.monotonic()
        while not record.finished:
            bar.show(record)
            time.sleep(_POLL_INTERVAL_S)
            try:
                record, heard_at = table.get(record.id), time.monotonic()
            except UnavailableError as error:
                if time.monotonic() - heard_at > OUTAGE_MAX_S:
                    advice = f"The job may still finish: run `sandstore-job wait {record.id}`."
                    raise UnavailableError(f"{error}. {advice}") from None
        bar.show(record)
    return record


def _runs_on_workers(gateway: Gateway | None, options: Namespace) -> bool:
    if options.local or options.scheduler:
        return False
    if gateway and next(gateway.scan(WORKERS_FOLDER), None):
        return True
    if options.workers or getattr(options, "detach", False):
        _note("No worker is registered. The job waits until one is.")
        return True
    _note(f"{'No worker is registered' if gateway else 'ORCHESTRATOR_ADDR is not set'}, so the job runs locally.")
    return False


@contextlib.contextmanager
def _signals_interrupt() -> Iterator[None]:
    """Makes SIGTERM and SIGHUP act as Ctrl-C does, unless they are ignored, as under nohup."""
    def interrupt(*_: object) -> None:
        signal.signal(signal.SIGHUP, signal.SIG_IGN)  # The shell and the kernel each send one when a terminal closes.
        raise KeyboardInterrupt

    previous = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGHUP)}
    try:
        for number, handler in previous.items():
            if handler != signal.SIG_IGN:
                signal.signal(number, interrupt)
        yield
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)


@contextlib.contextmanager
def _cluster(options: Namespace) -> Iterator[Connect]:
    """Yields the way to the cluster that this process drives a job on. A wrong address fails at once.

    Nothing else would continue such a job, so inside the block SIGTERM and SIGHUP cancel it.
    """
    from . import clusters  # Importing Dask takes most of a second.

    clusters.set_log_level(logging.CRITICAL)  # The job's own error says what went wrong.
    connect: Connect = clusters.embedded_cluster
    if options.scheduler:
        connect = functools.partial(clusters.checked_cluster, options.scheduler)
        with connect() as client:
            if not client.nthreads():
                _note(f"The Dask cluster at {options.scheduler} has no workers. The job waits until it has one.")
    with _signals_interrupt():
        yield connect


def _drive(table: JobTable, storage: Storage, connect: Connect, record: JobRecord) -> JobRecord:
    """Runs a job from this process."""
    with contextlib.closing(ProgressBar(record)) as bar:
        driver = Driver(table, lambda: storage, connect, record.id, f"{socket.gethostname()}:{os.getpid()}", bar.show)
        try:
            record = driver.run()
        except KeyboardInterrupt:
            if table.get(record.id).state != "committing":
                raise
            record = driver.run()
        except UnavailableError as error:
            raise UnavailableError(f"{error}. Run `sandstore-job resume {record.id}` to continue.") from None
    if isinstance(table, GatewayJobTable):
        with contextlib.suppress(JobError):
            table.prune()
    return record


def _see_through(table: JobTable, storage: Storage, connect: Connect | None, record: JobRecord,
                 options: Namespace) -> int:
    """Follows a job on the workers, or drives it on the cluster `connect`. Ctrl-C cancels it."""
    try:
        _note(f"Job {record.id}: {record.maps_total} map and {record.reduces_total} reduce tasks")
        record = _drive(table, storage, connect, record) if connect else _follow(table, record)
        if record.cleanup_error and not connect:  # Our S3 settings may work where the worker's did not.
            with contextlib.suppress(JobError):
                record = clean_up(table, lambda: storage, record)
        return _report(record, options)
    except KeyboardInterrupt:
        _note(f"Cancelling job {record.id}")
        record = cancel(table, lambda: storage, record.id)
        if record.state in ("committing", "succeeded"):
            _note("It is too late to cancel: all tasks have finished.")
            return _report(_follow(table, record), options)
        _report(record, options)
        raise


def submit_job(options: Namespace) -> int:
    request = submission.JobRequest(
        tuple(map(S3Url.parse, options.input)), S3Url.parse(options.output), options.map, options.reduce,
        options.combine, options.reducers, options.encoding, options.invalid_bytes == "replace", options.split_size,
        tuple(options.include))
    gateway = _gateway() if Gateway.configured() or options.workers or options.detach else None
    table = GatewayJobTable(gateway) if gateway else MemoryJobTable()
    storage = Storage(options.task_endpoint)
    manifest = submission.prepare(storage, request, new_job_id())
    on_workers = _runs_on_workers(gateway, options)
    with contextlib.nullcontext() if on_workers else _cluster(options) as connect:
        record = submission.submit(table, storage, request, manifest, on_workers)
        if options.detach:
            print(json.dumps(dataclasses.asdict(record)) if options.json else record.id)
            return 0
        return _see_through(table, storage, connect, record, options)


def resume_job(options: Namespace) -> int:
    gateway = _gateway()
    table = GatewayJobTable(gateway)
    if (record := table.get(options.id)).finished:
        return _report(record, options)
    storage = Storage(options.task_endpoint)
    on_workers = _runs_on_workers(gateway, options)

    def reassign(current: JobRecord) -> None:
        if not current.finished and current.on_workers != on_workers:
            current.on_workers, current.owner, current.driver = on_workers, "", ""

    with contextlib.nullcontext() if on_workers else _cluster(options) as connect:
        return _see_through(table, storage, connect, table.update(record.id, reassign), options)


def wait_for_job(options: Namespace) -> int:
    table = GatewayJobTable(_gateway())
    record = table.get(options.id)
    if advice := _resume_advice(record):
        _note(advice)
    return _report(_follow(table, record), options)


def cancel_job(options: Namespace) -> int:
    table = GatewayJobTable(_gateway())
    needed_cleanup = bool(table.get(options.id).cleanup_error)
    record = cancel(table, Storage, options.id)
    if record.state in ("committing", "succeeded") and not needed_cleanup:
        raise JobError(f"cannot cancel job {record.id}: all its tasks have finished, and its state is {record.state}")
    _report(record, options)
    return 1 if record.cleanup_error else 0


def show_status(options: Namespace) -> int:
    record = GatewayJobTable(_gateway()).get(options.id)
    if options.json:
        print(json.dumps(dataclasses.asdict(record)))
        return 0
    fields = {"job": record.id, "state": summary(record), "input": record.input, "output": record.output,
              "driver": record.driver, "submitted": record.submitted_at, "finished": record.finished_at,
              "error": record.error, "cleanup": record.cleanup_error, "note": _resume_advice(record)}
    _print_table([(name, value) for name, value in fields.items() if value])
    return 0


def list_jobs(options: Namespace) -> int:
    records = sorted(GatewayJobTable(_gateway()).all(), key=lambda record: record.submitted_at, reverse=True)
    if options.json:
        print(json.dumps({"jobs": [dataclasses.asdict(record) for record in records]}))
    else:
        _print_table([("ID", "STATE", "OUTPUT"), *((record.id, summary(record), record.output) for record in records)])
    return 0


def list_workers(options: Namespace) -> int:
    pool = describe_pool(_gateway())
    if options.json:
        print(json.dumps(pool))
    else:
        _print_table([("NAME", "CLOUD", "HEALTH", "SCHEDULER"),
                      *((worker["name"], worker["cloud"], f"{worker['host']}:{worker['port']}",
                         pool["scheduler"]["address"] if worker["scheduler"] else "") for worker in pool["workers"])])
    return 0


ACTIONS: dict[str, Callable[[Namespace], int]] = {
    "submit": submit_job, "resume": resume_job, "wait": wait_for_job, "cancel": cancel_job, "status": show_status,
    "list": list_jobs, "workers": list_workers}
