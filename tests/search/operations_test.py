"""Moving shards, a rolling restart and draining a node, under a load of clients that retry as OpenSearch's do."""
import http.client
import itertools
import json
import threading
import time

from search_kit import Search, SearchTest, ndjson  # isort: skip
from harness import PATIENCE_S, main, wait_until

ATTEMPTS = 4  # A request and the three retries of opensearch-py, each at the next node and without a pause.
BATCH = 4
HITS_MAX = 100_000  # The clients keep up to 200 documents a second.


class Client(threading.Thread):
    """Writes documents, deletes every other one, and checks that gets and searches show exactly that."""

    def __init__(self, name, nodes):
        super().__init__(daemon=True)
        self.name = name
        self.searches = [Search(node.search_port) for node in nodes]
        self.connections = itertools.cycle(self.searches)
        self.is_over = threading.Event()
        self.kept, self.rounds, self.slowest, self.failure = set(), 0, (0, ""), None

    def send(self, method, path, body=None):
        began, failures = time.monotonic(), []
        for search in itertools.islice(self.connections, ATTEMPTS):
            try:
                response = search.request(method, path, body)
            except (OSError, http.client.HTTPException) as error:
                failures.append(repr(error))
                continue
            if response.status not in (429, 502, 503, 504):
                self.slowest = max(self.slowest, (time.monotonic() - began, f"{method} {path}"))
                return response.body
            failures.append(response.raw)
        raise AssertionError(f"{method} {path}: {failures}")

    def step(self):
        keys = [f"{self.name}-{self.rounds}-{number}" for number in range(BATCH)]
        lines = [line for key in keys for line in ({"index": {"_id": key}}, {"writer": self.name})]
        response = self.send("POST", "/logs/_bulk", ndjson(*lines, *({"delete": {"_id": key}} for key in keys[::2])))
        assert response.get("errors") is False, response
        self.kept.update(keys[1::2])
        response = self.send("POST", "/logs/_mget", {"ids": keys})
        assert [one.get("found") for one in response["docs"]] == [False, True] * (BATCH // 2), response
        response = self.send("POST", "/logs/_refresh")
        assert "error" not in response, response
        response = self.send("POST", "/logs/_search", {"query": {"term": {"writer": self.name}}, "size": 3,
                                                       "track_total_hits": True})
        assert response["_shards"]["failed"] == 0 and response["hits"]["total"]["value"] == len(self.kept), response

    def run(self):
        try:
            while not self.is_over.wait(0.02):
                self.step()
                self.rounds += 1
        except Exception as failure:
            self.failure = failure
        for search in self.searches:
            search.close()


class Operations(SearchTest):
    SIZE = 3
    FLAGS = {"repair-interval": "200ms"}

    def command(self, *words):
        done = self.nodes.sandstore(*words)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def holders(self):
        groups = json.loads(self.command("cluster", "groups", "--json"))
        shards = [group for group in groups if group["table"].startswith("search:") and group["table"][-1].isdigit()]
        return [{one["node"] for one in group["replicas"] if not one.get("witness")} for group in shards]

    def await_progress(self, stage):
        for client in self.clients:
            rounds = client.rounds
            wait_until(f"a client continues after {stage}", lambda c=client, r=rounds: c.failure or c.rounds > r + 1)
            self.assertIsNone(client.failure, stage)
        print(f"{stage}: the slowest request took %.2f s (%s)" % max(client.slowest for client in self.clients))
        for client in self.clients:
            client.slowest = (0, "")

    def test_no_request_fails_while_nodes_restart_and_shards_move(self):
        self.search.ok("PUT", "/logs", {"settings": {"number_of_shards": 3, "max_result_window": HITS_MAX},
                                        "mappings": {"properties": {"writer": {"type": "keyword"}}}})
        self.search.await_green("logs")
        first_nodes = list(self.nodes.nodes)
        self.clients = [Client(name, first_nodes) for name in "ab"]
        for client in self.clients:
            self.addCleanup(client.is_over.set)
            client.start()
        self.await_progress("the start")

        for node in first_nodes:
            wait_until(f"{node.node_id} may stop", lambda node=node: node.get("/health?maintenance")[0] == 200)
            self.assertEqual(node.terminate(PATIENCE_S)[0], 0)
            node.start()
            wait_until(f"{node.node_id} is healthy", lambda node=node: node.get("/health")[0] == 200)
            self.await_progress(f"the restart of {node.node_id}")

        cold = self.nodes.join("node-4")
        cold.flags["storage-tier"] = "cold"
        cold.start()
        wait_until(f"{cold.node_id} has started", cold.status)
        self.command("cluster", "add", cold.node_id, cold.address)
        self.send_setting("cold")
        wait_until("the shards have moved to the cold node", lambda: all("node-4" in nodes for nodes in self.holders()))
        self.await_progress("moving shards")

        self.send_setting(None)
        drained = first_nodes[0]
        self.command("cluster", "remove", drained.node_id)
        self.assertFalse([nodes for nodes in self.holders() if drained.node_id in nodes])
        self.await_progress("draining")

        for client in self.clients:
            client.is_over.set()
            client.join()
            self.assertIsNone(client.failure)
        hits = self.client(first_nodes[1]).ok("GET", f"/logs/_search?size={HITS_MAX}&_source=false")["hits"]["hits"]
        self.assertEqual({hit["_id"] for hit in hits}, set().union(*(client.kept for client in self.clients)))

    def send_setting(self, tier):
        self.client(self.nodes.nodes[1]).ok("PUT", "/logs/_settings",
                                            {"index.routing.allocation.include._tier_preference": tier})


if __name__ == "__main__":
    main()
