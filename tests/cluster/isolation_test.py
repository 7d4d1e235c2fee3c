"""tests/kit/isolation.py: tests neither see nor change the caller's settings, ports and servers."""
import json
import os
import re
import shutil
import socket
import sys
import tempfile
import unittest
from pathlib import Path

import harness
import isolation
from harness import BINARY_DIR, SANDSTORE, SOURCE_DIR, free_port, run

SOURCE = Path(SOURCE_DIR)
SETTINGS = ("SANDSTORE_SERVERS AWS_ENDPOINT_URL MINIO_ENDPOINT MC_HOST_local ETCDCTL_ENDPOINTS LISTEN_ADDR http_proxy "
            "HTTPS_PROXY ALL_PROXY").split()
REPORT = """
import json, os, pathlib
pathlib.Path.home().joinpath("written").touch()
print(json.dumps(dict(os.environ)))
"""


def names_in(paths, pattern):
    return {name for path in paths for name in re.findall(pattern, path.read_text())}


class Isolation(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.home = self.folder / "home"
        (self.home / ".config/sandstore").mkdir(parents=True)
        self.address = f"127.0.0.1:{free_port()}"
        self.caller = {"PATH": f"{os.path.dirname(sys.executable)}:{os.defpath}", "HOME": str(self.home),
                       "TMPDIR": str(self.folder), "SANDSTORE_BINARY_DIR": BINARY_DIR, "PYTHONDONTWRITEBYTECODE": "1"}
        for name in ("tests/kit/isolation.py", "tests/cluster/harness.py"):
            (self.folder / name).parent.mkdir(parents=True)
            shutil.copy(SOURCE / name, self.folder / name)
        self.suite = [sys.executable, SOURCE / "tests/kit/run_suite.py", self.folder / "results"]

    def script(self, text):
        path = self.folder / "tests/cluster/sample.py"
        path.write_text(text)
        return path

    def output(self, *command):
        done = run(command, env=self.caller, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_programs_and_scripts_get_only_the_settings_of_tests(self):
        self.caller.update(dict.fromkeys(SETTINGS, self.address), SANDSTORE_OBJECT_SEEDS="7",
                           SANDSTORE_RELEASE_584177C6="/prebuilt",
                           XDG_STATE_HOME=str(self.home), XDG_CONFIG_HOME=str(self.home))
        for seen in map(json.loads, (self.output(*self.suite, sys.executable, "-c", REPORT),
                                     self.output(*self.suite, self.script(REPORT)),
                                     self.output(sys.executable, self.script(f"import harness{REPORT}")))):
            self.assertEqual([name for name in seen if seen[name] in (self.address, str(self.home))], [])
            self.assertEqual((seen["SANDSTORE_OBJECT_SEEDS"], seen["XDG_CACHE_HOME"]), ("7", f"{self.home}/.cache"))
            self.assertEqual(seen.get("SANDSTORE_RELEASE_584177C6"), "/prebuilt")
            self.assertFalse(os.path.exists(seen["HOME"]))
        self.assertEqual(os.listdir(self.home), [".config"])

    def test_saved_profile_is_not_found(self):
        (self.home / ".config/sandstore/work.env").write_text("SANDSTORE_TLS=saved-value\n")
        command = [SANDSTORE, "fs", "ls", "/", "--profile=work", f"--servers={self.address}"]
        self.assertIn("saved-value", run(command, env=self.caller, text=True).stderr)
        self.assertIn("profile work does not exist", run([*self.suite, *command], env=self.caller, text=True).stderr)

    def test_downloads_keep_the_callers_home_and_proxy(self):
        self.caller["https_proxy"] = self.address
        entry = Path(self.output(*self.suite, sys.executable, SOURCE / "scripts/build_cache.py", "tool", "key",
                                 "sh", "-c", 'mkdir "$0"; echo "$HOME $https_proxy" >"$0/seen"').strip())
        self.assertTrue(entry.is_relative_to(self.home.resolve()))
        self.assertEqual((entry / "seen").read_text(), f"{self.home} {self.address}\n")

    def test_port_stays_reserved_against_a_suite_with_another_temporary_directory(self):
        script = self.script(f"import harness; print(harness.claim_port({free_port()}))")
        self.assertEqual(self.output(sys.executable, script), "False\n")

    def test_private_network_has_its_own_ports_and_abstract_sockets(self):
        if not isolation.can_have_private_network():
            self.skipTest("needs a network namespace")
        address, name = ("127.0.0.1", free_port()), f"\0sandstore-test-{os.getpid()}"
        self.enterContext(socket.create_server(address))
        self.enterContext(socket.socket(socket.AF_UNIX)).bind(name)
        self.output(sys.executable, self.script(f"""import harness, isolation, socket
isolation.use_private_network()
with socket.create_server({address}), socket.create_connection({address}):
    socket.socket(socket.AF_UNIX).bind({name!r})"""))

    def test_every_short_variable_of_the_program_is_hidden(self):
        sources = [*SOURCE.glob("runtime/flag*.cc"), *SOURCE.glob("apps/common/*variable*.cc")]
        names = names_in(sources, r'"([A-Z]+(?:_[A-Z]+)+)"')
        self.assertLessEqual({"NODE_ID", "METRICS_PORT"}, names)
        self.assertEqual({name for name in names if not isolation.is_hidden(name)}, set())

    def test_every_setting_of_the_tests_is_kept(self):
        names = names_in(SOURCE.glob("tests/**/*.py"), r'environ\.get\("(SANDSTORE_\w+)"')
        names |= names_in(SOURCE.glob("tests/**/*.cc"), r'(?:getenv|environment\w*|setting\w*)\("(SANDSTORE_\w+)"')
        names |= names_in(SOURCE.glob("scripts/test-*"), r"\b(SANDSTORE_\w+)=")
        names.remove("SANDSTORE_SERVERS")  # The load generator gets it from the test that starts it.
        self.assertIn("SANDSTORE_OBJECT_SEEDS", names)
        self.assertEqual(set(filter(isolation.is_hidden, names)), set(), "begin these with SANDSTORE_TEST_")


if __name__ == "__main__":
    harness.main()
