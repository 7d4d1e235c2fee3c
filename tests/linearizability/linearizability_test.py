"""Has etcd's robustness validators and Porcupine judge what clients of a cluster under faults were told.

Run `make test-long PART=linearizability`, or as root, tests/linearizability/build and then this file. A history that is
not accepted is saved with the nodes' logs in build/linearizability/histories, and `checker` can judge it again with a
longer -timeout. SANDSTORE_TEST_ROUNDS (4) is the number of histories of each scenario, and SANDSTORE_TEST_SEED chooses
the faults."""
import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import time
import unittest
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "s3"))
from s3_kit import wait_until

# isort: split
import isolation
from etcd_kit import Gateway, b64
from faulty_cluster import HEALING_S, FaultyCluster, FaultyNode
from harness import SOURCE_DIR, lines_with, run, spawn
from object_load import TIDE_OBJECTS, ObjectClient, ObjectLoad

CHECKER = f"{SOURCE_DIR}/build/linearizability/checker"
SAVED = pathlib.Path(SOURCE_DIR, "build/linearizability/histories")
ROUNDS = int(os.environ.get("SANDSTORE_TEST_ROUNDS", "4"))
SEED = int(os.environ.get("SANDSTORE_TEST_SEED") or random.randrange(1 << 30))
ETCD_LOADS = ["put-delete-lease", "kubernetes", "put", "kubernetes-create-delete"]
FLAGS = {"repair-interval": "1s"}
# Ranges are merged when two together have a quarter of the rows, for a tenth of the repair delay.
SMALL_RANGES = {"range-rows": str(TIDE_OBJECTS // 2), "repair-delay": "10s"}
OPERATIONS_MIN = 200  # A history with fewer completed ones proves too little.

Script = Callable[[FaultyCluster], None]


@dataclass
class Verdict:
    verdict: str
    reason: str
    counts: dict[str, int]


def judge(api: str, path: pathlib.Path) -> Verdict:
    done = run([CHECKER, f"judge-{api}", str(path)], timeout=3600)
    assert done.returncode in (0, 1, 3), done.stderr.decode()
    return Verdict(**json.loads(done.stdout.splitlines()[-1]))  # A validator may print a difference first.


def judge_altered(api: str, path: pathlib.Path, alter: Callable[[Any], None]) -> Verdict:
    history = json.loads(path.read_text())
    alter(history)
    altered = path.with_name("altered.json")
    altered.write_text(json.dumps(history))
    return judge(api, altered)


@contextlib.contextmanager
def etcd_clients(cluster: FaultyCluster, path: pathlib.Path, *flags: str) -> Iterator[None]:
    endpoints = [f"127.0.0.1:{node.etcd_port}" for node in cluster.nodes]
    with spawn([CHECKER, "record-etcd", *flags, str(path), *endpoints], stdin=subprocess.PIPE,
               stdout=subprocess.PIPE) as recorder:
        try:
            assert recorder.stdout.readline() == b"recording\n"
            yield
            cluster.await_health()
            recorder.stdin.close()
            assert recorder.wait(2 * HEALING_S) == 0, "the recording has failed"
        finally:
            recorder.kill()


@contextlib.contextmanager
def s3_clients(cluster: FaultyCluster, path: pathlib.Path, has_chunks: bool = True) -> Iterator[ObjectLoad]:
    load = ObjectLoad([node.s3_port for node in cluster.nodes], cluster.dice.randrange(1 << 30), has_chunks).start()
    try:
        yield load
        cluster.await_health()
        load.finish(wait_until)
    finally:
        load.stop()
        path.write_text(json.dumps(load.history))


def every_fault(cluster: FaultyCluster) -> None:
    for fault in cluster.faults():
        if cluster.done[fault.__name__]:
            return
        cluster.suffer(fault)


def membership_changes(cluster: FaultyCluster) -> None:
    faults = cluster.faults()
    for _ in range(2):
        cluster.change_every_way(faults)


def splits_and_merges(cluster: FaultyCluster, load: ObjectLoad) -> None:
    """The faults continue until the bucket has split and merged again, twice."""
    def count(event: str) -> int:
        return sum(len(lines_with(node.log(), event)) for node in cluster.nodes)
    is_rising, faults = True, cluster.faults()
    load.add_tide(lambda: is_rising)
    for event in ["Splitting a", "Merging two"] * 2:
        is_rising, before = event == "Splitting a", count(event)
        for number in itertools.count():
            assert number < 20, f"no node has logged {event}"
            goal = min(max(len(load.tide) + (1 if is_rising else -1) * TIDE_OBJECTS // 3, 0), TIDE_OBJECTS)
            cluster.suffer(next(faults))
            wait_until(f"the bucket has {goal} objects", lambda goal=goal, is_rising=is_rising: (
                len(load.tide) >= goal if is_rising else len(load.tide) <= goal), HEALING_S)
            if number > 0 and count(event) > before:
                break
    cluster.suffer(next(faults))
    cluster.done.update({event: count(event) for event in ("Splitting a", "Merging two")})


class HistoryTest(unittest.TestCase):
    @contextlib.contextmanager
    def cluster(self, number: int = 0, hosts: int = 3, drives: int = 1,
                **flags: str) -> Iterator[tuple[FaultyCluster, pathlib.Path]]:
        """Yields a healthy cluster, and the path for its history. Both are saved after an exception."""
        with contextlib.closing(FaultyCluster(hosts, drives, SEED + number, **FLAGS, **flags)) as cluster:
            try:
                cluster.start().await_health()
                yield cluster, pathlib.Path(cluster.folder, "history.json")
            except Exception:
                self.save(cluster)
                raise

    def save(self, cluster: FaultyCluster) -> None:
        folder = SAVED / f"{time.strftime('%Y%m%dT%H%M%S')}-{self.id().partition('.')[2]}"
        folder.mkdir(parents=True)
        for file in pathlib.Path(cluster.folder).glob("*.*"):
            shutil.copy(file, folder)
        print(f"the history and the logs are in {folder}", flush=True)


class Histories(HistoryTest):
    def check(self, api: str, record: Callable[[FaultyCluster, pathlib.Path, int], None], **shape: Any) -> None:
        """An undecided history proves nothing either way, so most must be decided."""
        undecided = 0
        for number in range(ROUNDS):
            with self.cluster(number, **shape) as (cluster, path):
                record(cluster, path, number)
                cluster.assert_all_run()
                for node in cluster.nodes:
                    node.kill()
                verdict = judge(api, path)
                print(f"\nseed {SEED + number}: {verdict}, after {dict(cluster.done)}", flush=True)
                self.assertNotEqual(verdict.verdict, "rejected", verdict.reason)
                self.assertGreater(verdict.counts["completed"], OPERATIONS_MIN)
                if verdict.verdict != "accepted":
                    undecided += 1
                    self.save(cluster)
        self.assertLess(2 * undecided, ROUNDS, "too many histories are undecided")

    def check_etcd(self, script: Script, **shape: Any) -> None:
        def record(cluster: FaultyCluster, path: pathlib.Path, number: int) -> None:
            with etcd_clients(cluster, path, f"-load={ETCD_LOADS[(SEED + number) % len(ETCD_LOADS)]}"):
                script(cluster)
        self.check("etcd", record, **shape)

    def check_s3(self, script: Script, **shape: Any) -> None:
        def record(cluster: FaultyCluster, path: pathlib.Path, _: int) -> None:
            with s3_clients(cluster, path):
                script(cluster)
        self.check("s3", record, **shape)

    def test_etcd_under_faults(self) -> None:
        self.check_etcd(every_fault)

    def test_etcd_with_lease_reads(self) -> None:
        self.check_etcd(every_fault, **{"lease-reads": "true"})

    def test_etcd_during_membership_changes(self) -> None:
        self.check_etcd(membership_changes, hosts=4)

    def test_etcd_on_hosts_with_drives(self) -> None:
        self.check_etcd(every_fault, drives=2)

    def test_s3_under_faults(self) -> None:
        self.check_s3(every_fault)

    def test_s3_during_membership_changes(self) -> None:
        self.check_s3(membership_changes, hosts=4)

    def test_s3_on_hosts_with_drives(self) -> None:
        self.check_s3(every_fault, drives=2)

    def test_s3_during_splits_and_merges(self) -> None:
        def record(cluster: FaultyCluster, path: pathlib.Path, _: int) -> None:
            # Each replaced chunk leaves a row for a minute, with which no range would be small.
            with s3_clients(cluster, path, has_chunks=False) as load:
                splits_and_merges(cluster, load)
        self.check("s3", record, **SMALL_RANGES)


class Controls(HistoryTest):
    """Histories that are wrong on purpose. A checker that accepts one of them checks nothing."""

    def assert_rejected(self, verdict: Verdict, validator: str) -> None:
        self.assertEqual(verdict.verdict, "rejected", verdict)
        self.assertTrue(verdict.reason.startswith(validator), verdict)

    @staticmethod
    def await_revisions(node: FaultyNode, count: int) -> None:
        def revision() -> int:
            with contextlib.closing(Gateway(node.etcd_port)) as gateway:
                status, response = gateway.post("kv/range", {"key": b64("any")})
                return int(response["header"]["revision"]) if status == 200 else 0
        goal = wait_until("the revision", revision) + count
        wait_until(f"revision {goal}", lambda: revision() >= goal, HEALING_S)

    def test_serializable_etcd_reads_from_an_isolated_node(self) -> None:
        with self.cluster() as (cluster, path):
            stale, other = cluster.nodes[:2]
            with etcd_clients(cluster, path, "-load=put", f"-serializable=127.0.0.1:{stale.etcd_port}"):
                self.await_revisions(stale, 10)
                with cluster.isolate([stale]), contextlib.closing(Gateway(stale.etcd_port)) as gateway:
                    for _ in range(3):  # The node serves such reads once it has given up on the leader.
                        self.await_revisions(other, 30)
                        wait_until("a stale read", lambda: gateway.post(
                            "kv/range", {"key": b64("any"), "serializable": True})[0] == 200, HEALING_S)
            self.assert_rejected(judge("etcd", path), "linearization")

    def test_altered_etcd_histories(self) -> None:
        def drop_event(history: Any) -> None:
            watches = [watch for client in history["Clients"] for watch in client["Watches"] or []]
            responses = max((watch.get("Responses", []) for watch in watches), key=len)
            with_events = [response for response in responses if response.get("Events")]
            del with_events[len(with_events) // 2]["Events"][0]

        def alter_read(is_of_old_revision: bool) -> Callable[[Any], None]:
            def alter(history: Any) -> None:
                for operation in (each for client in history["Clients"] for each in client["Operations"] or []):
                    asked, found = operation["Request"]["Range"], operation["Response"]["Range"]
                    if asked and found and found["KVs"] and is_of_old_revision == (
                            0 < asked["Revision"] < operation["Response"]["Revision"]) and (
                            is_of_old_revision or asked["Revision"] == 0):
                        found["KVs"][0]["Value"] = {"Value": "never written"}
                        return
                self.fail("the history has no such read")
            return alter
        with self.cluster() as (cluster, path):
            with etcd_clients(cluster, path, "-load=put"):
                self.await_revisions(cluster.nodes[0], 300)
            self.assertEqual(judge("etcd", path).verdict, "accepted")
            self.assert_rejected(judge_altered("etcd", path, drop_event), "watch")
            self.assert_rejected(judge_altered("etcd", path, alter_read(False)), "linearization")
            self.assert_rejected(judge_altered("etcd", path, alter_read(True)), "serializable")

    def test_s3_reads_of_level_one_from_an_isolated_node(self) -> None:
        with self.cluster() as (cluster, path):
            with s3_clients(cluster, path) as load:
                stale, other = cluster.nodes[:2]
                reader = ObjectClient(stale.s3_port, load.history, "one")
                writer = ObjectClient(other.s3_port, load.history)
                wait_until("a write", lambda: writer.write("control", b"old") and writer.versions.get("control"))
                wait_until("it is read", lambda: reader.get("control") and reader.versions == writer.versions)
                with cluster.isolate([stale]):
                    wait_until("a later write", lambda: writer.write("control", b"new")
                               and reader.versions != writer.versions, HEALING_S)
                    wait_until("a stale read", lambda: reader.get("control"), HEALING_S)
            self.assert_rejected(judge("s3", path), "linearization")

    def test_altered_s3_histories(self) -> None:
        def lose_last_write(history: Any) -> None:
            last_read = [each for each in history if each["key"] == "control"][-1]
            last_read["version"] = ""

        def let_both_creations_succeed(history: Any) -> None:
            next(each for each in history if each["key"] == "control" and each["outcome"] != "done")["outcome"] = "done"
        with self.cluster() as (cluster, path):
            with s3_clients(cluster, path) as load:
                client = ObjectClient(cluster.nodes[0].s3_port, load.history)
                self.assertTrue(client.write("control", b"same", "") and client.write("control", b"same", ""))
                self.assertTrue(client.get("control"))
            self.assertEqual(judge("s3", path).verdict, "accepted")
            self.assert_rejected(judge_altered("s3", path, lose_last_write), "linearization")
            self.assert_rejected(judge_altered("s3", path, let_both_creations_succeed), "linearization")


if __name__ == "__main__":
    assert os.geteuid() == 0, "this test needs root, for its firewall rules and the nodes' group IDs"
    isolation.enter_network_namespace()
    unittest.main(verbosity=2)
