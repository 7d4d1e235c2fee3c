"""Delay and loss for kernels without netem.

iptables hands each forwarded packet to a netfilter queue, one queue per link. The packet stays in the kernel until this
module returns a verdict, so postponing the verdict delays the packet. Debian has no Python binding for the queue; the
constants below are those of linux/netfilter/nfnetlink_queue.h.
"""
import os
import random
import select
import socket
import struct
import time
from collections import deque
from collections.abc import Iterator, Mapping

from link_state import LINKS, Condition

NETLINK_NETFILTER = 12
SOL_NETLINK, NETLINK_NO_ENOBUFS, SO_RCVBUFFORCE = 270, 5, 33
NLM_F_REQUEST, NLM_F_ACK = 1, 4
MSG_PACKET, MSG_VERDICT, MSG_CONFIG = 0x300, 0x301, 0x302
NFQA_PACKET_HDR, NFQA_VERDICT_HDR = 1, 2
CFG_CMD, CFG_PARAMS, CFG_QUEUE_MAXLEN, CFG_MASK, CFG_FLAGS = 1, 2, 3, 4, 5
CMD_BIND, COPY_META, FLAG_GSO = 1, 1, 4
NF_DROP, NF_ACCEPT = 0, 1
HEADER_BYTES = 20  # nlmsghdr and nfgenmsg.

QUEUE_PACKETS_MAX = 65536  # The kernel drops further packets.
RECEIVE_BUFFER_BYTES = 16 << 20


def attribute(kind: int, value: bytes) -> bytes:
    return struct.pack("=HH", 4 + len(value), kind) + value + bytes(-len(value) % 4)


def message(kind: int, queue: int, attributes: bytes, flags: int = NLM_F_REQUEST) -> bytes:
    header = struct.pack("=IHHII", HEADER_BYTES + len(attributes), kind, flags, 0, 0)
    return header + struct.pack("!BBH", socket.AF_UNSPEC, 0, queue) + attributes


def packets_in(data: bytes) -> Iterator[tuple[int, int]]:
    """Yields the queue number and the packet ID of each packet that a netlink datagram announces."""
    start = 0
    while start + HEADER_BYTES <= len(data):
        length, kind = struct.unpack_from("=IH", data, start)
        position = start + HEADER_BYTES
        while kind == MSG_PACKET and position < start + length:
            size, name = struct.unpack_from("=HH", data, position)
            if name == NFQA_PACKET_HDR:
                yield struct.unpack_from("!H", data, start + 18)[0], struct.unpack_from("!I", data, position + 4)[0]
                break
            position += (size + 3) & ~3
        start += (length + 3) & ~3


class Delayer:
    """Serves queue number i for LINKS[i]. Raises OSError if the kernel has no NFQUEUE."""

    def __init__(self) -> None:
        # Another thread may replace this mapping at any time.
        self.conditions: Mapping[str, Condition] = dict.fromkeys(LINKS, Condition())
        # (release time, packet ID) in arrival order. Only the head is released, so jitter never reorders packets.
        self._held: list[deque[tuple[float, int]]] = [deque() for _ in LINKS]
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, NETLINK_NETFILTER)
        self._socket.setsockopt(SOL_NETLINK, NETLINK_NO_ENOBUFS, 1)
        try:
            self._socket.setsockopt(socket.SOL_SOCKET, SO_RCVBUFFORCE, RECEIVE_BUFFER_BYTES)
        except PermissionError:  # In a user namespace the buffer is limited by net.core.rmem_max.
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
        for queue in range(len(LINKS)):
            self._bind(queue)

    def _bind(self, queue: int) -> None:
        settings = (attribute(CFG_CMD, struct.pack("!BxH", CMD_BIND, socket.AF_INET))
                    + attribute(CFG_PARAMS, struct.pack("!IB", 0, COPY_META))
                    + attribute(CFG_QUEUE_MAXLEN, struct.pack("!I", QUEUE_PACKETS_MAX))
                    + attribute(CFG_MASK, struct.pack("!I", FLAG_GSO))
                    + attribute(CFG_FLAGS, struct.pack("!I", FLAG_GSO)))
        self._socket.send(message(MSG_CONFIG, queue, settings, NLM_F_REQUEST | NLM_F_ACK))
        error = -struct.unpack_from("=i", self._socket.recv(4096), 16)[0]
        if error:
            raise OSError(error, f"cannot bind netfilter queue {queue}: {os.strerror(error)}")

    def run(self) -> None:
        """Never returns."""
        while True:
            due_s = min((held[0][0] for held in self._held if held), default=None)
            timeout_s = None if due_s is None else max(0, due_s - time.monotonic())
            if select.select([self._socket], [], [], timeout_s)[0]:
                for queue, packet in packets_in(self._socket.recv(65536)):
                    self._hold(queue, packet)
            now_s = time.monotonic()
            for queue, held in enumerate(self._held):
                while held and held[0][0] <= now_s:
                    self._send_verdict(queue, held.popleft()[1], NF_ACCEPT)

    def _hold(self, queue: int, packet: int) -> None:
        condition = self.conditions[LINKS[queue]]
        if random.random() * 100 < condition.loss_percent:
            self._send_verdict(queue, packet, NF_DROP)
            return
        round_trip_ms = condition.latency_ms + random.uniform(-condition.jitter_ms, condition.jitter_ms)
        self._held[queue].append((time.monotonic() + round_trip_ms / 2000, packet))

    def _send_verdict(self, queue: int, packet: int, verdict: int) -> None:
        self._socket.send(message(MSG_VERDICT, queue, attribute(NFQA_VERDICT_HDR, struct.pack("!II", verdict, packet))))
