#include "actors/mount/mount_actor.h"

#include <algorithm>

#include "actors/objects/view_places.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"
#include "runtime/text.h"

namespace sandstore {

namespace {

const google::protobuf::OneofDescriptor& operations() {
    static const auto* const found = pb::KernelCall::descriptor()->FindOneofByName("operation");
    return *found;
}

const std::vector<std::string>& operation_names() {
    static const std::vector<std::string> kNames = [] {
        std::vector<std::string> names;
        for (int i = 0; i < operations().field_count(); ++i) names.push_back(operations().field(i)->name());
        return names;
    }();
    return kNames;
}

// The kernel takes a reply in one writev(2), which refuses more than IOV_MAX (1,024) buffers.
constexpr size_t kReplyPiecesMax = 512;
constexpr uint64_t kStalledCheckUs = 100'000;
// While stores succeed, a stalled call waits for at most this many timeouts.
constexpr uint64_t kStalledTimeoutsMax = 10;

bool only_looks(pb::KernelCall::OperationCase kind) {
    return kind == pb::KernelCall::kQuestion || kind == pb::KernelCall::kRead || kind == pb::KernelCall::kList ||
           kind == pb::KernelCall::kSeek || kind == pb::KernelCall::kSync;
}

}  // namespace

bool is_temporary(const pb::Status& status) {
    return status.code() == pb::STATUS_UNAVAILABLE || status.code() == pb::STATUS_DEADLINE_EXCEEDED ||
           status.code() == pb::STATUS_RESOURCE_EXHAUSTED || status.code() == pb::STATUS_SESSION_EXPIRED;
}

bool is_walk_step(const MountCall& call) {
    return call.kind == pb::KernelCall::kQuestion || call.kind == pb::KernelCall::kOpen;
}

pb::At at_inode(uint64_t inode) {
    pb::At at;
    at.set_inode(inode);
    return at;
}

EntryName name_of(const pb::At& at) {
    return {at.inode(), at.path()};
}

pb::Status status_of_answer(const Message& reply) {
    switch (reply->body_case()) {
        case pb::Envelope::kMutationResult:
            return reply->mutation_result().status();
        case pb::Envelope::kQueryResult:
            return reply->query_result().status();
        case pb::Envelope::kClientWriteReply:
            return reply->client_write_reply().status();
        case pb::Envelope::kClientReadReply:
            return reply->client_read_reply().status();
        case pb::Envelope::kRequestFailed:
            return reply->request_failed().status();
        default:
            return make_status(pb::STATUS_INTERNAL, str_cat("unexpected response type: ", body_name(reply.envelope())));
    }
}

void MountActor::receive(Message message, Context& context) {
    if (!message->from_node().empty()) return context.unexpected(message);
    switch (message->body_case()) {
        case pb::Envelope::kStartMount:
            return on_start_mount(message, context);
        case pb::Envelope::kKernelCall:
            return on_kernel_call(std::move(message), context);
        case pb::Envelope::kTimerFired:
            if (auto timer = timers_.extract(message->timer_fired().data())) timer.mapped()(context);
            return;
        case pb::Envelope::kDrain:
            return on_drain(message, context);
        case pb::Envelope::kMutationResult:
        case pb::Envelope::kQueryResult:
        case pb::Envelope::kClientWriteReply:
        case pb::Envelope::kClientReadReply:
        case pb::Envelope::kStatusReply:
        case pb::Envelope::kRequestFailed:
            return on_reply(std::move(message), context);
        default:
            return context.unexpected(message);
    }
}

void MountActor::on_start_mount(const Message& message, Context& context) {
    settings_ = message->start_mount();
    if (!metrics_) metrics_.emplace(context.metrics(), "mount", operation_names());
    unstored_bytes_ = &context.metrics().gauge("sandstore_mount_unstored_bytes",
                                               "Bytes written by applications and not yet stored in the cluster.");
    starter_ = reply_to(message);
    keep_files(context);
}

// Nobody calls any more: the file system is unmounted.
void MountActor::on_drain(const Message& message, Context& context) {
    const ReplyTo asker = reply_to(message);
    const auto left = std::make_shared<size_t>(written_to_.size() + 1);
    const Next leave = [this, asker, left](Context& turn) {
        if (--*left > 0) return;
        leaving_ = true;
        pb::Mutation mutation;
        mutation.mutable_keep_files()->set_leave(true);
        const Then done = [this, asker](const Message&, Context& last) {
            pb::StatusReply reply;
            *reply.mutable_status() = unreported_loss();
            last.reply(asker, message_of(std::move(reply)));
        };
        ask(message_of(std::move(mutation)), done, turn);
    };
    held_writes_.clear();  // They were never acknowledged.
    const std::vector<uint64_t> inodes(written_to_.begin(), written_to_.end());
    for (const uint64_t inode : inodes) after_stored(inode, leave, context);
    leave(context);
}

// --- Asking and answering --------------------------------------------------------------------------------------------

void MountActor::ask(Message request, Then then, Context& context, uint64_t timeout_us) {
    const uint64_t until_us = timeout_us == 0 ? settings_.timeout_us() : timeout_us;
    const bool is_for_view = place_in_view(request.envelope()).has_value();
    if (holder_ != 0 && !is_for_view) {
        if (request->has_mutation()) request->mutable_mutation()->mutable_delegation()->set_holder(holder_);
        if (request->has_query()) request->mutable_query()->set_holder(holder_);
    }
    const RequestId id =
        context.ask({pb::ACTOR_CLIENT, is_for_view ? kViewAddress.instance : 0}, std::move(request), until_us);
    pending_.emplace(id, std::move(then));
}

void MountActor::after(uint64_t delay_us, Next next, Context& context) {
    timers_.emplace(next_timer_, std::move(next));
    context.arm_timer(delay_us, 0, next_timer_++);
}

void MountActor::on_reply(Message message, Context& context) {
    auto found = pending_.extract(message->reply_to());
    if (found.empty()) return context.unexpected(message);
    found.mapped()(std::move(message), context);
}

void MountActor::answer(const Call& call, pb::KernelReply reply, Context& context, Payload bytes) {
    if (calls_.erase(call.number) == 0) return;
    stalled_.erase(call.number);
    interrupted_.erase(call.number);
    if (is_walk_step(call)) kernel_.note_answer(call.since_us, context.now_us());
    if (finding_.erase(call.number) > 0 && !removals_.empty()) keep_files_soon(kKeepDelayUs, context);
    if (metrics_) {
        const auto* field = pb::KernelCall::descriptor()->FindFieldByNumber(call.kind);
        metrics_->observe(static_cast<size_t>(field->index_in_oneof()), reply.status().code(),
                          context.now_us() - call.since_us);
        unstored_bytes_->set(static_cast<double>(written_bytes_));
    }
    if (bytes.pieces().size() > kReplyPiecesMax && !planted("fragmented-read-unanswered")) bytes = bytes.flat();
    reply.set_names(kernel_.traits().names());
    context.reply(call.asker, message_of(std::move(reply), std::move(bytes)));
}

void MountActor::answer(const Call& call, const pb::Status& status, Context& context) {
    pb::KernelReply reply;
    *reply.mutable_status() = status;
    answer(call, std::move(reply), context);
}

void MountActor::on_kernel_call(Message message, Context& context) {
    pb::KernelCall& request = *message->mutable_kernel_call();
    if (request.has_interrupt()) return interrupt(request.interrupt().call(), context);
    if (request.has_release_inodes()) return release_inodes(request.release_inodes(), context);
    if (request.has_traits()) return set_traits(request.traits(), context);
    const Call call{request.call(),   reply_to(message), request.uid(),  request.gid(),    request.umask(),
                    request.thread(), request.handle(),  changes_.now(), context.now_us(), request.operation_case()};
    calls_.emplace(call.number, call);
    next_call_ = std::max(next_call_, call.number + 1);
    if (delegations_.empty() || !intercept(call, message, context)) dispatch(call, std::move(message), context);
}

void MountActor::dispatch(const Call& call, Message message, Context& context) {
    pb::KernelCall& request = *message->mutable_kernel_call();
    switch (request.operation_case()) {
        case pb::KernelCall::kChange:
            return change(call, std::move(*request.mutable_change()), context);
        case pb::KernelCall::kQuestion:
            return question(call, std::move(*request.mutable_question()), context);
        case pb::KernelCall::kOpen:
            return open(call, request.open(), context);
        case pb::KernelCall::kRead:
            return read(call, request.read(), context);
        case pb::KernelCall::kWrite:
            return write(call, request.write(), message.payload, context);
        case pb::KernelCall::kFlush:
            return flush(call, request.flush(), context);
        case pb::KernelCall::kSync:
            return sync(call, request.sync().handle(), context);
        case pb::KernelCall::kClose:
            return close(call, request.close(), context);
        case pb::KernelCall::kList:
            return list(call, request.list(), context);
        case pb::KernelCall::kSeek:
            return seek(call, request.seek(), context);
        case pb::KernelCall::kLock:
            return lock(call, request.lock(), context);
        case pb::KernelCall::kWriteBack:
            return write_back_pages(call, context);
        case pb::KernelCall::kInterrupt:
        case pb::KernelCall::kReleaseInodes:
        case pb::KernelCall::kTraits:
        case pb::KernelCall::OPERATION_NOT_SET:
            calls_.erase(call.number);
            return context.unexpected(message);
    }
}

// --- Timeouts and signals --------------------------------------------------------------------------------------------

void MountActor::stall(const Call& call, Context& context) {
    if (has_ended(call)) return;
    stalled_.insert(call.number);
    if (std::exchange(is_checking_stalled_, true)) return;
    after(
        kStalledCheckUs, [this](Context& turn) { check_stalled(turn); }, context);
}

// Under overload a call waits as long as the cluster makes progress. In an outage it times out, and its work continues.
void MountActor::check_stalled(Context& context) {
    is_checking_stalled_ = false;
    for (const uint64_t number : std::vector<uint64_t>(stalled_.begin(), stalled_.end())) {
        const Call call = calls_.at(number);
        const uint64_t waited_us = context.now_us() - call.since_us;
        const uint64_t idle_us = context.now_us() - std::max(call.since_us, progress_us_);
        const bool is_write = call.kind == pb::KernelCall::kWrite;
        const bool is_overdue = !is_write && waited_us >= kStalledTimeoutsMax * settings_.timeout_us();
        if (interrupted_.contains(number) && waited_us >= kPatienceUs) {
            answer(call, make_status(pb::STATUS_EINTR), context);
        } else if (idle_us >= settings_.timeout_us() || is_overdue) {
            answer(call, make_status(pb::STATUS_DEADLINE_EXCEEDED, "the cluster did not respond in time"), context);
        } else {
            stall(call, context);
        }
    }
}

void MountActor::interrupt(uint64_t call, Context& context) {
    const auto found = calls_.find(call);
    if (found == calls_.end() || cancel_wait(call, context)) return;
    interrupted_.insert(call);
    if (only_looks(found->second.kind)) stall(found->second, context);
}

}  // namespace sandstore
