"""Runs scenarios in parallel, each in a process with its own network and mount namespaces."""
import contextlib
import multiprocessing
import multiprocessing.connection
import shutil
import signal
import tempfile
import threading
import traceback
from collections.abc import Iterator, Mapping
from multiprocessing.process import BaseProcess
from multiprocessing.synchronize import Barrier
from pathlib import Path

import harness

from held_faults import namespaces, verdict
from held_faults.result import Result, Scenario
from held_faults.scenario import Run
from held_faults.system import System

BATCH_WAIT_MAX_S = 120


def run_confined(scenario: Scenario, system_type: type[System], scratch: Path, output: Path,
                 barrier: Barrier | None) -> None:
    def await_batch() -> None:
        if barrier:
            with contextlib.suppress(threading.BrokenBarrierError):
                barrier.wait(BATCH_WAIT_MAX_S)

    harness.die_with_parent()
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    result, logs = Result(scenario), output / scenario.name
    shutil.rmtree(logs, ignore_errors=True)
    logs.mkdir()
    try:
        namespaces.enter()
        namespaces.execute("mount", "-t", "tmpfs", "scratch", scratch)
        Run(result, system_type, scratch, logs).execute(await_batch)
    except Exception as error:
        if barrier:
            barrier.abort()
        (logs / "traceback.txt").write_text(traceback.format_exc())
        result.problems.append(f"the scenario ended early: {error!r}")
    result.problems += verdict.request_problems(result)
    if result.problems:
        result.notes.append(f"logs: {logs}")
    else:
        shutil.rmtree(logs)
    result.save(output / f"{scenario.name}.json")


def run_all(scenarios: list[Scenario], systems: Mapping[str, type[System]], jobs: int,
            output: Path, in_step: bool = False) -> Iterator[Result]:
    """Yields results as they come. Saves them in `output`, with the logs of the scenarios that failed.

    With `in_step`, scenarios run in batches that measure together, so that no cluster's start disturbs a latency."""
    context = multiprocessing.get_context("fork")
    output.mkdir(parents=True, exist_ok=True)
    waiting = list(scenarios)
    running: dict[BaseProcess, Scenario] = {}
    with tempfile.TemporaryDirectory(prefix="sandstore-held-") as scratch:
        try:
            while waiting or running:
                count = 0 if in_step and running else min(len(waiting), jobs - len(running))
                if count:
                    barrier = context.Barrier(count) if in_step else None
                for _ in range(count):
                    scenario = waiting.pop(0)
                    (output / f"{scenario.name}.json").unlink(missing_ok=True)
                    child = context.Process(target=run_confined,
                                            args=(scenario, systems[scenario.system], Path(scratch), output, barrier))
                    child.start()
                    running[child] = scenario
                ended = multiprocessing.connection.wait([process.sentinel for process in running])
                for process in [process for process in running if process.sentinel in ended]:
                    process.join()
                    scenario = running.pop(process)
                    yield (Result.load(output / f"{scenario.name}.json") if process.exitcode == 0 else
                           Result(scenario, problems=[f"the scenario exited with status {process.exitcode}"]))
        finally:
            for process in running:
                process.kill()
                process.join()
