"""etcd3gw and Patroni's store class, unchanged, against the gateways that the environment names.

etcd_api_test.py runs this with a Python that has both. ETCD_PORTS lists the gateways' ports. With ETCD_USER and
ETCD_PASSWORD only Patroni runs, because etcd3gw cannot authenticate."""
import concurrent.futures
import inspect
import os
import time
import unittest

import etcd3gw
from harness import PATIENCE_S, wait_until
from patroni.dcs import get_dcs

PORTS = [int(port) for port in os.environ["ETCD_PORTS"].split(",")]
USER = os.environ.get("ETCD_USER")


@unittest.skipIf(USER, "etcd3gw cannot authenticate")
class Etcd3gw(unittest.TestCase):
    def setUp(self):
        self.clients = [etcd3gw.client("127.0.0.1", port, timeout=PATIENCE_S) for port in PORTS]
        self.one, self.other = self.clients[0], self.clients[-1]

    def test_keys(self):
        self.assertTrue(self.one.create("/gw/a", "1"))
        self.assertFalse(self.other.create("/gw/a", "2"))
        self.assertTrue(self.other.replace("/gw/a", "1", "3"))
        self.assertFalse(self.one.replace("/gw/a", "1", "4"))
        self.one.put("/gw/b", "0")
        self.assertEqual([value for value, _ in self.other.get_prefix("/gw/")], [b"3", b"0"])
        self.assertEqual([value for value, _ in self.other.get_prefix("/gw/", "ascend", "value")], [b"0", b"3"])
        self.assertEqual(self.one.get("/gw/a", metadata=True)[0][1]["version"], "2")
        self.assertTrue(self.one.delete_prefix("/gw/"))
        self.assertFalse(self.other.delete("/gw/a"))

    def test_members_and_status(self):
        members = self.one.members()
        self.assertCountEqual([url for member in members for url in member["clientURLs"]],
                              [f"http://127.0.0.1:{port}" for port in PORTS])
        self.assertIn(self.other.status()["leader"], [member["ID"] for member in members])

    def test_leases(self):
        lease = self.one.lease(ttl=600)
        self.other.put("/leased", "x", lease=lease)
        self.assertEqual((lease.keys(), lease.refresh()), ([b"/leased"], 600))
        self.assertTrue(500 < lease.ttl() <= 600)
        lease.revoke()
        self.assertEqual((self.other.get("/leased"), lease.ttl()), ([], -1))

    def test_watch(self):
        events, cancel = self.one.watch_prefix("/watched/")
        self.other.put("/watched/a", "1")
        self.other.delete("/watched/a")
        self.assertEqual(next(events)["kv"]["value"], b"1")
        self.assertEqual(next(events)["type"], "DELETE")
        cancel()

    def test_a_lock_protects_a_counter(self):
        def increment(client):
            for _ in range(5):
                lock = client.lock("counter", ttl=600)
                wait_until("the lock is free", lock.acquire)
                self.assertTrue(lock.is_acquired())
                client.put("/counter", str(int(client.get("/counter")[0]) + 1))
                self.assertTrue(lock.release())
        self.one.put("/counter", "0")
        with concurrent.futures.ThreadPoolExecutor(len(self.clients)) as pool:
            list(pool.map(increment, self.clients))
        self.assertEqual(int(self.one.get("/counter")[0]), 5 * len(self.clients))


class Patroni(unittest.TestCase):
    def member(self, name, port):
        settings = {"host": f"127.0.0.1:{port}"}
        if USER:
            settings.update(username=USER, password=os.environ["ETCD_PASSWORD"])
        store = get_dcs({"scope": self.scope, "name": name, "ttl": 300, "retry_timeout": 30, "loop_wait": 10,
                         "etcd3": settings})
        self.assertTrue(store.touch_member({"conn_url": f"postgres://{name}/postgres"}))
        return store

    @staticmethod
    def view(store):
        """Patroni 3 keeps a view for a while unless it is forced to load a new one."""
        return store.get_cluster(*[True for name in inspect.signature(store.get_cluster).parameters if name == "force"])

    def test_the_leader_lock_passes_from_one_member_to_another(self):
        self.scope = f"pg-{time.time_ns()}"
        first, second = self.member("first", PORTS[0]), self.member("second", PORTS[-1])
        self.assertTrue(first.initialize(sysid="42"))
        self.assertFalse(second.initialize(sysid="43"))
        self.assertTrue(first.attempt_to_acquire_leader())
        self.assertFalse(second.attempt_to_acquire_leader())
        self.assertTrue(first.set_config_value('{"ttl": 300}'))
        # A member learns of changes only through its watch.
        wait_until("the second member sees the configuration", lambda: self.view(second).config)
        cluster = self.view(second)
        self.assertEqual((cluster.leader.name, cluster.initialize), ("first", "42"))
        self.assertCountEqual([member.name for member in cluster.members], ["first", "second"])
        self.assertFalse(second.set_config_value("{}", 1))
        cluster = self.view(first)
        if "leader" in inspect.signature(first.delete_leader).parameters:
            self.assertTrue(first.update_leader(cluster, None) and first.delete_leader(cluster.leader))
        else:
            self.assertTrue(first.update_leader(None) and first.delete_leader())
        wait_until("the second member sees no leader", lambda: self.view(second).leader is None)
        self.assertTrue(second.attempt_to_acquire_leader())
        self.assertTrue(second.delete_cluster())


if __name__ == "__main__":
    unittest.main()
