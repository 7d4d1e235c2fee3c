"""mount_coherence_test.py on Debian's user-mode Linux, which is Linux 6.1 in Debian 12. Nodes, mounts and programs all
run in the guest, which has one CPU. `make test-long PART=coherence-linux-6.1` runs this in a network namespace."""
import os
import sys
import tempfile
import time
import unittest

from guest_kernel import Guest
from harness import BINARY_DIR, PATIENCE_S, SOURCE_DIR, main

# isort: split
from isolation import CLAIMS_PATH

# The host's files are read-only in the guest.
PREPARE = f"""
mkdir -p /dev/shm /run/tmp; mount -t tmpfs none /dev/shm; mount -o remount,size=75% /run
: >/run/ports; mount --bind /run/ports {CLAIMS_PATH}
/run/modprobe fuse; test -c /dev/fuse; uname -sr
"""
START = """
import subprocess
with open("/run/output", "wb") as log:
    child = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
output = open("/run/output", errors="replace")
"""


class InGuest(unittest.TestCase):
    def test_the_checker_passes(self):
        guest = Guest(self.enterContext(tempfile.TemporaryDirectory()), memory="2G")
        self.addCleanup(guest.close)
        print(guest("shell(command)", command=PREPARE), flush=True)
        environment = {name: value for name, value in os.environ.items()
                       if name in ("SANDSTORE_TEST_SEED", "SANDSTORE_TEST_OPERATIONS", "SANDSTORE_TEST_LONG")}
        environment.update(PATH="/usr/sbin:/usr/bin", TMPDIR="/run/tmp",
                           SANDSTORE_BINARY_DIR=os.path.abspath(BINARY_DIR),
                           SANDSTORE_TEST_PATIENCE_S=str(2 * PATIENCE_S))
        guest(START, command=[sys.executable, "-B", f"{SOURCE_DIR}/tests/cluster/mount_coherence_test.py"],
              environment=environment)
        status = None
        while status is None:  # The checker has deadlines of its own.
            time.sleep(1)
            status, text = guest("child.poll(), output.read()")
            print(text, end="", flush=True)
        self.assertEqual(status, 0)


if __name__ == "__main__":
    main()
