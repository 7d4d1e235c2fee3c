"""Shards on damaged, lost, encrypted and full disks: fsck, scrub, forced recovery and admission control."""
import concurrent.futures
import glob
import json
import os
import pathlib
import random
import shutil
import signal
import urllib.request

from search_kit import Search, ndjson, serve_search  # isort: skip
from access_kit import AccessTest
from harness import PATIENCE_S, ClusterTest, main, wait_until

FLAGS = {"repair-interval": "1s", "repair-delay": "10m", "scrub-rate": "0"}
RETENTION = {"policy": {"default_state": "hot", "states": [
    {"name": "hot", "actions": [{"read_only": {}}],
     "transitions": [{"state_name": "expired", "conditions": {"min_index_age": "1ms"}}]},
    {"name": "expired", "actions": [{"delete": {}}]}]}}


def lines(first, count=20):
    return {number: {"text": f"line {number}"} for number in range(first, first + count)}


class Recovery(ClusterTest):
    def start(self, size, **flags):
        self.nodes = serve_search(self.cluster(size=size, **{**FLAGS, **flags})).start()
        self.nodes.await_leader()
        return self.client(self.nodes.nodes[0]).await_ready()

    def client(self, node):
        wait_until(f"{node.node_id} has started", node.status)
        search = Search(node.search_port)
        self.addCleanup(search.close)
        return search

    def command(self, *words, status=0, says=""):
        done = self.nodes.sandstore(*words)
        text = (done.stdout + done.stderr).decode()
        self.assertEqual(done.returncode, status, text)
        self.assertIn(says, text)
        return done.stdout

    def await_output(self, *words, says):
        """For reports, which leave out whatever a node does not deliver in time."""
        def is_reported():
            done = self.nodes.sandstore(*words)
            return done.returncode == 0 and says in (done.stdout + done.stderr).decode()
        wait_until(f"`{' '.join(words)}` prints {says!r}", is_reported)

    def shard_of(self, search, index):
        """The group's directory, the nodes of its data replicas, and those of its witnesses."""
        uuid = search.ok("GET", f"/{index}/_settings")[index]["settings"]["index"]["uuid"]
        group = next(one for one in json.loads(self.command("cluster", "groups", "--json")) if uuid in one["table"])
        data, witnesses = [], []
        for replica in group["replicas"]:
            (witnesses if replica.get("witness") else data).append(self.nodes.node(replica["node"]))
        return f"group-{group['id']}", data, witnesses

    def findings(self):
        report = json.loads(self.nodes.sandstore("fsck", "--json").stdout)["search"]
        return report["unchecked"] + [(one["fault"], one["index"], one["nodes"]) for one in report["findings"]]

    @staticmethod
    def await_count(search, index, count):
        wait_until(f"{index} has {count} documents",
                   lambda: search.request("GET", f"/{index}/_count").body.get("count") == count)

    @staticmethod
    def damage(node, directory, offset=100):
        segment = max(map(pathlib.Path, glob.glob(f"{node.data_dir}/{directory}/index/*.seg")), key=os.path.getsize)
        with segment.open("r+b") as file:
            file.seek(offset)
            file.write(b"damage")

    def test_damage_is_named_and_rebuilt_and_a_lost_index_is_restored_alone(self):
        search = self.start(3)
        folder = f"{self.nodes.folder}/backup"
        search.ok("PUT", "/single", {"settings": {"number_of_replicas": 0}})
        for index in ("pair", "single"):
            search.load(index, lines(0))
        search.await_green("pair")
        search.flush()
        self.command("backup", "create", folder)
        directory, (victim, _), _ = self.shard_of(search, "pair")
        self.command("scrub", victim.data_dir, says="Segment files: ")
        self.damage(victim, directory)
        self.command("scrub", victim.data_dir, status=1, says=f"{directory}/index/")
        self.assertEqual(self.findings(), [("damaged", "pair", [victim.node_id])])
        wait_until("the replica is rebuilt", lambda: not self.findings())
        self.command("scrub", victim.data_dir)

        victim.terminate(PATIENCE_S)
        victim.flags["scrub-rate"] = "64MiB"
        search = self.client(victim.start())
        search.await_green("pair")
        self.damage(victim, directory)
        wait_until("the scrubber finds the damage", lambda: victim.log().count("the replica will be rebuilt") == 2)
        wait_until("the replica is rebuilt", lambda: self.nodes.sandstore("scrub", victim.data_dir).returncode == 0)

        search.await_green("pair")  # Its shard needs both data replicas if the lost node has the witness.
        _, (lost,), _ = self.shard_of(search, "single")
        lost.kill()
        self.nodes.await_leader()
        search = self.client(self.nodes.running()[0])
        self.command("backup", "create", folder, status=1, says="shard 0 of index single cannot be read")
        self.assertIn(("unavailable", "single", [lost.node_id]), self.findings())
        said = self.command("cluster", "recover-tables", "--force", status=1, says="no data replica survives")
        self.assertIn(b"shard 0 of index single", said)
        for node in self.nodes.running():
            wait_until("/health names the index", lambda node=node: b"of index single" in node.get("/health")[1])
        self.await_output("status", "--json", says="shard 0 of index single")
        self.await_output("cluster", "groups", says="shard 0 of index pair")
        self.assertEqual(search.ok("GET", "/_cluster/health/single")["status"], "red")
        search.ok("DELETE", "/single")
        complete, partial = (backup["id"] for backup in json.loads(self.command("backup", "list", folder, "--json")))
        self.command("backup", "restore", folder, "--index=single", "--as=part", status=1, says=f"{partial} lacks 1")
        self.command("backup", "restore", folder, "--index=pair", "--as=whole")
        self.command("backup", "restore", folder, "--index=single", f"--backup={complete}")
        self.await_count(search, "single", 20)

    def test_damaged_replicas_repair_each_other_and_an_older_one_continues_on_request(self):
        search = self.start(3, **{"state-memory": "4MiB", "state-cache": "all"})
        search.ok("PUT", "/logs", {"mappings": {"enabled": False}})
        search.await_green("logs")

        def load(prefix, count):
            search.load("logs", {f"{prefix}{n}": {"blob": os.urandom(10_000).hex()} for n in range(count)})
        load("old", 20)
        search.flush()
        search.ok("POST", "/logs/_forcemerge?max_num_segments=1")
        directory, (older, newer), (witness,) = self.shard_of(search, "logs")
        search = self.client(witness)
        self.damage(older, directory, 20_000)
        self.damage(newer, directory, 150_000)
        self.assertEqual([fault for fault, *_ in self.findings()], ["damaged", "damaged"])
        wait_until("the replicas are repaired", lambda: not self.findings())
        self.assertIn("Salvaging", older.log() + newer.log())
        self.await_count(search, "logs", 20)

        # The writes that the other replica misses are more than the nodes' memory for all replicated state.
        older.kill()
        for part in range(10):
            load(f"new{part}-", 25)
            self.nodes.put("/file", b"still writable")
        newer.kill()
        older.start()
        wait_until("/health names the remedy", lambda: b"continues from that" in witness.get("/health")[1])
        self.command("cluster", "recover-tables", says=f"would continue on {older.node_id}")
        self.assertEqual(search.ok("GET", "/_cluster/health/logs")["status"], "red")
        self.command("cluster", "recover-tables", "--force", says=" are lost")
        load("later", 1)
        count = search.ok("GET", "/logs/_count")["count"]
        self.assertTrue(21 <= count < 271, count)
        search.ok("GET", "/logs/_doc/old0")

        newer.start()
        wait_until("the returning replica follows", lambda: "set aside" in newer.log() and not self.findings())
        self.assertTrue(glob.glob(f"{newer.data_dir}/{directory}/index-set-aside-1/*.seg"))
        self.await_count(self.client(newer), "logs", count)

    def test_the_last_node_continues_from_files_that_are_newer_than_its_log(self):
        search = self.start(3)
        search.load("logs", lines(0))
        directory, (survivor, other), (witness,) = self.shard_of(search, "logs")
        search.flush()
        self.nodes.await_caught_up()  # The survivor's root log must have the shard's group.
        survivor.terminate(PATIENCE_S)
        shutil.copytree(survivor.data_dir, old := f"{self.nodes.folder}/old")
        search = self.client(survivor.start()).await_ready()
        search.load("logs", lines(20))
        search.ok("PUT", "/logs/_doc/lost-field?refresh=true", {"lost": 1})
        search.flush("logs")
        for node in (survivor, other, witness):
            node.kill()
        # Its logs, and with them the catalog, return to the earlier state. Its segments do not.
        shutil.rmtree(f"{old}/{directory}/index")
        os.rename(f"{survivor.data_dir}/{directory}/index", f"{old}/{directory}/index")
        shutil.rmtree(survivor.data_dir)
        os.rename(old, survivor.data_dir)

        self.command("cluster", "recover", "--force", f"--data-dir={survivor.data_dir}")
        search = self.client(survivor.start())
        self.nodes.await_leader()
        self.command("cluster", "recover-tables", "--force", says="the search catalog")
        self.await_count(search, "logs", 41)
        search.load("logs", {"new-field": {"found": 1}})
        self.assertEqual(search.ok("GET", "/logs/_count?q=found:1")["count"], 1)
        self.assertIn("continues from its files", survivor.log())
        self.assertEqual(self.findings(), [])

    def test_a_lost_catalog_is_discarded_and_its_shards_are_dropped_on_request(self):
        search = self.start(5)
        folder = f"{self.nodes.folder}/backup"
        search.ok("PUT", "/logs", {"settings": {"number_of_replicas": 4}})
        search.load("logs", lines(0))
        search.await_green("logs")  # A majority need not include the survivor.
        self.command("backup", "create", folder)
        groups = json.loads(self.command("cluster", "groups", "--json"))
        holders = {one["node"] for group in groups if group["table"] == "search:catalog" for one in group["replicas"]}
        survivor = next(node for node in self.nodes.nodes if node.node_id not in holders)
        self.nodes.await_caught_up()
        for node in self.nodes.nodes:
            node.kill()
        self.command("cluster", "recover", "--force", f"--data-dir={survivor.data_dir}")
        search = self.client(survivor.start())
        self.nodes.await_leader()
        self.command("cluster", "recover-tables", "--force", status=1, says="--discard-lost-catalog")
        self.command("cluster", "recover-tables", "--force", "--discard-lost-catalog", says="discarded")
        self.command("backup", "restore", folder, "--only=indices")
        self.await_count(search, "logs", 20)
        self.command("fsck", status=1, says="orphaned")
        self.command("fsck", "--drop-orphaned-shards", says="1 orphaned shards deleted")
        self.assertEqual(self.findings(), [])
        self.await_count(search, "logs", 20)

    def test_segments_are_encrypted_converted_and_rotated(self):
        search = self.start(1)
        node, key = self.nodes.nodes[0], pathlib.Path(self.nodes.folder, "master.key")
        search.load("logs", {1: {"text": "plainsecret"}})
        search.flush()
        node.terminate(PATIENCE_S)
        self.assertRaises(AssertionError, AccessTest.assertNowhere, self, glob.glob(f"{node.data_dir}/*/index")[0],
                          b"plainsecret")
        key.write_text("the first master key")
        node.flags["encryption-key-file"] = key
        search = self.client(node.start()).await_ready()
        key.write_text("the second master key")
        node.child.send_signal(signal.SIGUSR1)
        wait_until("the key is rotated", lambda: "Key rotation finished" in node.log())
        search.load("logs", {2: {"text": "latersecret"}})
        search.flush()
        node.kill()
        AccessTest.assertNowhere(self, node.data_dir, b"plainsecret", b"latersecret")
        self.command("scrub", node.data_dir, status=3, says="segments are encrypted")
        self.command("scrub", node.data_dir, f"--encryption-key-file={key}", says="Segment files: 2,")
        search = self.client(node.start())
        self.await_count(search, "logs", 2)
        self.assertEqual(search.ok("GET", "/logs/_count?q=plainsecret")["count"], 1)

    def write(self, search, document=None):
        response = search.request("PUT", "/logs/_doc/x", document or {"text": "small"})
        self.assertIn(response.status, (200, 201, 429), response.raw)
        return response.status

    @staticmethod
    def await_health(search, status):
        wait_until(f"the cluster is {status}", lambda: search.ok("GET", "/_cluster/health")["status"] == status)

    def free_space(self, search, index):
        """Deletes from 20 documents in every way, beside writes that are refused."""
        def change(number):
            client = self.client(self.nodes.nodes[0])
            if number % 2:
                return client.request("PUT", f"/{index}/_doc/19", {"text": "again"})
            return client.ok("DELETE", f"/{index}/_doc/{number}")

        with concurrent.futures.ThreadPoolExecutor(8) as pool:
            list(pool.map(change, range(8)))
        self.assertFalse(search.ok("POST", f"/{index}/_bulk?refresh", ndjson({"delete": {"_id": "1"}}))["errors"])
        self.assertEqual(search.ok("POST", f"/{index}/_delete_by_query?q=line&refresh&max_docs=5")["deleted"], 5)
        self.assertEqual(search.ok("GET", f"/{index}/_count")["count"], 10)
        search.ok("PUT", f"/{index}/_settings", {"blocks.write": False})
        search.ok("PUT", "/_plugins/_ism/policies/another", RETENTION)

    def test_a_full_disk_gives_429_until_it_clears(self):
        search = self.start(1, **{"debug-faults": "true", "max-shards": "4"})
        search.ok("PUT", "/_plugins/_ism/policies/retention", RETENTION)
        search.ok("PUT", "/logs", {"mappings": {"enabled": False}})
        for index in ("logs", "spare", "expiring"):
            search.load(index, lines(0))
        reason = search.refused(400, "validation_exception", "PUT", "/many", {"settings": {"number_of_shards": 2}})
        self.assertRegex(reason, "maximum shards open.*--max-shards=4")
        search.ok("PUT", "/*/_settings", {"number_of_replicas": 0})

        def set_disk_full(is_full):
            url = f"http://127.0.0.1:{self.nodes.nodes[0].http_port}/debug/faults"
            urllib.request.urlopen(url, json.dumps({"disk_full": is_full}).encode(), timeout=PATIENCE_S).close()

        self.await_health(search, "green")
        set_disk_full(True)
        # Writes succeed until the log has used up its preallocated segment of 16 MiB.
        large = {"blob": random.Random(1).randbytes(400_000).hex()}
        self.assertTrue(any(self.write(search, large) == 429 for _ in range(100)), "the full disk accepts writes")
        self.await_health(search, "yellow")
        self.assertEqual(self.write(search), 429)
        self.assertEqual(search.ok("GET", "/spare/_count")["count"], 20)
        self.free_space(search, "spare")
        search.ok("DELETE", "/spare")
        search.ok("POST", "/_plugins/_ism/add/expiring", {"policy_id": "retention"})
        wait_until("the policy has deleted the index", lambda: search.request("HEAD", "/expiring").status == 404)
        set_disk_full(False)
        wait_until("writes resume", lambda: self.write(search) != 429)
        self.await_health(search, "green")

    def test_retention_runs_while_the_table_of_tasks_cannot_start(self):
        """As when the disk fills up just before the first round."""
        search = self.start(1)
        states = [{"name": "new", "transitions": [{"state_name": "hot"}]}, *RETENTION["policy"]["states"]]
        search.ok("PUT", "/_plugins/_ism/policies/retention", {"policy": {"default_state": "new", "states": states}})
        search.load("expiring", lines(0))
        node = self.nodes.nodes[0]
        for log_index in range(100):  # The third group cannot write its marker file.
            os.mkdir(f"{node.data_dir}/groups/3-{log_index}")
        search.ok("POST", "/_plugins/_ism/add/expiring", {"policy_id": "retention"})
        wait_until("the policy has deleted the index", lambda: search.request("HEAD", "/expiring").status == 404,
                   2 * PATIENCE_S)
        self.assertIn(b"the table of search tasks", node.get("/health")[1])

    def test_the_memory_limit_gives_429_until_it_clears(self):
        search = self.start(1, **{"state-memory": "1MiB", "state-cache": "all"})
        search.ok("PUT", "/_plugins/_ism/policies/retention", RETENTION)
        for index in ("logs", "other", "expiring"):
            search.load(index, lines(0))
        search.ok("PUT", "/*/_settings", {"number_of_replicas": 0})
        self.await_health(search, "green")
        keys = iter(range(1000))
        wait_until("a table fills the memory",
                   lambda: self.nodes.sandstore("kv", "put", str(next(keys)), "x" * 120_000).returncode != 0)
        wait_until("search has used up its own share", lambda: self.write(search, {"line": "x " * 20_000}) == 429)
        self.await_health(search, "yellow")
        search.ok("POST", "/_plugins/_ism/add/expiring", {"policy_id": "retention"})
        wait_until("the policy has deleted the index", lambda: search.request("HEAD", "/expiring").status == 404)
        script = {"script": {"lang": "painless", "source": "1" + " " * 4000}}  # No flush frees these.
        self.assertTrue(any(search.request("PUT", f"/_scripts/{key}", script).status == 429 for key in keys))
        self.free_space(search, "other")
        task = search.ok("POST", "/other/_delete_by_query?q=*&wait_for_completion=false")["task"]
        self.assertEqual(search.ok("GET", f"/_tasks/{task}?wait_for_completion=true")["response"]["deleted"], 10)
        search.ok("DELETE", "/other")
        self.command("kv", "drop", "default")
        wait_until("writes resume", lambda: self.write(search) != 429)
        # The shard's own unflushed writes must not keep it at the limit.
        search.ok("PUT", "/large", {"mappings": {"enabled": False}})
        for number in range(4):
            wait_until("a large document is accepted", lambda number=number: search.request(
                "PUT", f"/large/_doc/{number}", {"blob": "x" * 600_000}).status == 201)


if __name__ == "__main__":
    main(at_once=4)
