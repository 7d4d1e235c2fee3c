"""Clients that people have, unchanged. Debian's run in `make test`; `make test-clients` brings the others."""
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


class InShell(OnOneCluster):
    def script(self, program, text):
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
                AWS_SECRET_ACCESS_KEY=SECRET)
            done = harness.run(["bash", "-exc", text], cwd=folder, env=environment, timeout=6 * harness.PATIENCE_S)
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


if __name__ == "__main__":
    harness.main()
