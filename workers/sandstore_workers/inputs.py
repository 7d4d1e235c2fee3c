"""Selects a job's input objects, and divides them among map tasks."""
import itertools
import math
import re
from collections.abc import Iterable
from dataclasses import dataclass

from .errors import JobError
from .output import CLAIM_NAME, SUCCESS_NAME
from .storage import S3Url, Storage, StoredObject

OBJECTS_MAX = 100_000
MAP_TASKS_MAX = 10_000
# Small inputs are divided into about this many tasks, so that all workers take part.
_TASKS_WANTED = 64
# A request costs about as much as reading this many bytes.
_OBJECT_COST_BYTES = 64 << 10
# Consecutive small map tasks travel as one Dask task, but each slot gets several of those, to even out slow ones.
_BATCHES_PER_SLOT = 3
_BATCH_COST_BYTES_MAX = 1 << 20
# What Hadoop, Spark and file managers write beside data. Other hidden files may be data, so they are read.
_SIDE_FILE = re.compile(rf"{SUCCESS_NAME}|\..+\.crc|_(common_)?metadata|_(started|committed)_\d+|"
                        r".+\._COPYING_|\.DS_Store|\._.+|Thumbs\.db|desktop\.ini|\.~lock\..+#|~\$.+\.(xls|doc|ppt)\w?")
_SIDE_FOLDER = re.compile(r"_temporary|_spark_metadata|\.(spark|hive)-staging.*|__MACOSX|\.ipynb_checkpoints")


@dataclass(frozen=True, slots=True)
class Split:
    """The byte range [start, end) of an object."""

    source: StoredObject
    start: int
    end: int


def _select(storage: Storage, url: S3Url) -> tuple[S3Url, list[StoredObject]]:
    """`logs` means the folder `logs/`, or else the object `logs`, or else all keys that start with `logs`."""
    folder = url.as_folder()
    found = list(itertools.islice(storage.objects(folder), OBJECTS_MAX + 1))
    if found or folder == url:
        return folder, found
    listing = storage.objects(url)
    first = next(listing, None)
    if first is None or first.key == url.key:
        return folder, [first] if first else []
    return url, [first, *itertools.islice(listing, OBJECTS_MAX)]


def _is_side_file(url: S3Url, key: str) -> bool:
    """Only the part of the key that the user did not name counts."""
    if any(map(_SIDE_FOLDER.fullmatch, key.removeprefix(url.key).split("/")[:-1])):
        return True
    return key != url.key and _SIDE_FILE.fullmatch(key.rpartition("/")[2]) is not None


def _list_one(storage: Storage, url: S3Url, output: S3Url) -> list[StoredObject]:
    prefix, found = _select(storage, url)
    if prefix.covers(output) or output.covers(url):
        raise JobError(f"the output {output} overlaps the input {prefix}. Choose an output prefix outside the input.")
    if len(found) > OBJECTS_MAX:
        raise JobError(f"{prefix} has more than {OBJECTS_MAX} objects. Run the job on narrower prefixes.")
    objects = []
    for item in found:
        name = item.key.rpartition("/")[2]
        if name == CLAIM_NAME:
            raise JobError(f"the input contains the output of an unfinished job (s3://{url.bucket}/{item.key}). "
                           "Wait for that job, or cancel it.")
        if not item.is_folder_marker and not _is_side_file(url, item.key):
            objects.append(item)
    if not objects:
        hint = ". The input is a prefix; wildcards are not supported." if "*" in url.key else ""
        raise JobError(f"there are no objects under {url}{hint}")
    return sorted(objects, key=lambda item: item.key)


def list_input(storage: Storage, urls: Iterable[S3Url], output: S3Url) -> list[StoredObject]:
    """Returns each input object once, in the order of the URLs and then of the keys.

    Raises JobError if a URL has no objects, or if `output` overlaps it.
    """
    objects: dict[tuple[str, str], StoredObject] = {}
    for url in urls:
        for item in _list_one(storage, url, output):
            objects.setdefault((item.bucket, item.key), item)
        if len(objects) > OBJECTS_MAX:
            raise JobError(f"the inputs have more than {OBJECTS_MAX} objects. Run the job on narrower prefixes.")
    return list(objects.values())


def plan_tasks(objects: list[StoredObject], split_bytes: int, cut: bool = True) -> list[list[Split]]:
    """Returns the splits of each map task, in order. Small objects share a task, and `cut` divides large ones."""
    total_cost = sum(item.size + _OBJECT_COST_BYTES for item in objects)
    cost_max = min(split_bytes, total_cost // _TASKS_WANTED)
    tasks: list[list[Split]] = [[]]
    cost = 0
    for item in objects:
        step = split_bytes if cut else item.size + 1
        for start in range(0, item.size, step):
            end = min(start + step, item.size)
            split_cost = end - start + _OBJECT_COST_BYTES
            if tasks[-1] and cost + split_cost > cost_max:
                if len(tasks) == MAP_TASKS_MAX:
                    raise JobError(f"the job needs more than {MAP_TASKS_MAX} map tasks; raise --split-size")
                tasks.append([])
                cost = 0
            tasks[-1].append(Split(item, start, end))
            cost += split_cost
    return tasks


def batch_tasks(tasks: list[list[Split]], slots: int) -> list[list[list[Split]]]:
    """Groups consecutive map tasks for a cluster that runs `slots` at a time. Without slots, each stays alone."""
    tasks_max = math.ceil(len(tasks) / (_BATCHES_PER_SLOT * slots)) if slots else 1
    batches: list[list[list[Split]]] = []
    cost = 0
    for task in tasks:
        task_cost = sum(split.end - split.start + _OBJECT_COST_BYTES for split in task)
        if not batches or len(batches[-1]) == tasks_max or cost + task_cost > _BATCH_COST_BYTES_MAX:
            batches.append([])
            cost = 0
        batches[-1].append(task)
        cost += task_cost
    return batches
