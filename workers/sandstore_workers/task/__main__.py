"""Runs the tasks of one job on one worker. The working directory is the job's, and is deleted at the end.

A task reads the file `request` of its own directory, and writes the file `response` beside it. Both are pickles of
built-in types. The response is ("done", result), or ("failed", "outage" or "retry", message).
"""
import contextlib
import encodings.idna  # noqa: F401  (Each task would import it for its first connection.)
import functools
import gc
import hashlib
import json
import pickle
import shutil
import sys
import tempfile
from pathlib import Path
from typing import Any

from . import ExpiredError, TaskError, TransientError
from .fork_server import ForkServer
from .mapper import Mapper
from .readers import read_records
from .reducer import reduce_groups
from .shuffle import merge_runs
from .transfer import Transfers
from .user_code import failure, forget_modules, load, use_directory
from .writers import WRITERS

PART_BYTES_MAX = 5 << 30  # S3's limit for one upload.
_MESSAGE_CHARACTERS_MAX = 16_000
_ALLOCATIONS_PER_COLLECTION = 20_000  # At the default of 700, the collector mostly rescans the mapper's buffer.


def _map(job: dict[str, Any], splits: list[dict[str, Any]], output: Path, transfers: Transfers) -> None:
    load(job["reduce"])  # A misspelled name should fail the job now, and not after all map tasks.
    combiner = load(job["combine"]) if job["combine"] else None
    mapper = Mapper(load(job["map"]), combiner, job["reducers"], WRITERS[job["output_format"]], output)
    for split in splits:
        read = functools.partial(transfers.download, split["name"], split["url"], split["etag"])
        mapper.feed(split["name"], *read_records(job, split["name"], read, split["size"], split["start"], split["end"]))
    mapper.flush()


def _reduce(job: dict[str, Any], request: dict[str, Any], transfers: Transfers, scratch: Path) -> dict[str, Any]:
    with tempfile.TemporaryFile(dir=scratch) as file:
        writer = WRITERS[job["output_format"]](file, scratch, request["schema"])
        reduce_groups(load(job["reduce"]), merge_runs(request["runs"], scratch), writer, job["stream_values"],
                      load(job["combine"]) if job["combine"] else None)
        writer.finish()
        if (size := file.tell()) > PART_BYTES_MAX:
            raise TaskError(f"{request['name']} would be larger than 5 GiB; raise --reducers")
        file.seek(0)
        sha256 = hashlib.file_digest(file, "sha256").hexdigest()
        etag = transfers.upload(request["name"], request["url"], file)
    return {"etag": etag, "size": size, "lines": writer.rows, "sha256": sha256, "schema": writer.schema}


def _run_task(job: dict[str, Any], transfers: Transfers, directory: Path) -> None:
    request = pickle.loads((directory / "request").read_bytes())
    use_directory(directory / "code")
    outcome = "done"
    result: object = None
    try:
        if "batch" in request:
            for index, splits in enumerate(request["batch"]):
                if index:
                    forget_modules(directory / "code")
                _map(job, splits, Path(request["output"]), transfers)
        else:
            result = _reduce(job, request, transfers, directory)
    except Exception as error:
        outcome = "outage" if isinstance(error, TransientError) else "retry" if isinstance(error, ExpiredError) else \
            "failed"
        expected = isinstance(error, TaskError | TransientError | ExpiredError)
        result = text = str(error if expected else failure("the task failed", error))
        if len(text) > _MESSAGE_CHARACTERS_MAX:
            half = _MESSAGE_CHARACTERS_MAX // 2 - 10
            result = f"{text[:half]}\n[...]\n{text[-half:]}"
    (directory / "response").write_bytes(pickle.dumps((outcome, result)))
    with contextlib.suppress(OSError, ValueError):
        sys.stdout.flush()


def main() -> None:
    directory = Path.cwd()
    job = json.loads((directory / "job.json").read_bytes())
    transfers = Transfers(job["ca_pem"], job["system_cas"])
    gc.set_threshold(_ALLOCATIONS_PER_COLLECTION)
    ForkServer(functools.partial(_run_task, job, transfers)).serve()
    shutil.rmtree(directory, ignore_errors=True)  # The worker cannot do this if it was killed.


if __name__ == "__main__":
    main()
