"""Causes each emergency of docs/emergencies on hosts with a real systemd, and follows its page. It needs root.

A drive is a tmpfs, because the hosts have no block devices. A backup directory is copied between hosts.
"""
import re
import shutil
from pathlib import Path

from hosts_kit import SETTINGS, HostsTest, main
from machines import Machine
from procedure import Procedure

BACKUP = "sandstore backup create /backups/production"
ENCRYPTED = "--encryption-key-file=backup.key"
# The large ones are erasure-coded, and the small ones are stored with the metadata.
FILL = """
    seq 400000 > large; echo plan > small
    sandstore cp large :/projects/video; sandstore cp small :/projects/plan.txt
    sandstore s3 mb s3://photos; sandstore cp large s3://photos/cat.jpg; sandstore cp small s3://photos/note
    sandstore kv put colour green
"""
CHECK_OBJECTS = """
    sandstore cp s3://photos/cat.jpg - | cmp - <(seq 400000); [ "$(sandstore cp s3://photos/note -)" = plan ]
"""
CHECK = CHECK_OBJECTS + """
    sandstore cp :/projects/video - | cmp - <(seq 400000); [ "$(sandstore cp :/projects/plan.txt -)" = plan ]
    [ "$(sandstore kv get colour)" = green ]
"""


def mount_drive(host: Machine, number: int, size: str = "2g") -> None:
    host.run(f"mkdir -p /data{number}; mount -t tmpfs -o size={size},mode=755 drive /data{number}")


def token_in(output: str) -> dict[str, str]:
    return {"TOKEN": re.findall(r"SST1-\S+", output)[0]}


class Key:
    """The access key that `sandstore key add` has printed."""

    def __init__(self, output: str) -> None:
        [self.id], [self.secret] = re.findall(r"ACCESS_KEY=(\S+)", output), re.findall(r"SECRET_KEY=(\S+)", output)

    def s3(self, host: Machine, command: str) -> str:
        """Returns a command that uses the key as an application does."""
        return (f"AWS_ACCESS_KEY_ID={self.id} AWS_SECRET_ACCESS_KEY={self.secret} AWS_CA_BUNDLE=/etc/sandstore/ca.crt "
                f"AWS_ENDPOINT_URL=https://{host.address}:9000 sandstore {command}")


def add_application(host: Machine, name: str = "app") -> Key:
    return Key(host.run(f"sandstore user add {name} --policies=readwrite; sandstore key add {name}"))


def copy_backups(source: Path, host: Machine) -> None:
    shutil.copytree(source / "backups", host.disk / "backups")
    if (source / "root/backup.key").exists():
        shutil.copy(source / "root/backup.key", host.disk / "root")


class EmergencyTest(HostsTest):
    def new_host(self, number: int, drives: int = 2, size: str = "2g") -> Machine:
        host = self.host(number)
        host.run(f"echo SANDSTORE_S3_RECLAIM_DELAY=1s >> {SETTINGS}")
        for drive in range(1, drives + 1):
            mount_drive(host, drive, size)
        return host

    def single_host(self, number: int = 1) -> Machine:
        host = self.new_host(number, drives=3)
        host.run("sandstore init /data{1...3}")
        self.await_tolerance(host)
        return host

    def three_hosts(self, size: str = "2g") -> list[Machine]:
        """The cluster of the production walk-through."""
        hosts = [self.new_host(number, size=size) for number in (1, 2, 3)]
        token = token_in(hosts[0].run("sandstore init /data{1...2}"))["TOKEN"]
        for host in hosts[1:]:
            host.run(f"sandstore join {token} /data{{1...2}}")
        self.await_tolerance(hosts[0])
        return hosts

    def fill(self, host: Machine) -> None:
        host.run(FILL)
        self.await_tolerance(host)

    def await_status(self, host: Machine, text: str) -> None:
        host.eventually(f"sandstore status | grep -F '{text}'")

    def lose(self, hosts: list[Machine], backups_on: Machine | None = None) -> Path:
        """Destroys the hosts, and returns a directory for copy_backups()."""
        kept = self.folder / "off-site"
        if backups_on:
            shutil.copytree(backups_on.disk / "backups", kept / "backups")
            shutil.copytree(backups_on.disk / "root", kept / "root")
        for host in hosts:
            host.discard()
        return kept


class Hardware(EmergencyTest):
    def test_a_dead_drive(self) -> None:
        host = self.single_host()
        self.fill(host)
        host.run("until rm -rf /data2/.sandstore; do :; done")  # Its node may still be creating files.
        self.await_status(host, "is offline")
        with Procedure("dead-drive.md", "Replace the drive") as page:
            page.step(1, host)
            page.step(2, host)
            mount_drive(host, 2)
            page.step(4, host)
            page.step(5, host)
        host.run("until rm -rf /data3/.sandstore; do :; done")  # Now the new drive is needed.
        self.await_status(host, "/data3 is offline")
        host.eventually(CHECK)

    def test_a_dead_host(self) -> None:
        first, second, third = self.three_hosts()
        self.fill(first)
        self.lose([third])
        self.await_status(first, "All nodes of host host-3 are down")
        with Procedure("dead-host.md", "Replace the host") as page:
            page.step(1, first)
            self.assertIn("redundancy falls below what is configured", page.step(2, first))
            token = token_in(page.step(4, first))
            third = self.new_host(3)
            page.step(5, third, token)
            page.step(6, third)
        self.lose([second])
        third.eventually(CHECK)

    def test_a_dead_host_whose_successor_joins_first(self) -> None:
        first, _, third = self.three_hosts()
        self.fill(first)
        self.lose([third])
        page, fourth = Procedure("dead-host.md", "Replace the host"), self.new_host(4)
        self.await_status(first, "All nodes of host host-3 are down")
        page.step(5, fourth, token_in(page.step(4, first)))
        page.step(2, first)
        page.step(6, fourth)
        fourth.run(CHECK)

    def test_a_lost_majority(self) -> None:
        first, second, survivor = self.three_hosts()
        self.fill(survivor)
        survivor.run(f"{BACKUP}; echo newer | sandstore cp - :/after-the-backup")
        survivor.eventually("sandstore status --json | tr -d ' \\n' | grep -v '\"lag\":[1-9]'")
        self.lose([first, second])
        self.await_status(survivor, "the cluster has no leader")
        with Procedure("lost-majority.md", "Force a recovery") as page:
            nodes = page.step(2, survivor)
            page.step(3, survivor)
            # Of the six drives, five have a log.
            inspect = "sandstore cluster recover --data-dir=/data{}/.sandstore/node || true"
            logs = {n: re.findall(r"last entry (\d+) of term (\d+)", survivor.run(inspect.format(n))) for n in (1, 2)}
            page.step(4, survivor, fails=not all(logs.values()))
            other, chosen = sorted(logs, key=lambda n: [(int(term), int(entry)) for entry, term in logs[n]])
            [founding] = re.findall(r"--founding=(\S+)", page.step(5, survivor, {"data1": f"data{chosen}"}))
            page.step(6, survivor, {"FOUNDING": founding, "data2": f"data{other}"})
            self.assertEqual(survivor.run("find /data1 /data2 ! -user sandstore"), "")
            [address] = re.findall(rf"^host-3-{other} +(\S+:\d+)", nodes, re.M)
            page.step(7, survivor, {"host-3-2": f"host-3-{other}", "10.0.0.13:8081": address})
            page.step(8, survivor)
            lost = page.step(9, survivor, fails=True)
            named = re.findall(r"^(/\w\S*|s3://\S+): ", lost, re.M)
            self.assertEqual(named, ["/projects/video", "s3://photos/cat.jpg"])
            token = token_in(page.step(10, survivor))
            for number in 1, 2:
                page.step(11, self.new_host(number), token)
            page.step(12, survivor)
            page.step(13, survivor)
        survivor.run(CHECK + "sandstore fs cat /after-the-backup | grep newer")

    def test_a_full_cluster(self) -> None:
        hosts = self.three_hosts(size="160m")
        host = hosts[0]
        self.fill(host)
        host.run("sandstore s3 mb s3://logs; head -c 20M /dev/urandom > data; sandstore cp data s3://logs/2025/a")

        def fill_up(directory: str) -> None:
            refusal = host.run(f"for ((n = 0; ; n++)); do sandstore cp data :{directory}/$n || break; done")
            self.assertIn("No space left on device", refusal)
            self.await_status(host, "no disk space")
        host.run("for n in 1 2 3; do sandstore cp data :/scratch/$n; done")
        fill_up("/needed")
        with Procedure("full-cluster.md", "Free space") as page:
            page.step(1, host)
            self.assertIn("/scratch", page.step(2, host))
            page.step(3, host)
            host.eventually("sandstore fs df | grep -E ' [1-8][0-9]% '")
            page.step(4, host)
            host.run("sandstore cp data :/needed/after-deleting")
            page.step(5, host)
        fill_up("/needed-too")
        with Procedure("full-cluster.md", "Add drives") as page:
            for each in hosts:
                mount_drive(each, 3)
                page.step(2, each)
            host.eventually("sandstore cp data :/needed/after-adding")
            page.step(3, host)
        host.run(CHECK)

    def test_salvage_as_root_leaves_a_directory_that_the_service_can_open(self) -> None:
        host = self.host(1)
        host.run(f"echo SANDSTORE_STATE_CACHE=0 >> {SETTINGS}; sandstore init; echo kept | sandstore fs put - /file")
        host.eventually("sandstore cluster snapshot; find /var/lib/sandstore -name CURRENT | grep .")
        host.run("systemctl stop sandstore; find /var/lib/sandstore -name CURRENT -delete")
        self.assertIn("Salvaged", host.run("sandstore salvage --force --data-dir=/var/lib/sandstore"))
        self.assertEqual(host.run("find /var/lib/sandstore ! -user sandstore"), "")
        host.run("systemctl start sandstore")
        self.assert_serves(host)


class Mistakes(EmergencyTest):
    def test_deleted_or_overwritten_data(self) -> None:
        """tests/s3/rewind_test.py follows the procedure with a second site."""
        host = self.single_host()
        self.fill(host)
        key = add_application(host)
        host.run("sandstore s3 versioning s3://photos enable; sandstore kv put --table=jobs first done")
        host.run("sandstore cp large s3://photos/cat.jpg; sandstore cp small s3://photos/note")
        host.run("sandstore fs snapshot /projects monday")
        good = host.run(BACKUP).split()[-1]
        moment = {"2026-01-31 14:00": host.run("date -u +%FT%T.%3NZ").strip()}
        damage = f"echo bad | {key.s3(host, 'cp - s3://photos/cat.jpg')}; {key.s3(host, 'rm s3://photos/note')}"
        host.run(damage + "; sandstore rm --trash=7d :/projects/plan.txt")

        with Procedure("deleted-data.md", "Stop the damage") as page:
            page.step(1, host, {"KEY": key.id})
            self.assertFalse(host.succeeds(damage))
            host.eventually("grep 'DELETE /photos/note' /var/log/sandstore/audit*")
            self.assertIn("PUT /photos/cat.jpg", page.step(2, host, {"KEY": key.id}))
            self.assertRegex(page.step(3, host), r"(?s)Enabled.*monday.*plan\.txt")
        with Procedure("deleted-data.md", "If the bucket has versioning") as page:
            page.step(2, host, moment)
            page.step(3, host, moment)
        with Procedure("deleted-data.md", "From the trash") as page:
            page.step(1, host)
            page.step(2, host)
        host.run(CHECK)

        host.run("echo bad | sandstore cp - :/projects/plan.txt")
        with Procedure("deleted-data.md", "From a snapshot") as page:
            for number in 1, 2, 3:
                page.step(number, host)
        host.run(CHECK)

        host.run(f"sandstore key set {key.id} --no-disabled; {damage}")
        host.run(f"sandstore rm :/projects/video; sandstore kv del --table=jobs first; {BACKUP}")
        with Procedure("deleted-data.md", "From a backup") as page:
            self.assertIn(good, page.step(1, host))
            page.step(2, host, {"ID": good})
            page.step(3, host)
        host.run(CHECK + "sandstore kv get --table=jobs-restored first | grep done")

    def test_a_leaked_access_key_and_a_leaked_cluster_key(self) -> None:
        host = self.single_host()
        self.fill(host)
        leaked = add_application(host)
        host.run(leaked.s3(host, "cp small s3://photos/intruder"))
        with Procedure("leaked-key.md", "An access key has leaked") as page:
            page.step(1, host, {"KEY": leaked.id})
            self.assertFalse(host.succeeds(leaked.s3(host, "ls s3://photos")))
            self.assertRegex(page.step(2, host), rf"{leaked.id} +app +yes")
            key = Key(page.step(3, host, {"USER": "app"}))
            host.eventually("grep /photos/intruder /var/log/sandstore/audit*")
            self.assertIn("PUT /photos/intruder", page.step(4, host, {"KEY": leaked.id}))
            page.step(5, host, {"KEY": leaked.id})
        host.run(key.s3(host, "ls s3://photos"))

        intruder = self.host(9)
        for name in "ca.crt", "cluster.key":
            intruder.write(f"/srv/{name}", host.run(f"cat /etc/sandstore/{name}"), 0o600)
        as_root = (f"sandstore user list --servers={host.address}:8080 --tls-ca=/srv/ca.crt "
                   "--cluster-key-file=/srv/cluster.key")
        intruder.run(as_root)
        with Procedure("leaked-key.md", "The cluster key has leaked") as page:
            page.step(2, host)
            page.step(3, host)
            self.assertFalse(intruder.succeeds(as_root))
            self.assertIn(key.id, page.step(4, host))
            newest = Key(page.step(5, host, {"USER": "app", "KEY": key.id}))
            self.assertNotIn("access key", page.step(4, host))
        with Procedure("leaked-key.md", "What an intruder can have added") as page:
            page.step(0, host)
        host.run(CHECK + newest.s3(host, "ls s3://photos"))


class Disasters(EmergencyTest):
    def back_up_everything(self, host: Machine) -> Key:
        self.fill(host)
        key = add_application(host)
        host.run(f"sandstore key master backup.key; {BACKUP} {ENCRYPTED} --identities")
        return key

    def test_a_lost_site(self) -> None:
        first, second = self.single_host(1), self.single_host(2)
        application, rule = self.back_up_everything(first), add_application(second, "site-a")
        second.run("sandstore s3 mb s3://photos")
        first.write("/srv/b.crt", second.run("cat /etc/sandstore/ca.crt"))
        first.run(f"""
            export SANDSTORE_TARGET_ACCESS_KEY={rule.id} SANDSTORE_TARGET_SECRET_KEY={rule.secret}
            sandstore s3 replicate add offsite s3://photos https://{second.address}:9000/photos --target-ca=/srv/b.crt
            sandstore cp small s3://photos/after-the-backup
            sandstore s3 replicate status --wait=10m""")
        second.eventually("grep after-the-backup /var/log/sandstore/audit*")
        copy_backups(self.lose([first], backups_on=first), second)
        with Procedure("lost-site.md", "Switch to the second site") as page:
            page.step(1, second, {"KEY": rule.id})
            page.step(2, second)
            page.step(3, second, {"KEY": rule.id})
            for number in 4, 5, 8:
                page.step(number, second)
        self.assertFalse(second.succeeds(rule.s3(second, "ls s3://photos")))
        second.run(application.s3(second, "cp s3://photos/after-the-backup s3://photos/written-on-b"))
        second.run(CHECK_OBJECTS + "sandstore kv get colour | grep green")

    def test_a_restore_on_new_hosts(self) -> None:
        old = self.single_host(9)
        key = self.back_up_everything(old)
        backups = self.lose([old], backups_on=old)
        first, *others = [self.new_host(number) for number in (1, 2, 3)]
        copy_backups(backups, first)
        with Procedure("restore.md", "Restore the cluster") as page:
            page.step(2, first)
            token = token_in(page.step(3, first))
            for host in others:
                page.step(4, host, token)
            for number in 5, 6, 7, 10:
                page.step(number, first)
        others[0].run(CHECK + key.s3(others[0], "ls s3://photos"))

    def test_a_restore_on_a_host_that_has_kept_its_settings(self) -> None:
        host = self.single_host()
        key = self.back_up_everything(host)
        host.run("systemctl stop sandstore; umount /data1 /data2 /data3")
        for number in 1, 2, 3:
            mount_drive(host, number)
        host.run("systemctl start sandstore")
        with Procedure("restore.md", "If the hosts still have their settings") as page:
            page.step(0, host)
        page = Procedure("restore.md", "Restore the cluster")
        page.step(3, host, {"data{1...2}": "data{1...3}"})
        for number in 5, 6, 7, 10:
            page.step(number, host)
        host.run(CHECK + key.s3(host, "ls s3://photos"))


if __name__ == "__main__":
    main()
