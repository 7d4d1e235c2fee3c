"""Shared by the tests of the client library: projects outside the checkout, and demo clusters to run them against."""
import json
import os
import re
import shlex
import shutil
import sys
import tempfile
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "cluster"))

from access_kit import settings_in
from demo_kit import consecutive_ports, gateway_port_flags
from harness import BINARY_DIR, SANDSTORE, SOURCE_DIR, Process, clean_environment, run, wait_until

BUILD_TIMEOUT_S = 1800
CLIENT_TIMEOUT_S = 30  # ClientOptions::timeout_us.
EXAMPLE_OUTPUT = b"/example.txt: Hello, file\ngreeting: Hello, key\n"


def read(path):
    with open(path) as file:
        return file.read()


def cache_value(name, build=BINARY_DIR):
    """The value of a variable in a build's CMake cache, or ""."""
    found = re.search(rf"^{name}:\w+=(.*)$", read(f"{build}/CMakeCache.txt"), re.MULTILINE)
    return found.group(1) if found else ""


def compiler():
    """The build's compiler. CMake's cache does not list one that the project chose."""
    return shlex.split(json.loads(read(f"{BINARY_DIR}/compile_commands.json"))[0]["command"])[0]


def output_of(*command):
    done = run(command, timeout=BUILD_TIMEOUT_S, text=True)
    assert done.returncode == 0, f"{' '.join(command)}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout


class LibraryTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = tempfile.mkdtemp(prefix="sandstore-test-")
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)

    @classmethod
    def build_project(cls, path, *options, cached=False):
        """Builds a copy of the CMake project at `path` of the checkout, and returns its build directory."""
        project = f"{cls.folder}/{os.path.basename(path)}"
        shutil.copytree(f"{SOURCE_DIR}/{path}", project, dirs_exist_ok=True)
        if cached:
            launcher = f"{SOURCE_DIR}/scripts/cmake/cached-compiler;{cls.folder};{project}/build"
            options += (f"-DCMAKE_CXX_COMPILER_LAUNCHER={launcher}",)
        output_of("cmake", "-S", project, "-B", f"{project}/build", "-G", "Ninja",
                  f"-DCMAKE_CXX_COMPILER={compiler()}", *options)
        output_of("cmake", "--build", f"{project}/build", "--parallel", os.environ.get("JOBS", "2"))
        return f"{project}/build"

    @classmethod
    def start_demo(cls, name, *flags):
        """Starts three nodes. Returns the clients' settings, which are also in the file `name`.env."""
        settings = f"{cls.folder}/{name}.env"
        ports = [f"--port={consecutive_ports()}", f"--http-port={consecutive_ports()}", *gateway_port_flags()]
        demo = Process(name, [SANDSTORE, "demo", f"--dir={cls.folder}/{name}", f"--env-file={settings}", *ports,
                              *flags], f"{cls.folder}/{name}.log").start()
        cls.addClassCleanup(demo.terminate)
        wait_until("the demo is ready", lambda: "Ctrl-C" in demo.log() or not demo.running())
        assert demo.running(), demo.log()
        return cls.settings_of(settings)

    @staticmethod
    def settings_of(path):
        return {name: value for name, value in settings_in(read(path)).items() if name.startswith("SANDSTORE_")}

    def assert_example_works(self, example, settings):
        done = run([example], env=clean_environment(**settings))
        self.assertEqual((done.returncode, done.stdout, done.stderr), (0, EXAMPLE_OUTPUT, b""))

    def assert_example_fails(self, example, settings, pattern):
        """The error must come before the client's own timeout, as the example's only output."""
        done = run([example], env=clean_environment(**settings), timeout=CLIENT_TIMEOUT_S, text=True)
        self.assertEqual((done.returncode, done.stdout), (1, ""), done.stderr)
        self.assertRegex(done.stderr, rf"\Aexample: {pattern}.*\n\Z")
