"""etcd's Lock and Election services, the operators' calls, and the requests that etcd tolerates."""
import concurrent.futures
import contextlib
import gzip
import json
import signal
import socket
import struct
import time

import harness
from etcd_grpc_test import KEYS, EtcdctlTest
from etcd_kit import Gateway, b64, serve_etcd_api
from harness import wait_until

DATA, HEADERS, RESET, SETTINGS, END_STREAM, END_HEADERS = 0, 1, 3, 4, 1, 4


class RawCall:
    """One gRPC call with any headers, on a connection of its own."""

    def __init__(self, port, method, message, compressed=False, **headers):
        fields = {":method": "POST", ":scheme": "http", ":path": method, ":authority": "localhost",
                  "content-type": "application/grpc", **headers}
        block = "".join(f"\0{len(name):c}{name}{len(value):c}{value}" for name, value in fields.items()).encode()
        frames = ((SETTINGS, 0, 0, b""), (HEADERS, END_HEADERS, 1, block),
                  (DATA, END_STREAM, 1, struct.pack(">?I", compressed, len(message)) + message))
        self.socket = socket.create_connection(("127.0.0.1", port), harness.PATIENCE_S)
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + b"".join(
            len(body).to_bytes(3, "big") + struct.pack(">BBI", *head) + body for *head, body in frames))

    def succeeds(self):
        with self.socket, self.socket.makefile("rb") as file:
            while True:
                length, kind, flags, stream = struct.unpack(">3sBBI", file.read(9))
                file.read(int.from_bytes(length, "big"))
                if stream == 1 and (kind in (DATA, RESET) or flags & END_STREAM):
                    return kind == DATA


class ServicesTest(EtcdctlTest):
    def start(self, size):
        self.nodes = serve_etcd_api(self.cluster(size=size)).start()
        self.api = self.gateway()
        for lease in range(1, 7):
            self.api.ok("lease/grant", {"ID": lease, "TTL": 600})

    def send(self, path, request, node=None):
        """Starts a call, and returns its connection."""
        connection = self.gateway(node).connection
        connection.request("POST", f"/v3/{path}", json.dumps(request))
        return connection

    def enqueue(self, lease, node=None, path="lock/lock", **fields):
        before = self.api.get(f"q/{lease}")
        call = self.send(path, {"name": b64("q"), "lease": lease, **fields}, node)
        wait_until("the candidate has written its key", lambda: self.api.get(f"q/{lease}") != before)
        return call

    def unlock(self, lease):
        return int(self.api.ok("lock/unlock", {"key": b64(f"q/{lease}")})["header"]["revision"])

    def assertAcquires(self, call, released_at):
        response = json.load(call.getresponse())
        self.assertGreaterEqual(int(response.get("header", {}).get("revision", 0)), released_at, response)
        return response

    def metric(self, name):
        text = self.nodes.nodes[0].get("/metrics")[1]
        lines = (text if isinstance(text, str) else text.decode()).splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(f"sandstore_etcd_api_{name} "))


class OneNode(ServicesTest):
    def test_locks_queue_with_those_of_clientv3(self):
        self.start(1)
        holder = self.begin("lock", "q")
        holder.stdout.readline()
        first, gone, expired, last = (self.enqueue(lease) for lease in range(1, 5))
        cancelled = RawCall(self.api.port, "/v3lockpb.Lock/Lock", b"\x0a\x01q\x10\x05")
        wait_until("the gRPC call waits", lambda: self.api.get("q/5"))
        gone.close()
        cancelled.socket.close()
        wait_until("clients that left are out of the queue", lambda: not (self.api.get("q/2") or self.api.get("q/5")))
        self.api.ok("lease/revoke", {"ID": 3})
        self.assertEqual(json.load(expired.getresponse())["message"], "mutex: session is expired")
        revision = self.api.put("clock", "")
        holder.send_signal(signal.SIGINT)
        self.assertEqual(self.assertAcquires(first, revision + 1)["key"], b64("q/1"))
        retry = self.enqueue(4)
        last.close()  # This must not take the retry's key away.
        wait_until("only the retry waits", lambda: self.metric("watchers") == 2)
        self.assertAcquires(retry, self.unlock(1))
        self.assertEqual(self.api.post("lock/lock", {"name": b64("q"), "lease": 99})[0], 404)
        key = self.api.ok("lock/lock", {"name": b64("no lease")})["key"]
        self.assertIn("lease", self.api.ok("kv/range", {"key": key})["kvs"][0])

    def test_an_observer_sees_each_value_of_each_leader(self):
        self.start(1)
        name = {"name": b64("q")}
        self.assertEqual(self.api.post("election/leader", name)[1]["message"], "election: no leader")
        observer = self.send("election/observe", name)
        leader = self.api.ok("election/campaign", {**name, "lease": 1, "value": b64("a")})["leader"]
        values = (json.loads(line)["result"]["kv"]["value"] for line in observer.getresponse())
        self.assertEqual(next(values), b64("a"))
        rival = self.enqueue(2, path="election/campaign", value=b64("d"))
        for value in "bc":
            self.api.ok("election/proclaim", {"leader": leader, "value": b64(value)})
        self.assertEqual(self.api.ok("election/leader", name)["kv"]["value"], b64("c"))
        self.assertAcquires(rival, int(self.api.ok("election/resign", {"leader": leader})["header"]["revision"]))
        self.assertEqual([next(values) for _ in range(3)], list(map(b64, "bcd")))
        for stale in (leader, {**leader, "rev": 0}):
            self.assertEqual(self.api.post("election/proclaim", {"leader": stale})[1]["error"], "election: not leader")
        self.assertIn("must be provided", self.api.post("election/resign", {})[1]["message"])

    def test_requests_that_etcd_tolerates(self):
        self.start(1)
        small, packed = b"\x0a\x01k", {"compressed": True, "grpc-encoding": "gzip"}

        def put(message, **options):
            return RawCall(self.api.port, "/etcdserverpb.KV/Put", message, **options).succeeds()
        for authority in ("http://127.0.0.1:2379", "#initially=[a:1;b:2]", ""):
            self.assertTrue(put(small, **{":authority": authority}), authority)
        self.assertTrue(put(small, token="leftover.7"))
        self.assertTrue(put(gzip.compress(small + b"\x12\x80\x80\x40" + bytes(1 << 20)), **packed))
        large = gzip.compress(bytes(3 << 20))
        for reason, message, options in (
                ("larger than max", large, packed), ("not valid gzip", large[:-4] + struct.pack("<I", 9), packed),
                ("grpc-encoding", small, {**packed, "grpc-encoding": "zstd"}),
                ("invalid character", small, {"token": "a\nb"}), ("only gRPC", small, {"content-type": "text/plain"})):
            self.assertFalse(put(message, **options), reason)
            wait_until("the refusal is logged", lambda reason=reason: reason in self.nodes.nodes[0].log())
        self.assertTrue(self.api.get("k")["value"] == b64(bytes(1 << 20)))

    def test_permissions(self):
        key = self.start_with_tls(1, ("Allow", f"{KEYS}//app/*"))
        api = self.gateway()
        self.assertTrue(api.ok("auth/status", {})["enabled"])
        api.headers["Authorization"] = f"Bearer {key['SANDSTORE_ACCESS_KEY']}:{key['SANDSTORE_SECRET_KEY']}"
        held = api.ok("lock/lock", {"name": b64("/app/q")})
        api.ok("lock/unlock", held)
        request = {"name": b64("/q"), "key": b64("/q/1"), "leader": {"key": b64("/q/1")},
                   "targetID": held["header"]["member_id"]}
        for path in ("lock/lock", "lock/unlock", "maintenance/transfer-leadership",
                     *(f"election/{call}" for call in ("campaign", "proclaim", "resign", "leader", "observe"))):
            self.assertEqual(api.post(path, request)[0], 403, path)


class ThreeNodes(ServicesTest):
    def test_operators_calls_and_a_lock_through_an_outage(self):
        self.start(3)
        first, *others = self.nodes.nodes
        self.check_mutual_exclusion()
        self.ctl("defrag")
        self.assertFalse(self.api.ok("auth/status", {}).get("enabled"))
        self.ctl("snapshot", "save", f"{self.nodes.folder}/snapshot", error="sandstore backup create")
        self.ctl("user", "list", error="sandstore user")
        self.assertIn("transferee", self.api.post("maintenance/transfer-leadership", {"targetID": 1})[1]["error"])
        for node in self.nodes.nodes:
            member = self.gateway(node).ok("maintenance/status", {})["header"]["member_id"]
            wait_until("the leader has moved", lambda member=member: (
                self.api.post("maintenance/transfer-leadership", {"targetID": member})[0] == 200
                and self.api.ok("maintenance/status", {})["leader"] == member))
        self.assertAcquires(self.enqueue(1), 1)
        waiter = self.enqueue(2)
        wanted = {"revision": self.api.put("k", "v"), "keys": 4, "leases": 6, "watchers": 2, "quota_bytes": 8 << 30}
        wait_until("the metrics are current", lambda: {name: self.metric(name) for name in wanted} == wanted)
        for node in others:
            node.kill()
        # Only the node's own replica can answer now.
        self.assertEqual(int(self.api.ok("maintenance/status", {})["header"]["revision"]), wanted["revision"])
        self.assertEqual(self.api.request("GET", "/health")[0], 503)
        others[0].start()
        self.gateway(first)
        self.assertAcquires(waiter, self.unlock(1))

    def test_the_status_reports_no_older_revision_after_a_restart(self):
        self.start(3)
        first = self.nodes.nodes[0]
        revision = max(self.api.put("k", str(number)) for number in range(5))
        wait_until("the replica has it",
                   lambda: int(self.api.ok("maintenance/status", {})["header"]["revision"]) == revision)
        for _ in range(5):
            first.kill()
            first.start()
            body, end = {}, time.monotonic() + harness.PATIENCE_S
            # Without a pause, because the replica soon has applied its log again.
            while int(body.get("raftAppliedIndex", 0)) < revision:
                self.assertLess(time.monotonic(), end, body)
                with contextlib.suppress(OSError), contextlib.closing(Gateway(first.etcd_port)) as gateway:
                    code, body = gateway.post("maintenance/status", {})
                    if code == 200:
                        self.assertEqual(int(body["header"]["revision"]), revision, body)

    def check_mutual_exclusion(self):
        def increment(lease):
            api = Gateway(self.nodes.nodes[lease % 3].etcd_port).await_healthy()
            self.addCleanup(api.close)
            for _ in range(10):
                held = api.ok("lock/lock", {"name": b64("q"), "lease": lease})
                version = int(api.get("counter")["version"])
                api.put("counter", "")
                self.assertEqual(int(api.get("counter")["version"]), version + 1)
                api.ok("lock/unlock", held)
        self.api.put("counter", "")
        with concurrent.futures.ThreadPoolExecutor(6) as pool:
            list(pool.map(increment, range(1, 7)))


if __name__ == "__main__":
    harness.main()
