#include "services/search/core/call_access.h"

#include <algorithm>

#include "services/cluster/router.h"
#include "services/policy/decision.h"
#include "services/search/sources/source_permissions.h"

namespace sandstore::search {
namespace {

constexpr std::string_view kIndexArnPrefix = "arn:aws:search:::";
constexpr std::string_view kSecurityException = "security_exception";
constexpr size_t kAuditedSubjectBytesMax = 1024;
constexpr size_t kAuditedReasonBytesMax = 1024;

bool is_index_permission(Permission permission) {
    return permission != Permission::kAuthenticated && permission != Permission::kMonitor &&
           permission != Permission::kManageCluster && permission != Permission::kChangeOwn;
}

Need search_need(Permission permission, std::string_view index = "") {
    Need need;
    need.door = "search";
    const auto add = [&](Permission covered, const char* action) {
        const bool is_on_index = is_index_permission(covered);
        if (permission == covered || (permission == Permission::kViewIndex && is_on_index))
            need.rights.push_back({action, is_on_index ? str_cat(kIndexArnPrefix, index) : "*"});
    };
    add(Permission::kManageIndex, "search:ManageIndex");
    add(Permission::kWrite, "search:Write");
    add(Permission::kRead, "search:Read");
    add(Permission::kMonitor, "search:MonitorCluster");
    add(Permission::kManageCluster, "search:ManageCluster");
    need.one_is_enough = permission == Permission::kViewIndex;
    return need;
}

void demand_access(const pb::Status& status) {
    switch (status.code()) {
        case pb::STATUS_OK:
            return;
        case pb::STATUS_EPERM:
            fail(401, kSecurityException, status.message());
        case pb::STATUS_EACCES:
            fail(403, kSecurityException, "no permissions: ", status.message());
        case pb::STATUS_RESOURCE_EXHAUSTED:
            fail(429, "rejected_execution_exception", status.message());
        default:
            fail(503, "cluster_manager_not_discovered_exception", status.message());
    }
}

pb::StatusCode audit_code_of(int status) {
    if (status == 0 || status >= 500) return pb::STATUS_UNAVAILABLE;
    if (status < 400) return pb::STATUS_OK;
    if (status == 401) return pb::STATUS_EPERM;
    if (status == 403) return pb::STATUS_EACCES;
    if (status == 404) return pb::STATUS_ENOENT;
    return status == 429 ? pb::STATUS_RESOURCE_EXHAUSTED : pb::STATUS_EINVAL;
}

}  // namespace

CallAccess::CallAccess(const Shared& shared, HttpExchange& exchange, uint64_t number)
    : shared_(shared), exchange_(&exchange), number_(number), access_(shared.keeper, exchange, "search") {
    access_.operation = "login";
}

CallAccess::CallAccess(const Shared& shared, const Caller& caller, const Route& route, std::string_view id)
    : shared_(shared), user_epoch_(caller.user_epoch), access_(shared.keeper, Guest(caller.remote, caller.is_secure)) {
    if (shared.keeper == nullptr) return;
    access_.guest.access_key = caller.access_key;
    access_.guest.route = "search background";
    const Need need = search_need(route.permission);
    pass_.emplace().changes = !need.rights.empty();
    AuditEvent& event = pass_->event;
    event.user = caller.user;
    event.access_key = caller.access_key;
    event.source = caller.remote;
    event.route = access_.guest.route;
    event.operation = str_cat("search:", route.name);
    event.request = id;
    if (pass_->changes) event.action = need.rights.back().action;
}

Caller CallAccess::caller() const {
    if (shared_.keeper == nullptr) return {};
    return {user(), user_epoch_, access_.guest.access_key, access_.guest.remote, access_.guest.secure};
}

void CallAccess::set_failure(std::string_view reason) {
    failure_ = reason.substr(0, kAuditedReasonBytesMax);
}

Task<> CallAccess::authenticate() {
    if (shared_.keeper == nullptr) co_return;
    const pb::Status status =
        co_await access_.authenticate(ShownCredentials::in(exchange_->head()),
                                      "authentication required: use HTTP Basic with an access key and its secret key");
    demand_access(status);
}

Task<> CallAccess::admit(const Route& route) {
    if (shared_.keeper == nullptr) co_return;
    const Permission permission = route.permission;
    Need need = search_need(is_index_permission(permission) ? Permission::kAuthenticated : permission);
    need.changes = permission == Permission::kWrite || permission == Permission::kManageIndex ||
                   permission == Permission::kManageCluster || permission == Permission::kChangeOwn;
    const pb::Status status = co_await access_.authorize(need);
    pass_->event.operation = str_cat("search:", route.name);
    pass_->event.request = str_cat("search-", number_);
    demand_access(status);
    if (pass_->account != nullptr) user_epoch_ = pass_->account->epoch;
    if (!is_index_permission(permission)) co_return;
    pass_->event.action = search_need(permission).rights.back().action;
    if (may_use_some_index(permission)) co_return;
    pass_->event.resource = str_cat(kIndexArnPrefix, "*");
    const AccessRequest request = access_request(pass_->account->principal, pass_->event.action, kIndexArnPrefix);
    if (decide_for_prefix(request, pass_->account->policies, nullptr) == Decision::kExplicitDeny)
        demand_access(decide(permission, "*"));  // This names the statement.
    demand_access(make_status(pb::STATUS_EACCES, str_cat("no policy allows ", pass_->event.action,
                                                         " on any index for user ", pass_->event.user)));
}

// Only in the turn in which the request was admitted.
bool CallAccess::may_use_some_index(Permission permission) const {
    const Account* account = pass_->account;
    if (account == nullptr) return true;
    return std::ranges::any_of(search_need(permission).rights, [account](const Need::Right& right) {
        const AccessRequest request = access_request(account->principal, right.action, right.resource);
        return decide_for_prefix(request, account->policies, nullptr) == Decision::kAllow;
    });
}

// A source that could not be checked is left to demand_source(), so that a wildcard does not silently skip its index.
pb::Status CallAccess::decide(Permission permission, std::string_view index) const {
    pb::Status status = shared_.keeper->recheck(access_.guest, search_need(permission, index));
    if (status.code() != pb::STATUS_OK || permission != Permission::kRead) return status;
    const auto verdict = verdicts_.find(index);
    if (verdict != verdicts_.end() && verdict->second.status.code() == pb::STATUS_EACCES) return verdict->second.status;
    return status;
}

Task<> CallAccess::inspect_source(AttachedSource source, std::string index, std::string uuid) {
    const uint64_t now_us = shared_.router.now_us();
    const auto known = verdicts_.find(index);
    if (known != verdicts_.end() && known->second.uuid == uuid) {
        const bool is_allowed = known->second.status.code() == pb::STATUS_OK;
        if (!is_allowed || now_us < known->second.since_us + kSourceCheckValidUs) co_return;
    }
    const pb::Status identities = co_await access_.await_identities();
    demand_access(identities);
    pb::Status status = co_await shared_.sources->check(access_.guest, source, uuid);
    if (status.code() == pb::STATUS_EACCES) {
        status.set_message(str_cat("user ", user(), " may not read all of [", source.text(), "]",
                                   index.empty() ? "" : str_cat(", the source of index [", index, "]"), ": ",
                                   status.message()));
    } else if (status.code() == pb::STATUS_UNAVAILABLE) {
        status.set_message(str_cat("cannot check the permissions on [", source.text(), "]: ", status.message()));
    }
    verdicts_[index] = {std::move(uuid), now_us, std::move(status)};
}

void CallAccess::demand_source(std::string_view index) {
    const pb::Status& status = verdicts_.find(index)->second.status;
    if (status.code() != pb::STATUS_OK) enforce(Permission::kRead, index, status);
}

bool CallAccess::may(Permission permission, std::string_view index) const {
    return shared_.keeper == nullptr || decide(permission, index).code() == pb::STATUS_OK;
}

void CallAccess::authorize(Permission permission, std::string_view index) {
    if (pass_) enforce(permission, index, decide(permission, index));
}

void CallAccess::enforce(Permission permission, std::string_view index, const pb::Status& status) {
    const Need need = search_need(permission, index);
    audit(index);
    const auto name_in = [&need](AuditEvent* event) {
        if (need.rights.empty()) return;
        event->action = need.rights.back().action;
        event->resource = need.rights.back().resource.substr(0, kAuditedSubjectBytesMax);
    };
    if (!need.rights.empty() && !std::exchange(names_resource_, true)) name_in(&pass_->event);
    if (status.code() == pb::STATUS_EACCES && !denial_) {
        denial_ = pass_->event;
        denial_->why = status.message();
        name_in(&*denial_);
    }
    demand_access(status);
}

Task<> CallAccess::reauthorize(Permission permission, std::string index) {
    if (!pass_) co_return;
    const pb::Status identities = co_await access_.await_identities();
    demand_access(identities);
    if (exchange_ == nullptr) {  // Background work can outlast a key whose id is then given to another user.
        std::string why;
        const Account* account = shared_.keeper->account_of(access_.guest, &why);
        if (account != nullptr && (account->caller.name() != user() || account->epoch != user_epoch_))
            demand_access(make_status(pb::STATUS_EPERM, "the access key now belongs to another user"));
    }
    authorize(permission, index);
}

void CallAccess::audit(std::string_view subject) {
    if (!pass_ || subject.empty()) return;
    std::string& all = pass_->event.subject;
    if (all.size() >= kAuditedSubjectBytesMax || str_cat(",", all, ",").find(str_cat(",", subject, ",")) != all.npos)
        return;
    str_append(&all, all.empty() ? "" : ",", subject.substr(0, kAuditedSubjectBytesMax));
}

void CallAccess::finish(int status, uint64_t bytes) {
    if (!pass_) return;
    access_.outcome = make_status(audit_code_of(status), status == 0 ? "the connection was closed" : failure_);
    access_.uncharged_bytes = bytes;
    access_.outcome.set_retry_after_ms(retry_after_ms());
    if (denial_ && status == 403) {
        pass_->event.action = denial_->action;
        pass_->event.resource = denial_->resource;
    } else if (denial_) {
        const pb::Status denied = make_status(pb::STATUS_EACCES, denial_->why);
        shared_.keeper->note(access_.guest, std::move(*denial_), denied);
    }
    access_.finish();
}

}  // namespace sandstore::search
