"""Signatures, framings and HTTP itself, as honest and as hostile clients use them."""
import contextlib
import hmac
import json
import os
import re
import resource
import socket
import time
import zlib

from s3_kit import KEY, MIB, S3, SECRET, OnOneCluster, b64, blobs_of, sha256, wait_until

import harness

SIGNED = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
UNSIGNED = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"


class Signatures(OnOneCluster):
    def test_each_mismatch_has_its_own_error(self):
        for outcome, wrong in (("403 InvalidAccessKeyId", dict(key="nobody")), ("403 AccessDenied", dict(key=None)),
                               ("403 SignatureDoesNotMatch", dict(secret="another")),
                               ("403 RequestTimeTooSkewed", dict(ahead_s=1200)),
                               ("403 RequestTimeTooSkewed", dict(ahead_s=-1200)),
                               ("400 AuthorizationHeaderMalformed", dict(region="eu-west-1"))):
            self.assertIsNone(self.expect(outcome, S3(self.s3.port, **wrong).ask("PUT", self.key)).one("StringToSign"))
        self.expect("400 XAmzContentSHA256Mismatch", self.s3.ask("PUT", self.key, None, b"a", sha256(b"b")))
        self.expect("400 InvalidArgument", self.s3.ask("PUT", self.key, None, b"a", "STREAMING-SOMEHOW"))
        self.assertEqual(self.s3.keys(self.bucket), [])

    def test_a_presigned_url_is_good_for_one_thing_and_for_a_while(self):
        url = self.s3.presign("PUT", self.key, x_amz_meta_a="b")
        self.expect("200", self.s3.send("PUT", url, {}, b"presigned"))
        for outcome, method, target, headers in (
                ("403 SignatureDoesNotMatch", "DELETE", url, {}),
                ("403 SignatureDoesNotMatch", "PUT", url + "&acl", {}),
                ("403 AccessDenied", "PUT", url, {"x-amz-copy-source": self.key}),
                ("403 AccessDenied", "PUT", url, {"x-amz-content-sha256": UNSIGNED}),
                ("400 InvalidArgument", "PUT", url, self.s3.head_of("PUT", self.key)[1]),
                ("403 AccessDenied", "PUT", S3(self.s3.port, ahead_s=-90).presign("PUT", self.key), {}),
                ("400 AuthorizationQueryParametersError", "PUT", self.s3.presign("PUT", self.key, 604801), {})):
            self.expect(outcome, self.s3.send(method, target, headers))
        found = self.other.send("GET", self.other.presign("GET", self.key))
        self.assertEqual((found.body, found.headers["x-amz-meta-a"]), (b"presigned", "b"))

    def test_version_2_presigns_as_boto3_does(self):
        self.s3.put(self.key)
        for outcome, lasts, more in (("200", 600, ""), ("403 AccessDenied", -5, ""),
                                     ("403 SignatureDoesNotMatch", 600, "&retention")):
            expires = int(time.time()) + lasts
            signature = b64(hmac.digest(SECRET.encode(), f"GET\n\n\n{expires}\n/{self.key}".encode(), "sha1"))
            target = S3.target(self.key, {"AWSAccessKeyId": KEY, "Expires": expires, "Signature": signature})
            self.expect(outcome, self.s3.send("GET", target + more))

    def put_chunks(self, how, spoil=lambda body: body, more=0):
        def signature(kind, *hashes):
            return s3.sign("\n".join([f"AWS4-HMAC-SHA256-{kind}", s3.time, s3.scope, s3.signature, *hashes]))
        s3, chunks = self.s3, [b"a" * 300_000, b"end", b""]
        trailer = "x-amz-checksum-crc32" if how.endswith("TRAILER") else None
        head = s3.head_of("PUT", self.key, None, how, content_encoding="aws-chunked,gzip", x_amz_trailer=trailer,
                          x_amz_decoded_content_length=300_003 + more)
        body = ""
        for chunk in chunks:
            proof = "" if how == UNSIGNED else ";chunk-signature=" + signature("PAYLOAD", sha256(b""), sha256(chunk))
            body += f"{len(chunk):x}{proof}\r\n" + (chunk.decode() + "\r\n" if chunk else "")
        if trailer:
            line = f"{trailer}:{b64(zlib.crc32(b''.join(chunks)).to_bytes(4, 'big'))}"
            body += line + "\r\n"
            if how != UNSIGNED:
                body += "x-amz-trailer-signature:" + signature("TRAILER", sha256(line.encode() + b"\n")) + "\r\n"
        return s3.send("PUT", *head, iter([spoil(body + "\r\n").encode()]))  # In chunks of HTTP's, too.

    def test_chunks_and_trailers_are_checked_and_their_framing_is_not_stored(self):
        for how in (SIGNED, SIGNED + "-TRAILER", UNSIGNED):
            self.expect("400 BadDigest" if how == UNSIGNED else "403 SignatureDoesNotMatch",
                        self.put_chunks(how, lambda body: body.replace("end", "END")))
            self.expect("400 IncompleteBody", self.put_chunks(how, lambda body: body[:body.index("end") + 5]))
            for more in (-1, 1):
                self.expect("400 IncompleteBody", self.put_chunks(how, more=more))
            if how != SIGNED:
                self.expect("400 MalformedTrailerError", self.put_chunks(how, lambda body: body.split("x-amz")[0]))
            self.expect("404", self.other.ask("HEAD", self.key))
            self.expect("200", self.put_chunks(how))
            found = self.other.get(self.key)
            self.assertEqual((found.body[299_999:], found.headers["content-encoding"]), (b"aend", "gzip"))
            self.s3.ok("DELETE", self.key)
        self.expect("403 SignatureDoesNotMatch", self.put_chunks(SIGNED + "-TRAILER", lambda body: body[:-5] + "\r\n"))

    def post(self, content, until="2100-01-01T00:00:00Z", **changed):
        self.s3.stamp()
        fields = {"x-amz-algorithm": "AWS4-HMAC-SHA256", "x-amz-credential": f"{KEY}/{self.s3.scope}",
                  "x-amz-date": self.s3.time, "success_action_status": "201", "Content-Type": "a/b"}
        policy = b64(json.dumps({"expiration": until, "conditions": [
            {"bucket": self.bucket}, ["starts-with", "$key", "up/"], ["content-length-range", 2, MIB],
            *({name: value} for name, value in fields.items())]}).encode())
        fields.update({"key": "up/${filename}", "policy": policy, "x-amz-signature": self.s3.sign(policy), **changed})
        begin = "--edge\r\nContent-Disposition: form-data; name="
        body = "".join(f'{begin}"{name}"\r\n\r\n{value}\r\n' for name, value in fields.items())
        body += f'{begin}"file"; filename="a;b"\r\n\r\n{content}\r\n--edge--\r\n'
        return self.stranger.ask("POST", self.bucket, None, body, content_type="multipart/form-data; boundary=edge")

    def test_a_form_is_held_to_its_policy(self):
        for wrong in (dict(key="elsewhere"), dict(acl="public-read"), dict(until="2000-01-01T00:00:00Z")):
            self.expect("403 AccessDenied", self.post("text", **wrong))
        self.expect("403 SignatureDoesNotMatch", self.post("text", policy=b64(b"{}")))
        self.expect("400 EntityTooSmall", self.post("a"))
        self.expect("400 EntityTooLarge", self.post("a" * (MIB + 1)))
        self.assertEqual(self.s3.keys(self.bucket), [])
        content = "\r\n--edg" * 100_000
        self.assertEqual(self.expect("201", self.post(content)).one("Key"), "up/a;b")
        found = self.s3.get(f"{self.bucket}/up/a;b")
        self.assertEqual((found.body.decode() == content, found.headers["content-type"]), (True, "a/b"))


class Http(OnOneCluster):
    def statuses(self, request):
        with self.s3.connect() as raw, raw.makefile("rb") as answers:
            raw.sendall(request)
            raw.shutdown(socket.SHUT_WR)
            return [int(code) for code in re.findall(rb"HTTP/1.1 (\d+)", answers.read())]

    def test_pipelined_requests_are_answered_in_order(self):
        head = self.s3.raw_head
        round_trip = (head("PUT", self.key, content_length=1) + b"a" + head("GET", self.key) +
                      head("DELETE", self.key) + head("HEAD", self.key))
        self.assertEqual(self.statuses(round_trip * 20), [200, 200, 204, 404] * 20)

    def test_continue_comes_only_after_the_signature_and_the_rights(self):
        for client, status in ((self.s3, b"100"), (self.stranger, b"403")):
            with client.connect() as raw:
                raw.sendall(client.raw_head("PUT", self.key, content_length=5, expect="100-continue"))
                self.assertEqual(raw.recv(100).split()[1], status)

    def test_what_could_be_read_in_two_ways_is_refused(self):
        smuggled = self.s3.raw_head("PUT", self.key, content_length=0)
        for status, request in (
                (403, self.stranger.raw_head("PUT", self.key, content_length=len(smuggled)) + smuggled),
                (400, self.s3.raw_head("PUT", self.key, content_length=0, transfer_encoding="chunked") + smuggled),
                (400, self.s3.raw_head("PUT", self.key, transfer_encoding="gzip") + smuggled),
                (400, b"PUT / HTTP/1.1\r\nContent-Length: 0\r\nContent-Length: 5\r\n\r\n" + smuggled),
                (400, self.s3.raw_head("PUT", self.key, content_length=(5 << 30) + 1)), (400, b"\x16\x03\x01"),
                (411, self.s3.raw_head("PUT", self.key)), (431, self.s3.raw_head("GET", "", a="b" * 100_000))):
            self.assertEqual(self.statuses(request), [status], request[:200])
        self.assertEqual(self.s3.keys(self.bucket), [])

    def test_a_client_that_dies_leaves_nothing_visible_and_nothing_behind(self):
        self.s3.put(self.key, b"before")
        with self.s3.connect() as raw:
            raw.sendall(self.s3.raw_head("PUT", self.key, content_length=20 * MIB) + os.urandom(10 * MIB))
            wait_until("some of it is stored", lambda: blobs_of(self.nodes, self.bucket))
        wait_until("it is reclaimed", lambda: not blobs_of(self.nodes, self.bucket))
        self.assertEqual(self.other.get(self.key).body, b"before")

    def test_two_thousand_connections_are_idle_and_five_hundred_busy(self):
        most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        if most < 6000:
            self.skipTest(f"needs the privilege to open 6000 files (the hard limit of `ulimit -n` is {most})")
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
        with contextlib.ExitStack() as open_ones:
            connections = [open_ones.enter_context(self.s3.connect()) for _ in range(2500)]
            for number, raw in enumerate(connections[::5]):
                raw.sendall(self.s3.raw_head("PUT", f"{self.key}-{number}", content_length=20_000) + b"a" * 20_000)
            self.assertEqual({raw.recv(12) for raw in connections[::5]}, {b"HTTP/1.1 200"})
        self.assertEqual(len(self.other.keys(self.bucket)), 500)


if __name__ == "__main__":
    harness.main()
