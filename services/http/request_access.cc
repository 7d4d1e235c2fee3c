#include "services/http/request_access.h"

#include <algorithm>

#include "net/http/browsers.h"
#include "net/tls/signer.h"
#include "runtime/request_trace.h"
#include "runtime/text.h"
#include "services/access/web_sessions.h"
#include "services/http/csrf.h"
#include "services/http/traced_caller.h"

namespace sandstore {
namespace {

using Scheme = ShownCredentials::Scheme;

constexpr size_t kAuditedMethodBytesMax = 16;
constexpr uint64_t kWrongRootKeyDelayUs = 1'000'000;

}  // namespace

RequestAccess::RequestAccess(Gatekeeper* gatekeeper, HttpExchange& exchange, std::string_view port,
                             size_t path_bytes_max)
    : keeper(gatekeeper),
      guest(exchange.client_address(exchange.head()), exchange.is_client_secure(exchange.head())),
      trace(exchange.trace()),
      exchange_(&exchange) {
    if (const ConsoleCaller* caller = exchange.console_caller()) {
        guest.access_key = caller->access_key;
        guest.session = caller->session;
        guest.route = caller->route;
    } else if (keeper != nullptr) {
        const std::string_view method = exchange.head().method;
        guest.route = str_cat(port, " ", method.substr(0, kAuditedMethodBytesMax), " ",
                              exchange.head().path().substr(0, path_bytes_max));
    }
}

RequestAccess::~RequestAccess() {
    if (!paced_api_.empty()) exchange_->set_pacer(nullptr);
    if (trace != nullptr && trace->is_wanted()) describe_caller(keeper, guest, &trace->record);
    finish();
}

// --- Authentication

Task<pb::Status> RequestAccess::authenticate(ShownCredentials shown, std::string_view problem) {
    if (keeper == nullptr || exchange_->console_caller() != nullptr) co_return pb::Status();
    if (shown.scheme == Scheme::kNone && !keeper->options().required) co_return pb::Status();
    if (has_provider_token(shown)) co_return co_await log_in_with_token(std::string(shown.token));
    if (shown.access_key.empty()) co_return refuse(make_status(pb::STATUS_EPERM, problem));
    guest.access_key = shown.access_key;
    if (!can_decide()) {
        pb::Status known = co_await await_identities();
        if (known.code() != pb::STATUS_OK) co_return known;
    }
    co_return co_await log_in(std::move(shown));
}

Task<pb::Status> RequestAccess::authenticate_web(WebSessions& sessions, bool needs_caller) {
    const RequestHead& head = exchange_->head();
    ShownCredentials shown = ShownCredentials::in(head);
    if (shown.scheme == Scheme::kBearer) co_return co_await log_in(std::move(shown));
    // SameSite does not keep the cookie from pages on other ports of this host, such as uploaded ones.
    const bool is_foreign = is_cross_origin_fetch(head.header("sec-fetch-site"));
    pb::Status status;
    if (!is_foreign) status = co_await resume_session(sessions);
    if (status.code() != pb::STATUS_OK || guest.session != 0 || !needs_caller) co_return status;
    // A browser sends Basic credentials as readily as a cookie, and they may be meant for a proxy in front of the node.
    bool has_key = !shown.access_key.empty() && !is_foreign && !lacks_csrf_header(head);
    const bool is_required = keeper != nullptr && keeper->options().required;
    if (has_key && !is_required) {
        guest.access_key = shown.access_key;
        co_await try_identities();
        has_key = keeper == nullptr ? guest.access_key == root_key->id : keeper->secret_of(guest).has_value();
        guest.access_key.clear();
    }
    if (has_key) co_return co_await log_in(std::move(shown));
    if (!is_required) co_return status;
    co_return refuse(make_status(pb::STATUS_EPERM,
                                 "authentication required: log in at /, or send Authorization: Bearer KEY:SECRET"));
}

Task<pb::Status> RequestAccess::resume_session(WebSessions& sessions) {
    const RequestHead& head = exchange_->head();
    const Awaited<pb::Status> refreshed;
    sessions.refresh(head.header("cookie"), refreshed.callback());
    pb::Status status = co_await refreshed;
    const WebSessions::Session* session = sessions.find(head.header("cookie"));
    if (status.code() != pb::STATUS_OK || session == nullptr) co_return status;
    guest.access_key = session->access_key;
    guest.session = session->id;
    csrf_token = session->csrf_token;
    if (keeper != nullptr) status = keeper->recheck(guest, Need());
    if (!head.only_reads() && !same_secret(head.header("x-csrf-token"), csrf_token))
        status = make_status(pb::STATUS_EACCES, "the session's X-CSRF-Token is missing or invalid");
    co_return status.code() == pb::STATUS_OK ? status : refuse(status);
}

Task<pb::Status> RequestAccess::log_in(ShownCredentials shown) {
    if (has_provider_token(shown)) co_return co_await log_in_with_token(std::string(shown.token));
    if (shown.access_key.empty()) co_return refuse(make_status(pb::STATUS_EPERM, "the access key is missing"));
    guest.access_key = std::move(shown.access_key);
    if (keeper == nullptr) {
        if (guest.access_key == root_key->id && std::ranges::any_of(root_key->accepted_secrets(), shown.proof))
            co_return pb::Status();
        co_await exchange_->sleep(kWrongRootKeyDelayUs);
        co_return make_status(pb::STATUS_EPERM, "invalid access key or secret key");
    }
    if (keeper->accepts(guest, shown.proof)) co_return pb::Status();
    const RequestWait wait(TimeUse::kAuthorization);
    const Awaited<pb::Status> decided;
    keeper->log_in(guest, std::move(shown.proof), patience_us, decided.callback());
    co_return co_await decided;
}

bool RequestAccess::has_provider_token(const ShownCredentials& shown) const {
    return shown.access_key.empty() && shown.scheme == Scheme::kBearer && looks_like_jwt(shown.token) &&
           keeper != nullptr && keeper->providers() != nullptr;
}

Task<pb::Status> RequestAccess::log_in_with_token(std::string token) {
    const RequestWait wait(TimeUse::kAuthorization);
    pb::Status status = co_await keeper->providers()->exchange(std::move(token), &guest.access_key);
    if (status.code() == pb::STATUS_OK) status = keeper->recheck(guest, Need());
    co_return status.code() == pb::STATUS_OK ? status : refuse(status);
}

// --- Authorization

Task<pb::Status> RequestAccess::await_identities() {
    if (can_decide()) co_return pb::Status();
    const Need none;
    const pb::Status status = co_await confirm(none);
    co_return status.code() == pb::STATUS_UNAVAILABLE ? status : pb::Status();
}

Task<bool> RequestAccess::try_identities() {
    if (can_decide()) co_return true;
    if (keeper->cache().is_cut_off()) co_return false;
    const Awaited<bool> renewed;
    keeper->cache().renew(0, renewed.callback());
    co_return co_await renewed;
}

Task<pb::Status> RequestAccess::authorize(const Need& need, uint64_t request_bytes) {
    if (keeper == nullptr) co_return pb::Status();
    pb::Status known;
    if (!can_decide(need)) known = co_await confirm(need);
    co_return admit(need, request_bytes, known.code() != pb::STATUS_UNAVAILABLE);
}

const pb::Status& RequestAccess::admit(const Need& need, uint64_t request_bytes, bool known) {
    is_anonymous = false;
    return keep(keeper->admit(guest, need, request_bytes, known));
}

const pb::Status& RequestAccess::admit_anonymous(const Need& need) {
    is_anonymous = true;
    return keep(keeper->admit_anonymous(guest, need));
}

const pb::Status& RequestAccess::keep(Pass admitted) {
    pass = std::move(admitted);
    pass->event.subject = guest.subject;
    if (!pass->ok()) outcome = pass->status;
    return pass->status;
}

Task<pb::Status> RequestAccess::confirm(const Need& need) {
    if (can_decide(need)) co_return keeper == nullptr ? pb::Status() : keeper->recheck(guest, need);
    const RequestWait wait(TimeUse::kAuthorization);
    const Awaited<pb::Status> confirmed;
    keeper->confirm(guest, need, patience_us, confirmed.callback());
    co_return co_await confirmed;
}

void RequestAccess::pace(std::string_view api) {
    if (keeper == nullptr) return;
    paced_api_ = api;
    exchange_->set_pacer([this](uint64_t bytes) {
        const Limiter::Grant grant = keeper->pace(pass->event.user, guest.source, paced_api_, bytes);
        return HttpExchange::Slice{grant.bytes, grant.wait_us};
    });
}

// --- The audit log

pb::Status RequestAccess::refuse(pb::Status why) const {
    if (keeper != nullptr) keeper->note(guest, operation, why);
    return why;
}

void RequestAccess::finish() {
    if (keeper == nullptr || !pass) return;
    if (pass->event.operation.empty()) pass->event.operation = std::exchange(operation, {});
    // Strangers must not be able to push the past out of the log.
    if (is_anonymous && outcome.code() != pb::STATUS_OK) {
        keeper->note(guest, pass->event, std::exchange(outcome, {}));
        pass->changes = false;
    }
    keeper->finish(std::move(*pass), outcome, std::exchange(uncharged_bytes, 0));
    pass.reset();
}

}  // namespace sandstore
