"""Damages or removes each kind of file in a backup. Backups with an odd seed are encrypted."""
import itertools
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import time

import harness
from backup_timer import run_backup_service

KINDS = {"sandstore-backup.json": False, "sandstore-backup.copy": False, "backups/*.manifest": False,
         "backups/*.copy": False, "index/*": False, "packs/*": True, "chunks/*/*": True}  # Whether it may cost data.


def flip(path, at):
    content = bytearray(path.read_bytes())
    content[at] ^= 1
    path.write_bytes(content)


HARMS = {"flip": flip, "cut": os.truncate, "remove": lambda path, _: path.unlink()}


class Damage(harness.ClusterTest):
    def setUp(self):
        self.store = self.cluster(size=1).start()
        self.store.await_ready()
        self.folder = pathlib.Path(self.store.folder)
        self.vault, self.key = self.folder / "vault", []
        source = random.Random(1)
        self.files = {f"folder-{number % 3}/file-{number:02}": source.randbytes(size)
                      for number, size in enumerate([1 << 20, 70_000, *range(100, 20_000, 2000)])}
        for name, content in self.files.items():
            (self.folder / "in" / name).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / "in" / name).write_bytes(content)
        self.store.fs("sync", f"{self.folder}/in", ":/")

    def backup(self, verb, *flags, status=0):
        done = self.store.sandstore("backup", verb, str(self.vault), *self.key, *flags)
        said = (done.stdout + done.stderr).decode(errors="replace")
        self.assertIn(done.returncode, (0, 1) if status is None else (status,), said)
        self.status = done.returncode
        return said

    def restored(self, *flags, status=None):
        """What the command said, and the files."""
        said, out = self.backup("restore", "--into=/back", *flags, status=status), self.folder / "out"
        shutil.rmtree(out, ignore_errors=True)
        self.store.fs("sync", ":/back", str(out))
        self.store.fs("rm", "-r", "/back")
        return said, {str(path.relative_to(out)): path.read_bytes() for path in out.rglob("*") if path.is_file()}

    def damage(self, piece):
        path = next(path for path in self.vault.rglob("*") if path.is_file() and piece in path.read_bytes())
        flip(path, path.read_bytes().index(piece))

    def test_damage_costs_only_what_it_touches_and_the_next_backup_repairs_it(self, seeds=(0,)):
        for seed, kind, harm in itertools.product(seeds, KINDS, HARMS):
            with self.subTest(seed=seed, kind=kind, harm=harm):
                self.key = ["--encryption-key=sixteen bytes or more"] * (seed % 2)
                shutil.rmtree(self.vault, ignore_errors=True)
                self.backup("create")
                [path] = self.vault.glob(kind)
                HARMS[harm](path, int(random.Random(f"{seed} {kind} {harm}").random() * path.stat().st_size))
                is_optional = harm == "remove" and kind in ("sandstore-backup.copy", "index/*")
                self.backup("verify", status=0 if is_optional else 1)
                said, files = self.restored()
                lost = {name for name in self.files if f"/{name} is not restored" in said}
                self.assertTrue(files == {name: self.files[name] for name in self.files.keys() - lost}, said)
                self.assertEqual(self.status, int(bool(lost)))
                self.assertLessEqual(len(lost), 0 if not KINDS[kind] else 1 if harm == "flip" else len(self.files) - 1)
                self.assertEqual(json.loads(self.backup("create", "--json").splitlines()[0])["new_chunks"], len(lost))
                self.backup("verify")
                self.assertEqual(list(self.vault.glob("backups/*.damage")), [])

    def test_a_manifest_without_a_copy_loses_only_its_damaged_records(self, seeds=(0,)):
        for seed in seeds:
            self.key = ["--encryption-key=sixteen bytes or more"] * (seed % 2)
            shutil.rmtree(self.vault, ignore_errors=True)
            self.backup("create")
            [manifest] = self.vault.glob("backups/*.manifest")
            manifest.with_suffix(".copy").unlink()
            size, source = manifest.stat().st_size, random.Random(seed)
            for at in 3, 8, 30, size - 1, *(int((part + source.random()) * size / 12) for part in range(12)):
                with self.subTest(seed=seed, at=at):
                    flip(manifest, at)
                    try:
                        _, files = self.restored(status=1)
                    finally:
                        flip(manifest, at)
                    found, written = ({(os.path.basename(name), content) for name, content in each.items()}
                                      for each in (files, self.files))
                    self.assertTrue(found <= written and len(found) >= len(written) - 1, sorted(files))

    @harness.long_running
    def test_more_seeds(self):
        self.test_damage_costs_only_what_it_touches_and_the_next_backup_repairs_it(range(1, 6))
        self.test_a_manifest_without_a_copy_loses_only_its_damaged_records(range(1, 6))

    def test_every_name_and_clone_of_a_damaged_file_is_reported(self):
        head, tail = bytes([1]) * (8 << 20), os.urandom(5000)
        self.store.put("/long", head + tail)
        self.store.fs("ln", "/long", "/other-name")
        self.store.fs("clone", "/long", "/twin")
        self.backup("create")
        self.damage(tail)
        said, files = self.restored(status=1)
        self.assertEqual((files.keys(), said.count("is not restored: 5000 of its bytes")), (self.files.keys(), 3))
        _, files = self.restored("--partial-files", status=1)
        self.assertTrue(files["long"] == files["other-name"] == files["twin"] == head + bytes(5000))

    def test_unnoticed_damage_is_found_by_rotating_shares_or_by_rereading(self):
        total = json.loads(self.backup("create", "--json"))["chunk_bytes"]
        self.assertEqual(sum(json.loads(self.backup("verify", "--read-percent=25", "--json"))["bytes"]
                             for _ in range(4)), total)
        for name in "folder-0/file-00", "folder-1/file-01":
            self.damage(self.files[name][:32])
        self.assertEqual(json.loads(self.backup("create", "--reread", "--json"))["new_chunks"], 2)
        self.backup("verify")

    def test_prune_keeps_the_only_copy_of_a_damaged_chunk(self):
        self.backup("create")
        self.store.fs("rm", "/folder-1/file-01")
        self.backup("create")
        [pack] = self.vault.glob("packs/*")
        intact = pack.read_bytes()
        self.damage(self.files["folder-2/file-02"])
        self.backup("prune", "--keep=1")
        self.assertTrue(pack.exists())
        pack.write_bytes(intact)
        self.backup("prune", "--keep=1")
        self.assertFalse(pack.exists())
        self.backup("verify")

    def test_prune_keeps_the_last_intact_backup(self):
        def cut_manifest(backup):
            for path in self.vault.glob(f"backups/{backup}.*"):
                os.truncate(path, path.stat().st_size - 100)

        def remove_pack(_):
            next(path for path in self.vault.glob("packs/*") if content in path.read_bytes()).unlink()

        def find_flipped_bit(_):
            self.damage(content)
            self.backup("verify", status=1)

        for harm in cut_manifest, remove_pack, find_flipped_bit:
            with self.subTest(harm=harm.__name__):
                shutil.rmtree(self.vault, ignore_errors=True)
                intact, content = self.backup("create").split()[0], os.urandom(5000)
                self.store.put("/folder-1/file-01", content)
                harm(self.backup("create").split()[0])
                self.assertIn(f"keeping {intact}", self.backup("prune", "--keep=1"))
                self.backup("verify", intact)

    def test_a_backup_from_the_future_does_not_displace_the_newest(self):
        old, future = self.backup("create").split()[0], "29990101T000000.000000Z"
        shutil.copy(self.vault / f"backups/{old}.manifest", self.vault / f"backups/{future}.manifest")
        self.store.put("/new", b"new")
        newest = self.backup("create").split()[0]
        self.backup("prune", "--keep=1")
        self.assertEqual({path.stem for path in self.vault.glob("backups/*.manifest")}, {newest, future})
        self.assertIn("dated in the future", self.backup("restore", "--into=/back", status=1))
        self.assertIn("new", self.restored(f"--backup={newest}", status=0)[1])

    def use_small_disk(self):
        disk = self.folder / "disk"
        disk.mkdir()
        if harness.run(["mount", "-t", "tmpfs", "-o", "size=8m", "tmpfs", str(disk)]).returncode != 0:
            self.skipTest("needs root, to mount a tmpfs")
        self.addCleanup(subprocess.run, ["umount", disk], check=True)
        self.vault = disk / "vault"

    def fill_disk(self, free_bytes):
        (self.vault.parent / "filler").write_bytes(bytes(shutil.disk_usage(self.vault).free - free_bytes))

    def test_prune_needs_free_space_for_only_one_pack(self):
        self.use_small_disk()
        self.backup("create")
        for number in range(4):
            for name in "kept", "deleted":
                self.store.put(f"/{name}-{number}", os.urandom(200_000))
            self.backup("create")
            self.store.fs("rm", f"/deleted-{number}")
        self.backup("create")
        self.fill_disk(free_bytes=250_000)
        self.backup("prune", "--keep=1")
        self.assertGreater(shutil.disk_usage(self.vault).free, 1_000_000)
        self.backup("verify")

    def test_a_damaged_pack_does_not_stop_prune_on_a_full_disk(self):
        self.use_small_disk()
        self.backup("create")
        self.store.fs("rm", "/folder-0/file-00", "/folder-2/file-02")
        self.backup("create")
        self.damage(self.files["folder-2/file-02"])
        self.backup("verify", status=1)
        self.fill_disk(free_bytes=0)
        self.backup("prune", "--keep=1")
        self.backup("verify")

    def test_the_timer_recovers_from_a_full_destination(self):
        self.use_small_disk()
        self.backup("create")
        self.store.fs("rm", "/folder-0/file-00")
        self.backup("create")
        self.fill_disk(free_bytes=0)
        self.assertEqual(run_backup_service(self.store, self.vault, BACKUP_RETENTION="--keep=9").returncode, 1)
        self.assertEqual(run_backup_service(self.store, self.vault, BACKUP_RETENTION="--keep=1").returncode, 0)

    def test_an_unfinished_backup_is_kept_only_while_there_is_free_space(self):
        def chunks_after_prune():
            self.backup("create")
            for path in self.vault.glob("backups/2*"):
                path.unlink()
            (self.vault / "unfinished").touch()
            self.backup("prune", "--keep-unfinished")
            return len(list(self.vault.glob("chunks/*/*")))
        self.assertEqual(chunks_after_prune(), 1)
        self.use_small_disk()
        self.assertEqual(chunks_after_prune(), 0)

    def await_last_backup(self, is_wanted):
        """Returns its time in seconds, once the metric and the status of every node agree. 1: there is none."""
        def agreed():
            times = set()
            for node in self.store.nodes:
                metric = re.search(rb"\nsandstore_backup_last_success\w+ (.*)", node.get("/metrics")[1])
                times |= {float(metric[1]) if metric else 0,
                          json.loads(node.get("/status")[1]).get("last_backup_at_ms", 1000) / 1000}
            return len(times) == 1 and is_wanted(min(times)) and min(times)
        return harness.wait_until("all nodes show the backup", agreed)

    def test_a_deleted_backup_is_not_called_good(self):
        for _ in range(2):
            self.backup("create")
        made = time.time()
        harness.wait_until("the backups differ in their times", lambda: time.time() > made + 3)
        self.backup("create")
        last = self.await_last_backup(lambda at: at > made + 1)
        first, second, third = sorted(path.stem for path in self.vault.glob("backups/*.manifest"))
        self.assertNotIn("now shows", self.backup("delete", first))
        self.backup("delete", third)
        self.await_last_backup(lambda at: 1 < at < last)
        self.backup("delete", second)
        self.await_last_backup(lambda at: at == 1)

    def test_pruning_before_the_first_backup_need_not_fail(self):
        self.backup("prune", status=1)
        self.assertIn("not a backup directory", self.backup("prune", "--keep-unfinished", "--best-effort"))

    def test_no_node_calls_a_backup_good_that_has_lost_data(self):
        other, self.store = self.store, self.cluster().start()
        self.store.await_ready()
        shared, added = os.urandom(5000), os.urandom(5000)
        self.store.put("/shared", shared)
        self.backup("create")
        first_made = time.time()
        self.store.put("/added", added)
        harness.wait_until("the backups differ in their times", lambda: time.time() > first_made + 3)
        self.backup("create")
        second = self.await_last_backup(lambda at: at > first_made)
        max(self.vault.glob("backups/*.copy")).unlink()
        self.assertNotIn("now shows", self.backup("verify", status=1))
        self.damage(added)
        self.assertIn("another cluster made", self.backup("verify", f"--servers={other.servers()}", status=1))
        self.backup("verify", status=1)
        self.await_last_backup(lambda at: 1 < at < second)
        self.damage(shared)
        self.backup("verify", status=1)
        self.await_last_backup(lambda at: at == 1)
        for node in self.store.nodes:
            node.kill()
        self.assertIn("cannot report the losses", self.backup("verify", "--timeout=100ms", status=1))
        self.store.start().await_ready()
        self.await_last_backup(lambda at: at == 1)
        harness.wait_until("status says so", lambda: b"last good backup: none" in self.store.sandstore("status").stdout)
        for note in self.vault.glob("backups/*.damage"):  # As if `verify` had not been allowed to write.
            note.unlink()
        self.backup("create")
        self.backup("verify", max(self.vault.glob("backups/*.manifest")).stem)
        self.await_last_backup(lambda at: at >= second)

    def test_a_resumed_restore_relinks_a_file_that_was_damaged(self):
        self.store.fs("ln", "/folder-2/file-02", "/link")
        stray = f"/.restore-back-{self.backup('create').split()[0]}/stray"
        self.store.fs("mkdir", "-p", stray)  # Stops the first run after it has made the links.
        [pack] = self.vault.glob("packs/*")
        intact = pack.read_bytes()
        self.damage(self.files["folder-2/file-02"])
        self.assertIn("not in the backup", self.backup("restore", "--into=/back", "--partial-files", status=1))
        self.store.fs("rm", "-r", stray)
        pack.write_bytes(intact)
        self.assertTrue(self.restored(status=0)[1] == self.files | {"link": self.files["folder-2/file-02"]})

    def test_verify_fails_without_any_backup(self):
        self.backup("create")
        shutil.rmtree(self.vault / "backups")
        self.assertIn("contains no complete backup", self.backup("verify", status=1))
        self.await_last_backup(lambda at: at == 1)

    def test_a_directory_with_the_longest_name_is_restored(self):
        self.backup("create")
        self.backup("restore", "--path=/folder-2", f"--into=/{'n' * 255}")
        self.assertEqual(self.store.cat(f"/{'n' * 255}/file-02"), self.files["folder-2/file-02"])

    def test_one_path_is_restored_to_its_place_or_elsewhere(self):
        self.store.fs("ln", "/folder-0/file-03", "/folder-2/link")
        self.store.fs("chmod", "710", "/folder-2")
        self.backup("create")
        self.damage(self.files["folder-1/file-01"][:32])
        inside = {name[9:]: content for name, content in self.files.items() if name.startswith("folder-2/")}
        link = {"link": self.files["folder-0/file-03"]}
        self.assertEqual(self.restored("--path=/folder-2", status=0)[1], inside | link)
        self.assertEqual(self.restored("--path=/folder-2/link", status=0)[1], link)
        self.assertEqual(self.restored("--path=/folder-1/file-01", status=1)[1], {})
        for path, why in ("/folder-2", "not empty"), ("/folder-2/link", "already exists"), ("/none", "has no /none"):
            self.assertIn(why, self.backup("restore", f"--path={path}", status=1))
        self.backup("restore", "--path=", status=2)
        self.store.fs("rm", "-r", "/folder-2")
        for name in "link", "file-02":
            self.backup("restore", f"--path=/folder-2/{name}")
        self.assertEqual(self.store.fs("ls", "-a", "/folder-2").split(), [b"file-02", b"link"])
        self.assertIn(b"drwx--x---", self.store.fs("ls", "-l", "/"))


if __name__ == "__main__":
    harness.main()
