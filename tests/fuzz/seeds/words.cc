#include "actors/fs/posix_acl.h"
#include "apps/common/acl_text.h"
#include "runtime/text.h"
#include "runtime/text/base64.h"
#include "tests/fuzz/seeds/corpus.h"

namespace sandstore {

namespace {

void add_s3(const Corpus& corpus) {
    const std::string time = "20260101T000000Z", scope = "k/20260101/us-east-1/s3/aws4_request";
    corpus.add(
        "s3_request", "chunks",
        str_cat("PUT /b/k%2F?uploadId=1 HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\nx-amz-date: ", time,
                "\r\nx-amz-content-sha256: STREAMING-UNSIGNED-PAYLOAD-TRAILER\r\nx-amz-decoded-content-length: 1\r\n"
                "x-amz-trailer: x-amz-checksum-crc32\r\nAuthorization: AWS4-HMAC-SHA256 Credential=",
                scope,
                ",SignedHeaders=host;x-amz-date;x-amz-decoded-content-length;x-amz-trailer,Signature=0\r\n\r\n"
                "2a\r\n1\r\na\r\n0\r\nx-amz-checksum-crc32:6Le+Qw==\r\n\r\n\r\n0\r\n\r\n"));
    corpus.add("s3_request", "presigned",
               str_cat("GET /k?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=", scope, "&X-Amz-Date=", time,
                       "&X-Amz-Expires=9&X-Amz-SignedHeaders=host&X-Amz-Signature=0&x-amz-meta-a=b&x-amz-tagging=a%3Db"
                       " HTTP/1.1\r\nHost: b.s3\r\n\r\n"));
    corpus.add("s3_request", "version_2",
               "GET /b?acl HTTP/1.0\r\nDate: Thu, 01 Jan 2026 00:00:00 GMT\r\nAuthorization: AWS k:0\r\n\r\n");
    const std::string form =
        "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\n${filename}\r\n"
        "--b\r\nContent-Disposition: form-data; name=file; filename=\"a\"\r\n\r\ntext\r\n--b--";
    corpus.add("s3_request", "form",
               str_cat("POST /b HTTP/1.1\r\nContent-Type: multipart/form-data; boundary=b\r\nContent-Length: ",
                       form.size(), "\r\n\r\n", form));
    corpus.add("s3_document", "lifecycle",
               "<LifecycleConfiguration><Rule><ID>&#x41;</ID><Status>Enabled</Status><Filter><And><Prefix>a</Prefix>"
               "<Tag><Key>a</Key><Value>b</Value></Tag></And></Filter><Expiration><Date>2030-01-01T00:00:00Z</Date></"
               "Expiration>"
               "<NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays></NoncurrentVersionExpiration></Rule></"
               "LifecycleConfiguration>");
    corpus.add("s3_document", "cors",
               "<CORSConfiguration><CORSRule><AllowedOrigin>a*</AllowedOrigin><AllowedMethod>GET</AllowedMethod></"
               "CORSRule></CORSConfiguration>");
    corpus.add("s3_document", "lock",
               "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</"
               "ObjectLockEnabled><Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>1</Days></DefaultRetention></"
               "Rule></ObjectLockConfiguration>");
    corpus.add("s3_document", "tags", "<Tagging><TagSet><Tag><Key><![CDATA[a]]></Key></Tag></TagSet></Tagging>");
    corpus.add("s3_document", "policy",
               R"({"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*","Action":["s3:Get*"],)"
               R"("Resource":"arn:aws:s3:::b/${aws:username}*","Condition":{"IpAddress":{"aws:SourceIp":"::1/64"}}}})");
    corpus.add("s3_document", "form",
               R"({"expiration":"2030-01-01T00:00:00Z",)"
               R"("conditions":[{"key":"a"},["starts-with","$key",""],["content-length-range",0,"9"]]})");
}

}  // namespace

void add_words(const Corpus& corpus) {
    const std::string member =
        R"({"id":"node-1","address":"node-1:8080","role":"metadata-raft-member","metadata":{"zone":"a","rack":"a1"}})";
    corpus.add("json", "member", member);
    corpus.add("json", "cluster", R"({"id":"cluster-a","members":["node-1","node-2","node-3"]})");
    corpus.add("json", "etcd",
               str_cat(R"({"header":{"revision":"7"},"kvs":[{"key":")", base64_encode("/sandstore/config/nodes/node-1"),
                       R"(","value":")", base64_encode(member), R"("}],"count":"1"})"));
    corpus.add("json", "etcd_error", R"({"error":"etcdserver: user name is empty","message":"no","code":3})");
    corpus.add("json", "identity",
               R"({"format":2,"cluster_id":"cluster-a","node_id":"node-1","storage_id":"0123456789abcdef",)"
               R"("bootstrap_voters":["node-1"],"storages":{"node-1":"0123456789abcdef"},"begun":true})");
    corpus.add(
        "json", "mark",
        R"({"format":1,"cluster_id":"cluster-a","node_id":"node-1","founding":"","disk_id":"0123456789abcdef"})");
    corpus.add("json", "disks", R"({"format":1,"disks":{"/disk1":"0123456789abcdef"}})");
    corpus.add("json", "view",
               str_cat(R"({"format":1,"cluster_id":"cluster-a","bootstrap_members":["node-1"],"members":[)",
                       R"({"id":"node-1","address":"node-1:8080","role":"metadata-raft-member","zone":"a"}]})"));

    corpus.add("words", "address", "node-1.example:8080");
    corpus.add("words", "address6", "[fe80::1]:80");
    corpus.add("words", "peers", "node-1=10.0.0.1:8080,node-2=[::1]:8080");
    corpus.add("words", "zones", "node-1=a,node-2=b");
    corpus.add("words", "path", "/a/./b//c/");
    corpus.add("words", "size", "8MiB");
    corpus.add("words", "duration", "1.5s");

    add_s3(corpus);

    AclText list = AclText::of_mode(0640);
    corpus.add("acl", "mode", list.bytes());
    list.set("u:1000:rw,group:7:r-x");
    corpus.add("acl", "named", list.bytes());
    corpus.add("acl", "words", "u:1000:rw,group:7:r-x,o::r,m::rx");
    corpus.add("acl", "names", "u:1000,g:7");
}

}  // namespace sandstore
