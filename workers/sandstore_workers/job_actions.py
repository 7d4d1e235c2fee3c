"""The subcommands of `sandstore-job`. Each returns the exit status, or raises JobError."""
import contextlib
import dataclasses
import json
import logging
import signal
import sys
import time
from argparse import Namespace
from collections.abc import Callable, Iterator, Sequence

from .driver import cancel
from .errors import JobError
from .progress import ProgressBar, summary
from .records import GatewayJobTable, JobRecord, JobTable
from .registry import describe_pool
from .runner import Placement, Runner, connect_gateway, follow
from .storage import S3Url, Storage
from .submission import JobRequest

_REPEATED_SIGNAL_S = 2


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
        return follow(table, record, bar.show)


def _placement(options: Namespace) -> Placement:
    if options.scheduler:
        _silence_dask()
    workers = options.workers or getattr(options, "detach", False)
    return Placement(workers, options.local, options.scheduler, options.task_endpoint)


def _silence_dask() -> None:
    from . import clusters  # Importing Dask takes most of a second.

    clusters.set_log_level(logging.CRITICAL)  # The job's own error says what went wrong.


@contextlib.contextmanager
def _signals_interrupt() -> Iterator[None]:
    """Makes SIGTERM and SIGHUP act as Ctrl-C does, unless they are ignored, as under nohup."""
    quiet_until = 0.0

    def interrupt(*_: object) -> None:
        nonlocal quiet_until
        signal.signal(signal.SIGHUP, signal.SIG_IGN)  # The shell and the kernel each send one when a terminal closes.
        if time.monotonic() >= quiet_until:  # `timeout` sends SIGTERM twice, and the second would end the cleanup.
            quiet_until = time.monotonic() + _REPEATED_SIGNAL_S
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


def _responsibility(runner: Runner) -> contextlib.AbstractContextManager[None]:
    """Nothing else would continue a job that this process drives, so inside the block SIGTERM and SIGHUP cancel it."""
    if runner.connect is None:
        return contextlib.nullcontext()
    _silence_dask()
    return _signals_interrupt()


def _see_through(runner: Runner, record: JobRecord, options: Namespace) -> int:
    """Shows a job's progress until it ends. Ctrl-C cancels it."""
    try:
        _note(f"Job {record.id}: {record.maps_total} map and {record.reduces_total} reduce tasks")
        with contextlib.closing(ProgressBar(record)) as bar:
            record = runner.finish(record, bar.show)
        return _report(record, options)
    except KeyboardInterrupt:
        _note(f"Cancelling job {record.id}")
        record = runner.cancel(record.id)
        if record.state == "committing" and runner.connect:
            _note(f"It is too late to cancel: all tasks have finished. `sandstore-job resume {record.id}` commits "
                  "their output.")
            raise
        if record.state in ("committing", "succeeded"):
            _note("It is too late to cancel: all tasks have finished.")
            return _report(_follow(runner.table, record), options)
        _report(record, options)
        raise


def submit_job(options: Namespace) -> int:
    request = JobRequest(
        tuple(map(S3Url.parse, options.input)), S3Url.parse(options.output), options.map, options.reduce,
        options.combine, options.reducers, options.encoding, options.invalid_bytes == "replace", options.split_size,
        tuple(options.include), options.input_format, options.output_format, options.delimiter, options.skip_lines,
        options.decimal_comma, options.stream_values, options.overwrite)
    runner, submit = Runner.prepare(request, _placement(options), _note)
    with _responsibility(runner):
        record = submit()
        if options.detach:
            print(json.dumps(dataclasses.asdict(record)) if options.json else record.id)
            return 0
        return _see_through(runner, record, options)


def resume_job(options: Namespace) -> int:
    gateway = connect_gateway()
    table = GatewayJobTable(gateway)
    if (record := table.get(options.id)).finished:
        return _report(record, options)
    runner = Runner(table, Storage(options.task_endpoint), _placement(options).cluster(gateway, _note))
    on_workers = runner.connect is None

    def reassign(current: JobRecord) -> None:
        if not current.finished and current.on_workers != on_workers:
            current.on_workers, current.owner, current.driver = on_workers, "", ""

    with _responsibility(runner):
        return _see_through(runner, table.update(record.id, reassign), options)


def wait_for_job(options: Namespace) -> int:
    table = GatewayJobTable(connect_gateway())
    record = table.get(options.id)
    if advice := _resume_advice(record):
        _note(advice)
    return _report(_follow(table, record), options)


def cancel_job(options: Namespace) -> int:
    table = GatewayJobTable(connect_gateway())
    needed_cleanup = bool(table.get(options.id).cleanup_error)
    record = cancel(table, Storage, options.id)
    if record.state in ("committing", "succeeded") and not needed_cleanup:
        raise JobError(f"cannot cancel job {record.id}: all its tasks have finished, and its state is {record.state}")
    _report(record, options)
    return 1 if record.cleanup_error else 0


def show_status(options: Namespace) -> int:
    record = GatewayJobTable(connect_gateway()).get(options.id)
    if options.json:
        print(json.dumps(dataclasses.asdict(record)))
        return 0
    fields = {"job": record.id, "state": summary(record), "input": record.input, "output": record.output,
              "driver": record.driver, "submitted": record.submitted_at, "finished": record.finished_at,
              "error": record.error, "cleanup": record.cleanup_error, "note": _resume_advice(record)}
    _print_table([(name, value) for name, value in fields.items() if value])
    return 0


def list_jobs(options: Namespace) -> int:
    records = sorted(GatewayJobTable(connect_gateway()).all(), key=lambda record: record.submitted_at, reverse=True)
    if options.json:
        print(json.dumps({"jobs": [dataclasses.asdict(record) for record in records]}))
    else:
        _print_table([("ID", "STATE", "OUTPUT"), *((record.id, summary(record), record.output) for record in records)])
    return 0


def list_workers(options: Namespace) -> int:
    pool = describe_pool(connect_gateway())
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
