"""A peer whose process is stopped, while its kernel still accepts connections."""
import asyncio
import socket

import pytest
from distributed.core import ConnectionPool
from distributed.worker import get_data_from_worker
from harness import PATIENCE_S

from sandstore_workers.dask_process import _limit_connecting


def test_transfer_from_a_frozen_peer_ends_with_a_network_error():
    async def transfer(address):
        async with asyncio.timeout(PATIENCE_S), ConnectionPool() as pool:
            _limit_connecting(pool, 0.1)
            with pytest.raises(OSError):  # Dask then looks for the data elsewhere.
                await get_data_from_worker(pool, ["key"], address)

    with socket.create_server(("127.0.0.1", 0)) as frozen:
        asyncio.run(transfer(f"tcp://127.0.0.1:{frozen.getsockname()[1]}"))
