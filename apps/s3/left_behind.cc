#include "apps/s3/left_behind.h"

#include <chrono>
#include <utility>

#include "apps/copy/interruption.h"
#include "apps/s3/bucket_settings.h"
#include "apps/s3/key_histories.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/checksums.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr const char* kRetainUntilHeader = "x-amz-object-lock-retain-until-date";

Fields head_with_checksum(const Place& object) {
    return object.call({"HEAD", {}, {{"x-amz-checksum-mode", "ENABLED"}}}).headers;
}

bool is_retention_weaker(const Fields& source, const Fields& target) {
    const auto now_us = std::chrono::system_clock::now().time_since_epoch() / std::chrono::microseconds(1);
    const uint64_t until_us = parse_xml_time(value_in(source, kRetainUntilHeader)).value_or(0);
    if (until_us <= static_cast<uint64_t>(now_us)) return false;
    const auto is_compliance = [](const Fields& of) { return value_in(of, "x-amz-object-lock-mode") == "COMPLIANCE"; };
    return parse_xml_time(value_in(target, kRetainUntilHeader)).value_or(0) < until_us ||
           (is_compliance(source) && !is_compliance(target));
}

// Returns what the target lacks, in the words of the report.
std::vector<const char*> losses_between(const Fields& source, const Fields& target) {
    std::vector<const char*> losses;
    const auto differs = [&](std::string_view name) {
        return source.contains(name) && value_in(source, name) != value_in(target, name);
    };
    if (is_retention_weaker(source, target))
        losses.push_back("objects lose their object lock retention, and can be deleted earlier");
    if (value_in(source, "x-amz-object-lock-legal-hold") == "ON" && differs("x-amz-object-lock-legal-hold"))
        losses.push_back("objects lose their legal hold (object lock)");
    if (source.contains("x-amz-server-side-encryption") && !target.contains("x-amz-server-side-encryption")) {
        losses.push_back("encrypted objects are stored unencrypted, unless the destination has encryption at rest");
    } else if (differs("x-amz-server-side-encryption") || differs("x-amz-server-side-encryption-aws-kms-key-id")) {
        losses.push_back("encrypted objects are no longer protected by their KMS key");
    }
    if (value_in(source, "x-amz-storage-class") != "STANDARD" && differs("x-amz-storage-class"))
        losses.push_back("objects lose their storage class");
    if (differs("x-amz-website-redirect-location")) losses.push_back("objects lose their website redirect");
    for (const ChecksumNames& names : checksum_kinds()) {
        if (differs(names.header)) losses.push_back("objects lose their checksum (x-amz-checksum-*)");
    }
    return losses;
}

}  // namespace

LeftBehind::LeftBehind(Place from, Place to, const Reply& listing)
    : from_(std::move(from)), to_(std::move(to)), is_minio_(is_from_minio(listing)) {}

void LeftBehind::count(const std::string& what, uint64_t number) {
    const MutexLock lock(mutex_);
    if (number != 0) counts_[what] += number;
}

std::string LeftBehind::sample_key() {
    const MutexLock lock(mutex_);
    return sample_key_;
}

void LeftBehind::inspect(const FileCopy& file) {
    const Place source = Place::parse(file.from.text(), from_.endpoint);
    if (const MutexLock lock(mutex_); sample_key_.empty()) sample_key_ = source.path;
    count("objects have the time of their copy as modification time, so lifecycle ages start again");
    if (!file.target.etag.empty() && unquoted(file.source.etag) != unquoted(file.target.etag))
        count("objects have a new ETag, so tools that compare ETags may copy them again");
    try {
        compare_headers(source, Place::parse(file.to.text(), to_.endpoint));
    } catch (const Refused& refused) {
        if (refused.code == 0) throw;
        count("objects could not be checked for locks and encryption");
    }
    if (!is_minio_) inspect_acl(source);  // MinIO has no ACLs.
}

void LeftBehind::compare_headers(const Place& source, const Place& target) {
    const Fields wanted = head_with_checksum(source);
    if (losses_between(wanted, {}).empty()) return;
    Fields present;
    try {
        present = head_with_checksum(target);
    } catch (const Refused& refused) {
        if (refused.code != kNoSuchKey.http) throw;  // A dry run has not copied it.
        present = {{"x-amz-checksum-crc64nvme", std::string(value_in(wanted, "x-amz-checksum-crc64nvme"))}};
    }
    for (const char* loss : losses_between(wanted, present)) count(loss);
}

void LeftBehind::inspect_acl(const Place& source) {
    try {
        // The range keeps a service that ignores the query from sending the whole object.
        const Reply reply = source.call({"GET", {{"acl", ""}}, {{"range", "bytes=0-0"}}});
        if (reply.body.find("<AccessControlPolicy") != std::string::npos && grants_to_others(reply.xml("")))
            count("objects lose their ACL, and become private");
    } catch (const Refused& refused) {
        if (refused.code == 0) throw;
        if (refused.code == kAccessDenied.http) count("objects could not be checked for ACLs: permission denied");
    }
}

template <typename Check>
void LeftBehind::check_bucket(const std::string& what, const Check& check) {
    try {
        check();
    } catch (const std::runtime_error& why) {
        throw_if_interrupted();
        notices_.push_back(str_cat("could not check for ", what, ": ", why.what()));
    }
}

void LeftBehind::count_versions() {
    list_key_histories(from_, {}, [this](const std::vector<ListedKey>& keys) {
        for (const ListedKey& listed : keys) {
            for (const Element& version : listed.versions) {
                if (version.name == "DeleteMarker") {
                    count("delete markers are not copied");
                } else if (&version != &listed.versions.front()) {
                    count("noncurrent versions are not copied");
                } else if (listed_version_id(version) != "null") {
                    count("current versions do not keep their version ID");
                }
            }
        }
    });
}

void LeftBehind::compare_settings() {
    std::string missing;
    uint64_t number = 0;
    const auto add = [&](std::string_view name) { str_append(&missing, number++ == 0 ? "" : ", ", name); };
    for (const std::string subresource : kBucketSubresources) {
        check_bucket("the bucket setting " + subresource, [&] {
            const std::string wanted = read_bucket_setting(from_, subresource);
            if (wanted.empty()) return;
            std::string present;
            try {
                present = read_bucket_setting(to_, subresource);
            } catch (const Refused&) {  // A dry run has not created the bucket.
            }
            if (wanted != present) add(subresource);
            // Without the permission, HeadObject omits locks and reports no error.
            const std::string key = sample_key();
            for (const char* lock : {"retention", "legal-hold"}) {
                if (subresource != "object-lock" || key.empty()) break;
                try {
                    from_.endpoint->call(from_.bucket, key, {"GET", {{lock, ""}}});
                } catch (const Refused& refused) {
                    if (refused.code == kAccessDenied.http)
                        notices_.push_back(str_cat("could not check for object lock (", lock, "): ", refused.what()));
                }
            }
        });
    }
    if (is_minio_) check_bucket("a quota", [&] { read_minio_quota(from_) == 0 ? void() : add("quota"); });
    count("bucket settings are not copied: " + missing, number);
}

std::vector<std::string> LeftBehind::finish() {
    check_bucket("noncurrent versions and delete markers", [this] { count_versions(); });
    check_bucket("unfinished uploads", [this] { count("unfinished uploads are not copied", count_uploads(from_)); });
    compare_settings();
    if (is_minio_)
        notices_.emplace_back("MinIO does not list a key p/q while an object p exists; such keys were not sought");
    const MutexLock lock(mutex_);
    std::vector<std::string> lines;
    lines.reserve(counts_.size() + notices_.size());
    for (const auto& [what, number] : counts_) lines.push_back(str_cat(number, " ", what));
    lines.insert(lines.end(), notices_.begin(), notices_.end());
    return lines;
}

}  // namespace sandstore::s3
