"""The step `publish` of scripts/release without a registry, and a checkout on Windows, each in a small repository.
tests/containers/release builds and uses a real release."""

import os
import re
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
VERSION = re.search(r"project\(sandstore VERSION ([\d.]+)", (SOURCE / "CMakeLists.txt").read_text()).group(1)
HELM = str(SOURCE / "scripts/helm")
ENVIRONMENT = {"PATH": os.environ["PATH"], "GIT_CONFIG_GLOBAL": os.devnull, "GIT_CONFIG_NOSYSTEM": "1",
               "XDG_CACHE_HOME": os.environ.get("XDG_CACHE_HOME") or str(Path.home() / ".cache")}  # Helm is there.


class InRepository(unittest.TestCase):
    def repository(self, *names):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-")))
        self.clone = self.folder / "clone"
        for name in (".gitattributes", ".gitignore", *names):
            (self.clone / name).parent.mkdir(parents=True, exist_ok=True)
            (shutil.copytree if (SOURCE / name).is_dir() else shutil.copy)(SOURCE / name, self.clone / name)
        self.git("init")
        self.commit()

    def commit(self):
        self.git("add", ".")
        self.git("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "-m", "Add files")

    def git(self, *arguments):
        subprocess.run(["git", *arguments], cwd=self.clone, env=ENVIRONMENT, check=True, capture_output=True)


class Checkout(InRepository):
    def test_autocrlf_changes_no_byte(self):
        with_crlf = "tests/fuzz/corpus/s3_request/seed-form"
        self.assertIn(b"\r\n", (SOURCE / with_crlf).read_bytes())
        names = ("Dockerfile", ".env", "scripts/setup", "scripts/profiles.txt", "docs/images/console.png", with_crlf)
        self.repository(*names)
        self.git("clone", "--config", "core.autocrlf=true", ".", "../windows")
        for name in names:
            self.assertEqual((self.folder / "windows" / name).read_bytes(), (SOURCE / name).read_bytes(), name)


class Publish(InRepository):
    @classmethod
    def setUpClass(cls):
        if subprocess.run([HELM, "version"], capture_output=True, check=False).returncode == 127:
            raise unittest.SkipTest("needs helm or micromamba")

    def setUp(self):
        self.repository("CMakeLists.txt", "docker-compose.yaml", "scripts/deploy/helm", "scripts/release",
                        "scripts/build-profile", "scripts/build-profile.awk", "scripts/profiles.txt")
        (self.clone / "scripts/helm").write_text(f'#!/bin/sh\nexec "{HELM}" "$@"\n')
        (self.clone / "scripts/helm").chmod(0o755)
        self.commit()
        self.dist = self.clone / "build/dist"
        self.dist.mkdir(parents=True)
        for arch in ("amd64", "arm64"):
            names = [f"{name}_{VERSION}_{arch}.deb" for name in ("sandstore", "sandstore-static", "libsandstore-dev")]
            names += [f"image-sandstore-{VERSION}{kind}-{arch}.tar.gz" for kind in ("", "-debug", "-lean", "-minio")]
            names += [f"image-sandstore-worker-{VERSION}-{arch}.tar.gz", f"sandstore-{VERSION}-linux-{arch}.tar.gz"]
            for name in names:
                (self.dist / name).write_text(name)

    def publish(self, status=0, **variables):
        done = subprocess.run([self.clone / "scripts/release", "publish"], capture_output=True, text=True, check=False,
                              env=ENVIRONMENT | {"HOME": str(self.folder)} | variables)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.assertEqual((self.dist / "SHA256SUMS").exists(), status == 0)
        return done.stdout + done.stderr

    def test_compose_file_names_the_image_and_needs_no_checkout(self):
        self.publish()
        released = (self.dist / "docker-compose.yaml").read_text()
        self.assertIn(f"image: ${{SANDSTORE_IMAGE:-sandstore:{VERSION}}}\n", released)
        self.assertNotRegex(released, r"build:|context:|env_file|sandstore:local|scripts/|- \.")
        # Apart from comments, only the build section and the image's name differ.
        original, released = ([line.split("  #")[0] for line in text.splitlines() if not line.startswith("#")]
                              for text in ((SOURCE / "docker-compose.yaml").read_text(), released))
        del original[original.index("    build:"):original.index("      - cluster") - 1]
        self.assertEqual([line.replace("sandstore:local", f"sandstore:{VERSION}") for line in original], released)

    def test_chart_names_the_image(self):
        self.publish()
        rendered = subprocess.run([HELM, "template", self.dist / f"sandstore-{VERSION}.tgz"], capture_output=True,
                                  text=True, check=True).stdout
        self.assertEqual(set(re.findall(r'image: "?([^"\n]+)', rendered)), {f"sandstore:{VERSION}"})

    def test_checksums_cover_every_file_also_after_a_second_run(self):
        self.publish()
        self.assertIn("for amd64 arm64", self.publish())
        checked = subprocess.run(["sha256sum", "--check", "--strict", "SHA256SUMS"], cwd=self.dist, capture_output=True,
                                 text=True, check=True).stdout
        self.assertEqual(checked.count(": OK\n"), len(list(self.dist.iterdir())) - 1)

    def test_incomplete_architecture_is_refused(self):
        (self.dist / f"image-sandstore-{VERSION}-lean-arm64.tar.gz").unlink()
        self.assertIn("lean-arm64.tar.gz is missing", self.publish(1))

    def test_file_of_another_version_is_refused(self):
        (self.dist / "sandstore_0.0.1_amd64.deb").write_text("old")
        self.assertIn("sandstore_0.0.1_amd64.deb", self.publish(1))

    def test_release_that_would_misstate_its_source_is_refused(self):
        self.assertIn("the tag is v0.0.1", self.publish(1, GITHUB_REF_TYPE="tag", GITHUB_REF_NAME="v0.0.1"))
        self.assertIn("PROFILE=static", self.publish(1, PROFILE="static"))
        (self.clone / "new.cc").touch()
        self.assertIn("uncommitted changes", self.publish(1))


if __name__ == "__main__":
    unittest.main()
