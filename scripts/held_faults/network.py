"""A bridge in the scenario's namespace, where the clients run, and a network namespace on it for each node."""
import contextlib
from collections.abc import Iterator
from pathlib import Path

from held_faults.namespaces import execute

SUBNET = "192.0.2"


def create_bridge() -> None:
    execute("ip", "link", "add", "switch", "up", "type", "bridge")
    execute("ip", "address", "add", f"{SUBNET}.100/24", "dev", "switch")


class Host:
    """A command runs on this host if `prefix` precedes it."""

    def __init__(self, number: int, folder: Path) -> None:
        self.address = f"{SUBNET}.{number}"
        namespace = folder / f"network-{number}"
        namespace.touch()
        self.prefix = ["nsenter", f"--net={namespace}"]
        execute("unshare", f"--net={namespace}", "ip", "link", "set", "lo", "up")
        execute("ip", "link", "add", f"port{number}", "up", "master", "switch", "type", "veth",
                "peer", "name", "eth0", "netns", namespace)
        execute(*self.prefix, "ip", "address", "add", f"{self.address}/24", "dev", "eth0")
        execute(*self.prefix, "ip", "link", "set", "eth0", "up")

    @contextlib.contextmanager
    def dropping(self, **matches: str) -> Iterator[None]:
        """Silently drops the packets that match an nftables expression, at the hook `input` or `output`."""
        rules = ["add table inet fault"]
        for hook, match in matches.items():
            rules += [f"add chain inet fault {hook} {{ type filter hook {hook} priority 0; }}",
                      f"add rule inet fault {hook} {match} drop"]
        execute(*self.prefix, "nft", "; ".join(rules))
        yield
        execute(*self.prefix, "nft", "delete table inet fault")
