#include "services/cluster/local_reads.h"

#include "runtime/loop_scheduler.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/request_trace.h"

namespace sandstore::cluster {
namespace {

constexpr uint64_t kPatienceUs = 250'000;
constexpr uint64_t kAvoidedUs = 1'000'000;  // After a failure: not every read is to wait for one.

uint64_t local_read_patience_us(const Dispatcher& dispatcher) {
    return kPatienceUs + 3 * dispatcher.peers().distance_us();
}

}  // namespace

Task<std::optional<Message>> LocalReads::read(uint32_t group, Message query) {
    if (!dispatcher_.peers().trusts_own_replicas()) co_return std::nullopt;
    Replica& replica = replicas_[group];
    if (dispatcher_.now_us() < replica.avoided_until_us) co_return std::nullopt;
    const RequestWait wait(TimeUse::kMetadata);
    const Awaited<std::optional<uint64_t>> confirmed;
    replica.waiting.push_back(confirmed.callback());
    if (!replica.is_asking) replica.questions.emplace(keep_asking(group, replica));
    const std::optional<uint64_t> index = co_await confirmed;
    co_await yield_if_slice_is_over();  // One read index resumes many readers.
    if (index || planted("local-read-unconfirmed")) {
        query->mutable_query()->set_minimum_index(index.value_or(0));
        const Awaited<Message> answer;
        dispatcher_.ask(Address(pb::ACTOR_STATE_MACHINE, group), std::move(query), local_read_patience_us(dispatcher_),
                        answer.callback());
        Message reply = co_await answer;
        // A range may have moved, but the root group's refusals are final.
        const pb::QueryResult& result = reply->query_result();
        if (result.has_conflict()) co_return std::nullopt;  // Only the leader can recall a delegation.
        if (result.has_objects() && (group == 0 || result.status().code() == pb::STATUS_OK)) co_return reply;
        if (result.has_keyspace() && result.status().code() == pb::STATUS_OK) co_return reply;
    }
    replicas_[group].avoided_until_us = dispatcher_.now_us() + kAvoidedUs;
    co_return std::nullopt;
}

Task<> LocalReads::keep_asking(uint32_t group, Replica& replica) {
    replica.is_asking = true;
    while (!replica.waiting.empty()) {
        const auto waiting = std::exchange(replica.waiting, {});
        const Awaited<Message> answer;
        dispatcher_.ask(Address(pb::ACTOR_RAFT, group), message_of(pb::ReadIndex()),
                        local_read_patience_us(dispatcher_), answer.callback());
        const Message reply = co_await answer;
        std::optional<uint64_t> index;
        if (reply->has_read_index_reply() && reply->read_index_reply().status().code() == pb::STATUS_OK) {
            index = reply->read_index_reply().index();
        }
        for (const auto& tell : waiting) tell(index);
    }
    replica.is_asking = false;
}

void LocalReads::forget_idle() {
    std::erase_if(replicas_, [this](const auto& entry) {
        return !entry.second.is_asking && entry.second.avoided_until_us <= dispatcher_.now_us();
    });
}

}  // namespace sandstore::cluster
