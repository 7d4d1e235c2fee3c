"""Debian packages for the tests, assembled from programs that are already built. Nothing is compiled here."""
import re
import shutil
from pathlib import Path

from machines import call

SOURCE_DIR = Path(__file__).resolve().parents[2]
TEMPLATE_VALUES = {"@SANDSTORE_PROGRAM@": "/usr/bin/sandstore", "@SANDSTORE_SYSCONFDIR@": "/etc",
                   "@SANDSTORE_ENVIRONMENT_FILE@": "/etc/sandstore/sandstore.env"}
# Where releases 0.5 and 0.6 install their files of scripts/packaging.
RELEASE_FILES = {"sandstore.env": "etc/sandstore", "mount.sandstore": "usr/sbin",
                 **dict.fromkeys(("sandstore.service", "sandstore-backup.service", "sandstore-backup.timer"),
                                 "usr/lib/systemd/system"),
                 **{f"debian/{name}": "DEBIAN" for name in ("conffiles", "postinst", "prerm", "postrm")}}


def build(root: Path) -> Path:
    package = root.with_name(f"{root.name}.deb")
    call("dpkg-deb", "--root-owner-group", "-Znone", "--build", root, package)
    shutil.rmtree(root)
    return package


def current_package(build_directory: Path, folder: Path) -> Path:
    """The package of `make package`."""
    call("cpack", "-B", folder, "-D", "CPACK_COMPONENTS_ALL=runtime", "-D", "CPACK_DEBIAN_COMPRESSION_TYPE=none",
         cwd=build_directory)
    [package] = folder.glob("sandstore_*.deb")
    return package


def static_package(current: Path) -> Path:
    """The relations and scripts that scripts/package gives sandstore-static, with the ordinary program."""
    root = current.with_name("static")
    call("dpkg-deb", "--raw-extract", current, root)
    control = root / "DEBIAN/control"
    relations = "Package: sandstore-static\nProvides: sandstore\nConflicts: sandstore\nReplaces: sandstore"
    control.write_text(re.sub("^Package:.*", relations, control.read_text(), flags=re.M))
    return build(root)


def release_package(commit: str, current: Path) -> Path:
    """An earlier release's program, units and maintainer scripts, with a version below the current one."""
    root = current.with_name(commit)
    for name, directory in RELEASE_FILES.items():
        text = call("git", "show", f"{commit}:scripts/packaging/{name}", cwd=SOURCE_DIR)
        for variable, value in TEMPLATE_VALUES.items():
            text = text.replace(variable, value)
        file = root / directory / Path(name).name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        file.chmod(0o755 if text.startswith("#!") else 0o644)
    (root / "usr/bin").mkdir()
    shutil.copy(call(SOURCE_DIR / "scripts/release-program", commit).splitlines()[-1], root / "usr/bin/sandstore")
    control = call("dpkg-deb", "--field", current)
    (root / "DEBIAN/control").write_text(re.sub("^Version:.*", rf"\g<0>~{commit}", control, flags=re.M))
    return build(root)
