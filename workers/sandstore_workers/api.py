"""Runs a MapReduce job from Python."""
import argparse
import logging
import os
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, Literal

from . import arguments
from .errors import JobError, UsageError
from .records import JobRecord
from .runner import Placement, Runner
from .storage import S3Url
from .submission import JobRequest

log = logging.getLogger(__name__)


class JobFailedError(JobError):
    """A job failed or was cancelled. `record` is its final record, and `record.error` has the traceback."""

    def __init__(self, record: JobRecord) -> None:
        super().__init__(record)
        self.record = record

    def __str__(self) -> str:
        return f"job {self.record.id} {self.record.state}" + (f": {self.record.error}" if self.record.error else "")


def run_job(*, input: str | Iterable[str], output: str,
            map: Callable[..., object] | str,
            reduce: Callable[[Any, Any], object] | str,
            combine: Callable[[Any, Any], object] | str | None = None,
            reducers: int = 4,
            input_format: Literal["text", "csv", "jsonl", "parquet"] = "text",
            output_format: Literal["tsv", "csv", "jsonl", "parquet"] = "tsv",
            overwrite: bool = False,
            stream_values: bool = False,
            include: Iterable[str | os.PathLike[str]] = (),
            encoding: str | None = None,
            invalid_bytes: Literal["fail", "replace"] = "fail",
            delimiter: str | None = None,
            skip_lines: int = 0,
            decimal_comma: bool = False,
            split_size: int | str = "64MiB",
            workers: bool = False,
            local: bool = False,
            scheduler: str | None = None,
            task_endpoint: str | None = None,
            on_progress: Callable[[JobRecord], object] | None = None) -> JobRecord:
    """Submits a job, waits for it, and returns its record. The result is then complete under `record.output`.

    The parameters are the flags of `sandstore-job submit`, and the same environment variables name the store. `map`,
    `reduce` and `combine` are functions, or names such as "MODULE:FUNC". Lambdas, closures and the functions of a
    script or notebook are sent with the current values of the variables that they use. `on_progress` receives the
    job's record a few times a second.

    Raises JobFailedError if the job fails or is cancelled, UsageError for an invalid argument or setting, and their
    base class JobError if the job is refused or the store stays unavailable. KeyboardInterrupt, or an exception from
    `on_progress`, cancels the job and is raised again.
    """
    if workers + local + (scheduler is not None) > 1:
        raise UsageError("choose one of workers, local and scheduler")
    if scheduler == "" or (task_endpoint is not None and not (scheduler and task_endpoint)):
        raise UsageError("scheduler and task_endpoint cannot be empty, and task_endpoint needs scheduler")
    try:
        split_bytes = arguments.size(str(split_size))
        replace_invalid = arguments.one_of(("fail", "replace"))(invalid_bytes) == "replace"
    except argparse.ArgumentTypeError as error:
        raise UsageError(str(error)) from None
    request = JobRequest(
        tuple(S3Url.parse(url) for url in ([input] if isinstance(input, str) else input)), S3Url.parse(output), map,
        reduce, combine, reducers, encoding, replace_invalid, split_bytes,
        tuple(Path(path) for path in ([include] if isinstance(include, str | os.PathLike) else include)),
        input_format, output_format, delimiter, skip_lines, decimal_comma, stream_values, overwrite)
    runner, submit = Runner.prepare(request, Placement(workers, local, scheduler, task_endpoint), log.info)
    raised: list[Exception] = []

    def progress(record: JobRecord) -> None:
        try:
            if on_progress and not raised:
                on_progress(record)
        except Exception as error:  # The driver would take it for a fault of its own.
            raised.append(error)
            raise KeyboardInterrupt from None

    record = submit()
    try:
        record = runner.finish(record, progress)
    except KeyboardInterrupt:
        runner.cancel(record.id)
        if not raised:
            raise
    if raised:
        raise raised[0]
    if record.state != "succeeded":
        raise JobFailedError(record)
    return record
