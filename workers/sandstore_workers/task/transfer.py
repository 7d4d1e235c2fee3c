"""Downloads and uploads through presigned URLs, with retries."""
import base64
import contextlib
import hashlib
import html
import http.client
import re
import ssl
import time
import urllib.error
import urllib.request
from collections.abc import Iterator
from typing import IO, Any

from . import ExpiredError, TaskError, TransientError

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
            reason = f"HTTP {error.code} {_explanation(error)}"
            if error.code in (400, 403) and "expired" in reason.lower():
                raise ExpiredError(f"cannot {self._action}: {reason}")
            if error.code == 412 or "NoSuchKey" in reason:
                raise TaskError(f"cannot {self._action}: the object was changed or deleted after the job was submitted")
            if error.code < 500 and error.code not in (408, 409, 429) and "RequestTimeout" not in reason:
                raise TaskError(f"cannot {self._action}: {reason}")
        elif isinstance(getattr(error, "reason", None), ssl.SSLCertVerificationError):
            raise TaskError(f"cannot {self._action}: {reason}. Name the server's CA in AWS_CA_BUNDLE.")
        if self.failures == len(RETRY_DELAYS_S):
            raise TransientError(f"cannot {self._action}: {reason}")
        time.sleep(RETRY_DELAYS_S[self.failures])
        self.failures += 1


def _explanation(error: urllib.error.HTTPError) -> str:
    """Returns S3's error code and message. The rest of the body may repeat the signature."""
    try:
        found = re.findall(rb"<(?:Code|Message)>([^<]*)<", error.read(4096))
    except _NETWORK_ERRORS:
        found = []
    return html.unescape(b": ".join(found).decode(errors="replace")) or str(error.reason)


class _Connection(http.client.HTTPConnection):
    """Reads the response even if the server closed during the request, as it does when it refuses an upload early."""

    def request(self, *arguments: Any, **options: Any) -> None:
        self.connect()
        with contextlib.suppress(BrokenPipeError, ConnectionResetError, ssl.SSLEOFError):
            super().request(*arguments, **options)


class _SecureConnection(_Connection, http.client.HTTPSConnection):
    pass


class _Handler(urllib.request.HTTPHandler, urllib.request.HTTPSHandler):
    def __init__(self, context: ssl.SSLContext) -> None:
        urllib.request.AbstractHTTPHandler.__init__(self)
        self._tls = context

    def http_open(self, request: urllib.request.Request) -> http.client.HTTPResponse:
        return self.do_open(_Connection, request, blocksize=CHUNK_BYTES)

    def https_open(self, request: urllib.request.Request) -> http.client.HTTPResponse:
        return self.do_open(_SecureConnection, request, context=self._tls, blocksize=CHUNK_BYTES)


def _check_range(name: str, response: http.client.HTTPResponse, start: int, etag: str) -> None:
    """A proxy may drop the headers Range and If-Match."""
    if start > 0 and response.status != 206:
        raise TaskError(f"cannot read {name}: the server does not support range requests")
    if response.headers.get("ETag", etag).removeprefix("W/").strip('"') != etag.strip('"'):
        raise TaskError(f"cannot read {name}: the object was changed or deleted after the job was submitted")


class Transfers:
    """An HTTP client. It trusts the CA certificates in `ca_pem`, and the system's if `system_cas` is set."""

    def __init__(self, ca_pem: str = "", system_cas: bool = True) -> None:
        context = ssl.create_default_context(cadata=ca_pem or None)
        if ca_pem and system_cas:
            context.load_default_certs()
        # Strict checks refuse a CA without key usage, as `openssl req -x509` makes it. boto3 and Sandstore accept it.
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        self._opener = urllib.request.build_opener(_Handler(context))

    def _open(self, request: urllib.request.Request) -> http.client.HTTPResponse:
        response: http.client.HTTPResponse = self._opener.open(request, timeout=TIMEOUT_S)
        return response

    def download(self, name: str, url: str, etag: str, start: int, end: int) -> Iterator[bytes]:
        """Yields the bytes from `start` up to `end`, and continues where a connection broke."""
        retries = _Retries(f"read {name}", url)
        while start < end:
            request = urllib.request.Request(url, headers={"Range": f"bytes={start}-{end - 1}", "If-Match": etag})
            try:
                with self._open(request) as response:
                    _check_range(name, response, start, etag)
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
