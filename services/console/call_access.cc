// Call: which origins and callers may use which area, and the permissions and audit records of files and tables.
#include <algorithm>

#include "actors/fs/permissions.h"
#include "net/http/browsers.h"
#include "runtime/loop_scheduler.h"
#include "runtime/request_trace.h"
#include "services/access/audit_subject.h"
#include "services/console/call.h"
#include "services/http/csrf.h"

namespace sandstore::console {
namespace {

constexpr size_t kRequestsPerCallerMax = 64;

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
    if (access.trace != nullptr && access.trace->is_wanted() && access.trace->record.path.empty()) {
        // Of the query, only what names the file or row.
        const std::string_view subject = value_in(query, query.contains("path") ? "path" : "key");
        access.trace->record.path = str_cat(std::string_view(path), subject.empty() ? "" : " ", subject);
        access.trace->record.is_open_ended = path.starts_with("/api/tables/") && path.ends_with("/watch");
    }
    if (slot_owner_ && --api.in_flight[*slot_owner_] == 0) api.in_flight.erase(*slot_owner_);
}

void Call::check_origin() const {
    if (api.gateway.options().needs_tls && !exchange.is_secure())
        fail(s3::kInvalidRequest, "this port accepts only HTTPS (--tls=required): use https://");
    if (!is_own_host(header("host"), api.options.hosts))
        fail({421, "MisdirectedRequest"}, "the Host header is not a known name of this node: add it to --http-hosts");
    if (path.starts_with("/api/shared/")) return;
    if (is_from_other_origin(*this))
        fail(cluster::kAccessDenied, "requests from pages of other origins are not accepted");
    if (lacks_csrf_header(exchange.head())) fail(cluster::kAccessDenied, kCsrfHeaderRequired);
}

Task<> Call::authenticate() {
    if (!api.options.sessions) co_return;
    const pb::Status status = co_await access.authenticate_web(*api.options.sessions);
    demand_admitted(status);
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
    demand_admitted(
        access.refuse(make_status(obstacle.login_helps ? pb::STATUS_EPERM : pb::STATUS_EACCES, obstacle.why)));
}

void Call::admit(const Need& need, bool known) {
    if (keeper != nullptr) {
        const pb::Status& status = access.admit(need, 0, known);
        access.pass->changes = false;  // Each change has a record of its own.
        access.pass->event.request = str_cat("api-", ++api.requests);
        demand_admitted(status);
        if (access.pass->account != nullptr) access.pace(need.api());
    }
    exchange.welcome();
}

Task<> Call::authorize(Need need) {
    const pb::Status status = co_await access.confirm(need);
    if (!access.pass) co_return admit(need, status.code() != pb::STATUS_UNAVAILABLE);
    if (!need.rights.empty()) {
        access.pass->event.action = need.rights.back().action;
        access.pass->event.resource = need.rights.back().resource;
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
    if (need.api() == "fs") {
        caller = user->file_system_caller();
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
        if (!access.pass) return;
        access.pass->event.operation = operation;
        if (!subject.empty()) access.pass->event.subject = subject;
    };
    try {
        co_await authorize(need);
    } catch (const cluster::Error&) {
        describe();
        throw;
    }
    describe();
    name_caller(need, request);
    if (request->has_mutation() && !request->mutation().has_change_keyspace())
        request->mutable_mutation()->set_storage_access(pb::STORAGE_ACCESS_GUARDED);
    Message reply = co_await router.ask_group(group, std::move(request));
    const pb::Status& status = cluster::status_of(reply);
    const bool is_denied =
        status.code() == pb::STATUS_EACCES || status.code() == pb::STATUS_EPERM || status.code() == pb::STATUS_EROFS;
    if (is_denied) {
        access.outcome = status;
    } else if (need.changes) {
        audit_change(operation, subject, status);
    }
    if (status.code() != tolerated) demand_ok(status);
    co_await await_turn_for_bytes(reply->ByteSizeLong());
    co_return reply;
}

void Call::audit_change(std::string_view operation, std::string subject, const pb::Status& outcome) {
    if (!access.pass) return;
    Pass change;
    change.changes = true;
    change.event = access.pass->event;
    change.event.operation = operation;
    change.event.subject = std::move(subject);
    keeper->finish(std::move(change), outcome);
}

void Call::note_failure(const cluster::Error& error) {
    if (access.trace != nullptr) {
        access.trace->record.error = error.code.name;
        access.trace->record.message = error.what();
    }
    if (access.outcome.code() != pb::STATUS_OK) return;
    if (error.code.http == cluster::kAccessDenied.http) access.outcome = make_status(pb::STATUS_EACCES, error.what());
    if (error.code == kUnauthorized) access.outcome = make_status(pb::STATUS_EPERM, error.what());
}

}  // namespace sandstore::console
