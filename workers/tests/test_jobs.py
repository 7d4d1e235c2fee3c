"""`sandstore-job` against `sandstore demo`, on the embedded cluster and on an existing one."""
import gzip
import json
import signal
import sys

import pytest
from harness import free_port
from kit import WORD_COUNT, Process, await_exit, await_gate, counts_of, python_module, write_gated_job

TEXT = "the café and the dog\n\nthe end\n"


def test_real_input_gives_the_same_bytes_as_clean_input(bucket, cli):
    bucket.put({"clean": (TEXT * 4).encode(), "clean-sibling": b"not part of the input", "in/": b"", "in/empty": b"",
                "in/_SUCCESS": b"{}", "in-sibling/a": b"not part of the input", "out/": b"",
                "in/a b+c%20?#&ü.txt": TEXT.replace("\n", "\r\n").encode("utf-8-sig"),
                "in//x/../no-suffix": gzip.compress(TEXT.encode()), "in/_new\nline": TEXT[:-1].encode(),
                "in/utf-16": TEXT.encode("utf-16")})
    printed = cli(*bucket.job("clean", "expected", 2), *WORD_COUNT, "--split-size=70")
    assert printed.out == f"Result: {bucket.url('expected/')}\n"
    assert "runs locally" in printed.err and "100%|####" in printed.err
    assert bucket.result("expected/") == counts_of(TEXT * 4)

    inputs = [*bucket.job("in/utf-16", reducers=2), "--input", bucket.url("in"), "--input", bucket.url("in/empty")]
    record = json.loads(cli(*inputs, *WORD_COUNT, "--local", "--json").out)
    assert bucket.read("out/") == {"": b"", **bucket.read("expected/")}
    assert json.loads(cli("status", record["id"], "--json").out) == record
    assert (record["state"], record["maps_done"], record["reduces_done"]) == ("succeeded", 4, 2)
    assert record["id"] in cli("list").out.splitlines()[1]
    assert "cannot cancel" in cli("cancel", record["id"], status=1).err


def test_batched_map_tasks_keep_their_count_order_and_own_variables(bucket, cli, tmp_path, monkeypatch):
    monkeypatch.setattr("sandstore_workers.clusters.CPU_COUNT", 1)
    bucket.put({f"in/{number}": f"header\n{number}\n".encode() for number in range(9)})
    (tmp_path / "state").mkdir()
    (tmp_path / "state/lines.py").write_text("seen = []")
    (tmp_path / "job.py").write_text("from state.lines import seen\n"
                                     "def rows(line): return seen.append(line) or [('k', line)] * (len(seen) > 1)\n"
                                     "def join(key, lines): return ''.join(lines)\n")
    record = json.loads(cli(*bucket.job(), "--map=job.py:rows", "--reduce=job.py:join", "--json").out)
    assert (record["maps_done"], record["maps_total"], bucket.result("out/")) == (9, 9, {"k": "012345678"})


@pytest.mark.slow
def test_empty_objects_give_an_empty_result_without_a_gateway(bucket, cli, monkeypatch):
    monkeypatch.delenv("ORCHESTRATOR_ADDR")
    monkeypatch.setenv("MINIO_ENDPOINT", bucket.s3.meta.endpoint_url.removeprefix("http://"))
    monkeypatch.delenv("AWS_ENDPOINT_URL")
    bucket.put({"day-1": b"", "day-2": b""})
    cli(*bucket.job("day-"), *WORD_COUNT)
    assert bucket.result("out/") == {}


def test_unusable_prefixes_are_refused_and_left_alone(bucket, cli):
    objects = {"in/a": b"a", "folder/": b"", "used/mine": b"1", "done/_SUCCESS": b"", "busy/_JOB": b""}
    bucket.put(objects)
    for source, output, message in [
            ("absent", "out", "no objects under"), ("folder", "out", "no objects under"), ("in/*", "out", "wildcards"),
            ("in", "in", "overlaps"), ("in", "in/out", "overlaps"), ("in/a", "in", "overlaps"), ("", "out", "overlaps"),
            ("i", "in-out", "overlaps"), ("in", "used", "not empty"), ("in", "done", "complete result"),
            ("in", "busy", "in use"), ("busy", "out", "unfinished job")]:
        assert message in cli(*bucket.job(source, output), *WORD_COUNT, status=1).err, (source, output)
    assert "NoSuchBucket" in cli(*bucket.job()[:3], *WORD_COUNT, "--output=s3://absent/out", status=1).err
    assert bucket.read("") == objects
    assert json.loads(cli("list", "--json").out) == {"jobs": []}
    assert "no job" in cli("status", "absent", status=1).err


@pytest.mark.parametrize(("flags", "message"), [
    (["--input=/tmp/a"], "not an S3 URL"), (["--reducers=0"], "from 1 to 1000"), (["--encoding=hex"], "encoding"),
    (["--split-size=0"], "a size"), (["--local", "--detach"], "not allowed"), (["--detach"], "ORCHESTRATOR_ADDR"),
    (["--scheduler="], "empty"), (["--task-endpoint=127.0.0.1:1"], "needs --scheduler"), ([], "AWS_ENDPOINT_URL"),
    (["--output=s3://b/other"], "--output: takes one value"), (["--map=other:f"], "--map: takes one value"),
    (["--scheduler=127.0.0.1:1", "--task-endpoint="], "--task-endpoint is empty"),
])
def test_usage_error(cli, flags, message):
    assert message in cli("submit", "--input=s3://b/in", "--output=s3://b/out", *WORD_COUNT, *flags, status=2).err


def test_failed_job_shows_the_traceback_and_leaves_nothing(bucket, cli, tmp_path):
    bucket.put({"in/a": b"a b c d e f stop"})
    (tmp_path / "stop.txt").write_text("stop")
    (tmp_path / "helper.py").write_text("STOP = open('stop.txt').read()\n")
    source = ("import helper\n"
              "def split(line): return [(word, 1) for word in line.split() if word != helper.STOP]\n"
              "def total(word, counts): return 6 // DIVISOR\n")
    job = [*bucket.job(reducers=2), "--map=random:split", "--reduce=random.py:total", "--include=stop.txt"]
    (tmp_path / "random.py").write_text(source.replace("DIVISOR", "(word != 'f')"))
    error = cli(*job, status=1).err
    assert "failed for the key 'f'" in error and 'File "random.py", line 3, in total' in error
    assert "ZeroDivisionError" in error
    assert bucket.read("out/") == {}

    (tmp_path / "random.py").write_text(source.replace("DIVISOR", "2"))
    cli(*job)
    assert bucket.result("out/") == dict.fromkeys("abcdef", "3")


@pytest.mark.slow
@pytest.mark.parametrize(("source", "message"), [
    ("import os\ndef f(line): os._exit(0)", "exited with status 0"), ("def g(line): pass", "no function named f")])
def test_code_that_gives_no_result_fails_the_job(bucket, cli, tmp_path, source, message):
    bucket.put({"in/a": b"a"})
    (tmp_path / "job.py").write_text(source)
    assert message in cli(*bucket.job(), *WORD_COUNT[2:], f"--map={tmp_path}/job.py:f", status=1).err
    assert bucket.read("out/") == {}


@pytest.mark.slow
def test_job_reads_the_input_as_it_was_submitted(bucket, cli):
    bucket.put({"in/a": b"old"})
    first, second = (cli(*bucket.job(output=output), *WORD_COUNT, "--detach").out.strip() for output in ("x", "y"))
    bucket.put({"in/b": b"later"})
    cli("resume", first, "--local")
    assert bucket.result("x/") == {"old": "1"}
    bucket.put({"in/a": b"new"})
    assert "changed or deleted after the job was submitted" in cli("resume", second, "--local", status=1).err


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGHUP])
def test_ctrl_c_or_hangup_stops_the_tasks_and_frees_the_output(bucket, cli, tmp_path, started, number):
    bucket.put({"in/a": b"MAP-GATE"})
    submitter = started(python_module("sandstore_workers.job_command", [*bucket.job(), *write_gated_job(tmp_path)],
                                      tmp_path / "log"))
    task = await_gate(tmp_path)
    submitter.popen.send_signal(number)
    assert submitter.wait() == 130
    assert "cancelled" in submitter.log() and "Traceback" not in submitter.log()
    await_exit(task)
    assert bucket.read("out/") == {}


@pytest.mark.slow
def test_unreachable_scheduler_claims_nothing(bucket, cli):
    bucket.put({"in/a": b"a"})
    job = [*bucket.job(), *WORD_COUNT]
    assert "cannot connect" in cli(*job, f"--scheduler=127.0.0.1:{free_port()}", status=1).err
    assert "not a Dask address" in cli(*job, "--scheduler=http://127.0.0.1:1", status=2).err
    assert bucket.read("out/") == {}


def test_existing_cluster_needs_only_dask(bucket, cli, tmp_path, started):
    (tmp_path / "site").mkdir()
    for module in ("sandstore_workers", "boto3"):
        (tmp_path / "site" / f"{module}.py").write_text("raise ImportError('not installed')")
    port = free_port()
    script = ("import distributed, threading; cluster = distributed.LocalCluster(n_workers=1, threads_per_worker=1, "
              f"processes=False, protocol='tcp://', host='127.0.0.1', scheduler_port={port}, "
              "dashboard_address='127.0.0.1:0', worker_dashboard_address='127.0.0.1:0'); "
              "print('listening', flush=True); threading.Event().wait()")
    cluster = started(Process([sys.executable, "-P", "-c", script], tmp_path / "log", PYTHONPATH=f"{tmp_path}/site",
                              TMPDIR=str(tmp_path), AWS_SECRET_ACCESS_KEY="unknown"))
    bucket.put({"in/a": TEXT.encode()})
    cluster.await_log("listening")
    cli(*bucket.job(), *WORD_COUNT, f"--scheduler=tcp://127.0.0.1:{port}")
    assert bucket.result("out/") == counts_of(TEXT)
    assert cluster.popen.poll() is None
