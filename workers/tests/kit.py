"""Processes and data for the tests. Everything listens on loopback."""
import collections
import contextlib
import io
import json
import os
import re
import select
import signal
import socket
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import boto3
import psutil
from harness import PATIENCE_S, SANDSTORE, claim_port, clean_environment, free_port, http_get, spawn, wait_until

from sandstore_workers.task import mapper, reducer, shuffle, writers

PACKAGE_DIR = Path(__file__).resolve().parents[1]
WORD_COUNT = ["--map", "sandstore_workers.examples.word_count:map_lines",
              "--reduce", "sandstore_workers.examples.word_count:reduce_counts"]


class Process:
    """A program whose output goes to a file."""

    def __init__(self, command, log, **environment):
        self._log = Path(log)
        with self._log.open("wb") as file:
            self.popen = spawn([str(item) for item in command], stdout=file, stderr=subprocess.STDOUT,
                               env=clean_environment(**environment))

    def log(self):
        return self._log.read_text(errors="replace")

    def await_log(self, pattern):
        def found():
            ended = self.popen.poll() is not None
            match = re.search(pattern, self.log())
            assert match or not ended, self.log()
            return match

        return wait_until(f"{pattern!r} in {self._log}", found, 2 * PATIENCE_S)

    def wait(self):
        return self.popen.wait(4 * PATIENCE_S)

    def family(self):
        with contextlib.suppress(psutil.NoSuchProcess):
            if self.popen.poll() is None:
                process = psutil.Process(self.popen.pid)
                return [process, *process.children(recursive=True)]
        return []

    def signal_family(self, number):
        for process in self.family():
            with contextlib.suppress(psutil.NoSuchProcess):
                process.send_signal(number)

    def kill(self):
        self.signal_family(signal.SIGKILL)
        self.popen.wait()


def python_module(module, arguments, log, **environment):
    return Process([sys.executable, "-m", module, *arguments], log, **{"PYTHONPATH": str(PACKAGE_DIR), **environment})


def consecutive_ports(count):
    while True:
        first = free_port()
        if all(claim_port(first + offset) for offset in range(1, count)):
            return first


class Demo(Process):
    """`sandstore demo`. `settings` holds the variables of its --env-file."""

    def __init__(self, directory, nodes=1, flags=()):
        directory.mkdir(exist_ok=True)
        ports = [f"--{name}={consecutive_ports(nodes)}" for name in ("port", "http-port", "s3-port", "etcd-api-port")]
        # The search port comes from the environment, because a build without search refuses its flag.
        super().__init__([SANDSTORE, "demo", f"--nodes={nodes}", f"--dir={directory}/data", *ports, *flags,
                          f"--env-file={directory}/env"], directory / "log",
                         SANDSTORE_SEARCH_PORT=str(consecutive_ports(nodes)))
        self.await_log("Try this")
        self.settings = dict(re.findall(r"export (\w+)='(.*)'", (directory / "env").read_text()))


class Bucket:
    def __init__(self, name):
        self.name = name
        self.s3 = boto3.session.Session().client("s3", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
        self.s3.create_bucket(Bucket=name)

    def url(self, key):
        return f"s3://{self.name}/{key}"

    def put(self, objects):
        for key, content in objects.items():
            self.s3.put_object(Bucket=self.name, Key=key, Body=content)

    def read(self, prefix):
        """Returns everything under a prefix. An incomplete upload appears with the content None."""
        uploads = self.s3.list_multipart_uploads(Bucket=self.name, Prefix=prefix).get("Uploads", [])
        objects = self.s3.list_objects_v2(Bucket=self.name, Prefix=prefix).get("Contents", [])
        found = dict.fromkeys(item["Key"] for item in uploads)
        for item in objects:
            found[item["Key"]] = self.s3.get_object(Bucket=self.name, Key=item["Key"])["Body"].read()
        return {key.removeprefix(prefix): content for key, content in found.items()}

    def result(self, prefix):
        """Returns the lines of a complete result as a dict."""
        objects = self.read(prefix)
        files = json.loads(objects.pop("_SUCCESS"))["files"]
        assert {item["name"]: item["size"] for item in files} == {name: len(data) for name, data in objects.items()}
        pairs = [line.split("\t") for data in objects.values() for line in data.decode().split("\n")[:-1]]
        assert len(pairs) == len(dict(pairs))
        return dict(pairs)

    def job(self, source="in", output="out", reducers=1):
        return ["submit", "--input", self.url(source), "--output", self.url(output), "--reducers", str(reducers)]


def counts_of(text):
    return {word: str(count) for word, count in collections.Counter(text.split()).items()}


def map_step(function, records, reducers=1, combine=None, output_format="tsv"):
    """Returns the runs of each reducer, in a new folder of the working directory."""
    path = Path(tempfile.mkdtemp(dir="."), "output").absolute()
    step = mapper.Mapper(function, combine, reducers, writers.WRITERS[output_format], path)
    step.feed("s3://b/k", enumerate(records, 1), "line {} of s3://b/k".format)
    step.flush()
    runs = [(str(path), *run) for run in shuffle._INDEX_ENTRY.iter_unpack(path.with_suffix(".index").read_bytes())]
    return [runs[index::reducers] for index in range(reducers)]


def reduce_step(function, runs, output_format="tsv", stream_values=False, combine=None):
    file = io.BytesIO()
    writer = writers.WRITERS[output_format](file, Path.cwd())
    reducer.reduce_groups(function, shuffle.merge_runs(runs, Path.cwd()), writer, stream_values, combine)
    writer.finish()
    return file.getvalue()


class Worker(Process):
    def __init__(self, directory, name, **environment):
        self.name = name
        self.port = free_port()
        super().__init__([sys.executable, "-m", "sandstore_workers.worker_command"], directory / f"{name}.log",
                         PYTHONPATH=str(PACKAGE_DIR), TMPDIR=str(directory), WORKER_NAME=name,
                         WORKER_PORT=str(self.port), WORKER_SLOTS="1", **environment)

    def health(self):
        return http_get(f"http://127.0.0.1:{self.port}/health", timeout=PATIENCE_S)[0]


class Link:
    """A TCP relay. While `cut` is set it discards all data, as a network that drops packets does."""

    def __init__(self, target):
        host, _, port = target.removeprefix("http://").rpartition(":")
        self._target = host, int(port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._listener.getsockname()[1]}"
        self.cut = False
        self.drop_responses = False
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._relay, args=(self._listener.accept()[0],), daemon=True).start()

    def _relay(self, client):
        with contextlib.suppress(OSError), client, socket.create_connection(self._target) as server:
            while data := (source := select.select([client, server], [], [])[0][0]).recv(65536):
                if not self.cut and not (self.drop_responses and source is server):
                    (server if source is client else client).sendall(data)

    def close(self):
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()


def write_gated_job(directory):
    """Writes a word count that blocks on the word MAP-GATE or REDUCE-GATE until the file `open` exists.

    A blocked task creates `waiting-PID`. Returns the flags that select the job.
    """
    (directory / "gated.py").write_text(f"""
import os, pathlib, time
HERE = pathlib.Path({str(directory)!r})

def gate():
    (HERE / f"waiting-{{os.getpid()}}").touch()
    while not (HERE / "open").exists():
        time.sleep(0.05)

def map_lines(line):
    if "MAP-GATE" in line:
        gate()
    return [(word, 1) for word in line.split()]

def reduce_counts(word, counts):
    if word == "REDUCE-GATE":
        gate()
    return sum(counts)
""")
    return ["--map", f"{directory}/gated.py:map_lines", "--reduce", f"{directory}/gated.py:reduce_counts"]


def await_gate(directory):
    """Returns the process of a task that is blocked."""
    marker = wait_until("a task at the gate", lambda: next(directory.glob("waiting-*"), None), 2 * PATIENCE_S)
    return psutil.Process(int(marker.name.removeprefix("waiting-")))


def await_exit(process):
    def ended():
        try:
            return process.status() == psutil.STATUS_ZOMBIE
        except psutil.NoSuchProcess:
            return True

    wait_until(f"the end of process {process.pid}", ended)
