#include "services/s3/minio_requests.h"

#include <algorithm>

namespace sandstore::s3 {

// MinIO cleans a path only if it starts with a slash. "/" stays, or the request would be for the bucket.
std::string key_in(const Bucket& bucket, std::string key) {
    if (!follows_minio(bucket) || !key.starts_with('/')) return key;
    key.erase(std::unique(key.begin(), key.end(), [](char a, char b) { return a == '/' && b == '/'; }), key.end());
    return key.size() == 1 ? key : key.substr(1);
}

void apply_dialect(Call& call) {
    if (!call.bucket) return;
    Request& request = call.request;
    request.key = key_in(*call.bucket, std::move(request.key));
    request.key_with_spaces = key_in(*call.bucket, std::move(request.key_with_spaces));
    // A DELETE stays strict: its caller meant one version, and would delete the current one.
    if (follows_minio(*call.bucket) && (request.method == "GET" || request.method == "HEAD")) {
        std::erase_if(request.query, [](const auto& parameter) {
            return parameter.second.empty() && is_among("versionId encoding-type", parameter.first);
        });
    }
    // Storing the archive instead would tell the client that the objects in it exist.
    if (request.header("x-amz-meta-snowball-auto-extract") == "true" && call.gateway().acts_as_minio(call.bucket.get()))
        fail(kNotImplemented, "Extracting an uploaded archive is not supported. Upload each object.");
    if (!call.ignores_acls() || call.operation.ends_with("Acl")) return;
    // A policy may require one of the values that grant nothing.
    std::erase_if(request.headers, [](const auto& header) {
        return header.first.starts_with("x-amz-grant-") ||
               (header.first == "x-amz-acl" && !is_among("private bucket-owner-full-control", header.second));
    });
}

Task<> apply_dialect_to_copy_source(Call& call) {
    const std::optional<ObjectName> source = call.request.copy_source();
    if (!source || !source->key.starts_with('/')) co_return;
    const BucketPointer bucket = co_await call.store.buckets().find(source->bucket, &call.settings_reading);
    if (!follows_minio(*bucket)) co_return;
    std::string& header = call.request.headers["x-amz-copy-source"];
    header.replace(0, header.find("?versionId="),
                   str_cat(source->bucket, "/", url_encode(key_in(*bucket, source->key), true)));
}

}  // namespace sandstore::s3
