"""Debian hosts that boot a real systemd in systemd-nspawn, for tests that run as root.

The hosts share a bridge that leads nowhere else, and this machine's kernel and clock. They have no udev and no block
devices. The first run builds their system with debootstrap, which takes minutes, and keeps it in ~/.cache/sandstore.
SANDSTORE_TEST_TRACE=1 prints each command.
"""
import atexit
import contextlib
import fcntl
import hashlib
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import uuid
from collections.abc import Callable
from pathlib import Path

PATIENCE_S = 300
HOSTS_MAX = 9
REBOOT_STATUS = 133  # Of systemd-nspawn.
SYSTEM_PACKAGES = ["dbus", "fuse3", "iproute2", "systemd", "systemd-container", "systemd-sysv"]

# The host's cgroup becomes the root of the hierarchy that systemd-nspawn sees, whatever this machine has mounted.
LAUNCH = """echo $$ > "$0/cgroup.procs"
exec unshare --mount --cgroup --pid --fork --mount-proc sh -ec '
    mkdir -p /run/systemd
    for directory in /run/systemd /sys/fs/cgroup; do mount -t tmpfs none $directory; done
    mount -t cgroup2 none /sys/fs/cgroup
    exec "$@"' launch "$@"
"""


def call(*words: str | Path, input: str = "", cwd: Path | None = None) -> str:
    done = subprocess.run(words, input=input, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, cwd=cwd,
                          timeout=6 * PATIENCE_S, check=False)
    assert done.returncode == 0, f"status {done.returncode} of {words[-1] if len(words) > 9 else words}\n{done.stdout}"
    return done.stdout


def await_that(what: str, holds: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_S
    while not holds():
        assert time.monotonic() < deadline, f"timeout: {what}"
        time.sleep(0.3)


def enter_private_namespaces() -> None:
    """Runs this script again with a network and mounts of its own. Call it first."""
    if os.environ.get("SANDSTORE_TEST_HOSTS_OF") != str(os.getpid()):
        os.environ["SANDSTORE_TEST_HOSTS_OF"] = str(os.getpid())
        os.execvp("unshare", ["unshare", "--net", "--mount", sys.executable, "-B", *sys.argv])
    Path("/run/netns").mkdir(exist_ok=True)
    call("mount", "-t", "tmpfs", "none", "/run/netns")
    call("ip", "link", "add", "name", "hosts", "up", "type", "bridge")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # So that no host outlives the script.


def base_system(program: Path) -> Path:
    """Returns a system of this machine's release with the libraries of `program`. Building it needs the network."""
    libraries = re.findall(r"NEEDED\s+(\S+)", call("objdump", "--private-headers", program))
    owners = call("dpkg-query", "--search", *(f"*-linux-gnu/{name}" for name in libraries))
    packages = ",".join(sorted({*SYSTEM_PACKAGES, *re.findall(r"^([\w.+-]+)(?::\w+)?: /", owners, re.M)}))
    [release] = re.findall(r"VERSION_CODENAME=(\w+)", Path("/etc/os-release").read_text())
    cache = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "sandstore/hosts")
    system = cache / f"{release}-{hashlib.sha256(packages.encode()).hexdigest()[:12]}"
    cache.mkdir(parents=True, exist_ok=True)
    with (cache / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not system.exists():
            unfinished = cache / "unfinished"
            shutil.rmtree(unfinished, ignore_errors=True)
            call("unshare", "--mount", "debootstrap", "--variant=minbase", f"--include={packages}", release, unfinished)
            for download in unfinished.glob("var/cache/apt/archives/*.deb"):
                download.unlink()
            shutil.rmtree(unfinished / "var/lib/apt/lists")
            unfinished.rename(system)
    return system


def own_cgroup() -> Path:
    mounted = call("findmnt", "--raw", "--noheadings", "--types=cgroup2", "--output=TARGET").split()[0]
    [path] = re.findall(r"^0::/(.*)", Path("/proc/self/cgroup").read_text(), re.M)
    return Path(mounted, path)


class Machine:
    """host-N, at 10.0.0.(10 + N). It has a disk and a network link, and is off until boot()."""

    def __init__(self, number: int, system: Path, folder: Path) -> None:
        assert 1 <= number <= HOSTS_MAX
        self.name, self.address = f"host-{number}", f"10.0.0.{10 + number}"
        self.disk, self.console = folder / self.name, folder / f"{self.name}.log"
        self.system = system
        self.cgroup = own_cgroup() / f"sandstore-{os.getpid()}-{self.name}"
        self.nspawn: subprocess.Popen[bytes] | None = None
        call("cp", "--archive", "--reflink=auto", system, self.disk)
        names = "".join(f"10.0.0.{10 + other} host-{other}\n" for other in range(1, HOSTS_MAX + 1))
        for path, text in {"hostname": self.name, "machine-id": uuid.uuid4().hex, "apt/sources.list": "",
                           "hosts": f"127.0.0.1 localhost\n{names}", "resolv.conf": "", "fstab": "",
                           "tmpfiles.d/fuse.conf": "c /dev/fuse 0666 - - - 10:229"}.items():
            (self.disk / "etc" / path).unlink(missing_ok=True)
            self.write(f"/etc/{path}", text + "\n")
        for timer in self.disk.glob("etc/systemd/system/timers.target.wants/*"):
            timer.unlink()
        call("ip", "netns", "add", self.name)
        call("ip", "link", "add", self.name, "up", "master", "hosts", "type", "veth",
             "peer", "eth0", "netns", self.name)
        for link in "lo", "eth0":
            call("ip", "-netns", self.name, "link", "set", link, "up")
        self.set_address(self.address)

    def set_address(self, address: str) -> None:
        self.address = address
        call("ip", "-netns", self.name, "address", "flush", "dev", "eth0")
        call("ip", "-netns", self.name, "address", "add", f"{address}/24", "dev", "eth0")

    def write(self, path: str, text: str, mode: int = 0o644) -> None:
        file = self.disk / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(mode)

    def boot(self) -> None:
        self.cgroup.mkdir()
        atexit.register(self.cut_power)
        [libraries] = self.system.glob("usr/lib/*-linux-gnu")
        # The system's own systemd-nspawn runs, so that this machine needs no systemd.
        with self.console.open("ab") as console:
            self.nspawn = subprocess.Popen(
                ["sh", "-ec", LAUNCH, self.cgroup, "env", "-i", f"LD_LIBRARY_PATH={libraries}/systemd:{libraries}",
                 "SYSTEMD_NSPAWN_LOCK=0", self.system / "usr/bin/systemd-nspawn", f"--directory={self.disk}", "--boot",
                 f"--network-namespace-path=/run/netns/{self.name}", "--keep-unit", "--register=no", "--settings=no",
                 "--console=read-only", "--link-journal=no", "--resolv-conf=off", "--timezone=off"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, start_new_session=True)
        await_that(f"{self.name} boots", self.has_booted)

    def has_booted(self) -> bool:
        assert self.nspawn and self.nspawn.poll() is None, self.console.read_text(errors="replace")
        with contextlib.suppress(FileNotFoundError, IndexError):
            return self.succeeds("systemctl is-active multi-user.target")
        return False

    def run(self, script: str) -> str:
        """Runs a bash script as root, and returns its output and errors. It must succeed."""
        try:
            return self.execute(script)
        except AssertionError as failure:
            failure.add_note(f"--- the journal of {self.name}\n{self.execute('journalctl --lines=30')}")
            raise

    def execute(self, script: str) -> str:
        if os.environ.get("SANDSTORE_TEST_TRACE"):
            print(time.strftime("%T"), self.name, script, flush=True)
        init = (self.cgroup / "payload/init.scope/cgroup.procs").read_text().split()[0]
        commands = self.cgroup / "payload/commands"
        commands.mkdir(exist_ok=True)
        return call("sh", "-ec", 'echo $$ > "$0/cgroup.procs"; exec "$@"', commands, "nsenter", f"--target={init}",
                    "--all", "--root", "--wd", "env", "-i", "--chdir=/root", "HOME=/root", "PATH=/usr/sbin:/usr/bin",
                    "bash", "-euo", "pipefail", "-c", script)

    def succeeds(self, script: str) -> bool:
        try:
            self.execute(script)
        except AssertionError:
            return False
        return True

    def eventually(self, script: str) -> None:
        await_that(f"{self.name}: {script}", lambda: self.succeeds(script))

    def reboot(self) -> None:
        assert self.nspawn
        self.succeeds("systemctl --no-block reboot")  # The shutdown may end the command itself.
        assert self.nspawn.wait(PATIENCE_S) == REBOOT_STATUS
        self.cut_power()
        self.boot()

    def cut_power(self) -> None:
        """Kills every process of the host. Unlike in a real power cut, its page cache survives."""
        if not self.cgroup.exists():
            return
        (self.cgroup / "cgroup.kill").write_text("1")
        await_that(f"{self.name} is off", lambda: "populated 0" in (self.cgroup / "cgroup.events").read_text())
        if self.nspawn:
            self.nspawn.wait()
        for directory, _, _ in os.walk(self.cgroup, topdown=False):
            Path(directory).rmdir()

    def discard(self) -> None:
        self.cut_power()
        if self.disk.exists():
            call("ip", "link", "delete", self.name)
            call("ip", "netns", "delete", self.name)
            if (self.disk / "data").exists():
                call("chattr", "-i", self.disk / "data")  # A mount that ends guards its directory.
            shutil.rmtree(self.disk)
