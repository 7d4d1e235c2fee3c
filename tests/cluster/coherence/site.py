"""A cluster with authentication, and the mounts and the bucket through which one of its directories is used."""
import os
import sys

from access_kit import settings_in
from harness import PATIENCE_S, SANDSTORE, SOURCE_DIR, Process, clean_environment, free_port, run, wait_until

from coherence.history import Viewer
from coherence.model import CLI, ROOT, S3
from coherence.plan import USERS

sys.path.append(os.path.join(SOURCE_DIR, "tests", "s3"))
import s3_kit

DIRECTORY, BUCKET = "/shared", "shared"
# No call may fail because the machine is slow. One that waits this long counts as a hang.
TIMEOUT_S = int(2 * PATIENCE_S)
# The mounts, by the user whose key they have, and that user's flags. On the first two only the kernel checks
# permissions. On the third the nodes also check those of its user, whichever local user calls.
MOUNT_USERS = {"admin": None, "host": ["--uid=0", "--trusted-host"],
               "user": [f"--uid={USERS[0].uid}", f"--gid={USERS[0].gid}"]}
WRITING_MOUNTS = ["admin", "host"]


def viewer_on(mount, local):
    return Viewer(mount, local, USERS[0] if mount == "user" else ROOT)


class Site:
    def __init__(self, cluster):
        self.cluster = cluster
        self.mounts = {}  # Name -> the Process that serves it.
        self._keys = {}  # Mount name -> the variables with its key.

    def start(self):
        os.chmod(self.cluster.folder, 0o755)
        key_file = f"{self.cluster.folder}/cluster.key"
        self._keys["admin"] = {}
        self._keys["admin"] = settings_in(self.sandstore("key", "cluster", key_file).decode())
        for node in self.cluster.nodes:
            node.s3_port = free_port()
            node.flags.update({"cluster-key-file": key_file, "s3-listen": f"127.0.0.1:{node.s3_port}"})
        self.cluster.start()
        for node in self.cluster.nodes:
            wait_until(f"{node.node_id} is ready", node.ready)
        self.fs("mkdir", DIRECTORY)
        assert (made := self.s3(0).serve(BUCKET, DIRECTORY)).status == 200, made.body
        for name, flags in MOUNT_USERS.items():
            if flags:
                self.sandstore("user", "add", name, f"--exports={DIRECTORY}:rw", *flags)
                self._keys[name] = settings_in(self.sandstore("key", "add", name).decode())
            os.mkdir(self.top_for(name))
            self.start_mount(name)
            wait_until(f"{name} is mounted", lambda name=name: self._is_mounted(name))

    def close(self):
        for name, process in self.mounts.items():
            process.kill()
            run(["umount", "--lazy", "--no-canonicalize", self.top_for(name)])

    def start_mount(self, name, *flags):
        self.mounts[name] = Process(name, [
            SANDSTORE, "mount", self.top_for(name), "--foreground", f"--subdir={DIRECTORY}", "-o", "allow_other",
            f"--timeout={TIMEOUT_S}s", *flags], f"{self.cluster.folder}/mount-{name}.log", self._environment(name))
        self.mounts[name].start()

    def top_for(self, client):
        """How the client names DIRECTORY."""
        return {CLI: DIRECTORY, S3: BUCKET}.get(client) or os.path.realpath(self.cluster.folder) + f"/{client}"

    def sandstore(self, *words, input=b""):
        done = run([SANDSTORE, *words], input=input, env=self._environment("admin"), timeout=2 * TIMEOUT_S)
        assert done.returncode == 0, f"sandstore {' '.join(words)}: status {done.returncode}: {done.stderr.decode()}"
        return done.stdout

    def fs(self, *words, input=b""):
        return self.sandstore("fs", *words, f"--timeout={TIMEOUT_S}s", input=input)

    def s3(self, node_index):
        key = self._keys["admin"]
        return s3_kit.S3(self.cluster.nodes[node_index].s3_port, key["SANDSTORE_ACCESS_KEY"],
                         key["SANDSTORE_SECRET_KEY"])

    def _environment(self, name):
        return clean_environment(SANDSTORE_SERVERS=self.cluster.servers(), **self._keys[name])

    def _is_mounted(self, name):
        assert self.mounts[name].running(), self.mounts[name].log()
        with open("/proc/self/mounts") as table:
            return f" {self.top_for(name)} " in table.read()
