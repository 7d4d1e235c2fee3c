"""What the tests of the running clouds share. They use the environment that `make sim-up` started."""
import base64
import json
import os
import signal
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))
from clouds_tool import settings
from clouds_tool.docker import run, wait_until
from clouds_tool.environment import Environment
from clouds_tool.faults import Faults

environment = Environment(settings.read(os.environ))
faults = Faults(environment)

POST = """
import sys, urllib.request
print(urllib.request.urlopen(sys.argv[1], sys.argv[2].encode(), timeout=5).read().decode())
"""


def clouds(*arguments):
    """Runs scripts/clouds and returns its output."""
    return run(str(ROOT / "scripts/clouds"), *arguments)


def etcd(cloud, path, **fields):
    """Sends a request from a cloud's worker to the etcd API of the same cloud."""
    body = json.dumps({name: base64.b64encode(value.encode()).decode() for name, value in fields.items()})
    url = f"http://cp-{cloud}-1:2379/v3/kv/{path}"
    return json.loads(environment.execute(f"worker-{cloud}-1", "python3", "-c", POST, url, body))


def put(cloud, key, value):
    wait_until(f"{cloud} commits {key}", lambda: etcd(cloud, "put", key=key, value=value))


def get(cloud, key):
    rows = wait_until(f"{cloud} reads {key}", lambda: etcd(cloud, "range", key=key)).get("kvs")
    return base64.b64decode(rows[0]["value"]).decode() if rows else None


def heal():
    faults.heal()
    environment.wait_until_healthy()


def main():
    """Runs the module's tests, and heals the clouds however they end."""
    try:
        if not environment.running():
            sys.exit("The clouds are not running. Start them with: make sim-up")
        if active := faults.status()["faults"]:
            sys.exit(f"Faults are active ({', '.join(active)}). Remove them with: scripts/clouds heal")
        environment.wait_until_healthy()
    except OSError as error:
        sys.exit(f"The clouds are not ready: {error}\n`make sim-up` starts what is missing.")
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        unittest.main(verbosity=2)
    finally:  # unittest skips its cleanups after an interrupt.
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        faults.heal()
