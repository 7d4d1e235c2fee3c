#include "apps/s3/bucket_history.h"

#include <fnmatch.h>

#include <algorithm>
#include <stdexcept>

#include "apps/s3/version_listing.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/change_time_header.h"
#include "services/s3/protocol/version_times.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr uint64_t kLifecycleDayUs = 86'400 * kSecondUs;
constexpr int kMethodNotAllowedStatus = 405;

[[noreturn]] void refuse_unversioned(const Place& bucket, std::string_view why) {
    throw std::runtime_error(str_cat("cannot rewind s3://", bucket.bucket, ": ", why));
}

bool is_unsupported(const Refused& refused) {
    return refused.code == kNotImplemented.http || refused.code == kMethodNotAllowedStatus ||
           refused.name == "NotImplemented";
}

// MinIO's patterns know * and ?, and match the beginning of a key.
std::string glob_of_excluded_prefix(const std::string& prefix) {
    std::string glob;
    for (const char letter : prefix) str_append(&glob, letter == '[' || letter == '\\' ? "\\" : "", letter);
    return glob + "*";
}

// Only Sandstore can have another length than 24 hours.
uint64_t lifecycle_day_us(const Place& bucket) {
    const Fields query = {{"versions", ""}, {"encoding-type", "url"}, {"max-keys", "1"}, {"prefix", bucket.path}};
    const Element page = bucket.call_bucket({"GET", query, {{kChangeTimeHeader, "?"}}}).xml("");
    return std::clamp<uint64_t>(whole_number(page[kLifecycleDayElement].text).value_or(kLifecycleDayUs), 1,
                                kLifecycleDayUs);
}

}  // namespace

BucketVersioning BucketVersioning::demand(const Place& bucket) {
    constexpr std::string_view kNoVersions = "this service does not keep versions of objects. Restore from a backup";
    Reply reply;
    try {
        reply = bucket.call_bucket({"GET", {{"versioning", ""}}});
    } catch (const Refused& refused) {
        if (is_unsupported(refused)) refuse_unversioned(bucket, kNoVersions);
        throw Refused(refused.code, refused.name,
                      str_cat("cannot read the versioning state of s3://", bucket.bucket, ": ", refused.what()));
    }
    const Element settings = reply.body.empty() ? Element{"VersioningConfiguration", {}, {}} : reply.xml("");
    if (settings.name != "VersioningConfiguration") refuse_unversioned(bucket, kNoVersions);
    const std::string enable = str_cat("`sandstore s3 versioning s3://", bucket.bucket, " enable`");
    if (settings["Status"].text == "Suspended") {
        refuse_unversioned(bucket, str_cat("its versioning is suspended, so a rewind would destroy the current "
                                           "objects. Run ",
                                           enable, " first"));
    }
    if (settings["Status"].text != "Enabled") {
        refuse_unversioned(bucket, str_cat("it has no versioning, so earlier versions were not kept. Restore from a "
                                           "backup or a second site. If the service supports versioning, ",
                                           enable, " keeps versions from now on"));
    }
    BucketVersioning versioning;
    versioning.read_at_us_ = time_of_response(reply);
    for (const Element* excluded : settings.all("ExcludedPrefixes"))
        versioning.excluded_patterns_.push_back(glob_of_excluded_prefix((*excluded)["Prefix"].text));
    // MinIO keeps no versions of such keys, whatever its settings say.
    versioning.excludes_folders_ = settings["ExcludeFolders"].is_true() || value_in(reply.headers, "server") == "MinIO";
    return versioning;
}

bool BucketVersioning::excludes(const std::string& key) const {
    const auto matches = [&key](const std::string& glob) { return ::fnmatch(glob.c_str(), key.c_str(), 0) == 0; };
    return (excludes_folders_ && key.ends_with('/')) || std::ranges::any_of(excluded_patterns_, matches);
}

VersionExpiry::VersionExpiry(const Place& bucket) : day_us_(kLifecycleDayUs) {
    Element settings;
    try {
        settings = bucket.call_bucket({"GET", {{"lifecycle", ""}}}).xml("");
    } catch (const Refused& refused) {
        if (refused.code == kNoSuchKey.http || is_unsupported(refused)) return;
        if (refused.code != kAccessDenied.http) throw;
        is_assumed_ = true;
        rules_.push_back({"", 1});
    }
    for (const Element* rule : settings.all("Rule")) {
        if ((*rule)["Status"].text != "Enabled") continue;
        const Element& filter = (*rule)["Filter"];
        const std::string prefix = str_cat((*rule)["Prefix"].text, filter["Prefix"].text, filter["And"]["Prefix"].text);
        // Without a number of days, a rule keeps a number of versions, however young the others are.
        if (const Element& expiry = (*rule)["NoncurrentVersionExpiration"])
            rules_.push_back({prefix, whole_number(expiry["NoncurrentDays"].text).value_or(0)});
        // MinIO's rules that remove all versions of a key.
        const Element& all = (*rule)["Expiration"]["ExpiredObjectAllVersions"].is_true()
                                 ? (*rule)["Expiration"]
                                 : (*rule)["DelMarkerExpiration"];
        if (all) rules_.push_back({prefix, whole_number(all["Days"].text).value_or(0)});
    }
    if (!rules_.empty()) day_us_ = lifecycle_day_us(bucket);
}

uint64_t VersionExpiry::expired_until_us(const Rule& rule, uint64_t now_us) const {
    return rule.days > now_us / day_us_ ? 0 : now_us - rule.days * day_us_;
}

uint64_t VersionExpiry::expired_until_us(const std::string& key, uint64_t now_us) const {
    uint64_t until_us = 0;
    for (const Rule& rule : rules_) {
        if (key.starts_with(rule.prefix)) until_us = std::max(until_us, expired_until_us(rule, now_us));
    }
    return until_us;
}

uint64_t VersionExpiry::any_expired_until_us(const std::string& prefix, uint64_t now_us) const {
    uint64_t until_us = expired_until_us(prefix, now_us);
    for (const Rule& rule : rules_) {
        if (rule.prefix.starts_with(prefix)) until_us = std::max(until_us, expired_until_us(rule, now_us));
    }
    return until_us;
}

std::optional<uint64_t> bucket_created_us(const Place& bucket) {
    try {
        const Element all = bucket.endpoint->call("", "", {}).xml("ListAllMyBucketsResult");
        for (const Element* one : all["Buckets"].all("Bucket")) {
            if ((*one)["Name"].text == bucket.bucket) return parse_xml_time((*one)["CreationDate"].text);
        }
    } catch (const Refused& refused) {
        if (refused.code != kAccessDenied.http) throw;
    }
    return std::nullopt;
}

}  // namespace sandstore::s3
