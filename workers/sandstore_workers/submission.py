"""Turns a user's request into a job: checks it, fixes its input, claims its output and records it."""
import contextlib
import hashlib
from dataclasses import dataclass
from pathlib import Path

from .bundle import Bundle
from .errors import JobError
from .inputs import list_input, plan_tasks
from .manifest import Manifest
from .output import Output
from .records import JobRecord, JobTable
from .storage import S3Url, Storage


@dataclass(frozen=True)
class JobRequest:
    inputs: tuple[S3Url, ...]
    output: S3Url
    map: str
    reduce: str
    combine: str | None = None
    reducers: int = 4
    encoding: str | None = None
    replace_invalid: bool = False
    split_bytes: int = 64 << 20
    include: tuple[Path, ...] = ()


def prepare(storage: Storage, request: JobRequest, job_id: str) -> Manifest:
    """Reads the code and lists the input. It changes nothing."""
    bundle = Bundle()
    texts = [request.map, request.reduce] + ([] if request.combine is None else [request.combine])
    mapper, reducer, *combiner = bundle.add_entry_points(texts)
    for path in request.include:
        bundle.add_data_file(path)
    objects = list_input(storage, request.inputs, request.output.as_folder())
    return Manifest(job_id, mapper, reducer, combiner[0] if combiner else None, request.reducers, request.encoding,
                    request.replace_invalid, request.split_bytes, objects, bundle.files)


def submit(table: JobTable, storage: Storage, request: JobRequest, manifest: Manifest, on_workers: bool) -> JobRecord:
    """Returns the record of the queued job. After a failure or an interrupt the output prefix is free again."""
    encoded = manifest.encode()
    output = Output(storage, request.output.as_folder(), manifest.job)
    record = JobRecord(manifest.job, " ".join(map(str, request.inputs)), str(output.prefix),
                       hashlib.sha256(encoded).hexdigest(), on_workers,
                       len(plan_tasks(manifest.objects, manifest.split_bytes)), manifest.reducers)
    try:
        output.claim(encoded)
        table.create(record)
    except BaseException:
        # If the record was written after all, the job fails because its claim is gone.
        with contextlib.suppress(JobError):
            output.release()
        raise
    return record
