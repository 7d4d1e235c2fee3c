"""Budgets follow the memory limit: free memory can be used, a stalled disk cannot exceed it, and a stalled client keeps
nobody waiting. The tests count bytes and refusals."""
import http.client
import json
import re
import socket

from overload_kit import DOCUMENT, LARGE, MIB, VALUE, Overload, b64, by_label, in_parallel, peak_mib, raw_request

# isort: split
import harness
from harness import ClusterTest, wait_until


def metric(node, name):
    return float(re.search(rf"^sandstore_{name} (\S+)", node.get("/metrics")[1].decode(), re.M)[1])


def used(node, share):
    return by_label(node, "sandstore_memory_share_used_bytes")[share]


def response_of(client):
    with http.client.HTTPResponse(client) as response:
        response.begin()
        return response.status, response.read()


def update(key, value):
    """As Kubernetes creates an object."""
    return {"compare": [{"key": b64(key), "target": "MOD", "mod_revision": 0}],
            "success": [{"request_put": {"key": b64(key), "value": b64(value)}}],
            "failure": [{"request_range": {"key": b64(key)}}]}


class Budgets(ClusterTest):
    def start(self, limit_mib, size=1, **flags):
        """With several nodes, `self.node` leads no group."""
        if harness.SANITIZED and limit_mib < 1024:
            self.skipTest("a sanitizer alone takes more memory than the limit")
        self.nodes = self.cluster(size=size, **{"debug-faults": "true", **flags})
        self.node = self.nodes.nodes[-1]
        self.node.flags.update({"memory-limit": f"{limit_mib}MiB", **({"election-priority": 0} if size > 1 else {})})
        self.clients = Overload(self.nodes)
        self.clients.start_nodes()
        self.clients.s3().put("data")

    def send(self, port, request, receive_buffer=0):
        client = self.enterContext(socket.socket())
        client.settimeout(2 * harness.PATIENCE_S)
        if receive_buffer:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        client.connect(("127.0.0.1", port))
        client.sendall(request)
        return client

    def delay_disk(self, milliseconds):
        request = raw_request("POST /debug/faults", {"disk_delay_ms": milliseconds})
        self.assertEqual(response_of(self.send(self.node.http_port, request))[0], 200)

    def put_row(self, table, value):
        self.assertEqual(self.clients.console().send(f"PUT /api/tables/{table}/row", value, key="key")[0], 200)

    def create_table(self, table):
        self.assertEqual(self.clients.console().send(f"PUT /api/tables/{table}")[0], 200)
        self.put_row(table, "first")

    def etcd_burst(self, path, requests):
        clients = [self.send(self.node.etcd_port, raw_request(f"POST /v3/kv/{path}", each)) for each in requests]
        return in_parallel(lambda number: response_of(clients[number]), len(clients))

    # --- Free memory can be used

    def test_caches_hold_none_of_the_clients_budget(self):
        self.start(4096, size=3)
        self.create_table("busy")
        for number in range(20):
            self.put_row("busy", VALUE)
            self.clients.s3().put(f"data/{number}", VALUE)
            self.assertEqual(self.clients.s3(2).get(f"data/{number}").body, VALUE)
        wait_until("the budget is free", lambda: metric(self.node, "memory_used_bytes") == 0)
        self.put_row("busy", VALUE)
        wait_until("the caches are charged", lambda: min(used(self.node, "raft_logs"), used(self.node, "s3_cache")) > 0)

    def test_concurrent_uploads_take_what_they_have_sent_and_are_stored_once(self):
        self.start(4096)
        piece, pieces, count = LARGE[:256 << 10], 17, 32
        length = len(piece) * pieces
        uploads = [self.send(self.node.s3_port, self.clients.s3().raw_head("PUT", f"data/{n}", content_length=length))
                   for n in range(count)]
        uploads += [self.send(self.node.http_port, raw_request(f"PUT /api/files/content?path=/{n}", length=length,
                                                               **self.clients.console().session)) for n in range(8)]
        for turn in range(pieces):
            for upload in uploads:
                upload.sendall(piece)
            if turn == 0:
                wait_until("all have buffers", lambda: used(self.node, "transfers") >= len(uploads) * MIB * 0.75)
                self.assertLess(used(self.node, "transfers"), len(uploads) * MIB)
        self.assertEqual({response_of(upload)[0] for upload in uploads}, {200})
        self.assertEqual(metric(self.node, "chunk_put_bytes_total"), len(uploads) * length)
        self.assertEqual({self.nodes.cat("/0"), self.clients.s3().get("data/0").body}, {piece * pieces})

    def test_a_burst_of_small_etcd_updates_does_not_even_wait(self):
        self.start(1024)
        self.assertEqual(self.clients.etcd("put", key=b64(b"first"))[0], 200)
        self.delay_disk(200)
        responses = self.etcd_burst("txn", [update(b"%d" % number, VALUE[:20_000]) for number in range(200)])
        self.assertEqual({status for status, _ in responses}, {200})
        self.assertEqual(by_label(self.node, "sandstore_memory_share_waits_total")["etcd_requests"], 0)

    def test_large_etcd_bodies_wait_for_their_turn(self):
        self.start(256)
        self.assertEqual(self.clients.etcd("put", key=b64(b"first"))[0], 200)
        self.delay_disk(20)
        request = raw_request("POST /v3/kv/txn", update(b"key", VALUE))
        statuses = in_parallel(lambda _: response_of(self.send(self.node.etcd_port, request))[0], 12)
        self.assertEqual(set(statuses), {200})

    def test_unfinished_etcd_bodies_delay_no_small_write(self):
        self.start(256)
        request = raw_request("POST /v3/kv/put", {"key": b64(b"key"), "value": b64(VALUE)})
        slow = [self.send(self.node.etcd_port, request[:1000]) for _ in range(4)]
        self.assertEqual(self.clients.etcd("put", key=b64(b"small"), value=b64(VALUE[:5000]))[0], 200)
        for client in slow:
            client.sendall(request[1000:])
            self.assertEqual(response_of(client)[0], 200)

    def test_the_first_pages_of_many_etcd_ranges_leave_room_for_the_next(self):
        self.start(128)
        for number in range(4):
            self.assertEqual(self.clients.etcd("put", key=b64(b"k%d" % number), value=b64(VALUE[:300_000]))[0], 200)
        responses = self.etcd_burst("range", [{"key": b64(b"k"), "range_end": b64(b"l")}] * 60)
        self.assertEqual({(status, body.count(b'"key"')) for status, body in responses}, {(200, 4)})

    def test_a_value_beyond_the_small_reservation_is_returned_whole(self):
        self.start(1024)
        key, value = b64(b"key"), b64(VALUE)
        for path, request in (("range", {"key": key}), ("txn", update(b"key", b"")),
                              ("txn", {"success": [{"request_range": {"key": key}}]}),
                              ("put", {"key": key, "prev_kv": True}), ("deleterange", {"key": key, "prev_kv": True})):
            self.assertEqual(self.clients.etcd("put", key=key, value=value)[0], 200)
            status, response = self.clients.etcd(path, **request)
            self.assertEqual((status, json.dumps(response).count(f'"{value}"')), (200, 1), path)

    # --- The limit holds

    def test_a_memory_budget_that_is_set_also_bounds_transfers(self):
        self.start(4096, **{"memory-budget": "64MiB"})
        self.clients.s3().put("data/large", LARGE)
        for _ in range(16):
            self.stall(self.node.s3_port, self.clients.s3().raw_head("GET", "data/large"))
        shares = by_label(self.node, "sandstore_memory_share_used_bytes")
        self.assertLessEqual(shares["transfers"] + shares["slow_clients"], 32 * MIB)

    def test_a_burst_for_one_large_etcd_value_stays_within_the_limit(self):
        self.start(128)
        self.assertEqual(self.clients.etcd("put", key=b64(b"key"), value=b64(VALUE))[0], 200)
        self.delay_disk(200)
        self.assertEqual({status for status, _ in self.etcd_burst("txn", [update(b"key", b"")] * 150)}, {200})
        self.assertLessEqual(peak_mib(self.node), 128)

    def test_chunks_for_a_stalled_disk_stay_within_the_limit_and_are_reported(self):
        self.start(128, size=3)
        self.clients.s3().put("data/first", VALUE)
        self.delay_disk(60_000)
        in_parallel(lambda client: [self.clients.s3(client).put(f"data/{n}", VALUE) for n in range(80)], 2)
        self.assertLessEqual(peak_mib(self.node), 128)
        wait_until("the share is named", lambda: b"chunks stays exhausted" in self.node.get("/readyz?verbose")[1])

    def test_log_entries_for_a_stalled_disk_stay_within_the_limit(self):
        self.start(128, size=3)
        tables = 20
        for table in range(tables):
            self.create_table(table)
        self.delay_disk(60_000)
        in_parallel(lambda client: [self.put_row(table, VALUE[:400_000]) for table in range(client, tables, 4)
                                    for _ in range(20)], 4)
        self.assertLessEqual(peak_mib(self.node), 128)

    # --- Clients that have stopped reading

    def test_stalled_readers_give_way(self):
        self.start(128)
        s3, node = self.clients.s3(), self.node
        s3.put("data/large", VALUE)
        self.nodes.put("/large", VALUE)
        self.create_table("rows")
        self.put_row("rows", VALUE)
        self.assertEqual(self.clients.etcd("put", key=b64(b"key"), value=b64(VALUE))[0], 200)
        self.clients.search("PUT", "/books", {"mappings": {"dynamic": False}})
        self.assertEqual(self.clients.search("PUT", "/books/_doc/1?refresh", DOCUMENT).status, 201)
        # Each count is more than the service's share and the share for slow clients hold together.
        for share, count, port, request in (
                ("api_requests", 12, node.http_port,
                 raw_request("GET /api/tables/rows/row?key=key", **self.clients.console().session)),
                ("etcd_requests", 45, node.etcd_port, raw_request("POST /v3/kv/range", {"key": b64(b"key")}))):
            with self.subTest(share):
                stalled = [self.stall(port, request) for _ in range(count)]
                self.assertEqual(response_of(self.send(port, request))[0], 200)
                self.assertEqual(response_of(stalled[0])[0], 200)
                for client in stalled:
                    client.close()
                wait_until("nothing is set aside", lambda: used(node, "slow_clients") == 0)
        self.assertGreater(by_label(node, "sandstore_net_refused_total")["stalled_client"], 0)
        for share, port, request in (
                ("transfers", node.s3_port, s3.raw_head("GET", "data/large")),
                ("transfers", node.http_port,
                 raw_request("GET /api/files/content?path=/large", **self.clients.console().session)),
                ("search_requests", node.search_port, raw_request("GET /books/_search"))):
            with self.subTest(share):
                client = self.stall(port, request)
                wait_until("it is set aside", lambda share=share: used(node, "slow_clients") and not used(node, share))
                self.assertEqual(response_of(client)[0], 200)

    def stall(self, port, request):
        client = self.send(port, request, receive_buffer=4096)
        self.assertEqual(client.recv(12, socket.MSG_PEEK), b"HTTP/1.1 200")
        return client


if __name__ == "__main__":
    harness.main()
