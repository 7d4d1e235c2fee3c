#include "client/calls.h"

#include <algorithm>
#include <utility>

#include "runtime/metrics.h"
#include "runtime/node_addresses.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

constexpr unsigned kRedirectsInARow = 2;
constexpr unsigned kCarefulGuesses = 5;  // Of the leader, among healthy nodes. They outlast a handover.
constexpr size_t kHedgesMax = 2;         // In flight. Under overload every read is slow, and more would add to it.
constexpr unsigned kFullDisksMax = 3;    // Answers that a disk is full, before a mutation of unknown outcome ends.

}  // namespace

pb::Status status_of_reply(const Message& reply) {
    switch (reply->body_case()) {
        case pb::Envelope::kMutationResult:
            return reply->mutation_result().status();
        case pb::Envelope::kQueryResult:
            return reply->query_result().status();
        case pb::Envelope::kAllocateChunksReply:
            return reply->allocate_chunks_reply().status();
        case pb::Envelope::kChunkPutReply:
            return reply->chunk_put_reply().status();
        case pb::Envelope::kChunkGetReply:
            return reply->chunk_get_reply().status();
        case pb::Envelope::kClusterStatus:
            return reply->cluster_status().status();
        case pb::Envelope::kClientWriteReply:
            return reply->client_write_reply().status();
        case pb::Envelope::kClientReadReply:
            return reply->client_read_reply().status();
        case pb::Envelope::kClientReadChunkReply:
            return reply->client_read_chunk_reply().status();
        case pb::Envelope::kStatusReply:
            return reply->status_reply().status();
        case pb::Envelope::kRequestFailed: {
            pb::Status status = reply->request_failed().status();
            if (status.code() == pb::STATUS_OK) status.set_code(pb::STATUS_INTERNAL);  // A failure is never OK.
            return status;
        }
        default:
            return make_status(pb::STATUS_INTERNAL,
                               str_cat("unexpected response type from the server: ", body_name(reply.envelope())));
    }
}

void Calls::start(const ClientSettings& settings, const std::vector<std::string>& servers, Context& context) {
    settings_ = settings;
    peer_addresses_.clear();
    for (const auto& [address, node] : settings.peers) peer_addresses_[node] = address;
    finder_.set_servers(servers, context.random());
}

uint64_t Calls::backoff_us(unsigned failures, Context& context, uint64_t longest_us) const {
    longest_us = std::max(settings_.retry_max_us, longest_us);
    uint64_t delay = settings_.retry_min_us;
    for (unsigned i = 0; i < failures && delay < longest_us; ++i) delay *= 2;
    delay = std::clamp<uint64_t>(delay, 2, std::max<uint64_t>(2, longest_us));
    return delay / 2 + context.random() % (delay / 2 + 1);
}

void Calls::begin(CallRequest request, Context& context) {
    const uint64_t id = next_call_++;
    Call& call = calls_[id];
    call.request = std::move(request);
    call.any_index = finder_.empty() ? 0 : finder_.current_index();
    if (call.request.target == CallRequest::Target::kEachInTurn) call.any_index += next_in_turn_++;
    if (call.request.attempt_timeout_us == 0) call.request.attempt_timeout_us = settings_.attempt_timeout_us;
    const bool nowhere = call.request.target != CallRequest::Target::kOneServer && finder_.empty();
    if (call.request.delay_us > 0 || nowhere) {
        pause(id, call, call.request.delay_us, context);
    } else {
        attempt(id, call, context);
    }
}

void Calls::attempt(uint64_t id, Call& call, Context& context) {
    const uint64_t now_us = context.now_us();
    if (now_us >= call.request.until_us) return pause(id, call, 0, context);
    switch (call.request.target) {
        case CallRequest::Target::kLeader:
            if (call.failures <= kCarefulGuesses) {
                finder_.pass_over(
                    [&](const std::string& server) { return rank_of(server, now_us) == PeerTable::Rank::kImpaired; });
            }
            call.server = finder_.current();
            break;
        case CallRequest::Target::kAnyServer:
        case CallRequest::Target::kEachInTurn:
            call.server = any_server(call, now_us);
            break;
        case CallRequest::Target::kOneServer:
            call.server = call.request.server;
            break;
    }
    call.waiting = false;
    const uint64_t timeout_us = std::min(attempt_timeout_us(call), call.request.until_us - now_us);
    Message message = call.request.message.clone();
    if (call.request.actor == pb::ACTOR_FILES && settings_.peers.empty()) message->set_known_voters(voters_digest_);
    const Address door(destination_of(call.server), call.request.actor,
                       call.request.actor == pb::ACTOR_FILES ? settings_.group : 0);
    const RequestId request = context.ask(door, std::move(message), timeout_us);
    attempts_[request] = id;
    call.attempt = request;
    if (call.request.hedge) call.hedge_timer = context.arm_timer(call.request.hedge->delay_us, kTimerTag, id);
}

// A write that is repeated before slow disks can finish it never succeeds, and only adds to their load.
uint64_t Calls::attempt_timeout_us(const Call& call) const {
    const uint64_t usual_us = call.request.attempt_timeout_us;
    if (!call.request.message->has_mutation() && !call.request.message->has_chunk_put()) return usual_us;
    // The only server has no peer that could pass on its advice.
    const uint64_t guess_us = finder_.size() == 1 && call.outcome_unknown ? 2 * usual_us : 0;
    return usual_us + std::max({guess_us, advised_allowance_us_, peers_.write_allowance_us()});
}

void Calls::send_hedge(uint64_t id, Call& call, Context& context) {
    CallRequest::Hedge hedge = std::move(*std::exchange(call.request.hedge, std::nullopt));
    if (hedges_.size() >= kHedgesMax) return;
    const Address server(destination_of(hedge.server), hedge.actor);
    hedges_[context.ask(server, std::move(hedge.message), call.request.attempt_timeout_us)] = id;
}

// A hedge that fails changes nothing.
std::optional<CallEnd> Calls::on_hedge_reply(Message reply) {
    const auto hedge = hedges_.extract(reply->reply_to());
    if (hedge.empty() || status_of_reply(reply).code() != pb::STATUS_OK) return std::nullopt;
    const auto call = calls_.extract(hedge.mapped());
    if (call.empty()) return std::nullopt;
    attempts_.erase(call.mapped().attempt);
    return CallEnd{call.mapped().request.owner, {}, std::move(reply)};
}

PeerTable::Rank Calls::rank_of(const std::string& server, uint64_t now_us) const {
    const auto peer = settings_.peers.find(server);
    const auto rank = peer == settings_.peers.end() ? PeerTable::Rank::kHealthy : peers_.rank_for_chunks(peer->second);
    const bool is_avoided = avoided_.contains(server) || finder_.distrusted(server, now_us);
    return is_avoided ? std::max(rank, PeerTable::Rank::kImpaired) : rank;
}

// Inside a node, an unknown address is not dialed: on a client's connection the request would lack the node's
// permissions. It fails as a request to an unknown member does, and is repeated.
std::string Calls::destination_of(const std::string& server) const {
    if (settings_.peers.empty()) return str_cat("@", server);
    const auto peer = settings_.peers.find(server);
    return peer == settings_.peers.end() ? server : peer->second;
}

// The sender may write a node's address differently, and even as this node writes that of another.
void Calls::use_own_addresses(Message& reply) const {
    if (peer_addresses_.empty()) return;
    visit_node_addresses(&reply.envelope(), [this](const std::string& node, std::string* address) {
        if (const auto own = peer_addresses_.find(node); own != peer_addresses_.end()) *address = own->second;
    });
}

// Not one that failed a moment ago, where there is a choice.
const std::string& Calls::any_server(Call& call, uint64_t now_us) const {
    for (size_t step = 0; step < finder_.size(); ++step) {
        if (!distrusted(finder_.server(call.any_index + step), now_us)) {
            call.any_index += step;
            break;
        }
    }
    return finder_.server(call.any_index);
}

void Calls::pause(uint64_t id, Call& call, uint64_t delay_us, Context& context) {
    const uint64_t now_us = context.now_us();
    const uint64_t left_us = call.request.until_us > now_us ? call.request.until_us - now_us : 0;
    call.waiting = true;
    call.redirects = 0;
    context.arm_timer(std::min(delay_us, left_us), kTimerTag, id);
}

std::optional<CallEnd> Calls::on_timer(uint64_t call_id, Context& context) {
    const auto found = calls_.find(call_id);
    if (found == calls_.end()) return std::nullopt;
    Call& call = found->second;
    if (std::exchange(call.hedge_timer, 0) != 0) send_hedge(call_id, call, context);
    if (!call.waiting) return std::nullopt;
    const bool nowhere = call.request.target != CallRequest::Target::kOneServer && finder_.empty();
    if (nowhere) call.last_error = "no servers are configured";
    if (nowhere || context.now_us() >= call.request.until_us) return end_out_of_time(call_id);
    attempt(call_id, call, context);
    return std::nullopt;
}

std::optional<CallEnd> Calls::on_reply(Message reply, Context& context) {
    const auto attempt_of = attempts_.find(reply->reply_to());
    if (attempt_of == attempts_.end()) return on_hedge_reply(std::move(reply));
    const uint64_t id = attempt_of->second;
    attempts_.erase(attempt_of);
    Call& call = calls_.at(id);
    use_own_addresses(reply);
    const pb::Status status = status_of_reply(reply);
    if (call.hedge_timer != 0) context.cancel_timer(std::exchange(call.hedge_timer, 0));
    const bool from_runtime = reply->body_case() == pb::Envelope::kRequestFailed;
    if (call.request.actor == pb::ACTOR_FILES && !from_runtime && settings_.peers.empty())
        follow_advice(reply->advice(), status.code());
    // A limit says when. Going elsewhere, or beginning anew, would only use up more of it.
    if (status.code() == pb::STATUS_RESOURCE_EXHAUSTED && status.retry_after_ms() != 0) {
        call.last_error = str_cat(call.server, ": ", status.message());
        pause(id, call, uint64_t{status.retry_after_ms()} * 1000 + backoff_us(call.failures++, context), context);
        return std::nullopt;
    }
    const bool is_unanswered = status.code() == pb::STATUS_UNAVAILABLE || status.code() == pb::STATUS_DEADLINE_EXCEEDED;
    if (is_unanswered && !reply->request_failed().not_sent()) call.outcome_unknown = true;
    // An attempt that the call's deadline has cut short must not hide why the earlier ones failed.
    const bool is_cut_short = from_runtime && status.code() == pb::STATUS_DEADLINE_EXCEEDED && call.failures > 0 &&
                              context.now_us() >= call.request.until_us;
    const std::string earlier_error = is_cut_short ? call.last_error : "";
    const Next next = judge(call, status, from_runtime, context);
    if (!earlier_error.empty()) call.last_error = earlier_error;
    if (call.request.owner.kind == CallOwner::Kind::kSession) {
        session_error_ = status.code() == pb::STATUS_OK ? "" : call.last_error;
    }
    switch (next) {
        case Next::kAtOnce:
            attempt(id, call, context);
            return std::nullopt;
        case Next::kAfterPause:
            if (call.last_error.empty()) call.last_error = status.message();
            pause(id, call, backoff_us(call.failures++, context), context);
            return std::nullopt;
        case Next::kEnd:
            break;
    }
    CallEnd end{call.request.owner, status, std::move(reply), call.outcome_unknown};
    calls_.erase(id);
    return end;
}

void Calls::follow_advice(const pb::NodeAdvice& advice, pb::StatusCode code) {
    advised_allowance_us_ = advice.write_allowance_us();
    if (code == pb::STATUS_OK) {
        avoided_.clear();
        for (const pb::Member& node : advice.avoid()) avoided_.insert(node.address());
    }
    if (advice.voters_digest() == 0) return;
    voters_digest_ = advice.voters_digest();
    std::vector<std::string> voters;
    for (const pb::Member& node : advice.voters()) voters.push_back(node.address());
    finder_.set_voters(std::move(voters));
}

// What the answer of one attempt means for the call, and for the choice of the next server.
Calls::Next Calls::judge(Call& call, const pb::Status& status, bool from_runtime, Context& context) {
    const uint64_t now_us = context.now_us();
    const bool repeated = call.request.target != CallRequest::Target::kOneServer;
    // A redirect is only a step towards the leader, so it must not hide why the leader refused or was not reached.
    const bool is_redirect = repeated && status.code() == pb::STATUS_NOT_LEADER && !status.leader_address().empty();
    if (status.code() != pb::STATUS_OK && (!is_redirect || call.last_error.empty())) {
        call.last_error = str_cat(call.server, ": ", status.message());
    }
    switch (status.code()) {
        case pb::STATUS_UNAVAILABLE:
        case pb::STATUS_DEADLINE_EXCEEDED:
            call.any_index++;
            if (from_runtime) {
                finder_.failed(call.server, now_us, call.last_error, status.reason() == pb::Status::HANDSHAKE_REFUSED);
                if (repeated) call.last_error = finder_.last_failure();
            } else if (repeated) {
                finder_.refused(call.server, now_us);
            }
            break;
        case pb::STATUS_NOT_LEADER:
            if (!repeated) return Next::kEnd;
            call.any_index++;
            if (finder_.redirected(call.server, status.leader_address(), now_us) &&
                call.redirects++ < kRedirectsInARow) {
                return Next::kAtOnce;
            }
            break;
        case pb::STATUS_RESOURCE_EXHAUSTED:
            break;
        case pb::STATUS_ENOSPC:
            // A full disk may have refused this attempt while an earlier one, unanswered, was taken in: that one's
            // answer may still come, but a disk does not get room by being asked.
            if (repeated && call.outcome_unknown && call.request.owner.kind == CallOwner::Kind::kMutation &&
                call.full_disks++ < kFullDisksMax) {
                break;
            }
            [[fallthrough]];
        default:
            if (call.request.target == CallRequest::Target::kLeader) {
                finder_.confirmed(call.server);
            } else {
                finder_.answered(call.server);
            }
            if (status.code() == pb::STATUS_OK) call.outcome_unknown = false;
            return Next::kEnd;
    }
    if (!repeated) return Next::kEnd;
    context.metrics().counter("sandstore_client_retries_total", "Request attempts that were retried.").add();
    return Next::kAfterPause;
}

CallEnd Calls::end_out_of_time(uint64_t id) {
    const auto found = calls_.find(id);
    Call& call = found->second;
    CallEnd end{call.request.owner,
                make_status(pb::STATUS_DEADLINE_EXCEEDED,
                            call.last_error.empty()
                                ? std::string("no response before the timeout")
                                : str_cat("no response before the timeout (last error: ", call.last_error, ")")),
                Message(), call.outcome_unknown};
    calls_.erase(found);
    return end;
}

}  // namespace sandstore
