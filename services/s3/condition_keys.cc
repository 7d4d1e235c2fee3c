#include "services/s3/condition_keys.h"

#include <algorithm>
#include <initializer_list>
#include <string>

#include "actors/objects/object_keys.h"
#include "runtime/text.h"
#include "services/policy/condition_values.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

class ConditionValues {
 public:
    explicit ConditionValues(const CheckedAction& checked) : checked_(checked), request_(checked.request) {}

    RequestContext collect() {
        add_header("referer", "aws:Referer");
        add_header("user-agent", "aws:UserAgent");
        add_signature();
        add_version();
        if (checked_.action.starts_with("s3:ListBucket")) add_listing();
        if (checked_.action.starts_with("s3:DeleteObject") && is({"DeleteObject", "DeleteObjects", "Batch"}))
            add_header("if-match");
        if (checked_.action.starts_with("s3:Put") || checked_.action == "s3:CreateBucket" ||
            checked_.action == "s3:BypassGovernanceRetention") {
            add_written_attributes();
        }
        if (checked_.existing != nullptr) {
            for (const pb::NamedValue& tag : checked_.existing->tags())
                values_.add("s3:ExistingObjectTag/" + tag.name(), tag.value());
        }
        return std::move(values_);
    }

 private:
    bool is(std::initializer_list<std::string_view> operations) const {
        return std::ranges::count(operations, checked_.operation) > 0;
    }
    bool is_copy() const { return is({"CopyObject", "UploadPartCopy"}); }

    void add_header(std::string_view name, std::string_view key) {
        if (const std::string_view value = request_.header(name); !value.empty()) values_.add(key, std::string(value));
    }
    void add_header(std::string_view name) { add_header(name, str_cat("s3:", name)); }

    void add_signature() {
        const Claim* claim = checked_.claim;
        const bool is_form = is({"PostObject"});
        if (!is_form) add_header("x-amz-content-sha256");
        if (claim == nullptr) return;
        values_.add("s3:authType", std::string(claim->place));
        values_.add("s3:signatureversion", std::string(claim->scope.empty() ? "AWS" : kAlgorithm));
        if (!is_form && request_.header("x-amz-content-sha256").empty())
            values_.add("s3:x-amz-content-sha256", std::string(kUnsignedPayload));
        // As in AWS, only a URL or a form has an age, in milliseconds.
        const std::optional<uint64_t> signed_us = parse_amz_time(claim->time);
        if (signed_us && claim->place != "REST-HEADER")
            values_.add("s3:signatureAge", str_cat((checked_.wall_us - std::min(checked_.wall_us, *signed_us)) / 1000));
    }

    // A copy reads the version that its source names, and writes none that could be named.
    void add_version() {
        const std::string_view action = checked_.action;
        if (is_copy()) {
            if (!action.starts_with("s3:GetObjectVersion")) return;
            std::string_view source = request_.header("x-amz-copy-source");
            take_until(&source, "?versionId=");
            const bool was_found = checked_.existing != nullptr && checked_.existing->sequence() != 0;
            values_.add("s3:VersionId", was_found ? version_id_of(*checked_.existing) : std::string(source));
            return;
        }
        const bool takes_version =
            action.find("ObjectVersion") != std::string_view::npos ||
            (!creates_object() && (action.ends_with("Retention") || action.ends_with("LegalHold")));
        if (takes_version && request_.query.contains("versionId"))
            values_.add("s3:VersionId", std::string(request_.parameter("versionId")));
    }

    void add_listing() {
        const bool lists_objects = checked_.operation.starts_with("ListObject");
        if (!lists_objects && !is({"ListMultipartUploads"})) return;
        for (const std::string_view name : {"prefix", "delimiter", "max-keys"}) {
            if (!request_.query.contains(name) || (name == "max-keys" && !lists_objects)) continue;
            std::string value(request_.parameter(name));
            if (name == "max-keys") {  // The listing accepts blanks and more digits than a numeric condition does.
                const std::optional<uint64_t> count = whole_number(trimmed(value));
                if (!count) continue;
                value = str_cat(*count);
            }
            values_.add(str_cat("s3:", name), std::move(value));
        }
    }

    bool is_upload_step() const { return is({"CreateMultipartUpload", "UploadPart", "UploadPartCopy"}); }
    bool creates_object() const {
        return is_upload_step() || is({"PutObject", "CopyObject", "PostObject", "Batch", "CompleteMultipartUpload"});
    }

    // What a body asks for has been put among the headers by now (attribute_operations.cc), and so has what an upload
    // was created with (upload_operations.cc).
    void add_written_attributes() {
        const bool creates = creates_object();
        if (creates) add_creation();
        if (creates || is({"PutObjectAcl", "PutBucketAcl", "CreateBucket"})) add_header("x-amz-acl");
        if (is({"CreateBucket"})) add_header("x-amz-object-ownership");
        if (creates || is({"PutObjectRetention"})) add_retention();
        if (creates || is({"PutObjectLegalHold"}))
            add_header("x-amz-object-lock-legal-hold", "s3:object-lock-legal-hold");
        if (!creates && !is({"PutObjectTagging"})) return;
        for (const pb::NamedValue& tag : tags_in(request_.header("x-amz-tagging"))) {
            values_.add("s3:RequestObjectTag/" + tag.name(), tag.value());
            values_.add("s3:RequestObjectTagKeys", tag.name());
        }
    }

    void add_creation() {
        values_.add("s3:ObjectCreationOperation", str_cat(!is_upload_step()));
        add_header("x-amz-storage-class");
        add_header("x-amz-website-redirect-location");
        add_header("x-amz-server-side-encryption");
        add_header("x-amz-server-side-encryption-customer-algorithm");
        if (!is_upload_step()) {
            add_header("if-match");
            add_header("if-none-match");
        }
        if (is({"CopyObject"})) add_header("x-amz-metadata-directive");
        if (!is_copy()) return;
        std::string_view source = request_.header("x-amz-copy-source");
        const std::string path = url_decode(take_until(&source, "?versionId="));
        values_.add("s3:x-amz-copy-source", path.substr(path.starts_with('/') ? 1 : 0));
    }

    void add_retention() {
        constexpr uint64_t kRetentionDayUs = 86'400 * kSecondUs;
        add_header("x-amz-object-lock-mode", "s3:object-lock-mode");
        const std::string_view until = request_.header("x-amz-object-lock-retain-until-date");
        const std::optional<uint64_t> until_us = parse_xml_time(until);
        if (!until_us) return;
        // The operation accepts spellings that a date condition does not.
        values_.add("s3:object-lock-retain-until-date", parse_moment(until) ? std::string(until) : xml_time(*until_us));
        const uint64_t left_us = *until_us - std::min(*until_us, checked_.wall_us);
        values_.add("s3:object-lock-remaining-retention-days",
                    str_cat((left_us + kRetentionDayUs - 1) / kRetentionDayUs));
    }

    const CheckedAction& checked_;
    const Request& request_;
    RequestContext values_;
};

}  // namespace

RequestContext condition_values_of(const CheckedAction& checked) {
    return ConditionValues(checked).collect();
}

}  // namespace sandstore::s3
