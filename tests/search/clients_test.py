"""opensearch-py, opensearch-js, LangChain, rsyslog and syslog-ng, unchanged. `make test-search-clients` runs them."""
import asyncio
import concurrent.futures
import datetime
import math
import os
import pathlib
import ssl
import unittest
import unittest.mock

import javascript_client
import opensearchpy as dsl
from langchain_community.vectorstores import OpenSearchVectorSearch
from langchain_core.embeddings import Embeddings
from opensearchpy import AsyncOpenSearch, OpenSearch, RequestsHttpConnection, helpers
from search_kit import SearchTest, wait_until

# isort: split
import harness
from access_kit import settings_in
from demo_kit import consecutive_ports, gateway_port_flags

FETCHED = pathlib.Path(os.environ.get("SANDSTORE_SEARCH_CLIENTS", f"{harness.SOURCE_DIR}/build/clients"))
DEBIAN = FETCHED / "debian"

# By default rsyslog sends one request per line and drops a line after one failure, whatever the server.
RSYSLOG = """
global(workDirectory="{folder}")
module(load="imfile")
module(load="omelasticsearch")
input(type="imfile" file="{folder}/input" tag="test")
action(type="omelasticsearch" server=["{first}", "{second}"] searchIndex="{index}" bulkmode="on"
       action.resumeRetryCount="-1" action.resumeInterval="1")
"""
SYSLOG_NG = """
@version: 3.38
@include "{debian}/usr/share/syslog-ng/include/scl/elasticsearch/elastic-http.conf"
log {{
    source {{ file("{folder}/input" flags(no-parse)); }};
    destination {{ elasticsearch-http(url("{first}/_bulk" "{second}/_bulk") index("{index}") type("")); }};
}};
"""


class Comment(dsl.InnerDoc):
    author = dsl.Keyword()


class Article(dsl.Document):
    title = dsl.Text(analyzer="snowball", fields={"raw": dsl.Keyword()})
    body = dsl.Text(analyzer=dsl.analyzer("page", tokenizer="standard", char_filter=["html_strip"], filter=[
        # The client compares these with the index's settings, which are strings.
        "lowercase", "stop", dsl.token_filter("short", "edge_ngram", min_gram="2", max_gram="8")]))
    tags = dsl.Keyword(multi=True)
    published = dsl.Date()
    words = dsl.Integer()
    comment = dsl.Object(Comment)
    replies = dsl.Nested(Comment)
    place = dsl.GeoPoint()

    class Index:
        name = "articles"
        settings = {"number_of_shards": 2}


class ArticleSearch(dsl.FacetedSearch):
    index = "articles"
    doc_types = [Article]
    fields = ["title^2", "body"]
    facets = {"tags": dsl.TermsFacet(field="tags"), "words": dsl.HistogramFacet(field="words", interval=100),
              "month": dsl.DateHistogramFacet(field="published", calendar_interval="month"),
              "length": dsl.RangeFacet(field="words", ranges=[("short", (None, 150)), ("long", (150, None))])}


class Angles(Embeddings):
    """The text "N" becomes a unit vector at N degrees, padded to the size of a common model's."""

    def embed_query(self, text):
        return [math.cos(math.radians(float(text))), math.sin(math.radians(float(text)))] + [0.0] * 1534

    def embed_documents(self, texts):
        return [self.embed_query(text) for text in texts]


def contents(documents):
    return [document.page_content for document in documents]


def actions(index, numbers):
    return ({"_index": index, "_id": number, "n": number, "text": f"line {number} ü"} for number in numbers)


def scanned(client, index, field="n"):
    return sorted(hit["_source"][field] for hit in helpers.scan(client, index=index, size=400))


def url_of(node):
    return f"http://127.0.0.1:{node.search_port}"


class ClientTest(SearchTest):
    SIZE = 3

    def connect(self, hosts=None, **options):
        client = OpenSearch(hosts or url_of(self.nodes.nodes[0]), timeout=harness.PATIENCE_S, **options)
        self.addCleanup(client.close)
        return client

    def run_javascript(self, **environment):
        done = harness.run(["node", "-e", javascript_client.PROGRAM], text=True,
                           env=harness.clean_environment(NODE_PATH=str(FETCHED / "node_modules"), **environment))
        self.assertEqual(done.returncode, 0, done.stderr)


class Libraries(ClientTest):
    def test_python_documents_and_errors(self):
        client, key = self.connect(), "a/b ü?+%"
        self.assertTrue(client.ping())
        written = client.index(index="plain", id=key, body={"n": 1, "at": datetime.datetime(2024, 5, 6)}, refresh=True)
        client.update(index="plain", id=key, body={"doc": {"n": 2}}, if_seq_no=written["_seq_no"],
                      if_primary_term=written["_primary_term"])
        self.assertEqual(client.get_source(index="plain", id=key, _source_includes=["n"]), {"n": 2})
        documents = client.mget(index="plain", body={"ids": [key, "absent"]})["docs"]
        self.assertEqual([document["found"] for document in documents], [True, False])
        self.assertFalse(client.exists(index="plain", id="absent"))
        self.assertRaises(dsl.ConflictError, client.create, index="plain", id=key, body={})
        self.assertRaises(dsl.NotFoundError, client.search, index="absent")
        with self.assertRaisesRegex(dsl.RequestError, "resource_already_exists_exception"):
            client.indices.create(index="plain")
        pit = client.create_pit(index="plain", keep_alive="1m")["pit_id"]
        client.delete(index="plain", id=key, refresh="wait_for")
        self.assertEqual(client.search(body={"pit": {"id": pit}})["hits"]["total"]["value"], 1)
        self.assertTrue(client.delete_pit(body={"pit_id": [pit]})["pits"][0]["successful"])

    def test_python_helpers_with_compression(self):
        client = self.connect(http_compress=True)
        client.indices.create(index="lines", body={"settings": {"number_of_shards": 3}})
        self.assertEqual(helpers.bulk(client, actions("lines", range(1000))), (1000, []))
        for results in (helpers.streaming_bulk(client, actions("lines", range(1000, 2000)), max_retries=3),
                        helpers.parallel_bulk(client, actions("lines", range(2000, 3000)), chunk_size=100)):
            self.assertEqual([ok for ok, _ in results], [True] * 1000)
        succeeded, errors = helpers.bulk(client, [
            {"_op_type": "delete", "_id": 0}, {"_op_type": "update", "_id": 1, "doc": {"n": -1}},
            {"_op_type": "create", "_id": 2, "n": 2}, {"n": "text"}], index="lines", raise_on_error=False, refresh=True)
        self.assertEqual((succeeded, [item["status"] for error in errors for item in error.values()]), (2, [409, 400]))
        self.assertEqual(client.count(index="lines", q="n:<2")["count"], 1)
        client.indices.refresh(index="lines")  # A bulk request refreshes only the shards that it writes to.
        self.assertEqual(scanned(client, "lines"), [-1, *range(2, 3000)])
        ordered = helpers.scan(client, {"sort": [{"n": "desc"}]}, index="lines", preserve_order=True, size=700)
        self.assertEqual([hit["_source"]["n"] for hit in ordered], [*range(2999, 1, -1), -1])
        helpers.reindex(client, "lines", "copied", query={"query": {"range": {"n": {"gte": 2500}}}})
        client.indices.refresh(index="copied")
        self.assertEqual(scanned(client, "copied"), list(range(2500, 3000)))
        self.assertEqual(list(helpers.scan(client, index="absent-*")), [])

    def test_python_dsl(self):
        dsl.connections.add_connection("default", self.connect())
        Article.init()
        Article.init()  # Compares the settings and the analysis of the existing index.
        for number, (title, tags, month) in enumerate([("Running foxes", ["wild", "fast"], 1),
                                                       ("A fox runs", ["wild"], 3), ("Sleeping cats", ["tame"], 3)]):
            Article(meta={"id": number}, title=title, body=f"<p>About {title}</p>", tags=tags, words=100 * number,
                    published=datetime.datetime(2024, month, 6), comment=Comment(author="ada"),
                    replies=[Comment(author=tag) for tag in tags], place={"lat": number, "lon": 0}).save()
        article, stale = Article.get(1), Article.get(1)
        article.update(words=120, refresh=True)
        self.assertRaises(dsl.ConflictError, stale.save)
        self.assertEqual([found and found.words for found in Article.mget([1, 9])], [120, None])
        dsl.Index("articles").refresh()

        search = Article.search().query("match", title="run").exclude("term", tags="tame").sort("-published")
        search = search.filter("range", published={"lt": "now"}).highlight("title")
        search.aggs.bucket("tags", "terms", field="tags").metric("most", "max", field="words")
        response = search[:5].execute()
        self.assertTrue(response.success())
        self.assertEqual([(hit.published.month, hit.meta.highlight.title[0]) for hit in response],
                         [(3, "A fox <em>runs</em>"), (1, "<em>Running</em> foxes")])
        self.assertEqual({tag.key: tag.most.value for tag in response.aggregations.tags}, {"wild": 120, "fast": 0})
        self.assertEqual((search.count(), len(list(Article.search().scan()))), (2, 3))
        both = dsl.MultiSearch(index="articles").add(search).add(dsl.Search().query("match", body="slee")).execute()
        self.assertEqual([len(each) for each in both], [2, 1])

        replied = Article.search().query("nested", path="replies", query=dsl.Q("term", replies__author="wild"),
                                         inner_hits={}).filter("geo_distance", distance="50km", place="1,0")
        self.assertEqual([(hit.meta.id, hit.meta.inner_hits.replies[0].author) for hit in replied], [("1", "wild")])

        faceted = ArticleSearch("about", {"tags": "wild"}).execute()
        self.assertEqual(faceted.hits.total.value, 2)
        self.assertEqual(list(faceted.facets.tags), [("wild", 2, True), ("fast", 1, False), ("tame", 1, False)])
        self.assertEqual([(day.month, count) for day, count, _ in faceted.facets.month], [(1, 1), (2, 0), (3, 1)])
        self.assertEqual(list(faceted.facets.length), [("short", 2, False), ("long", 0, False)])
        self.assertEqual(dsl.Mapping.from_opensearch("articles")["title"].name, "text")
        article.delete()
        self.assertFalse(Article.exists(1))

    def test_python_async_client(self):
        async def copy():
            async with AsyncOpenSearch(url_of(self.nodes.nodes[1]), http_compress=True, sniff_on_start=True,
                                       sniff_timeout=harness.PATIENCE_S, timeout=harness.PATIENCE_S) as client:
                await asyncio.gather(*(helpers.async_bulk(client, actions("async", range(first, 900, 3)), refresh=True)
                                       for first in range(3)))
                await helpers.async_reindex(client, "async", "async-copy", bulk_kwargs={"refresh": True})
                return sorted([hit["_source"]["n"] async for hit in helpers.async_scan(client, index="async-copy")])
        self.assertEqual(asyncio.run(copy()), list(range(900)))

    def test_langchain(self):
        texts, odd = [str(number) for number in range(90)], {"term": {"metadata.kind.keyword": "odd"}}
        metadata = [{"kind": "odd" if number % 2 else "even"} for number in range(90)]
        for number, (options, score) in enumerate([
                ({}, 1), ({"engine": "faiss", "space_type": "innerproduct"}, 2), ({"is_appx_search": False}, 1),
                ({"engine": "lucene", "space_type": "cosinesimil"}, 1)]):
            with self.subTest(options=options):
                store = OpenSearchVectorSearch.from_texts(
                    texts, Angles(), metadata, ids=texts, opensearch_url=url_of(self.nodes.nodes[0]),
                    index_name=f"langchain-{number}", timeout=harness.PATIENCE_S, **options)
                self.addCleanup(store.client.close)
                [(found, found_score)] = store.similarity_search_with_score("40", k=1)
                self.assertEqual((found.id, found.metadata), ("40", {"kind": "even"}))
                self.assertAlmostEqual(found_score, score, places=5)
                self.assertEqual(contents(store.as_retriever().invoke("40.3")), ["40", "41", "39", "42"])
                for expected, search in [(["41"], {"boolean_filter": odd}), (["41", "39"], {"efficient_filter": odd}),
                                         (["41", "39"], {"search_type": "script_scoring", "pre_filter": odd}),
                                         (["41", "39"], {"search_type": "painless_scripting", "pre_filter": odd,
                                                         "space_type": "l2Squared"}),
                                         ([], {"score_threshold": 2.5})]:
                    self.assertEqual(contents(store.similarity_search("40.3", k=2, **search)), expected, search)
                self.assertEqual(contents(store.max_marginal_relevance_search("40.3", k=2, fetch_k=4, lambda_mult=0)),
                                 ["40", "42"])
                store.delete(["40", "absent"])
                store.add_texts(["40.5"], ids=["41"])
                self.assertEqual(contents(store.similarity_search("40.3", k=3)), ["40.5", "39", "42"])
                self.assertTrue(store.delete_index())
                self.assertFalse(store.index_exists())

    def test_langchain_async(self):
        async def search():
            store = await OpenSearchVectorSearch.afrom_texts(
                ["1", "2", "3"], Angles(), ids=["a", "b", "c"], opensearch_url=url_of(self.nodes.nodes[1]),
                index_name="langchain-async", timeout=harness.PATIENCE_S)
            with store.client:
                async with store.async_client:
                    await store.aadd_texts(["4"])
                    return await store.asimilarity_search("9", k=2)
        self.assertEqual(contents(asyncio.run(search())), ["4", "3"])

    def test_javascript(self):
        self.run_javascript(OPENSEARCH_URL=url_of(self.nodes.nodes[0]))


class SecureDemo(ClientTest):
    @classmethod
    def setUpClass(cls):
        cls.nodes = harness.Cluster(size=0)
        cls.addClassCleanup(cls.nodes.close)
        folder = cls.nodes.folder
        ports = [f"--port={consecutive_ports()}", f"--http-port={consecutive_ports()}", *gateway_port_flags()]
        demo = harness.Process("demo", [harness.SANDSTORE, "demo", "--secure", f"--env-file={folder}/env",
                                        f"--dir={folder}/data", *ports], f"{folder}/log").start()
        cls.addClassCleanup(demo.terminate, harness.PATIENCE_S)
        wait_until("the demo is ready", lambda: "Ctrl-C" in demo.log())
        cls.settings = settings_in(pathlib.Path(folder, "env").read_text())
        cls.url, cls.ca = cls.settings["OPENSEARCH_URL"], cls.settings["SANDSTORE_TLS_CA"]

    @unittest.mock.patch.dict(os.environ, REQUESTS_CA_BUNDLE="", CURL_CA_BUNDLE="")  # They would override ca_certs.
    def test_python_logs_in_over_tls(self):
        for number, options in enumerate([{}, {"connection_class": RequestsHttpConnection}]):
            client = self.connect(self.url, ca_certs=self.ca, **options)
            helpers.bulk(client, actions(f"secure-{number}", range(600)), refresh=True)
            self.assertEqual(scanned(client, f"secure-{number}"), list(range(600)))
        address = "https://" + self.url.rpartition("@")[2]
        key, secret = self.settings["SANDSTORE_ACCESS_KEY"], self.settings["SANDSTORE_SECRET_KEY"]
        for credentials in (None, (key, "wrong")):
            self.assertRaises(dsl.AuthenticationException,
                              self.connect(address, ca_certs=self.ca, http_auth=credentials).info)
        sniffing = self.connect(address, ca_certs=self.ca, use_ssl=True, http_auth=(key, secret), sniff_on_start=True)
        self.assertEqual([sniffing.count(index="secure-0")["count"] for _ in range(3)], [600] * 3)

    def test_python_async_client_logs_in_over_tls(self):
        async def info():
            async with AsyncOpenSearch(self.url, ssl_context=ssl.create_default_context(cafile=self.ca)) as client:
                return await client.info()
        self.assertEqual(asyncio.run(info())["version"]["distribution"], "opensearch")

    def test_javascript_logs_in_over_tls(self):
        self.run_javascript(OPENSEARCH_URL=self.url, SANDSTORE_TLS_CA=self.ca)


class KilledNode(ClientTest):
    def setUp(self):
        for node in self.nodes.nodes:
            if not node.running():
                node.start()
        wait_until("the cluster is green", lambda: self.client(self.nodes.nodes[0]).request(
            "GET", "/_cluster/health?wait_for_status=green&wait_for_nodes=3&timeout=1s").status == 200)

    def primary_of(self, index):
        self.client(self.nodes.nodes[0]).ok("GET", f"/_cluster/health/{index}?wait_for_status=green")
        rows = self.client(self.nodes.nodes[0]).ok("GET", f"/_cat/shards/{index}?format=json")
        return self.nodes.node(next(row["node"] for row in rows if row["prirep"] == "p"))

    def test_python_sniffs_the_nodes_and_continues_without_one(self):
        client = self.connect(sniff_on_start=True, sniff_on_connection_fail=True, sniff_timeout=harness.PATIENCE_S)
        self.assertEqual({connection.host for connection in client.transport.connection_pool.connections},
                         {url_of(node) for node in self.nodes.nodes})
        for number, _ in enumerate(helpers.streaming_bulk(client, actions("sniffed", range(2000)), chunk_size=100)):
            if number == 500:
                self.primary_of("sniffed").kill()
        client.indices.refresh(index="sniffed")
        self.assertEqual(scanned(client, "sniffed"), list(range(2000)))

    def test_writes_without_a_majority_are_503(self):
        client = self.connect(max_retries=0)
        client.indices.create(index="kept", body={"settings": {"number_of_replicas": 2}}, wait_for_active_shards="all")
        helpers.bulk(client, actions("kept", range(10)), refresh=True)
        for node in self.nodes.nodes[1:]:
            node.kill()

        def statuses(*documents):
            _, errors = helpers.bulk(client, documents, raise_on_error=False, params={"timeout": "1s"},
                                     request_timeout=2 * harness.PATIENCE_S)
            return [item["status"] for error in errors for item in error.values()]
        # The client's timeout is too short for the server to wait for the creation of each new index in turn.
        bulks = [[{"_index": "kept", "n": 1}], [{"_index": "kept", "new_field": 1}],
                 [{"_index": "kept", "_op_type": "update", "_id": 1, "doc": {"n": 2}}],
                 [{"_index": f"new-{number}", "n": 1} for number in range(50)]]
        with concurrent.futures.ThreadPoolExecutor(len(bulks)) as pool:
            self.assertEqual(list(pool.map(lambda bulk: statuses(*bulk), bulks)), [[503] * len(bulk) for bulk in bulks])

    def ship(self, index, configuration, field, command):
        """Ships a growing file through two nodes, while the node that leads the shard is killed."""
        folder = pathlib.Path(self.nodes.folder, index)
        folder.mkdir()
        self.client(self.nodes.nodes[0]).ok("PUT", f"/{index}")
        victim = self.primary_of(index)
        survivor = next(node for node in self.nodes.nodes if node is not victim)
        (folder / "conf").write_text(configuration.format(folder=folder, debian=DEBIAN, index=index,
                                                          first=url_of(victim), second=url_of(survivor)))
        libraries = [*DEBIAN.glob("**/lib/*-linux-gnu"), DEBIAN / "usr/lib/syslog-ng"]
        shipper = harness.Process(index, command(folder), folder / "log",
                                  harness.clean_environment(LD_LIBRARY_PATH=":".join(map(str, libraries))))
        self.addCleanup(shipper.kill)
        client, lines = self.connect(url_of(survivor)), [f'line {number} "ü" \\' for number in range(3000)]

        def append(first, last):
            with open(folder / "input", "a", encoding="utf-8") as file:
                file.writelines(line + "\n" for line in lines[first:last])

        def await_lines(count):
            def arrived():
                self.assertTrue(shipper.running(), shipper.log())
                # A shipper repeats a request whose response was lost, so lines may arrive twice.
                return (client.count(index=index)["count"] >= count and
                        set(scanned(client, index, field)) >= set(lines[:count]))
            wait_until(f"{count} lines have arrived", arrived, 3 * harness.PATIENCE_S)
        append(0, 1000)
        shipper.start()
        await_lines(1000)
        append(1000, 2000)
        victim.kill()
        append(2000, 3000)
        await_lines(3000)

    def test_rsyslog_delivers_every_line(self):
        [modules] = DEBIAN.glob("usr/lib/*/rsyslog")
        self.ship("rsyslog", RSYSLOG, "message", lambda folder: [
            DEBIAN / "usr/sbin/rsyslogd", "-n", "-M", modules, "-f", folder / "conf", "-i", folder / "pid"])

    def test_syslog_ng_delivers_every_line(self):
        [modules] = DEBIAN.glob("usr/lib/syslog-ng/[0-9]*")
        self.ship("syslog-ng", SYSLOG_NG, "MESSAGE", lambda folder: [
            DEBIAN / "usr/sbin/syslog-ng", "--foreground", "--stderr", "--no-caps", f"--module-path={modules}",
            f"--cfgfile={folder}/conf", f"--persist-file={folder}/persist", f"--pidfile={folder}/pid",
            f"--control={folder}/control"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
