"""A network namespace for a client, connected to that of its servers by a link with a fixed round-trip time.

Many kernels lack netem, so a process copies the packets between two TUN devices. Needs root.
"""
import fcntl
import multiprocessing
import os
import select
import struct
import subprocess
import time
from collections import deque
from collections.abc import Sequence

import harness

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x1, 0x1000
MTU = 65000  # As on the loopback interface, so that segments count the same.
SERVER_END, CLIENT_END = "198.51.100.1", "198.51.100.2"


def relay(ends: Sequence[int], delay_s: float) -> None:
    harness.die_with_parent()
    held: deque[tuple[float, int, bytes]] = deque()
    while True:
        for end in select.select(ends, [], [], max(0, held[0][0] - time.monotonic()) if held else None)[0]:
            held.append((time.monotonic() + delay_s, sum(ends) - end, os.read(end, MTU)))
        while held and held[0][0] <= time.monotonic():
            os.write(*held.popleft()[1:])


class DelayedLink:
    """The servers listen on `address` in the namespace of the process `servers`, which must not be the machine's."""

    def __init__(self, servers: int, address: str, round_trip_s: float) -> None:
        self._holder = harness.spawn(["unshare", "--net", "sh", "-c", "echo; exec sleep infinity"],
                                     stdout=subprocess.PIPE)
        with self._holder.stdout as ready:
            ready.readline()
        self.enter = ["nsenter", f"--net=/proc/{self._holder.pid}/ns/net"]  # Runs a command as the client.
        ends = [self._add_device(servers, SERVER_END, CLIENT_END),
                self._add_device(self._holder.pid, CLIENT_END, address)]
        if not address.startswith("127."):
            subprocess.run([*self.enter, "ip", "link", "set", "lo", "up"], check=True)
        self._relay = multiprocessing.get_context("fork").Process(target=relay, args=(ends, round_trip_s / 2))
        self._relay.start()
        for end in ends:
            os.close(end)

    def close(self) -> None:
        self._relay.kill()
        self._relay.join()
        self._holder.kill()
        self._holder.wait()

    @staticmethod
    def _add_device(process: int, address: str, peer: str) -> int:
        device, name = os.open("/dev/net/tun", os.O_RDWR), f"delay{os.urandom(4).hex()}"
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", name.encode(), IFF_TUN | IFF_NO_PI))
        subprocess.run(["ip", "link", "set", name, "netns", str(process)], check=True)
        subprocess.run(["nsenter", f"--net=/proc/{process}/ns/net", "sh", "-ec", f"""
            echo 1 >/proc/sys/net/ipv4/conf/{name}/route_localnet
            ip address add {address}/32 dev {name}
            ip link set {name} mtu {MTU} up
            ip route add {peer} dev {name}"""], check=True)
        return device
