"""An S3 client that can also say what no SDK would, and clusters to say it to. It shares no code with the server."""
import base64
import hashlib
import hmac
import http.client
import itertools
import json
import os
import re
import socket
import sys
import time
import urllib.parse
import xml.etree.ElementTree as ElementTree

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "cluster"))
from harness import IDLE_MAX_S, PATIENCE_S, Cluster, ClusterTest, free_port, wait_until  # noqa: E402

KEY, SECRET = "tester", "a-secret-of-the-tests"
MIB = 1 << 20
# The status of an error that follows an early 200. Other codes have status 400.
LATE_ERROR_STATUS = {"AccessDenied": 403, "InvalidAccessKeyId": 403, "NoSuchBucket": 404, "NoSuchKey": 404,
                     "NoSuchUpload": 404, "NoSuchVersion": 404, "OperationAborted": 409, "PreconditionFailed": 412,
                     "InternalError": 500, "NotImplemented": 501, "ServiceUnavailable": 503, "SlowDown": 503,
                     "InsufficientStorage": 507}


def quote(text, safe=""):
    return urllib.parse.quote(str(text), safe=safe)


def b64(data):
    return base64.b64encode(data).decode()


def sha256(data):
    return hashlib.sha256(data).hexdigest()


def etag_of(data):
    return f'"{hashlib.md5(data).hexdigest()}"'


def xml(**elements):
    """xml(A={"B": [1, 2]}) is <A><B>1</B><B>2</B></A>."""
    return "".join(f"<{name}>{xml(**each) if isinstance(each, dict) else each}</{name}>"
                   for name, value in elements.items() for each in (value if isinstance(value, list) else [value]))


def dashed(words):
    return {name.replace("_", "-"): str(value) for name, value in words.items() if value is not None}


class Answer:
    """A copy, completion or DeleteObjects that takes over a second gets an early 200, which an error may follow.
    `status` is then that of the error, as in the SDKs."""

    def __init__(self, response):
        self.status, self.headers, self.body = response.status, response.headers, response.read()
        is_early = self.status == 200 and "content-length" not in self.headers
        if is_early and re.match(rb"<\?xml[^>]*>\s*<Error\b", self.body):
            self.status = LATE_ERROR_STATUS.get(self.one("Code"), 400)

    def all(self, path):
        path = "/".join(part if part in "*." else "{*}" + part for part in path.split("/"))
        return [found.text or "" for found in ElementTree.fromstring(self.body).findall(path)]

    def one(self, path):
        return (self.all(path) or [None])[0]

    def outcome(self):
        """"200", or "404 NoSuchKey"."""
        return f"{self.status} {self.one('Code')}" if self.status >= 400 and self.body else str(self.status)


class S3:
    """One connection. Paths are not encoded yet; `query` is a dict, or the name of a sub-resource."""

    def __init__(self, port, key=KEY, secret=SECRET, region="us-east-1", ahead_s=0, tls=None, timeout_s=2 * PATIENCE_S):
        self.port, self.key, self.secret, self.region, self.ahead_s = port, key, secret, region, ahead_s
        self.connection = (http.client.HTTPSConnection("127.0.0.1", port, timeout=timeout_s, context=tls) if tls
                           else http.client.HTTPConnection("127.0.0.1", port, timeout=timeout_s))
        self.used_at = time.monotonic()

    def __del__(self):
        self.connection.close()

    def stamp(self):
        self.time = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() + self.ahead_s))
        self.scope = f"{self.time[:8]}/{self.region}/s3/aws4_request"

    def sign(self, text):
        key = f"AWS4{self.secret}".encode()
        for part in [*self.scope.split("/"), text]:
            key = hmac.digest(key, part.encode(), "sha256")
        self.signature = key.hex()
        return self.signature

    def sign_request(self, method, target, headers, payload):
        names = sorted(headers)
        lines = [method, *target.split("?"), *(f"{name}:{' '.join(headers[name].split())}" for name in names), "",
                 ";".join(names), payload]
        return self.sign("\n".join(["AWS4-HMAC-SHA256", self.time, self.scope, sha256("\n".join(lines).encode())]))

    @staticmethod
    def target(path, query):
        pairs = sorted(dashed({query: ""} if isinstance(query, str) else query or {}).items())
        return f"/{quote(path, '/')}?" + "&".join(f"{quote(name)}={quote(value)}" for name, value in pairs)

    def head_of(self, method, path, query=None, payload="UNSIGNED-PAYLOAD", **headers):
        target = self.target(path, query)
        headers = {"host": f"127.0.0.1:{self.port}", **dashed(headers)}
        if self.key:
            self.stamp()
            headers.update({"x-amz-date": self.time, "x-amz-content-sha256": payload})
            headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={self.key}/{self.scope}, SignedHeaders="
                                        f"{';'.join(sorted(headers))}, Signature="
                                        f"{self.sign_request(method, target, headers, payload)}")
        return target, headers

    def send(self, method, target, headers=None, body=b""):
        if time.monotonic() - self.used_at > IDLE_MAX_S:
            self.connection.close()
        self.used_at = time.monotonic()
        try:
            encoded = {name: value.encode() for name, value in (headers or {}).items()}
            self.connection.request(method, target, body, encoded)
            return Answer(self.connection.getresponse())
        except (OSError, http.client.HTTPException):
            self.connection.close()
            raise

    def ask(self, method, path, query=None, body=b"", payload=None, **headers):
        body = body.encode() if isinstance(body, str) else body
        return self.send(method, *self.head_of(method, path, query, payload or sha256(body), **headers), body)

    def ok(self, *request, **headers):
        answer = self.ask(*request, **headers)
        assert answer.status < 300, f"{request[:3]}: {answer.status} {answer.body}"
        return answer

    def put(self, path, body=b"", **headers):
        return self.ok("PUT", path, None, body, **headers)

    def get(self, path, query=None, **headers):
        return self.ok("GET", path, query, **headers)

    def presign(self, method, path, expires=60, **query):
        self.stamp()
        target = self.target(path, {"X-Amz-Algorithm": "AWS4-HMAC-SHA256", "X-Amz-Date": self.time,
                                    "X-Amz-Credential": f"{self.key}/{self.scope}", "X-Amz-Expires": expires,
                                    "X-Amz-SignedHeaders": "host", **query})
        host = {"host": f"127.0.0.1:{self.port}"}
        return f"{target}&X-Amz-Signature={self.sign_request(method, target, host, 'UNSIGNED-PAYLOAD')}"

    def raw_head(self, method, *request, **headers):
        target, headers = self.head_of(method, *request, **headers)
        lines = [f"{method} {target} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
        return "\r\n".join(lines).encode()

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.port), timeout=PATIENCE_S)

    def keys(self, bucket, **query):
        """With common prefixes, over all pages."""
        found, token = [], None
        while True:
            page = self.get(bucket, {"list-type": 2, "encoding-type": "url", "continuation-token": token, **query})
            names = map(urllib.parse.unquote, page.all("Contents/Key") + page.all("CommonPrefixes/Prefix"))
            found += sorted(names) if "delimiter" in query else names
            if not (token := page.one("NextContinuationToken")):
                return found

    def serve(self, bucket, directory, **headers):
        """Creates a directory bucket."""
        return self.ask("PUT", bucket, None, xml(CreateBucketConfiguration={"Directory": directory}), **headers)

    def versioning(self, bucket, status="Enabled"):
        return self.ask("PUT", bucket, "versioning", xml(VersioningConfiguration={"Status": status}))

    def begin_upload(self, path, parts=(), **headers):
        """Its id, and the list of its parts for complete()."""
        upload = self.ok("POST", path, "uploads", **headers).one("UploadId")
        key = {name: value for name, value in headers.items() if "customer" in name}
        return upload, [{"PartNumber": number, "ETag": self.ok(
            "PUT", path, {"uploadId": upload, "partNumber": number}, part, **key).headers["etag"]}
            for number, part in enumerate(parts, 1)]

    def complete(self, path, upload, parts, **headers):
        return self.ask("POST", path, {"uploadId": upload}, xml(CompleteMultipartUpload={"Part": parts}), **headers)

    def batch(self, bucket, *items, **headers):
        return self.ask("POST", bucket, "batch", json.dumps(items), **headers)

    def delete_many(self, bucket, objects, **more):
        body = xml(Delete={"Object": objects, **more}).encode()
        return self.ask("POST", bucket, "delete", body, content_md5=b64(hashlib.md5(body).digest()))


def start_with_s3(cluster):
    for node in cluster.nodes:
        node.s3_port = free_port()
        node.flags.update({"s3-listen": f"127.0.0.1:{node.s3_port}", "root-access-key": KEY, "root-secret-key": SECRET})
    cluster.start()
    for node in cluster.nodes:
        wait_until(f"{node.node_id} is ready", node.ready)
    return cluster


def blobs_of(cluster, bucket):
    names = cluster.fs("find", "/.objects").decode().split()
    return [name for name in names if name.startswith(f"/.objects/{bucket}.") and name.count("/") == 3]


class S3Test(ClusterTest):
    def make_bucket(self, **headers):
        self.s3.put(self.bucket, **headers)

    def expect(self, outcome, answer):
        self.assertEqual(answer.outcome(), outcome, answer.body[:500])
        return answer


class InDirectory:
    """Before an S3Test among the base classes: the test's bucket serves the directory of the same name."""

    def make_bucket(self, **headers):
        self.nodes.fs("mkdir", f"/{self.bucket}")
        self.nodes.fs("chmod", "777", f"/{self.bucket}")
        self.expect("200", self.s3.serve(self.bucket, f"/{self.bucket}", **headers))


class OnOneCluster(S3Test):
    """Each test has a bucket of its own, a key in it, and clients of two nodes."""
    FLAGS = {"s3-domain": "s3.test", "s3-reclaim-delay": "2s", "s3-day": "1s"}
    numbers = itertools.count(100)

    @classmethod
    def setUpClass(cls):
        cls.nodes = Cluster(**cls.FLAGS)
        cls.addClassCleanup(cls.nodes.close)
        start_with_s3(cls.nodes)

    def setUp(self):
        self.s3, self.other = (S3(node.s3_port) for node in self.nodes.nodes[:2])
        self.stranger = S3(self.nodes.nodes[2].s3_port, key=None)
        self.bucket = f"bucket-{next(self.numbers)}"
        self.key = f"{self.bucket}/key"
        self.make_bucket()

    def tearDown(self):
        for node in self.nodes.nodes:
            self.assertTrue(node.running(), node.log()[-4000:])
