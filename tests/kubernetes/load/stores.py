"""One client per API, which reaches the cluster through its Service as an application would.

Item N of a store has a content that follows from N, so a count describes everything that was acknowledged. An error
that a client should retry raises Retry or OSError. Any other error, and any wrong content, is an AssertionError.
"""
import base64
import hashlib
import hmac
import http.client
import json
import os
import ssl
import subprocess
import time

CA = "/etc/ca/ca.crt"
HOST, KEY, SECRET = (os.environ[name] for name in ("SERVICE", "SANDSTORE_ACCESS_KEY", "SANDSTORE_SECRET_KEY"))
TLS = ssl.create_default_context(cafile=CA) if os.path.exists(CA) else None
TIMEOUT_S = 30
# A connection to a pod that is just exiting gets no response at all.
CONNECT_TIMEOUT_S = 3


class Retry(Exception):
    pass


def content_of(number, size=64):
    return hashlib.shake_128(str(number).encode()).hexdigest(size // 2)


class Connection(http.client.HTTPConnection):
    def connect(self):
        super().connect()
        self.sock.settimeout(TIMEOUT_S)
        if TLS:
            self.sock = TLS.wrap_socket(self.sock, server_hostname=self.host)


def connect(host, port):
    return Connection(host, port, timeout=CONNECT_TIMEOUT_S)


def assert_all_found(found, count):
    wrong = [number for number in range(count) if found.get(number) != content_of(number)]
    assert not wrong, f"{len(wrong)} of {count} acknowledged items are missing or wrong: {wrong[:10]}"


class HttpStore:
    port = None
    pause_s = 0.5

    def __init__(self):
        self.connection = connect(HOST, self.port)

    def send(self, method, path, body, headers):
        try:
            self.connection.request(method, path, body, headers)
            response = self.connection.getresponse()
            answer = response.read()
        except (OSError, http.client.HTTPException) as error:
            self.connection.close()
            raise Retry(repr(error)) from error
        if response.status in (429, 500, 502, 503, 504):
            self.connection.close()  # The next attempt may reach another pod.
            raise Retry(f"{response.status} {answer[:200]}")
        assert response.status < 300, f"{method} {path}: {response.status} {answer[:400]}"
        return answer

    def send_json(self, method, path, document, authorization):
        body = None if document is None else json.dumps(document)
        headers = {"authorization": authorization, "content-type": "application/json"}
        return json.loads(self.send(method, path, body, headers))


class S3(HttpStore):
    """Objects alternate between inline rows and chunks."""
    port = 9000
    verified = 0  # A retry of verify() resumes here.

    def signed(self, method, path, body=b""):
        now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
        scope, payload = f"{now[:8]}/us-east-1/s3/aws4_request", hashlib.sha256(body).hexdigest()
        headers = {"host": f"{HOST}:{self.port}", "x-amz-content-sha256": payload, "x-amz-date": now}
        request = "\n".join([method, path, "", *(f"{name}:{value}" for name, value in headers.items()), "",
                             ";".join(headers), payload])
        key = f"AWS4{SECRET}".encode()
        for part in [*scope.split("/"),
                     f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(request.encode()).hexdigest()}"]:
            key = hmac.digest(key, part.encode(), "sha256")
        signature = f"Credential={KEY}/{scope}, SignedHeaders={';'.join(headers)}, Signature={key.hex()}"
        return self.send(method, path, body, {**headers, "authorization": f"AWS4-HMAC-SHA256 {signature}"})

    @staticmethod
    def object_of(number):
        return content_of(number, 20_000 if number % 2 else 100).encode()

    def create(self):
        if b"<Name>load</Name>" not in self.signed("GET", "/"):
            self.signed("PUT", "/load")

    def write(self, number):
        self.signed("PUT", f"/load/{number}", self.object_of(number))

    def read(self, number):
        assert self.signed("GET", f"/load/{number}") == self.object_of(number), f"object {number} is wrong"

    def verify(self, count):
        while self.verified < count:
            self.read(self.verified)
            self.verified += 1


class Etcd(HttpStore):
    port = 2379

    def call(self, name, **fields):
        document = {field: base64.b64encode(text.encode()).decode() for field, text in fields.items()}
        return self.send_json("POST", f"/v3/kv/{name}", document, f"Bearer {KEY}:{SECRET}")

    def rows(self, **fields):
        return {int(base64.b64decode(row["key"])): base64.b64decode(row["value"]).decode()
                for row in self.call("range", **fields).get("kvs", [])}

    def create(self):
        pass

    def write(self, number):
        self.call("put", key=str(number), value=content_of(number))

    def read(self, number):
        assert self.rows(key=str(number)) == {number: content_of(number)}, f"key {number} is missing or wrong"

    def verify(self, count):
        assert_all_found(self.rows(key="0", range_end=":"), count)


class Search(HttpStore):
    port = 9200

    def call(self, method, path, document=None):
        return self.send_json(method, path, document, "Basic " + base64.b64encode(f"{KEY}:{SECRET}".encode()).decode())

    def create(self):
        if "load" not in self.call("GET", "/_alias"):
            self.call("PUT", "/load", {"settings": {"number_of_shards": 2},
                                       "mappings": {"properties": {"number": {"type": "long"}}}})

    def write(self, number):
        self.call("PUT", f"/load/_doc/{number}", {"number": number, "text": content_of(number)})

    def read(self, number):
        assert self.call("GET", f"/load/_doc/{number}")["_source"]["text"] == content_of(number), number

    def whole(self, answer):
        if answer["_shards"]["failed"]:
            raise Retry(answer["_shards"])
        return answer

    def verify(self, count):
        self.whole(self.call("POST", "/load/_refresh"))
        found = {}
        for first in range(0, count, 1000):
            query = {"size": 1000, "query": {"range": {"number": {"gte": first, "lt": first + 1000}}}}
            hits = self.whole(self.call("POST", "/load/_search", query))["hits"]["hits"]
            found.update({int(hit["_id"]): hit["_source"]["text"] for hit in hits})
        assert_all_found(found, count)


class Table:
    """A native key-value table, through `sandstore kv`."""
    pause_s = 2

    @staticmethod
    def kv(*arguments):
        tls = [f"--tls-ca={CA}", "--tls-cert=/run/tls/client.crt", "--tls-key=/run/tls/client.key"] if TLS else []
        done = subprocess.run(["sandstore", "kv", *arguments, f"--servers={HOST}:8080", *tls], capture_output=True,
                              text=True, check=False)
        if done.returncode != 0:
            raise Retry(done.stderr)
        return done.stdout

    def create(self):
        pass

    def write(self, number):
        self.kv("put", str(number), content_of(number))

    def read(self, number):
        pass  # A process per request is costly, so only verify() reads.

    def verify(self, count):
        lines = self.kv("list").splitlines()
        assert_all_found(dict(zip(map(int, lines[::2]), lines[1::2], strict=True)), count)


STORES = {"s3": S3, "etcd": Etcd, "search": Search, "table": Table}
