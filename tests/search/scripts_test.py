"""Painless scripts: the recorded answers of OpenSearch, refusals, limits, and scripts on a replicated index."""
import concurrent.futures
import json
import re
import time
import unittest

from script_cases import APPLICATION_CASES, CASES, answer, read_cases
from search_kit import SearchTest, ndjson, wait_until

EXECUTE = "/_scripts/painless/_execute"
# It soon reaches the limit on steps, because startsWith() is charged for the length of its argument.
SLOW = "String s = 'ab'; for (int i = 0; i < 15; i++) { s += s } while (!'a'.startsWith(s));"
LONG_TEXT = "String s = 'a'; for (int i = 0; i < 16; i++) { s += s }"


class Scripts(SearchTest):
    def failure(self, source):
        response = self.search.request("POST", EXECUTE, {"script": {"source": source, "params": {"list": [1]}}})
        self.assertEqual((response.status, response.body.get("error", {}).get("type")), (400, "script_exception"),
                         source)
        return response.body["error"]

    def test_answers_are_those_of_opensearch(self):
        for case in read_cases(CASES) + read_cases(APPLICATION_CASES):
            with self.subTest(case=json.dumps({**case, "expected": None})):
                self.assertEqual(json.dumps(answer(self.search, case), sort_keys=True),
                                 json.dumps(case["expected"], sort_keys=True))

    def test_what_is_not_supported_is_refused_at_its_position(self):
        """`^` marks the position. A script cannot catch the refusal."""
        for marked in [r"'é😀' =~ ^/(a)\1/", "params.list^.spliterator()", "1 + ^Math.random()",
                       "^Calendar.getInstance()", "^BigDecimal d = null; d", "params.list.forEach(^Math::ulp)",
                       "params ^=== null", "^new BitSet()", "'a'^.getClass()", "^new int[1][1]",
                       "Month.MAY.getDisplayName(TextStyle.FULL, ^Locale.GERMAN)", "[1, 2].subList(0, 1)^.clear()",
                       "try { params.list^.trim() } catch (Exception e) { 1 }",
                       "try { params.list^.add(1) } catch (Exception e) { 1 }"]:
            with self.subTest(source=marked):
                error = self.failure(marked.replace("^", ""))
                self.assertIn("does not support", error["caused_by"]["reason"])
                self.assertEqual(error["position"]["offset"], len(marked.partition("^")[0].encode("utf-16-le")) // 2)

    def test_limits_end_a_script(self):
        for reason, source in [
                ("steps", f"try {{ {SLOW} }} catch (Exception e) {{ 1 }}"),
                ("allocates", "String s = 'ab'; while (s != null) { s += s }"), ("allocates", "new long[2147483647]"),
                ("levels deep", "def a = []; a.add([a]); a.hashCode()"), ("levels deep", "def a = [:]; a.b = [a]; a"),
                ("levels deep", "int f(int n) { try { f(n + 1) } catch (Exception e) { f(n) } } f(0)"),
                ("steps", "IntStream.range(0, Integer.MAX_VALUE).anyMatch(i -> 'a'.startsWith('" + "b" * 60000 + "'))"),
                ("steps", f"{LONG_TEXT} try {{ s =~ /(?=.*b)/ }} catch (Exception e) {{ 1 }}"),
                ("allocates", f"{LONG_TEXT} /.+/.matcher(s).replaceAll(/a/.matcher(s).replaceAll('\\\\$0'))"),
                ("allocates", "String.format('%999999999d', new def[] {1})"),
                ("levels deep", "def s = [1].stream(); for (int i = 0; i < 5000; i++) { s = s.skip(0) } s.count()"),
                ("levels deep", "def l = []; l.add(Comparator.comparing(x -> l[0].compare(x, x))); l[0].compare(1, 1)"),
                ("time zones", "for (int i = 0; i < 5000; i++) { ZoneOffset.ofTotalSeconds(i) }"),
                ("patterns that take", "[" + ", ".join(["/(?:a{1000}){50}/"] * 5) + "]"),
                ("nested so deeply", "(" * 5000), ("nested so deeply", "if (true) " * 5000),
                ("nested so deeply", "~" * 5000), ("chained", "1" + " + 1" * 5000)]:
            with self.subTest(source=source[:80]):
                self.assertIn(reason, self.failure(source)["caused_by"]["reason"])
        self.assertIn("65535", self.search.refused(400, "illegal_argument_exception", "POST", EXECUTE,
                                                   {"script": " " * 70000}))

    def test_the_current_time_is_that_of_the_request(self):
        before_ms = int(time.time() * 1000)
        self.search.load("clock", {1: {}})
        self.search.ok("POST", "/clock/_update_by_query", {"script": "ctx._source.query = System.currentTimeMillis()"})
        self.search.ok("POST", "/clock/_update/1?refresh",
                       {"script": "ctx._source.update = new Date().time; ctx._source.now = ctx._now"})
        hit = self.search.ok("POST", "/clock/_search", {"_source": True, "script_fields": {
            "now": {"script": "System.currentTimeMillis()"}}})["hits"]["hits"][0]
        times = [before_ms, hit["_source"]["query"], hit["_source"]["update"], *hit["fields"]["now"],
                 time.time() * 1000]
        self.assertEqual(times, sorted(times))
        self.assertEqual(hit["_source"]["update"], hit["_source"]["now"])

    def test_stored_scripts_cannot_multiply_a_request(self):
        self.search.ok("PUT", "/_scripts/long", {"script": {"lang": "painless", "source": "true" + " " * 60000}})
        query = {"bool": {"filter": [{"script": {"script": {"id": "long"}}}] * 5}}
        self.assertIn("bytes together",
                      self.search.refused(400, "illegal_argument_exception", "POST", "/_search", {"query": query}))
        self.search.load("many", {1: {}})
        updates = [{"update": {"_id": "absent"}}, {"script": {"id": "long"}}] * 600
        items = self.search.ok("POST", "/many/_bulk", ndjson(*updates))["items"]
        self.assertEqual([items[0]["update"]["status"], items[-1]["update"]["status"]], [404, 429])

    def test_a_failing_script_fails_only_its_own_update(self):
        self.search.load("bulk", {1: {"n": 0}})
        scripts = ["ctx._source.n++", f"ctx._source.n = 50; {SLOW}", "ctx._source.added = ctx._source.n++",
                   "ctx.op = 'delete'", "ctx._source.n++"]
        lines = [line for script in scripts for line in ({"update": {"_id": "1", "_source": True}}, {"script": script})]
        items = [item["update"] for item in self.search.ok("POST", "/bulk/_bulk", ndjson(*lines))["items"]]
        self.assertEqual([item["status"] for item in items], [200, 400, 200, 200, 404])
        self.assertEqual(items[2]["get"]["_source"], {"n": 2, "added": 1})

    def test_a_script_cannot_read_what_the_mapping_hides(self):
        self.search.ok("PUT", "/hidden", {"mappings": {"_source": {"excludes": ["secret"]}, "dynamic": False}})
        self.search.load("hidden", {1: {"secret": 1}})
        self.search.refused(400, "script_exception", "POST", "/hidden/_search",
                            {"script_fields": {"x": {"script": "params._source.secret"}}})

    def test_vector_functions(self):
        self.search.ok("PUT", "/vectors", {"mappings": {"properties": {"v": {"type": "knn_vector", "dimension": 2}}}})
        self.search.load("vectors", {1: {"v": [3, 4]}})

        def search(function, query):
            script = {"source": f"{function}(params.query, doc['v'])", "params": {"query": query}}
            return {"query": {"script_score": {"query": {"match_all": {}}, "script": script}}}
        for function, score in [("l2Squared", 13), ("l1Norm", 5), ("lInfNorm", 3), ("innerProduct", 8),
                                ("cosineSimilarity", 0.8)]:
            found = self.search.ok("POST", "/vectors/_search", search(function, [0, 2.0]))
            self.assertEqual(found["hits"]["max_score"], score, function)
            self.search.refused(400, "script_exception", "POST", "/vectors/_search", search(function, [1]))

    def test_hybrid_queries_run_stored_scripts_and_range_fields_are_refused(self):
        self.search.ok("PUT", "/fused", {"mappings": {"properties": {"span": {"type": "long_range"}}}})
        self.search.load("fused", {n: {"n": n, "span": {"gte": n}} for n in (1, 2, 5)})
        self.search.ok("PUT", "/_scripts/by-n", {"script": {"lang": "painless", "source": "doc.n.value"}})
        found = self.search.ok("POST", "/fused/_search", {
            "query": {"hybrid": {"queries": [{"script_score": {"query": {"match_all": {}}, "script": {"id": "by-n"}}},
                                             {"script": {"script": "doc.n.value == 2"}}]}},
            "script_fields": {"n": {"script": {"id": "by-n"}}},
            "search_pipeline": {"phase_results_processors": [{"normalization-processor": {}}]}})["hits"]["hits"]
        self.assertEqual([(hit["fields"]["n"], hit["_score"]) for hit in found],
                         [([2], 0.625), ([5], 0.5), ([1], 0.0005)])
        self.search.refused(400, "script_exception", "POST", "/fused/_search",
                            {"query": {"script": {"script": "doc.span.size() > 0"}}})

    def test_a_multi_search_resolves_stored_scripts_and_pipelines_for_each_search(self):
        self.search.ok("PUT", "/_scripts/odd", {"script": {"lang": "painless", "source": "doc.n.value % 2 == 1"}})
        self.search.ok("PUT", "/_search/pipeline/mix", {"phase_results_processors": [{"normalization-processor": {}}]})
        self.search.ok("PUT", "/multi", {"settings": {"search.default_pipeline": "mix"}})
        self.search.load("multi", {n: {"n": n} for n in (1, 2)})
        term = {"term": {"n": 1}}
        bodies = [{"query": {"script": {"script": "1 +"}}}, {"query": {"script": {"script": {"id": "odd"}}}},
                  {"query": {"hybrid": {"queries": [term]}}}, {"query": term, "search_pipeline": "mix"}]
        lines = [line for body in bodies for line in ({}, body)]
        failed, *others = self.search.ok("POST", "/multi/_msearch", ndjson(*lines))["responses"]
        self.assertEqual(failed["status"], 400)
        self.assertEqual([response["hits"]["total"]["value"] for response in others], [1, 1, 1])

    def test_a_scroll_sorted_by_a_script_returns_each_document_once(self):
        for first in (0, 10):
            self.search.load("paged", {n: {"n": n} for n in range(first, first + 10)})
        sort = {"_script": {"type": "string", "script": "'' + doc.n.value % 7"}}
        page, seen = self.search.ok("POST", "/paged/_search?scroll=1m", {"size": 3, "sort": sort}), []
        while page["hits"]["hits"]:
            seen += [hit["_source"]["n"] for hit in page["hits"]["hits"]]
            page = self.search.ok("POST", "/_search/scroll", {"scroll": "1m", "scroll_id": page["_scroll_id"]})
        self.assertEqual(seen, sorted(range(20), key=lambda n: n % 7))


class ScriptsOnASmallNode(SearchTest):
    FLAGS = {"memory-limit": "128MiB"}

    def test_scripts_count_against_the_memory_of_the_node_wherever_they_run(self):
        large = "def a = new long[3500000]; "  # Within a script's own limit, but beyond the node's share for searches.
        self.search.load("small", {1: {"n": 0}})
        for path, body in [(EXECUTE, {"script": large + "1"}),
                           ("/small/_search", {"query": {"script": {"script": large + "true"}}}),
                           ("/small/_update/1", {"script": large + "ctx._source.n = 50"}),
                           ("/small/_update_by_query", {"script": large + "ctx._source.n = 50"})]:
            with self.subTest(path=path):
                self.search.refused(429, "circuit_breaking_exception", "POST", path, body)
        lines = [line for start in ("", large, "")
                 for line in ({"update": {"_id": "1"}}, {"script": start + "ctx._source.n++"})]
        items = self.search.ok("POST", "/small/_bulk", ndjson(*lines))["items"]
        self.assertEqual([item["update"]["status"] for item in items], [200, 429, 200])
        self.assertEqual(self.search.ok("GET", "/small/_source/1"), {"n": 2})


class ReplicatedScripts(SearchTest):
    SIZE = 3

    def test_a_search_ends_on_all_nodes_when_its_client_leaves(self):
        def jobs():
            return sum(int(re.search(rb"\nsandstore_search_jobs\S* (\d+)", node.get("/metrics")[1])[1])
                       for node in self.nodes.nodes)
        self.search.ok("PUT", "/endless", {"settings": {"number_of_shards": 3, "number_of_replicas": 0}})
        self.search.load("endless", dict.fromkeys(range(1000), {}))
        slow = [{"script": {"script": f"int i = {n}; while (i < 900000) {{ i++ }} true"}} for n in range(100)]
        client = self.client(self.nodes.nodes[0])
        client.connection.request("POST", "/endless/_search", json.dumps(
            {"timeout": "1h", "query": {"bool": {"filter": slow}}}), {"Content-Type": "application/json"})
        wait_until("the shards search", lambda: jobs() >= 3)
        client.close()
        wait_until("they have stopped", lambda: jobs() == 0)
        self.assertEqual(self.search.ok("GET", "/endless/_count")["count"], 1000)

    def test_each_update_counts_once_on_every_replica_and_stored_scripts_survive_a_restart(self):
        self.search.ok("PUT", "/counters", {"settings": {"number_of_replicas": 2}})
        self.search.await_green("counters")
        source = "ctx._source.n += params.by; ctx._source.at = ctx._now"
        self.search.ok("PUT", "/_scripts/count", {"script": {"lang": "painless", "source": source}})
        update = {"script": {"id": "count", "params": {"by": 1}}, "upsert": {"n": 0}, "scripted_upsert": True}

        def count(client):
            for _ in range(10):
                client.ok("POST", "/counters/_update/1", update)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(count, [self.client(node) for node in self.nodes.nodes]))
        for node in self.nodes.nodes:
            node.kill()
        self.nodes.start()
        clients = [self.client(node).await_ready() for node in self.nodes.nodes]
        clients[0].await_green("counters")
        clients[0].ok("POST", "/counters/_update/1", update)
        sources = [client.ok("GET", "/counters/_source/1?preference=_local") for client in clients]
        self.assertEqual(sources, [{"n": 31, "at": sources[0]["at"]}] * 3)


if __name__ == "__main__":
    unittest.main(verbosity=2)
