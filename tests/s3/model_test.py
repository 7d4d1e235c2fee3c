"""Every header, query parameter and XML element of AWS's S3 API model is honoured or refused.

For each operation, the test adds one member at a time to a valid request. A read must then fail or return something
else. A write must fail, or store the value. A member that the tables below do not know gets a value that cannot be
valid, so a newer model (SANDSTORE_S3_MODEL, set by `make test-clients`) needs no change unless a member is ignored.
"""
import copy
import fnmatch
import hashlib
import json
import os
import pathlib

import api_model
from s3_kit import S3, S3Test, b64, etag_of, start_with_s3, xml

# isort: split
import harness

MODEL = api_model.parse(pathlib.Path(
    os.environ.get("SANDSTORE_S3_MODEL") or pathlib.Path(__file__).with_name("api_model.txt")).read_text())
PROBE = "probe"
CONTENT = b"content"
CHECKSUM_BYTES = {"crc32": 4, "crc32c": 4, "crc64nvme": 8, "sha1": 20, "sha256": 32, "sha512": 64, "md5": 16,
                  "xxhash64": 8, "xxhash3": 8, "xxhash128": 16}

# Well-formed values that the request cannot satisfy. The first matching pattern applies.
VALUES = {
    **{f"*[Cc]hecksum{spelling}": b64(b"\1" * size)
       for name, size in CHECKSUM_BYTES.items() for spelling in (f"-{name}", name.upper())},
    "content-md5": b64(bytes(16)),
    "*expected-bucket-owner": "111122223333",
    "*if-none-match": "*",
    "*if-modified-since": "Fri, 01 Jan 2100 00:00:00 GMT",
    "*if-unmodified-since": "Sat, 01 Jan 2000 00:00:00 GMT",
    "range": "bytes=1-2",
    "x-amz-sdk-checksum-algorithm": "SHA256",
    "x-amz-grant-*": "id=111122223333",
    "*bucket-key-enabled": "true",
    "*event-hold": "ON",
    "*/EventHold": "ON",
    "*event-hold-duration-*": "1",
    "x-amz-bucket-namespace": "account-regional",
    "x-amz-write-offset-bytes": "0",
    "x-amz-website-redirect-location": "/probe",
    "fetch-owner": "true",
}
# Members with free text. For a write, reading the text back shows that it was honoured.
STORED = ["cache-control", "content-disposition", "content-encoding", "content-language", "content-type", "expires",
          "x-amz-meta-", "x-amz-tagging", "Rule/ID", "*/Prefix", "*Tag/Key", "*Tag/Value", "CORSRule/ID",
          "CORSRule/AllowedOrigin", "CORSRule/AllowedHeader", "CORSRule/ExposeHeader", "IndexDocument/Suffix",
          "ErrorDocument/Key", "x-amz-website-redirect-location"]
# Members that need no probe, with the reason.
EXEMPT = {
    "content-length": "HTTP frames the body with it",
    "x-amz-bucket-object-lock-token": "AWS no longer requires the token",
    "*/DisplayName": "it only labels an ID",
    "Object/Key": "any key can be deleted",
}
ALIASES = {"GetBucketLifecycleConfiguration": "GetBucketLifecycle",
           "GetBucketNotificationConfiguration": "GetBucketNotification",
           "PutBucketNotificationConfiguration": "PutBucketNotification",
           "PutBucketLifecycleConfiguration": "PutBucketLifecycle"}
# These operations belong to other endpoints of AWS, and their requests mean something else at a bucket's endpoint.
OTHER_ENDPOINTS = {"ListDirectoryBuckets", "WriteGetObjectResponse"}

TAG = {"Key": "a", "Value": "b"}
ACL = {"AccessControlPolicy": {"Owner": {"ID": "sandstore"}, "AccessControlList": {"Grant": {
    "Grantee": {"ID": "sandstore"}, "Permission": "FULL_CONTROL"}}}}
DOCUMENTS = {
    "CompleteMultipartUpload": {"CompleteMultipartUpload": {"Part": {"PartNumber": 1, "ETag": etag_of(CONTENT)}}},
    "CreateBucket": {"CreateBucketConfiguration": {"Tags": {"Tag": TAG}}},
    "DeleteObjects": {"Delete": {"Object": {"Key": "key"}}},
    "PutBucketAcl": ACL,
    "PutObjectAcl": ACL,
    "PutBucketCors": {"CORSConfiguration": {"CORSRule": {"AllowedOrigin": "*", "AllowedMethod": "GET"}}},
    "PutBucketEncryption": {"ServerSideEncryptionConfiguration": {"Rule": {
        "ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}}},
    "PutBucketLifecycle": {"LifecycleConfiguration": {"Rule": {"Status": "Enabled", "Expiration": {"Days": 900}}}},
    "PutBucketNotification": {"NotificationConfiguration": {}},
    "PutBucketOwnershipControls": {"OwnershipControls": {"Rule": {"ObjectOwnership": "ObjectWriter"}}},
    "PutBucketTagging": {"Tagging": {"TagSet": {"Tag": TAG}}},
    "PutObjectTagging": {"Tagging": {"TagSet": {"Tag": TAG}}},
    "PutBucketVersioning": {"VersioningConfiguration": {"Status": "Enabled"}},
    "PutBucketWebsite": {"WebsiteConfiguration": {"IndexDocument": {"Suffix": "index.html"}}},
    "PutObjectLegalHold": {"LegalHold": {"Status": "OFF"}},
    "PutObjectLockConfiguration": {"ObjectLockConfiguration": {"ObjectLockEnabled": "Enabled", "Rule": {
        "DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}},
    "PutObjectRetention": {"Retention": {"Mode": "GOVERNANCE", "RetainUntilDate": "2100-01-01T00:00:00Z"}},
    "PutPublicAccessBlock": {"PublicAccessBlockConfiguration": {"BlockPublicAcls": "false"}},
}


def matching(name, patterns):
    return next((pattern for pattern in patterns if fnmatch.fnmatchcase(name, pattern)), None)


def supported_operations():
    """By docs/reference/s3-api.md, which tests/s3/conformance.py compares with the gateway's list."""
    page = pathlib.Path(harness.SOURCE_DIR, "docs", "reference", "s3-api.md").read_text()
    table = page.partition("\n## Supported operations\n")[2].partition("\n## ")[0]
    cells = [line.split("|")[2] for line in table.splitlines() if line.startswith("|")]
    return {word.strip("`,") for cell in cells for word in cell.split()} | {"ListObjectsV2", *ALIASES}


def with_element(document, path, value):
    changed = copy.deepcopy(document)
    [parent] = changed.values()
    *above, last = path.split("/")
    for name in above:
        parent = parent.setdefault(name, dict(TAG) if name == "Tag" else {})
    parent[last] = value
    return changed


class Model(S3Test):
    @classmethod
    def setUpClass(cls):
        cls.nodes = harness.Cluster(size=1)
        cls.addClassCleanup(cls.nodes.close)
        key = pathlib.Path(cls.nodes.folder, "disk-key")
        key.write_text(os.urandom(32).hex())
        key.chmod(0o600)
        cls.nodes.nodes[0].flags["encryption-key-file"] = str(key)
        cls.s3 = S3(start_with_s3(cls.nodes).nodes[0].s3_port)
        cls.s3.put("model", x_amz_bucket_object_lock_enabled="true")
        cls.s3.put("model/source", CONTENT)

    def prepare(self, operation):
        """Creates what the operation works on."""
        self.s3.put("model/key", CONTENT, x_amz_object_lock_mode="GOVERNANCE",
                    x_amz_object_lock_retain_until_date="2099-01-01T00:00:00Z")
        if operation.name == "DeleteBucket":
            self.s3.ask("PUT", "created")
        if operation.name == "GetObjectAttributes":
            self.s3.complete("model/key", *self.s3.begin_upload("model/key", [CONTENT]))
        if ("query", "uploadId") in operation.members or operation.name == "ListMultipartUploads":
            self.upload, _ = self.s3.begin_upload("model/key", [CONTENT])

    def request_of(self, operation):
        """A valid request: path, query, headers, and the body as bytes or as a document."""
        name = ALIASES.get(operation.name, operation.name)
        path, _, query = operation.uri[1:].partition("?")
        bucket = "created" if name in ("CreateBucket", "DeleteBucket") else "model"
        path = path.replace("{Bucket}", bucket).replace("{Key+}", "key")
        query = dict(pair.partition("=")[::2] for pair in query.split("&") if pair)
        headers, body = {}, DOCUMENTS.get(name, b"")
        if ("query", "uploadId") in operation.members:
            query["uploadId"] = self.upload
        if name == "ListMultipartUploads":
            query["key-marker"] = "a"  # Without it, S3 ignores upload-id-marker.
        if name.startswith("UploadPart"):
            query["partNumber"] = 1
        if name in ("CopyObject", "UploadPartCopy"):
            headers["x-amz-copy-source"] = "model/source"
        if name == "CopyObject":
            headers.update({"x-amz-metadata-directive": "REPLACE", "x-amz-tagging-directive": "REPLACE"})
        if name == "GetObjectAttributes":
            headers["x-amz-object-attributes"] = "ObjectParts"
        if name == "PutBucketPolicy":
            body = json.dumps({"Version": "2012-10-17", "Statement": [{
                "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                "Resource": "arn:aws:s3:::model/public"}]}).encode()
        return path, query, headers, body

    def send(self, operation, kind=None, name=None, value=None):
        path, query, headers, body = self.request_of(operation)
        if kind == "body":
            body = with_element(body, name, value)
        body = body if isinstance(body, bytes) else xml(**body).encode()
        if operation.name == "DeleteObjects":
            headers["content-md5"] = b64(hashlib.md5(body).digest())
        if kind in ("header", "query"):
            (headers if kind == "header" else query)[name + PROBE if name == "x-amz-meta-" else name] = value
        return self.s3.ask(operation.method, path, query, body, **headers)

    def stored_by(self, operation, answer):
        """Everything that a successful write has left, as text."""
        path, query, _, _ = self.request_of(operation)
        if operation.name == "CreateMultipartUpload":
            upload = answer.one("UploadId")
            self.s3.ok("PUT", path, {"uploadId": upload, "partNumber": 1}, CONTENT)
            self.s3.complete(path, upload, {"PartNumber": 1, "ETag": etag_of(CONTENT)})
        elif query:
            return self.s3.get(path, query).body.decode()
        stored = self.s3.ask("GET", path, "tagging").body.decode() + str(self.s3.ok("HEAD", path).headers)
        if operation.name == "CreateBucket":
            self.s3.ok("DELETE", path)
        return stored

    def is_ignored(self, operation, kind, name):
        def seen(answer):
            return answer.status, answer.body, {header: value for header, value in answer.headers.items()
                                                if header.lower() not in ("date", "x-amz-request-id")}
        value = VALUES.get(matching(name, VALUES), PROBE)
        answer = self.send(operation, kind, name, value)
        self.assertNotIn(answer.status, (500, 503), (operation.name, name, answer.body))
        if answer.status >= 300 or (operation.name == "DeleteObjects" and answer.all("Error")):
            return False
        if operation.method in ("GET", "HEAD"):
            return seen(answer) == seen(self.send(operation))
        is_stored = matching(name, STORED) and value in self.stored_by(operation, answer)
        self.prepare(operation)
        return not is_stored

    def test_every_member_of_a_supported_operation_is_honoured_or_refused(self):
        supported = supported_operations()
        # A setting is written before it is read, and deleted last.
        order = ["PUT", "POST", "GET", "HEAD", "DELETE"]
        operations = sorted((each for each in MODEL if each.name in supported),
                            key=lambda each: order.index(each.method))
        ignored, probes = [], 0
        for operation in operations:
            members = [member for member in operation.members if not matching(member[1], EXEMPT)]
            if operation.method not in ("GET", "HEAD"):  # Members that AWS may add.
                members.append(("header", "x-amz-future-protection"))
                folders = {path[:end + 1] for kind, path in members if kind == "body"
                           for end in range(-1, len(path)) if end == -1 or path[end] == "/"}
                members += [("body", folder + "FutureSetting") for folder in sorted(folders)]
            self.prepare(operation)
            ignored += [f"{operation.name}: {name}" for kind, name in members if self.is_ignored(operation, kind, name)]
            probes += len(members)
            answer = self.send(operation)  # The refusals were due to the probes.
            self.assertLess(answer.status, 300, (operation.name, answer.body, ignored))
        self.assertEqual(ignored, [])
        self.assertGreater(probes, 600)

    def test_other_operations_are_not_implemented_and_change_nothing(self):
        known = supported_operations() | OTHER_ENDPOINTS
        self.s3.put("model/key", CONTENT)
        self.upload, _ = self.s3.begin_upload("model/key", [CONTENT])
        outcomes = {each.name: self.send(each).outcome() for each in MODEL if each.name not in known}
        self.assertEqual({name: outcome for name, outcome in outcomes.items() if outcome != "501 NotImplemented"}, {})
        self.assertIn("PutBucketReplication", outcomes)
        self.assertEqual(self.s3.get("model/key").body, CONTENT)


if __name__ == "__main__":
    harness.main()
