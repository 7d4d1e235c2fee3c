"""The REST calls of the web console, as an administrator and as restricted users."""
import base64
import concurrent.futures
import json
import os
import re
import ssl
import threading

from console_kit import Console
from openapi import OpenApi
from s3_kit import KEY, MIB, SECRET, quote, start_with_s3, xml

# isort: split
import harness
from access_kit import AccessTest
from harness import wait_until

CREATE_ONLY = {"If-None-Match": "*"}


def policy(*statements):
    return {"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": actions.split(), "Resource": resources} for actions, resources in statements]}


ADA_POLICY = policy(("s3:ListBucket", "arn:aws:s3:::photos"),
                    ("s3:GetObject s3:PutObject", "arn:aws:s3:::photos/${aws:username}/*"),
                    ("kv:Read kv:Write", "arn:aws:kv:::notes"), ("search:Read", "arn:aws:search:::public"))


def names(page, field="entries"):
    return [entry["name"] for entry in page[field]]


def keys(rows):
    return [base64.b64decode(row["key"]) for row in rows]


class ConsoleApi(AccessTest):
    def open(self):
        self.node = self.nodes.nodes[0]
        self.api = OpenApi(self.node.get("/openapi.json")[1], "/api/", "/session")
        self.api.unseen -= {("get", "/session/providers"), ("post", "/session/providers")}  # See identity_test.py.
        self.nobody = Console(self.node, self.api)

    def log_in(self, name, **fields):
        self.admin.call(f"POST /access/users/{name}", 201, fields)
        key = self.admin.call("POST /access/keys", 201, {"user": name})
        return Console(self.node, self.api).log_in(key["name"], key["secret"])

    def test_with_authentication(self):
        """Until the last steps, the nodes have neither an S3 nor a search listener."""
        self.start(size=2)
        self.open()
        root_key = self.root["SANDSTORE_ACCESS_KEY"], self.root["SANDSTORE_SECRET_KEY"]
        self.admin = Console(self.node, self.api).log_in(*root_key)
        self.admin.call("POST /api/files/mkdir", path="/users/ada", parents=1)
        self.ok(self.root, "fs", "chown", "1000:1000", "/users/ada")
        self.admin.call("POST /access/policies/ada", 201, {"document": ADA_POLICY})
        self.ada = self.log_in("ada", uid=1000, gid=1000, exports=["/users/ada:rw"], policies=["ada"])
        self.eve = self.log_in("eve")
        for step in (self.routes_match_the_document, self.files, self.trash_and_snapshots, self.buckets, self.tables,
                     self.watches, self.search, self.identities, self.policy_checks, self.trials_match_real_requests,
                     self.mounts,
                     self.changes_can_be_conditional, self.one_of_simultaneous_editors_wins,
                     self.sessions_hold_on_every_node, self.content_cannot_run,
                     self.disabling_ends_sessions, self.sizes_have_units,
                     self.other_origins, self.share_links, self.every_route_is_guarded, self.rate_limits,
                     self.key_rotation_ends_what_the_old_key_began, self.own_keys_are_bounded_and_can_be_denied):
            with self.subTest(step.__name__):
                step()
        self.node.flags["s3-listen"] = f"127.0.0.1:{harness.free_port()}"
        self.sessions_survive_a_restart((self.eve.key, self.eve.secret), "GET /api/me")
        self.feeds_are_guarded(self.admin)
        self.assertEqual(self.api.unseen, set())

    def routes_match_the_document(self):
        with open(f"{harness.SOURCE_DIR}/services/console/console_api.cc") as file:
            table = re.findall(r'\{"([A-Z ]+)", "(/api\S+)", \w+(?:, Area::\w+)?(?:, "([^"]*)")?', file.read())
        routes = {(method.lower(), path): set(query.split()) for methods, path, query in table
                  for method in methods.split()}
        documented = {}
        for path, item in self.api.document["paths"].items():
            for method in item.keys() - {"parameters"} if path.startswith("/api/") else ():
                route = method, re.sub(r"{\w+}", "{}", path.replace("{rest}", "*"))
                query = {each["name"] for each in map(self.api.resolved, item[method].get("parameters", []))
                         if each["in"] == "query"}
                documented[route] = {"*"} if routes.get(route) == {"*"} else query
        self.assertEqual(routes, documented)

    def files(self):
        call, big, odd = self.ada.call, os.urandom(9 * MIB + 1), b"/users/ada/d/\xff +%"
        entry = call("PUT /api/files/content", body=big, path="/users/ada/d/big", parents=1)
        self.assertEqual((entry["size"], entry["uid"]), (len(big), 1000))
        self.assertTrue(call("GET /api/files/content", path="/users/ada/d/big") == big)
        self.assertEqual(call("GET /api/files/content", 206, None, {"Range": "bytes=-3"}, path="/users/ada/d/big"),
                         big[-3:])
        self.assertEqual(call("HEAD /api/files/content", path="/users/ada/d/big"), b"")
        call("PUT /api/files/content", 200, [b"in ", b"chunks"], CREATE_ONLY, path=odd)
        call("PUT /api/files/content", 412, b"other", CREATE_ONLY, path=odd)
        call("PUT /api/files/content", 400, b"other", {"If-Match": '"1"'}, path=odd)
        aborted = self.ada.begin_upload(f"/api/files/content?path={quote('/users/ada/d/big')}", 10)
        aborted.send(b"half")
        aborted.close()
        self.assertEqual(call("GET /api/files/content", path=odd), b"in chunks")
        call("PUT /api/files/content", body=b"", path="/users/ada/d/empty")
        self.assertEqual(call("GET /api/files/content", path="/users/ada/d/empty"), b"")
        page = call("GET /api/files/list", path="/users/ada/d", limit=2)
        self.assertEqual(names(page), ["big", "empty"])
        page = call("GET /api/files/list", path="/users/ada/d", after=page["next"])
        self.assertEqual((page["entries"][0]["encoded_name"], page["next"]), ("%FF%20%2B%25", None))
        call("POST /api/files/rename", 409, path="/users/ada/d/empty", to="/users/ada/d/big")
        call("POST /api/files/rename", path="/users/ada/d/empty", to="/users/ada/d/void")
        self.assertEqual(call("GET /api/files/stat", path="/users/ada/d/big")["size"], len(big))
        call("GET /api/files/content", 409, path="/users/ada/d")
        call("PUT /api/files/content", 409, b"x", path="/users/ada/d")
        call("DELETE /api/files", 409, path="/users/ada/d")
        call("DELETE /api/files", 400, path="/users/ada/d", recursive=1, dry_run=1)
        call("DELETE /api/files", path="/users/ada/d", recursive=1)
        call("GET /api/files/stat", 404, path="/users/ada/d")
        for path in ("relative", "/users/ada/../x", "/users/ada/\0", "/users/ada/" + "x" * 300):
            call("POST /api/files/mkdir", 400, path=path)

        self.admin.call("PUT /api/files/content", body=b"secret", path="/secret")
        for line in ("GET /api/files/content", "DELETE /api/files", "PUT /api/files/content"):
            call(line, 403, path="/secret")
        call("GET /api/files/list", 403, path="/users")
        call("POST /api/files/rename", 403, path="/secret", to="/users/ada/mine")
        self.await_audit(user="ada", route="http PUT /api/files/content", subject="/users/ada/d/big", result="OK")
        self.await_audit(user="ada", route="http GET /api/files/content", subject="/secret", result="EACCES")

    def trash_and_snapshots(self):
        call, home, file = self.ada.call, "/users/ada", "/users/ada/report"
        self.assertEqual(call("GET /api/files/trash", path=home)["entries"], [])
        call("GET /api/files/snapshots", 404, path=f"{home}/missing")
        call("PUT /api/files/content", body=b"first", path=file)
        call("POST /api/files/snapshots", path=home, name="monday")
        self.assertEqual(names(call("GET /api/files/snapshots", path=home)), ["monday"])
        call("PUT /api/files/content", body=b"second", path=file)
        call("PUT /api/files/content", 403, b"changed", path=f"{home}/.snapshots/monday/report")
        call("POST /api/files/restore", 409, path=f"{home}/.snapshots/monday/report")
        call("POST /api/files/restore", path=f"{home}/.snapshots/monday/report", replace=1)
        self.assertEqual(call("GET /api/files/content", path=file), b"first")
        [replaced] = call("GET /api/files/trash", path=home)["entries"]
        self.assertEqual(replaced["original_name"], "report")
        call("DELETE /api/files", path=file, trash_s=3600)
        self.assertEqual(call("POST /api/files/restore", path=f"{home}/.trash/{replaced['name']}")["path"], file)
        self.assertEqual(call("GET /api/files/content", path=file), b"second")
        call("DELETE /api/files/snapshots", 400, path=home, name="..")
        call("DELETE /api/files/snapshots", path=home, name="monday")
        call("DELETE /api/files", path=f"{home}/.trash", recursive=1)
        self.assertEqual(names(call("GET /api/files/list", path=home)), ["report"])

    def buckets(self):
        call, bucket, item, key = self.admin.call, "/api/buckets/photos", "/api/buckets/photos/object", "ada/../ü +"
        for name in ("photos", "private"):
            call(f"PUT /api/buckets/{name}")
        call(f"PUT {bucket}", body=xml(VersioningConfiguration={"Status": "Enabled"}), versioning="")
        self.ada.call(f"PUT {item}", 200, b"one", CREATE_ONLY, key=key)
        first = self.ada.headers["x-amz-version-id"]
        self.ada.call(f"PUT {item}", 412, b"two", CREATE_ONLY, key=key)
        self.ada.call(f"PUT {item}", body=b"two" * MIB, key=key)
        self.assertEqual(self.ada.call(f"GET {item}", 206, None, {"Range": "bytes=0-2"}, key=key), b"two")
        call(f"PUT {item}", headers={"x-amz-copy-source": f"/photos/{quote(key)}?versionId={first}"}, key=key)
        self.assertEqual(self.ada.call(f"GET {item}", key=key), b"one")
        self.assertIn(f"<Key>{key}</Key>".encode(), self.ada.call(f"GET {bucket}", list__type=2, prefix="ada/../ü +"))
        self.assertEqual(self.ada.call(f"PUT {item}", 403, b"x", key="bob/x")["code"], "AccessDenied")
        self.ada.call(f"DELETE {item}", 403, key=key)
        self.ada.call(f"PUT {bucket}", 403, xml(BucketQuota={"MaxObjects": 0}), quota="")
        [usable] = self.ada.call("GET /api/buckets")["buckets"]
        self.assertEqual((usable["name"], usable["prefixes"], usable["actions"]),
                         ("photos", [""], ["s3:ListBucket", "s3:GetObject", "s3:PutObject"]))
        for prefix, actions in (("", ["s3:ListBucket"]), ("ada/", usable["actions"])):
            [here] = self.ada.call("GET /api/buckets", prefix=prefix)["buckets"]
            self.assertEqual((here["prefix_actions"], here["upload_prefixes"]), (actions, ["ada/"]))
        self.assertEqual(call("GET /api/buckets", limit=1)["next"], "photos")
        self.assertEqual(names(call("GET /api/buckets", after="photos"), "buckets"), ["private"])

        call("PUT /api/buckets/private", body=xml(BucketQuota={"MaxObjects": 1}), quota="")
        call("PUT /api/buckets/private/object", body=b"1", key="1")
        self.assertIn(b"<Objects>1<", call("GET /api/buckets/private", quota=""))
        call("POST /api/buckets/private", body=xml(Delete={"Object": {"Key": "1"}}), delete="")
        upload = re.search(b"<UploadId>(.*?)<", call("POST /api/buckets/private/object", key="2", uploads=""))[1]
        call("DELETE /api/buckets/private/object", 204, key="2", uploadId=upload)
        call("DELETE /api/buckets/private", 400, polcy="")
        call("DELETE /api/buckets/private/object", 400, key="")
        call("DELETE /api/buckets/private", 204)
        self.await_audit(user="ada", route=f"http PUT {item}", resource="arn:aws:s3:::photos/bob/x", result="EACCES")

    def tables(self):
        call, row = self.ada.call, "/api/tables/notes/row"
        for name in ("notes", "wages", "unused"):
            self.admin.call(f"PUT /api/tables/{name}")
        self.admin.call("DELETE /api/tables/unused")
        self.admin.call("GET /api/tables/unused/rows", 404)
        self.assertLessEqual({"notes", "wages"}, set(names(self.admin.call("GET /api/tables"), "tables")))
        self.assertEqual(names(call("GET /api/tables"), "tables"), ["notes"])
        version = call(f"PUT {row}", body=b"\0\xff", key=b"a\xff", version=0)["version"]
        self.assertEqual(call(f"PUT {row}", 409, b"x", key=b"a\xff", version=0)["current"]["value"], "AP8=")
        call(f"PUT {row}", body=bytes(MIB), key=b"a\xff", version=version)
        call(f"DELETE {row}", 409, key=b"a\xff", version=version)
        self.assertEqual(base64.b64decode(call(f"GET {row}", key=b"a\xff")["value"]), bytes(MIB))
        for key in ("a1", "a2", "b"):
            call(f"PUT {row}", body=b"v", key=key)
        page = call(f"GET {row}s", prefix="a", limit=2)
        rest = call(f"GET {row}s", prefix="a", cursor=page["next"])
        self.assertEqual((keys(page["rows"] + rest["rows"]), rest["next"]), ([b"a1", b"a2", b"a\xff"], None))
        self.assertIsNone(rest["rows"][0]["value"])
        self.assertEqual([call(f"DELETE {row}", key="b")["deleted"] for _ in range(2)], [True, False])
        call(f"GET {row}", 404, key="b")
        call("GET /api/tables/wages/rows", 403)
        call("DELETE /api/tables/notes", 403)
        internal = next(each["table"] for each in self.admin.call("GET /cluster/groups") if "photos" in each["table"])
        self.admin.call(f"DELETE /api/tables/{internal}", 403)
        self.await_audit(user="ada", route=f"http PUT {row}", resource="arn:aws:kv:::notes", result="OK")

    def watches(self):
        watch = "GET /api/tables/notes/watch"
        cursor = self.ada.call(watch, prefix="w")["cursor"]
        self.assertEqual(self.ada.call(watch, prefix="w", cursor=cursor, wait_s=0)["changes"], [])
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            waiting = pool.submit(wait_until, "a change",
                                  lambda: self.ada.call(watch, prefix="w", cursor=cursor)["changes"])
            for key in ("other", "w1"):
                self.admin.call("PUT /api/tables/notes/row", body=b"v", key=key)
            self.assertEqual(keys(waiting.result()), [b"w1"])
        self.admin.call("DELETE /api/tables/notes/row", key="w1")
        changes = self.ada.call(watch, prefix="w", cursor=cursor)["changes"]
        self.assertEqual([change["deleted"] for change in changes], [False, True])
        self.assertTrue(self.ada.call(watch, prefix="x", cursor=cursor)["lost"])

    def search(self):
        if self.admin.call("GET /api/me")["areas"]["search"] == "no":
            self.assertIn("SEARCH=on", self.admin.call("GET /api/search/", 403)["error"])
            self.api.unseen = {route for route in self.api.unseen if "/search/" not in route[1]}
            return
        self.admin.call("PUT /api/search/public/_doc/1", 201, {"title": "sand"}, refresh="true")
        self.assertEqual(self.ada.call("POST /api/search/public/_search", body={})["hits"]["total"]["value"], 1)
        self.assertEqual(self.ada.call("GET /api/search/public/_count", q="title:sand")["count"], 1)
        self.ada.call("DELETE /api/search/public", 403)
        self.await_audit(user="ada", route="http DELETE /api/search/public", result="EACCES")
        self.admin.call("DELETE /api/search/public")

    def mounts(self):
        self.assertEqual(self.admin.call("GET /api/mounts"), {"mounts": [], "next": None})
        for wrong in "1", "one":
            self.admin.call(f"DELETE /api/mounts/{wrong}", 404)
        self.api.unseen.remove(("delete", "/api/mounts/{name}"))  # console_test.py has a mount to evict.

    def identities(self):
        def areas(console):
            return {name for name, state in console.call("GET /api/me")["areas"].items() if state == "yes"} - {"search"}
        self.assertEqual(areas(self.admin), {"cluster", "buckets", "files", "tables", "access"})
        self.assertEqual(areas(self.ada), {"buckets", "files", "tables", "own_keys"})
        self.assertEqual(areas(self.eve), {"own_keys"})
        self.assertEqual(self.ada.call("GET /api/me")["exports"], [{"path": "/users/ada", "writable": True}])
        for name, resource, may_create in (("objects", "photos/*", False), ("own", "${aws:username}-*", True)):
            document = policy(("s3:*", f"arn:aws:s3:::{resource}"))
            self.admin.call(f"POST /access/policies/{name}", 201, {"document": document})
            me = self.log_in(name, policies=[name]).call("GET /api/me")
            self.assertEqual(("s3:CreateBucket" in me["actions"], me["areas"]["buckets"]), (may_create, "yes"))
        self.assertEqual(self.eve.call("GET /session")["user"], "eve")
        self.assertEqual(self.eve.send("GET /status")[0], 403)
        self.eve.call("GET /cluster/overview", 403)

    def policy_checks(self):
        line, read = "POST /api/policy-check", {"action": "s3:GetObject", "resource": "arn:aws:s3:::photos/ada/1"}
        for who, body, decision in ((self.admin, {"user": "ada"}, "allow"), (self.eve, {"user": "eve"}, "default_deny"),
                                    (self.eve, {"document": policy(("s3:*", "*"))}, "allow")):
            self.assertEqual(who.call(line, body={**read, **body})["decision"], decision)
        for status, body in ((403, {"user": "ada"}), (403, {"policies": ["ada"]}), (400, {"context": 1}),
                             (400, {"document": policy(("s3:Misspelled", "*"))}), (400, {"action": []})):
            self.eve.call(line, status, {**read, **body})

    def trials_match_real_requests(self):
        call, bucket, arn = self.admin.call, "/api/buckets/tried", "arn:aws:s3:::tried"
        call(f"PUT {bucket}")
        for key, headers in {"plain": {}, "expired": {}, "local": {}, "signed": {}, "acl": {"x-amz-acl": "public-read"},
                             "tagged": {"x-amz-tagging": "team=a"}}.items():
            call(f"PUT {bucket}/object", 200, b"x", headers, key=key)
        call(f"PUT {bucket}", 204, {"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Principal": {"AWS": "arn:aws:iam:::user/eve"}, "Action": "s3:GetObject",
             "Resource": f"{arn}/{key}", "Condition": condition} for key, condition in {
                "expired": {"DateLessThanIfExists": {"aws:CurrentTime": "2000-01-01T00:00:00Z"}},
                "local": {"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}},
                "signed": {"StringEquals": {"s3:authType": "REST-HEADER"}},
                "tagged": {"StringEquals": {"s3:ExistingObjectTag/team": "a"}}}.items()]}, policy="")

        def tried(who, key, **more):
            return who.call("POST /api/policy-check",
                            body={"user": "eve", "action": "s3:getobject", "resource": f"{arn}/{key}", **more})
        for key, status in {"plain": 403, "expired": 403, "local": 200, "signed": 200, "acl": 200,
                            "tagged": 200}.items():
            self.eve.call(f"GET {bucket}/object", status, key=key)
            for verdict in (tried(self.admin, key), tried(self.eve, key)):
                self.assertEqual((verdict["allowed"], verdict["caveats"]), (status == 200, []), key)
        verdict = tried(self.admin, "local", context={"aws:SourceIp": "10.0.0.7"})
        self.assertEqual((verdict["allowed"], verdict["context"]), (False, {"aws:sourceip": ["10.0.0.7"]}))
        verdict = tried(self.eve, "tagged", context={"aws:Referer": "probe"})
        self.assertEqual((verdict["bucket_policy"], len(verdict["caveats"])), ("not_permitted", 2))
        expired = {"Statement": {"Effect": "Allow", "Action": "kv:Read", "Resource": "*",
                                 "Condition": {"NumericLessThanIfExists": {"aws:EpochTime": 1}}}}
        self.assertFalse(tried(self.eve, "", action="kv:Read", resource="arn:aws:kv:::a", document=expired)["allowed"])
        self.assertEqual(self.nodes.sandstore("policy", "check", "-", "--action=kv:Read",
                                              input=json.dumps(expired).encode()).returncode, 1)
        self.assertIn("does not exist", tried(self.admin, "missing", user="root")["caveats"][0])
        self.assertIn("exports", tried(self.admin, "", action="fs:Write")["caveats"][0])

    def changes_can_be_conditional(self):
        call, bucket, record = self.admin.call, "/api/buckets/tried", "/access/policies/large"
        large = policy(("s3:GetObject", [f"arn:aws:s3:::tried/{number:0100}" for number in range(160)]))
        seen = call(f"POST {record}", 201, {"document": large})
        call(f"PATCH {record}", body={"document": policy(("s3:PutObject", large["Statement"][0]["Resource"])),
                                      "expected": seen})
        for method in ("PUT", "PATCH", "DELETE"):
            call(f"{method} {record}", 412, {"document": large, "expected": seen})
            call(f"{method} {record}", 400, b'{"expected": {', {"Content-Type": "application/json"})
        call(f"DELETE {record}", body={"expected": (seen := call(f"GET {record}"))})
        call(f"PUT {record}", 412, {"document": large, "expected": seen})

        call(f"PUT {bucket}", 409, None, CREATE_ONLY)
        rule = {"Rule": {"ID": "a", "Prefix": "", "Status": "Enabled", "Expiration": {"Days": 1}}}
        for status in (200, 412):
            call(f"PUT {bucket}", status, xml(LifecycleConfiguration=rule), CREATE_ONLY, lifecycle="")
        call(f"GET {bucket}", policy="")
        unchanged = {"If-Match": self.admin.headers["ETag"]}
        call(f"DELETE {bucket}", 412, None, unchanged, lifecycle="")
        call(f"DELETE {bucket}", 501, None, unchanged)
        for status in (204, 412):
            call(f"DELETE {bucket}", status, None, unchanged, policy="")

        call("PUT /api/files/content", body=b"first", path="/edited")
        call("HEAD /api/files/content", path="/edited")
        unchanged = {"If-Match": self.admin.headers["ETag"]}
        call("PUT /api/files/content", 200, b"second", unchanged, path="/edited")
        call("PUT /api/files/content", 412, b"third", unchanged, path="/edited")
        self.assertEqual(call("GET /api/files/content", path="/edited"), b"second")
        self.assertEqual(call("POST /api/files/attributes", path="/edited", uid=7, expected=f"0:0:{0o644}")["uid"], 7)
        call("POST /api/files/attributes", 412, path="/edited", mode=0, expected=f"0:0:{0o644}")
        call("POST /api/files/attributes", 400, path="/edited")
        self.ada.call("POST /api/files/attributes", 403, path="/users/ada/report", uid=0)

    def race(self, save):
        """Calls save(console, number) in eight threads at once, on both nodes. Returns the only winner's number."""
        numbers = range(1, 9)
        barrier = threading.Barrier(len(numbers))

        def run(number):
            console = Console(self.nodes.nodes[number % 2], self.api)
            console.session = self.admin.session
            barrier.wait()
            return save(console, number)[0]
        with concurrent.futures.ThreadPoolExecutor(len(numbers)) as pool:
            statuses = list(pool.map(run, numbers))
        self.assertEqual(sorted(statuses), [200] + [412] * (len(numbers) - 1))
        return numbers[statuses.index(200)]

    def one_of_simultaneous_editors_wins(self):
        call, path, bucket = self.admin.call, "/raced", "/api/buckets/tried"
        condition = CREATE_ONLY
        for kind in ("new file", "content"):
            with self.subTest(kind):
                winner = self.race(lambda console, number, condition=condition: console.send(
                    "PUT /api/files/content", b"%d" % number, condition, path=path))
                self.assertEqual(call("GET /api/files/content", path=path), b"%d" % winner)
                condition = {"If-Match": self.admin.headers["ETag"]}
        with self.subTest("owner"):
            winner = self.race(lambda console, number: console.send(
                "POST /api/files/attributes", path=path, uid=number, expected=f"0:0:{0o644}"))
            call("POST /api/files/attributes", path=path, uid=0, expected=f"{winner}:0:{0o644}")
        with self.subTest("quota"):
            call(f"GET {bucket}", quota="")
            unchanged = {"If-Match": self.admin.headers["ETag"]}
            winner = self.race(lambda console, number: console.send(
                f"PUT {bucket}", xml(BucketQuota={"MaxBytes": number * MIB, "MaxObjects": number * 1000}), unchanged,
                quota=""))
            self.assertIn(b"<MaxBytes>%d</MaxBytes><MaxObjects>%d<" % (winner * MIB, winner * 1000),
                          call(f"GET {bucket}", quota=""))

    def elsewhere(self, console):
        """The same session on the second node."""
        other = Console(self.nodes.nodes[1], self.api)
        other.session = console.session
        return other

    def sessions_hold_on_every_node(self):
        for who in (self.admin, self.ada):
            ending = Console(self.node, self.api).log_in(who.key, who.secret)
            other = self.elsewhere(ending)
            other.call("POST /api/files/mkdir", path="/users/ada", parents=1)
            cookie = ending.session["Cookie"]
            other.call("GET /api/me", 401, None, {"Cookie": cookie[:-1] + ("1" if cookie[-1] == "0" else "0")})
            other.call("DELETE /session", 403, None, {"X-CSRF-Token": who.session["X-CSRF-Token"]})
            upload = other.begin_upload("/api/files/content?path=/users/ada/late", 4)
            ending.call("DELETE /session")
            upload.send(b"late")
            self.assertEqual(upload.getresponse().status, 401)
            upload.close()
            for line in ("GET /api/me", "GET /api/buckets/photos", "GET /status", "GET /access/whoami"):
                self.assertEqual(other.send(line)[0], 401, line)
            self.elsewhere(who).call("GET /api/me")

    def disabling_ends_sessions(self):
        for record in (f"keys/{self.eve.key}", "users/eve"):
            old = self.elsewhere(self.eve)
            for is_disabled in (True, False):
                self.admin.call(f"PATCH /access/{record}", body={"disabled": is_disabled})
                old.call("GET /api/me", 401)
            self.elsewhere(self.eve.log_in(self.eve.key, self.eve.secret)).call("GET /api/me")

    def sizes_have_units(self):
        call = self.admin.call
        self.assertEqual(call("POST /access/limits/user:eve", 201, {"bytes": "10 GB"})["bytes"], 10 << 30)
        call("PUT /access/limits/user:eve", 400, {"bytes": "10 apples"})
        call("PUT /api/buckets/tried", body=xml(BucketQuota={"MaxBytes": "1.5 GB"}), quota="")
        self.assertIn(b"<MaxBytes>%d<" % (3 << 29), call("GET /api/buckets/tried", quota=""))

    def sessions_survive_a_restart(self, key, line):
        kept, ended = (Console(self.node, self.api).log_in(*key) for _ in range(2))
        ended.call("DELETE /session")
        self.restart({})
        kept.call(line)
        ended.call(line, 401)

    def content_cannot_run(self):
        for name, shown in (("a.html", "text/plain"), ("a.svg", "text/plain"), ("a.PNG", "image/png")):
            for path, query in (("/api/files/content", {"path": f"/users/ada/{name}"}),
                                ("/api/buckets/photos/object", {"key": f"ada/{name}"})):
                self.ada.call(f"PUT {path}", 200, b"<script></script>", {"Content-Type": "text/html"}, **query)
                self.admin.call(f"GET {path}", inline=1, **query)
                self.assertEqual(self.admin.headers.get_content_type(), shown)
                self.admin.call(f"GET {path}", **query)
                self.assertEqual(self.admin.headers.get_content_type(), "application/octet-stream")
                self.assertEqual(self.admin.headers.get_content_disposition(), "attachment")
        self.admin.call(f"GET {path}", 400, response__content__type="text/html", **query)

    def other_origins(self):
        for headers in ({"Sec-Fetch-Site": "same-site"}, {"Referer": "http://127.0.0.1:1/"},
                        {"Origin": "http://127.0.0.1:1"}):
            self.admin.call("GET /api/files/content", 403, None, headers, path="/secret")
        self.admin.call("GET /api/me", 421, None, {"Host": "rebound.example"})
        self.admin.call("GET /api/me", headers={"Referer": f"http://127.0.0.1:{self.node.http_port}/"})
        self.assertEqual(self.admin.send("OPTIONS /api/files")[0], 405)

    def share_links(self):
        elsewhere = Console(self.nodes.nodes[1], self.api)
        self.links = [self.ada.call("POST /api/shares", body=body)["url"]
                      for body in ({"path": "/users/ada/a.html"}, {"bucket": "photos", "key": "ada/a.html"})]
        for link in self.links:
            self.assertEqual(elsewhere.call(f"GET {link}", headers={"Sec-Fetch-Site": "cross-site"}, path="/secret",
                                            acl=""), b"<script></script>")
            self.assertNotIn(self.ada.secret, link)
            self.assertEqual(elsewhere.send(f"DELETE {link}")[0], 405)
        elsewhere.call(f"GET {self.links[0].split('.')[0]}.{self.links[1].split('.')[1]}", 403)
        for status, body in ((403, {"path": "/secret"}), (403, {"bucket": "photos", "key": "bob/x"}), (400, {}),
                             (400, {"path": "/users/ada/a.html", "expires_s": 604801})):
            self.ada.call("POST /api/shares", status, body)
        self.admin.call("PUT /api/buckets/photos/object", 200, b"open", {"x-amz-acl": "public-read"}, key="bob/x")
        self.ada.call("POST /api/shares", body={"bucket": "photos", "key": "bob/x"})
        brief = self.ada.call("POST /api/shares", body={"path": "/users/ada/a.html", "expires_s": 1})["url"]
        wait_until("the link expires", lambda: b"expired" in self.nobody.send(f"GET {brief}")[1])
        self.await_audit(user="ada", operation="share", result="OK")
        for node in self.nodes.nodes:
            with open(f"{node.data_dir}.audit") as file:
                self.assertNotIn(brief.split(".")[1], file.read())

    def every_route_is_guarded(self):
        open_to_users = ("/api/me", "/api/buckets", "/api/tables", "/api/policy-check", "/api/shares")
        values = {"path": "/users/ada/.trash/x~1-1", "key": "k", "name": "n", "to": "/t"}
        for method, pattern in OpenApi(json.dumps(self.api.document), "/api/").unseen - {("get", "/api/shared/{id}")}:
            item = self.api.document["paths"][pattern]
            query = {each["name"]: values[each["name"]] for each in map(
                self.api.resolved, item.get("parameters", []) + item[method].get("parameters", []))
                if each["in"] == "query" and each.get("required")}
            line = f"{method.upper()} {pattern.format(name='photos', rest='public/_doc/1')}"
            self.nobody.call(line, 401, **query)
            if method != "get":
                self.admin.call(line, 403, None, {"X-CSRF-Token": "forged"}, **query)
            if line == "POST /api/buckets/photos":  # Each key has a result of its own.
                keys_to_delete = xml(Delete={"Object": {"Key": "ada/a.html"}})
                self.assertIn(b"AccessDenied", self.eve.call(line, body=keys_to_delete, delete=""))
            elif line == "POST /api/buckets/photos/object":
                self.eve.call(line, 403, uploads="", **query)
            elif pattern not in open_to_users:
                self.eve.call(line, 403, **query)

    def rate_limits(self):
        self.admin.call("POST /access/limits/user:ada", 201, {"requests": 1})
        for line in ("GET /api/files/list?path=/users/ada", "GET /api/tables/notes/rows", "GET /api/buckets/photos"):
            wait_until(f"{line} is limited", lambda line=line: self.ada.send(line)[0] in (429, 503))
        self.admin.call("DELETE /access/limits/user:ada")

    def key_rotation_ends_what_the_old_key_began(self):
        uploads = [self.ada.begin_upload(target, 4) for target in (
            "/api/files/content?path=/users/ada/late", "/api/buckets/photos/object?key=ada/late",
            "/api/tables/notes/row?key=late")]
        self.ada.call(f"DELETE /access/own-keys/{self.ada.key}", 409)
        self.eve.call(f"DELETE /access/own-keys/{self.ada.key}", 404)
        self.eve.call("POST /access/own-keys", 400, {"user": "ada"})
        key = self.ada.call("POST /access/own-keys", 201)
        rotated = Console(self.node, self.api).log_in(key["name"], key["secret"])
        rotated.call(f"DELETE /access/own-keys/{self.ada.key}")
        for upload in uploads:
            upload.send(b"late")
            self.assertIn(upload.getresponse().status, (401, 403))
            upload.close()
        rotated.call("GET /api/files/stat", 404, path="/users/ada/late")
        rotated.call("GET /api/buckets/photos/object", 404, key="ada/late")
        rotated.call("GET /api/tables/notes/row", 404, key="late")
        self.ada.call("GET /api/me", 401)
        self.elsewhere(self.ada).call("GET /api/me", 401)
        for link in self.links:
            self.nobody.call(f"GET {link}", 403)
        rotated.call("DELETE /session")
        rotated.call("GET /api/me", 401)

    def own_keys_are_bounded_and_can_be_denied(self):
        for status in (201, 201, 201, 201, 409):
            self.eve.call("POST /access/own-keys", status)
        denial = {"Version": "2012-10-17", "Statement": {"Effect": "Deny", "Action": "iam:*", "Resource": "*"}}
        self.admin.call("POST /access/policies/no-keys", 201, {"document": denial})
        self.admin.call("PATCH /access/users/eve", body={"policies": ["no-keys"]})
        self.eve.call(f"DELETE /access/own-keys/{self.eve.key}", 403)

    def test_without_authentication_only_buckets_need_the_root_key(self):
        self.prepare(size=1, **{"range-rows": 8})
        start_with_s3(self.nodes)
        self.open()
        call = self.nobody.call
        self.assertEqual(call("GET /session")["identities"], "off")
        self.assertEqual([call("GET /api/me")["areas"][name] for name in ("files", "buckets")], ["yes", "login"])
        call("PUT /api/files/content", body=b"open", path="/file")
        self.assertEqual(call(f"GET {call('POST /api/shares', body={'path': '/file'})['url']}"), b"open")
        call("DELETE /api/files", 403, None, {"Origin": "http://elsewhere.test", "X-CSRF-Token": ""}, path="/file")
        call("PUT /api/buckets/photos", 401)
        call("GET /api/files/list", 401, path="/.objects")
        call("POST /session", 401, {"access_key": KEY, "secret_key": "wrong"})
        root = Console(self.node, self.api).log_in(KEY, SECRET)
        root.call("PUT /api/buckets/photos")
        root.call("PUT /api/buckets/photos/object", body=b"kept", key="k")
        self.assertEqual(call(f"GET {root.call('POST /api/shares', body={'bucket': 'photos', 'key': 'k'})['url']}"),
                         b"kept")
        self.sessions_survive_a_restart((KEY, SECRET), "GET /api/buckets/photos")
        self.scans_and_watches_cross_ranges()
        self.required_tls_closes_data_to_strangers()
        self.restart({"http-data-api": "false"})
        self.assertIn("--no-http-data-api", self.nobody.call("GET /api/files/content", 403, path="/file")["error"])

    def feeds_are_guarded(self, root):
        line, named = "PUT /api/feeds", {"kind": "replication", "name": "copy"}
        root.call("PUT /api/buckets/origin")
        rule = {**named, "action": "add", "source": "s3://origin", "delete": True, "access_key": root.key,
                "secret": root.secret, "expected_version": "0",
                "url": f"http://{self.node.flags['s3-listen']}/photos/copy"}
        for status in 200, 412:
            root.call(line, status, rule)
        [listed] = root.call(line, body={**named, "action": "list"})
        self.assertNotIn(root.secret, json.dumps(listed))
        for status, action in (200, "pause"), (412, "remove"):
            root.call(line, status, {**named, "action": action, "expected_version": listed["version"]})
        without_s3 = self.elsewhere(root)
        self.assertIn("--s3-listen", without_s3.call(line, 501, {**named, "action": "list"})["error"])
        self.assertEqual(without_s3.call("DELETE /api/buckets/origin", 409)["code"], "BucketIsReplicated")

        root.call(line, body={"kind": "webhook", "action": "set", "name": "app", "url": rule["url"]})
        root.call("GET /api/buckets/origin", notification="")
        unchanged = {"If-Match": root.headers["ETag"]}
        queue = {"QueueConfiguration": {"Queue": "arn:minio:sqs::app:webhook", "Event": "s3:ObjectCreated:*"}}
        for status in 200, 412:
            root.call("PUT /api/buckets/origin", status, xml(NotificationConfiguration=queue), unchanged,
                      notification="")

    def restart(self, flags):
        self.assertEqual(self.node.terminate(harness.PATIENCE_S)[0], 0)
        self.node.flags.update(flags)
        self.node.start()
        wait_until("it serves", lambda: self.nobody.send("GET /readyz")[0] == 200)

    def scans_and_watches_cross_ranges(self):
        call, written = self.nobody.call, [b"%02d" % number for number in range(12)]
        call("PUT /api/tables/wide")
        cursor = call("GET /api/tables/wide/watch")["cursor"]
        for key in written:
            call("PUT /api/tables/wide/row", body=b"v", key=key)
        wait_until("the table splits", lambda: call("GET /api/tables/wide/watch", cursor=cursor, wait_s=0)["lost"])
        page = call("GET /api/tables/wide/rows", limit=5)
        rows = page["rows"]
        while page["next"]:
            page = call("GET /api/tables/wide/rows", limit=5, cursor=page["next"])
            rows += page["rows"]
        self.assertEqual(keys(rows), written)

        def watched():
            start = call("GET /api/tables/wide/watch")["cursor"]
            for key in (written[0], written[-1]):
                call("PUT /api/tables/wide/row", body=b"w", key=key)
            return call("GET /api/tables/wide/watch", cursor=start)["changes"]
        self.assertEqual(keys(wait_until("the ranges settle", watched)), [written[0], written[-1]])

    def required_tls_closes_data_to_strangers(self):
        folder = f"{self.nodes.folder}/certificates"
        self.ok({}, "cert", "cluster", f"--dir={folder}", "--nodes=node-1", "--client=unused")
        tls = ssl.create_default_context(cafile=f"{folder}/ca.crt")
        plain, self.nobody = self.nobody, Console(self.node, self.api, tls)
        upload = plain.begin_upload("/api/files/content?path=/unfinished", 4)  # It must not hold up the shutdown.
        self.addCleanup(upload.close)
        self.restart({"tls": "required", "tls-ca": f"{folder}/ca.crt", "tls-cert": f"{folder}/node-1.crt",
                      "tls-key": f"{folder}/node-1.key"})
        plain.call("GET /api/me", 400)
        self.nobody.call("GET /api/files/content", 403, path="/file")
        root, content = Console(self.node, self.api, tls).log_in(KEY, SECRET), os.urandom(MIB)
        root.call("PUT /api/buckets/photos/object", body=content, key="k")
        self.assertTrue(root.call("GET /api/buckets/photos/object", key="k") == content)


if __name__ == "__main__":
    harness.main()
