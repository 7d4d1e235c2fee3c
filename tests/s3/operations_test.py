"""What S3's operations answer. Whatever is written through one node is read through another."""
import hashlib
import json
import random
import time
import zlib

from s3_kit import MIB, OnOneCluster, b64, blobs_of, etag_of, quote, wait_until, xml

import harness

LONG = random.randbytes(9 * MIB + 1)
PART = LONG[:5 * MIB]
PAST, FUTURE = "Sat, 01 Jan 2000 00:00:00 GMT", "Fri, 01 Jan 2100 00:00:00 GMT"


def customer_key(key, prefix="x_amz_"):
    prefix += "server_side_encryption_customer_"
    return {prefix + "algorithm": "AES256", prefix + "key": b64(key),
            prefix + "key_md5": b64(hashlib.md5(key).digest())}


class Buckets(OnOneCluster):
    def test_are_made_listed_in_pages_and_deleted_when_empty(self):
        self.expect("200", self.other.ask("PUT", self.bucket))
        self.s3.put(f"{self.bucket}.b")
        page = self.other.get("", {"prefix": self.bucket, "max-buckets": 1})
        rest = self.other.get("", {"prefix": self.bucket, "continuation-token": page.one("ContinuationToken")})
        self.assertEqual([each.all("Buckets/Bucket/Name") for each in (page, rest)],
                         [[self.bucket], [f"{self.bucket}.b"]])
        self.assertEqual(self.other.ok("HEAD", self.bucket).headers["x-amz-bucket-region"], "us-east-1")
        self.assertEqual(self.other.get(self.bucket, "location").one("."), "")
        self.s3.put(self.key, PART)
        self.expect("409 BucketNotEmpty", self.other.ask("DELETE", self.bucket))
        self.s3.ok("DELETE", self.key)
        self.s3.begin_upload(self.key, [PART])
        self.expect("204", self.other.ask("DELETE", self.bucket))
        self.expect("404 NoSuchBucket", self.s3.ask("PUT", self.key))
        self.assertEqual(blobs_of(self.nodes, self.bucket), [])
        self.other.put(self.bucket)
        self.assertEqual(self.s3.keys(self.bucket), [])

    def test_names_follow_the_rules_of_dns(self):
        for name in ("ab", "a" * 64, "Upper", "a..b", "a.-b", "-ab", "10.0.0.1", "xn--a", "a-s3alias", "!turn"):
            self.expect("400 InvalidBucketName", self.s3.ask("PUT", name))
            self.expect("404 NoSuchBucket", self.s3.ask("GET", name))

    def test_a_host_may_name_the_bucket(self):
        self.s3.put("key", b"by host", host=f"{self.bucket}.s3.test:9000")
        self.assertEqual(self.other.get(self.key).body, b"by host")

    def test_what_is_not_implemented_is_never_taken_for_the_plain_operation(self):
        self.s3.put(self.key, b"kept")
        for method, path, name in (("DELETE", self.bucket, "analytics"), ("PUT", self.key, "somethingNew")):
            self.expect("501 NotImplemented", self.s3.ask(method, path, name))
        self.expect("405 MethodNotAllowed", self.s3.ask("DELETE", self.key, "acl"))
        self.expect("400 InvalidArgument", self.s3.ask("PUT", self.key, {"partNumber": 1}))
        self.expect("501 NotImplemented", self.s3.ask("PUT", self.key, x_amz_server_side_encryption="AES256"))
        self.assertEqual(self.s3.get(self.key, {"x-id": "GetObject"}).body, b"kept")

    def test_settings_are_checked_kept_and_deleted(self):
        for name, missing, document in (
                ("tagging", "NoSuchTagSet", xml(Tagging={"TagSet": {"Tag": {"Key": "a", "Value": "b"}}})),
                ("ownershipControls", "OwnershipControlsNotFoundError",
                 xml(OwnershipControls={"Rule": {"ObjectOwnership": "ObjectWriter"}}))):
            for bad in ("", "text", document[:-3], "<Other/>", '<!DOCTYPE a [<!ENTITY b "c">]>' + document):
                self.expect("400 MalformedXML", self.s3.ask("PUT", self.bucket, name, bad))
            self.s3.ok("PUT", self.bucket, name, document)
            self.assertEqual(self.other.get(self.bucket, name).body.decode(), document)
            self.s3.ok("DELETE", self.bucket, name)
            self.expect(f"404 {missing}", self.other.ask("GET", self.bucket, name))

    def test_cors_answers_preflights_and_marks_errors_too(self):
        self.s3.ok("PUT", self.bucket, "cors", xml(CORSConfiguration={"CORSRule": {
            "AllowedOrigin": "https://*.test", "AllowedMethod": ["GET", "PUT"], "AllowedHeader": "x-amz-*",
            "ExposeHeader": "ETag", "MaxAgeSeconds": 5}}))
        asked = dict(origin="https://a.test", access_control_request_method="PUT",
                     access_control_request_headers="X-Amz-Date")
        self.assertEqual(self.stranger.ok("OPTIONS", self.key, **asked).headers["access-control-max-age"], "5")
        for name in asked:
            self.expect("403 AccessForbidden", self.stranger.ask("OPTIONS", self.key, **{**asked, name: "DELETE"}))
        headers = self.other.ask("GET", self.key, origin="https://a.test").headers
        self.assertEqual([headers[f"access-control-{name}"] for name in ("allow-origin", "expose-headers")],
                         ["https://a.test", "ETag"])

    def test_policies_and_canned_acls_let_strangers_in_unless_that_is_blocked(self):
        def policy(resource):
            return json.dumps({"Version": "2012-10-17", "Statement": [
                {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{resource}",
                 "Condition": {"StringEquals": {"s3:ExistingObjectTag/open": "yes"}}}]})

        def seen():
            return [self.stranger.ask("GET", f"{self.key}-{name}").status for name in ("tag", "acl", "own", "none")]
        self.s3.put(f"{self.key}-tag", x_amz_tagging="open=yes")
        self.s3.put(f"{self.key}-acl", x_amz_acl="public-read")
        self.s3.put(f"{self.key}-own")
        self.assertEqual(seen(), [403, 200, 403, 403])
        self.expect("400 MalformedPolicy", self.s3.ask("PUT", self.bucket, "policy", policy("another/*")))
        self.s3.ok("PUT", self.bucket, "policy", policy(f"{self.bucket}/*"))
        self.assertEqual(seen(), [200, 200, 403, 403])
        self.assertEqual(self.s3.get(self.bucket, "policyStatus").one("IsPublic"), "true")
        self.s3.ok("PUT", f"{self.key}-own", "acl", self.s3.get(f"{self.key}-acl", "acl").body)
        self.assertEqual(seen(), [200, 200, 200, 403])
        self.s3.ok("PUT", self.bucket, "publicAccessBlock", xml(PublicAccessBlockConfiguration=dict.fromkeys(
            ("BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"), "true")))
        self.assertEqual(seen(), [403] * 4)
        self.expect("403 AccessDenied", self.s3.ask("PUT", self.key, x_amz_acl="public-read"))
        self.expect("403 AccessDenied", self.s3.ask("PUT", self.bucket, "policy", policy(f"{self.bucket}/*")))

    def test_conditions_of_policies_go_by_what_is_really_done(self):
        def statement(effect, action, **condition):
            return {"Effect": effect, "Principal": "*", "Action": action, "Condition": condition,
                    "Resource": f"arn:aws:s3:::{self.bucket}/*"}
        self.s3.ok("PUT", self.bucket, "policy", json.dumps({"Version": "2012-10-17", "Statement": [
            statement("Allow", "s3:*", StringEquals={"s3:prefix": "open/"}),
            statement("Deny", "s3:PutObject", StringNotEquals={"s3:x-amz-acl": "bucket-owner-read"}),
            statement("Deny", "s3:PutObject", StringEquals={"s3:x-amz-copy-source": self.key}),
            statement("Deny", "s3:*", NumericGreaterThan={"s3:object-lock-remaining-retention-days": 9})]}))
        acl = dict(x_amz_acl="bucket-owner-read")
        self.expect("200", self.s3.complete(self.key, *self.s3.begin_upload(self.key, [b"part"], **acl)))
        self.assertIsNone(self.s3.get(self.key).headers["x-amz-acl"])
        self.expect("403 AccessDenied", self.stranger.ask("GET", self.key, {"prefix": "open/"}))
        for headers in ({}, dict(acl, x_amz_copy_source=f"/{self.bucket}/%6bey"),
                        dict(acl, x_amz_object_lock_retain_until_date="2100-01-01T00:00:00Z",
                             x_amz_object_lock_remaining_retention_days=1)):
            self.expect("403 AccessDenied", self.s3.ask("PUT", f"{self.key}-2", **headers))


class Objects(OnOneCluster):
    def test_come_back_as_they_were_put_at_any_size(self):
        for size in (0, 1, 4096, 4097, 4 * MIB, len(LONG)):
            self.assertEqual(self.s3.put(self.key, LONG[:size]).headers["etag"], etag_of(LONG[:size]))
            self.assertTrue(self.other.get(self.key).body == LONG[:size], size)
            self.assertEqual(self.other.ok("HEAD", self.key).headers["content-length"], str(size))
        for _ in range(2):
            self.expect("204", self.s3.ask("DELETE", self.key))
            self.expect("404 NoSuchKey", self.other.ask("GET", self.key))
        wait_until("what was overwritten is reclaimed", lambda: not blobs_of(self.nodes, self.bucket))

    def test_keys_are_flat_bytes_in_their_order(self):
        keys = ["a", "a/", "a//b", "a/b", "/a", "..", "a/../b", "a-", "a0", "a b+c%2F?", "a\0", "a\0v", "a\1", "a\2",
                "\uff61", "\U00010000", "é", "e\u0301", "<&>\r\n", "k" * 1024]
        for key in keys:
            self.s3.put(f"{self.bucket}/{key}", key)
        self.assertEqual(self.other.keys(self.bucket, max_keys=3), sorted(keys))
        self.assertEqual([self.other.get(f"{self.bucket}/{key}").body.decode() for key in keys], keys)
        self.assertEqual(self.other.get(self.bucket, {"prefix": "<"}).all("Contents/Key"), ["<&>\r\n"])
        self.expect("400 KeyTooLongError", self.s3.ask("PUT", f"{self.bucket}/{'é' * 513}"))

    def test_metadata_is_kept_and_signed_requests_may_override_it(self):
        kept = {"content-type": "a/b", "cache-control": "no-cache", "content-disposition": "inline", "expires": "0",
                "content-encoding": "gzip", "x-amz-meta-a": "b  c", "x-amz-storage-class": "STANDARD_IA"}
        self.s3.put(self.key, x_amz_meta_u="ü", **kept)
        headers = self.other.ok("HEAD", self.key).headers
        self.assertEqual({name: headers[name] for name in kept}, kept)
        self.assertEqual(headers["x-amz-meta-u"], "=?UTF-8?B?w7w=?=")
        self.assertEqual(self.s3.get(self.key, {"response-content-type": "c/d"}).headers["content-type"], "c/d")
        self.expect("400 InvalidArgument", self.s3.ask("GET", self.key, {"response-expires": "a\r\nSet-Cookie: b"}))
        self.expect("400 MetadataTooLarge", self.s3.ask("PUT", self.key, x_amz_meta_a="b" * 2048))

    def test_ranges_are_cut_to_the_object_and_malformed_ones_ignored(self):
        for data in (LONG[:100], LONG):
            self.s3.put(self.key, data)
            for asked, part in (("0-0", data[:1]), ("7-", data[7:]), ("-9", data[-9:]), ("90-99999999", data[90:])):
                self.assertTrue(self.expect("206", self.other.get(self.key, range=f"bytes={asked}")).body == part)
            for asked in (f"{len(data)}-", "-0"):
                self.expect("416 InvalidRange", self.other.ask("GET", self.key, range=f"bytes={asked}"))
            for asked in ("5-1", "0-1,3-4", "a-", "-"):
                self.expect("200", self.other.ask("HEAD", self.key, range=f"bytes={asked}"))

    def test_conditions_of_reads_go_in_the_order_of_rfc_9110(self):
        etag = self.s3.put(self.key, b"a").headers["etag"]
        modified = self.s3.get(self.key).headers["last-modified"]
        for outcome, headers in (("412", dict(if_match='"x"')), ("304", dict(if_none_match=f'"x", W/{etag}')),
                                 ("412", dict(if_unmodified_since=PAST)), ("304", dict(if_modified_since=modified)),
                                 ("200", dict(if_match=etag, if_unmodified_since=PAST)),
                                 ("200", dict(if_none_match='"x"', if_modified_since=FUTURE))):
            self.expect(outcome, self.other.ask("HEAD", self.key, **headers))

    def test_writes_and_deletes_take_conditions(self):
        self.expect("404 NoSuchKey", self.s3.ask("PUT", self.key, if_match='"x"'))
        etag = self.s3.put(self.key, b"a", if_none_match="*").headers["etag"]
        self.expect("412 PreconditionFailed", self.other.ask("PUT", self.key, None, PART, if_none_match="*"))
        self.other.put(self.key, b"b", if_match=etag)
        for method in ("PUT", "DELETE"):
            self.expect("412 PreconditionFailed", self.s3.ask(method, self.key, if_match=etag))
        wait_until("what was refused is reclaimed", lambda: not blobs_of(self.nodes, self.bucket))

    def test_a_condition_is_evaluated_or_refused(self):
        etag = self.s3.put(self.key, b"a").headers["etag"]
        for method in ("GET", "PUT", "DELETE"):
            self.expect("412 PreconditionFailed", self.s3.ask(method, self.key, if_match=""))
        self.expect("412 PreconditionFailed", self.s3.ask("GET", self.key, {"tagging": ""}, if_match='"x"'))
        self.expect("200", self.s3.ask("GET", self.key, range="bytes=0-0", if_range=""))
        for method, path, query, headers in (
                ("PUT", self.key, None, dict(if_unmodified_since=PAST)),
                ("PUT", self.key, None, dict(x_amz_copy_source_if_match='"x"')),
                ("DELETE", self.key, None, dict(if_none_match=etag)),
                ("DELETE", self.key, None, dict(if_unmodified_since=PAST)),
                ("DELETE", self.key, None, dict(x_amz_if_match_size="7")),
                ("DELETE", self.key, {"tagging": ""}, dict(if_match='"x"')),
                ("POST", self.key, {"uploads": ""}, dict(if_none_match="*")),
                ("POST", self.bucket, {"batch": ""}, dict(if_match='"x"')),
                ("DELETE", self.bucket, None, dict(if_match='"x"'))):
            self.expect("501 NotImplemented", self.s3.ask(method, path, query, **headers))
        copy = f"{self.bucket}/copy"
        self.expect("412 PreconditionFailed",
                    self.s3.ask("PUT", copy, x_amz_copy_source=self.key, x_amz_copy_source_if_match=""))
        self.expect("400 InvalidArgument",
                    self.s3.ask("PUT", copy, x_amz_copy_source=self.key,
                                x_amz_copy_source_if_unmodified_since="yesterday"))
        self.expect("404 NoSuchKey", self.s3.ask("DELETE", copy, if_match="*"))
        self.expect("404 NoSuchKey",
                    self.s3.batch(self.bucket, {"delete": "key"}, {"delete": "copy", "if-match": etag}))
        self.assertEqual(self.s3.get(self.key).body, b"a")

    def test_five_checksums_and_md5_are_compared_and_given_back(self):
        data = b"123456789"
        self.assertEqual(self.s3.put(self.key, data).headers["x-amz-checksum-crc64nvme"], "rosUhgp5mIg=")
        for name, value in dict(crc32="cbf43926", crc32c="e3069283", crc64nvme="ae8b14860a799888",
                                sha1=hashlib.sha1(data).hexdigest(), sha256=hashlib.sha256(data).hexdigest()).items():
            header, value = f"x-amz-checksum-{name}", b64(bytes.fromhex(value))
            self.s3.put(self.key, data, **{header: value})
            self.expect("400 BadDigest", self.s3.ask("PUT", self.key, None, b"other", **{header: value}))
            self.expect("400 InvalidRequest", self.s3.ask("PUT", self.key, None, data, **{header: "AA=="}))
            self.assertEqual(self.other.get(self.key, x_amz_checksum_mode="ENABLED").headers[header], value)
        self.expect("400 BadDigest", self.s3.ask("PUT", self.key, content_md5=b64(bytes(16))))
        self.expect("400 InvalidDigest", self.s3.ask("PUT", self.key, content_md5="no"))

    def test_copies_keep_or_replace_metadata_and_tags(self):
        source = f"{self.bucket}/a b?"
        self.s3.put(source, LONG, x_amz_meta_a="1", x_amz_tagging="t=1")
        self.assertEqual(self.other.put(self.key, x_amz_copy_source=quote(source)).one("ETag"), etag_of(LONG))
        self.assertEqual(self.s3.ok("HEAD", self.key).headers["x-amz-meta-a"], "1")
        self.expect("400 InvalidRequest", self.s3.ask("PUT", self.key, x_amz_copy_source=self.key))
        self.s3.put(self.key, x_amz_copy_source=f"/{self.key}", x_amz_metadata_directive="REPLACE")
        found = self.other.get(self.key)
        self.assertEqual((found.body == LONG, found.headers["x-amz-meta-a"], found.headers["x-amz-tagging-count"]),
                         (True, None, "1"))
        self.expect("412 PreconditionFailed", self.s3.ask("PUT", source, x_amz_copy_source=self.key,
                                                          x_amz_copy_source_if_none_match=etag_of(LONG)))

    def test_tags_are_replaced_as_a_whole_and_bounded(self):
        self.s3.put(self.key, x_amz_tagging="b=1+2&a")
        self.assertEqual(self.other.get(self.key, "tagging").all("TagSet/Tag/*"), ["a", "", "b", "1 2"])
        for outcome, names in (("400 InvalidTag", "aa"), ("400 InvalidTag", range(11)), ("200", ["é" * 128])):
            document = xml(Tagging={"TagSet": {"Tag": [{"Key": name, "Value": ""} for name in names]}})
            self.expect(outcome, self.s3.ask("PUT", self.key, "tagging", document))
        self.expect("204", self.s3.ask("DELETE", self.key, "tagging"))
        self.assertEqual(self.other.get(self.key, "tagging").all("TagSet/Tag"), [])

    def test_a_thousand_are_deleted_at_once(self):
        for key in ("7", " ", "a"):
            self.s3.put(f"{self.bucket}/{key}")
        objects = [{"Key": key} for key in (" ", *range(999))]
        self.expect("400 MalformedXML", self.s3.delete_many(self.bucket, objects + [{"Key": "a"}]))
        self.expect("400 MalformedXML", self.s3.delete_many(self.bucket, {"Key": "a&#0;b"}))
        self.assertEqual(len(self.s3.delete_many(self.bucket, objects).all("Deleted")), 1000)
        quiet = self.s3.delete_many(self.bucket, [{"Key": "b"}, {"Key": "a", "ETag": "x"}], Quiet="true")
        self.assertEqual((quiet.all("*/Key"), quiet.one("Error/Code")), (["a"], "PreconditionFailed"))
        self.assertEqual(self.other.keys(self.bucket), ["a"])

    def test_listings_count_common_prefixes_and_know_when_they_end(self):
        for key in ("a", "b/1", "b/2", "b0", "c/1"):
            self.s3.put(f"{self.bucket}/{key}")
        page = self.other.get(self.bucket, {"delimiter": "/", "max-keys": 2})
        self.assertEqual((page.all("Contents/Key"), page.one("NextMarker")), (["a"], "b/"))
        page = self.other.get(self.bucket, {"delimiter": "/", "max-keys": 2, "marker": "b/"})
        self.assertEqual((page.all("*/Key"), page.all("*/Prefix"), page.one("IsTruncated")), (["b0"], ["c/"], "false"))
        self.assertEqual(self.other.keys(self.bucket, start_after="b/1", prefix="b"), ["b/2", "b0"])
        self.assertEqual(self.other.keys(self.bucket, max_keys=0), [])
        for bad in ({"max-keys": -1}, {"continuation-token": ""}, {"continuation-token": "0123456789"}):
            self.expect("400 InvalidArgument", self.other.ask("GET", self.bucket, {"list-type": 2, **bad}))

    def test_a_key_of_the_client_encrypts_objects_parts_and_copies(self):
        key, secret = customer_key(bytes(32)), b"nobody else is to read this"
        self.s3.put(self.key, secret, **key)
        self.assertNotEqual(self.nodes.cat(blobs_of(self.nodes, self.bucket)[0]), secret)
        self.expect("400 InvalidRequest", self.other.ask("GET", self.key))
        self.expect("403 AccessDenied", self.other.ask("GET", self.key, **customer_key(b"x" * 32)))
        self.expect("200", self.s3.complete(self.key, *self.s3.begin_upload(self.key, [PART, secret], **key)))
        self.assertEqual(self.other.get(self.key, range="bytes=-50", **key).body, (PART + secret)[-50:])
        self.s3.put(self.key, x_amz_copy_source=self.key, **customer_key(bytes(32), "x_amz_copy_source_"))
        self.assertTrue(self.other.get(self.key).body == PART + secret)


class Multipart(OnOneCluster):
    BLOBS_OF_TWO_PARTS = 2

    def test_completing_checks_the_list_and_may_be_repeated(self):
        upload, parts = self.s3.begin_upload(self.key, [PART, b"left out", b"end"], content_type="a/b")
        for outcome, named in (("400 MalformedXML", []), ("400 InvalidPartOrder", parts[::-1]),
                               ("400 EntityTooSmall", parts), ("400 InvalidPart", [{**parts[0], "PartNumber": 2}])):
            self.expect(outcome, self.other.complete(self.key, upload, named))
        self.expect("404 NoSuchUpload", self.other.complete(f"{self.key}-2", upload, parts))
        self.expect("404 NoSuchKey", self.other.ask("GET", self.key))
        etag = etag_of(hashlib.md5(PART).digest() + hashlib.md5(b"end").digest())[:-1] + '-2"'
        for client in (self.s3, self.other):
            self.assertEqual(client.complete(self.key, upload, parts[::2], if_none_match="*").one("ETag"), etag)
        self.expect("404 NoSuchUpload", self.s3.ask("DELETE", self.key, {"uploadId": upload}))
        wait_until("the part that was left out is reclaimed",
                   lambda: len(blobs_of(self.nodes, self.bucket)) == self.BLOBS_OF_TWO_PARTS)
        self.assertTrue(self.other.get(self.key).body == PART + b"end")
        last = self.expect("206", self.other.get(self.key, {"partNumber": 2}))
        self.assertEqual((last.body, last.headers["x-amz-mp-parts-count"], last.headers["content-type"]),
                         (b"end", "2", "a/b"))
        attributes = self.other.get(self.key, "attributes", x_amz_object_attributes="ObjectParts,ETag")
        self.assertEqual(attributes.all("ObjectParts/Part/Size"), [str(len(PART)), "3"])

    def test_uploads_and_parts_are_listed_in_pages_and_aborted(self):
        uploads = [self.s3.begin_upload(self.key, [b"a", b"", b"ccc"])[0] for _ in range(2)]
        page = self.other.get(self.bucket, {"uploads": "", "max-uploads": 1})
        rest = self.other.get(self.bucket, {"uploads": "", "key-marker": page.one("NextKeyMarker"),
                                            "upload-id-marker": page.one("NextUploadIdMarker")})
        self.assertEqual(page.all("Upload/UploadId") + rest.all("Upload/UploadId"), uploads)
        page = self.other.get(self.key, {"uploadId": uploads[0], "part-number-marker": 1, "max-parts": 1})
        self.assertEqual((page.all("Part/Size"), page.one("IsTruncated")), (["0"], "true"))
        for upload in uploads:
            self.expect("204", self.s3.ask("DELETE", self.key, {"uploadId": upload}))
            self.expect("404 NoSuchUpload", self.s3.ask("PUT", self.key, {"uploadId": upload, "partNumber": 1}))
        wait_until("the parts are reclaimed", lambda: not blobs_of(self.nodes, self.bucket))

    def test_an_upload_is_completed_with_the_parts_as_they_were_listed(self):
        upload, (part,) = self.s3.begin_upload(self.key, [b"abc"])
        listed = self.other.get(self.key, {"uploadId": upload})
        part.update(Size=listed.one("Part/Size"), LastModified=listed.one("Part/LastModified"))
        self.expect("200", self.s3.complete(self.key, upload, [part]))
        self.assertEqual(self.other.get(self.key).body, b"abc")

    def test_a_part_is_copied_from_a_range(self):
        self.s3.put(self.key, b"0123456789")
        upload, _ = self.s3.begin_upload(self.key, [b"replaced"])
        for outcome, asked in (("400 InvalidArgument", "2-10"), ("200", "2-4")):
            self.expect(outcome, self.s3.ask("PUT", self.key, {"uploadId": upload, "partNumber": 1},
                                             x_amz_copy_source=self.key, x_amz_copy_source_range=f"bytes={asked}"))
        self.expect("200", self.s3.complete(self.key, upload, {"PartNumber": 1, "ETag": etag_of(b"234")}))
        self.assertEqual(self.other.get(self.key).body, b"234")

    def test_checksums_are_composite_or_of_the_full_object(self):
        def crc(data):
            return zlib.crc32(data).to_bytes(4, "big")
        nvme = self.s3.put(self.key, PART + b"end").headers["x-amz-checksum-crc64nvme"]
        for name, kind, value in (("CRC32", "COMPOSITE", b64(crc(crc(PART) + crc(b"end"))) + "-2"),
                                  ("CRC32", "FULL_OBJECT", b64(crc(PART + b"end"))), ("CRC64NVME", None, nvme)):
            upload = self.s3.begin_upload(self.key, [PART, b"end"], x_amz_checksum_algorithm=name,
                                          x_amz_checksum_type=kind)
            self.expect("400 BadDigest", self.s3.complete(self.key, *upload, x_amz_checksum_crc32="AAAAAA=="))
            self.assertEqual(self.s3.complete(self.key, *upload).one(f"Checksum{name}"), value)


class Versions(OnOneCluster):
    def versions(self):
        found, markers = [], {}
        while True:
            page = self.other.get(self.bucket, {"versions": "", "max-keys": 1, **markers})
            found += page.all("*/VersionId")
            if page.one("IsTruncated") == "false":
                return found
            markers = {"key-marker": page.one("NextKeyMarker"), "version-id-marker": page.one("NextVersionIdMarker")}

    def version(self, method, body=b"", **headers):
        return self.s3.ok(method, self.key, None, body, **headers).headers["x-amz-version-id"]

    def test_markers_hide_and_suspension_replaces_the_null_version_alone(self):
        self.s3.put(self.key, b"before")
        self.other.versioning(self.bucket)
        first, marker = self.version("PUT", b"first"), self.version("DELETE")
        self.assertEqual(self.versions(), [marker, first, "null"])
        self.assertEqual(self.expect("404", self.other.ask("HEAD", self.key)).headers["x-amz-delete-marker"], "true")
        self.expect("405 MethodNotAllowed", self.other.ask("GET", self.key, {"versionId": marker}))
        self.expect("404 NoSuchVersion", self.other.ask("GET", f"{self.key}-2", {"versionId": first}))
        self.assertEqual(self.other.keys(self.bucket), [])
        self.assertEqual(self.other.get(self.key, {"versionId": "null"}).body, b"before")
        self.other.versioning(self.bucket, "Suspended")
        self.s3.put(self.key, b"suspended")
        self.assertEqual(self.version("DELETE"), "null")
        self.assertEqual(self.versions(), ["null", marker, first])
        self.s3.delete_many(self.bucket, [{"Key": "key", "VersionId": each} for each in ("null", marker)])
        self.assertEqual(self.other.get(self.key).body, b"first")

    def test_a_page_goes_on_behind_a_version_that_was_deleted(self):
        self.other.versioning(self.bucket)
        older, newer = self.version("PUT"), self.version("PUT")
        self.s3.ok("DELETE", self.key, {"versionId": newer})
        page = self.other.get(self.bucket, {"versions": "", "key-marker": "key", "version-id-marker": newer})
        self.assertEqual(page.all("Version/VersionId"), [older])

    def test_locks_hold_in_governance_compliance_and_legal_hold(self):
        def delete(version, **headers):
            return self.other.ask("DELETE", self.key, {"versionId": version}, **headers).status

        def retain(year):
            document = xml(Retention={"Mode": "COMPLIANCE", "RetainUntilDate": f"{year}-01-01T00:00:00Z"})
            return self.s3.ask("PUT", self.key, "retention", document, **bypass).status
        bypass = dict(x_amz_bypass_governance_retention="true")
        self.expect("400 InvalidRequest", self.s3.ask("PUT", self.key, x_amz_object_lock_legal_hold="ON"))
        self.s3.versioning(self.bucket)
        self.s3.ok("PUT", self.bucket, "object-lock", xml(ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 1}}}))
        self.expect("409 InvalidBucketState", self.s3.versioning(self.bucket, "Suspended"))
        held = self.version("PUT", x_amz_object_lock_legal_hold="ON")
        self.assertEqual(delete(held, **bypass), 403)
        self.s3.ok("PUT", self.key, "legal-hold", xml(LegalHold={"Status": "OFF"}))
        self.assertEqual([delete(held), delete(held, **bypass)], [403, 204])
        kept = self.version("PUT")
        self.assertEqual([retain(2101), retain(2100), retain(2102), delete(kept, **bypass)], [200, 403, 200, 403])
        self.assertEqual(self.other.get(self.key, "retention").one("RetainUntilDate"), "2102-01-01T00:00:00.000Z")
        self.assertEqual(delete(self.version("DELETE")), 204)

    def test_lifecycle_expires_objects_versions_markers_and_uploads(self):
        def rules(*each):
            document = xml(LifecycleConfiguration={"Rule": [{"Status": "Enabled", **rule} for rule in each]})
            return self.s3.ask("PUT", self.bucket, "lifecycle", document)
        self.s3.versioning(self.bucket)
        versions = [self.version("PUT") for _ in range(4)]
        self.s3.begin_upload(f"{self.bucket}/tmp/upload", [b"part"])
        self.expect("400 MalformedXML", rules({"Filter": {"prefix": "misspelt"}, "Expiration": {"Days": 1}}))
        self.expect("400 InvalidArgument", rules({"Expiration": {"Days": 0}}))
        self.expect("200", rules(
            {"ID": "tmp", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 2},
             "NoncurrentVersionExpiration": {"NoncurrentDays": 1},
             "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 1}},
            {"NoncurrentVersionExpiration": {"NoncurrentDays": 1, "NewerNoncurrentVersions": 1}},
            {"Filter": {"Tag": {"Key": "a", "Value": "b"}}, "Expiration": {"Days": 1}},
            {"Status": "Disabled", "Expiration": {"Days": 1}}))
        began = time.time()
        self.assertIn('rule-id="tmp"', self.s3.put(f"{self.bucket}/tmp/a", PART).headers["x-amz-expiration"])
        wait_until("it has expired", lambda: self.other.keys(self.bucket) == ["key"])
        self.assertGreaterEqual(time.time() - began, 2)
        wait_until("nothing is left of it", lambda: self.versions() == versions[:1:-1] and
                   not blobs_of(self.nodes, self.bucket))


if __name__ == "__main__":
    harness.main()
