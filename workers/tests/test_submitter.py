"""The submitter with a wrong scheduler address, and without its terminal."""
import socket

import pytest

from sandstore_workers import clusters
from sandstore_workers.errors import UnavailableError, UsageError


def test_port_that_does_not_speak_dask_is_a_timeout(monkeypatch):
    monkeypatch.setattr(clusters, "CONNECT_TIMEOUT_S", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(UnavailableError, match="dashboard"):
        clusters.checked_cluster(f"127.0.0.1:{silent.getsockname()[1]}")


@pytest.mark.parametrize("address", ["http://127.0.0.1:1", "127.0.0.1:port"])
def test_malformed_scheduler_address_is_refused(address):
    with pytest.raises(UsageError, match="not a Dask address"):
        clusters.checked_cluster(address)
