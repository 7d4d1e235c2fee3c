"""A proxy in front of one node's native port, which stops or fails a command at a chosen request."""
import contextlib
import socket
import struct
import threading
from collections.abc import Iterator
from typing import Any

from frames import HEADER_BYTES, field, fields_of, frame

# Fields of Envelope (messages/envelope.proto).
FROM_FIELDS, TO_FIELDS, REQUEST_ID, REPLY_TO, REQUEST_FAILED = (1, 2, 3), (4, 5, 6), 7, 8, 21
CHANGES = {67, 72, 93}  # ChangeMembership, Mutation, ChunkPut.
CALLS = CHANGES | {74, 127}  # Query, ClusterStatusRequest.
STATUS_EIO = 5


def frames_of(connection: socket.socket) -> Iterator[tuple[bytes, dict[int, Any]]]:
    """Yields each frame with the fields of its envelope, until the connection ends."""
    with contextlib.suppress(OSError), connection.makefile("rb") as stream:
        while len(head := stream.read(HEADER_BYTES)) == HEADER_BYTES:
            body_bytes, payload_bytes = struct.unpack_from("<II", head, 8)
            rest = stream.read(body_bytes + payload_bytes)
            if len(rest) < body_bytes + payload_bytes:
                return
            yield head + rest, fields_of(rest[:body_bytes])


def refusal_of(request: dict[int, Any]) -> bytes:
    swapped = zip(FROM_FIELDS + TO_FIELDS, TO_FIELDS + FROM_FIELDS, strict=True)
    addresses = b"".join(field(own, request[other]) for own, other in swapped if other in request)
    status = field(1, STATUS_EIO) + field(2, b"injected failure")
    return frame(addresses + field(REPLY_TO, request[REQUEST_ID]) + field(REQUEST_FAILED, field(1, status)))


class InterruptingProxy:
    def __init__(self, port: int, node_port: int) -> None:
        self.node_port = node_port
        self.listener = socket.create_server(("127.0.0.1", port))
        self.lock = threading.Lock()
        self.counted: set[int] = set()  # The kinds of requests that count towards the fault. Empty: no fault.
        self.passing = 0  # How many of them are still forwarded.
        self.refuses = False
        self.has_struck = False
        self.in_flight: set[tuple[socket.socket, int]] = set()  # Changes that the node has not answered yet.
        threading.Thread(target=self.accept, daemon=True).start()

    def close(self) -> None:
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def hold_from(self, change: int) -> None:
        """Forwards so many changes, and then no request at all."""
        with self.lock:
            self.counted, self.passing, self.refuses = CHANGES, change, False

    def refuse(self, call: int) -> None:
        """Forwards so many calls, answers the next with EIO, and forwards the rest."""
        with self.lock:
            self.counted, self.passing, self.refuses = CALLS, call, True

    def is_holding(self) -> bool:
        """Whether the command is stuck, and nothing that it has sent can still change the cluster."""
        with self.lock:
            return self.has_struck and not self.refuses and not self.in_flight

    def end_fault(self) -> bool:
        """Returns whether the command has met the fault. Connections that were held stay held."""
        with self.lock:
            has_struck, self.has_struck, self.counted = self.has_struck, False, set()
            return has_struck

    def accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, client: socket.socket) -> None:
        with client, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.node_port)) as node:
            for side in client, node:
                side.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sending = threading.Lock()
            responses = threading.Thread(target=self.forward_responses, args=(node, client, sending), daemon=True)
            responses.start()
            self.forward_requests(client, node, sending)
            node.shutdown(socket.SHUT_RDWR)
            responses.join()

    def forward_requests(self, client: socket.socket, node: socket.socket, sending: threading.Lock) -> None:
        is_held = False
        for data, envelope in frames_of(client):
            with self.lock:
                strikes = not self.has_struck and not self.counted.isdisjoint(envelope) and self.passing == 0
                self.passing -= not self.counted.isdisjoint(envelope)
                self.has_struck |= strikes
                is_held |= self.has_struck and not self.refuses
                if not is_held and not strikes and not CHANGES.isdisjoint(envelope) and REQUEST_ID in envelope:
                    self.in_flight.add((node, envelope[REQUEST_ID]))
            if is_held:
                continue
            if strikes:
                with sending:
                    client.sendall(refusal_of(envelope))
            else:
                node.sendall(data)

    def forward_responses(self, node: socket.socket, client: socket.socket, sending: threading.Lock) -> None:
        for data, envelope in frames_of(node):
            with self.lock:
                self.in_flight.discard((node, envelope.get(REPLY_TO, 0)))
            with sending, contextlib.suppress(OSError):
                client.sendall(data)
        with self.lock:
            self.in_flight = {request for request in self.in_flight if request[0] is not node}
        with contextlib.suppress(OSError):
            client.shutdown(socket.SHUT_RDWR)
