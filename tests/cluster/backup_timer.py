"""Runs the commands of the packaged backup service once, in systemd's order."""
import pathlib
import re

from harness import SANDSTORE, clean_environment, run

UNIT = pathlib.Path(__file__).resolve().parents[2] / "scripts/packaging/sandstore-backup.service"


def run_backup_service(cluster, destination, **settings):
    unit = UNIT.read_text().replace("@SANDSTORE_PROGRAM@", SANDSTORE)
    variables = {**dict(re.findall(r'^Environment="?(BACKUP\w+)=([^"\n]*)', unit, re.M)),
                 "BACKUP_DESTINATION": str(destination), "SANDSTORE_SERVERS": cluster.servers(), **settings}
    script = "\n".join(command + (" || true" if may_fail else "")
                       for may_fail, command in re.findall("^ExecStart(?:Pre)?=(-?)(.*)", unit, re.M))
    return run(["sh", "-euc", script], env=clean_environment(**variables))
