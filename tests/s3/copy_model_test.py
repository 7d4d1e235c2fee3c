"""Runs every command of the copy engine over every pair of ends, on random trees, against a model.

Nothing unnamed changes, nothing is lost, exit status 0 means complete, and a dry run prints what the run then does.
Each trial has one hazard, chosen by SANDSTORE_TEST_SEED. With SANDSTORE_TEST_LONG, each has all hazards in turn.
The checks hold wherever a signal lands. They do not cover SIGKILL, failing nodes or empty directories.
"""
import contextlib
import fnmatch
import itertools
import os
import random
import re
import signal
import subprocess
import time
import unittest
from pathlib import Path

from tools_kit import ToolsTest

# isort: split
import harness
from mount_test import can_mount, unmount

SEED = int(os.environ.get("SANDSTORE_TEST_SEED", "1"))
# The root of each kind of address, and where the test finds its data.
STORES = {"./local/": "local", "./mount/": "mount", ":/lake/": "mount", "s3://lake/": "mount", "s3://plain/": "plain"}
LOCAL, CLUSTER, BUCKETS = list(STORES)[:2], [":/lake/"], list(STORES)[3:]
NAMES = ["a", "a.b", "d.x", ".env", "d/a", "d/.env", "d/d/a", "d/up/ü +", "up/a", "e/x.tmp"]
# For each --exclude, all names that it can mean.
PATTERNS = {".env": r"(^|/)\.env$", "up/": "(^|/)up/", "*.tmp,/a": r"\.tmp$|^a$", "d/a": "(^|/)d/a$"}
HAZARDS = ["none", "pattern", "overlap", "links", "dangling", "link out", "unreadable", "writer", "signal"]
UNPRIVILEGED = ["setpriv", "--bounding-set=-all", "--inh-caps=-all"]


def trials():
    everything = [pair for pair in itertools.product(STORES, STORES) if not set(pair) <= set(LOCAL)]
    with_bucket = [pair for pair in everything if set(pair) & set(BUCKETS) and CLUSTER[0] not in pair]
    for commands, pairs in [
            (["cp -r", "sync", "sync --delete", "mv -r"], everything),
            (["mv -r"], [("./mount/", "./mount/")]),
            (["s3 cp -r", "s3 sync --delete", "s3 mv -r"], with_bucket),
            (["fs sync -v --delete"], [*itertools.product(LOCAL, CLUSTER), *itertools.product(CLUSTER, LOCAL)]),
            (["fs cp -r"], [CLUSTER * 2]),
            (["migrate --overwrite"], itertools.product(BUCKETS, BUCKETS)),
            (["rm -r"], [(None, root) for root in STORES]),
            (["s3 rm -r"], [(None, root) for root in BUCKETS]),
            (["fs rm -r"], [(None, CLUSTER[0])])]:
        yield from itertools.product(commands, pairs)


def hazards_of(command, source, target):
    has_files = STORES.get(source, "plain") != "plain"
    has_links = has_files and source not in BUCKETS
    possible = {"overlap": STORES.get(source) == STORES[target] and command != "fs cp -r", "links": has_files,
                "dangling": has_links, "link out": STORES[target] != "plain", "writer": has_files,
                "unreadable": has_files and "./mount/" not in (source, target)}
    return [hazard for hazard in HAZARDS if possible.get(hazard, True)]


def below(world, top):
    return {path.removeprefix(top): content for path, content in world.items() if path.startswith(top)}


class Trial:
    """A world maps paths to the bytes of a file, or to the text of a symbolic link."""

    def __init__(self, test, number, command, roots, hazard):
        self.test, self.number, self.hazard = test, number, hazard
        self.random = random.Random(f"{SEED} {command} {roots} {hazard}")
        self.moves, self.deletes = "mv" in command, "--delete" in command or "rm" in command
        self.has_bucket = bool(set(roots) & set(BUCKETS))
        self.stores = {STORES[root] for root in roots if root}
        self.renames = self.moves and self.stores == {"mount"}
        tops = ("from/t", "to/t")
        if hazard == "overlap":
            tops = self.random.choice([("t", "t/d"), ("t/d", "t"), ("t", "t")])
        ends = list(zip(roots, tops, strict=True))
        self.source, self.target = (f"{STORES.get(root)}/{number}/{top}/" for root, top in ends)
        addresses = [f"{root}{number}/{top}" for root, top in ends if root]
        if command in ("fs cp -r", "fs rm -r"):
            addresses = [address[1:] for address in addresses]
        if command == "fs cp -r":
            addresses[1] = os.path.dirname(addresses[1])
        if "migrate" in command:
            addresses = ["--from", addresses[0], "--to", addresses[1]]
        self.words = command.split() + addresses
        self.spared = "^$"
        if hazard == "pattern":
            pattern, self.spared = self.random.choice(list(PATTERNS.items()))
            self.words.append(f"--exclude={pattern}")
            if command.startswith(("s3 cp", "migrate")):  # These read a pattern only as the AWS CLI does.
                self.spared = "|".join("^" + fnmatch.translate(each.lstrip("/")) for each in pattern.split(","))
        self.fill(roots)

    def write(self, path, content):
        if path.startswith("plain/"):
            self.test.s3.put(path, content)
            return
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        Path(path).write_bytes(content)
        os.utime(path, (1, int.from_bytes(content[:3])))  # Equal content has an equal time.

    def fill(self, roots):
        sources = {name: self.random.randbytes(8) for name in ["d/a", *self.random.sample(NAMES, 3)] if roots[0]}
        for name, content in sources.items():
            self.write(self.source + name, content)
        if not roots[0] or self.hazard != "none" or self.random.random() < 0.5:
            for name in self.random.sample(NAMES, 7 if self.hazard == "pattern" else 3):
                self.write(self.target + name, self.random.choice([self.random.randbytes(8), sources.get(name, b"")]))
        self.write(self.target[:-1] + "2/a", b"bystander")
        if self.hazard == "links":
            os.link(self.source + "d/a", self.source + "hard")
            if roots[0] not in BUCKETS:
                os.symlink("d/a", self.source + "soft")
        elif self.hazard == "dangling":
            os.symlink("unmounted/disk", self.source + "disk")
            self.write(self.target + self.random.choice(["disk", "disk/a"]), b"last copy")
            self.spared = "^disk"
        elif self.hazard == "link out":
            os.symlink("../t2", self.target + "out")
            if roots[0]:
                self.write(self.source + "out/a", b"intruder")
        elif self.hazard == "unreadable":
            if "mount" in self.stores:
                subprocess.run(["chown", "-R", "1000:1000", f"mount/{self.number}"], check=True)
            os.chmod(self.source + self.random.choice(["d", "d/a"]), 0)

    def world(self):
        found = {}
        if "plain" in self.stores:
            for key in self.test.s3.keys("plain", prefix=f"{self.number}/"):
                found[f"plain/{key}"] = self.test.s3.get(f"plain/{key}").body
        for store in self.stores - {"plain"}:
            for folder, directories, files in os.walk(f"{store}/{self.number}"):
                for path in (Path(folder, name) for name in directories + files):
                    if path.is_symlink():
                        found[str(path)] = os.readlink(path)
                    elif path.name in files:
                        found[str(path)] = path.read_bytes()
        return found

    def sandstore(self, *flags, meanwhile=lambda process: None):
        prefix, who = (UNPRIVILEGED, self.test.ada) if self.hazard == "unreadable" else ([], self.test.root)
        with harness.spawn([*prefix, harness.SANDSTORE, *self.words, *flags], env=self.test.environment(who),
                           stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
            meanwhile(process)
            output, errors = process.communicate(timeout=harness.PATIENCE_S)
        self.test.assertIn(process.returncode, (0, 1, 2, 128 + signal.SIGTERM, -signal.SIGTERM), errors)
        output = re.sub(r"\(dryrun\) |dry run: |would be | and verified", "", output)
        return process.returncode, sorted(output.splitlines()), errors

    def interrupt(self, process):
        time.sleep(self.random.uniform(0.005, 0.04))
        process.terminate()

    def run(self):
        test, before = self.test, self.world()
        if self.hazard == "writer":
            self.run_with_writer(before)
            return
        if self.hazard == "signal":
            status = self.sandstore(meanwhile=self.interrupt)[0]
            self.check(before, self.world(), status)
            return
        inode = os.stat(self.source + "d/a").st_ino if self.renames else None
        dry_status, announced, _ = self.sandstore("--dry-run")
        test.assertEqual(self.world(), before, "the dry run has changed something")
        status, printed, errors = self.sandstore()
        after = self.world()
        self.check(before, after, status)
        if self.hazard in ("none", "pattern", "links") and not re.search("may mean it|only regular files", errors):
            test.assertEqual(status, 0, errors)
        if self.renames and self.source + "d/a" not in after:
            test.assertEqual(os.stat(self.target + "d/a").st_ino, inode)
        if self.hazard in ("unreadable", "link out") and status != 0:
            return  # Only the attempt to read or write shows these.
        test.assertEqual(dry_status, status, errors)
        if self.has_bucket or "-v" in self.words:
            test.assertEqual(announced, printed)
        else:
            test.assertLessEqual(set(printed), set(announced))
        named = [line.rpartition(f"/{self.number}/")[2].rstrip("/") + "/" for line in announced]
        for path in before.keys() | after.keys():
            if path.startswith(self.target) and before.get(path) != after.get(path):
                test.assertTrue(f"{path.split('/', 2)[2]}/".startswith(tuple(named)), f"{path} is not in {announced}")

    def run_with_writer(self, before):
        source, copy = self.source + "d/a", self.target + "d/a"
        with open(source, "ab", buffering=0) as writer:
            status = self.sandstore(meanwhile=lambda process: writer.write(b"1"))[0]
            writer.write(b"2")
        after, first = self.world(), before[source]
        before[source] += b"12"
        if not self.moves and after.get(copy) in (first, first + b"1"):
            after[copy] = before[source]  # A copy may have any version.
        self.check(before, after, status)

    def check(self, before, after, status):
        test, sources = self.test, below(before, self.source)
        wanted = {name: sources.get(content) if isinstance(content, str) and self.has_bucket and not self.renames
                  else content for name, content in sources.items()}
        for path in before.keys() | after.keys():
            old, new = before.get(path), after.get(path)
            if old == new:
                continue
            is_source = path.startswith(self.source) and old is not None
            test.assertTrue(is_source or path.startswith(self.target), f"{path} was not named")
            name = path.removeprefix(self.source if is_source else self.target)
            test.assertFalse(old is not None and re.search(self.spared, name), f"{path} was not spared")
            if is_source:
                test.assertTrue(self.moves and new is None and after.get(self.target + name) == old, f"{path} is lost")
            elif new is not None:
                test.assertEqual(new, wanted.get(name), path)
            elif name != "out":  # A directory takes the place of this link.
                test.assertTrue(self.deletes and name not in sources, f"{path} was deleted")
        if status != 0:
            return
        for name, content in wanted.items():
            if not re.search(self.spared, name):
                test.assertEqual(after.get(self.target + name), content, f"{name} was not copied")
                test.assertEqual(self.source + name in after, not self.moves, name)
        for name in below(after, self.target).keys() - sources.keys() - {"out"}:
            test.assertTrue(not self.deletes or re.search(self.spared, name), f"{name} was not deleted")


@unittest.skipUnless(can_mount(), "needs /dev/fuse, and root")
class CopyModel(ToolsTest):
    def test_every_command_over_every_pair_of_ends(self):
        self.start_node()
        self.enterContext(contextlib.chdir(self.nodes.folder))
        self.s3 = self.s3_of(self.root)
        policy = b'{"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "s3:*", "Resource": "*"}]}'
        self.do("policy", "add", "all", "-", input=policy)
        self.ada = self.user("ada", "--uid=1000", "--exports=/lake:rw", "--policies=all")
        os.mkdir("mount")
        for command in ("fs mkdir /lake", "s3 mb s3://plain", "s3 mb s3://lake --directory=/lake",
                        "mount mount --subdir=/lake --cache-time=0"):
            self.do(*command.split())
        self.addCleanup(unmount, os.path.abspath("mount"))
        choices, numbers = random.Random(SEED), itertools.count()
        for command, roots in trials():
            hazards = hazards_of(command, *roots)
            for hazard in hazards if os.environ.get("SANDSTORE_TEST_LONG") else [choices.choice(hazards)]:
                trial = Trial(self, next(numbers), command, roots, hazard)
                with self.subTest(" ".join(trial.words), hazard=hazard, seed=SEED):
                    trial.run()


if __name__ == "__main__":
    harness.main()
