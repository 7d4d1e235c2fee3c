// Call: etcd's tokens, permissions and errors, and the rate limits of its streams.
#include <algorithm>

#include "runtime/text.h"
#include "services/access/keyspace_needs.h"
#include "services/etcd/call.h"
#include "services/etcd/token.h"
#include "services/policy/etcd_keys.h"

namespace sandstore::etcd {
namespace {

constexpr uint64_t kStreamBatchBytes = 64 << 10;  // A stream counts as one more request for every batch.
constexpr uint64_t kStreamWaitMaxUs = 1'000'000;
constexpr size_t kSubjectBytesMax = 1024;

}  // namespace

void Call::require(const Etcd::TxnRequest& request) {
    trace_keys(request);
    if (!caller_.pass) return;
    need_ = need_of(request);
    caller_.pass->event.action = need_.changes ? "kv:Write" : "kv:Read";
}

void Call::require(const char* action, keyspace::KeySpan keys) {
    trace_key(keys.key);
    if (caller_.pass) need_ = need_for_keys(action, keys);
}

void Call::require_on(const char* action, const std::string& resource) {
    if (!caller_.pass) return;
    need_ = {};
    need_.rights.push_back({action, resource});
    caller_.pass->event.action = action;
    caller_.pass->event.resource = resource;
}

Task<pb::Status> Call::check(const char* action, keyspace::KeySpan keys) {
    if (!caller_.pass) co_return pb::Status();
    const Need needed = need_for_keys(action, keys);
    const pb::Status status = co_await caller_.confirm(needed);
    if (status.code() == pb::STATUS_EACCES && !is_grpc()) trace_key(keys.key);
    co_return status;
}

Task<> Call::admit(Access access) {
    access_ = access;
    if (caller_.keeper == nullptr) co_return;  // A leftover token is ignored, as in etcd.
    caller_.operation = str_cat("etcd:", operation);
    if (access != Access::kPublic) co_await identify();
    need_.door = "kv";
    if (access == Access::kPublic) {
        demand(caller_.admit_anonymous(need_));
        co_return caller_.finish();
    }
    need_.one_is_enough = access == Access::kReadOrWrite;
    if (access != Access::kWrite) need_.rights.push_back({"kv:Read", std::string(kAnyEtcdKey)});
    if (access != Access::kRead) need_.rights.push_back({"kv:Write", std::string(kAnyEtcdKey)});
    const pb::Status status = co_await caller_.authorize(need_);
    caller_.pass->event.resource = kEveryEtcdKey;  // The subject names the keys.
    demand(status);
}

Task<> Call::identify() {
    ShownCredentials shown = ShownCredentials::in(head);
    if (is_grpc() && !head.header("token").empty())
        shown = {.scheme = ShownCredentials::Scheme::kOther, .token = head.header("token")};
    const bool is_missing = shown.scheme == ShownCredentials::Scheme::kNone;
    // A node's certificate names no user. Admission checks the name.
    if (const PeerIdentity& peer = exchange.peer(); is_missing && !peer.name.empty() && peer.nodes.empty()) {
        caller_.guest.certified = peer.name;
        caller_.guest.certified_by = peer.ca;
        caller_.guest.certified_from_s = peer.valid_from_s;
        co_return;
    }
    if (std::optional<Token> token = Token::parse(shown.token, shared.dispatcher.wall_us())) {
        shown.access_key = token->access_key;
        shown.proof = std::bind_front(&Token::is_signed_with, std::move(*token));
    }
    const char* problem = is_missing ? "authentication required: get a token from /v3/auth/authenticate"
                                     : "the token is malformed or has expired";
    const pb::Status status = co_await caller_.authenticate(std::move(shown), problem);
    if (is_missing && status.code() == pb::STATUS_EPERM)
        fail(Code::kInvalidArgument, "etcdserver: user name is empty", problem);
    demand(status);
}

Task<pb::Status> Call::log_in(std::string_view access_key, std::string_view secret) {
    return caller_.authenticate(ShownCredentials::of(access_key, secret), "the access key is missing");
}

Task<> Call::reauthorize() {
    if (!caller_.pass) co_return;
    const pb::Status status = co_await caller_.confirm(need_);
    demand(status);
}

void Call::audit_as_change(std::string subject) {
    if (!caller_.pass) return;
    caller_.pass->changes = true;
    subject.resize(std::min(subject.size(), kSubjectBytesMax));
    caller_.pass->event.subject = std::move(subject);
}

void Call::settle_limits() {
    if (!caller_.pass) return;
    Pass counted;
    counted.buckets = std::exchange(caller_.pass->buckets, {});
    caller_.keeper->finish(std::move(counted), {}, std::exchange(caller_.uncharged_bytes, 0));
    is_settled_ = true;
}

Task<> Call::charge_stream() {
    while (caller_.uncharged_bytes >= kStreamBatchBytes) {
        const pb::Status known = co_await caller_.await_identities();
        if (known.code() != pb::STATUS_OK) co_return;  // The bytes are charged after the outage.
        Pass batch = caller_.keeper->admit(caller_.guest, need_, 0, true);
        if (batch.ok())
            co_return caller_.keeper->finish(std::move(batch), {}, std::exchange(caller_.uncharged_bytes, 0));
        if (batch.status.code() != pb::STATUS_RESOURCE_EXHAUSTED) demand(batch.status);
        const uint64_t wait_us = std::min(uint64_t{batch.status.retry_after_ms()} * 1000, kStreamWaitMaxUs);
        co_await shared.keyspace.world().sleep(wait_us);
        demand_client();
    }
}

}  // namespace sandstore::etcd
