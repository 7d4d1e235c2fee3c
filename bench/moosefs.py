"""A throw-away MooseFS cluster for bench/mount: a master, three chunk servers and a mount, from Debian's packages.

All of them run in a network namespace that has only a loopback interface, so they neither see the machine's network
nor collide with its ports. Needs root.
"""
import os
import shutil
import subprocess
from pathlib import Path

import harness

PACKAGES = "moosefs-master moosefs-chunkserver moosefs-client iproute2"
PROGRAMS = ("mfsmaster", "mfschunkserver", "mfsmount", "mfssetgoal", "ip", "unshare", "nsenter")
ADDRESS = "192.0.2.1"  # Chunk servers refuse a master in 127.0.0.0/8.
COPIES = 3
# By default MooseFS raises its priority, which Sandstore's processes do not.
COMMON_SETTINGS = {"WORKING_USER": "root", "WORKING_GROUP": "root", "NICE_LEVEL": "0", "DISABLE_OOM_KILLER": "0"}


def why_unavailable() -> str:
    """Returns why MooseFS cannot run here, or an empty string."""
    if os.geteuid() != 0:
        return "its network namespace needs root"
    missing = [name for name in PROGRAMS if shutil.which(name) is None]
    return f"{missing[0]} is not installed (apt-get install {PACKAGES})" if missing else ""


class MooseFs:
    """Keeps its data below `folder`, which the caller removes after close()."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.mnt = folder / "mnt"
        self._processes: list[subprocess.Popen[bytes]] = []
        self.namespace_holder = 0  # A process in the servers' namespace.
        self.enter: list[str] = []  # Runs a command in the namespace. With another's, the next mount runs there.
        self._mount: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        """Returns when a new file gets three copies."""
        self.mnt.mkdir(parents=True)
        self._make_namespace()
        master = self.folder / "master"
        master.mkdir()
        (master / "metadata.mfs").write_text("MFSM NEW")
        (master / "exports.cfg").write_text("* / rw,alldirs,admin,maproot=0:0\n")
        self._start_server("mfsmaster", master, {"EXPORTS_FILENAME": str(master / "exports.cfg")})
        for number in range(COPIES):
            server = self.folder / f"chunks-{number}"
            (server / "disk").mkdir(parents=True)
            (server / "disks.cfg").write_text(f"{server / 'disk'}\n")
            self._start_server("mfschunkserver", server, {
                "HDD_CONF_FILENAME": str(server / "disks.cfg"), "HDD_FSYNC_BEFORE_CLOSE": "1", "MASTER_HOST": ADDRESS,
                "MASTER_RECONNECTION_DELAY": "1", "CSSERV_LISTEN_PORT": str(9430 + number)})
        self.mount()
        self._run("mfssetgoal", str(COPIES), str(self.mnt))
        self._run("mfssettrashtime", "0", str(self.mnt))
        harness.wait_until("MooseFS stores three copies", self._stores_all_copies, 90)

    def mount(self) -> None:
        self._mount = self._spawn("mount", "mfsmount", str(self.mnt), "-f", "-H", ADDRESS, "-o",
                                  "mfsdelayedinit,mfsnice=0,mfsallowoomkiller")
        harness.wait_until("MooseFS is mounted", self._is_mounted, 90)

    def unmount(self) -> None:
        if self._mount is not None:
            subprocess.run(["umount", "--lazy", str(self.mnt)], check=False)
            self._mount.kill()
            self._mount.wait()
            self._mount = None

    def remount(self) -> None:
        self.unmount()
        self.mount()

    def close(self) -> None:
        self.unmount()
        for process in reversed(self._processes):
            process.kill()
            process.wait()

    def _make_namespace(self) -> None:
        script = f"ip link set lo up && ip address add {ADDRESS}/32 dev lo && echo ready && exec sleep infinity"
        holder = harness.spawn(["unshare", "--net", "sh", "-c", script], stdout=subprocess.PIPE)
        self._processes.append(holder)
        with holder.stdout:
            if holder.stdout.readline() != b"ready\n":
                raise RuntimeError("cannot create a network namespace for MooseFS")
        self.namespace_holder = holder.pid
        self.enter = ["nsenter", f"--net=/proc/{holder.pid}/ns/net"]

    def _spawn(self, name: str, *command: str) -> subprocess.Popen[bytes]:
        with (self.folder / f"{name}.log").open("ab") as log:
            process: subprocess.Popen[bytes] = harness.spawn([*self.enter, *command], stdout=log, stderr=log)
        self._processes.append(process)
        return process

    def _start_server(self, program: str, data: Path, settings: dict[str, str]) -> None:
        lines = [f"{name} = {value}\n" for name, value in (COMMON_SETTINGS | settings).items()]
        (data / "server.cfg").write_text("".join([*lines, f"DATA_PATH = {data}\n"]))
        self._spawn(data.name, program, "-f", "-c", str(data / "server.cfg"))

    def _run(self, *command: str) -> str:
        return subprocess.run([*self.enter, *command], check=True, capture_output=True, text=True).stdout

    def _is_mounted(self) -> bool:
        command = [*self.enter, "mfsgetgoal", str(self.mnt)]
        return subprocess.run(command, check=False, capture_output=True).returncode == 0

    def _stores_all_copies(self) -> bool:
        probe = self.mnt / "probe"
        probe.write_bytes(b"probe")
        copies = self._run("mfsfileinfo", str(probe)).count("status:VALID")
        probe.unlink()
        return copies == COPIES
