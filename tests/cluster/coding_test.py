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
        cluster.await_leader()
        cluster.await_feature_level(4)
        cluster.fs("mkdir", "/cold", "/warm")
        cluster.fs("setcoding", "2+2", "/cold")
        self.assertIn(b"Coding: 2+2 (set here)", cluster.fs("stat", "/cold"))
        files = {"/cold/long": os.urandom(20 * MIB), "/cold/odd": os.urandom(3 * MIB + 12345),
                 "/cold/short": os.urandom(1000), "/warm/f": os.urandom(MIB)}
        for path, content in files.items():
            cluster.put(path, content)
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

        # Written anew it is an ordinary file, until it rests again.
        files["/cold/odd"] = os.urandom(2 * MIB)
        cluster.put("/cold/odd", files["/cold/odd"])
        for path, content in files.items():
            self.assertEqual(cluster.cat(path), content, path)

    def test_what_makes_no_sense_is_refused(self):
        cluster = self.cluster(size=1).start()
        cluster.await_leader()
        refused = cluster.sandstore("fs", "setcoding", "9+1", "/")
        self.assertEqual(refused.returncode, 2)
        self.assertIn(b'bad erasure coding scheme "9+1": expected 2+1 to 8+4, off or inherit', refused.stderr)


if __name__ == "__main__":
    main()
