"""Indices, aliases, templates and the cluster API, through three nodes."""
import unittest
from concurrent.futures import ThreadPoolExecutor

from search_kit import SearchTest, await_equal, wait_until


class Indices(SearchTest):
    SIZE = 3

    def on_all_nodes(self, requests):
        """Sends the (method, path, body) requests at once, through the nodes in turn."""
        clients = [self.client(self.nodes.nodes[i % self.SIZE]) for i in range(len(requests))]
        with ThreadPoolExecutor(len(requests)) as pool:
            return list(pool.map(lambda client, request: client.request(*request), clients, requests))

    def shard_tables(self):
        return self.nodes.sandstore("cluster", "groups", "--json").stdout.decode()

    def test_a_new_cluster_describes_itself(self):
        self.assertEqual(self.search.ok("GET", "/")["version"]["distribution"], "opensearch")
        self.assertEqual(self.search.request("HEAD", "/").status, 200)
        self.assertEqual(self.search.ok("GET", "/_cluster/health?wait_for_nodes=3")["status"], "green")
        unmet = self.search.request("GET", "/_cluster/health?wait_for_nodes=gt(3)&timeout=1ms")
        self.assertEqual(unmet.status, 408)

        def addresses():
            nodes = self.search.ok("GET", "/_nodes/_all/http")["nodes"]
            return {name: node["http"]["publish_address"] for name, node in nodes.items()}
        await_equal("_nodes", addresses, {node.node_id: f"127.0.0.1:{node.search_port}" for node in self.nodes.nodes})
        await_equal("_cat/nodes", lambda: self.search.ok("GET", "/_cat/nodes?v&h=name,r&s=name:desc"),
                    "name   r\nnode-3 dm\nnode-2 dm\nnode-1 dm\n")

    def test_changes_are_visible_on_every_node_at_once(self):
        first, second, third = (self.client(node) for node in self.nodes.nodes)
        self.assertEqual(third.request("HEAD", "/seen").status, 404)
        first.ok("PUT", "/seen", {"settings": {"number_of_shards": 2, "number_of_replicas": 0}})
        second.ok("PUT", "/seen/_mapping", {"properties": {"n": {"type": "long"}}})
        third.ok("PUT", "/seen/_alias/small", {"filter": {"range": {"n": {"lt": 2}}}})
        index = first.ok("GET", "/small")["seen"]
        self.assertEqual((list(index["aliases"]), list(index["mappings"]["properties"])), (["small"], ["n"]))
        first.load("seen", {i: {"n": i} for i in range(5)})
        self.assertEqual(second.ok("GET", "/_cat/count/small?h=count"), "2\n")

        second.ok("PUT", "/seen/_settings", {"number_of_replicas": 1})
        self.assertEqual(third.ok("GET", "/_cluster/health/seen?wait_for_status=green")["active_shards"], 4)
        # A node counts replicas in its own copy of the cluster's state, which may lag behind the node that said green.
        wait_until("a refresh counts all replicas",
                   lambda: first.ok("POST", "/seen/_refresh")["_shards"] == {"total": 4, "successful": 4, "failed": 0})
        await_equal("_cat/indices", lambda: first.ok("GET", "/_cat/indices/seen?format=json&h=health,pri,rep,dc"),
                    [{"health": "green", "pri": "2", "rep": "1", "dc": "5"}])
        third.ok("POST", "/seen/_close")
        first.refused(400, "index_closed_exception", "GET", "/seen/_doc/1")
        first.ok("POST", "/seen/_open")
        second.ok("PUT", "/seen/_block/write")
        third.refused(403, "cluster_block_exception", "PUT", "/seen/_doc/9", {})

        uuid = index["settings"]["index"]["uuid"]
        self.assertIn(uuid, self.shard_tables())
        third.ok("DELETE", "/seen")
        first.refused(404, "index_not_found_exception", "GET", "/small")
        self.assertNotIn(uuid, self.shard_tables())

    def test_concurrent_changes_are_all_applied_once(self):
        created = self.on_all_nodes([("PUT", "/raced", {"settings": {"number_of_replicas": 0}})] * 6)
        self.assertEqual(sorted(response.status for response in created), [200] + [400] * 5)
        changed = self.on_all_nodes([("PUT", "/raced/_mapping", {"properties": {f"m{i}": {"type": "ip"}}})
                                     for i in range(3)] +
                                    [("PUT", f"/raced/_doc/{i}", {f"d{i}": 1}) for i in range(3)] +
                                    [("PUT", f"/raced/_alias/a{i}", None) for i in range(3)])
        self.assertEqual([response.status for response in changed], [200] * 3 + [201] * 3 + [200] * 3)
        index = self.search.ok("GET", "/raced")["raced"]
        self.assertEqual(list(index["mappings"]["properties"]), ["d0", "d1", "d2", "m0", "m1", "m2"])
        self.assertEqual(list(index["aliases"]), ["a0", "a1", "a2"])
        self.search.ok("DELETE", "/raced")

    def test_templates_shape_the_indices_that_writes_create(self):
        fields = {f"f{i}": {"type": "keyword"} for i in range(1100)}
        self.assertEqual(self.search.request("HEAD", "/_template/logs").status, 404)
        self.search.ok("PUT", "/_template/logs", {
            "index_patterns": "logs-*", "aliases": {"logs": {}}, "mappings": {"properties": fields},
            "settings": {"index.mapping.total_fields.limit": 2000, "number_of_replicas": 0}})
        written = self.on_all_nodes([("POST", "/logs-1/_doc", {"f1": 5, "at": "2024-05-06"})] * 3)
        self.assertEqual([response.status for response in written], [201] * 3)
        self.assertEqual(self.search.ok("GET", "/logs/_field_caps?fields=f1,at")["fields"], {
            name: {kind: {"type": kind, "searchable": True, "aggregatable": True}}
            for name, kind in (("at", "date"), ("f1", "keyword"))})
        self.assertIn("limit is 1 MiB", self.search.refused(
            400, "illegal_argument_exception", "PUT", "/logs-1/_mapping", {"_meta": {"text": "x" * 2**20}}))
        self.search.ok("PUT", "/_cluster/settings", {"persistent": {"action.auto_create_index": "-logs-*,*"}})
        self.search.refused(404, "index_not_found_exception", "POST", "/logs-2/_doc", {})
        self.search.ok("PUT", "/_cluster/settings", {"persistent": {"action.*": None}})
        self.search.ok("DELETE", "/logs-*")

    def test_z_health_follows_lost_nodes_and_reads_outlast_the_majority(self):
        """It runs last, because it kills nodes."""
        self.search.ok("PUT", "/kept?wait_for_active_shards=all", {"settings": {"auto_expand_replicas": "0-all"}})
        self.assertEqual(self.search.ok("GET", "/_cluster/health/kept?wait_for_status=green")["active_shards"], 3)
        self.nodes.nodes[2].kill()

        def health():
            body = self.search.request("GET", "/_cluster/health/kept").body
            return body.get("status"), body.get("active_shards"), body.get("unassigned_shards")
        wait_until("the index is yellow", lambda: health() == ("yellow", 2, 1))
        self.nodes.nodes[1].kill()
        wait_until("the cluster has no leader",
                   lambda: self.search.request("GET", "/_cat/health").status == 503)
        self.assertEqual(self.search.ok("GET", "/_cluster/health?local")["status"], "red")
        self.assertIn("kept", self.search.ok("GET", "/_mapping"))


if __name__ == "__main__":
    unittest.main()
