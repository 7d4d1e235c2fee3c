"""An etcd watch that resumes after its last event whenever its stream ends, as etcd's clients do."""
import base64
import contextlib
import json
import time

from held_faults.connection import ETCD_PORT, FAILURES, Connection
from held_faults.stores import EtcdKeys, b64

RECONNECT_DELAY_S = 0.2
SILENCE_MAX_S = 3600  # A stream that stays open without its events is a defect, which reconnecting would hide.


class Watcher:
    def __init__(self) -> None:
        self.connection = Connection(ETCD_PORT, SILENCE_MAX_S)
        self.revision = 0
        self.seen_at: dict[tuple[str, str], float] = {}  # By event type and key.
        self.problems: set[str] = set()

    def run(self) -> None:
        """Runs until the process ends."""
        while True:
            with contextlib.suppress(*FAILURES):
                self.follow()
            self.connection.close()
            time.sleep(RECONNECT_DELAY_S)

    def follow(self) -> None:
        request = {"key": b64(f"{EtcdKeys.name}-"), "range_end": b64(f"{EtcdKeys.name}."),
                   "start_revision": self.revision + 1}
        self.connection.request("POST", "/v3/watch", json.dumps({"create_request": request}),
                                {"Grpc-Metadata-hasleader": "true"})
        with self.connection.getresponse() as response:
            for line in response:
                result = json.loads(line).get("result", {})
                if int(result.get("compact_revision", 0)):
                    self.problems.add("a watch cannot resume, because recent history was compacted")
                if not result or result.get("canceled"):
                    return
                for event in result.get("events", []):
                    revision, key = int(event["kv"]["mod_revision"]), base64.b64decode(event["kv"]["key"]).decode()
                    if revision <= self.revision:
                        self.problems.add(f"a watch received revision {revision} after {self.revision}")
                    self.revision = revision
                    self.seen_at[event.get("type", "PUT"), key] = time.monotonic()
