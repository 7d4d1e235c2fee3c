// Buckets, and their settings (protocol/settings.h).
#include "services/s3/content.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {
namespace {

constexpr uint32_t kBucketsListedMax = 10'000;
constexpr std::string_view kFirstRegion = "us-east-1";  // Has manners of its own.

pb::Bucket describe_bucket(Call& call) {
    const Request& request = call.request;
    pb::Bucket bucket;
    bucket.set_name(request.bucket);
    bucket.set_creator(call.user());
    bucket.set_acl(acl_in(request.headers));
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

}  // namespace

Task<> list_buckets(Call& call) {
    const Request& request = call.request;
    uint32_t left = request.count("max-buckets", kBucketsListedMax, kBucketsListedMax);
    if (left == 0) fail(kInvalidArgument, "max-buckets must be at least 1.");
    std::string_view last = request.parameter("continuation-token");
    const std::vector<BucketPointer> buckets = co_await call.store.buckets().list(&call.settings_reading);
    XmlWriter xml("ListAllMyBucketsResult");
    add_owner(&xml);
    if (request.query.contains("prefix")) xml.add("Prefix", request.parameter("prefix"));
    xml.open("Buckets");
    for (const BucketPointer& each : buckets) {
        const pb::Bucket& bucket = each->settings;
        if (bucket.deleted() || bucket.name() <= last || !bucket.name().starts_with(request.parameter("prefix")))
            continue;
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
    const pb::Bucket bucket = describe_bucket(call);
    const std::string document = co_await call.read_document();
    if (!document.empty()) {
        const std::string region = Element::parse(document, "CreateBucketConfiguration")["LocationConstraint"].text;
        if (!region.empty() && region != call.options.region)
            fail({400, "InvalidLocationConstraint"}, str_cat("The region of this cluster is ", call.options.region));
    }
    const BucketPointer other = co_await call.store.buckets().create(bucket);
    if (other && other->settings.creator() != call.user())
        fail({409, "BucketAlreadyExists"}, "The requested bucket name is not available.");
    // Nobody is to believe in a lock that is not there.
    if (other && (call.options.region != kFirstRegion || bucket.object_lock() > other->settings.object_lock() ||
                  bucket.acl() != other->settings.acl())) {
        fail({409, "BucketAlreadyOwnedByYou"}, "The bucket already exists and you own it.");
    }
    call.add_header("Location", "/" + bucket.name());
    co_await call.answer(kOk);
}

Task<> head_bucket(Call& call) {
    call.add_header("x-amz-bucket-region", call.options.region);
    return call.answer(kOk);
}

Task<> delete_bucket(Call& call) {
    co_await call.store.delete_bucket(call.bucket);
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
    const auto edit = [&](pb::Bucket* bucket) { put_setting(name, document, bucket); };
    co_await call.store.buckets().change(call.bucket, edit);
    const int code = name == "policy" || name == "tagging" ? kNoContent : kOk;
    co_await call.answer(code);
}

Task<> delete_bucket_setting(Call& call) {
    const auto edit = [&call](pb::Bucket* bucket) { delete_setting(call.request.subresource(), bucket); };
    co_await call.store.buckets().change(call.bucket, edit);
    co_await call.answer(kNoContent);
}

Task<> get_policy_status(Call& call) {
    if (!call.bucket->policy) fail({404, "NoSuchBucketPolicy"}, "The bucket has no policy.");
    return call.answer_document(XmlWriter("PolicyStatus").add("IsPublic", is_public(*call.bucket->policy)).finish());
}

Task<> preflight(Call& call) {
    const std::string_view origin = call.request.header("origin");
    const std::string_view method = call.request.header("access-control-request-method");
    if (origin.empty() || method.empty())
        fail({400, "BadRequest"}, "An OPTIONS request requires the Origin and Access-Control-Request-Method headers.");
    const std::string headers =
        cors_headers(call.bucket->settings, origin, method, call.request.header("access-control-request-headers"));
    if (headers.empty()) fail({403, "AccessForbidden"}, "CORSResponse: This CORS request is not allowed.");
    call.add_headers(headers);
    return call.answer(kOk);
}

}  // namespace sandstore::s3
