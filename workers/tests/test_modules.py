"""A job's modules and data files as its map and reduce tasks see them."""
import sys
from pathlib import Path

import pytest
from kit import map_step, reduce_step

from sandstore_workers.bundle import Bundle
from sandstore_workers.task import user_code

MAPPER = """
import enum, pathlib
Kind = enum.Enum("Kind", "HIT")
def f(line): yield (pathlib.Path(__file__).parent / "key.txt").read_text(), Kind.HIT
"""


def in_fresh_task(directory, entry_point, step):
    before = set(sys.modules)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "path", sys.path[:])
        patch.setattr(sys, "meta_path", sys.meta_path[:])
        user_code.use_directory(directory)
        try:
            return step(user_code.load(entry_point))
        finally:
            for name in sys.modules.keys() - before:
                if name.startswith(("_job_", "mapper", "reducer", "pkg")):
                    del sys.modules[name]


@pytest.mark.parametrize(("mapper", "imported"), [
    ("mapper.py", "mapper"), ("mapper.py", None), ("random.py", None), ("my.job-1.py", None),
    ("pkg/mapper.py", "mapper"), ("pkg/mapper.py", ".mapper"), ("pkg/mapper.py", "pkg.mapper"), ("pkg/mapper.py", None),
])
def test_reducer_receives_instances_of_the_mappers_classes(tmp_path, mapper, imported):
    folder = Path(mapper).parent
    folder.mkdir(exist_ok=True)
    Path(mapper).write_text(MAPPER)
    (folder / "key.txt").write_text("key")
    (folder / "reducer.py").write_text(f"from {imported} import Kind\ndef f(key, values): return values == [Kind.HIT]"
                                       if imported else "def f(key, values): return values[0].name == 'HIT'")
    bundle = Bundle()
    entry_points = bundle.add_entry_points([f"{mapper}:f", f"{folder}/reducer.py:f"])
    bundle.add_data_file(folder / "key.txt")
    code = tmp_path / "code"
    for name, content in bundle.files.items():
        (code / name).parent.mkdir(parents=True, exist_ok=True)
        (code / name).write_bytes(content)
    runs = in_fresh_task(code, entry_points[0], lambda f: map_step(f, ["x"])[0])
    assert in_fresh_task(code, entry_points[1], lambda f: reduce_step(f, runs)) == b"key\ttrue\n"
