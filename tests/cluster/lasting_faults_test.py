"""What a node says and refuses while one part is broken, and how it stops. held_faults_test.py covers the load."""
import datetime
import json
import os
import signal
import sys
import urllib.request

import harness
from etcd_kit import Gateway, b64, serve_etcd_api
from harness import PATIENCE_S, ClusterTest, wait_until

sys.path += [os.path.join(harness.SOURCE_DIR, "tests", name) for name in ("s3", "search")]
from s3_kit import S3, start_with_s3  # noqa: E402
from search_kit import Search, serve_search  # noqa: E402

MONTH_MS = 30 * 86_400_000


def inject(node, **faults):
    url = f"http://127.0.0.1:{node.http_port}/debug/faults"
    urllib.request.urlopen(url, json.dumps(faults).encode(), PATIENCE_S).close()


def await_problem(node, kind, subject=None):
    def find():
        problems = (node.status() or {}).get("problems", [])
        return next((one for one in problems
                     if one["kind"] == kind and (subject is None or one["node"] == subject.node_id)), None)
    return wait_until(f"{kind} is listed", find)


class LastingFaults(ClusterTest):
    def start(self, **flags):
        cluster = serve_search(serve_etcd_api(self.cluster(**{"debug-faults": "true", **flags})))
        start_with_s3(cluster)
        return cluster

    def etcd(self, node, **headers):
        gateway = Gateway(node.etcd_port, **headers)
        self.addCleanup(gateway.close)
        return gateway

    def test_no_single_clock_releases_a_locked_object_or_misdates_a_new_one(self):
        cluster = self.start()
        first = S3(cluster.nodes[0].s3_port)
        first.put("locked", x_amz_bucket_object_lock_enabled="true")
        tomorrow = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
        version = first.put("locked/kept", b"", x_amz_object_lock_mode="COMPLIANCE",
                            content_md5="1B2M2Y8AsgTpgAmY7PhCfg==",
                            x_amz_object_lock_retain_until_date=tomorrow.strftime("%Y-%m-%dT%H:%M:%SZ"),
                            ).headers["x-amz-version-id"]
        for node in cluster.nodes:  # One of them leads the bucket.
            s3 = S3(node.s3_port)
            inject(node, wall_clock_offset_ms=MONTH_MS)
            self.assertEqual(s3.ask("DELETE", "locked/kept", {"versionId": version}).outcome(), "403 AccessDenied")
            self.assertIn("s ahead", await_problem(node, "clock_offset", node)["message"])
            inject(node, wall_clock_offset_ms=-MONTH_MS)
            s3.put("locked/new")
            self.assertGreater(min(s3.get("locked").all("Contents/LastModified")),
                               (tomorrow - datetime.timedelta(days=2)).isoformat())
            inject(node, wall_clock_offset_ms=0)
            wait_until("the problem ends", lambda node=node: b"the clock of" not in node.get("/health")[1])

    def test_a_problem_and_its_remedy_appear_everywhere(self):
        cluster = self.start()
        wrong, other, _ = cluster.nodes
        inject(wrong, wall_clock_offset_ms=60_000)
        advice = await_problem(other, "clock_offset", wrong)["advice"]
        for text in other.get("/health")[1], cluster.sandstore("status").stdout, other.get("/cluster/overview")[1]:
            self.assertIn("the clock of node-1 is 60 s ahead", text.decode())
            self.assertIn(advice, text.decode())
        series = b'sandstore_problems{kind="clock_offset",level="warning",member="node-1"} 1'
        wait_until("the leader exports it", lambda: any(series in node.get("/metrics")[1] for node in cluster.nodes))

    def test_a_stuck_log_fails_the_health_check_until_it_moves(self):
        cluster = self.start(size=1)
        node, = cluster.nodes
        self.assertEqual(cluster.sandstore("kv", "put", "key", "value").returncode, 0)
        inject(node, disk_delay_ms=60_000)
        self.addCleanup(inject, node, disk_delay_ms=0)
        writer = self.begin_sandstore(cluster, "kv", "put", "--timeout=3m", "key", "late")
        await_problem(node, "log_stuck")
        code, text = node.get("/health")
        self.assertEqual(code, 503)
        self.assertNotIn(b"recover", text)
        inject(node, disk_delay_ms=0)
        self.assertEqual(writer.wait(2 * PATIENCE_S), 0)
        wait_until("the cluster is healthy", lambda: node.get("/health")[0] == 200)

    def test_the_default_timeout_grows_while_all_disks_are_slow(self):
        cluster = self.start(size=1)
        node, = cluster.nodes
        self.assertEqual(cluster.sandstore("kv", "put", "key", "early").returncode, 0)
        inject(node, disk_delay_ms=2_100)
        self.addCleanup(inject, node, disk_delay_ms=0)
        await_problem(node, "slow_disk")
        done = cluster.sandstore("kv", "put", "key", "late", timeout=3 * PATIENCE_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn(b"retrying for up to 75 s", done.stderr)
        self.assertIn(b"timed out", cluster.sandstore("kv", "put", "--timeout=1s", "key", "hasty").stderr)

    def test_a_node_without_a_majority_says_so_and_answers_what_needs_none(self):
        cluster = self.start()
        alone, *others = cluster.nodes
        etcd, s3, search = self.etcd(alone), S3(alone.s3_port), Search(alone.search_port)
        self.addCleanup(search.close)
        etcd.put("key", "value")
        s3.put("bucket")
        search.ok("PUT", "/logs/_doc/1", {})
        for node in others:
            node.child.send_signal(signal.SIGSTOP)
        wait_until("the node knows", lambda: etcd.post("maintenance/status", {})[1].get("errors"))
        self.assertEqual(etcd.ok("maintenance/status", {})["errors"], ["etcdserver: no leader"])
        self.assertFalse(alone.ready())
        read = {"key": b64("key"), "serializable": True}
        self.assertEqual(etcd.ok("kv/range", read)["kvs"][0]["value"], b64("value"))
        code, refusal = self.etcd(alone, **{"grpc-metadata-hasleader": "true"}).post("kv/range", read)
        self.assertEqual((code, refusal["message"]), (503, "etcdserver: no leader"))
        self.assertEqual(s3.ask("PUT", "bucket/key").status, 503)
        self.assertEqual(search.request("PUT", "/logs/_doc/2", {})[0], 503)
        self.assertEqual(search.request("GET", "/perhaps-new/_search")[0], 503)
        for node in others:
            node.child.send_signal(signal.SIGCONT)
        cluster.await_ready()
        s3.put("bucket/key")

    def test_a_stopping_node_finishes_an_upload_and_does_not_wait_for_a_watch(self):
        cluster = self.start()
        node = cluster.await_leader()
        s3, content = S3(node.s3_port), os.urandom(100_000)
        s3.put("bucket")
        with self.etcd(node).watch({"create_request": {"key": b64("key")}}) as watch, s3.connect() as upload:
            watch.next()
            upload.sendall(s3.raw_head("PUT", "bucket/slow", content_length=str(len(content)), expect="100-continue"))
            self.assertIn(b" 100 ", upload.recv(4096))
            node.child.terminate()
            other = next(one for one in cluster.nodes if one is not node)
            wait_until("the node stops", lambda: b"stopping" in node.get("/readyz")[1])
            upload.sendall(content)
            self.assertRegex(upload.recv(4096), rb"(?s)^HTTP/1.1 200 .*Connection: close")
            self.assertEqual(node.wait(), 0)
        self.assertNotIn("still in progress", node.log())
        self.assertEqual(S3(other.s3_port).get("bucket/slow").body, content)

    def test_a_node_serves_during_its_shutdown_delay_and_a_second_signal_ends_that(self):
        cluster = self.start(**{"shutdown-delay": "10m"})
        node = cluster.await_leader()
        node.child.terminate()
        wait_until("the node is not ready", lambda: node.get("/readyz") == (503, b"the node is stopping\n"))
        cluster.await_leader(besides=node.node_id)
        S3(node.s3_port).put("bucket")
        self.etcd(node).put("key", "value")
        self.assertEqual(node.terminate()[0], 0)


if __name__ == "__main__":
    harness.main()
