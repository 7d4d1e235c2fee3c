// ACLs, tags, retention and legal holds. What a body asks for is put where a PUT would have it, among the headers,
// before the right is looked at: so one condition of a policy holds for both ways.
#include "services/s3/content.h"
#include "services/s3/import_operations.h"
#include "services/s3/operations.h"
#include "services/s3/pair_operations.h"
#include "services/s3/protocol/request_rules.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {
namespace {

// The header names the version, by its write.
Task<> take_arriving_tags(Call& call, pb::ChangeObject step) {
    call.demand_right("s3:PutObjectTagging");
    add_arrival(call, &step);
    const pb::ObjectChanged changed = co_await call.store.change(call.bucket, call.request.key, std::move(step));
    demand(changed.refusal());
    co_await call.answer(kOk);
}

Task<> amend(Call& call, pb::ChangeObject step) {
    if (is_arrival(call)) co_return co_await take_arriving_tags(call, std::move(step));
    step.set_bypass_governance(call.bypasses_governance(call.request.key));
    const std::string_view action = operation_of(call.request).action;
    const pb::ObjectVersion object = co_await call.open(call.bucket, call.request.key, call.version(), action, false);
    if (step.amend().has_retention() || step.amend().has_legal_hold()) demand_object_lock(call);
    check_acl(step.amend().acl(), call.bucket->settings);
    // The version by whose tags it was allowed; of a null version at least its content.
    step.set_if_match(etag_of(object));
    step.mutable_amend()->set_version(object.named() ? version_of(object) : call.version());
    add_import(call, &step);
    const pb::ObjectChanged changed = co_await call.store.change(call.bucket, call.request.key, std::move(step));
    if (changed.refusal() == pb::REFUSAL_PRECONDITION)
        fail({409, "OperationAborted"}, "The object was overwritten by a concurrent request. Try again.");
    demand(changed.refusal());
    call.add_version(changed.version(), changed.imported_id());
    const int code = call.request.method == "DELETE" ? kNoContent : kOk;
    co_await call.answer(code);
}

}  // namespace

Task<> get_acl(Call& call) {
    const pb::Bucket& bucket = call.bucket->settings;
    const pb::CannedAcl acl = call.request.key.empty() ? bucket.acl() : call.object.acl();
    return call.answer_document(
        acl_document(bucket.acls_disabled() || follows_minio(*call.bucket) ? pb::ACL_PRIVATE : acl));
}

Task<> put_acl(Call& call) {
    const std::string document = co_await call.read_document();
    pb::CannedAcl acl = acl_in(call.request.headers);
    if (!call.request.headers.contains("x-amz-acl")) {
        acl = acl_in(parse_request_document(document, "AccessControlPolicy"));
        call.request.headers["x-amz-acl"] = kAclNames[acl];
    } else if (!document.empty()) {
        const Element policy = parse_request_document(document, "AccessControlPolicy");
        if (!policy["AccessControlList"].children.empty() && acl_in(policy) != acl)
            fail({400, "UnexpectedContent"}, "The x-amz-acl header and the request body specify different ACLs.");
    }
    if (acl != pb::ACL_PRIVATE && call.ignores_acls()) {
        call.demand_right(operation_of(call.request).action);
        fail(kNotImplemented, "As in MinIO, this bucket or user has only the ACL private. Use a bucket policy.");
    }
    if (!call.request.key.empty()) {
        pb::ChangeObject step;
        step.mutable_amend()->set_acl(acl);
        co_await amend(call, std::move(step));
        co_return;
    }
    call.demand_right("s3:PutBucketAcl");
    const auto edit = [acl](pb::Bucket* bucket) {
        check_acl(acl, *bucket);
        bucket->set_acl(acl);
    };
    co_await call.store.buckets().change(call.bucket, edit);
    co_await call.answer(kOk);
}

Task<> get_tagging(Call& call) {
    XmlWriter xml("Tagging");
    xml.open("TagSet");
    for (const pb::NamedValue& tag : call.object.tags())
        xml.open("Tag").add("Key", tag.name()).add("Value", tag.value()).close();
    call.add_version(version_of(call.object), call.object.imported().id());
    return call.answer_document(xml.finish());
}

Task<> change_tagging(Call& call) {
    pb::ChangeObject step;
    NamedValues& tags = *step.mutable_amend()->mutable_tags()->mutable_tags();
    if (call.request.method == "PUT") {
        const std::string document = co_await call.read_document();
        tags = tags_in(parse_request_document(document, "Tagging"), kObjectTagsMax);
    }
    call.request.headers["x-amz-tagging"] = tags_header(tags);
    co_await amend(call, std::move(step));
}

Task<> get_retention(Call& call) {
    demand_object_lock(call);
    const pb::Retention& retention = call.object.retention();
    if (retention.until_us() == 0)
        fail({404, "NoSuchObjectLockConfiguration"}, "The specified object does not have a ObjectLock configuration");
    XmlWriter xml("Retention");
    xml.add("Mode", pb::Retention::Mode_Name(retention.mode())).add("RetainUntilDate", xml_time(retention.until_us()));
    return call.answer_document(xml.finish());
}

Task<> put_retention(Call& call) {
    const std::string document = co_await call.read_document();
    const Element xml = parse_request_document(document, "Retention");
    pb::ChangeObject step;
    pb::Retention& retention = *step.mutable_amend()->mutable_retention();
    const std::string& mode = call.request.headers["x-amz-object-lock-mode"] = xml["Mode"].text;
    const std::string& until = call.request.headers["x-amz-object-lock-retain-until-date"] =
        xml["RetainUntilDate"].text;
    if (!xml.children.empty()) {
        retention_mode_in(xml);
        retention = retention_of(mode, until, retention_start_us(call));
    }
    co_await amend(call, std::move(step));
}

Task<> get_legal_hold(Call& call) {
    demand_object_lock(call);
    return call.answer_document(XmlWriter("LegalHold").add("Status", call.object.legal_hold() ? "ON" : "OFF").finish());
}

Task<> put_legal_hold(Call& call) {
    const std::string document = co_await call.read_document();
    const bool is_on = parse_request_document(document, "LegalHold").needed("Status").choice({"OFF", "ON"}) == 1;
    call.request.headers["x-amz-object-lock-legal-hold"] = is_on ? "ON" : "OFF";
    pb::ChangeObject step;
    step.mutable_amend()->set_legal_hold(is_on);
    co_await amend(call, std::move(step));
}

}  // namespace sandstore::s3
