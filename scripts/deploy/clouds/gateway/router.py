"""Configures the container's network stack: addresses, firewall rules, bandwidth limits and netem."""
import json
import re
import socket
import subprocess
from collections.abc import Mapping

from link_state import CLOUDS, LINKS, Condition

ROUTER_HOST, OWN_HOST, CONTROL_PLANE_HOST = 1, 2, 10  # The last byte of their addresses, as in compose.yaml.
RAFT_PORT = 8080
UNLIMITED_MBIT = 30000
NETEM_PACKETS_MAX = 65536


def run(command: str, text: str | None = None) -> str:
    """Returns the command's output. Raises OSError if it fails."""
    done = subprocess.run(command.split(), input=text, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise OSError(f"{command} failed: {done.stderr.strip()}")
    return done.stdout


def has_netem() -> bool:
    try:
        run("tc qdisc add dev lo root netem delay 1ms")
    except OSError:
        return False
    run("tc qdisc del dev lo root")
    return True


def announce(device: str, address: str) -> None:
    """Sends a gratuitous ARP request, because a recreated gateway may have a new MAC address."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as link:
        link.bind((device, 0))
        mac, ip = link.getsockname()[4], socket.inet_aton(address)
        link.send(b"\xff" * 6 + mac + bytes.fromhex("0806 0001 0800 06 04 0001") + mac + ip + bytes(6) + ip)


class Router:
    """Forwards between the three clouds and nowhere else. Every method raises OSError if the kernel refuses."""

    def __init__(self, subnet: str, netem: bool) -> None:
        self._subnet, self._netem = subnet, netem
        devices = {address["local"]: device["ifname"] for device in json.loads(run("ip -4 -json address"))
                   for address in device["addr_info"]}
        self._devices = {cloud: devices[self._address(cloud, OWN_HOST)] for cloud in CLOUDS}
        self._install_counters()
        run("ip route flush exact 0.0.0.0/0")
        for cloud, device in self._devices.items():
            run(f"ip address add {self._address(cloud, ROUTER_HOST)}/24 dev {device}")
            announce(device, self._address(cloud, ROUTER_HOST))
            run(f"tc qdisc add dev {device} root handle 1: htb")

    def _address(self, cloud: str, host: int) -> str:
        return f"{self._subnet}.{CLOUDS.index(cloud) + 1}.{host}"

    def _match(self, link: str) -> str:
        source, target = link.split(">")
        return f"-i {self._devices[source]} -o {self._devices[target]}"

    def _install_counters(self) -> None:
        """Rules without a target only count. They are never replaced, so the counters survive apply()."""
        rules = ["*filter", ":FORWARD DROP", ":links -"]
        for link in LINKS:
            source, target = (self._address(cloud, CONTROL_PLANE_HOST) for cloud in link.split(">"))
            rules += [f"-A FORWARD {self._match(link)} -m comment --comment packets:{link}",
                      f"-A FORWARD -s {source} -d {target} -p tcp -m multiport --ports {RAFT_PORT} "
                      f"-m comment --comment raft_packets:{link}"]
        run("iptables-restore --noflush", "\n".join([*rules, "-A FORWARD -j links", "COMMIT", ""]))

    def apply(self, conditions: Mapping[str, Condition]) -> None:
        rules, shaping = ["*filter", ":links -"], []
        for queue, link in enumerate(LINKS):
            condition, device, number = conditions[link], self._devices[link.split(">")[1]], queue + 1
            mbit = condition.bandwidth_mbit or UNLIMITED_MBIT
            burst_bytes = max(1600, round(mbit * 125))  # One millisecond of traffic.
            shaping.append(f"class replace dev {device} parent 1: classid 1:{number} htb rate {mbit * 1e6:.0f}bit "
                           f"burst {burst_bytes} cburst {burst_bytes} quantum 65536")
            if self._netem:
                # With a rate, netem keeps the order of packets despite jitter.
                shaping.append(f"qdisc replace dev {device} parent 1:{number} handle 1{number}: netem "
                               f"limit {NETEM_PACKETS_MAX} delay {condition.latency_ms * 500:.0f}us "
                               f"{condition.jitter_ms * 500:.0f}us loss {condition.loss_percent:f}% "
                               f"rate {UNLIMITED_MBIT}mbit")
            if condition.cut:
                verdict = "DROP"
            elif not self._netem and (condition.latency_ms or condition.jitter_ms or condition.loss_percent):
                verdict = f"NFQUEUE --queue-num {queue}"
            else:
                verdict = "ACCEPT"
            rules += [f"-A links {self._match(link)} -j CLASSIFY --set-class 1:{number}",
                      f"-A links {self._match(link)} -j {verdict}"]
        run("tc -batch -", "\n".join([*shaping, ""]))
        run("iptables-restore --noflush", "\n".join([*rules, "COMMIT", ""]))

    def counters(self) -> dict[str, dict[str, int]]:
        """Returns `packets` and `raft_packets` for each link, including those that a fault dropped."""
        found: dict[str, dict[str, int]] = {link: {} for link in LINKS}
        pattern = r'^\[(\d+):\d+\] .*--comment "?(\w+):(\w+>\w+)'
        for packets, name, link in re.findall(pattern, run("iptables-save --counters -t filter"), re.MULTILINE):
            found[link][name] = int(packets)
        return found
