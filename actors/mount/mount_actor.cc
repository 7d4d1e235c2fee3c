#include "actors/mount/mount_actor.h"

#include <algorithm>

#include "actors/objects/view_places.h"
#include "runtime/check.h"
#include "runtime/message_of.h"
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

bool only_looks(pb::KernelCall::OperationCase kind) {
    return kind == pb::KernelCall::kQuestion || kind == pb::KernelCall::kRead || kind == pb::KernelCall::kList ||
           kind == pb::KernelCall::kSeek || kind == pb::KernelCall::kSync;
}

}  // namespace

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
            return on_timer_fired(message->timer_fired(), context);
        case pb::Envelope::kDrain:
            return on_drain(message, context);
        case pb::Envelope::kMutationResult:
        case pb::Envelope::kQueryResult:
        case pb::Envelope::kClientWriteReply:
        case pb::Envelope::kClientReadReply:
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

void MountActor::on_timer_fired(const pb::TimerFired& timer, Context& context) {
    if (leaving_) return;
    switch (timer.tag()) {
        case kWatchTimer:
            return watch(context);
        case kRenewTimer:
            context.arm_timer(kRenewUs, kRenewTimer);
            return keep_files(context);
        case kStoreTimer:
            storing_soon_ = false;
            return store_everything(context);
        case kInterruptTimer:
            return end_interrupted(context);
        default:
            return;
    }
}

// Nobody calls any more: the file system is unmounted.
void MountActor::on_drain(const Message& message, Context& context) {
    const ReplyTo asker = reply_to(message);
    leaving_ = true;
    const auto left = std::make_shared<size_t>(written_to_.size() + 1);
    const Next leave = [this, asker, left](Context& turn) {
        if (--*left > 0) return;
        pb::Mutation mutation;
        mutation.mutable_keep_files()->set_leave(true);
        const Then done = [asker](const Message&, Context& last) { last.reply(asker, message_of(pb::StatusReply())); };
        ask(message_of(std::move(mutation)), done, turn);
    };
    const std::vector<uint64_t> inodes(written_to_.begin(), written_to_.end());
    for (const uint64_t inode : inodes) after_stored(inode, leave, context);
    leave(context);
}

// --- Asking and answering --------------------------------------------------------------------------------------------

void MountActor::ask(Message request, Then then, Context& context, uint64_t timeout_us) {
    const uint64_t until_us = timeout_us == 0 ? settings_.timeout_us() : timeout_us;
    const bool is_for_view = place_in_view(request.envelope()).has_value();
    if (is_for_view) ++changes_heard_;  // Nobody tells of changes there: so the kernel is to remember nothing of it.
    const RequestId id =
        context.ask({pb::ACTOR_CLIENT, is_for_view ? kViewAddress.instance : 0}, std::move(request), until_us);
    pending_.emplace(id, std::move(then));
}

void MountActor::on_reply(Message message, Context& context) {
    auto found = pending_.extract(message->reply_to());
    if (found.empty()) return context.unexpected(message);
    found.mapped()(std::move(message), context);
}

void MountActor::answer(const Call& call, pb::KernelReply reply, Context& context, Payload bytes) {
    // One that was told to end has its answer.
    if (only_looks(call.kind) && looking_.erase(call.number) == 0) return;
    if (metrics_ && call.kind != pb::KernelCall::OPERATION_NOT_SET) {
        const auto* field = pb::KernelCall::descriptor()->FindFieldByNumber(call.kind);
        metrics_->observe(static_cast<size_t>(field->index_in_oneof()), reply.status().code(),
                          context.now_us() - call.since_us);
        unstored_bytes_->set(static_cast<double>(written_bytes_));
    }
    context.reply(call.asker, message_of(std::move(reply), std::move(bytes)));
}

void MountActor::answer(const Call& call, const pb::Status& status, Context& context) {
    pb::KernelReply reply;
    *reply.mutable_status() = status;
    answer(call, std::move(reply), context);
}

void MountActor::on_kernel_call(Message message, Context& context) {
    pb::KernelCall& request = *message->mutable_kernel_call();
    const Call call{request.call(), reply_to(message), request.uid(),    request.gid(),           request.umask(),
                    changes_heard_, names_changed_,    context.now_us(), request.operation_case()};
    if (only_looks(call.kind)) looking_.emplace(call.number, call);
    next_call_ = std::max(next_call_, call.number + 1);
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
        case pb::KernelCall::kInterrupt:
            return interrupt(request.interrupt().call(), context);
        case pb::KernelCall::OPERATION_NOT_SET:
            return context.unexpected(message);
    }
}

// --- Questions -------------------------------------------------------------------------------------------------------

void MountActor::question(const Call& call, pb::Query query, Context& context) {
    if (answer_from_memory(call, query, context)) return;
    const pb::At& at = query.stat().at();
    if (!query.has_stat() || !at.path().empty()) return send_question(call, std::move(query), context);
    const File* file = find_file(at.inode());
    const bool has_time = file != nullptr && file->then && file->then->has_modify_time_us();
    if (has_time && foretells(*file)) return foretell(call, *file, context);
    const auto kept = std::make_shared<pb::Query>(std::move(query));
    after_stored(
        kept->stat().at().inode(), [this, call, kept](Context& turn) { send_question(call, std::move(*kept), turn); },
        context);
}

// The kernel asks for attributes of a directory with every name that comes or goes, for extended ones with every write.
bool MountActor::answer_from_memory(const Call& call, const pb::Query& query, Context& context) {
    if (query.has_stat() && query.stat().at().path().empty()) {
        const auto known = directories_.find(query.stat().at().inode());
        if (known == directories_.end()) return false;
        answer_attributes(call, pb::Status(), known->second, context);
        return true;
    }
    const bool lists = query.has_list_extended_attributes();
    if (!lists && !query.has_get_extended_attribute()) return false;
    const pb::At& at = lists ? query.list_extended_attributes().at() : query.get_extended_attribute().at();
    if (!plain_.contains(at.inode())) return false;
    answer(call, make_status(lists ? pb::STATUS_OK : pb::STATUS_ENODATA), context);
    return true;
}

void MountActor::send_question(const Call& call, pb::Query query, Context& context) {
    const bool wants_attributes = query.has_stat();
    ask(
        message_of(std::move(query)),
        [this, call, wants_attributes](Message answered, Context& turn) {
            const pb::Status status = status_of_answer(answered);
            if (wants_attributes) {
                return answer_attributes(call, status, answered->query_result().attributes(), turn);
            }
            pb::KernelReply reply;
            *reply.mutable_status() = status;
            if (answered->has_query_result()) *reply.mutable_answer() = std::move(*answered->mutable_query_result());
            answer(call, std::move(reply), turn);
        },
        context);
}

}  // namespace sandstore
