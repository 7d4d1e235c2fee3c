"""Makes planned changes through a mount, the command line or a directory bucket. Each must succeed."""
import os
import time

from coherence.model import CLI, S3


def write(path, flags, content):
    descriptor = os.open(path, os.O_WRONLY | flags, 0o644)
    try:
        assert os.write(descriptor, content) == len(content), "a short write"
    finally:
        os.close(descriptor)


def through_mount(kind, path, argument):
    flags = {"create": os.O_CREAT, "overwrite": os.O_TRUNC, "patch": 0, "append": os.O_APPEND}
    if kind in flags:
        write(path, flags[kind], argument)
    elif kind == "chown":
        os.chown(path, *argument)
    elif kind in ("mkdir", "rmdir", "unlink"):
        getattr(os, kind)(path)
    else:
        getattr(os, kind)(path, argument)


def through_command_line(fs, kind, path, argument):
    if kind in ("create", "overwrite"):
        fs("put", "-", path, input=argument)
    elif kind == "truncate":
        fs("truncate", "-s", str(argument), path)
    elif kind == "chmod":
        fs("chmod", f"{argument:o}", path)
    elif kind == "chown":
        fs("chown", "{}:{}".format(*argument), path)
    elif kind in ("rename", "link"):
        fs("mv" if kind == "rename" else "ln", path, argument)
    else:
        fs(*{"mkdir": ["mkdir"], "rmdir": ["rm", "-r"], "unlink": ["rm"]}[kind], path)


def through_bucket(s3, kind, path, argument):
    if kind == "unlink":
        s3.ok("DELETE", path)
    else:
        s3.put(path, argument)


class Changer:
    """The only writer of one tree, so that the tree's changes have one order. It runs in a Worker."""

    def __init__(self, site, tree_name, clock):
        self.site, self.tree_name, self.clock = site, tree_name, clock

    def change_all(self, changes, s3_node):
        """`changes` pairs each change with the number of the state in which it ends."""
        os.umask(0o022)
        for change, state in changes:
            self.activity.value = str(change).encode()
            self.clock.begun = state
            try:
                self._change(change, s3_node)
            except (OSError, AssertionError) as error:
                raise AssertionError(f"{self.tree_name}: [{change}] failed: {error}") from None
            self.clock.completed = state
            time.sleep(0.003)  # Without it, hardly any call would begin and end between two changes.

    def _change(self, change, s3_node):
        def located(path):
            return "/".join([self.site.top_for(change.client), self.tree_name, *path])

        argument = located(change.argument) if change.kind in ("rename", "link") else change.argument
        words = change.kind, located(change.path), argument
        if change.client == CLI:
            through_command_line(self.site.fs, *words)
        elif change.client == S3:
            through_bucket(self.site.s3(s3_node), *words)
        else:
            through_mount(*words)
