"""Runs the task in the file `request` of the given directory, and writes the file `response` beside it.

Both files are pickles of built-in types. The response is ("done", result), ("failed", message) or ("retry", message).
"""
import functools
import hashlib
import itertools
import json
import os
import pickle
import sys
import tempfile
from pathlib import Path
from typing import Any

from . import TaskError, TransientError
from .lines import read_lines
from .steps import Mapper, reduce_runs
from .transfer import Transfers
from .user_code import failure, load, use_directory

PART_BYTES_MAX = 5 << 30  # S3's limit for one upload.


def _map(request: dict[str, Any], transfers: Transfers) -> list[list[bytes]]:
    load(request["reduce"])  # A misspelled name should fail the job now, and not after all map tasks.
    combine = load(request["combine"]) if request["combine"] else None
    mapper = Mapper(load(request["map"]), combine, request["reducers"])
    for split in request["splits"]:
        read = functools.partial(transfers.download, split["name"], split["url"], split["etag"])
        lines = read_lines(split["name"], read, split["size"], split["start"], split["end"], request["encoding"],
                           request["replace_invalid"])
        mapper.feed(split["name"], split["start"], lines)
    return mapper.finish()


def _reduce(request: dict[str, Any], transfers: Transfers, runs_by_map: list[list[bytes]]) -> dict[str, Any]:
    digest = hashlib.sha256()
    size = lines = 0
    with tempfile.TemporaryFile() as file:
        for line in reduce_runs(load(request["reduce"]), itertools.chain.from_iterable(runs_by_map)):
            size += file.write(line)
            lines += 1
            digest.update(line)
            if size > PART_BYTES_MAX:
                raise TaskError(f"{request['name']} would be larger than 5 GiB; raise --reducers")
        etag = transfers.upload(request["name"], request["url"], file)
    return {"etag": etag, "size": size, "lines": lines, "sha256": digest.hexdigest()}


def main() -> None:
    directory = Path(sys.argv.pop())
    with (directory / "request").open("rb") as file:
        text, runs_by_map = pickle.load(file)
    request = json.loads(text)
    transfers = Transfers((directory / "ca.pem").read_text())
    use_directory(directory / "code")
    response: tuple[str, object]
    try:
        response = "done", _map(request, transfers) if "splits" in request else _reduce(request, transfers, runs_by_map)
    except TransientError as error:
        response = "retry", str(error)
    except TaskError as error:
        response = "failed", str(error)
    except Exception as error:
        response = "failed", str(failure("the task failed", error))
    with (directory / "response").open("wb") as output:
        pickle.dump(response, output)
    try:
        sys.stdout.flush()
    finally:
        os._exit(0)  # Threads that the user's code started must not keep the task alive.


if __name__ == "__main__":
    main()
