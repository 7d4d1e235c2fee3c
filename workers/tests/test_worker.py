"""`sandstore-worker`: registration, health, election and shutdown."""
import json
import signal
import time

import psutil
import pytest
from harness import PATIENCE_S, free_port, wait_until
from kit import WORD_COUNT, Worker, await_exit, await_gate, write_gated_job

from sandstore_workers import worker_command
from sandstore_workers.errors import UsageError
from sandstore_workers.gateway import Gateway
from sandstore_workers.s3_settings import check_settings
from sandstore_workers.supervised import Child


def test_worker_runs_jobs_and_its_scheduler_ends_with_its_lease(bucket, cli, tmp_path, started):
    bucket.put({"in/a": b"a MAP-GATE a"})
    cancelled = cli(*bucket.job(), *WORD_COUNT, "--detach").out.strip()
    cli("cancel", cancelled)
    job_id = cli(*bucket.job(), *write_gated_job(tmp_path), "--detach").out.strip()
    # A stopping worker waits only one timeout for the revocation of its lease, which a slow commit must not outlast.
    worker = started(Worker(tmp_path, "one", WORKER_CLOUD="aws", WORKER_LEASE_TTL_S="15",
                            ORCHESTRATOR_TIMEOUT_S=str(PATIENCE_S)))
    worker.await_log("Worker ready\n")
    assert worker.health() == 200
    wait_until("--check succeeds", lambda: worker_command.main(["--check", f"--port={worker.port}"]) == 0)

    await_gate(tmp_path)
    assert json.loads(cli("workers", "--json").out)["workers"] == [
        {"name": "one", "cloud": "aws", "host": "127.0.0.1", "port": worker.port, "scheduler": True}]
    family = worker.family()
    assert {connection.laddr.ip for process in family for connection in process.net_connections()
            if connection.status == psutil.CONN_LISTEN} == {"127.0.0.1"}

    gateway = Gateway.from_environment(PATIENCE_S)
    gateway.revoke(gateway.get("scheduler").value["lease"])
    for process in family[1:]:
        await_exit(process)
    (tmp_path / "open").touch()
    assert json.loads(cli("wait", job_id, "--json").out)["attempt"] >= 2
    assert bucket.result("out/") == {"a": "2", "MAP-GATE": "1"}

    worker.popen.send_signal(signal.SIGTERM)
    assert worker.wait() == 0
    assert json.loads(cli("workers", "--json").out) == {"scheduler": None, "workers": []}
    assert "cancelled" in cli("wait", cancelled, status=1).err


@pytest.mark.slow
def test_worker_without_a_gateway_is_unhealthy(tmp_path, started):
    worker = started(Worker(tmp_path, "one", ORCHESTRATOR_ADDR=f"127.0.0.1:{free_port()}"))
    worker.await_log("connection refused")
    assert worker.health() == 503 and worker_command.main(["--check", f"--port={worker.port}"]) == 1
    assert "Worker ready" not in worker.log() and "jobs will fail while this worker hosts" in worker.log()


def test_child_kills_itself_at_the_deadline(tmp_path, monkeypatch, pytestconfig):
    (tmp_path / "sleeper.py").write_text("import os, signal\nfrom sandstore_workers.supervised import enter_child\n"
                                         "os.symlink(str(os.getpid()), enter_child()['started'])\nsignal.pause()")
    monkeypatch.setenv("PYTHONPATH", f"{tmp_path}:{pytestconfig.rootpath}")
    child = Child("sleeper", {"started": str(tmp_path / "started")}, time.monotonic() + 3600)
    try:
        wait_until("the child's start", (tmp_path / "started").is_symlink)
        assert child.running
        process = psutil.Process(int((tmp_path / "started").readlink().name))
        child.extend(time.monotonic() + 0.1)
        await_exit(process)
        # The main thread can be a zombie while another thread of the process is still exiting.
        wait_until("the child is reported as ended", lambda: not child.running)
    finally:
        child.stop()


def test_bad_setting_is_a_usage_error(monkeypatch, capsys):
    monkeypatch.setenv("WORKER_LEASE_TTL_S", "soon")
    with pytest.raises(SystemExit, match="2"):
        worker_command.main([])
    assert "--lease-ttl" in capsys.readouterr().err


def test_each_missing_s3_setting_is_named(monkeypatch):
    for name in ("AWS_ENDPOINT_URL", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"):
        with pytest.raises(UsageError, match=name):
            check_settings()
        monkeypatch.setenv(name, "http://127.0.0.1:1")
    check_settings()
