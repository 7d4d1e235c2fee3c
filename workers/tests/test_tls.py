"""TLS with a CA as `openssl req -x509` makes it. It has no key usage, which Python's default settings refuse."""
import http.server
import ssl
import threading
from pathlib import Path

import pytest
from openssl_kit import issue

from sandstore_workers.errors import JobError
from sandstore_workers.gateway import Gateway
from sandstore_workers.task import TaskError
from sandstore_workers.task.transfer import Transfers

BODY = b'{"header": {}}'  # Serves as an object, and as the response for a missing key.


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(200)
        self.send_header("Content-Length", str(len(BODY)))
        self.end_headers()
        self.wfile.write(BODY)

    do_POST = do_GET


@pytest.fixture
def port():
    """The server has a certificate for 127.0.0.1 from ca.crt. other.crt is an unrelated CA."""
    for name in ("ca", "other"):
        issue(f"./{name}", name, "basicConstraints=critical,CA:TRUE")
    issue("./server", "server", "subjectAltName=IP:127.0.0.1", by="ca")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("server.crt", "server.key")
    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server.server_port
        server.shutdown()


def test_task_trusts_only_the_given_ca_and_checks_the_host(port):
    def download(host, ca):
        transfers = Transfers(Path(ca).read_text(), system_cas=False)
        return b"".join(transfers.download("s3://b/k", f"https://{host}:{port}/b/k", '"etag"', 0, len(BODY)))

    assert download("127.0.0.1", "ca.crt") == BODY
    for host, ca in ("127.0.0.1", "other.crt"), ("localhost", "ca.crt"):
        with pytest.raises(TaskError, match="certificate verify failed"):
            download(host, ca)


def test_gateway_client_trusts_only_the_given_ca_and_checks_the_host(port):
    assert Gateway([f"127.0.0.1:{port}"], ca_file="ca.crt").get("key") is None
    for host, ca in ("127.0.0.1", "other.crt"), ("127.0.0.1", ""), ("localhost", "ca.crt"):
        with pytest.raises(JobError, match="certificate verify failed"):
            Gateway([f"https://{host}:{port}"], ca_file=ca).get("key")
