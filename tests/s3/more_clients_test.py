"""Terraform's AWS provider, aws-sdk-go-v2 and analytics libraries. `make test-clients` fetches and runs them."""
import os
import pathlib
import shutil

from clients_test import FETCHED, InShell

# isort: split
import harness

PYARROW = """
import os, pyarrow, pyarrow.dataset as dataset, pyarrow.fs
s3 = pyarrow.fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL"], region="us-east-1")
path = os.environ["B"] + "/sales data"
table = pyarrow.table({"id": range(30), "part": [f"a b+{number % 3}" for number in range(30)]})
dataset.write_dataset(table, path, filesystem=s3, format="parquet", partitioning=["part"], partitioning_flavor="hive")
assert dataset.dataset(path, filesystem=s3, partitioning="hive").to_table().sort_by("id") == table
content = open("in/deep/er/long", "rb").read()
with s3.open_output_stream(path + "/long") as stream:
    stream.write(content)
s3.move(path + "/long", path + "/moved+")
assert s3.open_input_file(path + "/moved+").read() == content
s3.delete_dir(path)
"""
DELTALAKE = """
import concurrent.futures, os, deltalake, pyarrow
path, options = f"s3://{os.environ['B']}/sales data", {"allow_http": "true"}
def append(number):
    deltalake.write_deltalake(path, pyarrow.table({"id": [number], "part": [f"a b+{number % 2}"]}), mode="append",
                              partition_by="part", storage_options=options)
append(0)
with concurrent.futures.ThreadPoolExecutor(4) as pool:  # Conditional writes decide who gets each log entry.
    list(pool.map(append, range(1, 9)))
table = deltalake.DeltaTable(path, storage_options=options)
assert table.version() == 8
table.optimize.compact()
assert len(table.vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False)) == 9
assert sorted(table.to_pyarrow_table(engine="datafusion")["id"].to_pylist()) == list(range(9))
"""
DUCKDB = """
import os, pathlib, duckdb, duckdb_extension_httpfs
env, path = os.environ, f"s3://{os.environ['B']}/sales data"
[extension] = pathlib.Path(duckdb_extension_httpfs.__file__).parent.rglob("httpfs.duckdb_extension")
db = duckdb.connect(config={"autoinstall_known_extensions": False})
db.load_extension(str(extension))
db.sql(f'''CREATE SECRET (TYPE s3, KEY_ID '{env["AWS_ACCESS_KEY_ID"]}', SECRET '{env["AWS_SECRET_ACCESS_KEY"]}',
                          ENDPOINT '127.0.0.1:{env["PORT"]}', URL_STYLE 'path', USE_SSL false)''')
db.sql(f"COPY (SELECT range AS id, 'a b+' || range % 3 AS part FROM range(30)) TO '{path}' "
       "(FORMAT parquet, PARTITION_BY part)")
assert db.sql(f"SELECT sum(id), count(DISTINCT part) FROM '{path}/*/*.parquet'").fetchall() == [(435, 3)]
db.sql(f"COPY (SELECT range AS id FROM range(3000000)) TO '{path}/large.csv'")
assert db.sql(f"SELECT max(id) FROM '{path}/large.csv'").fetchall() == [(2999999,)]
"""


class MoreClients(InShell):
    FLAGS = {}

    def python(self, program):
        self.script(None, 'python3 -c "$PROGRAM"', PROGRAM=program)

    def test_pyarrow_writes_reads_moves_and_deletes_a_dataset(self):
        self.python(PYARROW)
        self.assertEqual(self.other.keys(self.bucket), [])

    def test_deltalake_commits_concurrently_compacts_and_vacuums(self):
        self.python(DELTALAKE)

    def test_duckdb_writes_and_queries_partitioned_files(self):
        self.python(DUCKDB)

    def test_aws_sdk_for_go_uploads_copies_presigns_and_deletes(self):
        self.script(None, "go-client")
        self.expect("404", self.other.ask("HEAD", self.bucket))

    def test_terraform_aws_provider_converges_after_creation_and_after_a_change(self):
        program = shutil.which("terraform") or shutil.which("tofu")
        if FETCHED and not program:
            self.skipTest("needs terraform or tofu on PATH: make test-clients does not fetch it")
        # Without a folder of providers, Terraform downloads the provider from its registry.
        plugins = os.environ.get("SANDSTORE_TERRAFORM_PLUGINS", "")
        self.script(None, """
            export CHECKPOINT_DISABLE=1 TF_CLI_ARGS=-no-color; cp "$CONFIGURATION" .
            "$TF" init ${PLUGINS:+"-plugin-dir=$PLUGINS"}
            "$TF" apply -auto-approve; "$TF" plan -detailed-exitcode
            export TF_VAR_team=web TF_VAR_days=60
            "$TF" apply -auto-approve; "$TF" plan -detailed-exitcode
            test "$(curl -f "$AWS_ENDPOINT_URL/terraformed/public/team+name")" = web
            "$TF" destroy -auto-approve""", timeout_s=900, TF=program, PLUGINS=plugins,
                    CONFIGURATION=str(pathlib.Path(__file__).resolve().parent / "clients" / "bucket.tf"))
        self.expect("404", self.other.ask("HEAD", "terraformed"))


if __name__ == "__main__":
    harness.main()
