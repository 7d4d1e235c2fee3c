"""What S3 itself has not: levels of consistency, two nodes, batches and the cache."""
import json
import os
import re

from s3_kit import MIB, S3, OnOneCluster, S3Test, b64, blobs_of, etag_of, start_with_s3, wait_until, xml

import harness
import volumes

ONE, QUORUM, ALL = ({"x_sandstore_consistency": level} for level in ("one", "quorum", "all"))


def stored(place):
    with open(place.path, "rb") as file:
        return os.pread(file.fileno(), place.length, place.data)


def places_of(content, node):
    """A write that was retried can leave a second chunk with the same content."""
    return [place for place in volumes.chunks(node.data_dir).values() if stored(place) == content]


class Levels(S3Test):
    def read_at_all(self, path):
        return self.expect("200", self.s3.ask("GET", path, **ALL))

    def start(self, **flags):
        """With an object that every node has all of."""
        self.nodes = start_with_s3(self.cluster(**flags))
        self.data = os.urandom(2 * MIB)
        self.s3 = S3(self.nodes.nodes[0].s3_port)
        self.s3.put("kept")
        self.s3.put("kept/a", self.data, **ALL)
        self.read_at_all("kept/a")
        self.nodes.await_caught_up()
        return self.nodes.nodes

    def test_one_needs_no_majority_and_says_how_stale_it_may_be(self):
        _, *others = self.start()
        self.assertIsNone(self.s3.get("kept/a").headers["x-sandstore-consistency"])
        self.expect("400 InvalidArgument", self.s3.ask("GET", "kept/a", x_sandstore_consistency="some"))
        self.expect("400 InvalidArgument", self.s3.ask("PUT", "kept", "consistency",
                                                       xml(ConsistencyConfiguration={"Reads": "two"})))
        shared = self.s3.send("GET", self.s3.presign("GET", "kept/a"), {"x-sandstore-consistency": "one"})
        self.assertIsNone(self.expect("200", shared).headers["x-sandstore-consistency"])
        self.s3.ok("PUT", "kept", "consistency", xml(ConsistencyConfiguration={"Reads": "one"}))
        self.assertEqual(self.s3.get("kept/a").headers["x-sandstore-consistency"], "one")
        self.assertIsNone(self.s3.get("kept/a", **QUORUM).headers["x-sandstore-consistency"])

        def staleness_ms(path):
            return float(self.s3.get(path, **ONE).headers["x-sandstore-staleness-ms"].replace("unknown", "nan"))
        wait_until("it has heard the leaders", lambda: staleness_ms("") + staleness_ms("kept/a") < 2000)
        for node in others:
            node.kill()
        wait_until("it grows", lambda: staleness_ms("kept/a") > 2000)
        found = self.s3.get("kept/a", **ONE)
        self.assertTrue(found.body == self.data)
        self.assertGreater(int(found.headers["x-sandstore-version-age-ms"]), 1000)

    def test_a_write_by_one_is_read_everywhere_and_gets_its_other_copies(self):
        nodes = self.start()
        self.s3.ok("PUT", "kept", "consistency", xml(ConsistencyConfiguration={"Writes": "one"}))
        self.s3.put("kept/b", self.data[::-1])
        for node in nodes:
            self.assertTrue(S3(node.s3_port).get("kept/b").body == self.data[::-1])
        wait_until("all have both", lambda: all(places_of(content, node) for node in nodes
                                                for content in (self.data, self.data[::-1])))

    def test_all_mends_a_damaged_copy_and_needs_every_node(self):
        node = self.start()[2]
        places = places_of(self.data, node)
        self.assertTrue(places)
        for place in places:
            with open(place.path, "r+b") as file:
                os.pwrite(file.fileno(), b"rotten", place.data + MIB)
        self.assertTrue(self.read_at_all("kept/a").body == self.data)
        wait_until("the chunk is repaired", lambda: places_of(self.data, node))
        node.kill()
        for path in ("kept/a", "kept"):
            self.expect("503 ServiceUnavailable", self.s3.ask("GET", path, **ALL))
            self.s3.get(path)

    def test_either_of_two_nodes_reads_alone_says_so_and_refuses_writes(self):
        nodes = self.start(size=2, copies=2)
        for lost, left in (nodes, nodes[::-1]):
            lost.kill()
            s3 = S3(left.s3_port)
            wait_until("it knows", lambda: json.loads(left.get("/cluster/health")[1]).get("status") == "read-only")
            found = s3.get("kept/a")
            self.assertTrue(found.body == self.data)
            self.assertIn(lost.node_id, found.headers["x-sandstore-degraded"])
            self.assertEqual((s3.keys("kept"), s3.get("").all("Buckets/Bucket/Name")), (["a"], ["kept"]))
            for answer in (s3.ask("PUT", "kept/b"), s3.batch("kept", {"delete": "a"}), s3.ask("GET", "kept", **QUORUM)):
                self.assertIn(f"{lost.node_id} is unreachable",
                              self.expect("503 ServiceUnavailable", answer).one("Message"))
            wait_until("it is back", lost.start().ready)
            wait_until("both take part", lambda: s3.ask("GET", "kept/a", **ALL).status == 200)
            self.assertIsNone(s3.ok("DELETE", "kept/b").headers["x-sandstore-degraded"])
        for node in nodes:
            node.kill()
        left.start()
        # A request that arrives before the node has read its log waits for a leader, so it is given up early.
        s3 = S3(left.s3_port, timeout_s=2)
        wait_until("it says why", lambda: b"has restarted since" in s3.ask("GET", "kept/a").body)


class Batches(OnOneCluster):
    def test_change_all_or_nothing_and_read_one_moment(self):
        long = os.urandom(50_000)
        self.s3.put(self.key, b"old")
        changes = [{"put": "short", "data": b64(b"x"), "content-type": "a/b"}, {"put": "long", "data": b64(long)}]
        refused = self.s3.batch(self.bucket, *changes, {"delete": "key", "if-match": etag_of(b"other")})
        self.assertEqual(self.expect("412 PreconditionFailed", refused).one("Key"), "key")
        self.assertEqual(self.other.keys(self.bucket), ["key"])
        self.expect("200", self.s3.batch(self.bucket, *changes, {"delete": "key", "if-match": etag_of(b"old")}))
        wait_until("what was refused is reclaimed", lambda: len(blobs_of(self.nodes, self.bucket)) == 1)
        found = self.other.batch(self.bucket, *({"get": key} for key in ("short", "key", "long")))
        self.assertEqual([each.get("data") for each in json.loads(found.body)], [b64(b"x"), None, b64(long)])
        self.assertEqual([self.s3.get(f"{self.bucket}/{key}").headers["content-type"] for key in ("short", "long")],
                         ["a/b", "binary/octet-stream"])

    def test_are_bounded_and_refused_when_they_are_unclear(self):
        for items in ([], [1], [{}], [{"get": 1}], [{"put": "a"}], [{"put": "a", "data": "?"}], [{"get": "a"}] * 2,
                      [{"get": "a"}, {"delete": "b"}], [{"delete": "a", "if_match": "x"}], [{"get": "a", "put": "b"}],
                      [{"get": str(number)} for number in range(101)], [{"get": ""}]):
            self.assertEqual(self.s3.batch(self.bucket, *items).status, 400, items)
        self.expect("400 InvalidArgument", self.s3.batch(self.bucket, {"delete": "a"}, x_amz_copy_source="a/b"))
        self.s3.put(self.key, bytes(MIB + 1))
        self.expect("400 EntityTooLarge", self.s3.batch(self.bucket, {"get": "key"}))


class Cache(OnOneCluster):
    FLAGS = {"s3-cache": "1MiB"}

    def metric(self, name):
        text = self.nodes.nodes[0].get("/metrics")[1].decode()
        return float(re.search(rf"^sandstore_s3_cache_{name} (\S+)", text, re.M)[1])

    def test_is_bounded_and_never_gives_what_another_node_has_replaced(self):
        for _ in range(20):
            self.other.put(self.key, data := os.urandom(100_000))
            self.assertTrue(self.s3.get(self.key).body == data)
            self.assertEqual(self.s3.get(self.key, range="bytes=5-9").body, data[5:10])
        self.assertEqual([self.metric(f'lookups_total{{result="{result}"}}') for result in ("hit", "miss")], [20, 20])
        self.assertTrue(MIB / 2 < self.metric("bytes") <= MIB)


if __name__ == "__main__":
    harness.main()
