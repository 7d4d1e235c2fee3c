"""A cluster with users and content, and a browser that operates its web console by the names of the controls."""
import atexit
import http.client
import json
import os
import struct
import sys
import tempfile
import unittest
import urllib.parse
import zlib
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / folder) for folder in ("cluster", "search", "s3")]
from browser import Browser  # noqa: E402
from embeddings_kit import FakeEmbeddings  # noqa: E402
from harness import PATIENCE_S, Cluster, free_port, wait_until  # noqa: E402

ROOT_KEY = ("tester", "a-secret-of-the-tests")
# If it were ever parsed as HTML, the browser would log an error or a request, and the test would fail.
MARKUP = "<img src=x onerror=alert(1)> ü&+#?%41"

ADA_POLICY = {"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Action": ["s3:ListBucket", "s3:ListBucketVersions"], "Resource": "arn:aws:s3:::team",
     "Condition": {"StringLike": {"s3:prefix": "ada/*"}}},
    {"Effect": "Allow", "Resource": "arn:aws:s3:::team/ada/*",
     "Action": ["s3:GetObject", "s3:GetObjectVersion", "s3:PutObject", "s3:DeleteObject", "s3:DeleteObjectVersion"]},
    {"Effect": "Allow", "Action": ["kv:Read", "kv:Write"], "Resource": "arn:aws:kv:::settings"},
    {"Effect": "Allow", "Action": "kv:Read", "Resource": "arn:aws:kv:::releases"},
    {"Effect": "Allow", "Action": "search:Read", "Resource": "arn:aws:search:::ada-*"}]}
USERS = {
    "grace": {"role": "admin"},
    "ada": {"uid": 1000, "gid": 1000, "exports": ["/users/ada:rw", "/pub:ro"], "policies": ["ada"]},
    "ray": {"role": "reader"},
    "nemo": {},
}


def quote(name):
    return urllib.parse.quote(name, safe="")


def png(width, height):
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))
    rows = b"".join(b"\0" + bytes([194, 87 + y * 120 // height, 26]) * width for y in range(height))
    return (b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", struct.pack(">IIBBBBB", width, height, 8, 2, 0, 0, 0)) +
            chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b""))


def in_parallel(function, items):
    with ThreadPoolExecutor(8) as pool:
        return list(pool.map(function, items))


class Store:
    """Three nodes with authentication, and their REST API as root. `keys` has an access key for each of USERS."""

    def __init__(self):
        self.nodes = Cluster(**{"repair-interval": "1s", "repair-delay": "1s", "root-access-key": ROOT_KEY[0],
                                "root-secret-key": ROOT_KEY[1]})
        self.node = self.nodes.nodes[0]
        self.origin = f"http://127.0.0.1:{self.node.http_port}"
        self.keys = {}
        self.embeddings = FakeEmbeddings()

    def start(self):
        key_file = f"{self.nodes.folder}/cluster.key"
        self.command("key", "cluster", key_file)
        for node in self.nodes.nodes:
            node.flags.update({"cluster-key-file": key_file, "audit-file": f"{node.data_dir}.audit",
                               "s3-listen": f"127.0.0.1:{free_port()}", "search-listen": f"127.0.0.1:{free_port()}",
                               "search-embeddings-url": self.embeddings.url})
        self.nodes.start()
        for node in self.nodes.nodes:
            wait_until(f"{node.node_id} is ready", node.ready)
        self.has_search = json.loads(self.ok("GET", "/api/me"))["areas"]["search"] == "yes"
        self.ok("PUT", "/access/policies/ada", {"document": ADA_POLICY})
        in_parallel(lambda user: self.add_user(*user), USERS.items())
        in_parallel(lambda path: self.ok("PUT", path), [
            "/api/buckets/team", "/api/buckets/private", "/api/tables/settings", "/api/tables/releases",
            "/api/tables/secrets"])
        self.ok("PUT", "/api/buckets/team?versioning",
                "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
        self.ok("POST", "/api/files/mkdir?path=/users/ada&parents=1")
        self.as_root("fs", "chown", "1000:1000", "/users/ada")
        self.put_file("/pub/notice.txt", "Everybody may read this.")
        self.put_object("team", "bob/plan.txt", "Not for Ada.")

    def add_user(self, name, fields):
        self.ok("PUT", f"/access/users/{name}", fields)
        key = json.loads(self.ok("POST", "/access/keys", {"user": name}))
        self.keys[name] = (key["name"], key["secret"])

    def command(self, *words):
        done = self.nodes.sandstore(*words)
        assert done.returncode == 0, done.stderr.decode()

    def as_root(self, *words):
        self.command(*words, f"--cluster-key-file={self.nodes.folder}/cluster.key")

    def request(self, method, path, body=None, key=ROOT_KEY, headers=()):
        """Returns the status and the body."""
        headers = dict(headers, **({"Authorization": f"Bearer {key[0]}:{key[1]}"} if key else {}))
        if isinstance(body, dict):
            body, headers["Content-Type"] = json.dumps(body), "application/json"
        connection = http.client.HTTPConnection("127.0.0.1", self.node.http_port, timeout=2 * PATIENCE_S)
        try:
            connection.request(method, path, body.encode() if isinstance(body, str) else body, headers)
            response = connection.getresponse()
            return response.status, response.read()
        finally:
            connection.close()

    def ok(self, *request, **options):
        status, body = self.request(*request, **options)
        assert status < 300, f"{request[:2]}: {status} {body}"
        return body

    def put_file(self, path, content, key=ROOT_KEY):
        self.ok("PUT", f"/api/files/content?parents=1&path={quote(path)}", content, key=key)

    def put_object(self, bucket, name, content):
        self.ok("PUT", f"/api/buckets/{bucket}/object?key={quote(name)}", content)

    def await_audit(self, **wanted):
        def found():
            lines = Path(f"{self.node.data_dir}.audit").read_text().split("\n")[:-1]
            return any(wanted.items() <= json.loads(line).items() for line in lines)
        wait_until(f"the audit log has {wanted}", found)


class Console:
    """Each method waits until the page is idle and has what the method needs."""

    def __init__(self):
        self.browser = Browser(height=800)
        self.browser.devtools("Page.addScriptToEvaluateOnNewDocument",
                              source="{" + (HERE / "driver.js").read_text() + "}")
        self.browser.devtools("Browser.setDownloadBehavior", behavior="allow", downloadPath=self.browser.folder)

    def _ask(self, function, *arguments):
        return self._run(f"return driver.{function}(...arguments)", *arguments)

    def _run(self, script, *arguments):
        try:
            return self.browser.run(script, *arguments)
        except AssertionError as error:
            raise OSError(error) from None  # The document is being replaced, so wait_until tries again.

    def _wait(self, what, happened):
        try:
            return wait_until(what, happened)
        except AssertionError as error:
            raise AssertionError(f"{error}\nThe page shows:\n{self.browser.text('body')}") from None

    def _get(self, function, *arguments):
        return self._wait(f"{function}{arguments}",
                          lambda: (found := self._ask(function, *arguments)) is not None and [found])[0]

    def until(self, what, expression):
        """Waits until a JavaScript expression is true, in this document or in one that is about to replace it."""
        self._wait(what, lambda: self._run(f"return Boolean({expression})"))

    def go(self, path):
        self.texts("h1")
        self._get("go", "#/" + urllib.parse.quote(path, safe="/?=&"))

    def click(self, *names):
        for name in names:
            self._get("click", name)

    def fill(self, fields):
        for name, value in fields.items():
            self._get("fill", name, json.dumps(value) if isinstance(value, dict) else value)

    def enter(self, name, value):
        self.fill({name: value})
        self.browser.type("\n")

    def value(self, name):
        return self._get("value", name)

    def texts(self, selector):
        return self._get("texts", selector)

    def controls(self):
        return self._get("controls")

    def focused(self):
        return self._get("focused")

    def flaws(self):
        return self._get("flaws")

    def sees(self, text, selector="main, dialog form, #corner"):
        self._wait(f"{selector} shows {text!r}", lambda: any(text in one for one in self._ask("texts", selector) or []))

    def lists(self, *names):
        """Waits until the first named column has exactly these entries."""
        selector = "td .named, td:first-child > span.name"
        self._wait(f"the list is {names}", lambda: self._ask("texts", selector) == [*names])

    def announces(self, text):
        self._wait(f"it announces {text!r}", lambda: text in self._ask("announcements"))

    def log_in(self, key):
        self.fill({"Access key": key[0], "Secret key": key[1]})
        self.click("Log in")

    def drop(self, *paths):
        """Drags files or folders from the disk onto the page."""
        self.texts("h1")
        data = {"items": [], "files": [str(path) for path in paths], "dragOperationsMask": 1}
        for step in ("dragEnter", "dragOver", "drop"):
            self.browser.devtools("Input.dispatchDragEvent", type=step, x=600, y=300, data=data)

    def download(self, control, name):
        self.click(control)
        path = Path(self.browser.folder, name)
        # Chromium may create an empty file before it moves the complete one there.
        content = wait_until(f"{name} is saved", path.read_bytes)
        os.remove(path)
        return content


class ConsoleTest(unittest.TestCase):
    """All tests of a process share one cluster and one browser. Every test fails on an error in the browser's log or
    on a request to another site."""
    store = page = user = None

    @classmethod
    def setUpClass(cls):
        if ConsoleTest.store is None:
            store = Store()
            atexit.register(store.nodes.close)
            ConsoleTest.page = Console()
            atexit.register(cls.page.browser.close)
            store.start()
            ConsoleTest.store = store

    def setUp(self):
        self.origins = [self.store.origin]
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def tearDown(self):
        browser = self.page.browser
        if len(self.origins) > 1:  # Otherwise the page would go on polling that site during the next test.
            ConsoleTest.user = None
            browser.open("about:blank")
        own = tuple(f"{origin}/" for origin in self.origins)
        self.assertEqual([url for url in browser.requests() if not url.startswith(own) or url.endswith("/x")], [])
        # Chromium logs every response with a status from 400, such as the one for a bucket that has no policy.
        self.assertEqual([entry["message"] for entry in browser.log("browser")
                          if entry["source"] != "network" and not entry["message"].startswith("chrome://")], [])

    def open(self, origin=None):
        """Loads the console without a session."""
        ConsoleTest.user = None
        self.page.browser.devtools("Network.clearBrowserCookies")
        self.page.browser.open("about:blank")
        self.page.browser.open(f"{origin or self.store.origin}/")

    def visit(self, user, path):
        if ConsoleTest.user != user:
            self.open()
            self.page.log_in(self.store.keys[user])
            self.page.sees(user, "#account")
            ConsoleTest.user = user
        self.page.go(path)

    def local(self, name, content):
        path = self.folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        return path

    def assert_lacks(self, *controls):
        self.assertEqual(set(controls) & set(self.page.controls()), set())
