"""Sandstore with every interface, on the ports of the manual."""
import json
import re

import harness
import s3_kit

from held_faults.clients import retry
from held_faults.connection import ETCD_PORT, FAILURES, HTTP_PORT, S3_PORT, SEARCH_PORT, RequestError
from held_faults.stores import CommandLine, Documents, EtcdKeys, Mount, Objects, Store, Tables, object_stores
from held_faults.system import Node, System

CLIENTS = ("cli", "mount", "s3-inline", "s3-chunked", "s3-coded", "tables", "etcd", "search")
BALLAST_BYTES, BALLAST_ROWS_MAX, BALLAST_REFUSALS = (500_000, 10_000), 400, 8


def findings_of(body: bytes) -> list[str]:
    findings = json.loads(body).get("problems", []) if body.startswith(b"{") else []
    return [f"{finding['kind']} {finding.get('node', '')}: {finding['message']} Remedy: {finding['advice']}"
            for finding in findings]


class Sandstore(System):
    size = 4  # 2+1 erasure coding needs three nodes that are up.
    peer_port, ready_port, ready_path = 8080, HTTP_PORT, "/readyz"

    @property
    def servers(self) -> str:
        return ",".join(f"{node.host.address}:{self.peer_port}" for node in self.nodes)

    def command(self, node: Node) -> list[str]:
        ports = {"listen": self.peer_port, "http-listen": HTTP_PORT, "s3-listen": S3_PORT,
                 "search-listen": SEARCH_PORT, "etcd-api-listen": ETCD_PORT}
        flags = {name: f"{node.host.address}:{port}" for name, port in ports.items()} | {
            "node-id": node.name, "data-dir": f"{node.disk.path}/data", "insecure": "true", "debug-faults": "true",
            "peers": ",".join(f"{peer.name}={peer.host.address}:{self.peer_port}" for peer in self.nodes),
            "root-access-key": s3_kit.KEY, "root-secret-key": s3_kit.SECRET,
            "s3-cache": "0",  # The few objects would all be cached, and reads would reach no replica.
            "s3-reclaim-delay": "10s"}  # It also makes the lifecycle sweep run while the fault lasts.
        if node.chunk_disks:
            flags["chunk-dirs"] = ",".join(str(disk.path) for disk in node.chunk_disks)
        flags |= dict(flag.split("=", 1) for flag in self.scenario.node_flags)
        return [harness.SANDSTORE, "node", *(f"--{name}={value}" for name, value in flags.items())]

    def administer(self, *arguments: str) -> str:
        def attempt() -> str:
            done = harness.run([harness.SANDSTORE, *arguments, f"--servers={self.servers}"], text=True)
            if done.returncode != 0:
                raise RequestError(done.stderr)
            return str(done.stdout)
        return retry(f"sandstore {' '.join(arguments)} succeeds", attempt)

    def stores(self) -> list[Store]:
        return [CommandLine(self.servers), Mount(self.folder / "mount"), *object_stores(), Tables(), EtcdKeys(),
                Documents()]

    def create(self, store: Store) -> None:
        super().create(store)
        if isinstance(store, Objects) and store.name == "s3-coded":
            for bucket in store.buckets:
                self.administer("s3", "redundancy", f"s3://{bucket}", "--coding=2+1")
        if isinstance(store, Mount):
            store.path.mkdir()
            self.administer("fs", "mkdir", "-p", "/mounted")
            command = [harness.SANDSTORE, "mount", "-f", "--guard=false", f"{self.servers}:/mounted", store.path]
            self.processes.append(harness.Process("mount", command, self.logs / "mount.log").start())
            harness.wait_until("the file system is mounted", store.path.is_mount)

    def assign_roles(self) -> list[Node]:
        """The leader leads the root group and the etcd keyspace. The first two followers replicate both."""
        def attempt() -> list[Node]:
            groups = json.loads(self.administer("cluster", "groups", "--json"))
            keyspace = next((group for group in groups if group.get("table") == "etcd.keyspace"), groups[0])
            if not (leader := keyspace["leader"]):
                raise RequestError("the etcd keyspace has no leader")
            if groups[0]["leader"] != leader:
                self.administer("cluster", "transfer", leader)
            members = {replica["node"] for replica in keyspace["replicas"]}
            return sorted(self.nodes, key=lambda node: (node.name != leader, node.name not in members))
        return retry("one node leads the root group and the etcd keyspace", attempt)

    def exhaust_logs(self) -> None:
        tables, connection = Tables(), self.nodes[0].connect(HTTP_PORT)
        for size in BALLAST_BYTES:
            tables.value_bytes, refusals = size, 0
            for number in range(BALLAST_ROWS_MAX):
                try:
                    tables.put(connection, f"ballast-{size}-{number}")
                    refusals = 0
                except RequestError:
                    refusals += 1
                except FAILURES:
                    return  # The clients show whether the cluster still serves.
                if refusals == BALLAST_REFUSALS:
                    break

    def led_by(self, node: Node) -> list[str]:
        table = self.administer("cluster", "groups")
        (self.logs / "groups-before.txt").write_text(table)
        return [re.sub(r"^table |\.[0-9a-f]{16}$| of index \w+", "", content)
                for content, leader in re.findall(r"^ *\d+  (.+?)  +(\S+)", table, re.M) if leader == node.name]

    def complaints(self, node: Node) -> list[str]:
        try:
            status, body = node.connect(HTTP_PORT).exchange("GET", "/health")
        except FAILURES:
            return []
        lines = body.decode().splitlines()
        return findings_of(body) or [f"{status} {line}" for line in lines if status != 200 or "warning" in line]

    def diagnose(self, node: Node) -> list[str]:
        try:
            body = node.connect(HTTP_PORT).exchange("GET", "/status")[1]
        except FAILURES as error:
            return [f"/status of {node.name}: {error!r}"]
        (self.logs / "status-during.json").write_bytes(body)
        return [f"finding: {finding}" for finding in findings_of(body)]
