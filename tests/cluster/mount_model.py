#!/usr/bin/env python3
"""Random operations on two directories, a mounted one and one of this machine's own file system: both must answer the
same and end up the same. Files with few names, so that operations meet; three users; files that stay open while their
names change.

    mount_model.py PLAIN MOUNTED [--operations 100000] [--seed N] [--workers 4]

A difference is shrunk to the shortest sequence that shows it, which is printed, and the exit status is 1. As root."""
import argparse
import ctypes
import errno
import multiprocessing
import os
import random
import shutil
import stat
import sys

NAMES = ["a", "b", "c", "d"]
USERS = [(0, 0), (1001, 1001), (1002, 1002)]
GROUPS = {0: [0], 1001: [1001, 1003], 1002: [1002, 1003]}
SLOTS = 4
FILE_BYTES = 40_000
LIBC = ctypes.CDLL(None, use_errno=True)
PUNCH, KEEP_SIZE, ZERO = 2, 1, 16


def call(function, *arguments):
    if function(*arguments) != 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))


class Side:
    """One of the two directories, with the files that are open in it."""

    def __init__(self, place):
        self.place = place
        self.root = os.path.join(place, "root")  # Links that lead out of it find nothing there.
        self.slots = [None] * SLOTS
        os.makedirs(self.root)
        os.chmod(self.root, 0o777)

    def path(self, name):
        return os.path.join(self.root, name) if name else self.root

    def close(self):
        for slot in self.slots:
            if slot is not None:
                os.close(slot)
        self.slots = [None] * SLOTS

    def do(self, operation):
        """What came of it, so that two sides can be compared: ("ok", value) or ("error", name)."""
        user, name, *arguments = operation
        if user != 0:
            os.setgroups(GROUPS[user])
            os.setegid(user)
            os.seteuid(user)
        try:
            return "ok", getattr(self, name)(*arguments)
        except OSError as error:
            return "error", errno.errorcode.get(error.errno, error.errno)
        finally:
            if user != 0:
                os.seteuid(0)
                os.setegid(0)
                os.setgroups([0])

    # --- Names
    def mkdir(self, path, mode):
        os.mkdir(self.path(path), mode)

    def rmdir(self, path):
        os.rmdir(self.path(path))

    def unlink(self, path):
        os.unlink(self.path(path))

    def rename(self, old, new):
        os.rename(self.path(old), self.path(new))

    def rename_with(self, old, new, flags):
        call(LIBC.renameat2, -100, self.path(old).encode(), -100, self.path(new).encode(), flags)

    def link(self, old, new):
        os.link(self.path(old), self.path(new), follow_symlinks=False)

    def symlink(self, target, path):
        os.symlink(target, self.path(path))

    def mkfifo(self, path, mode):
        os.mkfifo(self.path(path), mode)

    def readlink(self, path):
        return os.readlink(self.path(path))

    def listdir(self, path):
        return sorted(os.listdir(self.path(path)))

    # --- Attributes
    def stat(self, path, follow=True):
        return self.described(os.stat(self.path(path), follow_symlinks=follow))

    def lstat(self, path):
        return self.stat(path, False)

    @staticmethod
    def described(found):
        size = None if stat.S_ISDIR(found.st_mode) else found.st_size
        # A time that somebody set; others are those of two moments. When a file was read a mount does not always hear.
        time = found.st_mtime_ns if found.st_mtime_ns < 10 ** 18 else None
        return (oct(found.st_mode), found.st_nlink, found.st_uid, found.st_gid, size, time)

    def chmod(self, path, mode):
        os.chmod(self.path(path), mode)

    def chown(self, path, user, group):
        os.chown(self.path(path), user, group, follow_symlinks=False)

    def utime(self, path, access_ns, modify_ns):
        os.utime(self.path(path), ns=(access_ns, modify_ns))

    def truncate(self, path, size):
        os.truncate(self.path(path), size)

    def access(self, path, mode):
        return os.access(self.path(path), mode, effective_ids=True)

    def setxattr(self, path, name, value, flags):
        os.setxattr(self.path(path), name, value, flags)

    def getxattr(self, path, name):
        return os.getxattr(self.path(path), name)

    def removexattr(self, path, name):
        os.removexattr(self.path(path), name)

    def listxattr(self, path):
        return sorted(name for name in os.listxattr(self.path(path)) if name.startswith("user."))

    # --- Open files
    def open(self, slot, path, flags, mode):
        file = os.open(self.path(path), flags | os.O_CLOEXEC | os.O_NONBLOCK, mode)
        kind = stat.S_IFMT(os.fstat(file).st_mode)
        if kind != stat.S_IFREG:  # A directory that is removed while it is open is gone in a mount.
            os.close(file)
            return kind
        if self.slots[slot] is not None:
            os.close(self.slots[slot])
        self.slots[slot] = file
        return None

    def file(self, slot):
        if self.slots[slot] is None:
            raise OSError(errno.EBADF, "nothing is open there")
        return self.slots[slot]

    def close_slot(self, slot):
        file, self.slots[slot] = self.file(slot), None
        os.close(file)

    def write(self, slot, text):
        return os.write(self.file(slot), text)

    def pwrite(self, slot, text, offset):
        return os.pwrite(self.file(slot), text, offset)

    def read(self, slot, length):
        return os.read(self.file(slot), length)

    def pread(self, slot, length, offset):
        return os.pread(self.file(slot), length, offset)

    def seek(self, slot, offset, whence):
        return os.lseek(self.file(slot), offset, whence)

    def ftruncate(self, slot, size):
        os.ftruncate(self.file(slot), size)

    def fsync(self, slot):
        os.fsync(self.file(slot))

    def fchmod(self, slot, mode):
        os.fchmod(self.file(slot), mode)

    def fchown(self, slot, user, group):
        os.fchown(self.file(slot), user, group)

    def futime(self, slot, access_ns, modify_ns):
        os.utime(self.file(slot), ns=(access_ns, modify_ns))

    def fstat(self, slot):
        return self.described(os.fstat(self.file(slot)))

    def fallocate(self, slot, mode, offset, length):
        call(LIBC.fallocate, self.file(slot), mode, ctypes.c_long(offset), ctypes.c_long(length))

    def whole(self, path):
        file = os.open(self.path(path), os.O_RDONLY | os.O_NONBLOCK)
        try:
            return "fifo" if stat.S_ISFIFO(os.fstat(file).st_mode) else os.read(file, 2 * FILE_BYTES)
        finally:
            os.close(file)

    def tree(self):
        """All that is there, for the comparison at the end."""
        found = {}
        for folder, folders, files in os.walk(self.root):
            for name in folders + files:
                path = os.path.relpath(os.path.join(folder, name), self.root)
                found[path] = self.stat(path, False)
                if stat.S_ISREG(os.lstat(self.path(path)).st_mode):
                    found[path] += (hash(self.whole(path)),)
        return found


class Choice:
    """The next operation, from a seed."""

    def __init__(self, seed):
        self.random = random.Random(seed)

    def path(self):
        parts = [self.random.choice(NAMES) for _ in range(self.random.choice([1, 1, 1, 2, 2, 3]))]
        return "/".join(parts) + ("/" if self.random.random() < 0.02 else "")

    def mode(self):
        return self.random.choice([0o777, 0o755, 0o700, 0o644, 0o600, 0o640, 0o664, 0o1777, 0o2775, 0o2755, 0o4755, 0])

    def text(self):
        return bytes([self.random.randrange(97, 123)]) * self.random.choice([1, 10, 100, 4096, 5000, 20_000])

    def flags(self):
        flags = self.random.choice([os.O_RDONLY, os.O_RDWR, os.O_RDWR, os.O_WRONLY])
        for flag, share in ((os.O_CREAT, 0.6), (os.O_EXCL, 0.15), (os.O_TRUNC, 0.2), (os.O_APPEND, 0.2)):
            flags |= flag if self.random.random() < share else 0
        return flags

    def next(self):
        pick = self.random
        user = pick.choice([0, 0, 0, 1001, 1002])
        slot, offset = pick.randrange(SLOTS), pick.choice([0, 1, 100, 4096, 10_000, FILE_BYTES])
        name = pick.choice(["user.a", "user.b"])
        kinds = [
            (6, lambda: ("mkdir", self.path(), self.mode())),
            (3, lambda: ("rmdir", self.path())),
            (7, lambda: ("unlink", self.path())),
            (7, lambda: ("rename", self.path(), self.path())),
            (3, lambda: ("rename_with", self.path(), self.path(), pick.choice([1, 2]))),
            (4, lambda: ("link", self.path(), self.path())),
            (3, lambda: ("symlink", pick.choice([self.path(), "../" + self.path(), "."]), self.path())),
            (1, lambda: ("mkfifo", self.path(), self.mode())),
            (2, lambda: ("readlink", self.path())),
            (4, lambda: ("listdir", pick.choice(["", self.path()]))),
            (8, lambda: (pick.choice(["stat", "lstat"]), self.path())),
            (4, lambda: ("chmod", self.path(), self.mode())),
            (3, lambda: ("chown", self.path(), pick.choice([-1, 0, 1001, 1002]), pick.choice([-1, 0, 1001, 1003]))),
            (2, lambda: ("utime", self.path(), pick.randrange(10 ** 17), pick.randrange(10 ** 17))),
            (3, lambda: ("fchmod", slot, self.mode())),
            (3, lambda: ("fchown", slot, pick.choice([-1, 0, 1001, 1002]), pick.choice([-1, 0, 1001, 1003]))),
            (3, lambda: ("futime", slot, pick.randrange(10 ** 17), pick.randrange(10 ** 17))),
            (3, lambda: ("truncate", self.path(), offset)),
            (2, lambda: ("access", self.path(), pick.randrange(8))),
            (2, lambda: ("setxattr", self.path(), name, self.text()[:100], pick.choice([0, 0, 1, 2]))),
            (2, lambda: ("getxattr", self.path(), name)),
            (1, lambda: ("removexattr", self.path(), name)),
            (1, lambda: ("listxattr", self.path())),
            (12, lambda: ("open", slot, self.path(), self.flags(), self.mode())),
            (4, lambda: ("close_slot", slot)),
            (8, lambda: ("write", slot, self.text())),
            (8, lambda: ("pwrite", slot, self.text(), offset)),
            (6, lambda: ("read", slot, pick.choice([1, 5000, 50_000]))),
            (6, lambda: ("pread", slot, pick.choice([1, 5000, 50_000]), offset)),
            (2, lambda: ("seek", slot, offset, pick.choice([os.SEEK_SET, os.SEEK_END]))),
            (3, lambda: ("ftruncate", slot, offset)),
            (2, lambda: ("fsync", slot)),
            (4, lambda: ("fstat", slot)),
            (2, lambda: ("fallocate", slot, pick.choice([0, KEEP_SIZE, PUNCH | KEEP_SIZE, ZERO, ZERO | KEEP_SIZE]),
                         offset, pick.choice([1, 4096, 20_000]))),
            (3, lambda: ("whole", self.path())),
        ]
        make = pick.choices([kind[1] for kind in kinds], [kind[0] for kind in kinds])[0]
        return (user, *make())


def replay(plain, mounted, operations):
    """Runs them in new directories; gives the first difference as (number, operation, plain, mounted), or None."""
    sides = [Side(plain), Side(mounted)]
    try:
        for number, operation in enumerate(operations):
            results = [side.do(operation) for side in sides]
            if results[0] != results[1]:
                return number, operation, *results
        trees = [side.tree() for side in sides]
        for path in sorted(trees[0].keys() | trees[1].keys()):
            if trees[0].get(path) != trees[1].get(path):
                return len(operations), ("in the end", path), trees[0].get(path), trees[1].get(path)
        return None
    finally:
        for side in sides:
            side.close()
            shutil.rmtree(side.place, ignore_errors=True)


def shrink(plain, mounted, operations):
    """Leaves out what is not needed for a difference, in portions that become smaller."""
    portion = len(operations) // 2
    while portion >= 1:
        at = 0
        while at < len(operations):
            fewer = operations[:at] + operations[at + portion:]
            if replay(plain, mounted, fewer):
                operations = fewer
            else:
                at += portion
        portion //= 2
    return operations


def short(value):
    if isinstance(value, tuple):
        return "(" + ", ".join(short(part) for part in value) + ")"
    if isinstance(value, bytes) and len(value) > 10 and value == value[:1] * len(value):
        return f"{value[:1]!r} * {len(value)}"
    text = repr(value)
    return text if len(text) < 200 else f"{text[:200]}... ({len(text)})"


def work(plain, mounted, seed, count, batch=400):
    os.umask(0o022)
    for number in range(0, count, batch):
        choice = Choice(f"{seed}/{number}")
        operations = [choice.next() for _ in range(min(batch, count - number))]
        if not replay(plain, mounted, operations):
            continue
        operations = shrink(plain, mounted, operations)
        difference = replay(plain, mounted, operations)
        lines = [f"seed {seed}, operations from {number} on: a difference"]
        lines += [f"  {short(operation)}" for operation in operations]
        if difference:
            lines += [f"at {short(difference[1])}", f"  plain:   {short(difference[2])}",
                      f"  mounted: {short(difference[3])}"]
        return "\n".join(lines)
    return None


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("plain")
    parser.add_argument("mounted")
    parser.add_argument("--operations", type=int, default=100_000)
    parser.add_argument("--seed", type=int, default=random.randrange(2 ** 32))
    parser.add_argument("--workers", type=int, default=4)
    options = parser.parse_args()
    os.umask(0)
    each = options.operations // options.workers
    tasks = [(os.path.join(options.plain, f"worker-{worker}"), os.path.join(options.mounted, f"worker-{worker}"),
              options.seed + worker, each) for worker in range(options.workers)]
    with multiprocessing.get_context("fork").Pool(options.workers) as pool:
        found = [difference for difference in pool.starmap(work, tasks) if difference]
    for difference in found:
        print(difference)
    if not found:
        print(f"{each * options.workers} operations, seed {options.seed}: no difference")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
