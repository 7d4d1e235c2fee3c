"""Nodes of the store are killed just before a step of a job. The job succeeds, and computes nothing twice."""
import pytest
from harness import Cluster, free_port
from kit import Bucket

from sandstore_workers import outages, run_job, runner
from sandstore_workers.output import Output
from sandstore_workers.records import GatewayJobTable

pytestmark = pytest.mark.slow


@pytest.fixture
def store(demo, monkeypatch):
    """Three nodes. The first serves S3, and is the last of the gateways."""
    cluster = Cluster(**{"root-access-key": "test", "root-secret-key": "only-for-this-test"})
    for node in cluster.nodes:
        node.flags.update({name: f"127.0.0.1:{free_port()}" for name in ("s3-listen", "etcd-api-listen")})
    settings = {"AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "only-for-this-test",
                "AWS_ENDPOINT_URL": f"http://{cluster.nodes[0].flags['s3-listen']}",
                "ORCHESTRATOR_ADDR": ",".join(node.flags["etcd-api-listen"] for node in reversed(cluster.nodes))}
    for name, value in settings.items():
        monkeypatch.setenv(name, value)
    monkeypatch.setattr(runner, "GATEWAY_PATIENCE_S", 0.1)
    try:
        cluster.start()
        cluster.await_ready()
        yield cluster
    finally:
        cluster.close()


@pytest.mark.parametrize(("owner", "step", "survivors"), [
    (Output, "claim", 0), (GatewayJobTable, "create", 0), (Output, "_mark_complete", 0), (Output, "commit", 2)])
def test_job_outlasts_killed_nodes(store, monkeypatch, tmp_path, owner, step, survivors):
    bucket, calls = Bucket("data"), str(tmp_path / "calls")
    bucket.put({"in/a": b"a b a", "out/part-00005": b"old", "out/_SUCCESS": b"{}"})
    original = getattr(owner, step)

    def kill_first(*arguments):
        monkeypatch.setattr(owner, step, original)
        for node in store.nodes[survivors:]:
            node.kill()
        return original(*arguments)

    def restart_once_the_job_waits(message, *_):
        for node in store.nodes:
            if "retrying" in message and not survivors and not node.running():
                node.start()

    def words(line):
        with open(calls, "a") as file:
            print(line, file=file)
        return [(word, 1) for word in line.split()]

    monkeypatch.setattr(owner, step, kill_first)
    monkeypatch.setattr(outages.log, "warning", restart_once_the_job_waits)
    record = run_job(input=bucket.url("in"), output=bucket.url("out"), map=words, reduce=lambda _, ones: sum(ones),
                     reducers=2, overwrite=True)
    assert getattr(owner, step) is original
    assert bucket.result("out/") == {"a": "2", "b": "1"} and (tmp_path / "calls").read_text() == "a b a\n"
    assert outages.wait_out(lambda: GatewayJobTable(runner.connect_gateway()).get(record.id)) == record
