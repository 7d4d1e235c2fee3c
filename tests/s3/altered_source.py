"""An S3 server on loopback that serves the objects of another one, but with the manners of Garage."""
import collections
import http.server
import threading
import urllib.parse

from s3_kit import S3, xml

NOT_IMPLEMENTED = xml(Error={"Code": "NotImplemented", "Message": "Unimplemented action"})
# It has no owner, and names the key that asks.
BUCKET_ACL = xml(AccessControlPolicy={"AccessControlList": {"Grant": {
    "Grantee": {"ID": "GK1"}, "Permission": "FULL_CONTROL"}}})


class AlteredSource(http.server.ThreadingHTTPServer):
    """It has no versions, tags or object ACLs, and answers GetObjectAttributes with the object itself."""

    def __init__(self, port: int) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.behind, self.url = port, f"http://127.0.0.1:{self.server_port}"
        self.settings = {"acl": BUCKET_ACL}  # These replace the documents of every bucket.
        self.object_headers: dict[str, str] = {}  # These are added to every object.
        self.refused: collections.Counter[str] = collections.Counter()  # By subresource.
        self.object_bytes: list[int] = []  # Of each response.
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def close(self) -> None:
        self.shutdown()
        self.server_close()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: AlteredSource

    def respond(self, status: int, body: bytes, headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        for name, value in ({"content-length": str(len(body))} | (headers or {})).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        path = urllib.parse.unquote(url.path).strip("/")
        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        is_object = "/" in path
        for name in query:
            if name == "versions" or (is_object and name in ("tagging", "acl")):
                with self.server.lock:
                    self.server.refused[name] += 1
                return self.respond(501, NOT_IMPLEMENTED.encode())
            if not is_object and name in self.server.settings:
                return self.respond(200, self.server.settings[name].encode())
        query.pop("attributes", None)
        answer = S3(self.server.behind).ask(self.command, path, query, range=self.headers["range"])
        headers = {name.lower(): value for name, value in answer.headers.items()
                   if name.lower() not in ("server", "date", "transfer-encoding", "connection")}
        if is_object:
            headers |= self.server.object_headers
            self.server.object_bytes.append(len(answer.body))
        return self.respond(answer.status, answer.body, headers)

    def do_HEAD(self) -> None:
        self.do_GET()

    def log_message(self, *_: object) -> None:
        pass
