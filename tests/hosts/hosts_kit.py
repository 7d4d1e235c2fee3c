"""Shared by the tests on hosts with systemd: installing the package, and creating clusters as the manual says."""
import functools
import os
import re
import shutil
import tempfile
import unittest
from pathlib import Path

import machines
import packages
from machines import Machine
from packages import SOURCE_DIR

BINARY_DIR = Path(os.environ.get("SANDSTORE_BINARY_DIR", SOURCE_DIR / "build/release")).resolve()
RELEASES = {"0.5": "381f71fb", "0.6": "64dbe2de"}
SETTINGS = "/etc/sandstore/sandstore.env"


def page_text(page: str) -> str:
    return (SOURCE_DIR / "docs" / page).read_text()


def documented(page: str, command: str, **values: str) -> str:
    """Returns a command that the page has, with the values that a reader fills in."""
    pattern = rf"(^ *|`|sudo ){re.escape(command)}(`| *#| *$)"
    assert re.search(pattern, page_text(page), re.M), f"{page} lacks `{command}`"
    for word, value in values.items():
        command = command.replace(word, value)
    return command


@functools.cache
def package(kind: str) -> Path:
    if kind == "static":
        return packages.static_package(package("current"))
    if kind in RELEASES:
        return packages.release_package(RELEASES[kind], package("current"))
    folder = tempfile.mkdtemp(prefix="sandstore-packages-")
    unittest.addModuleCleanup(shutil.rmtree, folder)
    return packages.current_package(BINARY_DIR, Path(folder))


class HostsTest(unittest.TestCase):
    system: Path

    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-hosts-")))

    def host(self, number: int, kind: str = "current") -> Machine:
        host = Machine(number, self.system, self.folder)
        self.addCleanup(host.discard)
        host.boot()
        self.install(host, kind)
        return host

    def install(self, host: Machine, kind: str, flags: str = "") -> None:
        """Without a terminal, a question of dpkg fails the command."""
        shutil.copy(package(kind), host.disk / "var/tmp/sandstore.deb")
        host.run(f"apt-get install -y {flags} /var/tmp/sandstore.deb; rm /var/tmp/sandstore.deb")

    def join(self, host: Machine, member: Machine) -> None:
        token = member.run("sandstore token create").split()[0]
        host.run(documented("operations/setup.md", "sandstore join TOKEN", TOKEN=token))

    def await_tolerance(self, host: Machine) -> None:
        host.run(documented("operations/setup.md", "sandstore health --fault-tolerant --wait=10m"))

    def first_host(self, kind: str = "current") -> Machine:
        host = self.host(1, kind)
        host.run(documented("operations/setup.md", "sandstore init"))
        host.run("echo kept | sandstore fs put - /file")
        return host

    def cluster(self, kind: str = "current") -> list[Machine]:
        hosts = [self.first_host(kind), self.host(2, kind), self.host(3, kind)]
        for host in hosts[1:]:
            self.join(host, hosts[0])
        self.await_tolerance(hosts[0])
        return hosts

    def assert_serves(self, host: Machine) -> None:
        host.run("systemctl is-active sandstore; sandstore health --wait=5m")
        self.assertEqual(host.run("sandstore fs cat --timeout=1m /file 2>/dev/null"), "kept\n")

    def schedule_backups(self, host: Machine, settings: str = "") -> None:
        host.write("/etc/sandstore/backup.env", settings, 0o600)
        host.run(documented("operations/backup.md", "systemctl start sandstore-backup"))
        host.run(documented("operations/backup.md", "systemctl enable --now sandstore-backup.timer"))

    def add_mount(self, host: Machine, servers: str, options: str = "") -> None:
        [rest] = re.findall(r"^\S+ (/data fuse.sandstore \S+) 0 0$", page_text("guides/mount.md"), re.M)
        host.write("/etc/fstab", f"{servers} {rest}{options} 0 0\n")
        host.run("mkdir /data; systemctl daemon-reload; systemctl start data.mount")


def main() -> None:
    HostsTest.system = machines.base_system(BINARY_DIR / "sandstore")
    machines.enter_private_namespaces()
    unittest.main(verbosity=2)
