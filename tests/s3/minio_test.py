"""`sandstore server` in place of `minio server`, as Compose files start and check it."""
import json
import os
import pathlib
import subprocess
import tempfile
import urllib.request
import zipfile

from feed_kit import Receiver
from identity_kit import Provider, Signer, policy, statement
from s3_kit import S3, S3Test, start_with_s3, xml

# isort: split
import harness
from harness import PATIENCE_S, SANDSTORE, clean_environment, data_parent, free_port, http_get, run, spawn, wait_until

ROOT = {"MINIO_ROOT_USER": "admin", "MINIO_ROOT_PASSWORD": "password"}


class MinioTest(S3Test):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(dir=data_parent())))
        self.data = self.home / "data"
        self.port, self.console = free_port(), free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.addresses = ["--address", f"127.0.0.1:{self.port}", "--console-address", f"127.0.0.1:{self.console}"]
        for name in ("minio", "mc", "curl", "docker-entrypoint.sh"):  # As in the image.
            (self.home / name).symlink_to(os.path.abspath(SANDSTORE))
        self.server = None
        self.addCleanup(self.stop)

    def environment(self, variables):
        kept = {name: value for name, value in clean_environment().items() if not name.startswith(("MINIO_", "MC_"))}
        return {**kept, "HOME": str(self.home), "PATH": f"{self.home}:{kept['PATH']}", **variables}

    def start(self, *command, **variables):
        """Returns as soon as the port is open, which is when applications send their first request."""
        self.stop()
        with open(self.home / "log", "wb") as log:
            self.server = spawn(command or [SANDSTORE, "server", self.data, *self.addresses], stdout=log,
                                stderr=subprocess.STDOUT, env=self.environment(variables))

        def is_live():
            self.assertIsNone(self.server.poll(), self.log())
            return http_get(f"{self.url}/minio/health/live")[0] == 200
        wait_until("the server listens", is_live)

    def stop(self):
        if self.server:
            self.server.terminate()
            self.server.wait(PATIENCE_S)

    def log(self):
        return (self.home / "log").read_text()

    def shell(self, line, **variables):
        done = run(["sh", "-c", line], env=self.environment(variables), text=True)
        return done.returncode, done.stdout + done.stderr

    def client(self, key="admin", secret="password", **options):
        return S3(self.port, key, secret, **options)

    def console_login(self, key, secret):
        body = json.dumps({"access_key": key, "secret_key": secret}).encode()
        return http_get(urllib.request.Request(f"http://127.0.0.1:{self.console}/session", body,
                                               {"Content-Type": "application/json", "X-CSRF-Token": "none"}),
                        PATIENCE_S)[0]

    def refusal(self, *arguments, **variables):
        """Returns the error of a command that must change nothing."""
        before = sorted(self.home.rglob("*"))
        done = run([SANDSTORE, *arguments], env=self.environment(variables), text=True)
        self.assertIn(done.returncode, (1, 2), done.stderr)
        self.assertEqual(sorted(self.home.rglob("*")), before)
        return done.stderr

    def test_variables_define_a_webhook_for_mc_event(self):
        hook = self.enterContext(Receiver())
        self.start(**ROOT, MINIO_NOTIFY_WEBHOOK_ENABLE_APP="on", MINIO_NOTIFY_WEBHOOK_ENDPOINT_APP=hook.url,
                   MINIO_NOTIFY_WEBHOOK_AUTH_TOKEN_APP="Basic abc", MINIO_NOTIFY_WEBHOOK_QUEUE_DIR_APP="/queue")
        add = "mc event add own/photos arn:minio:sqs::APP:webhook --event put --suffix=.jpg"
        status, output = self.shell(f"mc alias set own {self.url} admin password && mc mb own/photos && {add} && "
                                    f"{add} -p && ! {add} && mc event ls own/photos")
        self.assertEqual((status, output.count("*.jpg")), (0, 1), output)
        self.client().put("photos/a.jpg")
        hook.await_keys("photos/a.jpg")
        self.assertEqual(hook.authorization, "Basic abc")

    def test_the_maintenance_check_reads_the_variables_again(self):
        def check():
            return http_get(f"http://127.0.0.1:{self.console}/health?maintenance", PATIENCE_S)[1].decode()
        settings, root = self.home / "config.env", "MINIO_ROOT_USER=admin\nMINIO_ROOT_PASSWORD=password\n"
        settings.write_text(root)
        self.start(MINIO_CONFIG_ENV_FILE=str(settings))
        self.client().put("photos")
        for text, why in [("", "last served with its own credentials"),
                          (root + "MINIO_KMS_SECRET_KEY=a:b", "MINIO_KMS"),
                          (root + "SANDSTORE_COPIES=many", "SANDSTORE_COPIES")]:
            settings.write_text(text)
            self.assertRegex(check(), f"^node-1 could not start again: .*{why}")
        settings.write_text(root)
        self.assertNotIn("could not start again", check())

    def test_a_start_script_creates_buckets_and_passes_the_health_checks(self):
        # The last variables are an application's, from a shared env file.
        self.start("sh", "-c", f"mkdir -p {self.data}/photos {self.data}/log/a {self.data}/Not_A_Bucket && "
                   f"exec docker-entrypoint.sh minio server {' '.join(self.addresses)} {self.data}", **ROOT,
                   MINIO_BUCKET="photos", LOG_LEVEL="VERBOSE", SSL_ENABLED="true", NODE_ID="web 1")
        s3 = self.client(region="eu-west-3")
        s3.put("photos/a", b"first")
        self.assertEqual(s3.get("").all("Buckets/Bucket/Name"), ["log", "photos"])
        self.assertEqual(s3.send("GET", self.client(region="auto").presign("GET", "photos/a")).body, b"first")
        s3.put("there", xml(CreateBucketConfiguration={"LocationConstraint": "eu-west-3"}))
        self.assertRegex(self.log(), "Not_A_Bucket: that is not a valid bucket name(.|\n)*no effect: MINIO_BUCKET\n")

        for route in ("live", "ready", "cluster", "cluster/read"):
            self.assertEqual(self.shell(f"curl -f {self.url}/minio/health/{route}"), (0, ""), route)
        self.assertEqual(http_get(f"{self.url}/minio/health/cluster?maintenance=true", PATIENCE_S)[0], 412)
        self.assertIn("200 OK", self.shell(f"curl -fsI -m 20 127.0.0.1:{self.port}/minio/health/live")[1])
        self.assertEqual(self.shell(f"curl -so /dev/null -w '%{{http_code}}' {self.url}/photos/a"), (0, "403"))
        self.assertEqual(self.shell(f"curl --fail {self.url}/photos/a")[0], 22)
        self.assertEqual(self.shell(f"curl -f http://127.0.0.1:{free_port()}/")[0], 7)
        self.assertEqual(self.shell(f"curl -X PUT {self.url}/photos/a")[0], 2)
        self.assertEqual(self.shell("mc ready local", MC_HOST_local=self.url), (0, "The cluster 'local' is ready\n"))
        self.assertEqual(self.shell(f"mc alias set my {self.url} admin wrong-password")[0], 1)
        self.assertIn("unknown alias", self.shell("mc ready my")[1])
        self.assertIn("not supported", self.shell("mc admin info my")[1])
        self.assertEqual(self.shell(f"mc config host add --api s3v4 my {self.url} admin password")[0], 0)
        self.assertEqual(self.shell("mc ls my && mc ls my/photos/"), (0, "log/\nphotos/\nthere/\na\n"))
        self.assertEqual(self.shell("mc ls my/missing")[0], 1)
        for permission, wanted in (("download", [200, 403]), ("upload", [403, 200]), ("none", [403, 403])):
            status, output = self.shell(f"mc anonymous set {permission} my/photos")
            self.assertEqual(status, 0, output)
            self.assertEqual([s3.send(method, "/photos/a").status for method in ("GET", "PUT")], wanted)
        denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::log/*"}
        s3.ok("PUT", "log", "policy", json.dumps({"Version": "2012-10-17", "Statement": [denial]}).encode())
        self.assertIn("has another policy", self.shell("mc anonymous set public my/log")[1])

        self.assertEqual(self.console_login("admin", "password"), 200)
        for route in ("status", "metrics"):
            self.assertEqual(http_get(f"http://127.0.0.1:{self.console}/{route}", PATIENCE_S)[0], 401)

    def test_minio_apis_are_not_implemented_unless_a_bucket_has_their_name(self):
        self.start(**ROOT)
        s3, admin = self.client(), self.client(region="")
        for answer in (admin.ask("GET", "minio/admin/v3/info"), s3.ask("GET", "minio/v2/metrics/cluster"),
                       s3.ask("PUT", "photos/all.tar", x_amz_meta_snowball_auto_extract="true"),
                       s3.ask("GET", "", {"events": "s3:ObjectCreated:*", "ping": 10})):
            self.assertIn("not supported", self.expect("501 NotImplemented", answer).one("Message"))
        s3.put("minio")
        for key in ("minio/health/live", "minio/admin/v3/info"):
            s3.put(key, b"mine")
            self.assertEqual(s3.get(key).body, b"mine")
            self.assertEqual(s3.send("GET", s3.presign("GET", key)).body, b"mine")
        self.expect("501 NotImplemented", admin.ask("GET", "minio/admin/v3/info", user_agent="MinIO madmin-go/3.0"))

    def test_listed_origins_may_use_buckets_without_cors_rules(self):
        self.start(**ROOT, MINIO_API_CORS_ALLOW_ORIGIN="http://localhost:3000, https://*.app.test")
        s3 = self.client()
        s3.put("photos")

        def upload_from(origin):
            answers = (s3.ask("OPTIONS", "photos/a", origin=origin, access_control_request_method="PUT"),
                       s3.ask("PUT", "photos/a", origin=origin))
            return {(answer.status, answer.headers.get("access-control-allow-origin")) for answer in answers}
        for origin in ("http://localhost:3000", "https://www.app.test"):
            self.assertEqual(upload_from(origin), {(200, origin)})
        self.assertEqual(upload_from("https://other.test"), {(403, None)})
        own_rule = {"AllowedOrigin": "*", "AllowedMethod": "GET"}
        s3.ok("PUT", "photos", "cors", xml(CORSConfiguration={"CORSRule": own_rule}))
        self.assertEqual(upload_from("http://localhost:3000"), {(403, None)})

    def test_browsers_are_served_unless_authentication_is_optional(self):
        page = {"origin": "http://app.test", "host": "files.app.test", "user_agent": "Mozilla/5.0 Chrome/140"}
        self.start(**ROOT, MINIO_DEFAULT_BUCKETS="photos, site:download")
        s3, stranger = self.client(), self.client(None)
        answers = [stranger.ask("OPTIONS", path, access_control_request_method="PUT", **page)
                   for path in ("", "new", "photos/a")]
        answers += [s3.ask("PUT", path, **page) for path in ("new", "photos/a", "site/a", "missing/a")]
        answers += [client.ask("GET", "", **page) for client in (s3, self.client(secret="wrong"))]
        self.assertEqual([(each.status, each.headers.get_all("access-control-allow-origin")) for each in answers],
                         [(status, [page["origin"]]) for status in [200] * 6 + [404, 200, 403]])
        link = {**page, "origin": None}
        self.assertNotIn("cross-origin-resource-policy", s3.get("photos/a", **link).headers)
        self.assertEqual([stranger.ask("GET", path, **link).status for path in ("site/a", "photos/a")], [200, 403])
        self.expect("403 AccessDenied", s3.ask("PUT", "", "x-sandstore-admin", **page))
        (self.data / "later").mkdir()
        wait_until("the directory is a bucket", lambda: s3.ask("PUT", "later/a").status == 200)

        self.start(**ROOT, SANDSTORE_IDENTITIES="optional")
        for method, headers in (("PUT", page), ("GET", link)):
            self.expect("403 AccessForbidden", self.client().ask(method, "photos/a", **headers))

    def mc(self, script, wanted=0, key="admin:password"):
        status, output = self.shell(f"set -e; cd {self.home}; {script}", AWS_SESSION_TOKEN="of another service",
                                    MC_HOST_my=self.url.replace("//", f"//{key}@"))
        self.assertEqual(status, wanted, output)
        return output

    def test_a_start_script_declares_users_and_seeds_buckets(self):
        self.start(**ROOT, MINIO_DEFAULT_BUCKETS="photos,hidden")
        (self.home / "reads.json").write_text(json.dumps(policy(statement("Allow", "s3:Get* s3:ListB*", "photos/*"))))
        for _ in range(2):
            self.mc("""mc admin user add my app app-secret; mc admin policy create my reads reads.json
                mc admin policy attach my reads writeonly --user=app
                mc admin user svcacct add --access-key job --secret-key job-secret --policy reads.json my admin""")
        self.mc("""mc version enable my/photos; mkdir -p seed/sub; echo text > seed/sub/a.txt
            mc cp -r seed my/photos; mc cp --recursive seed/ my/photos/seeds; mc cp reads.json seed/sub/* my/photos
            mc cp my/photos/seed/sub/a.txt back; cmp back seed/sub/a.txt
            mc rm my/photos/reads.json; mc rm -r --force my/photos/seed""")
        app, job = self.client("app", "app-secret"), self.client("job", "job-secret")
        self.assertEqual(job.keys("photos"), ["a.txt", "seeds/sub/a.txt"])
        self.assertEqual(job.get("").all("Buckets/Bucket/Name"), ["photos"])
        self.expect("403 AccessDenied", self.client(None).ask("GET", ""))
        self.assertIn("x-amz-version-id", app.put("photos/b").headers)
        self.expect("403 AccessDenied", job.ask("PUT", "photos/b"))
        self.assertIn("iam:", self.mc("mc admin policy attach my readwrite --user app", 1, "app:app-secret"))
        self.assertIn("SignatureDoesNotMatch", self.mc("mc admin user add my eve eve-secret", 1, "admin:wrong"))
        for words, script in (("--force", "rm -r my/photos"), ("--older-than", "rm my/photos/b --older-than 1d"),
                              ("no known alias", "rm reads.json"), ("no known alias", "cp back mine/photos"),
                              ("no such policy", "admin policy attach my missing --user app"),
                              ("another user", "admin user add my job job-secret"),
                              ("only these flags", "admin accesskey create my --expiry-duration 1h")):
            self.assertIn(words, self.mc(f"mc {script}", 1))
        job.get("photos/b")

    def test_a_start_script_configures_buckets(self):
        self.start(**ROOT)
        for _ in range(2):
            self.mc("""mc mb -p --with-lock --region eu-west-3 my/vault; mc mb -p --with-versioning my/site
                mc ilm rule add my/site --expire-days 7 --prefix tmp/ --tags 'a=b&c=d'
                mc ilm add --noncurrent-expire-newer=3 my/site
                mc anonymous set download my/site/pub/; mc anonymous set upload my/site/drop""")
        s3, anyone = self.client(), self.client(None)
        self.assertEqual(s3.get("vault", "object-lock").one("ObjectLockEnabled"), "Enabled")
        self.assertEqual(s3.get("site", "versioning").one("Status"), "Enabled")
        rules = s3.get("site", "lifecycle")
        self.assertEqual([rules.all(f"Rule/{path}") for path in ("*/Days", "*/And/Prefix", "*/And/Tag/Key",
                          "*/NewerNoncurrentVersions")], [["7"], ["tmp/"], ["a", "c"], ["3"]])
        output = self.mc("""mkdir -p seed/pub; echo 1 | tee seed/pub/a seed/old seed/public; mc mirror seed my/site
            echo 22 | tee seed/pub/a seed/new; rm seed/old; mc mirror seed my/site""")
        self.assertEqual((output.count("warning"), output.count("site/pub/a differs")), (1, 1), output)
        self.assertIn("site/public differs", self.mc("echo 2 > seed/public; mc mirror seed my/site"))
        self.assertEqual((anyone.get("site/pub/a").body, s3.keys("site")), (b"1\n", ["new", "old", "pub/a", "public"]))
        self.mc("mc mirror --overwrite --remove seed my/site; mc mirror my/site back; diff -r seed back")
        self.assertEqual(anyone.keys("site", prefix="pub/"), ["pub/a"])
        for request in ("GET site", "GET site/public", "PUT site/pub/a", "GET site/drop/a"):
            self.expect("403 AccessDenied", anyone.ask(*request.split()))
        self.assertIn("site/pub/* keeps `download`", self.mc("mc anonymous set none my/site"))
        self.mc("mc anonymous set none my/site/pub/")
        self.expect("403 AccessDenied", anyone.ask("GET", "site/pub/a"))
        anyone.put("site/drop/a")
        self.assertIn("content-length: 3", self.mc("mc stat my/vault my/site/pub my/site/new"))
        for words, script in (("NoSuchBucket", "stat my/missing"), ("stat failed", "stat my/site/missing"),
                              ("--watch", "mirror --watch seed my/site"), ("ObjectLock", "mb -p --with-lock my/site"),
                              ("only these flags", "ilm rule add my/site --expire-days 1 --size-gt 1MiB"),
                              ("expected download", "anonymous set all my/site/pub")):
            self.assertIn(words, self.mc(f"mc {script}", 1))

    def test_a_certs_dir_without_a_certificate_is_reported(self):
        (self.home / "fullchain.pem").touch()
        self.start(SANDSTORE, "server", self.data, *self.addresses, "--certs-dir", self.home, **ROOT)
        self.assertIn(f"{self.home} has no public.crt", self.log())

    def test_a_new_directory_has_minios_dialect_until_it_is_changed(self):
        self.start(**ROOT, MINIO_DEFAULT_BUCKETS="first")
        self.client().ok("PUT", "", "sandstore-dialect", xml(Dialect="aws"))
        self.start(**ROOT, MINIO_DEFAULT_BUCKETS="first,second")
        for bucket, status in (("first", 403), ("second", 200)):
            self.client(region="auto").put(f"{bucket}/a", x_amz_acl="public-read")
            self.assertEqual(self.client(None).ask("GET", f"{bucket}/a").status, status)

    def test_an_import_skips_what_it_cannot_restrict(self):
        """identity_clients_test.py compares the permissions with those in a real MinIO."""
        self.start(**ROOT, MINIO_DEFAULT_BUCKETS="photos")
        condition = {"StringEquals": {"aws:principaltype": "User"}}
        attached = {"ada": "all,guard", "bob": "all,bad name", "root": "all", "eve": "readwrite"}
        files = {"policies": {"all": policy(statement("Allow", "* admin:*")),
                              "readwrite": policy({"Effect": "Allow", "NotAction": "s3:Put*", "Resource": "*"}),
                              "guard": policy(statement("Deny", "s3:DeleteObject", "photos/*", Condition=condition)),
                              "bad name": policy(statement("Deny", "s3:*", "photos/*"))},
                 "users": {name: {"secretKey": "imported", "status": "enabled"} for name in attached},
                 "user_mappings": {name: {"policy": value} for name, value in attached.items()},
                 "svcaccts": {name: {"parent": parent, "secretKey": "imported", "status": "on"}
                              for name, parent in (("job", "bob"), ("app", "ada"))},
                 "groups": {}, "group_mappings": {}}
        with zipfile.ZipFile(self.home / "iam.zip", "w", zipfile.ZIP_DEFLATED) as archive:
            for name, records in files.items():
                archive.writestr(f"iam-assets/{name}.json", json.dumps(records))
        whole = (self.home / "iam.zip").read_bytes()
        for damaged in (b"", whole[:-10], whole[20:], whole[:70] + bytes(4) + whole[74:]):
            (self.home / "bad.zip").write_bytes(damaged)
            self.assertIn("damaged", self.mc("mc admin cluster iam import my bad.zip", 1))
        report = self.mc("mc admin cluster iam import my iam.zip")
        for words in ("its admin: actions", "a Deny now always applies", "skipped user bob", "skipped user root",
                      "skipped access key job", "named minio-readwrite", "3 policies, 0 groups, 2 users, 3 keys"):
            self.assertIn(words, report)
        self.assertIn("0 keys; 8 already present", self.mc("mc admin cluster iam import my iam.zip"))
        ada = self.client("ada", "imported")
        ada.put("photos/a")
        self.expect("403 AccessDenied", ada.ask("DELETE", "photos/a", {"versionId": "null"}))
        self.expect("403 AccessDenied", self.client("eve", "imported").ask("PUT", "photos/a"))
        self.assertEqual(Signer(self.port, "app", "imported").sts("AssumeRole").status, 403)
        removal = urllib.request.Request(f"http://127.0.0.1:{self.console}/access/own-keys/ada", method="DELETE",
                                         headers={"Authorization": "Bearer app:imported"})
        self.assertEqual(http_get(removal, PATIENCE_S)[0], 403)
        for name in ("ada", "app", "eve"):
            self.client(name, "imported").get("photos/a")
            self.assertIn("iam:", self.mc("mc admin user add my new new-secret", 1, f"{name}:imported"))

    def test_translated_policies_need_the_action_for_attributes(self):
        self.start(**ROOT, MINIO_DEFAULT_BUCKETS="photos")
        reads, attributes = (statement("Allow", action, "photos/*") for action in ("s3:GetObject", "s3:Get*Attributes"))
        guarded = statement("Allow", "s3:*", "*"), statement("Deny", "s3:GetObjectAttributes", "photos/a")
        self.client(*ROOT.values()).put("photos/a")
        for name, statements, status in (("reader", [reads], 403), ("both", [reads, attributes], 200),
                                         ("guarded", guarded, 403)):
            (self.home / name).write_text(json.dumps(policy(*statements)))
            self.mc(f"mc admin policy create my {name} {name} && mc admin user add my {name} a-secret && "
                    f"mc admin policy attach my {name} --user {name}")
            client = self.client(name, "a-secret")
            client.get("photos/a")
            answer = client.ask("GET", "photos/a", "attributes", x_amz_object_attributes="ETag")
            self.assertEqual((answer.status, b"perform s3:GetObjectAttributes" in answer.body), (status, status == 403))

    def test_openid_variables_define_a_provider_while_they_are_set(self):
        provider = Provider(self, self.home)
        variables = {**ROOT, "MINIO_IDENTITY_OPENID_CLIENT_ID_CORP": "store",
                     "MINIO_IDENTITY_OPENID_CONFIG_URL_CORP": f"{provider.url}/.well-known/openid-configuration"}
        self.start(**variables)
        for claims, status in (({}, 403), ({"policy": "readwrite", "iss": "other"}, 400)):
            answer = Signer(self.port).sts("AssumeRoleWithWebIdentity", WebIdentityToken=provider.token(**claims))
            self.assertEqual(answer.status, status)
        key = Signer(self.port).assume(WebIdentityToken=provider.token(policy="unknown, readwrite")).credentials()
        for kept, outcome in ((variables, "200"), (ROOT, "403 InvalidAccessKeyId")):
            self.start(**kept)
            self.expect(outcome, Signer(self.port, *key).ask("GET", ""))

    def test_credentials_and_region_may_change_between_starts(self):
        self.start(SANDSTORE, "minio", "server", self.data, *self.addresses)
        self.assertIn("default credentials", self.log())
        first = self.client("minioadmin", "minioadmin")
        first.put("photos")
        first.put("photos/a", b"kept" * 10_000)

        (self.home / "secret").write_text("p@ss:word\n")
        (self.home / "config.env").write_text('# Set by hand\nexport MINIO_SITE_REGION="eu-west-1"\n')
        self.start("minio", "server", MINIO_VOLUMES=str(self.data), MINIO_ADDRESS=f"127.0.0.1:{self.port}",
                   MINIO_ACCESS_KEY="root", MINIO_SECRET_KEY_FILE=str(self.home / "secret"),
                   MINIO_CONFIG_ENV_FILE=str(self.home / "config.env"))
        self.assertEqual(self.client("root", "p@ss:word", region="eu-west-1").get("photos/a").body, b"kept" * 10_000)
        self.expect("403 InvalidAccessKeyId", self.client("minioadmin", "minioadmin").ask("GET", ""))
        elsewhere = self.client("root", "p@ss:word")
        self.expect("400 AuthorizationHeaderMalformed", elsewhere.ask("GET", "photos/a"))
        self.assertEqual(elsewhere.get("photos", "location").one("."), "eu-west-1")
        status, output = self.shell(f"mc alias set my {self.url} root p@ss:word && mc mb -p my/photos my/more")
        self.assertEqual(status, 0, output)
        self.assertEqual(elsewhere.get("").all("Buckets/Bucket/Name"), ["more", "photos"])

        self.stop()
        self.assertIn("last served with its own credentials", self.refusal("server", self.data, *self.addresses))

    def test_a_node_without_a_majority_is_live_but_not_ready(self):
        first, *others = start_with_s3(self.cluster()).nodes

        def check(route):
            return http_get(f"http://127.0.0.1:{first.s3_port}/minio/health/{route}", PATIENCE_S)[0]
        for route in ("cluster", "cluster?maintenance=true"):
            wait_until(f"{route} passes", lambda route=route: check(route) == 200)
        for node in others:
            node.kill()
        wait_until("the node has lost its leader", lambda: check("ready") == 503)
        self.assertEqual([check(route) for route in ("live", "cluster", "cluster/read", "cluster?maintenance=true")],
                         [200, 503, 503, 412])

    def test_minio_data_is_refused_untouched(self):
        (self.data / ".minio.sys").mkdir(parents=True)
        node = ["node", "--node-id=a", "--replicator=noop", f"--listen=127.0.0.1:{self.port}",
                f"--http-listen=127.0.0.1:{self.console}", "--data-dir"]
        for command in (["server", *self.addresses, self.data], ["server", *self.addresses, self.home],
                        [*node, self.data]):
            self.assertIn("sandstore migrate --from s3://", self.refusal(*command, **ROOT))
        (self.data / ".minio.sys").rmdir()
        (self.data / "photos/a").mkdir(parents=True)
        (self.data / "photos/a/xl.meta").touch()
        self.assertIn("MinIO's format", self.refusal("server", self.data, *self.addresses, **ROOT))

    def test_what_cannot_be_honoured_is_refused(self):
        (self.home / "public.crt").touch()
        data = str(self.data)
        for words, arguments, variables in (
                ("needs a directory", [], {}),
                ("three dots", [data + "{1..4}"], {}),
                ("at most 64", [data + "{1...99999999999}"], {}),
                ("named twice", [data + "{1...3}", data + "2/"], {}),
                ("need 512 MiB", [data + "{1...4}"], {"SANDSTORE_MEMORY_LIMIT": "256MiB"}),
                ("--chunk-dirs", ["http://127.0.0.{1...5}" + data + "{1...13}"], {}),
                ("none of the URLs names this machine", ["http://127.0.0.{2...4}" + data], {}),
                ("all drives as URLs, or none", ["http://127.0.0.1" + data, data], {}),
                ("named twice", [data + "{1...3}", f"--metadata-drives={data}3"], {}),
                ("no FTP", [data, "--ftp=address=:8021"], {}),
                ("cannot use the certificate", [data, "--certs-dir", self.home], {}),
                ("at least 8 characters", [data], {"MINIO_ROOT_PASSWORD": "seven77"}),
                ("valid bucket name", [data], {"MINIO_DEFAULT_BUCKETS": "photos,Not_One"}),
                ("set CONFIG_URL", [data], {"MINIO_IDENTITY_OPENID_CLIENT_ID": "store"}),
                ("no LDAP", [data], {"MINIO_IDENTITY_LDAP_SERVER_ADDR": "ldap"}),
                ("must be set together", [data], {"MINIO_ROOT_PASSWORD": ""}),
                ("cannot read MINIO_ROOT_PASSWORD_FILE", [data], {"MINIO_ROOT_PASSWORD_FILE": data}),
                ("SANDSTORE_ENCRYPTION_KEY_FILE", [data], {"MINIO_KMS_AUTO_ENCRYPTION": "on"}),
                ("only webhooks", [data], {"MINIO_NOTIFY_KAFKA_ENABLE": "on"}),
                ("MINIO_NOTIFY_WEBHOOK_ENDPOINT", [data], {"MINIO_NOTIFY_WEBHOOK_ENABLE": "on"})):
            with self.subTest(words):
                self.assertIn(words, self.refusal("server", *self.addresses, *arguments, **{**ROOT, **variables}))
        self.assertIn("only `minio server`", self.refusal("minio", "gateway", "nas", data))


if __name__ == "__main__":
    harness.main(private_network=True)
