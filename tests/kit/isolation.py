"""Keeps tests independent of the caller's settings and of whatever else runs on the machine.

run_suite.py calls isolate() for every suite, and harness.py for test scripts that are run directly."""
import atexit
import ctypes
import fcntl
import functools
import json
import os
import re
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

# What Sandstore reads as its own settings.
NODE_VARIABLES = re.compile(r"""
    (SANDSTORE|CLUSTER|ENABLE|ENCRYPTION|METRICS|REPLICATION|STORAGE)_.* | NODE_(ID|ROLE|.*_PORT)
    | (AUTH|AUTHENTICATION|DIAGON|HTTPS|M?TLS|SSL)_ENABLED
    | (HTTP|LISTEN|MASTER)_ADDR | (DATA|LOG|SMOKE_LOG)_DIR | (RAFT_)?PEERS | MAX_(CONNECTIONS_PER_NODE|MEMORY|SHARDS)
    | (CONNECTION|REQUEST)_TIMEOUT_MS | DEFAULT_(READ|WRITE)_CONSISTENCY | BOOTSTRAP | DISCOVERY_METHOD | ETCD_ENDPOINTS
    | HEALTH_CHECK_INTERVAL_SECS | LOG_LEVEL | NUM_THREADS | RUST_LOG | SYNC_INTERVAL_MS | CI""", re.VERBOSE)
# What leads it, the workers or other clients to a cluster, or changes their output.
CLIENT_VARIABLES = re.compile(r"(AWS|DASK|ETCD|ETCDCTL|MC|MINIO|ORCHESTRATOR|RCLONE|STORE|WORKER)_.*|"
                              r"CREDENTIALS_DIRECTORY|KUBERNETES_SERVICE_HOST|NO_COLOR")
# Downloads need these, so scripts/build_cache.py restores them from the variable SAVED.
USER_VARIABLES = re.compile(r"HOME|XDG_(CONFIG|DATA|STATE)_HOME|(?i:(all|https?|no)_proxy)")
SAVED = "ENVIRONMENT_OUTSIDE_TESTS"
# The settings of the tests themselves. Begin a new one with SANDSTORE_TEST_.
TEST_VARIABLES = re.compile(r""".*_IMAGE | SANDSTORE_(
    (TEST|POSIX)_.* | .*SEEDS? | (BINARY|SOURCE)_DIR | (ETCD|IDENTITY|S3|SEARCH)_CLIENTS | (OPERATOR|STORM)_FROM
    | RECORD_(FIXTURE|TRACES) | SEARCH_(CASES|ROUNDS) | COMMIT | QUERY_ANSWERS | S3_MODEL | SCREENSHOTS
    | RELEASE_[0-9A-F]+ | REPLICATION_FROM | SIM_LOG | STORE_RUNS | TERRAFORM_PLUGINS)""", re.VERBOSE)
# Interpreters, build tools and container engines still find these in the tests' home directory.
TOOL_PATHS = (".asdf .ccache .config/ccache .config/git .config/go .config/mise .docker .gitconfig .kube .local/lib "
              ".local/share/mise .m2 .pyenv .tool-versions go").split()

# Not below TMPDIR, because the tests of all users and clones compete for the same ports.
CLAIMS_PATH = "/tmp/.sandstore-ports"
CLONE_NEWUSER, CLONE_NEWNET = 0x10000000, 0x40000000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1


def is_hidden(name):
    return not TEST_VARIABLES.fullmatch(name) and any(
        names.fullmatch(name) for names in (NODE_VARIABLES, CLIENT_VARIABLES, USER_VARIABLES))


@functools.cache
def private_home():
    """A directory that lasts as long as this process."""
    home, owner = Path(tempfile.mkdtemp(prefix="sandstore-home-")), os.getpid()
    home.chmod(0o755)  # Some tests run commands as another user.
    atexit.register(lambda: os.getpid() == owner and shutil.rmtree(home, ignore_errors=True))
    return home


def isolate():
    """Changes this process's environment. It does nothing in a child of a test, whose variables the test chose."""
    if SAVED in os.environ:
        return
    own_home, home = Path(os.path.expanduser("~")), private_home()
    for name in TOOL_PATHS:
        if os.path.exists(own_home / name):
            (home / name).parent.mkdir(parents=True, exist_ok=True)
            (home / name).symlink_to(own_home / name)
    saved = {name: value for name, value in os.environ.items() if USER_VARIABLES.fullmatch(name)}
    for name in list(filter(is_hidden, os.environ)):
        del os.environ[name]
    os.environ.update({SAVED: json.dumps(saved)}, HOME=str(home), AWS_EC2_METADATA_DISABLED="true",
                      XDG_CACHE_HOME=os.environ.get("XDG_CACHE_HOME") or str(own_home / ".cache"))


@functools.cache
def claims():
    """The descriptor of the file in which a lock on byte N reserves port N."""
    if not os.path.exists(CLAIMS_PATH):
        with tempfile.NamedTemporaryFile(dir=os.path.dirname(CLAIMS_PATH)) as new:
            os.chmod(new.name, 0o666)
            try:
                os.link(new.name, CLAIMS_PATH)
            except FileExistsError:
                pass  # Another suite was faster.
    return os.open(CLAIMS_PATH, os.O_RDWR | os.O_NOFOLLOW)


def enter_network_namespace():
    user, group = os.geteuid(), os.getegid()
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET | (CLONE_NEWUSER if user else 0)) != 0:
        raise OSError(ctypes.get_errno(), "cannot create a network namespace")
    if user:
        for name, text in ("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1"):
            Path("/proc/self", name).write_text(text)
    with socket.socket() as control:
        fcntl.ioctl(control, SIOCSIFFLAGS, struct.pack("16sh22x", b"lo", IFF_UP))


def can_have_private_network():
    """A child tries it, because some systems refuse only a later step, and a namespace cannot be left."""
    return subprocess.call([sys.executable, "-B", __file__], stderr=subprocess.DEVNULL) == 0


def use_private_network():
    """For a suite that uses default ports, or starts `sandstore server`, which every `sandstore health` finds.

    Call it before any thread starts. Where namespaces are forbidden, such suites run one at a time instead."""
    if can_have_private_network():
        enter_network_namespace()
    else:
        print("isolation: cannot create a network namespace; a node on the default ports may fail this suite")
        fcntl.lockf(claims(), fcntl.LOCK_EX, 1, 0)


if __name__ == "__main__":
    enter_network_namespace()
