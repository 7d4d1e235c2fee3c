"""Helpers for the tests of indices that are attached to directories and buckets."""
import os
import sys

from search_kit import wait_until

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "s3"))
from s3_kit import S3, xml  # noqa: E402, F401


def documents(client, index):
    """All documents by id, or None if the index cannot be searched now."""
    response = client.request("GET", f"/{index}/_search?size=10000&allow_partial_search_results=false")
    return {hit["_id"]: hit["_source"] for hit in response.body["hits"]["hits"]} if response.status == 200 else None


def await_contents(client, index, expected):
    """Waits until the index has exactly these ids and contents. None stands for a document without content."""
    seen = {}

    def matches():
        seen.update(documents=documents(client, index))
        found = seen["documents"]
        return found is not None and {key: source.get("content") for key, source in found.items()} == expected
    try:
        wait_until(f"{index} has converged", matches)
    except AssertionError as error:
        raise AssertionError(f"{error}: {str(seen)[:3000]} {client.request('GET', '/_sources').body}") from None
    return seen["documents"]
