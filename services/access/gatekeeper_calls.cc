// Calls that read or change identities. A change is planned on the newest directory and taken by the log only if that
// still is the newest: so any node can make one, and sending it again does no harm.
#include <algorithm>

#include "runtime/json/strict_json.h"
#include "runtime/message_of.h"
#include "runtime/node_addresses.h"
#include "runtime/text.h"
#include "services/access/exposed_secrets.h"
#include "services/access/gatekeeper.h"
#include "services/access/member_endpoints.h"
#include "services/access/sign_on_keys.h"

namespace sandstore {
namespace {

constexpr uint64_t kCallUs = 10'000'000;
constexpr uint64_t kAttemptUs = 2'000'000;
constexpr uint64_t kPauseUs = 50'000;
constexpr size_t kCallsMax = 256;
constexpr size_t kNamedBytesMax = 256;
constexpr uint32_t kCallBadRequest = 400, kForbidden = 403, kUnavailable = 503, kCallOutcomeUnknown = 504;

bool has_happened(const pb::ChangeIdentities& change, const Directory& directory) {
    return std::ranges::all_of(change.records(), [&](const pb::IdentityRecord& record) {
        const auto& records = directory.retired().contains(record.path()) ? directory.retired() : directory.records();
        const auto found = records.find(record.path());
        return found == records.end() ? record.json().empty() : found->second.text == record.json();
    });
}

// Where this node serves its APIs. Every user may know that, unlike the rest of its status.
pb::AccessReply endpoints_in(const Message& local_status) {
    constexpr uint32_t kFound = 200;
    if (local_status->cluster_status().nodes().empty()) return access_error(kUnavailable, "the node is starting");
    const pb::NodeStatus& node = local_status->cluster_status().nodes(0);
    Json::Value json(Json::objectValue);
    if (!node.node_profile().no_coordination()) json["http_address"] = node.http_address();
    if (!node.search_url().empty()) json["search_url"] = node.search_url();
    if (!node.s3_url().empty()) {
        json["s3_url"] = node.s3_url();
        json["s3_region"] = node.s3_region();
    }
    pb::AccessReply reply;
    reply.set_code(kFound);
    reply.set_json(json_line(json) + "\n");
    return reply;
}

pb::AccessReply members_in(const Message& status) {
    if (status->cluster_status().nodes().empty())
        return access_error(kUnavailable, "the cluster's status is unavailable");
    pb::AccessReply reply;
    reply.set_code(200);
    reply.set_json(json_line(member_endpoints(status->cluster_status())) + "\n");
    return reply;
}

}  // namespace

struct Gatekeeper::Call {
    Guest guest;
    pb::AccessCall call;
    CallDone done;
    uint64_t until_us = 0;
    Pass pass = {};
    std::optional<AccessPlan> plan = {};  // That was sent last.
    bool may_have_happened = false;
    std::string warning = {};
};

void Gatekeeper::call(const Guest& guest, pb::AccessCall asked, std::string request_id, uint64_t patience_us,
                      CallDone done) {
    if (asked.ByteSizeLong() > kAccessCallBytesMax)
        return done({}, access_error(kCallBadRequest,
                                     str_cat("the request is too large (limit ", kAccessCallBytesMax, " bytes)")));
    const auto call = std::make_shared<Call>(Call{guest, std::move(asked), std::move(done)});
    cache_.renew(patience_us, [this, call, request_id = std::move(request_id)](bool known) {
        call->until_us = dispatcher_.now_us() + kCallUs;
        Pass& pass = call->pass;
        std::string ignored;
        const Need need = need_of(call->call, cache_.directory(), account_of(call->guest, &ignored));
        pass = admit(call->guest, need, call->call.json().size(), known);
        pass.event.request = request_id;
        pass.event.operation = call->call.method().substr(0, kNamedBytesMax);
        pass.event.subject = call->call.path().substr(0, kNamedBytesMax);
        if (pass.ok() && pass.account == nullptr)
            pass.status = make_status(pb::STATUS_EPERM,
                                      "this request requires an access key, or --cluster-key-file to act as root");
        if (pass.ok() && calls_ >= kCallsMax)
            pass.status = make_status(pb::STATUS_UNAVAILABLE, "too many concurrent requests");
        if (pass.ok()) {
            ++calls_;
            return try_call(call, known);
        }
        const pb::Status refusal = pass.status;
        finish(std::move(pass), refusal);
        call->done(refusal, {});
    });
}

void Gatekeeper::try_call(const std::shared_ptr<Call>& call, bool known) {
    if (!known) return try_again(call, make_status(pb::STATUS_UNAVAILABLE, "this node cannot reach a majority"));
    if (call->call.path().starts_with(str_cat(kRotationPath, "/"))) return call_rotation(call);
    if (call->call.path() == "endpoints" && call->call.method() == "GET") {
        pb::ClusterStatusRequest request;
        request.set_local(true);
        return dispatcher_.ask({"", pb::ACTOR_STATUS}, message_of(std::move(request)), kAttemptUs,
                               [this, call](const Message& reply) { end_call(*call, {}, endpoints_in(reply)); });
    }
    if (call->call.path() == "members" && call->call.method() == "GET") {
        return dispatcher_.ask({"", pb::ACTOR_STATUS}, message_of(pb::ClusterStatusRequest()), kCallUs,
                               [this, call](const Message& reply) { end_call(*call, {}, members_in(reply)); });
    }
    const Directory& directory = cache_.directory();
    const auto succeed = [this, call] {
        finish(std::exchange(call->pass, {}), {});  // The audit log need not wait.
        after(DirectoryCache::kKnownEverywhereUs, [this, call] { end_call(*call, {}, call->plan->reply); });
    };
    if (!call->plan || call->plan->change.version() != directory.version()) {
        if (std::exchange(call->may_have_happened, false) && has_happened(call->plan->change, directory))
            return succeed();
        // The change that came between may have been the end of the caller's rights.
        std::string why;
        const Account* account = account_of(call->guest, &why);
        const pb::Status allowed =
            account == nullptr
                ? make_status(pb::STATUS_EPERM, why)
                : check_rights(call->guest, *account, need_of(call->call, directory, account), &call->pass.event);
        if (allowed.code() != pb::STATUS_OK)
            return end_call(*call, allowed, access_error(kForbidden, allowed.message()));
        call->plan =
            call->call.path() == kSignOnKeysPath
                ? plan_sign_on_key(call->call, temporary_keys_, call->guest.access_key)
                : plan_access_call(call->call, *account, directory,
                                   uses_legacy_key_ ? options_.key.legacy() : options_.key, dispatcher_.wall_us());
    }
    for (const std::string& id : {cluster_root_.id, options_.root.value_or(cluster_root_).id}) {
        const auto is_shadowed = [&id](const auto& record) {
            return record.path() == "keys/" + id && !record.json().empty();
        };
        if (std::ranges::any_of(call->plan->change.records(), is_shadowed))
            call->plan = {access_error(kCallBadRequest, str_cat("the access key ID ", id, " belongs to root")), {}};
    }
    const AccessPlan& plan = *call->plan;
    if (plan.reply.code() == kForbidden)
        return end_call(*call, make_status(pb::STATUS_EACCES, plan.subject), plan.reply);
    if (plan.change.records().empty()) {
        if (call->call.path() == kSignOnKeysPath && !plan.subject.empty()) call->pass.event.subject = plan.subject;
        return end_call(*call,
                        make_status(plan.reply.code() < kCallBadRequest ? pb::STATUS_OK : pb::STATUS_INVALID_ARGUMENT),
                        plan.reply);
    }
    call->pass.event.subject = plan.subject;
    if (start_provider_check(call)) return;
    pb::Mutation mutation;
    mutation.mutable_caller()->set_name(call->pass.event.user);
    *mutation.mutable_change_identities() = plan.change;
    ask_first_group(
        dispatcher_, message_of(std::move(mutation)), kAttemptUs,
        [this, call, succeed](const pb::Status& status, const Message&) {
            const pb::StatusCode code = status.code();
            if (code == pb::STATUS_OK) return succeed();
            if ((code == pb::STATUS_INVALID_ARGUMENT || code == pb::STATUS_ENOSPC) && !call->may_have_happened) {
                return end_call(*call, status, access_error(kCallBadRequest, status.message()));
            }
            call->may_have_happened |= code == pb::STATUS_UNAVAILABLE || code == pb::STATUS_DEADLINE_EXCEEDED;
            try_again(call, status);
        });
}

void Gatekeeper::call_rotation(const std::shared_ptr<Call>& call) {
    const Guest& guest = call->guest;
    // Whoever chooses the new key can be a node.
    if (guest.access_key != cluster_root_.id || guest.route != "native" ||
        !(guest.secure || is_machine_local(guest.remote))) {
        constexpr const char* kWhy = "permission denied: key rotation needs the cluster key, and TLS between machines";
        return end_call(*call, make_status(pb::STATUS_EACCES, kWhy), access_error(kForbidden, kWhy));
    }
    if (call->call.path().ends_with("/exposed")) {
        std::string ignored;
        const Json::Value request = parse_json(call->call.json(), &ignored).value_or(Json::Value());
        const std::string after = request.isObject() ? json_string(request, "after").value_or("") : "";
        Json::Value page = exposed_secrets(cache_.directory(), options_.key, after);
        if (options_.root) page["root_access_key"] = options_.root->id;
        pb::AccessReply reply;
        reply.set_code(200);
        reply.set_json(json_line(page));
        return end_call(*call, {}, std::move(reply));
    }
    if (!rotation_handler_) return end_call(*call, {}, access_error(kUnavailable, "the node is starting or stopping"));
    call->pass.changes = !call->call.path().ends_with("/check");
    rotation_handler_(call->call, [this, call](pb::AccessReply reply) {
        const pb::StatusCode code = reply.code() < kCallBadRequest ? pb::STATUS_OK : pb::STATUS_INVALID_ARGUMENT;
        end_call(*call, make_status(code), std::move(reply));
    });
}

// Returns true if the call continues after the check. A provider that is down is no reason to refuse its record,
// because a set-up script may start it later.
bool Gatekeeper::start_provider_check(const std::shared_ptr<Call>& call) {
    const pb::IdentityRecord& record = call->plan->change.records(0);
    if (!call->call.checks_provider() || !providers_ || !record.path().starts_with("providers/")) return false;
    call->call.clear_checks_provider();
    std::string ignored;
    const std::optional<Json::Value> provider = parse_json(record.json(), &ignored);
    if (!provider || (*provider)["disabled"].asBool()) return false;
    providers_->check(*provider, [this, call](const pb::Status& status) {
        if (status.code() == pb::STATUS_INVALID_ARGUMENT) {
            const std::string why =
                str_cat("cannot use the provider: ", status.message(), "; correct the issuer, or use --no-check");
            return end_call(*call, status, access_error(kCallBadRequest, why));
        }
        call->warning = status.message();
        if (status.code() != pb::STATUS_OK) call->warning.insert(0, "cannot check the provider's issuer: ");
        call->until_us = dispatcher_.now_us() + kCallUs;
        try_again(call, status);
    });
    return true;
}

void Gatekeeper::try_again(const std::shared_ptr<Call>& call, const pb::Status& why) {
    if (dispatcher_.now_us() < call->until_us) {
        return after(kPauseUs, [this, call] { cache_.renew(0, [this, call](bool known) { try_call(call, known); }); });
    }
    if (!call->may_have_happened)
        return end_call(*call, make_status(pb::STATUS_EAGAIN, why.message()),
                        access_error(kUnavailable, why.message()));
    end_call(
        *call, make_status(pb::STATUS_UNAVAILABLE, why.message()),
        access_error(kCallOutcomeUnknown, str_cat("the change may or may not have been applied: ", why.message())));
}

void Gatekeeper::end_call(Call& call, const pb::Status& outcome, pb::AccessReply reply) {
    --calls_;
    if (!call.warning.empty()) reply.set_warning(std::move(call.warning));
    finish(std::move(call.pass), outcome, reply.json().size());
    call.done({}, std::move(reply));
}

}  // namespace sandstore
