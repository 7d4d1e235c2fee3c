"""run_job(), with tables as input and output."""
import dataclasses
import io
from datetime import date
from decimal import Decimal

import pyarrow.parquet
import pytest

from sandstore_workers import JobFailedError, run_job


@pytest.mark.slow  # Each task imports pyarrow.
@pytest.mark.parametrize(("reducers", "split_size"), [(2, "64MiB"), (3, 500)])
def test_csv_to_parquet_to_csv_with_another_region_in_the_profile(bucket, monkeypatch, tmp_path, reducers, split_size):
    (tmp_path / "config").write_text(f"[profile p]\nregion = eu-west-1\nendpoint_url = {bucket.s3.meta.endpoint_url}\n")
    for name in ("AWS_ENDPOINT_URL", "AWS_REGION", "AWS_DEFAULT_REGION", "MINIO_ENDPOINT"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("AWS_CONFIG_FILE", str(tmp_path / "config"))
    monkeypatch.setenv("AWS_PROFILE", "p")

    @dataclasses.dataclass(frozen=True)
    class Sale:
        day: date

    bucket.put({"in/a": b"day;amount\n2026-03-01;1.10\n2026-03-02;2.205\n", "in/b": b"Day,amount\n2026-03-01,2\n"})
    run_job(input=bucket.url("in"), output=bucket.url("table"), input_format="csv", output_format="parquet",
            reducers=reducers,
            map=lambda row: [(Sale(date.fromisoformat(row["day"])), Decimal(row["amount"]))],
            reduce=lambda sale, amounts: {"total": sum(amounts)})
    tables = [pyarrow.parquet.read_table(io.BytesIO(data)) for name, data in bucket.read("table/").items()
              if name != "_SUCCESS"]
    assert pyarrow.concat_tables(tables).sort_by("day").to_pylist() == [
        {"day": date(2026, 3, 1), "total": Decimal("3.10")}, {"day": date(2026, 3, 2), "total": Decimal("2.205")}]

    job = {"input": bucket.url("table"), "output": bucket.url("out"), "input_format": "parquet", "reducers": 1,
           "output_format": "csv", "split_size": split_size, "map": lambda row: [(row["day"].month, row["total"])]}
    run_job(**job, reduce=lambda month, totals: sum(totals))
    earlier = bucket.read("out/")
    assert earlier["part-00000.csv"] == b"key,value\r\n3,5.305\r\n"
    with pytest.raises(JobFailedError, match="ZeroDivisionError"):
        run_job(input=bucket.url("in/a"), output=job["output"], map=lambda line: [(line, 1)],
                reduce=lambda line, ones: 1 / 0, reducers=1, overwrite=True)
    assert bucket.read("out/") == earlier
