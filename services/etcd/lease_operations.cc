// LeaseGrant, LeaseRevoke, LeaseKeepAlive, LeaseTimeToLive and LeaseLeases.
#include "runtime/text.h"
#include "services/etcd/call.h"
#include "services/etcd/operations.h"

namespace sandstore::etcd {
namespace {

constexpr size_t kKeepAlivesMax = 100;  // In one JSON body, or in progress on one gRPC stream.

Payload lease_response(const Call& call, pb::KeyspaceResult result) {
    demand(result.refusal());
    *result.mutable_lease()->mutable_header() = call.shared.keyspace.header(result.revision());
    return encode(call.encoding, result.lease());
}

// Reads a lease, with its keys if `action` is not null. The caller must then have that permission for each of them.
Task<pb::KeyspaceResult> read_lease(Call& call, int64_t id, const char* action) {
    pb::ReadKeyspace read;
    read.mutable_time_to_live()->set_id(id);
    read.mutable_time_to_live()->set_keys(action != nullptr);
    read.set_lease_keys_from(std::string(1, '\0'));
    google::protobuf::RepeatedPtrField<std::string> keys;
    MemoryReservation memory(MemoryUse::kEtcdRequests);
    for (size_t bytes = 0;;) {
        pb::KeyspaceResult page = co_await call.read(read);
        for (std::string& key : *page.mutable_lease()->mutable_keys()) {
            const keyspace::KeySpan span{key, ""};
            const pb::Status status = co_await call.check(action, span);
            // The status would name the key.
            if (status.code() == pb::STATUS_EACCES)
                fail(Code::kPermissionDenied, kPermissionDenied,
                     str_cat(action, " is needed for every key of the lease"));
            demand(status);
            bytes += sizeof(std::string) + key.size();
            keys.Add(std::move(key));
        }
        call.grow_or_fail(&memory, bytes);
        read.set_lease_keys_from(page.next_key());
        if (!page.next_key().empty()) continue;
        if (page.refusal() == pb::KeyspaceResult::NONE) *page.mutable_lease()->mutable_keys() = std::move(keys);
        co_return page;
    }
}

}  // namespace

Task<> lease_grant(Call& call) {
    pb::ChangeKeyspace change;
    const auto request = call.parse<wire::LeaseGrantRequest>();
    change.mutable_grant()->set_id(request.id());
    change.mutable_grant()->set_ttl(request.ttl());
    call.audit_as_change(str_cat("lease ", change.grant().id()));
    const pb::KeyspaceResult result = co_await call.change(std::move(change));
    if (result.has_lease()) call.audit_as_change(str_cat("lease ", result.lease().id()));
    co_await call.reply(lease_response(call, result));
}

Task<> lease_revoke(Call& call) {
    pb::ChangeKeyspace change;
    change.mutable_revoke()->set_id(call.parse<wire::Lease>().id());
    call.audit_as_change(str_cat("lease ", change.revoke().id()));
    const pb::Status for_all_keys = co_await call.check("kv:Write", keyspace::kAllKeys);
    if (for_all_keys.code() != pb::STATUS_OK) {
        const pb::KeyspaceResult lease = co_await read_lease(call, change.revoke().id(), "kv:Write");
        demand(lease.refusal());
    }
    const pb::KeyspaceResult result = co_await call.change(std::move(change));
    co_await call.reply(lease_response(call, result));
}

Task<> lease_keep_alive(Call& call) {
    call.is_message_stream = true;
    if (call.is_grpc()) call.settle_limits();
    const KeyspaceClient::Guard guard = std::bind_front(&Call::reauthorize, &call);
    for (bool may_follow = true; may_follow;) {
        std::vector<Task<pb::KeyspaceResult>> renewals;
        for (const wire::Lease& lease : call.take_requests<wire::Lease>(kKeepAlivesMax)) {
            renewals.push_back(call.shared.keyspace.keep_alive(lease.id(), guard));
        }
        for (const Task<pb::KeyspaceResult>& renewal : renewals) {
            pb::KeyspaceResult result = co_await renewal;
            co_await call.send(lease_response(call, std::move(result)));
        }
        if (renewals.empty()) may_follow = co_await call.await_requests();
    }
    co_await call.end_stream();
}

Task<> lease_time_to_live(Call& call) {
    const auto request = call.parse<wire::LeaseTimeToLiveRequest>();
    const char* action = request.keys() ? "kv:Read" : nullptr;
    pb::KeyspaceResult result = co_await read_lease(call, request.id(), action);
    result.mutable_lease()->set_id(request.id());
    result.mutable_lease()->set_ttl(static_cast<int64_t>(result.lease_left_us() / 1'000'000));
    if (result.refusal() == pb::KeyspaceResult::LEASE_NOT_FOUND) {  // etcd reports it as a TTL of -1.
        result.clear_refusal();
        result.mutable_lease()->set_ttl(-1);
    }
    co_await call.reply(lease_response(call, std::move(result)));
}

Task<> lease_list(Call& call) {
    pb::ReadKeyspace read;
    read.mutable_leases_from();
    wire::LeaseLeasesResponse response;
    ResponseWriter writer(call.encoding, response, wire::LeaseLeasesResponse::kLeasesFieldNumber);
    MemoryReservation memory(MemoryUse::kEtcdRequests);
    pb::KeyspaceResult page;
    do {
        page = co_await call.read(read);
        demand(page.refusal());
        for (const int64_t id : page.leases()) {
            wire::Lease lease;
            lease.set_id(id);
            writer.add(lease);
            read.mutable_leases_from()->set_id(static_cast<int64_t>(static_cast<uint64_t>(id) + 1));
        }
        if (!call.is_grpc()) co_await call.send_part(writer.take(), 0);
        call.grow_or_fail(&memory, writer.bytes());
    } while (page.more());
    *response.mutable_header() = call.shared.keyspace.header(page.revision());
    const Payload rest = writer.finish(response);
    co_await call.send_part(rest, rest.size());
    co_await call.end_stream();
}

}  // namespace sandstore::etcd
