"""A job's output is the same, byte for byte, whatever is lost while it runs."""
import contextlib
import json
import random
import signal

import psutil
import pytest
from harness import PATIENCE_S, wait_until
from kit import (
    WORD_COUNT,
    Bucket,
    Demo,
    Link,
    Worker,
    await_exit,
    await_gate,
    counts_of,
    python_module,
    write_gated_job,
)

pytestmark = pytest.mark.slow

REDUCERS = 3


class Scenario:
    """Three workers, and a job that has stopped at its gate. The submitter is gone."""

    def __init__(self, bucket, cli, directory, started):
        self.bucket, self.cli, self.directory, self._started = bucket, cli, directory, started

    def start(self, gate, gateways=(None, None, None)):
        generator = random.Random(7)
        texts = [" ".join(f"w{generator.randrange(200)}" for _ in range(500)) + "\n" for _ in range(6)]
        texts[3] += gate
        self.bucket.put({f"in/{number}": text.encode() for number, text in enumerate(texts)})
        self.cli(*self.bucket.job(output="expected", reducers=REDUCERS), *WORD_COUNT, "--local")
        assert self.bucket.result("expected/") == counts_of(" ".join(texts))

        self.workers = [self._started(Worker(self.directory, f"w{number}", WORKER_LEASE_TTL_S="8",
                                             **({"ORCHESTRATOR_ADDR": addresses} if addresses else {})))
                        for number, addresses in enumerate(gateways)]
        for worker in self.workers:
            worker.await_log("joined the scheduler")
        submitter = self._started(python_module(
            "sandstore_workers.job_command", [*self.bucket.job(reducers=REDUCERS), *write_gated_job(self.directory)],
            self.directory / "submitter.log"))
        self.id = submitter.await_log(r"Job (\S+):")[1]
        self.task = await_gate(self.directory)
        submitter.kill()
        done = {"maps_done": 5} if gate == "MAP-GATE" else {"reduces_done": REDUCERS - 1}
        wait_until("all other tasks", lambda: done.items() <= self.status().items(), 2 * PATIENCE_S)

    def status(self):
        return json.loads(self.cli("status", self.id, "--json").out)

    def host(self):
        name = wait_until("a scheduler", lambda: json.loads(self.cli("workers", "--json").out)["scheduler"])["worker"]
        return next(worker for worker in self.workers if worker.name == name)

    def await_takeover(self):
        wait_until("a new driver", lambda: self.status()["attempt"] > 1, 2 * PATIENCE_S)

    def finish(self):
        (self.directory / "open").touch()
        wait_until("the job's end", lambda: self.status()["finished_at"], 4 * PATIENCE_S)
        self.cli("wait", self.id)
        self.check_output()

    def check_output(self):
        assert self.bucket.read("out/") == self.bucket.read("expected/")


@pytest.fixture
def scenario(bucket, cli, tmp_path, started):
    return Scenario(bucket, cli, tmp_path, started)


@pytest.mark.parametrize(("gate", "fault"), [("MAP-GATE", signal.SIGKILL), ("REDUCE-GATE", signal.SIGSTOP)])
def test_workers_are_lost(scenario, gate, fault):
    scenario.start(gate)
    host = scenario.host()
    for worker in scenario.workers:
        if worker is not host:
            worker.signal_family(fault)
    scenario.finish()


@pytest.mark.parametrize(("gate", "fault"), [("REDUCE-GATE", signal.SIGKILL), ("MAP-GATE", signal.SIGSTOP)])
def test_scheduler_host_is_lost(scenario, gate, fault):
    scenario.start(gate)
    host = scenario.host()
    host.signal_family(fault)
    scenario.await_takeover()
    if gate == "REDUCE-GATE":
        assert scenario.status()["reduces_done"] == REDUCERS - 1
    scenario.finish()
    if fault == signal.SIGSTOP:
        host.signal_family(signal.SIGCONT)
        host.await_log("(?s)lost the lease.*joined the scheduler")
        scenario.check_output()


def test_task_process_is_killed_and_scheduler_process_hangs(scenario):
    scenario.start("MAP-GATE")
    scenario.task.kill()
    host = scenario.host()
    host.await_log("signal 9.*retrying")
    [scheduler] = [child for child in host.family()[0].children() if '"lease"' in child.cmdline()[-1]]
    scheduler.suspend()
    scenario.await_takeover()
    scenario.finish()


def test_scheduler_that_is_cut_off_from_the_gateway_stops(scenario, pool):
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(contextlib.closing(Link(pool["ORCHESTRATOR_ADDR"]))) for _ in range(3)]
        scenario.start("REDUCE-GATE", [link.address for link in links])
        host = scenario.host()
        children = host.family()[0].children()
        link = links[scenario.workers.index(host)]
        link.cut = True
        scenario.await_takeover()
        assert all(not child.is_running() or child.status() == psutil.STATUS_ZOMBIE for child in children)
        assert host.health() == 503
        scenario.finish()
        link.cut = False
        wait_until("the worker's return", lambda: host.health() == 200)
        scenario.check_output()


def test_cloud_with_the_scheduler_and_a_gateway_goes_silent(scenario, tmp_path, started, monkeypatch):
    control_plane = started(Demo(tmp_path / "control-plane", nodes=3))
    addresses = control_plane.settings["ORCHESTRATOR_ADDR"].split(",")
    leader = int(control_plane.await_log(r"leader +node-(\d)")[1]) - 1
    addresses.insert(0, addresses.pop(leader))  # Everybody depends on the node that will be lost.
    monkeypatch.setenv("ORCHESTRATOR_ADDR", ",".join(addresses))
    scenario.start("MAP-GATE")
    [node] = [node for node in control_plane.family() if f"--node-id=node-{leader + 1}" in node.cmdline()]
    scenario.host().signal_family(signal.SIGSTOP)
    node.suspend()
    scenario.finish()
    assert scenario.status()["attempt"] > 1


def test_cancel_kills_the_running_task(scenario):
    scenario.start("REDUCE-GATE")
    scenario.cli("cancel", scenario.id)
    await_exit(scenario.task)
    assert scenario.bucket.read("out/") == {}


def test_job_of_a_killed_local_submitter_can_be_resumed(bucket, cli, tmp_path, started):
    bucket.put({"in/a": b"a MAP-GATE"})
    job = [*bucket.job(), *write_gated_job(tmp_path), "--local"]
    submitter = started(python_module("sandstore_workers.job_command", job, tmp_path / "log", TMPDIR=str(tmp_path)))
    task = await_gate(tmp_path)
    job_id = submitter.await_log(r"Job (\S+):")[1]
    submitter.popen.kill()
    await_exit(task)
    assert f"in use by job {job_id}" in cli(*job, status=1).err
    (tmp_path / "open").touch()
    cli("resume", job_id)
    assert bucket.result("out/") == {"a": "1", "MAP-GATE": "1"}


def test_job_runs_with_tls_and_authentication(cli, tmp_path, started, monkeypatch, demo):
    settings = started(Demo(tmp_path / "secure", flags=["--secure"])).settings
    for name, value in settings.items():
        monkeypatch.setenv(name, value)
    bucket = Bucket("secure")
    bucket.put({"in/a": b"a b a"})
    started(Worker(tmp_path, "one", ORCHESTRATOR_CA=settings["SANDSTORE_TLS_CA"])).await_log("Worker ready")
    cli(*bucket.job(), *WORD_COUNT, "--workers")
    assert bucket.result("out/") == {"a": "2", "b": "1"}
    monkeypatch.setenv("ORCHESTRATOR_PASSWORD", "wrong")
    assert "ORCHESTRATOR_PASSWORD" in cli("workers", status=1).err
