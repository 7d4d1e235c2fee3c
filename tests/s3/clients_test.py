"""Clients that people have, unchanged. Debian's run in `make test`; `make test-clients` brings the others."""
import json
import os
import random
import shutil
import tempfile
import unittest

from s3_kit import KEY, MIB, SECRET, OnOneCluster

import harness
from mount_test import can_mount

FETCHED = os.environ.get("SANDSTORE_S3_CLIENTS")
FILES = {"empty": b"", "a b+c ü%41": b"text", "deep/er/long": random.randbytes(17 * MIB)}

BOTO3 = """
import boto3, os, urllib.request
s3, bucket = boto3.client("s3"), boto3.resource("s3").Bucket(os.environ["B"])
bucket.Versioning().enable()
bucket.upload_file("in/deep/er/long", "long")
bucket.copy({"Bucket": bucket.name, "Key": "long"}, "a copy+")
bucket.download_file("a copy+", "back")
url = s3.generate_presigned_url("get_object", {"Bucket": bucket.name, "Key": "a copy+", "ResponseContentType": "a/b"})
assert urllib.request.urlopen(url).read() == bucket.Object("long").get()["Body"].read()
bucket.objects.page_size(1).delete()
bucket.object_versions.page_size(1).delete()
bucket.delete()
"""
JAVASCRIPT = """
const {S3} = require("@aws-sdk/client-s3"), {Client} = require("minio"), fs = require("fs"), env = process.env;
const s3 = new S3({forcePathStyle: true});
const minio = new Client({endPoint: "127.0.0.1", port: +env.PORT, useSSL: false, partSize: 5 << 20,
                          accessKey: env.AWS_ACCESS_KEY_ID, secretKey: env.AWS_SECRET_ACCESS_KEY});
(async () => {
  await s3.putObject({Bucket: env.B, Key: "a b", Body: fs.createReadStream("in/deep/er/long")});
  await minio.fGetObject(env.B, "a b", "between");
  await minio.fPutObject(env.B, "c+d", "between");
  fs.writeFileSync("back", await (await s3.getObject({Bucket: env.B, Key: "c+d"})).Body.transformToByteArray());
  await minio.removeObjects(env.B, (await s3.listObjectsV2({Bucket: env.B})).Contents.map(each => each.Key));
  await s3.deleteBucket({Bucket: env.B});
})();
"""
TERRAFORM = """
terraform {
  backend "s3" {
    key                         = "state"
    use_lockfile                = true
    use_path_style              = true
    skip_credentials_validation = true
    skip_requesting_account_id  = true
  }
}
variable "word" { default = "first" }
resource "terraform_data" "it" { input = var.word }
"""
SPARK = """
import os, pyspark.sql
spark, path = pyspark.sql.SparkSession.builder.getOrCreate(), f"s3a://{os.environ['B']}/table"
for rows, parts in (30, 3), (20, 2):
    table = spark.range(rows).selectExpr("id", f"concat('a b+', id % {parts}) as part")
    table.write.mode("overwrite").partitionBy("part").parquet(path)
    assert sorted(spark.read.parquet(path).collect()) == table.collect()
"""


class InShell(OnOneCluster):
    def script(self, program, text, timeout_s=6 * harness.PATIENCE_S, **more):
        """Runs it in a folder that has in/. `program`: of Debian's; None: one that was fetched."""
        if not (shutil.which(program) or "SANDSTORE_TEST_NEEDS_TOOLS" in os.environ if program else FETCHED):
            self.skipTest(f"needs {program or 'make test-clients'}")
        with tempfile.TemporaryDirectory(prefix="sandstore-test-") as folder:
            os.makedirs(f"{folder}/in/deep/er")
            for name, content in FILES.items():
                with open(f"{folder}/in/{name}", "wb") as file:
                    file.write(content)
            environment = dict(
                PATH=(f"{FETCHED}/bin:" if FETCHED else "") + f"{harness.BINARY_DIR}:{os.environ['PATH']}",
                NODE_PATH=f"{FETCHED}/node_modules", SANDSTORE_SERVERS=self.nodes.servers(),
                HOME=folder, LANG="C.UTF-8", B=self.bucket, PORT=str(self.s3.port), BOTO3=BOTO3, JAVASCRIPT=JAVASCRIPT,
                AWS_ENDPOINT_URL=f"http://127.0.0.1:{self.s3.port}", AWS_REGION="us-east-1", AWS_ACCESS_KEY_ID=KEY,
                AWS_SECRET_ACCESS_KEY=SECRET, AWS_EC2_METADATA_DISABLED="true", **more)
            done = harness.run(["bash", "-exc", text], cwd=folder, env=environment, timeout=timeout_s)
            self.assertEqual(done.returncode, 0, (done.stdout + done.stderr).decode()[-3000:])


class Clients(InShell):
    def test_rclone_syncs_checks_and_purges(self):
        self.script("rclone", """
            export RCLONE_S3_ENDPOINT=$AWS_ENDPOINT_URL RCLONE_S3_ENV_AUTH=true RCLONE_S3_UPLOAD_CUTOFF=5M
            export RCLONE_S3_PROVIDER=Other RCLONE_RETRIES=1
            rclone sync in :s3:$B; touch in/a*; rm in/empty; rclone sync in :s3:$B
            rclone check in :s3:$B; rclone copy :s3:$B out; diff -r in out; rclone purge :s3:$B""")

    def test_s3cmd_syncs_with_both_versions_of_signatures(self):
        self.script("s3cmd", """
            s3="s3cmd --no-ssl --host=127.0.0.1:$PORT --host-bucket=127.0.0.1:$PORT"
            $s3 sync in/ s3://$B/; $s3 setacl --acl-public s3://$B/empty; $s3 info s3://$B/empty
            mkdir out; $s3 --signature-v2 sync s3://$B/ out/; diff -r in out; $s3 rb --recursive --force s3://$B""")

    def test_restic_backs_up_checks_and_restores(self):
        self.script("restic", """
            export RESTIC_REPOSITORY=s3:$AWS_ENDPOINT_URL/$B-new RESTIC_PASSWORD=a
            restic init; restic backup in; restic check --read-data; restic restore latest -t out; diff -r in out/in""")

    @unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
    def test_s3fs_mounts_renames_and_appends(self):
        self.script("s3fs", """
            mkdir mnt; trap 'umount -l mnt' EXIT
            s3fs $B mnt -o url=$AWS_ENDPOINT_URL -o use_path_request_style
            cp -r in mnt/first; mv mnt/first mnt/second; echo more | tee -a in/deep/er/long >>mnt/second/deep/er/long
            diff -r in mnt/second; rm -r mnt/second""")
        self.assertEqual(self.s3.keys(self.bucket), [])

    def test_aws_cli_syncs_moves_and_presigns(self):
        self.script(None, """
            aws s3 sync in s3://$B/a; aws s3 mv --recursive s3://$B/a s3://$B/b; aws s3 sync s3://$B/b out
            diff -r in out; curl -f "$(aws s3 presign s3://$B/b/empty)"; aws s3 rb --force s3://$B""")

    def test_boto3_transfers_and_empties_a_versioned_bucket(self):
        self.script(None, 'python3 -c "$BOTO3"; cmp back in/deep/er/long')

    def test_aws_sdk_and_minio_for_javascript_read_what_the_other_wrote(self):
        self.script(None, 'node -e "$JAVASCRIPT"; cmp back in/deep/er/long')

    def test_terraform_keeps_and_locks_the_state_of_workspaces(self):
        if FETCHED and not shutil.which("terraform"):
            self.skipTest("needs terraform on PATH: make test-clients does not fetch it")
        self.script(None, """
            export CHECKPOINT_DISABLE=1 TF_CLI_ARGS=-no-color; echo "$TERRAFORM" >main.tf
            terraform init -backend-config=bucket=$B; terraform apply -auto-approve
            terraform workspace new other; terraform apply -auto-approve -var word=second
            terraform workspace list | grep '[*] other'; terraform state pull | grep second
            terraform workspace select default; terraform state pull | grep first
            mkfifo never; terraform apply -var word=third <>never >asked 2>&1 &  # It holds the lock while it asks.
            holder=$!; trap 'kill -9 $holder' EXIT
            until grep -q 'Enter a value' asked; do kill -0 $holder; sleep 0.2; done
            if terraform apply -auto-approve 2>refused; then exit 1; fi
            grep PreconditionFailed refused; kill -9 $holder; trap - EXIT
            terraform force-unlock -force $(awk '$1 == "ID:" { print $2 }' refused); terraform destroy -auto-approve
            TF_WORKSPACE=other terraform destroy -auto-approve; terraform workspace delete other""",
                    TERRAFORM=TERRAFORM)
        self.assertEqual(self.other.keys(self.bucket), ["state"])
        self.assertEqual(json.loads(self.other.get(f"{self.bucket}/state").body)["resources"], [])

    def spark(self, options):
        """Returns _SUCCESS, in which a committer of s3a's own gives its name."""
        self.script(None, f"""
            echo "$SPARK" >job.py
            SPARK_LOCAL_IP=127.0.0.1 spark-submit --master 'local[1]' --driver-class-path '{FETCHED}/jars/*' \\
                -c spark.ui.enabled=false -c spark.log.level=WARN -c spark.hadoop.fs.s3a.endpoint=$AWS_ENDPOINT_URL \\
                -c spark.hadoop.fs.s3a.path.style.access=true {options} job.py""", SPARK=SPARK)
        # The connection of self.s3 may have been idle for too long.
        self.assertEqual([key.split("/")[1] for key in self.other.keys(self.bucket) if not key.endswith("/")],
                         ["_SUCCESS", "part=a b+0", "part=a b+1"])
        self.assertEqual(self.other.get(self.bucket, "uploads").all("Upload"), [])
        return self.other.get(f"{self.bucket}/table/_SUCCESS").body

    def test_spark_writes_and_overwrites_parquet_by_renaming(self):
        self.assertEqual(self.spark("-c spark.hadoop.fs.s3a.committer.name=file"), b"")

    def test_spark_does_so_with_the_magic_committer(self):
        self.assertEqual(json.loads(self.spark("-c spark.hadoop.fs.s3a.committer.name=magic"))["committer"], "magic")


if __name__ == "__main__":
    harness.main()
