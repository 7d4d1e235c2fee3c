// LeaseGrant, LeaseRevoke, LeaseKeepAlive, LeaseTimeToLive and LeaseLeases.
#include "runtime/text.h"
#include "services/etcd/call.h"
#include "services/etcd/operations.h"

namespace sandstore::etcd {
namespace {

constexpr size_t kKeepAlivesMax = 100;  // In one request body.

std::string lease_json(const Call& call, pb::KeyspaceResult result) {
    demand(result.refusal());
    *result.mutable_lease()->mutable_header() = call.shared.keyspace.header(result.revision());
    return to_json(result.lease());
}

}  // namespace

Task<> lease_grant(Call& call) {
    pb::ChangeKeyspace change;
    *change.mutable_grant() = call.parse<Etcd::LeaseRequest>();
    call.audit_as_change(str_cat("lease ", change.grant().id()));
    const pb::KeyspaceResult result = co_await call.change(std::move(change));
    if (result.has_lease()) call.audit_as_change(str_cat("lease ", result.lease().id()));
    co_await call.reply(lease_json(call, result));
}

Task<> lease_revoke(Call& call) {
    pb::ChangeKeyspace change;
    *change.mutable_revoke() = call.parse<Etcd::LeaseRequest>();
    call.audit_as_change(str_cat("lease ", change.revoke().id()));
    const pb::KeyspaceResult result = co_await call.change(std::move(change));
    co_await call.reply(lease_json(call, result));
}

Task<> lease_keep_alive(Call& call) {
    std::vector<pb::ChangeKeyspace> renewals;
    for (const Json::Value& object : call.objects(kKeepAlivesMax)) {
        read_message(object, renewals.emplace_back().mutable_keep_alive());
    }
    call.is_message_stream = true;
    for (const pb::ChangeKeyspace& renewal : renewals) {
        const pb::KeyspaceResult result = co_await call.change(renewal);
        co_await call.send(str_cat("{\"result\":", lease_json(call, result), "}\n"));
    }
    co_await call.end_stream();
}

Task<> lease_time_to_live(Call& call) {
    pb::ReadKeyspace read;
    *read.mutable_time_to_live() = call.parse<Etcd::LeaseRequest>();
    pb::KeyspaceResult result = co_await call.read(read);
    result.mutable_lease()->set_id(read.time_to_live().id());
    result.mutable_lease()->set_ttl(static_cast<int64_t>(result.lease_left_us() / 1'000'000));
    if (result.refusal() == pb::KeyspaceResult::LEASE_NOT_FOUND) {  // etcd reports it as a TTL of -1.
        result.clear_refusal();
        result.mutable_lease()->set_ttl(-1);
    }
    co_await call.reply(lease_json(call, std::move(result)));
}

Task<> lease_list(Call& call) {
    pb::ReadKeyspace read;
    read.mutable_leases_from();
    std::string text = "{";
    bool has_leases = false;
    pb::KeyspaceResult page;
    do {
        page = co_await call.read(read);
        demand(page.refusal());
        for (const int64_t id : page.leases()) {
            str_append(&text, std::exchange(has_leases, true) ? "," : "\"leases\":[", "{\"ID\":\"", id, "\"}");
            read.mutable_leases_from()->set_id(static_cast<int64_t>(static_cast<uint64_t>(id) + 1));
        }
        if (!page.more()) {
            str_append(&text, has_leases ? "]," : "",
                       "\"header\":", to_json(call.shared.keyspace.header(page.revision())), "}");
        }
        co_await call.send(std::exchange(text, std::string()));
    } while (page.more());
    co_await call.end_stream();
}

}  // namespace sandstore::etcd
