"""The client's address behind proxies. Each proxy is a loopback address; the clients' addresses are only text."""
import http.client
import itertools
import json
import socket
import struct
from contextlib import closing

import harness
from harness import PATIENCE_S, wait_until
from setup_kit import SetupTest, bearer

TCP_PROXY, HTTP_PROXY, DIRECT = "127.0.0.2", "127.0.1.3", "127.0.0.4"
CLIENT, OTHER = "192.0.2.7", "198.51.100.9"
TEXT_HEADER = f"PROXY TCP4 {CLIENT} 127.0.0.1 4711 443\r\n".encode()


def binary_header(command, protocol, body):
    return b"\r\n\r\n\0\r\nQUIT\n" + struct.pack(">BBH", command, protocol, len(body)) + body


def forwarded(*values):
    return [("x-forwarded-for", value) for value in values]


class Proxies(SetupTest):
    def start(self):
        self.node = self.founder(f"--proxy-protocol-from={TCP_PROXY}", "--forwarded-for-from=127.0.1.0/24")

    def connect(self, source, preamble=b"", listener="http-listen", protocol="http/1.1"):
        address = ("127.0.0.1", self.node.ports[listener])
        raw = self.enterContext(socket.create_connection(address, PATIENCE_S, (source, 0)))
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for at in range(0, len(preamble), 5):
            raw.sendall(preamble[at:at + 5])
        context = self.node.tls()
        context.set_alpn_protocols([protocol])
        return self.enterContext(context.wrap_socket(raw, server_hostname="127.0.0.1"))

    def request(self, connection, line, headers, body=""):
        lines = [("host", "localhost"), ("content-length", len(body)), *headers]
        head = "".join(f"{name}: {value}\r\n" for name, value in lines)
        connection.sendall(f"{line} HTTP/1.1\r\n{head}\r\n{body}".encode())
        with closing(http.client.HTTPResponse(connection)) as response:
            response.begin()
            response.read()
            return response.status

    def audited_source(self, send):
        before = len(self.node.audit(result="EACCES"))
        send()
        line = wait_until("the denial is audited", lambda: self.node.audit(result="EACCES")[before:])[0]
        return line["source"].rpartition(":")[0]

    def source_of(self, connection, headers, line="GET /status", body=""):
        return self.audited_source(lambda: self.request(connection, line, headers, body))

    def test_nobody_is_trusted_by_default(self):
        self.node = self.founder()
        key = [("authorization", bearer(self.node.user("ada")))]
        self.assertEqual(self.source_of(self.connect("127.0.0.1"), key + forwarded(CLIENT)), "127.0.0.1")
        self.assertRaises(OSError, self.connect, "127.0.0.1", TEXT_HEADER)

    def test_the_audit_log_has_the_client_on_every_port(self):
        self.start()
        key = [("authorization", bearer(self.node.user("ada")))]
        v4 = socket.inet_aton(CLIENT) + bytes(4) + b"\1\2\3\4"
        v6 = socket.inet_pton(socket.AF_INET6, "2001:db8::7") + bytes(20)
        for source, preamble, values, expected in [
                (TCP_PROXY, TEXT_HEADER, [OTHER], CLIENT),
                (TCP_PROXY, b"PROXY TCP6 2001:DB8:0::7 ::1 1 2\r\n", [], "[2001:db8::7]"),
                (TCP_PROXY, b"PROXY UNKNOWN\r\n", [], TCP_PROXY),
                (TCP_PROXY, binary_header(0x21, 0x11, v4 + b"\4\0\1x"), [], CLIENT),
                (TCP_PROXY, binary_header(0x21, 0x21, v6), [], "[2001:db8::7]"),
                (TCP_PROXY, binary_header(0x20, 0x11, v4), [], TCP_PROXY),
                (TCP_PROXY, TEXT_HEADER.replace(CLIENT.encode(), HTTP_PROXY.encode()), [OTHER], OTHER),
                (HTTP_PROXY, b"", [f"{OTHER}, {CLIENT}:80, 127.0.1.9"], CLIENT),
                (HTTP_PROXY, b"", [OTHER, "2001:db8::7"], "[2001:db8::7]"),
                (HTTP_PROXY, b"", [f"{OTHER}, unknown"], HTTP_PROXY),
                (DIRECT, b"", [CLIENT], DIRECT)]:
            with self.subTest((preamble, values)):
                self.assertEqual(self.source_of(self.connect(source, preamble), key + forwarded(*values)), expected)
        for preamble in (b"", b"PROXY \r\n", b"PROXY TCP4 name 127.0.0.1 1 2\r\n", b"PROXY " + b"x" * 200,
                         binary_header(0x21, 0x11, b"short"), binary_header(0x31, 0x11, v4)):
            self.assertRaises(OSError, self.connect, TCP_PROXY, preamble)
        wait_until("the log explains it", lambda: "without a valid PROXY header" in self.node.log())
        self.assertRaises(OSError, self.connect, HTTP_PROXY, TEXT_HEADER)

        requests = [("s3-listen", [], "PUT /bucket", ""), ("search-listen", key, "PUT /books", ""),
                    ("etcd-api-listen", key, "POST /v3/kv/put", '{"key": "YQ=="}')]
        proxies = [(TCP_PROXY, TEXT_HEADER, []), (HTTP_PROXY, b"", forwarded(OTHER, CLIENT))]
        for (listener, own, line, body), (source, preamble, added) in itertools.product(requests, proxies):
            self.assertEqual(self.source_of(self.connect(source, preamble, listener), own + added, line, body), CLIENT)
        for source, preamble, added in proxies:
            connection = self.connect(source, preamble, "etcd-api-listen", "h2")
            self.assertEqual(self.source_of_grpc_put(connection, key + added), CLIENT)

    def source_of_grpc_put(self, connection, headers):
        def frame(kind, flags, stream, body):
            return len(body).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + body

        fields = [(":method", "POST"), (":scheme", "https"), (":path", "/etcdserverpb.KV/Put"),
                  (":authority", "localhost"), ("content-type", "application/grpc"), *headers]
        block = "".join(f"\0{len(name):c}{name}{len(value):c}{value}" for name, value in fields).encode()
        frames = frame(4, 0, 0, b"") + frame(1, 4, 1, block) + frame(0, 1, 1, b"\0\0\0\0\3\n\1a")
        return self.audited_source(lambda: connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frames))

    def test_policies_and_rate_limits_apply_to_each_client_of_a_connection(self):
        self.start()
        statement = {"Effect": "Allow", "Action": "cluster:GetStatus", "Resource": "*",
                     "Condition": {"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}}
        self.node.ok("policy", "add", "lab", "-", input=json.dumps({"Version": "2012-10-17", "Statement": statement}))
        key = [("authorization", bearer(self.node.user("ada", "--policies=lab")))]
        self.node.ok("limit", "add", f"source:{CLIENT}", "--requests=1")
        connection = self.connect(HTTP_PROXY)

        def status(*clients):
            return self.request(connection, "GET /status", key + forwarded(*clients))

        self.assertEqual([status(CLIENT), status(OTHER), status()], [200, 403, 403])
        wait_until("the client is limited", lambda: status(CLIENT) == 429)
        self.assertEqual([status("192.0.2.8") for _ in range(5)], [200] * 5)

    def test_secure_transport_is_that_of_the_client(self):
        self.start()
        statement = {"Effect": "Allow", "Action": "*", "Resource": "*",
                     "Condition": {"Bool": {"aws:SecureTransport": "true"}}}
        self.node.ok("policy", "add", "tls", "-", input=json.dumps({"Version": "2012-10-17", "Statement": statement}))
        key = [("authorization", bearer(self.node.user("ada", "--policies=tls")))]
        with_tls, without_tls = (binary_header(0x21, 0x11, bytes(12) + b"\4\0\1x\x20\0\5" + flags + bytes(4))
                                 for flags in (b"\1", b"\0"))
        for source, preamble, values, status in [
                (HTTP_PROXY, b"", ["HTTPS"], 200), (HTTP_PROXY, b"", [], 200), (HTTP_PROXY, b"", ["http"], 403),
                (HTTP_PROXY, b"", ["https", "http"], 403), (HTTP_PROXY, b"", ["http, https"], 403),
                (DIRECT, b"", ["http"], 200), (TCP_PROXY, TEXT_HEADER, ["http"], 200),
                (TCP_PROXY, with_tls, [], 200), (TCP_PROXY, without_tls, ["https"], 403)]:
            headers = key + [("x-forwarded-proto", value) for value in values]
            for listener, line, body in (("http-listen", "GET /status", ""),
                                         ("etcd-api-listen", "POST /v3/kv/put", '{"key": "YQ=="}')):
                with self.subTest((source, values, listener)):
                    connection = self.connect(source, preamble, listener)
                    self.assertEqual(self.request(connection, line, headers, body), status)


if __name__ == "__main__":
    harness.main()
