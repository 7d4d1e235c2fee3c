"""The submitter with a wrong scheduler address, and without its terminal."""
import errno
import logging
import signal
import socket
from types import SimpleNamespace

import pytest

from sandstore_workers import clusters, job_actions
from sandstore_workers.errors import UnavailableError, UsageError
from sandstore_workers.records import JobRecord, MemoryJobTable
from sandstore_workers.runner import Runner


def test_port_that_does_not_speak_dask_is_a_timeout(monkeypatch):
    monkeypatch.setattr(clusters, "CONNECT_TIMEOUT_S", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(UnavailableError, match="dashboard"):
        clusters.checked_cluster(f"127.0.0.1:{silent.getsockname()[1]}")


@pytest.mark.parametrize("address", ["http://127.0.0.1:1", "127.0.0.1:port"])
def test_malformed_scheduler_address_is_refused(address):
    with pytest.raises(UsageError, match="not a Dask address"):
        clusters.checked_cluster(address)


@pytest.fixture
def hangup():
    previous = signal.getsignal(signal.SIGHUP)
    yield lambda handler: signal.signal(signal.SIGHUP, handler)
    signal.signal(signal.SIGHUP, previous)


def test_closed_terminal_cancels_the_job(monkeypatch, hangup):
    def fail(*_):
        raise OSError(errno.EIO, "Input/output error")

    def clean_up(_table, _storage, record):
        signal.raise_signal(signal.SIGHUP)
        return record

    hangup(lambda *_: pytest.fail("SIGHUP would have killed the submitter"))
    table, record = MemoryJobTable(), JobRecord("id", "s3://b/in", "s3://b/out/", "", False, 1, 1)
    table.create(record)
    assert "sandstore-job resume id" in job_actions._resume_advice(record)
    monkeypatch.setattr("sys.stderr", SimpleNamespace(write=fail))
    monkeypatch.setattr(Runner, "_drive", lambda *_: signal.raise_signal(signal.SIGHUP))
    monkeypatch.setattr("sandstore_workers.driver.clean_up", clean_up)
    options = SimpleNamespace(scheduler=None, json=False)
    runner = Runner(table, None, clusters.embedded_cluster)
    with pytest.raises(KeyboardInterrupt), job_actions._responsibility(runner):
        job_actions._see_through(runner, record, options)
    assert table.get("id").state == "aborting"


def test_repeated_sigterm_does_not_interrupt_the_cleanup(monkeypatch):
    monkeypatch.setattr(job_actions, "_REPEATED_SIGNAL_S", 3600)
    interrupts = 0
    with job_actions._signals_interrupt():
        for _ in range(2):
            try:
                signal.raise_signal(signal.SIGTERM)
            except KeyboardInterrupt:
                interrupts += 1
    assert interrupts == 1


def test_nohup_is_respected(hangup):
    hangup(signal.SIG_IGN)
    with job_actions._responsibility(Runner(None, None, clusters.embedded_cluster)):
        assert signal.getsignal(signal.SIGHUP) == signal.SIG_IGN


def test_embedded_cluster_keeps_its_progress_out_of_the_callers_log(caplog, monkeypatch):
    caplog.set_level(logging.INFO, "distributed")
    monkeypatch.setattr(logging.getLogger("distributed"), "propagate", True)  # As after logging.basicConfig().
    with clusters.embedded_cluster():
        pass
    logging.getLogger("distributed.scheduler").info("from the caller's own cluster")
    assert {record.message for record in caplog.records if record.levelno < logging.WARNING} == {
        "from the caller's own cluster"}
