"""A request costs what it returns or changes, and background jobs with nothing to do write nothing and read little.

Each row of SURROUNDINGS fills a node with N and then 10 N items, and compares the counted work of its requests.
Background work only adds to the counters, so the cheapest of several runs counts. Work on the search engine's threads
is not counted. docs/design/scale.md lists the costs that are known to grow."""
import collections
import concurrent.futures
import contextlib
import dataclasses
import http.client
import itertools
import json
import random
import re
import time
from collections.abc import Callable

import harness
from cost_kit import COUNTERS, MeasuredNode
from cost_of_events import CostOfEventsTest  # noqa: F401  (it runs with the tests of this file)
from etcd_kit import b64

# isort: split
from feed_kit import Receiver, Site
from s3_kit import KEY, MIB, S3, SECRET, start_with_s3, xml

ALLOCATED = "allocated bytes"
# A deeper tree, or another place in a leaf, may cost this much more.
GROWTH_MAX = 1.5
SLACK = {"rows": 50, "row bytes": 4000, "pages": 4, "messages": 25, "log bytes": 500, "syncs": 1,
         ALLOCATED: 50_000}
IDLE_PER_SECOND = {"rows": 200, "row bytes": 5000, "pages": 0, "messages": 600, "log bytes": 0, "syncs": 0,
                   ALLOCATED: 1_000_000}
# Within IDLE_S, the sweeper, the audit, repair and erasure coding run, and a lifecycle day passes.
FLAGS = {"s3-day": "1s", "s3-reclaim-delay": "1d", "repair-interval": "1s", "s3-inline-size": 16}
IDLE_S = 1.5
ROOT_POLLS_PER_SECOND = 15  # Five gateways renew their cached routes.
BLOB = b"x" * 300
FAR = 100_000  # Days of one second.


@dataclasses.dataclass
class Surroundings:
    count: int  # N
    set_up: Callable
    add: Callable  # Takes the node and the numbers of the new items.
    requests: dict
    exempt: dict = dataclasses.field(default_factory=dict)  # The counters that may grow, by request or "idle".
    flags: dict = dataclasses.field(default_factory=FLAGS.copy)


def steps(*requests):
    return lambda n, *numbers: [request(n, *numbers) for request in requests]


def each(add):
    return lambda n, numbers: [add(n, f"{i:05}") for i in numbers]


def hundreds(numbers):
    return [[f"{i:05}" for i in numbers[first:first + 100]] for first in range(0, len(numbers), 100)]


def web(*request):
    return lambda n: n.web(*request)


def command(*words):
    return lambda n: n.command(*words)


# --- S3

def s3(*request, status=None, **headers):
    def send(n):
        answer = n.s3.ask(*request, **headers)
        assert answer.status == status or (not status and answer.status < 300), f"{request}: {answer.outcome()}"
    return send


def each_s3(add):
    """`add` takes a client and a number. Returns the results in order."""
    def add_all(n, numbers):
        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            return list(pool.map(lambda i: add(S3(n.s3.port), i), numbers))
    return add_all


def batches(verb, key="k/{}"):
    def add(n, numbers):
        for names in hundreds(numbers):
            items = [{verb: key.format(name), **({"data": "eA=="} if verb == "put" else {})} for name in names]
            n.s3.ok("POST", "data", "batch", json.dumps(items))
    return add


def bucket(versioned=False, noncurrent_days=FAR, **headers):
    rules = [{"Expiration": {"Days": FAR}, "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": FAR}},
             {"Expiration": {"ExpiredObjectDeleteMarker": "true"},
              "NoncurrentVersionExpiration": {"NoncurrentDays": noncurrent_days}}]
    rules = [{"Status": "Enabled", "Filter": {"Prefix": "k/"}, **rule} for rule in rules]
    versioning = [s3("PUT", "data", "versioning", xml(VersioningConfiguration={"Status": "Enabled"}))] * versioned
    return steps(s3("PUT", "data", **headers), *versioning, s3("PUT", "data/z", None, b"x"),
                 s3("PUT", "data", "lifecycle", xml(LifecycleConfiguration={"Rule": rules})))


def copy_part(client, path, upload, number, source="data/z", **headers):
    answer = client.ok("PUT", path, {"uploadId": upload, "partNumber": number}, x_amz_copy_source=source, **headers)
    return {"PartNumber": number, "ETag": answer.one("ETag")}


def put_long_object(n, numbers):
    upload = n.s3.begin_upload("data/long")[0]
    parts = each_s3(lambda client, i: copy_part(client, "data/long", upload, i + 1))(n, range(numbers.stop))
    n.etag = n.s3.complete("data/long", upload, parts).one("ETag")


def begin_upload(n):
    n.upload = n.s3.begin_upload("data/k/open")[0]


def add_parts(n, numbers):
    each_s3(lambda client, i: client.ok("PUT", "data/k/open", {"uploadId": n.upload, "partNumber": i + 1}))(n, numbers)


def put_locked(client, i):
    retention = {"x_amz_object_lock_mode": "COMPLIANCE", "x_amz_object_lock_retain_until_date": "2100-01-01T00:00:00Z"}
    client.put(f"data/k/{i:05}", **(retention if i % 2 else {"x_amz_object_lock_legal_hold": "ON"}))


def upload_in_parts(n):
    assert n.s3.complete("data/zz", *n.s3.begin_upload("data/zz", [BLOB])).status == 200


TAGS = xml(Tagging={"TagSet": {"Tag": {"Key": "a", "Value": "b"}}})
LISTINGS = {
    "ListObjects": s3("GET", "data", {"list-type": 2, "max-keys": 2}),
    "ListObjects with a delimiter": s3("GET", "data", {"delimiter": "/", "max-keys": 2}),
    "ListObjectVersions": s3("GET", "data", {"versions": "", "max-keys": 2}),
    "ListMultipartUploads": s3("GET", "data", {"uploads": "", "max-uploads": 2}),
}
OBJECTS = {
    **LISTINGS,
    "GetObject": s3("GET", "data/z"),
    "HeadObject of a missing key": s3("HEAD", "data/k/missing", status=404),
    "HeadBucket": s3("HEAD", "data"),
    "PutObject and DeleteObject": steps(s3("PUT", "data/zz", None, b"x"), s3("DELETE", "data/zz")),
    "CopyObject": s3("PUT", "data/zz", x_amz_copy_source="data/z"),
    "PutObjectTagging": s3("PUT", "data/z", "tagging", TAGS),
    "multipart upload": upload_in_parts,
}
LONG_OBJECT = {
    **LISTINGS,
    "HeadObject": s3("HEAD", "data/long"),
    "HeadObject of a part": lambda n: n.s3.ok("HEAD", "data/long", {"partNumber": n.last}),
    "GetObject of the first bytes": s3("GET", "data/long", range="bytes=0-99"),
    "GetObject of the last bytes": s3("GET", "data/long", range="bytes=-100"),
    "GetObject of a part": lambda n: n.s3.get("data/long", {"partNumber": n.last}),
    "GetObject, not modified": lambda n: s3("GET", "data/long", status=304, if_none_match=n.etag)(n),
    "GetObjectAttributes": lambda n: n.s3.get("data/long", "attributes", x_amz_object_attributes="ObjectParts",
                                              x_amz_max_parts=2, x_amz_part_number_marker=n.last - 5),
    "GetObjectTagging": s3("GET", "data/long", "tagging"),
    "PutObjectTagging": s3("PUT", "data/long", "tagging", TAGS),
    "PutObject, refused": s3("PUT", "data/long", status=412, if_none_match="*"),
    "UploadPartCopy": lambda n: copy_part(n.s3, "data/k/open", n.upload, 1, "data/long",
                                          x_amz_copy_source_range="bytes=10-19"),
    "stat as a file": command("fs", "stat", "/.buckets/data/long"),
}


# --- Files and tables

def put_file(path):
    return web("PUT", f"/api/files/content?path={path}&parents=true", b"x")


def trash(path):
    return steps(put_file(path), web("DELETE", f"/api/files?path={path}&trash_s=86400"))


DIRECTORY = steps(put_file("/d/z"), s3("PUT", "data", None, xml(CreateBucketConfiguration={"Directory": "/d"})))
FILES = {
    "stat": web("GET", "/api/files/stat?path=/d/z"),
    "read": web("GET", "/api/files/content?path=/d/z"),
    "overwrite": put_file("/d/z"),
    "list": web("GET", "/api/files/list?path=/d&limit=2"),
    "create, rename and remove": steps(put_file("/d/y"), web("POST", "/api/files/rename?path=/d/y&to=/d/x"),
                                       web("DELETE", "/api/files?path=/d/x")),
    "mkdir and rmdir": steps(web("POST", "/api/files/mkdir?path=/d/w"), web("DELETE", "/api/files?path=/d/w")),
    "rename the directory": steps(web("POST", "/api/files/rename?path=/d&to=/e"),
                                  web("POST", "/api/files/rename?path=/e&to=/d")),
    "move to the trash": trash("/d/v"),
    "list the trash": web("GET", "/api/files/trash?path=/d&limit=2"),
    "df": command("fs", "df"),
    **OBJECTS,
}
PUT_ROW = web("PUT", "/api/tables/t/row?key=z", b"x")
TABLE = steps(web("PUT", "/api/tables/t"), PUT_ROW)
ROWS = {
    "get": web("GET", "/api/tables/t/row?key=z"),
    "put": PUT_ROW,
    "delete": steps(web("PUT", "/api/tables/t/row?key=y", b"x"), web("DELETE", "/api/tables/t/row?key=y")),
    "list": web("GET", "/api/tables/t/rows?limit=2"),
    "grant and revoke a lease": lambda n: n.command("kv", "lease", "--table=t", "--ttl=0s",
                                                    n.command("kv", "lease", "--table=t")),
}


# --- etcd

def etcd(path, **body):
    return lambda n: n.etcd.ok(path, body)


def add_keys(n, numbers):
    for names in hundreds(numbers):
        n.etcd.ok("kv/txn", {"success": [{"request_put": {"key": b64(f"k/{name}")}} for name in names]})


def add_lease(n, name):
    n.etcd.put(f"k/{name}", "x", lease=n.etcd.ok("lease/grant", {"TTL": 86400})["ID"])


def watch_one_change(n):
    with n.etcd.watch({"create_request": {"key": b64("z"), "start_revision": n.etcd.put("z", "x")}}) as stream:
        while not stream.next().get("events"):
            pass


ALL_KEYS = {"key": b64("k"), "range_end": b64("zz")}
PUT_KEY = etcd("kv/put", key=b64("z"), value=b64("x"))
KEYS = {
    "get": etcd("kv/range", key=b64("z")),
    "get at the first revision": etcd("kv/range", key=b64("z"), revision=2),
    "range": etcd("kv/range", **ALL_KEYS, limit=2),
    "range, descending": etcd("kv/range", **ALL_KEYS, limit=2, sort_order="DESCEND"),
    "count": etcd("kv/range", **ALL_KEYS, count_only=True),
    "put and delete": steps(etcd("kv/put", key=b64("y")), etcd("kv/deleterange", key=b64("y"))),
    "transaction": etcd("kv/txn", compare=[{"key": b64("z"), "target": "VERSION", "result": "GREATER"}],
                        success=[{"request_put": {"key": b64("z")}}]),
    "lease": steps(etcd("lease/grant", ID=7, TTL=3600), etcd("kv/put", key=b64("y"), lease=7),
                   etcd("lease/keepalive", ID=7), etcd("lease/timetolive", ID=7, keys=True),
                   etcd("lease/revoke", ID=7)),
    "watch": watch_one_change,
    "status": etcd("maintenance/status"),
}


# --- Search and access

def search(*request):
    return lambda n: n.search.ok(*request)


def add_index(n, name):
    n.search.ok("PUT", f"/{name}", {"settings": {"number_of_replicas": 0}, "aliases": {f"to-{name}": {}}})


def add_documents(n, numbers):
    n.search.load("main", {i: {"n": i} for i in numbers})


def delete_documents(n, numbers):
    done = n.search.ok("POST", "/main/_delete_by_query?refresh=true", {"query": {"exists": {"field": "n"}}})
    assert done["deleted"] == len(numbers), done


INDEX = steps(lambda n: n.search.await_ready(), lambda n: add_index(n, "main"),
              search("PUT", "/main/_doc/z?refresh=true", {"text": "needle"}))
DOCUMENTS = {
    "get": search("GET", "/main/_doc/z"),
    "search": search("POST", "/main/_search", {"query": {"match": {"text": "needle"}}}),
    "search through an alias": search("POST", "/to-main/_search", {"size": 1}),
    "count": search("GET", "/main/_count"),
    "mapping": search("GET", "/main/_mapping"),
    "index, update and delete": steps(search("PUT", "/main/_doc/y", {"text": "a"}),
                                      search("POST", "/main/_update/y", {"doc": {"text": "b"}}),
                                      search("DELETE", "/main/_doc/y")),
    "bulk": lambda n: n.search.load("main", {"x": {"text": "a"}}),
}


def add_users(n, numbers):
    records = {f"users/u{i}": {} for i in numbers}
    n.web("POST", "/access/import", {"records": records, "dry_run": False})


ACCESS = {
    "whoami": web("GET", "/access/whoami"),
    "get a user": web("GET", "/access/users/u0"),
    "list the groups": web("GET", "/access/groups"),
    "add and remove a user with a key": steps(web("PUT", "/access/users/ada", {}),
                                              web("POST", "/access/keys", {"user": "ada"}),
                                              web("DELETE", "/access/users/ada")),
    "GetObject": OBJECTS["GetObject"],
}


# --- Jobs

def attach(**source):
    return steps(lambda n: n.search.await_ready(), search("PUT", "/_sources/attached", source))


def await_indexed(n, numbers):
    harness.wait_until("all are indexed", lambda: n.search.ok("GET", "/attached/_count")["count"] == numbers.stop + 1)


def replicate(n):
    site = Site(n.s3.port)
    n.s3.put("replicas")
    site.do("replicate", "add", "rule", "s3://data", *site.as_target("replicas"), "--delete", "--delete-delay=1d",
            "--delete-limit=1000")


def add_pending_deletes(n, numbers):
    batches("put")(n, numbers)
    harness.wait_until("all are replicated", lambda: len(n.s3.keys("replicas")) == numbers.stop + 1)
    batches("delete")(n, numbers)
    Site(n.s3.port).await_feed("rule", state="following", backlog=0, pending_deletes=numbers.stop)


def notify(n):
    n.hook = n.cleanups.enter_context(Receiver())
    Site(n.s3.port).do("webhook", "set", "app", n.hook.url)
    Site(n.s3.port).do("events", "s3://data", "app")


def await_events(n, numbers):
    n.hook.await_keys(*(f"data/k/{i:05}" for i in numbers))


def add_managed_index(n, name):
    add_index(n, name)
    assert n.search.ok("POST", f"/_plugins/_ism/add/{name}", {"policy_id": "expire"})["updated_indices"] == 1


POLICY = search("PUT", "/_plugins/_ism/policies/expire", {"policy": {"default_state": "hot", "states": [
    {"name": "hot", "transitions": [{"state_name": "old", "conditions": {"min_index_age": "30d"}}]},
    {"name": "old", "actions": [{"delete": {}}]}]}})
SOURCES = {"status": search("GET", "/_sources/attached")}
OVERWRITE = {"PutObject": s3("PUT", "data/z", None, b"x")}

UNCACHED = {**FLAGS, "state-cache": 0}  # Otherwise these small states are never read from pages.
AUDITED_CHUNKS = {"idle": ["rows", ALLOCATED]}  # Each audit round checks 1,000 chunks.
SURROUNDINGS = {
    "objects": Surroundings(200, bucket(), batches("put"), OBJECTS),
    "deleted_versioned_objects": Surroundings(200, bucket(True), steps(batches("put"), batches("delete")), OBJECTS),
    "uncached_objects": Surroundings(200, bucket(True),
                                     steps(batches("put"), batches("delete"), batches("put", "m/{}")),
                                     {**LISTINGS, "GetObject": OBJECTS["GetObject"]}, {"idle": ["pages"]}, UNCACHED),
    "lone_delete_markers": Surroundings(200, bucket(True), batches("delete", "m/{}"), LISTINGS),
    "versions_of_one_key": Surroundings(100, bucket(True), each_s3(lambda client, i: client.put("data/z")), OBJECTS),
    "expired_locked_versions": Surroundings(30, bucket(True, 1, x_amz_bucket_object_lock_enabled="true"),
                                            steps(each_s3(put_locked), batches("delete")), LISTINGS),
    "garbage_blobs": Surroundings(50, bucket(), steps(each_s3(lambda client, i: client.put(f"data/k/{i:05}", BLOB)),
                                                      batches("delete")), OBJECTS, AUDITED_CHUNKS),
    "uploads": Surroundings(50, bucket(),
                            each_s3(lambda client, i: client.begin_upload(f"data/k/{i}", [b""] * (i % 2))), OBJECTS),
    "parts_of_an_upload": Surroundings(50, steps(bucket(), begin_upload), add_parts, {
        **LISTINGS, "UploadPart": lambda n: add_parts(n, [0]),
        "ListParts": lambda n: n.s3.get("data/k/open", {"uploadId": n.upload, "max-parts": 2})}),
    "parts_of_an_object": Surroundings(64, steps(bucket(), s3("PUT", "data/z", None, bytes(5 * MIB)), begin_upload),
                                       put_long_object, LONG_OBJECT,
                                       {"PutObjectTagging": ["row bytes", ALLOCATED]}),
    "buckets": Surroundings(10, bucket(), each_s3(lambda client, i: client.put(f"other-{i}")), {
        **OBJECTS, "ListBuckets": s3("GET", "", {"max-buckets": 2}),
        "ListBuckets by prefix": s3("GET", "", {"prefix": "d"}), "the console": web("GET", "/api/buckets?limit=2"),
        "CreateBucket and DeleteBucket": steps(s3("PUT", "new"), s3("DELETE", "new"))},
        flags={}),  # Each turn of the sweeper visits up to 64 buckets, so its timers are not shortened.
    "files": Surroundings(50, DIRECTORY, each(lambda n, name: put_file(f"/d/{name}")(n)), FILES),
    "coded_files": Surroundings(300, steps(put_file("/d/z"), command("fs", "setcoding", "2+1", "/d")),
                                each(lambda n, name: put_file(f"/d/{name}")(n)),
                                {"a change and the Coder's next round": steps(put_file("/d/z"),
                                                                              lambda _: time.sleep(IDLE_S))},
                                flags={**FLAGS, "code-after": "0s"}),
    "directories": Surroundings(50, DIRECTORY, each(lambda n, name: put_file(f"/d/{name}/f")(n)), FILES),
    "trash": Surroundings(50, DIRECTORY, each(lambda n, name: trash(f"/d/{name}")(n)), FILES),
    "snapshots": Surroundings(20, DIRECTORY,
                              each(lambda n, name: n.web("POST", f"/api/files/snapshots?path=/d&name={name}")), FILES),
    "rows": Surroundings(50, TABLE, each(lambda n, name: n.web("PUT", f"/api/tables/t/row?key={name}", b"x")), ROWS),
    "deleted_rows": Surroundings(30, TABLE, each(lambda n, name: [n.web(method, f"/api/tables/t/row?key={name}")
                                                                  for method in ("PUT", "DELETE")]), ROWS),
    "tables": Surroundings(10, TABLE, each(lambda n, name: n.web("PUT", f"/api/tables/t{name}")), ROWS),
    "etcd_keys": Surroundings(200, PUT_KEY, add_keys, KEYS),
    "deleted_etcd_keys": Surroundings(200, PUT_KEY, steps(
        add_keys, lambda n, _: n.etcd.ok("kv/deleterange", {"key": b64("k"), "range_end": b64("l")})), KEYS),
    "etcd_revisions": Surroundings(50, PUT_KEY, each(lambda n, name: n.etcd.put("z", name)), KEYS),
    "etcd_leases": Surroundings(50, PUT_KEY, each(add_lease), KEYS),
    "documents": Surroundings(200, INDEX, add_documents, DOCUMENTS),
    "deleted_documents": Surroundings(30, INDEX, steps(add_documents, delete_documents), DOCUMENTS),
    "indices": Surroundings(5, INDEX, each(add_index), DOCUMENTS),
    "users": Surroundings(100, bucket(), add_users, ACCESS),
    "indexed_objects": Surroundings(50, steps(bucket(), attach(bucket="data")), steps(batches("put"), await_indexed),
                                    {**SOURCES, **OVERWRITE}),
    "indexed_files": Surroundings(30, steps(put_file("/d/z"), attach(directory="/d")),
                                  steps(each(lambda n, name: put_file(f"/d/{name}")(n)), await_indexed),
                                  {**SOURCES, "overwrite": FILES["overwrite"]}),
    "indices_with_a_policy": Surroundings(2, steps(INDEX, POLICY), each(add_managed_index), DOCUMENTS),
    "pending_deletes": Surroundings(30, steps(bucket(), replicate), add_pending_deletes, OVERWRITE),
    "delivered_events": Surroundings(30, steps(bucket(), notify), steps(batches("put"), await_events), OVERWRITE),
}


def least_work(node, request):
    runs = [node.work_of(request)[0] for _ in range(3)]
    return {name: min(run[name] for run in runs) for name in COUNTERS.values()}


def allocated_by_measuring(node):
    totals = [node.counters()[ALLOCATED] for _ in range(3)]
    return min(after - before for before, after in itertools.pairwise(totals))


def root_requests(node):
    """The requests that the node's replica of the root group has answered, by operation, without periodic polls."""
    others = {"read_objects", "read_rows", "chunk_audit", "chunks_of_node", "read_identities"}
    counts = collections.Counter()
    for labels, count in re.findall(r"^sandstore_request_duration_seconds_count\{(.*)\} (\S+)$",
                                    node.get("/metrics")[1].decode(), re.MULTILINE):
        operation = re.search(r'op="(\w+)"', labels)[1]
        if 'api="files"' in labels and operation not in others:
            counts[operation] += int(float(count))
    return counts


def web_status(node, method, path, body=None):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=30)) as web_api:
        web_api.request(method, path, body, {"Authorization": f"Bearer {KEY}:{SECRET}"})
        return web_api.getresponse().status


class CostTest(harness.ClusterTest):
    def assertWithin(self, limits, node, request, exempt):
        """Each counter must stay within its limit in some run, apart from what an idle node does meanwhile."""
        exceeded = {name: float("inf") for name in limits if name not in exempt}
        deadline = time.monotonic() + harness.PATIENCE_S
        while exceeded and time.monotonic() < deadline:
            work, seconds = node.work_of(request)
            work[ALLOCATED] -= allocated_by_measuring(node)
            exceeded = {name: min(least, work[name]) for name, least in exceeded.items()
                        if work[name] > limits[name] + IDLE_PER_SECOND[name] * seconds}
        self.assertFalse(exceeded, f"the limits are {limits}")

    def check(self, surroundings):
        node = MeasuredNode(self.cluster(size=1, **surroundings.flags))
        self.addCleanup(node.close)

        def grow(numbers):
            surroundings.add(node, numbers)
            node.last = numbers[-1]

        surroundings.set_up(node)
        grow(range(surroundings.count))
        steps(*surroundings.requests.values())(node)  # Their first run adds metric series.
        if surroundings.flags is UNCACHED:  # Rows stay in memory until a checkpoint has written their pages.
            first = next(iter(surroundings.requests.values()))
            harness.wait_until("the rows are read from pages", lambda: least_work(node, first)["pages"])
        overhead = allocated_by_measuring(node)
        small = {name: least_work(node, request) for name, request in surroundings.requests.items()}
        overhead = min(overhead, allocated_by_measuring(node), *(work[ALLOCATED] for work in small.values()))
        self.assertTrue(any(work["rows"] for work in small.values()), "the node counts its reads")
        if surroundings.flags is UNCACHED:
            self.assertTrue(any(work["pages"] for work in small.values()), "the node counts the pages that it reads")
        grow(range(surroundings.count, 10 * surroundings.count))
        for name, request in surroundings.requests.items():
            small[name][ALLOCATED] -= overhead
            limits = {counter: GROWTH_MAX * work + SLACK[counter] for counter, work in small[name].items()}
            with self.subTest(name):
                self.assertWithin(limits, node, request, surroundings.exempt.get(name, ()))
        with self.subTest("idle"):
            self.assertWithin(dict.fromkeys(SLACK, 0), node, lambda _: time.sleep(IDLE_S),
                              surroundings.exempt.get("idle", ()))

    def test_fsck_takes_the_same_work_for_each_object(self):
        node = MeasuredNode(self.cluster(size=1, **{"s3-inline-size": 16}))
        self.addCleanup(node.close)
        node.s3.put("data")
        add, count = each_s3(lambda client, i: client.put(f"data/k/{i:05}", BLOB)), 200
        add(node, range(count))
        small = least_work(node, command("fsck"))
        self.assertGreater(small["rows"], count)
        add(node, range(count, 10 * count))
        self.assertIn(f"{10 * count} objects in 1 bucket, no problems found", node.command("fsck"))
        self.assertWithin({name: 10 * small[name] + SLACK[name] for name in ("rows", "row bytes", "messages")}, node,
                          command("fsck"), ())

    def test_the_root_leader_answers_a_quarter_request_per_get(self):
        cluster = start_with_s3(self.cluster(size=5, **{"s3-cache": 0}))
        clients, content = [S3(node.s3_port) for node in cluster.nodes], random.Random(1).randbytes(64 << 10)
        clients[0].put("data")
        clients[0].put("data/k", content)
        calls = 100 * len(clients)

        def requests_of_gets():
            """Returns those of the root leader, and those of all nodes."""
            leader, before = cluster.await_leader(), {node: root_requests(node) for node in cluster.nodes}
            for i in range(calls):
                self.assertEqual(clients[i % len(clients)].get("data/k").body, content)
            grown = {node: root_requests(node) - before[node] for node in cluster.nodes}
            return grown[leader], sum(grown.values(), collections.Counter())

        # Until the blob is registered, its row names its chunks and no voter is asked.
        harness.wait_until("each GET looks up its blob", lambda: requests_of_gets()[1]["read_extents"] >= calls)
        # A voter that is slow for a moment is left out, which only adds to the leader's count.
        began = time.monotonic()
        of_leader = min((requests_of_gets()[0] for _ in range(3)), key=collections.Counter.total)
        lookups = of_leader.pop("read_extents", 0)
        self.assertLessEqual(lookups, calls / 4)
        self.assertLessEqual(of_leader.total(), ROOT_POLLS_PER_SECOND * (1 + (time.monotonic() - began) / 3), of_leader)

    def test_no_table_call_reaches_a_dropped_table(self):
        """A dropped table's replicas serve until their nodes get round to stopping them. So these calls must look up
        the table each time: with cached routes, most of the writes here are acknowledged and lost."""
        one, other = start_with_s3(self.cluster(size=3)).nodes[:2]

        def expect_of_all_tables(status, node, method, row="", body=None):
            with concurrent.futures.ThreadPoolExecutor(12) as pool:
                found = pool.map(lambda i: web_status(node, method, f"/api/tables/t{i}{row}", body), range(12))
                self.assertEqual(set(found), {status}, f"{method} {row}")

        for _ in range(3):
            expect_of_all_tables(200, one, "PUT")
            expect_of_all_tables(200, other, "PUT", "/row?key=k", b"x")
            expect_of_all_tables(200, one, "GET", "/row?key=k")
            expect_of_all_tables(200, one, "DELETE")

    def test_reads_through_the_part_index_return_the_right_bytes(self):
        node = MeasuredNode(self.cluster(size=1))
        self.addCleanup(node.close)
        client, sources = node.s3, [random.Random(i).randbytes(5 * MIB + i) for i in range(3)]
        bucket(True)(node)
        for i, content in enumerate(sources):
            client.put(f"data/{i}", content)
        upload = client.begin_upload("data/long")[0]
        parts = [copy_part(client, "data/long", upload, 2 * i + 1, f"data/{i % 3}") for i in range(34)]
        version = {"versionId": client.complete("data/long", upload, parts).headers["x-amz-version-id"]}
        client.ok("PUT", "data/long", "tagging", TAGS)
        client.ok("DELETE", "data/long")
        border = sum(len(sources[i % 3]) for i in range(32))
        for length in (10, MIB):  # A copy rewrites the short range, and shares the long one.
            wanted, expected = f"bytes={border - 5}-{border + length - 1}", sources[1][-5:] + sources[2][:length]
            self.assertEqual(client.get("data/long", version, range=wanted).body, expected)
            upload = client.begin_upload("data/copy")[0]
            part = copy_part(client, "data/copy", upload, 1, f"data/long?versionId={version['versionId']}",
                             x_amz_copy_source_range=wanted)
            client.complete("data/copy", upload, [part])
            self.assertEqual(client.get("data/copy").body, expected)
        self.assertEqual(client.get("data/long", version, range="bytes=-7").body, sources[0][-7:])
        self.assertEqual(client.get("data/long", {**version, "partNumber": 33}).body, sources[2])
        self.assertEqual(client.ask("GET", "data/long", {**version, "partNumber": 35}).status, 416)
        listed = client.get("data/long", {**version, "attributes": ""}, x_amz_object_attributes="ObjectParts",
                            x_amz_max_parts=2, x_amz_part_number_marker=61)
        self.assertEqual(listed.all("ObjectParts/Part/PartNumber"), ["63", "65"])
        self.assertEqual(listed.one("ObjectParts/IsTruncated"), "true")
        for stale in ({"if_none_match": '"old"'}, {"if_range": '"old"', "range": "bytes=-7"}):
            self.assertEqual(client.get("data/long", version, **stale).body[border:], sources[2] + sources[0])

    def test_listing_a_bucket_as_files_takes_no_request_per_directory(self):
        node = MeasuredNode(self.cluster(size=1))
        self.addCleanup(node.close)
        bucket(True)(node)
        batches("put", "files/{}")(node, range(700))
        batches("put", "folders/{}/x")(node, range(700))
        batches("put", "folders/{}")(node, range(5))
        batches("delete", "folders/{}")(node, range(5))  # A delete marker hides no directory.
        for key in ("both/{}", "both/{}.x", "both/{}/x"):  # A page can end between an object and the prefix it hides.
            batches("put", key)(node, range(700))

        names = [f"{i:05}" for i in range(700)]
        self.assertEqual(node.command("fs", "ls", "/.buckets/data/both").split(),
                         [name + suffix for name in names for suffix in ("", ".x")])
        self.assertEqual(node.command("fs", "ls", "/.buckets/data/folders").replace("/", "").split(), names)
        files = least_work(node, command("fs", "ls", "/.buckets/data/files"))["messages"]
        self.assertWithin({"messages": files + SLACK["messages"]}, node,
                          command("fs", "ls", "/.buckets/data/folders"), ())

    def test_lifecycle_resumes_when_a_lock_ends_in_an_unchanged_bucket(self):
        node = MeasuredNode(self.cluster(size=1, **FLAGS))
        self.addCleanup(node.close)
        bucket(True, 1, x_amz_bucket_object_lock_enabled="true")(node)

        def put_retained():
            until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 5))
            return node.s3.ask("PUT", "data/k/a", x_amz_object_lock_mode="COMPLIANCE",
                               x_amz_object_lock_retain_until_date=until).status == 200
        harness.wait_until("the put arrives before its retention ends", put_retained)
        node.s3.ok("DELETE", "data/k/a")
        harness.wait_until("the version and its marker have expired",
                           lambda: node.s3.get("data", "versions").all("*/Key") == ["z"])


for kind, row in SURROUNDINGS.items():
    setattr(CostTest, f"test_cost_does_not_grow_with_{kind}", lambda self, row=row: self.check(row))

if __name__ == "__main__":
    harness.main()
