"""A store that is mistyped, or behind a private CA."""
import socket
import threading

import pytest
from kit import WORD_COUNT, Bucket, Demo

from sandstore_workers import outages


def test_address_of_another_service_fails_before_the_output_is_claimed(bucket, cli, pool, monkeypatch):
    bucket.put({"in/a": b"a"})
    monkeypatch.setenv("SANDSTORE_JOB_OUTAGE_S", "100000")
    monkeypatch.setenv("ORCHESTRATOR_ADDR", pool["AWS_ENDPOINT_URL"])
    assert "not from an etcd gateway" in cli(*bucket.job(), *WORD_COUNT, "--local", status=1).err
    monkeypatch.setenv("AWS_ENDPOINT_URL", pool["ORCHESTRATOR_ADDR"])
    assert "its S3 address (AWS_ENDPOINT_URL)" in cli(*bucket.job(), *WORD_COUNT, "--local", status=1).err
    assert bucket.read("out/") == {}


@pytest.mark.parametrize("variable", ["AWS_ENDPOINT_URL", "ORCHESTRATOR_ADDR"])
def test_silent_address_is_named_while_the_request_waits(bucket, cli, monkeypatch, variable):
    bucket.put({"in/a": b"a"})
    monkeypatch.setattr(outages, "SILENCE_S", 0)
    monkeypatch.setattr("sandstore_workers.runner.GATEWAY_PATIENCE_S", 0.01)
    monkeypatch.setenv("SANDSTORE_JOB_OUTAGE_S", "0")
    monkeypatch.setenv("ORCHESTRATOR_TIMEOUT_S", "600")
    named = threading.Event()
    with socket.create_server(("127.0.0.1", 0)) as silent:
        address = f"127.0.0.1:{silent.getsockname()[1]}"

        def refuse_once_named(_, message):
            if address in message and variable in message:
                named.set()
                silent.close()

        monkeypatch.setattr(outages.log, "warning", refuse_once_named)
        monkeypatch.setenv(variable, address)
        assert address in cli(*bucket.job(), *WORD_COUNT, "--local", status=1).err
    assert named.is_set() and bucket.read("out/") == {}


@pytest.mark.slow
def test_tasks_trust_the_ca_that_boto3_trusts(cli, tmp_path, started, monkeypatch, demo):
    settings = started(Demo(tmp_path / "secure", flags=["--secure"])).settings
    for name, value in settings.items():
        monkeypatch.setenv(name, value)
    bucket = Bucket("secure")
    bucket.put({"in/a": b"a b a"})
    for name in ("AWS_CA_BUNDLE", "REQUESTS_CA_BUNDLE"):
        monkeypatch.delenv(name, raising=False)
    assert "AWS_CA_BUNDLE" in cli(*bucket.job(), *WORD_COUNT, status=1).err
    (tmp_path / "config").write_text(f"[profile p]\nca_bundle = {settings['AWS_CA_BUNDLE']}\n")
    for output, variables in {"requests": {"REQUESTS_CA_BUNDLE": settings["AWS_CA_BUNDLE"]},
                              "profile": {"AWS_CONFIG_FILE": str(tmp_path / "config"), "AWS_PROFILE": "p"}}.items():
        with monkeypatch.context() as patch:
            for name, value in variables.items():
                patch.setenv(name, value)
            cli(*bucket.job(output=output), *WORD_COUNT)
        assert bucket.result(f"{output}/") == {"a": "2", "b": "1"}
