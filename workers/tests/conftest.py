import functools
import os
import secrets
from types import SimpleNamespace

import botocore.session
import pytest
from harness import SANDSTORE, isolation
from kit import Bucket, Demo

from sandstore_workers import job_command

isolation.isolate()

# Each boto3 session would parse the description of S3 again, which takes longer than most tests.
botocore.session.create_loader = functools.cache(botocore.session.create_loader)


@pytest.fixture(autouse=True)
def isolated_environment(monkeypatch, tmp_path):
    """Hides the caller's clusters, credentials and files from every test."""
    monkeypatch.chdir(tmp_path)
    for name in list(os.environ):
        if name.startswith(("AWS_", "ORCHESTRATOR_", "WORKER_", "MINIO_", "DASK_", "SANDSTORE_TLS_")):
            monkeypatch.delenv(name)
    for name, value in {"AWS_EC2_METADATA_DISABLED": "true", "AWS_CONFIG_FILE": os.devnull, "no_proxy": "*",
                        "AWS_SHARED_CREDENTIALS_FILE": os.devnull}.items():
        monkeypatch.setenv(name, value)


@pytest.fixture(scope="session")
def demo(tmp_path_factory):
    if not os.path.exists(SANDSTORE) and not os.environ.get("SANDSTORE_TEST_NEEDS_TOOLS"):
        pytest.skip(f"{SANDSTORE} is not built; run `make programs`")
    cluster = Demo(tmp_path_factory.mktemp("demo"))
    yield cluster
    cluster.kill()


@pytest.fixture
def pool(demo, monkeypatch, isolated_environment):
    """The demo's settings in the environment, with a key prefix for this test alone."""
    settings = {**demo.settings, "ORCHESTRATOR_PREFIX": f"/test-{secrets.token_hex(4)}/"}
    for name, value in settings.items():
        monkeypatch.setenv(name, value)
    return settings


@pytest.fixture
def bucket(pool):
    return Bucket(f"test-{secrets.token_hex(4)}")


@pytest.fixture
def cli(capsys):
    """Runs `sandstore-job` in this process, which saves the time of its imports."""
    def run(*arguments, status=0):
        capsys.readouterr()
        try:
            actual = job_command.main([str(argument) for argument in arguments])
        except SystemExit as stop:
            actual = stop.code
        out, err = capsys.readouterr()
        assert actual == status, out + err
        return SimpleNamespace(out=out, err=err)

    return run


@pytest.fixture
def started():
    """Registers a process, which is killed after the test. pytest shows its log if the test fails."""
    processes = []
    yield lambda process: processes.append(process) or process
    for process in processes:
        process.kill()
        print(process.log())
