"""Builds the images that the simulated clouds need."""
import os
import subprocess
from collections.abc import Mapping

from clouds_tool import settings as all_settings
from clouds_tool.docker import has_image, run
from clouds_tool.settings import DEPLOY, ROOT

GATEWAY_IMAGE = "sandstore-gateway:local"


def build_gateway() -> None:
    build(GATEWAY_IMAGE, str(DEPLOY / "gateway"))


def build_worker(settings: Mapping[str, str]) -> None:
    """The default image follows the sources. An existing image with another name is the user's, and is kept."""
    image = settings["WORKER_IMAGE"]
    if image == all_settings.defaults()["WORKER_IMAGE"] or not has_image(image):
        build(image, str(ROOT / "workers"))


def build(image: str, context: str) -> None:
    if not has_image(image):
        print(f"Building {image}", flush=True)
    run("docker", "build", "--force-rm", "--tag", image, context, timeout_s=None)


def build_sandstore(settings: Mapping[str, str]) -> None:
    """Compiling takes long, so an existing image is kept if it is recent enough to serve the workers."""
    image = settings["SANDSTORE_IMAGE"]
    if not has_image(image):
        print(f"Building {image}; this takes about 10 minutes on 2 cores", flush=True)
        environment = {**os.environ, "SANDSTORE_IMAGE": image}
        if subprocess.run([ROOT / "scripts/image", "build"], env=environment, check=False).returncode != 0:
            raise OSError(f"cannot build {image}; the build's output is above")
    if "--etcd-api-listen" not in run("docker", "run", "--rm", "--network=none", image, "node", "--help"):
        raise OSError(f"the image {image} has no etcd API, which the workers need. Rebuild it with `make image`.")
