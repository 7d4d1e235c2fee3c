"""`sandstore server` on several directories. drive_faults_test.py has every fault on each of four real mounts."""
import os
import shutil
import signal
import socket

from drives_kit import ROOT, DrivesTest, is_running
from s3_kit import MIB, S3

# isort: split
import harness
from harness import PATIENCE_S, clean_environment, http_get, run, wait_until


class Drives(DrivesTest):
    def refusal(self, *directories, variables=ROOT):
        before = sorted(self.home.rglob("*"))
        done = run(self.command(*directories), env=clean_environment(**variables), text=True)
        self.assertEqual((done.returncode, sorted(self.home.rglob("*"))), (1, before), done.stderr)
        return done.stderr

    def test_each_node_checks_the_next_start_of_the_server(self):
        settings = self.home / "config.env"
        settings.write_text("")
        self.use_drives(3)
        self.start(MINIO_CONFIG_ENV_FILE=str(settings))
        self.await_healthy()
        url = f"http://127.0.0.1:{self.console}/health?maintenance"
        settings.write_text("SANDSTORE_COPIES=many")
        self.assertRegex(http_get(url, PATIENCE_S)[1].decode(), "could not start again: .*SANDSTORE_COPIES")
        settings.write_text("SANDSTORE_LOG_LEVEL=info")
        self.assertNotIn("could not start again", http_get(url, PATIENCE_S)[1].decode())

    def test_objects_outlast_a_lost_drive_a_killed_supervisor_and_swapped_mount_points(self):
        self.start(SANDSTORE_S3_CACHE="0")
        self.await_healthy()
        self.check_service()
        self.assertIn("Erasure coding: 2+2", self.sandstore("s3", "redundancy", "s3://data"))
        nodes = set()
        wait_until("all nodes serve the port",
                   lambda: nodes.add(S3(self.port).ask("GET", "data/none").one("HostId")) or len(nodes) == 4)
        maintenance = f"http://127.0.0.1:{self.port}/minio/health/cluster?maintenance=true"
        self.assertEqual(http_get(maintenance, PATIENCE_S)[0], 412)
        self.empty_and_replace(self.drives[0])

        pids = [self.pid_of(drive) for drive in self.drives]
        self.server.kill()
        self.server.wait()
        wait_until("the nodes end with their supervisor", lambda: not any(map(is_running, pids)))
        first, second, third, _ = self.drives
        for source, target in ((first, self.home / "moved"), (second, first), (self.home / "moved", second),
                               (third, self.home / "unmounted")):
            source.rename(target)
        self.start()
        self.await_offline(third, "it is empty")
        self.check_service()
        (self.home / "unmounted").rename(third)
        self.await_healthy()

        hung = self.pid_of(second)
        os.kill(hung, signal.SIGSTOP)
        wait_until("a silent node is replaced", lambda: self.pid_of(second) != hung, 3 * PATIENCE_S)
        self.await_healthy()
        self.check_service()

    def test_an_interrupted_creation_resumes_and_a_stop_finishes_uploads(self):
        self.use_drives(3)
        self.label(self.drives[0], 2, drives=3, host="host-01234567")
        for drive in self.drives[1:]:
            drive.mkdir()
            (drive / "new-disk").touch()
        self.start()
        self.await_healthy()
        self.check_service()
        self.assertIn("Erasure coding: 2+1", self.sandstore("s3", "redundancy", "s3://data"))
        for setting, warning, wanted in (("--copies=4", "number of data nodes is 3", "4 replicas"),
                                         ("--coding=4+2", "cannot be applied", r"erasure coding 4\+2")):
            self.assertIn(warning, self.sandstore("s3", "redundancy", "s3://data", setting))
            self.await_health(200, f"warning: the bucket data asks for {wanted}, but the number of data nodes is 3")
        self.assertNotIn("warning", self.sandstore("s3", "redundancy", "s3://data", "--copies=3", "--coding=inherit"))
        self.await_healthy()

        def is_closed():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", self.port)) != 0
        s3 = S3(self.port)
        with s3.connect() as upload:
            upload.sendall(s3.raw_head("PUT", "data/last", content_length=MIB, expect="100-continue"))
            self.assertIn(b" 100 ", upload.recv(4096))
            self.server.terminate()
            wait_until("the port is closed", is_closed)
            upload.sendall(bytes(MIB))
            self.assertIn(b" 200 ", upload.recv(4096))
        self.assertEqual(self.server.wait(2 * PATIENCE_S), 0)

    def test_wrong_drives_are_left_alone(self):
        self.use_drives(8)
        for drive, number in zip(self.drives, (1, 1, 1, 1, 1, 9), strict=False):
            self.label(drive, number, drives=8)
        self.label(self.drives[6], 7, "fedcba9876543210", 8)
        self.drives[7].mkdir()
        (self.drives[7] / "new-disk").touch()
        self.start()
        for reason in ("has the same label as", "is damaged", "belongs to another server", "is back or replaced too"):
            wait_until(reason, lambda reason=reason: reason in self.log())
        self.assertEqual(len({event["id"] for event in self.events("Starting a node")}), 1)
        self.assertLessEqual(len(list(self.home.glob("*/.sandstore/node"))), 1)
        self.assertEqual(os.listdir(self.drives[7]), ["new-disk"])

    def test_a_wrong_command_line_changes_nothing(self):
        first, second = self.drives[:2]
        for name, words in ((".minio.sys/format.json", "MinIO"), (".sandstore/node/identity.json", "no drive label")):
            (first / name).parent.mkdir(parents=True)
            (first / name).touch()
            self.assertIn(words, self.refusal())
            shutil.rmtree(first)
        first.mkdir()
        second.symlink_to(first)
        self.assertIn("same directory", self.refusal())
        second.unlink()
        self.label(first, 1)
        self.assertIn("one of several drives", self.refusal(first))
        self.assertIn("the host has 4, but 2 are named", self.refusal(*self.drives[:2]))
        (first / ".sandstore/own-credentials").touch()
        self.assertIn("its own credentials", self.refusal(variables={}))
        self.label(second, 2, "fedcba9876543210")
        self.assertIn("different servers", self.refusal())

    def test_the_server_exits_if_its_nodes_cannot_start(self):
        self.start(SANDSTORE_CHUNK_SIZE="large")
        self.assertEqual(self.server.wait(3 * PATIENCE_S), 1)
        self.assertIn("SANDSTORE_CHUNK_SIZE", self.log())


if __name__ == "__main__":
    harness.main(private_network=True)
