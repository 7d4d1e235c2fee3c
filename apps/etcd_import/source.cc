#include "apps/etcd_import/source.h"

#include <algorithm>
#include <chrono>
#include <cstdio>
#include <thread>

#include "actors/keyspace/request_check.h"
#include "apps/copy/interruption.h"
#include "runtime/text.h"

namespace sandstore::etcd_import {
namespace {

namespace wire = pb::etcd_wire;

constexpr auto kSourceRetryPause = std::chrono::milliseconds(300);
// etcd counts all remaining keys for each page, so small pages are slow.
constexpr size_t kSourcePageBytes = 8 << 20;
constexpr int64_t kSourcePageKeysMax = 10'000;

bool is_transient(const RpcError& error) {
    using enum grpc::Code;
    const std::string_view text = error.what();
    if (error.code == kResourceExhausted) return text.ends_with("too many requests");
    if (error.code == kInvalidArgument) return text.ends_with("revision of auth store is old");
    return error.code != kPermissionDenied && error.code != kUnimplemented && error.code != kOutOfRange &&
           error.code != kFailedPrecondition;
}

}  // namespace

Etcd::RangeRequest keys_from(const std::string& key) {
    Etcd::RangeRequest request;
    request.set_range_end(std::string(1, '\0'));
    request.set_key(key.empty() ? request.range_end() : key);
    return request;
}

Source::Source(SourceOptions options) : options_(std::move(options)) {
    count(0);
}

void Source::connect() {
    const SourceOptions::Endpoint& endpoint = options_.endpoints[endpoint_];
    client_ = std::make_unique<RpcClient>(endpoint.address, endpoint.has_tls ? &options_.tls : nullptr);
    if (!options_.user.empty()) {
        wire::AuthenticateRequest login;
        login.set_name(options_.user);
        login.set_password(options_.password);
        wire::AuthenticateResponse response;
        client_->start("Auth/Authenticate", login);
        client_->receive(&response);
        client_->token = response.token();
    }
    // A linearizable read also brings this member up to date, which the list of leases relies on.
    Etcd::RangeRequest probe = keys_from("");
    probe.clear_range_end();
    wire::HeaderResponse response;
    client_->start("KV/Range", probe);
    client_->receive(&response);
    if (cluster_id_ == 0) cluster_id_ = response.header().cluster_id();
    if (response.header().revision() < revision_seen_) {
        throw RpcError(grpc::Code::kFailedPrecondition,
                       str_cat("it has gone back from revision ", revision_seen_, " to ", response.header().revision(),
                               ". The copy is kept"));
    }
    if (response.header().cluster_id() != cluster_id_)
        throw RpcError(grpc::Code::kFailedPrecondition, "it belongs to another cluster than the one that is imported");
}

void Source::with_retries(const std::function<void()>& attempt) {
    const size_t attempts_max = 2 * options_.endpoints.size();
    for (size_t attempts = 1;; ++attempts) {
        if (waits_out_outages) throw_if_interrupted();
        try {
            if (!client_) connect();
            attempt();
            if (attempts > attempts_max) std::fputs("etcd responds again.\n", stderr);
            return;
        } catch (const RpcError& error) {
            client_.reset();
            const std::string problem =
                str_cat("etcd at ", to_string(options_.endpoints[endpoint_].address), ": ", error.what());
            if (problem.ends_with("has been compacted")) throw HistoryLost();
            if (problem.ends_with(keyspace::kImportingMessage))
                throw std::runtime_error(
                    "--from-etcd names a Sandstore cluster that is itself importing; give etcd's URL");
            if (!is_transient(error) || (attempts >= attempts_max && !waits_out_outages))
                throw RpcError(error.code, problem);
            if (attempts < options_.endpoints.size()) std::fprintf(stderr, "Skipping %s\n", problem.c_str());
            if (attempts == attempts_max) std::fprintf(stderr, "Waiting for %s\n", problem.c_str());
        }
        endpoint_ = (endpoint_ + 1) % options_.endpoints.size();
        std::this_thread::sleep_for(kSourceRetryPause);
    }
}

template <typename Response>
Response Source::call(std::string_view method, const Proto& request) {
    Response response;
    with_retries([&] {
        client_->start(method, request);
        client_->receive(&response);
        client_->await_end();
    });
    response.DiscardUnknownFields();
    return response;
}

int64_t Source::revision() {
    Etcd::RangeRequest request = keys_from("");
    request.clear_range_end();
    revision_seen_ = call<wire::HeaderResponse>("KV/Range", request).header().revision();
    return revision_seen_;
}

int64_t Source::count(int64_t revision) {
    Etcd::RangeRequest request = keys_from("");
    request.set_count_only(true);
    request.set_revision(revision);
    return call<Etcd::RangeResponse>("KV/Range", request).count();
}

Etcd::RangeResponse Source::page(const std::string& from, int64_t revision) {
    Etcd::RangeRequest request = keys_from(from);
    request.set_revision(revision);
    while (true) {
        request.set_limit(page_keys_);
        try {
            auto response = call<Etcd::RangeResponse>("KV/Range", request);
            const bool is_small = response.ByteSizeLong() < kSourcePageBytes;
            page_keys_ = std::clamp<int64_t>(is_small ? page_keys_ * 2 : page_keys_ / 2, 1, kSourcePageKeysMax);
            return response;
        } catch (const RpcError& error) {
            if (error.code != grpc::Code::kResourceExhausted || page_keys_ == 1) throw;
            page_keys_ = 1;
        }
    }
}

std::vector<Etcd::Event> Source::events_after(int64_t revision) {
    Etcd::WatchRequest request;
    Etcd::WatchRequest::Create& watch = *request.mutable_create_request();
    watch.set_key(std::string(1, '\0'));
    watch.set_range_end(watch.key());
    // Some releases omit the deletes of the compacted revision, so that one must not be the first that is needed.
    watch.set_start_revision(revision);
    std::vector<Etcd::Event> events;
    const auto read = [&] {
        events.clear();
        client_->start("Watch/Watch", request);
        for (Etcd::WatchResponse response; events.empty() || response.fragment();) {
            client_->receive(&response);
            response.DiscardUnknownFields();
            if (response.compact_revision() != 0) throw HistoryLost();
            if (response.canceled()) throw RpcError(grpc::Code::kUnavailable, response.cancel_reason());
            for (Etcd::Event& event : *response.mutable_events()) {
                if (event.kv().mod_revision() > revision) events.push_back(std::move(event));
            }
        }
    };
    try {
        with_retries(read);
    } catch (const RpcError& error) {
        if (error.code == grpc::Code::kResourceExhausted) throw HistoryLost();
        throw;
    }
    return events;
}

std::set<int64_t> Source::leases() {
    const auto response = call<wire::LeaseLeasesResponse>("Lease/LeaseLeases", wire::Lease());
    std::set<int64_t> ids;
    for (const wire::Lease& lease : response.leases()) ids.insert(lease.id());
    return ids;
}

int64_t Source::granted_ttl_s(int64_t lease) {
    wire::Lease request;
    request.set_id(lease);
    return call<Etcd::LeaseResponse>("Lease/LeaseTimeToLive", request).grantedttl();
}

std::vector<uint64_t> Source::members() {
    const auto response = call<wire::MemberListResponse>("Cluster/MemberList", wire::Lease());
    std::vector<uint64_t> ids;
    for (const wire::Member& member : response.members()) ids.push_back(member.id());
    return ids;
}

std::vector<Alarm> Source::alarms() {
    const auto response = call<wire::AlarmResponse>("Maintenance/Alarm", wire::AlarmRequest());
    return {response.alarms().begin(), response.alarms().end()};
}

void Source::set_alarm(const Alarm& alarm, bool is_raised) {
    wire::AlarmRequest request;
    request.set_action(is_raised ? wire::AlarmRequest::ACTIVATE : wire::AlarmRequest::DEACTIVATE);
    request.set_memberid(alarm.memberid());
    request.set_alarm(alarm.alarm());
    call<wire::AlarmResponse>("Maintenance/Alarm", request);
}

// No lease has the ID 0, so its revocation passes through etcd's log like any write, but cannot change anything.
bool Source::refuses_changes() {
    bool is_refused = false;
    with_retries([&] {
        try {
            wire::HeaderResponse response;
            client_->start("Lease/LeaseRevoke", wire::Lease());
            client_->receive(&response);
        } catch (const RpcError& error) {
            const std::string_view text = error.what();
            is_refused = text.ends_with("corrupt cluster");
            if (!is_refused && !text.ends_with("lease not found")) throw;
        }
    });
    return is_refused;
}

}  // namespace sandstore::etcd_import
