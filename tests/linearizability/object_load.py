"""S3 clients that record each request with its times and outcome, for checker/s3_judge.go."""
import http.client
import itertools
import random
import threading
import time
from collections.abc import Callable

from s3_kit import S3, Answer, etag_of

BUCKET = "history"
# The clients contend for these keys. Each is followed by keys that come and go, so the bucket splits and merges
# between them.
HOT_KEYS = [f"{letter}-hot" for letter in "abcdef"]
REQUEST_TIMEOUT_S = 15
CHUNK_BYTES = 20_000  # Too many for the object's row.
TIDE_OBJECTS = 120

Operation = dict[str, object]


class ObjectClient:
    """Asks one node, and remembers the versions that it has seen for its conditional writes."""

    def __init__(self, port: int, history: list[Operation], consistency: str = "quorum") -> None:
        self.s3 = S3(port, timeout_s=REQUEST_TIMEOUT_S)
        self.history, self.consistency = history, consistency
        self.versions: dict[str, str] = {}

    def ask(self, method: str, path: str, query: dict[str, object] | None = None, body: bytes = b"",
            **headers: str) -> Answer | None:
        """None: the outcome is unknown. Raises ConnectionRefusedError if the request was not sent."""
        try:
            answer = self.s3.ask(method, path, query, body, **headers)
        except ConnectionRefusedError:
            raise
        except (OSError, http.client.HTTPException):
            return None
        return answer if answer.status < 500 else None

    def record(self, key: str, call: int, kind: str, version: str, outcome: str = "done",
               expected: str | None = None) -> None:
        self.history.append({"key": key, "call": call, "return": time.monotonic_ns(), "kind": kind, "version": version,
                             "expected": expected, "outcome": outcome})
        if outcome == "done":
            self.versions[key] = version

    def get(self, key: str) -> bool:
        """The version is taken from the bytes, so that wrong content fits no state."""
        call = time.monotonic_ns()
        answer = self.ask("GET", f"{BUCKET}/{key}", x_sandstore_consistency=self.consistency)
        if answer is None or answer.status not in (200, 404):
            return False
        self.record(key, call, "get", etag_of(answer.body) if answer.status == 200 else "")
        return True

    def list_hot_keys(self) -> bool:
        """A listing across ranges is no snapshot, so it counts as one read of each key."""
        call = time.monotonic_ns()
        answer = self.ask("GET", BUCKET, {"list-type": 2, "delimiter": "/"}, x_sandstore_consistency=self.consistency)
        if answer is None or answer.status != 200 or answer.one("IsTruncated") != "false":
            return False
        listed = list(zip(answer.all("Contents/Key"), answer.all("Contents/ETag"), strict=True))
        for key in HOT_KEYS:
            self.record(key, call, "list", "".join(etag for name, etag in listed if name == key))
        return True

    def write(self, key: str, body: bytes | None, expected: str | None = None) -> bool:
        """Deletes without a body. A write that is refused for another reason than its condition is not recorded: it
        must have no effect, so a read that returns it fits no state."""
        condition = {} if expected is None else {"if_match": expected} if expected else {"if_none_match": "*"}
        kind, version = ("delete", "") if body is None else ("put", etag_of(body))
        call = time.monotonic_ns()
        answer = self.ask(kind.upper(), f"{BUCKET}/{key}", None, body or b"", **condition)
        if answer is None:
            self.record(key, call, kind, version, "unknown", expected)
        elif answer.status < 300:
            self.record(key, call, kind, version, "done", expected)
        elif answer.status in (404, 412):
            self.record(key, call, kind, version, "condition-failed", expected)
        return answer is not None

    def act(self, dice: random.Random, has_chunks: bool) -> bool:
        """One random request. False: the node did not respond."""
        key = dice.choice(HOT_KEYS)
        kind = dice.choices(["get", "list", "put", "delete"], [4, 1, 4, 1])[0]
        if kind in ("get", "list"):
            return self.get(key) if kind == "get" else self.list_hot_keys()
        expected = self.versions.get(key, "") if dice.random() < 0.7 else None
        if kind == "delete":
            return self.write(key, None, expected or None)
        return self.write(key, dice.randbytes(CHUNK_BYTES if has_chunks and dice.random() < 0.3 else 32), expected)


class ObjectLoad:
    """Runs from start() to finish(), which returns the history."""

    def __init__(self, ports: list[int], seed: int, has_chunks: bool) -> None:
        self.ports, self.seed, self.has_chunks = ports, seed, has_chunks
        self.history: list[Operation] = []
        self.stopping = threading.Event()
        self.threads: list[threading.Thread] = []
        self.failures: list[Exception] = []
        self.tide: list[str] = []  # The keys between the hot ones that may exist.
        self.tide_keys: set[str] = set()  # All that have been written.

    def start(self) -> "ObjectLoad":
        S3(self.ports[0]).put(BUCKET)
        for number, port in zip(range(6), itertools.cycle(self.ports)):
            client, dice = ObjectClient(port, self.history), random.Random(f"{self.seed}-{number}")
            self.repeat(lambda client=client, dice=dice: client.act(dice, self.has_chunks), 0.08)
        return self

    def repeat(self, step: Callable[[], bool], pause_s: float) -> None:
        def run() -> None:
            has_answer = True
            # After a failure it waits longer, because each unknown outcome widens the search for a linearization.
            while not self.stopping.wait(pause_s if has_answer else 1):
                try:
                    has_answer = step()
                except ConnectionRefusedError:
                    has_answer = False
                except Exception as failure:
                    self.failures.append(failure)
                    return
        self.threads.append(threading.Thread(target=run, daemon=True))
        self.threads[-1].start()

    def add_tide(self, is_rising: Callable[[], bool]) -> None:
        """Adds objects between the hot keys while is_rising(), and deletes them otherwise."""
        clients = itertools.cycle([ObjectClient(port, self.history) for port in self.ports])
        numbers, present = itertools.count(), self.tide

        def step() -> bool:
            if is_rising() and len(present) < TIDE_OBJECTS:
                number = next(numbers)
                key = f"{HOT_KEYS[number % len(HOT_KEYS)]}/{number}"
                next(clients).write(key, key.encode())
                present.append(key)
                self.tide_keys.add(key)
            elif not is_rising() and present and next(clients).write(present[-1], None):
                present.pop()
            return True

        def step_past_stopped_nodes() -> bool:
            try:
                return step()
            except ConnectionRefusedError:
                return True
        self.repeat(step_past_stopped_nodes, 0.03)

    def stop(self) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join()

    def finish(self, wait: Callable[[str, Callable[[], bool]], object]) -> list[Operation]:
        """Reads every key once more, so that a lost write shows. All nodes must be running."""
        self.stop()
        if self.failures:
            raise self.failures[0]
        clients = itertools.cycle([ObjectClient(port, self.history) for port in self.ports])
        for key in [*HOT_KEYS, *self.tide_keys]:
            wait(f"{key} is read", lambda key=key: next(clients).get(key))
        return self.history
