"""Jobs that release 584177c6 left behind, with a combiner that turns numbers into (sum, count).

The fixture holds the gateway's rows and the bucket after that release's `sandstore-job submit` had succeeded, failed,
detached, and been killed with one of two reducers finished. Only the name of the driver's host is replaced.
"""
import io
import json
from pathlib import Path

from harness import PATIENCE_S
from kit import Bucket

from sandstore_workers.gateway import Gateway
from sandstore_workers.output import Output
from sandstore_workers.storage import S3Url, Storage
from sandstore_workers.task.transfer import Transfers


def test_records_are_read_and_unfinished_jobs_give_the_bytes_of_the_release(pool, cli):
    fixture = json.loads((Path(__file__).parent / "fixtures/jobs-584177c6.json").read_text())
    records = {row["state"]: row for key, row in fixture["rows"].items() if key.startswith("jobs/")}
    bucket = Bucket(fixture["bucket"])
    for key, text in fixture["objects"].items():
        owner = records.get(key.partition("/")[0])
        bucket.s3.put_object(Bucket=bucket.name, Key=key, Body=text.encode(),
                             Metadata={"sandstore-job": owner["id"]} if owner else {})
    expected = bucket.read("succeeded/")
    [(name, part)] = records["running"]["parts"].items()
    output = Output(Storage(), S3Url.parse(records["running"]["output"]), records["running"]["id"])
    part["upload_id"] = output.open_uploads([name])[name]  # The store chooses the ID.
    url = output.upload_url(name, part["upload_id"])
    assert Transfers().upload(name, url, io.BytesIO(expected[name])) == part["etag"]
    Gateway.from_environment(PATIENCE_S).change({}, fixture["rows"])

    listed = {job["state"]: job for job in json.loads(cli("list", "--json").out)["jobs"]}
    assert listed.keys() == {"succeeded", "failed", "queued", "running"}
    assert all(record.items() <= listed[state].items() for state, record in records.items())
    assert "no function named absent" in cli("wait", records["failed"]["id"], status=1).err
    for state in ("queued", "running"):
        record = json.loads(cli("resume", records[state]["id"], "--local", "--json").out)
        assert record["maps_done"] == record["maps_total"] == records[state]["maps_total"]
        assert bucket.read(f"{state}/") == expected
