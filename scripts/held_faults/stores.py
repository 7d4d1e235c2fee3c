"""Each interface as a store of keys, so that one load and one integrity check serve all of them."""
import base64
import hashlib
import json
import subprocess
import zlib
from abc import ABC, abstractmethod
from pathlib import Path

import harness
import s3_kit

from held_faults.connection import ETCD_PORT, HTTP_PORT, S3_PORT, SEARCH_PORT, Connection, RequestError

SMALL_BYTES, CHUNKED_BYTES, CODED_BYTES = 200, 20_000, 140_000
GROUPS = 4  # Of tables, and of shards: enough for every node to lead some.


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


class Store(ABC):
    """Methods raise one of connection.FAILURES, and may be called from several threads."""

    name: str
    port = 0  # On the balancer. 0: the store does not use HTTP, and takes only the timeout from the connection.
    value_bytes = SMALL_BYTES

    def value_of(self, key: str) -> bytes:
        return hashlib.shake_128(key.encode()).hexdigest(self.value_bytes // 2).encode()

    def create(self, connection: Connection) -> None:
        """Creates the buckets, tables or indices. It may be repeated."""
        return

    def refresh(self, connection: Connection) -> None:
        """Makes all acknowledged changes visible to get()."""
        return

    @abstractmethod
    def put(self, connection: Connection, key: str) -> None:
        """Stores value_of(key)."""

    @abstractmethod
    def get(self, connection: Connection, key: str) -> bytes | None:
        """Returns None if the key does not exist."""

    @abstractmethod
    def delete(self, connection: Connection, key: str) -> None:
        """Succeeds also if the key does not exist."""


def run_program(connection: Connection, *command: str, content: bytes = b"") -> bytes | None:
    """Returns the output, or None if a program that writes nothing does not find its file."""
    done = subprocess.run(command, input=content, capture_output=True, timeout=connection.timeout, check=False,
                          env=harness.clean_environment(LC_ALL="C"))
    if done.returncode == 0:
        return done.stdout
    if not content and b"No such file" in done.stderr:
        return None
    raise RequestError(f"exit status {done.returncode}: {done.stderr.decode(errors='replace')}")


class CommandLine(Store):
    name, value_bytes = "cli", CHUNKED_BYTES

    def __init__(self, servers: str) -> None:
        self.servers = f"--servers={servers}"

    def put(self, connection: Connection, key: str) -> None:
        run_program(connection, harness.SANDSTORE, "fs", "put", self.servers, "-", f"/{key}",
                    content=self.value_of(key))

    def get(self, connection: Connection, key: str) -> bytes | None:
        return run_program(connection, harness.SANDSTORE, "fs", "cat", self.servers, f"/{key}")

    def delete(self, connection: Connection, key: str) -> None:
        run_program(connection, harness.SANDSTORE, "fs", "rm", self.servers, f"/{key}")


class Mount(Store):
    """Uses programs, because a file open in this process would make every fork wait for the mount's flush."""

    name, value_bytes = "mount", CHUNKED_BYTES

    def __init__(self, path: Path) -> None:
        self.path = path

    def put(self, connection: Connection, key: str) -> None:
        run_program(connection, "dd", f"of={self.path / key}", "bs=64K", "conv=fsync", "status=none",
                    content=self.value_of(key))

    def get(self, connection: Connection, key: str) -> bytes | None:
        return run_program(connection, "dd", f"if={self.path / key}", "bs=64K", "iflag=direct", "status=none")

    def delete(self, connection: Connection, key: str) -> None:
        run_program(connection, "unlink", str(self.path / key))


class Objects(Store):
    """Objects expire after 30 days, which gives a clock that is ahead something to destroy."""

    port = S3_PORT

    def __init__(self, name: str, value_bytes: int) -> None:
        self.name, self.value_bytes = name, value_bytes
        self.buckets = [f"{name}-{number}" for number in range(2)]

    def send(self, connection: Connection, method: str, path: str, body: bytes = b"", query: str = "") -> bytes | None:
        digest = s3_kit.b64(hashlib.md5(body).digest()) if query else None
        target, headers = s3_kit.S3(self.port).head_of(method, path, query or None, content_md5=digest)
        return connection.fetch(method, target, body, headers)

    def path_of(self, key: str) -> str:
        return f"{self.buckets[zlib.crc32(key.encode()) % len(self.buckets)]}/{key}"

    def create(self, connection: Connection) -> None:
        rule = {"ID": "month", "Filter": {"Prefix": ""}, "Status": "Enabled", "Expiration": {"Days": 30}}
        lifecycle = s3_kit.xml(LifecycleConfiguration={"Rule": rule}).encode()
        for bucket in self.buckets:
            if self.send(connection, "GET", bucket) is None:
                self.send(connection, "PUT", bucket)
            self.send(connection, "PUT", bucket, lifecycle, "lifecycle")

    def put(self, connection: Connection, key: str) -> None:
        self.send(connection, "PUT", self.path_of(key), self.value_of(key))

    def get(self, connection: Connection, key: str) -> bytes | None:
        return self.send(connection, "GET", self.path_of(key))

    def delete(self, connection: Connection, key: str) -> None:
        self.send(connection, "DELETE", self.path_of(key))


def object_stores() -> list[Store]:
    return [Objects("s3-inline", SMALL_BYTES), Objects("s3-chunked", CHUNKED_BYTES), Objects("s3-coded", CODED_BYTES)]


class Tables(Store):
    name, port = "tables", HTTP_PORT

    def __init__(self) -> None:
        self.session = {"X-CSRF-Token": "none"}

    def target_of(self, key: str) -> str:
        return f"/api/tables/rows-{zlib.crc32(key.encode()) % GROUPS}/row?key={key}"

    def create(self, connection: Connection) -> None:
        for number in range(GROUPS):
            status, body = connection.exchange("PUT", f"/api/tables/rows-{number}", None, self.session)
            if status not in (200, 409):
                raise RequestError(f"{status} {body!r}")

    def put(self, connection: Connection, key: str) -> None:
        connection.fetch("PUT", self.target_of(key), self.value_of(key), self.session)

    def get(self, connection: Connection, key: str) -> bytes | None:
        row = connection.fetch("GET", self.target_of(key), None, self.session)
        return row and base64.b64decode(json.loads(row)["value"])

    def delete(self, connection: Connection, key: str) -> None:
        connection.fetch("DELETE", self.target_of(key), None, self.session)


class EtcdKeys(Store):
    name, port = "etcd", ETCD_PORT

    def put(self, connection: Connection, key: str) -> None:
        connection.call("POST", "/v3/kv/put", {"key": b64(key), "value": b64(self.value_of(key).decode())})

    def get(self, connection: Connection, key: str) -> bytes | None:
        found = connection.call("POST", "/v3/kv/range", {"key": b64(key)}).get("kvs")
        return base64.b64decode(found[0]["value"]) if found else None

    def delete(self, connection: Connection, key: str) -> None:
        connection.call("POST", "/v3/kv/deleterange", {"key": b64(key)})


class Documents(Store):
    """Reads with a query, which needs every shard."""

    name, port = "search", SEARCH_PORT

    def on_all_shards(self, connection: Connection, action: str, body: object = None) -> list[dict[str, str]]:
        response = connection.call("POST", f"/documents/{action}", body)
        if response["_shards"]["failed"] or response.get("timed_out"):
            raise RequestError(f"partial result: {response['_shards']}")
        return [hit["_source"] for hit in response.get("hits", {}).get("hits", [])]

    def create(self, connection: Connection) -> None:
        if connection.call("GET", "/documents") is None:
            connection.call("PUT", "/documents", {
                "settings": {"number_of_shards": GROUPS},
                "mappings": {"properties": {"key": {"type": "keyword"}, "text": {"type": "text"}}}})

    def refresh(self, connection: Connection) -> None:
        self.on_all_shards(connection, "_refresh")

    def put(self, connection: Connection, key: str) -> None:
        connection.call("PUT", f"/documents/_doc/{key}", {"key": key, "text": self.value_of(key).decode()})

    def get(self, connection: Connection, key: str) -> bytes | None:
        found = self.on_all_shards(connection, "_search", {"query": {"term": {"key": key}}})
        return found[0]["text"].encode() if found else None

    def delete(self, connection: Connection, key: str) -> None:
        connection.call("DELETE", f"/documents/_doc/{key}")
