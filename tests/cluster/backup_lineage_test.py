"""A cluster that has lost data, and returns under its old ID, does not displace the backups that have the data."""
import json
import os
import pathlib
import shutil

import harness

RULES = ("--keep=1", "--keep-daily=1", "--keep-weekly=1", "--keep-monthly=1",
         "--keep-daily=7 --keep-weekly=5 --keep-monthly=12")
CONTENT = b"precious" * 10_000


class Lineages(harness.ClusterTest):
    def begin(self, size=1, etcd=False):
        self.store = self.cluster(size=size, etcd=etcd)
        if etcd:
            self.store.etcd.start()
            done = self.store.sandstore("cluster", "init", f"--etcd-endpoints={self.store.etcd.endpoint}",
                                        f"--nodes={self.store.peers()}")
            self.assertEqual(done.returncode, 0, done.stderr)
        self.store.start().await_ready()
        self.folder = pathlib.Path(self.store.folder)
        self.vault, self.key = self.folder / "vault", []
        self.store.put("/file", CONTENT)

    def backup(self, verb, *flags, status=0):
        """Returns the standard output, and leaves the standard error in self.said."""
        done = self.store.sandstore("backup", verb, str(self.vault), *self.key, *flags)
        self.said = done.stderr.decode()
        self.assertEqual(done.returncode, status, f"{verb} {flags}: {self.said}")
        return done.stdout.decode()

    def create(self, *flags):
        return self.backup("create", *flags).strip()

    def assert_refused(self, reason, *flags):
        self.backup("create", *flags, status=1)
        self.assertIn(reason, self.said)

    def lineages(self):
        return {line["id"]: line["lineage"] for line in json.loads(self.backup("list", "--json"))}

    def stored(self):
        return {path: path.read_bytes() for path in self.vault.rglob("*") if path.is_file()}

    def stop(self):
        for node in self.store.nodes:
            node.kill()

    def save_disks(self, name):
        self.store.await_caught_up()
        self.stop()
        for node in self.store.nodes:
            shutil.copytree(node.data_dir, self.folder / name / node.node_id)

    def replace_disks(self, name=None):
        """With empty ones, or with those that were saved under `name`."""
        self.stop()
        for node in self.store.nodes:
            shutil.rmtree(node.data_dir)
            if name:
                shutil.copytree(self.folder / name / node.node_id, node.data_dir)

    def restart(self):
        self.store.start().await_ready()

    def lose_disks(self):
        self.replace_disks()
        self.restart()

    def recover(self):
        survivor = self.store.nodes[0]
        done = harness.run([harness.SANDSTORE, "cluster", "recover", "--force", f"--data-dir={survivor.data_dir}"])
        self.assertEqual(done.returncode, 0, done.stderr)
        survivor.start()
        self.store.await_leader()

    def test_an_empty_cluster_is_refused_until_it_is_restored(self, **shape):
        self.begin(**shape)
        real = self.create()
        before = self.stored()
        self.lose_disks()
        self.store.put("/file", b"a client does not know of the loss")
        self.assert_refused("another cluster with the same ID")
        self.assertEqual(self.stored(), before)
        self.backup("restore", "--into=/part")
        self.assert_refused(f"--continue-after={real}")
        self.store.fs("rm", "-r", "/file", "/part")
        self.backup("restore")
        first, second = self.create(), self.create()
        self.assertEqual(self.backup("prune", "--keep=1").split(), [first])
        self.assertEqual(self.lineages(), {real: 1, second: 2})
        self.backup("delete", real)
        self.assertEqual(sorted(path.name for path in self.vault.glob("backups/*")),
                         [f"{second}.copy", f"{second}.manifest", "origins"])
        self.backup("restore", "--into=/back")
        self.assertEqual(self.store.cat("/back/file"), CONTENT)

    def test_a_restored_cluster_with_a_new_id_continues_the_destination(self):
        self.begin()
        real = self.create()
        self.store = self.cluster(size=1, **{"cluster-id": "rebuilt"})
        self.restart()
        self.assert_refused("not of rebuilt")
        self.backup("restore")
        self.create()
        second = self.create()
        self.backup("prune", "--keep=1")
        self.assertEqual(self.lineages(), {real: 1, second: 2})
        self.backup("delete", real)
        self.create()
        self.backup("verify")
        self.lose_disks()
        self.assert_refused("--continue-after")
        self.backup("restore")
        self.assertEqual(self.store.cat("/file"), CONTENT)

    def test_three_empty_nodes_are_refused(self):
        self.test_an_empty_cluster_is_refused_until_it_is_restored(size=3)

    @harness.long_running
    def test_empty_nodes_with_etcd_discovery_are_refused(self):
        self.test_an_empty_cluster_is_refused_until_it_is_restored(size=3, etcd=True)

    def test_a_confirmation_works_once_and_displaces_nothing(self):
        self.begin()
        self.key = ["--encryption-key=sixteen bytes or more"]
        older, real = self.create(), self.create()
        self.lose_disks()
        self.assert_refused("another cluster", f"--continue-after={older}")
        empty = self.create(f"--continue-after={real}")
        self.backup("restore", status=1)
        self.assertIn("select a backup with --backup", self.said)
        self.store.put("/file", CONTENT.upper())  # Its chunk has the number and the length of the first cluster's.
        other = self.create(f"--continue-after={real}")
        self.assertEqual(self.backup("prune", "--keep=1").split(), [older, empty])
        self.lose_disks()
        self.assert_refused(f"--continue-after={other}", f"--continue-after={real}")
        self.backup("restore", "--into=/other")
        self.assertIn(real, self.said)
        self.backup("restore", f"--backup={real}", "--into=/real")
        self.assertEqual((self.store.cat("/real/file"), self.store.cat("/other/file")), (CONTENT, CONTENT.upper()))

    def test_backups_of_earlier_releases_are_told_apart_by_their_manifests(self):
        self.begin()
        real = self.create()
        (self.vault / "backups/origins").unlink()  # Earlier releases write all the rest.
        self.save_disks("real")
        self.lose_disks()
        self.assert_refused("another cluster")
        # Those releases accepted the empty cluster, whose timer has run for more than a year since.
        empty = self.store.sandstore("backup", "create", f"{self.folder}/empty").stdout.decode().strip()
        nights = [f"{year}{month:02}{day:02}T01" for year in (2021, 2022) for month in range(1, 13) for day in (1, 15)]
        for night in nights:
            shutil.copy(self.folder / f"empty/backups/{empty}.manifest", self.vault / f"backups/{night}.manifest")
        for path in list(self.vault.glob(f"backups/{real}.*")):
            shutil.copy(path, self.vault / "backups/20201231T01.manifest")
            path.unlink()
        self.assertEqual(self.lineages(), {"20201231T01": 1, **dict.fromkeys(nights, 2)})
        self.assertIn("2 lineages", self.said)
        for rule in RULES:
            expired = self.backup("prune", "--dry-run", *rule.split()).split()
            self.assertEqual(expired[0], nights[0], rule)
        self.backup("prune", "--keep=1")
        self.store.put("/written", b"after the loss")
        self.create()
        self.backup("restore", "--into=/back", status=1)
        self.assertIn("up to 20201231T01", self.said)
        self.replace_disks("real")
        self.restart()
        self.assertEqual(json.loads(self.backup("create", "--json"))["new_chunks"], 0)

    def test_damage_admits_no_other_cluster_and_does_not_stop_the_right_one(self):
        self.begin()
        real = self.create()
        (self.vault / "backups/origins").write_text("00000000\n5 " + real)
        second = self.create()
        for path in self.vault.glob("backups/2*"):
            path.write_bytes(b"")
        self.backup("delete", self.create(), status=1)  # No chunks are removed while a manifest is unreadable.
        self.lose_disks()
        self.assert_refused(f"backup {second} is of another cluster")
        (self.vault / "backups/origins").unlink()
        self.assert_refused("none of its manifests can be read")

    def test_a_cluster_from_old_disks_never_replaces_the_newer_backup(self):
        self.begin()
        self.save_disks("old")
        self.restart()
        directories = [f"/{number}" for number in range(30)]
        self.store.fs("mkdir", *directories)
        newer = self.create()
        self.replace_disks("old")
        self.restart()
        self.assert_refused(f"backup {newer} is newer than the cluster")
        self.store.fs("mkdir", *(f"{name}-{twin}" for name in directories for twin in "ab"))
        later = self.create()
        self.backup("prune", "--keep=1")
        self.assertEqual(self.lineages(), {newer: 1, later: 2})

    def redate(self, backup_id, new_id):
        """As if the clock had shown that time."""
        for path in list(self.vault.glob(f"backups/{backup_id}.*")):
            path.rename(path.with_name(new_id + path.suffix))
        (self.vault / "backups/origins").unlink()
        return new_id

    def test_a_backup_from_the_future_does_not_hide_old_disks(self):
        self.begin()
        future = self.redate(self.create(), "29990101T000000.000000Z")
        self.save_disks("old")
        self.restart()
        self.store.fs("mkdir", *(f"/{number}" for number in range(30)))
        newer = self.create()
        self.replace_disks("old")
        self.restart()
        self.assert_refused(f"backup {newer} is newer than the cluster")
        self.create(f"--continue-after={future}")
        later = self.create()
        self.backup("prune", "--keep=1")
        self.assertEqual(set(self.lineages()), {newer, later, future})

    def test_a_confirmation_begins_a_lineage_despite_a_backup_from_the_future(self):
        self.begin()
        future = self.redate(self.create(), "29990101T000000.000000Z")
        earlier = self.create()
        later = self.create(f"--continue-after={future}")
        self.backup("prune", "--keep=1")
        self.assertEqual(set(self.lineages()), {earlier, later, future})

    def test_a_slow_clock_does_not_lose_the_newest_data(self):
        self.begin()
        self.create()
        self.store.put("/later", b"later")
        newest = self.redate(self.create(), "20200101T000000.000000Z")
        self.backup("restore", "--into=/back", status=1)
        self.assertIn(f"backup {newest} has newer data", self.said)
        self.assertEqual(self.backup("prune", "--keep=1"), "")
        correct = self.create()
        self.backup("prune", "--keep=1")
        self.assertEqual(self.lineages(), {correct: 1})

    def test_what_root_writes_belongs_to_the_user_who_makes_the_backups(self):
        if os.geteuid() != 0:
            self.skipTest("needs root")
        self.begin()
        self.vault.mkdir()
        os.chown(self.vault, 1234, 1234)  # Owning the empty directory gives nobody the cluster's data.
        self.create()
        for path in self.vault.rglob("*"):
            self.assertEqual(path.stat().st_uid, 0)
            os.chown(path, 1234, 1234)
        self.store.put("/large", os.urandom(1 << 20))
        real = self.create()
        self.lose_disks()
        self.create(f"--continue-after={real}")
        self.backup("prune", "--keep=1")
        self.backup("verify", "--read-percent=50")
        self.assertEqual([path for path in self.vault.rglob("*") if path.stat().st_uid != 1234], [])

    def test_a_recovered_cluster_continues_and_what_it_has_lost_is_kept(self):
        self.begin(size=3)
        self.save_disks("lagging")
        self.restart()
        self.create()
        self.save_disks("majority")
        self.recover()
        recovered = self.create()
        self.backup("prune", "--keep=1")
        self.assertEqual(self.lineages(), {recovered: 1})
        self.replace_disks("majority")
        self.restart()
        self.assert_refused("after a `cluster recover` in which these nodes took no part")

        self.vault = self.folder / "second-vault"
        self.store.put("/lost", b"the lagging node lacks this")
        complete = self.create()
        self.replace_disks("lagging")
        self.recover()
        lacking = self.create()
        self.backup("prune", "--keep=1")
        self.assertEqual(self.lineages(), {complete: 1, lacking: 2})


if __name__ == "__main__":
    harness.main()
