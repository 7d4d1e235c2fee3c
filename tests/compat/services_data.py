"""The data that fixtures hold from release 584177c6 on: search, the etcd keyspace, job records and shared chunks.

Each kind has a function for either half of the recording, which make_fixtures.py runs against the release, and a check
that compat_test.py runs against the current program. With `is_restored`, a check leaves out what backups do not hold.
"""
import base64
import contextlib
import json
import subprocess

from compat_kit import Cli, pattern, s3_of
from etcd_kit import Gateway, b64
from harness import SOURCE_DIR, clean_environment, wait_until
from s3_kit import KEY, SECRET
from search_kit import Search, basic


class Clients:
    """Clients of a cluster from cluster_of(..., services=True), with root's key."""

    def __init__(self, cli: Cli):
        self.cli, self.s3, self.nodes = cli, s3_of(cli.cluster), cli.cluster.nodes
        self.has_users = "cluster-key-file" in self.nodes[0].flags
        self.search = Search(self.nodes[0].search_port, Authorization=basic(KEY, SECRET))
        bearer = {"Authorization": f"Bearer {KEY}:{SECRET}"}
        self.etcd = Gateway(self.nodes[0].etcd_port, **(bearer if self.has_users else {}))
        self.console = Search(self.nodes[0].http_port, **bearer)

    def close(self):
        for client in (self.search, self.etcd, self.console):
            client.close()


def clients_of(cli):
    return contextlib.closing(Clients(cli))


# --- Search -----------------------------------------------------------------------------------------------------------

MAPPING = {"properties": {
    "text": {"type": "text"}, "shelf": {"type": "keyword"}, "number": {"type": "long"}, "day": {"type": "date"},
    "place": {"type": "geo_point"}, "embedding": {"type": "knn_vector", "dimension": 2},
    "offers": {"type": "nested", "properties": {"item": {"type": "keyword"}, "price": {"type": "integer"}}}}}
POLICY = {"default_state": "hot", "states": [
    {"name": "hot", "transitions": [{"state_name": "full", "conditions": {"min_doc_count": 1000}}]},
    {"name": "full", "actions": [{"read_only": {}}]}]}


def book(number, edition="first"):
    return {"text": f"{edition} edition of volume {number}", "shelf": f"shelf-{number % 2}", "number": number,
            "day": f"{1900 + number}-01-01", "place": {"lat": number / 4, "lon": 0}, "embedding": [number, 1],
            "offers": [{"item": "paper", "price": number}, {"item": "cloth", "price": 1000 + number}]}


# A posting list of more than 128 documents has a bit-packed block and a skip entry.
FLUSHED = {str(number): book(number) for number in range(300) if number != 7} | {"8": book(8, "second")}
BOOKS = {key: source for key, source in FLUSHED.items() if key != "9"} | {"10": book(10, "second"), "300": book(300)}


# Paths and bodies of changes that nodes of 584177c6 could not apply.
LATER_SEARCH_REQUESTS = [
    ("/books/_mapping", {"properties": {"printed": {"type": "date_nanos"}}}),
    ("/books/_mapping", {"properties": {"pages_read": {"type": "integer_range"}}}),
    ("/books/_mapping", {"properties": {"summary": {"type": "text", "analyzer": "german"}}}),
    ("/closed/_settings", {"analysis.filter.unused": {"type": "stop", "stopwords": "_french_"}}),
    ("/_template/later", {"index_patterns": ["later*"],
                          "settings": {"analysis.analyzer.a.tokenizer": "uax_url_email"}}),
    ("/sorted", {"settings": {"sort.field": "n"}, "mappings": {"properties": {"n": {"type": "long"}}}})]


def write_search_first(clients):
    cli, search = clients.cli, clients.search.await_ready()
    search.ok("PUT", "/_cluster/settings", {"persistent": {"search.max_buckets": 77}})
    search.ok("PUT", "/_component_template/part", {"template": {"settings": {"number_of_shards": 2}}})
    search.ok("PUT", "/_index_template/whole", {"index_patterns": ["books*"], "composed_of": ["part"]})
    search.ok("PUT", "/_template/legacy", {"index_patterns": ["closed*"], "aliases": {"{index}-alias": {}}})
    search.ok("PUT", "/_plugins/_ism/policies/keep", {"policy": POLICY})
    search.ok("PUT", "/books", {"settings": {"number_of_replicas": len(clients.nodes) - 1}, "mappings": MAPPING,
                                "aliases": {"now": {}}})
    search.ok("POST", "/_plugins/_ism/add/books", {"policy_id": "keep"})
    search.await_green("books")
    search.load("books", {number: book(number) for number in range(300)})
    search.flush("books")
    search.ok("DELETE", "/books/_doc/7")
    search.load("books", {8: book(8, "second")})
    search.flush("books")

    task = search.ok("POST", "/_reindex?wait_for_completion=false", {
        "source": {"index": "books", "query": {"range": {"number": {"lt": 5}}}, "_source": ["text"]},
        "dest": {"index": "closed"}})["task"]
    wait_until("the task has ended", lambda: search.ok("GET", f"/_tasks/{task}")["completed"])
    cli.put("/task-id", task.encode())
    search.ok("PUT", "/closed/_doc/routed?routing=r&version=42&version_type=external", {"text": "routed"})
    search.ok("POST", "/closed/_close")

    clients.s3.put("snapshots")
    search.ok("PUT", "/_snapshot/main", {"type": "s3", "settings": {"bucket": "snapshots", "base_path": "search"}})
    search.ok("PUT", "/_snapshot/main/half?wait_for_completion", {"indices": "books"})
    cli("fs", "mkdir", "/notes")
    cli.put("/notes/old", b"erasure coding")
    cli("index", "attach", "/notes", "notes", "--wait")


def write_search_second(clients):
    """These changes stay in the shards' logs: a replica flushes only after 30 s."""
    clients.search.ok("DELETE", "/books/_doc/9")
    clients.search.load("books", {10: book(10, "second"), 300: book(300)})


def sources_in(search, index, query=None, preference=""):
    found = search.ok("POST", f"/{index}/_search{preference}", {"size": 1000, "query": query or {"match_all": {}}})
    assert found["_shards"]["failed"] == 0, found
    return {hit["_id"]: hit["_source"] for hit in found["hits"]["hits"]}


def check_search(test, clients, is_restored):
    cli, search = clients.cli, clients.search
    if len(clients.nodes) > 1:
        search.await_green("books")
    search.ok("POST", "/books/_refresh")
    for node in clients.nodes:
        test.assertEqual(sources_in(search, "now", preference=f"?preference=_only_nodes:{node.node_id}"), BOOKS)
    for query, expected in (
            ({"match_phrase": {"text": "second edition"}}, {8, 10}),
            ({"match": {"text": "edition"}}, set(map(int, BOOKS))),
            ({"range": {"day": {"gte": "2199-01-01"}}}, {299, 300}),
            ({"geo_distance": {"distance": "30km", "place": {"lat": 2, "lon": 0}}}, {8}),
            ({"nested": {"path": "offers", "query": {"bool": {"filter": [
                {"term": {"offers.item": "cloth"}}, {"range": {"offers.price": {"lt": 1002}}}]}}}}, {0, 1})):
        test.assertEqual(set(map(int, sources_in(search, "books", query))), expected, query)
    test.assertEqual(next(iter(sources_in(search, "books", {"knn": {"embedding": {"vector": [8, 1], "k": 1}}}))), "8")
    shelves = search.ok("POST", "/books/_search", {"size": 0, "aggs": {"by": {"terms": {"field": "shelf"}}}})
    test.assertEqual({bucket["key"]: bucket["doc_count"] for bucket in shelves["aggregations"]["by"]["buckets"]},
                     {"shelf-0": 151, "shelf-1": 148})

    test.assertEqual(search.ok("GET", "/_cluster/settings")["persistent"], {"search": {"max_buckets": "77"}})
    test.assertEqual(list(search.ok("GET", "/_template/legacy")), ["legacy"])
    test.assertEqual(search.ok("GET", "/_plugins/_ism/policies/keep")["policy"]["default_state"], "hot")
    simulated = search.ok("POST", "/_index_template/_simulate_index/books-2")
    test.assertEqual(simulated["template"]["settings"]["index"]["number_of_shards"], "2")
    search.refused(400, "index_closed_exception", "GET", "/closed/_count")
    search.ok("POST", "/closed/_open")
    routed = search.ok("GET", "/closed-alias/_doc/routed?routing=r")
    test.assertEqual((routed["_version"], routed["_source"]), (42, {"text": "routed"}))

    search.ok("POST", "/_snapshot/main/half/_restore?wait_for_completion",
              {"rename_pattern": "books", "rename_replacement": "restored", "include_aliases": False})
    test.assertEqual(sources_in(search, "restored"), FLUSHED)
    if not is_restored:
        task = search.ok("GET", f"/_tasks/{cli('fs', 'cat', '/task-id').decode()}")
        test.assertEqual((task["completed"], task["response"]["created"]), (True, 5))
        test.assertEqual(search.ok("GET", "/_plugins/_ism/explain/books")["books"]["policy_id"], "keep")

    test.assertEqual(cli("search", "-l", "erasure").split(), [b"/notes/old"])
    test.assertEqual(search.ok("PUT", "/books/_doc/8", book(8, "third"))["_version"], 3)


def check_attached_index_follows(test, clients):
    clients.cli.put("/notes/new", b"replication factor")
    clients.cli("index", "status", "notes", "--wait")
    test.assertEqual(clients.cli("search", "-l", "replication").split(), [b"/notes/new"])


# --- The etcd keyspace ------------------------------------------------------------------------------------------------

LEASE = {"ID": "77", "TTL": "9000000000"}  # The longest TTL, so that the fixture does not expire.
COMPACTED_REVISION = 3


def write_etcd_first(clients):
    etcd = clients.etcd.await_healthy()
    assert [etcd.put("changed", value) for value in "123"] == [2, 3, 4]
    etcd.ok("kv/compaction", {"revision": COMPACTED_REVISION})
    etcd.put("removed", "0")
    etcd.ok("lease/grant", LEASE)
    etcd.put("leased", "held", lease=LEASE["ID"])


def write_etcd_second(clients):
    clients.etcd.ok("kv/txn", {"success": [{"request_put": {"key": b64("changed"), "value": b64("4")}},
                                           {"request_delete_range": {"key": b64("removed")}}]})


def check_etcd(test, clients, is_restored):
    etcd = clients.etcd.await_healthy()
    test.assertEqual(etcd.get("changed"), {"key": b64("changed"), "value": b64("4"), "create_revision": "2",
                                           "mod_revision": "7", "version": "4"})
    test.assertIsNone(etcd.get("removed"))
    if not is_restored:
        test.assertEqual(etcd.get("changed", revision=COMPACTED_REVISION)["value"], b64("2"))
        test.assertIn("compacted", etcd.post("kv/range", {"key": b64("changed"), "revision": 2})[1]["message"])
        with etcd.watch({"create_request": {"key": b64("removed"), "start_revision": 4}}) as watch:
            events = []
            while len(events) < 2:
                events += watch.next().get("events", [])
        test.assertEqual([(event.get("type"), event["kv"]["mod_revision"]) for event in events],
                         [(None, "5"), ("DELETE", "7")])
    lease = etcd.ok("lease/timetolive", {"ID": LEASE["ID"], "keys": True})
    test.assertEqual((lease["grantedTTL"], lease["keys"]), (LEASE["TTL"], [b64("leased")]))
    etcd.ok("lease/revoke", {"ID": LEASE["ID"]})
    test.assertIsNone(etcd.get("leased"))


# --- The record of a MapReduce job ------------------------------------------------------------------------------------

JOB = {"id": "20260101-000000-0123abcd", "input": "s3://in/", "output": "s3://out/", "manifest_sha256": "0" * 64,
       "on_workers": True, "maps_total": 4, "reduces_total": 2, "maps_done": 3, "state": "running", "attempt": 1}


def write_job(clients, workers_folder):
    """With the release's own code, which needs the workers' packages from PyPI."""
    subprocess.run([f"{SOURCE_DIR}/scripts/test-workers", "--install"], check=True)
    program = ("from sandstore_workers.gateway import Gateway\n"
               "from sandstore_workers.records import GatewayJobTable, JobRecord\n"
               f"GatewayJobTable(Gateway.from_environment()).create(JobRecord(**{JOB}))")
    login = {"ORCHESTRATOR_USER": KEY, "ORCHESTRATOR_PASSWORD": SECRET} if clients.has_users else {}
    subprocess.run([f"{SOURCE_DIR}/build/workers/venv/bin/python", "-B", "-c", program], cwd=workers_folder, check=True,
                   env=clean_environment(ORCHESTRATOR_ADDR=f"127.0.0.1:{clients.etcd.port}", **login))


def check_job(test, clients):
    """The surface lists the fields of JobRecord, so the current workers know all of these."""
    record, queued = (json.loads(base64.b64decode(clients.etcd.get(f"/mapreduce/{folder}/{JOB['id']}")["value"]))
                      for folder in ("jobs", "queue"))
    test.assertEqual({name: record[name] for name in JOB}, JOB)
    test.assertEqual(queued, record["submitted_at"])


# --- Chunks with several owners ---------------------------------------------------------------------------------------

SHARED_FILE, SHARED_OBJECT = pattern("shared", 12_000), pattern("shared object", 12_000)
ORPHAN = pattern("orphan", 9000)  # A copy whose source is deleted during the recording.
SHARING_FILES = {"/shared/copy": SHARED_FILE, "/clone/source": SHARED_FILE, "/clone/copy": SHARED_FILE[:9000]}
SHARING_OBJECTS = {"shared/copy": SHARED_OBJECT, "other/copy": SHARED_OBJECT, "shared/part": SHARED_OBJECT[100:10_000],
                   "shared/orphan": ORPHAN}


def write_shared_first(clients):
    cli, s3 = clients.cli, clients.s3
    cli("fs", "mkdir", "/shared")
    cli.put("/shared/source", SHARED_FILE)
    cli("fs", "clone", "/shared/source", "/shared/copy")
    cli("fs", "snapshot", "/shared", "half")
    s3.put("shared")
    s3.put("other")
    s3.put("shared/source", SHARED_OBJECT)
    s3.put("shared/removed", ORPHAN)
    s3.put("shared/copy", x_amz_copy_source="shared/source")
    s3.put("shared/orphan", x_amz_copy_source="shared/removed")


def write_shared_second(clients):
    cli, s3 = clients.cli, clients.s3
    cli("fs", "clone", "/shared", "/clone")
    cli("fs", "truncate", "-s", "9000", "/clone/copy")
    s3.ok("DELETE", "shared/removed")
    s3.put("other/copy", x_amz_copy_source="shared/source")
    upload, _ = s3.begin_upload("shared/part")
    part = s3.ok("PUT", "shared/part", {"uploadId": upload, "partNumber": 1}, x_amz_copy_source="shared/source",
                 x_amz_copy_source_range="bytes=100-9999")
    assert s3.complete("shared/part", upload, [{"PartNumber": 1, "ETag": part.one("ETag")}]).status == 200


def check_shared(test, clients, is_restored):
    """The other owners keep their chunks when the first one is deleted."""
    cli, s3 = clients.cli, clients.s3
    test.assertEqual((cli("fs", "cat", "/shared/source"), s3.get("shared/source").body), (SHARED_FILE, SHARED_OBJECT))
    cli("fs", "rm", "/shared/source")
    s3.ok("DELETE", "shared/source")
    files = SHARING_FILES | ({} if is_restored else {"/shared/.snapshots/half/source": SHARED_FILE})
    test.assertEqual(cli("fs", "cat", *files), b"".join(files.values()))
    test.assertEqual({path: s3.get(path).body for path in SHARING_OBJECTS}, SHARING_OBJECTS)


# --- All kinds --------------------------------------------------------------------------------------------------------

def write_services_first(cli):
    with clients_of(cli) as clients:
        for write in (write_search_first, write_etcd_first, write_shared_first):
            write(clients)


def write_services_second(cli, workers_folder=None):
    """`workers_folder` has the release's package sandstore_workers. Without it, no job is recorded."""
    with clients_of(cli) as clients:
        write_etcd_second(clients)
        if workers_folder:
            write_job(clients, workers_folder)
        write_shared_second(clients)
        write_search_second(clients)


def check_services(test, cli, is_restored=False, has_job=True):
    """Changes the data, so it can run only once on a cluster."""
    with clients_of(cli) as clients:
        for check in (check_shared, check_etcd, check_search):
            check(test, clients, is_restored)
        if not is_restored:
            check_attached_index_follows(test, clients)
        if has_job:
            check_job(test, clients)
