"""The cluster API, each answer of which is held against /openapi.json."""
import json
import re
import urllib.request

from openapi import OpenApi
from s3_kit import MIB, S3, start_with_s3, wait_until

# isort: split
import harness
from access_kit import AccessTest


class WithApi(AccessTest):
    def begin(self, identities=True, **options):
        self.prepare(**options)
        for node in self.nodes.nodes if identities else ():
            node.flags.update({"cluster-key-file": self.key_file, "audit-file": f"{node.data_dir}.audit"})
        self.node = start_with_s3(self.nodes).nodes[0]
        self.api = OpenApi(self.node.get("/openapi.json")[1], "/cluster/", "/access/")
        self.s3 = S3(self.node.s3_port)
        self.s3.put("photos")

    def call(self, line, wanted=200, body=None, who=None, again=(), **headers):
        """Repeats the request while its status is in `again`."""
        method, path = line.split()

        def answered():
            status, text, _ = self.web(self.node, method, path, self.root if who is None else who, body, **headers)
            self.api.check(method, path, status, json.loads(text))
            return (status not in again or status == wanted) and (status, json.loads(text))
        status, value = wait_until(line, answered)
        self.assertEqual(status, wanted, value)
        return value


class Api(WithApi):
    def test_every_call_does_what_the_document_says(self):
        self.begin(size=4, copies=2)
        for number in range(8):
            self.s3.put(f"photos/{number}", bytes([number]) * MIB)
        self.look_around()
        self.begin_and_end_jobs()
        self.keep_records()
        self.choose_tolerance()
        self.take_nodes_out()
        self.assertTrue(all(self.s3.get(f"photos/{number}").body == bytes([number]) * MIB for number in range(8)))
        self.assertEqual(self.api.unseen, {("post", "/access/temporary-keys")})  # See people_test.py.
        with open(f"{harness.SOURCE_DIR}/services/api/cluster_api.cc") as file:
            for method, path in re.findall(r'\{"([A-Z]+)", "(/\S+)",', file.read()):
                self.api.check(method, path, 400, {"error": ""})

    def choose_tolerance(self):
        self.assertEqual(self.call("GET /cluster/tolerate")["tolerate"], 0)
        self.call("POST /cluster/tolerate/4", 404)
        self.assertEqual(self.call("POST /cluster/tolerate/1", 202, again=(503,)),
                         {"tolerate": 1, "chosen": True, "metadata_replicas": 3, "voters": 4})

    def look_around(self):
        wait_until("all is well", lambda: self.call("GET /cluster/health")["status"] == "healthy")
        wait_until("chunks count", lambda: self.call("GET /cluster/metrics/storage")["total"]["chunks"] >= 16)
        self.assertEqual(self.call("GET /cluster/metrics")["nodes"], len(self.call("GET /cluster/nodes")))
        overview = self.await_field("GET /cluster/overview", "nodes_up", 4)
        self.assertGreater(overview["capacity"]["free_bytes"], 0)
        self.call("POST /cluster/repair", 202)
        self.s3.ask("GET", "photos/none")
        wait_until("the miss has a record", lambda: self.call("GET /cluster/requests")["requests"])
        self.assertEqual(self.call("GET /cluster/metrics/nodes/node-2")["id"], "node-2")
        self.assertEqual([group["kind"] for group in self.call("GET /cluster/groups")], ["files", "table", "table"])
        self.assertEqual(self.call("GET /cluster/buckets")[0]["name"], "photos")
        self.assertEqual(self.call("GET /cluster/buckets/photos")["bytes"], 8 * MIB)
        wait_until("the size is reported", lambda: self.call("GET /cluster/usage")["buckets"][0]["bytes"] == 8 * MIB)
        wait_until("both ranges are compared", lambda: self.call("POST /cluster/compare")["groups"] == 2)
        self.assertEqual(self.call("GET /cluster/metrics/replication")["ranges"]["differences"], [])
        url = self.call("POST /cluster/presign", body={"bucket": "photos", "key": "0"})["url"]
        self.assertTrue(urllib.request.urlopen(url).read() == bytes(MIB))
        self.s3.put("photos/open", x_amz_acl="public-read")
        self.assertEqual(S3(self.s3.port, key=None).ask("GET", "photos/open", {"x-sandstore-page": 1}).status, 403)
        for body in ([], {}, {"bucket": 1}, *({"bucket": "photos", name: -1} for name in ("expires_s", "query", "x"))):
            self.call("POST /cluster/presign", 400, body)
        for line in ("GET /cluster/nodes/x", "POST /cluster/nodes/x/drain", "GET /cluster/buckets/x",
                     "DELETE /cluster/jobs/x"):
            self.call(line, 404)

    def await_field(self, line, name, value):
        """Returns the first response in which the field has that value."""
        return wait_until(f"{name} is {value}", lambda: (found := self.call(line))[name] == value and found)

    def await_remedies(self, kind):
        return wait_until(f"the overview has a problem of kind {kind}", lambda: [
            action["path"] for problem in self.call("GET /cluster/overview")["problems"] if problem["kind"] == kind
            for action in problem["actions"]])

    def begin_and_end_jobs(self):
        self.call("POST /cluster/rebalance", 400, {"dry_run": True})
        self.call("POST /cluster/rebalance", 202)
        self.call("POST /cluster/rebalance/cancel")
        self.assertFalse(self.call("GET /cluster/rebalance/status")["active"])
        job = self.call("POST /cluster/maintenance/enable")["job"]
        self.assertEqual(self.call("GET /cluster/jobs"), [job])
        self.assertIn("/cluster/maintenance/disable", self.await_remedies("maintenance"))
        self.call(f"DELETE /cluster/jobs/{job['id']}")
        self.assertFalse(self.call("GET /cluster/maintenance/status")["active"])
        self.call("POST /cluster/maintenance/disable")

    def keep_records(self):
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}
        self.call("POST /access/users/ada", 201, {"role": "reader"})
        self.call("GET /access/whoami")
        self.assertEqual(len(self.call("GET /access/members")), 4)
        self.call("POST /access/tokens", 400, {"ttl_seconds": 0})
        token = self.call("POST /access/tokens", 201, {"ttl_seconds": 600})
        self.assertEqual(self.call("GET /access/tokens"), [{"id": token["id"], "expires": token["expires"]}])
        self.call(f"DELETE /access/tokens/{token['id']}")
        self.assertEqual(self.call("GET /access/endpoints"),
                         {"http_address": f"127.0.0.1:{self.node.http_port}",
                          "s3_url": f"http://127.0.0.1:{self.node.s3_port}", "s3_region": "us-east-1"})
        self.call("POST /access/import", 200, {"records": {"users/ada": {"role": "reader"}}, "dry_run": False})
        self.call("POST /access/import", 400, {"records": []})
        for path, record in ("users/root", {}), ("users/eve", 7), ("keys/K", {"user": "eve", "secret": "s"}):
            self.call("POST /access/import", 409, {"records": {path: record}, "dry_run": False})
        first = self.call("POST /access/keys", 201, {"user": "ada"})
        ada = {"SANDSTORE_ACCESS_KEY": first["name"], "SANDSTORE_SECRET_KEY": first["secret"]}
        second = self.call("POST /access/own-keys", 201, who=ada)["name"]
        self.assertEqual(len(self.call("GET /access/own-keys", who=ada)), 2)
        self.call(f"DELETE /access/own-keys/{second}", who=ada)
        for path, body in (("users/bob", {"uid": 7}), ("groups/staff", {"gid": 7}), ("keys", {"user": "ada"}),
                           ("keys/chosen", {"user": "ada", "secret": "a chosen one", "expires": "2999-01-01"}),
                           ("providers/sso", {"issuer": "https://127.0.0.1:1", "audiences": ["store"]}),
                           ("policies/all", {"document": policy}), ("limits/api:kv", {"requests": 5})):
            kind, name = path.split("/")[0], self.call(f"POST /access/{path}", 201, body)["name"]
            for method in ("GET", "DELETE") if kind == "providers" else ():
                self.assertEqual(self.call(f"{method} /access/{path}/users")["removable"], 0)
            self.assertIn(self.call(f"GET /access/{kind}/{name}"), self.call(f"GET /access/{kind}"))
            for method in ("PUT", "PATCH", "DELETE"):
                self.call(f"{method} /access/{kind}/{name}", body=body)

    def take_nodes_out(self):
        leader = self.nodes.node(wait_until("one leads", lambda: self.call("GET /cluster/status")["leader"]))
        self.node, other, _ = (node for node in self.nodes.nodes if node is not leader)
        self.s3, path = S3(self.node.s3_port), f"/cluster/nodes/{other.node_id}"
        self.call(f"DELETE {path}", 409)
        self.assertEqual(self.call(f"GET {path}")["drain_warnings"], [], "three nodes remain")
        self.assertEqual(self.call(f"POST {path}/drain", 202)["warnings"], [])
        self.assertEqual(self.call(f"DELETE {path}/drain")["state"], "active")
        self.call(f"POST {path}/drain", 202)
        self.assertEqual(self.await_field(f"GET {path}", "state", "drained")["remaining"], {"chunks": 0, "ranges": 0})
        self.assertEqual(self.await_remedies("drained"), [path, f"{path}/drain"])
        self.call(f"DELETE {path}", again=(409,))  # A new leader must first count the node's chunks itself.
        warnings = self.call(f"POST /cluster/nodes/{leader.node_id}/decommission", 202)["warnings"]
        self.assertIn("the root group: 2 of 3 voters", warnings[0])
        wait_until("two are left", lambda: len(self.call("GET /cluster/status")["configuration"]["voters"]) == 2)
        self.assertIn("/cluster/shrink", self.await_remedies("under_replicated"))
        self.call("POST /cluster/shrink")
        other.kill()
        leader.kill()

    def test_rights_limits_and_the_audit_log_apply(self):
        self.begin(size=1)
        reader, operator = self.user("ada", "--role=reader"), self.user("bob", "--role=operator")
        for method, pattern in sorted(self.api.unseen):
            line = f"{method.upper()} {re.sub('{.*}', 'node-1', pattern)}"
            self.call(line, 401, who={})
            if method != "get" and "presign" not in pattern and "own-keys" not in pattern:
                self.call(line, 403, who=reader)
        self.call("POST /cluster/nodes/node-1/decommission", 403, who=operator)
        self.call("POST /cluster/nodes/node-1/drain", 409, who=operator)
        self.call("POST /cluster/maintenance/enable", who=operator)
        self.await_audit(user="bob", subject="/cluster/maintenance/enable", result="OK")
        self.await_audit(user="bob", subject="/cluster/nodes/node-1/drain", result="EINVAL")
        self.assertEqual(harness.http_get(self.call("POST /cluster/presign", 200, {"bucket": "photos"},
                                                    reader)["url"], harness.PATIENCE_S)[0], 403)
        self.ok(self.root, "limit", "add", "api:cluster", "--requests=1")
        wait_until("she is slowed down", lambda: self.web(self.node, "GET", "/cluster/jobs", reader)[0] == 429)

    def test_in_maintenance_a_node_that_is_away_gets_no_successor(self):
        self.begin(identities=False, size=4, **{"repair-delay": "1s"})
        for number in range(12):
            self.s3.put(f"photos/{number}", bytes(100_000), x_sandstore_consistency="all")
        self.call("POST /cluster/maintenance/enable", 403, Origin="http://elsewhere.test")
        self.call("POST /cluster/maintenance/enable")

        def replicas():
            return [each["node"] for group in self.call("GET /cluster/groups")[1:] for each in group["replicas"]]

        def copies():
            return self.call("GET /cluster/status").get("copies", {"rounds": 0, "nodes": []})

        def places():
            return sum(line["places"] for line in copies()["nodes"] if line["id"] == away)
        away = max(("node-2", "node-3", "node-4"), key=replicas().count)
        self.nodes.node(away).kill()
        before = copies()["rounds"]
        wait_until("the delay is over", lambda: copies()["rounds"] > before + 2)
        self.assertTrue(away in replicas() and wait_until("it has its chunks", places))
        wait_until("the health names it", lambda: "maintenance mode is on" in str(self.call("GET /cluster/health")))
        self.call("POST /cluster/maintenance/disable")
        wait_until("it has successors", lambda: away not in replicas() and places() == 0)


if __name__ == "__main__":
    harness.main()
