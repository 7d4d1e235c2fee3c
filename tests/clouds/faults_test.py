"""The fault runs of `make test-clouds`: commits and MapReduce jobs while a worker or a whole cloud is lost."""
import json
import unittest
import uuid
from pathlib import Path

from clouds_kit import clouds, environment, etcd, faults, get, heal, main, put, run, wait_until
from clouds_tool.environment import BUCKET, CLOUDS, CONTROL_PLANE, WORKERS, cloud_of
from clouds_tool.status import scheduler_host
from clouds_tool.word_count import WordCount


def sandstore(node, *arguments, text=""):
    return environment.execute(node, "sandstore", *arguments, text=text)


class ControlPlane(unittest.TestCase):
    def setUp(self):
        self.addCleanup(heal)

    def assert_replicas_agree(self):
        def hashes_at_one_index():
            nodes = json.loads(sandstore("cp-aws-1", "status", "--json", "--state-hash"))["nodes"]
            indexes = {node.get("state_hash_index") for node in nodes}
            return len(indexes) == 1 and None not in indexes and [node["state_hash"] for node in nodes]
        hashes = wait_until("all nodes have applied the same entries", hashes_at_one_index)
        self.assertEqual(hashes, hashes[:1] * 3)

    def test_two_clouds_commit_while_the_third_is_cut_off(self):
        # The root group's leader is first. The etcd API's table has its own leader, so the other clouds follow.
        leader = cloud_of(wait_until("there is a leader", environment.leader))
        for lost in sorted(CLOUDS, key=lambda cloud: cloud != leader):
            name = f"/cut-{uuid.uuid4()}"
            others = [cloud for cloud in CLOUDS if cloud != lost]
            clouds("cut", lost)
            wait_until("another cloud leads", lambda others=others: cloud_of(environment.leader() or "") in others)
            for cloud in others:
                put(cloud, f"{name}-{cloud}", cloud)
                sandstore(f"cp-{cloud}-1", "fs", "put", "--timeout=60s", "-", f"{name}-{cloud}", text=cloud)
            with self.assertRaises(OSError, msg="a minority committed a write"):
                etcd(lost, "put", key=f"{name}-minority", value=lost)
            clouds("heal", lost)
            for cloud in others:
                self.assertEqual(get(lost, f"{name}-{cloud}"), cloud)
                self.assertEqual(sandstore(f"cp-{lost}-1", "fs", "cat", "--timeout=60s", f"{name}-{cloud}"), cloud)
            self.assert_replicas_agree()

    def test_a_slow_cloud_is_slower_until_the_fault_expires(self):
        def fastest_ms():
            return min(wait_until("a ping is answered", lambda: environment.round_trips_ms("cp-aws-1", "cp-gcp-1")))
        link = faults.status()["links"]["aws>gcp"]
        slowed_ms = link["latency_ms"] - link["jitter_ms"] + 299
        clouds("slow", "gcp", "--latency-ms=300")
        self.assertGreater(fastest_ms(), slowed_ms)
        clouds("slow", "gcp", "--loss-percent=100")
        self.assertEqual(environment.round_trips_ms("cp-aws-1", "cp-gcp-1"), [])
        clouds("slow", "gcp", "--latency-ms=300", "--for=1s")
        wait_until("the fault expires", lambda: fastest_ms() < slowed_ms)
        self.assertEqual(faults.status()["faults"], {})

    def test_data_survives_down_and_up(self):
        name = f"kept-{uuid.uuid4()}"
        put("aws", name, "key")
        sandstore(CONTROL_PLANE[0], "s3", "cp", "-", f"s3://{BUCKET}/{name}", text="object")
        clouds("down")
        self.assertEqual(environment.containers(), {})
        environment.up()
        self.assertEqual(get("gcp", name), "key")
        self.assertEqual(sandstore(CONTROL_PLANE[1], "s3", "cp", "--quiet", f"s3://{BUCKET}/{name}", "-"), "object")


class Jobs(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.job = WordCount(environment, objects=24, lines=200)
        cls.job.submit("undisturbed")
        cls.undisturbed = cls.job.result("undisturbed")

    @classmethod
    def tearDownClass(cls):
        cls.job.remove()

    def setUp(self):
        self.addCleanup(heal)
        self.addCleanup(self.release_tasks)
        wait_until("all workers are registered", lambda: len(self.job.job("workers")["workers"]) == len(WORKERS))
        self.scheduler = wait_until("there is a scheduler", lambda: scheduler_host(environment))

    def release_tasks(self):
        for worker in set(WORKERS).intersection(environment.running()):
            environment.execute(worker, "sh", "-c", "test ! -e /tmp/hold || mv /tmp/hold $(mktemp -d)")

    def run_with_fault(self, victims, inject):
        """Calls `inject` when each victim is in the middle of its second map task. The fault lasts until the job has
        ended."""
        output = self.id().rpartition(".")[2]
        self.job.worker = next(worker for worker in WORKERS if worker not in victims)
        for worker in WORKERS:
            environment.execute(worker, "mkdir", "/tmp/hold")
        source = Path(__file__).with_name("held_word_count.py").read_text()
        environment.execute(self.job.worker, "tee", "/tmp/held_word_count.py", text=source)
        job_id = self.job.submit(output, "--detach", "/tmp/held_word_count.py:map_lines")["id"]
        for worker in victims:
            wait_until(f"{worker} holds a task", lambda name=worker: environment.execute(name, "ls", "/tmp/hold/held"))
        self.assertEqual(self.job.job("status", job_id)["state"], "running")
        inject()
        self.release_tasks()  # Workers that are only cut off continue, and still reach the object store.
        record = self.job.job("wait", job_id)
        self.assertEqual(record["state"], "succeeded")
        self.assertEqual(self.job.result(output), self.undisturbed)
        heal()
        self.assertEqual(self.job.result(output), self.undisturbed)
        return record

    def kill_worker(self, worker):
        return self.run_with_fault([worker], lambda: run("docker", "kill", environment.name(worker)))

    def lose_cloud(self, command, cloud):
        victims = [worker for worker in WORKERS if cloud_of(worker) == cloud]
        return self.run_with_fault(victims, lambda: clouds(command, cloud))

    def test_a_worker_is_killed(self):
        self.kill_worker(next(worker for worker in WORKERS if worker != self.scheduler))

    def test_the_scheduler_is_killed(self):
        self.assertGreater(self.kill_worker(self.scheduler)["attempt"], 1)

    def test_the_schedulers_cloud_is_cut_off(self):
        self.assertGreater(self.lose_cloud("cut", cloud_of(self.scheduler))["attempt"], 1)

    def test_another_cloud_is_cut_off(self):
        self.lose_cloud("cut", next(cloud for cloud in CLOUDS if cloud != cloud_of(self.scheduler)))

    def test_the_leaders_cloud_is_killed(self):
        self.lose_cloud("kill", cloud_of(wait_until("there is a leader", environment.leader)))


if __name__ == "__main__":
    main()
