"""Founders and later nodes with one command line: joining, votes, removal and return, and zones."""
import json
import os
import shutil

from harness import PATIENCE_S, SANDSTORE, ClusterTest, Node, clean_environment, main, run, wait_until

FOUNDERS = ["node-1", "node-2", "node-3"]


def service_links(service, ports):
    """The variables that Kubernetes sets for a Service."""
    first = next(iter(ports.values()))
    links = {"SERVICE_HOST": "10.96.0.7", "SERVICE_PORT": str(first), "PORT": f"tcp://10.96.0.7:{first}"}
    for name, port in ports.items():
        links |= {f"SERVICE_PORT_{name}": str(port), f"PORT_{port}_TCP": f"tcp://10.96.0.7:{port}",
                  f"PORT_{port}_TCP_ADDR": "10.96.0.7", f"PORT_{port}_TCP_PORT": str(port),
                  f"PORT_{port}_TCP_PROTO": "tcp"}
    return {f"{service}_{name}": value for name, value in links.items()}


LINKS = {**service_links("SANDSTORE", {"NATIVE": 8080, "HTTP": 9400}), **service_links("SANDSTORE_S3", {"S3": 9000}),
         **service_links("SANDSTORE_BASE", {"HTTP": 80}), **service_links("METRICS", {"HTTP": 9090})}


class Joining(ClusterTest):
    def ok(self, cluster, *arguments):
        done = cluster.sandstore(*arguments)
        self.assertEqual(done.returncode, 0, f"{arguments}: {done.stderr.decode()}")
        return done

    def await_members(self, cluster, voters, learners=(), hosts=()):
        def have_settled():
            members = (cluster.nodes[0].status() or {}).get("configuration") or {}
            return [members.get(role, []) for role in ("voters", "learners", "hosts")] == [
                list(voters), list(learners), list(hosts)]
        wait_until(f"the members are {voters}, {learners}, {hosts}", have_settled, 2 * PATIENCE_S)

    def test_unlisted_nodes_join_by_their_roles_and_return_after_removal(self):
        cluster = self.cluster(size=3)
        founders = cluster.peers()
        later = {name: Node(cluster, name) for name in ("node-4", "node-5", "node-6", "data-1")}
        later["data-1"].flags["roles"] = "data"
        cluster.nodes += later.values()
        for node, zone in zip(cluster.nodes, "aaabcaa", strict=True):
            node.flags.update({"peers": founders, "zone": zone, "rack": "r1", "repair-interval": "1s"})
            node.env = clean_environment(**LINKS)
        third = cluster.nodes[2]
        third.flags["rejoin-removed"] = "true"

        later["node-4"].start()
        wait_until("it waits for the founders", lambda: "--peers does not name node-4" in later["node-4"].log())
        for node in (*cluster.nodes[:3], later["node-5"], later["data-1"]):
            node.start()
        five = [*FOUNDERS, "node-4", "node-5"]
        self.await_members(cluster, five, hosts=["data-1"])
        later["node-6"].start()
        self.await_members(cluster, five, hosts=["data-1", "node-6"])
        for node in cluster.nodes:
            wait_until(f"{node.node_id} is ready", node.ready)
            self.assertNotIn("environment variable", node.log())
        status = run([SANDSTORE, "status"], env=clean_environment(SANDSTORE_SERVERS=cluster.servers(), **LINKS))
        self.assertEqual((status.returncode, status.stderr), (0, b""))

        content = os.urandom(100_000)
        cluster.put("/file", content)
        self.ok(cluster, "kv", "put", "--table=jobs", "key", "value")

        def nodes_of_table():
            groups = json.loads(self.ok(cluster, "cluster", "groups", "--json").stdout)
            return {replica["node"] for group in groups if group["kind"] == "table" for replica in group["replicas"]}
        wait_until("the table is in every zone", lambda: nodes_of_table() >= {"node-4", "node-5"})

        # Removed while running, while down, and without a vote.
        later["node-5"].kill()
        down = next(node for node in cluster.status()["nodes"] if node["id"] == "node-5")
        self.assertEqual((down["up"], down["zone"], down["rack"]), (False, "c", "r1"))
        for name in ("node-5", "node-4", "node-6", "data-1"):
            self.ok(cluster, "cluster", "remove", name)
        wait_until("it knows", lambda: b"joins again when it restarts" in later["node-4"].get("/readyz")[1])
        self.ok(cluster, "cluster", "remove", "node-3")
        self.await_members(cluster, FOUNDERS[:2])

        for node in (third, *later.values()):
            node.kill()
        for node in (third, later["node-4"], later["node-5"], later["data-1"]):
            node.start()
        self.await_members(cluster, five, hosts=["data-1"])
        self.ok(cluster, "cluster", "remove", "node-3")
        third.kill()
        shutil.rmtree(third.data_dir)
        third.start()
        self.await_members(cluster, five, hosts=["data-1"])
        shutil.rmtree(later["node-6"].data_dir)
        later["node-6"].start()
        self.await_members(cluster, five, hosts=["data-1", "node-6"])
        wait_until("the cluster is healthy", lambda: cluster.nodes[0].get("/health")[0] == 200, 2 * PATIENCE_S)

        # A restart does not undo an operator's decision.
        self.ok(cluster, "cluster", "demote", "node-4")
        later["node-4"].kill()
        later["node-4"].start()
        wait_until("it is ready", later["node-4"].ready)
        self.assertEqual(cluster.cat("/file"), content)
        self.assertEqual(self.ok(cluster, "kv", "get", "--table=jobs", "key").stdout.strip(), b"value")
        self.await_members(cluster, [*FOUNDERS, "node-5"], ["node-4"], ["data-1", "node-6"])


if __name__ == "__main__":
    main()
