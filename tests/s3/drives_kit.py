"""A `sandstore server` on several directories, and the faults that a drive can have."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

from s3_kit import KEY, MIB, S3, SECRET, S3Test

# isort: split
from harness import PATIENCE_S, SANDSTORE, clean_environment, data_parent, free_port, http_get, run, spawn, wait_until

ROOT = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET}
RECOVERY_S = 4 * PATIENCE_S


def is_running(pid):
    try:
        return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2][0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class DrivesTest(S3Test):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))
        self.port, self.console = free_port(), free_port()
        self.server, self.objects = None, {}
        self.use_drives(4)

    def use_drives(self, count):
        self.drives = [self.home / f"data{number:02}" for number in range(1, count + 1)]

    def label(self, drive, number, server="0123456789abcdef", drives=4, host=None):
        """Writes format 1, which every later release must read. Release 0.6 wrote no host."""
        (drive / ".sandstore").mkdir(parents=True)
        (drive / ".sandstore/cluster.key").write_text(server * 4 + "\n")
        (drive / ".sandstore/cluster.key").chmod(0o600)
        named = f'"host":"{host}",' if host else ""
        (drive / ".sandstore/drive.json").write_text(
            f'{{"drives":{drives},"format":1,{named}"number":{number},"server":"{server}"}}\n')

    def command(self, *directories):
        return [SANDSTORE, "server", *(directories or [f"{self.home}/data{{01...{len(self.drives):02}}}"]), "--json",
                f"--address=127.0.0.1:{self.port}", f"--console-address=127.0.0.1:{self.console}",
                f"--certs-dir={self.home}"]

    def start(self, **variables):
        with open(self.home / "log", "wb") as log:
            self.server = spawn(self.command(), stdout=log, stderr=subprocess.STDOUT, env=clean_environment(
                **ROOT, MINIO_DEFAULT_BUCKETS="data", SANDSTORE_REPAIR_INTERVAL="500ms", **variables))
        self.addCleanup(self.stop)

    def stop(self):
        self.server.terminate()
        return self.server.wait(RECOVERY_S)

    def log(self):
        return (self.home / "log").read_text()

    def events(self, text):
        return [json.loads(line) for line in self.log().split("\n")[:-1] if f'"{text}"' in line]

    def pid_of(self, drive):
        return int([event["pid"] for event in self.events("Starting a node") if event["drive"] == str(drive)][-1])

    def sandstore(self, *words, status=(0,)):
        servers = ",".join({event["listen"] for event in self.events("Starting")})
        done = run([SANDSTORE, *words, f"--servers={servers}"], text=True,
                   env=clean_environment(SANDSTORE_ACCESS_KEY=KEY, SANDSTORE_SECRET_KEY=SECRET))
        self.assertIn(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def await_health(self, wanted, pattern):
        def matches():
            self.assertIsNone(self.server.poll(), self.log())
            status, text = http_get(f"http://127.0.0.1:{self.console}/health", 5)
            if status != wanted or not re.search(pattern, text.decode(), re.DOTALL):
                raise OSError(f"{status} {text.decode()}\n{self.log()[-3000:]}")
            return True
        wait_until(f"/health returns {wanted} with {pattern}", matches, RECOVERY_S)

    def await_healthy(self):
        self.await_health(200, "^(?!.*(is down|not ready|asks for)).*survives the loss of any one")

    def await_offline(self, drive, reason=""):
        self.await_health(503, f"the drive {drive} is offline: {reason}")

    def check_service(self):
        """Writes a row, a replicated chunk and a stripe, and reads all objects. Each request has a new connection,
        and so they reach all nodes."""
        for size in (100, 20_000, MIB):
            key = f"data/{len(self.objects)}"
            self.objects[key] = os.urandom(size)
            S3(self.port).put(key, self.objects[key])
        for key, content in self.objects.items():
            self.assertTrue(S3(self.port).get(key).body == content, key)

    def empty_and_replace(self, drive):
        (drive / ".sandstore").rename(drive / ".lost")
        self.await_offline(drive, f"it is empty.*touch {drive}/new-disk")
        shutil.rmtree(drive / ".lost")
        self.check_service()
        self.assertFalse((drive / ".sandstore").exists())
        (drive / "new-disk").touch()
        self.await_health(200, "")
        self.sandstore("fsck")  # The first 200 already means that every fragment is back.
        self.assertFalse((drive / "new-disk").exists())
        self.await_healthy()
