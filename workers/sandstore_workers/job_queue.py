"""Runs the queued jobs on the elected scheduler, including those that an earlier scheduler left unfinished."""
import contextlib
import functools
import logging
import threading
import time
from typing import NoReturn

from .clusters import existing_cluster
from .driver import Driver
from .errors import JobError, SupersededError, UnavailableError
from .gateway import Gateway, Row
from .records import GatewayJobTable
from .registry import SCHEDULER_KEY
from .storage import Storage

log = logging.getLogger(__name__)

RUNNING_JOBS_MAX = 4
_POLL_INTERVAL_S = 0.3
_GATEWAY_PATIENCE_S = 30
_RETRY_DELAY_S = 5


def _publish(gateway: Gateway, term: str, lease: int, address: str) -> Row:
    """Adds the address to the election's key, and returns that row."""
    while True:
        row = gateway.get(SCHEDULER_KEY)
        if row is None or row.value["term"] != term:
            raise SupersededError("another worker was elected")
        if row.value["address"] == address:
            return row
        gateway.change({SCHEDULER_KEY: row.revision}, {SCHEDULER_KEY: {**row.value, "address": address}}, lease)


def _drive(table: GatewayJobTable, driver: Driver, job_id: str) -> None:
    try:
        log.info("job %s: starting", job_id)
        log.info("job %s: %s", job_id, driver.run().state)
    except JobError as error:
        log.warning("job %s: %s", job_id, error)
        time.sleep(_RETRY_DELAY_S)  # A job that is still in the queue starts again when this thread ends.
        return
    with contextlib.suppress(JobError):
        table.prune()


def serve_queue(name: str, term: str, lease: int, address: str) -> NoReturn:
    """Announces the scheduler at `address`, and drives jobs on it until the process is killed."""
    gateway = Gateway.from_environment(_GATEWAY_PATIENCE_S)
    table = GatewayJobTable(gateway, fence=_publish(gateway, term, lease, address))
    log.info("hosting the scheduler at %s", address)
    storage = functools.cache(Storage)
    threads: dict[str, threading.Thread] = {}
    while True:
        threads = {job_id: thread for job_id, thread in threads.items() if thread.is_alive()}
        with contextlib.suppress(UnavailableError):
            for job_id in table.queued():
                if job_id not in threads and len(threads) < RUNNING_JOBS_MAX:
                    driver = Driver(table, storage, functools.partial(existing_cluster, address), job_id, name)
                    threads[job_id] = threading.Thread(target=_drive, args=(table, driver, job_id), daemon=True)
                    threads[job_id].start()
        time.sleep(_POLL_INTERVAL_S)
