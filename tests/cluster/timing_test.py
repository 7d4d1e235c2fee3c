"""What the default timers promise with real processes: stalls, slow nodes, and the readiness of a new cluster.
tests/sim/runs/default_timers_test.cc checks the same on virtual time, and also how long a failover takes."""
import json
import signal
import time
import urllib.request

import harness
from harness import ClusterTest, lines_with, wait_until

STALL_S = 0.5


class Timing(ClusterTest):
    @staticmethod
    def delay_disk(node, seconds):
        body = json.dumps({"disk_delay_ms": round(seconds * 1000)}).encode()
        request = urllib.request.Request(f"http://127.0.0.1:{node.http_port}/debug/faults", body,
                                         {"Content-Type": "application/json"})
        urllib.request.urlopen(request, timeout=harness.PATIENCE_S).close()

    @staticmethod
    def signal_all(nodes, number):
        for node in nodes:
            node.child.send_signal(number)

    def test_a_stall_of_half_a_second_causes_no_election(self):
        cluster = self.cluster(**{"debug-faults": "true"}).start()
        leader = cluster.await_ready()
        self.assertEqual(cluster.sandstore("kv", "put", "key", "value").returncode, 0)

        def elections():
            return sum(len(lines_with(node.log(), "Became Leader")) for node in cluster.nodes), cluster.status()["term"]
        before = elections()
        follower = next(node for node in cluster.nodes if node is not leader)
        for stalled in ([leader], [follower], cluster.nodes):
            for node in stalled:
                self.delay_disk(node, STALL_S)
            writer = self.begin_sandstore(cluster, "kv", "put", "key", "value")
            time.sleep(STALL_S / 2)  # The write reaches the disks meanwhile.
            for node in stalled:
                self.delay_disk(node, 0)
            self.assertEqual(writer.wait(harness.PATIENCE_S), 0)
            # A process stalls with its disk if it logs to that disk.
            self.signal_all(stalled, signal.SIGSTOP)
            time.sleep(STALL_S)
            self.signal_all(stalled, signal.SIGCONT)
            self.assertEqual(cluster.sandstore("kv", "put", "key", "value").returncode, 0)
        self.assertEqual(elections(), before)

    def test_sigterm_hands_over_tables_and_does_not_wait_for_a_stalled_disk(self):
        cluster = self.cluster(**{"debug-faults": "true"}).start()
        cluster.await_ready()
        self.assertEqual(cluster.sandstore("kv", "put", "key", "value").returncode, 0)
        node = cluster.node(wait_until("a node leads the table", lambda: next(
            (line["id"] for line in cluster.status()["nodes"] if line["groups_led"]), None)))
        self.delay_disk(node, 60)
        self.assertEqual(cluster.sandstore("kv", "put", "key", "kept").returncode, 0)
        self.assertEqual(node.terminate()[0], 0)
        self.assertRegex(node.log().split("Stopping")[1], r"raft.\d+ Transferring leadership")
        wait_until(f"{node.node_id} is ready", node.start().ready)
        self.assertIn(b"kept", cluster.sandstore("kv", "get", "key").stdout)

    def test_status_waits_for_a_slow_node_and_does_not_call_it_down(self):
        cluster = self.cluster(**{"status-timeout": "100ms"}).start()
        leader = cluster.await_ready()
        slow = next(node for node in cluster.nodes if node is not leader)
        through_leader = f"--servers={leader.address}"

        def line_in(status):
            return next(line for line in status["nodes"] if line["id"] == slow.node_id)
        self.signal_all([slow], signal.SIGSTOP)
        patient = self.begin_sandstore(cluster, "status", "--json", through_leader, "--status-timeout=10s",
                                       "--timeout=30s")
        by_timeout_ms = {100: leader.status(), 1000: cluster.status(through_leader, "--status-timeout=1s")}
        for waited_ms, status in by_timeout_ms.items():
            line = line_in(status)
            self.assertEqual((line["up"], line["slow"], line["may_be_stopped"]["yes"]), (False, True, False))
            self.assertEqual(line["detail"], f"connected, but no response within {waited_ms} ms")
        self.signal_all([slow], signal.SIGCONT)
        self.assertTrue(line_in(json.loads(patient.stdout.read()))["up"])

    def test_a_new_cluster_is_ready_only_at_its_feature_level_even_without_a_founder(self):
        cluster = self.cluster().start()
        *present, absent = cluster.nodes
        wait_until("the cluster is founded", lambda: all("Initialized a new node" in node.log() for node in present))
        absent.kill()
        for node in present:
            wait_until(f"{node.node_id} is ready", node.ready)
            status = node.status()
            own = next(line for line in status["nodes"] if line["id"] == node.node_id)
            self.assertEqual(status["configuration"]["feature_level"], own["feature_level"])
        self.assertEqual(cluster.sandstore("kv", "put", "key", "value").returncode, 0)
        wait_until("the last founder is ready", absent.start().ready)


if __name__ == "__main__":
    harness.main()
