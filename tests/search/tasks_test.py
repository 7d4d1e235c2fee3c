"""Reindexing, rollover, lifecycle policies and snapshots: refusals, permissions and the audit log.

task_clients_test.py covers their results with opensearch-py, on three nodes.
"""
import json
import os
import re
import sys
import unittest

from search_kit import Search, basic, free_port, serve_search, wait_until

# isort: split
from access_kit import AccessTest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "s3"))
from s3_kit import S3  # noqa: E402

DENIED, ISM, WAIT = "security_exception", "/_plugins/_ism", "?wait_for_completion"


def allow(actions, *resources):
    return {"Effect": "Allow", "Action": actions, "Resource": list(resources) or "*"}


def copy(source, dest, **more):
    return {"source": {"index": source}, "dest": {"index": dest}, **more}


def policy(*actions, transitions=(), **more):
    return {"policy": {"default_state": "a", "states": [{"name": "a", "actions": actions, "transitions": transitions}],
                       **more}}


def repository(**settings):
    return {"type": "s3", "settings": {"bucket": "saved", **settings}}


def renamed(index, name):
    return {"indices": index, "rename_pattern": ".+", "rename_replacement": name}


class Tasks(AccessTest):
    def setUp(self):
        self.prepare(size=1, **{"repair-interval": "100ms"})
        self.node, s3_port = self.nodes.nodes[0], free_port()
        self.node.flags.update({"cluster-key-file": self.key_file, "audit-file": f"{self.node.data_dir}.audit",
                                "s3-listen": f"127.0.0.1:{s3_port}"})
        serve_search(self.nodes).start()
        self.admin = self.client(self.root).await_ready()
        self.s3 = S3(s3_port, self.root["SANDSTORE_ACCESS_KEY"], self.root["SANDSTORE_SECRET_KEY"])

    def client(self, who):
        client = Search(self.node.search_port,
                        Authorization=basic(who["SANDSTORE_ACCESS_KEY"], who["SANDSTORE_SECRET_KEY"]))
        self.addCleanup(client.close)
        return client

    def user_with(self, name, *statements):
        text = json.dumps({"Version": "2012-10-17", "Statement": statements})
        self.ok(self.root, "policy", "add", name, "-", input=text.encode())
        return self.client(self.user(name, f"--policies={name}"))

    def count(self, index):
        return self.admin.ok("GET", f"/{index}/_count")["count"]

    def test_tasks_act_with_the_permissions_of_their_user(self):
        self.s3.put("saved")
        self.admin.ok("PUT", "/_snapshot/all", repository())
        self.admin.load("secret", {1: {"n": 1}})
        self.admin.ok("PUT", "/logs-1", {"aliases": {"logs": {}}})
        self.admin.load("logs", {number: {"n": number} for number in range(3)})
        self.ada = self.user_with("ada", allow(["search:ManageCluster", "search:MonitorCluster"]),
                                  allow("search:*", "arn:aws:search:::logs*"),
                                  allow("s3:ListBucket", "arn:aws:s3:::saved"),
                                  allow("s3:*", "arn:aws:s3:::saved/ada/*"))
        self.bob = self.user_with("bob", allow(["search:Read", "search:Write"], "arn:aws:search:::logs*"))
        for check in (self.check_refusals, self.check_snapshots, self.check_attached_index, self.check_policies,
                      self.check_reindex, self.check_stored_format, self.check_responses):
            with self.subTest(check.__name__):
                check()

    def check_refusals(self):
        for status, reason, request, body in [
                (400, "compile error", "POST /_reindex", copy("logs", "b", script={"source": "x"})),
                (400, "compile error", "POST /logs/_update_by_query", {"script": "x"}),
                (400, "ingest pipelines", "POST /logs/_update_by_query?pipeline=p", None),
                (400, "ingest pipelines", "POST /_reindex", {**copy("logs", "b"), "dest": {"pipeline": "p"}}),
                (400, "ingest pipelines", "PUT /_ingest/pipeline/p", {}),
                (400, "[mustache]", "PUT /_scripts/s", {"script": {"lang": "mustache", "source": "x"}}),
                (400, "remote cluster", "POST /_reindex", {"source": {"remote": {}}}),
                (400, "its reading from", "POST /_reindex", copy("logs-1", "logs")),
                (400, "query is missing", "POST /logs/_delete_by_query", {}),
                (400, "too large", "POST /logs/_update_by_query?slices=2000", None),
                (400, "both manual and", "POST /logs/_update_by_query?slices=2", {"slice": {"id": 0, "max": 2}}),
                (400, "use _reindex", "POST /logs/_update_by_query?_source_excludes=n", None),
                (400, "unit is missing", "POST /logs/_update_by_query?search_timeout=x", None),
                (400, "No search type", "POST /logs/_update_by_query?search_type=x", None),
                (400, "malformed task id", "GET /_tasks/x", None),
                (404, "isn't running", "GET /_tasks/x:1", None),
                (400, "concrete index", "POST /logs-1/_rollover", None),
                (400, "already exists", "POST /logs/_rollover/secret", None),
                (400, "unit is missing", "POST /logs/_rollover", {"conditions": {"max_size": "1"}}),
                (400, "duplicated alias", "POST /logs/_rollover", {"aliases": {"logs": {}}}),
                (400, "the [shrink] action", f"PUT {ISM}/policies/p", policy({"shrink": {}})),
                (400, "exactly one type", f"PUT {ISM}/policies/p", policy({})),
                (400, "unknown field [age]", f"PUT {ISM}/policies/p", policy({"rollover": {"age": "1d"}})),
                (400, "nonexistent state", f"PUT {ISM}/policies/p", policy(transitions=[{"state_name": "b"}])),
                (400, "valid default state", f"PUT {ISM}/policies/p", policy(default_state="b")),
                (404, "Policy not found", f"POST {ISM}/add/logs-1", {"policy_id": "p"}),
                (400, "type [fs]", "PUT /_snapshot/r", {"type": "fs", "settings": {"location": "x"}}),
                (400, "type is missing", "PUT /_snapshot/r", {}),
                (400, "not support cleaning", "POST /_snapshot/all/_cleanup", None),
                (400, "setting [endpoint]", "PUT /_snapshot/r", repository(endpoint="x")),
                (500, "does not exist", "PUT /_snapshot/r", repository(bucket="absent")),
                (404, "[r] missing", "PUT /_snapshot/r/s", None),
                (400, "must be lowercase", "PUT /_snapshot/all/S", None),
                (404, "no such index", "PUT /_snapshot/all/s", {"indices": "absent"}),
                (404, "[_all] missing", "DELETE /_snapshot/_all", None),
                (404, "[all:_all] is missing", "DELETE /_snapshot/all/_all", None),
                (404, "[all:s] is missing", "DELETE /_snapshot/all/s", None)]:
            response = self.admin.request(*request.split(), body)
            self.assertIn(reason, response.raw.decode(), request)
            self.assertEqual(response.status, status, request)

    def check_responses(self):
        ok = self.admin.ok
        self.admin.load("day-1", {"old": {"n": -1}})
        self.admin.load("day-2", {number: {"n": number} for number in range(20)})
        ok("PUT", "/day-1/_block/write")
        for request, body in [("/day-1/_update_by_query", None), ("/_reindex", copy("logs", "day-1"))]:
            response = self.admin.request("POST", request, body)
            self.assertEqual((response.status, response.body["failures"][0]["cause"]["type"]),
                             (403, "cluster_block_exception"))
        self.assertEqual(ok("POST", "/day-2/_update_by_query?refresh", {"slice": {"id": 1, "max": 2}})["slice_id"], 1)
        result = ok("POST", "/day-*/_delete_by_query?q=n:>=0&slices=3&_source=false&human")
        self.assertEqual([part["slice_id"] for part in result["slices"] if part["deleted"]], [0, 1, 2])
        self.assertEqual((sum(part["deleted"] for part in result["slices"]), result["throttled"]), (20, "0s"))

        ok("PUT", "/_snapshot/all/day" + WAIT, {"indices": "day-1"})
        self.assertEqual(set(ok("GET", "/_snapshot/all/day?verbose=false")["snapshots"][0]),
                         {"snapshot", "uuid", "indices", "data_streams", "state"})
        status = ok("GET", "/_snapshot/all/day/_status?human")["snapshots"][0]["indices"]["day-1"]
        self.assertEqual(status["shards"]["0"]["stage"], "DONE")
        self.assertRegex(status["stats"]["total"]["size"], r"^[\d.]+k?b$")
        self.assertIn("size", ok("GET", "/day-1/_stats?human")["_all"]["total"]["store"])
        self.assertEqual(ok("POST", "/logs/_rollover?dry_run", {"conditions": {"max_age": "7D"}})["conditions"],
                         {"[max_age: 7d]": False})
        ok("PUT", "/_cluster/settings", {"transient": {"plugins.index_state_management.jitter": 0}})

    def check_snapshots(self):
        self.ada.ok("PUT", "/_snapshot/own", repository(base_path="ada"))
        self.admin.ok("PUT", "/_scripts/kept", {"script": {"lang": "painless", "source": "1"}})
        self.admin.ok("PUT", "/_snapshot/all/secret" + WAIT, {"indices": "secret"})
        self.admin.ok("DELETE", "/_scripts/kept")
        self.admin.ok("POST", "/_snapshot/all/secret/_restore" + WAIT,
                      {**renamed("secret", "copy"), "include_global_state": True})
        self.admin.ok("DELETE", "/copy")
        self.assertEqual(self.admin.ok("GET", "/_scripts/kept")["script"]["source"], "1")
        self.assertEqual(self.ada.ok("PUT", "/_snapshot/own/s" + WAIT)["snapshot"]["indices"], ["logs-1"])
        for client, request, body in [
                (self.bob, "PUT /_snapshot/own/t", None), (self.bob, "GET /_snapshot", None),
                (self.ada, "PUT /_snapshot/other", repository()), (self.ada, "PUT /_snapshot/all/t", None),
                (self.ada, "PUT /_snapshot/own/t", {"indices": "secret"}), (self.ada, "DELETE /_snapshot/all/*", None),
                (self.ada, "POST /_snapshot/all/secret/_restore", renamed("secret", "logs-stolen")),
                (self.ada, "POST /_snapshot/own/s/_restore", renamed("logs-1", "other"))]:
            client.refused(403, DENIED, *request.split(), body)
        self.await_audit(user="ada", operation="search:CreateSnapshotTask", result="OK")
        self.await_audit(user="ada", operation="search:RestoreSnapshot", result="EACCES")

        # A restore from a damaged snapshot keeps the index that it would have replaced.
        uuid = self.admin.ok("GET", "/_snapshot/all/secret")["snapshots"][0]["uuid"]
        part = self.s3.ok("GET", f"saved/data/{uuid}/0/0").body
        self.s3.put(f"saved/data/{uuid}/0/0", part[:-6] + bytes([part[-6] ^ 1]) + part[-5:])
        self.admin.ok("POST", "/secret/_close")
        self.admin.refused(500, "corrupt_index_exception", "POST", "/_snapshot/all/secret/_restore" + WAIT)
        self.assertEqual(list(self.admin.ok("GET", "/*?expand_wildcards=all")), ["logs-1", "secret"])
        self.admin.ok("POST", "/secret/_open")
        self.assertEqual(self.count("secret"), 1)
        self.admin.ok("DELETE", "/_snapshot/all/secret")
        self.assertEqual(re.findall(rb"<Key>(?!ada/)", self.s3.ok("GET", "saved").body), [])

    def check_stored_format(self):
        with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), "snapshot1.json")) as file:
            for key, content in json.load(file).items():
                self.s3.put(f"saved/{key}", bytes.fromhex(content))
        self.admin.ok("PUT", "/_snapshot/old", repository(base_path="format1", readonly=True))
        self.admin.refused(500, "repository_exception", "DELETE", "/_snapshot/old/s")
        self.admin.ok("POST", "/_snapshot/old/s/_restore" + WAIT, {"include_global_state": True})
        found = self.admin.ok("GET", "/shelf/_doc/1?routing=r")
        self.assertEqual((found["_index"], found["_version"], found["_source"]), ("books", 5, {"title": "Emma"}))
        template = self.admin.ok("GET", "/_index_template/t")["index_templates"][0]["index_template"]
        self.assertEqual(template["composed_of"], ["c"])

    def check_attached_index(self):
        self.s3.put("private")
        self.s3.put("private/a", "words")
        self.admin.ok("PUT", "/_sources/logs-files", {"bucket": "private"})
        wait_until("the object is indexed", lambda: self.count("logs-files") == 1)
        self.ada.refused(403, DENIED, "POST", "/_reindex", copy("logs-files", "logs-stolen"))
        self.ada.refused(403, DENIED, "PUT", "/_snapshot/own/t", {"indices": "logs-files"})
        self.admin.refused(403, "cluster_block_exception", "POST", "/logs-files/_delete_by_query?q=*")
        self.admin.ok("PUT", "/_snapshot/own/files" + WAIT, {"indices": "logs-files"})
        restore = "POST", "/_snapshot/own/files/_restore" + WAIT, renamed("logs-files", "logs-files-2")
        self.ada.refused(403, DENIED, *restore)
        self.admin.ok(*restore)
        wait_until("the restored index is rebuilt", lambda: self.count("logs-files-2") == 1)
        self.ada.refused(403, DENIED, "GET", "/logs-files-2/_search")
        self.await_audit(user="root", operation="search:RestoreSnapshotTask", result="OK")

    def check_policies(self):
        self.bob.refused(403, DENIED, "POST", "/logs/_rollover")
        self.ada.refused(403, DENIED, "POST", "/logs/_rollover/other")
        self.ada.ok("PUT", f"{ISM}/policies/drop", policy({"delete": {}}, ism_template={"index_patterns": ["*-old"]}))
        self.ada.refused(403, DENIED, "POST", f"{ISM}/add/secret", {"policy_id": "drop"})
        for index in ("logs-old", "other-old"):
            self.admin.ok("PUT", f"/{index}?wait_for_active_shards=0")
        self.await_audit(user="ada", operation="search:PolicyAction", subject="logs-old", result="OK")
        self.await_audit(user="ada", operation="search:PolicyAction", subject="other-old", result="EACCES")
        self.assertEqual(self.admin.request("HEAD", "/logs-old").status, 404)
        wait_until("the failure is shown",
                   lambda: self.admin.ok("GET", f"{ISM}/explain/other-old")["other-old"]["action"]["failed"])
        wait_until("health shows it", lambda: b"search_lifecycle is failing" in self.node.get("/health")[1])
        self.assertEqual(self.admin.ok("POST", f"{ISM}/retry/other-old")["updated_indices"], 1)
        wait_until("root has deleted it", lambda: self.admin.request("HEAD", "/other-old").status == 404)
        wait_until("the warning ends", lambda: b"is failing" not in self.node.get("/health")[1])

        self.ok(self.root, "fs", "mkdir", "/files")
        self.admin.ok("PUT", "/_sources/logs-files-old", {"directory": "/files"})
        self.assertEqual(self.admin.ok("GET", f"{ISM}/explain/logs-files-old")["total_managed_indices"], 0)
        refused = self.admin.ok("POST", f"{ISM}/add/*-old", {"policy_id": "drop"})["failed_indices"]
        self.assertIn("without a wildcard", refused[0]["reason"])
        self.admin.ok("POST", f"{ISM}/add/logs-files-old", {"policy_id": "drop"})
        wait_until("the named index is deleted", lambda: self.admin.request("HEAD", "/logs-files-old").status == 404)

    def check_reindex(self):
        for request, body in [("POST /_reindex", copy("secret", "logs-2")), ("POST /_reindex", copy("logs", "secret")),
                              ("POST /secret/_delete_by_query?q=*", None), ("POST /secret/_update_by_query", None)]:
            self.bob.refused(403, DENIED, *request.split(), body)
        slow = ("POST", "/_reindex?wait_for_completion=false&requests_per_second=0.001",
                {"source": {"index": "logs", "size": 1}, "dest": {"index": "logs-2"}})
        task = self.ada.ok(*slow)["task"]
        self.assertEqual(self.bob.ok("GET", "/_tasks"), {"nodes": {}})
        for request in (f"GET /_tasks/{task}", f"POST /_tasks/{task}/_cancel"):
            self.bob.refused(403, DENIED, *request.split())
        wait_until("one batch is copied", lambda: self.ada.ok("GET", f"/_tasks/{task}")["task"]["status"]["created"])
        self.ok(self.root, "user", "set", "ada", "--policies=")
        self.admin.ok("POST", f"/_reindex/{task}/_rethrottle?requests_per_second=-1")
        result = self.admin.ok("GET", f"/_tasks/{task}" + WAIT)
        self.assertEqual((result["error"]["type"], result["task"]["status"]["created"]), (DENIED, 1))
        self.await_audit(user="ada", operation="search:ReindexTask", result="EACCES")
        self.await_audit(user="root", operation="search:Rethrottle", subject=task, result="OK")


if __name__ == "__main__":
    unittest.main(verbosity=2)
