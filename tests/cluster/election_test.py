"""Requests of a user other than root wait out an election inside the node, on every port. No client here retries."""
import concurrent.futures
import json
import os
import sys

import harness
from access_kit import AccessTest
from etcd_kit import Gateway, b64, serve_etcd_api
from harness import wait_until

sys.path += [os.path.join(harness.SOURCE_DIR, "tests", name) for name in ("s3", "search")]
from s3_kit import S3, start_with_s3  # noqa: E402
from search_kit import Search, basic, serve_search  # noqa: E402

BLOB = os.urandom(100_000)


class Election(AccessTest):
    """Each row gets a node and an unused name. Its write succeeds only once, so applying it twice fails the row."""

    def s3(self, node):
        return S3(node.s3_port, *self.key)

    def search(self, node):
        client = Search(node.search_port, Authorization=basic(*self.key))
        self.addCleanup(client.close)
        return client

    def etcd(self, node):
        client = Gateway(node.etcd_port)
        self.addCleanup(client.close)
        client.headers["Authorization"] = client.ok("auth/authenticate",
                                                    {"name": self.key[0], "password": self.key[1]})["token"]
        return client

    def http(self, node, method, path, body=None):
        status, content, _ = self.web(node, method, path, self.ada, body)
        self.assertLess(status, 300, f"{method} {path}: {content}")
        return content

    def row_s3_read(self, node, name):
        self.assertEqual(self.s3(node).get("bucket/kept").body, BLOB)

    def row_s3_write(self, node, name):
        self.s3(node).put(f"bucket/{name}", BLOB, if_none_match="*")

    def row_s3_new_bucket(self, node, name):
        self.s3(node).put(name)

    def row_search_query(self, node, name):
        found = self.search(node).ok("GET", "/kept/_search")
        self.assertEqual((found["_shards"]["failed"], found["hits"]["total"]["value"]), (0, self.documents))

    def row_search_get(self, node, name):
        self.assertTrue(self.search(node).ok("GET", "/kept/_doc/0")["found"])

    def row_search_refresh(self, node, name):
        self.assertGreater(self.search(node).ok("POST", "/written/_refresh")["_shards"]["successful"], 0)

    def row_search_write(self, node, name):
        self.assertEqual(self.search(node).ok("PUT", f"/written/_create/{name}", {})["_version"], 1)

    def row_search_catalog(self, node, name):
        self.assertIn(self.newest_alias, self.search(node).ok("GET", "/kept/_alias")["kept"]["aliases"])

    def row_search_catalog_change(self, node, name):
        self.search(node).ok("PUT", f"/_index_template/{name}?create=true", {"index_patterns": [name]})

    def row_search_health(self, node, name):
        self.search(node).ok("GET", "/_cat/health")

    def row_etcd(self, node, name):
        client = self.etcd(node)
        client.put(name, "value")
        self.assertEqual((client.get(name)["version"], client.get(name)["value"]), ("1", b64("value")))

    def row_console_file(self, node, name):
        self.http(node, "POST", f"/api/files/mkdir?path=/{name}")

    def row_console_table(self, node, name):
        self.http(node, "PUT", f"/api/tables/rows/row?key={name}&version=0", "value")

    def row_rest_read(self, node, name):
        self.http(node, "GET", "/cluster/groups")

    def row_rest_membership(self, node, name):
        if name.startswith("during"):
            self.http(node, "POST", f"/cluster/nodes/{self.victim.node_id}/drain")
            self.http(node, "DELETE", f"/cluster/nodes/{self.victim.node_id}/drain")

    def row_identities(self, node, name):
        self.http(node, "POST", f"/access/users/{name}", {})

    def row_status(self, node, name):
        self.assertIn("nodes", json.loads(self.http(node, "GET", "/status")))

    def row_native(self, node, name):
        self.ok({**self.ada, "SANDSTORE_SERVERS": node.address}, "fs", "mkdir", f"/native-{name}")

    def set_up_data(self, node):
        self.s3(node).put("bucket")
        self.s3(node).put("bucket/kept", BLOB)
        for index in ("kept", "written"):
            self.search(node).ok("PUT", f"/{index}", {"settings": {"number_of_replicas": 2}})
        self.http(node, "PUT", "/api/tables/rows")
        self.etcd(node).put("kept", "value")

    def change_search_data(self, node, number):
        """The other nodes have not read these changes, so an answer from their last copy would lack them."""
        search = self.search(node)
        for index in ("kept", "written"):
            search.await_green(index)
        search.ok("PUT", f"/kept/_doc/{number}?refresh=true", {})
        self.documents, self.newest_alias = number + 1, f"alias-{number}"
        search.ok("PUT", f"/kept/_alias/{self.newest_alias}")

    def test_no_request_fails_when_a_leader_is_killed(self):
        # Elections last longer than any single attempt inside a node.
        self.prepare(**{"election-timeout": "2100ms"})
        for node in self.nodes.nodes:
            node.flags["cluster-key-file"] = self.key_file
        start_with_s3(serve_search(serve_etcd_api(self.nodes)))
        self.ada = self.user("ada", "--role=admin")
        self.key = self.ada["SANDSTORE_ACCESS_KEY"], self.ada["SANDSTORE_SECRET_KEY"]
        self.set_up_data(self.nodes.nodes[0])
        rows = {name: getattr(self, name) for name in dir(self) if name.startswith("row_")}

        # Every node is killed once, whichever groups it leads.
        for number, victim in enumerate(self.nodes.nodes):
            self.victim = victim
            # The drain in the round before has taken replicas off its victim, and they must be back first.
            wait_until("the node may be stopped", lambda: self.victim.get("/health?maintenance")[0] == 200)
            self.change_search_data(self.victim, number)
            busy, idle = (node for node in self.nodes.nodes if node is not self.victim)
            with concurrent.futures.ThreadPoolExecutor(2 * len(rows)) as pool:
                calls = {(row, "in flight"): pool.submit(run, busy, f"before-{number}") for row, run in rows.items()}
                self.victim.kill()
                calls |= {(row, "later"): pool.submit(run, idle, f"during-{number}") for row, run in rows.items()}
            for (row, when), call in calls.items():
                with self.subTest(row=row, when=when, killed=self.victim.node_id):
                    call.result()
            wait_until("the killed node is back", self.victim.start().ready)


if __name__ == "__main__":
    harness.main()
