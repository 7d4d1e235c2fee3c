"""Semantic search over our manual, with llama.cpp and all-MiniLM-L6-v2. `make test-search-clients` runs it.

It prints how often the right page is among the first three hits for the model-labelled manual_questions.tsv,
and how many of manual_lookups.tsv are right.
"""
import json
import os
import pathlib
import shutil

from search_kit import Search, free_port, serve_search, wait_until

# isort: split
from harness import SOURCE_DIR, ClusterTest, Process, http_get, main

# It has llama.cpp in env/, and minilm.gguf.
LLAMA = pathlib.Path(os.environ.get("SANDSTORE_TEST_LLAMA", f"{SOURCE_DIR}/build/llama"))
EMBEDDING_S = 1800


def labelled(name):
    lines = pathlib.Path(__file__).with_name(name).read_text().splitlines()
    return [line.split("\t") for line in lines if not line.startswith("#")]


QUESTIONS, LOOKUPS = labelled("manual_questions.tsv"), labelled("manual_lookups.tsv")


class RealModel(ClusterTest):
    def test_questions_about_the_manual(self):
        port = free_port()
        nodes = serve_search(self.cluster(size=1, **{"search-embeddings-url": f"http://127.0.0.1:{port}",
                                                     "search-embeddings-timeout": "30s"}))
        server = Process("llama", [f"{LLAMA}/env/bin/llama-server", "-m", f"{LLAMA}/minilm.gguf", "--embeddings",
                                   "--offline", "--port", str(port), "--threads", "1"],
                         f"{nodes.folder}/llama.log")
        server.start()
        self.addCleanup(server.kill)
        wait_until("the model is loaded", lambda: http_get(f"http://127.0.0.1:{port}/health")[0] == 200)
        nodes.start().await_ready()
        search = Search(nodes.nodes[0].search_port).await_ready()
        self.addCleanup(search.close)

        def do(*words):
            return nodes.sandstore(*words).stdout.decode().split()
        manual = pathlib.Path(nodes.folder, "manual")
        for part in "guides", "operations":
            shutil.copytree(f"{SOURCE_DIR}/docs/{part}", manual / part)
        self.assertEqual([page for page, _ in QUESTIONS if not (manual / page).exists()], [])
        (manual / "tokens.txt").write_text("?!" * 450)  # More tokens than the model accepts.
        nodes.fs("sync", str(manual), ":/manual")
        do("index", "attach", "/manual", "--semantic")
        wait_until("all passages are embedded",
                   lambda: search.ok("GET", "/_sources")["sources"][0]["semantic"]["lag_ms"] is not None, EMBEDDING_S)
        files = {hit["_id"]: hit["_source"] for hit in search.ok("GET", "/manual/_search?size=1000")["hits"]["hits"]}
        self.assertEqual({file["passages_status"] for file in files.values()}, {"complete"})
        self.assertGreater(len(files["/manual/tokens.txt"]["passages"]), 1)

        def by_meaning(question):
            query = {"nested": {"path": "passages", "score_mode": "max",
                                "query": {"neural": {"passages.vector": {"query_text": question, "k": 3}}}}}
            return [hit["_id"] for hit in search.ok("POST", "/manual/_search", {"query": query})["hits"]["hits"]]
        rankings = {"all words": lambda question: do("search", "-l", "-n3", "--words", question),
                    "any word": lambda question: do("search", "-l", "-n3", " | ".join(question.split())),
                    "meaning": by_meaning,
                    "hybrid": lambda question: do("search", "-l", "-n3", question)}
        right = {name: sum(f"/manual/{page}" in rank(question) for page, question in QUESTIONS)
                 for name, rank in rankings.items()}
        print(f"\n{len(files)} files, {sum(len(file['passages']) for file in files.values())} passages. "
              f"Of {len(QUESTIONS)} questions, the right page is among the first three for: {right}")
        self.assertGreater(right["hybrid"], max(right["all words"], right["any word"], len(QUESTIONS) // 2))

        def is_right(page, words):
            [hit] = json.loads(nodes.sandstore("search", "--json", "-n1", words).stdout)["hits"]
            return hit["match"] == "similar" if page == "-" else hit["_id"] == f"/manual/{page}"
        wrong = [words for page, words in LOOKUPS if not is_right(page, words)]
        print(f"Of {len(LOOKUPS)} identifiers, names and nonsense, these are wrong: {wrong}")
        self.assertLess(len(wrong), len(LOOKUPS) // 4)


if __name__ == "__main__":
    main()
