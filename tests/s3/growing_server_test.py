"""`sandstore server` grows from one directory to several hosts, and its drives and hosts retire."""
import http.client
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import time

from drives_kit import RECOVERY_S
from s3_kit import MIB, S3, SECRET, S3Test
from server_host_kit import ServerHost

# isort: split
import harness
from harness import data_parent, http_get, wait_until

IS_LONG = bool(os.environ.get("SANDSTORE_TEST_LONG"))
SIZES = (100, 20_000, MIB)  # A row, a replicated chunk and a stripe.


class Load(threading.Thread):
    """Writes and reads as an SDK behind a load balancer does: it retries a 503 and a broken connection."""

    def __init__(self, hosts: list[ServerHost]) -> None:
        super().__init__(daemon=True)
        self.hosts, self.turn, self.is_over = hosts, 0, threading.Event()
        self.objects: dict[str, bytes] = {}
        self.failure: AssertionError | None = None

    def request(self, method: str, key: str, body: bytes = b"") -> bytes:
        until = time.monotonic() + RECOVERY_S
        while True:
            self.turn += 1
            try:
                answer = S3(self.hosts[self.turn % len(self.hosts)].port).ask(method, key, None, body)
                if answer.status == 200:
                    return bytes(answer.body)
                assert answer.status == 503, f"{method} {key}: {answer.outcome()}"
            except (OSError, http.client.HTTPException):
                pass
            assert time.monotonic() < until, f"{method} {key} keeps failing"
            time.sleep(0.05)

    def run(self) -> None:
        try:
            while not self.is_over.wait(0.1):
                key, content = f"data/{len(self.objects)}", os.urandom(SIZES[len(self.objects) % len(SIZES)] // 2)
                self.request("PUT", key, content)
                self.objects[key] = content
                earlier = f"data/{self.turn % len(self.objects)}"
                assert self.request("GET", earlier) == self.objects[earlier], earlier
        except AssertionError as failure:
            self.failure = failure

    def await_writes(self) -> None:
        wanted = len(self.objects) + len(SIZES)
        wait_until("more is written", lambda: self.failure or len(self.objects) >= wanted, 2 * RECOVERY_S)
        assert self.failure is None, self.failure


class GrowingServer(S3Test):
    def setUp(self) -> None:
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))

    def hosts(self, *drives: int) -> list[ServerHost]:
        hosts = [ServerHost(self.home / f"host{number}", count) for number, count in enumerate(drives, 1)]
        for host in hosts:
            self.addCleanup(self.end_host, host)
        return hosts

    def end_host(self, host: ServerHost) -> None:
        host.stop()
        if host.process and self._failed():
            print(f"--- {host.home.name}", *[line for line in host.log().splitlines() if " net " not in line][-30:],
                  sep="\n", flush=True)

    def fill(self, host: ServerHost) -> dict[str, bytes]:
        objects = {f"data/{size}": os.urandom(size) for size in SIZES}
        for key, content in objects.items():
            S3(host.port).put(key, content)
        return objects

    def check(self, host: ServerHost, objects: dict[str, bytes], secret: str = SECRET) -> None:
        for key, content in objects.items():
            self.assertTrue(S3(host.port, secret=secret).get(key).body == content, key)

    def test_a_directory_grows_to_four_drives_and_four_hosts_and_the_first_retires(self) -> None:
        first, *others = hosts = self.hosts(4, *[4 if IS_LONG else 2] * 3)
        first.start(first.drives[0])
        load = Load([first])
        load.start()
        self.addCleanup(load.is_over.set)
        load.await_writes()

        first.stop()
        first.mark(1, 2, 3)
        first.start(*first.drives)
        first.await_health("any 1 drive")
        self.assertEqual(set(first.members()), {"node-1", "node-2", "node-3", "node-4"})
        self.assertIn("Erasure coding: 2+2 (auto)", first.ask("s3", "redundancy", "s3://data"))
        load.await_writes()

        urls = [url for host in hosts for url in host.urls()]
        first.stop()
        for host in hosts:
            host.start(*urls)
        load.hosts = hosts
        for host in hosts:
            host.await_health("any 2 drives or any 1 host")
        load.await_writes()

        others[0].ask("cluster", "remove", str(first.label()["host"]))
        load.await_writes()
        wait_until("it refuses clients", lambda: b"left its cluster" in S3(first.port).ask("GET", "data/0").body)
        self.assertEqual(first.stop(), 0)
        shutil.rmtree(first.home / "d1")
        others[0].await_health("any 2 drives or any 1 host")
        members = others[0].members()
        self.assertEqual((len(members), list(members.values()).count("voter")), (3 * len(others[0].drives), 5))
        load.await_writes()
        load.is_over.set()
        load.join()
        self.assertIsNone(load.failure)
        self.check(others[1], load.objects)
        others[0].ask("fsck")

    def test_a_drive_retires_and_its_number_is_not_used_again(self) -> None:
        host, = self.hosts(5)
        host.start(*host.drives[:4])
        host.await_health("any 1 drive")
        objects = self.fill(host)
        key = (host.drives[0] / ".sandstore/cluster.key").read_text()
        host.ask("cluster", "rotate-keys", "--overlap=0s")
        self.assertNotEqual((host.drives[0] / ".sandstore/cluster.key").read_text(), key)
        host.ask("cluster", "remove", "drive-4", "--shrink")
        wait_until("it has lost its key", lambda: not (host.drives[3] / ".sandstore/cluster.key").exists())
        host.await_health("any 1 drive")
        self.check(host, objects)

        host.stop()
        host.mark(4)
        host.start(*host.drives)
        host.await_health("any 1 drive")
        self.assertEqual(set(host.members()), {"drive-1", "drive-2", "drive-3", "drive-5"})
        self.check(host, objects)

    def test_a_cluster_needs_every_host_and_root_s_credentials(self) -> None:
        first, second, third = hosts = self.hosts(1, 1, 1)
        urls = [url for host in hosts for url in host.urls()]
        first.start(*urls)
        second.start(*urls)
        third.start(*urls, MINIO_ROOT_PASSWORD="another-secret")
        first.await_log("it has other root credentials")
        self.assertEqual(S3(first.port).ask("GET", "").outcome(), "503 ServiceUnavailable")
        self.assertEqual([http_get(f"http://127.0.0.1:{first.port}/minio/health/{check}", 5)[0]
                          for check in ("live", "ready")], [200, 503])
        self.assertEqual([first.page(path)[0] for path in ("/livez", "/readyz")], [200, 503])
        self.assertFalse(list(self.home.glob("*/d1")))
        third.stop()
        third.start(*urls)
        wait_until("it serves", lambda: S3(third.port).ask("GET", "data").status == 200, RECOVERY_S)
        self.assertEqual(list(first.members().values()), ["voter"] * 3)  # Before the first request was served.
        objects = self.fill(third)
        self.assertEqual([path.name for path in self.home.glob("*/d1/.sandstore/*key*")], ["keys.sealed"] * 3)

        # An empty host does not create a second cluster, and its drive counts as a missing mount.
        first.await_health("any 1 drive")
        first.stop()
        shutil.rmtree(first.drives[0])
        first.start(*urls)
        first.await_log("is empty, but this host is a member of the cluster")
        self.assertFalse(first.drives[0].exists())
        first.mark(0)
        first.await_health("any 1 drive")
        self.check(first, objects)

        # A host that misses a key rotation fetches the new keys.
        third.stop()
        first.ask("cluster", "rotate-keys", "--overlap=0s", "--skip-down")
        third.start(*urls)
        third.await_health("any 1 drive")

        for host in hosts:
            host.stop()
        first.start(*first.drives)
        self.assertEqual(first.exit_status(), 1)
        self.assertIn("name them as URLs", first.log())
        first.start(*urls, MINIO_ROOT_PASSWORD="another-secret")
        self.assertEqual(first.exit_status(), 1)
        self.assertIn("MINIO_ROOT_PASSWORD_OLD", first.log())
        for host in hosts:
            host.start(*urls, MINIO_ROOT_PASSWORD="another-secret", MINIO_ROOT_PASSWORD_OLD=SECRET)
        first.await_health("any 1 drive")
        first.stop()
        first.start(*urls, MINIO_ROOT_PASSWORD="another-secret")
        first.await_health("any 1 drive")
        self.check(first, objects, "another-secret")

        # A lost password costs the keys, but not the data.
        for host in hosts:
            host.stop()
            (host.drives[0] / ".sandstore/keys.sealed").unlink()
        for host in hosts:
            host.start(*urls)
        first.await_health("any 1 drive")
        self.check(first, objects)

    def test_hosts_restart_one_by_one_and_no_drive_is_reported_offline(self) -> None:
        hosts = self.hosts(2, 1, 1)
        urls = [url for host in hosts for url in host.urls()]
        for host in hosts:
            host.start(*urls)
        hosts[0].await_health("any 1 drive")
        objects = self.fill(hosts[0])
        for host, other in (hosts[1], hosts[0]), (hosts[2], hosts[1]):
            wait_until("it may stop", lambda at=host: at.page("/health?maintenance")[0] == 200, RECOVERY_S)
            wait_until("all have started", lambda at=other: "is offline" not in at.page("/health")[1], RECOVERY_S)
            host.stop()
            wait_until("no other host may stop", lambda at=other: at.page("/health?maintenance")[0] == 412)
            self.check(other, objects)
            host.start(*urls)

            def is_back(host: ServerHost = host, other: ServerHost = other) -> bool:
                was_online = "The drive is online" in host.log()
                self.assertNotIn("is offline", other.page("/health")[1])
                return was_online
            wait_until("it is back", is_back, RECOVERY_S)

    @harness.long_running
    def test_servers_of_the_last_release_grow(self) -> None:
        earlier = os.environ.get("SANDSTORE_TEST_EARLIER_PROGRAM") or subprocess.run(
            [f"{harness.SOURCE_DIR}/scripts/release-program", "64dbe2de"], stdout=subprocess.PIPE, text=True,
            check=True).stdout.strip()
        single, several, second, third = self.hosts(3, 4, 2, 2)
        for host, before in (single, 1), (several, 3):
            host.start(*host.drives[:before], program=earlier)
            host.await_health()
            objects = self.fill(host)
            host.stop()
            host.mark(*range(before, len(host.drives)))
            host.start(*host.drives)
            host.await_health("any 1 drive")
            self.assertEqual(len(host.members()), len(host.drives))
            self.assertIn("(auto)", host.ask("s3", "redundancy", "s3://data"))
            self.check(host, objects)
            host.stop()
        for host in several, second, third:
            host.start(*several.urls(), *second.urls(), *third.urls(), SANDSTORE_RECODE_AFTER="0",
                       SANDSTORE_CODE_AFTER="0")
        third.await_health("any 1 host")
        self.assertIn("Erasure coding: 4+2 (auto)", third.ask("s3", "redundancy", "s3://data"))
        several.stop()
        self.check(third, objects)


if __name__ == "__main__":
    harness.main(private_network=True)
