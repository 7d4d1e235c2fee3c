"""What web pages can do to a node, in Chromium. Each page knows root's key. All host names resolve to loopback."""
import http.server
import json
import os
import threading

from s3_kit import KEY, S3, SECRET, S3Test, b64, start_with_s3, xml

# isort: split
import harness
from browser import Browser
from frames import field, frame
from harness import BINARY_DIR, Cluster, wait_until

RESOLVER = "--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"
GIF = b"GIF89a\1\0\1\0\0\0\0,\0\0\0\0\1\0\1\0\0\2\2D\1\0;"


class EmptyPage(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Type", "text/html")
        self.end_headers()
        self.wfile.write(b"<body></body>")

    def log_message(self, *_):
        pass


class Origins(S3Test):
    @classmethod
    def setUpClass(cls):
        cls.nodes = Cluster(size=1, **{"http-hosts": "known.test", "log-level": "debug"})
        cls.addClassCleanup(cls.nodes.close)
        key_file = f"{cls.nodes.folder}/cluster.key"
        harness.run([harness.SANDSTORE, "key", "cluster", key_file], check=True)
        cls.node = cls.nodes.nodes[0]
        cls.node.flags["cluster-key-file"] = key_file
        start_with_s3(cls.nodes)
        cls.s3 = S3(cls.node.s3_port)
        cls.s3_url, cls.console = (f"http://127.0.0.1:{port}" for port in (cls.node.s3_port, cls.node.http_port))
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), EmptyPage)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cls.addClassCleanup(server.server_close)
        cls.addClassCleanup(server.shutdown)
        cls.site, cls.neighbour = (f"http://{host}:{server.server_port}" for host in ("site.test", "127.0.0.1"))
        cls.browser = Browser(flags=[RESOLVER])
        cls.addClassCleanup(cls.browser.close)
        for bucket in ("closed", "shared"):
            cls.s3.put(bucket)
            cls.s3.put(f"{bucket}/secret", b"window.secret = 1", content_type="text/javascript")
        cls.s3.ok("PUT", "shared", "cors", xml(CORSConfiguration={"CORSRule": {
            "AllowedOrigin": cls.site, "AllowedMethod": ["GET", "PUT", "POST"], "AllowedHeader": "*"}}))

    def url(self, method, path, **query):
        return self.s3_url + self.s3.presign(method, path, **query)

    def fetch(self, url, **options):
        """The status as the page sees it: 0 if it is hidden, None if the browser has blocked the request."""
        return self.browser.run("return fetch(...arguments).then((answer) => answer.status, () => null)", url, options)

    def embeds(self, element, url):
        return self.browser.run("""return new Promise((done) => document.body.append(Object.assign(
            document.createElement(arguments[0]),
            { src: arguments[1], onload: () => done(true), onerror: () => done(false) })))""", element, url)

    def page_text(self):
        try:
            return self.browser.text("body") or ""
        except AssertionError as error:
            raise OSError(error) from None  # The document is being replaced, so wait_until tries again.

    def submit_form(self, bucket, key):
        self.s3.stamp()
        fields = {"key": key, "x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-date": self.s3.time,
                  "x-amz-credential": f"{KEY}/{self.s3.scope}"}
        policy = {"expiration": "2099-01-01T00:00:00Z",
                  "conditions": [{"bucket": bucket}, *({name: value} for name, value in fields.items())]}
        fields["policy"] = b64(json.dumps(policy).encode())
        fields["x-amz-signature"] = self.s3.sign(fields["policy"])
        self.browser.run("""const body = new FormData();
            for (const [name, value] of arguments[1]) body.append(name, value);
            body.append("file", new Blob(["from a form"]));
            return fetch(arguments[0], { method: "POST", mode: "no-cors", body }).then(() => null);""",
                         f"{self.s3_url}/{bucket}", list(fields.items()))
        return self.s3.ask("HEAD", f"{bucket}/{key}").status == 200

    def log_in(self):
        self.browser.open(f"{self.console}/livez")
        self.assertEqual(self.fetch("/session", method="POST", headers={"X-CSRF-Token": "none"},
                                    body=json.dumps({"access_key": KEY, "secret_key": SECRET})), 200)

    def test_a_foreign_page_can_neither_read_nor_change_a_bucket_without_a_cors_rule(self):
        for origin in (self.site, self.neighbour):
            self.browser.open(origin)
            for query in ({}, {"x_sandstore_page": 1}):
                for method, path in (("GET", ""), ("GET", "closed"), ("GET", "closed/secret"), ("PUT", "closed/new"),
                                     ("PUT", "new-bucket"), ("DELETE", "closed/secret")):
                    self.assertIsNone(self.fetch(self.url(method, path, **query), method=method), (method, path))
            self.assertFalse(self.embeds("script", self.url("GET", "closed/secret")))
            self.assertFalse(self.submit_form("closed", "form"))
            for subresource, body in (("batch", json.dumps([{"delete": "secret"}])), ("uploads", "")):
                path = "closed" if subresource == "batch" else "closed/upload"
                self.fetch(self.url("POST", path, **{subresource: ""}), method="POST", mode="no-cors", body=body)
        self.assertEqual(self.s3.keys("closed"), ["secret"])
        self.assertEqual(self.s3.get("closed", "uploads").all("Upload/Key"), [])

    def test_a_cors_rule_admits_its_origin_to_its_own_bucket_only(self):
        self.browser.open(self.site)
        self.assertEqual(self.fetch(self.url("GET", "shared/secret")), 200)
        self.assertEqual(self.fetch(self.url("PUT", "shared/new"), method="PUT", body="x"), 200)
        self.assertTrue(self.submit_form("shared", "form"))
        for source, status in (("shared/secret", 200), ("closed/secret", 403)):
            self.assertEqual(self.fetch(self.url("PUT", "shared/copy", x_amz_copy_source=source), method="PUT"), status)
        self.browser.open(self.neighbour)
        self.assertIsNone(self.fetch(self.url("GET", "shared/secret")))
        self.assertFalse(self.submit_form("shared", "other-form"))

    def test_pages_can_still_show_images_and_load_public_scripts(self):
        self.s3.put("assets")
        self.s3.put("assets/dot.gif", GIF, content_type="image/gif")
        self.s3.put("assets/app.js", b"1", content_type="text/javascript", x_amz_acl="public-read")
        self.browser.open(self.site)
        self.assertTrue(self.embeds("img", self.url("GET", "assets/dot.gif")))
        self.assertTrue(self.embeds("script", f"{self.s3_url}/assets/app.js"))

    def test_a_host_name_that_a_foreign_site_controls_is_refused_to_browsers_only(self):
        for name, status in (("site.test", 403), ("known.test", 200)):
            host = f"{name}:{self.node.s3_port}"
            target, headers = self.s3.head_of("GET", "closed/secret", host=host)
            self.assertEqual(self.s3.send("GET", target, headers).status, 200)
            self.browser.open(f"http://{host}/closed/missing")  # After DNS rebinding, the site's page has this origin.
            self.assertEqual(self.fetch(target, headers=headers), status)
            self.browser.open(f"http://{name}:{self.node.http_port}/livez")
            self.assertEqual(self.fetch("/metrics"), 421 if status == 403 else 200)
        target, headers = self.s3.head_of("DELETE", "closed/secret", host=f"site.test:{self.node.s3_port}")
        self.browser.open(f"http://site.test:{self.node.s3_port}/closed/missing")
        self.assertEqual(self.fetch(target, method="DELETE", headers=headers), 403)

    def test_the_console_s_urls_work_for_its_origin_only(self):
        _, body = self.console_call({"bucket": "closed", "query": {"x-sandstore-page": "1"}}, "http://known.test:1")
        target = json.loads(body)["url"].removeprefix(self.s3_url)
        for origin, allowed in (("http://known.test:1", "http://known.test:1"), (self.site, None), ("null", None)):
            answer = self.s3.send("GET", target, {"Origin": origin})
            self.assertEqual(answer.headers["Access-Control-Allow-Origin"], allowed)

    def console_call(self, wanted, origin):
        answer = S3(self.node.http_port).send("POST", "/cluster/presign", {
            "Authorization": f"Bearer {KEY}:{SECRET}", "Origin": origin, "X-CSRF-Token": "none"}, json.dumps(wanted))
        return answer.status, answer.body

    def test_uploaded_content_cannot_use_or_overwrite_the_console_s_session(self):
        self.s3.put("uploads")
        script = "<script>window.ran = true</script>"
        documents = {"text/html": script, "image/png, text/html": script,
                     "image/svg+xml": f'<svg xmlns="http://www.w3.org/2000/svg">{script}</svg>'}
        self.log_in()
        for content_type, content in documents.items():
            self.s3.put("uploads/page", content, content_type=content_type)
            self.browser.open(self.url("GET", "uploads/page", x_type=content_type))
            self.assertEqual(self.browser.run("return [window.ran, window.origin]"), [True, "null"], content_type)
            self.assertEqual(self.browser.run("try { document.cookie = 'a=b' } catch (error) { return error.name }"),
                             "SecurityError")
            self.assertIsNone(self.fetch(f"{self.console}/session", credentials="include"))
        # A page on another port of this host does get the browser to send the cookie.
        self.browser.open(self.neighbour)
        self.browser.run("location = arguments[0]", f"{self.console}/status")
        wait_until("the node refuses it", lambda: "authentication required" in self.page_text())
        self.assertEqual(self.fetch("/status"), 200)

    def test_a_foreign_page_cannot_use_the_rest_api_with_or_without_authentication(self):
        open_node = self.cluster(size=1).start().nodes[0]
        wait_until("the node is ready", open_node.ready)
        self.log_in()
        for node, key in ((self.node, {"Authorization": f"Bearer {KEY}:{SECRET}"}), (open_node, {})):
            api, url = S3(node.http_port), f"http://127.0.0.1:{node.http_port}/api"
            image = "/files/content?path=/dot.gif"
            wait_until("the image is stored", lambda api=api, key=key, image=image: api.send(
                "PUT", f"/api{image}", key, GIF).status == 200)
            self.browser.open(f"http://127.0.0.1:{node.http_port}/livez")
            self.assertEqual(self.fetch(url + image), 200, "the node's own origin may")
            for origin in (self.site, self.neighbour):
                self.browser.open(origin)
                self.assertFalse(self.embeds("img", f"{url}{image}&inline=1"))
                for method, path in (("GET", "/me"), ("GET", image), ("GET", "/buckets"), ("GET", "/tables"),
                                     ("GET", "/search/_search"), ("DELETE", "/files?path=/dot.gif"),
                                     ("PUT", "/buckets/foreign"), ("PUT", "/tables/foreign"), ("POST", "/shares")):
                    for headers in ({}, {**key, "X-CSRF-Token": "none"}):
                        self.assertIsNone(self.fetch(url + path, method=method, headers=headers, credentials="include"))
                # These need no preflight, so they reach the node.
                for path in ("/files/mkdir?path=/foreign", "/files/rename?path=/dot.gif&to=/foreign",
                             "/search/foreign/_doc", "/../cluster/maintenance/enable"):
                    self.browser.log("performance")
                    self.fetch(url + path, method="POST", mode="no-cors", credentials="include", body="{}",
                               referrerPolicy="no-referrer")
                    self.assertIn(self.status_of_post(), (401, 403), path)
            self.browser.open(f"http://site.test:{node.http_port}/livez")
            self.assertEqual(self.fetch(f"/api{image}", headers=key), 421)
            self.assertEqual([entry["name"] for entry in json.loads(
                api.send("GET", "/api/files/list?path=/", key).body)["entries"]], ["dot.gif"])
            for kind in ("buckets", "tables"):
                self.assertNotIn(b"foreign", api.send("GET", f"/api/{kind}", key).body)

    def test_no_error_or_log_line_repeats_a_credential(self):
        secrets = {name: f"hidden-{number}-value" for number, name in enumerate((
            "cookie", "proxy-authorization", "x-forwarded-access-token", "x-amz-security-token",
            "x-amz-server-side-encryption-customer-key", "x-amz-copy-source-server-side-encryption-customer-key"))}
        wrong = S3(self.node.s3_port, secret="wrong")
        target, headers = wrong.head_of("GET", "closed/secret", x_amz_meta_shown="visible", **secrets)
        answers = [wrong.send("GET", target, headers),
                   wrong.send("GET", target, {**headers, "authorization": f"AWS {KEY}:version2"}),
                   wrong.send("GET", wrong.presign("GET", "closed/secret", X_Amz_Security_Token="hidden-query-value"))]
        for answer in answers:
            self.assertNotIn(b"hidden-", self.expect("403 SignatureDoesNotMatch", answer).body)
        self.assertIn("cookie:REDACTED\nhost:127.0.0.1", answers[0].one("CanonicalRequest"))
        self.assertIn("x-amz-meta-shown:visible", answers[0].one("CanonicalRequest"))
        self.assertNotIn("hidden-", self.node.log())

    def test_the_http_transport_and_fault_injection_refuse_pages(self):
        nodes = self.cluster(size=1, **{"debug-faults": "true"})
        node = nodes.nodes[0]
        node.binary = os.path.join(BINARY_DIR, "profiles", "http-etcd", "sandstore")
        node.start()
        wait_until("the node is ready", node.ready)
        hello = frame(field(150, field(1, 1)))
        self.assertEqual(S3(node.port).send("POST", "/v1/envelopes", body=hello).status, 200)
        self.browser.open(self.site)
        self.browser.log("performance")
        for url, body in ((f"http://127.0.0.1:{node.port}/v1/envelopes", hello),
                          (f"http://site.test:{node.port}/v1/envelopes", hello),
                          (f"http://127.0.0.1:{node.http_port}/debug/faults", b'{"disk_full": true}')):
            self.browser.run("""return fetch(arguments[0], { method: "POST", mode: "no-cors",
                body: new Uint8Array(arguments[1]) }).then(() => null, () => null)""", url, list(body))
            self.assertEqual(self.status_of_post(), 403, url)
        self.assertFalse(json.loads(node.get("/debug/faults")[1])["disk_full"])

    def status_of_post(self):
        """Of the only POST since the log was last read. Scripts cannot see the status. Events of other requests can
        arrive late, so the response is found by its request's id."""
        events = []

        def status():
            events.extend(json.loads(entry["message"])["message"] for entry in self.browser.log("performance"))
            posts = {event["params"]["requestId"] for event in events if event["method"] == "Network.requestWillBeSent"
                     and event["params"]["request"]["method"] == "POST"}
            return [event["params"]["statusCode"] for event in events
                    if event["method"] == "Network.responseReceivedExtraInfo" and event["params"]["requestId"] in posts]
        [code] = wait_until("the POST has a response", status)
        return code


if __name__ == "__main__":
    harness.main(private_network=True)
