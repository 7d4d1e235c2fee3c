// Buckets, and their settings (protocol/settings.h).
#include "services/feed/jobs/notifications.h"
#include "services/s3/content.h"
#include "services/s3/directory_buckets.h"
#include "services/s3/forced_delete.h"
#include "services/s3/import_operations.h"
#include "services/s3/operations.h"
#include "services/s3/pair_operations.h"
#include "services/s3/protocol/directory_headers.h"
#include "services/s3/protocol/error_fields.h"
#include "services/s3/protocol/request_rules.h"
#include "services/s3/protocol/settings.h"
#include "services/s3/request_checks.h"
#include "services/s3/setting_condition.h"

namespace sandstore::s3 {
namespace {

constexpr uint32_t kBucketsListedMax = 10'000;
constexpr std::string_view kFirstRegion = "us-east-1";  // Has manners of its own.
constexpr std::string_view kTransitionMinimumHeader = "x-amz-transition-default-minimum-object-size";
constexpr std::string_view kTransitionMinimumVaries = "varies_by_storage_class";

pb::Bucket describe_bucket(Call& call, pb::Dialect dialect) {
    const Request& request = call.request;
    pb::Bucket bucket;
    bucket.set_name(request.bucket);
    bucket.set_creator(call.user());
    bucket.set_creator_epoch(call.user_epoch());
    bucket.set_dialect(dialect);
    if (dialect == pb::DIALECT_AWS && !call.ignores_acls()) bucket.set_acl(acl_in(request.headers));
    if (bucket.acl() != pb::ACL_PRIVATE) call.demand_right("s3:PutBucketAcl");
    if (const std::string_view ownership = request.header("x-amz-object-ownership"); !ownership.empty()) {
        call.demand_right("s3:PutBucketOwnershipControls");
        put_setting("ownershipControls",
                    XmlWriter("OwnershipControls").open("Rule").add("ObjectOwnership", ownership).finish(), &bucket);
    }
    if (lower_case(request.header("x-amz-bucket-object-lock-enabled")) == "true") {
        call.demand_right("s3:PutBucketObjectLockConfiguration");
        put_setting("versioning", XmlWriter("VersioningConfiguration").add("Status", "Enabled").finish(), &bucket);
        put_setting("object-lock", XmlWriter("ObjectLockConfiguration").add("ObjectLockEnabled", "Enabled").finish(),
                    &bucket);
    }
    return bucket;
}

void apply_bucket_configuration(Call& call, const Element& configuration, pb::Bucket* bucket) {
    const std::string& region = configuration["LocationConstraint"].text;
    if (!region.empty() && region != call.options.region && !call.gateway().accepts_any_region()) {
        fail({400, "InvalidLocationConstraint"}, str_cat("The region of this cluster is ", call.options.region),
             error_field("LocationConstraint", region));
    }
    if (configuration["Tags"].children.empty()) return;
    call.demand_right("s3:PutBucketTagging");
    XmlWriter xml("Tagging");
    xml.open("TagSet");
    for (const Element& element : configuration["Tags"].children) {
        const pb::NamedValue tag = tag_in(element);
        xml.open("Tag").add("Key", tag.name()).add("Value", tag.value()).close();
    }
    put_setting("tagging", xml.finish(), bucket);
}

// Creating one's own bucket again changes nothing, so it succeeds only if the bucket already has what is asked for.
bool has_settings_of(const Bucket& existing, const pb::Bucket& wanted) {
    if (wanted.acl() != existing.settings.acl() || (wanted.object_lock() && !existing.settings.object_lock()))
        return false;
    if (wanted.has_directory() && wanted.directory().inode() != existing.settings.directory().inode()) return false;
    if (wanted.has_import() && wanted.import().source() != existing.settings.import().source()) return false;
    const auto& documents = wanted.documents();
    if (documents.contains("ownershipControls") && wanted.acls_disabled() != existing.settings.acls_disabled())
        return false;
    if (!documents.contains("tagging")) return true;
    const auto tags = [](std::string_view document) {
        return document.empty() ? "" : tags_header(tags_in(Element::parse(document, "Tagging"), kBucketTagsMax));
    };
    return tags(documents.at("tagging")) == tags(existing.document("tagging"));
}

// Terraform reads the lifecycle configuration until this header has the value that it sent.
void add_transition_minimum(Call& call, bool varies) {
    call.add_header(kTransitionMinimumHeader, varies ? kTransitionMinimumVaries : "all_storage_classes_128K");
}

// Inside the compare-and-swap on the bucket's row.
void check_stored_setting(const Request& request, const pb::Bucket& bucket) {
    const auto found = bucket.documents().find(std::string(request.subresource()));
    check_setting_condition(request, found == bucket.documents().end() ? std::string_view() : found->second);
}

}  // namespace

// Reads pages of growing size until the caller may see `count` of the buckets.
static Task<std::vector<BucketPointer>> read_enough_buckets(Call& call, uint32_t count) {
    const std::string prefix(call.request.parameter("prefix"));
    std::string after(call.request.parameter("continuation-token"));
    std::vector<BucketPointer> visible;
    for (uint32_t limit = count; visible.size() < count; limit *= 2) {
        limit = std::min<uint32_t>(limit, kBucketsListedMax);
        const std::vector<BucketPointer> page =
            co_await call.store.buckets().list_page(prefix, after, limit, &call.settings_reading);
        co_await call.confirm_rights();
        if (page.empty()) break;
        after = page.back()->settings.name();
        for (const BucketPointer& bucket : page) {
            if (!bucket->settings.deleted() && call.may_see(*bucket)) visible.push_back(bucket);
        }
    }
    co_return visible;
}

Task<> list_buckets(Call& call) {
    const Request& request = call.request;
    uint32_t left = request.count("max-buckets", kBucketsListedMax, kBucketsListedMax);
    if (left == 0) fail(kInvalidArgument, "max-buckets must be at least 1.");
    std::string_view last;
    const std::vector<BucketPointer> buckets = co_await read_enough_buckets(call, left + 1);
    XmlWriter xml("ListAllMyBucketsResult");
    add_owner(&xml);
    if (request.query.contains("prefix")) xml.add("Prefix", request.parameter("prefix"));
    xml.open("Buckets");
    const std::string_view region = request.parameter("bucket-region");
    for (const BucketPointer& each : buckets) {
        if (!region.empty() && region != call.options.region) break;
        const pb::Bucket& bucket = each->settings;
        if (left-- == 0) {
            xml.close().add("ContinuationToken", last);
            break;
        }
        xml.open("Bucket").add("Name", last = bucket.name()).add("CreationDate", xml_time(bucket.created_us()));
        xml.add("BucketRegion", call.options.region).close();
    }
    co_await call.answer_document(xml.finish());
}

Task<> create_bucket(Call& call) {
    if (!is_bucket_name(call.request.bucket)) {
        fail({400, "InvalidBucketName"},
             "A bucket name must have 3 to 63 lower-case letters, digits, dots or hyphens, and must not be an IP "
             "address.");
    }
    const pb::Dialect dialect = co_await call.gateway().dialect().settle();
    pb::Bucket bucket = describe_bucket(call, dialect);
    const std::string document = co_await call.read_document();
    if (!document.empty()) {
        const Element configuration = parse_request_document(document, "CreateBucketConfiguration");
        apply_bucket_configuration(call, configuration, &bucket);
        if (configuration["Directory"]) co_await bind_directory(call, configuration["Directory"].text, &bucket);
    }
    co_await describe_import(call, &bucket);
    const BucketPointer other = co_await call.store.buckets().create(bucket);
    if (other && (other->settings.creator() != call.user() || other->settings.creator_epoch() < call.user_epoch()))
        fail({409, follows_minio(*other) ? "BucketAlreadyOwnedByYou" : "BucketAlreadyExists"},
             "The requested bucket name is not available.");
    if (other && (call.options.region != kFirstRegion || call.request.headers.contains(kSettingMatch) ||
                  !has_settings_of(*other, bucket))) {
        fail({409, "BucketAlreadyOwnedByYou"}, "The bucket already exists and you own it.");
    }
    call.add_header("Location", "/" + bucket.name());
    co_await call.answer(kOk);
}

Task<> head_bucket(Call& call) {
    if (call.bucket->is_directory()) call.add_header(kBucketTypeHeader, "directory");
    identify_directory(call);
    call.add_header("x-amz-bucket-region", call.options.region);
    return call.answer(kOk);
}

Task<> delete_bucket(Call& call) {
    co_await demand_removable(call);
    if (is_forced_delete(call)) co_await delete_by_force(call);
    co_await feed::delete_notifying_bucket(call.store, call.bucket);
    co_await call.answer(kNoContent);
}

Task<> get_location(Call& call) {
    return call.answer_document(XmlWriter("LocationConstraint")
                                    .add_text(call.options.region == kFirstRegion ? "" : call.options.region)
                                    .finish());
}

Task<> get_bucket_setting(Call& call) {
    const Setting& setting = setting_called(call.request.subresource());
    const std::string document(call.bucket->document(std::string(setting.subresource)));
    if (setting.subresource == "lifecycle")
        add_transition_minimum(call, call.bucket->settings.transition_minimum_varies());
    call.add_header("ETag", setting_etag(document));
    if (!document.empty())
        return call.answer_document(document, setting.root.empty() ? "application/json" : "application/xml");
    if (!setting.missing.empty())
        fail({404, setting.missing}, str_cat("The bucket has no ", setting.subresource, " configuration."));
    return call.answer_document(XmlWriter(setting.root).finish());
}

Task<> put_bucket_setting(Call& call) {
    const std::string_view name = call.request.subresource();
    if (name == "encryption") demand_encrypted_disks(call);
    const std::string document = co_await call.read_document();
    if (name == "encryption" && blocks_customer_keys(document)) co_await demand_api_level(call, "Blocking SSE-C");
    if (name == "policy") co_await call.renew_users();
    const std::string two_way_rule = co_await rule_guarding_setting(call);
    const bool varies = call.request.header(kTransitionMinimumHeader) == kTransitionMinimumVaries;
    const auto edit = [&](pb::Bucket* bucket) {
        check_stored_setting(call.request, *bucket);
        check_imported_setting(call, *bucket);
        put_setting(name, document, bucket);
        check_directory_settings(*bucket);
        check_paired_settings(two_way_rule, *bucket);
        if (name == "policy") call.bind_policy_users(bucket);
        if (name == "lifecycle") bucket->set_transition_minimum_varies(varies);
    };
    co_await call.store.buckets().change(call.bucket, edit);
    if (name == "lifecycle") add_transition_minimum(call, varies);
    const int code = name == "policy" || (name == "tagging" && !follows_minio(*call.bucket)) ? kNoContent : kOk;
    co_await call.answer(code);
}

Task<> delete_bucket_setting(Call& call) {
    const auto edit = [&call](pb::Bucket* bucket) {
        check_stored_setting(call.request, *bucket);
        delete_setting(call.request.subresource(), bucket);
    };
    co_await call.store.buckets().change(call.bucket, edit);
    co_await call.answer(kNoContent);
}

Task<> get_policy_status(Call& call) {
    if (!call.bucket->policy && !follows_minio(*call.bucket))
        fail({404, "NoSuchBucketPolicy"}, "The bucket has no policy.");
    const bool is_open = call.bucket->policy && is_public(*call.bucket->policy);
    return call.answer_document(XmlWriter("PolicyStatus").add("IsPublic", is_open).finish());
}

Task<> preflight(Call& call) {
    const std::string_view origin = call.request.header("origin");
    const std::string_view method = call.request.header("access-control-request-method");
    if (origin.empty() || method.empty())
        fail({400, "BadRequest"}, "An OPTIONS request requires the Origin and Access-Control-Request-Method headers.");
    const std::string headers = cors_headers(call.gateway().cors_of(call.bucket.get()), origin, method,
                                             call.request.header("access-control-request-headers"));
    if (headers.empty()) fail({403, "AccessForbidden"}, "CORSResponse: This CORS request is not allowed.");
    call.add_headers(headers);
    return call.answer(kOk);
}

}  // namespace sandstore::s3
