"""Claiming and committing an output prefix, with drivers that die or race at each step."""
import io
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import pytest

from sandstore_workers import job_actions, submission
from sandstore_workers.driver import Driver, cancel
from sandstore_workers.errors import JobError, OutageError, SupersededError
from sandstore_workers.output import Output
from sandstore_workers.records import MemoryJobTable
from sandstore_workers.runner import Runner
from sandstore_workers.storage import S3Url, Storage
from sandstore_workers.task import TaskError
from sandstore_workers.task.transfer import Transfers

NAMES = ["part-00000", "part-00001"]


class Crash(BaseException):
    pass


class Jobs:
    def __init__(self, bucket):
        bucket.put({"in/a": b"a"})
        self.bucket = bucket
        self.storage = Storage()
        self.table = MemoryJobTable()
        self.overwrite = False

    def submit(self, job_id, prefix="out"):
        request = submission.JobRequest((S3Url(self.bucket.name, "in"),), S3Url(self.bucket.name, prefix), "m:f",
                                        "m:f", reducers=len(NAMES), overwrite=self.overwrite)
        submission.submit(self.table, self.storage, request, submission.prepare(self.storage, request, job_id), False)
        return Output(self.storage, request.output.as_folder(), job_id)

    def upload(self, job_id, prefix="out"):
        """Brings a job to the point at which all reducers have finished."""
        output = self.submit(job_id, prefix)
        parts = {name: {"upload_id": upload, "size": 4, "lines": 1, "sha256": "",
                        "etag": Transfers().upload(name, output.upload_url(name, upload), io.BytesIO(
                            f"{name[-1]}\t1\n".encode()))} for name, upload in output.open_uploads(NAMES).items()}
        self.table.update(job_id, lambda record: vars(record).update(parts=parts, reduces_done=2, state="committing"))

    def driver(self, job_id, **options):
        return Driver(self.table, lambda: self.storage, None, job_id, "test", **options)


@pytest.fixture
def jobs(bucket):
    return Jobs(bucket)


def test_exactly_one_of_several_jobs_gets_an_output(jobs):
    def attempt(job_id):
        try:
            return jobs.submit(job_id) and "won"
        except JobError as error:
            return str(error)

    with ThreadPoolExecutor(4) as threads:
        outcomes = dict(zip("abcd", threads.map(attempt, "abcd"), strict=True))
    [winner] = [job_id for job_id, outcome in outcomes.items() if outcome == "won"]
    assert sum(f"in use by job {winner}" in outcome for outcome in outcomes.values()) == 3
    assert list(jobs.bucket.read("out/")) == ["_JOB"]


@pytest.mark.parametrize("operation", ["complete_multipart_upload", "put_object", "delete_object"])
def test_new_driver_finishes_an_interrupted_commit(jobs, monkeypatch, operation):
    jobs.upload("a")
    assert jobs.bucket.read("out/").keys() == {"_JOB", *NAMES} and jobs.bucket.read("out/")[NAMES[0]] is None
    request = jobs.storage.request

    def crash_after(name, url, **parameters):
        if name == operation and url.key.endswith(NAMES[1]):
            raise Crash
        response = request(name, url, **parameters)
        if name == operation:
            raise Crash
        return response

    with monkeypatch.context() as patch, pytest.raises(Crash):
        patch.setattr(jobs.storage, "request", crash_after)
        jobs.driver("a").run()
    assert cancel(jobs.table, lambda: jobs.storage, "a").state == "committing"
    assert jobs.driver("a").run().state == "succeeded"
    assert jobs.bucket.result("out/") == {"0": "1", "1": "1"}


@pytest.mark.parametrize("name", [NAMES[1], "_SUCCESS"])
def test_commit_never_overwrites_another_writer(jobs, name):
    jobs.upload("a")
    jobs.bucket.put({f"out/{name}": b"foreign"})
    record = jobs.driver("a").run()
    assert record.state == "failed" and "another program wrote" in record.error
    assert jobs.bucket.read("out/") == {name: b"foreign"}


def test_leftovers_of_a_cancelled_job_cannot_touch_its_successor(jobs):
    old = jobs.submit("old")
    url = old.upload_url(NAMES[0], old.open_uploads(NAMES)[NAMES[0]])
    assert cancel(jobs.table, lambda: jobs.storage, "old").state == "cancelled"
    jobs.upload("new")
    with pytest.raises(TaskError, match="NoSuchUpload"):
        Transfers().upload(NAMES[0], url, io.BytesIO(b"stale"))
    old.release()
    assert jobs.driver("new").run().state == "succeeded"
    old.roll_back({name: {"upload_id": url.partition("uploadId=")[2].partition("&")[0]} for name in NAMES})
    assert jobs.bucket.result("out/") == {"0": "1", "1": "1"}


def test_replaced_manifest_is_not_run_and_a_replaced_driver_cannot_decide(jobs):
    jobs.submit("a")
    jobs.bucket.put({"out/_JOB": b"{}"})
    with pytest.raises(SupersededError):
        jobs.driver("a", on_progress=lambda _: jobs.table.update("a", lambda job: setattr(job, "owner", "new"))).run()
    assert jobs.table.get("a").state == "running"
    assert "was replaced" in jobs.driver("a").run().error


def test_worker_without_keys_is_named_and_the_submitter_frees_the_output(jobs, monkeypatch, capsys):
    jobs.submit("a")
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    record = Driver(jobs.table, Storage, None, "a", "worker-7").run()
    assert job_actions._see_through(Runner(jobs.table, jobs.storage, None), record, SimpleNamespace(json=False)) == 1
    assert "failed: on worker-7: " in capsys.readouterr().err
    assert jobs.bucket.read("out/") == {}


def test_overwrite_waits_out_an_outage_after_each_write(jobs, monkeypatch):
    earlier = {"_SUCCESS": b"{}", "part-00000": b"old", "part-00007.csv": b"old"}
    jobs.bucket.put({f"out/{name}": content for name, content in earlier.items()})
    jobs.overwrite = True
    request, seen = jobs.storage.request, set()

    def lose_first_response(name, url, **parameters):
        response = request(name, url, **parameters)
        if name.startswith(("put", "complete", "delete")) and (name, url) not in seen:
            seen.add((name, url))
            raise OutageError("connection refused")
        return response

    monkeypatch.setattr(jobs.storage, "request", lose_first_response)
    monkeypatch.setattr("sandstore_workers.outages._FIRST_DELAY_S", 0)
    jobs.upload("a")
    assert jobs.bucket.read("out/").items() >= earlier.items()
    with pytest.raises(OutageError):
        jobs.driver("a", outage_s=0).run()
    assert jobs.table.get("a").state == "committing"
    assert jobs.driver("a").run().state == "succeeded"
    assert jobs.bucket.result("out/") == {"0": "1", "1": "1"}
