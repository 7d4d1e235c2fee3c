"""Identities with real servers and SDKs, which clients/fetch-identity installs: `make test-identity-clients`."""
import hashlib
import json
import os
import pathlib
import shutil
import ssl
import sys
import time
import unittest
import urllib.parse
import urllib.request
import zipfile

from identity_kit import Signer, policy, statement, table_policy
from identity_test import IdentityTest
from s3_kit import KEY, SECRET, b64, xml

# isort: split
from harness import PATIENCE_S, SOURCE_DIR, Etcd, Process, free_port, http_get, run, wait_until

sys.path.append(f"{SOURCE_DIR}/tests/console")
import proxy_cases  # noqa: E402
from browser_kit import ConsoleTest  # noqa: E402

PROGRAMS = pathlib.Path(os.environ.get("SANDSTORE_IDENTITY_CLIENTS", f"{SOURCE_DIR}/build/identity-clients"))
START_S = 900
MINIO_ACTIONS = """AbortMultipartUpload BypassGovernanceRetention CreateBucket DeleteBucket DeleteBucketPolicy
    DeleteObject DeleteObjectTagging DeleteObjectVersion DeleteObjectVersionTagging GetBucketCors GetBucketLocation
    GetBucketNotification GetBucketObjectLockConfiguration GetBucketPolicy GetBucketPolicyStatus GetBucketTagging
    GetBucketVersioning GetEncryptionConfiguration GetLifecycleConfiguration GetObject GetObjectAttributes
    GetObjectLegalHold GetObjectRetention GetObjectTagging GetObjectVersion GetObjectVersionAttributes
    GetObjectVersionTagging HeadBucket ListAllMyBuckets ListBucket ListBucketMultipartUploads ListBucketVersions
    ListMultipartUploadParts PutBucketCors PutBucketNotification PutBucketObjectLockConfiguration PutBucketPolicy
    PutBucketTagging PutBucketVersioning PutEncryptionConfiguration PutLifecycleConfiguration PutObject
    PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionTagging""".split()
ROLE = "arn:aws:iam:::role/any"
SDKS = {
    "python": [PROGRAMS / "python/bin/python3", "-c", """import boto3, sys, urllib.request
s3, where = boto3.client("s3"), {"Bucket": sys.argv[1], "Key": "python"}
s3.put_object(Body=b"content", **where)
assert urllib.request.urlopen(s3.generate_presigned_url("get_object", where)).read() == b"content"
assert boto3.client("sts").get_caller_identity()["Arn"].startswith("arn:aws:iam:::user/")
print(boto3.Session().get_credentials().access_key)"""],
    "javascript": ["node", "-e", """const s3 = new (require("@aws-sdk/client-s3").S3)();
s3.putObject({Bucket: process.argv[1], Key: "javascript", Body: "content"})
  .then(() => s3.config.credentials()).then((key) => console.log(key.accessKeyId))"""]}
# With its defaults, the ID token names only the subject.
OIDC_PROVIDER = """import Provider from "oidc-provider";
const [port, callback] = process.argv.slice(1);
new Provider(`http://127.0.0.1:${port}`, {
  clients: [{client_id: "sandstore", client_secret: "a+b/c d", redirect_uris: [callback]}],
  claims: {profile: ["preferred_username", "groups"]},
  findAccount: (_, sub) => ({accountId: sub, claims: () => ({
    sub, preferred_username: sub.toUpperCase(), groups: sub === "erin" ? ["/eng"] : []})}),
}).listen(port, "127.0.0.1");"""
PYICEBERG = """import sys, pyarrow
from pyiceberg.catalog.sql import SqlCatalog
bucket, *values = sys.argv[1:]
names = "s3.region", "s3.endpoint", "s3.access-key-id", "s3.secret-access-key", "s3.session-token"
catalog = SqlCatalog("test", uri="sqlite:///:memory:", **dict(zip(names, values)))
catalog.create_namespace("shop")
rows = pyarrow.table({"amount": [1, 2, 3]})
table = catalog.create_table("shop.sales", rows.schema, f"s3://{bucket}/sales")
table.append(rows)
table.delete("amount = 2")
print(catalog.load_table("shop.sales").scan().to_arrow().to_pydict())
catalog.purge_table("shop.sales")
catalog.create_table("shop.wages", rows.schema, f"s3://{bucket}/wages")"""


def check_sdks(test, node, bucket, error=None, **variables):
    """Each SDK's default credential chain obtains a temporary key, and uploads with it."""
    url = f"http://{node.flags['s3-listen']}"
    environment = {"PATH": os.environ["PATH"], "HOME": os.path.dirname(node.data_dir), "AWS_ENDPOINT_URL": url,
                   "AWS_ENDPOINT_URL_STS": url, "AWS_EC2_METADATA_DISABLED": "true", "AWS_REGION": "us-east-1",
                   "AWS_DEFAULT_REGION": "us-east-1", **variables}
    for name, command in SDKS.items():
        with test.subTest(sdk=name):
            done = run([*command, bucket], env=environment, cwd=PROGRAMS, text=True)
            test.assertIn(error or "ASIA", done.stderr if error else done.stdout, done.stderr)


def web_identity(path, token):
    path.write_text(token)
    return {"AWS_WEB_IDENTITY_TOKEN_FILE": str(path), "AWS_ROLE_ARN": ROLE}


class Keycloak(ConsoleTest):
    start_nginx = proxy_cases.Proxy.start_nginx

    def start_keycloak(self, console):
        """Its host name makes it another site than the console."""
        mapper = {"name": "groups", "protocol": "openid-connect", "protocolMapper": "oidc-group-membership-mapper",
                  "config": {"claim.name": "groups", "full.path": "true", "id.token.claim": "true",
                             "access.token.claim": "true"}}
        realm = {"realm": "main", "enabled": True, "groups": [{"name": "eng"}],
                 "clients": [{"clientId": "sandstore", "secret": "a+b/c d", "directAccessGrantsEnabled": True,
                              "redirectUris": [f"{console}/oauth_callback"], "protocolMappers": [mapper],
                              "attributes": {"pkce.code.challenge.method": "S256"}}],
                 "users": [{"username": name, "enabled": True, "email": f"{name}@example.test", "firstName": name,
                            "lastName": name, "groups": groups, "credentials": [{"type": "password", "value": name}]}
                           for name, groups in (("erin", ["/eng"]), ("otto", []))]}
        data, port = PROGRAMS / "keycloak/data", free_port()
        shutil.rmtree(data, ignore_errors=True)
        (data / "import").mkdir(parents=True)
        (data / "import/main-realm.json").write_text(json.dumps(realm))
        server = Process("keycloak", [PROGRAMS / "keycloak/bin/kc.sh", "start-dev", "--import-realm",
                                      "--http-host=127.0.0.1", f"--http-port={port}"], self.folder / "keycloak.log")
        server.env["JAVA_OPTS_APPEND"] = "-XX:TieredStopAtLevel=1"
        self.addCleanup(server.start().kill)
        self.issuer = f"http://localhost:{port}/realms/main"
        self.origins.append(f"http://localhost:{port}")
        wait_until("Keycloak serves", lambda: not server.running() or http_get(self.issuer)[0] == 200, START_S)
        self.assertTrue(server.running(), server.log())
        return server

    def tearDown(self):
        """What Keycloak's own pages log does not count."""
        self.assertEqual([entry for entry in self.page.browser.log("browser") if entry["source"] != "network" and
                          not entry["message"].startswith(("chrome://", "http://localhost:"))], [])
        super().tearDown()

    def tokens_of(self, user):
        form = urllib.parse.urlencode({"grant_type": "password", "client_id": "sandstore", "client_secret": "a+b/c d",
                                       "username": user, "password": user, "scope": "openid"})
        return json.load(self.opener.open(f"{self.issuer}/protocol/openid-connect/token", form.encode()))

    def sign_on(self, console, user, expected):
        self.open(console)
        self.page.click("Log in with keycloak")
        self.page.until("Keycloak asks", "document.readyState === 'complete' && !!document.querySelector('#kc-login')")
        self.page.browser.run("const form = document.querySelector('#kc-form-login');"
                              "form.username.value = form.password.value = arguments[0]; form.submit()", user)
        self.page.until(f"the page shows {expected}", f"document.body?.innerText.includes('{expected}')")

    def test_tokens_sdks_and_the_console_behind_a_load_balancer(self):
        store, page = self.store, self.page
        self.origins.append(console := self.start_nginx())
        server = self.start_keycloak(console)
        store.ok("PUT", "/access/groups/engineers", {"policies": ["readwrite", "ada"]})
        store.ok("PUT", "/api/search/ada-notes")
        store.ok("PUT", "/access/providers/keycloak", {"issuer": self.issuer, "client_id": "sandstore",
                                                       "secret": "a+b/c d", "rules": ["groups=/eng=>group:engineers"]})
        erin, otto = self.tokens_of("erin"), self.tokens_of("otto")
        for url in (f"{console}/api/buckets/team", f"http://{store.node.flags['search-listen']}/ada-notes/_count"):
            for token, status in ((erin["id_token"], 200), (erin["access_token"], 200), (erin["refresh_token"], 401),
                                  (otto["id_token"], 403)):
                request = urllib.request.Request(url, headers={"Authorization": f"Bearer {token}"})
                self.assertEqual(http_get(request, PATIENCE_S)[0], status, url)
        check_sdks(self, store.node, "team", "no rule", **web_identity(self.folder / "token", otto["id_token"]))
        self.sign_on(console, "otto", "no rule")
        self.sign_on(console, "erin", "Log out")
        token = self.tokens_of("erin")["access_token"]
        server.kill()
        self.assertRaises(OSError, http_get, self.issuer)
        check_sdks(self, store.node, "team", **web_identity(self.folder / "token", token))
        page.go("buckets/team/")
        page.sees("javascript")
        page.click("Log out")
        page.sees("Log in", "h1")
        page.log_in(store.keys["grace"])
        page.sees("Overview", "h1")


class Services(IdentityTest):
    def setUp(self):
        self.begin()
        self.folder = pathlib.Path(self.nodes.folder)

    def test_the_sdks_assume_a_role(self):
        (self.folder / "config").write_text(f"[default]\nrole_arn = {ROLE}\nsource_profile = parent\n[profile parent]\n"
                                            f"aws_access_key_id = {KEY}\naws_secret_access_key = {SECRET}\n")
        check_sdks(self, self.node, "photos", AWS_CONFIG_FILE=str(self.folder / "config"))

    def test_pyiceberg_with_the_session_policy_of_a_catalog(self):
        self.do("fs", "mkdir", "/lake")
        self.expect("200", self.s3.serve("lake", "/lake"))
        for bucket in ("photos", "lake"):
            key = self.s3.assume(Policy=table_policy(bucket, "sales"))
            done = run([PROGRAMS / "python/bin/python3", "-c", PYICEBERG, bucket, "us-east-1",
                        f"http://127.0.0.1:{key.port}", *key.credentials()], text=True,
                       env={"HOME": str(self.folder), "AWS_EC2_METADATA_DISABLED": "true"})
            self.assertEqual(done.stdout, "{'amount': [1, 3]}\n", done.stderr)
            self.assertRegex(done.stderr.splitlines()[-1], "(?i)denied.*wages|wages.*denied")

    def test_two_tabs_log_in_at_oidc_provider(self):
        port, console = free_port(), f"http://127.0.0.1:{self.node.http_port}"
        issuer, callback = f"http://127.0.0.1:{port}", f"{console}/oauth_callback"
        server = Process("oidc-provider", ["env", "-C", PROGRAMS, "node", "--input-type=module", "-e", OIDC_PROVIDER,
                                           str(port), callback], self.folder / "provider.log")
        self.addCleanup(server.start().kill)
        wait_until("the provider serves", lambda: http_get(f"{issuer}/jwks")[0] == 200)
        add = ("provider", "add", "sso", "--client-id=sandstore", "--secret=a+b/c d",
               "--rules=groups=/eng => policy:readwrite")
        self.refused("404", self.root, *add, f"--issuer={issuer}/realms/main")
        self.do(*add, f"--issuer={issuer}")

        def log_in(user):
            browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
            browser.addheaders.append(("X-CSRF-Token", "none"))
            body = json.dumps({"provider": "sso", "redirect_url": callback}).encode()
            first, second = (json.load(browser.open(f"{console}/session/providers", body))["url"] for _ in range(2))
            page = browser.open(first)
            for form in (f"prompt=login&login={user}&password=any", "prompt=consent"):
                page = browser.open(page.url, form.encode())
            self.assertEqual([page.url, browser.open(second).url], [f"{console}/"] * 2)
            return json.load(browser.open(f"{console}/api/me"))["display_name"]
        self.assertEqual(log_in("erin"), "ERIN")
        self.assertRaisesRegex(OSError, "403", log_in, "otto")
        self.assertEqual([user["subject"] for user in self.call("GET /access/users")], ["erin"])

    def start_apiserver(self):
        """Returns its issuer, and a function that calls it."""
        folder, port, etcd = self.folder / "certificates", free_port(), Etcd(self.folder)
        self.addCleanup(etcd.start().kill)
        self.do("cert", "ca", f"--dir={folder}")
        self.do("cert", "node", f"--dir={folder}", "--node-id=api", "--hosts=127.0.0.1,localhost")
        (folder / "tokens").write_text("test,admin,1,system:masters\n")
        issuer, trust = f"https://localhost:{port}", ssl.create_default_context(cafile=folder / "ca.crt")
        server = Process("kube-apiserver", [
            PROGRAMS / "env/bin/kube-apiserver", f"--etcd-servers=http://{etcd.endpoint}", "--authorization-mode=RBAC",
            "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1", f"--secure-port={port}",
            "--endpoint-reconciler-type=none", f"--tls-cert-file={folder}/api.crt",
            f"--tls-private-key-file={folder}/api.key", f"--token-auth-file={folder}/tokens",
            f"--service-account-key-file={folder}/api.crt", f"--service-account-signing-key-file={folder}/api.key",
            f"--service-account-issuer={issuer}", "--service-cluster-ip-range=10.0.0.0/24"], folder / "apiserver.log")
        self.addCleanup(server.start().kill)
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(0, trust))

        def call(path, body=None):
            headers = {"Authorization": "Bearer test", "Content-Type": "application/json"}
            request = urllib.request.Request(issuer + path, body and json.dumps(body).encode(), headers)
            with opener.open(request, timeout=PATIENCE_S) as response:
                return response.read()
        wait_until("the API server is ready", lambda: call("/readyz") and call("/api/v1/namespaces/default"), START_S)
        return issuer, call

    def test_service_accounts_of_kubernetes(self):
        issuer, call = self.start_apiserver()
        accounts = "/api/v1/namespaces/default/serviceaccounts"
        for name in ("loader", "store"):
            call(accounts, {"metadata": {"name": name}})

        def token_of(name, *audiences):
            return json.loads(call(f"{accounts}/{name}/token", {"spec": {"audiences": audiences}}))["status"]["token"]

        def refusal(*account):
            return self.sts_error(self.stranger, "AssumeRoleWithWebIdentity", WebIdentityToken=token_of(*account))
        self.do("user", "add", "loader", "--policies=readwrite")
        self.do("provider", "add", "k8s", f"--issuer={issuer}", "--audiences=sandstore",
                "--rules=sub=system:serviceaccount:default:loader => user:loader")
        (self.folder / "own").write_text(token_of("store"))
        for cause, remedy in (("certificate", f"--ca={self.folder}/certificates/ca.crt"),
                              ("HTTP status 403", f"--token-file={self.folder}/own")):
            self.assertEqual(refusal("loader", "sandstore"), "IDPCommunicationError")
            wait_until(f"the log has {cause}", lambda cause=cause: cause in self.node.log())
            self.do("provider", "set", "k8s", remedy)
        check_sdks(self, self.node, "photos", **web_identity(self.folder / "pod", token_of("loader", "sandstore")))
        self.assertEqual((refusal("loader"), refusal("store", "sandstore")), ("InvalidIdentityToken", "AccessDenied"))
        self.do("provider", "set", "k8s", "--ca=", "--token-file=", "--jwks=-", input=call("/openid/v1/jwks"))
        self.assertIsNone(refusal("loader", "sandstore"))

    def start_minio(self):
        """Returns root's client, and a function that runs `mc admin`."""
        port = free_port()
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "MINIO_UPDATE": "off",
                       "MINIO_BROWSER": "off", "MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET,
                       "MC_HOST_old": f"http://{KEY}:{SECRET}@127.0.0.1:{port}"}
        server = Process("minio", [PROGRAMS / "env/bin/minio", "server", f"--address=127.0.0.1:{port}",
                                   self.folder / "minio"], self.folder / "minio.log", environment)
        self.addCleanup(server.start().kill)
        wait_until("MinIO serves", lambda: Signer(port, KEY, SECRET).ask("PUT", "photos").status == 200, START_S)

        def admin(line):
            done = run([PROGRAMS / "env/bin/mc", "admin", *line.split()], env=environment, cwd=self.folder, text=True)
            self.assertEqual(done.returncode, 0, f"{line}: {done.stderr}")
        return Signer(port, KEY, SECRET), admin

    @staticmethod
    def permissions(root, name):
        """Returns the requests that the key may make."""
        def ask(*request, **headers):  # MinIO drops the connection after some refusals.
            return Signer(root.port, name, "imported-secret").ask(*request, **headers)
        tags = xml(Tagging={"TagSet": {"Tag": {"Key": "a", "Value": "b"}}})
        requests = {"versions": ("GET", "photos", "versions"), "list": ("GET", "photos"),
                    "list own": ("GET", "photos", {"prefix": f"{name}/"}), "uploads": ("GET", "photos", "uploads")}
        for key in ("photos/a", f"photos/{name}/a", "photos/secret/a"):
            version = {"versionId": root.put(key).headers["x-amz-version-id"]}
            requests |= {f"tag version {key}": ("PUT", key, {"tagging": "", **version}, tags)}
            requests |= {f"{method} {key}": (method, key) for method in ("GET", "PUT", "DELETE")}
            requests |= {f"{method} version {key}": (method, key, version) for method in ("GET", "DELETE")}
        allowed = {label for label, request in requests.items() if ask(*request).status < 300}
        ask("PUT", f"photos/{name}/public", x_amz_acl="public-read")
        ask("PUT", "photos", "policy",
            json.dumps(policy(statement("Allow", "s3:GetObject", "photos/*", Principal={"AWS": ["*"]}))))
        is_public = Signer(root.port).ask("GET", f"photos/{name}/public").status != 403
        root.ask("DELETE", "photos", "policy")
        return allowed | {"publish"} if is_public else allowed

    def test_an_import_grants_no_more_than_minio(self):
        minio, admin = self.start_minio()
        everything = statement("Allow", "s3:*", "*")
        reads = statement("Allow", "s3:GetObject s3:ListBucket", "photos/*")
        of_users = {"StringEquals": {"aws:principaltype": "User"}}
        same = {"reader": [reads], "owner": [statement("Allow", "s3:*", "photos", "photos/*")],
                "home": [statement("Allow", "s3:*", "photos/${aws:username}/*"),
                         statement("Allow", "s3:ListBucket", "photos",
                                   Condition={"StringLike": {"s3:prefix": "${aws:username}/*"}})],
                "guarded": [everything, statement("Deny", "s3:GetObject s3:PutObjectTagging", "photos/secret/*")],
                "private": [everything, statement("Deny", "s3:PutBucketPolicy", "photos")],
                "typed": [everything, statement("Deny", "s3:PutObject", "photos/a", Condition=of_users)]}
        fewer = {"unlisted": [everything, statement("Deny", "s3:ListBucket s3:DeleteObject", "photos/*")],
                 "current": [everything, statement("Deny", "s3:GetObjectVersion s3:DeleteObjectVersion", "photos/*")],
                 "versions": [statement("Allow", "s3:*Version s3:*Versions s3:*VersionTagging", "photos*")],
                 "spelled": [statement("Allow", "s3:GetObjectVersion s3:DeleteObjectVersion", "photos/*")],
                 "deleter": [statement("Allow", "s3:DeleteObject s3:PutObjectTagging", "photos/*")],
                 "by-id": [everything, statement("Deny", "s3:*", "photos/${aws:userid}/*")],
                 "others": [statement("Allow", "s3:*", "*", Condition={"StringNotEquals": of_users["StringEquals"]})]}
        for name, statements in (same | fewer).items():
            (self.folder / name).write_text(json.dumps(policy(*statements)))
            admin(f"policy create old {name} {name}")
        shipped = ["readonly", "writeonly", "consoleAdmin"]
        for name in (*same, *fewer, *shipped, "member", "former", "disabled"):
            admin(f"user add old {name} imported-secret")
            admin(f"policy attach old {'reader' if name in ('member', 'former', 'disabled') else name} --user {name}")
        until = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 86400))
        accounts = {"inherits": "guarded", "inline": f"guarded --policy reader --expiry {until}", "of-root": KEY,
                    "wider": "reader --policy owner", "stopped": "owner"}
        for name, words in accounts.items():
            admin(f"user svcacct add old {words} --access-key {name} --secret-key imported-secret")
        for line in ("group add old staff member", "policy attach old guarded --group staff",
                     "group add old alumni former", "policy attach old owner --group alumni",
                     "group disable old alumni", "user disable old disabled", "user svcacct disable old stopped",
                     "cluster iam export old"):
            admin(line)
        export = self.folder / "old-iam-info.zip"
        self.assertIn("skipped access key of-root", self.do("user", "import", export, "--dry-run"))
        self.assertEqual(self.call("GET /access/users"), [])
        self.assertIn("skipped policy diagnostics", self.do("user", "import", export, f"--minio-root-user={KEY}"))
        self.assertEqual(self.call("GET /access/keys/inline")["expires"], until)
        for root in (minio, self.s3):
            root.versioning("photos")
        for name in (*same, *fewer, *shipped, *accounts, "member", "former", "disabled"):
            with self.subTest(key=name):
                theirs, ours = self.permissions(minio, name), self.permissions(self.s3, name)
                self.assertEqual(ours - theirs, set())
                self.assertTrue(ours == theirs or name in (*fewer, "former"), theirs - ours)
        self.assertEqual(len(self.permissions(self.s3, "owner")), 23)

    @staticmethod
    def requests_on(root):
        """Returns one of each kind. However often they are made, the bucket `locked` and its object `a` stay."""
        root.put("locked", x_amz_bucket_object_lock_enabled="true")
        version = {"versionId": root.put("locked/a", b"a").headers["x-amz-version-id"]}
        upload, gone = {"uploadId": root.begin_upload("locked/u")[0]}, {"uploadId": root.begin_upload("locked/v")[0]}
        until, tags = "2100-01-01T00:00:00Z", xml(Tagging={"TagSet": {"Tag": {"Key": "a", "Value": "b"}}})
        hold = xml(LegalHold={"Status": "OFF"})
        retention = xml(Retention={"Mode": "GOVERNANCE", "RetainUntilDate": until})
        of_bucket = {"tagging": tags, "versioning": xml(VersioningConfiguration={"Status": "Enabled"}),
                     "notification": "<NotificationConfiguration/>",
                     "object-lock": xml(ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"}),
                     "cors": xml(CORSConfiguration={"CORSRule": {"AllowedOrigin": "*", "AllowedMethod": "GET"}}),
                     "lifecycle": xml(LifecycleConfiguration={"Rule": {
                         "Status": "Enabled", "Filter": {"Prefix": "x"}, "Expiration": {"Days": 9}}})}
        requests = [("GET", "", {}, "", {}), *((method, "locked", {}, "", {}) for method in ("HEAD", "DELETE"))]
        requests += [("GET", "locked", {name: ""}, "", {}) for name in (
            *of_bucket, "prefix", "versions", "uploads", "location", "acl", "policy", "policyStatus", "encryption")]
        requests += [("PUT", "locked", {name: ""}, body, {}) for name, body in of_bucket.items()]
        requests += [("DELETE", "locked", {name: ""}, "", {})
                     for name in ("tagging", "cors", "lifecycle", "policy", "encryption")]
        for which in {}, version:
            requests += [(method, "locked/a", which, "", {}) for method in ("GET", "HEAD")]
            requests += [("GET", "locked/a", {name: "", **which}, "", {"x_amz_object_attributes": "ETag"})
                         for name in ("attributes", "acl", "tagging", "retention", "legal-hold")]
            requests += [("PUT", "locked/a", {name: "", **which}, body, {})
                         for name, body in (("tagging", tags), ("legal-hold", hold), ("retention", retention))]
            requests += [("DELETE", "locked/a", {"tagging": "", **which}, "", {}),
                         ("PUT", "locked/b", {}, "", {"x_amz_copy_source": "locked/a?" + urllib.parse.urlencode(which)
                                                      if which else "locked/a"})]
        requests += [("PUT", "locked/b", {}, "", headers) for headers in (
            {}, {"x_amz_tagging": "a=b"}, {"x_amz_object_lock_legal_hold": "ON"},
            {"x_amz_object_lock_mode": "GOVERNANCE", "x_amz_object_lock_retain_until_date": until})]
        return [*requests, ("DELETE", "locked/c", {}, "", {}), ("DELETE", "locked/c", {"versionId": "null"}, "", {}),
                ("PUT", "locked", {"acl": ""}, "", {"x_amz_acl": "private"}),
                ("PUT", "locked/a", {"acl": ""}, "", {"x_amz_acl": "private"}),
                ("POST", "locked/w", {"uploads": ""}, "", {}), ("GET", "locked/u", upload, "", {}),
                ("PUT", "locked/u", {"partNumber": 1, **upload}, "1", {}), ("DELETE", "locked/v", gone, "", {})]

    def test_no_action_grants_more_than_in_minio_and_no_denial_less(self):
        def ask(root, name, method, path, query, body, headers):
            digest = {"content_md5": b64(hashlib.md5(body.encode()).digest())} if body else {}
            return Signer(root.port, name, "imported-secret").ask(method, path, query, body, **headers, **digest).status

        minio, admin = self.start_minio()
        everything = statement("Allow", "s3:*", "*")
        policies = {f"only-{name}": policy(statement("Allow", f"s3:{name}", "*")) for name in MINIO_ACTIONS}
        policies |= {f"not-{name}": policy(everything, statement("Deny", f"s3:{name}", "*")) for name in MINIO_ACTIONS}
        policies["version-attributes"] = policy(statement("Allow", "s3:GetObject s3:Get*Attributes", "*"))
        files = {"policies": policies, "groups": {}, "group_mappings": {},
                 "users": {name: {"secretKey": "imported-secret", "status": "enabled"} for name in policies},
                 "user_mappings": {name: {"version": 1, "policy": name} for name in policies}}
        with zipfile.ZipFile(self.folder / "iam.zip", "w") as archive:
            for name, records in files.items():
                archive.writestr(f"iam-assets/{name}.json", json.dumps(records))
        admin("cluster iam import old iam.zip")
        self.do("user", "import", self.folder / "iam.zip")
        pairs = list(zip(self.requests_on(minio), self.requests_on(self.s3), strict=True))
        more = [f"{name}: {ours[:3]} {ours[4]}" for name in policies for theirs, ours in pairs
                if ask(minio, name, *theirs) == 403 and ask(self.s3, name, *ours) != 403]
        self.assertFalse(more, "\n".join(more))
        self.assertEqual(ask(minio, "only-GetObject", "GET", "locked/a", {}, "", {}), 200)


if __name__ == "__main__":
    unittest.main(verbosity=2)
