#include "actors/mount/mount_actor.h"

#include "actors/mount/mount.h"
#include "runtime/message_of.h"

namespace sandstore {

MountActor::MountActor() : mount_(std::make_unique<Mount>()) {}

MountActor::~MountActor() = default;

void MountActor::receive(Message message, Context& context) {
    if (!message->from_node().empty()) return context.unexpected(message);
    switch (message->body_case()) {
        case pb::Envelope::kStartMount:
            return on_start_mount(message, context);
        case pb::Envelope::kKernelCall:
            return mount_->calls.on_kernel_call(std::move(message), context);
        case pb::Envelope::kTimerFired:
            return mount_->requests.on_timer(message->timer_fired().data(), context);
        case pb::Envelope::kFlush:
            return mount_->handover.pause(context);
        case pb::Envelope::kDrain:
            return on_drain(message, context);
        case pb::Envelope::kMutationResult:
        case pb::Envelope::kQueryResult:
        case pb::Envelope::kClientWriteReply:
        case pb::Envelope::kClientReadReply:
        case pb::Envelope::kKernelReply:
        case pb::Envelope::kStatusReply:
        case pb::Envelope::kRequestFailed:
            return mount_->requests.on_reply(std::move(message), context);
        default:
            return context.unexpected(message);
    }
}

const MountHandover& MountActor::handover() const {
    return mount_->handover;
}

void MountActor::on_start_mount(const Message& message, Context& context) {
    if (mount_->handover.is_paused()) {
        mount_->handover.resume(context);
        return context.reply(reply_to(message), message_of(pb::StatusReply()));
    }
    mount_->settings = message->start_mount();
    mount_->calls.add_metrics(context);
    if (message.payload.empty()) return mount_->registration.start(reply_to(message), context);
    pb::StatusReply reply;
    if (SavedState state; state.ParseFromString(message.payload.to_string())) {
        mount_->handover.restore(state, context);
    } else {
        *reply.mutable_status() = make_status(pb::STATUS_INVALID_ARGUMENT, "the mount's state is unreadable");
    }
    context.reply(reply_to(message), message_of(std::move(reply)));
}

// Nobody calls any more: the file system is unmounted.
void MountActor::on_drain(const Message& message, Context& context) {
    const auto done = [this, asker = reply_to(message)](const Message&, Context& last) {
        pb::StatusReply reply;
        *reply.mutable_status() = mount_->writes.unreported_loss();
        last.reply(asker, message_of(std::move(reply)));
    };
    mount_->writes.drain([this, done](Context& turn) { mount_->registration.leave(done, turn); }, context);
}

}  // namespace sandstore
