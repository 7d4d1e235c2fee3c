"""Each drive of a running `sandstore server` is emptied, hung, unmounted and swapped. Drives are ext4 on loop devices.

Needs root: unshare --mount python3 tests/s3/drive_faults_test.py
"""
import re
import shutil

from drives_kit import RECOVERY_S, DrivesTest
from s3_kit import S3

# isort: split
import harness
from harness import SANDSTORE, run, wait_until


class DriveFaults(DrivesTest):
    def serve(self, count=4):
        self.use_drives(count)
        self.disks = {}
        for drive in self.drives:
            drive.mkdir()
            self.addCleanup(run, ["umount", "--lazy", drive])
            disk = drive.with_suffix(".disk")
            disk.mkdir()
            run(["mkfs.ext4", "-q", f"{disk}.img", "1G"], check=True)
            run(["mount", "-o", "loop", f"{disk}.img", disk], check=True)
            self.addCleanup(run, ["umount", "--lazy", disk])
            self.mount(disk, drive)
        self.start(SANDSTORE_S3_CACHE="0")
        self.await_healthy()
        self.check_service()

    def mount(self, disk, drive):
        run(["mount", "--bind", disk, drive], check=True)
        self.disks[drive] = disk

    def unmount(self, drive):
        run(["umount", "--lazy", drive], check=True)
        return self.disks.pop(drive)

    def test_emptied(self):
        self.serve()
        for drive in self.drives:
            self.empty_and_replace(drive)
        self.check_service()

    def test_emptied_among_six_of_which_one_has_no_vote(self):
        self.serve(6)
        self.assertIn("Erasure coding: 3+2 (auto)", self.sandstore("s3", "redundancy", "s3://data"))
        for drive in self.drives[-2:]:
            self.empty_and_replace(drive)
        self.assertEqual(self.stop(), 0)
        self.start()
        self.await_healthy()
        self.check_service()

    def test_replaced_after_its_node_was_removed(self):
        self.start()
        self.await_healthy()
        self.check_service()
        drive = self.drives[1]
        drive.rename(self.home / "failed")
        self.await_offline(drive, "it is empty")
        self.sandstore("cluster", "remove", "drive-2")
        drive.mkdir()
        (drive / "new-disk").touch()
        self.await_healthy()
        self.assertEqual(self.stop(), 0)
        self.start()  # The nodes get other ports.
        self.await_healthy()
        self.check_service()

    def test_two_lost_drives_are_recovered_as_the_manual_says(self):
        self.start(SANDSTORE_S3_CACHE="0")
        self.await_healthy()
        self.check_service()
        self.assertEqual(self.stop(), 0)
        lost, survivors = self.drives[:2], self.drives[2:]
        for drive in lost:
            shutil.rmtree(drive)
            drive.mkdir()

        def recover(drive, *flags):
            return run([SANDSTORE, "cluster", "recover", f"--data-dir={drive}/.sandstore/node", *flags], text=True)

        def last_entry(drive):
            return [int(n) for n in reversed(re.search(r"entry (\d+) of term (\d+)", recover(drive).stdout).groups())]
        other, newest = sorted(survivors, key=last_entry)
        founding = re.search(r"--founding=\S+", recover(newest, "--force").stdout)[0]
        self.assertEqual(recover(other, "--force", founding).returncode, 0)
        self.start(SANDSTORE_S3_CACHE="0")
        wait_until("both survivors vote", lambda: "promoted to voter" in self.log(), RECOVERY_S)
        self.sandstore("cluster", "recover-tables", "--force")
        for drive in lost:
            (drive / "new-disk").touch()
        self.await_healthy()
        self.sandstore("fsck")
        self.check_service()

    def test_hung(self):
        self.serve()
        for drive in self.drives:
            clients = [S3(self.port) for _ in self.drives]
            sockets = {s3.ask("GET", "data/none").one("HostId"): s3.connection.sock for s3 in clients}
            run(["fsfreeze", "--freeze", drive], check=True)
            try:
                self.await_offline(drive)
                self.assertEqual(sockets[f"drive-{self.drives.index(drive) + 1}"].recv(1), b"")
                self.check_service()
                if drive == self.drives[-1]:  # The node that cannot be killed holds no port.
                    self.assertEqual(self.stop(), 0)
                    self.start()
                    self.await_offline(drive)
                    self.check_service()
            finally:
                run(["fsfreeze", "--unfreeze", drive], check=True)
            self.await_healthy()

    def test_unmounted(self):
        self.serve()
        for drive in self.drives:
            disk = self.unmount(drive)
            self.await_offline(drive, "it is empty")
            self.check_service()
            self.assertEqual(list(drive.iterdir()), [])
            self.mount(disk, drive)
            self.await_healthy()

    def test_swapped(self):
        self.serve()
        for pair in (self.drives[:2], self.drives[2:]):
            before = {drive: self.pid_of(drive) for drive in pair}
            for disk, drive in zip([self.unmount(drive) for drive in pair], reversed(pair), strict=True):
                self.mount(disk, drive)
            wait_until("both nodes restart",
                       lambda before=before: all(self.pid_of(each) != pid for each, pid in before.items()), RECOVERY_S)
            self.await_healthy()
            self.check_service()


if __name__ == "__main__":
    harness.main(private_network=True)
