"""A node that stops while requests wait on every port destroys their tasks before the owners (runtime/task_owner.h)."""
import os
import signal
import socket
import sys

from etcd_kit import serve_etcd_api
from harness import PATIENCE_S, SOURCE_DIR, ClusterTest, main, wait_until

sys.path += [os.path.join(SOURCE_DIR, "tests", name) for name in ("s3", "search")]
from s3_kit import MIB, S3, start_with_s3
from search_kit import Search, serve_search


class Stopping(ClusterTest):
    def send(self, port, request):
        connection = self.enterContext(socket.create_connection(("127.0.0.1", port), PATIENCE_S))
        connection.sendall(request)

    def ask(self, port, line, body=""):
        self.send(port, f"{line} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nContent-Type: application/json\r\n"
                        f"Content-Length: {len(body)}\r\n\r\n{body}".encode())

    def test_a_second_signal_ends_requests_that_wait_for_a_majority(self):
        cluster = start_with_s3(serve_search(serve_etcd_api(self.cluster())))
        node, *others = cluster.nodes
        s3, search = S3(node.s3_port), Search(node.search_port).await_ready()
        self.addCleanup(search.close)
        s3.put("bucket")
        s3.put("bucket/large", os.urandom(MIB))
        search.load("logs", {1: {"text": "one"}})
        for other in others:
            other.child.send_signal(signal.SIGSTOP)

        for method, path in ("GET", "bucket/large"), ("GET", "bucket"), ("PUT", "other"), ("DELETE", "bucket"):
            self.send(node.s3_port, s3.raw_head(method, path, content_length=0))
        self.send(node.s3_port, s3.raw_head("PUT", "bucket/small", content_length=5000) + bytes(5000))
        for line in ("PUT /logs/_doc/2", "PUT /other", "POST /logs/_search",
                     "POST /logs/_update_by_query?wait_for_completion=false"):
            self.ask(node.search_port, line, "{}")
        for call in "kv/put", "kv/range":
            self.ask(node.etcd_port, f"POST /v3/{call}", '{"key": "aw=="}')
        self.ask(node.etcd_port, "POST /v3/watch", '{"create_request": {"key": "aw=="}}')
        for path in "/cluster/overview", "/api/buckets", "/api/tables":
            self.ask(node.http_port, f"GET {path}")
        wait_until("the node has had a turn", lambda: node.get("/metrics")[0] == 200)

        node.child.terminate()
        wait_until("it is stopping", lambda: "Stopping" in node.log())
        self.assertEqual(node.terminate()[0], 0, node.log())


if __name__ == "__main__":
    main()
