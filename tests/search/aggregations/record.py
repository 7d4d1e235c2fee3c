#!/usr/bin/env python3
"""Records a real OpenSearch's responses in this folder's *_cases.jsonl: record.py http://127.0.0.1:9200

To add a case, append a line with only its request, and run this. It replaces the indices named in fixture.json.
"""

import json
import sys
import urllib.error
import urllib.request
from pathlib import Path

HERE = Path(__file__).parent


def call(method, path, body=None):
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(sys.argv[1] + path, data, {"content-type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=20) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        return json.load(error)


def create(index, properties, documents):
    call("DELETE", f"/{index}")
    call("PUT", f"/{index}", {"settings": {"number_of_replicas": 0}, "mappings": {"properties": properties}})
    for document in documents:
        assert call("POST", f"/{index}/_doc", document)["result"] == "created"
    call("POST", f"/{index}/_refresh")


def search(indices, case):
    body = {"size": 0, "aggs": case["aggs"], "query": case.get("query", {"match_all": {}})}
    response = call("POST", f"/{indices}/_search?typed_keys={json.dumps(case.get('typed_keys', False))}", body)
    if "error" not in response:
        return response["aggregations"]
    error = response["error"]
    if error["type"] == "search_phase_execution_exception":
        error = error["root_cause"][0] if error["root_cause"] else error["caused_by"]
    return {"error": error["type"], "reason": error["reason"]}


def record_aggregation(case):
    """`one` is the response from one shard, and `three` that from three if it differs."""
    case.pop("three", None)
    case["one"] = search("aggs-all,aggs-other" if case.get("with_other") else "aggs-all", case)
    if not case.get("with_other") and (three := search("aggs-0,aggs-1,aggs-2", case)) != case["one"]:
        case["three"] = three


def record_date(case):
    """A date_range aggregation shows how its bound was parsed, and prints it again."""
    source = {"field": "at", "format": case["format"], "time_zone": case.get("zone", "Z")}
    response = search("aggs-all", {"aggs": {"a": {"date_range": {**source, "ranges": [{"from": case["text"]}]}}}})
    bucket = response["a"]["buckets"][0] if "a" in response else None
    case["result"] = bucket and [int(bucket["from"]), bucket["from_as_string"]]


def rewrite(name, record):
    cases = [json.loads(line) for line in (HERE / name).read_text().splitlines()]
    for case in cases:
        record(case)
    (HERE / name).write_text("".join(json.dumps(case, separators=(",", ":")) + "\n" for case in cases))


fixture = json.loads((HERE / "fixture.json").read_text())
create("aggs-all", fixture["properties"], fixture["documents"])
create("aggs-other", fixture["other_properties"], fixture["other_documents"])
for shard in range(3):
    create(f"aggs-{shard}", fixture["properties"], fixture["documents"][shard::3])
rewrite("aggregation_cases.jsonl", record_aggregation)
rewrite("date_cases.jsonl", record_date)
