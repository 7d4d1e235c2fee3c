"""A word-count job with a known result, for the tests and the benchmark of the simulated clouds."""
import json
import random
import uuid
from collections import Counter
from typing import Any

from clouds_tool.environment import BUCKET, Environment

EXAMPLE = "sandstore_workers.examples.word_count"
JOB_TIMEOUT_S = 300
WORDS_PER_LINE = 10

# These run in a worker, which has boto3 and the store's address. Their arguments are the bucket and a prefix.
UPLOAD = """
import boto3, json, sys
s3 = boto3.client("s3")
for name, text in json.load(sys.stdin).items():
    s3.put_object(Bucket=sys.argv[1], Key=sys.argv[2] + name, Body=text.encode())
"""
DOWNLOAD = """
import boto3, json, sys
objects = boto3.resource("s3").Bucket(sys.argv[1]).objects.filter(Prefix=sys.argv[2])
json.dump({each.key.removeprefix(sys.argv[2]): each.get()["Body"].read().decode() for each in objects}, sys.stdout)
"""
REMOVE = """
import boto3, sys
boto3.resource("s3").Bucket(sys.argv[1]).objects.filter(Prefix=sys.argv[2]).delete()
"""


class WordCount:
    """Owns one prefix of the bucket. Every method raises OSError if a command in a container fails."""

    def __init__(self, environment: Environment, objects: int, lines: int) -> None:
        """Uploads `objects` texts of `lines` lines each; the texts are the same every time."""
        self._environment = environment
        self._prefix = f"word-count-{uuid.uuid4().hex[:8]}/"
        self.worker = "worker-aws-1"  # The container in which the commands run.
        generator = random.Random(1)
        words = ["".join(generator.choices("abcdefghijklmnopqrstuvwxyz", k=7)) for _ in range(5000)]
        texts = {f"{index:03}.txt": "".join(" ".join(generator.choices(words, k=WORDS_PER_LINE)) + "\n"
                                            for _ in range(lines)) for index in range(objects)}
        self._expected = Counter(word for text in texts.values() for word in text.split())
        self._python(UPLOAD, "input/", json.dumps(texts))

    def _python(self, program: str, prefix: str, text: str = "") -> str:
        return self._environment.execute(self.worker, "python3", "-c", program, BUCKET, self._prefix + prefix,
                                         text=text)

    def job(self, *arguments: str) -> Any:
        """Runs sandstore-job and returns the JSON that it prints."""
        return json.loads(self._environment.execute(self.worker, "sandstore-job", *arguments, "--json",
                                                    timeout_s=JOB_TIMEOUT_S))

    def submit(self, output: str, mode: str = "--workers", mapper: str = f"{EXAMPLE}:map_lines") -> Any:
        """Returns the job's record: at the end, or at once if `mode` is --detach."""
        url = f"s3://{BUCKET}/{self._prefix}"
        return self.job("submit", mode, "--input", f"{url}input", "--output", url + output, "--map", mapper,
                        "--reduce", f"{EXAMPLE}:reduce_counts")

    def result(self, output: str) -> dict[str, str]:
        """Returns the output files other than _SUCCESS. Raises ValueError if they are incomplete or wrong."""
        files: dict[str, str] = json.loads(self._python(DOWNLOAD, f"{output}/"))
        if files.pop("_SUCCESS", None) is None:
            raise ValueError(f"the output {output} has no _SUCCESS, only {sorted(files)}")
        found = sorted(line for text in files.values() for line in text.splitlines())
        expected = sorted(f"{word}\t{count}" for word, count in self._expected.items())
        if found != expected:
            raise ValueError(f"the output {output} has {len(found)} lines in {sorted(files)}, expected "
                             f"{len(expected)}; differences: {sorted(set(found) ^ set(expected))[:5]}")
        return files

    def remove(self) -> None:
        self._python(REMOVE, "")
