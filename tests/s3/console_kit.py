"""A client of the web console's REST calls that behaves like a browser, and checks responses against /openapi.json."""
import http.client
import json
import urllib.parse

import s3_kit  # noqa: F401 (it makes the harness importable)

# isort: split
from harness import PATIENCE_S

ISOLATION = {"X-Content-Type-Options": "nosniff", "Cross-Origin-Resource-Policy": "same-origin",
             "Content-Security-Policy": "sandbox; default-src 'none'; frame-ancestors 'none'",
             "Access-Control-Allow-Origin": None}


class Console:
    def __init__(self, node, api, tls=None):
        self.node, self.api, self.tls, self.session = node, api, tls, {"X-CSRF-Token": "none"}

    def log_in(self, key, secret):
        self.key, self.secret = key, secret
        token = self.call("POST /session", body={"access_key": key, "secret_key": secret})["csrf_token"]
        self.session = {"Cookie": self.headers["Set-Cookie"].split(";")[0], "X-CSRF-Token": token}
        return self

    def with_session(self, key, secret):
        """As log_in(), without the check against /openapi.json."""
        status, content = self.send("POST /session", {"access_key": key, "secret_key": secret})
        assert status == 200, content
        self.session = {"Cookie": self.headers["Set-Cookie"].split(";")[0],
                        "X-CSRF-Token": json.loads(content)["csrf_token"]}
        return self

    def connect(self):
        if self.tls:
            return http.client.HTTPSConnection("127.0.0.1", self.node.http_port, timeout=PATIENCE_S, context=self.tls)
        return http.client.HTTPConnection("127.0.0.1", self.node.http_port, timeout=PATIENCE_S)

    def send(self, line, body=None, headers=None, **query):
        """Returns the status and the body. The response's headers are then in self.headers."""
        method, target = line.split()
        if query:
            target += "?" + urllib.parse.urlencode({name.replace("__", "-"): value for name, value in query.items()})
        sent = {**self.session, **({"Content-Type": "application/json"} if isinstance(body, dict) else {})}
        connection = self.connect()
        try:
            connection.request(method, target, json.dumps(body) if isinstance(body, dict) else body,
                               {**sent, **(headers or {})})
            response = connection.getresponse()
            self.headers = response.headers
            return response.status, response.read()
        finally:
            connection.close()

    def call(self, line, wanted=200, body=None, headers=None, **query):
        """Returns parsed JSON, or bytes."""
        status, content = self.send(line, body, headers, **query)
        assert status == wanted, f"{line} {query}: {status} instead of {wanted}: {content[:500]}"
        method, path = line.split()
        if path.startswith("/api/"):
            assert {name: self.headers[name] for name in ISOLATION} == ISOLATION, f"{line}: {self.headers}"
            for credential in self.session.values() if "Cookie" in self.session else ():
                assert credential.split("=")[-1].encode() not in content + bytes(self.headers), line
        if content and self.headers.get_content_type() == "application/json":
            content = json.loads(content)
        if method != "HEAD":
            self.api.check(method, path, status, content)
        return content

    def begin_upload(self, target, length):
        """Returns a connection whose request is authorized and waits for its body."""
        connection = self.connect()
        connection.putrequest("PUT", target)
        for name, value in {**self.session, "Content-Length": length, "Expect": "100-continue"}.items():
            connection.putheader(name, value)
        connection.endheaders()
        head = b""
        while not head.endswith(b"\r\n\r\n") and (byte := connection.sock.recv(1)):
            head += byte
        assert head.startswith(b"HTTP/1.1 100"), head
        return connection
