"""Four hosts of four drives lose hosts and pairs of drives, under load through S3, a mount and the etcd API.

By default the leader's host and two pairs are lost. With SANDSTORE_TEST_ALL_HOSTS=1, each host and twelve pairs are."""
import base64
import contextlib
import http.client
import itertools
import os
import random
import shutil
import sys
import threading

import harness
from etcd_kit import Gateway, serve_etcd_api
from harness import PATIENCE_S, SANDSTORE, SOURCE_DIR, clean_environment, run, wait_until
from mount_test import MountTest

sys.path.insert(0, f"{SOURCE_DIR}/tests/s3")
from s3_kit import S3, start_with_s3

IS_LONG = os.environ.get("SANDSTORE_TEST_ALL_HOSTS") == "1"
HEALING_S = 4 * PATIENCE_S


def content_of(name):
    """Every third one is erasure-coded, and the others are replicated."""
    number = int(name.rpartition("-")[2])
    return random.Random(name).randbytes(600_000 if number % 3 == 0 else 20_000)


class Writer(threading.Thread):
    """Writes until it is stopped. A write may fail only if its own gateway was killed, and then goes to another."""

    def __init__(self, kind, cluster, write):
        super().__init__(name=kind, daemon=True)
        self.cluster, self.write = cluster, write
        self.acknowledged, self.failure, self.stopping = [], None, threading.Event()
        self.doomed = set()

    def run(self):
        try:
            for number in itertools.count():
                name = f"{self.name}-{number}"
                node = random.choice([node for node in self.cluster.running() if node not in self.doomed])
                try:
                    self.write(node, name)
                    self.acknowledged.append(name)
                except (OSError, http.client.HTTPException):
                    if self.name == "mount" or node not in self.doomed:
                        raise
                if self.stopping.wait(0.2):
                    return
        except Exception as failure:
            self.failure = failure

    def await_progress(self):
        goal = len(self.acknowledged) + 4
        wait_until(f"{self.name} writes", lambda: self.failure or len(self.acknowledged) >= goal, HEALING_S)
        if self.failure:
            raise self.failure


class HostLoss(MountTest):
    def setUp(self):
        self.nodes = self.cluster(size=16, **{"repair-delay": "3s", "host-repair-delay": "1h", "s3-cache": "0"})
        self.hosts = {f"h{number + 1}": self.nodes.nodes[4 * number:4 * number + 4] for number in range(4)}
        for name, nodes in self.hosts.items():
            for node in nodes:
                node.flags["host"] = name
        start_with_s3(serve_etcd_api(self.nodes))
        self.await_margin(2, 1)
        S3(self.nodes.nodes[0].s3_port).put("bucket")
        self.directory = self.mount(self.nodes)
        self.writers = [Writer("s3", self.nodes, self.put_object), Writer("mount", self.nodes, self.write_file),
                        Writer("etcd", self.nodes, self.put_key)]
        for writer in self.writers:
            writer.start()
            self.addCleanup(writer.join)
            self.addCleanup(writer.stopping.set)
        self.await_writes()

    @staticmethod
    def put_object(node, name):
        S3(node.s3_port).put(f"bucket/{name}", content_of(name))

    def write_file(self, _, name):
        with open(f"{self.directory}/{name}", "wb") as file:
            file.write(content_of(name))

    @staticmethod
    def put_key(node, name):
        with contextlib.closing(Gateway(node.etcd_port)) as gateway:
            gateway.put(name, name)

    def await_writes(self):
        for writer in self.writers:
            writer.await_progress()

    def await_margin(self, drives, hosts):
        def holds():
            status = seen["status"] = self.nodes.running()[0].status() or {}
            margin = status.get("may_fail")
            up = sum(node["up"] for node in status.get("nodes", []))
            return (margin and margin["drives"] >= drives and margin["hosts"] >= hosts and status["health"]["yes"]
                    and up == len(self.nodes.running()))
        seen = {}
        try:
            wait_until(f"{drives} drives and {hosts} hosts may fail", holds, HEALING_S)
        except AssertionError as error:
            error.add_note(str({key: seen["status"].get(key) for key in ("may_fail", "health", "problems")}))
            raise

    def assert_has_everything(self):
        objects, files, keys = (list(writer.acknowledged) for writer in self.writers)
        node = random.choice(self.nodes.running())
        s3 = S3(node.s3_port)
        self.assertEqual([name for name in objects if s3.get(f"bucket/{name}").body != content_of(name)], [])
        with contextlib.closing(Gateway(node.etcd_port)) as gateway:
            self.assertEqual([key for key in keys if base64.b64decode(gateway.get(key)["value"]).decode() != key], [])
        for name in files:
            with open(f"{self.directory}/{name}", "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
                self.assertTrue(file.read() == content_of(name), name)

    def lose(self, nodes):
        for writer in self.writers:
            writer.doomed = set(nodes)
        for node in nodes:
            node.kill()
        for node in nodes:
            shutil.rmtree(node.data_dir)
        self.await_writes()
        self.assert_has_everything()

    def replace(self, nodes):
        for node in nodes:
            node.start()
        self.await_margin(2, 1)

    def may_stop(self, node, *flags):
        return run([SANDSTORE, "health", "--maintenance", f"--http=127.0.0.1:{node.http_port}", *flags],
                   env=clean_environment(), text=True)

    def test_no_write_is_lost_and_none_fails(self):
        leader = self.nodes.await_leader()
        for nodes in self.hosts.values():
            if leader not in nodes and not IS_LONG:
                continue
            self.lose(nodes)
            other = self.nodes.running()[0]
            refusal = self.may_stop(other, "--whole-host")
            self.assertEqual(refusal.returncode, 1, refusal.stdout)
            self.replace(nodes)
            self.assertEqual(self.may_stop(other, "--whole-host", f"--wait={PATIENCE_S}").returncode, 0)
        for _ in range(12 if IS_LONG else 2):
            status = self.nodes.running()[0].status()
            voter = self.nodes.node(random.choice(status["configuration"]["voters"]))
            pair = [voter, random.choice([node for node in self.nodes.nodes if node is not voter])]
            self.lose(pair)
            self.await_margin(2, 1)  # It heals onto the remaining drives.
            self.replace(pair)
        self.await_writes()
        self.assert_has_everything()
        self.assertRegex(self.nodes.running()[0].get("/health")[1].decode(), r"(?m)may still fail|being counted")


if __name__ == "__main__":
    harness.main()
