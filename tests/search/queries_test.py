"""The REST API of searches: requests of real clients, paging through several nodes, and who may use an id."""
import json
import unittest

from search_kit import Search, SearchTest, basic, ndjson, serve_search

# isort: split
from access_kit import AccessTest

DAY_MS = 86_400_000
START_MS = 1_704_067_200_000  # 2024-01-01
MISSING = "search_context_missing_exception"


def ids(response):
    return [int(hit["_id"]) for hit in response["hits"]["hits"]]


def log_lines(count):
    return {n: {"n": n, "@timestamp": START_MS + n * DAY_MS // 4, "level": "error" if n % 5 == 0 else "info",
                "message": f"request {n} {'failed' if n % 5 == 0 else 'served'}"} for n in range(count)}


class Queries(SearchTest):
    SIZE = 3

    def create(self, name, count=20, shards=3, **body):
        self.search.ok("PUT", f"/{name}", {
            "settings": {"number_of_shards": shards, "number_of_replicas": 1},
            "mappings": {"properties": {"@timestamp": {"type": "date"}, "level": {"type": "keyword"}}}, **body})
        self.search.load(name, log_lines(count))
        self.search.await_green(name)  # A scroll or a point in time would leave out a shard that is still starting.

    def test_requests_of_grafana_and_dashboards(self):
        self.create("grafana")
        span = {"gte": START_MS, "lte": START_MS + 2 * DAY_MS - 1, "format": "epoch_millis"}
        query = {"bool": {"filter": [{"range": {"@timestamp": span}},
                                     {"query_string": {"analyze_wildcard": True, "query": "failed"}}]}}
        header = {"ignore_unavailable": True, "index": "graf*,absent", "search_type": "query_then_fetch"}
        histogram = {"field": "@timestamp", "interval": "1d", "min_doc_count": 0, "format": "epoch_millis",
                     "extended_bounds": {"min": START_MS, "max": START_MS + 2 * DAY_MS}}
        counts, logs, missing = self.search.ok("POST", "/_msearch?max_concurrent_shard_requests=5", ndjson(
            header, {"size": 0, "query": query, "aggs": {"2": {"date_histogram": histogram}}},
            header, {"size": 500, "query": query, "script_fields": {}, "docvalue_fields": ["@timestamp"],
                     "sort": [{"@timestamp": {"order": "desc", "unmapped_type": "boolean"}}, {"_doc": "desc"}],
                     "fields": [{"field": "@timestamp", "format": "strict_date_optional_time_nanos"}]},
            {"index": "absent"}, {}), Content_Type="application/x-ndjson")["responses"]
        self.assertEqual([bucket["doc_count"] for bucket in counts["aggregations"]["2"]["buckets"]], [1, 1, 0])
        self.assertEqual((logs["status"], ids(logs), missing["status"]), (200, [5, 0], 404))
        self.assertEqual(logs["hits"]["hits"][0]["fields"], {"@timestamp": ["2024-01-02T06:00:00.000Z"]})
        self.search.refused(400, "parsing_exception", "POST", "/_msearch", ndjson({}, {}, {}, {"unknown": 1}))

        discover = self.search.ok(
            "POST", "/grafana/_search?ignore_unavailable=true&track_total_hits=true&timeout=30000ms&preference=17", {
                "version": True, "size": 1, "stored_fields": ["*"], "script_fields": {}, "_source": {"excludes": []},
                "sort": [{"@timestamp": {"order": "desc", "unmapped_type": "boolean"}}], "query": query,
                "docvalue_fields": [{"field": "@timestamp", "format": "date_time"}],
                "aggs": {"2": {"date_histogram": {"field": "@timestamp", "calendar_interval": "1d",
                                                  "time_zone": "Europe/Berlin", "min_doc_count": 1}}},
                "highlight": {"pre_tags": ["["], "post_tags": ["]"], "fields": {"*": {}}, "fragment_size": 2147483647}})
        hit = discover["hits"]["hits"][0]
        self.assertEqual((hit["_version"], hit["_source"]["n"], hit["highlight"]),
                         (1, 5, {"message": ["request 5 [failed]"]}))
        self.assertEqual(discover["aggregations"]["2"]["buckets"][0]["key_as_string"], "2024-01-01T00:00:00.000+01:00")

    def test_count_explain_validate_and_the_choice_of_shards(self):
        self.create("logs", aliases={"errors": {"filter": {"term": {"level": "error"}}}})
        get = self.search.ok
        self.assertEqual([get("GET", path)["count"] for path in
                          ["/logs/_count", "/errors/_count", "/logs/_count?q=served", "/none*/_count"]], [20, 4, 16, 0])
        self.assertEqual(sum(get("GET", f"/logs/_count?preference=_shards:{n}")["count"] for n in range(3)), 20)
        routed = get("GET", "/logs/_search?routing=7&size=20")
        self.assertEqual((routed["_shards"]["total"], 7 in ids(routed)), (1, True))
        self.search.refused(400, "illegal_argument_exception", "GET", "/logs/_search?preference=_nearest")
        self.search.refused(400, "query_shard_exception", "GET", "/logs/_search?sort=absent")

        self.search.load("lists", {1: {"wanted": [3, 4]}})
        lookup = {"terms": {"n": {"index": "lists", "id": "1", "path": "wanted"}}}
        self.assertEqual(ids(get("POST", "/logs/_search?sort=n", {"query": lookup})), [3, 4])
        boosted = get("POST", "/logs,lists/_search", {"indices_boost": [{"lists": 3}], "size": 1})["hits"]
        self.assertEqual((boosted["hits"][0]["_index"], boosted["max_score"]), ("lists", 3))

        query = {"query": {"match": {"message": "failed"}}}
        best = get("POST", "/logs/_search", query)["hits"]["hits"][0]
        explained = get("POST", f"/logs/_explain/{best['_id']}?_source=n", query)
        self.assertAlmostEqual(explained["explanation"]["value"], best["_score"], places=5)
        self.assertEqual(explained["get"]["_source"], {"n": int(best["_id"])})
        self.assertFalse(get("GET", "/errors/_explain/1?q=served")["matched"])
        self.assertEqual(self.search.request("POST", "/logs/_explain/99", query).status, 404)
        self.assertEqual(get("GET", "/logs/_validate/query?q=level:info&explain")["explanations"],
                         [{"index": "logs", "valid": True, "explanation": "level:info"}])
        for invalid in [{"unknown": {}}, {"term": {"n": "x"}}]:
            self.assertFalse(get("POST", "/logs/_validate/query", {"query": invalid})["valid"])

    def test_scrolls_and_points_in_time_work_through_any_node(self):
        self.create("paged")
        clients = [self.client(node) for node in self.nodes.nodes]
        page = self.search.ok("GET", "/paged/_search?scroll=1m&size=6&sort=n")
        pit = self.search.ok("POST", "/paged/_search/point_in_time?keep_alive=1m")["pit_id"]
        self.search.ok("DELETE", "/paged/_doc/19?refresh")
        seen = []
        while ids(page):
            seen += ids(page)
            page = clients[len(seen) // 6 % 3].ok("POST", "/_search/scroll",
                                                  {"scroll": "1m", "scroll_id": page["_scroll_id"]})
        self.assertEqual(seen, list(range(20)))
        self.assertEqual(clients[1].ok("DELETE", "/_search/scroll", {"scroll_id": [page["_scroll_id"]]}),
                         {"succeeded": True, "num_freed": 3})
        self.search.refused(404, MISSING, "GET", f"/_search/scroll/{page['_scroll_id']}")
        self.search.ok("GET", "/paged/_search?scroll=1m")
        self.assertEqual(clients[2].ok("DELETE", "/_search/scroll/_all")["num_freed"], 3)

        body = {"pit": {"id": pit, "keep_alive": "2m"}, "sort": "n", "search_after": [17]}
        self.assertEqual(ids(clients[2].ok("POST", "/_search", body)), [18, 19])
        listed = clients[1].ok("GET", "/_search/point_in_time/_all")["pits"]
        self.assertEqual([(item["pit_id"], item["keep_alive"]) for item in listed], [(pit, 120_000)])
        self.assertEqual(clients[1].ok("DELETE", "/_search/point_in_time/_all"),
                         {"pits": [{"successful": True, "pit_id": pit}]})
        self.search.refused(404, MISSING, "POST", "/_search", body)

    def test_fields_returns_the_vectors_of_all_nested_objects(self):
        self.search.ok("PUT", "/vectors", {"settings": {"number_of_replicas": 0}, "mappings": {"properties": {
            "parts": {"type": "nested", "properties": {"v": {"type": "knn_vector", "dimension": 2}}}}}})
        self.search.load("vectors", {1: {"parts": [{"v": [1, 2]}, {"v": [3, 4]}]}, 2: {"parts": {"v": [5, 6]}}})
        hits = self.search.ok("POST", "/vectors/_search", {"fields": ["parts.v"]})["hits"]["hits"]
        self.search.ok("DELETE", "/vectors")
        self.assertEqual([hit["fields"]["parts.v"] for hit in hits], [[[1, 2], [3, 4]], [5, 6]])

    def test_results_larger_than_a_message_between_nodes(self):
        self.search.ok("PUT", "/large", {"mappings": {"enabled": False}, "settings": {"number_of_replicas": 0}})
        self.search.load("large", {n: {"filler": str(n) * 9_000_000} for n in range(2)})
        for node in self.nodes.nodes[:2]:  # At least one of them has no replica.
            hits = self.client(node).ok("GET", "/large/_search")["hits"]["hits"]
            self.assertEqual([hit["_source"]["filler"] == hit["_id"] * 9_000_000 for hit in hits], [True, True])

    def test_searches_over_lost_shards_are_partial_and_say_so(self):
        self.create("single", settings={"number_of_shards": 6, "number_of_replicas": 0})
        hits = self.search.ok("GET", "/single/_search?explain=true&size=20")["hits"]["hits"]
        leader = self.nodes.await_leader()
        lost = self.nodes.node(next(hit["_node"] for hit in hits if self.nodes.node(hit["_node"]) is not leader))
        client = self.client(leader)
        self.assertEqual(client.ok("GET", "/single/_count")["count"], 20)
        lost.kill()
        self.addCleanup(self.search.close)
        self.addCleanup(lost.start)
        response = client.request("GET", "/single/_search?size=20")
        self.assertEqual(response.status, 200, response.raw)
        partial = response.body
        kept = [int(hit["_id"]) for hit in hits if self.nodes.node(hit["_node"]) is not lost]
        self.assertCountEqual(ids(partial), kept)
        self.assertEqual(partial["_shards"]["failures"][0]["reason"]["type"], "unavailable_shards_exception")


class Permissions(AccessTest):
    def client(self, who):
        client = Search(self.nodes.nodes[0].search_port,
                        Authorization=basic(who["SANDSTORE_ACCESS_KEY"], who["SANDSTORE_SECRET_KEY"]))
        self.addCleanup(client.close)
        return client

    def reader(self, name, index):
        statement = {"Effect": "Allow", "Action": "search:Read", "Resource": f"arn:aws:search:::{index}"}
        self.ok(self.root, "policy", "add", name, "-",
                input=json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode())
        return self.client(self.user(name, f"--policies={name}"))

    def test_ids_and_lookups_grant_nothing(self):
        self.prepare(size=1)
        self.nodes.nodes[0].flags["cluster-key-file"] = self.key_file
        serve_search(self.nodes).start()
        admin = self.client(self.root).await_ready()
        for index in ["public", "private"]:
            admin.load(index, log_lines(2))
        owner, colleague = self.reader("ada", "private"), self.reader("bob", "private")
        stranger = self.reader("eve", "public")
        scroll = {"scroll_id": owner.ok("GET", "/private/_search?scroll=1m&size=1")["_scroll_id"]}
        pit = owner.ok("POST", "/private/_search/point_in_time?keep_alive=1m")["pit_id"]
        for client, status, error in [(stranger, 403, "security_exception"), (colleague, 404, MISSING)]:
            client.refused(status, error, "POST", "/_search/scroll", scroll)
            client.refused(status, error, "POST", "/_search", {"pit": {"id": pit}})
            self.assertEqual(client.ok("GET", "/_search/point_in_time/_all"), {"pits": []})
            self.assertEqual(client.request("DELETE", "/_search/scroll", scroll).status, 404)
            client.ok("DELETE", "/_search/point_in_time", {"pit_id": pit})
        self.assertEqual(ids(owner.ok("POST", "/_search/scroll", scroll)), [1])
        self.assertEqual(ids(owner.ok("POST", "/_search", {"pit": {"id": pit}})), [0, 1])
        for index in ["private", "absent"]:
            lookup = {"terms": {"n": {"index": index, "id": "1", "path": "n"}}}
            stranger.refused(403, "security_exception", "POST", "/public/_search", {"query": lookup})
            stranger.refused(403, "security_exception", "GET", f"/{index}/_explain/1?q=n:1")
        responses = stranger.ok("POST", "/_msearch", ndjson({"index": "private"}, {}, {}, {}))["responses"]
        self.assertEqual([response["status"] for response in responses], [403, 200])


if __name__ == "__main__":
    unittest.main(verbosity=2)
