"""`backup prune` keeps the last backup before a large loss, of every kind of data. This needs S3 and search."""
import datetime
import pathlib
import shutil
import sys
from collections.abc import Callable
from functools import partial

from search_kit import Search, basic, serve_search  # isort: skip

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "s3"))
from backup_timer import run_backup_service  # noqa: E402
from harness import ClusterTest, main  # noqa: E402
from s3_kit import KEY, S3, SECRET, start_with_s3  # noqa: E402

# Those of the systemd service and of the Helm chart, and what operators choose.
RULES = ("--keep-daily=7 --keep-weekly=5 --keep-monthly=12", "--keep=14 --keep-daily=2", "", "--keep=2")
ITEMS = 12


class Retention(ClusterTest):
    def setUp(self) -> None:
        self.store = start_with_s3(serve_search(self.cluster(size=1)))
        self.s3, self.vault = S3(self.store.nodes[0].s3_port), pathlib.Path(self.store.folder) / "vault"

    def backup(self, verb: str, *flags: str) -> list[str]:
        """Returns the IDs that it prints, and leaves the standard error in self.said."""
        done = self.store.sandstore("backup", verb, str(self.vault), *flags)
        self.said = done.stderr.decode()
        self.assertEqual(done.returncode, 0, self.said)
        return done.stdout.decode().split()

    def create(self) -> str:
        return self.backup("create")[0]

    def do(self, *words: str) -> None:
        done = self.store.sandstore(*words)
        self.assertEqual(done.returncode, 0, done.stderr)

    def fill(self, body: bytes, count: int = ITEMS) -> None:
        for number in range(count):
            self.s3.put(f"photos/{number}", body)

    def test_every_kind_of_data_and_of_loss(self) -> None:
        search = Search(self.store.nodes[0].search_port, authorization=basic(KEY, SECRET)).await_ready()
        self.addCleanup(search.close)
        self.s3.put("photos")
        self.store.fs("mkdir", "/data")
        self.store.fs("chmod", "777", "/data")
        self.assertEqual(self.s3.serve("files", "/data").status, 200)
        numbers = range(ITEMS)

        def fill_table(value: str) -> None:
            for number in numbers:
                self.do("kv", "put", "--table=jobs", f"{number}", value or "-")  # That reads the empty input.
        kinds: dict[str, tuple[Callable[[str], object], Callable[[], object]]] = {
            "the file system": (lambda text: [self.s3.put(f"files/{number}", text) for number in numbers],
                                lambda: [self.s3.ok("DELETE", f"files/{number}") for number in numbers]),
            "bucket photos": (lambda text: self.fill(text.encode()),
                              lambda: [self.s3.ok("DELETE", f"photos/{number}") for number in numbers]),
            "table jobs": (fill_table, lambda: self.do("kv", "drop", "jobs")),
            "index logs": (lambda text: search.load("logs", dict.fromkeys(numbers, {"text": text})),
                           lambda: search.ok("DELETE", "/logs")),
        }
        for fill, _ in kinds.values():
            fill("good")
        for name, (fill, delete) in kinds.items():
            accidents = {"overwritten": partial(fill, "evil"), "emptied": partial(fill, ""), "deleted": delete}
            for loss, accident in accidents.items():
                with self.subTest(name=name, loss=loss):
                    shutil.rmtree(self.vault, ignore_errors=True)
                    earlier = self.create()
                    fill("good")  # Writing the same data again loses nothing.
                    good = self.create()
                    self.assertNotIn("notice", self.said)
                    accident()
                    self.create()
                    self.assertIn(f"since backup {good}, {name} lost", self.said)
                    self.create()
                    self.assertEqual(self.backup("prune", "--keep=2"), [earlier])
                    self.assertRegex(self.said, f"keeping {good} .* {name} lost about {ITEMS} of {ITEMS} items")
                fill("good")

    def age(self, backup_id: str, new_id: str) -> None:
        for path in list(self.vault.glob(f"backups/{backup_id}.*")):
            path.rename(path.with_name(new_id + path.suffix))

    def test_every_rule_keeps_it_after_the_backup_that_noticed_is_gone(self) -> None:
        self.s3.put("photos")
        self.fill(b"good")
        self.age(self.create(), good := "20200101T010000.000000Z")
        self.fill(b"evil")
        self.age(self.create(), noticed := "20200101T020000.000000Z")
        for month in range(15):
            self.age(self.create(), f"{2020 + month // 12}{month % 12 + 1:02}20T010000.000000Z")
        for rule in RULES:
            expired = self.backup("prune", "--dry-run", *rule.split())
            self.assertEqual(expired[0], noticed, rule)
        for _ in range(2):
            self.create()
            self.backup("prune", *RULES[0].split())
        self.backup("prune", "--keep=2")
        self.backup("restore", f"--backup={good}", "--bucket=photos", "--as=back")
        self.assertEqual(self.s3.get("back/7").body, b"good")
        self.backup("delete", good)
        self.create()
        self.backup("prune", "--keep=2")
        self.assertEqual(len(list(self.vault.glob("backups/*.manifest"))), 2)

    def test_the_last_two_days_stay_unless_a_count_is_the_only_rule(self) -> None:
        moment = datetime.datetime.now(datetime.UTC)
        ids = [f"{moment - datetime.timedelta(hours=48, seconds=seconds):%Y%m%dT%H%M%S}.000000Z"
               for seconds in (601, 600, *range(-600, -610, -1))]
        for name in ids:
            self.age(self.create(), name)
        self.create()
        for rule in "", "--keep-daily=1", "--keep=1 --keep-daily=1":
            self.assertEqual(self.backup("prune", "--dry-run", *rule.split()), ids[:2], rule)
            self.assertIn("last two days", self.said)
        self.assertEqual(self.backup("prune", "--keep=2"), ids[:-1])

    def test_a_slow_deletion_counts_and_versions_are_no_loss(self) -> None:
        self.s3.put("photos")
        self.fill(b"good")
        whole = self.create()
        for number in range(ITEMS // 2):
            self.assertNotIn("notice", self.said)
            self.s3.ok("DELETE", f"photos/{number}")
            self.create()
        self.assertIn(f"since backup {whole}", self.said)
        self.s3.versioning("photos")
        self.fill(b"evil")
        self.create()
        self.assertNotIn("notice", self.said)
        service = run_backup_service(self.store, self.vault)
        self.assertEqual(service.returncode, 0, service.stderr)
        self.assertEqual(service.stderr.count(f"keeping {whole} as well: it is the last backup before".encode()), 2)
        self.assertNotIn(whole, self.backup("prune", "--keep=2"))

    def test_nightly_turnover_does_not_fill_the_destination(self) -> None:
        self.s3.put("photos")
        for night in range(9):
            self.fill(b"dump %d" % night, 3)
            self.create()
            self.backup("prune", "--keep=2")
        self.assertEqual(len(list(self.vault.glob("backups/*.manifest"))), 3 + 2)
        self.assertEqual(len(self.backup("prune", "--keep=1")), 4)
        self.assertIn("--keep=1 does not keep", self.said)


if __name__ == "__main__":
    main()
