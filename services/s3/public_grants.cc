// GET /BUCKET?sandstore-public: what a bucket's policy and ACLs grant to everyone. It errs on the side of listing too
// much: conditions and Deny statements are not evaluated.
#include "runtime/json/strict_json.h"
#include "services/s3/listed_metadata.h"
#include "services/s3/operations.h"
#include "services/s3/protocol/imports.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {
namespace {

constexpr uint32_t kVersionsScannedMax = 1000;  // For one response.
constexpr uint64_t kScannedVersionBytes = 4 << 10;

void add_public_statements(const Bucket& bucket, XmlWriter* xml) {
    if (!bucket.policy || bucket.settings.restrict_public()) return;
    std::string ignored;
    const Json::Value texts = parse_json(bucket.document("policy"), &ignored).value_or(Json::Value())["Statement"];
    Policy one;
    for (Json::ArrayIndex i = 0; i < bucket.policy->statements.size(); ++i) {
        one.statements = {bucket.policy->statements[i]};
        if (is_public(one)) xml->open("Grant").add("Policy", json_line(texts.isArray() ? texts[i] : texts)).close();
    }
}

std::string_view name_of_acl(pb::CannedAcl acl) {
    return pb::CannedAcl_IsValid(acl) ? kAclNames[acl] : "unknown";
}

}  // namespace

Task<> list_public_grants(Call& call) {
    for (const char* action : {"s3:GetBucketAcl", "s3:ListBucketVersions"}) call.demand_right(action);
    const std::optional<std::string> from = from_hex(call.request.parameter("continuation-token"));
    if (!from) fail(kInvalidArgument, "The continuation token provided is incorrect");
    XmlWriter xml("PublicGrants");
    if (from->empty()) add_public_statements(*call.bucket, &xml);
    if (!honours_acls(call.bucket->settings)) co_return co_await call.answer_document(xml.finish());
    if (from->empty() && call.bucket->settings.acl() != pb::ACL_PRIVATE)
        xml.open("Grant").add("Acl", name_of_acl(call.bucket->settings.acl())).close();

    co_await reserve_or_slow_down(&call.memory, kVersionsScannedMax * kScannedVersionBytes);
    ObjectStore::List list;
    list.set_kind(ObjectStore::List::VERSIONS);
    list.set_limit(kVersionsScannedMax);
    pb::ObjectsRead page = co_await call.store.list(call.bucket, *from, list);
    if (call.bucket->is_directory()) co_await read_listed_metadata(call, &page);
    for (const pb::ObjectEntry& entry : page.entries()) {
        if (entry.object().acl() == pb::ACL_PRIVATE) continue;
        xml.open("Grant").add("Acl", name_of_acl(entry.object().acl())).add("Key", url_encode(entry.key(), true));
        if (!entry.latest()) xml.add("VersionId", version_id_of(entry.object()));
        xml.close();
    }
    if (!page.next().empty()) xml.add("NextContinuationToken", to_hex(page.next()));
    co_await call.answer_document(xml.finish());
}

}  // namespace sandstore::s3
