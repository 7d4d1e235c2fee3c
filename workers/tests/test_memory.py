"""Memory stays flat at ten times the input."""
import subprocess
import sys

import pytest
from kit import PACKAGE_DIR

# tracemalloc counts every thread, and in a process with many modules one resize of the interpreter's table of interned
# strings takes megabytes. So the steps run in a small process of their own.
STEPS = """
import io, pathlib, sys, tracemalloc
from sandstore_workers.task import mapper, reducer, shuffle, writers
mapper.BUFFER_BYTES_MAX = shuffle.MERGE_BYTES_MAX = 200_000
shuffle.BLOCK_BYTES = 8000
keys, few = map(int, sys.argv[1:])
for records in (few, 10 * few):
    path, file = pathlib.Path(f"output-{records}"), io.BytesIO()
    tracemalloc.start()
    step = mapper.Mapper(lambda number: [(number % keys, str(number).ljust(20_000))], None, 1, writers.TsvWriter, path)
    step.feed("input", enumerate(range(records)), str)
    step.flush()
    print(tracemalloc.get_traced_memory()[1])
    tracemalloc.stop()
    runs = [(str(path), *run) for run in shuffle._INDEX_ENTRY.iter_unpack(path.with_suffix(".index").read_bytes())]
    tracemalloc.start()
    reducer.reduce_groups(lambda _, values: sum(1 for _ in values), shuffle.merge_runs(runs, path.parent),
                          writers.TsvWriter(file, path.parent), True)
    print(tracemalloc.get_traced_memory()[1])
    tracemalloc.stop()
    assert sum(map(int, file.getvalue().split()[1::2])) == records
"""

# Runs a job, and prints the peak resident KiB of the submitter and of its largest task. ru_maxrss would include the
# process that started the submitter, so /proc serves for that one.
JOB = """
import os, re, sys
from sandstore_workers import run_job

def peak():
    return int(re.search(r"VmHWM:\\s+(\\d+)", open("/proc/self/status").read())[1])

def spread(line):
    if line.endswith("999"):
        yield "map", peak()
    yield int(line) % 5000, os.urandom(300).hex() * 4

run_job(input=sys.argv[1], output=sys.argv[2], map=spread, reducers=1,
        reduce=lambda key, values: max(peak(), *values) if key == "map" else len(values))
print(peak())
"""


def python(program, *arguments):
    prefix = f"import sys; sys.path.insert(0, {str(PACKAGE_DIR)!r})\n"
    done = subprocess.run([sys.executable, "-c", prefix + program, *arguments], capture_output=True, text=True,
                          check=False)
    assert done.returncode == 0, done.stderr
    return [int(word) for word in done.stdout.split()]


@pytest.mark.parametrize("keys", ["3", pytest.param("100", marks=pytest.mark.slow)])
@pytest.mark.parametrize("records", ["120", pytest.param("500", marks=pytest.mark.slow)])
def test_map_and_reduce_steps(keys, records):
    small_map, small_reduce, large_map, large_reduce = python(STEPS, keys, records)
    assert large_map < 1.3 * small_map and large_reduce < 1.3 * small_reduce


@pytest.mark.slow
def test_whole_job(bucket):
    def peaks(lines):
        bucket.put({f"in-{lines}": "\n".join(map(str, range(lines))).encode()})
        [submitter] = python(JOB, bucket.url(f"in-{lines}"), bucket.url(f"out-{lines}"))
        result = bucket.result(f"out-{lines}/")
        task = int(result.pop("map"))
        assert sum(map(int, result.values())) == lines
        return submitter, task

    small, large = peaks(30_000), peaks(300_000)  # 72 and 720 MB of intermediate values.
    assert large[0] < 1.3 * small[0] and large[1] < 1.3 * small[1]
