"""Throw-away three-node clusters of MinIO and SeaweedFS, from conda-forge's packages.

Call network_namespace.enter() before starting them. Each start function returns the S3 ports.
"""
import os
import shutil
import subprocess
import sys
import time
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path

import harness
import network_namespace
import s3_kit

NODES = 3
START_TIMEOUT_S = 60
LOG_TAIL_LINES = 40
GRPC_PORT_OFFSET = 10_000
PACKAGES = {"minio": "minio-server=2025.01.20.14.49.07", "weed": "seaweedfs=4.18"}
MINIO_SETTINGS = {"MINIO_ROOT_USER": s3_kit.KEY, "MINIO_ROOT_PASSWORD": s3_kit.SECRET, "MINIO_UPDATE": "off",
                  "MINIO_CALLHOME_ENABLE": "off", "MINIO_BROWSER": "off",
                  "MINIO_CI_CD": "on"}  # Allows drives on the root file system.
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "sandstore" / "peers"


def prefix_of(program: str) -> Path:
    return CACHE / PACKAGES[program].replace("=", "-")


def install(programs: Iterable[str] = PACKAGES) -> None:
    """Downloads the packages that are not cached yet."""
    for program in programs:
        package = PACKAGES[program]
        if (prefix_of(program) / "bin" / program).exists():
            continue
        if shutil.which("micromamba") is None:
            sys.exit(f"cannot install {package} from conda-forge: put micromamba on PATH")
        subprocess.run(["micromamba", "create", "--yes", "--quiet", "--prefix", str(prefix_of(program)),
                        "--override-channels", "--channel", "conda-forge", package], check=True, stdout=sys.stderr)


def stop_node(node: harness.Process) -> None:
    if not node.running():
        print(f"{node.name} exited early:", *node.log().splitlines()[-LOG_TAIL_LINES:], sep="\n", file=sys.stderr)
    node.kill()


def start_node(stack: ExitStack, home: Path, program: str, arguments: list[str],
               settings: dict[str, str]) -> harness.Process:
    """The node inherits no environment, so the user's settings and keys do not reach it."""
    environment = {"HOME": str(home), "PATH": os.defpath, "AWS_EC2_METADATA_DISABLED": "true"} | settings
    node = harness.Process(home.name, [prefix_of(program) / "bin" / program, *arguments], f"{home}.log", environment)
    stack.callback(stop_node, node.start())
    return node


def start_minio(stack: ExitStack, folder: Path) -> list[int]:
    """One drive per node, with 2+1 erasure coding. MinIO syncs data and metadata files by default."""
    homes = {harness.free_port(): folder / f"minio-{number}" for number in range(NODES)}
    drives = [f"http://{network_namespace.ADDRESS}:{port}{home}/drive" for port, home in homes.items()]
    for port, home in homes.items():
        (home / "drive").mkdir(parents=True)
        start_node(stack, home, "minio", ["server", f"--address=:{port}", *drives],
                   MINIO_SETTINGS | {"MINIO_STORAGE_CLASS_STANDARD": "EC:1"})

    def writes_all_drives(port: int) -> bool:
        """A node reports itself healthy while it still writes only two of the three fragments."""
        client = s3_kit.S3(port)
        client.ask("PUT", "probe")
        key = f"probe/{time.monotonic_ns()}"  # An earlier probe may have been healed since.
        return (client.ask("PUT", key, None, b"probe").status == 200
                and all((home / "drive" / key / "xl.meta").exists() for home in homes.values()))

    harness.wait_until("MinIO writes to all drives", lambda: all(map(writes_all_drives, homes)), START_TIMEOUT_S)
    return list(homes)


def seaweedfs_ports(stack: ExitStack, role: str) -> list[int]:
    """Returns a port for each node. Its gRPC port also names a socket in /tmp, which other namespaces share."""
    ports: list[int] = []
    while len(ports) < NODES:
        grpc_port = harness.free_port()
        path = Path(f"/tmp/seaweedfs-{role}-grpc-{grpc_port}.sock")
        if not path.exists() and harness.claim_port(grpc_port - GRPC_PORT_OFFSET):
            stack.callback(path.unlink, missing_ok=True)
            ports.append(grpc_port - GRPC_PORT_OFFSET)
    return ports


def start_seaweedfs(stack: ExitStack, folder: Path) -> list[int]:
    """Each node is a master, a volume server, a filer and an S3 gateway. Objects have three replicas."""
    ports = {role: seaweedfs_ports(stack, role) for role in ("master", "volume", "filer", "s3")}
    masters = [f"127.0.0.1:{port}" for port in ports["master"]]
    nodes = []
    for number in range(NODES):
        home = folder / f"seaweedfs-{number}"
        (home / "volumes").mkdir(parents=True)
        # Version 4.18 does not sync an S3 PUT, even after `fs.configure -fsync`. With this attribute the kernel syncs
        # each write to a volume. Volume indexes and the filer's metadata stay unsynced.
        subprocess.run(["chattr", "+S", str(home / "volumes")], check=True)
        nodes.append(start_node(stack, home, "weed", [
            "-logtostderr", "server", "-ip=127.0.0.1", *(f"-{role}.port={ports[role][number]}" for role in ports),
            f"-master.dir={home}", f"-master.peers={','.join(masters)}", "-master.defaultReplication=002",
            "-master.telemetry=false", f"-dir={home}/volumes", f"-volume.dir.idx={home}", "-volume.max=100",
            "-filer", f"-filer.localSocket={home}/filer.sock",
            "-s3", "-s3.port.iceberg=0", f"-s3.localSocket={home}/s3.sock",
        ], {"AWS_ACCESS_KEY_ID": s3_kit.KEY, "AWS_SECRET_ACCESS_KEY": s3_kit.SECRET}))

    def serves_s3() -> bool:
        """A filer exits if it learns of another one that does not listen yet."""
        for node in nodes:
            if not node.running():
                node.start()
        return all(s3_kit.S3(port).ask("GET", "").status == 200 for port in ports["s3"])

    harness.wait_until("SeaweedFS serves S3", serves_s3, START_TIMEOUT_S)
    harness.wait_until("SeaweedFS can place three replicas",
                       lambda: b'"fid"' in harness.http_get(f"http://{masters[0]}/dir/assign")[1], START_TIMEOUT_S)
    return ports["s3"]
