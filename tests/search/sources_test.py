"""Indices that follow a directory or a bucket prefix: their documents, their permissions and their commands."""
import json
import os
import unicodedata
import unittest

from search_kit import Search, basic, free_port, ndjson, serve_search, wait_until
from sources_kit import S3, await_contents, documents, xml

# isort: split
from access_kit import AccessTest, settings_in
from harness import Cluster

DENIED = "security_exception"
TEXT = "Café in Zürich,\r\nà côté\n"
ENCODED = {
    "utf-8": TEXT.encode(), "bom": TEXT.encode("utf-8-sig"), "latin-1": TEXT.encode("latin-1"),
    "utf-16": TEXT.encode("utf-16"), "utf-16-be-bom": b"\xfe\xff" + TEXT.encode("utf-16-be"),
    "utf-16-le": TEXT.encode("utf-16-le"), "utf-16-be": TEXT.encode("utf-16-be"), "utf-32": TEXT.encode("utf-32"),
    "colored": TEXT.replace("Zürich", "\x1b[1;31mZürich\x1b[0m").encode(),
    "decomposed": unicodedata.normalize("NFD", TEXT).encode(),
    "json": json.dumps({"title": TEXT}).encode(), "json-utf-16": json.dumps([TEXT]).encode("utf-16"),
}
BINARY = {"elf": b"\x7fELF\2\1\1" + bytes(9) + TEXT.encode(),
          "png": b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR" + bytes(range(256)),
          "pdf": b"%PDF-1.7\n" + TEXT.encode(), "zeros": bytes(4096)}


def allow(actions, *resources, effect="Allow"):
    return {"Effect": effect, "Action": actions, "Resource": list(resources) or "*"}


class Sources(AccessTest):
    @classmethod
    def setUpClass(cls):
        cls.nodes = serve_search(Cluster(size=1))
        cls.addClassCleanup(cls.nodes.close)
        cls.node, cls.s3_port, key_file = cls.nodes.nodes[0], free_port(), f"{cls.nodes.folder}/cluster.key"
        cls.root = settings_in(cls.nodes.sandstore("key", "cluster", key_file).stdout.decode())
        cls.node.flags.update({"cluster-key-file": key_file, "s3-listen": f"127.0.0.1:{cls.s3_port}"})
        cls.nodes.start()
        wait_until("the node is ready", lambda: cls.nodes.sandstore("whoami", f"--cluster-key-file={key_file}").stdout)

    def setUp(self):
        self.admin = self.client(self.root).await_ready()
        self.s3 = S3(self.s3_port, self.root["SANDSTORE_ACCESS_KEY"], self.root["SANDSTORE_SECRET_KEY"])

    def client(self, who):
        client = Search(self.node.search_port,
                        Authorization=basic(who["SANDSTORE_ACCESS_KEY"], who["SANDSTORE_SECRET_KEY"]))
        self.addCleanup(client.close)
        return client

    def run_ok(self, *words, **options):
        return self.ok(self.root, *words, **options).decode()

    def upload(self, directory, files):
        """Creates `directory` with `files`, a dict of bytes by relative path."""
        local = os.fsencode(self.nodes.folder + "/upload" + directory)
        for name, content in files.items():
            path = os.path.join(local, os.fsencode(name))
            os.makedirs(os.path.dirname(path), exist_ok=True)
            with open(path, "wb") as file:
                file.write(content)
        self.run_ok("fs", "sync", local, f":{directory}")

    def user_with(self, name, statements, *flags):
        policy = json.dumps({"Version": "2012-10-17", "Statement": statements})
        self.run_ok("policy", "add", name, "-", input=policy.encode())
        return self.user(name, f"--policies={name}", *flags)

    def test_an_attached_index_gets_the_default_number_of_replicas(self):
        def set_default(replicas):
            self.admin.ok("PUT", "/_cluster/settings", {"persistent": {"cluster.default_number_of_replicas": replicas}})

        self.upload("/replicas", {"a.txt": b"alpha"})
        set_default(4)
        self.addCleanup(set_default, None)
        for index, settings, expected in ("by-default", {}, "4"), ("by-choice", {"number_of_replicas": 0}, "0"):
            self.admin.ok("PUT", f"/_sources/{index}", {"directory": "/replicas", "settings": settings})
            self.addCleanup(self.admin.ok, "DELETE", f"/_sources/{index}")
            found = self.admin.ok("GET", f"/{index}/_settings")[index]["settings"]["index"]
            self.assertEqual(found["number_of_replicas"], expected)

    def test_an_index_follows_its_directory(self):
        self.upload("/docs", {"a.txt": b"alpha", "old/b.txt": b"beta", "old/deep/c.txt": b"gamma", "gone": b"delta"})
        self.upload("/docs2", {"outside": b"epsilon", "sibling": b"zeta"})
        self.assertIn("index docs is now attached to /docs", self.run_ok("index", "attach", "/docs/", "--shards=2"))
        self.assertIn("already attached", self.run_ok("index", "attach", "/docs"))
        await_contents(self.admin, "docs", {"/docs/a.txt": "alpha", "/docs/old/b.txt": "beta", "/docs/gone": "delta",
                                            "/docs/old/deep/c.txt": "gamma"})
        self.run_ok("fs", "put", "-", "/docs/a.txt", input=b"omega")
        for change in ["mv /docs/old /docs/new", "rm /docs/gone", "mv /docs2/outside /docs/inside",
                       "ln /docs/a.txt /docs/link", "ln -s /docs2/sibling /docs/symbolic", "mv /docs/new/b.txt /docs2",
                       "chown 7:8 /docs/a.txt", "setfattr -n user.project -v apollo /docs/a.txt"]:
            self.run_ok("fs", *change.split())
        (status,) = json.loads(self.run_ok("index", "status", "docs", "--wait", "--json"))["sources"]
        self.assertEqual([status[key] for key in ("source", "state", "documents")], ["/docs", "following", 4])
        found = documents(self.admin, "docs")
        self.assertEqual({key: source["content"] for key, source in found.items()},
                         {"/docs/a.txt": "omega", "/docs/link": "omega", "/docs/inside": "epsilon",
                          "/docs/new/deep/c.txt": "gamma"})
        self.assertEqual([found["/docs/link"][key] for key in ("type", "name", "size", "owner", "group", "tags")],
                         ["file", "link", 5, "7", "8", ["project=apollo"]])
        for method, path in [("PUT", "/docs/_doc/1"), ("POST", "/docs/_update/%2Fdocs%2Flink")]:
            self.admin.refused(403, "cluster_block_exception", method, path, {"doc": {}})
        self.run_ok("fs", "rm", "-r", "/docs")
        await_contents(self.admin, "docs", {})
        self.run_ok("index", "detach", "docs")
        self.admin.refused(404, "index_not_found_exception", "GET", "/docs/_search")

    def test_an_index_follows_its_prefix(self):
        self.s3.put("photos")
        self.s3.versioning("photos")
        self.s3.put("photos/in/a", "alpha", x_amz_meta_camera="leica", content_type="text/plain")
        self.s3.put("photos/in/gone", "beta")
        self.s3.put("photos/out", "gamma")
        self.run_ok("index", "attach", "s3://photos/in/")
        await_contents(self.admin, "photos-in", {"in/a": "alpha", "in/gone": "beta"})
        self.s3.put("photos/in/gone", "бета".encode("cp1251"), content_type="text/plain; charset=Windows-1251")
        await_contents(self.admin, "photos-in", {"in/a": "alpha", "in/gone": "бета"})
        large = "word " * 4000
        self.s3.put("photos/in/large", large)
        self.s3.ok("DELETE", "photos/in/gone")
        self.s3.ok("PUT", "photos/in/a", "tagging", xml(Tagging={"TagSet": {"Tag": {"Key": "place", "Value": "oslo"}}}))
        self.run_ok("index", "status", "photos-in", "--wait")
        found = documents(self.admin, "photos-in")
        self.assertEqual({key: source["content"] for key, source in found.items()},
                         {"in/a": "alpha", "in/large": large})
        self.assertEqual([found["in/a"][key] for key in ("type", "bucket", "owner", "tags", "metadata")],
                         ["object", "photos", "root", ["place=oslo"], ["camera=leica"]])
        self.assertRegex(self.run_ok("search", "oslo"),
                         r"^s3://photos/in/a  \(5 B, .*\)\n    tag: place=\*\*oslo\*\*\n$")

        reads = [allow("search:Read"), allow("s3:ListBucket", "arn:aws:s3:::photos")]
        get = ["s3:GetObject", "s3:GetObjectTagging"]
        whole = self.user_with("whole", [*reads, allow(get, "arn:aws:s3:::photos/in/*")])
        self.assertEqual(self.ok(whole, "search", "-l", "alpha"), b"s3://photos/in/a\n")
        part = self.user_with("part", [*reads, allow(get, "arn:aws:s3:::photos/in/a*")])
        self.assertIn("s3:GetObject is not allowed for every object",
                      self.client(part).refused(403, DENIED, "GET", "/photos-in/_search"))
        self.assertEqual(self.ok(part, "search", "-l", "alpha | word"), b"s3://photos/in/a\n")
        denial = {**allow("s3:GetObject", "arn:aws:s3:::photos/in/large", effect="Deny"), "Principal": "*"}
        self.s3.ok("PUT", "photos", "policy", json.dumps({"Version": "2012-10-17", "Statement": [denial]}))
        self.client(whole).refused(403, DENIED, "GET", "/photos-in/_search")

    def test_text_is_found_in_any_encoding_and_binary_content_is_skipped(self):
        self.upload("/texts", {**ENCODED, **BINARY, "empty": b"", os.fsdecode(b"r\xe9sum\xe9_2026.txt"): b"name",
                               "escape": b"before \x1b(0-\n  needle after"})
        self.run_ok("index", "attach", "/texts", "--wait")
        for words in ["café zürich", '"à côté"', unicodedata.normalize("NFD", "CAFÉ"), "züri*"]:
            found = self.run_ok("search", "--index=texts", "--limit=100", "-l", words)
            self.assertEqual(sorted(found.split()), sorted(f"/texts/{name}" for name in ENCODED), words)
        found = documents(self.admin, "texts")
        unread = ("binary", "unparsable")  # The second is that of the damaged PDF, if pdftotext is installed.
        self.assertEqual({source["name"] for source in found.values() if source["content_status"] in unread},
                         set(BINARY))
        (hit,) = json.loads(self.run_ok("search", "résumé", "--json"))["hits"]
        self.assertEqual(hit["_source"]["path_encoded"], "/texts/r%E9sum%E9_2026.txt")
        printed = self.run_ok("search", "needle")
        self.assertRegex(printed, r"^/texts/escape  \(26 B, [-\d]{10}\)\n    before .*\(0- \*\*needle\*\* after\n$")
        self.assertNotIn("\x1b", printed)
        self.refused("no hits", self.root, "search", "needle", "café")
        self.admin.ok("PUT", "/texts/_alias/nothing", {"filter": {"term": {"size": 12345}}})
        self.refused("no hits", self.root, "search", "--index=nothing", "needle")
        self.admin.load("notes", {1: {"title": "needle"}})
        self.assertEqual(sorted(self.run_ok("search", "--index=texts,notes", "-l", "needle").split()),
                         ["/texts/escape", "notes/1"])

    def test_excluded_files_have_no_documents(self):
        kept = ["a.txt", "app/drafts/b", "log", "node_modules.txt"]
        names = [*kept, "a.log", "app/b.log", "app/node_modules/x/y", "drafts/c", "app/out/d", "tmp/e"]
        exclude = "--exclude=*.log, node_modules/,/drafts,app/o*,**/tmp/**"
        self.upload("/chosen", dict.fromkeys(names, b"x"))
        self.s3.put("chosen")
        for name in names:
            self.s3.put(f"chosen/in/{name}", "x")
        for source, index, start in ("/chosen", "chosen", "/chosen/"), ("s3://chosen/in/", "chosen-in", "in/"):
            self.assertIn('excludes ["**/tmp/**","*.log",', self.run_ok("index", "attach", source, exclude, "--wait"))
            self.assertEqual(sorted(documents(self.admin, index)), [start + name for name in kept])
            self.assertIn("already attached", self.run_ok("index", "attach", source, exclude))
            self.refused("other values of", self.root, "index", "attach", source, "--exclude=a")
        self.run_ok("fs", "mv", "/chosen/drafts", "/chosen/final")
        self.run_ok("fs", "mv", "/chosen/a.txt", "/chosen/app/node_modules")
        await_contents(self.admin, "chosen", {f"/chosen/{name}": "x" for name in [*kept[1:], "final/c"]})
        self.refused("give --exclude once", self.root, "index", "attach", "/chosen", "--exclude=a", "--exclude=b")
        self.refused("can match no name", self.root, "index", "attach", "/chosen", "--exclude=/")

    def found(self, client, index, query, **options):
        """Returns the sorted ids of all hits, and keeps the response."""
        self.response = client.ok("POST", f"/{index}/_file_search", {"query": query, "size": 100, **options})
        hits = self.response["hits"]
        self.assertEqual(hits["total"], {"value": len(hits["hits"]), "relation": "eq"})
        return sorted(hit["_id"] for hit in hits["hits"])

    def pause(self, index):
        self.admin.ok("PUT", f"/{index}/_settings", {"index.blocks.write": True})
        self.addCleanup(self.admin.ok, "DELETE", f"/_sources/{index}")
        wait_until("it is paused",
                   lambda: self.admin.ok("GET", f"/_sources/{index}")["sources"][0]["state"] == "paused")

    def test_file_search_filters_and_pages(self):
        names = ["a.md", "in/b.TXT", "in/c.md", "inner/d.txt"]
        self.upload("/sieve", dict.fromkeys(names, b"<heron>"))
        self.run_ok("index", "attach", "/sieve", "--wait")
        self.run_ok("index", "attach", "/sieve/in", "--wait")
        for flags, expected in {"--path=/": names, "--path=/sieve//in/": names[1:3], "--type=.txt,PDF": names[1::2],
                                "--path=/sieve/in --type=md": ["in/c.md"], "--since=2020 --before=now+1d": names,
                                "--since=now+1d": [], "--before=2020-03-01": [], "--path=/sie": [],
                                "--path=/sieve/in/c.md": ["in/c.md"], "--path=/sieve/a": [],
                                "--since=yesterday": names, "--before=yesterday": []}.items():
            printed = self.ask(self.root, "search", "-l", "heron", *flags.split()).stdout.decode()
            self.assertEqual(sorted(printed.split()), [f"/sieve/{name}" for name in expected], flags)
        self.refused("such as 2026-03-01", self.root, "search", "heron", "--since=last week")
        self.assertEqual(len(self.found(self.admin, "sieve*", "heron")), 4)
        hits = self.response["hits"]["hits"]
        self.assertEqual(hits[0]["highlight"]["content"], ["&lt;<em>heron</em>&gt;"])
        page = self.admin.ok("POST", "/sieve*/_file_search", {"query": "heron", "from": 1, "size": 2})
        self.assertEqual(page["hits"]["hits"], hits[1:3])
        for wrong in ({"query": " "}, {"size": -1}, {"from": 9999}, {"path": "sieve"}, {"since": "soon"},
                      {"marks": ["a"]}, {"aggs": {}}):
            response = self.admin.request("POST", "/sieve/_file_search", {"query": "heron", **wrong})
            self.assertEqual(response.status, 400, wrong)

    def test_each_user_finds_the_files_that_they_may_read_now(self):
        names = ["acl", "closed/a", "group", "open", "own", "private", "sub/b", "unlisted/c"]
        crowd = {f"crowd/{number}": b"egret egret" for number in range(150)}  # They outrank the others.
        self.upload("/office", {**dict.fromkeys(names, b"an egret stands in the water"), **crowd,
                                "closed/image": bytes(9), "sub/image": bytes(9)})
        for change in ("chmod 600 @own @private @acl", "chown 2000:1 @own", "chown 0:77 @group", "chmod 700 @closed",
                       "chmod 711 @unlisted", "setfacl -m u:2000:r @acl", "chmod 640 @group @" + " @".join(crowd),
                       "chown 0:78 @" + " @".join(crowd)):
            self.run_ok("fs", *change.replace("@", "/office/").split())
        self.run_ok("index", "attach", "/office", "--wait")
        users = {}
        for name, flags, expected in (("una", "--uid=2000 --exports=/:ro", "acl open own sub/b"),
                                      ("gus", "--uid=2001 --gid=77 --exports=/office:ro", "group open sub/b"),
                                      ("sam", "--uid=2000 --exports=/office:ro:squash", "open sub/b"),
                                      ("ida", "--uid=2000 --exports=/office/sub:ro", "sub/b")):
            users[name] = self.client(self.user_with(name, [allow("search:Read")], *flags.split()))
            self.assertEqual(self.found(users[name], "office", "egret"), [f"/office/{n}" for n in expected.split()])
            self.assertEqual((self.response["unread"], self.response["hits"]["max_score"]), ({"binary": 1}, 1))
            self.assertNotIn("documents", self.response["sources"][0])
            unread = users[name].ok("POST", "/office/_file_search", {"unread": True})["hits"]["hits"]
            self.assertEqual([hit["_id"] for hit in unread], ["/office/sub/image"])
            users[name].refused(403, DENIED, "GET", "/office/_search")
        member = self.client(self.user_with("max", [allow("search:Read")], "--uid=2002", "--gid=78", "--exports=/:ro"))
        for start, value, relation in (0, 100, "gte"), (150, 152, "eq"):
            page = member.ok("POST", "/office/_file_search", {"query": "egret", "from": start})["hits"]
            self.assertEqual(page["total"], {"value": value, "relation": relation})
        outsider = self.client(self.user_with("otto", [allow("search:Read")], "--uid=2000", "--exports=/other:ro"))
        outsider.refused(403, DENIED, "POST", "/office/_file_search", {"query": "egret"})
        self.assertEqual(outsider.ok("GET", "/_file_search"), {"sources": []})

        # The index is behind: it has a file that is now private, and what another one held while it was private.
        self.pause("office")
        self.run_ok("fs", "put", "-", "/office/closed/a", input=b"redacted")
        self.run_ok("fs", "put", "-", "/office/crowd/1", input=b"redacted")
        for change in "chmod 755 @closed @crowd/1", "chmod 600 @open", "chmod 700 @sub", "rm @acl":
            self.run_ok("fs", *change.replace("@", "/office/").split())
        self.assertEqual(self.found(users["una"], "office", "egret"), ["/office/own"])

    def test_unreadable_files_do_not_affect_the_order_of_hits(self):
        user = self.client(self.user_with("vera", [allow("search:Read")], "--uid=2000", "--exports=/:ro"))
        orders = []
        for index, secret in ("north", b"merger"), ("south", b"layoff"):
            self.upload(f"/{index}", {"a": b"merger merger merger layoff", "b": b"merger layoff layoff x",
                                       **{f"closed/{number}": secret for number in range(20)}})
            self.run_ok("fs", "chmod", "700", f"/{index}/closed")
            self.run_ok("index", "attach", f"/{index}", "--wait")
            self.found(user, index, "merger layoff")
            orders.append([hit["_id"][-1] for hit in self.response["hits"]["hits"]])
        self.assertEqual(orders, [["a", "b"], ["a", "b"]])

    def test_each_user_finds_the_objects_that_they_may_read_now(self):
        self.s3.put("depot")
        for key in "a/1", "a/2", "b/1":
            self.s3.put(f"depot/{key}", "stork")
        self.s3.put("depot/a/tagged", "stork", x_amz_tagging="class=secret")
        self.run_ok("index", "attach", "s3://depot", "--wait")
        self.assertEqual(self.found(self.admin, "depot", "stork", path="s3://depot/b"), ["b/1"])
        lists, gets = allow("s3:ListBucket", "arn:aws:s3:::depot"), allow("s3:GetObject*", "arn:aws:s3:::depot/*")
        secret = {**gets, "Effect": "Deny", "Condition": {"StringEquals": {"s3:ExistingObjectTag/class": "secret"}}}
        for number, (statements, expected) in enumerate((
                ([gets], []), ([lists, allow("s3:GetObject", "arn:aws:s3:::depot/a/*")], ["a/1", "a/2"]),
                ([{**lists, "Condition": {"StringLike": {"s3:prefix": "a/*"}}}, gets], ["a/1", "a/2", "a/tagged"]),
                ([lists, gets, secret], ["a/1", "a/2", "b/1"]))):
            user = self.client(self.user_with(f"clerk{number}", [allow("search:Read"), *statements]))
            self.assertEqual(self.found(user, "depot", "stork"), expected)
        self.pause("depot")
        self.s3.put("depot/a/tagged", "redacted")
        self.s3.ok("PUT", "depot/a/2", "tagging", xml(Tagging={"TagSet": {"Tag": {"Key": "class", "Value": "secret"}}}))
        self.assertEqual(self.found(user, "depot", "stork"), ["a/1", "b/1"])

    def test_bad_sources_are_refused(self):
        self.upload("/plain", {"file": b""})
        self.run_ok("fs", "ln", "-s", "/plain", "/symbolic")
        self.admin.ok("PUT", "/taken")
        for why, words in [("no such directory", "attach /absent"), ("no such bucket", "attach s3://absent"),
                           ("not a directory", "attach /plain/file"), ("symbolic link", "attach /symbolic"),
                           ("absolute path", "attach plain"), ("invalid component", "attach /plain/.."),
                           ("attach the bucket", "attach /.objects"), ("choose another index", "attach /plain taken"),
                           ("lowercase", "attach /plain Upper"), ("not attached", "detach taken"),
                           ("not attached", "status taken"), ("no such index", "status absent")]:
            self.refused(why, self.root, "index", *words.split())
        self.admin.refused(400, "illegal_argument_exception", "PUT", "/forged",
                           {"settings": {"index.source.directory": "/plain"}})

    def test_only_a_reader_of_the_whole_source_sees_any_of_it(self):
        self.upload("/team", {"notes": b"pelican", "inner/plan": b"albatross"})
        self.run_ok("index", "attach", "/team", "--wait")
        self.admin.ok("PUT", "/team/_alias/nickname")
        self.admin.load("team-open", {1: {"content": "public"}})
        ada = self.client(self.user_with("ada", [allow("search:*")], "--uid=1000", "--exports=/team:ro"))
        stranger = self.client(self.user_with("bob", [allow("search:*")], "--uid=1001", "--exports=/team/inner:ro"))
        stranger.refused(403, DENIED, "PUT", "/_sources/mine", {"directory": "/team"})
        note = "%2Fteam%2Fnotes"
        lookup = {"terms": {"content": {"index": "team", "id": "/team/notes", "path": "content"}}}
        requests = [
            ("GET", "/team/_search", None), ("GET", "/nickname/_search", None), ("GET", "/team/_count", None),
            ("GET", "/_cat/count/team", None), ("GET", f"/team/_doc/{note}", None),
            ("GET", f"/nickname/_source/{note}", None), ("GET", f"/team/_explain/{note}?q=pelican", None),
            ("GET", "/team/_validate/query?q=pel*&rewrite", None), ("GET", "/_sources/team", None),
            ("POST", "/_mget", {"docs": [{"_index": "nickname", "_id": "/team/notes"}]}),
            ("POST", "/_msearch", ndjson({"index": "team"}, {})), ("POST", "/team-open/_search", {"query": lookup}),
            ("POST", "/team/_search", {"size": 0, "aggs": {"paths": {"terms": {"field": "path"}}}}),
            ("POST", "/team/_search", {"suggest": {"s": {"text": "pelikan", "term": {"field": "content"}}}}),
            ("POST", "/team/_search/point_in_time?keep_alive=5m", None),
            ("POST", "/_reindex", {"source": {"index": "nickname"}, "dest": {"index": "copy"}})]
        for request in requests:
            self.assertNotIn(DENIED, json.dumps(ada.ok(*request)), request)
        scroll = ada.ok("GET", "/team/_search?scroll=5m&size=1")["_scroll_id"]
        point = ada.ok("POST", "/team/_search/point_in_time?keep_alive=5m")["pit_id"]
        requests += [("POST", "/_search/scroll", {"scroll_id": scroll}), ("POST", "/_search", {"pit": {"id": point}})]
        for request in requests[-2:]:
            stranger.refused(403, DENIED, *request)
            ada.ok(*request)

        self.run_ok("fs", "chmod", "600", "/team/inner/plan")
        for user in (ada, stranger):
            for request in requests:
                response = user.request(*request)
                self.assertIn(DENIED, response.raw.decode(), request)
                self.assertNotRegex(response.raw.decode(), "pelican|albatross|inner/plan", request)
            for pattern in ("team*", "team*,nick*"):
                self.assertEqual([hit["_index"] for hit in user.ok("GET", f"/{pattern}/_search")["hits"]["hits"]],
                                 ["team-open"])
            self.assertEqual(user.ok("GET", "/_sources"), {"sources": []})
        self.assertTrue(ada.ok("DELETE", "/_search/point_in_time", {"pit_id": [point]})["pits"][0]["successful"])

        # While the index still has the private file, deleting the file does not open the index.
        self.run_ok("index", "status", "team", "--wait")
        self.admin.ok("PUT", "/team/_settings", {"index.blocks.write": True})
        wait_until("it is paused", lambda: self.admin.ok("GET", "/_sources/team")["sources"][0]["state"] == "paused")
        self.run_ok("fs", "rm", "/team/inner/plan")
        ada.refused(403, DENIED, "GET", "/team/_search")
        self.admin.ok("PUT", "/team/_settings", {"index.blocks.write": False})
        self.assertEqual(list(wait_until("ada may search again", lambda: documents(ada, "team"))), ["/team/notes"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
