"""Chosen keys, STS and OpenID Connect. tests/cluster/ports_test.py tries their credentials on every port."""
import contextlib
import datetime
import http.client
import json
import pathlib
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from feed_kit import listen
from identity_kit import Provider, Signer, policy, statement
from openapi import OpenApi
from s3_kit import KEY, SECRET, S3Test, b64, start_with_s3

# isort: split
from access_kit import AccessTest
from frames import field
from harness import wait_until

STATUS_ACTOR, ACCESS_CALL = 9, 270  # From messages/*.proto.


def who(client):
    return {"SANDSTORE_ACCESS_KEY": client.token or client.key, "SANDSTORE_SECRET_KEY": client.secret}


def expiry_of(client):
    return datetime.datetime.fromisoformat(client.expiration).timestamp()


class IdentityTest(AccessTest, S3Test):
    def begin(self, size=1):
        self.prepare(size=size)
        for node in self.nodes.nodes:
            node.flags.update({"cluster-key-file": self.key_file, "audit-file": f"{node.data_dir}.audit"})
        self.node = start_with_s3(self.nodes).nodes[0]
        self.s3, self.stranger = Signer(self.node.s3_port, KEY, SECRET), Signer(self.node.s3_port)
        self.s3.put("photos")
        self.s3.put("photos/a", b"content")

    def do(self, *words, **options):
        return self.ok(self.root, *words, **options).decode()

    def call(self, line, body=None, caller=None, wanted=(200, 201), **headers):
        status, text, _ = self.web(self.node, *line.split(), self.root if caller is None else caller, body, **headers)
        self.assertIn(status, wanted, text)
        return json.loads(text)

    def key(self, name, *flags, secret="chosen secret", **options):
        self.do("key", "add", "ada", f"--id={name}", f"--secret={secret}", *flags, **options)
        return Signer(self.node.s3_port, name, secret)

    def assert_ended(self, client):
        self.expect("403 InvalidAccessKeyId", client.ask("GET", "photos/a"))

    def sts_error(self, client, action="AssumeRole", **parameters):
        return client.sts(action, **parameters).one("Error/Code")


class Keys(IdentityTest):
    def test_a_reused_id_inherits_nothing(self):
        self.begin()
        self.do("user", "add", "ada", "--policies=readonly")
        app = self.key("app")
        self.assertEqual(app.get("photos/a").body, b"content")
        self.expect("403 AccessDenied", app.ask("PUT", "photos/a"))
        for why, flag in (("already exists", "--id=app"), ("belongs to root", f"--id={KEY}"), ("a name", "--id=a/b"),
                          ("a name", "--id="), ("8 to 512", "--secret="), ("expected a date", "--expires=7")):
            self.refused(why, self.root, "key", "add", "ada", flag)
        child, native = app.assume(), self.raw(self.node)
        self.assertEqual(native.log_in(who(app)), 0)
        self.assertNotEqual(self.raw(self.node).log_in(who(child)), 0)
        login = self.web(self.node, "POST", "/session", None, {"access_key": "app", "secret_key": app.secret},
                         X_CSRF_Token="none")
        cookie = login[2]["Set-Cookie"].split(";")[0]
        self.do("key", "set", "app", "--secret-file=/dev/stdin", input=b"chosen secret\n")  # The same one ends nothing.
        child.get("photos/a")
        self.call("GET /api/me", None, {}, Cookie=cookie)

        self.do("key", "remove", "app")
        app = self.key("app", secret="second secret")
        self.assert_ended(child)
        self.call("GET /api/me", None, {}, [401], Cookie=cookie)
        native.ask(STATUS_ACTOR, ACCESS_CALL, field(1, b"GET") + field(2, b"whoami"))
        self.assertIn(b"removed or disabled", native.body)
        child = app.assume()
        for flag in ("--disabled", "--no-disabled"):
            self.do("user", "set", "ada", flag)
            self.assert_ended(child)
        app.assume().get("photos/a")
        self.node.terminate()
        self.assertNowhere(self.nodes.folder, b"chosen secret", b"second secret")

    def test_a_listener_with_a_temporary_key_ends_with_its_parent(self):
        self.begin()
        self.do("user", "add", "ada", "--policies=readwrite")
        parent = self.key("app")
        only_s3 = self.s3.assume(Policy=policy(statement("Allow", "s3:*")))
        self.expect("403 AccessDenied", only_s3.ask("PUT", "", "feeds", "{}"))
        records = listen(parent.assume(), "photos")
        parent.assume().put("photos/seen")
        self.assertEqual(next(records)["userIdentity"], {"principalId": "ada"})
        self.do("key", "remove", "app")
        self.s3.put("photos/unseen")
        with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
            self.assertIsNone(next(records, None))

    def test_a_temporary_key_has_no_more_than_its_parent(self):
        self.begin()
        self.do("user", "add", "ada", "--policies=readwrite", "--exports=/:rw")
        until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1800))
        reads = policy(statement("Allow", "s3:GetObject", "photos/*"))
        parent = self.key("app", f"--expires={until}", "--policy=-", input=json.dumps(reads).encode())
        for_all = policy(statement("Allow", "s3:*", "photos", "photos/*", Principal="*"))
        self.s3.ok("PUT", "photos", "policy", json.dumps(for_all))
        self.s3.put("open", x_amz_acl="public-read-write")
        child = parent.assume(Policy=policy(statement("Allow", "*")), DurationSeconds=86400)
        self.assertEqual(child.expiration, until)
        for client in (parent, child, self.s3.assume(Policy=reads)):
            client.get("photos/a")
            for request in (("PUT", "photos/a"), ("PUT", "open/a"), ("DELETE", "photos", "policy"), ("PUT", "new")):
                self.assertIn(b"inline policy", self.expect("403 AccessDenied", client.ask(*request)).body)
            self.call("GET /api/files/stat?path=/", None, who(client), [403])
            self.call("POST /access/own-keys", None, who(client), [403])
        self.assertEqual(child.sts("GetCallerIdentity").one("*/Arn"), "arn:aws:iam:::user/ada")
        self.assertEqual(self.sts_error(child), "AccessDenied")
        self.expect("403 AccessDenied", self.s3.assume(Policy=policy(statement("Allow", "s3:*"))).serve("all", "/"))
        unbound = self.s3.assume(DurationSeconds=10**15)
        self.assertLessEqual(expiry_of(unbound), time.time() + 12 * 3600)
        for line, body in (("POST /access/keys", {"user": "ada"}), ("POST /access/tokens", {"ttl_seconds": 60})):
            self.call(line, body, who(unbound), [403])

        share = self.call("POST /api/shares", {"bucket": "photos", "key": "a", "expires_s": 86400}, who(child))
        self.assertEqual(share["expires_at_ms"], expiry_of(child) * 1000)
        wish = {"method": "GET", "bucket": "photos", "key": "a", "expires_s": 86400}
        link = "/" + self.call("POST /cluster/presign", wish, who(child))["url"].split("/", 3)[3]
        self.assertRegex(link, r"X-Amz-Expires=1\d{3}&")

        def statuses():
            return self.web(self.node, "GET", share["url"])[0], self.stranger.send("GET", link).status
        self.assertEqual(statuses(), (200, 200))
        self.do("key", "set", "app", "--expires=2020-01-01")
        self.assertEqual(statuses(), (403, 400))
        self.expect("400 ExpiredToken", parent.ask("GET", "photos/a"))

    def test_sts_requests_and_uploads(self):
        self.begin()
        for code, client, parameters in (
                ("MissingAuthenticationToken", self.stranger, {}),
                ("InvalidClientTokenId", Signer(self.s3.port, "nobody", SECRET), {}),
                ("SignatureDoesNotMatch", Signer(self.s3.port, KEY, "wrong"), {}),
                ("InvalidAction", self.s3, {"action": "GetFederationToken"}),
                ("ValidationError", self.s3, {"DurationSeconds": "-1"}),
                ("ValidationError", self.s3, {"PolicyArns.member.1.arn": "arn:aws:iam:::policy/readonly"}),
                ("MalformedPolicyDocument", self.s3, {"Policy": ""}),
                ("MalformedPolicyDocument", self.s3, {"Policy": policy(statement("Deny", "s3:GetObjekt"))}),
                ("PackedPolicyTooLarge", self.s3, {"Policy": policy(*[statement("Allow", "s3:*")] * 100)})):
            self.assertEqual(self.sts_error(client, **parameters), code, parameters)
        self.call("PUT /access/policies/no-sts", {"document": policy(statement("Deny", "sts:AssumeRole"))})
        self.do("user", "add", "ada", "--policies=no-sts")
        self.assertEqual(self.sts_error(self.key("app")), "AccessDenied")

        writes = policy(*[statement("Allow", "s3:PutObject", "photos/in/*")] * 45)
        first, *_, writer = (self.s3.assume(Policy=writes) for _ in range(500))  # More than a node caches.
        self.expect("200", first.complete("photos/in/a", *writer.begin_upload("photos/in/a", [b"part"])))
        fields = {"key": "in/form", "x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-date": writer.time,
                  "x-amz-credential": f"{writer.key}/{writer.scope}", "x-amz-security-token": writer.token}
        conditions = [{name: value} for name, value in {"bucket": "photos", **fields}.items()]
        fields["policy"] = b64(json.dumps({"expiration": writer.expiration, "conditions": conditions}).encode())
        fields |= {"x-amz-signature": writer.sign(fields["policy"]), "file": "content"}
        form = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'
                       for name, value in fields.items()) + "--b--\r\n"
        self.expect("204", self.stranger.ask("POST", "photos", None, form,
                                             content_type="multipart/form-data; boundary=b"))

        brief = self.s3.assume(DurationSeconds=2)
        with brief.connect() as upload, http.client.HTTPResponse(upload) as response:
            upload.sendall(brief.raw_head("PUT", "photos/late", content_length=2) + b"a")
            wait_until("the key expires", lambda: brief.ask("GET", "photos/a").status == 400)
            upload.sendall(b"b")
            response.begin()
            self.assertIn(b"ExpiredToken", response.read())
        self.assertEqual(self.s3.keys("photos"), ["a", "in/a", "in/form"])


class ProviderTest(IdentityTest):
    def begin_with_provider(self, size=1):
        self.begin(size)
        self.provider = Provider(self, self.nodes.folder)
        self.do("group", "add", "staff", "--policies=readwrite")
        self.do("provider", "add", "sso", f"--issuer={self.provider.url}", "--client-id=store",
                "--secret=client-secret", "--rules=groups=/eng => group:staff")
        self.provider.requests.clear()  # Those of the issuer's check.

    def assume(self, *key, **claims):
        return self.stranger.assume(WebIdentityToken=self.provider.token(*key, **claims))

    def refusal(self, *key, **claims):
        return self.sts_error(Signer(self.s3.port), "AssumeRoleWithWebIdentity",
                              WebIdentityToken=self.provider.token(*key, **claims))

    def begin_login(self, **claims):
        """Returns the callback's target and the browser's cookie."""
        body = {"provider": "sso", "redirect_url": "https://console.test/store/oauth_callback", "page": "/buckets\r\n"}
        self.call("POST /session/providers", body, {}, [403])
        _, text, headers = self.web(self.node, "POST", "/session/providers", None, body, X_CSRF_Token="none")
        self.assertIn("HttpOnly; SameSite=Lax; Secure", headers["Set-Cookie"])
        callback = self.provider.log_in(json.loads(text)["url"].split("?")[1], **claims)
        return callback.removeprefix("https://console.test/store"), headers["Set-Cookie"].split(";")[0]

    def log_in(self):
        target, cookie = self.begin_login()
        status, text, headers = self.web(self.nodes.nodes[-1], "GET", target, Cookie=cookie)
        self.assertEqual((status, headers["Location"]), (303, "./#/buckets%0D%0A"), text)
        self.assertIn(b"invalid_grant", self.web(self.node, "GET", target, Cookie=cookie)[1])
        return headers["Set-Cookie"].split(";")[0]


class Providers(ProviderTest):
    def test_rules_decide_and_their_end_revokes(self):
        self.begin_with_provider()
        until = int(time.time()) + 300
        member = self.assume(exp=until)
        self.assertEqual(expiry_of(member), until)
        self.do("user", "add", "ada", "--uid=7", "--policies=readonly")
        self.do("provider", "set", "sso", "--lifetime=30m",
                "--rules=groups=/eng=>group:staff, email=ada@a.test => user:ada, k8s.io.dn=ou=x,cn=* => policy:*")
        self.assertGreater(expiry_of(self.assume(exp=until)), until)
        member.put("photos/b")
        self.assertRegex(self.call("GET /access/whoami", None, who(self.assume(sub="x/root")))["name"],
                         "^sso-[0-9a-f]{8}:x%2Froot$")
        self.assertEqual(self.refusal(groups=None, email="ada@a.test"), "AccessDenied")
        self.assertEqual(self.refusal(groups=None, **{"k8s.io": {"dn": ["ou=x,cn=missing"]}}), "AccessDenied")
        reader = self.assume(groups=None, **{"k8s.io": {"dn": ["ou=x,cn=missing", "ou=x,cn=readonly"]}})
        self.assertEqual([reader.ask(method, "photos/a").status for method in ("GET", "PUT")], [200, 403])
        ada = self.assume(email="ada@a.test", email_verified=True)
        self.assertEqual(self.call("GET /access/whoami", None, who(ada))["uid"], 7)
        self.do("user", "remove", "ada")
        self.assert_ended(ada)
        self.assertNotRegex(self.do("provider", "show", "sso"), "user:ada|client-secret")
        self.refused("still refers", self.root, "group", "remove", "staff")
        self.do("provider", "set", "sso", "--rules=groups=/eng => group:staff")
        self.assert_ended(reader)
        self.do("provider", "set", "sso", "--rules=groups=/eng => group:staff, k8s.io.dn=ou=x,cn=* => policy:*")
        self.assert_ended(reader)
        self.assume(groups=None, **{"k8s.io.dn": ["ou=x,cn=consoleAdmin"]}).put("photos/b")
        self.call("PUT /access/policies/readonly", {"document": policy(statement("Deny", "s3:*"))})
        denied = self.assume(groups=None, **{"k8s.io.dn": ["ou=x,cn=readonly"]})
        self.do("policy", "remove", "readonly")  # The built-in one returns.
        self.assert_ended(denied)
        member.get("photos/a")
        for flag in ("--disabled", "--no-disabled"):
            self.do("provider", "set", "sso", flag)
            self.assert_ended(member)

    def test_a_user_expires_until_they_use_files_or_are_changed(self):
        self.begin_with_provider()
        self.do("group", "set", "staff", "--exports=/:rw")
        self.do("fs", "mkdir", "/served")
        self.do("fs", "chmod", "777", "/served")
        self.s3.serve("served", "/served")

        def users():
            return {user["subject"]: user for user in self.call("GET /access/users")}
        jobs = {name: self.assume(sub=name) for name in ("objects", "writer", "console", "changed", "late" * 50)}
        self.assertTrue(all("expires" in user for user in users().values()))
        jobs["objects"].put("photos/b")
        self.do("user", "set", users()["changed"]["name"], "--disabled")
        jobs["writer"].put("served/a")
        self.call("GET /api/files/stat?path=/served", None, who(jobs["console"]))
        wait_until("the owners are kept", lambda: sum("expires" in user for user in users().values()) == 2)
        self.assertIn("expires", users()["objects"])

        before = users()
        self.assertIn("Would remove 4 users, and keep 1", self.do("provider", "remove-users", "sso"))
        self.assertEqual(users(), before)
        self.refused("no such provider", self.root, "provider", "remove-users", "ss")
        self.refused("iam:GetUser", self.user("ada", "--role=operator"), "provider", "remove-users", "sso")
        self.do("user", "remove", "ada")
        self.assertIn("Removed 4 users, and kept 1", self.do("provider", "remove-users", "sso", "--force"))
        self.assertEqual(list(users()), ["changed"])
        jobs["late" * 50].put("served/b")  # A key outlasts its record, and stores it again.
        wait_until("the late owner is kept", lambda: "late" * 50 in users())
        del before["late" * 50]["expires"]
        self.assertEqual(users()["late" * 50], before["late" * 50])

    def test_a_user_without_a_record_can_be_locked_out(self):
        self.begin_with_provider()
        person, other = self.assume(sub="auth0|1"), self.assume(sub="other")
        me, other_me = (self.call("GET /access/whoami", None, who(one)) for one in (person, other))
        self.do("provider", "remove-users", "sso", "--force")  # As expiry does.
        person.get("photos/a")
        self.refused("can still have keys", self.root, "user", "remove", me["name"])
        self.refused("no such user", self.root, "user", "set", "sso-00000000:other", "--disabled")
        done = self.ask(self.root, "user", "set", me["name"], "--disabled")
        self.assertEqual((done.returncode, b"check the spelling" in done.stderr), (0, True), done.stderr)
        self.assert_ended(person)
        self.assertEqual(self.refusal(sub="auth0|1"), "InvalidClientTokenId")
        self.do("user", "set", me["name"], "--no-disabled")
        self.assert_ended(person)
        self.assertEqual(self.call("GET /access/whoami", None, who(self.assume(sub="auth0|1"))), me)
        self.call(f"PATCH /access/users/{other_me['name']}", {"subject": "third"}, wanted=[400])
        self.call(f"PATCH /access/users/{other_me['name']}", {"disabled": False})
        self.assertEqual(self.call("GET /access/whoami", None, who(other)), other_me)

    def test_health_warns_long_before_the_identities_are_full(self):
        self.begin()

        def await_warning(is_reported):
            wait_until("the status follows", lambda: is_reported == any(
                each["kind"] == "identities_filling" for each in self.call("GET /status")["problems"]))
        large = {"document": policy(statement("Allow", "s3:*", *(f"bucket/{number:0150}" for number in range(110))))}
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda number: self.call(f"PUT /access/policies/p{number}", large), range(51)))
            await_warning(True)
            list(pool.map(lambda number: self.call(f"DELETE /access/policies/p{number}"), range(4)))
        await_warning(False)

    def test_tokens_as_real_providers_issue_them(self):
        self.begin_with_provider()
        for claims, is_valid in (({"aud": ["store", "other"]}, False), ({"azp": "other"}, False),
                                 ({"aud": ["store", "project"], "azp": "store"}, True)):
            target, cookie = self.begin_login(**claims)
            answer = self.web(self.node, "GET", target, Cookie=cookie)
            self.assertEqual((answer[0] == 303, b"ID token" in answer[1]), (is_valid, not is_valid), answer[1])
        self.stranger.assume(WebIdentityToken=self.provider.token(), MinimumSessionTokenSize=100)
        self.do("provider", "add", "google", "--issuer=https://accounts.google.com", "--audiences=store",
                f"--jwks-url={self.provider.url}/keys", "--rules=email=ada@a.test => group:staff")
        claims = {"email": "ada@a.test", "email_verified": True}
        names = {self.call("GET /access/whoami", None, who(self.assume(iss=issuer, **claims)))["name"]
                 for issuer in ("https://accounts.google.com", "accounts.google.com")}
        self.assertEqual(len(names), 1)
        token = self.provider.token(iss="accounts.google.com", email="ada@a.test")
        self.assertIn(b"email_verified", self.stranger.sts("AssumeRoleWithWebIdentity", WebIdentityToken=token).body)
        done = self.ask(self.root, "provider", "add", "entra", f"--issuer={self.provider.url}", "--audiences=other",
                        "--rules=email=ada@a.test => group:staff")
        self.assertEqual((done.returncode, b"email_verified" in done.stderr), (0, True), done.stderr)

    def test_unsafe_settings_are_refused(self):
        self.begin_with_provider()
        for why, flag in (("audiences or client_id", "--client-id="), ("allow_http", "--jwks-url=http://127.0.0.2/k"),
                          ("give the secret again", f"--issuer={self.provider.url}/other"), ("12h", "--lifetime=13h"),
                          ("rules", "--rules=sub=1 => user:root"), ("rules", "--rules=sub=* => user:*"),
                          ("no such group", "--rules=sub=1 => group:missing"), ("PEM", f"--ca={self.key_file}")):
            self.refused(why, self.root, "provider", "set", "sso", flag)
        change = "provider", "set", "sso", f"--token-file={self.key_file}"
        self.refused("only root", self.user("grace", "--role=admin"), *change)
        self.do(*change)
        self.assertEqual(self.refusal(), "IDPCommunicationError")
        self.do("provider", "set", "sso", "--client-id=", "--audiences=store", "--jwks=-",
                input=json.dumps({"keys": [self.provider.keys["ec"].jwk]}).encode())
        self.assume().get("photos/a")
        self.assertEqual(self.provider.requests, [])

    def test_the_token_file_authenticates_the_node(self):
        self.begin_with_provider()
        path = pathlib.Path(self.nodes.folder, "token")
        path.write_text((token := self.provider.token()) + "\n")
        self.do("provider", "set", "sso", f"--token-file={path}")
        self.assume().get("photos/a")
        self.assertEqual(self.provider.authorization, f"Bearer {token}")

    def test_an_outage_of_the_provider_locks_out_nobody_who_has_a_key(self):
        self.begin_with_provider()
        provider, member, cookie = self.provider, self.assume(), self.log_in()

        def check_keys():
            for client in (member, self.s3, self.s3.assume()):
                client.connection.close()
                client.get("photos/a")
            self.call("GET /api/me", None, {}, Cookie=cookie)

        def await_report(is_reported):
            wait_until("the status follows", lambda: is_reported == any(
                each["kind"] == "provider_unreachable" for each in self.call("GET /status")["problems"]))
        provider.is_down, provider.requests, rotated = True, [], provider.add_key("rotated")
        provider.responds.clear()
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.refusal, rotated)
            wait_until("the node asks the silent provider", lambda: provider.requests)
            check_keys()
            self.assertIsNone(self.refusal())
            provider.responds.set()
            self.assertEqual(waiting.result(), "IDPCommunicationError")
        self.assertIsNone(self.refusal())
        await_report(True)

        self.node.terminate()
        self.node.start()
        self.await_ready()
        self.s3.connection.close()
        check_keys()
        self.assertEqual(self.refusal(), "IDPCommunicationError")
        await_report(True)
        provider.is_down = False
        await_report(False)
        self.assertIsNone(self.refusal(rotated))
        del provider.keys["rotated"]
        self.assertIsNone(self.refusal(provider.add_key("third")))
        self.assertEqual(self.refusal(rotated), "InvalidIdentityToken")

    def test_any_node_finishes_a_login_and_a_backup_keeps_the_provider(self):
        self.begin_with_provider(size=3)
        target, cookie = self.begin_login()
        for words, (path, shown) in ((b"another browser", (target, "")),
                                     (b"another browser", (target, self.begin_login()[1])),
                                     (b"refused the login: %3Cb", (target.replace("code=", "error=<b"), cookie)),
                                     (b"nonce", self.begin_login(nonce="other")),
                                     (b"audience", self.begin_login(aud="other")),
                                     (b"&lt;b", self.begin_login(groups=[], preferred_username="<b>"))):
            _, text, headers = self.web(self.node, "GET", path, Cookie=shown)
            self.assertIn(words, text)
            self.assertNotIn("Set-Cookie", headers)
        ended, kept = self.log_in(), self.log_in()
        api = OpenApi(self.node.get("/openapi.json")[1])
        for path in ("/session/providers", "/api/me"):
            api.check("GET", path, 200, self.call(f"GET {path}", None, {}, Cookie=kept))
        self.await_audit(route="http GET /oauth_callback", subject="erin", result="OK")
        token = self.call("GET /session", None, {}, Cookie=ended)["csrf_token"]
        self.call("DELETE /session", None, {}, Cookie=ended, X_CSRF_Token=token)
        for node in self.nodes.nodes:
            self.assertEqual([self.web(node, "GET", "/api/buckets/photos/object?key=a", Cookie=each)[0]
                              for each in (ended, kept)], [401, 200])

        self.do("provider", "add", "public", f"--issuer={self.provider.url}", "--audiences=other")
        folder, before = self.nodes.folder, self.do("provider", "list") + self.do("user", "list")
        pathlib.Path(folder, "key").write_text("the key of this test's backup, long enough")
        backup = f"{folder}/backup", f"--encryption-key-file={folder}/key"
        self.do("backup", "create", *backup, "--identities", f"--cluster-key-file={self.key_file}")
        self.begin()
        self.do("backup", "restore", *backup, "--only=identities")
        self.assertEqual(self.do("provider", "list") + self.do("user", "list"), before)
        self.call("GET /api/me", None, {}, Cookie=self.log_in())


if __name__ == "__main__":
    unittest.main()
