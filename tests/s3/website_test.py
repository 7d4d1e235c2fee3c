"""Buckets as websites, also in Chromium. All host names resolve to loopback.

With SANDSTORE_TEST_PYTEST, the path of a pytest that has pytest-html, the browser gets a real report.
"""
import json
import os
import pathlib

from s3_kit import KEY, MIB, S3, SECRET, S3Test, start_with_s3, xml

# isort: split
import harness
from browser import Browser

RESOLVER = "--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
INDEX = {"IndexDocument": {"Suffix": "index.html"}}
REPORT = b"""<body><script>sessionStorage.setItem("row", "test_adds");
             document.body.append(sessionStorage.getItem("row"));</script></body>"""


class Websites(S3Test):
    @classmethod
    def setUpClass(cls):
        cls.port = harness.free_port()
        cls.nodes = harness.Cluster(size=1, **{"http-hosts": "console.store.test", "website-domain": "store.test",
                                               "website-listen": f"127.0.0.1:{cls.port}"})
        cls.addClassCleanup(cls.nodes.close)
        cls.node = cls.nodes.nodes[0]
        cls.key_file = cls.node.flags["cluster-key-file"] = f"{cls.nodes.folder}/cluster.key"
        harness.run([harness.SANDSTORE, "key", "cluster", cls.key_file], check=True)
        cls.s3 = S3(start_with_s3(cls.nodes).nodes[0].s3_port)

    def publish(self, bucket, pages, **settings):
        self.s3.put(bucket)
        self.s3.ok("PUT", bucket, "website", xml(WebsiteConfiguration=INDEX | settings))
        self.s3.ok("PUT", bucket, "policy", json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": effect, "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/{keys}"}
            for effect, keys in (("Allow", "*"), ("Deny", "private/*"))]}))
        for key, content in pages.items():
            self.s3.put(f"{bucket}/{key}", content, content_type="text/html")

    def visit(self, site, target, method="GET", **headers):
        """The status, and the location or else the body."""
        answer = S3(self.port).send(method, target, {"host": site if "." in site else f"{site}.store.test", **headers})
        return answer.status, answer.headers["location"] or answer.body

    def test_paths_lead_to_index_and_error_documents(self):
        large = os.urandom(2 * MIB)
        self.publish("docs", {"index.html": b"home", "a b/index.html": b"inner", "404.html": b"sorry", "large": large,
                              "private/index.html": b"secret"}, ErrorDocument={"Key": "404.html"})
        for target, wanted in {"/": (200, b"home"), "/?acl&versionId=1": (200, b"home"), "/a%20b/": (200, b"inner"),
                               "/a%20b?x=1": (302, "/a%20b/?x=1"), "//a%20b": (302, "/a%20b/"), "/large": (200, large),
                               "/none": (404, b"sorry"), "/none/": (404, b"sorry"), "/private": (404, b"sorry"),
                               "/private/": (403, b"sorry"), "/private/none": (403, b"sorry")}.items():
            self.assertEqual(self.visit("docs", target), wanted, target)
        self.assertEqual(self.visit("DOCS.store.test.:80", "/", range="bytes=1-2"), (206, b"om"))
        self.assertEqual(self.visit("docs", "/", **{"if-none-match": "*"}), (304, b""))
        self.assertEqual(self.visit("docs", "/none", range="bytes=1-2", **{"if-none-match": "*"}), (404, b"sorry"))
        self.assertEqual(self.visit("docs", "/none", "HEAD"), (404, b""))
        for target in ("/%zz", "/%ff", "/" + "k" * 1100):
            self.assertEqual(self.visit("docs", target)[0], 400, target)
        self.s3.ok("DELETE", "docs/404.html")
        self.assertEqual(self.visit("docs", "/none"), (404, b"404 NoSuchKey: The page does not exist.\n"))

    def test_a_site_needs_its_setting_and_a_policy_and_takes_no_key(self):
        site = "www.own.test"
        self.publish(site, {"index.html": b"home"}, ErrorDocument={"Key": "index.html"})
        self.assertEqual(self.visit(site, "/"), (200, b"home"))
        for method in ("PUT", "POST", "DELETE"):
            self.assertEqual(S3(self.port).ask(method, "index.html", host=site).status, 405)
        self.s3.ok("DELETE", site, "policy")
        signed = S3(self.port).ask("GET", "index.html", host=site)
        self.assertEqual((signed.status, signed.body), (403, b"403 AccessDenied: Access Denied\n"))
        for outcome, document in (("400 InvalidArgument", {"IndexDocument": {"Suffix": "a/b"}}),
                                  ("400 InvalidArgument", {"ErrorDocument": {"Key": "a"}}),
                                  ("501 NotImplemented", INDEX | {"RoutingRules": {"RoutingRule": ""}})):
            self.expect(outcome, self.s3.ask("PUT", site, "website", xml(WebsiteConfiguration=document)))
        self.expect("403 AccessDenied", S3(self.node.s3_port, key=None).ask("DELETE", site, "website"))
        self.s3.ok("DELETE", site, "website")
        self.expect("404 NoSuchWebsiteConfiguration", self.s3.ask("GET", site, "website"))
        self.assertEqual(self.visit(site, "/")[0], 404)
        self.assertEqual(self.visit(site, "/"), self.visit("missing", "/"))

    def test_an_object_redirects_but_its_copy_does_not(self):
        self.publish("moved", {})
        self.s3.put("moved/old", b"text", x_amz_website_redirect_location="/new")
        self.s3.put("moved/copy", x_amz_copy_source="moved/old")
        self.assertEqual([self.visit("moved", path) for path in ("/old", "/copy")], [(301, "/new"), (200, b"text")])
        self.s3.put("moved/copy", x_amz_copy_source="moved/copy", x_amz_website_redirect_location="https://a.test/")
        self.assertEqual(self.visit("moved", "/copy"), (301, "https://a.test/"))
        self.expect("400 InvalidRedirectLocation", self.s3.ask("PUT", "moved/a", x_amz_website_redirect_location="new"))

    def test_a_directory_bucket_publishes_files(self):
        self.nodes.fs("mkdir", "-p", "/www/guide", f"--cluster-key-file={self.key_file}")
        page = pathlib.Path(self.nodes.folder, "index.html")
        page.write_bytes(b"from a file")
        page.chmod(0o644)
        self.nodes.fs("put", str(page), "/www/guide/index.html", f"--cluster-key-file={self.key_file}")
        self.expect("200", self.s3.serve("files", "/www"))
        self.publish("files", {})
        self.assertEqual([self.visit("files", path) for path in ("/guide", "/guide/")],
                         [(302, "/guide/"), (200, b"from a file")])
        self.expect("501 NotImplemented", self.s3.ask("PUT", "files/a", x_amz_website_redirect_location="/"))

    def report(self):
        if not (pytest := os.environ.get("SANDSTORE_TEST_PYTEST")):
            return REPORT
        folder = pathlib.Path(self.nodes.folder)
        (folder / "sum.py").write_text("def test_adds():\n    assert 1 + 1 == 2\n")
        harness.run([pytest, "sum.py", "--html=report.html", "--self-contained-html"], cwd=folder, check=True)
        return (folder / "report.html").read_bytes()

    def test_a_report_works_and_cannot_use_the_session_of_the_console(self):
        browser = Browser(flags=[RESOLVER])
        self.addCleanup(browser.close)

        def fetch(url, **options):
            return browser.run("return fetch(...arguments).then((answer) => answer.status, () => null)", url,
                               {"credentials": "include", **options})
        console = f"http://console.store.test:{self.node.http_port}"
        browser.open(f"{console}/livez")
        self.assertEqual(fetch("/session", method="POST", headers={"X-CSRF-Token": "none"},
                               body=json.dumps({"access_key": KEY, "secret_key": SECRET})), 200)
        token = browser.run("return fetch('/session').then((answer) => answer.json())")["csrf_token"]
        change = f"{console}/cluster/maintenance/enable"
        report = self.report()
        for bucket, has_own_name in (("reports", True), ("console", False)):
            self.publish(bucket, {"index.html": report})
            browser.open(f"http://{bucket}.store.test:{self.port}/")
            self.assertEqual("test_adds" in browser.text("body"), has_own_name)
            self.assertEqual(browser.run("try { return document.cookie } catch { return 'sandboxed' }"),
                             "" if has_own_name else "sandboxed")
            for origin in (console, f"http://{bucket}.store.test:{self.node.http_port}"):
                self.assertIsNone(fetch(f"{origin}/session"))
            self.assertIsNone(fetch(change, method="POST", headers={"X-CSRF-Token": token}))
            fetch(change, method="POST", mode="no-cors")
        browser.open(f"{console}/health")
        self.assertNotIn("maintenance mode", browser.text("body"))
        self.assertEqual(fetch(change, method="POST", headers={"X-CSRF-Token": token}), 200)


if __name__ == "__main__":
    harness.main(private_network=True)
