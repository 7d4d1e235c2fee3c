"""Ports for `sandstore demo`."""
import json

from harness import SANDSTORE, claim_port, free_port, run

NODES = 3


def consecutive_ports(count=NODES):
    while True:
        first = free_port()
        if all(claim_port(first + i) for i in range(1, count)):
            return first


def gateway_port_flags():
    """Without these flags, two demos that start at the same time choose the same ports."""
    modules = json.loads(run([SANDSTORE, "version", "--json"]).stdout)["modules"]
    names = ["s3-port", "etcd-api-port"] if modules["TLS"] == "on" else []
    names += ["search-port"] if modules["SEARCH"] == "on" else []
    return [f"--{name}={consecutive_ports()}" for name in names]
