"""What an orchestrator calls: `cluster scale-down`, /readyz?rollout and `health --wait`."""
import http.client
import json
import os
import shutil

from etcd_kit import b64
from harness import PATIENCE_S, ClusterTest, Node, main, wait_until
from interfaces_kit import Clients, start_with_all_interfaces


class ScaleDown(ClusterTest):
    def test_the_highest_nodes_leave_and_a_restarted_node_holds_the_rollout(self):
        flags = {"voters": "3", "repair-interval": "500ms"}
        cluster = self.cluster(size=0)
        founders = [Node(cluster, name, **flags) for name in ("set-0", "set-3", "set-10")]
        cluster.nodes = founders
        peers = cluster.peers()
        cluster.nodes = founders + [Node(cluster, name, **flags) for name in ("set-1", "set-a-7")]
        for node in cluster.nodes:
            node.flags["peers"] = peers
        cluster.start()
        first, _, _, second, other = cluster.nodes
        for node in cluster.nodes:
            wait_until(f"{node.node_id} is ready", node.ready)
        files = {f"/file-{number}": os.urandom(20_000) for number in range(8)}
        for path, content in files.items():
            cluster.put(path, content)

        def health(node, *options):
            return cluster.sandstore("health", f"--http=127.0.0.1:{node.http_port}", *options, timeout=2 * PATIENCE_S)

        for words, status, why in [(["set"], 2, "NAME=REPLICAS"), (["set=-1"], 2, "NAME=REPLICAS"),
                                   (["set=0"], 1, "no voter would remain; nothing was changed")]:
            done = cluster.sandstore("cluster", "scale-down", *words)
            self.assertEqual(done.returncode, status, words)
            self.assertIn(why, done.stderr.decode())
        for said in ("set-10 is no longer a member", "no member is beyond"):
            done = cluster.sandstore("cluster", "scale-down", "set=2", "none=0", "--json", timeout=4 * PATIENCE_S)
            self.assertEqual(done.returncode, 0, done.stderr.decode())
            self.assertIn(said, done.stderr.decode())
            members = json.loads(done.stdout)["configuration"]
            self.assertEqual((members["voters"], members["hosts"]), (["set-0", "set-1", "set-a-7"], []))
        for node in founders[1:]:
            node.kill()
        cluster.nodes = [first, second, other]
        for path, content in files.items():
            self.assertEqual(cluster.cat(path), content)

        wait_until("a rollout may pass set-0", lambda: first.get("/readyz?rollout")[0] == 200)
        other.kill()
        wait_until("set-a-7 is missed", lambda: b"set-a-7 is down" in second.get("/readyz?rollout")[1])
        wait_until("set-0, which has passed once, is ready", lambda: first.get("/readyz?rollout")[0] == 200)
        self.assertEqual(health(second, "--maintenance", "--delay=10ms", "--wait=300ms").returncode, 1)
        other.start()
        self.assertEqual(health(second, "--maintenance", f"--wait={PATIENCE_S:.0f}s").returncode, 0)
        wait_until("a rollout may pass set-1", lambda: second.get("/readyz?rollout")[0] == 200)

    def test_the_helm_charts_pods_return_with_a_kept_or_a_new_volume(self):
        cluster = self.cluster(size=0)
        flags = {"rejoin-removed": "true", "repair-interval": "500ms"}
        pods = [Node(cluster, f"set-{number}", **flags) for number in range(5)]
        cluster.nodes = pods[:3]
        for pod in pods:
            pod.flags["peers"] = cluster.peers()
        cluster.nodes = pods
        cluster.start()

        def await_voters(count):
            wait_until(f"{count} voters", lambda: count == len(
                ((pods[0].status() or {}).get("configuration") or {}).get("voters", [])), 2 * PATIENCE_S)
        await_voters(5)
        content = os.urandom(20_000)
        cluster.put("/file", content)
        cluster.sandstore("cluster", "scale-down", "set=2", "--shrink", timeout=4 * PATIENCE_S, check=True)
        await_voters(2)
        for pod in pods[2:]:
            pod.kill()
        shutil.rmtree(pods[4].data_dir)
        for pod in pods[2:]:
            pod.start()
        await_voters(5)
        self.assertEqual(cluster.cat("/file"), content)

    def test_clients_that_know_only_a_removed_node_reach_the_cluster(self):
        cluster = self.cluster(size=0)
        pods = [Node(cluster, f"set-{number}", voters="3", **{"repair-interval": "500ms"}) for number in range(4)]
        cluster.nodes = pods[:3]
        for pod in pods:
            pod.flags["peers"] = cluster.peers()
        cluster.nodes = pods
        cluster.start()
        for pod in pods:
            wait_until(f"{pod.node_id} is ready", pod.ready)
        self.assertEqual(cluster.status()["configuration"]["hosts"], ["set-3"])
        cluster.sandstore("cluster", "scale-down", "set=2", "--shrink", timeout=4 * PATIENCE_S, check=True)

        for pod in pods[2:]:
            wait_until(f"{pod.node_id} knows no leader",
                       lambda pod=pod: b"[-] leader" in pod.get("/readyz?verbose=1")[1])
            only, content = f"--servers={pod.address}", os.urandom(20_000)
            cluster.sandstore("fs", "put", "-", f"/{pod.node_id}", only, input=content, check=True)
            self.assertEqual(cluster.sandstore("fs", "cat", f"/{pod.node_id}", only).stdout, content)
            cluster.sandstore("kv", "put", "last", pod.node_id, only, check=True)
            self.assertEqual(cluster.sandstore("kv", "get", "last", only).stdout.decode().strip(), pod.node_id)

    def test_the_http_apis_of_a_removed_node_serve_current_data_and_permissions(self):
        def write(clients, value):
            clients.s3.put("live/key", value.encode())
            clients.etcd.put("key", value)
            clients.search.load("live", {1: {"text": value}})
            clients.search.load(value, {1: {}})

        cluster = start_with_all_interfaces(self.cluster(size=4, **{"repair-interval": "500ms"}))
        member, removed = (self.enterContext(Clients(node)) for node in cluster.nodes[::3])
        removed.search.await_ready()
        removed.etcd.await_healthy()
        removed.s3.put("live")
        write(removed, "old")
        public = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::live/*"}
        removed.s3.ok("PUT", "live", {"policy": ""}, json.dumps({"Statement": [public]}).encode())
        self.assertEqual(removed.s3.send("GET", "/live/key").body, b"old")
        watch = self.enterContext(removed.etcd.watch({"create_request": {"key": b64("key")}}))
        watch.next()

        cluster.sandstore("cluster", "remove", "node-4", timeout=4 * PATIENCE_S, check=True)
        wait_until("node-4 knows that it is removed",
                   lambda: b"removed from the cluster" in cluster.nodes[3].get("/readyz?verbose=1")[1])
        write(member, "new")
        member.s3.ok("DELETE", "live", {"policy": ""})
        member.search.ok("DELETE", "/old")

        self.assertEqual(removed.s3.ok("GET", "live/key").body, b"new")
        self.assertEqual(removed.s3.send("GET", "/live/key").status, 403)
        self.assertEqual(removed.etcd.ok("kv/range", {"key": b64("key")})["kvs"][0]["value"], b64("new"))
        self.assertEqual(watch.next()["events"][0]["kv"]["value"], b64("new"))
        self.assertEqual(removed.search.ok("GET", "/live/_search")["hits"]["hits"][0]["_source"], {"text": "new"})
        self.assertEqual(removed.search.ok("GET", "/_cat/indices?h=index&s=index").split(), ["live", "new"])

    def test_any_node_may_be_stopped_once_a_restarted_leader_has_passed_the_rollout_check(self):
        cluster = self.cluster(**{"repair-interval": "10s"}).start()
        leader = cluster.await_ready()
        cluster.put("/file", os.urandom(20_000))
        leader.terminate()
        leader.start()
        wait_until("a rollout may pass the former leader", lambda: leader.get("/readyz?rollout")[0] == 200)

        def assert_any_may_stop():
            for node in cluster.nodes:
                code, why = node.get("/health?maintenance")
                self.assertEqual(code, 200, why)
        assert_any_may_stop()
        # The entry that records a node's start can come this late. Like this one, it concerns no data.
        index = cluster.status()["configuration"]["index"]
        connection = http.client.HTTPConnection("127.0.0.1", leader.http_port, timeout=PATIENCE_S)
        self.addCleanup(connection.close)
        connection.request("POST", "/cluster/shrink")
        self.assertEqual(connection.getresponse().status, 200)
        assert_any_may_stop()
        self.assertGreater(cluster.status()["configuration"]["index"], index)


if __name__ == "__main__":
    main()
