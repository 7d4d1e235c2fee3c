"""Run a MapReduce worker. ORCHESTRATOR_ADDR names Sandstore's etcd gateways, and AWS_ENDPOINT_URL the S3 endpoint.

Anyone who can reach the worker's Dask ports, or write to the gateway, can run code as this process's user.
"""
import argparse
import http.client
import ipaddress
import logging
import os
import signal
import socket
import sys
import threading
from collections.abc import Callable

from . import arguments
from .errors import JobError, UsageError
from .logs import log_to_stdout
from .s3_settings import check_settings

# isort: split
# These imports are slow, and --check runs every few seconds.
lazy from dask.system import CPU_COUNT

lazy from .agent import Agent, WorkerSettings
lazy from .gateway import Gateway
lazy from .health import serve_health

log = logging.getLogger(__name__)

_CHECK_TIMEOUT_S = 3


def _parse(argv: list[str] | None) -> argparse.Namespace:
    parser = arguments.Parser(prog="sandstore-worker", description=__doc__)

    def setting(flag: str, variable: str, default: str, kind: Callable[[str], object], text: str) -> None:
        parser.add_argument(flag, type=kind, default=os.environ.get(variable, "").strip() or default,
                            help=f"{text} (environment: {variable}{f'; default: {default}' if default else ''})")

    port = arguments.integer(0, 65535)
    setting("--name", "WORKER_NAME", "", str, "unique name; empty: the host name and port")
    setting("--cloud", "WORKER_CLOUD", "", str, "label that `sandstore-job workers` shows")
    setting("--host", "WORKER_HOST", "127.0.0.1", str, "address to listen on, at which other workers reach this one")
    setting("--port", "WORKER_PORT", "8000", port, "port of /health; 0: any free port")
    setting("--health-host", "WORKER_HEALTH_HOST", "", str, "address of /health; empty: the same as --host")
    setting("--dask-port", "WORKER_DASK_PORT", "0", port, "port of the Dask worker; 0: any free port")
    setting("--scheduler-port", "WORKER_SCHEDULER_PORT", "0", port, "port of the Dask scheduler; 0: any free port")
    setting("--slots", "WORKER_SLOTS", "0", arguments.integer(0, 1024), "tasks to run at a time; 0: one for each CPU")
    setting("--lease-ttl", "WORKER_LEASE_TTL_S", "10", arguments.integer(2, 3600),
            "seconds until a silent worker or scheduler is replaced")
    parser.add_argument("--check", action="store_true", help="exit with 0 if the worker with these settings is healthy")
    return parser.parse_args(argv)


def _check(host: str, port: int) -> int:
    host = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(host, host)
    try:
        connection = http.client.HTTPConnection(host, port, timeout=_CHECK_TIMEOUT_S)
        connection.request("GET", "/health")
        response = connection.getresponse()
        print(response.read().decode(errors="replace"))
    except (OSError, http.client.HTTPException) as error:
        raise JobError(f"cannot reach /health at {host}:{port}: {error}") from None
    return 0 if response.status == 200 else 1


def _listen(host: str, port: int) -> socket.socket:
    try:
        return socket.create_server((host, port), family=socket.AF_INET6 if ":" in host else socket.AF_INET)
    except OSError as error:
        raise JobError(f"cannot listen on {host}, port {port}: {error.strerror}. Check WORKER_HOST and WORKER_PORT.") \
            from None


def _check_dask_host(host: str) -> None:
    with _listen(host, 0) as probe:
        address = ipaddress.ip_address(probe.getsockname()[0])
    if address.is_unspecified:
        raise UsageError(f"WORKER_HOST is {host!r}, but other workers need one address at which to reach this one. "
                         "To serve only /health on all interfaces, set WORKER_HEALTH_HOST.")
    if not address.is_loopback:
        log.warning("Dask has no authentication: anyone who can reach %s can run code on this worker", address)


def _serve(options: argparse.Namespace) -> int:
    stopping = threading.Event()
    hangup = [] if signal.getsignal(signal.SIGHUP) == signal.SIG_IGN else [signal.SIGHUP]  # Respects nohup.
    for number in (signal.SIGINT, signal.SIGTERM, *hangup):
        # Event.set() takes a lock that the interrupted thread may hold.
        signal.signal(number, lambda *_: threading.Thread(target=stopping.set).start())
    log_to_stdout()
    gateway = Gateway.from_environment()
    _check_dask_host(options.host)
    try:
        check_settings()
    except UsageError as error:  # Tasks use presigned URLs, so only the scheduler's host needs these settings.
        log.warning("jobs will fail while this worker hosts the scheduler: %s", error)
    listener = _listen(options.health_host or options.host, options.port)
    port = listener.getsockname()[1]
    agent = Agent(gateway, WorkerSettings(options.name or f"{socket.gethostname()}-{port}", options.cloud, options.host,
                                          port, options.dask_port, options.scheduler_port, options.slots or CPU_COUNT,
                                          options.lease_ttl))
    serve_health(listener, agent.health)
    agent.run(stopping)
    return 0


def main(argv: list[str] | None = None) -> int:
    options = _parse(argv)
    try:
        return _check(options.health_host or options.host, options.port) if options.check else _serve(options)
    except JobError as error:
        print(f"sandstore-worker: {error}", file=sys.stderr)
        return 2 if isinstance(error, UsageError) and not options.check else 1


if __name__ == "__main__":
    sys.exit(main())
