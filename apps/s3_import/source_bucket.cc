#include "apps/s3_import/source_bucket.h"

#include <algorithm>
#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/objects/object_headers.h"
#include "apps/copy/interruption.h"
#include "apps/s3/bucket_settings.h"
#include "apps/s3/key_histories.h"
#include "runtime/check.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/policy/request_context.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {
namespace {

constexpr size_t kFingerprintDigits = 16;
constexpr const char* kMarkerFingerprint = "marker";
constexpr uint64_t kMillisecondUs = 1000;

std::string fingerprint_of(const Version& version, const Fields& metadata) {
    std::string text = str_cat(version.etag, "\n", version.size);
    for (const auto& [name, value] : metadata) {
        if (is_stored_header(name)) str_append(&text, "\n", name, ":", value);
    }
    return s3::sha256_hex(text).substr(0, kFingerprintDigits);
}

bool is_tier(std::string_view storage_class) {
    return !storage_class.empty() && storage_class != "STANDARD" && !is_kept_storage_class(storage_class);
}

void make_marker(Version* version) {
    version->is_marker = true;
    version->size = 0;
    version->etag.clear();
    version->fingerprint = kMarkerFingerprint;
    version->annotations = {};
}

Version version_in_listing(const s3::Element& listed) {
    Version version;
    version.id = s3::listed_version_id(listed);
    const std::optional<uint64_t> time_us = s3::parse_xml_time(listed["LastModified"].text);
    if (!time_us) throw std::runtime_error("the listing has a version without a valid time");
    version.time_us = *time_us / kMillisecondUs * kMillisecondUs;
    version.size = s3::whole_number(listed["Size"].text).value_or(0);
    version.etag = s3::unquoted(listed["ETag"].text);
    if (listed.name == "DeleteMarker") make_marker(&version);
    return version;
}

void take_minio_metadata(const s3::Element& listed, Version* version) {
    Fields metadata;
    for (const s3::Element& item : listed["UserMetadata"].children) metadata[lower_case(item.name)] += item.text;
    version->encryption = encryption_in(metadata);
    if (version->encryption == Encryption::kCustomerKey) return make_marker(version);
    version->fingerprint = fingerprint_of(*version, metadata);
    version->is_tiered = is_tier(listed["StorageClass"].text);
    Annotations& notes = version->annotations;
    notes.tags = tags_text(tags_of_text(listed["UserTags"].text));
    notes.has_legal_hold = lower_case(metadata["x-amz-object-lock-legal-hold"]) == "on";
    set_retention(metadata["x-amz-object-lock-mode"], metadata["x-amz-object-lock-retain-until-date"], &notes);
}

}  // namespace

Encryption encryption_in(const Fields& headers) {
    if (headers.contains("x-amz-server-side-encryption-customer-algorithm")) return Encryption::kCustomerKey;
    const std::string_view kind = value_in(headers, "x-amz-server-side-encryption");
    if (kind.empty()) return Encryption::kNone;
    return kind.starts_with("aws:kms") ? Encryption::kKms : Encryption::kServer;
}

bool is_kept_storage_class(std::string_view label) {
    return s3::is_among("REDUCED_REDUNDANCY STANDARD_IA ONEZONE_IA INTELLIGENT_TIERING GLACIER_IR", label);
}

ServerListing list_source_buckets(s3::Endpoint& server) {
    ServerListing listing;
    for (s3::Ask ask;;) {
        const s3::Reply reply = server.call("", "", ask);
        const s3::Element page = reply.xml("ListAllMyBucketsResult");
        listing.is_minio = s3::is_from_minio(reply);
        for (const s3::Element* bucket : page["Buckets"].all("Bucket")) {
            const std::string& name = bucket->needed("Name").text;
            listing.identities[name] = str_cat(name, ", created ", bucket->needed("CreationDate").text);
        }
        const std::string& token = page["ContinuationToken"].text;
        if (token.empty() || std::exchange(ask.query["continuation-token"], token) == token) return listing;
    }
}

SourceBucket::SourceBucket(s3::Place bucket, const ServerListing& server)
    : bucket_(std::move(bucket)), identity_(server.identities.at(bucket_.bucket)), is_minio_(server.is_minio) {}

void SourceBucket::set_features(bool has_versions, bool has_locks) {
    has_versions_ = has_versions;
    has_locks_ = has_locks;
    const MutexLock lock(mutex_);
    unimplemented_.clear();
}

void SourceBucket::check_identity() const {
    if (list_source_buckets(*bucket_.endpoint).identities[name()] == identity_) return;
    throw s3::Refused(s3::kNoSuchBucket.http, std::string(s3::kNoSuchBucket.name),
                      str_cat(bucket_.endpoint->url(), " no longer has the bucket ", identity_));
}

s3::Reply SourceBucket::read(const std::string& key, const std::string& id, s3::Ask ask) const {
    SANDSTORE_CHECK(ask.method == "GET" || ask.method == "HEAD", ask.method, " would change the source");
    if (!id.empty() && (id != kNullId || has_versions_)) ask.query["versionId"] = id;
    return bucket_.endpoint->call(name(), key, ask);
}

// Returns an element without children if the version has none of this, or the server lacks the feature.
s3::Element SourceBucket::read_subresource(const std::string& key, const std::string& id, const char* name) const {
    if (const MutexLock lock(mutex_); unimplemented_.contains(name)) return {};
    try {
        return read(key, id, {"GET", {{name, ""}}}).xml("");
    } catch (const s3::Refused& refused) {
        // A server with versions may lack the feature only for some of them.
        if (refused.code == s3::kNotImplemented.http && !has_versions_) {
            const MutexLock lock(mutex_);
            unimplemented_.insert(name);
        }
        if (refused.code == s3::kNotImplemented.http || refused.code == s3::kNoSuchKey.http ||
            refused.name == "NoSuchObjectLockConfiguration")
            return {};
        throw s3::Refused(refused.code, refused.name,
                          str_cat("cannot read the ", name, " of ", bucket_.text(), key, ": ", refused.what()));
    }
}

// HeadObject would omit the locks without an error if the permission were missing.
Annotations SourceBucket::read_annotations(const std::string& key, const std::string& id) const {
    Annotations notes;
    Fields tags;
    const s3::Element tagging = read_subresource(key, id, "tagging");
    for (const s3::Element* tag : tagging["TagSet"].all("Tag")) tags[(*tag)["Key"].text] = (*tag)["Value"].text;
    notes.tags = tags_text(tags);
    if (!has_locks_) return notes;
    const s3::Element retention = read_subresource(key, id, "retention");
    set_retention(retention["Mode"].text, retention["RetainUntilDate"].text, &notes);
    notes.has_legal_hold = read_subresource(key, id, "legal-hold")["Status"].text == "ON";
    return notes;
}

// Keeps a time that `version` has. Returns false if the server denies having the version.
bool SourceBucket::read_details(const std::string& key, const std::string& id, Version* version) const {
    Fields headers;
    try {
        headers = read(key, id, {"HEAD"}).headers;
    } catch (const s3::Refused& refused) {
        headers = refused.headers;
        const bool is_marker =
            refused.code == s3::kMethodNotAllowed.http ||
            (headers["x-amz-delete-marker"] == "true" && (id.empty() || headers["x-amz-version-id"] == id));
        if (!is_marker && refused.code == s3::kNoSuchKey.http) return false;
        // An SSE-C object gives 400 without its key. So does an expired token, but then the bucket gives it too.
        if (!is_marker && refused.code != s3::kInvalidRequest.http) throw;
        if (!is_marker) {
            bucket_.list_first_key();
            version->encryption = Encryption::kCustomerKey;
        }
        make_marker(version);
    }
    if (const std::string& named = id.empty() ? headers["x-amz-version-id"] : id; !named.empty()) version->id = named;
    if (version->time_us == 0) {
        const char* name = headers.contains("last-modified") ? "last-modified" : "date";
        version->time_us = s3::parse_http_time(headers[name]).value_or(0);
    }
    if (version->is_marker) return true;
    version->size = s3::number_argument("Content-Length", headers["content-length"], 0, INT64_MAX);
    version->etag = s3::unquoted(headers["etag"]);
    version->fingerprint = fingerprint_of(*version, headers);
    version->encryption = encryption_in(headers);
    version->is_tiered = is_tier(value_in(headers, "x-amz-storage-class"));
    version->annotations = read_annotations(key, version->id);
    version->has_acl = !is_minio_ && s3::grants_to_others(read_subresource(key, version->id, "acl"));
    return true;
}

std::optional<Version> SourceBucket::look_up(const std::string& key, const std::string& id) const {
    Version version;
    return read_details(key, id, &version) ? std::optional(std::move(version)) : std::nullopt;
}

void SourceBucket::list(size_t threads, const Visitor& visit) const {
    s3::Ask extras;
    if (is_minio_) extras.query["metadata"] = "true";
    bool has_checked_permissions = false;
    s3::list_key_histories(bucket_, extras, [&](const std::vector<s3::ListedKey>& keys) {
        std::vector<History> histories(keys.size());
        std::vector<std::pair<const std::string*, Version*>> incomplete;
        for (size_t i = 0; i < keys.size(); ++i) {
            histories[i].reserve(keys[i].versions.size());
            for (const s3::Element& listed : keys[i].versions) {
                Version& version = histories[i].emplace_back(version_in_listing(listed));
                if (version.is_marker) continue;
                if (!is_minio_ || !listed["UserMetadata"]) {
                    incomplete.emplace_back(&keys[i].key, &version);
                    continue;
                }
                take_minio_metadata(listed, &version);
                // The listing omits what the caller may not read, so one version is asked for it directly.
                if (!version.is_marker && !std::exchange(has_checked_permissions, true))
                    read_annotations(keys[i].key, version.id);
            }
        }
        // A version that is gone by now stays in the history, so the copy finds out that the key is changing.
        in_parallel(incomplete.size(), threads, [&](size_t i) {
            read_details(*incomplete[i].first, std::string(incomplete[i].second->id), incomplete[i].second);
        });
        for (size_t i = 0; i < keys.size(); ++i) {
            std::ranges::reverse(histories[i]);
            visit(keys[i].key, std::move(histories[i]));
        }
    });
}

}  // namespace sandstore::s3_import
