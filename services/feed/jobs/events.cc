#include "services/feed/jobs/events.h"

#include "actors/objects/object_headers.h"
#include "actors/objects/object_keys.h"
#include "runtime/text.h"
#include "runtime/text/escape_utf8.h"
#include "runtime/text/percent.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/content_types.h"
#include "services/s3/protocol/words.h"

namespace sandstore::feed {
namespace {

using Change = pb::JournalRecord;

// Empty: the change is no event.
std::string_view event_name(const Change& record) {
    switch (record.kind()) {
        case Change::PUT:
            if (record.origin().cause() == pb::ChangeOrigin::FORM) return "s3:ObjectCreated:Post";
            if (record.origin().cause() == pb::ChangeOrigin::COPY) return "s3:ObjectCreated:Copy";
            if (record.origin().cause() == pb::ChangeOrigin::MULTIPART)
                return "s3:ObjectCreated:CompleteMultipartUpload";
            return "s3:ObjectCreated:Put";
        case Change::REMOVED:
            return "s3:ObjectRemoved:Delete";
        case Change::MARKER_ADDED:
            return "s3:ObjectRemoved:DeleteMarkerCreated";
        case Change::TAGS_PUT:
            return "s3:ObjectCreated:PutTagging";
        case Change::TAGS_REMOVED:
            return "s3:ObjectCreated:DeleteTagging";
        case Change::RETENTION_PUT:
            return "s3:ObjectCreated:PutRetention";
        case Change::LEGAL_HOLD_PUT:
            return "s3:ObjectCreated:PutLegalHold";
        default:
            return "";
    }
}

// MinIO capitalizes the names of user metadata, and no others.
std::string metadata_name(std::string name) {
    if (!name.starts_with("x-amz-meta-")) return name;
    for (size_t i = 0; i < name.size(); ++i) {
        if (i == 0 || name[i - 1] == '-')
            name[i] = static_cast<char>(std::toupper(static_cast<unsigned char>(name[i])));
    }
    return name;
}

Json::Value object_json(const Change& record, bool is_file) {
    Json::Value object;
    std::string key = percent_encode(record.key(), "-._~ ");
    std::ranges::replace(key, ' ', '+');
    object["key"] = key;
    object["sequencer"] = str_format("%016lX", record.sequencer());
    if (record.version() > kNullVersion) object["versionId"] = s3::id_text(record.version());
    if (!record.imported_id().empty()) object["versionId"] = record.imported_id();
    if (record.size() != 0) object["size"] = record.size();
    if (record.etag().empty()) return object;
    object["eTag"] = record.etag();
    Json::Value metadata;
    const std::string_view guess = is_file ? s3::content_type_by_name(record.key()) : "";
    metadata["content-type"] = guess.empty() ? "binary/octet-stream" : std::string(guess);
    for (const pb::NamedValue& header : record.headers()) {
        if (is_stored_header(header.name()))
            metadata[metadata_name(header.name())] = escape_invalid_utf8(header.value());
    }
    object["contentType"] = metadata["content-type"];
    object["userMetadata"] = std::move(metadata);
    return object;
}

TextPattern key_pattern(std::string_view text) {
    std::string error;
    return TextPattern::parse(text, {.variables = false}, &error).value();
}

}  // namespace

void check_event_name(std::string_view name) {
    constexpr std::pair<std::string_view, std::string_view> kFamilies[] = {
        {"s3:ObjectCreated:",
         "* Put Post Copy CompleteMultipartUpload PutTagging DeleteTagging PutRetention PutLegalHold"},
        {"s3:ObjectRemoved:", "* Delete DeleteMarkerCreated DeleteAllVersions NoOP"},
        {"s3:ObjectAccessed:", "* Get Head GetRetention GetLegalHold Attributes"},
        {"s3:BucketCreated:", "*"},
        {"s3:BucketRemoved:", "*"}};
    const auto has_it = [name](const auto& family) {
        return name.starts_with(family.first) && s3::is_among(family.second, name.substr(family.first.size()));
    };
    if (std::ranges::none_of(kFamilies, has_it)) {
        cluster::fail(s3::kInvalidArgument, str_cat("The event ", percent_encode(name, ":*"), " is not supported. Use ",
                                                    "s3:ObjectCreated:*, s3:ObjectRemoved:*, or one of their events."));
    }
}

EventFilter::EventFilter(std::vector<std::string> events, std::string_view prefix, std::string_view suffix)
    : events_(std::move(events)),
      texts_(str_cat(prefix, "*"), str_cat("*", suffix)),
      prefix_(key_pattern(texts_.first)),
      suffix_(key_pattern(texts_.second)) {}

bool EventFilter::selects(const Change& record, size_t* steps) const {
    const auto names_it = [name = event_name(record)](std::string_view wanted) {
        return wanted.ends_with('*') ? name.starts_with(wanted.substr(0, wanted.size() - 1)) : name == wanted;
    };
    *steps += events_.size();
    if (record.origin().is_import() || std::ranges::none_of(events_, names_it)) return false;
    // The removal of a tree stands for any key below it.
    if (record.has_tree()) return prefix_.can_match_prefix(record.key());
    return prefix_.matches(record.key(), {}, steps) && suffix_.matches(record.key(), {}, steps);
}

bool EventMatcher::selects(std::span<const EventFilter> any_of, const Change& record) {
    return std::ranges::any_of(any_of, [&](const EventFilter& filter) { return filter.selects(record, &steps_); });
}

bool EventMatcher::ends_turn() {
    constexpr size_t kStepsPerTurn = 200'000;
    if (steps_ < kStepsPerTurn) return false;
    steps_ = 0;
    return true;
}

Json::Value event_json(const Change& record, const pb::Bucket& bucket, const std::string& region) {
    const pb::ChangeOrigin& origin = record.origin();
    Json::Value event;
    event["eventVersion"] = "2.0";
    event["eventSource"] = "minio:s3";
    event["awsRegion"] = event["requestParameters"]["region"] = region;
    event["eventTime"] = s3::xml_time(record.time_us());
    event["eventName"] = std::string(event_name(record));
    event["userIdentity"]["principalId"] = event["requestParameters"]["principalId"] = origin.principal();
    event["source"]["host"] = event["requestParameters"]["sourceIPAddress"] = origin.address();
    event["source"]["port"] = "";
    event["source"]["userAgent"] = origin.cause() == pb::ChangeOrigin::LIFECYCLE ? "Internal: [ILM-Expiry]" : "";
    for (const char* name : {"x-amz-id-2", "x-amz-request-id", "x-minio-deployment-id", "x-minio-origin-endpoint"})
        event["responseElements"][name] = "";
    Json::Value& details = event["s3"];
    details["s3SchemaVersion"] = "1.0";
    details["configurationId"] = "Config";
    details["bucket"]["name"] = bucket.name();
    details["bucket"]["ownerIdentity"]["principalId"] = bucket.creator();
    details["bucket"]["arn"] = "arn:aws:s3:::" + bucket.name();
    details["object"] = object_json(record, bucket.has_directory());
    return event;
}

}  // namespace sandstore::feed
