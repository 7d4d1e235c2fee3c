"""Which objects a job reads."""
from types import SimpleNamespace

import pytest

from sandstore_workers.errors import JobError
from sandstore_workers.inputs import list_input
from sandstore_workers.storage import S3Url, StoredObject


def select(stored, *inputs):
    def objects(prefix):
        urls = (S3Url.parse(f"s3://{name}") for name in sorted(stored))
        return (StoredObject(url.bucket, url.key, 1, "") for url in urls if prefix.covers(url))

    urls = [S3Url.parse(f"s3://{name}") for name in inputs]
    return [f"{item.bucket}/{item.key}"
            for item in list_input(SimpleNamespace(objects=objects), urls, S3Url("b", "out/"))]


def test_several_inputs_are_read_in_order_and_each_object_once():
    stored = ["b/x/1", "b/x/2", "c/x/1"]
    assert select(stored, "c/x", "b/x/2", "b/x") == ["c/x/1", "b/x/2", "b/x/1"]
    with pytest.raises(JobError, match="no objects under s3://b/typo"):
        select(stored, "b/x", "b/typo")
    with pytest.raises(JobError, match="overlaps"):
        select(stored, "c/x", "b/out/old")


def test_side_files_are_skipped_unless_they_are_named():
    data = ["b/in/.history", "b/in/_2026.log", "b/in/part-00000"]
    stored = [*data, "b/in/.part-00000.crc", "b/in/._SUCCESS.crc", "b/in/._a", "b/in/_temporary/0/part-00000"]
    assert select(stored, "b/in") == data
    assert select(stored, "b/in/._a", "b/in/_temporary") == ["b/in/._a", "b/in/_temporary/0/part-00000"]


def test_staged_copies_and_lock_files_are_skipped():
    stored = ["b/in/a.csv", "b/in/a.csv._COPYING_", "b/in/.~lock.a.csv#", "b/in/~$a.xlsx",
              "b/in/.spark-staging-9f1c/day=1/part-00000", "b/in/.hive-staging_hive_2026-03-01_1/-ext-10000/000000_0"]
    assert select(stored, "b/in") == ["b/in/a.csv"]
    assert select(stored, "b/in/.spark-staging-9f1c") == [stored[4]]
