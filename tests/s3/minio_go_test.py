"""Runs minio-go's functional tests against `sandstore server`.

SANDSTORE_TEST_MOVED_CLIENTS is the directory that clients/fetch-moved has filled. The tests for SSE-C and SSE-KMS do
not run, because the server has no TLS here. fetch-moved removes the cases for xxHash, which is not supported."""
import json
import os
import pathlib

from import_kit import ImportTest
from s3_kit import KEY, SECRET

# isort: split
import harness

PROGRAM = pathlib.Path(os.environ["SANDSTORE_TEST_MOVED_CLIENTS"]) / "bin" / "minio-go-tests"
TIMEOUT_S = 1800
# The tests that do not pass, and why.
DIFFERENT = {
    "testBucketNotification": "it skips itself without a bucket at AWS",
    "testCors_7_preflight_does_not_match_any_rule": "it expects AWS's wording of the error",
    "testPresignedPostPolicyWrongFile": "it expects AWS's wording of the error",
    "testPresignedPostPolicyEmptyFileName": "the form is refused with another error code",
    "testGetObjectAttributesErrorCases": "a malformed version ID gives InvalidArgument, not NoSuchVersion",
    "testGetObjectS3Zip": "it skips itself, because archives are not extracted",
    "testListMultipartUpload": "a key marker without an upload ID marker skips that key, as AWS documents",
    "testObjectAnnotations": "it skips itself, because objects have no annotations",
    "testPutObjectPreconditionOnNonExistent": "it skips itself, because If-None-Match on a write must be *",
    "testPutMultipartObjectWithChecksums": "a copy of a multipart object over 64 MiB keeps its composite checksum",
    "testMakeBucketError": "creating one's own bucket again succeeds, as in us-east-1",
    "testMakeBucketErrorV2": "creating one's own bucket again succeeds, as in us-east-1",
}


class MinioGo(ImportTest):
    def test_the_functional_tests_pass(self) -> None:
        site = self.server()
        done = harness.run([PROGRAM], text=True, timeout=TIMEOUT_S, cwd=self.home, env=harness.clean_environment(
            SERVER_ENDPOINT=f"127.0.0.1:{site.port}", ACCESS_KEY=KEY, SECRET_KEY=SECRET, ENABLE_HTTPS="0",
            ENABLE_KMS="0", MINT_MODE="full", RUN_ON_FAIL="1", TMPDIR=str(self.home)))
        self.assertEqual(done.returncode, 0, done.stderr)
        results = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
        others = {each["name"].removeprefix("minio-go: "): each for each in results if each["status"] != "PASS"}
        self.assertEqual(sorted(others), sorted(DIFFERENT), others)
        self.assertGreater(len(results), 100)


if __name__ == "__main__":
    harness.main(private_network=True)
