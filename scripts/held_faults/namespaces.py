"""Confines a scenario, so that its addresses, firewall rules and mounts end with its process."""
import ctypes
import os
import shutil
import subprocess
from pathlib import Path

CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
PROGRAMS = ("haproxy", "nft", "ip", "nsenter", "unshare")


def execute(*command: str | Path) -> None:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(map(str, command))}: {done.stderr.strip()}")


def missing() -> str:
    """Returns what this machine lacks to run a scenario, or an empty string."""
    if absent := [program for program in PROGRAMS if shutil.which(program) is None]:
        return f"needs {', '.join(absent)}, which scripts/setup installs"
    try:
        execute("unshare", "--net", "--mount", "true")
    except RuntimeError:
        return "needs root, for network and mount namespaces"
    return "" if os.path.exists("/dev/fuse") else "needs /dev/fuse"


def enter() -> None:
    """Moves this process, which must have one thread, into new network and mount namespaces."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        raise OSError(ctypes.get_errno(), "cannot create network and mount namespaces")
    execute("mount", "--make-rprivate", "/")
    execute("ip", "link", "set", "lo", "up")
