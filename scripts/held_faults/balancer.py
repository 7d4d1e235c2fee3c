"""HAProxy with the configuration that the manual prints, less TLS, and with the nodes of a system."""
import re
from datetime import datetime

import harness

from held_faults import ROOT
from held_faults.clients import retry
from held_faults.connection import HTTP_PORT, Connection
from held_faults.system import CONTROL_TIMEOUT_S, System

MANUAL = ROOT / "docs/operations/production.md"
UNTIMED_CHECK_TIMEOUT = "2s"  # On a busy machine, a healthy node must not leave the balancer.


def configuration(system: System) -> str:
    edits = {
        r"(?s)\A.*```text\n(global\n.*?)```.*": r"\1",
        r"    user \w+\n    group \w+\n": "    nbthread 1\n    maxconn 400\n    log stdout format iso daemon notice\n",
        r"\ndefaults\n": "\ndefaults\n    log global\n",
        r"    default-server send-proxy.*\n": "",
        r" check-ssl ca-file \S+": "",
        r"check port \d+": f"check port {system.ready_port}",
        r"(    server .*\n)+": "".join(f"    server {node.name} {node.host.address}\n" for node in system.nodes),
    }
    if system.ready_port != HTTP_PORT:
        edits[r"httpchk GET \S+"] = f"httpchk GET {system.ready_path}"
        edits[r"    http-check .* string .*\n"] = ""  # It needs Sandstore's response body.
    if not system.scenario.timed:
        edits[r"timeout check \S+"] = f"timeout check {UNTIMED_CHECK_TIMEOUT}"
    text = MANUAL.read_text()
    for pattern, replacement in edits.items():
        text, count = re.subn(pattern, replacement, text)
        if count == 0:
            raise RuntimeError(f"the HAProxy configuration in {MANUAL} has nothing that matches {pattern!r}")
    return text


class Balancer:
    def __init__(self, system: System) -> None:
        path = system.logs / "haproxy.cfg"
        path.write_text(configuration(system))
        self.process = harness.Process("haproxy", ["haproxy", "-db", "-f", path], system.logs / "haproxy.log").start()
        system.processes.append(self.process)
        retry("HAProxy listens", Connection(HTTP_PORT, CONTROL_TIMEOUT_S).connect)

    def changes(self, origin: datetime) -> list[str]:
        """Returns when nodes left and rejoined, relative to `origin`."""
        found = re.findall(r"^(\d\S+) Server apis/(\S+) is (\w+)(?:, reason: ([^,]+))?", self.process.log(), re.M)
        return [f"{(datetime.fromisoformat(stamp) - origin).total_seconds():+.1f}s {node} {state}"
                + (f" ({reason})" if state == "DOWN" else "") for stamp, node, state, reason in found]
