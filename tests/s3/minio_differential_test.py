"""Sends the same generated requests, as several users, to `sandstore server` and to a real MinIO.

It compares the status, the error code and the content of each response, and afterwards which objects exist and which of
them anyone may read. A difference must match a row of the table in docs/reference/minio-dialect.md, and each row must
occur. SANDSTORE_TEST_MINIO is the directory of `minio` and `mc`, and SANDSTORE_TEST_SEED chooses the combinations.
Not compared: response headers except a page's sandbox, error messages, and what happens after days.
"""
import hashlib
import itertools
import json
import os
import pathlib
import random
import re
import tempfile

from identity_kit import policy, statement
from s3_kit import KEY, S3, SECRET, S3Test, b64, quote, xml

# isort: split
import harness
from harness import PATIENCE_S, SANDSTORE, data_parent, free_port, http_get, run, spawn, wait_until

MANUAL = pathlib.Path(__file__).parents[2] / "docs/reference/minio-dialect.md"
USERS = {
    "all": [statement("Allow", "s3:*", "*")],
    "reader": [statement("Allow", "s3:GetObject", "*")],
    "writer": [statement("Allow", "s3:PutObject", "*")],
    "lister": [statement("Allow", "s3:ListBucket", "*")],
    "app": [statement("Allow", f"s3:{name}", "*") for name in ("GetObject", "PutObject", "DeleteObject", "ListBucket")],
    "fenced": [statement("Allow", "s3:*", "*"), *(statement("Deny", f"s3:{name}Object", f"{bucket}/case-*")
               for name in ("Get", "Put", "Delete") for bucket in ("plain", "versioned", "locked", "open"))],
}
BUCKETS = ("plain", "versioned", "locked", "open")
TAGS = xml(Tagging={"TagSet": {"Tag": {"Key": "a", "Value": "b"}}})
FORCE = {"x-minio-force-delete": "true"}
ACLS = ("private", "public-read", "public-read-write", "authenticated-read", "nonsense")


def lifecycle(**actions):
    return xml(LifecycleConfiguration={"Rule": {"ID": "r", "Status": "Enabled", "Filter": {"Prefix": "x"}, **actions}})


def object_requests(bucket, folder):
    """By name: method, path, query, body and headers. The folder has the objects `a`, with a tag, and `dir/b`."""
    old, new, source = f"{bucket}/{folder}/a", f"{bucket}/{folder}/new", "x-amz-copy-source"
    requests = {
        "get": ("GET", old), "head": ("HEAD", old), "get missing": ("GET", new), "head missing": ("HEAD", new),
        "get range": ("GET", old, None, "", {"range": "bytes=1-2"}),
        "get past the end": ("GET", old, None, "", {"range": "bytes=99-"}),
        "get if-match": ("GET", old, None, "", {"if-match": '"0"'}),
        "get as attachment": ("GET", old, {"response-content-disposition": "attachment"}),
        "put": ("PUT", new, None, "new"), "replace": ("PUT", old, None, "new"), "put folder": ("PUT", new + "/"),
        "put if-none-match": ("PUT", old, None, "new", {"if-none-match": "*"}),
        "put with tags": ("PUT", new, None, "new", {"x-amz-tagging": "c=d"}),
        "put with grant": ("PUT", new, None, "new", {"x-amz-grant-read": "id=someone"}),
        "put with unknown header": ("PUT", new, None, "new", {"x-amz-unknown": "1"}),
        "put with storage class": ("PUT", new, None, "new", {"x-amz-storage-class": "REDUCED_REDUNDANCY"}),
        "put odd key //": ("PUT", new + "//c"), "put odd key ..": ("PUT", new + "/../c"),
        "copy": ("PUT", new, None, "", {source: quote(old, "/")}),
        "copy with acl": ("PUT", new, None, "", {source: quote("/" + old, "/"), "x-amz-acl": "public-read"}),
        "copy missing": ("PUT", old, None, "", {source: quote(new, "/")}),
        "delete": ("DELETE", old), "delete missing": ("DELETE", new),
        "delete many": ("POST", bucket, "delete", xml(Delete={"Object": {"Key": f"{folder}/a"}})),
        "put tags": ("PUT", old, "tagging", TAGS), "delete tags": ("DELETE", old, "tagging"),
        "begin upload": ("POST", new, "uploads", "", {"x-amz-acl": "public-read", "x-amz-tagging": "c=d"}),
        "list uploads": ("GET", bucket, {"prefix": f"{folder}/a", "uploads": ""}),
        "list": ("GET", bucket, {"prefix": folder + "/"}),
        "list folders": ("GET", bucket, {"prefix": folder + "/", "delimiter": "/", "list-type": 2}),
        "list metadata": ("GET", bucket, {"prefix": folder + "/", "list-type": 2, "metadata": "true"}),
        "list versions": ("GET", bucket, {"prefix": folder + "/", "versions": ""}),
        "list versions metadata": ("GET", bucket, {"prefix": folder + "/", "versions": "", "metadata": "true"}),
    }
    for name in ("a", "di", "dir", "dir/"):
        requests[f"force delete {name}"] = ("DELETE", f"{bucket}/{folder}/{name}", None, "", FORCE)
    for acl in ACLS:
        requests[f"put with acl {acl}"] = ("PUT", new, None, "new", {"x-amz-acl": acl})
        requests[f"put object acl {acl}"] = ("PUT", old, "acl", "", {"x-amz-acl": acl})
    return requests | {f"get object {name}": ("GET", old, name) for name in ("acl", "tagging", "retention")}


def lenient_requests(bucket, folder):
    """Root's requests, with options that one server checks and the other ignores. The object `a` is a page."""
    old, new = f"{bucket}/{folder}/a", f"{bucket}/{folder}/new"
    return {
        "get page": ("GET", old), "get with empty version": ("GET", old, {"versionId": ""}),
        "list with empty encoding": ("GET", bucket, {"prefix": folder, "encoding-type": ""}),
        "owner": ("GET", old, None, "", {"x-amz-expected-bucket-owner": "123456789012"}),
        "condition on a new key": ("PUT", new, None, "new", {"if-match": '"0"'}),
        "condition on a delete": ("DELETE", old, None, "", {"if-match": '"0"'}),
        "condition with an etag": ("PUT", new, None, "new", {"if-none-match": '"0"'}),
        "version of minio": ("GET", old, {"versionId": "c7c92ea0-9bd7-49c0-9958-495a018be752"}),
        "version that is empty": ("DELETE", old, {"versionId": ""}),
        "setting with exclusions": ("PUT", "versioned", "versioning", xml(VersioningConfiguration={
            "Status": "Enabled", "ExcludedPrefixes": {"Prefix": "tmp/"}})),
        "setting with an empty tag": ("PUT", bucket, "lifecycle",
                                      lifecycle(Filter={"Prefix": "x", "Tag": ""}, Expiration={"Days": 1})),
    }


def version_requests(bucket, folder, version):
    path, query = f"{bucket}/{folder}/a", {"versionId": version}
    return {"get version": ("GET", path, query), "delete version": ("DELETE", path, query),
            "get version tags": ("GET", path, {"tagging": "", **query}),
            "list versions": ("GET", bucket, {"prefix": folder + "/", "versions": ""})}


def bucket_policies(bucket, folder):
    """By name: the statements of a policy for everyone."""
    keys = f"{bucket}/{folder}/*"
    return {"allow": [statement("Allow", "s3:GetObject s3:GetObjectTagging s3:DeleteObject", keys),
                      statement("Allow", "s3:ListBucket", bucket)],
            "deny": [statement("Allow", "s3:*", keys),
                     statement("Deny", "s3:GetObject s3:GetObjectTagging s3:DeleteObject", keys)],
            "wildcard": [statement("Allow", "s3:GetObject", f"{bucket[:3]}*")]}


def bucket_requests(bucket):
    """The bucket exists, and has one object."""
    settings = ("accelerate acl cors encryption lifecycle location logging notification object-lock policy "
                "policyStatus replication requestPayment tagging versioning website")
    requests = {f"get bucket {name}": ("GET", bucket, name) for name in settings.split()}
    requests |= {f"put bucket acl {acl}": ("PUT", bucket, "acl", "", {"x-amz-acl": acl}) for acl in ACLS[:2]}
    return requests | {
        "head bucket": ("HEAD", bucket), "list buckets": ("GET", ""), "create again": ("PUT", bucket),
        "list missing bucket": ("GET", "missing"), "put bucket tags": ("PUT", bucket, "tagging", TAGS),
        "create with acl": ("PUT", bucket + "-new", None, "", {"x-amz-acl": "public-read-write"}),
        "keep newer": ("PUT", bucket, "lifecycle",
                       lifecycle(NoncurrentVersionExpiration={"NewerNoncurrentVersions": 3})),
        "expire all versions": ("PUT", bucket, "lifecycle",
                                lifecycle(Expiration={"Days": 1, "ExpiredObjectAllVersions": "true"})),
        "expire all locked versions": ("PUT", "locked", "lifecycle",
                                       lifecycle(Expiration={"Days": 1, "ExpiredObjectAllVersions": "true"})),
        "expire deleted keys": ("PUT", bucket, "lifecycle", lifecycle(DelMarkerExpiration={"Days": 1})),
        "delete bucket": ("DELETE", bucket), "force delete bucket": ("DELETE", bucket, None, "", FORCE),
        "force delete locked bucket": ("DELETE", "locked", None, "", FORCE),
    }


# By the first column of the manual's table: a pattern for "REQUEST by USER in BUCKET: MINIO'S RESULT | OURS".
DIFFERENCES = {
    "A user's request that only the bucket's policy allows":
        r"(get|head|copy).* by (lister|writer) in open/?: 403.*|list.* metadata by lister in open: (.*) \| \3 red",
    "A key with `//` or `..`": r"put odd key .*: 400 XMinioInvalid.*",
    "A write with an unknown `x-amz-` header": r"put with unknown header .*: 200 \| 501 .*",
    "Deleting a missing key, with versioning": r"delete missing .* in (versioned|locked)/?: 204 \| 204, .*",
    "Anonymous `DeleteObjects`, without a bucket policy": r"delete many by None .*AccessDenied \| 403 AccessDenied",
    "Creating one's own bucket again": r"create again by tester .*: 409 BucketAlreadyOwnedByYou \| 200",
    "`ListBuckets` by a user who may list none": r"list buckets by (reader|writer) .*: 403 AccessDenied \| 200",
    "A missing bucket, without permission": r"list missing bucket .*: 403 AccessDenied \| 404 NoSuchBucket",
    "`DelMarkerExpiration` or an empty `Tag` in a lifecycle rule; prefixes excluded from versioning":
        r"(expire deleted keys|setting) .*: 200 \| 400 MalformedXML",
    "Deleting a version, if the bucket's policy allows only `s3:DeleteObject`":
        r"delete version under allow: 204 \| 403 AccessDenied",
    "A stored HTML page": r"get (page|with empty version): 200 content \| 200 content sandboxed",
    "`x-amz-expected-bucket-owner`": r"owner: 200 content \| 403 AccessDenied",
    "`If-Match` on a DELETE or a new key; `If-None-Match: ETAG` on a PUT":
        r"condition .*: 20. \| (404|412|501) .*",
    "One of MinIO's version IDs; an empty one in a DELETE": r"version .*: (204|404 \w+) \| 400 InvalidArgument.*",
    "Setting an unknown ACL": r"put object acl nonsense .*: 501 NotImplemented \| 400 InvalidArgument",
    "Reading a retention that is not set": r"get object retention .*: 400 (\w+) \| 404 \1",
    "A forced delete, with object lock": r"force delete .* in locked/?: 400 XMinioAdmin(\w+) \| 400 \1",
    "A denied `GetBucketPolicyStatus`": r"get bucket policyStatus .*: 403 \| 403 AccessDenied",
}


def result(port, user, method, path, query=None, body="", headers=None):
    """On a new connection, because MinIO closes some after a refusal."""
    digest = b64(hashlib.md5(body.encode()).digest()) if body else None
    answer = S3(port, user, region="auto").ask(method, path, query, body, content_md5=digest, **headers or {})
    if answer.status >= 300 or not answer.body.startswith(b"<"):
        is_page = answer.headers["content-type"] == "text/html"
        sandbox = " sandboxed" if is_page and "sandbox" in answer.headers.get("content-security-policy", "") else ""
        return f"{answer.outcome()} {answer.body.decode() if answer.status < 300 else ''}{sandbox}".strip()
    paths = "*/Key */Code CommonPrefixes/Prefix */UserTags */*/X-Amz-Meta-Color */*/Value */*/Permission */*/Name Payer"
    return " ".join([answer.outcome(), *(text for each in paths.split() for text in sorted(answer.all(each)) if text)])


def objects_below(port, bucket, folder):
    listing = S3(port).ask("GET", bucket, {"versions": "", "prefix": folder})
    keys = listing.all("Version/Key")
    public = [key for key in keys if S3(port, None).ask("HEAD", f"{bucket}/{key}").status == 200]
    return f"{listing.status} {keys} markers {listing.all('DeleteMarker/Key')} public {public}"


class MinioDifferentialTest(S3Test):
    def start(self, name, program):
        port = free_port()
        with open(self.home / f"{name}.log", "wb") as log:
            server = spawn([program, "server", self.home / name, f"--address=127.0.0.1:{port}"], env=self.environment,
                           stdout=log, stderr=log)
        self.addCleanup(server.wait, PATIENCE_S)
        self.addCleanup(server.kill)
        wait_until(f"{name} serves", lambda: http_get(f"http://127.0.0.1:{port}/minio/health/cluster")[0] == 200)
        self.environment[f"MC_HOST_{name}"] = f"http://{KEY}:{SECRET}@127.0.0.1:{port}"
        root = S3(port)
        for bucket in BUCKETS:
            root.put(bucket, x_amz_bucket_object_lock_enabled="true" if bucket == "locked" else None)
        self.expect("200", root.versioning("versioned"))
        anyone = {**statement("Allow", "s3:GetObject", "open/*"), "Principal": {"AWS": ["*"]}}
        root.ok("PUT", "open", "policy", json.dumps(policy(anyone)))
        return port

    def mc(self, line, directory=None):
        done = run([(directory or self.programs) / "mc", *line.split()], env=self.environment, cwd=self.home, text=True)
        self.assertEqual(done.returncode, 0, f"{line}: {done.stderr}")
        return done.stdout

    def setUp(self):
        self.programs = pathlib.Path(os.environ["SANDSTORE_TEST_MINIO"])
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))
        (self.home / "mc").symlink_to(os.path.abspath(SANDSTORE))
        self.environment = {"PATH": os.environ["PATH"], "HOME": str(self.home), "MINIO_UPDATE": "off",
                            "MINIO_CALLHOME_ENABLE": "off", "MINIO_BROWSER": "off", "MINIO_ROOT_USER": KEY,
                            "MINIO_ROOT_PASSWORD": SECRET, "AWS_EC2_METADATA_DISABLED": "true"}
        self.ports = self.start("theirs", self.programs / "minio"), self.start("ours", SANDSTORE)

    def compare(self, label, user, request, bucket, folder):
        theirs, ours = ((result(port, user, *request), objects_below(port, bucket, folder)) for port in self.ports)
        if theirs[1] != ours[1]:
            yield f"{label}: {theirs[0]} | {ours[0]}, leaving {theirs[1]} | {ours[1]}"
        elif theirs != ours:
            yield f"{label}: {theirs[0]} | {ours[0]}"

    def differences(self, dice):
        numbers = itertools.count(1000)
        for user in (KEY, None, *USERS):
            for name, slash in itertools.product(object_requests("", ""), ("", "/")):
                bucket, folder = dice.choice(BUCKETS), f"case-{next(numbers)}{dice.choice(['', '_é', '=1'])}"
                for root in map(S3, self.ports):
                    root.put(f"{bucket}/{folder}/a", "content", x_amz_tagging="k=v", x_amz_meta_color="red")
                    root.put(f"{bucket}/{folder}/dir/b")
                request = object_requests(bucket, slash + folder)[name]
                yield from self.compare(f"{name} by {user} in {bucket}{slash}", user, request, bucket, folder)
            bucket = f"bucket-{next(numbers)}"
            for root in map(S3, self.ports):
                root.put(bucket)
                root.put(f"{bucket}/a")
            for name, request in bucket_requests(bucket).items():
                yield from self.compare(f"{name} by {user} in bucket", user, request, bucket, "")
        yield from self.differences_of_policies(numbers)
        for name in lenient_requests("", ""):
            folder = f"case-{next(numbers)}"
            for root in map(S3, self.ports):
                root.put(f"plain/{folder}/a", "content", content_type="text/html")
            yield from self.compare(name, KEY, lenient_requests("plain", folder)[name], "plain", folder)

    def differences_of_policies(self, numbers):
        """Each server gets requests for a version ID of its own."""
        for kind, name in itertools.product(bucket_policies("", ""), version_requests("", "", "")):
            folder, results = f"case-{next(numbers)}", []
            statements = ({**each, "Principal": "*"} for each in bucket_policies("versioned", folder)[kind])
            document = json.dumps(policy(*statements))
            for port in self.ports:
                S3(port).ok("PUT", "versioned", "policy", document)
                version = S3(port).put(f"versioned/{folder}/a", "old").headers["x-amz-version-id"]
                S3(port).put(f"versioned/{folder}/a", "new")
                results.append(result(port, None, *version_requests("versioned", folder, version)[name]))
            if results[0] != results[1]:
                yield f"{name} under {kind}: {' | '.join(results)}"

    def test_each_difference_is_in_the_manual(self):
        for user, statements in USERS.items():
            (self.home / "policy.json").write_text(json.dumps(policy(*statements)))
            self.mc(f"admin policy create theirs {user} policy.json")
            self.mc(f"admin user add theirs {user} {SECRET}")
            self.mc(f"admin policy attach theirs {user} --user {user}")
        self.mc("admin cluster iam export theirs")
        self.mc("admin cluster iam import ours theirs-iam-info.zip", self.home)
        found = list(self.differences(random.Random(os.environ.get("SANDSTORE_TEST_SEED", "1"))))
        unknown = [line for line in found if not any(re.fullmatch(each, line) for each in DIFFERENCES.values())]
        self.assertFalse(len(unknown), "\n" + "\n".join(sorted(unknown)))
        seen = [row for row, pattern in DIFFERENCES.items() if any(re.fullmatch(pattern, line) for line in found)]
        table = MANUAL.read_text().partition("## Remaining differences")[2]
        self.assertEqual(seen, re.findall(r"^\| (.+?) \|", table, re.MULTILINE)[1:])

    def test_minios_client_uses_the_extensions(self):
        for alias, port in zip(("theirs", "ours"), self.ports, strict=True):
            S3(port).put("versioned/dir/a", x_amz_tagging="k=v")
            S3(port).put("versioned/dir/b", x_amz_meta_color="red")
            bucket = f"{alias}/versioned"
            self.assertEqual(self.mc(f"find {bucket} --tags k=v").split(), [f"{bucket}/dir/a"])
            self.assertEqual(self.mc(f"find {bucket} --metadata X-Amz-Meta-Color=red").split(), [f"{bucket}/dir/b"])
            self.mc(f"ilm rule add {bucket} --noncurrent-expire-newer 3")
            self.mc(f"ilm rule add {bucket} --expire-days 9 --expire-all-object-versions")
            self.mc(f"ilm rule add {bucket} --expire-days 7 --prefix logs/ --tags a=b", self.home)
            self.assertEqual(len(json.loads(self.mc(f"ilm rule export {bucket}"))["Rules"]), 3)
            self.mc(f"anonymous set download {bucket}/dir", self.home)
            self.assertIn("`download`", self.mc(f"anonymous get {bucket}/dir"))
            self.mc(f"stat {bucket}")
            self.mc(f"rb --force {bucket}")
            self.expect("404", S3(port).ask("HEAD", "versioned"))


if __name__ == "__main__":
    harness.main(private_network=True)
