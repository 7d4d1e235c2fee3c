"""Connections to Dask clusters, and the Dask settings of the processes that we start."""
import asyncio
import contextlib
import logging
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import dask.config
from dask.system import CPU_COUNT
from distributed import Client, LocalCluster, Security
from distributed.comm import inproc
from distributed.comm.core import connect

from .errors import UnavailableError, UsageError

CONNECT_TIMEOUT_S = 10
# Dask always opens an HTTP port. Ours are on loopback and have no routes.
HTTP_ADDRESS = "127.0.0.1:0"
SETTINGS: dict[str, Any] = {
    "distributed.scheduler.http.routes": [],
    "distributed.worker.http.routes": [],
    # User code runs in other processes, so a worker's death says nothing about the task that it was running.
    "distributed.scheduler.allowed-failures": 20,
    # Profiling and frequent sampling only cost CPU here.
    "distributed.worker.profile.enabled": False,
    "distributed.admin.tick.interval": "500ms",
    "distributed.admin.system-monitor.interval": "5s",
    "distributed.admin.system-monitor.gil.enabled": False,
}


def set_log_level(level: int) -> None:
    logger = logging.getLogger("distributed")
    logger.handlers.clear()
    logger.propagate = True
    for name in ("distributed", "distributed.client", "distributed.gc"):
        logging.getLogger(name).setLevel(level)


@contextlib.contextmanager
def existing_cluster(address: str) -> Iterator[Client]:
    """Connects to a scheduler. Leaving the block cancels our tasks, and leaves the cluster running."""
    try:
        client = Client(address, timeout=CONNECT_TIMEOUT_S, set_as_default=False, direct_to_workers=False)
    except ValueError as error:
        raise UsageError(f"{address!r} is not a Dask address such as tcp://HOST:8786: {error}") from None
    except (OSError, TypeError, RuntimeError) as error:
        raise UnavailableError(f"cannot connect to the Dask scheduler at {address}: {error}") from None
    try:
        yield client
    finally:
        with contextlib.suppress(OSError):
            client.close()


async def _identify(address: str) -> str:
    comm = await connect(address, timeout=2 * CONNECT_TIMEOUT_S, **Security().get_connection_args("client"))
    try:
        await comm.write({"op": "identity"})
        return str((await comm.read())["type"])
    finally:
        comm.abort()


def checked_cluster(address: str) -> contextlib.AbstractContextManager[Client]:
    """Like existing_cluster(), for an address that the user gave. Dask's own timeout does not cover its handshake."""
    failed = f"cannot connect to the Dask scheduler at {address}"
    advice = "Check that it runs, and that this is its own port (usually 8786) and not its dashboard's (8787)."
    try:
        with ThreadPoolExecutor(1) as thread:  # In a notebook, this thread already runs an event loop.
            kind = thread.submit(asyncio.run, asyncio.wait_for(_identify(address), CONNECT_TIMEOUT_S)).result()
    except ValueError as error:
        raise UsageError(f"{address!r} is not a Dask address such as tcp://HOST:8786: {error}") from None
    except TimeoutError:
        raise UnavailableError(f"{failed}: timeout after {CONNECT_TIMEOUT_S} s. {advice}") from None
    except Exception as error:  # Dask decodes the bytes of another protocol as its own, which fails in many ways.
        raise UnavailableError(f"{failed}: {error!r}. {advice}") from None
    if kind in ("Worker", "Nanny"):
        raise UsageError(f"{address} is the address of a Dask worker; --scheduler needs the scheduler's")
    return existing_cluster(address)


@contextlib.contextmanager
def _only_warnings() -> Iterator[None]:
    """Dask's `silence_logs` covers only its own handler, and not those of a program that has configured logging."""
    logger = logging.getLogger("distributed")
    level = logger.level
    if level != logging.INFO:  # That is Dask's default. Any other was chosen, or set by a concurrent job.
        yield
        return
    logger.setLevel(logging.WARNING)
    try:
        yield
    finally:
        logger.setLevel(level)


@contextlib.contextmanager
def embedded_cluster() -> Iterator[Client]:
    """Starts a cluster inside this process, with one slot for each CPU. It has no port that accepts tasks."""
    inproc.global_manager._ip = "127.0.0.1"  # Otherwise Dask looks up the route to a public address.
    with (dask.config.set(SETTINGS), _only_warnings(),
          tempfile.TemporaryDirectory(prefix="sandstore-dask-") as directory,
          LocalCluster(n_workers=1, threads_per_worker=CPU_COUNT, processes=False, protocol="inproc://",
                       name="local", memory_limit=0, local_directory=directory, silence_logs=logging.CRITICAL,
                       dashboard_address=None, scheduler_kwargs={"dashboard_address": HTTP_ADDRESS, "dashboard": False},
                       worker_dashboard_address=HTTP_ADDRESS) as cluster,
          Client(cluster, set_as_default=False) as client):
        yield client
