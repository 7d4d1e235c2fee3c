"""The gateway's main program. It sets up routing and then serves the requests of control.py on a Unix socket.

A request is one JSON object; all its fields are optional:

    {"remove": [NAME, ...], "add": {NAME: {"links": ["aws>gcp"], "condition": {"cut": true}, "for_s": 30}}}

The response is the resulting status, or {"error": TEXT} if nothing was changed. Faults are kept in memory only.
"""
import dataclasses
import json
import os
import select
import signal
import socket
import sys
import threading
import time
import traceback
from typing import Any

from control import SOCKET_PATH, TIMEOUT_S
from link_state import Condition, Fault, configured, effective
from nfqueue import Delayer
from router import Router, has_netem

REQUEST_BYTES_MAX = 65536
FAULTS_MAX = 256


def run_or_exit(delayer: Delayer) -> None:
    """A gateway without its delayer would look healthy and forward nothing."""
    try:
        delayer.run()
    finally:
        traceback.print_exc()
        os._exit(1)


class Gateway:
    def __init__(self) -> None:
        self._base = configured(os.environ)
        self._faults: dict[str, Fault] = {}
        wanted = os.environ["SIM_DELAY_METHOD"]
        self.method = "netem" if wanted != "nfqueue" and has_netem() else "NFQUEUE"
        if wanted == "netem" and self.method != "netem":
            raise OSError("SIM_DELAY_METHOD=netem, but the kernel has no netem; use auto or nfqueue")
        self._delayer = None if self.method == "netem" else Delayer()
        if self._delayer:
            threading.Thread(target=run_or_exit, args=[self._delayer], daemon=True).start()
        self._router = Router(os.environ["SIM_SUBNET"], netem=self._delayer is None)
        self._set_faults({})

    def _set_faults(self, faults: dict[str, Fault]) -> None:
        conditions = effective(self._base, faults.values())
        try:
            self._router.apply(conditions)
        except OSError:
            self._router.apply(effective(self._base, self._faults.values()))
            raise
        if self._delayer:
            self._delayer.conditions = conditions
        if faults != self._faults:
            print(f"Active faults: {', '.join(faults) or 'none'}")
        self._faults = faults

    def expire_faults(self) -> float | None:
        """Removes the faults whose time is over. Returns the seconds until the next expiry, if there is one."""
        now_s = time.monotonic()
        kept = {name: fault for name, fault in self._faults.items()
                if fault.expires_at_s is None or fault.expires_at_s > now_s}
        if kept != self._faults:
            self._set_faults(kept)
        return min((fault.expires_at_s - now_s for fault in kept.values() if fault.expires_at_s), default=None)

    def handle(self, request: dict[str, Any]) -> dict[str, Any]:
        faults = {name: fault for name, fault in self._faults.items() if name not in request.get("remove", [])}
        for name, fault in request.get("add", {}).items():
            expires_at_s = time.monotonic() + fault["for_s"] if fault.get("for_s") else None
            faults[name] = Fault(fault["links"], Condition(**fault["condition"]), expires_at_s)
        if len(faults) > FAULTS_MAX:
            raise ValueError(f"too many faults (limit {FAULTS_MAX})")
        if faults != self._faults:
            self._set_faults(faults)
        counters = self._router.counters()
        return {"method": self.method,
                "links": {link: dataclasses.asdict(condition) | counters[link]
                          for link, condition in effective(self._base, faults.values()).items()},
                "faults": {name: {"links": fault.links, "condition": dataclasses.asdict(fault.condition),
                                  "remaining_s": fault.expires_at_s and round(fault.expires_at_s - time.monotonic(), 1)}
                           for name, fault in faults.items()}}


def respond(gateway: Gateway, connection: socket.socket) -> None:
    connection.settimeout(TIMEOUT_S)
    with connection.makefile("rb") as stream:
        line = stream.readline(REQUEST_BYTES_MAX).strip()
    try:
        response = gateway.handle(json.loads(line)) if line else {}  # The health check sends an empty line.
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        response = {"error": f"{type(error).__name__}: {error}"}
    connection.sendall(json.dumps(response).encode() + b"\n")


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: os._exit(0))
    try:
        gateway = Gateway()
    except (OSError, ValueError) as error:
        sys.exit(f"gateway: cannot start: {error}")
    listener = socket.create_server(SOCKET_PATH, family=socket.AF_UNIX)
    print(f"Gateway ready: delaying packets with {gateway.method}")
    while True:
        if select.select([listener], [], [], gateway.expire_faults())[0]:
            with listener.accept()[0] as connection:
                try:
                    respond(gateway, connection)
                except OSError as error:
                    print(f"Control connection failed: {error}")


if __name__ == "__main__":
    main()
