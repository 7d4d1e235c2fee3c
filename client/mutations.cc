#include "client/mutations.h"

#include <algorithm>
#include <utility>

#include "actors/state/level_0.h"
#include "client/result.h"
#include "runtime/message_of.h"
#include "runtime/text.h"

namespace sandstore {

uint64_t Session::take_sequence() {
    needed_.insert(needed_.end(), next_sequence_);
    return next_sequence_++;
}

void Mutations::begin(pb::Mutation mutation, CallOwner owner, uint64_t until_us, Calls& calls, Context& context) {
    const uint64_t id = next_id_++;
    Pending& pending = pending_[id];
    pending.mutation = std::move(mutation);
    pending.owner = owner;
    pending.until_us = until_us;
    if (is_ready() && waiting_.empty()) {
        send(id, calls, context);
    } else {
        wait_for_session(id, calls, context);
    }
}

void Mutations::wait_for_session(uint64_t id, Calls& calls, Context& context) {
    Pending& pending = pending_.at(id);
    pending.sent = false;
    const uint64_t now_us = context.now_us();
    const uint64_t left_us = pending.until_us > now_us ? pending.until_us - now_us : 0;
    pending.timer = context.arm_timer(left_us, kTimerTag, id);
    waiting_.push_back(id);
    if (!opening_ && !session_.is_open()) open_session(calls, context);
}

bool Mutations::is_taken(const pb::Mutation& mutation, const Context& context) const {
    uint64_t bytes = 0;
    for (const pb::Extent& extent : mutation.commit_extents().extents()) bytes += extent.data().size();
    return bytes == 0 || inline_limit_.takes(bytes, context.now_us());
}

void Mutations::send_waiting(Calls& calls, Context& context, std::vector<CallEnd>* ended) {
    while (!waiting_.empty() && is_ready()) {
        const uint64_t id = waiting_.front();
        waiting_.pop_front();
        const auto found = pending_.find(id);
        if (found == pending_.end() || found->second.sent) continue;
        context.cancel_timer(found->second.timer);
        if (is_taken(found->second.mutation, context)) {
            send(id, calls, context);
            continue;
        }
        CallEnd refused;
        refused.status = make_status(pb::STATUS_ESTALE, "the data exceeds the cluster's inline data limit");
        ended->push_back(finish(id, std::move(refused)));
    }
}

void Mutations::open_session(Calls& calls, Context& context) {
    opening_ = true;
    pb::Mutation open;
    open.mutable_open_session();
    CallRequest request;
    request.owner = {CallOwner::Kind::kSession, 0, 0};
    request.message = message_of(std::move(open));
    request.until_us = context.now_us() + kOpenSessionUs + calls.advised_allowance_us();
    calls.begin(std::move(request), context);
}

// A node of level 0 answers this query without inodes_max.
void Mutations::probe_level(Calls& calls, Context& context) {
    if (std::exchange(probing_, true)) return;
    pb::Query query;
    query.mutable_stat_file_system();
    CallRequest request;
    request.owner = {CallOwner::Kind::kSession, 0, kProbeTag};
    request.message = message_of(std::move(query));
    request.until_us = context.now_us() + kOpenSessionUs;
    calls.begin(std::move(request), context);
}

void Mutations::send(uint64_t id, Calls& calls, Context& context) {
    Pending& pending = pending_.at(id);
    pending.sent = true;
    pending.mutation.set_session_id(session_.id());
    pending.mutation.set_ticket(session_.ticket());
    pending.mutation.set_sequence(session_.take_sequence());
    pending.mutation.set_oldest_needed(session_.oldest_needed());
    CallRequest request;
    request.owner = {CallOwner::Kind::kMutation, id, 0};
    request.message = message_of(pending.mutation);
    request.message->set_storage_access(pending.mutation.storage_access());
    request.message->mutable_mutation()->clear_storage_access();
    pending.beyond_level_0 = level_0_ && !fits_level_0(request.message->mutation());
    if (pending.beyond_level_0) request.message->mutable_mutation()->clear_operation();
    request.until_us = pending.until_us;
    calls.begin(std::move(request), context);
}

std::optional<CallEnd> Mutations::on_timer(uint64_t mutation_id, std::string_view session_error) {
    const auto found = pending_.find(mutation_id);
    if (found == pending_.end() || found->second.sent) return std::nullopt;
    CallEnd end;
    end.status = make_status(pb::STATUS_DEADLINE_EXCEEDED,
                             str_cat("timed out opening a session",
                                     session_error.empty() ? "" : str_cat(" (last error: ", session_error, ")")));
    return finish(mutation_id, std::move(end));
}

CallEnd Mutations::finish(uint64_t id, CallEnd end) {
    const auto found = pending_.find(id);
    const Pending& pending = found->second;
    if (pending.sent && pending.mutation.session_id() == session_.id()) session_.finished(pending.mutation.sequence());
    end.owner = pending.owner;
    pending_.erase(found);
    return end;
}

void Mutations::on_call_ended(CallEnd end, Calls& calls, Context& context, std::vector<CallEnd>* ended) {
    if (end.owner.kind == CallOwner::Kind::kSession) {
        on_session_call_ended(std::move(end), calls, context, ended);
        return;
    }
    const uint64_t id = end.owner.id;
    Pending& pending = pending_.at(id);
    if (end.status.code() == pb::STATUS_OK) inline_limit_.learn(end.reply->mutation_result().inline_bytes_max());
    if (pending.beyond_level_0 && end.status.code() == pb::STATUS_INVALID_ARGUMENT) {
        end.status.set_message(std::string(kNotAtLevel0));
        end.status.set_reason(pb::Status::AT_LEVEL_0);
        if (end.reply->has_mutation_result()) *end.reply->mutable_mutation_result()->mutable_status() = end.status;
        probe_level(calls, context);  // The upgrade may be complete by now.
    }
    const bool expired = end.status.code() == pb::STATUS_SESSION_EXPIRED;
    if (expired && session_.id() == pending.mutation.session_id()) session_ = Session();
    if (expired && !end.outcome_unknown && pending.renewals++ < kSessionRenewalsMax) {
        wait_for_session(id, calls, context);
    } else {
        if (expired && end.outcome_unknown) {
            end.status = make_status(pb::STATUS_UNAVAILABLE,
                                     "the session expired while a request was unanswered, so the outcome is unknown");
        }
        // Neither a gate nor a damaged replica knows what becomes of an earlier attempt.
        const bool is_denied = end.status.code() == pb::STATUS_EACCES && end.reply->has_request_failed();
        if ((is_denied || end.status.code() == pb::STATUS_EIO) && end.outcome_unknown) {
            end.status = make_status(
                pb::STATUS_UNAVAILABLE,
                str_cat(kOutcomeUnknown,
                        "an earlier attempt got no response, and the retry failed: ", end.status.message()));
        }
        if (end.status.code() == pb::STATUS_ENOSPC && end.outcome_unknown) {
            end.status = make_status(
                pb::STATUS_UNAVAILABLE,
                str_cat(kOutcomeUnknown,
                        "an earlier attempt got no response, and the retry failed: No space left on device (",
                        end.status.message(), ")"));
        }
        ended->push_back(finish(id, std::move(end)));
    }
    send_waiting(calls, context, ended);
}

void Mutations::on_session_call_ended(CallEnd end, Calls& calls, Context& context, std::vector<CallEnd>* ended) {
    if (end.owner.tag == kProbeTag) {
        probing_ = false;
        if (end.status.code() == pb::STATUS_DEADLINE_EXCEEDED) {
            session_ = Session();  // The next session probes again.
            std::erase_if(waiting_, [this](uint64_t id) { return !pending_.contains(id); });
            if (!waiting_.empty() && !opening_) open_session(calls, context);
            return;
        }
        // Any other failure is a refusal that only later releases have.
        level_0_ = end.status.code() == pb::STATUS_OK && end.reply->query_result().inodes_max() == 0;
        return send_waiting(calls, context, ended);
    }
    opening_ = false;
    if (end.status.code() == pb::STATUS_OK) {
        const pb::MutationResult& opened = end.reply->mutation_result();
        session_ = Session(opened.session_id(), opened.ticket());
        inline_limit_.learn(opened.inline_bytes_max());
        level_0_ = false;
        const bool shows_level =
            opened.feature_level() != 0 || opened.inline_bytes_max() != 0 || !opened.ticket().empty();
        if (detects_level_0_ && !shows_level && session_.is_open()) probe_level(calls, context);
        if (session_.is_open()) return send_waiting(calls, context, ended);
        end.status = make_status(pb::STATUS_INTERNAL, "the server returned no session id");
    }
    std::deque<uint64_t> waiting;
    waiting.swap(waiting_);
    std::erase_if(waiting, [this](uint64_t id) {
        const auto found = pending_.find(id);
        return found == pending_.end() || found->second.sent;
    });
    if (end.status.code() == pb::STATUS_DEADLINE_EXCEEDED) {
        // Nobody answered for a while. Those who wait have their own time limits.
        waiting_ = std::move(waiting);
        if (!waiting_.empty()) open_session(calls, context);
        return;
    }
    for (const uint64_t id : waiting) {
        context.cancel_timer(pending_.at(id).timer);
        CallEnd failed;
        failed.status = end.status;
        ended->push_back(finish(id, std::move(failed)));
    }
}

std::optional<pb::Mutation> Mutations::close_session() {
    if (!session_.is_open()) return std::nullopt;
    pb::Mutation close;
    close.set_session_id(session_.id());
    close.set_ticket(session_.ticket());
    close.set_sequence(session_.take_sequence());
    close.set_oldest_needed(session_.oldest_needed());
    close.mutable_close_session();
    session_ = Session();
    return close;
}

}  // namespace sandstore
