"""One node with every interface, and the counters of its work."""
import contextlib
import functools
import http.client
import json
import os
import sys
import time

import harness
from etcd_kit import Gateway, serve_etcd_api

sys.path += [os.path.join(harness.SOURCE_DIR, "tests", name) for name in ("s3", "search")]
from s3_kit import KEY, S3, SECRET, start_with_s3  # noqa: E402
from search_kit import Search, basic, serve_search  # noqa: E402

COUNTERS = {"sandstore_state_reads_total": "rows", "sandstore_state_read_bytes_total": "row bytes",
            "sandstore_state_page_reads_total": "pages", "sandstore_messages_delivered_total": "messages",
            "sandstore_wal_append_bytes_total": "log bytes", "sandstore_wal_blocks_total": "syncs",
            "sandstore_group_wal_append_bytes_total": "log bytes", "sandstore_group_wal_syncs_total": "syncs",
            "sandstore_loop_allocated_bytes_total": "allocated bytes"}


class MeasuredNode:
    """Its clients act as root. `last` is the number of the newest item of the surroundings."""

    def __init__(self, cluster):
        self.cluster, self.node, self.last = cluster, cluster.nodes[0], 0
        self.key_file = self.node.flags["cluster-key-file"] = f"{cluster.folder}/cluster.key"
        assert cluster.sandstore("key", "cluster", self.key_file).returncode == 0
        start_with_s3(serve_search(serve_etcd_api(cluster)))
        self.s3 = S3(self.node.s3_port)
        self.search = Search(self.node.search_port, Authorization=basic(KEY, SECRET))
        self.gateway = Gateway(self.node.etcd_port)
        self.http = http.client.HTTPConnection("127.0.0.1", self.node.http_port, timeout=2 * harness.PATIENCE_S)
        self.used_at = time.monotonic()
        self.cleanups = contextlib.ExitStack()

    def close(self):
        for client in (self.s3.connection, self.search, self.gateway, self.http, self.cleanups):
            client.close()

    @functools.cached_property
    def etcd(self):
        login = self.gateway.await_healthy().ok("auth/authenticate", {"name": KEY, "password": SECRET})
        self.gateway.headers["Authorization"] = login["token"]
        return self.gateway

    def web(self, method, path, body=None):
        if time.monotonic() - self.used_at > harness.IDLE_MAX_S:
            self.http.close()  # The request reopens it.
        self.used_at = time.monotonic()
        self.http.request(method, path, json.dumps(body) if isinstance(body, dict) else body,
                          {"Authorization": f"Bearer {KEY}:{SECRET}"})
        response = self.http.getresponse()
        text = response.read()
        assert response.status < 300, f"{method} {path}: {response.status} {text}"
        return text

    def command(self, *words):
        done = self.cluster.sandstore(*words, f"--cluster-key-file={self.key_file}")
        assert done.returncode == 0, f"{words}: {done.stderr}"
        return done.stdout.decode().strip()

    def counters(self):
        sums = dict.fromkeys(COUNTERS.values(), 0)
        for line in self.web("GET", "/metrics").decode().splitlines():
            if name := COUNTERS.get(line.partition(" ")[0].partition("{")[0]):
                sums[name] += float(line.rpartition(" ")[2])
        return sums

    def work_of(self, request):
        """Returns the growth of the counters, which includes background work, and the seconds that have passed."""
        began, before = time.monotonic(), self.counters()
        request(self)
        return {name: value - before[name] for name, value in self.counters().items()}, time.monotonic() - began
