"""Founders and later nodes with one command line: joining, votes, removal and return, and zones."""
import json
import os
import re
import shutil

from harness import PATIENCE_S, SANDSTORE, ClusterTest, Node, clean_environment, free_port, main, run, wait_until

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
        wait_until("it knows", lambda: b"cluster add node-4" in later["node-4"].get("/readyz")[1])
        self.ok(cluster, "cluster", "remove", "node-3")
        wait_until("it knows", lambda: b"joins again when it restarts" in third.get("/readyz")[1])
        for node in later.values():
            node.kill()
            node.start()
            wait_until(f"{node.node_id} stays out", lambda node=node: "Not joining the cluster" in node.log())
        self.await_members(cluster, FOUNDERS[:2])

        for node in (third, *later.values()):
            node.kill()
        for node in (third, later["node-4"], later["node-5"], later["data-1"]):
            node.flags["rejoin-removed"] = "true"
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

    @staticmethod
    def unlisted(cluster, node_id, **flags):
        """A node that only the founders' --peers lead to. It is not started yet."""
        for founder in cluster.nodes[:3]:
            founder.flags.setdefault("peers", cluster.peers())
        node = Node(cluster, node_id, **{"peers": cluster.nodes[0].flags["peers"], **flags})
        cluster.nodes.append(node)
        return node

    def test_a_node_gets_no_vote_that_would_cost_a_zone(self):
        cluster = self.cluster(zones="node-1=a,node-2=b,node-3=c").start()
        cluster.await_ready()
        fourth = self.unlisted(cluster, "node-4", zone="a").start()
        wait_until("node-4 is ready", fourth.ready)
        added = self.unlisted(cluster, "node-5", zone="a", join="true").start()
        self.assertIn(b"remains a learner, because 2 of 4 voters would be in zone a",
                      self.ok(cluster, "cluster", "add", "node-5", added.address).stderr)
        self.await_members(cluster, FOUNDERS, ["node-4", "node-5"])
        self.assertIn(b"would be kept", self.ok(cluster, "cluster", "remove", "node-1", "--dry-run").stderr)
        self.assertIn(b"last node of zone b", self.ok(cluster, "cluster", "remove", "node-2", "--dry-run").stderr)
        self.unlisted(cluster, "node-6", zone="b").start()
        self.await_members(cluster, [*FOUNDERS, "node-4", "node-6"], ["node-5"])
        for name in ("node-1", "node-4", "node-5"):
            cluster.node(name).kill()
        cluster.put("/without-zone-a", b"written")

    def test_a_duplicate_id_is_refused_and_a_new_address_is_adopted_or_explained(self):
        cluster = self.cluster().start()
        cluster.await_ready()
        members = [self.unlisted(cluster, "data-1", roles="data"), self.unlisted(cluster, "node-4")]
        for node in members:
            wait_until(f"{node.node_id} is ready", node.start().ready)

        def addresses():
            return {node["id"]: node["address"] for node in cluster.nodes[0].status()["nodes"] if node["ready"]}
        twins = []
        for number, (node, is_clone) in enumerate([(members[0], False), (members[1], False), (members[0], True)]):
            twin = Node(cluster, node.node_id, **{**node.flags, "zone": "b"})
            self.addCleanup(twin.kill)
            twin.data_dir, twin.log_path = f"{cluster.folder}/twin-{number}", f"{cluster.folder}/twin-{number}.log"
            if is_clone:
                shutil.copytree(node.data_dir, twin.data_dir)
            twins.append((twin.start(), node))
        for twin, node in twins:
            self.assertRefused(twin, f"another process is already running as {node.node_id} at {node.address}")
        self.assertFalse(os.path.exists(f"{twins[0][0].data_dir}/identity.json"), "it can be used with another id")
        wait_until("all are where they were", lambda: addresses() == {n.node_id: n.address for n in cluster.nodes})

        # One node gets the address that another had, as happens with DHCP and with pods.
        for node in members:
            node.kill()
        members[1].address, members[0].address = members[0].address, f"127.0.0.1:{free_port()}"
        for node in reversed(members):
            node.start()
            wait_until("the new address is adopted", lambda n=node: addresses().get(n.node_id) == n.address)

        # The other founders' --peers name node-3, so only an operator can move it.
        founder = cluster.nodes[2]
        founder.kill()
        old, founder.address = founder.address, f"127.0.0.1:{free_port()}"
        founder.flags["peers"] = founder.flags["peers"].replace(old, founder.address)
        founder.start()
        wait_until("node-3 says what to correct", lambda: re.search(
            f"looks for node-3 at {old}.* in the other nodes' --peers", founder.get("/readyz")[1].decode()))


if __name__ == "__main__":
    main()
