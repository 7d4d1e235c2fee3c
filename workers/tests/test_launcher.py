"""A task's process, started by a stand-in for the Dask worker."""
import multiprocessing
import pickle
import re
import zlib
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

import psutil
import pytest
from harness import wait_until
from kit import await_exit

from sandstore_workers import launcher
from sandstore_workers.bundle import task_archive


@pytest.fixture(autouse=True)
def task(monkeypatch, tmp_path):
    state = SimpleNamespace(state="executing")
    worker = SimpleNamespace(name="test", state=SimpleNamespace(tasks={"key": state}), get_current_task=lambda: "key",
                             status=SimpleNamespace(name="running"), local_directory=tmp_path, handlers={},
                             extensions={}, contact_address="here")
    monkeypatch.setattr("distributed.get_worker", lambda: worker)
    yield state
    for extension in worker.extensions.values():
        extension.close()


def launch(source, tasks=1):
    """Returns the outcome of a batch of map tasks without input, which only import `source`."""
    job = {"map": "job.py:f", "reduce": "job.py:f", "combine": None, "reducers": 1, "output_format": "tsv",
           "ca_pem": "", "system_cas": True}
    archive = task_archive({"job.py": f"f = max\n{source}".encode()}, job)
    return launcher.make_launch()(zlib.compress(pickle.dumps({"batch": [[]] * tasks})), "token", archive)[1]


def start_program(link, options=""):
    return (f"import os, subprocess\nchild = subprocess.Popen(['sleep', '600'], {options})\n"
            f"os.symlink(str(child.pid), {str(link)!r})\n")


def await_program(link):
    wait_until("the program's start", link.is_symlink)
    return psutil.Process(int(link.readlink().name))


def test_cancel_kills_a_program_in_another_session(task, tmp_path):
    with ThreadPoolExecutor(1) as threads:
        result = threads.submit(launch, start_program(tmp_path / "pid", "start_new_session=True") + "child.wait()")
        try:
            program = await_program(tmp_path / "pid")
        finally:
            task.state = "cancelled"
        assert result.result()[0] == "retry"
    await_exit(program)


def test_programs_end_with_a_killed_worker(tmp_path):
    worker = multiprocessing.get_context("fork").Process(target=launch,
                                                         args=[start_program(tmp_path / "pid") + "child.wait()"])
    worker.start()
    try:
        program = await_program(tmp_path / "pid")
    finally:
        worker.kill()
        worker.join()
    await_exit(program)


def test_programs_end_with_their_task(tmp_path):
    with ThreadPoolExecutor(1) as threads:
        wait = f"import time\nwhile os.path.islink({str(tmp_path / 'pid')!r}): time.sleep(0.01)"
        result = threads.submit(launch, start_program(tmp_path / "pid") + wait)
        program = await_program(tmp_path / "pid")
        (tmp_path / "pid").unlink()
        assert result.result()[0] == "done"
    await_exit(program)


def test_long_error_keeps_its_beginning_and_end():
    _, message = launch("raise ValueError('x' * 20000 + 'end')")
    assert re.fullmatch(r"(?s)cannot import job.py:\nTraceback.*x\n\[\.\.\.]\nx+end", message)
    assert len(message) <= 16_000


@pytest.mark.parametrize(("source", "message"), [
    ("import os; os._exit(0)", "exited with status 0"), ("del f", "no function named f")])
def test_code_that_gives_no_result_fails_the_task(source, message):
    outcome, text = launch(source)
    assert outcome == "failed" and message in text


@pytest.mark.parametrize(("check", "processes"), [("", 1), ("assert not hasattr(os, 'used'); os.used = 1", 3)])
def test_batch_imports_the_code_for_each_task_and_shares_a_process_if_it_can(tmp_path, check, processes):
    source = f"import os\n{check}\nwith open({str(tmp_path / 'pids')!r}, 'a') as log: print(os.getpid(), file=log)"
    assert launch(source, tasks=3)[0] == "done"
    pids = (tmp_path / "pids").read_text().split()[-3:]
    assert (len(pids), len(set(pids))) == (3, processes)
