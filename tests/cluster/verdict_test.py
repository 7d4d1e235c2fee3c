"""Holds one problem after another, and compares every route, command and metric that reports health."""
import json
import os
import re
import shutil
import sys
import urllib.request

import harness
from etcd_kit import serve_etcd_api
from harness import PATIENCE_S, ClusterTest, http_get, wait_until
from lasting_faults_test import inject

sys.path += [os.path.join(harness.SOURCE_DIR, "tests", name) for name in ("s3", "search")]
from s3_kit import start_with_s3  # noqa: E402
from search_kit import Search, serve_search  # noqa: E402


def get(port, path):
    code, body = http_get(f"http://127.0.0.1:{port}{path}", PATIENCE_S)
    return code, body.decode()


def post(node, path):
    urllib.request.urlopen(f"http://127.0.0.1:{node.http_port}{path}", b"", PATIENCE_S).close()


def kinds_in(problems):
    return sorted({(one["kind"], one["severity"]) for one in problems if one["severity"] != "info"})


class OneVerdict(ClusterTest):
    def start(self, size=3, **flags):
        cluster = self.cluster(size=size, **{"debug-faults": "true", **flags})
        self.nodes = start_with_s3(serve_search(serve_etcd_api(cluster)))
        self.node = cluster.nodes[0]
        search = Search(self.node.search_port)
        self.addCleanup(search.close)
        search.ok("PUT", "/logs/_doc/1", {})
        cluster.put("/file", b"content")
        return cluster

    def command(self, *words):
        done = self.nodes.sandstore(*words)
        return done.returncode, done.stdout.decode() + done.stderr.decode()

    def cluster_reports(self, status):
        """Rows of (reporter, what it says, what it must say), and the texts that must name each problem."""
        node, health, kinds = self.node, status["health"], kinds_in(status["problems"])
        state, servers = health["status"], f"--servers={node.address}"
        code, text = get(node.http_port, "/health")
        api_code, api = get(node.http_port, "/cluster/health")
        overview = json.loads(get(node.http_port, "/cluster/overview")[1])
        shown, top = self.command("status", servers)[1], self.command("top", "--once", servers)[1]
        doctor = json.loads(self.nodes.sandstore(
            "doctor", "--json", servers, f"--data-dir={node.data_dir}", f"--listen={node.address}",
            f"--http-listen=127.0.0.1:{node.http_port}").stdout)
        findings = [line for line in doctor["checks"] if line["check"] == "health"]
        is_tolerant = health["yes"] and status["fault_tolerant"]["yes"]
        rows = [
            ("/health", code, 200 if health["yes"] else 503),
            ("/health?fault-tolerant", get(node.http_port, "/health?fault-tolerant")[0] == 200, is_tolerant),
            ("health --fault-tolerant", self.command("health", "--fault-tolerant", servers)[0] == 0, is_tolerant),
            ("/cluster/health", (api_code, json.loads(api)["status"], len(json.loads(api)["reasons"])),
             (503 if state == "unavailable" else 200, state, len(status["problems"]))),
            ("/cluster/overview", (overview["status"], kinds_in(overview["problems"])), (state, kinds)),
            ("status", shown.splitlines()[0].split()[-1], state),
            ("top", ("is the leader in term" in top, "is available, but degraded" in top),
             (state == "healthy", state == "degraded" and health["yes"])),
            ("doctor", {(line["health"], re.match("the cluster is ([a-z]+)", line["text"])[1]) for line in findings},
             {("ok" if state == "healthy" else "warn", state)}),
        ]
        documents = {
            "/cluster/status": json.loads(get(node.http_port, "/cluster/status")[1]),
            "/overview, for the status page": json.loads(get(node.http_port, "/overview")[1])["status"],
            "status --json": self.nodes.status(servers),
        }
        for name, document in documents.items():
            rows.append((name, (document["health"]["status"], document["health"]["yes"],
                                kinds_in(document["problems"])), (state, health["yes"], kinds)))
        if status["leader"]:  # Only the leader exports the problems.
            metrics = get(self.nodes.node(status["leader"]).http_port, "/metrics")[1]
            raised = re.findall(r'(?m)^sandstore_problems\{kind="(\w+)",level="(\w+)",member="[^"]*"\} [1-9]', metrics)
            rows.append(("sandstore_problems", sorted(set(raised)), kinds))
        return rows, {"/health": text, "/cluster/health": api, "/cluster/overview": json.dumps(overview),
                      "status": shown, "doctor": json.dumps(findings)}

    def node_reports(self, status, can_read):
        """The checks of one node, each in the meaning that its protocol has."""
        node = self.node
        line = next(one for one in status["nodes"] if one["id"] == node.node_id)
        own = f"--http=127.0.0.1:{node.http_port}"
        probes = [(node.http_port, "/readyz"), (node.http_port, "/healthz"), (node.s3_port, "/minio/health/ready"),
                  (node.s3_port, "/minio/health/cluster")]
        rows = [(path, get(port, path)[0], 200 if line["ready"] else 503) for port, path in probes]
        may_stop = line["may_be_stopped"]["yes"]
        probes = [(node.http_port, "/health?maintenance"), (node.s3_port, "/minio/health/cluster?maintenance=true")]
        rows += [(path, get(port, path)[0], 200 if may_stop else 412) for port, path in probes]
        rows += [("health", self.command("health", own)[0] == 0, line["ready"]),
                 ("health --maintenance", self.command("health", "--maintenance", own)[0] == 0, may_stop)]
        if can_read is None:
            return rows
        color = json.loads(get(node.search_port, "/_cluster/health?local")[1]).get("status")
        return [*rows, ("etcd's /health", get(node.etcd_port, "/health")[0], 200 if can_read else 503),
                ("MinIO's read check", get(node.s3_port, "/minio/health/cluster/read")[0], 200 if can_read else 503),
                ("search is red", color == "red", not can_read),
                ("search is worse than the cluster", color != "green" and status["health"]["status"] == "healthy",
                 False)]

    def assert_all_report(self, state, passes, kind=None, words="", can_read=True):
        """The reporters are read one after another, and the metric lags. The fault is held, so a reporter with a
        verdict of its own would differ for ever."""
        differences = []

        def agree():
            status = self.node.status()
            kinds = {one["kind"] for one in status["problems"]}
            passed = None if passes is None else status["health"]["yes"]
            verdict = (status["health"]["status"], passed, kind is None or kind in kinds)
            differences[:] = [("/status", status["health"], status["problems"])]
            if verdict != (state, passes, True):
                return False
            rows, texts = self.cluster_reports(status)
            rows += self.node_reports(status, can_read)
            differences[:] = [row for row in rows if row[1] != row[2]]
            differences.extend((name, text, words) for name, text in texts.items() if words not in text)
            return not differences
        try:
            wait_until(f"all report {kind or 'no problem'}", agree, 3 * PATIENCE_S)
        except AssertionError as error:
            error.add_note(f"reporter, seen, wanted: {differences}")
            raise

    def test_warnings_degrade_the_cluster_but_pass_the_check(self):
        cluster = self.start()
        other = cluster.nodes[2]
        self.assert_all_report("healthy", True)
        inject(other, wall_clock_offset_ms=60_000)
        self.assert_all_report("degraded", True, "clock_offset", "the clock of node-3 is")
        inject(other, wall_clock_offset_ms=0)
        post(self.node, "/cluster/maintenance/enable")
        self.assert_all_report("degraded", True, "maintenance", "maintenance mode is on")
        post(self.node, "/cluster/maintenance/disable")
        self.assert_all_report("healthy", True)

    def test_a_full_disk_and_a_failed_one(self):
        cluster = self.start()
        other = cluster.nodes[2]
        self.assertEqual(self.command("kv", "put", "key", "value")[0], 0)
        inject(other, disk_full=True)
        self.assertEqual(self.command("kv", "put", "key", "later")[0], 0)
        # Whether the check passes depends on the node's replica of the table. All reporters must agree either way.
        self.assert_all_report("degraded", None, "disk_full", "node-3 has no disk space")
        self.assert_all_report("degraded", None, "low_space", "node-3 has 0% free disk space")
        other.terminate()
        disks = [f"{cluster.folder}/disk-{number}" for number in (1, 2)]
        for disk in disks:
            os.mkdir(disk)
        other.flags["chunk-dirs"] = ",".join(disks)
        wait_until("node-3 is ready", other.start().ready)
        shutil.rmtree(disks[0])
        self.assert_all_report("degraded", True, "disk_failed", "of node-3 is out of use")

    def test_lost_redundancy_fails_the_check_and_a_lost_majority_every_check(self):
        cluster = self.start()
        self.assertEqual(self.command("cluster", "drain", "node-3")[0], 0)
        self.assert_all_report("degraded", False, "under_replicated", "too few nodes remain")
        self.assertEqual(self.command("cluster", "drain", "node-3", "--undo")[0], 0)
        self.assert_all_report("healthy", True)
        cluster.nodes[2].kill()
        self.assert_all_report("degraded", True, "node_down", "node-3 is down")
        cluster.nodes[1].kill()
        self.assert_all_report("unavailable", False, "unavailable", "the cluster has no leader", can_read=False)

    def test_a_single_node_with_too_high_a_demand_and_then_a_hung_disk(self):
        cluster = self.start(size=1)
        cluster.fs("mkdir", "/precious")
        cluster.fs("setcopies", "3", "/precious")
        self.assert_all_report("degraded", True, "redundancy_unmet", "asks for 3 replicas")
        self.assertEqual(self.command("kv", "put", "key", "value")[0], 0)
        inject(self.node, disk_delay_ms=60_000)
        self.addCleanup(inject, self.node, disk_delay_ms=0)
        self.begin_sandstore(cluster, "kv", "put", "--timeout=3m", "key", "late")
        # Whether a read still succeeds depends on the group whose log is stuck.
        self.assert_all_report("unavailable", False, "log_stuck", "is stuck", can_read=None)


if __name__ == "__main__":
    harness.main()
