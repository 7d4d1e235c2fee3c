"""Files, tables and shards are served when only a node with --election-priority=0 can be elected."""
import json

from search_kit import Search, serve_search  # isort: skip
from harness import PATIENCE_S, ClusterTest, main, wait_until

TABLES = [f"table-{number}" for number in range(6)]


class PriorityZero(ClusterTest):
    def start(self, size, preferred):
        """The nodes after the first `preferred` have priority 0."""
        self.nodes = serve_search(self.cluster(size=size, **{"repair-interval": "500ms", "repair-delay": "10m"}))
        for node in self.nodes.nodes[preferred:]:
            node.flags["election-priority"] = "0"
        self.nodes.start().await_ready()

    def command(self, *words):
        done = self.nodes.sandstore(*words, timeout=4 * PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr.decode())
        return done.stdout

    def groups(self):
        return [one for one in json.loads(self.command("cluster", "groups", "--json")) if one["table"] in TABLES]

    def write_tables(self, value):
        for table in TABLES:
            self.command("kv", "put", f"--table={table}", "key", value)
            self.assertEqual(self.command("kv", "get", f"--table={table}", "key").strip(), value.encode())

    def test_a_shard_whose_only_copy_has_priority_zero_is_served(self):
        self.start(3, preferred=1)
        search = Search(self.nodes.nodes[0].search_port)
        self.addCleanup(search.close)
        search.await_ready()
        search.ok("PUT", "/lines", {"settings": {"number_of_shards": 3, "number_of_replicas": 0}})
        for number in range(20):
            search.ok("PUT", f"/lines/_doc/{number}?refresh=true", {"number": number})
        self.assertEqual(search.ok("GET", "/lines/_count")["count"], 20)

    def test_tables_survive_their_preferred_node_and_return_to_it(self):
        self.start(4, preferred=2)
        self.write_tables("first")
        preferred = {"node-1", "node-2"}
        holders = [preferred & {replica["node"] for replica in one["replicas"]} for one in self.groups()]
        only_holder = self.nodes.node(next(names for names in holders if len(names) == 1).pop())
        only_holder.kill()
        self.write_tables("second")
        only_holder.start()
        self.nodes.await_ready()

        def have_returned():
            self.write_tables("third")
            return {one["leader"] for one in self.groups()} <= preferred
        wait_until("the preferred nodes lead all tables", have_returned)

    def test_a_voter_with_the_longest_log_does_not_block_the_election(self):
        self.start(3, preferred=2)
        first, second, _ = self.nodes.nodes
        self.nodes.await_caught_up()
        second.kill()
        self.command("fs", "mkdir", "/missed")
        first.kill()
        second.start()
        self.command("fs", "mkdir", "/missed/later")
        wait_until("node-2 leads", lambda: self.nodes.leader() is second)

    def test_a_majority_of_priority_zero_serves_until_the_preferred_node_returns(self):
        self.start(3, preferred=1)
        preferred = self.nodes.nodes[0]
        for number, stop in enumerate((preferred.kill, preferred.terminate)):
            wait_until("node-1 leads", lambda: self.nodes.leader() is preferred)
            stop()
            self.command("fs", "mkdir", f"/without-it-{number}")
            preferred.start()
        wait_until("node-1 leads", lambda: self.nodes.leader() is preferred)

    def test_the_only_preferred_node_can_be_drained(self):
        self.start(4, preferred=1)
        self.write_tables("first")
        self.command("cluster", "drain", "node-1")
        wait_until("no table has a replica on node-1",
                   lambda: all(replica["node"] != "node-1" for one in self.groups() for replica in one["replicas"]))
        self.write_tables("second")


if __name__ == "__main__":
    main()
