"""A task's downloads, against a server that misbehaves."""
import http.server
import threading

import pytest

from sandstore_workers.task import TaskError, TransientError, transfer

DATA = bytes(range(256))


@pytest.fixture
def download(monkeypatch):
    """Downloads DATA. The server uses the given statuses in turn, and always closes after 100 bytes."""
    statuses = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            start = int(self.headers["Range"].removeprefix("bytes=").partition("-")[0])
            self.send_response(statuses.pop(0) if statuses else 206)
            self.send_header("Content-Length", str(len(DATA) - start))
            self.end_headers()
            self.wfile.write(DATA[start:start + 100])

    def run(*planned):
        statuses.extend(planned)
        url = f"http://127.0.0.1:{server.server_port}/b/k?X-Amz-Signature=secret"
        return b"".join(transfer.Transfers().download("s3://b/k", url, '"etag"', 0, len(DATA)))

    monkeypatch.setattr(transfer, "RETRY_DELAYS_S", (0, 0))
    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield run
        server.shutdown()


def test_download_continues_after_errors_and_broken_connections(download):
    assert download(503, 206, 500) == DATA


def test_download_gives_up_without_revealing_the_signature(download):
    with pytest.raises(TransientError, match="cannot read s3://b/k .* HTTP 503") as caught:
        download(503, 503, 503)
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize(("status", "message"), [(412, "changed or deleted"), (403, "HTTP 403"), (200, "range")])
def test_download_does_not_retry_a_refusal(download, status, message):
    with pytest.raises(TaskError, match=message):
        download(206, status)
