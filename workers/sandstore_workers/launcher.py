"""The only code of ours that runs inside a Dask worker. It travels as source, so it imports nothing from this package.

A process per task keeps the modules of different jobs apart, lets a cancelled task be killed, keeps crashes away from
the worker, and fixes the hash seed, on which the order of sets depends.

A map task's output stays in a file on its worker, and a reducer's worker copies its share in pieces over Dask's
connections. Dask itself would hold all inputs of a task in memory, and its own shuffle is for data frames and arrays.
"""
import asyncio
import concurrent.futures
import contextlib
import io
import json
import os
import pickle
import secrets
import select
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
import zipfile
import zlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, Any

import dask.config
import dask.utils
import psutil  # type: ignore[import-untyped]

# ("done", result), ("failed", message), ("retry", message), ("outage", message), or ("lost", (message, outputs)).
Outcome = tuple[str, Any]

TRANSFER_BYTES = 2 << 20
_POLL_INTERVAL_S = 0.2
_INDEX_ENTRY = struct.Struct("<3Q")  # A run's offset, length and largest block, as task/shuffle.py writes them.


class _EarlyOutcome(Exception):
    """Ends a task before its process has started. The arguments are the outcome."""


def _kill_tree(pid: int) -> None:
    """Also reaches programs that have left the task's process group, as `timeout` does."""
    with contextlib.suppress(psutil.Error):
        task = psutil.Process(pid)
        for process in (task, *task.children(recursive=True)):
            with contextlib.suppress(psutil.Error):
                process.kill()


def _transfers(runs: list[Any]) -> Iterator[list[tuple[str, int, int]]]:
    """Cuts and groups the byte ranges of runs into requests of at most TRANSFER_BYTES."""
    ranges, free = [], TRANSFER_BYTES
    for output, start, length, _ in runs:
        offset, end = start, start + length
        while offset < end:
            taken = min(end - offset, free)
            ranges.append((output, offset, taken))
            offset, free = offset + taken, free - taken
            if not free:
                yield ranges
                ranges, free = [], TRANSFER_BYTES
    if ranges:
        yield ranges


class Launcher:
    """One attempt at a job on one worker: its files and its fork server. It ends when the worker forgets its tasks."""

    def __init__(self, worker: Any, token: str, archive: bytes) -> None:
        self._worker = worker
        self._token = token
        self._archive = archive
        self._lock = threading.Lock()
        self._keys: set[str] = set()
        self._outputs: set[str] = set()
        self._server: tuple[subprocess.Popen[bytes], socket.socket] | None = None
        self._closed = False
        self._directory = Path(tempfile.mkdtemp(prefix="sandstore-job-", dir=worker.local_directory)).absolute()
        self._extract(self._directory, user_code=False)
        self._reducers = json.loads((self._directory / "job.json").read_bytes())["reducers"]
        worker.handlers[token] = self._serve_peer
        worker.extensions = {**worker.extensions, token: self}  # The worker calls close() when it stops.
        threading.Thread(target=self._close_when_forgotten, daemon=True).start()

    def _extract(self, directory: Path, user_code: bool) -> None:
        with zipfile.ZipFile(io.BytesIO(self._archive)) as archive:
            archive.extractall(directory, [name for name in archive.namelist()
                                           if name.startswith("code/") == user_code])

    def admit(self, key: str) -> None:
        """The caller holds the worker's lock `sandstore_lock`, so the launcher cannot end in between."""
        self._keys.add(key)

    def _close_when_forgotten(self) -> None:
        while not self._closed:
            time.sleep(5 * _POLL_INTERVAL_S)
            with self._worker.sandstore_lock:
                if not any(key in self._worker.state.tasks for key in self._keys):
                    self._worker.handlers.pop(self._token)
                    # The event loop may be iterating over the extensions.
                    self._worker.extensions = {name: extension for name, extension in self._worker.extensions.items()
                                               if extension is not self}
                    break
        self.close()

    def close(self) -> None:
        with self._lock:
            self._closed = True
            if self._server:
                with contextlib.suppress(OSError):
                    self._server[1].shutdown(socket.SHUT_RDWR)
                self._server[1].close()
                self._server[0].wait()
        shutil.rmtree(self._directory, ignore_errors=True)

    def _locate(self, outputs: list[str], reducer: int) -> list[tuple[str, int, int, int]]:
        runs: list[Any] = []
        for output in outputs:
            entries = list(_INDEX_ENTRY.iter_unpack(self._path_of(output).with_suffix(".index").read_bytes()))
            runs += [(output, *entry) for entry in entries[reducer::self._reducers] if entry[1]]
        return runs

    def _path_of(self, output: str) -> Path:
        if output not in self._outputs:
            raise FileNotFoundError(f"{self._worker.name} does not have the map output {output}")
        return self._directory / output

    def _read(self, ranges: list[tuple[str, int, int]]) -> bytes:
        pieces = []
        for output, offset, length in ranges:
            with self._path_of(output).open("rb") as file:
                pieces.append(os.pread(file.fileno(), length, offset))
        return b"".join(pieces)

    async def _serve_peer(self, ranges: Any = None, outputs: Any = None, reducer: int = 0) -> dict[str, Any]:
        if ranges:
            return {"data": await asyncio.to_thread(self._read, ranges)}
        return {"runs": await asyncio.to_thread(self._locate, outputs, reducer)}

    def _ask_peer(self, address: str, cancelled: Callable[[], bool], **request: object) -> Any:
        async def ask() -> Any:
            timeout_s = sum(dask.utils.parse_timedelta(dask.config.get(f"distributed.comm.timeouts.{name}"))
                            for name in ("connect", "tcp"))
            return await asyncio.wait_for(getattr(self._worker.rpc(address), self._token)(**request), timeout_s)

        response = asyncio.run_coroutine_threadsafe(ask(), self._worker.loop.asyncio_loop)
        while not concurrent.futures.wait([response], _POLL_INTERVAL_S).done:
            if cancelled():
                response.cancel()
        return response.result()

    def _fetch(self, address: str, outputs: list[str], reducer: int, file: IO[bytes],
               cancelled: Callable[[], bool]) -> list[tuple[str, str, int, int, int]]:
        """Appends a peer's runs to `file`. Returns the map output and the new place of each."""
        def ask(field: str, **request: object) -> Any:
            try:
                response = self._ask_peer(address, cancelled, **request)[field]
                if field == "data" and len(response) != sum(length for *_, length in ranges):
                    raise EOFError("a file is shorter than its index says")
            except Exception as error:
                message = f"{self._worker.name} cannot fetch map output from {address}: {error!r}"
                raise _EarlyOutcome("lost", (message, outputs)) from None
            return response

        runs = ask("runs", outputs=outputs, reducer=reducer)
        copies, offset = [], file.tell()
        for output, _, length, largest in runs:
            copies.append((output, file.name, offset, length, largest))
            offset += length
        for ranges in _transfers(runs):
            file.write(ask("data", ranges=ranges))
        return copies

    def _gather(self, places: list[list[str]], reducer: int, directory: Path,
                cancelled: Callable[[], bool]) -> list[tuple[str, int, int, int]]:
        """Returns a reducer's runs in the order of the input. `places` has each map task's worker and output."""
        runs: dict[str, list[Any]] = {output: [] for _, output in places}
        remote: dict[str, list[str]] = {}
        for address, output in places:
            if output not in self._outputs:
                remote.setdefault(address, []).append(output)
                continue
            try:
                runs[output] = [(str(self._path_of(output)), *run[1:]) for run in self._locate([output], reducer)]
            except FileNotFoundError as error:
                raise _EarlyOutcome("lost", (str(error), [output])) from None
        with (directory / "runs").open("wb") as file:
            for address, outputs in remote.items():
                for output, *run in self._fetch(address, outputs, reducer, file, cancelled):
                    runs[output].append(tuple(run))
        return [run for of_output in runs.values() for run in of_output]

    def _start_server(self) -> tuple[subprocess.Popen[bytes], socket.socket]:
        # As under Dask's nanny, numerical libraries get one thread, because there is already a task for each CPU.
        threads = {name: str(value) for name, value in dask.config.get("distributed.nanny.pre-spawn-environ").items()
                   if name.endswith("_NUM_THREADS")}
        environment = {**threads, **os.environ, "PYTHONHASHSEED": "0", "PYTHONUTF8": "1", "PYTHONSAFEPATH": ""}
        ours, theirs = socket.socketpair()
        with theirs:
            return subprocess.Popen([sys.executable, "-m", "_sandstore_task"], cwd=self._directory, env=environment,
                                    stdin=theirs.fileno(), stdout=2, process_group=0), ours

    def _fork(self, directory: Path) -> socket.socket:
        ours, theirs = socket.socketpair()
        with self._lock, theirs:
            if self._closed:
                raise _EarlyOutcome("retry", f"{self._worker.name} is stopping")
            if self._server is None or self._server[0].poll() is not None:
                self._server = self._start_server()
            ours.sendall(os.fsencode(directory) + b"\n")
            socket.send_fds(self._server[1], [b"t"], [theirs.fileno()])
        return ours

    def _execute(self, directory: Path, cancelled: Callable[[], bool]) -> Outcome:
        received = b""
        with self._fork(directory) as channel, contextlib.suppress(ConnectionError):
            poller = select.poll()
            poller.register(channel, select.POLLIN)
            while True:
                if poller.poll(1000 * _POLL_INTERVAL_S):
                    if not (data := channel.recv(64)):
                        break
                    received += data
                elif received and cancelled():
                    _kill_tree(int(received.split()[0]))
        numbers, process = [int(line) for line in received.split()], f"a task's process on {self._worker.name}"
        if len(numbers) < 2:
            if numbers:
                with contextlib.suppress(OSError):
                    os.killpg(numbers[0], signal.SIGKILL)
            return "retry", f"the parent of {process} ended; see that worker's log"
        if (status := numbers[1]) < 0:
            hint = "; it may have run out of memory" if -status == signal.SIGKILL else ""
            return "retry", f"{process} ended with signal {-status} ({signal.strsignal(-status)}){hint}"
        if status > 0 or not (directory / "response").exists():
            return "failed", f"{process} exited with status {status} before it had a result; see that worker's log"
        outcome: Outcome = pickle.loads((directory / "response").read_bytes())
        return outcome

    def _run_process(self, request: dict[str, Any], places: list[list[str]] | None,
                     cancelled: Callable[[], bool]) -> Outcome:
        with tempfile.TemporaryDirectory(prefix="task-", dir=self._directory, ignore_cleanup_errors=True) as name:
            directory = Path(name)
            self._extract(directory, user_code=True)
            try:
                if places is not None:
                    request["runs"] = self._gather(places, request["reducer"], directory, cancelled)
                (directory / "request").write_bytes(pickle.dumps(request))
                return self._execute(directory, cancelled)
            except _EarlyOutcome as early:
                return early.args

    def _run_maps(self, batches: list[list[Any]], cancelled: Callable[[], bool]) -> Outcome:
        """Runs each batch in a process. All append to one output."""
        output = secrets.token_hex(8)
        for index, batch in enumerate(batches):
            if index and cancelled():
                return "retry", f"a task on {self._worker.name} was cancelled"
            outcome = self._run_process({"batch": batch, "output": str(self._directory / output)}, None, cancelled)
            if outcome[0] != "done":
                return outcome
        self._outputs.add(output)
        return "done", (self._worker.contact_address or self._worker.address, output)

    def run(self, key: str, packed_request: bytes, packed_places: bytes | None) -> Outcome:
        """Runs a batch of map tasks, whose result is its worker and output, or with `packed_places` a reduce task."""
        state = self._worker.state.tasks.get(key)

        def cancelled() -> bool:
            return (state and state.state == "cancelled") or self._worker.status.name in ("closing", "closed")

        request = pickle.loads(zlib.decompress(packed_request))
        if packed_places is not None:
            return self._run_process(request, pickle.loads(zlib.decompress(packed_places)), cancelled)
        outcome = self._run_maps([request["batch"]], cancelled)
        if outcome[0] in ("failed", "retry") and len(request["batch"]) > 1 and not cancelled():
            # Some code works only once in a process, for example because it registers a name with a library.
            return self._run_maps([[task] for task in request["batch"]], cancelled)
        return outcome


def make_launch() -> Callable[..., tuple[str, Outcome]]:
    """Returns the function of all Dask tasks. It is local, so Dask pickles it by value."""

    def launch(request: bytes, token: str, archive: bytes, places: bytes | None = None) -> tuple[str, Outcome]:
        from distributed import get_worker

        worker = get_worker()
        key = str(worker.get_current_task())
        with vars(worker).setdefault("sandstore_lock", threading.Lock()):
            launcher: Any = worker.extensions.get(token)
            if launcher is None:
                module: dict[str, Any] = {"__name__": "_sandstore_launcher"}
                exec(compile(zipfile.ZipFile(io.BytesIO(archive)).read("launcher"), "launcher.py", "exec"), module)
                launcher = module["Launcher"](worker, token, archive)
            launcher.admit(key)
        return key, launcher.run(key, request, places)

    return launch
