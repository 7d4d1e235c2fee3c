"""Clusters that serve search, and a plain HTTP client for them."""
import base64
import collections
import http.client
import json
import os
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "cluster"))
from harness import IDLE_MAX_S, PATIENCE_S, Cluster, ClusterTest, free_port, wait_until  # noqa: E402

# `body` is the parsed JSON, or the text of any other response. `raw` has the bytes.
Response = collections.namedtuple("Response", "status body headers raw")


def ndjson(*lines):
    """Strings are taken as they are."""
    return "".join((line if isinstance(line, str) else json.dumps(line)) + "\n" for line in lines)


def basic(key, secret):
    return "Basic " + base64.b64encode(f"{key}:{secret}".encode()).decode()


def await_equal(what, probe, expected):
    """For reports that are gathered from all nodes, which leave out a node that does not respond within 500 ms."""
    seen = []

    def is_equal():
        seen[:] = [probe()]
        return seen[0] == expected
    try:
        wait_until(f"{what} is {expected!r}", is_equal)
    except AssertionError as error:
        raise AssertionError(f"{error}; last value: {seen}") from None


def serve_search(cluster, nodes=None):
    """Gives `nodes` (default: all) a listener at `node.search_port`. Call it before the nodes start."""
    for node in nodes or cluster.nodes:
        node.search_port = free_port()
        node.flags["search-listen"] = f"127.0.0.1:{node.search_port}"
    return cluster


class Search:
    """One connection. Underscores in the names of headers become dashes, and None leaves a header out."""

    def __init__(self, port, tls=None, **headers):
        self.port, self.headers = port, headers
        if tls:
            self.connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=2 * PATIENCE_S, context=tls)
        else:
            self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=2 * PATIENCE_S)
        self.used_at = time.monotonic()

    def close(self):
        self.connection.close()

    def request(self, method, path, body=None, **headers):
        """A dict or a list is sent as JSON, text and bytes as they are, and an iterator of bytes in chunks."""
        if isinstance(body, (dict, list)):
            body = json.dumps(body)
        if isinstance(body, str):
            body = body.encode()
        headers = {"Content_Type": None if body is None else "application/json", **self.headers, **headers}
        if time.monotonic() - self.used_at > IDLE_MAX_S:
            self.connection.close()  # The request reopens it.
        self.used_at = time.monotonic()
        try:
            self.connection.request(method, path, body, {name.replace("_", "-"): value
                                                         for name, value in headers.items() if value is not None})
            response = self.connection.getresponse()
            raw = response.read()
        except (OSError, http.client.HTTPException):
            self.connection.close()
            raise
        if "Content-Encoding" in response.headers:
            return Response(response.status, None, response.headers, raw)
        is_json = raw and response.headers.get("Content-Type", "").startswith("application/json")
        return Response(response.status, json.loads(raw) if is_json else raw.decode(), response.headers, raw)

    def ok(self, method, path, body=None, **headers):
        """Returns the body of a response that must be 200 or 201."""
        response = self.request(method, path, body, **headers)
        assert response.status in (200, 201), f"{method} {path}: {response.status} {response.raw[:2000]}"
        return response.body

    def refused(self, status, error_type, method, path, body=None, **headers):
        """Returns the reason of an error that must have this status, and this type itself or as its root cause."""
        response = self.request(method, path, body, **headers)
        seen = f"{method} {path}: {response.status} {response.raw[:2000]}"
        assert response.status == status == response.body.get("status"), seen
        for error in (response.body["error"], *response.body["error"]["root_cause"]):
            if error["type"] == error_type:
                return error["reason"]
        raise AssertionError(seen)

    def load(self, index, documents):
        """Indexes a dict of documents by id, and refreshes."""
        lines = [line for key, source in documents.items() for line in ({"index": {"_id": str(key)}}, source)]
        response = self.ok("POST", f"/{index}/_bulk?refresh=true", ndjson(*lines))
        assert not response["errors"], response

    def await_green(self, index):
        """Waits until every data replica of the index has started and has all documents."""
        self.ok("GET", f"/_cluster/health/{index}?wait_for_status=green&timeout={PATIENCE_S:.0f}s")

    def flush(self, index="_all"):
        """Flushes every data replica. One that is starting or behind fails in `_shards`, and is asked again."""
        wait_until(f"every replica of {index} has flushed",
                   lambda: self.request("POST", f"/{index}/_flush").body.get("_shards", {}).get("failed") == 0)

    def await_ready(self):
        """Waits until a node that is starting, possibly of an earlier release, accepts changes to the catalog."""
        def ready():
            return self.request("PUT", "/_template/ready", {"index_patterns": ["ready"]}).status == 200
        wait_until("the search API accepts changes", ready)
        self.ok("DELETE", "/_template/ready")
        return self


class SearchTest(ClusterTest):
    """The tests of one class share the cluster `nodes`. `search` is a client of its first node."""
    SIZE = 1
    FLAGS = {}

    @classmethod
    def setUpClass(cls):
        cls.nodes = serve_search(Cluster(size=cls.SIZE, **{"repair-interval": "1s", **cls.FLAGS}))
        cls.addClassCleanup(cls.nodes.close)
        cls.nodes.start().await_ready()
        cls.search = Search(cls.nodes.nodes[0].search_port)
        cls.addClassCleanup(cls.search.close)

    def tearDown(self):
        if self._failed():
            for node in self.nodes.nodes:
                print(f"--- {node.name}, the end of its log", *node.log().splitlines()[-15:], sep="\n", flush=True)

    def client(self, node, **options):
        client = Search(node.search_port, **options)
        self.addCleanup(client.close)
        return client
