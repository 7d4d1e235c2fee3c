#include "apps/s3/bucket_settings.h"

#include <json/value.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "runtime/json/strict_json.h"
#include "services/objects/errors.h"
#include "services/s3/protocol/words.h"

namespace sandstore::s3 {

std::string read_bucket_setting(const Place& bucket, const std::string& subresource) {
    std::string document;
    try {
        document = bucket.call_bucket({"GET", {{subresource, ""}}}).body;
    } catch (const Refused& refused) {
        const bool is_absent = refused.code == kNoSuchBucket.http && refused.name != kNoSuchBucket.name;
        if (is_absent || refused.code == kNotImplemented.http || refused.code == kMethodNotAllowed.http) return "";
        throw;
    }
    if (!trimmed(document).starts_with('<')) return std::string(trimmed(document));
    const Element root = Element::parse(document, "");
    if (subresource == "acl" && !grants_to_others(root)) return "";
    // A service that does not know the subresource may list the bucket instead.
    return root.children.empty() || root.name == "ListBucketResult" ? "" : document;
}

bool grants_to_others(const Element& acl) {
    const std::vector<Element>& grants = acl["AccessControlList"].children;
    if (grants.empty()) return false;
    // Garage names no owner, and grants only to the key that asks.
    const std::string& owner = acl["Owner"]["ID"] ? acl["Owner"]["ID"].text : grants.front()["Grantee"]["ID"].text;
    return std::ranges::any_of(grants, [&owner](const Element& grant) {
        const Element& grantee = grant["Grantee"];
        return grantee["URI"] || grantee["EmailAddress"] || grantee["ID"].text != owner;
    });
}

uint64_t read_minio_quota(const Place& bucket) {
    const Reply reply =
        bucket.endpoint->call("minio", "admin/v3/get-bucket-quota", {"GET", {{"bucket", bucket.bucket}}});
    std::string error;
    const std::optional<Json::Value> quota = parse_json(reply.body, &error);
    if (!quota || !quota->isObject()) throw std::runtime_error("the response is not a quota");
    for (const char* name : {"size", "quota"}) {
        if ((*quota)[name].isUInt64() && (*quota)[name].asUInt64() != 0) return (*quota)[name].asUInt64();
    }
    return 0;
}

}  // namespace sandstore::s3
