"""The entry point of a worker's two child processes: the Dask worker, and on the elected host the Dask scheduler."""
import asyncio
import logging
import os
import threading
from typing import Any

from .logs import log_to_stdout
from .supervised import enter_child

log = logging.getLogger("sandstore_workers.dask_process")

_NETWORK_TIMEOUT_MIN_S = 12  # Dask needs time for ten keep-alive probes, a second apart.


def _limit_connecting(pool: Any, timeout_s: float) -> None:
    """Dask's timeout does not cover its handshake, and the kernel of a frozen peer still accepts connections.

    Dask cancels the connections to a peer that the scheduler removes, but not those of a transfer that starts just
    afterwards. That happens when two workers are removed together, and the transfer would wait forever.
    """
    connect = pool.connect
    pool.connect = lambda *arguments, **options: asyncio.wait_for(connect(*arguments, **options), timeout_s)


async def _run_worker(arguments: dict[str, Any]) -> None:
    from distributed import Worker

    from .clusters import HTTP_ADDRESS

    # The worker's own process holds no data, so a memory limit could only make it pause for no gain.
    async with Worker(arguments["scheduler"], host=arguments["host"], port=arguments["port"], name=arguments["name"],
                      nthreads=arguments["slots"], memory_limit=0, dashboard=False, dashboard_address=HTTP_ADDRESS,
                      death_timeout=3 * arguments["ttl_s"]) as worker:
        _limit_connecting(worker.rpc, 2 * max(arguments["ttl_s"], _NETWORK_TIMEOUT_MIN_S))
        log.info("joined the scheduler at %s", arguments["scheduler"])
        await worker.finished()


async def _run_scheduler(arguments: dict[str, Any]) -> None:
    from distributed import Scheduler

    from .clusters import HTTP_ADDRESS
    from .job_queue import serve_queue

    def serve(address: str) -> None:
        try:
            serve_queue(arguments["name"], arguments["term"], arguments["lease"], address)
        except Exception as error:
            log.error("the scheduler stops: %s", error)
        finally:
            os._exit(1)

    async with Scheduler(host=arguments["host"], port=arguments["port"], dashboard=False,
                         dashboard_address=HTTP_ADDRESS, worker_ttl=arguments["ttl_s"]) as scheduler:
        threading.Thread(target=serve, args=(scheduler.address,), daemon=True).start()
        await scheduler.finished()


def main() -> None:
    arguments = enter_child()
    log_to_stdout()
    import dask.config

    from .clusters import SETTINGS, set_log_level

    set_log_level(logging.WARNING)
    timeout = f"{max(arguments['ttl_s'], _NETWORK_TIMEOUT_MIN_S)}s"
    dask.config.set({**SETTINGS, "distributed.comm.timeouts.connect": timeout,
                     "distributed.comm.timeouts.tcp": timeout})
    try:
        asyncio.run(_run_worker(arguments) if "scheduler" in arguments else _run_scheduler(arguments))
    except (OSError, RuntimeError) as error:
        log.error("cannot run Dask on %s, port %d: %s", arguments["host"], arguments["port"], error.__cause__ or error)
    os._exit(1)  # Threads that wait for tasks must not delay the restart.


if __name__ == "__main__":
    main()
