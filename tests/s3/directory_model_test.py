"""Random operations on a directory bucket, through S3 and through a mount. After each, both views must equal a model.

SANDSTORE_TEST_SEED and SANDSTORE_TEST_OPERATIONS choose the sequence and its length.
"""
import os
import pathlib
import random
import unittest

from s3_kit import InDirectory, OnOneCluster, quote

# isort: split
import harness
from mount_test import MountTest, can_mount

SEED = int(os.environ.get("SANDSTORE_TEST_SEED", "1"))
OPERATIONS = int(os.environ.get("SANDSTORE_TEST_OPERATIONS", "150"))
NAMES = "a", "a-", "a.b", "a0", "é"  # As directories, they sort in another order than as files.


def parents(key):
    return [key[:end + 1] for end in range(len(key) - 1) if key[end] == "/"]


class Model:
    def __init__(self):
        self.files = {}  # Key -> content.
        self.directories = {}  # Key with its slash -> "implicit", "put" or "mkdir".

    def is_empty(self, directory):
        return not any(directory in parents(key) for key in [*self.files, *self.directories])

    def has_files(self, directory):
        return any(key.startswith(directory) for key in self.files)

    def objects(self):
        return self.files | {key: b"" for key, kind in self.directories.items() if kind == "put" or self.is_empty(key)}

    def is_blocked(self, key):
        return f"{key}/" in self.directories or any(above[:-1] in self.files for above in parents(f"{key}x"))

    def add(self, key, content, kind):
        for above in parents(key):
            self.directories.setdefault(above, kind)
        if key.endswith("/"):
            self.directories[key] = "put"
        else:
            self.files[key] = content

    def delete(self, key):
        if key not in self.objects():
            return
        if self.files.pop(key, None) is None:
            self.directories[key] = "implicit"
        for above in reversed(parents(f"{key}x")):
            tree = [other for other in self.directories if other.startswith(above)]
            if self.has_files(above) or any(self.directories[other] == "put" for other in tree):
                return
            for other in tree:
                del self.directories[other]

    def rename(self, source, target):
        for known in self.files, self.directories:
            for key in [key for key in known if key == source or key.startswith(f"{source}/")]:
                known[target + key.removeprefix(source)] = known.pop(key)

    def listing(self, prefix, delimiter):
        def rolled_up(key):
            end = key.find(delimiter, len(prefix)) if delimiter else -1
            return key if end < 0 else key[:end + len(delimiter)]
        shows_empty = delimiter or not self.has_files(prefix[:prefix.rfind("/") + 1])
        return sorted({rolled_up(key) for key in self.objects() if key.startswith(prefix)
                       and (shows_empty or key == prefix or self.directories.get(key, "put") == "put")})


@unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
class TwoViews(InDirectory, OnOneCluster):
    def new_key(self):
        return "/".join(self.random.choices(NAMES, k=self.random.randint(1, 3)))

    def new_content(self):
        return self.random.randbytes(self.random.choice((0, 5, 5, 4000, 9000, 150_000)))

    def any(self, keys):
        return self.random.choice(sorted(keys)) if keys else None

    # --- Through S3

    def stored(self, key, content, answer):
        self.expect("409 PathConflict" if self.model.is_blocked(key) else "200", answer)
        if answer.status == 200:
            self.model.add(key, content, "implicit")

    def put(self):
        key, content = self.new_key(), self.new_content()
        self.stored(key, content, self.s3.ask("PUT", f"{self.bucket}/{key}", None, content))

    def put_directory(self):
        key = f"{self.new_key()}/"
        self.stored(key, b"", self.s3.ask("PUT", f"{self.bucket}/{key}"))

    def put_if_match(self):
        if key := self.any(self.model.files):
            path, content = f"{self.bucket}/{key}", self.random.randbytes(8)
            etag = self.other.ok("HEAD", path).headers["etag"]
            self.stored(key, content, self.s3.ask("PUT", path, None, content, if_match=etag))
            self.expect("412 PreconditionFailed", self.s3.ask("PUT", path, if_match=etag))

    def upload(self):
        key, content = self.new_key(), self.new_content()
        if not self.model.is_blocked(key):
            path = f"{self.bucket}/{key}"
            self.stored(key, content, self.other.complete(path, *self.s3.begin_upload(path, [content])))

    def copy(self):
        if source := self.any(self.model.files):
            key = self.new_key()
            self.stored(key, self.model.files[source], self.s3.ask(
                "PUT", f"{self.bucket}/{key}", x_amz_copy_source=quote(f"{self.bucket}/{source}", "/"),
                x_amz_metadata_directive="REPLACE"))

    def delete(self):
        key = self.any({*self.model.files, *self.model.directories, self.new_key()})
        self.s3.ok("DELETE", f"{self.bucket}/{key}")
        self.model.delete(key)

    # --- Through the mount

    def write(self):
        key, content = self.new_key(), self.new_content()
        if not self.model.is_blocked(key):
            (self.top / key).parent.mkdir(parents=True, exist_ok=True)
            (self.top / key).write_bytes(content)
            self.model.add(key, content, "mkdir")

    def write_in_place(self):
        """It sets the old times again, so they do not reveal the write."""
        if key := self.any(self.model.files):
            old, path, patch = self.model.files[key], self.top / key, self.random.randbytes(3)
            offset, before = self.random.choice((0, len(old), len(old) + 5000)), path.stat()
            with open(path, "r+b") as file:
                os.pwrite(file.fileno(), patch, offset)
            os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
            self.model.files[key] = old[:offset].ljust(offset, b"\0") + patch + old[offset + 3:]

    def truncate(self):
        if key := self.any(self.model.files):
            size = self.random.choice((0, 5, 9000))
            os.truncate(self.top / key, size)
            self.model.files[key] = self.model.files[key][:size].ljust(size, b"\0")

    def unlink(self):
        if key := self.any(self.model.files):
            (self.top / key).unlink()
            del self.model.files[key]

    def rename(self):
        source = self.any([*self.model.files, *self.model.directories])
        target = self.any(["", *self.model.directories]) + self.random.choice(NAMES)
        if source and not (target.startswith(source) or self.model.is_blocked(target) or target in self.model.files):
            (self.top / source).rename(self.top / target)
            self.model.rename(source.rstrip("/"), target)

    # --- Comparing

    def compare(self):
        objects, page = self.model.objects(), self.other.get(self.bucket)
        keys = self.model.listing("", "")
        self.assertEqual(page.all("Contents/Key"), keys)
        for key, etag in zip(keys, page.all("Contents/ETag"), strict=True):
            if (key, etag) not in self.seen:
                found = self.other.get(f"{self.bucket}/{key}")
                self.assertEqual(found.headers["etag"], etag)
                self.assertTrue(key.endswith("/") or (self.top / key).read_bytes() == found.body, key)
                self.seen[key, etag] = found.body
            self.assertTrue(self.seen[key, etag] == objects[key], f"{key} with the ETag {etag} has other content")
        mounted = [str(path.relative_to(self.top)) + "/" * path.is_dir() for path in self.top.rglob("*")]
        self.assertEqual(sorted(mounted), sorted([*self.model.files, *self.model.directories]))
        key = self.new_key() + self.random.choice(("", "/"))
        self.expect("200" if key in objects else "404", self.other.ask("HEAD", f"{self.bucket}/{key}"))
        self.assertEqual(self.other.keys(self.bucket, start_after=key), [one for one in keys if one > key])
        prefix, delimiter = key[:self.random.randrange(5)], self.random.choice(("", "/", "/", "-", "/a"))
        listed = self.other.keys(self.bucket, prefix=prefix, delimiter=delimiter, max_keys=self.random.choice((1, 4)))
        self.assertEqual(listed, self.model.listing(prefix, delimiter), (prefix, delimiter))

    def test_both_views_equal_the_model(self):
        self.top = pathlib.Path(MountTest.mount(self, self.nodes), self.bucket)
        self.random, self.model, self.seen = random.Random(SEED), Model(), {}
        operations = [self.put, self.put_directory, self.put_if_match, self.upload, self.copy, *[self.delete] * 5,
                      self.write, self.write_in_place, self.truncate, self.unlink, self.rename]
        for number in range(OPERATIONS):
            operation = self.random.choice(operations)
            try:
                operation()
                self.compare()
            except (AssertionError, OSError) as error:
                raise AssertionError(f"SANDSTORE_TEST_SEED={SEED}, step {number}: {operation.__name__}") from error
        self.nodes.await_equal_state()


if __name__ == "__main__":
    harness.main()
