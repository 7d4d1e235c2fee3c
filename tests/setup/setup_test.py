"""scripts/setup on simulated systems. PATH holds no real apt-get, dpkg-query or sudo, so nothing is installed."""

import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SETUP = Path(__file__).resolve().parents[2] / "scripts/setup"
DEBIAN_12 = 'ID=debian\nPRETTY_NAME="Debian 12"\n'
DEBIAN_13 = 'ID=debian\nPRETTY_NAME="Debian 13"\n'
UBUNTU = 'ID=ubuntu\nID_LIKE=debian\nPRETTY_NAME="Ubuntu"\n'
MINT = 'ID=linuxmint\nID_LIKE="ubuntu debian"\nPRETTY_NAME="Mint"\n'
FEDORA = 'ID=fedora\nPRETTY_NAME="Fedora"\n'
VERSIONS = {"cmake": "3.25.1-1", "g++": "4:12.2.0-3", "libfuse3-dev": "3.14.0-4",
            "clang": "1:14.0-55", "lld": "1:14.0-55"}

# The files `installed` and `offered` have a package and its version on each line. `lists` exists after an update.
MOCKS = {
    "id": 'cat "$SYSTEM/uid"',
    "sudo": 'echo sudo >>"$SYSTEM/calls"; [ ! -e "$SYSTEM/sudo-refuses" ] && exec "$@"',
    # Like the real one, it fails without a running systemd, and for a unit that no installed package has.
    "systemctl": '''[ -d "$SYSTEM/run/systemd/system" ] && [ "$# $1 $2" = "3 disable --now" ] || exit 1
        awk -v unit="$3" '{ sub(/-server$/, "", $1) } $1 ".service" == unit { found = 1 } END { exit !found }' \\
            "$SYSTEM/installed" && echo "disable $3" >>"$SYSTEM/calls"''',
    "dpkg": f'''case $1 in
        --print-architecture) echo amd64 ;;
        --compare-versions) exec {shutil.which("dpkg")} "$@" ;;
        *) echo "$*" >>"$SYSTEM/calls" ;;
        esac''',
    "dpkg-query": '''awk '{ print "installed", (sub(/:/, " ", $1) ? $1 : $1 " amd64"), $2 }' "$SYSTEM/installed"''',
    "apt-cache": '''[ ! -e "$SYSTEM/lists" ] || awk '{ print $1 ":\\n  Candidate: " $2 }' "$SYSTEM/offered"''',
    # While the file `lock-VERB` exists, that command fails. Waiting for the lock releases it.
    "sleep": 'echo waited >>"$SYSTEM/calls"; rm "$SYSTEM/lock-update" 2>/dev/null || rm "$SYSTEM/lock-install"',
    "apt-get": '''[ ! -e "$SYSTEM/lock-$1" ] || { cat "$SYSTEM/lock-$1" >&2; exit 100; }
        case $1 in
        indextargets) [ ! -e "$SYSTEM/lists" ] || echo "Created-By: Packages" ;;
        update) : >"$SYSTEM/lists"; echo update >>"$SYSTEM/calls" ;;
        install)
            shift 4
            echo "install $*" >>"$SYSTEM/calls"
            for name; do awk -v name="$name" '$1 == name' "$SYSTEM/offered" >>"$SYSTEM/installed"; done ;;
        esac''',
}


@unittest.skipUnless(shutil.which("dpkg"), "needs dpkg, to compare versions")
class Setup(unittest.TestCase):
    def system(self, release, offered=None, installed=None, uid=0):
        """Starts with a system that offers every package that the script names, except those set to None."""
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-")))
        self.bin = self.root / "bin"
        self.bin.mkdir()
        for name in ("bash", "env", "awk", "sed", "tr", "cat", "mktemp", "rm", "tail", "true"):
            (self.bin / name).symlink_to(shutil.which(name))
        for name, text in MOCKS.items():
            (self.bin / name).write_text(f"#!/bin/sh\n{text}\n")
            (self.bin / name).chmod(0o755)
        versions = dict.fromkeys(re.findall(r"[a-z][a-z0-9+-]+", SETUP.read_text()), "1") | VERSIONS
        versions |= {f"{name}:arm64": version for name, version in versions.items() if "lib" in name}
        self.write("offered", versions | (offered or {}))
        self.write("installed", installed or {})
        (self.root / "os-release").write_text(release)
        (self.root / "uid").write_text(f"{uid}\n")

    def write(self, name, versions, mode="w"):
        with open(self.root / name, mode, encoding="utf-8") as file:
            file.writelines(f"{package} {version}\n" for package, version in versions.items() if version)

    def setup(self, *arguments, status=0, **variables):
        """Runs the script, and sets `calls` to its changes and `packages` to what it installed."""
        (self.root / "calls").write_text("")
        done = subprocess.run([SETUP, *arguments], capture_output=True, text=True, check=False, env={
            "PATH": str(self.bin), "SYSTEM": str(self.root), "OS_RELEASE": str(self.root / "os-release"),
            "SYSTEM_ROOT": str(self.root), **variables})
        self.output = done.stdout
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.calls = (self.root / "calls").read_text().splitlines()
        self.packages = {name for call in self.calls if call.startswith("install ") for name in call.split()[1:]}
        return done.stderr

    def test_tests_need_no_root_after_the_build(self):
        self.system(DEBIAN_12, uid=1000)
        self.assertEqual(self.setup("--build-only"), "")
        self.assertIn("sudo", self.calls)
        self.assertLessEqual({"clang-16", "lld-16", "g++", "libgtest-dev", "python3", "fuse3"}, self.packages)
        self.assertFalse({"clang", "chromium", "postgresql", "npm"} & self.packages)
        self.setup("--test")
        self.assertEqual(self.calls, [])

    def test_only_long_tests_install_postgresql_and_the_data_of_old_releases(self):
        self.system(DEBIAN_12)
        self.setup()
        self.assertIn("chromium", self.packages)
        self.setup("--long")
        self.assertEqual(self.packages, {"postgresql", "unicode-data", "liblucene8-java", "libnet-domain-tld-perl",
                                         "tzdata", "libacl1-dev", "docker-registry", "qemu-user-static", "debootstrap"})

    def test_only_services_that_setup_installed_are_disabled(self):
        self.system(DEBIAN_12, installed={"haproxy": "1"})
        (self.root / "run/systemd/system").mkdir(parents=True)
        self.setup("--long")
        self.assertEqual(self.calls[2:], [f"disable {name}.service" for name in
                                          ("etcd", "prometheus", "prometheus-alertmanager", "docker-registry")])

    def test_default_clang_replaces_clang_16(self):
        self.system(DEBIAN_13, {"clang-16": None, "lld-16": None, "clang": "1:19.0-63", "lld": "1:19.0-63"})
        self.assertEqual(self.setup("--build-only"), "")
        self.assertLessEqual({"clang", "lld"}, self.packages)

    def test_old_clang_does_not_count(self):
        self.system(DEBIAN_12, installed={"clang": VERSIONS["clang"]})
        self.setup("--build-only")
        self.assertIn("clang-16", self.packages)

    def test_derivative_without_a_tool_warns_and_asks_for_root_once(self):
        for release in (UBUNTU, MINT):
            self.system(release, {"chromium": None, "chromium-driver": "(none)", "clang-16": None}, uid=1000)
            warnings = self.setup()
            self.assertIn("offers no package chromium;", warnings)
            self.assertIn("offers no package chromium-driver;", warnings)
            self.assertIn("clang must be version 16 or later", warnings)
            self.assertIn("prometheus", self.packages)
            self.assertEqual(self.setup(), warnings)
            self.assertEqual(self.calls, [])

    def test_gcc_suffices_without_root(self):
        self.system(DEBIAN_12, {"clang-16": None})
        self.setup("--build-only")
        self.write("offered", {"clang-16": "1"}, "a")
        (self.root / "uid").write_text("1000\n")
        (self.root / "sudo-refuses").touch()
        self.assertIn("continuing without clang-16", self.setup("--test"))
        self.assertEqual(self.calls, ["sudo"])

    def test_missing_library_without_root_is_named(self):
        self.system(DEBIAN_12, uid=1000)
        (self.bin / "sudo").unlink()
        self.assertRegex(self.setup("--build-only", status=1), "run this as root.* libevent-dev")

    def test_old_system_is_refused_before_anything_is_installed(self):
        old = {"cmake": "3.22.1-1ubuntu1", "g++": "4:11.2.0-1ubuntu1", "libfuse3-dev": "3.10.5-1build1"}
        self.system(UBUNTU, old | {"libisal-dev": None}, installed=old)
        errors = self.setup("--build-only", status=1)
        self.assertIn("cmake must be version 3.25 or later, but Ubuntu offers 3.22.1", errors)
        self.assertIn("g++ must be version 12 or later, but Ubuntu offers 11.2.0", errors)
        self.assertIn("libfuse3-dev must be version 3.14 or later, but Ubuntu offers 3.10.5", errors)
        self.assertIn("Ubuntu offers no package libisal-dev", errors)
        self.assertIn("docker compose up", errors)
        self.assertEqual(self.calls, ["update"])

    def test_cross_build_takes_the_libraries_of_its_architecture(self):
        self.system(DEBIAN_12, installed={"libfuse3-dev": VERSIONS["libfuse3-dev"]})
        self.setup("--static", "arm64")
        self.assertEqual(self.calls[0], "--add-architecture arm64")
        self.assertLessEqual({"g++-aarch64-linux-gnu", "libfuse3-dev:arm64", "libc6-dev:arm64"}, self.packages)
        self.setup("--static", "arm64")
        self.assertEqual(self.calls, [])

    def test_other_system_gets_the_list_of_packages(self):
        self.system(FEDORA)
        errors = self.setup("--build-only", status=1)
        for text in ("Fedora is not supported", "libfuse3-dev>=3.14", "SETUP=true", "docker compose up"):
            self.assertIn(text, errors)
        self.assertEqual(self.calls, [])

    def test_system_without_os_release_is_pointed_to_compose(self):
        for kind in ("darwin23", "linux-gnu"):
            self.system(FEDORA)
            (self.root / "os-release").unlink()
            errors = self.setup("--build-only", status=1, OSTYPE=kind)
            self.assertRegex(errors, "(?s)this system is not supported.*docker compose up\n$")
            self.assertEqual("SETUP=true" in errors, kind == "linux-gnu")

    def test_images_and_packages_get_their_ca_certificates(self):
        for mode in ("--static", "--package"):
            self.system(DEBIAN_12)
            self.setup(mode)
            self.assertIn("ca-certificates", self.packages)

    def test_setup_waits_for_the_locks_of_apt(self):
        self.system(DEBIAN_12)
        for verb, lock in (("update", "/var/lib/apt/lists/lock"), ("install", "/var/lib/dpkg/lock-frontend")):
            (self.root / f"lock-{verb}").write_text(f"E: Could not get lock {lock}. It is held by process 7 (apt)\n")
        self.assertIn("held by process 7", self.setup("--build-only", status=1, APT_WAIT_S="0"))
        self.assertEqual(self.setup("--build-only"), "")
        self.assertEqual([call.split()[0] for call in self.calls], ["waited", "update", "waited", "install"])
        self.assertRegex(self.output, "waiting for another package manager.*process 7")

    def test_other_errors_of_apt_are_not_waited_for(self):
        self.system(DEBIAN_12)
        (self.root / "lock-update").write_text("E: Failed to fetch InRelease\n")
        self.assertIn("Failed to fetch", self.setup("--build-only", status=1))
        self.assertEqual(self.calls, [])


if __name__ == "__main__":
    unittest.main()
