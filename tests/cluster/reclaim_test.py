"""On a full disk, deleting a share of any kind of data frees about that share. Needs root, to mount a tmpfs."""
import concurrent.futures
import os
import subprocess
import unittest

import harness
from etcd_kit import b64
from full_disk_test import may_mount
from harness import PATIENCE_S, wait_until
from interfaces_kit import Clients, metrics_of, start_with_all_interfaces

DISK_MIB = 160
SHARE = 5  # One item in so many is deleted, which is less than what starts a compaction on a disk with free space.
DATA_USES = ("snapshots", "pages", "garbage", "chunks", "segments", "transfers")


def is_accepted(status, refusal):
    assert status < 300 or status == refusal, status
    return status < 300


class Kind:
    """put() returns False if the disk is full."""

    def __init__(self, clients, size):
        self.clients, self.size = clients, size

    def create(self):
        pass


class Objects(Kind):
    def create(self):
        self.clients.s3.put("data")

    def put(self, number):
        return is_accepted(self.clients.s3.ask("PUT", f"data/{number}", None, os.urandom(self.size)).status, 507)

    def delete(self, number):
        self.clients.s3.ok("DELETE", f"data/{number}")


class Files(Kind):
    def put(self, number):
        return self.clients.api("PUT", f"files/content?path=/{number}", os.urandom(self.size), [507]) != 507

    def delete(self, number):
        self.clients.api("DELETE", f"files?path=/{number}")


class Rows(Kind):
    def create(self):
        self.clients.api("PUT", "tables/data")

    def put(self, number):
        return self.clients.api("PUT", f"tables/data/row?key={number}", os.urandom(self.size), [507]) != 507

    def delete(self, number):
        self.clients.api("DELETE", f"tables/data/row?key={number}")


class EtcdKeys(Kind):
    def put(self, number):
        request = {"key": b64(str(number)), "value": b64(os.urandom(self.size))}
        return is_accepted(self.clients.etcd.post("kv/put", request)[0], 429)

    def delete(self, number):
        header = self.clients.etcd.ok("kv/deleterange", {"key": b64(str(number))})["header"]
        self.clients.etcd.post("kv/compaction", {"revision": header["revision"]})  # A full node may have done that.


class Documents(Kind):
    def create(self):
        self.clients.search.ok("PUT", "/data", {"settings": {"number_of_replicas": 0}, "mappings": {"enabled": False}})

    def put(self, number):
        source = {"text": b64(os.urandom(self.size))}
        return is_accepted(self.clients.search.request("PUT", f"/data/_doc/{number}", source).status, 429)

    def delete(self, number):
        self.clients.search.ok("DELETE", f"/data/_doc/{number}")


KINDS = [(Objects, 60_000), (Objects, 1_000_000), (Files, 60_000), (Rows, 60_000), (EtcdKeys, 60_000),
         (Documents, 60_000)]


def data_bytes(node):
    metrics = metrics_of(node)
    return sum(metrics.get(f'sandstore_disk_used_bytes{{use="{use}"}}', 0) for use in DATA_USES)


@unittest.skipUnless(may_mount(), "needs root, to mount a tmpfs")
class Reclaim(harness.ClusterTest):
    def small_node(self):
        cluster = self.cluster(size=1, **{"s3-reclaim-delay": "1s"})
        node = cluster.nodes[0]
        os.mkdir(node.data_dir)
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m", "tmpfs", node.data_dir], check=True)
        self.addCleanup(subprocess.run, ["umount", "--lazy", node.data_dir], check=True)
        start_with_all_interfaces(cluster)
        return node

    def fill_and_delete(self, node, kind_type, size):
        count = 0

        def fill_to(goal):
            nonlocal count
            while kind.put(count):
                count += 1
            return count >= goal

        with Clients(node) as clients:
            kind = kind_type(clients, size)
            kind.create()
            # The first refusals pass when the logs shrink.
            wait_until("the disk is full", lambda: fill_to(DISK_MIB * 2**20 * 0.6 / size), 4 * PATIENCE_S)
            stored, deleted = count, range(0, count, SHARE)
            wait_until("the account has the data", lambda: data_bytes(node) > 0.95 * stored * size, 4 * PATIENCE_S)
            for number in deleted:
                kind.delete(number)
        wait_until("the space is free", lambda: data_bytes(node) < (stored - len(deleted) / 2) * size, 4 * PATIENCE_S)
        with Clients(node) as kind.clients:
            wait_until("as much fits again", lambda: fill_to(stored + 0.7 * len(deleted)), 4 * PATIENCE_S)

    def test_deleting_a_fifth_frees_about_a_fifth(self):
        nodes = [self.small_node() for _ in KINDS]
        with concurrent.futures.ThreadPoolExecutor(len(KINDS)) as pool:
            runs = [pool.submit(self.fill_and_delete, node, *kind)
                    for node, kind in zip(nodes, KINDS, strict=True)]
        for (kind_type, size), run in zip(KINDS, runs, strict=True):
            with self.subTest(kind_type.__name__, size=size):
                run.result()

    def test_the_account_has_the_garbage_of_volumes(self):
        node = self.small_node()
        with Clients(node) as clients:
            files = Files(clients, 60_000)
            self.assertTrue(all(map(files.put, range(100))))
            for number in range(20):
                files.delete(number)
        wait_until("it is garbage", lambda: metrics_of(node).get('sandstore_disk_used_bytes{use="garbage"}', 0) > 1e6,
                   4 * PATIENCE_S)


if __name__ == "__main__":
    harness.main()
