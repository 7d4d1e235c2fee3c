"""Requests with scripts and the answers of OpenSearch 2.19, in script_cases.jsonl. They run in order.
application_cases.jsonl has indices and queries in the form of Temporal, Mastodon, Jaeger and Grafana.

A case has "run", the source of a script for _execute, or "request" and "body". Running this file fills in "expected"
from the OpenSearch on 127.0.0.1 at $OPENSEARCH_PEER_URL, and replaces the indices "scripts-*" and "apps-*" there."""
import json
import os
import pathlib
import urllib.parse

from random_scripts import PARAMS
from search_kit import Search

CASES = pathlib.Path(__file__).with_name("script_cases.jsonl")
APPLICATION_CASES = CASES.with_name("application_cases.jsonl")
CONTEXTS = ("aggregation_selector aggs bucket_aggregation field filter moving-function number_sort painless_test score "
            "string_sort terms_set update")
VOLATILE = {"took", "_shards", "_primary_term", "timed_out", "max_score", "retries", "throttled_millis",
            "requests_per_second", "throttled_until_millis", "shards_acknowledged", "forced_refresh"}


def allow_compilations(peer):
    rates = {f"script.context.{name}.max_compilations_rate": "unlimited" for name in CONTEXTS.split()}
    peer.ok("PUT", "/_cluster/settings", {"transient": rates})


def read_cases(path):
    return [json.loads(line) for line in path.read_text().splitlines()]


def comparable(value):
    if isinstance(value, dict):
        return {key: comparable(member) for key, member in value.items() if key not in VOLATILE}
    if isinstance(value, list):
        return [comparable(item) for item in value]
    return float(f"{value:.6g}") if isinstance(value, float) else value


def answer(client, case):
    """An error is given by its status and the type of its root cause."""
    if "run" in case:
        response = client.request("POST", "/_scripts/painless/_execute",
                                  {"script": {"source": case["run"], "params": PARAMS}})
    else:
        response = client.request(*case["request"].split(), case.get("body"))
    if error := response.body.get("error"):
        return f"{response.status} {(error['root_cause'] or [error])[0]['type']}"
    return response.body["result"] if "run" in case else comparable(response.body)


def main():
    peer = Search(urllib.parse.urlsplit(os.environ["OPENSEARCH_PEER_URL"]).port)
    allow_compilations(peer)
    for path in (CASES, APPLICATION_CASES):
        peer.ok("DELETE", "/scripts-*,apps-*")
        cases = [{**case, "expected": answer(peer, case)} for case in read_cases(path)]
        path.write_text("".join(json.dumps(case, ensure_ascii=False, separators=(",", ":")) + "\n" for case in cases))
    peer.ok("DELETE", "/scripts-*,apps-*")


if __name__ == "__main__":
    main()
