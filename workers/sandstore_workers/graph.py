"""One attempt at a job on Dask, which schedules the tasks and recomputes those whose worker has died."""
import functools
import logging
import pickle
import secrets
import time
import zlib
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from distributed import Client, Future

from .bundle import task_archive
from .errors import JobError, UnavailableError
from .inputs import Split, batch_tasks
from .launcher import make_launch
from .manifest import Manifest
from .outages import patience_s, wait_out
from .output import Output
from .storage import S3Url, Storage
from .task import TaskError
from .task.columns import Schema, unify_schemas

log = logging.getLogger(__name__)

# How often a task may end with each outcome: its process was killed, or it could not fetch a map task's output.
FAILURES_MAX = {"retry": 3, "lost": 20}
_GATHER_TIMEOUT_S = 5


@dataclass
class _Task:
    index: int
    future: Future[Any] | None = None  # None while the task waits to be submitted.
    result: Any = None
    outage_since: float | None = None

    def __post_init__(self) -> None:
        self.failures = dict.fromkeys(FAILURES_MAX, 0)

    def restart(self) -> None:
        self.future = self.result = None


def _pack(value: object) -> bytes:
    """The scheduler keeps every task's request, and presigned URLs are mostly alike."""
    return zlib.compress(pickle.dumps(value, protocol=5))


def _slots_of(client: Client) -> int:
    try:
        return int(sum(client.nthreads().values()))
    except OSError as error:
        raise UnavailableError(f"lost the connection to the Dask scheduler: {error}") from None


class TaskGraph:
    """Runs all map tasks, and a reduce task for each file in `uploads`. Closing the client cancels them.

    A task that may succeed at another attempt is repeated alone, with new presigned URLs.
    """

    def __init__(self, client: Client, storage: Storage, manifest: Manifest, output: Output,
                 uploads: Mapping[str, str]) -> None:
        self._client, self._storage, self._manifest, self._output = client, storage, manifest, output
        self._uploads = uploads
        self._token = f"sandstore_{secrets.token_hex(8)}"
        self._launch = make_launch()
        job = {**manifest.task_settings(), **storage.trusted_cas()}
        self._archive = client.submit(bytes, task_archive(manifest.files, job), key=self._new_key("code"))
        self._batches = batch_tasks(manifest.map_tasks(), _slots_of(client))
        self._maps = [_Task(index) for index in range(len(self._batches))]
        self._names = manifest.part_names()
        self._reduces = [_Task(index) for index, name in enumerate(self._names) if name in uploads]
        self._schema: Schema | None = None  # The columns that all files of a table must have.
        self.parts: dict[str, dict[str, Any]] = {}  # The files that are uploaded and final.

    @property
    def done(self) -> bool:
        return len(self.parts) == len(self._uploads)

    @property
    def maps_done(self) -> int:
        return sum(len(self._batches[task.index]) for task in self._maps if self.done or task.result is not None)

    @staticmethod
    def _new_key(kind: str) -> str:
        return f"{kind}-{secrets.token_hex(16)}"  # Dask would reuse the result of an earlier task with the same key.

    def _describe(self, split: Split) -> dict[str, Any]:
        url = S3Url(split.source.bucket, split.source.key)
        return {"name": str(url), "url": wait_out(lambda: self._storage.presign("get_object", url)),
                "etag": split.source.etag, "size": split.source.size, "start": split.start, "end": split.end}

    def _map_request(self, task: _Task) -> dict[str, Any]:
        return {"batch": [list(map(self._describe, splits)) for splits in self._batches[task.index]]}

    def _reduce_request(self, task: _Task) -> dict[str, Any]:
        name = self._names[task.index]
        return {"reducer": task.index, "name": str(self._output.prefix.child(name)), "schema": self._schema,
                "url": self._output.upload_url(name, self._uploads[name])}

    def _submit(self, kind: str, tasks: list[_Task], requests: list[bytes], **arguments: Any) -> None:
        futures = self._client.map(self._launch, requests, key=[self._new_key(kind) for _ in tasks], token=self._token,
                                   archive=self._archive, **arguments)
        for task, future in zip(tasks, futures, strict=True):
            task.future = future

    def _submit_waiting(self) -> None:
        if maps := [task for task in self._maps if task.future is None]:
            self._submit("map", maps, [_pack(self._map_request(task)) for task in maps])
        reduces = [task for task in self._reduces if task.future is None and task.result is None]
        if reduces and all(task.result for task in self._maps):
            places = self._client.submit(bytes, _pack([task.result for task in self._maps]),
                                         key=self._new_key("places"))
            self._submit("reduce", reduces, [_pack(self._reduce_request(task)) for task in reduces], places=places)

    def _repeat_or_raise(self, task: _Task, outcome: str, message: Any) -> None:
        if outcome == "lost":
            message, outputs = message[0], set(message[1])
            for other in self._maps:
                if other.result and other.result[1] in outputs:
                    other.restart()
        if outcome == "outage":
            task.outage_since = task.outage_since or time.monotonic()
            exhausted = time.monotonic() - task.outage_since >= patience_s()
        elif outcome in FAILURES_MAX:
            task.failures[outcome] += 1
            exhausted = task.failures[outcome] >= FAILURES_MAX[outcome]
        if outcome == "failed" or exhausted:
            raise JobError(message)
        log.warning("job %s: %s; retrying", self._manifest.job, message)
        task.restart()

    def _finished_tasks(self) -> dict[str, _Task]:
        finished = {}
        for task in (*self._maps, *self._reduces):
            if task.future is None:
                continue
            status = task.future.status
            if status == "cancelled" or self._client.status != "running":
                raise UnavailableError("lost the connection to the Dask scheduler")
            if status == "error":
                raise UnavailableError(f"Dask could not run a task: {task.future.exception()!r}")
            if status != "finished":
                task.result = None  # If a map task had one, it was lost with its worker, and Dask recomputes it.
            elif task.result is None:
                finished[str(task.future.key)] = task
        return finished

    def _collect(self) -> None:
        if not (finished := self._finished_tasks()):
            return
        gather = functools.partial(self._client.gather, [task.future for task in finished.values()], errors="skip",
                                   asynchronous=True)
        try:
            outcomes = self._client.sync(gather, callback_timeout=_GATHER_TIMEOUT_S)
        except TimeoutError:
            return  # A result's worker is unreachable. Dask recomputes the result once it notices.
        except Exception as error:
            raise UnavailableError(f"cannot fetch a result from Dask: {error!r}") from None
        for key, (outcome, result) in outcomes:
            task = finished[key]
            if outcome != "done":
                self._repeat_or_raise(task, outcome, result)
                continue
            task.result, task.outage_since = result, None
            if key.startswith("reduce"):
                task.future = None  # Its file is in S3, so Dask need not recompute it if its worker dies.

    def _agree_on_schema(self) -> bool:
        """Returns whether all files of a table have the same columns. It restarts the reducers of those that do not."""
        if not all(task.result for task in self._reduces):
            return False
        try:
            self._schema = functools.reduce(unify_schemas, (task.result["schema"] for task in self._reduces), None)
        except TaskError as error:
            raise JobError(f"cannot write the results as one table: {error}") from None
        for task in self._reduces:
            if task.result["schema"] != self._schema:
                task.restart()
        return all(task.result for task in self._reduces)

    def poll(self) -> None:
        """Updates `parts`. Raises JobError if a task failed, and UnavailableError if another attempt may succeed."""
        self._collect()
        if not self._manifest.writes_table or self._agree_on_schema():
            for task in self._reduces:
                if task.result and (name := self._names[task.index]) not in self.parts:
                    part = {field: value for field, value in task.result.items() if field != "schema"}
                    self.parts[name] = {**part, "upload_id": self._uploads[name]}
        if not self.done:
            self._submit_waiting()
