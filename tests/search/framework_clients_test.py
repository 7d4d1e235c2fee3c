"""Haystack, LlamaIndex and the two Java clients, unchanged. `make test-search-clients` runs them."""
import math
import os
import pathlib
import unittest

os.environ["HAYSTACK_TELEMETRY_ENABLED"] = "false"  # Haystack reads it when it is imported.

from haystack import Document
from haystack.document_stores.errors import DuplicateDocumentError
from haystack.document_stores.types import DuplicatePolicy
from haystack_integrations.components.retrievers import opensearch as retrievers
from haystack_integrations.document_stores.opensearch import OpenSearchDocumentStore
from llama_index.core.schema import TextNode
from llama_index.core.vector_stores.types import MetadataFilter, MetadataFilters, VectorStoreQuery
from llama_index.vector_stores.opensearch import OpensearchVectorClient, OpensearchVectorStore
from search_kit import PATIENCE_S, SearchTest

# isort: split
import harness

FETCHED = pathlib.Path(os.environ.get("SANDSTORE_SEARCH_CLIENTS", f"{harness.SOURCE_DIR}/build/clients"))
# The text, the direction of the vector in degrees, and the metadata.
NOTES = {"a": ("green tea", 0, {"kind": "drink", "price": 3, "tags": ["hot", "light"]}),
         "b": ("black coffee", 30, {"kind": "drink", "price": 4, "tags": ["hot"]}),
         "c": ("cake for tea time", 60, {"kind": "pastry", "price": 5, "tags": ["sweet", "light"]})}


def vector(degrees):
    return [math.cos(math.radians(degrees)), math.sin(math.radians(degrees))]


class Frameworks(SearchTest):
    def test_haystack(self):
        store = OpenSearchDocumentStore(hosts=f"http://127.0.0.1:{self.search.port}", index="haystack",
                                        embedding_dim=2, timeout=PATIENCE_S)
        self.addCleanup(store.close)
        documents = [Document(id=key, content=text, embedding=vector(degrees), meta=meta)
                     for key, (text, degrees, meta) in NOTES.items()]
        drinks = {"field": "meta.kind", "operator": "==", "value": "drink"}

        def ids(retriever, *query, **options):
            return "".join(document.id for document in retriever.run(*query, **options)["documents"])
        self.assertEqual(store.write_documents(documents), 3)
        self.assertRaises(DuplicateDocumentError, store.write_documents, documents, DuplicatePolicy.FAIL)
        self.assertEqual(ids(retrievers.OpenSearchBM25Retriever(document_store=store), "tea"), "ac")
        nearest = retrievers.OpenSearchEmbeddingRetriever(document_store=store)
        self.assertEqual(ids(nearest, vector(50)), "cba")
        self.assertEqual(ids(nearest, vector(50), filters=drinks, efficient_filtering=True), "ba")
        by_metadata = retrievers.OpenSearchMetadataRetriever(document_store=store, metadata_fields=["kind"])
        # The fuzzy query string `*pastri~2*` ends in a separate `*`, which matches everything, as in OpenSearch.
        for mode, text, kinds in [("strict", "pastry", ["pastry"]), ("fuzzy", "pastri", ["pastry", "drink"])]:
            self.assertEqual(by_metadata.run(text, mode=mode)["metadata"], [{"kind": kind} for kind in kinds], mode)
        same_tags = {"field": "meta.tags", "operator": "==", "value": ["light", "hot"]}
        self.assertEqual([document.id for document in store.filter_documents(same_tags)], ["a"])
        self.assertEqual(store.get_metadata_field_unique_values("kind", "PAST"), (["pastry"], 1))
        self.assertEqual(store.update_by_filter(drinks, {"price": 9}, refresh=True), 2)
        self.assertEqual(store.get_metadata_field_min_max("price"), {"min": 5, "max": 9})
        self.assertEqual(store.delete_by_filter(drinks, refresh=True), 2)
        self.assertEqual(store.count_documents(), 1)
        store.delete_all_documents(recreate_index=True)
        self.assertEqual(store.count_documents(), 0)

    def test_llama_index(self):
        self.search.ok("PUT", "/_search/pipeline/mix", {"phase_results_processors": [{"normalization-processor": {
            "combination": {"technique": "arithmetic_mean", "parameters": {"weights": [0.7, 0.3]}}}}]})
        store = OpensearchVectorStore(OpensearchVectorClient(
            f"http://127.0.0.1:{self.search.port}", "llama", 2, search_pipeline="mix", timeout=PATIENCE_S))
        self.addCleanup(store.close)
        store.add([TextNode(id_=key, text=text, embedding=vector(degrees), metadata=meta)
                   for key, (text, degrees, meta) in NOTES.items()])

        def ids(*condition, **options):
            if condition:
                options["filters"] = MetadataFilters(filters=[MetadataFilter(
                    key=condition[0], operator=condition[1], value=condition[2])])
            return "".join(store.query(VectorStoreQuery(query_embedding=vector(50), similarity_top_k=3, **options)).ids)
        self.assertEqual(ids(), "cba")
        self.assertEqual(ids("kind", "==", "drink"), "ba")
        self.assertEqual(ids("price", ">", 3), "cb")
        self.assertEqual(ids("tags", "all", ["hot", "light"]), "a")
        self.assertEqual(ids(mode="text_search", query_str="tea"), "ac")
        self.assertEqual(ids(mode="hybrid", query_str="green"), "acb")
        store.delete_nodes(["c"])
        self.assertEqual(ids(), "ba")
        store.clear()
        self.assertEqual(ids(), "")

    def run_java(self, program):
        done = harness.run(["java", "-XX:TieredStopAtLevel=1", "-cp", f"{FETCHED}/search-jars/*",
                            pathlib.Path(__file__).with_name("java") / program, str(self.search.port)], text=True)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_opensearch_java(self):
        self.run_java("TypedClient.java")

    def test_java_high_level_client(self):
        self.run_java("HighLevelClient.java")


if __name__ == "__main__":
    unittest.main(verbosity=2)
