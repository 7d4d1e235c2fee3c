"""Turns a user's request into a job: checks it, fixes its input, claims its output and records it."""
import argparse
import contextlib
import hashlib
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import arguments
from .bundle import Bundle
from .errors import JobError, UsageError
from .inputs import list_input
from .manifest import Manifest
from .outages import wait_out
from .output import Output
from .records import JobRecord, JobTable
from .storage import S3Url, Storage

# A function, or its name as `MODULE:FUNC` or `FILE.py:FUNC`.
Function = Callable[..., Any] | str


@dataclass(frozen=True)
class JobRequest:
    """Raises UsageError for a setting that is invalid, or that does not apply to the job's format."""

    inputs: tuple[S3Url, ...]
    output: S3Url
    map: Function
    reduce: Function
    combine: Function | None = None
    reducers: int = 4
    encoding: str | None = None
    replace_invalid: bool = False
    split_bytes: int = 64 << 20
    include: tuple[Path, ...] = ()
    input_format: str = "text"
    output_format: str = "tsv"
    delimiter: str | None = None
    skip_lines: int = 0
    decimal_comma: bool = False
    stream_values: bool = False
    overwrite: bool = False

    def __post_init__(self) -> None:
        checks: dict[str, tuple[Callable[[str], object], object]] = {
            "reducers": (arguments.integer(1, arguments.REDUCERS_MAX), self.reducers),
            "split-size": (arguments.size, self.split_bytes),
            "encoding": (arguments.encoding, self.encoding),
            "input-format": (arguments.one_of(arguments.INPUT_FORMATS), self.input_format),
            "output-format": (arguments.one_of(arguments.OUTPUT_FORMATS), self.output_format),
            "delimiter": (arguments.delimiter, self.delimiter),
            "skip-lines": (arguments.integer(0, arguments.SKIP_LINES_MAX), self.skip_lines)}
        for flag, (check, value) in checks.items():
            try:
                if value is not None and type(check(str(value))) is not type(value):
                    raise UsageError(f"--{flag}: {value!r} has the wrong type")
            except argparse.ArgumentTypeError as error:
                raise UsageError(f"--{flag}: {error}") from None
        if not self.inputs:
            raise UsageError("the job has no input")
        if self.input_format != "csv" and (self.delimiter or self.skip_lines or self.decimal_comma):
            raise UsageError("--delimiter, --skip-lines and --decimal-comma need --input-format=csv")
        if self.input_format == "parquet" and (self.encoding or self.replace_invalid):
            raise UsageError("--encoding and --invalid-bytes do not apply to --input-format=parquet")


def _add_code(bundle: Bundle, request: JobRequest) -> dict[str, str]:
    """Returns the entry point of each role."""
    roles = {"map": request.map, "reduce": request.reduce}
    if request.combine is not None:
        roles["combine"] = request.combine
    named = {role: text for role, text in roles.items() if isinstance(text, str)}
    entry_points = dict(zip(named, bundle.add_entry_points(named.values()), strict=True))
    if functions := {role: function for role, function in roles.items() if not isinstance(function, str)}:
        from .functions import add_functions

        for role, function in functions.items():
            if not callable(function):
                raise UsageError(f"{role} is {function!r}; expected a function, or its name as 'MODULE:FUNC'")
        entry_points |= add_functions(bundle, functions)
    return entry_points


def prepare(storage: Storage, request: JobRequest, job_id: str) -> Manifest:
    """Reads the code and lists the input. It changes nothing."""
    bundle = Bundle()
    code = _add_code(bundle, request)
    for path in request.include:
        bundle.add_data_file(path)
    objects = wait_out(lambda: list_input(storage, request.inputs, request.output.as_folder()))
    return Manifest(job_id, code["map"], code["reduce"], code.get("combine"), request.reducers, request.encoding,
                    request.replace_invalid, request.split_bytes, objects, bundle.files, request.input_format,
                    request.output_format, request.delimiter and arguments.delimiter(request.delimiter),
                    request.skip_lines, request.decimal_comma, request.stream_values)


def submit(table: JobTable, storage: Storage, request: JobRequest, manifest: Manifest, on_workers: bool) -> JobRecord:
    """Returns the record of the queued job. After a failure or an interrupt the output prefix is free again."""
    encoded = manifest.encode()
    output = Output(storage, request.output.as_folder(), manifest.job, request.overwrite)
    record = JobRecord(manifest.job, " ".join(map(str, request.inputs)), str(output.prefix),
                       hashlib.sha256(encoded).hexdigest(), on_workers, len(manifest.map_tasks()), manifest.reducers,
                       overwrite=request.overwrite)
    try:
        wait_out(lambda: output.claim(encoded))
        wait_out(lambda: table.create(record))
    except BaseException:
        # If the record was written after all, the job fails because its claim is gone.
        with contextlib.suppress(JobError):
            output.release()
        raise
    return record
