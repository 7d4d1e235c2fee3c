"""Confines a benchmark and the servers that it starts to a network with only a loopback interface."""
import os
import subprocess
import sys

ENTERED = "BENCH_IN_NETWORK_NAMESPACE"
ADDRESS = "192.0.2.1"  # Also on the loopback interface: in a container, MinIO needs peers outside 127.0.0.0/8.


def enter() -> None:
    """Executes the running script again in a new network namespace, where this call returns."""
    if os.environ.get(ENTERED) != str(os.getpid()):
        user = [] if os.geteuid() == 0 else ["--map-root-user"]
        environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        os.execvpe("unshare", ["unshare", "--net", *user, sys.executable, *sys.argv],
                   environment | {ENTERED: str(os.getpid())})
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", f"{ADDRESS}/32", "dev", "lo"], check=True)
