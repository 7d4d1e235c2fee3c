"""`sandstore requests`, the access log and OpenTelemetry spans, on every interface."""
import http.server
import json
import os
import queue
import re
import signal
import threading
import time
import urllib.parse

from s3_kit import KEY, S3, SECRET, b64

# isort: split
import harness
from access_kit import AccessTest
from etcd_kit import Gateway
from frames import field
from harness import PATIENCE_S, wait_until
from interfaces_kit import Search, metrics_of, start_with_all_interfaces

TRACE, PARENT = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
SLOW_S = 1.05
FILES_ACTOR, QUERY, LIST_DIRECTORY = 5, 74, 11  # From messages/*.proto.


def delete_objects(s3, bucket, *keys):
    answer = s3.delete_many(bucket, [{"Key": key} for key in keys])
    assert answer.status == 200, answer.body


def key_of(who):
    return who["SANDSTORE_ACCESS_KEY"], who["SANDSTORE_SECRET_KEY"]


class Collector(http.server.ThreadingHTTPServer):
    """Keeps the spans that it accepts. It responds with `code`, and not before `is_awake` is set."""

    def __init__(self):
        self.code, self.calls, self.spans, self.is_awake = 200, 0, [], threading.Event()
        self.is_awake.set()
        collector = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = json.loads(self.rfile.read(int(self.headers["content-length"])))
                collector.calls += 1
                collector.is_awake.wait()
                code = collector.code if self.path == "/v1/traces" else 404
                for span in body["resourceSpans"][0]["scopeSpans"][0]["spans"] if code == 200 else []:
                    values = {pair["key"]: next(iter(pair["value"].values())) for pair in span["attributes"]}
                    collector.spans.append({**span, **values})
                self.send_response(code)
                self.send_header("content-length", "0")
                self.end_headers()

            def log_message(self, *_):
                pass

        super().__init__(("127.0.0.1", 0), Handler)
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def await_span(self, path):
        return wait_until(f"a span for {path}", lambda: [s for s in self.spans if s.get("url.path") == path])[0]


class RequestLog(AccessTest):
    def begin(self, size=1, authenticates=True, **flags):
        self.prepare(size=size)
        for node in self.nodes.nodes:
            node.flags.update({name: value.replace("DIR", node.data_dir) for name, value in flags.items()})
            if authenticates:
                node.flags["cluster-key-file"] = self.key_file
        if not authenticates:
            self.root = {}
        self.node = start_with_all_interfaces(self.nodes).nodes[0]
        self.s3 = S3(self.node.s3_port)
        self.s3.put("films")

    def records(self, *words):
        return [json.loads(line) for line in self.ok(self.root, "requests", "--json", *words).splitlines()]

    def assertRecord(self, *words, **wanted):
        """A node ends the record after it has sent the response."""
        def found():
            output = self.ask(self.root, "requests", "--json", *words).stdout
            return [json.loads(line) for line in output.splitlines()]
        record = wait_until(f"a record for {words}", found)[-1]
        self.assertEqual({name: record.get(name) for name in wanted}, wanted, record)
        self.assertAlmostEqual(sum(record["time_ms"].values()), record["duration_ms"], places=2)
        return record

    def page(self, **query):
        owner = {"SANDSTORE_ACCESS_KEY": KEY, "SANDSTORE_SECRET_KEY": SECRET}
        status, body, _ = self.web(self.node, "GET", f"/cluster/requests?{urllib.parse.urlencode(query)}", owner)
        self.assertEqual(status, 200, body)
        return json.loads(body)

    def etcdctl(self, node, who, *words):
        user = [f"--user={':'.join(key_of(who))}"] if who else []
        return harness.run(["etcdctl", f"--endpoints=127.0.0.1:{node.etcd_port}", f"--command-timeout={PATIENCE_S}s",
                            f"--dial-timeout={PATIENCE_S}s", *user, *words], env=harness.clean_environment())

    def test_denials_of_every_interface_and_node_name_the_missing_permission(self):
        self.begin(size=3)
        first, second, third = self.nodes.nodes
        ada = self.user("ada", "--role=operator")
        basic = "Basic " + b64(":".join(key_of(ada)).encode())
        denied = {"user": "ada", "access_key": key_of(ada)[0], "failed": True}

        answer = S3(second.s3_port, *key_of(ada)).ask("PUT", "films/a b")
        s3_id = answer.headers["x-amz-request-id"]
        self.assertRecord(s3_id, **denied, node="node-2", api="s3", operation="PutObject", bucket="films", status=403,
                          path="/films/a b", missing_permission="s3:PutObject", resource="arn:aws:s3:::films/a b")
        self.assertRegex(self.ok(self.root, "requests", s3_id).decode(), r"missing_permission +s3:PutObject")
        S3(third.s3_port, key=None).ask("GET", "films")
        self.assertRecord("--node=node-3", "--api=s3", "--user=-", user=None, missing_permission="s3:ListBucket")
        denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::films/*"}
        self.s3.ok("PUT", "films", "policy", json.dumps({"Version": "2012-10-17", "Statement": [denial]}))
        record = self.assertRecord(self.s3.ask("GET", "films/b").headers["x-amz-request-id"], user="root")
        self.assertIn("denied by statement 1", record["message"])
        S3(third.s3_port, region="mars-1").ask("GET", "films")
        self.assertRecord("--status=AuthorizationHeaderMalformed", operation="ListObjects", missing_permission=None)

        search = Search(third.search_port, Authorization=basic)
        self.addCleanup(search.close)
        answer = search.request("GET", "/_cluster/health")
        self.assertRecord(answer.headers["x-request-id"], **denied, api="search", error="security_exception",
                          path="/_cluster/health", missing_permission="search:MonitorCluster")
        etcd = Gateway(second.etcd_port, Authorization=basic)
        self.addCleanup(etcd.close)
        etcd.post("kv/put", {"key": b64(b"k")})
        self.assertRecord("--api=etcd", **denied, operation="Put", status=403, missing_permission="kv:Write")
        self.etcdctl(third, ada, "get", "k")
        self.assertRecord("--api=etcd", "--node=node-3", **denied, operation="Range", error="PermissionDenied",
                          missing_permission="kv:Read")
        headers = self.web(second, "PUT", "/api/tables/t", ada)[2]
        self.assertRecord(headers["x-request-id"], **denied, api="http", missing_permission="kv:CreateTable")
        self.ask(ada, "fs", "mkdir", "/secret")
        self.assertRecord("--api=native", "--path=/secret", **denied, error="EACCES")
        self.ask({**ada, "SANDSTORE_SECRET_KEY": "wrong"}, "fs", "ls", "/")
        self.assertRecord("--operation=connect", "--user=ada", error="EPERM")

        # Not even an operator sees the records.
        self.refused("cluster:ListRequests", ada, "requests")
        self.assertRecord("--operation=list_requests", "--user=ada", missing_permission="cluster:ListRequests")
        status, _, headers = self.web(first, "GET", "/cluster/requests", ada)
        self.assertEqual((status, self.web(first, "GET", "/cluster/requests")[0]), (403, 401))
        self.assertRecord(headers["x-request-id"], **denied, missing_permission="cluster:ListRequests")

        self.assertEqual([record["id"] for record in self.records("--bucket=films", "--user=ada", "--status=4xx",
                                                                  "--address=127.0.0.1")], [s3_id])
        self.assertEqual(len(self.records("--limit=3")), 3)
        self.assertEqual(self.records("--path=/readyz"), [])
        self.assertEqual(self.records("--address=127.0.0.2"), [])
        unknown_id = "f" * 16  # A small number could be the ID of a native request.
        self.refused(f"no record of request {unknown_id}", self.root, "requests", unknown_id)
        self.refused("no node node-9", self.root, "requests", "--node=node-9")
        for query in ("limit=0", "api=ftp", "all=1", "cursor=x", "colour=red", "user=%zz", "min_ms=-1",
                      "bucket=s3://films"):
            self.assertEqual(self.web(first, "GET", f"/cluster/requests?{query}", self.root)[0], 400, query)

        third.child.send_signal(signal.SIGSTOP)
        self.addCleanup(third.child.send_signal, signal.SIGCONT)
        done = self.ask(self.root, "requests", s3_id)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(b"the requests of node-3 are missing", done.stderr)

    def test_a_slow_request_says_where_its_time_went(self):
        self.begin()
        with self.s3.connect() as client:
            client.sendall(self.s3.raw_head("PUT", "films/late", content_length=2, expect="100-continue"))
            self.assertIn(b"100 Continue", client.recv(100))
            time.sleep(SLOW_S)
            client.sendall(b"ab")
            self.assertIn(b"200 OK", client.recv(1000))
        record = self.assertRecord("--path=late", "--slower-than=1s", slow=True, failed=False, received_bytes=2)
        self.assertGreater(record["time_ms"]["client"], 0)
        self.assertGreater(record["time_ms"]["metadata"], 0)

        self.s3.put("films/large", os.urandom(512 << 10))
        ada = self.user("ada", "--role=admin")
        self.ok(self.root, "limit", "add", "user:ada", "--bytes=200KiB")
        S3(self.node.s3_port, *key_of(ada)).get("films/large")
        record = self.assertRecord("--user=ada", slow=True, sent_bytes=512 << 10)
        self.assertLessEqual({"limit", "chunks"}, record["time_ms"].keys())

        with self.s3.connect() as client:
            client.sendall(self.s3.raw_head("PUT", "films/cut", content_length=2) + b"a")
        self.assertRecord("--path=cut", error="Interrupted", status=None, user="root", operation="PutObject")

    def test_records_hold_no_secrets_and_no_control_characters(self):
        self.begin(**{"access-log": "DIR.access"})
        customer_key = b64(b"k" * 32)
        presigned = self.s3.presign("GET", "films/none", **{"X-Amz-Security-Token": "a-token-that-is-long-enough"})
        signature = self.s3.signature
        for target in (presigned, presigned.replace("?", "%3F"), "/" + urllib.parse.quote(presigned[1:]),
                       "http://ada:a-password@localhost/films"):
            self.s3.send("GET", target)
        self.s3.ask("PUT", "films/sse", x_amz_server_side_encryption_customer_algorithm="AES256",
                    x_amz_server_side_encryption_customer_key=customer_key)
        S3(self.node.s3_port, key=SECRET, secret=KEY).ask("GET", "films")
        swapped = {"SANDSTORE_ACCESS_KEY": SECRET, "SANDSTORE_SECRET_KEY": KEY}
        self.ask(swapped, "fs", "ls", "/")
        self.web(self.node, "GET", "/status?password=a-password", swapped)
        self.etcdctl(self.node, swapped, "get", "k")
        self.web(self.node, "DELETE", "/access/tokens/id.a-password", self.root)
        self.ask(self.root, "key", "remove", SECRET)
        self.s3.put("films/shared")
        shared = {"bucket": "films", "key": "shared"}
        link = json.loads(self.web(self.node, "POST", "/api/shares", self.root, shared)[1])
        for target in (link["url"], link["url"][:-1], "/" + link["url"]):
            self.web(self.node, "GET", target)
        self.s3.send("GET", link["url"])
        self.s3.ask("GET", "films/api/shared/lib/a-file-with-a-rather-long-name-of-its-own.js")
        self.s3.ask("GET", 'films/\x1b[2J\n"é\u009b\u202e')
        self.ask(self.root, "fs", "cat", b"/\xff\x1b]0;title\x07")

        self.assertRecord("--path=[2J", path='/films/\\x1b[2J\\n"é\\x9b\\u202e')
        self.assertRecord("--api=native", "--path=title", path="/\\xff\\x1b]0;title\\x07")
        self.assertRecord("--path=api/shared/lib/a-file", status=404)
        shown = self.ok(self.root, "requests") + self.ok(self.root, "requests", "--json")
        self.node.terminate()
        with open(f"{self.node.data_dir}.access", "rb") as file:
            logged = file.read()
        self.assertIn("/films/shared", [json.loads(line).get("path") for line in logged.splitlines()])
        self.assertNotRegex((shown + logged).decode(), "[\x00-\x09\x0b-\x1f\x7f-\x9f]")
        for secret in (signature, "a-token-that", "a-password", customer_key, SECRET, key_of(self.root)[1],
                       link["url"][-20:-1]):
            self.assertNotIn(secret.encode(), shown + logged)

    def test_a_secret_in_any_text_reaches_no_log_record_or_span(self):
        collector = Collector()
        self.addCleanup(collector.server_close)
        self.addCleanup(collector.shutdown)
        self.begin(**{"access-log": "DIR.access", "audit-file": "DIR.audit", "log-level": "debug",
                      "otlp-endpoint": f"http://127.0.0.1:{collector.server_port}"})
        mark, ada = "Zq7" * 15, self.user("ada", "--role=operator")
        search = Search(self.node.search_port, Authorization="Basic " + b64(f"{KEY}:{SECRET}".encode()))
        etcd = Gateway(self.node.etcd_port, Authorization="Basic " + b64(":".join(key_of(ada)).encode()))
        for client in (search, etcd):
            self.addCleanup(client.close)
        for text in (f"a?X-Amz-Signature={mark}", f"a%3FSignature%3D{mark}", f"a&X-Amz-Security-Token={mark}",
                     f"https://ada:{mark}@host", f"Bearer {mark}", f"eyJhbGciOiJFUzI1NiJ9.eyJzdWIiOiIxIn0.{mark}",
                     f"ASIA{'A' * 16}~{mark}", f"api/shared/{mark}", f"secret_access_key=a/{mark}",
                     f"https://AKIA1:a/{mark}@host", "\u202e\u200f\u009b\x1b[2J"):
            quoted = urllib.parse.quote(text, safe="")
            for s3 in (self.s3, S3(self.node.s3_port, *key_of(ada))):
                s3.ask("PUT", f"films/{text}")
                s3.send("PUT", f"/{quoted}")
                s3.ask("DELETE", "films/a", {"versionId": text})
                s3.ask("PUT", "films/a", x_amz_copy_source=f"films/{quoted}", tracestate=f"a={quoted}",
                       traceparent=f"00-{TRACE}-{PARENT}-01")
                delete_objects(s3, "films", text.replace("\x1b", "").replace("&", "?"))
            self.s3.send("POST", f"/?Action=AssumeRole&{quoted}=1")
            search.request("PUT", f"/{quoted}/_doc/{quoted}", {"a": 1})
            search.request("POST", "/_bulk", json.dumps({"update": {"_index": "none", "_id": text}}) + '\n{"doc":{}}\n')
            etcd.post("kv/put", {"key": b64(text.encode())})
            for who in (self.root, ada):
                self.web(self.node, "PUT", f"/access/users/{quoted}", who, {"groups": [text]})
                self.web(self.node, "GET", f"/api/files/stat?path=/{quoted}", who)
                self.ask(who, "fs", "mv", f"/{text}", f"/b/{text}")
        for who in (self.root, ada):  # A bare secret in place of an ID.
            self.ask(who, "key", "remove", mark)
            for collection in ("keys", "own-keys", "tokens"):
                self.web(self.node, "DELETE", f"/access/{collection}/{mark}", who)
        self.s3.put("films/last")
        collector.await_span("/films/last")
        places = {"records": self.ok(self.root, "requests", "--status=failed", "--limit=1000").decode(),
                  "spans": json.dumps(collector.spans, ensure_ascii=False)}
        self.node.terminate()
        for name in ("access", "audit"):
            with open(f"{self.node.data_dir}.{name}") as file:
                places[name] = "\n".join(json.dumps(json.loads(line), ensure_ascii=False) for line in file)
        for name, text in places.items():
            self.assertIn("REDACTED", text, name)
        for name, text in {**places, "log": self.node.log()}.items():
            self.assertEqual(re.findall(f".{{0,200}}(?:{mark[:9]}|[\u202e\u200f\u009b\x1b])", text), [], name)

    def test_a_refusal_within_a_batch_or_stream_is_found_by_its_key(self):
        self.begin()
        statements = [{"Effect": "Allow", "Action": ["s3:*", "search:*", "kv:*"], "Resource": "*"},
                      {"Sid": "Keep", "Effect": "Deny", "Action": ["s3:DeleteObject", "search:*", "kv:*"],
                       "Resource": ["arn:aws:s3:::films/kept*", "arn:aws:search:::kept",
                                    "arn:aws:kv:::etcd.keyspace/kept*"]}]
        self.ok(self.root, "policy", "add", "most", "-",
                input=json.dumps({"Version": "2012-10-17", "Statement": statements}).encode())
        ada = self.user("ada", "--policies=most")
        denied = {"user": "ada", "failed": True, "denied_by": 'statement 2 ("Keep") of most'}
        keys = [f"kept-{number:03}" for number in range(300)]
        delete_objects(S3(self.node.s3_port, *key_of(ada)), "films", "free", *keys)
        self.assertRecord("--path=kept-299", **denied, path="/films/kept-299", missing_permission="s3:DeleteObject",
                          resource="arn:aws:s3:::films/kept-299", status=403)
        self.assertEqual(self.records("--path=free"), [])
        self.assertEqual(len(self.records("--user=ada")), 5)
        self.assertIn(b"denied s3:DeleteObject by the Deny in statement 2", self.ok(self.root, "requests"))

        search = Search(self.node.search_port, Authorization="Basic " + b64(":".join(key_of(ada)).encode()))
        self.addCleanup(search.close)
        search.request("PUT", "/free/_doc/1", {})
        search.request("POST", "/_bulk", "".join(f'{{"index":{{"_index":"{name}","_id":"7"}}}}\n{{}}\n'
                                                 for name in ("free", "kept")))
        self.assertRecord("--path=kept/_doc/7", **denied, item=1)
        search.request("POST", "/_mget", {"docs": [{"_index": name, "_id": "8"} for name in ("free", "kept")]})
        self.assertRecord("--path=kept/_doc/8", **denied)
        search.request("POST", "/_msearch", '{"index":"free"}\n{}\n{"index":"absent"}\n{}\n')
        self.assertRecord("--path=absent", error="index_not_found_exception")

        self.etcdctl(self.node, ada, "watch", "kept-watched")
        self.assertRecord("--path=kept-watched", **denied, operation="Watch", missing_permission="kv:Read")
        etcd = Gateway(self.node.etcd_port, Authorization="Basic " + b64(":".join(key_of(ada)).encode()))
        self.addCleanup(etcd.close)
        etcd.post("kv/txn", {"success": [{"request_put": {"key": b64(key)}} for key in (b"a", b"kept-second")]})
        self.assertRecord("--path=kept-second", **denied, path="a, kept-second")

    def test_a_key_stays_readable_around_what_looks_like_a_secret(self):
        self.begin()
        ada = S3(self.node.s3_port, *key_of(self.user("ada", "--role=operator")))
        ada.ask("PUT", f"films/visit_token={TRACE}/part-7.parquet")
        self.assertRecord("--path=part-7.parquet", path="/films/visit_token=REDACTED/part-7.parquet")
        for key in ("http://host:9000/mailboxes/of/the/team/ada@a.test", "file:/C:/People/and/their/mail/ada@a.test"):
            ada.ask("PUT", f"films/{key}")
            self.assertRecord(f"--path={key}", path=f"/films/{key}")

    def test_a_refusal_by_inode_is_found_by_its_path(self):
        self.begin()
        self.ok(self.root, "fs", "mkdir", "-p", "/team/reports")
        self.ok(self.root, "fs", "put", __file__, "/team/reports/export.csv")
        inode = int(re.search(rb"Inode: (\d+)", self.ok(self.root, "fs", "stat", "/team/reports/export.csv"))[1])
        client = self.raw(self.node)
        self.assertEqual(client.log_in(self.root), 0)
        client.ask(FILES_ACTOR, QUERY, field(LIST_DIRECTORY, field(1, field(1, inode))))  # As a mount names a file.
        self.assertRecord("--path=/team/reports/export.csv", "--status=ENOTDIR", path="/team/reports/export.csv")

    def test_the_default_view_has_no_ordinary_misses_and_a_misspelt_filter_is_an_error(self):
        self.begin()
        self.s3.put("films/a")
        self.ask(self.root, "fs", "stat", "/none")
        for method, path in (("GET", "films/none"), ("HEAD", "absent"), ("PUT", "absent/a"), ("DELETE", "films")):
            self.s3.ask(method, path)
        self.assertRecord("--status=BucketNotEmpty")
        self.assertEqual([record["error"] for record in self.records() if not record["slow"]],
                         ["NoSuchBucket", "BucketNotEmpty"])
        for query, has_miss in (({}, True), ({"brief": "true"}, False)):
            errors = [record.get("error") for record in self.page(**query)["requests"]]
            self.assertEqual("NoSuchKey" in errors, has_miss)
        self.assertEqual([record["error"] for record in self.records("--path=none")], ["ENOENT", "NoSuchKey"])
        for why, flag in (("did you mean failed", "--status=faild"), ("did you mean EACCES", "--status=EACCESS"),
                          ("unknown status", "--status=4033"), ("did you mean GetObject", "--operation=GetObjekt"),
                          ("an IP address", "--address=localhost")):
            self.refused(why, self.root, "requests", flag)
        for flag in ("--status=edquot", "--status=SlowDown", "--status=5XX", "--operation=uploadpart",
                     "--operation=LeaseGrant", "--operation=rename"):
            self.assertEqual(self.records(flag), [])

    def test_deletes_and_overwrites_are_counted_by_bucket(self):
        self.begin()
        self.ok(self.root, "fs", "mkdir", "/served")
        self.s3.serve("served", "/served")
        for bucket in ("films", "served"):
            for key, content in (("a", b"1"), ("b", b"1"), ("c", b"1"), ("a", b"2"), ("a", bytes(1 << 20))):
                self.s3.put(f"{bucket}/{key}", content)
            self.s3.put(f"{bucket}/b", x_amz_copy_source=f"{bucket}/a")
            self.s3.complete(f"{bucket}/c", *self.s3.begin_upload(f"{bucket}/c", [b"3"]))
            self.s3.ok("DELETE", f"{bucket}/a")
            delete_objects(self.s3, bucket, "b", "c")
            metrics = metrics_of(self.node)
            series = f'sandstore_s3_bucket_object_changes_total{{bucket="{bucket}",change='
            self.assertEqual([metrics[f'{series}"{change}"}}'] for change in ("overwrite", "delete")], [4, 3], bucket)

    def test_a_follower_sees_every_request_once_or_learns_what_it_lost(self):
        self.begin(authenticates=False)
        self.assertEqual(self.web(self.node, "GET", "/cluster/requests")[0], 403)
        self.s3.ask("GET", "films/first")
        follower = self.begin_sandstore(self.nodes, "requests", "--follow", "--json", "--path=first")
        lines = queue.Queue()
        threading.Thread(target=lambda: [lines.put(json.loads(line)) for line in follower.stdout], daemon=True).start()
        self.assertEqual(lines.get(timeout=PATIENCE_S)["status"], 404)
        self.s3.put("films/first", b"one")
        self.nodes.fs("mkdir", "/first")
        self.assertEqual(self.etcdctl(self.node, None, "put", "first", "value").returncode, 0)
        seen = [lines.get(timeout=PATIENCE_S) for _ in range(3)]
        self.assertEqual([(record["api"], record["operation"], record["failed"]) for record in seen],
                         [("s3", "PutObject", False), ("native", "make_directory", False), ("etcd", "Put", False)])
        follower.kill()

        # More misses than a node keeps, behind a denial that they must not push out.
        cursor = self.page()["cursor"]
        S3(self.node.s3_port, key=None).ask("GET", "films/denied")
        for number in range(1100):
            self.s3.ask("HEAD", f"films/{number}")
        paths, lost = [], 0

        def is_read():
            nonlocal cursor, lost
            page = self.page(cursor=cursor, limit=300, bucket="films")
            cursor, lost = page["cursor"], lost + page["lost"]
            paths.extend(record["path"] for record in page["requests"])
            return "/films/1099" in paths
        wait_until("the last miss is read", is_read)
        self.assertEqual(paths, ["/films/denied", *(f"/films/{number}" for number in range(100, 1100))])
        self.assertEqual(lost, 100)

        self.node.terminate()
        wait_until("the node is ready again", self.node.start().ready)
        S3(self.node.s3_port).ask("GET", "films/again")
        self.assertRecord("--path=again", status=404)
        page = self.page(cursor=cursor, path="again")
        self.assertEqual((len(page["requests"]), page["lost"]), (1, 0))

    def test_the_access_log_rotates_and_loses_no_line(self):
        self.begin(**{"access-log": "DIR.logs/access", "log-file-size": "8KiB", "log-files": "100"})
        folder = f"{self.node.data_dir}.logs"
        for number in range(60):
            self.s3.put(f"films/{number}")
            if number == 30:  # As logrotate does.
                os.rename(f"{folder}/access", f"{folder}/taken")
        self.node.terminate()
        records = []
        for name in os.listdir(folder):
            self.assertEqual(os.stat(f"{folder}/{name}").st_mode & 0o077, 0)
            with open(f"{folder}/{name}") as file:
                records += map(json.loads, file)
        self.assertIn("access.1", os.listdir(folder))
        self.assertCountEqual([record["path"] for record in records if record["operation"] == "PutObject"],
                              [f"/films/{number}" for number in range(60)])
        self.node.flags["access-log"] = folder
        self.assertRefused(self.node.start(), "cannot write the access log")
        self.node.flags["access-log"] = self.node.flags["audit-file"] = f"{folder}/both"
        self.assertRefused(self.node.start(), "must be different files")

    def test_the_access_log_waits_while_it_is_unwritable_and_rotates_no_device(self):
        self.begin(**{"access-log": "DIR.access", "log-file-size": "1KiB", "log-files": "2"})
        path = f"{self.node.data_dir}.access"
        self.node.terminate()
        os.remove(path)
        os.symlink("/dev/null", path)
        wait_until("the node is ready again", self.node.start().ready)
        for _ in range(10):
            S3(self.node.s3_port).get("films")
        self.node.terminate()
        self.assertEqual(os.readlink(path), "/dev/null")

        os.remove(path)
        os.symlink("/dev/full", path)
        self.node.flags["log-file-size"] = "0"
        wait_until("the node is ready again", self.node.start().ready)
        wait_until("health names the log", lambda: b"access_log" in self.node.get("/health")[1])
        self.assertIn("No space left", self.node.log())
        s3 = S3(self.node.s3_port)
        for number in range(1000):  # More than LogFile's own buffer.
            s3.ask("GET", f"films/{number:01000}")
        os.remove(path)
        self.node.terminate()
        with open(path) as file:
            self.assertEqual(sum(json.loads(line)["operation"] == "GetObject" for line in file), 1000)

    def test_spans_continue_a_trace_and_wait_for_their_collector(self):
        collector = Collector()
        self.addCleanup(collector.server_close)
        self.addCleanup(collector.shutdown)
        self.addCleanup(collector.is_awake.set)
        self.begin(**{"otlp-endpoint": f"http://127.0.0.1:{collector.server_port}", "otlp-sample": "0"})
        self.s3.ask("GET", "films/unsampled", traceparent=f"00-{TRACE}-{PARENT}-00")
        self.s3.put("films/traced", traceparent=f"00-{TRACE}-{PARENT}-01", tracestate="a=1,b=2")
        span = collector.await_span("/films/traced")
        self.assertEqual(span["traceState"], "a=1,b=2")
        self.assertEqual([span[name] for name in ("traceId", "parentSpanId", "name", "http.response.status_code")],
                         [TRACE, PARENT, "s3 PutObject", "200"])
        self.assertLess(int(span["startTimeUnixNano"]), int(span["endTimeUnixNano"]))
        self.assertNotIn("/films/unsampled", [span.get("url.path") for span in collector.spans])
        self.assertRecord(TRACE, "--status=404", path="/films/unsampled")
        anonymous = S3(self.node.s3_port, key=None)
        anonymous.ask("GET", "films/denied", traceparent=f"00-{'0' * 32}-{PARENT}-01")
        span = collector.await_span("/films/denied")
        self.assertEqual((span["parentSpanId"], span["sandstore.missing_permission"]), ("", "s3:GetObject"))
        self.assertRecord(span["traceId"], id=span["sandstore.request_id"])

        # Requests are served while the collector hangs. It then refuses twice, and still gets their spans.
        collector.is_awake.clear()
        collector.code, calls = 503, collector.calls
        anonymous.ask("GET", "films/waiting")
        wait_until("the collector is called", lambda: collector.calls > calls)
        self.s3.put("films/served", traceparent=f"00-{TRACE}-{PARENT}-01")
        collector.is_awake.set()
        wait_until("health names the export", lambda: b"otlp_export" in self.node.get("/health")[1])
        collector.code = 200
        collector.await_span("/films/waiting")
        collector.await_span("/films/served")
        lost = 'sandstore_request_records_lost_total{destination="otlp"}'
        self.assertEqual(metrics_of(self.node)[lost], 0)
        collector.code = 400
        anonymous.ask("GET", "films/rejected")
        wait_until("the rejected span is counted", lambda: metrics_of(self.node)[lost] > 0)


if __name__ == "__main__":
    harness.main()
