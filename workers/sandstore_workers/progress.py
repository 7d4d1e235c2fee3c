"""A job's progress on standard error."""
import contextlib
import shutil
import sys

from tqdm import tqdm

from .records import JobRecord


def summary(record: JobRecord) -> str:
    text = (f"{record.state}, map {record.maps_done}/{record.maps_total}, "
            f"reduce {record.reduces_done}/{record.reduces_total}")
    return text + (f", attempt {record.attempt}" if record.attempt > 1 else "")


class ProgressBar:
    """Redraws one line on a terminal. In a log it prints a line for each new state and each tenth of the tasks."""

    def __init__(self, record: JobRecord) -> None:
        self._total = record.maps_total + record.reduces_total
        # Some pseudo-terminals report a size of zero, at which tqdm would draw nothing.
        columns, rows = shutil.get_terminal_size()
        self._bar = tqdm(total=self._total, bar_format="{percentage:3.0f}%|{bar:20}| {elapsed} {desc}",
                         desc=summary(record), disable=None, ncols=columns - 1, nrows=rows)
        self._printed: object = None

    def show(self, record: JobRecord) -> None:
        done = record.maps_done + record.reduces_done
        if not self._bar.disable:
            self._bar.n = done
            self._bar.set_description_str(summary(record))
        elif (step := (record.state, record.attempt, 10 * done // self._total)) != self._printed:
            self._printed = step
            meter = tqdm.format_meter(done, self._total, 0, ascii=True, bar_format="{percentage:3.0f}%|{bar:20}|")
            with contextlib.suppress(OSError):  # A closed pipe must not abandon the job.
                print(meter, summary(record), file=sys.stderr, flush=True)

    def close(self) -> None:
        self._bar.close()
