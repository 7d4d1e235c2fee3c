"""What a job computes: its code, its settings and the exact objects that it reads. It never changes."""
import base64
import dataclasses
import json
from dataclasses import dataclass
from typing import Any

from .errors import JobError
from .inputs import Split, plan_tasks
from .output import part_name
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
    # These are stored only if they differ from their defaults, so that older workers run the jobs that they can.
    input_format: str = "text"
    output_format: str = "tsv"
    delimiter: str | None = None
    skip_lines: int = 0
    decimal_comma: bool = False
    stream_values: bool = False

    @property
    def writes_table(self) -> bool:
        """Whether the output files have columns, on which all reducers must agree."""
        return self.output_format in ("csv", "parquet")

    def part_names(self) -> list[str]:
        return [part_name(index, self.output_format) for index in range(self.reducers)]

    def map_tasks(self) -> list[list[Split]]:
        # Only a reader that starts at the beginning of a CSV file knows which line ends are inside quotes.
        return plan_tasks(self.objects, self.split_bytes, cut=self.input_format != "csv")

    def task_settings(self) -> dict[str, Any]:
        return {name: value for name, value in vars(self).items() if name not in ("objects", "files")}

    def encode(self) -> bytes:
        fields = {field.name: value for field in dataclasses.fields(self)
                  if (value := getattr(self, field.name)) != field.default}
        fields["files"] = {name: base64.b64encode(content).decode() for name, content in self.files.items()}
        return json.dumps(fields, default=dataclasses.asdict).encode()

    @classmethod
    def decode(cls, data: bytes) -> Manifest:
        fields = json.loads(data)
        if unknown := fields.keys() - {field.name for field in dataclasses.fields(cls)}:
            raise JobError(f"the job needs a newer version of sandstore-workers, for {', '.join(sorted(unknown))}")
        fields["objects"] = [StoredObject(**item) for item in fields["objects"]]
        fields["files"] = {name: base64.b64decode(content) for name, content in fields["files"].items()}
        return cls(**fields)
