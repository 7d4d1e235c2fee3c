#!/usr/bin/env python3
"""Ask a real OpenSearch for the "expected" member of each case in the analysis, mapping and highlighting tests.

    record_cases.py HOST:PORT FILE.jsonl...

Rewrites the files. Creates and deletes the index "recorded", so use a server of your own.
"""
import http.client
import json
import pathlib
import sys


class RefusedError(Exception):
    pass


def call(method, path, body=None):
    server.request(method, path, None if body is None else json.dumps(body), {"Content-Type": "application/json"})
    reply = json.load(server.getresponse())
    if "error" in reply:
        raise RefusedError("{type}: {reason}".format(**reply["error"]))
    return reply


def outcome(run, *arguments):
    try:
        return run(*arguments)
    except RefusedError as error:
        return str(error)


def create_index(case):
    outcome(call, "DELETE", "/recorded")
    settings = {"number_of_replicas": 0, "translog.durability": "async", "analysis": case.get("analysis", {})}
    call("PUT", "/recorded", {"settings": settings, "mappings": case.get("mappings", {})})


def analyze(case):
    has_index = "analysis" in case or "mappings" in case
    if has_index:
        create_index(case)
    reply = call("POST", "/recorded/_analyze" if has_index else "/_analyze", case["request"])
    return ["/".join(str(value) for value in token.values()) for token in reply["tokens"]]


def write(step):
    path = "/recorded/_mapping" if "update" in step else "/recorded/_doc/1"
    call("PUT", path, step.get("update", step.get("document")))
    return "ok"


def highlight(step):
    hits = call("POST", "/recorded/_search", {key: step[key] for key in ("query", "highlight")})["hits"]["hits"]
    return dict(sorted(hits[0]["highlight"].items())) if hits and "highlight" in hits[0] else None


def run_case(case):
    if "request" in case:
        return analyze(case)
    create_index(case)
    if "document" in case:
        call("PUT", "/recorded/_doc/1?refresh", case["document"])
    for step in case.get("steps", []):
        step["expected"] = outcome(highlight if "highlight" in step else write, step)
    return "ok" if "document" in case else call("GET", "/recorded/_mapping")["recorded"]["mappings"]


server = http.client.HTTPConnection(sys.argv[1], timeout=120)
for file in map(pathlib.Path, sys.argv[2:]):
    cases = [json.loads(line) for line in file.read_text().split("\n") if line]
    for entry in cases:
        entry["expected"] = outcome(run_case, entry)
    file.write_text("".join(json.dumps(entry, ensure_ascii=False, separators=(",", ":")) + "\n" for entry in cases))
outcome(call, "DELETE", "/recorded")
