"""Chooses changes at random. The choice depends only on the seed, never on timing."""
import itertools

from coherence.model import CLI, ROOT, S3, Change, User

NAMES = "a", "b", "c"  # Files and directories share them, so a name can change its type.
DEPTH_MAX = 3
ALL_PATHS = [path for depth in range(DEPTH_MAX + 1) for path in itertools.product(NAMES, repeat=depth)]
USERS = User(1000, 1000), User(1001, 1001)
OWNERS = ROOT, *USERS, User(0, 1000), User(1001, 1000)
# The owner can always read a file: nodes do not know what is open, and so never refuse its owner.
FILE_MODES = 0o644, 0o644, 0o664, 0o640, 0o600, 0o604
CLOSED_DIRECTORY_MODES = 0o700, 0o700, 0o750, 0o711, 0o744, 0o705
FILE_BYTES_MAX = 300_000
WEIGHTS = {"create": 5, "overwrite": 3, "patch": 2, "append": 4, "truncate": 3, "rename": 5, "link": 2, "unlink": 3,
           "mkdir": 3, "rmdir": 2, "chmod": 6, "chown": 2}
CONTENT_KINDS = "append", "append", "append", "append", "overwrite", "patch", "truncate"
PERMISSION_KINDS = "chmod", "chmod", "chmod", "chown"
NO_ZEROS = b"\1" + bytes(range(1, 256))  # So a zero that a read makes up matches no written byte.


class Planner:
    def __init__(self, random, mounts):
        self.random, self.mounts = random, mounts

    def burst(self, tree):
        """Changes that follow each other without a pause. Some bursts stay with one file or directory."""
        only, kinds = self.random.choice(tree.paths()), None
        if tree.at(only).is_directory:
            kinds = PERMISSION_KINDS if self.random.random() < 0.15 else None
        elif self.random.random() < 0.65:
            kinds = self.random.choice([CONTENT_KINDS, CONTENT_KINDS, CONTENT_KINDS + 2 * PERMISSION_KINDS])
        changes, count = [], self.random.randint(4, 10) if kinds else self.random.randint(1, 5)
        while len(changes) < count:
            if kinds:
                kind, path = self.random.choice(kinds), only
            else:
                kind, = self.random.choices(list(WEIGHTS), WEIGHTS.values())
                path = self._path(tree, kind)
            if path is not None and (change := self._change(tree, kind, path)):
                changes.append(change)
                tree = tree.steps(change)[-1]
        return changes

    def _path(self, tree, kind):
        if kind in ("create", "mkdir"):
            fitting = [path for path in self._places(tree) if not tree.at(path)
                       and len(path) + (kind == "mkdir") <= DEPTH_MAX]
        elif kind == "rmdir":
            fitting = [path for path in tree.paths()[1:] if tree.at(path).entries == {}]
        elif kind == "rename":
            fitting = tree.paths()[1:]
        else:
            wants_directory = kind in ("chmod", "chown") and self.random.random() < 0.6
            fitting = [path for path in tree.paths() if tree.at(path).is_directory == wants_directory]
            closed = [path for path in fitting if tree.at(path).mode in CLOSED_DIRECTORY_MODES]
            if kind == "chmod" and closed and self.random.random() < 0.7:  # Or users would soon see nothing.
                fitting = closed
        return self.random.choice(fitting) if fitting else None

    @staticmethod
    def _places(tree):
        return [path for path in ALL_PATHS[1:] if (parent := tree.at(path[:-1])) and parent.is_directory]

    def _change(self, tree, kind, path):
        inode, argument = tree.at(path), None
        if kind in ("create", "overwrite", "patch", "append"):
            argument = self.random.randbytes(self._size()).translate(NO_ZEROS)
            if kind == "append" and len(inode.content + argument) > FILE_BYTES_MAX:
                return None
        elif kind == "truncate":
            argument = self.random.choice([0, self.random.randint(0, len(inode.content)), self._size()])
        elif kind == "chmod" and inode.is_directory:
            argument = self.random.choice(CLOSED_DIRECTORY_MODES) if inode.mode == 0o755 else 0o755
        elif kind == "chmod":
            argument = self.random.choice(FILE_MODES)
        elif kind == "chown":
            argument = self.random.choice(OWNERS)
        elif kind in ("rename", "link"):
            targets = [new for new in self._places(tree) if self._is_target(tree, kind, path, new)]
            if not targets:
                return None
            argument = self.random.choice(targets)
        return Change(self.random.choice(self._clients(tree, kind, path, argument)), kind, path, argument)

    def _size(self):
        """Within a page, around the size of a page and of inline data, and beyond one request of the kernel."""
        low, high = self.random.choices([(1, 100), (4096, 4096), (2000, 12_000), (130_000, 200_000)], [10, 1, 6, 1])[0]
        return self.random.randint(low, high)

    @staticmethod
    def _is_target(tree, kind, path, new):
        source, replaced = tree.at(path), tree.at(new)
        if replaced and (kind == "link" or tree.find(new) == tree.find(path) or replaced.entries
                         or replaced.is_directory != source.is_directory):
            return False
        return new[:len(path)] != path and len(new) + max(map(len, tree.paths(path))) - len(path) <= DEPTH_MAX

    def _clients(self, tree, kind, path, argument):
        clients = 2 * self.mounts
        # `fs mv` would move its source into an existing directory.
        onto_directory = kind == "rename" and tree.at(argument) and tree.at(argument).is_directory
        if kind not in ("append", "patch") and not onto_directory:
            clients.append(CLI)
        # Deleting a directory's last object would remove the directory too.
        if kind in ("create", "overwrite") or kind == "unlink" and any(
                name != path[-1] and not tree.inodes[number].is_directory
                for name, number in tree.at(path[:-1]).entries.items()):
            clients.append(S3)
        return clients
