"""Digests of the files that a linter reads, by which scripts/lint caches clean results.

References are found in the text, whatever conditions surround them, so a digest may cover more than the linter reads.
"""
import os
import re
from collections.abc import Callable, Iterable
from functools import cache
from pathlib import Path

from build_cache import digest

# From the path and the content of a file to the paths of the files that it refers to.
References = Callable[[str, bytes], Iterable[str]]


def version_of(path: str) -> tuple[int, int] | None:
    try:
        status = os.stat(path)
    except FileNotFoundError:
        return None
    return status.st_ctime_ns, status.st_size


class Inputs:
    """Reads each file once. Files in `roots` count by their relative names, so that all clones agree."""

    def __init__(self, roots: list[Path], references: References = lambda _path, _content: ()) -> None:
        self._roots = re.compile("|".join(f"^{re.escape(str(root))}/" for root in roots))
        self._references = references
        self._versions: dict[str, tuple[int, int] | None] = {}
        self._digests: dict[str, str] = {}
        self._direct: dict[str, set[str]] = {}
        self._reachable: dict[str, set[str]] = {}

    def digest(self, paths: Iterable[Path]) -> str:
        """Covers the names and contents of the files, and of all files that they refer to, directly or not."""
        own = set(map(str, paths))
        found = own.union(*(self._reach(other) for path in own for other in self._read(path)))
        return digest("".join(sorted(map(self._digests.__getitem__, found))))

    def unchanged(self) -> bool:
        """Whether the digests still hold. Otherwise a linter may have seen other content than they describe."""
        return all(version_of(path) == version for path, version in self._versions.items())

    def _read(self, path: str) -> set[str]:
        if path not in self._direct:
            self._versions[path] = version_of(path)
            content = Path(path).read_bytes()
            self._digests[path] = digest(self._roots.sub("", path), content)
            self._direct[path] = set(self._references(path, content))
        return self._direct[path]

    def _reach(self, start: str) -> set[str]:
        if start not in self._reachable:
            found: set[str] = set()
            pending = [start]
            while pending:
                if (path := pending.pop()) not in found:
                    found |= self._reachable.get(path, {path})
                    pending += self._read(path) - found
            self._reachable[start] = found
        return self._reachable[start]


@cache
def existing(name: str, *folders: str) -> list[str]:
    if os.path.isabs(name):  # System headers define macros for files such as /proc/kmsg, which must not be read.
        return []
    return [os.path.normpath(path) for folder in folders if os.path.isfile(path := os.path.join(folder, name))]


def included_files(search_path: list[str], path: str, content: bytes) -> Iterable[str]:
    """Every match in the search path counts, because of #include_next. So does a header that a macro names."""
    for found in re.findall(rb'#[ \t]*(?:include\w*|define[ \t]+\w+)[ \t]*[<"]([\w./+-]+)[>"]', content):
        yield from existing(found.decode(), *search_path)
        yield from existing(found.decode(), os.path.dirname(path))


def sourced_files(root: Path, path: str, content: bytes) -> Iterable[str]:
    """shellcheck reads "$variable/name" as "./name"."""
    for word in re.findall(rb"(?:\bsource[= ]|(?<!\w)\. ) *(\S+)", content):
        name = re.sub(r"""["';]|\$\{?\w+\}?"?/""", "", word.decode(errors="replace"))
        yield from existing(name, str(root), os.path.dirname(path))


def imported_files(modules: dict[str, list[str]], path: str, content: bytes) -> Iterable[str]:
    """`modules` has the files of each top-level module or package. A relative import stays in its own package."""
    for package, names in re.findall(rb"\bfrom[ \t]+([\w.]+)[ \t]+import\b|\bimport[ \t]+(.+)", content):
        if package.startswith(b"."):
            yield from (file for files in modules.values() if path in files for file in files)
        for name in re.findall(rb"(?<![\w.])\w+", package or names):
            yield from modules.get(name.decode(), ())
