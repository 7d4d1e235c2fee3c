"""Clusters of real processes on loopback, for the tests in this folder. Nothing here sleeps to let something happen:
`wait_until` asks again and again until it has happened, and fails with a sentence when the deadline is over."""
import contextlib
import ctypes
import fcntl
import http.client
import json
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.error
import urllib.request

SOURCE_DIR = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.append(os.path.join(SOURCE_DIR, "tests", "kit"))
import isolation

# Benchmarks and scripts/chaos use this module too, and take their user's settings.
if os.path.realpath(sys.argv[0]).startswith(os.path.realpath(SOURCE_DIR) + "/tests/"):
    isolation.isolate()

BINARY_DIR = os.environ.get("SANDSTORE_BINARY_DIR", os.path.join(SOURCE_DIR, "build", "release"))
# The static program (scripts/static-program) is the one that is shipped, and starts three times as fast.
SANDSTORE = os.path.join(BINARY_DIR, "image/sandstore" if os.environ.get("SANDSTORE_TEST_STATIC") else "sandstore")
SMOKE = os.path.join(BINARY_DIR, "smoke")
LOAD = os.path.join(BINARY_DIR, "tests", "cluster_load")

# Sanitizers and busy machines are slow; what a test waits for is generous, what it measures is not.
PATIENCE_S = float(os.environ.get("SANDSTORE_TEST_PATIENCE_S", "30"))
IDLE_MAX_S = 30  # A node closes a connection that has been idle for a minute.

# Marks a test that only `make test-long` runs.
long_running = unittest.skipUnless(os.environ.get("SANDSTORE_TEST_LONG"), "runs with SANDSTORE_TEST_LONG=1")

# A program with a sanitizer keeps what it has freed for a while, and borders around all it has: it is larger.
SANITIZED = os.path.basename(BINARY_DIR) in ("asan", "asan-changed", "tsan", "fuzz")


def clean_environment(**extra):
    """The caller's environment without what Sandstore reads from it."""
    kept = {name: value for name, value in os.environ.items() if not isolation.NODE_VARIABLES.fullmatch(name)}
    # A developer's profile must not lead a test to a real cluster.
    kept["XDG_CONFIG_HOME"] = f"{isolation.private_home()}/.config"
    kept["XDG_STATE_HOME"] = f"{isolation.private_home()}/.local/state"
    return {**kept, **extra}


def wait_until(what, happened, seconds=None):
    """Gives the first true value of happened(); it may raise OSError while the time is not yet come."""
    began = time.monotonic()
    deadline = began + (seconds or PATIENCE_S)
    last = None
    while True:
        try:
            last = happened()
            if last:
                return last
        except OSError as error:
            last = error
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {seconds or PATIENCE_S:.0f} s for: {what} (last seen: {last!r})")
        # Many checks start a program, so a long wait polls less often and leaves the CPUs to other tests.
        time.sleep(min(0.25, max(0.02, (time.monotonic() - began) / 20)))


def port_is_free(port):
    with socket.socket() as probe:
        try:
            probe.bind(("127.0.0.1", port))
            return True
        except OSError:
            return False


_given = set()
_claims = isolation.claims()


def claim_port(port):
    """Until this process ends: a test beside it must not take the port of a node that is down, or yet to start."""
    try:
        fcntl.lockf(_claims, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, port)
    except OSError:
        return False
    is_new = port not in _given
    _given.add(port)
    return is_new and port_is_free(port)


def free_port():
    """Outside of the range from which the kernel takes the ports of outgoing connections."""
    while True:
        if claim_port(port := random.randrange(15000, 31000)):
            return port


def free_ports(count):
    """Returns the first of `count` consecutive ports, as for a host's drives."""
    while True:
        first = free_port()
        if all(claim_port(port) for port in range(first + 1, first + count)):
            return first


def die_with_parent():
    """In the child: a test that is killed leaves nothing running."""
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


def prepare_child():
    die_with_parent()
    for number in (signal.SIGINT, signal.SIGHUP):  # Ignored in tests that run in the background or under nohup.
        signal.signal(number, signal.SIG_DFL)
    # Under root, Chromium would raise its own priority and starve the nodes of this and other tests.
    pr_capbset_drop, cap_sys_nice = 24, 23
    ctypes.CDLL(None).prctl(pr_capbset_drop, cap_sys_nice, 0, 0, 0)


def spawn(command, **options):
    options.setdefault("env", clean_environment())
    options.setdefault("stdin", subprocess.DEVNULL)
    return subprocess.Popen(command, preexec_fn=prepare_child, **options)


def run(command, **options):
    """For commands that are expected to end by themselves."""
    options.setdefault("env", clean_environment())
    options.setdefault("timeout", PATIENCE_S * 2)
    if "input" not in options:
        options.setdefault("stdin", subprocess.DEVNULL)
    return subprocess.run(command, capture_output=True, **options)


def http_get(url, timeout=PATIENCE_S / 2):
    """(status, body); a refused or broken connection raises OSError."""
    try:
        with urllib.request.urlopen(url, timeout=timeout) as answer:
            return answer.status, answer.read()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read()


def data_parent():
    """SANDSTORE_TEST_DATA_DIR if it exists and has 4 GiB free, or None for the usual temporary directory."""
    wanted = os.environ.get("SANDSTORE_TEST_DATA_DIR", "")
    return wanted if os.access(wanted, os.W_OK) and shutil.disk_usage(wanted).free >= 4 << 30 else None


class Process:
    """A child whose output goes to a file."""

    def __init__(self, name, command, log_path, env=None):
        self.name, self.command, self.log_path = name, command, log_path
        self.env = env or clean_environment()
        self.child = None

    def start(self):
        with open(self.log_path, "ab") as log:
            self.child = spawn(self.command, stdout=log, stderr=subprocess.STDOUT, env=self.env)
        return self

    def running(self):
        return self.child is not None and self.child.poll() is None

    def kill(self):
        if self.running():
            self.child.kill()
        if self.child:
            self.child.wait()

    def terminate(self, seconds=PATIENCE_S):
        """SIGTERM; gives (exit status, seconds it took)."""
        began = time.monotonic()
        self.child.terminate()
        status = self.child.wait(seconds)
        return status, time.monotonic() - began

    def wait(self, seconds=None):
        return self.child.wait(seconds or PATIENCE_S)

    def log(self):
        with open(self.log_path, errors="replace") as file:
            return file.read()


class Etcd(Process):
    def __init__(self, folder):
        self.port, peer_port = free_port(), free_port()
        self.endpoint = f"127.0.0.1:{self.port}"
        super().__init__("etcd", [
            "etcd", "--name=etcd", f"--data-dir={folder}/etcd",
            f"--listen-client-urls=http://{self.endpoint}", f"--advertise-client-urls=http://{self.endpoint}",
            f"--listen-peer-urls=http://127.0.0.1:{peer_port}",
            f"--initial-advertise-peer-urls=http://127.0.0.1:{peer_port}",
            f"--initial-cluster=etcd=http://127.0.0.1:{peer_port}"], f"{folder}/etcd.log")

    def start(self):
        super().start()
        wait_until("etcd is healthy", lambda: http_get(f"http://{self.endpoint}/health")[0] == 200)
        return self

    def ctl(self, *arguments):
        done = run(["etcdctl", f"--endpoints=http://{self.endpoint}", *arguments],
                   env=clean_environment(ETCDCTL_API="3"))
        assert done.returncode == 0, done.stderr.decode()
        return done.stdout.decode()


class Node(Process):
    io_threads = os.environ.get("SANDSTORE_TEST_IO_THREADS")

    def __init__(self, cluster, node_id, **flags):
        self.node_id = node_id
        self.port, self.http_port = free_port(), free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.data_dir = f"{cluster.folder}/{node_id}"
        self.cluster = cluster
        self.flags = flags
        self.binary = SANDSTORE
        super().__init__(node_id, None, f"{cluster.folder}/{node_id}.log")

    def start(self):
        flags = {"node-id": self.node_id, "listen": self.address, "http-listen": f"127.0.0.1:{self.http_port}",
                 "data-dir": self.data_dir, **self.cluster.discovery(), **self.flags}
        if self.io_threads and self.binary == SANDSTORE:
            flags.setdefault("io-threads", self.io_threads)
        self.command = [self.binary, "node", *(f"--{name}={value}" for name, value in flags.items())]
        return super().start()

    def status(self):
        """GET /status, or None while the node does not answer it."""
        try:
            code, body = self.get("/status")
        except (OSError, http.client.HTTPException):
            return None
        return json.loads(body) if code == 200 else None

    def get(self, path):
        return http_get(f"http://127.0.0.1:{self.http_port}{path}", timeout=PATIENCE_S / 3)

    def ready(self):
        return self.get("/readyz")[0] == 200


class Cluster:
    """Nodes node-1 .. node-N in a throw-away folder; with etcd, or with --peers."""

    def __init__(self, size=3, etcd=False, **flags):
        self.folder = tempfile.mkdtemp(prefix="sandstore-test-", dir=data_parent())
        self.etcd = Etcd(self.folder) if etcd else None
        self.flags = flags
        self.nodes = [Node(self, f"node-{i + 1}", **flags) for i in range(size)]

    def discovery(self):
        if self.etcd:
            return {"etcd-endpoints": self.etcd.endpoint}
        return {"peers": self.peers()}

    def peers(self):
        return ",".join(f"{node.node_id}={node.address}" for node in self.nodes)

    def join(self, node_id, announce=False):
        """A node for the running cluster, not started yet: with --join, or with a record in etcd."""
        node = Node(self, node_id, **self.flags)
        self.nodes.append(node)
        if self.etcd:
            if announce:
                self.etcd.ctl("put", f"/sandstore/config/nodes/{node_id}", "--", json.dumps(
                    {"id": node_id, "address": node.address, "role": "metadata-raft-member", "metadata": {}}))
        else:
            node.flags["join"] = "true"
        return node

    def servers(self):
        return ",".join(node.address for node in self.nodes)

    def start(self):
        for node in self.nodes:
            node.start()
        return self

    def close(self, keep=False):
        for process in [*self.nodes, self.etcd]:
            if process:
                process.kill()
        if keep:
            print(f"the cluster's folder is kept: {self.folder}")
        else:
            shutil.rmtree(self.folder, ignore_errors=True)
            if os.path.exists(self.folder) and shutil.which("chattr"):  # A killed mount leaves its directory immutable.
                run(["find", self.folder, "-xdev", "-type", "d", "-exec", "chattr", "-f", "-i", "{}", "+"])
                shutil.rmtree(self.folder, ignore_errors=True)

    def node(self, node_id):
        return next(node for node in self.nodes if node.node_id == node_id)

    def running(self):
        return [node for node in self.nodes if node.running()]

    def leader(self, besides=None):
        """The node that all running nodes see as leader, once they agree."""
        seen = set()
        for node in self.running():
            status = node.status()
            seen.add(status["leader"] if status else None)
        if len(seen) != 1 or None in seen or seen == {besides}:
            return None
        leader = self.node(seen.pop())
        return leader if leader.running() else None

    def await_leader(self, besides=None, seconds=None):
        return wait_until("all running nodes agree on a leader", lambda: self.leader(besides), seconds)

    def await_ready(self):
        """Until all running nodes are ready, which includes a new cluster's feature level. Returns the leader."""
        for node in self.running():
            wait_until(f"{node.node_id} is ready", node.ready)
        return self.await_leader()

    def sandstore(self, *arguments, input=b"", **options):
        """The command line against this cluster; gives the CompletedProcess."""
        env = clean_environment(SANDSTORE_SERVERS=self.servers())
        return run([SANDSTORE, *arguments], input=input, env=env, **options)

    def fs(self, *arguments, input=b""):
        """`sandstore fs ...`; its output, or an AssertionError with what it said."""
        done = self.sandstore("fs", *arguments, input=input)
        assert done.returncode == 0, f"fs {' '.join(arguments)}: status {done.returncode}: {done.stderr.decode()}"
        return done.stdout

    def put(self, path, content):
        self.fs("put", "-", path, input=content)

    def cat(self, path):
        return self.fs("cat", path)

    def status(self, *flags):
        done = self.sandstore("status", "--json", *flags)
        assert done.returncode == 0, done.stderr.decode()
        return json.loads(done.stdout)

    def await_caught_up(self, seconds=None):
        """Until every node is up and has applied what the most advanced one had committed by then."""
        goal = None  # Fixed once there is a leader, because under load the commit index never stands still.

        def caught_up():
            nonlocal goal
            try:
                status = self.status()
            except AssertionError:
                return False
            nodes = status["nodes"]
            if len(nodes) != len(self.nodes) or not all(node["up"] for node in nodes):
                return False
            most = goal or max(node["commit_index"] for node in nodes)
            if status["leader"]:
                goal = most
            return all(node["applied_index"] >= most for node in nodes)
        wait_until("every node has applied what is committed", caught_up, seconds)

    def await_balanced(self):
        """Until no replica of a table or shard is moving or due to move. Call it before choosing nodes by placement."""
        def balanced():
            # The plan assumes that the moves in progress finish, so it is read first.
            plan = self.sandstore("cluster", "rebalance", "--dry-run", "--json")
            if plan.returncode != 0 or json.loads(plan.stdout)["group_moves"]:
                return False
            groups = self.sandstore("cluster", "groups", "--json")
            return groups.returncode == 0 and not any(replica.get("phase") in ("comes", "goes")
                                                      for group in json.loads(groups.stdout)
                                                      for replica in group["replicas"])
        wait_until("the replicas of all groups are balanced", balanced, 2 * PATIENCE_S)

    def await_feature_level(self, level):
        """For benchmarks that also run earlier releases, which were ready before they had their level."""
        wait_until(f"the log is of feature level {level}",
                   lambda: self.status()["configuration"]["feature_level"] >= level)

    def await_equal_state(self, seconds=None):
        """Until all replicas report one state hash at one applied index. Unequal at the same index is an error."""
        def equal():
            nodes = self.status("--state-hash")["nodes"]
            if len(nodes) != len(self.nodes) or not all(node["up"] and "state_hash" in node for node in nodes):
                return False
            indexes = {node["state_hash_index"] for node in nodes}
            hashes = {node["state_hash"] for node in nodes}
            if len(indexes) > 1:
                return False
            assert len(hashes) == 1, f"replicas differ at index {indexes}: {nodes}"
            return True
        wait_until("all replicas are at one index", equal, seconds)


class ClusterTest(unittest.TestCase):
    """Shows the logs of the clusters it made when a test fails."""

    def cluster(self, **options):
        cluster = Cluster(**{"repair-interval": "1s", **options})
        self.addCleanup(self._close, cluster)
        return cluster

    def begin_sandstore(self, cluster, *arguments):
        """A command whose standard input and output are pipes of this test. Ends with the test at the latest."""
        child = spawn([SANDSTORE, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                      env=clean_environment(SANDSTORE_SERVERS=cluster.servers()))
        self.addCleanup(self._end, child)
        return child

    @staticmethod
    def _end(child):
        if child.poll() is None:
            child.kill()
        child.wait()
        for pipe in (child.stdin, child.stdout, child.stderr):
            with contextlib.suppress(BrokenPipeError):
                pipe.close()

    def _close(self, cluster):
        failed = self._failed()
        if failed:
            print(*failed, sep="\n", flush=True)  # unittest would wait until the last case has ended.
            for process in [*cluster.nodes, cluster.etcd]:
                if process and os.path.exists(process.log_path):
                    tail = "\n".join(process.log().splitlines()[-40:])
                    print(f"--- {process.name}, the end of its log\n{tail}", flush=True)
        cluster.close(keep=failed and "SANDSTORE_TEST_KEEP" in os.environ)

    def _failed(self):
        outcome = self._outcome
        errors = outcome.result.errors + outcome.result.failures if hasattr(outcome, "result") else outcome.errors
        return [text for test, text in errors if test is self and text]

    def assertRefused(self, process, *sentences, seconds=None):
        """The process ended by itself, with an error, and said why."""
        status = process.wait(seconds)
        log = process.log()
        self.assertNotEqual(status, 0, log)
        self.assertGreater(status, 0, f"ended by signal {-status}:\n{log}")
        for sentence in sentences:
            self.assertRegex(log, sentence)


def main(private_network=False, at_once=1):
    """`at_once` cases run at a time; see concurrent_cases.py."""
    if private_network:
        isolation.use_private_network()
    runner = None
    if at_once > 1:
        import concurrent_cases  # Importing it takes time that the other suites can save.
        runner = concurrent_cases.runner_for(at_once)
    unittest.main(verbosity=2, testRunner=runner)


def lines_with(text, pattern):
    return [line for line in text.splitlines() if re.search(pattern, line)]
