"""A replication rule knows a Sandstore target by its identity, whatever becomes of the host in its URL."""
from feed_kit import Site
from s3_kit import KEY, SECRET, S3Test, start_with_s3

# isort: split
import harness
from harness import free_port, wait_until


class TargetHosts(S3Test):
    def begin(self, size):
        self.source = start_with_s3(self.cluster(size=1))
        self.target = start_with_s3(self.cluster(size=size))
        self.first = self.target.nodes[0]
        self.a, b = Site(self.source.nodes[0].s3_port), Site(self.first.s3_port)
        for site in self.a, b:
            site.s3.put("photos")
        self.a.do("replicate", "add", "offsite", "s3://photos", *b.as_target("photos"))

    def arrives(self, key, node):
        self.a.s3.put(f"photos/{key}", b"data")
        wait_until(f"{key} arrives", lambda: key in Site(node.s3_port).keys("photos"), 3 * harness.PATIENCE_S)

    def stranger_at(self, port):
        """Another cluster with the same keys and bucket."""
        node = self.cluster(size=1, **{"s3-listen": f"127.0.0.1:{port}", "root-access-key": KEY,
                                       "root-secret-key": SECRET}).nodes[0]
        node.s3_port = port
        wait_until("the stranger is ready", node.start().ready)
        Site(port).s3.put("photos")
        return node

    def replace(self, old, name):
        new = self.target.join(name)
        new.s3_port = free_port()
        new.flags.update({**old.flags, "s3-listen": f"127.0.0.1:{new.s3_port}"})
        new.start()
        done = self.target.sandstore("cluster", "replace", old.node_id, name, new.address)
        self.assertEqual(done.returncode, 0, done.stderr)
        old.kill()
        self.target.nodes.remove(old)
        return new

    def test_a_rule_outlives_every_host_and_ignores_a_stranger_at_its_url(self):
        self.begin(3)
        for number, old in enumerate(list(self.target.nodes), 4):
            new = self.replace(old, f"node-{number}")
            if old is self.first:
                stranger = self.stranger_at(old.s3_port)
            self.arrives(f"after-{number}", new)
        addresses = [Site(node.s3_port).url for node in self.target.nodes]
        wait_until("the address is stored", lambda: self.a.feed("offsite")["target_address"] in addresses)

        # The commands and a restarted job know the addresses too.
        self.a.await_feed("offsite", in_sync=True)
        self.source.nodes[0].terminate()
        wait_until("the source is ready", self.source.nodes[0].start().ready)
        self.arrives("after-restart", new)
        for command in "pause", "diff", "resume", "resync":
            self.a.do("replicate", command, "offsite")
        self.arrives("after-resync", new)
        self.a.await_feed("offsite", in_sync=True)

        for node in self.target.nodes:
            node.kill()
        self.a.s3.put("photos/during-outage", b"data")
        wait_until("the rule names the cause", lambda: "belongs to another one" in self.a.feed("offsite")["error"],
                   3 * harness.PATIENCE_S)
        self.assertEqual(Site(stranger.s3_port).keys("photos"), [])
        self.a.do("replicate", "resync", "offsite")
        self.arrives("chosen", stranger)

    def test_a_target_that_is_recreated_at_its_url_is_filled_again(self):
        self.begin(1)
        self.arrives("old", self.first)
        self.first.kill()
        successor = self.stranger_at(self.first.s3_port)
        self.arrives("new", successor)
        wait_until("the old object is sent again", lambda: "old" in Site(successor.s3_port).keys("photos"))


if __name__ == "__main__":
    harness.main()
