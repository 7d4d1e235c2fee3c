#include "services/s3/protocol/settings.h"

#include <algorithm>
#include <set>

#include "runtime/check.h"
#include "runtime/json/strict_json.h"
#include "services/objects/errors.h"
#include "services/policy/vocabulary.h"
#include "services/s3/protocol/attributes.h"
#include "services/s3/protocol/request_rules.h"
#include "services/s3/protocol/website_settings.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {
namespace {

constexpr ErrorCode kInvalidState{409, "InvalidBucketState"};
constexpr ErrorCode kMalformedPolicy{400, "MalformedPolicy"};
constexpr size_t kRuleIdBytesMax = 255;
constexpr uint64_t kRetentionDaysMax = 36'500;

uint32_t count_in(const Element& element, uint64_t least = 1) {
    return element ? static_cast<uint32_t>(number_argument(element.name, element.text, least, INT32_MAX)) : 0;
}

// --- Lifecycle

void read_filter(const Element& filter, pb::LifecycleRule* rule) {
    if (filter.children.size() > 1)
        fail(kMalformedXml, "A Filter must have at most one element. Use And to combine several.");
    const Element& terms = filter["And"] ? filter["And"] : filter;
    terms.allow_only({"Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"});
    rule->set_prefix(terms["Prefix"].text);
    for (const Element* tag : terms.all("Tag")) *rule->add_tags() = tag_in(*tag);
    if (const Element& size = terms["ObjectSizeGreaterThan"])
        rule->set_larger_than(number_argument(size.name, size.text, 0, INT64_MAX));
    if (const Element& size = terms["ObjectSizeLessThan"])
        rule->set_smaller_than(number_argument(size.name, size.text, 1, INT64_MAX));
}

pb::LifecycleRule lifecycle_rule_in(const Element& xml, const pb::Bucket& bucket) {
    const bool is_minio = bucket.dialect() == pb::DIALECT_MINIO;
    if (!xml.all("Transition").empty() || !xml.all("NoncurrentVersionTransition").empty()) {
        fail(kNotImplemented, "Transitions are not implemented: there is one storage class.");
    }
    xml.allow_only({"ID", "Status", "Prefix", "Filter", "Expiration", "NoncurrentVersionExpiration",
                    "AbortIncompleteMultipartUpload"});
    if (xml["Prefix"] && xml["Filter"]) fail(kMalformedXml, "A Rule cannot have both Prefix and Filter.");
    pb::LifecycleRule rule;
    rule.set_id(xml["ID"].text);
    rule.set_prefix(xml["Prefix"].text);
    if (xml["Filter"]) read_filter(xml["Filter"], &rule);
    const Element& current = xml["Expiration"];
    if (!is_minio) current.allow_only({"Days", "Date", "ExpiredObjectDeleteMarker"});
    rule.set_days(count_in(current["Days"]));
    rule.set_lone_markers(current["ExpiredObjectDeleteMarker"].is_true());
    rule.set_all_versions(current["ExpiredObjectAllVersions"].is_true());
    if (rule.all_versions() && (rule.days() == 0 || bucket.object_lock()))
        fail(kInvalidArgument, "ExpiredObjectAllVersions requires Days, and a bucket without Object Lock.");
    if (current["Date"]) {
        rule.set_date_us(parse_xml_time(trimmed(current["Date"].text)).value_or(0));
        if (rule.date_us() == 0 || rule.date_us() % (86'400 * kSecondUs) != 0)
            fail(kInvalidArgument, "'Date' must be at midnight GMT");
    }
    if ((rule.days() != 0) + (rule.date_us() != 0) + rule.lone_markers() > 1)
        fail(kMalformedXml, "An Expiration must have only one of Days, Date and ExpiredObjectDeleteMarker.");
    if (const Element& noncurrent = xml["NoncurrentVersionExpiration"]) {
        noncurrent.allow_only({"NoncurrentDays", "NewerNoncurrentVersions"});
        rule.set_noncurrent_kept(count_in(noncurrent["NewerNoncurrentVersions"]));
        rule.set_noncurrent_at_once(is_minio && rule.noncurrent_kept() != 0 && !noncurrent["NoncurrentDays"]);
        if (!rule.noncurrent_at_once()) rule.set_noncurrent_days(count_in(noncurrent.needed("NoncurrentDays")));
    }
    if (const Element& uploads = xml["AbortIncompleteMultipartUpload"]) {
        rule.set_upload_days(count_in(uploads.needed("DaysAfterInitiation")));
        if (!rule.tags().empty() || rule.has_larger_than() || rule.has_smaller_than())
            fail(kInvalidRequest, "AbortIncompleteMultipartUpload cannot be combined with tag or size filters.");
    }
    if (current.children.empty() && !xml["NoncurrentVersionExpiration"] && rule.upload_days() == 0)
        fail(kInvalidRequest, "At least one action needs to be specified in a rule");
    return rule;
}

void read_lifecycle(const Element& document, pb::Bucket* bucket) {
    bucket->clear_lifecycle();
    document.allow_only({"Rule"});
    if (document && document.children.empty()) document.needed("Rule");
    std::set<std::string> ids;
    for (const Element& xml : document.children) {
        const pb::LifecycleRule rule = lifecycle_rule_in(xml, *bucket);
        if (rule.id().size() > kRuleIdBytesMax || (!rule.id().empty() && !ids.insert(rule.id()).second)) {
            fail(kInvalidArgument, "A rule ID must be unique and have at most 255 characters.");
        }
        if (xml.needed("Status").choice({"Disabled", "Enabled"}) == 1) *bucket->add_lifecycle() = rule;
    }
}

// --- CORS

void read_cors(const Element& document, pb::Bucket* bucket) {
    constexpr std::string_view kMethods[] = {"GET", "PUT", "POST", "DELETE", "HEAD"};
    bucket->clear_cors();
    document.allow_only({"CORSRule"});
    if (document && document.children.empty()) document.needed("CORSRule");
    for (const Element& xml : document.children) {
        xml.allow_only({"ID", "AllowedOrigin", "AllowedMethod", "AllowedHeader", "ExposeHeader", "MaxAgeSeconds"});
        pb::CorsRule& rule = *bucket->add_cors();
        for (const Element& each : xml.children) {
            const std::string text(trimmed(each.text));
            check_header_value(text);
            if (std::ranges::count(text, '*') > 1)
                fail(kInvalidRequest, str_cat(each.name, " can not have more than one wildcard."));
            if (each.name == "AllowedOrigin") rule.add_origins(text);
            if (each.name == "AllowedHeader") rule.add_headers(lower_case(text));
            if (each.name == "ExposeHeader") rule.add_exposed(text);
            if (each.name == "MaxAgeSeconds") rule.set_max_age_s(count_in(each, 0));
            if (each.name != "AllowedMethod") continue;
            if (std::ranges::count(kMethods, text) == 0)
                fail(kInvalidRequest, "Found unsupported HTTP method in CORS config.");
            rule.add_methods(text);
        }
        if (rule.origins().empty() || rule.methods().empty())
            fail(kMalformedXml, "A CORSRule requires AllowedOrigin and AllowedMethod.");
    }
}

using Texts = google::protobuf::RepeatedPtrField<std::string>;

bool matches_any(const Texts& patterns, std::string_view text) {
    return std::ranges::any_of(patterns, [text](std::string_view pattern) {
        const size_t star = pattern.find('*');
        if (star == std::string_view::npos) return pattern == text;
        return text.size() + 1 >= pattern.size() && text.starts_with(pattern.substr(0, star)) &&
               text.ends_with(pattern.substr(star + 1));
    });
}

std::string header_of(std::string_view name, const Texts& values) {
    std::string line;
    for (const std::string& value : values) str_append(&line, line.empty() ? name : ", ", value);
    return line.empty() ? line : line + "\r\n";
}

// --- Who may do what

std::vector<Json::Value> each_of(const Json::Value& one_or_many) {
    if (one_or_many.isArray() || one_or_many.isNull()) return {one_or_many.begin(), one_or_many.end()};
    return {one_or_many};
}

// Policies name many that only AWS has, and these do no harm: so only what cannot be one is refused.
bool can_be_action(const std::string& action) {
    const auto begins = [&action](std::string_view verb) { return action.starts_with(str_cat("s3:", verb)); };
    return action == "*" || (begins("") && action.find('*') != std::string::npos) ||
           std::ranges::any_of(list_in("abort bypass create delete get list object put replicate restore", " "),
                               begins);
}

// MinIO also accepts the start of the name and a wildcard. The policy still applies only to its own bucket.
bool is_resource_of(const pb::Bucket& bucket, const std::string& resource) {
    const std::string own = str_cat("arn:aws:s3:::", bucket.name(), "/");
    if ((resource + "/").starts_with(own)) return true;
    const size_t star = resource.find('*');
    return bucket.dialect() == pb::DIALECT_MINIO && resource.starts_with("arn:aws:s3:::") &&
           star != std::string::npos && own.starts_with(resource.substr(0, star));
}

void read_policy(const Element& document, pb::Bucket* bucket) {
    if (!document) return;
    std::string error;
    const std::optional<Policy> policy = parse_policy(document.text, PolicyKind::kResource, &error);
    const std::optional<Json::Value> json = policy ? parse_json(document.text, &error) : std::nullopt;
    if (!json) fail(kMalformedPolicy, error);
    for (const Json::Value& statement : each_of((*json)["Statement"])) {
        for (const Json::Value& resource : each_of(statement["Resource"])) {
            if (!is_resource_of(*bucket, resource.asString()))
                fail(kMalformedPolicy, "Policy has invalid resource: it must refer to this bucket");
        }
        for (const Json::Value& action : each_of(statement["Action"])) {
            if (!can_be_action(lower_case(action.asString()))) fail(kMalformedPolicy, "Policy has invalid action");
        }
    }
    if (const std::string problem = problem_with_vocabulary(*policy); !problem.empty()) fail(kMalformedPolicy, problem);
    if (bucket->block_public_policy() && is_public(*policy))
        fail(kAccessDenied, "The policy is public, and BlockPublicPolicy is enabled on the bucket.");
}

void read_public_access(const Element& document, pb::Bucket* bucket) {
    document.allow_only({"BlockPublicAcls", "IgnorePublicAcls", "BlockPublicPolicy", "RestrictPublicBuckets"});
    bucket->set_block_public_acls(document["BlockPublicAcls"].is_true());
    bucket->set_ignore_public_acls(document["IgnorePublicAcls"].is_true());
    bucket->set_block_public_policy(document["BlockPublicPolicy"].is_true());
    bucket->set_restrict_public(document["RestrictPublicBuckets"].is_true());
}

void read_ownership(const Element& document, pb::Bucket* bucket) {
    bucket->set_acls_disabled(document &&
                              document.needed("Rule")
                                      .needed("ObjectOwnership")
                                      .choice({"BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter"}) == 0);
    if (!bucket->acls_disabled() || bucket->acl() == pb::ACL_PRIVATE) return;
    fail({400, "InvalidBucketAclWithObjectOwnership"}, "A bucket with BucketOwnerEnforced cannot have an ACL.");
}

// --- The others

void read_versioning(const Element& document, pb::Bucket* bucket) {
    const bool is_enabled = document.needed("Status").choice({"Suspended", "Enabled"}) == 1;
    if (!is_enabled && bucket->object_lock())
        fail(kInvalidState, "Versioning cannot be suspended on a bucket with Object Lock.");
    bucket->set_versioning(is_enabled ? pb::VERSIONING_ENABLED : pb::VERSIONING_SUSPENDED);
}

void read_consistency(const Element& document, pb::Bucket* bucket) {
    document.allow_only({"Reads", "Writes"});
    bucket->set_reads(consistency_called(document["Reads"].text));
    bucket->set_writes(consistency_called(document["Writes"].text));
}

void read_object_lock(const Element& document, pb::Bucket* bucket) {
    document.allow_only({"ObjectLockEnabled", "Rule"});
    document.needed("ObjectLockEnabled").choice({"Enabled"});
    if (bucket->versioning() != pb::VERSIONING_ENABLED)
        fail(kInvalidState, "Object Lock requires versioning to be enabled.");
    bucket->set_object_lock(true);
    bucket->clear_default_days();
    if (!document["Rule"]) return;
    const Element& rule = document["Rule"].needed("DefaultRetention");
    bucket->set_default_mode(retention_mode_in(rule));
    if (!rule["Days"] == !rule["Years"])
        fail(kMalformedXml, "DefaultRetention must have exactly one of Days and Years.");
    const uint64_t days = count_in(rule["Days"]) + uint64_t{365} * count_in(rule["Years"]);
    if (days > kRetentionDaysMax) fail(kInvalidArgument, "The default retention period must not exceed 100 years.");
    bucket->set_default_days(static_cast<uint32_t>(days));
}

void read_encryption(const Element& document, pb::Bucket*) {
    if (!document) return;
    const Element& rule = document.needed("Rule");
    rule["BucketKeyEnabled"].is_true();  // As in AWS, it is stored and affects only SSE-KMS.
    for (const Element& type : rule["BlockedEncryptionTypes"].children) type.choice({"NONE", "SSE-C"});
    if (rule["BlockedEncryptionTypes"] && !rule["ApplyServerSideEncryptionByDefault"]) return;
    const Element& algorithm = rule.needed("ApplyServerSideEncryptionByDefault").needed("SSEAlgorithm");
    if (algorithm.choice({"AES256", "aws:kms", "aws:kms:dsse"}) != 0)
        fail(kNotImplemented, "SSE-KMS is not implemented.");
}

void read_tagging(const Element& document, pb::Bucket*) {
    if (document) tags_in(document, kBucketTagsMax);
}

void read_website(const Element& document, pb::Bucket*) {
    if (document) WebsiteSettings::read(document);
}

constexpr Setting kSettings[] = {
    {"cors", "CORSConfiguration", "NoSuchCORSConfiguration", read_cors},
    {"encryption", "ServerSideEncryptionConfiguration", "ServerSideEncryptionConfigurationNotFoundError",
     read_encryption},
    {"lifecycle", "LifecycleConfiguration", "NoSuchLifecycleConfiguration", read_lifecycle},
    {"object-lock", "ObjectLockConfiguration", "ObjectLockConfigurationNotFoundError", read_object_lock},
    {"ownershipControls", "OwnershipControls", "OwnershipControlsNotFoundError", read_ownership},
    {"policy", "", "NoSuchBucketPolicy", read_policy},
    {"publicAccessBlock", "PublicAccessBlockConfiguration", "NoSuchPublicAccessBlockConfiguration", read_public_access},
    {"tagging", "Tagging", "NoSuchTagSet", read_tagging},
    {"versioning", "VersioningConfiguration", "", read_versioning},
    {"website", "WebsiteConfiguration", "NoSuchWebsiteConfiguration", read_website},
    {"consistency", "ConsistencyConfiguration", "", read_consistency},
};

}  // namespace

std::span<const Setting> settings() {
    return kSettings;
}

const Setting& setting_called(std::string_view subresource) {
    const Setting* found = std::ranges::find(kSettings, subresource, &Setting::subresource);
    SANDSTORE_CHECK(found != std::end(kSettings), subresource, " is no setting");
    return *found;
}

void put_setting(std::string_view subresource, const std::string& document, pb::Bucket* bucket) {
    const Setting& setting = setting_called(subresource);
    setting.read(setting.root.empty() ? Element{"JSON", document, {}} : parse_request_document(document, setting.root),
                 bucket);
    (*bucket->mutable_documents())[std::string(subresource)] = document;
}

void delete_setting(std::string_view subresource, pb::Bucket* bucket) {
    setting_called(subresource).read({}, bucket);
    bucket->mutable_documents()->erase(std::string(subresource));
}

pb::Consistency consistency_called(std::string_view word) {
    constexpr std::string_view kWords[] = {"", "one", "quorum", "all"};
    const auto found = std::ranges::find(kWords, lower_case(word));
    if (found == std::end(kWords)) fail(kInvalidArgument, "The consistency level must be one, quorum or all.");
    return static_cast<pb::Consistency>(found - kWords);
}

void check_acl(pb::CannedAcl acl, const pb::Bucket& bucket) {
    if (acl == pb::ACL_PRIVATE) return;
    if (bucket.acls_disabled()) fail({400, "AccessControlListNotSupported"}, "The bucket does not allow ACLs");
    if (bucket.block_public_acls())
        fail(kAccessDenied, "The ACL is public, and BlockPublicAcls is enabled on the bucket.");
}

bool blocks_customer_keys(std::string_view document) {
    if (document.empty()) return false;
    const Element configuration = Element::parse(document, "");
    return std::ranges::any_of(configuration["Rule"]["BlockedEncryptionTypes"].children,
                               [](const Element& type) { return trimmed(type.text) == "SSE-C"; });
}

bool is_public(const Policy& policy) {
    return std::ranges::any_of(policy.statements, [](const PolicyStatement& statement) {
        return !statement.denies && (statement.not_principals || std::ranges::count(statement.principals, "*") > 0);
    });
}

std::string cors_headers(const pb::Bucket& bucket, std::string_view origin, std::string_view method,
                         std::string_view headers) {
    const std::string wanted = lower_case(headers);
    for (const pb::CorsRule& rule : bucket.cors()) {
        const auto is_allowed = [&rule](std::string_view name) { return matches_any(rule.headers(), name); };
        if (!matches_any(rule.origins(), origin) || !matches_any(rule.methods(), method) ||
            !std::ranges::all_of(list_in(wanted, ","), is_allowed))
            continue;
        const bool is_for_all = std::ranges::count(rule.origins(), "*") > 0;
        return str_cat("Access-Control-Allow-Origin: ", is_for_all ? "*" : origin, "\r\n",
                       is_for_all ? "" : "Access-Control-Allow-Credentials: true\r\n",
                       header_of("Access-Control-Allow-Methods: ", rule.methods()),
                       header_of("Access-Control-Expose-Headers: ", rule.exposed()),
                       wanted.empty() ? "" : str_cat("Access-Control-Allow-Headers: ", wanted, "\r\n"),
                       rule.has_max_age_s() ? str_cat("Access-Control-Max-Age: ", rule.max_age_s(), "\r\n") : "");
    }
    return "";
}

}  // namespace sandstore::s3
