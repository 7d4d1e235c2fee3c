"""A directory tree in memory, and what each change does to it. A path is a tuple of names, and () is the top."""
from typing import NamedTuple

TOP = 0  # The inode number of the top directory.
READ, SEARCH = 4, 1
CLI, S3 = "cli", "s3"  # Every other client is the name of a mount.


class User(NamedTuple):
    uid: int
    gid: int


ROOT = User(0, 0)


class Inode(NamedTuple):
    mode: int
    owner: User = ROOT
    content: bytes | None = None  # None for a directory.
    entries: dict | None = None  # Name -> inode number. None for a file.
    removed_from: int | None = None  # The directory that had its last name.

    @property
    def is_directory(self):
        return self.entries is not None

    def permits(self, user, wanted):
        shift = 6 if user.uid == self.owner.uid else 3 if user.gid == self.owner.gid else 0
        return user.uid == 0 or (self.mode >> shift) & wanted == wanted


class Change(NamedTuple):
    client: str
    kind: str  # Names a method of Tree, and one of each changer.
    path: tuple
    argument: object = None  # Bytes, a size, a mode, a User or the new path.

    def __str__(self):
        if isinstance(self.argument, bytes):
            shown = f"{len(self.argument)} bytes"
        elif self.kind in ("rename", "link"):
            shown = show_path(self.argument)
        elif self.kind == "chown":
            shown = "{}:{}".format(*self.argument)
        else:
            shown = f"{self.argument:o}" if self.kind == "chmod" else "" if self.argument is None else self.argument
        return f"{self.client}: {self.kind} {show_path(self.path)} {shown}".rstrip()


def show_path(path):
    return "/".join(path) or "."


class Tree:
    """Immutable. Removed inodes stay, because programs can have them open."""

    def __init__(self, inodes=None):
        self.inodes = inodes or {TOP: Inode(0o755, entries={})}

    def find(self, path):
        """The inode number, or None."""
        number = TOP
        for name in path:
            if (number := (self.inodes[number].entries or {}).get(name)) is None:
                break
        return number

    def at(self, path):
        return self.inodes.get(self.find(path))

    def paths(self, top=()):
        """`top` and everything below it."""
        return [top, *(path for name in sorted(self.at(top).entries or ()) for path in self.paths((*top, name)))]

    def parents(self, number):
        """One directory for each name of the inode."""
        return [parent for parent, inode in self.inodes.items() if inode.entries
                for child in inode.entries.values() if child == number]

    def reaches(self, user, number):
        """Whether the user may search all directories above one of the inode's names, or above its last one."""
        return number == TOP or any(self.inodes[parent].permits(user, SEARCH) and self.reaches(user, parent)
                                    for parent in self.parents(number) or [self.inodes[number].removed_from])

    def without_removed(self):
        return Tree({number: inode for number, inode in self.inodes.items() if inode.removed_from is None})

    def steps(self, change):
        """The states through which the change leads. Only a mount's open and write are two steps."""
        arguments = (change.path,) if change.argument is None else (change.path, change.argument)
        if change.client == S3 and change.kind in ("create", "overwrite"):
            return [self.put_object(*arguments)]
        last = getattr(self, change.kind)(*arguments)
        if change.client != CLI and change.kind in ("create", "overwrite"):
            return [last.truncate(change.path, 0), last]
        return [last]

    def create(self, path, content):
        return self._add(path, Inode(0o644, content=content))

    def put_object(self, path, content):
        """Makes a new inode, with the mode and owner of the replaced file, or with the owner of the directory."""
        old = self.at(path)
        return self._add(path, Inode(old.mode if old else 0o644, (old or self.at(path[:-1])).owner, content))

    def overwrite(self, path, content):
        return self._update(self.find(path), content=content)

    def patch(self, path, start):
        """Overwrites the start of the file without truncating it."""
        return self.overwrite(path, start + self.at(path).content[len(start):])

    def append(self, path, tail):
        return self.overwrite(path, self.at(path).content + tail)

    def truncate(self, path, size):
        return self.overwrite(path, self.at(path).content[:size].ljust(size, b"\0"))

    def chmod(self, path, mode):
        return self._update(self.find(path), mode=mode)

    def chown(self, path, owner):
        return self._update(self.find(path), owner=owner)

    def mkdir(self, path):
        return self._add(path, Inode(0o755, entries={}))

    def link(self, path, new_path):
        return self._set_name(new_path, self.find(path))

    def rename(self, path, new_path):
        return self.link(path, new_path).unlink(path)

    def unlink(self, path):
        return self._set_name(path, None)

    rmdir = unlink

    def _update(self, number, **fields):
        return Tree({**self.inodes, number: self.inodes[number]._replace(**fields)})

    def _add(self, path, inode):
        number = max(self.inodes) + 1
        return Tree({**self.inodes, number: inode})._set_name(path, number)

    def _set_name(self, path, number):
        parent, old = self.find(path[:-1]), self.find(path)
        entries = {**self.inodes[parent].entries, path[-1]: number}
        tree = self._update(parent, entries={name: child for name, child in entries.items() if child is not None})
        return tree if old is None or tree.parents(old) else tree._update(old, removed_from=parent)
