#!/usr/bin/env python3
"""Fills in "expected" in a file of cases with the answers of the OpenSearch at $OPENSEARCH_PEER_URL.

    record_cases.py [FILE.jsonl [INDEX]]

The defaults are search_cases.jsonl and "test". It replaces that index."""
import json
import os
import pathlib
import re
import sys
import urllib.error
import urllib.parse
import urllib.request

CASES = pathlib.Path(__file__).parent / (sys.argv[1] if len(sys.argv) > 1 else "search_cases.jsonl")
INDEX = sys.argv[2] if len(sys.argv) > 2 else "test"


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def request(method, path, body=None, **parameters):
    url = f"{os.environ['OPENSEARCH_PEER_URL']}/{INDEX}{path}?{urllib.parse.urlencode(parameters)}"
    data = None if body is None else compact(body).encode()
    try:
        with urllib.request.urlopen(urllib.request.Request(url, data, {"Content-Type": "application/json"},
                                                           method=method)) as response:
            return response.read().decode()
    except urllib.error.HTTPError as error:
        return compact(f"{error.code} {json.load(error)['error']['type']}")


def main():
    index, *cases = map(json.loads, CASES.read_text().splitlines())
    request("DELETE", "")
    request("PUT", "", {"settings": index.get("settings", {}), "mappings": index["mappings"]})
    for document in index["documents"]:
        routing = {"routing": document["routing"]} if "routing" in document else {}
        request("PUT", f"/_doc/{document['id']}", document["source"], **routing)
    request("POST", "/_refresh")
    for deleted in index.get("deleted", []):
        request("DELETE", f"/_doc/{deleted}", refresh="true")
    lines = [compact(index)]
    for case in cases:
        case.pop("expected", None)
        # Numbers keep Java's spelling, so the response is edited as text.
        text = request("POST", "/_search", case["body"], **case.get("parameters", {}))
        text = re.sub(r'"took":\d+,"timed_out":false,|"_shards":\{[^}]*\},', "", text)
        text = text.replace(f'"_index":"{INDEX}"', '"_index":"test"')
        text = re.sub(r'"_shard":"[^"]*","_node":"[^"]*"', '"_shard":"[test][0]","_node":"node"', text)
        lines.append(f'{compact(case)[:-1]},"expected":{text}}}')
    request("DELETE", "")
    CASES.write_text("\n".join(lines) + "\n")


if __name__ == "__main__":
    main()
