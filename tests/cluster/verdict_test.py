"""Holds one problem after another, and compares every route, command and metric that reports health."""
import base64
import itertools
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
from feed_kit import Site  # noqa: E402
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
        metrics = get(self.nodes.node(status["leader"] or node.node_id).http_port, "/metrics")[1]
        raised = re.findall(r'(?m)^sandstore_problems\{kind="(\w+)",level="(\w+)",member="[^"]*"\} [1-9]', metrics)
        rows.append(("sandstore_problems", sorted(set(raised)), kinds))
        return rows, {"/health": text, "/cluster/health": api, "/cluster/overview": json.dumps(overview),
                      "status": shown, "doctor": json.dumps(findings)}

    def node_reports(self, status, can_read):
        """The checks of one node, each in the meaning that its protocol has."""
        node = self.node
        line = next(one for one in status["nodes"] if one["id"] == node.node_id)
        own = f"--http=127.0.0.1:{node.http_port}"
        probes = [(node.http_port, "/readyz"), (node.http_port, "/healthz"), (node.s3_port, "/minio/health/ready")]
        rows = [(path, get(port, path)[0], 200 if line["ready"] else 503) for port, path in probes]
        has_quorum = line["ready"] and not {"log_stuck"} & {one["kind"] for one in status["problems"]}
        rows += [("MinIO's cluster check", get(node.s3_port, "/minio/health/cluster")[0], 200 if has_quorum else 503),
                 ("MinIO's liveness", get(node.s3_port, "/minio/health/live")[0], 200),
                 ("etcd's liveness", get(node.etcd_port, "/livez")[0], 200)]
        may_stop = line["may_be_stopped"]["yes"]
        probes = [(node.http_port, "/health?maintenance"), (node.s3_port, "/minio/health/cluster?maintenance=true")]
        rows += [(path, get(port, path)[0], 200 if may_stop else 412) for port, path in probes]
        rows += [("health", self.command("health", own)[0] == 0, line["ready"]),
                 ("health --maintenance", self.command("health", "--maintenance", own)[0] == 0, may_stop)]
        if can_read is None:
            return rows
        color = json.loads(get(node.search_port, "/_cluster/health?local")[1]).get("status")
        return [*rows, ("etcd's /health", get(node.etcd_port, "/health?exclude=NOSPACE")[0], 200 if can_read else 503),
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
            verdict = (status["health"]["status"], status["health"]["yes"], kind is None or kind in kinds)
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
        put = json.dumps({"key": "a2V5", "value": base64.b64encode(os.urandom(1 << 20)).decode()}).encode()

        def put_megabyte():
            url = f"http://127.0.0.1:{self.node.etcd_port}/v3/kv/put"
            return http_get(urllib.request.Request(url, put), PATIENCE_S)
        self.assertEqual(put_megabyte()[0], 200)
        wait_until("every replica of the table has started", lambda: self.node.status()["fault_tolerant"]["yes"])
        inject(other, disk_full=True)
        # Its replicas have every write so far.
        self.assert_all_report("degraded", True, "low_space", "node-3 has 0% free disk space")
        # A log takes entries until its allocated space is used up. Then the replica does not count any more.
        for _ in range(64):
            self.assertEqual(put_megabyte()[0], 200)
        self.assert_all_report("degraded", False, "disk_full", "node-3 has no disk space")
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

    def test_a_stopped_rule_a_slow_scrub_and_then_the_memory_limit(self):
        cluster = self.start(size=1, **{"scrub-rate": "1", "state-memory": "2MiB", "state-cache": "all"})
        site = Site(self.node.s3_port)
        site.s3.put("copy")
        cluster.fs("mkdir", "/home")
        site.do("replicate", "add", "offsite", ":/home", *site.as_target("copy"))
        cluster.fs("mv", "/home", "/moved")
        cluster.put("/large", bytes(6 << 20))
        self.assert_all_report("degraded", True, "feed_stopped", "offsite has stopped")
        self.assert_all_report("degraded", True, "slow_scrub", "scrubbing a disk of node-1")
        keys = itertools.count()
        wait_until("a put is refused", lambda: self.command("kv", "put", f"key{next(keys)}", "x" * 100_000)[0] != 0)
        # Reads and deletes continue, so the checks that direct clients pass.
        self.assert_all_report("unavailable", False, "memory_exhausted", "is at the memory limit")

    def test_a_bucket_without_a_majority_fails_minios_cluster_check_but_no_node(self):
        cluster = start_with_s3(self.cluster(size=5))
        Site(cluster.nodes[0].s3_port).s3.put("photos")
        cluster.await_balanced()
        groups = json.loads(cluster.sandstore("cluster", "groups", "--json").stdout)
        replicas = next(group["replicas"] for group in groups if "photos" in group["table"])
        first, second, last = (cluster.node(replica["node"]) for replica in replicas)

        def checks():
            return [get(last.http_port, "/health")[0],
                    *(get(last.s3_port, f"/minio/health/{name}")[0] for name in ("cluster", "ready", "live"))]
        first.kill()
        wait_until("one node may be lost", lambda: checks()[1:] == [200, 200, 200])
        second.kill()
        wait_until("the cluster's checks fail", lambda: checks() == [503, 503, 200, 200])
        second.start()
        wait_until("the check passes again", lambda: checks()[1] == 200)

    def test_a_node_that_is_not_ready_fails_the_checks_of_every_protocol(self):
        cluster = self.start()
        self.node.terminate()
        self.node.flags["roles"] = "data,coordination"
        self.node.start()
        cluster.await_leader()
        self.assert_all_report("degraded", False, "node_not_ready", "without the master role", can_read=None)
        wait_until("etcd is live", lambda: get(self.node.etcd_port, "/health?serializable=true")[0] == 200)
        code, text = get(self.node.etcd_port, "/health")
        self.assertEqual((code, "without the master role" in text), (503, True), text)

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
