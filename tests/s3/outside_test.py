"""One table of faults against every caller of an outside service."""
import collections
import dataclasses
import email.utils
import hashlib
import http.server
import json
import pathlib
import re
import ssl
import subprocess
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from feed_kit import Site
from identity_kit import Provider, Signer
from s3_kit import S3, xml

# isort: split
import harness
from access_kit import AccessTest
from harness import wait_until
from interfaces_kit import start_with_all_interfaces

PAUSE_S = 4  # Longer than any caller's own first pause.
SKEWED_NOW_S = 1_000_000_000  # The clock of a service that names a date.


@dataclasses.dataclass
class Fault:
    status: int  # 0: the connection is closed without a response.
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    pause_s: int = 0


def date(seconds: int) -> str:
    return email.utils.formatdate(seconds, usegmt=True)


FAULTS = [
    Fault(429, {"Retry-After": str(PAUSE_S)}, PAUSE_S),
    Fault(503, {"Date": date(SKEWED_NOW_S), "Retry-After": date(SKEWED_NOW_S + PAUSE_S)}, PAUSE_S),
    Fault(408), Fault(502), Fault(522), Fault(0), Fault(307),
]


class Handler(http.server.BaseHTTPRequestHandler):
    """The first segment of the path names the caller. A request that has its caller's mark meets a fault once."""
    protocol_version = "HTTP/1.1"
    server: "Services"

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"] or 0))
        caller = self.path.split("?")[0].split("/")[1]
        self.server.agents.add(self.headers["user-agent"])
        text = self.path + body.decode("latin-1")
        if caller == "login":
            return self.respond(200, {"Content-Type": "text/html"}, "<!DOCTYPE html><html>Log in</html>")
        if self.server.demands_login:
            self.server.login_demands[caller, body] += 1
            return self.respond(307, {"Location": "/login?state=hidden"}, "")
        marks = set() if self.command == "HEAD" else {int(one) for one in re.findall(rf"{caller}mark(\d)", text)}
        for number in marks:
            self.server.arrivals[caller, number].append(time.monotonic())
        for number in marks:
            if len(self.server.arrivals[caller, number]) == 1:
                return self.fail(caller, FAULTS[number])
        self.respond(*self.serve(caller, body))
        self.server.served |= {(caller, number) for number in marks}

    do_HEAD = do_PUT = do_POST = do_GET

    def fail(self, caller: str, fault: Fault) -> None:
        if fault.status == 0:
            self.close_connection = True
        elif fault.status != 307:
            self.respond(fault.status, fault.headers, "")
        elif caller in ("replica", "command"):  # S3 moves a bucket to another host.
            self.respond(307, {"Location": f"http://localhost:{self.server.server_port}{self.path}"}, "")
        else:
            self.respond(307, {"Location": f"{self.path}/moved"}, "")

    def serve(self, caller: str, body: bytes) -> tuple[int, dict[str, str], str]:
        if caller == "embeddings":
            return 200, {}, json.dumps({"data": [{"embedding": [1, 0]} for _ in json.loads(body)["input"]]})
        if caller == "keys":
            return 200, {}, json.dumps({"keys": self.server.keys})
        if caller == "credentials":
            return 200, {}, json.dumps({"AccessKeyId": "key", "SecretAccessKey": "secret"})
        if self.command == "HEAD":
            return 404, {}, ""
        if self.command == "GET":
            return 200, {}, "<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>"
        return 200, {"ETag": f'"{hashlib.md5(body).hexdigest()}"'}, "text" if caller == "tika" else ""

    def respond(self, status: int, headers: dict[str, str], text: str) -> None:
        lines = "".join(f"{name}: {value}\r\n" for name, value in {**headers, "Content-Length": len(text)}.items())
        self.wfile.write(f"HTTP/1.1 {status} -\r\n{lines}\r\n{text}".encode())


class Services(http.server.ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.arrivals: dict[tuple[str, int], list[float]] = collections.defaultdict(list)
        self.served: set[tuple[str, int]] = set()
        self.agents: set[str | None] = set()
        self.demands_login = False
        self.login_demands: collections.Counter[tuple[str, bytes]] = collections.Counter()
        self.tls: ssl.SSLContext | None = None
        self.keys: list[dict[str, str]] = []
        threading.Thread(target=self.serve_forever, args=[0.02], daemon=True).start()

    def get_request(self) -> tuple[Any, Any]:
        connection, address = super().get_request()
        return self.tls.wrap_socket(connection, server_side=True) if self.tls else connection, address

    def handle_error(self, *_: Any) -> None:
        """The node has stopped during a request."""


class Outside(AccessTest):
    def begin(self) -> None:
        self.services = self.enterContext(Services())
        self.addCleanup(self.services.shutdown)
        url = self.services.url
        self.prepare(size=1)
        self.nodes.nodes[0].flags.update({
            "cluster-key-file": self.key_file, "audit-webhook": f"{url}/audit", "otlp-endpoint": f"{url}/spans",
            "otlp-sample": "0", "search-tika-url": f"{url}/tika",
            "search-embeddings-url": f"{url}/embeddings/v1beta/openai/"})
        self.port = start_with_all_interfaces(self.nodes).nodes[0].s3_port
        site = Site(self.port)
        for bucket in ("events", "source"):
            site.s3.put(bucket)
        queue = site.do("webhook", "set", "hook", f"{url}/webhook").strip()
        site.s3.ok("PUT", "events", "notification", xml(NotificationConfiguration={
            "QueueConfiguration": {"Queue": queue, "Event": "s3:ObjectCreated:*"}}))
        site.do("replicate", "add", "rule", "s3://source", f"{url}/replica", "--target-access-key=key",
                "--target-secret-key=secret-of-the-key")
        self.ok(self.root, "fs", "mkdir", "/documents", "/notes")
        self.ok(self.root, "index", "attach", "/documents", "--shards=1")
        self.ok(self.root, "index", "attach", "/notes", "--shards=1", "--semantic", "--wait")
        self.provider = Provider(self, self.nodes.folder)
        self.services.keys = [self.provider.keys["ec"].jwk]

    def copy(self, target: str, **variables: str) -> None:
        environment = harness.clean_environment(AWS_ENDPOINT_URL=self.services.url, AWS_EC2_METADATA_DISABLED="true",
                                                HOME=self.nodes.folder, **variables)
        done = subprocess.run([harness.SANDSTORE, "s3", "cp", __file__, target], env=environment, capture_output=True,
                              check=False, timeout=3 * harness.PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)

    def put_file(self, path: str, content: bytes) -> None:
        local = pathlib.Path(self.nodes.folder, pathlib.Path(path).name)
        local.write_bytes(content)
        self.ok(self.root, "fs", "put", str(local), path)

    def fetch_keys(self, mark: str) -> None:
        self.ok(self.root, "provider", "add", mark, f"--issuer=https://{mark}.test", "--audiences=store", "--no-check",
                f"--jwks-url={self.services.url}/keys/{mark}")
        token = self.provider.token(iss=f"https://{mark}.test")
        Signer(self.port).sts("AssumeRoleWithWebIdentity", WebIdentityToken=token)

    def callers(self) -> dict[str, Callable[[str], object]]:
        """What makes each send a request that contains the mark."""
        return {
            "audit": lambda mark: self.ok(self.root, "fs", "mkdir", f"/{mark}"),
            "spans": lambda mark: S3(self.port, key=None).ask("GET", f"events/{mark}"),
            "webhook": lambda mark: S3(self.port).put(f"events/{mark}"),
            "replica": lambda mark: S3(self.port).put(f"source/{mark}", mark),
            "keys": self.fetch_keys,
            "tika": lambda mark: self.put_file(f"/documents/{mark}.doc", b"\xd0\xcf\x11\xe0\x00" + mark.encode()),
            "embeddings": lambda mark: self.put_file(f"/notes/{mark}.txt", mark.encode()),
            "command": lambda mark: self.copy(f"s3://command/{mark}", AWS_ACCESS_KEY_ID="a", AWS_SECRET_ACCESS_KEY="b"),
            "credentials": lambda mark: self.copy(
                "s3://plain/a", AWS_CONTAINER_CREDENTIALS_FULL_URI=f"{self.services.url}/credentials/{mark}"),
        }

    def test_every_caller_outlasts_every_transient_fault_and_keeps_its_pause(self) -> None:
        self.begin()
        for number, fault in enumerate(FAULTS):
            callers = self.callers()
            if fault.pause_s:  # A command waits only 3 s before its S3 service has answered once.
                del callers["credentials"]
            with ThreadPoolExecutor(len(callers)) as pool:
                for started in [pool.submit(start, f"{name}mark{number}") for name, start in callers.items()]:
                    started.result()
            for name in callers:
                wait_until(f"{name} outlasts {fault}", lambda key=(name, number): key in self.services.served)
                first, second, *_ = self.services.arrivals[name, number]
                self.assertGreaterEqual(second - first, fault.pause_s, (name, fault))
        self.assertRegex(" ".join(map(str, self.services.agents)), r"^Sandstore/[\w.-]+$")

    def test_a_login_page_is_no_success(self) -> None:
        self.begin()
        self.services.demands_login = True
        mc = pathlib.Path(self.nodes.folder, "mc")
        mc.symlink_to(harness.SANDSTORE)
        ready = self.enterContext(subprocess.Popen(
            [mc, "ready", "far"], env=harness.clean_environment(MC_HOST_far=self.services.url), stdout=subprocess.PIPE))
        self.addCleanup(ready.kill)
        for name in ("webhook", "audit"):
            self.callers()[name](f"{name}mark3")
        for name in ("webhook", "audit", "minio"):
            wait_until(f"{name} tries again", lambda name=name: any(
                caller == name and count > 1 for (caller, _), count in self.services.login_demands.copy().items()))
        environment = harness.clean_environment(AWS_ENDPOINT_URL=self.services.url, AWS_EC2_METADATA_DISABLED="true",
                                                AWS_ACCESS_KEY_ID="a", AWS_SECRET_ACCESS_KEY="b")
        done = subprocess.run([harness.SANDSTORE, "s3", "ls"], env=environment, capture_output=True, check=False)
        self.assertIn(b"the redirect to /login)", done.stderr)
        self.services.demands_login = False
        wait_until("both arrive", lambda: {("webhook", 3), ("audit", 3)} <= self.services.served)

    def test_the_audit_webhook_uses_the_cluster_ca_and_the_node_certificate(self) -> None:
        self.prepare(size=1)
        folder, node = f"{self.nodes.folder}/tls", self.nodes.nodes[0]
        self.ok({}, "cert", "cluster", f"--dir={folder}", f"--nodes={node.node_id},collector", "--client=admin")
        services = self.enterContext(Services())
        self.addCleanup(services.shutdown)
        # Its certificate does not name the address by which it is called.
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=f"{folder}/ca.crt")
        context.load_cert_chain(f"{folder}/collector.crt", f"{folder}/collector.key")
        context.verify_mode, services.tls = ssl.CERT_REQUIRED, context
        node.flags.update({"cluster-key-file": self.key_file, "tls": "optional", "tls-ca": f"{folder}/ca.crt",
                           "tls-cert": f"{folder}/{node.node_id}.crt", "tls-key": f"{folder}/{node.node_id}.key",
                           "audit-webhook": f"https://127.0.0.1:{services.server_port}/audit"})
        self.nodes.start()
        self.ok(self.root, "fs", "mkdir", "/auditmark3")
        wait_until("the line arrives", lambda: ("audit", 3) in services.served)


if __name__ == "__main__":
    harness.main()
