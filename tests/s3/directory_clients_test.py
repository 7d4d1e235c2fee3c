"""Real clients read and write a directory bucket while a mount changes it. `make test-clients` runs this."""
import concurrent.futures
import itertools
import os
import pathlib
import threading
import unittest

from clients_test import FETCHED, InShell
from more_clients_test import DUCKDB, PYARROW
from s3_kit import InDirectory

# isort: split
import harness
from mount_test import MountTest, can_mount

ROWS = 3000
PANDAS = """
import os, pandas
env = os.environ
options, bucket = {"endpoint_url": env["AWS_ENDPOINT_URL"], "use_listings_cache": False}, f"s3://{env['B']}"
table = pandas.read_csv(f"{bucket}/rows/0.csv", storage_options=options)
table.to_parquet(f"{bucket}/out/table.parquet", storage_options=options)
assert len(table) == 3000 and pandas.read_parquet(f"{env['M']}/out/table.parquet").equals(table)
os.makedirs(f"{env['M']}/out/empty/too")
assert pandas.read_parquet(f"{bucket}/out", storage_options=options).equals(table)
"""
QUERY = """
for _ in range(5):
    counts = db.sql(f"SELECT count(*) FROM 's3://{env['B']}/rows/*.csv' GROUP BY version").fetchall()
    assert set(counts) == {(3000,)}, counts
assert db.sql(f"SELECT sum(id) FROM '{env['M']}/sales data/*/*.parquet'").fetchall() == [(435,)]
"""


@unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
class BesideAMount(InDirectory, InShell):
    """The mount keeps adding files to rows/ and replacing latest.csv. All rows of a file are equal."""
    FLAGS = {}

    def beside_changes(self, program, text, **more):
        top, stop = pathlib.Path(MountTest.mount(self, self.nodes, self.bucket), self.bucket), threading.Event()

        def publish(version):
            for name in f"rows/{version}.csv", "latest.csv":
                (top / "draft").write_text("version\n" + f"v{version}\n" * ROWS)
                os.replace(top / "draft", top / name)

        def keep_publishing():
            for version in itertools.takewhile(lambda _: not stop.wait(0.2), itertools.count(1)):
                publish(version)
        (top / "rows").mkdir()
        publish(0)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            publishing = pool.submit(keep_publishing)
            try:
                self.script(program, text, M=str(top), **more)
            finally:
                stop.set()
            publishing.result()

    def test_rclone(self):
        self.beside_changes("rclone", """
            export RCLONE_S3_ENDPOINT=$AWS_ENDPOINT_URL RCLONE_S3_ENV_AUTH=true RCLONE_S3_UPLOAD_CUTOFF=5M
            export RCLONE_S3_PROVIDER=Other RCLONE_RETRIES=1
            rclone sync in :s3:$B/up; diff -r in $M/up
            echo more | tee -a in/deep/er/long >>$M/up/deep/er/long
            rclone copy :s3:$B/up again; diff -r in again
            cp -r in $M/down; rclone check in :s3:$B/down; rclone copy :s3:$B/down out; diff -r in out
            for _ in 1 2 3 4 5; do test $(rclone cat :s3:$B/latest.csv | uniq | wc -l) = 2; done
            rclone purge :s3:$B/up; rclone purge :s3:$B/down; test -z "$(ls $M | grep -xE 'up|down')" """)

    def test_duckdb(self):
        self.beside_changes(None, 'python3 -c "$PROGRAM"', PROGRAM=DUCKDB + QUERY)

    def test_pandas_with_s3fs(self):
        self.beside_changes(None, 'python3 -c "$PROGRAM"', PROGRAM=PANDAS, PYTHONPATH=f"{FETCHED}/s3fs")

    def test_pyarrow(self):
        self.beside_changes(None, 'python3 -c "$PROGRAM"', PROGRAM=PYARROW)

    def test_mapreduce(self):
        self.beside_changes(None, f"""
            sandstore-job submit --input s3://$B/rows --output s3://$B/counts \\
                --map sandstore_workers.examples.word_count:map_lines \\
                --reduce sandstore_workers.examples.word_count:reduce_counts
            test "$(grep -hv version $M/counts/part-* | cut -f2 | sort -u)" = {ROWS}""")


if __name__ == "__main__":
    harness.main()
