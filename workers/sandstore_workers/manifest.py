"""What a job computes: its code, its settings and the exact objects that it reads. It never changes."""
import base64
import dataclasses
import json
from dataclasses import dataclass

from .storage import StoredObject


@dataclass(frozen=True)
class Manifest:
    job: str
    map: str
    reduce: str
    combine: str | None
    reducers: int
    encoding: str | None
    replace_invalid: bool
    split_bytes: int
    objects: list[StoredObject]
    files: dict[str, bytes]  # The user's code and data files, by relative path.

    def encode(self) -> bytes:
        files = {name: base64.b64encode(content).decode() for name, content in self.files.items()}
        return json.dumps({**dataclasses.asdict(self), "files": files}).encode()

    @classmethod
    def decode(cls, data: bytes) -> "Manifest":
        fields = json.loads(data)
        fields["objects"] = [StoredObject(**item) for item in fields["objects"]]
        fields["files"] = {name: base64.b64decode(content) for name, content in fields["files"].items()}
        return cls(**fields)
