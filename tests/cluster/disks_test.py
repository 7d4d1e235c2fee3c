"""A node with two disks for chunks, one of which goes away under it: it serves on, and gets what was there from the
others. Then the directory is there, but empty, as that of a disk which is not mounted: nothing is written to it."""
import glob
import os
import shutil

import harness
import volumes
from harness import ClusterTest, wait_until

FILES = 60
FILE_BYTES = 40_000


class Disks(ClusterTest):
    def cluster_with_disks(self):
        cluster = self.cluster()
        self.node = cluster.nodes[0]
        self.disks = [f"{cluster.folder}/disk{number}" for number in (1, 2)]
        for disk in self.disks:
            os.mkdir(disk)
        self.node.flags["chunk-dirs"] = ",".join(self.disks)
        cluster.start()
        cluster.await_leader()
        return cluster

    def put_many(self, cluster, folder):
        source = os.path.join(cluster.folder, folder)
        os.mkdir(source)
        for i in range(FILES):
            with open(f"{source}/f{i}", "wb") as file:
                file.write(os.urandom(FILE_BYTES))
        cluster.fs("mkdir", f"/{folder}")
        cluster.fs("put", *(f"{source}/f{i}" for i in range(FILES)), f"/{folder}/")

    def assertFiles(self, cluster, folder):
        back = os.path.join(cluster.folder, "back")
        os.mkdir(back)
        cluster.fs("get", *(f"/{folder}/f{i}" for i in range(FILES)), back)
        for i in range(FILES):
            with open(f"{back}/f{i}", "rb") as got, open(f"{cluster.folder}/{folder}/f{i}", "rb") as put:
                self.assertEqual(got.read(), put.read(), i)
        shutil.rmtree(back)

    def line(self):
        """What the node says of itself."""
        status = self.node.status()
        return next(line for line in status["nodes"] if line["id"] == "node-1") if status else None

    def chunks_on(self, disk):
        return next(line["chunks"] for line in self.line()["disks"] if line["directory"] == disk)

    def test_a_disk_goes_away_and_the_node_serves_on_and_mends(self):
        cluster = self.cluster_with_disks()
        first, second = self.disks
        self.put_many(cluster, "before")
        wait_until("both disks have chunks, and together all", lambda: (
            self.chunks_on(first) > 0 and self.chunks_on(second) > 0 and
            self.chunks_on(first) + self.chunks_on(second) == FILES))
        self.assertEqual(glob.glob(f"{self.node.data_dir}/chunks/*.volume"), [])

        shutil.rmtree(first)
        wait_until("it is taken out", lambda: self.line()["disks"][0]["problem"])
        self.put_many(cluster, "meanwhile")
        wait_until("the other disk has everything", lambda: self.chunks_on(second) == 2 * FILES,
                   seconds=3 * harness.PATIENCE_S)
        self.assertEqual(len(volumes.chunks(second)), 2 * FILES)
        self.assertFiles(cluster, "before")
        self.assertFiles(cluster, "meanwhile")
        self.assertEqual(self.node.log().count("Chunk disk taken out of service"), 1)
        self.assertIn("chunk_disk_lost", self.node.get("/events?events=100")[1].decode())
        self.assertIn("sandstore_chunk_disks_out 1", self.node.get("/metrics")[1].decode())
        self.assertIn(f"disk {first} is out", cluster.sandstore("status").stdout.decode())

        self.node.terminate()
        os.mkdir(first)
        self.node.start()
        wait_until("it knows that there was a disk", lambda: "Check that the disk is mounted" in self.node.log())
        wait_until("it serves", self.node.ready)
        self.put_many(cluster, "after")
        wait_until("the other disk has it", lambda: self.chunks_on(second) == 3 * FILES)
        self.assertEqual(os.listdir(first), ["LOCK"])

        self.node.terminate()
        open(f"{first}/new-disk", "w").close()
        self.node.start()
        wait_until("it serves", self.node.ready)
        wait_until("the new disk is in use", lambda: not self.line()["disks"][0]["problem"])
        self.assertTrue(os.path.exists(f"{first}/chunks/identity.json"))


if __name__ == "__main__":
    harness.main()
