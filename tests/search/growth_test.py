"""A node that began alone, under a loopback address, grows into a cluster whose nodes and clients reach it by another
address. The suite has a network namespace of its own, in which that loopback address leads nowhere."""
import contextlib
import ctypes
import http.client
import os
import subprocess

from overload_kit import SERVICES, Overload

# isort: split
import harness
from etcd_kit import serve_etcd_api
from harness import ClusterTest, Node, free_port, wait_until
from search_kit import serve_search

CLONE_NEWNET = 0x40000000
HOST = "192.0.2.1"
CONTENT = os.urandom(100_000)


class Growth(ClusterTest):
    def setUp(self):
        if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
            self.skipTest("needs a network namespace")
        for command in ("link set lo up", f"address add {HOST} dev lo"):
            subprocess.run(["ip", *command.split()], check=True)
        self.nodes = self.cluster(size=1)
        self.first = self.nodes.nodes[0]
        self.first.flags["peers"] = f"node-1={self.first.address}"
        self.first.address = f"{HOST}:{self.first.port}"
        self.clients = Overload(self.nodes)
        self.clients.start_nodes()
        self.clients.s3().put("light")
        self.clients.s3().put("light/early", CONTENT)

    def join(self, name, **flags):
        node = Node(self.nodes, name, **{key: value for key, value in self.first.flags.items() if "root" in key})
        node.address, node.s3_port = f"{HOST}:{node.port}", free_port()
        node.flags.update({"s3-listen": f"127.0.0.1:{node.s3_port}", **flags})
        self.nodes.nodes, earlier = [node], self.nodes.nodes
        serve_etcd_api(serve_search(self.nodes)).nodes = [*earlier, node]
        wait_until(f"{name} is ready", node.start().ready)

    def ok(self, *words):
        done = self.nodes.sandstore(*words)
        self.assertEqual(done.returncode, 0, (words, done.stdout, done.stderr))
        return done.stdout

    def use_commands(self):
        self.nodes.put("/file", CONTENT)
        self.assertEqual(self.nodes.cat("/file"), CONTENT)
        self.ok("kv", "put", "--table=light", "key", "value")
        self.ok("backup", "create", f"{self.nodes.folder}/backup")

    def test_a_client_on_another_machine_uses_the_single_node(self):
        self.use_commands()
        self.ok("fsck")

    def test_clients_that_discover_nodes_get_addresses_that_they_can_reach(self):
        node = self.first
        node.terminate()
        node.flags.update({"etcd-api-listen": f":{node.etcd_port}", "search-listen": f":{node.search_port}"})
        wait_until("the node is ready", node.start().ready)
        for port, method, path in ((node.etcd_port, "POST", "/v3/cluster/member/list"),
                                   (node.search_port, "GET", "/_nodes/http")):
            with contextlib.closing(http.client.HTTPConnection(HOST, port)) as client:
                client.request(method, path)
                self.assertIn(f"{HOST}:{port}", client.getresponse().read().decode())

    def test_every_interface_works_on_every_node_whichever_leads(self):
        self.assertEqual(self.clients.console().send("PUT /api/tables/light")[0], 200)
        for name in ("node-2", "node-3"):
            self.join(name, peers=f"node-1={self.first.address}")
        wait_until("all nodes vote", lambda: len(self.first.status()["configuration"]["voters"]) == 3)
        for leader in (self.nodes.nodes[1], self.first):
            self.ok("cluster", "transfer", leader.node_id)
            for node in self.nodes.nodes:
                self.clients.serving = [node]
                self.clients.s3().put(f"light/{leader.node_id}-{node.node_id}", CONTENT)
                for service in SERVICES:
                    getattr(self.clients, f"use_{service}")(node.node_id * 2000)
            self.use_commands()
        wait_until("the first node may stop", lambda: self.first.get("/health?maintenance")[0] == 200,
                   3 * harness.PATIENCE_S)
        self.first.kill()
        s3 = self.clients.s3()
        self.assertEqual(sum(s3.get(f"light/{key}").body == CONTENT for key in s3.keys("light")), 7)

    def test_a_data_node_learns_a_usable_address_from_the_log(self):
        self.join("data-1", roles="data,coordination", masters=self.first.address, peers="")
        self.assertEqual(self.clients.s3(1).get("light/early").body, CONTENT)


if __name__ == "__main__":
    harness.main()
