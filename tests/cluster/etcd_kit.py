"""A plain client of etcd's JSON gateway, for Sandstore's and for a real etcd's."""
import base64
import http.client
import json
import os
import time

from harness import IDLE_MAX_S, PATIENCE_S, SOURCE_DIR, free_port, wait_until

GO_PROGRAMS = os.environ.get("SANDSTORE_ETCD_CLIENTS", f"{SOURCE_DIR}/build/etcd-clients")  # tests/etcd/clients/build


def b64(data):
    return base64.b64encode(data.encode() if isinstance(data, str) else data).decode()


def serve_etcd_api(cluster):
    """Gives every node a gateway at `node.etcd_port`. Call it before the nodes start."""
    for node in cluster.nodes:
        node.etcd_port = free_port()
        node.flags["etcd-api-listen"] = f"127.0.0.1:{node.etcd_port}"
    return cluster


class Gateway:
    def __init__(self, port, tls=None, **headers):
        self.port, self.tls, self.headers = port, tls, headers
        self.connection = self.connect()
        self.used_at = time.monotonic()

    def connect(self):
        if self.tls:
            return http.client.HTTPSConnection("127.0.0.1", self.port, timeout=PATIENCE_S, context=self.tls)
        return http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)

    def close(self):
        self.connection.close()

    def request(self, method, path, body=None):
        """Returns (HTTP status, parsed body)."""
        if time.monotonic() - self.used_at > IDLE_MAX_S:
            self.connection.close()  # The request reopens it.
        self.used_at = time.monotonic()
        try:
            self.connection.request(method, path, body, self.headers)
            response = self.connection.getresponse()
            return response.status, json.loads(response.read())
        except (OSError, http.client.HTTPException):
            self.connection.close()
            raise

    def url(self, path):
        return f"/v3/{path}"

    def post(self, path, body):
        return self.request("POST", self.url(path), body if isinstance(body, (str, bytes)) else json.dumps(body))

    def ok(self, path, body):
        status, response = self.post(path, body)
        assert status == 200, f"{path}: {status} {response}"
        return response

    def await_healthy(self):
        wait_until("the etcd gateway is healthy", lambda: self.request("GET", "/health")[0] == 200)
        return self

    def put(self, key, value, **fields):
        """Returns the new revision."""
        return int(self.ok("kv/put", {"key": b64(key), "value": b64(value), **fields})["header"]["revision"])

    def get(self, key, **fields):
        """Returns the key's KeyValue, or None."""
        return self.ok("kv/range", {"key": b64(key), **fields}).get("kvs", [None])[0]

    def watch(self, *requests):
        return WatchStream(self, requests)


class WatchStream:
    def __init__(self, gateway, requests):
        self.connection = gateway.connect()
        self.connection.request("POST", gateway.url("watch"), "".join(map(json.dumps, requests)), gateway.headers)
        self.response = self.connection.getresponse()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.response.close()
        self.connection.close()

    def next(self):
        """Returns the next message's result, {"error": ...}, or None at the end of the stream."""
        line = self.response.readline()
        message = json.loads(line) if line else None
        return message and message.get("result", message)
