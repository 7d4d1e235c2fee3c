"""One attempt at a job, as a graph of Dask tasks. Dask schedules them, and recomputes what a dead worker held."""
import json
import operator
import secrets
from collections.abc import Mapping
from typing import Any

from distributed import Client

from .bundle import task_archive
from .errors import JobError, UnavailableError
from .inputs import Split, plan_tasks
from .launcher import make_launcher
from .manifest import Manifest
from .output import Output, part_name
from .storage import S3Url, Storage


def _map_request(storage: Storage, manifest: Manifest, splits: list[Split]) -> str:
    described = []
    for split in splits:
        url = S3Url(split.source.bucket, split.source.key)
        described.append({"name": str(url), "url": storage.presign("get_object", url), "etag": split.source.etag,
                          "size": split.source.size, "start": split.start, "end": split.end})
    return json.dumps({"map": manifest.map, "reduce": manifest.reduce, "combine": manifest.combine,
                       "reducers": manifest.reducers, "encoding": manifest.encoding,
                       "replace_invalid": manifest.replace_invalid, "splits": described})


class TaskGraph:
    """Submits all map tasks, and a reduce task for each file in `uploads`. Closing the client cancels them."""

    def __init__(self, client: Client, storage: Storage, manifest: Manifest, output: Output,
                 uploads: Mapping[str, str]) -> None:
        self._client = client
        self._uploads = uploads
        self.parts: dict[str, dict[str, Any]] = {}  # The files that are uploaded so far.
        token = secrets.token_hex(8)  # Dask would reuse the results of an earlier attempt that had the same keys.
        launch = make_launcher()
        archive = client.submit(bytes, task_archive(manifest.files, storage.ca_pem()), key=f"code-{token}")
        requests = [_map_request(storage, manifest, splits)
                    for splits in plan_tasks(manifest.objects, manifest.split_bytes)]
        numbers = range(len(requests))
        self._maps = client.map(launch, requests, [archive] * len(requests), key=[f"map-{token}-{n}" for n in numbers])
        self._reduces = {}
        for index in range(manifest.reducers):
            if (name := part_name(index)) in uploads:
                runs = client.map(operator.itemgetter(index), self._maps,
                                  key=[f"shuffle-{token}-{index}-{n}" for n in numbers])
                request = json.dumps({"reduce": manifest.reduce, "name": str(output.prefix.child(name)),
                                      "url": output.upload_url(name, uploads[name])})
                self._reduces[name] = client.submit(launch, request, archive, *runs, key=f"reduce-{token}-{index}")

    @property
    def done(self) -> bool:
        return len(self.parts) == len(self._uploads)

    @property
    def maps_done(self) -> int:
        return len(self._maps) if self.done else sum(future.status == "finished" for future in self._maps)

    def poll(self) -> None:
        """Updates `parts`. Raises JobError if a task failed, and UnavailableError if another attempt may succeed."""
        for name, future in self._reduces.items():
            if name not in self.parts and future.status == "finished":
                try:
                    self.parts[name] = {**future.result(timeout=2), "upload_id": self._uploads[name]}
                except TimeoutError:
                    break  # The result's worker is unreachable. Dask recomputes the result once it notices.
                except Exception as error:
                    raise UnavailableError(f"cannot fetch a result from Dask: {error!r}") from None
        if self.done:
            return
        for future in (*self._maps, *self._reduces.values()):
            if future.status == "error":
                failure = future.exception()
                if type(failure) is RuntimeError:
                    raise JobError(str(failure))
                raise UnavailableError(str(failure) if type(failure) is ConnectionError else repr(failure))
            if future.status == "cancelled" or self._client.status != "running":
                raise UnavailableError("lost the connection to the Dask scheduler")
