"""Cuts, slows, kills and heals clouds. The gateway keeps the network faults; see its server.py for the protocol."""
import itertools
import json
from collections.abc import Mapping, Sequence
from typing import Any

from clouds_tool.docker import run, wait_until
from clouds_tool.environment import CLOUDS, Environment, cloud_of

CONTROL = ("python3", "-BS", "/usr/local/lib/gateway/control.py")
ALL_LINKS = [f"{source}>{target}" for source, target in itertools.permutations(CLOUDS, 2)]


def links_of(cloud: str, direction: str = "both") -> list[str]:
    """`direction` is both, in (towards the cloud) or out."""
    return [link for link in ALL_LINKS if (direction != "in" and link.startswith(f"{cloud}>"))
            or (direction != "out" and link.endswith(f">{cloud}"))]


class Faults:
    """Every method raises OSError if Docker or the gateway refuses."""

    def __init__(self, environment: Environment) -> None:
        self._environment = environment

    def _request(self, **request: object) -> Any:
        response = json.loads(self._environment.execute("gateway", *CONTROL, json.dumps(request)))
        if "error" in response:
            raise OSError(f"the gateway refused the change: {response['error']}")
        return response

    def status(self) -> Any:
        """The delay `method`, the active `faults` by name, and the condition and packet counts of the `links`."""
        return self._request()

    def add(self, name: str, links: Sequence[str], condition: Mapping[str, float], for_s: float | None = None) -> None:
        """Adds `condition` to that of the links, replacing a fault of the same name. It expires after `for_s`."""
        self._request(add={name: {"links": links, "condition": condition, "for_s": for_s}})

    def remove(self, *names: str) -> None:
        self._request(remove=names)

    def cut(self, cloud: str, direction: str = "both", for_s: float | None = None) -> None:
        self.add(f"cut {cloud}", links_of(cloud, direction), {"cut": True}, for_s)

    def slow(self, cloud: str, condition: Mapping[str, float], for_s: float | None = None) -> None:
        self.add(f"slow {cloud}", links_of(cloud), condition, for_s)

    def kill(self, cloud: str) -> None:
        """Sends SIGKILL to the cloud's containers. Their volumes are kept."""
        if services := [service for service in self._environment.running() if cloud_of(service) == cloud]:
            run("docker", "kill", *map(self._environment.name, services))

    def heal(self, cloud: str | None = None) -> None:
        """Removes the faults of one cloud, or all faults, and starts stopped containers. Does not wait for health."""
        for service, container in sorted(self._environment.containers().items()):
            if cloud is None or cloud_of(service) == cloud:
                if action := {"exited": "start", "paused": "unpause"}.get(container["State"]["Status"]):
                    run("docker", action, self._environment.name(service))
        active = wait_until("the gateway responds", self.status, 30)["faults"]
        if names := [name for name in active if cloud is None or cloud in name.split()]:
            self.remove(*names)
