"""Each service's heaviest ordinary load, and a light client of each, for overload_test.py and bench/overload.

A heavy client may be refused or disconnected. A write that it was told has succeeded is recorded, and checked later."""
import base64
import concurrent.futures
import contextlib
import hashlib
import http.client
import itertools
import json
import multiprocessing
import os
import re
import resource
import selectors
import socket
import subprocess
import sys
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "s3"))
from console_kit import Console
from s3_kit import KEY, MIB, S3, SECRET, b64, start_with_s3
from search_kit import Search, ndjson, serve_search

# isort: split
import harness
from etcd_kit import Gateway, serve_etcd_api

SERVICES = ("files", "s3", "tables", "etcd", "search")
LARGE = hashlib.shake_128(b"large").digest(16 * MIB)
VALUE = LARGE[:1_000_000]
VALUES = 4
DOCUMENT = {"text": "a line of text. " * 30_000}
DOCUMENTS = 40
WAITS = "sandstore_memory_share_waits_total"
BROKEN = (OSError, http.client.HTTPException)
AGGREGATION = {"size": 0, "aggs": {"users": {"terms": {"field": "user", "order": {"pages": "desc"}}, "aggs": {
    "pages": {"cardinality": {"field": "page"}}, "ms": {"percentiles": {"field": "ms"}}}}}}


def peak_mib(node):
    """Peak resident memory, without the pages of files, which the kernel can reclaim."""
    with open(f"/proc/{node.child.pid}/status") as file:
        status = file.read()
    peak, files = (int(re.search(name + r":\s*(\d+)", status)[1]) for name in ("VmHWM", "RssFile"))
    return (peak - files) >> 10


def by_label(node, metric):
    """The values of a metric that has one label."""
    text = node.get("/metrics")[1].decode()
    return {label: float(value) for label, value in re.findall(rf'^{metric}{{\w+="(\w+)"}} (\S+)', text, re.M)}


def raw_request(line, body=b"", length=None, **headers):
    body = body if isinstance(body, bytes) else (body if isinstance(body, str) else json.dumps(body)).encode()
    headers = {"Host": "127.0.0.1", "Content-Length": length or len(body), **headers}
    if body:
        headers.setdefault("Content-Type", "application/json")
    lines = [f"{line} HTTP/1.1", *(f"{name}: {value}" for name, value in headers.items()), "", ""]
    return "\r\n".join(lines).encode() + body


def in_parallel(work, count):
    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(work, range(count)))


class Overload:
    """`scale` multiplies the number of heavy clients. Slow clients leave after a silence of `quiet_s`."""

    def __init__(self, cluster, scale=1, quiet_s=0.3):
        self.cluster, self.scale, self.quiet_s = cluster, scale, quiet_s
        self.checks = []  # Pairs of a name and a function that returns whether an acknowledged write is there.
        self.numbers = itertools.count()
        self.sessions = {}
        self.serving = None  # The running nodes, in the light clients' process, which cannot poll them.
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)

    def node(self, number=0):
        running = self.serving or self.cluster.running()
        return running[number % len(running)]

    def console(self, number=0):
        node = self.node(number)
        client = Console(node, None)
        if node not in self.sessions:
            self.sessions[node] = client.with_session(KEY, SECRET).session
        client.session = self.sessions[node]
        return client

    def s3(self, number=0):
        return S3(self.node(number).s3_port)

    def search(self, method, path, body=None, number=0):
        with contextlib.closing(Search(self.node(number).search_port)) as client:
            return client.request(method, path, body)

    def etcd(self, path, number=0, **request):
        with contextlib.closing(Gateway(self.node(number).etcd_port)) as client:
            return client.request("POST", f"/v3/kv/{path}", json.dumps(request))

    def start_nodes(self):
        start_with_s3(serve_etcd_api(serve_search(self.cluster)))

    def start(self, visits):
        """Starts the nodes and stores what the loads read, with so many documents for aggregations."""
        self.start_nodes()
        s3 = self.s3()
        for bucket in ("heavy", "light"):
            s3.put(bucket)
            assert self.console().send(f"PUT /api/tables/{bucket}")[0] == 200
        s3.put("heavy/large", LARGE)
        for first in range(0, 1000, 100):
            items = [{"put": f"{number:04}{'k' * 900}", "data": ""} for number in range(first, first + 100)]
            assert s3.batch("heavy", *items).status == 200
        self.cluster.put("/large", LARGE)
        for number in range(VALUES):
            assert self.console().send("PUT /api/tables/heavy/row", VALUE, key=f"v{number}")[0] == 200
            assert self.etcd("put", key=b64(b"v%d" % number), value=b64(VALUE))[0] == 200
        with contextlib.closing(Search(self.node().search_port)) as search:
            settings = {"number_of_replicas": len(self.cluster.nodes) - 1}
            for index in ("books", "light", "written"):
                search.ok("PUT", f"/{index}", {"settings": settings, "mappings": {"dynamic": False}})
            keyword = {"type": "keyword"}
            search.ok("PUT", "/visits",
                      {"settings": settings, "mappings": {"properties": {"user": keyword, "page": keyword}}})
            for first in range(0, DOCUMENTS, 4):
                search.load("books", dict.fromkeys(range(first, first + 4), DOCUMENT))
            for first in range(0, visits, 5000):
                search.load("visits", {number: {"user": f"{number * 7919:x}", "page": number % 999, "ms": number}
                                       for number in range(first, first + 5000)})
            search.await_green("_all")

    def slow_clients(self, port, count, request, share=None):
        """Clients that send `request(number)` as far as the node takes it, and read nothing. With the name of a memory
        `share`, they stay at least until each has a response or some have had to wait for that share."""
        def waits():
            return share and sum(by_label(node, WAITS)[share] for node in self.cluster.running())

        waits_before = waits()
        with contextlib.ExitStack() as stack:
            selector = stack.enter_context(selectors.DefaultSelector())
            for number in range(count * self.scale):
                client = stack.enter_context(socket.socket())
                client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                with contextlib.suppress(ConnectionError):
                    client.connect(("127.0.0.1", getattr(self.node(number), port)))
                    client.setblocking(False)
                    selector.register(client, selectors.EVENT_WRITE, memoryview(request(number)))
            while (events := selector.select(self.quiet_s)) or (
                    share and selector.get_map() and waits() == waits_before):
                for key, _ in events:
                    try:
                        rest = key.data[key.fileobj.send(key.data):] if key.data else None
                    except ConnectionError:
                        rest = None
                    if rest is None:
                        selector.unregister(key.fileobj)
                    else:
                        selector.modify(key.fileobj, selectors.EVENT_WRITE if rest else selectors.EVENT_READ, rest)

    def writers(self, count, write, read):
        """`write(name, number)` returns whether it was acknowledged, and `read(name)` whether its data is there."""
        def one(number):
            name = f"w{next(self.numbers)}"
            with contextlib.suppress(*BROKEN):
                if write(name, number):
                    self.checks.append((name, read))
        in_parallel(one, count * self.scale)

    def lost_writes(self):
        return [name for name, read in self.checks if not read(name)]

    # --- One round of each heavy load

    def load_files(self):
        command = [harness.SANDSTORE, "fs", "cat", "/large", f"--servers={self.cluster.servers()}"]
        readers = [harness.spawn(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                   for _ in range(8 * self.scale)]
        data = LARGE[:8 * MIB]
        run = self.cluster.sandstore
        self.writers(4, lambda name, _: run("fs", "put", "-", f"/{name}", input=data).returncode == 0,
                     lambda name: self.cluster.cat(f"/{name}") == data)
        for reader in readers:
            reader.wait()
        self.rest_clients("GET /api/files/content?path=/large")

    def rest_clients(self, line):
        """Fewer than one user may have, so that the light clients still get in."""
        self.slow_clients("http_port", 24 * len(self.cluster.running()) // self.scale or 1,
                          lambda number: raw_request(line, **self.console(number).session))

    def load_s3(self):
        self.slow_clients("s3_port", 450, lambda number: self.s3(number).raw_head("GET", "heavy/large"), "transfers")
        self.slow_clients("s3_port", 200, lambda number: self.s3(number).raw_head(
            "PUT", "heavy/never", content_length=len(LARGE)) + LARGE[:100_000])
        self.slow_clients("s3_port", 30, lambda number: self.s3(number).raw_head("GET", "heavy"))
        self.slow_clients("s3_port", 1000, lambda _: b"GET / HTTP/1.1\r\nX: " + b"x" * 12_000)
        data = LARGE[:6 * MIB]
        self.writers(4, lambda name, number: self.s3(number).ask("PUT", f"heavy/{name}", None, data).status == 200,
                     lambda name: self.s3().get(f"heavy/{name}").body == data)

    def load_tables(self):
        self.rest_clients("GET /api/tables/heavy/rows?limit=1000")
        self.rest_clients("GET /api/tables/heavy/row?key=v0")
        data = "v" * 4000
        run = self.cluster.sandstore
        self.writers(8, lambda name, _: run("kv", "put", "--table=heavy", name, data).returncode == 0,
                     lambda name: run("kv", "get", "--table=heavy", name).stdout.strip() == data.encode())

    def load_etcd(self):
        values = {"key": b64(b"v"), "range_end": b64(b"w")}
        self.slow_clients("etcd_port", 150, lambda _: raw_request("POST /v3/kv/range", values), "etcd_requests")
        watch = raw_request("POST /v3/watch", {"create_request": {**values, "start_revision": 1}})
        self.slow_clients("etcd_port", 150, lambda _: watch)
        value = b64(VALUE[:4000])
        self.writers(8, lambda name, number: self.etcd("put", number, key=b64(name.encode()), value=value)[0] == 200,
                     lambda name: self.etcd("range", key=b64(name.encode()))[1]["kvs"][0]["value"] == value)

    def load_search(self):
        everything = {"size": DOCUMENTS}
        for line, body in (("POST /books/_mget", {"ids": [str(number % DOCUMENTS) for number in range(1000)]}),
                           ("POST /books/_msearch", ndjson(*[{}, everything] * 8)),
                           ("POST /books/_search?scroll=5s", everything), ("POST /visits/_search", AGGREGATION)):
            request = raw_request(line, body)
            self.slow_clients("search_port", 8, lambda _, request=request: request)
        unfinished = raw_request("POST /written/_bulk", b" " * (2 * MIB), length=8 * MIB)
        self.slow_clients("search_port", 60, lambda _: unfinished)

        def write(name, number):
            lines = [line for part in range(4) for line in ({"index": {"_id": f"{name}-{part}"}}, DOCUMENT)]
            response = self.search("POST", "/written/_bulk", ndjson(*lines), number)
            return response.status == 200 and not response.body["errors"]
        self.writers(4, write, lambda name: all(
            self.search("GET", f"/written/_doc/{name}-{part}").body.get("_source") == DOCUMENT for part in range(4)))

    # --- A write and a read of each light client. They raise if either fails.

    def use_files(self, text):
        status, body = self.console().send("PUT /api/files/content", text, path="/light")
        assert status == 200, body
        assert self.console().send("GET /api/files/content", path="/light") == (200, text.encode())

    def use_s3(self, text):
        self.s3().put("light/key", text)
        assert self.s3().get("light/key").body == text.encode()

    def use_tables(self, text):
        assert self.console().send("PUT /api/tables/light/row", text, key="key")[0] == 200
        status, body = self.console().send("GET /api/tables/light/row", key="key")
        assert status == 200 and json.loads(body)["value"] == b64(text.encode()), body

    def use_etcd(self, text):
        assert self.etcd("put", key=b64(b"light"), value=b64(text.encode()))[0] == 200
        status, body = self.etcd("range", key=b64(b"light"))
        assert status == 200 and base64.b64decode(body["kvs"][0]["value"]) == text.encode(), body

    def use_search(self, text):
        response = self.search("PUT", "/light/_doc/1", {"text": text})
        assert response.status in (200, 201), response.raw
        assert self.search("GET", "/light/_doc/1").body.get("_source") == {"text": text}

    def light_clients(self, services, done, results):
        """Sends the result of run() to the pipe `results` once the event `done` is set."""
        harness.die_with_parent()
        latencies = {service: [] for service in services}
        failures = []

        def use(service):
            while not latencies[service] or not done.wait(0.1):
                began = time.monotonic()
                try:
                    getattr(self, f"use_{service}")(f"value {began}")
                except (AssertionError, *BROKEN) as error:
                    failures.append(f"{service}: {error!r}")
                latencies[service].append(time.monotonic() - began)

        with concurrent.futures.ThreadPoolExecutor(len(SERVICES)) as pool:
            list(pool.map(use, services))
        results.send((latencies, failures))

    def run(self, heavy, seconds=0):
        """Runs the loads of the services `heavy` for `seconds`, and at least once, beside the others' light clients.
        Returns the latencies in seconds of each light client, and their failures."""
        for number in range(len(self.cluster.running())):
            self.console(number)

        def load(service):
            getattr(self, f"load_{service}")()
            while time.monotonic() < end:
                getattr(self, f"load_{service}")()

        # In this process, the light clients would measure their wait for the interpreter's lock.
        context = multiprocessing.get_context("fork")
        done = context.Event()
        results, sender = context.Pipe(duplex=False)
        self.serving = self.cluster.running()
        light = context.Process(target=self.light_clients, daemon=True,
                                args=([service for service in SERVICES if service not in heavy], done, sender))
        light.start()
        sender.close()
        self.serving = None
        end = time.monotonic() + seconds
        try:
            with concurrent.futures.ThreadPoolExecutor(len(SERVICES)) as pool:
                list(pool.map(load, heavy))
            time.sleep(max(0, end - time.monotonic()))
        finally:
            done.set()
        with results:
            outcome = results.recv()
        light.join()
        return outcome
