// Who may do what: a Deny of any policy wins, then an Allow of the user's policies or the bucket's, then a canned ACL.
// To have made a bucket gives no right to it, as within one account of AWS.
#include "services/access/records.h"
#include "services/policy/decision.h"
#include "services/s3/call.h"
#include "services/s3/protocol/settings.h"

namespace sandstore::s3 {
namespace {

// Of a request that names a version: s3:GetObjectTagging becomes s3:GetObjectVersionTagging.
std::string action_on(std::string_view action, uint64_t version) {
    constexpr std::string_view kObject = "Object";
    std::string text(action);
    if (version != kCurrentVersion && !action.ends_with("Retention") && !action.ends_with("LegalHold")) {
        text.insert(text.find(kObject) + kObject.size(), "Version");
    }
    return text;
}

bool is_granted(std::string_view action, const pb::Bucket& bucket, const pb::ObjectVersion* object, bool is_user) {
    if (bucket.acls_disabled() || bucket.ignore_public_acls()) return false;
    const auto lets_read = [is_user](pb::CannedAcl acl) {
        return acl == pb::ACL_AUTHENTICATED_READ ? is_user : acl != pb::ACL_PRIVATE;
    };
    if (action == "s3:GetObject" || action == "s3:GetObjectVersion")
        return object != nullptr && lets_read(object->acl());
    if (action.starts_with("s3:ListBucket")) return lets_read(bucket.acl());
    return (action == "s3:PutObject" || action == "s3:DeleteObject") && bucket.acl() == pb::ACL_PUBLIC_READ_WRITE;
}

}  // namespace

Task<> Call::log_in(std::optional<Claim> claim) {
    claim_ = std::move(claim);
    Gatekeeper* keeper = options.keeper.get();
    Need need;
    need.door = "s3";
    if (claim_) {
        guest_.access_key = claim_->access_key;
        if (keeper != nullptr && !keeper->can_decide(guest_, need)) {
            const Awaited<bool> renewed;
            keeper->cache().renew(renewed.callback());
            const bool is_known = co_await renewed;
            if (!is_known)
                fail(kUnavailable,
                     "This node cannot reach a majority, so it cannot check permissions. Try another node.");
        }
        key_ = gateway_.prove(guest_, *claim_, request);
        exchange.welcome();
    }
    if (keeper == nullptr) {
        if (claim_) user_ = kRootUser;
        co_return;
    }
    keeper->finish(std::move(pass_), {});
    pass_ = claim_ ? keeper->admit(guest_, need, 0, true) : keeper->admit_anonymous(guest_, need);
    if (pass_.status.code() == pb::STATUS_EPERM) fail({403, "InvalidAccessKeyId"}, pass_.status.message());
    user_ = pass_.event.user;
    demand(pass_.status);
}

Call::~Call() {
    if (!options.keeper) return;
    if (!pass_.ok()) outcome_ = pass_.status;
    pass_.changes = request.method == "PUT" || request.method == "POST" || request.method == "DELETE";
    describe_in(&pass_.event);
    // Strangers must not be able to push the past out of the log.
    if (user_.empty() && outcome_.code() != pb::STATUS_OK) {
        options.keeper->note(guest_, pass_.event, std::exchange(outcome_, {}));
        pass_.changes = false;
    }
    options.keeper->finish(std::move(pass_), outcome_);  // pace_transfers() has charged the bytes.
}

void Call::audit_key(std::string_view key, const Error* failure) {
    if (!options.keeper || (user_.empty() && failure != nullptr)) return;
    Pass one;
    one.changes = true;
    one.event = {user_,
                 guest_.access_key,
                 guest_.remote,
                 std::string(operation),
                 "",
                 "",
                 str_cat(request.bucket, "/", key),
                 id_,
                 "",
                 ""};
    one.event.route = guest_.route;
    options.keeper->finish(std::move(one), failure != nullptr ? outcome_of(*failure) : pb::Status());
}

bool Call::is_private() const {
    return guest_.secure || guest_.source.starts_with("127.") || guest_.source == "::1";
}

// Of the connection, and of what the operation really goes by: no header of a client's choice becomes a fact.
void Call::add_facts(const pb::ObjectVersion* existing, RequestContext* context) const {
    add_circumstances(guest_, wall_us(), context);
    if (claim_) {
        context->add("s3:authType", std::string(claim_->place));
        context->add("s3:signatureversion", std::string(claim_->scope.empty() ? "AWS" : kAlgorithm));
    }
    const auto add = [context](const Fields& fields, std::string_view name, std::string_view key) {
        if (const auto found = fields.find(name); found != fields.end()) context->add(key, found->second);
    };
    add(request.headers, "referer", "aws:Referer");
    add(request.headers, "user-agent", "aws:UserAgent");
    add(request.query, "versionId", "s3:VersionId");
    for (const char* name : {"prefix", "delimiter", "max-keys"}) {
        if (operation.starts_with("ListObject") || operation == "ListMultipartUploads")
            add(request.query, name, str_cat("s3:", name));
    }
    for (const char* name :
         {"if-match", "if-none-match", "x-amz-content-sha256", "x-amz-metadata-directive", "x-amz-object-ownership"}) {
        add(request.headers, name, str_cat("s3:", name));
    }
    for (const std::string_view name : kFactsOfNewObjects) {
        add(request.headers, name,
            str_cat("s3:", name.substr(name.starts_with("x-amz-object-lock") ? name.find("object") : 0)));
    }
    if (const auto until_us = parse_xml_time(request.header("x-amz-object-lock-retain-until-date"))) {
        constexpr uint64_t kDayUs = 86'400 * kSecondUs;
        context->add("s3:object-lock-remaining-retention-days",
                     str_cat((*until_us - std::min(*until_us, wall_us()) + kDayUs - 1) / kDayUs));
    }
    if (std::string_view named = request.header("x-amz-copy-source"); !named.empty()) {
        const std::string path = url_decode(take_until(&named, "?versionId="));
        context->add("s3:x-amz-copy-source", path.substr(path.starts_with('/')));
    }
    for (const pb::NamedValue& tag : tags_in(request.header("x-amz-tagging"))) {
        context->add("s3:RequestObjectTag/" + tag.name(), tag.value());
        context->add("s3:RequestObjectTagKeys", tag.name());
    }
    if (existing == nullptr) return;
    for (const pb::NamedValue& tag : existing->tags()) context->add("s3:ExistingObjectTag/" + tag.name(), tag.value());
}

bool Call::has_right(std::string_view action, const Bucket* in, std::string_view key,
                     const pb::ObjectVersion* existing) {
    static const Account kNobody;
    const Account* account = user_.empty() ? &kNobody : gateway_.directory().account(user_);
    const std::string& name = in != nullptr ? in->settings.name() : request.bucket;
    pass_.event.action = action;
    pass_.event.resource = str_cat("arn:aws:s3:::", name.empty() ? "*" : name, key.empty() ? "" : "/", key);
    if (account == nullptr || !account->problem.empty()) return false;
    const Policy* policy = in != nullptr && in->policy ? &*in->policy : nullptr;
    // A policy that shuts everybody out can be taken back.
    if (account->is_root() && (policy == nullptr || action.ends_with("BucketPolicy"))) return true;
    AccessRequest asked = access_request(account->principal, action, pass_.event.resource);
    if (policy != nullptr || account->has_own_policies) add_facts(existing, &asked.context);
    const Decision decision = decide(asked, account->policies, policy);
    if (decision.result == Decision::kExplicitDeny || in == nullptr) return decision.is_allowed();
    return (decision.is_allowed() && !(user_.empty() && in->settings.restrict_public())) ||
           is_granted(action, in->settings, existing, !user_.empty());
}

void Call::deny() const {
    fail(kAccessDenied, user_.empty() ? "Access Denied"
                                      : str_cat("User ", user_, " is not authorized to perform ", pass_.event.action,
                                                " on ", pass_.event.resource));
}

void Call::demand_right(std::string_view action) {
    if (!has_right(action, bucket.get(), request.key)) deny();
    exchange.welcome();
}

Task<pb::ObjectVersion> Call::open(BucketPointer in, std::string key, uint64_t version, std::string_view action,
                                   bool with_data) {
    pb::ObjectsRead found = co_await store.get(*in, key, version, with_data, &reading);
    const bool is_there = found.has_object() && !found.object().marker();
    if (!has_right(action_on(action, version), in.get(), key, &found.object())) deny();
    if (!is_there && !has_right("s3:ListBucket", in.get(), "")) deny();
    exchange.welcome();
    demand(found.refusal());
    if (is_there) co_return std::move(*found.mutable_object());
    const std::string headers =
        str_cat("x-amz-delete-marker: true\r\nx-amz-version-id: ", id_text(version_of(found.object())), "\r\n");
    if (version == kCurrentVersion) fail(kNoSuchKey, "The specified key does not exist.", "", headers);
    if (request.headers.contains("x-amz-copy-source")) fail(kInvalidRequest, "A delete marker cannot be copied.");
    fail(kMethodNotAllowed, "The specified version is a delete marker.", "", headers + "Allow: DELETE\r\n");
}

bool Call::bypasses_governance(std::string_view key) {
    return lower_case(request.header("x-amz-bypass-governance-retention")) == "true" &&
           has_right("s3:BypassGovernanceRetention", bucket.get(), key);
}

}  // namespace sandstore::s3
