"""`sandstore server` keeps serving while drives are lost: its metadata is as tolerant as its objects."""
import json
import os
import re
import shutil
import signal

from drives_kit import RECOVERY_S, DrivesTest

# isort: split
import harness
from harness import http_get, wait_until


class LostDrives(DrivesTest):
    def serve(self, drives, **variables):
        self.use_drives(drives)
        self.start(SANDSTORE_S3_CACHE="0", **variables)
        self.await_tolerant()
        self.check_service()
        self.await_tolerant()

    def await_tolerant(self):
        wait_until("the server is fault tolerant", lambda: http_get(
            f"http://127.0.0.1:{self.console}/health?fault-tolerant", 5)[0] == 200, RECOVERY_S)

    def drive_of(self, node):
        return next(self.home / event["drive"] for event in self.events("Starting a node") if event["id"] == node)

    def lose(self, node):
        drive = self.drive_of(node)
        pid = self.pid_of(drive)
        os.kill(pid, signal.SIGSTOP)
        (drive / ".sandstore").rename(self.home / f"lost-{node}")
        os.kill(pid, signal.SIGKILL)
        # Until its last thread has ended, the kernel still gives it connections, and then resets them.
        wait_until(f"{node} has ended", lambda: not os.path.exists(f"/proc/{pid}"), RECOVERY_S)

    def replicas(self):
        """The nodes of each Raft group, by table. The root group comes first."""
        groups = json.loads(self.sandstore("cluster", "groups", "--json"))
        return {group["table"]: [replica["node"] for replica in group["replicas"]] for group in groups}

    def have_no_chunks(self, nodes):
        copies = json.loads(self.sandstore("repair", "status", "--json", status=(0, 1)))["copies"]
        return copies["current"] and not any(node["places"] for node in copies["nodes"] if node["id"] in nodes)

    def tolerance(self, *number):
        return json.loads(self.sandstore("cluster", "tolerate", "--json", *number).partition("\n")[0])

    def test_two_of_eight_drives_are_lost_at_once(self):
        self.serve(8)
        self.assertEqual(self.tolerance(), {"tolerate": 2, "chosen": False, "metadata_replicas": 5, "voters": 5})
        root, *tables = self.replicas().values()
        self.assertEqual({len(nodes) for nodes in tables}, {5})
        self.assertNotIn("it needs 5 replicas", self.log())  # No write was acknowledged by fewer.
        for node in sorted(root, key=lambda node: -sum(node in nodes for nodes in tables))[:2]:
            self.lose(node)
        self.check_service()

    def test_four_of_nine_drives_are_lost_in_turn(self):
        self.serve(9, SANDSTORE_REPAIR_DELAY="1s")
        lost = []
        for _ in range(4):
            wait_until("the lost drives' chunks are rebuilt", lambda: self.have_no_chunks(lost), RECOVERY_S)
            lost.append(next(iter(self.replicas().values()))[0])
            self.lose(lost[-1])
            wait_until(f"{lost[-1]} has no replica of any group", lambda: not any(
                lost[-1] in nodes for nodes in self.replicas().values()), RECOVERY_S)
            self.check_service()

        # Two former voters return, and two are replaced by empty drives.
        for node in lost[:2]:
            (self.home / f"lost-{node}").rename(self.drive_of(node) / ".sandstore")
        for node in lost[2:]:
            shutil.rmtree(self.home / f"lost-{node}")
            (self.drive_of(node) / "new-disk").touch()
        self.await_tolerant()
        members = json.loads(self.sandstore("cluster", "members", "--json"))["members"]
        self.assertEqual({member["member"] for member in members if member["id"] in lost}, {"host"})
        self.check_service()

    def test_minios_storage_class_chooses_three_drives(self):
        self.serve(7, MINIO_STORAGE_CLASS_STANDARD="EC:3")
        self.assertEqual({len(nodes) for nodes in self.replicas().values()}, {7})
        self.assertNotRegex(self.log(), "it needs . replicas|MINIO_STORAGE_CLASS_STANDARD")

    def test_an_older_server_keeps_its_settings_until_its_operator_chooses(self):
        self.use_drives(7)
        for number, drive in enumerate(self.drives, 1):
            self.label(drive, number, drives=7)
        self.serve(7, MINIO_STORAGE_CLASS_STANDARD="EC:3")
        self.assertRegex(self.log(), re.escape("run `sandstore cluster tolerate 2`"))
        wait_until("five voters, and a range with three replicas",  # It has a fourth while one moves.
                   lambda: [len(nodes) for nodes in self.replicas().values()][:2] == [5, 3])
        self.assertEqual(self.tolerance("3"), {"tolerate": 3, "chosen": True, "metadata_replicas": 7, "voters": 7})
        self.assertEqual({len(nodes) for nodes in self.replicas().values()}, {7})
        self.check_service()


if __name__ == "__main__":
    harness.main(private_network=True)
