"""Backups at stand-ins that follow the published rules of AWS and Google: addresses, credentials, outages, requests."""
import hashlib
import itertools
import json
import os
import pathlib
import re
import ssl
import subprocess
import tempfile
import threading
import urllib.parse

from cloud_kit import HANG_UP, OtherS3, Server, refusal
from s3_kit import b64, xml

# isort: split
import harness

VAULT = "s3://vault/site"
NO_KEYS = {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}


def signed(request):
    """The access key and the region."""
    return re.search(r"Credential=([^/]*)/\d+/([^/]*)/", request.headers["authorization"]).groups()


class Cloud(harness.ClusterTest):
    @classmethod
    def setUpClass(cls):
        cls.source = harness.Cluster(size=1)
        cls.addClassCleanup(cls.source.close)
        cls.source.start().await_ready()
        cls.source.put("/note", b"precious")

    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-cloud-")))
        self.vault = self.enterContext(OtherS3())

    def command(self, *words, status=0, **variables):
        self.vault.requests.clear()
        done = harness.run([harness.SANDSTORE, *words], text=True, env={
            **{name: value for name, value in os.environ.items() if name == "PATH" or name.endswith("SAN_OPTIONS")},
            "HOME": str(self.home), "SANDSTORE_SERVERS": self.source.servers(), "AWS_ENDPOINT_URL": self.vault.url,
            "AWS_EC2_METADATA_DISABLED": "true", "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret",
            **variables})
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        return done.stdout + done.stderr

    def backup(self, verb, *flags, **options):
        return self.command("backup", verb, VAULT, *flags, **options)

    def test_object_lock_gets_a_checksum_with_every_upload(self):
        def rule(request):
            is_proven = request.headers["content-md5"] == b64(hashlib.md5(request.body).digest())
            if not is_proven and (request.command == "PUT" or "delete" in request.query):
                return refusal(400, "InvalidRequest", "Content-MD5 is required.")
            return None
        self.vault.rule = rule
        self.backup("create")
        self.backup("verify")

    def test_regions_and_redirects_are_followed_once(self):
        host = self.vault.url.removeprefix("http://")

        def in_ireland(request):
            if (signed(request)[1], request.headers["host"]) == ("eu-west-1", host):
                return None
            return refusal(400, "AuthorizationHeaderMalformed", "Wrong region.", "<Region>eu-west-1</Region>")
        self.vault.rule = in_ireland
        for rule in (lambda request: (307, {"Location": self.vault.url + request.path}, b""),
                     lambda _: refusal(301, "PermanentRedirect", "Moved.", f"<Endpoint>{host}</Endpoint>")):
            front = self.enterContext(OtherS3(rule))
            self.backup("create", AWS_ENDPOINT_URL=front.url)
            self.assertEqual(len(front.requests), 1)
        self.vault.rule = lambda request: (307, {"Location": front.url + request.path}, b"")
        self.assertIn("not following the redirect to", self.backup("list", status=1))

    def test_a_proxy_carries_requests_except_to_loopback(self):
        # On Linux 0.0.0.0 reaches this machine, but it is no loopback address to the client.
        proxy = self.enterContext(OtherS3())
        remote = self.vault.url.replace("127.0.0.1", "0.0.0.0")
        self.backup("create", AWS_ENDPOINT_URL=remote, HTTP_PROXY=proxy.url)
        self.assertEqual((bool(proxy.objects), self.vault.requests), (True, []))
        proxy.requests.clear()
        self.backup("create", AWS_ENDPOINT_URL=remote, http_proxy=proxy.url, no_proxy="0.0.0.0")
        self.backup("list", http_proxy=proxy.url)
        self.assertEqual(proxy.requests, [])

    def test_https_needs_a_trusted_ca_and_is_never_left(self):
        certificate, key = str(self.home / "crt"), str(self.home / "key")
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=vault", "-addext",
                        "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key],
                       check=True, capture_output=True)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        plain, self.vault = self.vault, self.enterContext(OtherS3(tls=tls))
        self.assertIn("--ca-bundle", self.backup("create", status=1))
        self.backup("create", SSL_CERT_FILE=certificate)
        self.backup("list", AWS_CA_BUNDLE=certificate)
        self.vault.rule = lambda request: (307, {"Location": plain.url + request.path}, b"")
        self.assertIn("not following", self.backup("list", status=1, AWS_CA_BUNDLE=certificate))
        self.assertEqual(plain.requests, [])

    def test_a_profile_gives_endpoint_region_and_keys(self):
        (self.home / ".aws").mkdir()
        (self.home / ".aws/config").write_text(
            f"[profile far]\nregion = mars-1\ns3 =\n  region = nested\nendpoint_url = {self.vault.url}\n")
        (self.home / ".aws/credentials").write_text("".join(
            f"[{name}]\r\naws_access_key_id={name}\r\naws_secret_access_key = a=b\r\n" for name in ("far", "default")))
        seen = set()
        self.vault.rule = lambda request: seen.add(signed(request))
        for words in ("backup", "create", VAULT), ("s3", "ls", VAULT):
            for expected, variables in ((("far", "mars-1"), {"AWS_PROFILE": "far", "AWS_ENDPOINT_URL": "", **NO_KEYS}),
                                        (("default", "us-east-1"), NO_KEYS), (("key", "us-east-1"), {})):
                seen.clear()
                self.command(*words, **variables)
                self.assertEqual(seen, {expected})
        self.assertIn("no profile typo", self.backup("list", status=1, AWS_PROFILE="typo", **NO_KEYS))

    def test_expired_credentials_are_renewed_from_each_source(self):
        issued = []

        def issue(request):
            form = dict(urllib.parse.parse_qsl(request.body.decode()))
            if form.get("WebIdentityToken", request.headers["authorization"]) != "a+b":
                return 403, {}, b""
            issued.append(token := f"token-{len(issued)}")
            keys = {"AccessKeyId": "a", "SecretAccessKey": "s", "Expiration": "2099-01-01T00:00:00Z",
                    "Token" if request.path == "/container" else "SessionToken": token}
            reply = xml(Response={"AssumeRoleWithWebIdentityResult": {"Credentials": keys}})
            return 200, {}, (reply if form else json.dumps(keys)).encode()

        def expire_at_the_manifest(request):
            is_expired = request.headers["x-amz-security-token"] != "token-1" and request.key.endswith(".manifest")
            return refusal(400, "ExpiredToken", "The token has expired.") if is_expired else None
        self.vault.rule = expire_at_the_manifest
        issuer, token_file = self.enterContext(Server(issue)).url, self.home / "token"
        token_file.write_text("a+b\n")
        (self.home / "config").write_text(f"[default]\ncredential_process = curl -sH 'Authorization: a+b' {issuer}\n")
        for source in ({"AWS_CONFIG_FILE": f"{self.home}/config"},
                       {"AWS_WEB_IDENTITY_TOKEN_FILE": token_file, "AWS_ROLE_ARN": "r", "AWS_ENDPOINT_URL_STS": issuer},
                       {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{issuer}/container",
                        "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": token_file}):
            issued.clear()
            self.backup("create", **NO_KEYS, **source)
            self.assertEqual(len(issued), 2, source)

    def test_an_outage_is_waited_out_until_the_deadline_but_a_wrong_address_is_not(self):
        failures = [HANG_UP, refusal(500, "InternalError", ""), (502, {}, b"<html>")] * 2
        self.vault.rule = lambda request: failures.pop() if failures and b"precious" in request.body else None
        self.backup("create")
        self.assertEqual(failures, [])
        self.vault.rule = lambda request: HANG_UP if request.key else None
        self.assertIn("is not responding", self.backup("verify", "--retry-for=200ms", status=1))
        self.vault.rule = lambda _: HANG_UP
        self.assertIn("is not responding", self.backup("list", status=1))

    @harness.long_running
    def test_a_lapsed_lock_holds_only_if_nobody_has_removed_it(self):
        def stall_until_a_renewal_fails(request):
            if request.command == "HEAD" and "/locks/" in request.key:
                if is_removed:
                    del self.vault.objects[request.key]
                lapsed.set()
                return 403, {}, b""
            if b"precious" in request.body and not lapsed.is_set():
                lapsed.wait()
                return refusal(503, "SlowDown", "", headers={"Retry-After": 3})
            return None
        self.vault.rule = stall_until_a_renewal_fails
        for is_removed in True, False:
            lapsed = threading.Event()
            self.assertEqual("the lock was deleted" in self.backup("create", status=int(is_removed)), is_removed)
            self.assertEqual([key for key in self.vault.objects if "/locks/" in key], [])

    def test_an_object_that_the_service_cannot_read_counts_as_damage(self):
        self.backup("create")
        pack = next(key for key in self.vault.objects if key.endswith(".pack"))
        self.vault.rule = lambda request: (500, {}, b"") if (request.command, request.key) == ("GET", pack) else None
        self.assertIn("/note: 8 of 8 bytes are lost", self.backup("verify", "--retry-for=0", status=1))
        self.backup("create", "--retry-for=0")
        self.backup("verify", "--retry-for=0")

    def test_google_deletes_singly_and_answers_404_after_a_lost_response(self):
        def rule(request):
            if "delete" in request.query:
                return refusal(501, "NotImplemented", "")
            if request.command != "DELETE":
                return None
            return HANG_UP if self.vault.objects.pop(request.key, None) else refusal(404, "NoSuchKey", "")
        self.vault.rule = rule
        self.assertNotIn("cannot", self.backup("delete", self.backup("create").split()[0]))
        self.assertEqual(sorted(self.vault.objects), ["site/sandstore-backup.copy", "site/sandstore-backup.json"])

    def test_an_empty_cluster_with_the_same_id_is_refused_until_it_is_restored(self):
        real = self.backup("create").split()[0]
        before = dict(self.vault.objects)
        self.source = self.cluster(size=1).start()
        self.source.await_ready()
        self.assertIn("another cluster with the same ID", self.backup("create", status=1))
        self.assertEqual(self.vault.objects, before)
        self.vault.rule = lambda request: refusal(403, "AccessDenied", "") if request.command == "PUT" else None
        self.assertIn(f"--continue-after={real}", self.backup("restore"))
        self.vault.rule = lambda _: None
        self.backup("create", f"--continue-after={real}")
        self.backup("prune", "--keep=1")
        self.backup("verify", real)

    def test_requests_follow_the_change(self):
        self.source = self.cluster(size=1).start()
        self.source.await_ready()
        (self.home / "in").mkdir()
        for number, size in enumerate(itertools.chain([300] * 1000, [1 << 20] * 12)):
            (self.home / f"in/{number}").write_bytes(os.urandom(size))
        self.source.fs("sync", f"{self.home}/in", ":/mail")
        for words, most in (["create"], 40), (["create"], 20), (["verify"], 35), (["restore", "--into=/back"], 30):
            self.backup(*words)
            self.assertLessEqual(len(self.vault.requests), most, words)
        self.source.fs("rm", "-r", "/mail", "/back")
        self.backup("create")
        self.backup("prune", "--keep=1")
        self.assertLessEqual(len(self.vault.requests), 20)
        self.assertEqual([key for key in self.vault.objects if key.endswith((".pack", ".chunk"))], [])

    def test_a_prune_during_a_restore_moves_chunks_without_harm(self):
        self.source.put("/ballast", os.urandom(50_000))
        self.backup("create")
        self.source.fs("rm", "/ballast")
        self.backup("create")
        before = set(self.vault.objects)

        def prune_first(request):
            if request.key.endswith(".pack"):
                self.vault.rule = lambda _: None
                self.backup("prune", "--keep=1")
        self.vault.rule = prune_first
        self.backup("restore", "--into=/during")
        self.addCleanup(self.source.fs, "rm", "-r", "/during")
        self.assertEqual([key for key in before & set(self.vault.objects) if key.endswith(".pack")], [])
        self.assertEqual(self.source.cat("/during/note"), b"precious")


if __name__ == "__main__":
    harness.main()
