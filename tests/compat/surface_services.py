"""The part of the public surface that the search API, the etcd API and the console's API add.

Routes and their parameters are found by asking a node about candidates: for a release, the words in its sources, and
for the current program, what the releases had.
"""
import collections
import pathlib
import re

from compat_kit import Cli, s3_variables
from surface_sources import text_of

ETCD_ROUTES = "routes of the etcd API"
SEARCH_ROUTES = "routes of the search API"
SEARCH_PARAMETERS = "parameters of search "
UNKNOWN_PARAMETER = "no_such_parameter"
PARAMETERS_PER_REQUEST = 100

# Requests whose responses' fields are recorded. Each works on what fill() has stored.
SEARCH_REQUESTS = (
    *(("GET", path, None) for path in (
        "/", "/_cluster/health", "/_cluster/settings", "/books", "/books/_doc/1", "/books/_count", "/books/_stats",
        "/books/_field_caps?fields=*", "/_resolve/index/books", "/_sources/notes", "/_snapshot/main/_all",
        "/_cat/indices?format=json", "/_cat/shards?format=json", "/_cat/nodes?format=json",
        "/_cat/health?format=json")),
    ("PUT", "/books/_doc/2", {"title": "Emma"}),
    ("POST", "/books/_update/2", {"doc": {"year": 1815}}),
    ("POST", "/books/_bulk", '{"index": {"_id": "3"}}\n{"title": "Kim"}\n{"delete": {"_id": "3"}}\n'),
    ("POST", "/books/_mget", {"ids": ["1"]}),
    ("POST", "/books/_delete_by_query", {"query": {"match_none": {}}}),
    ("POST", "/_analyze", {"text": "Dune"}),
    ("POST", "/books/_search", {"query": {"match": {"title": "dune"}}, "highlight": {"fields": {"title": {}}},
                                "aggs": {"by": {"terms": {"field": "title.keyword"}}}}))
KEY = "a2V5"  # "key" in base64.
ETCD_REQUESTS = (
    ("lease/grant", {"ID": 1, "TTL": 600}), ("kv/put", {"key": KEY, "value": KEY}),
    ("kv/put", {"key": KEY, "value": KEY, "lease": 1, "prev_kv": True}), ("kv/range", {"key": KEY}),
    ("kv/txn", {"success": [{"request_range": {"key": KEY}}]}), ("lease/keepalive", {"ID": 1}),
    ("lease/timetolive", {"ID": 1, "keys": True}), ("lease/leases", {}),
    ("kv/deleterange", {"key": KEY, "prev_kv": True}), ("lease/revoke", {"ID": 1}), ("maintenance/status", {}),
    ("cluster/member/list", {}))
CONSOLE_ROUTES = ("/api/me", "/api/buckets", "/api/files/list?path=/docs", "/api/files/stat?path=/docs/small",
                  "/api/files/snapshots?path=/docs", "/api/files/trash?path=/notes", "/api/tables",
                  "/api/tables/rows/rows", "/cluster/overview")
JSON_COMMANDS = ("index status", "search erasure")

# `search` maps a path to the parameters to try.
Candidates = collections.namedtuple("Candidates", "search etcd")


def candidates_in_sources(tree):
    def words_in(text):
        return {word for literal in re.findall(r'"([^"\n]*)"', text) for word in literal.split()}
    files = [path for path in pathlib.Path(tree, "services/search").rglob("*") if path.suffix in (".cc", ".h")]
    text = text_of(path for path in files if re.search(r"\bRoute k|#define SEARCH_", path.read_text()))
    words = words_in(text) | {f"/{prefix}/_ism/{path}" for path in re.findall(r'SEARCH_ISM\("(.*?)"\)', text)
                              for prefix in ("_plugins", "_opendistro")}
    parameters = {word for word in words if re.fullmatch(r"[a-z_]+", word)}
    paths = {word for word in words if re.fullmatch(r"/|/[_{][\w{}/]*[\w}]", word)}
    etcd = re.findall(r'\{"([a-z][a-z/]+)", "\w+", Access', text_of(pathlib.Path(tree, "services/etcd").glob("*.cc")))
    return Candidates(dict.fromkeys(paths, parameters), set(etcd))


def candidates_in_record(recorded):
    search = {route.partition(":")[2]: set() for route in recorded[SEARCH_ROUTES]}
    for section, parameters in recorded.items():
        if section.startswith(SEARCH_PARAMETERS):
            search[section.split()[-1]].update(parameters)
    return Candidates(search, recorded[ETCD_ROUTES])


def accepted_parameters(search, method, path, parameters):
    """With an unknown parameter, the request has no effect, and its error lists all unknown ones."""
    accepted, parameters = set(), sorted(parameters)
    for first in range(0, len(parameters), PARAMETERS_PER_REQUEST):
        tried = parameters[first:first + PARAMETERS_PER_REQUEST]
        reason = search.refused(400, "illegal_argument_exception", method,
                                f"{path}?{'&'.join([UNKNOWN_PARAMETER, *tried])}")
        listed = re.sub(r" -> did you mean.*?\?", "", reason.partition("unrecognized parameter")[2])
        unknown = set(re.findall(r"\[(\w+)\]", listed))
        assert UNKNOWN_PARAMETER in unknown, reason
        accepted.update(set(tried) - unknown)
    return accepted


def add_routes(surface, clients, candidates):
    for pattern, parameters in candidates.search.items():
        path = re.sub(r"\{\w+\}", "x", pattern)
        for method in filter(None, clients.search.request("OPTIONS", path).headers.get("Allow", "").split(",")):
            surface[SEARCH_ROUTES].add(f"{method}:{pattern}")
            if method != "HEAD":  # Its error has no body.
                surface[f"{SEARCH_PARAMETERS}{method} {pattern}"].update(
                    accepted_parameters(clients.search, method, path, parameters))
    for path in candidates.etcd:
        if clients.etcd.request("GET", f"/v3/{path}")[0] == 405:  # Not 404 or 501: the route wants a POST.
            surface[ETCD_ROUTES].add(path)


def cli_of_s3(clients):
    return Cli(clients.cli.program, clients.cli.cluster, **s3_variables(clients.cli.cluster))


def fill(clients):
    cli, search = clients.cli, clients.search.await_ready()
    search.load("books", {1: {"title": "Dune"}})
    search.ok("PUT", "/_snapshot/main", {"type": "s3", "settings": {"bucket": "bucket", "base_path": "search"}})
    search.ok("PUT", "/_snapshot/main/first?wait_for_completion")
    cli("fs", "mkdir", "/notes")
    cli.put("/notes/kept", b"erasure coding")
    cli.put("/notes/removed", b"")
    cli("fs", "rm", "--trash=1h", "/notes/removed")
    cli("index", "attach", "/notes", "notes", "--wait")
    clients.etcd.await_healthy()
    # No bucket sends events to it.
    cli_of_s3(clients)("s3", "webhook", "set", "app", f"http://127.0.0.1:{clients.nodes[0].http_port}/")


def responses(clients):
    """Yields (section, parsed JSON)."""
    for method, path, body in SEARCH_REQUESTS:
        yield f"fields of search {method} {path}", clients.search.ok(method, path, body)
    for path, body in ETCD_REQUESTS:
        yield f"fields of etcd {path}", clients.etcd.ok(path, body)
    for path in ("/version", "/health"):
        yield f"fields of etcd {path}", clients.etcd.request("GET", path)[1]
    for path in CONSOLE_ROUTES:
        yield f"fields of GET {path}", clients.console.ok("GET", path)
    for command in JSON_COMMANDS:
        yield f"fields of {command} --json", clients.cli.json(*command.split())
    yield "fields of s3 webhook ls --json", cli_of_s3(clients).json("s3", "webhook", "ls")
