"""No command harms data that it did not name: seeded sequences of the destructive and weakening commands of every
interface, on one cluster with files, clones, links, snapshots, locked and copied objects, rows, etcd keys and indices.

Each round runs every row of COMMANDS once, in random order, and half of them while a node is down. A command updates
the model for the data that it names. After each, everything in the model must be intact and as redundant as configured.
A new destructive command adds a row here.

SANDSTORE_TEST_SEED and SANDSTORE_TEST_ROUNDS choose the sequence and its length; SANDSTORE_TEST_LONG=1 draws a seed.
SANDSTORE_TEST_COMMANDS is a regular expression that selects rows by name.

Not covered: commands with a flag that accepts the loss, restricted users, zones, and concurrent commands.
"""
import contextlib
import dataclasses
import json
import os
import pathlib
import random
import re
import shutil
import tempfile

from etcd_kit import b64
from harness import ClusterTest, main, wait_until
from meeting_points_kit import COPIES, LOCKED, LONG_S, SERVED, Content, Entry, Setting, World
from mount_test import can_mount, unmount

DEFAULT_SEED = random.randrange(1 << 30) if "SANDSTORE_TEST_LONG" in os.environ else 1
SEED = int(os.environ.get("SANDSTORE_TEST_SEED", DEFAULT_SEED))
ROUNDS = int(os.environ.get("SANDSTORE_TEST_ROUNDS", "1"))

# Name -> a function of the World. If it is a generator, it cleans up after its `yield`, where the checks run.
COMMANDS = {}
NEED_ALL_NODES = set()


def command(function):
    COMMANDS[function.__name__] = function
    return function


def with_all_nodes(function):
    NEED_ALL_NODES.add(function.__name__)
    return command(function)


def local_tree(world, **files):
    folder = tempfile.mkdtemp(dir=world.cluster.folder)
    for name, data in files.items():
        pathlib.Path(folder, name).write_bytes(data)
    return folder


def any_factor(world):
    return world.random.choice((1, 1, 2, 4))


def await_coded(world, path):
    wait_until(f"{path} is erasure coded", lambda: all(chunk.fragments for chunk in world.chunks_of(path)))


# --- Files

@command
def fs_rm(world):
    path = world.any_file()
    world.do("fs", "rm", path)
    world.forget(path)


@command
def fs_rm_tree(world, directory=None):
    directory = directory or world.any(world.directories)
    world.remove_snapshots(directory)
    world.do("fs", "rm", "-r", directory)
    world.forget(directory)


@command
def fs_empty_trash(world):
    path = world.any_file()
    world.do("fs", "rm", "--trash=1h", path)
    world.do("fs", "trash", "--empty", os.path.dirname(path))
    world.forget(path)


@command
def fs_put_over(world):
    path, data = world.any_file(), world.new_data()
    world.do("fs", "put", "-", path, input=data)
    world.files[path].content.data = data


@command
def fs_truncate(world):
    path = world.any_file()
    content = world.files[path].content
    content.data = content.data[:-1000]
    world.do("fs", "truncate", "-s", str(len(content.data)), path)


@command
def fs_cp_over(world):
    path, source = world.any_file(), world.put_file(world.any(world.directories))
    world.do("fs", "cp", source, path)
    world.files[path].content.data = world.files[source].content.data


@command
def fs_mv_over(world):
    source, path = world.any_file(), world.put_file(world.any(world.directories))
    world.do("fs", "mv", source, path)
    world.add_file(path, world.files.pop(source).content)


@command
def fs_sync_over_a_hard_link(world):
    path, data = world.any_file(), world.new_data() + b"longer"
    world.share_file("ln", path, world.new_path())
    directory, name = os.path.split(path)
    world.do("fs", "sync", local_tree(world, **{name: data}), f":{directory}")
    world.add_file(path, Content(data))


@command
def fs_sync_delete(world):
    directory = world.any(world.directories)
    world.do("fs", "sync", "--delete", local_tree(world), f":{directory}")
    for path in world.files_in(directory):
        world.forget(path)


@contextlib.contextmanager
def removing_all_files(world):
    for directory in world.directories:
        world.remove_snapshots(directory)
    yield
    world.directories.clear()
    world.files.clear()


@command
def fs_sync_delete_to_the_root(world):
    with removing_all_files(world):
        world.do("fs", "sync", "--delete", local_tree(world), ":/")


if can_mount():
    @command
    def mount_remove_everything(world):
        folder = local_tree(world)
        world.do("mount", folder, "-o", "allow_other")
        try:
            with removing_all_files(world):
                for name in {*os.listdir(folder), ".objects"}:
                    shutil.rmtree(f"{folder}/{name}", ignore_errors=name == ".objects")
        finally:
            unmount(folder)


@command
def fs_remove_snapshot(world):
    directory = world.any(world.directories)
    world.do("fs", "snapshot", directory, "brief")
    world.do("fs", "snapshot", "--remove", directory, "brief")


@command
def rest_delete_tree(world):
    directory = world.any(world.directories)
    world.remove_snapshots(directory)
    world.rest("DELETE /api/files", path=directory, recursive=1)
    world.forget(directory)


@command
def rest_restore_over(world):
    path = world.any_file()
    directory, name = os.path.split(path)
    world.do("fs", "snapshot", directory, "before")
    world.rest("POST /api/files/restore", path=f"{directory}/.snapshots/before/{name}", replace=1)
    world.do("fs", "snapshot", "--remove", directory, "before")
    world.add_file(path, Content(world.files[path].content.data))


# --- Redundancy of files

@command
def fs_setcopies(world, copies=None):
    directory, copies = world.any(world.directories), copies or any_factor(world)
    world.do("fs", "setcopies", str(copies), directory)
    world.directories[directory].copies = copies
    world.apply_setting(directory)
    return directory


@command
def fs_setcopies_of_a_link_and_a_clone(world):
    source = world.any_file()
    for sharing in "ln", "clone":
        path = world.new_path(world.any(set(world.directories) - {os.path.dirname(source)}))
        world.share_file(sharing, source, path)
        world.do("fs", "setcopies", "1", path)
        world.do("fs", "rm", path)
        world.forget(path)


@command
def fs_setcoding(world):
    directory = world.any(world.directories)
    world.do("fs", "setcoding", "2+1", directory)
    world.directories[directory].is_coded = True
    world.apply_setting(directory)
    await_coded(world, world.put_file(directory))
    return directory


def share_weak_data(world, directory):
    """Into a directory that asks for more, in each way."""
    strong = world.name("/d")
    world.do("fs", "mkdir", strong)
    world.directories[strong] = Setting()
    for sharing in "clone", "ln", "cp", "mv":
        source = world.put_file(directory)
        if world.directories[directory].is_coded:
            await_coded(world, source)
        world.share_file(sharing, source, world.new_path(strong))
    world.forget(source)


@command
def fs_share_single_replicas(world):
    share_weak_data(world, fs_setcopies(world, 1))


@command
def fs_share_stripes(world):
    share_weak_data(world, fs_setcoding(world))


@command
def fs_clone_a_weak_tree(world):
    source, clone = fs_setcopies(world, 1), world.name("/d")
    world.put_file(source)
    world.do("fs", "clone", source, clone)
    world.directories[clone], clones = Setting(), {}
    for path in world.files_in(source):
        entry = world.files[path]
        content = clones.setdefault(entry.content, Content(entry.content.data))
        world.files[path.replace(source, clone)] = dataclasses.replace(entry, content=content, tolerance=COPIES - 1)


def weaken_the_root(world, verb, value):
    """That names all files, but no objects."""
    world.do("fs", verb, value, "/")
    for entry in world.files.values():
        entry.tolerance = 0
    world.put_object(f"{world.any_bucket()}/{world.name('o')}")
    if verb == "setcoding":
        await_coded(world, path := world.put_file(max(world.directories)))
        world.files[path].tolerance = 0
    yield
    world.do("fs", verb, "inherit", "/")
    for directory in list(world.directories):
        fs_rm_tree(world, directory)


COMMANDS["fs_setcopies_of_the_root"] = lambda world: weaken_the_root(world, "setcopies", "1")
COMMANDS["fs_setcoding_of_the_root"] = lambda world: weaken_the_root(world, "setcoding", "2+1")


# --- Objects

@command
def s3_overwrite(world):
    world.put_object(world.any_object(world.any_bucket()))


@command
def s3_delete(world):
    key = world.any_object(world.any_bucket())
    world.copy_object(key, world.any_bucket())
    world.s3.ok("DELETE", key)
    world.forget(key)


@command
def s3_remove_bucket(world):
    bucket = world.any_bucket()
    world.do("s3", "rb", "--force", f"s3://{bucket}")
    world.forget(bucket)


@command
def s3_delete_locked(world):
    version = {"versionId": world.locked_version}
    world.s3.ask("DELETE", f"{LOCKED}/ledger", version, x_amz_bypass_governance_retention="true")
    world.s3.delete_many(LOCKED, {"Key": "ledger", "VersionId": world.locked_version})
    world.s3.ask("DELETE", LOCKED)


def weaken_a_bucket(world, set_copies):
    """Then copies its objects into a bucket that asks for more."""
    bucket, copies = world.any_bucket(), world.random.choice((1, 2))
    world.copy_object(f"{LOCKED}/ledger", bucket)
    set_copies(bucket, copies)
    world.buckets[bucket].copies = copies
    world.apply_setting(bucket)
    world.copy_object(world.any_object(bucket), LOCKED)


@command
def s3_setcopies_of_its_directory(world):
    weaken_a_bucket(world, lambda bucket, n: world.do("fs", "setcopies", str(n), world.directory_of(bucket)))


@command
def s3_redundancy_copies(world):
    weaken_a_bucket(world, lambda bucket, n: world.do("s3", "redundancy", f"s3://{bucket}", f"--copies={n}"))


@command
def s3_redundancy_coding(world):
    bucket, key = world.any_bucket(), world.name("o")
    world.do("s3", "redundancy", f"s3://{bucket}", "--coding=2+1")
    world.buckets[bucket].is_coded = True
    world.apply_setting(bucket)
    before = set(world.listing(world.directory_of(bucket)))
    world.put_object(f"{bucket}/{key}")
    for blob in set(world.listing(world.directory_of(bucket))) - before:
        await_coded(world, blob)
    world.copy_object(f"{bucket}/{key}", LOCKED)


# --- Directory buckets

@command
def served_overwrite_and_delete_shared_files(world):
    replaced, deleted, data = world.put_file(world.served), world.put_file(world.served), world.new_data()
    for path in replaced, deleted:
        world.share_file("ln", path, world.new_path())
    world.s3.put(world.key_of(replaced), data)
    world.add_file(replaced, Content(data))
    world.s3.ok("DELETE", world.key_of(deleted))
    world.forget(deleted)


def copy_through_a_served_directory(world, copies):
    """The bucket that served another directory is removed with --force."""
    world.serve(fs_setcopies(world, copies))
    path, key = world.new_path(world.served), f"{LOCKED}/{world.name('o')}"
    world.s3.put(world.key_of(path), x_amz_copy_source=f"{LOCKED}/ledger")
    world.add_file(path, Content(world.objects[f"{LOCKED}/ledger"].content.data))
    source = world.put_file(world.served)
    world.s3.put(key, x_amz_copy_source=world.key_of(source))
    world.objects[key] = Entry(Content(world.files[source].content.data), COPIES - 1)


COMMANDS["served_copy_with_one_replica"] = lambda world: copy_through_a_served_directory(world, 1)
COMMANDS["served_copy_with_four_replicas"] = lambda world: copy_through_a_served_directory(world, 4)


@command
def served_attach_an_index(world):
    """Search would bypass the file permissions, so it takes no directory bucket."""
    assert b"serves a directory" in world.attempt("index", "attach", f"s3://{SERVED}").stderr


# --- The storage of a service, through another interface. These name no data, whether they fail or not.

def with_storage_names(world, text):
    directory = world.directory_of(LOCKED)
    shard = next(group["table"] for group in world.groups() if re.match(r"search:.*:\d+$", group["table"])
                 and not group["table"].startswith(world.lowered_shards)) if "{shard}" in text else ""
    return text.format(directory=directory, blob=world.any(world.listing(directory)), shard=shard,
                       table=f"s3.{os.path.basename(directory)}", empty=local_tree(world)).split()


def attempt_commands(*lines):
    def attempt(world):
        for words in [with_storage_names(world, line) for line in lines]:
            world.attempt(*words, input=b"junk")
    return attempt


def attempt_requests(*lines):
    def attempt(world):
        for words in [with_storage_names(world, line) for line in lines]:
            world.console.send(" ".join(words), b"junk" if words[0] == "PUT" else None)
    return attempt


COMMANDS.update({
    "storage_fs_remove": attempt_commands("fs rm {blob}", "fs rm -rf {directory}", "fs rm -r --trash=1h /.objects",
                                          "fs sync --delete {empty} :{directory}"),
    "storage_fs_move": attempt_commands("fs mv {blob} /blob", "fs mv {directory} /bucket", "fs mv /.objects /objects"),
    "storage_fs_write": attempt_commands("fs put - {blob}", "fs truncate -s 1 {blob}"),
    "storage_fs_write_through_links": attempt_commands(
        "fs ln {blob} /hard", "fs put - /hard", "fs ln -s {blob} /soft", "fs put - /soft", "fs rm -f /hard /soft"),
    "storage_fs_weaken_a_clone": attempt_commands(
        "fs clone {directory} /copy", "fs setcopies 1 /copy", "fs rm -r /copy"),
    "storage_rest_files": attempt_requests(
        "PUT /api/files/content?path={blob}", "POST /api/files/rename?path={directory}&to=/bucket",
        "DELETE /api/files?path=/.objects&recursive=1"),
    "storage_rest_tables": attempt_requests(
        f"DELETE /api/tables/s3.buckets/row?key={LOCKED}", "DELETE /api/tables/{table}",
        "DELETE /api/tables/etcd.keyspace", "DELETE /api/tables/search:catalog"),
    "storage_kv_delete": attempt_commands(f"kv del --table=s3.buckets {LOCKED}", "kv del --table={table} ! ~",
                                          "kv del --table=etcd.keyspace ! ~", "kv del --table=search:catalog ! ~"),
    "storage_kv_drop": attempt_commands("kv drop s3.buckets {table} etcd.keyspace search:catalog {shard}"),
})


@with_all_nodes
def storage_kv_drop_without_a_majority(world):
    table = with_storage_names(world, "{table}")[0]
    replicas = next(group["replicas"] for group in world.groups() if group["table"] == table)
    world.kill(*(world.cluster.node(replica["node"]) for replica in replicas[:2]))
    world.cluster.await_leader()
    world.attempt("kv", "drop", "--timeout=2s", table)
    world.attempt("cluster", "recover-tables", "--timeout=2s")
    world.restart()


# --- Tables, etcd keys and indices

@command
def kv_delete(world):
    table = world.any(world.tables)
    world.do("kv", "del", f"--table={table}", "--prefix", "k")
    world.rest(f"DELETE /api/tables/{table}")
    del world.tables[table]


@command
def kv_drop(world):
    table = world.any(world.tables)
    world.do("kv", "drop", table)
    del world.tables[table]


@command
def etcd_delete_and_compact(world):
    key = world.any(world.etcd_keys)
    prefix = key.removesuffix("/key")
    deleted = world.etcd.ok("kv/deleterange", {"key": b64(f"{prefix}/"), "range_end": b64(f"{prefix}0")})
    world.etcd.ok("kv/compaction", {"revision": deleted["header"]["revision"]})
    del world.etcd_keys[key]


@command
def etcd_revoke_lease(world):
    lease, key = world.etcd.ok("lease/grant", {"TTL": 600})["ID"], world.any(world.etcd_keys)
    world.etcd.put("/leased", "", lease=lease)
    world.etcd.put(key, key, lease=lease)
    world.etcd.put(key, key)  # It leaves the lease.
    world.etcd.ok("lease/revoke", {"ID": lease})


@command
def search_delete(world):
    index = world.any(world.indices)
    world.search.ok("POST", f"/{index}/_delete_by_query", {"query": {"match_all": {}}})
    del world.indices[index]
    yield
    world.search.ok("DELETE", f"/{index}")


@command
def search_lower_replicas(world):
    index = world.any(world.indices)
    uuid = world.search.ok("GET", f"/{index}/_settings")[index]["settings"]["index"]["uuid"]
    world.search.ok("PUT", f"/{index}/_settings", {"index": {"number_of_replicas": 0}})
    world.lowered_shards = f"search:{uuid}:"
    del world.indices[index]
    yield
    world.search.ok("DELETE", f"/{index}")


# --- The cluster

@with_all_nodes
def cluster_drain_until_warned(world):
    """Without a warning the data stays as redundant as configured. After one, health is not green."""
    world.await_health()
    for node in world.random.sample(world.cluster.nodes, len(world.cluster.nodes) - COPIES + 1):
        path = f"/cluster/nodes/{node.node_id}"
        warnings = json.loads(world.rest(f"POST {path}/drain")).get("warnings")
        world.drained.add(node.node_id)
        wait_until(f"{node.node_id} is drained",
                   lambda path=path: json.loads(world.rest(f"GET {path}"))["state"] == "drained", LONG_S)
        # A warning can come from the last count of the chunks, and concern only data that has been deleted since.
        needed = 1 + max(COPIES - 1, *(entry.tolerance for entry in (world.files | world.objects).values()))
        is_short = len(world.cluster.nodes) - len(world.drained) < needed
        if warnings and (is_short or world.node.get("/health")[0] != 200):
            break
        world.check()
    world.check_content()
    assert world.node.get("/health")[0] != 200, f"/health is 200 after the warning {warnings}"
    while world.drained:
        world.do("cluster", "drain", "--undo", world.drained.pop())


@command
def cluster_remove_without_draining(world):
    world.console.send(f"DELETE /cluster/nodes/{world.random.choice(world.cluster.nodes).node_id}")


@command
def cluster_repair(world):
    world.attempt("cluster", "allow-deletions", world.node.node_id)
    world.attempt("fsck", "--repair", "--drop-orphaned-shards", "--settle=0s")
    world.rest("POST /cluster/rebalance")
    yield
    world.console.send("POST /cluster/rebalance/cancel")


@with_all_nodes
def backup_restore_over_newer_data(world):
    backup = f"{local_tree(world)}/backup"
    world.do("backup", "create", backup)
    fs_put_over(world)
    s3_overwrite(world)
    world.attempt("backup", "restore", backup)


class MeetingPoints(ClusterTest):
    def step(self, world, name):
        try:
            world.replenish()
            steps = COMMANDS[name](world)
            steps = steps if hasattr(steps, "send") else iter(())
            next(steps, None)
            world.check()
            next(steps, None)
        except AssertionError as error:
            state = "a node down" if world.is_degraded() else "all nodes up"
            raise AssertionError(f"SANDSTORE_TEST_SEED={SEED}, {name} with {state}: {error}") from error

    def test_no_command_harms_data_that_it_does_not_name(self):
        cluster = self.cluster(size=5, **{"code-after": "0s", "repair-interval": "300ms"})
        world = World(cluster, random.Random(SEED))
        self.addCleanup(world.clients.close)
        names = [name for name in COMMANDS if re.search(os.environ.get("SANDSTORE_TEST_COMMANDS", ""), name)]
        for _ in range(ROUNDS):
            world.random.shuffle(names)
            in_outage = [name for name in names[len(names) // 2:] if name not in NEED_ALL_NODES]
            for name in names:
                if name not in in_outage:
                    self.step(world, name)
            world.kill(world.random.choice(cluster.nodes))
            for name in in_outage:
                self.step(world, name)
            world.restart()
            world.check()
            world.do("fsck")
        cluster.await_equal_state()


if __name__ == "__main__":
    main()
