"""A cluster command succeeds if someone else makes its change between its status check and its request."""
import contextlib
import select
import socket
import threading

import harness
from harness import ClusterTest, free_port, wait_until


class Relay:
    """Forwards connections to a node. Calls `overtake` once, before it forwards the first bytes with `marker`."""

    def __init__(self, port, marker, overtake):
        self.port, self.marker, self.overtake = port, marker, overtake
        self.result = None
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.forward, args=self.listener.accept()[:1], daemon=True).start()

    def forward(self, client):
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", self.port)) as node:
            while True:
                source = select.select([client, node], [], [])[0][0]
                if not (data := source.recv(65536)):
                    return
                if source is client and self.marker in data and self.result is None:
                    self.result = self.overtake()
                (node if source is client else client).sendall(data)

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()


class Overtaken(ClusterTest):
    def test_a_change_that_another_operator_has_just_made_is_a_success(self):
        cluster = self.cluster().start()
        leader = cluster.await_ready()
        other = next(node for node in cluster.nodes if node is not leader)
        for words in (["demote", other.node_id], ["promote", other.node_id],
                      ["add", "node-4", f"127.0.0.1:{free_port()}", "--learner"], ["remove", "node-4"],
                      ["transfer", other.node_id]):
            relay = Relay(leader.port, words[1].encode(), lambda words=words: cluster.sandstore("cluster", *words))
            with self.subTest(words[0]), contextlib.closing(relay):
                done = cluster.sandstore("cluster", *words, f"--servers={relay.address}")
                first = wait_until("the other operator's command has ended", lambda relay=relay: relay.result)
                self.assertEqual(first.returncode, 0, first.stderr.decode())
                self.assertEqual(done.returncode, 0, done.stderr.decode())

        refused = cluster.sandstore("cluster", "demote", "node-9")
        self.assertEqual(refused.returncode, 1)
        self.assertIn(b"node-9 is not a voter", refused.stderr)


if __name__ == "__main__":
    harness.main()
