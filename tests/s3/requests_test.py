"""How requests are decoded, which newer options are honoured, and which fields errors carry."""
import hashlib
import hmac
import pathlib
import time
import zlib

from s3_kit import KEY, S3, SECRET, S3Test, b64, etag_of, quote, sha256, start_with_s3, xml

# isort: split
import harness

PAST, FUTURE = "Sat, 01 Jan 2000 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"
CUSTOMER_KEY = {"x-amz-server-side-encryption-customer-algorithm": "AES256",
                "x-amz-server-side-encryption-customer-key": b64(bytes(32)),
                "x-amz-server-side-encryption-customer-key-md5": b64(hashlib.md5(bytes(32)).digest())}


def crc32(data):
    return b64(zlib.crc32(data).to_bytes(4, "big"))


class Requests(S3Test):
    @classmethod
    def setUpClass(cls):
        cls.nodes = harness.Cluster(size=1, **{"s3-domain": "S3.test"})
        cls.addClassCleanup(cls.nodes.close)
        key = pathlib.Path(cls.nodes.folder, "disk-key")
        key.write_text(bytes(range(32)).hex())
        key.chmod(0o600)
        cls.nodes.nodes[0].flags["encryption-key-file"] = str(key)
        cls.port = start_with_s3(cls.nodes).nodes[0].s3_port

    def setUp(self):
        self.s3, self.stranger = S3(self.port), S3(self.port, key=None)
        self.bucket = "b" + sha256(self.id().encode())[:12]
        self.key = f"{self.bucket}/key"
        self.make_bucket(x_amz_acl="public-read")

    def send_v4(self, method, sent, signed, body=b""):
        """Sends the target `sent` with a signature for the canonical target `signed`."""
        self.s3.stamp()
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": sha256(body), "x-amz-date": self.s3.time}
        signature = self.s3.sign_request(method, signed, headers, sha256(body))
        headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={KEY}/{self.s3.scope}, "
                                    f"SignedHeaders={';'.join(headers)}, Signature={signature}")
        return self.s3.send(method, sent, headers, body)

    @staticmethod
    def presign_v2(method, resource, amz_headers=""):
        expires = int(time.time()) + 600
        text = f"{method}\n\n\n{expires}\n{amz_headers}{resource}"
        signature = b64(hmac.digest(SECRET.encode(), text.encode(), "sha1"))
        return f"AWSAccessKeyId={KEY}&Expires={expires}&Signature={quote(signature)}"

    def post_form(self, fields, **headers):
        begin = "--edge\r\nContent-Disposition: form-data; name="
        body = "".join(f'{begin}"{name}"\r\n\r\n{value}\r\n' for name, value in fields.items())
        body += f'{begin}"file"; filename="a"\r\n\r\ntext\r\n--edge--\r\n'
        return self.stranger.ask("POST", self.bucket, None, body, content_type="multipart/form-data; boundary=edge",
                                 **headers)

    # --- Decoding

    def test_a_plus_in_a_query_is_a_space_with_any_kind_of_signature(self):
        for key in ("my photos/1", "my+photos/2"):
            self.s3.put(f"{self.bucket}/{key}")
        for prefix, key in (("my photos/", "my photos/1"), ("my+photos/", "my+photos/2")):
            target, headers = self.s3.head_of("GET", self.bucket, {"prefix": prefix})
            for url, sent in ((target, headers), (target, {}), (self.s3.presign("GET", self.bucket, prefix=prefix), {}),
                              (f"{target}&{self.presign_v2('GET', f'/{self.bucket}')}", {})):
                answer = self.expect("200", self.s3.send("GET", url.replace("%20", "+"), sent))
                self.assertEqual(answer.all("Contents/Key"), [key], url)
        self.s3.put(self.key)
        signature = self.presign_v2("GET", f"/{self.key}?response-content-disposition=inline; a")
        answer = self.s3.send("GET", f"/{self.key}?response-content-disposition=inline%3B+a&{signature}")
        self.assertEqual(answer.headers["content-disposition"], "inline; a")

    def test_a_signature_decides_what_a_plus_in_a_path_is(self):
        path = f"/{self.bucket}/a"
        for signed, content in (("%20", b"space"), ("%2B", b"plus"), ("+", b"plus")):
            self.expect("200", self.send_v4("PUT", f"{path}+b", f"{path}{signed}b?", content))
        self.assertEqual([self.s3.get(f"{self.bucket}/{key}").body for key in ("a b", "a+b")], [b"space", b"plus"])
        self.s3.ok("DELETE", f"{self.bucket}/a+b")
        url = self.s3.presign("GET", f"{self.bucket}/a+b")
        self.expect("404 NoSuchKey", self.s3.send("GET", url.replace("%2B", "+")))

    def test_a_plus_in_a_link_or_copy_source_finds_either_key(self):
        def copied(source):
            self.s3.put(self.key, x_amz_copy_source=f"{self.bucket}/{source}")
            return self.s3.get(self.key).body
        for key in ("a b", "c+d", "e f", "e+f"):
            self.s3.put(f"{self.bucket}/{key}", key, x_amz_acl="public-read")
        names = ("a+b", "c+d", "e+f", "e%2Bf")
        self.assertEqual([self.stranger.send("GET", f"/{self.bucket}/{name}").body for name in names],
                         [b"a b", b"c+d", b"e+f", b"e+f"])
        self.assertEqual([copied(name) for name in names], [b"a b", b"c+d", b"e f", b"e+f"])
        self.s3.put(f"{self.bucket}/private key")
        self.expect("403 AccessDenied", self.stranger.send("GET", f"/{self.bucket}/private+key"))

    def test_reads_ignore_unknown_parameters_and_take_the_first_of_repeated_ones(self):
        self.s3.put(self.key, b"kept", x_amz_acl="public-read")
        for query in ("1712345678", "download", "v=", "a&b", "a=1&a=2", "=&&", "utm=%E9", "part=2"):
            self.assertEqual(self.stranger.send("GET", f"/{self.key}?{query}").body, b"kept", query)
            self.assertEqual(self.stranger.send("GET", f"/{self.bucket}?{query}").all("Contents/Key"), ["key"], query)
        self.assertEqual(self.s3.get(self.key, {"tagging": "", "fresh": ""}).all("TagSet"), [""])
        sent = f"/{self.bucket}?prefix=k&prefix=a"
        for signed in ("prefix=k", "prefix=a&prefix=k"):
            self.assertEqual(self.send_v4("GET", sent, f"/{self.bucket}?{signed}").all("Contents/Key"), ["key"])
        self.expect("403 SignatureDoesNotMatch", self.send_v4("GET", sent, f"/{self.bucket}?prefix=a"))

    def test_writes_refuse_parameters_that_would_narrow_them(self):
        self.s3.put(self.key, b"kept")
        self.expect("400 InvalidArgument", self.s3.ask("DELETE", self.key, {"partNumber": 1}))
        self.expect("400 InvalidArgument", self.s3.ask("DELETE", self.bucket, {"prefix": "a"}))
        self.expect("501 NotImplemented", self.s3.ask("DELETE", self.key, "futureSetting"))
        self.assertEqual(self.s3.get(self.key).body, b"kept")
        self.expect("204", self.s3.ask("DELETE", self.key, {"1712345678": "", "trace": "on"}))

    def test_hosts_ignore_letter_case_and_a_final_dot(self):
        self.s3.put(self.key, b"by host")
        for host in (f"{self.bucket.upper()}.S3.TEST", f"{self.bucket}.s3.test.:9000"):
            self.assertEqual(self.s3.get("key", host=host).body, b"by host")

    def test_x_amz_parameters_count_as_headers_in_any_letter_case(self):
        query = {"X-Amz-Meta-Camera": "a b", "X-Amz-Tagging": "k=v+w"}
        v2 = self.presign_v2("PUT", f"/{self.key}", "x-amz-meta-camera:a b\nx-amz-tagging:k=v+w\n")
        for target, headers in ((self.s3.presign("PUT", self.key, **query), {}),
                                (f"{S3.target(self.key, query)}&{v2}", {}), self.s3.head_of("PUT", self.key, query)):
            self.s3.put(self.key)
            self.expect("200", self.s3.send("PUT", target, headers))
            self.assertEqual(self.s3.get(self.key).headers["x-amz-meta-camera"], "a b")
            self.assertEqual(self.s3.get(self.key, "tagging").all("TagSet/Tag/Value"), ["v w"])
        for outcome, name, value in (("501 NotImplemented", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", "payroll"),
                                     ("403 AccessDenied", "X-Amz-Expected-Bucket-Owner", "111122223333"),
                                     ("400 BadDigest", "x-amz-checksum-crc32", crc32(b"other")),
                                     ("400 XAmzContentSHA256Mismatch", "X-Amz-Content-Sha256", sha256(b"other")),
                                     ("200", "x-amz-checksum-crc32", crc32(b"")),  # As SDKs presign it.
                                     ("200", "x-amz-sdk-checksum-algorithm", "CRC32")):
            self.expect(outcome, self.s3.send("PUT", self.s3.presign("PUT", self.key, **{name: value}), {}, b"text"))

    # --- Options

    def test_forms_and_batches_follow_the_rules_of_put_object(self):
        self.s3.ok("PUT", self.bucket, "acl", x_amz_acl="public-read-write")
        for outcome, name, value in (("501 NotImplemented", "X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id", "payroll"),
                                     ("501 NotImplemented", "x-amz-checksum-xxhash64", b64(bytes(8))),
                                     ("403 AccessDenied", "x-amz-expected-bucket-owner", "111122223333"),
                                     ("400 BadDigest", "x-amz-checksum-sha512", b64(bytes(64)))):
            self.expect(outcome, self.post_form({"key": "key", name: value}))
            self.expect(outcome, self.s3.batch(self.bucket, {"put": "key", "data": ""}, **{name.lower(): value}))
        self.expect("501 NotImplemented", self.post_form({"key": "key"}, x_amz_object_lock_legal_hold="ON"))
        self.assertEqual(self.s3.keys(self.bucket), [])
        self.expect("204", self.post_form({"key": "a+b", "X-Amz-Meta-A": "1+2"}))
        self.assertEqual(self.s3.get(f"{self.bucket}/a+b").headers["x-amz-meta-a"], "1+2")

    def test_headers_that_ask_for_nothing_more_are_accepted(self):
        usual = {"x-amz-user-agent": "sdk", "x-amz-api-version": "2006-03-01", "x-amz-request-payer": "requester",
                 "x-amz-expected-bucket-owner": "sandstore", "x-amz-acl": "private", "x-amz-storage-class": "STANDARD",
                 "x-amz-server-side-encryption-bucket-key-enabled": "false"}
        self.s3.put(self.key, **usual)
        self.s3.get(self.key, x_amz_unknown="1", **usual)
        self.s3.ok("DELETE", self.key, "tagging", **usual)
        self.s3.ok("DELETE", self.key, x_amz_meta_a="b", **usual)

    def test_sha512_and_md5_checksums_are_verified_stored_and_combined(self):
        for name in ("sha512", "md5"):
            header, digest = f"x-amz-checksum-{name}", hashlib.new(name, b"text").digest()
            self.s3.put(self.key, b"text", **{header: b64(digest)})
            self.assertEqual(self.s3.get(self.key, x_amz_checksum_mode="ENABLED").headers[header], b64(digest))
            upload = self.s3.begin_upload(self.key, [b"text"], x_amz_checksum_algorithm=name.upper())
            self.assertEqual(self.s3.complete(self.key, *upload).one(f"Checksum{name.upper()}"),
                             b64(hashlib.new(name, digest).digest()) + "-1")

    def test_completion_verifies_part_checksums_of_an_upload_without_an_algorithm(self):
        upload, _ = self.s3.begin_upload(self.key)
        self.s3.ok("PUT", self.key, {"uploadId": upload, "partNumber": 1}, b"text", x_amz_checksum_crc32=crc32(b"text"))
        for outcome, content in (("400 InvalidPart", b"other"), ("200", b"text")):
            part = {"PartNumber": 1, "ETag": etag_of(b"text"), "ChecksumCRC32": crc32(content)}
            self.expect(outcome, self.s3.complete(self.key, upload, part))

    def test_later_requests_of_an_upload_may_repeat_its_settings_but_not_add_any(self):
        upload, parts = self.s3.begin_upload(self.key, [b"text"], x_amz_tagging="a=b")
        for headers in ({"x-amz-object-lock-legal-hold": "ON"}, {"x-amz-tagging": "c=d"}, CUSTOMER_KEY):
            self.expect("400 InvalidRequest", self.s3.complete(self.key, upload, parts, **headers))
            self.expect("400 InvalidRequest",
                        self.s3.ask("PUT", self.key, {"uploadId": upload, "partNumber": 2}, **headers))
        self.expect("200", self.s3.complete(self.key, upload, parts, x_amz_tagging="a=b", x_amz_acl="private"))

    def test_a_new_bucket_keeps_its_tags(self):
        def create(value):
            document = xml(CreateBucketConfiguration={"Tags": {"Tag": {"Key": "team", "Value": value}}})
            return self.s3.ask("PUT", "tagged", None, document).outcome()
        self.assertEqual([create("data"), create("data"), create("web")], ["200", "200", "409 BucketAlreadyOwnedByYou"])
        self.assertEqual(self.s3.get("tagged", "tagging").all("TagSet/Tag/*"), ["team", "data"])

    def test_lifecycle_returns_the_transition_minimum_that_was_put(self):
        name = "x-amz-transition-default-minimum-object-size"
        rules = xml(LifecycleConfiguration={"Rule": {"Status": "Enabled", "Expiration": {"Days": 9}}})
        for sent, expected in (("varies_by_storage_class",) * 2, (None, "all_storage_classes_128K")):
            self.assertEqual(self.s3.ok("PUT", self.bucket, "lifecycle", rules, **{name: sent}).headers[name], expected)
            self.assertEqual(self.s3.get(self.bucket, "lifecycle").headers[name], expected)

    def test_a_bucket_can_block_new_objects_with_customer_keys(self):
        self.s3.put(self.key, b"earlier", **CUSTOMER_KEY)
        self.s3.ok("PUT", self.bucket, "encryption", xml(ServerSideEncryptionConfiguration={"Rule": {
            "BlockedEncryptionTypes": {"EncryptionType": "SSE-C"}}}))
        self.expect("403 AccessDenied", self.s3.ask("PUT", self.key, **CUSTOMER_KEY))
        self.expect("403 AccessDenied", self.s3.ask("POST", self.key, "uploads", **CUSTOMER_KEY))
        self.assertEqual(self.s3.get(self.key, **CUSTOMER_KEY).body, b"earlier")

    # --- Errors

    def test_a_failed_condition_is_named(self):
        self.s3.put(self.key)
        copy = {"x-amz-copy-source": self.key, "x-amz-metadata-directive": "REPLACE"}
        for method, condition, value, more in (
                ("PUT", "If-None-Match", "*", {}), ("PUT", "If-Match", '"x"', {}), ("DELETE", "If-Match", '"x"', {}),
                ("GET", "If-Match", '"x"', {}), ("GET", "If-Unmodified-Since", PAST, {}),
                ("PUT", "If-None-Match", "*", copy), ("PUT", "x-amz-copy-source-If-Match", '"x"', copy),
                ("PUT", "x-amz-copy-source-If-None-Match", "*", copy),
                ("PUT", "x-amz-copy-source-If-Modified-Since", FUTURE, copy)):
            answer = self.s3.ask(method, self.key, **{condition.lower(): value}, **more)
            self.assertEqual((answer.status, answer.all("Condition")), (412, [condition]))
        answer = self.s3.complete(self.key, *self.s3.begin_upload(self.key, [b""]), if_none_match="*")
        self.assertEqual(answer.all("Condition"), ["If-None-Match"])

    def test_errors_name_what_they_are_about(self):
        ask, missing = self.s3.ask, "00000000000000ff"
        self.s3.put(self.key, b"a")
        upload, parts = self.s3.begin_upload(self.key, [b"a", b"b"])
        for answer, fields in (
                (ask("GET", self.key, {"versionId": missing}), {"Code": "NoSuchVersion", "VersionId": missing}),
                (ask("GET", self.key, {"uploadId": missing}), {"Code": "NoSuchUpload", "UploadId": missing}),
                (ask("GET", self.key, range="bytes=5-"), {"RangeRequested": "bytes=5-", "ActualObjectSize": "1"}),
                (ask("GET", self.bucket, {"max-keys": "<"}), {"ArgumentName": "max-keys", "ArgumentValue": "<"}),
                (ask("DELETE", self.key, "acl"), {"Method": "DELETE", "ResourceType": "OBJECT"}),
                (ask("PUT", self.key, x_amz_mfa="1"), {"Code": "NotImplemented", "Header": "x-amz-mfa"}),
                (ask("PUT", self.key, x_amz_copy_source=f"{self.bucket}/a%20b"), {"Code": "NoSuchKey", "Key": "a b"}),
                (ask("PUT", self.key, x_amz_copy_source="other/a"), {"Code": "NoSuchBucket", "BucketName": "other"}),
                (self.s3.complete(self.key, upload, parts), {"PartNumber": "1", "MinSizeAllowed": "5242880"}),
                (self.s3.complete(self.key, upload, {"PartNumber": 3, "ETag": "a"}),
                 {"Code": "InvalidPart", "PartNumber": "3", "UploadId": upload}),
                (S3(self.port, key="nobody").ask("GET", self.key), {"AWSAccessKeyId": "nobody"})):
            self.assertEqual({name: answer.one(name) for name in fields}, fields, answer.body)
        self.s3.put("private")
        self.assertEqual(self.expect("403", self.stranger.ask("HEAD", "private")).headers["x-amz-bucket-region"],
                         "us-east-1")


if __name__ == "__main__":
    harness.main()
