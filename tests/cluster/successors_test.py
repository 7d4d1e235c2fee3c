"""A node that comes back after another has taken its name stays out, and the successor keeps its place."""
import shutil
from concurrent.futures import ThreadPoolExecutor

from harness import PATIENCE_S, ClusterTest, Node, main, wait_until

NAME_TAKEN = "another node has its name now"


class Successors(ClusterTest):
    def setUp(self):
        self.nodes = self.cluster()
        self.peers = self.nodes.peers()
        for founder in self.nodes.nodes:
            founder.flags["peers"] = self.peers
        self.nodes.start().await_ready()
        self.first = self.nodes.nodes[0]

    def ok(self, *words):
        done = self.nodes.sandstore(*words, f"--servers={self.first.address}", timeout=4 * PATIENCE_S)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr.decode()}")

    def machine(self, node_id, **flags):
        """A node with a directory, a log and ports of its own. It is not started yet."""
        node = Node(self.nodes, node_id, **{"peers": self.peers, **flags})
        node.data_dir += f"-{len(self.nodes.nodes)}"
        node.log_path = f"{node.data_dir}.log"
        self.nodes.nodes.append(node)
        return node

    def line_of(self, node):
        lines = (self.first.status() or {}).get("nodes", [])
        return next((line for line in lines if line["id"] == node.node_id), {})

    def await_in_place(self, *nodes):
        for node in nodes:
            wait_until(f"{node.node_id} serves at {node.address}", lambda n=node: (
                (line := self.line_of(n)).get("ready") and line["address"] == n.address), 2 * PATIENCE_S)

    def assert_stay_out(self, olds, successors):
        for old in olds:
            old.start()
        for old, successor in zip(olds, successors, strict=True):
            self.assertRefused(old, NAME_TAKEN, seconds=2 * PATIENCE_S)
            self.assertEqual(wait_until("it is listed", lambda o=old: self.line_of(o))["address"], successor.address)

    def test_a_removed_voter_stays_out_at_the_address_of_its_successor(self):
        old = self.nodes.nodes[2]
        old.kill()
        self.ok("cluster", "remove", "node-3")
        new = self.machine("node-3", join="true")
        new.address = old.address
        new.start()
        self.ok("cluster", "add", "node-3", new.address)
        self.await_in_place(new)
        new.kill()
        self.ok("cluster", "snapshot")
        for node in self.nodes.nodes[:2]:
            node.kill()
            node.start()
        self.nodes.put("/file", b"written while the successor is down")
        before = len(old.log())
        self.assert_stay_out([old], [new])
        self.assertNotRegex(old.log()[before:], "leader=node|Members changed.*learners=node-3")
        self.await_in_place(new.start())

    def test_a_removed_voter_that_was_added_again_can_lead_a_member_that_missed_it(self):
        old = self.nodes.nodes[2]
        old.kill()
        self.ok("cluster", "remove", "node-3")
        new, absent = self.machine("node-3", join="true"), self.machine("node-4", join="true")
        new.address = old.address
        self.ok("cluster", "add", "node-3", new.start().address)
        self.ok("cluster", "add", "--learner", "node-4", absent.start().address)
        self.await_in_place(new, absent)
        absent.kill()
        new.kill()
        self.ok("cluster", "remove", "node-3", "--force")
        self.ok("cluster", "add", "node-3", old.start().address)
        self.ok("cluster", "transfer", "node-3")
        self.await_in_place(old, absent.start())

    def test_a_removed_learner_and_data_node_stay_out_whenever_they_return(self):
        learner, data = olds = [self.machine("node-4", join="true"), self.machine("data-1", roles="data")]
        data.start()
        learner.start()
        self.ok("cluster", "add", "--learner", "node-4", learner.address)
        self.await_in_place(*olds)
        wait_until("the learner's directory is known", lambda: "Recorded this node's data directory" in learner.log())
        for old in olds:
            old.kill()
        for old in olds:
            self.ok("cluster", "remove", old.node_id, "--shrink", "--force")
        for old in olds:
            old.start()
        for old in olds:
            wait_until("it says how to return", lambda o=old: f"run `sandstore cluster add {o.node_id}" in o.log())

        news = [self.machine("node-4", join="true").start(), self.machine("data-1", roles="data").start()]
        self.ok("cluster", "add", "--learner", "node-4", news[0].address)
        self.await_in_place(*news)
        for old in olds:
            self.assertRefused(old, NAME_TAKEN, seconds=2 * PATIENCE_S)
            old.log_path += ".again"
        for new in news:
            new.kill()
        self.assert_stay_out(olds, news)
        self.await_in_place(*(new.start() for new in news))

    def test_a_directory_that_was_replaced_returns_only_at_the_members_address(self):
        olds = [self.machine("node-4").start(), self.machine("data-1", roles="data").start()]
        self.await_in_place(*olds)
        for old in olds:
            old.kill()
        news = [self.machine("node-4").start(), self.machine("data-1", roles="data").start()]
        self.await_in_place(*news)
        for new in news:
            new.kill()
        self.assert_stay_out(olds, news)

        for old in olds:
            advice = f"cluster add {old.node_id} {old.address}"
            self.assertIn(advice, old.log())
            old.kill()
        with ThreadPoolExecutor(1) as pool:
            added = pool.submit(self.ok, "cluster", "add", "data-1", olds[1].address)  # It waits for the node.
            wait_until("the address is corrected", lambda: self.line_of(olds[1]).get("address") == olds[1].address)
            self.await_in_place(olds[1].start(), news[0].start())
            added.result()

        # A disk that was not mounted for one start, and then is again.
        data = olds[1]
        data.kill()
        shutil.move(data.data_dir, f"{data.data_dir}.unmounted")
        recorded = data.log().count("Recorded this node's data directory")
        data.start()
        wait_until("the empty one is known", lambda: data.log().count("Recorded this node's data directory") > recorded)
        data.kill()
        shutil.rmtree(data.data_dir)
        shutil.move(f"{data.data_dir}.unmounted", data.data_dir)
        self.await_in_place(data.start())


if __name__ == "__main__":
    main()
