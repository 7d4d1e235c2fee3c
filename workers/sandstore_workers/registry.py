"""The keys through which workers find each other. Each is attached to its worker's lease.

`workers/NAME` is a worker's registration. `scheduler` names the elected host of the Dask scheduler; its `address` is
null until the scheduler listens.
"""
from typing import Any

from .gateway import Gateway

SCHEDULER_KEY = "scheduler"
WORKERS_FOLDER = "workers"


def describe_pool(gateway: Gateway) -> dict[str, Any]:
    """Returns the output of `sandstore-job workers --json`."""
    row = gateway.get(SCHEDULER_KEY)
    scheduler = {field: row.value[field] for field in ("worker", "address")} if row and row.value["address"] else None
    workers = [{**{field: worker.value[field] for field in ("name", "cloud", "host", "port")},
                "scheduler": scheduler is not None and scheduler["worker"] == worker.value["name"]}
               for worker in gateway.scan(WORKERS_FOLDER)]
    return {"scheduler": scheduler, "workers": workers}
