"""Clusters with identities, and a client that says what no honest one would."""
import hmac
import http.client
import json
import os
import socket
import struct

from frames import HEADER_BYTES, field, fields_of, frame
from harness import PATIENCE_S, SANDSTORE, ClusterTest, clean_environment, run, wait_until


def settings_in(text):
    """Of the lines `export NAME=VALUE`."""
    return dict(line.removeprefix("export ").replace("'", "").split("=", 1) for line in text.splitlines())


class AccessTest(ClusterTest):
    """Somebody is what they have in their environment; self.root is the first administrator."""

    def prepare(self, **options):
        self.nodes = self.cluster(**options)
        self.key_file = f"{self.nodes.folder}/cluster.key"
        self.root = settings_in(self.ok({}, "key", "cluster", self.key_file).decode())

    def start(self, **options):
        self.prepare(**options)
        for node in self.nodes.nodes:
            node.flags.update({"cluster-key-file": self.key_file, "audit-file": f"{node.data_dir}.audit"})
        self.nodes.start()
        self.await_ready()

    def await_ready(self):
        for node in self.nodes.running():
            wait_until(f"{node.node_id} is ready", node.ready)

    def environment(self, who):
        return clean_environment(**{"SANDSTORE_SERVERS": self.nodes.servers(), **who})

    def ask(self, who, *words, input=b"", **options):
        return run([SANDSTORE, *words], input=input, env=self.environment(who), **options)

    def ok(self, who, *words, **options):
        done = self.ask(who, *words, **options)
        self.assertEqual(done.returncode, 0, f"{words}: {done.stderr.decode()}")
        return done.stdout

    def refused(self, why, who, *words, **options):
        done = self.ask(who, *words, **options)
        self.assertGreater(done.returncode, 0, words)
        self.assertRegex((done.stdout + done.stderr).decode(), why)

    def user(self, name, *flags):
        self.ok(self.root, "user", "add", name, *flags)
        return settings_in(self.ok(self.root, "key", "add", name).decode())

    def with_home(self, name, uid, *flags):
        self.ok(self.root, "fs", "mkdir", "-p", f"/users/{name}")
        self.ok(self.root, "fs", "chown", f"{uid}:{uid}", f"/users/{name}")
        self.ok(self.root, "fs", "chmod", "700", f"/users/{name}")
        return self.user(name, f"--uid={uid}", "--exports=/users:rw", *flags)

    def web(self, node, method, path, who=None, body=None, **headers):
        """(status, body, headers)"""
        if who:
            headers["Authorization"] = f"Bearer {who['SANDSTORE_ACCESS_KEY']}:{who['SANDSTORE_SECRET_KEY']}"
        connection = http.client.HTTPConnection("127.0.0.1", node.http_port, timeout=PATIENCE_S)
        try:
            connection.request(method, path, None if body is None else json.dumps(body),
                               {name.replace("_", "-"): value for name, value in headers.items()})
            answer = connection.getresponse()
            return answer.status, answer.read(), answer.headers
        finally:
            connection.close()

    def await_audit(self, **wanted):
        def found():
            for node in self.nodes.nodes:
                with open(f"{node.data_dir}.audit") as file:
                    for line in file.read().split("\n")[:-1]:
                        if wanted.items() <= json.loads(line).items():
                            return json.loads(line)
        return wait_until(f"the audit log has {wanted}", found)

    def assertNowhere(self, folder, *secrets):
        for above, _, names in os.walk(folder):
            for name in names:
                with open(f"{above}/{name}", "rb") as file:
                    content = file.read()
                for secret in secrets:
                    self.assertTrue(secret not in content, f"{secret} is in {above}/{name}")

    def raw(self, node):
        client = RawClient(node.port)
        self.addCleanup(client.close)
        return client


class RawClient:
    """Messages are bytes; the numbers are those of messages/*.proto."""

    def __init__(self, port):
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=PATIENCE_S)
        self.input = self.socket.makefile("rb")
        self.requests = 0

    def close(self):
        self.input.close()
        self.socket.close()

    def exchange(self, envelope, payload=b""):
        """The body of the answer; its bytes are in self.body, its status in self.code, its payload in self.payload."""
        self.socket.sendall(frame(envelope, payload))
        body_bytes, payload_bytes = struct.unpack("<II", self.input.read(HEADER_BYTES)[8:16])
        answer = fields_of(self.input.read(body_bytes))
        self.payload = self.input.read(payload_bytes)
        self.body = answer[max(answer)]
        body = fields_of(self.body)
        self.code = fields_of(body.get(1, b"")).get(1, 0)
        return body

    def log_in(self, who, kind=0, node_id=b"", cluster_id=b"", proof=None):
        """The status; the proof that was sent is in self.proof."""
        key, nonce = who.get("SANDSTORE_ACCESS_KEY", "").encode(), b"always the same"
        self.hello = self.exchange(field(150, field(1, 1) + field(2, kind) + field(3, cluster_id) + field(4, node_id) +
                                         field(8, key) + field(9, nonce)))
        if 7 in self.hello:
            signed = (node_id, key, nonce, self.hello[4], self.hello[7], b"")
            parts = b"".join(b" %d:%s" % (len(part), part) for part in signed)
            self.proof = proof or hmac.digest(who["SANDSTORE_SECRET_KEY"].encode(),
                                              b"sandstore caller %d" % kind + parts, "sha256")
            self.exchange(field(150, field(10, self.proof)))
        return self.code

    def ask(self, actor, number, body):
        """Under the name of a node's own gate. Again while the node cannot say."""
        def answered():
            self.requests += 1
            self.answer = self.exchange(field(2, 30) + field(5, actor) + field(7, self.requests) + field(number, body))
            return self.code != 1001
        wait_until("the node can answer", answered)
        return self.code
