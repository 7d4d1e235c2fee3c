"""One host of a cluster of `sandstore server`, with its own ports and directories."""
import json
import pathlib
import re
import subprocess

from drives_kit import RECOVERY_S, ROOT

# isort: split
from harness import SANDSTORE, clean_environment, free_port, free_ports, http_get, run, spawn, wait_until


class ServerHost:
    def __init__(self, home: pathlib.Path, drives: int) -> None:
        self.home, self.port, self.console, self.first_peer = home, free_port(), free_port(), free_ports(8)
        self.drives = [home / f"d{number}" for number in range(1, drives + 1)]
        self.process: subprocess.Popen[bytes] | None = None
        home.mkdir()

    def urls(self) -> list[str]:
        return [f"http://127.0.0.1:{self.port}{drive}" for drive in self.drives]

    def start(self, *arguments: object, program: str = SANDSTORE, **variables: str) -> None:
        if "://" in str(arguments[0]):
            variables["SANDSTORE_LISTEN"] = f"127.0.0.1:{self.first_peer}"
        with open(self.home / "log", "wb") as log:
            self.process = spawn(
                [program, "server", *map(str, arguments), f"--address=127.0.0.1:{self.port}",
                 f"--console-address=127.0.0.1:{self.console}", f"--certs-dir={self.home}"],
                stdout=log, stderr=subprocess.STDOUT, env=clean_environment(
                    **{**ROOT, "MINIO_DEFAULT_BUCKETS": "data", "SANDSTORE_REPAIR_INTERVAL": "500ms",
                       "SANDSTORE_S3_CACHE": "0", **variables}))

    def stop(self) -> int:
        if self.process is None:
            return 0
        self.process.terminate()
        return self.process.wait(RECOVERY_S)

    def exit_status(self) -> int:
        assert self.process is not None
        return self.process.wait(RECOVERY_S)

    def log(self) -> str:
        return (self.home / "log").read_text()

    def await_log(self, text: str) -> None:
        wait_until(f"the log has {text}", lambda: text in self.log(), RECOVERY_S)

    def page(self, path: str) -> tuple[int, str]:
        status, text = http_get(f"http://127.0.0.1:{self.console}{path}", 15)
        return status, text.decode()

    def await_health(self, pattern: str = "") -> None:
        def matches() -> bool:
            assert self.process is not None and self.process.poll() is None, self.log()[-2000:]
            status, text = http_get(f"http://127.0.0.1:{self.console}/health", 5)
            if status != 200 or not re.search(pattern, text.decode(), re.DOTALL):
                raise OSError(f"{status} {text.decode()}")
            return True
        wait_until(f"/health of {self.home.name} has {pattern}", matches, RECOVERY_S)

    def ask(self, *words: str) -> str:
        done = run([SANDSTORE, *words, f"--settings-file={self.drives[0]}/.sandstore/sandstore.env"], text=True,
                   timeout=2 * RECOVERY_S)
        assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
        return str(done.stdout)

    def members(self) -> dict[str, str]:
        """The kind of each member, by its ID."""
        return {line["id"]: line["member"] for line in json.loads(self.ask("cluster", "members", "--json"))["members"]}

    def label(self, drive: int = 0) -> dict[str, object]:
        return dict(json.loads((self.drives[drive] / ".sandstore/drive.json").read_text()))

    def mark(self, *drives: int) -> None:
        for drive in drives:
            self.drives[drive].mkdir(exist_ok=True)
            (self.drives[drive] / "new-disk").touch()
