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

void MountActor::on_start_mount(const Message& message, Context& context) {
    mount_->settings = message->start_mount();
    mount_->calls.add_metrics(context);
    mount_->registration.start(reply_to(message), context);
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
