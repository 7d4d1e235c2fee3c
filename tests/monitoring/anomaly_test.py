"""The anomaly rules on two generated weeks: a daily cycle, a weekend, a nightly backup and a weekly clean-up stay
quiet, and each fault of the following day fires its own alert within 15 minutes."""
import itertools
import json
import math
import pathlib
import random
import re
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable, Iterator
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "cluster"))
import monitoring_files as files  # noqa: E402
from harness import long_running  # noqa: E402

RULES = files.MONITORING / "anomaly_rules.yml"
STEP = 2  # Between samples and evaluations. All times are in minutes from a Monday's midnight.
HOUR, DAY = 60, 24 * 60
FAULT_DAY, END = 14 * DAY, 14 * DAY + 16 * HOUR
S3 = "sandstore_s3_request_duration_seconds"
# When each begins, its alert, and the labels that single it out.
FAULTS = {
    "overwrite in the backup": (2 * HOUR + 30, "UnusualObjectChanges", 'bucket="photos",change="overwrite"'),
    "slow drive": (6 * HOUR, "DriveSlowerThanPeers", 'instance="host-2",drive="/d1"'),
    "overwrite": (8 * HOUR, "UnusualObjectChanges", 'bucket="backups",change="overwrite"'),
    "small bucket emptied": (10 * HOUR, "UnusualObjectChanges", 'bucket="small",change="delete"'),
    "latency": (12 * HOUR, "UnusualLatency", 'service="s3",op="GetObject"'),
    "errors": (14 * HOUR, "UnusualErrors", 'service="s3"'),
}
Curve = Callable[[int], float]


def during(fault: str, time: int, minutes: int = 30) -> bool:
    return 0 <= time - FAULT_DAY - FAULTS[fault][0] < minutes


def load(time: int) -> float:
    """Between 0.1 at night and 1 in the afternoon, and a third of that at the weekend."""
    return (0.55 - 0.45 * math.cos(2 * math.pi * (time - 3 * HOUR) / DAY)) / (3 if time // DAY % 7 >= 5 else 1)


def in_backup(time: int) -> bool:
    """It starts up to 40 minutes late."""
    return 0 <= time % DAY - 2 * HOUR - time // DAY * 17 % 41 < 50


def in_clean_up(time: int) -> bool:
    return 0 <= time % (7 * DAY) - 6 * DAY - 5 * HOUR < 20


def counter(name: str, labels: str, per_second: Curve) -> dict[str, str]:
    steps = (per_second(time) * STEP * 60 for time in range(0, END, STEP))
    return {"series": f'{name}{{job="sandstore",{labels}}}',
            "values": " ".join(f"{total:.3f}" for total in itertools.accumulate(steps, initial=0.0))}


def histogram(name: str, labels: str, per_second: Curve, seconds: Curve) -> list[dict[str, str]]:
    noise = random.Random(labels)
    return [counter(f"{name}_count", labels, per_second),
            counter(f"{name}_sum", labels, lambda time: per_second(time) * seconds(time) * noise.uniform(0.6, 1.4))]


def drive(host: int, usual_s: float) -> list[dict[str, str]]:
    def seconds(time: int) -> float:
        return usual_s * (5 if in_backup(time) else 1) * (10 if host == 2 and during("slow drive", time) else 1)
    labels = f'instance="host-{host}",drive="/d1"'
    return histogram("sandstore_wal_fsync_duration_seconds", labels, lambda _: 20, seconds)


def read_seconds(time: int) -> float:
    return 0.2 if during("latency", time) else 0.06 if in_backup(time) else 0.01 * (1 + load(time))


def series() -> Iterator[dict[str, str]]:
    def constant(name: str, value: int) -> dict[str, str]:
        return {"series": name, "values": f"{value}+0x{END // STEP}"}

    def changes(bucket: str, change: str, per_second: Curve) -> dict[str, str]:
        return counter("sandstore_s3_bucket_object_changes_total", f'bucket="{bucket}",change="{change}"', per_second)
    yield constant('up{job="sandstore"}', 1)
    yield constant('sandstore_s3_bucket_objects{job="sandstore",bucket="small"}', 300)
    yield constant('sandstore_s3_bucket_objects{job="sandstore",bucket="photos"}', 10**6)
    for host in (1, 2, 3, 4):
        yield from drive(host, 0.004)
    yield from histogram(S3, 'op="GetObject",code="200"', lambda time: 200 * load(time), read_seconds)
    yield from histogram(S3, 'op="PutObject",code="200"', lambda time: 50 if in_backup(time) else 20 * load(time),
                         lambda time: 0.9 if in_backup(time) else 0.03)
    yield counter(f"{S3}_count", 'op="PutObject",code="503"', lambda time: 5 * in_backup(time))
    yield counter(f"{S3}_count", 'op="GetObject",code="403"', lambda time: 40 if during("errors", time) else load(time))
    yield changes("photos", "overwrite", lambda time: 50 if during("overwrite in the backup", time) else 3 * load(time))
    yield changes("backups", "overwrite", lambda time: 40 * (in_backup(time) or during("overwrite", time)))
    yield changes("backups", "delete", lambda time: 100 * in_clean_up(time))
    yield changes("small", "delete", lambda time: 2.5 * during("small bucket emptied", time, STEP))


def expect(count: int, selector: str, at: int, within: int = 0) -> dict[str, Any]:
    """That so many alerts fire at this time, or have fired in the minutes before it."""
    alerts = f'ALERTS{{alertstate="firing",{selector}}}'
    return {"expr": f"count({f'count_over_time({alerts}[{within}m])' if within else alerts}) or vector(0)",
            "eval_time": f"{at}m", "exp_samples": [{"labels": "{}", "value": count}]}


class Anomalies(unittest.TestCase):
    def run_promtool(self, inputs: list[dict[str, str]], expected: list[dict[str, Any]]) -> None:
        tool = files.tool("promtool")
        if tool is None:
            self.skipTest("promtool is not installed")
        case = {"interval": f"{STEP}m", "input_series": inputs, "promql_expr_test": expected}
        with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
            json.dump({"rule_files": [str(RULES)], "evaluation_interval": f"{STEP}m", "tests": [case]}, file)
            file.flush()
            done = subprocess.run([tool, "test", "rules", file.name], capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_the_rules_name_known_metrics_and_each_alert_links_to_what_to_do(self) -> None:
        known, text = files.documented(), RULES.read_text()
        for name, matchers in files.SELECTOR.findall(text.partition("rules:")[2]):
            labels = known[files.family_of(name, known)][1] | {"job"}
            self.assertLessEqual(set(re.findall(r"(\w+)\s*[=!]", matchers)), labels, name)
        headings = re.findall(r"^#+ (.*)$", (files.ROOT / "docs/operations/anomalies.md").read_text(), re.M)
        links = {f"docs/operations/anomalies.md#{heading.lower().replace(' ', '-')}" for heading in headings}
        alerts = {name: rule for name, rule in files.rules(RULES).items() if name.startswith("Sandstore")}
        self.assertEqual(set(alerts), {f"Sandstore{alert}" for _, alert, _ in FAULTS.values()})
        for name, alert in alerts.items():
            self.assertIn(alert["runbook"], links, name)

    def test_every_inhibition_stays_within_its_cluster(self) -> None:
        text = (files.MONITORING / "alertmanager.yml").read_text()
        self.assertEqual(text.count("equal: [cluster]"), text.count("source_matchers"))

    def test_the_changes_with_which_a_series_starts_are_counted(self) -> None:
        def changes(drive_id: str, bucket: str, values: str) -> dict[str, str]:
            labels = f'job="sandstore",instance="host-1",drive="{drive_id}",bucket="{bucket}",change="delete"'
            return {"series": f"sandstore_s3_bucket_object_changes_total{{{labels}}}", "values": values}
        # The second drive is scraped for the first time, so the age of its count is unknown.
        inputs = [changes("a", "other", "0x30"), changes("a", "cold", "_x10 5000x20"),
                  changes("b", "other", "_x10 0x20"), changes("b", "old", "_x10 7000x20")]
        self.run_promtool(inputs, [
            {"expr": "sum by (bucket) (sandstore:anomaly_signal:value)", "eval_time": f"{at}m", "exp_samples": samples}
            for at, samples in ((22, [{"labels": '{bucket="cold"}', "value": 5000}]), (40, []))])

    @long_running
    def test_habits_stay_quiet_and_faults_fire_within_15_minutes(self) -> None:
        # Only the first weekly clean-up has no precedent.
        expected = [expect(1, "", FAULT_DAY, FAULT_DAY), expect(1, 'change="delete"', 7 * DAY, DAY),
                    expect(0, "", FAULT_DAY, 7 * DAY), expect(len(FAULTS), "", END, END - FAULT_DAY)]
        for start, alert, labels in FAULTS.values():
            selector, at = f'alertname="Sandstore{alert}",{labels}', FAULT_DAY + start
            expected += [expect(0, selector, at), expect(1, selector, at + 14, 14), expect(0, selector, at + HOUR)]
        self.run_promtool(list(series()), expected)

    @long_running
    def test_a_drive_that_has_always_been_slower_is_quiet_from_its_second_day(self) -> None:
        inputs = [one for host in (1, 2, 3) for one in drive(host, 0.05 if host == 3 else 0.004)]
        self.run_promtool(inputs, [expect(1, 'instance="host-3"', HOUR), expect(0, "", 2 * DAY, DAY)])


if __name__ == "__main__":
    unittest.main(verbosity=2)
