"""Each person is one owner, ordinary providers work, and a key for one table opens only that table."""
import json
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from identity_kit import Signer, policy, statement, table_policy
from identity_test import IdentityTest, ProviderTest, who
from openapi import OpenApi

# isort: split
from harness import free_port, wait_until


def serve_directory(test, name, mode):
    test.do("fs", "mkdir", f"/{name}")
    test.do("fs", "chmod", mode, f"/{name}")
    test.expect("200", test.s3.serve(name, f"/{name}"))


class Owners(ProviderTest):
    def test_private_files_are_private(self):
        self.begin_with_provider()
        serve_directory(self, "team", "1777")
        self.do("group", "set", "staff", "--exports=/team:rw")
        self.do("user", "add", "ada", "--groups=staff")
        everybody = {"ada": self.key("app"), "ann": self.assume(sub="ann"), "bob": self.assume(sub="bob")}
        for name, client in everybody.items():
            client.put(f"team/{name}", b"private")
            self.call(f"POST /api/files/attributes?path=/team/{name}&mode={0o600}", None, who(client))
        self.s3.put("team/nobody")
        self.do("fs", "chown", "65534:65534", "/team/nobody")
        self.do("fs", "chmod", "660", "/team/nobody")
        self.s3.ok("PUT", "team", "policy", json.dumps(policy(statement("Allow", "s3:*", "team/*", Principal="*"))))
        for reader, client in (*everybody.items(), ("anonymous", self.stranger)):
            for name in (*everybody, "nobody"):
                self.expect("200" if name == reader else "403 AccessDenied", client.ask("GET", f"team/{name}"))
        self.do("provider", "set", "sso", "--owns-nobody")
        everybody["ann"].get("team/nobody")

        for key in ("team/in/deep/a", "team/in/deep/b"):
            self.stranger.put(key, b"dropped")
            for method in ("PUT", "DELETE"):
                self.expect("403 AccessDenied", self.stranger.ask(method, key))
        self.do("fs", "chmod", "777", "/team")
        for method in ("PUT", "PUT", "GET", "DELETE"):
            self.stranger.ok(method, "team/open/a")

    def test_concurrent_first_sign_ons_get_one_record_each(self):
        self.begin_with_provider(size=3)
        tokens = [self.provider.token(sub=f"person-{number}") for number in range(12)]

        def uid_at(node, token):
            status, text, _ = self.web(node, "GET", "/access/whoami", Authorization=f"Bearer {token}")
            self.assertEqual(status, 200, text)
            return json.loads(text)["uid"]
        with ThreadPoolExecutor(36) as pool:
            uids = list(pool.map(uid_at, self.nodes.nodes * 12, sorted(tokens * 3)))
        self.assertEqual(len(set(uids)), 12)
        self.assertCountEqual(uids, [user["uid"] for user in self.call("GET /access/users")] * 3)

    def test_the_commands_manage_a_person(self):
        self.begin_with_provider()
        other = self.assume(sub="other")
        for subject in ("auth0|1", "/" * 255):
            person = self.assume(sub=subject)
            me = self.call("GET /access/whoami", None, who(person))
            name = me["name"]
            self.await_audit(user=name, operation="first_sign_on")
            self.assertRegex(self.do("user", "list"), f"{name} +{me['uid']} +erin")
            self.refused("only temporary keys", self.root, "key", "add", name)
            self.do("user", "set", name, "--disabled")
            self.assert_ended(person)
            self.assertEqual(self.refusal(sub=subject), "InvalidClientTokenId")
            self.do("user", "set", name, "--no-disabled")
            self.assert_ended(person)
            person = self.assume(sub=subject)
            self.do("limit", "add", f"user:{name}", "--requests=1")
            wait_until("the person is limited", lambda person=person: person.ask("GET", "photos/a").status == 503)
            self.do("user", "remove", name)
            self.refused("first sign-on", self.root, "user", "add", name)
            self.assertEqual(self.call("GET /access/whoami", None, who(self.assume(sub=subject))), me)
            self.assert_ended(person)
        other.get("photos/a")
        self.call("POST /access/users/eve", {"issuer": self.provider.url, "subject": "other"}, wanted=[400])

    def test_a_session_gets_a_key_that_expires_with_it(self):
        self.begin_with_provider()
        self.do("provider", "set", "sso", "--lifetime=1h")
        session, latest = {"Cookie": self.log_in()}, time.time() + 3600
        session["X_CSRF_Token"] = self.call("GET /session", None, {}, **session)["csrf_token"]
        key = self.call("POST /access/temporary-keys", None, {}, **session)
        api = OpenApi(self.node.get("/openapi.json")[1])
        api.check("POST", "/access/temporary-keys", 201, key)
        api.check("GET", "/access/users", 200, users := self.call("GET /access/users"))
        self.assertLessEqual(key["expires_at_ms"], latest * 1000)
        client = Signer(self.s3.port, key["name"], key["secret"], key["session_token"])
        client.put("photos/b")
        for caller in (who(client), self.root):
            self.call("POST /access/temporary-keys", None, caller, [403])
        self.call("POST /access/temporary-keys", {"policy": {}}, {}, [400], **session)
        self.call("PUT /access/policies/no-sts", {"document": policy(statement("Deny", "sts:*"))})
        self.do("user", "set", users[0]["name"], "--policies=no-sts")
        self.call("POST /access/temporary-keys", None, {}, [403], **session)
        self.do("user", "set", users[0]["name"], "--disabled")
        self.assert_ended(client)
        self.call("GET /api/me", None, {}, [401], **session)


class OrdinaryProviders(ProviderTest):
    def test_user_info_completes_the_id_token(self):
        self.begin_with_provider()

        def status(user_info, **claims):
            self.provider.user_info = user_info and {"sub": "1234", **user_info}
            target, cookie = self.begin_login(**{"groups": None, "preferred_username": None, **claims})
            return self.web(self.node, "GET", target, Cookie=cookie)[0]
        member = {"groups": ["/eng"]}
        self.assertEqual([status(member), status({**member, "sub": "other"}), status(member, groups=[]),
                          status({**member, "exp": 2**32}, exp=None), status(None), status(None, **member)],
                         [303, 401, 403, 401, 503, 303])
        self.do("provider", "set", "sso", "--rules=email=ada@a.test => group:staff")
        ada, verified = {"email": "ada@a.test"}, {"email_verified": True}
        self.assertEqual([status(ada | verified), status(ada | verified, **ada), status(ada, **verified),
                          status({"email": "eve@a.test", **verified}, **ada)], [303, 303, 403, 403])
        self.assertEqual([status(ada | {"email_verified": text}) for text in ("true", "false")], [303, 403])

    def test_an_omitted_claim_is_unknown_and_lifts_no_deny(self):
        self.begin_with_provider()
        self.call("PUT /access/policies/closed", {"document": policy(statement("Deny", "s3:*"))})
        self.do("provider", "set", "sso", "--rules=roles=staff => group:staff, groups=guests => policy:closed, "
                "realm.roles=guest => policy:closed, email=eve@a.test => policy:closed")
        self.do("provider", "add", "wider", f"--issuer={self.provider.url}", "--audiences=store",
                "--rules=roles=staff => group:staff")
        staff = {"roles": ["staff"], "groups": None}

        def omitting(claim):
            return {"_claim_names": {claim: "src1"}, "_claim_sources": {"src1": {"endpoint": self.provider.url}}}

        def log_in(claims, user_info):
            self.provider.user_info = {"sub": "1234", **user_info}
            target, cookie = self.begin_login(**staff | claims)
            return self.web(self.node, "GET", target, Cookie=cookie)[:2]

        for claim, declared in (("groups", omitting("groups")), ("groups", {"hasgroups": True}),
                                ("groups", {"hasgroups": "true"}), ("groups", {"groups:src1": self.provider.url}),
                                ("groups", {"groups": ["some"], **omitting("groups")}),
                                ("realm.roles", omitting("realm")), ("email_verified", omitting("email_verified"))):
            with self.subTest(declared):
                token = self.provider.token(**staff | declared)
                refused = self.stranger.sts("AssumeRoleWithWebIdentity", WebIdentityToken=token)
                answers = [(refused.status, refused.body), log_in(declared, {}), log_in({}, declared),
                           self.web(self.node, "GET", "/access/whoami", Authorization=f"Bearer {token}")[:2]]
                for status, text in answers:
                    self.assertIn(status, (401, 403))
                    self.assertRegex(text.decode(), f"its claim .*{claim}.* as omitted")
        for harmless in ({}, omitting("address"), omitting("group"), {"hasgroups": False}):
            self.assume(**staff | harmless).get("photos/a")
        self.assertEqual(log_in(omitting("groups"), {"groups": ["/eng"]})[0], 303)
        self.assertEqual(log_in({"groups": ["/eng"]}, omitting("groups"))[0], 303)

    def test_lists_of_audiences_and_several_tabs(self):
        self.begin_with_provider()
        for claims in ({"aud": ["other", "store"]}, {"aud": ["realm-management", "account"], "azp": "store"}):
            self.assertIsNone(self.refusal(**claims))
        self.assertEqual(self.refusal(aud=["account"], azp="other"), "InvalidIdentityToken")
        tabs = [self.begin_login() for _ in range(10)]
        jar = "; ".join({cookie.split("=")[0]: cookie for _, cookie in tabs}.values())
        for target, _ in tabs[:2]:
            self.assertEqual(self.web(self.node, "GET", target, Cookie=jar)[0], 303)
        body = {"provider": "sso", "redirect_url": "https://console.test/oauth_callback"}
        headers = str(self.web(self.node, "POST", "/session/providers", None, body, X_CSRF_Token="-", Cookie=jar)[2])
        self.assertEqual([tabs[at][1].split("=")[0] + "=;" in headers for at in (0, -1)], [True, False])

    def test_a_new_issuer_is_checked(self):
        self.begin_with_provider()
        wrong = "provider", "add", "typo", f"--issuer={self.provider.url}/", "--audiences=store"
        self.refused(f'another issuer: "{self.provider.url}"', self.root, *wrong)
        self.do(*wrong, "--no-check")
        done = self.ask(self.root, "provider", "set", "typo", f"--issuer=http://127.0.0.1:{free_port()}")
        self.assertEqual(done.returncode, 0)
        self.assertIn(b"warning: cannot check", done.stderr)


class TableKeys(IdentityTest):
    def test_a_key_opens_exactly_its_table(self):
        self.begin()
        serve_directory(self, "lake", "777")
        self.do("user", "add", "ada", "--policies=readwrite", "--exports=/lake:rw")
        for parent in (self.key("app"), self.s3):
            for bucket in ("photos", "lake"):
                self.s3.put(f"{bucket}/wages/a")
                key = parent.assume(Policy=table_policy(bucket, "sales"))
                self.expect("404 NoSuchKey", key.ask("GET", f"{bucket}/sales/a"))
                self.expect("200", key.complete(f"{bucket}/sales/a", *key.begin_upload(f"{bucket}/sales/a", [b"1"])))
                self.assertIn(b"sales/a", key.ok("GET", bucket, {"prefix": "sales/"}).body)
                self.assertNotIn(b"wages/a", key.ask("GET", bucket, {"prefix": "sales/../wages/"}).body)
                self.assertNotEqual(key.ask("GET", f"{bucket}/sales/../wages/a").status, 200)
                for request in (("GET", bucket), ("GET", f"{bucket}/wages/a"), ("GET", f"{bucket}/wages/missing"),
                                ("PUT", f"{bucket}/wages/a")):
                    self.expect("403 AccessDenied", key.ask(*request))
                for path, status in ((f"buckets/{bucket}/object?key=sales/a", 200),
                                     (f"buckets/{bucket}/object?key=wages/a", 403),
                                     ("files/content?path=/lake/wages/a", 403), ("files/list?path=/.objects", 403)):
                    self.assertEqual(self.web(self.node, "GET", f"/api/{path}", who(key))[0], status, path)
                key.ok("DELETE", f"{bucket}/sales/a")
            reader = parent.assume(Policy=table_policy("lake", "sales", statement("Deny", "fs:Write")))
            self.expect("403 AccessDenied", reader.ask("PUT", "lake/sales/a"))
        key = self.s3.assume(Policy=table_policy("photos", "sales"))
        self.expect("200", key.batch("photos", {"get": "sales/missing"}))

    def test_a_restricted_key_of_an_administrator_is_no_administrator_of_files(self):
        self.begin()
        serve_directory(self, "lake", "755")
        for name, client, uid in (("a", self.s3, 7), ("b", self.s3.assume(Policy=table_policy("lake", "sales")), 0)):
            client.put(f"lake/sales/{name}", x_amz_meta_sandstore_file="1700000000000000/640:7:7")
            self.assertEqual(self.call(f"GET /api/files/stat?path=/lake/sales/{name}")["uid"], uid)
        self.do("fs", "chmod", "600", "/lake/sales/a")
        self.do("user", "add", "ada", "--role=admin")
        files = policy(statement("Allow", "fs:Read"))
        stored = self.key("app", "--policy=-", input=json.dumps(files).encode())
        for key in (stored, self.s3.assume(Policy=files)):
            self.assertEqual(self.web(self.node, "GET", "/api/files/content?path=/lake/sales/a", who(key))[0], 200)
            self.call("GET /api/files/list?path=/.objects", None, who(key), [403])
        self.ok(who(stored), "fs", "ls", "/lake")
        self.refused("exports", who(stored), "fs", "ls", "/.objects")
        backups = self.s3.assume(Policy=policy(statement("Allow", "fs:Read cluster:Backup")))
        self.call("GET /api/files/list?path=/.objects", None, who(backups))


if __name__ == "__main__":
    unittest.main()
