"""What a host's files and addresses go through: its next start, the replacement of all hosts, the loss of all disks."""
import concurrent.futures
import json
import pathlib
import shutil

import harness
from harness import PATIENCE_S, SANDSTORE, ClusterTest, clean_environment, free_port, http_get, run, wait_until
from mount_test import can_mount
from openssl_kit import intermediate_ca, issue
from setup_kit import SetupTest, output_of

WAIT = f"--wait={2 * PATIENCE_S}"


class HostsTest(SetupTest):
    def three_hosts(self, *flags):
        first = self.founder(*flags)
        hosts = [first, *(self.joined(name, first.token()) for name in ("second", "third"))]
        first.ok("health", "--fault-tolerant", WAIT)
        for host in hosts:
            self.await_members(host, hosts)
        return hosts

    def await_members(self, host, members):
        def recorded():
            return {entry.split("=")[0] for entry in (host.etc / "node/members").read_text().split(",")}
        wait_until(f"{host.name} records the members", lambda: recorded() == {member.name for member in members})


class NextStart(HostsTest):
    def test_a_bad_public_certificate_costs_only_its_name(self):
        certs, issuer = self.folder / "certs", intermediate_ca(self.folder / "public")
        certs.mkdir()
        pairs = [issue(f"{self.folder}/{name}", name, "subjectAltName=DNS:store.test", by=issuer) for name in "ab"]
        shutil.copy(f"{pairs[0]}.crt", certs / "public.crt")
        shutil.copy(f"{pairs[0]}.key", certs / "private.key")
        host = self.founder(f"--certs-dir={certs}")
        host.kill()
        shutil.copy(f"{pairs[1]}.crt", certs / "public.crt")
        host.serve()
        wait_until("status names the file", lambda: "private.key" in host.ok("status"))
        shutil.copy(f"{pairs[1]}.key", certs / "private.key")
        wait_until("the pair is loaded", lambda: "private.key" not in host.ok("status"))

    def test_the_maintenance_check_refuses_what_a_start_would(self):
        first, _, host = self.three_hosts()
        settings, key = host.settings.read_text(), host.etc / "node/third.key"
        taken = first.address("s3-listen")
        for file, text, why in [
                (host.settings, settings + "SANDSTORE_COPIES=many\n", "SANDSTORE_COPIES"),
                (host.settings, settings + "SANDSTORE_ELECTION_TIMEOUT=1\n", "election-timeout"),
                (host.settings, settings + "SANDSTORE_CLUSTER_ID=other\n", "--cluster-id is now other"),
                (host.settings, settings + f"SANDSTORE_LOG_DIR={key}/logs\n", "cannot write to the log directory"),
                (host.settings, settings + "SANDSTORE_S3_LISTEN=192.0.2.1:9000\n", "192.0.2.1"),
                (host.settings, settings + f"SANDSTORE_S3_LISTEN={taken}\n", "already in use"),
                (host.settings, settings + f"SANDSTORE_S3_LISTEN={host.address()}\n", "another listener"),
                (host.settings, settings + f"SANDSTORE_AUDIT_FILE={host.etc}\n", "Is a directory"),
                (host.settings, settings + f"SANDSTORE_AUDIT_FILE={host.etc}/none/audit\n", "No such file"),
                (host.settings, settings + f"SANDSTORE_ACCESS_LOG={key}/x/y\n", "Not a directory"),
                (host.settings, settings + f"SANDSTORE_CHUNK_DIRS={key}\n", "chunk-dirs: Not a directory"),
                (host.settings, settings + f"SANDSTORE_CHUNK_DIRS={first.data}\n", "in use by another"),
                (host.settings, settings + f"SANDSTORE_DATA_DIR={host.data}x\n", "--data-dir is now"),
                (host.etc / "cluster.key", "the key of another cluster, of 32 bytes", "of another cluster"),
                (key, (first.etc / "node/first.key").read_text(), "third.key")]:
            with self.subTest(why):
                host.ok("health", "--maintenance", WAIT)
                before = file.read_bytes()
                file.write_text(text)
                done = first.ask("health", "--maintenance", f"--http={host.address('http-listen')}")
                if file is key:
                    wait_until("status warns", lambda: "next_start is failing on third" in first.ok("status"))
                    self.assertIn("survives the loss of any one node", first.ok("status"))
                file.write_bytes(before)
                self.assertEqual(done.returncode, 1)
                self.assertRegex(done.stdout + done.stderr, f"third could not start again: .*{why}")
        host.ok("health", "--maintenance", WAIT)
        self.check_keys_around_a_rotation(first, host)

    def check_keys_around_a_rotation(self, first, host):
        def verdict():
            url = f"https://{host.address('http-listen')}/health?maintenance"
            return run(["curl", "-sSk", "--noproxy", "*", url], text=True).stdout

        # The CA from before a rotation would still do, because it has cross-signed the new one.
        old = {"cluster.key": (host.etc / "cluster.key").read_bytes(),
               "ca.crt": pathlib.Path(f"{intermediate_ca(self.folder / 'other')}.crt").read_bytes()}
        with concurrent.futures.ThreadPoolExecutor() as pool:
            rotation = pool.submit(first.ok, "cluster", "rotate-keys", "--overlap=0s")
            while not rotation.done():
                self.assertNotIn("could not start again", verdict())
            rotation.result()
        host.ok("health", "--maintenance", WAIT)
        for name, why in ("cluster.key", "older than the last key rotation"), ("ca.crt", "ca.crt does not accept"):
            current = (host.etc / name).read_bytes()
            (host.etc / name).write_bytes(old[name])
            self.assertRegex(verdict(), f"could not start again: .*{why}")
            (host.etc / name).write_bytes(current)
        self.assertNotIn("could not start again", verdict())


class NextStartOfOneNode(ClusterTest):
    def setUp(self):
        self.nodes = self.cluster(size=1)
        self.node, self.folder = self.nodes.nodes[0], pathlib.Path(self.nodes.folder)

    def start_problem(self):
        """A single node may never stop, but the check names a failing start first."""
        text = http_get(f"http://127.0.0.1:{self.node.http_port}/health?maintenance", PATIENCE_S)[1].decode()
        return text.splitlines()[0].partition("could not start again: ")[2]

    def start(self, **flags):
        self.node.flags.update(flags)
        wait_until("the node is ready", self.node.start().ready)
        self.assertEqual(self.start_problem(), "")

    def write_private(self, name, text):
        (self.folder / name).touch(0o700)
        (self.folder / name).write_text(text)
        return self.folder / name

    def test_the_master_key_must_open_the_data_directory(self):
        key, first = self.write_private("key", "a" * 32), self.write_private("first", "a" * 32)
        config = self.write_private("node.yaml", f"encryption_key_file: {key}\n")
        self.start(config=config)
        keys = pathlib.Path(self.node.data_dir, "keys.json").read_bytes()
        key.write_text("b" * 32)
        self.assertIn("was encrypted with a different key", self.start_problem())
        for settings, why in [(f"encryption_key_file: {key}\nencryption_former_key_file: {first}", "^$"),
                              ("encryption_key_command: exit 3", "exited with status 3"),
                              (f"encryption_key_command: cat {first}", "^$"),
                              ("log_level: info", "no key is given")]:
            config.write_text(settings + "\n")
            self.assertRegex(self.start_problem(), why)
        self.assertEqual(pathlib.Path(self.node.data_dir, "keys.json").read_bytes(), keys)

    def test_the_program_that_is_installed_now_decides(self):
        self.node.binary = installed = self.folder / "sandstore"
        installed.symlink_to(pathlib.Path(SANDSTORE).resolve())
        config = self.write_private("node.yaml", "log_level: info\n")
        self.start(config=config)
        installed.unlink()
        self.assertIn(f"cannot run {installed}", self.start_problem())
        for script, why in [("printf 'a flag was removed'", "a flag was removed"), ("exit 127", "wait status"),
                            ("exit 2", "^$")]:
            self.write_private("sandstore", f"#!/bin/sh\n{script}\n")
            self.assertRegex(self.start_problem(), why)
        # A release without the check ends with a usage error, and the running program is checked instead.
        config.write_text("copies: many\n")
        self.assertIn("copies", self.start_problem())

    def test_a_failed_disk_and_harmless_changes_pass_and_nothing_is_created(self):
        (self.folder / "disk").mkdir()
        (self.folder / "added").mkdir()
        disks = f"chunk_dirs: {self.folder}/disk,{self.folder}/failed/"
        config = self.write_private("node.yaml", f"{disks}\n")
        self.start(config=config)
        config.write_text(f"{disks},{self.folder}/added\naccess_log: {self.folder}/new/access\n")
        self.assertEqual(self.start_problem(), "")
        self.assertEqual([*self.folder.glob("new"), *self.folder.glob("failed"), *self.folder.glob("added/*")], [])

    def test_a_node_of_a_pool_is_checked_under_its_own_name(self):
        config = self.write_private("node.yaml", "log_level: info\n")
        self.start(config=config, pool="true", **{"node-id": "node"})
        config.write_text("copies: many\n")
        self.assertIn("copies", self.start_problem())
        config.write_text("log_level: debug\n")
        self.assertEqual(self.start_problem(), "")


class Replacement(HostsTest):
    def command_on(self, host):
        """Returns a function that runs commands as on that host. None: on a machine without a node."""
        prefix = self.folder / f"prefix-{host.name if host else ''}"
        for directory in "bin", "etc":
            (prefix / directory).mkdir(parents=True)
        shutil.copy(SANDSTORE, prefix / "bin/sandstore")
        (prefix / "etc/sandstore").symlink_to(host.etc if host else prefix / "bin")
        homes = {"XDG_CONFIG_HOME": str(prefix), "XDG_STATE_HOME": str(prefix)}
        return lambda *words, **variables: run([prefix / "bin/sandstore", *words], text=True,
                                               env=clean_environment(**homes, **variables))

    def test_lists_of_servers_outlive_their_hosts(self):
        hosts = self.three_hosts()
        servers = "--servers=" + ",".join(host.address() for host in hosts)
        old_addresses, ca = hosts[0].ports, shutil.copy(hosts[0].etc / "ca.crt", self.folder)
        ops, client = hosts[0].user("ops", "--role=admin"), self.command_on(None)
        output_of(client("login", hosts[0].address("http-listen"), f"--tls-ca={ca}", **ops))
        on_fourth = None
        for name in "fourth", "fifth", "sixth":
            output_of(client("fs", "ls", "/"))
            old = hosts.pop(0)
            hosts.append(self.joined(name, old.token()))
            old.ok("leave")
            old.kill()
            hosts[-1].ok("health", "--fault-tolerant", WAIT)
            for host in hosts:
                self.await_members(host, hosts)
            on_fourth = on_fourth or self.command_on(hosts[-1])
            output_of(on_fourth("backup", "create", self.folder / "backups", "--strict", servers))
        output_of(client("fs", "mkdir", "/made"))
        self.assertIn("sixth", output_of(client("status")))
        checked = output_of(client("health", WAIT))
        for host in hosts:
            self.assertIn(host.address(), checked)
        output_of(client("health", "--fault-tolerant", WAIT))
        checks = json.loads(client("doctor", "--json").stdout)["checks"]
        self.assertEqual({line["health"] for line in checks if line["check"] == "cluster"}, {"ok"}, checks)

        # Another cluster at a former address gets neither the node's keys, nor is it mistaken for the node's cluster.
        stranger = self.host("stranger")
        stranger.ports = old_addresses
        output_of(stranger.set_up("init"))
        stranger.serve()
        self.assertEqual(on_fourth("fs", "ls", "/", servers, "--timeout=2s").returncode, 1)
        mixed = f"--servers={hosts[0].address()},{stranger.address()}"
        self.assertEqual(on_fourth("whoami", mixed, "--timeout=2s").returncode, 1)
        # Nor does a list that has never led to this cluster.
        self.assertEqual(on_fourth("whoami", f"--servers=127.0.0.1:{free_port()}", "--timeout=1s").returncode, 1)

    def test_leaving_ends_a_mount_that_has_the_keys(self):
        if not can_mount():
            self.skipTest("needs /dev/fuse, and root")
        host, directory = self.founder(), self.folder / "mnt"
        directory.mkdir()
        self.addCleanup(run, [SANDSTORE, "umount", directory])
        host.ok("mount", directory)
        host.ok("leave", "--force")
        wait_until("the mount ends", lambda: not directory.is_mount())

    def test_status_and_doctor_name_an_address_that_the_machine_has_lost(self):
        host = self.founder()
        self.assertNotIn("does not have", host.ask("status").stderr)
        host.kill()
        host.settings.write_text(host.settings.read_text() + "SANDSTORE_ADVERTISE=192.0.2.1:8080\n")
        for command in "status", "doctor":
            done = host.ask(command)
            self.assertIn(f"replace 192.0.2.1 everywhere in {host.settings}", done.stdout + done.stderr)


class Loss(HostsTest):
    def test_init_recreates_a_cluster_only_if_every_member_is_empty(self):
        first, second, third = hosts = self.three_hosts()
        first.ok("fs", "mkdir", "/old")
        for host in hosts:
            host.kill()
        for host in first, second:
            shutil.rmtree(host.data)

        def start(host):
            host.start()
            wait_until(f"{host.name} responds", lambda: host.ask("status", f"--servers={host.address()}").stdout)
        start(first)
        self.assertIn(f"No response from {third.address()}", second.ok("init"))
        start(third)
        self.assertIn("Nothing was changed", second.ok("init"))
        for host in first, third:
            host.kill()
            shutil.rmtree(host.data)
        for host in hosts:
            start(host)
        self.assert_fails(second.ask("init"), "Stop this node")
        second.kill()
        self.assertIn("creates a new, empty cluster", second.ok("init"))
        second.serve().ok("health", "--fault-tolerant", WAIT)
        self.assertEqual(third.ok("fs", "ls", "/"), "")

    def test_a_host_without_its_settings_can_leave_and_join_again(self):
        first = self.founder()
        second = self.joined("second", first.token())
        self.await_members(second, [first, second])
        second.kill()
        second.settings.unlink()
        self.assert_fails(second.set_up("join", first.token()), "sandstore leave")
        second.ok("leave", "--shrink")
        self.assertFalse((second.etc / "cluster.key").exists())
        shutil.rmtree(second.data)
        output_of(second.set_up("join", first.token()))
        second.serve()


if __name__ == "__main__":
    harness.main(private_network=True)
