"""The operations pages and the Debian package, on hosts with a real systemd. It needs root.

documented() takes a command from its page, so a page cannot change without this test.
"""
import re
import shutil
from concurrent.futures import ThreadPoolExecutor

from hosts_kit import SETTINGS, HostsTest, documented, main, page_text
from machines import Machine

BACKUPS = "/var/lib/sandstore-backup/cluster"


class Drives(HostsTest):
    def test_the_service_runs_adds_and_reloads_a_node_for_each_drive(self) -> None:
        page = "operations/setup.md"
        first, second = self.host(1), self.host(2)
        first.run(documented(page, "sandstore init /data{1...4}", **{"4": "3"}))
        first.run("echo kept | sandstore fs put - /file")
        token = first.run("sandstore token create").split()[0]
        second.run(documented(page, "sandstore join TOKEN /data{1...4}", **{"...4": "...2", "TOKEN": token}))
        second.run(documented(page, "sandstore init /data5"))
        first.eventually("sandstore cluster members | grep -q host-2-3")
        second.run(f"echo SANDSTORE_REPAIR_DELAY=11m >> {SETTINGS}; systemctl reload sandstore")
        second.eventually("[ $(journalctl -u sandstore | grep -c repair-delay=11m) = 3 ]")
        first.run("sandstore cluster rotate-keys --overlap=0s")
        self.assert_serves(second)
        second.run("sandstore leave --shrink; ! systemctl is-active sandstore")
        self.assert_serves(first)


class Packages(HostsTest):
    def test_an_upgrade_asks_nothing_and_a_purge_of_the_replaced_package_keeps_the_settings(self) -> None:
        for release, successor in ("0.5", "current"), ("0.6", "current"), ("0.6", "static"):
            with self.subTest(release=release, successor=successor):
                host = self.first_host(release)
                host.run("systemctl enable --now sandstore-backup.timer")
                settings = host.run(f"cat {SETTINGS}")
                self.install(host, successor)
                if successor == "static":
                    host.run("dpkg --purge sandstore")
                self.assertEqual(host.run(f"cat {SETTINGS}"), settings)
                host.run("systemctl is-active sandstore-backup.timer")
                self.assert_serves(host)
                host.run("systemctl restart sandstore")
                self.assert_serves(host)
            self.doCleanups()
            self.setUp()

    def test_the_node_and_the_timer_survive_reinstalling_and_changing_the_package(self) -> None:
        host = self.first_host()
        self.schedule_backups(host)
        for before, kind, flags in (("", "current", "--reinstall"), ("apt-get remove -y sandstore", "current", ""),
                                    ("", "static", ""), ("dpkg --purge sandstore", "current", "")):
            host.run(before)
            self.install(host, kind, flags)
            host.run("systemctl is-active sandstore-backup.timer")
            self.assert_serves(host)
        host.run("systemctl stop sandstore")
        self.install(host, "current", "--reinstall")
        self.assertFalse(host.succeeds("systemctl is-active sandstore"))

    def test_a_purged_host_joins_again(self) -> None:
        first, second, third = self.first_host("0.6"), self.host(2), self.host(3, "0.6")
        for host in second, third:
            self.join(host, first)
        self.await_tolerance(first)
        for host in second, third:
            host.run(documented("operations/install.md", "apt-get purge sandstore") + " -y")
            self.install(host, "current")
            if host is third:  # That release's package has deleted the settings.
                self.assertIn("sandstore leave", host.run("! sandstore init"))
                host.run("sandstore leave --shrink; rm -r /var/lib/sandstore/*")
            self.join(host, first)
            self.assert_serves(host)
            self.await_tolerance(host)


class OneHost(HostsTest):
    def test_a_mount_and_its_users_stop_before_the_node_and_wait_for_it_at_boot(self) -> None:
        host = self.first_host()
        self.add_mount(host, "host-1:8080", ",timeout=2s")
        host.write("/etc/systemd/system/app.service", "[Unit]\nRequiresMountsFor=/data\n[Service]\n"
                   "ExecStart=sleep infinity\nExecStop=sh -c 'sleep 3; echo state > /data/saved'\n")
        host.run("systemctl start app; systemctl disable sandstore")
        host.reboot()
        host.run("sleep 6")  # Three of the mount's timeouts pass without a cluster.
        self.assertEqual(host.run("systemctl show --value -p ActiveState data.mount"), "activating\n")
        host.run("systemctl start sandstore")
        host.eventually("systemctl is-active data.mount")
        self.assertEqual(host.run("cat /data/saved"), "state\n")

        host.run("sandstore leave --force")
        host.eventually("! mountpoint /data")
        self.assertFalse(host.succeeds("systemctl is-active sandstore || systemctl is-enabled sandstore"))

    def test_the_maintenance_check_reads_the_settings_that_systemd_would(self) -> None:
        host = self.cluster()[2]
        check = documented("operations/upgrading.md", "sandstore health --maintenance")
        host.eventually(check)
        for line, why in ("SANDSTORE_COPIES=many", "SANDSTORE_COPIES"), ("SANDSTORE_LOG_DIR=/srv/logs", "/srv/logs"):
            self.assertRegex(host.run(f"echo {line} >> {SETTINGS}; ! {check}"), f"could not start again: .*{why}")
            host.run(f"sed -i '$d' {SETTINGS}; {check} --wait=1m")

        old = host.address
        host.set_address("10.0.0.99")
        for command in "sandstore status", "sandstore doctor":
            self.assertIn(f"replace {old} everywhere in {SETTINGS}", host.run(f"{command} || true"))
        host.run(f"sed -i s/{old}/{host.address}/g {SETTINGS}; systemctl restart sandstore")
        self.assert_serves(host)
        self.await_tolerance(host)

    def test_the_timer_encrypts_its_backups_and_includes_the_users(self) -> None:
        host, page, key = self.first_host(), "operations/backup.md", "/etc/sandstore/backup.key"
        settings = [f"SANDSTORE_ENCRYPTION_KEY_FILE={key}", "SANDSTORE_IDENTITIES=true"]
        for text in f"sandstore key master {key}", f"chown sandstore: {key}":
            host.run(documented(page, text))
        host.run("sandstore user add ada")
        self.schedule_backups(host, "".join(documented(page, line) + "\n" for line in settings))
        host.run("sandstore user remove ada")
        host.run(f"sandstore backup restore {BACKUPS} --encryption-key-file={key} --only=identities")
        host.run("sandstore user show ada")

    def test_the_timer_takes_a_printed_key_and_a_failed_run_can_be_repeated_at_once(self) -> None:
        host = self.first_host()
        key = host.run("sandstore user add ops --role=admin >/dev/null; sandstore key add ops 2>/dev/null")
        [secret] = re.findall(r"SECRET_KEY=(\S+)", key)
        host.write("/etc/sandstore/backup.env", key.replace(secret, "wrong" + secret), 0o600)
        self.assertFalse(host.succeeds("systemctl start sandstore-backup"))
        host.run("systemctl is-active sandstore-backup-retry.timer")
        self.schedule_backups(host, key)
        self.assertFalse(host.succeeds("systemctl is-active sandstore-backup-retry.timer"))
        self.assertNotIn(secret, host.run("journalctl --sync; journalctl; cat /run/*.env || true"))

        host.write("/etc/systemd/system/sandstore-backup-retry.timer.d/soon.conf",
                   "[Timer]\nOnActiveSec=1s\nAccuracySec=1ms\n")
        host.write("/etc/sandstore/backup.env", key.replace(secret, "wrong"), 0o600)
        host.run("systemctl daemon-reload; systemctl reset-failed; ! systemctl start sandstore-backup")
        host.eventually("journalctl -u sandstore-backup | grep 'repeated too quickly'")


class Procedures(HostsTest):
    def test_a_rolling_upgrade_and_a_key_rotation(self) -> None:
        hosts = self.cluster("0.6")
        for host in hosts:
            self.install(host, "current")
            host.eventually(documented("operations/upgrading.md", "sandstore health --maintenance"))
            host.run(documented("operations/upgrading.md", "systemctl restart sandstore"))
            host.eventually(documented("operations/upgrading.md", "sandstore health"))
        hosts[0].run(documented("operations/upgrading.md", "sandstore cluster raise-features"))
        self.schedule_backups(hosts[1])
        self.add_mount(hosts[2], "host-1:8080,host-2:8080")
        old_key = hosts[2].run("cat /etc/sandstore/cluster.key")
        hosts[0].run(documented("emergencies/leaked-key.md", "sandstore cluster rotate-keys --overlap=10s"))
        self.assertNotEqual(hosts[2].run("cat /etc/sandstore/cluster.key"), old_key)
        hosts[2].run("echo new > /data/new; sync /data/new")
        hosts[1].run("systemctl start sandstore-backup; systemctl restart sandstore")
        self.assert_serves(hosts[1])

    def test_a_timer_a_mount_and_a_profile_outlive_all_first_hosts(self) -> None:
        hosts, client = self.cluster(), self.host(9)
        [servers] = re.findall(r"SANDSTORE_SERVERS=(\S+)", page_text("operations/backup.md"))
        key = hosts[0].run("sandstore user add ops --role=admin >/dev/null; sandstore key add ops 2>/dev/null")
        ca = "/etc/sandstore/ca.crt"
        client.write(ca, hosts[0].run(f"cat {ca}"))
        client.write("/etc/sandstore/mount.key", key, 0o600)
        self.schedule_backups(client, f"SANDSTORE_SERVERS={servers}\nSANDSTORE_TLS_CA={ca}\n{key}")
        self.add_mount(client, servers, f",tls-ca={ca},credentials=/etc/sandstore/mount.key")
        client.run(f"sandstore login host-1 --tls-ca={ca} --credentials-file=/etc/sandstore/mount.key")
        for number in 4, 5, 6:
            old = hosts.pop(0)
            hosts.append(self.host(number))
            self.join(hosts[-1], old)
            old.run(documented("operations/setup.md", "sandstore leave"))
            old.discard()
            self.await_tolerance(hosts[-1])
            client.run("systemctl reset-failed; systemctl start sandstore-backup; sandstore fs ls /")
            client.run(f"echo {number} > /data/newest")
        client.reboot()
        client.eventually("systemctl is-active data.mount")
        self.assertEqual(client.run("cat /data/file /data/newest"), "kept\n6\n")

    def test_a_restore_after_the_loss_of_all_disks(self) -> None:
        hosts = self.cluster()
        self.schedule_backups(hosts[0])
        for host in hosts:
            host.cut_power()
            shutil.rmtree(host.disk / "var/lib/sandstore")
        with ThreadPoolExecutor() as pool:
            list(pool.map(Machine.boot, hosts))
        hosts[1].run(documented("emergencies/restore.md", "sandstore init"))
        self.await_tolerance(hosts[0])
        restore = documented("operations/backup.md", "sandstore backup restore /backups/library")
        hosts[0].run(restore.replace("/backups/library", BACKUPS))
        hosts[0].run(documented("emergencies/restore.md", "sandstore fsck"))
        self.assert_serves(hosts[2])
        hosts[0].run("systemctl start sandstore-backup")


if __name__ == "__main__":
    main()
