"""scripts/rolling-restart, with a model of `docker compose` that answers for one node."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

SCRIPT = Path(__file__).resolve().parents[2] / "scripts/rolling-restart"
# Three readiness checks fail with $UNREADY.
DOCKER = """#!/bin/sh
case "$*" in *" health") ;; *) exit 0 ;; esac
echo >>"$0.checks"
[ "$(wc -l <"$0.checks")" -gt 3 ] && exit 0
printf '%s\\nnot ready\\n' "$UNREADY"
exit 1
"""
STARTING = "[-] chunks: the chunk store is starting"


class RollingRestart(unittest.TestCase):
    def restart(self, unready):
        docker = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-"))) / "docker"
        docker.write_text(DOCKER)
        docker.chmod(0o755)
        return subprocess.run([SCRIPT, "node-1"], capture_output=True, text=True, check=False, env={
            "PATH": f"{docker.parent}:{os.environ['PATH']}", "PATIENCE": "0", "UNREADY": unready})

    def test_it_waits_for_a_node_that_loads_its_volumes(self):
        done = self.restart(f"[+] started: ok\n{STARTING}")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertIn("loading its volumes", done.stdout)

    def test_it_gives_up_on_a_node_that_is_unready_for_another_reason(self):
        for unready in ("[-] leader: no leader is known", f"[-] started: starting, waiting for etcd\n{STARTING}"):
            done = self.restart(unready)
            self.assertEqual(done.returncode, 1)
            self.assertIn("node-1: gave up", done.stderr)


if __name__ == "__main__":
    unittest.main()
