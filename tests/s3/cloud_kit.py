"""A stand-in on loopback for another S3 service, to which a test adds the rules of a cloud."""
import email.utils
import hashlib
import html
import http.server
import os
import re
import threading
import time
import urllib.parse

HANG_UP = (0, {}, b"")


class Server:
    """Calls answer(request) for (status, headers, body). HANG_UP closes the connection without a response."""

    def __init__(self, answer, tls=None):
        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def serve(self):
                self.body = self.rfile.read(int(self.headers.get("content-length", 0)))
                status, headers, body = answer(self)
                if status == 0:
                    self.close_connection = True
                    return
                self.send_response(status)
                for name, value in {"Content-Length": len(body), **headers}.items():
                    self.send_header(name, str(value))
                self.end_headers()
                if self.command != "HEAD":
                    self.wfile.write(body)

            do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

            def log_message(self, *_):
                pass

        class Listener(http.server.ThreadingHTTPServer):
            request_queue_size = 128

            def handle_error(self, *_):
                pass

        self.listener = Listener(("127.0.0.1", 0), Handler)
        if tls:
            self.listener.socket = tls.wrap_socket(self.listener.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.listener.server_port}"
        threading.Thread(target=self.listener.serve_forever, args=(0.01,), daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.listener.shutdown()
        self.listener.server_close()


def _xml(root, inside):
    return f'<?xml version="1.0" encoding="UTF-8"?>\n<{root}>{inside}</{root}>'.encode()


def refusal(status, code, message, more="", headers=None):
    return status, headers or {}, _xml("Error", f"<Code>{code}</Code><Message>{message}</Message>{more}")


def _etag(content):
    return f'"{hashlib.md5(content).hexdigest()}"'


class OtherS3(Server):
    """One bucket in memory, of any name. It checks no signature. `rule(request)` may answer first."""

    def __init__(self, rule=lambda request: None, tls=None):
        self.rule, self.objects, self.uploads, self.requests, self.page = rule, {}, {}, [], 1000
        super().__init__(self._answer, tls)

    def _answer(self, request):
        target = urllib.parse.urlsplit(request.path)
        request.key = urllib.parse.unquote(target.path[1:].partition("/")[2])
        request.query = dict(urllib.parse.parse_qsl(target.query, keep_blank_values=True))
        self.requests.append((request.command, request.key))
        return self.rule(request) or self.carry_out(request)

    def carry_out(self, request):
        method, key, query = request.command, request.key, request.query
        if not key:
            if "delete" in query:
                for name in re.findall("<Key>([^<]*)</Key>", request.body.decode()):
                    self.objects.pop(html.unescape(name), None)
                return 200, {}, _xml("DeleteResult", "")
            return self._list(query) if method == "GET" else (200, {}, b"")
        if "uploads" in query or "uploadId" in query:
            return self._multipart(request)
        if method == "PUT":
            self.objects[key] = request.body, time.time()
            return 200, {"ETag": _etag(request.body)}, b""
        if method == "DELETE":
            self.objects.pop(key, None)
            return 204, {}, b""
        if key not in self.objects:
            return refusal(404, "NoSuchKey", "There is no such key.")
        content, written = self.objects[key]
        headers = {"Last-Modified": email.utils.formatdate(written, usegmt=True)}
        if not (wanted := re.fullmatch(r"bytes=(\d*)-(\d*)", request.headers.get("range", ""))):
            return 200, headers, content
        first = int(wanted[1]) if wanted[1] else max(0, len(content) - int(wanted[2]))
        part = content[first:int(wanted[2]) + 1 if wanted[1] and wanted[2] else None]
        if not part:
            return refusal(416, "InvalidRange", "The range starts behind the object.")
        return 206, headers | {"Content-Range": f"bytes {first}-{first + len(part) - 1}/{len(content)}"}, part

    def _multipart(self, request):
        if "uploads" in request.query:
            self.uploads[number := os.urandom(8).hex()] = {}
            return 200, {}, _xml("InitiateMultipartUploadResult", f"<UploadId>{number}</UploadId>")
        if (number := request.query["uploadId"]) not in self.uploads:
            return refusal(404, "NoSuchUpload", "There is no such upload.")
        if request.command == "PUT":
            self.uploads[number][int(request.query["partNumber"])] = request.body
            return 200, {"ETag": _etag(request.body)}, b""
        content = b"".join(part for _, part in sorted(self.uploads.pop(number).items()))
        if request.command == "DELETE":
            return 204, {}, b""
        self.objects[request.key] = content, time.time()
        return 200, {}, _xml("CompleteMultipartUploadResult", f"<ETag>{_etag(content)}</ETag>")

    def _list(self, query):
        prefix, after = query.get("prefix", ""), query.get("continuation-token") or query.get("start-after", "")
        entries = {}
        for key, (content, written) in sorted(self.objects.copy().items()):
            if not key.startswith(prefix):
                continue
            if query.get("delimiter") and (end := key.find("/", len(prefix))) >= 0:
                entries[key[:end + 1]] = f"<CommonPrefixes><Prefix>{key[:end + 1]}</Prefix></CommonPrefixes>"
                continue
            stamp = time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(written))
            entries[key] = (f"<Contents><Key>{key}</Key><Size>{len(content)}</Size>"
                            f"<LastModified>{stamp}</LastModified></Contents>")
        names = [name for name in entries if name > after]
        page = names[:min(self.page, int(query.get("max-keys", 1000)))]
        token = f"<NextContinuationToken>{page[-1]}</NextContinuationToken>" if len(page) < len(names) else ""
        return 200, {}, _xml("ListBucketResult", "".join(entries[name] for name in page) + token
                             + f"<IsTruncated>{'true' if token else 'false'}</IsTruncated>")
