"""A client of Sandstore's etcd gateway: etcd3gw with failover between addresses, retries and authentication."""
import base64
import contextlib
import json
import math
import os
import ssl
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

import requests
from etcd3gw.client import Etcd3Client
from etcd3gw.exceptions import Etcd3Exception
from etcd3gw.lease import Lease
from requests.adapters import HTTPAdapter

from .errors import JobError, OutageError, UnavailableError, UsageError
from .outages import announce_wait

DEFAULT_PORT = 2379
DEFAULT_TIMEOUT_S = 2.0
RETURN_TO_NEAREST_S = 60.0
_RETRY_DELAY_S = 0.2
_PAGE_ROWS = 100
# gRPC status codes, which etcd puts in its error responses.
_PERMANENT_CODES = {3, 5, 6, 7, 9, 11, 12, 16}
_UNAUTHENTICATED = 16
_NOT_A_GATEWAY = "the response is not from an etcd gateway"


@dataclass(frozen=True)
class Row:
    """A key without the pool's prefix, its JSON value, and the revision of its last change."""

    key: str
    value: Any
    revision: int


def _encode(data: str | bytes) -> str:
    return base64.b64encode(data.encode(errors="replace") if isinstance(data, str) else data).decode()


def _require_gateway(response: requests.Response, **_: object) -> None:
    refused = 400 <= response.status_code < 500 and response.status_code not in (408, 429)
    if refused and _describe(ValueError(response.text))[0] is None:
        raise ValueError(_NOT_A_GATEWAY)


class _TlsAdapter(HTTPAdapter):
    """Verifies without VERIFY_X509_STRICT, which refuses a CA that has no key usage. Sandstore accepts such a CA."""

    def init_poolmanager(self, *arguments: Any, **options: Any) -> None:
        super().init_poolmanager(*arguments, **options, ssl_context=ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))


def _client_for(address: str, ca_file: str, timeout_s: float) -> Etcd3Client:
    try:
        url = urlsplit(address if "://" in address else f"{'https' if ca_file else 'http'}://{address}")
        port = url.port or DEFAULT_PORT
        if url.scheme not in ("http", "https") or not url.hostname or url.path.strip("/") or " " in address:
            raise ValueError
    except ValueError:
        raise UsageError(f"ORCHESTRATOR_ADDR contains {address!r}; expected HOST:PORT or an HTTP(S) URL") from None
    session = requests.Session()
    session.trust_env = False  # REQUESTS_CA_BUNDLE would override our CA, and a proxy would hide which gateway is down.
    session.verify = ca_file or True
    session.mount("https://", _TlsAdapter())
    session.hooks["response"].append(_require_gateway)
    return Etcd3Client(url.hostname, port, url.scheme, timeout=timeout_s, api_path="/v3/", session=session)


def _describe(error: Exception) -> tuple[int | None, str]:
    """Returns etcd's status code, if the gateway sent one, and a short reason."""
    text = str(getattr(error, "detail_text", None) or error)
    with contextlib.suppress(ValueError, TypeError, KeyError, AttributeError):
        body = json.loads(text)
        body = body["error"] if isinstance(body.get("error"), dict) else body  # Streaming calls wrap the error.
        return int(body.get("code") or body["grpc_code"]), str(body["message"])
    for reason in ("Connection refused", "timed out", "No route to host", "certificate verify failed"):
        if reason in text:
            return None, reason.lower()
    return None, " ".join(text.split())[:200]


class Gateway:
    """JSON values under one key prefix. Thread-safe.

    A request moves to the next address when one fails or stays silent for `timeout_s`, so it may be applied twice.
    It raises JobError if it is refused, and OutageError once all addresses have failed and `patience_s` is over.
    """

    def __init__(self, addresses: Sequence[str], *, prefix: str = "/mapreduce/", user: str = "", password: str = "",
                 ca_file: str = "", timeout_s: float = DEFAULT_TIMEOUT_S, patience_s: float = 0) -> None:
        self._clients = [_client_for(address, ca_file, timeout_s) for address in addresses]
        self._prefix = prefix.rstrip("/") + "/"
        self._credentials = {"name": user, "password": password} if user else None
        self._patience_s = patience_s
        self._current = 0
        self._failed_over_at = 0.0
        self._has_responded = False

    @staticmethod
    def configured() -> bool:
        return bool(os.environ.get("ORCHESTRATOR_ADDR", "").strip(", "))

    @classmethod
    def from_environment(cls, patience_s: float = 0) -> Gateway:
        if not cls.configured():
            raise UsageError("ORCHESTRATOR_ADDR is not set. Set it to the HOST:PORT of Sandstore's etcd gateways, "
                             "separated by commas, or load the file from `sandstore demo --env-file FILE`.")
        setting = os.environ.get
        ca_file = setting("ORCHESTRATOR_CA") or setting("SANDSTORE_TLS_CA", "")
        if ca_file and not os.path.isfile(ca_file):
            raise UsageError(f"the CA certificate {ca_file} (ORCHESTRATOR_CA or SANDSTORE_TLS_CA) does not exist")
        try:
            timeout_s = float(setting("ORCHESTRATOR_TIMEOUT_S") or DEFAULT_TIMEOUT_S)
        except ValueError:
            timeout_s = 0
        if not 0 < timeout_s < math.inf:
            raise UsageError(f"ORCHESTRATOR_TIMEOUT_S is {setting('ORCHESTRATOR_TIMEOUT_S')!r}; expected seconds")
        addresses = [address.strip() for address in os.environ["ORCHESTRATOR_ADDR"].split(",") if address.strip()]
        return cls(addresses, prefix=setting("ORCHESTRATOR_PREFIX") or "/mapreduce/", ca_file=ca_file,
                   user=setting("ORCHESTRATOR_USER", ""), password=setting("ORCHESTRATOR_PASSWORD", ""),
                   timeout_s=timeout_s, patience_s=patience_s)

    def _authenticated[T](self, client: Etcd3Client, request: Callable[[Etcd3Client], T]) -> T:
        if self._credentials is None:
            return request(client)
        if "Authorization" in client.session.headers:
            try:
                return request(client)
            except Etcd3Exception as error:
                if _describe(error)[0] != _UNAUTHENTICATED:
                    raise
        response = client.post(client.get_url("/auth/authenticate"), json=self._credentials,
                               headers={"Authorization": None})
        client.session.headers["Authorization"] = response["token"]
        return request(client)

    def _call[T](self, request: Callable[[Etcd3Client], T]) -> T:
        if self._has_responded or not self._patience_s:
            return self._try_all(request)
        addresses = ", ".join(client.base_url for client in self._clients)
        with announce_wait(f"waiting for an etcd gateway at {addresses}. Check that the store is up, and that "
                           "ORCHESTRATOR_ADDR is right.", lambda: self._has_responded):
            return self._try_all(request)

    def _try_all[T](self, request: Callable[[Etcd3Client], T]) -> T:
        deadline = time.monotonic() + self._patience_s
        if time.monotonic() - self._failed_over_at > RETURN_TO_NEAREST_S:
            self._current = 0
        while True:
            reasons = []
            untrusted = foreign = 0
            first = self._current
            for index in (*range(first, len(self._clients)), *range(first)):
                client = self._clients[index]
                try:
                    result = self._authenticated(client, request)
                    self._has_responded = True
                    return result
                except (Etcd3Exception, OSError, KeyError, ValueError) as error:
                    code, reason = _describe(error)
                if reason == "certificate verify failed":
                    untrusted += 1
                foreign += reason == _NOT_A_GATEWAY
                if code in _PERMANENT_CODES:
                    hint = ". Check ORCHESTRATOR_USER and ORCHESTRATOR_PASSWORD."
                    raise JobError(f"the gateway {client.base_url} refused a request: {reason}"
                                   + (hint if "auth" in reason or "user" in reason else ""))
                reasons.append(f"{client.base_url}: {reason}")
                self._current, self._failed_over_at = (index + 1) % len(self._clients), time.monotonic()
            mistyped = untrusted + foreign == len(reasons) and not self._has_responded
            if mistyped or time.monotonic() >= deadline:
                kind = UnavailableError if mistyped or untrusted == len(reasons) else OutageError  # Waiting won't help.
                raise kind(f"no gateway in ORCHESTRATOR_ADDR is available ({'; '.join(reasons)})")
            time.sleep(_RETRY_DELAY_S)

    def _range(self, **fields: object) -> tuple[list[Row], bool]:
        def request(client: Etcd3Client) -> tuple[list[Row], bool]:
            response = client.post(client.get_url("/kv/range"), json=fields)
            if "header" not in response:
                raise ValueError(_NOT_A_GATEWAY)
            return [self._row(item) for item in response.get("kvs", [])], bool(response.get("more"))

        return self._call(request)

    def _row(self, item: Mapping[str, str]) -> Row:
        key = base64.b64decode(item["key"]).decode(errors="replace")
        try:
            value = json.loads(base64.b64decode(item.get("value", "")))
        except ValueError:
            raise JobError(f"the key {key} does not hold JSON. Delete it, or change ORCHESTRATOR_PREFIX.") from None
        return Row(key.removeprefix(self._prefix), value, int(item["mod_revision"]))

    def get(self, key: str) -> Row | None:
        rows, _ = self._range(key=_encode(self._prefix + key))
        return rows[0] if rows else None

    def scan(self, folder: str) -> Iterator[Row]:
        """Yields the rows under `folder/`, in the order of their keys."""
        start = f"{folder}/"
        more = True
        while more:
            rows, more = self._range(key=_encode(self._prefix + start), range_end=_encode(f"{self._prefix}{folder}0"),
                                     limit=_PAGE_ROWS)
            yield from rows
            start = rows[-1].key + "\0" if rows else start

    def change(self, expected: Mapping[str, int], values: Mapping[str, Any], lease: int = 0) -> bool:
        """Writes `values` atomically if each key of `expected` has that revision (0: the key is absent).

        None deletes a key. After False the caller must read again: a retry also fails if the first try was applied.
        """
        compares = [{"key": _encode(self._prefix + key), "target": "MOD", "result": "EQUAL", "mod_revision": revision}
                    for key, revision in expected.items()]
        operations: list[dict[str, Any]] = []
        for key, value in values.items():
            fields = {"key": _encode(self._prefix + key)}
            operations.append({"request_delete_range": fields} if value is None else
                              {"request_put": {**fields, "value": _encode(json.dumps(value)), "lease": lease}})
        response = self._call(lambda client: client.transaction({"compare": compares, "success": operations}))
        return bool(response.get("succeeded"))

    def grant(self, ttl_s: int) -> tuple[int, float]:
        """Returns a new lease, and the time.monotonic() until which it is certainly valid."""
        def request(client: Etcd3Client) -> tuple[int, float]:
            sent = time.monotonic()
            return client.lease(ttl_s).id, sent + ttl_s

        return self._call(request)

    def renew(self, lease: int) -> float | None:
        """Returns the time.monotonic() until which the lease is certainly valid, or None if it has expired."""
        def request(client: Etcd3Client) -> float | None:
            sent = time.monotonic()
            ttl_s = Lease(lease, client).refresh()
            return sent + ttl_s if ttl_s > 0 else None

        return self._call(request)

    def revoke(self, lease: int) -> None:
        """Deletes the lease and its keys if possible. Otherwise they expire."""
        with contextlib.suppress(JobError):
            self._call(lambda client: Lease(lease, client).revoke())
