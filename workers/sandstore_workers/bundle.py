"""Collects the user's source files, so that workers need not have them. The submitter does not run them."""
import ast
import importlib.util
import io
import json
import os
import sys
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from .errors import UsageError

BUNDLE_BYTES_MAX = 16 << 20


def _sources_of(root: Path, name: str) -> list[Path]:
    """Returns the source files of the top-level module or package `name`, if it is in `root`."""
    package, module = root / name, root / f"{name}.py"
    if module.is_file() and not (package / "__init__.py").is_file():
        return [module]
    if not name.isidentifier() or (package / "pyvenv.cfg").exists():
        return []
    return sorted(path for path in package.rglob("*.py")
                  if path.is_file() and not any(part.startswith(".") for part in path.relative_to(root).parts))


def _statements(node: ast.AST) -> Iterator[ast.AST]:
    """Like ast.walk(), but skips expressions, which are most of a tree."""
    for field in ("body", "orelse", "finalbody", "handlers", "cases"):
        for child in getattr(node, field, ()):
            yield child
            yield from _statements(child)


def _imports_of(tree: ast.AST) -> Iterator[str]:
    for node in _statements(tree):
        if isinstance(node, ast.Import):
            yield from (alias.name.partition(".")[0] for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and node.level == 0:
            yield node.module.partition(".")[0]


def _package_root(path: Path) -> Path | None:
    """Returns the directory above the top-level package of a file, if the file has relative imports."""
    try:
        tree = ast.parse(path.read_bytes())
    except (OSError, SyntaxError, ValueError):
        return None  # The caller reports these errors.
    level = max((node.level for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)), default=0)
    if not 0 < level < len(path.parents):
        return None
    while level + 1 < len(path.parents) and (path.parents[level] / "__init__.py").is_file():
        level += 1
    return path.parents[level]


def _absolute(path: str | Path) -> Path:
    return Path(os.path.abspath(os.path.expanduser(path)))


def _local_roots() -> list[Path]:
    return [Path.cwd(), *(Path(entry) for entry in os.environ.get("PYTHONPATH", "").split(os.pathsep) if entry)]


class Bundle:
    """The files that accompany a job, by their path relative to a task's working directory. Raises UsageError."""

    def __init__(self) -> None:
        self.files: dict[str, bytes] = {}
        self._roots: set[Path] = set()  # The directories whose sources are at the top of the bundle.
        self._imported: set[str] = set()  # The top-level modules that the sources import.
        self._package_modules: dict[Path, str] = {}  # The module names of the sources that are inside packages.

    def _add(self, path: Path, name: str) -> bool:
        """Returns whether the file is new."""
        try:
            with path.open("rb") as file:
                content = file.read(BUNDLE_BYTES_MAX + 1)
        except OSError as error:
            raise UsageError(f"cannot read {path}: {error.strerror}") from None
        return self.add_content(name, content, str(path))

    def add_content(self, name: str, content: bytes, path: str) -> bool:
        """Returns whether the file is new. `path` says where it comes from."""
        if name in self.files:
            if self.files[name] != content:
                raise UsageError(f"the job has two different files named {name}; rename {path}")
            return False
        self.files[name] = content
        if sum(map(len, set(self.files.values()))) > BUNDLE_BYTES_MAX:
            raise UsageError(f"with {path}, the job's files exceed {BUNDLE_BYTES_MAX >> 20} MiB. Install large "
                             "packages on the workers, and import them from a small file.")
        return True

    def _add_sources(self, root: Path, paths: Iterable[Path], search: list[Path]) -> None:
        """Adds the files, and the modules in the directories `search` that they import."""
        for path in paths:
            name = path.relative_to(root).as_posix()
            self._roots.add(_absolute(root))
            if "/" in name and "." not in (stem := name.removesuffix(".py")):
                self._package_modules[_absolute(path)] = stem.removesuffix("/__init__").replace("/", ".")
            if not self._add(path, name) or not search or path.is_relative_to(Path(__file__).parent):
                continue
            try:
                imports = set(_imports_of(ast.parse(self.files[name])))
            except (SyntaxError, ValueError):
                continue  # The task reports the error if it imports this file.
            self._imported |= imports
            for imported in sorted(imports - sys.stdlib_module_names):
                for directory in search:
                    if sources := _sources_of(directory, imported):
                        self._add_sources(directory, sources, search)
                        break

    def add_package(self, root: Path, top: str) -> None:
        """Adds the top-level module or package `top` from `root`, and the local modules that it imports."""
        self._add_sources(root, _sources_of(root, top), [root, *_local_roots()])

    def add_module(self, module: str) -> str | None:
        """Returns the module's file name in the bundle, or None if the workers must have the module themselves."""
        top = module.partition(".")[0]
        candidates = [(root, _local_roots()) for root in _local_roots()]
        if top not in sys.stdlib_module_names and (spec := importlib.util.find_spec(top)):
            # An installed package is sent without its dependencies, and only if it is pure Python.
            places = [Path(place) for place in spec.submodule_search_locations or [spec.origin or ""]]
            candidates += [(place.parent, []) for place in places if not any(place.rglob("*.so"))]
        for root, search in candidates:
            for name in (f"{module.replace('.', '/')}/__init__.py", f"{module.replace('.', '/')}.py"):
                if (root / name).is_file():
                    self._add_sources(root, _sources_of(root, top), search)
                    return name
        return None

    def add_entry_point(self, text: str) -> str:
        """Adds the code of `MODULE:FUNC` or `FILE.py:FUNC`. Returns the entry point as a task must load it."""
        source, _, function = text.rpartition(":")
        if not source or not all(part.isidentifier() for part in function.split(".")):
            raise UsageError(f"{text!r} is not an entry point; expected MODULE:FUNC or FILE.py:FUNC")
        name: str | None
        if source.endswith(".py"):
            path = Path(source).expanduser().absolute()
            source = name = path.name
            self._add_sources(path.parent, [path], [path.parent, *_local_roots()])
            if root := _package_root(_absolute(path)):
                package = _sources_of(root, _absolute(path).relative_to(root).parts[0])
                self._add_sources(root, package, [root, *_local_roots()])
        elif "/" in source or not all(source.split(".")):
            raise UsageError(f"{source!r} is neither a module name nor a .py file")
        else:
            name = self.add_module(source)
            if name == f"{source}.py":
                source = name  # Loading it as a file also works if a standard module has the same name.
        if name in self.files:
            try:
                ast.parse(self.files[name], name)
            except (SyntaxError, ValueError) as error:
                raise UsageError(f"cannot parse {name}: {error}") from None
        return f"{source}:{function}"

    def add_entry_points(self, texts: Iterable[str]) -> list[str]:
        """Like add_entry_point(), but a file whose package is in the bundle is loaded as a module of that package.

        Its relative imports need this, and a second copy of the module would have classes that compare unequal.
        """
        entry_points = []
        for text, entry_point in [(text, self.add_entry_point(text)) for text in texts]:
            source, _, function = text.rpartition(":")
            path = _absolute(source)
            module = self._package_modules.get(path) if source.endswith(".py") else None
            in_package = module and (path.stem not in self._imported or _package_root(path))
            entry_points.append(f"{module}:{function}" if in_package else entry_point)
        return entry_points

    def add_data_file(self, path: Path) -> None:
        """A relative path below the working directory is kept; any other file keeps only its name.

        The file also keeps its position relative to the sources that were added before.
        """
        self._add(path, path.name if path.is_absolute() or ".." in path.parts else path.as_posix())
        for root in sorted(self._roots):
            if _absolute(path).is_relative_to(root):
                self._add(path, _absolute(path).relative_to(root).as_posix())


def task_archive(files: Mapping[str, bytes], job: Mapping[str, object]) -> bytes:
    """Returns the ZIP archive that workers need: our code, the job's settings, and the user's files in `code/`."""
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for path in sorted((Path(__file__).parent / "task").glob("*.py")):
            archive.writestr(f"_sandstore_task/{path.name}", path.read_bytes())
        archive.writestr("launcher", Path(__file__).with_name("launcher.py").read_bytes())
        archive.writestr("job.json", json.dumps(job))
        archive.mkdir("code")
        for name, content in files.items():
            archive.writestr(f"code/{name}", content)
    return buffer.getvalue()
