"""The nine containers and three networks, as one object."""
import ipaddress
import json
import os
import random
import re
import socket
import struct
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from clouds_tool.docker import COMMAND_TIMEOUT_S, run, wait_until
from clouds_tool.images import GATEWAY_IMAGE
from clouds_tool.settings import DEPLOY, PORTS, ROOT, read

CLOUDS = ("aws", "gcp", "azure")
CONTROL_PLANE = ("cp-aws-1", "cp-gcp-1", "cp-azure-1")
WORKERS = ("worker-aws-1", "worker-aws-2", "worker-gcp-1", "worker-azure-1")
SERVICES = ("gateway", "minio", *CONTROL_PLANE, *WORKERS)
BUCKET = "pipeline-data"
START_TIMEOUT_S = 240
STOP_TIMEOUT_S = 10


def cloud_of(service: str) -> str | None:
    """None for the gateway and the object store."""
    return service.split("-")[1] if "-" in service else None


def health_of(container: Mapping[str, Any]) -> str:
    """healthy, starting or unhealthy for a running container; otherwise its state, such as exited."""
    state = container["State"]
    return str(state["Health"]["Status"] if state["Status"] == "running" else state["Status"])


def host_routes() -> list[tuple[str, ipaddress.IPv4Network]]:
    """The device and destination of this machine's IPv4 routes; empty on systems other than Linux."""
    table = Path("/proc/net/route")
    routes = []
    for fields in (line.split() for line in table.read_text().splitlines()[1:]) if table.exists() else ():
        address, mask = (socket.inet_ntoa(struct.pack("=I", int(fields[index], 16))) for index in (1, 7))
        routes.append((fields[0], ipaddress.IPv4Network(f"{address}/{mask}")))
    return routes


def conflicting_route(subnet: str) -> str | None:
    """Describes a route into the clouds' addresses. Routes that cover a whole /8 or more are only fallbacks."""
    networks = [ipaddress.IPv4Network(f"{subnet}.{index + 1}.0/24") for index in range(len(CLOUDS))]
    return next((f"{route} on {device}" for device, route in host_routes()
                 if route.prefixlen > 8 and any(route.overlaps(network) for network in networks)), None)


def private_settings(purpose: str) -> dict[str, str]:
    """The user's settings with other names, addresses and ports, so that a test does not disturb `make sim-up`."""
    subnets = [f"10.{second}" for second in range(111, 251)]
    random.shuffle(subnets)
    subnet = next((subnet for subnet in subnets if not conflicting_route(subnet)), subnets[0])
    return {**read(os.environ), **dict.fromkeys(PORTS, "0"), "SIM_PREFIX": f"{purpose}-", "SIM_SUBNET": subnet}


class Environment:
    """Every method raises OSError if Docker or a container refuses."""

    def __init__(self, settings: Mapping[str, str], overlays: Sequence[str] = ()) -> None:
        """`overlays` are further Compose files in scripts/deploy/clouds; `settings` may hold their variables too."""
        self.settings = dict(settings)
        self.project = f"{settings['SIM_PREFIX']}sandstore-clouds"
        self._label = f"com.docker.compose.project={self.project}"
        self._files = ["compose.yaml", *(["minio.yaml"] if settings["MINIO_IMAGE"] else []), *overlays]

    def name(self, service: str) -> str:
        """The name of a service's container."""
        return self.settings["SIM_PREFIX"] + service

    def compose_command(self) -> list[str]:
        """Run it with variables()."""
        tool = run(str(ROOT / "scripts/compose"), "command", environment={**os.environ, "DEPLOY": ""}).split()
        return [*tool, "--project-name", self.project, "--project-directory", str(ROOT),
                *(f"--file={DEPLOY / name}" for name in self._files)]

    def variables(self) -> dict[str, str]:
        port = self.settings["SIM_S3_PORT"]
        return {**os.environ, **self.settings, "SIM_S3_ADVERTISE": "" if port == "0" else f":{port}"}

    def _ids(self, *listing: str) -> list[str]:
        return run("docker", *listing, "--quiet", "--filter", f"label={self._label}").split()

    def containers(self) -> dict[str, Any]:
        """The output of `docker inspect` for each service that has a container, running or not."""
        ids = self._ids("ps", "--all", "--filter", "label=com.docker.compose.oneoff=False")
        found = json.loads(run("docker", "inspect", *ids)) if ids else []
        return {container["Config"]["Labels"]["com.docker.compose.service"]: container for container in found}

    def running(self) -> list[str]:
        found = run("docker", "ps", "--filter", f"label={self._label}", "--filter", "status=running", "--format",
                    '{{.Label "com.docker.compose.service"}}').split()
        return [service for service in SERVICES if service in found]

    def up(self, services: Sequence[str] = SERVICES) -> None:
        """Starts the services, or applies changed settings to them, and waits until they are healthy."""
        networks = self._ids("network", "ls")
        subnet = self.settings["SIM_SUBNET"]
        if not networks and (route := conflicting_route(subnet)):
            raise OSError(f"SIM_SUBNET={subnet} overlaps this machine's route to {route}. Choose another SIM_SUBNET.")
        if networks and f'"{subnet}.' not in run("docker", "network", "inspect", *networks):
            self.down()  # Compose does not change an existing network.
        try:
            run(*self.compose_command(), "up", "--detach", *services, timeout_s=START_TIMEOUT_S,
                environment=self.variables())
        except OSError as error:
            raise OSError("\n".join([str(error).splitlines()[-1], *self._diagnosis(services)])) from None
        self.wait_until_healthy(services)

    def wait_until_healthy(self, services: Sequence[str] = SERVICES) -> None:
        def healthy() -> bool:
            found = run("docker", "ps", "--filter", f"label={self._label}", "--filter", "health=healthy", "--filter",
                        "status=running", "--format={{.Names}}").split()
            return all(self.name(service) in found for service in services)

        try:
            wait_until("all containers are healthy", healthy)
        except TimeoutError as error:
            raise OSError("\n".join([str(error), *self._diagnosis(services)])) from None

    def _diagnosis(self, services: Sequence[str]) -> list[str]:
        """The last output of each container that was started and is not healthy."""
        lines = []
        for service, container in self.containers().items():
            if service in services and health_of(container) not in ("healthy", "created"):
                checks = container["State"].get("Health", {}).get("Log") or []
                lines += [f"--- {service} is {health_of(container)}:", self.logs(service),
                          *(f"health check: {check['Output'].strip()}" for check in checks[-1:])]
        return lines

    def logs(self, service: str, lines: int = 15) -> str:
        return run("sh", "-c", 'docker logs --tail "$0" "$1" 2>&1', str(lines), self.name(service)).strip()

    def down(self, volumes: bool = False) -> None:
        """Finds everything by its label, so that it works whatever the settings were at the start."""
        running = self.running()
        # Workers stop first, while they can still release their leases.
        for group in (WORKERS, ("gateway", "minio", *CONTROL_PLANE)):
            if names := [self.name(service) for service in group if service in running]:
                run("docker", "stop", "-t", str(STOP_TIMEOUT_S), *names)
        if ids := self._ids("ps", "--all"):
            run("docker", "rm", "--force", "--volumes", *ids)
        for kind in ("network", "volume") if volumes else ("network",):
            if ids := self._ids(kind, "ls"):
                run("docker", kind, "rm", *ids)

    def execute(self, service: str, *command: str, text: str = "", timeout_s: float = COMMAND_TIMEOUT_S) -> str:
        """Runs a command in a container and returns its output."""
        return run("docker", "exec", "--interactive", self.name(service), *command, text=text, timeout_s=timeout_s)

    def ping_command(self, source: str, target: str, *options: str) -> list[str]:
        """Only the gateway's image has ping, so it runs in a temporary container that shares the source's network."""
        return ["docker", "run", "--rm", "--init", "--label", self._label, "--label", "com.docker.compose.oneoff=True",
                "--network", f"container:{self.name(source)}", "--entrypoint=ping", GATEWAY_IMAGE, *options, target]

    def round_trips_ms(self, source: str, target: str, count: int = 5) -> list[float]:
        """The time of each ping that was answered."""
        try:
            output = run(*self.ping_command(source, target, "-n", f"-c{count}", "-i0.1", "-W1"))
        except OSError as error:
            if "100% packet loss" not in str(error):
                raise
            return []
        return [float(time_ms) for time_ms in re.findall(r"time=([\d.]+) ms", output)]

    def raft_views(self) -> dict[str, Any]:
        """The Raft status that each running control-plane node reports about itself."""
        views = {}
        for node in CONTROL_PLANE:
            try:
                status = json.loads(self.execute(node, "sandstore", "status", "--json", "--timeout=2s"))
            except OSError:
                continue
            views[node] = next(entry for entry in status["nodes"] if entry["id"] == node)
        return views

    def leader(self) -> str | None:
        """The leader of the root Raft group. A deposed leader that is cut off has a lower term."""
        leaders = [(view["term"], node) for node, view in self.raft_views().items() if view.get("role") == "leader"]
        return max(leaders)[1] if leaders else None
