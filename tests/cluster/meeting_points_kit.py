"""A cluster with every kind of data, and a model of what must be in it, for meeting_points_test.py.

Redundancy is a tolerance: the number of nodes whose loss the data must survive. It is judged from the placement of
each chunk and table, not from the cluster's own verdict.
"""
import contextlib
import dataclasses
import hashlib
import itertools
import json
import os
import sys

from access_kit import RawClient
from etcd_kit import Gateway, b64, serve_etcd_api
from frames import field, fields_of, repeated
from harness import PATIENCE_S, SANDSTORE, SOURCE_DIR, clean_environment, run, wait_until

sys.path[:0] = [f"{SOURCE_DIR}/tests/s3", f"{SOURCE_DIR}/tests/search"]
from console_kit import Console
from s3_kit import KEY, S3, SECRET, start_with_s3
from search_kit import Search, serve_search

COPIES = 3
CONTENT_BYTES = 132 << 10  # Enough for two fragments.
LOCKED = "locked"
SERVED = "served"
LONG_S = 4 * PATIENCE_S
FILE_SERVICE, QUERY, LIST_DIRECTORY, READ_EXTENTS = 5, 74, 11, 12  # From messages/*.proto.


@dataclasses.dataclass
class Setting:
    """Of a directory or a bucket."""
    copies: int = COPIES
    is_coded: bool = False  # With 2+1.

    @property
    def tolerance(self):
        return min(self.copies - 1, 1) if self.is_coded else self.copies - 1


@dataclasses.dataclass(eq=False)
class Content:
    """Hard links share one."""
    data: bytes


@dataclasses.dataclass
class Entry:
    """A file or an object."""
    content: Content
    tolerance: int
    is_stranded: bool = False  # Its only replica may be on the node that is down.


class Chunk:
    """The pb::ChunkPlace of an extent."""

    def __init__(self, place):
        stripe = fields_of(place).get(7, b"")
        self.nodes = {node.decode() for node in repeated(place, 2)}
        self.factor = fields_of(place).get(6, COPIES)
        self.data_fragments = fields_of(stripe).get(2, 0)
        self.fragments = [{node.decode() for node in repeated(part, 1)} for part in repeated(stripe, 3)]

    def promised_tolerance(self):
        return max(self.factor - 1, len(self.fragments) - self.data_fragments)

    def is_readable_on(self, nodes):
        return self.nodes & nodes or 0 < self.data_fragments <= sum(bool(part & nodes) for part in self.fragments)


class World:
    def __init__(self, cluster, random):
        self.cluster, self.random, self.numbers = cluster, random, itertools.count()
        start_with_s3(serve_search(serve_etcd_api(cluster)))
        self.directories, self.files = {}, {}  # By path. A directory is in the root, and holds files and snapshots.
        self.buckets, self.objects = {}, {}  # By name, and by BUCKET/KEY.
        self.served = None  # The directory whose files are also the objects of the bucket SERVED.
        self.tables, self.etcd_keys, self.indices = {}, {}, {}  # Each has one value.
        self.drained = set()
        self.lowered_shards = "none"  # The prefix of tables that were asked to have fewer replicas.
        self.clients = contextlib.ExitStack()
        self.connect()
        self.search.await_ready()
        self.etcd.await_healthy()
        self.s3.put(LOCKED, x_amz_bucket_object_lock_enabled="true")
        self.buckets[LOCKED] = Setting()
        data = self.new_data()
        self.locked_version = self.s3.put(
            f"{LOCKED}/ledger", data, content_md5=b64(hashlib.md5(data).digest()), x_amz_object_lock_mode="COMPLIANCE",
            x_amz_object_lock_retain_until_date="2099-01-01T00:00:00Z").headers["x-amz-version-id"]
        self.objects[f"{LOCKED}/ledger"] = Entry(Content(data), COPIES - 1)

    # --- Interfaces

    def connect(self):
        self.clients.close()
        self.node = self.random.choice(self.cluster.running())
        self.s3, self.console = S3(self.node.s3_port), Console(self.node, None).with_session(KEY, SECRET)
        self.search, self.etcd, self.raw = (
            self.clients.enter_context(contextlib.closing(client))
            for client in (Search(self.node.search_port), Gateway(self.node.etcd_port), RawClient(self.node.port)))
        self.raw.log_in({})

    def attempt(self, *words, input=b""):
        return run([SANDSTORE, *words], input=input, timeout=LONG_S, env=clean_environment(
            SANDSTORE_SERVERS=self.cluster.servers(), AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET,
            AWS_ENDPOINT_URL=f"http://127.0.0.1:{self.node.s3_port}", AWS_EC2_METADATA_DISABLED="true"))

    def do(self, *words, input=b""):
        done = self.attempt(*words, input=input)
        assert done.returncode == 0, f"{' '.join(words)}: {done.stderr.decode()}"
        return done.stdout

    def rest(self, line, body=None, **query):
        status, content = self.console.send(line, body, **query)
        assert status < 300, f"{line} {query}: {status} {content[:300]}"
        return content

    def query(self, operation, path, more=b""):
        """Returns the pb::QueryResult of any node."""
        self.raw.ask(FILE_SERVICE, QUERY, field(2, 1) + field(operation, field(1, field(2, path.encode())) + more))
        return self.raw.body

    def listing(self, path):
        return [f"{path}/{fields_of(entry)[1].decode()}" for entry in repeated(self.query(LIST_DIRECTORY, path), 3)]

    def chunks_of(self, path):
        extents = map(fields_of, repeated(self.query(READ_EXTENTS, path, field(3, 1 << 30)), 5))
        return [Chunk(extent[4]) for extent in extents if 6 not in extent]

    def directory_of(self, bucket):
        found = [path for path in self.listing("/.objects") if path.startswith(f"/.objects/{bucket}.")]
        assert found, f"bucket {bucket} has lost its directory"
        return found[0]

    def groups(self):
        return [group for group in json.loads(self.do("cluster", "groups", "--json")) if group["kind"] != "files"]

    # --- Choosing and making data

    def name(self, prefix):
        return f"{prefix}{next(self.numbers)}"

    def new_data(self):
        return self.random.randbytes(CONTENT_BYTES)

    def any(self, names):
        return self.random.choice(sorted(names))

    def any_file(self):
        return self.any(path for path, entry in self.files.items() if path.count("/") == 2 and not entry.is_stranded)

    def any_bucket(self):
        return self.any(set(self.buckets) - {LOCKED})

    def any_object(self, among=""):
        return self.any(key for key, entry in self.objects.items() if key.startswith(among) and not entry.is_stranded)

    def new_path(self, directory=None):
        return f"{directory or self.any(self.directories)}/{self.name('f')}"

    def add_file(self, path, content):
        self.files[path] = Entry(content, self.directories[os.path.dirname(path)].tolerance)

    def put_file(self, directory):
        path, data = self.new_path(directory), self.new_data()
        self.rest("PUT /api/files/content", data, path=path)
        self.add_file(path, Content(data))
        return path

    def share_file(self, command, source, path):
        self.do("fs", command, source, path)
        content = self.files[source].content
        self.add_file(path, content if command == "ln" else Content(content.data))

    def take_snapshot(self, directory):
        name = self.name("s")
        self.rest("POST /api/files/snapshots", path=directory, name=name)
        for path in self.files_in(directory):
            copy = dataclasses.replace(self.files[path], content=Content(self.files[path].content.data))
            self.files[f"{directory}/.snapshots/{name}/{os.path.basename(path)}"] = copy

    def remove_snapshots(self, directory):
        for path in self.listing(f"{directory}/.snapshots"):
            self.rest("DELETE /api/files/snapshots", path=directory, name=os.path.basename(path))
        self.forget(f"{directory}/.snapshots")

    def put_object(self, key):
        data = self.new_data()
        self.s3.put(key, data)
        self.objects[key] = Entry(Content(data), self.buckets[key.split("/")[0]].tolerance)

    def copy_object(self, source, bucket):
        key = f"{bucket}/{self.name('o')}"
        self.s3.put(key, x_amz_copy_source=source)
        self.objects[key] = Entry(self.objects[source].content, self.buckets[bucket].tolerance)

    def serve(self, directory):
        if self.served:
            self.do("s3", "rb", "--force", f"s3://{SERVED}")
        self.do("s3", "mb", f"s3://{SERVED}", "--directory", directory)
        self.served = directory

    def key_of(self, path):
        return SERVED + path.removeprefix(self.served)

    def files_in(self, directory):
        return [path for path in self.files if os.path.dirname(path) == directory]

    def forget(self, name):
        """Removes a path, bucket or object from the model, with everything below it."""
        for known in self.directories, self.files, self.buckets, self.objects:
            for key in [key for key in known if f"{key}/".startswith(f"{name}/")]:
                del known[key]

    def apply_setting(self, name):
        """The setting of a directory or bucket has changed. Its snapshots keep theirs."""
        setting = self.directories.get(name) or self.buckets[name]
        for key, entry in {**self.files, **self.objects}.items():
            if os.path.dirname(key) == name:
                entry.tolerance = setting.tolerance

    def replenish(self):
        """Replaces what commands have removed. A new directory or bucket shares data with older ones, both ways."""
        def has_usable(entries, parent):
            return any(os.path.dirname(key) == parent and not entry.is_stranded for key, entry in entries.items())
        for directory in [path for path in self.directories if not has_usable(self.files, path)]:
            self.put_file(directory)
        while len(self.directories) < 3:
            directory, others = self.name("/d"), sorted(self.directories)
            self.rest("POST /api/files/mkdir", path=directory)
            self.directories[directory] = Setting()
            for command in ("clone", "ln") if others else ():
                self.share_file(command, self.put_file(directory), self.new_path(self.any(others)))
            self.put_file(directory)
            self.take_snapshot(directory)
        if self.served not in self.directories:
            self.serve(max(self.directories))
        while len(self.buckets) < 3:
            bucket = self.name("bucket-")
            self.s3.put(bucket)
            self.buckets[bucket] = Setting()
            self.copy_object(f"{LOCKED}/ledger", bucket)
        for bucket in [name for name in self.buckets if not has_usable(self.objects, name)]:
            self.put_object(f"{bucket}/{self.name('o')}")
        while len(self.tables) < 2:
            table = self.name("table-")
            self.do("kv", "put", f"--table={table}", "key", table)
            self.tables[table] = b64(table)
        while len(self.etcd_keys) < 2:
            key = f"{self.name('/app-')}/key"
            self.etcd.put(key, key)
            self.etcd_keys[key] = b64(key)
        while len(self.indices) < 2:
            index = self.name("index-")
            self.search.ok("PUT", f"/{index}/_doc/0?refresh=true", {"text": index})
            self.indices[index] = {"text": index}

    # --- Outages

    def is_degraded(self):
        return len(self.cluster.running()) < len(self.cluster.nodes)

    def await_health(self):
        wait_until("/health is 200", lambda: self.node.get("/health")[0] == 200, LONG_S)

    def kill(self, *nodes):
        self.await_health()
        for entry in [*self.files.values(), *self.objects.values()]:
            entry.is_stranded = entry.tolerance < len(nodes)
        for node in nodes:
            node.kill()
        self.connect()

    def restart(self):
        for node in [node for node in self.cluster.nodes if not node.running()]:
            node.start()
        self.cluster.await_ready()
        self.await_health()
        for entry in [*self.files.values(), *self.objects.values()]:
            entry.is_stranded = False

    # --- Checks

    def check_content(self):
        for path, entry in self.files.items():
            assert entry.is_stranded or self.rest("GET /api/files/content", path=path) == entry.content.data, \
                f"file {path} has changed"
        for key, entry in self.objects.items():
            assert entry.is_stranded or self.s3.get(key).body == entry.content.data, f"object {key} has changed"
        for path in self.files_in(self.served):
            entry = self.files[path]
            assert entry.is_stranded or self.s3.get(self.key_of(path)).body == entry.content.data, \
                f"file {path} differs as an object"
        for table, value in self.tables.items():
            row = json.loads(self.rest(f"GET /api/tables/{table}/row", key="key"))
            assert row["value"] == value, f"table {table} has changed"
        for key, value in self.etcd_keys.items():
            assert (self.etcd.get(key) or {}).get("value") == value, f"etcd key {key} has changed"
        for index, document in self.indices.items():
            assert self.search.ok("GET", f"/{index}/_source/0") == document, f"index {index} has changed"

    def shortfall(self):
        """Returns what is less redundant than configured, if that may still be repaired. Otherwise fails at once."""
        nodes = {node.node_id for node in self.cluster.nodes} - self.drained
        wanted = {path: entry.tolerance for path, entry in self.files.items()}
        for bucket, setting in self.buckets.items():
            wanted.update(dict.fromkeys(self.listing(self.directory_of(bucket)), setting.tolerance))
        found = []
        for path, tolerance in wanted.items():
            chunks = self.chunks_of(path)
            assert chunks or path not in self.files, f"{path} has no chunks"
            for chunk in chunks:
                assert chunk.promised_tolerance() >= tolerance, \
                    f"{path} must survive {tolerance} lost nodes, but is kept to survive {chunk.promised_tolerance()}"
                losses = itertools.combinations(nodes, tolerance)
                if not all(chunk.is_readable_on(nodes - set(lost)) for lost in losses):
                    found.append(f"{path} must survive {tolerance} lost nodes, but is on {sorted(chunk.nodes)}")
        for group in self.groups():
            replicas = {replica["node"] for replica in group["replicas"]} & nodes
            if len(replicas) < COPIES and not group["table"].startswith(self.lowered_shards):
                found.append(f"table {group['table']} is only on {sorted(replicas)}")
        return found

    def check(self):
        """While a node is down, missing replicas wait for it; the reads show that its loss is survived."""
        self.check_content()
        found = []

        def is_redundant():
            found[:] = self.shortfall()
            return not found or self.is_degraded()
        try:
            wait_until("all data is as redundant as configured", is_redundant)
        except AssertionError as error:
            raise AssertionError(f"{error}: {found[:3]}; /health is {self.node.get('/health')[0]}") from None
