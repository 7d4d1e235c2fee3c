"""For bench/search: starts, restarts and observes the servers that it compares."""
import contextlib
import http.client
import json
import os
import signal
import subprocess
import sys
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NoReturn

ROOT = Path(__file__).resolve().parent.parent
sys.path.insert(0, str(ROOT / "tests" / "search"))
import search_kit  # noqa: E402  (processes, ports and waiting are the same as in the tests)

# isort: split
import harness  # noqa: E402

SANDSTORE = Path(harness.SANDSTORE)
PEER_TRANSPORT_PORT_OFFSET = 100
TIMEOUT_S = 600
RESTART_POLL_S = 0.02
EVICTION_INTERVAL_S = 0.2


def fail(message: str, status: int = 1) -> NoReturn:
    print(f"bench/search: {message}", file=sys.stderr)
    sys.exit(status)


def output_of(command: list[str], what: str, cwd: Path | None = None) -> str:
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        fail(f"{what} failed:\n{done.stdout}{done.stderr}")
    return done.stdout


def stat_fields(pid: int) -> list[str]:
    """The fields of /proc/PID/stat from the state on."""
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()


def is_running(pid: int) -> bool:
    try:
        return stat_fields(pid)[0] != "Z" or len(os.listdir(f"/proc/{pid}/task")) > 1
    except OSError:
        return False


@dataclass
class Server:
    name: str
    url: str
    pids: list[int]
    # These two are None for a server that was already running. `start` returns the new process's id.
    directory: Path | None = None
    start: Callable[[], int] | None = None

    def exchange(self, method: str, path: str) -> tuple[int, bytes]:
        address = urllib.parse.urlsplit(self.url)
        with contextlib.closing(http.client.HTTPConnection(address.netloc, timeout=TIMEOUT_S)) as connection:
            connection.request(method, path)
            response = connection.getresponse()
            return response.status, response.read()

    def request(self, method: str, path: str, allowed: tuple[int, ...] = (200,)) -> Any:
        try:
            status, body = self.exchange(method, path)
        except (OSError, http.client.HTTPException) as error:
            fail(f"{method} {path} on {self.name} at {self.url} failed: {error}")
        if status not in allowed:
            fail(f"{method} {path} on {self.name} returned {status}: {body[:500].decode(errors='replace')}")
        return json.loads(body)

    def cpu_s(self) -> float:
        return sum(int(ticks) for pid in self.pids for ticks in stat_fields(pid)[11:13]) / os.sysconf("SC_CLK_TCK")

    def await_idle(self) -> None:
        """Merges are a part of indexing."""
        before = -1.0
        while self.cpu_s() - before > 0.1:
            before = self.cpu_s()
            time.sleep(3)

    def memory_bytes(self, name: str) -> int:
        """`name` is that of a line of /proc/PID/status."""
        lines = (line.split() for pid in self.pids for line in Path(f"/proc/{pid}/status").read_text().splitlines())
        return sum(int(words[1]) << 10 for words in lines if words[0] == f"{name}:")

    def files(self) -> Iterator[str]:
        for folder, _, names in os.walk(self.directory) if self.directory else []:
            yield from (os.path.join(folder, name) for name in names)

    def directory_bytes(self) -> int:
        total = 0
        for path in self.files():
            with contextlib.suppress(FileNotFoundError):
                total += os.stat(path).st_blocks * 512
        return total

    def restart_s(self, index: str, documents: int) -> float | None:
        """Stops the server gracefully. Returns the time from its start until a search finds all documents."""
        if self.start is None:
            return None
        [pid] = self.pids
        os.kill(pid, signal.SIGTERM)
        harness.wait_until(f"{self.name} stops", lambda: not is_running(pid), TIMEOUT_S)
        began = time.monotonic()
        self.pids = [self.start()]
        while is_running(self.pids[0]) and time.monotonic() - began < TIMEOUT_S:
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, body = self.exchange("GET", f"/{index}/_search?track_total_hits=true")
                if status == 200 and json.loads(body)["hits"]["total"]["value"] == documents:
                    return time.monotonic() - began
            time.sleep(RESTART_POLL_S)
        fail(f"{self.name} did not return its {documents} documents after a restart")

    @contextlib.contextmanager
    def without_page_cache(self) -> Iterator[None]:
        """Keeps dropping the server's files from the page cache, as a cgroup's memory limit would."""
        is_done = threading.Event()

        def evict() -> None:
            while not is_done.wait(EVICTION_INTERVAL_S):
                for path in self.files():
                    with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)

        thread = threading.Thread(target=evict)
        thread.start()
        try:
            yield
        finally:
            is_done.set()
            thread.join()


@contextlib.contextmanager
def sandstore(cache_size: str | None, memory_mib: int | None = None) -> Iterator[Server]:
    with contextlib.closing(search_kit.serve_search(harness.Cluster(size=1))) as cluster:
        [node] = cluster.nodes
        if cache_size:
            node.flags["search-cache"] = cache_size
        if memory_mib:
            node.env["MAX_MEMORY"] = f"{memory_mib}M"
        node.start()
        harness.wait_until("Sandstore starts", lambda: not node.running() or cluster.leader())
        if not node.running():
            fail(f"Sandstore did not start. Was it built with SEARCH=off? Its log:\n{node.log()}", 2)
        search_kit.Search(node.search_port).await_ready().close()
        yield Server("Sandstore", f"http://127.0.0.1:{node.search_port}", [node.child.pid], Path(node.data_dir),
                     lambda: int(node.start().child.pid))


@contextlib.contextmanager
def opensearch(peer: Path, heap: str, folder: Path) -> Iterator[Server]:
    port = harness.free_port()
    while not harness.claim_port(port + PEER_TRANSPORT_PORT_OFFSET):
        port = harness.free_port()
    with contextlib.ExitStack() as cleanup:
        cleanup.callback(lambda: subprocess.run([peer, "down", "--dir", folder], check=False))
        url = output_of([str(peer), "up", "--dir", str(folder), "--port", str(port), "--heap", heap],
                        "starting OpenSearch")
        pid = int((folder / "pids").read_text())
        command = Path(f"/proc/{pid}/cmdline").read_text().split("\0")[:-1]
        restarted = harness.Process("OpenSearch", command, folder / "node-1.log", dict(os.environ))
        cleanup.callback(restarted.kill)
        yield Server("OpenSearch", url.strip(), [pid], folder / "node-1" / "data",
                     lambda: int(restarted.start().child.pid))
