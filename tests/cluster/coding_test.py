"""Files at rest are kept as parts with parity: they take less room, and are read whatever two nodes do."""
import os

from harness import ClusterTest, main, wait_until

MIB = 1 << 20


class Coding(ClusterTest):
    def coded_bytes(self, cluster):
        text = cluster.fs("df").decode()
        return text.split("\n")[3] if "are erasure coded" in text else ""

    def test_files_at_rest_become_parts_and_survive_what_copies_would(self):
        cluster = self.cluster(size=4, **{"code-after": "0s", "repair-delay": "2s"}).start()
        cluster.await_ready()
        cluster.fs("mkdir", "/cold", "/warm")
        files = {"/cold/long": os.urandom(20 * MIB), "/cold/odd": os.urandom(3 * MIB + 12345),
                 "/cold/short": os.urandom(1000), "/warm/f": os.urandom(MIB)}
        for path, content in files.items():
            cluster.put(path, content)
        cluster.fs("setcoding", "2+2", "/cold")
        self.assertIn(b"Coding: 2+2 (set here)", cluster.fs("stat", "/cold"))
        wait_until("both are coded", lambda: self.coded_bytes(cluster).startswith("23.0 MiB are erasure coded"))
        for path, content in files.items():
            self.assertEqual(cluster.cat(path), content, path)

        def whole():
            copies = cluster.status().get("copies", {})
            return copies.get("current") and copies["fewer"] == 0 and not copies["none"]
        wait_until("all chunks are counted", whole)
        self.assertEqual(cluster.sandstore("fsck").returncode, 0)

        # Without one node everything is there at once; its parts are computed anew on the others.
        away = next(node for node in cluster.nodes if node is not cluster.await_leader())
        away.kill()
        for path, content in files.items():
            self.assertEqual(cluster.cat(path), content, path)
        wait_until("the lost parts are there again", whole)
        away.start()
        cluster.await_leader()

        # New content replaces the stripes.
        files["/cold/odd"] = os.urandom(2 * MIB)
        cluster.put("/cold/odd", files["/cold/odd"])
        for path, content in files.items():
            self.assertEqual(cluster.cat(path), content, path)

    def test_files_are_coded_however_they_get_into_a_coded_directory(self):
        cluster = self.cluster(size=4, **{"code-after": "1s", "repair-interval": "200ms"}).start()
        cluster.await_ready()
        cluster.fs("mkdir", "-p", "/cold", "/warm/moved/deep", "/warm/copied/deep", "/warm/cloned/deep")
        for path in ("/cold/first", "/warm/renamed", "/warm/moved/deep/f", "/warm/copied/deep/f",
                     "/warm/cloned/deep/f"):
            cluster.put(path, os.urandom(MIB))
        ways = {"a setting": lambda: cluster.fs("setcoding", "2+2", "/cold"),
                "a write": lambda: cluster.put("/cold/written", os.urandom(MIB)),
                "a rename": lambda: cluster.fs("mv", "/warm/renamed", "/cold/renamed"),
                "a moved directory": lambda: cluster.fs("mv", "/warm/moved", "/cold/moved"),
                "a copied directory": lambda: cluster.fs("cp", "-r", "/warm/copied", "/cold/copied"),
                "a cloned directory": lambda: cluster.fs("clone", "/warm/cloned", "/cold/cloned"),
                "an election": lambda: self.write_and_restart_leader(cluster)}
        for count, (way, act) in enumerate(ways.items(), 1):
            act()
            wait_until(f"the file is coded after {way}",
                       lambda count=count: self.coded_bytes(cluster).startswith(f"{count}.0 MiB"))

    def write_and_restart_leader(self, cluster):
        leader = cluster.await_leader()
        cluster.put("/cold/orphaned", os.urandom(MIB))
        leader.kill()
        cluster.await_leader(besides=leader)
        leader.start()

    def test_coding_waits_for_a_zone_that_is_down(self):
        zones = {"node-1": "a", "node-2": "a", "node-3": "b", "node-4": "c"}
        cluster = self.cluster(size=4, voters=3, placement="ring", zones=",".join(f"{n}={z}" for n, z in zones.items()),
                               **{"code-after": "0s", "repair-interval": "200ms"}).start()
        cluster.await_ready()
        cluster.fs("mkdir", "/cold")

        def setcoding(scheme):
            done = cluster.sandstore("fs", "setcoding", scheme, "/cold")
            self.assertEqual(done.returncode, 0, done.stderr)
            return done.stderr.decode()
        self.assertIn("needs as many nodes, but the cluster has 4", setcoding("4+2"))
        self.assertIn("at most 1 in any one zone, but the cluster has only 3 such nodes", setcoding("3+1"))
        wait_until("2+1 fits", lambda: setcoding("2+1") == "")
        wait_until("all nodes are ready", lambda: all(node.status() and node.ready() for node in cluster.nodes))

        cluster.node("node-4").kill()
        cluster.await_leader()
        wait_until("the leader misses zone c", lambda: "only 2 such nodes are up" in setcoding("2+1"))
        content = os.urandom(MIB)
        cluster.put("/cold/f", content)
        wait_until("coding waits", lambda: any("only 2 such nodes are up" in node.log() for node in cluster.nodes))
        self.assertEqual(self.coded_bytes(cluster), "")

        cluster.node("node-4").start()
        wait_until("the file is coded", lambda: self.coded_bytes(cluster))
        for node in ("node-1", "node-2"):
            cluster.node(node).kill()
        cluster.await_leader()
        self.assertEqual(cluster.cat("/cold/f"), content)

    def test_what_makes_no_sense_is_refused(self):
        cluster = self.cluster(size=1).start()
        cluster.await_leader()
        refused = cluster.sandstore("fs", "setcoding", "9+1", "/")
        self.assertEqual(refused.returncode, 2)
        self.assertIn(b'bad erasure coding scheme "9+1": expected 2+1 to 8+4, auto, off or inherit', refused.stderr)


if __name__ == "__main__":
    main()
