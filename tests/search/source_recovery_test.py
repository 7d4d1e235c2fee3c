"""Attached indices converge after failovers, restarts and changes that no node has followed."""
import glob
import unittest

from search_kit import Search, free_port, serve_search, wait_until
from sources_kit import S3, await_contents

# isort: split
from harness import ClusterTest


class SourceRecovery(ClusterTest):
    def clients(self, node):
        search = Search(node.search_port)
        self.addCleanup(search.close)
        return search, S3(node.s3_port)

    def change(self, s3, step):
        """Creates, overwrites and deletes in both sources, and renames the directory that has most of the files."""
        self.nodes.fs("mv", f"/files/{step - 1}", f"/files/{step}")
        self.files = {path.replace(f"/files/{step - 1}/", f"/files/{step}/"): text for path, text in self.files.items()}
        for name in (f"new-{step}", "overwritten"):
            self.nodes.put(f"/files/{name}", f"step {step}".encode())
            wait_until("the bucket is writable",
                       lambda key=name: s3.ask("PUT", f"bucket/{key}", None, f"step {step}").status == 200)
            self.files[f"/files/{name}"] = self.objects[name] = f"step {step}"
        if self.objects.pop(f"new-{step - 1}", None):
            self.nodes.fs("rm", f"/files/new-{step - 1}")
            s3.ok("DELETE", f"bucket/new-{step - 1}")
            del self.files[f"/files/new-{step - 1}"]

    def await_both(self, search):
        await_contents(search, "files", self.files)
        await_contents(search, "bucket", self.objects)

    def test_indices_converge(self):
        self.nodes = serve_search(self.cluster(size=3, **{"root-access-key": "tester",
                                                          "root-secret-key": "a-secret-of-the-tests"}))
        for node in self.nodes.nodes:
            node.s3_port = free_port()
            node.flags["s3-listen"] = f"127.0.0.1:{node.s3_port}"
        self.nodes.start().await_leader()
        search, s3 = self.clients(self.nodes.nodes[0])
        search.await_ready()
        s3.put("bucket")
        self.nodes.fs("mkdir", "-p", "/files/0")
        self.files, self.objects = {f"/files/0/{number}": "" for number in range(600)}, {}  # More than one page.
        self.nodes.fs("touch", *self.files)
        search.ok("PUT", "/_sources/files", {"directory": "/files", "settings": {"number_of_replicas": 2}})
        search.ok("PUT", "/_sources/bucket", {"bucket": "bucket", "settings": {"number_of_replicas": 2}})
        self.change(s3, 1)
        self.await_both(search)

        def node_of(index):
            return self.nodes.node(search.ok("GET", f"/_sources/{index}")["sources"][0]["node"])
        victims = [lambda: node_of("files"), lambda: node_of("bucket"), self.nodes.await_leader]
        for step, choose in enumerate(victims, 2):
            victim = choose()
            victim.kill()
            self.nodes.await_leader(besides=victim.node_id)
            search, s3 = self.clients(self.nodes.running()[0])
            self.change(s3, step)
            self.await_both(search)
            victim.start()
            self.nodes.await_caught_up()

        # The restart discards the history of the changes that the closed indices have missed.
        search.ok("POST", "/files,bucket/_close")
        self.change(s3, 5)
        for node in self.nodes.nodes:
            node.kill()
        self.nodes.start().await_leader()
        search, s3 = self.clients(self.nodes.nodes[0])
        search.await_ready().ok("POST", "/files,bucket/_open")
        self.await_both(search)
        done = self.nodes.sandstore("search", "-l", '"step 5"', "new")
        self.assertEqual(sorted(done.stdout.split()), [b"/files/new-5", b"s3://bucket/new-5"], done.stderr)

    def test_background_work_needs_neither_a_listener_nor_a_request(self):
        nodes = serve_search(self.cluster(size=1, **{"repair-interval": "10m"}))
        node = nodes.start().await_leader()
        search = Search(node.search_port).await_ready()
        self.addCleanup(search.close)
        search.ok("PUT", "/_plugins/_ism/policies/drop", {"policy": {
            "default_state": "old", "states": [{"name": "old", "actions": [{"delete": {}}]}]}})
        search.load("logs", {1: {}})
        search.ok("POST", "/logs/_flush")
        search.ok("POST", "/_plugins/_ism/add/logs", {"policy_id": "drop"})
        shard_directories = f"{node.data_dir}/group-*/index"
        self.assertTrue(glob.glob(shard_directories))
        node.kill()
        node.flags.update({"search-listen": "", "repair-interval": "1s"})
        node.start()
        wait_until("the policy has deleted the index", lambda: not glob.glob(shard_directories))


if __name__ == "__main__":
    unittest.main(verbosity=2)
