"""A server with several drives has one /metrics and one verdict, whichever of its nodes responds."""
import json
import os
import signal

from drives_kit import RECOVERY_S, DrivesTest
from s3_kit import S3

# isort: split
import exposition
import harness
from harness import http_get, wait_until

PUTS = 12


class HostVoice(DrivesTest):
    def page(self, path: str) -> tuple[int, str]:
        status, body = http_get(f"http://127.0.0.1:{self.console}{path}", 10)
        return status, body.decode()

    def series(self, name: str) -> list[tuple[dict[str, str], float]]:
        families, faults = exposition.parse(self.page("/metrics")[1])
        self.assertEqual(faults, [])
        return [(labels, value) for family in families.values() for sample, labels, value in family.samples
                if sample == name]

    def drives_up(self) -> dict[str, float]:
        return {labels["drive"]: value for labels, value in self.series("sandstore_drive_up")}

    def test_metrics_and_verdicts_cover_all_drives_also_when_one_is_lost(self) -> None:
        self.start(MINIO_PROMETHEUS_AUTH_TYPE="public")
        self.await_healthy()
        for number in range(PUTS):
            S3(self.port).put(f"data/{number}", b"content")
        all_up = {f"drive-{number}": 1 for number in range(1, 5)}
        self.assertEqual(self.drives_up(), all_up)
        self.assertEqual({labels["directory"] for labels, _ in self.series("sandstore_drive_up")},
                         set(map(str, self.drives)))
        self.assertEqual(sum(value for _, value in self.series("sandstore_raft_is_leader")), 1)
        puts = [value for labels, value in self.series("sandstore_s3_request_duration_seconds_count")
                if labels["op"] == "PutObject"]
        self.assertEqual((len(puts), sum(puts)), (4, PUTS))

        self.assertIn("[+] drives: 4 of 4 are ready", self.page("/readyz?verbose")[1])
        status, text = self.page("/health?maintenance")
        self.assertEqual(status, 412)  # Each node alone may stop.
        self.assertRegex(text, "the only host.*its running nodes could start again")
        wait_until("the rollout check passes", lambda: self.page("/readyz?rollout")[0] == 200)

        # The first drive's node has served this port so far.
        node = next(labels["drive"] for labels, _ in self.series("sandstore_drive_up")
                    if labels["directory"] == str(self.drives[0]))
        os.kill(self.pid_of(self.drives[0]), signal.SIGKILL)
        (self.drives[0] / ".sandstore").rename(self.drives[0] / ".lost")
        wait_until("the metrics show the lost drive", lambda: self.drives_up() == all_up | {node: 0}, RECOVERY_S)
        wait_until("the others are ready", lambda: f"[!] drives: 3 of 4 are ready; {node}: "
                   in self.page("/readyz?verbose")[1])
        for path in ("/readyz", "/readyz?rollout", "/minio/health/ready"):
            self.assertEqual(self.page(path)[0], 200, path)
        self.await_offline(self.drives[0])
        hosts = json.loads(self.sandstore("status", "--json", status=(0, 1, 2, 3)))["hosts"]
        self.assertEqual([drive["directory"] for drive in hosts[0]["offline_drives"]], [str(self.drives[0])])


if __name__ == "__main__":
    harness.main()
