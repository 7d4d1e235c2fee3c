"""An HTTP connection that behaves like one in a client's pool, but never retries a request."""
import http.client
import json
import select
import subprocess
from typing import Any

HTTP_PORT, S3_PORT, SEARCH_PORT, ETCD_PORT = 9400, 9000, 9200, 2379


class RequestError(Exception):
    """The response is an error."""


FAILURES = (RequestError, OSError, http.client.HTTPException, subprocess.TimeoutExpired, json.JSONDecodeError)


class Connection(http.client.HTTPConnection):
    """The default host is the balancer."""

    def __init__(self, port: int, timeout_s: float, host: str = "127.0.0.1") -> None:
        super().__init__(host, port, timeout=timeout_s)

    def __del__(self) -> None:
        self.close()

    def exchange(self, method: str, target: str, body: bytes | None = None,
                 headers: dict[str, str] | None = None) -> tuple[int, bytes]:
        if self.sock and select.select([self.sock], [], [], 0)[0]:
            self.close()  # The server closed it while it was idle. The request reopens it.
        try:
            self.request(method, target, body, headers or {})
            response = self.getresponse()
            return response.status, response.read()
        except FAILURES:
            self.close()
            raise

    def fetch(self, method: str, target: str, body: bytes | None = None,
              headers: dict[str, str] | None = None) -> bytes | None:
        """Returns the body, or None if a GET or DELETE finds nothing."""
        status, content = self.exchange(method, target, body, headers)
        if status == 404 and method in ("GET", "DELETE"):
            return None
        if status >= 300:
            raise RequestError(f"{status} {content.decode(errors='replace').rpartition('<Error>')[2]}")
        return content

    def call(self, method: str, target: str, body: object = None) -> Any:
        """As fetch(), with JSON in both directions."""
        content = None if body is None else json.dumps(body).encode()
        return json.loads(self.fetch(method, target, content, {"Content-Type": "application/json"}) or "null")
