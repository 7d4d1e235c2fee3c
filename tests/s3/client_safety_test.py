"""sandstore s3 and sandstore migrate against a mock service with poor ETags, throttling and concurrent changes."""
import hashlib
import http.server
import itertools
import os
import pathlib
import tempfile
import threading
import time
import unittest
import urllib.parse

from s3_kit import MIB, etag_of, xml

# isort: split
import harness

ETAGS = {
    "md5": etag_of,
    "missing": lambda data: None,
    "weak": lambda data: f'W/"{len(data):032}"',
    "size": lambda data: f'"{len(data):x}-5e0be100"',
    "zeros": lambda data: f'"{0:032}-1"',
    "multipart": lambda data: f'"{hashlib.md5(hashlib.md5(data).digest()).hexdigest()}-1"',
}


class Handler(http.server.BaseHTTPRequestHandler):
    """Every object has the same time in the future, and If-Match is ignored unless it is weak or empty."""

    def log_message(self, *_):
        pass

    def reply(self, status=200, body=b"", **headers):
        body = body.encode() if isinstance(body, str) else body
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **headers}.items():
            if value is not None:
                self.send_header(name.replace("_", "-"), str(value))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def serve(self):
        url = urllib.parse.urlsplit(self.path)
        self.key = urllib.parse.unquote(url.path[1:])
        self.query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.requests.append((self.command, self.key, self.query, time.monotonic()))
        if self.server.intercept(self):
            return
        if not self.headers.get("If-Match", '"').startswith('"'):
            self.reply(412)
        elif "/" not in self.key:
            self.serve_bucket()
        elif "uploads" in self.query or "uploadId" in self.query:
            self.serve_upload()
        else:
            self.serve_object()

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def serve_bucket(self):
        if "uploads" in self.query:
            uploads = [{"Key": "key", "UploadId": upload} for upload in self.server.uploads]
            return self.reply(body=xml(ListMultipartUploadsResult={"Upload": uploads}))
        if "versions" in self.query:
            return self.reply(body=xml(ListVersionsResult={"Version": {"Key": "noncurrent"}}))
        if self.command == "DELETE":
            return self.reply(409, xml(Error={"Code": "BucketNotEmpty"}))
        listed = [{"Key": key.partition("/")[2], "Size": len(data), "LastModified": "2099-01-01T00:00:00.000Z",
                   "ETag": self.server.etag(data) or []}
                  for key, data in self.server.objects.items() if key.startswith(f"{self.key}/")]
        return self.reply(body=xml(ListBucketResult={"Contents": listed}))

    def serve_upload(self):
        uploads = self.server.uploads
        if "uploads" in self.query:
            upload = f"upload-{len(self.server.requests)}"
            uploads[upload] = {}
            return self.reply(body=xml(InitiateMultipartUploadResult={"UploadId": upload}))
        if self.command == "PUT":
            uploads.get(self.query["uploadId"], {})[self.query["partNumber"]] = self.body
            return self.reply(ETag=etag_of(self.body))
        parts = uploads.pop(self.query["uploadId"])
        if self.command == "DELETE":
            return self.reply(204)
        self.server.objects[self.key] = self.server.stored(b"".join(part for _, part in sorted(parts.items())))
        return self.reply(body=xml(CompleteMultipartUploadResult={"Key": self.key}))

    def serve_object(self):
        objects = self.server.objects
        if self.command == "PUT":
            objects[self.key] = self.server.stored(self.body)
            return self.reply(ETag=self.server.etag(objects[self.key]))
        if self.key not in objects:
            return self.reply(404)
        if self.command == "DELETE":
            del objects[self.key]
            return self.reply(204)
        data = objects[self.key]
        first, last = map(int, self.headers.get("Range", f"bytes=0-{len(data)}")[6:].split("-"))
        return self.reply(body=data[first:last + 1], ETag=self.server.etag(data),
                          Last_Modified="Thu, 01 Jan 2099 00:00:00 GMT")


class Service(http.server.ThreadingHTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.objects, self.uploads, self.requests = {}, {}, []
        self.etag = etag_of
        self.stored = lambda data: data
        self.intercept = lambda request: False

    def handle_error(self, *_):
        """A client that was killed."""


class ClientSafety(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="sandstore-test-")))
        self.folder = self.home / "files"
        self.folder.mkdir()
        self.file = self.folder / "key"
        self.service = self.enterContext(Service())
        self.objects = self.service.objects
        threading.Thread(target=self.service.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(self.service.shutdown)
        self.environment = harness.clean_environment(
            XDG_STATE_HOME=str(self.home), AWS_ACCESS_KEY_ID="key", AWS_SECRET_ACCESS_KEY="secret",
            AWS_ENDPOINT_URL_S3=f"http://127.0.0.1:{self.service.server_port}")

    def sandstore(self, *words, status=0):
        done = harness.run([harness.SANDSTORE, *map(str, words)], env=self.environment)
        self.assertEqual(done.returncode, status, done.stderr.decode())
        return (done.stdout + done.stderr).decode()

    def each_etag(self):
        for name, self.service.etag in ETAGS.items():
            self.objects.clear()
            yield self.subTest(etag=name)

    def rewrite_unnoticed(self, content):
        before = self.file.stat()
        while self.file.stat().st_ctime_ns == before.st_ctime_ns:
            self.file.write_bytes(content)
            os.utime(self.file, ns=(before.st_atime_ns, before.st_mtime_ns))

    def test_sync_and_migrate_copy_exactly_what_differs_at_equal_size_and_time(self):
        for case in self.each_etag():
            with case:
                self.file.write_bytes(b"new")
                self.objects.update({"one/key": b"old", "two/key": b"old", "three/key": b"old"})
                self.sandstore("s3", "sync", self.folder, "s3://one")
                self.sandstore("s3", "sync", "s3://one", "s3://two")
                self.sandstore("migrate", "--from=s3://one", "--to=s3://three", "--overwrite")
                self.assertEqual(set(self.objects.values()), {b"new"})
                self.assertEqual(self.sandstore("s3", "sync", self.folder, "s3://one"), "")
                for content in b"1st", b"2nd":
                    self.objects["one/key"] = content
                    self.sandstore("s3", "sync", "s3://one", self.folder)
                    self.assertEqual(self.file.read_bytes(), content)

    def test_sync_reads_no_object_whose_etag_matches_and_no_file_if_it_trusts_times(self):
        self.file.write_bytes(b"abc")
        self.objects["one/key"] = b"abc"
        self.sandstore("s3", "sync", self.folder, "s3://one")
        self.file.write_bytes(b"xyz")
        self.sandstore("s3", "sync", "--trust-times", self.folder, "s3://one")
        self.assertEqual({request[:2] for request in self.service.requests}, {("GET", "one")})

    def test_mv_deletes_only_a_source_whose_copy_is_intact(self):
        for case in self.each_etag():
            with case:
                self.file.write_bytes(b"good")
                self.objects["one/source"] = b"good"
                self.service.stored = bytes.upper
                for source in self.file, "s3://one/source":
                    self.assertIn("not deleted", self.sandstore("s3", "mv", source, "s3://two/key", status=1))
                self.service.stored = bytes
                self.sandstore("s3", "mv", self.file, "s3://two/key")
                self.sandstore("s3", "mv", "s3://one/source", "s3://two/key")
                self.assertFalse(self.file.exists())
                self.sandstore("s3", "mv", "s3://two/key", self.file)
                self.assertEqual((self.objects, self.file.read_bytes()), ({}, b"good"))

    def test_a_source_that_changes_during_the_transfer_is_kept_and_reported(self):
        def change_sources(request):
            if request.command == "PUT":
                self.objects["one/source"] = b"new"
                self.rewrite_unnoticed(b"new")

        self.service.intercept = change_sources
        for case in self.each_etag():
            with case:
                for verb, source in ("mv", self.file), ("cp", self.file), ("mv", "s3://one/source"):
                    self.file.write_bytes(b"old")
                    self.objects["one/source"] = b"old"
                    self.sandstore("s3", verb, source, "s3://two/key", status=1)
                    self.assertEqual((self.file.read_bytes(), self.objects["one/source"]), (b"new", b"new"))

    def test_sync_does_not_delete_what_has_changed_since_it_was_listed(self):
        def write_file(request):
            if request.key == "one/other":
                self.file.write_bytes(b"just written")

        self.service.intercept = write_file
        self.objects["one/key"] = b"old"
        (self.folder / "other").write_bytes(b"1")
        self.assertIn("appeared", self.sandstore("s3", "sync", "--delete", self.folder, "s3://one", status=1))
        self.assertEqual(self.objects.pop("one/key"), b"old")
        self.file.write_bytes(b"old")
        self.objects["one/other"] = b"22"
        self.assertIn("changed", self.sandstore("s3", "sync", "--delete", "s3://one", self.folder, status=1))
        self.assertEqual(self.file.read_bytes(), b"just written")

    def test_mv_keeps_a_file_that_is_open_for_writing(self):
        with self.file.open("wb", buffering=0) as writer:
            writer.write(b"first half")
            self.assertIn("open for writing", self.sandstore("s3", "mv", self.file, "s3://one/key", status=1))
        self.assertEqual((self.file.exists(), self.objects), (True, {}))

    def test_sync_accepts_a_listing_in_any_order(self):
        self.objects.update({f"one/{name}": b"x" for name in ("z", "a/b", "a.b", "m", "a/a")})
        self.sandstore("s3", "sync", "s3://one", self.folder)
        self.assertEqual(self.sandstore("s3", "sync", "--delete", "s3://one", self.folder), "")
        self.assertEqual(self.sandstore("s3", "sync", "--delete", self.folder, "s3://one"), "")

    def test_slow_down_is_retried_with_jitter_after_the_time_that_it_names(self):
        for number in range(8):
            (self.folder / str(number)).write_bytes(b"x")
        refused, rounds = set(), itertools.count()

        def throttle(request):
            if request.command != "PUT" or request.key in refused:
                return False
            refused.add(request.key)
            request.reply(503, xml(Error={"Code": "SlowDown"}), Retry_After=1)
            return True

        def pauses_differ():
            """If the whole client is held up, all its retries become due together, and another round has to tell."""
            prefix = f"one/{next(rounds)}"
            self.sandstore("s3", "sync", self.folder, f"s3://{prefix}")
            times = [[request[3] for request in self.service.requests if request[1] == f"{prefix}/{number}"]
                     for number in range(8)]
            pauses = [second - first for first, second in times]
            self.assertGreaterEqual(min(pauses), 1)
            return max(pauses) - min(pauses) > 0.03

        self.service.intercept = throttle
        harness.wait_until("the pauses differ", pauses_differ)

    def test_an_error_after_an_early_200_is_retried_only_if_it_is_transient(self):
        self.file.write_bytes(bytes(8 * MIB + 1))
        endings = ["", xml(Error={"Code": "SlowDown"}), xml(Error={"Code": "InvalidPart"})]

        def fail_late(request):
            if request.command == "POST" and "uploadId" in request.query:
                request.reply(body=f'<?xml version="1.0"?>\n  {endings.pop(0)}')
                return True
            return False

        self.service.intercept = fail_late
        self.assertIn("InvalidPart", self.sandstore("s3", "mv", self.file, "s3://one/key", status=1))
        self.assertEqual((self.file.exists(), self.service.uploads), (True, {}))

    def test_only_uploads_of_its_own_dead_processes_are_aborted(self):
        self.objects["one/key"] = bytes(8 * MIB + 1)
        self.service.uploads["foreign"] = {}
        stalled, released = threading.Event(), threading.Event()
        self.addCleanup(released.set)

        def stall_first_completion(request):
            if request.command == "POST" and "uploadId" in request.query and not stalled.is_set():
                stalled.set()
                return released.wait()
            return False

        self.service.intercept = stall_first_completion
        migrate = ["migrate", "--from=s3://one", "--to=s3://two"]
        with harness.spawn([harness.SANDSTORE, *migrate], env=self.environment) as first:
            try:
                self.assertTrue(stalled.wait(harness.PATIENCE_S))
                self.sandstore(*migrate)
                self.assertEqual(len(self.service.uploads), 2)
            finally:
                first.kill()
        del self.objects["two/key"]
        self.sandstore(*migrate)
        self.sandstore("s3", "rb", "--force", "s3://two", status=1)
        self.assertEqual(list(self.service.uploads), ["foreign"])


if __name__ == "__main__":
    harness.main()
