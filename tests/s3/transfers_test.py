"""Large transfers with and without I/O threads, what they cost the root group, and the bound on a node's chunks."""
import concurrent.futures
import os
import re
import socket
import ssl
import struct

from s3_kit import MIB, S3, OnOneCluster, S3Test, etag_of, sha256, start_with_s3, wait_until

# isort: split
import harness

CLIENTS = 6


def metric(cluster, series):
    texts = "".join(node.get("/metrics")[1].decode() for node in cluster.nodes)
    return sum(float(found["value"]) for found in re.finditer(rf"^sandstore_{series} (?P<value>\S+)", texts, re.M))


def in_parallel(work, items):
    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        return list(pool.map(work, items))


def put_signed_chunks(s3, key, content, chunk_bytes, in_http_chunks):
    head = s3.head_of("PUT", key, None, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", x_amz_decoded_content_length=len(content))
    frames = []
    for chunk in [*(content[at:at + chunk_bytes] for at in range(0, len(content), chunk_bytes)), b""]:
        s3.sign("\n".join(["AWS4-HMAC-SHA256-PAYLOAD", s3.time, s3.scope, s3.signature, sha256(b""), sha256(chunk)]))
        frames.append(f"{len(chunk):x};chunk-signature={s3.signature}\r\n".encode() + chunk + b"\r\n")
    return s3.send("PUT", *head, iter(frames) if in_http_chunks else b"".join(frames))


class WithThreads(OnOneCluster):
    THREADS = 2

    @classmethod
    def setUpClass(cls):
        cls.nodes = harness.Cluster(**{"io-threads": cls.THREADS, "s3-cache": 0, "election-timeout": "2s"})
        cls.addClassCleanup(cls.nodes.close)
        folder = f"{cls.nodes.folder}/certificates"
        cls.nodes.sandstore("cert", "cluster", f"--dir={folder}", "--nodes=node-1,node-2,node-3", "--client=root",
                            check=True)
        for node in cls.nodes.nodes:
            node.flags.update({"tls": "optional", "tls-ca": f"{folder}/ca.crt",
                               "tls-cert": f"{folder}/{node.node_id}.crt", "tls-key": f"{folder}/{node.node_id}.key"})
        cls.tls = ssl.create_default_context(cafile=f"{folder}/ca.crt")
        start_with_s3(cls.nodes)

    def client(self, number):
        return S3(self.s3.port, tls=self.tls if number % 2 else None)

    def round_trips(self):
        sizes = [MIB // 8, MIB // 8 + 1, MIB - 1, 4 * MIB, 4 * MIB + 1, 9 * MIB + 77]

        def round_trip(number):
            s3, content, key = self.client(number), os.urandom(sizes[number]), f"{self.key}{number}"
            self.assertEqual(s3.put(key, content).headers["etag"], etag_of(content))
            self.assertTrue(s3.get(key).body == content)
            self.assertTrue(s3.get(key, range="bytes=70001-").body == content[70001:])
        in_parallel(round_trip, range(len(sizes)))

    def test_concurrent_transfers_keep_their_bytes(self):
        self.round_trips()
        self.assertEqual(metric(self.nodes, "io_busy_seconds_total") > 0, self.THREADS > 0)
        for queue in ("s3", "s3_bulk", "native_bulk"):
            self.assertGreater(metric(self.nodes, f'loop_queue_delay_seconds_count{{queue="{queue}"}}'), 0)

    def test_erasure_coded_transfers_keep_their_bytes(self):
        self.nodes.sandstore("s3", "redundancy", f"s3://{self.bucket}", "--coding=2+1", check=True)
        self.round_trips()

    def test_native_transfers_keep_their_bytes(self):
        content = os.urandom(9 * MIB + 5)
        self.nodes.put("/file", content)
        self.assertTrue(self.nodes.cat("/file") == content)

    def test_concurrent_uploads_with_one_key_verify_their_chunk_signatures(self):
        def upload(number):
            s3, content, key = self.client(number), os.urandom(2 * MIB + number), f"{self.key}{number}"
            self.expect("200", put_signed_chunks(s3, key, content, (8191, 65536, MIB)[number % 3], number >= 3))
            self.assertTrue(s3.get(key).body == content)
        in_parallel(upload, range(CLIENTS))

    def test_a_body_with_a_wrong_hash_is_not_stored(self):
        self.expect("400 XAmzContentSHA256Mismatch", self.s3.ask("PUT", self.key, None, bytes(5 * MIB), sha256(b"")))
        self.expect("404", self.s3.ask("HEAD", self.key))

    def test_a_request_that_follows_a_large_body_at_once_is_served(self):
        content = os.urandom(MIB + 3)
        with self.s3.connect() as connection, connection.makefile("rb") as responses:
            connection.sendall(self.s3.raw_head("PUT", self.key, content_length=len(content)) + content
                               + self.s3.raw_head("GET", self.key, connection="close"))
            self.assertTrue(responses.read().endswith(b"\r\n\r\n" + content))

    def test_clients_that_disconnect_change_nothing_and_keep_no_memory(self):
        content = os.urandom(8 * MIB)
        self.s3.put(self.key, content)

        def disconnect(number):
            s3 = self.client(0)
            with s3.connect() as connection:
                if number % 3:
                    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                if number % 2:
                    connection.sendall(s3.raw_head("PUT", self.key, content_length=8 * MIB) + bytes(number * MIB // 2))
                else:
                    connection.sendall(s3.raw_head("GET", self.key))
                    connection.recv(1)
        in_parallel(disconnect, range(12))
        wait_until("the memory is free", lambda: metric(self.nodes, 'memory_share_used_bytes{use="transfers"}') == 0)
        self.assertTrue(self.other.get(self.key).body == content)


class WithoutThreads(WithThreads):
    THREADS = 0


class OneNode(S3Test):
    def start(self, **flags):
        self.nodes = start_with_s3(self.cluster(size=1, **flags))
        self.node = self.nodes.nodes[0]
        self.s3 = S3(self.node.s3_port)
        self.s3.put("bucket")

    def test_a_download_looks_up_its_extents_once(self):
        self.start()
        self.s3.put("bucket/key", bytes(17 * MIB))
        self.assertEqual(len(self.s3.get("bucket/key").body), 17 * MIB)
        self.assertEqual(metric(self.nodes, 'request_duration_seconds_count{.*op="read_extents".*}'), 1)
        self.assertEqual(metric(self.nodes, 'request_duration_seconds_count{.*op="copies_at".*}'), 0)

    def test_health_warns_before_the_chunk_index_is_full_and_deleting_frees_it(self):
        def index_problems():
            return [one["kind"] for one in self.node.status()["problems"] if "chunk index" in one["message"]]
        self.start(**{"chunk-index-memory": "16KiB", "chunk-size": "64KiB", "repair-interval": "100ms"})
        content = bytes(10_000)
        large = [f"/large-{number}" for number in range(30)]  # 16 chunks each, of several hundred that fit.
        for path in large:
            self.nodes.put(path, bytes(MIB))
        self.nodes.put("/0", content)
        statuses = (self.s3.ask("PUT", f"bucket/{number}", None, content).status for number in range(2000))
        self.assertEqual(next(status for status in statuses if status != 200), 507)
        wait_until("disk_full", lambda: index_problems() == ["disk_full"])
        refused = self.nodes.sandstore("fs", "put", "-", "/more", input=content)
        self.assertIn(b"--chunk-index-memory", refused.stderr)
        self.assertEqual(self.nodes.cat("/0"), content)
        self.nodes.fs("rm", *large[:3])
        wait_until("low_space", lambda: index_problems() == ["low_space"])
        self.nodes.put("/more", content)


if __name__ == "__main__":
    harness.main()
