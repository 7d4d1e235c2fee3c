// Call: authentication, authorization, rate limits and the audit log.
#include <algorithm>

#include "actors/fs/permissions.h"
#include "net/http/browsers.h"
#include "services/access/audit_subject.h"
#include "services/console/call.h"
#include "services/console/handlers.h"

namespace sandstore::console {
namespace {

constexpr size_t kRequestsPerCallerMax = 64;
constexpr uint64_t kWrongRootKeyDelayUs = 1'000'000;

// The Gatekeeper's EPERM means that the caller is unknown; the file system's is a denial.
void demand_admitted(const pb::Status& status) {
    if (status.code() == pb::STATUS_EPERM)
        fail(kUnauthorized, status.message(), "", "WWW-Authenticate: Bearer realm=\"Sandstore\"\r\n");
    demand_ok(status);
}

// SameSite does not keep the cookie from pages on other ports of this host, and browsers send Sec-Fetch-Site only over
// HTTPS and to loopback addresses.
bool is_from_other_origin(const Call& call) {
    const std::string_view site = call.header("sec-fetch-site");
    if (!site.empty()) return is_cross_origin_fetch(site);
    if (call.only_reads() && !call.header("origin").empty()) return true;  // A same-origin read has no Origin.
    std::string_view referrer = call.header("referer");
    if (referrer.empty()) return false;
    s3::take_until(&referrer, "://");
    return s3::take_until(&referrer, "/") != call.header("host");
}

}  // namespace

Call::~Call() {
    if (pass_) keeper->finish(std::move(*pass_), outcome_);
    if (slot_owner_ && --api.in_flight[*slot_owner_] == 0) api.in_flight.erase(*slot_owner_);
}

void Call::check_origin() const {
    if (api.gateway.options().needs_tls && !exchange.is_secure())
        fail(s3::kInvalidRequest, "this port accepts only HTTPS (--tls=required): use https://");
    if (!is_own_host(header("host"), api.options.hosts))
        fail({421, "MisdirectedRequest"}, "the Host header is not a known name of this node: add it to --http-hosts");
    if (path.starts_with("/api/shared/")) return;
    if (is_from_other_origin(*this)) fail(s3::kAccessDenied, "requests from pages of other origins are not accepted");
    // No form or script of another origin can send this header.
    if (!only_reads() && exchange.head().headers.contains("origin") && header("x-csrf-token").empty())
        fail(s3::kAccessDenied, "requests from a browser must include an X-CSRF-Token header");
}

Task<> verify_root_key(Call& call, AccessKey shown) {
    const std::optional<AccessKey>& root = call.api.gateway.options().root;
    for (const std::string& secret : root->accepted_secrets()) {
        if (shown.id == root->id && same_secret(secret, shown.secret)) co_return;
    }
    co_await call.router.world().sleep(kWrongRootKeyDelayUs);
    demand_admitted(make_status(pb::STATUS_EPERM, "invalid access key or secret key"));
}

Task<> Call::authenticate() {
    if (!api.options.sessions) co_return;
    std::string_view credentials = header("authorization");
    if (s3::take_until(&credentials, " ") == "Bearer") {
        AccessKey shown;
        shown.id = s3::take_until(&credentials, ":");
        shown.secret = credentials;
        if (shown.id.empty()) demand_admitted(make_status(pb::STATUS_EPERM, "the access key is missing"));
        guest.access_key = shown.id;
        if (keeper == nullptr) co_return co_await verify_root_key(*this, std::move(shown));
        const Awaited<pb::Status> decided;
        keeper->log_in(guest, std::bind_front(same_secret, shown.secret), Gatekeeper::kPatienceUs, decided.callback());
        const pb::Status status = co_await decided;
        demand_admitted(status);
        co_return;
    }
    const Awaited<pb::Status> refreshed;
    api.options.sessions->refresh(header("cookie"), refreshed.callback());
    pb::Status refusal = co_await refreshed;
    demand_ok(refusal);
    if (const WebSessions::Session* session = api.options.sessions->find(header("cookie"))) {
        guest.access_key = session->access_key;
        guest.session = session->id;
        // As for the status: a node that is cut off goes by the last known identities here, and refuses data later.
        if (keeper != nullptr) refusal = keeper->recheck(guest, Need());
        if (!only_reads() && !same_secret(header("x-csrf-token"), session->csrf_token))
            refusal = make_status(pb::STATUS_EACCES, "the session's X-CSRF-Token is missing or invalid");
    } else if (keeper != nullptr && keeper->options().required) {
        refusal = make_status(pb::STATUS_EPERM,
                              "authentication required: log in at /, or send Authorization: Bearer KEY:SECRET");
    }
    if (keeper != nullptr && refusal.code() != pb::STATUS_OK) keeper->note(guest, method(), refusal);
    demand_admitted(refusal);
}

void Call::take_slot(std::string owner) {
    size_t& count = api.in_flight[owner];
    if (count >= kRequestsPerCallerMax) {
        demand_ok(
            make_status(pb::STATUS_RESOURCE_EXHAUSTED,
                        str_cat("too many concurrent requests of one caller (limit ", kRequestsPerCallerMax, ")")));
    }
    ++count;
    slot_owner_ = std::move(owner);
}

// A caller without a user gets only what the native port would give them, and the S3 root key still guards buckets.
Obstacle Call::obstacle_to(Area area) const {
    const Options& options = api.options;
    if (area == Area::kNone) return {};
    if (!options.serves_data) return {"this node serves no data on its HTTP port (--no-http-data-api)"};
    if (area == Area::kSearch && !options.search)
        return {"this node cannot serve searches: it needs a SEARCH=on build and the coordination role"};
    const bool has_key = !guest.access_key.empty();
    if (has_key && (keeper != nullptr || area == Area::kBuckets)) return {};
    if (area == Area::kBuckets && options.sessions) return {"buckets require an access key: log in first", true};
    if (api.gateway.options().needs_tls) {
        return {"with --tls=required, access to data on this port requires a user (docs/operations/authentication.md)",
                keeper != nullptr};
    }
    if (options.listens_wider && !guest.source.starts_with("127.") && guest.source != "::1") {
        return {"--listen is restricted to one address, so other machines need a user to access data on this port",
                keeper != nullptr};
    }
    // An index can be attached to a bucket.
    if (area == Area::kSearch && options.sessions && keeper == nullptr && !has_key && !options.has_search_port)
        return {"search requires the S3 root key on this node: log in first", true};
    return {};
}

void Call::demand_area(Area area) const {
    const Obstacle obstacle = obstacle_to(area);
    if (obstacle.why.empty()) return;
    const pb::Status status = make_status(obstacle.login_helps ? pb::STATUS_EPERM : pb::STATUS_EACCES, obstacle.why);
    if (keeper != nullptr) keeper->note(guest, method(), status);
    demand_admitted(status);
}

void Call::admit(const Need& need, bool known) {
    pass_ = keeper->admit(guest, need, 0, known);
    pass_->changes = false;  // Each change has a record of its own.
    pass_->event.operation = method();
    pass_->event.subject = guest.subject;
    pass_->event.request = str_cat("api-", ++api.requests);
    outcome_ = pass_->status;
    demand_admitted(pass_->status);
    exchange.welcome();
    if (pass_->account == nullptr) return;
    exchange.set_pacer([this, limited = std::string(need.api())](uint64_t bytes) {
        const Limiter::Grant grant = keeper->pace(pass_->event.user, guest.source, limited, bytes);
        return HttpExchange::Slice{grant.bytes, grant.wait_us};
    });
}

Task<> Call::authorize(Need need) {
    if (keeper == nullptr) co_return exchange.welcome();
    const Awaited<pb::Status> confirmed;
    keeper->confirm(guest, need, Gatekeeper::kPatienceUs, confirmed.callback());
    const pb::Status status = co_await confirmed;
    if (!pass_) co_return admit(need, status.code() != pb::STATUS_UNAVAILABLE);
    if (!need.rights.empty()) {
        pass_->event.action = need.rights.back().action;
        pass_->event.resource = need.rights.back().resource;
    }
    demand_admitted(status);
}

const Account* Call::account() const {
    if (keeper == nullptr || guest.access_key.empty()) return nullptr;
    std::string why;
    const Account* found = keeper->account_of(guest, &why);
    if (found == nullptr) demand_admitted(make_status(pb::STATUS_EPERM, why));
    return found;
}

bool Call::may(std::string action, std::string resource) const {
    Need need;
    need.rights.push_back({std::move(action), std::move(resource)});
    return keeper == nullptr || keeper->recheck(guest, need).code() == pb::STATUS_OK;
}

// The state machine checks file permissions by this, as for the native protocol (services/access/frame_gate.cc).
void Call::name_caller(const Need& need, Message& request) const {
    const Account* user = account();
    if (user == nullptr) return;
    const bool is_change = request->has_mutation();
    pb::Caller& caller =
        is_change ? *request->mutable_mutation()->mutable_caller() : *request->mutable_query()->mutable_caller();
    if (need.api() == "fs" && !user->caller.unchecked()) {
        caller = user->caller;
    } else {
        caller.set_name(user->caller.name());
        caller.set_unchecked(true);
    }
    // What an administrator without a uid creates belongs to root.
    if (!is_change || (user->caller.unchecked() && user->caller.uid() == kNobody)) return;
    request->mutable_mutation()->set_uid(user->caller.uid());
    request->mutable_mutation()->set_gid(user->caller.gid());
}

Task<Message> Call::ask(Message request, pb::StatusCode tolerated, const pb::Group& group) {
    const Need need = need_of(request.envelope(), group.id() == 0 ? nullptr : &group.name());
    const std::string operation = operation_name(request.envelope());
    const std::string subject = audit_subject_of(request.envelope());
    const auto describe = [&] {
        if (!pass_) return;
        pass_->event.operation = operation;
        if (!subject.empty()) pass_->event.subject = subject;
    };
    try {
        co_await authorize(need);
    } catch (const s3::Error&) {
        describe();
        throw;
    }
    describe();
    name_caller(need, request);
    if (request->has_mutation()) request->mutable_mutation()->set_storage_access(pb::STORAGE_ACCESS_GUARDED);
    Message reply = co_await router.ask_group(group, std::move(request));
    const pb::Status& status = s3::status_of(reply);
    const bool is_denied =
        status.code() == pb::STATUS_EACCES || status.code() == pb::STATUS_EPERM || status.code() == pb::STATUS_EROFS;
    if (is_denied) {
        outcome_ = status;
    } else if (need.changes) {
        audit_change(operation, subject, status);
    }
    if (status.code() != tolerated) demand_ok(status);
    co_return reply;
}

void Call::audit_change(std::string_view operation, std::string subject, const pb::Status& outcome) {
    if (!pass_) return;
    Pass change;
    change.changes = true;
    change.event = pass_->event;
    change.event.operation = operation;
    change.event.subject = std::move(subject);
    keeper->finish(std::move(change), outcome);
}

void Call::note_failure(const s3::Error& error) {
    if (outcome_.code() != pb::STATUS_OK) return;
    if (error.code.http == s3::kAccessDenied.http) outcome_ = make_status(pb::STATUS_EACCES, error.what());
    if (error.code == kUnauthorized) outcome_ = make_status(pb::STATUS_EPERM, error.what());
}

}  // namespace sandstore::console
