"""Reindexing, tasks, rollover, lifecycle policies and snapshots with opensearch-py. `make test-clients` runs it."""
import concurrent.futures
import os
import random
import sys
import unittest

from opensearchpy import ConflictError, NotFoundError, OpenSearch, RequestError, TransportError, helpers
from search_kit import PATIENCE_S, Cluster, ClusterTest, Search, free_port, serve_search, wait_until

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "s3"))
from s3_kit import KEY, S3, SECRET  # noqa: E402


class TaskClients(ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.nodes, s3_port = serve_search(Cluster(size=3, **{"repair-interval": "500ms"})), free_port()
        cls.addClassCleanup(cls.nodes.close)
        cls.nodes.nodes[0].flags.update({"s3-listen": f"127.0.0.1:{s3_port}", "root-access-key": KEY,
                                         "root-secret-key": SECRET})
        cls.nodes.start().await_leader()
        Search(cls.nodes.nodes[0].search_port).await_ready().close()
        cls.clients = [OpenSearch(f"http://127.0.0.1:{node.search_port}", timeout=PATIENCE_S)
                       for node in cls.nodes.nodes]
        cls.client, cls.s3 = cls.clients[0], S3(s3_port, KEY, SECRET)

    def fill(self, index, count, text="ü", **body):
        self.client.indices.create(index=index, body={"settings": {"number_of_shards": 2}, **body})
        helpers.bulk(self.client, ({"_index": index, "_id": n, "n": n, "text": text} for n in range(count)),
                     refresh=True)

    def documents(self, index):
        hits = helpers.scan(self.client, index=index, query={"version": True})
        return {hit["_id"]: (hit["_source"], hit["_version"], hit.get("_routing")) for hit in hits}

    def test_reindex_and_operations_by_query(self):
        self.fill("a", 250)
        self.client.index(index="a", id="routed", routing="r", body={"n": 1000}, refresh=True)
        copy = {"source": {"index": "a", "size": 100}, "dest": {"index": "b"}}
        result = self.client.reindex(body=copy, refresh=True)
        self.assertEqual([result[key] for key in ("total", "created", "batches", "failures")], [251, 251, 3, []])
        self.assertEqual(self.documents("b"), self.documents("a"))
        copy["dest"]["op_type"] = "create"
        self.assertRaises(ConflictError, self.client.reindex, body=copy)
        self.assertEqual(self.client.reindex(body={**copy, "conflicts": "proceed"})["version_conflicts"], 251)
        self.client.reindex(body={"source": {"index": "a", "_source": ["n"], "sort": {"n": "desc"}},
                                  "dest": {"index": "c"}, "max_docs": 2}, refresh=True)
        self.assertEqual(self.documents("c"), {"routed": ({"n": 1000}, 1, "r"), "249": ({"n": 249}, 1, None)})

        raw = {"properties": {"n": {"type": "long", "fields": {"raw": {"type": "keyword"}}}}}
        self.client.indices.put_mapping(index="a", body=raw)
        self.assertEqual(self.client.update_by_query(index="a", refresh=True, slices="auto")["updated"], 251)
        self.assertEqual(self.client.count(index="a", q="n.raw:7")["count"], 1)
        result = self.client.delete_by_query(index="a", body={"query": {"range": {"n": {"gte": 100}}}}, refresh=True)
        self.assertEqual((result["deleted"], self.client.count(index="a")["count"]), (151, 100))

    def test_tasks_are_controlled_through_any_node_and_fail_with_theirs(self):
        self.fill("slow", 5)

        def start(client):
            task = client.update_by_query(index="slow", scroll_size=1, requests_per_second=0.001, conflicts="proceed",
                                          wait_for_completion=False)["task"]
            wait_until("a batch is done", lambda: self.client.tasks.get(task_id=task)["task"]["status"]["batches"])
            return task
        task = start(self.clients[1])
        self.assertEqual(list(self.client.tasks.list(actions="*byquery", group_by="parents")["tasks"]), [task])
        self.assertIn(task, self.client.cat.tasks())
        self.client.update_by_query_rethrottle(task_id=task, requests_per_second=-1)
        self.assertEqual(self.client.tasks.get(task_id=task, wait_for_completion=True)["response"]["updated"], 5)
        task = start(self.clients[1])
        self.client.tasks.cancel(task_id=task)
        self.assertIn("canceled", self.client.tasks.get(task_id=task, wait_for_completion=True)["response"])
        task = start(self.clients[2])
        self.nodes.nodes[2].kill()
        self.nodes.nodes[2].start()
        self.nodes.await_leader()
        wait_until("the task has ended", lambda: self.client.tasks.get(task_id=task)["completed"], PATIENCE_S + 20)
        self.assertEqual(self.client.tasks.get(task_id=task)["error"]["type"], "node_closed_exception")

    def test_rollover(self):
        indices = self.client.indices
        first = indices.create(index="<roll-{now/y{yyyy}}-1>", body={"aliases": {"roll": {"is_write_index": True}}})
        self.client.index(index="roll", body={}, refresh=True)
        result = indices.rollover(alias="roll", body={"conditions": {"max_age": "48h", "max_size": "5120mb"}})
        self.assertEqual((result["rolled_over"], result["conditions"]),
                         (False, {"[max_age: 2d]": False, "[max_size: 5gb]": False}))
        self.assertFalse(indices.rollover(alias="roll", dry_run=True)["rolled_over"])

        def roll(client):
            try:
                return client.indices.rollover(alias="roll", body={"conditions": {"max_docs": 1}})["rolled_over"]
            except (ConflictError, RequestError):
                return False
        with concurrent.futures.ThreadPoolExecutor() as pool:
            self.assertEqual(sorted(pool.map(roll, self.clients)), [False, False, True])
        second = self.client.index(index="roll", body={}, refresh=True)["_index"]
        self.assertEqual((second, self.client.count(index="roll")["count"]), (first["index"][:-1] + "000002", 2))
        settings = indices.get_settings(index=second)[second]["settings"]["index"]
        self.assertEqual(settings["provided_name"], "<roll-{now/y{yyyy}}-000002>")

    def test_policy_rolls_over_and_deletes_by_age(self):
        ism, indices = self.client.index_management, self.client.indices
        policy = {"policy": {"description": "logs", "default_state": "hot", "ism_template": [
            {"index_patterns": ["log-*"], "priority": 1}], "states": [
            {"name": "hot", "actions": [{"rollover": {"min_doc_count": 1}}, {"read_only": {}}],
             "transitions": [{"state_name": "gone", "conditions": {"min_index_age": "7d"}}]},
            {"name": "gone", "actions": [{"retry": {"count": 3}, "delete": {}}]}]}}
        ism.put_policy(policy="logs", body=policy)
        self.assertRaises(ConflictError, ism.put_policy, policy="logs", body=policy)
        self.assertRaises(RequestError, ism.put_policy, policy="rival", body=policy)
        stored = ism.get_policy(policy="logs")
        self.assertEqual(ism.put_policy(policy="logs", body={"policy": stored["policy"]},
                                        params={"if_seq_no": stored["_seq_no"], "if_primary_term": 1})["_version"], 2)
        indices.put_index_template(name="log", body={"index_patterns": ["log-*"], "template": {
            "settings": {"plugins.index_state_management.rollover_alias": "log"}}})
        indices.create(index="log-1", body={"aliases": {"log": {"is_write_index": True}},
                                            "settings": {"creation_date": 1}})
        self.client.index(index="log", body={}, refresh=True)
        wait_until("log-1 is rolled over and deleted", lambda: list(indices.get(index="log-*")) == ["log-000002"])
        self.client.index(index="log", body={}, refresh=True)
        wait_until("the young index waits",
                   lambda: ism.explain_index(index="log-000002")["log-000002"]["action"]["name"] == "transition")
        self.assertEqual(list(indices.get(index="log-*")), ["log-000002", "log-000003"])
        self.assertEqual(indices.get_settings(index="log-000002")["log-000002"]["settings"]["index"]["blocks"],
                         {"write": "true"})
        self.assertTrue(ism.add_policy(index="log-000002", body={"policy_id": "logs"})["failures"])
        self.assertEqual(ism.remove_policy_from_index(index="log-000003")["updated_indices"], 1)
        ism.change_policy(index="log-000002", body={"policy_id": "logs", "state": "gone"})
        wait_until("the index is deleted", lambda: not indices.exists(index="log-000002"))
        ism.delete_policy(policy="logs")
        self.assertRaises(NotFoundError, ism.get_policy, policy="logs")

    def test_snapshot_and_restore(self):
        snapshots, indices, wait = self.client.snapshot, self.client.indices, {"wait_for_completion": True}
        self.s3.put("snapshots")
        settings = {"type": "s3", "settings": {"bucket": "snapshots", "base_path": "search"}}
        snapshots.create_repository(repository="r", body=settings)
        self.assertEqual(snapshots.get_repository(), {"r": settings})
        self.fill("books", 100, random.Random(1).randbytes(40_000).hex(), aliases={"shelf": {}},  # Several parts.
                  mappings={"properties": {"text": {"type": "keyword", "index": False, "doc_values": False}}})
        self.client.index(index="books", id="routed", routing="r", body={"n": 7}, version=9, version_type="external",
                          refresh=True)
        indices.put_template(name="old", body={"index_patterns": ["old-*"], "settings": {"number_of_shards": 3}})
        saved, template = self.documents("books"), indices.get_template(name="old")
        info = snapshots.create(repository="r", snapshot="one", body={"indices": "books"}, **wait)["snapshot"]
        self.assertEqual((info["state"], info["shards"]), ("SUCCESS", {"total": 2, "failed": 0, "successful": 2}))
        self.assertRaises(RequestError, snapshots.create, repository="r", snapshot="one")
        self.assertEqual(snapshots.status(repository="r", snapshot="one")["snapshots"][0]["shards_stats"]["done"], 2)
        self.client.delete_by_query(index="books", body={"query": {"term": {"n": 7}}}, refresh=True)
        indices.delete_template(name="old")

        self.assertRaisesRegex(TransportError, "open index", snapshots.restore, repository="r", snapshot="one")
        self.clients[1].snapshot.restore(repository="r", snapshot="one", body={
            "rename_pattern": "b(.+)", "rename_replacement": "restored-b$1", "include_aliases": False,
            "index_settings": {"index.number_of_replicas": 0}})
        self.client.cluster.health(index="restored-books", wait_for_status="green")
        self.assertEqual(self.documents("restored-books"), saved)
        self.assertEqual(indices.get_mapping(index="restored-books")["restored-books"],
                         indices.get_mapping(index="books")["books"])
        indices.close(index="books")
        snapshots.restore(repository="r", snapshot="one", body={"include_global_state": True}, **wait)
        self.assertEqual((self.documents("shelf"), indices.get_template(name="old")), (saved, template))
        self.assertEqual(self.client.get(index="books", id="routed", routing="r")["_version"], 9)

        self.assertEqual(snapshots.create(repository="r", snapshot="two", body={"indices": "books"}),
                         {"accepted": True})
        self.assertEqual([row["id"] for row in self.client.cat.snapshots(repository="r", format="json")],
                         ["one", "two"])
        self.clients[1].snapshot.delete(repository="r", snapshot="two")
        snapshots.delete(repository="r", snapshot="one")
        self.assertEqual(snapshots.get(repository="r", snapshot="_all"), {"snapshots": []})
        self.assertNotIn(b"<Key>", self.s3.ok("GET", "snapshots").body)
        snapshots.delete_repository(repository="r")


if __name__ == "__main__":
    unittest.main(verbosity=2)
