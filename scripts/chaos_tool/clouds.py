"""The cluster of scripts/chaos --clouds: the gateway and the three control-plane nodes of the simulated clouds.

The clients run on the host and reach every node directly, so they also send requests to a leader that is cut off.
"""
import os
import shutil
from collections.abc import Mapping, Sequence

from clouds_tool import images, settings
from clouds_tool.docker import has_image, run
from clouds_tool.environment import CONTROL_PLANE, Environment, cloud_of, private_settings
from clouds_tool.faults import Faults


class CloudsCluster:
    mode = "clouds"

    def __init__(self, folder: str) -> None:
        """Raises RuntimeError if a setting is invalid or the image is missing."""
        values = private_settings("chaos")
        try:
            settings.validate(values)
        except settings.SettingsError as error:
            raise RuntimeError(str(error)) from None
        self._image, self._subnet = values["SANDSTORE_IMAGE"], values["SIM_SUBNET"]
        if not has_image(self._image):
            raise RuntimeError(f"Docker has no image {self._image}: run `make image`, or set SANDSTORE_IMAGE")
        self._logs = os.path.join(os.path.abspath(folder), "container-logs")
        peers = ",".join(f"{node}={self.host_address(node)}" for node in CONTROL_PLANE)
        self._environment = Environment({**values, "CHAOS_LOGS": self._logs, "CHAOS_PEERS": peers}, ["chaos.yaml"])
        self._faults = Faults(self._environment)

    def start(self) -> None:
        self.close()  # A run that was killed leaves its containers behind.
        images.build_gateway()
        shutil.rmtree(self._logs, ignore_errors=True)
        os.makedirs(self._logs)
        os.chmod(self._logs, 0o777)  # The nodes run as another user.
        self._environment.up(["gateway", *CONTROL_PLANE])

    def close(self) -> None:
        self._environment.down(volumes=True)

    def names(self) -> list[str]:
        return list(CONTROL_PLANE)

    def _ip(self, node: str) -> str:
        return f"{self._subnet}.{CONTROL_PLANE.index(node) + 1}.10"

    def host_address(self, node: str) -> str:
        return f"{self._ip(node)}:8080"

    def http_address(self, node: str) -> str:
        return f"{self._ip(node)}:9400"

    def log_paths(self) -> dict[str, str]:
        return {node: os.path.join(self._logs, f"{node}.log") for node in CONTROL_PLANE}

    def describe(self) -> str:
        return f"project {self._environment.project}, image {self._image}, " + ", ".join(
            f"{node} at {self.host_address(node)}" for node in CONTROL_PLANE)

    def healthy(self, node: str) -> bool:
        return node in self._environment.running()

    def kill(self, node: str) -> None:
        run("docker", "kill", self._environment.name(node))

    def restart(self, node: str) -> None:
        run("docker", "start", self._environment.name(node))

    def pause(self, node: str) -> None:
        run("docker", "pause", self._environment.name(node))

    def resume(self, node: str) -> None:
        run("docker", "unpause", self._environment.name(node))

    def add_fault(self, name: str, pairs: Sequence[tuple[str, str]], condition: Mapping[str, float]) -> None:
        """`pairs` are (sending node, receiving node)."""
        self._faults.add(name, [f"{cloud_of(source)}>{cloud_of(target)}" for source, target in pairs], condition)

    def remove_fault(self, name: str) -> None:
        self._faults.remove(name)

    def heal(self) -> list[str]:
        """Returns what could not be healed."""
        try:
            if self._environment.containers():
                self._faults.heal()
        except OSError as error:
            return [str(error)]
        return []

    def unhealed(self) -> list[str]:
        running = self._environment.running()
        return [*(f"{node} is not running" for node in CONTROL_PLANE if node not in running),
                *(f"the gateway still has the fault {name}" for name in self._faults.status()["faults"])]
