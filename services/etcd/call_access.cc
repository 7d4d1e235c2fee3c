// Call: authentication, authorization and rate limits, through the node's Gatekeeper.
#include <algorithm>

#include "actors/keyspace/keyspace_table.h"
#include "net/tls/signer.h"
#include "runtime/text.h"
#include "services/etcd/call.h"
#include "services/etcd/token.h"

namespace sandstore::etcd {
namespace {

constexpr std::string_view kBearerPrefix = "Bearer ";
constexpr uint64_t kStreamBatchBytes = 64 << 10;  // A stream counts as one more request for every batch.
constexpr uint64_t kStreamWaitMaxUs = 1'000'000;
constexpr size_t kSubjectBytesMax = 1024;

}  // namespace

Need Call::need() const {
    Need need;
    need.door = "kv";
    need.one_is_enough = access_ == Access::kReadOrWrite;
    if (access_ == Access::kPublic) return need;
    const std::string table = str_cat("arn:aws:kv:::", keyspace::kTable);
    if (access_ != Access::kWrite) need.rights.push_back({"kv:Read", table});
    if (access_ != Access::kRead) need.rights.push_back({"kv:Write", table});
    return need;
}

void Call::require(Access access) {
    access_ = access;
    if (pass_) pass_->event.action = need().rights.back().action;
}

Task<> Call::admit(Access access) {
    access_ = access;
    if (access != Access::kPublic) co_await identify();
    if (keeper_ == nullptr) co_return;
    if (access == Access::kPublic) {
        Pass pass = keeper_->admit_anonymous(guest_, need());
        const pb::Status status = pass.status;
        // Anonymous callers must not be able to push the past out of the audit log, and note() has a rate limit.
        if (!pass.ok()) keeper_->note(guest_, str_cat("etcd:", operation), status);
        demand(status);
        keeper_->finish(std::move(pass), status);
        co_return;
    }
    co_await wait_for_identities();
    pass_ = keeper_->admit(guest_, need(), 0, true);
    demand(pass_->status);
}

Task<> Call::identify() {
    std::string_view shown = value_in(exchange.head().headers, "authorization");
    if (keeper_ == nullptr) {
        if (!shown.empty()) fail(Code::kUnauthenticated, kInvalidToken, "this node has no authentication");
        co_return;
    }
    if (shown.empty() && !keeper_->options().required) co_return;
    const bool is_bearer = shown.starts_with(kBearerPrefix);
    if (is_bearer) shown.remove_prefix(kBearerPrefix.size());
    std::string access_key;
    Gatekeeper::Proof proof;
    if (const size_t colon = shown.find(':'); is_bearer && colon != std::string_view::npos) {
        access_key = shown.substr(0, colon);
        proof = std::bind_front(same_secret, std::string(shown.substr(colon + 1)));
    } else if (std::optional<Token> token = Token::parse(shown, shared.dispatcher.wall_us())) {
        access_key = token->access_key;
        proof = std::bind_front(&Token::is_signed_with, std::move(*token));
    }
    if (access_key.empty()) {
        const char* reason = shown.empty() ? "authentication required: get a token from /v3/auth/authenticate"
                                           : "the token is malformed or has expired";
        keeper_->note(guest_, str_cat("etcd:", operation), make_status(pb::STATUS_EPERM, reason));
        if (shown.empty()) fail(Code::kInvalidArgument, "etcdserver: user name is empty", reason);
        fail(Code::kUnauthenticated, kInvalidToken, reason);
    }
    const pb::Status status = co_await log_in(std::move(access_key), std::move(proof));
    demand(status);
}

Task<pb::Status> Call::log_in(std::string access_key, Gatekeeper::Proof proof) {
    guest_.access_key = std::move(access_key);
    co_await wait_for_identities();  // A key that was removed a moment ago must not get a token.
    const Awaited<pb::Status> decided;
    keeper_->log_in(guest_, std::move(proof), KeyspaceClient::kTimeoutUs, decided.callback());
    co_return co_await decided;
}

// Waits out an election in the root group, as a request waits out one in the keyspace's group.
Task<> Call::wait_for_identities() {
    if (keeper_->can_decide(guest_, need())) co_return;
    const Awaited<bool> renewed;
    keeper_->await_identities(guest_, need(), KeyspaceClient::kTimeoutUs, renewed.callback());
    const bool is_known = co_await renewed;
    if (!is_known)
        fail(Code::kUnavailable, kNoLeader, "this node cannot reach a majority, so it cannot check permissions");
}

Task<> Call::reauthorize() {
    if (!pass_) co_return;
    co_await wait_for_identities();
    demand(keeper_->recheck(guest_, need()));
}

void Call::audit_as_change(std::string subject) {
    if (!pass_) return;
    pass_->changes = true;
    subject.resize(std::min(subject.size(), kSubjectBytesMax));
    pass_->event.subject = std::move(subject);
}

void Call::settle_limits() {
    if (!pass_) return;
    Pass counted;
    counted.buckets = std::exchange(pass_->buckets, {});
    keeper_->finish(std::move(counted), {}, std::exchange(uncharged_bytes_, 0));
    is_settled_ = true;
}

Task<> Call::charge_stream() {
    while (uncharged_bytes_ >= kStreamBatchBytes) {
        co_await reauthorize();
        Pass batch = keeper_->admit(guest_, need(), 0, true);
        if (batch.ok()) co_return keeper_->finish(std::move(batch), {}, std::exchange(uncharged_bytes_, 0));
        if (batch.status.code() != pb::STATUS_RESOURCE_EXHAUSTED) demand(batch.status);
        const uint64_t wait_us = std::min(uint64_t{batch.status.retry_after_ms()} * 1000, kStreamWaitMaxUs);
        co_await shared.keyspace.world().sleep(wait_us);
        exchange.demand_client();
    }
}

}  // namespace sandstore::etcd
