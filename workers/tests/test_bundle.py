"""Which of the user's files travel with a job."""
from pathlib import Path

import pytest

from sandstore_workers.bundle import Bundle
from sandstore_workers.errors import UsageError


@pytest.fixture(autouse=True)
def project(tmp_path):
    files = {"job.py": b"import helper, json, absent\n", "helper.py": b"def f():\n    from lib import deep\n",
             "lib/__init__.py": b"", "lib/deep.py": b"import job\n", "secret.py": b"", "other/job.py": b"x = 1\n",
             "windows.py": b"\xef\xbb\xbfx = 1\r\n", "broken.py": b"def f(:\n", "data/words.txt": b"a"}
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_bytes(content)


@pytest.mark.parametrize("entry_point", ["job:f", "job.py:f", "./job.py:f", "lib.deep:f"])
def test_module_travels_with_the_local_modules_that_it_imports(entry_point):
    bundle = Bundle()
    bundle.add_entry_point(entry_point)
    assert set(bundle.files) == {"job.py", "helper.py", "lib/__init__.py", "lib/deep.py"}


def test_other_sources():
    bundle = Bundle()
    assert bundle.add_entry_point("windows:f") == "windows.py:f"
    assert bundle.add_entry_point("only_on_workers.jobs:f") == "only_on_workers.jobs:f"
    bundle.add_entry_point("iniconfig:f")
    bundle.add_data_file(Path("data/words.txt"))
    assert {"windows.py", "iniconfig/__init__.py", "data/words.txt"} <= set(bundle.files)


@pytest.mark.parametrize(("entry_points", "message"), [
    (["job"], "expected MODULE:FUNC"), (["job:"], "expected MODULE:FUNC"), (["other/job:f"], "neither"),
    (["absent.py:f"], "cannot read .*absent.py"), (["broken:f"], "cannot parse broken.py.*line 1"),
    (["job.py:f", "other/job.py:f"], "two different files named job.py"),
])
def test_bad_entry_point_is_refused(entry_points, message):
    bundle = Bundle()
    with pytest.raises(UsageError, match=message):
        for entry_point in entry_points:
            bundle.add_entry_point(entry_point)
