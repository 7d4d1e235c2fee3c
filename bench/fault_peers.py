"""MinIO and etcd as systems for bench/faults, with their default redundancy and timers."""
import os

import s3_kit
import s3_peers
from held_faults.clients import retry
from held_faults.connection import ETCD_PORT, S3_PORT, RequestError
from held_faults.stores import EtcdKeys, Store, object_stores
from held_faults.system import Node, System


class Minio(System):
    """Four nodes of one drive use 2+2 erasure coding, and write while three are up."""

    size = 4
    peer_port, ready_port, ready_path = S3_PORT, S3_PORT, "/minio/health/ready"

    def command(self, node: Node) -> list[str]:
        settings = s3_peers.MINIO_SETTINGS | {"HOME": f"{node.disk.path}-home", "AWS_EC2_METADATA_DISABLED": "true"}
        return ["env", "-i", *(f"{name}={value}" for name, value in settings.items()),
                str(s3_peers.prefix_of("minio") / "bin/minio"), "server", f"--address=:{S3_PORT}",
                *(f"http://{peer.host.address}:{S3_PORT}{peer.disk.path}/drive" for peer in self.nodes)]

    def stores(self) -> list[Store]:
        return object_stores()

    def create(self, store: Store) -> None:
        super().create(store)
        retry("MinIO writes to all drives", self.probe_drives)

    def probe_drives(self) -> None:
        """A new node reports itself ready before it has connected to all drives."""
        for node in self.nodes:
            connection, key = node.connect(S3_PORT), f"probe/{os.urandom(8).hex()}"
            for path in ("probe", key):
                target, headers = s3_kit.S3(S3_PORT).head_of("PUT", path)
                connection.exchange("PUT", target, b"", headers)
            if not all((peer.disk.path / "drive" / key / "xl.meta").exists() for peer in self.nodes):
                raise RequestError(f"{node.name} skips a drive")

    def assign_roles(self) -> list[Node]:
        return self.nodes


class Etcd(System):
    size = 3
    peer_port, ready_port, ready_path = 2380, ETCD_PORT, "/health"

    def command(self, node: Node) -> list[str]:
        peers = {peer.name: f"http://{peer.host.address}:{self.peer_port}" for peer in self.nodes}
        clients = f"http://{node.host.address}:{ETCD_PORT}"
        return ["env", "-i", f"PATH={os.environ['PATH']}", "etcd", f"--name={node.name}",
                f"--data-dir={node.disk.path}/data", "--pre-vote=true",  # The default from version 3.5.
                f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}",
                f"--listen-peer-urls={peers[node.name]}", f"--initial-advertise-peer-urls={peers[node.name]}",
                f"--initial-cluster={','.join(f'{name}={url}' for name, url in peers.items())}"]

    def stores(self) -> list[Store]:
        return [EtcdKeys()]

    def assign_roles(self) -> list[Node]:
        def follows(node: Node) -> bool:
            status = node.connect(ETCD_PORT).call("POST", "/v3/maintenance/status", {})
            return bool(status["leader"] != status["header"]["member_id"])
        return sorted(self.nodes, key=follows)
