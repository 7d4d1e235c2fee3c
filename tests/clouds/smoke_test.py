"""`make sim-test`: checks the running clouds in about a minute."""
import itertools
import json
import os
import unittest
import uuid

from clouds_kit import ROOT, clouds, environment, etcd, faults, get, heal, main, put, run, wait_until
from clouds_tool.environment import CLOUDS, CONTROL_PLANE, SERVICES, WORKERS, cloud_of, health_of
from clouds_tool.word_count import WordCount

PING_OVERHEAD_MS = 5


def variables_of(container):
    return dict(entry.split("=", 1) for entry in container["Config"]["Env"])


class Containers(unittest.TestCase):
    def setUp(self):
        def all_healthy():  # Two late health checks in a row mark a container as unhealthy until the next one.
            containers = environment.containers()
            return all(health_of(container) == "healthy" for container in containers.values()) and containers
        self.containers = wait_until("all containers are healthy", all_healthy)

    def test_nine_named_containers_are_healthy_and_have_limits(self):
        self.assertCountEqual([container["Name"] for container in self.containers.values()],
                              [f"/{environment.name(service)}" for service in SERVICES])
        for service, container in self.containers.items():
            with self.subTest(service):
                self.assertEqual(container["State"]["Health"]["Status"], "healthy")
                self.assertGreater(container["HostConfig"]["Memory"], 0)
                self.assertGreater(container["HostConfig"]["NanoCpus"] + container["HostConfig"]["CpuQuota"], 0)
                for name in ("MINIO_ENDPOINT", "AWS_ENDPOINT_URL"):
                    self.assertEqual(variables_of(container)[name], "http://minio:9000")

    def test_only_the_gateway_and_the_store_are_on_several_networks(self):
        for service, container in self.containers.items():
            expected = [cloud_of(service)] if cloud_of(service) else CLOUDS
            self.assertCountEqual(container["NetworkSettings"]["Networks"],
                                  [environment.name(f"net-{cloud}") for cloud in expected], service)

    @unittest.skipUnless(os.environ.get("SANDSTORE_TEST_FRESH_CLOUDS"), "containers may have been restarted")
    def test_the_gateway_starts_first_and_the_workers_last(self):
        started = {service: one["State"]["StartedAt"].removesuffix("Z") for service, one in self.containers.items()}
        for worker in WORKERS:
            node = f"cp-{cloud_of(worker)}-1"
            self.assertLess(started["gateway"], started[node])
            self.assertLess(started[node], started[worker])

    def test_status_names_the_leader_the_scheduler_and_the_delay_method(self):
        def complete():
            status = json.loads(clouds("status", "--json"))
            return status["leader"] and status["scheduler"] and status
        status = wait_until("there is a leader and a scheduler", complete)
        self.assertIn(status["leader"], CONTROL_PLANE)
        self.assertIn(status["scheduler"], WORKERS)
        self.assertIn(f"delaying packets with {status['method']}", environment.logs("gateway", lines=10000))


class Network(unittest.TestCase):
    def assert_round_trip(self, source, target, low_ms, high_ms):
        """No ping may be faster than `low_ms`. A busy machine only adds time, so one ping within `high_ms` suffices."""
        def fast_enough():
            times_ms = environment.round_trips_ms(source, target)
            self.assertGreaterEqual(min(times_ms, default=low_ms), low_ms, f"{source} to {target}")
            return [time_ms for time_ms in times_ms if time_ms < high_ms]
        fastest_ms = min(wait_until(f"a ping from {source} to {target} takes under {high_ms} ms", fast_enough))
        print(f"\n  {source} to {target}: {fastest_ms} ms", end=" ", flush=True)

    def configured_ms(self, *pair):
        """The range of round-trip times according to the gateway's environment, independently of its status."""
        given = variables_of(environment.containers()["gateway"])
        latency_ms = float(("azure" in pair and given["AZURE_LATENCY_MS"]) or given["CROSS_CLOUD_LATENCY_MS"])
        jitter_ms = float(given["CROSS_CLOUD_JITTER_MS"])
        return (latency_ms - jitter_ms) * 0.99, (latency_ms + jitter_ms) * 1.01 + PING_OVERHEAD_MS  # ping rounds.

    def test_ping_takes_the_configured_time_across_clouds_and_under_1_ms_inside(self):
        for source, target in itertools.combinations(CLOUDS, 2):
            self.assert_round_trip(f"worker-{source}-1", f"cp-{target}-1", *self.configured_ms(source, target))
        self.assert_round_trip("worker-aws-1", "worker-aws-2", 0, 1)

    def test_raft_traffic_crosses_the_gateway(self):
        before = faults.status()["links"]

        def counted():  # No command runs in the nodes now, so these packets are heartbeats and their responses.
            busy = [link for link, now in faults.status()["links"].items()
                    if now["raft_packets"] >= before[link]["raft_packets"] + 10]
            return len(busy) >= 4
        wait_until("the links between the leader and both followers carry Raft packets", counted)

    def test_the_gateway_is_the_only_path_between_clouds(self):
        self.addCleanup(heal)
        clouds("cut", "azure", "--for=2m")
        self.assertEqual(environment.round_trips_ms("worker-azure-1", "worker-aws-1", count=2), [])
        self.assertEqual(environment.round_trips_ms("cp-gcp-1", "cp-azure-1", count=2), [])
        clouds("heal", "azure")
        self.assert_round_trip("worker-azure-1", "worker-aws-1", *self.configured_ms("azure"))


class Services(unittest.TestCase):
    def test_a_key_written_in_one_cloud_is_read_in_the_others(self):
        key = f"/sim-test/{uuid.uuid4()}"
        put("aws", key, "hello")
        self.assertEqual([get("gcp", key), get("azure", key)], ["hello", "hello"])
        wait_until("the key is deleted", lambda: etcd("aws", "deleterange", key=key))

    def test_two_clients_write_and_read_one_megabyte(self):
        output = run(str(ROOT / "scripts/test-storage.sh"))
        print("\n" + output, end="", flush=True)
        self.assertEqual(output.splitlines()[-1], "STORAGE OK")

    def test_word_count_runs_on_the_workers(self):
        job = WordCount(environment, objects=8, lines=200)
        self.addCleanup(job.remove)
        wait_until("all workers are registered",
                   lambda: {worker["name"] for worker in job.job("workers")["workers"]} == set(WORKERS))
        self.assertEqual(job.submit("counts")["state"], "succeeded")
        self.assertEqual(len(job.result("counts")), 4)


if __name__ == "__main__":
    main()
