"""Nodes that serve every interface, and one connection to each of them."""
import http.client
import os
import sys

import harness
from etcd_kit import Gateway, serve_etcd_api

sys.path += [os.path.join(harness.SOURCE_DIR, "tests", name) for name in ("s3", "search")]
from s3_kit import S3, start_with_s3  # noqa: E402
from search_kit import Search, serve_search  # noqa: E402


def start_with_all_interfaces(cluster):
    return start_with_s3(serve_search(serve_etcd_api(cluster)))


def metrics_of(node):
    """The value of each series, by its name and labels."""
    lines = node.get("/metrics")[1].decode().splitlines()
    return {name: float(value) for name, value in (line.rsplit(" ", 1) for line in lines if line[0] != "#")}


class Clients:
    def __init__(self, node):
        self.s3, self.search, self.etcd = S3(node.s3_port), Search(node.search_port), Gateway(node.etcd_port)
        self.console = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=2 * harness.PATIENCE_S)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for client in (self.s3.connection, self.search, self.etcd, self.console):
            client.close()

    def api(self, method, path, body=None, allowed=()):
        """Returns the status, which must be a success or one of `allowed`."""
        self.console.request(method, f"/api/{path}", body)
        response = self.console.getresponse()
        text = response.read()
        assert response.status < 300 or response.status in allowed, f"{method} {path}: {response.status} {text}"
        return response.status
