"""The releases' own programs beside the current one: rolling upgrades under load, and each one's command line against
the other's nodes. Run by `make test-long`; scripts/release-program builds the releases or takes prebuilt ones."""
import pathlib

from compat_kit import (
    FILES,
    FILES_ONLY,
    RELEASES,
    WITH_SERVICES,
    Cli,
    CompatTest,
    await_ready,
    cluster_of,
    pattern,
    release_program,
    s3_of,
    start,
    write_first_half,
    write_second_half,
)
from harness import SANDSTORE, main, wait_until
from load import Load, Streams
from make_rotation import OLD_KEY, accepts_old_key, begin_rotation, with_keys
from services_data import check_services, write_services_first, write_services_second

SIZES = (0, 100, 70_000, 9 << 20)  # Empty, inline, one chunk, and more than one piece of a transfer.


class Upgrade(CompatTest):
    def released_cluster(self, release, **flags):
        """Returns the release's command line, pointed at its own nodes, which hold the standard data."""
        later = release != FILES_ONLY
        program = release_program(release)
        old = Cli(program, start(self.own(cluster_of(program, s3=later, **flags))))
        s3 = s3_of(old.cluster) if later else None
        write_first_half(old, s3)
        write_second_half(old, s3)
        return old

    def restart(self, cluster, node, program):
        self.assertEqual(node.terminate()[0], 0)
        node.binary = program
        node.start()
        await_ready(node)
        cluster.await_caught_up()

    def lead(self, cluster, node):
        def leads():
            cluster.sandstore("cluster", "transfer", node.node_id)
            return cluster.leader() is node
        wait_until(f"{node.node_id} leads", leads)

    def exchange_files(self, writer, reader, sizes=SIZES):
        for size in sizes:
            content = pattern(f"{writer.program} {size}", size)
            writer.put("/exchanged", content)
            self.assertEqual(reader("fs", "cat", "/exchanged"), content, size)
            reader("fs", "rm", "/exchanged")

    def test_keys_rotate_with_nodes_and_the_command_of_release_0_6(self):
        program = release_program("64dbe2de")
        cluster = self.own(cluster_of(program))
        new = with_keys(cluster, OLD_KEY)
        old = Cli(program, start(cluster), **new.variables)
        rotate = "cluster", "rotate-keys", "--overlap=0s"

        def upgrade(node):
            node.kill()
            node.binary = SANDSTORE
            await_ready(node.start())
            new("health", "--fault-tolerant", "--wait=1m")
        upgrade(cluster.nodes[0])
        self.assertIn(b"Keep this command running", new(*rotate))
        self.assertFalse(accepts_old_key(cluster))
        begin_rotation(old)
        for node in cluster.nodes[1:]:
            upgrade(node)
        new("cluster", "raise-features")
        self.assertIn(b"still accepts the old keys", new("status"))
        self.assertIn(b"Resuming", new(*rotate))
        begin_rotation(new)
        self.assertIn(b"Resuming", old(*rotate))
        wait_until("the record follows", lambda: b"key rotation" not in new("status"))
        old(*rotate)
        new(*rotate)
        self.assertNotIn(b"key rotation", new("status"))

    def roll(self, release):
        services = release in WITH_SERVICES
        old = self.released_cluster(release, services=services)
        cluster = old.cluster
        if services:
            write_services_first(old)
        new = Cli(SANDSTORE, cluster)
        loads = [Load(cluster, writers=2), Streams(cluster, writers=1)]
        for load in loads:
            self.addCleanup(load.kill)
            load.start()
        for upgraded in cluster.nodes:
            self.restart(cluster, upgraded, SANDSTORE)
            for leader in (upgraded, cluster.nodes[-1]):  # The last node runs the release for longest.
                self.lead(cluster, leader)
                for load in loads:
                    load.await_acknowledged(load.acknowledged() + 5)
                self.exchange_files(old, new, SIZES[:3])
                self.exchange_files(new, old, SIZES[:3])
                if release != FILES_ONLY:
                    self.assert_later_data(new, s3_of(cluster))
                    old("kv", "put", "--table=rolling", upgraded.node_id, leader.node_id)
            if upgraded is cluster.nodes[0]:
                self.assertEqual(len({node["commit"] for node in new.json("status")["nodes"]}), 2)
                self.assertIn(release.encode(), new("status"))
                if len({node["feature_level"] for node in new.json("status")["nodes"]}) > 1:
                    self.assertIn(b"Upgrade them first", self.refusal_to_raise(cluster, upgraded))
                if services:  # Through the upgraded node, to replicas of both versions.
                    write_services_second(old)
        self.back_up_before_raising(release, cluster)
        self.raise_features(cluster)
        for load in loads:
            load.await_acknowledged(load.acknowledged() + 5)
            load.finish()
            self.assertEqual((load.failures(), load.problems()), ([], []))
        cluster.await_equal_state()
        for cli in (old, new):
            self.assert_files(cli)
        if services:
            check_services(self, new, has_job=False)

    def back_up_before_raising(self, release, cluster):
        """The programs of this release and of all later ones can back up the upgraded cluster."""
        if release == FILES_ONLY:
            wait_until("the log has left level 0",
                       lambda: any("All members are upgraded" in node.log() for node in cluster.nodes))
        for name in RELEASES[RELEASES.index(release):]:
            cli = Cli(release_program(name), cluster)
            cli("backup", "create", f"{cluster.folder}/backup-{name}")
            only_files = () if name == FILES_ONLY else ("--only=files",)
            cli("backup", "restore", f"--into=/restored-{name}", *only_files, f"{cluster.folder}/backup-{name}")
            self.assert_files(cli, f"/restored-{name}")
            cli("fs", "rm", "-r", f"/restored-{name}")

    def refusal_to_raise(self, cluster, leader):
        self.lead(cluster, leader)
        return wait_until("the leader has heard the others", lambda: (
            b"no response" not in (text := cluster.sandstore("cluster", "raise-features").stderr) and text))

    def test_rolling_upgrade_from_f1eee8d(self):
        self.roll("f1eee8d")

    def test_rolling_upgrade_from_fd27732(self):
        self.roll("fd27732")

    def test_rolling_upgrade_from_584177c6(self):
        self.roll("584177c6")

    def test_rolling_upgrade_from_b98a408c(self):
        self.roll("b98a408c")

    def test_rolling_upgrade_from_381f71fb(self):
        self.roll("381f71fb")

    def test_rolling_upgrade_from_64dbe2de(self):
        self.roll("64dbe2de")

    def test_nodes_of_both_versions_catch_up_from_each_other(self):
        for release in RELEASES:
            with self.subTest(release):
                old = self.released_cluster(release)
                cluster = old.cluster
                upgraded, other, released = cluster.nodes
                self.restart(cluster, upgraded, SANDSTORE)
                for leader, behind in ((upgraded, released), (released, upgraded)):
                    self.lead(cluster, leader)
                    self.catch_up(old, leader, behind)
                    self.lead(cluster, other)
                    for kind in ("meta", "io"):
                        old("bench", kind, "--clients=2", "--duration=500ms")
                    cluster.await_equal_state()

    def catch_up(self, cli, leader, behind):
        """`behind` misses chunks, and so much of the log that it needs a snapshot."""
        def chunks(node):
            return next(each["chunks"] for each in cli.json("status")["nodes"] if each["id"] == node.node_id)
        behind.terminate()
        seen = len(leader.log())
        for number in range(3):
            cli.put(f"/missed-{behind.node_id}-{number}", pattern("missed", 70_000))
            cli("bench", "raft", "--size=512KiB", "--clients=4", "--duration=1s")
            cli("cluster", "snapshot", leader.node_id)
        behind.start()
        cli.cluster.await_caught_up()
        self.assertIn("sending a snapshot", leader.log()[seen:])
        wait_until(f"{behind.node_id} has fetched its chunks", lambda: chunks(behind) >= chunks(leader))

    def test_current_command_line_works_with_released_nodes(self):
        for release in RELEASES:
            with self.subTest(release):
                old = self.released_cluster(release)
                new = Cli(SANDSTORE, old.cluster)
                self.use_everything(new, old)
                if release == FILES_ONLY:
                    # Its nodes would ignore the retention, and delete the file.
                    refused = new.attempt("fs", "rm", "--trash=1h", "/docs/small")
                    self.assertIn(b"requires a higher feature level", refused.stderr)
                    self.assertIn(b"feature level", new.attempt("kv", "put", "key", "value").stderr)
                self.assert_files(old)

    def test_released_command_line_works_with_current_nodes(self):
        cluster = start(self.own(cluster_of(SANDSTORE, s3=True, **{"code-after": "0s", "repair-interval": "1s"})))
        self.raise_features(cluster)
        new = Cli(SANDSTORE, cluster)
        write_first_half(new, s3_of(cluster))
        write_second_half(new, s3_of(cluster))
        new("fs", "mkdir", "/coded")
        new("fs", "setcoding", "2+1", "/coded")
        new.put("/coded/file", pattern("coded", 300_001))
        wait_until("the file is erasure-coded", lambda: b"parity" in new("fs", "df"))
        for release in RELEASES:
            with self.subTest(release):
                old = Cli(release_program(release), cluster)
                self.assertEqual(old("fs", "cat", "/coded/file"), pattern("coded", 300_001))
                self.use_everything(old, new, backup=release != FILES_ONLY)
                if release == FILES_ONLY:
                    refused = old.attempt("backup", "create", f"{cluster.folder}/refused")
                    self.assertIn(b"newer version", refused.stderr)
                else:
                    self.assert_later_data(old, s3_of(cluster))

    def use_everything(self, cli, other, backup=True):
        """The commands that every release has."""
        cluster = cli.cluster
        self.assert_files(cli)
        self.exchange_files(cli, other)
        self.exchange_files(other, cli)
        cli("fs", "mkdir", "-p", "/tree/below")
        local = pathlib.Path(cluster.folder, "local")
        local.write_bytes(b"content")
        cli("fs", "put", str(local), "/tree/below")
        cli("fs", "mv", "/tree/below/local", "/tree/moved")
        cli("fs", "get", "/docs/small", str(local))
        self.assertEqual(local.read_bytes(), FILES["/docs/small"])
        self.assertEqual(other("fs", "cat", "/tree/moved"), b"content")
        for command in ("fs ls -lR /", "fs tree /", "fs df", "fs stat /docs/small", "fs rm -r /tree", "status",
                        "cluster members", "cluster snapshot node-1", "cluster transfer"):
            cli(*command.split())
        if backup:
            cli("backup", "create", f"{cluster.folder}/backup")
            cli("backup", "restore", "--into=/restored", "--only=files", f"{cluster.folder}/backup")
            self.assert_files(other, "/restored")
            cli("fs", "rm", "-r", "/restored")


if __name__ == "__main__":
    main()
