#include "apps/s3_import/target_bucket.h"

#include <json/value.h>

#include <optional>
#include <stdexcept>
#include <utility>
#include <vector>

#include "apps/s3/bucket_settings.h"
#include "apps/s3/key_histories.h"
#include "runtime/check.h"
#include "runtime/json/strict_json.h"
#include "runtime/text.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3_import {
namespace {

Fields import_query() {
    return {{s3::kImportParameter, ""}};
}

std::set<std::string> read_webhooks(s3::Endpoint& endpoint) {
    constexpr std::string_view kRequest = R"({"kind": "webhook", "action": "list"})";
    std::string error;
    const std::optional<Json::Value> webhooks =
        parse_json(endpoint.call("", "", {"PUT", {{"feeds", ""}}, {}, kRequest}).body, &error);
    if (!webhooks) throw std::runtime_error("cannot list the cluster's webhooks: " + error);
    std::set<std::string> names;
    for (const Json::Value& webhook : *webhooks) names.insert(webhook["name"].asString());
    return names;
}

Version imported_version_in(const s3::Element& listed) {
    Version version;
    version.id = s3::listed_version_id(listed);
    version.is_marker = listed.name == "DeleteMarker";
    version.time_us = s3::parse_xml_time(listed["LastModified"].text).value_or(0);
    version.size = s3::whole_number(listed["Size"].text).value_or(0);
    version.etag = s3::unquoted(listed["ETag"].text);
    version.fingerprint = s3::url_decode(listed.needed("Fingerprint").text);
    version.annotations.tags = listed["UserTags"].text;
    version.annotations.has_legal_hold = listed["LegalHold"].is_true();
    set_retention(listed["Mode"].text, listed["RetainUntilDate"].text, &version.annotations);
    return version;
}

}  // namespace

TargetCluster TargetCluster::read(s3::Endpoint& endpoint) {
    s3::Element support;
    try {
        support = endpoint.call("", "", {"GET", import_query()}).xml("");
    } catch (const s3::Refused& refused) {
        if (refused.name != s3::kAccessDenied.name) throw;
        throw std::runtime_error(
            str_cat("an import needs an administrator's key for ", endpoint.url(), ": ", refused.what()));
    }
    if (support.name != "ImportSupport")
        throw std::runtime_error(endpoint.url() + " accepts no import: it is not Sandstore, or an earlier release");
    return {support["EncryptsDisks"].is_true(), s3::whole_number(support["FreeBytes"].text).value_or(0),
            read_webhooks(endpoint)};
}

TargetBucket::TargetBucket(s3::Place bucket, std::string source_identity)
    : bucket_(std::move(bucket)), source_identity_(std::move(source_identity)) {
    s3::Element found;
    try {
        found = bucket_.call({"GET", import_query()}).xml("Import");
    } catch (const s3::Refused& refused) {
        if (refused.name != s3::kNoSuchBucket.name) throw;
        return;
    }
    const std::string& state = found["State"].text;
    if (state == "none") {
        throw std::runtime_error(str_cat("the destination already has a bucket ", bucket_.bucket,
                                         ", and only a new bucket accepts an import. Delete it if it is empty, or "
                                         "name the other buckets as arguments"));
    }
    if (found["Source"].text != source_identity_) {
        throw std::runtime_error(str_cat("the destination's bucket was created for the source bucket ",
                                         found["Source"].text, ", but the source has ", source_identity_,
                                         ". Nothing was changed. Check --from-server",
                                         state == "closed" ? ", or start again after --abandon" : ""));
    }
    state_ = state == "open" ? State::kOpen : State::kClosed;
}

uint64_t TargetBucket::stored_bytes() const {
    if (state_ == State::kAbsent) return 0;
    return s3::whole_number(bucket_.call({"GET", {{"quota", ""}}}).xml("BucketQuota")["Bytes"].text).value_or(0);
}

s3::Reply TargetBucket::advance(const char* action) const {
    s3::XmlWriter xml("Import");
    xml.add("Action", action).add("Source", source_identity_).add("Run", run_);
    return bucket_.call({"PUT", import_query(), {}, xml.finish()});
}

void TargetBucket::begin_run(bool follows_minio) {
    SANDSTORE_CHECK(state_ != State::kOpen, "importing into the open bucket ", bucket_.bucket);
    if (state_ == State::kAbsent) {
        const Fields fields = {{"source", source_identity_}, {"dialect", follows_minio ? "minio" : "aws"}};
        try {
            bucket_.call({"PUT", {}, {{s3::kImportHeader, s3::import_header_value(fields)}}});
        } catch (const s3::Refused& refused) {
            if (refused.name != "BucketAlreadyOwnedByYou") throw;  // After a retry. The next request checks the source.
        }
        state_ = State::kClosed;
    }
    run_ = advance("begin").xml("Import").needed("Run").text;
    bucket_.abort_all_uploads();  // Of a run that was killed.
}

uint64_t TargetBucket::open() {
    const uint64_t before_us = s3::parse_http_time(bucket_.call({"HEAD"}).headers["date"]).value_or(UINT64_MAX);
    advance("open");
    state_ = State::kOpen;
    return before_us;
}

void TargetBucket::list(const std::function<void(const std::string& key, const History& history)>& visit) const {
    const s3::Ask extras{.headers = {{s3::kImportHeader, step_header()}}};
    s3::list_key_histories(bucket_, extras, [&visit](const std::vector<s3::ListedKey>& keys) {
        for (const s3::ListedKey& listed : keys) {
            History history;
            for (size_t i = listed.versions.size(); i-- > 0;)
                history.push_back(imported_version_in(listed.versions[i]));
            visit(listed.key, history);
        }
    });
}

std::string TargetBucket::step_header() const {
    return s3::import_header_value({{"run", run_}});
}

std::string TargetBucket::append_header(const Version& version, const std::string& after) const {
    return s3::import_header_value({{"run", run_},
                                    {"id", version.id},
                                    {"time-us", str_cat(version.time_us)},
                                    {"fingerprint", version.fingerprint},
                                    {"after", after}});
}

void TargetBucket::append_marker(const std::string& key, const Version& marker, const std::string& after) const {
    bucket_.below(key).call({"DELETE", {}, {{s3::kImportHeader, append_header(marker, after)}}});
}

void TargetBucket::remove(const std::string& key, const std::string& id) const {
    bucket_.below(key).call({"DELETE", {{"versionId", id}}, {{s3::kImportHeader, step_header()}}});
}

void TargetBucket::amend(const std::string& key, const std::string& id, const Annotations& before,
                         const Annotations& after) const {
    const auto put = [&](const char* subresource, s3::XmlWriter& xml) {
        bucket_.below(key).call(
            {"PUT", {{subresource, ""}, {"versionId", id}}, {{s3::kImportHeader, step_header()}}, xml.finish()});
    };
    if (before.tags != after.tags) {
        s3::XmlWriter xml("Tagging");
        xml.open("TagSet");
        for (const auto& [name, value] : tags_of_text(after.tags))
            xml.open("Tag").add("Key", name).add("Value", value).close();
        put("tagging", xml);
    }
    if (before.retention_mode != after.retention_mode || before.retain_until != after.retain_until) {
        s3::XmlWriter xml("Retention");
        if (!after.retention_mode.empty())
            xml.add("Mode", after.retention_mode).add("RetainUntilDate", after.retain_until);
        put("retention", xml);
    }
    if (before.has_legal_hold != after.has_legal_hold)
        put("legal-hold", s3::XmlWriter("LegalHold").add("Status", after.has_legal_hold ? "ON" : "OFF"));
}

void abandon_bucket(const s3::Place& bucket) {
    const bool is_closed = bucket.call({"GET", import_query()}).xml("Import")["State"].text == "closed";
    if (!is_closed) throw std::runtime_error(bucket.text() + " is not a closed bucket of an import, so it was kept");
    // The rules are stored outside of the bucket.
    if (!s3::read_bucket_setting(bucket, "notification").empty())
        bucket.call({"PUT", {{"notification", ""}}, {}, s3::XmlWriter("NotificationConfiguration").finish()});
    bucket.call({"DELETE", import_query()});
}

}  // namespace sandstore::s3_import
