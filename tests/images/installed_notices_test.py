"""`cmake --install`, which also fills the packages, carries the licence notices of what the program links."""
import json
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.dont_write_bytecode = True
import notices  # noqa: E402

SOURCE_DIR = Path(__file__).resolve().parents[2]
BUILD_DIR = Path(os.environ.get("SANDSTORE_BINARY_DIR", SOURCE_DIR / "build/release"))


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout


class InstalledNotices(unittest.TestCase):
    def setUp(self):
        self.prefix = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-")))

    def test_each_linked_library_and_all_embedded_data_have_their_notices(self):
        output_of("cmake", "--install", BUILD_DIR, "--prefix", self.prefix, "--component", "runtime")
        link_command = output_of("ninja", "-C", BUILD_DIR, "-t", "commands", "-s", "sandstore")
        libraries = set(re.findall(r" (/usr/lib/\S+\.(?:a|so))\b", link_command))
        packages = set(re.findall(r"(?m)^[^:]+", output_of("dpkg-query", "-S", *libraries)))
        self.assertIn("libleveldb-dev", packages)
        if json.loads(output_of(BUILD_DIR / "sandstore", "version", "--json"))["modules"]["SEARCH"] == "on":
            packages |= {"rapidjson-dev", *notices.SEARCH_DATA}
        folder = self.prefix / "share/doc/sandstore/licenses"
        files = {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*.gz")}
        self.assertEqual(list(notices.faults(files, packages)), [])

    def test_missing_notice_is_named_and_the_others_are_written(self):
        done = subprocess.run([SOURCE_DIR / "scripts/licenses", self.prefix, "absent-package", "tzdata"],
                              capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 1)
        self.assertIn("absent-package", done.stderr)
        self.assertTrue((self.prefix / "tzdata/copyright.gz").exists())


if __name__ == "__main__":
    unittest.main()
