"""Authentication, permissions, rate limits, the audit log and TLS of the search API."""
import json
import ssl
import unittest

from search_kit import Search, basic, ndjson, serve_search, wait_until

# isort: split
from access_kit import AccessTest

DENIED = "security_exception"


def allow(actions, *indices, effect="Allow"):
    return {"Effect": effect, "Action": actions, "Resource": [f"arn:aws:search:::{index}" for index in indices] or "*"}


class Access(AccessTest):
    def setUp(self):
        self.prepare(size=1)
        self.node, folder = self.nodes.nodes[0], self.nodes.folder
        self.ok({}, "cert", "ca", f"--dir={folder}")
        self.ok({}, "cert", "node", "--node-id=node-1", "--hosts=127.0.0.1", f"--dir={folder}")
        self.node.flags.update({"cluster-key-file": self.key_file, "audit-file": f"{self.node.data_dir}.audit",
                                "tls": "required", "tls-ca": f"{folder}/ca.crt", "tls-cert": f"{folder}/node-1.crt",
                                "tls-key": f"{folder}/node-1.key"})
        self.root["SANDSTORE_TLS_CA"] = f"{folder}/ca.crt"
        self.tls = ssl.create_default_context(cafile=f"{folder}/ca.crt")
        serve_search(self.nodes).start()
        self.admin = self.client(self.root).await_ready()

    def client(self, who):
        client = Search(self.node.search_port, self.tls,
                        Authorization=basic(who["SANDSTORE_ACCESS_KEY"], who["SANDSTORE_SECRET_KEY"]))
        self.addCleanup(client.close)
        return client

    def user_with(self, name, *statements):
        policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
        self.ok(self.root, "policy", "add", name, "-", input=policy.encode())
        return self.client(self.user(name, f"--policies={name}"))

    def test_strangers_plain_http_and_web_pages_are_refused(self):
        key = self.root["SANDSTORE_ACCESS_KEY"]
        for credentials in [None, basic(key, "wrong"), "Basic !", "AWS4-HMAC-SHA256 x"]:
            response = self.admin.request("GET", "/", Authorization=credentials)
            self.assertEqual((response.status, response.body["error"]["type"]), (401, DENIED))
            self.assertRegex(response.headers["WWW-Authenticate"], "^Basic ")
        self.admin.ok("GET", "/", Authorization=f"Bearer {key}:{self.root['SANDSTORE_SECRET_KEY']}")
        for headers in [{"Origin": "https://example.com"}, {"Sec_Fetch_Site": "cross-site"},
                        {"User_Agent": "Mozilla/5.0", "Referer": "http://example.com/"}]:
            self.admin.refused(403, DENIED, "GET", "/", **headers)
        plain = Search(self.node.search_port)
        self.addCleanup(plain.close)
        self.assertIn("only HTTPS", plain.refused(403, DENIED, "GET", "/"))
        self.await_audit(operation="login", result="EPERM")

    def test_permissions_hold_for_each_concrete_index(self):
        ada = self.user_with("ada", allow(["search:Read", "search:Write"], "logs-*"),
                             allow("search:*", "logs-private", effect="Deny"))
        self.admin.ok("PUT", "/payroll", {"aliases": {"logs-trap": {}}})
        self.admin.load("payroll", {1: {"salary": 1}})
        ada.ok("GET", "/")
        ada.load("logs-1", {1: {"line": 1}})
        self.admin.ok("PUT", "/logs-1/_alias/current")
        ada.ok("GET", "/current/_doc/1")
        for request in ["GET /payroll/_doc/1", "GET /logs-trap/_doc/1", "GET /absent/_doc/1", "GET /logs-trap/_search",
                        "PUT /logs-trap/_doc/1", "PUT /logs-private/_doc/1", "POST /payroll/_update/1",
                        "DELETE /logs-1", "GET /_cluster/health", "PUT /_template/t", "PUT /_scripts/s",
                        "GET /_scripts/s", "DELETE /_scripts/s", "POST /_scripts/painless/_execute"]:
            with self.subTest(request=request):
                ada.refused(403, DENIED, *request.split(), "{" if request[0] == "P" else None)
        self.assertEqual([hit["_index"] for hit in ada.ok("GET", "/_search")["hits"]["hits"]], ["logs-1"])
        items = ada.ok("POST", "/_bulk", ndjson(*({"delete": {"_index": index, "_id": "1"}}
                                                  for index in ("logs-trap", "logs-1"))))["items"]
        self.assertEqual([item["delete"]["status"] for item in items], [403, 200])
        docs = ada.ok("POST", "/_mget", {"docs": [{"_index": index, "_id": "1"} for index in ("payroll", "logs-1")]})
        self.assertEqual([doc.get("error", {}).get("type") for doc in docs["docs"]], [DENIED, None])
        ada.ok("PUT", "/logs-3/_doc/1?refresh=true", {})
        ada.refused(403, DENIED, "POST", "/_reindex",
                    {"source": {"index": "logs-3"}, "dest": {"index": "logs-4"}, "script": "ctx._index = 'payroll'"})
        self.assertEqual(self.admin.ok("GET", "/payroll/_source/1"), {"salary": 1})
        self.await_audit(user="ada", operation="search:Bulk", resource="arn:aws:search:::logs-1", result="OK")
        self.await_audit(user="ada", operation="search:Bulk", resource="arn:aws:search:::payroll", result="EACCES")
        self.await_audit(user="ada", operation="search:Get", action="search:Read", subject="payroll", result="EACCES")

        def body_after_revocation():
            yield ndjson({"index": {"_id": "late"}}).encode()
            self.ok(self.root, "user", "set", "ada", "--policies=")
            yield b"{}\n"
        late = ada.request("POST", "/logs-1/_bulk", body_after_revocation())
        self.assertIn(DENIED, late.raw.decode())
        self.assertEqual(self.admin.request("GET", "/logs-1/_doc/late").status, 404)

    def test_a_rate_limit_gives_429(self):
        bob = self.user_with("bob", allow("search:MonitorCluster"))
        bob.ok("GET", "/_cluster/health")
        self.ok(self.root, "limit", "add", "api:search", "--requests=1")
        limited = wait_until("bob is limited", lambda: (found := bob.request("GET", "/")).status == 429 and found)
        self.assertEqual(limited.body["error"]["type"], "rejected_execution_exception")
        self.assertGreater(int(limited.headers["Retry-After"]), 0)


if __name__ == "__main__":
    unittest.main(verbosity=2)
