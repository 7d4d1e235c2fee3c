"""Semantic indices and the neural query, against a stand-in for the embeddings server."""
import base64
import concurrent.futures
import email.utils
import json
import pathlib
import random
import struct
import time
import unittest

from embeddings_kit import FakeEmbeddings, vector_of
from search_kit import Search, basic, free_port, ndjson, serve_search, wait_until
from sources_kit import S3, documents

# isort: split
from access_kit import AccessTest, settings_in
from harness import Cluster

FAILED = "embeddings_exception"
NOTES = {"garage.txt": "The car needs new brakes.", "clinic.txt": "See the doctor on Monday.",
         "park.txt": "The dog ran after a ball.", "zero": "\0\0\0\0"}


def prose(sentences, seed=1):
    choose = random.Random(seed).randrange
    return " ".join(" ".join(f"w{choose(5000)}" for _ in range(5 + choose(10))) + "." for _ in range(sentences))


def neural(text, **parameters):
    return {"nested": {"path": "passages", "score_mode": "max",
                       "query": {"neural": {"passages.vector": {"query_text": text, "k": 1, **parameters}}}}}


def ids(response):
    return [hit["_id"] for hit in response["hits"]["hits"]]


class Semantic(AccessTest):
    @classmethod
    def setUpClass(cls):
        cls.server = FakeEmbeddings(key="sesame")
        cls.addClassCleanup(cls.server.close)
        cls.nodes = serve_search(Cluster(size=1))
        cls.addClassCleanup(cls.nodes.close)
        cls.node, cls.s3_port, cls.folder = cls.nodes.nodes[0], free_port(), pathlib.Path(cls.nodes.folder)
        cls.root = settings_in(cls.nodes.sandstore("key", "cluster", f"{cls.folder}/cluster.key").stdout.decode())
        (cls.folder / "api.key").write_text("sesame\r\n")
        cls.node.flags.update({
            "cluster-key-file": f"{cls.folder}/cluster.key", "s3-listen": f"127.0.0.1:{cls.s3_port}",
            "search-embeddings-url": cls.server.url, "search-embeddings-key-file": f"{cls.folder}/api.key",
            "search-embeddings-model": "toy", "search-embeddings-document-prefix": "passage:",
            "search-embeddings-query-prefix": "query: ", "search-embeddings-timeout": "2s",
            "debug-faults": "true"})
        cls.nodes.start()
        cls.await_node()

    @classmethod
    def await_node(cls):
        wait_until("the node is ready",
                   lambda: cls.nodes.sandstore("whoami", f"--cluster-key-file={cls.folder}/cluster.key").stdout)

    def setUp(self):
        self.server.reset()
        self.admin = self.client(self.root).await_ready()

    def tearDown(self):
        for source in self.admin.ok("GET", "/_sources")["sources"]:
            self.admin.ok("DELETE", f"/_sources/{source['index']}")

    def client(self, who):
        client = Search(self.node.search_port,
                        Authorization=basic(who["SANDSTORE_ACCESS_KEY"], who["SANDSTORE_SECRET_KEY"]))
        self.addCleanup(client.close)
        return client

    def reader(self, name, directory):
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "search:Read", "Resource": "*"}]}
        self.ok(self.root, "policy", "add", name, "-", input=json.dumps(policy).encode())
        return self.user(name, f"--policies={name}", "--uid=1000", f"--exports={directory}:ro")

    def command(self, *words):
        """Returns the output, and keeps the messages in `notices`."""
        done = self.ask(self.root, *words)
        self.notices = done.stderr.decode()
        return done.stdout.decode()

    def do(self, *words):
        return self.ok(self.root, *words).decode()

    def put(self, directory, files):
        local = self.folder / f"upload{directory}"
        for name, content in files.items():
            (local / name).parent.mkdir(parents=True, exist_ok=True)
            (local / name).write_text(content)
        self.do("fs", "sync", str(local), f":{directory}")
        for name in files:
            (local / name).unlink()

    def attach(self, name, files):
        self.put(f"/{name}", files)
        return self.do("index", "attach", f"/{name}", "--semantic", "--wait", "--shards=2")

    def status(self, index):
        return self.admin.ok("GET", f"/_sources/{index}")["sources"][0]["semantic"]

    def checked(self, index):
        """Returns the documents, whose passages must all be parts of their content."""
        found = documents(self.admin, index)
        for document in found.values():
            for passage in document.get("passages", []):
                self.assertEqual(document["content"].encode()[passage["start"]:passage["end"]].decode(),
                                 passage["text"])
                self.assertNotIn("vector", passage)
        return found

    def embedded(self):
        """Waits for the indices, and returns the passages that were embedded since the last call."""
        self.do("index", "status", "--wait")
        texts, self.server.texts = self.server.texts, []
        return [text.removeprefix("passage: ") for text in texts if not text.startswith("query: ")]

    def test_files_are_found_by_meaning_and_words(self):
        report = prose(40) + "\n\nThe physician prescribed rest. " + prose(30, seed=2)
        self.assertIn("notes: semantic, model toy with 256 dimensions", self.attach("notes", NOTES))
        self.assertEqual(self.do("search", "automobile").splitlines()[1], "    passage: The car needs new brakes.")
        self.assertIn("query: automobile", self.server.texts)
        self.assertEqual(self.command("search", "--words", "automobile"), "")
        self.assertEqual(self.command("search", '"automobile"'), "")
        self.assertIn("The **dog** ran", self.do("search", "dog"))
        self.assertEqual(self.do("search", "-l", "-n1", "zero"), "/notes/zero\n")

        self.put("/notes", {"report": report})
        self.put("/plain", {"ad": "A physician is wanted."})
        self.do("index", "attach", "/plain")
        self.embedded()
        hits = json.loads(self.do("search", "--json", "physician"))["hits"]
        self.assertEqual({hit["_id"] for hit in hits[:3]}, {"/notes/report", "/plain/ad", "/notes/clinic.txt"})
        self.assertNotIn("/notes/zero", [hit["_id"] for hit in hits])
        [best] = [hit["passage"] for hit in json.loads(self.do("search", "--json", "doctor prescribed rest"))["hits"]
                  if hit["_id"] == "/notes/report"]
        self.assertIn("The physician prescribed rest.", best["text"])
        self.assertIn("already attached", self.do("index", "attach", "/notes", "--semantic"))
        self.command("index", "attach", "/plain", "--semantic")
        self.assertIn("detach it first", self.notices)

        # The index's users are those who may read all files.
        reader = self.client(self.reader("reader", "/notes"))
        self.assertEqual(ids(reader.ok("POST", "/notes/_search", {"query": neural("puppy")}))[0], "/notes/park.txt")
        self.do("fs", "chmod", "600", "/notes/clinic.txt")
        wait_until("the index is closed", lambda: reader.request("GET", "/notes/_count").status == 403)
        reader.refused(403, "security_exception", "POST", "/notes/_search", {"query": neural("secret")})
        self.assertNotIn("query: secret", self.server.texts)
        self.assertEqual(ids(reader.ok("POST", "/no*/_search", {"query": neural("physician")})), [])
        found = reader.ok("POST", "/_file_search", {"query": "physician on Monday puppy ball"})
        self.assertEqual(ids(found)[0], "/notes/park.txt")
        self.assertNotRegex(json.dumps(found), "clinic|Monday")

    def test_files_with_all_words_precede_those_that_are_only_somewhat_close(self):
        self.attach("close", {"best": "puppy", "far": "unrelated",
                              **{f"dog{number}": f"dog and number {number}" for number in range(10)}})
        self.put("/exact", {"long": prose(100) + " puppy"})
        self.do("index", "attach", "/exact", "--wait")
        self.assertEqual(self.do("search", "-l", "-n2", "puppy").split(), ["/close/best", "/exact/long"])

    def test_hits_in_large_files_have_their_passage_and_snippet(self):
        mark = ',"passages_status":'
        text = f"{prose(1200)} é {mark}\n\nThe physician prescribed rest.\n\n{prose(300, seed=2)}"
        self.attach("large", {"a": "The dog ran.", mark: text})
        for query in "physician prescribed", "physi*", "physiican~1":
            hit = self.admin.ok("POST", "/large/_file_search", {"query": query})["hits"]["hits"][0]
            self.assertEqual(hit["_source"]["path"], f"/large/{mark}")
            self.assertIn("<em>physician</em>", " ".join(hit["highlight"]["content"]))
        hit = self.admin.ok("POST", "/large/_file_search", {"query": "doctor prescribed"})["hits"]["hits"][0]
        stored = documents(self.admin, "large")[f"/large/{mark}"]["passages"]
        self.assertIn(hit["passage"], [{key: one[key] for key in ("start", "end", "text")} for one in stored])

    def test_secrets_stay_in_the_cluster(self):
        secrets = {name: f"token number{number}" for number, name in enumerate(
            (".env", "app/.env-local", "app/.git/config", ".ssh/config", "tls/Server.PEM~", "id_ed25519"))}
        self.put("/project", {**secrets, "environment.txt": "The car."})
        self.command("index", "attach", "/project", "--semantic")
        self.assertIn("are not sent to the embeddings server", self.notices)
        self.assertEqual(self.embedded(), ["The car."])
        self.assertEqual(self.command("search", "-l", "-n1", "number0"), "/project/.env\n")
        self.assertIn("6 files are not fully searchable by meaning: withheld", self.notices)
        self.do("fs", "mv", "/project/.env", "/project/example")
        self.assertEqual(self.embedded(), [secrets[".env"]])
        self.do("index", "attach", "/project", "all", "--semantic", "--send-secrets")
        self.assertEqual(set(self.embedded()), {*secrets.values(), "The car."})

    def test_exact_matches_come_first_and_others_are_labelled(self):
        self.attach("bills", {"minutes": f"{prose(20)} INV-2024-0417 {prose(20, seed=2)}",
                              "letter": f"Your invoice. {prose(40)} INV-2024-0417",
                              **{f"bill{n}": f"Invoice INV-2024-05{n}, room 0417." for n in range(10, 14)}})
        hits = json.loads(self.do("search", "--json", "-n3", "invoice INV-2024-0417?"))["hits"]
        self.assertEqual([(hit["_id"][7:11], hit["match"]) for hit in hits],
                         [("lett", "exact"), ("minu", "exact"), ("bill", "similar")])
        self.assertIn("<em>0417</em>", hits[1]["highlight"]["content"][0])
        self.assertRegex(self.command("search", "-n1", "invoice INV-2024-0999"), r"^/bills/bill.*, similar\)\n")
        self.assertIn("no exact match", self.notices)

    def test_filters_apply_before_the_closest_files_are_chosen(self):
        self.put("/kennel", {"far.md": "dog and many other words", **{str(n): "dog" for n in range(101)}})
        self.do("index", "attach", "/kennel", "--semantic", "--wait")
        self.admin.ok("PUT", "/kennel/_alias/narrow", {"filter": {"term": {"extension": "md"}}})
        for flag in "--type=md", "--index=narrow":
            self.assertEqual(self.do("search", "-l", flag, "puppy"), "/kennel/far.md\n")

    def test_short_files_share_batches(self):
        files = {str(number): f"note{number}" for number in range(40)}
        self.attach("short", files)
        self.assertEqual(set(self.embedded()), set(files.values()))
        self.assertGreater(max(sum("note" in text for text in batch) for batch in self.server.batches), 1)

    def test_retry_after_is_obeyed(self):
        self.attach("busy", NOTES)
        for number, header in enumerate((lambda: "2", lambda: email.utils.formatdate(time.time() + 3, usegmt=True))):
            self.server.reset()
            self.server.retry_after = header
            self.put("/busy", {"new": f"BUSY {number}"})
            self.assertEqual(self.embedded(), [f"BUSY {number}"])
            self.assertGreater(self.server.busy_times[1] - self.server.busy_times[0], 1.9)  # Slowness only adds.

    def test_a_model_may_load_for_longer_than_a_query_waits(self):
        self.attach("cold", NOTES)
        self.server.load_s = 3
        wait_until("the model is loaded", lambda: "garage" in self.command("search", "-l", "automobile"))

    def test_searches_go_on_while_the_model_is_changed(self):
        self.attach("first", NOTES)
        self.server.model = {"dimension": 300}
        self.assertEqual(self.do("search", "-l", "brakes"), "/first/garage.txt\n")
        self.do("index", "attach", "/first", "second", "--semantic")
        self.assertEqual(self.do("search", "-l", "brakes").count("garage"), 1)
        self.do("index", "status", "second", "--wait")
        self.assertEqual(self.command("search", "-l", "-n1", "automobile"), "/first/garage.txt\n")
        self.assertIn("index [first]: the embedding model is not", self.notices)

    def test_prose_is_searched_by_meaning(self):
        self.attach("asked", NOTES)
        for words in "automobile - or not", "what does --automobile do", "automobile + 1", "automobile " + prose(20):
            self.assertIn("/asked/garage.txt", self.do("search", "-l", "--", words))
        for words in "automobile -dog", "automobile +dog":
            self.assertEqual(self.command("search", "-l", words), "")

    def test_a_heavy_client_leaves_the_server_to_others(self):
        self.attach("shared", NOTES)
        light = self.client(self.reader("light", "/shared"))
        light.ok("GET", "/shared/_count")
        with concurrent.futures.ThreadPoolExecutor(20) as pool:
            heavy = [pool.submit(self.client(self.root).request, "POST", "/shared/_search",
                                 {"query": neural("SLOW UNLUCKY")}) for _ in range(20)]
            try:
                wait_until("the server is busy", lambda: len(self.server.held) >= 8)
                self.assertIn("/shared/park.txt", ids(light.ok("POST", "/shared/_search", {"query": neural("puppy")})))
                self.assertFalse(any(search.done() for search in heavy))
            finally:
                self.server.release.set()
        self.assertIn("fails on this query", str([search.result().body for search in heavy]))

    def test_refused_passages_are_offered_again(self):
        self.attach("later", NOTES)
        self.server.bytes_max = 50  # It accepts the probe.
        self.put("/later", {"long": prose(30)})
        wait_until("the passages are refused", lambda: self.status("later")["partial"] == 1)
        self.server.bytes_max = 2000
        wait_until("they are embedded", lambda: self.status("later")["partial"] == 0)
        self.assertEqual(self.checked("later")["/later/long"]["passages_status"], "complete")
        self.assertEqual(self.do("search", "-l", "-n1", prose(30)[:300]), "/later/long\n")

    def test_pending_files_lag_after_the_clock_was_set_back(self):
        def set_clock(offset_ms):
            faults = {"wall_clock_offset_ms": offset_ms}
            self.assertEqual(self.web(self.node, "POST", "/debug/faults", self.root, faults)[0], 200)
        self.addCleanup(set_clock, 0)
        set_clock(20_000)
        self.attach("timed", NOTES)
        self.server.is_down = True
        self.put("/timed", {"new": "Fresh"})
        wait_until("the file is pending", lambda: self.status("timed")["pending"] == 1)
        set_clock(0)
        wait_until("the lag is unknown", lambda: self.status("timed")["lag_ms"] is None)
        self.server.is_down = False
        self.assertIn("Fresh", self.embedded())

    def test_the_neural_query_works_on_any_vector_field(self):
        self.admin.ok("PUT", "/own", {"mappings": {"properties": {"v": {"type": "knn_vector", "dimension": 256}}}})
        packed = base64.b64encode(struct.pack("<256f", *vector_of("dog"))).decode()
        self.admin.load("own", {"car": {"v": vector_of("car"), "neural": "a"}, "dog": {"v": packed, "neural": "b"}})
        for text in "dog", packed[:-8], base64.b64encode(b"\xff" * 1024).decode():
            self.admin.refused(400, "mapper_parsing_exception", "PUT", "/own/_doc/bad", {"v": text})

        def query(text="puppy", **parameters):
            return {"neural": {"v": {"query_text": text, **parameters}}}

        def found(body):
            return ids(self.admin.ok("POST", "/own/_search", body))
        self.assertEqual(found({"query": query()}), ["dog", "car"])
        self.assertEqual(found({"query": query(model_id="toy", min_score=0.4)}), ["dog"])
        self.assertEqual(found({"query": query(k=1, filter={"term": {"neural": {"value": "a"}}})}), ["car"])
        self.assertEqual(found({"query": query(filter=query("automobile", k=1))}), ["car"])
        self.assertEqual(found({"query": {"bool": {"must_not": query(k=1)}}}), ["car"])
        self.server.texts = []
        self.assertEqual(found({"query": {"hybrid": {"queries": [query(k=1), query(k=2)]}}, "search_pipeline": {
            "phase_results_processors": [{"normalization-processor": {}}]}}), ["dog", "car"])
        self.assertEqual(self.server.texts, ["query: puppy"])
        self.assertEqual(self.admin.ok("POST", "/own/_count", {"query": query(k=1)})["count"], 1)
        point = self.admin.ok("POST", "/own/_search/point_in_time?keep_alive=1m")["pit_id"]
        self.assertEqual(ids(self.admin.ok("POST", "/_search", {"pit": {"id": point}, "query": query(k=1)})), ["dog"])
        good, bad = self.admin.ok("POST", "/own/_msearch",
                                  ndjson({}, {"query": query(k=1)}, {}, {"query": query("POISON")}))["responses"]
        self.assertEqual((ids(good), bad["status"], bad["error"]["type"]), (["dog"], 400, FAILED))
        for wrong, reason in ((query(" "), "requires a [query_text]"), (query(model_id="x"), "only model is [toy]"),
                              (query("a" * 20000), "the limit is"), (query(vector=[1]), "not support [vector]"),
                              (query(query_image="a"), "[query_image]"), (query(k=0), "requires k"),
                              ({"neural": {"v": "a"}}, "requires a [query_text]"),
                              ({"bool": {"should": [query()] * 17}}, "at most 16")):
            response = self.admin.request("POST", "/own/_search", {"query": wrong})
            self.assertEqual(response.status, 400)
            self.assertIn(reason, response.raw.decode())

    def test_unchanged_passages_are_not_embedded_again(self):
        text = prose(300)
        self.attach("drafts", {"old/a": text, "old/b": prose(50, seed=2)})
        self.assertGreater(len(self.embedded()), 20)
        for change in (("chmod", "640", "/drafts/old/a"), ("mv", "/drafts/old/b", "/drafts/old/c"),
                       ("mv", "/drafts/old", "/drafts/renamed")):
            self.do("fs", *change)
            self.assertEqual(self.embedded(), [], change)
        self.put("/drafts", {"renamed/a": "A new first sentence. " + text})
        self.assertIn(len(self.embedded()), (1, 2, 3))

        # The words come first, and no vector of the old text stays.
        self.server.is_down = True
        self.put("/drafts", {"renamed/a": "A new first sentence. " + text + " The dog barks.", "renamed/c": "A car."})
        wait_until("the words are found", lambda: len(self.command("search", "-l", "barks | car").split()) == 2)
        found = self.checked("drafts")
        self.assertEqual([found[f"/drafts/renamed/{name}"]["passages_status"] for name in "ac"], ["pending"] * 2)
        self.assertEqual(found["/drafts/renamed/c"]["passages"], [])
        self.node.kill()
        self.server.is_down = False
        self.node.start()
        self.await_node()
        self.admin = self.client(self.root).await_ready()
        self.put("/drafts", {"copy": text})
        self.assertIn(len(self.embedded()), (2, 3, 4, 5, 6))
        self.assertEqual({document["passages_status"] for document in self.checked("drafts").values()}, {"complete"})

    def test_a_bad_passage_costs_only_itself(self):
        self.server.bytes_max = 600
        poisoned = prose(40) + " POISON " + prose(40, seed=2) + " NAN " + prose(20, seed=3)
        status = self.attach("odd", {"poisoned": poisoned, "chinese": "春眠不觉晓处处闻啼鸟" * 100, "blank": " \n",
                                     "long": "All work and no play.\n" * 60000})
        self.assertIn("only in their beginning: 1; files with refused passages: 1", status)
        found = self.checked("odd")
        self.assertEqual({name[5:]: document.get("passages_status") for name, document in found.items()},
                         {"poisoned": "partial", "chinese": "complete", "long": "truncated", "blank": None})
        self.assertEqual("".join(part["text"] for part in found["/odd/chinese"]["passages"]),
                         found["/odd/chinese"]["content"])
        self.assertIn(len(found["/odd/long"]["passages"]), range(990, 1001))
        self.assertGreater(sum(len(text) for text in self.embedded() if text in poisoned), len(poisoned) - 500)
        self.command("search", "play")
        self.assertIn("1 file is not fully searchable by meaning: too long", self.notices)
        self.do("fs", "chmod", "640", "/odd/poisoned")
        self.assertEqual(self.embedded(), [])

        self.server.bytes_max = 2000
        self.put("/odd", {"unlucky": "UNLUCKY " + prose(60, seed=4), "stuck": "HANG", "good": "A dog."})
        wait_until("the file is named", lambda: "unlucky" in self.status("odd").get("error", ""))
        wait_until("the others are done", lambda: self.status("odd")["pending"] == 2 and self.server.is_hanging)
        self.assertGreater(len(self.checked("odd")["/odd/unlucky"]["passages"]), 2)
        self.assertEqual(self.command("search", "-l", "-n1", "puppy"), "/odd/good\n")
        self.do("fs", "rm", "/odd/unlucky", "/odd/stuck")
        self.embedded()
        self.assertNotIn("error", self.status("odd"))

    def test_words_are_found_while_the_server_is_unusable(self):
        self.attach("faults", NOTES)
        for number, (fault, value, status, reason) in enumerate((
                ("is_down", True, 503, "HTTP status 503"), ("is_silent", True, 503, "no response within 2000 ms"),
                ("model", {"salt": "other"}, 409, "another vector"), ("model", {"dimension": 8}, 409, "8 dimensions"))):
            setattr(self.server, fault, value)
            self.assertIn(reason, self.admin.refused(status, FAILED, "POST", "/faults/_search", {"query": neural("a")}))
            self.put("/faults", {f"new{number}": f"Fresh{number}"})
            wait_until("the file is found", lambda: self.command("search", "-l", f"fresh{number}"))  # noqa: B023
            self.assertRegex(self.notices, f"searched by words only: .*{reason}")
            wait_until("the status shows it", lambda: self.status("faults")["pending"] == 1)
            self.assertIn(reason, self.do("index", "status"))
            wait_until("health shows it", lambda: reason.encode() in self.node.get("/health")[1])  # noqa: B023
            if number == 0:
                self.command("index", "status", "--wait", "--timeout=1s")
                self.assertIn("cannot embed passages", self.notices)
                self.command("index", "attach", "/faults", "second", "--semantic")
                self.assertIn("is unavailable", self.notices)
            self.server.reset()
            wait_until("the job recovers", lambda: self.status("faults")["pending"] == 0)
            self.assertEqual(self.embedded(), [f"Fresh{number}"])

    def test_backups_and_snapshots_keep_the_model(self):
        s3 = S3(self.s3_port, self.root["SANDSTORE_ACCESS_KEY"], self.root["SANDSTORE_SECRET_KEY"])
        for bucket in "texts", "saved":
            s3.ok("PUT", bucket)
        s3.ok("PUT", "texts/garage", body=NOTES["garage.txt"].encode())
        s3.ok("PUT", "texts/draft.tmp", body=b"A car.")
        self.do("index", "attach", "s3://texts", "--semantic", "--wait", "--exclude=*.tmp,old")
        self.do("backup", "create", f"{self.folder}/backup")
        self.admin.ok("PUT", "/_snapshot/saved", {"type": "s3", "settings": {"bucket": "saved"}})
        self.admin.ok("PUT", "/_snapshot/saved/one?wait_for_completion=true", {"indices": "texts"})
        self.embedded()
        for restore, embedded in (
                (lambda: self.do("backup", "restore", f"{self.folder}/backup", "--index=texts"), []),
                (lambda: self.admin.ok("POST", "/_snapshot/saved/one/_restore?wait_for_completion=true"),
                 [NOTES["garage.txt"]])):
            self.do("index", "detach", "texts")
            restore()
            self.assertEqual(self.embedded(), embedded)
            self.assertEqual(self.do("search", "-l", "automobile"), "s3://texts/garage\n")


if __name__ == "__main__":
    unittest.main(verbosity=2)
