#include "services/access/frame_gate.h"

#include <algorithm>

#include "actors/chunk/chunk_key.h"
#include "net/message_policy.h"
#include "runtime/message_of.h"
#include "runtime/status_reason.h"
#include "runtime/text.h"
#include "services/access/audit_subject.h"

namespace sandstore {
namespace {

constexpr LocalAddress kSelf{pb::PORT_TRANSPORT, 0};
constexpr uint64_t kOpenMaxUs = 600'000'000;
constexpr uint64_t kChangePatienceUs = 2'000'000;
constexpr uint64_t kLateUs = 10'000'000;
constexpr std::string_view kNativeRoute = "native";
constexpr size_t kOpenMax = 65'536;
constexpr size_t kWaitingBytesMax = 64 << 20;

Guest guest_of(const Visitor& visitor) {
    Guest guest(visitor.remote, visitor.secure);
    guest.access_key = visitor.access_key;
    guest.certified = visitor.certified;
    guest.route = kNativeRoute;
    guest.certified_from_s = visitor.certified_from_s;
    return guest;
}

// Rights to files are for the state to look into; any other was enough by itself.
void name_caller(const Pass& pass, auto* asked) {
    asked->clear_caller();
    if (pass.account == nullptr) return;
    pb::Caller& caller = *asked->mutable_caller();
    if (pass.event.action.starts_with("fs:")) {
        caller = pass.account->file_system_caller();
    } else {
        caller.set_name(pass.event.user);
        caller.set_unchecked(true);
    }
}

Need need_of_frame(const Message& request, const std::string* table) {
    if (request->has_shard_call()) return need_of(request->shard_call(), request.payload);
    return need_of(request.envelope(), table);
}

}  // namespace

FrameGate::FrameGate(std::shared_ptr<Gatekeeper> keeper)
    : keeper_(std::move(keeper)), dispatcher_(keeper_->dispatcher()) {
    give_up_on_overdue();
}

void FrameGate::log_in(uint64_t connection, Visitor visitor, std::function<void(pb::Status)> done) {
    const Guest guest = guest_of(visitor);
    guests_.emplace(connection, guest);
    const auto proof = [visitor = std::move(visitor)](const std::string& secret) {
        if (is_session_token(visitor.access_key)) return false;  // Chunk tickets would outlive it.
        return credentials_of({visitor.access_key, secret})->verifies(visitor.transcript, visitor.proof);
    };
    keeper_->log_in(guest, proof, 0, [this, connection, done = std::move(done)](pb::Status status) {
        if (!guests_.contains(connection)) return;
        std::string ignored;
        keeper_->account_of(guests_.at(connection), &ignored);  // Sets Guest::key_stamp.
        done(std::move(status));
    });
}

void FrameGate::note_refused(const Visitor& visitor, std::string_view why) {
    Guest guest(visitor.remote, visitor.secure);
    guest.route = kNativeRoute;
    keeper_->note(guest, "connect", make_status(pb::STATUS_EACCES, why));
}

void FrameGate::take_request(uint64_t connection, Message request) {
    const Guest& guest = guests_.at(connection);
    std::string problem = refuse_from_client(request.envelope());
    // What has no answer would leave no line in the audit log.
    if (problem.empty() && request->request_id() == 0) problem = "the request has no id";
    if (request->to_instance() != 0 && request->to_actor() != pb::ACTOR_FILES && !request->has_check_pages())
        problem = "no such actor";
    if (!problem.empty()) {
        const pb::Status status = make_status(pb::STATUS_INVALID_ARGUMENT, problem);
        AuditEvent event;
        event.operation = body_name(request.envelope());
        event.subject = audit_subject_of(request.envelope());
        keeper_->note(guest, std::move(event), status);
        return refuse(reply_to(request), status);
    }
    if (request->has_access_call() && request->to_actor() != pb::ACTOR_REQUESTS) {
        // A client cannot repeat a change, so that must outlast a reconnection to the leader.
        const uint64_t patience_us = request->access_call().method() == "GET" ? 0 : kChangePatienceUs;
        return keeper_->call(guest, request->access_call(), str_cat(request->request_id()), patience_us,
                             [this, asker = reply_to(request)](const pb::Status& refusal, pb::AccessReply reply) {
                                 if (refusal.code() != pb::STATUS_OK) return refuse(asker, refusal);
                                 dispatcher_.reply(asker, kSelf, message_of(std::move(reply)));
                             });
    }
    const uint32_t group = request->to_instance();
    const std::string* table = keeper_->cache().directory().table_of(group);
    Need need = need_of_frame(request, table);
    if ((group == 0 || table != nullptr) && keeper_->can_decide(guest, need))
        return decide(connection, std::move(request), std::move(need), true);
    const size_t bytes = request->ByteSizeLong();
    if (waiting_bytes_ >= kWaitingBytesMax)
        return refuse(reply_to(request), make_status(pb::STATUS_RESOURCE_EXHAUSTED, "too many requests are queued"));
    waiting_bytes_ += bytes;
    keeper_->cache().renew(
        0, [this, connection, group, bytes, kept = std::make_shared<Message>(std::move(request))](bool known) {
            waiting_bytes_ -= bytes;
            if (!guests_.contains(connection)) return;
            const std::string* name = keeper_->cache().directory().table_of(group);
            if (known && group != 0 && name == nullptr) {
                return refuse(reply_to(*kept), make_status(pb::STATUS_UNAVAILABLE, pb::Status::NO_SUCH_ACTOR,
                                                           legacy_words::kNoSuchGroup));
            }
            Need needed = need_of_frame(*kept, name);
            decide(connection, std::move(*kept), std::move(needed), known || keeper_->is_root(guests_.at(connection)));
        });
}

void FrameGate::decide(uint64_t connection, Message request, Need need, bool known) {
    // While some nodes have no gate, they give no tickets.
    if (!is_required() && request->has_chunk_get()) need.rights = {{"fs:Read"}};
    const uint64_t bytes = request->ByteSizeLong() + request.payload.size() +
                           std::min<uint64_t>(request->chunk_get().length(), kChunkBytesStored);
    const pb::Mutation& mutation = request->mutation();
    need.renews_lease =
        mutation.has_keep_files() || mutation.lease_file().lease_id() != 0 || mutation.lease_rows().lease_id() != 0;
    Pass pass = keeper_->admit(guests_.at(connection), need, bytes, known);
    pass.event.operation = operation_name(request.envelope());
    pass.event.subject = audit_subject_of(request.envelope());
    pass.event.request = str_cat(request->request_id());
    const std::pair key(connection, request->request_id());
    if (pass.ok() && open_.contains(key))
        pass.status = make_status(pb::STATUS_EACCES, "the request id is already in use");
    if (pass.ok() && open_.size() >= kOpenMax)
        pass.status = make_status(pb::STATUS_RESOURCE_EXHAUSTED, "too many concurrent requests");
    if (pass.ok() && request->mutation().has_open_session() && pass.account && pass.account->policies.empty()) {
        pass.status =
            make_status(pb::STATUS_EACCES, "the user has no role, policy or export");  // And sessions are few.
    }
    if (pass.ok()) take_tickets(&pass, request);
    if (!pass.ok()) {
        const pb::Status refusal = pass.status;
        keeper_->finish(std::move(pass), refusal);
        return refuse(reply_to(request), refusal);
    }
    if (request->has_mutation()) name_caller(pass, request->mutable_mutation());
    if (request->has_query()) name_caller(pass, request->mutable_query());
    std::optional<Recheck> recheck;
    if (request->has_query() && pass.account != nullptr && !pass.account->is_root()) {
        constexpr uint64_t kMarginUs = DirectoryCache::kKnownEverywhereUs - DirectoryCache::kFreshUs;
        recheck =
            Recheck{std::move(need), reply_to(request), dispatcher_.now_us() + kMarginUs, pass.account->caller_hash};
    }
    pass.account = nullptr;
    const uint64_t latest_us = dispatcher_.now_us() + kOpenMaxUs;
    const uint64_t deadline_us = request->deadline_us() == 0 ? latest_us : std::min(request->deadline_us(), latest_us);
    // A chunk cannot be sent in slices, so its reply waits for its bytes, but not so long that the client asks again.
    const uint64_t left_us = deadline_us - std::min(deadline_us, dispatcher_.now_us());
    const uint64_t hold_us = request->has_chunk_get() ? std::min(keeper_->debt_us(pass), left_us - left_us / 5) : 0;
    Open open{std::move(pass), deadline_us + kLateUs, std::move(recheck)};
    if (hold_us != 0) {
        open.paid_us = dispatcher_.now_us() + hold_us;
        open.asker = reply_to(request);
    }
    open_.emplace(key, std::move(open));
    dispatcher_.deliver(std::move(request));
}

// Transfers in progress hold tickets of a retired key. A ticket is of no use without its user's login.
Tickets& FrameGate::tickets() {
    const ClusterKey& key = keeper_->options().key;
    if (tickets_ && key_version_ == key.version()) return *tickets_;
    key_version_ = key.version();
    return tickets_.emplace(key.for_tickets(), key.legacy_for_tickets(dispatcher_.wall_us() - Tickets::kLifetimeUs));
}

void FrameGate::take_tickets(Pass* pass, Message& request) {
    const pb::StatusCode code = tickets().take(pass->event.user, dispatcher_.wall_us(), &request.envelope());
    if (code == pb::STATUS_OK || !is_required() || pass->account->is_root()) return;
    // `fs setcopies` names chunks that exist, for which it has only read tickets. An administrator may use any chunk.
    if (code == pb::STATUS_EACCES && request->mutation().has_replace_extents() && pass->account->caller.unchecked())
        return;
    pass->changes = true;  // An attempt at what is somebody else's is worth a line, whatever it was.
    pass->status =
        make_status(code, code == pb::STATUS_EACCES ? "the ticket for this chunk was issued to another user, or has "
                                                      "expired (after one hour by this node's clock)"
                                                    : "the session belongs to another user");
}

void FrameGate::refuse(const ReplyTo& asker, pb::Status status) {
    if (status.code() == pb::STATUS_EPERM) status.set_code(pb::STATUS_EACCES);
    pb::RequestFailed failed;
    *failed.mutable_status() = std::move(status);
    dispatcher_.reply(asker, kSelf, message_of(std::move(failed)));
}

// Sends the reply through pass_reply() once more if its caller may still have it, and otherwise a refusal.
void FrameGate::recheck_reply(uint64_t connection, Recheck recheck, Message reply) {
    const Guest guest = guests_.at(connection);
    const auto decide = [this, connection, guest, recheck,
                         kept = std::make_shared<Message>(std::move(reply))](pb::Status status) {
        std::string ignored;
        const Account* account = keeper_->account_of(guest, &ignored);
        if (status.code() == pb::STATUS_OK && account != nullptr && account->caller_hash != recheck.caller_hash)
            status =
                make_status(pb::STATUS_UNAVAILABLE, "the user's permissions changed during the request; try again");
        if (status.code() == pb::STATUS_OK) {
            const LocalAddress from{(*kept)->from_actor(), (*kept)->from_instance()};
            return dispatcher_.reply(recheck.asker, from, std::move(*kept));
        }
        if (auto found = open_.extract({connection, recheck.asker.request_id}); !found.empty())
            keeper_->finish(std::move(found.mapped().pass), status);
        refuse(recheck.asker, std::move(status));
    };
    keeper_->confirm(guest, recheck.need, 0, decide);
}

bool FrameGate::pass_reply(uint64_t connection, Message& reply) {
    // Our own answer to a request with the id of another must not stand in the books for that one's.
    if (reply->from_actor() == kSelf.actor) return true;
    const auto open = open_.find({connection, reply->reply_to()});
    if (open == open_.end()) return true;
    const uint64_t paid_us = std::exchange(open->second.paid_us, 0);
    if (paid_us > dispatcher_.now_us() && !reply.payload.empty()) {
        keeper_->after(paid_us - dispatcher_.now_us(),
                       [this, asker = open->second.asker, kept = std::make_shared<Message>(std::move(reply))] {
                           const LocalAddress from{(*kept)->from_actor(), (*kept)->from_instance()};
                           dispatcher_.reply(asker, from, std::move(*kept));
                       });
        return false;
    }
    std::optional<Recheck> recheck = std::exchange(open->second.recheck, std::nullopt);
    if (recheck && dispatcher_.now_us() >= recheck->from_us && guests_.contains(connection) &&
        outcome_of_reply(reply.envelope()).code() == pb::STATUS_OK) {
        recheck_reply(connection, std::move(*recheck), std::move(reply));
        return false;
    }
    auto found = open_.extract(open);
    Pass& pass = found.mapped().pass;
    tickets().sign_with_legacy_key(keeper_->uses_legacy_key());
    if (!pass.event.user.empty()) tickets().add(pass.event.user, dispatcher_.wall_us(), &reply.envelope());
    // Later lines may name it by nothing else.
    if (const uint64_t inode = reply->mutation_result().attributes().inode(); inode != 0)
        pass.event.resource = str_cat("inode ", inode);
    const bool is_counted = pass.buckets.empty() || reply->has_chunk_get_reply();
    keeper_->finish(std::move(pass), outcome_of_reply(reply.envelope()),
                    is_counted ? 0 : reply->ByteSizeLong() + reply.payload.size());
    return true;
}

void FrameGate::give_up_on_overdue() {
    const uint64_t now_us = dispatcher_.now_us();
    for (auto at = open_.begin(); at != open_.end();) {
        if (at->second.until_us > now_us) {
            ++at;
            continue;
        }
        keeper_->finish(std::move(at->second.pass),
                        make_status(pb::STATUS_DEADLINE_EXCEEDED, "no response before the deadline"));
        at = open_.erase(at);
    }
    tickets_.reset();
    keeper_->after(kLateUs, [this] { give_up_on_overdue(); });
}

}  // namespace sandstore
