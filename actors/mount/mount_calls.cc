#include "actors/mount/mount_calls.h"

#include <algorithm>
#include <memory>

#include "actors/fs/limits.h"
#include "actors/mount/mount.h"
#include "actors/mount/set_group_id.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
#include "runtime/planted.h"

namespace sandstore {

namespace {

const google::protobuf::OneofDescriptor& operations() {
    static const auto* const found = pb::KernelCall::descriptor()->FindOneofByName("operation");
    return *found;
}

const std::vector<std::string>& operation_names() {
    static const std::vector<std::string> kNames = [] {
        std::vector<std::string> names;
        names.reserve(operations().field_count());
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

// The failure of such a call makes a file look missing.
bool finds_files(pb::KernelCall::OperationCase kind) {
    return kind == pb::KernelCall::kQuestion || kind == pb::KernelCall::kOpen || kind == pb::KernelCall::kList;
}

}  // namespace

void MountCalls::add_metrics(Context& context) {
    if (!metrics_) metrics_.emplace(context.metrics(), "mount", operation_names());
    unstored_bytes_ = &context.metrics().gauge("sandstore_mount_unstored_bytes",
                                               "Bytes written by applications and not yet stored in the cluster.");
}

void MountCalls::on_kernel_call(Message message, Context& context) {
    pb::KernelCall& request = *message->mutable_kernel_call();
    if (request.has_interrupt()) return interrupt(request.interrupt(), context);
    if (request.has_release_inodes()) return mount_.lookups.release_inodes(request.release_inodes(), context);
    if (request.has_traits()) return mount_.kernel.set_traits(request.traits());
    const Call call{request.call(),   reply_to(message),        request.uid(),    request.gid(),
                    request.umask(),  request.thread(),         request.handle(), mount_.changes.now(),
                    context.now_us(), request.operation_case(), request.is_own()};
    const bool is_new = calls_.emplace(call.number, call).second;
    SANDSTORE_CHECK(is_new, "call ", call.number, " arrives twice");
    mount_.names.note_call(request, context);
    mount_.sizes.note_call(call);
    mount_.directory_locks.note_call(request);
    mount_.moves.note_call(request, context);
    next_call_ = std::max(next_call_, call.number + 1);
    const pb::At& asked = request.question().stat().at();
    if (request.question().has_stat()) stats_.emplace(call.number, name_of(asked));
    if (const auto& attribute = request.question().get_extended_attribute(); attribute.name() == "security.capability")
        mount_.sizes.note_coming_write(attribute.at().inode());
    if (request.question().has_stat() && mount_.moves.refuses(call, name_of(asked)))
        return answer(call, make_status(pb::STATUS_ESTALE), context);
    if (call.is_own && request.has_change())
        return mount_.sizes.hold_lock(call, inode_changed_by(request.change()), context);
    if (call.is_own && mount_.sizes.answer_step_lookup(call, asked, context)) return;
    if (request.is_eviction() && asked.path().empty() && mount_.sizes.answer_eviction(call, asked.inode(), context))
        return;
    if (call.is_own && asked.path().empty() && mount_.sizes.answer_refresh(call, asked.inode(), context)) return;
    const uint64_t evicted = mount_.sizes.evict_for(request, context);
    if (evicted == 0) return admit(call, std::move(message), context);
    const auto held = std::make_shared<Message>(std::move(message));
    mount_.sizes.after_eviction(
        evicted, [this, call, held](Context& turn) { admit(call, std::move(*held), turn); }, context);
}

void MountCalls::admit(const Call& call, Message message, Context& context) {
    const pb::At& asked = message->kernel_call().question().stat().at();
    const bool asks_for_root = asked.path().empty() && asked.inode() == mount_.kernel.traits().root_inode();
    if (mount_.offline_root.intercept(call, message, context)) return;
    if (!mount_.delegations.intercept(call, message, context)) dispatch(call, std::move(message), context);
    if (asks_for_root) mount_.offline_root.limit_wait(call, context);
}

void MountCalls::dispatch(const Call& call, Message message, Context& context) {
    const uint64_t inode = clear_set_group_id(message->mutable_kernel_call(), mount_.kernel);
    if (inode == 0) return serve(call, std::move(message), context);
    const auto held = std::make_shared<Message>(std::move(message));
    const auto cleared = [this, call, inode, held](const Message& reply, Context& turn) {
        // The key of a user who does not own the file may change its content, but not its mode.
        const pb::Status status = status_of_answer(reply);
        if (status.code() != pb::STATUS_OK && status.code() != pb::STATUS_EPERM) return answer(call, status, turn);
        mount_.kernel_attributes.drop(inode, turn);
        mount_.kernel_attributes.send(turn);
        serve(call, std::move(*held), turn);
    };
    // The change sets the whole mode, so a cached one could undo another client's chmod.
    const auto found = [this, call, inode, held, cleared](const Call&, const Message& reply, Context& turn) {
        const pb::Status status = status_of_answer(reply);
        if (status.code() != pb::STATUS_OK || has_ended(call)) return answer(call, status, turn);
        const pb::Attributes& file = reply->query_result().attributes();
        if (!loses_set_group_id((*held)->kernel_call(), file)) return serve(call, std::move(*held), turn);
        pb::Mutation mutation;
        *mutation.mutable_set_attributes()->mutable_at() = at_inode(inode);
        mutation.mutable_set_attributes()->set_mode(file.mode() & ~kSetGroupBit);
        mount_.attributes.send_change(call, std::move(mutation), cleared, turn);
    };
    const auto stored = [this, call, inode, found](Context& turn) {
        mount_.lookups.stat(call, at_inode(inode), found, turn);
    };
    mount_.writes.after_stored(inode, call, stored, context);
}

void MountCalls::serve(const Call& call, Message message, Context& context) {
    pb::KernelCall& request = *message->mutable_kernel_call();
    switch (request.operation_case()) {
        case pb::KernelCall::kChange:
            if (request.change().has_clone_range())
                return mount_.attributes.clone(call, request.source_handle(), request.change(), context);
            return mount_.attributes.change(call, std::move(*request.mutable_change()), context);
        case pb::KernelCall::kQuestion:
            return mount_.lookups.question(call, std::move(*request.mutable_question()), context);
        case pb::KernelCall::kOpen:
            return mount_.files.open(call, request.open(), context);
        case pb::KernelCall::kRead:
            return mount_.reads.read(call, request.read(), context);
        case pb::KernelCall::kWrite:
            return mount_.writes.write(call, request.write(), message.payload, context);
        case pb::KernelCall::kFlush:
            return mount_.writes.flush(call, request.flush(), context);
        case pb::KernelCall::kSync:
            if (request.sync().all_files()) return mount_.writes.sync_all(call, context);
            return mount_.writes.sync(call, request.sync().handle(), context);
        case pb::KernelCall::kClose:
            return mount_.files.close(call, request.close(), context);
        case pb::KernelCall::kList:
            return mount_.listing.list(call, request.list(), context);
        case pb::KernelCall::kSeek:
            return mount_.listing.seek(call, request.seek(), context);
        case pb::KernelCall::kLock:
            return mount_.locks.lock(call, request.lock(), context);
        case pb::KernelCall::kWriteBack:
            return mount_.writes.write_back_pages(call, context);
        case pb::KernelCall::kInterrupt:
        case pb::KernelCall::kReleaseInodes:
        case pb::KernelCall::kTraits:
        case pb::KernelCall::OPERATION_NOT_SET:
            calls_.erase(call.number);
            return context.unexpected(message);
    }
}

void MountCalls::answer(const Call& call, pb::KernelReply reply, Context& context, Payload bytes) {
    if (has_ended(call)) return;
    if (reply.attributes().type() == pb::FILE_TYPE_DIRECTORY) {
        const auto asked = stats_.find(call.number);
        const bool opens_path = asked != stats_.end() && asked->second.second.empty();
        if (opens_path && mount_.names.holds_attributes(call, asked->second.first, context)) return;
    }
    mount_.directory_locks.prepare_reply(call, &reply, context);
    calls_.erase(call.number);
    stalled_.erase(call.number);
    interrupted_.erase(call.number);
    stats_.erase(call.number);
    mount_.kernel_attributes.limit(call, &reply, context);
    mount_.names.grant(call, &reply, context);
    mount_.sizes.note_answer(call, reply, context);
    if (finding_.erase(call.number) > 0) mount_.registration.acknowledge_removals(context);
    if (metrics_) {
        const auto* field = pb::KernelCall::descriptor()->FindFieldByNumber(call.kind);
        metrics_->observe(static_cast<size_t>(field->index_in_oneof()), reply.status().code(),
                          context.now_us() - call.since_us);
        unstored_bytes_->set(static_cast<double>(mount_.writes.unstored_bytes()));
    }
    if (bytes.pieces().size() > kReplyPiecesMax && !planted("fragmented-read-unanswered")) bytes = bytes.flat();
    context.reply(call.asker, message_of(std::move(reply), std::move(bytes)));
}

void MountCalls::answer(const Call& call, const pb::Status& status, Context& context) {
    pb::KernelReply reply;
    *reply.mutable_status() = status;
    answer(call, std::move(reply), context);
}

std::vector<MountCall> MountCalls::lookups_before(uint64_t time_us) const {
    std::vector<Call> lookups;
    for (const auto& [number, name] : stats_) {
        const auto call = calls_.find(number);
        if (!name.second.empty() && call != calls_.end() && call->second.since_us < time_us)
            lookups.push_back(call->second);
    }
    return lookups;
}

bool MountCalls::has_later_call(const Call& call, const std::function<bool(const Call&)>& counts) const {
    return std::any_of(calls_.upper_bound(call.number), calls_.end(),
                       [&](const auto& later) { return later.second.thread == call.thread && counts(later.second); });
}

std::set<uint64_t> MountCalls::handles_in_calls() const {
    std::set<uint64_t> handles;
    for (const auto& [number, call] : calls_) handles.insert(call.handle);
    return handles;
}

// --- Timeouts and signals --------------------------------------------------------------------------------------------

void MountCalls::stall(const Call& call, Context& context) {
    if (has_ended(call)) return;
    stalled_.insert(call.number);
    if (std::exchange(is_checking_stalled_, true)) return;
    mount_.requests.after(
        kStalledCheckUs, [this](Context& turn) { check_stalled(turn); }, context);
}

// Under overload a call waits as long as the cluster makes progress. In an outage it times out, and its work continues.
void MountCalls::check_stalled(Context& context) {
    is_checking_stalled_ = false;
    for (const uint64_t number : std::vector<uint64_t>(stalled_.begin(), stalled_.end())) {
        const Call call = calls_.at(number);
        const uint64_t waited_us = context.now_us() - call.since_us;
        const uint64_t idle_us = context.now_us() - std::max(call.since_us, mount_.writes.progress_us());
        const bool is_write = call.kind == pb::KernelCall::kWrite;
        const bool is_overdue = !is_write && waited_us >= kStalledTimeoutsMax * mount_.settings.timeout_us();
        if (interrupted_.contains(number) && waited_us >= kPatienceUs) {
            answer(call, make_status(pb::STATUS_EINTR), context);
        } else if (idle_us >= mount_.settings.timeout_us() || is_overdue) {
            answer(call, make_status(pb::STATUS_DEADLINE_EXCEEDED, "the cluster did not respond in time"), context);
        } else {
            stall(call, context);
        }
    }
}

// A program that survives its signal would take EINTR for the result, and a shell's `[ -f FILE ]` for a missing file.
void MountCalls::interrupt(const pb::Interrupt& request, Context& context) {
    const uint64_t number = request.call();
    const auto found = calls_.find(number);
    if (found == calls_.end()) return;
    const pb::Interrupt::Signal signal = planted("any-signal-ends-call") ? pb::Interrupt::FATAL : request.signal();
    if (signal == pb::Interrupt::HARMLESS) return;
    if (signal == pb::Interrupt::UNKNOWN && finds_files(found->second.kind)) {
        const uint64_t waited_us = std::min(context.now_us() - found->second.since_us, kPatienceUs);
        return mount_.requests.after(
            kPatienceUs - waited_us, [this, number](Context& turn) { release_hidden(number, turn); }, context);
    }
    if (mount_.locks.cancel_wait(number, context)) return;
    interrupted_.insert(number);
    if (only_looks(found->second.kind)) stall(found->second, context);
}

// The thread may or may not have been killed. It gets an answer, if there is one, that makes the kernel send another
// request instead of returning an error: a killed thread then exits, and a live one goes on waiting.
void MountCalls::release_hidden(uint64_t number, Context& context) {
    const auto found = stats_.find(number);
    if (found == stats_.end()) return;
    const Call call = calls_.at(number);
    const EntryName name = found->second;
    if (name.second.empty()) {
        // A path walk starts with the permissions of its first directory.
        const pb::Attributes* known = mount_.kernel_attributes.last_of_directory(name.first);
        if (known == nullptr) return;
        pb::KernelReply reply;
        *reply.mutable_attributes() = *known;
        return answer(call, std::move(reply), context);
    }
    // The kernel repeats a system call only once after ESTALE. It would also detach what is mounted on a cached name.
    if (context.now_us() < next_restart_us_ || mount_.kernel.inode_at(name) != 0) return;
    next_restart_us_ = context.now_us() + kStalledTimeoutsMax * mount_.settings.timeout_us();
    answer(call, make_status(pb::STATUS_ESTALE), context);
}

}  // namespace sandstore
