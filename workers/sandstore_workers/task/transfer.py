"""Downloads and uploads through presigned URLs, with retries."""
import base64
import hashlib
import http.client
import re
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import IO

from . import TaskError, TransientError

CHUNK_BYTES = 1 << 20
TIMEOUT_S = 30
RETRY_DELAYS_S = (0.1, 0.5, 1, 2, 4, 8)
_NETWORK_ERRORS = (OSError, http.client.HTTPException)


class _Retries:
    """Decides whether a failed request is repeated. Its messages omit the URL, which is a credential."""

    def __init__(self, action: str, url: str) -> None:
        self._action = f"{action} at {'/'.join(url.split('/')[:3])}"
        self.failures = 0

    def wait_or_raise(self, error: Exception) -> None:
        reason = str(error)
        if isinstance(error, urllib.error.HTTPError):
            reason = f"HTTP {error.code} {_error_code(error)}"
            if error.code == 412 or "NoSuchKey" in reason:
                raise TaskError(f"cannot {self._action}: the object was changed or deleted after the job was submitted")
            if error.code < 500 and error.code not in (408, 409, 429) and "RequestTimeout" not in reason:
                raise TaskError(f"cannot {self._action}: {reason}")
        if self.failures == len(RETRY_DELAYS_S):
            raise TransientError(f"cannot {self._action}: {reason}")
        time.sleep(RETRY_DELAYS_S[self.failures])
        self.failures += 1


def _error_code(error: urllib.error.HTTPError) -> str:
    try:
        found = re.search(rb"<Code>(\w+)</Code>", error.read(4096))
    except _NETWORK_ERRORS:
        found = None
    return found[1].decode() if found else str(error.reason)


class Transfers:
    """An HTTP client for one task. `ca_pem` holds the trusted CA certificates; if empty, the system's are used."""

    def __init__(self, ca_pem: str = "") -> None:
        self._ca_pem = ca_pem
        self._opener: urllib.request.OpenerDirector | None = None

    def _open(self, request: urllib.request.Request) -> http.client.HTTPResponse:
        if self._opener is None:
            secure = request.type == "https" and self._ca_pem
            context = ssl.create_default_context(cadata=self._ca_pem) if secure else None
            self._opener = urllib.request.build_opener(urllib.request.HTTPSHandler(context=context))
        response: http.client.HTTPResponse = self._opener.open(request, timeout=TIMEOUT_S)
        return response

    def download(self, name: str, url: str, etag: str, start: int, end: int) -> Iterator[bytes]:
        """Yields the bytes from `start` up to `end`, and continues where a connection broke."""
        retries = _Retries(f"read {name}", url)
        while start < end:
            request = urllib.request.Request(url, headers={"Range": f"bytes={start}-{end - 1}", "If-Match": etag})
            try:
                with self._open(request) as response:
                    if start > 0 and response.status != 206:
                        raise TaskError(f"cannot read {name}: the server does not support range requests")
                    while start < end:
                        chunk = response.read(min(CHUNK_BYTES, end - start))
                        if not chunk:
                            raise ConnectionError("the connection was closed before the end of the object")
                        start += len(chunk)
                        retries.failures = 0
                        yield chunk
            except _NETWORK_ERRORS as error:
                retries.wait_or_raise(error)

    def upload(self, name: str, url: str, file: IO[bytes]) -> str:
        """Sends the whole file with PUT, and returns its ETag."""
        file.seek(0)
        digest = hashlib.md5(usedforsecurity=False)
        while chunk := file.read(CHUNK_BYTES):
            digest.update(chunk)
        headers = {"Content-Length": str(file.tell()), "Content-MD5": base64.b64encode(digest.digest()).decode(),
                   "Content-Type": "application/octet-stream"}
        retries = _Retries(f"write {name}", url)
        while True:
            file.seek(0)
            try:
                with self._open(urllib.request.Request(url, data=file, headers=headers, method="PUT")) as response:
                    return str(response.headers["ETag"])
            except _NETWORK_ERRORS as error:
                retries.wait_or_raise(error)
