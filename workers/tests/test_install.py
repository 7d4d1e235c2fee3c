"""The package installs with pip. The dependencies and the build backend come from the tests' own environment."""
import os
import shutil
import subprocess
import sys

import pytest
from kit import PACKAGE_DIR

PIP_FLAGS = ["--quiet", "--no-deps", "--no-index", "--no-build-isolation", "--no-cache-dir"]


def run(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_package_and_image_require_the_projects_python():
    version = (PACKAGE_DIR.parent / ".python-version").read_text().strip()
    assert f'requires-python = ">={version}"' in (PACKAGE_DIR / "pyproject.toml").read_text()
    assert f"FROM python:{version}-" in (PACKAGE_DIR / "Dockerfile").read_text()


@pytest.mark.slow
@pytest.mark.parametrize("source", ["wheel", "git"])
def test_pip_installs_every_file_and_both_commands(tmp_path, source):
    repository, site = tmp_path / "repository", tmp_path / "site"
    shutil.copytree(PACKAGE_DIR, repository / "workers",
                    ignore=shutil.ignore_patterns(".*", "build", "venv", "*.egg-info", "__pycache__"))
    if source == "wheel":
        run(sys.executable, "-c", "from setuptools import build_meta; build_meta.build_wheel('..')",
            cwd=repository / "workers")
        [requirement] = repository.glob("sandstore_workers-*-py3-none-any.whl")
    else:
        environment = {"PATH": os.environ["PATH"], "GIT_CONFIG_NOSYSTEM": "1"}
        for arguments in (["init"], ["add", "."], ["commit", "-m", "Test"]):
            run("git", "-c", "user.name=Test", "-c", "user.email=test@example.invalid", *arguments, cwd=repository,
                env=environment)
        requirement = f"git+file://{repository}#subdirectory=workers"
    run(sys.executable, "-m", "pip", "install", *PIP_FLAGS, "--no-compile", "--target", site, requirement)

    def files(root):
        return {path.relative_to(root) for path in (root / "sandstore_workers").rglob("*.*")}

    assert files(site) == files(repository / "workers")
    for command in ("sandstore-job", "sandstore-worker"):
        assert f"usage: {command}" in run(site / "bin" / command, "--help", env={"PYTHONPATH": str(site)}, cwd=tmp_path)
